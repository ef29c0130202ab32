/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A set of up to 128 replicas: bit i is replica i, and sequencers are numbered on from the
 * replicas. It is an integer, so & | ~ and == work on it, and `s &= s - 1` removes its first
 * member. Pure; any core.
 *
 * Messages and files have 64-bit fields for the lower half. Only a wide cluster, one of more than
 * 64 replicas, adds the upper half.
 */
#ifndef OSKR_ENGINE_REPLICA_SET_H
#define OSKR_ENGINE_REPLICA_SET_H

#include <stdint.h>

/* Aligned like the 64-bit fields around it. */
__extension__ typedef unsigned __int128 replica_set __attribute__((aligned(8)));

enum { SET_BITS = 128, SET_HALF_BITS = 64 };

#define SET_FULL (~(replica_set)0)

static inline uint64_t
set_lower(replica_set set)
{
	return (uint64_t)set;
}

static inline uint64_t
set_upper(replica_set set)
{
	return (uint64_t)(set >> SET_HALF_BITS);
}

static inline replica_set
set_join(uint64_t lower, uint64_t upper)
{
	return (replica_set)upper << SET_HALF_BITS | lower;
}

/* The set of this replica alone, which is below SET_BITS. */
static inline replica_set
replica_bit(uint64_t replica)
{
	if (__builtin_expect(replica < SET_HALF_BITS, 1))
		return UINT64_C(1) << replica;
	return set_join(0, UINT64_C(1) << (replica - SET_HALF_BITS));
}

/* Any index may be asked for. */
static inline bool
set_has(replica_set set, uint64_t replica)
{
	if (__builtin_expect(replica < SET_HALF_BITS, 1))
		return (set_lower(set) >> replica & 1) != 0;
	return replica < SET_BITS && (set_upper(set) >> (replica - SET_HALF_BITS) & 1) != 0;
}

/* All replicas below `end`. */
static inline replica_set
set_below(uint32_t end)
{
	return end < SET_BITS ? replica_bit(end) - 1 : SET_FULL;
}

/* `count` replicas from `first` on, as far as a set has room. */
static inline replica_set
set_range(uint32_t first, uint32_t count)
{
	return set_below(first + count) & ~set_below(first);
}

static inline uint32_t
set_count(replica_set set)
{
	return (
	    uint32_t)(__builtin_popcountll(set_lower(set)) + __builtin_popcountll(set_upper(set)));
}

/* The lowest and the highest member of a set that is not empty. */
static inline uint16_t
set_first(replica_set set)
{
	if (__builtin_expect(set_lower(set) != 0, 1))
		return (uint16_t)__builtin_ctzll(set_lower(set));
	return (uint16_t)(SET_HALF_BITS + __builtin_ctzll(set_upper(set)));
}

static inline uint16_t
set_last(replica_set set)
{
	if (set_upper(set) != 0)
		return (uint16_t)(SET_BITS - 1 - __builtin_clzll(set_upper(set)));
	return (uint16_t)(SET_HALF_BITS - 1 - __builtin_clzll(set_lower(set)));
}

/* For a set that other cores read. Each half is atomic, with release and acquire order. */
typedef uint64_t set_half __attribute__((may_alias));

static inline void
set_store(replica_set *shared, replica_set set)
{
	set_half *halves = (set_half *)shared;
	__atomic_store_n(&halves[0], set_lower(set), __ATOMIC_RELEASE);
	__atomic_store_n(&halves[1], set_upper(set), __ATOMIC_RELEASE);
}

static inline replica_set
set_load(const replica_set *shared)
{
	const set_half *halves = (const set_half *)shared;
	return set_join(__atomic_load_n(&halves[0], __ATOMIC_ACQUIRE),
	    __atomic_load_n(&halves[1], __ATOMIC_ACQUIRE));
}

static inline bool
cluster_is_wide(uint32_t replicas_count)
{
	return replicas_count > SET_HALF_BITS;
}

/* Bytes that an upper half takes in a message of this cluster. */
static inline uint32_t
set_upper_size(uint32_t replicas_count)
{
	return cluster_is_wide(replicas_count) ? sizeof(uint64_t) : 0;
}

/* One replica in a 64-bit field, never 0: its bit, which is inverted in the upper half. */
static inline uint64_t
replica_mark(uint32_t replica)
{
	uint64_t bit = UINT64_C(1) << replica % SET_HALF_BITS;
	return replica < SET_HALF_BITS ? bit : ~bit;
}

/* `mark` is a result of replica_mark(). */
static inline uint16_t
replica_of_mark(uint64_t mark)
{
	return set_first((mark & (mark - 1)) == 0 ? set_join(mark, 0) : set_join(0, ~mark));
}

#endif
