/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica would make of its journal under a given checkpoint interval, without executing
 * anything. A replay (remember.c) frees the log only at stable checkpoints that the interval
 * provides for, and drops the requests that find no room. For a start that does not know the former
 * interval; the caller owns the memory.
 */
#ifndef OSKR_PROTOCOLS_NEOBFT_REHEARSAL_H
#define OSKR_PROTOCOLS_NEOBFT_REHEARSAL_H

#include "protocols/neobft/neobft.h"

enum { REHEARSAL_SLOTS = 1 << 14 }; /* more than any log has */

/* Stable checkpoints that the former interval caused: neither a PROBE nor a view's beginning. */
struct neobft_periodic {
	uint64_t divisor; /* the greatest common one; 0: there are none */
	uint64_t last;
	uint64_t step; /* its distance from the one before; 0: there is none */
};

struct rehearsal_slot {
	uint64_t rank;
	uint64_t seq;
	bool requests; /* false: it has a checkpoint under any interval */
	bool dropped;
};

struct neobft_rehearsal {
	uint64_t interval;
	uint64_t slots_count;
	uint16_t replicas_count;
	struct start start; /* this and the next two are as in struct neobft */
	uint64_t executed;
	uint64_t floor;
	struct neobft_periodic periodic;
	bool skipped; /* the replica voted on both sides of a multiple of the interval, but not for
			 it */
	struct rehearsal_slot slots[REHEARSAL_SLOTS];
};

/* `snapshot` is the position of the replica's last snapshot, or 0. */
void neobft_rehearsal_init(
    struct neobft_rehearsal *r, const struct protocol_config *config, uint64_t snapshot);
/* The journal's next message, of `size` bytes. Any bytes will do. */
void neobft_rehearsal_add(struct neobft_rehearsal *r, const uint8_t *bytes, size_t size);
/* After the last message: would the log end before the journal's does? */
bool neobft_rehearsal_loses(const struct neobft_rehearsal *r);

#endif
