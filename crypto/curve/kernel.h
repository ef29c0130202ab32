/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ECDSA over secp256k1 in bursts, by tables of multiples that take all doublings
 * away. The same source is compiled for each kind of lanes (vector.h). A kernel
 * is pure: it reads tables that others share, and writes what it is told to. It
 * never decides rare cases: it says that it is not sure, and libsecp256k1 is
 * asked (ecdsa.h).
 *
 * A table of P for windows of w bits has row(i, j) = (2j + 1) * 2^(w i) * P, affine,
 * 64 bytes. As (k + 2^L - 1)/2 mod n is written in digits B_i of w bits, k * P is the
 * sum over all windows of (2 B_i - (2^w - 1)) * 2^(w i) * P: every digit is odd and none
 * is zero, so each window is one addition, whatever k is.
 */
#ifndef OSKR_CRYPTO_CURVE_KERNEL_H
#define OSKR_CRYPTO_CURVE_KERNEL_H

#include <stddef.h>
#include <stdint.h>

enum {
	CURVE_ROW_SIZE = 64,
	/* Bits of a window: of the generator when verifying and signing, and of a key. */
	CURVE_BASE_BITS = 11,
	CURVE_SIGN_BITS = 6,
	CURVE_KEY_BITS = 8,
	CURVE_BURST = 64, /* signatures that share one inversion */
};

#define CURVE_WINDOWS(bits)    ((256 + (bits)-1) / (bits))
#define CURVE_TABLE_SIZE(bits) ((size_t)CURVE_ROW_SIZE * CURVE_WINDOWS(bits) << ((bits)-1))

/* Every word is of 64 bits, the lowest first: x, then y. */
struct curve_point {
	uint64_t words[8];
};

enum curve_verdict {
	CURVE_REFUSED,
	CURVE_HOLDS,
	CURVE_UNSURE, /* libsecp256k1 must decide */
};

struct curve_claim {
	const uint8_t *digest32;
	const uint8_t *sig64;
	const void *key; /* its table, or its struct curve_point */
};

struct curve_order {
	const uint8_t *digest32;
	uint8_t *sig64; /* written */
};

/* One nonce of RFC 6979, of a digest below n. */
typedef void (*curve_nonce)(
    const uint8_t key32[32], const uint8_t digest32[32], uint8_t nonce32[32]);

struct curve_tables {
	const uint64_t *base; /* of the generator, CURVE_BASE_BITS */
	const uint64_t *sign; /* the same, CURVE_SIGN_BITS, as sign_table() arranges it */
	curve_nonce nonce;    /* by the CPU's own SHA-256, for few at a time; NULL: it has none */
};

struct curve_secret {
	uint8_t key32[32];
	uint8_t seed32[32]; /* random: it blinds what is inverted */
};

struct curve_kernel {
	const char *name;

	/*
	 * Fills a table of CURVE_TABLE_SIZE(bits), aligned to 64 bytes, for bits of 5 to 11.
	 * False: no memory.
	 */
	bool (*table)(const struct curve_point *p, uint32_t bits, uint64_t *rows);

	/* verdicts[i] of claim i, whose key is a table of CURVE_KEY_BITS. */
	void (*verify)(const struct curve_tables *t, const struct curve_claim *claims,
	    uint32_t count, uint8_t *verdicts);

	/* The same for points; NULL where libsecp256k1 is as fast. */
	void (*verify_any)(const struct curve_tables *t, const struct curve_claim *claims,
	    uint32_t count, uint8_t *verdicts);

	/*
	 * Signs as RFC 6979 says, in a time that does not depend on the secret or the
	 * nonces, and with low s. False: one of the signatures could not be made so
	 * (this never happens but by chance of 2^-128), and libsecp256k1 must make all.
	 */
	bool (*sign)(const struct curve_tables *t, const struct curve_secret *secret,
	    const struct curve_order *orders, uint32_t count);
};

/* Rows of a table of CURVE_SIGN_BITS, arranged for signing: word by word in each window. */
void curve_sign_table(const uint64_t *rows, uint64_t *out);

extern const struct curve_kernel curve_wide;	 /* AVX-512 IFMA; see curve_wide_runs() */
extern const struct curve_kernel curve_avx2;	 /* see curve_avx2_runs() */
extern const struct curve_kernel curve_portable; /* plain C */

/* Does this CPU have what curve_wide needs, and what curve_avx2 does? */
bool curve_wide_runs(void);
bool curve_avx2_runs(void);

/* For curve_tables.nonce. */
curve_nonce curve_nonce_find(void);
void curve_nonce_sha(const uint8_t key32[32], const uint8_t digest32[32], uint8_t nonce32[32]);

#endif
