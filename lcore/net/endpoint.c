/* SPDX-License-Identifier: Apache-2.0 */
/* See endpoint.h. One lcore. */
#include "lcore/net/endpoint.h"

#include <rte_malloc.h>
#include <rte_prefetch.h>
#include <string.h>

#include "engine/api/quorum.h"
#include "engine/base/check.h"
#include "engine/net/enrol.h"
#include "engine/node/pillar.h"
#include "lcore/net/buffer.h"
#include "lcore/net/endpoint_inner.h"
#include "lcore/net/endpoint_shaper.h"
#include "lcore/net/steer.h"

/* To replicas of several queues by a source port that leads to the one of the part. */
static void
template_set(struct endpoint *e, struct frame_template *template, const struct frame_address *to,
    uint32_t part, uint16_t queues_count)
{
	struct frame_address from = e->self;
	const struct steer_flow flow = {from.ip, to->ip, from.port, to->port};
	if (part < queues_count && queues_count > 1)
		from.port = steer_port(&flow, (uint16_t)part, queues_count);
	frame_template_init(template, &from, to);
}

static inline struct frame_template *
template_of_client(struct endpoint *e, uint32_t client)
{
	return &e->templates[(uint32_t)e->replicas_count * e->parts_max + client];
}

static inline uint32_t
part_of(const struct endpoint *e, const struct message_header *header, uint32_t replica)
{
	return pillar_part(header->instance, e->instances_count, e->pillars[replica]);
}

static void
replica_address_set(
    struct endpoint *e, uint16_t replica, uint16_t queues_count, uint16_t pillars_count)
{
	e->queues[replica] = queues_count;
	e->pillars[replica] = pillars_count;
	for (uint32_t part = 0; part <= pillars_count; part++)
		template_set(e, &e->templates[(uint32_t)replica * e->parts_max + part],
		    &e->addresses[replica], part, queues_count);
}

/*
 * The group's frames are told from others' by the port alone: it must be everybody's. All
 * must have their parts alike, too, so that one source port is right for all.
 */
bool
endpoint_group_fits(const struct endpoint *e)
{
	for (uint32_t i = 0; i < e->replicas_count; i++) {
		if (e->addresses[i].port != e->group.port || e->queues[i] != e->queues[0] ||
		    e->pillars[i] != e->pillars[0])
			return false;
	}
	return true;
}

static void
group_set(struct endpoint *e)
{
	replica_set all = set_below(e->replicas_count);
	endpoint_group_use(e, 0);
	if (!e->has_group || !endpoint_group_fits(e))
		return;
	if (!e->discovery.on || e->discovery.multicast)
		endpoint_group_use(e, all & ~e->own_mask);
	e->group_parts = 1 + e->pillars[0];
	for (uint32_t part = 0; part < e->group_parts; part++)
		template_set(e, &e->groups[part], &e->group, part, e->queues[0]);
}

void
endpoint_parts_set(
    struct endpoint *e, uint16_t replica, uint16_t queues_count, uint16_t pillars_count)
{
	check(replica < e->replicas_count);
	bool fits = pillars_count < e->parts_max && queues_count <= LIMIT_QUEUES &&
		    (pillars_count == 0 || queues_count == 1 || queues_count == pillars_count + 1 ||
			queues_count == rte_align32pow2(pillars_count + 1u));
	if (!fits) {
		queues_count = 1;
		pillars_count = 0;
	}
	/* Ports that were changed since then stay as they are. */
	if (e->queues[replica] == queues_count && e->pillars[replica] == pillars_count)
		return;
	replica_address_set(e, replica, queues_count, pillars_count);
	group_set(e);
}

static void
origin_set(struct endpoint *e, const struct endpoint_config *config)
{
	e->origin = (struct probe_origin){config->self, (uint8_t)config->part, false, e->self,
	    {(uint8_t)config->queues_count, (uint8_t)config->pillars_count}};
	if (config->self >= e->replicas_count + e->clients_count) {
		e->origin.node -= e->clients_count;
	} else if (config->self >= e->replicas_count) {
		e->origin.node -= e->replicas_count;
		e->origin.is_client = true;
	}
}

struct endpoint *
endpoint_open(const struct endpoint_config *config)
{
	uint32_t others_count = (uint32_t)config->clients_count + config->sequencers_count;
	uint32_t nodes_count = config->replicas_count + others_count;
	uint32_t parts_max = RTE_MAX(1u + config->pillars_count, (uint32_t)config->parts_max);
	uint32_t templates_count = config->replicas_count * parts_max + others_count;
	uint32_t templates_size = templates_count * (uint32_t)sizeof(struct frame_template);
	check(config->self < nodes_count && parts_max <= 1 + LIMIT_PILLARS);
	check(config->envelope_size >= ENVELOPE_SIZE_MIN);
	struct endpoint *e = rte_zmalloc("endpoint",
	    sizeof(*e) + templates_size + config->replicas_count * sizeof(struct frame_address),
	    RTE_CACHE_LINE_SIZE);
	if (e == NULL)
		return NULL;
	e->queue = config->queue;
	e->pool = config->pool;
	e->message_offset =
	    sizeof(struct rte_mbuf) + rte_pktmbuf_priv_size(e->pool) + FRAME_MESSAGE_OFFSET;
	e->envelope_size = config->envelope_size;
	e->slots_count = config->slots_count;
	e->slot_clients = config->slot_clients;
	e->notes = config->notes;
	e->replicas_count = config->replicas_count;
	e->clients_count = config->clients_count;
	e->receivers = quorum_everybody(config->replicas_count + config->sequencers_count);
	e->own_mask = config->self < config->replicas_count ? replica_bit(config->self) : 0;
	e->self = config->addresses[config->self];
	e->udp_port = e->self.port;
	e->neighbour = config->neighbour;
	e->routes = config->routes;
	e->clients_unknown = config->clients_unknown;
	e->parts_max = (uint16_t)parts_max;
	e->templates_count = templates_count;
	e->instances_count = config->instances_count;
	e->addresses = (struct frame_address *)(void *)&e->templates[templates_count];
	memcpy(e->addresses, config->addresses, config->replicas_count * sizeof(*e->addresses));
	for (uint16_t i = 0; i < config->replicas_count; i++)
		replica_address_set(e, i, config->queues_count, config->pillars_count);
	for (uint32_t i = config->replicas_count; i < nodes_count; i++)
		template_set(e, template_of_client(e, i - config->replicas_count),
		    &config->addresses[i], 0, config->queues_count);
	origin_set(e, config);
	e->discovery.on = config->discovers;
	e->sequencers_count = config->sequencers_count;
	e->has_group = config->group != NULL;
	if (e->has_group)
		e->group = *config->group;
	if (config->transport != NULL && !endpoint_transport_open(e, config)) {
		rte_free(e);
		return NULL;
	}
	group_set(e);
	return e;
}

void
endpoint_close(struct endpoint *e)
{
	if (e == NULL)
		return;
	transport_close(e->transport);
	e->transport = NULL;
	buffer_free(e->rx + e->rx_next, e->rx_count - e->rx_next);
	endpoint_release(e);
	endpoint_forget(e);
	endpoint_shaper_close(e);
	rte_free(e);
}

void
endpoint_client_set(struct endpoint *e, uint16_t client, const struct frame_address *address)
{
	check(client < 64);
	frame_template_init(template_of_client(e, client), &e->self, address);
	e->clients_unknown &= ~(1ull << client);
	/* It may be another process, of another release. */
	if (e->transport != NULL)
		transport_client_reset(e->transport, client);
}

void
endpoint_clients_forget(struct endpoint *e)
{
	e->clients_unknown = ~0ull;
}

void
endpoint_clients_mute(struct endpoint *e, bool muted)
{
	e->clients_muted = muted ? UINT64_MAX : 0;
}

void
endpoint_astray(struct endpoint *e, const struct message_header *said, uint64_t now_ns)
{
	bool group = said->view == 1;
	if (said->sender >= e->replicas_count || said->seq > UINT16_MAX)
		return;
	uint32_t parts_count = group ? e->group_parts : 1u + e->pillars[said->sender];
	struct frame_template *list =
	    group ? e->groups : &e->templates[(uint32_t)said->sender * e->parts_max];
	uint64_t *last_ns = &e->steered_ns[group ? LIMIT_REPLICAS : said->sender];
	uint16_t port = (uint16_t)said->seq;
	/* About a port that is no longer used, it is late news. */
	uint32_t part = part_of(e, said, said->sender);
	if (part >= parts_count || frame_template_port(&list[part]) != port ||
	    now_ns - *last_ns < STEER_CHANGE_NS)
		return;
	frame_template_port_set(&list[part], steer_port_next(port));
	*last_ns = now_ns;
	e->counters.steered++;
}

void
endpoint_forget(struct endpoint *e)
{
	if (e->transport != NULL)
		transport_forget(e->transport);
	for (; e->loop_count > 0; e->loop_count--) {
		buffer_free(&e->loop[e->loop_first], 1);
		e->loop_first = (e->loop_first + 1) % LOOP_MAX;
	}
}

void
endpoint_reclaim(struct endpoint *e, struct outbox *out)
{
	(void)e;
	for (uint32_t i = 0; i < out->sends_ready; i++) {
		struct rte_mbuf *m = out->sends[i].owner;
		buffer_free(&m, 1);
	}
	out->sends_ready = 0;
	out->sends_count = 0;
}

static uint32_t
refill(void *self, struct send *sends, uint32_t count)
{
	struct endpoint *e = self;
	struct rte_mbuf *list[OUTBOX_SENDS_MAX];
	uint32_t got = buffer_take(e->pool, list, count);
	e->counters.pool_empty += got < count;
	for (uint32_t i = 0; i < got; i++) {
		/* frame_message(), told by where the pool's buffers are: nothing is read of them.
		 */
		uint8_t *message = (uint8_t *)list[i] + e->message_offset;
		sends[i].owner = list[i];
		sends[i].capacity = e->envelope_size;
		sends[i].header = (struct message_header *)(void *)message;
		__builtin_prefetch(sends[i].header, 1);
	}
	return got;
}

static struct rte_mbuf *
copied(struct endpoint *e, const struct message_header *header)
{
	struct rte_mbuf *copy;
	if (buffer_alloc(e->pool, &copy, 1) != 1) {
		e->counters.tx_no_copy++;
		return NULL;
	}
	memcpy(frame_message(copy), header, header->size);
	return copy;
}

/* Others' messages, such as unverified votes, must leave room for the own ones. */
static void
loop_add(struct endpoint *e, struct rte_mbuf *m, bool own)
{
	if (e->loop_count >= (own ? LOOP_MAX : LOOP_MAX / 2)) {
		e->counters.loop_full++;
		buffer_free(&m, 1);
		return;
	}
	e->counters.looped++;
	uint32_t at = (e->loop_first + e->loop_count++) % LOOP_MAX;
	e->loop[at] = m;
	e->loop_own[at] = own;
}

/* `m` holds what `s` says: the envelope itself, or a copy. */
static inline void
send_one(struct endpoint *e, const struct send *s, struct rte_mbuf *m, uint32_t replica)
{
	const struct message_header *header = (const void *)frame_message(m);
	uint32_t size = header->size;
	if (set_has(e->own_mask, replica)) {
		m->data_off = FRAME_MESSAGE_OFFSET;
		m->data_len = (uint16_t)size;
		loop_add(e, m, (s->flags & SEND_SEALED) == 0);
	} else if (__builtin_expect(replica >= e->replicas_count, 0)) {
		uint32_t sequencer = replica - e->replicas_count;
		tx_add(e, m, template_of_client(e, e->clients_count + sequencer), size);
	} else {
		uint32_t link = replica * e->parts_max + part_of(e, header, replica);
		tx_add(e, m, &e->templates[link], size);
	}
}

/* One frame for all others, where it is known how; returns who is left. */
static replica_set
send_group(struct endpoint *e, const struct send *s)
{
	struct rte_mbuf *m = s->owner;
	replica_set own = s->to & e->own_mask;
	if (own != 0 && (m = copied(e, s->header)) == NULL)
		return own;
	e->counters.tx_group++;
	/* All have as many pillars as the others. */
	uint32_t replica = set_first(e->others_mask);
	tx_add(e, m, &e->groups[part_of(e, s->header, replica)], s->header->size);
	return own;
}

/* False: the envelope was not used up, since the transport has copied the message. */
static inline bool
send_replicas(struct endpoint *e, const struct send *s)
{
	replica_set to = s->to & ~e->own_mask;
	uint64_t count = set_count(to);
	check((to & ~e->receivers) == 0);
	e->counters.tx_messages += count;
	e->counters.tx_bytes += count * s->header->size;
	if (e->transport != NULL && to != 0)
		to = transport_send(e->transport, to, s->header);
	if (to != 0 && to == e->others_mask) {
		if ((to = send_group(e, s)) == 0)
			return true;
	} else if ((to |= s->to & e->own_mask) == 0) {
		return false;
	}
	while ((to & (to - 1)) != 0) {
		uint32_t replica = set_first(to);
		to &= to - 1;
		struct rte_mbuf *copy = copied(e, s->header);
		if (copy != NULL)
			send_one(e, s, copy, replica);
	}
	send_one(e, s, s->owner, set_first(to));
	return true;
}

/* Returns as send_replicas() does. */
static inline bool
send_client(struct endpoint *e, const struct send *s)
{
	if (s->client >= e->slots_count) {
		e->counters.tx_no_slot++;
		return false;
	}
	uint32_t client = e->slot_clients[s->client];
	if (__builtin_expect((e->clients_unknown | e->clients_muted) >> client & 1, 0) &&
	    ((e->clients_unknown >> client & 1) ||
		!enrol_is_ours((const uint8_t *)s->header, s->header->size))) {
		e->counters.tx_unknown++;
		return false;
	}
	e->counters.tx_messages++;
	e->counters.tx_coalesced += coalesce_count(s->header) - 1;
	e->counters.tx_bytes += s->header->size;
	if (e->transport != NULL && !transport_send_client(e->transport, client, s->header))
		return false;
	tx_add(e, s->owner, template_of_client(e, client), s->header->size);
	return true;
}

static void
envelopes_free(struct endpoint *e, struct rte_mbuf **list, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		buffer_poison(list[i]);
	rte_mempool_put_bulk(e->pool, (void **)list, count);
}

static void
transmit(void *self, struct send *sends, uint32_t count)
{
	struct endpoint *e = self;
	struct rte_mbuf *spent[TX_MAX];
	uint32_t spent_count = 0;
	if (e->transport != NULL)
		transport_expect(e->transport, count);
	for (const struct send *s = sends; s < sends + count; s++) {
		/* A large message went to the segmenter; its envelope is empty. */
		if (s->large == 0 && (s->to != 0 ? send_replicas(e, s) : send_client(e, s)))
			continue;
		if (spent_count == TX_MAX) {
			envelopes_free(e, spent, spent_count);
			spent_count = 0;
		}
		spent[spent_count++] = s->owner;
	}
	if (spent_count > 0)
		envelopes_free(e, spent, spent_count);
	if (e->transport != NULL)
		transport_flush(e->transport);
	tx_flush(e);
}

bool
endpoint_relay(struct endpoint *e, uint16_t replica, const struct datagram *d)
{
	struct rte_mbuf *m;
	check(replica < e->replicas_count && d->size <= e->envelope_size);
	if (buffer_alloc(e->pool, &m, 1) != 1)
		return false;
	const struct message_header *h = memcpy(frame_message(m), d->data, d->size);
	tx_add(e, m, &e->templates[(uint32_t)replica * e->parts_max + part_of(e, h, replica)],
	    d->size);
	tx_flush(e);
	return true;
}

void
endpoint_answer(struct endpoint *e, const struct frame_address *to, const struct send *send)
{
	struct frame_template template;
	frame_template_init(&template, &e->self, to);
	tx_add(e, send->owner, &template, send->header->size);
	tx_flush(e);
}

static void
note(void *self, const struct note *written)
{
	notes_write(((struct endpoint *)self)->notes, written);
}

struct shard_io
endpoint_io(struct endpoint *e)
{
	struct shard_io io = {
	    .self = e,
	    .refill = refill,
	    .transmit = transmit,
	    .note = e->notes != NULL ? note : NULL,
	};
	if (e->transport != NULL) {
		transport_io_describe(e->transport, &io);
		io.slot_clients = e->slot_clients;
	}
	return io;
}

/* Nobody else reads this buffer: several may hold a frame to a group, or a clone of one. */
static bool
exclusive(const struct rte_mbuf *m)
{
	return rte_mbuf_refcnt_read(m) == 1 && RTE_MBUF_DIRECT(m);
}

/*
 * Drivers put frames where they like; messages are read at multiples of 8. The
 * mbuf `*held` may be exchanged for one with a copy. NULL: no buffer for that.
 */
static uint8_t *
aligned(struct endpoint *e, struct rte_mbuf **held, uint8_t *data, uint32_t size)
{
	uintptr_t past = (uintptr_t)data % MESSAGE_ALIGNMENT;
	struct rte_mbuf *copy;
	if (__builtin_expect(past == 0, 1))
		return data;
	if (exclusive(*held)) {
		/* The headers before it have been read, so there is room to move down. */
		e->counters.moved++;
		memmove(data - past, data, size);
		return data - past;
	}
	if (size > e->envelope_size || buffer_alloc(e->pool, &copy, 1) != 1) {
		e->counters.rx_no_copy++;
		return NULL;
	}
	e->counters.moved++;
	memcpy(frame_message(copy), data, size);
	buffer_free(held, 1);
	*held = copy;
	return frame_message(copy);
}

static uint32_t
loop_receive(struct endpoint *e, struct datagram *list, uint32_t count_max)
{
	uint32_t count = 0;
	while (count < count_max && e->loop_count > 0) {
		struct rte_mbuf *m = e->loop[e->loop_first];
		list[count++] = (struct datagram){
		    .data = frame_message(m),
		    .size = m->data_len,
		    .own = e->loop_own[e->loop_first],
		};
		e->loop_first = (e->loop_first + 1) % LOOP_MAX;
		e->loop_count--;
		e->held[e->held_count++] = m;
	}
	return count;
}

static void
frames_fetch(struct endpoint *e, uint32_t count_max)
{
	e->rx_next = 0;
	e->rx_count = e->queue.rx_burst(e->queue.self, e->rx, count_max);
	e->counters.rx_frames += e->rx_count;
	for (uint32_t i = 0; i < e->rx_count; i++) {
		/* Where our own senders put the frame; right for most drivers, harmless else. */
		const uint8_t *buffer = (const uint8_t *)(e->rx[i] + 1);
		rte_prefetch0(e->rx[i]);
		if (!e->queue.in_process)
			rte_prefetch0(buffer + FRAME_MESSAGE_OFFSET - RTE_CACHE_LINE_MIN_SIZE);
		rte_prefetch0(buffer + FRAME_MESSAGE_OFFSET);
		rte_prefetch0(buffer + FRAME_MESSAGE_OFFSET + RTE_CACHE_LINE_MIN_SIZE);
	}
}

/* NULL: the frame has no datagram for us. */
static inline uint8_t *
frame_open(struct endpoint *e, struct rte_mbuf **held, uint32_t *size)
{
	uint8_t *data = NULL;
	enum frame_error error = FRAME_OK;
	if (!e->queue.in_process || !frame_noted(*held, e->udp_port, &data, size))
		error = frame_parse(*held, e->udp_port, &data, size);
	if (__builtin_expect(error != FRAME_OK || *size < sizeof(struct message_header), 0) &&
	    e->neighbour != NULL)
		neighbour_see(e->neighbour, *held);
	if (error == FRAME_OK)
		return aligned(e, held, data, *size);
	e->counters.drops[error]++;
	return NULL;
}

/* A packet has many messages, so frames may be left for the next burst. */
static uint32_t
frames_read(struct endpoint *e, struct datagram *list, uint32_t count_max)
{
	uint32_t count = 0;
	uint32_t next = e->rx_next;
	struct rte_mbuf **held = e->held + e->held_count;
	for (const uint32_t end = e->rx_count; next < end && count < count_max; next++, held++) {
		uint32_t size = 0;
		*held = e->rx[next];
		const uint8_t *data = frame_open(e, held, &size);
		if (data == NULL)
			continue;
		if (enrol_is_ours(data, size) && e->transport != NULL &&
		    endpoint_transport_take(e, data, size))
			count += transport_read(e->transport, list + count, count_max - count);
		else
			list[count++] = (struct datagram){.data = data, .size = size};
	}
	e->held_count += next - e->rx_next;
	e->rx_next = next;
	return count;
}

uint32_t
endpoint_receive(struct endpoint *e, struct datagram *list, uint32_t count_max)
{
	check(e->held_count == 0 && count_max <= SHARD_BURST_MAX);
	/* Half at most is from ourselves: others are heard too. */
	uint32_t count = e->loop_count > 0 ? loop_receive(e, list, (count_max + 1) / 2) : 0;
	if (e->filled && e->transport != NULL) {
		count += transport_read(e->transport, list + count, count_max - count);
		count += frames_read(e, list + count, count_max - count);
	}
	if (count < count_max) {
		frames_fetch(e, count_max - count);
		count += e->rx_count > 0 ? frames_read(e, list + count, count_max - count) : 0;
	}
	e->listens = true;
	e->filled = count == count_max;
	return count;
}

bool
endpoint_release(struct endpoint *e)
{
	if (e->transport != NULL && e->listens)
		transport_finish(e->transport);
	if (e->held_count + e->tx_count == 0)
		return false;
	tx_flush(e);
	buffer_free(e->held, e->held_count);
	e->held_count = 0;
	return true;
}

const struct endpoint_counters *
endpoint_counters(const struct endpoint *e)
{
	return &e->counters;
}

const char *
frame_error_name(uint32_t error)
{
	static const char *const names[FRAME_ERRORS_COUNT] = {
	    [FRAME_OK] = "ok",
	    [FRAME_SHORT] = "short",
	    [FRAME_ETHERTYPE] = "ethertype",
	    [FRAME_IP] = "ip",
	    [FRAME_PORT] = "port",
	    [FRAME_SEGMENTED] = "segmented",
	};
	return error < FRAME_ERRORS_COUNT ? names[error] : NULL;
}
