/* SPDX-License-Identifier: Apache-2.0 */
/* The digest tree's geometry, and what state.c and state_hash.c need of each other. One core. */
#ifndef OSKR_ENGINE_STATE_INNER_H
#define OSKR_ENGINE_STATE_INNER_H

#include "engine/state/state.h"

static inline uint64_t
block_number(const struct state *state, uint32_t level, uint32_t index)
{
	return state->blocks_first[level] + index;
}

static inline uint8_t *
block_bytes(const struct state *state, uint64_t number)
{
	return state->base + (number << STATE_PAGE_SHIFT);
}

static inline uint64_t *
stale_word(const struct state *state, uint32_t level, uint32_t index)
{
	return &state->stale[state->stale_first[level] + (index >> 6)];
}

static inline bool
stale_test(const struct state *state, uint32_t level, uint32_t index)
{
	return (*stale_word(state, level, index) >> (index & 63) & 1) != 0;
}

static inline void
stale_set(struct state *state, uint32_t level, uint32_t index)
{
	*stale_word(state, level, index) |= 1ull << (index & 63);
}

static inline void
stale_clear(struct state *state, uint32_t level, uint32_t index)
{
	*stale_word(state, level, index) &= ~(1ull << (index & 63));
}

static inline bool
is_top(const struct state *state, uint32_t level)
{
	return level + 1 == state->levels;
}

/* Is it a first block above the first size's root? */
static inline bool
is_spine(const struct state *state, const struct state_block *block)
{
	return block->level > state->root_level && block->index == 0;
}

/* The digest that the block above (or the root) holds of this block. */
static inline uint8_t *
digest_above(struct state *state, uint32_t level, uint32_t index)
{
	if (is_top(state, level))
		return state->target32;
	uint64_t parent = block_number(state, level + 1, index / STATE_FANOUT);
	return block_bytes(state, parent) + (size_t)(index % STATE_FANOUT) * DIGEST_SIZE;
}

/* Copies a block to the undo log, once an interval, and notes that it did. */
void state_touch(struct state *state, uint64_t number);

/* The digest of a block with this content. */
void state_digest_of(
    struct state *state, const struct state_block *block, const uint8_t *bytes, uint8_t *digest32);

/* Is it a block of the spine that has only its first child, and so that child's digest? */
bool state_passes_up(
    const struct state *state, const struct state_block *block, const uint8_t *bytes);

/* The level of the block that was hashed to get a first block's digest. */
uint32_t state_digest_level(const struct state *state, const uint8_t *digest32);

#endif
