/* SPDX-License-Identifier: Apache-2.0 */
/* A member's way from one epoch to another, and its disk. See epochs.h. One thread. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "epochs_inner.h"

enum {
	SNAPSHOTS_ID = 0x5a9,
	POLL_NS = 10000,
	POLLS_MAX = 1000,
	CUT_ONE_IN = 16, /* of the writes between two epochs */
	MIRROR_BURST = 32,
};

static const char journal_name[] = "journal";
static const char former_name[] = "formerj"; /* as long, and no journal's name */

uint16_t
host_index(const struct host *h, const struct epoch *e)
{
	uint16_t index = 0;
	while (index < SIM_DRAWN_REPLICAS_MAX && e->members[index] != h)
		index++;
	return index;
}

static struct sim_node *
node_of(const struct host *h, const struct epoch *e)
{
	uint16_t index = host_index(h, e);
	return index < SIM_DRAWN_REPLICAS_MAX ? &e->sim.nodes[index] : NULL;
}

static unsigned
id_of(const struct host *h)
{
	return (unsigned)(h - world.hosts);
}

static void
host_wait(struct host *h, uint64_t at_ns)
{
	h->due_ns = at_ns;
	world.hosts_due_ns = at_ns < world.hosts_due_ns ? at_ns : world.hosts_due_ns;
}

/* ---- Disks -------------------------------------------------------------------------- */

/* Only the journal in use has its proper name; another epoch's is renamed. NULL: removed. */
static void
journal_rename(struct disk_fake *d, const char *from, const char *to)
{
	for (uint32_t i = 0; d != NULL && i < d->files_count; i++) {
		struct disk_fake_file *f = &d->files[i];
		if (f->bytes == NULL || strncmp(f->name, from, strlen(from)) != 0)
			continue;
		if (to != NULL)
			memcpy(f->name, to, strlen(from));
		else
			disk_fake_remove(d, f->name);
	}
}

static struct snapshot_place
snapshots_place(struct disk_fake *d)
{
	return (struct snapshot_place){&d->disk, {.id = SNAPSHOTS_ID, .life = 1}};
}

static void
digest(void *context, const struct digest_job *jobs, uint32_t count)
{
	(void)context;
	const struct sim *sim = &epoch_newest()->sim;
	sim_crypto_ops(sim)->digest(sim_crypto(sim, 0), jobs, count);
}

/* Such a member starts without its snapshot, as `oskr start` does. Any other must find it whole. */
static bool
was_damaged(const struct host *h)
{
	return h->epoch != NULL && node_of(h, h->epoch)->damaged_ever;
}

/* With the options of whichever epoch is the newest. */
static void
resting_open(struct host *h)
{
	const struct sim *sim = &epoch_newest()->sim;
	char error[ARCHIVE_ERROR_SIZE] = "";
	struct replica_config config = {
	    .executor = sim->plan.executor,
	    .archive = {.create = h->disk == NULL, .peers = was_damaged(h), .error = error},
	};
	config.executor.digester = (struct digester){digest, NULL};
	config.executor.huge_pages = false;
	if (sim->options.data != NULL && h->disk == NULL) {
		const struct disk_fake_options disk = {
		    .seed = random_next(&world.random), .latency_ns = node_disk_ns(sim)};
		h->disk = malloc(sizeof(*h->disk));
		check(h->disk != NULL);
		disk_fake_open(h->disk, &disk);
		disk_fake_time(h->disk, world.now_ns);
	}
	if (h->disk != NULL)
		config.archive.snapshots = snapshots_place(h->disk);
	h->replica = calloc(1, sizeof(*h->replica));
	check(h->replica != NULL);
	if (replica_open_resting(h->replica, &config) != 0)
		sim_fail(world.root, "disk: member %u does not start: %s", id_of(h), error);
}

static void
resting_close(struct host *h)
{
	if (h->replica != NULL)
		replica_close(h->replica);
	free(h->replica);
	h->replica = NULL;
}

static void
host_retire(struct host *h)
{
	resting_close(h);
	if (h->disk != NULL)
		disk_fake_close(h->disk);
	free(h->disk);
	*h = (struct host){.phase = HOST_GONE, .due_ns = FAULT_NEVER};
}

/* ---- In an epoch ---------------------------------------------------------------------- */

/* A directory that was wiped, or a twin's: it commits to the epoch at once, without a state. */
static void
directory_begin(struct sim_node *node, struct replica_config *config)
{
	struct disk_fake *d = node->disk;
	uint64_t latency_ns = d->options.latency_ns;
	config->archive.restarted = config->shard.protocol->restarted;
	check(archive_journal_create(&config->archive));
	config->archive.create = false;
	replica_turn_stateless(node->replica, config->opening.epoch);
	d->options.latency_ns = 0;
	while (replica_save(node->replica) != 0)
		disk_fake_time(d, world.now_ns);
	d->options.latency_ns = latency_ns;
}

int
epoch_replica_open(struct sim_node *node, struct replica_config *given)
{
	struct sim *sim = node->sim;
	struct epoch *e = sim->epoch;
	struct host *h = node->index == node->identity ? e->members[node->index] : NULL;
	struct protocol_config protocol = *given->shard.protocol;
	struct replica_config config = *given;
	protocol.restarted &= sim->config->epochs.flaw != EPOCHS_WIPED_IS_FRESH;
	config.shard.protocol = &protocol;
	config.opening = e->opening;
	sim->observers[node->index] = epoch_observer(node);
	e->frozen &= ~(1ull << node->index);
	if (node->disk != NULL)
		config.archive.snapshots = snapshots_place(node->disk);
	if (h != NULL && h->replica != NULL) {
		free(node->replica);
		node->replica = h->replica;
		h->replica = NULL;
	} else if (replica_open_resting(node->replica, &config) != 0) {
		return -EIO;
	} else if (config.archive.create && e->opening.epoch > 0) {
		directory_begin(node, &config);
	}
	/* It refuses a disk that is in another epoch, as after a cut before the commit point. */
	int error = replica_resume(node->replica, &config);
	if (error != 0)
		replica_close(node->replica);
	return error;
}

void
epoch_replica_rest(struct sim_node *node)
{
	struct host *h = node->sim->epoch->members[node->index];
	world_count(EPOCHS_SKIPPED, node->replica->executor.statistics.skipped);
	node->replica->executor.statistics.skipped = 0;
	h->replica = node->replica;
	h->disk = node->disk;
	node->replica = NULL;
	node->disk = NULL;
	/* Closing a journal waits for a real disk's writes, the snapshot's too. */
	for (uint32_t i = 0; h->disk != NULL && i < h->disk->writes_count; i++)
		h->disk->writes[i].due_ns = 0;
	if (h->disk != NULL)
		disk_fake_time(h->disk, world.now_ns);
	replica_rest(h->replica, &(struct digester){digest, NULL});
}

static bool
lacks_state(const struct replica *r)
{
	return r->executor.state.transferring || r->opening_state != OPENING_HERE;
}

bool
epoch_is_fragile(const struct sim *sim)
{
	for (const struct sim_node *n = sim->nodes; n < sim->nodes + sim->replicas_count; n++) {
		if (n->absent || (sim->epoch->opening.epoch > 0 && lacks_state(n->replica)))
			return true;
	}
	return false;
}

/* A short power cut, beside those of the schedule. */
static void
node_unplug(struct sim_node *node)
{
	struct sim *sim = node->sim;
	uint64_t end_ns = world.now_ns + 1 + random_below(&world.random, sim->options.retry_ns);
	node->unplugged = true;
	node_down(node);
	node_wake(node);
	sim->fault_edge_ns = end_ns < sim->fault_edge_ns ? end_ns : sim->fault_edge_ns;
}

static void
host_enter(struct host *h, struct epoch *e)
{
	struct sim_node *node = node_of(h, e);
	int16_t twin = e->sim.twin_of[node->index];
	trace_note(&e->sim, "member %u is replica %u", id_of(h), node->index);
	node->disk = h->disk;
	h->disk = NULL;
	h->phase = HOST_RUNNING;
	h->epoch = e;
	h->due_ns = FAULT_NEVER;
	node_enter(node);
	if (twin >= 0 && e->sim.nodes[twin].absent)
		node_enter(&e->sim.nodes[twin]);
	if (e != epoch_newest())
		host_wait(h, epoch_news_ns(e));
	else if (node->disk != NULL && node->up && e->config.preset != PRESET_NONE &&
		 e->opening.epoch > 0 && world_chance(8))
		node_unplug(node);
}

/* ---- Mirrors ---------------------------------------------------------------------------- */

/* The state of a host that could answer a mirror now; NULL: it could not. */
static const struct replica *
lender_of(const struct host *h)
{
	if (h->phase != HOST_RUNNING)
		return h->replica;
	const struct sim_node *node = node_of(h, h->epoch);
	return node->up && !node->paused ? node->replica : NULL;
}

/* NULL: nobody lends the opening state now. */
static const struct state *
opening_find(const struct epoch *e)
{
	for (const struct host *h = world.hosts; h < world.hosts + world.hosts_count; h++) {
		const struct replica *r = lender_of(h);
		uint8_t root32[DIGEST_SIZE];
		if (r != NULL && state_root(&r->executor.state, 0, root32) &&
		    memcmp(root32, e->opening.root32, DIGEST_SIZE) == 0)
			return &r->executor.state;
	}
	return NULL;
}

/* Copies checkpoint `seq`; if not `whole`, only its first blocks. */
static void
mirror(struct state *to, const struct state *from, uint64_t seq, bool whole)
{
	struct state_block blocks[MIRROR_BURST];
	uint8_t root32[DIGEST_SIZE];
	uint64_t cursor = 0;
	check(state_root(from, seq, root32));
	state_transfer_begin(to, seq, root32);
	for (uint32_t round = 0; !state_transfer_done(to) && (whole || round < 4); round++) {
		uint32_t count = state_transfer_next(to, &cursor, blocks, MIRROR_BURST);
		for (const struct state_block *b = blocks; b < blocks + count; b++)
			check(state_transfer_install(to, b, state_block_at(from, seq, b)) ==
			      STATE_INSTALLED);
	}
	if (state_transfer_done(to))
		state_transfer_end(to);
}

/* A newcomer may have followed the old epoch, and stored what it got. */
static void
newcomer_open(struct host *h)
{
	const struct replica *r = lender_of(&world.hosts[random_below(&world.random, id_of(h))]);
	uint8_t root32[DIGEST_SIZE];
	resting_open(h);
	h->phase = HOST_STORING;
	if (r == NULL || !state_root(&r->executor.state, r->transfer.stable, root32))
		return;
	mirror(
	    &h->replica->executor.state, &r->executor.state, r->transfer.stable, !world_chance(4));
	replica_store(h->replica);
}

/* ---- Between epochs ----------------------------------------------------------------------- */

static bool
is_frozen_for(const struct replica *r, const struct epoch *e)
{
	struct epoch_reply end;
	return executor_stopped(&r->executor, &end) &&
	       memcmp(end.root32, e->opening.root32, DIGEST_SIZE) == 0;
}

static void
journal_make(struct host *h, struct epoch *e)
{
	struct sim_node *node = node_of(h, e);
	char error[ARCHIVE_ERROR_SIZE] = "";
	journal_rename(h->disk, journal_name, former_name);
	if (node == NULL || h->disk == NULL)
		return;
	node->disk = h->disk;
	struct archive_config archive = node_archive_config(node, error);
	node->disk = NULL;
	if (!archive_journal_create(&archive))
		sim_fail(world.root, "disk: member %u makes no journal: %s", id_of(h), error);
}

/* The host goes on in its epoch until it has the opening state, or can do without. */
static void
turn_try(struct host *h)
{
	struct epoch *e = epoch_newest();
	struct sim_node *node = h->phase == HOST_RUNNING ? node_of(h, h->epoch) : NULL;
	const struct replica *r = lender_of(h);
	bool chosen =
	    e->stop_ns == FAULT_NEVER && set_has(world.stranding.stateless, host_index(h, e));
	bool own = r != NULL && is_frozen_for(r, e) && !chosen;
	const struct state *lender = own || chosen ? NULL : opening_find(e);
	bool stateless = !own && e->started && (lender == NULL || world_chance(2));
	host_wait(h, world.now_ns + e->sim.options.view_timeout_ns);
	if (r == NULL || (!own && !stateless && lender == NULL))
		return;
	if (node != NULL)
		node_leave(node);
	journal_make(h, e);
	world_count(
	    EPOCHS_SLEPT, h->epoch != NULL ? e->opening.epoch - h->epoch->opening.epoch - 1 : 0);
	world_count(EPOCHS_STATELESS, stateless);
	world_count(EPOCHS_MIRRORED, !own && !stateless);
	trace_note(&e->sim, "member %u turns, %s", id_of(h),
	    own ? "by itself" : (stateless ? "without a state" : "after a mirror"));
	if (!own && !stateless && lender != &h->replica->executor.state)
		mirror(&h->replica->executor.state, lender, 0, true);
	if (stateless)
		replica_turn_stateless(h->replica, e->opening.epoch);
	else if (!replica_turn(h->replica, &e->opening))
		sim_fail(world.root, "opening: member %u does not reach the root of epoch %" PRIu64,
		    id_of(h), e->opening.epoch);
	h->phase = HOST_SAVING;
	h->target = e;
	h->writes = 0;
	host_wait(h, world.now_ns);
}

/* The host is committed to its target. */
static void
target_reach(struct host *h)
{
	struct epoch *e = h->target;
	uint32_t stored = 0;
	uint8_t root32[DIGEST_SIZE];
	if (state_root(&h->replica->executor.state, 0, root32))
		h->stored = e->opening.epoch + 1;
	for (uint16_t i = 0; i < e->sim.replicas_count; i++)
		stored += e->members[i]->stored == e->opening.epoch + 1;
	e->started |= stored >= quorum_of_kind(e->config.protocol.protocol->quorum,
				    e->sim.replicas_count, e->sim.options.faults);
	h->cut = false;
	h->phase = HOST_LEAVING;
	h->epoch = NULL;
	journal_rename(h->disk, former_name, NULL);
	if (node_of(h, e) != NULL)
		host_enter(h, e);
	else
		host_wait(h, world.now_ns);
}

static void
power_cut(struct host *h)
{
	bool saving = h->phase == HOST_SAVING;
	world_count(EPOCHS_CUTS, 1);
	trace_note(&epoch_newest()->sim, "member %u loses power at write %u", id_of(h), h->writes);
	h->cut = true;
	disk_fake_crash(h->disk);
	resting_close(h);
	resting_open(h);
	uint64_t found = replica_epoch(h->replica);
	if (saving && found == h->target->opening.epoch) {
		target_reach(h);
		return;
	}
	if (found != REPLICA_EPOCH_UNKNOWN &&
	    found != (h->epoch != NULL ? h->epoch->opening.epoch : 0))
		sim_fail(world.root, "commit point: member %u finds epoch %" PRIu64 " on its disk",
		    id_of(h), found);
	journal_rename(h->disk, journal_name, NULL);
	journal_rename(h->disk, former_name, journal_name);
	h->phase = HOST_WAITING;
	host_wait(h, world.now_ns);
	if (h->epoch == NULL)
		return;
	world_count(EPOCHS_RETURNS, 1);
	host_enter(h, h->epoch);
}

/* True: all is on disk. Otherwise the host has its next step. */
static bool
save(struct host *h)
{
	const struct sim_config *config = world.root->config;
	struct disk_fake *d = h->disk;
	if (d == NULL)
		return replica_save(h->replica) == 0;
	disk_fake_time(d, world.now_ns);
	uint32_t before = d->writes_count;
	int result = replica_save(h->replica);
	check(result == 0 || result == -EINPROGRESS);
	for (uint32_t i = before; result != 0 && i < d->writes_count; i++) {
		h->writes++;
		bool drawn = config->preset != PRESET_NONE && world_chance(CUT_ONE_IN);
		if (config->epochs.cut_at != 0 ? h->writes == config->epochs.cut_at && !h->cut
					       : drawn) {
			power_cut(h);
			return false;
		}
	}
	/* The former journal's last writes end before its files go. */
	if (result == 0 && d->writes_count == 0)
		return true;
	if (d->writes_count == 0 && ++h->polls > POLLS_MAX)
		sim_fail(world.root, "liveness: member %u does not finish its snapshot", id_of(h));
	host_wait(h, d->writes_count > 0 ? disk_fake_deadline(d) : world.now_ns + POLL_NS);
	return false;
}

/* A host that is no member any more stays until the epoch after its last has started. */
static bool
is_dismissed(const struct host *h)
{
	if (host_index(h, epoch_newest()) < SIM_DRAWN_REPLICAS_MAX)
		return false;
	const struct epoch *before = world.epochs[world.epochs_count - 2];
	return epoch_newest()->started || host_index(h, before) == SIM_DRAWN_REPLICAS_MAX;
}

static void
host_step(struct host *h)
{
	if (h->phase != HOST_SAVING && is_dismissed(h)) {
		if (h->phase == HOST_RUNNING)
			node_leave(node_of(h, h->epoch));
		host_retire(h);
		return;
	}
	if (h->phase == HOST_NEW)
		newcomer_open(h);
	if (h->phase == HOST_STORING && save(h))
		h->phase = HOST_WAITING;
	if (h->phase == HOST_WAITING || h->phase == HOST_RUNNING)
		turn_try(h);
	else if (h->phase == HOST_SAVING && save(h))
		target_reach(h);
	else if (h->phase == HOST_LEAVING)
		host_wait(h, world.now_ns + h->target->sim.options.view_timeout_ns);
}

void
hosts_run(void)
{
	world.hosts_due_ns = FAULT_NEVER;
	for (struct host *h = world.hosts; h < world.hosts + world.hosts_count; h++) {
		if (h->due_ns <= world.now_ns)
			host_step(h);
		host_wait(h, h->due_ns);
	}
}

void
hosts_choose(struct epoch *e)
{
	const struct epoch *before =
	    e->opening.epoch > 0 ? world.epochs[e->opening.epoch - 1] : NULL;
	bool all_new = before == NULL || world_chance(6);
	uint16_t count = 0;
	for (uint16_t i = 0; !all_new && i < before->sim.replicas_count; i++) {
		if (count < e->sim.replicas_count && !world_chance(5))
			e->members[count++] = before->members[i];
	}
	while (count < e->sim.replicas_count) {
		e->members[count] = &world.hosts[world.hosts_count++];
		e->members[count++]->due_ns = FAULT_NEVER;
	}
	e->started = before == NULL;
	for (struct host *h = world.hosts; h < world.hosts + world.hosts_count; h++) {
		if (before == NULL)
			host_enter(h, e);
		else if (h->phase != HOST_GONE && h->due_ns == FAULT_NEVER)
			host_wait(h, epoch_news_ns(before));
	}
}

void
hosts_close(void)
{
	for (struct host *h = world.hosts; h < world.hosts + world.hosts_count; h++)
		host_retire(h);
}
