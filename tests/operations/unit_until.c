/* SPDX-License-Identifier: Apache-2.0 */
/* What part_execute() finds at --until 12. The executor and the machine are mocks. */
#include "engine/node/replica.h"
#include "tests/support/unit.h"

#define state_history_clear(...)      ((void)0)
#define state_modify(state, at, size) ((void)(state), (void)(at))
#define executor_begin(...)	      ((void)0)
#define executor_next(...)	      0
#include "lcore/store/dump/offline.c" /* NOLINT(bugprone-suspicious-include) */
#include "protocols/registry.h"

/* The log ends at 15. `self` is the slot at which its view begins. */
static bool
mock_accepted(const void *self, struct delivery *d)
{
	d->checkpoint = d->seq == *(const uint64_t *)self;
	return d->seq <= 15;
}

static uint64_t
mock_view(const void *self)
{
	(void)self;
	return 2;
}

static struct finding
cut_find(const char *mode, uint64_t snapshot, uint64_t stable, uint64_t beginning)
{
	static const struct machine machine = {.accepted = mock_accepted, .view = mock_view};
	static struct executor_header header;
	static struct shard shard;
	static uint64_t slot;
	static void *self = &slot;
	struct finding f = {.snapshot = snapshot};
	for (uint32_t i = 0; i < registry_count(); i++) {
		if (strcmp(registry_at(i)->name, mode) == 0)
			o.plan.program.protocol = registry_at(i);
	}
	slot = beginning;
	shard.config.machine = &machine;
	shard.machines = &self;
	o.replica.shard = &shard;
	o.replica.stable = stable;
	o.replica.executor.header = &header;
	o.part.position = 12;
	offline_limit(12);
	part_execute(&f);
	CU_ASSERT(f.cut && f.accepted == 12);
	return f;
}

static void
unchecked_cut_is_damage(void)
{
	CU_ASSERT(cut_find("neobft", 10, 0, 13).damage[0] != 0);
	CU_ASSERT(cut_find("neobft", 10, 10, 15).damage[0] != 0);
	CU_ASSERT(cut_find("neobft", 10, 0, 12).damage[0] == 0);
	CU_ASSERT(cut_find("nopaxos", 10, 0, 13).damage[0] == 0);
	CU_ASSERT(cut_find("pbft", 10, 0, 13).damage[0] == 0);
}

/* A right snapshot does not vouch for the entries that follow it. */
static void
unchecked_entries_overrule_nobody(void)
{
	for (uint64_t snapshot = 0; snapshot <= 2; snapshot += 2) {
		const struct finding f = cut_find("neobft", snapshot, 4, 15);
		CU_ASSERT(f.damage[0] != 0 && f.view == 0);
	}
}

static const struct unit_story stories[] = {
    {"unchecked entries overrule nobody", unchecked_entries_overrule_nobody},
    {"an unchecked cut is damage", unchecked_cut_is_damage},
};

UNIT_MAIN("until", stories)
