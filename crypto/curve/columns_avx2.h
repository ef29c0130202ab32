/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Part of field.h: products of elements as sums of columns, for AVX2, which multiplies
 * 32 bits. Each limb is cut into halves of 26 bits. With L and U for the five lower and
 * the five upper halves, Karatsuba's method needs three products of five by five: L L',
 * U U' and (L + U)(L' + U'). That is 75 multiplications, and about 300 instructions in
 * all, for four lanes. The same values mod p as columns.h's.
 */
#ifndef OSKR_CRYPTO_CURVE_COLUMNS_AVX2_H
#define OSKR_CRYPTO_CURVE_COLUMNS_AVX2_H

/* Columns of the three products, of at most two pairs of elements: each is below 2^58. */
struct field_columns {
	vec lower[9], upper[9], both[9];
};

struct field_halves {
	vec lower[5], upper[5], both[5];
};

CURVE_INLINE struct field_columns
field_columns_none(void)
{
	struct field_columns c;
	CURVE_UNROLL
	for (int i = 0; i < 9; i++)
		c.lower[i] = c.upper[i] = c.both[i] = vec_all(0);
	return c;
}

CURVE_INLINE struct field_halves
field_halves_of(const struct field *a)
{
	struct field_halves h;
	CURVE_UNROLL
	for (int i = 0; i < 5; i++) {
		h.lower[i] = vec_lower26(a->limb[i]);
		h.upper[i] = vec_upper26(a->limb[i]);
		h.both[i] = vec_add(h.lower[i], h.upper[i]);
	}
	return h;
}

/* Keeps sums in their order: compilers would make all products first, and run out of registers. */
CURVE_INLINE vec
column_add(vec column, vec a, vec b)
{
	column = vec_add(column, vec_product32(a, b));
	__asm__ volatile("" : "+x"(column));
	return column;
}

CURVE_INLINE void
columns_multiply(vec columns[9], const vec a[5], const vec b[5])
{
	CURVE_UNROLL
	for (int i = 0; i < 5; i++) {
		CURVE_UNROLL
		for (int j = 0; j < 5; j++)
			columns[i + j] = column_add(columns[i + j], a[i], b[j]);
	}
}

/* Mixed products once, of a doubled half. */
CURVE_INLINE void
columns_square(vec columns[9], const vec a[5])
{
	CURVE_UNROLL
	for (int i = 0; i < 5; i++) {
		columns[i + i] = column_add(columns[i + i], a[i], a[i]);
		CURVE_UNROLL
		for (int j = i + 1; j < 5; j++)
			columns[i + j] = column_add(columns[i + j], vec_add(a[i], a[i]), a[j]);
	}
}

/* Adds a * b. */
CURVE_INLINE void
field_columns_add(struct field_columns *c, const struct field *a, const struct field *b)
{
	const struct field_halves x = field_halves_of(a);
	const struct field_halves y = field_halves_of(b);
	columns_multiply(c->lower, x.lower, y.lower);
	columns_multiply(c->upper, x.upper, y.upper);
	columns_multiply(c->both, x.both, y.both);
}

CURVE_INLINE struct field_columns
field_columns_square(const struct field *a)
{
	const struct field_halves x = field_halves_of(a);
	struct field_columns c = field_columns_none();
	columns_square(c.lower, x.lower);
	columns_square(c.upper, x.upper);
	columns_square(c.both, x.both);
	return c;
}

/* What the product has at 2^(26 i), for i up to 18: below 20 * 2^52. */
CURVE_INLINE vec
field_column(const struct field_columns *c, int i)
{
	int k = i / 2;
	if (i % 2 == 1)
		return vec_sub(vec_sub(c->both[k], c->lower[k]), c->upper[k]);
	return vec_add(k < 9 ? c->lower[k] : vec_all(0), k > 0 ? c->upper[k - 1] : vec_all(0));
}

/* Columns to a raw element below 1.01, with limbs below 2^57. */
CURVE_INLINE struct field
field_fold(struct field_columns c)
{
	/* 2^260 = 2^36 + 0x3d10 mod p. What is folded is cut to less than 2^31 first. */
	vec folded[10];
	vec carry = vec_all(0);
	vec spill = vec_all(0);
	CURVE_UNROLL
	for (int i = 0; i < 10; i++) {
		vec column = i < 9 ? field_column(&c, 10 + i) : vec_all(0);
		vec cut = vec_add(vec_lower26(column), carry);
		carry = vec_shr(column, 26);
		folded[i] = column_add(
		    vec_add(field_column(&c, i), spill), cut, vec_all(FIELD_FOLD_260 & 0xffff));
		spill = vec_shl(cut, 10);
	}
	struct field out;
	carry = vec_all(0);
	CURVE_UNROLL
	for (int i = 0; i < 5; i++) {
		vec odd = folded[i + i + 1];
		out.limb[i] = vec_add(vec_add(folded[i + i], carry), vec_shl(vec_lower26(odd), 26));
		carry = vec_shr(odd, 26);
	}
	/* What is left above 2^256 is below 2^42, and 2^256 = 2^32 + 0x3d1 mod p. */
	vec above = vec_add(vec_shr(out.limb[4], 48), vec_shl(vec_add(carry, spill), 4));
	vec low = vec_and(above, vec_all((1 << 20) - 1));
	vec high = vec_shr(above, 20);
	const uint64_t rest = FIELD_FOLD_256 & 0xffff;
	vec times =
	    vec_add(vec_product32(low, vec_all(rest)), vec_product32(high, vec_all(rest << 20)));
	out.limb[0] = vec_add(vec_add(out.limb[0], vec_shl(low, 32)), times);
	out.limb[1] = vec_add(out.limb[1], high);
	out.limb[4] = vec_and(out.limb[4], vec_all(FIELD_TOP_MASK));
	return out;
}

#endif
