/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The blocks that a replica holds, in cells of two sizes. It knows nothing of leaders or commits.
 * Owned by one machine.
 *
 * A block is pending until all that it cites is accepted or obsolete, and accept.c admits it. It
 * may be evicted until this replica has voted on it, and then stays until it is obsolete.
 */
#ifndef OSKR_PROTOCOLS_MYSTICETI_DAG_H
#define OSKR_PROTOCOLS_MYSTICETI_DAG_H

#include "protocols/common/member.h"
#include "protocols/mysticeti/mysticeti.h"

enum {
	DAG_DEPTH = 32, /* rounds below the last commit from which blocks are delivered */
	DAG_NEAR = 8,	/* rounds above `top` in which missing blocks are fetched */
	DAG_OWN_BATCHES =
	    8, /* undelivered ones of a correct author; a commit takes about five rounds */
	DAG_USUAL_ROUNDS = 8,  /* beyond the last commit; an indirect decision fits in them */
	DAG_ALLOWANCE = 12,    /* undelivered batches of an author that one replica may claim */
	DAG_STALL_TICKS = 8,   /* a view timeout */
	DAG_PARENT_ROUNDS = 2, /* settled ones that a checkpoint keeps for the leaders to come */
	DAG_EMPTY_STRIDE = 4,  /* empty blocks take log positions in one round of so many */
};

struct dag_ref {
	uint64_t round; /* 0: nothing is cited */
	uint16_t author;
	const uint8_t *digest32; /* NULL: any block of that author and round */
};

struct dag_block {
	struct dag_block *next;		      /* in its bucket, by arrival; or the next free cell */
	const struct message_header *message; /* as it was signed */
	void *cell;			      /* where that is stored: protocols/common/cell.h */
	uint64_t round;			      /* 0: the cell is free */
	uint64_t position;		      /* in the log; 0: none */
	uint64_t mark;			      /* the last traversal that reached it */
	uint64_t ask_ns;  /* when its missing ancestors or votes are asked for next */
	uint64_t tell_ns; /* until then, those in `told` get no further answer */
	uint64_t slot;	  /* see struct mysticeti_vote */
	uint64_t tick;	  /* of its arrival */
	uint32_t batch_size;
	uint32_t memo; /* for the commit rule; 0 at first */
	uint16_t author;
	uint16_t claimant; /* whose allowance holds it, or MYSTICETI_NOBODY */
	uint16_t source;   /* the next to be asked for its parents; oneself: none */
	uint16_t resolved; /* its references to authors below this one are satisfied */
	uint16_t asks;
	uint16_t hedges; /* times that asking a source was put off; f at most */
	uint8_t level;	 /* enum mysticeti_level; the highest may precede its ancestors in replay */
	bool backers_grew; /* its parents have yet to inherit them */
	bool accepted;
	bool charged;	/* its batch counts against the claimant's allowance */
	bool contested; /* some replica needs votes on it */
	bool polled;	/* this replica has asked for them */
	bool early;	/* a claim on it needs commits that this replica lacks */
	bool journaled;
	bool promised;	   /* messages wait until its level is on disk */
	bool unsynced;	   /* an own block that a power cut could still undo */
	replica_set asked; /* for its parents */
	/* Its author, and those of pending blocks whose history has it. The correct ones hold it.
	 */
	replica_set backers;
	replica_set told; /* have asked for this replica's vote, and got it */
	replica_set claims;
	replica_set echoes;
	replica_set readies; /* to sign or cite a block is to be ready for it */
};

struct dag_author {
	uint64_t obsolete;	/* its blocks up to this round are not needed */
	uint64_t latest;	/* the round of its highest accepted block */
	uint64_t latest_batch;	/* the same among those with requests */
	uint64_t settled;	/* by the checkpoint: batches up to this round take no allowance */
	uint64_t suspect_until; /* a round, after it has equivocated */
	uint32_t pending;
	struct { /* a missing block: see dag_back() */
		uint64_t round;
		uint16_t author;
		uint8_t digest32[32];
	} backed;
};

/* The cells for empty blocks, or for those with a batch. */
struct dag_room {
	struct dag_block *free;
	uint8_t *unused; /* memory for the next cell's message; untouched */
	size_t message_size;
	uint32_t unused_count;
	uint32_t evictable; /* unvoted blocks */
	uint32_t evictable_max;
};

/* Numbers of cells. */
struct dag_shape {
	uint32_t full;	/* with room for a batch */
	uint32_t light; /* for empty blocks */
};

struct dag {
	const struct member *me;
	struct dag_shape shape;
	struct dag_room rooms[2]; /* light, full */
	struct dag_block *blocks;
	uint32_t blocks_count;	    /* cells that have ever been used */
	uint32_t *batches;	    /* by claimant and author */
	struct dag_block **buckets; /* by round and author */
	struct dag_block **pending; /* sorted by round */
	struct dag_author *authors;
	uint32_t pending_count;
	uint32_t pending_next; /* where accept_next() goes on */
	uint16_t n;
	uint32_t stuck; /* ticks without progress, while it is needed; set by the owner */
	uint64_t stall; /* the same without a limit */
	uint64_t top;	/* the highest round with blocks of a quorum, or that a checkpoint covers */
	uint64_t high;	/* the highest round with an accepted block */
	uint64_t mark;
	/* Figures. */
	uint64_t held;
	uint64_t twins;
	uint64_t refused;
	uint64_t evicted;
	uint64_t judged; /* pending blocks, each time anew */
};

/*
 * Rounds beyond the last commit take memory, so they are spent in three stages. A replica leads, or
 * is an anchor, for at most three rounds in a row.
 *
 * 1. Silent authors are not waited for. This lasts while those outside a quorum could be leading.
 * 2. All are waited for, up to a view timeout, and a leader is given up only by agreement
 *    (timeouts.c). This lasts while f faulty and f absent ones could be leading, so a network that
 *    delivers well within that timeout has a commit by its end.
 * 3. The wait grows, until it outlasts any outage. It then stays for another 3f rounds, because
 *    liars who lead in a row can split the votes with twins, and so spend that many without a wait.
 */
static inline uint32_t
dag_rounds_hasty(const struct protocol_config *config)
{
	uint32_t n = config->replicas_count;
	return max_u32(n, 3 * (n - quorum_size(n, config->faults)));
}

static inline uint32_t
dag_rounds_timed(const struct protocol_config *config)
{
	return dag_rounds_hasty(config) + 6U * config->faults;
}

static inline uint32_t
dag_rounds_max(const struct protocol_config *config)
{
	return dag_rounds_timed(config) + 2U * DAG_DEPTH + 3U * config->faults;
}

struct dag_shape dag_shape(const struct protocol_config *config);
size_t dag_size(const struct protocol_config *config);
/* `memory` is zeroed, and stays with *d; so does `me`. */
void dag_init(struct dag *d, const struct member *me, void *memory);

/* Has a BLOCK a possible round and size, and does it cite a quorum of the round before? */
bool dag_is_well_formed(const struct dag *d, const struct message *m);
/* Copies an authentic, well-formed block as a pending one. NULL: known, obsolete or refused. */
struct dag_block *dag_add(struct dag *d, const struct message *m, bool journaled);
/* A peer has the block, but perhaps not on disk. Of missing blocks, only its last one counts. */
void dag_back(struct dag *d, struct dag_ref ref, uint16_t backer);
/* Is all that a pending block cites accepted or obsolete? */
bool dag_has_ancestors(const struct dag *d, struct dag_block *b);
/* This replica's vote on a pending block rises to `level`, if it is lower. Set its claimant first.
 */
void dag_raise(struct dag *d, struct dag_block *b, enum mysticeti_level level);
void dag_accept(struct dag *d, struct dag_block *b);
/* The block's batch counts against no allowance any more. */
void dag_discharge(struct dag *d, struct dag_block *b);
/* Frees obsolete blocks. Accepted ones from round `kept` on stay for laggards while there is room.
 */
void dag_prune(struct dag *d, uint64_t kept);

/* A pending or accepted block, or NULL. */
struct dag_block *dag_find(const struct dag *d, struct dag_ref ref);
/* The accepted blocks of an author and round, by arrival; then NULL. */
struct dag_block *dag_first(const struct dag *d, uint64_t round, uint16_t author);
struct dag_block *dag_twin(const struct dag_block *b);
/* Of a block that need not be here. */
replica_set dag_backers_of(const struct dag *d, struct dag_ref ref);
/* How many authors have an accepted block in the round. */
uint32_t dag_authors(const struct dag *d, uint64_t round);
/* Gives d->mark to `from` and its history, without passing through any round up to floors[author].
 */
void dag_mark_history(struct dag *d, struct dag_block *from, const uint64_t *floors);
void dag_audit(const struct dag *d);

static inline const uint8_t *
dag_body(const struct dag_block *b)
{
	return (const uint8_t *)(b->message + 1);
}

static inline const uint8_t *
dag_batch(const struct dag *d, const struct dag_block *b)
{
	return dag_body(b) + mysticeti_batch_at(d->n);
}

/* The one block of `author` that `b` cites. */
static inline struct dag_ref
dag_cited(const struct dag *d, const struct dag_block *b, uint16_t author)
{
	uint8_t distance = dag_body(b)[mysticeti_distance_at(d->n, author)];
	return (struct dag_ref){distance != 0 ? b->round - distance : 0, author,
	    dag_body(b) + mysticeti_digest_at(author)};
}

/* The same if it is of the round before; else NULL. */
static inline struct dag_block *
dag_parent(const struct dag *d, const struct dag_block *b, uint16_t author)
{
	struct dag_ref ref = dag_cited(d, b, author);
	return ref.round + 1 == b->round ? dag_find(d, ref) : NULL;
}

static inline struct dag_ref
dag_ref_of(const struct message_header *h)
{
	return (struct dag_ref){h->view, h->sender, h->digest};
}

static inline bool
dag_is_obsolete(const struct dag *d, struct dag_ref ref)
{
	return ref.round <= d->authors[ref.author].obsolete;
}

static inline uint32_t *
dag_batches(const struct dag *d, uint16_t claimant, uint16_t author)
{
	return &d->batches[claimant * d->n + author];
}

/* Does the block count among an allowance's batches until it is delivered? */
static inline bool
dag_is_chargeable(const struct dag *d, const struct dag_block *b)
{
	return b->batch_size > 0 && b->round > d->authors[b->author].settled;
}

/* By this replica. A delivery ends the claim on a batch. */
static inline bool
dag_is_claimed(const struct dag *d, const struct dag_block *b)
{
	return b->accepted && b->claimant == d->me->config.self &&
	       (b->charged || !dag_is_chargeable(d, b));
}

/* Suspicion only saves time: nothing is done on an equivocator's word alone. A stall ends it. */
static inline bool
dag_suspects(const struct dag *d, uint16_t author)
{
	return d->top < d->authors[author].suspect_until && d->stuck < DAG_STALL_TICKS;
}

static inline bool
dag_trusts_any(const struct dag *d, replica_set replicas)
{
	while (replicas != 0 && dag_suspects(d, set_first(replicas)))
		replicas &= replicas - 1;
	return replicas != 0;
}

#endif
