/* SPDX-License-Identifier: Apache-2.0 */
/* See data_epoch.h. */
#include "lcore/host/data_epoch.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/api/quorum.h"
#include "engine/base/file_replace.h"
#include "lcore/host/disk.h"
#include "lcore/host/roster_file.h"

enum { FILE_MODE = 0600, FOLDER_MODE = 0700 };

static pthread_mutex_t mark_lock = PTHREAD_MUTEX_INITIALIZER;

ssize_t
data_chain_read(const char *folder, uint8_t *bytes, size_t capacity)
{
	return data_file_read(folder, "chain", bytes, capacity);
}

ssize_t
data_file_read(const char *folder, const char *name, void *bytes, size_t capacity)
{
	char path[DATA_PATH_SIZE];
	if (snprintf(path, sizeof(path), "%s/%s", folder, name) >= (int)sizeof(path))
		return -ENAMETOOLONG;
	int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (file < 0)
		return -errno;
	size_t size = 0;
	ssize_t got;
	while ((got = read(file, (uint8_t *)bytes + size, capacity - size)) > 0)
		size += (size_t)got;
	ssize_t result = got < 0 ? -errno : (ssize_t)size;
	close(file);
	return result;
}

bool
data_chain_write(const char *folder, const uint8_t *bytes, size_t size, char *error)
{
	return data_file_write(folder, "chain", bytes, size, error);
}

bool
data_file_write(const char *folder, const char *name, const void *bytes, size_t size, char *error)
{
	char path[PATH_MAX];
	int status = snprintf(path, sizeof(path), "%s/%s", folder, name) < (int)sizeof(path)
			 ? file_replace(path, FILE_MODE, bytes, size)
			 : -ENAMETOOLONG;
	return status == 0 ||
	       data_fail(error, "cannot write %.140s/%.40s: %s", folder, name, strerror(-status));
}

void
data_epoch_path(
    char path[DATA_PATH_SIZE], const char *replica, uint64_t epoch, const uint8_t *hash32)
{
	if (epoch == 0)
		(void)snprintf(path, DATA_PATH_SIZE, "%s", replica);
	else
		(void)snprintf(path, DATA_PATH_SIZE, "%.4000s/epoch-%lu-%02x%02x%02x%02x", replica,
		    epoch, hash32[0], hash32[1], hash32[2], hash32[3]);
}

/* Without a write, so that it works on a full disk. */
static void
mark_remove(const char *data)
{
	int folder = open(data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (folder < 0)
		return;
	if (unlinkat(folder, "runs", 0) == 0)
		(void)fsync(folder);
	close(folder);
}

static void
mark_write(const char *data, uint64_t incarnation, uint64_t epoch)
{
	struct roster_file mark = {.record.history = {.runs = epoch, .nonces = {incarnation}}};
	(void)snprintf(mark.folder, sizeof(mark.folder), "%s", data);
	roster_file_write(&mark);
	if (mark.error != 0)
		mark_remove(data);
}

void
data_original_mark(const char *data, uint64_t incarnation, uint64_t epoch)
{
	pthread_mutex_lock(&mark_lock);
	mark_write(data, incarnation, epoch);
	pthread_mutex_unlock(&mark_lock);
}

void
data_original_unmark(const char *data)
{
	pthread_mutex_lock(&mark_lock);
	mark_remove(data);
	pthread_mutex_unlock(&mark_lock);
}

void
data_original_advance(const char *data, uint64_t incarnation, uint64_t epoch)
{
	pthread_mutex_lock(&mark_lock);
	if (data_is_original(data, incarnation, epoch))
		mark_write(data, incarnation, epoch);
	else if (!data_is_original(data, incarnation, UINT64_MAX))
		mark_remove(data); /* another backup could make a void one valid again */
	pthread_mutex_unlock(&mark_lock);
}

bool
data_is_original(const char *data, uint64_t incarnation, uint64_t epoch)
{
	struct roster_file mark = {0};
	(void)snprintf(mark.folder, sizeof(mark.folder), "%s", data);
	return roster_file_read(&mark) == 0 && (mark.record.flags & ROSTER_COPIED) == 0 &&
	       mark.record.history.nonces[0] == incarnation && mark.record.history.runs < epoch;
}

static bool
folder_fill(const char *folder, const struct archive_config *archive, uint32_t replicas_count,
    uint64_t flags, char *error)
{
	char why[ARCHIVE_ERROR_SIZE];
	struct archive_config config = *archive;
	struct roster_file runs = {.record.flags = flags};
	config.error = why;
	if (!archive_journal_create(&config))
		return data_fail(error, "--data %.120s/%.120s", folder, why);
	if (replicas_count == 1)
		return true;
	if (config.restarted)
		runs.record.ran =
		    quorum_everybody(replicas_count) & ~replica_bit(config.owner.replica);
	(void)snprintf(runs.folder, sizeof(runs.folder), "%s", folder);
	roster_file_write(&runs);
	return runs.error == 0 ||
	       data_fail(error, "--data %.160s/runs: %s", folder, strerror(runs.error));
}

bool
data_epoch_fill(
    const char *folder, const struct archive_config *archive, uint32_t replicas_count, char *error)
{
	return folder_fill(folder, archive, replicas_count, ROSTER_EMPTY, error);
}

static void
folder_remove(const char *path)
{
	DIR *folder = opendir(path);
	if (folder == NULL)
		return;
	for (const struct dirent *entry; (entry = readdir(folder)) != NULL;)
		(void)unlinkat(dirfd(folder), entry->d_name, 0);
	closedir(folder);
	(void)rmdir(path);
}

bool
data_epoch_create(const char *folder, const struct archive_config *archive, uint32_t replicas_count,
    bool original, char *error)
{
	char draft[DATA_PATH_SIZE];
	struct archive_config config = *archive;
	/* A copy may have voted, so a quorum that remembers nobody must not take it for new. */
	uint64_t flags = original ? 0 : ROSTER_EMPTY | (archive->restarted ? 0 : ROSTER_COPIED);
	(void)snprintf(draft, sizeof(draft), "%.4000s.new", folder);
	folder_remove(draft);
	folder_remove(folder);
	if (mkdir(draft, FOLDER_MODE) != 0)
		return data_fail(error, "--data %.160s: %s", draft, strerror(errno));
	struct disk *disk = disk_open(draft, error);
	config.disk = disk;
	bool done = disk != NULL && folder_fill(draft, &config, replicas_count, flags, error);
	disk_close(disk);
	int status = done ? file_rename(AT_FDCWD, draft, folder) : 0;
	if (status != 0)
		done = data_fail(error, "--data %.160s: %s", folder, strerror(-status));
	if (!done)
		folder_remove(draft);
	return done;
}

static bool
is_kept(const char *path, const char *const *kept, uint32_t kept_count)
{
	for (uint32_t i = 0; i < kept_count; i++) {
		if (strcmp(path, kept[i]) == 0)
			return true;
	}
	return false;
}

static bool
begins(const char *name, const char *prefix)
{
	return strncmp(name, prefix, strlen(prefix)) == 0;
}

/* The snapshots' disk may still have it open, and then only truncation frees its blocks. */
static void
file_remove(const char *path)
{
	int file = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
	if (unlink(path) == 0 && file >= 0)
		(void)!ftruncate(file, 0);
	if (file >= 0)
		close(file);
}

void
data_epochs_prune(const char *replica, const char *const *kept, uint32_t kept_count)
{
	char path[DATA_PATH_SIZE];
	bool first_kept = is_kept(replica, kept, kept_count);
	DIR *folder = opendir(replica);
	if (folder == NULL)
		return;
	for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
		const char *name = entry->d_name;
		if (snprintf(path, sizeof(path), "%s/%s", replica, name) >= (int)sizeof(path))
			continue;
		if (begins(name, "epoch-") && !is_kept(path, kept, kept_count))
			folder_remove(path);
		if (!first_kept && (begins(name, "journal-") || begins(name, "parity-journal") ||
				       begins(name, "runs")))
			file_remove(path);
	}
	closedir(folder);
}
