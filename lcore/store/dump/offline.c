/* SPDX-License-Identifier: Apache-2.0 */
/* See offline.h. */
#include "lcore/store/dump/offline.h"

#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "engine/base/crc32c.h"
#include "engine/disk/journal_scan.h"
#include "engine/disk/snapshot_read.h"
#include "lcore/host/data_epoch.h"
#include "lcore/host/data_initial.h"
#include "lcore/host/disk.h"
#include "lcore/store/dump/offline_plan.h"
#include "lcore/store/dump/private.h"
#include "lcore/store/dump/replay.h"
#include "lcore/store/member/member.h"

enum { ENVELOPES = 4096, ENVELOPE_SIZE = 2048, FOLDER_SIZE = PATH_MAX + 32 };

/* Of one replica's folder. */
struct finding {
	bool too_late; /* its snapshot is past --until */
	uint32_t index;
	uint32_t replica;  /* its index in its epoch */
	uint64_t snapshot; /* positions */
	uint64_t replayed;
	uint64_t accepted;
	uint64_t operations;		 /* between the last two */
	uint64_t view;			 /* by which its log ranks */
	bool cut;			 /* the journal goes on after the limit */
	bool tail_damaged;		 /* a last block of the journal could not be read */
	char damage[ARCHIVE_ERROR_SIZE]; /* why the journal was of no use, or ended early */
	uint64_t gaps[LIMIT_INSTANCES];	 /* as in struct rank_log */
};

static struct {
	char root[PATH_MAX];
	char folder[FOLDER_SIZE];
	char error[ARCHIVE_ERROR_SIZE];
	struct offline_plan plan;
	uint32_t sums[RANK_SUMS]; /* of the folder that is being read: see struct rank_log */
	struct protocol_config protocol;
	struct replica_config config;
	struct replica replica;
	bool opened;
	uint64_t excluded;	    /* the first position that is not executed; 0: none */
	jmp_buf reached;	    /* leaves the replay there */
	uint64_t batch_first;	    /* the first position of the batch in execution */
	uint64_t time_us;	    /* the agreed time before the excluded position */
	struct executor_batch part; /* what that batch has before the excluded position */
	struct disk *disk;
	struct disk *epoch_disk; /* has the journal of an epoch after the first */
	struct crypto *crypto;
	uint16_t slot_clients[SESSION_SLOTS_MAX];
	uint32_t envelopes_used; /* of those that have never been handed out */
	uint32_t free_count;
	void *free[ENVELOPES];
} o;

static alignas(64) uint8_t envelopes[ENVELOPES][ENVELOPE_SIZE];

/* ---- A replica that nobody hears --------------------------------------------------- */

static uint32_t
refill(void *self, struct send *sends, uint32_t count)
{
	uint32_t i = 0;
	(void)self;
	for (; i < count && (o.free_count > 0 || o.envelopes_used < ENVELOPES); i++) {
		sends[i].owner =
		    o.free_count > 0 ? o.free[--o.free_count] : envelopes[o.envelopes_used++];
		sends[i].header = sends[i].owner;
		sends[i].capacity = o.plan.plan.envelope_size;
	}
	return i;
}

static void
transmit(void *self, struct send *sends, uint32_t count)
{
	(void)self;
	for (uint32_t i = 0; i < count; i++)
		o.free[o.free_count++] = sends[i].owner;
}

static void
batch_seen(void *context, const struct executor_batch *batch)
{
	const struct executor *e = &o.replica.executor;
	(void)context;
	dump_progress("replaying the journal, at position", batch->position, 0);
	o.sums[batch->position % RANK_SUMS] = replay_sum(o.plan.program.protocol, e, batch);
	bool first = batch->data <= e->cursor.at; /* The cursor begins behind the batch's time. */
	if (first)
		o.batch_first = batch->position;
	if (batch->position != o.excluded) {
		o.time_us = e->header->time_us;
		return;
	}
	o.part = (struct executor_batch){.position = batch->position - 1,
	    .data = e->cursor.at,
	    .valid = e->valid,
	    .size = first ? 0 : (uint32_t)(batch->data - e->cursor.at)};
	/* A protocol cannot be told to stop delivering, and nothing more is needed of it. */
	longjmp(o.reached, 1);
}

/* The fault is this thread's own, in the store, so formatting a line is safe enough. */
static void
crash_explain(int number)
{
	const struct executor *e = &o.replica.executor;
	char line[512];
	if (!o.opened || !e->running) {
		(void)raise(number);
		return;
	}
	uint64_t request = e->request_index - e->burst_count + e->burst_next;
	uint64_t position = RTE_MIN(o.batch_first + request, executor_position(e));
	int size = snprintf(line, sizeof(line),
	    "oskr: an operation at position %lu crashes the store: repeat this with --until %lu\n"
	    "oskr: it is in %.200s; if you have other directories, first try those alone\n",
	    position, position - 1, o.folder);
	(void)!write(STDERR_FILENO, line, (size_t)size);
	_exit(PROGRAM_BAD_START);
}

static void
crashes_catch(void)
{
	static const int numbers[] = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL};
	static uint8_t stack[64 << 10]; /* The crash may be a stack overflow. */
	const struct sigaction action = {
	    .sa_handler = crash_explain, .sa_flags = (int)(SA_RESETHAND | SA_ONSTACK)};
	(void)sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof(stack)}, NULL);
	for (size_t i = 0; i < RTE_DIM(numbers); i++)
		(void)sigaction(numbers[i], &action, NULL);
}

static void
checkpoint_seen(void *context, uint64_t position, const uint8_t *digest32)
{
	(void)context;
	(void)position;
	(void)digest32;
}

/* Replay verifies nothing, so any keys will do. */
static bool
crypto_start(void)
{
	static uint8_t keys[LIMIT_NODES + LIMIT_SEQUENCERS][CRYPTO_PUBLIC_SIZE];
	struct key_pair pair;
	struct crypto_config config = {
	    .cluster = o.protocol.cluster,
	    .replicas_count = o.protocol.replicas_count,
	    .clients_count = 1,
	    .sequencers_count = o.protocol.sequencers_count,
	    .self = o.protocol.self,
	    .slots_count = o.protocol.slots_count,
	    .slot_clients = o.slot_clients,
	    .public_keys = (const uint8_t(*)[CRYPTO_PUBLIC_SIZE])keys,
	    .signatures = CRYPTO_SIGNATURES_LIBRARY,
	};
	keys_generate_seeded(&pair, 1, 0);
	for (size_t i = 0; i < RTE_DIM(keys); i++)
		memcpy(keys[i], pair.public33, CRYPTO_PUBLIC_SIZE);
	memcpy(config.secret, pair.secret, sizeof(config.secret));
	o.crypto = crypto_real.open(&config, o.error);
	return o.crypto != NULL || dump_fail("%s", o.error);
}

static void
replica_end(void)
{
	if (o.opened)
		replica_close(&o.replica);
	if (o.crypto != NULL)
		crypto_real.close(o.crypto);
	disk_close(o.epoch_disk);
	o.epoch_disk = NULL;
	o.opened = false;
	o.crypto = NULL;
	o.envelopes_used = o.free_count = 0;
}

/* ---- One replica's folder ---------------------------------------------------------- */

/* Any whole block names the owner. */
static bool
owner_find(struct journal_owner *owner)
{
	static const char *const names[] = {"journal", "snapshot"};
	for (size_t i = 0; i < RTE_DIM(names); i++) {
		struct journal_scan scan;
		const struct journal_options options = {.disk = o.disk, .name = names[i]};
		struct snapshot_last last = {0};
		bool found = journal_scan_open(&scan, &options, o.error) &&
			     journal_scan_last(
				 &scan, JOURNAL_SNAPSHOT, snapshot_last_find, &last, o.error) &&
			     scan.last != NULL;
		if (found)
			*owner = journal_block_owner(&scan.last->header, o.plan.data.manifest.id);
		journal_scan_close(&scan);
		if (found)
			return true;
	}
	return dump_fail("%.300s has no readable journal or snapshot", o.folder);
}

static bool
snapshot_load(const struct journal_owner *owner)
{
	o.config = (struct replica_config){.executor = o.plan.plan.executor};
	o.config.executor.populate = o.config.executor.huge_pages = false;
	o.config.archive = (struct archive_config){.snapshots = {o.disk, *owner}, .error = o.error};
	(void)snprintf(o.error, sizeof(o.error), "not enough memory");
	if (!private_digester(&o.config.executor.digester))
		return false;
	o.opened = replica_open_resting(&o.replica, &o.config) == 0;
	return o.opened ||
	       dump_fail("%.200s/%s; use another replica's directory", o.folder, o.error);
}

/* False: the state may have been dropped with the journal, and f->damage says why. */
static bool
journal_replay_all(const struct journal_owner *owner, struct finding *f)
{
	static const struct executor_observer observer = {
	    .batch = batch_seen, .checkpoint = checkpoint_seen};
	const struct plan *plan = &o.plan.plan;
	struct replica_config *c = &o.config;
	c->shard = plan_shard(plan, o.plan.program.protocol, replica_bit(owner->replica));
	c->shard.protocol = &o.protocol;
	c->shard.crypto_ops = &crypto_real;
	c->shard.crypto = o.crypto;
	c->shard.io = (struct shard_io){.refill = refill, .transmit = transmit};
	const struct digester digester = c->executor.digester;
	c->executor = plan->executor;
	c->executor.digester = digester;
	c->executor.scope.cluster = owner->cluster;
	c->opening = o.plan.opening;
	c->executor.observer = &observer;
	c->archive = plan->archive;
	c->archive.disk = o.epoch_disk != NULL ? o.epoch_disk : o.disk;
	c->archive.owner = *owner;
	c->archive.error = o.error;
	return replay_journal(&o.replica, c, f->damage, &f->tail_damaged);
}

/* A member's journal is that of its snapshot's epoch. Sets f->damage if it has none. */
static bool
epoch_enter(struct journal_owner *owner, struct finding *f)
{
	uint64_t last = o.plan.agent->chain.head.configuration.epoch;
	uint64_t epoch = replica_epoch(&o.replica);
	if (o.replica.executor.epoch->number != epoch)
		return dump_fail(
		    "%.300s has not received the state yet: use another member's directory",
		    o.folder);
	if (!offline_plan_epoch(&o.plan, epoch, o.folder))
		return false;
	if (epoch < last)
		dump_note(
		    "WARNING: the cluster has reached epoch %lu, and this data is of epoch %lu",
		    last, epoch);
	if (o.plan.index == CONFIGURATION_NOBODY) {
		(void)snprintf(f->damage, sizeof(f->damage), "it is no member in epoch %lu", epoch);
		return true;
	}
	owner->cluster = o.plan.plan.protocol.cluster;
	owner->protocol = o.plan.plan.protocol.protocol;
	owner->replica = (uint16_t)o.plan.index;
	o.epoch_disk = epoch > 0 ? disk_open_read(o.plan.stage->folder, f->damage) : NULL;
	/* A folder that is merely locked has a sound journal, which the backup must not lack. */
	if (epoch > 0 && o.epoch_disk == NULL && access(o.plan.stage->folder, R_OK) == 0)
		return dump_fail("%s", f->damage);
	return true;
}

static bool
machines_plan(const struct journal_owner *owner)
{
	o.protocol = o.plan.plan.protocol;
	o.protocol.cluster = owner->cluster;
	o.protocol.self = owner->replica;
	if (owner->replica >= o.protocol.replicas_count || owner->protocol != o.protocol.protocol)
		return dump_fail("%.300s does not belong to the manifest beside it", o.folder);
	return crypto_start();
}

/* The executor has begun the batch with the excluded position: it gets the earlier part instead. */
static void
part_execute(struct finding *f)
{
	struct executor *e = &o.replica.executor;
	state_history_clear(&e->state);
	state_modify(&e->state, e->header, sizeof(*e->header));
	e->header->position = o.part.position - 1;
	e->header->time_us = o.time_us;
	e->observer = NULL;
	executor_begin(e, &o.part);
	while (executor_next(e, o.replica.results, SLICE_RESULTS_MAX) > 0)
		continue;
	f->replayed = f->replayed != 0 ? f->replayed : o.part.position;
	f->accepted = o.part.position;
	f->view = replay_view(&o.replica);
	f->cut = true;
	/* NeoBFT may adopt a view that has revoked its snapshot or its entries. */
	const struct protocol *protocol = o.plan.program.protocol;
	const struct shard *s = o.replica.shard;
	if (protocol->sequencer != NULL && protocol->fault_model == TOLERATES_BYZANTINE &&
	    replay_cut_is_unchecked(s->config.machine, s->machines[0], o.excluded)) {
		f->view = 0;
		(void)snprintf(f->damage, sizeof(f->damage),
		    "--until ends it before a later view confirms it, so earlier ones may be, too");
	}
}

static bool
state_rebuild(struct finding *f)
{
	struct journal_owner owner = {0};
	struct executor *e = &o.replica.executor;
	if (!owner_find(&owner) || !snapshot_load(&owner))
		return false;
	struct journal_owner journal = owner;
	f->snapshot = executor_position(e);
	o.time_us = e->header->time_us;
	f->too_late = o.excluded != 0 && f->snapshot >= o.excluded;
	if (f->too_late)
		return dump_fail("%.200s has a snapshot at position %lu, and nothing earlier: give "
				 "--until at least that, or use an older backup",
		    o.folder, f->snapshot);
	if ((o.plan.agent != NULL && !epoch_enter(&journal, f)) ||
	    (f->damage[0] == '\0' && !machines_plan(&journal)))
		return false;
	f->replica = journal.replica % LIMIT_REPLICAS;
	bool replayed = f->damage[0] == '\0' && journal_replay_all(&journal, f);
	if (!replayed) {
		replica_end();
		if (!snapshot_load(&owner))
			return false;
	}
	state_history_clear(&e->state);
	f->replayed = executor_position(e);
	if (replayed && f->damage[0] == '\0') {
		f->view = replay_view(&o.replica);
		f->operations =
		    replay_tail(&o.replica, o.plan.program.protocol, f->gaps, f->damage);
		/* Logs that are cut rank by an earlier view, and this one must not overrule them.
		 */
		if (o.excluded != 0 && f->damage[0] != '\0')
			f->view = 0;
	}
	f->accepted = executor_position(e);
	return f->accepted > 0 || e->epoch->number > 0 || f->damage[0] == '\0' ||
	       dump_fail(
		   "%.200s has no snapshot, and its journal is of no use: %s", o.folder, f->damage);
}

static bool
folder_read(uint32_t index, struct finding *f)
{
	replica_end();
	disk_close(o.disk);
	*f = (struct finding){.index = index};
	memset(o.sums, 0, sizeof(o.sums));
	(void)snprintf(o.folder, sizeof(o.folder), "%s/replica-%u", o.root, index);
	o.disk = disk_open_read(o.folder, o.error);
	if (o.disk == NULL)
		return dump_fail("%s", o.error);
	if (setjmp(o.reached) == 0)
		return state_rebuild(f);
	part_execute(f);
	return true;
}

/* ---- The directory ----------------------------------------------------------------- */

/* The readable folders of the highest tier so far. */
static struct {
	const char *first; /* the directory whose cluster counts */
	uint64_t cluster;
	uint64_t tier; /* the epoch, with the top bit set unless the replica has diverged */
	struct rank_cluster terms; /* of that epoch */
	struct rank_verdict verdict;
	bool disputed;	     /* replicas have disagreed about the state */
	replica_set intact;  /* the replicas that are neither damaged nor outdated */
	uint32_t read_count; /* of any tier */
	uint32_t count;
	const char *paths[LIMIT_REPLICAS];
	uint32_t indexes[LIMIT_REPLICAS];
	struct rank_log logs[LIMIT_REPLICAS];
} ranked;

/*
 * Warns if the replica disagrees with its peers. True: it is known to have diverged. Sets
 * `outdated` if it began with an empty or old directory, and has not rejoined since.
 */
static bool
divergence_tell(bool *outdated)
{
	struct roster_file runs = {0};
	(void)snprintf(runs.folder, sizeof(runs.folder), "%.4000s",
	    o.plan.stage != NULL ? o.plan.stage->folder : o.folder);
	bool recorded = roster_file_read(&runs) == 0;
	bool diverged = data_file_read(o.root, MEMBER_CONFLICT, &(uint8_t){0}, 1) >= 0 ||
			(recorded && (runs.record.flags & ROSTER_DIVERGED) != 0);
	bool disputed = recorded && runs.record.audit.disputed != 0;
	*outdated =
	    recorded && (runs.record.flags & (ROSTER_EMPTY | ROSTER_FORGETS | ROSTER_REFUTED)) != 0;
	ranked.disputed |= diverged || disputed;
	if (diverged)
		dump_note(
		    "WARNING: %s differs from the cluster's history, and ranks last. Keep "
		    "it: it may hold the only copy of acknowledged writes (`oskr diff --help`)",
		    o.folder);
	else if (disputed)
		dump_note("WARNING: a peer has disputed the state of %s at position %lu, and "
			  "either may be wrong: compare them (`oskr diff --help`)",
		    o.folder, runs.record.audit.disputed);
	return diverged;
}

/* Damage lowers a folder's rank, so it matters even if another one is taken. */
static void
damage_tell(const struct finding *f)
{
	if (f->damage[0] != '\0')
		dump_note("WARNING: %s: all writes after position %lu are missing: %s", o.folder,
		    f->accepted, f->damage);
	if (f->tail_damaged)
		dump_note(
		    "WARNING: %s: the journal's last block is damaged, and its writes are missing",
		    o.folder);
	if (f->damage[0] != '\0' || f->tail_damaged)
		dump_note(
		    "%s may have held later acknowledged writes than the backup has", o.folder);
}

static void
doubts_tell(const struct rank_verdict *v)
{
	if (v->left_out != 0)
		dump_note("WARNING: a quorum's batch at position %lu may be left out", v->left_out);
	for (uint32_t i = 0; i < ranked.count; i++) {
		if (set_has(v->doubts, i))
			dump_note("WARNING: replica-%u of %s may hold acknowledged writes that the "
				  "backup lacks: the logs differ or cannot be compared. Keep it "
				  "(`oskr diff --help`)",
			    ranked.indexes[i], ranked.paths[i]);
	}
}

/* Adds the folder that has just been read. */
static bool
ranked_add(const char *path, const struct finding *f)
{
	if (ranked.read_count++ == LIMIT_REPLICAS)
		return dump_fail("more than %d replicas: name each directory once", LIMIT_REPLICAS);
	if (o.plan.plan.protocol.replicas_count > 1)
		dump_note("rank: epoch %lu, view %lu, position %lu (executed to %lu); %s",
		    o.plan.opening.epoch, f->view, f->accepted, f->replayed, o.folder);
	damage_tell(f);
	bool outdated;
	uint64_t tier = (uint64_t)!divergence_tell(&outdated) << 63 | o.plan.opening.epoch;
	if (tier < ranked.tier)
		return true;
	if (tier > ranked.tier)
		ranked.intact = ranked.count = 0;
	if (f->damage[0] == '\0' && !f->tail_damaged && !outdated)
		ranked.intact |= replica_bit(f->replica);
	ranked.tier = tier;
	ranked.terms = replay_cluster(o.plan.program.protocol, &o.plan.plan.protocol);
	ranked.terms.excluded = o.excluded;
	struct rank_log *log = &ranked.logs[ranked.count];
	bool unknown = f->damage[0] != '\0' || !replay_views_rank(o.plan.program.protocol);
	*log = (struct rank_log){
	    f->snapshot, f->replayed, f->accepted, f->view, f->replica, {0}, unknown, {0}};
	memcpy(log->sums, o.sums, sizeof(o.sums));
	memcpy(log->gaps, f->gaps, sizeof(f->gaps));
	ranked.paths[ranked.count] = path;
	ranked.indexes[ranked.count++] = f->index;
	return true;
}

static void
finding_tell(const struct finding *f)
{
	const struct protocol *protocol = o.plan.program.protocol;
	dump_note("%s (%s, epoch %lu): snapshot at position %lu, journal to position %lu", o.folder,
	    protocol->name, o.plan.opening.epoch, f->snapshot, f->accepted);
	if (f->cut)
		dump_note("WARNING: all writes after position %lu are left out, as --until asks",
		    f->accepted);
	else if (o.excluded != 0)
		dump_note("--until leaves nothing out: the journal ends by then");
	if (o.plan.plan.protocol.replicas_count == 1)
		return;
	/* Members may have entered an epoch that none of these directories knows. */
	if (set_count(ranked.intact) < o.plan.plan.protocol.replicas_count || o.plan.agent != NULL)
		dump_note(
		    "may be missing: acknowledged writes that reached only other replicas' disks; "
		    "give --data for each surviving directory");
	uint32_t needed = o.plan.plan.protocol.replicas_count - o.plan.plan.protocol.faults;
	if ((o.plan.plan.protocol.lanes || (protocol->flags & PROTOCOL_DAG) != 0) &&
	    set_count(ranked.intact) < needed)
		dump_note(
		    "WARNING: where all replicas propose, one may lack the batches or the order "
		    "of the last acknowledged writes; only the directories of %u replicas "
		    "rule that out",
		    needed);
	if (ranked.terms.speculative)
		dump_note(
		    "may be unacknowledged, or in another order than clients saw: the last writes, "
		    "which %s accepts speculatively",
		    protocol->name);
	else if (f->operations > 0)
		dump_note(
		    "may be unacknowledged: the last %lu operations, which it had accepted but not "
		    "seen committed",
		    f->operations);
	if (protocol->fault_model == TOLERATES_BYZANTINE)
		dump_note("no other replica vouches for this data");
}

/* Sets the root and the plan. Returns the mask of the replicas to read, or 0. */
static replica_set
directory_open(const char *path)
{
	struct data *d = &o.plan.data;
	replica_set wanted = SET_FULL;
	replica_set present = 0;
	offline_close();
	memset(&o.plan, 0, sizeof(o.plan));
	if (realpath(path, o.root) == NULL)
		return dump_fail("--data %.300s: %s", path, strerror(errno));
	enum manifest_result result = manifest_read(&d->manifest, o.root, o.error);
	char *name = strrchr(o.root, '/');
	if (d->manifest.format == 0 && strncmp(name, "/replica-", strlen("/replica-")) == 0) {
		wanted =
		    replica_bit(strtoul(name + strlen("/replica-"), NULL, 10) % LIMIT_REPLICAS);
		*name = '\0';
		result = manifest_read(&d->manifest, o.root, o.error);
	}
	if (result != MANIFEST_READ)
		return dump_fail("%s", o.error);
	d->folder = o.root;
	for (uint32_t i = 0; i < LIMIT_REPLICAS; i++) {
		(void)snprintf(o.folder, sizeof(o.folder), "%s/replica-%u", o.root, i);
		present |= (replica_set)(access(o.folder, F_OK) == 0) << i;
	}
	if (d->manifest.format == 0 || (present & wanted) == 0)
		return dump_fail(
		    "--data %.300s is no data directory: name what a replica's --data named", path);
	return offline_plan_make(&o.plan) ? present & wanted : 0;
}

void
offline_limit(uint64_t position)
{
	o.excluded = position + 1;
}

/* Equal for the directories of one cluster. */
static uint64_t
cluster_identity(void)
{
	const struct manifest *m = &o.plan.data.manifest;
	if (manifest_text(m, "life") == NULL)
		return m->id;
	return manifest_number(m, "life") << 32 ^ manifest_number(m, "keys") ^
	       manifest_number(m, DATA_INITIAL);
}

/* Leaves its last folder open, with `last` as the finding. */
static bool
directory_rank(const char *path, struct finding *last)
{
	uint32_t before = ranked.read_count;
	last->too_late = false;
	replica_set present = directory_open(path);
	if (present == 0)
		return false;
	if (ranked.first != NULL && cluster_identity() != ranked.cluster)
		return dump_fail(
		    "--data %.200s and %.200s are of different clusters: leave one out",
		    ranked.first, path);
	if (ranked.first == NULL)
		ranked.first = path;
	ranked.cluster = cluster_identity();
	for (replica_set left = present; left != 0; left &= left - 1) {
		bool read = folder_read(set_first(left), last);
		if (read ? !ranked_add(path, last) : set_count(present) == 1)
			return false;
		if (!read)
			dump_note("WARNING: %s is left out, and may have held later acknowledged "
				  "writes: %s",
			    o.folder, dump_error());
	}
	return ranked.read_count > before ||
	       dump_fail("--data %.300s: no replica's folder is of use", path);
}

struct executor *
offline_open(const char *const *paths, uint32_t count)
{
	struct finding f = {0};
	char late[DUMP_ERROR_SIZE] = "";
	uint64_t late_epoch = 0;
	check(count > 0);
	crashes_catch();
	ranked.tier = ranked.count = ranked.read_count = 0;
	ranked.intact = 0;
	ranked.disputed = false;
	ranked.first = NULL;
	/* One that cannot be read may be the best, so only the operator may leave it out. */
	for (uint32_t i = 0; i < count; i++) {
		if (directory_rank(paths[i], &f))
			continue;
		if (!f.too_late)
			return NULL;
		if (o.replica.executor.epoch->number >= late_epoch) {
			late_epoch = o.replica.executor.epoch->number;
			(void)snprintf(late, sizeof(late), "%s", dump_error());
		}
	}
	/* Positions restart in each epoch, so --until does not concern an earlier one. */
	if (late[0] != '\0' && late_epoch >= (ranked.tier & INT64_MAX)) {
		(void)dump_fail("%s", late);
		return NULL;
	}
	ranked.verdict = rank_judge(ranked.logs, ranked.count, ranked.intact, &ranked.terms);
	uint32_t best = ranked.verdict.best;
	bool is_open = ranked.paths[best] == paths[count - 1] && ranked.indexes[best] == f.index;
	if (!is_open &&
	    (directory_open(ranked.paths[best]) == 0 || !folder_read(ranked.indexes[best], &f)))
		return NULL;
	if (ranked.read_count > 1)
		dump_note("takes %s, the most advanced of %u", o.folder, ranked.read_count);
	doubts_tell(&ranked.verdict);
	finding_tell(&f);
	return &o.replica.executor;
}

bool
offline_is_complete(void)
{
	return ranked.verdict.complete && !ranked.disputed;
}

const struct manifest *
offline_manifest(void)
{
	return &o.plan.data.manifest;
}

void
offline_close(void)
{
	replica_end();
	disk_close(o.disk);
	o.disk = NULL;
	offline_plan_free(&o.plan);
}
