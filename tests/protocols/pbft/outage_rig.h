/* SPDX-License-Identifier: Apache-2.0 */
/* What the outage scenarios of PBFT, HotStuff and Zyzzyva share. */
#ifndef OSKR_TESTS_PROTOCOLS_PBFT_OUTAGE_RIG_H
#define OSKR_TESTS_PROTOCOLS_PBFT_OUTAGE_RIG_H

#include "tests/support/scenario_rig.h"

#define K UINT64_C(4)

#define POWER_CUT(who, span_ns) \
	.act = SCENARIO_FAULT, .fault = {.kind = FAULT_POWER, .from = (who), .end_ns = (span_ns)}
#define CRASH_FOR_GOOD(who) \
	.act = SCENARIO_FAULT, .lasting = true, .fault = {.kind = FAULT_CRASH, .from = (who)}

/* Runs the scenario with disks, one request per batch and a checkpoint every K. */
static inline void
outage_tell(struct scenario *s, uint64_t seeds_count)
{
	struct sim_report report;
	s->disk = true;
	s->batch = 1;
	s->settings.checkpoint_interval = K;
	s->answered_ns = 10000 * MS;
	for (uint64_t seed = 1; seed <= seeds_count; seed++) {
		scenario_run(s, seed, getenv("OSKR_SCENARIO") != NULL ? stdout : NULL, &report);
		CU_ASSERT_FALSE(report.failed);
		if (report.failed)
			printf("\n    %s, seed %lu: %s\n", s->mode, (unsigned long)seed,
			    report.violation);
	}
}

static inline bool
disks_make_fast(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->replicas_count; i++)
		sim->nodes[i].disk->options.latency_ns = MS / 10;
	return true;
}

#endif
