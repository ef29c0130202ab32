/* SPDX-License-Identifier: Apache-2.0 */
/*
 * FAULT_RERUN: liars pool authentic messages of every type, from all ages of the run, and replay
 * each type's sequence in its original order, several times per view timeout. See sim.h.
 */
#include "sim.h"

void
lie_rerun_note(struct sim *sim, struct packet *packet)
{
	const struct message_header *header = (const void *)packet->data;
	struct sim_reruns *r = &sim->reruns;
	if (header->type >= SIM_RERUN_TYPES)
		return;
	/* The 1st, 4th, 16th, ... message of a type stays; the latest one follows them. */
	uint32_t age = 0;
	for (uint64_t left = r->counts[header->type]++; left > 0; left /= 4)
		age += age + 1 < SIM_RERUN_AGES;
	struct packet **place = &r->packets[header->type][age];
	packet->references++;
	if (*place != NULL)
		packet_release(*place);
	*place = packet;
}

void
lie_rerun(struct sim_node *node, const struct fault *fault)
{
	struct sim *sim = node->sim;
	replica_set receivers =
	    fault->to & (replica_bit(sim->replicas_count + sim->clients_count) - 1);
	if (sim->now_ns < sim->reruns.next_ns)
		return;
	sim->reruns.next_ns = sim->now_ns + sim->options.view_timeout_ns / 3;
	for (uint32_t type = 0; type < SIM_RERUN_TYPES; type++) {
		if (fault->type != 0
			? fault->type != type
			: !sim_chance(sim_draw(sim, fault->start_ns, type), fault->amount))
			continue;
		for (uint32_t age = 0; age < SIM_RERUN_AGES; age++) {
			struct packet *packet = sim->reruns.packets[type][age];
			for (replica_set left = receivers; packet != NULL && left != 0;
			     left &= left - 1) {
				packet->references++;
				sim->report->faults[FAULT_RERUN]++;
				link_send(node, set_first(left), packet);
			}
		}
	}
}

void
lie_rerun_free(struct sim *sim)
{
	for (uint32_t type = 0; type < SIM_RERUN_TYPES; type++) {
		for (uint32_t age = 0; age < SIM_RERUN_AGES; age++) {
			if (sim->reruns.packets[type][age] != NULL)
				packet_release(sim->reruns.packets[type][age]);
		}
	}
}
