/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The conformance suite: faults that every registered protocol must survive. A case drives the
 * simulator up to the moment at which a quorum is connected; all oracles and the service bound
 * (sim_service.c) judge the rest. Cases name no protocol. One thread.
 */
#ifndef OSKR_TESTS_SIM_CONFORMANCE_H
#define OSKR_TESTS_SIM_CONFORMANCE_H

#include "sim.h"

enum conformance_flags {
	CONFORMANCE_DISK = 1 << 0,	/* always with disks; otherwise odd variants have them */
	CONFORMANCE_SINGLE = 1 << 1,	/* also applies to a lone server */
	CONFORMANCE_SEQUENCED = 1 << 2, /* only applies to modes with a sequencer */
	CONFORMANCE_AMNESIA = 1 << 3,	/* only applies where a replica may lose its memory */
	CONFORMANCE_TIMED = 1 << 4,	/* clients ask for the agreed time */
	CONFORMANCE_POINTS = 1 << 5,	/* repeated with the fault at each point of the run */
	CONFORMANCE_SPEED = 1 << 6,	/* measures latency, with the default checkpoint interval */
	CONFORMANCE_LARGE = 1 << 7,	/* operations take hundreds of frames */
	CONFORMANCE_BYZANTINE = 1 << 8, /* only applies where replicas may lie */
	CONFORMANCE_GRID = 1 << 9,	/* points select options and the size of the fault */
	CONFORMANCE_RETRIES = 1 << 10,	/* behind a sequencer, the log has room for many retries */
	CONFORMANCE_CROWD = 1 << 11,	/* many clients and a wide window; crash faults only */
};

struct conformance_case {
	const char *name;
	void (*drive)(struct sim *sim);
	uint32_t variants_count;
	uint32_t flags;
};

struct conformance_run {
	const struct conformance_case *what;
	const char *mode;
	uint64_t variant;
	uint64_t point; /* from 1 */
	uint64_t seed;
	uint64_t grace; /* as in struct sim_config */
	FILE *trace;	/* NULL: none */
};

/* NULL beyond the last case. */
const struct conformance_case *conformance_at(uint32_t index);
bool conformance_applies(const struct conformance_case *c, const struct sim_protocol *protocol);
/* Returns whether the run reached its point. The report says whether it failed. */
bool conformance_run(const struct conformance_run *run, struct sim_report *report);

#endif
