/* SPDX-License-Identifier: Apache-2.0 */
/* See sim_network.h. */
#include "sim_network.h"

#include <stdlib.h>

enum {
	HEADERS_SIZE = 42,	  /* Ethernet, IPv4 and UDP */
	BACKLOG_SIZE = 32 * 1024, /* bytes before a message in a queue, for the bounds */
	HORIZON_DELAYS = 100,	  /* as on a drawn network */
};

struct sim_network {
	struct link_model model;
	uint32_t next;			/* event */
	uint32_t faults[SIM_NODES_MAX]; /* of a crashed node, its place in the schedule */
};

/* What a scenario leaves behind. */
struct aftermath {
	uint64_t delay_ns; /* of a message, at most */
	bool lossy;
	bool blocked; /* a link between two nodes that are up */
};

static uint64_t
backlog_ns(const struct link_node *node)
{
	return node->bits_per_s == 0 ? 0 : BACKLOG_SIZE * 8000000000ull / node->bits_per_s;
}

static struct aftermath
aftermath_of(const struct net_scenario *s)
{
	struct link_model m;
	struct aftermath after = {0};
	const struct link_model_config config = {s, net_scenario_client_sites(s), 0};
	check(link_model_open(&m, &config));
	for (uint32_t i = 0; i < s->count; i++)
		link_model_command(&m, &s->events[i].command, 0);
	for (uint32_t from = 0; from < m.nodes_count; from++) {
		for (uint32_t to = 0; to < m.nodes_count; to++) {
			const struct link_path *p = link_model_path(&m, from, to);
			const struct link_faults *f = &p->faults;
			if (from == to || m.nodes[from].crashed || m.nodes[to].crashed)
				continue;
			uint64_t delay_ns = p->latency_ns + p->jitter_ns + f->delay_ns +
					    f->jitter_ns + f->reorder_ns + m.nodes[from].slow_ns +
					    backlog_ns(&m.nodes[from]) + backlog_ns(&m.nodes[to]);
			after.delay_ns = delay_ns > after.delay_ns ? delay_ns : after.delay_ns;
			after.lossy |= f->loss_ppm > 0 || f->corrupt_ppm > 0;
			after.blocked |= link_model_blocks(&m, from, to);
		}
	}
	link_model_close(&m);
	return after;
}

bool
sim_network_check(const struct sim_config *config, struct config_error *error)
{
	const struct net_scenario *s = config->options.scenario;
	const char *why = NULL;
	if (s == NULL)
		return true;
	if (preset_is_swarm(config->preset))
		why = "a swarm's bounds hold on its own network; give other --faults";
	else if (net_scenario_count(s, NET_CRASH) > 0 && config->preset != PRESET_NONE)
		why = "its crashes and drawn faults could exceed f together; give --faults none";
	else if (aftermath_of(s).blocked)
		why = "liveness is judged after the last command, and a partition or cut is left; "
		      "end the scenario with 'heal'";
	else if (net_scenario_client_sites(s) > SIM_CLIENT_NODES_MAX)
		why = "clients are in more than 8 regions; place them in fewer";
	if (why != NULL)
		config_error_set(
		    error, 0, "oskr-sim: --network %s: %s", config->options.network, why);
	return why == NULL;
}

void
sim_network_surround(struct sim *sim)
{
	const struct net_scenario *s = sim->options.scenario;
	struct sim_surroundings *a = &sim->around;
	struct aftermath after = aftermath_of(s);
	a->delay_min_ns = after.delay_ns + 1;
	a->delay_spread_ns = 0;
	a->tail = 0;
	a->fifo = false; /* the model keeps the order, and drawn faults may break it */
	a->lossy = after.lossy;
	uint64_t last_ns = s->count > 0 ? s->events[s->count - 1].at_ns : 0;
	bool measures = sim->config->preset == PRESET_NONE && !sim->config->drawn && last_ns == 0;
	a->horizon_ns = measures ? 1 : a->horizon_ns + HORIZON_DELAYS * after.delay_ns + last_ns;
}

void
sim_network_open(struct sim *sim)
{
	const struct link_model_config config = {
	    sim->options.scenario, sim->clients_count, sim->config->seed};
	if (config.scenario == NULL)
		return;
	sim->modelled = calloc(1, sizeof(*sim->modelled));
	check(sim->modelled != NULL && link_model_open(&sim->modelled->model, &config));
	check(sim->modelled->model.nodes_count == sim->nodes_count);
}

void
sim_network_close(struct sim *sim)
{
	if (sim->modelled != NULL)
		link_model_close(&sim->modelled->model);
	free(sim->modelled);
	sim->modelled = NULL;
}

/* ---- commands ----------------------------------------------------------- */

/* No protocol promises anything once more than f replicas have lost their memory. */
static enum fault_kind
crash_kind(const struct sim *sim, const struct sim_node *node)
{
	uint32_t lost = 0;
	if (node->sequencer != NULL)
		return FAULT_AMNESIA;
	if (node->disk != NULL)
		return FAULT_POWER;
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		const struct sim_node *other = &sim->nodes[i];
		bool down = sim->modelled->model.nodes[i].crashed;
		lost += other != node && (other->recovering || other->forgets || down);
	}
	bool forgets = sim->config->protocol.amnesia && lost < sim->options.faults;
	return forgets ? FAULT_AMNESIA : FAULT_CRASH;
}

static void
node_command(struct sim *sim, uint32_t index, enum net_verb verb)
{
	struct sim_network *n = sim->modelled;
	const struct sim_node *node = &sim->nodes[index];
	bool *crashed = &n->model.nodes[index].crashed;
	replica_set bit = set_range(index, 1);
	if (verb == NET_CRASH && !*crashed) {
		n->faults[index] = sim_fault_add(
		    sim, &(struct fault){
			     .kind = crash_kind(sim, node), .end_ns = FAULT_NEVER, .from = bit});
		sim->core &= ~bit;
		*crashed = true;
	} else if (verb == NET_RESTART && *crashed) {
		sim_fault_end(sim, n->faults[index]);
		sim->core |= node->replica != NULL ? bit : 0;
	} else if (verb == NET_RESTART && node->sequencer != NULL) {
		sim_fault_add(sim,
		    &(struct fault){.kind = FAULT_AMNESIA, .end_ns = sim->now_ns + 1, .from = bit});
	}
}

uint64_t
sim_network_turn(struct sim *sim)
{
	struct sim_network *n = sim->modelled;
	const struct net_scenario *s = sim->options.scenario;
	for (; n != NULL && n->next < s->count; n->next++) {
		const struct net_event *event = &s->events[n->next];
		const struct net_command *c = &event->command;
		if (event->at_ns > sim->now_ns)
			return event->at_ns;
		uint16_t leader = sim_leader(sim);
		trace_note(sim, "%s%s", event->text, event->at_ns == 0 ? ", from the start" : "");
		for (uint32_t i = 0; i < n->model.nodes_count; i++) {
			if (sim->nodes[i].client == NULL &&
			    link_model_means(&n->model, c->from, i, leader))
				node_command(sim, i, c->verb);
		}
		link_model_command(&n->model, c, leader);
	}
	return FAULT_NEVER;
}

bool
sim_network_disturbs(const struct sim *sim)
{
	return sim->modelled != NULL &&
	       (sim->around.lossy || sim->modelled->next < sim->options.scenario->count);
}

/* ---- messages ----------------------------------------------------------- */

struct link_fate
sim_network_send(struct sim *sim, uint16_t from, uint16_t to, const struct packet *packet)
{
	/* Twins stand side by side, and share their original's links. */
	uint16_t sender = sim->nodes[from].identity;
	uint16_t receiver = sim->nodes[to].identity;
	if (sender == receiver)
		return (struct link_fate){.copies = 1, .due_ns = {sim->now_ns}};
	struct link_fate drawn = link_model_send(
	    &sim->modelled->model, sender, receiver, packet->size + HEADERS_SIZE, sim->now_ns);
	struct link_fate fate = {.copies = 0};
	for (uint32_t i = 0; i < drawn.copies; i++) {
		if (drawn.damaged_bit[i] == LINK_UNDAMAGED)
			fate.due_ns[fate.copies++] = drawn.due_ns[i];
	}
	return fate;
}

bool
sim_network_receive(struct sim *sim, struct arrival *arrival)
{
	if (arrival->received)
		return true;
	arrival->received = true;
	arrival->at_ns = link_model_receive(&sim->modelled->model, sim->nodes[arrival->to].identity,
	    arrival->packet->size + HEADERS_SIZE, sim->now_ns);
	if (arrival->at_ns == sim->now_ns)
		return true;
	if (arrival->at_ns == LINK_DROPPED) {
		trace_note(sim, "the downlink of node %u overflows", arrival->to);
		packet_release(arrival->packet);
	} else {
		network_post(&sim->network, arrival);
	}
	return false;
}
