/* SPDX-License-Identifier: Apache-2.0 */
/* Fast Paxos: the scenarios of fastpaxos_scripts.h. */
#include "tests/protocols/fastpaxos/fastpaxos_scripts.h"

TELL(swapped)
TELL(shifted)
TELL(loser)
TELL(outvoted)
TELL(bound)
TELL(lonely)
TELL(reordered)
TELL(reordered_five)
TELL(seen_by_some)
TELL(beyond_collision)
TELL(unsent)
TELL(own_vote)

static const struct unit_story stories[] = {
    STORY(swapped),
    STORY(shifted),
    STORY(loser),
    STORY(outvoted),
    STORY(bound),
    STORY(lonely),
    STORY(reordered),
    STORY(reordered_five),
    STORY(seen_by_some),
    STORY(beyond_collision),
    STORY(unsent),
    STORY(own_vote),
};

UNIT_MAIN("scenarios_fastpaxos", stories)
