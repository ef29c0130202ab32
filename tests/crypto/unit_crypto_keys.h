/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keys and signatures of libsecp256k1 for unit_crypto_curve.c: random ones, and those
 * that are related to the generator or to each other.
 */
#ifndef OSKR_TESTS_UNIT_CRYPTO_KEYS_H
#define OSKR_TESTS_UNIT_CRYPTO_KEYS_H

#include <secp256k1.h>
#include <stdlib.h>

#include "crypto/curve/inverse.h"
#include "tests/crypto/curve_batch.h"
#include "tests/support/unit.h"
#include "tests/vectors/hex.h"

#define SCALAR_LAMBDA "5363ad4cc05c30e0a5261c028812645a122e22ea20816678df02967c1b23bd72"

/* Values at which something changes: 0, 1, n - 1, n, n + 1, the largest, n/2, n/2 + 1, p, p - n. */
static const char *const edges[] = {
    "0000000000000000000000000000000000000000000000000000000000000000",
    "0000000000000000000000000000000000000000000000000000000000000001",
    "fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364140",
    "fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141",
    "fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364142",
    "ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff",
    "7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a0",
    "7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a1",
    "fffffffffffffffffffffffffffffffffffffffffffffffffffffffefffffc2f",
    "000000000000000000000000000000014551231950b75fc4402da1722fc9baee",
    "000000000000000000000000000000014551231950b75fc4402da1722fc9baed",
};

/*
 * Scalars of keys that are near the generator's own tables: 1, -1, 2, 1/2, 3, 2^8, 2^16, -2;
 * and near the points that keys without tables are split into: lambda, its square, their negatives.
 */
static const char *const related[] = {
    "0000000000000000000000000000000000000000000000000000000000000001",
    "fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364140",
    "0000000000000000000000000000000000000000000000000000000000000002",
    "7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a1",
    "0000000000000000000000000000000000000000000000000000000000000003",
    "0000000000000000000000000000000000000000000000000000000000000100",
    "0000000000000000000000000000000000000000000000000000000000010000",
    "fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd036413f",
    SCALAR_LAMBDA,
    "ac9c52b33fa3cf1f5ad9e3fd77ed9ba4a880b9fc8ec739c2e0cfc810b51283ce",
    "ac9c52b33fa3cf1f5ad9e3fd77ed9ba4a880b9fc8ec739c2e0cfc810b51283cf",
    "5363ad4cc05c30e0a5261c028812645a122e22ea20816678df02967c1b23bd73",
};

enum {
	EDGES = sizeof(edges) / sizeof(edges[0]),
	RELATED = sizeof(related) / sizeof(related[0]),
	FAMILY = 4, /* k, -k, k + 1, lambda k */
	KEYS = RELATED + 5 * FAMILY,
};

static secp256k1_context *library;
static struct random draw;
static struct batch_key keys[KEYS];
static secp256k1_pubkey parsed_keys[KEYS];

static void
bytes_draw(uint8_t *bytes, uint32_t size)
{
	for (uint32_t i = 0; i < size; i++)
		bytes[i] = (uint8_t)random_next(&draw);
}

static void
key_place(uint32_t i, const secp256k1_pubkey *parsed)
{
	struct batch_key *k = &keys[i];
	uint8_t bytes[65];
	size_t size = sizeof(bytes);
	parsed_keys[i] = *parsed;
	CU_ASSERT_FATAL(secp256k1_ec_pubkey_serialize(
	    library, bytes, &size, parsed, SECP256K1_EC_UNCOMPRESSED));
	for (int j = 0; j < 8; j++) {
		uint64_t word = 0;
		for (int byte = 0; byte < 8; byte++)
			word = word << 8 | bytes[1 + 32 * (j / 4) + 8 * (3 - j % 4) + byte];
		k->point.words[j] = word;
	}
	if (k->rows != NULL)
		key_tables_give(k->rows);
	k->rows = key_tables_take(&curve_portable, &k->point);
	CU_ASSERT_PTR_NOT_NULL_FATAL(k->rows);
}

/* The key is what its secret says. */
static void
key_restore(uint32_t i)
{
	secp256k1_pubkey parsed;
	CU_ASSERT_FATAL(secp256k1_ec_pubkey_create(library, &parsed, keys[i].secret32));
	key_place(i, &parsed);
}

/* Member `i` of a family, of its first. */
static void
secret_derive(uint8_t secret32[32], const uint8_t first32[32], uint32_t i)
{
	uint8_t other[32] = {[31] = 1};
	memcpy(secret32, first32, 32);
	if (i == 1)
		CU_ASSERT(secp256k1_ec_seckey_negate(library, secret32));
	if (i == 2)
		CU_ASSERT(secp256k1_ec_seckey_tweak_add(library, secret32, other));
	hex_read(SCALAR_LAMBDA, other, 32);
	if (i == 3)
		CU_ASSERT(secp256k1_ec_seckey_tweak_mul(library, secret32, other));
}

static void
keys_open(void)
{
	const char *seed = getenv("OSKR_CURVE_SEED");
	if (library != NULL)
		return;
	library = secp256k1_context_create(SECP256K1_CONTEXT_NONE);
	random_init(&draw, seed == NULL ? 19 : strtoull(seed, NULL, 10), 0);
	for (uint32_t i = 0; i < KEYS; i++) {
		uint32_t member = i < RELATED ? 0 : (i - RELATED) % FAMILY;
		if (i < RELATED)
			hex_read(related[i], keys[i].secret32, 32);
		else if (member == 0)
			bytes_draw(keys[i].secret32, 32);
		else
			secret_derive(keys[i].secret32, keys[i - member].secret32, member);
		key_restore(i);
	}
}

static void
library_sign(struct batch_signature *s)
{
	secp256k1_ecdsa_signature made;
	CU_ASSERT_FATAL(
	    secp256k1_ecdsa_sign(library, &made, s->digest32, keys[s->key].secret32, NULL, NULL));
	secp256k1_ecdsa_signature_serialize_compact(library, s->sig64, &made);
}

static bool
library_verify(const struct batch_signature *s)
{
	secp256k1_ecdsa_signature parsed;
	return secp256k1_ecdsa_signature_parse_compact(library, &parsed, s->sig64) &&
	       secp256k1_ecdsa_verify(library, &parsed, s->digest32, &parsed_keys[s->key]);
}

/* 1/a mod n; a is below n. */
static void
scalar_invert32(uint8_t out32[32], const uint8_t a32[32])
{
	uint64_t words[4] = {0};
	for (int i = 0; i < 32; i++)
		words[3 - i / 8] |= (uint64_t)a32[i] << (56 - 8 * (i % 8));
	inverse(words, words, &inverse_order);
	for (int i = 0; i < 32; i++)
		out32[i] = (uint8_t)(words[3 - i / 8] >> (56 - 8 * (i % 8)));
}

#endif
