/* SPDX-License-Identifier: Apache-2.0 */
/*
 * NOPaxos' normal case (section 5.2): numbered requests on their way into the log, what is missing
 * there, and what clients are told. See numbered.h. One core.
 */
#include "protocols/cft/reply.h"
#include "protocols/cft/sequencer.h"
#include "protocols/cft/viewstamped/replica.h"

enum { NOOPS_PER_STEP = 64 };

/* ---- stamps --------------------------------------------------------------------------- */

/* That each request is authentic, and its operation. */
uint32_t
vr_numbered_claims(const struct protocol_config *config)
{
	return 2 * config->batch_count_max;
}

/* Each replica judges requests by its own MAC; one that is bad here counts as lost. */
enum verdict
vr_numbered_screen(const struct vr *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	uint32_t replicas = r->me.config.replicas_count;
	if (!r->numbered.on || h->proof != PROOF_NONE || h->view < r->me.view ||
	    h->sender < replicas || h->sender >= replicas + r->me.config.sequencers_count)
		return VERDICT_DROP;
	if (h->type == MESSAGE_TICK)
		return m->body_size == 0 ? VERDICT_STEP : VERDICT_DROP;
	if (m->body_size == 0 || m->body_size > r->me.config.batch_size_max)
		return VERDICT_DROP;
	return requests_screen_batch(&r->requests, m->body, m->body_size, claims);
}

/* A stamp of this view, by the life of the sequencer that its leader has begun it with? */
static bool
session_holds(struct vr *r, const struct message_header *h, struct outbox *out)
{
	struct numbered *n = &r->numbered;
	struct sequencer_stamp stamp;
	memcpy(&stamp, h->digest, sizeof(stamp));
	if (h->view > r->me.view) {
		uint16_t leader = bft_primary(&r->me.config, r->me.config.instance, h->view);
		vr_view_ask(r, h->view, leader, out);
		return false;
	}
	if (h->view < r->me.view || r->lost)
		return false;
	if (n->life == 0 && vr_leads(r)) {
		n->life = stamp.life;
		n->sequencer = h->sender - r->me.config.replicas_count;
		vr_remember_session(r, out);
		vr_view_advance(r, out);
	}
	if (r->arrival.on)
		return true; /* its numbers count for nothing */
	/* Several may have been asked, and have begun to live in the same moment. */
	uint64_t sender = (uint64_t)h->sender - r->me.config.replicas_count;
	bool same =
	    n->sequencer == sender || n->sequencer % r->me.config.sequencers_count == sender;
	return (same && n->life == stamp.life) || !RULE(VR_SEQUENCER_LIVES);
}

static bool
all_hold(const struct event *event)
{
	for (uint32_t i = 0; i < event->claims_count; i++) {
		if (!event->holds[i])
			return false;
	}
	return true;
}

static void
session_say(const struct vr *r, uint64_t to, uint64_t apart, struct outbox *out)
{
	const struct sequencer_order order = {
	    .life = r->lives[r->me.config.self],
	    .more = r->me.config.batch_count_max - 1,
	    .apart = apart,
	};
	struct word word = {
	    .type = MESSAGE_SESSION,
	    .view = r->me.view,
	    .digest32 = (const uint8_t *)&order,
	};
	vr_say(r, to, &word, out);
	out->sends[out->sends_count - 1].flags |= SEND_FREE;
}

/*
 * Some requests of the batch are not authentic here, so it counts as lost: others have it, or
 * nobody has. Their clients may do that again. So that nobody else waits for them any more, the
 * sequencer hears of the first.
 */
static void
bad_tell(const struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	struct batch_cursor cursor = batch_cursor(m->body, m->body_size);
	const bool *holds = event->holds;
	struct message request;
	while (batch_next(&cursor, &r->me.scope, &request)) {
		bool authentic = *holds++;
		if (request.body_size > 0)
			authentic &= *holds++;
		if (authentic)
			continue;
		session_say(r, vr_numbered_sequencer(r), 1ull + request.header->sender, out);
		return;
	}
}

/* A request comes whose slot the leader has given up: it takes longer here than he waits. */
static void
patience_learn(struct vr *r, uint64_t seq)
{
	struct numbered *n = &r->numbered;
	uint64_t most_ns = r->me.config.view_timeout_ns / NUMBERED_PATIENCE_PART;
	uint64_t least_ns = r->tick_ns / NUMBERED_HOLD_PART * NUMBERED_PATIENCE + 1;
	uint32_t size;
	if (!r->active || !vr_leads(r) || seq > r->log.last ||
	    log_read(&r->log, seq, &size) == NULL || size > 0)
		return;
	n->patience_ns = 2 * (n->patience_ns > least_ns ? n->patience_ns : least_ns);
	n->patience_ns = n->patience_ns < most_ns ? n->patience_ns : most_ns;
}

static void
entry_take(struct vr *r, uint64_t seq, const struct message *m, struct outbox *out)
{
	memcpy(vr_log_write(r, seq, m->body_size), m->body, m->body_size);
	vr_remember_entry(r, seq, out);
}

void
vr_numbered_on_stamp(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	const struct message_header *h = m->header;
	/* While a follower takes the view's log, it knows already which slots these are. */
	if (!session_holds(r, h, out) || !(r->active || (r->take.active && !vr_leads(r))))
		return;
	const struct sequencer_stamp *stamp = (const void *)h->digest;
	if (stamp->deaf == 0)
		r->sequencer_ns = r->me.now_ns;
	if (r->arrival.on) {
		if (m->body_size > 0 && all_hold(event))
			vr_arrival_take(r, m, out);
		return;
	}
	uint64_t seq = r->numbered.base + h->seq;
	bool news = m->body_size > 0 && (!r->active || seq > r->log.last);
	r->heard = seq > r->heard ? seq : r->heard;
	if (m->body_size > 0 && !news)
		patience_learn(r, seq);
	if (news && vr_log_fits(r, seq) && !vr_log_waits(r, seq)) {
		if (all_hold(event))
			entry_take(r, seq, m, out);
		else if (r->me.config.batch_count_max > 1)
			bad_tell(r, event, out);
	}
	if (r->active)
		vr_numbered_advance(r, out);
}

/* "replicas [...] append the request to their log. [...] The leader also executes it" (5.2) */
void
vr_numbered_advance(struct vr *r, struct outbox *out)
{
	struct numbered *n = &r->numbered;
	if (r->log.last == r->log.committed)
		r->progress_ns = r->me.now_ns;
	if (log_extend(&r->log, r->me.view) || r->heard <= r->log.last) {
		if (n->gap_asked)
			n->patience_ns -= n->patience_ns / 16;
		n->gap_ns = 0;
		n->gap_asked = false;
	}
	if (r->heard > r->log.last && n->gap_ns == 0)
		n->gap_ns = r->me.now_ns | 1;
	/* What the leader executes is delivered at the burst's end, together. */
	if (!vr_leads(r))
		vr_numbered_answer(r, out);
	else if (r->me.quorum == 1)
		vr_order_decide(r, r->log.last, out);
}

/* ---- the session ------------------------------------------------------------------------ */

bool
vr_numbered_may_begin(struct vr *r, struct outbox *out)
{
	if (!r->numbered.on || !vr_leads(r) || r->numbered.life != 0)
		return true;
	bool again = r->numbered.asked;
	session_say(r, again ? sequencers_all(&r->me.config) : vr_numbered_sequencer(r), 0, out);
	r->numbered.asked = true;
	return false;
}

void
vr_numbered_leave(struct vr *r)
{
	r->numbered.life = 0;
	r->numbered.asked = false;
	r->numbered.sequencer++;
}

uint64_t
vr_numbered_sequencer(const struct vr *r)
{
	return sequencer_bit(&r->me.config, r->numbered.sequencer);
}

void
vr_numbered_begin(struct vr *r)
{
	struct numbered *n = &r->numbered;
	if (vr_leads(r))
		n->base = r->log.last;
	n->exact = r->log.last;
	n->noop_last = r->log.last;
	n->replied = r->log.committed;
	n->synced = r->log.last;
	n->synced_ns = r->me.now_ns;
	n->announced = true;
	n->begun_ns = r->me.now_ns;
	r->sequencer_ns = r->me.now_ns;
	n->gap_ns = 0;
	n->gap_asked = false;
}

void
vr_numbered_resume(struct vr *r)
{
	struct numbered *n = &r->numbered;
	if (!n->on)
		return;
	uint64_t exact = n->exact;
	vr_numbered_begin(r);
	/* Which of them are no-ops the leader says again. */
	n->exact = r->log.committed;
	if (r->arrival.on)
		vr_arrival_resume(r, exact);
}

/* ---- gaps --------------------------------------------------------------------------------- */

uint64_t
vr_numbered_deadline(const struct vr *r)
{
	const struct numbered *n = &r->numbered;
	uint64_t hold_ns = r->tick_ns / NUMBERED_HOLD_PART + 1;
	if (n->gap_ns == 0 || !r->active || r->apply.moving || !vr_log_fits(r, r->log.last + 1))
		return TIME_NEVER;
	uint64_t least_ns = NUMBERED_PATIENCE * hold_ns;
	uint64_t asked_ns = n->patience_ns > least_ns ? n->patience_ns : least_ns;
	return n->gap_ns + (n->gap_asked ? asked_ns : hold_ns);
}

/*
 * "If the leader [...] does not receive the request, it [...] commits a NO-OP in its place" (5.3).
 * The followers hear of it by the next SYNC, and nothing behind it is executed before a majority
 * has it: vr_order_ready().
 */
static void
noops_write(struct vr *r, struct outbox *out)
{
	struct numbered *n = &r->numbered;
	uint64_t first = r->log.last + 1;
	uint64_t seq = first;
	for (uint32_t i = 0;
	     i < NOOPS_PER_STEP && seq <= r->heard && vr_log_fits(r, seq) && !vr_log_waits(r, seq);
	     i++, seq++) {
		vr_log_write(r, seq, 0);
		n->noop_last = seq;
		n->noops++;
	}
	vr_numbered_advance(r, out);
	vr_remember_noops(r, first, r->log.last, NULL, out);
	vr_sync_send(r, member_others(&r->me), out);
}

/* "a non-leader replica [...] contacts the leader"; he asks all others, once (5.3). */
void
vr_numbered_on_gap(struct vr *r, struct outbox *out)
{
	struct numbered *n = &r->numbered;
	bool first = !n->gap_asked;
	n->gaps += first;
	n->gap_asked = true;
	n->gap_ns = r->me.now_ns | 1;
	if (r->arrival.on) {
		vr_arrange(r, true, out);
		return;
	}
	if (vr_leads(r) && !first) {
		noops_write(r, out);
		return;
	}
	r->gap.end = 0;
	vr_repair_fetch(r, vr_sync_missing(r), out);
}

/* ---- clients --------------------------------------------------------------------------------- */

/* Of all lives that this replica knows: no answer is made of words of which some are forgotten. */
static struct cft_mark
mark_of(const struct vr *r, uint64_t seq)
{
	struct cft_mark mark = {.slot = seq, .sequencer = r->numbered.sequencer};
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		mark.lives = (mark.lives ^ r->lives[i]) * 0x9e3779b97f4a7c15ull;
	if (r->arrival.on)
		mark.lives ^= vr_arrival_hash(r, seq);
	return mark;
}

bool
vr_numbered_owes(const struct vr *r)
{
	return r->numbered.on && !r->arrival.on && r->active && !vr_leads(r) &&
	       r->numbered.replied < r->log.last;
}

/* A follower: "I have your request at that slot", to the clients of as many whole batches as a step
   may answer. */
void
vr_numbered_answer(struct vr *r, struct outbox *out)
{
	uint32_t most = r->me.config.batch_count_max;
	for (uint32_t i = 0; i + most <= NUMBERED_REPLIES_MAX && vr_numbered_owes(r);) {
		uint32_t size;
		uint64_t seq = ++r->numbered.replied;
		const uint8_t *batch = log_read(&r->log, seq, &size);
		struct batch_cursor cursor = batch_cursor(batch, batch == NULL ? 0 : size);
		struct cft_mark mark = mark_of(r, seq);
		for (; !batch_cursor_done(&cursor); i++) {
			/* It was screened when it came. */
			const struct message_header *request = (const void *)cursor.at;
			cft_vote(&r->me.config, &r->me.stamp, r->me.view, &mark, request, out);
			cursor.at += batch_padded(request->size);
		}
	}
}

/*
 * What is committed is an answer by itself; what the leader executes ahead of that counts with what
 * followers say of the slot. "seq" 0: the client has asked again, and the reply is an old one.
 */
void
vr_numbered_reply(struct vr *r, uint64_t seq, const struct result *result, struct outbox *out)
{
	bool final = (seq == 0 ? r->apply.executed : seq) <= r->log.committed ||
		     (r->arrival.on && *vr_client_slot(r, result->client) <= r->log.committed);
	if (final) {
		struct cft_mark mark = {.sequencer = r->numbered.sequencer};
		cft_reply_marked(&r->me.config, &r->me.stamp, r->me.view, &mark, result, out);
	} else if (seq != 0 && (result->flags & RESULT_LOST) == 0) {
		struct cft_mark mark = mark_of(r, seq);
		cft_reply_marked(&r->me.config, &r->me.stamp, r->me.view, &mark, result, out);
	}
}

/* ---- requests that the sequencer has not seen ---------------------------------------------------
 */

uint64_t
vr_numbered_relay_ns(const struct vr *r)
{
	if (r->requests.pool.unordered == 0 || !r->active || !vr_leads(r) || r->apply.moving ||
	    r->numbered.life == 0)
		return TIME_NEVER;
	uint64_t oldest_ns = requests_oldest_ns(&r->requests);
	if (oldest_ns <= r->numbered.begun_ns || oldest_ns <= r->numbered.detour_ns ||
	    oldest_ns == TIME_NEVER)
		return oldest_ns;
	return oldest_ns + NUMBERED_RELAY_TICKS * r->tick_ns;
}

void
vr_numbered_relay(struct vr *r, struct outbox *out)
{
	struct pool *pool = &r->requests.pool;
	uint32_t at = pool_next(pool);
	check(at != 0);
	struct send *send = outbox_send(out, vr_numbered_sequencer(r));
	outbox_relay(out, send, pool_request(pool, at - 1));
	pool_order(pool, at - 1);
}
