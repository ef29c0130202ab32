/* SPDX-License-Identifier: Apache-2.0 */
/* NeoBFT with one rule broken at a time: see mutants_rig.h. */
#include "tests/protocols/neobft/neobft_liar_scripts.h"
#include "tests/support/mutants_rig.h"

#include "protocols/neobft/mutant.h"

/* Without the view change that the right protocol shows. */
static struct scenario lives_silently;
static struct scenario left;

static const struct mutant mutants[] = {
    {"a VIEW-CHANGE tells nothing of answers", &sequencer_restarts_scenario, 5,
	NEOBFT_BOUND_FORGOTTEN, 0},
    {"a sequencer's lives are one", &lives_silently, 5, NEOBFT_LIVES_MIXED, 0},
    {"a state is kept that is of another log", &denied_scenario, 5, NEOBFT_STATE_KEPT, 0},
    {"f + 1 replies are an answer", &denied_scenario, 5, NEOBFT_ANSWERS_WEAK, 0},
    {"a view begins where its leader likes", &leader_cuts_scenario, 5, NEOBFT_CUTS_ANSWERS, 0},
    {"a view begins when one confirms it", &leader_forks_scenario, 5, NEOBFT_BEGINS_ALONE, 0},
    {"a checkpoint is stable at f + 1", &checkpoint_denied_scenario, 5, NEOBFT_SYNCS_WEAK, 0},
    {"who lost its memory speaks at once", &forgotten_scenario, 5, NEOBFT_AMNESIA, 0},
    {"a former life's VIEW-CHANGE counts", &former_stand_scenario, 5, NEOBFT_FORMER_STANDS, 0},
    {"a request binds that others cannot check", &uncovered_scenario, 5, NEOBFT_UNCOVERED, 0},
    {"a VIEW-CHANGE is not on disk", &left, 5, NEOBFT_LEAVES_UNKEPT, 0},
    {"a journal written anew lacks the log", &neobft_anew_scenario, 5, NEOBFT_RESTATED_LESS, 0},
    {"what a view began with is gone", &made_again_scenario, 5, NEOBFT_NOT_RETRACED, 0},
};

static void
mutants_are_caught(void)
{
	lives_silently = lives_scenario;
	lives_silently.expect = NULL;
	left = left_for_good();
	mutants_tell(
	    &(struct mutants){"neobft", mutants, sizeof(mutants) / sizeof(mutants[0]), NULL});
}

static const struct unit_story stories[] = {
    {"mutants are caught", mutants_are_caught},
};

UNIT_MAIN("mutants_neobft", stories)
