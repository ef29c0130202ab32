/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The blocks that a replica holds, in cells of two sizes. It knows nothing of leaders or commits.
 * Owned by one machine.
 *
 * A block is pending until all that it cites is accepted or obsolete. Pending blocks may be
 * evicted. Accepted ones stay until they are obsolete, so liars must not be able to add them at
 * will. A block is surplus if it is a twin (a second one of its author and round), if its author
 * has equivocated, or if it exceeds its author's quota of undelivered batches. A surplus block
 * needs a sponsor: another author whose pending block needs it, and whose budget pays for it
 * if it is a twin or has a batch.
 *
 * These limits also count what an author signed before a memory loss, and the quorum may need it.
 * So a replica that waits takes the present round's blocks without a sponsor, unless they are
 * twins. In a stall it also takes their ancestors, and bans are suspended. Batches taken that way
 * have a second quota, which has room for those of one correct life.
 */
#ifndef OSKR_PROTOCOLS_MYSTICETI_DAG_H
#define OSKR_PROTOCOLS_MYSTICETI_DAG_H

#include "protocols/common/member.h"
#include "protocols/mysticeti/mysticeti.h"

enum {
	DAG_DEPTH = 32, /* rounds below the last commit from which blocks are delivered */
	DAG_NEAR = 8,	/* rounds above `top` in which missing blocks are fetched */
	DAG_OWN_BATCHES =
	    8,		/* undelivered ones of a correct author; a commit takes about five rounds */
	DAG_QUOTA = 12, /* undelivered batches of an author, and sponsored ones of a sponsor */
	DAG_STALL_TICKS = 8,  /* a view timeout */
	DAG_BATCH_COST = 4,   /* of a sponsor's budget; an empty twin costs 1 */
	DAG_EMPTY_STRIDE = 4, /* empty blocks take log positions in one round of so many */
};

struct dag_ref {
	uint64_t round; /* 0: nothing is cited */
	uint16_t author;
	const uint8_t *digest32; /* NULL: any block of that author and round */
};

/* The authors of the pending blocks whose history has some block. The correct ones hold it. */
struct dag_backers {
	uint8_t bits[BFT_REPLICAS_MAX / 8];
};

struct dag_block {
	struct dag_block *next;		/* in its bucket, by arrival; or the next free cell */
	struct message_header *message; /* as it was signed */
	uint64_t round;			/* 0: the cell is free */
	uint64_t position;		/* in the log; 0: none */
	uint64_t mark;			/* the last traversal that reached it */
	uint64_t ask_ns;		/* when its missing ancestors are asked for next */
	uint32_t batch_size;
	uint32_t memo; /* for the commit rule; 0 at first */
	uint16_t author;
	uint16_t sponsor;  /* the author itself if none has to pay */
	uint16_t source;   /* the next to be asked for its parents; oneself: none */
	uint16_t resolved; /* its references to authors below this one are satisfied */
	uint16_t asks;
	uint16_t hedges;	    /* times that asking a source was put off; f at most */
	struct dag_backers asked;   /* for its parents */
	struct dag_backers backers; /* with its own author */
	bool backers_grew;	    /* its parents have yet to inherit them */
	bool accepted;
	bool charged;	/* it counts against its author's quota */
	bool journaled; /* the journal has it, so it needs no sponsor */
	bool unsynced;	/* an own block that a power cut could still undo */
};

struct dag_author {
	uint64_t obsolete;     /* its blocks up to this round are not needed */
	uint64_t latest;       /* the round of its highest accepted block */
	uint64_t latest_batch; /* the same among those with requests */
	uint64_t banned_until; /* a round, after it has equivocated */
	uint32_t batches;      /* accepted and not delivered */
	uint32_t sponsored;    /* the budget that it has used */
	uint32_t pending;
	struct { /* a missing block: see dag_back() */
		uint64_t round;
		uint16_t author;
		uint8_t digest32[32];
	} backed;
};

struct dag_shape {
	uint32_t full;	/* cells with room for a batch; they come first */
	uint32_t light; /* cells for empty blocks */
};

struct dag {
	const struct member *me;
	struct dag_shape shape;
	struct dag_block *blocks;
	struct dag_block *free[2];  /* light, full */
	struct dag_block **buckets; /* by round and author */
	struct dag_block **pending; /* sorted by round */
	struct dag_author *authors;
	uint32_t pending_count;
	uint16_t n;
	uint32_t lenience; /* ticks without progress, set by the owner; each raises the budgets */
	uint64_t top;  /* the highest round with blocks of a quorum, or that a checkpoint covers */
	uint64_t high; /* the highest round with an accepted block */
	uint64_t mark;
	/* Figures. */
	uint64_t held;
	uint64_t twins;
	uint64_t refused;
	uint64_t evicted;
};

/*
 * Rounds beyond the last commit take memory, so they are spent in three stages. A replica leads, or
 * is an anchor, for at most three rounds in a row.
 *
 * 1. Silent authors are not waited for. This lasts while those outside a quorum could be leading.
 * 2. All are waited for, up to a view timeout. This lasts while the f faulty ones could be leading,
 *    so a network that delivers well within that timeout has a commit by its end.
 * 3. The wait grows.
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
	return dag_rounds_hasty(config) + 3U * config->faults;
}

static inline uint32_t
dag_rounds_max(const struct protocol_config *config)
{
	return dag_rounds_timed(config) + 2U * DAG_DEPTH;
}

struct dag_shape dag_shape(const struct protocol_config *config);
size_t dag_size(const struct protocol_config *config);
/* `memory` is zeroed, and stays with *d; so does `me`. */
void dag_init(struct dag *d, const struct member *me, void *memory);

/* Has a BLOCK a possible round and size, and does it cite a quorum of the round before? */
bool dag_is_well_formed(const struct dag *d, const struct message *m);
/* Copies an authentic, well-formed block as a pending one. NULL: known, obsolete or refused. */
struct dag_block *dag_add(struct dag *d, const struct message *m, bool journaled);
/* A peer has the block, which counts like citing it. Of missing blocks, only its last one counts.
 */
void dag_back(struct dag *d, struct dag_ref ref, uint16_t backer);
/* Accepts the lowest pending block that can be, or returns NULL. */
struct dag_block *dag_accept_next(struct dag *d, bool may_sponsor);
/* The block counts against no quota or budget any more. */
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
struct dag_backers dag_backers_of(const struct dag *d, struct dag_ref ref);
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

static inline bool
dag_is_backer(const struct dag_backers *backers, uint16_t author)
{
	return (backers->bits[author / 8] >> author % 8 & 1) != 0;
}

static inline void
dag_backer_add(struct dag_backers *backers, uint16_t author)
{
	backers->bits[author / 8] |= (uint8_t)(1U << author % 8);
}

static inline bool
dag_is_stalled(const struct dag *d)
{
	return d->lenience >= DAG_STALL_TICKS;
}

static inline bool
dag_is_banned(const struct dag *d, uint16_t author)
{
	return d->top < d->authors[author].banned_until && !dag_is_stalled(d);
}

#endif
