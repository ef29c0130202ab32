/* SPDX-License-Identifier: Apache-2.0 */
/* Speculative and Fast Paxos with one rule broken at a time: see mutants_rig.h. */
#include "tests/protocols/specpaxos/arrival_scripts.h"
#include "tests/support/mutants_rig.h"

#include "protocols/cft/viewstamped/mutant.h"

static struct scenario unsynced, by_two, synced;

static const struct scenario forgotten_sync_scenario = {
    .id = "arrival forgotten sync",
    .story = "the leader dies after an answer, and the one follower that had synced loses power",
    .mode = "specpaxos",
    .disk = true,
    .rules = {{.to = R(1), VIEW(0), .act = SCENARIO_DROP, .until = 2},
	{.type = MESSAGE_REPLY,
	    .from = R(0),
	    .at_ns = 100 * MS,
	    .times = 1,
	    .act = SCENARIO_FAULT,
	    .fault = {.kind = FAULT_POWER, .from = R(0), .end_ns = 500 * MS}},
	{.after = 2,
	    .act = SCENARIO_FAULT,
	    .fault = {.kind = FAULT_POWER, .from = R(2), .end_ns = MS}}},
};

static const struct mutant speculative[] = {
    {"a sync is not on disk", &forgotten_sync_scenario, 10, VR_EXACT_UNKEPT, 0},
    {"a client takes a majority's answer", &by_two_scenario, 5, CFT_MAJORITY_ENOUGH, 0},
    {"a client's answer is without the leader", &leaderless_scenario, 5, CFT_LEADER_LEFT_OUT, 0},
    {"a view begins with any log", NULL, 20, VR_ORDER_LOST, PRESET_CRASH},
    {"replies that differ wait for a timer", &disputed_scenario, 5, VR_DISPUTE_IGNORED, 0},
    {"what most logs share is given up", &unsynced, 5, VR_SHARED_LOST, 0},
};

static const struct mutant fast[] = {
    {"a majority is a fast quorum", &by_two, 10, VR_MAJORITY_FAST, 0},
    {"votes for different values count", NULL, 100, VR_VOTES_BLIND, PRESET_CRASH},
    {"a view begins with any log", &synced, 10, VR_ORDER_LOST, 0},
};

static void
mutants_are_caught(void)
{
	unsynced = unsynced_scenario;
	unsynced.mode = "specpaxos";
	synced = synced_scenario;
	synced.mode = "fastpaxos";
	by_two = by_two_scenario;
	by_two.mode = "fastpaxos";
	mutants_tell(&(struct mutants){
	    "specpaxos", speculative, sizeof(speculative) / sizeof(speculative[0]), NULL});
	mutants_tell(&(struct mutants){"fastpaxos", fast, sizeof(fast) / sizeof(fast[0]), NULL});
}

static const struct unit_story stories[] = {
    {"mutants are caught", mutants_are_caught},
};

UNIT_MAIN("mutants_arrival", stories)
