/* SPDX-License-Identifier: Apache-2.0 */
/* The timer clock and the wall clock of a node. See sim.h. One thread. */
#include "sim.h"

enum { STREAM_WALL = 0x3a11 }; /* of sim_draw() */

uint64_t
node_clock(const struct sim_node *node)
{
	uint64_t since = node->sim->now_ns - node->clock_since_ns;
	return node->clock_base_ns + since * node->clock_rate / SIM_RATE_ONE;
}

/* Half a second at most from the others', unless it is a liar's. */
uint64_t
node_wall_us(const struct sim_node *node)
{
	static const uint64_t wrong_us[] = {
	    0, 1500000, 20000000, 7200000000, -1500000ull, -20000000ull, -7200000000ull};
	const struct sim *sim = node->sim;
	uint64_t word = sim_draw(sim, STREAM_WALL, node->index);
	uint64_t true_us = SIM_EPOCH_US + sim->now_ns / 1000 + node->wall_offset_us;
	if (!node->correct)
		true_us += wrong_us[(word >> 32) % (sizeof(wrong_us) / sizeof(wrong_us[0]))];
	return true_us + word % (2 * SIM_CLOCKS_APART_US + 1) - SIM_CLOCKS_APART_US;
}

uint64_t
node_clock_at(const struct sim_node *node, uint64_t local_ns)
{
	if (local_ns <= node->clock_base_ns)
		return node->sim->now_ns;
	uint64_t since = local_ns - node->clock_base_ns;
	if (since > UINT64_MAX / SIM_RATE_ONE / 2)
		return FAULT_NEVER;
	uint64_t at_ns =
	    node->clock_since_ns + (since * SIM_RATE_ONE + node->clock_rate - 1) / node->clock_rate;
	return at_ns < node->sim->now_ns ? node->sim->now_ns : at_ns;
}

void
node_clock_set(struct sim_node *node, uint64_t rate, uint64_t jump_ns)
{
	node->clock_base_ns = node_clock(node) + jump_ns;
	node->clock_since_ns = node->sim->now_ns;
	node->clock_rate = rate;
}

void
sim_clocks_leap(struct sim *sim, replica_set nodes, uint64_t leap_ns)
{
	sim->service.leapt_ns += leap_ns;
	for (uint16_t i = 0; i < sim->nodes_count; i++) {
		struct sim_node *node = &sim->nodes[i];
		if (!set_has(nodes, i))
			continue;
		node_clock_set(node, node->clock_rate, leap_ns);
		node_wake(node);
	}
}
