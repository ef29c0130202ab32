/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Which packet leaves next. Votes go first. The paths whose window and pacer allow it then take
 * turns on the uplink, each with its lost packets before its new ones.
 */
#include "engine/net/transport/path.h"

enum {
	TURN_PACKETS = 16,	 /* runs of packets to one receiver cross the kernel as one */
	TURN_PACKETS_SHARED = 2, /* where the uplink is paced */
	BURST_PACKETS = 8,	 /* that the pacer lets go at once */
	VOTE_PACKETS = 8,	 /* that votes may exceed a window by */
	DELAY_PART = 32, /* a queue of this part of a window, and so of a round trip, is too long */
	VOTES_BACKLOG = 64,
	SKIP_PERIOD = 4096,
};

static const uint64_t CATCH_UP_NS = 1000000; /* of pacing that a late host may make up for */

void
sender_emit(struct transport *t, const struct transport_datagram *d)
{
	if (t->uplink.bits_per_s != 0) {
		uint64_t bits = 8ULL * (d->head_size + d->body_size + TRANSPORT_FRAMING_SIZE);
		bits *= d->to.node == TRANSPORT_GROUP ? set_count(t->group) : 1;
		/* Votes and controls do not wait, and what overflows the queue takes no time. */
		uint64_t free_ns = min_u64(t->uplink_free_ns, t->now_ns + t->uplink_queue_ns);
		t->uplink_free_ns =
		    max_u64(free_ns, t->now_ns) + bits * 1000000000 / t->uplink.bits_per_s + 1;
	}
	t->config.emit(t->config.host, d);
}

static inline bool
uplink_is_open(const struct transport *t)
{
	return t->uplink_free_ns <= t->now_ns + t->uplink_ahead_ns;
}

static inline uint32_t
base_of(const struct path *p)
{
	return p->unacked_count > 0 ? TAILQ_FIRST(&p->unacked)->sequence : p->next_sequence;
}

static inline uint32_t
oldest_of(const struct path *p)
{
	return p->flight.count > 0 ? p->flight.first->number : p->next_number;
}

/* `r` is in flight, or NULL for a mere acknowledgement. */
static inline struct packet_header
header_make(const struct transport *t, const struct path *p, const struct record *r, uint8_t flags)
{
	uint32_t number = r != NULL ? r->number : p->next_number;
	uint32_t sequence = r != NULL && r->payload != NULL ? r->sequence : p->next_sequence;
	return (struct packet_header){
	    .number = number,
	    .instance = path_instance(p->peer),
	    .from = t->config.self,
	    .protocol = ENROL_PROTOCOL,
	    .type = ENROL_PACKET,
	    .flags = flags,
	    .sequence = sequence,
	    .base_distance = (uint16_t)(sequence - base_of(p)),
	    .oldest_distance = (uint16_t)(number - oldest_of(p)),
	};
}

/* The highest range. */
static inline void
ack_write(const struct transport *t, struct inbound *in, struct packet_header *h)
{
	h->acked = in->ranges[0].last;
	h->acked_count = (uint16_t)(in->ranges[0].last - in->ranges[0].first + 1);
	h->ack_delay_us = (uint16_t)min_u64((t->now_ns - in->largest_ns) / 1000, UINT16_MAX);
	h->flags |= in->reordered ? PACKET_REORDERED : 0;
	in->reordered = false;
	in->unacked_count = 0;
}

static void
control_send(struct transport *t, struct path *p, const struct record *probe)
{
	struct {
		struct packet_header header;
		struct packet_range ranges[PACKET_RANGES_MAX];
	} packet = {.header = header_make(t, p, probe, probe != NULL ? PACKET_ACK_NOW : 0)};
	const struct number_range *ranges = p->in.ranges;
	if (p->in.ranges_count > 0)
		ack_write(t, &p->in, &packet.header);
	p->in.unacked_count = 0;
	for (uint32_t i = 1; i < p->in.ranges_count; i++)
		packet.ranges[packet.header.extras_count++] =
		    (struct packet_range){(uint16_t)(ranges[i - 1].first - ranges[i].last - 1),
			(uint16_t)(ranges[i].last - ranges[i].first + 1)};
	packet.header.check = packet_check(&packet.header, p->tags);
	size_t size = sizeof(packet.header) + packet.header.extras_count * sizeof(packet.ranges[0]);
	t->counters.controls++;
	sender_emit(t, &(struct transport_datagram){
			   p->peer, max_u32((uint32_t)size, PACKET_SIZE_MIN), 0, &packet, &packet});
}

/* Numbers a record. Now and then a number is left out (RFC 9000, 21.4). */
static inline void
flight_enter(struct transport *t, struct path *p, struct record *r)
{
	if (p->next_number == p->skip_at) {
		p->skipped = p->next_number++;
		p->skip_at += SKIP_PERIOD / 2 + p->flight.count +
			      (uint32_t)random_below(&t->random, SKIP_PERIOD);
	}
	r->number = p->next_number++;
	r->time_ns = t->now_ns;
	if (p->probes == 0)
		p->sent_ns = t->now_ns;
	r->window = p->congestion.window;
	r->alone = p->flight_size == 0;
	record_push(&p->flight, r);
}

void
sender_probe(struct transport *t, struct path *p)
{
	path_touch(t, p);
	p->sent_ns = t->now_ns;
	if (p->state == PATH_UNKNOWN || p->silent || records_spare(t) == 0) {
		handshake_begin(t, p, p->largest_acked);
		return;
	}
	struct record *r = slab_take(&t->records);
	r->payload = NULL;
	r->key = 0;
	flight_enter(t, p, r);
	if (p->state == PATH_OPEN)
		control_send(t, p, r);
	/* An earlier release may have taken the peer's place. */
	if (p->state == PATH_RELEASED || p->stalled)
		handshake_begin(t, p, r->number);
}

/* Moves the first record of one of the path's queues into flight. Returns its packet's flags. */
static inline uint8_t
data_take(struct transport *t, struct path *p, struct record_queue *from)
{
	struct record *r = record_pop(from);
	struct payload *payload = r->payload;
	uint32_t weight = payload_weight(payload);
	if (from == &p->lost) {
		t->counters.resent++;
	} else {
		t->counters.sent++;
		t->counters.waited += r->time_ns != t->now_ns;
		if (!payload->continues && from == &p->unsent)
			p->message_ns = t->now_ns;
		r->sequence = p->next_sequence++;
		TAILQ_INSERT_TAIL(&p->unacked, r, link);
		if (p->unacked_count++ == 0) {
			p->progress_ns = t->now_ns;
			p->setbacks = 0;
		}
	}
	p->open = p->open == payload ? NULL : p->open;
	t->shared = t->shared == payload ? NULL : t->shared;
	payload->grouped = payload->grouped && !set_has(t->group, p->peer.node);
	flight_enter(t, p, r);
	p->flight_size += weight;
	/* What leaves while votes wait ignores the pacer, so its debt must not pile up. */
	bool urgent = from == &p->votes || p->votes.count > 0;
	if (path_is_long(t, p) && (!urgent || p->paced_ns < t->now_ns + p->congestion.min_ns))
		p->paced_ns = max_u64(p->paced_ns + CATCH_UP_NS, t->now_ns) - CATCH_UP_NS +
			      congestion_pace_ns(&p->congestion, weight);
	/* Four acknowledgements per window keep it moving. */
	p->unasked_size += weight;
	if (from != &p->lost && (p->bare_count == 0 || p->bare_count < t->bare_max) &&
	    p->unasked_size < p->congestion.window / 4 && r->number % (t->ring_share / 4) != 0)
		return payload->flags;
	p->unasked_size = 0;
	return payload->flags | PACKET_ACK_NOW;
}

static void
data_send(struct transport *t, struct path *p, struct record_queue *from)
{
	const struct record *r = from->first;
	uint8_t flags = data_take(t, p, from);
	if (p->state == PATH_RELEASED) {
		released_emit(t, p, r->payload, (flags & PACKET_ACK_NOW) != 0);
		return;
	}
	struct packet_header h = header_make(t, p, r, flags);
	if (p->in.ranges_count == 1)
		ack_write(t, &p->in, &h);
	h.check = packet_check(&h, p->tags);
	sender_emit(t, &(struct transport_datagram){
			   p->peer, sizeof(h), r->payload->size, &h, r->payload->bytes});
}

/* May one more packet be in flight, if the windows are `extra` packets larger? */
static inline bool
window_is_open(const struct transport *t, struct path *p, uint32_t extra)
{
	if (p->state == PATH_UNKNOWN ||
	    p->flight.count + p->bare_count >= path_packets_max(t, p) + extra ||
	    p->next_number - oldest_of(p) >= PATH_SPAN_MAX)
		return false;
	bool open = p->flight_size < p->congestion.window + extra * p->congestion.packet_size;
	p->congestion.limited |= !open;
	return open;
}

static inline bool
has_sequence_numbers(const struct path *p)
{
	return p->next_sequence - base_of(p) < PATH_SPAN_MAX;
}

/* When the path may send data other than votes; TIME_NEVER: not before an acknowledgement. */
static inline uint64_t
ready_ns(const struct transport *t, struct path *p)
{
	struct congestion *c = &p->congestion;
	if ((p->lost.count == 0 && (p->unsent.count == 0 || !has_sequence_numbers(p))) ||
	    !window_is_open(t, p, 0))
		return TIME_NEVER;
	if (p->paced_ns <= t->now_ns || !path_is_long(t, p))
		return 0;
	uint64_t burst_ns = congestion_pace_ns(c, BURST_PACKETS * c->packet_size);
	if (p->paced_ns < t->now_ns + burst_ns)
		return 0;
	c->limited |= (uint64_t)p->unsent.count * c->packet_size > c->window / DELAY_PART;
	return p->paced_ns - burst_ns / 4;
}

/* Do all members of the group have the leader's next payload next, and room for it? */
static bool
group_is_ready(struct transport *t, const struct path *leader)
{
	const struct payload *payload = leader->unsent.first->payload;
	size_t entries_size = t->config.replicas_count * sizeof(struct packet_entry);
	if (!set_has(t->group, leader->peer.node) || entries_size + payload->size > t->payload_max)
		return false;
	for (replica_set left = t->group; left != 0; left &= left - 1) {
		struct path *p = &t->paths[set_first(left) * t->parts_max + leader->peer.part];
		if (p->state != PATH_OPEN || p->unsent.count == 0 || p->lost.count > 0 ||
		    p->unsent.first->payload != payload || ready_ns(t, p) != 0)
			return false;
	}
	return true;
}

/* One frame that counts as a packet on each member's path. Losses are repaired by unicast. */
static void
group_send(struct transport *t, const struct path *leader)
{
	struct {
		struct packet_header header;
		struct packet_entry entries[SET_BITS];
	} packet;
	const struct payload *payload = leader->unsent.first->payload;
	struct path *paths = t->paths + leader->peer.part;
	uint32_t entries_size = t->config.replicas_count * (uint32_t)sizeof(struct packet_entry);
	uint8_t flags = 0;
	memset(&packet, 0, sizeof(packet.header) + entries_size);
	for (replica_set left = t->group; left != 0; left &= left - 1) {
		struct path *p = &paths[(size_t)set_first(left) * t->parts_max];
		flags |= data_take(t, p, &p->unsent);
		path_touch(t, p);
	}
	for (replica_set left = t->group; left != 0; left &= left - 1) {
		struct path *p = &paths[(size_t)set_first(left) * t->parts_max];
		struct packet_header *h = &packet.header;
		*h = header_make(t, p, p->flight.last, flags);
		h->type = ENROL_GROUP;
		h->extras_count = (uint8_t)t->config.replicas_count;
		packet.entries[p->peer.node] = (struct packet_entry){packet_check(h, p->tags),
		    h->number, h->sequence, h->base_distance, h->oldest_distance};
	}
	sender_emit(t, &(struct transport_datagram){{TRANSPORT_GROUP, leader->peer.part},
			   (uint32_t)sizeof(packet.header) + entries_size, payload->size, &packet,
			   payload->bytes});
}

/* True: the path could send more. */
static bool
turn_take(struct transport *t, struct path *p)
{
	for (uint32_t left = t->uplink.bits_per_s != 0 ? TURN_PACKETS_SHARED : TURN_PACKETS;;
	     left--) {
		if (p->unsent.count > 0 && p->unsent.first->time_ns != t->now_ns)
			queue_expire(t, p, &p->unsent);
		if (ready_ns(t, p) != 0)
			return false;
		if (left == 0)
			return true;
		if (p->lost.count == 0 && p->unsent.first->payload->grouped && group_is_ready(t, p))
			group_send(t, p);
		else
			data_send(t, p, p->lost.count > 0 ? &p->lost : &p->unsent);
	}
}

/* Sends the acknowledgement that no data has carried, and sets the path's timer. */
static void
path_settle(struct transport *t, struct path *p)
{
	if (p->base_untold && p->flight.count + p->lost.count == 0) {
		p->base_untold = false;
		sender_probe(t, p);
	}
	if (p->in.unacked_count > 0 && p->in.ack_ns <= t->now_ns)
		control_send(t, p, NULL);
	if (p->unsent.count > 0 || p->backlogged)
		queue_judge(t, p);
	uint64_t due_ns = recovery_deadline(t, p);
	if (p->in.unacked_count > 0)
		due_ns = min_u64(due_ns, p->in.ack_ns);
	if (!p->scheduled)
		due_ns = min_u64(due_ns, ready_ns(t, p));
	t->paths_due_ns[p->index] = due_ns;
	t->due_ns = min_u64(t->due_ns, due_ns);
}

/* No vote may come between the halves of a message. */
static inline bool
tail_is_next(const struct path *p)
{
	return p->unsent.count > 0 && (p->unsent.first->payload->flags & PACKET_TAIL) != 0;
}

/* Votes that fill the window by themselves must not starve its retransmissions. */
static inline struct record_queue *
urgent_queue(struct path *p)
{
	if (p->lost.count > 0 && p->votes.count > VOTES_BACKLOG)
		return &p->lost;
	return tail_is_next(p) ? &p->unsent : &p->votes;
}

__attribute__((noinline)) static void
paths_run(struct transport *t)
{
	struct path *p;
	for (p = t->touched; p != NULL; p = p->next_touched) {
		if (p->votes.count > 0)
			queue_expire(t, p, &p->votes);
		while (p->votes.count > 0 && has_sequence_numbers(p) &&
		       window_is_open(t, p, VOTE_PACKETS))
			data_send(t, p, urgent_queue(p));
		if (p->scheduled || p->unsent.count + p->lost.count == 0)
			continue;
		p->scheduled = true;
		STAILQ_INSERT_TAIL(&t->turns, p, turn);
	}
	while ((p = STAILQ_FIRST(&t->turns)) != NULL && uplink_is_open(t)) {
		STAILQ_REMOVE_HEAD(&t->turns, turn);
		path_touch(t, p);
		p->scheduled = turn_take(t, p);
		if (p->scheduled)
			STAILQ_INSERT_TAIL(&t->turns, p, turn);
	}
	for (p = t->touched; p != NULL; p = p->next_touched) {
		path_settle(t, p);
		p->touched = false;
	}
	t->touched = NULL;
}

void
transport_flush(struct transport *t)
{
	if (t->touched != NULL || !STAILQ_EMPTY(&t->turns))
		paths_run(t);
}
