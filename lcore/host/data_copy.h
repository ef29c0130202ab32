/* SPDX-License-Identifier: Apache-2.0 */
/* A copy of a member's data directory inside it, which offline commands can read. It blocks. */
#ifndef OSKR_LCORE_DATA_COPY_H
#define OSKR_LCORE_DATA_COPY_H

/*
 * Copies the manifest, the chain and DATA/REPLICA to DATA/NAME, which appears whole and durable or
 * not at all. Holes stay holes. It takes a quarter of the free space at most, so that the store
 * keeps its room. `error` is one line of DATA_ERROR_SIZE bytes.
 */
bool data_copy(const char *data, const char *replica, const char *name, char *error);

/* Removes what an interrupted data_copy() has left. */
void data_copy_abandon(const char *data);

#endif
