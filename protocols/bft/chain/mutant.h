/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Rules of chained protocols that tests break one at a time: numbered on from those that
 * all protocols share. See bft/mutant.h for RULE().
 */
#ifndef OSKR_PROTOCOLS_CHAIN_MUTANT_H
#define OSKR_PROTOCOLS_CHAIN_MUTANT_H

#include "protocols/common/mutant.h"

enum chain_mutant {
	CHAIN_LOCK_IGNORED = BFT_MUTANTS_COUNT, /* votes without looking at the lock */
	CHAIN_LOCK_EARLY,			/* locks on what has one QC: a one-chain */
	CHAIN_COMMIT_TWO,			/* commits on a two-chain */
	CHAIN_COMMIT_GAPS,			/* commits on a three-chain whose views have gaps */
	CHAIN_VOTES_TWICE,			/* a replica's vote counts each time it comes */
	CHAIN_SIGNERS_SHORT,			/* a QC needs one signer less than q */
	CHAIN_VIEW_UNSIGNED,			/* the view of a QC is not what was signed */
	CHAIN_VOTE_TIMED_OUT,			/* votes in a view that it gave up */
	CHAIN_VOTE_AGAIN,			/* votes for each block of a view */
	CHAIN_ABANDONED_LOST,  /* requests of an abandoned block are not proposed again */
	CHAIN_ABANDONED_TWICE, /* a request of an abandoned block is executed again */
	CHAIN_AMNESIA,	       /* a replica that lost its memory votes at once */
	CHAIN_TC_UNPROVEN,     /* a TC's signatures are not looked at */
	CHAIN_SPARE_TRUSTED,   /* a spare replica believes what it has not proven */
	CHAIN_FORMER_VOTES,    /* votes again though a former life's votes may yet count */
	CHAIN_TC_UNBOUND,      /* a TC may name a QC that its bearer does not show */
	CHAIN_VOTE_FORGOTTEN,  /* with a disk: a vote is not known after a crash, ... */
	CHAIN_LOCK_FORGOTTEN,  /* ... or the lock, */
	CHAIN_PROPOSES_AGAIN,  /* ... or that a block may have been proposed */
	CHAIN_NO_FILLERS,      /* every block takes a height, until none is left */
	CHAIN_GAP_UNCHECKED,   /* a block may skip a view that has no TC */
	CHAIN_FINAL_SHORT,     /* a finalization needs one vote less */
	CHAIN_FINAL_UNTOLD,    /* it is not shown to a replica that lacks it */
	CHAIN_FINAL_OUTRUN,    /* views do not wait for slow voters */
	CHAIN_TIMEOUT_ONCE,    /* a TIMEOUT is not sent again */
	CHAIN_WAITS_ALONE,     /* the only replica with a request and its block does not relay it */
	CHAIN_TC_WITHOUT_BRANCH,  /* a TC may name a recent QC whose branch is missing */
	CHAIN_ANCESTORS_UNJUDGED, /* commits within a fetched branch are missed */
	CHAIN_MUTANTS_COUNT,
};

#endif
