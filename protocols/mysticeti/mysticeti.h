/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Mysticeti-C (Babel et al., NDSS 2025), for n > 3f: its messages. Each replica signs one block per
 * round, which cites a quorum's blocks of the round before. Commits need no other votes. Constant.
 *
 *     round r        r + 1                     r + 2
 *     a leader  <-   blocks that cite it  <-   blocks that cite q of those: q commit the leader
 */
#ifndef OSKR_PROTOCOLS_MYSTICETI_H
#define OSKR_PROTOCOLS_MYSTICETI_H

#include "protocols/common/mutant.h"
#include "protocols/common/numbers.h"
#include "protocols/common/wire.h"

enum mysticeti_type {
	/*
	 * Signed; view and seq are its round. The body has the author's time (8 bytes), a digest
	 * for each replica, a distance for each (1 byte, padded to 8 in all), and a batch. The
	 * distance says how many rounds back that replica's cited block lies; 0: none is cited.
	 */
	MYSTICETI_BLOCK = BFT_TYPES_END,
	MYSTICETI_FETCH, /* struct mysticeti_fetch; view: the round; seq: a question_stamp() */
	/* struct mysticeti_status; view: the sender's last round; seq: its address and its time */
	MYSTICETI_STATUS,
	MYSTICETI_FLOOR,   /* seq: a nonce; view: the sender has signed no later round */
	MYSTICETI_SYNCED,  /* to oneself: its block `view` and fetched state `seq` are on disk */
	MYSTICETI_RECEIPT, /* to a client, for INTAKE_PROBE; seq: the request's timestamp */
	/*
	 * Answers the STATUS with this seq. For each author, the body has the digest of an accepted
	 * block of round `view`, or zero.
	 */
	MYSTICETI_HAVE,
	MYSTICETI_VOTE,	   /* struct mysticeti_vote, on a block of round `view`: see accept.h */
	MYSTICETI_TIMEOUT, /* seq: the flags below, on the first leader of round `view` */
	MYSTICETI_TYPES_END,
};

/* See timeouts.c. */
enum {
	MYSTICETI_TIMEOUT_EXPIRED = 1 << 0,
	MYSTICETI_TIMEOUT_READY = 1 << 1,
	MYSTICETI_TIMEOUT_READY_BEFORE = 1 << 2, /* for the round before */
};

enum mysticeti_setting { MYSTICETI_SET_LEADERS, MYSTICETI_SET_NEARBY, MYSTICETI_SET_STAY };
enum { MYSTICETI_LEADERS_MAX = 16, MYSTICETI_SMALL_MAX = 7 };

struct mysticeti_fetch {
	uint32_t author;
	uint32_t receiver;    /* a liar cannot replay it to others */
	uint8_t digest32[32]; /* zero: any block of that author and round */
};
static_assert(sizeof(struct mysticeti_fetch) == 40, "no padding");

struct mysticeti_status {
	uint64_t slot; /* the last committed leader slot */
	uint64_t stable;
	uint64_t nonce; /* not 0: the sender has lost its memory, and asks for a FLOOR */
	uint64_t floor; /* not 0: it awaits the commit of a leader above this round */
};
static_assert(sizeof(struct mysticeti_status) == 32, "no padding");

enum mysticeti_level { MYSTICETI_UNVOTED, MYSTICETI_ECHOED, MYSTICETI_READY, MYSTICETI_ACCEPTED };
enum { MYSTICETI_NOBODY = UINT16_MAX };

struct mysticeti_vote {
	uint8_t digest32[32];
	uint64_t slot; /* the sender's last committed one, when it claimed the block */
	uint16_t author;
	uint16_t claimant; /* whose allowance holds the block, or MYSTICETI_NOBODY */
	uint16_t level;	   /* enum mysticeti_level */
	uint16_t asks;	   /* 1: receivers answer with their own vote */
};
static_assert(sizeof(struct mysticeti_vote) == 48, "no padding");

/* Rules that tests break: see common/mutant.h. */
enum mysticeti_mutant {
	MYSTICETI_JUMPS_FREELY = BFT_MUTANTS_COUNT, /* a laggard omits undecided rounds */
	MYSTICETI_COUNTS_BLOCKS,		    /* an author's twins count separately */
	MYSTICETI_VOTES_BOTH,	    /* citing a leader is a vote for its twin, too */
	MYSTICETI_ANCHOR_EARLY,	    /* an anchor may be two rounds later */
	MYSTICETI_ANCHOR_PASSED,    /* an undecided anchor is passed over */
	MYSTICETI_ONE_CERTIFICATE,  /* one certificate commits directly */
	MYSTICETI_ORPHAN_ACCEPTED,  /* a block is accepted without its ancestors */
	MYSTICETI_ARRIVAL_ORDER,    /* of twins in a history, the first to arrive is delivered */
	MYSTICETI_SIGNS_AGAIN,	    /* a replica without memory proposes at once */
	MYSTICETI_LOCAL_HORIZON,    /* the horizon follows the highest round seen */
	MYSTICETI_CURSOR_LOST,	    /* a checkpoint does not say which blocks were delivered */
	MYSTICETI_TWINS_FREE,	    /* twins are kept although nobody cites them */
	MYSTICETI_WAITS_IDLY,	    /* awaited blocks are not fetched */
	MYSTICETI_CITED_SUFFICES,   /* a block is accepted if any other author cites it */
	MYSTICETI_READY_ALONE,	    /* f + 1 ready replicas do not make another one ready */
	MYSTICETI_CLAIMS_TWICE,	    /* an allowance holds twins */
	MYSTICETI_CLAIMS_EARLY,	    /* a claim counts before the commits that made room for it */
	MYSTICETI_FETCHES_UNSTABLE, /* a state is fetched on f + 1 votes */
	MYSTICETI_REPLAY_CLAIMS,    /* replay claims a block that was only echoed */
	MYSTICETI_WAITS_BEHIND,	    /* f + 1 authors in the next round do not end a wait */
	MYSTICETI_CITES_FIRST_TWIN, /* of twins, the first is cited even if only another votes */
	MYSTICETI_COMMITS_PRIVATE,  /* the blocks behind a commit are named only once rounds stop */
	MYSTICETI_QUOTAS_LOCAL,	    /* no batch is accepted beyond the own allowance */
	MYSTICETI_SIBLINGS_UNCALLED, /* an instance waits behind its fillers for ever */
	MYSTICETI_ABSTAINS_ALONE,    /* in all stages, the own timer suffices to give up a leader */
	MYSTICETI_TIMEOUTS_FORGOTTEN, /* readiness is not journaled */
};

extern const struct machine mysticeti_replica;
extern const struct machine mysticeti_client;

const char *mysticeti_type_name(uint8_t type);

/* Offsets in a block's body. */
static inline uint32_t
mysticeti_digest_at(uint32_t author)
{
	return (uint32_t)sizeof(uint64_t) + 32 * author;
}

static inline uint32_t
mysticeti_distance_at(uint32_t n, uint32_t author)
{
	return mysticeti_digest_at(n) + author;
}

static inline uint32_t
mysticeti_batch_at(uint32_t n)
{
	return (mysticeti_distance_at(n, n) + 7) & ~7U;
}

/*
 * Leader slots per round. Slot s is in round s / leaders, and round 0 has no blocks. Never all
 * replicas: while rounds take over a second, a leader cannot propose a batch with the time.
 */
static inline uint32_t
mysticeti_leaders(const struct protocol_config *config)
{
	uint32_t most = config->replicas_count - 1U;
	return max_u32(1, min_u32(config->settings[MYSTICETI_SET_LEADERS], most));
}

/*
 * A round's leaders are far apart, so that a run of crashed neighbours leaves one of them.
 *
 * A liar can leave its slot to the anchor, three rounds later. With a new leader in each round, f
 * liars can be each other's anchors in all but one round of n. Large clusters have memory for too
 * few such chances, so their leaders stay for three rounds: then most anchors are correct. Small
 * ones need that too while correct replicas are away, whose skipped slots can close the cycle.
 */
static inline uint16_t
mysticeti_leader(const struct protocol_config *config, uint64_t slot)
{
	uint32_t leaders = mysticeti_leaders(config);
	uint32_t n = config->replicas_count;
	uint32_t term =
	    n > MYSTICETI_SMALL_MAX || config->settings[MYSTICETI_SET_STAY] != 0 ? 3 : 1;
	return (uint16_t)((slot / leaders / term + slot % leaders * (n / leaders)) % n);
}

#endif
