/* SPDX-License-Identifier: Apache-2.0 */
/* The totals that oskr-sim prints after a series of runs. One thread. */
#ifndef OSKR_TESTS_SIM_CAMPAIGN_H
#define OSKR_TESTS_SIM_CAMPAIGN_H

#include "sim.h"

/* Zero at first. */
struct campaign {
	uint64_t runs;
	uint64_t failures;
	uint64_t undecided;
	uint64_t events;
	uint64_t bursts;
	uint64_t delivered;
	uint64_t operations;
	uint64_t virtual_ns;
	uint64_t flight_peak;
	uint64_t views_max;  /* view changes after the horizon, in the worst run */
	uint64_t settled_ns; /* time to answer everything after it, in the worst run */
	uint64_t faults[FAULT_KINDS_COUNT];
	uint64_t epochs[EPOCHS_COUNTS];
	double seconds;
	double cpu_seconds;
};

void campaign_add(struct campaign *all, const struct sim_report *r);
/* Writes to standard output. The caller has set `seconds` and `cpu_seconds`. */
void campaign_print(const struct campaign *all);

#endif
