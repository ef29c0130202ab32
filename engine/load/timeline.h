/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Throughput and latency over time. At the end of each step, the clients' latency histograms
 * are compared with what they held one step earlier, so an operation costs nothing extra.
 *
 * Memory is fixed. A step lasts 100 ms; a run of more than TIMELINE_STEPS_MAX such steps gets
 * the smallest multiple of 100 ms that fits. One thread owns a timeline; it reads single words
 * of histograms that other lcores write.
 */
#ifndef OSKR_ENGINE_TIMELINE_H
#define OSKR_ENGINE_TIMELINE_H

#include "engine/base/histogram.h"

enum { TIMELINE_STEP_NS = 100000000, TIMELINE_STEPS_MAX = 3000 };

struct timeline_step {
	double throughput; /* operations per second; if 0, the latencies mean nothing */
	uint64_t p50_ns;
	uint64_t p99_ns;
};

/* All zero: not begun, and never due. */
struct timeline {
	uint64_t begin_ns;
	uint64_t step_ns;
	uint64_t sampled_ns;
	uint32_t count;
	uint32_t count_max;
	uint64_t seen[HISTOGRAM_BUCKETS_COUNT]; /* the sum of all histograms at sampled_ns */
	struct histogram recent;		/* scratch space */
	struct timeline_step steps[TIMELINE_STEPS_MAX];
};

/* The histograms are empty at now_ns. A remainder of less than one step is not recorded. */
void timeline_begin(struct timeline *t, uint64_t now_ns, uint64_t duration_ns);

/* Has a step ended that is not recorded yet? */
static inline bool
timeline_due(const struct timeline *t, uint64_t now_ns)
{
	return t->count < t->count_max && now_ns >= t->begin_ns + (t->count + 1) * t->step_ns;
}

/*
 * Records the steps that are due; there must be one. If the caller is so late that there are
 * several, each gets the figures of the whole time since the last call.
 */
void timeline_sample(
    struct timeline *t, uint64_t now_ns, const struct histogram *const *list, uint32_t count);

#endif
