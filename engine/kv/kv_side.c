/* SPDX-License-Identifier: Apache-2.0 */
/* Sides and the order of their deadlines. See kv_side.h. The executor's core. */
#include "engine/kv/kv_side.h"

enum { SIDE_KEY_SIZE = 12 };
static_assert(offsetof(struct kv_side, owner) == offsetof(struct kv_record, key) + SIDE_KEY_SIZE,
    "the key is deadline and reference");

struct kv_side *
kv_side_modify(struct kv_tree *deadlines, uint32_t ref)
{
	struct kv_side *side = kv_side_at(deadlines->heap, ref);
	state_modify(deadlines->heap->state, side, sizeof(*side));
	return side;
}

static void
deadline_write(struct kv_tree *deadlines, uint32_t ref, uint64_t deadline_ms)
{
	uint64_t bytes = __builtin_bswap64(deadline_ms);
	memcpy(kv_side_modify(deadlines, ref)->deadline8, &bytes, sizeof(bytes));
}

/* Gives a side, which is not in the tree, its deadline, and puts it there. */
static bool
deadline_insert(struct kv_tree *deadlines, uint32_t ref, uint64_t deadline_ms)
{
	deadline_write(deadlines, ref, deadline_ms);
	return deadline_ms == 0 || kv_tree_insert(deadlines, ref);
}

static void
deadline_remove(struct kv_tree *deadlines, uint32_t ref)
{
	if (kv_side_deadline(deadlines->heap, ref) == 0)
		return;
	struct kv_key key = kv_record_key(deadlines->heap, ref);
	kv_tree_remove(deadlines, &key);
}

uint32_t
kv_side_create(struct kv_tree *deadlines, uint64_t deadline_ms)
{
	struct kv_heap *heap = deadlines->heap;
	uint32_t ref = kv_heap_alloc(heap, 0);
	if (ref == 0)
		return 0;
	uint32_t self = __builtin_bswap32(ref);
	struct kv_side *side = kv_side_modify(deadlines, ref);
	memset(side, 0, sizeof(*side));
	memcpy(side->self4, &self, sizeof(self));
	kv_record_at(heap, ref)->key_size = SIDE_KEY_SIZE;
	if (deadline_insert(deadlines, ref, deadline_ms))
		return ref;
	kv_heap_free(heap, ref, 0);
	return 0;
}

void
kv_side_free(struct kv_tree *deadlines, uint32_t ref)
{
	deadline_remove(deadlines, ref);
	kv_heap_free(deadlines->heap, ref, 0);
}

bool
kv_side_expire(struct kv_tree *deadlines, uint32_t ref, uint64_t deadline_ms)
{
	uint64_t before = kv_side_deadline(deadlines->heap, ref);
	deadline_remove(deadlines, ref);
	if (deadline_insert(deadlines, ref, deadline_ms))
		return true;
	deadline_write(deadlines, ref, before);
	if (before != 0)
		kv_tree_restore(deadlines, ref);
	return false;
}

uint64_t
kv_side_expired_count(const struct kv_tree *deadlines, uint64_t now_ms)
{
	struct kv_key least = kv_key(NULL, 0);
	uint64_t count = 0;
	for (uint32_t ref = kv_tree_seek(deadlines, &least).node; ref != 0;) {
		const struct kv_node *leaf = kv_heap_at(deadlines->heap, ref);
		uint32_t expired = leaf->count;
		while (expired > 0 && leaf->heads[expired - 1] >= now_ms)
			expired--;
		count += expired;
		ref = expired == leaf->count ? leaf->next : 0;
	}
	return count;
}
