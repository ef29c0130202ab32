/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Atomic and durable replacement of a file: write a draft, sync it, rename it, sync the directory.
 * After a failure or a power cut the name has its old or its new contents, whole. After success it
 * has the new ones.
 *
 * All functions block, and return 0 or a negative errno. Any thread may call them, but a path has
 * one writer at a time. Paths are relative to the directory `at`, as in openat(2).
 */
#ifndef OSKR_ENGINE_FILE_REPLACE_H
#define OSKR_ENGINE_FILE_REPLACE_H

#include <fcntl.h>
#include <limits.h>
#include <stddef.h>

/* Creates or replaces `path`. The file belongs to the caller, and has `mode` less the umask. */
int file_replace(const char *path, mode_t mode, const void *bytes, size_t size);

/* ---- For contents that are not in one buffer ---- */

struct file_draft {
	int file; /* the caller writes to this descriptor */
	int at;
	const char *target;
	char path[PATH_MAX]; /* the target's, followed by ".new" */
};

/*
 * Creates an empty draft, in place of any that a crash has left. After success the caller must call
 * file_draft_finish(); `at` and `target` stay valid until then.
 */
int file_draft_open(struct file_draft *d, int at, const char *target, mode_t mode);

/*
 * Closes the draft. If `status`, the outcome of the caller's writes, is 0, the draft replaces its
 * target. Returns the first error, in which case the draft is removed.
 */
int file_draft_finish(struct file_draft *d, int status);

/* Continues after short writes and signals. */
int file_write_all(int file, const void *bytes, size_t size);

/* ---- For directories, and drafts of other names ---- */

/* Renames within one directory, and syncs that. The caller has synced all contents of `from`. */
int file_rename(int at, const char *from, const char *to);

#endif
