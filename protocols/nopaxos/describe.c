/* SPDX-License-Identifier: Apache-2.0 */
/* What programs, scripts and the simulator know of NOPaxos. Constant. */
#include "protocols/cft/client.h"
#include "protocols/cft/sequencer.h"
#include "protocols/cft/viewstamped/extent.h"
#include "protocols/cft/viewstamped/mutant.h"
#include "protocols/nopaxos/nopaxos.h"

static const struct protocol_rule rules[] = {
    MUTANT(CFT_SLOTS_MIXED, ""),
    MUTANT(VR_NOOPS_UNAWAITED, ""),
    MUTANT(VR_NOOPS_OF_ALL, ""),
    MUTANT(VR_NOOPS_FORGOTTEN, ""),
    MUTANT(VR_NOT_UNDONE, ""),
    MUTANT(VR_NOOPS_BELOW, "--faults crash"),
    MUTANT(VR_NOOPS_GONE, "--stamp-batch 1"),
    MUTANT(VR_SEQUENCER_LIVES, ""),
    MUTANT(BFT_UNAWAITED, "--disk"),
    MUTANT(VR_LEADS_AGAIN, "--disk"),
    MUTANT(VR_NOOPS_UNKEPT, "--disk"),
    {0},
};

const struct protocol nopaxos_protocol = {
    .name = "nopaxos",
    .title = "NOPaxos",
    .description = "a sequencer orders requests; replicas agree only on gaps",
    .page = "docs/protocols/nopaxos.md",
    .fault_model = TOLERATES_CRASHES,
    .replicas_per_fault = 2,
    .replicas_base = 1,
    .quorum = QUORUM_OF_MAJORITY,
    .reply_quorum = QUORUM_OF_MAJORITY,
    .flags = PROTOCOL_DURABLE | PROTOCOL_SPECULATIVE | PROTOCOL_SEQUENCED | PROTOCOL_STAMPS_BATCHES,
    .window_default = 64,
    .message_delays = 3,
    .message_delays_paper = 2,
    .departure = "the sequencer is a node, not a switch",
    .replica = &nopaxos_replica,
    .client = &nopaxos_client,
    .sequencer = &sequencer_machine,
    .traits =
	{
	    .type_name = nopaxos_type_name,
	    .types_end = VR_TYPES_END,
	    .leader_type = VR_SYNC,
	    .vote_type = VR_PREPARE_OK,
	    .checkpoint_type = BFT_CHECKPOINT,
	    .leader = bft_primary,
	    .leaving = TYPE_BIT(VR_DO_VIEW_CHANGE),
	},
    .rules = rules,
    .survey = &vr_survey,
};
