/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The undo log of the replicated state (engine/state/state.h): earlier versions of its blocks.
 *
 * Marks divide time into intervals. The first write to a block in an interval saves the block's
 * old content as a version. Any mark can be removed: its interval then joins the one before, and
 * versions that no remaining mark can see are freed. So an interval never holds more than one
 * version of a block, however long it lasts, and the space that a set of marks needs is bounded.
 *
 * Freed versions are reused last in, first out, so resident memory follows the peak demand and
 * not the capacity. Which marks to keep is the caller's policy. One core.
 */
#ifndef OSKR_ENGINE_UNDO_H
#define OSKR_ENGINE_UNDO_H

#include <stddef.h>
#include <stdint.h>

#include "engine/base/digest.h"

enum { UNDO_BLOCK_SIZE = 1024 };

#define UNDO_REARMED (1ull << 63)

/* Versions are numbered from 1; 0 ends a list. */
struct undo_version {
	uint64_t epoch; /* when it was saved; 0: it is free */
	uint32_t block;
	uint32_t older; /* the previous version of the same block */
	uint32_t newer; /* the following version of the same block */
	uint32_t next;	/* the next version of the same interval, or the next free one */
	bool zero;	/* the block was all zero, and no bytes were copied */
};

struct undo_block {
	uint64_t epoch;	 /* of the last undo_save(), perhaps with UNDO_REARMED; 0: unknown */
	uint32_t newest; /* the block's latest version */
	uint32_t round;	 /* belongs to the caller */
};

struct undo_mark {
	uint64_t epoch;	   /* the first epoch of its interval */
	uint32_t versions; /* the list of versions saved in its interval */
	/* The remaining fields belong to the caller. */
	bool checkpoint;
	bool held; /* a peer is fetching it */
	bool lent; /* a mirror is */
	uint64_t seq;
	uint64_t input_size;
	uint8_t root32[DIGEST_SIZE];
};

/* The caller supplies the four arrays, zeroed, and the two limits, and sets `epoch` to 1. */
struct undo {
	struct undo_block *blocks;
	uint64_t epoch;		       /* grows with each mark; the caller may advance it too */
	struct undo_version *versions; /* capacity + 1 */
	uint8_t *bytes;		       /* capacity + 1 blocks */
	struct undo_mark *marks;       /* a ring of marks_max, oldest first */
	uint32_t capacity;
	uint32_t marks_max;
	uint32_t marks_first;
	uint32_t marks_count;
	uint32_t used; /* versions held now */
	uint32_t peak; /* the most versions ever held */
	uint32_t free; /* the list of freed versions */
};

/* Mark number `index`, counted from the oldest. Valid until a mark is removed. */
static inline struct undo_mark *
undo_mark_at(const struct undo *u, uint32_t index)
{
	uint32_t at = u->marks_first + index;
	return &u->marks[at < u->marks_max ? at : at - u->marks_max];
}

/* Fetches a block's worth of cache lines. */
static inline void
undo_prefetch(const uint8_t *bytes)
{
	for (uint32_t at = 0; at < UNDO_BLOCK_SIZE; at += 64)
		__builtin_prefetch(bytes + at);
}

/* Has the block's epoch differ from the log's, so that the caller's fast path misses once. */
static inline void
undo_rearm(struct undo *u, uint32_t block)
{
	u->blocks[block].epoch |= UNDO_REARMED;
}

/* Where the next `count` versions will be written. */
static inline void
undo_next_bytes(const struct undo *u, const uint8_t **bytes, uint32_t count)
{
	uint32_t fresh = u->peak;
	for (uint32_t i = 0, free = u->free; i < count; i++, free = u->versions[free].next) {
		fresh += free == 0 && fresh < u->capacity;
		bytes[i] = u->bytes + (size_t)(free != 0 ? free : fresh) * UNDO_BLOCK_SIZE;
	}
}

/* Opens an interval. The table of marks must have room. */
struct undo_mark *undo_mark_push(struct undo *u);

/* Removes a mark; all others see what they saw before. */
void undo_mark_remove(struct undo *u, uint32_t index);

/*
 * Call before `bytes`, the content of `block`, change. Requires used < capacity. False: no mark
 * needs this content, and nothing was saved.
 */
bool undo_save(struct undo *u, uint32_t block, const uint8_t *bytes);

/*
 * Takes one version out of the newest interval, for the caller to write back. Returns its bytes,
 * valid until the next undo_save(), or NULL when the interval is empty.
 */
const uint8_t *undo_take(struct undo *u, uint32_t *block);

/* The content that `block` had at the mark. NULL: it has not changed since. */
const uint8_t *undo_read(const struct undo *u, const struct undo_mark *mark, uint32_t block);

#endif
