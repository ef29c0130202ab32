/* SPDX-License-Identifier: Apache-2.0 */
/* See reliable.h. */
#include "reliable.h"

enum {
	QUEUED_MAX = SIM_INBOX_MAX / 2, /* the rest is for a node's messages to itself */
	DRAIN_COUNT = 4, /* deferred messages per service time: fewer than a node handles */
};

bool
reliable_check(const struct sim_config *config, struct config_error *error)
{
	bool plain = config->preset <= PRESET_TWINS || config->preset == PRESET_ALL;
	if (!config->reliable ||
	    (plain && config->options.data == NULL && config->options.network == NULL &&
		config->epochs.changes == 0))
		return true;
	config_error_set(error, 0,
	    "oskr-sim: --reliable: give --faults none, loss, crash, byzantine, twins or all, "
	    "without --disk, --network and --epochs");
	return false;
}

void
reliable_schedule(struct schedule *schedule)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < schedule->count; i++) {
		struct fault f = schedule->list[i];
		bool lasts = f.end_ns == FAULT_NEVER;
		if (f.kind == FAULT_LOSS || f.kind == FAULT_CORRUPT)
			continue;
		if (!lasts && (f.kind == FAULT_CRASH || f.kind == FAULT_AMNESIA))
			f.kind = FAULT_PAUSE;
		if (lasts && f.kind == FAULT_ONE_WAY) {
			f.kind = FAULT_CRASH;
			f.from = set_count(f.from) == 1 ? f.from : f.to;
			f.to = 0;
		}
		schedule->list[count++] = f;
	}
	schedule->count = count;
}

bool
reliable_defer(struct sim *sim, struct arrival arrival)
{
	struct sim_node *node = &sim->nodes[arrival.to];
	if (unit_of(node, arrival.packet)->inbox_count < QUEUED_MAX)
		return false;
	uint64_t ready_ns = node->paused ? sim->fault_edge_ns : sim->now_ns;
	if (node->deferred_ns < ready_ns)
		node->deferred_ns = ready_ns;
	node->deferred_ns += sim->around.service_ns / DRAIN_COUNT + 1;
	arrival.at_ns = node->deferred_ns;
	sim->steps_max++;
	network_post(&sim->network, &arrival);
	return true;
}
