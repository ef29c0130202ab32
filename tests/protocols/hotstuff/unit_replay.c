/* SPDX-License-Identifier: Apache-2.0 */
/* What a HotStuff replica must do right after a restart from its disk. */
#include "protocols/hotstuff/replica.h"
#include "tests/protocols/pbft/outage_rig.h"

static bool
all_requests_are_executed(struct sim *sim)
{
	bool all = true;
	for (uint32_t i = 0; i < sim->options.instances; i++) {
		const struct hotstuff *r = node_machine(&sim->nodes[0], i);
		all &= r->executed >= r->asked;
	}
	return all;
}

static bool
answers_are_durable(struct sim *sim)
{
	const struct journal *journal = sim->nodes[0].replica->archive.journal;
	return all_requests_are_executed(sim) && journal_durable(journal) == journal_last(journal);
}

static bool
is_down(struct sim *sim)
{
	return !sim->nodes[0].up;
}

/* A read that arrives during replay is answered from this state, before any timer fires. */
static bool
replay_judge(struct sim *sim)
{
	if (sim->nodes[0].up && !all_requests_are_executed(sim))
		sim_fail(sim, "after replay a read would miss a write that was answered");
	return sim->nodes[0].up;
}

static void
replay_executes_what_waited_for_an_idle_instance(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 2,
		    .instances = 2,
		    .operations = 30,
		    .horizon_ns = 200 * MS,
		    .settings = {.reads = true},
		    .rules = {
			{.at_ns = 100 * MS, .when = answers_are_durable, POWER_CUT(REPLICAS, MS)},
			{.after = 1, .when = is_down},
			{.after = 2, .when = replay_judge},
			{.when = disks_make_fast},
		    }};
		outage_tell(&s, 3);
	}
}

/* Clients do not reach replica 3. It gives a view up with the others, and restarts. */
static void
timeout_is_repeated_without_work(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 1,
		    .operations = 30,
		    .horizon_ns = 300 * MS,
		    .lost = R(0),
		    .rules = {
			{.at_ns = 100 * MS, CRASH_FOR_GOOD(R(0))},
			{.type = HOTSTUFF_TIMEOUT,
			    .from = R(3),
			    .after = 1,
			    .times = 1,
			    POWER_CUT(R(3), MS)},
			{.type = HOTSTUFF_TIMEOUT,
			    .from = R(3),
			    .after = 1,
			    .times = 3,
			    .act = SCENARIO_DROP},
			{.from = CLIENTS, .to = R(3), .lasting = true, .act = SCENARIO_DROP},
		    }};
		outage_tell(&s, 1);
	}
}

static const struct unit_story stories[] = {
    STORY(replay_executes_what_waited_for_an_idle_instance),
    STORY(timeout_is_repeated_without_work),
};

UNIT_MAIN("hotstuff replay", stories)
