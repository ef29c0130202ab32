/* SPDX-License-Identifier: Apache-2.0 */
/* Viewstamped Replication by itself: the scenarios of vr_scripts.h. */
#include "tests/protocols/vr/vr_scripts.h"

static bool
four_has_left(struct sim *sim)
{
	return replica(sim, 4)->me.view == 1;
}

static bool
four_knows_the_new_life(struct sim *sim)
{
	return replica(sim, 4)->lives[3] != 0;
}

static bool
four_has_answered(struct sim *sim)
{
	return replica(sim, 3)->peers[4].answered_view != 0;
}

static const char *
three_has_recovered(struct sim *sim)
{
	return replica(sim, 3)->lost ? "replica 3 is still recovering" : NULL;
}

static const struct scenario lone_answer_scenario = {
    .id = "VR lone answer",
    .story = "a replica answers a recovery from a view that nobody else reaches, and dies",
    .mode = "vr",
    .faults = 2,
    .lost = R(4),
    .rules =
	{
	    {.from = R(0),
		.to = R(2) | R(3) | R(4),
		.at_ns = 100 * MS,
		.until = 5,
		.act = SCENARIO_DROP},
	    {.from = R(4), .to = R(0) | R(1) | R(2), .after = 1, .act = SCENARIO_DROP},
	    {.type = VR_START_VIEW_CHANGE, .to = R(0) | R(1) | R(2) | R(3), .act = SCENARIO_DROP},
	    {.type = VR_START_VIEW_CHANGE,
		.from = R(3),
		.to = R(4),
		.times = 1,
		.act = SCENARIO_HOLD,
		.amount = 6},
	    {.after = 4,
		.when = four_has_left,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = R(3), .end_ns = 5 * MS}},
	    {.after = 5, .when = four_knows_the_new_life},
	    {.after = 6,
		.when = four_has_answered,
		.lasting = true,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(4), .end_ns = FAULT_NEVER / 2}},
	    {.type = VR_START_VIEW, .to = R(3), .until = 7, .optional = true, .act = SCENARIO_DROP},
	},
    .expect = three_has_recovered,
};

TELL(lone_answer)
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

static bool
is_paused(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)h;
	(void)to;
	return sim->now_ns > 1400 * MS && sim->now_ns < 1600 * MS;
}

static const char *
one_transfer_sufficed(struct sim *sim)
{
	return scenario_figure(sim, 2, "transfers") == 1 ? NULL : "the transfer began anew";
}

static void
long_transfer_outlasts_a_pause(void)
{
	const struct scenario s = {
	    .id = "paused transfer",
	    .story = "blocks have come for 20 timeouts, and then none for 10",
	    .mode = "vr",
	    .value_size = 4000,
	    .mtu = 1500,
	    .operations = 500,
	    .horizon_ns = 6000 * MS,
	    .rules = {{.act = SCENARIO_FAULT,
			  .fault = {.kind = FAULT_PARTITION,
			      .from = R(2),
			      .to = R(0) | R(1),
			      .end_ns = 1000 * MS}},
		{.act = SCENARIO_FAULT,
		    .at_ns = 900 * MS,
		    .fault = {.kind = FAULT_QUIET, .from = R(3) | R(4), .end_ns = 5000 * MS}},
		{.type = MESSAGE_BLOCKS, .like = is_paused, .act = SCENARIO_DROP},
		{.type = MESSAGE_BLOCKS, .act = SCENARIO_DELAY, .amount = 60 * MS}},
	    .expect = one_transfer_sufficed,
	};
	scenario_tell(&s);
}

/* In a long outage, a source whose blocks are lost confirms its state after many cancellations. */
static void
patience_with_a_transfer_is_bounded(void)
{
	static struct vr r;
	r.me.config.view_timeout_ns = MS;
	r.apply = (struct apply){.me = &r.me, .moving = true, .transferred = 1};
	r.me.now_ns = 9 * MS;
	CU_ASSERT(vr_repair_is_stuck(&r));
	r.premature = 127;
	r.me.now_ns = 128 * MS;
	CU_ASSERT(!vr_repair_is_stuck(&r));
	r.me.now_ns = 129 * MS;
	CU_ASSERT(vr_repair_is_stuck(&r));
}

static const struct unit_story stories[] = {
    STORY(patience_with_a_transfer_is_bounded),
    STORY(long_transfer_outlasts_a_pause),
    STORY(older_entry),
    STORY(long_log),
    STORY(cut_log),
    STORY(late_start),
    STORY(duel),
    STORY(stale_reads),
    STORY(former_vote),
    STORY(third_loss),
    STORY(lone_answer),
    STORY(deposed),
    STORY(lagging),
    STORY(gone),
};

UNIT_MAIN("scenarios_vr", stories)
