/* SPDX-License-Identifier: Apache-2.0 */
/* See file_replace.h. */
#include "engine/base/file_replace.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <unistd.h>

#include "engine/base/check.h"

static int
status_of(int result)
{
	return result < 0 ? -errno : 0;
}

int
file_replace(const char *path, mode_t mode, const void *bytes, size_t size)
{
	struct file_draft d;
	int status = file_draft_open(&d, AT_FDCWD, path, mode);
	return status != 0 ? status : file_draft_finish(&d, file_write_all(d.file, bytes, size));
}

int
file_draft_open(struct file_draft *d, int at, const char *target, mode_t mode)
{
	/* An old draft is never reused: it may be a link, or have another owner or mode. */
	const int flags = O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC;
	*d = (struct file_draft){.file = -1, .at = at, .target = target};
	if (snprintf(d->path, sizeof(d->path), "%s.new", target) >= (int)sizeof(d->path))
		return -ENAMETOOLONG;
	d->file = openat(at, d->path, flags, mode);
	if (d->file < 0 && errno == EEXIST && unlinkat(at, d->path, 0) == 0)
		d->file = openat(at, d->path, flags, mode);
	return status_of(d->file);
}

int
file_draft_finish(struct file_draft *d, int status)
{
	check(d->file >= 0);
	check(status <= 0);
	if (status == 0)
		status = status_of(fsync(d->file));
	if (close(d->file) != 0 && status == 0)
		status = -errno;
	d->file = -1;
	if (status == 0)
		status = file_rename(d->at, d->path, d->target);
	if (status != 0)
		(void)unlinkat(d->at, d->path, 0);
	return status;
}

int
file_write_all(int file, const void *bytes, size_t size)
{
	for (size_t done = 0; done < size;) {
		ssize_t written = write(file, (const char *)bytes + done, size - done);
		if (written > 0)
			done += (size_t)written;
		else if (written == 0)
			return -ENOSPC;
		else if (errno != EINTR)
			return -errno;
	}
	return 0;
}

int
file_rename(int at, const char *from, const char *to)
{
	char copy[PATH_MAX];
	if (snprintf(copy, sizeof(copy), "%s", to) >= (int)sizeof(copy))
		return -ENAMETOOLONG;
	/* Opened first, so that a lack of descriptors changes nothing. */
	int handle = openat(at, dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool unreadable = handle < 0 && errno == EACCES;
	if (unreadable)
		handle = openat(at, from, O_RDONLY | O_CLOEXEC);
	if (handle < 0)
		return -errno;
	int status = status_of(renameat(at, from, at, to));
	if (status == 0) {
		status = unreadable ? -EINVAL : status_of(fsync(handle));
		/* Where the directory alone cannot be synced, its whole file system is. */
		if (status == -EINVAL)
			status = status_of(syncfs(handle));
	}
	(void)close(handle);
	return status;
}
