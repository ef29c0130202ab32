/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Rotating leaders that stay just inside the timeout, or fail only now and then. A good view clears
 * a suspect (pacemaker.c), so such a leader could cost nearly a timeout in each turn. One that is
 * far slower than the others, period after period, therefore stays suspect for a while. It keeps
 * its turns, but they end early if it is late. Only timers depend on this. See replica.h. One core.
 */
#include "protocols/hotstuff/replica.h"

enum {
	SLACK_PART = 32, /* of the view timeout, per turn: a few time slices of a busy host */
	SLOW_FACTOR = 4, /* times the usual wait, on top of that */
	SCORE_SLOW = 2,	 /* for a slow period; any other takes 1 off */
	SCORE_LIMIT = 6,
	SUSPECT_TIMEOUTS = 64,
};

static void
period_judge(struct hotstuff *r, struct outbox *out)
{
	struct laggards *l = &r->laggards;
	const struct protocol_config *config = &r->me.config;
	uint32_t n = config->replicas_count;
	uint64_t rounds = (r->view - l->period_view) / n;
	uint64_t means_ns[BFT_REPLICAS_MAX] = {0};
	for (uint32_t i = 0; i < n; i++) {
		means_ns[i] = l->waited_ns[i] / rounds;
	}
	/* The slowest but for f, who may be faulty. */
	uint64_t usual_ns = column_reached_by(COLUMN(means_ns, n), quorum_weak(config->faults));
	uint64_t limit_ns = config->view_timeout_ns / SLACK_PART + SLOW_FACTOR * usual_ns +
			    2 * config->round_trip_ns +
			    (config->batch_adaptive ? 0 : config->batch_timeout_ns);
	for (uint32_t i = 0; i < n; i++) {
		l->waited_ns[i] = 0;
		if (means_ns[i] <= limit_ns)
			l->scores[i] -= l->scores[i] > 0;
		else if ((l->mask & replica_bit(i)) == 0)
			l->scores[i] += SCORE_SLOW;
		if (l->scores[i] < SCORE_LIMIT)
			continue;
		outbox_note(out, "suspects leader %lu: its turns take %lu us, others' %lu us", i,
		    means_ns[i] / 1000, usual_ns / 1000);
		l->scores[i] = 0;
		l->until_ns[i] = r->me.now_ns + SUSPECT_TIMEOUTS * config->view_timeout_ns;
		r->pace_ns = usual_ns + 1;
	}
	l->period_ns = r->me.now_ns;
	l->period_view = r->view;
	l->mask = column_at_least(COLUMN(l->until_ns, n), r->me.now_ns + 1);
	/* More than f are not to blame, and some views must remain to measure the pace. */
	if (quorum_count(l->mask) > config->faults) {
		memset(l->until_ns, 0, sizeof(l->until_ns));
		l->mask = 0;
	}
	r->suspects |= l->mask;
}

void
laggards_on_view(struct hotstuff *r, struct outbox *out)
{
	struct laggards *l = &r->laggards;
	/* Leaders put their blocks off for sibling instances. */
	if (r->me.config.stable_leader || has_siblings(r))
		return;
	/* Until the proposal came the wait was for this leader, and since then for the next. */
	const struct block *b =
	    r->candidate == r->view ? tree_find(&r->tree, r->candidate32) : NULL;
	uint64_t proposed_ns = b != NULL ? max_u64(b->arrived_ns, r->timer_ns) : r->me.now_ns;
	uint16_t leader = leader_of(r, r->view);
	uint16_t next = leader_of(r, r->view + 1);
	if (r->working) {
		l->waited_ns[leader] += proposed_ns - r->timer_ns;
		l->waited_ns[next] += r->me.now_ns - proposed_ns;
	}
	if (r->me.now_ns - l->period_ns >= r->me.config.view_timeout_ns &&
	    r->view - l->period_view >= r->me.config.replicas_count)
		period_judge(r, out);
}
