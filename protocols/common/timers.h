/* SPDX-License-Identifier: Apache-2.0 */
/*
 * View timeouts with exponential back-off, jitter, resend intervals, and view synchronisation.
 * They steer liveness only. Each struct belongs to one machine; one core.
 */
#ifndef OSKR_PROTOCOLS_COMMON_TIMERS_H
#define OSKR_PROTOCOLS_COMMON_TIMERS_H

#include "engine/base/random.h"
#include "protocols/common/member.h"
#include "protocols/common/numbers.h"

enum {
	BACKOFF_DOUBLINGS_MAX = 6,
	BACKOFF_EASE_BATCHES = 8, /* the usual progress that earns one halving */
};

/* Zero at first. */
struct backoff {
	uint32_t doublings;
	uint32_t progress; /* batches executed; the protocol resets it when a view begins */
	bool retimed;
};

/* `base_ns` doubled so often. It saturates low enough to be added to a time. */
static inline uint64_t
timer_doubled(uint64_t base_ns, uint32_t doublings)
{
	const uint64_t most_ns = TIME_NEVER / 4;
	return doublings < 64 && base_ns <= most_ns >> doublings ? base_ns << doublings : most_ns;
}

/* The wait after `tries` unanswered sends: it doubles every `each` tries, `most` times in all. */
static inline uint64_t
timer_resend_ns(uint64_t first_ns, uint32_t tries, uint32_t each, uint32_t most)
{
	return first_ns << min_u32(tries / each, most);
}

/* A time below `range_ns` (not 0). It differs between replicas, starts and values of `draw`. */
static inline uint64_t
timer_jitter_ns(const struct member *me, uint64_t draw, uint64_t range_ns)
{
	const struct protocol_config *config = &me->config;
	struct random random;
	random_init(
	    &random, config->jitter_seed + ((uint64_t)config->instance << 16) + config->self, draw);
	return random_below(&random, range_ns);
}

/* The current view timeout. */
static inline uint64_t
backoff_timeout_ns(const struct backoff *b, const struct member *me)
{
	return me->config.view_timeout_ns << b->doublings;
}

/* A view has failed: doubles the timeout, unless it has `most` doublings already. */
static inline void
backoff_on_failure(struct backoff *b, uint32_t most)
{
	b->doublings += b->doublings < most;
}

/*
 * The timeout has been fitted to the round trip, for which earlier doublings only made up. This
 * counts once, or liars who vary their delay could keep the timeout from growing.
 */
static inline void
backoff_on_retime(struct backoff *b)
{
	b->doublings = b->retimed ? b->doublings : 0;
	b->retimed = true;
}

/*
 * A batch was executed. Every `each` batches the timeout is halved, but not to less than
 * `least_ns`. If it were reset at once, each view on a slow network would commit just one batch.
 */
static inline void
backoff_on_progress(struct backoff *b, const struct member *me, uint32_t each, uint64_t least_ns)
{
	if (++b->progress % each == 0 && b->doublings > 0 &&
	    backoff_timeout_ns(b, me) / 2 >= least_ns)
		b->doublings--;
}

/*
 * Tells whether messages queue behind the disk, by probes that a replica sends to itself with
 * SEND_SYNCED. Repeats queue there too, and a machine that has run out of envelopes cannot even
 * show that it is alive. Zero at first.
 */
struct disk_lag {
	uint64_t sent_ns; /* of the last probe */
	uint64_t busy_ns; /* since when probes are under way; 0: none is */
};

/* True: the caller sends a probe now. One that may be lost is replaced after a view timeout. */
static inline bool
disk_lag_probe_is_due(struct disk_lag *b, const struct member *me)
{
	if (!me->config.durable ||
	    (b->busy_ns != 0 && me->now_ns - b->sent_ns < me->config.view_timeout_ns))
		return false;
	b->sent_ns = me->now_ns;
	if (b->busy_ns == 0)
		b->busy_ns = me->now_ns;
	return true;
}

static inline void
disk_lag_on_probe(struct disk_lag *b, uint64_t sent_ns)
{
	b->busy_ns = sent_ns < b->sent_ns ? sent_ns : 0;
}

/* If so, messages should be repeated only once per view timeout. */
static inline bool
disk_lag_is_long(const struct disk_lag *b, const struct member *me)
{
	return b->busy_ns != 0 && me->now_ns - b->busy_ns > me->config.view_timeout_ns / 4;
}

enum { GAPS_REPEATS = 16, GAPS_TIMEOUTS_MAX = 10, GAPS_STEADY_TIMEOUTS = 8 };

/*
 * Adapts a failure detector to a link that delivers in bursts: a peer that keeps returning from
 * silence may be silent for longer, until it is heard steadily. Zero at first.
 */
struct gaps {
	uint64_t longest_ns;
	uint64_t ended_ns; /* the last gap */
	uint32_t count;
};

/* The peer is heard, and was last at `heard_ns`. */
static inline void
gaps_note(struct gaps *g, const struct member *me, uint64_t heard_ns)
{
	uint64_t timeout_ns = me->config.view_timeout_ns;
	uint64_t gap_ns = me->now_ns - heard_ns;
	if (gap_ns > timeout_ns && gap_ns <= GAPS_TIMEOUTS_MAX * timeout_ns) {
		g->longest_ns = max_u64(g->longest_ns, gap_ns);
		g->ended_ns = me->now_ns;
		g->count += g->count < GAPS_REPEATS;
	} else if (gap_ns > timeout_ns) {
		/* A burst may overflow the receiver, so a longer gap refutes nothing. */
		g->ended_ns = me->now_ns;
	} else if (me->now_ns - g->ended_ns > GAPS_STEADY_TIMEOUTS * timeout_ns) {
		*g = (struct gaps){0};
	}
}

/* How much longer than usual it may be silent. */
static inline uint64_t
gaps_ns(const struct gaps *g)
{
	return g->count == GAPS_REPEATS ? g->longest_ns : 0;
}

/*
 * View synchronisation. If f + 1 other replicas ask for views above this replica's, one of them is
 * correct: returns the lowest of those views, else 0. To jump to the highest view that f + 1
 * support instead, use column_reached_by().
 */
static inline uint64_t
views_to_join(const struct member *me, struct column asked)
{
	uint32_t count = 0;
	uint64_t lowest = UINT64_MAX;
	for (uint32_t i = 0; i < asked.count; i++) {
		if (i == me->config.self || column_at(asked, i) <= me->view)
			continue;
		count++;
		lowest = min_u64(lowest, column_at(asked, i));
	}
	return count >= quorum_weak(me->config.faults) ? lowest : 0;
}

#endif
