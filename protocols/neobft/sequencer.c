/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The sequencer (SIGCOMM'23, section 4): it judges what clients ask, gives each request the next
 * number, and proves that to all replicas. It knows no views: its numbers have no holes for as long
 * as it lives, and each life has its own. The last requests it keeps, and sends again to who lacks
 * them; a switch could not. With --stamp-batch, requests that come in one burst share a number, and
 * so its proof. One machine, on one core.
 */
#include "engine/api/outline.h"
#include "engine/api/quorum.h"
#include "protocols/common/numbers.h"
#include "protocols/neobft/mutant.h"
#include "protocols/neobft/reports.h"

enum {
	KEPT_MIN = 8192,	 /* numbers whose requests can be sent again, ... */
	KEPT_SIZE_MIN = 1 << 21, /* ... and their bytes */
	KEPT_SIZE_MAX = 1 << 28,
	KEPT_PER_CLIENT = 4,	 /* a request, and its retries until a BACKLOG arrives */
	SENT_AGAIN_MAX = 32,	 /* for one FETCH */
	TICKS_PER_TIMEOUT = 128, /* of the view: the first TICK comes so soon after a request */
	TICK_DOUBLINGS_MAX = 4,	 /* then they become rarer */
	PROBES_PER_TIMEOUT = 4,	 /* at most, and one in the long run */
	REPEATS_PER_TIMEOUT = 2, /* checkpoint intervals of requests that are not new, at most */
	INTERVAL_ASSUMED = 256,	 /* oskr-switch is not told the checkpoint interval */
	REPLICAS_MAX = SET_BITS,
	/* With a smaller body the replicas are the busiest nodes, and an outline adds to their
	   work. */
	OUTLINED_SIZE_MIN = 4096,
};

/* Bytes [at, at + size) of the ring. */
struct kept {
	uint32_t at;
	uint32_t size;
	struct probe probe; /* where there is no request */
};

/* One transmission of a request. */
struct retry {
	uint64_t timestamp;
	uint64_t attempt; /* twice that in the header, plus 1 if it asks for whole results */
};

/* What has come from a client slot. */
struct slot {
	struct retry retried; /* the last retry; a first one may set it back */
	struct retry newest;
	uint64_t number; /* that `newest` got, or one less */
};

struct sequencer {
	struct protocol_config config;
	struct stamp stamp;
	replica_set everybody;
	uint64_t life;	    /* 0: nothing has happened yet */
	uint64_t wall_us;   /* for the batch that is opened */
	bool overruled;	    /* the replicas' clocks are used instead of this host's */
	bool paused;	    /* requests are dropped until a view has begun */
	bool busy;	    /* q replicas have paused execution: PROBEs and repeats wait */
	uint64_t number;    /* the last one given */
	uint64_t first;	    /* that can be sent again */
	uint64_t backlog;   /* see neobft_reports_backlog() */
	uint64_t lap_first; /* the first number since the ring last wrapped */
	uint32_t written;   /* bytes since then */
	uint32_t ring_size; /* in use; it may change at any time */
	uint32_t kept_max;  /* numbers; so may this */
	uint32_t list_mask;
	uint64_t pulses;
	uint64_t tick_ns;
	uint32_t ticks;		 /* since the last request */
	replica_set probing;	 /* who wants a number for nothing, mask */
	replica_set probe_turns; /* the replicas after the one that got the last, mask */
	uint64_t probe_ns;	 /* when the next of them gets one */
	uint64_t probe_number;	 /* of the last one */
	uint64_t
	    timeless_ns; /* since when it drops requests for lack of the time; 0: it does not */
	uint64_t probes_paid_ns; /* when that would be at one per timeout */
	uint64_t repeats_ns;	 /* when repeats_left is renewed */
	uint32_t repeats_left;	 /* numbers for requests that are not new */
	uint64_t repeat_number;	 /* that the last of them got, or one less */
	uint64_t probes_given;	 /* figures */
	uint64_t sent_again;
	uint64_t nonces[REPLICAS_MAX];
	uint64_t echoes[REPLICAS_MAX]; /* the pulses that came with each nonce */
	struct neobft_reports reports;
	struct kept *list;
	struct slot *slots;
	struct protocol_config limits; /* `config`, lowered to what the replicas accept */
	uint8_t *ring;
	/* Requests that get the next number, when the burst ends or no more fit; at `written`. */
	struct batch open;
	bool open_timed;
	bool open_outlined;
};

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	(void)config;
	return 2;
}

static uint32_t
smaller(uint32_t own, int64_t other)
{
	return other < own ? (uint32_t)other : own;
}

static uint32_t
room_of(const struct protocol_config *config)
{
	return BATCH_TIME_SIZE + batch_padded(config->request_size_max);
}

/*
 * Nothing holds the clients back while the replicas' logs are full, and a number that is dropped
 * before it is logged ends the view. So there is room for all clients that `limits` allows.
 */
static uint32_t
kept_max(const struct protocol_config *limits)
{
	return max_u32(protocol_table(limits, KEPT_MIN), KEPT_PER_CLIENT * limits->slots_count);
}

/* The same in bytes. Several of the largest requests fit, whatever the limits are. */
static uint32_t
ring_size(const struct protocol_config *config, const struct protocol_config *limits)
{
	uint32_t least = max_u32(8 * room_of(config), protocol_table(config, KEPT_SIZE_MIN));
	uint64_t wanted = (uint64_t)KEPT_PER_CLIENT * limits->slots_count * room_of(limits);
	return max_u32(least, (uint32_t)min_u64(wanted, KEPT_SIZE_MAX));
}

static uint32_t
list_count(const struct protocol_config *config)
{
	uint32_t count = 1;
	while (count < kept_max(config))
		count *= 2;
	return count;
}

static size_t
size(const struct protocol_config *config)
{
	return sizeof(struct sequencer) + ring_size(config, config) +
	       config->slots_count * sizeof(struct slot) + list_count(config) * sizeof(struct kept);
}

static void
init(void *self, const struct protocol_config *config)
{
	struct sequencer *s = self;
	check(config->self >= config->replicas_count && config->replicas_count <= REPLICAS_MAX);
	s->config = *config;
	s->stamp =
	    (struct stamp){config->cluster, config->self, config->replicas_count, config->protocol};
	s->everybody = quorum_everybody(config->replicas_count);
	s->first = 1;
	s->backlog = UINT64_MAX;
	s->kept_max = kept_max(config);
	s->ring_size = ring_size(config, config);
	s->ring = (uint8_t *)(s + 1);
	s->slots = (struct slot *)(void *)(s->ring + s->ring_size);
	s->list = (struct kept *)(void *)(s->slots + config->slots_count);
	s->list_mask = list_count(config) - 1;
	s->limits = *config;
	s->limits.batch_size_max = UINT32_MAX;
}

/* What is numbered here is authentic to all replicas, so this proof is the one that counts. */
static enum verdict
screen(const void *self, const struct message *m, struct claims *claims)
{
	const struct sequencer *s = self;
	const struct message_header *h = m->header;
	bool padded = h->type == NEOBFT_PADDING;
	if (h->type == NEOBFT_PING || h->type == NEOBFT_PROBE || h->type == NEOBFT_BACKLOG ||
	    padded) {
		if (h->sender >= s->config.replicas_count || (m->body_size != 0 && !padded) ||
		    h->proof != PROOF_MAC)
			return VERDICT_DROP;
		claims_add_message(claims, m, h->sender, 0);
		return VERDICT_STEP;
	}
	if (h->type == NEOBFT_FETCH)
		return h->sender < s->config.replicas_count && m->body_size == 0 ? VERDICT_STEP
										 : VERDICT_DROP;
	/* In oskr-switch it is not told whether clients sign. */
	bool proven = h->proof == PROOF_MAC || h->proof == PROOF_SIGNATURE;
	if (h->type != MESSAGE_REQUEST || h->size > s->limits.request_size_max ||
	    !(proven || s->config.request_proof == PROOF_NONE) ||
	    h->sender >= s->limits.slots_count)
		return VERDICT_DROP;
	claims_add_message(claims, m, KEY_CLIENT + h->sender, 0);
	return VERDICT_STEP;
}

/* ---- numbers ------------------------------------------------------------------------------- */

static struct kept *
kept_at(const struct sequencer *s, uint64_t number)
{
	return &s->list[number & s->list_mask];
}

/* Room for so many bytes behind what is kept; what it overwrites cannot be sent again. */
static uint8_t *
ring_reserve(struct sequencer *s, uint32_t bytes)
{
	check(bytes <= s->ring_size);
	if (s->written + bytes > s->ring_size) {
		s->first = max_u64(s->first, s->lap_first);
		s->lap_first = s->number + 1;
		s->written = 0;
	}
	while (s->first < s->lap_first && kept_at(s, s->first)->at < s->written + bytes)
		s->first++;
	return s->ring + s->written;
}

/* The next number is for the first so many of these bytes. */
static void
keep(struct sequencer *s, uint32_t bytes)
{
	if (s->number + 1 - s->first >= s->kept_max)
		s->first++;
	*kept_at(s, ++s->number) = (struct kept){.at = s->written, .size = bytes};
	s->written += bytes;
}

/* Bytes of an ORDERED beside its requests. */
static uint32_t
beside_requests(const struct sequencer *s)
{
	uint8_t proof = s->config.sequencer_proof;
	uint8_t kind = proof == PROOF_MERKLE ? PROOF_MERKLE + MERKLE_DEPTH_MAX : proof;
	return (uint32_t)sizeof(struct message_header) + proof_size(kind, s->config.replicas_count);
}

static void
send_kept(const struct sequencer *s, uint64_t number, replica_set to, struct outbox *out)
{
	const struct kept *k = kept_at(s, number);
	struct letter letter = {
	    .type = MESSAGE_ORDERED,
	    .proof = s->config.sequencer_proof,
	    .body_size = k->size,
	    .view = s->life,
	    .seq = number,
	};
	struct send *send = outbox_send(out, to);
	uint8_t *body = outbox_write(out, send, &s->stamp, &letter);
	send->flags = SEND_BATCH;
	if (k->size > 0)
		memcpy(body, s->ring + k->at, k->size);
	else
		memcpy(send->header->digest, &k->probe, sizeof(k->probe));
}

static void
batch_close(struct sequencer *s, struct outbox *out)
{
	if (s->open.count == 0)
		return;
	if (s->open_outlined)
		outline_stripe(s->open.data, s->open.size, s->config.replicas_count);
	keep(s, s->open.size);
	s->open.count = 0;
	send_kept(s, s->number, s->everybody, out);
}

/* Bytes of requests that one frame has room for. */
static uint32_t
frame_room(const struct sequencer *s, const struct outbox *out)
{
	uint32_t beside = beside_requests(s);
	uint32_t room = out->sends[out->sends_count].capacity;
	return room > beside ? (room - beside) & ~7u : 0;
}

/* With the time, if this request or its outline needs that. */
static void
batch_open(struct sequencer *s, const struct message *m, uint32_t room)
{
	uint32_t least = BATCH_TIME_SIZE + batch_padded(m->header->size);
	uint32_t most = smaller(smaller(room, s->limits.batch_size_max), (int64_t)s->ring_size / 4);
	uint32_t capacity = s->limits.batch_count_max > 1 && most > least ? most : least;
	s->open_timed = (m->header->view & REQUEST_TIMED) != 0;
	s->open = (struct batch){.data = ring_reserve(s, capacity), .capacity = capacity};
	s->open_outlined = s->reports.agreed[NEOBFT_OUTLINES] > 0 &&
			   m->body_size >= OUTLINED_SIZE_MIN && m->header->proof != PROOF_NONE;
	if (s->open_timed || s->open_outlined) {
		batch_time_write(s->open.data, s->open_timed ? s->wall_us : 0);
		s->open.size = BATCH_TIME_SIZE;
	}
}

static void
order(struct sequencer *s, const struct message *m, struct outbox *out)
{
	bool timed = (m->header->view & REQUEST_TIMED) != 0;
	/* A PING may have lowered the limit. Even then a step closes only one batch. */
	bool full = s->open.count >= s->limits.batch_count_max || !batch_fits(&s->open, m);
	bool closes = s->open.count > 0 && (full || (timed && !s->open_timed));
	if (closes)
		batch_close(s, out);
	if (s->open.count == 0)
		batch_open(s, m, frame_room(s, out));
	batch_append(&s->open, m);
	if (!closes && s->open.count >= s->limits.batch_count_max)
		batch_close(s, out);
}

/*
 * Not often, for a liar may ask all the time. Each makes a checkpoint, which displaces the one that
 * a lagging replica is fetching. If they came faster than checkpoints become stable, requests would
 * queue behind ever more of them.
 */
static uint64_t
probe_due_ns(const struct sequencer *s)
{
	bool queued = s->probe_number >= s->backlog;
	return s->probing == 0 || s->busy || queued ? UINT64_MAX : s->probe_ns;
}

/* The replicas take turns. */
static void
probe_order(struct sequencer *s, uint64_t now_ns, struct outbox *out)
{
	replica_set waiting = s->probing & s->probe_turns;
	uint32_t replica = set_first(waiting != 0 ? waiting : s->probing);
	s->probing &= ~replica_bit(replica);
	s->probe_turns = ~set_below(replica + 1);
	uint64_t timeout_ns = s->config.view_timeout_ns;
	s->probes_paid_ns = max_u64(s->probes_paid_ns, now_ns) + timeout_ns;
	uint64_t credit_ns = min_u64(s->probes_paid_ns, PROBES_PER_TIMEOUT * timeout_ns);
	s->probe_ns =
	    max_u64(now_ns + timeout_ns / PROBES_PER_TIMEOUT, s->probes_paid_ns - credit_ns);
	s->probes_given++;
	ring_reserve(s, 0);
	keep(s, 0);
	s->probe_number = s->number;
	kept_at(s, s->number)->probe =
	    (struct probe){.replica = replica, .nonce = s->nonces[replica]};
	send_kept(s, s->number, s->everybody, out);
}

/*
 * Too few replicas may reach this sequencer to tell it the time. Then it must not pass for sound.
 * But a replica cannot report before an echo has shown it this life.
 */
static bool
may_echo(struct sequencer *s, const struct event *event)
{
	if (s->timeless_ns != 0 &&
	    neobft_reports_time_is_known(&s->reports, s->config.faults, event))
		s->timeless_ns = 0;
	return s->timeless_ns == 0 || event->message->header->view != s->life ||
	       event->now_ns <= s->timeless_ns + s->config.view_timeout_ns;
}

/* To all, or in answer to the event's PING or PADDING. */
static void
tick(struct sequencer *s, const struct event *event, struct outbox *out)
{
	s->pulses = event->now_ns > s->pulses ? event->now_ns : s->pulses + 1;
	struct tick word = {.first = s->first, .pulses = s->pulses};
	replica_set to = s->everybody;
	if (event->type == EVENT_MESSAGE)
		to = replica_bit(event->message->header->sender);
	if (event->type == EVENT_MESSAGE && may_echo(s, event)) {
		word.asker = replica_mark(event->message->header->sender);
		word.challenge = event->message->header->seq;
	}
	struct letter letter = {.type = MESSAGE_TICK,
	    .proof = neobft_tick_proof(&s->config),
	    .view = s->life,
	    .seq = s->number};
	struct send *send = outbox_send(out, to);
	outbox_write(out, send, &s->stamp, &letter);
	memcpy(send->header->digest, &word, sizeof(word));
}

/* ---- events --------------------------------------------------------------------------------- */

static void
on_fetch(struct sequencer *s, const struct message_header *h, struct outbox *out)
{
	if (h->view != s->life || h->seq < s->first)
		return;
	for (uint64_t number = h->seq;
	     number <= s->number && number - h->seq < neobft_fetch_count(h, SENT_AGAIN_MAX);
	     number++) {
		uint64_t bytes = beside_requests(s) + kept_at(s, number)->size;
		bool large = bytes > out->sends[out->sends_count].capacity;
		if (large && number > h->seq)
			return;
		send_kept(s, number, replica_bit(h->sender), out);
		s->sent_again++;
		if (large)
			return;
	}
}

static uint64_t
interval_ns(const struct sequencer *s)
{
	uint32_t doublings = s->ticks < TICK_DOUBLINGS_MAX ? s->ticks : TICK_DOUBLINGS_MAX;
	return s->config.view_timeout_ns / TICKS_PER_TIMEOUT << doublings;
}

/* A numbered request that the replicas do not accept would be a hole in all logs. */
static void
on_ping(struct sequencer *s, const struct event *event, struct outbox *out)
{
	const struct protocol_config *own = &s->config;
	const int64_t *agreed = s->reports.agreed;
	if (event->message->header->view == s->life)
		neobft_reports_add(&s->reports, own->faults, event);
	/* Even if f of them lie, each reply quorum has a replica that is not ready. */
	uint32_t quorum = quorum_size(own->replicas_count, own->faults);
	s->paused = quorum_count(s->reports.pausing) >= quorum;
	s->busy = quorum_count(s->reports.busy) >= quorum;
	s->backlog = neobft_reports_backlog(&s->reports, quorum);
	tick(s, event, out);
	if (!s->reports.known)
		return;
	s->limits.request_size_max = smaller(own->request_size_max, agreed[NEOBFT_REQUEST_SIZE]);
	if (!RULE(NEOBFT_LIMITS_OWN))
		s->limits.request_size_max = own->request_size_max;
	s->limits.batch_size_max = (uint32_t)agreed[NEOBFT_BATCH_SIZE];
	s->limits.batch_count_max = smaller(own->batch_count_max, agreed[NEOBFT_BATCH_COUNT]);
	s->limits.slots_count = smaller(own->slots_count, agreed[NEOBFT_CLIENT_SLOTS]);
	s->kept_max = kept_max(&s->limits);
	s->ring_size = ring_size(own, &s->limits);
}

/* False until enough replicas have reported their clocks; no view can begin before that. */
static bool
time_read(struct sequencer *s, const struct event *event, struct outbox *out)
{
	if (!neobft_reports_time_is_known(&s->reports, s->config.faults, event)) {
		s->timeless_ns = s->timeless_ns != 0 ? s->timeless_ns : event->now_ns | 1;
		return false;
	}
	s->wall_us = RULE(NEOBFT_CLOCK_TRUSTED) ? neobft_reports_time_us(&s->reports, event)
						: event->wall_us;
	bool ahead = event->wall_us > s->wall_us;
	uint64_t off_us = ahead ? event->wall_us - s->wall_us : s->wall_us - event->wall_us;
	if (off_us != 0 && !s->overruled)
		outbox_note(out, "this host's clock is %lu ms off: using the replicas' time",
		    off_us / 1000, 0, 0);
	s->overruled = off_us != 0;
	return true;
}

static bool
retry_is_newer(const struct retry *a, const struct retry *b)
{
	return a->timestamp != b->timestamp ? a->timestamp > b->timestamp : a->attempt > b->attempt;
}

/*
 * Replayed requests would make checkpoints faster than a lagging replica can fetch them, or queue
 * up faster than slow replicas execute them.
 */
static bool
repeat_admit(struct sequencer *s, uint64_t now_ns)
{
	if (now_ns >= s->repeats_ns && !s->busy && s->repeat_number < s->backlog) {
		uint32_t interval = s->config.checkpoint_interval;
		s->repeats_ns = now_ns + s->config.view_timeout_ns / REPEATS_PER_TIMEOUT;
		s->repeats_left = interval != 0 ? interval : INTERVAL_ASSUMED;
	}
	if (s->repeats_left == 0)
		return false;
	s->repeats_left--;
	s->repeat_number = s->number + 1;
	return true;
}

/*
 * A relayed request arrives several times, and is numbered once. Other requests that are not new
 * are rationed: they may be replays, but also a first retry, or of a client that has restarted.
 */
static bool
request_admit(struct sequencer *s, const struct message_header *h, uint64_t now_ns)
{
	struct slot *slot = &s->slots[h->sender];
	bool whole = (h->view & BFT_WHOLE) != 0;
	uint64_t attempt = h->view >> BFT_ATTEMPT_SHIFT;
	const struct retry retry = {.timestamp = h->seq, .attempt = 2 * attempt + whole};
	/* A copy is still queued. More of them could lengthen the queue faster than it drains. */
	if (h->seq == slot->newest.timestamp && slot->number >= s->backlog)
		return false;
	if (whole) {
		if (attempt != 0 && !retry_is_newer(&retry, &slot->retried))
			return false;
		slot->retried = retry;
	}
	if (!retry_is_newer(&retry, &slot->newest))
		return repeat_admit(s, now_ns);
	slot->newest = retry;
	slot->number = s->number + 1;
	return true;
}

/* A replay echoes an older TICK, and does not displace the PROBE that waits. */
static void
on_probe(struct sequencer *s, const struct message_header *h)
{
	struct probe_echo echo;
	memcpy(&echo, h->digest, sizeof(echo));
	uint64_t pulses = h->view == s->life ? echo.pulses : 0;
	if (set_has(s->probing, h->sender) && pulses < s->echoes[h->sender])
		return;
	s->probing |= replica_bit(h->sender);
	s->nonces[h->sender] = h->seq;
	s->echoes[h->sender] = pulses;
}

static void
on_message(struct sequencer *s, const struct event *event, struct outbox *out)
{
	const struct message_header *h = event->message->header;
	if (h->type == NEOBFT_FETCH) {
		on_fetch(s, h, out);
	} else if (h->type == NEOBFT_PROBE) {
		on_probe(s, h);
	} else if (h->type == NEOBFT_PING) {
		on_ping(s, event, out);
	} else if (h->type == NEOBFT_PADDING) {
		tick(s, event, out);
	} else if (h->type == NEOBFT_BACKLOG) {
		if (h->view == s->life)
			neobft_reports_add_backlog(&s->reports, h);
	} else {
		if ((h->view & REQUEST_TIMED) != 0 && !time_read(s, event, out))
			return;
		if (s->paused || !request_admit(s, h, event->now_ns))
			return;
		order(s, event->message, out);
		s->ticks = 0;
		if (s->pulses != 0) /* the first TICK announces this life */
			s->tick_ns = event->now_ns + interval_ns(s);
	}
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct sequencer *s = self;
	if (s->life == 0)
		s->life = RULE(NEOBFT_LIVES_MIXED) ? neobft_nonce(&s->config, event) : 1;
	if (event->type == EVENT_MESSAGE) {
		on_message(s, event, out);
	} else if (event->type == EVENT_TIMEOUT) {
		if (s->open.count > 0)
			batch_close(s, out);
		else if (probe_due_ns(s) <= event->now_ns) {
			probe_order(s, event->now_ns, out);
		} else if (s->tick_ns <= event->now_ns) {
			tick(s, event, out);
			s->ticks++;
			s->tick_ns = event->now_ns + interval_ns(s);
		}
	}
}

static uint64_t
deadline(const void *self)
{
	const struct sequencer *s = self;
	if (s->open.count > 0)
		return 0;
	return min_u64(probe_due_ns(s), s->tick_ns);
}

static void
audit(const void *self)
{
	const struct sequencer *s = self;
	check(s->first <= s->number + 1);
	check(s->number - s->first <= s->list_mask || s->first == s->number + 1);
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
	figures_add(list, "ordered", &s->number, true);
	figures_add(list, "sent_again", &s->sent_again, true);
	figures_add(list, "probes", &s->probes_given, true);
}

const struct machine neobft_sequencer = {
    .sends_per_step = SENT_AGAIN_MAX,
    .large_per_step = 1,
    .claims_per_message = claims_per_message,
    .size = size,
    .init = init,
    .screen = screen,
    .step = step,
    .deadline = deadline,
    .audit = audit,
    .view = none,
    .figures = figures,
    .retransmissions = none,
};
