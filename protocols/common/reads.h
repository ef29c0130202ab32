/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Read-only operations that wait at a leader, in order of arrival, until the state is recent enough
 * and the leadership is confirmed. When the queue is full a read is dropped, and its client has it
 * ordered instead. Owned by one machine.
 */
#ifndef OSKR_PROTOCOLS_COMMON_READS_H
#define OSKR_PROTOCOLS_COMMON_READS_H

#include "protocols/common/apply.h"

enum { READS_PER_STEP = 8 }; /* deliveries per call of reads_deliver() */

/* What a read waits for. */
struct reads_barrier {
	uint64_t seq;	/* this entry is executed */
	uint64_t round; /* `confirmed` has reached this; 0 where the entry is the confirmation */
};

struct reads {
	struct pool pool;
	struct reads_barrier *barriers; /* by cell */
	struct reads_barrier highest;	/* of all reads since reads_drop() */
	uint64_t confirmed; /* set by the owner: the last round that a quorum has answered */
	uint64_t served;    /* a figure */
};

/* Bytes for reads_init(), a multiple of 64. */
size_t reads_size(const struct protocol_config *config);
void reads_init(struct reads *reads, const struct protocol_config *config, void *memory);
/* Keeps a copy of an authentic READ. */
void reads_add(struct reads *reads, const struct message *m, struct reads_barrier barrier);

static inline bool
reads_ready(const struct reads *reads, const struct apply *a)
{
	if (reads->pool.first == 0 || a->moving)
		return false;
	const struct reads_barrier *barrier = &reads->barriers[reads->pool.first - 1];
	return barrier->seq <= a->executed && barrier->round <= reads->confirmed;
}

/* Only on EVENT_TIMEOUT: a later message of the burst would overwrite the delivered bytes. */
void reads_deliver(struct reads *reads, const struct apply *a, struct outbox *out);
/* The replica no longer leads. */
void reads_drop(struct reads *reads);

#endif
