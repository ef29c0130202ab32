/* SPDX-License-Identifier: Apache-2.0 */
/*
 * NeoBFT's own cases, of four replicas and one sequencer or two: what only a sequencer can do, and
 * what the published view change gets wrong. Told by unit_scenarios_neobft.c, and with the rule in
 * question broken by unit_mutants_neobft.c.
 */
#ifndef OSKR_TESTS_NEOBFT_SCRIPTS_H
#define OSKR_TESTS_NEOBFT_SCRIPTS_H

#include "tests/protocols/common/disk_scripts.h"
#include "tests/support/scenario_rig.h"

#include "protocols/neobft/neobft.h"

#define VIEW(v) .view = SCENARIO_IS(v)
/* Nodes behind four replicas and two client nodes. */
#define S(i) (1ull << (6 + (i)))

static inline const char *
figures_of(struct sim *sim, const char *name, uint64_t least)
{
	uint64_t sum = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		sum += scenario_figure(sim, i, name);
	return sum >= least ? NULL : name;
}

static inline void
probe_write(struct scenario_letter *l)
{
	l->letter->header->type = NEOBFT_PROBE;
	l->letter->proof = PROOF_MAC;
	l->letter->body_size = 0;
}

/* ---- numbers that are missing ------------------------------------------------------------------
 */

static inline const char *
fetched_in_view(struct sim *sim)
{
	const char *wrong = figures_of(sim, "fetches", 5);
	return wrong != NULL ? wrong : view_kept(sim);
}

static const struct scenario drop_one_scenario = {
    .id = "E01",
    .story = "every fifth request is lost on its way to one replica",
    .mode = "neobft",
    .rules = {{.type = MESSAGE_ORDERED,
	.from = S(0),
	.to = R(1),
	.seq_every = 5,
	.times = 20,
	.act = SCENARIO_DROP}},
    .expect = fetched_in_view,
};

/* A switch would have forgotten it, and the replicas would have to agree on its loss. */
static const struct scenario drop_all_scenario = {
    .id = "E02",
    .story = "a request reaches nobody, and the sequencer sends it again",
    .mode = "neobft",
    .rules = {{.type = MESSAGE_ORDERED, .seq = SCENARIO_IS(20), .times = 4, .act = SCENARIO_DROP}},
    .expect = view_kept,
};

static const struct scenario reordered_scenario = {
    .id = "E03",
    .story = "some requests come later than those behind them",
    .mode = "neobft",
    .clients = 20,
    .operations = 600,
    .rules = {{.type = MESSAGE_ORDERED,
	.to = R(0) | R(2),
	.seq_every = 3,
	.act = SCENARIO_DELAY,
	.amount = 100000}},
    .expect = view_kept,
};

/* Nothing comes behind it that would show that it is missing. */
static const struct scenario last_lost_scenario = {
    .id = "E04",
    .story = "one client's requests reach two replicas alone, the first time",
    .mode = "neobft",
    .clients = 1,
    .operations = 60,
    .rules = {{.type = MESSAGE_ORDERED,
	.to = R(1) | R(2),
	.seq_every = 4,
	.times = 6,
	.act = SCENARIO_DROP}},
    .expect = view_kept,
};

static inline const char *
numbers_shared(struct sim *sim)
{
	uint64_t given = scenario_figure(sim, 6, "ordered");
	return given < sim->oracle.answered ? view_kept(sim) : "requests have numbers of their own";
}

static const struct scenario batches_scenario = {
    .id = "E10",
    .story = "requests share numbers, and some of these do not reach one replica",
    .mode = "neobft",
    .clients = 100,
    .operations = 2000,
    .stamp_batch = 8,
    .rules = {{.type = MESSAGE_ORDERED,
	.from = S(0),
	.to = R(1),
	.seq_every = 5,
	.times = 20,
	.act = SCENARIO_DROP}},
    .expect = numbers_shared,
};

/* ---- who fails ----------------------------------------------------------- */

/* A leader has nothing to do while a view lasts. */
static const struct scenario leader_gone_scenario = {
    .id = "E05",
    .story = "the leader is gone for a while, and nobody notices",
    .mode = "neobft",
    .rules = {{.act = SCENARIO_FAULT,
	.at_ns = 200 * MS,
	.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = 300 * MS}}},
    .expect = view_kept,
};

static const struct scenario sequencer_gone_scenario = {
    .id = "E06",
    .story = "the sequencer is gone for good, and the next one takes over",
    .mode = "neobft",
    .sequencers = 2,
    .rules = {{.act = SCENARIO_FAULT,
	.at_ns = 200 * MS,
	.lasting = true,
	.fault = {.kind = FAULT_CRASH, .from = S(0), .end_ns = FAULT_NEVER / 2}}},
    .expect = view_moved,
};

/* Those that it had numbered last reach some replicas, and are answered. */
static const struct scenario sequencer_restarts_scenario = {
    .id = "E07",
    .story = "the only sequencer starts anew, again and again, and one replica is behind",
    .mode = "neobft",
    .clients = 24,
    .operations = 2000,
    .rules =
	{
	    {.type = MESSAGE_ORDERED, .to = R(2), .seq_every = 3, .act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.at_ns = 5 * MS,
		.every_ns = 40 * MS,
		.times = 6,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	},
    .expect = view_moved,
};

/* Two replicas lack what it numbered last, and it gives the same numbers again. */
static const struct scenario lives_scenario = {
    .id = "NeoBFT sequencer's lives",
    .story = "a restarted sequencer gives numbers that two replicas still lack",
    .mode = "neobft",
    .clients = 24,
    .operations = 2000,
    .rules =
	{
	    {.type = MESSAGE_ORDERED,
		.from = S(0),
		.to = R(2) | R(3),
		.at_ns = 3 * MS,
		.until = 2,
		.act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.at_ns = 16 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	    /* Nor do they get it from the others, for a while. */
	    {.type = MESSAGE_ORDERED,
		.from = REPLICAS,
		.until = 4,
		.act = SCENARIO_DROP,
		.optional = true},
	    {.at_ns = 60 * MS, .act = SCENARIO_COUNT},
	},
    .expect = view_moved,
};

static const struct scenario both_gone_scenario = {
    .id = "E08",
    .story = "leader and sequencer are gone at once, and the leader comes back without memory",
    .mode = "neobft",
    .sequencers = 2,
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 200 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = R(0), .end_ns = 150 * MS}},
	    {.act = SCENARIO_FAULT,
		.at_ns = 200 * MS,
		.fault = {.kind = FAULT_CRASH, .from = S(0), .end_ns = 400 * MS}},
	},
    .expect = view_moved,
};

static inline const char *
one_was_fetched(struct sim *sim)
{
	return figures_of(sim, "transfers", 1);
}

static const struct scenario behind_scenario = {
    .id = "E09",
    .story = "a replica is behind all logs, and takes the state",
    .mode = "neobft",
    .operations = 600,
    .rules = {{.act = SCENARIO_FAULT,
	.at_ns = 2 * MS,
	.fault = {.kind = FAULT_CRASH, .from = R(2), .end_ns = 700 * MS}}},
    .expect = one_was_fetched,
};

/* ---- view changes -------------------------------------------------------- */

/*
 * Replica 1 alone is in view 1, whose log leaves out what the others go on to answer in view 2;
 * then it returns. By the published rules its no-ops would win.
 */
static const struct scenario view_alone_scenario = {
    .id = "NeoBFT view alone",
    .story = "one replica is in a view that nobody else has entered, and returns",
    .mode = "neobft",
    .operations = 1000,
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 5 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	    {.type = NEOBFT_VIEW_CONFIRM, .to = R(0) | R(2) | R(3), VIEW(1), .act = SCENARIO_DROP},
	    {.type = NEOBFT_VIEW_BEGUN,
		.from = R(1),
		VIEW(1),
		.act = SCENARIO_DROP,
		.optional = true},
	},
    .expect = view_moved,
};

/* ---- disks ---------------------------------------------------------------- */

/* No snapshot has what was answered, and the sequencer has forgotten it. */
static const struct scenario neobft_anew_scenario = {
    .id = "NeoBFT anew",
    .story = "the journals fill up, and then the power of all is cut, the sequencer's, too",
    .mode = "neobft",
    .disk = true,
    .settings = {.checkpoint_interval = 64},
    .rules =
	{
	    {.type = NEOBFT_SYNC, .until = 4, .act = SCENARIO_DROP, .optional = true},
	    {.at_ns = 200 * MS, .when = journals_are_full, .act = SCENARIO_COUNT},
	    {.after = 2, .when = journals_are_anew, .act = SCENARIO_COUNT},
	    {.type = MESSAGE_ORDERED,
		.from = S(0),
		.after = 3,
		.nth = 12,
		.times = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = REPLICAS | S(0), .end_ns = 5 * MS}},
	},
    .expect = view_moved,
};

/* One lacks what was numbered last when the view begins, and the others have left that state. */
static inline const char *
nothing_was_fetched(struct sim *sim)
{
	return figures_of(sim, "transfers", 1) != NULL ? view_moved(sim) : "a state was fetched";
}

static const struct scenario made_again_scenario = {
    .id = "NeoBFT made again",
    .story = "all lose their power as a view begins, and make the state there again",
    .mode = "neobft",
    .disk = true,
    .rules =
	{
	    {.at_ns = 50 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	    {.type = NEOBFT_VIEW_CONFIRM,
		VIEW(1),
		.to = R(0) | R(1) | R(2),
		.until = 3,
		.act = SCENARIO_DROP},
	    {.type = NEOBFT_VIEW_BEGUN,
		.from = R(3),
		VIEW(1),
		.times = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = REPLICAS, .end_ns = 5 * MS}},
	},
    .expect = nothing_was_fetched,
};

#endif
