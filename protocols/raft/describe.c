/* SPDX-License-Identifier: Apache-2.0 */
/* What programs, scripts and the simulator know of Raft. Constant. */
#include "protocols/cft/client.h"
#include "protocols/raft/mutant.h"
#include "protocols/raft/raft.h"

static const struct protocol_rule rules[] = {
    MUTANT(RAFT_AMNESIA, "--faults crash"),
    MUTANT(RAFT_COUNTS_UNSYNCED, "--disk"),
    MUTANT(RAFT_ALWAYS_TRUNCATES, "--search"),
    MUTANT(RAFT_ANY_NONCE, "--search"),
    MUTANT(RAFT_COMMITS_UNMATCHED, "--search"),
    MUTANT(RAFT_COUNTS_OLD_TERMS, "--search"),
    MUTANT(RAFT_FIRST_TERM_UNSAVED, "--search"),
    MUTANT(RAFT_NO_CHECK_QUORUM, "--search"),
    MUTANT(RAFT_NO_PRE_VOTE, "--search"),
    MUTANT(RAFT_OLD_TERM_UNANSWERED, "--search"),
    MUTANT(RAFT_READS_BEFORE_NOOP, "--search"),
    MUTANT(RAFT_RECOVERS_WITHOUT_COMMIT, "--search"),
    MUTANT(RAFT_ROUND_REUSED, "--search"),
    MUTANT(RAFT_SYNC_OF_ANY_TERM, "--search"),
    MUTANT(RAFT_VOTES_BY_LENGTH, "--search"),
    MUTANT(RAFT_VOTE_UNSAVED, "--search"),
    MUTANT(RAFT_READS_PAST_SIBLINGS, "--instances 3 --read-only"),
    {0},
};

const struct protocol raft_protocol = {
    .name = "raft",
    .title = "Raft",
    .description = "an elected leader replicates its log to a majority",
    .page = "docs/protocols/raft.md",
    .fault_model = TOLERATES_CRASHES,
    .replicas_per_fault = 2,
    .replicas_base = 1,
    .quorum = QUORUM_OF_MAJORITY,
    .reply_quorum = QUORUM_OF_ONE,
    .flags = PROTOCOL_DURABLE | PROTOCOL_READS_DEFAULT | PROTOCOL_OUTLINES,
    /* The journal would not record that a sibling's snapshot has replaced the log. */
    .accepts = ACCEPTS_BENCHMARK_INSTANCES | ACCEPTS_READ_ONLY,
    .message_delays = 4,
    .message_delays_paper = 4,
    .replica = &raft_replica,
    .client = &cft_elected_client,
    .traits =
	{
	    .type_name = raft_type_name,
	    .types_end = RAFT_TYPES_END,
	    .leader_type = RAFT_APPEND_ENTRIES,
	    .vote_type = RAFT_APPEND_REPLY,
	    .leaving = TYPE_BIT(RAFT_REQUEST_VOTE) | TYPE_BIT(RAFT_VOTE),
	},
    .rules = rules,
};
