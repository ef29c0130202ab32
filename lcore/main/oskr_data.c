/* SPDX-License-Identifier: Apache-2.0 */
/*
 * oskr-data: looks at what replicas have on disk (docs/internals/data-directory.md). Exit status 0:
 * all is whole; 1: something is damaged; 2: it could not look.
 */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "config/limits.h"
#include "crypto/keys.h"
#include "lcore/host/data_initial.h"
#include "lcore/host/data_look.h"
#include "lcore/host/data_orphans.h"
#include "lcore/host/data_starts.h"
#include "lcore/host/disk.h"
#include "oskr_version.h"

enum { STATUS_DAMAGED = 1, STATUS_FAILED = 2 };

static const char usage[] =
    "Usage: oskr-data verify|list|explain|recover DIR\n"
    "\n"
    "Looks at what replicas have on disk. DIR is what --data named, or the folder of\n"
    "one replica in it. No replica may be running on it. Only recover changes it.\n"
    "\n"
    "  verify    open it as a start does: manifest, keys, records, snapshot's root\n"
    "  list      a line for each record: messages, and pages of snapshots\n"
    "  explain   whose it is, what a start will find, and what to do about damage\n"
    "  recover   replace a lost or damaged DIR/cluster; then start with the former\n"
    "            options\n"
    "  -h, --help\n"
    "  --version\n"
    "\n"
    "Exit status: 0 all is whole; 1 something is damaged; 2 it could not look.\n";

static const char *const acts[DATA_ACTS_COUNT] = {"verify", "list", "explain"};

static const int statuses[] = {
    [DATA_WHOLE] = EXIT_SUCCESS,
    [DATA_DAMAGED] = STATUS_DAMAGED,
    [DATA_REFUSED] = STATUS_DAMAGED,
    [DATA_UNREADABLE] = STATUS_FAILED,
};

/* NULL: it is in epoch 0, or has no journal of its epoch. */
static struct disk *
journal_disk_open(const char *folder, const struct disk *snapshots)
{
	char path[DATA_PATH_SIZE];
	char prefix[NAME_MAX];
	char error[DISK_ERROR_SIZE];
	struct disk *disk = NULL;
	uint64_t epoch = data_look_epoch(snapshots);
	DIR *files = epoch > 0 ? opendir(folder) : NULL;
	if (files == NULL)
		return NULL;
	size_t size = (size_t)snprintf(prefix, sizeof(prefix), "epoch-%lu-", epoch);
	for (const struct dirent *entry; disk == NULL && (entry = readdir(files)) != NULL;) {
		(void)snprintf(path, sizeof(path), "%.3000s/%s", folder, entry->d_name);
		if (strncmp(entry->d_name, prefix, size) == 0 && strchr(entry->d_name, '.') == NULL)
			disk = disk_open_read(path, error);
	}
	closedir(files);
	return disk;
}

static enum data_state
folder_look(struct data_subject subject, enum data_act act)
{
	char error[DISK_ERROR_SIZE];
	struct disk *disk = disk_open_read(subject.name, error);
	if (disk == NULL) {
		fprintf(stderr, "oskr-data: %s\n", error);
		return DATA_UNREADABLE;
	}
	struct disk *journal_disk = journal_disk_open(subject.name, disk);
	subject.disk = disk;
	subject.journal_disk = journal_disk;
	enum data_state state = data_look(&subject, act);
	disk_close(journal_disk);
	disk_close(disk);
	return state;
}

/* Bit i: the folder of replica i is there. */
static replica_set
replicas_present(const char *folder)
{
	struct stat status;
	char path[DATA_PATH_SIZE];
	replica_set present = 0;
	for (uint32_t i = 0; i < LIMIT_REPLICAS; i++) {
		(void)snprintf(path, sizeof(path), "%s/replica-%u", folder, i);
		present |= (replica_set)(stat(path, &status) == 0) << i;
	}
	return present;
}

static enum data_state
replicas_look(const char *folder, const struct manifest *m, enum data_act act)
{
	char path[DATA_PATH_SIZE];
	replica_set present = replicas_present(folder);
	uint64_t count = manifest_number(m, "replicas");
	bool apart = manifest_text(m, "replica") != NULL;
	enum data_state worst = DATA_WHOLE;
	uint32_t lost = 0;
	replica_set whole = 0;
	for (uint32_t i = 0; i < LIMIT_REPLICAS; i++) {
		bool there = set_has(present, i);
		bool own = apart ? i == manifest_number(m, "replica") : i < count;
		if (count > 0 ? !own : !there)
			continue;
		(void)snprintf(path, sizeof(path), "%s/replica-%u", folder, i);
		const struct data_subject subject = {
		    .name = path, .manifest = m, .replica = (uint16_t)i};
		enum data_state state = there ? folder_look(subject, act) : DATA_DAMAGED;
		if (!there)
			printf("%s: DAMAGED: it is missing\n", path);
		worst = state > worst ? state : worst;
		lost += state == DATA_DAMAGED;
		whole |= (replica_set)(state == DATA_WHOLE) << i;
	}
	if (count > 1 && lost > manifest_number(m, "faults"))
		printf("%s: too many replicas are damaged for a start: restore a backup\n", folder);
	char error[DATA_ERROR_SIZE];
	uint64_t starts;
	if (count == 0 || data_starts_agree(folder, LIMIT_REPLICAS, ~whole, &starts, error))
		return worst;
	printf("%s: DAMAGED: %s\n", folder, error);
	return worst > DATA_REFUSED ? worst : DATA_REFUSED;
}

/* A start replaces a key that is empty. */
static bool
keys_are_whole(const char *folder)
{
	char path[DATA_PATH_SIZE];
	char error[KEYS_ERROR_SIZE];
	struct key_pair pair;
	struct stat status;
	for (uint32_t i = 0;; i++) {
		(void)snprintf(path, sizeof(path), "%s/node-%u.pem", folder, i);
		if (stat(path, &status) != 0)
			return true;
		if (status.st_size > 0 && keys_load_secret(path, &pair, error) != 0) {
			printf("%s: DAMAGED: %s\n", folder, error);
			return false;
		}
	}
}

static enum data_state
all_look(const char *folder, enum data_act act)
{
	static const struct manifest unknown;
	char error[DATA_ERROR_SIZE];
	struct manifest m;
	enum manifest_result result = manifest_read(&m, folder, error);
	if (result == MANIFEST_UNUSABLE) {
		fprintf(stderr, "oskr-data: %s\n", error);
		return DATA_UNREADABLE;
	}
	const struct app_initial *initial = NULL;
	if (act != DATA_LIST && result == MANIFEST_READ &&
	    !data_initial_read(folder, &m, &initial, error)) {
		printf("%s: DAMAGED: %s\n", folder, error);
		return DATA_REFUSED;
	}
	if (initial != NULL)
		printf("%s/" DATA_INITIAL ": whole: for version %u of %s\n", folder,
		    initial->version, initial->name);
	if (m.format == 0 && replicas_present(folder) == 0)
		return initial != NULL
			   ? DATA_WHOLE
			   : folder_look(
				 (struct data_subject){.name = folder, .manifest = &unknown}, act);
	if (act == DATA_LIST)
		return replicas_look(folder, &unknown, act);
	if (result == MANIFEST_DAMAGED || !manifest_keys_exist(&m, folder, error) ||
	    !orphans_of_upgrade_absent(&m, folder, error) ||
	    (m.format == 0 && !orphans_are_empty(folder, error))) {
		printf("%s: DAMAGED: %s\n", folder, error);
	} else if (m.format == 0) {
		printf("%s: whole: no data yet, its first start was interrupted\n", folder);
		return DATA_WHOLE;
	} else if (keys_are_whole(folder)) {
		return replicas_look(folder, &m, act);
	}
	enum data_state state = replicas_look(folder, &unknown, DATA_VERIFY);
	return state > DATA_REFUSED ? state : DATA_REFUSED;
}

static int
recover(const char *folder)
{
	char error[DATA_ERROR_SIZE];
	if (!orphans_adopt(folder, error)) {
		fprintf(stderr, "oskr-data: %s\n", error);
		return STATUS_FAILED;
	}
	printf(
	    "%s/cluster is replaced. The next start records its options and cannot check them all: "
	    "copy the folder, then start with exactly the former options. If 0.2.0 created it, "
	    "also give that release's defaults: --app-memory 256 for a store, and its "
	    "--checkpoint-interval (docs/internals/data-directory.md)\n",
	    folder);
	return EXIT_SUCCESS;
}

int
main(int argc, char **argv)
{
	if (argc == 2 && (strcmp(argv[1], "-h") == 0 || strcmp(argv[1], "--help") == 0)) {
		fputs(usage, stdout);
		return EXIT_SUCCESS;
	}
	if (argc == 2 && strcmp(argv[1], "--version") == 0)
		return puts("oskr-data " OSKR_VERSION) < 0 ? STATUS_FAILED : EXIT_SUCCESS;
	if (argc == 3 && strcmp(argv[1], "recover") == 0)
		return recover(argv[2]);
	for (uint32_t i = 0; argc == 3 && i < DATA_ACTS_COUNT; i++) {
		if (strcmp(argv[1], acts[i]) == 0)
			return statuses[all_look(argv[2], (enum data_act)i)];
	}
	fprintf(stderr,
	    "oskr-data: say verify, list, explain or recover, and one folder (-h explains)\n");
	return STATUS_FAILED;
}
