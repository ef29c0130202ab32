/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The field of secp256k1, integers modulo p = 2^256 - 2^32 - 977, one element a
 * lane. An element is the sum of limb[i] * 2^(52 i); it has one of three forms,
 * and each function says which it takes and gives:
 *
 *   raw     limbs may be negative or above 52 bits: for sums alone
 *   loose   carried, but not masked: the lower 52 bits of each limb are right, which is all
 *           that a product reads
 *   tidy    every limb is below 2^52
 *
 * Sizes in comments are of values, in multiples of 2^256. A product takes
 * factors up to 16 and gives less than 1.01.
 */
#ifndef OSKR_CRYPTO_CURVE_FIELD_H
#define OSKR_CRYPTO_CURVE_FIELD_H

#include "crypto/curve/vector.h"

#define FIELD_LIMB_MASK ((UINT64_C(1) << 52) - 1)
#define FIELD_TOP_MASK	((UINT64_C(1) << 48) - 1) /* of the highest limb: 256 bits in all */
#define FIELD_FOLD_256	UINT64_C(0x1000003d1)	  /* 2^256 mod p */
#define FIELD_FOLD_260	UINT64_C(0x1000003d10)	  /* 2^260 mod p */

struct field {
	vec limb[5];
};

CURVE_INLINE struct field
field_constant(const uint64_t limbs[5])
{
	struct field out;
	for (int i = 0; i < 5; i++)
		out.limb[i] = vec_all(limbs[i]);
	return out;
}

CURVE_INLINE struct field
field_zero(void)
{
	static const uint64_t zero[5] = {0, 0, 0, 0, 0};
	return field_constant(zero);
}

CURVE_INLINE struct field
field_one(void)
{
	static const uint64_t one[5] = {1, 0, 0, 0, 0};
	return field_constant(one);
}

/* b in the lanes of the mask. */
CURVE_INLINE struct field
field_choose(struct field a, vec_mask mask, struct field b)
{
	for (int i = 0; i < 5; i++)
		a.limb[i] = vec_choose(a.limb[i], mask, b.limb[i]);
	return a;
}

/* ---- Forms ---------------------------------------------------------------- */

/* Raw to loose; the value must not be negative. */
CURVE_INLINE struct field
field_carry(struct field a)
{
	for (int i = 0; i < 4; i++)
		a.limb[i + 1] = vec_add(a.limb[i + 1], vec_sar(a.limb[i], 52));
	return a;
}

/* Loose to tidy. */
CURVE_INLINE struct field
field_mask(struct field a)
{
	for (int i = 0; i < 4; i++)
		a.limb[i] = vec_and(a.limb[i], vec_all(FIELD_LIMB_MASK));
	return a;
}

CURVE_INLINE struct field
field_tidy(struct field a)
{
	return field_mask(field_carry(a));
}

/* Raw: `times` p are added, so that a difference is not negative. */
CURVE_INLINE struct field
field_raise(struct field a, uint64_t times)
{
	a.limb[0] = vec_sub(a.limb[0], vec_all(times * FIELD_FOLD_256));
	a.limb[4] = vec_add(a.limb[4], vec_all(times << 48));
	return a;
}

/* Tidy and below 16, to the one in [0, p). */
CURVE_INLINE struct field
field_reduce(struct field a)
{
	for (int i = 0; i < 2; i++) {
		vec above = vec_shr(a.limb[4], 48);
		a.limb[4] = vec_and(a.limb[4], vec_all(FIELD_TOP_MASK));
		a.limb[0] = vec_low52(a.limb[0], above, vec_all(FIELD_FOLD_256));
		a = field_tidy(a);
	}
	/* a + 2^256 - p reaches 2^256 where a is not below p. */
	struct field less = a;
	less.limb[0] = vec_add(less.limb[0], vec_all(FIELD_FOLD_256));
	less = field_tidy(less);
	vec_mask below = vec_zeros(vec_shr(less.limb[4], 48));
	less.limb[4] = vec_and(less.limb[4], vec_all(FIELD_TOP_MASK));
	for (int i = 0; i < 5; i++)
		a.limb[i] = vec_choose(less.limb[i], below, a.limb[i]);
	return a;
}

/* ---- Sums, limb by limb: raw ------------------------------------------------- */

CURVE_INLINE struct field
field_add(struct field a, struct field b)
{
	for (int i = 0; i < 5; i++)
		a.limb[i] = vec_add(a.limb[i], b.limb[i]);
	return a;
}

CURVE_INLINE struct field
field_sub(struct field a, struct field b)
{
	for (int i = 0; i < 5; i++)
		a.limb[i] = vec_sub(a.limb[i], b.limb[i]);
	return a;
}

/* -a in the lanes of the mask. */
CURVE_INLINE struct field
field_negate(struct field a, vec_mask lanes)
{
	for (int i = 0; i < 5; i++)
		a.limb[i] = vec_choose(a.limb[i], lanes, vec_sub(vec_all(0), a.limb[i]));
	return a;
}

/* p - a in the lanes of the mask; a is tidy and not above p, and so is the result. */
CURVE_INLINE struct field
field_mirror(struct field a, vec_mask lanes)
{
	struct field mirrored = field_tidy(field_raise(field_sub(field_zero(), a), 1));
	return field_choose(a, lanes, mirrored);
}

/* ---- Products ------------------------------------------------------------------ */

#if defined(CURVE_LANES) && CURVE_LANES == 1
#include "crypto/curve/columns_one.h"
#elif defined(CURVE_AVX2)
#include "crypto/curve/columns_avx2.h"
#else
#include "crypto/curve/columns.h"
#endif

/* Factors loose, the product raw. */
CURVE_PRODUCT struct field
field_multiply(struct field a, struct field b)
{
	struct field_columns c = field_columns_none();
	field_columns_add(&c, &a, &b);
	return field_fold(c);
}

CURVE_PRODUCT struct field
field_square(struct field a)
{
	return field_fold(field_columns_square(&a));
}

/* a * b + c * d, reduced once. */
CURVE_PRODUCT struct field
field_multiply_twice(struct field a, struct field b, struct field c, struct field d)
{
	struct field_columns columns = field_columns_none();
	field_columns_add(&columns, &a, &b);
	field_columns_add(&columns, &c, &d);
	return field_fold(columns);
}

/* The same with tidy results, for where speed does not matter. */
CURVE_INLINE struct field
field_product(struct field a, struct field b)
{
	return field_tidy(field_multiply(a, b));
}

/* ---- Comparing and choosing ---------------------------------------------------- */

CURVE_INLINE vec_mask
field_limbs_zero(struct field a)
{
	vec some = vec_or(vec_or(a.limb[0], a.limb[1]), vec_or(a.limb[2], a.limb[3]));
	return vec_zeros(vec_or(some, a.limb[4]));
}

/* Which lanes are 0 mod p; tidy and below 16. */
CURVE_INLINE vec_mask
field_is_zero(struct field a)
{
	return field_limbs_zero(field_reduce(a));
}

CURVE_INLINE struct field
field_turn(struct field a, unsigned by)
{
	for (int i = 0; i < 5; i++)
		a.limb[i] = vec_turn(a.limb[i], by);
	return a;
}

/* ---- Four words of 64 bits and back ---------------------------------------------- */

CURVE_INLINE struct field
field_of_words(const vec words[4])
{
	const vec mask = vec_all(FIELD_LIMB_MASK);
	return (struct field){{
	    vec_and(words[0], mask),
	    vec_and(vec_funnel(words[0], words[1], 52), mask),
	    vec_and(vec_funnel(words[1], words[2], 40), mask),
	    vec_and(vec_funnel(words[2], words[3], 28), mask),
	    vec_shr(words[3], 16),
	}};
}

/* Tidy and below 2^256. */
CURVE_INLINE void
field_to_words(struct field a, vec words[4])
{
	words[0] = vec_or(a.limb[0], vec_shl(a.limb[1], 52));
	words[1] = vec_or(vec_shr(a.limb[1], 12), vec_shl(a.limb[2], 40));
	words[2] = vec_or(vec_shr(a.limb[2], 24), vec_shl(a.limb[3], 28));
	words[3] = vec_or(vec_shr(a.limb[3], 36), vec_shl(a.limb[4], 16));
}

/* 32 bytes, the highest first, as four words of memory. */
CURVE_INLINE struct field
field_of_bytes(const vec words[4])
{
	vec swapped[4];
	for (int i = 0; i < 4; i++)
		swapped[i] = vec_swap_bytes(words[3 - i]);
	return field_of_words(swapped);
}

CURVE_INLINE void
field_to_bytes(struct field a, vec words[4])
{
	vec plain[4];
	field_to_words(a, plain);
	for (int i = 0; i < 4; i++)
		words[i] = vec_swap_bytes(plain[3 - i]);
}

#endif
