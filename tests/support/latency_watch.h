/* SPDX-License-Identifier: Apache-2.0 */
/* The longest time that any operation of a scenario has waited for its answer. One run at a time.
 */
#ifndef OSKR_TESTS_LATENCY_WATCH_H
#define OSKR_TESTS_LATENCY_WATCH_H

#include "tests/support/scenario_rig.h"

enum {
	LATENCY_CLIENTS_MAX = 32,
	LATENCY_MAX_NS = 12 * 80000, /* twelve of the longest message delays */
};

static struct {
	uint32_t counts[LATENCY_CLIENTS_MAX]; /* operations that each client has begun */
	uint64_t since_ns[LATENCY_CLIENTS_MAX];
	uint64_t worst_ns;
} latency;

/* Never holds, so it is asked after each event. A first request may precede the sequencer's
 * session. */
static inline bool
latency_watch(struct sim *sim)
{
	if (sim->oracle.answered == 0)
		memset(&latency, 0, sizeof(latency));
	for (uint32_t i = 0; i < sim->options.clients && i < LATENCY_CLIENTS_MAX; i++) {
		const struct oracle_slot *slot = &sim->oracle.slots[i];
		if (slot->count != latency.counts[i])
			latency.since_ns[i] = sim->now_ns;
		latency.counts[i] = slot->count;
		if (slot->count > 1 && !slot->list[slot->count - 1].answered &&
		    sim->now_ns - latency.since_ns[i] > latency.worst_ns)
			latency.worst_ns = sim->now_ns - latency.since_ns[i];
	}
	return false;
}

/* A rule of a scenario. */
#define LATENCY_WATCH                                                    \
	{                                                                \
		.when = latency_watch, .lasting = true, .optional = true \
	}

/* Messages take 20 to 80 us, and the shortest timer of such a scenario about 16 ms. */
#define WITHOUT_TIMERS                                         \
	.fifo = true, .horizon_ns = MS, .retry_ns = 1500 * MS, \
	.settings = {.view_timeout_ns = 2000 * MS, .checkpoint_interval = 512}

static inline const char *
latency_is_within(uint64_t limit_ns)
{
	static char text[80];
	snprintf(text, sizeof(text), "an operation took %lu us, at most %lu",
	    (unsigned long)(latency.worst_ns / 1000), (unsigned long)(limit_ns / 1000));
	return latency.worst_ns > 0 && latency.worst_ns <= limit_ns ? NULL : text;
}

#endif
