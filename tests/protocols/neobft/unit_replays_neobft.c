/* SPDX-License-Identifier: Apache-2.0 */
/* NeoBFT with a liar that withholds its replies, and keeps replica 3 from catching up. */
#include "tests/protocols/neobft/neobft_scripts.h"

#include "tests/support/scenario_replay.h"

#include "protocols/neobft/replica.h"

#define LOST	  .lasting = true, .act = SCENARIO_DROP
#define WITHHOLDS .from = R(0), .to = CLIENTS | R(3), .at_ns = 90 * MS, LOST

static void
tell(struct scenario s)
{
	s.id = s.story;
	s.mode = "neobft";
	s.faulty = R(0);
	s.operations = 200;
	s.horizon_ns = 100 * MS;
	s.answered_ns = 2000 * MS;
	s.timeouts_max = 20;
	scenario_tell(&s);
}

static bool
is_of_client_0(struct sim *sim, const struct message_header *h, uint16_t to)
{
	return h->sender == 0 && replay_keep(sim, h, to);
}

static bool
request_replay(struct sim *sim)
{
	replay_post(sim, replay_kept(0), (uint16_t)__builtin_ctzll(S(0)));
	return true;
}

static void
requests_outrun_a_transfer(void)
{
	tell((struct scenario){
	    .story = "a replayed request makes checkpoints faster than they can be fetched",
	    .rules =
		{
		    {.type = MESSAGE_REQUEST, .times = 1, .like = is_of_client_0},
		    {.to = R(3), .act = SCENARIO_DROP},
		    {WITHHOLDS},
		    {.at_ns = 99 * MS,
			.every_ns = MS / 25,
			.times = 12000,
			.lasting = true,
			.when = request_replay},
		},
	});
}

static bool
queue_stays_short(struct sim *sim)
{
	const struct neobft *r = node_machine(&sim->nodes[1], 0);
	if (r->active && r->sources[0].last > neobft_number_of(r, r->executed) + 32 * r->interval)
		sim_fail(sim, "replays pile up in the sequencer");
	return false;
}

static void
replays_tell(uint64_t write_ns, bool journal_roomy)
{
	const struct fault disks = {.kind = FAULT_SLOW_DISK,
	    .from = REPLICAS,
	    .start_ns = 50 * MS,
	    .end_ns = 3000 * MS,
	    .amount = write_ns};
	scenario_tell(&(struct scenario){
	    .id = "replays-queue",
	    .story = "a replayed request is numbered faster than the replicas write their logs",
	    .mode = "neobft",
	    .faulty = R(0),
	    .disk = true,
	    .journal_roomy = journal_roomy,
	    .horizon_ns = 3000 * MS,
	    .planned = &disks,
	    .planned_count = 1,
	    .rules =
		{
		    {.type = MESSAGE_REQUEST, .times = 1, .like = is_of_client_0},
		    {.at_ns = 99 * MS, .every_ns = MS, .times = 2900, .when = request_replay},
		    {.at_ns = 99 * MS, .when = queue_stays_short, .optional = true},
		},
	});
}

/* Within a view that lasts, and during view changes. */
static void
requests_outrun_slow_disks(void)
{
	replays_tell(25 * MS, true);
	replays_tell(60 * MS, false);
}

static void
status_hides_a_view(void)
{
	tell((struct scenario){
	    .story = "an old STATUS denies that its sender is in the view whose beginning is gone",
	    .rules =
		{
		    {.type = NEOBFT_STATUS, .from = R(1), .times = 1, .like = replay_keep},
		    {.to = R(3), .act = SCENARIO_DROP},
		    {WITHHOLDS},
		    {.at_ns = 20 * MS,
			.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = MS}},
		    {.type = NEOBFT_STATUS, .from = R(1), .to = R(3), .like = replay_after, LOST},
		},
	});
}

static void
stable_hides_a_checkpoint(void)
{
	tell((struct scenario){
	    .story = "an old STABLE follows each new one, so that no two agree",
	    .rules =
		{
		    {.type = NEOBFT_STABLE, .from = R(1), .times = 1, .like = replay_keep},
		    {.type = NEOBFT_STABLE, .from = R(2), .times = 1, .like = replay_keep},
		    {.to = R(3), .act = SCENARIO_DROP},
		    {WITHHOLDS},
		    {.type = NEOBFT_STABLE, .to = R(3), .like = replay_after, LOST},
		},
	});
}

static bool
view_is_left_in_time(struct sim *sim)
{
	for (uint16_t i = 0; i < 2; i++) {
		struct neobft *r = sim->nodes[i].replica->shard->machines[0];
		if (r->me.view != 0)
			continue;
		r->backoff.doublings = BACKOFF_DOUBLINGS_MAX; /* as after an outage */
		if (sim->now_ns > 20 * MS + 14 * r->me.config.view_timeout_ns)
			sim_fail(sim, "a hung disk counts for the quorum");
	}
	return false;
}

static void
hung_disk_keeps_no_view(void)
{
	static const struct fault disk = {.kind = FAULT_SLOW_DISK,
	    .from = R(3),
	    .start_ns = 10 * MS,
	    .end_ns = 1000 * MS,
	    .amount = 1000 * MS};
	scenario_tell(&(struct scenario){
	    .id = "hung-disk",
	    .clients = 2,
	    .story = "one replica's disk hangs, and another loses the sequencer",
	    .mode = "neobft",
	    .disk = true,
	    .operations = 200,
	    .horizon_ns = 2100 * MS,
	    .planned = &disk,
	    .planned_count = 1,
	    .rules =
		{
		    {.from = S(0), .to = R(2), .at_ns = 20 * MS, .act = SCENARIO_DROP},
		    {.at_ns = 20 * MS, .when = view_is_left_in_time, .optional = true},
		},
	});
}

static bool
early_keep(struct sim *sim, const struct message_header *h, uint16_t to)
{
	struct standing standing;
	memcpy(&standing, h->digest, sizeof(standing));
	return standing.early != 0 && replay_keep(sim, h, to);
}

static bool
leaders_are_framed(struct sim *sim)
{
	for (uint16_t i = 1; i < 4; i++) {
		struct neobft *r = sim->nodes[i].replica->shard->machines[0];
		r->peers[0].wish = r->me.view + 1; /* the liar's WISH */
		replay_post(sim, replay_kept(i), (uint16_t)(i % 3 + 1));
		if (sim->now_ns > 7900 * MS && !r->active)
			sim_fail(sim, "no view gets more than the plain timeout");
	}
	return true;
}

static void
status_feigns_a_slow_disk(void)
{
	static const struct fault faults[] = {
	    {.kind = FAULT_SLOW_DISK, .from = REPLICAS, .end_ns = 500 * MS, .amount = 8 * MS},
	    {.kind = FAULT_AMNESIA, .from = S(0), .start_ns = 2100 * MS, .end_ns = 2101 * MS},
	};
	scenario_tell(&(struct scenario){
	    .id = "framed",
	    .story = "old early STATUSes make each leader look slow to one replica",
	    .mode = "neobft",
	    .faulty = R(0),
	    .disk = true,
	    .horizon_ns = 8000 * MS,
	    .planned = faults,
	    .planned_count = 2,
	    .rules =
		{
		    {.type = NEOBFT_STATUS, .like = early_keep},
		    {.type = NEOBFT_VIEW_START,
			.from = R(0),
			.at_ns = 2000 * MS,
			.optional = true,
			.act = SCENARIO_DROP},
		    {.type = NEOBFT_VIEW_START,
			.at_ns = 2000 * MS,
			.act = SCENARIO_DELAY,
			.amount = 40 * MS},
		    {.at_ns = 2000 * MS,
			.every_ns = 5 * MS,
			.times = 1200,
			.when = leaders_are_framed},
		},
	});
}

static bool
last_has_recovered(struct sim *sim)
{
	const struct neobft *r = node_machine(&sim->nodes[sim->replicas_count - 1], 0);
	if (r->silent)
		sim_fail(sim, "PROBEs keep a replica from recovering");
	return true;
}

static void
old_probe_displaces_the_new(void)
{
	static const struct fault faults[] = {
	    {.kind = FAULT_AMNESIA, .from = R(6), .start_ns = 50 * MS, .end_ns = 51 * MS},
	    {.kind = FAULT_AMNESIA, .from = R(6), .start_ns = 200 * MS, .end_ns = 201 * MS},
	};
	scenario_tell(&(struct scenario){
	    .id = "old-probe",
	    .story = "a former life's PROBE follows each new one",
	    .mode = "neobft",
	    .faults = 2,
	    .faulty = R(0),
	    .planned = faults,
	    .planned_count = 2,
	    .rules =
		{
		    {.type = NEOBFT_PROBE, .from = R(6), .times = 1, .like = replay_keep},
		    {.type = NEOBFT_PROBE,
			.from = R(6),
			.at_ns = 200 * MS,
			.like = replay_after,
			LOST},
		    {.at_ns = 900 * MS, .when = last_has_recovered},
		},
	});
}

static void
probes_outrun_a_transfer(void)
{
	static const struct fault faults[] = {
	    {.kind = FAULT_AMNESIA, .from = R(6), .start_ns = 400 * MS, .end_ns = 401 * MS},
	    {.kind = FAULT_SLOW, .from = 0x7f, .to = 0x7f, .end_ns = 1000 * MS, .amount = MS},
	};
	scenario_tell(&(struct scenario){
	    .id = "probes-transfer",
	    .story = "a liar's PROBEs make checkpoints faster than a distant replica fetches them",
	    .mode = "neobft",
	    .faults = 2,
	    .faulty = R(0),
	    .clients = 2,
	    .operations = 100,
	    .planned = faults,
	    .planned_count = 2,
	    .rules =
		{
		    {.every_ns = 2 * MS,
			.times = 480,
			.act = SCENARIO_FORGE,
			.amount = 1,
			.mutate = probe_write,
			.fault = {.from = R(0), .to = R(9)}},
		    {.at_ns = 900 * MS, .when = last_has_recovered},
		},
	});
}

static void
own_wish_outruns_a_transfer(void)
{
	static const struct fault faults[] = {
	    {.kind = FAULT_SLOW, .from = R(3), .to = 0x7, .end_ns = 1000 * MS, .amount = 10 * MS},
	    {.kind = FAULT_AMNESIA, .from = R(3), .start_ns = 20 * MS, .end_ns = 25 * MS},
	    {.kind = FAULT_PARTITION,
		.from = R(3),
		.to = R(6),
		.start_ns = 20 * MS,
		.end_ns = 1000 * MS},
	};
	scenario_tell(&(struct scenario){
	    .id = "wish-transfer",
	    .story = "a distant replica without its sequencer calls for checkpoints as it recovers",
	    .mode = "neobft",
	    .clients = 2,
	    .operations = 800,
	    .settings = {.checkpoint_interval = 1024},
	    .planned = faults,
	    .planned_count = 3,
	    .rules = {{.at_ns = 900 * MS, .when = last_has_recovered}},
	});
}

static const struct unit_story stories[] = {
    STORY(own_wish_outruns_a_transfer),
    STORY(probes_outrun_a_transfer),
    STORY(old_probe_displaces_the_new),
    STORY(status_feigns_a_slow_disk),
    STORY(hung_disk_keeps_no_view),
    STORY(requests_outrun_a_transfer),
    STORY(requests_outrun_slow_disks),
    STORY(status_hides_a_view),
    STORY(stable_hides_a_checkpoint),
};

UNIT_MAIN("replays_neobft", stories)
