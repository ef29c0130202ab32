/* SPDX-License-Identifier: Apache-2.0 */
/* See client.h. One core. */
#include "engine/node/client.h"

#include <errno.h>
#include <stdlib.h>

#include "config/limits.h"
#include "engine/base/phases.h"
#include "protocols/common/numbers.h"

enum {
	WINDOW_RANGE = 16, /* the largest window, by the smallest */
	FAR_NS = 1000000,  /* from this round trip on, a path is long */
	FAR_WINDOW_FACTOR = 32,
	FAR_TRIPS = 6, /* more than any mode takes without a queue */
};

static void drain(void *owner);

static uint32_t
op_stride(const struct client_config *config)
{
	return (workload_op_size_max(config->workload) + 63u) & ~63u;
}

uint64_t
client_memory(const struct client_config *config)
{
	uint64_t slot_size = sizeof(uint32_t) + sizeof(struct client_slot) + op_stride(config);
	return sizeof(struct client) + shard_memory(&config->shard) +
	       slot_size * config->shard.protocol->slots_count;
}

/* The latency up to which the window grows on long paths. */
static double
far_target_ns(const struct client *c)
{
	const struct timing *timing = &c->shard->distance.timing;
	return (double)max_u64(timing->retry_ns / 2 * 3, FAR_TRIPS * timing->round_trip_ns);
}

/* Packs are for high loads, at which all slots may be needed. */
static uint32_t
far_size_max(const struct client *c)
{
	uint64_t each = c->head_size + max_u32(c->op_stride, c->answer_size);
	uint64_t size = max_u64((uint64_t)FAR_WINDOW_FACTOR * c->window_size_max,
	    c->pack > 1 ? each * c->slots_count : 0);
	return (uint32_t)min_u64(size, LIMIT_PACKED_SIZE);
}

/* An open loop that the replicas can serve never meets the window. */
static uint32_t
far_window_first(const struct client *c, double rate)
{
	uint32_t each = c->head_size + max_u32(c->op_stride, c->answer_size);
	double size = rate * each * far_target_ns(c) / 1e9;
	uint32_t most = c->far_size_max;
	return size < most ? max_u32((uint32_t)size, c->window_size_max / 2) : most;
}

/*
 * The instances of an open loop take turns. With a single stack, those that were the last to
 * answer a backlog would get all later operations, and wait for the empty batches of the others.
 */
static inline void
idle_push(struct client *c, uint32_t index)
{
	if (c->stacks_count == 0) {
		c->idle[c->idle_count++] = index;
		return;
	}
	uint32_t stack = index % c->stacks_count;
	c->slots[index].next = c->stack_tops[stack];
	c->stack_tops[stack] = index + 1;
	if (c->idle_count++ == 0)
		c->stack_turn = stack;
}

int
client_open(struct client *c, const struct client_config *config)
{
	*c = (struct client){0};
	histogram_init(&c->latency);
	c->workload = config->workload;
	c->slot_first = config->shard.protocol->slot_first;
	c->slots_count = config->shard.protocol->slots_count;
	c->pack = max_u32(c->workload->pack, 1);
	c->interval_ns = config->rate > 0 ? 1e9 * c->pack / config->rate : 0;
	c->op_stride = op_stride(config);
	c->idle = calloc(c->slots_count, sizeof(*c->idle));
	c->slots = calloc(c->slots_count, sizeof(*c->slots));
	c->ops = calloc((size_t)c->slots_count, c->op_stride > 0 ? c->op_stride : 1);
	struct shard_config shard = config->shard;
	shard.drain = drain;
	shard.owner = c;
	shard.machines_count = 1;
	c->shard = shard_open(&shard);
	if (c->idle == NULL || c->slots == NULL || c->ops == NULL || c->shard == NULL) {
		client_close(c);
		return -ENOMEM;
	}
	c->ramps = config->shard.protocol->sequencers_count > 0 &&
		   config->shard.protocol->round_trip_ns != 0;
	c->paced = config->window_count != 0 && shard.paced;
	c->window_count = config->window_count;
	c->window_size_max = config->window_size;
	c->far = shard.protocol->round_trip_ns >= FAR_NS;
	c->window_size = config->window_size / WINDOW_RANGE;
	c->head_size = (uint32_t)sizeof(struct message_header) +
		       proof_size(shard.protocol->request_proof, shard.protocol->replicas_count);
	c->answer_size = c->workload->result_size_max;
	c->far_size_max = far_size_max(c);
	if (c->far)
		c->window_size = far_window_first(c, config->rate / c->pack);
	c->patience.retry_ns = shard.protocol->retry_ns;
	if (c->interval_ns > 0 && shard.protocol->instances_count > 1)
		c->stacks_count = shard.protocol->instances_count;
	for (uint32_t i = c->slots_count; i > 0; i--)
		idle_push(c, i - 1);
	return 0;
}

void
client_close(struct client *c)
{
	shard_close(c->shard);
	free(c->idle);
	free(c->slots);
	free(c->ops);
	*c = (struct client){0};
}

void
client_phase_set(struct client *c, enum client_phase phase, uint64_t now_ns)
{
	bool running = c->phase == CLIENT_WARM || c->phase == CLIENT_MEASURE;
	if (!running) {
		c->next_start_ns = (double)now_ns;
		c->running_ns = now_ns;
	}
	c->phase = phase;
}

/* False: the operation goes on with another request. */
static bool
answer_judge(struct client *c, const struct completion *done)
{
	if (done->lost) {
		c->counters.lost++;
		return true;
	}
	switch (workload_check(c->workload, done->slot, done->data, done->size)) {
	case WORKLOAD_RIGHT:
		break;
	case WORKLOAD_WRONG:
		c->counters.wrong++;
		break;
	case WORKLOAD_REFUSED:
		c->counters.refused++;
		break;
	case WORKLOAD_NOT_FOUND:
		c->counters.not_found++;
		break;
	case WORKLOAD_GOES_ON:
		return false;
	}
	return true;
}

/* A queue that outlasts the timers of clients and replicas would set off repair. */
static void
window_adapt(struct client *c, uint64_t round_ns)
{
	if (round_ns > 2 * c->patience.retry_ns &&
	    c->window_size > c->window_size_max / WINDOW_RANGE)
		c->window_size /= 2;
	else if (round_ns < c->patience.retry_ns && c->window_size <= c->window_size_max / 2)
		c->window_size *= 2;
}

/* On long paths most of the window is on the wire. It is what gets answered within the timers. */
static void
window_adapt_far(struct client *c, uint64_t round_ns)
{
	double size = (double)c->answered_size * far_target_ns(c) / (double)(round_ns + 1);
	uint32_t least = max_u32(c->window_size / 2, c->window_size_max / WINDOW_RANGE);
	uint32_t most = (uint32_t)min_u64(4ULL * c->window_size, c->far_size_max);
	c->window_size = size < most ? max_u32((uint32_t)size, least) : most;
	c->answered_size = 0;
}

/*
 * The oldest operations are those of the round before. While they are being answered, the queue
 * moves; one that is lost keeps its round from ending.
 */
static inline void
round_advance(struct client *c, const struct client_slot *slot)
{
	uint64_t now_ns = c->shard->now_ns;
	if (slot->round == c->round && c->elder_count > 0)
		return;
	patience_renew(&c->patience, now_ns);
	if (c->elder_count > 1) {
		c->elder_count--;
		return;
	}
	if (c->far)
		window_adapt_far(c, now_ns - c->round_ns);
	else
		window_adapt(c, patience_sample(&c->patience, now_ns - c->round_ns));
	c->round_ns = now_ns;
	c->round = !c->round;
	c->elder_count = c->slots_count - c->idle_count - 1;
}

static inline void
window_leave(struct client *c, struct client_slot *slot, uint32_t answer_size)
{
	c->answered_size += slot->size;
	round_advance(c, slot);
	slot->started_ns = c->shard->now_ns;
	c->outstanding_size -= slot->size;
	c->answer_size = answer_size;
}

/* The clients of a closed loop take turns in the window. */
static inline void
idle_put(struct client *c, uint32_t index)
{
	if (!c->paced || c->interval_ns > 0) {
		idle_push(c, index);
		return;
	}
	*(c->queue_count++ == 0 ? &c->queue_first : &c->slots[c->queue_last].next) = index;
	c->queue_last = index;
	c->idle_count++;
}

static inline uint32_t
idle_next(const struct client *c)
{
	if (c->stacks_count > 0)
		return c->stack_tops[c->stack_turn] - 1;
	uint32_t stacked = c->idle_count - c->queue_count;
	return stacked > 0 ? c->idle[stacked - 1] : c->queue_first;
}

static inline void
idle_take(struct client *c)
{
	if (c->stacks_count > 0) {
		c->stack_tops[c->stack_turn] = c->slots[idle_next(c)].next;
		do
			c->stack_turn = (c->stack_turn + 1) % c->stacks_count;
		while (c->idle_count > 1 && c->stack_tops[c->stack_turn] == 0);
	}
	if (c->idle_count-- > c->queue_count)
		return;
	c->queue_first = c->slots[c->queue_first].next;
	c->queue_count--;
}

/* Takes the answers out of the outbox. */
static void
drain(void *owner)
{
	struct client *c = owner;
	struct outbox *out = &c->shard->outbox;
	enum phase before = phase_enter(PHASE_CLIENT);
	for (uint32_t i = 0; i < out->completions_count; i++) {
		const struct completion *done = &out->completions[i];
		uint32_t index = done->slot - c->slot_first;
		struct client_slot *slot = &c->slots[index];
		if (!answer_judge(c, done)) {
			slot->half = true;
			c->idle[c->slots_count - ++c->halves_count] = index;
			continue;
		}
		c->counters.completed += c->pack;
		c->counters.loaded += slot->loading;
		if (c->phase == CLIENT_MEASURE) {
			c->counters.measured += c->pack;
			histogram_record_many(
			    &c->latency, c->shard->now_ns - slot->started_ns, c->pack);
		}
		check(c->idle_count < c->slots_count);
		if (c->paced)
			window_leave(c, slot, done->size);
		idle_put(c, index);
	}
	out->completions_count = 0;
	phase_enter(before);
}

/*
 * Is a slot free to start one? Replicas drop what a sequencer numbers before they know its session.
 * On a long path that could be a request of every slot, so the load starts slowly there.
 */
static inline bool
slot_is_free(const struct client *c)
{
	enum { FIRST = 64, PER_ANSWER = 4 };
	uint64_t open = c->slots_count - c->idle_count;
	if (c->paced && (open >= c->window_count || c->outstanding_size > c->window_size))
		return false;
	return c->idle_count > 0 &&
	       (!c->ramps || open < FIRST + PER_ANSWER * c->counters.completed / c->pack);
}

/* May an operation start now? Takes its place in the open loop's schedule. */
static bool
start_due(struct client *c, uint64_t *started_ns)
{
	*started_ns = c->shard->now_ns;
	switch (c->phase) {
	case CLIENT_IDLE:
		return false;
	case CLIENT_LOAD:
		return !c->load_done;
	case CLIENT_WARM:
	case CLIENT_MEASURE:
		break;
	}
	if (c->interval_ns <= 0) {
		if (c->paced) {
			uint64_t ready_ns = c->slots[idle_next(c)].started_ns;
			*started_ns = ready_ns > c->running_ns ? ready_ns : c->running_ns;
		}
		return true;
	}
	uint64_t next_ns = (uint64_t)c->next_start_ns; /* whole, as client_deadline() has it */
	if (next_ns > c->shard->now_ns)
		return false;
	*started_ns = next_ns;
	c->next_start_ns += c->interval_ns;
	return true;
}

/* Gives a slot's request to its machine. */
static void
submit(struct client *c, uint32_t index, const struct workload_op *op)
{
	struct event event = {
	    .type = EVENT_SUBMIT,
	    .now_ns = c->shard->now_ns,
	    .submit =
		{
		    .op = op->data,
		    .op_size = op->size,
		    .slot = (uint16_t)(c->slot_first + index),
		    .read_only = op->read_only,
		},
	};
	shard_step(c->shard, 0, &event);
}

/* Second requests: whatever the phase and the rate, what has begun is finished. */
static uint32_t
halves_finish(struct client *c)
{
	uint32_t finished = 0;
	for (; c->halves_count > 0 && shard_room(c->shard, 0); finished++) {
		uint32_t index = c->idle[c->slots_count - c->halves_count--];
		struct workload_op op = {
		    .data = c->ops + (size_t)index * c->op_stride,
		    .capacity = c->op_stride,
		};
		workload_next(c->workload, c->slot_first + index, &op);
		c->slots[index].half = false;
		submit(c, index, &op);
	}
	return finished;
}

/* Large requests must not wait for buffers: fewer would be outstanding than there are slots. */
static inline bool
room_for_request(struct client *c)
{
	return shard_has_room(c->shard, 1, 0) || shard_room_early(c->shard);
}

/* Asks for as many operations as are due and there is room for. */
static uint32_t
operations_start(struct client *c)
{
	uint32_t started = halves_finish(c);
	uint64_t started_ns;
	if (client_quiet(c)) {
		c->round_ns = c->shard->now_ns;
		patience_renew(&c->patience, c->round_ns);
	}
	while (slot_is_free(c) && room_for_request(c) && start_due(c, &started_ns)) {
		uint32_t index = idle_next(c);
		uint16_t slot = (uint16_t)(c->slot_first + index);
		struct workload_op op = {
		    .data = c->ops + (size_t)index * c->op_stride,
		    .capacity = c->op_stride,
		};
		bool loading = c->phase == CLIENT_LOAD;
		if (!loading)
			workload_next(c->workload, slot, &op);
		else if (!workload_load_next(c->workload, slot, &op)) {
			c->load_done = true;
			break;
		}
		if (__builtin_expect(op.substituted, 0))
			c->counters.substituted += c->phase == CLIENT_MEASURE;
		idle_take(c);
		c->slots[index] = (struct client_slot){
		    .started_ns = started_ns, .loading = loading, .round = c->round};
		if (c->paced) {
			uint32_t size = op.size > c->answer_size ? op.size : c->answer_size;
			c->outstanding_size += c->slots[index].size = c->head_size + size;
		}
		submit(c, index, &op);
		started++;
	}
	if (c->idle_count > 0 && !slot_is_free(c))
		c->counters.held += (uint64_t)started * c->pack;
	return started;
}

uint32_t
client_run(struct client *c, uint64_t now_ns, const struct datagram *list, uint32_t count)
{
	if (c->paced && !c->far)
		c->shard->timers_from_ns = patience_end_ns(&c->patience, c->shard, now_ns, 0);
	uint32_t steps = shard_run(c->shard, now_ns, list, count);
	phase_enter(PHASE_CLIENT);
	uint32_t started = operations_start(c);
	if (started > 0)
		shard_flush(c->shard);
	return steps + started;
}

uint64_t
client_deadline(const struct client *c)
{
	uint64_t at_ns = shard_deadline(c->shard);
	bool loading = c->phase == CLIENT_LOAD && !c->load_done;
	bool running = c->phase == CLIENT_WARM || c->phase == CLIENT_MEASURE;
	if (c->halves_count > 0)
		return c->shard->now_ns;
	if (!slot_is_free(c) || (!loading && !running))
		return at_ns;
	bool timed = running && c->interval_ns > 0;
	uint64_t next_ns = timed ? (uint64_t)c->next_start_ns : c->shard->now_ns;
	return next_ns < at_ns ? next_ns : at_ns;
}
