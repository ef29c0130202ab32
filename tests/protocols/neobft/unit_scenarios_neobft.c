/* SPDX-License-Identifier: Apache-2.0 */
/* NeoBFT by itself: the scenarios of neobft_scripts.h and neobft_liar_scripts.h. */
#include "tests/protocols/neobft/neobft_liar_scripts.h"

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
};

UNIT_MAIN("scenarios_neobft", stories)
