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

/* At the leader and at a follower, with timers a hundred times as long, and on links that reorder.
 */
static void
disputed(void)
{
	for (uint32_t i = 0; i < 8; i++) {
		struct scenario one = disputed_scenario;
		one.rules[1].to = i % 2 == 0 ? R(2) : R(0);
		one.settings.view_timeout_ns *= i % 4 < 2 ? 1 : 100;
		one.retry_ns *= i % 4 < 2 ? 1 : 100;
		one.fifo = i < 4;
		scenario_tell(&one);
	}
}

/* The leader of Fast Paxos need not vote, and fetches what the others have voted for. */
static void
leader_cut(void)
{
	struct scenario one = leader_cut_scenario;
	one.mode = "specpaxos";
	scenario_tell(&one);
	one.mode = "fastpaxos";
	one.expect = view_kept;
	scenario_tell(&one);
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
TELL(overtaken)
TELL(crowded)
BOTH(behind)

static const struct unit_story stories[] = {
    STORY(reordered),
    STORY(disputed),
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
