/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Verifying: with u1 = z/s and u2 = r/s a signature holds where the x of
 * u1 * G + u2 * Q is r mod n. The sum is that of table rows alone, one addition a
 * window. All s of a burst are inverted at once.
 */
#ifndef OSKR_CRYPTO_CURVE_VERIFY_H
#define OSKR_CRYPTO_CURVE_VERIFY_H

#include <string.h>

#include "crypto/curve/kernel.h"
#include "crypto/curve/point.h"
#ifdef CURVE_AVX2
#include "crypto/curve/tree.h"
#endif

enum {
	VERIFY_VECTORS = (CURVE_BURST + VEC_LANES - 1) / VEC_LANES,
	BASE_WINDOWS = CURVE_WINDOWS(CURVE_BASE_BITS),
	KEY_WINDOWS = CURVE_WINDOWS(CURVE_KEY_BITS),
	VERIFY_ROWS = BASE_WINDOWS + KEY_WINDOWS,
	VERIFY_AHEAD = 2, /* additions between asking for a row and reading it */
};
static_assert(VERIFY_ROWS % VEC_LANES == 0, "all lanes can share one signature evenly");

/* (2^L - 1)/2 mod n for tables of 11, 8 and 6 bits, L being bits * windows. */
static const uint64_t HALF_BASE[5] = {
    0x9e8de4cfa8020, 0x1bb354323df6b, 0xa205e8fb, 0, 0x800000000000};
static const uint64_t HALF_KEY[5] = {0x6d0b997e4df5f, 0x8ca85bafe2201, 0xa2a891, 0, 0};
static const uint64_t HALF_SIGN[5] = {
    0x4722cc7ae9e1e, 0xa5f9130fa6604, 0x1e7f9b4, 0, 0x800000000000};

/* Where the rows lie that make a sum, and in which lanes they are subtracted. */
struct rows {
	uint64_t at[VERIFY_ROWS][VEC_LANES];
	vec_mask minus[VERIFY_ROWS];
};

/* Of one vector of signatures. */
struct verify_burst {
	struct field r, z, s;
	struct field before;	       /* the product of all s before this one */
	struct field half_u1, half_u2; /* below 1.07 n */
	uint64_t keys[VEC_LANES];
	vec_mask in_range;
	vec_mask small; /* r + n may be an x, too */
};

/* k/2, in [0, 1.07 n), to digits: k' = k/2 + half mod n. */
CURVE_INLINE struct field
digits_of_half(struct field k, const uint64_t half[5])
{
	struct field sum = field_tidy(field_add(k, field_constant(half)));
	return scalar_reduce_once(scalar_reduce_once(sum));
}

/*
 * Digit B of a window names the row of |2 B - (2^w - 1)|; where its top bit is
 * clear the row is subtracted. `tables` has each lane's first row.
 */
CURVE_INLINE void
rows_find(
    struct field digits, unsigned bits, vec tables, uint64_t (*at)[VEC_LANES], vec_mask *minus)
{
	const uint64_t top = UINT64_C(1) << (bits - 1);
	vec words[6];
	field_to_words(digits, words);
	words[4] = vec_all(0);
	words[5] = vec_all(0);
	CURVE_UNROLL
	for (unsigned i = 0; i < CURVE_WINDOWS(bits); i++) {
		unsigned bit = i * bits;
		vec digit = vec_funnel(words[bit / 64], words[bit / 64 + 1], bit % 64);
		minus[i] = vec_zeros(vec_and(digit, vec_all(top)));
		vec mirrored = vec_sub(vec_all(UINT64_MAX), digit);
		digit = vec_and(vec_choose(digit, minus[i], mirrored), vec_all(top - 1));
		vec_store(at[i], vec_add(tables, vec_shl(digit, 6)));
		tables = vec_add(tables, vec_all(CURVE_ROW_SIZE * top));
	}
}

CURVE_INLINE struct affine
rows_read(const uint64_t at[VEC_LANES])
{
	const void *rows[VEC_LANES];
	for (int lane = 0; lane < VEC_LANES; lane++)
		/* NOLINTNEXTLINE(performance-no-int-to-ptr) */
		rows[lane] = (const void *)(uintptr_t)at[lane];
	return affine_read(rows);
}

CURVE_INLINE void
rows_ask(const uint64_t at[VEC_LANES])
{
	for (int lane = 0; lane < VEC_LANES; lane++)
		/* NOLINTNEXTLINE(performance-no-int-to-ptr) */
		__builtin_prefetch((const void *)(uintptr_t)at[lane]);
}

/* The sum of `count` rows; tidy. Up to its sign, which is nothing to x. */
static struct point
rows_add(const struct rows *rows, uint32_t count)
{
	struct affine row = rows_read(rows->at[0]);
	struct point sum = {.x = row.x, .y = field_mirror(row.y, rows->minus[0])};
	point_add_affine(&sum, rows_read(rows->at[1]), rows->minus[1], true);
	vec_mask turned = VEC_EVERY;
	for (uint32_t i = 2; i < count; i++) {
		if (i + VERIFY_AHEAD < count)
			rows_ask(rows->at[i + VERIFY_AHEAD]);
		point_add_affine(&sum, rows_read(rows->at[i]), rows->minus[i] ^ turned, false);
		turned ^= VEC_EVERY;
	}
	point_tidy(&sum);
	return sum;
}

/*
 * Few signatures: 2^share lanes side by side have the same one, and each takes
 * every 2^share-th row. Then the lanes' sums are added up.
 */
static void
rows_share(struct rows *rows, unsigned share)
{
	unsigned lanes = 1u << share;
	for (unsigned i = 0; i < (unsigned)VERIFY_ROWS >> share; i++) {
		uint64_t at[VEC_LANES];
		vec_mask minus = 0;
		for (unsigned lane = 0; lane < VEC_LANES; lane++) {
			unsigned row = i * lanes + lane % lanes;
			at[lane] = rows->at[row][lane];
			minus = (vec_mask)(minus | (rows->minus[row] & 1u << lane));
		}
		memcpy(rows->at[i], at, sizeof(at));
		rows->minus[i] = minus;
	}
}

/* The rows of u1 * G, then those of u2 * Q. */
static void
verify_rows(const struct curve_tables *t, const struct verify_burst *b, struct rows *rows)
{
	rows_find(digits_of_half(b->half_u1, HALF_BASE), CURVE_BASE_BITS,
	    vec_all((uintptr_t)t->base), rows->at, rows->minus);
	rows_find(digits_of_half(b->half_u2, HALF_KEY), CURVE_KEY_BITS, vec_load(b->keys),
	    rows->at + BASE_WINDOWS, rows->minus + BASE_WINDOWS);
}

/* u1 * G + u2 * Q by tables of both. */
static struct point
verify_sum(const struct curve_tables *t, const struct verify_burst *b, unsigned share)
{
	struct rows rows;
	verify_rows(t, b, &rows);
	if (share == 0)
		return rows_add(&rows, VERIFY_ROWS);
	rows_share(&rows, share);
	struct point sum = rows_add(&rows, VERIFY_ROWS >> share);
	for (unsigned by = 1; by < 1u << share; by *= 2) {
		struct point other = {field_turn(sum.x, by), field_turn(sum.y, by),
		    field_turn(sum.zz, by), field_turn(sum.zzz, by)};
		sum = point_add(sum, other);
	}
	return sum;
}

/* Reads claims first, first + 1, ...; those beyond the last repeat it. */
CURVE_INLINE void
verify_read(struct verify_burst *b, const struct curve_claim *claims, uint32_t first,
    uint32_t count, unsigned share)
{
	const void *signatures[VEC_LANES];
	const void *digests[VEC_LANES];
	for (uint32_t lane = 0; lane < VEC_LANES; lane++) {
		uint32_t i = first + (lane >> share);
		const struct curve_claim *claim = &claims[i < count ? i : count - 1];
		signatures[lane] = claim->sig64;
		digests[lane] = claim->digest32;
		b->keys[lane] = (uintptr_t)claim->key;
	}
	vec words[8];
	vec_gather64(words, signatures);
	b->r = field_of_bytes(words);
	b->s = field_of_bytes(words + 4);
	vec_gather32(words, digests);
	b->z = field_of_bytes(words);
	/* Only the lower s is accepted, as by the library. */
	b->in_range = scalar_below(b->r, SCALAR_ORDER) & scalar_below(b->s, SCALAR_HIGH) &
		      (vec_mask) ~(field_limbs_zero(b->r) | field_limbs_zero(b->s));
	b->small = scalar_below(b->r, SCALAR_FIELD_EXCESS);
	b->s = field_choose(field_one(), b->in_range, b->s);
}

/* r * ZZ == X, and what is left to the library. */
CURVE_INLINE void
verify_judge(const struct verify_burst *b, const struct point *sum, uint32_t count, unsigned share,
    uint8_t *verdicts)
{
	struct field less = field_sub(field_multiply(b->r, sum->zz), sum->x);
	vec_mask same = field_is_zero(field_tidy(field_raise(less, 6)));
	vec_mask unsure = field_is_zero(sum->zz) | (b->small & (vec_mask)~same);
	for (uint32_t i = 0; i < count && i << share < VEC_LANES; i++) {
		unsigned lane = i << share;
		if (!(b->in_range >> lane & 1))
			verdicts[i] = CURVE_REFUSED;
		else if (unsure >> lane & 1)
			verdicts[i] = CURVE_UNSURE;
		else
			verdicts[i] = same >> lane & 1 ? CURVE_HOLDS : CURVE_REFUSED;
	}
}

/* Reads at most CURVE_BURST claims, and computes their u1 and u2. Returns how many vectors. */
static uint32_t
verify_prepare(
    struct verify_burst *bursts, const struct curve_claim *claims, uint32_t count, unsigned share)
{
	uint32_t each = VEC_LANES >> share;
	uint32_t vectors = (count + each - 1) / each;
	struct field all = field_constant(SCALAR_R);
	for (uint32_t v = 0; v < vectors; v++) {
		struct verify_burst *b = &bursts[v];
		verify_read(b, claims, v * each, count, share);
		b->s = scalar_multiply(b->s, field_constant(SCALAR_R2_TWICE));
		b->before = all;
		all = scalar_multiply(all, b->s);
	}
	all = scalar_invert(all, NULL);
	for (uint32_t v = vectors; v-- > 0;) {
		struct verify_burst *b = &bursts[v];
		struct field half = scalar_multiply(all, b->before); /* 1/(2 s) */
		all = scalar_multiply(all, b->s);
		b->half_u1 = scalar_multiply(b->z, half);
		b->half_u2 = scalar_multiply(b->r, half);
	}
	return vectors;
}

/* How a vector's u1 * G + u2 * Q is made. */
typedef struct point (*verify_adder)(
    const struct curve_tables *t, const struct verify_burst *b, unsigned share);

/* At most CURVE_BURST claims. */
CURVE_INLINE void
verify_some(const struct curve_tables *t, const struct curve_claim *claims, uint32_t count,
    unsigned share, verify_adder add, uint8_t *verdicts)
{
	struct verify_burst bursts[VERIFY_VECTORS];
	uint32_t each = VEC_LANES >> share;
	uint32_t vectors = verify_prepare(bursts, claims, count, share);
	for (uint32_t v = 0; v < vectors; v++) {
		struct point sum = add(t, &bursts[v], share);
		verify_judge(
		    &bursts[v], &sum, count - v * each, share, verdicts + (size_t)v * each);
	}
}

#ifdef CURVE_AVX2
/* The generator's terms come first, and only at the last level may their number be odd. */
static_assert(BASE_WINDOWS % (TREE_SPAN / 2) == 0 && KEY_WINDOWS % TREE_SPAN == 0,
    "the tree never adds a multiple of the key to one of the generator");
static_assert(TREE_SPAN * CURVE_BASE_BITS < 256 && TREE_SPAN * CURVE_KEY_BITS < 256,
    "the tree never adds equal or opposite points");

/* Makes the rows of tree->vectors vectors the tree's terms. */
static void
verify_plant(const struct curve_tables *t, const struct verify_burst *bursts, struct tree *tree)
{
	enum { AHEAD = 8 }; /* rows between asking for one and reading it */
	for (uint32_t v = 0; v < tree->vectors; v++) {
		struct rows rows;
		verify_rows(t, &bursts[v], &rows);
		for (uint32_t i = 0; i < AHEAD; i++)
			rows_ask(rows.at[i]);
		for (uint32_t i = 0; i < VERIFY_ROWS; i++) {
			if (i + AHEAD < VERIFY_ROWS)
				rows_ask(rows.at[i + AHEAD]);
			tree_set(tree, v, i, rows_read(rows.at[i]), rows.minus[i]);
		}
	}
}

/* As verify_some() with verify_sum(), for a signature in each lane. */
static __attribute__((noinline)) void
verify_by_trees(const struct curve_tables *t, const struct curve_claim *claims, uint32_t count,
    uint8_t *verdicts)
{
	struct verify_burst bursts[VERIFY_VECTORS];
	struct affine terms[TREE_VECTORS * VERIFY_ROWS];
	struct tree_pair pairs[TREE_VECTORS * VERIFY_ROWS / 2];
	uint32_t vectors = verify_prepare(bursts, claims, count, 0);
	for (uint32_t done = 0; done < vectors;) {
		struct tree tree = {terms, pairs, tree_vectors(vectors - done), VERIFY_ROWS};
		verify_plant(t, bursts + done, &tree);
		tree_reduce(&tree, NULL);
		for (uint32_t v = 0; v < tree.vectors; v++, done++) {
			struct point sum = tree_sum(&tree, v);
			uint32_t first = done * VEC_LANES;
			verify_judge(&bursts[done], &sum, count - first, 0, verdicts + first);
		}
	}
}
#endif

/* The most lanes that so few signatures can share evenly. */
CURVE_INLINE unsigned
verify_share(uint32_t count)
{
	unsigned share = 0;
	while ((uint32_t)VEC_LANES >> (share + 1) >= count)
		share++;
	return share;
}

static void
verify_known(const struct curve_tables *t, const struct curve_claim *claims, uint32_t count,
    uint8_t *verdicts)
{
	for (uint32_t done = 0; done < count; done += CURVE_BURST) {
		uint32_t some = count - done < CURVE_BURST ? count - done : CURVE_BURST;
#ifdef CURVE_AVX2
		if (verify_share(some) == 0) {
			verify_by_trees(t, claims + done, some, verdicts + done);
			continue;
		}
#endif
		verify_some(
		    t, claims + done, some, verify_share(some), verify_sum, verdicts + done);
	}
}

#endif
