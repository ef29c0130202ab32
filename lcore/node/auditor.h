/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Takes the digests of a replica's state for engine/net/audit.h, at each checkpoint and whenever
 * the replica has become idle, and carries the verdict out. Its owner carries the words and stores
 * the record. Owned by the replica's lcore.
 */
#ifndef OSKR_LCORE_AUDITOR_H
#define OSKR_LCORE_AUDITOR_H

#include <stdatomic.h>

#include "engine/net/audit.h"

struct node;
struct protocol;
struct replica;

struct auditor {
	struct audit audit;
	enum audit_verdict verdict;    /* AUDIT_OUTVOTED is final */
	atomic_bool mutes;	       /* clients get no answers; pillars read it */
	bool holds;		       /* it has set NODE_HELD */
	const struct replica *replica; /* that the digests are of; NULL: it has not run yet */
	uint64_t refuted;  /* a checkpoint that the protocol certifies with another digest; or 0 */
	replica_set named; /* mask of the peers that the log has named in this dispute */
	uint64_t checkpoint; /* the last one that was looked at */
	uint64_t transfers;  /* the replica's count of them at that time */
	uint64_t activity;   /* a number that changes with the state */
	uint64_t idle_ns;    /* when the state counts as idle; UINT64_MAX: its digest is taken */
};

/* Becomes node->auditor. The node has its options. */
void auditor_open(struct auditor *a, struct node *node, const struct protocol *protocol,
    const struct audit_record *record);

/* Before each burst of a replica or pillar; a few loads. False: the replica is held now. */
bool auditor_burst(struct node *node);

/*
 * Ten to twenty times a second: sets the verdict. `present` is as for audit_judge(). Brings
 * `record` up to date; true: that must be stored.
 */
bool auditor_look(
    struct node *node, replica_set present, struct audit_record *record, uint64_t now_ns);

#endif
