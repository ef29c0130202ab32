/* SPDX-License-Identifier: Apache-2.0 */
/* lcore/store/listen/throttle.c against a load that never lets up. */
#include "lcore/store/listen/throttle.h"
#include "tests/support/unit.h"

enum { STEPS = 1000, WORK = 100, FULL = STEPS * WORK, STATE_MIB = 300 };

static struct throttle t;
static uint64_t now_ns;

/* Returns the work that one second admits. */
static uint64_t
second(bool outpaced)
{
	throttle_tick(&t, now_ns, outpaced, STATE_MIB);
	for (uint32_t i = 0; i < STEPS; i++, now_ns += THROTTLE_TICK_NS / STEPS) {
		if (throttle_admits(&t, now_ns, now_ns))
			throttle_charge(&t, now_ns, WORK);
	}
	return t.work;
}

static void
halves_and_recovers(void)
{
	t = (struct throttle){0};
	CU_ASSERT_EQUAL(second(false), FULL);
	for (uint32_t level = 1; level <= THROTTLE_LEVEL_MAX; level++)
		CU_ASSERT_DOUBLE_EQUAL(second(true), FULL >> level, 0.01 * FULL);
	CU_ASSERT(second(true) > FULL / 33);
	throttle_charge(&t, now_ns, FULL);
	CU_ASSERT_FALSE(throttle_admits(&t, now_ns, now_ns));
	CU_ASSERT_TRUE(throttle_admits(&t, now_ns, now_ns - THROTTLE_WAIT_NS_MAX));
	for (uint32_t level = THROTTLE_LEVEL_MAX; level > 1; level--)
		CU_ASSERT(second(false) < FULL);
	CU_ASSERT_EQUAL(second(false), FULL);
}

static void
faulty_replica_costs_a_tenth(void)
{
	uint32_t throttled = 0;
	t = (struct throttle){0};
	for (uint32_t i = 0; i < 10000; i++)
		throttled += second(true) < FULL;
	CU_ASSERT(throttled > 900 && throttled < 1100);
}

static const struct unit_story stories[] = {
    {"the rate halves, and recovers", halves_and_recovers},
    {"a faulty replica costs a tenth of the time", faulty_replica_costs_a_tenth},
};

UNIT_MAIN("throttle", stories)
