/* SPDX-License-Identifier: Apache-2.0 */
/* The crash-fault modes under wrong clocks. */
#include "tests/protocols/vr/stories.h"

#include "engine/api/client_slots.h"
#include "protocols/raft/raft.h"

#define DAY_US 86400000000ull

static const char *
time_is_right(struct sim *sim)
{
	uint64_t time_us = sim->nodes[1].replica->executor.header->time_us;
	uint64_t horizon_us = SIM_EPOCH_US + sim->around.horizon_ns / 1000;
	if (time_us + 1000000 < horizon_us || time_us > horizon_us + 2000000)
		return "the agreed time is wrong";
	return view_kept(sim);
}

/* From the start, or later and with the third replica gone. */
static void
one_wrong_clock(void)
{
	const uint64_t nodes[] = {R(0), R(1), SEQUENCER};
	for (uint32_t i = 0; i < 12; i++) {
		bool later = (i & 2) != 0;
		struct fault planned[] = {
		    during(FAULT_WALL_CLOCK, nodes[i / 4], later ? 400 * MS : 0, FAULT_NEVER),
		    during(FAULT_CRASH, R(2), 300 * MS, FAULT_NEVER),
		};
		planned[0].amount = (i & 1) != 0 ? DAY_US : -DAY_US;
		tell((struct scenario){.story = "one wrong clock",
		    .mode = nodes[i / 4] == SEQUENCER ? "nopaxos" : "vr",
		    .timed = true,
		    .horizon_ns = 2500 * MS,
		    .operations = 100,
		    .planned = planned,
		    .planned_count = later ? 2 : 1,
		    .settings = {.view_timeout_ns = 100 * MS, .reads = i < 8},
		    .expect = time_is_right});
	}
}

static uint32_t stale_answers;

/* By a clock that is a day behind, only a recent agreed time shows that a key has expired. */
static bool
stale_answer_count(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct sim_node *leader = &sim->nodes[0];
	uint64_t true_us = SIM_EPOCH_US + sim->now_ns / 1000;
	(void)h;
	(void)to;
	stale_answers += leader->wall_offset_us != 0 &&
			 leader->replica->executor.header->time_us + 1000000 < true_us;
	return true;
}

static const char *
no_answer_is_stale(struct sim *sim)
{
	uint32_t count = stale_answers;
	stale_answers = 0;
	return count > 0 ? "a read is answered by a wrong clock" : view_kept(sim);
}

/* Operations are seconds apart. The step comes as a READ is sent, or is just being checked then. */
static void
read_meets_a_clock_step(void)
{
	for (uint32_t i = 0; i < 4; i++) {
		tell((struct scenario){.story = "a read meets a clock step",
		    .mode = i < 2 ? "vr" : "raft",
		    .timed = true,
		    .clients = 1,
		    .horizon_ns = 30000 * MS,
		    .operations = 20,
		    .settings = {.view_timeout_ns = 400 * MS, .reads = true},
		    .rules = {{.type = BFT_READ,
				  .act = SCENARIO_FAULT,
				  .fault = {.kind = FAULT_WALL_CLOCK,
				      .from = R(0),
				      .end_ns = 300 * MS,
				      .amount = -DAY_US}},
			{.type = BFT_READ, .act = SCENARIO_DELAY, .amount = i % 2 * (60 * MS)},
			{.type = i < 2 ? VR_PROBE : RAFT_PROBE,
			    .to = R(0),
			    .act = SCENARIO_DELAY,
			    .amount = 80 * MS},
			{.type = MESSAGE_REPLY, .from = R(0), .like = stale_answer_count}},
		    .expect = no_answer_is_stale});
	}
}

static bool
begins_a_round(struct sim *sim, const struct message_header *h, uint16_t to)
{
	static uint64_t last;
	const struct word_note *note = (const void *)h->digest;
	const struct raft_heartbeat *heartbeat = (const void *)h->digest;
	uint64_t round = h->type == VR_COMMIT ? note->round : heartbeat->round;
	bool begins = round > last;
	(void)sim;
	(void)to;
	last = round;
	return begins;
}

/* The step comes after the leader has accepted the READ, while it confirms its view. */
static void
clock_steps_under_a_waiting_read(void)
{
	for (uint32_t i = 0; i < 2; i++) {
		tell((struct scenario){.story = "a clock steps under a waiting read",
		    .mode = i == 0 ? "vr" : "raft",
		    .timed = true,
		    .clients = 1,
		    .horizon_ns = 30000 * MS,
		    .operations = 20,
		    .settings = {.view_timeout_ns = 400 * MS, .reads = true},
		    .rules = {{.type = i == 0 ? VR_COMMIT : RAFT_HEARTBEAT,
				  .like = begins_a_round,
				  .act = SCENARIO_FAULT,
				  .fault = {.kind = FAULT_WALL_CLOCK,
				      .from = R(0),
				      .end_ns = 300 * MS,
				      .amount = -DAY_US}},
			{.type = MESSAGE_REPLY, .from = R(0), .like = stale_answer_count}},
		    .expect = no_answer_is_stale});
	}
}

/* No write asks for the time any more. A leader remembers that clients use it. */
static bool
untime(struct sim *sim)
{
	for (uint16_t node = 3; node <= 4; node++) {
		struct client_slots *slots = node_machine(&sim->nodes[node], 0);
		slots->config.timed = false;
	}
	return true;
}

/* Notes each READ, and counts its answer if the agreed time has not moved since. */
static bool
early_time_count(struct sim *sim, const struct message_header *h, uint16_t to)
{
	static uint64_t asked[BFT_REPLICAS_MAX], asked_us[BFT_REPLICAS_MAX];
	uint64_t time_us = sim->nodes[0].replica->executor.header->time_us;
	(void)to;
	if (h->type == BFT_READ && h->sender < BFT_REPLICAS_MAX) {
		asked[h->sender] = h->seq;
		asked_us[h->sender] = time_us;
	} else if (h->type == MESSAGE_REPLY && h->instance < BFT_REPLICAS_MAX &&
		   asked[h->instance] == h->seq) {
		stale_answers += time_us == asked_us[h->instance];
		asked[h->instance] = 0;
	}
	return true;
}

/* Reads wait for batches whose requests do not ask for the time. */
static void
untimed_writes_bring_the_time(void)
{
	struct fault planned[] = {during(FAULT_WALL_CLOCK, R(0), 0, FAULT_NEVER)};
	planned[0].amount = -DAY_US;
	for (uint32_t i = 0; i < 2; i++) {
		tell((struct scenario){.story = "untimed writes bring the time",
		    .mode = i == 0 ? "vr" : "raft",
		    .timed = true,
		    .operations = 100,
		    PLANNED(planned),
		    .settings = {.view_timeout_ns = 1000 * MS, .reads = true},
		    .rules = {{.at_ns = 100 * MS, .when = untime},
			{.type = i == 0 ? VR_PREPARE_OK : RAFT_APPEND_REPLY,
			    .act = SCENARIO_DELAY,
			    .amount = 20 * MS},
			{.type = BFT_READ, .from = CLIENT_NODES, .like = early_time_count},
			{.type = MESSAGE_REPLY, .from = R(0), .like = early_time_count}},
		    .expect = no_answer_is_stale});
	}
}

/* A store's sequencer shares the clock of a replica. */
static void
sequencers_host_has_a_wrong_clock(void)
{
	static const char *const modes[] = {"nopaxos", "specpaxos", "fastpaxos"};
	struct fault planned[] = {
	    during(FAULT_WALL_CLOCK, R(0) | SEQUENCER, 400 * MS, FAULT_NEVER)};
	planned[0].amount = DAY_US;
	for (uint32_t i = 0; i < 3; i++)
		tell((struct scenario){.story = "the sequencer's host has a wrong clock",
		    .mode = modes[i],
		    .timed = true,
		    .horizon_ns = 2500 * MS,
		    .operations = 100,
		    PLANNED(planned),
		    .settings = {.view_timeout_ns = 100 * MS},
		    .expect = time_is_right});
}

/* NeoBFT's sequencer is node 6. Replica 3 returns from a partition. */
static void
old_tick_confirms_no_clock(void)
{
	struct fault planned[] = {
	    during(FAULT_WALL_CLOCK, R(0) | R(6), 400 * MS, FAULT_NEVER),
	    during(FAULT_ONE_WAY, R(3), 1000 * MS, 7000 * MS),
	    during(FAULT_ONE_WAY, R(6), 1100 * MS, 8000 * MS),
	};
	planned[0].amount = 5000000;
	planned[1].to = R(6);
	planned[2].to = R(3);
	tell((struct scenario){.story = "an old TICK confirms no clock",
	    .mode = "neobft",
	    .timed = true,
	    .horizon_ns = 9000 * MS,
	    PLANNED(planned),
	    .settings = {.view_timeout_ns = 100 * MS}});
}

static void
late_answer_confirms_no_clock(void)
{
	struct fault planned[] = {during(FAULT_WALL_CLOCK, R(0), 400 * MS, FAULT_NEVER)};
	planned[0].amount = 5000000;
	for (uint32_t i = 0; i < 2; i++)
		tell((struct scenario){.story = "a late answer confirms no clock",
		    .mode = i == 0 ? "vr" : "raft",
		    .timed = true,
		    .horizon_ns = 14000 * MS,
		    PLANNED(planned),
		    .settings = {.view_timeout_ns = 100 * MS},
		    .rules = {{.type = i == 0 ? VR_PROBE : RAFT_PROBE,
			.from = R(0),
			.to = R(2),
			.at_ns = 1000 * MS,
			.act = SCENARIO_DELAY,
			.amount = 6000 * MS}}});
}

/* The last reading of replica 2 breaks the tie, and the monotonic clock has jumped since. */
static void
old_reading_follows_a_jump(void)
{
	struct fault planned[] = {
	    during(FAULT_CRASH, R(2), 300 * MS, 2400 * MS),
	    during(FAULT_CLOCK_JUMP, R(0), 500 * MS, 501 * MS),
	    during(FAULT_WALL_CLOCK, R(0), 1500 * MS, FAULT_NEVER),
	};
	planned[1].amount = 5000 * MS;
	planned[2].amount = 5000000;
	tell((struct scenario){.story = "an old reading follows a jump",
	    .mode = "vr",
	    .timed = true,
	    .horizon_ns = 2500 * MS,
	    PLANNED(planned),
	    .settings = {.view_timeout_ns = 100 * MS}});
}

/* Only one clock is wrong at a time, and never the proposer's. */
static void
dead_clock_has_no_vote(void)
{
	static const char *const modes[] = {"vr", "raft", "nopaxos"};
	struct fault planned[] = {
	    during(FAULT_WALL_CLOCK, R(2), 400 * MS, 3000 * MS),
	    during(FAULT_CRASH, R(2), 2500 * MS, FAULT_NEVER),
	    during(FAULT_WALL_CLOCK, R(1), 22000 * MS, FAULT_NEVER),
	};
	planned[0].amount = DAY_US;
	planned[2].amount = DAY_US / 24;
	for (uint32_t i = 0; i < 3; i++)
		tell((struct scenario){.story = "a dead clock has no vote",
		    .mode = modes[i],
		    .timed = true,
		    .horizon_ns = 26000 * MS,
		    .operations = 100,
		    PLANNED(planned),
		    .settings = {.view_timeout_ns = 100 * MS}});
}

static const struct unit_story stories[] = {
    STORY(dead_clock_has_no_vote),
    STORY(old_reading_follows_a_jump),
    STORY(old_tick_confirms_no_clock),
    STORY(late_answer_confirms_no_clock),
    STORY(sequencers_host_has_a_wrong_clock),
    STORY(one_wrong_clock),
    STORY(read_meets_a_clock_step),
    STORY(clock_steps_under_a_waiting_read),
    STORY(untimed_writes_bring_the_time),
};

UNIT_MAIN("vr_clocks", stories)
