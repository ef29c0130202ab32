/* SPDX-License-Identifier: Apache-2.0 */
/* Which successors a resigning leader may skip. */
#include "protocols/bft/resignation.h"
#include "tests/support/unit.h"

/* In how many of eight rotations can replica 0 pass the lead over replica 1? */
static uint32_t
skips_count(uint16_t faults, replica_set silent)
{
	const struct peers table = {.silent = silent};
	const struct peers *peers = &table;
	const struct member me = {.config = {.replicas_count = (uint16_t)(3 * faults + 1),
				      .faults = faults,
				      .instances_count = 1,
				      .peers = &peers}};
	struct resignation resignation = {0};
	uint32_t count = 0;
	for (uint64_t rotation = 0; rotation < 8; rotation++) {
		uint64_t view = rotation * me.config.replicas_count;
		count += resignation_grant(&resignation, &me, view, 2) == view + 2;
	}
	return count;
}

static void
only_the_silent_are_skipped_for_ever(void)
{
	CU_ASSERT_EQUAL(skips_count(2, replica_bit(1)), 8);
	CU_ASSERT_EQUAL(skips_count(2, replica_bit(2)), 6);
	CU_ASSERT_EQUAL(skips_count(1, 0), 8);
}

static const struct unit_story stories[] = {
    {"only the silent are skipped for ever", only_the_silent_are_skipped_for_ever},
};

UNIT_MAIN("resignation", stories)
