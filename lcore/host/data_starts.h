/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps oskr-cluster from running on replica subdirectories that were copied at different times.
 * An old copy has forgotten its votes, so the replicas could diverge. Each subdirectory has a
 * counter, which a start raises by two, in two rounds: a crash leaves the counters at most one
 * apart, and an old copy is at least two behind. Processes use engine/net/roster.h instead.
 * Start only, main lcore.
 */
#ifndef OSKR_LCORE_DATA_STARTS_H
#define OSKR_LCORE_DATA_STARTS_H

#include "engine/base/replica_set.h"
#include "lcore/host/data.h"

/*
 * Compares the counters of the replicas that are not in the mask `lost`, and gives the lowest.
 * Changes nothing. False with one line in `error` (DATA_ERROR_SIZE).
 */
bool data_starts_agree(
    const char *folder, uint32_t replicas_count, replica_set lost, uint64_t *lowest, char *error);

/* Records this start, before any replica runs. False with one line in `error`. */
bool data_starts_raise(const char *folder, uint32_t replicas_count, uint64_t lowest, char *error);

#endif
