/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Drives a simulated Raft cluster step by step. A script decides which messages pass and who may
 * stand for election, so it can rebuild a figure of the paper. The simulator's oracles judge the
 * run, and this rig adds Election Safety. Each entry holds one request. One thread.
 */
#ifndef OSKR_TESTS_RAFT_RIG_H
#define OSKR_TESTS_RAFT_RIG_H

#include "tests/support/scenario_rig.h"

#include "protocols/raft/replica.h"
#include "tests/sim/sim_modes.h"

#define TIMEOUT_NS (250 * MS)
#define ANYONE	   UINT64_MAX
/* Masks of message types. */
#define ONLY(type)  (1ull << (type))
#define EVERYTHING  UINT64_MAX
#define REPLICATION (ONLY(RAFT_APPEND_ENTRIES) | ONLY(RAFT_HEARTBEAT))

enum { WINDOW = 4, INTERVAL = 8, GROUP = 4, WAIT_TIMEOUTS = 20, TERMS_MAX = 64 };

enum script_flags {
	DISKS = 1 << 0,
	READS = 1 << 1,
	FIVE = 1 << 2,
	SIBLING = 1 << 3,
	PILLARS = 1 << 4
};

static struct play {
	void (*script)(void);
	struct sim *sim;
	uint64_t lost[SIM_NODES_MAX][SIM_NODES_MAX]; /* types, by sender and receiver */
	uint64_t candidates;			     /* replicas whose PRE-VOTE passes */
	uint64_t index_max;			     /* later entries are lost */
	uint64_t late_ns;			     /* delays the next message of `late_type` */
	uint64_t hermits;			     /* replicas whose instance 0 hears no peer */
	uint64_t strangers; /* client slots whose requests never reach replica 0 */
	uint8_t late_type;
	uint64_t leaders[TERMS_MAX]; /* masks, by term */
} play;

static struct raft *
raft(uint32_t replica)
{
	return node_machine(&play.sim->nodes[replica], 0);
}

/* The mask of client group 0 or 1. Each of its nodes has one operation at a time. */
static uint64_t
clients(uint32_t group)
{
	return (R(GROUP) - 1) << (play.sim->replicas_count + group * GROUP);
}

/* ---- The network and the hosts ------------------------------------------------------------- */

/* From now on exactly these types are lost between the two masks of nodes, in one direction. */
static void
lose(uint64_t from, uint64_t to, uint64_t types)
{
	for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
		for (uint32_t j = 0; j < SIM_NODES_MAX; j++) {
			if (set_has(from, i) && set_has(to, j))
				play.lost[i][j] = types;
		}
	}
}

static void
cut(uint64_t these, uint64_t those)
{
	lose(these, those, EVERYTHING);
	lose(those, these, EVERYTHING);
}

static void
join(uint64_t these, uint64_t those)
{
	lose(these, those, 0);
	lose(those, these, 0);
}

static void
delay_next(uint8_t type, uint64_t late_ns)
{
	play.late_type = type;
	play.late_ns = late_ns;
}

/* The fault lasts until end(). */
static uint32_t
begin(struct fault fault)
{
	fault.end_ns = FAULT_NEVER;
	uint32_t index = sim_fault_add(play.sim, &fault);
	faults_turn(play.sim);
	return index;
}

static void
end(uint32_t fault)
{
	sim_fault_end(play.sim, fault);
	faults_turn(play.sim);
}

static uint32_t
freeze(uint64_t nodes)
{
	return begin((struct fault){.kind = FAULT_PAUSE, .from = nodes});
}

/* ---- Time ---------------------------------------------------------------------------------- */

static void
elapse(uint64_t span_ns)
{
	uint64_t end_ns = play.sim->now_ns + span_ns;
	while (sim_event(play.sim, end_ns))
		;
	play.sim->now_ns = end_ns;
}

#define EXPECT(condition) ((condition) ? (void)0 : sim_fail(play.sim, "expected: %s", #condition))

#define AWAIT(condition)                                                                      \
	for (uint64_t end_ns_ = play.sim->now_ns + WAIT_TIMEOUTS * TIMEOUT_NS; !(condition);) \
		if (!sim_event(play.sim, end_ns_))                                            \
	sim_fail(play.sim, "awaited: %s", #condition)

/* `kind` is FAULT_POWER or FAULT_AMNESIA. */
static void
restart(uint32_t replica, enum fault_kind kind)
{
	uint32_t off = begin((struct fault){.kind = kind, .from = R(replica)});
	elapse(MS);
	end(off);
}

/* ---- Clients and elections ----------------------------------------------------------------- */

/* Idle clients of the group submit so many operations, one right after the other. */
static void
ask(uint32_t group, uint64_t count)
{
	for (uint64_t left = clients(group); count > 0; left &= left - 1) {
		EXPECT(left != 0);
		struct sim_node *node = &play.sim->nodes[__builtin_ctzll(left)];
		if (!client_quiet(node->client))
			continue;
		uint32_t others = freeze((clients(0) | clients(1)) & ~R(node->index));
		play.sim->operations++;
		node_wake(node);
		AWAIT(play.sim->oracle.asked == play.sim->operations);
		end(others);
		count--;
	}
}

static void
answers_await(uint64_t count)
{
	uint64_t answered = play.sim->oracle.answered + count;
	AWAIT(play.sim->oracle.answered >= answered);
}

/* So many operations, each after the answer to the one before. */
static void
serve(uint32_t group, uint64_t count)
{
	for (uint64_t i = 0; i < count; i++) {
		ask(group, 1);
		answers_await(1);
	}
}

/* All replicas have the same ten entries, committed and on disk. */
static void
warm_up(void)
{
	serve(0, 10);
	elapse(TIMEOUT_NS / 4);
}

static void
elect(uint32_t replica)
{
	uint64_t term = raft(replica)->me.view;
	play.candidates = R(replica);
	AWAIT(raft(replica)->role == RAFT_LEADER && raft(replica)->me.view > term);
	play.candidates = 0;
}

static void
step_down(uint32_t leader, uint16_t successor)
{
	raft_replica.step_down(raft(leader), successor);
}

/* ---- A run --------------------------------------------------------------------------------- */

static bool
on_message(void *self, struct sim *sim, struct sim_passage *passage)
{
	const struct message_header *h = (const void *)passage->packet->data;
	(void)self;
	if ((play.lost[passage->from][passage->to] & ONLY(h->type)) != 0)
		return false;
	if (h->instance == 0 && passage->from < sim->replicas_count &&
	    (play.hermits & R(passage->to)) != 0)
		return false;
	if (h->type == MESSAGE_REQUEST && passage->to == 0 && set_has(play.strangers, h->sender))
		return false;
	if (h->type == RAFT_PRE_VOTE)
		return (play.candidates & R(passage->from)) != 0;
	if (h->type == play.late_type) {
		passage->later_ns += play.late_ns;
		play.late_type = 0;
	}
	return h->type != RAFT_APPEND_ENTRIES || h->seq <= play.index_max;
}

static void
on_event(void *self, struct sim *sim)
{
	(void)self;
	for (uint32_t i = 0; play.sim != NULL && i < sim->replicas_count; i++) {
		if (sim->nodes[i].replica == NULL || raft(i)->role != RAFT_LEADER)
			continue;
		uint64_t *leaders = &play.leaders[raft(i)->me.view % TERMS_MAX];
		*leaders |= R(i);
		if (*leaders != R(i))
			sim_fail(sim, "election safety: a term has two leaders");
	}
}

static void
on_end(void *self, struct sim *sim)
{
	(void)self;
	(void)sim;
}

/* After the script everything heals, and the cluster must serve again. */
static void
drive(struct sim *sim)
{
	play.sim = sim;
	sim->operations = 0;
	play.script();
	join(ANYONE, ANYONE);
	play.candidates = ANYONE;
	play.hermits = 0;
	play.strangers = 0;
	play.index_max = UINT64_MAX;
	sim->around.horizon_ns = sim->now_ns;
	sim->operations += 2ull * INTERVAL;
	for (uint16_t i = 0; i < sim->clients_count; i++)
		node_wake(&sim->nodes[sim->replicas_count + i]);
}

static void
script_run(void (*script)(void), uint32_t flags, uint64_t seed, struct sim_report *report)
{
	static const struct sim_script hooks = {NULL, on_message, on_event, on_end};
	static const struct sim_surroundings around = {
	    .delay_min_ns = 20000,
	    .delay_spread_ns = 60000,
	    .service_ns = 2000,
	    .horizon_ns = FAULT_NEVER / 2,
	    .client_nodes = 2 * GROUP,
	    .disk_ns = 50000,
	    .polls_back_off = true,
	    .bounded = true,
	};
	const struct sim_settings settings = {INTERVAL, TIMEOUT_NS, .reads = (flags & READS) != 0};
	struct sim_config config;
	check(sim_config_make(&config, "raft", (flags & FIVE) != 0 ? 2 : 1));
	config.options.clients = 2 * GROUP;
	config.options.instances = (flags & SIBLING) != 0 ? 2 : 1;
	config.options.pillars = (flags & PILLARS) != 0 ? 2 : 0;
	config.options.batch = 1;
	config.options.window = WINDOW;
	config.options.app_memory_mib = 1;
	config.options.data = (flags & DISKS) != 0 ? "disk" : NULL;
	config.seed = seed;
	config.preset = PRESET_NONE;
	config.drawn = false;
	config.value_size_max = 64;
	config.trace = getenv("OSKR_SCENARIO") != NULL ? stdout : NULL;
	config.script = &hooks;
	config.settings = &settings;
	config.around = &around;
	config.drive = drive;
	play = (struct play){.script = script, .index_max = UINT64_MAX};
	sim_run(&config, report);
}

#endif
