/* SPDX-License-Identifier: Apache-2.0 */
/* The shape of a new archive's files (engine/disk/archive.h). Pure arithmetic. */
#ifndef OSKR_ENGINE_ARCHIVE_SIZE_H
#define OSKR_ENGINE_ARCHIVE_SIZE_H

#include "engine/disk/archive.h"

/* The number and size of the snapshot files, which depend on the region alone. */
struct journal_shape snapshots_shape(uint64_t region_size);

#endif
