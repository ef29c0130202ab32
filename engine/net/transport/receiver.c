/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Turns packets into messages. One that arrives in order is read in place. One that must wait for
 * an earlier one is copied, or left unacknowledged if there is no room. Duplicates are dropped.
 */
#include "engine/net/transport/path.h"

/* Each missing number costs a look-up if the sender gives it up, so held packets must be dense. */
enum { GAP_MAX = 4096, GAP_EACH = 16 };

static const uint64_t GREET_NS = 1000000; /* between handshakes that invalid packets cause */

static struct record **
held_find(struct transport *t, const struct path *p, uint32_t sequence)
{
	struct record **link = &t->held[(sequence + p->index * 0x9e3779b1U) % HELD_BUCKETS];
	while (*link != NULL && ((*link)->sequence != sequence || (*link)->key != p->index))
		link = &(*link)->next;
	return link;
}

/* It is freed when the burst ends. */
static void
payload_consume(struct transport *t, struct payload *payload)
{
	if (payload == NULL)
		return;
	payload->next = t->consumed;
	t->consumed = payload;
}

/* Beyond held_max, each path has one for a first half, and so has each packet of a burst. */
static uint32_t
held_payloads_max(const struct transport *t)
{
	return t->payloads.count - t->config.buffers_count;
}

/* NULL: no room. */
static struct payload *
payload_copy(struct transport *t, struct datagram body, uint8_t flags)
{
	if (t->held_payloads == held_payloads_max(t) || body.size > t->config.datagram_size)
		return NULL;
	struct payload *payload = slab_take(&t->payloads);
	t->held_payloads++;
	*payload = (struct payload){.size = (uint16_t)body.size, .flags = flags};
	memcpy(payload->bytes, body.data, body.size);
	return payload;
}

static const struct payload *
held_take(struct transport *t, struct path *p, struct record **link)
{
	struct record *r = *link;
	struct payload *payload = r->payload;
	*link = r->next;
	slab_give(&t->records, r);
	p->in.held_count--;
	t->held_count--;
	payload_consume(t, payload);
	return payload;
}

void
receiver_reset(struct transport *t, struct path *p)
{
	for (; p->in.held_count > 0; p->in.expected++) {
		struct record **link = held_find(t, p, p->in.expected);
		if (*link != NULL)
			(void)held_take(t, p, link);
	}
	payload_consume(t, p->in.head);
	p->in = (struct inbound){0};
}

void
receiver_release(struct transport *t)
{
	if (t->unread_size > 0)
		t->unread = memmove(t->rest, t->unread, t->unread_size);
	while (t->consumed != NULL) {
		struct payload *payload = t->consumed;
		t->consumed = payload->next;
		slab_give(&t->payloads, payload);
		t->held_payloads--;
	}
}

/* A first half that was held keeps its payload, since there may be no other. */
static struct payload *
head_keep(struct transport *t, struct datagram body, uint8_t flags)
{
	struct payload *held = t->consumed;
	if (held == NULL || held->bytes != body.data)
		return payload_copy(t, body, flags);
	t->consumed = held->next;
	return held;
}

/* Returns the whole message with its second half, and otherwise nothing. */
__attribute__((noinline)) static struct datagram
half_take(struct transport *t, struct inbound *in, struct datagram body, uint8_t flags)
{
	struct payload *head = in->head;
	bool follows = head != NULL && in->head_sequence + 1 == in->expected;
	in->head = (flags & PACKET_TAIL) == 0 ? head_keep(t, body, flags) : NULL;
	payload_consume(t, head);
	in->head_sequence = in->expected;
	if ((flags & PACKET_TAIL) == 0 || !follows || head->size < sizeof(struct message_header))
		return (struct datagram){0};
	uint32_t size = ((const struct message_header *)(const void *)head->bytes)->size;
	if (size != head->size + body.size || size > t->config.datagram_size)
		return (struct datagram){0};
	memcpy(head->bytes + head->size, body.data, body.size);
	return (struct datagram){.data = head->bytes, .size = size};
}

/* Begins to read the packet with the expected sequence number. */
static inline void
expected_deliver(struct transport *t, struct inbound *in, struct datagram body, uint8_t flags)
{
	if ((flags & (PACKET_HEAD | PACKET_TAIL)) != 0)
		body = half_take(t, in, body, flags);
	t->unread = body.data;
	t->unread_size = body.size;
}

/* Goes on to the next held packet, past those that the sender has given up. */
static void
drain(struct transport *t)
{
	struct path *p = t->draining;
	struct inbound *in = &p->in;
	for (; in->held_count > 0 && t->unread_size == 0; in->expected++) {
		struct record **link = held_find(t, p, in->expected);
		if (*link == NULL && !packet_before(in->expected, in->base))
			break;
		const struct payload *held = *link != NULL ? held_take(t, p, link) : NULL;
		if (held != NULL)
			expected_deliver(t, in,
			    (struct datagram){.data = held->bytes, .size = held->size},
			    held->flags);
	}
	if (t->unread_size == 0)
		t->draining = NULL;
}

/* Returns the end of what it has listed. */
static inline struct datagram *
unread_list(struct transport *t, struct datagram *next, const struct datagram *end)
{
	const uint8_t *data = t->unread;
	uint64_t size = t->unread_size;
	uint64_t at = 0;
	while (next < end && at + sizeof(struct message_header) <= size) {
		const struct message_header *h = (const void *)(data + at);
		uint32_t whole = h->size;
		if (whole < sizeof(*h) || at + whole > size || h->protocol == ENROL_PROTOCOL)
			break;
		next->data = data + at;
		next->size = whole;
		next->own = false;
		next++->reliable = true;
		at += packet_padded(whole);
	}
	t->unread_size = 0;
	if (at < size && next < end) {
		t->counters.invalid++;
	} else if (at < size) {
		t->unread = data + at;
		t->unread_size = (uint32_t)(size - at);
	}
	return next;
}

__attribute__((noinline)) static struct datagram *
held_list(struct transport *t, struct datagram *next, const struct datagram *end)
{
	while (next < end && t->draining != NULL) {
		drain(t);
		next = unread_list(t, next, end);
	}
	return next;
}

uint32_t
transport_read(struct transport *t, struct datagram *list, uint32_t count_max)
{
	struct datagram *next = unread_list(t, list, list + count_max);
	if (t->draining != NULL)
		next = held_list(t, next, list + count_max);
	return (uint32_t)(next - list);
}

/* A path holds at most four times what is still free, so that no sender can take all the room. */
__attribute__((noinline)) static bool
early_take(struct transport *t, struct path *p, const struct packet_header *h, struct datagram body)
{
	bool waits = (h->flags & (PACKET_ORDERED | PACKET_HEAD | PACKET_TAIL)) != 0;
	if (h->sequence - p->in.expected >
		min_u32(2 * PATH_SPAN_MAX, GAP_MAX + GAP_EACH * p->in.held_count) ||
	    p->in.held_count >= 4 * (t->held_max - t->held_count))
		return false;
	/* Any number of client nodes may be faulty, so they leave half to the replicas. */
	if ((waits && t->held_payloads >= t->held_max) ||
	    (p >= t->clients && t->held_count >= t->held_max / 2))
		return false;
	struct payload *payload = waits ? payload_copy(t, body, h->flags) : NULL;
	if (waits && payload == NULL)
		return false;
	struct record *r = slab_take(&t->records);
	*r = (struct record){.payload = payload, .key = p->index, .sequence = h->sequence};
	*held_find(t, p, h->sequence) = r;
	p->in.held_count++;
	t->held_count++;
	t->unread = body.data;
	t->unread_size = waits ? 0 : body.size;
	return true;
}

/* False: it must be sent again. */
static inline bool
data_take(struct transport *t, struct path *p, const struct packet_header *h, struct datagram body)
{
	struct inbound *in = &p->in;
	if (packet_before(h->sequence, in->expected) ||
	    (in->held_count > 0 && *held_find(t, p, h->sequence) != NULL)) {
		t->counters.duplicates++;
		return true;
	}
	if (h->sequence != in->expected)
		return early_take(t, p, h, body);
	if ((h->flags & PACKET_HEAD) != 0 && t->held_payloads == held_payloads_max(t))
		return false;
	expected_deliver(t, in, body, h->flags);
	in->expected++;
	return true;
}

/* Adds a number that does not continue the highest range. The lowest range may be forgotten. */
__attribute__((noinline)) static void
ranges_insert(struct inbound *in, uint32_t number)
{
	struct number_range *ranges = in->ranges;
	uint32_t at = 0;
	while (at < in->ranges_count && packet_before(number, ranges[at].first))
		at++;
	if (at < in->ranges_count && !packet_before(ranges[at].last, number))
		return;
	in->reordered |= at > 0;
	bool above = at > 0 && ranges[at - 1].first == number + 1;
	bool below = at < in->ranges_count && ranges[at].last + 1 == number;
	if (above && below) {
		ranges[at - 1].first = ranges[at].first;
		memmove(ranges + at, ranges + at + 1, (--in->ranges_count - at) * sizeof(*ranges));
	} else if (above) {
		ranges[at - 1].first = number;
	} else if (below) {
		ranges[at].last = number;
	} else if (at < PACKET_RANGES_MAX && (at == 0 || ranges[0].last - number < UINT16_MAX)) {
		in->ranges_count = min_u32(in->ranges_count + 1, PACKET_RANGES_MAX);
		memmove(
		    ranges + at + 1, ranges + at, (in->ranges_count - 1 - at) * sizeof(*ranges));
		ranges[at] = (struct number_range){number, number};
	}
}

/* Packets around a gap are acknowledged at once (RFC 9000, 13.2.1). */
static inline void
number_note(struct transport *t, struct path *p, const struct packet_header *h)
{
	struct inbound *in = &p->in;
	struct number_range *top = &in->ranges[0];
	if (in->ranges_count > 0 && h->number == top->last + 1)
		top->last++;
	else
		ranges_insert(in, h->number);
	if (h->number == top->last)
		in->largest_ns = t->now_ns;
	uint32_t oldest = h->number - h->oldest_distance;
	while (in->ranges_count > 1 && packet_before(in->ranges[in->ranges_count - 1].last, oldest))
		in->ranges_count--;
	struct number_range *lowest = &in->ranges[in->ranges_count - 1];
	if (packet_before(lowest->first, oldest))
		lowest->first = oldest;
	if (in->unacked_count++ == 0)
		in->ack_ns = t->now_ns + PATH_ACK_DELAY_NS;
	bool near_gap = packet_before(oldest, top->first) && top->last - top->first < 3;
	if (near_gap || in->reordered || in->unacked_count >= PATH_ACK_PACKETS ||
	    (h->flags & PACKET_ACK_NOW) != 0)
		in->ack_ns = 0;
	path_touch(t, p);
}

__attribute__((noinline)) static void
ack_take(struct transport *t, struct path *p, const struct packet_header *h)
{
	struct number_range ranges[PACKET_RANGES_MAX];
	const struct packet_range *more = (const void *)(h + 1);
	struct recovery_ack ack = {
	    .ranges = ranges,
	    .count = 1,
	    .delay_ns = h->ack_delay_us < UINT16_MAX ? h->ack_delay_us * 1000ULL : UINT64_MAX,
	    .reordered = (h->flags & PACKET_REORDERED) != 0,
	};
	ranges[0] = (struct number_range){h->acked - h->acked_count + 1, h->acked};
	for (uint32_t i = 0; i < h->extras_count; i++) {
		uint32_t last = ranges[i].first - more[i].gap - 1;
		ranges[ack.count++] = (struct number_range){last - more[i].count + 1, last};
	}
	recovery_on_ack(t, p, &ack);
}

static void
packet_take(
    struct transport *t, struct path *p, const struct packet_header *h, struct datagram body)
{
	struct inbound *in = &p->in;
	uint32_t base = h->sequence - h->base_distance;
	if (p->silent)
		recovery_on_answer(t, p);
	bool news = p->flight.count > 0 && !packet_before(h->acked, p->flight.first->number);
	if (h->acked_count > 0 && (news || (h->flags & PACKET_REORDERED) != 0))
		ack_take(t, p, h);
	if (!in->begun)
		in->expected = in->base = base;
	in->begun = true;
	if (packet_before(in->base, base))
		in->base = base;
	if (in->held_count > 0)
		t->draining = p;
	else if (packet_before(in->expected, in->base))
		in->expected = in->base;
	if ((h->flags & PACKET_DATA) != 0 && !data_take(t, p, h, body))
		t->counters.refused++;
	else if ((h->flags & (PACKET_DATA | PACKET_ACK_NOW)) != 0)
		number_note(t, p, h);
}

/* The header that this replica would have got by unicast; NULL: there is none. */
static const struct packet_header *
entry_apply(const struct transport *t, const struct packet_header *h, struct packet_header *own)
{
	struct packet_peer self = t->config.self;
	if (self.part == PACKET_CLIENT || self.node >= h->extras_count || h->acked_count != 0)
		return NULL;
	const struct packet_entry *entry = (const struct packet_entry *)(h + 1) + self.node;
	*own = *h;
	own->check = entry->check;
	own->number = entry->number;
	own->sequence = entry->sequence;
	own->base_distance = entry->base_distance;
	own->oldest_distance = entry->oldest_distance;
	return own;
}

/* The sender does not count this replica to the group yet, and sends it a copy. */
static bool
is_left_out(const struct transport *t, const struct packet_header *h)
{
	static const struct packet_entry none;
	const struct packet_entry *entries = (const void *)(h + 1);
	return t->config.self.node < h->extras_count &&
	       memcmp(&entries[t->config.self.node], &none, sizeof(none)) == 0;
}

/* False: it is malformed, or not of this pair of tags. */
static bool
packet_receive(struct transport *t, struct path *p, const uint8_t *data, uint32_t size)
{
	const struct packet_header *h = (const void *)data;
	struct packet_header own;
	bool group = h->type == ENROL_GROUP;
	size_t extra_size = group ? sizeof(struct packet_entry) : sizeof(struct packet_range);
	uint32_t head_size = (uint32_t)(sizeof(*h) + h->extras_count * extra_size);
	if (p->state != PATH_OPEN || head_size > size || size > sizeof(t->rest))
		return false;
	if (group && is_left_out(t, h))
		return true;
	if (group)
		h = entry_apply(t, h, &own);
	else if (h->extras_count >= ((h->flags & PACKET_DATA) != 0 ? 1 : PACKET_RANGES_MAX))
		return false;
	const struct packet_tags tags = {p->tags.receiver, p->tags.sender};
	if (h == NULL || h->check != packet_check(h, tags))
		return false;
	packet_take(t, p, h, (struct datagram){.data = data + head_size, .size = size - head_size});
	return true;
}

void
transport_receive(struct transport *t, const uint8_t *data, uint32_t size)
{
	const struct message_header *h = (const void *)data;
	check(t->unread_size == 0 && t->draining == NULL);
	struct path *p = path_find(t, packet_sender(h));
	/* Switches flood multicast to all nodes. */
	if (h->type == ENROL_GROUP &&
	    (p == NULL || t->config.self.part == PACKET_CLIENT || t->is_sequencer))
		return;
	if (p == NULL) {
		t->counters.invalid++;
	} else if (h->type == ENROL_PROBE) {
		handshake_receive(t, p, h);
	} else if (h->type == ENROL_ECHO) {
		released_receive(t, p->peer, h);
	} else if (!packet_receive(t, p, data, size)) {
		/* Either end may have restarted. */
		t->counters.invalid++;
		if (p->greeted_ns != 0 && t->now_ns - p->greeted_ns < GREET_NS)
			return;
		p->greeted_ns = t->now_ns;
		handshake_begin(t, p, p->largest_acked);
	}
}
