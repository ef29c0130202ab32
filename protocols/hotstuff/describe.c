/* SPDX-License-Identifier: Apache-2.0 */
/* What programs, scripts and the simulator know of HotStuff. Constant. */
#include "protocols/bft/chain/mutant.h"
#include "protocols/hotstuff/hotstuff.h"

/* The phases differ, the messages do not. */
#define TRAITS                                                                          \
	CHAIN_TRAITS, .type_name = hotstuff_type_name, .types_end = HOTSTUFF_TYPES_END, \
		      .stages = {CHAIN_BLOCK_TYPES, CHAIN_QC_TYPES}

static const struct protocol_rule rules[] = {
    MUTANT(BFT_UNAWAITED, "--disk"),
    MUTANT(CHAIN_PROPOSES_AGAIN, "--disk"),
    MUTANT(ENGINE_EXECUTED_EVICTED, "--faults swarm -f 1 -n 4 --disk"),
    MUTANT(ENGINE_ABANDONED_KEPT, "--faults swarm -f 1 -n 4 --disk"),
    MUTANT(CHAIN_NO_FILLERS, "--faults swarm -f 1 -n 4 --disk"),
    MUTANT(CHAIN_COMMIT_GAPS, "--search"),
    MUTANT(CHAIN_WAITS_ALONE, "--search"),
    MUTANT(CHAIN_ANCESTORS_UNJUDGED, "--search"),
    MUTANT(CHAIN_TC_WITHOUT_BRANCH, "--search"),
    MUTANT(CHAIN_ABANDONED_LOST, "--search"),
    MUTANT(CHAIN_ABANDONED_TWICE, "--search"),
    MUTANT(CHAIN_AMNESIA, "--search"),
    MUTANT(CHAIN_COMMIT_TWO, "--search"),
    MUTANT(CHAIN_LOCK_EARLY, "--search"),
    MUTANT(CHAIN_LOCK_FORGOTTEN, "--search"),
    MUTANT(CHAIN_SIGNERS_SHORT, "--search"),
    MUTANT(CHAIN_SPARE_TRUSTED, "--search"),
    MUTANT(CHAIN_TC_UNPROVEN, "--search"),
    MUTANT(CHAIN_VIEW_UNSIGNED, "--search"),
    MUTANT(CHAIN_VOTES_TWICE, "--search"),
    MUTANT(CHAIN_VOTE_AGAIN, "--search"),
    MUTANT(CHAIN_VOTE_TIMED_OUT, "--search"),
    {0},
};

const struct protocol hotstuff_protocol = {
    .name = "hotstuff",
    .alias = "hot-stuff",
    .title = "HotStuff",
    .description = "rotating leaders chain certificates; three phases",
    .page = "docs/protocols/hotstuff.md",
    .fault_model = TOLERATES_BYZANTINE,
    .replicas_per_fault = 3,
    .replicas_base = 1,
    .quorum = QUORUM_OF_BYZANTINE,
    .reply_quorum = QUORUM_OF_WEAK,
    .flags = PROTOCOL_DURABLE | PROTOCOL_VOTES_SIGNED | PROTOCOL_OUTLINES,
    .accepts = ACCEPTS_INSTANCES | ACCEPTS_PILLARS | ACCEPTS_READ_ONLY | ACCEPTS_STABLE_LEADER |
	       ACCEPTS_ROUTING,
    .message_delays = 9,
    .message_delays_paper = 9,
    .departure = "no threshold signatures; spare replicas, if any, do not vote and reply late",
    .replica = &hotstuff_replica,
    .client = &chain_client,
    .traits = {TRAITS},
    .rules = rules,
};

static const struct protocol_rule rules_two_phase[] = {
    MUTANT(CHAIN_LOCK_IGNORED, "--faults byzantine"),
    MUTANT(CHAIN_TC_UNBOUND, ""),
    MUTANT(CHAIN_FORMER_VOTES, ""),
    MUTANT(CHAIN_VOTE_FORGOTTEN, "--disk"),
    {0},
};

const struct protocol hotstuff2_protocol = {
    .name = "hotstuff2",
    .alias = "hot-stuff-2",
    .title = "HotStuff-2",
    .description = "rotating leaders chain certificates; two phases",
    .page = "docs/protocols/hotstuff.md",
    .fault_model = TOLERATES_BYZANTINE,
    .replicas_per_fault = 3,
    .replicas_base = 1,
    .quorum = QUORUM_OF_BYZANTINE,
    .reply_quorum = QUORUM_OF_WEAK,
    .flags = PROTOCOL_DURABLE | PROTOCOL_VOTES_SIGNED | PROTOCOL_OUTLINES,
    .accepts = ACCEPTS_INSTANCES | ACCEPTS_PILLARS | ACCEPTS_READ_ONLY | ACCEPTS_STABLE_LEADER |
	       ACCEPTS_ROUTING,
    .message_delays = 7,
    .message_delays_paper = 7,
    .departure = "no threshold signatures; spare replicas, if any, do not vote and reply late",
    .replica = &hotstuff2_replica,
    .client = &chain_client,
    .traits = {TRAITS},
    .rules = rules_two_phase,
};
