/* SPDX-License-Identifier: Apache-2.0 */
/* See data_orphans.h. */
#include "lcore/host/data_orphans.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#include "config/limits.h"
#include "engine/disk/journal_scan.h"
#include "lcore/host/disk.h"

enum { PIECE_SIZE = 64 << 10, ID_BITS = 32 };

/* Returns 0 or an errno. */
typedef int orphan_action(int folder, const char *name);

static int
folder_walk(const char *path, orphan_action *action)
{
	DIR *folder = opendir(path);
	if (folder == NULL)
		return errno == ENOENT ? 0 : errno;
	int result = 0;
	while (result == 0) {
		errno = 0;
		const struct dirent *entry = readdir(folder);
		result = errno;
		if (entry == NULL)
			break;
		if (fnmatch(
			"@(journal-+([0-9])|snapshot-+([0-9])|parity-@(journal|snapshot))?(.new)",
			entry->d_name, FNM_EXTMATCH) == 0)
			result = action(dirfd(folder), entry->d_name);
	}
	closedir(folder);
	return result;
}

static bool
replicas_walk(const char *folder, orphan_action *action, char *error)
{
	char path[DATA_PATH_SIZE];
	for (uint32_t i = 0; i < LIMIT_REPLICAS; i++) {
		(void)snprintf(path, sizeof(path), "%s/replica-%u", folder, i);
		int result = folder_walk(path, action);
		if (result == ENOTEMPTY)
			return data_fail(error,
			    "--data %.120s/cluster is missing or empty, but replica-%u has data: "
			    "restore the file, or run oskr-data recover",
			    folder, i);
		if (result != 0)
			return data_fail(error, "--data %.160s: %s", path, strerror(result));
	}
	return true;
}

static int
zeroes_check(int file, off_t at)
{
	static const uint8_t zeroes[PIECE_SIZE];
	uint8_t piece[PIECE_SIZE];
	(void)posix_fadvise(
	    file, 0, 0, POSIX_FADV_RANDOM); /* holes read ahead would count as data */
	while ((at = lseek(file, at, SEEK_DATA)) >= 0) {
		ssize_t got = pread(file, piece, sizeof(piece), at);
		if (got <= 0)
			return got < 0 ? errno : 0;
		if (memcmp(piece, zeroes, (size_t)got) != 0)
			return ENOTEMPTY;
		at += got;
	}
	return errno == ENXIO ? 0 : errno;
}

/* Until the manifest exists, only the first unit of each journal's first file is written. */
static int
emptiness_check(int folder, const char *name)
{
	int file = openat(folder, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (file < 0)
		return errno;
	int result = zeroes_check(file, strstr(name, "-0000") != NULL ? DISK_UNIT : 0);
	close(file);
	return result;
}

static int
file_remove(int folder, const char *name)
{
	return unlinkat(folder, name, 0) == 0 && fsync(folder) == 0 ? 0 : errno;
}

bool
orphans_are_empty(const char *folder, char *error)
{
	return replicas_walk(folder, emptiness_check, error);
}

bool
orphans_remove(const char *folder, char *error)
{
	return orphans_are_empty(folder, error) && replicas_walk(folder, file_remove, error);
}

bool
orphans_of_upgrade_absent(const struct manifest *m, const char *folder, char *error)
{
	static const char *const names[] = {"parity-journal", "parity-snapshot", "runs"};
	char path[DATA_PATH_SIZE];
	for (uint32_t i = 0; m->format == 1 && i < LIMIT_REPLICAS; i++) {
		if (manifest_text(m, "replica") != NULL && manifest_number(m, "replica") != i)
			continue;
		for (size_t k = 0; k < sizeof(names) / sizeof(names[0]); k++) {
			(void)snprintf(path, sizeof(path), "%s/replica-%u/%s", folder, i, names[k]);
			if (access(path, F_OK) == 0)
				return data_fail(error,
				    "--data %.100s: a backup of 0.2.0 was restored over newer "
				    "files: remove replica-*/parity-* and replica-*/runs",
				    folder);
		}
	}
	return true;
}

/* ---- The id ------------------------------------------------------------- */

/* Flipping the bits `cause` of a directory's id flips the bits `effect` of a journal's. */
struct id_change {
	uint32_t cause;
	uint32_t effect;
};

/* basis[i] is zero, or has bit i as the lowest of its effect. */
static struct id_change
change_reduce(struct id_change change, const struct id_change *basis)
{
	for (uint32_t i = 0; i < ID_BITS; i++) {
		if ((change.effect >> i & 1) != 0) {
			change.cause ^= basis[i].cause;
			change.effect ^= basis[i].effect;
		}
	}
	return change;
}

/* journal_id() keeps the upper half and is affine in the lower: Gaussian elimination inverts it. */
static uint64_t
id_solve(const struct journal_header *header)
{
	uint64_t upper = header->id >> ID_BITS << ID_BITS;
	struct journal_owner owner = journal_block_owner(header, upper);
	struct id_change basis[ID_BITS] = {{0}};
	uint64_t origin = journal_id(&owner, "journal");
	for (uint32_t i = 0; i < ID_BITS; i++) {
		owner.id = upper | 1u << i;
		struct id_change change = {
		    1u << i, (uint32_t)(journal_id(&owner, "journal") ^ origin)};
		change = change_reduce(change, basis);
		if (change.effect != 0)
			basis[__builtin_ctz(change.effect)] = change;
	}
	struct id_change wanted = {.effect = (uint32_t)(header->id ^ origin)};
	wanted = change_reduce(wanted, basis);
	return wanted.effect == 0 ? upper | wanted.cause : 0;
}

/* 0: the journal has no whole block. */
static uint64_t
id_find(const struct disk *disk)
{
	char error[JOURNAL_ERROR_SIZE];
	struct journal_scan scan;
	const struct journal_options options = {.disk = disk, .name = "journal"};
	bool found = journal_scan_open(&scan, &options, error) && scan.last != NULL;
	uint64_t id = found ? id_solve(&scan.last->header) : 0;
	journal_scan_close(&scan);
	return id;
}

bool
orphans_adopt(const char *folder, char *error)
{
	char path[DATA_PATH_SIZE];
	struct manifest manifest;
	enum manifest_result result = manifest_read(&manifest, folder, error);
	if (result == MANIFEST_UNUSABLE)
		return false;
	if (result == MANIFEST_READ && manifest.format != 0)
		return data_fail(
		    error, "%.160s/cluster is whole: there is nothing to recover", folder);
	manifest_init(&manifest, 0);
	for (uint32_t i = 0; i < LIMIT_REPLICAS; i++) {
		(void)snprintf(path, sizeof(path), "%s/replica-%u", folder, i);
		if (access(path, F_OK) != 0)
			continue;
		struct disk *disk = disk_open_read(path, error);
		if (disk == NULL)
			return false;
		uint64_t id = id_find(disk);
		disk_close(disk);
		if (id != 0 && manifest.id != 0 && id != manifest.id)
			return data_fail(error,
			    "%.160s has replicas of several data directories: move the others away",
			    folder);
		manifest.id = id != 0 ? id : manifest.id;
	}
	if (manifest.id == 0)
		return data_fail(
		    error, "%.160s has no replica's journal: name what --data named", folder);
	return manifest_write(&manifest, folder, error);
}
