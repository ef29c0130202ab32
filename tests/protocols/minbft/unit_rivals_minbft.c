/* SPDX-License-Identifier: Apache-2.0 */
/* MinBFT when each replica has accepted another batch for one slot, which keeps only two. */
#include "tests/protocols/minbft/minbft_scripts.h"

#include "protocols/minbft/replica.h"

enum { FETCHES_MAX = 40 };

static const char *
view_3_has_begun(struct sim *sim)
{
	const struct minbft *r = node_machine(&sim->nodes[0], 0);
	if (r->said.view != 3)
		return "view 3 has failed";
	return r->figures.fetches > FETCHES_MAX ? "batches have displaced each other" : NULL;
}

static void
three_logs_differ(void)
{
	static const struct scenario story = {
	    .id = "rivals",
	    .story = "three primaries in a row propose in vain, and one batch is slow to fetch",
	    .mode = MINBFT,
	    .batch = 1,
	    .rules =
		{
		    {.type = MINBFT_VIEW_CHANGE, VIEW(3), .act = SCENARIO_COUNT},
		    {.type = MINBFT_PREPARE, .until = 1, .act = SCENARIO_DROP},
		    {.type = MINBFT_BODY, .until = 1, .act = SCENARIO_DROP},
		    {.type = MINBFT_NEW_VIEW, .to = R(0) | R(1), .until = 1, .act = SCENARIO_DROP},
		    {.type = MINBFT_LOG, .to = R(0) | R(1), .until = 1, .act = SCENARIO_DROP},
		    {.type = MINBFT_BODY,
			.seq = SCENARIO_IS(1),
			.after = 1,
			.act = SCENARIO_DELAY,
			.amount = 3 * MS},
		},
	    .expect = view_3_has_begun,
	};
	scenario_tell(&story);
}

static const struct unit_story stories[] = {
    STORY(three_logs_differ),
};

UNIT_MAIN("rivals_minbft", stories)
