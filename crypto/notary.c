/* SPDX-License-Identifier: Apache-2.0 */
/* See notary.h. */
#include "crypto/notary.h"

#include <errno.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/ecdsa.h"

void
notary_sha256(const void *data, size_t size, uint8_t *digest32)
{
	(void)SHA256(data, size, digest32);
}

static void
digest(void *self, const void *data, size_t size, uint8_t *digest32)
{
	(void)self;
	notary_sha256(data, size, digest32);
}

static void
sign(void *self, const uint8_t *secret32, const uint8_t *digest32, uint8_t *sig64)
{
	struct ecdsa signer = *(const struct ecdsa *)self;
	memcpy(signer.secret, secret32, sizeof(signer.secret));
	ecdsa_sign(&signer, digest32, sig64);
	crypto_erase(signer.secret, sizeof(signer.secret));
}

static bool
verify(void *self, const uint8_t *public33, const uint8_t *digest32, const uint8_t *sig64)
{
	struct ecdsa_public key;
	return ecdsa_parse(self, public33, &key) && ecdsa_verify(self, &key, digest32, sig64);
}

static bool
is_key(void *self, const uint8_t *public33)
{
	struct ecdsa_public key;
	return ecdsa_parse(self, public33, &key);
}

static bool
generate(void *self, struct key_pair *pair)
{
	(void)self;
	return keys_generate(pair) == 0;
}

int
notary_open(struct notary *n)
{
	/* Only the object's context is used; each signature brings its own secret. */
	static const uint8_t unused[CRYPTO_SECRET_SIZE] = {1};
	struct ecdsa *e = malloc(sizeof(*e));
	int status = e != NULL ? ecdsa_open(e, unused) : -ENOMEM;
	*n = (struct notary){0};
	if (status == 0)
		*n = (struct notary){e, digest, sign, verify, is_key, generate};
	else
		free(e);
	return status;
}

void
notary_close(struct notary *n)
{
	if (n->self != NULL)
		ecdsa_close(n->self);
	free(n->self);
	*n = (struct notary){0};
}
