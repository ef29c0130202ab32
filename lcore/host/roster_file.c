/* SPDX-License-Identifier: Apache-2.0 */
/* See roster_file.h. */
#include "lcore/host/roster_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/check.h"
#include "engine/base/crc32c.h"

enum { VERSION = 1, FILE_MODE = 0600 };

enum { FIRST_SIZE = offsetof(struct roster_record, starts) };

struct image {
	uint32_t version;
	uint32_t checksum; /* CRC-32C of `first` */
	uint8_t first[FIRST_SIZE];
	uint64_t identity; /* of the file that this was written to */
	/* The file of release 0.3.0 ends here, and that release reads no further. */
	uint8_t rest[sizeof(struct roster_record) - FIRST_SIZE];
	uint64_t whole_checksum; /* CRC-32C of the record */
};
static_assert(offsetof(struct image, rest) == 2216, "the file's format");

/* Differs in a copy. The birth time is preferred, since inode numbers are reused. 0: unknown. */
static uint64_t
identity_of(int file)
{
	struct statx status;
	if (statx(file, "", AT_EMPTY_PATH, STATX_BTIME | STATX_INO, &status) != 0)
		return 0;
	if (!(status.stx_mask & STATX_BTIME))
		return status.stx_ino;
	return (uint64_t)status.stx_btime.tv_sec << 32 | status.stx_btime.tv_nsec;
}

int
roster_file_read(struct roster_file *f)
{
	char path[PATH_MAX + sizeof("/runs")];
	struct image image = {0};
	(void)snprintf(path, sizeof(path), "%s/runs", f->folder);
	int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (file < 0)
		return errno == ENOENT ? -ENOENT : -EIO;
	bool whole = read(file, &image, sizeof(image)) >= (ssize_t)offsetof(struct image, rest);
	uint64_t identity = identity_of(file);
	close(file);
	if (!whole || image.version != VERSION || image.checksum != crc32c(image.first, FIRST_SIZE))
		return -EIO;
	uint8_t *record = (uint8_t *)&f->record;
	memcpy(record, image.first, FIRST_SIZE);
	memcpy(record + FIRST_SIZE, image.rest, sizeof(image.rest));
	if (image.whole_checksum != crc32c(record, sizeof(f->record)))
		memset(record + FIRST_SIZE, 0, sizeof(image.rest));
	if (identity != image.identity)
		f->record.flags |= ROSTER_COPIED;
	return 0;
}

static bool
image_write(const struct roster_file *f, int file)
{
	static const struct image blank;
	struct image image = {.version = VERSION,
	    .checksum = crc32c(&f->record, FIRST_SIZE),
	    .identity = identity_of(file),
	    .whole_checksum = crc32c(&f->record, sizeof(f->record))};
	memcpy(image.first, &f->record, FIRST_SIZE);
	memcpy(image.rest, (const uint8_t *)&f->record + FIRST_SIZE, sizeof(image.rest));
	/* A short file can be overwritten on a full disk. */
	bool brief = memcmp(image.rest, blank.rest, sizeof(image.rest)) == 0;
	size_t size = brief ? offsetof(struct image, rest) : sizeof(image);
	return write(file, &image, size) == (ssize_t)size && fsync(file) == 0;
}

void
roster_file_write(struct roster_file *f)
{
	const int flags = O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW;
	errno = ENOSPC; /* for a short write */
	int folder = open(f->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int file = folder >= 0 ? openat(folder, "runs.new", flags, FILE_MODE) : -1;
	bool done = file >= 0 && image_write(f, file) &&
		    renameat(folder, "runs.new", folder, "runs") == 0 && fsync(folder) == 0;
	f->error = done ? 0 : errno;
	if (file >= 0)
		close(file);
	if (folder >= 0)
		close(folder);
}

void
roster_file_overwrite(struct roster_file *f)
{
	char path[PATH_MAX + sizeof("/runs")];
	(void)snprintf(path, sizeof(path), "%s/runs", f->folder);
	errno = ENOSPC; /* for a short write */
	int file = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	f->error = file >= 0 && image_write(f, file) ? 0 : errno;
	if (file >= 0)
		close(file);
}

static void *
thread_run(void *self)
{
	struct roster_file *f = self;
	roster_file_write(f);
	atomic_store(&f->done, true);
	return NULL;
}

bool
roster_file_begin(struct roster_file *f)
{
	check(!f->busy);
	atomic_store(&f->done, false);
	f->busy = pthread_create(&f->thread, NULL, thread_run, f) == 0;
	return f->busy;
}

bool
roster_file_end(struct roster_file *f, bool wait)
{
	if (!f->busy || !(wait || atomic_load(&f->done)))
		return false;
	pthread_join(f->thread, NULL);
	f->busy = false;
	return true;
}
