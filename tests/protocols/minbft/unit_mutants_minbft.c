/* SPDX-License-Identifier: Apache-2.0 */
/* MinBFT with one rule broken at a time: see mutants_rig.h. */
#include "tests/protocols/minbft/minbft_scripts.h"
#include "tests/support/mutants_rig.h"

#include "protocols/minbft/mutant.h"

static const struct mutant mutants[] = {
    {"f replicas suffice", NULL, 60, MINBFT_QUORUM_SHORT, PRESET_LOSS},
    {"gaps are skipped", &common_liar_scenario, 3, MINBFT_GAPS_SKIPPED, 0},
    {"the longest log wins", &long_log_scenario, 3, MINBFT_LONGEST_LOG, 0},
    {"the primary's PREPAREs are not heeded", NULL, 60, MINBFT_PRIMARY_LEFT_OUT, PRESET_ALL},
    {"who has left a view commits there", &late_commit_scenario, 3, MINBFT_LATE_COMMIT, 0},
    {"who lost its counter's memory goes on", &counter_lost_scenario, 3, MINBFT_AMNESIA, 0},
    {"others hear it before it is on disk", &minbft_unwritten_scenario, 3, MINBFT_SAID_EARLY, 0},
    {"what no checkpoint covers is forgotten", &minbft_anew_scenario, 3, MINBFT_RESTATED_LESS, 0},
    {"a checkpoint covers what came later", NULL, 200, MINBFT_CUT_LATE, PRESET_PLOTS},
};

static void
mutants_are_caught(void)
{
	mutants_tell(
	    &(struct mutants){MINBFT, mutants, sizeof(mutants) / sizeof(mutants[0]), NULL});
}

static const struct unit_story stories[] = {
    {"mutants are caught", mutants_are_caught},
};

UNIT_MAIN("mutants_minbft", stories)
