/* SPDX-License-Identifier: Apache-2.0 */
/*
 * PBFT's own rules that tests break one at a time: see bft/mutant.h. The suite
 * is tests/protocols/pbft/unit_mutants_pbft.c; those of decide.c
 * tests/protocols/pbft/unit_pbft_decide.c sees, too.
 */
#ifndef OSKR_PROTOCOLS_PBFT_MUTANT_H
#define OSKR_PROTOCOLS_PBFT_MUTANT_H

#include "protocols/common/mutant.h"

enum pbft_mutant {
	PBFT_QUORUM_SHORT = BFT_MUTANTS_COUNT, /* a quorum one short */
	PBFT_PREPARES_TWICE,		       /* a replica's prepare counts each time it comes */
	PBFT_PRIMARY_PREPARES,		       /* the primary's own prepare is counted */
	PBFT_PREPARED_DROPPED,		       /* a new view leaves a prepared batch out */
	PBFT_FIRST_SEEN,    /* not the highest view's batch but the first that is met */
	PBFT_A2_IGNORED,    /* no f + 1 need have pre-prepared it */
	PBFT_VAIN_ALONE,    /* one replica's word is enough that a prepared batch was given up */
	PBFT_WITHHELD,	    /* a new view waits for a prepared batch though nobody gives it */
	PBFT_SUPERSET,	    /* a new view is judged by all VIEW-CHANGEs that are at hand */
	PBFT_UNSIGNED,	    /* a VIEW-CHANGE needs no signature */
	PBFT_AMNESIA,	    /* a replica that lost its memory votes at once */
	PBFT_FETCHED_BASE,  /* the log begins above a state that a sibling fetched */
	PBFT_BELOW_FETCHED, /* batches below a fetched state are not asked for */
	PBFT_RECOVERING_ANSWERS, /* a replica that may not vote executes tentatively, and answers */
	PBFT_FORMER_CHANGES,	 /* VIEW-CHANGEs from before a restart count */
	PBFT_IDLE_SILENT,	 /* nobody waits for the log to lead a recovering replica on */
	PBFT_AGAINST_DECIDED,	 /* votes for a batch where another is known to be committed */
	PBFT_LISTS_AHEAD,	 /* a VIEW-CHANGE lists a checkpoint whose vote waits */
	PBFT_BELOW_START,   /* accepts proposals at or below the checkpoint a view starts from */
	PBFT_LIFE_UNTOLD,   /* who begins a life that is no later one never learns it */
	PBFT_MAKERS_GONE,   /* no way into a view without its NEW-VIEW and all that it names */
	PBFT_LIFE_UNSHARED, /* who refuses a former life's VIEW-CHANGE does not say why */
	PBFT_SPOILER_NAMED, /* a primary names a replica again that revoked its last set */
	PBFT_COMMITTED_UNAWAITED, /* what is committed beyond a new view's batches is not fetched */
	PBFT_VOTE_UNKEPT,	  /* with a disk: what was voted for is not there after a crash */
	PBFT_RESTATED_LESS,	  /* with a disk: what is written again lacks the slots */
	PBFT_LEADS_ON,		  /* with a disk: a primary leads on after a crash */
	PBFT_LIFE_UNACKNOWLEDGED, /* a higher own life is adopted at once */
	PBFT_WINDOW_UNKEPT,	  /* votes leave before their window is on disk */
	PBFT_SNAPSHOT_STABLE,	  /* a restart takes any snapshot for stable */
	PBFT_RESTARTS_CLIMB,	  /* a restart between views asks for the next */
	PBFT_OWN_FORMER,	  /* a former life's VIEW-CHANGE passes for the own one */
	PBFT_MUTANTS_COUNT,
};

#endif
