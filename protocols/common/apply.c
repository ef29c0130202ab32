/* SPDX-License-Identifier: Apache-2.0 */
/* See apply.h. */
#include "protocols/common/apply.h"

enum {
	MISSES_FREE = 2,       /* checkpoints that a transfer may miss at full speed */
	MISSES_MAX = 40,       /* beyond this, slowing down does not help and ends */
	MISSES_PERIOD = 16384, /* misses until it is tried again */
	/* The longest pause, and what a miss adds to an interval, as a part of the view timeout. */
	PAUSE_PART = 4,
};

void
apply_init(struct apply *a, const struct member *me)
{
	*a = (struct apply){.me = me, .pace.resume_ns = TIME_NEVER};
}

void
apply_committed(struct apply *a, const struct log *log, struct outbox *out)
{
	for (uint32_t i = 0; i < APPLY_BATCHES_MAX && apply_is_due(a, log); i++) {
		struct delivery *d = apply_batch(a->me, ++a->delivered, out);
		d->batch = log_read(log, d->seq, &d->batch_size);
		check(d->batch != NULL);
		if (d->checkpoint && a->bookmark != NULL) {
			a->bookmark->id = (struct log_id){d->seq, log_term(log, d->seq)};
			d->bookmark = a->bookmark;
		}
		if (a->me->now_ns < a->pace.end_ns)
			apply_pace_charge(a, 1);
	}
}

void
apply_done(struct apply *a, const struct executed *e, struct outbox *out)
{
	check(e->seq == a->executed + 1);
	a->executed = e->seq;
	if (e->state_digest32 != NULL)
		apply_checkpoint(a, e->seq, e->state_digest32, out);
}

void
apply_checkpoint(struct apply *a, uint64_t seq, const uint8_t *state32, struct outbox *out)
{
	if (a->checkpoint != 0) {
		a->stable = a->checkpoint;
		apply_stable(a->stable, out);
	}
	a->checkpoint = seq;
	a->pace.misses = 0;
	memcpy(a->checkpoint32, state32, sizeof(a->checkpoint32));
}

void
apply_requeue(const struct apply *a, const struct log *log, struct requests *q)
{
	requests_requeue(q);
	for (uint64_t seq = a->executed + 1; seq <= log->last; seq++) {
		uint32_t size;
		const uint8_t *batch = log_read(log, seq, &size);
		if (batch != NULL)
			requests_mark(q, batch, size);
	}
}

void
apply_fetch(struct apply *a, uint64_t seq, const uint8_t *state32, struct outbox *out)
{
	/* A sibling may have heard of a later checkpoint, and have no log left below that. */
	apply_transfer(seq, state32, out)->forward =
	    a->bookmark != NULL || a->me->config.instances_count > 1;
	a->moving = true;
	a->fetching = seq;
	a->transferred_ns = a->me->now_ns;
}

void
apply_moved(struct apply *a, const struct moved *moved, bool stable)
{
	a->moving = false;
	a->opening_gone |= !moved->done && moved->seq == 0;
	a->executed = moved->seq;
	a->delivered = moved->seq;
	if (stable && moved->seq > a->stable)
		a->stable = moved->seq;
	if (moved->state_digest32 != NULL && moved->seq > a->checkpoint) {
		a->checkpoint = moved->seq;
		memcpy(a->checkpoint32, moved->state_digest32, sizeof(a->checkpoint32));
	}
}

bool
apply_is_outpaced(const struct apply *a)
{
	return a->moving && a->pace.misses > MISSES_MAX / 2;
}

void
apply_pace_ask(struct apply *a, uint64_t misses, struct outbox *out)
{
	const struct protocol_config *config = &a->me->config;
	misses %= MISSES_PERIOD;
	if (misses <= MISSES_FREE || misses > MISSES_MAX)
		return;
	uint64_t slot_ns = (misses - MISSES_FREE) * config->view_timeout_ns / PAUSE_PART /
			   config->checkpoint_interval;
	bool begins = a->pace.end_ns <= a->me->now_ns;
	if (begins)
		outbox_note(out, "slows down so that a lagging replica can catch up", 0, 0, 0);
	if (begins || slot_ns > a->pace.slot_ns)
		a->pace.slot_ns = slot_ns;
	a->pace.end_ns = a->me->now_ns + config->view_timeout_ns;
}

uint64_t
apply_pace_slots_max(const struct apply *a)
{
	return a->me->config.view_timeout_ns / PAUSE_PART / (a->pace.slot_ns + 1);
}

void
apply_pace_charge(struct apply *a, uint64_t slots)
{
	uint64_t most_ns = a->me->config.view_timeout_ns / PAUSE_PART;
	uint64_t pause_ns = slots * a->pace.slot_ns;
	a->pace.resume_ns = a->me->now_ns + (pause_ns < most_ns ? pause_ns : most_ns);
}
