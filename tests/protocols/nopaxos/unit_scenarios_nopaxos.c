/* SPDX-License-Identifier: Apache-2.0 */
/* NOPaxos by itself: the scenarios of nopaxos_scripts.h. */
#include "tests/protocols/nopaxos/nopaxos_scripts.h"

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
    STORY(batch_answered),
    STORY(batch_lost),
    STORY(batch_bad_follower),
    STORY(batch_bad_leader),
    STORY(batch_bad),
};

UNIT_MAIN("scenarios_nopaxos", stories)
