/* SPDX-License-Identifier: Apache-2.0 */
/*
 * NOPaxos' own cases, of three replicas and one sequencer or two: what the published text and
 * public code get wrong, and what only a sequencer can do. Told by unit_scenarios_nopaxos.c, and
 * with the rule in question broken by unit_mutants_nopaxos.c.
 */
#ifndef OSKR_TESTS_NOPAXOS_SCRIPTS_H
#define OSKR_TESTS_NOPAXOS_SCRIPTS_H

#include "tests/support/scenario_rig.h"

#include "protocols/cft/viewstamped/wire.h"

#define VIEW(v) .view = SCENARIO_IS(v)
/* Nodes behind three replicas and two client nodes. */
#define S(i) (1ull << (5 + (i)))
/* A client node behind three replicas. */
#define CLIENT_NODE(i) (1ull << (3 + (i)))

enum { SCRIPT_SEQ = 20 }; /* the number with which it begins */

static inline const char *
figures_of(struct sim *sim, const char *name, uint64_t least)
{
	uint64_t sum = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		sum += scenario_figure(sim, i, name);
	return sum >= least ? NULL : name;
}

/* ---- drops ------------------------------------------------------------------------------- */

/* What one follower lacks it gets from the leader: nobody else notices. */
static const struct scenario drop_follower_scenario = {
    .id = "N01",
    .story = "every fifth request is lost on its way to one follower",
    .mode = "nopaxos",
    .rules = {{.type = MESSAGE_ORDERED, .to = R(1), .seq_every = 5, .act = SCENARIO_DROP}},
    .expect = view_kept,
};

static inline const char *
leader_filled(struct sim *sim)
{
	if (scenario_figure(sim, 0, "no_ops") > 0)
		return "a no-op for a request that others had";
	return view_kept(sim);
}

static const struct scenario drop_leader_scenario = {
    .id = "N02",
    .story = "every fifth request is lost on its way to the leader, and others have it",
    .mode = "nopaxos",
    .rules = {{.type = MESSAGE_ORDERED, .to = R(0), .seq_every = 5, .act = SCENARIO_DROP}},
    .expect = leader_filled,
};

static inline const char *
gaps_closed(struct sim *sim)
{
	const char *wrong = figures_of(sim, "no_ops", 5);
	return wrong != NULL ? wrong : view_kept(sim);
}

static const struct scenario drop_all_scenario = {
    .id = "N03",
    .story = "every tenth number reaches nobody",
    .mode = "nopaxos",
    .rules = {{.type = MESSAGE_ORDERED, .seq_every = 10, .act = SCENARIO_DROP}},
    .expect = gaps_closed,
};

static const struct scenario reordered_scenario = {
    .id = "N04",
    .story = "some requests come later than those behind them",
    .mode = "nopaxos",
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
    .id = "N05",
    .story = "the last request reaches the leader alone",
    .mode = "nopaxos",
    .clients = 1,
    .operations = 60,
    .rules = {{.type = MESSAGE_ORDERED, .to = R(1) | R(2), .act = SCENARIO_DROP}},
    .expect = view_kept,
};

/* ---- no-ops ------------------------------------------------------------------------------- */

/*
 * The leader lacks some requests, and hears from nobody who has them. What it has written in their
 * place reaches nobody either: so nothing behind that may be answered.
 */
static const struct scenario gap_alone_scenario = {
    .id = "NOPaxos gap",
    .story = "the leader alone has a no-op, and its view ends",
    .mode = "nopaxos",
    .clients = 24,
    .operations = 2000,
    .rules =
	{
	    {.type = MESSAGE_ORDERED, .to = R(0), VIEW(0), .seq_every = 40, .act = SCENARIO_DROP},
	    {.type = VR_PREPARE, .to = R(0), VIEW(0), .act = SCENARIO_DROP, .optional = true},
	    {.type = VR_SYNC, .from = R(0), VIEW(0), .after = 1, .act = SCENARIO_DROP},
	},
    .expect = view_moved,
};

static inline bool
leader_zero_went_on(struct sim *sim)
{
	return scenario_figure(sim, 0, "executed_seq") >= SCRIPT_SEQ + 4;
}

/*
 * Replica 1 has a request where the leader and replica 2 have a no-op, by now committed and
 * executed. Then it leads.
 */
static const struct scenario noop_kept_scenario = {
    .id = "NOPaxos no-op kept",
    .story = "who leads next has a request where the others have executed a no-op",
    .mode = "nopaxos",
    .rules =
	{
	    {.type = MESSAGE_ORDERED,
		.to = R(0) | R(2),
		VIEW(0),
		.seq = SCENARIO_IS(SCRIPT_SEQ),
		.act = SCENARIO_DROP},
	    {.type = VR_PREPARE, .from = R(1), VIEW(0), .act = SCENARIO_DROP, .optional = true},
	    {.type = VR_SYNC, .to = R(1), VIEW(0), .after = 1, .act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.when = leader_zero_went_on,
		.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = 300 * MS}},
	},
    .expect = view_moved,
};

static inline bool
view_one_answers(struct sim *sim)
{
	return scenario_figure(sim, 1, "view") == 1 &&
	       scenario_figure(sim, 1, "executed_seq") >= SCRIPT_SEQ + 10;
}

/*
 * Replica 0 alone has a no-op of view 0, where view 1 answers a request. Its leader is gone before
 * replica 2 knows that anything is committed, and view 2 begins with the logs of 0 and 2.
 */
static const struct scenario noop_older_scenario = {
    .id = "NOPaxos older no-op",
    .story = "a log of an older view has a no-op where a later one has answered",
    .mode = "nopaxos",
    .operations = 2000,
    .rules =
	{
	    {.type = MESSAGE_ORDERED,
		.to = R(0),
		VIEW(0),
		.seq = SCENARIO_IS(SCRIPT_SEQ),
		.act = SCENARIO_DROP},
	    {.type = VR_PREPARE, .to = R(0), VIEW(0), .act = SCENARIO_DROP, .optional = true},
	    {.type = VR_SYNC, .from = R(0), VIEW(0), .after = 1, .act = SCENARIO_DROP},
	    {.type = VR_DO_VIEW_CHANGE, .from = R(0), VIEW(1), .act = SCENARIO_DROP},
	    {.type = VR_START_VIEW, .to = R(0), VIEW(1), .act = SCENARIO_DROP},
	    {.type = VR_SYNC, .from = R(1), VIEW(1), .act = SCENARIO_DROP, .optional = true},
	    {.act = SCENARIO_FAULT,
		.when = view_one_answers,
		.fault = {.kind = FAULT_CRASH, .from = R(1), .end_ns = 300 * MS}},
	},
    .expect = view_moved,
};

static inline bool
behind_the_script(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->seq > SCRIPT_SEQ;
}

static inline bool
leader_zero_answers_again(struct sim *sim)
{
	return scenario_figure(sim, 0, "executed_seq") > SCRIPT_SEQ;
}

/*
 * Replica 1 alone has a request, whose slot becomes a no-op; the leader alone has it when it comes
 * again, at another slot, and is gone. Two replicas have said that they had it.
 */
static const struct scenario two_slots_scenario = {
    .id = "NOPaxos two slots",
    .story = "a majority has a request, but at different slots",
    .mode = "nopaxos",
    .clients = 1,
    .rules =
	{
	    {.type = MESSAGE_ORDERED,
		.to = R(0) | R(2),
		VIEW(0),
		.seq = SCENARIO_IS(SCRIPT_SEQ),
		.act = SCENARIO_DROP},
	    {.type = VR_PREPARE, VIEW(0), .after = 1, .act = SCENARIO_DROP, .optional = true},
	    {.type = MESSAGE_ORDERED,
		.to = R(1) | R(2),
		VIEW(0),
		.like = behind_the_script,
		.act = SCENARIO_DROP},
	    {.type = MESSAGE_REQUEST,
		.to = R(1) | R(2),
		.after = 1,
		.until = 5,
		.act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.when = leader_zero_answers_again,
		.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = 300 * MS}},
	},
    .expect = view_moved,
};

/* With checkpoints every 8 slots a log has 24 places: slot 27 takes that of slot 3. */
enum { EVICTED_SEQ = 3, EVICTING_SEQ = EVICTED_SEQ + 24 };

static inline bool
before_the_gap(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->seq >= EVICTED_SEQ && header->seq < EVICTING_SEQ - 4;
}

/*
 * Replica 2 has a request where the others have a no-op, and hears no SYNC. The first one that it
 * gets is from a leader that has a gap, and has staged a later request at that no-op's place.
 */
static const struct scenario noop_evicted_scenario = {
    .id = "NOPaxos no-op evicted",
    .story = "a request that comes early displaces a no-op that a follower has not heard of",
    .mode = "nopaxos",
    .clients = 12,
    .horizon_ns = 10 * MS,
    .settings = {.view_timeout_ns = 200 * MS},
    .rules =
	{
	    {.type = MESSAGE_ORDERED,
		.to = R(0) | R(1),
		.seq = SCENARIO_IS(EVICTED_SEQ),
		.act = SCENARIO_DROP},
	    {.type = VR_PREPARE, .to = R(0), .act = SCENARIO_DROP, .optional = true},
	    {.type = MESSAGE_ORDERED,
		.to = R(0),
		.seq = SCENARIO_IS(EVICTING_SEQ - 6),
		.act = SCENARIO_DELAY,
		.amount = MS},
	    {.type = MESSAGE_ORDERED,
		.to = R(0),
		.seq = SCENARIO_IS(EVICTING_SEQ - 3),
		.act = SCENARIO_DROP},
	    {.type = VR_SYNC, .to = R(2), .like = before_the_gap, .act = SCENARIO_DROP},
	},
    .expect = view_kept,
};

static inline bool
leader_zero_passed_the_gap(struct sim *sim)
{
	return scenario_figure(sim, 0, "executed_seq") > EVICTING_SEQ;
}

/* The same between views: replica 1 leads next, and only replica 2 could tell it of the no-op. */
static const struct scenario noop_evicted_change_scenario = {
    .id = "NOPaxos no-op evicted before a view change",
    .story = "a request that comes early displaces a no-op that the next leader has not heard of",
    .mode = "nopaxos",
    .clients = 12,
    .horizon_ns = 100 * MS,
    .rules =
	{
	    {.type = MESSAGE_ORDERED,
		.to = R(0) | R(2),
		VIEW(0),
		.seq = SCENARIO_IS(EVICTED_SEQ),
		.act = SCENARIO_DROP},
	    {.type = VR_PREPARE, VIEW(0), .act = SCENARIO_DROP},
	    {.type = VR_SYNC, .to = R(1), VIEW(0), .after = 1, .act = SCENARIO_DROP},
	    {.type = MESSAGE_ORDERED,
		.to = R(2),
		VIEW(0),
		.seq = SCENARIO_IS(EVICTING_SEQ - 3),
		.act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.when = leader_zero_passed_the_gap,
		.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = 80 * MS}},
	},
    .expect = view_moved,
};

/* ---- an ousted leader ------------------------------------------------------------------------ */

static inline const char *
somebody_undid(struct sim *sim)
{
	const char *wrong = figures_of(sim, "rollbacks", 1);
	return wrong != NULL ? wrong : view_moved(sim);
}

/* It hears the sequencer, and so executes what the next view's log does not have. */
static const struct scenario ousted_scenario = {
    .id = "N06",
    .story = "an ousted leader has executed in vain, and returns",
    .mode = "nopaxos",
    .clients = 12,
    .operations = 800,
    .settings = {.checkpoint_interval = 64},
    .rules =
	{
	    {.type = MESSAGE_ORDERED,
		.to = R(1) | R(2),
		VIEW(0),
		.at_ns = 100 * MS,
		.act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.at_ns = 100 * MS,
		.fault =
		    {.kind = FAULT_PARTITION, .from = R(0), .to = R(1) | R(2), .end_ns = 200 * MS}},
	},
    .expect = somebody_undid,
};

/* ---- sequencers -------------------------------------------------------------------------------
 */

static const struct scenario sequencer_gone_scenario = {
    .id = "N07",
    .story = "the sequencer is gone for good, and the next one takes over",
    .mode = "nopaxos",
    .sequencers = 2,
    .rules = {{.act = SCENARIO_FAULT,
	.at_ns = 200 * MS,
	.lasting = true,
	.fault = {.kind = FAULT_CRASH, .from = S(0), .end_ns = FAULT_NEVER / 2}}},
    .expect = view_moved,
};

static const struct scenario sequencer_restarts_scenario = {
    .id = "N08",
    .story = "the only sequencer starts anew, again and again",
    .mode = "nopaxos",
    .rules = {{.act = SCENARIO_FAULT,
	.at_ns = 100 * MS,
	.every_ns = 250 * MS,
	.times = 3,
	.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 2 * MS}}},
    .expect = view_moved,
};

/*
 * The leader's SESSION comes again when the sequencer has lost its memory, which so numbers the
 * same view from 1 a second time. Replica 2 lacks some of the first time.
 */
static const struct scenario session_twice_scenario = {
    .id = "NOPaxos session twice",
    .story = "a restarted sequencer is told to begin the session that it had",
    .mode = "nopaxos",
    .clients = 24,
    .operations = 2000,
    .rules =
	{
	    {.type = MESSAGE_SESSION,
		VIEW(0),
		.times = 1,
		.act = SCENARIO_REPLAY,
		.amount = 14 * MS,
		.fault = {.to = S(0)}},
	    {.type = MESSAGE_ORDERED,
		.to = R(2),
		VIEW(0),
		.at_ns = 4 * MS,
		.until = 4,
		.act = SCENARIO_DROP},
	    {.type = VR_PREPARE, .to = R(2), VIEW(0), .act = SCENARIO_DROP, .optional = true},
	    {.act = SCENARIO_FAULT,
		.at_ns = 12 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	},
    .expect = view_moved,
};

/* ---- both, and memory ---------------------------------------------------------------------------
 */

static const struct scenario both_gone_scenario = {
    .id = "N09",
    .story = "leader and sequencer are gone at once, and the leader comes back without memory",
    .mode = "nopaxos",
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

/*
 * As in the script of a no-op that is kept: replica 1 has a request there, and leads next. Nobody
 * but the others' disks knows better.
 */
static const struct scenario noop_on_disk_scenario = {
    .id = "NOPaxos no-op on disk",
    .story = "a no-op is executed, and then the power of all is cut, the sequencer's, too",
    .mode = "nopaxos",
    .disk = true,
    .rules =
	{
	    {.type = MESSAGE_ORDERED,
		.to = R(0) | R(2),
		VIEW(0),
		.seq = SCENARIO_IS(SCRIPT_SEQ),
		.act = SCENARIO_DROP},
	    {.type = VR_PREPARE, .from = R(1), VIEW(0), .act = SCENARIO_DROP, .optional = true},
	    {.type = VR_SYNC, .to = R(1), VIEW(0), .after = 1, .act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.when = leader_zero_went_on,
		.fault = {.kind = FAULT_POWER,
		    .from = R(0) | R(1) | R(2) | S(0),
		    .end_ns = 5 * MS}},
	},
    .expect = view_moved,
};

static inline const char *
one_was_fetched(struct sim *sim)
{
	return figures_of(sim, "transfers", 1);
}

static const struct scenario behind_scenario = {
    .id = "N10",
    .story = "a follower is behind all logs, and takes the state",
    .mode = "nopaxos",
    .operations = 600,
    .rules = {{.act = SCENARIO_FAULT,
	.at_ns = 50 * MS,
	.fault = {.kind = FAULT_CRASH, .from = R(2), .end_ns = 700 * MS}}},
    .expect = one_was_fetched,
};

/* ---- several requests at a number ---------------------------------------------------------------
 */

/* The sequencer sleeps, and finds what has come meanwhile. */
#define BURSTS                                                                            \
	{                                                                                 \
		.act = SCENARIO_FAULT, .at_ns = 2 * MS, .every_ns = 2 * MS, .times = 100, \
		.fault = {.kind = FAULT_PAUSE, .from = S(0), .end_ns = 1 * MS},           \
	}

static inline uint64_t
sequencer_figure(const struct sim *sim, const char *name)
{
	return scenario_figure(sim, (uint16_t)(sim->replicas_count + sim->clients_count), name);
}

static inline const char *
batches_numbered(struct sim *sim)
{
	bool often = sequencer_figure(sim, "batches") >= 10;
	return often ? NULL : "requests had numbers of their own";
}

/* Whose clients are known to have spoilt a batch. */
static inline const char *
batches_spoilt(struct sim *sim)
{
	if (sequencer_figure(sim, "clients_apart") == 0)
		return "nobody told the sequencer of bad requests";
	const char *wrong = batches_numbered(sim);
	return wrong != NULL ? wrong : view_kept(sim);
}

static const struct scenario batch_answered_scenario = {
    .id = "N11",
    .story = "a batch has requests that were answered before, beside new ones",
    .mode = "nopaxos",
    .clients = 24,
    .operations = 1500,
    .horizon_ns = 200 * MS,
    .stamp_batch = 8,
    .rules = {BURSTS, {.type = MESSAGE_REPLY, .seq_every = 3, .act = SCENARIO_DROP}},
    .expect = batches_numbered,
};

static const struct scenario batch_lost_scenario = {
    .id = "N12",
    .story = "every fifth batch reaches one replica alone, every eighth nobody",
    .mode = "nopaxos",
    .clients = 24,
    .operations = 1500,
    .horizon_ns = 200 * MS,
    .stamp_batch = 8,
    .rules = {BURSTS,
	{.type = MESSAGE_ORDERED, .to = R(0) | R(1), .seq_every = 5, .act = SCENARIO_DROP},
	{.type = MESSAGE_ORDERED, .seq_every = 8, .act = SCENARIO_DROP}},
    .expect = batches_numbered,
};

#define BAD_AT(replicas)                                           \
	{                                                          \
		.act = SCENARIO_FAULT, .at_ns = 4 * MS, .fault = { \
			.kind = FAULT_PARTIAL_VECTOR,              \
			.from = CLIENT_NODE(1),                    \
			.to = (replicas),                          \
			.amount = 1000,                            \
		}                                                  \
	}

static const struct scenario batch_bad_follower_scenario = {
    .id = "N13",
    .story = "half of the clients have MACs that do not hold at one follower",
    .mode = "nopaxos",
    .clients = 24,
    .operations = 1500,
    .horizon_ns = 200 * MS,
    .stamp_batch = 8,
    .request_auth = AUTH_MAC,
    .faulty = CLIENT_NODE(1),
    .rules = {BURSTS, BAD_AT(R(1))},
    .expect = batches_spoilt,
};

static const struct scenario batch_bad_leader_scenario = {
    .id = "N14",
    .story = "half of the clients have MACs that do not hold at the leader",
    .mode = "nopaxos",
    .clients = 24,
    .operations = 1500,
    .horizon_ns = 200 * MS,
    .stamp_batch = 8,
    .request_auth = AUTH_MAC,
    .faulty = CLIENT_NODE(1),
    .rules = {BURSTS, BAD_AT(R(0))},
    .expect = batches_spoilt,
};

static const struct scenario batch_bad_scenario = {
    .id = "N15",
    .story = "half of the clients have MACs that hold nowhere, and the others are served",
    .mode = "nopaxos",
    .clients = 24,
    .operations = 1500,
    .horizon_ns = 200 * MS,
    .stamp_batch = 8,
    .request_auth = AUTH_MAC,
    .faulty = CLIENT_NODE(1),
    .rules = {BURSTS, BAD_AT(R(0) | R(1) | R(2))},
    .expect = batches_spoilt,
};

#endif
