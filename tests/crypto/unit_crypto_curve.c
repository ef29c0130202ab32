/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Signatures in bursts against libsecp256k1: every kernel gives its verdicts and
 * its bytes, for random, damaged and chosen signatures, of random and of related
 * keys. OSKR_CURVE_ROUNDS=N has N times as many, OSKR_CURVE_SEED=N other ones, and
 * OSKR_CURVE_RECORD=FILE writes them to a file instead (curve_replay.c, tests/wide.sh).
 */
#include "tests/crypto/curve_emulated.h"
#include "tests/crypto/unit_crypto_keys.h"
#include "tests/support/sanitized.h"
#include "tests/vectors/wycheproof.h"

/* Signatures of each kind in a round. */
#ifndef CURVE_COUNT
#define CURVE_COUNT (SANITIZED ? 300 : 4000)
#endif

enum { COUNT = CURVE_COUNT };

static const char order[] = "fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141";

static struct batch_signature signatures[COUNT];
static uint32_t rounds_left; /* of a story that repeats itself */
static FILE *record;	     /* where there is one, no kernel runs */

/* Those that this CPU runs, or the one that OSKR_CURVE_KERNEL names. */
static const struct curve_kernel *
kernel_at(uint32_t i)
{
	static const struct curve_kernel *const kernels[] = {
	    &curve_portable, &curve_emulated, &curve_avx2, &curve_wide};
	const char *wanted = getenv("OSKR_CURVE_KERNEL");
	uint32_t count = 2u + curve_avx2_runs() + curve_wide_runs();
	if (record != NULL)
		return NULL;
	for (uint32_t k = 0; k < count; k++) {
		if ((wanted == NULL || strcmp(wanted, kernels[k]->name) == 0) && i-- == 0)
			return kernels[k];
	}
	return NULL;
}

static uint32_t
rounds(void)
{
	const char *wanted = getenv("OSKR_CURVE_ROUNDS");
	return wanted == NULL ? 1 : (uint32_t)strtoul(wanted, NULL, 10);
}

static void
batch_write(enum batch_kind kind, uint32_t count, uint32_t unsure_max)
{
	struct batch b = {
	    .kind = kind, .key_count = KEYS, .count = count, .unsure_max = unsure_max};
	snprintf(b.story, sizeof(b.story), "%s", CU_get_current_test()->pName);
	CU_ASSERT_EQUAL_FATAL(fwrite(&b, sizeof(b), 1, record), 1);
	for (uint32_t i = 0; i < KEYS; i++) {
		struct batch_key key = keys[i];
		key.rows = NULL;
		CU_ASSERT_EQUAL_FATAL(fwrite(&key, sizeof(key), 1, record), 1);
	}
	CU_ASSERT_EQUAL_FATAL(fwrite(signatures, sizeof(signatures[0]), count, record), count);
}

/*
 * In bursts of all sizes. Returns how many the library accepts; those that a
 * kernel leaves to it are at most `unsure_max`: digests of 0 and n are such.
 */
static uint32_t
verdicts_agree(uint32_t count, uint32_t unsure_max)
{
	uint32_t accepted = 0;
	for (uint32_t i = 0; i < count; i++)
		accepted += signatures[i].holds = library_verify(&signatures[i]);
	if (record != NULL)
		batch_write(rounds_left == 0 || rounds_left % 4 == 1 ? BATCH_CLAIMS : BATCH_KNOWN,
		    count, unsure_max);
	for (uint32_t k = 0; kernel_at(k) != NULL; k++) {
		const struct curve_kernel *kernel = kernel_at(k);
		for (int known = kernel->verify_any == NULL; known < 2; known++) {
			struct batch_result result =
			    batch_verify(kernel, known, keys, signatures, count, &draw);
			CU_ASSERT_EQUAL(result.wrong, 0);
			CU_ASSERT(result.unsure <= unsure_max);
		}
	}
	return accepted;
}

/* Signed by the library with keys from `first` on. */
static void
signatures_draw(uint32_t first, uint32_t keys_count)
{
	for (uint32_t i = 0; i < COUNT; i++) {
		struct batch_signature *s = &signatures[i];
		s->key = first + (uint32_t)(random_next(&draw) % keys_count);
		bytes_draw(s->digest32, 32);
		if (i % 16 == 0)
			hex_read(edges[i / 16 % EDGES], s->digest32, 32);
		library_sign(s);
	}
}

static void
random_and_damaged(void)
{
	keys_open();
	for (rounds_left = rounds(); rounds_left > 0; rounds_left--) {
		signatures_draw(RELATED, KEYS - RELATED);
		CU_ASSERT_EQUAL(verdicts_agree(COUNT, COUNT / 16), COUNT);
		for (uint32_t i = 0; i < COUNT; i++) {
			uint32_t bit = (uint32_t)(random_next(&draw) % 768);
			uint8_t *byte = bit < 512 ? &signatures[i].sig64[bit / 8]
						  : &signatures[i].digest32[(bit - 512) / 8];
			*byte ^= (uint8_t)(1 << bit % 8);
		}
		CU_ASSERT_EQUAL(verdicts_agree(COUNT, COUNT / 16), 0);
	}
}

/* n - s, which is as good a signature, but for the rule that s is low. */
static void
signature_raise(uint8_t sig64[64])
{
	uint8_t n[32];
	int borrow = 0;
	hex_read(order, n, 32);
	for (int i = 31; i >= 0; i--) {
		int difference = n[i] - sig64[32 + i] - borrow;
		sig64[32 + i] = (uint8_t)difference;
		borrow = difference < 0;
	}
}

static void
wrong_keys_and_high_s(void)
{
	keys_open();
	for (rounds_left = rounds(); rounds_left > 0; rounds_left--) {
		signatures_draw(RELATED, KEYS - RELATED);
		for (uint32_t i = 0; i < COUNT; i++) {
			struct batch_signature *s = &signatures[i];
			/* Of another family: k and -k agree on a digest of 0. */
			if (i % 2 == 0)
				s->key = RELATED + (s->key - RELATED + FAMILY) % (KEYS - RELATED);
			else
				signature_raise(s->sig64);
		}
		CU_ASSERT_EQUAL(verdicts_agree(COUNT, COUNT / 16), 0);
	}
}

/* Sums that meet equal or opposite points on their way: the kernel may say that it is not sure. */
static void
related_keys(void)
{
	keys_open();
	for (rounds_left = rounds(); rounds_left > 0; rounds_left--) {
		signatures_draw(0, RELATED);
		CU_ASSERT_EQUAL(verdicts_agree(COUNT, COUNT / 4), COUNT);
		for (uint32_t i = 0; i < COUNT; i++)
			signatures[i].sig64[random_next(&draw) % 64] ^=
			    (uint8_t)(1 << random_next(&draw) % 8);
		CU_ASSERT_EQUAL(verdicts_agree(COUNT, COUNT / 4), 0);
	}
}

/* Project Wycheproof's: every kernel gives its verdicts, and so does the library. */
static void
published(void)
{
	const uint32_t count = sizeof(wycheproof_vectors) / sizeof(wycheproof_vectors[0]);
	uint32_t valid = 0, accepted = 0;
	keys_open();
	for (uint32_t i = 0; i < count; i++) {
		struct batch_signature *s = &signatures[0];
		uint8_t point[65] = {4};
		secp256k1_pubkey parsed;
		hex_read(wycheproof_vectors[i].x, point + 1, 32);
		hex_read(wycheproof_vectors[i].y, point + 33, 32);
		hex_read(wycheproof_vectors[i].digest, s->digest32, 32);
		hex_read(wycheproof_vectors[i].r, s->sig64, 32);
		hex_read(wycheproof_vectors[i].s, s->sig64 + 32, 32);
		CU_ASSERT_FATAL(secp256k1_ec_pubkey_parse(library, &parsed, point, sizeof(point)));
		key_place(RELATED, &parsed);
		s->key = RELATED;
		CU_ASSERT_EQUAL(library_verify(s), wycheproof_vectors[i].valid);
		valid += wycheproof_vectors[i].valid;
		accepted += verdicts_agree(1, 1);
	}
	CU_ASSERT(valid > 50 && valid < count);
	CU_ASSERT_EQUAL(accepted, valid);
	key_restore(RELATED);
}

/* r, s and the digest from the list, or random. */
static void
edge_values(void)
{
	uint32_t count = 0;
	keys_open();
	for (uint32_t r = 0; r <= EDGES; r++) {
		for (uint32_t s = 0; s <= EDGES; s++) {
			for (uint32_t z = 0; z <= EDGES && count < COUNT; z++) {
				struct batch_signature *made = &signatures[count];
				made->key = count++ % 2 == 0 ? 0 : RELATED;
				bytes_draw(made->sig64, 64);
				bytes_draw(made->digest32, 32);
				if (r < EDGES)
					hex_read(edges[r], made->sig64, 32);
				if (s < EDGES)
					hex_read(edges[s], made->sig64 + 32, 32);
				if (z < EDGES)
					hex_read(edges[z], made->digest32, 32);
			}
		}
	}
	verdicts_agree(count, count);
}

/* z = -r d: the sum is the point at infinity. */
static void
infinity_draw(struct batch_signature *s)
{
	bytes_draw(s->sig64, 64);
	s->sig64[0] &= 0x7f;
	s->sig64[32] &= 0x3f;
	memcpy(s->digest32, keys[s->key].secret32, 32);
	CU_ASSERT(secp256k1_ec_seckey_tweak_mul(library, s->digest32, s->sig64));
	CU_ASSERT(secp256k1_ec_seckey_negate(library, s->digest32));
}

static void
sums_at_infinity(void)
{
	keys_open();
	for (uint32_t i = 0; i < COUNT; i++) {
		signatures[i].key = i % KEYS;
		infinity_draw(&signatures[i]);
	}
	CU_ASSERT_EQUAL(verdicts_agree(COUNT, COUNT), 0);
}

/*
 * A burst shares its inversions, and a zero in one would spoil all. With the generator as the key,
 * and u1 = u2 or -u2, the rows of both tables add up to equal or opposite points.
 */
static void
bad_among_good(void)
{
	const uint32_t count = COUNT / 4, every = 7, bad = (count + every - 1) / every;
	keys_open();
	for (uint32_t i = 0; i < count; i++) {
		struct batch_signature *s = &signatures[i];
		s->key = i % every == 0 ? i / every % 2 : RELATED + i % FAMILY;
		bytes_draw(s->digest32, 32);
		library_sign(s);
		if (i % every != 0)
			continue;
		if (i % 3 == 0)
			infinity_draw(s);
		else if (i % 3 == 1)
			memcpy(s->digest32, s->sig64, 32);
		else
			memset(s->sig64 + 32, 0, 32);
	}
	CU_ASSERT_EQUAL(verdicts_agree(count, bad), count - bad);
}

/*
 * An x of the sum that is not below n, so that r is x - n: one in 2^128, unless
 * the key is made for it, as (s R - z G) / r.
 */
static void
x_above_the_order(void)
{
	uint32_t accepted = 0, tried = 0;
	keys_open();
	for (uint32_t j = 1; tried < 12; j++) {
		struct batch_signature *s = &signatures[0];
		uint8_t point33[33] = {(uint8_t)(2 + j % 2)}, z[32], one_r[32];
		secp256k1_pubkey sum, base, made;
		hex_read(order, point33 + 1, 32);
		uint32_t carry = j;
		for (int i = 32; carry != 0; i--) {
			carry += point33[i];
			point33[i] = (uint8_t)carry;
			carry >>= 8;
		}
		if (!secp256k1_ec_pubkey_parse(library, &sum, point33, sizeof(point33)))
			continue;
		tried++;
		memset(s, 0, sizeof(*s));
		s->key = RELATED;
		s->sig64[31] = (uint8_t)j;
		bytes_draw(s->sig64 + 32, 32);
		s->sig64[32] &= 0x3f;
		bytes_draw(s->digest32, 32);
		s->digest32[0] &= 0x7f;
		memcpy(z, s->digest32, 32);
		CU_ASSERT(secp256k1_ec_seckey_negate(library, z));
		CU_ASSERT(secp256k1_ec_pubkey_create(library, &base, z));
		CU_ASSERT(secp256k1_ec_pubkey_tweak_mul(library, &sum, s->sig64 + 32));
		const secp256k1_pubkey *parts[] = {&sum, &base};
		CU_ASSERT(secp256k1_ec_pubkey_combine(library, &made, parts, 2));
		scalar_invert32(one_r, s->sig64);
		CU_ASSERT(secp256k1_ec_pubkey_tweak_mul(library, &made, one_r));
		key_place(RELATED, &made);
		accepted += verdicts_agree(1, 1);
	}
	CU_ASSERT_EQUAL(accepted, tried);
	key_restore(RELATED);
}

/* A scalar near a power of two, or the negative of one, or lambda times one; or a random one. */
static void
multiple_draw(uint8_t scalar32[32])
{
	uint64_t kind = random_next(&draw);
	uint32_t bit = (uint32_t)(kind >> 8) % 256;
	uint8_t lambda[32], less[32];
	hex_read(SCALAR_LAMBDA, lambda, 32);
	hex_read(edges[2], less, 32);
	if (kind % 8 == 0) {
		bytes_draw(scalar32, 32);
		return;
	}
	memset(scalar32, 0, 32);
	scalar32[31 - bit / 8] = (uint8_t)(1 << bit % 8);
	if (kind & 16 && bit > 0)
		CU_ASSERT(secp256k1_ec_seckey_tweak_add(library, scalar32, less));
	if (kind & 32)
		CU_ASSERT(secp256k1_ec_seckey_tweak_mul(library, scalar32, lambda));
	if (kind & 64)
		CU_ASSERT(secp256k1_ec_seckey_negate(library, scalar32));
}

/* Signs without a nonce: with u1 and u2 of u1 * G + u2 * Q chosen. False: they do not fit. */
static bool
multiples_sign(struct batch_signature *s, const uint8_t u1[32], const uint8_t u2[32])
{
	uint8_t point33[33];
	size_t size = sizeof(point33);
	secp256k1_pubkey one, two = parsed_keys[s->key], sum;
	const secp256k1_pubkey *parts[] = {&one, &two};
	if (!secp256k1_ec_pubkey_create(library, &one, u1) ||
	    !secp256k1_ec_pubkey_tweak_mul(library, &two, u2) ||
	    !secp256k1_ec_pubkey_combine(library, &sum, parts, 2))
		return false;
	CU_ASSERT(
	    secp256k1_ec_pubkey_serialize(library, point33, &size, &sum, SECP256K1_EC_COMPRESSED));
	/* r is the sum's x, s = r / u2, and the digest u1 s. */
	memcpy(s->sig64, point33 + 1, 32);
	scalar_invert32(s->sig64 + 32, u2);
	CU_ASSERT(secp256k1_ec_seckey_tweak_mul(library, s->sig64 + 32, s->sig64));
	memcpy(s->digest32, u1, 32);
	CU_ASSERT(secp256k1_ec_seckey_tweak_mul(library, s->digest32, s->sig64 + 32));
	if (s->sig64[32] >= 0x80)
		signature_raise(s->sig64);
	return true;
}

/* The windows of both multiples, and the halves of u2, are at their edges. One in four is damaged.
 */
static void
chosen_multiples(void)
{
	keys_open();
	for (rounds_left = rounds(); rounds_left > 0; rounds_left--) {
		for (uint32_t i = 0; i < COUNT; i++) {
			struct batch_signature *s = &signatures[i];
			uint8_t u1[32], u2[32];
			do {
				s->key = (uint32_t)(random_next(&draw) % KEYS);
				multiple_draw(u1);
				multiple_draw(u2);
			} while (!multiples_sign(s, u1, u2));
			s->digest32[31] ^= i % 4 == 0;
		}
		CU_ASSERT_EQUAL(verdicts_agree(COUNT, COUNT / 4), COUNT - COUNT / 4);
	}
}

static int
by_key(const void *a, const void *b)
{
	uint32_t x = ((const struct batch_signature *)a)->key;
	uint32_t y = ((const struct batch_signature *)b)->key;
	return (x > y) - (x < y);
}

static void
same_bytes(void)
{
	keys_open();
	for (rounds_left = rounds(); rounds_left > 0; rounds_left--) {
		signatures_draw(0, KEYS);
		qsort(signatures, COUNT, sizeof(signatures[0]), by_key);
		if (record != NULL)
			batch_write(BATCH_ORDERS, COUNT, 0);
		for (uint32_t k = 0; kernel_at(k) != NULL; k++) {
			struct batch_result result =
			    batch_sign(kernel_at(k), keys, signatures, COUNT, &draw);
			CU_ASSERT_EQUAL(result.wrong, 0);
		}
	}
}

/* Tables are the same bytes, whoever makes them, and are kept once for all that ask. */
static void
tables(void)
{
	static alignas(64) uint64_t made[2][CURVE_TABLE_SIZE(CURVE_KEY_BITS) / 8];
	keys_open();
	for (uint32_t k = 0; kernel_at(k) != NULL; k++) {
		memset(made, 0, sizeof(made));
		CU_ASSERT(kernel_at(k)->table(&keys[9].point, CURVE_KEY_BITS, made[k != 0]));
		CU_ASSERT_EQUAL(memcmp(made[k != 0], keys[9].rows, sizeof(made[0])), 0);
	}
	const uint64_t *again = key_tables_take(&curve_portable, &keys[9].point);
	CU_ASSERT_PTR_EQUAL(again, keys[9].rows);
	key_tables_give(again);
	const uint64_t *taken[KEY_TABLES_MAX];
	uint32_t count = 0;
	for (struct curve_point p = {{0}}; count < KEY_TABLES_MAX; count++) {
		/* Multiples of the generator: the rows of a table are points. */
		memcpy(p.words, keys[10].rows + (size_t)8 * (count + 1), sizeof(p.words));
		taken[count] = key_tables_take(&curve_portable, &p);
		if (taken[count] == NULL)
			break;
	}
	CU_ASSERT_EQUAL(count, KEY_TABLES_MAX - KEYS);
	while (count > 0)
		key_tables_give(taken[--count]);
}

static const struct unit_story stories[] = {
    {"published signatures", published},
    {"random and damaged signatures", random_and_damaged},
    {"wrong keys and high s", wrong_keys_and_high_s},
    {"keys that are related to the generator", related_keys},
    {"r, s and digests at their edges", edge_values},
    {"sums at infinity", sums_at_infinity},
    {"bad signatures among good ones", bad_among_good},
    {"an x above the order", x_above_the_order},
    {"chosen multiples of both points", chosen_multiples},
    {"signatures are the library's bytes", same_bytes},
    {"tables", tables},
};

int
main(void)
{
	static const struct batch end = {.kind = BATCH_END};
	const char *path = getenv("OSKR_CURVE_RECORD");
	if (path != NULL && (record = fopen(path, "w")) == NULL) {
		fprintf(stderr, "crypto_curve: cannot write '%s' (OSKR_CURVE_RECORD)\n", path);
		return 2;
	}
	if (record == NULL && kernel_at(0) == NULL) {
		fprintf(stderr, "crypto_curve: this CPU has no kernel of the name wanted\n");
		return 2;
	}
	int status = unit_run("crypto_curve", stories, sizeof(stories) / sizeof(stories[0]));
	if (record != NULL && (fwrite(&end, sizeof(end), 1, record) != 1 || fclose(record) != 0)) {
		fprintf(stderr, "crypto_curve: '%s' could not be written\n", path);
		return 2;
	}
	return status;
}
