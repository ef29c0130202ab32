/* SPDX-License-Identifier: Apache-2.0 */
/* Speculative and Fast Paxos: the scenarios of arrival_scripts.h, of each. */
#include "tests/protocols/specpaxos/arrival_scripts.h"

static void
tell_both(const struct scenario *scenario)
{
	struct scenario one = *scenario;
	one.mode = "specpaxos";
	scenario_tell(&one);
	one.mode = "fastpaxos";
	scenario_tell(&one);
}

#define BOTH(name)                           \
	static void name(void)               \
	{                                    \
		tell_both(&name##_scenario); \
	}

BOTH(reordered)
BOTH(drop_follower)
BOTH(drop_leader)
BOTH(last_alone)
BOTH(one_gone)
BOTH(unsynced)
BOTH(synced)
TELL(by_two)
TELL(leaderless)
BOTH(sequencer)
BOTH(leader_cut)
TELL(overtaken)
TELL(crowded)
BOTH(behind)

static const struct unit_story stories[] = {
    STORY(reordered),
    STORY(drop_follower),
    STORY(drop_leader),
    STORY(last_alone),
    STORY(one_gone),
    STORY(unsynced),
    STORY(synced),
    STORY(by_two),
    STORY(leaderless),
    STORY(sequencer),
    STORY(leader_cut),
    STORY(overtaken),
    STORY(crowded),
    STORY(behind),
};

UNIT_MAIN("scenarios_arrival", stories)
