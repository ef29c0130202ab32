/* SPDX-License-Identifier: Apache-2.0 */
/*
 * DIR/initial-state: the memory that `oskr migrate` has carried over to a new version of an
 * application. The file is a struct app_initial. Start only; no DPDK. Errors are one line of
 * DATA_ERROR_SIZE bytes.
 */
#ifndef OSKR_LCORE_DATA_INITIAL_H
#define OSKR_LCORE_DATA_INITIAL_H

#include "engine/apps/app_file.h"
#include "lcore/host/data_manifest.h"

/* The file's name, and that of its checksum in the manifest. */
#define DATA_INITIAL "initial-state"

/*
 * Maps the file, and checks it against the folder's manifest. *initial is NULL if the folder
 * rightly has none; otherwise it is valid until the next call.
 */
bool data_initial_read(
    const char *folder, const struct manifest *m, const struct app_initial **initial, char *error);

/*
 * Writes the file atomically and durably, in a folder that is empty or does not exist yet. The
 * format, checksum and page count of `head` are ignored.
 */
bool data_initial_write(
    const char *folder, struct app_initial head, const uint8_t *memory, char *error);

#endif
