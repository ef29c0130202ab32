/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Part of field.h: products of elements as sums of columns, for one lane, by the
 * processor's own multiplication of 64 bits. The same values as columns.h's.
 */
#ifndef OSKR_CRYPTO_CURVE_COLUMNS_ONE_H
#define OSKR_CRYPTO_CURVE_COLUMNS_ONE_H

/* columns[i] * 2^(52 i), each below 2^108. */
struct field_columns {
	uint128 column[9];
};

CURVE_INLINE struct field_columns
field_columns_none(void)
{
	return (struct field_columns){{0}};
}

CURVE_INLINE uint64_t
limb_low(const struct field *a, int i)
{
	return a->limb[i].lane[0] & FIELD_LIMB_MASK;
}

/* Adds a * b. */
CURVE_INLINE void
field_columns_add(struct field_columns *c, const struct field *a, const struct field *b)
{
	CURVE_UNROLL
	for (int i = 0; i < 5; i++) {
		CURVE_UNROLL
		for (int j = 0; j < 5; j++)
			c->column[i + j] += (uint128)limb_low(a, i) * limb_low(b, j);
	}
}

/* a * a: mixed products once, of a doubled limb. */
CURVE_INLINE struct field_columns
field_columns_square(const struct field *a)
{
	struct field_columns c = field_columns_none();
	CURVE_UNROLL
	for (int i = 0; i < 5; i++) {
		uint64_t limb = limb_low(a, i);
		c.column[2L * i] += (uint128)limb * limb;
		CURVE_UNROLL
		for (int j = i + 1; j < 5; j++)
			c.column[i + j] += (uint128)(2 * limb) * limb_low(a, j);
	}
	return c;
}

/* Columns to a raw element below 1.01. */
CURVE_INLINE struct field
field_fold(struct field_columns c)
{
	uint128 carry = 0;
	uint64_t upper[5];
	struct field out;
	CURVE_UNROLL
	for (int i = 0; i < 4; i++) {
		carry += c.column[5 + i];
		upper[i] = (uint64_t)carry & FIELD_LIMB_MASK;
		carry >>= 52;
	}
	upper[4] = (uint64_t)carry;
	carry = 0;
	CURVE_UNROLL
	for (int i = 0; i < 4; i++) {
		carry += c.column[i] + (uint128)upper[i] * FIELD_FOLD_260;
		out.limb[i].lane[0] = (uint64_t)carry & FIELD_LIMB_MASK;
		carry >>= 52;
	}
	carry += c.column[4] + (uint128)upper[4] * FIELD_FOLD_260;
	out.limb[4].lane[0] = (uint64_t)carry & FIELD_TOP_MASK;
	carry = (carry >> 48) * FIELD_FOLD_256 + out.limb[0].lane[0];
	out.limb[0].lane[0] = (uint64_t)carry & FIELD_LIMB_MASK;
	out.limb[1].lane[0] += (uint64_t)(carry >> 52);
	return out;
}

#endif
