/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What HotStuff must survive, HotStuff-2 must, too: its suites are told again here, in that
 * mode, and so are the scenarios that name no mode. Beside them, what liars do with
 * timeout certificates, in both modes.
 */
#include "tests/protocols/hotstuff/hotstuff_forms.h"
#include "tests/protocols/hotstuff/hotstuff_plots.h"

static bool
in_second_view(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->view % 2 == 1;
}

/* Where a scenario counts on three phases, it is given what does the same to two. */
static void
adapt(struct scenario *s)
{
	if (strcmp(s->id, "H01") == 0) { /* so many ask that each block has some to leave out */
		s->clients = 20;
		s->operations = 800;
	} else if (strcmp(s->id, "H02") == 0) { /* two views in a row would commit */
		s->rules[0].like = in_second_view;
	}
}

/* Those that are another protocol's alone are left out. */
static void
tell_in_two_phases(struct scenario *s)
{
	if (s->mode != NULL && strcmp(s->mode, "hotstuff") != 0)
		return;
	s->mode = "hotstuff2";
	adapt(s);
	scenario_tell(s);
}

/* Every TELL() below is of this mode; the suites' lists of stories keep a name each. */
#undef TELL
#define TELL(name)                                   \
	static void name(void)                       \
	{                                            \
		struct scenario s = name##_scenario; \
		tell_in_two_phases(&s);              \
	}
#pragma push_macro("UNIT_MAIN")
#undef UNIT_MAIN
#define UNIT_MAIN(name, stories) struct unit_main_is_below;

#define stories stories_hotstuff
#include "tests/protocols/hotstuff/unit_scenarios_hotstuff.c"
#undef stories
#define stories stories_proofs
#include "tests/protocols/hotstuff/unit_scenarios_hotstuff_proofs.c"
#undef stories
#define stories stories_silent
#include "tests/protocols/hotstuff/unit_scenarios_hotstuff_silent.c"
#undef stories
#define stories		 stories_any
#define head_note	 any_head_note
#define head_stands	 any_head_stands
#define big_mac		 any_big_mac
#define big_mac_scenario any_big_mac_scenario
#define replay		 any_replay
#define replay_scenario	 any_replay_scenario
#include "tests/protocols/common/unit_scenarios.c"
#undef stories
#define stories stories_repair
#include "tests/protocols/pbft/unit_scenarios_repair.c"
#undef stories
#define stories stories_instances
#include "tests/protocols/pbft/unit_scenarios_instances.c"
#undef stories
#pragma pop_macro("UNIT_MAIN")

static void
run_all(const struct unit_story *list, size_t count)
{
	for (size_t i = 0; i < count; i++)
		list[i].run();
}

#define SUITE(name)                                                                          \
	static void all_of_##name(void)                                                      \
	{                                                                                    \
		run_all(stories_##name, sizeof(stories_##name) / sizeof(stories_##name[0])); \
	}

SUITE(hotstuff)
SUITE(proofs)
SUITE(silent)
SUITE(any)
SUITE(repair)
SUITE(instances)

static void
poison(void)
{
	tell_both(&poison_scenario);
}

static void
hoard(void)
{
	tell_where_leaders_stay(&hoard_scenario);
}

static const struct unit_story stories[] = {
    {"scenarios of HotStuff", all_of_hotstuff},
    {"... of its proofs", all_of_proofs},
    {"... of silent leaders", all_of_silent},
    {"... of every protocol", all_of_any},
    {"... of repair", all_of_repair},
    {"... of several instances", all_of_instances},
    {"a timeout certificate that names a QC which is none", poison},
    {"a timeout certificate that is shown late", hoard},
};

UNIT_MAIN("scenarios_hotstuff2", stories)
