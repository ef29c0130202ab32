/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Journal files in a directory without a manifest. Either a first start was interrupted and they
 * hold nothing, or the manifest was lost and they must not be touched. Start only; no DPDK.
 */
#ifndef OSKR_LCORE_DATA_ORPHANS_H
#define OSKR_LCORE_DATA_ORPHANS_H

#include "lcore/host/data_manifest.h"

/* False with one line in `error`, here and below: a file holds data, or cannot be read. */
bool orphans_are_empty(const char *folder, char *error);

/* Removes them if they are empty. */
bool orphans_remove(const char *folder, char *error);

/* Writes a manifest with the id that their blocks imply. The next start adds its options. */
bool orphans_adopt(const char *folder, char *error);

/*
 * Newer files beside a manifest of format 1 were left when a backup was copied over an
 * upgraded directory. They describe other journals. False, with one line in `error`, if any exist.
 */
bool orphans_of_upgrade_absent(const struct manifest *m, const char *folder, char *error);

#endif
