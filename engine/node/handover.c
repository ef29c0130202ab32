/* SPDX-License-Identifier: Apache-2.0 */
/* See handover.h. */
#include "engine/node/handover.h"

#include "protocols/common/wire.h"

static bool
leads(const struct shard *s, uint32_t index, const struct handover_input *input)
{
	const struct machine *machine = s->config.machine;
	if (machine->leader != NULL)
		return machine->leader(s->machines[index]) == input->self;
	uint32_t stride = s->config.instance_stride > 0 ? s->config.instance_stride : 1;
	uint16_t instance = (uint16_t)(s->config.instance_first + index * stride);
	return bft_primary(input->config, instance, machine->view(s->machines[index])) ==
	       input->self;
}

/* The next in turn that could lead. An elected leader knows better which follower is current. */
static uint16_t
successor_of(const struct shard *s, const struct handover_input *input)
{
	replica_set later = input->successors >> input->self << input->self;
	check(input->successors != 0);
	if (s->config.machine->leader != NULL)
		return LEADER_UNKNOWN;
	return set_first(later != 0 ? later : input->successors);
}

/* True: it still leads, or the leadership that it gave up has not been taken yet. */
static bool
machine_hand_over(
    struct handover *h, struct shard *s, uint32_t index, const struct handover_input *input)
{
	const struct machine *machine = s->config.machine;
	uint64_t bit = 1ull << index;
	bool changing = machine->lacks(s->machines[index]) != LACKS_NOTHING;
	if (input->rotates ? h->begun : !leads(s, index, input)) {
		h->asked &= ~bit;
		return !input->rotates && (h->led & bit) != 0 && changing;
	}
	if ((h->asked & bit) == 0 && (input->rotates || !changing)) {
		machine->step_down(s->machines[index], successor_of(s, input));
		h->asked |= bit;
		h->led |= bit;
	}
	return true;
}

bool
handover_poll(
    struct handover *h, struct shard *s, const struct handover_input *input, uint64_t now_ns)
{
	bool pending = false;
	check(s->config.machines_count <= 64);
	if (s->config.machine->step_down == NULL)
		return true;
	for (uint32_t i = 0; i < s->config.machines_count; i++)
		pending |= machine_hand_over(h, s, i, input);
	h->begun = true;
	if (pending)
		h->leave_ns = 0;
	else if (h->leave_ns == 0)
		h->leave_ns = now_ns + (h->led != 0 ? HANDOVER_LINGER_NS : 0);
	return !pending && now_ns >= h->leave_ns;
}
