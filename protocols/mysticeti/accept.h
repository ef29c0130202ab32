/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Which blocks a replica accepts, once it has their ancestors. Whatever one correct replica
 * accepts, all must, and yet liars must not fill their memory. docs/protocols/mysticeti-memory.md
 * has the argument. One core.
 *
 * Each replica has an allowance: of each author, one block per round, and DAG_ALLOWANCE undelivered
 * batches. Within it, the replica accepts at once, and is the block's claimant. Any other block
 * takes Bracha's reliable broadcast, in which a replica
 *
 *     echoes    if the block fits the allowance of a peer that claims it;
 *     is ready  after q echoes, or if f + 1 are ready;
 *     accepts   if q are ready.
 */
#ifndef OSKR_PROTOCOLS_MYSTICETI_ACCEPT_H
#define OSKR_PROTOCOLS_MYSTICETI_ACCEPT_H

#include "protocols/mysticeti/dag.h"

struct accept_step {
	struct dag_block *block; /* NULL: nothing can be done */
	bool raised;		 /* its level has risen */
	bool votes;		 /* peers need to hear that level */
	bool asks;		 /* and should answer with theirs */
};

/* Replay claims nothing, since the journal may yet show the claim of a twin. */
enum accept_rights { ACCEPT_RESTORES, ACCEPT_CLAIMS, ACCEPT_VOTES };

/* One step for the next pending block that allows it. `slot` is the last committed one. */
struct accept_step accept_next(struct dag *d, uint64_t slot, enum accept_rights rights);
/* Counts a peer's vote on a pending block. False: its claim needs commits beyond `slot`. */
bool accept_count(
    struct dag_block *b, uint16_t peer, const struct mysticeti_vote *vote, uint64_t slot);

#endif
