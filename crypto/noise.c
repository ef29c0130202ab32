/* SPDX-License-Identifier: Apache-2.0 */
/* See noise.h. Numbers in comments are sections of the framework. */
#include "crypto/noise.h"

/* SHA256_Init() is deprecated in favour of EVP, which allocates and takes locks. */
#define OPENSSL_SUPPRESS_DEPRECATED

#include <openssl/sha.h>
#include <string.h>

#include "engine/base/check.h"

enum { INNER_PAD = 0x36, OUTER_PAD = 0x5c };

/* 5.2: a name that is no longer than a hash is the first hash itself. */
static const char NAME[] = "Noise_KK_secp256k1_AESGCM_SHA256";
static_assert(sizeof(NAME) - 1 == NOISE_HASH_SIZE, "no padding");

static void
hash_two(const void *first, size_t first_size, const void *second, size_t size, uint8_t *hash32)
{
	SHA256_CTX state;
	SHA256_Init(&state);
	SHA256_Update(&state, first, first_size);
	SHA256_Update(&state, second, size);
	SHA256_Final(hash32, &state);
	crypto_erase(&state, sizeof(state));
}

void
noise_hmac(const uint8_t *key32, const void *data, uint32_t size, uint8_t *mac32)
{
	uint8_t block[SHA256_CBLOCK];
	for (uint32_t i = 0; i < sizeof(block); i++)
		block[i] = (i < NOISE_HASH_SIZE ? key32[i] : 0) ^ INNER_PAD;
	hash_two(block, sizeof(block), data, size, mac32);
	for (uint32_t i = 0; i < sizeof(block); i++)
		block[i] ^= INNER_PAD ^ OUTER_PAD;
	hash_two(block, sizeof(block), mac32, NOISE_HASH_SIZE, mac32);
	crypto_erase(block, sizeof(block));
}

void
noise_hkdf(uint8_t *chain32, const void *input, uint32_t size, uint8_t *second32)
{
	uint8_t key[NOISE_HASH_SIZE];
	uint8_t text[NOISE_HASH_SIZE + 1] = {1};
	noise_hmac(chain32, input, size, key);
	noise_hmac(key, text, 1, chain32);
	memcpy(text, chain32, NOISE_HASH_SIZE);
	text[NOISE_HASH_SIZE] = 2;
	noise_hmac(key, text, sizeof(text), second32);
	crypto_erase(key, sizeof(key));
	crypto_erase(text, sizeof(text));
}

static void
mix_hash(struct noise *n, const void *data, uint32_t size)
{
	hash_two(n->hash, sizeof(n->hash), data, size, n->hash);
}

static void
mix_shared(struct noise *n, const struct ecdsa *own, const struct ecdsa_public *other)
{
	uint8_t shared[NOISE_HASH_SIZE];
	ecdsa_shared(own, other, shared);
	noise_hkdf(n->chain, shared, sizeof(shared), n->key);
	crypto_erase(shared, sizeof(shared));
}

/* The caller erases it. It borrows the static key's context. */
static struct ecdsa
ephemeral_of(const struct noise *n, const struct noise_parties *p)
{
	struct ecdsa e = {.context = p->own->context};
	memcpy(e.secret, n->ephemeral, sizeof(e.secret));
	return e;
}

/* A message's tokens after e. In both, the writer's ephemeral key meets the reader's static one. */
static void
tokens_mix(struct noise *n, const struct noise_parties *p, bool writes)
{
	struct ecdsa ephemeral = ephemeral_of(n, p);
	bool first = n->initiator == writes;
	if (!first)
		mix_shared(n, &ephemeral, &n->remote);
	mix_shared(n, writes ? &ephemeral : p->own, writes ? &p->peer : &n->remote);
	if (first)
		noise_hkdf(n->chain, p->shared, sizeof(p->shared), n->key);
	crypto_erase(&ephemeral, sizeof(ephemeral));
}

/* EncryptAndHash() of an empty payload. */
static void
tag_make(struct noise *n, const struct noise_parties *p, uint8_t *tag)
{
	struct gcm_key key;
	gcm_expand(p->gcm, n->key, &key);
	gcm_encrypt(p->gcm, &key,
	    &(struct gcm_job){
		.context = n->hash, .context_size = sizeof(n->hash), .from = tag, .to = tag});
	crypto_erase(&key, sizeof(key));
	mix_hash(n, tag, GCM_TAG_SIZE);
}

bool
noise_parties_init(struct noise_parties *p, const struct gcm *gcm, const struct ecdsa *own,
    const uint8_t peer33[CRYPTO_PUBLIC_SIZE])
{
	*p = (struct noise_parties){.gcm = gcm, .own = own};
	if (!ecdsa_parse(own, peer33, &p->peer))
		return false;
	memcpy(p->peer33, peer33, sizeof(p->peer33));
	ecdsa_own_public(own, p->own33);
	ecdsa_shared(own, &p->peer, p->shared);
	return true;
}

void
noise_begin(struct noise *n, const struct noise_parties *p, const void *prologue, uint32_t size)
{
	memcpy(n->hash, NAME, sizeof(n->hash));
	memcpy(n->chain, NAME, sizeof(n->chain));
	mix_hash(n, prologue, size);
	mix_hash(n, n->initiator ? p->own33 : p->peer33, CRYPTO_PUBLIC_SIZE);
	mix_hash(n, n->initiator ? p->peer33 : p->own33, CRYPTO_PUBLIC_SIZE);
}

void
noise_write(struct noise *n, const struct noise_parties *p, uint8_t *message)
{
	struct ecdsa ephemeral = ephemeral_of(n, p);
	ecdsa_own_public(&ephemeral, message);
	crypto_erase(&ephemeral, sizeof(ephemeral));
	mix_hash(n, message, CRYPTO_PUBLIC_SIZE);
	tokens_mix(n, p, true);
	tag_make(n, p, message + CRYPTO_PUBLIC_SIZE);
}

bool
noise_read(struct noise *n, const struct noise_parties *p, const uint8_t *message)
{
	uint8_t tag[GCM_TAG_SIZE] = {0};
	if (!ecdsa_parse(p->own, message, &n->remote))
		return false;
	mix_hash(n, message, CRYPTO_PUBLIC_SIZE);
	tokens_mix(n, p, false);
	tag_make(n, p, tag);
	return crypto_equal(tag, message + CRYPTO_PUBLIC_SIZE, sizeof(tag));
}

void
noise_split(const struct noise *n, uint8_t *send32, uint8_t *receive32)
{
	uint8_t *first = n->initiator ? send32 : receive32;
	memcpy(first, n->chain, sizeof(n->chain));
	noise_hkdf(first, "", 0, n->initiator ? receive32 : send32);
}
