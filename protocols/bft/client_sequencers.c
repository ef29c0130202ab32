/* SPDX-License-Identifier: Apache-2.0 */
/* See client_sequencers.h. */
#include "protocols/bft/client_sequencers.h"

void
bft_sequencer_address(
    const struct client *c, struct slot *slot, uint64_t view, struct client_ask *ask)
{
	const struct protocol_config *config = &c->ops.config;
	if (slot->retries == 0)
		slot->first_sequencer = (uint8_t)c->asking.sequencer_of(config, view);
	uint64_t sequencer =
	    ((uint32_t)slot->first_sequencer + slot->retries) % config->sequencers_count;
	ask->to = replica_bit(config->replicas_count + sequencer);
	if (slot->retries < 2 && c->wary_left == 0)
		return;
	ask->to |= quorum_everybody(
	    slot->retries < 4 ? quorum_weak(config->faults) : config->replicas_count);
	ask->flags |= sequencer << BFT_SEQUENCER_SHIFT;
	ask->flags |= (c->ops.retransmissions + 1) << BFT_ATTEMPT_SHIFT;
}

void
bft_sequencer_round_review(const struct client *c, uint32_t index, uint64_t now_ns)
{
	const struct protocol_config *config = &c->ops.config;
	struct slot *slot = &c->slots[index];
	uint32_t count = config->sequencers_count;
	bool served = c->answered_ns != 0 &&
		      now_ns - c->answered_ns <= client_slots_interval_max_ns(config) / count;
	if (c->ops.list[index].tries < CLIENT_DOUBLINGS_MAX || !served)
		return;
	uint32_t serving = c->asking.sequencer_of(config, c->believed[0]);
	slot->first_sequencer = (uint8_t)((serving + count - slot->retries % count) % count);
}
