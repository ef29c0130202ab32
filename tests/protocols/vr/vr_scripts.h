/* SPDX-License-Identifier: Apache-2.0 */
/*
 * VR's own cases, each on few replicas: what the published texts and public code get wrong.
 * Told by unit_scenarios_vr.c, and with the rule in question broken by unit_mutants_vr.c.
 */
#ifndef OSKR_TESTS_VR_SCRIPTS_H
#define OSKR_TESTS_VR_SCRIPTS_H

#include "tests/protocols/vr/vr_rig.h"

#define VIEW(v) .view = SCENARIO_IS(v)

enum { SCRIPT_SEQ = 20 }; /* the batches from here on are those that matter */

static inline bool
from_the_script_on(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->seq >= SCRIPT_SEQ;
}

static inline bool
after_the_script(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->seq > SCRIPT_SEQ;
}

/* ---- whose log a view begins with ------------------------------------------------------- */

static inline bool
view_two_commits(struct sim *sim)
{
	return scenario_figure(sim, 2, "view") == 2 &&
	       scenario_figure(sim, 2, "executed_seq") >= SCRIPT_SEQ;
}

/*
 * x is in the log of replica 0 alone, of view 0; y at the same place in that of replica 1, of
 * view 1. View 2 begins with x and commits it, though its entry is older than y; then its primary
 * is gone, and view 3 is made of replicas 0 and 1.
 */
static const struct scenario older_entry_scenario = {
    .id = "VR older entry",
    .story = "an entry that was committed late is older than one that was given up",
    .mode = "vr",
    .rules =
	{
	    {.type = VR_PREPARE, VIEW(0), .like = from_the_script_on, .act = SCENARIO_DROP},
	    {.type = VR_DO_VIEW_CHANGE, .from = R(0), VIEW(1), .act = SCENARIO_DROP},
	    {.type = VR_START_VIEW, VIEW(1), .act = SCENARIO_DROP},
	    {.type = VR_PREPARE, VIEW(1), .act = SCENARIO_DROP},
	    {.type = MESSAGE_REQUEST, .from = ~R(3), .to = R(1), .until = 8, .act = SCENARIO_DROP},
	    {.type = VR_DO_VIEW_CHANGE, .from = R(1), VIEW(2), .act = SCENARIO_DROP},
	    {.type = VR_PREPARE, .from = R(2), VIEW(2), .act = SCENARIO_DROP},
	    {.type = VR_COMMIT, VIEW(2), .act = SCENARIO_DROP, .optional = true},
	    {.act = SCENARIO_FAULT,
		.when = view_two_commits,
		.fault = {.kind = FAULT_CRASH, .from = R(2), .end_ns = 300 * MS}},
	    {.type = MESSAGE_REQUEST,
		.from = R(1),
		.until = 8,
		.act = SCENARIO_DROP,
		.optional = true},
	},
    .expect = view_moved,
};

static inline bool
view_one_answers(struct sim *sim)
{
	return scenario_figure(sim, 1, "view") == 1 &&
	       scenario_figure(sim, 1, "executed_seq") >= SCRIPT_SEQ;
}

/*
 * Replica 0 has a long log of view 0 that nobody else has seen. View 1 commits one batch in its
 * place, and loses its primary.
 */
static const struct scenario long_log_scenario = {
    .id = "VR long log",
    .story = "the longest log is that of an old view",
    .mode = "vr",
    .operations = 1000,
    .clients = 20,
    .batch = 1,
    .rules =
	{
	    {.type = VR_PREPARE, VIEW(0), .like = from_the_script_on, .act = SCENARIO_DROP},
	    {.type = VR_PREPARE,
		VIEW(1),
		.like = after_the_script,
		.act = SCENARIO_DROP,
		.optional = true},
	    {.from = R(0), .to = R(1) | R(2), VIEW(1), .act = SCENARIO_DROP, .optional = true},
	    {.from = R(1), .to = R(0), VIEW(1), .act = SCENARIO_DROP},
	    {.type = MESSAGE_REQUEST, .from = ~R(3), .to = R(1), .until = 6, .act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.when = view_one_answers,
		.fault = {.kind = FAULT_CRASH, .from = R(1), .end_ns = 300 * MS}},
	},
    .expect = view_moved,
};

static inline bool
view_zero_answers(struct sim *sim)
{
	return scenario_figure(sim, 0, "executed_seq") >= SCRIPT_SEQ;
}

/*
 * Vanlightly (2022): replicas 0, 2 and 3 have committed what 1 and 4 have not. View 1 begins with
 * it, and its primary is gone before anybody has fetched it from there again.
 */
static const struct scenario cut_log_scenario = {
    .id = "VR cut log",
    .story = "a view begins, and nobody gets its log",
    .mode = "vr",
    .faults = 2,
    .rules =
	{
	    {.type = VR_PREPARE,
		.to = R(1) | R(4),
		VIEW(0),
		.like = from_the_script_on,
		.act = SCENARIO_DROP},
	    {.type = VR_PREPARE, .from = R(1), VIEW(1), .act = SCENARIO_DROP, .optional = true},
	    {.act = SCENARIO_FAULT,
		.when = view_zero_answers,
		.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = 500 * MS}},
	    {.type = VR_START_VIEW, .from = R(1), .to = R(4), VIEW(1), .times = 1},
	    {.act = SCENARIO_FAULT,
		.after = 4,
		.fault = {.kind = FAULT_CRASH, .from = R(1), .end_ns = 300 * MS}},
	},
    .expect = view_moved,
};

/*
 * Replica 0 is away while view 1 begins, and then hears no PREPAREs. What 1 and 2 have committed
 * stands in the log of 2, to whom the START-VIEW comes again.
 */
static const struct scenario late_start_scenario = {
    .id = "VR late START-VIEW",
    .story = "a START-VIEW comes again when the view has committed more",
    .mode = "vr",
    .settings = {.view_timeout_ns = 100 * MS},
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 20 * MS,
		.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = 180 * MS}},
	    {.type = VR_START_VIEW,
		.to = R(2),
		VIEW(1),
		.times = 1,
		.act = SCENARIO_REPLAY,
		.amount = 200 * MS,
		.fault = {.to = R(2)}},
	    {.type = VR_PREPARE, .to = R(0), VIEW(1), .at_ns = 300 * MS, .act = SCENARIO_DROP},
	    {.type = VR_COMMIT, VIEW(1), .at_ns = 300 * MS, .act = SCENARIO_DROP},
	    {.type = VR_PREPARE, .to = R(2), VIEW(1), .after = 6, .act = SCENARIO_DROP},
	    {.type = VR_PREPARE, .to = R(2), VIEW(1), .at_ns = 300 * MS, .times = 1},
	    {.act = SCENARIO_FAULT,
		.at_ns = 360 * MS,
		.fault = {.kind = FAULT_CRASH, .from = R(1), .end_ns = 400 * MS}},
	},
    .expect = view_moved,
};

/* ---- who hears whom ------------------------------------------------------------------------- */

/* Each of the two that are apart could make a view with the third, and so take turns for ever. */
static const struct scenario duel_scenario = {
    .id = "V01",
    .story = "the first two primaries cannot hear each other, and the third replica hears both",
    .mode = "vr",
    .rules = {{.act = SCENARIO_FAULT,
	.at_ns = 100 * MS,
	.fault = {.kind = FAULT_PARTITION, .from = R(0), .to = R(1)}}},
    .expect = view_kept,
};

/* ---- reads ---------------------------------------------------------------------------------- */

static const struct scenario stale_reads_scenario = {
    .id = "VR stale reads",
    .story = "a deposed primary hears clients, and some of them still ask it alone",
    .mode = "vr",
    .clients = 24,
    .operations = 2000,
    .settings = {.reads = true},
    /* One client node sleeps through the view change. */
    .rules = {{.act = SCENARIO_FAULT,
		  .at_ns = 100 * MS,
		  .fault = {.kind = FAULT_PARTITION, .from = R(0), .to = R(1) | R(2)}},
	{.act = SCENARIO_FAULT,
	    .at_ns = 90 * MS,
	    .fault = {.kind = FAULT_PAUSE, .from = R(4), .end_ns = 408 * MS}},
	{.act = SCENARIO_FAULT,
	    .at_ns = 497 * MS,
	    .fault = {.kind = FAULT_PAUSE, .from = R(3), .end_ns = 23 * MS}}},
    .expect = view_moved,
};

/* ---- a replica that lost its memory ------------------------------------------------------- */

static inline bool
new_life_commits(struct sim *sim)
{
	return scenario_figure(sim, 2, "view") == 0 &&
	       scenario_figure(sim, 2, "executed_seq") > SCRIPT_SEQ;
}

/*
 * Michael et al. (DISC'17): replica 2 votes for view 1, and that message is long on its way. It
 * restarts, recovers in view 0, and helps to commit there what neither 1 nor 3 has. Then they make
 * view 1 with its old vote.
 */
static const struct scenario former_vote_scenario = {
    .id = "V02",
    .story = "a vote of a former life comes when the new one has helped to commit",
    .mode = "vr",
    .faults = 2,
    .rules =
	{
	    {.type = VR_PREPARE,
		.to = R(1) | R(3),
		VIEW(0),
		.like = from_the_script_on,
		.act = SCENARIO_DROP},
	    {.type = VR_PREPARE,
		.to = R(2),
		VIEW(0),
		.like = from_the_script_on,
		.until = 5,
		.act = SCENARIO_DROP},
	    {.type = VR_START_VIEW_CHANGE,
		.to = R(0) | R(3) | R(4),
		.until = 6,
		.act = SCENARIO_DROP},
	    {.type = VR_DO_VIEW_CHANGE,
		.from = R(2),
		VIEW(1),
		.until = 5,
		.act = SCENARIO_HOLD,
		.amount = 6},
	    {.act = SCENARIO_FAULT,
		.after = 4,
		.fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = 5 * MS}},
	    {.when = new_life_commits},
	    {.type = VR_START_VIEW_CHANGE, .to = R(2), VIEW(1), .after = 6, .act = SCENARIO_DROP},
	    {.type = VR_DO_VIEW_CHANGE,
		.from = R(0) | R(2) | R(4),
		VIEW(1),
		.after = 6,
		.act = SCENARIO_DROP},
	},
    .expect = view_moved,
};

static inline bool
third_life_commits(struct sim *sim)
{
	return scenario_figure(sim, 2, "view") == 0 &&
	       scenario_figure(sim, 2, "executed_seq") >
		   scenario_figure(sim, 3, "executed_seq") + 8;
}

static inline bool
ended_life_reaches_one(struct sim *sim)
{
	return ended_life_arrives(sim, 2, 1);
}

/*
 * The same after two earlier losses. The first left a higher life behind, which replica 1 alone
 * hears of. If replica 2 then votes under a still higher life that only 1 knows, its next life is
 * lower than that. Node 7 is the sequencer, if there is one.
 */
static const struct scenario third_loss_scenario = {
    .id = "VR third loss",
    .story = "a vote from before the third memory loss comes when the new life has committed",
    .mode = "vr",
    .faults = 2,
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 30 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = 5 * MS}},
	    {.at_ns = 100 * MS, .when = ended_life_reaches_one},
	    {.type = VR_DO_VIEW_CHANGE,
		.from = R(2),
		VIEW(1),
		.until = 4,
		.act = SCENARIO_HOLD,
		.amount = 5},
	    {.act = SCENARIO_FAULT,
		.after = 3,
		.fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = 5 * MS}},
	    {.after = 4, .when = third_life_commits},
	    {.from = R(2), .to = R(0) | R(3) | R(4), .after = 2, .until = 4, .act = SCENARIO_DROP},
	    {.from = R(0) | R(4) | R(7),
		.to = R(1) | R(3),
		VIEW(0),
		.after = 2,
		.act = SCENARIO_DROP},
	    {.from = R(0) | R(4) | R(7), .to = R(2), .after = 2, .until = 4, .act = SCENARIO_DROP},
	    {.type = VR_START_VIEW_CHANGE,
		.to = R(0) | R(3) | R(4),
		.until = 5,
		.act = SCENARIO_DROP},
	    {.type = VR_START_VIEW_CHANGE,
		.to = R(2),
		.after = 4,
		.until = 5,
		.act = SCENARIO_DROP},
	    {.from = R(2), .to = R(1), .after = 4, .act = SCENARIO_DROP},
	    {.type = VR_DO_VIEW_CHANGE,
		.from = R(0) | R(4),
		VIEW(1),
		.optional = true,
		.act = SCENARIO_DROP},
	    {.type = VR_RECOVERY_RESPONSE, .from = R(1), .after = 2, .times = 1},
	    {.type = VR_START_VIEW_CHANGE,
		.to = R(2),
		.until = 13,
		.optional = true,
		.act = SCENARIO_DROP},
	},
};

static inline bool
view_one_commits(struct sim *sim)
{
	return scenario_figure(sim, 2, "view") == 1 &&
	       scenario_figure(sim, 2, "executed_seq") > SCRIPT_SEQ;
}

/* Replica 0 does not know that view 1 has begun, and 2 forgets it. */
static const struct scenario deposed_scenario = {
    .id = "VR deposed primary",
    .story = "who lost its memory meets the primary of an old view first",
    .mode = "vr",
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 200 * MS,
		.fault = {.kind = FAULT_PARTITION, .from = R(0), .to = R(1) | R(2)}},
	    {.act = SCENARIO_FAULT,
		.when = view_one_commits,
		.fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = 5 * MS}},
	    {.act = SCENARIO_HEAL, .after = 2, .amount = 1},
	    {.act = SCENARIO_FAULT,
		.after = 2,
		.fault =
		    {.kind = FAULT_PARTITION, .from = R(1), .to = R(0) | R(2), .end_ns = 200 * MS}},
	},
    .expect = view_moved,
};

/* ---- the log's end, and the state --------------------------------------------------------- */

static inline const char *
one_took_the_state(struct sim *sim)
{
	return scenario_figure(sim, 1, "transfers") > 0 ? view_moved(sim) : "no state was fetched";
}

static const struct scenario lagging_scenario = {
    .id = "V03",
    .story = "the new primary is behind all logs: it takes the state, and then leads",
    .mode = "vr",
    .operations = 600,
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 50 * MS,
		.fault =
		    {.kind = FAULT_PARTITION, .from = R(1), .to = ALL & ~R(1), .end_ns = 600 * MS}},
	    {.act = SCENARIO_FAULT,
		.at_ns = 650 * MS,
		.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = 200 * MS}},
	},
    .expect = one_took_the_state,
};

/* Replica 2 has heard of a state that nobody keeps any more. */
static inline bool
state_is_gone(struct sim *sim)
{
	return scenario_figure(sim, 1, "executed_seq") >
	       scenario_figure(sim, 2, "executed_seq") + 100;
}

static inline bool
two_took_the_state(struct sim *sim)
{
	return scenario_figure(sim, 2, "executed_seq") > 100;
}

/* Before the horizon, for the primary never hears it until then. */
static const struct scenario gone_scenario = {
    .id = "VR state gone",
    .story = "the state that it wants is gone, and the primary does not hear it ask for another",
    .mode = "vr",
    .operations = 1000,
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 50 * MS,
		.fault =
		    {.kind = FAULT_PARTITION, .from = R(2), .to = ALL & ~R(2), .end_ns = 150 * MS}},
	    {.type = BFT_CHECKPOINT, .from = R(0), .to = R(2), .at_ns = 200 * MS, .times = 1},
	    {.from = R(2), .to = R(0), .after = 2, .act = SCENARIO_DROP},
	    {.type = MESSAGE_BLOCKS, .to = R(2), .after = 2, .until = 5, .act = SCENARIO_DROP},
	    {.after = 2, .when = state_is_gone},
	    {.after = 5, .when = two_took_the_state},
	},
};

#endif
