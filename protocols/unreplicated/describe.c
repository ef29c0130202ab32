/* SPDX-License-Identifier: Apache-2.0 */
/* What programs, scripts and the simulator know of the unreplicated modes. Constant. */
#include "protocols/cft/client.h"
#include "protocols/common/mutant.h"
#include "protocols/unreplicated/unreplicated.h"

static const char *
type_name(uint8_t type)
{
	return type == UNREPLICATED_BATCH ? "BATCH" : NULL;
}

static const struct protocol_rule rules[] = {
    MUTANT(BFT_UNAWAITED, "--disk"),
    {0},
};

const struct protocol unreplicated_protocol = {
    .name = "unreplicated",
    .title = "Unreplicated",
    .description = "one server, the baseline for all others",
    .page = "docs/protocols/unreplicated.md",
    .fault_model = TOLERATES_NOTHING,
    .replicas_base = 1,
    .quorum = QUORUM_OF_ONE,
    .reply_quorum = QUORUM_OF_ONE,
    .flags = PROTOCOL_DURABLE | PROTOCOL_SINGLE | PROTOCOL_READS_DEFAULT,
    .accepts = ACCEPTS_INSTANCES | ACCEPTS_PILLARS | ACCEPTS_READ_ONLY,
    .message_delays = 2,
    .message_delays_paper = 2,
    .replica = &unreplicated_replica,
    .client = &cft_client,
    .traits = {.type_name = type_name, .types_end = UNREPLICATED_BATCH + 1},
    .rules = rules,
};

const struct protocol unreplicated_signed_protocol = {
    .name = "unreplicated-signed",
    .title = "Unreplicated, signed",
    .description = "one server that signs each reply",
    .page = "docs/protocols/unreplicated.md",
    .fault_model = TOLERATES_NOTHING,
    .replicas_base = 1,
    .quorum = QUORUM_OF_ONE,
    .reply_quorum = QUORUM_OF_ONE,
    .flags = PROTOCOL_DURABLE | PROTOCOL_SINGLE | PROTOCOL_READS_DEFAULT | PROTOCOL_REPLIES_SIGNED,
    .accepts = ACCEPTS_INSTANCES | ACCEPTS_PILLARS | ACCEPTS_READ_ONLY,
    .message_delays = 2,
    .message_delays_paper = 2,
    .replica = &unreplicated_replica,
    .client = &cft_client,
    .traits = {.type_name = type_name, .types_end = UNREPLICATED_BATCH + 1},
};
