/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a restart without memory leaves behind in Zyzzyva: replicas that recover while
 * nobody asks for anything, and what they said in a former life. See
 * unit_scenarios_zyzzyva.c.
 */
#include "tests/protocols/zyzzyva/zyzzyva_restart_scripts.h"

#define LIVES_MODE	 "zyzzyva"
#define LIVES_TYPE(name) ZYZZYVA_##name
#include "tests/protocols/bft/lives_scripts.h"

/* ---- Z30: all of them, one after the other, in every size ---------------------------------- */

enum order_of_restarts { UPWARDS, DOWNWARDS, PRIMARY_LAST, ORDERS_COUNT };

/* Who is the i-th. Views move on with each primary that restarts. */
static uint16_t
restarted(enum order_of_restarts order, uint16_t i, uint16_t replicas)
{
	switch (order) {
	case UPWARDS:
		return i;
	case DOWNWARDS:
		return (uint16_t)(replicas - 1 - i);
	default:
		return (uint16_t)((i + 1) % replicas);
	}
}

/* Each knows all others' lives, also of those that had recovered when it lost its memory. */
static const char *
lives_are_known(struct sim *sim)
{
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		for (uint16_t j = 0; j < sim->replicas_count; j++) {
			if (replica_of(sim, i)->lives.of[j].told != replica_of(sim, j)->lives.own)
				return "a life has been forgotten";
		}
	}
	return NULL;
}

static void
idle_in_every_size(void)
{
	static const char *const names[] = {"Z30 upwards", "Z30 downwards", "Z30 primary last"};
	for (uint16_t faults = 1; faults <= 4; faults++) {
		for (enum order_of_restarts order = UPWARDS; order < ORDERS_COUNT; order++) {
			struct scenario s = {
			    .id = names[order],
			    .story = "all replicas restart in turn while nobody asks",
			    .mode = "zyzzyva",
			    .faults = faults,
			    .operations = 10,
			    .horizon_ns = 4000 * MS,
			    .expect = lives_are_known,
			};
			for (uint16_t i = 0; i < (uint16_t)(3 * faults + 1); i++)
				s.rules[i] = (struct scenario_rule)RESTART(
				    restarted(order, i, (uint16_t)(3 * faults + 1)));
			scenario_tell(&s);
		}
	}
}

/* In the sizes that a scenario has room for. */
static void
lives_are_shared(void)
{
	for (uint16_t faults = 2; faults <= 3; faults++) {
		struct scenario split = split_lives(faults);
		struct scenario anew = ever_new_lives(faults);
		scenario_tell(&split);
		scenario_tell(&anew);
	}
}

/* ---- A recovery while one replica is alone in a higher view -------------------------------- */

/* Replicas 1 and 2 miss what is ordered, and only replica 2 sees both HATEs. */
static bool
is_lost_around_hates(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	if (h->type == ZYZZYVA_HATE)
		return to != 2;
	return (to == 1 || to == 2) && (h->type == ZYZZYVA_ORDER_REQ || h->type == ZYZZYVA_BODY);
}

static bool
third_has_left(struct sim *sim)
{
	return replica_of(sim, 0)->changes.next[2].view == 1;
}

/* Replica 2 restarts from its disk without the HATEs, so nobody follows it into view 1. */
static const struct scenario lone_leaver_scenario = {
    .id = "lone leaver",
    .story = "a replica recovers while nobody asks, and a peer is alone in a higher view",
    .mode = "zyzzyva",
    .disk = true,
    .operations = 10,
    .rules =
	{
	    {.from = REPLICAS, .like = is_lost_around_hates, .until = 2, .act = SCENARIO_DROP},
	    {.when = third_has_left,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(2), .end_ns = MS}},
	    {.at_ns = 250 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_PAUSE, .from = CLIENTS}},
	    RESTART(3),
	    {.after = 4, .when = all_have_recovered},
	},
};

static bool
log_is_filled(struct sim *sim)
{
	const struct zyzzyva *r = sim->nodes[3].up ? replica_of(sim, 3) : NULL;
	return r != NULL && r->recovery != 0 && r->stable > r->recovery;
}

static bool
fourth_has_recovered(struct sim *sim)
{
	return !replica_of(sim, 3)->returning;
}

static bool
is_lost_around_three_hates(struct sim *sim, const struct message_header *h, uint16_t to)
{
	bool misses = to == 4 && (h->type == ZYZZYVA_ORDER_REQ || h->type == ZYZZYVA_BODY);
	return misses || is_lost_around_hates(sim, h, to);
}

/*
 * The answers of replica 6 are lost, so the recovery has to count that of replica 2. Then one more
 * crashes, so that the others have to follow replica 2.
 */
static const struct scenario lone_leaver_of_seven_scenario = {
    .id = "lone leaver, n = 7",
    .story = "a peer crashes after the log was filled, and the one in a higher view is needed",
    .mode = "zyzzyva",
    .faults = 2,
    .disk = true,
    .operations = 10,
    .lost = R(5) | R(6),
    .rules =
	{
	    {.from = 0x7f, .like = is_lost_around_three_hates, .until = 2, .act = SCENARIO_DROP},
	    {.when = third_has_left,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(2), .end_ns = MS}},
	    {.at_ns = 250 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_PAUSE, .from = R(7) | R(8)}},
	    RESTART(3),
	    {.type = ZYZZYVA_STATUS, .from = R(6), .to = R(3), .after = 4, .act = SCENARIO_DROP},
	    {.after = 4,
		.when = log_is_filled,
		.lasting = true,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(6)}},
	    {.after = 6,
		.when = fourth_has_recovered,
		.lasting = true,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(5)}},
	},
};

/* Replica 6 votes for checkpoints, so until it crashes nobody has a reason to leave the view. */
static const struct scenario lone_leaver_and_liar_scenario = {
    .id = "lone leaver and liar",
    .story = "a liar withholds its answer, and the peer in a higher view is needed",
    .mode = "zyzzyva",
    .faults = 2,
    .disk = true,
    .operations = 10,
    .faulty = R(6),
    .lost = R(5),
    .rules =
	{
	    {.from = 0x7f, .like = is_lost_around_three_hates, .until = 2, .act = SCENARIO_DROP},
	    {.when = third_has_left,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(2), .end_ns = MS}},
	    {.at_ns = 250 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_PAUSE, .from = R(7) | R(8)}},
	    RESTART(3),
	    {.type = ZYZZYVA_STATUS,
		.from = R(6),
		.to = R(3),
		.after = 4,
		.lasting = true,
		.act = SCENARIO_DROP},
	    {.after = 4,
		.when = all_have_recovered,
		.lasting = true,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(5) | R(6)}},
	},
};

/* ---- A recovery while one replica has executed more than all others ------------------------ */

static bool
backup_is_ahead_on_disk(struct sim *sim)
{
	const struct journal *journal = sim->nodes[1].replica->archive.journal;
	return replica_of(sim, 1)->executed > replica_of(sim, 2)->top &&
	       journal_durable(journal) == journal_last(journal);
}

/* Replica 1 cannot relay the ORDER-REQ after its restart, and the client is gone. */
static const struct scenario lone_executor_scenario = {
    .id = "lone executor",
    .story = "the primary recovers while nobody asks, and one backup alone has its last batch",
    .mode = "zyzzyva",
    .disk = true,
    .clients = 2,
    .operations = 20,
    .rules =
	{
	    {.type = ZYZZYVA_ORDER_REQ,
		.at_ns = 250 * MS,
		.times = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_PAUSE, .from = CLIENTS}},
	    {.to = R(2) | R(3), .after = 1, .until = 4, .act = SCENARIO_DROP},
	    {.after = 1,
		.when = backup_is_ahead_on_disk,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(1), .end_ns = MS}},
	    {.after = 3,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = R(0), .end_ns = MS}},
	    {.after = 4, .at_ns = 270 * MS, .when = all_have_recovered},
	},
};

TELL(lone_leaver)
TELL(lone_leaver_of_seven)
TELL(lone_leaver_and_liar)
TELL(lone_executor)
TELL(idle_restarts)
TELL(former_life)
TELL(set_back)

static void
higher_life_is_adopted(void)
{
	struct scenario s = after_orphan_life(former_life_scenario, 90 * MS, 2);
	scenario_tell(&s);
	s = adopted_life();
	scenario_tell(&s);
	for (uint16_t faults = 1; faults <= 2; faults++) {
		s = all_adopt(faults);
		s.disk = faults == 2;
		scenario_tell(&s);
	}
}

static const struct unit_story stories[] = {
    STORY(idle_restarts),
    STORY(idle_in_every_size),
    STORY(lone_leaver),
    STORY(lone_leaver_of_seven),
    STORY(lone_leaver_and_liar),
    STORY(lone_executor),
    STORY(former_life),
    STORY(set_back),
    STORY(lives_are_shared),
    STORY(higher_life_is_adopted),
};

UNIT_MAIN("scenarios_zyzzyva_restarts", stories)
