/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A follower whose requests came in another order than the leader's, or not all of them: it fetches
 * the leader's entries, and what has come behind those follows them in its log. The papers leave
 * the view for that. Here it need not end, for each answer has the leader's vote: nobody has been
 * told anything that its log does not have. See arrival.h. One core.
 */
#include "protocols/common/reorder.h"
#include "protocols/specpaxos/arrival.h"

/* ---- what is the same --------------------------------------------------------------------- */

static const struct message_header *
request_of(const uint8_t *batch, uint32_t size)
{
	const struct batch_cursor cursor = batch_cursor(batch, size);
	return batch_cursor_done(&cursor) ? NULL : (const void *)cursor.at;
}

/* The own entry at a slot, and the leader's that waits there. */
static bool
entry_is_same(const struct vr *r, uint64_t seq)
{
	uint32_t own_size, size;
	const uint8_t *own = log_read(&r->log, seq, &own_size);
	const uint8_t *batch = vr_log_waiting(r, seq, &size);
	return own != NULL && own_size == size && memcmp(own, batch, size) == 0;
}

/* The leader's entries `first` to `end`. */
struct range {
	uint64_t first;
	uint64_t end;
	uint64_t at; /* where the next one is looked for first: mostly it is there */
};

static bool
range_has(const struct vr *r, struct range *range, const struct message_header *request)
{
	uint64_t count = range->end - range->first + 1;
	for (uint64_t i = 0; i < count; i++) {
		uint64_t seq = range->first + (range->at - range->first + i) % count;
		uint32_t size;
		const uint8_t *batch = vr_log_waiting(r, seq, &size);
		const struct message_header *other = request_of(batch, size);
		if (other == NULL || other->seq != request->seq || other->sender != request->sender)
			continue;
		range->at = seq == range->end ? range->first : seq + 1;
		return true;
	}
	return false;
}

/* The leader has given up a slot, for it lacks what others have there. */
static bool
is_given_up(const struct vr *r, const struct range *range, uint64_t seq)
{
	uint32_t size = 1;
	if (seq <= range->end)
		vr_log_waiting(r, seq, &size);
	return size == 0;
}

/* The last own entry that the leader has in this range, too: what is behind it came later. */
static uint64_t
last_shared(struct vr *r, struct range range)
{
	uint64_t shared = range.first - 1;
	uint64_t others = 0;
	for (uint64_t seq = range.first; seq <= r->log.last; seq++) {
		uint32_t size;
		const uint8_t *batch = log_read(&r->log, seq, &size);
		const struct message_header *request = request_of(batch, size);
		if (!is_given_up(r, &range, seq) &&
		    (request == NULL || !range_has(r, &range, request))) {
			others++;
			continue;
		}
		shared = seq;
		specpaxos_of(r)->displaced += others;
		others = 0;
	}
	return shared;
}

/*
 * Each retry is executed in vain and so leaves the pool, but must not restart the view's timer. One
 * request is timed, for as long as its retries come too often for it to become overdue.
 */
static void
displaced_time(struct vr *r, const struct message_header *h)
{
	enum { RETRY_PART = 4 }; /* of a view timeout */
	struct displaced_request *last = &specpaxos_of(r)->last_displaced;
	bool current = last->view == r->me.view;
	/* A request that was displaced only once may have been served since. */
	if (current && last->sender != h->sender && last->seen_ns > last->since_ns &&
	    r->me.now_ns - last->seen_ns < r->me.config.view_timeout_ns / RETRY_PART)
		return;
	if (!current || last->sender != h->sender || last->seq != h->seq)
		*last = (struct displaced_request){.view = r->me.view,
		    .seq = h->seq,
		    .since_ns = r->me.now_ns,
		    .sender = h->sender};
	else if (requests_pending(&r->requests, h->sender) != NULL)
		r->requests.head_ns = min_u64(r->requests.head_ns, last->since_ns);
	last->seen_ns = r->me.now_ns;
}

/*
 * The first request that a no-op displaces waits in the pool, as if its client had sent it here:
 * the leader hears of it, and the view's timer runs. Retries would not do, for one that the
 * sequencer's copy has overtaken counts as executed. While clients retry, the same goes for one
 * that the leader has passed over, below slot `kept`.
 */
static void
displaced_keep(struct vr *r, struct range range, uint64_t kept, struct outbox *out)
{
	bool retried = r->me.now_ns - r->request_ns < r->me.config.view_timeout_ns;
	for (uint64_t seq = range.first; seq < kept; seq++) {
		uint32_t size;
		const uint8_t *batch = log_read(&r->log, seq, &size);
		struct batch_cursor cursor = batch_cursor(batch, size);
		struct message request;
		if (batch_cursor_done(&cursor) || !batch_next(&cursor, &r->me.scope, &request))
			continue;
		if (is_given_up(r, &range, seq) ||
		    (retried && !range_has(r, &range, request.header))) {
			requests_take(&r->requests, &request, vr_orderer(r), out);
			displaced_time(r, request.header);
			return;
		}
	}
}

/* ---- the leader's order --------------------------------------------------------------------- */

static void
exact_raise(struct vr *r, uint64_t exact, struct outbox *out)
{
	r->exact = exact;
	specpaxos_remember_exact(r, out);
}

/* The leader's entries up to `end` are here. */
static void
entries_adopt(struct vr *r, uint64_t end, struct outbox *out)
{
	uint64_t first = r->exact + 1;
	while (first <= end && entry_is_same(r, first))
		first++;
	if (first <= end) {
		const struct range range = {first, end, first};
		uint64_t from = last_shared(r, range) + 1;
		uint64_t last = specpaxos_remember_room(r, from);
		uint64_t to = end;
		if (r->apply.delivered >= first && !r->apply.moving)
			sequenced_undo(r, out);
		displaced_keep(r, range, from, out);
		for (; from <= last && vr_log_fits(r, to + 1); from++) {
			uint32_t size;
			const uint8_t *batch = log_read(&r->log, from, &size);
			memcpy(vr_log_write(r, ++to, size), batch, size);
		}
		specpaxos_remember_arranged(r, first, end, to, out);
		log_replace(&r->log, (struct log_id){first, r->me.view}, to);
		specpaxos_rehash(r, first);
		apply_requeue(&r->apply, &r->log, &r->requests);
		specpaxos_of(r)->arranged += end - first + 1;
		r->exact = end;
	} else {
		exact_raise(r, end, out);
	}
}

static bool
is_same(const struct vr *r)
{
	const struct specpaxos *a = specpaxos_of(r);
	return r->log.last >= a->target && specpaxos_hash(r, a->target) == a->target_hash;
}

/* True: more of the log is now known to be the leader's. */
static bool
arrange(struct vr *r, bool late, struct outbox *out)
{
	struct specpaxos *a = specpaxos_of(r);
	late |= a->disputed > r->exact;
	a->arranges = r->apply.moving && a->disputed > r->exact;
	if (r->apply.moving || !r->active || vr_leads(r) || a->target <= r->exact)
		return false;
	if (is_same(r)) {
		exact_raise(r, a->target, out);
	} else {
		uint64_t end = r->exact;
		if (r->log.last < a->target && !late)
			return false;
		while (end < a->target && vr_log_waits(r, end + 1))
			end++;
		bool room = end < r->exact + a->tentative_max && vr_log_fits(r, end + 1);
		if (end < a->target && room) {
			vr_repair_fetch(r, end + 1, out);
			return false;
		}
		entries_adopt(r, end, out);
	}
	return true;
}

void
specpaxos_arrange(struct vr *r, bool late, struct outbox *out)
{
	if (!arrange(r, late, out))
		return;
	specpaxos_vote(r, out);
	vr_order_decide(r, r->decided, out);
}

void
specpaxos_arrange_tick(struct vr *r, struct outbox *out)
{
	bool lacks = specpaxos_of(r)->target > r->log.last;
	/* While stamps arrive, the rest is queued behind them. */
	reorder_sample(&r->me, lacks && r->me.now_ns - r->stamp_ns >= r->tick_ns);
	specpaxos_arrange(r, !reorder_tick(&r->me, r->log.last, lacks), out);
	/* The leader may lack what is here, and then says so: see specpaxos_tick(). */
	if (r->log.last > r->exact)
		specpaxos_vote(r, out);
}

static void
entry_take(struct vr *r, const struct message *m, struct outbox *out)
{
	const uint32_t head = sizeof(struct prepare_head);
	uint64_t seq = m->header->seq;
	uint32_t size = m->body_size - head;
	if (seq <= r->exact || !vr_log_fits(r, seq) || vr_log_waits(r, seq))
		return;
	memcpy(vr_log_write(r, seq, size), m->body + head, size);
	vr_remember_entry(r, seq, out);
	specpaxos_arrange(r, true, out);
}

void
specpaxos_on_prepare(struct vr *r, const struct message *m, struct outbox *out)
{
	if (!vr_order_is_current(r, m->header, out))
		return;
	if (!r->active) {
		vr_order_stage(r, m, out);
		vr_view_advance(r, out);
	} else if (!vr_leads(r)) {
		entry_take(r, m, out);
	}
}

void
specpaxos_on_sync(struct vr *r, const struct message *m, struct outbox *out)
{
	struct specpaxos *a = specpaxos_of(r);
	const struct sequenced_tail *tail = (const void *)sequenced_tail_of(r, m);
	uint64_t seq = m->header->seq;
	if (!sequenced_on_sync(r, m, out))
		return;
	if (r->log.last == r->log.committed)
		r->progress_ns = r->me.now_ns;
	a->disputed = max_u64(a->disputed, min_u64(tail->first, seq));
	/* A follower that SYNCs overtake would never reach a moving target. */
	bool awaits = a->target > r->log.last && reorder_is_assumed(&r->me);
	if (seq > a->target && !awaits) {
		a->target = seq;
		a->target_hash = tail->base;
		r->gap.end = 0;
	}
	arrange(r, false, out);
	sequenced_sync_answer(r, m, out);
}
