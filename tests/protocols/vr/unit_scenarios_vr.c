/* SPDX-License-Identifier: Apache-2.0 */
/* Viewstamped Replication by itself: the scenarios of vr_scripts.h. */
#include "tests/protocols/vr/vr_scripts.h"

TELL(older_entry)
TELL(long_log)
TELL(cut_log)
TELL(late_start)
TELL(duel)
TELL(stale_reads)
TELL(former_vote)
TELL(deposed)
TELL(lagging)
TELL(gone)

static void
third_loss(void)
{
	static const char *const modes[] = {"vr", "nopaxos", "specpaxos", "fastpaxos"};
	struct scenario s = third_loss_scenario;
	for (size_t i = 0; i < sizeof(modes) / sizeof(modes[0]); i++) {
		s.mode = modes[i];
		scenario_tell(&s);
	}
}

static const struct unit_story stories[] = {
    STORY(older_entry),
    STORY(long_log),
    STORY(cut_log),
    STORY(late_start),
    STORY(duel),
    STORY(stale_reads),
    STORY(former_vote),
    STORY(third_loss),
    STORY(deposed),
    STORY(lagging),
    STORY(gone),
};

UNIT_MAIN("scenarios_vr", stories)
