/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What is known of a record beside its key and value: until when it lives, what type it
 * has, and its version. Only records that need it have a side, of 64 bytes. Sides with a
 * deadline are themselves records of a second tree, ordered by time: what has expired is
 * found without a search. Owned by one executor.
 */
#ifndef OSKR_ENGINE_KV_SIDE_H
#define OSKR_ENGINE_KV_SIDE_H

#include "engine/kv/kv_tree.h"

enum kv_type {
	KV_STRING,
	KV_HASH,
	KV_LIST,
	KV_SET,
	KV_ZSET,
	KV_STREAM,
	KV_TYPES,
};

/* In the region. */
struct kv_side {
	uint8_t head[8];      /* as in struct kv_record, of a record with this key: */
	uint8_t deadline8[8]; /* ms since 1970, big-endian; 0: it never expires */
	uint8_t self4[4];     /* the side's own reference, big-endian: no two keys are equal */
	uint32_t owner;	      /* the record */
	uint32_t type;	      /* enum kv_type */
	uint32_t count;	      /* elements, where the type has them */
	uint64_t version;     /* grows with each change of the record */
	uint32_t first;	      /* list: number of the first element; they go on behind 2^32 - 1 */
	uint8_t reserved[20];
};
static_assert(sizeof(struct kv_side) == KV_UNIT_SIZE, "the smallest block");
static_assert(offsetof(struct kv_side, deadline8) == offsetof(struct kv_record, key), "a record");

static inline struct kv_side *
kv_side_at(const struct kv_heap *heap, uint32_t ref)
{
	return kv_heap_at(heap, ref);
}

static inline uint64_t
kv_side_deadline(const struct kv_heap *heap, uint32_t ref)
{
	uint64_t deadline;
	memcpy(&deadline, kv_side_at(heap, ref)->deadline8, sizeof(deadline));
	return __builtin_bswap64(deadline);
}

/* Marked for writing. */
struct kv_side *kv_side_modify(struct kv_tree *deadlines, uint32_t ref);

/* A side of a string without owner; 0: no space. */
uint32_t kv_side_create(struct kv_tree *deadlines, uint64_t deadline_ms);
void kv_side_free(struct kv_tree *deadlines, uint32_t ref);

/* False: no space, and nothing has changed. */
bool kv_side_expire(struct kv_tree *deadlines, uint32_t ref, uint64_t deadline_ms);

/* The side with the earliest deadline, if that is below `now_ms`; else 0. */
static inline uint32_t
kv_side_expired(const struct kv_heap *heap, const struct kv_tree_header *deadlines, uint64_t now_ms)
{
	if (deadlines->levels == 0)
		return 0;
	/* Each node begins with the least record below it; its head is the deadline. */
	const struct kv_node *root = kv_heap_at(heap, deadlines->root);
	return root->heads[0] < now_ms ? root->records[0] : 0;
}

/* How many deadlines are below `now_ms`. Visits their leaves, but no side. */
uint64_t kv_side_expired_count(const struct kv_tree *deadlines, uint64_t now_ms);

#endif
