/* SPDX-License-Identifier: Apache-2.0 */
/* The epochs of a run, their common clock, and its end. See epochs.h. One thread. */
#include <inttypes.h>
#include <stdlib.h>

#include "epochs_inner.h"
#include "sim_modes.h"

enum {
	STREAM_WORLD = 0xe90c,
	OPERATIONS_PER_HORIZON = 30,
	OPERATIONS_MAX = 1500, /* in a run; then only what a replica without a state needs */
	LINGER_TIMEOUTS = 40,
	PATIENCE_S = 900,	 /* of virtual time after the newest epoch's horizon */
	LAST_ROUNDS_MAX = 64,	 /* of a checkpoint interval each: beyond the opening's hold */
	STRANDED_TIMEOUTS = 300, /* without progress, until is_stranded() may end a run */
	BUSY_FACTOR = 12, /* of the load of a run that gets beyond the opening state's hold */
};

struct world world;

static uint64_t
earlier(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t
up_to(uint64_t most)
{
	return random_below(&world.random, most + 1);
}

const char *
epochs_count_name(enum epochs_count count)
{
	static const char *const names[EPOCHS_COUNTS] = {"changes", "of-mode", "stops-undone",
	    "stops-fetched", "stops-outrun", "skipped", "carried", "mirrored", "stateless", "slept",
	    "cuts", "returns", "stranded"};
	return names[count];
}

static bool
is_replicated(const struct sim_protocol *p)
{
	return (p->protocol->flags & PROTOCOL_SINGLE) == 0 && p->needed == 0;
}

const char *
epochs_refusal(const struct sim_config *config)
{
	if (config->epochs.changes == 0 || config->epochs.changes > EPOCHS_CHANGES_MAX)
		return "give a number of changes from 1 to 8";
	if (!is_replicated(&config->protocol))
		return "this mode has no members to change; give a replicated one";
	if (config->options.replicas > SIM_DRAWN_REPLICAS_MAX)
		return "an epoch has at most 32 members here; lower -n or -f";
	if (config->options.instances > 1 && !config->protocol.instances)
		return "a store of this mode has one instance; leave out --instances";
	if (config->preset == PRESET_ATTACKS)
		return "an attack plays one epoch; give other --faults";
	if (preset_is_swarm(config->preset))
		return "a swarm plays one epoch; give other --faults";
	if (config->workload != SIM_MIX || config->options.scenario != NULL || !config->drawn)
		return "give it without --workload, --app, --network and --plain";
	return NULL;
}

/* ---- Faults at the boundary ------------------------------------------------------- */

static bool
message_passes(void *self, struct sim *sim, struct sim_passage *p)
{
	const struct epoch *e = self;
	const struct stranding *s = &world.stranding;
	const struct message_header *h = (const void *)p->packet->data;
	if (e->stop_ns == FAULT_NEVER && p->from != p->to &&
	    (set_has(s->cut_off, p->from) || set_has(s->cut_off, p->to) ||
		(set_has(s->starved, p->from) && h->type == MESSAGE_FETCH &&
		    (h->seq != 0 || !s->opening_passes))))
		return false;
	return sim->now_ns >= e->isolated_until_ns ||
	       ((e->isolated >> p->from ^ e->isolated >> p->to) & 1) == 0;
}

/* Cuts off a replica, alone or with a client node; or all clients, so that replies are lost. */
static void
isolate(struct epoch *e, uint16_t replica)
{
	const struct sim *sim = &e->sim;
	uint64_t clients = ((1ull << sim->clients_count) - 1) << sim->replicas_count;
	uint64_t client = 1ull << (sim->replicas_count + up_to(sim->clients_count - 1u));
	uint64_t sequencers = ((1ull << sim->sequencers_count) - 1) << sim->clients_count;
	uint64_t own = 1ull << replica;
	const uint64_t sides[] = {
	    own, own, own | client, own | client | sequencers << sim->replicas_count, clients};
	if (e->config.preset == PRESET_NONE || world_chance(2))
		return;
	e->isolated = sides[up_to(4)];
	e->isolated_until_ns = world.now_ns + up_to(12 * sim->options.view_timeout_ns);
	trace_note(&e->sim, "nodes %" PRIx64 " are cut off", e->isolated);
}

/* After each event: has the replica that ran last become frozen? */
static void
event_follow(void *self, struct sim *sim)
{
	struct epoch *e = self;
	const struct sim_node *node = node_running();
	struct epoch_reply end;
	if (node == NULL || node->sim != sim || node->replica == NULL || !node->correct ||
	    (e->frozen >> node->index & 1) != 0 ||
	    !executor_stopped(&node->replica->executor, &end))
		return;
	e->frozen |= 1ull << node->index;
	world_count(EPOCHS_STOPS_FETCHED, !node->replica->executor.stop_executed);
	trace_note(sim, "replica %u is frozen", node->index);
	if (e->stop_seen)
		return;
	e->stop_seen = true;
	clients_ask_final(e);
	if (e->isolated_until_ns <= world.now_ns)
		isolate(e, node->index);
	if (e->config.epochs.flaw == EPOCHS_END_ON_EXECUTION)
		epoch_certify(e, &end);
}

/* ---- An epoch's life ---------------------------------------------------------------- */

void
epoch_plan(struct sim *sim)
{
	const struct workload *w = world.clients[0].workload;
	const struct plan_input input = {
	    .options = &sim->options,
	    .protocol = sim->config->protocol.protocol,
	    .protocol_index = sim->config->protocol.index,
	    .client_nodes_count = sim->clients_count,
	    .op_size_max = w->op_size_max,
	    .result_size_max = w->result_size_max,
	    .cluster = PLAN_CLUSTER + (uint32_t)sim->epoch->opening.epoch,
	    .epochs = true,
	};
	sim->options.seed = world.root->config->seed; /* it shapes the state */
	sim_plan_make(sim, &input);
	sim->plan.executor.app = tally_app();
	sim->plan.executor.verifier = (struct epoch_verifier){stop_is_signed, NULL};
	sim->around.horizon_ns += sim->now_ns;
	/* Some plots have a lying client, whatever the protocol says. */
	uint32_t count = 0;
	for (uint32_t i = 0; i < sim->schedule.count; i++) {
		struct fault f = sim->schedule.list[i];
		f.start_ns += sim->now_ns;
		if (f.end_ns != FAULT_NEVER && f.step == 0)
			f.end_ns += sim->now_ns;
		if (!fault_is_client(f.kind))
			sim->schedule.list[count++] = f;
	}
	sim->schedule.count = count;
}

static void
mode_draw(struct sim_config *config)
{
	struct sim_protocol p;
	struct sim_config other;
	uint32_t count = 0;
	while (sim_mode_at(count, &p))
		count++;
	do
		check(sim_mode_at((uint32_t)random_below(&world.random, count), &p));
	while (!is_replicated(&p) ||
	       (config->options.data != NULL && (p.protocol->flags & PROTOCOL_DURABLE) == 0));
	check(sim_config_make(&other, p.protocol->name, 1));
	other.options.given = 0;
	other.options.data = config->options.data;
	config->options = other.options;
	config->protocol = other.protocol;
}

/* What the options leave open is drawn anew for each epoch, except what shapes the state. */
static void
config_draw(struct epoch *e)
{
	struct sim_config *config = &e->config;
	struct options *o = &config->options;
	*config = *world.root->config;
	config->seed = random_next(&world.random);
	if (e->opening.epoch > 0 && config->epochs.any_mode) {
		mode_draw(config);
		const struct epoch *before = world.epochs[e->opening.epoch - 1];
		world_count(
		    EPOCHS_MODES_CHANGED, before->config.protocol.index != config->protocol.index);
	}
	if (!options_given(o, OPTION_FAULTS) && !options_given(o, OPTION_REPLICAS))
		o->faults = world_chance(8) ? 2 : 1;
	if (config->protocol.instances && !options_given(o, OPTION_INSTANCES) && !o->tentative &&
	    !o->lanes) {
		o->instances = world_chance(2) ? 1 : 2 + world_chance(3);
		o->given |= (option_mask)1 << OPTION_INSTANCES;
	}
	o->clients = world.seats_count * world.seat_slots;
	o->given |= (option_mask)1 << OPTION_CLIENTS | (option_mask)1 << OPTION_FAULTS;
	/* The history has no place for what a lying client asks. */
	config->protocol.client_lies = false;
	config->around = &world.root->around;
	e->script =
	    (struct sim_script){.self = e, .message = message_passes, .event = event_follow};
	config->script = &e->script;
}

static void
epoch_open(const uint8_t *root32)
{
	struct epoch *e = calloc(1, sizeof(*e));
	uint64_t span_ns = world.root->around.horizon_ns;
	check(e != NULL);
	e->opening.epoch = world.epochs_count;
	world.epochs[world.epochs_count++] = e;
	if (root32 != NULL)
		memcpy(e->opening.root32, root32, DIGEST_SIZE);
	config_draw(e);
	bool last = e->opening.epoch == e->config.epochs.changes;
	e->stop_ns = last ? FAULT_NEVER : world.now_ns + (world_chance(4) ? 0 : up_to(span_ns));
	e->heal_ns = e->next_ns = FAULT_NEVER;
	e->sim.config = &e->config;
	e->sim.report = world.root->report;
	e->sim.root = world.root;
	e->sim.epoch = e;
	e->sim.now_ns = world.now_ns;
	e->open = true;
	sim_open(&e->sim);
	e->sim.steps_max *= 2ull * (1 + e->config.epochs.changes);
	trace_note(&e->sim, "begins: %s, %u replicas, %u instances, %u pillars, interval %u",
	    e->config.protocol.protocol->name, e->sim.replicas_count, e->sim.options.instances,
	    e->sim.options.pillars, e->sim.options.checkpoint_interval);
	hosts_choose(e);
	(void)clients_move();
}

void
epoch_certify(struct epoch *e, const struct epoch_reply *reply)
{
	if (e->end.verdict != 0 && memcmp(&e->end, reply, sizeof(*reply)) != 0)
		sim_fail(world.root, "certificates: epoch %" PRIu64 " has two ends", reply->epoch);
	/* Sometimes the frozen epoch goes on for long enough to take checkpoints. */
	if (e->end.verdict == 0)
		e->next_ns =
		    world.now_ns +
		    (world_chance(4) ? up_to(LINGER_TIMEOUTS * e->sim.options.view_timeout_ns) : 0);
	e->end = *reply;
}

uint64_t
epoch_news_ns(const struct epoch *e)
{
	const struct sim_surroundings *a = &world.root->around;
	if (!world_chance(3))
		return world.now_ns + up_to(4 * (a->delay_min_ns + a->delay_spread_ns));
	return world.now_ns +
	       up_to(world_chance(3) ? 2 * a->horizon_ns : 8 * e->sim.options.view_timeout_ns);
}

/* Also the lasting faults: those who are left must be able to follow. */
static void
epoch_heal(struct epoch *e)
{
	struct sim *sim = &e->sim;
	e->heal_ns = FAULT_NEVER;
	sim->schedule_next = sim->schedule.count;
	sim->steps.next = SIM_STEP_NONE;
	for (uint32_t i = 0; i < sim->active_count; i++)
		sim_fault_end(sim, sim->active[i]);
	faults_turn(sim);
}

static bool
is_deserted(const struct epoch *e)
{
	for (const struct host *h = world.hosts; h < world.hosts + world.hosts_count; h++) {
		if (h->epoch == e || (h->target == e && h->phase == HOST_SAVING))
			return false;
	}
	for (uint16_t i = 0; i < world.seats_count; i++) {
		if (world.clients[i].epoch == e)
			return false;
	}
	return e->end.verdict != 0;
}

static void
epoch_close(struct epoch *e)
{
	if (!e->open)
		return;
	e->open = false;
	sim_note(world.root, e->sim.hash);
	world.root->report->positions += e->sim.oracle.head;
	if (e->sim.network.count_peak > world.root->network.count_peak)
		world.root->network.count_peak = e->sim.network.count_peak;
	sim_close(&e->sim);
}

/* ---- The loop ------------------------------------------------------------------------- */

static uint32_t
burst_draw(void)
{
	return world_chance(4) ? 0 : (uint32_t)up_to(3ull * world.seat_slots);
}

/* The administrator waits until an epoch has started, and has snapshots taken ahead. */
static void
stop_ask(struct epoch *e)
{
	struct sim *sim = &e->sim;
	e->stop_asked = true;
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->replicas_count; n++) {
		if (n->replica == NULL || !n->up || world_chance(2))
			continue;
		replica_snapshot_soon(n->replica);
		node_wake(n);
	}
	clients_allow(burst_draw(), true);
	clients_stop();
	if (world_chance(3))
		isolate(e,
		    world_chance(2) ? sim_leader(sim) : (uint16_t)up_to(sim->replicas_count - 1u));
}

/* Everything but the epochs' own events. Returns when it is due again. */
static uint64_t
world_turn(void)
{
	struct epoch *e = epoch_newest();
	for (uint32_t i = 0; i < world.epochs_count; i++)
		world.epochs[i]->sim.now_ns = world.now_ns;
	if (e->next_ns <= world.now_ns) {
		world_count(EPOCHS_CHANGES, 1);
		e->heal_ns = world.now_ns + up_to(world.root->around.horizon_ns);
		epoch_open(e->end.root32);
		clients_allow(burst_draw(), true);
		e = epoch_newest();
	}
	hosts_run();
	if (e->started && !e->stop_asked && e->stop_ns <= world.now_ns)
		stop_ask(e);
	uint64_t next_ns = earlier(earlier(clients_move(), world.hosts_due_ns), e->next_ns);
	if (e->started && !e->stop_asked)
		next_ns = earlier(next_ns, e->stop_ns);
	for (uint32_t i = 0; i + 1 < world.epochs_count; i++) {
		struct epoch *old = world.epochs[i];
		if (old->open && old->heal_ns <= world.now_ns)
			epoch_heal(old);
		if (old->open && is_deserted(old))
			epoch_close(old);
		next_ns = old->open ? earlier(next_ns, old->heal_ns) : next_ns;
	}
	return next_ns;
}

bool
world_run(uint64_t end_ns, bool (*done)(void))
{
	uint64_t turn_ns = world_turn();
	while (done == NULL || !done()) {
		struct sim *next = NULL;
		uint64_t at_ns = earlier(turn_ns, end_ns);
		for (uint32_t i = 0; i < world.epochs_count; i++) {
			struct sim *sim = &world.epochs[i]->sim;
			uint64_t event_ns = world.epochs[i]->open ? sim_next_ns(sim) : FAULT_NEVER;
			next = event_ns < at_ns ? sim : next;
			at_ns = earlier(at_ns, event_ns);
		}
		check(at_ns >= world.now_ns);
		world.root->now_ns = world.now_ns = at_ns;
		if (next != NULL)
			check(sim_event(next, at_ns));
		if (next == NULL || epoch_newest()->next_ns < turn_ns)
			turn_ns = world_turn();
		if (next == NULL && at_ns == end_ns)
			return false;
	}
	return true;
}

/* ---- The end -------------------------------------------------------------------------- */

void
epochs_stuck_fail(const char *what)
{
	const struct epoch *e = epoch_newest();
	char text[256] = "";
	size_t size = 0;
	for (uint16_t i = 0; i < e->sim.replicas_count && size < sizeof(text) - 32; i++) {
		const struct replica *r = e->sim.nodes[i].replica;
		if (r == NULL || r->opening_state == OPENING_MISSING)
			size +=
			    (size_t)snprintf(text + size, 32, r == NULL ? " absent" : " stateless");
		else
			size += (size_t)snprintf(
			    text + size, 32, " %" PRIu64, executor_position(&r->executor));
	}
	sim_fail(world.root,
	    "liveness: %s in epoch %" PRIu64 " (%s); %" PRIu64 " of %" PRIu64
	    " operations are answered; positions:%s",
	    what, e->opening.epoch, e->config.protocol.protocol->name, world.answered, world.asked,
	    text);
}

/* All live replicas of the last epoch have one state, with every write. */
static bool
core_is_equal(void)
{
	const struct sim *sim = &epoch_newest()->sim;
	struct state *first = NULL;
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		const struct sim_node *node = &sim->nodes[set_first(left)];
		struct replica *r = node->replica;
		if (r == NULL || r->running || r->executor.state.transferring ||
		    r->opening_state != OPENING_HERE || !tally_is_complete(node))
			return false;
		if (first != NULL && memcmp(first->base, r->executor.header, STATE_PAGE_SIZE) != 0)
			return false;
		first = &r->executor.state;
	}
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		struct state *state = &sim->nodes[set_first(left)].replica->executor.state;
		state_rehash(first);
		state_rehash(state);
		if (memcmp(first->target32, state->target32, DIGEST_SIZE) != 0)
			return false;
	}
	return true;
}

static bool
core_has_state(void)
{
	const struct sim *sim = &epoch_newest()->sim;
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		const struct replica *r = sim->nodes[set_first(left)].replica;
		if (r == NULL || r->opening_state == OPENING_MISSING)
			return false;
	}
	return true;
}

static bool
is_all_in_last(void)
{
	const struct epoch *e = epoch_newest();
	for (uint16_t i = 0; i < e->sim.replicas_count; i++) {
		if (e->sim.nodes[i].absent)
			return false;
	}
	return e->stop_ns == FAULT_NEVER && world.now_ns >= e->sim.around.horizon_ns;
}

/* Does a replica of the mask, in the newest epoch, hold its opening state? */
static bool
opening_is_held(replica_set replicas)
{
	const struct sim *sim = &epoch_newest()->sim;
	uint8_t root32[DIGEST_SIZE];
	for (; replicas != 0; replicas &= replicas - 1) {
		const struct replica *r = sim->nodes[set_first(replicas)].replica;
		if (r != NULL && state_root(&r->executor.state, 0, root32))
			return true;
	}
	return false;
}

/*
 * The limit of docs/internals/epochs.md: early in an epoch, its live replicas have lost the opening
 * state by restarts or transfers. One that still needs it is faulty then, and f others are too.
 */
static bool
is_stranded(void)
{
	const struct epoch *e = epoch_newest();
	const struct sim *sim = &e->sim;
	uint32_t working = 0;
	bool needed = false;
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		const struct replica *r = sim->nodes[set_first(left)].replica;
		bool missing = r != NULL && r->opening_state == OPENING_MISSING;
		needed |= missing && sim->oracle.head < r->opening_until;
		working += !missing;
	}
	/* These machines fetch a checkpoint instead. */
	bool told = (e->config.protocol.protocol->flags & PROTOCOL_SPECULATIVE) != 0 ||
		    !e->config.protocol.byzantine;
	return needed && !told && working < sim->replicas_count - sim->options.faults &&
	       !opening_is_held(sim->core);
}

/* Runs for a while, unless `done` says so. False: the run is stranded. */
static bool
world_await(bool (*done)(void), const char *what)
{
	uint64_t end_ns = world.now_ns + PATIENCE_S * 1000000000ull;
	for (;;) {
		const struct sim *sim = &epoch_newest()->sim;
		bool stranded = is_stranded();
		uint64_t answered = world.answered;
		if (world_run(
			world.now_ns + STRANDED_TIMEOUTS * sim->options.view_timeout_ns, done))
			return true;
		if (stranded && is_stranded())
			return false;
		/* The operations are finite, but on slow links they can outlast the patience. */
		if (world.answered > answered)
			end_ns = world.now_ns + PATIENCE_S * 1000000000ull;
		if (world.now_ns > end_ns)
			epochs_stuck_fail(what);
	}
}

static bool
is_past_horizon(void)
{
	return world.now_ns >= epoch_newest()->sim.around.horizon_ns;
}

static bool
is_last_or_new(void)
{
	return is_all_in_last() || !is_past_horizon();
}

/* Each epoch has load until its horizon. False: the run is stranded. */
static bool
world_drive(void)
{
	uint64_t pace_ns = world.root->around.horizon_ns / OPERATIONS_PER_HORIZON;
	pace_ns /= world_chance(4) ? BUSY_FACTOR : 1;
	while (!is_all_in_last()) {
		(void)world_run(world.now_ns + 1 + up_to(2 * pace_ns), NULL);
		if (!is_past_horizon() && world.asked < OPERATIONS_MAX)
			clients_allow(1, false);
		else if (is_past_horizon() && !world_await(is_last_or_new, "no next epoch"))
			return false;
	}
	return true;
}

static bool
needs_load(void)
{
	return core_has_state() || !opening_is_held(epoch_newest()->sim.core);
}

/* A replica gets the opening state in an idle cluster; a later checkpoint may take load. */
static bool
world_settle(void)
{
	const struct options *o = &epoch_newest()->sim.options;
	if (!world_await(needs_load, "the opening state is not fetched"))
		return false;
	for (uint32_t round = 0; round < LAST_ROUNDS_MAX * world.seat_slots; round++) {
		clients_allow(o->checkpoint_interval / world.seats_count + 1, true);
		if (!world_await(clients_are_quiet, "clients wait"))
			return false;
		if (core_has_state())
			break;
	}
	return world_await(core_is_equal, "replicas differ");
}

void
epochs_run(struct sim *root)
{
	world = (struct world){.root = root, .hosts_due_ns = FAULT_NEVER};
	random_init(&world.random, root->config->seed, STREAM_WORLD);
	sim_crypto_room(EPOCHS_MAX);
	sim_sizes_draw(root);
	root->around.polls_back_off = true;
	world.seats_count = root->around.client_nodes;
	world.seat_slots = 2 + (uint32_t)up_to(3);
	clients_open();
	epoch_open(NULL);
	if (root->config->epochs.plot != NULL)
		root->config->epochs.plot();
	world_count(EPOCHS_STRANDED, !world_drive() || !world_settle());
	records_judge();
}

void
epochs_close(void)
{
	for (uint32_t i = 0; i < world.epochs_count; i++)
		epoch_close(world.epochs[i]);
	hosts_close();
	clients_close();
	for (uint32_t i = 0; i < world.epochs_count; i++)
		free(world.epochs[i]);
	free(world.records);
	world.root->oracle.answered = world.answered;
	world.root->oracle.ledger_count = world.root->report->positions;
	world = (struct world){0};
}
