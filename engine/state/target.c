/* SPDX-License-Identifier: Apache-2.0 */
/* See target.h. */
#include "engine/state/target.h"

#include <string.h>

enum {
	STAY_PATIENCES = 8, /* the time that a target is given at first */
	STAY_DOUBLINGS_MAX = 16,
	LATE_ROUNDS = 4, /* that double a stay's patience */
	LATE_DOUBLINGS_MAX = 5,
};

static void
target_set(struct transfer *t, uint64_t now_ns, uint64_t position, const uint8_t *root32)
{
	state_transfer_begin(t->state, position, root32);
	t->stay.begun_ns = now_ns;
	transfer_advance(t, now_ns);
	t->stay.gone = 0;
	t->stay.next = 0;
	t->active = true;
	t->dry = false;
	t->position = position;
	t->cursor = 0;
	t->asked_count = 0;
	t->retries_count = 0;
	t->counters.begun++;
	for (uint32_t i = 0; i < TRANSFER_PIPELINES; i++)
		pipeline_clear(&t->pipelines[i]);
	for (uint32_t i = 0; i < t->stamp.replicas_count; i++) {
		struct transfer_ask *ask = &t->asks[i];
		ask->waiting = 0;
		ask->number++;
		/* Who lied stays out; who was slow or had not the other target may have this. */
		if (ask->strikes == 0)
			ask->rest_ns = now_ns;
	}
}

static uint64_t
stay_patience_ns(const struct transfer_stay *s)
{
	return s->patience_ns << s->late_rounds / LATE_ROUNDS;
}

/*
 * When a later target may replace this one: after a wait without a block, or when its time is up,
 * because a liar may trickle a checkpoint that nobody else has. That time doubles until a transfer
 * ends, so it comes to suffice for a correct source. A long round trip, which a liar can feign,
 * counts only once in it.
 */
static uint64_t
stay_end_ns(const struct transfer *t)
{
	const struct transfer_stay *s = &t->stay;
	uint64_t time_ns = (STAY_PATIENCES * s->patience_ns << s->doublings) - s->patience_ns;
	uint64_t up_ns = s->begun_ns + time_ns;
	return (s->progress_ns < up_ns ? s->progress_ns : up_ns) + stay_patience_ns(s);
}

/*
 * When pipelines stop fetching a target that is no longer the latest. As long as fewer peers have
 * dropped it than there are correct ones, a correct one serves it.
 */
static uint64_t
pipelines_end_ns(const struct transfer *t)
{
	uint32_t gone = set_count(t->stay.gone);
	bool open = false;
	for (uint32_t i = 0; i < TRANSFER_PIPELINES; i++)
		open |= t->pipelines[i].open;
	if (!open || gone + 1 + t->faults >= t->stamp.replicas_count ||
	    state_transfer_done(t->state))
		return 0;
	return t->stay.progress_ns + TRANSFER_TIMEOUT_NS_MAX;
}

/* A deferred target has aged, and may be gone too. So a fresh one is awaited for a while. */
uint64_t
target_deadline(const struct transfer *t)
{
	if (t->stay.next == 0)
		return TIME_NEVER;
	return t->stay.patience_ns == 0 ? pipelines_end_ns(t)
					: stay_end_ns(t) + t->stay.patience_ns;
}

/* Each offer gets its turn, and then the latest target, so a liar cannot displace any of them. */
void
target_leave(struct transfer *t, uint64_t now_ns)
{
	struct transfer_stay *s = &t->stay;
	bool served = s->progress_ns > s->begun_ns && now_ns < s->progress_ns + stay_patience_ns(s);
	s->doublings += served && s->doublings < STAY_DOUBLINGS_MAX;
	while (s->patience_ns != 0 && s->turn < t->stamp.replicas_count) {
		const struct transfer_offer *offer = &s->offers[s->turn++];
		if (offer->position == 0)
			continue;
		uint64_t next = s->next;
		target_set(t, now_ns, offer->position, offer->root32);
		s->next = next;
		return;
	}
	s->turn = 0;
	s->late_rounds += s->late && s->late_rounds < LATE_ROUNDS * LATE_DOUBLINGS_MAX;
	s->late = false;
	target_set(t, now_ns, s->next, s->next32);
}

/* An offer only moves forward, so a replayed one does not displace it. */
void
transfer_offer(struct transfer *t, uint32_t peer, uint64_t position, const uint8_t *root32)
{
	struct transfer_offer *offer = &t->stay.offers[peer];
	if (!t->active || position <= offer->position)
		return;
	offer->position = position;
	memcpy(offer->root32, root32, DIGEST_SIZE);
}

static bool
gone_everywhere(const struct transfer *t)
{
	return set_count(t->stay.gone) + 1 == t->stamp.replicas_count;
}

void
transfer_begin(struct transfer *t, uint64_t now_ns, uint64_t position, const uint8_t *root32)
{
	bool persistent = t->stay.patience_ns != 0;
	bool pipelining = t->active && now_ns < pipelines_end_ns(t);
	if (pipelining && position == t->position &&
	    memcmp(root32, t->state->target32, DIGEST_SIZE) == 0) {
		t->stay.next = 0;
		return;
	}
	if (!t->active || !(persistent || pipelining) || position <= t->position) {
		target_set(t, now_ns, position, root32);
		return;
	}
	t->stay.next = position;
	memcpy(t->stay.next32, root32, DIGEST_SIZE);
	if (persistent && (now_ns >= stay_end_ns(t) || gone_everywhere(t)))
		target_leave(t, now_ns);
}
