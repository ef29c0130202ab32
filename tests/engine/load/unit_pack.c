/* SPDX-License-Identifier: Apache-2.0 */
/* Packs between their workload and their application. */

#include "engine/api/pack.h"
#include "engine/base/check.h"
#include "engine/load/workload.h"
#include "engine/state/app.h"
#include "tests/support/unit.h"

enum { COUNT = 4, ITEM_SIZE = PACK_PREFIX_SIZE + 9, SIZE = COUNT * ITEM_SIZE, SLOT = 65534 };

static uint8_t request[SIZE];
static uint8_t reply[SIZE];

/* Fills `request`. */
static struct workload *
ask(uint16_t slot)
{
	char error[WORKLOAD_ERROR_SIZE];
	const struct workload_config config = {.name = "echo",
	    .slot_first = slot,
	    .slots_count = 1,
	    .nodes_count = 1,
	    .request_size = ITEM_SIZE - PACK_PREFIX_SIZE,
	    .pack = COUNT};
	struct workload *w = workload_open(&config, error);
	struct workload_op op = {.data = request, .capacity = SIZE};
	check(w != NULL);
	workload_next(w, slot, &op);
	CU_ASSERT_EQUAL(op.size, SIZE);
	return w;
}

static uint32_t
execute(uint32_t size, uint32_t capacity)
{
	alignas(16) uint8_t self[APP_SELF_SIZE_MAX] = {0};
	CU_ASSERT_EQUAL(app_pack.open(self, &(struct app_options){.packed = &app_echo}, NULL), 0);
	return app_pack.execute(self, request, size, reply, capacity);
}

static void
every_byte_of_an_answer_is_checked(void)
{
	struct workload *w = ask(SLOT);
	CU_ASSERT_EQUAL(execute(SIZE, SIZE), SIZE);
	CU_ASSERT_EQUAL(workload_check(w, SLOT, reply, SIZE), WORKLOAD_RIGHT);
	for (uint32_t at = 0; at < SIZE; at++) {
		CU_ASSERT_EQUAL(workload_check(w, SLOT, reply, at), WORKLOAD_WRONG);
		reply[at] ^= 1;
		CU_ASSERT_EQUAL(workload_check(w, SLOT, reply, SIZE), WORKLOAD_WRONG);
		reply[at] ^= 1;
	}
	workload_close(w);
}

static void
operations_differ_beyond_16_bits(void)
{
	workload_close(ask(0));
	CU_ASSERT_EQUAL(execute(SIZE, SIZE), SIZE);
	CU_ASSERT(memcmp(reply, reply + ITEM_SIZE, ITEM_SIZE) != 0);
	struct workload *w = ask(65536 / COUNT);
	CU_ASSERT_EQUAL(workload_check(w, 65536 / COUNT, reply, SIZE), WORKLOAD_WRONG);
	workload_close(w);
}

static void
execution_stays_within_request_and_reply(void)
{
	workload_close(ask(SLOT));
	for (uint32_t size = 0; size < SIZE; size++) {
		CU_ASSERT_EQUAL(execute(size, SIZE), size / ITEM_SIZE * ITEM_SIZE);
		CU_ASSERT(execute(SIZE, size) <= size);
	}
	memset(request + ITEM_SIZE, 0xff, PACK_PREFIX_SIZE);
	CU_ASSERT_EQUAL(execute(SIZE, SIZE), ITEM_SIZE);
}

static const struct unit_story stories[] = {
    {"every byte of an answer is checked", every_byte_of_an_answer_is_checked},
    {"operations differ beyond 16 bits", operations_differ_beyond_16_bits},
    {"execution stays within request and reply", execution_stays_within_request_and_reply},
};

UNIT_MAIN("pack", stories)
