/* SPDX-License-Identifier: Apache-2.0 */
/* Files of a folder, all of whose calls wait: the part of lcore/host/disk.h that threads share. */
#ifndef OSKR_LCORE_DISK_FILES_H
#define OSKR_LCORE_DISK_FILES_H

#include "engine/disk/disk.h"

enum { DISK_FILES_MAX = 1024, DISK_NAME_SIZE = 64 };

struct disk_files {
	int folder; /* locked */
	bool reads; /* and never writes */
	_Atomic uint32_t count;
	int files[DISK_FILES_MAX];
	char names[DISK_FILES_MAX][DISK_NAME_SIZE];
};

/* False with one line in `error` (DISK_ERROR_SIZE). */
bool disk_files_open(struct disk_files *d, const char *folder, bool reads, char *error);
void disk_files_close(struct disk_files *d);

/* As in struct disk: 0 or more, or a negative errno. Several threads may write at once. */
int disk_files_make(const struct disk_files *d, const char *name, uint64_t size, bool filled);
int disk_files_add(struct disk_files *d, const char *name);
int64_t disk_files_size(const struct disk_files *d, uint32_t file);
int64_t disk_files_used(const struct disk_files *d, uint32_t file);
int disk_files_read(const struct disk_files *d, const struct disk_place *place, void *bytes);
int disk_files_write(const struct disk_files *d, const struct disk_place *place, const void *bytes);

/* Any action of struct disk_write. Nothing else may use the files of an exchange meanwhile. */
int disk_files_act(struct disk_files *d, const struct disk_write *write);

/* Peers are the other folders `replica-N` beside this one. They may be in use. */
void disk_files_peers_read(
    const struct disk_files *d, const char *name, disk_visitor *visit, void *context);

#endif
