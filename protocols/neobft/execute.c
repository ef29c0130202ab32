/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What is in the log is executed at once, and answered (SIGCOMM'23, section 5.3): "replicas then
 * speculatively execute the request". What was executed in vain is undone back to the anchor, and
 * the rest executed again. See replica.h. One core.
 *
 * The engine evicts checkpoints beyond those that it has planned for, and a liar can add PROBEs and
 * beginnings while none becomes stable. So takes_checkpoint() bounds those above the anchor, and
 * neobft_execute_undo() releases those below it: together at most 2 * NEOBFT_UNSTABLE_MAX + 2.
 */
#include "engine/api/batch.h"
#include "protocols/common/replies.h"
#include "protocols/neobft/replica.h"

/* ---- delivery --------------------------------------------------------------------------- */

/* PROBEs and beginnings add checkpoints, so the log's length does not bound their number. */
bool
neobft_execute_is_paused(const struct neobft *r)
{
	static_assert(2 * (NEOBFT_UNSTABLE_MAX - 1) + 1 <= NEOBFT_VOTES_KEPT, "a common vote");
	return !r->active || r->recent[1] > r->stable;
}

/* So far requests are executed: who changes the view stops where the next one begins. */
static uint64_t
end_of(const struct neobft *r)
{
	if (__builtin_expect(r->retrace != 0, 0))
		return r->retrace;
	if (r->starting)
		return r->ending;
	return neobft_execute_is_paused(r) ? 0 : r->top;
}

static void
recent_push(struct neobft *r, uint64_t seq)
{
	memmove(r->recent, r->recent + 1, sizeof(r->recent) - sizeof(*r->recent));
	r->recent[NEOBFT_UNSTABLE_MAX - 1] = seq;
}

/* The checkpoints above `seq` are undone. */
static void
recent_cut(struct neobft *r, uint64_t seq)
{
	while (r->recent[NEOBFT_UNSTABLE_MAX - 1] > seq) {
		memmove(r->recent + 1, r->recent, sizeof(r->recent) - sizeof(*r->recent));
		r->recent[0] = 0;
	}
	/* They may not be taken again, and then must not become the anchor. */
	for (uint32_t i = 0; i < NEOBFT_VOTES_KEPT; i++) {
		if (r->own[i].seq > seq)
			r->own[i] = (struct vote){0};
	}
}

static bool
has_room(const struct neobft *r)
{
	return !r->moving && !r->stranded && r->delivered - r->executed < r->me.config.window &&
	       r->bundles_given - r->bundles_done < NEOBFT_BUNDLES_MAX;
}

bool
neobft_execute_ready(const struct neobft *r)
{
	return (r->delivered < end_of(r) || (r->starting && !r->tail)) && has_room(r);
}

static void
requests_note(struct neobft *r, const struct delivery *d)
{
	struct batch_cursor cursor = batch_cursor(d->batch, d->batch_size);
	while (!batch_cursor_done(&cursor)) {
		const struct message_header *request = (const void *)cursor.at;
		cursor.at += batch_padded(request->size);
		struct waiter *w = &r->waiters[request->sender];
		w->numbered = max_u64(w->numbered, request->seq);
		w->attempt = request->view >> BFT_ATTEMPT_SHIFT;
		w->retried = w->retried > request->seq ? w->retried : 0;
		/* Who asks for a whole result gets it from here, too, whatever a liar replays. */
		if (__builtin_expect((request->view & BFT_WHOLE) != 0, 0))
			r->whole[request->sender] =
			    max_u64(r->whole[request->sender], request->seq);
	}
}

/*
 * An ORDERED without a request is there for the checkpoint behind it. Building a beginning or
 * retracing cannot wait for stable ones, so it skips those that this replica cannot have voted for.
 * After a restart the anchor may be up to two intervals older than a periodic vote.
 */
static bool
takes_checkpoint(const struct neobft *r, const struct delivery *d)
{
	bool periodic = d->seq % r->interval == 0;
	if ((!periodic && d->batch_size != 0) || d->seq < r->anchor)
		return false;
	return r->recent[0] <= r->anchor || d->seq == r->retrace ||
	       (periodic && d->seq <= min_u64(r->voted, r->anchor + 2 * r->interval));
}

static void
slot_fill(struct neobft *r, uint64_t seq, struct delivery *d)
{
	const struct message_header *h = neobft_log_read(r, seq);
	check(h != NULL || r->retrace != 0);
	/* Of a view before. */
	if (__builtin_expect(h == NULL, 0))
		h = (const void *)neobft_log_bytes(r, seq);
	d->seq = seq;
	d->batch = (const uint8_t *)(h + 1);
	d->batch_size =
	    h->size - (uint32_t)sizeof(*h) - proof_size(h->proof, r->me.config.replicas_count);
	d->checkpoint = takes_checkpoint(r, d);
	requests_note(r, d);
}

/* A time is for its slot alone; and who stamps batches need not have them made here. */
static bool
joins(const struct neobft *r, const struct delivery *d, uint32_t used)
{
	return r->me.config.batch_count_max == 1 && d->batch_size > 0 &&
	       used + d->batch_size <= NEOBFT_BUNDLE_SIZE &&
	       batch_time(d->batch, d->batch_size) == NULL;
}

/* Those that follow are executed together with it, as one batch for all of their slots. */
static void
bundle_fill(struct neobft *r, struct delivery *d)
{
	uint64_t place = r->bundles_given % NEOBFT_BUNDLES_MAX;
	uint8_t *bytes = r->bundles + place * NEOBFT_BUNDLE_SIZE;
	uint32_t used = d->batch_size;
	struct delivery next;
	if (!joins(r, d, 0))
		return;
	while (!d->checkpoint && r->delivered < end_of(r) && has_room(r)) {
		slot_fill(r, r->delivered + 1, &next);
		if (!joins(r, &next, used))
			break;
		if (d->before == 0)
			memcpy(bytes, d->batch, used);
		memcpy(bytes + used, next.batch, next.batch_size);
		used += next.batch_size;
		d->seq = next.seq;
		d->checkpoint = next.checkpoint;
		d->before++;
		r->delivered++;
	}
	if (d->before > 0) {
		d->batch = bytes;
		d->batch_size = used;
	}
}

void
neobft_execute_deliver(struct neobft *r, struct outbox *out)
{
	for (uint32_t i = 0; i < NEOBFT_BUNDLES_MAX && neobft_execute_ready(r); i++) {
		struct delivery *d = outbox_deliver(out);
		if (r->delivered < end_of(r)) {
			slot_fill(r, ++r->delivered, d);
			bundle_fill(r, d);
		} else {
			/* The next view's first slot. */
			d->seq = ++r->delivered;
			d->checkpoint = true;
			r->tail = true;
		}
		if (d->checkpoint)
			recent_push(r, d->seq);
		r->bundles_given++;
	}
}

/* ---- results ------------------------------------------------------------------------------ */

/*
 * "sends a reply [...] with the view-id, log-slot-num, log-hash" (5.3). The view is enough: the
 * requests of a view are the sequencer's, in its order, so who has executed this one there has all
 * before it. One send.
 */
static inline void
reply(const struct neobft *r, const struct result *result, bool tentative, struct outbox *out)
{
	const struct reply_form form = {.tentative = tentative};
	bool whole = r->whole[result->client] >= result->timestamp;
	replies_write_as(&r->me, whole, result, &form, out);
}

/*
 * Once a checkpoint after its execution is stable, the result is final and f + 1 replies suffice.
 * That many correct replicas have voted for the checkpoint, so clients do not depend on one that
 * lags.
 */
static __attribute__((cold, noinline)) void
reply_again(struct neobft *r, const struct result *result, struct outbox *out)
{
	r->rest_ns = 0;
	reply(r, result, r->final_at[result->client] > r->stable, out);
}

void
neobft_execute_on_executed(struct neobft *r, const struct executed *e, struct outbox *out)
{
	bool speaks = neobft_speaks(r) && r->retrace == 0;
	for (uint32_t i = 0; i < e->results_count; i++) {
		const struct result *result = &e->results[i];
		if ((result->flags & (RESULT_STALE | RESULT_NEW | RESULT_DUPLICATE)) == 0) {
			r->final_at[result->client] = e->seq;
			if (speaks)
				reply(r, result, true, out);
		} else if (speaks && (result->flags & (RESULT_STALE | RESULT_NEW)) == 0) {
			reply_again(r, result, out);
		}
	}
	if (!e->last || e->seq == 0)
		return;
	check(e->seq > r->executed && e->seq <= r->delivered);
	r->bundles_done++;
	r->executed = e->seq;
	if (__builtin_expect(r->retrace != 0, 0)) {
		neobft_remember_on_executed(r, e, out);
		return;
	}
	if (r->tail && e->seq == r->delivered) {
		memcpy(r->tail32, e->state_digest32, 32);
		r->starting = false;
		neobft_view_advance(r, out);
		return;
	}
	if (e->state_digest32 != NULL)
		neobft_sync_taken(r, e->seq, e->state_digest32, out);
}

/* ---- moves ---------------------------------------------------------------------------------- */

bool
neobft_execute_is_crowded(const struct neobft *r)
{
	return r->buried >= NEOBFT_UNSTABLE_MAX;
}

void
neobft_execute_undo(struct neobft *r, struct outbox *out)
{
	check(!r->moving);
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_ROLLBACK;
	d->seq = r->anchor;
	/* A transfer to a state that is here is a rollback that also releases all before it.
	   DELIVERY_STABLE would be wrong, since a later view may bypass this beginning. */
	if (neobft_execute_is_crowded(r)) {
		check(r->anchor == r->start.seq);
		d->kind = DELIVERY_TRANSFER;
		d->supersedes = true;
		memcpy(d->digest, r->start.state32, 32);
		r->buried = 0;
	}
	r->moving = true;
	r->starting = false;
	r->figures.rollbacks++;
}

void
neobft_execute_fetch(struct neobft *r, const struct vote *target, struct outbox *out)
{
	/* Views without requests begin with the same state, whose transfer goes on. */
	bool same = r->fetching.seq == target->seq && r->fetching.seq != 0 && !r->arrived &&
		    digest_equal(r->fetching.state32, target->state32);
	r->fetching = *target;
	r->moving = true;
	r->starting = false;
	if (same)
		return;
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_TRANSFER;
	d->supersedes = true; /* a later view may bypass a fetched beginning */
	d->seq = target->seq;
	memcpy(d->digest, target->state32, 32);
	r->figures.transfers++;
}

/* A snapshot counts as stable without being final, so only a later checkpoint will do. */
void
neobft_execute_results_date(struct neobft *r, uint64_t seq, bool own)
{
	for (uint32_t i = 0; i < r->me.config.slots_count; i++)
		r->final_at[i] = own ? min_u64(r->final_at[i], seq + 1) : seq + 1;
}

/* The state has moved to this slot. `own`: by a rollback. */
static void
move_end(struct neobft *r, uint64_t seq, bool own)
{
	r->retrace = 0;
	r->moving = false;
	r->arrived = false;
	r->tail = false;
	r->fetching.seq = 0;
	r->bundles_done = r->bundles_given;
	r->executed = seq;
	r->delivered = seq;
	recent_cut(r, seq);
	neobft_execute_results_date(r, seq, own);
}

void
neobft_execute_install(struct neobft *r, const struct vote *fetched, struct outbox *out)
{
	bool ahead = fetched->seq > r->delivered;
	move_end(r, fetched->seq, false);
	neobft_self(r)->fetched_rank = fetched->rank;
	neobft_self(r)->fetching_ns = r->me.now_ns;
	r->stranded = false;
	r->anchor = fetched->seq;
	r->buried = 0;
	/* A snapshot counts as stable, but may be of a beginning that is now bypassed. */
	r->stable = min_u64(r->stable, fetched->seq);
	r->top = max_u64(r->top, fetched->seq);
	neobft_remember_installed(r, fetched, ahead);
	neobft_log_restart(r);
	neobft_sync_taken(r, fetched->seq, fetched->state32, out);
}

void
neobft_execute_on_state(struct neobft *r, const struct moved *moved, struct outbox *out)
{
	struct vote fetched = r->fetching;
	bool here = fetched.seq != 0 && moved->done && moved->seq == fetched.seq;
	if (here && neobft_awaits_state(r) && fetched.rank == r->next.head.start.rank) {
		r->arrived = true;
		r->news |= NEOBFT_NEWS_NEXT;
	} else if (here && fetched.rank == r->start.rank) {
		neobft_execute_install(r, &fetched, out);
	} else {
		r->stranded = fetched.seq != 0 || !moved->done || moved->seq != r->anchor;
		move_end(r, moved->seq, !r->stranded);
		r->behind |= r->stranded;
	}
	if (!r->active)
		neobft_view_advance(r, out);
}
