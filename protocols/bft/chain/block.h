/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Blocks and the tree they form. A block is the body of its PROPOSAL, named by
 * its SHA-256; its parent is the block that its QC certifies, fillers skipped
 * (wire.h). Here is what is a well-formed block, and where blocks lie: a
 * fixed number of places, some for blocks with a batch, some for empty ones.
 * What a block means for locks and commits is chain.c's. Owned by the replica's
 * machine; nothing is allocated after tree_init().
 */
#ifndef OSKR_PROTOCOLS_CHAIN_BLOCK_H
#define OSKR_PROTOCOLS_CHAIN_BLOCK_H

#include "protocols/bft/chain/certificate.h"
#include "protocols/bft/chain/mutant.h"
#include "protocols/common/cell.h"

/* The body of a PROPOSAL, read: a view of it. */
struct proposal {
	struct block_head head;
	struct qc justify;
	struct tc tc;	     /* where head.has_tc */
	struct qc_head link; /* where head.has_link */
	const uint8_t *batch;
	uint32_t batch_size;
};

/* Bytes that a body has beside its batch, at most. */
uint32_t block_head_size_max(uint32_t quorum);

/*
 * Reads a body. False: it is no block that a correct leader makes, whatever it is
 * about (sizes, a height that follows its QC's, a proof that the view was
 * entered). Signatures are not proven, requests not looked at.
 */
bool block_read(const struct member *me, const struct message *m, struct proposal *p);
/*
 * The same for a block from the journal, or one that a QC names. It may be older than a change of
 * --stable-leader, so its TC need not lead to its view by today's rule.
 */
bool block_read_accepted(const struct member *me, const struct message *m, struct proposal *p);

/* A block that has a place. A free place keeps `digest32` and `justify` of its last block. */
struct block {
	uint8_t digest32[32];
	struct qc_head justify; /* of the block that it extends */
	struct qc_head parent;	/* the same, or its link: a mere claim until it is certified */
	uint64_t view;
	uint64_t height;
	uint64_t tc_high;    /* the highest QC that its TC's signers had; 0: it has no TC */
	uint64_t needed;     /* the last view in which it came, or a vote or QC rested on it */
	uint64_t arrived_ns; /* as a proposal, for figures; 0: it was fetched */
	uint32_t body_size;
	uint32_t batch_at;   /* offset in the body */
	uint32_t batch_size; /* bytes; 0: an empty block */
	uint32_t next;	     /* 1 + place, in its hash chain or the list of free places */
	bool used;
	bool pushed;	/* it waits for others to stand on it: see chain_count_filled() */
	bool certified; /* a valid QC for it is known */
	bool vouched;	/* proposed to this replica, with requests that are authentic here */
	bool committed;
	bool unproven; /* its certificates have not been looked at: see spare.c */
	bool marked;   /* scratch of tree_make_room(), as is this: */
	bool extended; /* a child of it is here */
};

static inline bool
block_is_filler(const struct block *b)
{
	return b->height == b->justify.height;
}

static inline bool
block_has_link(const struct block *b)
{
	return b->parent.view != b->justify.view;
}

/*
 * Has every view between the block and its QC ended with a TC? The last TC proves that for all of
 * them. One of its signers is correct, and each view since that signer's highest QC has a TC: it
 * entered its view by that QC, or by a TC that named no higher one (tc_is_shown).
 */
static inline bool
block_skips_failed_views(const struct block *b)
{
	return b->justify.view >= b->tc_high || !RULE(CHAIN_GAP_UNCHECKED);
}

/* What a vote for it says. */
static inline struct qc_head
block_name(const struct block *b)
{
	struct qc_head head = {.view = b->view, .height = b->height};
	memcpy(head.digest32, b->digest32, sizeof(head.digest32));
	return head;
}

/* A removed block whose place has been used again. */
struct displaced {
	bool present;
	uint64_t parent_height;
	uint8_t digest32[32];
};

struct tree {
	const struct sharing *sharing;
	struct block *blocks;
	uint32_t *heads; /* hash table: 1 + place */
	uint8_t *bodies;
	uint32_t heads_mask;
	uint32_t full_count; /* places for any block, the first ones */
	uint32_t places_count;
	uint32_t full_free; /* 1 + place; 0: none is free */
	uint32_t light_free;
	uint32_t used_count;
	size_t full_size; /* bytes of a place */
	size_t light_size;
	struct displaced displaced; /* set by tree_add() and tree_compact(); the owner clears it */
};

/* How many places: `full` for any block, `light` more for blocks without a batch. */
struct tree_places {
	uint32_t full;
	uint32_t light;
};

/* Bytes at `memory` of tree_init(), a multiple of 64. */
size_t tree_size(const struct protocol_config *config, const struct tree_places *places);

/* `memory` is zeroed, aligned to 64, and stays with *t. */
void tree_init(struct tree *t, const struct protocol_config *config,
    const struct tree_places *places, void *memory);

struct block *tree_find(const struct tree *t, const uint8_t *digest32);

/* NULL where it is not here: pruned, never seen, or the genesis block. */
static inline struct block *
tree_parent(const struct tree *t, const struct block *b)
{
	return tree_find(t, b->parent.digest32);
}

/* The block that its QC certifies, which may be a filler; NULL likewise. */
static inline struct block *
tree_justified(const struct tree *t, const struct block *b)
{
	return tree_find(t, b->justify.digest32);
}

/* Keeps a copy of a block that is not here yet. NULL: there is no place for it. */
struct block *tree_add(struct tree *t, const struct message *m, const struct proposal *p);

void tree_remove(struct tree *t, struct block *b);

/* Drops every block up to this height. */
void tree_prune(struct tree *t, uint64_t height);

/* What tree_make_room() must not drop. */
struct tree_keep {
	uint64_t stable;		/* what is committed and above this height stays; */
	const struct qc_head *branches; /* blocks of these branches above it, too */
	uint32_t branches_count;
	const uint8_t *fetched32; /* unless NULL, also the descendants of this missing block */
};

/*
 * Makes a place free for a block (with a batch or without): what is
 * stable goes first, the lowest of it, then what is on no branch of *keep, the
 * least recently needed. False: there is nothing that may go.
 */
bool tree_make_room(struct tree *t, bool batch, const struct tree_keep *keep);
/*
 * When that fails for a batch: moves an empty block out of a place that can hold one. Returns the
 * block at its new place, or NULL if none can move.
 */
struct block *tree_compact(struct tree *t, const struct tree_keep *keep);
/* Drops uncommitted blocks before `view` that neither *keep nor a block since `view` builds on. */
void tree_sweep(struct tree *t, uint64_t view, const struct tree_keep *keep);

static inline uint8_t *
tree_cell(const struct tree *t, const struct block *b)
{
	size_t place = (size_t)(b - t->blocks);
	if (place < t->full_count)
		return t->bodies + place * t->full_size;
	return t->bodies + t->full_count * t->full_size + (place - t->full_count) * t->light_size;
}

static inline const uint8_t *
tree_body(const struct tree *t, const struct block *b)
{
	return cell_read(t->sharing, tree_cell(t, b));
}

/* The batch of a block; aligned to 8. */
static inline const uint8_t *
tree_batch(const struct tree *t, const struct block *b)
{
	return tree_body(t, b) + b->batch_at;
}

/* Every invariant, for machine.audit. */
void tree_audit(const struct tree *t);

/* The QC that a block carries. */
static inline struct qc
tree_justify(const struct tree *t, const struct block *b)
{
	const uint8_t *signatures = tree_body(t, b) + sizeof(struct block_head);
	return (struct qc){.head = b->justify, .signatures = signatures};
}

#endif
