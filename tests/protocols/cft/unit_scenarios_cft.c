/* SPDX-License-Identifier: Apache-2.0 */
/* Scenarios that several crash-tolerant modes share. Three replicas and two client nodes. */
#include "tests/support/scenario_rig.h"

#include "protocols/cft/viewstamped/wire.h"

#define SEQUENCER (1ull << 5)

static bool
some_answers(struct sim *sim)
{
	return sim->oracle.answered >= 1;
}

/* Nodes that start from now on have --batch 1 and --stamp-batch 1, and the same sizes. */
static bool
batch_is_lowered(struct sim *sim)
{
	if (sim->oracle.answered < 60)
		return false;
	sim->plan.protocol.batch_count_max = 1;
	return true;
}

/* A store's manifest allows it: the size of its batches follows from the largest request. */
static const struct scenario batch_lowered_scenario = {
    .id = "batch lowered",
    .story = "all restart with smaller batches, and a replica that lacks old ones is needed",
    .clients = 24,
    .batch = 8,
    .operations = 120,
    .disk = true,
    .horizon_ns = 500 * MS,
    .answered_ns = 2000 * MS,
    .settings = {.checkpoint_interval = 256, .view_timeout_ns = 50 * MS},
    .lost = R(0),
    .rules =
	{
	    {.to = R(2), .until = 2, .act = SCENARIO_DROP},
	    {.when = batch_is_lowered,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(0) | R(1) | R(2), .end_ns = 10 * MS}},
	    {.from = R(0), .after = 2, .lasting = true, .act = SCENARIO_DROP},
	},
};

static void
batch_lowered(void)
{
	struct scenario s = batch_lowered_scenario;
	s.mode = "vr";
	scenario_tell(&s);
	s.mode = "raft";
	scenario_tell(&s);
	s.mode = "nopaxos";
	s.stamp_batch = 8;
	/* Requests pile up, and are numbered together. */
	s.rules[3] = (struct scenario_rule){.when = some_answers,
	    .act = SCENARIO_FAULT,
	    .fault = {.kind = FAULT_PAUSE, .from = SEQUENCER, .end_ns = 10 * MS}};
	scenario_tell(&s);
}

/* The simulator's journal has room for a few entries, as a product's has for a few large ones. */
static const struct scenario journal_full_scenario = {
    .id = "journal full",
    .story = "a view's log fills the journal's buffers, and a write takes three timeouts or more",
    .clients = 24,
    .operations = 40,
    .disk = true,
    .horizon_ns = 100 * MS,
    .answered_ns = 2000 * MS,
    .views_max = 100,
    .timeouts_max = 1000,
    .settings = {.checkpoint_interval = 128, .view_timeout_ns = 2 * MS},
    .lost = R(0),
    .rules =
	{
	    {.when = some_answers,
		.lasting = true,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_SLOW_DISK, .from = R(1) | R(2), .amount = 6 * MS}},
	    {.after = 1,
		.lasting = true,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(0)}},
	},
};

static void
journal_full(void)
{
	struct scenario s = journal_full_scenario;
	s.mode = "nopaxos";
	scenario_tell(&s);
	s.mode = "specpaxos";
	scenario_tell(&s);
}

static bool
many_answers(struct sim *sim)
{
	return sim->oracle.answered >= 100;
}

/* Otherwise its instance stays behind, and holds up a sibling that this replica leads. */
static void
backup_tells_deposed_primary(void)
{
	const struct scenario s = {.id = "deposed",
	    .story = "a deposed primary hears only a backup, which has nothing to complain of",
	    .mode = "vr",
	    .instances = 2,
	    .rules = {
		{.when = many_answers},
		{.to = R(0), .until = 1, .act = SCENARIO_DROP},
		{.from = R(1), .to = R(0), .after = 1, .act = SCENARIO_DROP},
		{.type = VR_DO_VIEW_CHANGE, .from = R(0)},
	    }};
	scenario_tell(&s);
}

static void
slow_transfer_ends(void)
{
	const struct scenario s = {.id = "slow transfer",
	    .story = "the quorum needs a laggard, whose link stalls for five timeouts at a time",
	    .mode = "vr",
	    .operations = 110,
	    .answered_ns = 30000 * MS,
	    .views_max = 100,
	    .timeouts_max = 1500,
	    .lost = R(1),
	    .rules = {
		{.when = many_answers,
		    .lasting = true,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_CRASH, .from = R(1)}},
		{.to = R(2), .until = 1, .lasting = true, .act = SCENARIO_DROP},
		{.after = 1,
		    .every_ns = 100 * MS + 1000,
		    .times = 1000,
		    .lasting = true,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_CLOG, .from = R(0), .to = R(2), .end_ns = 100 * MS}},
	    }};
	scenario_tell(&s);
}

static const struct unit_story stories[] = {
    STORY(backup_tells_deposed_primary),
    STORY(slow_transfer_ends),
    STORY(batch_lowered),
    STORY(journal_full),
};

UNIT_MAIN("scenarios_cft", stories)
