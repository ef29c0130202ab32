/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The rules of the VR family that tests break one at a time: see common/mutant.h.
 */
#ifndef OSKR_PROTOCOLS_VR_MUTANT_H
#define OSKR_PROTOCOLS_VR_MUTANT_H

#include "protocols/common/mutant.h"

enum vr_mutant {
	VR_MAJORITY_SHORT = BFT_MUTANTS_COUNT, /* a majority one short */
	VR_ENTRY_VIEW,			       /* a log is of the view of its last entry */
	VR_LONGEST_LOG,	     /* a new view takes the longest log, whatever view it is of */
	VR_LOG_CUT,	     /* who takes a later view's log drops its own before that is here */
	VR_AMNESIA,	     /* a replica that lost its memory goes on as if it had none to lose */
	VR_FORMER_LIVES,     /* what a replica said before it lost its memory counts */
	VR_RECOVERS_ALONE,   /* it takes the log of any primary, whatever others have heard */
	VR_READS_AT_ONCE,    /* the primary answers reads without asking whether it still is */
	VR_COUNTS_EARLY,     /* the primary counts itself before its batch is on disk */
	VR_FORGETS_VIEWS,    /* a view that was asked for is not in the journal */
	VR_LEADS_AGAIN,	     /* a primary goes on in its view after a restart */
	VR_OTHERS_UNHEARD,   /* who waits for a sibling instance helps nobody out of this one's view
			      */
	VR_LIFE_UNCONFIRMED, /* a replica votes under a new life that no majority knows of */
	VR_TRANSFER_ENDLESS, /* a transfer is never cancelled or redirected */
	VR_DEPOSED_LEADS,    /* a primary leads on from a sibling's state */
	VR_FIRST_UNAWAITED,  /* the very first batch does not wait for the disk */
	VR_VIEW_UNTOLD,	     /* an active replica does not tell its view */
	VR_LIFE_BY_CLOCK,    /* lives are clock readings; a lower one is ignored */
	VR_WAITS_ALONE,	     /* a replica that waits alone gets no other to join it */
	/* NOPaxos: */
	VR_NOOPS_UNAWAITED, /* the leader goes on though its no-op is known to nobody else */
	VR_NOOPS_OF_ALL,    /* a new view takes no-ops of logs of older views */
	VR_NOOPS_FORGOTTEN, /* or none but its leader's own */
	VR_NOT_UNDONE,	    /* an ousted leader keeps what it executed in vain */
	VR_NOOPS_BELOW,	    /* where no no-ops are told there are none */
	VR_NOOPS_GONE,	    /* who is too far behind to hear of no-ops asks for entries alone */
	VR_NOOPS_UNKEPT,    /* what is a no-op is not in the journal */
	VR_SEQUENCER_LIVES, /* a restarted sequencer goes on in the session of its former life */
	/* Speculative and Fast Paxos: */
	VR_ORDER_LOST,	    /* a new view takes any log, not the one that is longest the leader's */
	VR_SHARED_LOST,	    /* nor does it go on with what more than half of them share */
	VR_VOTES_BLIND,	    /* votes for different values count together */
	VR_EXACT_UNKEPT,    /* how much of a log is the leader's is not in the journal */
	VR_MAJORITY_FAST,   /* a majority's votes commit without a SYNC */
	VR_DISPUTE_IGNORED, /* replies that differ wait for the periodic SYNC */
	VR_OWN_VALUE,	    /* a classic round ignores a value that may have been chosen */
	VR_VOTES_DROPPED,   /* a classic round erases an acceptor's votes for later slots */
	VR_VOTE_UNKEPT,	    /* a vote is sent before it is on disk */
	VR_OWN_VOTES_LOST,  /* a former leader does not report its own votes */
	VR_PREFIX_ONLY,	    /* a new leader stops at the first slot without a value */
	VR_LOSERS_DROPPED,  /* a request that lost its slot is not proposed again */
	VR_NOT_REALIGNED,   /* an acceptor that missed a request stays one slot behind */
	/* VR: */
	VR_READS_BEFORE_START, /* a read does not wait for the log that the view began with */
	VR_MUTANTS_COUNT,
};

#endif
