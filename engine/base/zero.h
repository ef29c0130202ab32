/* SPDX-License-Identifier: Apache-2.0 */
/* Clears large objects whose tables are sized for the limits, and mostly unused. Any core. */
#ifndef OSKR_ENGINE_ZERO_H
#define OSKR_ENGINE_ZERO_H

#include <stdint.h>
#include <string.h>

/* Writes only to pages that are not zero yet, so that fresh ones do not become resident. */
static inline void
zero_sparsely(void *object, size_t size)
{
	enum { PAGE_BYTES = 4096 };
	for (uint8_t *at = object; size > 0;) {
		size_t part = PAGE_BYTES - (uintptr_t)at % PAGE_BYTES;
		part = part < size ? part : size;
		if (at[0] != 0 || memcmp(at, at + 1, part - 1) != 0)
			memset(at, 0, part);
		at += part;
		size -= part;
	}
}

#endif
