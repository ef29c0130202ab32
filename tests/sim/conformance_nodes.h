/* SPDX-License-Identifier: Apache-2.0 */
/* The groups of nodes that conformance cases aim faults at, as masks. One thread. */
#ifndef OSKR_TESTS_SIM_CONFORMANCE_NODES_H
#define OSKR_TESTS_SIM_CONFORMANCE_NODES_H

#include "sim.h"

static inline replica_set
bit(uint32_t node)
{
	return replica_bit(node);
}

static inline replica_set
replicas(const struct sim *sim)
{
	return bit(sim->replicas_count) - 1;
}

static inline replica_set
clients(const struct sim *sim)
{
	return (bit(sim->clients_count) - 1) << sim->replicas_count;
}

static inline replica_set
everybody(const struct sim *sim)
{
	return bit(sim->nodes_count) - 1;
}

static inline replica_set
sequencers(const struct sim *sim)
{
	return everybody(sim) & ~replicas(sim) & ~clients(sim);
}

/* The replica that leads last. */
static inline replica_set
backup(const struct sim *sim)
{
	return bit((sim_leader(sim) + sim->replicas_count - 1u) % sim->replicas_count);
}

#endif
