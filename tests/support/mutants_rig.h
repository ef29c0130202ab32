/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The harness must notice: a protocol with one rule broken at a time (bft/mutant.h) is caught
 * within a stated number of seeds, and the right one passes the very same runs. One thread.
 */
#ifndef OSKR_TESTS_MUTANTS_RIG_H
#define OSKR_TESTS_MUTANTS_RIG_H

#include "tests/support/scenario_rig.h"

#include "protocols/common/mutant.h"
#include "tests/sim/sim_modes.h"

#ifndef BFT_MUTANTS
#error "the protocol must be built with its mutants"
#endif

struct mutant {
	const char *name;
	const struct scenario *scenario; /* NULL: drawn runs of this preset */
	uint64_t seeds_max;
	unsigned which;
	enum preset preset;
};

struct mutants {
	const char *mode;
	const struct mutant *list;
	size_t count;
	void (*ended)(void); /* after each run; NULL: nothing is left over */
};

static inline bool
mutant_run(
    const struct mutants *all, const struct mutant *m, uint64_t seed, struct sim_report *report)
{
	struct sim_config config;
	memset(report, 0, sizeof(*report));
	if (m->scenario != NULL) {
		const char *traced = getenv("OSKR_SCENARIO");
		bool trace = traced != NULL && strcmp(traced, m->scenario->id) == 0;
		scenario_run(m->scenario, seed, trace ? stdout : NULL, report);
	} else {
		CU_ASSERT_TRUE_FATAL(sim_config_make(&config, all->mode, 1));
		config.preset = m->preset;
		config.seed = seed;
		sim_run(&config, report);
	}
	if (all->ended != NULL)
		all->ended();
	return report->failed;
}

static inline void
mutants_tell(const struct mutants *all)
{
	struct sim_report report;
	printf("\n");
	for (size_t i = 0; i < all->count; i++) {
		const struct mutant *m = &all->list[i];
		uint64_t last = 1;
		bft_mutant = m->which;
		while (!mutant_run(all, m, last, &report) && last < m->seeds_max)
			last++;
		bft_mutant = BFT_RIGHT;
		CU_ASSERT_TRUE(report.failed);
		printf("    %-40s %s at seed %lu of %lu: %.80s\n", m->name,
		    report.failed ? "caught" : "NOT CAUGHT", (unsigned long)last,
		    (unsigned long)m->seeds_max, report.violation);
		/* It was the broken rule: the right protocol passes the same runs. */
		for (uint64_t seed = 1; seed <= last; seed++) {
			CU_ASSERT_FALSE(mutant_run(all, m, seed, &report));
			if (report.failed)
				printf("    unbroken, seed %lu: %s\n", (unsigned long)seed,
				    report.violation);
		}
	}
}

#endif
