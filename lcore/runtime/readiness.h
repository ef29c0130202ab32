/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Saves the system calls that would find a descriptor empty. After a sleep its reader asks only if
 * ppoll() has reported it, and while the lcore stays busy, at intervals. The sleeper's lcore.
 */
#ifndef OSKR_LCORE_READINESS_H
#define OSKR_LCORE_READINESS_H

#include <rte_cycles.h>

/* Zero: no sleeper vouches for the descriptor, so it is read in every round. */
struct readiness {
	uint64_t rest_cycles;
	uint64_t due_tsc;
};

static inline bool
readiness_rests(const struct readiness *r)
{
	return r->due_tsc != 0 && rte_rdtsc() < r->due_tsc;
}

static inline void
readiness_drained(struct readiness *r)
{
	r->due_tsc = r->rest_cycles != 0 ? rte_rdtsc() + r->rest_cycles : 0;
}

#endif
