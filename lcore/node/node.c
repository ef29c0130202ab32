/* SPDX-License-Identifier: Apache-2.0 */
/* See node.h. */
#include "lcore/node/node.h"

#include <stdio.h>
#include <stdlib.h>

#include "engine/api/timestamps.h"
#include "engine/base/phases.h"
#include "engine/base/random.h"
#include "lcore/host/nonce.h"
#include "lcore/host/signals.h"
#include "lcore/node/store_ops.h"

/* So soon an executor or pillar that waits for the other looks again. */
#define PARCEL_RETRY_NS 2000ull

enum { ERROR_SIZE = 256, CLIENT_BURSTS = 4 };

static void
digest(void *context, const struct digest_job *jobs, uint32_t count)
{
	crypto_real.digest(context, jobs, count);
}

static void
damage_say(struct node *node, const struct archive *archive, uint32_t faults)
{
	char text[ARCHIVE_ERROR_SIZE + 256];
	if (archive_repaired(archive) > 0) {
		snprintf(text, sizeof(text),
		    "repaired %u damaged blocks of its data: check its disk",
		    archive_repaired(archive));
		notes_say(&node->notes, text);
	}
	if (archive->journal != NULL && !archive->lost &&
	    journal_tail(archive->journal) == JOURNAL_TAIL_DAMAGED)
		notes_say(&node->notes,
		    "the last block of its journal is damaged, and may have been "
		    "acknowledged: check its disk");
	if (archive->damage[0] == '\0')
		return;
	snprintf(text, sizeof(text),
	    "%s: it starts without memory, and fetches from the others what is not whole; if more "
	    "than %u of all replicas start so, restore their folders from a backup",
	    archive->damage, faults);
	notes_say(&node->notes, text);
}

/* Without peers, a start would write over the only copy. */
static bool
tail_is_safe(const struct node *node, const struct node_config *config)
{
	const struct journal *journal = node->replica->archive.journal;
	if (journal == NULL || config->archive == NULL || config->archive->peers ||
	    journal_tail(journal) != JOURNAL_TAIL_DAMAGED)
		return true;
	snprintf(config->archive->error, ARCHIVE_ERROR_SIZE,
	    "its journal's last block is damaged: save the rest with `oskr backup --data`, and "
	    "restore that");
	return false;
}

/* After a failure it is closed, and zero. */
static struct replica *
replica_resumed(struct node *node, struct replica *replica, const struct replica_config *config)
{
	if (replica_resume(replica, config) == 0) {
		damage_say(node, &replica->archive, config->shard.protocol->faults);
		return replica;
	}
	if (replica->shard != NULL)
		endpoint_reclaim(node->endpoint, &replica->shard->outbox);
	replica_close(replica);
	memset(replica, 0, sizeof(*replica));
	return NULL;
}

/* NULL: no memory. `lanes`: to its pillars, if it has any. `restarted`: without memory. */
static struct replica *
replica_make(struct node *node, const struct node_config *config, struct shard_config *shard,
    struct lanes *lanes, bool restarted)
{
	struct protocol_config protocol = config->plan->protocol;
	protocol.self = node->index;
	protocol.nonce = nonce_draw();
	protocol.jitter_seed = protocol.nonce;
	protocol.restarted = restarted;
	shard->protocol = &protocol;
	node->pause.counted_ns_max = protocol.view_timeout_ns / PAUSE_TIMEOUT_SHARE;
	struct replica_config options = {.shard = *shard, .executor = config->plan->executor};
	options.executor.digester = (struct digester){digest, node->crypto};
	if (options.executor.queued_max != 0)
		options.executor.hasher = sha_pages_find(SHA_PAGES_LANES_MAX);
	/* One life is watched: what comes after a restart begins in the middle. */
	options.executor.observer = restarted ? NULL : config->observer;
	if (config->archive != NULL)
		options.archive = *config->archive;
	if (lanes != NULL) {
		options.pillars_count = node->pillars_count;
		options.links = lanes_links(lanes);
	}
	options.opening = config->opening;
	if (config->resting != NULL)
		return replica_resumed(node, config->resting, &options);
	struct replica *replica = calloc(1, sizeof(*replica));
	if (replica != NULL && replica_open(replica, &options) == 0) {
		damage_say(node, &replica->archive, protocol.faults);
		return replica;
	}
	free(replica);
	return NULL;
}

static struct lanes_config
lanes_config(const struct plan *plan, uint32_t node)
{
	return (struct lanes_config){
	    .node = node,
	    .pillars_count = plan->pillars_count,
	    .body_size_max = plan_body_size_max(plan),
	};
}

static bool
lanes_make(struct node *node, const struct node_config *config)
{
	struct lanes_config lanes = lanes_config(config->plan, node->index);
	if (node->pillars_count == 0)
		return true;
	node->lanes = lanes_open(&lanes);
	lanes.life = 1;
	if (config->spare)
		node->lanes_spare = lanes_open(&lanes);
	return node->lanes != NULL && (node->lanes_spare != NULL || !config->spare);
}

static bool
replicas_make(struct node *node, const struct node_config *config, struct shard_config *shard)
{
	if (!lanes_make(node, config))
		return false;
	node->replica = replica_make(node, config, shard, node->lanes, config->restarted);
	if (node->replica == NULL || !config->spare)
		return node->replica != NULL && tail_is_safe(node, config);
	shard->id_seed = config->id_seed_spare;
	node->spare = replica_make(node, config, shard, node->lanes_spare, true);
	return node->spare != NULL;
}

/* ---- pillars ------------------------------------------------------------------ */

/* NULL: no memory. */
static struct pillar *
pillar_make(struct node *node, const struct node_config *config, struct shard_config *shard,
    struct lanes *lanes)
{
	const struct node *of = node->of;
	uint16_t index = (uint16_t)(node - of->pillars);
	struct protocol_config protocol = config->plan->protocol;
	protocol.self = of->index;
	protocol.nonce = nonce_draw();
	protocol.jitter_seed = protocol.nonce;
	protocol.restarted = config->restarted || lanes == of->lanes_spare;
	shard->protocol = &protocol;
	node->pause.counted_ns_max = protocol.view_timeout_ns / PAUSE_TIMEOUT_SHARE;
	struct pillar_config options = {
	    .shard = *shard,
	    .index = index,
	    .pillars_count = of->pillars_count,
	    .link = &lanes_links(lanes)[index],
	    .replica = config->archive != NULL ? of->replica : NULL,
	};
	/* Ids of large messages are a shard's own. */
	options.shard.id_seed ^= random_mix(1u + index);
	struct pillar *pillar = calloc(1, sizeof(*pillar));
	if (pillar != NULL && pillar_open(pillar, &options) == 0)
		return pillar;
	free(pillar);
	return NULL;
}

static bool
pillars_make(struct node *node, const struct node_config *config, struct shard_config *shard)
{
	shard->id_seed = config->id_seed;
	node->pillar = pillar_make(node, config, shard, node->of->lanes);
	if (node->pillar == NULL)
		return false;
	node->pillar_lost = pillar_recovering(node->pillar);
	if (!config->spare)
		return true;
	shard->id_seed = config->id_seed_spare;
	node->pillar_spare = pillar_make(node, config, shard, node->of->lanes_spare);
	return node->pillar_spare != NULL;
}

static bool
pillars_open(struct node *node, const struct node_config *config, char *error)
{
	for (uint16_t i = 0; i < node->pillars_count; i++) {
		struct crypto_config crypto = *config->crypto;
		struct endpoint_config endpoint = *config->endpoint;
		struct node_config own = *config;
		crypto.team = config->places[i].team;
		endpoint.queue = config->places[i].queue;
		own.crypto = &crypto;
		own.endpoint = &endpoint;
		own.pillars = NULL;
		own.enrolment = config->places[i].enrolment;
		endpoint.neighbour = NULL;
		node->pillars[i].of = node;
		node->pillars[i].lcore = config->places[i].lcore;
		bool opened = node_open(&node->pillars[i], &own, error);
		crypto_erase(&crypto, sizeof(crypto));
		if (!opened)
			return false;
	}
	return true;
}

uint64_t
node_pillars_memory(const struct plan *plan, const struct protocol *protocol)
{
	struct lanes_config lanes = lanes_config(plan, 0);
	uint64_t size = 0;
	for (uint16_t i = 0; i < plan->pillars_count; i++) {
		struct pillar_config pillar = {
		    .shard = plan_shard(plan, protocol, 1),
		    .index = i,
		    .pillars_count = plan->pillars_count,
		};
		size += pillar_memory(&pillar);
	}
	return plan->pillars_count > 0 ? size + lanes_memory(&lanes) : 0;
}

struct memory_term
node_transports_term(const struct plan *plan, const struct protocol *protocol, uint32_t count)
{
	const struct transport_config config = plan_transport(plan, protocol);
	return (struct memory_term){"transports", "each: unacknowledged and early packets", count,
	    transport_memory(&config)};
}

/* ---- opening ------------------------------------------------------------------ */

static bool
client_make(struct node *node, const struct node_config *config, struct shard_config *shard)
{
	uint16_t number = (uint16_t)(node->index - config->plan->protocol.replicas_count);
	struct protocol_config protocol = config->plan->protocol;
	protocol.self = number;
	protocol.slot_first = (uint16_t)plan_slot_first(config->plan, number);
	protocol.slots_count = config->slots_count != 0
				   ? config->slots_count
				   : plan_slots_count(config->plan, config->options, number);
	shard->protocol = &protocol;
	struct plan_window window =
	    plan_window(config->plan, protocol.slots_count, config->options->clients);
	struct client_config client = {
	    .shard = *shard,
	    .workload = node->workload,
	    .rate = (double)config->options->rate * protocol.slots_count / config->options->clients,
	    .window_count = window.count,
	    .window_size = window.size,
	};
	node->client = calloc(1, sizeof(*node->client));
	node->listen = config->listen;
	if (node->client != NULL && node->listen != NULL)
		return front_end_ops.begin(node->listen, shard, node->client) == 0;
	return node->client != NULL && client_open(node->client, &client) == 0;
}

static bool
engine_make(struct node *node, const struct node_config *config, struct shard_config *shard)
{
	if (node->of != NULL)
		return pillars_make(node, config, shard);
	return node->is_replica ? replicas_make(node, config, shard)
				: client_make(node, config, shard);
}

static struct shard_config
shard_plan(const struct node *node, const struct node_config *config)
{
	struct shard_config shard = plan_shard(
	    config->plan, config->protocol, node->is_replica ? replica_bit(node->index) : 0);
	shard.crypto_ops = &crypto_real;
	shard.crypto = node->crypto;
	shard.io = endpoint_io(node->endpoint);
	shard.id_seed = config->id_seed;
	return shard;
}

bool
node_open(struct node *node, const struct node_config *config, char *error)
{
	uint16_t replicas_count = config->plan->protocol.replicas_count;
	node->index = config->crypto->self;
	node->pillars = config->pillars;
	node->pillars_count = config->pillars != NULL ? config->plan->pillars_count : 0;
	node->is_replica = node->index < replicas_count;
	node->workload = config->workload;
	node->executor_options = &config->plan->executor;
	node->rotates = config->protocol->traits.rotates && !config->plan->protocol.stable_leader;
	node->departure.config = config->plan->protocol;
	node->burst_max =
	    node->is_replica ? config->plan->burst_max : config->plan->client_burst_max;
	struct notes_config notes = config->notes;
	if (notes.who == NULL || notes.who[0] == '\0')
		notes.who = node->is_replica ? "replica" : "client node";
	notes.number = (uint16_t)(node->index - (node->is_replica ? 0 : replicas_count));
	notes_init(&node->notes, &notes);
	trace_init(&node->trace, notes.number);
	node->crypto = crypto_real.open(config->crypto, error);
	if (node->crypto == NULL)
		return false;
	struct endpoint_config endpoint = *config->endpoint;
	endpoint.notes = &node->notes;
	endpoint.part = (uint16_t)node_part(node);
	const struct transport_config transport = plan_transport(config->plan, config->protocol);
	endpoint.transport = &transport;
	node->paced = config->plan->paced;
	node->endpoint = endpoint_open(&endpoint);
	if (node->endpoint == NULL) {
		snprintf(error, ERROR_SIZE, "node %u: no memory for its packets", node->index);
		return false;
	}
	node->peers = transport_peers(endpoint_transport(node->endpoint));
	node->enrolment = config->enrolment;
	if (node->enrolment != NULL)
		node->enrolment->endpoint = node->endpoint;
	struct shard_config shard = shard_plan(node, config);
	if (config->archive != NULL)
		config->archive->error[0] = '\0';
	if (!engine_make(node, config, &shard)) {
		const char *why = config->archive != NULL ? config->archive->error : "";
		snprintf(error, ERROR_SIZE, "node %u: %s", node->index,
		    why[0] != '\0' ? why : "not enough memory");
		return false;
	}
	return pillars_open(node, config, error);
}

static void
replica_end(struct node *node, struct replica *replica)
{
	if (replica == NULL)
		return;
	endpoint_reclaim(node->endpoint, &replica->shard->outbox);
	replica_close(replica);
	free(replica);
}

static void
pillar_end(struct node *node, struct pillar *pillar)
{
	if (pillar == NULL)
		return;
	endpoint_reclaim(node->endpoint, &pillar->shard->outbox);
	pillar_close(pillar);
	free(pillar);
}

void
node_replica_rest(struct node *node, const struct digester *digester)
{
	for (uint32_t i = 0; i < node->pillars_count; i++) {
		pillar_end(&node->pillars[i], node->pillars[i].pillar);
		node->pillars[i].pillar = NULL;
	}
	if (node->replica == NULL)
		return;
	endpoint_reclaim(node->endpoint, &node->replica->shard->outbox);
	replica_rest(node->replica, digester);
	node->replica = NULL;
}

void
node_close(struct node *node)
{
	for (uint32_t i = 0; i < node->pillars_count; i++)
		node_close(&node->pillars[i]);
	pillar_end(node, node->pillar);
	pillar_end(node, node->pillar_spare);
	pillar_end(node, node->pillar_former);
	replica_end(node, node->replica);
	replica_end(node, node->spare);
	replica_end(node, node->former);
	if (node->client != NULL && node->client->shard != NULL) {
		endpoint_reclaim(node->endpoint, &node->client->shard->outbox);
		if (node->listen != NULL)
			front_end_ops.end(node->listen);
		else
			client_close(node->client);
	}
	free(node->client);
	lanes_close(node->lanes);
	lanes_close(node->lanes_spare);
	workload_close(node->workload);
	endpoint_close(node->endpoint);
	if (node->crypto != NULL)
		crypto_real.close(node->crypto);
}

uint64_t
node_timestamp_highest(const struct node *node, uint32_t first, uint32_t count)
{
	const struct replica *r = node_replica(node);
	uint64_t highest = 0;
	uint64_t journalled = 0;
	for (uint32_t i = first; i < first + count; i++) {
		uint64_t executed = __atomic_load_n(
		    &session_entry(&r->executor.session, i)->timestamp, __ATOMIC_RELAXED);
		highest = RTE_MAX(highest, executed);
		journalled = RTE_MAX(journalled, r->shard->timestamps[i]);
	}
	return timestamps_used(highest, journalled);
}

/*
 * How much later a client node's open loop begins. The nodes of a process take turns at its rate,
 * and processes that are started together divide the interval between two turns.
 */
static uint64_t
stagger_ns(const struct node *node)
{
	const struct options *o = node->options;
	if (o->rate == 0)
		return 0;
	double turn = node->index - o->replicas - o->index;
	if (node->enrolment != NULL)
		turn += (double)o->index / node->enrolment->terms->client_nodes;
	return (uint64_t)(turn * 1e9 / (double)o->rate);
}

static void
phase_follow(struct node *node, uint64_t now_ns)
{
	struct client *c = node->client;
	uint32_t wanted = atomic_load_explicit(&node->phase, memory_order_acquire);
	if (wanted != c->phase) {
		client_phase_set(c, (enum client_phase)wanted, now_ns + stagger_ns(node));
		node->wake_ns = 0;
		return;
	}
	bool done = c->phase == CLIENT_IDLE || (c->phase == CLIENT_LOAD && c->load_done);
	uint32_t settled = done && client_quiet(c) ? 1 + wanted : 0;
	if (atomic_load_explicit(&node->settled, memory_order_relaxed) != settled)
		atomic_store_explicit(&node->settled, settled, memory_order_release);
}

/* Nothing came and no timer is due: most polls end here, and cost a look at the queue. */
static bool
asleep(const struct node *node, uint32_t count, uint64_t now_ns)
{
	return count == 0 && now_ns < node->wake_ns;
}

/* An answer has come: a silence, if it was one, has ended. */
static void
answered(struct node *node, uint64_t now_ns)
{
	uint64_t from_ns = atomic_load_explicit(&node->watched_from_ns, memory_order_relaxed);
	if (__builtin_expect(from_ns != 0, 0)) {
		from_ns = node->answered_ns > from_ns ? node->answered_ns : from_ns;
		if (from_ns < now_ns)
			silences_add(&node->silences, from_ns, now_ns);
	}
	node->answered_ns = now_ns;
}

void
node_silences(const struct node *node, uint64_t end_ns, struct silences *silences)
{
	uint64_t from_ns = atomic_load_explicit(&node->watched_from_ns, memory_order_relaxed);
	*silences = node->silences;
	if (node->listen != NULL && client_quiet(node->client))
		return;
	from_ns = node->answered_ns > from_ns ? node->answered_ns : from_ns;
	if (from_ns < end_ns)
		silences_add(silences, from_ns, end_ns);
}

static uint32_t
client_poll(struct node *node, uint64_t now_ns, uint32_t count)
{
	phase_follow(node, now_ns);
	if (node->listen == NULL && asleep(node, count, now_ns))
		return 0;
	/* While nobody asks, no answer is missed. */
	if (node->listen != NULL && client_quiet(node->client))
		node->answered_ns = now_ns;
	uint64_t completed = node->client->counters.completed;
	uint32_t steps = node->listen != NULL
			     ? front_end_ops.run(node->listen, now_ns, node->datagrams, count)
			     : client_run(node->client, now_ns, node->datagrams, count);
	if (node->client->counters.completed != completed)
		answered(node, now_ns);
	node->wake_ns = node->listen != NULL ? front_end_ops.deadline(node->listen)
					     : client_deadline(node->client);
	return steps;
}

static uint32_t
replica_poll(struct node *node, uint64_t now_ns, uint32_t count)
{
	struct replica *r = node->replica;
	bool delivered = node->pillars_count > 0 && replica_ready(r);
	if (!delivered && asleep(node, count, now_ns))
		return 0;
	r->shard->wall_us = wall_now_us(&node->wall, now_ns);
	r->shard->held_ms = busy_begin(node, now_ns);
	uint64_t timers_ns = pause_clock_ns(&node->pause, now_ns, node->wake_ns);
	r->shard->paused_ns = now_ns - timers_ns;
	uint32_t steps = replica_run(r, timers_ns, node->datagrams, count);
	busy_end(node);
	trace_burst(&node->trace, r);
	node->wake_ns = pause_real_ns(&node->pause, replica_deadline(r));
	if (r->blocked && node->pillars_count > 0 && node->wake_ns > now_ns + PARCEL_RETRY_NS)
		node->wake_ns = now_ns + PARCEL_RETRY_NS;
	return steps;
}

static uint32_t
pillar_poll(struct node *node, uint64_t now_ns, uint32_t count)
{
	struct pillar *p = node->pillar;
	bool answered = pillar_ready(p);
	if (!answered && asleep(node, count, now_ns))
		return 0;
	p->shard->wall_us = wall_now_us(&node->wall, now_ns);
	p->shard->held_ms = busy_begin(node, now_ns);
	uint64_t timers_ns = pause_clock_ns(&node->pause, now_ns, node->wake_ns);
	p->shard->paused_ns = now_ns - timers_ns;
	uint32_t steps = pillar_run(p, timers_ns, node->datagrams, count);
	if (__builtin_expect(node->pillar_lost, 0) && !pillar_recovering(p))
		__atomic_store_n(&node->pillar_lost, false, __ATOMIC_RELAXED);
	node->wake_ns = pause_real_ns(&node->pause, pillar_deadline(p));
	if (p->blocked && node->wake_ns > now_ns + PARCEL_RETRY_NS)
		node->wake_ns = now_ns + PARCEL_RETRY_NS;
	return steps;
}

/* On the node's own lcore: a swap of pointers, and the former's envelopes go back. */
static void
replica_restart(struct node *node)
{
	check(node->spare != NULL && node->former == NULL);
	node->former = node->replica;
	endpoint_forget(node->endpoint);
	endpoint_reclaim(node->endpoint, &node->former->shard->outbox);
	__atomic_store_n(&node->replica, node->spare, __ATOMIC_RELEASE);
	node->spare = NULL;
	node->wake_ns = 0;
	/* Before the life: a pillar that sees this one alive sees that it is another. */
	atomic_fetch_add_explicit(&node->generation, 1, memory_order_release);
	node_life_set(node, NODE_RUNS);
}

static bool
spare_lanes_open(struct node *node, const struct node_config *config)
{
	struct lanes_config lanes = lanes_config(config->plan, node->index);
	lanes.life = 1;
	if (node->pillars_count > 0)
		__atomic_store_n(&node->lanes_spare, lanes_open(&lanes), __ATOMIC_RELEASE);
	return node->pillars_count == 0 || node->lanes_spare != NULL;
}

static bool
spare_pillars_open(struct node *node, const struct node_config *config)
{
	for (uint32_t i = 0; i < node->pillars_count; i++) {
		struct node *pillar = &node->pillars[i];
		struct shard_config own = shard_plan(pillar, config);
		pillar->pillar_spare = pillar_make(pillar, config, &own, node->lanes_spare);
		if (pillar->pillar_spare == NULL)
			return false;
	}
	return true;
}

bool
node_spare_open(struct node *node, const struct node_config *config)
{
	check(node_life(node) == NODE_HELD && node->spare == NULL);
	if (!spare_lanes_open(node, config) || !spare_pillars_open(node, config))
		return false;
	struct shard_config shard = shard_plan(node, config);
	node->spare = replica_make(node, config, &shard, node->lanes_spare, true);
	return node->spare != NULL;
}

bool
node_recovering(const struct node *node)
{
	bool any = node->replica->archive.forgets || node->replica->archive.durable.announcing != 0;
	for (uint32_t i = 0; i < node->pillars_count; i++)
		any |= __atomic_load_n(&node->pillars[i].pillar_lost, __ATOMIC_RELAXED);
	return any || shard_recovering(node->replica->shard);
}

bool
node_replica_renew(struct node *node, const struct node_config *config)
{
	struct shard_config shard = shard_plan(node, config);
	check(node->former == NULL && node->lanes_spare == NULL);
	if (!spare_lanes_open(node, config))
		return false;
	struct replica *replica = replica_make(node, config, &shard, node->lanes_spare, false);
	if (replica == NULL)
		return false;
	node->former = node->replica;
	__atomic_store_n(&node->replica, replica, __ATOMIC_RELEASE);
	node->wake_ns = 0;
	if (!spare_pillars_open(node, config))
		return false;
	for (uint32_t i = 0; i < node->pillars_count; i++)
		__atomic_store_n(&node->pillars[i].pillar_lost, true, __ATOMIC_RELAXED);
	atomic_fetch_add_explicit(&node->generation, 1, memory_order_release);
	return true;
}

/* As replica_restart(), on the pillar's lcore. */
static void
pillar_restart(struct node *node)
{
	check(node->pillar_spare != NULL && node->pillar_former == NULL);
	node->pillar_former = node->pillar;
	endpoint_forget(node->endpoint);
	endpoint_reclaim(node->endpoint, &node->pillar_former->shard->outbox);
	durable_close(&node->pillar_former->durable);
	__atomic_store_n(&node->pillar, node->pillar_spare, __ATOMIC_RELEASE);
	node->pillar_spare = NULL;
	node->wake_ns = 0;
	__atomic_store_n(&node->pillar_lost, true, __ATOMIC_RELAXED);
	node->generation_here++;
}

/* The port is emptied, so that no sender's ring stays full; nobody sees what came. */
static void
killed_poll(struct node *node, uint64_t now_ns)
{
	endpoint_advance(node->endpoint, now_ns);
	node->lost_frames += endpoint_receive(node->endpoint, node->datagrams, node->burst_max);
	endpoint_release(node->endpoint);
}

/* What is not for the enrolment is lost. */
static uint32_t
held_poll(struct node *node, uint64_t now_ns)
{
	endpoint_advance(node->endpoint, now_ns);
	uint32_t count = endpoint_receive(node->endpoint, node->datagrams, node->burst_max);
	node->lost_frames += node->enrolment != NULL
				 ? enrolment_poll(node->enrolment, now_ns, node->datagrams, count)
				 : count;
	endpoint_release(node->endpoint);
	if (node->of == NULL && now_ns >= node->health.look_ns) {
		health_look(node, now_ns);
		if (node->enrolment != NULL)
			(void)signals_step_down_take();
	}
	return count;
}

/* One burst: what came in, and what was done about it and besides. */
static uint32_t
burst_poll(struct node *node, uint64_t now_ns)
{
	uint32_t count = 0;
	uint32_t steps;
	bool congested = node->peers->congested;
	phases_begin();
	endpoint_advance(node->endpoint, now_ns);
	/* What a pillar, or an unpaced replica with a busy disk, cannot take waits in its queue. */
	if (node->of != NULL
		? pillar_open_for_more(node->pillar)
		: !node->is_replica || node->paced || replica_takes_more(node->replica))
		count = endpoint_receive(node->endpoint, node->datagrams, node->burst_max);
	/* The thread may have been preempted since: an answer must not seem to come too early. */
	if (!node->is_replica && count > 0)
		now_ns = clock_ns(node->notes.config.clock, rte_rdtsc());
	if (node->enrolment != NULL)
		count = enrolment_poll(node->enrolment, now_ns, node->datagrams, count);
	if ((node->of != NULL ? node->of : node)->auditor != NULL && !auditor_burst(node))
		steps = 0;
	else if (node->of != NULL)
		steps = pillar_poll(node, now_ns, count);
	else if (node->is_replica)
		steps = replica_poll(node, now_ns, count);
	else
		steps = client_poll(node, now_ns, count);
	congested |= node->peers->congested;
	phase_enter(PHASE_RECEIVE);
	bool moved = endpoint_release(node->endpoint);
	/* A proposal may have waited for the paths. */
	if (congested && !node->peers->congested)
		node->wake_ns = RTE_MIN(node->wake_ns, now_ns);
	phases_end(node->is_replica ? PHASE_REPLICAS : PHASE_CLIENTS, steps + count > 0);
	return steps + count > 0 ? steps + count : moved;
}

/* Where replicas share a process, the operator's signal is left for the one that leads. */
static void
step_down_poll(struct node *node)
{
	struct node *replica = node->of != NULL ? node->of : node;
	const struct machine *machine = node_shard_of(replica, 0)->config.machine;
	void *self = node_machine(replica, 0);
	bool able = machine->step_down != NULL;
	bool leads =
	    able && machine_leader(machine, self, replica->options->replicas) == node->index;
	if ((able && !leads && node->enrolment == NULL) || !signals_step_down_take())
		return;
	if (!leads) {
		notes_say(&node->notes, able ? "ignores SIGUSR1: it does not lead"
					     : "ignores SIGUSR1: this mode rules out a transfer");
		return;
	}
	notes_say(&node->notes, "transfers leadership, as SIGUSR1 asked");
	machine->step_down(self, LEADER_UNKNOWN);
	node->wake_ns = 0;
}

uint32_t
node_poll(void *self, uint64_t now_ns)
{
	struct node *node = self;
	struct node *replica = node->of != NULL ? node->of : node;
	enum node_life life = node_life(replica);
	if (__builtin_expect(life != NODE_RUNS, 0)) {
		if (life == NODE_HELD)
			return held_poll(node, now_ns);
		if (life == NODE_OPENS)
			return 0;
		killed_poll(node, now_ns);
		if (life == NODE_RESTARTS && node == replica)
			replica_restart(node);
		else if (life == NODE_RETURNS && node == replica)
			node->owner->reopen(node);
		return 0;
	}
	if (node != replica && __builtin_expect(atomic_load_explicit(&replica->generation,
						    memory_order_acquire) != node->generation_here,
				   0))
		pillar_restart(node);
	uint32_t work = 0;
	uint32_t count = 0;
	if (node->is_replica) {
		work = burst_poll(node, now_ns);
		if (__builtin_expect(now_ns >= node->health.look_ns, 0)) {
			health_look(node, now_ns);
			reunion_look(node, now_ns);
			/* On the lcore that runs instance 0. */
			if (node == (replica->pillars_count > 0 ? replica->pillars : replica))
				step_down_poll(node);
		}
		if (__builtin_expect(set_load(&replica->departure.successors) != 0, 0))
			departure_poll(node, now_ns);
		if (node->lender != NULL && (node->auditor == NULL || !node->auditor->mutes))
			work += lending_ops.poll(node);
		/*
		 * What others wait for may wait for what this replica sent to itself, as its vote
		 * does for its own proposal: before others of the lcore take their time.
		 * In a service the same goes for a proposal that execution has made due.
		 */
		if (node_shard(node)->urgent ||
		    (node->paced && work > 0 && node->wake_ns <= now_ns))
			work += burst_poll(node, now_ns);
		return work;
	}
	/*
	 * A client node gets an answer from every replica, most of which it only drops: where
	 * it shares its lcore with replicas, one burst a round would let them pile up.
	 */
	for (uint32_t bursts = 1;; bursts++) {
		count = burst_poll(node, now_ns);
		work += count;
		if (bursts == CLIENT_BURSTS || count < node->burst_max)
			break;
		/* That burst has read a later time. */
		now_ns = clock_ns(node->notes.config.clock, rte_rdtsc());
	}
	return work;
}
