/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads what rank.h needs from a stopped replica's disk. It opens no files, so that the simulator
 * can run it on its own disks. One thread.
 */
#ifndef OSKR_LCORE_DUMP_REPLAY_H
#define OSKR_LCORE_DUMP_REPLAY_H

#include "engine/node/replica.h"
#include "lcore/store/dump/rank.h"

/*
 * Replays the journal into a replica at rest. If the journal is of no use or ends early, `damage`
 * (ARCHIVE_ERROR_SIZE bytes) says why. False: the state may have been dropped with the journal.
 */
bool replay_journal(
    struct replica *r, struct replica_config *config, char *damage, bool *tail_damaged);

/*
 * After a replay without damage: executes what the replica had accepted but not seen committed, and
 * returns the number of those operations. Sets `gaps` as in struct rank_log, where they count.
 * Stops and sets `damage` where the state is not of the log's history: machine.accepted() either
 * refuses with `diverged`, or sets `checkpoint` and the `digest` that the batch must lead to.
 */
uint64_t replay_tail(
    struct replica *r, const struct protocol *protocol, uint64_t *gaps, char *damage);

/* Does a replay of one instance that ends before `seq` miss a check of replay_tail()? */
static inline bool
replay_cut_is_unchecked(const struct machine *machine, const void *self, uint64_t seq)
{
	struct delivery d = {.seq = seq};
	while (machine->accepted(self, &d) && !d.checkpoint)
		d = (struct delivery){.seq = ++seq};
	return (d.checkpoint || d.diverged) && !d.reached;
}

/* The view by which the replica's log ranks. */
uint64_t replay_view(const struct replica *r);

/* For an observer of `e`: the checksum of all inputs of the batch's execution. */
uint32_t replay_sum(
    const struct protocol *protocol, const struct executor *e, const struct executor_batch *batch);

struct rank_cluster replay_cluster(
    const struct protocol *protocol, const struct protocol_config *config);

/* Where each slot has views of its own, no view outranks a rival log. */
static inline bool
replay_views_rank(const struct protocol *protocol)
{
	return (protocol->flags & PROTOCOL_LANES) == 0;
}

#endif
