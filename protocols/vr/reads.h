/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads that are not ordered. The paper's leases (section 6.2) trust clocks; here a majority
 * confirms the view after the READ has arrived, as in Raft's ReadIndex, and nothing is journalled.
 * The primary numbers these rounds in a COMMIT, and backups return the number in a PREPARE-OK. One
 * round serves all reads of a burst. Backups drop a READ, and its client then has it ordered.
 * Owned by the replica's core.
 */
#ifndef OSKR_PROTOCOLS_VR_READS_H
#define OSKR_PROTOCOLS_VR_READS_H

#include "protocols/cft/viewstamped/replica.h"

/* Queues an authentic READ at an active primary. */
void vr_reads_on_read(struct vr *r, const struct message *m);

/* Does a queued read wait for a round that has not begun? */
static inline bool
vr_reads_round_is_due(const struct vr *r)
{
	return r->reads.highest.round > r->rounds[r->me.config.self];
}

/*
 * The last round if reads still wait for it, else 0. Heartbeats repeat it: a full queue takes no
 * read that would begin another one.
 */
static inline uint64_t
vr_reads_round_open(const struct vr *r)
{
	return r->reads.highest.round > r->reads.confirmed ? r->rounds[r->me.config.self] : 0;
}

void vr_reads_round_begin(struct vr *r, struct outbox *out);
/* An active backup answers a round of its view's primary. */
void vr_reads_answer(const struct vr *r, uint64_t round, struct outbox *out);
/* Counts a PREPARE-OK that has a round. */
void vr_reads_on_answer(struct vr *r, const struct message_header *h);

#endif
