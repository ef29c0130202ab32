/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Rebuilds the state from a data directory that no replica runs on, without writing to it: the
 * snapshot, the journal as a start replays it, and then the batches that the replica had accepted
 * but not seen committed. The application is the store, unless app_file_load() has been called.
 */
#ifndef OSKR_LCORE_DUMP_OFFLINE_H
#define OSKR_LCORE_DUMP_OFFLINE_H

#include "engine/state/executor.h"
#include "lcore/host/data_manifest.h"
#include "lcore/store/dump/dump.h"

/*
 * Each path is a data directory of one cluster, or one replica's folder in it. Takes the most
 * advanced replica (rank.h), and says on stderr what may be missing.
 * The result lasts until offline_close(), which is due in any case.
 */
struct executor *offline_open(const char *const *paths, uint32_t count);

/*
 * After offline_open(): does the state have every acknowledged operation, provided that no
 * replica has lied? That takes n - f intact replicas, and no log in doubt.
 */
bool offline_is_complete(void);

/* After offline_open(): the manifest of the directory that was taken. */
const struct manifest *offline_manifest(void);

/* Before offline_open(): leaves out the operations after this position. */
void offline_limit(uint64_t position);

void offline_close(void);

#endif
