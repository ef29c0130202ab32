/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Signatures with what libsecp256k1 says of them, and a kernel of crypto/curve/ held
 * against that in bursts of all sizes: at once (unit_crypto_curve.c), or on another
 * machine, from a file (curve_replay.c).
 */
#ifndef OSKR_TESTS_CURVE_BATCH_H
#define OSKR_TESTS_CURVE_BATCH_H

#include <stdio.h>
#include <string.h>

#include "crypto/key_tables.h"
#include "engine/base/random.h"

enum {
	BATCH_BURST_MAX = 70,	 /* more than a kernel takes at once */
	BATCH_FAILURES_MAX = 10, /* printed of each batch */
};

struct batch_key {
	uint8_t secret32[32]; /* to sign with */
	struct curve_point point;
	const uint64_t *rows; /* its table; not in files */
};

struct batch_signature {
	uint8_t digest32[32];
	uint8_t sig64[64];
	uint32_t key;	/* its place among the keys */
	uint32_t holds; /* the library's verdict */
};

enum batch_kind {
	BATCH_END,    /* of a file: nothing follows */
	BATCH_CLAIMS, /* for keys with a table and without */
	BATCH_KNOWN,  /* with one alone, which takes a quarter of the time */
	BATCH_ORDERS, /* sig64 are the library's own signatures */
};

/* In files the keys follow, then the signatures. */
struct batch {
	char story[48];
	uint32_t kind;
	uint32_t key_count;
	uint32_t count;
	uint32_t unsure_max; /* verdicts that a kernel may leave to the library */
};

struct batch_result {
	uint32_t checks, unsure, wrong;
};

static inline void
batch_print(const char *title, const uint8_t *bytes, uint32_t size)
{
	printf(" %s ", title);
	for (uint32_t i = 0; i < size; i++)
		printf("%02x", bytes[i]);
}

/* One wrong answer, with all that it takes to repeat it. */
static inline void
batch_complain(const char *path, uint32_t burst, const struct batch_key *key,
    const struct batch_signature *s, const char *answer)
{
	uint8_t point[64];
	for (int i = 0; i < 64; i++)
		point[i] =
		    (uint8_t)(key->point.words[i / 32 * 4 + 3 - i % 32 / 8] >> (56 - 8 * (i % 8)));
	printf("WRONG: %s, in a burst of %u: %s", path, burst, answer);
	batch_print("key", point, sizeof(point));
	batch_print("digest", s->digest32, sizeof(s->digest32));
	batch_print("signature", s->sig64, sizeof(s->sig64));
	printf("\n");
}

/* Half of all bursts are small: their signatures share lanes. */
static inline uint32_t
batch_burst(struct random *draw, uint32_t left)
{
	uint32_t most = random_next(draw) % 2 ? 8 : BATCH_BURST_MAX;
	uint32_t some = 1 + (uint32_t)(random_next(draw) % most);
	return some < left ? some : left;
}

/* Verifies all, by their keys' tables (`known`) or by points alone. */
static inline struct batch_result
batch_verify(const struct curve_kernel *kernel, bool known, const struct batch_key *keys,
    const struct batch_signature *signatures, uint32_t count, struct random *draw)
{
	const struct curve_tables *tables = key_tables_base(kernel);
	struct batch_result result = {.checks = count};
	uint32_t some;
	for (uint32_t done = 0; done < count; done += some) {
		struct curve_claim claims[BATCH_BURST_MAX];
		uint8_t verdicts[BATCH_BURST_MAX];
		some = batch_burst(draw, count - done);
		for (uint32_t i = 0; i < some; i++) {
			const struct batch_signature *s = &signatures[done + i];
			const struct batch_key *key = &keys[s->key];
			claims[i] = (struct curve_claim){
			    s->digest32, s->sig64, known ? (const void *)key->rows : &key->point};
		}
		(known ? kernel->verify : kernel->verify_any)(tables, claims, some, verdicts);
		for (uint32_t i = 0; i < some; i++) {
			const struct batch_signature *s = &signatures[done + i];
			result.unsure += verdicts[i] == CURVE_UNSURE;
			if (verdicts[i] == CURVE_UNSURE || verdicts[i] == s->holds)
				continue;
			if (result.wrong++ < BATCH_FAILURES_MAX)
				batch_complain(known ? "known keys" : "any keys", some,
				    &keys[s->key], s, verdicts[i] ? "accepted" : "refused");
		}
	}
	return result;
}

/* Signs the digests again: the bytes must be the same. A burst is of one key; few keys, long
 * bursts. */
static inline struct batch_result
batch_sign(const struct curve_kernel *kernel, const struct batch_key *keys,
    const struct batch_signature *signatures, uint32_t count, struct random *draw)
{
	const struct curve_tables *tables = key_tables_base(kernel);
	struct batch_result result = {.checks = count};
	uint32_t some;
	for (uint32_t done = 0; done < count; done += some) {
		const struct batch_signature *s = &signatures[done];
		const struct batch_key *key = &keys[s->key];
		struct curve_secret secret;
		struct curve_order orders[BATCH_BURST_MAX];
		uint8_t made[BATCH_BURST_MAX][64];
		uint32_t most = batch_burst(draw, count - done);
		memcpy(secret.key32, key->secret32, sizeof(secret.key32));
		for (uint32_t i = 0; i < sizeof(secret.seed32); i++)
			secret.seed32[i] = (uint8_t)random_next(draw);
		for (some = 0; some < most && s[some].key == s->key; some++)
			orders[some] = (struct curve_order){s[some].digest32, made[some]};
		bool good = kernel->sign(tables, &secret, orders, some);
		for (uint32_t i = 0; i < some; i++) {
			if (good && memcmp(made[i], s[i].sig64, sizeof(made[i])) == 0)
				continue;
			if (result.wrong++ < BATCH_FAILURES_MAX)
				batch_complain(
				    "signing", some, key, &s[i], good ? "other bytes" : "none");
		}
	}
	return result;
}

#endif
