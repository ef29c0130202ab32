/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Viewstamped Replication Revisited (Liskov & Cowling, MIT-CSAIL-TR-2012-021), of the
 * Multi-Paxos family: n > 2f replicas, of which f may crash; nobody lies. A majority
 * decides. Requests are as in bft/requests.h, without anything that is against liars.
 *
 *     client    primary    backups
 *        REQUEST ->
 *               PREPARE ->              the batch, at (view, op-number)
 *                  <- PREPARE-OK        "I have all up to there"
 *        <--------- REPLY               once a majority has it, and it is executed
 *               COMMIT ->               the commit-number, where no PREPARE carries it
 *
 *     on a timer:  <- START-VIEW-CHANGE ->   "I want that view"
 *                  DO-VIEW-CHANGE ->         once a majority does, to the new primary
 *               START-VIEW ->                where the view's log ends
 *     for what is missing:  FETCH ->         answered with PREPAREs, or with the
 *                  <- CHECKPOINT             state to take instead
 *     after a restart:  RECOVERY ->          answered with RECOVERY-RESPONSE; by
 *                                            the primary with START-VIEW
 *
 * The primary of view v of instance i is (v + i) mod n. Where it differs from the paper is
 * said at the code: a view is left once a majority wants to (view.c), logs are fetched
 * entry by entry (repair.c), and a restarted replica is told from its former life (recover.c).
 */
#ifndef OSKR_PROTOCOLS_VIEWSTAMPED_WIRE_H
#define OSKR_PROTOCOLS_VIEWSTAMPED_WIRE_H

#include "protocols/common/wire.h"

enum vr_type {
	VR_PREPARE = BFT_TYPES_END, /* struct prepare_head, then the batch */
	VR_PREPARE_OK,		    /* words: see replica.h; seq: the op-number */
	VR_COMMIT,		    /* seq: the commit-number */
	VR_START_VIEW_CHANGE,
	VR_DO_VIEW_CHANGE, /* struct summary; seq: the op-number */
	VR_START_VIEW,	   /* likewise */
	VR_FETCH,	   /* seq: the first entry that is wanted */
	VR_RECOVERY,	   /* struct summary, of which only the lives count */
	VR_RECOVERY_RESPONSE,
	VR_SYNC,  /* NOPaxos: as START-VIEW, within a view */
	VR_PROBE, /* struct vitals_probe */
	VR_TYPES_END,
};

extern const struct machine vr_replica;
extern const struct machine nopaxos_replica;   /* see numbered.h */
extern const struct machine specpaxos_replica; /* see arrival.h */
extern const struct machine fastpaxos_replica; /* see arrival.h */

/* The name of a type, for traces; NULL for one that is none of theirs. */
const char *vr_type_name(uint8_t type);

#endif
