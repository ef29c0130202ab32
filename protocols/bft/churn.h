/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The last resort of protocols whose leaders stay. They shorten a view that seems hopeless, and
 * ease the timeout after progress. Liars can feign both, so liveness must rest on neither.
 *
 * A view is viable while its leader and a quorum are heard and have not left it, and no batch of
 * the leader was refused. That rests on each replica's own messages, so liars cannot deny it to a
 * correct leader. If they keep such views from succeeding, those end early again and again. From
 * CHURN_VIEWS on, every viable view gets the longest timeout. Only a view that outlasts every
 * timer, and so serves, resets the count.
 *
 * It steers liveness only. The struct belongs to one machine; one core.
 */
#ifndef OSKR_PROTOCOLS_BFT_CHURN_H
#define OSKR_PROTOCOLS_BFT_CHURN_H

#include "protocols/common/timers.h"

enum {
	CHURN_VIEWS = 32,
	CHURN_EARLY_TIMEOUTS = 3 << (BACKOFF_DOUBLINGS_MAX - 2),
	CHURN_CALM_TIMEOUTS = 4 << BACKOFF_DOUBLINGS_MAX,
};

/* Zero at first. */
struct churn {
	uint64_t view;
	uint64_t since_ns; /* in that view */
	uint32_t count;
	bool viable;	 /* at the last tick */
	bool was_viable; /* at any tick in that view */
};

static inline bool
churn_is_high(const struct churn *c)
{
	return c->count == CHURN_VIEWS;
}

/* Call at least once per view timeout, except while idle. */
static inline void
churn_tick(
    struct churn *c, const struct member *me, struct backoff *backoff, uint64_t view, bool viable)
{
	uint64_t timeouts = (me->now_ns - c->since_ns) / me->config.view_timeout_ns;
	if (timeouts >= CHURN_CALM_TIMEOUTS)
		c->count = 0;
	if (view != c->view) {
		c->count +=
		    c->was_viable && timeouts < CHURN_EARLY_TIMEOUTS && c->count < CHURN_VIEWS;
		c->view = view;
		c->was_viable = false;
		c->since_ns = me->now_ns;
	}
	c->viable = viable;
	c->was_viable |= viable;
	if (churn_is_high(c))
		backoff->doublings = BACKOFF_DOUBLINGS_MAX;
}

/* The least timeout of the present view. */
static inline uint64_t
churn_timeout_ns(const struct churn *c, const struct member *me)
{
	return me->config.view_timeout_ns
	       << (churn_is_high(c) && c->viable ? BACKOFF_DOUBLINGS_MAX : 0);
}

#endif
