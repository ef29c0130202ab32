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

static bool
both_are_candidates(struct sim *sim)
{
	const struct minbft *r = node_machine(&sim->nodes[0], 0);
	return r->streams[1].at.change == 3 && r->streams[2].at.change == 3;
}

/* As after a long outage. */
static bool
turn_lasts(struct sim *sim)
{
	struct minbft *r = node_shard(&sim->nodes[0])->machines[0];
	r->full_ns = r->me.now_ns - (1ULL << 40);
	return r->said.view == 3;
}

static void
dead_candidate_is_passed_over(void)
{
	for (uint32_t dead = 1; dead <= 2; dead++)
		scenario_tell(&(struct scenario){
		    .id = "dead rival",
		    .story = "the only holder of a log crashes while it is its turn",
		    .mode = MINBFT,
		    .batch = 1,
		    .lost = R(dead),
		    .answered_ns = 1000 * MS,
		    .rules =
			{
			    {.type = MINBFT_VIEW_CHANGE, VIEW(3), .act = SCENARIO_COUNT},
			    {.when = both_are_candidates,
				.act = SCENARIO_FAULT,
				.lasting = true,
				.fault = {.kind = FAULT_CRASH, .from = R(dead)}},
			    {.type = MINBFT_PREPARE, .until = 2, .act = SCENARIO_DROP},
			    {.type = MINBFT_BODY, .until = 2, .act = SCENARIO_DROP},
			    {.type = MINBFT_NEW_VIEW,
				.to = R(0) | R(1),
				.until = 1,
				.act = SCENARIO_DROP},
			    {.type = MINBFT_LOG,
				.to = R(0) | R(1),
				.until = 1,
				.act = SCENARIO_DROP},
			    {.after = 2, .when = turn_lasts},
			},
		});
}

/* A replica reads its own message within a burst or two, too soon for a rule to intervene. */
static bool
new_view_is_imagined(struct sim *sim)
{
	struct minbft *r = node_shard(&sim->nodes[0])->machines[0];
	const uint8_t *digest32 = minbft_log_digest(r, 0, 1);
	if (digest32 == NULL)
		return false;
	struct slot *s = minbft_log_find(r, 1);
	r->said.view = 3;
	const struct body *room = minbft_log_room(r, s);
	r->said.view = 0;
	CU_ASSERT(room != NULL && room != minbft_log_body(r, s, digest32));
	return true;
}

static void
rival_arrives_with_the_new_view(void)
{
	static const struct scenario story = {
	    .id = "late rival",
	    .story = "a fetched batch reaches a primary before it has read its own NEW-VIEW",
	    .mode = MINBFT,
	    .rules = {{.when = new_view_is_imagined}},
	};
	scenario_tell(&story);
}

static const struct unit_story stories[] = {
    STORY(three_logs_differ),
    STORY(dead_candidate_is_passed_over),
    STORY(rival_arrives_with_the_new_view),
};

UNIT_MAIN("rivals_minbft", stories)
