/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Viewstamped Replication Revisited (Liskov & Cowling, MIT-CSAIL-TR-2012-021), of the
 * Multi-Paxos family: n > 2f replicas, of which f may crash; nobody lies. A majority
 * decides. Requests are as in common/requests.h, without anything that is against liars.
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
 * said at the code in cft/viewstamped/: a view is left once a majority wants to (view.c), logs are
 * fetched entry by entry (repair.c), and a restarted replica is told from its former life
 * (recover.c).
 */
#ifndef OSKR_PROTOCOLS_VR_H
#define OSKR_PROTOCOLS_VR_H

#include "protocols/cft/viewstamped/wire.h"

extern const struct machine vr_replica;

/* The name of a type, for traces; NULL for an unknown one. */
const char *vr_type_name(uint8_t type);

#endif
