/* SPDX-License-Identifier: Apache-2.0 */
/* NOPaxos with one rule broken at a time: see mutants_rig.h. */
#include "tests/protocols/nopaxos/nopaxos_scripts.h"
#include "tests/support/mutants_rig.h"

#include "protocols/cft/viewstamped/mutant.h"
#include "protocols/nopaxos/nopaxos.h"

/* Without the figure that the right protocol shows. */
static struct scenario ousted_silently;

static const struct scenario old_noop_scenario = {
    .id = "old no-op",
    .story = "a follower has a request at a no-op's slot, of which START-VIEW no longer tells",
    .mode = "nopaxos",
    .rules = {{.type = MESSAGE_ORDERED,
		  .to = R(0) | R(1),
		  VIEW(0),
		  .seq = SCENARIO_IS(20),
		  .act = SCENARIO_DROP},
	{.from = R(0) | R(1), .to = R(2), .after = 1, .act = SCENARIO_DROP},
	{.from = R(2), .after = 1, .act = SCENARIO_DROP},
	{.type = MESSAGE_ORDERED, VIEW(0), .at_ns = 200 * MS, .act = SCENARIO_DROP},
	{.type = MESSAGE_TICK, VIEW(0), .after = 4, .act = SCENARIO_DROP}},
};

static bool
follower_is_behind(struct sim *sim)
{
	const struct vr *r = node_machine(&sim->nodes[2], 0);
	return sequenced_is_behind(r, r->heard);
}

/* Entries beyond its log are of no use to it, and asking for them delays the state's transfer. */
static bool
fetch_judge(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct vr *r = node_machine(&sim->nodes[2], 0);
	(void)to;
	if (!follower_is_behind(sim))
		return false;
	if (h->seq > r->log.committed + 1)
		sim_fail(sim, "speed: a follower asks for entries behind no-ops that are gone");
	return true;
}

static const struct scenario noops_gone_scenario = {
    .id = "no-ops gone",
    .story = "a follower hears only the sequencer, until the leader's log has moved on",
    .mode = "nopaxos",
    .rules = {{.from = R(0) | R(1), .to = R(2), .at_ns = 20 * MS, .until = 2, .act = SCENARIO_DROP},
	{.when = follower_is_behind}, {.type = BFT_CHECKPOINT, .to = R(2), .act = SCENARIO_DROP},
	{.type = VR_FETCH, .from = R(2), .like = fetch_judge}},
};

static const struct mutant mutants[] = {
    {"what follows a no-op does not wait", &gap_alone_scenario, 10, VR_NOOPS_UNAWAITED, 0},
    {"no-ops of older views count", &noop_older_scenario, 5, VR_NOOPS_OF_ALL, 0},
    {"others' no-ops are forgotten", &noop_kept_scenario, 5, VR_NOOPS_FORGOTTEN, 0},
    {"no-ops that are not told do not exist", &old_noop_scenario, 5, VR_NOOPS_BELOW, 0},
    {"no-ops are told for ever", &noops_gone_scenario, 5, VR_NOOPS_GONE, 0},
    {"replies match without slots", &two_slots_scenario, 5, CFT_SLOTS_MIXED, 0},
    {"an ousted leader undoes nothing", &ousted_silently, 20, VR_NOT_UNDONE, 0},
    {"a no-op is not on disk", &noop_on_disk_scenario, 5, VR_NOOPS_UNKEPT, 0},
    {"a sequencer's lives are one", &session_twice_scenario, 10, VR_SEQUENCER_LIVES, 0},
};

static void
mutants_are_caught(void)
{
	ousted_silently = ousted_scenario;
	ousted_silently.expect = view_moved;
	mutants_tell(
	    &(struct mutants){"nopaxos", mutants, sizeof(mutants) / sizeof(mutants[0]), NULL});
}

static const struct unit_story stories[] = {
    {"mutants are caught", mutants_are_caught},
};

UNIT_MAIN("mutants_nopaxos", stories)
