/* SPDX-License-Identifier: Apache-2.0 */
/* See kv_absent.h. */
#include "engine/kv/kv_absent.h"

#include <string.h>

#include "engine/base/check.h"

/* In the region. A set has its most recently watched key first and its free entries last. */
struct entry {
	uint64_t hash;
	uint64_t stamp; /* 0: free */
};

enum {
	WAYS = 32,
	SET_SIZE = WAYS * sizeof(struct entry),
	SPAN_SETS = KV_SPAN_SIZE / SET_SIZE,
	HEAP_SHARE = 256,
};

static uint32_t
span_index(const struct kv_heap *heap, uint64_t hash)
{
	uint32_t count = (heap->spans_first + HEAP_SHARE - 1) / HEAP_SHARE;
	return (uint32_t)(hash >> 32) % (count < KV_ABSENT_SPANS_MAX ? count : KV_ABSENT_SPANS_MAX);
}

/* NULL: its span has not been allocated. */
static struct entry *
set_of(const struct kv_absent *table, const struct kv_heap *heap, uint64_t hash)
{
	uint32_t ref = table->spans[span_index(heap, hash)];
	return ref == 0 ? NULL : (struct entry *)kv_heap_at(heap, ref) + hash % SPAN_SETS * WAYS;
}

/* WAYS: not found. */
static uint32_t
way_of(const struct entry *set, uint64_t hash)
{
	for (uint32_t way = 0; set != NULL && way < WAYS && set[way].stamp != 0; way++) {
		if (set[way].hash == hash)
			return way;
	}
	return WAYS;
}

uint64_t
kv_absent_add(struct kv_absent *table, struct kv_heap *heap, uint64_t hash)
{
	uint32_t *ref = &table->spans[span_index(heap, hash)];
	state_modify(heap->state, table, sizeof(*table));
	if (*ref == 0) {
		*ref = kv_heap_alloc(heap, KV_ORDER_MAX);
		if (*ref == 0)
			return 0;
		state_modify(heap->state, kv_heap_at(heap, *ref), KV_SPAN_SIZE);
		memset(kv_heap_at(heap, *ref), 0, KV_SPAN_SIZE);
	}
	struct entry *set = set_of(table, heap, hash);
	check(set != NULL);
	uint32_t way = way_of(set, hash);
	uint64_t stamp = way < WAYS ? set[way].stamp : ++table->stamps;
	state_modify(heap->state, set, SET_SIZE);
	memmove(set + 1, set, (way < WAYS ? way : WAYS - 1) * sizeof(*set));
	set[0] = (struct entry){hash, stamp};
	return stamp;
}

uint64_t
kv_absent_find(const struct kv_absent *table, const struct kv_heap *heap, uint64_t hash)
{
	const struct entry *set = set_of(table, heap, hash);
	uint32_t way = way_of(set, hash);
	return set != NULL && way < WAYS ? set[way].stamp : 0;
}

void
kv_absent_remove(const struct kv_absent *table, struct kv_heap *heap, uint64_t hash)
{
	struct entry *set = set_of(table, heap, hash);
	uint32_t way = way_of(set, hash);
	if (set == NULL || way == WAYS)
		return;
	state_modify(heap->state, set, SET_SIZE);
	memmove(set + way, set + way + 1, (WAYS - 1 - way) * sizeof(*set));
	set[WAYS - 1] = (struct entry){0};
}

/* An empty heap allocates upwards, so moving the lowest span first overwrites no other. */
void
kv_absent_relocate(struct kv_absent *table, struct kv_heap *heap)
{
	for (uint32_t from = 0;;) {
		uint32_t *next = NULL;
		for (uint32_t i = 0; i < KV_ABSENT_SPANS_MAX; i++) {
			if (table->spans[i] > from && (next == NULL || table->spans[i] < *next))
				next = &table->spans[i];
		}
		if (next == NULL)
			return;
		from = *next;
		uint32_t to = kv_heap_alloc(heap, KV_ORDER_MAX);
		check(to != 0 && to <= from);
		if (to == from)
			continue;
		state_modify(heap->state, next, sizeof(*next));
		*next = to;
		state_modify(heap->state, kv_heap_at(heap, to), KV_SPAN_SIZE);
		memcpy(kv_heap_at(heap, to), kv_heap_at(heap, from), KV_SPAN_SIZE);
	}
}
