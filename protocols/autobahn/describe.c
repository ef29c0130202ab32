/* SPDX-License-Identifier: Apache-2.0 */
/* What programs, scripts and the simulator know of Autobahn. Constant. */
#include "protocols/autobahn/autobahn.h"

static const struct protocol_rule rules[] = {
    MUTANT(AUTOBAHN_VOTES_IGNORED, "--search"),
    MUTANT(AUTOBAHN_VOTES_BY_VIEW, "--search"),
    MUTANT(AUTOBAHN_QC_IGNORED, "--search"),
    MUTANT(AUTOBAHN_TIE_TO_VOTES, "--search"),
    MUTANT(AUTOBAHN_FAST_SHORT, "--search"),
    MUTANT(AUTOBAHN_VOTES_LATE, "--search"),
    MUTANT(AUTOBAHN_OMITS_TIPS, "--search"),
    MUTANT(AUTOBAHN_VOTES_BLINDLY, "--search"),
    MUTANT(AUTOBAHN_VOTE_FORGOTTEN, "--search"),
    MUTANT(AUTOBAHN_AMNESIA, "--search"),
    MUTANT(LANES_LOCAL_BRANCH, "--search"),
    MUTANT(LANES_PROOF_SHORT, "--search"),
    MUTANT(LANES_UNLINKED, "--search"),
    MUTANT(LANES_UNSAVED, "--search"),
    MUTANT(LANES_CURSOR_LOST, ""),
    MUTANT(LANES_OLD_TIP, "--search"),
    MUTANT(LANES_NO_RESET, "--search"),
    {0},
};

const struct protocol autobahn_protocol = {
    .name = "autobahn",
    .title = "Autobahn",
    .description = "all replicas stream batches; parallel slots agree on cuts",
    .page = "docs/protocols/autobahn.md",
    .fault_model = TOLERATES_BYZANTINE,
    .replicas_per_fault = 3,
    .replicas_base = 1,
    .quorum = QUORUM_OF_BYZANTINE,
    .reply_quorum = QUORUM_OF_WEAK,
    .flags = PROTOCOL_DURABLE | PROTOCOL_VOTES_SIGNED | PROTOCOL_REQUESTS_SIGNED | PROTOCOL_LANES |
	     PROTOCOL_OUTLINES,
    .message_delays = 6,
    .message_delays_paper = 6,
    .departure = "a voter that lacks a tip polls its holders",
    .replica = &autobahn_replica,
    .client = &autobahn_client,
    .traits =
	{
	    .type_name = autobahn_type_name,
	    .types_end = AUTOBAHN_TYPES_END,
	    .leader_type = AUTOBAHN_PREPARE,
	    .vote_type = AUTOBAHN_VOTE,
	    .checkpoint_type = BFT_CHECKPOINT,
	    .lanes_type = AUTOBAHN_LANES,
	    .rotates = true,
	    .slot_votes =
		TYPE_BIT(AUTOBAHN_PREPARE) | TYPE_BIT(AUTOBAHN_VOTE) | TYPE_BIT(AUTOBAHN_ACK),
	    .stages = {TYPE_BIT(AUTOBAHN_PREPARE) | TYPE_BIT(AUTOBAHN_CONFIRM) |
			   TYPE_BIT(AUTOBAHN_COMMIT),
		TYPE_BIT(AUTOBAHN_COMMIT)},
	    .leaving = TYPE_BIT(AUTOBAHN_TIMEOUT),
	    .leader = bft_primary,
	},
    .rules = rules,
    .settings =
	{
	    [AUTOBAHN_SET_PARALLEL] = {"parallel", "slots under way at once", 1, AUTOBAHN_PARALLEL,
		AUTOBAHN_PARALLEL},
	    [AUTOBAHN_SET_FAST] = {"fast-path", "1: the votes of all replicas commit at once", 0, 1,
		1},
	    [AUTOBAHN_SET_OPTIMISTIC] = {"optimistic", "1: leaders propose unproven tips", 0, 1, 1},
	},
};
