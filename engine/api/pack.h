/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The body of a request with several operations (--pack), or of its reply: items one after another,
 * each behind its size in 4 little-endian bytes. Protocols and sessions see one request, so its
 * operations are executed together, in order, and once. Pure; any core.
 */
#ifndef OSKR_ENGINE_PACK_H
#define OSKR_ENGINE_PACK_H

#include <stdint.h>
#include <string.h>

enum { PACK_PREFIX_SIZE = sizeof(uint32_t) };

struct pack_bytes {
	const uint8_t *data;
	uint32_t size;
};

/* Splits the first item off `rest`, which is untrusted. False: no whole one is left. */
static inline bool
pack_next(struct pack_bytes *rest, struct pack_bytes *item)
{
	if (rest->size < PACK_PREFIX_SIZE)
		return false;
	memcpy(&item->size, rest->data, PACK_PREFIX_SIZE);
	if (item->size > rest->size - PACK_PREFIX_SIZE)
		return false;
	item->data = rest->data + PACK_PREFIX_SIZE;
	rest->data = item->data + item->size;
	rest->size -= PACK_PREFIX_SIZE + item->size;
	return true;
}

/* Completes an item that was written to at + PACK_PREFIX_SIZE. Returns the bytes of both. */
static inline uint32_t
pack_finish(uint8_t *at, uint32_t size)
{
	memcpy(at, &size, PACK_PREFIX_SIZE);
	return PACK_PREFIX_SIZE + size;
}

#endif
