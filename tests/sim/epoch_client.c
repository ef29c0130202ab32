/* SPDX-License-Identifier: Apache-2.0 */
/* Callers that outlast epochs: their load, STOP and FINAL. See epochs.h. One thread. */
#include <inttypes.h>
#include <stdlib.h>

#include "epochs_inner.h"

enum {
	STOP_FORGED = STOPS_VALID, /* proposals that must be refused */
	STOP_OUTDATED,
	VALUE_SIZE = 64,
	RESULT_SIZE = 1024,
};

#define TOKEN_SYSTEM UINT64_MAX

static uint16_t
seat_of(const struct client_host *c)
{
	return (uint16_t)(c - world.clients);
}

static struct sim_node *
node_of(const struct client_host *c)
{
	struct sim *sim = &c->epoch->sim;
	return &sim->nodes[sim->replicas_count + seat_of(c)];
}

static struct client_host *
client_of(const struct sim_node *node)
{
	return &world.clients[node->index - node->sim->replicas_count];
}

static void
client_stir(struct client_host *c)
{
	c->stirred = true;
	node_wake(node_of(c));
}

/* ---- System operations ------------------------------------------------------------ */

static uint64_t
signature_of(const struct epoch_op *op)
{
	return random_mix(op->epoch) ^ packet_hash(op->next32, DIGEST_SIZE);
}

bool
stop_is_signed(void *context, const struct epoch_op *op)
{
	uint64_t signature = signature_of(op);
	(void)context;
	return memcmp(op->sig64, &signature, sizeof(signature)) == 0;
}

/* The first byte of a hash is the number of its proposal. */
static struct epoch_op
stop_make(uint64_t epoch, uint32_t proposal)
{
	struct epoch_op op = {
	    .kind = EPOCH_OP_STOP,
	    .epoch = epoch - (proposal == STOP_OUTDATED),
	    .next32 = {(uint8_t)proposal, (uint8_t)epoch},
	};
	uint64_t signature = signature_of(&op) + (proposal == STOP_FORGED);
	memcpy(op.sig64, &signature, sizeof(signature));
	return op;
}

void
clients_stop(void)
{
	for (uint32_t proposal = 0; proposal <= STOP_OUTDATED; proposal++) {
		struct client_host *c =
		    &world.clients[random_below(&world.random, world.seats_count)];
		if (proposal > 0 && !world_chance(3))
			continue;
		/* The administrator finds a client that is up to date. */
		if (c->epoch != epoch_newest())
			c->move_ns = world.now_ns;
		(void)clients_move();
		c->stops |= 1u << proposal;
		client_stir(c);
	}
}

void
clients_ask_final(const struct epoch *e)
{
	for (struct client_host *c = world.clients; c < world.clients + world.seats_count; c++) {
		if (c->epoch != e)
			continue;
		c->final_ns = world.now_ns;
		client_stir(c);
	}
}

static void
system_ask(struct client_host *c)
{
	struct epoch_op op = {.kind = EPOCH_OP_FINAL};
	uint32_t stop = c->stops != 0 ? 32 - (uint32_t)__builtin_clz(c->stops) : 0;
	if (stop != 0)
		op = stop_make(c->epoch->opening.epoch, stop - 1);
	if ((stop == 0 && c->final_ns > world.now_ns) ||
	    !caller_ask_system(&c->caller, TOKEN_SYSTEM, &op))
		return;
	c->stop_asked = stop;
	c->stops &= ~(1u << stop >> 1);
	trace_note(
	    &c->epoch->sim, "client node %u asks for %s", seat_of(c), stop ? "STOP" : "FINAL");
}

static void
system_answered(struct client_host *c, const struct caller_answer *answer)
{
	struct epoch *e = c->epoch;
	struct epoch_reply reply = {0};
	if (answer->size == sizeof(reply))
		memcpy(&reply, answer->data, sizeof(reply));
	bool stopped = reply.verdict == EPOCH_STOPPED && reply.next32[0] < STOPS_VALID;
	bool running = reply.verdict == EPOCH_RUNNING && c->stop_asked == 0;
	bool refused = reply.verdict == EPOCH_REFUSED && c->stop_asked > STOPS_VALID;
	if (!(stopped || running || refused) || reply.epoch != e->opening.epoch)
		sim_fail(world.root, "answers: a system operation has verdict %u in epoch %" PRIu64,
		    reply.verdict, reply.epoch);
	if (running)
		c->final_ns = world.now_ns + e->sim.options.retry_ns;
	if (!stopped)
		return;
	if (c->stop_asked != 0 && c->stop_asked <= STOPS_VALID)
		world_count(EPOCHS_STOPS_OUTRUN, reply.next32[0] != c->stop_asked - 1);
	/* Half of the time nobody is there to take STOP's own answer. */
	c->final_ns = c->stop_asked != 0 && world_chance(2) ? world.now_ns : FAULT_NEVER;
	if (c->final_ns == FAULT_NEVER)
		epoch_certify(e, &reply);
}

/* ---- Load ------------------------------------------------------------------------- */

static void
answered(void *owner, const struct caller_answer *answer)
{
	struct client_host *c = owner;
	if (answer->token == TOKEN_SYSTEM) {
		system_answered(c, answer);
		return;
	}
	struct thread *t = &c->threads[answer->token];
	check(t->waits);
	t->waits = false;
	record_answered(t->record, answer);
	(void)workload_check(c->workload, c->workload->slot_first + (uint32_t)answer->token,
	    answer->data, answer->size);
}

static uint32_t
operations_ask(struct client_host *c)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i + 1 < world.seat_slots && c->allowance > 0; i++) {
		struct thread *t = &c->threads[i];
		if (t->waits)
			continue;
		if (!t->prepared)
			workload_next(c->workload, c->workload->slot_first + i, &t->op);
		t->waits = caller_ask(&c->caller, i, t->op.data, t->op.size, t->op.read_only);
		t->prepared = !t->waits;
		if (!t->waits)
			break;
		t->record = record_asked(seat_of(c), i, &t->op);
		c->allowance--;
		count++;
	}
	return count;
}

uint32_t
epoch_client_run(struct sim_node *node, const struct datagram *list, uint32_t count)
{
	struct client_host *c = client_of(node);
	uint32_t steps = caller_run(&c->caller, node_clock(node), list, count);
	c->stirred = false;
	system_ask(c);
	steps += operations_ask(c);
	caller_flush(&c->caller);
	return steps;
}

uint64_t
epoch_client_deadline(const struct sim_node *node)
{
	const struct client_host *c = client_of(node);
	uint64_t at_ns = node_clock_at(node, caller_deadline(&c->caller));
	if (!c->caller.system_asked && c->final_ns < at_ns)
		at_ns = c->final_ns;
	return c->stirred || at_ns < world.now_ns ? world.now_ns : at_ns;
}

void
clients_allow(uint32_t count, bool each)
{
	uint64_t one = random_below(&world.random, world.seats_count);
	for (struct client_host *c = world.clients; c < world.clients + world.seats_count; c++) {
		if (!each && seat_of(c) != one)
			continue;
		c->allowance += count;
		client_stir(c);
	}
}

bool
clients_are_quiet(void)
{
	for (uint16_t i = 0; i < world.seats_count; i++) {
		if (world.clients[i].allowance > 0 || world.clients[i].epoch != epoch_newest())
			return false;
	}
	return world.answered == world.asked;
}

/* ---- From epoch to epoch ------------------------------------------------------------ */

void
epoch_client_open(struct sim_node *node, const struct shard_config *shard)
{
	struct client_host *c = client_of(node);
	const struct caller_config config = {
	    .shard = *shard, .answered = answered, .owner = c, .system = true};
	node->caller = &c->caller;
	if (c->caller.slots == NULL)
		check(caller_open(&c->caller, &config) == 0);
	else
		check(caller_resume(&c->caller, shard) == 0);
}

static void
client_enter(struct client_host *c, struct epoch *e)
{
	if (c->epoch != NULL) {
		world_count(EPOCHS_CARRIED, c->caller.slots_count - 1 - c->caller.idle_count);
		node_leave(node_of(c));
	}
	c->epoch = e;
	c->move_ns = FAULT_NEVER;
	c->stops = 0;
	c->final_ns = e->stop_seen ? world.now_ns : FAULT_NEVER;
	c->stirred = true;
	node_enter(node_of(c));
}

uint64_t
clients_move(void)
{
	uint64_t next_ns = FAULT_NEVER;
	for (struct client_host *c = world.clients; c < world.clients + world.seats_count; c++) {
		if (c->epoch != NULL && c->epoch != epoch_newest() && c->move_ns == FAULT_NEVER)
			c->move_ns = epoch_news_ns(c->epoch);
		if (c->move_ns <= world.now_ns)
			client_enter(c, epoch_newest());
		next_ns = c->move_ns < next_ns ? c->move_ns : next_ns;
	}
	return next_ns;
}

void
clients_open(void)
{
	struct mix_config mix = {
	    .seed = world.root->config->seed,
	    .slots_count = world.seat_slots,
	    .keys_count = 2 + (uint32_t)random_below(&world.random, 8),
	    .value_size_max = VALUE_SIZE,
	    .result_size_max = RESULT_SIZE,
	};
	for (struct client_host *c = world.clients; c < world.clients + world.seats_count; c++) {
		mix.slot_first = (uint16_t)(seat_of(c) * world.seat_slots);
		c->workload = mix_open(&mix);
		for (struct thread *t = c->threads; t < c->threads + world.seat_slots; t++) {
			t->op.capacity = workload_op_size_max(c->workload);
			t->op.data = malloc(t->op.capacity);
			check(t->op.data != NULL);
		}
	}
}

void
clients_close(void)
{
	for (struct client_host *c = world.clients; c < world.clients + world.seats_count; c++) {
		caller_close(&c->caller);
		workload_close(c->workload);
		for (uint32_t i = 0; i < world.seat_slots; i++)
			free(c->threads[i].op.data);
	}
}
