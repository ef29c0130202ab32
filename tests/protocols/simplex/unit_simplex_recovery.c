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

static const struct unit_story stories[] = {
    {"an idle recovery ends", an_idle_recovery_ends},
};

UNIT_MAIN("simplex recovery", stories)
