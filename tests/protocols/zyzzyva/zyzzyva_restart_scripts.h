/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replicas that lose their memory, one after the other: unit_scenarios_zyzzyva_restarts.c
 * tells these, unit_mutants_zyzzyva.c with the rule broken that each is about. One thread.
 */
#ifndef OSKR_TESTS_ZYZZYVA_RESTART_SCRIPTS_H
#define OSKR_TESTS_ZYZZYVA_RESTART_SCRIPTS_H

#include "tests/protocols/zyzzyva/zyzzyva_scripts.h"

#include "protocols/zyzzyva/replica.h"

static inline const struct zyzzyva *
replica_of(const struct sim *sim, uint16_t i)
{
	return node_machine(&sim->nodes[i], 0);
}

/* ---- Z30: a restart at a time, while nobody asks ---------------------------------------- */

/* As an operator waits for it who reads "has recovered". True: the next one is restarted now. */
static inline bool
all_have_recovered(struct sim *sim)
{
	static uint64_t last_ns;
	if (sim->now_ns >= last_ns && sim->now_ns < last_ns + 2 * MS)
		return false;
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		if (!sim->nodes[i].up || replica_of(sim, i)->returning)
			return false;
	}
	last_ns = sim->now_ns;
	return true;
}

#define RESTART(replica)                                                                         \
	{                                                                                        \
		.at_ns = 300 * MS, .when = all_have_recovered, .act = SCENARIO_FAULT, .fault = { \
			.kind = FAULT_AMNESIA,                                                   \
			.from = R(replica),                                                      \
			.end_ns = MS                                                             \
		}                                                                                \
	}

/*
 * The primary is the first, and nobody else moves the log by which it recovers: clients are silent
 * until all that is over.
 */
static const struct scenario idle_restarts_scenario = {
    .id = "Z30",
    .story = "the primary restarts while nobody asks, then two backups",
    .mode = "zyzzyva",
    .operations = 10,
    .rules =
	{
	    RESTART(0),
	    {.after = 1, .act = SCENARIO_FAULT, .fault = {.kind = FAULT_PAUSE, .from = CLIENTS}},
	    RESTART(1),
	    RESTART(2),
	    {.at_ns = 300 * MS,
		.after = 4,
		.when = all_have_recovered,
		.act = SCENARIO_HEAL,
		.amount = 1},
	},
};

/* ---- Z31: what a former life said ---------------------------------------------------------- */

/*
 * R(2) learns first that f + 1 hate the primary, sends its VIEW-CHANGE for view 1, and loses
 * its memory; the others stay in view 0. It recovers, and operations complete by all four
 * replies. Then R(3) begins to lie, and R(0) is cut off: view 1 is made of R(1)'s VIEW-CHANGE,
 * of R(3)'s, who omits all, and of R(2)'s, which must not be that of its former life.
 */
enum { COMPLETE_NS = 150000 }; /* replies need a moment */

static inline bool
has_left_alone(struct sim *sim)
{
	return replica_of(sim, 1)->changes.next[2].view == 1 &&
	       replica_of(sim, 3)->changes.next[2].view == 1;
}

/* All have executed the same, some way above a checkpoint, and no certificate covers it. */
static inline bool
is_complete_in_view_0(struct sim *sim)
{
	static uint64_t since_ns, executed_then;
	uint64_t executed = replica_of(sim, 0)->executed;
	if (!sim->nodes[2].up || replica_of(sim, 2)->returning || executed % 8 != 5)
		return false;
	for (uint16_t i = 0; i < 4; i++) {
		const struct zyzzyva *r = replica_of(sim, i);
		if (r->executed != executed || r->top != executed || r->me.view != 0 ||
		    r->stable + 5 != executed || r->certified > r->stable)
			return false;
	}
	if (executed != executed_then || sim->now_ns < since_ns)
		since_ns = sim->now_ns;
	executed_then = executed;
	return sim->now_ns - since_ns > COMPLETE_NS;
}

static inline bool
two_are_in_view_1(struct sim *sim)
{
	return replica_of(sim, 1)->me.view == 1 && replica_of(sim, 3)->me.view == 1;
}

static inline void
change_omits(struct scenario_letter *l)
{
	struct view_change_head head;
	memset(&head, 0, sizeof(head));
	change_write(l, 1, &head, sizeof(head));
}

static const struct scenario former_life_scenario = {
    .id = "Z31",
    .story = "a VIEW-CHANGE of a former life, against what its sender said when it had recovered",
    .mode = "zyzzyva",
    .faulty = R(3),
    .operations = 2000,
    .rules =
	{
	    {.type = ZYZZYVA_ORDER_REQ, .at_ns = 100 * MS, .until = 3, .act = SCENARIO_DROP},
	    {.type = ZYZZYVA_HATE,
		.to = R(0) | R(1) | R(3),
		.at_ns = 100 * MS,
		.until = 4,
		.act = SCENARIO_DROP},
	    {.when = has_left_alone,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = 20 * MS}},
	    {.after = 3, .at_ns = 200 * MS, .act = SCENARIO_COUNT},
	    {.after = 4,
		.when = is_complete_in_view_0,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_PARTITION,
		    .from = R(0),
		    .to = R(1) | R(2) | R(3),
		    .end_ns = 200 * MS}},
	    {.type = ZYZZYVA_VIEW_CHANGE,
		.from = R(3),
		.view = SCENARIO_IS(1),
		.act = SCENARIO_DROP},
	    {.after = 5,
		.when = two_are_in_view_1,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(3), .to = R(0) | R(1) | R(2)},
		.mutate = change_omits},
	},
};

/* ---- Z32: a clock that is set back ----------------------------------------------------------- */

/* It is down for the second time, and its clock is set to before its second life began. */
static inline bool
is_set_back(struct sim *sim)
{
	struct sim_node *node = &sim->nodes[2];
	if (node->up)
		return false;
	node_clock_set(node, node->clock_rate, MS - node_clock(node));
	return true;
}

static inline const char *
third_speaks(struct sim *sim)
{
	return replica_of(sim, 2)->silent ? "a replica has not recovered" : NULL;
}

static const struct scenario set_back_scenario = {
    .id = "Z32",
    .story = "a replica starts anew with a clock that was set back",
    .mode = "zyzzyva",
    .operations = 1000,
    .rules =
	{
	    {.at_ns = 200 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = 20 * MS}},
	    {.at_ns = 500 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = 20 * MS}},
	    {.after = 2, .when = is_set_back, .act = SCENARIO_COUNT},
	},
    .expect = third_speaks,
};

#endif
