/* SPDX-License-Identifier: Apache-2.0 */
/* In an idle cluster, only the recovering replica learns that the blocks made for it are final. */
#include "tests/support/scenario_rig.h"

#include "protocols/bft/chain/replica.h"
#include "protocols/simplex/simplex.h"

enum { FORGETS = 2, SEEDS = 20 };

static bool voted_alone;

static bool
is_lost(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct chain *peer = node_machine(&sim->nodes[0], 0);
	if (sim->now_ns >= 1600 * MS)
		return false;
	voted_alone |=
	    h->type == BFT_CHECKPOINT && h->sender == FORGETS && h->seq > peer->decided.height;
	return h->type == SIMPLEX_FINALIZE && to != FORGETS;
}

static bool
recovery_check(struct sim *sim)
{
	if (sim_node_recovers(&sim->nodes[FORGETS]))
		sim_fail(sim, "scenario: the recovery waits for a request");
	return true;
}

static void
an_idle_recovery_ends(void)
{
	struct fault planned[] = {
	    {.kind = FAULT_QUIET, .from = CLIENTS, .to = CLIENTS, .end_ns = 2900 * MS},
	    {.kind = FAULT_AMNESIA, .from = R(FORGETS), .start_ns = 1500 * MS, .end_ns = 1501 * MS},
	};
	const struct scenario s = {.mode = "simplex",
	    .window = 2,
	    .operations = 200,
	    .horizon_ns = 3000 * MS,
	    .settings = {.checkpoint_interval = 4},
	    .planned = planned,
	    .planned_count = 2,
	    .rules = {{.from = REPLICAS, .at_ns = 1500 * MS, .like = is_lost, .act = SCENARIO_DROP},
		{.at_ns = 2800 * MS, .when = recovery_check, .act = SCENARIO_COUNT}}};
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		struct sim_report report;
		planned[0].start_ns = seed * 60 * MS;
		scenario_run(&s, seed, NULL, &report);
		CU_ASSERT_FALSE(report.failed);
		if (report.failed)
			printf("\n    seed %lu: %s\n", seed, report.violation);
	}
	CU_ASSERT(voted_alone);
}

static bool
has_batch(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct chain *leader = node_machine(&sim->nodes[h->sender], 0);
	const struct block *b = tree_find(&leader->tree, h->digest);
	/* The own copy may not be back yet. Then the leader has just taken its requests. */
	const struct pool *pool = &leader->requests.pool;
	return to != h->sender && (b != NULL ? b->batch_size > 0 : pool->unordered < pool->count);
}

/* Blocks with requests take 2.5 timeouts. The empty ones in between are quick, and final. */
static void
timeouts_grow_despite_empty_commits(void)
{
	static const char *const modes[] = {"hotstuff2", "simplex", "minimmit"};
	for (uint32_t i = 0; i < 6; i++) {
		const struct scenario s = {.mode = modes[i / 2],
		    .faults = (uint16_t)(2 + i % 2),
		    .clients = 1,
		    .operations = 5,
		    .horizon_ns = 10 * MS,
		    .answered_ns = 10000 * MS,
		    .views_max = 1000,
		    .timeouts_max = 500,
		    .rules = {{.type = CHAIN_PROPOSAL,
			.like = has_batch,
			.lasting = true,
			.act = SCENARIO_DELAY,
			.amount = 50 * MS}}};
		struct sim_report report;
		scenario_run(&s, 1, NULL, &report);
		CU_ASSERT_FALSE(report.failed);
		if (report.failed)
			printf("\n    %s, f = %u: %s\n", s.mode, 2 + i % 2, report.violation);
	}
}

static const struct unit_story stories[] = {
    {"timeouts grow despite empty commits", timeouts_grow_despite_empty_commits},
    {"an idle recovery ends", an_idle_recovery_ends},
};

UNIT_MAIN("simplex recovery", stories)
