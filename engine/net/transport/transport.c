/* SPDX-License-Identifier: Apache-2.0 */
/* A transport's memory, settings and timers. See transport.h. */
#include <stdlib.h>

#include "engine/net/transport/path.h"

enum {
	RING_SHARE_MIN = 16,
	RECORDS_MAX = 1 << 21,
	LINE_SIZE = 64,
};

static const uint64_t SURVEY_NS = 500000000;
static const uint64_t UPLINK_AHEAD_NS_MAX = 2000000; /* a vote waits behind so much */

static uint32_t
buffers_count(const struct transport_config *c)
{
	return c->buffers_count != 0 ? c->buffers_count : TRANSPORT_BUFFER_SIZE / c->datagram_size;
}

static uint32_t
parts_max(const struct transport_config *c)
{
	return 1 + min_u32(max_u32(c->instances_count, c->pillars_count), LIMIT_PILLARS);
}

static uint32_t
paths_count(const struct transport_config *c)
{
	return ((uint32_t)c->replicas_count + c->sequencers_count) * parts_max(c) +
	       c->clients_count;
}

/* Half as many payloads again hold what arrives out of order. */
static struct slab
payloads_plan(const struct transport_config *c)
{
	size_t size = sizeof(struct payload) + packet_padded(c->datagram_size);
	return (struct slab){.stride = (size + LINE_SIZE - 1) / LINE_SIZE * LINE_SIZE,
	    .count = buffers_count(c) + buffers_count(c) / 2 + paths_count(c) + SHARD_BURST_MAX};
}

static struct slab
records_plan(const struct transport_config *c)
{
	uint64_t queued = min_u64((uint64_t)buffers_count(c) * c->replicas_count, RECORDS_MAX);
	queued += (uint64_t)c->broadcast_count * c->replicas_count;
	return (struct slab){.stride = sizeof(struct record),
	    .count = (uint32_t)queued + 2 * SET_BITS + PATH_PROBES_RESERVE + buffers_count(c) / 2};
}

uint64_t
transport_memory(const struct transport_config *config)
{
	const struct slab payloads = payloads_plan(config);
	const struct slab records = records_plan(config);
	return sizeof(struct transport) + payloads.count * payloads.stride +
	       records.count * records.stride +
	       paths_count(config) * (sizeof(struct path) + sizeof(uint64_t));
}

/* The generator's state follows from any one of its outputs, but not from a sum of two. */
static uint64_t
tag_draw(struct transport *t)
{
	uint64_t first = random_next(&t->random);
	return (first + random_next(&t->random)) | 1;
}

static void
path_init(struct transport *t, uint32_t index)
{
	const struct transport_config *c = &t->config;
	struct path *p = &t->paths[index];
	bool to_client = p >= t->clients;
	bool from_client = c->self.part == PACKET_CLIENT;
	p->index = index;
	p->merged_max = c->uniform ? LIMIT_MTU : PATH_MERGED_SIZE;
	p->peer.node = (uint8_t)(to_client ? (uint32_t)(p - t->clients) : index / t->parts_max);
	p->peer.part = (uint8_t)(to_client ? PACKET_CLIENT : index % t->parts_max);
	p->serves = to_client || from_client;
	p->unordered = p->serves || t->is_sequencer;
	/* One tag serves all parts of a node, since any of them may answer a handshake. */
	p->tags.sender = to_client || p->peer.part == 0 ? tag_draw(t) : p[-1].tags.sender;
	/* Numbers wrap around early, so that every test sees it. */
	p->next_number = p->next_sequence = p->skip_at = UINT32_MAX - UINT8_MAX;
	p->largest_acked = p->next_number - 1;
	TAILQ_INIT(&p->unacked);
	t->paths_due_ns[index] = TIME_NEVER;
}

struct transport *
transport_open(const struct transport_config *config)
{
	check(config->datagram_size <= LIMIT_MTU && buffers_count(config) >= 4);
	check(config->replicas_count + config->sequencers_count <= SET_BITS);
	struct transport *t = calloc(1, sizeof(*t));
	if (t == NULL)
		return NULL;
	t->config = *config;
	t->config.buffers_count = buffers_count(config);
	if (config->self.part == PACKET_CLIENT)
		t->config.clients_count = 0;
	else
		t->is_sequencer = config->self.node >= config->replicas_count;
	t->parts_max = parts_max(config);
	t->paths_count = paths_count(&t->config);
	t->payloads = payloads_plan(config);
	t->records = records_plan(config);
	t->payloads.memory = aligned_alloc(LINE_SIZE, t->payloads.count * t->payloads.stride);
	t->records.memory = aligned_alloc(LINE_SIZE, t->records.count * t->records.stride);
	t->paths = calloc(t->paths_count, sizeof(*t->paths));
	t->paths_due_ns = calloc(t->paths_count, sizeof(*t->paths_due_ns));
	if (t->payloads.memory == NULL || t->records.memory == NULL || t->paths == NULL ||
	    t->paths_due_ns == NULL) {
		transport_close(t);
		return NULL;
	}
	uint32_t senders = config->replicas_count * max_u32(1, config->pillars_count) + 1;
	t->ring_share = max_u32(config->ring_frames / senders, RING_SHARE_MIN);
	t->clients = t->paths + t->paths_count - t->config.clients_count;
	t->bare_max = config->lossless ? t->ring_share / 4 : 0;
	t->held_max = t->config.buffers_count / 2;
	t->now_ns = 1;
	t->grace_end_ns = TIME_NEVER;
	t->due_ns = t->survey_ns = config->uniform ? 0 : TIME_NEVER;
	STAILQ_INIT(&t->turns);
	random_init(&t->random, config->seed, (uint64_t)config->self.node << 8 | config->self.part);
	memset(t->pillars, config->pillars_count, config->replicas_count);
	for (uint32_t i = 0; i < t->paths_count; i++)
		path_init(t, i);
	transport_datagram_size_set(t, config->datagram_size);
	return t;
}

void
transport_close(struct transport *t)
{
	if (t == NULL)
		return;
	free(t->payloads.memory);
	free(t->records.memory);
	free(t->paths);
	free(t->paths_due_ns);
	free(t);
}

void
transport_advance(struct transport *t, uint64_t now_ns)
{
	t->now_ns = max_u64(t->now_ns, now_ns);
}

/* Keeps the table of peers current. A client node's enrolment does that while it is in use. */
static void
survey(struct transport *t)
{
	const struct transport_config *c = &t->config;
	bool is_client = c->self.part == PACKET_CLIENT;
	for (struct path *p = t->paths; p < t->clients; p++) {
		bool used = is_client ? p->peer.part <= t->pillars[p->peer.node]
				      : p == path_of(t, p->peer.node, path_instance(c->self));
		bool between_sequencers = t->is_sequencer && p->peer.node >= c->replicas_count;
		/* Even an idle path that is stalled counts against the quorum of clear ones. */
		if ((used || p->stalled) && !between_sequencers && path_find(t, p->peer) != NULL)
			recovery_keep_alive(t, p);
	}
	t->survey_ns = is_client ? TIME_NEVER : t->now_ns + SURVEY_NS;
}

__attribute__((noinline)) static void
timers_run(struct transport *t)
{
	if (t->now_ns >= t->survey_ns)
		survey(t);
	if (t->now_ns >= t->grace_end_ns)
		queue_judge_all(t);
	uint64_t due_ns = t->survey_ns;
	for (uint32_t i = 0; i < t->paths_count; i++) {
		if (t->paths_due_ns[i] > t->now_ns) {
			due_ns = min_u64(due_ns, t->paths_due_ns[i]);
			continue;
		}
		recovery_timeout(t, &t->paths[i]);
		path_touch(t, &t->paths[i]);
	}
	t->due_ns = min_u64(due_ns, t->grace_end_ns);
}

void
transport_finish(struct transport *t)
{
	if (t->unread_size > 0 || t->consumed != NULL)
		receiver_release(t);
	if (t->now_ns >= t->due_ns)
		timers_run(t);
	if (t->touched != NULL || !STAILQ_EMPTY(&t->turns))
		transport_flush(t);
}

uint64_t
transport_deadline(const struct transport *t)
{
	uint64_t due_ns = min_u64(t->survey_ns, t->grace_end_ns);
	if (t->unread_size > 0 || t->draining != NULL || t->touched != NULL)
		return 0;
	/* t->due_ns may be early, which would wake a sleeping host for nothing. */
	for (uint32_t i = 0; i < t->paths_count; i++)
		due_ns = min_u64(due_ns, t->paths_due_ns[i]);
	if (STAILQ_EMPTY(&t->turns))
		return due_ns;
	return min_u64(
	    due_ns, t->uplink_free_ns - min_u64(t->uplink_free_ns, t->uplink_ahead_ns / 2));
}

void
transport_client_reset(struct transport *t, uint32_t client)
{
	check(client < t->config.clients_count);
	struct path *p = &t->clients[client];
	queue_clear(t, p);
	receiver_reset(t, p);
	congestion_init(&p->congestion, p->congestion.packet_size);
	path_state_set(t, p, PATH_UNKNOWN);
	p->tags = (struct packet_tags){.sender = tag_draw(t)};
	p->stalled = p->silent = false;
	p->probes = 0;
	p->sent_ns = p->greeted_ns = 0;
}

void
transport_forget(struct transport *t)
{
	for (uint32_t i = 0; i < t->paths_count; i++)
		queue_clear(t, &t->paths[i]);
}

void
transport_group_set(struct transport *t, replica_set members)
{
	t->group = members;
}

void
transport_uplink_set(struct transport *t, struct transport_uplink uplink)
{
	if (uplink.bits_per_s == t->uplink.bits_per_s && uplink.queue_size == t->uplink.queue_size)
		return;
	t->uplink = uplink;
	t->uplink_free_ns = t->uplink_ahead_ns = 0;
	if (uplink.bits_per_s == 0)
		return;
	double queue_ns = (double)uplink.queue_size * 8e9 / (double)uplink.bits_per_s;
	t->uplink_queue_ns = (uint64_t)queue_ns;
	t->uplink_ahead_ns = min_u64((uint64_t)(queue_ns / 2), UPLINK_AHEAD_NS_MAX);
}

void
transport_datagram_size_set(struct transport *t, uint32_t size)
{
	check(size >= ENVELOPE_SIZE_MIN && size <= t->config.datagram_size);
	t->payload_max =
	    (size - (uint32_t)sizeof(struct packet_header)) & -(uint32_t)MESSAGE_ALIGNMENT;
	for (uint32_t i = 0; i < t->paths_count; i++)
		congestion_init(&t->paths[i].congestion, size);
}

void
transport_io_describe(const struct transport *t, struct shard_io *io)
{
	uint32_t entries_size = t->config.replicas_count * (uint32_t)sizeof(struct packet_entry);
	bool groups = t->config.multicasts && entries_size <= t->payload_max / 4;
	io->peers = &t->peers;
	io->segment_size = max_u32(t->payload_max - (groups ? entries_size : 0), ENVELOPE_SIZE_MIN);
}

const struct peers *
transport_peers(const struct transport *t)
{
	return &t->peers;
}

const struct transport_counters *
transport_counters(const struct transport *t)
{
	return &t->counters;
}
