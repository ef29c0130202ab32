/* SPDX-License-Identifier: Apache-2.0 */
/* Stories of the timeline: steps, gaps, late samples and long runs. */
#include "engine/load/timeline.h"

#include "tests/support/unit.h"

#define MS UINT64_C(1000000)

static struct timeline timeline;
static struct histogram clients[2];
static const struct histogram *const list[] = {&clients[0], &clients[1]};

static void
begin(uint64_t duration_ns)
{
	histogram_init(&clients[0]);
	histogram_init(&clients[1]);
	timeline_begin(&timeline, 7 * MS, duration_ns);
}

static void
answer(struct histogram *client, uint32_t count, uint64_t latency_ns)
{
	for (uint32_t i = 0; i < count; i++)
		histogram_record(client, latency_ns);
}

static void
a_step_has_its_own_operations(void)
{
	begin(350 * MS);
	answer(&clients[0], 98, 100);
	answer(&clients[1], 2, 200);
	CU_ASSERT_FALSE(timeline_due(&timeline, 107 * MS - 1));
	timeline_sample(&timeline, 107 * MS, list, 2);
	timeline_sample(&timeline, 207 * MS, list, 2);
	answer(&clients[1], 1, 50 * MS);
	timeline_sample(&timeline, 307 * MS, list, 2);
	const struct timeline_step *s = timeline.steps;
	CU_ASSERT(s[0].throughput == 1000 && s[0].p50_ns == 100 && s[0].p99_ns == 200);
	CU_ASSERT(s[1].throughput == 0);
	CU_ASSERT(s[2].throughput == 10 && s[2].p50_ns == s[2].p99_ns);
	CU_ASSERT(s[2].p50_ns >= 50 * MS && s[2].p50_ns < 50 * MS + 50 * MS / 100);
	CU_ASSERT_FALSE(timeline_due(&timeline, 1000 * MS));
}

static void
missed_steps_share_their_figures(void)
{
	begin(1000 * MS);
	answer(&clients[0], 25, 100);
	timeline_sample(&timeline, 257 * MS, list, 2);
	CU_ASSERT_EQUAL(timeline.count, 2);
	CU_ASSERT(timeline.steps[0].throughput == 100 && timeline.steps[1].throughput == 100);
	CU_ASSERT(timeline_due(&timeline, 307 * MS));
}

static void
a_long_run_has_longer_steps(void)
{
	begin(300000 * MS);
	CU_ASSERT_EQUAL(timeline.step_ns, 100 * MS);
	timeline_sample(&timeline, 900000 * MS, list, 2);
	CU_ASSERT_EQUAL(timeline.count, TIMELINE_STEPS_MAX);
	begin(300001 * MS);
	CU_ASSERT(timeline.step_ns == 200 * MS && timeline.count_max == 1500);
	begin(UINT64_MAX / 2);
	CU_ASSERT(timeline.count_max <= TIMELINE_STEPS_MAX);
}

static const struct unit_story stories[] = {
    {"a step has its own operations", a_step_has_its_own_operations},
    {"missed steps share their figures", missed_steps_share_their_figures},
    {"a long run has longer steps", a_long_run_has_longer_steps},
};

UNIT_MAIN("timeline", stories)
