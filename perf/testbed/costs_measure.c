/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Times the primitives under the real prover, for each burst size of a costs table. The clock is
 * the thread's CPU time, so other programs disturb little. See costs.h.
 */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "crypto/keys.h"
#include "crypto/prover.h"
#include "engine/base/random.h"
#include "engine/base/systime.h"
#include "perf/testbed/costs.h"

enum {
	SIGNERS_COUNT = 4,
	JOBS_COUNT = 1024, /* different inputs, so that signature tables do not stay in the cache */
	LONG_SIZE = 1024,
	LONG_BLOCKS_MORE = LONG_SIZE / 64, /* than a digest of one block has */
	ROUNDS_COUNT = 7,		   /* the median counts */
	ROUND_NS = 1000 * 1000,
	ERROR_SIZE = 256,
	CACHE_SIZE_USUAL = 1 << 20, /* where the C library does not know it */
};

enum work { WORK_MAC, WORK_MAC_LONG, WORK_DIGEST, WORK_DIGEST_LONG, WORK_SIGN, WORK_VERIFY };

struct bench {
	struct crypto *nodes[SIGNERS_COUNT]; /* the first is timed */
	uint32_t next;			     /* the job that the next call begins with */
	uint8_t data[JOBS_COUNT * DIGEST_SIZE + LONG_SIZE];
	uint8_t signatures[JOBS_COUNT][SIGNATURE_SIZE];
	uint8_t output[JOBS_COUNT][SIGNATURE_SIZE];
	struct mac_job macs[2][JOBS_COUNT];	  /* short and long */
	struct digest_job digests[2][JOBS_COUNT]; /* short and long */
	struct sign_job signs[JOBS_COUNT];
	struct verify_job verifies[JOBS_COUNT];
};

static void
jobs_make(struct bench *b)
{
	struct random random;
	random_init(&random, 1, 0);
	for (size_t i = 0; i < sizeof(b->data); i++)
		b->data[i] = (uint8_t)random_next(&random);
	for (uint32_t i = 0; i < JOBS_COUNT; i++) {
		const uint8_t *data = b->data + (size_t)i * DIGEST_SIZE;
		uint32_t node = i % SIGNERS_COUNT;
		const struct cmac_key *key = &b->nodes[0]->keys_out[node];
		const struct crypto_backend *signer = &b->nodes[node]->backend;
		uint8_t *out = b->output[i];
		b->macs[0][i] = (struct mac_job){data, key, out, sizeof(struct message_header)};
		b->macs[1][i] = (struct mac_job){data, key, out, COSTS_MAC_LONG_SIZE};
		b->digests[0][i] = (struct digest_job){data, DIGEST_SIZE, out};
		b->digests[1][i] = (struct digest_job){data, LONG_SIZE, out};
		b->signs[i] = (struct sign_job){data, out};
		b->verifies[i] = (struct verify_job){data, b->signatures[i], node, false};
		signer->sign(signer->context, &(struct sign_job){data, b->signatures[i]}, 1);
	}
}

static void
bench_close(struct bench *b)
{
	for (uint32_t i = 0; i < SIGNERS_COUNT; i++) {
		crypto_real.close(b->nodes[i]);
		b->nodes[i] = NULL;
	}
}

static bool
bench_open(struct bench *b, enum crypto_signatures way, char *error)
{
	struct key_pair pairs[SIGNERS_COUNT];
	uint8_t keys[SIGNERS_COUNT][CRYPTO_PUBLIC_SIZE];
	for (uint32_t i = 0; i < SIGNERS_COUNT; i++) {
		keys_generate_seeded(&pairs[i], 1, i);
		memcpy(keys[i], pairs[i].public33, CRYPTO_PUBLIC_SIZE);
	}
	for (uint32_t i = 0; i < SIGNERS_COUNT; i++) {
		struct crypto_config config = {
		    .replicas_count = SIGNERS_COUNT,
		    .self = (uint16_t)i,
		    .public_keys = (const uint8_t(*)[CRYPTO_PUBLIC_SIZE])keys,
		    .signatures = way,
		};
		memcpy(config.secret, pairs[i].secret, sizeof(config.secret));
		b->nodes[i] = crypto_real.open(&config, error);
		if (b->nodes[i] == NULL)
			return false;
	}
	jobs_make(b);
	return true;
}

static void
call(struct bench *b, enum work work, uint32_t count)
{
	const struct crypto_backend *real = &b->nodes[0]->backend;
	uint32_t at = b->next + count <= JOBS_COUNT ? b->next : 0;
	b->next = at + count;
	if (work == WORK_MAC || work == WORK_MAC_LONG) {
		real->mac(real->context, &b->macs[work == WORK_MAC_LONG][at], count);
	} else if (work == WORK_DIGEST || work == WORK_DIGEST_LONG) {
		real->digest(real->context, &b->digests[work == WORK_DIGEST_LONG][at], count);
	} else if (work == WORK_SIGN) {
		real->sign(real->context, &b->signs[at], count);
	} else {
		real->verify(real->context, &b->verifies[at], count);
		check(b->verifies[at].holds);
	}
}

/* The clock is a system call: it is read after ever longer series of calls. */
static double
round_time(struct bench *b, enum work work, uint32_t count)
{
	double begin_ns = (double)systime_ns(CLOCK_THREAD_CPUTIME_ID);
	double spent_ns = 0;
	uint32_t calls = 0;
	while (spent_ns < ROUND_NS) {
		for (uint32_t end = 2 * calls + 1; calls < end; calls++)
			call(b, work, count);
		spent_ns = (double)systime_ns(CLOCK_THREAD_CPUTIME_ID) - begin_ns;
	}
	return spent_ns / calls;
}

static int
compare(const void *a, const void *b)
{
	double x = *(const double *)a;
	double y = *(const double *)b;
	return (x > y) - (x < y);
}

static struct costs_table
table_measure(struct bench *b, enum work work)
{
	double rounds[COSTS_BURSTS_COUNT][ROUNDS_COUNT];
	struct costs_table table;
	for (uint32_t round = 0; round < ROUNDS_COUNT; round++) {
		for (uint32_t i = 0; i < COSTS_BURSTS_COUNT; i++)
			rounds[i][round] = round_time(b, work, costs_bursts[i]);
	}
	for (uint32_t i = 0; i < COSTS_BURSTS_COUNT; i++) {
		qsort(rounds[i], ROUNDS_COUNT, sizeof(double), compare);
		table.ns[i] = rounds[i][ROUNDS_COUNT / 2];
	}
	return table;
}

static void
table_write(json_t *object, const char *key, struct costs_table table)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < COSTS_BURSTS_COUNT; i++)
		json_array_append_new(list, json_integer(llround(table.ns[i])));
	json_object_set_new(object, key, list);
}

static json_t *
symmetric_measure(struct bench *b)
{
	const char *const *names = costs_primitive_names;
	json_t *object = json_object();
	struct costs_table first = table_measure(b, WORK_DIGEST);
	struct costs_table further = table_measure(b, WORK_DIGEST_LONG);
	for (uint32_t i = 0; i < COSTS_BURSTS_COUNT; i++)
		further.ns[i] = fmax(further.ns[i] - first.ns[i], 0) / LONG_BLOCKS_MORE;
	table_write(object, names[COSTS_MAC], table_measure(b, WORK_MAC));
	table_write(object, names[COSTS_MAC_LONG], table_measure(b, WORK_MAC_LONG));
	table_write(object, names[COSTS_DIGEST], first);
	table_write(object, names[COSTS_DIGEST_BLOCK], further);
	return object;
}

static json_t *
way_measure(struct bench *b)
{
	const struct crypto_backend *real = &b->nodes[0]->backend;
	json_t *object =
	    json_pack("{sisi}", "share", (int)real->share, "share_max", (int)real->share_max);
	table_write(object, "sign", table_measure(b, WORK_SIGN));
	table_write(object, "verify", table_measure(b, WORK_VERIFY));
	return object;
}

json_t *
costs_measure_crypto(struct config_error *error)
{
	static struct bench bench;
	char cause[ERROR_SIZE];
	json_t *ways = json_object();
	json_int_t cache_size = sysconf(_SC_LEVEL2_CACHE_SIZE);
	json_t *root = json_pack("{sIssso}", "cache_bytes",
	    cache_size > 0 ? cache_size : CACHE_SIZE_USUAL, "signatures_auto",
	    crypto_signatures_name(CRYPTO_SIGNATURES_AUTO), "signatures", ways);
	for (uint32_t i = CRYPTO_SIGNATURES_AUTO + 1; i < COSTS_WAYS_COUNT; i++) {
		enum crypto_signatures way = (enum crypto_signatures)i;
		if (!crypto_signatures_run(way))
			continue;
		if (!bench_open(&bench, way, cause)) {
			config_error_set(error, 0, "%s", cause);
			bench_close(&bench);
			json_decref(root);
			return NULL;
		}
		if (json_object_get(root, "symmetric") == NULL)
			json_object_set_new(root, "symmetric", symmetric_measure(&bench));
		json_object_set_new(ways, costs_way_names[way], way_measure(&bench));
		bench_close(&bench);
	}
	return root;
}
