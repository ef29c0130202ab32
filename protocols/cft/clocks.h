/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The time that a primary or sequencer writes into batches (docs/operating/time.md). Nobody lies in
 * these modes, so the proposer checks its own wall clock: it probes those of the replicas, and uses
 * the median if its own is the outlier. Readings are extrapolated by the monotonic clock, so a step
 * of the local wall clock is noticed before any batch carries it. Pure; owned by one machine.
 *
 * With one wrong host, the time leads a right clock by about 1.5 s and a round trip at most:
 * - A reading is a lower bound on its clock, since a local step or age discards it for good.
 * - A majority includes a right clock, which bounds its lower median and any time it agrees with.
 * - The only other choice is a steady clock: one never seen away from the last confirmed time.
 * - That time runs ahead only with the monotonic clock, whose jump leaves no clock steady.
 * Slow local drift in a tie is not caught, nor is a jump that coincides with an equal step.
 */
#ifndef OSKR_PROTOCOLS_CFT_CLOCKS_H
#define OSKR_PROTOCOLS_CFT_CLOCKS_H

#include "protocols/common/member.h"

/* The answer to a probe. */
struct clocks_answer {
	uint64_t nonce;	  /* the prober's, echoed */
	uint64_t sent_ns; /* the prober's monotonic clock, echoed */
	uint64_t wall_us; /* the answering replica's wall clock */
};

/* An offset is a wall clock minus the local monotonic clock, modulo 2^64. */
struct clocks_reading {
	uint64_t offset_us;	/* the peer's offset; too low by at most the round trip */
	uint64_t own_offset_us; /* the local offset when the answer came */
	uint64_t round_trip_us;
	uint64_t sent_ns;
};

struct clocks {
	const struct protocol_config *config;
	uint64_t now_ns;
	uint64_t paused_us;	  /* how much the monotonic clock had left out at offset_us */
	uint64_t offset_us;	  /* the local offset at the last evaluation */
	uint64_t correction_us;	  /* to be added to the local wall clock, modulo 2^64 */
	uint64_t probe_ns;	  /* when the next probe is due */
	uint64_t probe_offset_us; /* the local offset at the last probe */
	uint64_t stepped_ns;   /* the last local step: round trips across it cannot be measured */
	uint64_t tie_ns;       /* since when too few clocks are known to find the wrong one */
	replica_set known;     /* mask of replicas with a current reading */
	replica_set steady;    /* mask of replicas whose clocks have stayed near confirmed_us */
	uint64_t confirmed_us; /* the last offset that a majority has confirmed */
	bool own_steady;       /* the local clock has stayed near confirmed_us */
	bool settled;	       /* the corrected clock may be used */
	bool disagrees;	       /* no majority confirms the local clock, and the log says so */
	bool lapsed;	       /* clocks_own_is_right() has turned false; the owner clears it */
	struct clocks_reading readings[BFT_REPLICAS_MAX];
};

/* Brings `settled`, `correction_us` and `probe_ns` up to date; call it before they are read. */
void clocks_update(struct clocks *c, const struct event *event, struct outbox *out);

/* Is the local clock known to need no correction? */
static inline bool
clocks_own_is_right(const struct clocks *c)
{
	return c->settled && c->correction_us == 0;
}

/* Have too few replicas answered lately? Then the readings are about to run out, or have. */
bool clocks_are_scarce(const struct clocks *c);

/* After a time without answers, in which the replicas' clocks may have stepped unseen. */
void clocks_resume(struct clocks *c);

/* The owner is sending a probe to all replicas. */
void clocks_probed(struct clocks *c);

/* Takes a replica's answer, which has come with this event. */
void clocks_take(struct clocks *c, const struct event *event, uint32_t replica,
    const struct clocks_answer *answer, struct outbox *out);

#endif
