/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Sums of table rows for AVX2. Neighbouring rows are added in pairs, then neighbouring sums,
 * and so on, in affine coordinates. All additions of a level, of up to TREE_VECTORS vectors,
 * share one inversion (Montgomery's trick), so each takes 6 products instead of point.h's 10.
 * The last few terms are not worth an inversion, and are left to point.h.
 *
 * Equal or opposite points would spoil the inversion for all, but never meet here. Two
 * neighbours are a 2^i P and b 2^(i + j) P with odd a and b (kernel.h) and |a| < 2^j. So
 * a +- b 2^j is odd, and below n in size as long as both together span less than 256 bits.
 * Users must ensure that, and that the rows of different tables do not become neighbours.
 *
 * No branch and no address depends on a point.
 */
#ifndef OSKR_CRYPTO_CURVE_TREE_H
#define OSKR_CRYPTO_CURVE_TREE_H

#include "crypto/curve/point.h"

enum {
	TREE_VECTORS = 4,
	TREE_LEVELS = 4,
	TREE_SPAN = 1 << TREE_LEVELS, /* rows that become one term, at most */
	TREE_PAIRS_MIN = 10,	      /* fewer additions save less than an inversion costs */
};

/* An addition whose slope is being computed. */
struct tree_pair {
	struct field run;   /* the difference of both x; loose */
	struct field slope; /* first a product of earlier runs, then 1 / run; loose */
};

/*
 * Term i of vector v is terms[i * vectors + v]. Coordinates are raw and between -0.01
 * and 1.01; their limbs double with each level, and stay below 2^60.
 */
struct tree {
	struct affine *terms;
	struct tree_pair *pairs; /* room for half as many */
	uint32_t vectors;
	uint32_t count; /* terms of each vector */
};

/* How many of so many vectors the next tree takes: all trees get about as many. */
CURVE_INLINE uint32_t
tree_vectors(uint32_t left)
{
	uint32_t trees = (left + TREE_VECTORS - 1) / TREE_VECTORS;
	return (left + trees - 1) / trees;
}

/* Makes a row term i of a vector; it is subtracted in the lanes of `minus`. */
CURVE_INLINE void
tree_set(struct tree *t, uint32_t vector, uint32_t i, struct affine row, vec_mask minus)
{
	struct affine *term = &t->terms[i * t->vectors + vector];
	term->x = row.x;
	term->y = field_choose(row.y, minus, field_raise(field_sub(field_zero(), row.y), 1));
}

/* field_multiply() without a call. */
CURVE_INLINE struct field
tree_multiply(const struct field *a, const struct field *b)
{
	struct field_columns c = field_columns_none();
	field_columns_add(&c, a, b);
	return field_fold(c);
}

/* a - b, loose. */
CURVE_INLINE struct field
tree_difference(struct field a, struct field b)
{
	return field_carry(field_raise(field_sub(a, b), 2));
}

/* Raw, from between -2.1 and 1.1 to between -0.01 and 1.01. */
CURVE_INLINE struct field
tree_shrink(struct field a)
{
	a = field_raise(a, 3);
	vec above = vec_shr(a.limb[4], 48);
	vec folded = vec_product32(above, vec_all(FIELD_FOLD_256 & UINT32_MAX));
	a.limb[0] = vec_add(a.limb[0], vec_add(folded, vec_shl(above, 32)));
	a.limb[4] = vec_and(a.limb[4], vec_all(FIELD_TOP_MASK));
	return a;
}

/* Makes each slope 1 / run, for two or more pairs. Two chains of products hide their latency. */
static void
tree_invert(struct tree_pair *pairs, uint32_t count, const struct field *blind)
{
	struct field chains[2] = {pairs[0].run, pairs[1].run};
	for (uint32_t i = 2; i < count; i++) {
		pairs[i].slope = chains[i % 2];
		chains[i % 2] = field_carry(tree_multiply(&chains[i % 2], &pairs[i].run));
	}
	struct field all = field_invert(field_product(chains[0], chains[1]), blind);
	struct field rest[2] = {field_product(all, chains[1]), field_product(all, chains[0])};
	for (uint32_t i = count; i-- > 2;) {
		pairs[i].slope = field_carry(tree_multiply(&rest[i % 2], &pairs[i].slope));
		rest[i % 2] = field_carry(tree_multiply(&rest[i % 2], &pairs[i].run));
	}
	pairs[0].slope = rest[0];
	pairs[1].slope = rest[1];
}

/* Adds neighbours. Of an odd number of terms, the first stays as it is. */
static void
tree_level(struct tree *t, const struct field *blind)
{
	const size_t vectors = t->vectors, half = t->count / 2;
	struct affine *terms = t->terms + t->count % 2 * vectors;
	for (size_t i = 0; i < half * vectors; i += vectors) {
		for (size_t v = 0; v < vectors; v++) {
			const struct affine *a = &terms[2 * i + v], *b = a + vectors;
			t->pairs[i + v].run = tree_difference(b->x, a->x);
		}
	}
	tree_invert(t->pairs, (uint32_t)(half * vectors), blind);
	/* One loop for each step: the processor overlaps products only if they are independent. */
	for (size_t i = 0; i < half * vectors; i += vectors) {
		struct tree_pair *pairs = &t->pairs[i];
		struct affine *a = &terms[2 * i], *b = a + vectors;
		for (size_t v = 0; v < vectors; v++) {
			struct field rise = tree_difference(b[v].y, a[v].y);
			pairs[v].slope = field_carry(tree_multiply(&rise, &pairs[v].slope));
		}
		for (size_t v = 0; v < vectors; v++) {
			struct field square = field_fold(field_columns_square(&pairs[v].slope));
			struct field x = tree_shrink(field_sub(field_sub(square, a[v].x), b[v].x));
			pairs[v].run = tree_difference(a[v].x, x);
			terms[i + v].x = x;
		}
		for (size_t v = 0; v < vectors; v++) {
			struct field rise = tree_multiply(&pairs[v].slope, &pairs[v].run);
			terms[i + v].y = tree_shrink(field_sub(rise, a[v].y));
		}
	}
	t->count -= (uint32_t)half;
}

/* Adds as many levels as pay off. Secret rows need a blind for each level; else NULL. */
CURVE_INLINE void
tree_reduce(struct tree *t, const struct field blinds[TREE_LEVELS])
{
	for (int level = 0; level < TREE_LEVELS; level++) {
		if (t->count / 2 * t->vectors >= TREE_PAIRS_MIN)
			tree_level(t, blinds != NULL ? &blinds[level] : NULL);
	}
}

/* Tidy and below p. */
static struct affine
tree_term(const struct tree *t, uint32_t vector, uint32_t i)
{
	const struct affine *a = &t->terms[i * t->vectors + vector];
	return (struct affine){field_reduce(field_tidy(field_raise(a->x, 1))),
	    field_reduce(field_tidy(field_raise(a->y, 1)))};
}

/* The sum of a vector's terms, of which there are two or more; tidy, up to its sign. */
static __attribute__((unused)) struct point
tree_sum(const struct tree *t, uint32_t vector)
{
	struct affine first = tree_term(t, vector, 0);
	struct point sum = {.x = first.x, .y = first.y};
	point_add_affine(&sum, tree_term(t, vector, 1), 0, true);
	for (uint32_t i = 2; i < t->count; i++)
		point_add_affine(&sum, tree_term(t, vector, i), i % 2 == 0 ? VEC_EVERY : 0, false);
	point_tidy(&sum);
	return sum;
}

#endif
