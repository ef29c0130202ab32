/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Quorum arithmetic, in one place. n replicas of which f may be faulty. Pure;
 * any core.
 */
#ifndef OSKR_ENGINE_QUORUM_H
#define OSKR_ENGINE_QUORUM_H

#include <stdint.h>

#include "engine/base/replica_set.h"

/* So many that two such sets share a correct replica: 2f + 1 when n = 3f + 1. */
static inline uint32_t
quorum_size(uint32_t replicas_count, uint32_t faults)
{
	return (replicas_count + faults) / 2 + 1;
}

/* Where nobody lies: any two majorities share a replica. */
static inline uint32_t
quorum_majority(uint32_t replicas_count)
{
	return replicas_count / 2 + 1;
}

/* So many that more than half of any majority belongs to them. */
static inline uint32_t
quorum_super(uint32_t replicas_count)
{
	return (2 * replicas_count - quorum_majority(replicas_count)) / 2 + 1;
}

/* So many that one of them is correct. */
static inline uint32_t
quorum_weak(uint32_t faults)
{
	return faults + 1;
}

/* Votes are sets of replicas, never a counter: the same one twice is one. */
static inline uint32_t
quorum_count(replica_set set)
{
	return set_count(set);
}

static inline replica_set
quorum_everybody(uint32_t replicas_count)
{
	return set_below(replicas_count);
}

/* The sizes above by name, for a protocol's description. */
enum quorum_kind {
	QUORUM_OF_ONE = 1,
	QUORUM_OF_WEAK,
	QUORUM_OF_MAJORITY,
	QUORUM_OF_BYZANTINE,
	QUORUM_OF_SUPER,
	QUORUM_OF_ALL,
	QUORUM_OF_CORRECT, /* n - f */
	QUORUM_OF_STRONG,  /* 2f + 1 whatever n is, so most of them are correct */
};

static inline uint32_t
quorum_of_kind(enum quorum_kind kind, uint32_t replicas_count, uint32_t faults)
{
	const uint32_t sizes[] = {
	    [QUORUM_OF_ONE] = 1,
	    [QUORUM_OF_WEAK] = quorum_weak(faults),
	    [QUORUM_OF_MAJORITY] = quorum_majority(replicas_count),
	    [QUORUM_OF_BYZANTINE] = quorum_size(replicas_count, faults),
	    [QUORUM_OF_SUPER] = quorum_super(replicas_count),
	    [QUORUM_OF_ALL] = replicas_count,
	    [QUORUM_OF_CORRECT] = replicas_count - faults,
	    [QUORUM_OF_STRONG] = 2 * faults + 1,
	};
	return sizes[kind];
}

#endif
