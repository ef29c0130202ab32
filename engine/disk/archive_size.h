/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a new archive (engine/disk/archive.h) takes on disk, before anything is made: for a start
 * that says so where there is no room. Pure arithmetic.
 */
#ifndef OSKR_ENGINE_ARCHIVE_SIZE_H
#define OSKR_ENGINE_ARCHIVE_SIZE_H

#include "engine/disk/archive.h"

/* Bytes of all its files, for a state whose region has so many. */
uint64_t archive_disk_size(const struct archive_config *config, uint64_t region_size);

/* Bytes of those that snapshots take. */
uint64_t snapshots_disk_size(const struct state *state);

/* The number and size of the snapshot files, which depend on the region alone. */
struct journal_shape snapshots_shape(uint64_t region_size);

#endif
