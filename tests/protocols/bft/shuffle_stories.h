/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A seeded property of PBFT and Zyzzyva: replicas leave views and lose their memory in any order,
 * and any message of a view change may arrive again, anywhere and at any time. Once the network
 * heals, a write is served although f replicas are down. The simulator seldom stacks so many lives
 * on one view change. Who includes this has included endorsement_stories.h. One thread.
 */
#ifndef OSKR_TESTS_BFT_SHUFFLE_STORIES_H
#define OSKR_TESTS_BFT_SHUFFLE_STORIES_H

#include <inttypes.h>
#include <stdio.h>

#include "engine/base/random.h"

enum {
	SHUFFLE_SEEDS = 1000,
	SHUFFLE_STEPS_MAX = 16,
	SHUFFLE_KEPT = 256,	/* messages */
	SHUFFLE_TIMEOUTS = 100, /* until the write must be served */
	TIMEOUT_TICKS = 16,
	RECOVERY_TICKS = 150,
};

static struct {
	struct random random;
	struct packet kept[SHUFFLE_KEPT];
	uint32_t count;
	uint16_t victim;    /* is often cut off, and gets most of the old messages */
	replica_set reborn; /* who has lost its memory */
} shuffle;

static inline uint32_t
shuffle_below(uint32_t bound)
{
	return (uint32_t)random_below(&shuffle.random, bound);
}

static inline uint16_t
shuffle_replica(void)
{
	return (uint16_t)shuffle_below(rig.config.replicas_count);
}

static inline replica_set
shuffle_minority(void)
{
	replica_set set = 0;
	for (uint32_t left = shuffle_below(rig.config.faults + 1U); left > 0; left--)
		set |= replica_bit(shuffle_replica());
	return set;
}

static inline void
shuffle_keep(const struct packet *p)
{
	for (uint32_t i = 0; i < shuffle.count; i++) {
		if (memcmp(&shuffle.kept[i].header, &p->header, sizeof(p->header)) == 0)
			return;
	}
	if (p->header.size != 0 && shuffle.count < SHUFFLE_KEPT)
		shuffle.kept[shuffle.count++] = *p;
}

static inline void
shuffle_overhear(void)
{
	static const uint8_t types[] = {
	    RIG_TYPE(VIEW_CHANGE), RIG_TYPE(LIFE), RIG_TYPE(NEW_VIEW), RIG_TYPE(ENDORSE)};
	for (uint16_t i = 0; i < rig.config.replicas_count; i++) {
		for (size_t j = 0; j < sizeof(types); j++)
			shuffle_keep(&rig.nodes[i].last[types[j]]);
	}
}

static inline replica_set
shuffle_recovering(void)
{
	replica_set set = 0;
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		set |= RIG_REPLICA(i)->silent ? replica_bit(i) : 0;
	return set;
}

/* Sometimes after a start that nobody heard, and whose clock was far ahead. */
static inline void
shuffle_forget(uint16_t replica)
{
	const uint64_t ahead_ns = UINT64_C(1) << 40;
	if (set_count(shuffle_recovering() | replica_bit(replica)) > rig.config.faults)
		return;
	if (shuffle_below(4) == 0) {
		rig.now_ns += ahead_ns;
		rig_start(replica, true);
		node_work(&rig.nodes[replica]);
		rig.now_ns -= ahead_ns;
		rig.delivered = rig.queued;
		shuffle_overhear();
	}
	shuffle.reborn |= replica_bit(replica);
	rig.cut_off = shuffle_below(3) != 0 ? replica_bit(shuffle.victim) : shuffle_minority();
	rig.cut_off &= rig.config.faults > 1 ? ~replica_bit(replica) : 0;
	rig.lossy = 0;
	rig_start(replica, true);
	for (uint32_t left = shuffle_below(4) != 0 ? RECOVERY_TICKS : 1;
	     left > 0 && RIG_REPLICA(replica)->silent; left--)
		rig_wait(1);
}

/* Only messages that the draw hands over later reach the others. */
static inline void
shuffle_leave(uint16_t replica)
{
	replica_set cut_off = rig.cut_off;
	if (!RIG_REPLICA(replica)->active || RIG_REPLICA(replica)->silent)
		return;
	rig.cut_off |=
	    shuffle_below(2) == 0 ? ALL & ~shuffle_minority() & ~replica_bit(replica) : 0;
	(void)leaves(replica);
	rig.cut_off = cut_off;
}

/* One replica gets some of the old messages, in their order or not. */
static inline void
shuffle_replay(uint16_t to)
{
	const replica_set senders[] = {ALL, shuffle_minority(), shuffle.reborn, shuffle.reborn};
	replica_set from = senders[shuffle_below(4)];
	uint32_t first = shuffle_below(2) * shuffle_below(SHUFFLE_KEPT);
	bool lives = shuffle_below(3) == 0;
	for (uint32_t i = 0; i < shuffle.count; i++) {
		const struct packet *p = &shuffle.kept[(first + i) % shuffle.count];
		if (set_has(from, p->header.sender) && shuffle_below(16) != 0 &&
		    (p->header.type == RIG_TYPE(LIFE)) == lives)
			rig_give(to, *p);
	}
}

static inline void
shuffle_step(void)
{
	static const uint64_t losses[] = {0, 0, 1ULL << RIG_TYPE(NEW_VIEW),
	    1ULL << RIG_TYPE(NEW_VIEW) | 1ULL << RIG_TYPE(STATUS), 1ULL << RIG_TYPE(ENDORSE),
	    1ULL << RIG_TYPE(VIEW_CHANGE)};
	uint16_t victim = shuffle.victim;
	uint16_t replica = shuffle_replica();
	uint32_t kind = shuffle_below(12);
	if (kind < 2) {
		rig.cut_off =
		    shuffle_below(4) == 0 ? ALL : shuffle_minority() | replica_bit(victim);
		rig.lossy = losses[shuffle_below(sizeof(losses) / sizeof(losses[0]))];
	} else if (kind < 5) {
		shuffle_leave(kind == 2 ? replica : victim);
	} else if (kind < 8) {
		if (kind != 5)
			shuffle_leave(replica);
		shuffle_overhear();
		shuffle_forget(replica);
	} else if (kind < 11) {
		shuffle_replay(kind == 8 ? replica : victim);
	} else {
		rig_wait(1 + shuffle_below(4 * TIMEOUT_TICKS));
	}
	shuffle_overhear();
}

static inline uint32_t
shuffle_written(replica_set up)
{
	uint32_t count = 0;
	for (; up != 0; up &= up - 1)
		count += rig.nodes[set_first(up)].written != 0;
	return count;
}

/* Does `to` hold a VIEW-CHANGE for the view that `from` asks for, if it has a use for it? */
static inline bool
shuffle_is_heard(uint16_t from, uint16_t to)
{
	uint64_t view = RIG_REPLICA(from)->me.view;
	if (RIG_REPLICA(from)->active || RIG_REPLICA(from)->silent || RIG_REPLICA(to)->silent ||
	    view < RIG_REPLICA(to)->me.view + RIG_REPLICA(to)->active)
		return true;
	return changes_find(&RIG_REPLICA(to)->changes, from, view) != NULL;
}

/* A stall takes several such gaps at once, so each is sought by itself: two replicas meet alone. */
static inline bool
shuffle_pair_meets(uint16_t a, uint16_t b)
{
	rig.cut_off = ALL & ~replica_bit(a) & ~replica_bit(b);
	rig.lossy = 0;
	for (uint32_t i = 0; i < 4 * TIMEOUT_TICKS; i++) {
		if (shuffle_is_heard(a, b) && shuffle_is_heard(b, a))
			return true;
		rig_wait(1);
	}
	return false;
}

/* Returns the view timeouts until f + 1 replicas have executed the write. */
static inline uint32_t
shuffle_run(uint64_t seed)
{
	uint32_t timeouts = 0;
	random_init(&shuffle.random, seed, 0);
	shuffle.count = 0;
	shuffle.reborn = 0;
	rig_open((uint16_t)(1 + seed % 2), false);
	uint16_t victim = shuffle.victim = shuffle_replica();
	for (uint32_t left = shuffle_below(SHUFFLE_STEPS_MAX); left > 0; left--)
		shuffle_step();
	replica_set down = shuffle_recovering();
	while (set_count(down) < rig.config.faults)
		down |= replica_bit(shuffle_replica()) & ~replica_bit(victim) &
			(shuffle_below(8) != 0 ? ~shuffle.reborn : ALL);
	replica_set up = set_below(rig.config.replicas_count) & ~down;
	for (replica_set left = shuffle.reborn; left != 0 && shuffle_below(2) == 0;
	     left &= left - 1)
		shuffle_replay(set_first(left));
	/* First an outage, or views that fail without the victim. */
	bool outage = shuffle_below(3) == 0;
	rig.cut_off = outage ? ALL : replica_bit(victim);
	rig.lossy = 1ULL << RIG_TYPE(NEW_VIEW);
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		shuffle_leave(i);
	rig_wait(shuffle_below(4 * TIMEOUT_TICKS));
	shuffle_overhear();
	for (uint32_t left = shuffle_below(5); left > 0; left--)
		shuffle_replay(victim);
	for (uint16_t i = 0; i < rig.config.replicas_count && seed % 3 != 0; i++) {
		if (i != victim && !shuffle_pair_meets(victim, i))
			return UINT32_MAX;
	}
	rig.cut_off = down;
	rig.lossy = 0;
	for (; timeouts <= SHUFFLE_TIMEOUTS && shuffle_written(up) <= rig.config.faults;
	     timeouts++) {
		rig_request(up);
		rig_wait(TIMEOUT_TICKS);
	}
	return timeouts;
}

static inline void
shuffled_lives_stall_no_view_change(void)
{
	for (uint64_t seed = 1; seed <= SHUFFLE_SEEDS; seed++) {
		if (shuffle_run(seed) <= SHUFFLE_TIMEOUTS)
			continue;
		printf("\n  seed %" PRIu64 ": no service", seed);
		CU_FAIL("the write is served");
	}
}

#endif
