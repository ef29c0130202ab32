/* SPDX-License-Identifier: Apache-2.0 */
/* See sequencer.h. */
#include "protocols/cft/sequencer.h"

#include "engine/api/batch.h"
#include "engine/api/quorum.h"
#include "engine/base/random.h"
#include "protocols/cft/clocks.h"
#include "protocols/common/timers.h"

enum {
	TICKS_PER_TIMEOUT = 128, /* of the view: the first TICK comes so soon after a request */
	TICK_DOUBLINGS_MAX = 5,	 /* then they become rarer */
	WAITING_SIZE = 9216,	 /* bytes of requests that wait: no frame holds more */
	CLIENTS_MAX = 1 << 16,
	ALONE_NUMBERS = 1 << 16, /* after so many, clients are forgotten that were to be alone */
};

/* Requests of this burst that get the next number together. */
struct waiting {
	uint32_t count;
	uint32_t size; /* bytes */
	bool timed;    /* one of them asks for the time */
	alignas(8) uint8_t bytes[WAITING_SIZE];
};

struct sequencer {
	struct protocol_config config;
	struct stamp stamp;
	replica_set everybody;
	uint64_t life;	  /* 0: nothing has happened yet */
	uint64_t wall_us; /* corrected, as of the last timed request */
	bool open;	  /* it has a session */
	uint64_t session;
	uint64_t number; /* the last one given */
	uint64_t sessions;
	uint64_t ordered;
	uint64_t tick_ns;   /* when the next TICK is due */
	replica_set leader; /* to which requests are diverted; 0: they are not */
	uint32_t ticks;	    /* since the last message that could lead to a number */
	uint64_t batches;   /* of more than one */
	uint64_t clients_apart;
	uint64_t batch_count_max; /* that all take */
	bool timed;		  /* some request has asked for the time */
	bool dropped;		  /* a request, because the time was unknown */
	struct clocks clocks;
	struct waiting waiting;
	uint64_t alone[CLIENTS_MAX / 64]; /* clients whose requests wait with no others */
};

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	(void)config;
	return 0;
}

static size_t
size(const struct protocol_config *config)
{
	(void)config;
	return sizeof(struct sequencer);
}

static void
init(void *self, const struct protocol_config *config)
{
	struct sequencer *s = self;
	check(config->self >= config->replicas_count);
	s->config = *config;
	s->clocks.config = &s->config;
	s->stamp =
	    (struct stamp){config->cluster, config->self, config->replicas_count, config->protocol};
	s->everybody = quorum_everybody(config->replicas_count);
	s->tick_ns = TIME_NEVER;
}

/* Replicas judge what clients ask: here only its size matters. */
static enum verdict
screen(const void *self, const struct message *m, struct claims *claims)
{
	const struct sequencer *s = self;
	const struct message_header *h = m->header;
	(void)claims;
	if (h->type == MESSAGE_TICK && h->seq > s->config.replicas_count)
		return VERDICT_DROP;
	if (h->type == MESSAGE_SESSION || h->type == MESSAGE_TICK)
		return h->sender < s->config.replicas_count ? VERDICT_STEP : VERDICT_DROP;
	if (h->type == MESSAGE_ORDERED) {
		bool fits = m->body_size > 0 && m->body_size <= s->config.batch_size_max;
		return fits && h->sender < s->config.replicas_count ? VERDICT_STEP : VERDICT_DROP;
	}
	if (h->type != MESSAGE_REQUEST || h->size > s->config.request_size_max)
		return VERDICT_DROP;
	return VERDICT_STEP;
}

static uint64_t
interval_ns(const struct sequencer *s)
{
	uint32_t doublings = s->ticks < TICK_DOUBLINGS_MAX ? s->ticks : TICK_DOUBLINGS_MAX;
	return s->config.view_timeout_ns / TICKS_PER_TIMEOUT << doublings;
}

static bool
is_deaf(const struct sequencer *s)
{
	return s->ticks > TICK_DOUBLINGS_MAX;
}

static uint8_t *
stamped(struct sequencer *s, uint8_t type, uint32_t body_size, struct outbox *out)
{
	struct letter letter = {
	    .type = type,
	    .proof = PROOF_NONE,
	    .instance = s->config.instance,
	    .body_size = body_size,
	    .view = s->session,
	    .seq = s->number,
	};
	struct sequencer_stamp stamp = {.life = s->life, .deaf = is_deaf(s)};
	if (s->clocks.probe_ns <= s->clocks.now_ns) {
		stamp.probe_ns = s->clocks.now_ns;
		stamp.nonce = s->config.nonce;
		/* A tie must be broken before a request asks for the time. */
		stamp.scarce = s->clocks.tie_ns != 0 || (s->timed && clocks_are_scarce(&s->clocks));
		clocks_probed(&s->clocks);
	}
	stamp.dropped = s->dropped && s->clocks.settled;
	s->dropped &= !s->clocks.settled;
	struct send *send = outbox_send(out, s->everybody);
	uint8_t *body = outbox_write(out, send, &s->stamp, &letter);
	memcpy(send->header->digest, &stamp, sizeof(stamp));
	return body;
}

/* The next number, for `size` bytes of requests: with the time, if one of them
   asks for that. Returns where they go. */
static uint8_t *
number(struct sequencer *s, uint32_t size, bool timed, struct outbox *out)
{
	uint32_t head = timed ? BATCH_TIME_SIZE : 0;
	if (++s->number % ALONE_NUMBERS == 0)
		memset(s->alone, 0, sizeof(s->alone));
	uint8_t *body = stamped(s, MESSAGE_ORDERED, head + size, out);
	if (timed)
		batch_time_write(body, s->wall_us);
	return body + head;
}

static void
number_one(struct sequencer *s, const struct message *m, struct outbox *out)
{
	uint32_t size = batch_padded(m->header->size);
	bool timed = (m->header->view & REQUEST_TIMED) != 0;
	struct batch batch = {.data = number(s, size, timed, out), .capacity = size};
	batch_append(&batch, m);
}

static void
number_waiting(struct sequencer *s, struct outbox *out)
{
	struct waiting *w = &s->waiting;
	memcpy(number(s, w->size, w->timed, out), w->bytes, w->size);
	s->batches += w->count > 1;
	w->count = 0;
	w->size = 0;
	w->timed = false;
}

/* A batch never takes more than a frame. */
static void
order(struct sequencer *s, const struct message *m, struct outbox *out)
{
	struct waiting *w = &s->waiting;
	uint32_t size = batch_padded(m->header->size);
	uint16_t client = m->header->sender;
	if (!s->open)
		return;
	s->ordered++;
	if (s->batch_count_max <= 1 || (s->alone[client / 64] >> client % 64 & 1) != 0) {
		number_one(s, m, out);
		return;
	}
	uint32_t room = out->sends[out->sends_count].capacity -
			(uint32_t)sizeof(struct message_header) - BATCH_TIME_SIZE;
	room = room < sizeof(w->bytes) ? room : (uint32_t)sizeof(w->bytes);
	if (size > room) {
		number_one(s, m, out);
		return;
	}
	if (w->size + size > room)
		number_waiting(s, out);
	struct batch batch = {.data = w->bytes + w->size, .capacity = size};
	batch_append(&batch, m);
	w->size += size;
	w->timed |= (m->header->view & REQUEST_TIMED) != 0;
	if (++w->count == s->batch_count_max)
		number_waiting(s, out);
}

/* A replica found a request of this client bad, and the others of its batch had to wait. */
static void
set_apart(struct sequencer *s, uint64_t client)
{
	uint64_t bit = 1ull << client % 64;
	if (client >= CLIENTS_MAX || (s->alone[client / 64] & bit) != 0)
		return;
	s->alone[client / 64] |= bit;
	s->clients_apart++;
}

static void
session_begin(struct sequencer *s, const struct message_header *h,
    const struct sequencer_order *wanted, struct outbox *out)
{
	uint64_t session = h->view;
	if (s->open && session < s->session)
		return;
	s->batch_count_max = min_u64(wanted->more + 1, s->config.batch_count_max);
	if (!s->open || session > s->session) {
		s->open = true;
		s->session = session;
		s->number = 0;
		s->leader =
		    wanted->admission == SEQUENCER_BEGIN_DIVERTED ? replica_bit(h->sender) : 0;
		s->sessions++;
		clocks_resume(&s->clocks); /* nobody answers the probes of a past session */
		outbox_note(out, "numbers the requests of view %lu", session, 0, 0);
	}
	stamped(s, MESSAGE_TICK, 0, out);
}

static void
on_session(struct sequencer *s, const struct event *event, struct outbox *out)
{
	const struct message_header *h = event->message->header;
	struct sequencer_order wanted;
	memcpy(&wanted, h->digest, sizeof(wanted));
	if (wanted.apart != 0)
		set_apart(s, wanted.apart - 1);
	else if (wanted.admission != SEQUENCER_DIVERT && wanted.admission != SEQUENCER_RESUME)
		session_begin(s, h, &wanted, out);
	else if (s->open && h->view == s->session)
		s->leader = wanted.admission == SEQUENCER_DIVERT ? replica_bit(h->sender) : 0;
}

/* For a round trip after a step of this host's clock there is no time: clients retransmit. */
static bool
time_read(struct sequencer *s, const struct event *event, struct outbox *out)
{
	s->timed = true;
	if (s->clocks.settled) {
		s->wall_us = event->wall_us + s->clocks.correction_us;
		return true;
	}
	s->dropped = true;
	if (s->open && s->clocks.probe_ns <= event->now_ns)
		stamped(s, MESSAGE_TICK, 0, out);
	return false;
}

static void
divert(const struct sequencer *s, const struct message *m, struct outbox *out)
{
	const struct letter letter = {
	    .type = MESSAGE_ORDERED,
	    .proof = PROOF_NONE,
	    .instance = s->config.instance,
	    .body_size = batch_padded(m->header->size),
	    .view = s->session,
	};
	const struct sequencer_stamp stamp = {.life = s->life, .deaf = is_deaf(s)};
	struct send *send = outbox_send(out, s->leader);
	struct batch batch = {
	    .data = outbox_write(out, send, &s->stamp, &letter), .capacity = letter.body_size};
	batch_append(&batch, m);
	memcpy(send->header->digest, &stamp, sizeof(stamp));
}

static void
on_request(struct sequencer *s, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	if (s->leader != 0)
		divert(s, m, out);
	else if ((m->header->view & REQUEST_TIMED) == 0 || time_read(s, event, out))
		order(s, m, out);
}

/* The leader's batch, of `seq` requests. If they need the time, it has room for that. */
static void
on_batch(struct sequencer *s, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	bool timed = batch_time(m->body, m->body_size) != NULL;
	uint32_t head = timed ? BATCH_TIME_SIZE : 0;
	if (!s->open || m->header->view != s->session || (timed && !time_read(s, event, out)))
		return;
	s->ordered += m->header->seq;
	s->batches += m->header->seq > 1;
	memcpy(number(s, m->body_size - head, timed, out), m->body + head, m->body_size - head);
}

static void
on_clock(struct sequencer *s, const struct event *event, struct outbox *out)
{
	const struct message_header *h = event->message->header;
	struct clocks_answer answer;
	memcpy(&answer, h->digest, sizeof(answer));
	clocks_take(
	    &s->clocks, event, h->seq != 0 ? (uint32_t)h->seq - 1 : h->sender, &answer, out);
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct sequencer *s = self;
	clocks_update(&s->clocks, event, out);
	if (s->life == 0)
		s->life = random_mix(s->config.nonce ^ event->now_ns) | 1;
	switch (event->type) {
	case EVENT_MESSAGE:
		if (event->message->header->type == MESSAGE_TICK) {
			on_clock(s, event, out);
			return;
		}
		/* Diverted requests get no number unless the leader is heard. */
		if (s->leader == 0 || event->message->header->type != MESSAGE_REQUEST)
			s->ticks = 0;
		if (event->message->header->type == MESSAGE_SESSION)
			on_session(s, event, out);
		else if (event->message->header->type == MESSAGE_ORDERED)
			on_batch(s, event, out);
		else
			on_request(s, event, out);
		break;
	case EVENT_TIMEOUT:
		if (s->waiting.count > 0) {
			number_waiting(s, out);
			break;
		}
		stamped(s, MESSAGE_TICK, 0, out);
		s->ticks++;
		break;
	case EVENT_EXECUTED:
	case EVENT_STATE:
	case EVENT_SUBMIT:
	case EVENT_REMEMBERED:
		break;
	}
	uint64_t tick_ns = s->open ? event->now_ns + interval_ns(s) : TIME_NEVER;
	/* Followers see nothing of diverted requests, so these do not put off a TICK. */
	bool unseen = event->type == EVENT_MESSAGE && s->leader != 0;
	s->tick_ns = unseen ? min_u64(s->tick_ns, tick_ns) : tick_ns;
}

static uint64_t
deadline(const void *self)
{
	const struct sequencer *s = self;
	/* 0: at the burst's end. */
	return s->waiting.count > 0 ? 0 : s->tick_ns;
}

static void
audit(const void *self)
{
	const struct sequencer *s = self;
	check(s->open || (s->number == 0 && s->waiting.count == 0));
}

static uint64_t
view(const void *self)
{
	const struct sequencer *s = self;
	return s->session;
}

static uint64_t
none(const void *self)
{
	(void)self;
	return 0;
}

static void
figures(const void *self, struct figures *list)
{
	const struct sequencer *s = self;
	figures_add(list, "session", &s->session, false);
	figures_add(list, "sessions", &s->sessions, true);
	figures_add(list, "ordered", &s->ordered, true);
	figures_add(list, "batches", &s->batches, true);
	figures_add(list, "clients_apart", &s->clients_apart, true);
}

const struct machine sequencer_machine = {
    .sends_per_step = 1,
    .large_per_step = 1,
    .claims_per_message = claims_per_message,
    .size = size,
    .init = init,
    .screen = screen,
    .step = step,
    .deadline = deadline,
    .audit = audit,
    .view = view,
    .figures = figures,
    .retransmissions = none,
};
