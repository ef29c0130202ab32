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
		machine(sim, i)->backoff = 0;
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

static const struct unit_story stories[] = {
    STORY(abandoned_blocks_are_few_and_evict_no_executed_one),
    STORY(heights_last_while_every_second_view_fails),
};

UNIT_MAIN("hotstuff outages", stories)
