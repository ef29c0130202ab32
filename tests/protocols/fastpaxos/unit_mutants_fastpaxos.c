/* SPDX-License-Identifier: Apache-2.0 */
/* Fast Paxos with one rule broken at a time: see mutants_rig.h. */
#include "tests/protocols/fastpaxos/fastpaxos_scripts.h"
#include "tests/support/mutants_rig.h"

static const struct mutant list[] = {
    {"a classic round ignores the votes", &bound_scenario, 5, VR_OWN_VALUE, 0},
    {"a request that lost is dropped", &loser_scenario, 5, VR_LOSERS_DROPPED, 0},
    {"an acceptor stays a slot behind", &shifted_scenario, 5, VR_NOT_REALIGNED, 0},
    {"a new leader ignores votes", &seen_by_some_scenario, 5, VR_SHARED_LOST, 0},
    {"a new leader stops at a collision", &beyond_collision_scenario, 5, VR_PREFIX_ONLY, 0},
    {"a vote is not on disk", &unsent_scenario, 20, VR_VOTE_UNKEPT, 0},
    {"a leader forgets its own votes", &own_vote_scenario, 10, VR_OWN_VOTES_LOST, 0},
    {"a classic round erases later votes", NULL, 100, VR_VOTES_DROPPED, PRESET_CRASH},
};

static void
mutants_are_caught(void)
{
	mutants_tell(&(struct mutants){"fastpaxos", list, sizeof(list) / sizeof(list[0]), NULL});
}

static const struct unit_story stories[] = {
    {"mutants are caught", mutants_are_caught},
};

UNIT_MAIN("mutants_fastpaxos", stories)
