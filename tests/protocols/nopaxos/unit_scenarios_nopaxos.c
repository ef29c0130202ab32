/* SPDX-License-Identifier: Apache-2.0 */
/* NOPaxos by itself: the scenarios of nopaxos_scripts.h. */
#include "tests/protocols/nopaxos/nopaxos_scripts.h"

#include "protocols/nopaxos/nopaxos.h"

/* As if a follower had fetched a state after days away. It must not visit each slot below. */
static const char *
fetched_slots_are_skipped(struct sim *sim)
{
	struct vr *r = node_machine(&sim->nodes[1], 0);
	const struct log before = r->log;
	r->log.last = r->log.committed = 1ull << 50;
	r->log.first = r->log.last + 1;
	nopaxos_answer(r, NULL);
	bool owes = nopaxos_owes(r);
	r->log = before;
	return owes ? "it still owes replies" : NULL;
}

static const struct scenario far_behind_scenario = {
    .id = "N16",
    .story = "a follower owes no replies for the slots of a state",
    .mode = "nopaxos",
    .operations = 10,
    .horizon_ns = 10 * MS,
    .expect = fetched_slots_are_skipped,
};

TELL(drop_follower)
TELL(drop_leader)
TELL(drop_all)
TELL(reordered)
TELL(last_lost)
TELL(gap_alone)
TELL(noop_kept)
TELL(noop_older)
TELL(two_slots)
TELL(noop_evicted)
TELL(noop_evicted_change)
TELL(ousted)
TELL(sequencer_gone)
TELL(sequencer_restarts)
TELL(session_twice)
TELL(both_gone)
TELL(noop_on_disk)
TELL(behind)
TELL(far_behind)
TELL(batch_answered)
TELL(batch_lost)
TELL(batch_bad_follower)
TELL(batch_bad_leader)
TELL(batch_bad)

static const struct unit_story stories[] = {
    STORY(drop_follower),
    STORY(drop_leader),
    STORY(drop_all),
    STORY(reordered),
    STORY(last_lost),
    STORY(gap_alone),
    STORY(noop_kept),
    STORY(noop_older),
    STORY(two_slots),
    STORY(noop_evicted),
    STORY(noop_evicted_change),
    STORY(ousted),
    STORY(sequencer_gone),
    STORY(sequencer_restarts),
    STORY(session_twice),
    STORY(both_gone),
    STORY(noop_on_disk),
    STORY(behind),
    STORY(far_behind),
    STORY(batch_answered),
    STORY(batch_lost),
    STORY(batch_bad_follower),
    STORY(batch_bad_leader),
    STORY(batch_bad),
};

UNIT_MAIN("scenarios_nopaxos", stories)
