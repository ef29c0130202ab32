/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The rules that tests break one at a time, to see that the simulator notices.
 * RULE(x) is simply true in every build but those of the mutants' suites
 * (-DBFT_MUTANTS), where it is false for the one rule that `bft_mutant` names.
 * A protocol's own rules are numbered on from BFT_MUTANTS_COUNT, in its mutant.h.
 */
#ifndef OSKR_PROTOCOLS_BFT_MUTANT_H
#define OSKR_PROTOCOLS_BFT_MUTANT_H

enum bft_mutant {
	BFT_RIGHT,	     /* no rule is broken */
	BFT_STABLE_WEAK,     /* a checkpoint is stable at f + 1 */
	BFT_TWICE,	     /* a duplicate in flight is proposed again */
	BFT_SESSIONS_LOST,   /* clients' sessions are not part of the checkpoint */
	BFT_UNREMINDED,	     /* a request that waits is relayed when it comes, and never again */
	BFT_SKIPPED,	     /* below a fetched state no checkpoint becomes stable */
	BFT_TIME_AHEAD,	     /* a leader's time is not far ahead of the clock here, ... */
	BFT_TIME_LATE,	     /* ... nor is it long ago, or left out */
	BFT_UNAWAITED,	     /* with a disk: messages leave before it has what they rest on */
	CFT_SLOTS_MIXED,     /* clients count replies that name different slots */
	CFT_MAJORITY_ENOUGH, /* or take a majority's where it takes a superquorum's */
	CFT_LEADER_LEFT_OUT, /* and the leader need not be in it */
	BFT_MUTANTS_COUNT,
};

#ifdef BFT_MUTANTS
extern unsigned bft_mutant; /* in wire.c */
#define RULE(which) (bft_mutant != (unsigned)(which))
#else
#define RULE(which) true
#endif

/* A row of protocol.rules. */
/* clang-format off */
#define MUTANT(rule, simulator_options) {#rule, rule, simulator_options}
/* clang-format on */

#endif
