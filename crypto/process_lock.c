/* SPDX-License-Identifier: Apache-2.0 */
/* See process_lock.h. */
#include "crypto/process_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

enum { STEP_MS = 20, STEP_NS = 20000000 };

int
process_lock_file(int file, int wait_ms)
{
	const struct timespec step = {.tv_nsec = STEP_NS};
	for (int waited_ms = 0;; waited_ms += STEP_MS) {
		if (flock(file, LOCK_EX | LOCK_NB) == 0)
			return 0;
		if (errno != EINTR && (errno != EWOULDBLOCK || waited_ms >= wait_ms))
			return -errno;
		nanosleep(&step, NULL);
	}
}

int
process_lock(const char *path, const char *who, int wait_ms, char *error)
{
	int file = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
	int result = file < 0 ? -errno : process_lock_file(file, wait_ms);
	if (result == 0)
		return file;
	if (file >= 0)
		close(file);
	if (result == -EWOULDBLOCK) {
		snprintf(error, PROCESS_LOCK_ERROR_SIZE,
		    "%.300s: another process runs as %s with this key: end it first, or give "
		    "another --index",
		    path, who);
	} else {
		snprintf(error, PROCESS_LOCK_ERROR_SIZE, "%.300s: cannot be locked: %s", path,
		    strerror(-result));
	}
	return -1;
}
