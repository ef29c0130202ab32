/* SPDX-License-Identifier: Apache-2.0 */
/* See shard.h. One core. */
#include "engine/net/shard.h"

#include "engine/api/timestamps.h"
#include "engine/base/phases.h"
#include "engine/net/shard_inner.h"

/* How soon a paced shard that waits for room looks again. */
#define ROOM_LOOK_NS 20000ull

/* Waiting requests that are proven together: the lanes of the widest multi-buffer SHA-256. */
enum { BACKLOG_BURST = 16 };

enum { CONGESTED_RETRIES = 32 }; /* timer_due_ns() */

/* What one message asked of the prover, while its burst is being screened. */
struct screened {
	const struct message *message;
	uint32_t machine;
	uint32_t claims_first;
	uint32_t claims_end;
};

/*
 * New envelopes take the places of those that were used, at the front: buffers
 * that were freed a moment ago are warm, and those never reached stay where they are.
 */
static void
envelopes_refill(struct shard *s)
{
	struct outbox *out = &s->outbox;
	uint32_t used = out->sends_count;
	out->sends_count = 0;
	if (used > 0) {
		uint32_t got = s->config.io.refill(s->config.io.self, out->sends, used);
		if (got < used) {
			uint32_t left = out->sends_ready - used;
			memmove(out->sends + got, out->sends + used, left * sizeof(struct send));
			out->sends_ready = got + left;
		}
	} else if (out->sends_ready < OUTBOX_SENDS_MAX) {
		out->sends_ready += s->config.io.refill(s->config.io.self,
		    out->sends + out->sends_ready, OUTBOX_SENDS_MAX - out->sends_ready);
	}
}

/* Two banks: what came from the burst before is read while steps fill the other. */
static uint8_t *
loop_at(const struct shard *s, uint32_t index)
{
	size_t place = (size_t)s->loops_bank * SHARD_LOOPS_MAX + index;
	return s->loops + place * rounded(s->config.message_size_max);
}

/* A large message to ourselves is kept whole for the next burst. */
static void
loop_add(struct shard *s, const struct send *send)
{
	if (s->loops_count == s->config.loops_max) {
		s->counters.drops[SHARD_DROP_LOOP]++;
		return;
	}
	s->loops_own[s->loops_bank][s->loops_count] = (send->flags & SEND_SEALED) == 0;
	memcpy(loop_at(s, s->loops_count++), send->header, send->header->size);
}

/* Large messages go to the segmenter, and to ourselves where we are a receiver. */
static void
large_post(struct shard *s)
{
	struct outbox *out = &s->outbox;
	for (uint32_t i = 0; i < out->sends_count; i++) {
		struct send *send = &out->sends[i];
		if (send->large == 0)
			continue;
		if ((send->to & s->config.own_mask) == 0) {
			segmenter_post(s->segmenter, send);
			continue;
		}
		loop_add(s, send);
		send->to &= ~s->config.own_mask;
		if (send->to != 0)
			segmenter_post(s->segmenter, send);
	}
}

/* What machines say while they remember has been said before, or is lost as in a network. */
static void
sends_drop(struct shard *s)
{
	struct outbox *out = &s->outbox;
	for (uint32_t i = 0; i < out->sends_count; i++)
		out->sends[i].large = 1;
	s->config.io.transmit(s->config.io.self, out->sends, out->sends_count);
}

void
shard_flush(struct shard *s)
{
	struct outbox *out = &s->outbox;
	enum phase before = phase_enter(PHASE_SEAL);
	out->urgent = false;
	if (__builtin_expect(s->remembering, 0)) {
		sends_drop(s);
	} else if (out->sends_count > 0) {
		const struct shard_io *io = &s->config.io;
		s->counters.sends += out->sends_count;
		if (out->sends_count >= COALESCE_SENDS_MIN && io->slot_clients != NULL &&
		    io->peers->coalescing != 0)
			coalesce_sends(out, &(struct coalesce_clients){io->slot_clients,
						s->slots_count, io->peers->coalescing});
		s->config.crypto_ops->seal(s->config.crypto, out->sends, out->sends_count);
		phase_enter(PHASE_SEND);
		if (out->large_count > 0)
			large_post(s);
		s->config.io.transmit(s->config.io.self, out->sends, out->sends_count);
	}
	if (s->segmenter != NULL)
		segmenter_refill(s->segmenter, out);
	envelopes_refill(s);
	phase_enter(before);
}

bool
shard_room_early(struct shard *s)
{
	while (!shard_room(s, 0)) {
		if (s->segmenter == NULL || s->config.paced ||
		    s->segments_early >= SHARD_SEGMENTS_EARLY_MAX)
			return false;
		uint32_t sent =
		    segmenter_pump(s->segmenter, &s->outbox, &s->stamp, SHARD_SEGMENTS_MAX);
		if (sent == 0)
			return false;
		s->segments_early += sent;
	}
	return true;
}

/* Room for a step on a message or a timeout: what the owner has to take may be in the way. */
static bool
room_for_step(struct shard *s)
{
	if (shard_has_room(s, 1, 0))
		return true;
	s->config.drain(s->config.owner);
	return shard_room_early(s);
}

/* Paced: hands large messages to the io while it has envelopes. True: none is left. */
static bool
large_flush(struct shard *s)
{
	if (s->outbox.large_count > 0)
		shard_flush(s);
	while (segmenter_pending(s->segmenter)) {
		segmenter_pump(s->segmenter, &s->outbox, &s->stamp, SHARD_SEGMENTS_MAX);
		shard_flush(s);
		if (s->outbox.sends_ready == 0)
			return false;
	}
	return true;
}

/* Paced: lets the owner finish what earlier steps began. False: it waits for the io. */
static bool
owner_finish(struct shard *s)
{
	if (s->outbox.urgent) {
		s->urgent = true;
		shard_flush(s);
	}
	do {
		if (!large_flush(s))
			return false;
		s->config.drain(s->config.owner);
	} while (s->outbox.large_count > 0 || segmenter_pending(s->segmenter));
	return true;
}

static inline bool
paced_is_finished(const struct shard *s)
{
	return s->outbox.large_count == 0 && s->outbox.deliveries_count == 0 &&
	       !segmenter_pending(s->segmenter);
}

/*
 * Paced: may the next message be stepped? The spare envelope is one that the owner would have
 * used for a waiting result, so the machine is not given requests that its executor cannot take.
 */
static bool
paced_room(struct shard *s)
{
	bool finished = paced_is_finished(s) && shard_has_room(s, 1, 1);
	return (finished || (owner_finish(s) && shard_room(s, 1))) &&
	       s->loops_count <= SHARD_LOOPS_MAX / 2;
}

static inline bool
is_congested(const struct shard *s)
{
	return s->config.io.peers != NULL && s->config.io.peers->congested;
}

/* Full paths hold back a sequencer's requests, but neither its timers nor its other messages. */
static inline bool
overtakes(const struct shard *s, const struct message *m)
{
	return s->config.forwards && m->header->type != MESSAGE_REQUEST;
}

static inline bool
backlog_room(struct shard *s)
{
	return !(s->config.forwards && is_congested(s)) && paced_room(s);
}

static void
message_defer(struct shard *s, const struct message *m)
{
	if (s->config.paced && backlog_push(&s->backlog, m))
		s->counters.deferred++;
	else
		s->counters.drops[SHARD_DROP_ROOM]++;
}

/* False: the message waits behind those before it, or is dropped. */
static bool
message_admit(struct shard *s, const struct message *m)
{
	if (s->config.paced ? backlog_empty(&s->backlog) && backlog_room(s) : room_for_step(s))
		return true;
	if (s->config.paced && overtakes(s, m) && paced_room(s))
		return true;
	message_defer(s, m);
	return false;
}

/* How many steps in a row have room, as long as each is quiet; 0: that takes a closer look. */
static inline uint32_t
steps_room(const struct shard *s)
{
	const struct outbox *out = &s->outbox;
	uint32_t each = s->config.machine->completions_per_step;
	if (!shard_has_room(s, 1, 1) || s->config.forwards ||
	    (s->config.paced && (!paced_is_finished(s) || s->loops_count > SHARD_LOOPS_MAX / 2)))
		return 0;
	return each > 0 ? (OUTBOX_COMPLETIONS_MAX - out->completions_count) / each : UINT32_MAX;
}

/* Steps a machine. True: it has used no room but that of completions, as most requests do. */
static inline bool
step_is_quiet(struct shard *s, uint32_t machine, const struct event *event)
{
	const struct outbox *out = &s->outbox;
	uint32_t written = out->sends_count + out->deliveries_count;
	uint32_t keeps = out->keeps_ready;
	shard_step(s, machine, event);
	return out->sends_count + out->deliveries_count == written && out->keeps_ready == keeps;
}

static void
notes_take(struct shard *s)
{
	struct outbox *out = &s->outbox;
	for (uint32_t i = 0; i < out->notes_count && s->config.io.note != NULL; i++)
		s->config.io.note(s->config.io.self, &out->notes[i]);
	out->notes_count = 0;
}

void
shard_stepped(struct shard *s, uint32_t machine, uint32_t delivered)
{
	struct outbox *out = &s->outbox;
	for (; delivered < out->deliveries_count; delivered++)
		out->deliveries[delivered].instance = instance_of(s, machine);
	if (out->notes_count > 0)
		notes_take(s);
}

/*
 * The place of the burst's next message, which is taken by counting it. Messages are
 * parsed where they stay: a copy would wait for the stores of its parts.
 */
static inline struct message *
message_place(struct shard *s)
{
	check(s->messages_count < SHARD_BURST_MAX + SHARD_LOOPS_MAX);
	return &s->messages[s->messages_count];
}

/* A segment, or a request for some: now and then a whole message comes out. */
static void
segment_accept(struct shard *s, const struct message *m, bool reliable)
{
	const uint8_t *whole;
	uint32_t whole_size;
	if (s->segmenter == NULL) {
		s->counters.drops[SHARD_DROP_SEGMENT]++;
		return;
	}
	if (m->header->type == MESSAGE_SEGMENT_NACK) {
		segmenter_nack(s->segmenter, s->now_ns, m);
		return;
	}
	enum assembler_verdict verdict =
	    assembler_add(s->assembler, s->now_ns, m, &whole, &whole_size);
	s->counters.drops[SHARD_DROP_SEGMENT] += verdict >= ASSEMBLER_DROPS;
	if (verdict == ASSEMBLER_INCOMPLETE && reliable)
		assembler_rely(s->assembler);
	if (verdict != ASSEMBLER_COMPLETE)
		return;
	struct message *inner = message_place(s);
	enum parse_error error = message_parse(&s->scope, whole, whole_size, inner);
	if (error != PARSE_OK)
		s->counters.drops[SHARD_DROP_PARSE + error]++;
	else if (message_is_segment(inner))
		s->counters.drops[SHARD_DROP_SEGMENT]++;
	else
		s->messages_count++;
}

static void
datagrams_parse(struct shard *s, const struct datagram *list, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		struct message *m = message_place(s);
		enum parse_error error = message_parse(&s->scope, list[i].data, list[i].size, m);
		if (error != PARSE_OK) {
			s->counters.drops[SHARD_DROP_PARSE + error]++;
		} else if (message_is_segment(m)) {
			struct message segment = *m;
			segment_accept(s, &segment, list[i].reliable);
		} else {
			m->own = list[i].own;
			s->messages_count++;
		}
	}
	s->counters.datagrams += count;
}

/* Our own large messages of the burst before: they passed our own seal, or were relayed. */
static void
loops_parse(struct shard *s)
{
	for (uint32_t i = 0; i < s->loops_count; i++) {
		struct message *m = message_place(s);
		const uint8_t *data = loop_at(s, i);
		uint32_t size = ((const struct message_header *)(const void *)data)->size;
		enum parse_error error = message_parse(&s->scope, data, size, m);
		check(error == PARSE_OK);
		m->own = s->loops_own[s->loops_bank][i];
		s->messages_count++;
	}
	s->loops_count = 0;
	s->loops_bank ^= 1;
}

/*
 * Which machine a message is for: a client has one, a replica one an instance.
 * The number behind the machines' stands for the owner.
 */
static inline uint32_t
machine_of(const struct shard *s, const struct message *m)
{
	uint8_t type = m->header->type;
	if (s->config.own_mask == 0)
		return type == MESSAGE_NOTICE && s->config.screen != NULL ? 1 : 0;
	if (s->config.screen != NULL && (type == MESSAGE_FETCH || type == MESSAGE_BLOCKS))
		return s->config.machines_count;
	uint32_t machine = m->header->instance;
	if (__builtin_expect(s->config.instance_stride > 1, 0)) {
		if (machine % s->config.instance_stride != s->config.instance_first)
			return UINT32_MAX;
		machine /= s->config.instance_stride;
	}
	return machine < s->config.machines_count ? machine : UINT32_MAX;
}

static enum verdict
replies_screen(struct shard *s, const struct message *m)
{
	const struct message_header *h = m->header;
	if (s->config.own_mask != 0 || h->sender >= s->scope.replicas_count ||
	    h->proof != s->reply_proof || h->proof > PROOF_MAC || h->size > COALESCE_SIZE_MAX)
		return VERDICT_DROP;
	claims_add_message(s->claims, m, h->sender, 0);
	return VERDICT_STEP;
}

static inline enum verdict
message_screen(struct shard *s, uint32_t machine, const struct message *m)
{
	if (machine == s->config.machines_count)
		return s->config.screen(s->config.owner, m, s->claims);
	if (m->header->type == MESSAGE_REPLIES)
		return replies_screen(s, m);
	return s->config.machine->screen(s->machines[machine], m, s->claims);
}

bool
shard_remember(struct shard *s, const uint8_t *bytes, uint32_t size)
{
	struct message m;
	if (message_parse(&s->scope, bytes, size, &m) != PARSE_OK)
		return false;
	uint32_t machine = machine_of(s, &m);
	if (machine >= s->config.machines_count || !room_for_step(s))
		return false;
	timestamps_scan(s->timestamps, s->slots_count, &m);
	struct event event = {
	    .type = EVENT_REMEMBERED, .now_ns = s->now_ns, .wall_us = s->wall_us, .message = &m};
	shard_step(s, machine, &event);
	return true;
}

void
shard_remembered(struct shard *s)
{
	shard_flush(s);
	s->remembering = false;
	if (s->config.machine->counter != NULL && s->config.machines_count > 0)
		s->config.crypto_ops->count_on(
		    s->config.crypto, s->config.machine->counter(s->machines[0]));
	s->outbox.keep = s->config.io.keep;
	s->outbox.progress = s->config.io.progress;
	s->outbox.keeper = s->config.io.self;
}

/* Does the largest message's worth of claims fit behind what is there? */
static inline bool
claims_room(const struct shard *s)
{
	return s->claims->count + s->claims_per_message <= CLAIMS_MAX &&
	       s->claims->scratch_count + CLAIMS_SCRATCH_PER_MESSAGE <= CLAIMS_SCRATCH_MAX;
}

/* Screens messages from *next on, as many as the list of claims holds. */
static uint32_t
messages_screen(struct shard *s, uint32_t *next, struct screened *list)
{
	struct claims *claims = s->claims;
	uint32_t count = 0;
	claims->count = 0;
	claims->scratch_count = 0;
	const struct message *m = &s->messages[*next];
	for (const struct message *end = &s->messages[s->messages_count]; m < end && claims_room(s);
	     m++) {
		uint32_t machine = machine_of(s, m);
		uint32_t first = claims->count;
		uint32_t scratch_first = claims->scratch_count;
		if (machine == UINT32_MAX) {
			s->counters.drops[SHARD_DROP_INSTANCE]++;
			continue;
		}
		if (message_screen(s, machine, m) == VERDICT_DROP) {
			claims->count = first;
			claims->scratch_count = scratch_first;
			s->counters.drops[SHARD_DROP_SCREEN]++;
			continue;
		}
		check(claims->count - first <= s->claims_per_message);
		check(claims->scratch_count - scratch_first <= CLAIMS_SCRATCH_PER_MESSAGE);
		list[count++] = (struct screened){m, machine, first, claims->count};
	}
	*next = (uint32_t)(m - s->messages);
	return count;
}

static inline bool
proven(const struct claims *claims, const struct screened *one)
{
	for (size_t i = one->claims_first; i < one->claims_end; i++) {
		if (__builtin_expect(!claims->holds[i], 0) && !claims->list[i].optional)
			return false;
	}
	return true;
}

/* A request's sender is a client's slot; of all else, a replica. */
static inline void
peer_hear(struct shard *s, const struct message_header *header)
{
	if (header->type == MESSAGE_REQUEST || header->sender >= LIMIT_REPLICAS)
		return;
	s->peers[header->sender].messages++;
	s->peers[header->sender].heard_ns = s->now_ns;
}

/*
 * Decides the claims about a reply out of a proven REPLIES. Its digest and its sender's MAC hold;
 * any other claim is rare, and goes to the prover.
 */
static inline bool
reply_prove(struct shard *s, const struct screened *one)
{
	const struct message *m = one->message;
	struct claims *claims = s->claims;
	bool all = true;
	for (uint32_t i = one->claims_first; i < one->claims_end; i++) {
		struct claim *c = &claims->list[i];
		bool covered = c->kind == CLAIM_MAC
				   ? c->data == m->header && c->key == m->header->sender
				   : c->kind == CLAIM_DIGEST && c->data == m->body &&
					 c->proof == m->header->digest;
		c->kind = covered ? CLAIM_PROVEN : c->kind;
		all &= claims->holds[i] = covered;
	}
	if (__builtin_expect(all, 1))
		return true;
	s->config.crypto_ops->prove(s->config.crypto, claims);
	return proven(claims, one);
}

/* Steps a client's machine on each reply of a proven REPLIES. False: some found no room. */
static bool
replies_step(struct shard *s, struct event event)
{
	const struct machine *machine = s->config.machine;
	struct claims *claims = s->claims;
	const uint32_t first = claims->count;
	const uint32_t scratch_first = claims->scratch_count;
	bool digests = s->byzantine || (event.message->header->view & COALESCE_VIEW_DIGESTS) != 0;
	struct coalesce_reader r;
	struct message m = {.header = &r.reply.header, .proof = event.message->proof};
	coalesce_open(&r, event.message);
	event.message = &m;
	event.holds = claims->holds + first;
	for (uint32_t room = 0; coalesce_next(&r);
	     claims->count = first, claims->scratch_count = scratch_first) {
		if (room == 0 && (room = steps_room(s)) == 0 &&
		    (room = s->config.paced ? paced_room(s) : room_for_step(s)) == 0)
			return false;
		uint64_t *body = s->bodies[s->outbox.completions_count % OUTBOX_COMPLETIONS_MAX];
		m.body = (const uint8_t *)body;
		m.body_size = r.body_size;
		if (m.body_size > 0)
			memcpy(body, r.reply.body, sizeof(r.reply.body));
		if (machine->screen(s->machines[0], &m, claims) == VERDICT_DROP) {
			s->counters.drops[SHARD_DROP_SCREEN]++;
			continue;
		}
		if (m.body_size > 0 && digests && !r.digested) {
			const struct digest_job job = {body, m.body_size, r.reply.header.digest};
			s->config.crypto_ops->digest(s->config.crypto, &job, 1);
			r.digested = true;
		}
		if (!reply_prove(s, &(struct screened){&m, 0, first, claims->count})) {
			s->counters.drops[SHARD_DROP_PROOF]++;
			continue;
		}
		event.claims_count = claims->count - first;
		s->counters.messages++;
		room = step_is_quiet(s, 0, &event) ? room - 1 : 0;
	}
	return true;
}

static void
messages_step(struct shard *s, const struct screened *list, uint32_t count, const uint64_t *waited)
{
	struct event event = {
	    .type = EVENT_MESSAGE,
	    .held_ms = s->held_ms,
	    .now_ns = s->now_ns,
	    .wall_us = s->wall_us,
	    .paused_ns = s->paused_ns,
	    .frontier = s->frontier,
	};
	uint32_t room = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (!proven(s->claims, &list[i])) {
			s->counters.drops[SHARD_DROP_PROOF]++;
			continue;
		}
		event.holds = s->claims->holds + list[i].claims_first;
		event.claims_count = list[i].claims_end - list[i].claims_first;
		event.message = list[i].message;
		peer_hear(s, event.message->header);
		if (list[i].machine == s->config.machines_count) {
			s->counters.messages++;
			s->config.step(s->config.owner, &event);
			continue;
		}
		if (waited != NULL && event.message != s->messages && !backlog_room(s)) {
			s->backlog.read = waited[event.message - s->messages];
			s->messages_count = 0;
			return;
		}
		if (room == 0 && waited == NULL) {
			if (!message_admit(s, event.message))
				continue;
			room = i + 1 < count && backlog_empty(&s->backlog) ? steps_room(s) : 0;
		}
		if (event.message->header->type != MESSAGE_REPLIES) {
			s->counters.messages++;
			room = step_is_quiet(s, list[i].machine, &event) && room > 0 ? room - 1 : 0;
			continue;
		}
		room = 0;
		/* If it has to wait, the replies that were stepped come again, as duplicates. */
		if (!claims_room(s) || !replies_step(s, event))
			message_defer(s, event.message);
	}
}

/*
 * `waited`: the messages' positions in the backlog, or NULL if they are new. There is room for the
 * first of those; the rest stay there if they find none.
 */
static uint32_t
messages_run(struct shard *s, const uint64_t *waited)
{
	struct screened list[SHARD_BURST_MAX + SHARD_LOOPS_MAX];
	uint32_t next = 0;
	uint32_t steps = 0;
	while (next < s->messages_count) {
		phase_enter(PHASE_SCREEN);
		uint32_t count = messages_screen(s, &next, list);
		phase_enter(PHASE_PROVE);
		if (s->claims->count > 0)
			s->config.crypto_ops->prove(s->config.crypto, s->claims);
		s->counters.claims += s->claims->count;
		phase_enter(PHASE_STEP);
		messages_step(s, list, count, waited);
		steps += count;
	}
	s->messages_count = 0;
	return steps;
}

/*
 * Paced: all due timers fire before anything is executed. Otherwise the replies to what the first
 * one delivers could use up the room in every burst, and starve the others.
 */
static bool
timer_room(struct shard *s, uint32_t round)
{
	if (!s->config.paced)
		return room_for_step(s);
	return (round > 0 && s->outbox.large_count == 0 && shard_has_room(s, 1, 0)) ||
	       paced_room(s);
}

/*
 * A client's retries would queue up behind the requests that have not left yet, so they wait while
 * its paths are full. New requests may keep these full for ever, so the wait is bounded.
 */
static inline uint64_t
timer_due_ns(const struct shard *s, uint32_t machine)
{
	uint64_t due_ns = s->config.machine->deadline(s->machines[machine]);
	bool waits = s->config.own_mask == 0 && is_congested(s) && due_ns != TIME_NEVER;
	return waits ? due_ns + CONGESTED_RETRIES * s->distance.timing.retry_ns : due_ns;
}

/*
 * "What has arrived is handled before any timer fires": so this comes after. A machine does its
 * most urgent task first. Input that keeps such a task due would starve the others, so now and then
 * a replica catches up on all of them.
 */
static uint32_t
timers_run(struct shard *s)
{
	struct event event = {
	    .type = EVENT_TIMEOUT,
	    .now_ns = s->now_ns,
	    .wall_us = s->wall_us,
	    .paused_ns = s->paused_ns,
	    .frontier = s->frontier,
	};
	if (s->transferred != NULL)
		event.transferred = __atomic_load_n(s->transferred, __ATOMIC_RELAXED);
	uint32_t steps = 0;
	bool catches_up = s->late_bursts == SHARD_LATE_BURSTS;
	uint32_t most = catches_up ? SHARD_TIMEOUTS_LATE_MAX : SHARD_TIMEOUTS_MAX;
	for (uint32_t i = 0; i < s->config.machines_count; i++) {
		for (uint32_t round = 0; round < most; round++) {
			if (timer_due_ns(s, i) > s->now_ns || !timer_room(s, round))
				break;
			uint32_t sends = s->outbox.sends_count;
			s->counters.timeouts++;
			shard_step(s, i, &event);
			if (s->outbox.sends_count > sends)
				s->timer_sent_ns = s->now_ns;
			steps++;
		}
	}
	bool late = steps >= SHARD_TIMEOUTS_MAX && !catches_up && s->config.own_mask != 0;
	s->late_bursts = late ? s->late_bursts + 1 : 0;
	return steps;
}

/* Large messages move on a bounded number of segments a burst. */
static uint32_t
segments_run(struct shard *s)
{
	uint32_t sent = assembler_timeout(s->assembler, s->now_ns, &s->outbox, &s->stamp);
	assembler_release(s->assembler);
	if (s->outbox.sends_count > 0)
		shard_flush(s);
	if (segmenter_pending(s->segmenter)) {
		sent += segmenter_pump(s->segmenter, &s->outbox, &s->stamp, SHARD_SEGMENTS_MAX);
		shard_flush(s);
	}
	return sent;
}

/* The next waiting message, or a run of requests: these are cheap to prove again. */
static uint32_t
backlog_take(struct shard *s, uint64_t waited[BACKLOG_BURST])
{
	uint32_t count = 0;
	do {
		waited[count] = s->backlog.read;
		s->messages[count] = backlog_pop(&s->backlog);
	} while (s->messages[count++].header->type == MESSAGE_REQUEST && count < BACKLOG_BURST &&
		 !backlog_empty(&s->backlog));
	if (count > 1 && s->messages[count - 1].header->type != MESSAGE_REQUEST)
		s->backlog.read = waited[--count];
	s->messages_count = count;
	return count;
}

/*
 * Steps waiting messages while there is room. If there are any, the burst's own messages queue up
 * behind them first, except those of state transfer, which need no room.
 */
static uint32_t
backlog_run(struct shard *s)
{
	uint32_t count = s->messages_count;
	s->messages_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (machine_of(s, &s->messages[i]) < s->config.machines_count &&
		    !overtakes(s, &s->messages[i]))
			message_defer(s, &s->messages[i]);
		else
			s->messages[s->messages_count++] = s->messages[i];
	}
	uint32_t steps = messages_run(s, NULL);
	while (steps < SHARD_BACKLOG_STEPS && !backlog_empty(&s->backlog) && backlog_room(s)) {
		uint64_t waited[BACKLOG_BURST];
		steps += backlog_take(s, waited);
		messages_run(s, waited);
	}
	return steps;
}

/* The rest of a paced burst, whose messages have been parsed. */
static uint32_t
paced_run(struct shard *s)
{
	uint64_t sends = s->counters.sends;
	s->urgent = false;
	backlog_release(&s->backlog);
	owner_finish(s);
	uint32_t steps = backlog_empty(&s->backlog) ? messages_run(s, NULL) : backlog_run(s);
	phase_enter(PHASE_STEP);
	if (s->now_ns >= s->timers_from_ns)
		steps += timers_run(s);
	/* Completions point into this burst's messages, so they cannot wait for the io. */
	if (!owner_finish(s))
		s->config.drain(s->config.owner);
	assembler_timeout(s->assembler, s->now_ns, &s->outbox, &s->stamp);
	assembler_release(s->assembler);
	if (s->outbox.sends_count > 0)
		shard_flush(s);
	steps += s->counters.sends > sends;
	s->counters.bursts += steps > 0;
	return steps;
}

static void
machines_retime(struct shard *s)
{
	s->distance_due_ns = s->now_ns + DISTANCE_PERIOD_NS;
	if (s->config.machine->retime == NULL || !distance_update(&s->distance, s->config.io.peers))
		return;
	for (uint32_t i = 0; i < s->config.machines_count; i++)
		s->config.machine->retime(s->machines[i], &s->distance.timing);
}

uint32_t
shard_run(struct shard *s, uint64_t now_ns, const struct datagram *list, uint32_t count)
{
	check(count <= SHARD_BURST_MAX);
	check(now_ns >= s->now_ns);
	s->now_ns = now_ns;
	s->segments_early = 0;
	if (__builtin_expect(now_ns > s->distance_due_ns, 0))
		machines_retime(s);
	if (s->segmenter != NULL)
		segmenter_advance(s->segmenter, now_ns);
	phase_enter(PHASE_PARSE);
	if (s->outbox.sends_ready < OUTBOX_SENDS_MAX / 2)
		shard_flush(s);
	if (s->loops_count > 0)
		loops_parse(s);
	datagrams_parse(s, list, count);
	if (s->config.paced)
		return paced_run(s);
	uint32_t steps = messages_run(s, NULL);
	phase_enter(PHASE_STEP);
	steps += timers_run(s);
	s->urgent = s->outbox.urgent;
	if (s->urgent)
		shard_flush(s);
	s->config.drain(s->config.owner);
	if (s->segmenter != NULL)
		steps += segments_run(s);
	else if (s->outbox.sends_count > 0)
		shard_flush(s);
	s->counters.bursts += steps > 0;
	return steps;
}

uint64_t
shard_deadline(const struct shard *s)
{
	uint64_t at_ns = s->loops_count > 0 ? s->now_ns : TIME_NEVER;
	for (uint32_t i = 0; i < s->config.machines_count; i++) {
		uint64_t machine_ns = timer_due_ns(s, i);
		at_ns = machine_ns < at_ns ? machine_ns : at_ns;
	}
	if (s->segmenter == NULL)
		return at_ns;
	if (segmenter_pending(s->segmenter))
		return s->now_ns;
	if (at_ns < s->timers_from_ns)
		at_ns = s->timers_from_ns;
	if (!backlog_empty(&s->backlog) && at_ns > s->now_ns + ROOM_LOOK_NS)
		at_ns = s->now_ns + ROOM_LOOK_NS;
	uint64_t assembler_ns = assembler_deadline(s->assembler);
	return assembler_ns < at_ns ? assembler_ns : at_ns;
}

bool
shard_recovering(const struct shard *s)
{
	const struct machine *machine = s->config.machine;
	for (uint32_t i = 0; machine->recovering != NULL && i < s->config.machines_count; i++) {
		if (machine->recovering(s->machines[i]))
			return true;
	}
	return false;
}

const char *
shard_drop_name(uint32_t drop)
{
	static const char *const names[SHARD_DROPS_COUNT] = {
	    [SHARD_DROP_PARSE + PARSE_OK] = "drop_none",
	    [SHARD_DROP_PARSE + PARSE_SHORT] = "drop_short",
	    [SHARD_DROP_PARSE + PARSE_SIZE] = "drop_size",
	    [SHARD_DROP_PARSE + PARSE_VERSION] = "drop_version",
	    [SHARD_DROP_PARSE + PARSE_CLUSTER] = "drop_cluster",
	    [SHARD_DROP_PARSE + PARSE_PROTOCOL] = "drop_protocol",
	    [SHARD_DROP_PARSE + PARSE_PROOF] = "drop_proof_kind",
	    [SHARD_DROP_INSTANCE] = "drop_instance",
	    [SHARD_DROP_SEGMENT] = "drop_segment",
	    [SHARD_DROP_SCREEN] = "drop_screened",
	    [SHARD_DROP_PROOF] = "drop_unproven",
	    [SHARD_DROP_ROOM] = "drop_no_room",
	    [SHARD_DROP_LOOP] = "drop_loop_large",
	};
	return drop < SHARD_DROPS_COUNT ? names[drop] : NULL;
}
