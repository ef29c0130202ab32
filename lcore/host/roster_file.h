/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The file DIR/replica-<i>/runs: a struct roster_record with a version and a checksum, replaced
 * whole or not at all. It changes when a replica starts, and as the peers' journals grow. A
 * short-lived thread writes it, so that the replica's lcore does not wait for the disk. Owned by
 * that lcore.
 */
#ifndef OSKR_LCORE_ROSTER_FILE_H
#define OSKR_LCORE_ROSTER_FILE_H

#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>

#include "engine/net/roster.h"

struct roster_file {
	char folder[PATH_MAX];
	struct roster_record record; /* as read, or to be written; the thread's while `busy` */
	int error;		     /* the errno of the last write, or 0; likewise */
	bool busy;
	atomic_bool done;
	pthread_t thread;
};

/* Reads `record`, and notices a copy. Returns 0, -ENOENT, or -EIO if the file is damaged. */
int roster_file_read(struct roster_file *f);

/* Writes `record` and sets `error`. */
void roster_file_write(struct roster_file *f);

/* Likewise, in place: that needs no free space, but a power cut may leave the file damaged. */
void roster_file_overwrite(struct roster_file *f);

/* The same in the background; it must not be `busy`. False: there is no thread to be had now. */
bool roster_file_begin(struct roster_file *f);

/* True, once, when a write in the background has ended. */
bool roster_file_end(struct roster_file *f, bool wait);

#endif
