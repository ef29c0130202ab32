/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Scenarios of replicas with a disk that need several steps: unit_scenarios_disk.c tells them of
 * all modes, and the suites of mutants with the rule broken that each is about. One thread.
 */
#ifndef OSKR_TESTS_DISK_SCRIPTS_H
#define OSKR_TESTS_DISK_SCRIPTS_H

#include "tests/support/scenario_rig.h"

#include "engine/node/replica.h"
#include "protocols/common/wire.h"

/* ---- A journal that fills up ------------------------------------------------------------------
 */

/* As if half of it were used. */
static inline bool
journals_are_full(struct sim *sim)
{
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		sim->nodes[i].replica->archive.retention.requested = true;
	return true;
}

/* What each stands by has been written again, and all that was before is gone. */
static inline bool
journals_are_anew(struct sim *sim)
{
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		const struct retention *r = &sim->nodes[i].replica->archive.retention;
		if (r->requested || r->phase != RETENTION_IDLE)
			return false;
	}
	return true;
}

static const struct scenario written_anew_scenario = {
    .id = "written anew",
    .story = "no checkpoint is stable, the journals fill up, and then the power is cut",
    .disk = true,
    .rules =
	{
	    {.type = BFT_CHECKPOINT, .until = 4, .act = SCENARIO_DROP, .optional = true},
	    {.at_ns = 30 * MS, .when = journals_are_full, .act = SCENARIO_COUNT},
	    {.after = 2, .when = journals_are_anew, .act = SCENARIO_COUNT},
	    {.type = SCENARIO_PROPOSAL,
		.after = 3,
		.nth = 12,
		.times = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = REPLICAS, .end_ns = MS}},
	},
};

/* ---- A primary that does not know what it proposed ---------------------------------------- */

/* Nothing of what it writes from now on is on disk when its power is cut. */
static inline bool
first_is_slow(struct sim *sim)
{
	sim->nodes[0].disk->options.latency_ns = 100 * MS;
	return true;
}

/* It hears of clients before others can tell it what it has proposed. */
static inline bool
is_no_request(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->type != MESSAGE_REQUEST;
}

static const struct scenario unwritten_scenario = {
    .id = "unwritten",
    .story = "a primary loses its power before its proposal is on its own disk",
    .disk = true,
    .rules =
	{
	    {.at_ns = 300 * MS, .when = first_is_slow, .act = SCENARIO_COUNT},
	    {.type = SCENARIO_PROPOSAL,
		.from = R(0),
		.after = 1,
		.times = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(0), .end_ns = MS}},
	    {.to = R(0), .after = 2, .until = 4, .like = is_no_request, .act = SCENARIO_DROP},
	    {.type = SCENARIO_PROPOSAL,
		.from = R(0),
		.view = SCENARIO_IS(0),
		.after = 3,
		.act = SCENARIO_COUNT,
		.optional = true},
	},
};

/* The same in a mode of one's own. */
static inline struct scenario
told_of(const struct scenario *scenario, const char *mode)
{
	struct scenario s = *scenario;
	s.mode = mode;
	return s;
}

#endif
