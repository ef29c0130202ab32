/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Creating and upgrading a data directory, with a crash before each system call that changes it.
 * The linker routes those calls through this file. A killed process loses no cached write, so the
 * calls' order is also held to what a power cut demands: a file is synced before it is renamed, and
 * everything is synced before the manifest appears and before the first record is durable.
 */
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <sched.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/api/batch.h"
#include "lcore/host/data_interval.h"
#include "lcore/host/disk.h"
#include "protocols/neobft/neobft.h"
#include "protocols/neobft/replica.h"
#include "protocols/registry.h"
#include "tests/support/toy_digest.h"
#include "tests/support/unit.h"

enum { CRASHED = 42, UNSYNCED_MAX = 64, NAME_SIZE = 128, RECORDS = 3 };

static char top[NAME_SIZE / 2];
static char folder[NAME_SIZE];
static char error[DATA_ERROR_SIZE];
static thread_local uint64_t calls; /* so the disk's threads never crash */
static thread_local uint64_t crash_at;
static ino_t unsynced[UNSYNCED_MAX];
static uint32_t unsynced_count;

static void
crash_point(void)
{
	if (++calls == crash_at)
		_exit(CRASHED);
}

static ino_t
inode_of(int at, const char *name)
{
	struct stat status;
	check(fstatat(at, name, &status, AT_EMPTY_PATH) == 0);
	return status.st_ino;
}

static ino_t
parent_of(int at, const char *name)
{
	char copy[DATA_PATH_SIZE];
	(void)snprintf(copy, sizeof(copy), "%s", name);
	return inode_of(at, dirname(copy));
}

/* True: it was among them. */
static bool
unsynced_remove(ino_t inode)
{
	for (uint32_t i = 0; i < unsynced_count; i++) {
		if (unsynced[i] == inode) {
			unsynced[i] = unsynced[--unsynced_count];
			return true;
		}
	}
	return false;
}

static void
unsynced_add(ino_t inode)
{
	(void)unsynced_remove(inode);
	check(unsynced_count < UNSYNCED_MAX);
	unsynced[unsynced_count++] = inode;
}

#define WRAPS(name) __asm__("__wrap_" #name) __attribute__((used))
ssize_t on_write(int file, const void *bytes, size_t size) WRAPS(write);
ssize_t on_pwrite(int file, const void *bytes, size_t size, off_t at) WRAPS(pwrite64);
int on_ftruncate(int file, off_t size) WRAPS(ftruncate64);
int on_fsync(int file) WRAPS(fsync);
int on_renameat(int from_at, const char *from, int to_at, const char *to) WRAPS(renameat);
int on_rename(const char *from, const char *to) WRAPS(rename);
int on_unlinkat(int at, const char *name, int flags) WRAPS(unlinkat);
int on_mkdir(const char *name, mode_t mode) WRAPS(mkdir);

ssize_t
on_write(int file, const void *bytes, size_t size)
{
	crash_point();
	unsynced_add(inode_of(file, ""));
	return syscall(SYS_write, file, bytes, size);
}

ssize_t
on_pwrite(int file, const void *bytes, size_t size, off_t at)
{
	crash_point();
	check((fcntl(file, F_GETFL) & O_DSYNC) != 0);
	return syscall(SYS_pwrite64, file, bytes, size, at);
}

int
on_ftruncate(int file, off_t size)
{
	crash_point();
	unsynced_add(inode_of(file, ""));
	return (int)syscall(SYS_ftruncate, file, size);
}

int
on_fsync(int file)
{
	crash_point();
	(void)unsynced_remove(inode_of(file, ""));
	return 0;
}

int
on_renameat(int from_at, const char *from, int to_at, const char *to)
{
	crash_point();
	check(!unsynced_remove(inode_of(from_at, from)));
	if (strcmp(to, "cluster") == 0)
		check(unsynced_count == 0);
	unsynced_add(parent_of(to_at, to));
	return renameat2(from_at, from, to_at, to, 0);
}

int
on_rename(const char *from, const char *to)
{
	return on_renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int
on_unlinkat(int at, const char *name, int flags)
{
	crash_point();
	unsynced_add(parent_of(at, name));
	return (int)syscall(SYS_unlinkat, at, name, flags);
}

int
on_mkdir(const char *name, mode_t mode)
{
	crash_point();
	int result = mkdirat(AT_FDCWD, name, mode);
	if (result == 0)
		unsynced_add(parent_of(AT_FDCWD, name));
	return result;
}

/* ---- A replica's life --------------------------------------------------- */

struct life {
	uint32_t size;	/* scales its files */
	uint64_t found; /* records that must be there */
	uint64_t appends;
	uint64_t crash_at; /* 0: never */
};

static void
must(bool done, const char *why)
{
	if (done)
		return;
	(void)fprintf(stderr, "%s\n", why);
	_exit(EXIT_FAILURE);
}

/* However fast the disk is, the caller makes no call that could hang. */
static void
records_append(struct journal *j, const struct disk *disk, uint64_t count)
{
	uint64_t before = calls;
	uint64_t goal = journal_last(j) + count;
	while (journal_durable(j) < goal) {
		if (journal_last(j) == journal_durable(j))
			(void)journal_append(j, JOURNAL_KEPT, NULL, 0);
		journal_push(j);
		disk->wake(disk->self);
		sched_yield();
	}
	check(calls == before);
}

static void
life_run(const struct life *life)
{
	static const struct options_mode mode = {.name = "unreplicated"};
	const struct options options = {.mode = &mode, .app_memory_mib = life->size};
	const struct plan plan = {
	    .protocol = {.replicas_count = 1, .instances_count = 1, .checkpoint_interval = 2},
	    .executor = {.app = app_find("null"), .sessions = {.slots_count = 1}},
	    .archive = {.journal_size = life->size << 19, .block_size = 100, .blocks_count = 2},
	};
	const struct state_options sizes = {.size = 100ull * life->size * STATE_PAGE_SIZE,
	    .undo_count = 8,
	    .marks_max = 2,
	    .digester = {.burst = toy_digest_burst}};
	struct data d;
	struct key_pair pair;
	struct state state;
	struct archive_config config;
	struct archive archive;
	check(state_open(&state, &sizes) == 0);
	must(data_open(&d, folder, error) && data_fits(&d, &options, &plan, error) &&
		 data_keys(&d, &pair, 1, error) && data_disk(&d, &plan, 0, &config, error) != NULL,
	    error);
	must(archive_open(&archive, &config, &state, &(struct shard_io){0}), d.why);
	must(data_ready(&d, &options, &plan, error) && data_prepare(&d, 0, &archive, error), error);
	check(unsynced_count == 0);
	check(journal_last(archive.journal) == life->found);
	records_append(archive.journal, config.disk, life->appends);
}

/* True: it reached its crash point. */
static bool
live(struct life life)
{
	int status = 0;
	pid_t child = fork();
	if (child == 0) {
		calls = unsynced_count = 0;
		crash_at = life.crash_at;
		life_run(&life);
		_exit(EXIT_SUCCESS);
	}
	CU_ASSERT_FATAL(waitpid(child, &status, 0) == child && WIFEXITED(status));
	CU_ASSERT_FATAL(WEXITSTATUS(status) == EXIT_SUCCESS || WEXITSTATUS(status) == CRASHED);
	return WEXITSTATUS(status) == CRASHED;
}

static int
entry_remove(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
	(void)status, (void)kind, (void)walk;
	return remove(path);
}

static void
tree_remove(const char *path)
{
	(void)nftw(path, entry_remove, 8, FTW_DEPTH | FTW_PHYS);
}

static const char *
path_of(const char *name)
{
	static char path[2 * NAME_SIZE];
	(void)snprintf(path, sizeof(path), "%s/%s", folder, name);
	return path;
}

static uint32_t
format_found(void)
{
	struct manifest m;
	CU_ASSERT_EQUAL(manifest_read(&m, folder, error), MANIFEST_READ);
	return m.format;
}

/* ---- Stories ------------------------------------------------------------ */

/* Until the manifest is there, the next start may have other sizes, and may crash as well. */
static void
a_first_start_can_crash_anywhere(void)
{
	uint64_t at = 1;
	for (; live((struct life){.size = 2, .crash_at = at}); at++) {
		uint32_t size = format_found() == 0 ? 1 : 2;
		(void)live((struct life){.size = size, .crash_at = 1 + at % 37});
		(void)live((struct life){.size = size, .appends = 1});
		tree_remove(folder);
	}
	CU_ASSERT_TRUE(at > 100);
	tree_remove(folder);
}

/* As release 0.2.0 left it after a power cut, with an empty key. */
static void
format_1_make(void)
{
	struct manifest m;
	(void)live((struct life){.size = 1, .appends = RECORDS});
	CU_ASSERT_EQUAL_FATAL(manifest_read(&m, folder, error), MANIFEST_READ);
	m = (struct manifest){.format = 1, .id = m.id};
	manifest_add(&m, "mode", "unreplicated", 0);
	manifest_add(&m, "app-memory", NULL, 1);
	CU_ASSERT_TRUE(manifest_write(&m, folder, error));
	CU_ASSERT_EQUAL(remove(path_of("replica-0/parity-journal")), 0);
	CU_ASSERT_EQUAL(remove(path_of("replica-0/parity-snapshot")), 0);
	CU_ASSERT_EQUAL(truncate(path_of("node-0.pem"), 0), 0);
}

static void
an_upgrade_can_crash_anywhere(void)
{
	uint64_t at = 1;
	for (bool crashed = true; crashed; at++) {
		format_1_make();
		crashed = live((struct life){.size = 1, .found = RECORDS, .crash_at = at});
		/* The old release may still run on format 1, and would leave parity stale. */
		if (format_found() == 1)
			CU_ASSERT_NOT_EQUAL(access(path_of("replica-0/parity-journal"), F_OK), 0);
		(void)live((struct life){.size = 1, .found = RECORDS, .appends = 1});
		CU_ASSERT_EQUAL(format_found(), MANIFEST_FORMAT);
		tree_remove(folder);
	}
	CU_ASSERT_TRUE(at > 30);
}

static void
format_2_is_raised(void)
{
	struct manifest m;
	(void)live((struct life){.size = 1, .appends = RECORDS});
	CU_ASSERT_EQUAL_FATAL(manifest_read(&m, folder, error), MANIFEST_READ);
	m.format = 2;
	CU_ASSERT_TRUE(manifest_write(&m, folder, error));
	(void)live((struct life){.size = 1, .found = RECORDS});
	CU_ASSERT_EQUAL(format_found(), MANIFEST_FORMAT);
	tree_remove(folder);
}

/* A journal of 0.2.0 with room for an interval of 4, and the stable checkpoints in `mask`. */
static bool
interval_accepted(uint64_t mask, uint32_t interval)
{
	const struct plan plan = {
	    .protocol = {
		.replicas_count = 1, .instances_count = 1, .checkpoint_interval = interval}};
	const struct journal_shape shape = {
	    .segment_size = 1 << 16, .segments_count = 8, .slow = true};
	alignas(8) uint8_t batch[sizeof(struct message_header) + BATCH_TIME_SIZE] = {0};
	check(mkdir(folder, 0700) == 0 && mkdir(path_of("replica-0"), 0700) == 0);
	struct disk *disk = disk_open(path_of("replica-0"), error);
	const struct journal_options options = {
	    .disk = disk, .name = "journal", .owner = {.id = 1}, .blocks_count = 2};
	check(disk != NULL && journal_create(&options, &shape, error));
	struct journal *j = journal_open(&options, error);
	for (uint64_t seq = 1; seq <= 32; seq++) {
		const struct journal_part parts[] = {{batch, sizeof(batch)}, {&seq, sizeof(seq)}};
		batch_time_write(batch + sizeof(struct message_header), seq);
		check(journal_append(j, JOURNAL_KEPT, &parts[0], 1) != 0);
		if (mask >> seq & 1)
			check(journal_append(j, JOURNAL_STABLE, &parts[1], 1) != 0);
	}
	records_append(j, disk, 0);
	journal_close(j);
	disk_close(disk);
	bool fits = data_interval_fits(&(struct data){.folder = folder, .manifest.format = 1},
	    &(struct options){.mode = &(struct options_mode){0}}, &plan, error);
	tree_remove(folder);
	unsynced_count = 0;
	return fits;
}

static void
skipped_checkpoints_do_not_hide_the_interval(void)
{
	CU_ASSERT_TRUE(interval_accepted(1 << 8, 4));
	CU_ASSERT_TRUE(interval_accepted(1 << 8 | 1 << 16 | 1ull << 32, 4));
	CU_ASSERT_FALSE(interval_accepted(1 << 8 | 1 << 16 | 1 << 24, 4));
	CU_ASSERT_FALSE(interval_accepted(1 << 8, 3));
	CU_ASSERT_FALSE(interval_accepted(1 << 4, 2));
}

static void
message_append(struct journal *j, struct message_header h, const void *body, uint32_t size)
{
	const struct journal_part parts[] = {{&h, sizeof(h)}, {body, size}};
	check(journal_append(j, JOURNAL_KEPT, parts, 2) != 0);
}

/*
 * One character per slot: `.` a request, `c` a request with a stable checkpoint, `p` a PROBE and
 * `b` a view's beginning, which have one too.
 */
static void
neobft_log_append(struct journal *j, const char *log)
{
	struct memory stand = {0};
	struct begun_head begun = {0};
	for (uint64_t seq = 1; *log != 0; seq++, log++) {
		const struct message_header ordered = {.size = sizeof(ordered) + (*log != 'p')};
		if (*log == 'b')
			begun.start = (struct start){.rank = begun.start.rank + 1, .seq = seq};
		struct message_header h = {.view = begun.start.rank - 1, .seq = seq};
		h.type = *log == 'b' ? NEOBFT_VIEW_BEGUN : MESSAGE_ORDERED;
		if (*log == 'b')
			message_append(j, h, &begun, sizeof(begun));
		else
			message_append(j, h, &ordered, sizeof(ordered));
		if (*log == '.')
			continue;
		stand.others[0] = stand.settled;
		stand.settled = (struct vote){.rank = begun.start.rank, .seq = seq};
		stand.votes[0] = stand.proven = stand.settled;
		h.type = NEOBFT_STATUS;
		message_append(j, h, &stand, sizeof(stand));
	}
}

/* The mask of the intervals up to 31 that open such a journal, whose files have room for 17. */
static uint32_t
neobft_intervals_accepted(const char *log)
{
	struct plan plan = {.protocol = {.replicas_count = 1, .instances_count = 1}};
	const struct options start = {.mode = &(struct options_mode){.sequencer_keyed = true}};
	const struct journal_shape shape = {
	    .segment_size = 1 << 18, .segments_count = 8, .slow = true};
	check(mkdir(folder, 0700) == 0 && mkdir(path_of("replica-0"), 0700) == 0);
	struct disk *disk = disk_open(path_of("replica-0"), error);
	const struct journal_options options = {
	    .disk = disk, .name = "journal", .owner = {.id = 1}, .blocks_count = 2};
	check(disk != NULL && journal_create(&options, &shape, error));
	struct journal *j = journal_open(&options, error);
	neobft_log_append(j, log);
	records_append(j, disk, 0);
	journal_close(j);
	disk_close(disk);
	uint32_t accepted = 0;
	for (uint32_t interval = 1; interval < 32; interval++) {
		const struct data d = {.folder = folder, .manifest.format = 1};
		plan.protocol.checkpoint_interval = interval;
		accepted |= (uint32_t)data_interval_fits(&d, &start, &plan, error) << interval;
	}
	tree_remove(folder);
	unsynced_count = 0;
	return accepted;
}

static void
neobft_opens_with_its_interval_alone(void)
{
	/* PROBEs and beginnings at any slot, also where they look like steps of 2. */
	CU_ASSERT_EQUAL(neobft_intervals_accepted("b......c..p....c..b..."), 1 << 8);
	CU_ASSERT_EQUAL(neobft_intervals_accepted("b..............c.b.p.."), 1 << 16);
	/* Beginnings took every other multiple of 4. Nothing tells that from an interval of 8. */
	CU_ASSERT_EQUAL(neobft_intervals_accepted("b..b...c...b...c...b.."), 1 << 4 | 1 << 8);
	/* Without a periodic checkpoint, any interval will do that the log and the files allow. */
	CU_ASSERT_EQUAL(neobft_intervals_accepted("b..............."), (1 << 18) - (1 << 3));
}

/* 0.2.0 allowed another interval at each start. */
static void
neobft_refuses_an_interval_that_loses_requests(void)
{
	/* From 2 to 24, with no checkpoint of that yet. A log of 2 has room up to slot 17. */
	CU_ASSERT_TRUE(neobft_intervals_accepted("bc.cb............") >> 2 & 1);
	uint32_t accepted = neobft_intervals_accepted("bc.cb.............");
	CU_ASSERT_FALSE(accepted >> 2 & 1);
	CU_ASSERT_TRUE(accepted >> 24 & 1);
}

static void
only_threads_write_records(void)
{
	(void)live((struct life){.size = 8, .appends = 300});
	tree_remove(folder);
}

static void
a_manifest_is_whole_and_of_this_release(void)
{
	char text[NAME_SIZE];
	struct manifest m;
	for (uint32_t changed = 0; changed <= 3; changed++) {
		manifest_init(&m, 0xabc);
		if (changed < m.count)
			m.terms[changed].value[0]++;
		m.format += changed == 2;
		CU_ASSERT_TRUE(manifest_write(&m, top, error));
		CU_ASSERT_EQUAL(
		    manifest_read(&m, top, error), changed < 3 ? MANIFEST_UNUSABLE : MANIFEST_READ);
	}
	(void)snprintf(text, sizeof(text), "%s/cluster", top);
	int file = open(text, O_RDWR | O_DSYNC);
	CU_ASSERT_FATAL(file >= 0);
	ssize_t size = pread(file, text, sizeof(text), 0);
	for (ssize_t bit = 0; bit < 8 * size; bit++) {
		char flipped = (char)(text[bit / 8] ^ 1 << bit % 8);
		CU_ASSERT_EQUAL(pwrite(file, &flipped, 1, bit / 8), 1);
		CU_ASSERT_NOT_EQUAL(manifest_read(&m, top, error), MANIFEST_READ);
		CU_ASSERT_EQUAL(pwrite(file, &text[bit / 8], 1, bit / 8), 1);
	}
	while (--size > 0) {
		CU_ASSERT_EQUAL(ftruncate(file, size), 0);
		CU_ASSERT_EQUAL(manifest_read(&m, top, error), MANIFEST_DAMAGED);
	}
	close(file);
}

static bool
starts_with_batch(const struct options_mode *mode, uint32_t batch)
{
	const struct options options = {.mode = mode, .app_memory_mib = 1};
	const struct plan plan = {
	    .protocol = {.replicas_count = 1,
		.instances_count = 1,
		.checkpoint_interval = 2,
		.batch_count_max = batch},
	    .executor = {.app = app_find("null"), .sessions = {.slots_count = 1}},
	    .archive = {.journal_size = 1 << 19},
	};
	struct data d;
	unsynced_count = 0;
	CU_ASSERT_FATAL(data_open(&d, folder, error));
	bool starts =
	    data_fits(&d, &options, &plan, error) && data_ready(&d, &options, &plan, error);
	data_close(&d);
	return starts;
}

/* The size of a batch stays the same, as in a store. */
static void
byzantine_batches_only_grow(void)
{
	struct options_mode mode = {.name = "pbft", .replicas_per_fault = 3};
	CU_ASSERT_TRUE(starts_with_batch(&mode, 8));
	CU_ASSERT_FALSE(starts_with_batch(&mode, 7));
	CU_ASSERT_PTR_NOT_NULL(strstr(error, "--batch"));
	CU_ASSERT_TRUE(starts_with_batch(&mode, 10));
	CU_ASSERT_FALSE(starts_with_batch(&mode, 8));
	CU_ASSERT_TRUE(starts_with_batch(&mode, 10));
	tree_remove(folder);
	mode = (struct options_mode){.name = "vr", .replicas_per_fault = 2, .honest = true};
	CU_ASSERT_TRUE(starts_with_batch(&mode, 8));
	CU_ASSERT_TRUE(starts_with_batch(&mode, 7));
	tree_remove(folder);
}

/* Journals and clients name a protocol by its index: new ones go at the end. */
static void
protocols_keep_their_numbers(void)
{
	static const char *const names[] = {"unreplicated", "unreplicated-signed", "pbft",
	    "hotstuff", "hotstuff2", "zyzzyva", "vr", "nopaxos", "specpaxos", "fastpaxos", "neobft",
	    "minbft-simulated", "raft", "simplex", "minimmit", "mysticeti", "autobahn"};
	for (uint32_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		CU_ASSERT_STRING_EQUAL(registry_at(i)->name, names[i]);
}

static const struct unit_story stories[] = {
    {"a first start can crash anywhere", a_first_start_can_crash_anywhere},
    {"an upgrade can crash anywhere", an_upgrade_can_crash_anywhere},
    {"format 2 is raised", format_2_is_raised},
    {"skipped checkpoints do not hide the interval", skipped_checkpoints_do_not_hide_the_interval},
    {"NeoBFT opens with its interval alone", neobft_opens_with_its_interval_alone},
    {"NeoBFT refuses an interval that loses requests",
	neobft_refuses_an_interval_that_loses_requests},
    {"only threads write records", only_threads_write_records},
    {"a manifest is whole and of this release", a_manifest_is_whole_and_of_this_release},
    {"Byzantine batches only grow", byzantine_batches_only_grow},
    {"protocols keep their numbers", protocols_keep_their_numbers},
};

int
main(void)
{
	(void)snprintf(top, sizeof(top), "%s/oskr-directory-XXXXXX",
	    access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
	check(mkdtemp(top) != NULL);
	(void)snprintf(folder, sizeof(folder), "%s/data", top);
	int result = unit_run("directory", stories, sizeof(stories) / sizeof(stories[0]));
	tree_remove(top);
	return result;
}
