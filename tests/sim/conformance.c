/* SPDX-License-Identifier: Apache-2.0 */
/* See conformance.h. One thread. */
#include "conformance.h"

#include <inttypes.h>

#include "conformance_nodes.h"
#include "sim_modes.h"

#define US	       UINT64_C(1000)
#define MS	       UINT64_C(1000000)
#define TIMEOUT_NS     (250 * MS)
#define LARGE_DELAY_NS (20 * MS)
#define DAY_US	       UINT64_C(86400000000)

enum {
	CLIENTS = 2,
	CROWD = 200,
	CROWD_WINDOW = 64,
	INTERVAL = 4,	       /* batches between checkpoints */
	SHORT_OPERATIONS = 10, /* two checkpoints, and a tail */
	LONG_OPERATIONS = 150, /* more than any log or tree of blocks holds */
	SETUP_TIMEOUTS = 2000, /* for each step before the horizon */
	TRUSTED_VIEWS_MIN = 16,
	LEAPS_PER_VIEW = 14,
	LATENCY_MAX_US = 5000, /* "network speed": a hundred hops, a tenth of a client's retry */
	STEPS_MAX = 6000000,
	LARGE_SIZE = 96 * 1024, /* bytes: 200 segments, so 1 % loss hits most messages */
	LARGE_OPERATIONS = 40,
	LARGE_WINDOW = SEGMENTER_LENT_DEFAULT + 4,
	LARGE_COPIES_MAX = 12, /* exclusive; relays and retransmitted requests count too */
	OUTPACED_ANSWERS = 5,
	OUTAGE_TIMEOUTS = 16, /* to answer a crowd whose requests were lost */
	SLOW_ROUNDS = 10,     /* of one operation per client: timeouts are halved again meanwhile */
	SLOW_SPEEDS = 6,
	SLOW_VIEWS_MAX = 4 * SLOW_ROUNDS,
	OPTION_SETS = 3,
};

enum point_kind { POINT_NONE, POINT_SEND, POINT_WRITE, POINT_TRANSFER };

static struct play {
	const struct conformance_run *run;
	enum point_kind counted;
	uint64_t points_count;
	uint16_t actor;		 /* the replica that sent or wrote at the point */
	uint16_t peer;		 /* the receiver of that message */
	replica_set watched;	 /* mask of nodes */
	uint64_t watched_size;	 /* bytes that replicas have sent to them */
	replica_set withholding; /* mask of replicas that serve no state */
	uint64_t blocks_ns;	 /* added to the delay of each BLOCKS */
	bool reached;
	bool cut_in_burst; /* the sender's power goes at the point: the rest of its burst is lost */
} play;

/* ---- Steps of a case ---------------------------------------------------------- */

/* The variant, apart from whether it has disks. */
static uint64_t
variant(void)
{
	return play.run->variant / ((play.run->what->flags & CONFORMANCE_DISK) != 0 ? 1 : 2);
}

/* The fault lasts until stop(). */
static uint32_t
start(struct sim *sim, struct fault fault)
{
	fault.end_ns = FAULT_NEVER;
	uint32_t index = sim_fault_add(sim, &fault);
	faults_turn(sim);
	return index;
}

static void
stop(struct sim *sim, uint32_t fault)
{
	sim_fault_end(sim, fault);
	faults_turn(sim);
}

static void
elapse(struct sim *sim, uint64_t span_ns)
{
	uint64_t end_ns = sim->now_ns + span_ns;
	while (sim_event(sim, end_ns))
		;
	sim->now_ns = end_ns;
}

static uint32_t
switch_off(struct sim *sim, replica_set nodes)
{
	enum fault_kind kind = sim->options.data != NULL ? FAULT_POWER : FAULT_CRASH;
	return start(sim, (struct fault){.kind = kind, .from = nodes});
}

static void
restart(struct sim *sim, replica_set nodes)
{
	uint32_t off = switch_off(sim, nodes);
	elapse(sim, MS);
	stop(sim, off);
}

static void
lose(struct sim *sim, replica_set nodes)
{
	sim->core &= ~nodes;
	switch_off(sim, nodes);
}

/* The leader dies for good; if that is `spared`, a backup does. */
static void
leader_lose(struct sim *sim, replica_set spared)
{
	replica_set leader = bit(sim_leader(sim));
	lose(sim, leader != spared ? leader : backup(sim));
}

static void
ask(struct sim *sim, uint64_t count)
{
	sim->operations += count;
	for (uint16_t i = 0; i < sim->clients_count; i++)
		node_wake(&sim->nodes[sim->replicas_count + i]);
}

/* Runs until `count` more operations are answered, or the run's point is reached. */
static void
serve(struct sim *sim, uint64_t count)
{
	uint64_t end_ns = sim->now_ns + SETUP_TIMEOUTS * TIMEOUT_NS;
	ask(sim, count);
	while (sim->oracle.answered < sim->operations && !play.reached) {
		if (!sim_event(sim, end_ns))
			sim_fail(sim, "liveness: %" PRIu64 " of %" PRIu64 " operations answered",
			    sim->oracle.answered, sim->operations);
	}
}

/* A quorum is connected from now on, and must serve some more checkpoint intervals. */
static void
connected(struct sim *sim)
{
	trace_note(sim, "a quorum is connected");
	play.counted = POINT_NONE;
	sim->around.horizon_ns = sim->now_ns;
	ask(sim, 2ull * SHORT_OPERATIONS);
}

/*
 * Loses what `senders` send of the normal case until `count` views have passed. Clocks leap
 * forward meanwhile, which spares the retransmissions within long timeouts. Returns the views.
 */
static uint64_t
views_fail(struct sim *sim, replica_set senders, uint32_t types, uint64_t count)
{
	uint64_t first = sim->view_common;
	uint32_t loss = start(
	    sim, (struct fault){
		     .kind = FAULT_UNHEARD, .from = senders, .to = replicas(sim), .amount = types});
	uint32_t cut = start(sim,
	    (struct fault){.kind = FAULT_ONE_WAY, .from = sequencers(sim), .to = replicas(sim)});
	for (uint64_t i = 0; i < count * LEAPS_PER_VIEW && sim->view_common < first + count; i++) {
		if (sim->oracle.answered == sim->operations && i < LONG_OPERATIONS)
			ask(sim, CLIENTS);
		sim_clocks_leap(sim, everybody(sim), 32 * TIMEOUT_NS);
		elapse(sim, 3 * MS);
	}
	stop(sim, loss);
	stop(sim, cut);
	return sim->view_common - first;
}

/* Neither proposals nor votes arrive, for at least `count` views. */
static void
views_pass(struct sim *sim, uint64_t count)
{
	uint64_t passed = views_fail(sim, replicas(sim), sim_normal_case(sim), count);
	/* View changes use up a trusted counter's values, so they may slow down. The outage has
	   then lasted far longer than `count` views at the longest timeout. */
	uint64_t least = sim->options.mode->trusted ? TRUSTED_VIEWS_MIN : count;
	/* A DAG has the same outage, but no round of it ends without blocks. */
	if (passed < least && !sim->options.mode->dag)
		sim_fail(
		    sim, "views: they stop changing after %" PRIu64 " of %" PRIu64, passed, count);
}

/* After ten timeouts under load, clients are served at network speed or by another leader. */
static void
speed_expect(struct sim *sim, uint16_t leader)
{
	uint64_t latency_us = 0;
	connected(sim);
	for (bool last = false; !last;) {
		uint64_t begin_ns = sim->now_ns;
		last = begin_ns > sim->around.horizon_ns + 10 * TIMEOUT_NS;
		serve(sim, LONG_OPERATIONS);
		latency_us = (sim->now_ns - begin_ns) * CLIENTS / LONG_OPERATIONS / US;
		bool replaced = !sim->config->protocol.known->rotates && sim_leader(sim) != leader;
		if (replaced || latency_us <= LATENCY_MAX_US)
			return;
	}
	sim_fail(sim, "speed: the leader stays, and an operation takes %" PRIu64 " us", latency_us);
}

/* ---- The cases ---------------------------------------------------------------- */

/* Variants: the power of all goes; of the replica that acted; of a leader with a slower disk. */
static void
power_cut(struct sim *sim, enum point_kind counted)
{
	replica_set leader = bit(sim_leader(sim));
	if (variant() == 2)
		start(sim, (struct fault){.kind = FAULT_SLOW_DISK, .from = leader, .amount = MS});
	play.counted = counted;
	play.cut_in_burst = variant() != 2;
	serve(sim, SHORT_OPERATIONS);
	play.counted = POINT_NONE;
	const replica_set victims[] = {replicas(sim) | sequencers(sim), bit(play.actor), leader};
	restart(sim, victims[variant()]);
	connected(sim);
}

static void
power_after_write(struct sim *sim)
{
	power_cut(sim, POINT_WRITE);
}

static void
power_after_send(struct sim *sim)
{
	power_cut(sim, POINT_SEND);
}

/* Variants: the leader dies; the source dies; the fetching replica restarts; all restart. */
static void
transfer_crash(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	replica_set late = backup(sim);
	uint32_t off = switch_off(sim, late);
	serve(sim, LONG_OPERATIONS / 3);
	stop(sim, off);
	play.counted = POINT_TRANSFER;
	for (uint32_t i = 0; i < 20 && !play.reached; i++) {
		uint64_t end_ns = sim->now_ns + TIMEOUT_NS / 4;
		serve(sim, CLIENTS);
		while (!play.reached && sim_event(sim, end_ns))
			;
	}
	play.counted = POINT_NONE;
	if (variant() == 0)
		leader_lose(sim, late);
	else if (variant() == 1)
		lose(sim, bit(bit(play.actor) == late ? play.peer : play.actor));
	else
		restart(sim, variant() == 2 ? late : replicas(sim));
	connected(sim);
}

/*
 * Variants: the whole normal case is lost; proposals alone; those of every second leader. In the
 * last two a protocol may find a way to commit, and keep its view. With disks all restart.
 */
static void
thousand_views(struct sim *sim)
{
	uint32_t proposals = sim_type_mask(sim->config->protocol.known->leader_type);
	serve(sim, SHORT_OPERATIONS);
	if (variant() == 0)
		views_pass(sim, 1000);
	else
		views_fail(sim, replicas(sim) & (variant() == 1 ? ~0u : 0x55u), proposals, 1000);
	if (sim->options.data != NULL)
		restart(sim, replicas(sim));
	connected(sim);
}

/*
 * Variants: the others have served since their last view change; they have not; they have, and
 * clients now reach only the replica that is behind.
 */
static void
views_behind(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	replica_set late = backup(sim);
	uint32_t off = switch_off(sim, late);
	views_pass(sim, 50);
	if (variant() != 1)
		serve(sim, SHORT_OPERATIONS);
	leader_lose(sim, late);
	if (variant() == 2)
		start(sim,
		    (struct fault){
			.kind = FAULT_ONE_WAY, .from = clients(sim), .to = replicas(sim) & ~late});
	stop(sim, off);
	connected(sim);
}

/* An isolated replica times out and restarts many times. Later it is needed for the quorum. */
static void
views_ahead(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	replica_set alone = backup(sim);
	uint32_t cut = start(
	    sim, (struct fault){
		     .kind = FAULT_PARTITION, .from = alone, .to = everybody(sim) & ~clients(sim)});
	uint32_t replies = start(
	    sim, (struct fault){.kind = FAULT_ONE_WAY, .from = replicas(sim), .to = clients(sim)});
	ask(sim, CLIENTS);
	for (uint32_t i = 0; i < 20; i++) {
		elapse(sim, 3 * TIMEOUT_NS);
		restart(sim, alone);
	}
	stop(sim, cut);
	stop(sim, replies);
	serve(sim, SHORT_OPERATIONS);
	leader_lose(sim, alone);
	connected(sim);
}

/* Variants: requests to the leader are lost; its replies are, too. */
static void
leader_unreachable(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	uint16_t leader = sim_leader(sim);
	enum fault_kind kind = variant() == 0 ? FAULT_ONE_WAY : FAULT_PARTITION;
	start(sim, (struct fault){.kind = kind, .from = clients(sim), .to = bit(leader)});
	sim->service.impaired = bit(leader);
	speed_expect(sim, leader);
}

/* The leader dies. Variants: requests do not reach one of the backups; they reach only that one. */
static void
backup_unreachable(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	elapse(sim, TIMEOUT_NS);
	replica_set deaf = variant() == 0 ? backup(sim) : replicas(sim) & ~backup(sim);
	start(sim, (struct fault){.kind = FAULT_ONE_WAY, .from = clients(sim), .to = deaf});
	leader_lose(sim, 0);
	connected(sim);
}

static void
leader_disk_slow(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	uint16_t leader = sim_leader(sim);
	start(sim, (struct fault){.kind = FAULT_SLOW_DISK, .from = bit(leader), .amount = 20 * MS});
	sim->service.impaired = bit(leader);
	speed_expect(sim, leader);
}

static void
leader_disk_hangs(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	replica_set leader = bit(sim_leader(sim));
	start(sim,
	    (struct fault){.kind = FAULT_SLOW_DISK, .from = leader, .amount = 100 * TIMEOUT_NS});
	sim->core &= ~leader;
	connected(sim);
}

/*
 * Timeouts have doubled to their limit. Clients are served while writes take several timeouts, and
 * the disks are fast again when the leader dies. Variants: all disks are slow; one backup's is.
 */
static void
disks_healed(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	views_pass(sim, TRUSTED_VIEWS_MIN);
	serve(sim, CLIENTS);
	replica_set slow = variant() == 0 ? replicas(sim) : backup(sim);
	uint64_t write_ns = (variant() == 0 ? 3 : 20) * TIMEOUT_NS;
	uint32_t fault =
	    start(sim, (struct fault){.kind = FAULT_SLOW_DISK, .from = slow, .amount = write_ns});
	serve(sim, CLIENTS);
	stop(sim, fault);
	elapse(sim, 100 * TIMEOUT_NS);
	serve(sim, CLIENTS);
	elapse(sim, TIMEOUT_NS / 2);
	leader_lose(sim, 0);
	connected(sim);
}

/*
 * Clients are served while a quorum needs slow disks. Variants: who is down and who is slow; in odd
 * ones timeouts have doubled before. The point selects the options and the time of a write.
 */
static void
disks_slow(struct sim *sim)
{
	static const uint64_t all_timeouts[SLOW_SPEEDS] = {6, 3, 1, 2, 4, 5};
	static const uint64_t one_timeouts[SLOW_SPEEDS] = {15, 6, 1, 2, 3, 10};
	uint64_t speed = (play.run->point - 1) / OPTION_SETS % SLOW_SPEEDS;
	serve(sim, SHORT_OPERATIONS);
	if (variant() % 2 == 1) {
		views_pass(sim, TRUSTED_VIEWS_MIN);
		serve(sim, CLIENTS);
	}
	replica_set all = replicas(sim);
	replica_set leader = bit(sim_leader(sim));
	replica_set next = bit((sim_leader(sim) + 1u) % sim->replicas_count);
	const replica_set down[] = {0, leader, backup(sim), backup(sim), backup(sim), leader};
	const replica_set slow[] = {all, all, all, leader, next, next};
	struct fault fault = {.kind = FAULT_SLOW_DISK, .from = slow[variant() / 2]};
	fault.amount = (fault.from == all ? all_timeouts : one_timeouts)[speed] * TIMEOUT_NS;
	lose(sim, down[variant() / 2]);
	uint32_t index = start(sim, fault);
	uint64_t first = sim->view_common;
	for (uint32_t i = 0; i < SLOW_ROUNDS; i++)
		serve(sim, CLIENTS);
	if (sim->options.mode->trusted && sim->view_common > first + SLOW_VIEWS_MAX)
		sim_fail(sim, "views: %" PRIu64 " have used up counter values",
		    sim->view_common - first);
	stop(sim, index);
	elapse(sim, 100 * TIMEOUT_NS);
	connected(sim);
}

/* Variants: the sequencer hears no client; it hears nobody. It goes on sending. */
static void
sequencer_deaf(struct sim *sim)
{
	replica_set first = bit(sim->replicas_count + sim->clients_count);
	replica_set unheard = variant() == 0 ? clients(sim) : everybody(sim);
	serve(sim, SHORT_OPERATIONS);
	start(sim, (struct fault){.kind = FAULT_ONE_WAY, .from = unheard, .to = first});
	sim->service.impaired = first;
	connected(sim);
}

/*
 * Variants: the leader's time of day is a day ahead; the sequencer's, or else a backup's; both
 * again, and then a backup dies and the monotonic clock of the wrong one jumps.
 */
static void
clock_ahead(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	replica_set other = sequencers(sim) != 0 ? sequencers(sim) & -sequencers(sim) : backup(sim);
	replica_set wrong = variant() % 2 == 0 ? bit(sim_leader(sim)) : other;
	start(sim, (struct fault){.kind = FAULT_WALL_CLOCK, .from = wrong, .amount = DAY_US});
	sim->core &= ~wrong;
	sim->service.impaired = wrong;
	if (variant() >= 2) {
		serve(sim, SHORT_OPERATIONS);
		uint32_t off = switch_off(sim, wrong != backup(sim) ? backup(sim) : 0);
		sim_clocks_leap(sim, wrong, 32 * TIMEOUT_NS);
		ask(sim, CLIENTS);
		elapse(sim, 2 * TIMEOUT_NS);
		stop(sim, off);
	}
	connected(sim);
}

/* Variants: a long outage ends with a leader whose clock is a day ahead; a day behind. */
static void
clock_wrong_after_outage(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	views_pass(sim, TRUSTED_VIEWS_MIN);
	replica_set wrong = bit(sim_leader(sim));
	uint64_t amount = variant() == 0 ? DAY_US : -DAY_US;
	start(sim, (struct fault){.kind = FAULT_WALL_CLOCK, .from = wrong, .amount = amount});
	sim->core &= ~wrong;
	sim->service.impaired = wrong;
	connected(sim);
}

/* Messages between replicas take 16, 5 or 1 timeouts, so timeouts and the tolerated age of a batch
 * grow. */
static void
network_slow(struct sim *sim)
{
	replica_set all = replicas(sim);
	uint64_t delay_ns = (variant() == 0 ? 16 : variant() == 1 ? 5 : 1) * TIMEOUT_NS;
	serve(sim, SHORT_OPERATIONS);
	uint32_t slow = start(
	    sim, (struct fault){.kind = FAULT_SLOW, .from = all, .to = all, .amount = delay_ns});
	serve(sim, 2ull * CLIENTS);
	stop(sim, slow);
	elapse(sim, 32 * TIMEOUT_NS);
	connected(sim);
}

/* A replica that the quorum needs must fetch a state over round trips of two seconds. */
static void
slow_behind(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	replica_set all = replicas(sim);
	uint32_t off = switch_off(sim, backup(sim));
	serve(sim, 2ull * LONG_OPERATIONS);
	uint32_t slow = start(sim,
	    (struct fault){.kind = FAULT_SLOW, .from = all, .to = all, .amount = 4 * TIMEOUT_NS});
	lose(sim, bit((sim_leader(sim) + 1u) % sim->replicas_count));
	stop(sim, off);
	serve(sim, 2ull * CLIENTS);
	stop(sim, slow);
	elapse(sim, 100 * TIMEOUT_NS);
	connected(sim);
}

/*
 * The leader dies, and a very slow disk is needed: by a replica that lags, or by many clients.
 * Behind a sequencer many clients meet three timeouts on all disks, since their retries take slots.
 */
static void
disk_slow_needed(struct sim *sim)
{
	bool crowd = (play.run->what->flags & CONFORMANCE_CROWD) != 0;
	serve(sim, SHORT_OPERATIONS);
	uint32_t off =
	    switch_off(sim, crowd ? 0 : bit((sim_leader(sim) + 1u) % sim->replicas_count));
	serve(sim, crowd ? 0 : 2ull * LONG_OPERATIONS);
	bool all = crowd && sequencers(sim) != 0;
	uint32_t slow = start(sim, (struct fault){.kind = FAULT_SLOW_DISK,
				       .from = all ? replicas(sim) : backup(sim),
				       .amount = (all ? 3 : 15) * TIMEOUT_NS});
	lose(sim, bit(sim_leader(sim)));
	stop(sim, off);
	serve(sim, crowd ? (all ? 4ull : 1) * CROWD : 2ull * CLIENTS);
	stop(sim, slow);
	elapse(sim, 100 * TIMEOUT_NS);
	connected(sim);
}

/*
 * Many requests are lost in a short outage, and only further copies at a sequencer help. Variants:
 * the leader's relays are lost as well; clients never reach the replicas directly.
 */
static void
sequencer_outage(struct sim *sim)
{
	serve(sim, 2ull * CROWD);
	struct fault cut = {.kind = FAULT_ONE_WAY, .from = clients(sim), .to = replicas(sim)};
	uint32_t direct = variant() == 1 ? start(sim, cut) : 0;
	cut.from = variant() == 1 ? clients(sim) : everybody(sim);
	cut.to = sequencers(sim);
	uint32_t outage = start(sim, cut);
	ask(sim, CROWD);
	elapse(sim, 4 * TIMEOUT_NS / 5);
	stop(sim, outage);
	elapse(sim, OUTAGE_TIMEOUTS * TIMEOUT_NS);
	if (sim->oracle.answered < sim->operations)
		sim_fail(sim, "speed: %" PRIu64 " operations still wait after the outage",
		    sim->operations - sim->oracle.answered);
	if (variant() == 1)
		stop(sim, direct);
	connected(sim);
}

/* A replica loses its memory twice, and its clock is set back in between. */
static void
clock_back(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	replica_set victim = backup(sim);
	for (uint32_t life = 0; life < 2; life++) {
		uint64_t step_ns = life == 0 ? DAY_US * US : -(DAY_US * US);
		uint32_t off = start(sim, (struct fault){.kind = FAULT_AMNESIA, .from = victim});
		start(sim,
		    (struct fault){.kind = FAULT_CLOCK_JUMP, .from = victim, .amount = step_ns});
		elapse(sim, MS);
		stop(sim, off);
		for (uint32_t i = 0; i < LONG_OPERATIONS && sim_recovers(sim); i++) {
			serve(sim, CLIENTS);
			elapse(sim, TIMEOUT_NS);
		}
		if (sim_recovers(sim))
			sim_fail(
			    sim, "recovery: it does not end after loss %u of memory", life + 1);
	}
	leader_lose(sim, victim);
	connected(sim);
}

/* Timeouts are still long from an outage, and a replica of the idle cluster restarts twice. */
static void
amnesia_after_outage(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	views_pass(sim, TRUSTED_VIEWS_MIN);
	serve(sim, CLIENTS);
	replica_set victim = backup(sim);
	for (uint32_t life = 0; life < 2; life++) {
		uint32_t off = start(sim, (struct fault){.kind = FAULT_AMNESIA, .from = victim});
		elapse(sim, MS);
		stop(sim, off);
		elapse(sim, life == 0 ? TIMEOUT_NS / 8 : 20 * TIMEOUT_NS);
	}
	if (sim_recovers(sim))
		sim_fail(sim, "recovery: it takes over 20 view timeouts");
	connected(sim);
}

/*
 * A replica misses large operations, and is then needed for the quorum on a slow and lossy network.
 * Variants: another backup dies; the leader dies, with disks; nobody is behind, but the window is
 * full.
 */
static void
large_behind(struct sim *sim)
{
	serve(sim, CLIENTS);
	replica_set late = backup(sim);
	replica_set other = bit((sim_leader(sim) + 1u) % sim->replicas_count);
	uint32_t off = switch_off(sim, late);
	if (play.run->variant != 2)
		serve(sim, LARGE_OPERATIONS);
	lose(sim, play.run->variant == 1 ? bit(sim_leader(sim)) : other);
	replica_set all = replicas(sim);
	start(sim,
	    (struct fault){.kind = FAULT_SLOW, .from = all, .to = all, .amount = LARGE_DELAY_NS});
	start(sim, (struct fault){.kind = FAULT_LOSS, .from = all, .to = all, .amount = 10});
	stop(sim, off);
	play.watched = late;
	connected(sim);
	serve(sim, 0);
	uint64_t copies = play.watched_size / (sim->operations * LARGE_SIZE);
	if (copies >= LARGE_COPIES_MAX)
		sim_fail(sim, "repair: a replica was sent %" PRIu64 " times the operations' bytes",
		    copies);
}

/* Each idle client asks once per millisecond, until the last one has begun its next operation. */
static void
answer_expect_under_load(struct sim *sim)
{
	const struct oracle_slot *last = &sim->oracle.slots[CLIENTS - 1];
	uint64_t end_ns = sim->now_ns + 10 * TIMEOUT_NS;
	for (uint32_t count = last->count; last->count == count; elapse(sim, MS)) {
		if (sim->now_ns > end_ns)
			sim_fail(sim, "outpaced: a client has no answer for 10 view timeouts");
		ask(sim, sim->oracle.answered + CLIENTS - sim->operations);
	}
}

/*
 * A replica lags under steady writes. Another one votes, but serves no state and replies to the
 * writer alone. Variants: the lagging replica's link is fast; a transfer takes many checkpoint
 * intervals; so does a round trip.
 */
static void
transfer_outpaced(struct sim *sim)
{
	serve(sim, SHORT_OPERATIONS);
	replica_set late = backup(sim);
	replica_set last = bit(sim->replicas_count + CLIENTS - 1);
	uint32_t off = switch_off(sim, late);
	serve(sim, LONG_OPERATIONS / 3);
	play.withholding = bit((sim_leader(sim) + 1u) % sim->replicas_count);
	play.blocks_ns = variant() == 0 ? 0 : LARGE_DELAY_NS;
	uint64_t delay_ns = variant() == 2 ? LARGE_DELAY_NS : 0;
	uint32_t slow = start(
	    sim, (struct fault){
		     .kind = FAULT_SLOW, .from = everybody(sim), .to = late, .amount = delay_ns});
	uint32_t mute =
	    start(sim, (struct fault){.kind = FAULT_ONE_WAY, .from = play.withholding, .to = last});
	stop(sim, off);
	for (uint32_t i = 0; i <= OUTPACED_ANSWERS; i++)
		answer_expect_under_load(sim);
	stop(sim, slow);
	stop(sim, mute);
	play.withholding = 0;
	connected(sim);
}

enum { POWER_FLAGS = CONFORMANCE_DISK | CONFORMANCE_SINGLE | CONFORMANCE_POINTS };

static const struct conformance_case cases[] = {
    {"power-after-write", power_after_write, 3, POWER_FLAGS},
    {"power-after-send", power_after_send, 3, POWER_FLAGS},
    {"transfer-crash", transfer_crash, 8, CONFORMANCE_POINTS},
    {"transfer-outpaced", transfer_outpaced, 6, CONFORMANCE_BYZANTINE},
    {"thousand-views", thousand_views, 6, 0},
    {"views-behind", views_behind, 6, 0},
    {"views-ahead", views_ahead, 2, 0},
    {"leader-unreachable", leader_unreachable, 4, CONFORMANCE_SPEED},
    {"backup-unreachable", backup_unreachable, 4, 0},
    {"leader-disk-slow", leader_disk_slow, 1, CONFORMANCE_DISK | CONFORMANCE_SPEED},
    {"leader-disk-hangs", leader_disk_hangs, 1, CONFORMANCE_DISK},
    {"sequencer-deaf", sequencer_deaf, 4, CONFORMANCE_SEQUENCED},
    {"sequencer-outage", sequencer_outage, 4, CONFORMANCE_SEQUENCED | CONFORMANCE_CROWD},
    {"clock-ahead", clock_ahead, 8, CONFORMANCE_TIMED},
    {"clock-after-outage", clock_wrong_after_outage, 4, CONFORMANCE_TIMED},
    {"network-slow", network_slow, 6, CONFORMANCE_TIMED},
    {"slow-behind", slow_behind, 2, CONFORMANCE_RETRIES},
    {"disk-slow-behind", disk_slow_needed, 1, CONFORMANCE_DISK | CONFORMANCE_RETRIES},
    {"disk-slow-crowd", disk_slow_needed, 1, CONFORMANCE_DISK | CONFORMANCE_CROWD},
    {"clock-back", clock_back, 2, CONFORMANCE_AMNESIA},
    {"amnesia-after-outage", amnesia_after_outage, 2, CONFORMANCE_AMNESIA},
    {"disks-healed", disks_healed, 2, CONFORMANCE_DISK},
    {"disks-slow", disks_slow, 12, CONFORMANCE_DISK | CONFORMANCE_GRID},
    {"large-behind", large_behind, 3, CONFORMANCE_LARGE},
};

/* ---- Running ------------------------------------------------------------------ */

static void
point_count(struct sim *sim, uint16_t actor, uint16_t peer)
{
	if (++play.points_count != play.run->point)
		return;
	trace_note(sim, "point %" PRIu64, play.points_count);
	play.reached = true;
	play.actor = actor;
	play.peer = peer;
}

static bool
on_message(void *self, struct sim *sim, struct sim_passage *passage)
{
	const struct message_header *header = (const void *)passage->packet->data;
	bool transfers = header->type == MESSAGE_FETCH || header->type == MESSAGE_BLOCKS;
	(void)self;
	if (passage->from < sim->replicas_count && (play.watched & bit(passage->to)) != 0)
		play.watched_size += header->size;
	if (header->type == MESSAGE_BLOCKS) {
		passage->later_ns += play.blocks_ns;
		if ((play.withholding & bit(passage->from)) != 0)
			return false;
	}
	if (play.counted == POINT_SEND && play.reached)
		return !play.cut_in_burst;
	if (passage->from < sim->replicas_count &&
	    (play.counted == POINT_SEND || (play.counted == POINT_TRANSFER && transfers)))
		point_count(sim, passage->from, passage->to);
	return true;
}

static void
on_event(void *self, struct sim *sim)
{
	struct sim_node *node = node_running();
	(void)self;
	if (play.counted == POINT_WRITE && node->wrote)
		point_count(sim, node->index, node->index);
	node->wrote = false;
}

static void
on_end(void *self, struct sim *sim)
{
	(void)self;
	if ((play.run->what->flags & CONFORMANCE_POINTS) != 0 && play.points_count == 0)
		sim_fail(sim, "conformance: the fault had no occasion");
}

static void
drive(struct sim *sim)
{
	sim->operations = 0;
	play.run->what->drive(sim);
}

/* As in a service, but with small frames: the number of segments matters, not their bytes. */
static void
large_configure(struct sim_config *config)
{
	struct options *o = &config->options;
	config->workload = SIM_ECHO;
	config->paced = true;
	/* A chain of digests is fetched one link at a time, in two round trips each. */
	config->grace = 4 * LARGE_DELAY_NS * LARGE_OPERATIONS / TIMEOUT_NS;
	o->app = APP_ECHO;
	o->request_size = LARGE_SIZE;
	o->reply_size = sizeof(uint64_t);
	o->mtu = LIMIT_MTU_MIN;
	o->clients = LARGE_WINDOW;
	o->window = LARGE_WINDOW;
	o->checkpoint_interval = 2 * LARGE_OPERATIONS;
}

/* Set 0 is the default, which also stands in for options that the mode lacks. */
static void
options_vary(struct sim_config *config, uint64_t set)
{
	struct options *o = &config->options;
	uint32_t accepts = config->protocol.protocol->accepts;
	o->stable_leader = set == 1 && (accepts & ACCEPTS_STABLE_LEADER) != 0;
	o->tentative = set == 1 && (accepts & ACCEPTS_TENTATIVE) != 0;
	o->instances = set == 2 && config->protocol.instances ? 2 : 1;
}

const struct conformance_case *
conformance_at(uint32_t index)
{
	return index < sizeof(cases) / sizeof(cases[0]) ? &cases[index] : NULL;
}

bool
conformance_applies(const struct conformance_case *c, const struct sim_protocol *protocol)
{
	uint32_t flags = protocol->protocol->flags;
	if ((c->flags & CONFORMANCE_DISK) != 0 && (flags & PROTOCOL_DURABLE) == 0)
		return false;
	if ((c->flags & CONFORMANCE_SEQUENCED) != 0 && (flags & PROTOCOL_SEQUENCED) == 0)
		return false;
	if ((c->flags & CONFORMANCE_AMNESIA) != 0 && !protocol->amnesia)
		return false;
	if ((c->flags & CONFORMANCE_BYZANTINE) != 0 && !protocol->byzantine)
		return false;
	if ((c->flags & CONFORMANCE_CROWD) != 0 && protocol->byzantine)
		return false;
	return (c->flags & CONFORMANCE_SINGLE) != 0 || (flags & PROTOCOL_SINGLE) == 0;
}

bool
conformance_run(const struct conformance_run *run, struct sim_report *report)
{
	static const struct sim_script script = {NULL, on_message, on_event, on_end};
	struct sim_surroundings around = {
	    .delay_min_ns = 20 * US,
	    .delay_spread_ns = 60 * US,
	    .service_ns = 2 * US,
	    .horizon_ns = FAULT_NEVER / 2,
	    .client_nodes = CLIENTS,
	    .disk_ns = 50 * US,
	    .polls_back_off = true,
	    .bounded = true,
	};
	uint32_t flags = run->what->flags;
	bool grid = (flags & CONFORMANCE_GRID) != 0;
	if (grid && run->point > (uint64_t)OPTION_SETS * SLOW_SPEEDS) {
		*report = (struct sim_report){0};
		return false;
	}
	struct sim_config config;
	check(sim_config_make(&config, run->mode, 1));
	/* Crash-tolerant modes lack the options of set 1, and have five replicas instead. */
	if (grid && (run->point - 1) % OPTION_SETS == 1 && !config.protocol.byzantine)
		check(sim_config_make(&config, run->mode, 2));
	struct options *o = &config.options;
	o->clients = CLIENTS;
	o->batch = 1;
	o->window = INTERVAL;
	o->adaptive = true;
	o->mtu = LIMIT_MTU;
	o->app_memory_mib = 1;
	o->view_timeout_ns = TIMEOUT_NS;
	o->sequencers = o->sequencers > 0 ? 2 : 0;
	/* Each retry takes a slot there, so a tiny log or journal would never catch up. */
	bool retries = (flags & (CONFORMANCE_RETRIES | CONFORMANCE_CROWD)) != 0;
	around.journal_roomy = (grid || retries) && o->sequencers > 0;
	if ((flags & CONFORMANCE_SPEED) == 0 && !around.journal_roomy)
		o->checkpoint_interval = INTERVAL;
	if (o->mode->durable && ((flags & CONFORMANCE_DISK) != 0 || run->variant % 2 == 1))
		o->data = "disk";
	if (retries && o->sequencers > 0)
		o->checkpoint_interval = 8 * INTERVAL;
	if ((flags & CONFORMANCE_LARGE) != 0)
		large_configure(&config);
	if ((flags & CONFORMANCE_CROWD) != 0) {
		o->clients = CROWD;
		o->window = CROWD_WINDOW;
		o->checkpoint_interval = (o->sequencers > 0 ? 1 : 16) * CROWD_WINDOW;
	}
	if (grid)
		options_vary(&config, (run->point - 1) % OPTION_SETS);
	config.seed = run->seed;
	config.preset = PRESET_NONE;
	config.drawn = false;
	config.value_size_max = 64;
	config.steps_max = STEPS_MAX;
	config.audit_every = 16;
	config.timed = (flags & CONFORMANCE_TIMED) != 0;
	config.grace += run->grace;
	config.trace = run->trace;
	config.script = &script;
	config.around = &around;
	config.drive = drive;
	play = (struct play){.run = run};
	sim_run(&config, report);
	return grid || play.reached;
}
