/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Workloads of the simulator: a mix of all key-value operations on few keys,
 * with values that nobody else writes, and a listener that stands before any
 * workload and tells the oracle what is asked and answered. One thread.
 */
#ifndef OSKR_TESTS_SIM_MIX_H
#define OSKR_TESTS_SIM_MIX_H

#include "oracle.h"

struct mix_config {
	uint64_t seed;
	uint16_t slot_first;
	uint32_t slots_count;
	uint32_t keys_count;
	bool toggles;		 /* one key is put, deleted and often read, so that results recur */
	uint32_t value_size_max; /* bytes */
	uint32_t result_size_max;
};

struct workload *mix_open(const struct mix_config *config);

/* Takes over `inner`. */
struct workload *listener_open(struct oracle *oracle, struct workload *inner);

/* mix_store.c: transactions of the store, for listener_open(). All clients share `shared_seen`. */
struct workload *mix_store_open(const struct mix_config *config, uint64_t *shared_seen);

#endif
