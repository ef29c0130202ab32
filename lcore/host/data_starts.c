/* SPDX-License-Identifier: Apache-2.0 */
/* See data_starts.h. */
#include "lcore/host/data_starts.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "lcore/host/roster_file.h"

enum { ROUNDS = 2 };

/* A missing file counts as 0, as in a directory of 0.2.0. A damaged one is no evidence. */
bool
data_starts_agree(
    const char *folder, uint32_t replicas_count, replica_set lost, uint64_t *lowest, char *error)
{
	uint64_t low = UINT64_MAX;
	uint64_t high = 0;
	uint32_t oldest = 0;
	for (uint32_t i = 0; i < replicas_count; i++) {
		struct roster_file file = {0};
		(void)snprintf(file.folder, sizeof(file.folder), "%s/replica-%u", folder, i);
		if (set_has(lost, i) || roster_file_read(&file) == -EIO)
			continue;
		uint64_t count = file.record.history.runs;
		oldest = count < low ? i : oldest;
		low = count < low ? count : low;
		high = count > high ? count : high;
	}
	*lowest = low < high ? low : high;
	return high - *lowest < ROUNDS ||
	       data_fail(error,
		   "--data %.80s: replica-%u is an old copy: restore the whole directory from one "
		   "backup, or move that subdirectory away if the others are current",
		   folder, oldest);
}

bool
data_starts_raise(const char *folder, uint32_t replicas_count, uint64_t lowest, char *error)
{
	for (uint32_t round = 1; replicas_count > 1 && round <= ROUNDS; round++) {
		for (uint32_t i = 0; i < replicas_count; i++) {
			struct roster_file file = {0};
			(void)snprintf(
			    file.folder, sizeof(file.folder), "%s/replica-%u", folder, i);
			/* A verdict of lcore/run/cluster_audit.h stays. */
			(void)roster_file_read(&file);
			file.record.flags &= ROSTER_DIVERGED | ROSTER_DIFFERS;
			file.record.history.runs = lowest + round;
			roster_file_write(&file);
			int number = file.error;
			if (number == ENOSPC || number == EDQUOT)
				roster_file_overwrite(&file);
			if (file.error != 0)
				return data_fail(
				    error, "--data %.160s/runs: %s", file.folder, strerror(number));
		}
	}
	return true;
}
