/* SPDX-License-Identifier: Apache-2.0 */
/* The journal's tests notice when one of its rules is broken (engine/disk/journal_rule.h). */
#define JOURNAL_MUTANTS

#include "engine/disk/journal.c"
#include "engine/disk/journal_block.c"
#include "engine/disk/journal_open.c"
#include "engine/disk/journal_prepare.c"
#include "engine/disk/journal_scan.c"
#include "engine/disk/journal_search.c"
#include "engine/disk/journal_space.c"

#include "tests/engine/disk/journal_rig.h"
#include "tests/support/unit.h"

enum { SEEDS = 200 };

unsigned journal_mutant;
static struct journal_rig rig;

/* Seeds until one shows that the rule is broken; SEEDS: none does. */
static uint64_t
caught(enum journal_rule rule)
{
	uint64_t seed = 0;
	journal_mutant = rule;
	do {
		rig_lives(&rig, seed);
		if (rig.failure[0] == 0)
			(void)rig_rot(&rig, seed);
		if (rig.failure[0] == 0 && seed == 0)
			rig_leftover(&rig);
		if (rig.failure[0] == 0 && seed == 0)
			rig_emptied(&rig);
	} while (rig.failure[0] == 0 && ++seed < SEEDS);
	printf(
	    "\n    rule %u: seed %llu: %s", (unsigned)rule, (unsigned long long)seed, rig.failure);
	journal_mutant = JOURNAL_RIGHT;
	return seed;
}

static void
every_broken_rule_is_noticed(void)
{
	for (unsigned rule = JOURNAL_RIGHT + 1; rule < JOURNAL_RULES_COUNT; rule++)
		CU_ASSERT_TRUE(caught((enum journal_rule)rule) < SEEDS);
}

static const struct unit_story stories[] = {
    {"every broken rule is noticed", every_broken_rule_is_noticed},
};

UNIT_MAIN("journal_mutants", stories)
