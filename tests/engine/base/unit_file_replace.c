/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_replace() on a model of one directory. A power cut keeps only the synced bytes of a file,
 * and a name may lead to any file that it has had since the directory was last synced. Before each
 * system call the model examines every such outcome. Each call is also made to fail in turn.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tests/support/unit.h"

/* Inode numbers, which also serve as descriptors. */
enum { ABSENT, DIRECTORY, OLD, STALE, FRESH, INODES_COUNT };
enum { CONTENTS_SIZE = 32, WRITE_SIZE_MAX = 5, MODE = 0640 };

enum circumstance {
	HAS_TARGET = 1 << 0,
	HAS_STALE_DRAFT = 1 << 1,
	DIRECTORY_UNREADABLE = 1 << 2,
	DIRECTORY_LACKS_FSYNC = 1 << 3,
	WRITES_INTERRUPTED = 1 << 4,
	COMBINATIONS_COUNT = 1 << 5,
};

static const char TARGET[] = "data/file";
static const char DRAFT[] = "data/file.new";
static const char OLD_TEXT[] = "old";
static const char NEW_TEXT[] = "the new contents";

static struct model {
	unsigned circumstances;
	char cached[INODES_COUNT][CONTENTS_SIZE];
	char synced[INODES_COUNT][CONTENTS_SIZE];
	int target; /* the inodes behind the two names, as the process sees them */
	int draft;
	unsigned survivors; /* a bit for each inode that TARGET may have after a power cut */
	int open_count;
	unsigned calls_count;
	unsigned failing_call; /* counted from 1; 0: none fails */
	int failure;	       /* its errno */
	bool failure_matters;
} model;

static bool
holds(enum circumstance circumstance)
{
	return (model.circumstances & circumstance) != 0;
}

static void
power_cut_examine(bool must_be_new)
{
	for (int inode = 0; inode < INODES_COUNT; inode++) {
		if ((model.survivors >> inode & 1) == 0)
			continue;
		const char *text = model.synced[inode];
		bool is_old = holds(HAS_TARGET) ? strcmp(text, OLD_TEXT) == 0 : inode == ABSENT;
		CU_ASSERT_FATAL(strcmp(text, NEW_TEXT) == 0 || (is_old && !must_be_new));
	}
}

static int
refuse(int number)
{
	errno = number;
	return -1;
}

/* Begins each system call. */
static bool
call_fails(void)
{
	power_cut_examine(false);
	if (++model.calls_count != model.failing_call)
		return false;
	model.failure_matters = true;
	errno = model.failure;
	return true;
}

static int
model_openat(int at, const char *path, int flags, ...)
{
	CU_ASSERT_EQUAL(at, AT_FDCWD);
	if (call_fails())
		return -1;
	bool is_directory = strcmp(path, "data") == 0;
	CU_ASSERT_FATAL(is_directory || strcmp(path, DRAFT) == 0);
	if (is_directory && holds(DIRECTORY_UNREADABLE))
		return refuse(EACCES);
	if ((flags & O_EXCL) != 0 && model.draft != ABSENT)
		return refuse(EEXIST);
	if ((flags & O_CREAT) != 0 && model.draft == ABSENT) {
		va_list rest;
		va_start(rest, flags);
		CU_ASSERT_EQUAL(va_arg(rest, mode_t), MODE);
		va_end(rest);
		model.draft = FRESH;
	}
	model.open_count++;
	return is_directory ? DIRECTORY : model.draft;
}

static ssize_t
model_write(int file, const void *bytes, size_t size)
{
	if (call_fails())
		return -1;
	if (holds(WRITES_INTERRUPTED) && model.calls_count % 2 == 0)
		return refuse(EINTR);
	size_t end = strlen(model.cached[file]);
	size_t taken = size < WRITE_SIZE_MAX ? size : WRITE_SIZE_MAX;
	CU_ASSERT_FATAL(end + taken < CONTENTS_SIZE);
	memcpy(model.cached[file] + end, bytes, taken);
	return (ssize_t)taken;
}

static int
model_fsync(int file)
{
	if (call_fails())
		return -1;
	if (file != DIRECTORY)
		memcpy(model.synced[file], model.cached[file], CONTENTS_SIZE);
	else if (holds(DIRECTORY_LACKS_FSYNC))
		return refuse(EINVAL);
	else
		model.survivors = 1U << model.target;
	return 0;
}

static int
model_syncfs(int file)
{
	CU_ASSERT(file > ABSENT);
	CU_ASSERT(holds(DIRECTORY_UNREADABLE) || holds(DIRECTORY_LACKS_FSYNC));
	if (call_fails())
		return -1;
	memcpy(model.synced, model.cached, sizeof(model.synced));
	model.survivors = 1U << model.target;
	return 0;
}

static int
model_renameat(int from_at, const char *from, int to_at, const char *to)
{
	CU_ASSERT(from_at == AT_FDCWD && strcmp(from, DRAFT) == 0);
	CU_ASSERT(to_at == AT_FDCWD && strcmp(to, TARGET) == 0);
	if (call_fails())
		return -1;
	model.target = model.draft;
	model.draft = ABSENT;
	model.survivors |= 1U << model.target;
	return 0;
}

static int
model_unlinkat(int at, const char *path, int flags)
{
	CU_ASSERT(at == AT_FDCWD && strcmp(path, DRAFT) == 0 && flags == 0);
	if (call_fails())
		return -1;
	model.draft = ABSENT;
	return 0;
}

static int
model_close(int file)
{
	model.open_count--;
	if (!call_fails())
		return 0;
	/* Only closing the draft can report lost writes. */
	model.failure_matters = file == model.draft;
	return -1;
}

#define openat	 model_openat
#define write	 model_write
#define fsync	 model_fsync
#define syncfs	 model_syncfs
#define renameat model_renameat
#define unlinkat model_unlinkat
#define close	 model_close
#include "engine/base/file_replace.c" /* NOLINT(bugprone-suspicious-include) */

/* Returns the number of system calls. */
static unsigned
replacement_run(struct model start)
{
	model = start;
	model.target = holds(HAS_TARGET) ? OLD : ABSENT;
	model.draft = holds(HAS_STALE_DRAFT) ? STALE : ABSENT;
	model.survivors = 1U << model.target;
	memcpy(model.cached[OLD], OLD_TEXT, sizeof(OLD_TEXT));
	memcpy(model.synced[OLD], OLD_TEXT, sizeof(OLD_TEXT));
	int status = file_replace(TARGET, MODE, NEW_TEXT, strlen(NEW_TEXT));
	CU_ASSERT_EQUAL(status, model.failure_matters ? -model.failure : 0);
	power_cut_examine(status == 0);
	CU_ASSERT_NOT_EQUAL(model.draft, FRESH);
	CU_ASSERT_NOT_EQUAL(model.target, STALE);
	CU_ASSERT_EQUAL(model.open_count, 0);
	return model.calls_count;
}

static void
the_power_can_fail_at_any_call(void)
{
	for (unsigned c = 0; c < COMBINATIONS_COUNT; c++) {
		(void)replacement_run((struct model){.circumstances = c});
		CU_ASSERT_EQUAL(model.target, FRESH);
	}
}

static void
any_call_can_fail(void)
{
	for (unsigned c = 0; c < COMBINATIONS_COUNT; c++) {
		struct model start = {.circumstances = c};
		for (unsigned call = replacement_run(start); call > 0; call--) {
			start.failing_call = call;
			start.failure = ENOSPC;
			(void)replacement_run(start);
			start.failure = EIO;
			(void)replacement_run(start);
		}
	}
}

static void
a_path_is_never_truncated(void)
{
	char path[PATH_MAX + 1] = "";
	model = (struct model){0};
	memset(path, 'a', PATH_MAX - strlen(".new"));
	CU_ASSERT_EQUAL(file_replace(path, MODE, "", 0), -ENAMETOOLONG);
	memset(path, 'a', PATH_MAX);
	CU_ASSERT_EQUAL(file_rename(AT_FDCWD, DRAFT, path), -ENAMETOOLONG);
	CU_ASSERT_EQUAL(model.calls_count, 0);
}

static const struct unit_story stories[] = {
    {"the power can fail at any call", the_power_can_fail_at_any_call},
    {"any call can fail", any_call_can_fail},
    {"a path is never truncated", a_path_is_never_truncated},
};

UNIT_MAIN("file_replace", stories)
