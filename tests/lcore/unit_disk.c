/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A folder as a disk: what a journal has on it is there when it is opened again; threads
 * write each block once; what the system refuses is said. For ThreadSanitizer, too.
 * With the argument `uring`, it writes through io_uring.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "engine/disk/journal.h"
#include "lcore/host/disk.h"
#include "lcore/host/disk_uring.h"
#include "tests/support/unit.h"

enum { BLOCKS = 16, RECORD_MAX = 9000, RECORDS = 3000, ROUNDS = 3, SEGMENT = 640 * 1024 };

static char folder[64];
static char error[DISK_ERROR_SIZE];
static struct disk *disk;
static struct journal *journal;
static bool polls;
static uint32_t rounds_count = ROUNDS;

static const struct journal_shape shape = {.segment_size = SEGMENT, .segments_count = 3};

static struct journal_options
options(void)
{
	return (struct journal_options){
	    .disk = disk,
	    .name = "journal",
	    .owner = {.id = 0xfeed, .cluster = 1, .life = 1, .replica = 2},
	    .record_size_max = RECORD_MAX,
	    .blocks_count = BLOCKS,
	};
}

static void
folder_make(void)
{
	snprintf(folder, sizeof(folder), "/tmp/oskr-disk-XXXXXX");
	CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(folder));
}

static void
folder_remove(void)
{
	char path[128];
	for (uint32_t i = 0; i < shape.segments_count; i++) {
		snprintf(path, sizeof(path), "%s/journal-%04u", folder, i);
		(void)unlink(path);
	}
	snprintf(path, sizeof(path), "%s/parity-journal", folder);
	(void)unlink(path);
	CU_ASSERT_EQUAL(rmdir(folder), 0);
}

static void
journal_start(bool create)
{
	disk = disk_open(folder, error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(disk);
	const struct journal_options wanted = options();
	CU_ASSERT_FATAL(!create || journal_create(&wanted, &shape, error));
	journal = journal_open(&wanted, error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(journal);
}

static void
journal_end(void)
{
	journal_close(journal);
	disk_close(disk);
	journal = NULL;
	disk = NULL;
}

static uint32_t
size_of(uint64_t number)
{
	return (uint32_t)(number * 7919 % RECORD_MAX);
}

static void
push(void)
{
	if (polls)
		(void)disk_poll(disk);
	journal_push(journal);
}

static void
record_append(void)
{
	uint8_t bytes[RECORD_MAX];
	uint64_t number = journal_last(journal) + 1;
	memset(bytes, (int)(number & 0xff), sizeof(bytes));
	const struct journal_part part = {bytes, size_of(number)};
	while (journal_append(journal, JOURNAL_KEPT, &part, 1) == 0 && !journal_failed(journal)) {
		uint64_t durable = journal_durable(journal);
		journal_trim(journal, durable > 20 ? durable - 20 : 0);
		push();
		sched_yield();
	}
	push();
}

static bool
record_check(void *context, const struct journal_record *record)
{
	uint64_t *seen = context;
	bool right = record->size == size_of(record->number);
	for (uint32_t i = 0; i < record->size; i++)
		right = right && record->bytes[i] == (record->number & 0xff);
	CU_ASSERT_TRUE(right);
	*seen = record->number;
	return true;
}

static void
what_was_written_is_there_again(void)
{
	folder_make();
	for (uint32_t round = 0; round < rounds_count; round++) {
		uint64_t last = 0;
		journal_start(round == 0);
		CU_ASSERT_TRUE(journal_replay(journal, record_check, &last, error));
		CU_ASSERT_EQUAL(last, (uint64_t)round * RECORDS);
		for (uint32_t i = 0; i < RECORDS; i++)
			record_append();
		while (journal_durable(journal) < journal_last(journal)) {
			CU_ASSERT_FALSE_FATAL(journal_failed(journal));
			push();
			sched_yield();
		}
		journal_end();
	}
	folder_remove();
}

/* The process may write files up to `size` only; returns its limits before. */
static struct rlimit
files_limit(uint64_t size)
{
	struct rlimit before;
	CU_ASSERT_EQUAL_FATAL(getrlimit(RLIMIT_FSIZE, &before), 0);
	const struct rlimit less = {.rlim_cur = size, .rlim_max = before.rlim_max};
	CU_ASSERT_EQUAL_FATAL(setrlimit(RLIMIT_FSIZE, &less), 0);
	return before;
}

static void
a_write_that_fails_is_final(void)
{
	folder_make();
	journal_start(true);
	const struct rlimit before = files_limit(SEGMENT / 2);
	while (!journal_failed(journal) && journal_last(journal) < RECORDS)
		record_append();
	CU_ASSERT_EQUAL(setrlimit(RLIMIT_FSIZE, &before), 0);
	CU_ASSERT_TRUE(journal_failed(journal));
	uint64_t durable = journal_durable(journal);
	push();
	CU_ASSERT_EQUAL(journal_durable(journal), durable);
	journal_end();
	folder_remove();
}

static bool
last_note(void *last, const struct journal_record *record)
{
	*(uint64_t *)last = record->number;
	return true;
}

static void
after_a_power_cut_nothing_is_reported(void)
{
	enum { AFTER = 10 };
	for (uint32_t round = 1; round <= ROUNDS; round++) {
		uint64_t last = 0;
		folder_make();
		journal_start(true);
		for (uint32_t i = 0; i < round; i++)
			record_append();
		while (journal_durable(journal) < round)
			push();
		disk_cut(disk);
		for (uint32_t i = 0; i < AFTER; i++)
			record_append();
		disk->settle(disk->self);
		push();
		CU_ASSERT_EQUAL(journal_durable(journal), round);
		CU_ASSERT_FALSE(journal_failed(journal));
		journal_end();
		journal_start(false);
		CU_ASSERT_TRUE(journal_replay(journal, last_note, &last, error));
		CU_ASSERT(last >= round && last <= round + AFTER);
		journal_end();
		folder_remove();
	}
}

static void
files_that_find_no_room_are_not_made(void)
{
	folder_make();
	disk = disk_open(folder, error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(disk);
	const struct journal_options wanted = options();
	const struct rlimit before = files_limit(SEGMENT / 2);
	CU_ASSERT_FALSE(journal_create(&wanted, &shape, error));
	CU_ASSERT_EQUAL(setrlimit(RLIMIT_FSIZE, &before), 0);
	CU_ASSERT_PTR_NOT_NULL(strstr(error, strerror(EFBIG)));
	disk_close(disk);
	/* Nothing is left. */
	CU_ASSERT_EQUAL(rmdir(folder), 0);
}

static void
a_folder_has_one_user(void)
{
	folder_make();
	disk = disk_open(folder, error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(disk);
	CU_ASSERT_PTR_NULL(disk_open(folder, error));
	CU_ASSERT_PTR_NOT_NULL(strstr(error, "another process uses it"));
	disk_close(disk);
	disk = disk_open_read(folder, error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(disk);
	CU_ASSERT_EQUAL(disk->open(disk->self, "journal-0000"), -ENOENT);
	CU_ASSERT_EQUAL(disk->make(disk->self, "journal-0000", SEGMENT, true), -EROFS);
	disk_close(disk);
	CU_ASSERT_EQUAL(rmdir(folder), 0);
	CU_ASSERT_PTR_NULL(disk_open(folder, error));
	CU_ASSERT_PTR_NOT_NULL(strstr(error, strerror(ENOENT)));
}

/* ---- io_uring --------------------------------------------------------------------- */

enum { WRITES = 2 * DISK_URING_WRITES, WRITE_SIZE = 2 * DISK_UNIT, SKIPPED = 77 };

/* Makes more writes than io_uring takes, to a file that may have `limit` bytes. True: it took any.
 */
static bool
burst_write(uint64_t limit)
{
	static alignas(DISK_UNIT) uint8_t bytes[WRITES + 1][WRITE_SIZE];
	_Atomic int results[WRITES];
	folder_make();
	disk = disk_open(folder, error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(disk);
	CU_ASSERT_EQUAL(disk->make(disk->self, "journal-0000", sizeof(bytes), true), 0);
	CU_ASSERT_EQUAL(disk->open(disk->self, "journal-0000"), 0);
	const struct rlimit before = files_limit(limit);
	(void)disk_poll(disk);
	for (uint64_t i = 0; i < WRITES; i++) {
		const struct disk_write write = {.place = {i * WRITE_SIZE, WRITE_SIZE, 0},
		    .bytes = bytes[i],
		    .result = &results[i]};
		memset(bytes[i], (int)i + 1, WRITE_SIZE);
		CU_ASSERT(disk->write(disk->self, &write));
	}
	bool taken = disk_poll_file(disk) >= 0;
	disk->settle(disk->self);
	CU_ASSERT_EQUAL(setrlimit(RLIMIT_FSIZE, &before), 0);
	for (uint64_t i = 0; i < WRITES; i++) {
		const struct disk_place place = {i * WRITE_SIZE, WRITE_SIZE, 0};
		bool fits = place.offset + place.size <= limit;
		CU_ASSERT_EQUAL(results[i], fits ? 0 : -EFBIG);
		CU_ASSERT_EQUAL(disk->read(disk->self, &place, bytes[WRITES]), 0);
		CU_ASSERT_EQUAL(memcmp(bytes[i], bytes[WRITES], WRITE_SIZE) == 0, fits);
	}
	disk_close(disk);
	folder_remove();
	return taken;
}

static void
threads_take_what_a_full_ring_cannot(void)
{
	CU_ASSERT(burst_write(SEGMENT));
}

static void
a_short_write_is_no_success(void)
{
	CU_ASSERT(burst_write(WRITE_SIZE + DISK_UNIT));
}

/* As the filters of container runtimes do. */
static bool
call_forbid(uint32_t number)
{
	struct sock_filter code[] = {
	    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
	    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1),
	    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
	    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	const struct sock_fprog program = {sizeof(code) / sizeof(code[0]), code};
	return prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL) == 0 &&
	       prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
}

/* The filters stay, so this story is the last. */
static void
threads_write_where_io_uring_is_refused(void)
{
	const uint32_t calls[] = {SYS_io_uring_enter, SYS_io_uring_register, SYS_io_uring_setup};
	setenv("OSKR_IO_URING", "0", 1);
	CU_ASSERT_FALSE(burst_write(SEGMENT));
	unsetenv("OSKR_IO_URING");
	for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]); i++) {
		CU_ASSERT_FATAL(call_forbid(calls[i]));
		CU_ASSERT_FALSE(burst_write(SEGMENT));
	}
}

static void
a_ring_keeps_the_folder_locked(void)
{
	folder_make();
	int first = open(folder, O_RDONLY | O_CLOEXEC);
	int second = open(folder, O_RDONLY | O_CLOEXEC);
	CU_ASSERT_EQUAL(flock(first, LOCK_EX), 0);
	struct disk_uring *ring = disk_uring_open(first);
	close(first);
	CU_ASSERT_EQUAL(flock(second, LOCK_EX | LOCK_NB), -1);
	disk_uring_close(ring);
	CU_ASSERT_EQUAL(flock(second, LOCK_EX), 0);
	close(second);
	folder_remove();
}

static const struct unit_story uring_stories[] = {
    {"what was written is there again", what_was_written_is_there_again},
    {"a write that fails is final", a_write_that_fails_is_final},
    {"after a power cut nothing is reported", after_a_power_cut_nothing_is_reported},
    {"threads take what a full ring cannot", threads_take_what_a_full_ring_cannot},
    {"a short write is no success", a_short_write_is_no_success},
    {"a ring keeps the folder locked", a_ring_keeps_the_folder_locked},
    {"threads write where io_uring is refused", threads_write_where_io_uring_is_refused},
};

static int
uring_run(void)
{
	struct disk_uring *ring = disk_uring_open(STDERR_FILENO);
	if (ring == NULL)
		return SKIPPED;
	disk_uring_close(ring);
	polls = true;
	rounds_count = 2;
	return unit_run(
	    "disk_uring", uring_stories, sizeof(uring_stories) / sizeof(uring_stories[0]));
}

static const struct unit_story stories[] = {
    {"what was written is there again", what_was_written_is_there_again},
    {"a write that fails is final", a_write_that_fails_is_final},
    {"after a power cut nothing is reported", after_a_power_cut_nothing_is_reported},
    {"files that find no room are not made", files_that_find_no_room_are_not_made},
    {"a folder has one user", a_folder_has_one_user},
};

int
main(int argc, char **argv)
{
	/* A write beyond the limit gives an error, as a disk does. */
	signal(SIGXFSZ, SIG_IGN);
	if (argc > 1 && strcmp(argv[1], "uring") == 0)
		return uring_run();
	return unit_run("disk", stories, sizeof(stories) / sizeof(stories[0]));
}
