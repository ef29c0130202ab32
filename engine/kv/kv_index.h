/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Records by the hash of their key: a table of buckets that spares most operations
 * the way down the tree, and whose order is that of SCAN. A bucket is one cache line
 * with up to 8 records; where it is full, further ones hang behind it. However keys
 * are made up to meet in one bucket, no chain has more than KV_CHAIN_MAX buckets: the
 * records that would follow are in the tree alone. So are those that find no spare bucket, which
 * happens only where chains are not packed after removals. Owned by one executor.
 *
 * A store that has grown gets more chains by linear hashing (Litwin, VLDB'80): they are split in
 * order, one at a time, by the next bit of the hash. kv_growth.h says where the new ones lie.
 */
#ifndef OSKR_ENGINE_KV_INDEX_H
#define OSKR_ENGINE_KV_INDEX_H

#include "engine/kv/kv_tree.h"

enum {
	KV_BUCKET_RECORDS = 8,
	KV_CHAIN_MAX = 32,
	KV_HEAP_SIZE_PER_BUCKET = 1024, /* bytes: 8 records of 128 */
};

/* In the region. */
struct kv_bucket {
	uint32_t records[KV_BUCKET_RECORDS]; /* 0: free */
	uint16_t tags[KV_BUCKET_RECORDS];
	uint32_t more; /* index of the next bucket of the chain, or 0 */
	/* Of the first of a chain: */
	uint32_t epoch;	   /* another one than the header's: the chain is empty */
	uint32_t overflow; /* records that are in the tree alone */
	uint32_t removals; /* counted, and never reset but by another epoch */
};
static_assert(sizeof(struct kv_bucket) == 64, "one cache line");

/* In the region. */
struct kv_index_header {
	uint32_t epoch;
	uint32_t spares_touched; /* from here on no bucket has been behind another */
	uint32_t spares_free;	 /* list, by `more`: index, or 0 */
};

struct kv_index {
	const struct kv_heap *heap;
	struct state *state;
	struct kv_index_header *header;
	const struct kv_growth *growth;
	struct kv_bucket *buckets; /* chains_count first ones; behind them the spares */
	uint64_t chains_count;	   /* of the first layout: a power of two */
	uint64_t buckets_count;	   /* likewise */
	uint64_t seed;		   /* unknown to clients */
};

/* Buckets that an index of a heap of so many bytes has: first ones of chains, and all. */
uint64_t kv_index_chains(uint64_t heap_size);
uint64_t kv_index_buckets(uint64_t heap_size);

/*
 * Sixteen bytes a multiplication, whose halves are folded: which keys meet depends on
 * the seed.
 */
uint64_t kv_index_hash(const struct kv_index *index, const struct kv_key *key);

/* The chain that a hash belongs to at present. A chain's own number gives that chain. */
static inline uint64_t
kv_index_chain_of(const struct kv_index *index, uint64_t hash)
{
	uint64_t count = index->chains_count + index->growth->header->chains;
	uint64_t mask = UINT64_MAX >> __builtin_clzll(count - 1);
	return hash & ((hash & mask) < count ? mask : mask >> 1);
}

static inline struct kv_bucket *
kv_index_first(const struct kv_index *index, uint64_t chain)
{
	uint64_t first = index->chains_count - 1;
	int tier = __builtin_clzll(first) - __builtin_clzll(chain | first);
	return &index->buckets[index->growth->origins[tier] + chain];
}

static inline struct kv_bucket *
kv_index_bucket(const struct kv_index *index, uint64_t hash)
{
	if (index->growth->header->chains == 0)
		return &index->buckets[hash & (index->chains_count - 1)];
	return kv_index_first(index, kv_index_chain_of(index, hash));
}

#define KV_CHAIN_NONE UINT64_MAX

/*
 * The order of SCAN, which begins with chain 0 and ends with KV_CHAIN_NONE. The halves of a split
 * chain take its place, so no split moves a key past a cursor. Ranks ascend in that order.
 */
uint64_t kv_index_chain_next(const struct kv_index *index, uint64_t chain);
uint64_t kv_index_chain_rank(const struct kv_index *index, uint64_t chain);

/* The number of splits that the present limit still calls for. */
static inline uint32_t
kv_index_unsplit(const struct kv_index *index)
{
	return index->growth->header->chains_due - index->growth->header->chains;
}

/* Splits chains until so much work is done: a unit for each chain, record and KiB of a key. */
void kv_index_split(struct kv_index *index, uint64_t work);

/* The hash's top bits, which choose no bucket. */
static inline uint16_t
kv_index_tag(uint64_t hash)
{
	return (uint16_t)(hash >> 48);
}

/* The record with the key, or 0; `tree` has those that are in no bucket. */
uint32_t kv_index_find(const struct kv_index *index, const struct kv_tree *tree,
    const struct kv_key *key, uint64_t hash);

void kv_index_insert(struct kv_index *index, uint64_t hash, uint32_t record);
void kv_index_remove(struct kv_index *index, uint64_t hash, uint32_t record);

/* After a removal: frees the chain's last bucket if the others have room for its records. */
void kv_index_pack(struct kv_index *index, uint64_t hash);

/* The record has moved. */
void kv_index_replace(struct kv_index *index, uint64_t hash, uint32_t record, uint32_t record_new);

/* Differs as soon as a key of this hash has been removed. */
uint64_t kv_index_removals(const struct kv_index *index, uint64_t hash);

/* Empties it, in no time. */
void kv_index_reset(struct kv_index *index);

/* Writes the records of a chain, at most KV_CHAIN_MAX * KV_BUCKET_RECORDS; returns their number. */
uint32_t kv_index_chain(const struct kv_index *index, uint64_t chain, uint32_t *records);

/* How many records of a chain are in the tree alone; after a split, at most. */
uint32_t kv_index_overflow(const struct kv_index *index, uint64_t chain);

/* Is this record of the tree one of those? */
bool kv_index_lacks(const struct kv_index *index, uint64_t hash, uint32_t record);

/*
 * Fetch the first buckets of several keys; and, some time later, the records that have their tags.
 * A target is what a write would probably change: that record, or else the bucket.
 */
void kv_index_prefetch_buckets(
    const struct kv_index *index, const uint64_t *hashes, uint32_t count);
void kv_index_prefetch_records(
    const struct kv_index *index, const uint64_t *hashes, uint32_t count, const uint8_t **targets);

/* The record that probably has this hash, or 0. Reads one bucket and compares no key. */
uint32_t kv_index_guess(const struct kv_index *index, uint64_t hash);

#endif
