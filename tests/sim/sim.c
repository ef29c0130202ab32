/* SPDX-License-Identifier: Apache-2.0 */
/* The run: surroundings, schedule, the loop, the end. See sim.h. One thread. */
#include "sim.h"
#include "crypto/usig.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "app_watch.h"
#include "attack.h"
#include "invariants.h"
#include "mix.h"
#include "reliable.h"
#include "search_draw.h"
#include "search_rounds.h"
#include "sim_network.h"
#include "swarm.h"

enum {
	MS = 1000000,
	SAFETY_SHARE = 60,	   /* percent of the operations before the horizon */
	LIVENESS_MS = 300 * 1000,  /* virtual time in which all must be answered after it, ... */
	LIVENESS_OPERATIONS = 500, /* ... and as much again for each so many operations */
	QUIET_MS = 60 * 1000,	   /* and in which replicas must become equal, ... */
	ASSEMBLY_MS = 10 * 1000,   /* and in which memory comes back */
	QUIET_RETRIES = 200,	   /* ... with so many times a retry's interval */
	QUIET_TIMEOUTS = 200,	   /* the same in view timeouts, where those suit the network */
	VIEW_PATIENCE = 70, /* timeouts, which double up to six times, without a view change */
	BLOCKED_FACTOR = 4, /* of a hop on links that keep order: a late message delays the next */
	CHAIN_HOPS = 12,    /* from a request by its leader and four blocks to its reply; or by two
			       instances in turn */
	MAPPED_SIZE = 256 * 1024, /* bytes: see sim_run() */
	VALUE_SIZE = 64,	  /* bytes, at most */
	VALUE_LARGE_SIZE = 3000,
	MIX_RESULT_SIZE = 1024, /* bytes: an answer and its proof fit an envelope */
	MIX_LARGE_SIZE = 5000,	/* and some that do not */
};

/* A failed check() of the engine is a finding like any other. */
static struct sim *sim_running;

void
check_failed(const char *file, int line, const char *condition)
{
	if (sim_running != NULL)
		sim_fail(sim_running, "check failed: %s:%d: %s", file, line, condition);
	fprintf(stderr, "%s:%d: check failed: %s\n", file, line, condition);
	abort();
}

void
sim_fail(struct sim *sim, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(sim->report->violation, sizeof(sim->report->violation), format, arguments);
	va_end(arguments);
	sim->report->failed = true;
	longjmp(sim->root != NULL ? sim->root->escape : sim->escape, 1);
}

/* ---- Workloads -------------------------------------------------------------- */

static struct workload *
workload_make(struct sim *sim, uint16_t index)
{
	const struct sim_config *config = sim->config;
	struct workload_config plain = plan_workload(&sim->options, index, sim->clients_count);
	struct random r;
	char error[WORKLOAD_ERROR_SIZE];
	if (config->workload != SIM_MIX && config->workload != SIM_STORE) {
		static const char *const names[] = {
		    [SIM_NULL] = "null", [SIM_ECHO] = "echo", [SIM_OWN] = "own"};
		plain.name = names[config->workload];
		struct workload *w = workload_open(&plain, error);
		check(w != NULL);
		return w;
	}
	random_init(&r, config->seed, 3);
	bool large = random_below(&r, 5) == 0;
	uint32_t value_size_max = large ? VALUE_LARGE_SIZE : VALUE_SIZE;
	if (config->value_size_max > 0)
		value_size_max = config->value_size_max;
	const struct mix_config mix = {
	    .seed = config->seed,
	    .slot_first = plain.slot_first,
	    .slots_count = plain.slots_count,
	    .keys_count = 1 + (uint32_t)random_below(&r, 12),
	    .value_size_max = value_size_max,
	    .toggles = (config->attacks >> STRATEGY_READS & 1) != 0,
	    .result_size_max = value_size_max > VALUE_SIZE ? MIX_LARGE_SIZE : MIX_RESULT_SIZE,
	};
	if (config->workload == SIM_STORE)
		return mix_store_open(&mix, &sim->oracle.shared_seen);
	return mix_open(&mix);
}

/* A seed's faults follow from its messages' bytes, so recorded seeds depend on these defaults. */
void
sim_plan_make(struct sim *sim, const struct plan_input *input)
{
	const struct protocol *p = input->protocol;
	plan_make(&sim->plan, input);
	if (sim->config->benchmark)
		return;
	sim->plan.protocol.benchmark = false;
	sim->plan.protocol.requests_to_all = sim->options.routing == ROUTING_ALL;
	if ((p->flags & PROTOCOL_OUTLINES_STORED) == 0 && (p->accepts & ACCEPTS_ROUTING) == 0)
		sim->plan.protocol.batch_digest = BATCH_DIGEST_WHOLE;
}

static void
workloads_open(struct sim *sim)
{
	struct plan_input input = {
	    .options = &sim->options,
	    .protocol = sim->config->protocol.protocol,
	    .protocol_index = sim->config->protocol.index,
	    .client_nodes_count = sim->clients_count,
	    .service = sim->config->paced,
	    .paces = sim->config->transport,
	};
	for (uint16_t i = 0; i < sim->clients_count; i++) {
		struct workload *w = workload_make(sim, i);
		sim->nodes[sim->replicas_count + i].workload = listener_open(&sim->oracle, w);
		input.op_size_max = workload_op_size_max(w);
		input.result_size_max = workload_result_size_max(w);
	}
	sim_plan_make(sim, &input);
	if (sim->config->workload == SIM_STORE)
		sim->plan.executor.size_max = 64 << 20;
	if (sim->config->reorder_window)
		sim->plan.protocol.reorder_ns =
		    sim->plan.protocol.view_timeout_ns / PLAN_REORDER_PART;
	sim->plan.protocol.held_max = sim->around.held_max;
	if (preset_is_swarm(sim->config->preset))
		swarm_capacities_draw(sim);
	if (sim->config->workload == SIM_OWN) {
		app_watch_open(sim);
		sim->plan.executor.app = &app_watched;
	}
}

/* ---- The schedule ----------------------------------------------------------- */

struct fault_model
sim_fault_model(const struct sim *sim)
{
	const struct sim_config *config = sim->config;
	const struct sim_protocol *protocol = &config->protocol;
	bool single = (protocol->protocol->flags & PROTOCOL_SINGLE) != 0;
	struct fault_model model = {
	    .preset = config->preset,
	    .plot = config->plot,
	    .seed = config->seed,
	    .horizon_ns = sim->around.horizon_ns,
	    .delay_ns = sim->around.delay_min_ns + sim->around.delay_spread_ns / 2,
	    .timeout_ns = single ? 0 : sim->options.view_timeout_ns,
	    .leader_type = protocol->known->leader_type,
	    .type_last =
		protocol->known->leader_type != 0 ? (uint8_t)(protocol->known->types_end - 1) : 0,
	    .stages = {protocol->known->stages[0], protocol->known->stages[1]},
	    .leaving = protocol->known->leaving,
	    .alarm = protocol->known->alarm,
	    .checkpoint = protocol->known->checkpoint_type == 0
			      ? 0
			      : 1u << (protocol->known->checkpoint_type - MESSAGE_PROTOCOL),
	    .rotates = protocol->known->rotates,
	    .own_lies = protocol->hooks->lies != NULL,
	    .replicas_count = sim->replicas_count,
	    .clients_count = sim->clients_count,
	    .sequencers_count = sim->sequencers_count,
	    .faults = single ? 0 : (uint16_t)sim->options.faults,
	    .needed = protocol->needed,
	    .byzantine = protocol->byzantine,
	    .client_lies = protocol->client_lies,
	    .amnesia = protocol->amnesia,
	    .single = single,
	    .durable = sim->options.data != NULL,
	};
	model.quorum = (uint16_t)(model.replicas_count - model.faults);
	return model;
}

static void
schedule_make(struct sim *sim)
{
	const struct sim_config *config = sim->config;
	const struct fault_model model = sim_fault_model(sim);
	if (config->preset == PRESET_ATTACKS)
		attack_schedule_draw(sim);
	else if (config->schedule != NULL)
		schedule_copy(&sim->schedule, config->schedule);
	else if (config->search)
		search_cast_draw(sim);
	else if (preset_is_swarm(config->preset))
		swarm_schedule_draw(sim, &model);
	else
		schedule_draw(&sim->schedule, &model);
	if (config->reliable)
		reliable_schedule(&sim->schedule);
	if (config->planned != NULL)
		schedule_copy(config->planned, &sim->schedule);
	if (preset_is_swarm(config->preset))
		swarm_steps_take(sim);
}

/* Who lies, who must be live in the end, and whether bad messages are to be expected. */
static void
schedule_study(struct sim *sim)
{
	replica_set replicas = set_below(sim->replicas_count);
	replica_set lost = 0;
	for (uint32_t i = 0; i < sim->schedule.count; i++) {
		const struct fault *f = &sim->schedule.list[i];
		if (fault_is_lie(f->kind) || fault_is_client(f->kind))
			sim->liars |= f->from;
		if (f->kind == FAULT_TWIN) {
			uint16_t twin = set_first(f->to);
			uint16_t original = set_first(f->from);
			check(twin == sim->nodes_count && twin < SIM_NODES_MAX);
			sim->liars |= f->to;
			while (sim->twin_of[original] >= 0)
				original = (uint16_t)sim->twin_of[original];
			sim->twin_of[original] = (int16_t)twin;
			sim->nodes_count++;
		}
		if (f->kind == FAULT_CORRUPT || f->kind == FAULT_MESSAGE_CORRUPTED)
			sim->disturbed = true;
		if (f->end_ns == FAULT_NEVER &&
		    (fault_is_network(f->kind) || f->kind <= FAULT_AMNESIA)) {
			/* The side that is not most of them is the one that is lost. */
			replica_set side = f->from & replicas;
			if (set_count(side) > set_count(f->to & replicas) && f->to != 0)
				side = f->to & replicas;
			bool delays = f->kind == FAULT_SLOW || f->kind == FAULT_SLOW_BATCHES ||
				      f->kind == FAULT_BURSTS;
			lost |= delays && side == replicas ? 0 : side;
		}
	}
	sim->disturbed |= sim->liars != 0;
	sim->core = replicas & ~lost & ~sim->liars;
	link_explicit_build(sim);
	steps_open(sim);
}

/* ---- The loop ---------------------------------------------------------------- */

bool
sim_recovers(const struct sim *sim)
{
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		const struct sim_node *node = &sim->nodes[set_first(left)];
		if (node->recovering || node->forgets)
			return true;
	}
	return false;
}

/* While it is, and where nobody asked before the horizon: until all have recovered. */
static bool
sim_is_quiet(const struct sim *sim)
{
	return sim->steps.quiet || (sim->hushed && sim_recovers(sim));
}

uint64_t
sim_allowed(const struct sim *sim)
{
	uint64_t operations = sim->operations;
	uint64_t early = operations * SAFETY_SHARE / 100;
	if (sim_is_quiet(sim))
		return sim->oracle.asked;
	if (sim->now_ns >= sim->around.horizon_ns || sim->config->drive != NULL)
		return operations;
	return early * (sim->now_ns / 1024) / (sim->around.horizon_ns / 1024 + 1) + 1;
}

uint64_t
sim_allowed_next_ns(const struct sim *sim)
{
	uint64_t early = sim->operations * SAFETY_SHARE / 100;
	uint64_t horizon_ns = sim->around.horizon_ns;
	if (sim->oracle.asked >= sim->operations || sim_is_quiet(sim))
		return FAULT_NEVER;
	if (sim->now_ns >= horizon_ns || sim->config->drive != NULL)
		return sim->now_ns;
	if (sim->oracle.asked >= early || early == 0)
		return horizon_ns;
	return sim->now_ns + horizon_ns / early + 1024;
}

static void
arrive(struct sim *sim)
{
	struct arrival a = network_take(&sim->network);
	struct sim_node *node = &sim->nodes[a.to];
	if (sim->modelled != NULL && !sim_network_receive(sim, &a))
		return;
	if (sim->config->reliable && reliable_defer(sim, a))
		return;
	sim_note(sim, sim->now_ns ^ a.packet->hash ^ (uint64_t)a.to << 56);
	sim->report->delivered++;
	uint32_t inbox_max = sim->around.inbox_max;
	if (a.yields)
		inbox_max = (inbox_max != 0 ? inbox_max : SIM_INBOX_MAX) / 2;
	if (inbox_max != 0 && unit_of(node, a.packet)->inbox_count >= inbox_max)
		sim_service_overflow(sim, &a);
	else
		node_receive(node, a.packet);
}

bool
sim_node_recovers(const struct sim_node *node)
{
	bool any = false;
	for (uint32_t i = 0; node->machine->recovering != NULL && i < node->sim->options.instances;
	     i++)
		any |= node->machine->recovering(node_machine(node, i));
	return any;
}

static void
recovery_follow(struct sim_node *node)
{
	struct sim *sim = node->sim;
	bool hasty = node->hasty;
	node->hasty = false;
	if (!node->recovering)
		return;
	/* A power cut can fall between a recovery and its note, which is then lost or repeated. */
	if (sim->config->drive != NULL && node->disk != NULL && node->machine->recovering != NULL)
		node->recovering = sim_node_recovers(node) || node_unannounced(node) != 0;
	else if (sim->config->protocol.announces)
		node->recovering =
		    (uint32_t)__builtin_popcountll(node->recovered) < sim->options.instances;
	else
		node->recovering = sim->oracle.replicas[node->index].position <= node->recovered;
	/* Clients count q such answers as votes, and it may have forgotten its own. */
	if (node->recovering && hasty &&
	    (sim->config->protocol.protocol->accepts & ACCEPTS_TENTATIVE) && node->correct)
		sim_fail(sim, "answers: replica %u answers tentatively before it has recovered",
		    node->index);
	if (!node->recovering && sim->hushed && !sim_recovers(sim)) {
		for (uint16_t i = sim->replicas_count; i < sim->nodes_count; i++)
			node_wake(&sim->nodes[i]);
	}
}

static void
run_node(struct sim *sim, struct sim_node *node)
{
	sim->report->bursts++;
	node_run(node);
	if (node->replica == NULL)
		return;
	invariants_judge(node);
	recovery_follow(node);
	steps_follow(sim);
	if (node->correct) {
		if (node->replica->diverged != 0)
			sim_fail(sim,
			    "agreement: replica %u takes its committed state at %" PRIu64
			    " for diverged",
			    node->index, node->replica->diverged);
		sim_views_follow(sim, node_view(node));
		return;
	}
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if (!set_has(f->from, node->index))
			continue;
		if (f->kind == FAULT_GENERATE)
			lie_generate(node, f, sim->report->events);
		else if (f->kind == FAULT_RERUN)
			lie_rerun(node, f);
		else if (f->kind == FAULT_INVENT && node->roused)
			lie_invent(node, f, sim->report->events);
	}
}

static struct sim_node *
node_next(const struct sim *sim)
{
	struct sim_node *next = &sim->nodes[0];
	for (uint16_t i = 1; i < sim->nodes_count; i++)
		next = sim->nodes[i].wake_ns < next->wake_ns ? &sim->nodes[i] : next;
	return next;
}

static uint64_t
arrival_next_ns(const struct sim *sim)
{
	return sim->network.count > 0 ? network_first(&sim->network)->at_ns : FAULT_NEVER;
}

static uint64_t
event_ns(const struct sim *sim, const struct sim_node *next)
{
	uint64_t network_ns = arrival_next_ns(sim);
	uint64_t at_ns = network_ns < next->wake_ns ? network_ns : next->wake_ns;
	return sim->fault_edge_ns < at_ns ? sim->fault_edge_ns : at_ns;
}

uint64_t
sim_next_ns(const struct sim *sim)
{
	return event_ns(sim, node_next(sim));
}

/* One event: the earliest of a fault's turn, an arrival, a node's own time. False: there is
   none before `until_ns`. */
bool
sim_event(struct sim *sim, uint64_t until_ns)
{
	struct sim_node *next = node_next(sim);
	uint64_t at_ns = event_ns(sim, next);
	if (at_ns > until_ns || at_ns == FAULT_NEVER)
		return false;
	check(at_ns >= sim->now_ns);
	/* Polls for a write do not count: the run's time limit bounds them. */
	if (at_ns > sim->now_ns && at_ns == next->wake_ns && next->idle_count > 0 &&
	    next->disk != NULL && next->disk->writes_count > 0)
		sim->steps_max++;
	sim->now_ns = at_ns;
	if (++sim->report->events > sim->steps_max)
		sim_fail(sim, "progress: more than %" PRIu64 " events", sim->steps_max);
	if (sim->around.bounded)
		sim_service_follow(sim);
	if (sim->fault_edge_ns == at_ns)
		faults_turn(sim);
	else if (arrival_next_ns(sim) == at_ns)
		arrive(sim);
	else
		run_node(sim, next);
	if (sim->config->script != NULL)
		sim->config->script->event(sim->config->script->self, sim);
	return true;
}

/* ---- The end ------------------------------------------------------------------ */

static bool
clients_quiet(const struct sim *sim)
{
	if (sim->oracle.asked < sim->operations)
		return false;
	for (uint16_t i = sim->replicas_count; i < sim->nodes_count; i++) {
		const struct sim_node *node = &sim->nodes[i];
		if (node->client != NULL && node->correct && !client_quiet(node->client))
			return false;
	}
	return true;
}

/* The time that replicas have to recover, and to become equal. */
static uint64_t
settling_ns(const struct sim *sim)
{
	if (sim->around.bounded)
		return (QUIET_TIMEOUTS + sim->config->grace) * sim->options.view_timeout_ns;
	return QUIET_MS * (uint64_t)MS + QUIET_RETRIES * sim->options.retry_ns;
}

/* How far the log is, at whoever is furthest. */
static uint64_t
core_position(const struct sim *sim)
{
	uint64_t furthest = 0;
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		const struct replica *r = sim->nodes[set_first(left)].replica;
		uint64_t position = executor_position(&r->executor);
		furthest = position > furthest ? position : furthest;
	}
	return furthest;
}

/* A leader that serves the clients may stay, although one follower cannot get its entries. */
static void
black_holes_close(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->active_count; i++) {
		if (sim->schedule.list[sim->active[i]].kind == FAULT_BLACK_HOLE)
			sim_fault_end(sim, sim->active[i]);
	}
}

/*
 * Whoever lost his memory has recovered, though nobody asks for anything. He waits for the log to
 * be so much longer, which takes its time with a small window on a slow network: while it grows,
 * he may.
 */
static void
core_recover(struct sim *sim)
{
	if (sim_recovers(sim))
		black_holes_close(sim);
	uint64_t horizon_ns = sim->around.horizon_ns;
	uint64_t patience_ns = settling_ns(sim);
	uint64_t end_ns = (sim->now_ns > horizon_ns ? sim->now_ns : horizon_ns) + patience_ns;
	uint64_t position = core_position(sim);
	while (sim->now_ns < horizon_ns || sim_recovers(sim)) {
		if (sim_event(sim, sim->now_ns < horizon_ns ? horizon_ns : end_ns))
			continue;
		if (sim->now_ns < horizon_ns) {
			sim->now_ns = horizon_ns;
			continue;
		}
		uint64_t grown = core_position(sim);
		if (grown > position) {
			position = grown;
			end_ns += patience_ns;
			continue;
		}
		replica_set left = sim->core;
		while (!sim->nodes[set_first(left)].recovering)
			left &= left - 1;
		sim_fail(sim, "recovery: replica %u lost its memory, and does not recover",
		    (unsigned)set_first(left));
	}
}

/* All replicas of the core have executed the same, and none is fetching a state. */
static bool
core_equal(const struct sim *sim)
{
	uint64_t first = UINT64_MAX;
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		const struct replica *r = sim->nodes[set_first(left)].replica;
		uint64_t position = executor_position(&r->executor);
		if (r->running || r->executor.state.transferring ||
		    (first != UINT64_MAX && position != first))
			return false;
		first = position;
	}
	return true;
}

static void
states_compare(struct sim *sim)
{
	uint8_t first32[DIGEST_SIZE] = {0};
	bool any = false;
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		struct sim_node *node = &sim->nodes[set_first(left)];
		uint8_t digest32[DIGEST_SIZE];
		struct executor *e = &node->replica->executor;
		executor_checkpoint(e, executor_position(e), digest32);
		if (any && memcmp(first32, digest32, sizeof(digest32)) != 0)
			sim_fail(sim, "agreement: replica %u ends in another state", node->index);
		memcpy(first32, digest32, sizeof(first32));
		any = true;
	}
}

/* Messages that were never completed give their memory back in time. */
static void
memory_check(struct sim *sim)
{
	uint64_t end_ns = sim->now_ns + ASSEMBLY_MS * (uint64_t)MS;
	for (uint16_t i = 0; sim->liars == 0 && i < sim->nodes_count; i++) {
		const struct sim_node *node = &sim->nodes[i];
		while (node->up && node_assemblies(node) > 0) {
			if (!sim_event(sim, end_ns))
				sim_fail(sim, "memory: node %u still puts %u messages together", i,
				    node_assemblies(node));
		}
	}
}

/* Clients wait, and time is up. */
static void
stuck_fail(struct sim *sim)
{
	char text[SIM_TEXT_SIZE] = "";
	size_t size = 0;
	for (uint16_t i = 0; i < sim->replicas_count && size < sizeof(text); i++) {
		const struct sim_node *node = &sim->nodes[i];
		size += (size_t)snprintf(text + size, sizeof(text) - size,
		    "; r%u%s at position %" PRIu64 " in view %" PRIu64, i,
		    set_has(sim->core, i) ? "" : " (faulty)",
		    executor_position(&node->replica->executor), node_view(node));
	}
	sim_fail(sim,
	    "liveness: %" PRIu64 " of %" PRIu64 " operations were asked for, %" PRIu64
	    " answered%s",
	    sim->oracle.asked, sim->operations, sim->oracle.answered, text);
}

/* Clients have their answers, and time is up. Requires that core_equal() is false. */
static void
laggard_fail(struct sim *sim)
{
	uint64_t furthest = core_position(sim);
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		const struct sim_node *node = &sim->nodes[set_first(left)];
		uint64_t position = executor_position(&node->replica->executor);
		bool fetches = node->replica->executor.state.transferring;
		if (position < furthest || fetches)
			sim_fail(sim,
			    "liveness: replica %u lags at position %" PRIu64 " of %" PRIu64
			    " in view %" PRIu64 ", though all clients are answered: %s",
			    node->index, position, furthest, node_view(node),
			    fetches ? "its state transfer does not end"
				    : "it needs retransmission or a state transfer");
	}
	sim_fail(sim, "liveness: replicas keep executing, though all clients are answered");
}

/* What the messages of all operations take on a slow network: a client asks one after another. */
static uint64_t
rounds_ns(const struct sim *sim)
{
	const struct sim_surroundings *a = &sim->around;
	uint64_t rounds = sim->operations / sim->options.clients + 1;
	uint64_t blocked = a->fifo && a->tail > 0 ? BLOCKED_FACTOR : 1;
	return rounds * CHAIN_HOPS * blocked * (a->delay_min_ns + a->delay_spread_ns);
}

/*
 * What protocols may take longer, in each of the rounds that a client's operations take one after
 * another. Of a chain with leaders in turn, blocks are committed three blocks later, and leaders
 * that are gone for good cost a timeout each, and another of the view before. Where the primary
 * stays, one that lies may use up to a timeout each time before it is replaced.
 */
static uint64_t
leaders_ns(const struct sim *sim)
{
	uint64_t rounds = sim->operations / sim->options.clients + 1;
	uint64_t gone = sim->replicas_count - set_count(sim->core);
	replica_set replicas = set_below(sim->replicas_count);
	if (!sim->config->protocol.known->rotates)
		return (sim->liars & replicas) != 0 ? rounds * sim->plan.protocol.view_timeout_ns
						    : 0;
	return rounds_ns(sim) + rounds * gone * 4 * sim->plan.protocol.view_timeout_ns;
}

void
core_settle(struct sim *sim)
{
	uint64_t quiet_ns = settling_ns(sim);
	uint64_t horizon_ns = sim->around.horizon_ns;
	uint64_t end_ns = (sim->now_ns > horizon_ns ? sim->now_ns : horizon_ns) + quiet_ns;
	while (sim->now_ns < horizon_ns || !core_equal(sim)) {
		if (sim->now_ns < horizon_ns) {
			if (!sim_event(sim, horizon_ns))
				sim->now_ns = horizon_ns;
		} else if (!sim_event(sim, end_ns)) {
			laggard_fail(sim);
		}
	}
}

/*
 * A client that has lied may be answered never, and would ask for ever. So may a replica that stays
 * cut off while it recovers: in some modes each of its questions takes a slot.
 */
static void
askers_hush(struct sim *sim, replica_set more)
{
	replica_set lost = sim->service.impaired & ~sim->core;
	for (uint16_t i = 0; i < sim->nodes_count; i++) {
		struct sim_node *node = &sim->nodes[i];
		bool lied = node->client != NULL && !node->correct;
		bool cut_off = node->recovering && set_has(lost, i);
		if (!(lied || cut_off || set_has(more, i)) || !node->up)
			continue;
		node_down(node);
		node_wake(node);
	}
}

/*
 * What was executed tentatively is undone while views change, and all replicas may be at the same
 * place then, too: nothing is judged before they have stayed there.
 */
static void
core_stay(struct sim *sim)
{
	uint64_t stay_ns = 2 * sim->plan.protocol.view_timeout_ns;
	uint64_t since_ns = sim->now_ns;
	uint64_t hush_ns = since_ns + 50 * stay_ns;
	askers_hush(sim, 0);
	while (sim_event(sim, since_ns + stay_ns)) {
		/* A lying replica can pretend to recover for ever. */
		if (sim->now_ns > hush_ns)
			askers_hush(sim, sim->liars);
		if (core_equal(sim))
			continue;
		core_settle(sim);
		since_ns = sim->now_ns;
	}
}

/* Where a client asks for view changes: they come to an end, or view_growth_check() fails. */
static void
views_settle(struct sim *sim)
{
	uint64_t patience_ns = sim->plan.protocol.view_timeout_ns * VIEW_PATIENCE;
	for (uint32_t i = 0; i < sim->active_count; i++) {
		if (sim->schedule.list[sim->active[i]].kind != FAULT_ASIDE)
			continue;
		while (sim_event(sim, sim->viewed_ns + patience_ns))
			;
	}
}

void
sim_serve(struct sim *sim)
{
	uint64_t times = 1 + sim->operations / LIVENESS_OPERATIONS;
	uint64_t answered_ns = sim->around.answered_ns;
	if (answered_ns == 0)
		answered_ns = times * LIVENESS_MS * (uint64_t)MS + rounds_ns(sim);
	if (sim->hushed)
		core_recover(sim);
	uint64_t horizon_ns = sim->around.horizon_ns;
	uint64_t begin_ns = sim->hushed && sim->now_ns > horizon_ns ? sim->now_ns : horizon_ns;
	uint64_t end_ns = begin_ns + answered_ns + leaders_ns(sim) +
			  sim->service.excused * sim->options.view_timeout_ns;
	while (!clients_quiet(sim)) {
		if (!sim_event(sim, end_ns))
			stuck_fail(sim);
	}
	if (sim->now_ns > sim->around.horizon_ns)
		sim->report->settled_ns = sim->now_ns - sim->around.horizon_ns;
	if (sim->around.bounded)
		core_recover(sim);
}

/* perf/regress.sh counts its instructions: not those of making nodes ready. */
__attribute__((noinline)) void
sim_loop(struct sim *sim)
{
	sim_serve(sim);
	black_holes_close(sim);
	core_settle(sim);
	views_settle(sim);
	memory_check(sim);
	/* What was awaited for its memory may have moved somebody on. */
	core_settle(sim);
	/* A speculative state is another than the others' only where somebody lied, where one
	   replica alone executes ahead, or while a deposed primary enters the next view. */
	bool just_changed = sim->report->view_max > 0 &&
			    sim->now_ns - sim->viewed_ns < sim->plan.protocol.view_timeout_ns;
	bool apart = sim->liars != 0 || sim->sequencers_count > 0 || just_changed;
	if (sim->options.tentative || (sim->oracle.tentative && apart))
		core_stay(sim);
	states_compare(sim);
	oracle_judge(&sim->oracle);
	if (sim->config->script != NULL)
		sim->config->script->end(sim->config->script->self, sim);
}

/* Of an epoch's nodes, only the sequencers begin with it. */
static void
node_begin(struct sim *sim, uint16_t index, uint16_t identity)
{
	if (sim->epoch != NULL && identity < sim->replicas_count + sim->clients_count)
		node_place(sim, index, identity);
	else
		node_open(sim, index, identity, false);
}

void
sim_open(struct sim *sim)
{
	sim_sizes_draw(sim);
	sim->nodes = calloc(SIM_NODES_MAX, sizeof(*sim->nodes));
	check(sim->nodes != NULL);
	network_init(&sim->network);
	sim_network_open(sim);
	schedule_init(&sim->schedule);
	schedule_make(sim);
	if (sim->epoch != NULL)
		epoch_plan(sim);
	else
		workloads_open(sim);
	oracle_open(&sim->oracle, sim, sim->options.clients);
	schedule_study(sim);
	for (uint32_t i = 0; i < sim->options.clients; i++)
		sim->oracle.slots[i].faulty =
		    set_has(sim->liars, sim->replicas_count + sim->slot_clients[i]);
	sim->message_room = sim->plan.message_size_max > sim->plan.envelope_size
				? sim->plan.message_size_max
				: sim->plan.envelope_size;
	sim->scratch = aligned_alloc(64, (sim->message_room + 63u) & ~63u);
	check(sim->scratch != NULL);
	sim->kept = malloc(SIM_KEPT_MAX * sizeof(*sim->kept));
	check(sim->kept != NULL);
	uint16_t plain =
	    (uint16_t)(sim->replicas_count + sim->clients_count + sim->sequencers_count);
	for (uint16_t i = 0; i < plain; i++) {
		/* A replica's trusted counter outlives the replica, and its twin has the same. */
		if (i < sim->replicas_count)
			usig_open(crypto_usig(sim_crypto(sim, i)), 0);
		node_begin(sim, i, i);
		for (int16_t twin = sim->twin_of[i]; twin >= 0; twin = sim->twin_of[twin])
			node_begin(sim, (uint16_t)twin, i);
	}
	faults_turn(sim);
}

void
sim_close(struct sim *sim)
{
	for (uint16_t i = 0; sim->nodes != NULL && i < SIM_NODES_MAX; i++) {
		struct sim_node *node = &sim->nodes[i];
		node_close(node);
		node_disk_lose(node);
		node_forget(node);
		free(node->units);
		workload_close(node->workload);
		for (uint32_t j = 0; j < node->old_count; j++)
			packet_release(node->old[j]);
	}
	for (uint32_t i = 0; i < sim->kept_count; i++)
		packet_release(sim->kept[i].arrival.packet);
	free(sim->kept);
	while (sim->spares.count > 0)
		free(sim->spares.envelopes[--sim->spares.count]);
	free(sim->spares.envelopes);
	free(sim->spares.replica);
	network_free(&sim->network);
	sim_network_close(sim);
	oracle_close(&sim->oracle);
	schedule_free(&sim->schedule);
	schedule_free(&sim->cued);
	lie_rerun_free(sim);
	rounds_close();
	free(sim->explicit_keys);
	free(sim->explicit_faults);
	free(sim->scratch);
	free(sim->nodes);
	app_watch_close();
}

static void
sim_play(struct sim *sim)
{
	if (sim->config->epochs.changes > 0) {
		epochs_run(sim);
		return;
	}
	sim_open(sim);
	if (sim->config->drive != NULL)
		sim->config->drive(sim);
	sim_loop(sim);
}

static void
run_once(const struct sim_config *config, struct sim_report *report)
{
	static struct sim sim; /* large; one at a time */
	/* Large blocks are fresh pages each time: those never touched cost nothing to clear. */
	mallopt(M_MMAP_THRESHOLD, config->search ? MAPPED_SIZE / 4 : MAPPED_SIZE);
	memset(&sim, 0, sizeof(sim));
	memset(report, 0, sizeof(*report));
	sim.config = config;
	sim.report = report;
	sim.hash = config->seed;
	if (setjmp(sim.escape) == 0) {
		sim_running = &sim;
		sim_play(&sim);
	}
	sim_running = NULL;
	if (config->epochs.changes > 0)
		epochs_close();
	report->hash = sim.hash;
	report->flight_peak = sim.network.count_peak;
	report->virtual_ns = sim.now_ns;
	report->operations = sim.oracle.answered;
	for (uint16_t i = 0; sim.nodes != NULL && i < SIM_NODES_MAX; i++) {
		if (sim.nodes[i].client != NULL)
			report->lost += sim.nodes[i].client->counters.lost;
	}
	report->executed = sim.oracle.executed;
	report->positions = sim.oracle.ledger_count;
	sim_close(&sim);
}

void
sim_run(const struct sim_config *config, struct sim_report *report)
{
	if (config->search)
		config = search_configure(config);
	else if (preset_is_swarm(config->preset))
		config = swarm_configure(config);
	if (config->preset != PRESET_ATTACKS) {
		run_once(config, report);
		return;
	}
	run_once(attack_configure(config, ATTACK_OMITTED), report);
	if (!report->failed)
		run_once(attack_configure(config, ATTACK_MADE), report);
}
