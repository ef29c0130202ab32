/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The rules of a journal that tests break one at a time, to see that they notice.
 * JOURNAL_RULE(x) is true in every build but that of tests/engine/disk/unit_journal_mutants.c.
 */
#ifndef OSKR_ENGINE_JOURNAL_RULE_H
#define OSKR_ENGINE_JOURNAL_RULE_H

enum journal_rule {
	JOURNAL_RIGHT,	 /* no rule is broken */
	JOURNAL_CHECKED, /* a block with a wrong checksum is none: a torn one is not taken for whole
			  */
	JOURNAL_FOLLOWED, /* the chain ends where a block is missing */
	JOURNAL_CHAINED,  /* a block names the one before it, and what is cut off is erased */
	JOURNAL_PROMISED, /* what was on disk must be there */
	JOURNAL_AWAITED,  /* only what is on disk is durable */
	JOURNAL_STATED,	  /* a segment is reused when it is on disk that nobody needs it */
	JOURNAL_FILLED,	  /* no block is written where zeroes are under way */
	JOURNAL_BEHIND,	  /* what a crash has left behind the last segment is looked for, too */
	JOURNAL_VACANT,	  /* a free segment keeps its blocks until a later one has a promise */
	JOURNAL_RULES_COUNT,
};

#ifdef JOURNAL_MUTANTS
extern unsigned journal_mutant;
#define JOURNAL_RULE(which) (journal_mutant != (unsigned)(which))
#else
#define JOURNAL_RULE(which) true
#endif

#endif
