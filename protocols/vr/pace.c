/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Back-pressure for a replica that fetches a state. Under full load a checkpoint is released before
 * its pages have been sent, and the transfer would chase the next one for ever. With each miss the
 * primary executes more slowly, in pauses too short for a view timer. See replica.h. One core.
 */
#include "protocols/vr/replica.h"

enum {
	MISSES_FREE = 2, /* checkpoints that a transfer may miss at full speed */
	MISSES_MAX = 40, /* beyond this slowing down does not help, and the primary stops it */
	MISSES_PERIOD = 16384, /* until it tries again */
	PAUSE_PART =
	    4, /* of the view timeout: the longest pause, and what a miss adds to an interval */
};

void
vr_pace_ask(struct vr *r, uint64_t misses, struct outbox *out)
{
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	misses %= MISSES_PERIOD;
	if (misses <= MISSES_FREE || misses > MISSES_MAX || !r->active || !vr_leads(r))
		return;
	uint64_t slot_ns = (misses - MISSES_FREE) * timeout_ns / PAUSE_PART / r->interval;
	bool begins = r->pace.end_ns <= r->me.now_ns;
	if (begins)
		outbox_note(out, "slows down so that a lagging replica can catch up", 0, 0, 0);
	if (begins || slot_ns > r->pace.slot_ns)
		r->pace.slot_ns = slot_ns;
	r->pace.end_ns = r->me.now_ns + timeout_ns;
}

uint64_t
vr_pace_slots_max(const struct vr *r)
{
	return r->me.config.view_timeout_ns / PAUSE_PART / (r->pace.slot_ns + 1);
}

void
vr_pace_charge(struct vr *r, uint64_t slots)
{
	uint64_t most_ns = r->me.config.view_timeout_ns / PAUSE_PART;
	uint64_t pause_ns = slots * r->pace.slot_ns;
	r->pace.resume_ns = r->me.now_ns + (pause_ns < most_ns ? pause_ns : most_ns);
}
