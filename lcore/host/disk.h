/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A folder as a disk for journals (engine/disk/disk.h). An lcore leaves its writes in a
 * ring in memory; threads of this file take them, several at a time, and write past
 * the page cache (O_DIRECT) where the file system can. They sleep until they are called. That
 * is a system call, so only an lcore that is idle makes it; for a busy one the first thread that is
 * free looks into the ring now and then, the more seldom the less there is.
 *
 * An lcore that sleeps when idle gives plain writes to io_uring instead, where the kernel allows
 * it.
 *
 * An lcore never writes itself, however fast the disk: one write that hangs would stop every node
 * on that lcore, and nobody would be left to report it.
 *
 * Opened and closed on the main lcore. A folder that is open is locked: a second
 * process is refused, for as long as this one lives or the kernel has writes of it.
 */
#ifndef OSKR_LCORE_DISK_H
#define OSKR_LCORE_DISK_H

#include "engine/disk/disk.h"

enum {
	DISK_ERROR_SIZE = 256,
	DISK_THREADS = 4, /* writes of one replica that are under way at once */
};

/* The folder is there. NULL with one line in `error`. */
struct disk *disk_open(const char *folder, char *error);

/* The same for tools: nothing is ever written. */
struct disk *disk_open_read(const char *folder, char *error);

/*
 * The power goes, as far as the disk can tell: of the writes that have not ended some are there,
 * some in part, some not, and none is ever reported. What remains is to close it. Any thread.
 */
void disk_cut(struct disk *disk);

/*
 * For an lcore that sleeps and may make system calls. From now on each write calls a thread at
 * once, so the threads stop looking, and a thread calls `completed` after each write. A second
 * call does nothing. On the lcore that writes.
 */
void disk_notify(struct disk *disk, void (*completed)(void *self), void *self);

/*
 * For the same lcore, in each round of its loop: reports the writes that io_uring has completed.
 * True: there were some. Writes go there from the first call until the next `settle`.
 */
bool disk_poll(struct disk *disk);

/* A descriptor that is readable when disk_poll() has work; -1: none is to come. */
int disk_poll_file(const struct disk *disk);

/* Is a write waiting or in progress? On the same lcore. */
bool disk_busy(const struct disk *disk);

/* Ends what is under way. NULL does nothing. */
void disk_close(struct disk *disk);

/* For a thread that an lcore started: it may run on any CPU, and sleeps no longer than it asks. */
void disk_thread_unbind(void);

#endif
