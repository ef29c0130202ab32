/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The handshake Noise_KK_secp256k1_AESGCM_SHA256 with empty payloads (Perrin, "The Noise Protocol
 * Framework", revision 34). Public keys are compressed points, and DH is the SHA-256 of the
 * compressed shared point, as in Lightning's BOLT 8.
 *
 *     -> s
 *     <- s
 *     ...
 *     -> e, es, ss
 *     <- e, ee, se
 *
 * Pure: the caller brings the randomness, and erases each struct noise. Any thread.
 */
#ifndef OSKR_CRYPTO_NOISE_H
#define OSKR_CRYPTO_NOISE_H

#include "crypto/ecdsa.h"
#include "crypto/gcm.h"

enum { NOISE_HASH_SIZE = 32, NOISE_MESSAGE_SIZE = CRYPTO_PUBLIC_SIZE + GCM_TAG_SIZE };

/* The static keys of two parties, as one of them has them. */
struct noise_parties {
	const struct gcm *gcm;
	const struct ecdsa *own;
	uint8_t own33[CRYPTO_PUBLIC_SIZE];
	uint8_t peer33[CRYPTO_PUBLIC_SIZE];
	struct ecdsa_public peer;
	uint8_t shared[NOISE_HASH_SIZE]; /* ss */
};

struct noise {
	bool initiator;
	uint8_t chain[NOISE_HASH_SIZE];
	uint8_t hash[NOISE_HASH_SIZE];
	uint8_t key[GCM_KEY_SIZE];
	uint8_t ephemeral[CRYPTO_SECRET_SIZE]; /* set by the caller before noise_write() */
	struct ecdsa_public remote;	       /* the peer's ephemeral key */
};

/* False: peer33 is no point. `gcm` and `own` outlive *p. */
bool noise_parties_init(struct noise_parties *p, const struct gcm *gcm, const struct ecdsa *own,
    const uint8_t peer33[CRYPTO_PUBLIC_SIZE]);

/* n->initiator is set. */
void noise_begin(
    struct noise *n, const struct noise_parties *p, const void *prologue, uint32_t size);

/* The initiator writes and then reads; the responder reads and then writes. */
void noise_write(struct noise *n, const struct noise_parties *p, uint8_t *message);
/* False: it is not authentic, and *n is spoilt. */
bool noise_read(struct noise *n, const struct noise_parties *p, const uint8_t *message);

/* After both messages: the key of each direction. */
void noise_split(const struct noise *n, uint8_t *send32, uint8_t *receive32);

/* HMAC-SHA-256. */
void noise_hmac(const uint8_t *key32, const void *data, uint32_t size, uint8_t *mac32);

/* HKDF with two outputs (4.3): the first replaces the chaining key. */
void noise_hkdf(uint8_t *chain32, const void *input, uint32_t size, uint8_t *second32);

#endif
