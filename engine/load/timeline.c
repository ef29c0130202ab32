/* SPDX-License-Identifier: Apache-2.0 */
/* See timeline.h. */
#include "engine/load/timeline.h"

#include <string.h>

#include "engine/base/check.h"

void
timeline_begin(struct timeline *t, uint64_t now_ns, uint64_t duration_ns)
{
	uint64_t span_ns = (uint64_t)TIMELINE_STEP_NS * TIMELINE_STEPS_MAX;
	uint64_t factor = duration_ns > 0 ? (duration_ns - 1) / span_ns + 1 : 1;
	memset(t, 0, sizeof(*t));
	t->begin_ns = t->sampled_ns = now_ns;
	t->step_ns = factor * TIMELINE_STEP_NS;
	t->count_max = (uint32_t)(duration_ns / t->step_ns);
	check(t->count_max <= TIMELINE_STEPS_MAX);
}

/* Fills t->recent with what the histograms have gained since the last call. */
static void
recent_find(struct timeline *t, const struct histogram *const *list, uint32_t count)
{
	struct histogram *recent = &t->recent;
	histogram_init(recent);
	for (uint32_t i = 0; i < count; i++) {
		for (uint32_t j = 0; j < HISTOGRAM_BUCKETS_COUNT; j++)
			recent->buckets[j] +=
			    __atomic_load_n(&list[i]->buckets[j], __ATOMIC_RELAXED);
	}
	uint32_t last = 0;
	for (uint32_t j = 0; j < HISTOGRAM_BUCKETS_COUNT; j++) {
		recent->buckets[j] -= t->seen[j];
		t->seen[j] += recent->buckets[j];
		recent->count += recent->buckets[j];
		last = recent->buckets[j] > 0 ? j : last;
	}
	recent->max_ns = histogram_bucket_highest(last);
}

void
timeline_sample(
    struct timeline *t, uint64_t now_ns, const struct histogram *const *list, uint32_t count)
{
	check(timeline_due(t, now_ns));
	recent_find(t, list, count);
	struct timeline_step step = {
	    .throughput = (double)t->recent.count * 1e9 / (double)(now_ns - t->sampled_ns),
	    .p50_ns = histogram_percentile(&t->recent, 50),
	    .p99_ns = histogram_percentile(&t->recent, 99),
	};
	t->sampled_ns = now_ns;
	while (timeline_due(t, now_ns))
		t->steps[t->count++] = step;
}
