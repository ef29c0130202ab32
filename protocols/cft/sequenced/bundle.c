/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Requests that take a slot each are executed together all the same: those of a burst are copied
 * out of the log, one after another, into one batch for all of their slots. See sequenced.h. One
 * core.
 */
#include "protocols/cft/sequenced/sequenced.h"

/* The next slot, if it may be executed. */
static inline bool
next_slot(const struct vr *r, struct delivery *d)
{
	if (r->apply.delivered >= r->log.last || !apply_has_room(&r->apply))
		return false;
	d->seq = r->apply.delivered + 1;
	d->batch = log_read(&r->log, d->seq, &d->batch_size);
	return d->batch != NULL &&
	       (d->seq <= r->log.committed || sequenced_of(r)->speculates(r, d));
}

/*
 * A pause makes clients retry, and each retry takes a slot. A benchmark must not lose its leader to
 * one slow replica, so there a pause ends before the log overflows.
 */
static bool
pauses(const struct vr *r)
{
	return r->apply.pace.resume_ns != TIME_NEVER &&
	       (r->me.config.reorder_ns == 0 || r->log.last - r->apply.delivered < r->interval);
}

bool
sequenced_is_due(const struct vr *r)
{
	const struct sequenced *s = sequenced_of(r);
	struct delivery next;
	return next_slot(r, &next) && !pauses(r) &&
	       s->bundles_given - s->bundles_done < SEQUENCED_BUNDLES_MAX;
}

/* Slots are counted by results: so it has one request. A time is for its own slot alone, and tells
   from a request's size. */
static bool
joins(const struct delivery *d, uint32_t used)
{
	const struct message_header *first = (const void *)d->batch;
	return d->batch_size > 0 && used + d->batch_size <= SEQUENCED_BUNDLE_SIZE &&
	       batch_padded(first->size) == d->batch_size;
}

/* Adds to the delivery of one slot those that may follow at once. */
static void
fill(struct vr *r, struct delivery *d)
{
	uint64_t place = sequenced_of(r)->bundles_given++ % SEQUENCED_BUNDLES_MAX;
	uint8_t *bytes = sequenced_of(r)->bundles + place * SEQUENCED_BUNDLE_SIZE;
	uint32_t used = d->batch_size;
	struct delivery next;
	if (!joins(d, 0))
		return;
	uint64_t most =
	    r->me.now_ns < r->apply.pace.end_ns ? apply_pace_slots_max(&r->apply) : UINT64_MAX;
	while (!d->checkpoint && d->before + 1ull < most && next_slot(r, &next) &&
	       joins(&next, used)) {
		if (d->before == 0)
			memcpy(bytes, d->batch, used);
		memcpy(bytes + used, next.batch, next.batch_size);
		used += next.batch_size;
		d->seq = next.seq;
		d->checkpoint = d->seq % r->interval == 0;
		d->before++;
		r->apply.delivered++;
	}
	if (d->before > 0) {
		d->batch = bytes;
		d->batch_size = used;
	}
}

/* A step on a message may deliver a few; what is left is due at the burst's end. */
void
sequenced_deliver(struct vr *r, struct outbox *out)
{
	sequenced_checkpoints_commit(r, out);
	for (uint32_t i = 0; i < APPLY_BATCHES_MAX && sequenced_is_due(r); i++) {
		struct delivery *d = apply_batch(&r->me, ++r->apply.delivered, out);
		d->batch = log_read(&r->log, d->seq, &d->batch_size);
		fill(r, d);
		if (r->me.now_ns < r->apply.pace.end_ns)
			apply_pace_charge(&r->apply, 1ull + d->before);
	}
}

void
sequenced_on_executed(struct vr *r, const struct executed *e, struct outbox *out)
{
	struct sequenced *s = sequenced_of(r);
	if (e->seq == 0 || !e->last)
		return;
	check(e->seq > r->apply.executed);
	s->bundles_done++;
	s->results = 0;
	r->apply.executed = e->seq;
	/* A late request needs a long timeout, which no-ops and prompt ones must not shorten. */
	const struct pool *pool = &r->requests.pool;
	if (pool->first != 0 && pool->cells[pool->first - 1].arrived_ns < r->change_ns)
		r->backoff.progress = 0;
	vr_order_on_progress(r);
	if (e->state_digest32 != NULL && e->seq > r->log.committed)
		sequenced_checkpoint(r, e->seq, e->state_digest32);
	else if (e->state_digest32 != NULL)
		apply_checkpoint(&r->apply, e->seq, e->state_digest32, out);
	r->hooks.deliver(r, out);
}

/* Bundles that were delivered before are not reported any more. */
void
sequenced_on_state(struct vr *r, const struct moved *moved, struct outbox *out)
{
	struct sequenced *s = sequenced_of(r);
	s->bundles_done = s->bundles_given;
	s->results = 0;
	vr_repair_on_state(r, moved, out);
}
