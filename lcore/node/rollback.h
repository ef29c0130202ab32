/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The writes at the end of a replica's log that it does not know to be committed. If the others go
 * on without them, they were either never acknowledged, or a peer has lost them with a disk image.
 * No disk can tell which, so they are saved in DIR/rollback-<time>.resp: the store's as Redis
 * commands, and any other operation as one bulk string.
 *
 * One thread at a time. It allocates and writes, but only when a replica loses or regains its
 * peers.
 */
#ifndef OSKR_LCORE_ROLLBACK_H
#define OSKR_LCORE_ROLLBACK_H

#include <stddef.h>
#include <stdio.h>

#include "engine/net/roster.h"

enum { ROLLBACK_TEXT_SIZE = 400 };

struct replica;

/* Zero: it holds nothing. */
struct rollback {
	char *commands;
	size_t size;
	struct rollback_batch *batches; /* those with writes, in their order */
	size_t count;
	uint64_t failed_us; /* when the disk last refused them */
};

/* Copies the writes after `position` out of the log. No other thread may run the machines. */
void rollback_take(struct rollback *b, const struct replica *r, uint64_t position);
void rollback_free(struct rollback *b);

enum rollback_outcome { ROLLBACK_NONE, ROLLBACK_SAVED, ROLLBACK_FAILED };

/*
 * Saves those that a history with the batch `resumed` lacks, if any; without a position, that is
 * the time at which the history ended. `text` is a line for the log, or empty. After a failure it
 * keeps them, and tries again once a second.
 */
enum rollback_outcome rollback_save(struct rollback *b, struct roster_point resumed,
    const char *folder, char text[ROLLBACK_TEXT_SIZE]);

/* Writes one bulk string of such a file. */
void rollback_bulk_write(FILE *out, const void *bytes, size_t size);

#endif
