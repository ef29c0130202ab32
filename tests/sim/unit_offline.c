/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Migrations and offline backups lose nothing silently. At many instants of a run, the disks are
 * read as a power cut would leave them, and the product chooses among all logs and among each n -
 * f. OSKR_MODE, OSKR_SEED and OSKR_SEEDS select other runs, and OSKR_TRACE traces them.
 */
#include "tests/support/unit.h"

#include <errno.h>
#include <malloc.h>

#include "crypto/usig.h"
#include "lcore/store/dump/replay.h"
#include "protocols/neobft/replica.h"
#include "protocols/registry.h"
#include "tests/sim/sim_modes.h"
#include "tests/sim/swarm.h"

enum {
	LINKS = 64, /* exceeds the number of clients, and so that of unacknowledged operations */
	MS = 1000000,
	SEEDS = 11,
	CUTS_MAX = 80, /* of a run */
	BURST = 6,
	ENVELOPES = 4096,
	REFUSED_PERCENT_MAX = 5,       /* of the cuts with all n logs, over all modes */
	REFUSED_MODE_PERCENT_MAX = 20, /* in one mode: collisions leave rival logs */
};

/* The reply to an operation. Its hash covers the clients and times of all operations so far. */
struct link {
	uint32_t count;
	uint32_t hash;
};

/* The replicated state. All operations are empty, so their bytes tell no logs apart. */
struct chain {
	struct link last;
	struct link links[LINKS];
};

struct chain_app {
	struct state *state;
	struct chain *chain;
	uint64_t time_us;
	uint16_t client;
};

struct reading {
	uint64_t version; /* of the disk */
	bool intact;
	bool torn; /* a torn last write may look like a flipped bit */
	struct chain chain;
	struct rank_log log;
};

static struct {
	struct link acknowledged; /* the latest in the order */
	struct random random;
	uint64_t operations; /* this and the next three: as of the previous event */
	uint64_t answered;
	uint64_t written;
	uint64_t views;
	uint64_t calm; /* writes since a replica's log has entered a view */
	uint32_t cuts;
	struct reading readings[SIM_DRAWN_REPLICAS_MAX];
} run;

/* Of a mode. Index 0 is for all n logs, and index 1 for n - f. */
static struct {
	uint32_t judged;
	uint32_t refused;
} tally[2];

static struct replica reader;
static typeof(replay_tail) *tail_read = replay_tail;

/* ---- The application --------------------------------------------------------------- */

static uint64_t
chain_size(const struct app_options *options)
{
	(void)options;
	return STATE_PAGE_SIZE;
}

static int
chain_open(void *self, const struct app_options *options, struct state *state)
{
	*(struct chain_app *)self = (struct chain_app){
	    .state = state, .chain = state_reserve(state, chain_size(options), STATE_PAGE_SIZE)};
	return 0;
}

static void
chain_time_set(void *self, uint64_t time_us)
{
	((struct chain_app *)self)->time_us = time_us;
}

static void
chain_caller_set(void *self, uint16_t slot, bool ordered)
{
	check(ordered);
	((struct chain_app *)self)->client = slot;
}

static uint32_t
chain_execute(void *self, const uint8_t *op, uint32_t size, uint8_t *reply, uint32_t capacity)
{
	const struct chain_app *a = self;
	struct link *last = &a->chain->last;
	(void)op, (void)size, (void)capacity;
	state_modify(a->state, a->chain, sizeof(*a->chain));
	last->hash = (uint32_t)random_mix(random_mix(last->hash + a->time_us) + a->client + 1);
	last->count++;
	a->chain->links[last->count % LINKS] = *last;
	memcpy(reply, last, sizeof(*last));
	return sizeof(*last);
}

static enum workload_verdict
reply_take(struct workload *w, uint32_t slot, const uint8_t *result, uint32_t size)
{
	struct link link;
	(void)w, (void)slot;
	check(size == sizeof(link));
	memcpy(&link, result, size);
	if (link.count > run.acknowledged.count)
		run.acknowledged = link;
	return WORKLOAD_RIGHT;
}

/* The linker puts these two between the simulator and the engine. */
typeof(plan_make) __real_plan_make, __wrap_plan_make;
typeof(workload_open) __real_workload_open, __wrap_workload_open;

void
__wrap_plan_make(struct plan *plan, const struct plan_input *input)
{
	static const struct app app = {"chain", sizeof(struct chain_app), chain_size, chain_open,
	    .execute = chain_execute, .time_set = chain_time_set, .caller_set = chain_caller_set};
	__real_plan_make(plan, input);
	plan->executor.app = &app;
}

struct workload *
__wrap_workload_open(const struct workload_config *config, char *error)
{
	struct workload *w = __real_workload_open(config, error);
	w->judge = reply_take;
	w->result_size_max = sizeof(struct link);
	return w;
}

/* ---- Reading a disk ---------------------------------------------------------------- */

/* Nobody reads what the reader sends, so envelopes go round. */
static uint32_t
refill(void *self, struct send *sends, uint32_t count)
{
	static alignas(64) uint8_t envelopes[ENVELOPES][(LIMIT_MTU + 63) & ~63];
	static uint32_t next;
	for (uint32_t i = 0; i < count; i++) {
		sends[i].header = sends[i].owner = envelopes[next++ % ENVELOPES];
		sends[i].capacity = ((struct sim *)self)->plan.envelope_size;
	}
	return count;
}

static void
transmit(void *self, struct send *sends, uint32_t count)
{
	(void)self, (void)sends, (void)count;
}

static void
batch_seen(void *context, const struct executor_batch *batch)
{
	const struct sim_node *node = context;
	run.readings[node->index].log.sums[batch->position % RANK_SUMS] =
	    replay_sum(node->sim->config->protocol.protocol, &reader.executor, batch);
}

static void
checkpoint_seen(void *context, uint64_t position, const uint8_t *digest32)
{
	(void)context, (void)position, (void)digest32;
}

static int
make_refuse(void *self, const char *name, uint64_t size, bool filled)
{
	(void)self, (void)name, (void)size, (void)filled;
	return -EROFS;
}

/* As state_rebuild() in lcore/store/dump/offline.c. The running replica notices nothing. */
static void
replica_read(struct sim_node node, struct reading *r)
{
	struct sim *sim = node.sim;
	const struct protocol *p = sim->config->protocol.protocol;
	const struct executor_observer observer = {&node, batch_seen, checkpoint_seen, NULL};
	const struct usig counter = *crypto_usig(node.crypto);
	char error[ARCHIVE_ERROR_SIZE] = "";
	char damage[ARCHIVE_ERROR_SIZE] = "";
	node.pillars_count = 0;
	struct protocol_config protocol = sim->plan.protocol;
	protocol.self = node.index;
	struct replica_config c = {.shard = plan_shard(&sim->plan, p, replica_bit(node.index)),
	    .executor = sim->plan.executor,
	    .archive = node_archive_config(&node, error)};
	c.shard.protocol = &protocol;
	c.shard.crypto_ops = sim_crypto_ops(sim);
	c.shard.crypto = node.crypto;
	c.shard.io = (struct shard_io){.self = sim, .refill = refill, .transmit = transmit};
	c.executor.digester = node.replica->executor.state.digester;
	c.executor.observer = &observer;
	c.executor.populate = c.executor.huge_pages = false;
	check(replica_open_resting(&reader, &c) == 0);
	r->log.snapshot = executor_position(&reader.executor);
	if (!replay_journal(&reader, &c, damage, &r->torn))
		sim_fail(sim, "offline: the journal of r%u is of no use: %s", node.index, damage);
	state_history_clear(&reader.executor.state);
	r->log.replayed = executor_position(&reader.executor);
	if (damage[0] == '\0') {
		r->log.view = replay_view(&reader);
		(void)tail_read(&reader, p, r->log.gaps, damage);
	}
	r->log.accepted = executor_position(&reader.executor);
	r->log.view_unknown = damage[0] != '\0' || !replay_views_rank(p);
	r->intact = damage[0] == '\0' && !r->torn;
	r->chain = *((const struct chain_app *)(void *)reader.executor.app_self)->chain;
	replica_close(&reader);
	*crypto_usig(node.crypto) = counter;
}

static void *
copy_of(const void *bytes, size_t size)
{
	void *copy = malloc(size);
	check(copy != NULL);
	return memcpy(copy, bytes, size);
}

/* Changes whenever a write ends or is lost. */
static uint64_t
disk_version(const struct disk_fake *disk)
{
	return random_mix(disk->written) + disk_fake_deadline(disk);
}

/* Keeps, loses or tears each unfinished write, reads the disk, and restores it. */
static void
disk_read(struct sim_node node, struct reading *r)
{
	const struct disk_fake *live = node.disk;
	struct disk_fake cut = *live;
	void *saved[DISK_FAKE_WRITES_MAX];
	cut.disk.self = node.disk = &cut;
	cut.disk.make = make_refuse;
	cut.disk.write = NULL;
	cut.disk.put = NULL;
	for (uint32_t i = 0; i < live->writes_count; i++) {
		struct disk_fake_write *w = &cut.writes[i];
		const struct disk_place *at = &w->write.place;
		saved[i] = copy_of(live->files[at->file].bytes + at->offset, at->size);
		w->write.bytes = w->bytes = copy_of(w->bytes, at->size);
	}
	disk_fake_crash(&cut);
	*r = (struct reading){.version = disk_version(live), .log.replica = node.index};
	replica_read(node, r);
	for (uint32_t i = 0; i < live->writes_count; i++) {
		const struct disk_place *at = &live->writes[i].write.place;
		memcpy(live->files[at->file].bytes + at->offset, saved[i], at->size);
		free(saved[i]);
	}
}

/* ---- Judging ----------------------------------------------------------------------- */

static bool
is_whole(const struct reading *r)
{
	return r->chain.links[run.acknowledged.count % LINKS].hash == run.acknowledged.hash;
}

static void
logs_print(replica_set given)
{
	for (; given != 0; given &= given - 1) {
		const struct reading *r = &run.readings[set_first(given)];
		printf("\n\tr%u: view %lu, snapshot %lu, replayed %lu, accepted %lu, %u "
		       "operations%s%s",
		    r->log.replica, r->log.view, r->log.snapshot, r->log.replayed, r->log.accepted,
		    r->chain.last.count, r->intact ? "" : ", damaged",
		    is_whole(r) ? ", whole" : "");
	}
}

static void
logs_judge(struct sim *sim, replica_set given)
{
	static struct rank_log logs[SIM_DRAWN_REPLICAS_MAX];
	const struct rank_cluster cluster =
	    replay_cluster(sim->config->protocol.protocol, &sim->plan.protocol);
	replica_set intact = 0;
	bool faultless = sim->config->preset == PRESET_NONE;
	uint32_t count = 0;
	for (uint32_t k = 0; k < sim->replicas_count; k++) {
		uint32_t i = (k + run.cuts) % sim->replicas_count; /* The order breaks ties. */
		if (set_has(given, i))
			logs[count++] = run.readings[i].log;
		faultless &= !run.readings[i].torn;
		intact |= run.readings[i].intact ? given & replica_bit(i) : 0;
	}
	const struct rank_verdict v = rank_judge(logs, count, intact, &cluster);
	bool all = count == sim->replicas_count;
	bool warns = set_count(intact) < sim->replicas_count || v.doubts != 0 || v.left_out != 0;
	/* Under load, a quorum may hold a batch only behind gaps in other instances. */
	bool hidden = v.left_out != 0 && sim->oracle.answered < sim->oracle.asked;
	const char *failure = NULL;
	tally[!all].judged++;
	tally[!all].refused += !v.complete;
	if (!is_whole(&run.readings[logs[v.best].replica]) && (v.complete || !warns))
		failure = v.complete ? "a migration loses some" : "a backup loses some silently";
	else if (all && !v.complete && faultless && !hidden)
		failure = "a migration refuses";
	if (failure == NULL)
		return;
	logs_print(given);
	sim_fail(sim,
	    "offline: %u operations are acknowledged, r%u is chosen, and %s (%u instances)",
	    run.acknowledged.count, logs[v.best].replica, failure, cluster.instances_count);
}

static void
power_cut(void *self, struct sim *sim)
{
	uint32_t n = sim->replicas_count;
	(void)self;
	for (uint32_t i = 0; i < n; i++) {
		if (run.cuts == 0 || run.readings[i].version != disk_version(sim->nodes[i].disk))
			disk_read(sim->nodes[i], &run.readings[i]);
	}
	run.cuts++;
	for (replica_set given = 1; given <= set_below(n); given++) {
		if (set_count(given) == n || set_count(given) == n - sim->plan.protocol.faults)
			logs_judge(sim, given);
	}
}

/* Half of the swarms get bursts of requests, flapping links and uneven disks on top. */
static bool
is_rough(const struct sim *sim)
{
	return sim->config->preset == PRESET_SWARM && sim->config->seed % 4 >= 2;
}

static bool
message_pass(void *self, struct sim *sim, struct sim_passage *passage)
{
	struct disk_fake *disk = sim->nodes[passage->from].disk;
	(void)self;
	if (!is_rough(sim))
		return true;
	if (sim->operations != run.operations)
		run.operations = sim->operations += BURST;
	if (disk != NULL && sim->nodes[passage->from].disk_ns == 0)
		disk->options.latency_ns = node_disk_ns(sim) * PICK(&run.random, 1, 1, 1, 16);
	uint64_t link = (passage->from + 1ULL) * SIM_NODES_MAX + passage->to;
	return sim->nodes[passage->from].client != NULL || sim->nodes[passage->to].client != NULL ||
	       sim_draw(sim, link, sim->now_ns / MS) % 6 != 0;
}

/* Cuts follow answers, and the first writes of a view. They thin out as a run goes on. */
static void
event_follow(void *self, struct sim *sim)
{
	uint64_t written = 0;
	uint64_t views = sim->oracle.views_failed;
	for (const struct sim_node *n = sim->nodes; n < sim->nodes + sim->replicas_count; n++) {
		written += n->disk->written;
		for (uint32_t i = 0; !sim->config->protocol.known->rotates &&
				     n->machine->log_view != NULL && i < sim->options.instances;
		     i++)
			views += n->machine->log_view(node_machine(n, i));
	}
	bool answered = run.acknowledged.count != run.answered;
	bool wrote = written != run.written && run.answered > 0;
	run.calm = views != run.views ? 0 : run.calm + wrote;
	run.answered = run.acknowledged.count;
	run.written = written;
	run.views = views;
	bool fresh = views > 0 && run.calm <= 2ULL * sim->replicas_count;
	uint64_t odds = fresh ? 2 : answered ? 2 + run.cuts / 4 : 256;
	if ((answered || wrote) && random_below(&run.random, odds) == 0)
		power_cut(self, sim);
	/* Other tests judge how a cluster heals. */
	if (sim->config->preset == PRESET_SWARM &&
	    (run.cuts == CUTS_MAX || sim->around.horizon_ns < FAULT_NEVER / 2))
		longjmp(sim->escape, 1);
}

static uint64_t
setting(const char *name, uint64_t otherwise)
{
	const char *text = getenv(name);
	return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

static void
seed_run(const struct protocol *p, enum preset preset, uint64_t seed)
{
	static const struct sim_script script = {NULL, message_pass, event_follow, power_cut};
	/* Swarms replace these two. Behind a sequencer, reordering and drops count as faults. */
	const struct sim_settings settings = {
	    .checkpoint_interval = 8, .view_timeout_ns = 1000ULL * MS};
	const struct sim_surroundings around = {.delay_min_ns = MS / 50,
	    .delay_spread_ns = p->sequencer != NULL ? 0 : MS / 10,
	    .fifo = true,
	    .service_ns = 2000,
	    .horizon_ns = MS,
	    .client_nodes = 2,
	    .disk_ns = MS / 10,
	    .journal_roomy = p->sequencer != NULL};
	struct sim_config config;
	struct sim_report report;
	CU_ASSERT_FATAL(
	    sim_config_make(&config, p->name, seed % 5 == 0 && p->replicas_per_fault <= 3 ? 2 : 1));
	config.options.lanes = p->traits.lanes_type != 0 && seed % 3 == 0;
	config.options.instances = config.protocol.instances && seed % 3 == 2 ? 2 + seed % 2 : 1;
	config.options.data = "disk";
	config.protocol.amnesia = false;
	config.workload = SIM_NULL;
	config.operations = 30;
	config.preset = preset;
	config.seed = seed;
	config.settings = &settings;
	config.around = &around;
	config.script = &script;
	config.trace = setting("OSKR_TRACE", 0) != 0 ? stdout : NULL;
	memset(&run, 0, sizeof(run));
	random_init(&run.random, seed, 0);
	sim_run(&config, &report);
	if (report.failed)
		printf("\n    OSKR_MODE=%s OSKR_SEED=%lu: %s", p->name, seed, report.violation);
	CU_ASSERT_FALSE(report.failed);
}

static void
modes_run(enum preset preset, uint64_t seeds)
{
	mallopt(M_TRIM_THRESHOLD, 1 << 30); /* saves page faults */
	uint32_t judged = 0;
	uint32_t refused = 0;
	const char *only = getenv("OSKR_MODE");
	for (uint32_t i = 0; registry_at(i) != NULL; i++) {
		const struct protocol *p = registry_at(i);
		if ((p->flags & PROTOCOL_DURABLE) == 0 ||
		    (only != NULL && strcmp(only, p->name) != 0))
			continue;
		memset(tally, 0, sizeof(tally));
		for (uint64_t k = 0; k < seeds; k++)
			seed_run(p, preset, setting("OSKR_SEED", 1) + k);
		printf("\n    %-20s refused: %u of %u with n logs, %u of %u with n - f ", p->name,
		    tally[0].refused, tally[0].judged, tally[1].refused, tally[1].judged);
		CU_ASSERT(100 * tally[0].refused < REFUSED_MODE_PERCENT_MAX * tally[0].judged);
		judged += tally[0].judged;
		refused += tally[0].refused;
	}
	CU_ASSERT(judged > 0 && (only != NULL || 100 * refused <= REFUSED_PERCENT_MAX * judged));
}

static void
without_faults(void)
{
	modes_run(PRESET_NONE, 3);
}

static void
under_faults(void)
{
	modes_run(PRESET_SWARM, setting("OSKR_SEEDS", SEEDS));
}

static uint32_t splices[2]; /* old entries that end before the beginning, and that reach it */

/* As if NeoBFT's view had begun from a view that this replica has missed. */
static uint64_t
spliced_tail_read(struct replica *r, const struct protocol *p, uint64_t *gaps, char *damage)
{
	struct start *start = &((struct neobft *)r->shard->machines[0])->start;
	bool crosses = executor_position(&r->executor) < start->seq;
	start->state32[0] ^= 1;
	uint64_t operations = replay_tail(r, p, gaps, damage);
	uint64_t end = executor_position(&r->executor);
	CU_ASSERT(!crosses || (damage[0] != '\0' && end <= start->seq));
	splices[end >= start->seq] += crosses;
	return operations;
}

static void
histories_are_not_spliced(void)
{
	struct sim_config config;
	CU_ASSERT_FATAL(sim_config_make(&config, "neobft", 1));
	tail_read = spliced_tail_read;
	for (uint64_t seed = 29; seed < 200 && (splices[0] == 0 || splices[1] == 0); seed++)
		seed_run(config.protocol.protocol, PRESET_SWARM, seed);
	tail_read = replay_tail;
	CU_ASSERT(splices[0] > 0 && splices[1] > 0);
}

static const struct unit_story stories[] = {
    {"without faults, all n logs suffice", without_faults},
    {"under faults, nothing acknowledged is lost silently", under_faults},
    {"a log that does not lead to its view's state is damaged", histories_are_not_spliced},
};

UNIT_MAIN("offline", stories)
