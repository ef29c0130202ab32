/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Scenarios of PBFT where a replica has fetched a state, or is about to: what others still need of
 * it below that state, and what it must not say there. See pbft_restarts.h.
 */
#ifndef OSKR_TESTS_PBFT_FETCHED_H
#define OSKR_TESTS_PBFT_FETCHED_H

#include "tests/support/scenario_rig.h"

#include "engine/kv/kv_op.h"
#include "protocols/pbft/replica.h"

/* Few batches between checkpoints: so a scenario comes to one soon. */
enum { K = 4 };

#define SEVEN 0x7full

/* What the rules of a run have found out; a new run begins where time goes back. */
static struct {
	uint64_t now_ns;
	uint64_t base; /* the slots in question are the K above; 0: not chosen yet */
	bool over;     /* the state at base + K was fetched */
} seen_run;

static void
run_follow(const struct sim *sim)
{
	if (sim->now_ns < seen_run.now_ns)
		memset(&seen_run, 0, sizeof(seen_run));
	seen_run.now_ns = sim->now_ns;
}

static const struct pbft *
machine_of(const struct sim *sim, uint16_t replica, uint32_t instance)
{
	return node_machine(&sim->nodes[replica], instance);
}

/* ---- States that were fetched ------------------------------------------------------------ */

/*
 * Seven replicas, of which two may fail. K slots above a checkpoint are committed at some, prepared
 * at others, and two have heard nothing of them. Replica 3 fetches the state after them: f + 1
 * vouch for it, but it is stable nowhere.
 */
static bool
is_fetched(struct sim *sim)
{
	run_follow(sim);
	const struct pbft *r = machine_of(sim, 3, sim->options.instances - 1);
	seen_run.over |= seen_run.base != 0 && r->executed >= seen_run.base + K;
	return seen_run.over;
}

/* A checkpoint of the last instance, above which the network is about to lose messages. */
static bool
is_above_base(struct sim *sim, const struct message_header *h)
{
	run_follow(sim);
	bool last = h->instance == sim->options.instances - 1;
	if (seen_run.base == 0 && sim->now_ns > 100 * MS && h->type == PBFT_PRE_PREPARE && last &&
	    h->seq % K == 1 && h->seq > K)
		seen_run.base = h->seq - 1;
	return seen_run.base != 0 && h->seq > seen_run.base;
}

/* Of the slots in question replicas in `deaf` hear nothing, those in `left` not that they are
   committed. */
static bool
slot_is_lost(const struct message_header *h, uint16_t to, uint64_t deaf, uint64_t left)
{
	switch (h->type) {
	case PBFT_PRE_PREPARE:
	case PBFT_PREPARE:
	case PBFT_BATCH:
		return (deaf >> to & 1) != 0;
	case PBFT_COMMIT:
	case PBFT_DECIDED:
		return ((deaf | left) >> to & 1) != 0;
	default:
		return false;
	}
}

static bool
is_lost_of_two(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (!is_above_base(sim, h) || is_fetched(sim))
		return false;
	if (h->type == BFT_CHECKPOINT)
		return to == 1 || to == 2 || to == 4 || (to == 3 && h->instance == 1);
	return h->instance == 1 && slot_is_lost(h, to, R(2) | R(4), R(1) | R(3));
}

/*
 * Instance 0 has fetched the state. Then two that had committed the slots of instance 1 are gone:
 * replica 0 alone knows that they are decided, two vouch for the state, and f + 1 are three. So
 * replicas 1, 2 and 4 need q votes, and replica 3 must not think that it is past giving its own.
 */
static const struct scenario sibling_fetched_scenario = {
    .id = "sibling fetched",
    .story = "votes are needed below a state that a sibling instance fetched",
    .mode = "pbft",
    .faults = 2,
    .instances = 2,
    .lost = R(5) | R(6),
    .operations = 2000,
    .settings = {.checkpoint_interval = K, .view_timeout_ns = 100 * MS},
    .rules =
	{
	    {.from = SEVEN, .like = is_lost_of_two, .act = SCENARIO_DROP},
	    {.when = is_fetched,
		.act = SCENARIO_FAULT,
		.lasting = true,
		.fault = {.kind = FAULT_CRASH, .from = R(5) | R(6), .end_ns = FAULT_NEVER}},
	},
};

static bool
is_lost_of_one(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (!is_above_base(sim, h) || is_fetched(sim))
		return false;
	if (h->type == BFT_CHECKPOINT)
		return to == 0 || to == 2 || to == 4;
	return slot_is_lost(h, to, R(3) | R(4), R(0) | R(2));
}

/* The next primary is up: it must not take the turn of replica 3 itself to get at its vote. */
static const char *
next_view_serves(struct sim *sim)
{
	return views_max(sim) == 1 ? NULL : "other than one view change";
}

/* The same with one instance: replica 3 has a place for its vote, but not the batches. */
static const struct scenario batches_below_scenario = {
    .id = "batches below",
    .story = "votes are needed for batches below a fetched state",
    .mode = "pbft",
    .faults = 2,
    .lost = R(5) | R(6),
    .operations = 2000,
    .settings = {.checkpoint_interval = K, .view_timeout_ns = 100 * MS},
    .rules =
	{
	    {.from = SEVEN, .like = is_lost_of_one, .act = SCENARIO_DROP},
	    {.when = is_fetched,
		.act = SCENARIO_FAULT,
		.lasting = true,
		.fault = {.kind = FAULT_CRASH, .from = R(5) | R(6), .end_ns = FAULT_NEVER}},
	},
    .expect = next_view_serves,
};

/* Long before, replica 3 hears nothing any more, and then of the state after the slots alone. */
static bool
is_lost_of_late(struct sim *sim, const struct message_header *h, uint16_t to)
{
	bool lost = is_lost_of_one(sim, h, to);
	if (to != 3 || sim->now_ns < 20 * MS || is_fetched(sim))
		return lost;
	return h->type == BFT_CHECKPOINT ? seen_run.base == 0 || h->seq <= seen_run.base
					 : slot_is_lost(h, to, R(3), 0);
}

/*
 * The state that replica 3 fetches is more than a window above what is stable to it, and nobody can
 * make that state stable: it has to go on from a checkpoint that it never had.
 */
static const struct scenario skipped_checkpoint_scenario = {
    .id = "skipped checkpoint",
    .story = "votes are needed above a checkpoint that a fetched state has skipped",
    .mode = "pbft",
    .faults = 2,
    .lost = R(5) | R(6),
    .operations = 2000,
    .settings = {.checkpoint_interval = K, .view_timeout_ns = 100 * MS},
    .rules =
	{
	    {.from = SEVEN, .like = is_lost_of_late, .act = SCENARIO_DROP},
	    {.when = is_fetched,
		.act = SCENARIO_FAULT,
		.lasting = true,
		.fault = {.kind = FAULT_CRASH, .from = R(5) | R(6), .end_ns = FAULT_NEVER}},
	},
};

/* ---- Checkpoints that wait for their votes ------------------------------------------------- */

static bool
is_early_vote(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct pbft *r = node_machine(&sim->nodes[to], 0);
	bool early = sim->now_ns < 400 * MS;
	if (early && (h->seq > K || r->checkpoints.vouched_seen.seq > K))
		sim_fail(sim, "scenario: the second checkpoint is vouched for");
	return early;
}

static const struct scenario no_votes_scenario = {
    .id = "no votes",
    .story = "all votes for checkpoints are lost, so the log fills and the view changes",
    .mode = "pbft",
    .views_max = 10,
    .settings = {.checkpoint_interval = K, .view_timeout_ns = 100 * MS},
    .rules = {{.type = BFT_CHECKPOINT, .like = is_early_vote, .act = SCENARIO_DROP}},
};

static bool
is_late_in_second(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	return h->instance == 1 && h->seq >= 4ull * sim->plan.protocol.checkpoint_interval;
}

static bool
first_is_ahead(struct sim *sim)
{
	const struct pbft *a = node_machine(&sim->nodes[0], 0);
	const struct pbft *b = node_machine(&sim->nodes[1], 0);
	return min_u64(a->checkpoints.stable, b->checkpoints.stable) >= 5 * a->interval;
}

static const struct scenario two_targets_scenario = {
    .id = "two targets",
    .story = "an instance asks for a state that is gone, while its sibling fetches the next",
    .mode = "pbft",
    .instances = 2,
    .batch = 1,
    .clients = 1,
    .faulty = R(2),
    .lost = R(2),
    .views_max = 10,
    .rules =
	{
	    {.when = first_is_ahead, .act = SCENARIO_COUNT},
	    {.to = R(3), .until = 1, .act = SCENARIO_DROP},
	    {.type = BFT_CHECKPOINT, .from = R(2), .like = is_late_in_second, .act = SCENARIO_DROP},
	    {.from = R(2), .after = 1, .act = SCENARIO_DROP, .lasting = true},
	},
};

/* ---- A proposal below what a view starts from ---------------------------------------------- */

static uint64_t start_seen; /* the checkpoint that view 1 starts from, and replica 3 lacks */
static bool voted_below;

/* From a while on replica 3 hears of no batch and no checkpoint, before view 1; then of no state.
 */
static bool
is_lost_to_third(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (sim->now_ns < seen_run.now_ns) {
		start_seen = 0;
		voted_below = false;
	}
	run_follow(sim);
	voted_below |= h->type == PBFT_PREPARE && h->sender == 3 && h->view == 1 &&
		       start_seen != 0 && h->seq <= start_seen;
	if (to != 3 || sim->now_ns < 50 * MS)
		return false;
	return h->type == MESSAGE_BLOCKS || h->type == BFT_CHECKPOINT ||
	       (h->view == 0 && slot_is_lost(h, to, R(3), 0));
}

/* The others are a checkpoint ahead of it. */
static bool
is_third_behind(struct sim *sim)
{
	return machine_of(sim, 1, 0)->checkpoints.stable >
	       machine_of(sim, 3, 0)->checkpoints.stable;
}

static bool
is_third_in_next(struct sim *sim)
{
	const struct pbft *r = machine_of(sim, 3, 0);
	if (!r->active || r->me.view != 1 || !r->checkpoints.moving)
		return false;
	const struct new_view_head *head = (const void *)(r->entered.message + 1);
	start_seen = head->start;
	return true;
}

static void
null_at_start(struct scenario_letter *l)
{
	struct message_header *h = l->letter->header;
	h->type = PBFT_PRE_PREPARE;
	h->view = 1;
	h->seq = start_seen;
	l->letter->body_size = 0;
}

static const char *
nobody_voted_below(struct sim *sim)
{
	(void)sim;
	return voted_below ? "a vote for what was decided before the view began" : NULL;
}

/* Replica 1 leads view 1, and lies: it proposes anew what the state on its way to replica 3 holds.
 */
static const struct scenario below_start_scenario = {
    .id = "below start",
    .story = "a primary proposes below the checkpoint that its view starts from",
    .mode = "pbft",
    .faulty = R(1),
    .operations = 2000,
    .rules =
	{
	    {.from = REPLICAS, .until = 3, .like = is_lost_to_third, .act = SCENARIO_DROP},
	    {.at_ns = 50 * MS,
		.when = is_third_behind,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_PARTITION,
		    .from = R(0),
		    .to = R(1) | R(2) | R(3),
		    .end_ns = 200 * MS}},
	    {.after = 4, .at_ns = 300 * MS, .act = SCENARIO_COUNT},
	    {.when = is_third_in_next,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(1), .to = R(3)},
		.mutate = null_at_start},
	},
    .expect = nobody_voted_below,
};

#endif
