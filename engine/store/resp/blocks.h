/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Memory for what has no fixed size, from one region of fixed size: blocks of powers of
 * two, each beside its buddy, with which it becomes one again when both are free (Knowlton,
 * "A fast storage allocator", 1965). Taking and giving back cost at most one step for each
 * power. Pages that were never used cost nothing. One core owns it.
 */
#ifndef OSKR_ENGINE_BLOCKS_H
#define OSKR_ENGINE_BLOCKS_H

#include <stdint.h>

enum {
	BLOCKS_UNIT = 256, /* bytes of the smallest block */
	BLOCKS_ORDERS = 24,
	BYTES_BLOCK_SIZE_MAX =
	    2 << 20, /* larger bytes have a mapping, which grows without a copy */
};

struct blocks_free;

struct blocks {
	uint8_t *region;
	uint8_t *orders; /* of the block that begins at each unit, and whether it is free */
	struct blocks_free *free[BLOCKS_ORDERS];
	uint32_t order_max;  /* the whole region's */
	uint64_t used;	     /* bytes of blocks that are taken */
	uint64_t mapped;     /* bytes of such mappings */
	uint64_t mapped_max; /* set by the owner */
};

/* `size` is a power of two, BLOCKS_UNIT at least. False: no memory. blocks_close() frees it. */
bool blocks_open(struct blocks *b, uint64_t size);
void blocks_close(struct blocks *b);

/* Bytes that blocks_open() takes, for the memory plan. */
static inline uint64_t
blocks_memory(uint64_t size)
{
	return size + size / BLOCKS_UNIT;
}

/* A block of `size` bytes at least, as it was left; NULL: there is none. */
void *blocks_take(struct blocks *b, uint64_t size);
void blocks_give(struct blocks *b, void *block);

/* Bytes that the block has. */
uint64_t blocks_size(const struct blocks *b, const void *block);

/* Bytes that grow and move: a block, or nothing. All zeroes when empty. */
struct bytes {
	uint8_t *at;
	uint32_t size;
	uint32_t capacity;
};

static inline bool
bytes_are_mapped(const struct bytes *bytes)
{
	return bytes->capacity > BYTES_BLOCK_SIZE_MAX;
}

/* Makes room for `more` bytes behind those that are there. False: there is no such block. */
bool bytes_grow(struct blocks *b, struct bytes *bytes, uint32_t more);

/* Appends, or leaves all as it was and returns false. */
bool bytes_append(struct blocks *b, struct bytes *bytes, const void *from, uint32_t size);

void bytes_free(struct blocks *b, struct bytes *bytes);

#endif
