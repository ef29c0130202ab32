/* SPDX-License-Identifier: Apache-2.0 */
/* MinBFT by itself: the scenarios of minbft_scripts.h. */
#include "tests/protocols/minbft/minbft_scripts.h"

TELL(long_log)
TELL(common_liar)
TELL(late_commit)
TELL(counter_lost)
TELL(minbft_unwritten)
TELL(minbft_anew)
TELL(minbft_fetched)

/* With its disk, too: it is as if it had none. */
static void
disk_is_lost(void)
{
	struct scenario s = counter_lost_scenario;
	s.disk = true;
	scenario_tell(&s);
}

static const struct unit_story stories[] = {
    STORY(long_log),
    STORY(common_liar),
    STORY(late_commit),
    STORY(counter_lost),
    STORY(minbft_unwritten),
    STORY(minbft_anew),
    STORY(minbft_fetched),
    {"disk is lost", disk_is_lost},
};

UNIT_MAIN("scenarios_minbft", stories)
