/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Divides a machine's memory. One layout function serves both size() and init(), so the two cannot
 * disagree. With r == NULL it only counts, and must not touch *r except through these macros:
 *
 *     static size_t
 *     layout(struct example *r, const struct protocol_config *config)
 *     {
 *             struct arena a = arena_begin(r, sizeof(*r));
 *             ARENA_PART(&a, requests_size(config), requests_init, &r->requests, &r->me);
 *             ARENA_ARRAY(&a, r->slots, 3 * config->checkpoint_interval);
 *             return a.size;
 *     }
 *
 * Every piece is zeroed and begins on a cache line. Used at start only.
 */
#ifndef OSKR_PROTOCOLS_COMMON_ARENA_H
#define OSKR_PROTOCOLS_COMMON_ARENA_H

#include "protocols/common/wire.h"

struct arena {
	uint8_t *base; /* NULL: it only counts */
	size_t size;   /* bytes taken so far */
};

static inline struct arena
arena_begin(void *self, size_t self_size)
{
	return (struct arena){self, bft_rounded(self_size)};
}

/* The next `size` bytes; NULL while counting. */
static inline void *
arena_take(struct arena *a, size_t size)
{
	size_t offset = a->size;
	a->size += bft_rounded(size);
	return a->base != NULL ? a->base + offset : NULL;
}

/* Points `pointer` at `size` bytes. */
#define ARENA_BYTES(a, pointer, size)                   \
	do {                                            \
		void *piece_ = arena_take((a), (size)); \
		if ((a)->base != NULL)                  \
			(pointer) = piece_;             \
	} while (0)

/* Points `pointer` at `count` elements. */
#define ARENA_ARRAY(a, pointer, count) ARENA_BYTES(a, pointer, sizeof(*(pointer)) * (count))

/* Calls init(..., memory) with `size` bytes. */
#define ARENA_PART(a, size, init, ...)                  \
	do {                                            \
		void *piece_ = arena_take((a), (size)); \
		if ((a)->base != NULL)                  \
			(init)(__VA_ARGS__, piece_);    \
	} while (0)

#endif
