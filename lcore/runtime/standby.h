/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lcores that run only under heavy load. Waking another CPU takes longer than a small request does,
 * so at first the main lcore runs the tasks of all loops, and the other lcores are parked. Once
 * their tasks take a large share of its time, it launches each loop on its own lcore.
 *
 * That share says little while they run apart, because bursts are smaller then. So they are parked
 * again after a period, which grows while the load stays heavy.
 *
 * One lcore at a time runs a loop; launching and joining order the hand-over. The main lcore owns
 * this object.
 */
#ifndef OSKR_LCORE_STANDBY_H
#define OSKR_LCORE_STANDBY_H

#include "config/limits.h"
#include "lcore/runtime/loop.h"

enum {
	STANDBY_SAMPLE_NS = 20000000, /* long enough to include checkpoints */
	STANDBY_PERIOD_NS_MIN = 2 * STANDBY_SAMPLE_NS,
	STANDBY_PERIOD_NS_MAX = 50 * STANDBY_SAMPLE_NS,
	STANDBY_PERIOD_GROWTH = 8, /* after a heavy sample; a light one halves the period */
};

struct standby_config {
	struct loop *loops; /* the first is the main lcore's */
	uint32_t loops_count;
	double heavy_share;			 /* of a sample's time, taken by the other loops */
	uint32_t lcores[LIMIT_LCORES];		 /* DPDK's id for each loop */
	void (*wake)(void *self, uint32_t loop); /* ends or prevents the loop's next wait */
	void *wake_self;
};

struct standby {
	struct standby_config config;
	atomic_bool parked;   /* the other loops' `stop`; any thread may read it */
	uint64_t from_ns;     /* the start of the present sample or period */
	uint64_t period_ns;   /* how long the lcores run */
	uint64_t busy_cycles; /* of the other loops, at the start of the sample */
};

/* Begins parked. The caller adds standby_poll() to the first loop, and runs only that loop. */
void standby_init(struct standby *s, const struct standby_config *config);

uint32_t standby_poll(void *standby, uint64_t now_ns);

/* Waits until the other lcores have finished their rounds, and takes their loops back. */
void standby_park(struct standby *s);

static inline bool
standby_is_parked(const struct standby *s)
{
	return atomic_load_explicit(&s->parked, memory_order_relaxed);
}

#endif
