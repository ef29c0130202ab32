/* SPDX-License-Identifier: Apache-2.0 */
/* See blocks.h. */
#include "engine/store/resp/blocks.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "engine/base/check.h"

enum { FREE = 0x80 /* in `orders` */ };

/* In the first bytes of a free block. */
struct blocks_free {
	struct blocks_free *next;
	struct blocks_free **of; /* what points to it */
};

static uint32_t
order_of(uint64_t size)
{
	uint32_t order = 0;
	while (((uint64_t)BLOCKS_UNIT << order) < size)
		order++;
	return order;
}

static uint64_t
unit_of(const struct blocks *b, const void *block)
{
	return (uint64_t)((const uint8_t *)block - b->region) / BLOCKS_UNIT;
}

static void
free_add(struct blocks *b, uint8_t *block, uint32_t order)
{
	struct blocks_free *f = (struct blocks_free *)block;
	f->next = b->free[order];
	f->of = &b->free[order];
	if (f->next != NULL)
		f->next->of = &f->next;
	b->free[order] = f;
	b->orders[unit_of(b, block)] = (uint8_t)(order | FREE);
}

static void
free_remove(struct blocks_free *f)
{
	*f->of = f->next;
	if (f->next != NULL)
		f->next->of = f->of;
}

bool
blocks_open(struct blocks *b, uint64_t size)
{
	*b = (struct blocks){.order_max = order_of(size)};
	check(((uint64_t)BLOCKS_UNIT << b->order_max) == size && b->order_max < BLOCKS_ORDERS);
	void *region = mmap(
	    NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	b->region = region != MAP_FAILED ? region : NULL;
	b->orders = calloc(size / BLOCKS_UNIT, 1);
	if (b->region == NULL || b->orders == NULL) {
		blocks_close(b);
		return false;
	}
	free_add(b, b->region, b->order_max);
	return true;
}

void
blocks_close(struct blocks *b)
{
	if (b->region != NULL)
		munmap(b->region, (uint64_t)BLOCKS_UNIT << b->order_max);
	free(b->orders);
	*b = (struct blocks){0};
}

void *
blocks_take(struct blocks *b, uint64_t size)
{
	uint32_t wanted = order_of(size);
	uint32_t order = wanted;
	while (order <= b->order_max && b->free[order] == NULL)
		order++;
	if (order > b->order_max)
		return NULL;
	uint8_t *block = (uint8_t *)b->free[order];
	free_remove(b->free[order]);
	/* The upper halves of what is too large stay free. */
	while (order > wanted) {
		order--;
		free_add(b, block + ((uint64_t)BLOCKS_UNIT << order), order);
	}
	b->orders[unit_of(b, block)] = (uint8_t)order;
	b->used += (uint64_t)BLOCKS_UNIT << order;
	return block;
}

void
blocks_give(struct blocks *b, void *block)
{
	uint64_t unit = unit_of(b, block);
	uint32_t order = b->orders[unit];
	check(order <= b->order_max);
	b->used -= (uint64_t)BLOCKS_UNIT << order;
	for (; order < b->order_max; order++) {
		uint64_t buddy = unit ^ (1ull << order);
		if (b->orders[buddy] != (order | FREE))
			break;
		free_remove((struct blocks_free *)(b->region + buddy * BLOCKS_UNIT));
		/* The one that is no beginning any more. */
		b->orders[unit > buddy ? unit : buddy] = 0;
		unit &= ~(1ull << order);
	}
	free_add(b, b->region + unit * BLOCKS_UNIT, order);
}

uint64_t
blocks_size(const struct blocks *b, const void *block)
{
	return (uint64_t)BLOCKS_UNIT << b->orders[unit_of(b, block)];
}

static bool
bytes_map(struct blocks *b, struct bytes *bytes, uint64_t need)
{
	uint64_t size = (need / BYTES_BLOCK_SIZE_MAX + 1) * BYTES_BLOCK_SIZE_MAX;
	uint32_t before = bytes_are_mapped(bytes) ? bytes->capacity : 0;
	if (b->mapped + size - before > b->mapped_max)
		return false;
	void *at = before > 0 ? mremap(bytes->at, before, size, MREMAP_MAYMOVE)
			      : mmap(NULL, size, PROT_READ | PROT_WRITE,
				    MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (at == MAP_FAILED)
		return false;
	if (before == 0 && bytes->at != NULL) {
		memcpy(at, bytes->at, bytes->size);
		blocks_give(b, bytes->at);
	}
	b->mapped += size - before;
	*bytes = (struct bytes){at, bytes->size, (uint32_t)size};
	return true;
}

bool
bytes_grow(struct blocks *b, struct bytes *bytes, uint32_t more)
{
	uint64_t need = (uint64_t)bytes->size + more;
	if (need <= bytes->capacity)
		return true;
	if (need > BYTES_BLOCK_SIZE_MAX)
		return bytes_map(b, bytes, need);
	uint8_t *block = blocks_take(b, need);
	if (block == NULL)
		return false;
	if (bytes->at != NULL) {
		memcpy(block, bytes->at, bytes->size);
		blocks_give(b, bytes->at);
	}
	bytes->at = block;
	bytes->capacity = (uint32_t)blocks_size(b, block);
	return true;
}

bool
bytes_append(struct blocks *b, struct bytes *bytes, const void *from, uint32_t size)
{
	if (!bytes_grow(b, bytes, size))
		return false;
	if (size > 0)
		memcpy(bytes->at + bytes->size, from, size);
	bytes->size += size;
	return true;
}

void
bytes_free(struct blocks *b, struct bytes *bytes)
{
	if (bytes->at == NULL)
		return;
	if (bytes_are_mapped(bytes)) {
		munmap(bytes->at, bytes->capacity);
		b->mapped -= bytes->capacity;
	} else {
		blocks_give(b, bytes->at);
	}
	*bytes = (struct bytes){0};
}
