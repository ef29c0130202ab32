/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A queue of bytes in a chain of blocks. It grows to any length without copying and frees its
 * memory as it is consumed. One core.
 */
#ifndef OSKR_ENGINE_SPOOL_H
#define OSKR_ENGINE_SPOOL_H

#include "engine/store/resp/blocks.h"

struct spool_chunk;

/* All zeroes when empty. */
struct spool {
	struct spool_chunk *first;
	struct spool_chunk *last;
	uint32_t size;
};

/* Returns how many bytes were appended: fewer than `size` when the blocks run out. */
uint32_t spool_append(struct spool *s, struct blocks *b, const uint8_t *bytes, uint32_t size);

/* The first contiguous bytes of a spool that is not empty. */
const uint8_t *spool_peek(const struct spool *s, uint32_t *size);

/* Removes the first `size` bytes, which must be there. */
void spool_drop(struct spool *s, struct blocks *b, uint32_t size);

#endif
