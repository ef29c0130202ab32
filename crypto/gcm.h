/* SPDX-License-Identifier: Apache-2.0 */
/*
 * AES-256-GCM by IPsec-MB's direct calls, one message at a time. The nonce is that of the Noise
 * framework (12.4): four zero bytes and a big-endian counter. Nothing changes after gcm_open(), so
 * any number of threads may share the object and its keys. For arm64, see arm64/gcm.c.
 */
#ifndef OSKR_CRYPTO_GCM_H
#define OSKR_CRYPTO_GCM_H

#include <stdint.h>

enum { GCM_KEY_SIZE = 32, GCM_TAG_SIZE = 16, GCM_EXPANDED_SIZE = 1536 };

struct gcm {
	struct IMB_MGR *manager;
};

/* Round keys and powers of the hash key. The owner erases it. */
struct gcm_key {
	alignas(64) uint8_t bytes[GCM_EXPANDED_SIZE];
};

/* `to` is `from`, or does not overlap it. The tag follows the ciphertext's `size` bytes. */
struct gcm_job {
	uint64_t counter;    /* never twice under one key */
	const void *context; /* authenticated, but not encrypted */
	const uint8_t *from;
	uint8_t *to;
	uint32_t context_size;
	uint32_t size;
};

/* False: no memory, or a processor without AES instructions. gcm_close() in any case. */
bool gcm_open(struct gcm *g);
void gcm_close(struct gcm *g);

void gcm_expand(const struct gcm *g, const uint8_t key32[GCM_KEY_SIZE], struct gcm_key *key);
void gcm_encrypt(const struct gcm *g, const struct gcm_key *key, const struct gcm_job *job);

/* False: the tag is wrong, and what was written to job->to must not be used. */
bool gcm_decrypt(const struct gcm *g, const struct gcm_key *key, const struct gcm_job *job);

#endif
