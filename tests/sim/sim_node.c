/* SPDX-License-Identifier: Apache-2.0 */
/* A node of the simulator: its engine, its clock, its envelopes, its inbox. See sim.h. */
#include <stdlib.h>
#include <string.h>

#include "conditions.h"
#include "engine/load/workload_own.h"
#include "invariants.h"
#include "sim.h"
#include "sim_transport.h"
#include "tests/sim/disk_damage.h"

#if defined(__SANITIZE_ADDRESS__)
#define EXACT 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define EXACT 1
#endif
#endif
#ifndef EXACT
#define EXACT 0
#endif

enum {
	STREAM_NONCE = 0x40ce00, /* of sim_draw() */
	VIOLATIONS_EVERY = 64,	 /* bursts */
	AUDITED_BURSTS = 100000, /* of a node, one by one; then one in AUDIT_EVERY */
	AUDIT_EVERY = 8,
	STREAM_DISK = 0xd15c, /* of sim_draw() */
	DISK_NS_MIN = 10000,  /* a write takes so long at least, ... */
	DISK_DOUBLINGS = 8,   /* ... in some runs up to a hundred times as long */
	POLL_NS = 10000,
	POLL_DOUBLINGS_SEARCH = 5, /* a search begins with so many */
	POLL_DOUBLINGS_MAX = 10,
	DISK_ID = 0x5eed,
	DISK_BLOCKS = 6,
	DISK_SNAPSHOT_MIN = 16384,
};

/* ---- Crypto ---------------------------------------------------------------- */

static struct sim_node *running; /* the node whose burst it is */

struct envelope {
	struct packet *large; /* a copy of the message that it stands for, until that may leave */
	alignas(16) uint8_t bytes[];
};

/*
 * A shard's prover: sim_crypto_ops(), with an ear for the oracle, and a word from liars. Messages
 * that have just been sealed are in the order in which the replica decided on them; after that
 * large ones, which are whole only here, leave as segments, and behind small ones that were decided
 * on later. With a disk nothing is said before it leaves: see transmit().
 */
static void
seal(struct crypto *crypto, struct send *sends, uint32_t count)
{
	struct sim_node *node = running;
	check(node != NULL && node->crypto == crypto);
	bool lies = set_has(node->sim->liars, node->index);
	for (uint32_t i = 0; lies && i < count; i++)
		lie_counted(node, &sends[i]);
	sim_crypto_ops(node->sim)->seal(crypto, sends, count);
	for (uint32_t i = 0; i < count; i++) {
		invariants_sealed(node, &sends[i]);
		if (lies && sends[i].large != 0)
			lie_send_large(node, &sends[i]);
		if (!node->correct || node->replica == NULL)
			continue;
		if (node->disk == NULL)
			oracle_sent(&node->sim->oracle, node->identity, sends[i].header);
		else if (sends[i].large != 0)
			((struct envelope *)sends[i].owner)->large =
			    packet_make(sends[i].header, sends[i].header->size);
	}
}

/* Of two that share a trusted counter, neither disk tells all that it has given. Nor does a
   liar's, whose invented messages use values that its journal never sees. */
static void
count_on(struct crypto *crypto, uint64_t value)
{
	const struct sim *sim = running->sim;
	if (running->correct ||
	    (sim->config->search && !set_has(sim->steps.lost, running->identity)))
		sim_crypto_ops(sim)->count_on(crypto, value);
}

static const struct crypto_ops *
crypto_ops_of_node(const struct sim *sim)
{
	static struct crypto_ops ops;
	ops = *sim_crypto_ops(sim);
	ops.seal = seal;
	ops.count_on = count_on;
	return &ops;
}

static void
digest(void *context, const struct digest_job *jobs, uint32_t count)
{
	struct sim_node *node = context;
	sim_crypto_ops(node->sim)->digest(node->crypto, jobs, count);
}

/* ---- Envelopes -------------------------------------------------------------- */

/* Of exactly their size; without the address sanitizer they are used again. */
static uint32_t
refill(void *self, struct send *sends, uint32_t count)
{
	struct sim_unit *unit = self;
	struct sim_spares *spares = &unit->node->sim->spares;
	uint32_t size = unit->node->sim->plan.envelope_size;
	for (uint32_t i = 0; i < count; i++) {
		struct envelope *envelope = spares->count > 0 ? spares->envelopes[--spares->count]
							      : malloc(sizeof(*envelope) + size);
		check(envelope != NULL);
		envelope->large = NULL;
		sends[i].header = (void *)envelope->bytes;
		sends[i].owner = envelope;
		sends[i].capacity = size;
	}
	unit->envelopes_out += count;
	return count;
}

static void
envelope_free(struct sim_unit *unit, struct envelope *envelope)
{
	unit->envelopes_out--;
	if (envelope->large != NULL)
		packet_release(envelope->large);
	if (EXACT) {
		free(envelope);
		return;
	}
	struct sim_spares *spares = &unit->node->sim->spares;
	if (spares->count == spares->capacity) {
		spares->capacity = 2 * spares->capacity + OUTBOX_SENDS_MAX;
		spares->envelopes = realloc(spares->envelopes, spares->capacity * sizeof(void *));
		check(spares->envelopes != NULL);
	}
	spares->envelopes[spares->count++] = envelope;
}

void
node_loop(struct sim_node *node, const struct send *send, struct packet *packet)
{
	struct sim_unit *unit = unit_of(node, packet);
	uint32_t before = unit->inbox_count;
	link_send(node, node->identity, packet);
	/* It came at once, unless the inbox is full. */
	if (unit->inbox_count > before) {
		uint32_t at = (unit->inbox_first + before) % SIM_INBOX_MAX;
		unit->inbox_own[at] = (send->flags & SEND_SEALED) == 0;
	}
}

static void
send_plain(struct sim_node *node, const struct send *s)
{
	struct packet *packet = packet_make(s->header, s->header->size);
	for (replica_set left = s->to; left != 0; left &= left - 1) {
		uint16_t to = sim_receiver(node->sim, set_first(left));
		packet->references++;
		if (to == node->identity)
			node_loop(node, s, packet);
		else
			link_send(node, to, packet);
	}
	if (s->to == 0) {
		check(s->client < node->sim->options.clients);
		packet->references++;
		link_send(node,
		    (uint16_t)(node->sim->replicas_count + node->sim->slot_clients[s->client]),
		    packet);
	}
	packet_release(packet);
}

static void
transmit(void *self, struct send *sends, uint32_t count)
{
	struct sim_unit *unit = self;
	struct sim_node *node = unit->node;
	for (uint32_t i = 0; i < count; i++) {
		struct send *s = &sends[i];
		const struct packet *large = ((struct envelope *)s->owner)->large;
		/* A large message went to the segmenter; its envelope has waited for the disk. */
		if (large != NULL && s->to != 0)
			oracle_sent(&node->sim->oracle, node->identity, (const void *)large->data);
		if (s->large == 0) {
			check(s->to == 0 || set_last(s->to) < node->sim->replicas_count +
								  node->sim->sequencers_count);
			check(s->header->size <= s->capacity);
			node->sends++;
			invariants_sent(node, s);
			bool heard =
			    s->to != replica_bit(node->identity) || (s->flags & SEND_SYNCED) != 0;
			if (node->disk != NULL && node->correct && node->replica != NULL && heard)
				oracle_sent(&node->sim->oracle, node->identity, s->header);
			if (!set_has(node->sim->liars, node->index) || !lie_send(node, s))
				send_plain(node, s);
		}
		envelope_free(unit, s->owner);
		s->owner = NULL;
	}
	if (node->bursting == unit)
		sim_transport_flush(unit);
}

/* What a machine wants people to know: a line of the trace. */
static void
note_take(void *self, const struct note *note)
{
	struct sim_node *node = ((struct sim_unit *)self)->node;
	char text[256];
	/* One bit for each instance that votes again: after a restart it may say so twice. */
	if (node->sim->config->protocol.announces && note->kind == NOTE_RECOVERED)
		node->recovered |= 1ull << note->instance;
	if (note->kind == NOTE_RECOVERED && node->disk != NULL &&
	    node->replica->opening_state != OPENING_HERE)
		sim_fail(node->sim, "restart: replica %u recovers without a state", node->index);
	if (node->sim->config->trace == NULL)
		return;
	snprintf(text, sizeof(text), note->text, note->values[0], note->values[1], note->values[2]);
	trace_note(node->sim, "node %u: %s", node->index, text);
}

/* ---- Life ------------------------------------------------------------------- */

static struct shard_config
shard_config(struct sim_node *node)
{
	struct sim *sim = node->sim;
	const struct protocol *protocol = sim->config->protocol.protocol;
	bool replica = node->identity < sim->replicas_count;
	uint32_t others = (uint32_t)sim->replicas_count + sim->clients_count;
	struct shard_config shard =
	    node->identity >= others
		? plan_sequencer(&sim->plan, protocol, node->identity - others)
		: plan_shard(&sim->plan, protocol, replica ? replica_bit(node->identity) : 0);
	shard.crypto_ops = crypto_ops_of_node(sim);
	shard.crypto = node->crypto;
	shard.loops_max = sim->loops_max;
	shard.io = (struct shard_io){
	    .self = &node->units[0], .refill = refill, .transmit = transmit, .note = note_take};
	sim_transport_open(&node->units[0], &shard.io);
	/* Real programs draw it at each start. */
	shard.id_seed = sim_draw(sim, 77, (uint64_t)node->former_lives << 16 | node->index);
	return shard;
}

uint64_t
node_disk_ns(const struct sim *sim)
{
	if (sim->around.disk_ns != 0)
		return sim->around.disk_ns;
	return (uint64_t)DISK_NS_MIN << sim_draw(sim, STREAM_DISK + 1, 0) % DISK_DOUBLINGS;
}

/* --plain --benchmark measures waits for the disk, so a journal drops no more than a real one. */
static bool
is_lossless(const struct sim *sim)
{
	return sim->config->benchmark && !sim->config->drawn;
}

/* Its disk, which is made with it, and is as large as what the run may write needs. */
struct archive_config
node_archive_config(struct sim_node *node, char *error)
{
	const struct sim *sim = node->sim;
	const struct protocol_config *p = &sim->plan.protocol;
	struct archive_config archive = sim->plan.archive;
	bool create = node->disk == NULL;
	if (create) {
		struct disk_fake_options disk = {
		    .seed = sim_draw(sim, STREAM_DISK, node->index),
		    .latency_ns = node->disk_ns != 0 ? node->disk_ns : node_disk_ns(sim),
		};
		node->disk = malloc(sizeof(*node->disk));
		check(node->disk != NULL);
		disk_fake_open(node->disk, &disk);
	}
	disk_fake_time(node->disk, sim->now_ns);
	archive.disk = &node->disk->disk;
	archive.owner = (struct journal_owner){
	    .id = DISK_ID,
	    .cluster = p->cluster,
	    .life = 1,
	    .replica = node->identity,
	    .protocol = p->protocol,
	};
	archive.create = create;
	archive.journal_size = plan_journal_size(p, sim->config->protocol.protocol);
	archive.block_size = sim_block_size(sim, archive.message_size_max + PLAN_RECORD_HEAD);
	/* Persistent liars keep the disk's queue full, which must leave buffers for a step. */
	bool obstructed = sim->config->search && sim->liars != 0 && sim->config->draws == DRAWS_NOW;
	bool roomy = sim->around.journal_roomy || obstructed || is_lossless(sim);
	archive.blocks_count = roomy ? PLAN_BLOCKS : DISK_BLOCKS;
	plan_feeds(&archive, sim->config->protocol.protocol, node->pillars_count);
	/* In a fifth of the runs not before the journal is full. */
	uint64_t late = sim_draw(sim, STREAM_DISK + 2, 0) % 5;
	archive.snapshot_after = late == 4 ? UINT64_MAX : (uint64_t)DISK_SNAPSHOT_MIN << late;
	archive.snapshot_after_min = late >= 2 && late < 4 ? DISK_SNAPSHOT_MIN : 0;
	archive.error = error;
	return archive;
}

/* Differs at each start. Where clocks only go forward, they tell a node's lives apart. */
static uint64_t
nonce_draw(const struct sim_node *node)
{
	const struct sim *sim = node->sim;
	return sim->config->drive != NULL ? sim_draw(sim, STREAM_NONCE + node->index, sim->now_ns)
					  : 0;
}

static void
replica_make(struct sim_node *node, bool restarted)
{
	struct sim *sim = node->sim;
	struct protocol_config protocol = sim->plan.protocol;
	protocol.self = node->identity;
	protocol.restarted = restarted;
	protocol.nonce = nonce_draw(node);
	protocol.jitter_seed = sim_draw(sim, STREAM_NONCE + node->index, sim->now_ns);
	struct replica_config config = {
	    .shard = shard_config(node),
	    .executor = sim->plan.executor,
	};
	config.shard.protocol = &protocol;
	config.executor.digester = (struct digester){digest, node};
	config.executor.huge_pages = false;
	config.executor.populate = false;
	sim->observers[node->index] = (struct executor_observer){
	    .context = &sim->oracle.replicas[node->index],
	    .batch = oracle_batch,
	    .checkpoint = oracle_checkpoint,
	    .undone = oracle_undone,
	};
	if (node->correct)
		config.executor.observer = &sim->observers[node->index];
	if (node->pillars_count > 0) {
		links_open(node);
		config.pillars_count = node->pillars_count;
		config.links = node->links;
	}
	char error[ARCHIVE_ERROR_SIZE] = "";
	bool resumed = node->disk != NULL;
	if (sim->options.data != NULL)
		config.archive = node_archive_config(node, error);
	node->replica =
	    sim->spares.replica != NULL ? sim->spares.replica : calloc(1, sizeof(*node->replica));
	sim->spares.replica = NULL;
	check(node->replica != NULL);
	/* What it remembers it executes at once. */
	if (node->correct && resumed)
		oracle_replica_resumed(&sim->oracle, node->index, &node->replica->executor);
	int result = sim->epoch != NULL ? epoch_replica_open(node, &config)
					: replica_open(node->replica, &config);
	if (result != 0 && error[0] != '\0') {
		free(node->replica);
		node->replica = NULL;
		sim_fail(sim, "disk: replica %u does not start: %s", node->index, error);
	}
	check(result == 0);
	units_open(node, &(struct pillar_config){.shard = config.shard, .replica = node->replica});
	invariants_opened(node);
	if (node->correct && sim->epoch != NULL)
		oracle_replica_set(&sim->oracle, node->index, &node->replica->executor);
	if (node->correct && resumed)
		oracle_replica_remembers(&sim->oracle, node->index);
	if (node->correct && (!resumed || node->replica->archive.lost))
		oracle_replica_set(&sim->oracle, node->index, &node->replica->executor);
}

static void
client_make(struct sim_node *node)
{
	struct sim *sim = node->sim;
	uint16_t number = (uint16_t)(node->index - sim->replicas_count);
	struct protocol_config protocol = sim->plan.protocol;
	protocol.self = number;
	protocol.slot_first = (uint16_t)plan_slot_first(&sim->plan, number);
	protocol.slots_count = plan_slots_count(&sim->plan, &sim->options, number);
	protocol.timed = sim->config->timed;
	if (sim->client_result_size_max != 0)
		protocol.result_size_max = sim->client_result_size_max;
	struct client_config config = {.shard = shard_config(node), .workload = node->workload};
	config.shard.protocol = &protocol;
	if (sim->epoch != NULL) {
		epoch_client_open(node, &config.shard);
		return;
	}
	node->client = calloc(1, sizeof(*node->client));
	check(node->client != NULL);
	check(client_open(node->client, &config) == 0);
}

static void
sequencer_make(struct sim_node *node)
{
	const struct sim *sim = node->sim;
	struct protocol_config protocol = sim->plan.protocol;
	struct shard_config config = shard_config(node);
	protocol.self = (uint16_t)(node->identity - sim->clients_count);
	protocol.nonce = nonce_draw(node);
	config.protocol = &protocol;
	node->sequencer = shard_open(&config);
	check(node->sequencer != NULL);
}

static void
node_units_take(struct sim_node *node)
{
	const struct sim *sim = node->sim;
	if (node->identity < sim->replicas_count)
		node->pillars_count = (uint16_t)sim->options.pillars;
	node->units = calloc(1u + node->pillars_count, sizeof(*node->units));
	check(node->units != NULL);
	for (uint16_t i = 0; i <= node->pillars_count; i++) {
		node->units[i].node = node;
		node->units[i].index = i;
	}
}

void
node_open(struct sim *sim, uint16_t index, uint16_t identity, bool restarted)
{
	struct sim_node *node = &sim->nodes[index];
	node->sim = sim;
	node->index = index;
	node->identity = identity;
	bool sequences = identity >= sim->replicas_count + sim->clients_count;
	/* One without a key proves nothing and asks for no proof. */
	bool keyless = sequences && sim_sequencers_keyed(sim) == 0;
	node->crypto = sim_crypto(sim, keyless ? 0 : identity);
	running = node;
	node->correct = !set_has(sim->liars, index);
	if (!restarted)
		node->clock_rate = SIM_RATE_ONE;
	node->up = true;
	if (node->units == NULL)
		node_units_take(node);
	if (identity < sim->replicas_count) {
		node->machine = sim->config->protocol.protocol->replica;
		replica_make(node, restarted);
	} else if (sequences) {
		node->machine = sim->config->protocol.protocol->sequencer;
		sequencer_make(node);
	} else {
		node->machine = sim->config->protocol.protocol->client;
		client_make(node);
	}
	for (uint32_t i = 0; i <= node->pillars_count; i++)
		node->units[i].wake_ns = sim->now_ns;
	node->wake_ns = sim->now_ns;
}

void
node_place(struct sim *sim, uint16_t index, uint16_t identity)
{
	struct sim_node *node = &sim->nodes[index];
	*node = (struct sim_node){.sim = sim, .index = index, .identity = identity, .absent = true};
	node_units_take(node);
	node_wake(node);
}

void
node_enter(struct sim_node *node)
{
	check(node->absent);
	node->absent = false;
	node_open(node->sim, node->index, node->identity, false);
	faults_turn(node->sim);
}

void
node_leave(struct sim_node *node)
{
	check(!node->absent);
	node->absent = true;
	node->up = false;
	node_close(node);
	node_wake(node);
}

/* Every envelope is in the outbox or was given back: else one has leaked. */
static void
envelopes_reclaim(struct sim_unit *unit)
{
	if (unit_shard(unit) == NULL) /* the run failed while the node was opened */
		return;
	struct outbox *out = &unit_shard(unit)->outbox;
	for (uint32_t i = 0; i < out->sends_ready; i++) {
		if (out->sends[i].owner != NULL) /* else the run failed as it was sent */
			envelope_free(unit, out->sends[i].owner);
	}
	out->sends_ready = 0;
}

void
node_close(struct sim_node *node)
{
	if (node->replica == NULL && node->client == NULL && node->sequencer == NULL &&
	    node->caller == NULL)
		return;
	node->former_lives++;
	if (node->sim->config->conditions)
		conditions_collect(node);
	for (uint32_t i = 0; i <= node->pillars_count; i++)
		envelopes_reclaim(&node->units[i]);
	units_close(node);
	if (node->replica != NULL && node->absent)
		epoch_replica_rest(node);
	else if (node->replica != NULL)
		replica_close(node->replica);
	else if (node->caller != NULL)
		caller_rest(node->caller);
	else if (node->client != NULL)
		client_close(node->client);
	else
		shard_close(node->sequencer);
	if (!EXACT && node->sim->epoch == NULL && node->sim->spares.replica == NULL)
		node->sim->spares.replica = node->replica;
	else
		free(node->replica);
	free(node->client);
	node->replica = NULL;
	node->client = NULL;
	node->caller = NULL;
	node->sequencer = NULL;
	node_inbox_clear(node);
	for (uint32_t k = 0; k <= node->pillars_count; k++) {
		struct sim_unit *unit = &node->units[k];
		for (uint32_t i = 0; i < unit->held_count; i++)
			packet_release(unit->held[i]);
		unit->held_count = 0;
		sim_transport_close(unit);
	}
}

void
node_disk_lose(struct sim_node *node)
{
	if (node->disk != NULL)
		disk_fake_close(node->disk);
	free(node->disk);
	node->disk = NULL;
}

void
node_resume(struct sim_node *node)
{
	uint16_t identity = node->identity;
	check(node->disk != NULL);
	/* The disk has read the buffers that are under way. */
	disk_fake_crash(node->disk);
	if (node->correct && node->replica != NULL)
		oracle_replica_unplugged(&node->sim->oracle, node->index);
	node_close(node);
	if (node->damaged)
		disk_damage(node->disk);
	node->unplugged = false;
	node->damaged = false;
	/* Its disk says whether it has lost what others rely on. */
	node_open(node->sim, node->index, identity, false);
}

struct sim_node *
node_running(void)
{
	return running;
}

void
node_forget(const struct sim_node *node)
{
	running = running == node ? NULL : running;
}

uint64_t
node_view(const struct sim_node *node)
{
	uint64_t highest = 0;
	if (node->replica == NULL)
		return 0;
	for (uint32_t i = 0; i < node->sim->options.instances; i++) {
		uint64_t view = node->machine->view(node_machine(node, i));
		highest = view > highest ? view : highest;
	}
	return highest;
}

uint32_t
node_assemblies(const struct sim_node *node)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i <= node->pillars_count; i++) {
		const struct assembler *a = unit_shard(&node->units[i])->assembler;
		if (a == NULL)
			return 0;
		const struct assembler_counters *c = assembler_counters(a);
		sum += c->opened - c->verdicts[ASSEMBLER_COMPLETE] - c->evicted - c->expired;
	}
	return (uint32_t)sum;
}

void *
node_machine(const struct sim_node *node, uint32_t instance)
{
	uint32_t pillars = node->pillars_count;
	if (pillars == 0)
		return node_shard(node)->machines[instance];
	return unit_shard(&node->units[1 + instance % pillars])->machines[instance / pillars];
}

/* ---- Running ---------------------------------------------------------------- */

void
node_inbox_clear(struct sim_node *node)
{
	for (uint32_t i = 0; i <= node->pillars_count; i++) {
		struct sim_unit *unit = &node->units[i];
		for (; unit->inbox_count > 0; unit->inbox_count--) {
			packet_release(unit->inbox[unit->inbox_first]);
			unit->inbox_first = (unit->inbox_first + 1) % SIM_INBOX_MAX;
		}
	}
}

void
node_receive(struct sim_node *node, struct packet *packet)
{
	struct sim_unit *unit = unit_of(node, packet);
	/* A full receive queue loses what comes: as a port does. */
	if (!node->up || unit->inbox_count == SIM_INBOX_MAX) {
		packet_release(packet);
		return;
	}
	uint32_t at = (unit->inbox_first + unit->inbox_count++) % SIM_INBOX_MAX;
	unit->inbox[at] = packet;
	unit->inbox_own[at] = false;
	if (node->paused)
		return;
	uint64_t at_ns =
	    unit->busy_until_ns > node->sim->now_ns ? unit->busy_until_ns : node->sim->now_ns;
	if (at_ns < unit->wake_ns)
		unit->wake_ns = at_ns;
	if (at_ns < node->wake_ns)
		node->wake_ns = at_ns;
}

/* As in lcore/node/node.c, input waits for the executor or, in some runs, for a busy disk. */
static bool
receives(const struct sim_unit *unit)
{
	const struct replica *replica = unit->node->replica;
	if (unit->pillar != NULL)
		return pillar_open_for_more(unit->pillar);
	return replica == NULL || replica_takes_more(replica) || replica->shard->config.paced ||
	       !(preset_is_swarm(unit->node->sim->config->preset) || is_lossless(unit->node->sim));
}

/*
 * A replica polls its disk while it waits. Polls that find nothing would be most of a run's
 * events, so they back off, but never beyond a completed write or a protocol's timer.
 */
static uint64_t
replica_wake_ns(const struct sim_node *node)
{
	const struct sim *sim = node->sim;
	uint64_t at_ns = node_clock_at(node, replica_deadline(node->replica));
	if (!sim->around.polls_back_off || node->disk == NULL || node->idle_count == 0)
		return at_ns;
	bool sparse = sim->config->search && node->idle_count < POLL_DOUBLINGS_SEARCH;
	uint64_t poll_ns = sim->now_ns + ((uint64_t)POLL_NS << (sparse ? POLL_DOUBLINGS_SEARCH
								       : node->idle_count));
	uint64_t timer_ns = node_clock_at(node, shard_deadline(node->replica->shard));
	uint64_t write_ns = disk_fake_deadline(node->disk);
	if (timer_ns > sim->now_ns && timer_ns < poll_ns)
		poll_ns = timer_ns;
	if (write_ns < poll_ns)
		poll_ns = write_ns;
	return poll_ns > at_ns ? poll_ns : at_ns;
}

static uint64_t
unit_deadline(const struct sim_unit *unit)
{
	const struct sim_node *node = unit->node;
	struct sim *sim = node->sim;
	uint64_t at_ns;
	if (unit->pillar != NULL)
		return node_clock_at(node, pillar_deadline(unit->pillar));
	if (node->replica != NULL)
		return replica_wake_ns(node);
	if (node->sequencer != NULL)
		return node_clock_at(node, shard_deadline(node->sequencer));
	if (node->caller != NULL)
		return epoch_client_deadline(node);
	at_ns = node_clock_at(node, client_deadline(node->client));
	if (node->client->phase == CLIENT_IDLE && node->client->idle_count > 0) {
		uint64_t next_ns = sim_allowed_next_ns(sim);
		at_ns = next_ns < at_ns ? next_ns : at_ns;
	}
	return at_ns;
}

void
unit_wake(struct sim_unit *unit)
{
	struct sim_node *node = unit->node;
	uint64_t at_ns = FAULT_NEVER;
	if (!node->up || node->paused) {
		unit->wake_ns = FAULT_NEVER;
	} else {
		at_ns = unit->inbox_count > 0 && receives(unit) ? node->sim->now_ns
								: unit_deadline(unit);
		if (unit->port != NULL) {
			uint64_t due_ns = sim_transport_deadline(unit, receives(unit));
			at_ns = due_ns < at_ns ? due_ns : at_ns;
		}
		if (node->pillars_count > 0) {
			uint64_t news_ns = unit_news_ns(unit);
			at_ns = news_ns < at_ns ? news_ns : at_ns;
		}
		unit->wake_ns = at_ns > unit->busy_until_ns ? at_ns : unit->busy_until_ns;
	}
	node->wake_ns = node->units[0].wake_ns;
	for (uint32_t i = 1; i <= node->pillars_count; i++) {
		uint64_t other_ns = node->units[i].wake_ns;
		node->wake_ns = other_ns < node->wake_ns ? other_ns : node->wake_ns;
	}
}

void
node_wake(struct sim_node *node)
{
	for (uint32_t i = 0; i <= node->pillars_count; i++)
		unit_wake(&node->units[i]);
}

/* What the protocol itself calls so; it is asked rarely enough to cost nothing. */
static uint64_t
counted(const struct sim_unit *unit, const char *name)
{
	const struct sim_node *node = unit->node;
	struct shard *s = unit_shard(unit);
	uint64_t sum = 0;
	if (node->machine->figures == NULL || unit->bursts % VIOLATIONS_EVERY != 0)
		return 0;
	for (uint32_t i = 0; i < s->config.machines_count; i++) {
		struct figures figures = {.count = 0};
		node->machine->figures(s->machines[i], &figures);
		for (uint32_t j = 0; j < figures.count; j++) {
			if (strcmp(figures.list[j].name, name) == 0)
				sum += figures.list[j].value;
		}
	}
	return sum;
}

/* The engine's own invariants, after every burst. */
static void
unit_audit(struct sim_unit *unit)
{
	struct sim_node *node = unit->node;
	struct shard *s = unit_shard(unit);
	/* Runs that go on and on, to measure the speed, are spared some. */
	uint64_t every =
	    unit->bursts < AUDITED_BURSTS ? node->sim->config->audit_every : AUDIT_EVERY;
	bool audited = every <= 1 || (unit->bursts + node->sim->config->seed) % every == 0;
	for (uint32_t i = 0; audited && i < s->config.machines_count; i++)
		node->machine->audit(s->machines[i]);
	if (s->overdrawn)
		sim_fail(node->sim, "memory: node %u exceeds large_per_step", node->index);
	int64_t known = s->outbox.sends_ready;
	if (node->disk != NULL)
		known += unit->pillar != NULL ? unit->pillar->durable.count
					      : node->replica->archive.durable.count;
	if (unit->envelopes_out != known)
		sim_fail(node->sim, "memory: node %u lost %ld envelopes", node->index,
		    (long)(unit->envelopes_out - known));
	if (node->client != NULL && node->correct && node->client->counters.wrong > 0)
		sim_fail(node->sim, "answers: client node %u took a wrong answer%s%s", node->index,
		    workload_own_fault() != NULL ? ": " : "",
		    workload_own_fault() != NULL ? workload_own_fault() : "");
	/* Liars are too few for that. */
	if (node->correct && counted(unit, "safety_faults") > 0)
		sim_fail(node->sim, "agreement: replica %u sees that it was broken", node->index);
	if (node->sim->disturbed)
		return;
	uint64_t bad = s->counters.drops[SHARD_DROP_PROOF] + s->counters.drops[SHARD_DROP_INSTANCE];
	for (uint32_t i = 0; i < PARSE_ERRORS_COUNT; i++)
		bad += s->counters.drops[SHARD_DROP_PARSE + i];
	if (bad > 0 || counted(unit, "violations") > 0)
		sim_fail(node->sim, "node %u counts a correct node's message as a violation",
		    node->index);
}

/* Takes a burst out of the inbox. */
static uint32_t
unit_take(struct sim_unit *unit, struct datagram *list)
{
	if (unit->port != NULL)
		return sim_transport_receive(unit, list, receives(unit) ? SHARD_BURST_MAX : 0);
	uint32_t count = unit->inbox_count < SHARD_BURST_MAX ? unit->inbox_count : SHARD_BURST_MAX;
	if (!receives(unit))
		count = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct packet *p = unit->inbox[unit->inbox_first];
		bool own = unit->inbox_own[unit->inbox_first];
		unit->inbox_first = (unit->inbox_first + 1) % SIM_INBOX_MAX;
		unit->held[i] = p;
		list[i] = (struct datagram){.data = p->data, .size = p->size, .own = own};
	}
	unit->inbox_count -= count;
	unit->held_count = count;
	return count;
}

static uint32_t
unit_burst(struct sim_unit *unit, const struct datagram *list, uint32_t count)
{
	struct sim_node *node = unit->node;
	struct sim *sim = node->sim;
	unit_shard(unit)->wall_us = node_wall_us(node);
	if (node->disk != NULL)
		disk_fake_time(node->disk, sim->now_ns);
	if (unit->pillar != NULL)
		return pillar_run(unit->pillar, node_clock(node), list, count);
	if (node->replica != NULL)
		return replica_run(node->replica, node_clock(node), list, count);
	if (node->sequencer != NULL)
		return shard_run(node->sequencer, node_clock(node), list, count);
	if (node->caller != NULL)
		return epoch_client_run(node, list, count);
	bool asks = sim->oracle.asked < sim_allowed(sim);
	client_phase_set(node->client, asks ? CLIENT_MEASURE : CLIENT_IDLE, node_clock(node));
	return client_run(node->client, node_clock(node), list, count);
}

/* Changes whenever a write is submitted or completes: each has a due time of its own. */
static uint64_t
node_disk_events(const struct sim_node *node)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; node->disk != NULL && i < node->disk->writes_count; i++)
		sum += node->disk->writes[i].due_ns;
	return sum;
}

void
node_run(struct sim_node *node)
{
	struct sim *sim = node->sim;
	struct datagram list[SHARD_BURST_MAX];
	struct sim_unit *unit = &node->units[0];
	while (unit->wake_ns != node->wake_ns)
		unit++;
	uint32_t count = unit_take(unit, list);
	node->roused = lie_is_roused(node, list, count);
	running = node;
	uint64_t disk_events = node_disk_events(node);
	uint32_t steps = unit_burst(unit, list, count);
	if (unit->port != NULL)
		sim_transport_finish(unit);
	node->wrote = node_disk_events(node) != disk_events;
	if (steps > 0 || node->wrote)
		node->idle_count = 0;
	else if (node->idle_count < POLL_DOUBLINGS_MAX)
		node->idle_count++;
	if (steps == 0 && node->disk != NULL && node->correct) {
		const struct journal *journal = node->replica->archive.journal;
		/* After a failure it executes what its journal no longer takes, and tells nobody.
		 */
		if (!node->replica->archive.durable.failed &&
		    journal_durable(journal) == journal_last(journal))
			oracle_synced(&sim->oracle, node->index);
	}
	unit->bursts++;
	unit_audit(unit);
	for (uint32_t i = 0; i < count; i++) {
		if (set_has(sim->liars, node->index))
			lie_remember(node, unit->held[i]);
		packet_release(unit->held[i]);
	}
	unit->held_count = 0;
	sim_note(sim, (uint64_t)steps << 32 | (uint64_t)unit->index << 16 | (uint64_t)count << 8 |
			  node->index);
	unit->busy_until_ns =
	    sim->now_ns + sim->around.service_ns + sim->around.service_ns / 10 * count;
	unit_wake_after_burst(unit);
}
