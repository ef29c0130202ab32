/* SPDX-License-Identifier: Apache-2.0 */
/* See data.h. */
#include "lcore/host/data.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/apps/app_file.h"
#include "engine/disk/archive_size.h"
#include "lcore/host/data_initial.h"
#include "lcore/host/data_interval.h"
#include "lcore/host/data_orphans.h"
#include "lcore/host/disk.h"

enum { FOLDER_MODE = 0700 };

/* What is laid out in memory, and so on disk, by an option's value. */
struct term {
	const char *name;   /* as in the file */
	const char *option; /* or what else decides it */
	const char *text;   /* NULL: it is the number */
	uint64_t number;
};

static void
default_take(struct options *options, enum option_id option, uint32_t *field, uint64_t recorded)
{
	if (recorded == 0 || options_given(options, option))
		return;
	*field = (uint32_t)recorded;
	options->given |= (option_mask)1 << option;
}

/* The recorded size is the store's first, which lays out its state. A larger one is a limit. */
static void
growth_take(struct options *options, const struct manifest *m, uint64_t first)
{
	const char *app = manifest_text(m, "app");
	uint64_t wanted = options_given(options, OPTION_APP_MEMORY)
			      ? options->app_memory_mib
			      : manifest_number(m, "grown-memory");
	bool store = options->listen != NULL || options->serve != NULL ||
		     options->workload == WORKLOAD_STORE;
	if (!store || app == NULL || strcmp(app, "kv") != 0 || first == 0 || wanted <= first ||
	    wanted > LIMIT_APP_MEMORY_MIB)
		return;
	options->grown_memory_mib = (uint32_t)wanted;
	options->app_memory_mib = (uint32_t)first;
}

/* What is wrong with the manifest is reported by data_fits(). */
void
data_defaults(struct options *options)
{
	char error[DATA_ERROR_SIZE];
	struct manifest m;
	if (options->data == NULL || manifest_read(&m, options->data, error) != MANIFEST_READ)
		return;
	options->data_old = m.format == 1;
	uint64_t memory = manifest_number(&m, "app-memory");
	uint64_t interval = manifest_number(&m, "checkpoint-interval");
	const struct app_initial *initial = NULL;
	if (m.format == 0 && data_initial_read(options->data, &m, &initial, error) &&
	    initial != NULL)
		memory = initial->app_memory_mib;
	growth_take(options, &m, memory);
	if (memory <= LIMIT_APP_MEMORY_MIB)
		default_take(options, OPTION_APP_MEMORY, &options->app_memory_mib, memory);
	if (interval <= LIMIT_CHECKPOINT_INTERVAL)
		default_take(
		    options, OPTION_CHECKPOINT_INTERVAL, &options->checkpoint_interval, interval);
}

bool
data_open(struct data *d, const char *folder, char *error)
{
	*d = (struct data){.folder = folder, .file = -1};
	if (strlen(folder) >= DATA_PATH_SIZE - JOURNAL_NAME_SIZE)
		return data_fail(error, "--data: the folder's name is too long");
	if (mkdir(folder, FOLDER_MODE) != 0 && errno != EEXIST)
		return data_fail(error, "--data %.160s: %s: name a folder in one that exists",
		    folder, strerror(errno));
	d->file = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (d->file < 0)
		return data_fail(error, "--data %.160s: %s", folder, strerror(errno));
	if (flock(d->file, LOCK_EX | LOCK_NB) == 0)
		return true;
	data_close(d);
	return data_fail(error,
	    "--data %.160s: another process uses it: end that first, or name another folder",
	    folder);
}

void
data_close(struct data *d)
{
	if (d->file >= 0)
		close(d->file);
	d->file = -1;
}

/* Of a file or folder, relative to DIR. A parent that may not be read is synced with all else. */
static bool
name_sync(const struct data *d, const char *name, char *error)
{
	int file = openat(d->file, name, O_RDONLY | O_CLOEXEC);
	bool done =
	    (file >= 0 && fsync(file) == 0) || (strcmp(name, "..") == 0 && syncfs(d->file) == 0);
	int number = errno;
	if (file >= 0)
		close(file);
	return done ||
	       data_fail(error, "--data %.160s/%.20s: %s", d->folder, name, strerror(number));
}

/*
 * Replicas that may lie refuse a batch above their limit, even one from a peer's journal. So the
 * manifest has the highest limit so far. A store's batch-size does not tell it.
 */
static bool
batch_count_is_recorded(const struct options *options)
{
	return !options_mode_honest(options->mode) && !options_mode_single(options->mode);
}

static bool
batch_count_grows(const struct data *d, const struct options *options, const struct plan *plan)
{
	return batch_count_is_recorded(options) &&
	       plan->protocol.batch_count_max > manifest_number(&d->manifest, "batch-count");
}

/* In the order of the file; those of a process of its own come last. Returns how many. */
static uint32_t
terms_fill(struct term *terms, const struct data *d, const struct options *options,
    const struct plan *plan)
{
	const struct protocol_config *p = &plan->protocol;
	const struct data_member *member = &d->member;
	bool apart = member->life != 0;
	const struct term common[] = {
	    {"mode", "--mode", options->mode->name, 0},
	    {"replicas", apart ? "cluster file" : "--replicas", NULL, p->replicas_count},
	    {"faults", apart ? "cluster file" : "--faults", NULL, p->faults},
	    {"instances", apart ? "cluster file" : "--instances", NULL, p->instances_count},
	    {"clients", apart ? "--slots and client nodes" : "--clients", NULL, plan->slots_total},
	    {"clients-per-node",
		apart			   ? "--slots"
		: options_service(options) ? "--front-ends"
					   : "--cores",
		NULL, plan->slots_per_node},
	    {"app", "--app and --pack", plan->executor.app->name, 0},
	    {"app-memory", "--app-memory", NULL, options->app_memory_mib},
	    {"seed", "--seed", NULL, options->seed},
	    {"operation-size", "--workload and --pack", NULL, plan->stored_request_size},
	    {"result-size", "--workload and --pack", NULL, p->result_size_max},
	    {"batch-size", "--batch and --batch-mib", NULL, plan->stored_batch_size},
	    /* Format 1 has none of the following. */
	    {"checkpoint-interval", "--checkpoint-interval and --batch-mib", NULL,
		p->checkpoint_interval},
	    {"app-version", "version of --app", NULL, app_file_module()->version},
	    {"state-size", "--app and sizes", NULL, executor_region_size(&plan->executor)},
	    {"protocol", "release", NULL, p->protocol},
	};
	const struct term own[] = {
	    {"life", "--life", NULL, member->life},
	    {"keys", "cluster file and keys", NULL, member->cluster - member->life},
	    {"replica", "--index", NULL, member->replica},
	};
	/* By the views' numbers replicas know whose proof a request has. */
	const struct term sequencers = {
	    "sequencers", apart ? "cluster file" : "--sequencers", NULL, options->sequencers};
	const struct term batch_count = {"batch-count",
	    options->mode->sequenced ? "--stamp-batch" : "--batch", NULL, p->batch_count_max};
	enum { COMMON = sizeof(common) / sizeof(common[0]), OWN = sizeof(own) / sizeof(own[0]) };
	static_assert(
	    COMMON + OWN + 5 + PROTOCOL_SETTINGS_MAX <= MANIFEST_TERMS_MAX, "all of them");
	memcpy(terms, common, sizeof(common));
	memcpy(terms + COMMON, own, sizeof(own));
	uint32_t count = apart ? COMMON + OWN : COMMON;
	if (options->mode->sequencer_keyed)
		terms[count++] = sequencers;
	if (batch_count_is_recorded(options))
		terms[count++] = batch_count;
	if (options->grown_memory_mib != 0)
		terms[count++] =
		    (struct term){"grown-memory", "--app-memory", NULL, options->grown_memory_mib};
	if (p->lanes)
		terms[count++] = (struct term){"lanes", "--lanes", NULL, 1};
	if (app_file_initial() != NULL)
		terms[count++] = (struct term){DATA_INITIAL, "file", NULL, app_file_initial()->sum};
	/* Replay under other settings could decide another order. */
	for (uint32_t i = 0; options->mode->protocol != NULL && i < PROTOCOL_SETTINGS_MAX; i++) {
		const char *name = options->mode->protocol->settings[i].name;
		if (name != NULL)
			terms[count++] = (struct term){name, "--set", NULL, p->settings[i]};
	}
	return count;
}

/* Before the other terms, since a new version may change the sizes too. */
static bool
version_fits(const struct data *d, char *error)
{
	const struct oskr_app *app = app_file_module();
	const char *name = manifest_text(&d->manifest, "app");
	const char *was = manifest_text(&d->manifest, "app-version");
	if (app->name == NULL || name == NULL || was == NULL || strcmp(name, app->name) != 0 ||
	    manifest_number(&d->manifest, "app-version") == app->version)
		return true;
	return data_fail(error,
	    "--data %.80s: it was written with \"app-version %.24s\", not \"app-version %u\": "
	    "give the same version of --app, or run oskr migrate",
	    d->folder, was, app->version);
}

bool
data_app_fits(const struct data *d, const struct plan *plan, char *error)
{
	const struct app_initial *initial;
	if (!data_initial_read(d->folder, &d->manifest, &initial, error))
		return false;
	return app_file_initial_set(initial, &plan->executor.app_options) ||
	       data_fail(error,
		   "--data %.80s: its state is for version %u of %s, with %lu bytes of memory: "
		   "give "
		   "that --app, and leave out --app-memory",
		   d->folder, initial->version, initial->name, initial->memory_size);
}

enum { NUMBER_TEXT_SIZE = 16 };

/* What an older manifest implies for a setting that its release did not have; else NULL. */
static const char *
setting_implied(const struct data *d, const struct options *options, const char *name,
    char text[NUMBER_TEXT_SIZE])
{
	const struct protocol *protocol = options->mode->protocol;
	if (protocol == NULL || manifest_text(&d->manifest, "mode") == NULL)
		return NULL;
	for (uint32_t i = 0; i < PROTOCOL_SETTINGS_MAX; i++) {
		const struct protocol_setting *s = &protocol->settings[i];
		if (protocol->settings_since[i] == 0 || strcmp(s->name, name) != 0)
			continue;
		(void)snprintf(text, NUMBER_TEXT_SIZE, "%u", s->initial);
		return text;
	}
	return NULL;
}

/* Any other term that the manifest lacks is taken from this start. */
static bool
terms_compare(
    const struct data *d, const struct options *options, const struct plan *plan, char *error)
{
	struct term terms[MANIFEST_TERMS_MAX];
	struct manifest now = {0};
	uint32_t count = terms_fill(terms, d, options, plan);
	bool apart = manifest_text(&d->manifest, "life") != NULL;
	if (manifest_text(&d->manifest, "mode") != NULL && apart != (d->member.life != 0))
		return data_fail(error,
		    "--data %.160s: it was written with %s: start that, or name another folder",
		    d->folder, apart ? "oskr-replica" : "oskr-cluster");
	for (uint32_t i = 0; i < count; i++) {
		const char *name = terms[i].name;
		const char *was = manifest_text(&d->manifest, name);
		char implied[NUMBER_TEXT_SIZE];
		was = was != NULL ? was : setting_implied(d, options, name, implied);
		manifest_add(&now, name, terms[i].text, terms[i].number);
		if (strcmp(name, "batch-count") == 0 && batch_count_grows(d, options, plan))
			continue;
		if (was != NULL && strcmp(name, "grown-memory") != 0 &&
		    strcmp(was, now.terms[i].value) != 0)
			return data_fail(error,
			    "--data %.80s: it was written with \"%s %.24s\", not \"%s %.24s\": "
			    "give the same %s, or another folder",
			    d->folder, name, was, name, now.terms[i].value, terms[i].option);
	}
	bool lanes = manifest_text(&d->manifest, "lanes") != NULL;
	if (manifest_text(&d->manifest, "mode") != NULL && lanes != plan->protocol.lanes)
		return data_fail(error,
		    "--data %.160s: it was written %s --lanes: do the same, or name another folder",
		    d->folder, lanes ? "with" : "without");
	return true;
}

static bool
growth_fits(
    const struct data *d, const struct options *options, const struct plan *plan, char *error)
{
	struct executor_options grown = plan->executor;
	uint64_t before = manifest_number(&d->manifest, "grown-memory");
	uint64_t now =
	    options->grown_memory_mib != 0 ? options->grown_memory_mib : options->app_memory_mib;
	uint64_t least = before != 0 ? before : manifest_number(&d->manifest, "app-memory");
	if (grown.size_max != 0 && now < least)
		return data_fail(error,
		    "--data %.120s: its store has %lu MiB, and cannot shrink: give the same "
		    "--app-memory or more, or leave it out",
		    d->folder, least);
	grown.app_options.memory_size = now << 20;
	return options->grown_memory_mib <= before ||
	       executor_region_size(&grown) <= state_host_size() ||
	       data_fail(error,
		   "--app-memory %lu: with its index that exceeds this host's %lu MiB: give less",
		   now, state_host_size() >> 20);
}

static bool
is_same_folder(const struct data *d, const char *path)
{
	struct stat own;
	struct stat other;
	return path != NULL && fstat(d->file, &own) == 0 && stat(path, &other) == 0 &&
	       own.st_dev == other.st_dev && own.st_ino == other.st_ino;
}

/* Has a start of this format recorded its options? */
static bool
is_current(const struct data *d)
{
	return manifest_text(&d->manifest, "checkpoint-interval") != NULL;
}

/* The format limits a journal's size. Half of it must hold the restatement of a full log. */
bool
data_journal_suffices(const struct plan *plan, char *error)
{
	const struct protocol_config *p = &plan->protocol;
	uint64_t batch = p->batch_size_max + PLAN_WRITES_PER_BATCH * DISK_UNIT;
	uint64_t need =
	    batch * 2 * PLAN_LOG_INTERVALS * p->checkpoint_interval * p->instances_count;
	uint64_t size = plan->archive.journal_size - plan_feeds_share(&plan->archive);
	return need <= size || data_fail(error,
				   "these options need a journal of %lu MiB, and the limit "
				   "is %lu MiB: give "
				   "a --checkpoint-interval of at most %lu, or use %s",
				   need >> 20, size >> 20, size * p->checkpoint_interval / need,
				   plan->pillars_count > 0 ? "--pillars 0" : "fewer instances");
}

/*
 * Does any replica have the last snapshot file that a region of this size gets, and none beyond?
 * Files grow with the store, so a snapshot's `pages` count instead, unless they are 0.
 */
static bool
snapshots_match(const struct data *d, const struct plan *plan, uint64_t region_size, uint64_t pages)
{
	if (pages != 0)
		return pages == (region_size + STATE_PAGE_SIZE - 1) / STATE_PAGE_SIZE;
	const struct journal_shape shape = snapshots_shape(region_size);
	for (uint32_t i = 0; i < plan->protocol.replicas_count; i++) {
		char name[2][2 * JOURNAL_NAME_SIZE];
		struct stat status;
		for (uint32_t k = 0; k < 2; k++)
			(void)snprintf(name[k], sizeof(name[k]), "replica-%u/snapshot-%04u", i,
			    shape.segments_count - 1 + k);
		if (fstatat(d->file, name[0], &status, 0) == 0 &&
		    (uint64_t)status.st_size == shape.segment_size &&
		    faccessat(d->file, name[1], F_OK, 0) != 0)
			return true;
	}
	return false;
}

/*
 * A recovered manifest has no sizes, and with another --app-memory the journal would replay to
 * different data. The snapshot files tell the size even while they are empty.
 */
static bool
memory_fits(const struct data *d, const struct plan *plan, char *error)
{
	uint64_t region_size = executor_region_size(&plan->executor);
	if (manifest_text(&d->manifest, "app-memory") != NULL ||
	    snapshots_match(d, plan, region_size, 0))
		return true;
	uint64_t pages = data_snapshot_pages(d, plan);
	if (snapshots_match(d, plan, region_size, pages))
		return true;
	struct executor_options other = plan->executor;
	for (uint64_t mib = 1; mib <= LIMIT_APP_MEMORY_MIB; mib++) {
		other.app_options.memory_size = mib << 20;
		if (snapshots_match(d, plan, executor_region_size(&other), pages))
			return data_fail(error,
			    "--data %.100s: its snapshot files were made for another size: give "
			    "--app-memory %lu and the other former options",
			    d->folder, mib);
	}
	return data_fail(error,
	    "--data %.100s: its snapshot files do not fit these options: give the former "
	    "--app-memory and --clients, or restore the manifest from a backup",
	    d->folder);
}

bool
data_fits(struct data *d, const struct options *options, const struct plan *plan, char *error)
{
	struct manifest *m = &d->manifest;
	if (is_same_folder(d, options->serve))
		return data_fail(error,
		    "--serve and --data both name %.160s: give each its own folder", d->folder);
	if (manifest_read(m, d->folder, error) != MANIFEST_READ || !version_fits(d, error) ||
	    !data_app_fits(d, plan, error))
		return false;
	d->made = m->format == 0;
	if (!d->made)
		return growth_fits(d, options, plan, error) &&
		       terms_compare(d, options, plan, error) &&
		       manifest_keys_exist(m, d->folder, error) && memory_fits(d, plan, error) &&
		       (is_current(d) || data_interval_fits(d, options, plan, error)) &&
		       orphans_of_upgrade_absent(m, d->folder, error);
	if (getrandom(&m->id, sizeof(m->id), 0) != sizeof(m->id))
		return data_fail(error, "the system gives no random bytes");
	return data_journal_suffices(plan, error) && orphans_remove(d->folder, error);
}

/* The names are synced at every start: the one before may have been killed just short of that. */
bool
data_ready(struct data *d, const struct options *options, const struct plan *plan, char *error)
{
	struct term terms[MANIFEST_TERMS_MAX];
	if (!name_sync(d, ".", error))
		return false;
	uint32_t format = d->has_epochs ? MANIFEST_FORMAT_EPOCHS : MANIFEST_FORMAT;
	if (is_current(d) && d->manifest.format == format && !batch_count_grows(d, options, plan) &&
	    options->grown_memory_mib == manifest_number(&d->manifest, "grown-memory"))
		return true;
	uint32_t count = terms_fill(terms, d, options, plan);
	manifest_init(&d->manifest, d->manifest.id);
	d->manifest.format = format;
	for (uint32_t i = 0; i < count; i++)
		manifest_add(&d->manifest, terms[i].name, terms[i].text, terms[i].number);
	d->made = false;
	return name_sync(d, "..", error) && manifest_write(&d->manifest, d->folder, error);
}

bool
data_adopt(struct data *d, const struct options *options, const struct plan *plan,
    uint32_t first_mib, char *error)
{
	struct options adopted = *options;
	struct plan laid = *plan;
	adopted.app_memory_mib = first_mib;
	if (adopted.grown_memory_mib == 0)
		adopted.grown_memory_mib = options->app_memory_mib;
	laid.executor.app_options.memory_size = (uint64_t)first_mib << 20;
	manifest_init(&d->manifest, d->manifest.id);
	return data_ready(d, &adopted, &laid, error);
}

bool
data_prepare(const struct data *d, uint16_t replica, struct archive *archive, char *error)
{
	char why[ARCHIVE_ERROR_SIZE];
	check(is_current(d));
	return archive_prepare(archive, why) ||
	       data_fail(error, "--data %.100s/replica-%u/%.120s", d->folder, replica, why);
}

/* Release 0.2.0 did not sync keys: a power cut left them empty. */
static bool
key_provide(const struct data *d, uint32_t node, struct key_pair *pair, char *error)
{
	char path[DATA_PATH_SIZE];
	char said[KEYS_ERROR_SIZE];
	struct stat status;
	(void)snprintf(path, sizeof(path), "%s/node-%u.pem", d->folder, node);
	if (stat(path, &status) == 0 ? status.st_size > 0 : errno != ENOENT) {
		if (keys_load_secret(path, pair, said) != 0)
			return data_fail(error, "--data: %.200s", said);
		return is_current(d) || name_sync(d, path + strlen(d->folder) + 1, error);
	}
	if (keys_generate(pair) != 0)
		return data_fail(error, "the system gives no random bytes for keys");
	return keys_save_secret(path, pair, said) == 0 || data_fail(error, "--data: %.200s", said);
}

bool
data_keys(struct data *d, struct key_pair *pairs, uint32_t count, char *error)
{
	for (uint32_t i = 0; i < count; i++) {
		if (!key_provide(d, i, &pairs[i], error))
			return false;
	}
	return true;
}

/* The folder of a replica, which is there then. data_ready() syncs its name. */
static bool
replica_folder(const struct data *d, uint16_t replica, char path[DATA_PATH_SIZE], char *error)
{
	(void)snprintf(path, DATA_PATH_SIZE, "%s/replica-%u", d->folder, replica);
	if (mkdir(path, FOLDER_MODE) == 0 || errno == EEXIST)
		return true;
	return data_fail(error, "--data %.160s: %s", path, strerror(errno));
}

struct disk *
data_disk(struct data *d, const struct plan *plan, uint16_t replica, struct archive_config *archive,
    char *error)
{
	char path[DATA_PATH_SIZE];
	if (!replica_folder(d, replica, path, error))
		return NULL;
	struct disk *disk = disk_open(path, error);
	*archive = plan->archive;
	archive->disk = disk;
	archive->owner = (struct journal_owner){
	    .id = d->manifest.id,
	    .cluster = plan->protocol.cluster,
	    .life = d->member.life != 0 ? d->member.life : 1,
	    .replica = replica,
	    .protocol = plan->protocol.protocol,
	};
	archive->create = d->made;
	archive->error = d->why;
	return disk;
}
