/* SPDX-License-Identifier: Apache-2.0 */
/*
 * With several instances, a decided batch waits for the slots of its siblings. These rules tell
 * that wait from a failure of the instance's own primary. Part of a machine; one core.
 */
#ifndef OSKR_PROTOCOLS_COMMON_SIBLINGS_H
#define OSKR_PROTOCOLS_COMMON_SIBLINGS_H

#include "protocols/common/numbers.h"
#include "protocols/common/requests.h"

enum { SIBLINGS_STALL_PART = 4 }; /* of the view timeout: a longer pause in execution is a stall */

struct siblings {
	uint64_t executed_ns; /* when this instance last executed a batch */
	uint64_t resumed_ns;  /* when the last stall ended */
	uint64_t blamed_ns;   /* optional: until then the own primary caused the stall */
	uint32_t stalls;      /* how many the oldest request has been through */
	struct siblings_excuse {
		uint32_t place; /* in the pool, of the oldest request; 0 when a view ends */
		uint64_t arrived_ns;
		uint64_t executed; /* when siblings first excused its wait in this view */
	} excuse;
};

static inline bool
siblings_have_stalled(const struct siblings *s, const struct member *me)
{
	return me->config.instances_count > 1 &&
	       me->now_ns - s->executed_ns >= me->config.view_timeout_ns / SIBLINGS_STALL_PART;
}

/*
 * The slot up to which a primary must follow its siblings even during a stall. Otherwise the
 * instances of one dead replica would excuse each other, and time out one after the other.
 */
static inline uint64_t
siblings_slot_owed(const struct member *me, uint64_t frontier, uint64_t executed)
{
	return min_u64(frontier, executed + me->config.window);
}

/*
 * May a stall restart the oldest request's timer? Siblings delay the batches under way. They do not
 * explain that later ones omit the request.
 */
static inline bool
siblings_excuse(struct siblings *s, const struct requests *q, uint64_t executed)
{
	const struct pool *pool = &q->pool;
	const struct protocol_config *config = &q->me->config;
	if (pool->first == 0)
		return true;
	uint64_t arrived_ns = pool->cells[pool->first - 1].arrived_ns;
	if (s->excuse.place != pool->first || s->excuse.arrived_ns != arrived_ns)
		s->excuse = (struct siblings_excuse){pool->first, arrived_ns, executed};
	return executed <= s->excuse.executed + config->window + config->large_batch_stride;
}

/*
 * A batch is executed. If that ends a stall, returns true and takes the stall off the oldest
 * request's wait. It does so f + 1 times at most, or a primary could leave that request out by
 * causing stalls.
 */
static inline bool
siblings_on_executed(struct siblings *s, struct requests *q)
{
	const struct pool *pool = &q->pool;
	bool stalled = siblings_have_stalled(s, q->me);
	if (__builtin_expect(stalled, 0)) {
		if (pool->first == 0 || pool->cells[pool->first - 1].arrived_ns > s->resumed_ns)
			s->stalls = 0;
		if (s->stalls++ <= q->me->config.faults)
			requests_excuse(q, max_u64(s->executed_ns, s->blamed_ns));
		s->resumed_ns = q->me->now_ns;
	}
	s->executed_ns = q->me->now_ns;
	return stalled;
}

#endif
