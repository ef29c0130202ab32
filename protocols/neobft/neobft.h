/* SPDX-License-Identifier: Apache-2.0 */
/*
 * NeoBFT (Sun et al., SIGCOMM'23): Byzantine replicas, and a sequencer that may stop but does not
 * lie. n > 3f replicas, q = floor((n + f) / 2) + 1. What differs from the paper:
 * docs/protocols/neobft.md.
 *
 *     client    sequencer     replicas
 *        REQUEST ->
 *               ORDERED ->                 the next number, with MACs for all: executed at once
 *        <------------------ REPLY         (view, result): q alike -> done
 *
 *     a gap:          <- FETCH             answered with ORDERED, by the sequencer or a replica
 *     every K:        <- SYNC ->           the state's digest; stable at q of one view
 *     on a timer:     <- WISH ->           for a view; f + 1 are joined, at q it is changed to
 *                     <- VIEW-CHANGE ->    the last view, and how far the sender has spoken there
 *                     VIEW-START ->        the leader: up to where the log stays, and who numbers
 *                     <- VIEW-CONFIRM ->   signed: the state's digest there; q alike begin the view
 *     now and then:   <- STATUS ->         answered with what its sender lacks: SYNC, STABLE, and
 *                     <- VIEW-BEGUN ->     q signatures of VIEW-CONFIRMs
 *                     <- PING              a challenge, clock and limits; a TICK answers it
 *                     <- BACKLOG           numbers are beyond the log: retries would add to them
 *     lost memory:    <- PROBE             the sequencer numbers a request that is none
 *
 * A view v >= 0 has rank v + 1; rank 0 is the beginning, before any view. The requests of a view
 * are those that one sequencer has numbered in one life, without a hole. So (view, slot) names a
 * log, and nobody has to compare hashes.
 */
#ifndef OSKR_PROTOCOLS_NEOBFT_H
#define OSKR_PROTOCOLS_NEOBFT_H

#include "protocols/common/wire.h"

enum neobft_type {
	NEOBFT_STATUS = BFT_TYPES_END, /* no body; seq: executed; digest: struct standing */
	NEOBFT_WISH,		       /* no body; view: the least that its sender wants */
	NEOBFT_VIEW_CHANGE,  /* no body; seq: it is bound so far; digest: struct leaving */
	NEOBFT_VIEW_START,   /* no body; seq: the log stays so far; digest: struct offer */
	NEOBFT_VIEW_CONFIRM, /* body: struct start. Signed */
	NEOBFT_VIEW_BEGUN,   /* body: struct begun_head, then 64 bytes a signer; no proof else */
	NEOBFT_SYNC,	     /* no body; digest: of the state after seq */
	NEOBFT_STABLE,	     /* the same: q have said so */
	NEOBFT_FETCH,	     /* no body; view: a sequencer's life; seq: the number wanted first */
	NEOBFT_PROBE,	     /* to the sequencer, via peers too, or the own disk; seq: a nonce */
	NEOBFT_PING, /* replica -> sequencer; view: its life; seq: a challenge; digest: struct ping
		      */
	NEOBFT_BACKLOG, /* the same, before a PING; seq: the number executed; digest: that PING's */
	NEOBFT_PADDING, /* replica -> sequencer; seq: a challenge; body: zeros */
	NEOBFT_TYPES_END,
};

/* In place of digests, 32 bytes each. */
struct standing {
	uint64_t rank;
	uint64_t stable;
	/*
	 * Mask of the replicas heard lately; none if the sender cannot lead. Its own bit says that
	 * it fetches a state.
	 */
	uint64_t hears;
	/*
	 * Not 0: it overtakes the sender's lagging disk, so only `hears` counts. The value is that
	 * lag in nanoseconds; earlier releases send 1.
	 */
	uint64_t early;
};

/* The body of a STATUS in a wide cluster, where the digest has no room for it. */
struct wide_standing {
	struct standing standing;
	uint64_t hears_upper;
};

struct leaving {
	uint64_t rank; /* of the last view whose log it has */
	uint64_t seen; /* that log is whole up to here; at least `seq` */
	uint64_t reserved[2];
};

struct offer {
	uint64_t rank; /* of the view whose log stays */
	uint64_t life; /* of the new view's sequencer */
	uint64_t number;
	uint64_t reserved;
};

/* Of a TICK: `seq` is the sequencer's last number. */
struct tick {
	uint64_t first;	    /* from this number on it can send requests again */
	uint64_t pulses;    /* the sequencer's monotonic clock, ns; grows with each TICK */
	uint64_t asker;	    /* replica_mark() of the one whose PING this answers, or 0 */
	uint64_t challenge; /* of that PING */
};

/* Added to ping.batch_size_max, which is a multiple of 8. */
enum {
	NEOBFT_PING_OUTLINES = 1, /* the replica accepts outlines */
	NEOBFT_PING_PAUSE = 2,	  /* it wants no requests numbered until its view is ready */
	NEOBFT_PING_BUSY = 4,	  /* its execution is paused */
	NEOBFT_PING_FLAGS = 7,
};

struct ping {
	uint64_t pulses; /* of the last TICK received */
	uint64_t wall_us;
	/* As in the sender's protocol_config. */
	uint32_t request_size_max;
	uint32_t batch_size_max;
	uint32_t batch_count_max;
	uint32_t slots_count;
};

/* Of a PROBE. */
struct probe_echo {
	uint64_t sequencer; /* if it is to be relayed: the one that its MAC is for */
	uint64_t pulses;    /* of the last TICK received */
	uint64_t reserved[2];
};

/* Of an ORDERED without a request. */
struct probe {
	uint64_t replica;
	uint64_t nonce;
	uint64_t reserved[2];
};
static_assert(sizeof(struct standing) == 32 && sizeof(struct leaving) == 32, "digests");
static_assert(sizeof(struct offer) == 32 && sizeof(struct tick) == 32, "digests");
static_assert(sizeof(struct probe) == 32 && sizeof(struct ping) == 32, "digests");
static_assert(sizeof(struct probe_echo) == 32, "a digest");

/* What a view begins with: a slot without a request, and the state there. */
struct start {
	uint64_t rank;
	uint64_t seq;
	uint64_t life;	 /* its sequencer's */
	uint64_t number; /* slot seq + i has number + i */
	uint8_t state32[32];
};
static_assert(sizeof(struct start) == 64, "no padding");

/* Nobody who holds one needs to believe who passed it on. */
struct begun_head {
	struct start start;
	uint8_t digest32[32]; /* of `start`, as the signed headers have it */
	uint64_t signers;     /* exactly q: bft/signers.h */
};
static_assert(sizeof(struct begun_head) == 104, "no padding");

/* A FETCH may ask for fewer numbers than `most`, in the first byte of its digest. */
static inline uint32_t
neobft_fetch_count(const struct message_header *h, uint32_t most)
{
	return h->digest[0] != 0 && h->digest[0] < most ? h->digest[0] : most;
}

/* The MACs for a wide cluster may not fit a frame. */
static inline uint8_t
neobft_tick_proof(const struct protocol_config *config)
{
	return cluster_is_wide(config->replicas_count) ? PROOF_SIGNATURE : PROOF_VECTOR;
}

static inline uint64_t
neobft_gcd(uint64_t a, uint64_t b)
{
	while (b != 0) {
		uint64_t rest = a % b;
		a = b;
		b = rest;
	}
	return a;
}

/*
 * Clients of 0.2.0 and the logs that it stored know this one order of the sequencers, in
 * rounds of n views. If their number is a multiple of n + 1, it leaves out each (n + 1)-th: a
 * spare.
 */
static inline uint32_t
neobft_regular_of(const struct protocol_config *config, uint64_t view)
{
	check(config->sequencers_count > 0);
	return (uint32_t)((view / config->replicas_count + view) % config->sequencers_count);
}

/* Who numbers the requests of a view. A spare takes one view of a round, each time another. */
static inline uint32_t
neobft_sequencer_of(const struct protocol_config *config, uint64_t view)
{
	uint32_t n = config->replicas_count;
	uint32_t regular = neobft_regular_of(config, view);
	if (config->sequencers_count <= n || config->sequencers_count % (n + 1) != 0)
		return regular;
	uint32_t spares = config->sequencers_count / (n + 1);
	check(n > 0 && spares > 0);
	bool taken = view / n / spares % (n + 1) == view % n + 1;
	return taken ? regular - regular % (n + 1) + n : regular;
}

/*
 * Each sequencer must meet every leader, for liars can fail the views of all but the correct one
 * that is bound furthest. If leaders simply take turns, it meets one in gcd(n + 1, sequencers). So
 * unless that is 1, a leader is skipped whenever the regular order of the sequencers repeats.
 */
static inline uint16_t
neobft_leader_of(const struct protocol_config *config, uint16_t instance, uint64_t view)
{
	uint32_t n = config->replicas_count;
	uint64_t divisor = neobft_gcd(n + 1, config->sequencers_count);
	uint64_t period = n * (config->sequencers_count / divisor);
	check(period > 0);
	if (divisor > 1)
		view += view / period;
	return bft_primary(config, instance, view);
}

/* Names one run of a replica or sequencer, given its first event. Never 0. */
static inline uint64_t
neobft_nonce(const struct protocol_config *config, const struct event *event)
{
	return (config->nonce + event->now_ns) * 0x9e3779b97f4a7c15ull >> 1 | 1;
}

extern const struct machine neobft_replica;
extern const struct machine neobft_client;
extern const struct machine neobft_sequencer;

/* The name of a type, for traces; NULL for one that is none of NeoBFT's. */
const char *neobft_type_name(uint8_t type);

#endif
