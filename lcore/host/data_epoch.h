/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What epochs add to a member's data directory (docs/internals/data-directory.md):
 *
 *     DIR/chain                          the agent's file
 *     DIR/runs                           the mark: an epoch and an incarnation, as a record of runs
 *     DIR/replica-<i>/epoch-<e>-<hash>/  the journal and the runs of a later epoch than 0
 *
 * Any thread; no DPDK. Errors are one line of DATA_ERROR_SIZE bytes.
 */
#ifndef OSKR_LCORE_DATA_EPOCH_H
#define OSKR_LCORE_DATA_EPOCH_H

#include <sys/types.h>

#include "engine/disk/archive.h"
#include "lcore/host/data_manifest.h"

/* Reads FOLDER/NAME. Returns its size, or a negative errno. */
ssize_t data_file_read(const char *folder, const char *name, void *bytes, size_t capacity);

/* Replaces it atomically and durably. */
bool data_file_write(
    const char *folder, const char *name, const void *bytes, size_t size, char *error);

/* The same for FOLDER/chain. */
ssize_t data_chain_read(const char *folder, uint8_t *bytes, size_t capacity);
bool data_chain_write(const char *folder, const uint8_t *bytes, size_t size, char *error);

/* The folder of an epoch's journal. That of epoch 0 is the replica's own. */
void data_epoch_path(
    char path[DATA_PATH_SIZE], const char *replica, uint64_t epoch, const uint8_t *hash32);

/*
 * The mark says that no directory of the member has voted after `epoch`. It is a new file each
 * time, so one from a backup does not pass for it. It is void beside the `chain` of another
 * incarnation. After a failure there is none.
 */
void data_original_mark(const char *data, uint64_t incarnation, uint64_t epoch);
void data_original_unmark(const char *data);
/* Before the first vote in `epoch`: moves the mark there, if the directory has one. */
void data_original_advance(const char *data, uint64_t incarnation, uint64_t epoch);
/* Whether it has a mark that is no copy and rules out a vote in `epoch`. */
bool data_is_original(const char *data, uint64_t incarnation, uint64_t epoch);

/*
 * Makes an empty journal and roster record on archive->disk, which is `folder`. With
 * archive->restarted they say that the replica may have voted among `replicas_count`.
 */
bool data_epoch_fill(
    const char *folder, const struct archive_config *archive, uint32_t replicas_count, char *error);

/*
 * The same in a folder of its own, which appears whole or not at all, in place of a former one.
 * `original`: the record is that of a directory with its data, which any quorum can confirm.
 */
bool data_epoch_create(const char *folder, const struct archive_config *archive,
    uint32_t replicas_count, bool original, char *error);

/* Removes the journals of all epochs but those in the folders `kept`. Failures leave files behind.
 */
void data_epochs_prune(const char *replica, const char *const *kept, uint32_t kept_count);

#endif
