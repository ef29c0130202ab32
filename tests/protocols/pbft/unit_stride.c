/* SPDX-License-Identifier: Apache-2.0 */
/* Random faults while large requests have outlines, and must wait for a large slot. */
#include "tests/sim/sim_modes.h"
#include "tests/support/sanitized.h"
#include "tests/support/unit.h"

enum { SEEDS = SANITIZED ? 4 : 40 };

static void
large_requests_survive_faults(void)
{
	static struct sim_report report;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		struct sim_config config;
		CU_ASSERT_TRUE_FATAL(sim_config_make(&config, "pbft", 1));
		config.seed = seed;
		config.preset = PRESET_ALL;
		config.timed = true;
		config.value_size_max = 3000;
		config.options.large_batch_stride = 8;
		sim_run(&config, &report);
		CU_ASSERT_FALSE(report.failed);
		if (report.failed)
			printf("seed %lu: %s\n", (unsigned long)seed, report.violation);
	}
}

static const struct unit_story stories[] = {
    {"large requests survive faults", large_requests_survive_faults},
};

UNIT_MAIN("stride_pbft", stories)
