/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The order of the keys: a B+tree of references to records, in nodes of 1 KiB,
 * which are pages of the replicated state. An inner entry names the least record
 * below its child, so keys are not copied; the first 8 bytes of each key lie in
 * the node, so most comparisons touch no record. Nodes are at least a quarter
 * full (but the root): no sequence of deletions leaves a hollow tree behind.
 * Owned by one executor.
 */
#ifndef OSKR_ENGINE_KV_TREE_H
#define OSKR_ENGINE_KV_TREE_H

#include "engine/kv/kv_record.h"

enum {
	KV_NODE_ORDER = 4, /* a block of 1 KiB */
	KV_NODE_ENTRIES = 63,
	KV_NODE_ENTRIES_MIN = KV_NODE_ENTRIES / 4,
	KV_TREE_LEVELS_MAX = 10, /* 2^32 records in nodes a quarter full */
};

struct kv_node {
	uint32_t count;
	uint32_t next;			 /* leaf: the leaf to the right, or 0 */
	uint64_t below;			 /* inner node of a tree that counts: records; else zero */
	uint64_t heads[KV_NODE_ENTRIES]; /* of the records' keys, see struct kv_key */
	uint32_t records[KV_NODE_ENTRIES];
	uint32_t children[KV_NODE_ENTRIES]; /* inner nodes: else zero */
};
static_assert(sizeof(struct kv_node) == STATE_PAGE_SIZE, "a node is a page");

/* In the region. */
struct kv_tree_header {
	uint64_t count;	 /* records */
	uint32_t root;	 /* 0: none */
	uint32_t levels; /* of nodes; the leaves are level 0 */
};

/* The header of a tree that stays empty: insertions find no space. */
extern struct kv_tree_header kv_tree_none;

struct kv_tree {
	struct kv_heap *heap;
	struct kv_tree_header *header;
	bool counts; /* what is below each node: for ranks, at the price of writing to all above */
};

/* A place among the records. Void after the next change. */
struct kv_cursor {
	uint32_t node; /* 0: past the end */
	uint32_t index;
};

/* The record with this key, or 0. */
uint32_t kv_tree_find(const struct kv_tree *tree, const struct kv_key *key);

/* Adds a record, whose key must be absent. False: no space, nothing has changed. */
bool kv_tree_insert(struct kv_tree *tree, uint32_t record);

/* Takes a record out; its key must be present. */
void kv_tree_remove(struct kv_tree *tree, const struct kv_key *key);

/* `count` records in a row, which must be there. */
struct kv_sweep {
	uint32_t first;
	uint32_t count;
	/* Whether a record goes; NULL: all do. It must not use the tree. */
	bool (*goes)(const void *context, uint32_t record);
	const void *context;
};

/* Takes records out and frees them, a leaf at a time: far faster than one by one. */
void kv_tree_sweep(struct kv_tree *tree, const struct kv_sweep *sweep);

/* Undoes the last kv_tree_remove(). Nothing may have been allocated and kept since. */
void kv_tree_restore(struct kv_tree *tree, uint32_t record);

/* The record with this key, which must be present, has moved. */
void kv_tree_replace(struct kv_tree *tree, const struct kv_key *key, uint32_t record);

/* As kv_tree_replace(), for the record at a cursor. Its key must be no longer than a head. */
void kv_tree_put(struct kv_tree *tree, struct kv_cursor cursor, uint32_t record);

/* Is this block a node of the tree? Read as one, its first record must have a readable key. */
bool kv_tree_has_node(const struct kv_tree *tree, uint32_t ref);

/* The node has been copied to `to`, which takes its place. */
void kv_tree_node_replace(struct kv_tree *tree, uint32_t ref, uint32_t to);

/* The first record whose key is not below `key`. */
struct kv_cursor kv_tree_seek(const struct kv_tree *tree, const struct kv_key *key);

/* The last record whose key is not above `key`, or 0. */
uint32_t kv_tree_floor(const struct kv_tree *tree, const struct kv_key *key);

/* A record that the number leads to, any one as well as another: for random draws. */
struct kv_cursor kv_tree_draw(const struct kv_tree *tree, uint64_t number);

/* The record at the cursor, which moves on; 0: past the end. */
uint32_t kv_tree_next(const struct kv_tree *tree, struct kv_cursor *cursor);

/* In a tree that counts: how many records have keys below `key`? */
uint64_t kv_tree_rank(const struct kv_tree *tree, const struct kv_key *key);

/* The record with so many before it; there is one, or it is the end. */
struct kv_cursor kv_tree_at(const struct kv_tree *tree, uint64_t rank);

enum { KV_GUESSES_MAX = 32 };

/*
 * Fetches the way to the records that probably have these heads, and the records, which it writes.
 * The searches advance together, so that their cache misses overlap. The tree must not be empty.
 */
void kv_tree_prefetch(
    const struct kv_tree *tree, const uint64_t *heads, uint32_t count, uint32_t *records);

/* Below 0, 0, or above it, as with memcmp(). Neither key may have a tail. */
int kv_key_compare(const struct kv_key *a, const struct kv_key *b);

/* Checks every invariant: for tests. Returns the number of nodes. */
uint64_t kv_tree_check(const struct kv_tree *tree);

#endif
