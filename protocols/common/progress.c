/* SPDX-License-Identifier: Apache-2.0 */
/* How much of a gap a replica asks for at once. See progress.h. */
#include "protocols/common/progress.h"

/* Repair takes a round trip for each range, and must be faster than the log grows. */
static uint64_t
range_max(const struct protocol_config *config, uint64_t trip_ns)
{
	uint64_t far = max_u64(config->round_trip_ns, trip_ns) / PROGRESS_STEP_NS;
	return max_u64(min_u64(far, config->checkpoint_interval), PROGRESS_RANGE_MAX);
}

void
progress_note(struct progress_gap *gap, const struct member *me, uint64_t seq)
{
	if (seq > gap->window.first && gap->window.arrived_ns == 0)
		gap->window.arrived_ns = me->now_ns;
}

/*
 * The cluster's round trip leaves out a distant minority. So, as in TCP's slow start, the range
 * doubles while its entries arrive within a small part of this link's round trip. It falls back
 * when one is overdue, since the others may be large.
 */
uint64_t
progress_window_open(struct progress_gap *gap, const struct member *me, uint64_t seq)
{
	struct progress_window *w = &gap->window;
	uint64_t size = range_max(&me->config, 0);
	/* On a long link, retries begin before the first answer can arrive. */
	if (seq == w->first && (w->trip_ns == 0 || me->now_ns - w->asked_ns < 2 * w->trip_ns))
		return w->last;
	uint64_t trip_ns = w->arrived_ns - w->asked_ns;
	bool whole = w->first != 0 && seq == w->last + 1;
	bool grows = whole && me->now_ns - w->arrived_ns < trip_ns / 2;
	if (grows)
		size = min_u64(2 * (seq - w->first), range_max(&me->config, trip_ns));
	*w = (struct progress_window){seq, seq + size - 1, me->now_ns, 0, grows ? trip_ns : 0};
	return w->last;
}

bool
progress_ask(struct progress_gap *gap, const struct log *log, uint64_t seq)
{
	const struct member *me = log->me;
	progress_note(gap, me, seq);
	if (seq <= gap->end &&
	    me->now_ns - gap->asked_ns < me->config.view_timeout_ns / PROGRESS_RETRY_PART)
		return false;
	/* A retry asks for no more than is overdue: later entries may be what displaces those. */
	uint64_t last = progress_window_open(gap, me, seq);
	last = seq <= gap->end ? min_u64(last, gap->end) : last;
	gap->end = seq;
	gap->asked_ns = me->now_ns;
	while (gap->end < last && !log_is_staged(log, (struct log_id){gap->end + 1, me->view}))
		gap->end++;
	return true;
}
