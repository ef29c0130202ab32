/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the ways to sign and to verify are worth: a burst by each, and one signature
 * by libsecp256k1, in turns. `times` is how many signatures they make in the time
 * of one of the library's: the median of the pairs' ratios, which holds where the
 * machine's speed drifts.
 */
#include <rte_cycles.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/key_tables.h"
#include "crypto/signer.h"
#include "lcore/host/signals.h"
#include "perf/bench.h"

enum {
	BURST_MAX = 64,
	PAIRS_MAX = 4001,
	KEYS = 4,
};

static const uint32_t bursts[] = {1, 4, 8, 64};
static const enum crypto_signatures paths[] = {
    CRYPTO_SIGNATURES_AVX512, CRYPTO_SIGNATURES_AVX2, CRYPTO_SIGNATURES_PORTABLE};

struct race {
	struct signer signer;
	uint32_t burst;
	uint8_t digests32[BURST_MAX][32];
	uint8_t sigs64[BURST_MAX][64];
	struct sign_job sign[BURST_MAX];
	struct verify_job verify[BURST_MAX];
};

static void
race_sign(struct race *r)
{
	signer_sign(&r->signer, r->sign, r->burst);
}

static void
race_verify(struct race *r)
{
	signer_verify(&r->signer, r->verify, r->burst);
}

static void
library_sign(const struct race *r)
{
	uint8_t sig64[64];
	ecdsa_sign(&r->signer.ecdsa, r->digests32[0], sig64);
}

static void
library_verify(const struct race *r)
{
	const struct signer_key *key = &r->signer.keys[r->verify[0].node];
	check(ecdsa_verify(&r->signer.ecdsa, &key->parsed, r->digests32[0], r->sigs64[0]));
}

static const struct job {
	const char *name;
	void (*run)(struct race *r);
	void (*library)(const struct race *r);
	bool known; /* keys have tables */
} jobs[] = {
    {"verify, key known", race_verify, library_verify, true},
    {"verify, any key", race_verify, library_verify, false},
    {"sign", race_sign, library_sign, true},
};

/* Keys that the burst takes in turn. Without tables: as of nodes beyond KEY_TABLES_MAX. */
static int
race_open(struct race *r, enum crypto_signatures path, bool known)
{
	uint8_t secret32[CRYPTO_SECRET_SIZE] = {1, 2, 3};
	uint8_t public33[KEYS][CRYPTO_PUBLIC_SIZE];
	for (uint32_t i = 0; i < KEYS; i++) {
		struct ecdsa other;
		secret32[9] = (uint8_t)i;
		if (ecdsa_open(&other, secret32) != 0)
			return -1;
		ecdsa_own_public(&other, public33[i]);
		for (uint32_t j = i; j < BURST_MAX; j += KEYS) {
			memset(r->digests32[j], (int)j + 1, sizeof(r->digests32[j]));
			ecdsa_sign(&other, r->digests32[j], r->sigs64[j]);
			r->sign[j] = (struct sign_job){r->digests32[j], r->sigs64[j]};
			r->verify[j] = (struct verify_job){r->digests32[j], r->sigs64[j], i, false};
		}
		ecdsa_close(&other);
	}
	if (signer_open(&r->signer, secret32, KEYS, path) != 0)
		return -1;
	for (uint32_t i = 0; i < KEYS; i++) {
		check(signer_key_set(&r->signer, i, public33[i]));
		if (!known) {
			key_tables_give(r->signer.keys[i].rows);
			r->signer.keys[i].rows = NULL;
		}
	}
	return 0;
}

static int
race_run(const struct bench_settings *s, enum crypto_signatures path, const struct job *job,
    struct race *r)
{
	static double ratios[PAIRS_MAX];
	static double cycles[PAIRS_MAX];
	uint64_t end = rte_rdtsc() + (uint64_t)(s->seconds * (double)rte_get_tsc_hz());
	uint32_t pairs = 0;
	while (pairs < PAIRS_MAX - 1 && (pairs < 3 || rte_rdtsc() < end)) {
		uint64_t begin = rte_rdtsc();
		job->run(r);
		uint64_t middle = rte_rdtsc();
		job->library(r);
		uint64_t last = rte_rdtsc();
		cycles[pairs] = (double)(middle - begin) / r->burst;
		ratios[pairs] = (double)(last - middle) / cycles[pairs];
		pairs++;
		if (signals_received() != 0)
			return -1;
	}
	pairs -= pairs % 2 == 0;
	bench_begin("signatures");
	bench_text("path", crypto_signatures_name(path));
	bench_text("job", job->name);
	bench_integer("burst", r->burst);
	bench_rate(bench_median(cycles, pairs) * 1e9 / (double)rte_get_tsc_hz());
	bench_decimal("times", bench_median(ratios, pairs));
	bench_end();
	return 0;
}

int
bench_signatures(const struct bench_settings *s)
{
	static struct race race;
	int result = 0;
	for (uint32_t p = 0; p < sizeof(paths) / sizeof(paths[0]) && result == 0; p++) {
		if (!crypto_signatures_run(paths[p]))
			continue;
		for (uint32_t j = 0; j < sizeof(jobs) / sizeof(jobs[0]) && result == 0; j++) {
			if (race_open(&race, paths[p], jobs[j].known) != 0) {
				fprintf(stderr, "bench: signatures: no memory or randomness\n");
				return -1;
			}
			for (uint32_t i = 0; i < sizeof(bursts) / sizeof(bursts[0]); i++) {
				race.burst = bursts[i];
				result |= race_run(s, paths[p], &jobs[j], &race);
			}
			signer_close(&race.signer);
		}
	}
	return result;
}
