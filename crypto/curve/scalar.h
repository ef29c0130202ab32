/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Integers modulo n, the order of secp256k1's group, one a lane, in the limbs
 * of field.h. Products are Montgomery's: a * b / 2^260 mod n.
 */
#ifndef OSKR_CRYPTO_CURVE_SCALAR_H
#define OSKR_CRYPTO_CURVE_SCALAR_H

#include "crypto/curve/field.h"

/* -1/n mod 2^52 */
#define SCALAR_INVERSE_52 UINT64_C(0xdff665588b13f)

static const uint64_t SCALAR_ORDER[5] = {
    0x25e8cd0364141, 0xe6af48a03bbfd, 0xffffffebaaedc, 0xfffffffffffff, 0xffffffffffff};
/* (n + 1) / 2: the least s that is high */
static const uint64_t SCALAR_HIGH[5] = {
    0x92f46681b20a1, 0x7357a4501ddfe, 0xfffffff5d576e, 0xfffffffffffff, 0x7fffffffffff};
/* 2^260, 2^520, 2 * 2^520 and 2^780 mod n */
static const uint64_t SCALAR_R[5] = {0xa1732fc9bebf0, 0x950b75fc4402d, 0x14551231, 0, 0};
static const uint64_t SCALAR_R2[5] = {
    0xe180c268b3b23, 0x94fd6e33e4c8e, 0xd07c73b975948, 0xc5e697f5e45bc, 0x671cd581c69b};
static const uint64_t SCALAR_R2_TWICE[5] = {
    0xc30184d167646, 0x29fadc67c991d, 0xa0f8e772eb291, 0x8bcd2febc8b79, 0xce39ab038d37};
static const uint64_t SCALAR_R3[5] = {
    0xbe9cdc2d4e06b, 0x48a4e46926404, 0xb2da6c80fe86a, 0xdb1b31347f1d0, 0xd800c18ef116};
/* 2^260 / 2 mod n */
static const uint64_t SCALAR_R_HALF[5] = {0xd0b997e4df5f8, 0xca85bafe22016, 0xa2a8918, 0, 0};
/* p - n: an r below it may stand for an x of r + n */
static const uint64_t SCALAR_FIELD_EXCESS[5] = {0xda1722fc9baee, 0x1950b75fc4402, 0x1455123, 0, 0};

/* Tidy factors whose product is below 2^512; the result is tidy and below 1.07 n. */
#ifdef CURVE_AVX2
CURVE_PRODUCT struct field
scalar_multiply(struct field a, struct field b)
{
	/* Ten steps of 26 bits, on the columns of columns_avx2.h, which stay below 2^57. */
	struct field_columns c = field_columns_none();
	field_columns_add(&c, &a, &b);
	vec t[20];
	CURVE_UNROLL
	for (int i = 0; i < 20; i++)
		t[i] = i < 19 ? field_column(&c, i) : vec_all(0);
	CURVE_UNROLL
	for (int i = 0; i < 10; i++) {
		vec times = vec_lower26(vec_product32(t[i], vec_all(SCALAR_INVERSE_52)));
		CURVE_UNROLL
		for (int j = 0; j < 10; j++) {
			vec half = vec_lower26(vec_all(SCALAR_ORDER[j / 2] >> j % 2 * 26));
			t[i + j] = column_add(t[i + j], times, half);
		}
		t[i + 1] = vec_add(t[i + 1], vec_shr(t[i], 26));
	}
	struct field out;
	vec carry = vec_all(0);
	CURVE_UNROLL
	for (int i = 0; i < 5; i++) {
		vec odd = t[11 + i + i];
		out.limb[i] = vec_add(vec_add(t[10 + i + i], carry), vec_shl(vec_lower26(odd), 26));
		carry = vec_shr(odd, 26);
	}
	return field_tidy(out);
}
#else
CURVE_INLINE struct field
scalar_multiply(struct field a, struct field b)
{
	const struct field order = field_constant(SCALAR_ORDER);
	vec t[6];
	for (int i = 0; i < 6; i++)
		t[i] = vec_all(0);
	CURVE_UNROLL
	for (int i = 0; i < 5; i++) {
		CURVE_UNROLL
		for (int j = 0; j < 5; j++) {
			t[j] = vec_low52(t[j], a.limb[i], b.limb[j]);
			t[j + 1] = vec_high52(t[j + 1], a.limb[i], b.limb[j]);
		}
		vec times = vec_low52(vec_all(0), t[0], vec_all(SCALAR_INVERSE_52));
		CURVE_UNROLL
		for (int j = 0; j < 5; j++) {
			t[j] = vec_low52(t[j], times, order.limb[j]);
			t[j + 1] = vec_high52(t[j + 1], times, order.limb[j]);
		}
		t[0] = vec_add(t[1], vec_shr(t[0], 52));
		CURVE_UNROLL
		for (int j = 1; j < 5; j++)
			t[j] = t[j + 1];
		t[5] = vec_all(0);
	}
	struct field out;
	for (int i = 0; i < 5; i++)
		out.limb[i] = t[i];
	return field_tidy(out);
}
#endif

/* The lanes in which a, which is tidy, is below a constant. */
CURVE_INLINE vec_mask
scalar_below(struct field a, const uint64_t constant[5])
{
	return vec_negatives(field_carry(field_sub(a, field_constant(constant))).limb[4]);
}

/* a - n where a, which is tidy, is not below n. */
CURVE_INLINE struct field
scalar_reduce_once(struct field a)
{
	struct field less = field_tidy(field_sub(a, field_constant(SCALAR_ORDER)));
	return field_choose(less, vec_negatives(less.limb[4]), a);
}

#endif
