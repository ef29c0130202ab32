/* SPDX-License-Identifier: Apache-2.0 */
/*
 * MinBFT's own rules that tests break one at a time: see bft/mutant.h. The suite is
 * tests/protocols/minbft/unit_mutants_minbft.c.
 */
#ifndef OSKR_PROTOCOLS_MINBFT_MUTANT_H
#define OSKR_PROTOCOLS_MINBFT_MUTANT_H

#include "protocols/common/mutant.h"

enum minbft_mutant {
	MINBFT_QUORUM_SHORT = BFT_MUTANTS_COUNT, /* f replicas suffice */
	MINBFT_GAPS_SKIPPED,	 /* what was said with a missing number does not matter */
	MINBFT_LONGEST_LOG,	 /* a new view takes the longest log, of whatever view */
	MINBFT_PRIMARY_LEFT_OUT, /* a new view heeds COMMITs alone, and no PREPARE */
	MINBFT_LATE_COMMIT,	 /* who has asked for a view may still commit in the one before */
	MINBFT_CUT_LATE,	 /* a checkpoint covers all that was said before it came */
	MINBFT_AMNESIA,		 /* who lost its counter's memory begins at 1 again */
	MINBFT_SAID_EARLY,	 /* others hear it before it is on its speaker's disk */
	MINBFT_READ_UNKEPT,	 /* what others say is on their disks alone */
	MINBFT_RESTATED_LESS,	 /* what no checkpoint covers goes with the journal's old part */
	MINBFT_VIEWS_UNBUDGETED, /* failed views use up counter values at full speed */
	MINBFT_OLD_TIME_TAKEN,	 /* a new view takes over batches of any age */
	MINBFT_START_UNCHECKED,	 /* a log is checked only up to the slot a member names */
	MINBFT_STALE_TRACKS,	 /* a checkpoint need not free any counter values */
	MINBFT_STARTS_DISPLACED, /* a fifth unjudged NEW-VIEW displaces the first */
	MINBFT_MUTANTS_COUNT,
};

#endif
