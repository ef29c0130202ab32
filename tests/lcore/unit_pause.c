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

static const struct unit_story stories[] = {
    {"waiting counts in full", waiting_counts_in_full},
    {"a pause counts only in part", a_pause_counts_only_in_part},
};

UNIT_MAIN("pause", stories)
