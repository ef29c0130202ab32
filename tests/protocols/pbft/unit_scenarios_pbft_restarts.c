/* SPDX-License-Identifier: Apache-2.0 */
/* PBFT after a fetched state and after a restart: the scenarios of pbft_restarts.h. */
#include "tests/protocols/pbft/pbft_minorities.h"
#include "tests/protocols/pbft/pbft_restarts.h"

#define LIVES_MODE	 "pbft"
#define LIVES_TYPE(name) PBFT_##name
#include "tests/protocols/bft/lives_scripts.h"

TELL(sibling_fetched)
TELL(batches_below)
TELL(skipped_checkpoint)
TELL(below_start)
TELL(pushed_out)
TELL(late_lie)
TELL(hidden_requests)
TELL(late_change)
TELL(kept_change)
TELL(hasty_answers)
TELL(set_back)
TELL(late_choice)
TELL(unvoted)
TELL(unconfirmed)
TELL(third_batch)

/* Each knows all others' lives, also of those that had recovered when it lost its memory. */
static const char *
lives_are_known(struct sim *sim)
{
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		for (uint16_t j = 0; j < sim->replicas_count; j++) {
			const struct pbft *r = machine_of(sim, j, 0);
			if (machine_of(sim, i, 0)->lives.of[j].told != r->lives.own)
				return "a life has been forgotten";
		}
	}
	return NULL;
}

/* In every mode of PBFT, and in any order: whoever leads first, or last. */
static void
idle_restarts_are_survived(void)
{
	static const struct {
		uint16_t replicas, instances, pillars;
		bool tentative, reads;
	} shapes[] = {
	    {4, 1, 0, false, false},
	    {4, 1, 0, true, true},
	    {4, 3, 0, false, true},
	    {4, 2, 2, false, false},
	    {7, 1, 0, true, false},
	    {13, 1, 0, false, false},
	};
	struct sim_report report;
	for (size_t i = 0; i < RESTARTS_ORDERS * sizeof(shapes) / sizeof(shapes[0]); i++) {
		size_t shape = i / RESTARTS_ORDERS;
		enum restarts order = i % RESTARTS_ORDERS;
		struct scenario s = idle_restarts(shapes[shape].replicas, order);
		s.instances = shapes[shape].instances;
		s.pillars = shapes[shape].pillars;
		s.settings.tentative = shapes[shape].tentative;
		s.settings.reads = shapes[shape].reads;
		s.expect = lives_are_known;
		scenario_run(&s, 1 + i, NULL, &report);
		CU_ASSERT_FALSE(report.failed);
		if (report.failed)
			printf("\n    %u replicas, %u instances, order %u: %s\n", s.replicas,
			    s.instances, order, report.violation);
	}
}

/* In every mode, and in the sizes that a scenario has room for. */
static void
lives_are_shared(void)
{
	static const struct {
		uint16_t faults, instances;
		bool tentative;
	} shapes[] = {{2, 1, false}, {3, 1, false}, {2, 1, true}, {2, 2, false}};
	for (size_t i = 0; i < 2 * sizeof(shapes) / sizeof(shapes[0]); i++) {
		size_t shape = i / 2;
		uint16_t faults = shapes[shape].faults;
		struct scenario s = i % 2 == 0 ? split_lives(faults) : ever_new_lives(faults);
		s.instances = shapes[shape].instances;
		s.settings.tentative = shapes[shape].tentative;
		scenario_tell(&s);
	}
}

static void
higher_life_is_adopted(void)
{
	struct scenario s = after_orphan_life(late_change_scenario, 90 * MS, 2);
	scenario_tell(&s);
	s = adopted_life();
	scenario_tell(&s);
	for (uint16_t faults = 1; faults <= 2; faults++) {
		s = all_adopt(faults);
		s.disk = faults == 2;
		scenario_tell(&s);
	}
}

/* Replica 3 lacks its PREPARE; or it never had the PRE-PREPARE, and so has not voted. */
static void
committed_replica_votes(void)
{
	struct scenario s = lone_commit((struct scenario_rule){.type = PBFT_PREPARE, .to = R(3)});
	scenario_tell(&s);
	s = lone_commit((struct scenario_rule){.type = PBFT_PRE_PREPARE, .to = R(2)});
	scenario_tell(&s);
}

static void
start_is_not_stable(void)
{
	struct scenario s = lone_start_scenario;
	scenario_tell(&s);
	s.disk = true;
	s.settings.tentative = true;
	scenario_tell(&s);
}

static const struct unit_story stories[] = {
    STORY(sibling_fetched),
    STORY(batches_below),
    STORY(skipped_checkpoint),
    STORY(below_start),
    STORY(pushed_out),
    STORY(late_lie),
    STORY(hidden_requests),
    STORY(late_change),
    STORY(kept_change),
    STORY(hasty_answers),
    STORY(set_back),
    STORY(late_choice),
    STORY(unvoted),
    STORY(unconfirmed),
    STORY(third_batch),
    STORY(committed_replica_votes),
    STORY(start_is_not_stable),
    STORY(idle_restarts_are_survived),
    STORY(lives_are_shared),
    STORY(higher_life_is_adopted),
};

UNIT_MAIN("scenarios_pbft_restarts", stories)
