/* SPDX-License-Identifier: Apache-2.0 */
/* MinBFT with a liar that withholds its replies, and keeps replica 2 from catching up. */
#include "tests/protocols/minbft/minbft_scripts.h"

#include "tests/support/scenario_replay.h"

#define LOST .lasting = true, .act = SCENARIO_DROP
#define CRASH(who) \
	.act = SCENARIO_FAULT, .lasting = true, .fault = {.kind = FAULT_CRASH, .from = (who)}

static void
tell(struct scenario s)
{
	s.id = s.story;
	s.mode = MINBFT;
	s.answered_ns = 2000 * MS;
	s.timeouts_max = 30;
	scenario_tell(&s);
}

/* The primary's own code fills the log when many views have failed. */
static bool
primary_hurries(struct sim *sim)
{
	struct minbft *r = node_shard(&sim->nodes[0])->machines[0];
	r->views_failed = 8;
	r->proposed_ns = 0;
	return false;
}

static void
empty_batches_outrun_a_transfer(void)
{
	tell((struct scenario){
	    .story = "a primary proposes empty batches at full speed, to one backup alone",
	    .faulty = R(0),
	    .operations = 40,
	    .horizon_ns = 40 * MS,
	    .rules =
		{
		    {.at_ns = 20 * MS, .lasting = true, .optional = true, .when = primary_hurries},
		    {.from = R(0), .to = ~(R(0) | R(1)), .at_ns = 20 * MS, LOST},
		},
	});
}

static bool
is_far_from_a_checkpoint(struct sim *sim)
{
	return scenario_figure(sim, 0, "executed_seq") >= 150;
}

static void
clock_was_ahead(void)
{
	static const struct fault clock = {
	    .kind = FAULT_WALL_CLOCK, .from = R(2), .end_ns = 30 * MS, .amount = 86400000000ull};
	tell((struct scenario){
	    .story = "a backup's clock was once ahead, and a liar replays a STATUS of that time",
	    .faulty = R(1),
	    .batch = 1,
	    .operations = 300,
	    .horizon_ns = 200 * MS,
	    .settings = {.checkpoint_interval = 256},
	    .planned = &clock,
	    .planned_count = 1,
	    .rules =
		{
		    {.type = MINBFT_STATUS, .from = R(2), .times = 1, .like = replay_keep},
		    {.after = 1, .when = is_far_from_a_checkpoint, CRASH(R(1))},
		    {.type = MINBFT_PREPARE,
			.to = R(2),
			.after = 2,
			.times = 1,
			.act = SCENARIO_DROP},
		    {.type = MINBFT_STATUS,
			.from = R(2),
			.to = R(0),
			.after = 2,
			.like = replay_before,
			LOST},
		},
	});
}

/* Replica 2 can take the batch only on the word of a replica whose clock is right. */
static void
status_feigns_a_wrong_clock(void)
{
	tell((struct scenario){
	    .story = "a batch has aged in an outage, and an old STATUS follows each new one",
	    .faulty = R(1),
	    .timed = true,
	    .operations = 100,
	    .horizon_ns = 8000 * MS,
	    .views_max = 6,
	    .rules =
		{
		    {.type = MINBFT_STATUS, .from = R(0), .times = 1, .like = replay_keep},
		    {.after = 1, CRASH(R(1))},
		    {.from = R(0), .to = R(2), .after = 2, .act = SCENARIO_DROP},
		    {.type = MINBFT_STATUS,
			.from = R(0),
			.to = R(2),
			.after = 2,
			.like = replay_after,
			LOST},
		},
	});
}

static bool
slow_disk_counts(struct sim *sim)
{
	struct minbft *r = sim->nodes[0].replica->shard->machines[0];
	r->heartbeat.passes = HEARTBEAT_CENSORED_PASSES; /* as if the liar had been censoring */
	bool reported =
	    r->heartbeat.disk_ns[2] > r->me.config.view_timeout_ns && set_has(r->heartbeat.late, 2);
	if (reported && r->futile && minbft_primary(r, r->said.change) == 0)
		sim_fail(sim, "a view counts as futile while its voter writes");
	return false;
}

static void
needed_voter_has_a_slow_disk(void)
{
	static const struct fault disk = {
	    .kind = FAULT_SLOW_DISK, .from = R(2), .end_ns = 4000 * MS, .amount = 160 * MS};
	tell((struct scenario){
	    .story = "a liar sends no STATUS, and the other backup's waits for its disk",
	    .faulty = R(1),
	    .disk = true,
	    .horizon_ns = 4000 * MS,
	    .settings = {.checkpoint_interval = 256},
	    .planned = &disk,
	    .planned_count = 1,
	    .rules =
		{
		    {.type = MINBFT_STATUS, .from = R(1), .to = R(0), .act = SCENARIO_DROP},
		    {.when = slow_disk_counts, .optional = true},
		},
	});
}

/* Stands for any trick by which liars keep the timeouts from growing. */
static bool
timeouts_ease(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->replicas_count; i++) {
		struct minbft *r = sim->nodes[i].replica->shard->machines[0];
		r->backoff.doublings = 0;
		if (r->said.change > CHURN_VIEWS + 2)
			sim_fail(sim, "the views stay short");
	}
	return false;
}

static void
timeouts_are_eased_for_ever(void)
{
	tell((struct scenario){
	    .story = "all are heard, but no view serves, and the timeouts do not double",
	    .clients = 1,
	    .operations = 100,
	    .horizon_ns = 2000 * MS,
	    .rules =
		{
		    {.when = timeouts_ease, .optional = true},
		    {.type = MINBFT_PREPARE, .act = SCENARIO_DROP},
		    {.type = MINBFT_BODY, .act = SCENARIO_DROP},
		},
	});
}

/* As after a liar's untimely batch, and an old STATUS between two new ones. */
static bool
clock_is_framed(struct sim *sim)
{
	struct minbft *r = sim->nodes[0].replica->shard->machines[0];
	r->untimely = true;
	r->peers[2].clock_agrees = false;
	if (sim->now_ns > 100 * MS && r->said.change == 0 && !r->churn.viable)
		sim_fail(sim, "a replay denies a correct primary its viable view");
	return false;
}

static void
framed_clock_leaves_views_viable(void)
{
	tell((struct scenario){
	    .story = "a liar sends no STATUS, and makes the other backup's clock look wrong",
	    .faulty = R(1),
	    .horizon_ns = 400 * MS,
	    .rules =
		{
		    {.type = MINBFT_STATUS, .from = R(1), .to = R(0), .act = SCENARIO_DROP},
		    {.when = clock_is_framed, .optional = true},
		},
	});
}

static const struct unit_story stories[] = {
    STORY(framed_clock_leaves_views_viable),
    STORY(timeouts_are_eased_for_ever),
    STORY(needed_voter_has_a_slow_disk),
    STORY(empty_batches_outrun_a_transfer),
    STORY(clock_was_ahead),
    STORY(status_feigns_a_wrong_clock),
};

UNIT_MAIN("replays_minbft", stories)
