/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The commit rule: which leaders a DAG commits. To try another rule, replace rule.c alone. A rule
 * reads accepted blocks from the round of the last committed slot on, and has no state beside
 * dag_block.memo. So checkpoints, the journal and repair need not know it. One core.
 */
#ifndef OSKR_PROTOCOLS_MYSTICETI_RULE_H
#define OSKR_PROTOCOLS_MYSTICETI_RULE_H

#include "protocols/mysticeti/dag.h"

struct rule_commit {
	struct dag_block *leader; /* NULL: an undecided slot comes first */
	uint64_t slot;
	bool direct;
};

/* The first committed slot after `slot`. All correct replicas must find the same one. */
struct rule_commit rule_next(struct dag *d, uint64_t slot);

/*
 * A quorum has blocks in `round`. Is it worth waiting for another before citing them? Only authors
 * with expected[author] may still send one. The caller has a timeout.
 */
bool rule_awaits(const struct dag *d, uint64_t round, const bool *expected);

/* The first round that a laggard must not omit, if the last committed leader is of `round`. */
uint64_t rule_first_needed(uint64_t round);

#endif
