/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The primitives under the prover and the Merkle trees, in bursts: those of
 * the libraries (real.c) or the simulator's (toy.c). What is built on them, and
 * so every layout and every decision, is the same for both. One core each.
 */
#ifndef OSKR_CRYPTO_BACKEND_H
#define OSKR_CRYPTO_BACKEND_H

#include "crypto/multibuffer.h"
#include "engine/base/cpu.h"

struct sign_job {
	const uint8_t *digest32;
	uint8_t *sig64; /* written */
};

/* Is it the signature of `node`? Nodes as in crypto_config.self. */
struct verify_job {
	const uint8_t *digest32;
	const uint8_t *sig64;
	uint32_t node;
	bool holds; /* written */
};

struct crypto_backend {
	void *context;

	/* As multibuffer_digest() and multibuffer_mac(). */
	void (*digest)(void *context, const struct digest_job *jobs, uint32_t count);
	void (*mac)(void *context, const struct mac_job *jobs, uint32_t count);

	/*
	 * This node's signatures, and those of any. Both only read the context: several
	 * lcores of a team do it at a time, each for a multiple of `share` jobs, since fewer would
	 * take less time than calling another lcore. Up to `share_max`, more jobs are cheaper each.
	 */
	void (*sign)(void *context, const struct sign_job *jobs, uint32_t count);
	void (*verify)(void *context, struct verify_job *jobs, uint32_t count);
	uint32_t share, share_max;
	/* As `digest`, for short messages. Several lcores may call it at once. It counts nothing.
	 */
	void (*digest_shared)(void *context, const struct digest_job *jobs, uint32_t count);
};

#endif
