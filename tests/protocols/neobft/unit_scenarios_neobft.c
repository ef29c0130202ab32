/* SPDX-License-Identifier: Apache-2.0 */
/* NeoBFT by itself: the scenarios of neobft_scripts.h and neobft_liar_scripts.h. */
#include "tests/protocols/neobft/neobft_liar_scripts.h"

enum { CLIENT_NODES = 2 };

TELL(drop_one)
TELL(drop_all)
TELL(reordered)
TELL(last_lost)
TELL(batches)
TELL(leader_gone)
TELL(sequencer_gone)
TELL(sequencer_restarts)
TELL(lives)
TELL(both_gone)
TELL(behind)
TELL(view_alone)
TELL(neobft_anew)
TELL(made_again)
TELL(leader_cuts)
TELL(denied)
TELL(leader_forks)
TELL(checkpoint_denied)
TELL(forgotten)
TELL(former_stand)
TELL(uncovered)

static void
left_is_left(void)
{
	const struct scenario left = left_for_good();
	scenario_tell(&left);
}

/* One sequencer must do, whichever it is and whichever f replicas are down. */
static void
last_sequencer_serves(uint16_t faults, uint32_t sequencers, uint64_t down)
{
	uint64_t others = ((1ull << (sequencers - 1)) - 1) << (3 * faults + 1 + CLIENT_NODES);
	const struct scenario s = {
	    .id = "last sequencer",
	    .story = "all sequencers but the last are gone for good",
	    .mode = "neobft",
	    .faults = faults,
	    .sequencers = sequencers,
	    .lost = down,
	    .horizon_ns = 3000 * MS,
	    .answered_ns = 20000 * MS,
	    .rules = {{.act = SCENARIO_FAULT,
		.at_ns = 200 * MS,
		.lasting = true,
		.fault = {.kind = FAULT_CRASH, .from = others | down, .end_ns = FAULT_NEVER / 2}}},
	    .expect = view_moved,
	};
	scenario_tell(&s);
}

static void
last_of_five_sequencers(void)
{
	last_sequencer_serves(1, 5, 0);
}

static void
last_of_four_sequencers(void)
{
	last_sequencer_serves(2, 4, R(3));
}

static const struct unit_story stories[] = {
    STORY(drop_one),
    STORY(drop_all),
    STORY(reordered),
    STORY(last_lost),
    STORY(batches),
    STORY(leader_gone),
    STORY(sequencer_gone),
    STORY(sequencer_restarts),
    STORY(lives),
    STORY(both_gone),
    STORY(behind),
    STORY(view_alone),
    STORY(neobft_anew),
    STORY(made_again),
    STORY(leader_cuts),
    STORY(denied),
    STORY(leader_forks),
    STORY(checkpoint_denied),
    STORY(forgotten),
    STORY(former_stand),
    STORY(uncovered),
    STORY(left_is_left),
    STORY(last_of_five_sequencers),
    STORY(last_of_four_sequencers),
};

UNIT_MAIN("scenarios_neobft", stories)
