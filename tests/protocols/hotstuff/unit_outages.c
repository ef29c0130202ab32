/* SPDX-License-Identifier: Apache-2.0 */
/* HotStuff through hundreds of views without a commit. */
#include "protocols/hotstuff/replica.h"
#include "tests/protocols/pbft/outage_rig.h"

static struct hotstuff *
machine(const struct sim *sim, uint32_t node)
{
	return node_machine(&sim->nodes[node], 0);
}

enum { OUTAGE_VIEWS = 480 }; /* more than the tree has places, and than twice the spare heights */

static bool
batch_is_unstable(struct sim *sim)
{
	const struct hotstuff *r = machine(sim, 1);
	return r->asked > r->executed / K * K;
}

/* Also keeps the timeouts from doubling, which would only add idle ticks. */
static bool
outage_is_over(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->replicas_count; i++)
		machine(sim, i)->backoff.doublings = 0;
	return machine(sim, 1)->view > OUTAGE_VIEWS;
}

/* The journal is restated from the tree. */
static bool
tree_judge(struct sim *sim)
{
	const struct hotstuff *r = machine(sim, 1);
	uint64_t batches = 0;
	for (uint64_t height = r->checkpoints.stable + 1; height <= r->executed; height++) {
		if (chain_at(r, height) == NULL)
			sim_fail(sim, "an executed block above the stable checkpoint is gone");
	}
	for (uint32_t i = 0; i < r->tree.places_count; i++)
		batches += r->tree.blocks[i].batch_size > 0 && !r->tree.blocks[i].committed;
	if (batches > 2 * K)
		sim_fail(sim, "abandoned batches pile up");
	struct replica *replica = sim->nodes[1].replica;
	struct restating_size size = restating_measure(replica->shard);
	if (restating_space(&size, replica->archive.retention.config.block_size) >
	    journal_size(replica->archive.journal) / PLAN_JOURNAL_INTERVALS * PLAN_LOG_INTERVALS)
		sim_fail(sim, "a restatement of the tree exceeds its share of the journal");
	return true;
}

static void
outage(uint64_t senders)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 2,
		    .operations = 30,
		    .horizon_ns = 3000 * MS,
		    .settings = {.view_timeout_ns = 4 * MS},
		    .rules = {
			{.when = batch_is_unstable},
			{.after = 1, .when = outage_is_over},
			{.after = 2, .when = tree_judge, POWER_CUT(REPLICAS, MS)},
			{.type = HOTSTUFF_PROPOSAL,
			    .from = senders,
			    .after = 1,
			    .until = 2,
			    .act = SCENARIO_DROP},
			{.when = disks_make_fast},
		    }};
		outage_tell(&s, 1);
	}
}

static void
abandoned_blocks_are_few_and_evict_no_executed_one(void)
{
	outage(REPLICAS);
}

static void
heights_last_while_every_second_view_fails(void)
{
	outage(R(0) | R(2));
}

/* ---- A QC that turns up when its voters have dropped the block ------------------------------- */

enum { HIDDEN_VIEW = 8 }; /* replica 0 leads it, and replica 1 collects its votes */

static uint64_t outage_view; /* the last view whose proposal is lost */

static bool
is_early(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->view == HIDDEN_VIEW || h->view == HIDDEN_VIEW + 1;
}

static bool
is_later(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->view > HIDDEN_VIEW && h->view <= outage_view;
}

/* From here on the TIMEOUTs of replicas 0, 2 and 3 no longer hold three votes for the block. */
static bool
one_has_voted_anew(struct sim *sim)
{
	return machine(sim, 2)->votes[2].head.view > HIDDEN_VIEW;
}

static bool
block_is_dropped(struct sim *sim)
{
	const struct qc_head *hidden = &machine(sim, 1)->high.head;
	bool dropped = hidden->view == HIDDEN_VIEW;
	for (uint32_t i = 0; i < sim->replicas_count; i++) {
		machine(sim, i)->backoff.doublings = 0;
		dropped &= i == 1 || tree_find(&machine(sim, i)->tree, hidden->digest32) == NULL;
	}
	outage_view = dropped ? machine(sim, 2)->view + 1 : outage_view;
	return dropped;
}

/*
 * Nobody lies. Replica 1 is cut off, and only then gets the last vote. Each of the others stores
 * its own proposals until the block is evicted. Then one of them crashes, and replica 1 is needed.
 */
static void
late_qc(bool collector_has_block)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 2,
		    .operations = 30,
		    .horizon_ns = 3000 * MS,
		    .lost = R(3),
		    .views_max = 4,
		    .settings = {.view_timeout_ns = 4 * MS},
		    .rules = {
			{.when = one_has_voted_anew},
			{.after = 1, .when = block_is_dropped, CRASH_FOR_GOOD(R(3))},
			{.type = HOTSTUFF_PROPOSAL,
			    .to = R(1),
			    .view = SCENARIO_IS(HIDDEN_VIEW),
			    .act = collector_has_block ? SCENARIO_HOLD : SCENARIO_DROP,
			    .amount = 1},
			{.type = HOTSTUFF_VOTE,
			    .from = R(0),
			    .to = R(1),
			    .view = SCENARIO_IS(HIDDEN_VIEW),
			    .until = 1,
			    .act = SCENARIO_HOLD,
			    .amount = 1},
			{.type = HOTSTUFF_TIMEOUT,
			    .from = R(0),
			    .like = is_early,
			    .act = SCENARIO_DROP},
			{.type = HOTSTUFF_TIMEOUT,
			    .to = R(0),
			    .like = is_early,
			    .act = SCENARIO_DROP},
			{.type = HOTSTUFF_PROPOSAL, .like = is_later, .act = SCENARIO_DROP},
			{.from = R(1), .after = 1, .until = 2, .act = SCENARIO_DROP},
			{.to = R(1), .after = 1, .until = 2, .act = SCENARIO_DROP},
			{.when = disks_make_fast},
		    }};
		outage_view = UINT64_MAX;
		outage_tell(&s, 1);
	}
}

static void
late_qc_of_a_lost_block_is_given_up(void)
{
	late_qc(false);
}

static void
late_qc_is_taken_with_its_block(void)
{
	late_qc(true);
}

static const struct unit_story stories[] = {
    STORY(abandoned_blocks_are_few_and_evict_no_executed_one),
    STORY(heights_last_while_every_second_view_fails),
    STORY(late_qc_of_a_lost_block_is_given_up),
    STORY(late_qc_is_taken_with_its_block),
};

UNIT_MAIN("hotstuff outages", stories)
