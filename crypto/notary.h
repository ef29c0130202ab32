/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Single digests and signatures by any key, for documents that outlive a cluster's sessions:
 * configurations and statements about them. Not for the hot path. A table, so that model tests can
 * supply a fast one. A notary belongs to one thread.
 */
#ifndef OSKR_CRYPTO_NOTARY_H
#define OSKR_CRYPTO_NOTARY_H

#include <stddef.h>

#include "crypto/keys.h"

enum { NOTARY_SIGNATURE_SIZE = 64 };

struct notary {
	void *self;
	void (*digest)(void *self, const void *data, size_t size, uint8_t *digest32);
	void (*sign)(void *self, const uint8_t *secret32, const uint8_t *digest32, uint8_t *sig64);
	bool (*verify)(
	    void *self, const uint8_t *public33, const uint8_t *digest32, const uint8_t *sig64);
	bool (*is_key)(void *self, const uint8_t *public33);
	bool (*generate)(void *self, struct key_pair *pair); /* false: no randomness */
};

/* SHA-256 and ECDSA as in ecdsa.h. Returns 0 or a negative errno. */
int notary_open(struct notary *n);
void notary_close(struct notary *n);

/* Needs no notary; any thread. */
void notary_sha256(const void *data, size_t size, uint8_t *digest32);

#endif
