/* SPDX-License-Identifier: Apache-2.0 */
/* See disk_files.h. */
#include "lcore/host/disk_files.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/limits.h"
#include "crypto/process_lock.h"
#include "engine/base/check.h"
#include "engine/base/file_replace.h"
#include "lcore/host/disk.h"

enum { FILE_MODE = 0600, FILL_SIZE = 1 << 20, PEER_SIZE_MAX = 1 << 30 };

bool
disk_files_open(struct disk_files *d, const char *folder, bool reads, char *error)
{
	memset(d, 0, sizeof(*d));
	d->reads = reads;
	d->folder = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (d->folder < 0) {
		snprintf(error, DISK_ERROR_SIZE, "%.180s: %s", folder, strerror(errno));
		return false;
	}
	bool locked = process_lock_file(d->folder, PROCESS_LOCK_WAIT_MS) == 0;
	/* A process may have been killed between renaming a file and syncing the name. */
	if (locked && (reads || fsync(d->folder) == 0))
		return true;
	snprintf(error, DISK_ERROR_SIZE, "%.180s: %s", folder,
	    locked ? strerror(errno)
		   : "another process uses it: end that, or let its last writes finish");
	disk_files_close(d);
	return false;
}

void
disk_files_close(struct disk_files *d)
{
	for (uint32_t i = 0; i < d->count; i++)
		close(d->files[i]);
	if (d->folder >= 0)
		close(d->folder);
	d->folder = -1;
	d->count = 0;
}

/* Past the page cache where the file system can: a write there is one to the disk. */
static int
file_open(const struct disk_files *d, const char *name)
{
	int how = (d->reads ? O_RDONLY : O_RDWR | O_DSYNC) | O_CLOEXEC | O_NOFOLLOW | O_NOCTTY;
	int file = openat(d->folder, name, how | O_DIRECT);
	return file >= 0 || errno != EINVAL ? file : openat(d->folder, name, how);
}

/* Returns 0 or an errno. */
static int
file_fill(int file, uint64_t size)
{
	int result = 0;
	uint8_t *zeroes = calloc(1, FILL_SIZE);
	if (zeroes == NULL)
		return ENOMEM;
	for (uint64_t at = 0; result == 0 && at < size;) {
		uint64_t part = size - at < FILL_SIZE ? size - at : FILL_SIZE;
		ssize_t written = pwrite(file, zeroes, part, (off_t)at);
		if (written > 0)
			at += (uint64_t)written;
		else if (errno != EINTR)
			result = written == 0 ? EIO : errno;
	}
	free(zeroes);
	return result;
}

/* With copy-on-write, overwriting needs free space. Btrfs turns it off for a file that is empty. */
static void
file_in_place(int file)
{
	int flags = 0;
	if (ioctl(file, FS_IOC_GETFLAGS, &flags) != 0)
		return;
	flags |= FS_NOCOW_FL;
	(void)ioctl(file, FS_IOC_SETFLAGS, &flags);
}

/* Returns 0 or an errno. */
static int
file_extend(int file, uint64_t size)
{
	return ftruncate(file, (off_t)size) == 0 && fsync(file) == 0 ? 0 : errno;
}

static int
name_extend(const struct disk_files *d, const char *name, uint64_t size)
{
	int file = openat(d->folder, name, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NOCTTY);
	if (file < 0)
		return -errno;
	int result = file_extend(file, size);
	close(file);
	return -result;
}

/* It gets its name when it is whole. */
int
disk_files_make(const struct disk_files *d, const char *name, uint64_t size, bool filled)
{
	struct stat status;
	struct file_draft draft;
	if (strlen(name) + sizeof(".new") > DISK_NAME_SIZE)
		return -ENAMETOOLONG;
	if (d->reads)
		return -EROFS;
	if (fstatat(d->folder, name, &status, 0) == 0)
		return (uint64_t)status.st_size >= size ? 0 : name_extend(d, name, size);
	if (errno != ENOENT)
		return -errno;
	int result = file_draft_open(&draft, d->folder, name, FILE_MODE);
	if (result != 0)
		return result;
	file_in_place(draft.file);
	result = ftruncate(draft.file, (off_t)size) == 0 ? 0 : -errno;
	if (result == 0 && filled)
		result = -file_fill(draft.file, size);
	return file_draft_finish(&draft, result);
}

int
disk_files_add(struct disk_files *d, const char *name)
{
	if (d->count == DISK_FILES_MAX)
		return -EMFILE;
	int file = file_open(d, name);
	if (file < 0)
		return -errno;
	/* What a process that was killed had written may be in the page cache alone. */
	if (!d->reads && fsync(file) != 0) {
		int result = -errno;
		close(file);
		return result;
	}
	d->files[d->count] = file;
	snprintf(d->names[d->count], DISK_NAME_SIZE, "%s", name);
	return (int)d->count++;
}

int64_t
disk_files_size(const struct disk_files *d, uint32_t file)
{
	struct stat status;
	check(file < d->count);
	if (fstat(d->files[file], &status) != 0)
		return -errno;
	return S_ISREG(status.st_mode) ? status.st_size : -EINVAL;
}

/* Where the file system cannot say, all may be. */
static int64_t
file_used(int file, int64_t size)
{
	int64_t end = 0;
	while (size >= 0 && end < size) {
		off_t begin = lseek(file, end, SEEK_DATA);
		if (begin < 0 && errno == ENXIO)
			break;
		end = begin < 0 ? size : lseek(file, begin, SEEK_HOLE);
		if (end < 0)
			return size;
	}
	end = (end + DISK_UNIT - 1) / DISK_UNIT * DISK_UNIT;
	return end < size ? end : size;
}

int64_t
disk_files_used(const struct disk_files *d, uint32_t file)
{
	int64_t size = disk_files_size(d, file);
	return file_used(d->files[file], size);
}

int
disk_files_read(const struct disk_files *d, const struct disk_place *place, void *bytes)
{
	check(place->file < d->count);
	for (uint32_t at = 0; at < place->size;) {
		ssize_t got = pread(d->files[place->file], (uint8_t *)bytes + at, place->size - at,
		    (off_t)(place->offset + at));
		if (got < 0 && errno == EINTR)
			continue;
		if (got <= 0)
			return got < 0 ? -errno : -EIO;
		at += (uint32_t)got;
	}
	return 0;
}

int
disk_files_write(const struct disk_files *d, const struct disk_place *place, const void *bytes)
{
	check(place->file < d->count && !d->reads);
	for (uint32_t at = 0; at < place->size;) {
		ssize_t written = pwrite(d->files[place->file], (const uint8_t *)bytes + at,
		    place->size - at, (off_t)(place->offset + at));
		if (written < 0 && errno == EINTR)
			continue;
		if (written <= 0)
			return written < 0 ? -errno : -EIO;
		at += (uint32_t)written;
	}
	return 0;
}

/* A file system that cannot allocate ahead refuses the write instead, which then waits. */
static int
places_change(const struct disk_files *d, const struct disk_write *write, int mode)
{
	const struct disk_place *place = &write->place;
	off_t size = place->size;
	if (size == 0)
		size = disk_files_size(d, place->file) - (off_t)place->offset;
	for (uint64_t i = 0; size > 0 && i <= write->repeats;) {
		off_t offset = (off_t)(place->offset + i * write->stride);
		if (fallocate(d->files[place->file], mode, offset, size) == 0)
			i++;
		else if (errno != EINTR)
			return errno == EOPNOTSUPP ? 0 : -errno;
	}
	return 0;
}

static int
names_exchange(struct disk_files *d, uint32_t a, uint32_t b)
{
	char name[DISK_NAME_SIZE];
	if (renameat2(d->folder, d->names[a], d->folder, d->names[b], RENAME_EXCHANGE) != 0)
		return errno == EIO ? -EIO : -EOPNOTSUPP;
	memcpy(name, d->names[a], sizeof(name));
	memcpy(d->names[a], d->names[b], sizeof(name));
	memcpy(d->names[b], name, sizeof(name));
	return fsync(d->folder) == 0 ? 0 : -EIO;
}

int
disk_files_act(struct disk_files *d, const struct disk_write *write)
{
	const struct disk_place *place = &write->place;
	int result = 0;
	check(place->file < d->count && write->other < d->count && !d->reads);
	switch (write->action) {
	case DISK_WRITE:
		result = disk_files_write(d, place, write->bytes);
		break;
	case DISK_ALLOCATE:
		result = places_change(d, write, FALLOC_FL_KEEP_SIZE);
		break;
	case DISK_RELEASE:
		/* If it fails, the space merely stays in use. */
		(void)places_change(d, write, FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE);
		break;
	case DISK_EXTEND:
		result = -file_extend(d->files[place->file], place->offset);
		break;
	case DISK_EXCHANGE:
		result = names_exchange(d, place->file, write->other);
		break;
	}
	return result == -EDQUOT ? -ENOSPC : result;
}

static void
peer_file_read(int file, disk_visitor *visit, void *context)
{
	int64_t used = file_used(file, lseek(file, 0, SEEK_END));
	uint8_t *bytes = used > 0 && used <= PEER_SIZE_MAX ? malloc((size_t)used) : NULL;
	ssize_t got = bytes != NULL ? pread(file, bytes, (size_t)used, 0) : 0;
	if (got > 0)
		visit(context, bytes, (uint64_t)got);
	free(bytes);
}

void
disk_files_peers_read(
    const struct disk_files *d, const char *name, disk_visitor *visit, void *context)
{
	char path[DISK_NAME_SIZE];
	struct stat own;
	struct stat peer;
	if (fstat(d->folder, &own) != 0)
		return;
	for (uint32_t replica = 0; replica < LIMIT_REPLICAS; replica++) {
		snprintf(path, sizeof(path), "../replica-%u", replica);
		if (fstatat(d->folder, path, &peer, 0) != 0 ||
		    (peer.st_dev == own.st_dev && peer.st_ino == own.st_ino))
			continue;
		for (uint32_t i = 0; i < DISK_FILES_MAX; i++) {
			snprintf(path, sizeof(path), "../replica-%u/%.16s-%04u", replica, name, i);
			int file = openat(d->folder, path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
			if (file < 0)
				continue;
			peer_file_read(file, visit, context);
			close(file);
		}
	}
}
