/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Which replica's log an offline backup takes where leaders rotate, and replay executes only what
 * is committed. The log must contain all that any replica has executed. Of such logs it contains
 * the one with the latest view, since that extends every earlier commit. If a leader has proposed
 * rivals, it is the one that most replicas share. Pure.
 */
#ifndef OSKR_LCORE_DUMP_RANK_H
#define OSKR_LCORE_DUMP_RANK_H

#include <stdbool.h>
#include <stdint.h>

enum { RANK_SUMS = 4096 }; /* a log's last batches that can be compared */

struct rank_log {
	uint64_t snapshot; /* positions */
	uint64_t replayed;
	uint64_t accepted;
	uint64_t view;
	uint32_t sums[RANK_SUMS]; /* of the batches after the snapshot, at position % RANK_SUMS */
};

/* Does `a` have the batches of `b` up to `end`, as far as they can be compared? */
static inline bool
rank_contains(const struct rank_log *a, const struct rank_log *b, uint64_t end)
{
	if (a->accepted < end)
		return false;
	uint64_t last = a->accepted > b->accepted ? a->accepted : b->accepted;
	for (uint64_t at = end; at > a->snapshot && at > b->snapshot && last - at < RANK_SUMS;
	     at--) {
		if (a->sums[at % RANK_SUMS] != b->sums[at % RANK_SUMS])
			return false;
	}
	return true;
}

static inline uint32_t
rank_holders(const struct rank_log *logs, uint32_t count, const struct rank_log *log)
{
	uint32_t holders = 0;
	for (uint32_t i = 0; i < count; i++)
		holders += logs[i].accepted == log->accepted &&
			   rank_contains(&logs[i], log, log->accepted);
	return holders;
}

/* Returns an index. `count` is not 0. */
static inline uint32_t
rank_choose(const struct rank_log *logs, uint32_t count)
{
	const struct rank_log *end = logs + count;
	const struct rank_log *committed = logs;
	for (const struct rank_log *log = logs; log < end; log++)
		committed = log->replayed > committed->replayed ? log : committed;
	const struct rank_log *best = committed;
	for (const struct rank_log *log = logs; log < end; log++) {
		if (!rank_contains(log, committed, committed->replayed) || log->view < best->view)
			continue;
		if (log->view > best->view ||
		    rank_holders(logs, count, log) > rank_holders(logs, count, best))
			best = log;
	}
	/* The view is the first instance's, and others may lead further. */
	for (const struct rank_log *log = logs; log < end; log++) {
		if (log->accepted > best->accepted && rank_contains(log, best, best->accepted))
			best = log;
	}
	return (uint32_t)(best - logs);
}

#endif
