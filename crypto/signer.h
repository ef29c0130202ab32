/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Signatures in bursts, by the best path that the CPU has: in the lanes of
 * AVX-512 IFMA or of AVX2, by tables in plain C, or one by one by libsecp256k1. All
 * give the same bytes and the same verdicts: the library decides what a faster path
 * is not sure of. One object a lcore; signing and verifying only read it.
 */
#ifndef OSKR_CRYPTO_SIGNER_H
#define OSKR_CRYPTO_SIGNER_H

#include "crypto/backend.h"
#include "crypto/curve/kernel.h"
#include "crypto/ecdsa.h"

/* What verifies a node's signatures. */
struct signer_key {
	struct ecdsa_public parsed;
	struct curve_point point;
	const uint64_t *rows; /* its table; NULL: it has none */
};

struct signer {
	struct ecdsa ecdsa;
	const struct curve_kernel *kernel; /* NULL: all is the library's */
	const struct curve_tables *tables;
	struct curve_secret secret;
	struct signer_key *keys;
	uint32_t keys_count;
};

/*
 * Opens for a secret scalar and so many nodes, whose keys signer_key_set() then
 * brings. 0, -EINVAL if the secret is none, -ENOMEM, or the error of getrandom.
 */
int signer_open(struct signer *s, const uint8_t secret[CRYPTO_SECRET_SIZE], uint32_t keys_count,
    enum crypto_signatures path);
void signer_close(struct signer *s);

/* False if the bytes are no point of the curve. */
bool signer_key_set(struct signer *s, uint32_t node, const uint8_t bytes33[CRYPTO_PUBLIC_SIZE]);

void signer_sign(const struct signer *s, const struct sign_job *jobs, uint32_t count);
void signer_verify(const struct signer *s, struct verify_job *jobs, uint32_t count);

/* How many signatures are worth another lcore's attention. */
uint32_t signer_share(const struct signer *s);

/* The multiple of that beyond which more signatures at a time save little. */
uint32_t signer_share_max(const struct signer *s);

#endif
