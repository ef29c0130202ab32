/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Signing: r is the x of k * G, s = (z + r d) / k, made low. Key d and nonce k
 * are secret: no branch and no address depends on them, nor on what is made of
 * them, but for inversions of numbers that a random one has been multiplied
 * with. Every entry of a window of the generator's table is read.
 */
#ifndef OSKR_CRYPTO_CURVE_SIGN_H
#define OSKR_CRYPTO_CURVE_SIGN_H

#include "crypto/crypto.h"
#include "crypto/curve/nonce.h"
#include "crypto/curve/verify.h"

enum {
	SIGN_WINDOWS = CURVE_WINDOWS(CURVE_SIGN_BITS),
	SIGN_ENTRIES = 1 << (CURVE_SIGN_BITS - 1),
	SIGN_BLINDS = HALVES_LANES > 2 ? HALVES_LANES : 2,
	/* Nonces that are faster one by one. */
	SIGN_FEW = HALVES_LANES == 1   ? CURVE_BURST
		   : HALVES_LANES == 8 ? 6
				       : 3,
};
static_assert(SIGN_ENTRIES <= CURVE_PICK_MAX, "vec_pick() keeps a window in registers");

/* Of one vector of signatures. */
struct sign_burst {
	struct field x, zz, k;
	struct field before_zz, before_k; /* the products of those before this one */
};

/* All that is secret and outlives a function, to be erased in the end. */
struct sign_scratch {
	uint8_t nonces[CURVE_BURST][32];
	uint8_t blinds[SIGN_BLINDS][32];
	struct sign_burst bursts[VERIFY_VECTORS];
};
static_assert(CURVE_BURST % HALVES_LANES == 0, "whole vectors of nonces");

/* What compilers spill of a function's registers lies below its caller's frame. */
static __attribute__((noinline)) void
stack_erase(void)
{
	uint8_t below[24576];
	crypto_erase(below, sizeof(below));
}

CURVE_INLINE struct field
bytes_read(const void *const rows[VEC_LANES])
{
	vec words[4];
	vec_gather32(words, rows);
	return field_of_bytes(words);
}

/* The same 32 bytes in every lane. */
CURVE_INLINE struct field
bytes_everywhere(const uint8_t bytes32[32])
{
	const void *rows[VEC_LANES];
	for (int lane = 0; lane < VEC_LANES; lane++)
		rows[lane] = bytes32;
	return bytes_read(rows);
}

/* The entry that a window's digits name, and where it is subtracted. */
CURVE_INLINE vec
sign_entry(const vec words[6], unsigned window, vec_mask *minus)
{
	const uint64_t top = SIGN_ENTRIES;
	unsigned bit = window * CURVE_SIGN_BITS;
	vec digit = vec_funnel(words[bit / 64], words[bit / 64 + 1], bit % 64);
	*minus = vec_zeros(vec_and(digit, vec_all(top)));
	vec mirrored = vec_sub(vec_all(UINT64_MAX), digit);
	return vec_and(vec_choose(digit, *minus, mirrored), vec_all(top - 1));
}

/* A row of the window, for the digits there, and where it is subtracted. */
CURVE_INLINE struct affine
sign_row(const uint64_t *table, const vec words[6], unsigned window, vec_mask *minus)
{
	vec entry[8];
	vec_pick(entry, table + (size_t)window * 8 * SIGN_ENTRIES, SIGN_ENTRIES,
	    sign_entry(words, window, minus));
	return (struct affine){field_of_words(entry), field_of_words(entry + 4)};
}

/* For one number in all lanes: lane i gets the row of window first + i, if there is one. */
CURVE_INLINE struct affine
sign_rows(const uint64_t *table, const vec words[6], unsigned first, vec_mask *minus)
{
	vec_mask less;
	*minus = 0;
#ifdef CURVE_AVX2
	const uint64_t *tables[VEC_LANES];
	vec digits[VEC_LANES], entry[8];
	for (unsigned lane = 0; lane < VEC_LANES; lane++) {
		unsigned window = first + lane < SIGN_WINDOWS ? first + lane : first;
		tables[lane] = table + (size_t)window * 8 * SIGN_ENTRIES;
		digits[lane] = sign_entry(words, window, &less);
		*minus = (vec_mask)(*minus | (less & 1u << lane));
	}
	vec_pick_apart(entry, tables, SIGN_ENTRIES, digits);
	return (struct affine){field_of_words(entry), field_of_words(entry + 4)};
#else
	struct affine rows = {field_zero(), field_zero()};
	for (unsigned lane = 0; lane < VEC_LANES && first + lane < SIGN_WINDOWS; lane++) {
		vec_mask own = (vec_mask)(1u << lane);
		struct affine row = sign_row(table, words, first + lane, &less);
		rows.x = field_choose(rows.x, own, row.x);
		rows.y = field_choose(rows.y, own, row.y);
		*minus |= less & own;
	}
	return rows;
#endif
}

/* One addition a window. */
static struct point
sign_sum_many(const uint64_t *table, const vec words[6])
{
	vec_mask minus, turned = 0;
	struct affine row = sign_row(table, words, 0, &minus);
	struct point sum = {row.x, field_mirror(row.y, minus), field_one(), field_one()};
	for (unsigned i = 1; i < SIGN_WINDOWS; i++) {
		row = sign_row(table, words, i, &minus);
		point_add_affine(&sum, row, minus ^ turned, false);
		turned ^= VEC_EVERY;
	}
	point_tidy(&sum);
	return sum;
}

/*
 * One number in all lanes: each adds every VEC_LANES-th window, then their sums are
 * added up. Some lanes have one window more than the others.
 */
static struct point
sign_sum_one(const uint64_t *table, const vec words[6])
{
	struct point sum = {field_zero(), field_zero(), field_one(), field_one()};
	vec_mask turned = 0;
	for (unsigned first = 0; first < SIGN_WINDOWS; first += VEC_LANES) {
		unsigned left = SIGN_WINDOWS - first;
		vec_mask present = (vec_mask)((1u << (left < VEC_LANES ? left : VEC_LANES)) - 1);
		vec_mask minus;
		struct affine rows = sign_rows(table, words, first, &minus);
		if (first == 0) {
			sum.x = rows.x;
			sum.y = field_mirror(rows.y, minus);
			continue;
		}
		struct point before = sum;
		point_add_affine(&sum, rows, minus ^ turned, false);
		point_tidy(&sum);
		turned ^= VEC_EVERY;
		/* Who had no window stays, with the sign that the others have now. */
		before.y = field_tidy(field_raise(field_sub(field_zero(), before.y), 2));
		sum.x = field_choose(before.x, present, sum.x);
		sum.y = field_choose(before.y, present, sum.y);
		sum.zz = field_choose(before.zz, present, sum.zz);
		sum.zzz = field_choose(before.zzz, present, sum.zzz);
	}
	for (unsigned by = 1; by < VEC_LANES; by *= 2) {
		struct point other = {field_turn(sum.x, by), field_turn(sum.y, by),
		    field_turn(sum.zz, by), field_turn(sum.zzz, by)};
		sum = point_add(sum, other);
	}
	return sum;
}

/* The digits of all windows of k, which is in [0, n). */
CURVE_INLINE void
sign_digits(struct field k, vec words[6])
{
	struct field half = scalar_multiply(k, field_constant(SCALAR_R_HALF));
	field_to_words(digits_of_half(half, HALF_SIGN), words);
	words[4] = vec_all(0);
	words[5] = vec_all(0);
}

/* k * G for k in [0, n); tidy, up to its sign. With `one` it is the same k in all lanes. */
static struct point
sign_sum(const uint64_t *table, struct field k, bool one)
{
	vec words[6];
	sign_digits(k, words);
	return one && VEC_LANES > 1 ? sign_sum_one(table, words) : sign_sum_many(table, words);
}

/*
 * Two random numbers, or one for each lane of SHA-256, that nobody else knows: other ones for
 * other messages, and for another `use`.
 */
static void
sign_blinds(
    const struct curve_secret *secret, const uint8_t digest32[32], uint8_t use, uint8_t (*out)[32])
{
	const struct sha_state start = sha_everywhere(SHA_START);
	for (uint32_t done = 0; done < 2; done += HALVES_LANES) {
		uint8_t seeds[HALVES_LANES][32];
		const uint8_t *rows[HALVES_LANES];
		const uint8_t *digests[HALVES_LANES];
		struct sha_block text;
		for (uint32_t lane = 0; lane < HALVES_LANES; lane++) {
			memcpy(seeds[lane], secret->seed32, 32);
			seeds[lane][0] ^= (uint8_t)(done + lane);
			seeds[lane][1] ^= use;
			rows[lane] = seeds[lane];
			digests[lane] = digest32;
		}
		halves_gather(text.word, rows);
		halves_gather(text.word + 8, digests);
		struct sha_state s = sha_compress(&start, &text);
		halves_scatter(out + done, s.word);
	}
	/* Below 2^255, and so below p and n. */
	for (int i = 0; i < SIGN_BLINDS; i++)
		out[i][0] &= 0x7f;
}

/* True: the digest is not below n, and `out` has what is left. Digests are no secret. */
static bool
digest_reduce(const uint8_t digest32[32], uint8_t out[32])
{
	static const uint8_t order[32] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
	    0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfe, 0xba, 0xae, 0xdc, 0xe6, 0xaf, 0x48, 0xa0,
	    0x3b, 0xbf, 0xd2, 0x5e, 0x8c, 0xd0, 0x36, 0x41, 0x41};
	if (memcmp(digest32, order, sizeof(order)) < 0)
		return false;
	int borrow = 0;
	for (int i = 31; i >= 0; i--) {
		int difference = digest32[i] - order[i] - borrow;
		out[i] = (uint8_t)difference;
		borrow = difference < 0;
	}
	return true;
}

/* The digest of an order as RFC 6979 takes it: mod n, for which there is room. */
CURVE_INLINE const uint8_t *
sign_digest(const struct curve_order *order, uint8_t reduced32[32])
{
	return digest_reduce(order->digest32, reduced32) ? reduced32 : order->digest32;
}

/* One by one; what is left of a vector repeats the last. */
static void
sign_nonces_few(const struct curve_tables *t, const struct curve_secret *secret,
    const struct curve_order *orders, uint32_t count, uint8_t (*out)[32])
{
	uint32_t all = (count + VEC_LANES - 1) / VEC_LANES * VEC_LANES;
	for (uint32_t i = 0; i < count; i++) {
		uint8_t reduced[32];
		t->nonce(secret->key32, sign_digest(&orders[i], reduced), out[i]);
	}
	for (uint32_t i = count; i < all; i++)
		memcpy(out[i], out[count - 1], sizeof(out[i]));
}

/* Of each order; lanes beyond the last repeat it. */
static void
sign_nonces(const struct curve_tables *t, const struct curve_secret *secret,
    const struct curve_order *orders, uint32_t count, uint8_t (*out)[32])
{
	if (t->nonce != NULL && count <= SIGN_FEW) {
		sign_nonces_few(t, secret, orders, count, out);
		return;
	}
	for (uint32_t done = 0; done < count; done += HALVES_LANES) {
		uint8_t reduced[HALVES_LANES][32];
		const uint8_t *digests[HALVES_LANES];
		for (uint32_t lane = 0; lane < HALVES_LANES; lane++) {
			uint32_t i = done + lane < count ? done + lane : count - 1;
			digests[lane] = sign_digest(&orders[i], reduced[lane]);
		}
		nonces_make(secret->key32, digests, out + done);
	}
}

/* Writes r and s of one vector; false where one of them is 0. */
static bool
sign_write(const struct curve_secret *secret, const struct curve_order *orders, uint32_t count,
    struct field r, struct field one_k)
{
	const void *digests[VEC_LANES];
	uint8_t beyond[64];
	void *out[VEC_LANES];
	for (uint32_t lane = 0; lane < VEC_LANES; lane++) {
		digests[lane] = orders[lane < count ? lane : count - 1].digest32;
		out[lane] = lane < count ? orders[lane].sig64 : beyond;
	}
	struct field rd = scalar_multiply(r, bytes_everywhere(secret->key32));
	rd = scalar_multiply(rd, field_constant(SCALAR_R2));
	struct field sum = field_tidy(field_add(rd, bytes_read(digests)));
	struct field s = scalar_multiply(scalar_reduce_once(scalar_reduce_once(sum)), one_k);
	s = scalar_reduce_once(s);
	struct field other = field_tidy(field_sub(field_constant(SCALAR_ORDER), s));
	s = field_choose(other, scalar_below(s, SCALAR_HIGH), s);
	vec words[8];
	field_to_bytes(r, words);
	field_to_bytes(s, words + 4);
	vec_scatter64(out, words);
	vec_mask none = field_limbs_zero(r) | field_limbs_zero(s);
	curve_reveal(&none, sizeof(none));
	return none == 0;
}

#ifdef CURVE_AVX2
static_assert(TREE_SPAN * CURVE_SIGN_BITS < 256, "the tree never adds equal or opposite points");
static_assert((int)TREE_LEVELS <= (int)SIGN_BLINDS, "each inversion has a blind of its own");

/* Sets x and zz of tree->vectors vectors from their k. Each tree has another `use`. */
static __attribute__((noinline)) void
sign_tree(const uint64_t *table, const struct curve_secret *secret,
    const struct curve_order *orders, struct sign_burst *bursts, struct tree *tree, uint8_t use)
{
	uint8_t random[SIGN_BLINDS][32];
	struct field blinds[TREE_LEVELS];
	sign_blinds(secret, orders[0].digest32, use, random);
	for (int level = 0; level < TREE_LEVELS; level++)
		blinds[level] = bytes_everywhere(random[level]);
	for (uint32_t v = 0; v < tree->vectors; v++) {
		vec words[6];
		sign_digits(bursts[v].k, words);
		for (uint32_t i = 0; i < SIGN_WINDOWS; i++) {
			vec_mask minus;
			struct affine row = sign_row(table, words, i, &minus);
			tree_set(tree, v, i, row, minus);
		}
	}
	tree_reduce(tree, blinds);
	for (uint32_t v = 0; v < tree->vectors; v++) {
		struct point sum = tree_sum(tree, v);
		bursts[v].x = sum.x;
		bursts[v].zz = sum.zz;
	}
}

/*
 * The trees reach deeper into the stack than kernel_sign() erases, so they are erased here.
 * Nothing else in this frame may be secret: sign_tree() is never inlined.
 */
static __attribute__((noinline)) void
sign_by_trees(const uint64_t *table, const struct curve_secret *secret,
    const struct curve_order *orders, uint32_t vectors, struct sign_burst *bursts)
{
	struct affine terms[TREE_VECTORS * SIGN_WINDOWS];
	struct tree_pair pairs[TREE_VECTORS * (SIGN_WINDOWS / 2)];
	for (uint32_t done = 0; done < vectors;) {
		struct tree tree = {terms, pairs, tree_vectors(vectors - done), SIGN_WINDOWS};
		sign_tree(table, secret, orders + (size_t)done * VEC_LANES, bursts + done, &tree,
		    (uint8_t)(1 + done));
		done += tree.vectors;
	}
	/* The first tree is the largest. */
	uint32_t used = tree_vectors(vectors);
	crypto_erase(terms, (uint32_t)sizeof(terms) / TREE_VECTORS * used);
	crypto_erase(pairs, (uint32_t)sizeof(pairs) / TREE_VECTORS * used);
	stack_erase();
}
#endif

/* Sets x and zz of all vectors from their k. */
static void
sign_sums(const uint64_t *table, const struct curve_secret *secret,
    const struct curve_order *orders, uint32_t count, struct sign_burst *bursts)
{
	uint32_t vectors = (count + VEC_LANES - 1) / VEC_LANES;
#ifdef CURVE_AVX2
	if (count > 1) {
		sign_by_trees(table, secret, orders, vectors, bursts);
		return;
	}
#else
	(void)secret;
	(void)orders;
#endif
	for (uint32_t v = 0; v < vectors; v++) {
		struct sign_burst *b = &bursts[v];
		struct point sum = sign_sum(table, b->k, count == 1);
		b->x = sum.x;
		b->zz = sum.zz;
	}
}

/* At most CURVE_BURST. */
static __attribute__((noinline)) bool
sign_some(const struct curve_tables *t, const struct curve_secret *secret,
    const struct curve_order *orders, uint32_t count, struct sign_scratch *scratch)
{
	uint32_t vectors = (count + VEC_LANES - 1) / VEC_LANES;
	vec_mask in_range = VEC_EVERY;
	sign_nonces(t, secret, orders, count, scratch->nonces);
	for (uint32_t v = 0; v < vectors; v++) {
		const void *nonces[VEC_LANES];
		for (uint32_t lane = 0; lane < VEC_LANES; lane++)
			nonces[lane] = scratch->nonces[v * VEC_LANES + lane];
		struct field k = bytes_read(nonces);
		in_range &= scalar_below(k, SCALAR_ORDER) & (vec_mask)~field_limbs_zero(k);
		scratch->bursts[v].k = k;
	}
	sign_sums(t->sign, secret, orders, count, scratch->bursts);
	sign_blinds(secret, orders[0].digest32, 0, scratch->blinds);
	struct field all_zz = field_one();
	struct field all_k = field_constant(SCALAR_R);
	for (uint32_t v = 0; v < vectors; v++) {
		struct sign_burst *b = &scratch->bursts[v];
		b->k = scalar_multiply(b->k, field_constant(SCALAR_R2));
		b->before_zz = all_zz;
		b->before_k = all_k;
		all_zz = field_product(all_zz, b->zz);
		all_k = scalar_multiply(all_k, b->k);
	}
	in_range &= (vec_mask)~field_is_zero(all_zz);
	curve_reveal(&in_range, sizeof(in_range));
	if (in_range != VEC_EVERY)
		return false;
	struct field blind = bytes_everywhere(scratch->blinds[0]);
	all_zz = field_invert(all_zz, &blind);
	blind = bytes_everywhere(scratch->blinds[1]);
	all_k = scalar_invert(all_k, &blind);
	bool good = true;
	for (uint32_t v = vectors; v-- > 0;) {
		const struct sign_burst *b = &scratch->bursts[v];
		uint32_t first = v * VEC_LANES;
		struct field one_zz = field_product(all_zz, b->before_zz);
		struct field one_k = scalar_multiply(all_k, b->before_k);
		struct field r = field_reduce(field_product(b->x, one_zz));
		all_zz = field_product(all_zz, b->zz);
		all_k = scalar_multiply(all_k, b->k);
		good &=
		    sign_write(secret, orders + first, count - first, scalar_reduce_once(r), one_k);
	}
	return good;
}

#endif
