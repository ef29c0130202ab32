/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of Raft that tests/protocols/raft/ breaks one at a time: see common/mutant.h. */
#ifndef OSKR_PROTOCOLS_RAFT_MUTANT_H
#define OSKR_PROTOCOLS_RAFT_MUTANT_H

#include "protocols/common/mutant.h"

enum raft_mutant {
	RAFT_COUNTS_OLD_TERMS = BFT_MUTANTS_COUNT, /* commits an old term's entry by counting */
	RAFT_VOTES_BY_LENGTH,			   /* the longer log is the more up to date */
	RAFT_VOTE_UNSAVED,			   /* a vote is not journalled */
	RAFT_ALWAYS_TRUNCATES,			   /* a repeated entry truncates the log, too */
	RAFT_COMMITS_UNMATCHED,			   /* a follower commits beyond its match index */
	RAFT_SYNC_OF_ANY_TERM,			   /* a disk completion of an old term counts */
	RAFT_COUNTS_UNSYNCED,			   /* the leader counts itself before its write */
	RAFT_NO_PRE_VOTE,			   /* a timeout raises the term at once */
	RAFT_OLD_TERM_UNANSWERED,		   /* a pre-vote of an old term gets no answer */
	RAFT_NO_CHECK_QUORUM,			   /* a leader that hears nobody stays */
	RAFT_ROUND_REUSED,			   /* an earlier heartbeat confirms a read */
	RAFT_READS_BEFORE_NOOP,			   /* a read does not wait for the no-op */
	RAFT_AMNESIA,				   /* a replica votes after losing its memory */
	RAFT_RECOVERS_WITHOUT_COMMIT,		   /* recovery needs no new entry */
	RAFT_ANY_NONCE,				   /* the answer to an earlier start counts */
	RAFT_FIRST_TERM_UNSAVED,		   /* replica 0 can forget that it led term 0 */
	RAFT_READS_PAST_SIBLINGS,		   /* a read ignores the other instances' writes */
	RAFT_LEADS_STALLED,			   /* a leader stays although it cannot execute */
};

#endif
