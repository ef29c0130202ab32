/* SPDX-License-Identifier: Apache-2.0 */
/*
 * NOPaxos' normal case (section 5.2): numbered requests on their way into the log, what is missing
 * there, and what clients are told. See nopaxos.h. One core.
 */
#include "protocols/common/reorder.h"
#include "protocols/nopaxos/nopaxos.h"

enum {
	NOOPS_PER_STEP = 64,
	PATIENCE_HOLDS = 4, /* the least wait for a missing request, in SEQUENCED_HOLD_PARTs */
	PATIENCE_PART = 4,  /* the longest, as a part of the view timeout */
	LAG_TIMEOUTS = 5,   /* configured ones that it may reach as that timeout backs off */
};

/* ---- stamps --------------------------------------------------------------------------- */

/* Is a stamp by the life of the sequencer that the leader has begun this view with? */
static bool
session_holds(const struct vr *r, const struct message_header *h)
{
	const struct sequenced *s = sequenced_of(r);
	const struct sequencer_stamp *stamp = (const void *)h->digest;
	/* Several may have been asked, and have begun to live in the same moment. */
	uint64_t sender = (uint64_t)h->sender - r->me.config.replicas_count;
	bool same =
	    s->sequencer == sender || s->sequencer % r->me.config.sequencers_count == sender;
	return (same && s->life == stamp->life) || !RULE(VR_SEQUENCER_LIVES);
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
		sequenced_order(r, sequenced_sequencer(r),
		    (struct sequencer_order){.apart = 1ull + request.header->sender}, out);
		return;
	}
}

/* A lost request holds up all others, so each long wait in vain needs new evidence of a lag. */
static uint64_t
patience_max_ns(const struct vr *r)
{
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	if (!nopaxos_of(r)->lags)
		return timeout_ns / PATIENCE_PART;
	return min_u64(
	    backoff_timeout_ns(&r->backoff, &r->me) / PATIENCE_PART, LAG_TIMEOUTS * timeout_ns);
}

/* A request comes whose slot the leader has given up: it takes longer here than he waits. */
static void
patience_learn(struct vr *r, uint64_t seq)
{
	struct nopaxos *n = nopaxos_of(r);
	uint64_t least_ns = r->tick_ns / SEQUENCED_HOLD_PART * PATIENCE_HOLDS + 1;
	uint32_t size;
	if (!r->active || !vr_leads(r) || seq > r->log.last)
		return;
	/* The no-ops of retries may have pushed its slot out of the log. */
	if (log_read(&r->log, seq, &size) != NULL ? size > 0 : seq > n->noop_last)
		return;
	n->lags = true;
	n->patience_ns = min_u64(2 * max_u64(n->patience_ns, least_ns), patience_max_ns(r));
}

static void
entry_take(struct vr *r, uint64_t seq, const struct message *m, struct outbox *out)
{
	memcpy(vr_log_write(r, seq, m->body_size), m->body, m->body_size);
	vr_remember_entry(r, seq, out);
	/* It may wait for a no-op's commit, and its retry is not to be relayed meanwhile. */
	if (sequenced_of(r)->admission.review_ns != 0 && r->active && vr_leads(r))
		requests_mark(&r->requests, m->body, m->body_size);
}

static void
overflow_note(struct vr *r, uint64_t seq)
{
	struct nopaxos_overflow *o = &nopaxos_of(r)->overflow;
	if (o->view != r->me.view || o->last <= r->log.last)
		*o = (struct nopaxos_overflow){.view = r->me.view, .first = seq};
	o->first = min_u64(o->first, seq);
	o->last = max_u64(o->last, seq);
}

/* The leader has had the next slot's request, but no room. Followers have had no more room. */
static bool
next_has_overflowed(const struct vr *r)
{
	const struct nopaxos_overflow *o = &nopaxos_of(r)->overflow;
	uint64_t next = r->log.last + 1;
	return vr_leads(r) && o->view == r->me.view && o->first <= next && next <= o->last;
}

void
nopaxos_on_stamp(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	const struct message_header *h = m->header;
	if (!sequenced_on_stamp(r, event, out) || !session_holds(r, h) || !sequenced_accept(r, h) ||
	    !sequenced_admit(r, event, out))
		return;
	uint64_t seq = nopaxos_of(r)->base + h->seq;
	bool news = m->body_size > 0 && (!r->active || seq > r->log.last);
	/* Gaps may come faster than they can be repaired one after the other. */
	if (seq > r->heard + 1 && r->active && news &&
	    (r->me.config.round_trip_ns != 0 || r->me.config.benchmark))
		vr_repair_fetch_ahead(r, r->heard + 1, seq - 1, out);
	r->heard = seq > r->heard ? seq : r->heard;
	if (m->body_size > 0 && !news)
		patience_learn(r, seq);
	if (news && vr_log_fits(r, seq) && !vr_log_waits(r, seq)) {
		if (sequenced_all_hold(event))
			entry_take(r, seq, m, out);
		else if (r->me.config.batch_count_max > 1)
			bad_tell(r, event, out);
	}
	if (news && !vr_log_fits(r, seq) && r->active && sequenced_all_hold(event)) {
		overflow_note(r, seq);
		sequenced_on_overflow(r, m, out);
	}
	if (r->active)
		nopaxos_advance(r, out);
	/* A TICK may tell of it long before the requests come. */
	if (r->heard > r->log.last && !vr_log_fits(r, r->heard))
		sequenced_on_overload(r);
	if (r->active && seq > r->log.last)
		reorder_on_loss(&r->me);
}

/* An entry that was fetched. Only the leader decides that a slot of its view is empty. */
void
nopaxos_on_prepare(struct vr *r, const struct message *m, struct outbox *out)
{
	struct nopaxos *n = nopaxos_of(r);
	bool empty = m->body_size == sizeof(struct prepare_head);
	if (!vr_order_is_current(r, m->header, out) || (r->active && vr_leads(r) && empty))
		return;
	if (vr_order_stage(r, m, out) && empty)
		n->noop_last = max_u64(n->noop_last, m->header->seq);
	if (!r->active) {
		vr_view_advance(r, out);
		return;
	}
	r->heard = max_u64(r->heard, m->header->seq);
	nopaxos_advance(r, out);
}

/* "replicas [...] append the request to their log. [...] The leader also executes it" (5.2) */
void
nopaxos_advance(struct vr *r, struct outbox *out)
{
	struct nopaxos *n = nopaxos_of(r);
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
		nopaxos_answer(r, out);
	else if (r->me.quorum == 1)
		vr_order_decide(r, r->log.last, out);
}

/* ---- gaps --------------------------------------------------------------------------------- */

uint64_t
nopaxos_gap_ns(const struct vr *r)
{
	const struct nopaxos *n = nopaxos_of(r);
	uint64_t hold_ns = r->tick_ns / SEQUENCED_HOLD_PART + 1;
	if (n->gap_ns == 0 || (reorder_is_assumed(&r->me) && !vr_leads(r)) || !r->active ||
	    r->apply.moving || !vr_log_fits(r, r->log.last + 1))
		return TIME_NEVER;
	if (next_has_overflowed(r))
		return n->gap_ns;
	uint64_t least_ns = PATIENCE_HOLDS * hold_ns + 2 * r->me.config.round_trip_ns;
	uint64_t asked_ns = max_u64(min_u64(n->patience_ns, patience_max_ns(r)), least_ns);
	return n->gap_ns + (n->gap_asked ? asked_ns : hold_ns);
}

/*
 * "If the leader [...] does not receive the request, it [...] commits a NO-OP in its place" (5.3).
 * The followers hear of it by the next SYNC, and nothing behind it is executed before a majority
 * has it: see speculates() in replica.c.
 */
static void
noops_write(struct vr *r, struct outbox *out)
{
	struct nopaxos *n = nopaxos_of(r);
	uint64_t first = r->log.last + 1;
	uint64_t seq = first;
	n->lags = false;
	for (uint32_t i = 0;
	     i < NOOPS_PER_STEP && seq <= r->heard && vr_log_fits(r, seq) && !vr_log_waits(r, seq);
	     i++, seq++) {
		vr_log_write(r, seq, 0);
		n->noop_last = seq;
		n->noops++;
	}
	/* Its relay may have been given up, and only an overloaded leader repeats relays. */
	if (requests_waited_ns(&r->requests) > r->me.config.view_timeout_ns)
		sequenced_on_overload(r);
	nopaxos_advance(r, out);
	nopaxos_remember_noops(r, first, r->log.last, NULL, out);
	sequenced_sync_send(r, member_others(&r->me), out);
}

/*
 * The sequencer is beyond the end of the log, so all replicas drop what it numbers. If the leader
 * asked for each gap over a long path, retries would use up numbers faster than it gives them up.
 */
static bool
is_overrun(const struct vr *r)
{
	return r->me.config.round_trip_ns != 0 && !vr_log_fits(r, r->heard);
}

/* "a non-leader replica [...] contacts the leader"; he asks all others, once (5.3). */
void
nopaxos_on_gap(struct vr *r, struct outbox *out)
{
	struct nopaxos *n = nopaxos_of(r);
	bool first = !n->gap_asked;
	n->gaps += first;
	n->gap_asked = true;
	n->gap_ns = r->me.now_ns | 1;
	if (vr_leads(r) && (!first || is_overrun(r) || next_has_overflowed(r))) {
		noops_write(r, out);
		return;
	}
	/* A range of large entries takes a while, so repeated requests back off. */
	uint64_t age_ns = r->me.now_ns - r->gap.asked_ns;
	bool repeats = !vr_leads(r) && nopaxos_missing(r) <= r->gap.end;
	if (repeats && age_ns < n->repeat_ns)
		return;
	uint64_t most_ns = r->me.config.view_timeout_ns / PATIENCE_PART;
	n->repeat_ns = repeats ? min_u64(2 * age_ns, most_ns) : 0;
	r->gap.end = 0;
	vr_repair_fetch(r, nopaxos_missing(r), out);
}

/* ---- clients --------------------------------------------------------------------------------- */

/* A follower: "I have your request at that slot", to the clients of as many whole batches as a step
   may answer. */
void
nopaxos_answer(struct vr *r, struct outbox *out)
{
	/* A fetched state may stand for billions of slots. */
	nopaxos_of(r)->replied = max_u64(nopaxos_of(r)->replied, r->log.first - 1);
	for (uint32_t i = 0; nopaxos_owes(r);) {
		uint32_t size = 0;
		uint64_t seq = nopaxos_of(r)->replied + 1;
		const uint8_t *batch = log_read(&r->log, seq, &size);
		/* By its size, for an old batch may exceed the present --stamp-batch. */
		if (i > 0 && i + size / sizeof(struct message_header) > NOPAXOS_REPLIES_MAX)
			return;
		nopaxos_of(r)->replied = seq;
		struct batch_cursor cursor = batch_cursor(batch, size);
		struct cft_mark mark = sequenced_mark(r, seq);
		for (; !batch_cursor_done(&cursor); i++) {
			/* It was screened when it came. */
			const struct message_header *request = (const void *)cursor.at;
			cft_vote(&r->me.config, &r->me.stamp, r->me.view, &mark, request, out);
			cursor.at += batch_padded(request->size);
		}
	}
}
