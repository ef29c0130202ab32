/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Four lanes in the registers of AVX2. See vector.h for what each function does.
 * No branch and no address depends on a value here.
 */
#ifndef OSKR_CRYPTO_CURVE_VECTOR_AVX2_H
#define OSKR_CRYPTO_CURVE_VECTOR_AVX2_H

#include <immintrin.h>
#include <stdint.h>

enum { VEC_LANES = 4, VEC_EVERY = 15 };

typedef __m256i vec;
typedef uint8_t vec_mask;

CURVE_INLINE vec
vec_all(uint64_t x)
{
	return _mm256_set1_epi64x((long long)x);
}

CURVE_INLINE vec
vec_add(vec a, vec b)
{
	return _mm256_add_epi64(a, b);
}

CURVE_INLINE vec
vec_sub(vec a, vec b)
{
	return _mm256_sub_epi64(a, b);
}

CURVE_INLINE vec
vec_and(vec a, vec b)
{
	return _mm256_and_si256(a, b);
}

CURVE_INLINE vec
vec_or(vec a, vec b)
{
	return _mm256_or_si256(a, b);
}

CURVE_INLINE vec
vec_shl(vec a, unsigned by)
{
	return _mm256_slli_epi64(a, (int)by);
}

CURVE_INLINE vec
vec_shr(vec a, unsigned by)
{
	return _mm256_srli_epi64(a, (int)by);
}

/* AVX2 has no such shift: an offset makes the word positive, and is taken off afterwards. */
CURVE_INLINE vec
vec_sar(vec a, unsigned by)
{
	const uint64_t offset = UINT64_C(1) << 63;
	return vec_sub(vec_shr(vec_add(a, vec_all(offset)), by), vec_all(offset >> by));
}

/* A shift by 64 gives 0. */
CURVE_INLINE vec
vec_funnel(vec low, vec high, unsigned by)
{
	return vec_or(vec_shr(low, by), vec_shl(high, 64 - by));
}

/* The product of the lower 32 bits of a and b: the widest that AVX2 has. */
CURVE_INLINE vec
vec_product32(vec a, vec b)
{
	return _mm256_mul_epu32(a, b);
}

/* Bits 0 to 25 of a word. */
CURVE_INLINE vec
vec_lower26(vec a)
{
	return vec_and(a, vec_all((1 << 26) - 1));
}

/* Bits 26 to 51 of a word. */
CURVE_INLINE vec
vec_upper26(vec a)
{
	return vec_lower26(vec_shr(a, 26));
}

/* There is no vec_high52(): products of elements and of scalars work on halves of limbs. */
CURVE_INLINE vec
vec_low52(vec sum, vec a, vec b)
{
	vec mixed = vec_add(vec_product32(vec_lower26(a), vec_upper26(b)),
	    vec_product32(vec_upper26(a), vec_lower26(b)));
	vec product = vec_add(vec_product32(vec_lower26(a), vec_lower26(b)), vec_shl(mixed, 26));
	return vec_add(sum, vec_and(product, vec_all((UINT64_C(1) << 52) - 1)));
}

CURVE_INLINE vec_mask
vec_negatives(vec a)
{
	return (vec_mask)_mm256_movemask_pd(_mm256_castsi256_pd(a));
}

CURVE_INLINE vec_mask
vec_zeros(vec a)
{
	return vec_negatives(_mm256_cmpeq_epi64(a, vec_all(0)));
}

/* b in the lanes in which the top bit of `signs` is set. */
CURVE_INLINE vec
vec_blend(vec a, vec signs, vec b)
{
	vec blend = _mm256_castpd_si256(_mm256_blendv_pd(
	    _mm256_castsi256_pd(a), _mm256_castsi256_pd(b), _mm256_castsi256_pd(signs)));
	/* Or clang makes a masked store of it, whose time can depend on a secret mask. */
	__asm__("" : "+x"(blend));
	return blend;
}

CURVE_INLINE vec
vec_choose(vec a, vec_mask mask, vec b)
{
	return vec_blend(
	    a, _mm256_sllv_epi64(vec_all(mask), _mm256_setr_epi64x(63, 62, 61, 60)), b);
}

CURVE_INLINE vec
vec_turn(vec a, unsigned by)
{
	vec places = _mm256_setr_epi32(0, 1, 2, 3, 4, 5, 6, 7);
	return _mm256_permutevar8x32_epi32(
	    a, _mm256_xor_si256(places, _mm256_set1_epi32((int)(2 * by))));
}

CURVE_INLINE uint64_t
vec_first(vec a)
{
	return (uint64_t)_mm_cvtsi128_si64(_mm256_castsi256_si128(a));
}

CURVE_INLINE void
vec_store(uint64_t lanes[VEC_LANES], vec a)
{
	_mm256_storeu_si256((void *)lanes, a);
}

CURVE_INLINE vec
vec_load(const uint64_t lanes[VEC_LANES])
{
	return _mm256_loadu_si256((const void *)lanes);
}

CURVE_INLINE vec
vec_swap_bytes(vec a)
{
	const long long first = 0x0001020304050607, second = 0x08090a0b0c0d0e0f;
	return _mm256_shuffle_epi8(a, _mm256_setr_epi64x(first, second, first, second));
}

/* The two words at `offset` of each row, which need not be aligned. */
CURVE_INLINE void
vec_gather16(vec words[2], const void *const rows[VEC_LANES], size_t offset)
{
	const void *at[VEC_LANES];
	for (int lane = 0; lane < VEC_LANES; lane++)
		at[lane] = (const uint8_t *)rows[lane] + offset;
	vec even = _mm256_loadu2_m128i(at[2], at[0]);
	vec odd = _mm256_loadu2_m128i(at[3], at[1]);
	words[0] = _mm256_unpacklo_epi64(even, odd);
	words[1] = _mm256_unpackhi_epi64(even, odd);
}

CURVE_INLINE void
vec_gather32(vec words[4], const void *const rows[VEC_LANES])
{
	vec_gather16(words, rows, 0);
	vec_gather16(words + 2, rows, 16);
}

CURVE_INLINE void
vec_gather64(vec words[8], const void *const rows[VEC_LANES])
{
	vec_gather32(words, rows);
	vec_gather16(words + 4, rows, 32);
	vec_gather16(words + 6, rows, 48);
}

CURVE_INLINE void
vec_scatter64(void *const rows[VEC_LANES], const vec words[8])
{
	for (size_t i = 0; i < 8; i += 2) {
		void *at[VEC_LANES];
		for (int lane = 0; lane < VEC_LANES; lane++)
			at[lane] = (uint8_t *)rows[lane] + 8 * i;
		_mm256_storeu2_m128i(at[2], at[0], _mm256_unpacklo_epi64(words[i], words[i + 1]));
		_mm256_storeu2_m128i(at[3], at[1], _mm256_unpackhi_epi64(words[i], words[i + 1]));
	}
}

/*
 * Every entry is read, four at a time. The two lowest bits of a digit choose among those four by
 * a permutation in registers, and the other bits decide whether the choice is kept.
 */
CURVE_INLINE void
vec_pick(vec words[8], const uint64_t *table, uint32_t entries, vec digits)
{
	vec twice = vec_shl(digits, 1);
	vec places = vec_or(twice, vec_shl(vec_add(twice, vec_all(1)), 32));
	vec groups = vec_shr(digits, 2);
	CURVE_UNROLL
	for (size_t word = 0; word < 8; word++)
		words[word] = vec_all(0);
	for (size_t group = 0; group < entries / 4; group++) {
		vec kept = _mm256_cmpeq_epi64(groups, vec_all(group));
		CURVE_UNROLL
		for (size_t word = 0; word < 8; word++) {
			vec four = vec_load(table + word * entries + 4 * group);
			words[word] =
			    vec_blend(words[word], kept, _mm256_permutevar8x32_epi32(four, places));
		}
	}
}

/* Lane i gets the OR of all lanes of a[i]. */
CURVE_INLINE vec
vec_or_across(const vec a[VEC_LANES])
{
	vec first = vec_or(_mm256_unpacklo_epi64(a[0], a[1]), _mm256_unpackhi_epi64(a[0], a[1]));
	vec second = vec_or(_mm256_unpacklo_epi64(a[2], a[3]), _mm256_unpackhi_epi64(a[2], a[3]));
	return vec_or(_mm256_blend_epi32(first, second, 0xf0),
	    _mm256_permute2x128_si256(first, second, 0x21));
}

/* As vec_pick(), with a table for each lane; all lanes of digits[i] hold the digit of lane i. */
CURVE_INLINE void
vec_pick_apart(vec words[8], const uint64_t *const tables[VEC_LANES], uint32_t entries,
    const vec digits[VEC_LANES])
{
	vec found[8][VEC_LANES];
	for (int lane = 0; lane < VEC_LANES; lane++) {
		vec wanted = vec_sub(digits[lane], _mm256_setr_epi64x(0, 1, 2, 3));
		vec kept[CURVE_PICK_MAX / 4];
		for (size_t group = 0; group < entries / 4; group++)
			kept[group] = _mm256_cmpeq_epi64(wanted, vec_all(4 * group));
		for (size_t word = 0; word < 8; word++) {
			vec some = vec_all(0);
			for (size_t group = 0; group < entries / 4; group++) {
				vec four = vec_load(tables[lane] + word * entries + 4 * group);
				some = vec_or(some, vec_and(four, kept[group]));
			}
			found[word][lane] = some;
		}
	}
	for (size_t word = 0; word < 8; word++)
		words[word] = vec_or_across(found[word]);
}

/* ---- Lanes of 32 bits, for SHA-256 ------------------------------------------ */

enum { HALVES_LANES = 8 };

typedef __m256i halves;

CURVE_INLINE halves
halves_all(uint32_t x)
{
	return _mm256_set1_epi32((int)x);
}

CURVE_INLINE halves
halves_add(halves a, halves b)
{
	return _mm256_add_epi32(a, b);
}

CURVE_INLINE halves
halves_xor(halves a, halves b)
{
	return _mm256_xor_si256(a, b);
}

CURVE_INLINE halves
halves_xor3(halves a, halves b, halves c)
{
	return halves_xor(halves_xor(a, b), c);
}

CURVE_INLINE halves
halves_or(halves a, halves b)
{
	return _mm256_or_si256(a, b);
}

CURVE_INLINE halves
halves_shr(halves a, unsigned by)
{
	return _mm256_srli_epi32(a, (int)by);
}

CURVE_INLINE halves
halves_shl(halves a, unsigned by)
{
	return _mm256_slli_epi32(a, (int)by);
}

CURVE_INLINE halves
halves_rotate(halves a, unsigned by)
{
	return halves_or(halves_shr(a, by), halves_shl(a, 32 - by));
}

/* SHA-256's Ch and Maj. */
CURVE_INLINE halves
halves_choose(halves a, halves b, halves c)
{
	return halves_xor(c, vec_and(a, halves_xor(b, c)));
}

CURVE_INLINE halves
halves_majority(halves a, halves b, halves c)
{
	return halves_xor(b, vec_and(halves_xor(a, b), halves_xor(b, c)));
}

CURVE_INLINE void
halves_store(uint32_t lanes[HALVES_LANES], halves a)
{
	_mm256_storeu_si256((void *)lanes, a);
}

CURVE_INLINE halves
halves_load(const uint32_t lanes[HALVES_LANES])
{
	return _mm256_loadu_si256((const void *)lanes);
}

#endif
