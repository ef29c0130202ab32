/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps liveness independent of a fast failure detector, which cuts short the views of a dead
 * leader or quorum. Bad links, and liars who forward or replay messages, can mislead it for ever.
 *
 * So there is a lenient detector beside it. It trusts whoever was heard within LENIENCY_TIMEOUTS.
 * It learns nothing, and no replay makes it suspect anyone. Once the two have disagreed in
 * LENIENCY_VIEWS views without service in between, the lenient one decides. Each correct replica
 * thus spoils only so many views per request by mistake. Where nobody lies, no disagreement is
 * feigned, and a few views are evidence enough.
 *
 * The struct belongs to one machine; one core.
 */
#ifndef OSKR_PROTOCOLS_COMMON_LENIENCY_H
#define OSKR_PROTOCOLS_COMMON_LENIENCY_H

#include "protocols/common/timers.h"

enum {
	LENIENCY_VIEWS = 32,
	LENIENCY_VIEWS_HONEST = 4,
	LENIENCY_TIMEOUTS = GAPS_TIMEOUTS_MAX,
};

/* Zero at first. */
struct leniency {
	uint32_t count;	      /* of disputed views */
	bool honest;	      /* set by the owner: no node lies */
	uint64_t view;	      /* the last disputed one */
	uint64_t disputed_ns; /* the last dispute */
	uint64_t service;     /* as of then */
	uint64_t noted_ns;
	uint64_t woken_ns;
};

static inline bool
leniency_applies(const struct leniency *l)
{
	return l->count == (l->honest ? LENIENCY_VIEWS_HONEST : LENIENCY_VIEWS);
}

/* Does the lenient detector trust a node that was last heard at `heard_ns` (0: never)? */
static inline bool
leniency_trusts(const struct member *me, uint64_t heard_ns)
{
	return heard_ns != 0 &&
	       me->now_ns - heard_ns <= LENIENCY_TIMEOUTS * me->config.view_timeout_ns;
}

/* The end of this replica's last pause, during which everybody seemed to be silent. */
static inline uint64_t
leniency_woken_ns(const struct leniency *l, const struct member *me)
{
	return me->now_ns - l->noted_ns > me->config.view_timeout_ns ? me->now_ns : l->woken_ns;
}

/* gaps_note() for the fast detector, which must not learn from such pauses either. */
static inline void
leniency_gaps_note(
    const struct leniency *l, struct gaps *g, const struct member *me, uint64_t heard_ns)
{
	gaps_note(g, me, max_u64(heard_ns, leniency_woken_ns(l, me)));
}

/*
 * Call at each tick, and when a verdict changes. `disputed`: the detectors differ about some node.
 * `service` is a value that changes while clients are served, and that liars cannot keep changing.
 */
static inline void
leniency_note(
    struct leniency *l, const struct member *me, uint64_t view, bool disputed, uint64_t service)
{
	bool needed = leniency_applies(l) && leniency_trusts(me, l->disputed_ns);
	if (service != l->service && !needed)
		l->count = 0;
	l->woken_ns = leniency_woken_ns(l, me);
	l->noted_ns = me->now_ns;
	bool excused = l->woken_ns != 0 && me->now_ns - l->woken_ns <= me->config.view_timeout_ns;
	if (!disputed || excused)
		return;
	l->count += view != l->view && !leniency_applies(l);
	l->view = view;
	l->disputed_ns = me->now_ns;
	l->service = service;
}

#endif
