/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Writes through io_uring: the part of lcore/host/disk.h for an lcore that may make system calls.
 * A write takes one call, and its completion is read from memory. One thread at a time.
 */
#ifndef OSKR_LCORE_DISK_URING_H
#define OSKR_LCORE_DISK_URING_H

#include "engine/disk/disk.h"

enum { DISK_URING_WRITES = 32 }; /* in progress at once */

struct disk_uring;

struct disk_uring_completion {
	struct disk_write write;
	uint64_t begin_ns; /* CLOCK_MONOTONIC */
	int result;	   /* bytes written, or a negative errno */
};

/*
 * NULL: the kernel refuses io_uring or is older than 5.12, or OSKR_IO_URING=0 is set.
 *
 * Such writes can outlive a killed process. So the ring holds on to `lock`, a descriptor with a
 * flock(2), which keeps the next process out until the last write has ended.
 */
struct disk_uring *disk_uring_open(int lock);

/* No write is in progress. NULL is allowed. */
void disk_uring_close(struct disk_uring *u);

/* Starts a write to `file`, and never waits. False: it is full, or the kernel has refused. */
bool disk_uring_write(struct disk_uring *u, int file, const struct disk_write *write);

/* False: no further write has ended. */
bool disk_uring_take(struct disk_uring *u, struct disk_uring_completion *completion);

/* Readable when there is a completion to take. -1: no write is in progress. NULL is allowed. */
int disk_uring_file(const struct disk_uring *u);

#endif
