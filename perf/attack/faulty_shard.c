/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Makes a shard follow the coalition's strategies. A faulty node runs the correct protocol, and
 * this file stands between that and the network, with the node's own keys and no others. The linker
 * puts it around the shard's functions, so the engine has no code for attacks. The shard's core.
 */
#include <stdlib.h>

#include "engine/api/batch.h"
#include "perf/attack/coalition.h"
#include "protocols/common/member.h"
#include "protocols/common/numbers.h"

enum {
	QUEUE_COUNT = 4096, /* messages that wait; further ones are withheld */
	QUEUE_SIZE = 16 << 20,
};

struct departure {
	uint64_t due_ns;
	replica_set to; /* as in struct send */
	uint16_t client;
};

/* Sealed messages that leave in a later burst, in order. */
struct queue {
	struct backlog messages;
	uint64_t read;
	uint64_t written;
	struct departure departures[QUEUE_COUNT];
};

struct faulty {
	struct crypto_ops crypto_ops; /* first: the shard's pointer to it leads here */
	struct machine machine;
	struct shard_config honest;
	struct protocol_config protocol;
	struct shard *shard;
	struct strategy strategy;
	bool served;
	bool releasing; /* what is being sent comes out of a queue */
	uint64_t misdeeds[MISDEEDS_COUNT];
	struct send draft; /* a forged message */
	struct queue prompt;
	struct queue late;
};

static thread_local struct faulty *running;

struct shard *__real_shard_open(const struct shard_config *config);
struct shard *__wrap_shard_open(const struct shard_config *config);
void __real_shard_close(struct shard *s);
void __wrap_shard_close(struct shard *s);
uint32_t __real_shard_run(
    struct shard *s, uint64_t now_ns, const struct datagram *list, uint32_t count);
uint32_t __wrap_shard_run(
    struct shard *s, uint64_t now_ns, const struct datagram *list, uint32_t count);
uint64_t __real_shard_deadline(const struct shard *s);
uint64_t __wrap_shard_deadline(const struct shard *s);

static struct faulty *
faulty_of(const struct shard *s)
{
	return s != NULL && coalition_exists() ? (void *)s->config.crypto_ops : NULL;
}

/* ---- Queues -------------------------------------------------------------------------------- */

static void
queue_add(struct faulty *f, const struct send *send, replica_set to, uint64_t delay_ns)
{
	struct queue *q = delay_ns > 0 ? &f->late : &f->prompt;
	if (q->written - q->read == QUEUE_COUNT ||
	    !backlog_push(&q->messages, &(struct message){.header = send->header})) {
		f->misdeeds[MISDEED_WITHHELD]++;
		return;
	}
	f->misdeeds[MISDEED_DELAYED] += delay_ns > 0;
	q->departures[q->written++ % QUEUE_COUNT] =
	    (struct departure){f->shard->now_ns + delay_ns, to, send->client};
}

static uint64_t
queue_deadline(const struct queue *q)
{
	return q->read < q->written ? q->departures[q->read % QUEUE_COUNT].due_ns : TIME_NEVER;
}

static uint32_t
queue_release(struct faulty *f, struct queue *q)
{
	struct shard *s = f->shard;
	uint32_t count = 0;
	for (; count < SHARD_BURST_MAX && queue_deadline(q) <= s->now_ns; count++) {
		shard_flush(s);
		if (!shard_room(s, 1))
			break;
		const struct departure *d = &q->departures[q->read++ % QUEUE_COUNT];
		struct send *send = outbox_send(&s->outbox, d->to);
		send->client = d->client;
		outbox_relay(&s->outbox, send, backlog_pop(&q->messages).header);
		backlog_release(&q->messages);
		f->releasing = true;
		shard_flush(s);
		f->releasing = false;
	}
	return count;
}

/* ---- Forgeries ----------------------------------------------------------------------------- */

/* Seals a copy of `m` in f->draft, with another body size and kind of proof. */
static void
draft_seal(struct faulty *f, const struct message *m, uint8_t proof, replica_set to)
{
	struct message_header *h = f->draft.header;
	bool merkle = proof >= PROOF_MERKLE;
	*h = *m->header;
	memcpy(h + 1, m->body, m->body_size);
	h->proof = merkle ? PROOF_MERKLE : proof;
	h->size = (uint32_t)sizeof(*h) + m->body_size +
		  proof_size(
		      merkle ? PROOF_MERKLE + MERKLE_DEPTH_MAX : proof, f->protocol.replicas_count);
	f->draft.to = to;
	f->honest.crypto_ops->seal(f->honest.crypto, &f->draft, 1);
	f->misdeeds[MISDEED_FORGED]++;
}

/* Every proposal ends with its batch. Takes the last request off; false if there is none. */
static bool
batch_shorten(struct message *m, const struct message_scope *scope)
{
	for (uint32_t at = 0; at < m->body_size; at += MESSAGE_ALIGNMENT) {
		struct batch_cursor cursor = {.at = m->body + at, .end = m->body + m->body_size};
		struct message request;
		while (batch_next(&cursor, scope, &request)) {
			if (batch_cursor_done(&cursor)) {
				m->body_size -= batch_padded(request.header->size);
				return true;
			}
		}
	}
	return false;
}

/* A faulty client sends nothing else, whatever its protocol would do on a retry. */
static void
request_forge(struct faulty *f, const struct message *m)
{
	uint16_t n = f->protocol.replicas_count;
	uint64_t view = f->machine.view(f->shard->machines[0]);
	if (strategy_has(&f->strategy, STRATEGY_MACS))
		view += (m->header->sender - 1U) % 2;
	replica_set valid = strategy_valid_macs(&f->strategy, m->header->instance, view);
	draft_seal(f, m, PROOF_VECTOR, valid);
	uint8_t *vector = (uint8_t *)(f->draft.header + 1) + m->body_size;
	for (size_t i = 0; i < n; i++)
		vector[i * MAC_SIZE] ^= !set_has(valid, i);
	queue_add(f, &f->draft, valid, 0);
}

/* A proposal's batch again for each of the following slots, in this view and in a later one. */
static void
log_fill(struct faulty *f, struct message m, replica_set to)
{
	const struct message_header *first = m.header;
	struct message_header header = *first;
	uint32_t count = strategy_fill_count(&f->strategy, first);
	m.header = &header;
	for (uint32_t i = 0; i < 2 * count; i++) {
		uint32_t distance = i / 2 + 1;
		header.seq = first->seq + distance;
		header.view =
		    i % 2 == 0 ? first->view : strategy_fill_view(&f->strategy, first, distance);
		draft_seal(f, &m, first->proof, to);
		queue_add(f, &f->draft, to, 0);
	}
}

/* ---- Between the protocol and the network -------------------------------------------------- */

/* Whether one receiver, a replica's bit or 0 for a client, gets the message now and unchanged. */
static bool
receiver_gets(struct faulty *f, const struct send *send, struct message m, replica_set to)
{
	const struct strategy *s = &f->strategy;
	uint64_t delay_ns =
	    strategy_delay_ns(s, (struct strategy_link){f->honest.own_mask, to}, m.header);
	if (delay_ns == STRATEGY_DROPPED) {
		f->misdeeds[MISDEED_WITHHELD]++;
		return false;
	}
	if ((to & s->victims) != 0 && m.header->sender == f->protocol.self)
		log_fill(f, m, to);
	if (strategy_has(s, STRATEGY_EQUIVOCATE) && (to & s->victims) != 0 &&
	    m.header->type == s->traits->leader_type && m.header->sender == f->protocol.self &&
	    batch_shorten(&m, &f->shard->scope)) {
		draft_seal(f, &m, m.header->proof, to);
		send = &f->draft;
	} else if (delay_ns == 0) {
		return true;
	}
	queue_add(f, send, to, delay_ns);
	return false;
}

/* Takes away the receivers that do not get it now and unchanged. False: none is left. */
static bool
send_filter(struct faulty *f, struct send *send)
{
	const struct strategy *s = &f->strategy;
	struct message m;
	if (message_parse(&f->shard->scope, (void *)send->header, send->header->size, &m) !=
		PARSE_OK ||
	    message_is_segment(&m))
		return true;
	f->draft.flags = send->flags & SEND_BATCH;
	f->draft.batch_at = send->to != 0 ? send->batch_at : 0;
	if (f->honest.own_mask == 0) {
		if (m.header->type != MESSAGE_REQUEST || !coalition_has_slot(m.header->sender) ||
		    !(strategy_has(s, STRATEGY_MACS) || strategy_has(s, STRATEGY_MACS_BACKUPS)))
			return true;
		request_forge(f, &m);
		return false;
	}
	if (send->to == 0)
		return receiver_gets(f, send, m, 0);
	for (replica_set left = send->to & ~f->honest.own_mask; left != 0; left &= left - 1) {
		replica_set to = left & -left;
		if (!receiver_gets(f, send, m, to))
			send->to &= ~to;
	}
	return send->to != 0;
}

/* Gives the envelope back unsent, and sets out another. */
static void
send_cancel(struct shard *s, uint32_t index)
{
	struct outbox *out = &s->outbox;
	const struct shard_io *io = &s->config.io;
	struct send *send = &out->sends[index];
	send->large = 1;
	io->transmit(io->self, send, 1);
	out->sends_count--;
	out->sends_ready--;
	memmove(send, send + 1, (out->sends_ready - index) * sizeof(*send));
	out->sends_ready += io->refill(io->self, &out->sends[out->sends_ready], 1);
}

/* `sends` are those of the shard's outbox, which transmits what is left of them. */
static void
seal(struct crypto *crypto, struct send *sends, uint32_t count)
{
	struct shard *s = (void *)((uint8_t *)sends - offsetof(struct shard, outbox.sends));
	struct faulty *f = faulty_of(s);
	check(f != NULL && f->shard == s);
	f->honest.crypto_ops->seal(crypto, sends, count);
	for (uint32_t i = 0; i < count && !f->served; i++)
		f->served = sends[i].to == 0 || sends[i].header->type == MESSAGE_REQUEST;
	if (f->releasing || f->strategy.kinds == 0 || (f->honest.own_mask & ~f->strategy.faulty))
		return;
	for (uint32_t i = 0; i < s->outbox.sends_count;) {
		if (send_filter(f, &sends[i]))
			i++;
		else
			send_cancel(s, i);
	}
}

static enum verdict
screen(const void *self, const struct message *m, struct claims *claims)
{
	struct faulty *f = running;
	struct strategy_link link = {0, f->honest.own_mask};
	if ((link.to & f->strategy.faulty) != 0 &&
	    strategy_delay_ns(&f->strategy, link, m->header) == STRATEGY_DROPPED) {
		f->misdeeds[MISDEED_IGNORED]++;
		return VERDICT_DROP;
	}
	return f->honest.machine->screen(self, m, claims);
}

/* ---- The shard's functions ----------------------------------------------------------------- */

struct shard *
__wrap_shard_open(const struct shard_config *config)
{
	if (!coalition_exists())
		return __real_shard_open(config);
	/* Twice the largest message has room for any proof. */
	uint32_t draft_size = 2 * max_u32(config->message_size_max, config->envelope_size);
	struct faulty *f = calloc(1, sizeof(*f) + 2 * (size_t)QUEUE_SIZE + draft_size);
	if (f == NULL)
		return NULL;
	f->prompt.messages = (struct backlog){.bytes = (uint8_t *)(f + 1), .size = QUEUE_SIZE};
	f->late.messages = f->prompt.messages;
	f->late.messages.bytes += QUEUE_SIZE;
	f->draft.header = (void *)(f->late.messages.bytes + QUEUE_SIZE);
	f->draft.capacity = draft_size;
	f->honest = *config;
	f->protocol = *config->protocol;
	f->crypto_ops = *config->crypto_ops;
	f->crypto_ops.seal = seal;
	f->machine = *config->machine;
	f->machine.screen = screen;
	struct shard_config changed = *config;
	changed.crypto_ops = &f->crypto_ops;
	changed.machine = &f->machine;
	struct shard *s = f->shard = __real_shard_open(&changed);
	if (s == NULL)
		free(f);
	return s; /* NOLINT(clang-analyzer-unix.Malloc): the shard points to f */
}

void
__wrap_shard_close(struct shard *s)
{
	struct faulty *f = faulty_of(s);
	__real_shard_close(s);
	if (f != NULL)
		coalition_count(f->misdeeds);
	free(f);
}

uint32_t
__wrap_shard_run(struct shard *s, uint64_t now_ns, const struct datagram *list, uint32_t count)
{
	struct faulty *f = running = faulty_of(s);
	if (f == NULL)
		return __real_shard_run(s, now_ns, list, count);
	coalition_advance(s, f->served);
	f->strategy = coalition_strategy(&f->protocol);
	/* This strategy looks at single replies. */
	bool picks = strategy_has(&f->strategy, STRATEGY_READS);
	s->config.io.slot_clients = picks ? NULL : f->honest.io.slot_clients;
	uint32_t steps = __real_shard_run(s, now_ns, list, count);
	steps += queue_release(f, &f->prompt);
	return steps + queue_release(f, &f->late);
}

uint64_t
__wrap_shard_deadline(const struct shard *s)
{
	const struct faulty *f = faulty_of(s);
	uint64_t at_ns = __real_shard_deadline(s);
	if (f == NULL)
		return at_ns;
	return min_u64(at_ns, min_u64(queue_deadline(&f->prompt), queue_deadline(&f->late)));
}
