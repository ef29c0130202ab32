/* SPDX-License-Identifier: Apache-2.0 */
/* Arithmetic that all protocols need: extremes, and order statistics over replicas. Pure. */
#ifndef OSKR_PROTOCOLS_COMMON_NUMBERS_H
#define OSKR_PROTOCOLS_COMMON_NUMBERS_H

#include <stddef.h>
#include <stdint.h>

#include "engine/base/replica_set.h"

static inline uint64_t
min_u64(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static inline uint64_t
max_u64(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static inline uint32_t
min_u32(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

static inline uint32_t
max_u32(uint32_t a, uint32_t b)
{
	return a > b ? a : b;
}

/* One number per replica, read in place: an array, or one field of an array of structs. */
struct column {
	const uint64_t *first;
	size_t stride; /* bytes */
	uint32_t count;
};

#define COLUMN(array, count) ((struct column){(array), sizeof(uint64_t), (count)})
#define COLUMN_OF(array, field, count) \
	((struct column){&(array)[0].field, sizeof((array)[0]), (count)})

static inline uint64_t
column_at(struct column c, uint32_t index)
{
	return *(const uint64_t *)(const void *)((const uint8_t *)c.first + index * c.stride);
}

/* The mask of the replicas whose number is at least `least`. */
static inline replica_set
column_at_least(struct column c, uint64_t least)
{
	replica_set mask = 0;
	for (uint32_t i = c.count; i > 0; i--)
		mask = mask << 1 | (column_at(c, i - 1) >= least);
	return mask;
}

/* The highest number that `quorum` replicas have reached; 0 if there are fewer replicas. */
static inline uint64_t
column_reached_by(struct column c, uint32_t quorum)
{
	uint64_t highest = 0;
	for (uint32_t i = 0; i < c.count; i++) {
		uint64_t value = column_at(c, i);
		uint32_t reached = 0;
		if (value <= highest)
			continue;
		for (uint32_t k = 0; k < c.count; k++)
			reached += column_at(c, k) >= value;
		if (reached >= quorum)
			highest = value;
	}
	return highest;
}

#endif
