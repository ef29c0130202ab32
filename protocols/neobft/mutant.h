/* SPDX-License-Identifier: Apache-2.0 */
/*
 * NeoBFT's own rules that tests break one at a time: see bft/mutant.h. The suite is
 * tests/protocols/neobft/unit_mutants_neobft.c.
 */
#ifndef OSKR_PROTOCOLS_NEOBFT_MUTANT_H
#define OSKR_PROTOCOLS_NEOBFT_MUTANT_H

#include "protocols/common/mutant.h"

enum neobft_mutant {
	NEOBFT_BOUND_FORGOTTEN = BFT_MUTANTS_COUNT, /* a VIEW-CHANGE tells nothing of answers */
	NEOBFT_CUTS_ANSWERS,			    /* a view begins where its leader likes */
	NEOBFT_FORMER_STANDS,  /* VIEW-CHANGEs count of who has lost its memory since */
	NEOBFT_BEGINS_ALONE,   /* a view begins when one replica confirms it */
	NEOBFT_STATE_KEPT,     /* who enters it keeps the state that is there */
	NEOBFT_AMNESIA,	       /* who lost its memory speaks at once */
	NEOBFT_LIVES_MIXED,    /* a restarted sequencer has the life that it had */
	NEOBFT_SYNCS_WEAK,     /* a checkpoint is stable at f + 1 */
	NEOBFT_ANSWERS_WEAK,   /* f + 1 replies are an answer */
	NEOBFT_UNCOVERED,      /* a request binds though others may not be able to check it */
	NEOBFT_ADOPTS_UNHELD,  /* a late proof is adopted, and its state fetched */
	NEOBFT_DEAF_KEPT,      /* a sequencer that only ticks counts as alive */
	NEOBFT_CLOCK_TRUSTED,  /* the sequencer's clock is used unchecked */
	NEOBFT_END_LEAST,      /* the leader offers the least end that q allow */
	NEOBFT_TICKS_BELIEVED, /* a TICK needs no fresh challenge */
	NEOBFT_LIMITS_OWN,     /* the sequencer ignores the replicas' size limit */
	/* With disks: */
	NEOBFT_LEAVES_UNKEPT, /* a VIEW-CHANGE is not on disk */
	NEOBFT_RESTATED_LESS, /* a journal that is written anew lacks the log */
	NEOBFT_NOT_RETRACED,  /* what a view began with is only fetched, never made again */
	NEOBFT_MUTANTS_COUNT,
};

#endif
