/* SPDX-License-Identifier: Apache-2.0 */
/* See inverse.h. */
#include "crypto/curve/inverse.h"

#include "crypto/curve/int128.h"

enum { LIMBS = 5, BITS = 62 };

#define MASK ((UINT64_C(1) << BITS) - 1)

const struct inverse_modulus inverse_field = {
    {0xfffffffefffffc2f, 0xffffffffffffffff, 0xffffffffffffffff, 0xffffffffffffffff},
    0x27c7f6e22ddacacf};
const struct inverse_modulus inverse_order = {
    {0xbfd25e8cd0364141, 0xbaaedce6af48a03b, 0xfffffffffffffffe, 0xffffffffffffffff},
    0x34f20099aa774ec1};

/* Signed: the sum of limb[i] * 2^(62 i), all but the highest limb in [0, 2^62). */
struct number {
	int64_t limb[LIMBS];
};

/* What a run of 62 steps does to (f, g), times 2^62: f' = u f + v g, g' = q f + r g. */
struct steps {
	int64_t u, v, q, r;
};

static struct number
number_of(const uint64_t words[4])
{
	return (struct number){{
	    (int64_t)(words[0] & MASK),
	    (int64_t)((words[0] >> 62 | words[1] << 2) & MASK),
	    (int64_t)((words[1] >> 60 | words[2] << 4) & MASK),
	    (int64_t)((words[2] >> 58 | words[3] << 6) & MASK),
	    (int64_t)(words[3] >> 56),
	}};
}

/* a + times * b, carried. */
static struct number
number_add(const struct number *a, const struct number *b, int times)
{
	struct number out;
	int128 carry = 0;
	for (int i = 0; i < LIMBS; i++) {
		carry += (int128)a->limb[i] + (int128)times * b->limb[i];
		out.limb[i] = i < LIMBS - 1 ? (int64_t)((uint64_t)carry & MASK) : (int64_t)carry;
		carry >>= BITS;
	}
	return out;
}

/*
 * 62 division steps on the lowest words. Zeros are shifted out together, and up
 * to six bits of g are cancelled at a time, by a multiple of f.
 */
static struct steps
steps_run(uint64_t f, uint64_t g, int64_t *delta)
{
	uint64_t u = 1, v = 0, q = 0, r = 1;
	int left = BITS;
	for (;;) {
		int zeros = __builtin_ctzll(g | UINT64_C(1) << left);
		g >>= zeros;
		u <<= zeros;
		v <<= zeros;
		left -= zeros;
		*delta += zeros;
		if (left == 0)
			break;
		if (*delta > 0) {
			uint64_t was = f;
			*delta = -*delta;
			f = g;
			g = 0 - was;
			was = u;
			u = q;
			q = 0 - was;
			was = v;
			v = r;
			r = 0 - was;
		}
		int64_t bits = 1 - *delta < left ? 1 - *delta : left;
		bits = bits < 6 ? bits : 6;
		uint64_t times = ((0 - g) * f * (2 - f * f)) & ((UINT64_C(1) << bits) - 1);
		g += f * times;
		q += u * times;
		r += v * times;
	}
	return (struct steps){(int64_t)u, (int64_t)v, (int64_t)q, (int64_t)r};
}

/* (f, g) by the steps, over 2^62: exact. */
static void
steps_apply(const struct steps *s, struct number *f, struct number *g, int limbs)
{
	int128 cf = (int128)s->u * f->limb[0] + (int128)s->v * g->limb[0];
	int128 cg = (int128)s->q * f->limb[0] + (int128)s->r * g->limb[0];
	cf >>= BITS;
	cg >>= BITS;
	for (int i = 1; i < limbs; i++) {
		cf += (int128)s->u * f->limb[i] + (int128)s->v * g->limb[i];
		cg += (int128)s->q * f->limb[i] + (int128)s->r * g->limb[i];
		f->limb[i - 1] = (int64_t)((uint64_t)cf & MASK);
		g->limb[i - 1] = (int64_t)((uint64_t)cg & MASK);
		cf >>= BITS;
		cg >>= BITS;
	}
	f->limb[limbs - 1] = (int64_t)cf;
	g->limb[limbs - 1] = (int64_t)cg;
}

/* The same for (d, e) mod m: multiples of m make the division by 2^62 exact. */
static void
steps_apply_modular(const struct steps *s, struct number *d, struct number *e,
    const struct number *m, uint64_t inverse62)
{
	int128 cd = (int128)s->u * d->limb[0] + (int128)s->v * e->limb[0];
	int128 ce = (int128)s->q * d->limb[0] + (int128)s->r * e->limb[0];
	/* The lower 62 bits of -c/m, with their sign. */
	int64_t md = (int64_t)(((0 - (uint64_t)cd) * inverse62) << 2) >> 2;
	int64_t me = (int64_t)(((0 - (uint64_t)ce) * inverse62) << 2) >> 2;
	cd = (cd + (int128)md * m->limb[0]) >> BITS;
	ce = (ce + (int128)me * m->limb[0]) >> BITS;
	for (int i = 1; i < LIMBS; i++) {
		cd +=
		    (int128)s->u * d->limb[i] + (int128)s->v * e->limb[i] + (int128)md * m->limb[i];
		ce +=
		    (int128)s->q * d->limb[i] + (int128)s->r * e->limb[i] + (int128)me * m->limb[i];
		d->limb[i - 1] = (int64_t)((uint64_t)cd & MASK);
		e->limb[i - 1] = (int64_t)((uint64_t)ce & MASK);
		cd >>= BITS;
		ce >>= BITS;
	}
	d->limb[LIMBS - 1] = (int64_t)cd;
	e->limb[LIMBS - 1] = (int64_t)ce;
}

static bool
is_zero(const struct number *a, int limbs)
{
	int64_t some = 0;
	for (int i = 0; i < limbs; i++)
		some |= a->limb[i];
	return some == 0;
}

static bool
repeats_sign(const struct number *a, int limbs)
{
	return a->limb[limbs - 1] == 0 || a->limb[limbs - 1] == -1;
}

/* The highest limb goes where it only repeats the sign, which the next one then holds. */
static int
limbs_left(struct number *f, struct number *g, int limbs)
{
	if (limbs <= 2 || !repeats_sign(f, limbs) || !repeats_sign(g, limbs))
		return limbs;
	f->limb[limbs - 2] |= (int64_t)((uint64_t)f->limb[limbs - 1] << BITS);
	g->limb[limbs - 2] |= (int64_t)((uint64_t)g->limb[limbs - 1] << BITS);
	return limbs - 1;
}

void
inverse(uint64_t out[4], const uint64_t a[4], const struct inverse_modulus *m)
{
	const struct number modulus = number_of(m->words);
	struct number f = modulus;
	struct number g = number_of(a);
	struct number d = {{0}};
	struct number e = {{1}};
	int64_t delta = 1;
	int limbs = LIMBS;
	while (!is_zero(&g, limbs)) {
		uint64_t low_f = (uint64_t)f.limb[0] | (uint64_t)f.limb[1] << BITS;
		uint64_t low_g = (uint64_t)g.limb[0] | (uint64_t)g.limb[1] << BITS;
		struct steps s = steps_run(low_f, low_g, &delta);
		steps_apply_modular(&s, &d, &e, &modulus, m->inverse62);
		steps_apply(&s, &f, &g, limbs);
		limbs = limbs_left(&f, &g, limbs);
	}
	/* f is 1 or -1 now, or the modulus where a is 0; d is a's inverse times f. */
	const struct number zero = {{0}};
	if (f.limb[limbs - 1] < 0)
		d = number_add(&zero, &d, -1);
	while (d.limb[LIMBS - 1] < 0)
		d = number_add(&d, &modulus, 1);
	for (;;) {
		struct number less = number_add(&d, &modulus, -1);
		if (less.limb[LIMBS - 1] < 0)
			break;
		d = less;
	}
	const int64_t *l = d.limb;
	out[0] = (uint64_t)l[0] | (uint64_t)l[1] << 62;
	out[1] = (uint64_t)l[1] >> 2 | (uint64_t)l[2] << 60;
	out[2] = (uint64_t)l[2] >> 4 | (uint64_t)l[3] << 58;
	out[3] = (uint64_t)l[3] >> 6 | (uint64_t)l[4] << 56;
}
