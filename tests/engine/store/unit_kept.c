/* SPDX-License-Identifier: Apache-2.0 */
/* The heap that outlasts FLUSHALL (struct kv_store.kept). */
#include "engine/base/random.h"
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

enum { MEMORY_SIZE = 1 << 20, BLOCKS = 300 };

static void
fill(struct store_rig *rig)
{
	char text[600];
	for (uint32_t i = 0;; i++) {
		(void)snprintf(text, sizeof(text), "SET k%u %0400u", i, i);
		if (rig_ask(rig, text)[0] == '-')
			return;
	}
}

static void
blocks_survive_flushes_and_their_spans_return(void)
{
	struct store_rig rig;
	uint32_t refs[BLOCKS] = {0};
	rig_open(&rig, MEMORY_SIZE);
	struct kv_store *store = rig_store(&rig);
	for (uint32_t step = 0; step < 6000; step++) {
		uint32_t i = (uint32_t)(random_mix(step) % BLOCKS);
		uint32_t order = i % KV_ORDERS;
		uint32_t size = (uint32_t)KV_UNIT_SIZE << order;
		if (refs[i] != 0) {
			const uint8_t *bytes = kv_heap_at(&store->kept, refs[i]);
			CU_ASSERT(
			    bytes[0] == (uint8_t)i && memcmp(bytes, bytes + 1, size - 1) == 0);
			kv_heap_free(&store->kept, refs[i], order);
			refs[i] = 0;
		} else if ((refs[i] = kv_heap_alloc(&store->kept, order)) != 0) {
			state_modify(&rig.state, kv_heap_at(&store->kept, refs[i]), size);
			memset(kv_heap_at(&store->kept, refs[i]), (int)i, size);
		}
		if (step % 500 == 400)
			fill(&rig);
		if (step % 500 == 499)
			(void)rig_ask(&rig, "FLUSHALL");
		if (step % 100 == 0)
			kv_store_check(store);
	}
	for (uint32_t i = 0; i < BLOCKS; i++) {
		if (refs[i] != 0)
			kv_heap_free(&store->kept, refs[i], i % KV_ORDERS);
	}
	CU_ASSERT_EQUAL(store->header->kept.units_used, 0);
	CU_ASSERT_EQUAL(store->header->kept.spans_touched, 4);
	fill(&rig);
	CU_ASSERT(kv_heap_alloc(&store->kept, KV_ORDER_MAX) != 0);
	kv_store_check(store);
	rig_close(&rig);
}

static const struct unit_story stories[] = {
    {"blocks survive flushes, and their spans return",
	blocks_survive_flushes_and_their_spans_return},
};

UNIT_MAIN("kept", stories)
