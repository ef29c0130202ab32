/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Verifying by keys that have no table. u2 * Q is k1 * Q + k2 * (lambda Q), with
 * halves of 129 bits (Gallant, Lambert, Vanstone, CRYPTO 2001); lambda Q is Q with
 * its x times beta. Both halves are odd, and go in 33 windows of 4 bits with odd
 * digits over the odd multiples 1 to 15, made here. The generator's share comes
 * from its table.
 */
#ifndef OSKR_CRYPTO_CURVE_VERIFY_ANY_H
#define OSKR_CRYPTO_CURVE_VERIFY_ANY_H

#include "crypto/curve/int128.h"
#include "crypto/curve/verify.h"

enum {
	ANY_BITS = 4,
	ANY_WINDOWS = 33,
	ANY_ODDS = 8, /* 1, 3, ... 15 times Q */
};

/* k = k1 + k2 * lambda: each as (ki + 2^132 - 1) / 2. */
struct split {
	uint64_t half[2][3];
};

/* x = X / Z^2, y = Y / Z^3: fewer products for a doubling. X and Y raw, below 10.1; Z loose. */
struct jacobian {
	struct field x, y, z;
};

/* The odd multiples of Q, then of lambda Q, and what brings a sum of them back to the curve. */
struct odds {
	alignas(64) uint64_t rows[VEC_LANES][2 * ANY_ODDS][8];
	struct field scale;
};

/* The vectors (A, B) with A + B * lambda = 0 mod n, mod 2^192; 2^384 * B / n for the halves. */
static const uint64_t SPLIT_A1[3] = {0xe86c90e49284eb15, 0x3086d221a7d46bcd, 0};
static const uint64_t SPLIT_B1[3] = {0x90ab8056f5401b3d, 0x1bbc8129fef177d7, UINT64_MAX};
static const uint64_t SPLIT_A2[3] = {0x57c1108d9d44cfd8, 0x14ca50f7a8e2f3f6, 1};
static const uint64_t SPLIT_B2[3] = {0xe86c90e49284eb15, 0x3086d221a7d46bcd, 0};
static const uint64_t SPLIT_G1[4] = {
    0xe893209a45dbb030, 0x3daa8a1471e8ca7f, 0xe86c90e49284eb15, 0x3086d221a7d46bcd};
static const uint64_t SPLIT_G2[4] = {
    0x1571b4ae8ac47f71, 0x221208ac9df506c6, 0x6f547fa90abfe4c4, 0xe4437ed6010e8828};
static const uint64_t BETA[5] = {
    0x96c28719501ee, 0x7512f58995c13, 0xc3434e99cf049, 0x7106e64479ea, 0x7ae96a2b657c};

/* ---- Splitting a scalar; public, so its time may vary ------------------------------- */

/* out = out - a * b mod 2^192 */
static void
split_subtract(uint64_t out[3], const uint64_t a[2], const uint64_t b[3])
{
	uint64_t product[3] = {0};
	for (int i = 0; i < 2; i++) {
		uint128 carry = 0;
		for (int j = 0; i + j < 3; j++) {
			carry += (uint128)a[i] * b[j] + product[i + j];
			product[i + j] = (uint64_t)carry;
			carry >>= 64;
		}
	}
	uint64_t borrow = 0;
	for (int i = 0; i < 3; i++) {
		uint128 less = (uint128)out[i] - product[i] - borrow;
		out[i] = (uint64_t)less;
		borrow = (uint64_t)(less >> 64) & 1;
	}
}

/* k * g / 2^384, rounded down, then to the next odd or even number. */
static void
split_share(uint64_t out[2], const uint64_t k[4], const uint64_t g[4], bool odd)
{
	uint64_t product[8] = {0};
	for (int i = 0; i < 4; i++) {
		uint128 carry = 0;
		for (int j = 0; j < 4; j++) {
			carry += (uint128)k[i] * g[j] + product[i + j];
			product[i + j] = (uint64_t)carry;
			carry >>= 64;
		}
		product[i + 4] = (uint64_t)carry;
	}
	uint64_t up = (product[6] & 1) != odd;
	out[0] = product[6] + up;
	out[1] = product[7] + (out[0] < up);
}

/* Both k1 and k2 are odd, and below 2^129 in size. */
static void
split_make(const uint64_t k[4], struct split *out)
{
	uint64_t c1[2];
	uint64_t c2[2];
	split_share(c1, k, SPLIT_G1, !(k[0] & 1));
	split_share(c2, k, SPLIT_G2, !(c1[0] & 1));
	memcpy(out->half[0], k, sizeof(out->half[0]));
	memset(out->half[1], 0, sizeof(out->half[1]));
	split_subtract(out->half[0], c1, SPLIT_A1);
	split_subtract(out->half[0], c2, SPLIT_A2);
	split_subtract(out->half[1], c1, SPLIT_B1);
	split_subtract(out->half[1], c2, SPLIT_B2);
	for (int i = 0; i < 2; i++) {
		uint64_t *half = out->half[i];
		half[2] += 1 << 4;
		half[0] =
		    half[0] >> 1 | half[1] << 63; /* odd: the 1 that is taken off is shifted out */
		half[1] = half[1] >> 1 | half[2] << 63;
		half[2] >>= 1;
	}
}

/* ---- Doubling and adding --------------------------------------------------------------- */

CURVE_INLINE void
jacobian_double(struct jacobian *a)
{
	struct field x = field_carry(a->x);
	struct field y = field_carry(a->y);
	struct field xx = field_square(x);
	struct field yy = field_carry(field_square(y));
	struct field s = field_multiply(x, yy);
	struct field yyyy = field_square(yy);
	struct field m = field_carry(field_add(field_add(xx, xx), xx));
	struct field z = field_multiply(y, a->z);
	for (int i = 0; i < 5; i++) {
		s.limb[i] = vec_shl(s.limb[i], 2);
		yyyy.limb[i] = vec_shl(yyyy.limb[i], 3);
	}
	a->x = field_raise(field_sub(field_sub(field_square(m), s), s), 9);
	struct field less = field_carry(field_raise(field_sub(s, a->x), 11));
	a->y = field_raise(field_sub(field_multiply(m, less), yyyy), 9);
	a->z = field_carry(field_add(z, z));
}

/* a = -(a + b), or -(a - b): as point_add_affine(). */
CURVE_INLINE void
jacobian_add(struct jacobian *a, struct affine b, vec_mask minus)
{
	struct field zz = field_carry(field_square(a->z));
	struct field u = field_multiply(b.x, zz);
	struct field s = field_multiply(b.y, field_carry(field_multiply(a->z, zz)));
	s = field_negate(s, minus);
	struct field p = field_carry(field_raise(field_sub(u, a->x), 11));
	struct field r = field_carry(field_raise(field_sub(s, a->y), 12));
	struct field pp = field_carry(field_square(p));
	struct field ppp = field_multiply(p, pp);
	struct field q = field_multiply(field_carry(a->x), pp);
	struct field rr = field_square(r);
	a->x = field_raise(field_sub(field_sub(field_sub(rr, ppp), q), q), 4);
	a->z = field_carry(field_multiply(a->z, p));
	a->y = field_multiply_twice(r, field_carry(field_raise(field_sub(a->x, q), 2)),
	    field_carry(a->y), field_carry(ppp));
}

/*
 * Additions of 2 Q on the isomorphic curve on which that has a Z of 1. All entries
 * get the Z of the last, so the sum of any of them is affine there; `scale` is it.
 */
static void
odds_make(struct odds *o, struct affine key)
{
	struct field xs[ANY_ODDS];
	struct field ys[ANY_ODDS];
	struct field steps[ANY_ODDS];
	struct point two = {key.x, key.y, field_one(), field_one()};
	point_double(&two);
	struct affine step = {two.x, two.y};
	struct point at = {
	    field_product(key.x, two.zz), field_product(key.y, two.zzz), field_one(), field_one()};
	xs[0] = at.x;
	ys[0] = at.y;
	for (int i = 1; i < ANY_ODDS; i++) {
		struct field less = field_sub(field_multiply(step.x, at.zz), at.x);
		steps[i] = field_carry(field_raise(less, 6));
		point_add_affine(&at, step, i % 2 == 1 ? 0 : VEC_EVERY, false);
		point_tidy(&at);
		xs[i] = at.x;
		ys[i] = at.y;
	}
	struct field z = field_one();
	for (int i = ANY_ODDS - 1; i >= 0; i--) {
		struct affine a = {xs[i], ys[i]};
		if (i < ANY_ODDS - 1) {
			z = field_product(z, steps[i + 1]);
			struct field zz = field_product(z, z);
			a.x = field_product(a.x, zz);
			a.y = field_product(a.y, field_product(z, zz));
		}
		if (i % 2 == 1)
			a.y = field_tidy(field_raise(field_sub(field_zero(), a.y), 2));
		void *rows[VEC_LANES];
		for (int lane = 0; lane < VEC_LANES; lane++)
			rows[lane] = o->rows[lane][i];
		affine_write(rows, a);
		a.x = field_product(a.x, field_constant(BETA));
		for (int lane = 0; lane < VEC_LANES; lane++)
			rows[lane] = o->rows[lane][ANY_ODDS + i];
		affine_write(rows, a);
	}
	struct field doubled = field_tidy(field_add(key.y, key.y)); /* the Z of 2 Q */
	o->scale = field_product(z, doubled);
}

/* The row of a half's digit in each lane, and where it is subtracted. */
static struct affine
odds_read(const struct odds *o, const struct split splits[VEC_LANES], unsigned half,
    unsigned window, vec_mask *minus)
{
	const void *rows[VEC_LANES];
	*minus = 0;
	for (unsigned lane = 0; lane < VEC_LANES; lane++) {
		unsigned bit = window * ANY_BITS;
		uint64_t digit = splits[lane].half[half][bit / 64] >> bit % 64 & 15;
		bool negative = digit < ANY_ODDS;
		digit = (negative ? ~digit : digit) % ANY_ODDS;
		*minus |= (vec_mask)(negative << lane);
		rows[lane] = o->rows[lane][(size_t)half * ANY_ODDS + digit];
	}
	return affine_read(rows);
}

/* u2 * Q, up to the sign that both halves share; on the isomorphic curve. */
static struct jacobian
odds_sum(const struct odds *o, const struct split splits[VEC_LANES])
{
	vec_mask minus;
	struct affine row = odds_read(o, splits, 0, ANY_WINDOWS - 1, &minus);
	struct jacobian sum = {row.x, field_mirror(row.y, minus), field_one()};
	row = odds_read(o, splits, 1, ANY_WINDOWS - 1, &minus);
	jacobian_add(&sum, row, minus);
	sum.y = field_raise(field_sub(field_zero(), sum.y), 2);
	for (unsigned window = ANY_WINDOWS - 1; window-- > 0;) {
		for (int i = 0; i < ANY_BITS; i++)
			jacobian_double(&sum);
		row = odds_read(o, splits, 0, window, &minus);
		jacobian_add(&sum, row, minus);
		row = odds_read(o, splits, 1, window, &minus);
		jacobian_add(&sum, row, minus ^ VEC_EVERY);
	}
	return sum;
}

/* As verify_sum(), for points instead of tables. */
static struct point
verify_sum_any(const struct curve_tables *t, const struct verify_burst *b, unsigned share)
{
	(void)share;
	uint64_t u2[4][VEC_LANES];
	struct split splits[VEC_LANES];
	vec words[4];
	struct field doubled = field_tidy(field_add(b->half_u2, b->half_u2));
	field_to_words(scalar_reduce_once(scalar_reduce_once(doubled)), words);
	for (int i = 0; i < 4; i++)
		vec_store(u2[i], words[i]);
	for (int lane = 0; lane < VEC_LANES; lane++) {
		const uint64_t k[4] = {u2[0][lane], u2[1][lane], u2[2][lane], u2[3][lane]};
		split_make(k, &splits[lane]);
	}
	struct odds odds;
	odds_make(&odds, rows_read(b->keys));
	struct jacobian q = odds_sum(&odds, splits);

	struct field z = field_product(q.z, odds.scale);
	struct point sum = {.x = q.x, .y = q.y, .zz = field_product(z, z)};
	sum.zzz = field_product(z, sum.zz);
	struct rows rows;
	rows_find(digits_of_half(b->half_u1, HALF_BASE), CURVE_BASE_BITS,
	    vec_all((uintptr_t)t->base), rows.at, rows.minus);
	vec_mask turned = 0;
	for (unsigned i = 0; i < BASE_WINDOWS; i++) {
		if (i + VERIFY_AHEAD < BASE_WINDOWS)
			rows_ask(rows.at[i + VERIFY_AHEAD]);
		point_add_affine(&sum, rows_read(rows.at[i]), rows.minus[i] ^ turned, false);
		turned ^= VEC_EVERY;
	}
	point_tidy(&sum);
	return sum;
}

static void
verify_unknown(const struct curve_tables *t, const struct curve_claim *claims, uint32_t count,
    uint8_t *verdicts)
{
	for (uint32_t done = 0; done < count; done += CURVE_BURST) {
		uint32_t some = count - done < CURVE_BURST ? count - done : CURVE_BURST;
		verify_some(t, claims + done, some, 0, verify_sum_any, verdicts + done);
	}
}

#endif
