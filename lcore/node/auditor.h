/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Takes the digests of a replica's state for engine/net/audit.h: at each checkpoint, and whenever
 * the replica has become idle. Owned by the replica's lcore.
 */
#ifndef OSKR_LCORE_AUDITOR_H
#define OSKR_LCORE_AUDITOR_H

#include "engine/net/audit.h"

struct replica;

struct auditor {
	struct audit audit;
	enum audit_verdict verdict;
	uint64_t refuted; /* a checkpoint that the protocol certifies with another digest; or 0 */
	uint64_t checkpoint; /* the last one that was looked at */
	uint64_t transfers;  /* the state's count of them at that time */
	uint64_t activity;   /* a number that changes with the state */
	uint64_t idle_ns;    /* when the state counts as idle; UINT64_MAX: its digest is taken */
};

/* Before each burst; a few loads unless there is news. False, once: `refuted` has been set. */
bool auditor_burst(struct auditor *a, const struct replica *r);

/* Some twenty times a second: sets the verdict. `present` is as for audit_judge(). */
void auditor_look(struct auditor *a, struct replica *r, uint64_t present, uint64_t now_ns);

#endif
