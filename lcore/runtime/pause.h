/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The clock of a replica's timers, which leaves out the replica's own pauses. A replica that was
 * hashing a large checkpoint, or was not scheduled, has observed nothing about its peers in that
 * time, and they were probably hashing the same checkpoint. Counting the pause would replace a
 * healthy leader. No protocol's safety depends on timers. Written by the replica's lcore alone.
 */
#ifndef OSKR_LCORE_PAUSE_H
#define OSKR_LCORE_PAUSE_H

#include <stdint.h>

enum { PAUSE_TIMEOUT_SHARE = 8 }; /* one pause counts for at most this part of a view timeout */

struct pause {
	uint64_t counted_ns_max; /* how much of one pause still counts */
	uint64_t polled_ns;	 /* the time of the last burst; 0: there was none */
	uint64_t total_ns;	 /* how far the timers' clock is behind the lcore's */
	uint64_t debt_ns;	 /* left out at the word of peers that may lie */
};

/* For long executions: see lcore/node/busy.h. */
enum {
	PAUSE_SLOWDOWN = 64,
	PAUSE_DEBT_TIMEOUTS = 16, /* view timeouts that peers get without evidence */
	PAUSE_PEER_FACTOR = 4,	  /* by which a peer may be slower than this replica */
};

struct pause_busy {
	uint64_t own_ns; /* until when this replica is busy */
	uint64_t any_ns; /* until when any replica is, by its own word */
	bool trusted;
};

/* Before pause_clock_ns(): leaves out most of the busy time since the last burst. False: none. */
static inline bool
pause_hold(struct pause *p, uint64_t now_ns, struct pause_busy busy)
{
	bool own = busy.own_ns > p->polled_ns;
	uint64_t end_ns = busy.any_ns < now_ns ? busy.any_ns : now_ns;
	uint64_t debt_ns_max = p->counted_ns_max * PAUSE_TIMEOUT_SHARE * PAUSE_DEBT_TIMEOUTS;
	if (p->polled_ns == 0 || end_ns <= p->polled_ns ||
	    (!own && !busy.trusted && p->debt_ns >= debt_ns_max))
		return false;
	uint64_t held_ns = end_ns - p->polled_ns;
	uint64_t repaid_ns = PAUSE_PEER_FACTOR * held_ns;
	if (own)
		p->debt_ns -= repaid_ns < p->debt_ns ? repaid_ns : p->debt_ns;
	else if (!busy.trusted)
		p->debt_ns += held_ns;
	uint64_t counted_ns = held_ns / PAUSE_SLOWDOWN;
	counted_ns = counted_ns < p->counted_ns_max ? counted_ns : p->counted_ns_max;
	p->polled_ns = end_ns;
	__atomic_store_n(&p->total_ns, p->total_ns + held_ns - counted_ns, __ATOMIC_RELAXED);
	return true;
}

/* The timers' time for a burst that runs at `now_ns` and was due at `due_ns` at the latest. */
static inline uint64_t
pause_clock_ns(struct pause *p, uint64_t now_ns, uint64_t due_ns)
{
	if (__builtin_expect(now_ns - p->polled_ns > p->counted_ns_max, 0) && p->polled_ns != 0) {
		uint64_t from_ns = due_ns > p->polled_ns ? due_ns : p->polled_ns;
		if (now_ns - p->counted_ns_max > from_ns)
			__atomic_store_n(&p->total_ns,
			    p->total_ns + now_ns - from_ns - p->counted_ns_max, __ATOMIC_RELAXED);
	}
	p->polled_ns = now_ns;
	return now_ns - p->total_ns;
}

/* Converts a time of the timers' clock to the lcore's. "Never" stays so. Any thread may ask. */
static inline uint64_t
pause_real_ns(const struct pause *p, uint64_t at_ns)
{
	uint64_t real_ns = at_ns + __atomic_load_n(&p->total_ns, __ATOMIC_RELAXED);
	return real_ns < at_ns ? UINT64_MAX : real_ns;
}

#endif
