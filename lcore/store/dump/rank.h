/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Which replica's log an offline backup takes. Where leaders rotate, replay executes only what
 * is committed. The log must contain all that any replica has executed. Of such logs it contains
 * the one with the latest view, since that extends every earlier commit. If a leader has proposed
 * rivals, it is the one that most replicas share. rank_is_in_doubt() checks the choice
 * independently of how it was made. Pure.
 */
#ifndef OSKR_LCORE_DUMP_RANK_H
#define OSKR_LCORE_DUMP_RANK_H

#include <stddef.h>
#include <stdint.h>

#include "config/limits.h"
#include "engine/base/check.h"
#include "engine/base/replica_set.h"

enum { RANK_SUMS = 4096 }; /* a log's last batches that can be compared */

struct rank_log {
	uint64_t snapshot; /* positions */
	uint64_t replayed;
	uint64_t accepted;
	uint64_t view;		  /* the last that its replica has entered */
	uint32_t replica;	  /* has one vote, however many copies of its directory there are */
	uint32_t sums[RANK_SUMS]; /* of the batches after the snapshot, at position % RANK_SUMS */
	bool view_unknown;	  /* `view` proves nothing, as after damage */
	uint64_t gaps[LIMIT_INSTANCES]; /* each instance's first missing position; 0: unknown */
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

/* Can rank_contains() compare all batches after `position`? */
static inline bool
rank_is_comparable(const struct rank_log *a, const struct rank_log *b, uint64_t position)
{
	return a->snapshot <= position && b->snapshot <= position &&
	       a->accepted <= position + RANK_SUMS && b->accepted <= position + RANK_SUMS;
}

/*
 * Does the log have all that any replica has executed? No other may replace the log that has
 * executed most. Where batches cannot be compared, a known view has to vouch for them.
 */
static inline bool
rank_is_eligible(const struct rank_log *logs, uint32_t count, const struct rank_log *log)
{
	uint64_t executed = 0;
	uint64_t vouched = log->replayed;
	for (const struct rank_log *other = logs; other < logs + count; other++) {
		if (!rank_contains(log, other, other->replayed))
			return false;
		executed = other->replayed > executed ? other->replayed : executed;
		if (other->replayed > vouched &&
		    (rank_is_comparable(log, other, log->replayed) ||
			(!other->view_unknown && log->view >= other->view)))
			vouched = other->replayed;
	}
	return vouched == executed;
}

static inline uint32_t
rank_holders(const struct rank_log *logs, uint32_t count, const struct rank_log *log)
{
	replica_set holders = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (logs[i].accepted == log->accepted &&
		    rank_contains(&logs[i], log, log->accepted))
			holders |= replica_bit(logs[i].replica);
	}
	return set_count(holders);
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
		if (!rank_is_eligible(logs, count, log) || log->view < best->view)
			continue;
		if (log->view > best->view ||
		    rank_holders(logs, count, log) > rank_holders(logs, count, best))
			best = log;
	}
	/* The view is the first instance's, and others may lead further. */
	for (const struct rank_log *log = logs; log < end; log++) {
		if (log->accepted > best->accepted && rank_contains(log, best, best->accepted) &&
		    rank_is_eligible(logs, count, log))
			best = log;
	}
	return (uint32_t)(best - logs);
}

/* Is neither log a prefix of the other? */
static inline bool
rank_conflicts(const struct rank_log *a, const struct rank_log *b)
{
	return !rank_contains(a, b, a->accepted < b->accepted ? a->accepted : b->accepted);
}

static inline uint32_t
rank_opponents(const struct rank_log *logs, uint32_t count, const struct rank_log *log)
{
	replica_set opponents = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (logs[i].view == log->view && rank_conflicts(&logs[i], log))
			opponents |= replica_bit(logs[i].replica);
	}
	return set_count(opponents);
}

/* Has a later view replaced the log, or do more replicas of its view hold a rival? */
static inline bool
rank_is_overruled(const struct rank_log *logs, uint32_t count, const struct rank_log *log)
{
	uint32_t opponents = rank_opponents(logs, count, log);
	for (const struct rank_log *rival = logs; rival < logs + count; rival++) {
		if (rival->view >= log->view && rank_conflicts(rival, log) &&
		    (rival->view > log->view || rank_opponents(logs, count, rival) < opponents))
			return true;
	}
	return false;
}

/* Does `a` continue `b`? Whatever `a` has not committed must be comparable. */
static inline bool
rank_extends(const struct rank_log *a, const struct rank_log *b, bool speculative)
{
	uint64_t committed = speculative ? a->snapshot : a->replayed;
	return a->accepted > b->accepted && b->snapshot <= committed &&
	       a->accepted - committed <= RANK_SUMS && rank_contains(a, b, b->accepted);
}

/*
 * As rank_choose(), where leaders stay. Of the logs that have all that was executed it takes the
 * latest view, and then the longest: a deposed leader's may be longer, yet lack acknowledged
 * writes. `speculative`: execution proves nothing for a log that is overruled.
 */
static inline uint32_t
rank_choose_stable(const struct rank_log *logs, uint32_t count, bool speculative)
{
	const struct rank_log *end = logs + count;
	const struct rank_log *best = NULL;
	for (const struct rank_log *log = logs; log < end; log++) {
		if ((best == NULL || log->replayed >= best->replayed) &&
		    !(speculative && rank_is_overruled(logs, count, log)))
			best = log;
	}
	check(best != NULL);
	const struct rank_log *executed = best;
	for (const struct rank_log *log = logs; log < end; log++) {
		if (log->accepted < executed->replayed || log->view < best->view ||
		    rank_is_overruled(logs, count, log) ||
		    !(speculative || rank_is_eligible(logs, count, log)))
			continue;
		bool longer =
		    log->accepted >= best->accepted || rank_is_overruled(logs, count, best);
		if (log->view > best->view ||
		    (longer && rank_contains(log, executed, executed->replayed)))
			best = log;
	}
	/* A replica may enter a view before it has all the batches that the view inherits. */
	for (const struct rank_log *log = logs; log < end; log++) {
		if (rank_extends(log, best, speculative) && !rank_is_overruled(logs, count, log) &&
		    (speculative || rank_is_eligible(logs, count, log)))
			best = log;
	}
	return (uint32_t)(best - logs);
}

/* May `other` have acknowledged batches that `chosen` lacks? True unless that is ruled out. */
static inline bool
rank_is_in_doubt(const struct rank_log *chosen, const struct rank_log *other, bool speculative)
{
	bool views_known = !chosen->view_unknown && !other->view_unknown;
	bool revocable = speculative && !(views_known && chosen->view == other->view);
	uint64_t settled = revocable ? chosen->snapshot : chosen->replayed;
	if (!rank_contains(chosen, other, revocable ? other->snapshot : other->replayed))
		return true;
	/* In NeoBFT a snapshot may be of a beginning that a later view has bypassed. */
	if (revocable && !other->view_unknown && other->view > chosen->view &&
	    (other->accepted <= settled || (settled != 0 && chosen->replayed == settled)))
		return true;
	/* What precedes the sums was replayed, and replay never speculates. */
	if (revocable && views_known && chosen->view > other->view &&
	    chosen->accepted > settled + RANK_SUMS &&
	    chosen->accepted <= chosen->replayed + RANK_SUMS)
		settled = chosen->accepted - RANK_SUMS;
	/* With a sequencer, a vote counts even behind a batch that has lost its slot. */
	if (other->accepted <= settled || (!speculative && !rank_contains(chosen, other, settled)))
		return false;
	if (!rank_is_comparable(chosen, other, settled))
		return true;
	if (rank_conflicts(chosen, other))
		return !views_known || chosen->view <= other->view;
	return other->accepted > chosen->accepted;
}

/* Is the batch at `position` among the sums? */
static inline bool
rank_has_sum(const struct rank_log *log, uint64_t position)
{
	return log->snapshot < position && position <= log->accepted &&
	       log->accepted - position < RANK_SUMS;
}

/* The position up to which no view change can revoke what `chosen` has. */
static inline uint64_t
rank_settled(
    const struct rank_log *logs, uint32_t count, const struct rank_log *chosen, bool speculative)
{
	uint64_t settled = speculative ? 0 : chosen->replayed;
	for (const struct rank_log *log = logs; speculative && log < logs + count; log++) {
		uint64_t unsummed = log->accepted > RANK_SUMS ? log->accepted - RANK_SUMS : 0;
		settled = log->snapshot > settled ? log->snapshot : settled;
		settled = unsummed > settled ? unsummed : settled;
	}
	return settled < chosen->replayed ? settled : chosen->replayed;
}

/*
 * The first position after `settled` at which `chosen` may lack an acknowledged batch, or 0. In
 * every protocol more than f replicas hold such a batch, perhaps behind a gap in another instance.
 * So each batch counts against `chosen` unless it is proven equal, and views play no part.
 * `rivals_max` is f, less the replicas whose logs are missing.
 */
static inline uint64_t
rank_unproven(const struct rank_log *logs, uint32_t count, const struct rank_log *chosen,
    uint64_t settled, uint32_t instances, uint32_t rivals_max)
{
	for (uint64_t at = settled + 1; at <= chosen->accepted + 1; at++) {
		replica_set rivals = 0;
		for (const struct rank_log *log = logs; log < logs + count; log++) {
			bool holds = log->accepted >= at || log->gaps[(at - 1) % instances] > at;
			bool equal = rank_has_sum(log, at) && rank_has_sum(chosen, at) &&
				     log->sums[at % RANK_SUMS] == chosen->sums[at % RANK_SUMS];
			if (holds && !equal)
				rivals |= replica_bit(log->replica);
		}
		if (set_count(rivals) > rivals_max)
			return at;
	}
	return 0;
}

struct rank_cluster {
	uint32_t replicas_count;
	uint32_t faults;
	uint32_t instances_count;
	bool rotates;
	bool speculative;
	uint64_t excluded; /* the first position that --until leaves out; 0: none */
};

struct rank_verdict {
	uint32_t best;
	replica_set doubts; /* the indexes of logs that may have further acknowledged batches */
	uint64_t left_out;  /* the position of a quorum's batch that `best` may lack; 0: none */
	bool complete;	    /* `best` has all that was acknowledged, unless a replica has lied */
};

/* Checks the choice of `best`. `intact`: the replicas whose logs have lost nothing. */
static inline struct rank_verdict
rank_prove(const struct rank_log *logs, uint32_t count, replica_set intact,
    const struct rank_cluster *c, uint32_t best)
{
	struct rank_verdict v = {.best = best};
	const struct rank_log *chosen = &logs[v.best];
	for (uint32_t i = 0; i < count; i++) {
		if (i != v.best && rank_is_in_doubt(chosen, &logs[i], c->speculative))
			v.doubts |= replica_bit(i);
	}
	uint64_t settled = rank_settled(logs, count, chosen, c->speculative);
	uint64_t at = rank_unproven(logs, count, chosen, settled, c->instances_count, c->faults);
	v.left_out = c->instances_count > 1 && at != c->excluded ? at : 0;
	/* Each instance may have had another quorum, so that only one replica has all batches. */
	uint32_t spare = c->instances_count == 1 ? c->faults : 0;
	uint32_t missing = c->replicas_count - set_count(intact);
	/* After damage, a speculative state need not be of its log's history. */
	if (v.doubts != 0 || missing > spare || (c->speculative && chosen->view_unknown))
		return v;
	at = rank_unproven(logs, count, chosen, settled, c->instances_count, c->faults - missing);
	v.complete = at == 0 || at == c->excluded;
	return v;
}

/* Takes the log that ranks first, unless only another one can be proven complete. */
static inline struct rank_verdict
rank_judge(
    const struct rank_log *logs, uint32_t count, replica_set intact, const struct rank_cluster *c)
{
	uint32_t first =
	    c->rotates ? rank_choose(logs, count) : rank_choose_stable(logs, count, c->speculative);
	struct rank_verdict v = rank_prove(logs, count, intact, c, first);
	for (uint32_t i = 0; i < count && !v.complete; i++) {
		struct rank_verdict other = rank_prove(logs, count, intact, c, i);
		v = other.complete ? other : v;
	}
	return v;
}

#endif
