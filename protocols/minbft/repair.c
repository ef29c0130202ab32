/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What is missing: now and then, and more often while nothing moves, a replica says how far it has
 * read each of the others. Anybody may answer with what they said, for it proves itself. Batches
 * are fetched by their digests. See replica.h. One core.
 */
#include "protocols/common/reorder.h"
#include "protocols/minbft/replica.h"

enum {
	FETCHES_PER_STEP = 8,
	LOGS_PER_STATUS = 8, /* of one replica's messages */
	TICKS_IDLE = 8,	     /* ticks between two STATUS messages without need */
	TICKS_EACH = 4,	     /* ticks without a move before they become half as many */
	TICKS_DOUBLINGS = 3,
	VIEWS_LAG_MAX = 8, /* a replica further behind does not follow the view changes */
};

uint32_t
minbft_repair_size_max(const struct protocol_config *config)
{
	uint32_t status = minbft_status_size(config->replicas_count);
	uint32_t log = MINBFT_LOG_MAX * (uint32_t)sizeof(struct said);
	return (uint32_t)sizeof(struct message_header) + (status > log ? status : log) +
	       proof_size(config->protocol_proof, config->replicas_count);
}

/* ---- asking -------------------------------------------------------------------------- */

void
minbft_repair_status(struct minbft *r, struct outbox *out)
{
	/* The STATUS stays due for the next step. */
	if (minbft_probe_is_due(r)) {
		minbft_probe_send(r, out);
		return;
	}
	uint32_t n = r->me.config.replicas_count;
	struct status_body b = {
	    .stable = r->stable.seq, .executed = r->executed, .wall_us = r->me.wall_us};
	replica_set hears = 0;
	bool votes = !r->silent && !r->hangs && !minbft_order_abstains(r);
	for (uint32_t i = 0; i < n && votes; i++) {
		/*
		 * A primary that fetches a state is of no use, and may not even reach its view.
		 * Other views may have to wait for it.
		 */
		uint64_t view = max_u64(r->said.change, r->peers[i].change);
		bool unfit = r->heartbeat.fetches && minbft_primary(r, view) == r->me.config.self;
		if (!unfit && minbft_is_recent(r, r->peers[i].heard_ns))
			hears |= replica_bit(i);
	}
	b.hears = set_lower(hears);
	uint64_t upper = set_upper(hears);
	r->status = false;
	r->status_ns = r->me.now_ns;
	struct draft draft = {
	    .type = MINBFT_STATUS,
	    .body_size = minbft_status_size(n),
	    .view = r->said.change,
	    .seq = r->advancing ? QUESTION_ADVANCING : 0,
	};
	r->advancing = false;
	uint8_t *body = member_send(&r->me, member_others(&r->me), &draft, out);
	memcpy(body, &b, sizeof(b));
	memcpy(body + draft.body_size - set_upper_size(n), &upper, set_upper_size(n));
	for (uint32_t i = 0; i < n; i++) {
		const struct stream *stream = &r->streams[i];
		/* Nothing more is asked of what no correct replica says. */
		uint64_t read = stream->broken ? UINT64_MAX : stream->at.counter;
		memcpy(body + sizeof(b) + i * sizeof(read), &read, sizeof(read));
	}
	r->figures.statuses++;
}

/* Bodies that are needed and not here: `again` those, too, that were asked for before. */
static void
bodies_fetch(struct minbft *r, bool again, struct outbox *out)
{
	uint32_t count = 0;
	uint32_t most = protocol_table(&r->me.config, FETCHES_PER_STEP);
	uint64_t end = r->checkpoints.stable + r->slots_count;
	replica_set holders = replica_bit(minbft_primary(r, r->said.view));
	if (reorder_is_assumed(&r->me) || member_others(&r->me) == 0)
		return;
	for (uint64_t seq = r->checkpoints.stable + 1; count < most && seq <= end; seq++) {
		struct slot *s = minbft_log_find(r, seq);
		if (s == NULL)
			continue;
		if (s->decided)
			memcpy(s->wanted32, s->final32, 32);
		if (digest_is_zero(s->wanted32) || minbft_log_body(r, s, s->wanted32) != NULL ||
		    (s->want.tries != 0 && !again) || !fetch_is_due(&r->fetcher, &s->want))
			continue;
		question_fetch(&r->fetcher, fetch_ask(&r->fetcher, &s->want, holders, seq),
		    (struct word){MINBFT_FETCH, 0, seq, s->wanted32}, out);
		r->figures.fetches++;
		count++;
	}
}

/* Something was said that cannot be read yet. */
static bool
streams_wait(const struct minbft *r)
{
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct stream *s = &r->streams[i];
		if (!s->broken && (s->heard > s->at.counter || s->at.counter < r->marks[i].counter))
			return true;
	}
	return false;
}

static uint64_t
tick_next_ns(struct minbft *r, bool moved)
{
	r->tick_quiet = moved ? 0 : r->tick_quiet + 1;
	return r->me.now_ns +
	       timer_resend_ns(r->tick_ns, r->tick_quiet, TICKS_EACH, TICKS_DOUBLINGS);
}

/* A view change takes f + 1 expired timers, and the client may reach fewer replicas than that. */
static void
request_spread(struct minbft *r, bool stalled, struct outbox *out)
{
	/* A step has room for one large message, which minbft_stream_repeat() may need. */
	bool room = r->streams[r->me.config.self].at.counter >= r->said.counter;
	if (!room || !requests_spread(&r->requests, out))
		requests_remind(&r->requests, room || !stalled ? minbft_orderer(r) : 0, out);
}

/* Execution can go on without a stream that has a gap, so the hindmost stream is what counts. */
static bool
repair_can_wait(struct minbft *r, bool waits)
{
	uint64_t position = UINT64_MAX;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct stream *s = &r->streams[i];
		if (!s->broken && s->heard > s->at.counter)
			position = min_u64(position, s->at.counter);
	}
	if (!minbft_active(r) || r->checkpoints.moving || minbft_is_outrun(r) ||
	    (r->committed > r->executed && r->me.now_ns - r->progress_ns > r->me.config.reorder_ns))
		reorder_on_loss(&r->me);
	reorder_sample(&r->me, position != UINT64_MAX && r->executed == r->tick_executed);
	return reorder_tick(&r->me, position != UINT64_MAX ? position : r->executed, waits);
}

void
minbft_repair_tick(struct minbft *r, struct outbox *out)
{
	uint64_t mark = r->executed + r->said.counter + r->committed;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		mark += r->streams[i].at.counter;
	bool moved = mark != r->tick_mark;
	/* A liar's messages move the mark, too. */
	bool stalled = !moved || r->me.now_ns - r->progress_ns > r->me.config.view_timeout_ns / 2;
	bool waits = r->requests.pool.count > 0 || r->committed > r->executed || streams_wait(r) ||
		     !minbft_active(r) || r->stable.seq > r->checkpoints.stable ||
		     r->checkpoints.moving;
	bool patient = repair_can_wait(r, waits);
	stalled &= moved || !patient;
	r->tick_mark = mark;
	r->tick_at_ns = tick_next_ns(r, moved);
	r->tick++;
	const struct heartbeat_status status = {
	    .recovering = r->silent, .progressed = moved, .moving = r->checkpoints.moving};
	heartbeat_tick(&r->heartbeat, &status, out);
	/* Behind a full journal it takes no requests. */
	bool late = r->heartbeat.writing_ns != 0 ||
		    requests_waited_ns(&r->requests) > r->me.config.view_timeout_ns;
	r->hangs = late && heartbeat_disk_hangs(&r->heartbeat, out);
	requests_look_again(&r->requests);
	minbft_view_tick(r, out);
	request_spread(r, stalled, out);
	r->awake_ns += r->tick_at_ns - r->me.now_ns;
	if (stalled) {
		minbft_stream_repeat(r, out);
		minbft_remember_sync(r, out);
		r->repeats = MINBFT_VOTES_KEPT;
	}
	if (checkpoints_need_state(&r->checkpoints, stalled || minbft_is_outrun(r)))
		checkpoints_catch_up(&r->checkpoints, out);
	minbft_checkpoint_expire(r, out);
	bodies_fetch(r, true, out);
	/* A censor's old PREPAREs could hide that f + 1 have left, however long this timer is. */
	r->status |= r->requests.pool.count > 0 &&
		     r->me.now_ns - r->requests.head_ns > r->me.config.view_timeout_ns;
	/* Nothing follows a VIEW-CHANGE, so its loss leaves no gap. */
	r->advancing = (patient || (r->executed != r->tick_executed && !streams_wait(r))) &&
		       minbft_active(r) && !r->status && r->asked <= r->said.change;
	r->tick_executed = r->executed;
	r->status |= (waits && !moved) || streams_wait(r) ||
		     r->me.now_ns - r->status_ns >= TICKS_IDLE * r->tick_ns;
	r->news = true;
}

/* ---- answering ------------------------------------------------------------------------- */

/* A STATUS is also a heartbeat, an acknowledgement and a sample of its sender's clock. */
static void
peer_observe(struct minbft *r, const struct message *m, const struct status_body *b)
{
	struct peer *p = &r->peers[m->header->sender];
	uint32_t self = r->me.config.self;
	uint64_t delay_us = REQUESTS_LATE_TIMEOUTS * backoff_timeout_ns(&r->backoff, &r->me) / 1000;
	bool agrees = b->wall_us <= r->me.wall_us + BATCH_TIME_AHEAD_US &&
		      b->wall_us + BATCH_TIME_AHEAD_US + delay_us >= r->me.wall_us;
	if (agrees)
		p->agreed_tick = r->tick;
	/* A replayed one looks like a wrong clock. It must not undo the last before that is used.
	 */
	agrees |= p->clock_agrees && p->agreed_tick == r->tick;
	r->news |= agrees != p->clock_agrees;
	p->clock_agrees = agrees;
	p->heard_ns = r->awake_ns;
	uint64_t upper = 0;
	uint32_t upper_size = set_upper_size(r->me.config.replicas_count);
	memcpy(&upper, m->body + m->body_size - upper_size, upper_size);
	if (set_has(set_join(b->hears, upper), self) && m->header->view <= r->said.change) {
		uint64_t lag = r->said.change - m->header->view;
		if (lag <= VIEWS_LAG_MAX)
			p->linked_ns = r->awake_ns;
		/* On a slow link, each timeout of the round trip may add a view. */
		if (lag <= VIEWS_LAG_MAX + 2 * LENIENCY_TIMEOUTS)
			p->trusted_ns = r->me.now_ns;
	}
	uint64_t read;
	memcpy(&read, m->body + sizeof(*b) + self * sizeof(read), sizeof(read));
	p->acknowledged = read > p->acknowledged ? read : p->acknowledged;
}

/* Times that are ahead are kept apart, or all would look old once a wrong clock is corrected. */
static bool
status_admit(const struct minbft *r, struct peer *p, uint64_t wall_us)
{
	uint64_t ahead_us = r->me.wall_us + BATCH_TIME_AHEAD_US;
	if (p->shares[0].number > ahead_us)
		p->shares[0].number = 0; /* this host's clock has been set back */
	return question_admit(
	    &p->shares[wall_us > ahead_us], &r->me, (struct question){.number = wall_us});
}

void
minbft_repair_on_status(struct minbft *r, const struct message *m)
{
	struct status_body b;
	uint16_t from = m->header->sender;
	struct peer *p = &r->peers[from];
	memcpy(&b, m->body, sizeof(b));
	peer_observe(r, m, &b);
	if (!status_admit(r, p, b.wall_us))
		return;
	if (b.wall_us >= p->shares[0].number)
		p->change = m->header->view;
	p->stable = b.stable;
	p->executed = b.executed;
	p->offer_due = p->offered != 0 || minbft_outruns(r, b.executed);
	p->owed = 0;
	replica_set authors = question_relays(&r->me, from + r->tick);
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		memcpy(&p->read[i], m->body + sizeof(b) + i * sizeof(uint64_t), sizeof(uint64_t));
		p->logs[i] = LOGS_PER_STATUS;
		if (p->read[i] < r->streams[i].heard && set_has(authors, i) &&
		    m->header->seq != QUESTION_ADVANCING)
			p->owed |= replica_bit(i);
	}
	if (p->owed != 0 || p->offer_due || p->stable < r->stable.seq)
		r->answers |= replica_bit(from);
}

/* The next messages of one replica. False: there are none. */
static bool
log_send(struct minbft *r, struct peer *p, uint32_t whose, struct outbox *out)
{
	struct said list[MINBFT_LOG_MAX];
	uint32_t count = 0;
	uint64_t base = r->streams[whose].base.counter;
	/* What is older is covered by the checkpoint that goes with it. */
	if (p->read[whose] < base && minbft_stream_find(r, whose, p->read[whose] + 1) == NULL)
		p->read[whose] = base;
	while (count < MINBFT_LOG_MAX) {
		const struct entry *e = minbft_stream_find(r, whose, p->read[whose] + 1);
		/* What others hear of its own must be on disk by then. */
		if (e == NULL || (whose == r->me.config.self && r->me.config.durable &&
				     p->read[whose] >= r->told))
			break;
		list[count++] = e->said;
		p->read[whose]++;
	}
	if (count == 0)
		return false;
	struct draft draft = {
	    .type = MINBFT_LOG,
	    .proof = PROVEN_BY(PROOF_NONE),
	    .body_size = count * (uint32_t)sizeof(*list),
	    .view = whose,
	    .seq = list[0].header.seq,
	    .body = list,
	};
	member_send(&r->me, replica_bit((uint32_t)(p - r->peers)), &draft, out);
	r->figures.resent += count;
	return true;
}

/* One step's share of what others are owed: each may be large. */
void
minbft_repair_answer(struct minbft *r, struct outbox *out)
{
	uint32_t peer = fetch_next_served(&r->fetcher, r->answers);
	struct peer *p = &r->peers[peer];
	if (p->stable < r->stable.seq) {
		p->stable = r->stable.seq;
		minbft_checkpoint_send_stable(r, replica_bit(peer), out);
		return;
	}
	if (p->offer_due) {
		p->offer_due = false;
		minbft_checkpoint_offer(r, peer, out);
		return;
	}
	if (p->owed == 0) {
		r->answers &= ~replica_bit(peer);
		return;
	}
	uint32_t whose = set_first(p->owed);
	if (p->logs[whose] == 0 || !log_send(r, p, whose, out))
		p->owed &= ~replica_bit(whose);
	else
		p->logs[whose]--;
}

void
minbft_repair_on_fetch(struct minbft *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct slot *s = minbft_log_find(r, h->seq);
	const struct body *b = s != NULL ? minbft_log_body(r, s, h->digest) : NULL;
	if (b == NULL)
		return;
	struct draft answer = {
	    .type = MINBFT_BODY, .body_size = b->size, .body = minbft_log_bytes(r, s, b)};
	r->figures.resent += question_serve(&r->fetcher, h, answer, out);
}

/* A body that was asked for proves itself: its digest is known. */
enum verdict
minbft_repair_screen_body(const struct minbft *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	const struct slot *s = minbft_log_find(r, h->seq);
	if (h->seq == 0)
		return minbft_probe_screen(r, m, claims);
	if (h->proof != PROOF_NONE || s == NULL || s->want.tries == 0 || m->body_size == 0)
		return VERDICT_DROP;
	claims_add_digest(claims, m->body, m->body_size, h->digest);
	return minbft_log_screen_body(r, m, claims);
}

void
minbft_repair_on_body(struct minbft *r, const struct event *event, struct outbox *out)
{
	const struct message_header *h = event->message->header;
	const struct slot *s = minbft_log_find(r, h->seq);
	if (h->seq == 0)
		minbft_probe_on_message(r, event->message);
	else if (s != NULL && digest_equal(s->wanted32, h->digest))
		minbft_log_store(r, event, 1, out);
}

void
minbft_repair_missing(struct minbft *r, struct outbox *out)
{
	r->stuck = false;
	bodies_fetch(r, false, out);
}
