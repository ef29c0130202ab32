/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How messages enter the paths' queues, and what happens when these fill up. The rule: a proposer
 * waits while it lacks a quorum of clear paths, and only briefly for the rest. Any receiver loses
 * what has waited too long or, if the buffers run out, all that it has not acknowledged.
 */
#include "engine/net/transport/path.h"

enum {
	BACKLOG_PACKETS_MIN = 64,
	OVERTAKE_PACKETS = 8, /* behind fewer, a vote keeps its place and shares a packet */
	GRACE_PART = 8,	      /* of the time without lag */
	BATCH_TRIPS = 4,
	BATCH_SIZE_MIN = 16 << 10,
	SHORT_BURST = 4,
	KEY_SIZE = 256,
	LIFETIME_TRIPS = 16,
};

/* A replica then does better to fetch what it lacks. */
static const uint64_t LIFETIME_NS = 1000000000;
static const uint64_t SEARCH_NS = 250000000; /* between two calls of first_is_obsolete() */

/* The paths that take one message. */
struct targets {
	struct path *list[SET_BITS];
	uint32_t count;
	bool released; /* one of them needs a payload for each message */
	bool grouped;
};

static uint32_t
queue_length(const struct path *p)
{
	return p->votes.count + p->unsent.count + p->unacked_count;
}

void
queue_clear(struct transport *t, struct path *p)
{
	struct record_queue *queues[] = {&p->votes, &p->unsent, &p->lost, &p->flight};
	t->counters.dropped += p->votes.count + p->unsent.count;
	for (size_t i = 0; i < sizeof(queues) / sizeof(queues[0]); i++) {
		while (queues[i]->count > 0)
			record_free(t, record_pop(queues[i]));
	}
	TAILQ_INIT(&p->unacked);
	p->unacked_count = p->flight_size = 0;
	p->open = t->shared = NULL;
	path_touch(t, p);
}

/* The message that begins at this place of a payload, also within a segment; NULL: none does. */
static const struct message_header *
message_at(const struct payload *payload, uint32_t at)
{
	const struct message_header *h = (const void *)(payload->bytes + at);
	if (payload->continues || at + sizeof(*h) > payload->size)
		return NULL;
	return h->type == MESSAGE_SEGMENT && 2 * sizeof(*h) <= payload->size ? h + 1 : h;
}

static bool
is_of_operation(const struct message_header *h)
{
	return h->type == MESSAGE_REQUEST || h->type == MESSAGE_REPLY || h->type == MESSAGE_REPLIES;
}

static bool
is_later(const struct message_header *h, const struct message_header *first)
{
	return h->sender == first->sender && h->instance == first->instance &&
	       h->seq > first->seq + 1;
}

/* Only `size` bytes at `h` may be read. */
static bool
supersedes(const struct message_header *h, size_t size, const struct message_header *first)
{
	struct coalesce_reader r;
	if (h->type != MESSAGE_REPLIES || h->size > size || h->proof > PROOF_MAC ||
	    h->size < sizeof(*h) + MAC_SIZE)
		return is_later(h, first);
	const struct message m = {.header = h,
	    .body = (const uint8_t *)(h + 1),
	    .body_size = h->size - (uint32_t)sizeof(*h) - proof_size(h->proof, 0)};
	for (coalesce_open(&r, &m); coalesce_next(&r);) {
		if (is_later(&r.reply.header, first))
			return true;
	}
	return false;
}

/*
 * A client has one operation at a time, which takes one timestamp, or two if a read falls back. If
 * a later one's message is queued behind the first, other replicas have served the client, and its
 * window no longer bounds this queue.
 */
static bool
first_is_obsolete(const struct path *p)
{
	const struct message_header *first = message_at(p->unsent.first->payload, 0);
	if (first == NULL || !is_of_operation(first))
		return false;
	for (const struct record *r = p->unsent.first; r != NULL; r = r->next) {
		const struct message_header *h = message_at(r->payload, 0);
		for (uint32_t at = 0; h != NULL; h = message_at(r->payload, at)) {
			size_t size =
			    (size_t)(r->payload->bytes + r->payload->size - (const uint8_t *)h);
			if (is_of_operation(h) && supersedes(h, size, first))
				return true;
			if ((const uint8_t *)h != r->payload->bytes + at)
				break;
			at += packet_padded(h->size);
		}
	}
	return false;
}

static bool
has_outlived(
    const struct transport *t, const struct path *p, const struct record *r, uint64_t least_ns)
{
	return t->now_ns - r->time_ns >=
	       max_u64(least_ns, PATH_PATIENCE_GRACES * t->config.grace_ns) +
		   LIFETIME_TRIPS * p->congestion.min_ns;
}

/* A message that has begun is finished, so that a slow path still delivers whole ones. */
void
queue_expire(struct transport *t, struct path *p, struct record_queue *q)
{
	if (q->first->payload->continues || !has_outlived(t, p, q->first, LIFETIME_NS))
		return;
	bool keeps = p->serves || t->config.near;
	if (p->serves && t->now_ns - p->searched_ns >= SEARCH_NS) {
		p->searched_ns = t->now_ns;
		keeps = !first_is_obsolete(p);
	}
	while (q->count > 0 &&
	       (q->first->payload->continues ||
		   has_outlived(t, p, q->first, keeps ? PATH_CLIENT_NS : LIFETIME_NS))) {
		record_free(t, record_pop(q));
		p->open = t->shared = NULL;
		t->counters.dropped++;
	}
}

/*
 * A path in slow start or after a loss soon catches up, whereas a replica that is left behind needs
 * a state transfer. So spare replicas get a grace, which is earned back only while none lags.
 */
void
queue_judge_all(struct transport *t)
{
	replica_set unclear = 0;
	if (t->grace_end_ns != TIME_NEVER)
		t->grace_used_ns += min_u64(t->now_ns, t->grace_end_ns) - t->judged_ns;
	else if (!t->lagging)
		t->grace_used_ns -=
		    min_u64(t->grace_used_ns, (t->now_ns - t->judged_ns) / GRACE_PART);
	t->judged_ns = t->now_ns;
	t->lagging = false;
	for (uint32_t i = 0; i < t->config.replicas_count * t->parts_max; i++) {
		const struct path *p = &t->paths[i];
		unclear |= (replica_set)(p->backlogged || p->stalled) << p->peer.node;
		t->lagging |= p->backlogged && !p->stalled;
	}
	bool needed = set_count(unclear) > t->config.spare_count;
	uint64_t left_ns = t->config.grace_ns - t->grace_used_ns;
	t->peers.congested = t->lagging && (needed || left_ns > 0);
	t->grace_end_ns = t->peers.congested && !needed ? t->now_ns + left_ns : TIME_NEVER;
	t->due_ns = min_u64(t->due_ns, t->grace_end_ns);
}

void
queue_judge(struct transport *t, struct path *p)
{
	const struct congestion *c = &p->congestion;
	bool backlogged =
	    p->unsent.count > BACKLOG_PACKETS_MIN &&
	    (p->unsent.count > min_u32(c->window / c->packet_size, path_packets_max(t, p)) ||
		queue_length(p) > t->config.buffers_count / 4 * 3);
	if (backlogged == p->backlogged)
		return;
	p->backlogged = backlogged;
	queue_judge_all(t);
}

/* Heartbeats wait behind a batch, so it must reach a quorum well within the view timeout. */
void
queue_estimate(struct transport *t)
{
	const struct transport_config *c = &t->config;
	uint64_t sizes[SET_BITS];
	uint32_t count = 0;
	for (uint32_t i = 0; i < c->replicas_count; i++) {
		const struct path *p = path_of(t, i, path_instance(c->self));
		uint64_t time_ns = c->batch_ns + BATCH_TRIPS * p->congestion.min_ns;
		sizes[count] = p->stalled ? 0 : congestion_capacity(&p->congestion, time_ns);
		count += sizes[count] < UINT32_MAX;
	}
	t->estimated_ns = t->now_ns;
	t->peers.batch_size = 0;
	if (count > c->spare_count && !c->near)
		t->peers.batch_size = (uint32_t)max_u64(
		    column_reached_by(COLUMN(sizes, count), count - c->spare_count),
		    BATCH_SIZE_MIN);
}

uint64_t
transport_occupied_ns(const struct transport *t)
{
	uint64_t times[SET_BITS];
	uint32_t count = 0;
	for (uint32_t i = 0; i < t->config.replicas_count; i++) {
		const struct path *p = &t->paths[(size_t)i * t->parts_max];
		if (p->stalled)
			times[count++] = TIME_NEVER;
		else if (p->unsent.count > 0 && p->unsent.first->payload->continues)
			times[count++] = t->now_ns - p->message_ns;
	}
	uint64_t time_ns = column_reached_by(COLUMN(times, count), t->config.spare_count + 1U);
	return time_ns != TIME_NEVER && !t->config.near ? time_ns : 0;
}

/* Makes room for two payloads on `count` paths, at the cost of the longest queues. */
static void
room_make(struct transport *t, uint32_t count)
{
	while (t->payloads.used_count - t->held_payloads + 2 > t->config.buffers_count ||
	       records_spare(t) < 2 * count + PATH_PROBES_RESERVE) {
		struct path *longest = t->paths;
		for (struct path *p = t->paths; p < t->paths + t->paths_count; p++) {
			if (queue_length(p) + p->flight.count >
			    queue_length(longest) + longest->flight.count)
				longest = p;
		}
		t->counters.abandoned++;
		queue_clear(t, longest);
	}
}

static inline bool
is_vote(const struct transport *t, const struct message_header *h)
{
	uint32_t own_type = (uint32_t)h->type - MESSAGE_PROTOCOL;
	return own_type < 32 && (t->config.votes >> own_type & 1) != 0;
}

/* Protocols take a gap between one replica's messages for a loss, except between votes. */
static inline uint8_t
order_of(const struct transport *t, const struct path *p, const struct message_header *h)
{
	return p->unordered || is_vote(t, h) ? 0 : PACKET_ORDERED;
}

static inline bool
payload_takes(const struct payload *to, const struct message_header *h)
{
	return to != NULL && packet_padded(to->size) + h->size <= to->size_max &&
	       h->type != MESSAGE_SEGMENT && h->protocol != ENROL_PROTOCOL;
}

/* Adds a message to an unsent payload. */
static inline void
payload_append(struct payload *to, const struct message_header *h)
{
	uint32_t size = h->size;
	uint32_t start = packet_padded(to->size);
	uint8_t *at = to->bytes + start;
	memset(to->bytes + to->size, 0, MESSAGE_ALIGNMENT);
	to->size = (uint16_t)(start + size);
	memcpy(at, h, size);
}

void
transport_expect(struct transport *t, uint32_t count)
{
	t->bare_limit = count <= SHORT_BURST ? t->bare_max : 0;
}

/* What cannot be lost needs no number, only room in the receiver's queue. */
static inline bool
goes_alone(const struct transport *t, struct path *p, const struct message_header *h)
{
	bool alone =
	    p->bare_count < t->bare_limit && p->unsent.count == 0 && h->type != MESSAGE_SEGMENT;
	p->bare_count += alone;
	return alone;
}

static struct payload *
payload_queue(struct transport *t, const struct targets *to, struct datagram part, bool vote)
{
	struct payload *payload = slab_take(&t->payloads);
	*payload = (struct payload){.size = (uint16_t)part.size,
	    .references = (uint8_t)to->count,
	    .flags = PACKET_DATA,
	    .grouped = to->grouped};
	memcpy(payload->bytes, part.data, part.size);
	for (uint32_t i = 0; i < to->count; i++) {
		struct path *p = to->list[i];
		struct record *r = slab_take(&t->records);
		r->payload = payload;
		r->time_ns = t->now_ns;
		r->key = 0;
		if (p->unsent.count == 0 && p->lost.count == 0)
			p->paced_ns = max_u64(p->paced_ns, t->now_ns);
		record_push(vote ? &p->votes : &p->unsent, r);
		p->open = NULL;
		path_touch(t, p);
	}
	if (to->list[0] < t->clients)
		t->shared = NULL;
	return payload;
}

/* Queues a message that keeps its order and shares no packet. */
static void
whole_queue(
    struct transport *t, const struct targets *to, const struct message_header *h, bool continues)
{
	uint32_t size = h->size > t->payload_max ? packet_padded(h->size / 2) : h->size;
	struct datagram part = {.data = (const uint8_t *)h, .size = size};
	struct payload *payload = payload_queue(t, to, part, false);
	payload->flags |= PACKET_ORDERED;
	payload->continues = continues;
	if (size == h->size)
		return;
	payload->flags |= PACKET_HEAD;
	part = (struct datagram){.data = part.data + size, .size = h->size - size};
	payload = payload_queue(t, to, part, false);
	payload->flags |= PACKET_ORDERED | PACKET_TAIL;
	payload->continues = true;
}

/* Crash-fault modes may leave the digest empty, so the start of the body counts too. */
static uint64_t
message_key(const struct message_header *segment)
{
	uint64_t key = 0;
	uint32_t size = min_u32(segment->size - (uint32_t)sizeof(*segment), KEY_SIZE);
	for (uint32_t at = 0; at + sizeof(key) <= size; at += sizeof(key)) {
		uint64_t word;
		memcpy(&word, (const uint8_t *)(segment + 1) + at, sizeof(word));
		key = packet_fold(key ^ word, 0x9e3779b97f4a7c15ULL) + at;
	}
	return key;
}

/*
 * Protocols resend on timers and know nothing of a path's speed, so a narrow one would carry little
 * but copies. A large message is therefore not queued while the same one is unacknowledged.
 */
static void
segment_queue(struct transport *t, struct targets *to, const struct message_header *h)
{
	struct segment_fields fields;
	segment_fields_read(h, &fields);
	uint64_t key = fields.offset == 0 ? message_key(h) : 0;
	bool ends = fields.total - fields.offset <= fields.slice;
	uint32_t kept = 0;
	for (uint32_t i = 0; i < to->count; i++) {
		struct path *p = to->list[i];
		if (fields.offset == 0) {
			p->message_key = random_mix(key + p->index) | 1ULL << 63;
			const struct record *r = t->copies[p->message_key % COPIES_SLOTS];
			p->dropped_id = r != NULL && r->key == p->message_key ? h->seq : 0;
		}
		if (p->dropped_id != h->seq)
			to->list[kept++] = p;
		else if (ends)
			p->dropped_id = p->message_key = 0;
	}
	t->counters.copies += to->count - kept;
	to->grouped &= kept == to->count;
	to->count = kept;
	if (kept > 0)
		whole_queue(t, to, h, fields.offset != 0);
	for (uint32_t i = 0; ends && i < kept; i++) {
		struct path *p = to->list[i];
		p->unsent.last->key = p->message_key;
		t->copies[p->message_key % COPIES_SLOTS] = p->unsent.last;
		p->message_key = 0;
	}
}

static bool
overtakes(const struct transport *t, const struct targets *to, const struct message_header *h)
{
	for (uint32_t i = 0; is_vote(t, h) && i < to->count; i++) {
		if (to->list[i]->unsent.count > OVERTAKE_PACKETS && !to->list[i]->serves)
			return true;
	}
	return false;
}

/* Returns the payload if further messages may join it. */
static struct payload *
message_queue(struct transport *t, struct targets *to, const struct message_header *h)
{
	check(h->size >= sizeof(*h) && h->size <= t->config.datagram_size);
	room_make(t, to->count);
	if (h->type == MESSAGE_SEGMENT) {
		segment_queue(t, to, h);
		return NULL;
	}
	if (h->size > t->payload_max) {
		whole_queue(t, to, h, false);
		return NULL;
	}
	bool vote = overtakes(t, to, h);
	const struct datagram whole = {.data = (const uint8_t *)h, .size = h->size};
	struct payload *payload = payload_queue(t, to, whole, vote);
	payload->flags |= order_of(t, to->list[0], h);
	uint32_t size_max = t->payload_max;
	for (uint32_t i = 0; i < to->count; i++)
		size_max = min_u32(size_max, to->list[i]->merged_max);
	if (to->grouped)
		size_max -= min_u32(
		    size_max, t->config.replicas_count * (uint32_t)sizeof(struct packet_entry));
	payload->size_max = (uint16_t)size_max;
	return vote || to->released || t->config.uncoalesced ? NULL : payload;
}

static inline bool
is_bare(const struct transport *t, const struct path *p, const struct message_header *h)
{
	if (h->protocol == ENROL_PROTOCOL)
		return true;
	/* A client node probes only when it sends, so its peer may long be back. */
	if (p->silent && t->config.self.part == PACKET_CLIENT && h->type != MESSAGE_SEGMENT)
		return true;
	if (p->state == PATH_UNKNOWN)
		return !t->config.uniform;
	return p->state == PATH_RELEASED && h->size > t->payload_max;
}

/* True: the message must be sent bare. */
static inline bool
target_add(struct transport *t, struct targets *to, struct path *p, const struct message_header *h)
{
	bool bare = is_bare(t, p, h);
	if (bare || p->silent) {
		t->counters.dropped += !bare;
		if (t->now_ns - p->sent_ns >= PATH_PROBE_NS || p->sent_ns == 0)
			recovery_keep_alive(t, p);
		return bare;
	}
	to->list[to->count++] = p;
	to->released |= p->state == PATH_RELEASED;
	return false;
}

__attribute__((noinline)) static bool
unicast_queue(struct transport *t, struct path *p, const struct message_header *h)
{
	struct targets to;
	to.count = 0;
	to.released = to.grouped = false;
	bool bare = target_add(t, &to, p, h);
	if (to.count > 0)
		p->open = message_queue(t, &to, h);
	return bare;
}

__attribute__((noinline)) static replica_set
broadcast_queue(struct transport *t, replica_set nodes, const struct message_header *h)
{
	struct targets to;
	replica_set bare = 0;
	replica_set queued = 0;
	to.count = 0;
	to.released = false;
	for (replica_set left = nodes; left != 0; left &= left - 1) {
		struct path *p = path_of(t, set_first(left), h->instance);
		if (goes_alone(t, p, h) || target_add(t, &to, p, h))
			bare |= left & -left;
		else if (!p->silent)
			queued |= left & -left;
	}
	if (to.count == 0)
		return bare;
	to.grouped = t->group != 0 && (t->group & ~queued) == 0 && !to.released;
	struct payload *payload = message_queue(t, &to, h);
	t->shared = bare == 0 ? payload : NULL;
	t->shared_to = nodes;
	t->shared_instance = h->instance;
	return bare;
}

__attribute__((noinline)) static replica_set
replicas_queue(struct transport *t, replica_set to, const struct message_header *h)
{
	struct path *p = path_of(t, set_first(to), h->instance);
	bool single = (to & (to - 1)) == 0;
	struct payload *open = p->open;
	if (!single)
		open = t->shared_to == to && t->shared_instance == h->instance ? t->shared : NULL;
	if (payload_takes(open, h) && (p->unsent.count <= OVERTAKE_PACKETS || !is_vote(t, h))) {
		open->flags |= order_of(t, p, h);
		payload_append(open, h);
		return 0;
	}
	if (!single)
		return broadcast_queue(t, to, h);
	if (goes_alone(t, p, h) || unicast_queue(t, p, h))
		return to;
	t->shared = p->open;
	t->shared_to = to;
	t->shared_instance = h->instance;
	return 0;
}

/* Client nodes and sequencers send runs of messages, none of which is a vote or ordered. */
replica_set
transport_send(struct transport *t, replica_set to, const struct message_header *h)
{
	if (!t->paths->unordered || t->shared_to != to || t->shared_instance != h->instance ||
	    !payload_takes(t->shared, h))
		return replicas_queue(t, to, h);
	payload_append(t->shared, h);
	return 0;
}

bool
transport_send_client(struct transport *t, uint32_t client, const struct message_header *h)
{
	debug_check(client < t->config.clients_count);
	struct path *p = &t->clients[client];
	if (!payload_takes(p->open, h))
		return goes_alone(t, p, h) || unicast_queue(t, p, h);
	payload_append(p->open, h);
	return false;
}
