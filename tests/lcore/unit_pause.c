/* SPDX-License-Identifier: Apache-2.0 */
/* The clock of a replica's timers. */
#include "lcore/runtime/pause.h"

#include "tests/support/unit.h"

static void
waiting_counts_in_full(void)
{
	struct pause p = {.counted_ns_max = 30};
	CU_ASSERT_EQUAL(pause_clock_ns(&p, 1000, 0), 1000);
	CU_ASSERT_EQUAL(pause_clock_ns(&p, 2010, 2000), 2010);
	CU_ASSERT_EQUAL(pause_clock_ns(&p, 9000, UINT64_MAX), 9000);
}

static void
a_pause_counts_only_in_part(void)
{
	struct pause p = {.counted_ns_max = 30};
	CU_ASSERT_EQUAL(pause_clock_ns(&p, 1000, 0), 1000);
	CU_ASSERT_EQUAL(pause_clock_ns(&p, 2000, 0), 1030);
	CU_ASSERT_EQUAL(pause_real_ns(&p, 1040), 2010);
	CU_ASSERT_EQUAL(pause_clock_ns(&p, 5000, 2010), 1070);
	CU_ASSERT_EQUAL(pause_real_ns(&p, UINT64_MAX), UINT64_MAX);
}

static void
a_busy_peer_slows_the_clock_until_it_falls_silent(void)
{
	struct pause p = {.counted_ns_max = 30, .polled_ns = 1000};
	const struct pause_busy busy = {.any_ns = 1640, .trusted = true};
	CU_ASSERT(pause_hold(&p, 1700, busy));
	CU_ASSERT_EQUAL(pause_clock_ns(&p, 1700, 1700), 1070);
	CU_ASSERT_FALSE(pause_hold(&p, 1800, busy));
}

static void
a_lying_peer_gains_a_limited_time(void)
{
	struct pause p = {.counted_ns_max = 30, .polled_ns = 10};
	for (uint64_t now = 20; now <= 100000; now += 10) {
		(void)pause_hold(&p, now, (struct pause_busy){.any_ns = UINT64_MAX});
		(void)pause_clock_ns(&p, now, now);
	}
	CU_ASSERT_EQUAL(p.total_ns, 16ULL * 240);
	CU_ASSERT(pause_hold(&p, 100100, (struct pause_busy){100100, 100100, false}));
	CU_ASSERT_EQUAL(p.debt_ns, 16 * 240 - 400);
}

static const struct unit_story stories[] = {
    {"waiting counts in full", waiting_counts_in_full},
    {"a pause counts only in part", a_pause_counts_only_in_part},
    {"a busy peer slows the clock until it falls silent",
	a_busy_peer_slows_the_clock_until_it_falls_silent},
    {"a lying peer gains a limited time", a_lying_peer_gains_a_limited_time},
};

UNIT_MAIN("pause", stories)
