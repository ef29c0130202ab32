/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Requests that take a slot each are executed together all the same: those of a burst are copied
 * out of the log, one after another, into one batch for all of their slots. See numbered.h. One
 * core.
 */
#include "protocols/cft/viewstamped/replica.h"

enum {
	BUNDLE_SIZE = 16384, /* bytes; what does not fit is delivered out of the log */
	BUNDLES_MAX = 4,     /* with the executor at once */
};

size_t
vr_bundle_size(void)
{
	return (size_t)BUNDLES_MAX * BUNDLE_SIZE;
}

bool
vr_bundle_room(const struct vr *r)
{
	return r->numbered.bundles_given - r->numbered.bundles_done < BUNDLES_MAX;
}

/* Slots are counted by results: so it has one request. A time is for its own slot alone, and tells
   from a request's size. */
static bool
joins(const struct delivery *d, uint32_t used)
{
	const struct message_header *first = (const void *)d->batch;
	return d->batch_size > 0 && used + d->batch_size <= BUNDLE_SIZE &&
	       batch_padded(first->size) == d->batch_size;
}

void
vr_bundle_fill(struct vr *r, struct delivery *d)
{
	uint64_t place = r->numbered.bundles_given++ % BUNDLES_MAX;
	uint8_t *bytes = r->numbered.bundles + place * BUNDLE_SIZE;
	uint32_t used = d->batch_size;
	struct delivery next;
	if (!joins(d, 0))
		return;
	uint64_t most =
	    r->me.now_ns < r->apply.pace.end_ns ? apply_pace_slots_max(&r->apply) : UINT64_MAX;
	while (!d->checkpoint && d->before + 1ull < most && vr_order_next(r, &next) &&
	       joins(&next, used)) {
		if (d->before == 0)
			memcpy(bytes, d->batch, used);
		memcpy(bytes + used, next.batch, next.batch_size);
		used += next.batch_size;
		d->seq = next.seq;
		d->checkpoint = next.checkpoint;
		d->before++;
		r->apply.delivered++;
	}
	if (d->before > 0) {
		d->batch = bytes;
		d->batch_size = used;
	}
}

uint64_t
vr_bundle_slot(struct vr *r, uint64_t seq)
{
	return seq == r->apply.executed + 1 ? seq : r->apply.executed + ++r->numbered.results;
}

void
vr_bundle_done(struct vr *r)
{
	r->numbered.bundles_done++;
	r->numbered.results = 0;
}

void
vr_bundle_forget(struct vr *r)
{
	r->numbered.bundles_done = r->numbered.bundles_given;
	r->numbered.results = 0;
}
