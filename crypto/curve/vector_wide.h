/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Eight lanes of 64 bits in one AVX-512 register. See vector.h for what each
 * function does; IFMA, VBMI2, BW and DQ are needed.
 */
#ifndef OSKR_CRYPTO_CURVE_VECTOR_WIDE_H
#define OSKR_CRYPTO_CURVE_VECTOR_WIDE_H

#include <immintrin.h>
#include <stdint.h>

enum { VEC_LANES = 8, VEC_EVERY = 0xff };

typedef __m512i vec;
typedef __mmask8 vec_mask;

CURVE_INLINE vec
vec_all(uint64_t x)
{
	return _mm512_set1_epi64((long long)x);
}

CURVE_INLINE vec
vec_add(vec a, vec b)
{
	return _mm512_add_epi64(a, b);
}

CURVE_INLINE vec
vec_sub(vec a, vec b)
{
	return _mm512_sub_epi64(a, b);
}

CURVE_INLINE vec
vec_and(vec a, vec b)
{
	return _mm512_and_si512(a, b);
}

CURVE_INLINE vec
vec_or(vec a, vec b)
{
	return _mm512_or_si512(a, b);
}

CURVE_INLINE vec
vec_shl(vec a, unsigned by)
{
	return _mm512_slli_epi64(a, by);
}

CURVE_INLINE vec
vec_shr(vec a, unsigned by)
{
	return _mm512_srli_epi64(a, by);
}

CURVE_INLINE vec
vec_sar(vec a, unsigned by)
{
	return _mm512_srai_epi64(a, by);
}

CURVE_INLINE vec
vec_funnel(vec low, vec high, unsigned by)
{
	return _mm512_shrdv_epi64(low, high, vec_all(by));
}

CURVE_INLINE vec
vec_low52(vec sum, vec a, vec b)
{
	return _mm512_madd52lo_epu64(sum, a, b);
}

CURVE_INLINE vec
vec_high52(vec sum, vec a, vec b)
{
	return _mm512_madd52hi_epu64(sum, a, b);
}

CURVE_INLINE vec_mask
vec_zeros(vec a)
{
	return _mm512_testn_epi64_mask(a, a);
}

CURVE_INLINE vec_mask
vec_negatives(vec a)
{
	return _mm512_movepi64_mask(a);
}

CURVE_INLINE vec
vec_choose(vec a, vec_mask mask, vec b)
{
	return _mm512_mask_mov_epi64(a, mask, b);
}

CURVE_INLINE vec
vec_turn(vec a, unsigned by)
{
	const vec order = _mm512_set_epi64(7, 6, 5, 4, 3, 2, 1, 0);
	return _mm512_permutexvar_epi64(_mm512_xor_si512(order, vec_all(by)), a);
}

CURVE_INLINE uint64_t
vec_first(vec a)
{
	return (uint64_t)_mm_cvtsi128_si64(_mm512_castsi512_si128(a));
}

CURVE_INLINE void
vec_store(uint64_t lanes[VEC_LANES], vec a)
{
	_mm512_storeu_si512(lanes, a);
}

CURVE_INLINE vec
vec_load(const uint64_t lanes[VEC_LANES])
{
	return _mm512_loadu_si512(lanes);
}

CURVE_INLINE vec
vec_swap_bytes(vec a)
{
	return _mm512_shuffle_epi8(
	    a, _mm512_set4_epi32(0x08090a0b, 0x0c0d0e0f, 0x00010203, 0x04050607));
}

/* Eight rows of eight words to eight columns, in place. */
CURVE_INLINE void
vec_transpose(vec r[8])
{
	vec pairs[8];
	vec quads[8];
	for (int i = 0; i < 8; i += 2) {
		pairs[i] = _mm512_unpacklo_epi64(r[i], r[i + 1]);
		pairs[i + 1] = _mm512_unpackhi_epi64(r[i], r[i + 1]);
	}
	for (int h = 0; h < 2; h++) {
		for (int k = 0; k < 2; k++) {
			vec a = pairs[4 * k + h];
			vec b = pairs[4 * k + 2 + h];
			quads[h * 4 + k * 2] = _mm512_shuffle_i64x2(a, b, 0x88);
			quads[h * 4 + k * 2 + 1] = _mm512_shuffle_i64x2(a, b, 0xdd);
		}
	}
	for (int h = 0; h < 2; h++) {
		for (int c = 0; c < 2; c++) {
			vec a = quads[h * 4 + c];
			vec b = quads[h * 4 + 2 + c];
			r[2 * c + h] = _mm512_shuffle_i64x2(a, b, 0x88);
			r[4 + 2 * c + h] = _mm512_shuffle_i64x2(a, b, 0xdd);
		}
	}
}

CURVE_INLINE void
vec_gather64(vec words[8], const void *const rows[VEC_LANES])
{
	for (int lane = 0; lane < VEC_LANES; lane++)
		words[lane] = _mm512_loadu_si512(rows[lane]);
	vec_transpose(words);
}

CURVE_INLINE void
vec_gather32(vec words[4], const void *const rows[VEC_LANES])
{
	vec r[8];
	for (int lane = 0; lane < VEC_LANES; lane++)
		r[lane] = _mm512_castsi256_si512(_mm256_loadu_si256(rows[lane]));
	vec_transpose(r);
	for (int i = 0; i < 4; i++)
		words[i] = r[i];
}

CURVE_INLINE void
vec_scatter64(void *const rows[VEC_LANES], const vec words[8])
{
	vec r[8];
	for (int i = 0; i < 8; i++)
		r[i] = words[i];
	vec_transpose(r);
	for (int lane = 0; lane < VEC_LANES; lane++)
		_mm512_storeu_si512(rows[lane], r[lane]);
}

/*
 * By register permutations: every register of the window is read, in order,
 * whatever the digits are.
 */
CURVE_INLINE void
vec_pick(vec words[8], const uint64_t *table, uint32_t entries, vec digits)
{
	for (uint32_t word = 0; word < 8; word++) {
		const uint64_t *from = table + (size_t)word * entries;
		vec kept[CURVE_PICK_MAX / 16];
		uint32_t count = entries / 16;
		for (uint32_t i = 0; i < count; i++)
			kept[i] = _mm512_permutex2var_epi64(
			    vec_load(from + 16L * i), digits, vec_load(from + 16L * i + 8));
		for (uint64_t bit = 16; count > 1; count /= 2, bit *= 2) {
			vec_mask upper = _mm512_test_epi64_mask(digits, vec_all(bit));
			for (uint32_t i = 0; i < count / 2; i++)
				kept[i] = vec_choose(kept[2L * i], upper, kept[2L * i + 1]);
		}
		words[word] = kept[0];
	}
}

/* ---- Sixteen lanes of 32 bits, for SHA-256 ---------------------------------- */

enum { HALVES_LANES = 16 };

typedef __m512i halves;

CURVE_INLINE halves
halves_all(uint32_t x)
{
	return _mm512_set1_epi32((int)x);
}

CURVE_INLINE halves
halves_add(halves a, halves b)
{
	return _mm512_add_epi32(a, b);
}

CURVE_INLINE halves
halves_xor(halves a, halves b)
{
	return _mm512_xor_si512(a, b);
}

CURVE_INLINE halves
halves_xor3(halves a, halves b, halves c)
{
	return _mm512_ternarylogic_epi32(a, b, c, 0x96);
}

CURVE_INLINE halves
halves_or(halves a, halves b)
{
	return _mm512_or_si512(a, b);
}

CURVE_INLINE halves
halves_shr(halves a, unsigned by)
{
	return _mm512_srli_epi32(a, by);
}

CURVE_INLINE halves
halves_shl(halves a, unsigned by)
{
	return _mm512_slli_epi32(a, by);
}

CURVE_INLINE halves
halves_rotate(halves a, unsigned by)
{
#ifdef __clang__
	return _mm512_rorv_epi32(a, halves_all(by));
#else
	return _mm512_ror_epi32(a, (int)by);
#endif
}

/* SHA-256's Ch and Maj. */
CURVE_INLINE halves
halves_choose(halves a, halves b, halves c)
{
	return _mm512_ternarylogic_epi32(a, b, c, 0xca);
}

CURVE_INLINE halves
halves_majority(halves a, halves b, halves c)
{
	return _mm512_ternarylogic_epi32(a, b, c, 0xe8);
}

CURVE_INLINE void
halves_store(uint32_t lanes[HALVES_LANES], halves a)
{
	_mm512_storeu_si512(lanes, a);
}

CURVE_INLINE halves
halves_load(const uint32_t lanes[HALVES_LANES])
{
	return _mm512_loadu_si512(lanes);
}

#endif
