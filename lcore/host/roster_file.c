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
#include "engine/base/file_replace.h"

/* A file is of VERSION_WIDE if it says anything of a replica from 64 on. */
enum { VERSION = 1, VERSION_WIDE = 2, FILE_MODE = 0600 };

/*
 * The file has the record's bytes in order, but those about the replicas from 64 on come last. They
 * are the second half of each of these fields.
 */
#define FIELD(name)                                                                             \
	{                                                                                       \
		offsetof(struct roster_record, name), sizeof(((struct roster_record *)0)->name) \
	}
static const struct {
	size_t offset;
	size_t size;
} HALVED[] = {FIELD(ran), FIELD(peers), FIELD(replaced), FIELD(unchecked), FIELD(histories),
    FIELD(resumed), FIELD(objectors), FIELD(regressed)};

enum {
	FIRST_SIZE = 2200,
	REST_SIZE = 6736,
	UPPER_SIZE = 8216,
	LOWER_SIZE = FIRST_SIZE + REST_SIZE
};
static_assert(sizeof(struct roster_record) == LOWER_SIZE + UPPER_SIZE, "the file's format");

struct image {
	uint32_t version;
	uint32_t checksum; /* CRC-32C of `first` */
	uint8_t first[FIRST_SIZE];
	uint64_t identity; /* of the file that this was written to */
	/* The file of release 0.3.0 ends here, and that release reads no further. */
	uint8_t rest[REST_SIZE];
	uint64_t whole_checksum; /* CRC-32C of `first` and `rest` */
	/* A file of VERSION ends here. */
	uint8_t upper[UPPER_SIZE];
	uint64_t upper_checksum;
};
static_assert(offsetof(struct image, rest) == 2216, "the file's format");

static void
bytes_move(uint8_t *field, uint8_t **file, size_t size, bool writes)
{
	memcpy(writes ? *file : field, writes ? field : *file, size);
	*file += size;
}

/* Copies the record to the two parts if it `writes`, and else from them. */
static void
record_move(struct roster_record *record, uint8_t *lower, uint8_t *upper, bool writes)
{
	uint8_t *bytes = (uint8_t *)record;
	const uint8_t *upper_end = upper + UPPER_SIZE;
	size_t at = 0;
	for (size_t i = 0; i < sizeof(HALVED) / sizeof(HALVED[0]); i++) {
		size_t middle = HALVED[i].offset + HALVED[i].size / 2;
		bytes_move(bytes + at, &lower, middle - at, writes);
		bytes_move(bytes + middle, &upper, HALVED[i].size / 2, writes);
		at = HALVED[i].offset + HALVED[i].size;
	}
	check(upper == upper_end);
	bytes_move(bytes + at, &lower, sizeof(*record) - at, writes);
}

static bool
is_zero(const uint8_t *bytes, size_t size)
{
	return bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0;
}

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
	bool wide = image.version == VERSION_WIDE &&
		    image.upper_checksum == crc32c(image.upper, UPPER_SIZE);
	if (!whole || (image.version != VERSION && !wide) ||
	    image.checksum != crc32c(image.first, FIRST_SIZE))
		return -EIO;
	uint8_t lower[LOWER_SIZE];
	memcpy(lower, image.first, FIRST_SIZE);
	memcpy(lower + FIRST_SIZE, image.rest, REST_SIZE);
	if (image.whole_checksum != crc32c(lower, LOWER_SIZE))
		memset(lower + FIRST_SIZE, 0, REST_SIZE);
	if (!wide)
		memset(image.upper, 0, UPPER_SIZE);
	record_move(&f->record, lower, image.upper, false);
	if (identity != image.identity)
		f->record.flags |= ROSTER_COPIED;
	return 0;
}

/* Returns 0 or a negative errno. */
static int
image_write(struct roster_file *f, int file)
{
	struct image image = {.version = VERSION, .identity = identity_of(file)};
	uint8_t lower[LOWER_SIZE];
	record_move(&f->record, lower, image.upper, true);
	image.checksum = crc32c(lower, FIRST_SIZE);
	image.whole_checksum = crc32c(lower, LOWER_SIZE);
	memcpy(image.first, lower, FIRST_SIZE);
	memcpy(image.rest, lower + FIRST_SIZE, REST_SIZE);
	/* A short file can be overwritten on a full disk. */
	size_t size = is_zero(image.rest, REST_SIZE) ? offsetof(struct image, rest)
						     : offsetof(struct image, upper);
	if (!is_zero(image.upper, UPPER_SIZE)) {
		image.version = VERSION_WIDE;
		image.upper_checksum = crc32c(image.upper, UPPER_SIZE);
		size = sizeof(image);
	}
	return file_write_all(file, &image, size);
}

void
roster_file_write(struct roster_file *f)
{
	struct file_draft draft;
	char path[PATH_MAX + sizeof("/runs")];
	(void)snprintf(path, sizeof(path), "%s/runs", f->folder);
	int status = file_draft_open(&draft, AT_FDCWD, path, FILE_MODE);
	if (status == 0)
		status = file_draft_finish(&draft, image_write(f, draft.file));
	f->error = -status;
}

void
roster_file_overwrite(struct roster_file *f)
{
	char path[PATH_MAX + sizeof("/runs")];
	(void)snprintf(path, sizeof(path), "%s/runs", f->folder);
	int file = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	f->error = file >= 0 ? -image_write(f, file) : errno;
	if (f->error == 0 && fsync(file) != 0)
		f->error = errno;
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
