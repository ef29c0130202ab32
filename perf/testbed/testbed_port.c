/* SPDX-License-Identifier: Apache-2.0 */
/* How frames and parcels travel between tasks: lcore/net/endpoint.c in virtual time. */
#include <string.h>

#include "perf/testbed/testbed.h"

enum {
	LINE_SIZE = 64,
	FRAME_OVERHEAD_SIZE = 2 * LINE_SIZE, /* the packet buffer's header, and the network's */
	/* Sharing a frame's body takes a search and one more copy, so it must save enough. */
	SHARED_SIZE_MIN = 512,
	SHARED_REPLICAS_MIN = 8,
};

static struct testbed_frame *
frame_make(const struct testbed_task *task, const struct transport_datagram *d)
{
	uint32_t size = d->head_size + d->body_size;
	struct testbed_frame *frame = slabs_take(&task->bed->slabs, sizeof(*frame) + size);
	*frame = (struct testbed_frame){
	    .holders = 1,
	    .size = size,
	    .origin = task->core,
	    .touched_size = task->core->touched_size,
	};
	memcpy(frame->data, d->head, d->head_size);
	memcpy(frame->data + d->head_size, d->body, d->body_size);
	return frame;
}

static struct testbed_frame *
frame_copy(const struct testbed_task *task, const void *data, uint32_t size)
{
	return frame_make(
	    task, &(struct transport_datagram){.head_size = size, .head = data, .body = data});
}

/* Packets of one broadcast differ only in their heads. */
static struct testbed_frame *
frame_share(const struct testbed_task *task, const struct transport_datagram *d)
{
	struct testbed_frame *frame = frame_copy(task, d->head, d->head_size);
	frame->body = payloads_take(
	    &task->bed->payloads, &(struct sharing_parts){d->body, d->body, 0, d->body_size});
	frame->body_size = d->body_size;
	frame->size += d->body_size;
	return frame;
}

/* A copy with all bytes in `data`. */
static struct testbed_frame *
frame_join(const struct testbed_task *task, const struct testbed_frame *frame)
{
	const struct transport_datagram parts = {
	    .head_size = frame->size - frame->body_size,
	    .body_size = frame->body_size,
	    .head = frame->data,
	    .body = frame->body != NULL ? frame->body : frame->data,
	};
	struct testbed_frame *copy = frame_make(task, &parts);
	copy->origin = frame->origin;
	copy->touched_size = frame->touched_size;
	copy->arrived_ns = frame->arrived_ns;
	return copy;
}

void
testbed_port_release(struct testbed *bed, struct testbed_frame *frame)
{
	check(frame->holders > 0);
	if (--frame->holders > 0)
		return;
	if (frame->body != NULL)
		payloads_release(&bed->payloads, frame->body);
	slabs_give(&bed->slabs, frame, sizeof(*frame) + frame->size - frame->body_size);
}

/* Takes over one hold of the frame. */
static bool
queue_push(struct testbed *bed, struct testbed_queue *q, struct testbed_frame *frame)
{
	if (q->count == q->capacity) {
		bed->dropped++;
		testbed_port_release(bed, frame);
		return false;
	}
	q->frames[(q->first + q->count++) & (q->capacity - 1)] = frame;
	return true;
}

/* An empty queue starts over, so that most of its memory is never touched. */
static struct testbed_frame *
queue_pop(struct testbed_queue *q)
{
	check(q->count > 0);
	struct testbed_frame *frame = q->frames[q->first];
	q->first = --q->count > 0 ? (q->first + 1) & (q->capacity - 1) : 0;
	return frame;
}

/* ---- Sending ------------------------------------------------------------------------------- */

static uint32_t
refill(void *self, struct send *sends, uint32_t count)
{
	struct testbed *bed = ((struct testbed_task *)self)->bed;
	uint32_t size = bed->plan.envelope_size;
	for (uint32_t i = 0; i < count; i++) {
		void *envelope = slabs_take(&bed->slabs, size);
		sends[i].owner = envelope;
		sends[i].header = envelope;
		sends[i].capacity = size;
	}
	return count;
}

static void
envelope_free(struct testbed *bed, void *envelope)
{
	slabs_give(&bed->slabs, envelope, bed->plan.envelope_size);
}

/* A new hold of what the receiver gets. NULL: the network's headers were damaged. */
static struct testbed_frame *
frame_arriving(const struct testbed_task *task, struct testbed_frame *frame, uint32_t damaged_bit)
{
	if (damaged_bit == LINK_UNDAMAGED) {
		frame->holders++;
		return frame;
	}
	if (damaged_bit / 8 < USAGE_HEADERS_SIZE)
		return NULL;
	struct testbed_frame *copy = frame_join(task, frame);
	copy->data[damaged_bit / 8 - USAGE_HEADERS_SIZE] ^= (uint8_t)(1u << damaged_bit % 8);
	return copy;
}

static void
frame_send(struct testbed_task *task, struct testbed_frame *frame, uint32_t to)
{
	struct testbed *bed = task->bed;
	struct account *a = &task->account;
	uint32_t size = frame->size + USAGE_HEADERS_SIZE;
	if (to == task->node->number) {
		frame->holders++;
		queue_push(bed, &task->loop, frame);
		return;
	}
	bool remote = bed->nodes[to].tasks->core != task->core;
	uint64_t now_ns = account_now_ns(a) + (remote ? (uint64_t)a->costs->ns[COST_HANDOFF] : 0);
	struct link_fate fate = link_model_send(&bed->model, task->node->number, to, size, now_ns);
	for (uint32_t i = 0; i < fate.copies; i++) {
		struct link_item item = {.due_ns = fate.due_ns[i], .port = to, .size = size};
		item.frame = frame_arriving(task, frame, fate.damaged_bit[i]);
		if (item.frame != NULL && !calendar_push(&bed->flight, item)) {
			bed->dropped++;
			testbed_port_release(task->bed, item.frame);
		}
	}
}

/* In a mask the sequencers follow the replicas; among the nodes they follow the clients. */
static uint32_t
node_number(const struct options *o, struct packet_peer peer)
{
	if (peer.part == PACKET_CLIENT)
		return o->replicas + peer.node;
	return peer.node < o->replicas ? peer.node : peer.node + o->client_nodes;
}

static void
emit(void *host, const struct transport_datagram *d)
{
	struct testbed_task *task = host;
	const struct options *o = task->bed->options;
	bool shared = d->body_size >= SHARED_SIZE_MIN && d->to.part != PACKET_CLIENT &&
		      o->replicas >= SHARED_REPLICAS_MIN && o->round_trip_ns > 0;
	struct testbed_frame *frame = shared ? frame_share(task, d) : frame_make(task, d);
	frame_send(task, frame, node_number(task->bed->options, d->to));
	testbed_port_release(task->bed, frame);
}

/* The costs are calibrated per message, whether or not messages share a packet. */
static void
message_charge(struct testbed_task *task, const struct send *send, replica_set own)
{
	struct account *a = &task->account;
	uint32_t size = send->header->size;
	uint64_t receivers = send->to != 0 ? set_count(send->to) : 1;
	/* A sequencer sends one frame to the replicas' group; all others copy for each receiver. */
	uint64_t written = task->node->role != USAGE_SEQUENCER ? receivers : 1;
	/* Encoding a reply takes about as long as queueing one. */
	uint32_t coalesced = coalesce_count(send->header) - 1;
	account_charge(a, COST_MESSAGE, 1 + coalesced);
	account_charge(a, COST_SEND, receivers + coalesced);
	account_charge(a, COST_SEND_BYTE, written * size);
	task->core->touched_size += written * (FRAME_OVERHEAD_SIZE + size);
	receivers -= own != 0;
	a->totals.amounts[USAGE_MESSAGES] += receivers + coalesced;
	a->totals.amounts[USAGE_BYTES] += receivers * (size + USAGE_HEADERS_SIZE);
}

static void
message_send(struct testbed_task *task, const struct send *send)
{
	const struct testbed *bed = task->bed;
	const struct message_header *h = send->header;
	bool is_replica = task->node->role == USAGE_REPLICA;
	replica_set bare = is_replica ? send->to & replica_bit(task->node->index) : 0;
	message_charge(task, send, bare);
	if (send->to == 0 && send->client < bed->plan.slots_total) {
		struct packet_peer client = {
		    (uint8_t)bed->slot_clients[send->client], PACKET_CLIENT};
		if (transport_send_client(task->transport, client.node, h))
			emit(task, &(struct transport_datagram){client, h->size, 0, h, h});
	}
	if (send->to != bare)
		bare |= transport_send(task->transport, send->to & ~bare, h);
	if (bare == 0)
		return;
	struct testbed_frame *frame = frame_copy(task, h, h->size);
	frame->own = (send->flags & SEND_SEALED) == 0;
	for (; bare != 0; bare &= bare - 1)
		frame_send(task, frame,
		    node_number(bed->options, (struct packet_peer){(uint8_t)set_first(bare), 0}));
	testbed_port_release(task->bed, frame);
}

static void
transmit(void *self, struct send *sends, uint32_t count)
{
	struct testbed_task *task = self;
	testbed_charge_counted(task);
	for (uint32_t i = 0; i < count; i++) {
		if (sends[i].large == 0)
			message_send(task, &sends[i]);
		envelope_free(task->bed, sends[i].owner);
	}
	transport_advance(task->transport, account_now_ns(&task->account));
	transport_flush(task->transport);
}

bool
testbed_port_open(struct testbed_task *task, uint64_t seed)
{
	const struct testbed *bed = task->bed;
	const struct testbed_node *node = task->node;
	struct transport_config config = plan_transport(&bed->plan, bed->protocol);
	uint32_t first = node->role == USAGE_SEQUENCER ? bed->options->replicas : 0;
	config.self.node = (uint8_t)(first + node->index);
	config.self.part =
	    node->role == USAGE_CLIENT ? PACKET_CLIENT : (uint8_t)(task - node->tasks);
	config.clients_count = (uint16_t)bed->options->client_nodes;
	config.uniform = true;
	config.near = bed->options->scenario == NULL;
	config.seed = seed;
	config.host = task;
	config.emit = emit;
	task->transport = transport_open(&config);
	return task->transport != NULL;
}

struct shard_io
testbed_port_io(struct testbed_task *task)
{
	struct shard_io io = {.self = task, .refill = refill, .transmit = transmit};
	transport_io_describe(task->transport, &io);
	io.slot_clients = task->bed->slot_clients;
	return io;
}

/* ---- Receiving ----------------------------------------------------------------------------- */

struct testbed_task *
testbed_port_deliver(struct testbed *bed, const struct link_item *item)
{
	struct testbed_node *node = &bed->nodes[item->port];
	struct testbed_frame *frame = item->frame;
	if (item->due_ns == LINK_DROPPED || node->down) {
		testbed_port_release(bed, frame);
		return NULL;
	}
	const struct message_header *header = (const void *)frame->data;
	struct testbed_task *task = &node->tasks[pillar_part(header->instance,
	    bed->plan.protocol.instances_count, (uint16_t)(node->tasks_count - 1))];
	frame->arrived_ns = bed->now_ns;
	for (uint32_t at = 0; at < frame->body_size; at += LINE_SIZE)
		__builtin_prefetch(frame->body + at);
	return queue_push(bed, &task->inbox, frame) ? task : NULL;
}

/* A frame without messages costs as much as one message. */
static void
frame_charge(struct testbed_task *task, const struct testbed_frame *frame)
{
	struct account *a = &task->account;
	struct packet_header packet;
	uint32_t count = 1;
	memcpy(&packet, frame->data, sizeof(packet));
	bool shared = packet.protocol == ENROL_PROTOCOL && packet.type == ENROL_PACKET &&
		      (packet.flags & (PACKET_DATA | PACKET_TAIL)) == PACKET_DATA;
	uint32_t bytes = frame->size - (shared ? (uint32_t)sizeof(packet) : 0);
	for (uint64_t at = sizeof(packet); shared; count += shared) {
		uint32_t size;
		memcpy(&size, frame->data + at, sizeof(size));
		at += packet_padded(size);
		shared =
		    packet_padded(size) > 0 && at + sizeof(struct message_header) <= frame->size;
	}
	account_charge(a, COST_RECEIVE, count);
	account_charge(a, COST_RECEIVE_BYTE, bytes);
	if (frame->origin != task->core) {
		account_charge(a, COST_REMOTE, count);
		account_charge(a, COST_REMOTE_BYTE, bytes);
	} else {
		double cold = account_cold(a, task->core->touched_size - frame->touched_size);
		account_charge_part(a, COST_COLD_RECEIVE, cold * count);
		account_charge_part(a, COST_COLD_BYTE, cold * bytes);
	}
	task->core->touched_size += count * FRAME_OVERHEAD_SIZE + bytes;
}

static struct testbed_frame *
inbox_take(struct testbed_task *task)
{
	struct testbed_frame *frame = queue_pop(&task->inbox);
	if (frame->body == NULL)
		return frame;
	struct testbed_frame *whole = frame_join(task, frame);
	testbed_port_release(task->bed, frame);
	return whole;
}

void
testbed_port_receive(struct testbed_task *task, struct testbed_burst *burst, uint32_t count_max)
{
	const struct link_node *own = &task->bed->model.nodes[task->node->number];
	struct transport *t = task->transport;
	uint32_t count = 0;
	bool remote = false;
	transport_advance(t, task->bed->now_ns);
	transport_uplink_set(t, (struct transport_uplink){own->bits_per_s, own->queue_size});
	/* As on a real port, at most half of a burst is the task's own. */
	for (; task->loop.count > 0 && count < (count_max + 1) / 2; count++) {
		struct testbed_frame *frame = burst->frames[count] = queue_pop(&task->loop);
		burst->list[count] =
		    (struct datagram){.data = frame->data, .size = frame->size, .own = frame->own};
	}
	burst->frames_count = count;
	count += transport_read(t, burst->list + count, count_max - count);
	for (uint32_t i = 0; i < count; i++)
		burst->arrived_ns[i] = task->arrived_ns;
	while (task->inbox.count > 0 && count < count_max && burst->frames_count < count_max) {
		struct testbed_frame *frame = inbox_take(task);
		burst->arrived_ns[count] = task->arrived_ns = frame->arrived_ns;
		burst->frames[burst->frames_count++] = frame;
		remote |= frame->origin != task->core;
		if (!packet_is((const void *)frame->data)) {
			burst->list[count++] =
			    (struct datagram){.data = frame->data, .size = frame->size};
			continue;
		}
		transport_receive(t, frame->data, frame->size);
		uint32_t end = count + transport_read(t, burst->list + count, count_max - count);
		while (count < end)
			burst->arrived_ns[count++] = frame->arrived_ns;
	}
	burst->count = count;
	for (uint32_t i = 0; i < burst->frames_count; i++)
		frame_charge(task, burst->frames[i]);
	account_charge(&task->account, COST_REMOTE_BURST, remote);
}

void
testbed_port_finish(struct testbed_task *task, struct testbed_burst *burst)
{
	const struct transport_counters *counters = transport_counters(task->transport);
	transport_advance(task->transport, account_now_ns(&task->account));
	transport_finish(task->transport);
	task->transport_ns = transport_deadline(task->transport);
	uint64_t packets = counters->controls + counters->resent;
	account_charge(&task->account, COST_SEND, packets - task->charged.packets);
	task->charged.packets = packets;
	for (uint32_t i = 0; i < burst->frames_count; i++)
		testbed_port_release(task->bed, burst->frames[i]);
}

void
testbed_port_clear(struct testbed_task *task)
{
	while (task->inbox.count > 0)
		testbed_port_release(task->bed, queue_pop(&task->inbox));
	while (task->loop.count > 0)
		testbed_port_release(task->bed, queue_pop(&task->loop));
	if (task->shard == NULL)
		return;
	struct outbox *out = &task->shard->outbox;
	for (uint32_t i = 0; i < out->sends_ready; i++)
		envelope_free(task->bed, out->sends[i].owner);
	out->sends_ready = 0;
	out->sends_count = 0;
}

/* ---- Parcels between an executor and its pillars ------------------------------------------- */

static void
lane_give(void *self, void *parcel)
{
	struct testbed_lane *lane = self;
	const struct account *a = &lane->from->account;
	bool remote = lane->from->core != lane->to->core;
	check(lane->count < PARCELS_MAX);
	testbed_charge_counted(lane->from);
	uint32_t at = (lane->first + lane->count++) % PARCELS_MAX;
	lane->parcels[at] = parcel;
	lane->due_ns[at] = account_now_ns(a) + (remote ? (uint64_t)a->costs->ns[COST_HANDOFF] : 0);
	if (lane->wakes)
		testbed_wake(lane->to, lane->due_ns[at]);
}

static void *
lane_take(void *self)
{
	struct testbed_lane *lane = self;
	if (lane->count == 0 || lane->due_ns[lane->first] > account_now_ns(&lane->to->account))
		return NULL;
	void *parcel = lane->parcels[lane->first];
	lane->first = (lane->first + 1) % PARCELS_MAX;
	lane->count--;
	return parcel;
}

static struct lane
lane_open(struct testbed_lane *lane, struct testbed_task *from, struct testbed_task *to, bool wakes)
{
	*lane = (struct testbed_lane){.from = from, .to = to, .wakes = wakes};
	return (struct lane){lane, lane_give, lane_take};
}

bool
testbed_port_link(struct testbed_node *node, uint32_t pillar)
{
	struct testbed_task *executor = &node->tasks[0];
	struct testbed_task *orderer = &node->tasks[1 + pillar];
	struct testbed_lane *lanes = node->lanes[pillar];
	node->links[pillar] = (struct parcel_link){
	    .deliveries = lane_open(&lanes[0], orderer, executor, true),
	    .deliveries_empty = lane_open(&lanes[1], executor, orderer, false),
	    .answers = lane_open(&lanes[2], executor, orderer, true),
	    .answers_empty = lane_open(&lanes[3], orderer, executor, false),
	};
	return parcel_link_open(&node->links[pillar], plan_body_size_max(&executor->bed->plan));
}

uint64_t
testbed_port_parcel_ns(const struct testbed_task *task)
{
	const struct testbed_node *node = task->node;
	uint64_t at_ns = TIME_NEVER;
	for (uint32_t i = 0; i + 1 < node->tasks_count; i++) {
		for (uint32_t k = 0; k < TESTBED_LANES_PER_LINK; k++) {
			const struct testbed_lane *lane = &node->lanes[i][k];
			if (lane->wakes && lane->to == task && lane->count > 0 &&
			    lane->due_ns[lane->first] < at_ns)
				at_ns = lane->due_ns[lane->first];
		}
	}
	return at_ns;
}
