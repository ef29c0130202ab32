/* SPDX-License-Identifier: Apache-2.0 */
/* See account.h. */
#include "perf/testbed/account.h"

#include <math.h>

#include "crypto/prover.h"

enum { SHA_BLOCK_SIZE = 64, SHA_PADDING_SIZE_MIN = 9 };

static void
crypto_charge(struct account *a, double ns)
{
	a->elapsed_ns += ns;
	a->totals.cpu_ns += ns;
	a->totals.crypto_ns += ns;
}

/* The time of `units` of work that `count` jobs share, the table being for one unit a job. */
static double
units_time(const struct costs_table *table, uint32_t count, double units)
{
	return count > 0 ? costs_of_burst(table, count) / count * units : 0;
}

/* Lanes fall idle as the shorter jobs end, so a long job is finished alone. */
static double
further_blocks_time(const struct costs_table *table, const struct digest_job *jobs, uint32_t count)
{
	double ns = 0;
	for (uint32_t done = 0;;) {
		uint32_t busy_count = 0;
		uint32_t next = UINT32_MAX;
		for (uint32_t i = 0; i < count; i++) {
			uint32_t further =
			    (jobs[i].size + SHA_PADDING_SIZE_MIN - 1) / SHA_BLOCK_SIZE;
			busy_count += further > done;
			next = further > done && further < next ? further : next;
		}
		if (busy_count == 0)
			return ns;
		ns += costs_of_burst(table, busy_count) * (next - done);
		done = next;
	}
}

static void
digest(void *context, const struct digest_job *jobs, uint32_t count)
{
	struct account *a = context;
	const struct costs_table *tables = a->costs->primitives;
	for (uint32_t i = 0; i < count; i++)
		a->totals.amounts[USAGE_HASHED_BYTES] += jobs[i].size;
	a->totals.amounts[USAGE_DIGESTS] += count;
	account_charge(a, COST_DIGEST, count);
	crypto_charge(a, costs_of_burst(&tables[COSTS_DIGEST], count) +
			     further_blocks_time(&tables[COSTS_DIGEST_BLOCK], jobs, count));
	a->toy.digest(a->toy.context, jobs, count);
}

static bool
is_counter_key(const struct crypto *c, const struct cmac_key *key)
{
	return (uintptr_t)key - (uintptr_t)c->keys_counter < c->replicas_count * sizeof(*key);
}

static void
mac(void *context, const struct mac_job *jobs, uint32_t count)
{
	struct account *a = context;
	const struct costs_table *tables = a->costs->primitives;
	uint32_t long_count = 0;
	uint32_t long_size = 0;
	uint64_t counter_ns = 0;
	for (uint32_t i = 0; i < count; i++) {
		bool is_long = jobs[i].size > sizeof(struct message_header);
		long_count += is_long;
		long_size += is_long ? jobs[i].size : 0;
		counter_ns += is_counter_key(a->crypto, jobs[i].key) ? a->counter_cost_ns : 0;
	}
	a->totals.amounts[USAGE_MACS] += count;
	double long_units = (double)long_size / COSTS_MAC_LONG_SIZE;
	crypto_charge(a, costs_of_burst(&tables[COSTS_MAC], count - long_count) +
			     units_time(&tables[COSTS_MAC_LONG], long_count, long_units) +
			     (double)counter_ns);
	a->toy.mac(a->toy.context, jobs, count);
}

static void
sign(void *context, const struct sign_job *jobs, uint32_t count)
{
	struct account *a = context;
	a->totals.amounts[USAGE_SIGNATURES] += count;
	account_charge(a, COST_SIGNATURE, count);
	account_charge(a, COST_SIGNATURE_CALL, count > 0);
	crypto_charge(a, costs_of_burst(&a->way->sign, count));
	a->toy.sign(a->toy.context, jobs, count);
}

static void
verify(void *context, struct verify_job *jobs, uint32_t count)
{
	struct account *a = context;
	a->totals.amounts[USAGE_VERIFICATIONS] += count;
	account_charge(a, COST_SIGNATURE, count);
	account_charge(a, COST_SIGNATURE_CALL, count > 0);
	crypto_charge(a, costs_of_burst(&a->way->verify, count));
	a->toy.verify(a->toy.context, jobs, count);
}

/*
 * As lcore/runtime/helpers.c: whichever core is free first takes the next job, and the caller
 * waits for the last. The account's clock is moved to each job's start while the job runs.
 */
static struct crypto_help
share(void *self, void (*job)(void *context, uint32_t i), void *context, uint32_t count)
{
	struct account *a = self;
	uint64_t *free_ns = a->helpers->free_ns;
	double handoff_ns = a->costs->ns[COST_HANDOFF];
	double invited_ns = a->elapsed_ns + handoff_ns;
	double own_ns = a->elapsed_ns;
	double end_ns = own_ns;
	double ahead_ns = a->totals.cpu_ns - a->elapsed_ns;
	struct crypto_help help = {0};
	for (uint32_t i = 0; i < count; i++) {
		uint32_t first = 0;
		for (uint32_t k = 1; k < a->helpers->count; k++)
			first = free_ns[k] < free_ns[first] ? k : first;
		double helper_ns = fmax(invited_ns, (double)free_ns[first] - (double)a->begin_ns);
		bool helped = helper_ns < own_ns;
		a->elapsed_ns = helped ? helper_ns : own_ns;
		job(context, i);
		if (helped)
			free_ns[first] = account_now_ns(a);
		else
			own_ns = a->elapsed_ns;
		end_ns = fmax(end_ns, a->elapsed_ns + (helped ? handoff_ns : 0));
		help.jobs += helped;
	}
	a->elapsed_ns = end_ns;
	a->totals.saved_ns += a->totals.cpu_ns - end_ns - ahead_ns;
	return help;
}

double
account_cold(const struct account *a, uint64_t since_size)
{
	double cache_size = a->costs->cache_size;
	return cache_size > 0 ? -expm1(-(double)since_size / cache_size) : 0;
}

bool
account_open_crypto(struct account *a, const struct crypto_config *config, char *error)
{
	struct crypto_config own = *config;
	check(config->counter_cost_ns == 0); /* the prover would spin for it in real time */
	a->team = (struct crypto_team){a, 1 + a->helpers->count, share};
	own.team = a->helpers->count > 0 ? &a->team : NULL;
	a->crypto = crypto_toy.open(&own, error);
	if (a->crypto == NULL)
		return false;
	a->toy = a->crypto->backend;
	a->crypto->backend = (struct crypto_backend){
	    a, digest, mac, sign, verify, a->way->share, a->way->share_max, digest};
	/* The Merkle trees hold a copy of the backend. */
	merkle_close(a->crypto->merkle);
	return prover_open_merkle(a->crypto, error) == 0;
}
