/* SPDX-License-Identifier: Apache-2.0 */
/* The engine's rules for pillars with a disk, each broken, where no other replica hides it. */
#include "tests/support/mutants_rig.h"

static const struct scenario cut_after_reply_scenario = {
    .id = "cut after a reply",
    .story = "the disk is slow, and the power fails again and again just after a reply",
    .mode = "unreplicated",
    .replicas = 1,
    .instances = 2,
    .pillars = 2,
    .clients = 24,
    .operations = 2000,
    .disk = true,
    .settings = {.reads = true},
    .rules = {{.act = SCENARIO_FAULT,
		  .fault = {.kind = FAULT_SLOW_DISK, .from = R(0), .amount = 2 * MS}},
	{.type = MESSAGE_REPLY,
	    .from = R(0),
	    .at_ns = 20 * MS,
	    .every_ns = 30 * MS,
	    .act = SCENARIO_FAULT,
	    .fault = {.kind = FAULT_POWER, .from = R(0), .end_ns = MS}}},
};

static const struct mutant mutants[] = {
    {"a pillar does not wait for the disk", &cut_after_reply_scenario, 10, ENGINE_FEED_UNAWAITED,
	0},
    {"nor for its siblings' records", &cut_after_reply_scenario, 200, ENGINE_BARRIER_OMITTED, 0},
};

static void
mutants_are_caught(void)
{
	mutants_tell(
	    &(struct mutants){"unreplicated", mutants, sizeof(mutants) / sizeof(mutants[0]), NULL});
}

static const struct unit_story stories[] = {
    {"mutants are caught", mutants_are_caught},
};

UNIT_MAIN("mutants_unreplicated", stories)
