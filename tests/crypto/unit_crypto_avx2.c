/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The arithmetic of the AVX2 kernel against OpenSSL's big numbers, with limbs at the bounds that
 * field.h and tree.h allow. Signatures, whose intermediate values look random, never get there.
 */
#include <openssl/bn.h>

#include "engine/base/random.h"
#include "tests/support/unit.h"

#define CURVE_AVX2
#include "crypto/curve/tree.h"

enum { ROUNDS = 4000, SKIPPED = 77 };

static struct random draw;
static BN_CTX *context;
static BIGNUM *prime, *order;

/* Below 2^bits. Each half of 26 bits is often all zeros or all ones, or next to that. */
static uint64_t
limb_draw(unsigned bits)
{
	uint64_t limb = 0;
	for (unsigned at = 0; at < 64; at += 26) {
		const uint64_t halves26[] = {0, 1, 0x3fffffe, 0x3ffffff, random_next(&draw) >> 38};
		limb |= halves26[random_next(&draw) % 5] << at;
	}
	return limb & UINT64_MAX >> (64 - bits);
}

/* The lower limbs have so many bits, and the highest has `top`. Lane 0 has the largest value. */
static struct field
field_draw(unsigned bits, unsigned top)
{
	struct field a;
	for (int i = 0; i < 5; i++) {
		uint64_t lanes[VEC_LANES] = {UINT64_MAX >> (64 - (i < 4 ? bits : top))};
		for (int lane = 1; lane < VEC_LANES; lane++)
			lanes[lane] = limb_draw(i < 4 ? bits : top);
		a.limb[i] = vec_load(lanes);
	}
	return a;
}

/* Of a raw element; it lives until BN_CTX_end(). */
static BIGNUM *
value_of(struct field a, int lane)
{
	BIGNUM *value = BN_CTX_get(context);
	for (int i = 4; i >= 0; i--) {
		uint64_t lanes[VEC_LANES];
		vec_store(lanes, a.limb[i]);
		BN_lshift(value, value, 52);
		if (lanes[lane] >> 63)
			BN_sub_word(value, 0 - lanes[lane]);
		else
			BN_add_word(value, lanes[lane]);
	}
	return value;
}

/* Of loose factors. */
static BIGNUM *
product_of(struct field a, struct field b, int lane)
{
	BIGNUM *product = BN_CTX_get(context);
	BN_mul(product, value_of(field_mask(a), lane), value_of(field_mask(b), lane), context);
	return product;
}

static bool
congruent(const BIGNUM *a, const BIGNUM *b, const BIGNUM *modulus)
{
	BIGNUM *difference = BN_CTX_get(context);
	return BN_mod_sub(difference, a, b, modulus, context) && BN_is_zero(difference);
}

/* Is the lane `wanted` mod p, and between -0.01 and 1.01? */
static bool
lane_is(struct field a, int lane, const BIGNUM *wanted)
{
	BIGNUM *value = value_of(a, lane), *top = BN_CTX_get(context);
	BN_rshift(top, value, 248);
	return congruent(value, wanted, prime) &&
	       BN_get_word(top) <= (BN_is_negative(value) ? 1 : 257);
}

static void
products(void)
{
	uint32_t wrong = 0;
	for (int round = 0; round < ROUNDS; round++) {
		struct field a = field_draw(64, 52), b = field_draw(64, 52);
		struct field c = field_draw(64, 52), d = field_draw(64, 52);
		for (int lane = 0; lane < VEC_LANES; lane++) {
			BN_CTX_start(context);
			BIGNUM *sum = product_of(a, b, lane);
			wrong += !lane_is(field_multiply(a, b), lane, sum);
			wrong += !lane_is(field_reduce(field_product(a, b)), lane, sum);
			wrong += !lane_is(field_square(a), lane, product_of(a, a, lane));
			BN_add(sum, sum, product_of(c, d, lane));
			wrong += !lane_is(field_multiply_twice(a, b, c, d), lane, sum);
			BN_CTX_end(context);
		}
	}
	CU_ASSERT_EQUAL(wrong, 0);
}

static void
scalar_products(void)
{
	uint32_t wrong = 0;
	for (int round = 0; round < ROUNDS; round++) {
		struct field a = field_draw(52, 48), b = field_draw(52, 48);
		struct field product = scalar_reduce_once(scalar_multiply(a, b));
		for (int lane = 0; lane < VEC_LANES; lane++) {
			BN_CTX_start(context);
			BIGNUM *value = value_of(product, lane);
			wrong += BN_cmp(value, order) >= 0;
			BN_lshift(value, value, 260);
			wrong += !congruent(value, product_of(a, b, lane), order);
			BN_CTX_end(context);
		}
	}
	CU_ASSERT_EQUAL(wrong, 0);
}

/* A coordinate of a tree's last level: its lower limbs have either sign, and up to 60 bits. */
static struct field
coordinate_draw(void)
{
	struct field a = field_draw(60, 48);
	for (int i = 0; i < 4; i++) {
		vec_mask minus = (vec_mask)(random_next(&draw) & VEC_EVERY);
		a.limb[i] = vec_choose(a.limb[i], minus, vec_sub(vec_all(0), a.limb[i]));
	}
	return a;
}

static void
sums_of_a_tree(void)
{
	uint32_t wrong = 0;
	for (int round = 0; round < ROUNDS; round++) {
		struct affine a = {coordinate_draw(), coordinate_draw()};
		struct tree tree = {.terms = &a, .vectors = 1, .count = 1};
		struct field less = field_sub(field_sub(field_draw(56, 48), a.x), a.y);
		struct field difference = field_product(tree_difference(a.x, a.y), field_one());
		for (int lane = 0; lane < VEC_LANES; lane++) {
			BN_CTX_start(context);
			wrong += !lane_is(tree_shrink(less), lane, value_of(less, lane));
			wrong += !lane_is(difference, lane, value_of(field_sub(a.x, a.y), lane));
			wrong += !lane_is(tree_term(&tree, 0, 0).x, lane, value_of(a.x, lane));
			BN_CTX_end(context);
		}
	}
	CU_ASSERT_EQUAL(wrong, 0);
}

static const struct unit_story stories[] = {
    {"products mod p", products},
    {"products mod n", scalar_products},
    {"sums of a tree", sums_of_a_tree},
};

int
main(void)
{
	if (!__builtin_cpu_supports("avx2"))
		return SKIPPED;
	random_init(&draw, 26, 0);
	context = BN_CTX_new();
	BN_hex2bn(&prime, "fffffffffffffffffffffffffffffffffffffffffffffffffffffffefffffc2f");
	BN_hex2bn(&order, "fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141");
	int status = unit_run("crypto_avx2", stories, sizeof(stories) / sizeof(stories[0]));
	BN_free(order);
	BN_free(prime);
	BN_CTX_free(context);
	return status;
}
