/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The allocator of the key-value application, inside the replicated state.
 * Memory is cut into spans of 4 KiB, a span into 64 units of 64 bytes. A block
 * is 2^order units, aligned to its size, inside one span; a span's 64-bit mask
 * of used units is all there is to know of it, so buddies merge by themselves.
 * Spans hang in lists by the largest block that is free in them: the smallest
 * that will do is taken first, and no block is larger than a span. Scattered
 * free blocks are joined by kv_compact.h. Bounded time, deterministic,
 * and spans not used yet are not touched. Owned by one executor.
 *
 * A heap with a parent borrows whole spans from it, which stay in place when the parent is reset.
 */
#ifndef OSKR_ENGINE_KV_HEAP_H
#define OSKR_ENGINE_KV_HEAP_H

#include <stdint.h>

#include "engine/kv/kv_growth.h"
#include "engine/state/state.h"

enum {
	KV_UNIT_SIZE = 64,
	KV_SPAN_UNITS = 64,
	KV_SPAN_SIZE = KV_UNIT_SIZE * KV_SPAN_UNITS,
	KV_ORDER_MAX = 6, /* a block of 4096 bytes */
	KV_ORDERS = KV_ORDER_MAX + 1,
};

/* In the region. */
struct kv_span {
	uint64_t used;		/* bit: the unit is part of a block */
	uint32_t next;		/* in its list: index + 1, or 0 */
	uint32_t previous : 31; /* likewise */
	uint32_t kept : 1;	/* a heap with a parent has borrowed it */
};
static_assert(sizeof(struct kv_span) == 16, "64 spans a page");

/* In the region. */
struct kv_heap_header {
	uint32_t spans_touched;	   /* spans from here on have no block; with a parent: borrowed */
	uint32_t lists[KV_ORDERS]; /* by largest free order: index + 1 of the first span, or 0 */
	uint64_t units_used;
};

struct kv_heap {
	struct state *state;
	struct kv_heap_header *header;
	struct kv_span *table; /* of the first layout; see kv_span_at() */
	uint8_t *units;
	const struct kv_growth *growth;
	uint32_t spans_first;	/* as in `growth` */
	struct kv_heap *parent; /* NULL: none; else it has the same spans and units */
};

/* The smallest order whose block holds `size` bytes, at most KV_SPAN_SIZE. */
static inline uint32_t
kv_order(uint32_t size)
{
	uint32_t units = (size + KV_UNIT_SIZE - 1) / KV_UNIT_SIZE;
	return units <= 1 ? 0 : 32 - (uint32_t)__builtin_clz(units - 1);
}

/* The block's bytes. A reference is a unit's index + 1; 0 is none. */
static inline void *
kv_heap_at(const struct kv_heap *heap, uint32_t ref)
{
	return heap->units + (uint64_t)(ref - 1) * KV_UNIT_SIZE;
}

/* Of a span that can hold blocks: kv_heap_span_from() skips the others. */
static inline struct kv_span *
kv_span_at(const struct kv_heap *heap, uint32_t index)
{
	if (index < heap->spans_first)
		return &heap->table[index];
	uint32_t place = (index - heap->spans_first) % KV_GROUP_SPANS;
	return (struct kv_span *)(void *)(heap->units + (uint64_t)(index - place) * KV_SPAN_SIZE) +
	       place;
}

/* To go through the spans in order: 0, or one more than the last, gives the next. */
static inline uint32_t
kv_heap_span_from(const struct kv_heap *heap, uint32_t index)
{
	return index < heap->spans_first ? index : kv_growth_span_from(heap->growth, index);
}

/* The spans that can hold blocks under the present limit: their number, and the index behind them.
 */
static inline uint32_t
kv_heap_spans(const struct kv_heap *heap)
{
	return heap->spans_first + heap->growth->header->spans;
}

static inline uint32_t
kv_heap_spans_end(const struct kv_heap *heap)
{
	return heap->spans_first + heap->growth->header->reach;
}

/* A block, of arbitrary content, or 0: no space. */
uint32_t kv_heap_alloc(struct kv_heap *heap, uint32_t order);

/* A block of that order in a partly used span other than that of `ref`; 0: there is none. */
uint32_t kv_heap_alloc_elsewhere(struct kv_heap *heap, uint32_t ref, uint32_t order);

/* Whether a block of that order at `ref`, which may be any number, would be aligned and in range.
 */
static inline bool
kv_heap_may_have(const struct kv_heap *heap, uint32_t ref, uint32_t order)
{
	return ref != 0 && (ref - 1) / KV_SPAN_UNITS < heap->header->spans_touched &&
	       (ref - 1) % (1u << order) == 0;
}

/* Frees a block that was allocated with this order. */
void kv_heap_free(struct kv_heap *heap, uint32_t ref, uint32_t order);

/* Keeps the first 2^order_new units of a block in place. */
void kv_heap_shrink(struct kv_heap *heap, uint32_t ref, uint32_t order, uint32_t order_new);

/* Frees all blocks at once, in no time, except the `kept_count` spans that are lent. */
void kv_heap_reset(struct kv_heap *heap, uint32_t kept_count);

/* With a parent: borrows its spare spans now, so that it can allocate when the parent is full. */
void kv_heap_reserve(struct kv_heap *heap);

#endif
