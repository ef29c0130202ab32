/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A few replicas step by step, for stories that need more faults than the simulator allows itself.
 * Messages arrive at once and in order, unless a link is cut. Proofs are toy_prover.h's, so a story
 * can forge what faulty replicas say. Who includes this defines RIG_MACHINE. Static; one thread.
 */
#ifndef OSKR_TESTS_BFT_CLUSTER_RIG_H
#define OSKR_TESTS_BFT_CLUSTER_RIG_H

#include "engine/api/batch.h"
#include "protocols/common/member.h"
#include "tests/support/toy_prover.h"
#include "tests/support/unit.h"

enum {
	N_MAX = 7,
	PACKET_SIZE = 2048,
	QUEUE_MAX = 4096,
	JOURNAL_MAX = 64,
	SENDS_MAX = 48,
	TYPES_MAX = 64,
	TICK_NS = 1000000,
	CLIENT = 1,
};

struct packet {
	uint16_t from;
	replica_set to; /* mask */
	union {
		struct message_header header;
		uint8_t bytes[PACKET_SIZE];
	};
};

struct node {
	struct member *me; /* the machine, which begins with it */
	uint64_t written;  /* the sequence number of the client's only write; 0: not executed */
	replica_set deaf;  /* whom it does not hear, mask */
	uint64_t frontier; /* the highest sequence number that a sibling instance has delivered */
	bool stalled;	   /* nothing is executed, as while a sibling instance is late */
	struct packet last[TYPES_MAX]; /* its last message of each type, delivered or not */
	struct packet journal[JOURNAL_MAX];
	uint32_t journal_count;
};

static struct {
	struct protocol_config config;
	uint64_t now_ns;
	uint64_t wall_us;
	replica_set cut_off; /* replicas that neither hear nor are heard, mask */
	uint64_t lossy;	     /* types of messages that are lost, mask */
	uint64_t unlooped;   /* types of messages whose sender loses its own copy, mask */
	bool tampering;	     /* proofs may be invalid; otherwise that is a bug */
	struct node nodes[N_MAX];
	struct packet queue[QUEUE_MAX];
	uint32_t queued;
	uint32_t delivered;
} rig;

/* ---- Messages -------------------------------------------------------------------------------- */

static inline void
packet_seal_batch(struct message_header *h, uint32_t key, uint8_t flags, uint32_t batch_at)
{
	uint32_t proof = proof_size(h->proof, rig.config.replicas_count);
	uint32_t size = h->size - (uint32_t)sizeof(*h) - proof;
	uint32_t each = h->proof == PROOF_VECTOR ? MAC_SIZE : proof;
	uint8_t *body = (uint8_t *)(h + 1);
	if (size > 0 && (h->proof != PROOF_NONE || (flags & SEND_DIGEST) != 0))
		digest_of(body, size, h->digest);
	if ((flags & SEND_BATCH) != 0 && outline_applies(body + batch_at, size - batch_at))
		toy_outline_digest(body, batch_at, size, rig.config.replicas_count, h->digest);
	for (uint32_t at = 0; at < proof; at += each)
		toy_proof(key, h, body + size + at, each);
}

static inline void
packet_seal(struct message_header *h, uint32_t key, uint8_t flags)
{
	packet_seal_batch(h, key, flags, 0);
}

static inline struct packet
packet_forge(uint16_t from, struct draft draft)
{
	struct packet p = {.from = from, .header = member_header(rig.nodes[0].me, from, &draft)};
	if (draft.body != NULL)
		memcpy(p.bytes + sizeof(p.header), draft.body, draft.body_size);
	packet_seal(&p.header, from, 0);
	return p;
}

/* The same message as another replica's. */
static inline struct packet
packet_as(uint16_t from, struct packet p)
{
	p.from = p.header.sender = from;
	packet_seal(&p.header, from, 0);
	return p;
}

/* ---- Steps ----------------------------------------------------------------------------------- */

static inline uint32_t
node_keep(void *keeper, const struct message_header *header, const uint8_t *rest, bool awaited)
{
	struct node *node = keeper;
	(void)awaited;
	check(node->journal_count < JOURNAL_MAX && header->size <= PACKET_SIZE);
	struct packet *p = &node->journal[node->journal_count++];
	p->header = *header;
	if (header->size > sizeof(*header))
		memcpy(p->bytes + sizeof(*header), rest, header->size - sizeof(*header));
	return JOURNAL_MAX;
}

static inline struct outbox *
outbox_open(struct node *node)
{
	static struct outbox out;
	static struct packet envelopes[SENDS_MAX];
	out = (struct outbox){.sends_ready = SENDS_MAX, .keeper = node, .keeps_ready = JOURNAL_MAX};
	out.keep = rig.config.durable && node->me->now_ns != 0 ? node_keep : NULL;
	for (uint32_t i = 0; i < SENDS_MAX; i++)
		out.sends[i] =
		    (struct send){.capacity = PACKET_SIZE, .header = &envelopes[i].header};
	return &out;
}

static inline void
sends_queue(struct node *node, const struct outbox *out)
{
	for (uint32_t i = 0; i < out->sends_count; i++) {
		const struct send *s = &out->sends[i];
		if ((s->flags & SEND_CHAINED) != 0)
			memcpy(s->header + 1, out->sends[i - 1].header->digest, 32);
		if ((s->flags & SEND_SEALED) == 0)
			packet_seal_batch(s->header, node->me->config.self, s->flags, s->batch_at);
		check(rig.queued - rig.delivered < QUEUE_MAX && s->header->type < TYPES_MAX);
		struct packet *p = &rig.queue[rig.queued++ % QUEUE_MAX];
		p->from = node->me->config.self;
		p->to = s->to;
		memcpy(p->bytes, s->header, s->header->size);
		if (p->header.sender == p->from)
			node->last[p->header.type] = *p;
	}
}

/* What the executor reports of a delivery. All states have the same digest. */
static inline struct event
node_execute(struct node *node, const struct delivery *d, struct result *result)
{
	static const uint8_t state32[32] = {1};
	struct event event = {.type = EVENT_EXECUTED, .executed = {.results = result}};
	if (d->kind == DELIVERY_ROLLBACK || d->kind == DELIVERY_TRANSFER) {
		node->written = node->written > d->seq ? 0 : node->written;
		return (struct event){.type = EVENT_STATE,
		    .moved = {.seq = d->seq, .done = true, .state_digest32 = state32}};
	}
	*result = (struct result){.client = CLIENT, .timestamp = 1, .data = state32};
	result->flags = node->written != 0 ? RESULT_DUPLICATE : 0;
	if (d->kind == DELIVERY_RECALL) {
		result->flags = node->written != 0 ? RESULT_DUPLICATE : RESULT_NEW;
		event.executed.results_count = 1;
		return event;
	}
	struct batch_cursor cursor = batch_cursor(d->batch, d->batch_size);
	struct message request;
	event.executed.results_count = batch_next(&cursor, &node->me->scope, &request);
	if (event.executed.results_count != 0 && node->written == 0)
		node->written = d->seq;
	event.executed.seq = d->seq;
	event.executed.last = true;
	event.executed.state_digest32 = d->checkpoint ? state32 : NULL;
	return event;
}

/* Steps the event, and then the execution of all that this delivers. */
static inline void
node_step(struct node *node, struct event event)
{
	struct delivery list[4 * OUTBOX_DELIVERIES_MAX];
	struct result result;
	for (uint32_t next = 0, count = 0;; next++) {
		event.now_ns = node->me->now_ns = event.type == EVENT_REMEMBERED ? 0 : rig.now_ns;
		event.wall_us = rig.wall_us;
		event.frontier = node->frontier;
		struct outbox *out = outbox_open(node);
		RIG_MACHINE.step(node->me, &event, out);
		RIG_MACHINE.audit(node->me);
		sends_queue(node, out);
		check(count + out->deliveries_count <= 4 * OUTBOX_DELIVERIES_MAX);
		for (uint32_t i = 0; i < out->deliveries_count; i++) {
			if (out->deliveries[i].kind != DELIVERY_STABLE && !node->stalled)
				list[count++] = out->deliveries[i];
		}
		if (next == count)
			return;
		event = node_execute(node, &list[next], &result);
	}
}

static inline void
node_work(struct node *node)
{
	while (RIG_MACHINE.deadline(node->me) <= rig.now_ns)
		node_step(node, (struct event){.type = EVENT_TIMEOUT});
}

static inline bool
rig_claim_holds(const struct claim *c)
{
	uint8_t digest32[32];
	if (c->kind != CLAIM_OUTLINE)
		return toy_claim_holds(c);
	return toy_outline_digest(c->data, c->key, c->size, rig.config.replicas_count, digest32) &&
	       memcmp(digest32, c->proof, sizeof(digest32)) == 0;
}

static inline void
node_hear(struct node *node, const struct packet *p, bool own)
{
	static struct claims claims;
	bool holds[64];
	struct message m;
	check(message_parse(&node->me->scope, p->bytes, p->header.size, &m) == PARSE_OK);
	m.own = own;
	claims.count = claims.scratch_count = 0;
	if (RIG_MACHINE.screen(node->me, &m, &claims) == VERDICT_DROP)
		return;
	check(claims.count <= sizeof(holds));
	for (uint32_t i = 0; i < claims.count; i++) {
		holds[i] = rig_claim_holds(&claims.list[i]);
		check(holds[i] || rig.tampering);
		if (!holds[i] && !claims.list[i].optional)
			return;
	}
	node_step(node, (struct event){.type = EVENT_MESSAGE,
			    .message = &m,
			    .holds = holds,
			    .claims_count = claims.count});
	node_work(node);
}

/* ---- The cluster ----------------------------------------------------------------------------- */

static inline void
rig_deliver(void)
{
	for (; rig.delivered != rig.queued; rig.delivered++) {
		const struct packet *p = &rig.queue[rig.delivered % QUEUE_MAX];
		for (uint16_t to = 0; to < rig.config.replicas_count; to++) {
			bool lost = (rig.cut_off & (replica_bit(to) | replica_bit(p->from))) != 0 ||
				    set_has(rig.nodes[to].deaf, p->from) ||
				    (rig.lossy >> p->header.type & 1) != 0;
			if (to == p->from)
				lost = (rig.unlooped >> p->header.type & 1) != 0;
			if (set_has(p->to, to) && !lost)
				node_hear(&rig.nodes[to], p, to == p->from);
		}
	}
}

/* The message arrives whatever links are cut. */
static inline void
rig_give(uint16_t to, struct packet p)
{
	node_hear(&rig.nodes[to], &p, false);
	rig_deliver();
}

static inline void
rig_wait(uint32_t ticks)
{
	for (uint32_t i = 0; i < 4 * ticks; i++) {
		rig.now_ns += TICK_NS / 4;
		for (uint16_t j = 0; j < rig.config.replicas_count; j++)
			node_work(&rig.nodes[j]);
		rig_deliver();
	}
}

/* Starts a replica, from its journal if it has one. */
static inline void
rig_start(uint16_t replica, bool forgot)
{
	struct node *node = &rig.nodes[replica];
	struct protocol_config config = rig.config;
	config.self = replica;
	config.restarted = forgot;
	config.nonce = rig.now_ns * 77777;
	size_t size = (RIG_MACHINE.size(&config) + 63) / 64 * 64;
	free(node->me);
	node->me = aligned_alloc(64, size);
	check(node->me != NULL);
	memset(node->me, 0, size);
	RIG_MACHINE.init(node->me, &config);
	node->journal_count = forgot ? 0 : node->journal_count;
	for (uint32_t i = 0; i < node->journal_count; i++) {
		const struct packet *p = &node->journal[i];
		struct message m;
		check(message_parse(&node->me->scope, p->bytes, p->header.size, &m) == PARSE_OK);
		node_step(node, (struct event){.type = EVENT_REMEMBERED, .message = &m});
	}
	node_step(node, (struct event){.type = EVENT_TIMEOUT});
}

static inline void
rig_open(uint16_t faults, bool durable)
{
	for (uint32_t i = 0; i < N_MAX; i++)
		free(rig.nodes[i].me);
	memset(&rig, 0, sizeof(rig));
	rig.now_ns = 100ull * TICK_NS;
	rig.config = (struct protocol_config){
	    .cluster = 77,
	    .protocol = 5,
	    .replicas_count = (uint16_t)(3 * faults + 1),
	    .faults = faults,
	    .durable = durable,
	    .instances_count = 1,
	    .slots_count = 8,
	    .request_proof = PROOF_VECTOR,
	    .protocol_proof = PROOF_VECTOR,
	    .reply_proof = PROOF_MAC,
	    .batch_count_max = 4,
	    .batch_size_max = 1024,
	    .window = 4,
	    .request_size_max = 256,
	    .result_size_max = 64,
	    .checkpoint_interval = 4,
	    .view_timeout_ns = 16ull * TICK_NS,
	    .batch_timeout_ns = 1,
	};
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig_start(i, false);
	rig_wait(2);
}

/* The client sends its write to these replicas. */
static inline void
rig_request(replica_set to)
{
	struct packet p =
	    packet_forge(CLIENT, (struct draft){.type = MESSAGE_REQUEST, .seq = 1, .body_size = 8});
	packet_seal(&p.header, KEY_CLIENT + CLIENT, 0);
	for (; to != 0; to &= to - 1)
		rig_give(set_first(to), p);
}

#endif
