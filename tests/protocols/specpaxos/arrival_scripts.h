/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Cases of Speculative and of Fast Paxos, where requests are logged in the order in which they
 * come: told of both by unit_scenarios_arrival.c, and with the rule in question broken by
 * unit_mutants_arrival.c. Three replicas and one sequencer, unless said otherwise.
 */
#ifndef OSKR_TESTS_ARRIVAL_SCRIPTS_H
#define OSKR_TESTS_ARRIVAL_SCRIPTS_H

#include "tests/support/latency_watch.h"

#include "protocols/cft/viewstamped/wire.h"

#define VIEW(v) .view = SCENARIO_IS(v)

static inline uint64_t
sum_of(struct sim *sim, const char *name)
{
	uint64_t sum = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		sum += scenario_figure(sim, i, name);
	return sum;
}

/* ---- another order ------------------------------------------------------------------------- */

static inline const char *
rearranged(struct sim *sim)
{
	if (sum_of(sim, "slots_rearranged") == 0)
		return "no log was put into the leader's order";
	return view_kept(sim);
}

static const struct scenario reordered_scenario = {
    .id = "arrival order",
    .story = "some requests reach one follower later than those behind them",
    .clients = 20,
    .operations = 600,
    .rules = {{.type = MESSAGE_ORDERED,
	.to = R(2),
	.seq_every = 7,
	.act = SCENARIO_DELAY,
	.amount = 200000}},
    .expect = rearranged,
};

static inline bool
is_two_behind(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->seq % 60 == 2;
}

/* A request may meet two reconciliations in a row. */
static inline const char *
reconciled_at_once(struct sim *sim)
{
	if (sum_of(sim, "rollbacks") == 0)
		return "no replica had executed another order";
	return latency_is_within(2ull * LATENCY_MAX_NS);
}

static const struct scenario disputed_scenario = {
    .id = "arrival disputed",
    .story = "replies differ, and no timer is needed to reconcile the logs",
    .mode = "specpaxos",
    WITHOUT_TIMERS,
    .rules = {LATENCY_WATCH,
	{.type = MESSAGE_ORDERED,
	    .to = R(2),
	    .seq_every = 60,
	    .lasting = true,
	    .act = SCENARIO_HOLD,
	    .amount = 3},
	{.type = MESSAGE_ORDERED, .like = is_two_behind, .lasting = true}},
    .expect = reconciled_at_once,
};

static const struct scenario drop_follower_scenario = {
    .id = "arrival drop",
    .story = "every tenth request is lost on its way to one follower",
    .clients = 12,
    .operations = 600,
    .rules = {{.type = MESSAGE_ORDERED, .to = R(1), .seq_every = 10, .act = SCENARIO_DROP}},
    .expect = rearranged,
};

/* They may have told their client so: only the leader can say that there is none. */
static const struct scenario drop_leader_scenario = {
    .id = "arrival leader",
    .story = "every tenth request is lost on its way to the leader, and followers have it",
    .clients = 12,
    .operations = 600,
    .rules = {{.type = MESSAGE_ORDERED, .to = R(0), .seq_every = 10, .act = SCENARIO_DROP}},
    .expect = view_kept,
};

static const struct scenario last_alone_scenario = {
    .id = "arrival last",
    .story = "the last requests reach one follower alone",
    .clients = 1,
    .operations = 40,
    .rules = {{.type = MESSAGE_ORDERED, .to = R(0) | R(1), .seq_every = 8, .act = SCENARIO_DROP}},
    .expect = view_kept,
};

/* ---- too few for a superquorum -----------------------------------------------------------------
 */

static inline const char *
answered_soon(struct sim *sim)
{
	uint64_t again = 0;
	for (uint16_t i = sim->replicas_count; i < sim->nodes_count; i++)
		again += scenario_figure(sim, i, "retransmissions");
	/* The first ones of each client, until the leader has noticed. */
	if (again > 3 * (uint64_t)sim->options.clients)
		return "clients had to ask again and again";
	return view_kept(sim);
}

static const struct scenario one_gone_scenario = {
    .id = "arrival few",
    .story = "one follower is gone for good, so that no superquorum is left",
    .operations = 600,
    .lost = R(2),
    .rules = {{.act = SCENARIO_FAULT,
	.at_ns = 100 * MS,
	.lasting = true,
	.fault = {.kind = FAULT_CRASH, .from = R(2), .end_ns = FAULT_NEVER / 2}}},
    .expect = answered_soon,
};

/* ---- between views ------------------------------------------------------- */

static inline bool
many_answers(struct sim *sim)
{
	return sim->oracle.answered >= 40;
}

static inline bool
some_answers(struct sim *sim)
{
	return sim->oracle.answered >= 8;
}

/* Nobody but the clients, or the leader, knows that the logs are the same. */
static const struct scenario unsynced_scenario = {
    .id = "arrival unsynced",
    .story = "what was answered without a SYNC outlives the leader",
    .clients = 1,
    .settings = {.view_timeout_ns = 200 * MS},
    .rules =
	{
	    {.type = VR_SYNC, VIEW(0), .act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.when = some_answers,
		.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = 900 * MS}},
	},
    .expect = view_moved,
};

/*
 * Replica 2 has taken the leader's order, and the two have committed it. Replica 1 has another one,
 * and leads next.
 */
static const struct scenario synced_scenario = {
    .id = "arrival synced",
    .story = "who leads next has another order than the one that was committed",
    .clients = 12,
    .settings = {.view_timeout_ns = 200 * MS},
    .rules =
	{
	    {.type = MESSAGE_ORDERED, .to = R(1), VIEW(0), .seq_every = 4, .act = SCENARIO_DROP},
	    {.type = VR_SYNC, .to = R(1), VIEW(0), .after = 1, .act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.when = many_answers,
		.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = 900 * MS}},
	},
    .expect = view_moved,
};

enum { SCRIPT_SEQ = 40 }; /* from here on one follower gets no requests */

static inline bool
after_the_script(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->seq > SCRIPT_SEQ;
}

static inline bool
leader_went_on(struct sim *sim)
{
	return scenario_figure(sim, 0, "executed_seq") >= SCRIPT_SEQ + 4;
}

/* A client that took their word for it would be the only one who remembers. */
static const struct scenario by_two_scenario = {
    .id = "arrival two",
    .story = "the leader and one follower alone have a request, and the leader is gone",
    .mode = "specpaxos",
    .clients = 1,
    .settings = {.view_timeout_ns = 200 * MS},
    .rules =
	{
	    {.type = MESSAGE_ORDERED,
		.to = R(2),
		VIEW(0),
		.like = after_the_script,
		.act = SCENARIO_DROP},
	    {.type = VR_SYNC, VIEW(0), .after = 1, .act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.when = leader_went_on,
		.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = 900 * MS}},
	},
    .expect = view_moved,
};

/* Four are a superquorum of five, but the leader's order is what counts. */
static const struct scenario leaderless_scenario = {
    .id = "arrival leaderless",
    .story = "all followers agree on requests that the leader lacks",
    .mode = "specpaxos",
    .faults = 2,
    .clients = 12,
    .rules = {{.type = MESSAGE_ORDERED, .to = R(0), .seq_every = 10, .act = SCENARIO_DROP}},
};

static const struct scenario sequencer_scenario = {
    .id = "arrival sequencer",
    .story = "the sequencer is gone for good, and the next one takes over",
    .sequencers = 2,
    .rules = {{.act = SCENARIO_FAULT,
	.at_ns = 200 * MS,
	.lasting = true,
	.fault = {.kind = FAULT_CRASH, .from = 1ull << 5, .end_ns = FAULT_NEVER / 2}}},
    .expect = view_moved,
};

/* Its no-ops keep committing, and followers execute each retry before it is displaced again. */
static const struct scenario leader_cut_scenario = {
    .id = "arrival leader cut",
    .story = "the sequencer reaches the followers, but never again the leader",
    .operations = 100,
    .horizon_ns = 20 * MS,
    .answered_ns = 200 * MS,
    .lost = R(0),
    .rules = {{.from = 1ull << 5,
	.to = R(0),
	.when = some_answers,
	.lasting = true,
	.act = SCENARIO_DROP}},
    .expect = view_moved,
};

static inline bool
latency_is_learnt(struct sim *sim)
{
	return sim->oracle.answered >= 20;
}

/*
 * Followers have executed each retry when its direct copy comes. The client is so patient that no
 * limit keeps its retries from the sequencer, which is node 4 here, behind the client.
 */
static const struct scenario overtaken_scenario = {
    .id = "arrival overtaken",
    .mode = "specpaxos",
    .story = "only replicas reach the leader, and the sequencer's copies overtake a client's",
    .clients = 1,
    .operations = 21,
    .horizon_ns = 4000 * MS,
    .answered_ns = 2000 * MS,
    .lost = R(0),
    .rules =
	{
	    {.from = 1ull << 3 | 1ull << 4,
		.to = R(0),
		.when = latency_is_learnt,
		.lasting = true,
		.act = SCENARIO_DROP},
	    {.from = 1ull << 3,
		.to = R(0) | R(1) | R(2),
		.lasting = true,
		.act = SCENARIO_DELAY,
		.amount = 200000},
	    {.type = MESSAGE_REPLY, .lasting = true, .act = SCENARIO_DELAY, .amount = 100 * MS},
	},
    .expect = view_moved,
};

/* Followers execute the retries that their pools have no room for, and roll back each time. */
static const struct scenario crowded_scenario = {
    .id = "arrival crowded",
    .mode = "specpaxos",
    .story = "only replicas reach the leader, and more clients retry than a pool holds",
    .clients = 100,
    .held_max = 16,
    .retry_ns = 5 * MS,
    .horizon_ns = 50 * MS,
    .answered_ns = 4000 * MS,
    .settings = {.view_timeout_ns = 200 * MS},
    .lost = R(0),
    .rules = {{.from = 1ull << 3 | 1ull << 4 | 1ull << 5,
	.to = R(0),
	.when = many_answers,
	.lasting = true,
	.act = SCENARIO_DROP}},
    .expect = view_moved,
};

static const struct scenario behind_scenario = {
    .id = "arrival behind",
    .story = "a follower is behind all logs, and takes the state",
    .operations = 600,
    .rules = {{.act = SCENARIO_FAULT,
	.at_ns = 50 * MS,
	.fault = {.kind = FAULT_CRASH, .from = R(2), .end_ns = 700 * MS}}},
};

#endif
