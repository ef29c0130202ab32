/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The rounds of Fast Paxos: told by unit_scenarios_fastpaxos.c, and with the rule in question
 * broken by unit_mutants_fastpaxos.c. specpaxos/arrival_scripts.h has the cases that both modes
 * share.
 */
#ifndef OSKR_TESTS_FASTPAXOS_SCRIPTS_H
#define OSKR_TESTS_FASTPAXOS_SCRIPTS_H

#include "tests/support/latency_watch.h"

#include "protocols/fastpaxos/fastpaxos.h"

#define FIRST_VIEW .view = SCENARIO_IS(0)
#define NUMBER(k)  .type = MESSAGE_ORDERED, FIRST_VIEW, .seq = SCENARIO_IS(k), .lasting = true

enum { SLOT = 50, SLOTS_MAX = 512, FOLLOWERS = 4 };

/* ---- the paper's definition of "chosen", for five replicas ------------------------- */

/* What the followers have sent in the first view, whether or not it arrived. */
static uint64_t cast[SLOTS_MAX][1 + FOLLOWERS];

static inline bool
votes_note(struct sim *sim, const struct message_header *header, uint16_t to)
{
	const uint64_t *values = (const uint64_t *)(const void *)(header + 1) + 1;
	uint64_t count = (header->size - sizeof(*header)) / sizeof(uint64_t) - 1;
	(void)sim;
	(void)to;
	for (uint64_t i = 0; i < count && header->seq + i < SLOTS_MAX; i++)
		cast[header->seq + i][header->sender] = values[i];
	return true;
}

static inline bool
votes_clear(struct sim *sim)
{
	(void)sim;
	memset(cast, 0, sizeof(cast));
	return true;
}

#define VOTES_WATCH                                                                     \
	{.when = votes_clear},                                                          \
	{                                                                               \
		.type = FASTPAXOS_VOTE, FIRST_VIEW, .like = votes_note, .lasting = true \
	}

/* The value that all followers, a fast quorum, have voted for. */
static inline uint64_t
chosen(uint64_t seq)
{
	for (uint32_t i = 2; i <= FOLLOWERS; i++) {
		if (cast[seq][i] != cast[seq][1])
			return FASTPAXOS_NONE;
	}
	return cast[seq][1];
}

static inline const char *
chosen_is_kept(struct sim *sim)
{
	const struct vr *r = node_machine(&sim->nodes[2], 0);
	if (chosen(SLOT + 2) == FASTPAXOS_NONE || r->log.committed < SLOT + 2)
		return "the slot in question was not chosen";
	for (uint64_t seq = 1; seq <= r->log.committed && seq < SLOTS_MAX; seq++) {
		if (chosen(seq) != FASTPAXOS_NONE && chosen(seq) != fastpaxos_logged(r, seq))
			return "a slot has another value than its fast quorum voted for";
	}
	return NULL;
}

/* ---- collisions -------------------------------------------------------------------- */

static inline const char *
recovered_at_once(struct sim *sim)
{
	uint64_t classic = scenario_figure(sim, 0, "slots_classic");
	if (classic == 0)
		return "no classic round";
	if (classic > 3ull * sim->options.clients)
		return "the fast path did not resume";
	return latency_is_within(LATENCY_MAX_NS);
}

static const struct scenario swapped_scenario = {
    .id = "fast swapped",
    .story = "one follower gets two requests in the other order, and the leader's own wins",
    .mode = "fastpaxos",
    WITHOUT_TIMERS,
    .rules = {LATENCY_WATCH, {NUMBER(SLOT), .to = R(2), .act = SCENARIO_HOLD, .amount = 3},
	{NUMBER(SLOT + 2)}},
    .expect = recovered_at_once,
};

static const struct scenario shifted_scenario = {
    .id = "fast shifted",
    .story = "one follower misses a request, and votes for each later one a slot too early",
    .mode = "fastpaxos",
    WITHOUT_TIMERS,
    .rules = {LATENCY_WATCH, {NUMBER(SLOT), .to = R(2), .act = SCENARIO_DROP}},
    .expect = recovered_at_once,
};

static const struct scenario loser_scenario = {
    .id = "fast loser",
    .story = "the leader misses a request, which loses its slot and is proposed again",
    .mode = "fastpaxos",
    WITHOUT_TIMERS,
    .rules = {LATENCY_WATCH, {NUMBER(SLOT), .to = R(0), .act = SCENARIO_DROP}},
    .expect = recovered_at_once,
};

static inline const char *
all_were_fast(struct sim *sim)
{
	if (scenario_figure(sim, 0, "slots_classic") != 0)
		return "a classic round, although a fast quorum agreed";
	const char *wrong = chosen_is_kept(sim);
	return wrong != NULL ? wrong : latency_is_within(LATENCY_MAX_NS);
}

static const struct scenario outvoted_scenario = {
    .id = "fast outvoted",
    .story = "four followers choose a request that the leader has missed",
    .mode = "fastpaxos",
    .faults = 2,
    WITHOUT_TIMERS,
    .rules = {LATENCY_WATCH, VOTES_WATCH, {NUMBER(SLOT), .to = R(0), .act = SCENARIO_DROP}},
    .expect = all_were_fast,
};

static const struct scenario bound_scenario = {
    .id = "fast bound",
    .story = "the leader hears only two of those four, and must pick their value, not its own",
    .mode = "fastpaxos",
    .faults = 2,
    WITHOUT_TIMERS,
    .rules = {VOTES_WATCH, {NUMBER(SLOT), .to = R(0), .act = SCENARIO_DROP},
	{.type = FASTPAXOS_VOTE,
	    .from = R(3) | R(4),
	    .after = 3,
	    .times = 12,
	    .lasting = true,
	    .act = SCENARIO_DROP}},
    .expect = chosen_is_kept,
};

static inline const char *
none_was_repeated(struct sim *sim)
{
	return latency_is_within(sim->options.retry_ns / 4);
}

static const struct scenario lonely_scenario = {
    .id = "fast lonely",
    .story = "a request reaches one follower alone, so the classic round needs its own phase 1",
    .mode = "fastpaxos",
    .clients = 1,
    WITHOUT_TIMERS,
    .rules = {LATENCY_WATCH, {NUMBER(SLOT), .to = R(0) | R(1), .act = SCENARIO_DROP}},
    .expect = none_was_repeated,
};

#define REORDERED(name, f)                                                                       \
	{                                                                                        \
		.id = (name), .story = "frames overtake each other, and no client has to retry", \
		.mode = "fastpaxos", .faults = (f), .clients = LATENCY_CLIENTS_MAX,              \
		.operations = 1000, .window = 64, .horizon_ns = MS, .retry_ns = 1500 * MS,       \
		.settings = {.view_timeout_ns = 2000 * MS, .checkpoint_interval = 512},          \
		.rules = {LATENCY_WATCH}, .expect = none_was_repeated,                           \
	}

/* Some requests lose several times. */
static const struct scenario reordered_scenario = REORDERED("fast reordered", 1);
static const struct scenario reordered_five_scenario = REORDERED("fast reordered five", 2);

/* ---- a new leader ------------------------------------------------------------------ */

static inline bool
slot_is_executed(struct sim *sim)
{
	return scenario_figure(sim, 0, "executed_seq") >= SLOT;
}

#define GONE(mask)                              \
	.act = SCENARIO_FAULT, .lasting = true, \
	.fault = {.kind = FAULT_CRASH, .from = (mask), .end_ns = FAULT_NEVER / 2}
#define NO_SYNC                                                                                  \
	{                                                                                        \
		.type = VR_SYNC, FIRST_VIEW, .like = is_late, .lasting = true, .optional = true, \
		.act = SCENARIO_DROP                                                             \
	}

static inline bool
is_late(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->seq >= SLOT;
}

static const struct scenario seen_by_some_scenario = {
    .id = "fast seen by some",
    .story = "the leader answers a request that its successor never got, and is gone",
    .mode = "fastpaxos",
    .faults = 2,
    .clients = 1,
    .lost = R(0),
    WITHOUT_TIMERS,
    .rules = {NO_SYNC, {NUMBER(SLOT), .to = R(1), .act = SCENARIO_DROP},
	{.when = slot_is_executed, GONE(R(0))}},
    .expect = view_moved,
};

static inline bool
later_slot_is_chosen(struct sim *sim)
{
	(void)sim;
	return chosen(SLOT + 2) != FASTPAXOS_NONE;
}

/* The next view's quorum is replicas 1 to 3, with a different request each in one slot. */
static const struct scenario beyond_collision_scenario = {
    .id = "fast beyond a collision",
    .story = "a value is chosen behind a slot that has none, and the leader is gone",
    .mode = "fastpaxos",
    .faults = 2,
    .lost = R(0) | R(4),
    WITHOUT_TIMERS,
    .rules = {VOTES_WATCH,
	{.type = FASTPAXOS_VOTE, FIRST_VIEW, .after = 4, .lasting = true, .act = SCENARIO_DROP},
	{NUMBER(SLOT - 1), .to = R(2) | R(3), .act = SCENARIO_HOLD, .amount = 6},
	{NUMBER(SLOT), .to = R(3), .act = SCENARIO_HOLD, .amount = 6}, {NUMBER(SLOT + 2)},
	{.when = later_slot_is_chosen, GONE(R(0) | R(4))}},
    .expect = chosen_is_kept,
};

/* ---- power cuts -------------------------------------------------------------------- */

#define POWER_OFF(mask, ns) \
	.act = SCENARIO_FAULT, .fault = {.kind = FAULT_POWER, .from = (mask), .end_ns = (ns)}

static const struct scenario unsent_scenario = {
    .id = "fast unsent",
    .story = "a follower's power is cut between a request and its vote; then everybody's is",
    .mode = "fastpaxos",
    .disk = true,
    .clients = 1,
    .settings = {.view_timeout_ns = 200 * MS},
    .rules = {{.type = MESSAGE_ORDERED, .to = R(1), .seq = SCENARIO_IS(20), POWER_OFF(R(1), MS)},
	{.act = SCENARIO_FAULT,
	    .at_ns = 300 * MS,
	    .fault = {.kind = FAULT_SLOW_DISK,
		.from = R(1) | R(2),
		.amount = 2 * MS,
		.end_ns = 200 * MS}},
	{.type = MESSAGE_REPLY, .at_ns = 400 * MS, .times = 1, POWER_OFF(R(0) | R(1) | R(2), MS)}},
};

/* The record that the slot was chosen is not on the leader's disk. Its vote is. */
static const struct scenario own_vote_scenario = {
    .id = "fast own vote",
    .story = "the leader loses power as it answers, and makes the next view with one follower",
    .mode = "fastpaxos",
    .disk = true,
    .clients = 1,
    .rules = {{.type = MESSAGE_REPLY, .at_ns = 100 * MS, .times = 1, POWER_OFF(R(0), MS)},
	{.after = 1, POWER_OFF(R(2), 500 * MS)}},
    .expect = view_moved,
};

#endif
