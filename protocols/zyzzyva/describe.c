/* SPDX-License-Identifier: Apache-2.0 */
/* What programs, scripts and the simulator know of Zyzzyva. Constant. */
#include "protocols/zyzzyva/mutant.h"
#include "protocols/zyzzyva/zyzzyva.h"

static const struct protocol_rule rules[] = {
    MUTANT(ZYZZYVA_VOTES_MIXED, ""),
    MUTANT(ZYZZYVA_FORMER_CHANGES, ""),
    MUTANT(ZYZZYVA_FIRST_WORD_STANDS, ""),
    MUTANT(ZYZZYVA_IDLE_SILENT, ""),
    MUTANT(ZYZZYVA_HATES_OUTDONE, "--faults byzantine"),
    MUTANT(ZYZZYVA_ORDER_UNKEPT, "--disk"),
    MUTANT(ZYZZYVA_STAND_UNKEPT, "--disk"),
    MUTANT(ZYZZYVA_LEADS_ON, "--disk"),
    MUTANT(ENGINE_ADOPTED_UNSAVED, "--faults swarm -f 1 -n 4 --disk"),
    MUTANT(ZYZZYVA_COMMIT_UNCERTIFIED, "--search"),
    MUTANT(ZYZZYVA_DOUBT_BORNE, "--search"),
    MUTANT(ZYZZYVA_FAST_AT_3F, "--search"),
    MUTANT(ZYZZYVA_FORK_KEPT, "--search"),
    MUTANT(ZYZZYVA_HATE_UNINFORMED, "--search"),
    MUTANT(ZYZZYVA_HISTORY_UNCHECKED, "--search"),
    MUTANT(ZYZZYVA_LIFE_UNACKNOWLEDGED, "--search"),
    MUTANT(ZYZZYVA_LIFE_UNSHARED, "--search"),
    MUTANT(ZYZZYVA_LIFE_UNTOLD, "--search"),
    MUTANT(ZYZZYVA_SPOILER_NAMED, "--search"),
    MUTANT(ZYZZYVA_LOCAL_COMMIT_WEAK, "--search"),
    MUTANT(ZYZZYVA_OLD_CERTIFICATE_WINS, "--search"),
    MUTANT(ZYZZYVA_RESTATED_LESS, "--search"),
    MUTANT(ZYZZYVA_STABLE_WEAK, "--search"),
    MUTANT(ZYZZYVA_UNSIGNED_BORNE, "--search"),
    {0},
};

const struct protocol zyzzyva_protocol = {
    .name = "zyzzyva",
    .title = "Zyzzyva",
    .description = "replicas execute speculatively, and clients compare the replies",
    .page = "docs/protocols/zyzzyva.md",
    .fault_model = TOLERATES_BYZANTINE,
    .replicas_per_fault = 3,
    .replicas_base = 1,
    .quorum = QUORUM_OF_BYZANTINE,
    .reply_quorum = QUORUM_OF_ALL,
    .flags = PROTOCOL_DURABLE | PROTOCOL_SPECULATIVE | PROTOCOL_OUTLINES,
    .accepts = ACCEPTS_WAIT_ALL,
    .message_delays = 3,
    .message_delays_paper = 3,
    .departure = "a corrected view change; even an empty result costs a hash; "
		 "proposals carry large requests, not their digests",
    .replica = &zyzzyva_replica,
    .client = &zyzzyva_client,
    .traits =
	{
	    .type_name = zyzzyva_type_name,
	    .types_end = ZYZZYVA_TYPES_END,
	    .leader_type = ZYZZYVA_ORDER_REQ,
	    .vote_type = ZYZZYVA_STATEMENT,
	    .checkpoint_type = ZYZZYVA_STABLE,
	    .leader = bft_primary,
	    .slot_votes = TYPE_BIT(ZYZZYVA_ORDER_REQ) | TYPE_BIT(ZYZZYVA_STATEMENT) |
			  TYPE_BIT(BFT_CHECKPOINT),
	    .stages = {TYPE_BIT(ZYZZYVA_ORDER_REQ) | TYPE_BIT(ZYZZYVA_STATEMENT) |
			   TYPE_BIT(ZYZZYVA_BODY) | TYPE_BIT(ZYZZYVA_CERTIFICATE) |
			   TYPE_BIT(ZYZZYVA_COMMIT),
		TYPE_BIT(ZYZZYVA_STATEMENT) | TYPE_BIT(ZYZZYVA_CERTIFICATE) |
		    TYPE_BIT(ZYZZYVA_COMMIT)},
	    .leaving = TYPE_BIT(ZYZZYVA_VIEW_CHANGE),
	    .alarm = TYPE_BIT(ZYZZYVA_HATE),
	},
    .rules = rules,
};
