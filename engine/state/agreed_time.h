/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The agreed time (docs/operating/time.md): the latest time of all executed batches. Only an
 * ordered operation of the application can set it back. Owned by the executor, on its core.
 */
#ifndef OSKR_ENGINE_AGREED_TIME_H
#define OSKR_ENGINE_AGREED_TIME_H

#include "engine/state/state.h"

enum {
	AGREED_TIME_AHEAD_US = 2000000, /* more than correct clocks can differ by */
	AGREED_TIME_WARN_US = 60000000, /* between two warnings */
};

struct agreed_time {
	struct state *state;
	uint64_t *us;	    /* in the replicated state */
	uint64_t batch_us;  /* time of the batch being executed; 0: it has none */
	uint64_t warned_us; /* local wall clock at the last warning */
};

/*
 * Sets the agreed time to that of the current batch, which the protocol has checked like any
 * other. Only while an ordered operation executes. Returns the new time, or 0 if the batch has
 * none and nothing changed.
 */
static inline uint64_t
agreed_time_reset(struct agreed_time *t)
{
	if (t->batch_us != 0) {
		state_modify(t->state, t->us, sizeof(*t->us));
		*t->us = t->batch_us;
	}
	return t->batch_us;
}

/*
 * Seconds by which the agreed time is ahead of both the current batch and the local clock, if a
 * warning is due; else 0. A late batch or a slow local clock alone is no reason for one.
 */
static inline uint64_t
agreed_time_warning_s(struct agreed_time *t, uint64_t wall_us)
{
	if (t->batch_us == 0 || wall_us == 0)
		return 0;
	uint64_t now_us = t->batch_us > wall_us ? t->batch_us : wall_us;
	if (*t->us <= now_us + AGREED_TIME_AHEAD_US || wall_us - t->warned_us < AGREED_TIME_WARN_US)
		return 0;
	t->warned_us = wall_us;
	return (*t->us - now_us) / 1000000;
}

#endif
