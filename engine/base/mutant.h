/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Rules that tests break one at a time, to confirm that the simulator notices. RULE(x) is true in
 * every build but those with -DBFT_MUTANTS, where it is false for the rule that `bft_mutant` names.
 * The engine's rules come first; protocols/common/mutant.h continues the numbering.
 */
#ifndef OSKR_ENGINE_MUTANT_H
#define OSKR_ENGINE_MUTANT_H

enum engine_mutant {
	BFT_RIGHT,		 /* no rule is broken */
	ENGINE_UNDO_OVERWRITES,	 /* a full undo log drops its oldest checkpoints */
	ENGINE_CUT_UNCOVERED,	 /* the same, and truncation ignores that the snapshot is older */
	ENGINE_ADOPTED_UNSAVED,	 /* a state adopted without a transfer gets no snapshot */
	ENGINE_EXECUTED_EVICTED, /* HotStuff evicts executed blocks, and truncation ignores that */
	ENGINE_ABANDONED_KEPT,	 /* HotStuff keeps abandoned batches; the journal lacks the room */
	ENGINE_FEED_UNAWAITED,	 /* a pillar's records count as durable once the journal has them */
	ENGINE_BARRIER_OMITTED,	 /* a pillar waits for its own records alone */
	ENGINE_STOP_IGNORED,	 /* requests behind STOP are executed */
	ENGINE_SKIP_RECORDED,	 /* they are skipped, but entered in their sessions */
	ENGINE_STOP_LOCAL,	 /* STOP is remembered outside the replicated state */
	ENGINE_STOP_REPLACED,	 /* a later STOP replaces the first */
	ENGINE_STOPPED_READS,	 /* a frozen state answers unordered reads */
	ENGINE_TIME_UNFROZEN,	 /* batches behind STOP move the agreed time */
	ENGINE_SESSIONS_CLEARED, /* the opening state has no sessions */
	ENGINE_CARRIED_RENAMED,	 /* an operation gets a new timestamp in the next epoch */
	ENGINE_OPENING_UNSAVED,	 /* an epoch begins before its opening snapshot is whole */
	ENGINE_OPENING_ASSUMED,	 /* a replica without the opening state executes all the same */
	ENGINE_TARGET_LOWERED,	 /* an instance turns a transfer to an older state */
	ENGINE_OPENING_AWAITED,	 /* a machine that turns back to the opening state waits for it */
	ENGINE_MUTANTS_COUNT,
};

#ifdef BFT_MUTANTS
extern unsigned bft_mutant; /* in protocols/common/wire.c */
#define RULE(which) (bft_mutant != (unsigned)(which))
#else
#define RULE(which) true
#endif

#endif
