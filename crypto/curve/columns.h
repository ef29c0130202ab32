/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Part of field.h: products of elements as sums of columns, by the multiplication of
 * 52 bits that AVX-512 IFMA has.
 */
#ifndef OSKR_CRYPTO_CURVE_COLUMNS_H
#define OSKR_CRYPTO_CURVE_COLUMNS_H

/* The ten columns of products: columns[i] * 2^(52 i), each below 2^60. */
struct field_columns {
	vec column[10];
};

CURVE_INLINE struct field_columns
field_columns_none(void)
{
	struct field_columns c;
	CURVE_UNROLL
	for (int i = 0; i < 10; i++)
		c.column[i] = vec_all(0);
	return c;
}

/*
 * Adds a * b. Rows go from the top, and upper halves to columns of their own:
 * the upper columns, which are folded first, are ready first.
 */
CURVE_INLINE void
field_columns_add(struct field_columns *c, const struct field *a, const struct field *b)
{
	struct field_columns upper = field_columns_none();
	CURVE_UNROLL
	for (int i = 4; i >= 0; i--) {
		CURVE_UNROLL
		for (int j = 4; j >= 0; j--)
			upper.column[i + j + 1] =
			    vec_high52(upper.column[i + j + 1], a->limb[i], b->limb[j]);
		CURVE_UNROLL
		for (int j = 4; j >= 0; j--)
			c->column[i + j] = vec_low52(c->column[i + j], a->limb[i], b->limb[j]);
	}
	CURVE_UNROLL
	for (int i = 9; i >= 1; i--)
		c->column[i] = vec_add(c->column[i], upper.column[i]);
}

/* a * a: mixed products once, doubled. */
CURVE_INLINE struct field_columns
field_columns_square(const struct field *a)
{
	struct field_columns c = field_columns_none();
	CURVE_UNROLL
	for (int i = 0; i < 5; i++) {
		CURVE_UNROLL
		for (int j = i + 1; j < 5; j++) {
			c.column[i + j] = vec_low52(c.column[i + j], a->limb[i], a->limb[j]);
			c.column[i + j + 1] =
			    vec_high52(c.column[i + j + 1], a->limb[i], a->limb[j]);
		}
	}
	CURVE_UNROLL
	for (int i = 1; i < 9; i++)
		c.column[i] = vec_add(c.column[i], c.column[i]);
	CURVE_UNROLL
	for (int i = 0; i < 5; i++) {
		c.column[2L * i] = vec_low52(c.column[2L * i], a->limb[i], a->limb[i]);
		c.column[2 * i + 1] = vec_high52(c.column[2 * i + 1], a->limb[i], a->limb[i]);
	}
	return c;
}

/*
 * Columns to a raw element below 1.01. What is above 2^260 comes back times
 * 2^260 mod p; the overflows of the upper columns do so by products of their
 * own, so that no carry runs through them; last what is above 2^256.
 */
CURVE_INLINE struct field
field_fold(struct field_columns c)
{
	const vec fold = vec_all(FIELD_FOLD_260);
	vec *t = c.column;
	vec above = vec_all(0);
	vec top = vec_all(0);
	t[9] = vec_add(t[9], vec_shr(t[8], 52));
	t[4] = vec_high52(t[4], t[8], fold);
	above = vec_high52(above, t[9], fold);
	top = vec_low52(top, t[9], fold);
	t[0] = vec_low52(t[0], t[5], fold);
	t[1] = vec_high52(t[1], t[5], fold);
	t[2] = vec_high52(t[2], t[6], fold);
	t[3] = vec_high52(t[3], t[7], fold);
	t[1] = vec_low52(t[1], t[6], fold);
	t[2] = vec_low52(t[2], t[7], fold);
	t[3] = vec_low52(t[3], t[8], fold);
	t[1] = vec_low52(t[1], vec_shr(t[5], 52), fold);
	t[2] = vec_low52(t[2], vec_shr(t[6], 52), fold);
	t[3] = vec_low52(t[3], vec_shr(t[7], 52), fold);
	t[4] = vec_add(t[4], top);
	above = vec_add(vec_shr(t[4], 48), vec_shl(above, 4));
	t[4] = vec_and(t[4], vec_all(FIELD_TOP_MASK));
	t[0] = vec_low52(t[0], above, vec_all(FIELD_FOLD_256));
	t[1] = vec_high52(t[1], above, vec_all(FIELD_FOLD_256));
	struct field out;
	for (int i = 0; i < 5; i++)
		out.limb[i] = t[i];
	return out;
}

#endif
