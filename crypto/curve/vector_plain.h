/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lanes in plain C: one, which is what CPUs without AVX2 run, or eight, by
 * which tests see the code of vector_wide.h's lanes on every machine and under
 * tools that know no AVX-512. See vector.h for what each function does. No
 * branch and no address depends on a value here.
 */
#ifndef OSKR_CRYPTO_CURVE_VECTOR_PLAIN_H
#define OSKR_CRYPTO_CURVE_VECTOR_PLAIN_H

#include <stdint.h>
#include <string.h>

#include "crypto/curve/int128.h"

enum { VEC_LANES = CURVE_LANES, VEC_EVERY = (1 << CURVE_LANES) - 1 };

typedef struct {
	uint64_t lane[VEC_LANES];
} vec;
typedef uint8_t vec_mask;

#define VEC_EACH(expression)                     \
	vec out;                                 \
	for (unsigned i = 0; i < VEC_LANES; i++) \
		out.lane[i] = (expression);      \
	return out

/*
 * A number of which the compiler knows nothing. One that sees that a mask is all ones or none may
 * make a branch of it, and time would tell the secret that the mask comes from.
 */
CURVE_INLINE uint64_t
vec_hidden(uint64_t x)
{
	__asm__("" : "+r"(x));
	return x;
}

static const uint64_t VEC_LOW52 = (UINT64_C(1) << 52) - 1;

CURVE_INLINE vec
vec_all(uint64_t x)
{
	VEC_EACH(x);
}

CURVE_INLINE vec
vec_add(vec a, vec b)
{
	VEC_EACH(a.lane[i] + b.lane[i]);
}

CURVE_INLINE vec
vec_sub(vec a, vec b)
{
	VEC_EACH(a.lane[i] - b.lane[i]);
}

CURVE_INLINE vec
vec_and(vec a, vec b)
{
	VEC_EACH(a.lane[i] & b.lane[i]);
}

CURVE_INLINE vec
vec_or(vec a, vec b)
{
	VEC_EACH(a.lane[i] | b.lane[i]);
}

CURVE_INLINE vec
vec_shl(vec a, unsigned by)
{
	VEC_EACH(a.lane[i] << by);
}

CURVE_INLINE vec
vec_shr(vec a, unsigned by)
{
	VEC_EACH(a.lane[i] >> by);
}

CURVE_INLINE vec
vec_sar(vec a, unsigned by)
{
	VEC_EACH((uint64_t)((int64_t)a.lane[i] >> by));
}

CURVE_INLINE vec
vec_funnel(vec low, vec high, unsigned by)
{
	VEC_EACH(by == 0 ? low.lane[i] : low.lane[i] >> by | high.lane[i] << (64 - by));
}

CURVE_INLINE uint128
vec_product52(uint64_t a, uint64_t b)
{
	return (uint128)(a & VEC_LOW52) * (b & VEC_LOW52);
}

CURVE_INLINE vec
vec_low52(vec sum, vec a, vec b)
{
	VEC_EACH(sum.lane[i] + ((uint64_t)vec_product52(a.lane[i], b.lane[i]) & VEC_LOW52));
}

CURVE_INLINE vec
vec_high52(vec sum, vec a, vec b)
{
	VEC_EACH(sum.lane[i] + (uint64_t)(vec_product52(a.lane[i], b.lane[i]) >> 52));
}

CURVE_INLINE vec_mask
vec_negatives(vec a)
{
	vec_mask mask = 0;
	for (unsigned i = 0; i < VEC_LANES; i++)
		mask |= (vec_mask)(a.lane[i] >> 63 << i);
	return mask;
}

CURVE_INLINE vec_mask
vec_zeros(vec a)
{
	vec_mask some = 0;
	for (unsigned i = 0; i < VEC_LANES; i++)
		some |= (vec_mask)((a.lane[i] | (0 - a.lane[i])) >> 63 << i);
	return some ^ VEC_EVERY;
}

CURVE_INLINE vec
vec_choose(vec a, vec_mask mask, vec b)
{
	VEC_EACH(a.lane[i] ^ ((a.lane[i] ^ b.lane[i]) & vec_hidden(0 - (uint64_t)(mask >> i & 1))));
}

CURVE_INLINE vec
vec_turn(vec a, unsigned by)
{
	VEC_EACH(a.lane[(i ^ by) % VEC_LANES]);
}

CURVE_INLINE uint64_t
vec_first(vec a)
{
	return a.lane[0];
}

CURVE_INLINE void
vec_store(uint64_t lanes[VEC_LANES], vec a)
{
	memcpy(lanes, &a, sizeof(a));
}

CURVE_INLINE vec
vec_load(const uint64_t lanes[VEC_LANES])
{
	vec a;
	memcpy(&a, lanes, sizeof(a));
	return a;
}

CURVE_INLINE vec
vec_swap_bytes(vec a)
{
	VEC_EACH(__builtin_bswap64(a.lane[i]));
}

CURVE_INLINE void
vec_gather64(vec words[8], const void *const rows[VEC_LANES])
{
	for (unsigned lane = 0; lane < VEC_LANES; lane++) {
		uint64_t row[8];
		memcpy(row, rows[lane], sizeof(row));
		for (unsigned i = 0; i < 8; i++)
			words[i].lane[lane] = row[i];
	}
}

CURVE_INLINE void
vec_gather32(vec words[4], const void *const rows[VEC_LANES])
{
	for (unsigned lane = 0; lane < VEC_LANES; lane++) {
		uint64_t row[4];
		memcpy(row, rows[lane], sizeof(row));
		for (unsigned i = 0; i < 4; i++)
			words[i].lane[lane] = row[i];
	}
}

CURVE_INLINE void
vec_scatter64(void *const rows[VEC_LANES], const vec words[8])
{
	for (unsigned lane = 0; lane < VEC_LANES; lane++) {
		uint64_t row[8];
		for (unsigned i = 0; i < 8; i++)
			row[i] = words[i].lane[lane];
		memcpy(rows[lane], row, sizeof(row));
	}
}

/* Every entry is read, in order, whatever the digits are. */
CURVE_INLINE void
vec_pick(vec words[8], const uint64_t *table, uint32_t entries, vec digits)
{
	const uint64_t one = vec_hidden(1);
	memset(words, 0, 8 * sizeof(*words));
	for (uint32_t entry = 0; entry < entries; entry++) {
		for (unsigned lane = 0; lane < VEC_LANES; lane++) {
			uint64_t other = digits.lane[lane] ^ entry;
			uint64_t chosen = ((other | (0 - other)) >> 63) - one;
			for (unsigned word = 0; word < 8; word++)
				words[word].lane[lane] |= table[word * entries + entry] & chosen;
		}
	}
}

/* ---- Lanes of 32 bits, for SHA-256 ------------------------------------------ */

enum { HALVES_LANES = VEC_LANES == 1 ? 1 : 2 * VEC_LANES };

typedef struct {
	uint32_t lane[HALVES_LANES];
} halves;

#define HALVES_EACH(expression)                     \
	halves out;                                 \
	for (unsigned i = 0; i < HALVES_LANES; i++) \
		out.lane[i] = (expression);         \
	return out

CURVE_INLINE halves
halves_all(uint32_t x)
{
	HALVES_EACH(x);
}

CURVE_INLINE halves
halves_add(halves a, halves b)
{
	HALVES_EACH(a.lane[i] + b.lane[i]);
}

CURVE_INLINE halves
halves_xor(halves a, halves b)
{
	HALVES_EACH(a.lane[i] ^ b.lane[i]);
}

CURVE_INLINE halves
halves_xor3(halves a, halves b, halves c)
{
	HALVES_EACH(a.lane[i] ^ b.lane[i] ^ c.lane[i]);
}

CURVE_INLINE halves
halves_or(halves a, halves b)
{
	HALVES_EACH(a.lane[i] | b.lane[i]);
}

CURVE_INLINE halves
halves_shr(halves a, unsigned by)
{
	HALVES_EACH(a.lane[i] >> by);
}

CURVE_INLINE halves
halves_shl(halves a, unsigned by)
{
	HALVES_EACH(a.lane[i] << by);
}

CURVE_INLINE halves
halves_rotate(halves a, unsigned by)
{
	HALVES_EACH(a.lane[i] >> by | a.lane[i] << (32 - by));
}

/* SHA-256's Ch and Maj. */
CURVE_INLINE halves
halves_choose(halves a, halves b, halves c)
{
	HALVES_EACH(c.lane[i] ^ (a.lane[i] & (b.lane[i] ^ c.lane[i])));
}

CURVE_INLINE halves
halves_majority(halves a, halves b, halves c)
{
	HALVES_EACH((a.lane[i] & b.lane[i]) | (c.lane[i] & (a.lane[i] | b.lane[i])));
}

CURVE_INLINE void
halves_store(uint32_t lanes[HALVES_LANES], halves a)
{
	memcpy(lanes, &a, sizeof(a));
}

CURVE_INLINE halves
halves_load(const uint32_t lanes[HALVES_LANES])
{
	halves a;
	memcpy(&a, lanes, sizeof(a));
	return a;
}

#endif
