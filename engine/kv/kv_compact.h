/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Compaction: when a write finds no space although memory is free, the blocks of partly used spans
 * move into the holes of others, which leaves whole spans free. Passes over the span table take the
 * emptiest spans first, and advance only as far as refused writes need. After the last pass it
 * rests until more memory has been freed.
 *
 * Nothing says what a block is, so stores of any age can be compacted. Its bytes are read as a
 * record, a side or a node, and that guess is believed only if a search from a tree's root leads to
 * this very block. A span with any other block stays, and its holes are filled.
 *
 * In the replicated state; one executor.
 */
#ifndef OSKR_ENGINE_KV_COMPACT_H
#define OSKR_ENGINE_KV_COMPACT_H

#include <stdint.h>

enum {
	KV_COMPACT_SHARE = 128,		/* passes begin when this part of the heap has been freed */
	KV_COMPACT_COST_MAX = 4096,	/* a step ends with the span that reaches it */
	KV_COMPACT_ELEMENTS_MAX = 2048, /* that the sides of one span may have, if it is to move */
};

/* In the store's header; all zeroes until the first step. */
struct kv_compaction {
	uint32_t free_least; /* the fewest free units since the passes began */
	uint32_t span;	     /* the next to visit */
	uint32_t passes_left;
	uint32_t reserved;
};

struct kv_store;

/* Can a step be of use? The store must have no garbage. */
bool kv_compact_is_due(const struct kv_store *store);

/*
 * Takes a step of a few milliseconds, which must be due. References to records, sides and nodes are
 * void afterwards. Returns its cost, in blocks moved.
 */
uint32_t kv_compact_step(struct kv_store *store);

/* Notes how full the store is. To be called now and then, when it has no garbage. */
void kv_compact_observe(struct kv_store *store);

#endif
