/* SPDX-License-Identifier: Apache-2.0 */
/*
 * protocols/cft/clocks.c under random schedules in which one host's wall clock is wrong. A settled
 * time is never ahead of the right clocks by more than AHEAD_US plus a current round trip, and
 * right clocks are trusted once the network is timely.
 *
 * Two coincidences are left out, as no prober can detect them. If both its clocks jump between two
 * events, that looks like a pause. If its monotonic clock and its only peer's wall clock jump
 * equally, that looks like a step back of its own wall clock.
 */
#include "tests/support/unit.h"

#include <stdio.h>

#include "engine/base/random.h"
#include "protocols/cft/clocks.h"

#define SECOND_US 1000000ll
#define DAY_US	  (86400 * SECOND_US)

enum {
	SEEDS = 500,
	FAULTS = 40, /* per seed */
	HOSTS_MAX = 6,
	PACKETS_MAX = 64,
	TICK_US = 100000,
	SKEW_US = 400000, /* right clocks are between the true time and this much later */
	AHEAD_US = 1500000,
};

struct host {
	int64_t skew_us;
	int64_t delay_us; /* the longest delay in each direction */
	bool dead;
};

struct packet {
	struct clocks_answer answer; /* a probe while wall_us is 0 */
	int64_t due_us;
	uint16_t replica;
};

static struct world {
	struct random random;
	struct protocol_config config;
	struct clocks clocks;
	struct host hosts[HOSTS_MAX];
	struct packet packets[PACKETS_MAX];
	uint32_t packets_count;
	uint32_t own;	/* the prober's host; a sequencer may share it with a replica */
	uint32_t wrong; /* the host whose wall clock is off by error_us */
	int64_t error_us;
	int64_t true_us;
	int64_t monotonic_us;
	int64_t paused_us;
	bool lossy;
	bool retired; /* nobody answers the sequencer */
	const char *failure;
} w;

static struct outbox out;

static uint32_t
draw(int64_t bound)
{
	return (uint32_t)random_below(&w.random, (uint64_t)bound);
}

static void
expect(bool holds, const char *failure)
{
	if (!holds && w.failure == NULL)
		w.failure = failure;
}

static uint64_t
wall_us(uint32_t host)
{
	return (uint64_t)(w.true_us + w.hosts[host].skew_us + (host == w.wrong ? w.error_us : 0));
}

static struct event
event_now(void)
{
	return (struct event){.now_ns = (uint64_t)w.monotonic_us * 1000,
	    .wall_us = wall_us(w.own),
	    .paused_ns = (uint64_t)w.paused_us * 1000};
}

static int64_t
lead_us(void)
{
	return (int64_t)(wall_us(w.own) + w.clocks.correction_us) - w.true_us;
}

/* A long round trip excuses only the use of the local clock. */
static void
update(void)
{
	const struct event event = event_now();
	int64_t trip_us = 0;
	clocks_update(&w.clocks, &event, &out);
	for (uint32_t i = 0; i < w.config.replicas_count && w.clocks.correction_us == 0; i++) {
		int64_t us = (int64_t)w.clocks.readings[i].round_trip_us;
		if (set_has(w.clocks.known, i) && us > trip_us)
			trip_us = us;
	}
	expect(!w.clocks.settled || lead_us() <= SKEW_US + AHEAD_US + trip_us, "the time is ahead");
}

static void
transmit(struct packet packet)
{
	uint32_t copies = w.lossy ? draw(3) : 1;
	for (; copies > 0 && w.packets_count < PACKETS_MAX; copies--) {
		packet.due_us = w.true_us + draw(w.hosts[packet.replica].delay_us + 1);
		w.packets[w.packets_count++] = packet;
	}
}

static void
deliver(struct packet packet)
{
	if (packet.answer.wall_us != 0) {
		struct event event = event_now();
		clocks_take(&w.clocks, &event, packet.replica, &packet.answer, &out);
		update();
	} else if (!w.hosts[packet.replica].dead && !w.retired) {
		packet.answer.wall_us = wall_us(packet.replica);
		transmit(packet);
	}
}

static void
probe(void)
{
	const struct clocks_answer answer = {.nonce = w.config.nonce, .sent_ns = w.clocks.now_ns};
	clocks_probed(&w.clocks);
	for (uint16_t i = 0; i < w.config.replicas_count; i++) {
		if (i != w.config.self)
			transmit((struct packet){.answer = answer, .replica = i});
	}
}

static void
elapse(int64_t us)
{
	for (; us > 0; us -= TICK_US) {
		w.true_us += TICK_US;
		w.monotonic_us += TICK_US;
		update();
		if (w.clocks.probe_ns <= w.clocks.now_ns)
			probe();
		for (uint32_t i = 0; i < w.packets_count;) {
			if (w.packets[i].due_us > w.true_us) {
				i++;
				continue;
			}
			const struct packet packet = w.packets[i];
			w.packets[i] = w.packets[--w.packets_count];
			deliver(packet);
		}
	}
}

static void
restart(void)
{
	w.config.nonce++;
	w.clocks = (struct clocks){.config = &w.config};
	w.monotonic_us = draw(10 * SECOND_US);
}

static void
retire(bool retired)
{
	if (w.retired && !retired)
		clocks_resume(&w.clocks);
	w.retired = retired && w.config.self == w.config.replicas_count;
}

static void
inject(bool jumps)
{
	static const int64_t errors_us[] = {0, 700000, 1400000, 3000000, 5000000, DAY_US};
	struct host *host = &w.hosts[draw(w.config.replicas_count)];
	uint32_t kind = draw(jumps ? 16 : 14);
	if (kind < 4)
		w.error_us = errors_us[draw(6)] * (kind == 0 ? -1 : 1);
	else if (kind < 7)
		host->dead = draw(2) == 0;
	else if (kind < 11)
		host->delay_us = kind < 9 ? 0 : draw(8 * SECOND_US);
	else if (kind == 11)
		w.lossy = !w.lossy;
	else if (kind == 12)
		retire(draw(3) == 0);
	else if (kind == 13)
		restart();
	else
		w.monotonic_us += w.own == w.wrong ? errors_us[draw(6)] : 100 * SECOND_US;
}

/* Leaves a timely network, and waits until all late packets and old readings are gone. */
static void
heal(uint32_t alive_count)
{
	for (uint32_t i = 0; i < HOSTS_MAX; i++) {
		w.hosts[i].dead = i >= alive_count;
		w.hosts[i].delay_us = 0;
	}
	w.lossy = false;
	retire(false);
	elapse(26 * SECOND_US);
	expect(w.clocks.settled, "there is no time");
	expect(llabs(lead_us()) <= SKEW_US + AHEAD_US, "the time stays wrong");
	if (w.own != w.wrong || w.error_us == 0)
		expect(clocks_own_is_right(&w.clocks), "a right clock is not trusted");
}

static void
begin(uint32_t seed)
{
	w = (struct world){.true_us = 20000 * DAY_US, .config.view_timeout_ns = 1000000000};
	random_init(&w.random, seed, 0);
	uint16_t count = (uint16_t)(draw(2) == 0 ? 3 : 3 + draw(3));
	w.config.replicas_count = count;
	w.config.self = draw(2) == 0 ? 0 : count;
	w.own = draw(2) == 0 ? 0 : w.config.self;
	w.wrong = draw(2) == 0 ? w.own : draw(count);
	for (uint32_t i = 0; i < HOSTS_MAX; i++)
		w.hosts[i].skew_us = draw(SKEW_US);
	restart();
}

static void
search(bool jumps, uint32_t faults_count)
{
	uint32_t failures = 0;
	for (uint32_t seed = 0; seed < SEEDS; seed++) {
		begin(seed);
		uint32_t majority = w.config.replicas_count / 2u + 1;
		for (uint32_t i = 0; i < faults_count; i++) {
			inject(jumps);
			elapse(1 + draw(draw(8) == 0 ? 20 * SECOND_US : 2 * SECOND_US));
		}
		if (faults_count > 0) {
			heal(HOSTS_MAX);
			heal(majority);
		}
		w.error_us = 0;
		heal(majority);
		w.error_us = draw(2) == 0 ? DAY_US : -DAY_US;
		heal(majority);
		if (w.failure != NULL && failures++ < 3)
			printf("\n    seed %u: %s ", seed, w.failure);
	}
	CU_ASSERT_EQUAL(failures, 0);
}

static void
one_wrong_clock(void)
{
	search(false, FAULTS);
}

static void
monotonic_clock_jumps_too(void)
{
	search(true, FAULTS);
}

static void
minority_never_answers(void)
{
	search(false, 0);
}

/* Three replicas with right clocks. The prober is on host 0. */
static void
begin_three(uint16_t self)
{
	begin(0);
	w.config.replicas_count = 3;
	w.config.self = self;
	w.own = w.wrong = 0;
	heal(3);
}

static void
jump_revives_no_reading(void)
{
	begin_three(0);
	w.hosts[2].dead = true;
	w.error_us = DAY_US;
	elapse(2 * SECOND_US);
	w.monotonic_us += 5 * SECOND_US;
	elapse(TICK_US);
	w.error_us = 5 * SECOND_US;
	heal(2);
	CU_ASSERT_PTR_NULL(w.failure);
}

static void
late_answer_decides_no_later_tie(void)
{
	begin_three(0);
	w.hosts[1].dead = w.hosts[2].dead = true;
	w.error_us = 5 * SECOND_US;
	elapse(TICK_US);
	uint64_t sent_ns = w.clocks.now_ns;
	elapse(6 * SECOND_US);
	const struct clocks_answer late = {w.config.nonce, sent_ns, wall_us(1)};
	deliver((struct packet){.answer = late, .replica = 1});
	heal(2);
	CU_ASSERT_PTR_NULL(w.failure);
}

static void
sequencer_returns_after_a_jump(void)
{
	begin_three(3);
	retire(true);
	w.monotonic_us += 5 * SECOND_US;
	elapse(SECOND_US);
	w.wrong = 1;
	w.error_us = 5 * SECOND_US;
	heal(2);
	CU_ASSERT_PTR_NULL(w.failure);
}

static void
own_host_backs_no_sequencer(void)
{
	begin_three(3);
	w.hosts[0].dead = w.hosts[2].dead = true;
	w.error_us = 5 * SECOND_US;
	elapse(TICK_US);
	w.monotonic_us += 5 * SECOND_US;
	heal(2);
	CU_ASSERT_PTR_NULL(w.failure);
}

/* The timers' clock leaves out pauses: see lcore/node/pause.h. */
static void
pause_changes_no_tie(void)
{
	for (uint32_t wrong = 0; wrong < 2; wrong++) {
		begin_three(0);
		heal(2);
		w.wrong = wrong;
		w.error_us = -DAY_US;
		heal(2);
		CU_ASSERT_PTR_NULL(w.failure);
		w.true_us += 2 * SECOND_US;
		w.paused_us += 2 * SECOND_US;
		heal(2);
		CU_ASSERT_PTR_NULL(w.failure);
	}
}

static const struct unit_story stories[] = {
    {"one wrong clock does not move the time ahead", one_wrong_clock},
    {"nor does it if the monotonic clock jumps", monotonic_clock_jumps_too},
    {"a step is caught if a minority never answers", minority_never_answers},
    {"a pause changes no tie", pause_changes_no_tie},
    {"a jump revives no reading", jump_revives_no_reading},
    {"a late answer decides no later tie", late_answer_decides_no_later_tie},
    {"a sequencer returns after a jump", sequencer_returns_after_a_jump},
    {"a sequencer's own host does not back it", own_host_backs_no_sequencer},
};

UNIT_MAIN("cft_clocks", stories)
