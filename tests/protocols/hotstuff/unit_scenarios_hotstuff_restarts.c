/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replicas of HotStuff and of HotStuff-2 that start anew without their memory: one after
 * the other, as an operator restarts them who waits for "has recovered" each time; and
 * one whose former votes a liar keeps for later. No more than f are faulty at a time.
 */
#include "tests/protocols/hotstuff/hotstuff_forms.h"
#include "tests/protocols/hotstuff/hotstuff_plots.h"

/* ---- One after the other --------------------------------------------------------------- */

static uint64_t restarted_ns; /* the last one: has it begun? */

static bool
all_have_recovered(const struct sim *sim)
{
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		if (!sim->nodes[i].up || sim->nodes[i].forgets)
			return false;
		for (uint32_t j = 0; j < sim->options.instances; j++) {
			if (machine_of(sim, i, j)->silent)
				return false;
		}
	}
	return true;
}

/* The operator restarts the next one. */
static bool
goes_on(struct sim *sim)
{
	if (sim->now_ns < restarted_ns) /* that was another run */
		restarted_ns = 0;
	if (sim->now_ns < restarted_ns + MS || !all_have_recovered(sim))
		return false;
	restarted_ns = sim->now_ns;
	return true;
}

#define RESTART(number, node)                                                                 \
	{                                                                                     \
		.after = (number), .at_ns = 100 * MS, .when = goes_on, .act = SCENARIO_FAULT, \
		.fault = {.kind = FAULT_AMNESIA, .from = R(node), .end_ns = 2 * MS},          \
	}
#define RESTARTED(number)                                              \
	{                                                              \
		.after = (number), .at_ns = 100 * MS, .when = goes_on, \
	}
#define RESTARTS_4(a, b, c, d)                                                           \
	{                                                                                \
		RESTART(0, a), RESTART(1, b), RESTART(2, c), RESTART(3, d), RESTARTED(4) \
	}
#define RESTARTS_7                                                                         \
	{                                                                                  \
		RESTART(0, 3), RESTART(1, 2), RESTART(2, 6), RESTART(3, 0), RESTART(4, 1), \
		    RESTART(5, 5), RESTART(6, 4), RESTARTED(7)                             \
	}
#define RESTARTS_13                                                                            \
	{                                                                                      \
		RESTART(0, 0), RESTART(1, 1), RESTART(2, 2), RESTART(3, 3), RESTART(4, 4),     \
		    RESTART(5, 5), RESTART(6, 6), RESTART(7, 7), RESTART(8, 8), RESTART(9, 9), \
		    RESTART(10, 10), RESTART(11, 11), RESTART(12, 12), RESTARTED(13)           \
	}

/* An operation now and then: most replicas start anew while nobody asks for anything. */
#define IDLE .clients = 2, .operations = 16, .horizon_ns = 8000 * MS
#define BUSY .clients = 20, .operations = 6000, .horizon_ns = 2000 * MS

static const struct scenario idle_scenario = {
    .id = "in turn, idle",
    .story = "all start anew, one after the other, while nobody asks",
    IDLE,
    .rules = RESTARTS_4(0, 1, 2, 3),
};
static const struct scenario idle_back_scenario = {
    .id = "in turn, idle, backwards",
    .story = "all start anew, the last one first, while nobody asks",
    IDLE,
    .rules = RESTARTS_4(3, 2, 1, 0),
};
static const struct scenario busy_scenario = {
    .id = "in turn, busy",
    .story = "all start anew under load, one after the other",
    BUSY,
    .rules = RESTARTS_4(2, 0, 3, 1),
};
static const struct scenario idle_instances_scenario = {
    .id = "in turn, idle, three instances",
    .story = "the same with several instances, while nobody asks",
    .instances = 3,
    IDLE,
    .rules = RESTARTS_4(1, 3, 0, 2),
};
static const struct scenario busy_instances_scenario = {
    .id = "in turn, busy, two instances",
    .story = "the same with several instances, under load",
    .instances = 2,
    BUSY,
    .rules = RESTARTS_4(0, 1, 2, 3),
};
static const struct scenario idle_7_scenario = {
    .id = "in turn, idle, n = 7",
    .story = "seven replicas start anew, one after the other, while nobody asks",
    .faults = 2,
    IDLE,
    .rules = RESTARTS_7,
};
static const struct scenario busy_7_scenario = {
    .id = "in turn, busy, n = 7",
    .story = "seven replicas start anew under load, one after the other",
    .faults = 2,
    BUSY,
    .rules = RESTARTS_7,
};
static const struct scenario idle_13_scenario = {
    .id = "in turn, idle, n = 13",
    .story = "thirteen replicas start anew, one after the other, while nobody asks",
    .faults = 4,
    IDLE,
    .rules = RESTARTS_13,
};

static void
all_in_turn(void)
{
	tell_both(&idle_scenario);
	tell_both(&idle_back_scenario);
	tell_both(&busy_scenario);
}

static void
all_in_turn_with_instances(void)
{
	tell_both(&idle_instances_scenario);
	tell_both(&busy_instances_scenario);
}

static void
more_replicas_in_turn(void)
{
	tell_both(&idle_7_scenario);
	tell_both(&busy_7_scenario);
	tell_both(&idle_13_scenario);
}

static void
all_in_turn_where_leaders_stay(void)
{
	tell_where_leaders_stay(&idle_scenario);
	tell_where_leaders_stay(&idle_back_scenario);
	tell_where_leaders_stay(&busy_scenario);
	tell_where_leaders_stay(&idle_7_scenario);
	tell_where_leaders_stay(&busy_instances_scenario);
}

static void
former_votes(void)
{
	tell_both(&former_votes_scenario);
}

/* ---- What an offline backup finds ------------------------------------------------------ */

static uint64_t answered_position;

static bool
answer_note(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)to;
	answered_position = executor_position(&sim->nodes[header->sender].replica->executor);
	return true;
}

static bool
directory_has_answer(struct sim *sim)
{
	const struct sim_node *node = &sim->nodes[0];
	return node->up && machine_of(sim, 0, 0)->resumed && sim->now_ns < 900 * MS &&
	       executor_position(&node->replica->executor) >= answered_position;
}

/* Each instance's blocks may be on the disks of another quorum, and a backup reads only one. */
static const struct scenario answer_on_disk_scenario = {
    .id = "answer on disk",
    .story = "with several instances, a replica's own directory has what it has answered",
    .instances = 2,
    .clients = 1,
    .operations = 20,
    .disk = true,
    .settings = {.view_timeout_ns = 100 * MS},
    .rules =
	{
	    {.type = MESSAGE_REPLY,
		.from = R(0),
		.like = answer_note,
		.times = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(0), .end_ns = 5 * MS}},
	    {.from = REPLICAS,
		.to = R(0),
		.after = 1,
		.until = 3,
		.act = SCENARIO_DROP,
		.optional = true},
	    {.after = 1, .when = directory_has_answer},
	},
};

static void
answer_on_disk(void)
{
	struct scenario s = answer_on_disk_scenario;
	for (s.rules[0].nth = 1; s.rules[0].nth <= 4; s.rules[0].nth++)
		tell_both(&s);
}

static const struct unit_story stories[] = {
    {"all start anew in turn", all_in_turn},
    {"all start anew in turn, several instances", all_in_turn_with_instances},
    {"more replicas start anew in turn", more_replicas_in_turn},
    {"all start anew in turn where leaders stay", all_in_turn_where_leaders_stay},
    {"a vote that its replica forgot", former_votes},
    {"one directory has the answers of all instances", answer_on_disk},
};

UNIT_MAIN("scenarios_hotstuff_restarts", stories)
