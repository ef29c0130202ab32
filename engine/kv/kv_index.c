/* SPDX-License-Identifier: Apache-2.0 */
/* Chains of buckets. See kv_index.h. The executor's core. */
#include "engine/kv/kv_index.h"

#ifdef __aarch64__
#include <arm_neon.h>
#else
#include <emmintrin.h>
#endif

#include "engine/base/check.h"

__extension__ typedef unsigned __int128 wide;

/* Odd, with as many ones as zeroes. */
static const uint64_t salts[2] = {0x9e3779b97f4a7c15u, 0xc4ceb9fe1a85ec53u};

static bool fresh(const struct kv_index *index, const struct kv_bucket *first);
static struct kv_bucket *first_modify(struct kv_index *index, uint64_t hash);
static struct kv_bucket *spare_take(struct kv_index *index, struct kv_bucket *first);

uint64_t
kv_index_chains(uint64_t heap_size)
{
	uint64_t count = 1;
	while (count * KV_HEAP_SIZE_PER_BUCKET < heap_size)
		count *= 2;
	return count;
}

/*
 * The smallest records, 64 bytes and their share of the tree, fill 12.8 places per first
 * bucket: by Poisson's law 1.04 further ones are needed then, of which the half would do
 * for records of twice the size.
 */
uint64_t
kv_index_buckets(uint64_t heap_size)
{
	uint64_t chains = kv_index_chains(heap_size);
	return 2 * chains + chains / 4 + 64;
}

static uint64_t
fold(uint64_t a, uint64_t b)
{
	wide product = (wide)a * b;
	return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* A function of its own, so that other keys need no such stack frame. */
static __attribute__((noinline)) uint64_t
split_hash(const struct kv_index *index, const struct kv_key *key)
{
	uint8_t bytes[KV_RECORD_KEY_SIZE_MAX];
	kv_key_read(index->heap, key, bytes);
	struct kv_key whole = kv_key(bytes, key->size);
	return kv_index_hash(index, &whole);
}

uint64_t
kv_index_hash(const struct kv_index *index, const struct kv_key *key)
{
	if (key->tail != 0)
		return split_hash(index, key);
	uint64_t hash = index->seed ^ salts[0];
	uint32_t at = 0;
	uint64_t words[2];
	constexpr uint32_t step = sizeof(words);
	for (; key->size - at >= step; at += step) {
		memcpy(words, key->bytes + at, step);
		hash = fold(words[0] ^ index->seed ^ salts[1], words[1] ^ hash);
	}
	/* The rest, with zeroes behind it. A memcpy() of variable size would cost more than the
	 * hash. */
	uint32_t rest = key->size - at;
	words[0] = words[1] = 0;
	if (rest >= 8)
		memcpy(&words[0], key->bytes + at, 8);
	if (key->size < 8) {
		words[0] = __builtin_bswap64(key->head);
	} else if (rest % 8 != 0) {
		uint64_t last;
		memcpy(&last, key->bytes + key->size - 8, 8);
		words[rest / 8] = last >> (64 - 8 * (rest % 8));
	}
	hash = fold(words[0] ^ index->seed ^ salts[1], words[1] ^ hash);
	return fold(hash ^ salts[0], index->seed ^ salts[1] ^ key->size);
}

static bool
key_equals(const struct kv_heap *heap, uint32_t record, const struct kv_key *key)
{
	const struct kv_record *r = kv_record_at(heap, record);
	if (key->size >= KV_KEY_LONG) {
		struct kv_key own = kv_record_key(heap, record);
		return own.size == key->size && kv_key_compare_split(heap, &own, key) == 0;
	}
	return r->key_size == key->size &&
	       (key->size == 0 || memcmp(r->key, key->bytes, key->size) == 0);
}

/* Bit i: place i has the hash's tag. A loop's exit would be mispredicted. */
static uint32_t
tags_equal(const struct kv_bucket *bucket, uint64_t hash)
{
	static_assert(sizeof(bucket->tags) == 16, "one comparison");
#ifdef __aarch64__
	const uint16x8_t bits = {1, 2, 4, 8, 16, 32, 64, 128};
	uint16x8_t equal = vceqq_u16(vld1q_u16(bucket->tags), vdupq_n_u16(kv_index_tag(hash)));
	return vaddvq_u16(equal & bits);
#else
	__m128i equal = _mm_cmpeq_epi16(
	    _mm_loadu_si128((const void *)bucket->tags), _mm_set1_epi16((short)kv_index_tag(hash)));
	return (uint32_t)_mm_movemask_epi8(_mm_packs_epi16(equal, _mm_setzero_si128()));
#endif
}

uint32_t
kv_index_find(const struct kv_index *index, const struct kv_tree *tree, const struct kv_key *key,
    uint64_t hash)
{
	const struct kv_bucket *first = kv_index_bucket(index, hash);
	const struct kv_bucket *bucket = first;
	if (!fresh(index, first))
		return 0;
	for (;;) {
		for (uint32_t places = tags_equal(bucket, hash); places != 0;
		     places &= places - 1) {
			uint32_t record = bucket->records[__builtin_ctz(places)];
			if (record != 0 && key_equals(index->heap, record, key))
				return record;
		}
		if (bucket->more == 0)
			break;
		bucket = &index->buckets[bucket->more];
	}
	return first->overflow == 0 ? 0 : kv_tree_find(tree, key);
}

/* Where the chain has the record (or with 0: a free place); false: nowhere. */
struct place {
	struct kv_bucket *bucket;
	uint32_t at;
	uint32_t buckets_count; /* passed */
};

static bool
place_find(const struct kv_index *index, struct kv_bucket *first, uint32_t record, struct place *p)
{
	*p = (struct place){.bucket = first};
	for (;;) {
		p->buckets_count++;
		for (p->at = 0; p->at < KV_BUCKET_RECORDS; p->at++) {
			if (p->bucket->records[p->at] == record)
				return true;
		}
		if (p->bucket->more == 0)
			return false;
		p->bucket = &index->buckets[p->bucket->more];
	}
}

void
kv_index_insert(struct kv_index *index, uint64_t hash, uint32_t record)
{
	struct kv_bucket *first = first_modify(index, hash);
	struct place place;
	if (!place_find(index, first, 0, &place)) {
		place.at = 0;
		place.bucket = place.buckets_count < KV_CHAIN_MAX ? spare_take(index, first) : NULL;
	}
	if (place.bucket == NULL) {
		first->overflow++;
		return;
	}
	state_modify(index->state, place.bucket, sizeof(*place.bucket));
	place.bucket->records[place.at] = record;
	place.bucket->tags[place.at] = kv_index_tag(hash);
}

/* A bucket behind the first that has become empty is a spare again. */
static void
spare_give(struct kv_index *index, struct kv_bucket *first, struct kv_bucket *bucket)
{
	static const uint32_t none[KV_BUCKET_RECORDS];
	if (bucket == first || memcmp(bucket->records, none, sizeof(none)) != 0)
		return;
	uint32_t number = (uint32_t)(bucket - index->buckets);
	struct kv_bucket *before = first;
	while (before->more != number)
		before = &index->buckets[before->more];
	state_modify(index->state, before, sizeof(*before));
	state_modify(index->state, index->header, sizeof(*index->header));
	before->more = bucket->more;
	bucket->more = index->header->spares_free;
	index->header->spares_free = number;
}

void
kv_index_remove(struct kv_index *index, uint64_t hash, uint32_t record)
{
	struct kv_bucket *first = first_modify(index, hash);
	struct place place;
	first->removals++;
	if (!place_find(index, first, record, &place)) {
		check(first->overflow > 0);
		first->overflow--;
		return;
	}
	state_modify(index->state, place.bucket, sizeof(*place.bucket));
	place.bucket->records[place.at] = 0;
	place.bucket->tags[place.at] = 0;
	spare_give(index, first, place.bucket);
}

void
kv_index_pack(struct kv_index *index, uint64_t hash)
{
	struct kv_bucket *first = kv_index_bucket(index, hash);
	struct kv_bucket *last = first;
	uint32_t free_count = 0;
	if (first->more == 0)
		return;
	for (;; last = &index->buckets[last->more]) {
		for (uint32_t i = 0; i < KV_BUCKET_RECORDS; i++)
			free_count += last->records[i] == 0;
		if (last->more == 0)
			break;
	}
	if (free_count < KV_BUCKET_RECORDS)
		return;
	state_modify(index->state, last, sizeof(*last));
	for (uint32_t i = 0; i < KV_BUCKET_RECORDS; i++) {
		struct place place;
		if (last->records[i] == 0)
			continue;
		bool found = place_find(index, first, 0, &place);
		check(found && place.bucket != last);
		state_modify(index->state, place.bucket, sizeof(*place.bucket));
		place.bucket->records[place.at] = last->records[i];
		place.bucket->tags[place.at] = last->tags[i];
		last->records[i] = 0;
		last->tags[i] = 0;
	}
	spare_give(index, first, last);
}

void
kv_index_replace(struct kv_index *index, uint64_t hash, uint32_t record, uint32_t record_new)
{
	struct place place;
	if (!place_find(index, kv_index_bucket(index, hash), record, &place))
		return;
	state_modify(index->state, place.bucket, sizeof(*place.bucket));
	place.bucket->records[place.at] = record_new;
}

uint64_t
kv_index_removals(const struct kv_index *index, uint64_t hash)
{
	const struct kv_bucket *first = kv_index_bucket(index, hash);
	uint32_t removals = fresh(index, first) ? first->removals : 0;
	return (uint64_t)index->header->epoch << 32 | removals;
}

void
kv_index_reset(struct kv_index *index)
{
	uint32_t epoch = index->header->epoch + 1;
	state_modify(index->state, index->header, sizeof(*index->header));
	*index->header = (struct kv_index_header){.epoch = epoch};
	if (epoch != 0)
		return;
	/* Once in 2^32 times: what buckets say of epochs means nothing any more. */
	for (uint64_t chain = 0; chain != KV_CHAIN_NONE;
	     chain = kv_index_chain_next(index, chain)) {
		state_modify(index->state, kv_index_first(index, chain), sizeof(struct kv_bucket));
		*kv_index_first(index, chain) = (struct kv_bucket){0};
	}
}

/* Counts upwards in the bits that splits have added, from the highest; then in the others. */
uint64_t
kv_index_chain_next(const struct kv_index *index, uint64_t chain)
{
	uint64_t count = index->chains_count + index->growth->header->chains;
	uint64_t bit = (UINT64_MAX >> __builtin_clzll(count - 1)) / 2 + 1;
	if ((chain | bit) >= count)
		bit /= 2;
	for (; bit >= index->chains_count; bit /= 2) {
		chain ^= bit;
		if ((chain & bit) != 0)
			return chain;
	}
	return chain + 1 < index->chains_count ? chain + 1 : KV_CHAIN_NONE;
}

uint64_t
kv_index_chain_rank(const struct kv_index *index, uint64_t chain)
{
	if (chain == KV_CHAIN_NONE)
		return chain;
	uint64_t rank = (chain & (index->chains_count - 1)) << 32;
	uint64_t added = chain >> __builtin_ctzll(index->chains_count);
	for (uint64_t bit = 1ull << 31; added != 0; added /= 2, bit /= 2)
		rank |= (added & 1) * bit;
	return rank;
}

/* Moves the records that have `bit` in their hash to the new chain. Returns the work. */
static uint64_t
chain_split(struct kv_index *index, uint64_t chain, uint64_t bit)
{
	uint32_t records[KV_CHAIN_MAX * KV_BUCKET_RECORDS];
	uint64_t hashes[KV_CHAIN_MAX * KV_BUCKET_RECORDS];
	struct kv_bucket *first = kv_index_first(index, chain);
	uint32_t count = kv_index_chain(index, chain, records);
	uint64_t work = 1 + count;
	uint64_t moving = 0;
	if (fresh(index, first) && (first->overflow | first->removals) != 0) {
		/* Who watches an absent key compares removals, so both halves keep the count. */
		struct kv_bucket *half = first_modify(index, chain | bit);
		half->overflow = first->overflow;
		half->removals = first->removals;
	}
	for (uint32_t i = 0; i < count; i++)
		__builtin_prefetch(kv_heap_at(index->heap, records[i]));
	for (uint32_t i = 0; i < count; i++) {
		struct kv_key key = kv_record_key(index->heap, records[i]);
		struct place place;
		check(place_find(index, first, records[i], &place));
		/* The tag has the database's colour, so it is not computed anew. */
		hashes[i] = (uint32_t)kv_index_hash(index, &key) |
			    (uint64_t)place.bucket->tags[place.at] << 48;
		moving |= hashes[i] & bit;
		work += key.size / 1024;
	}
	if (moving == 0)
		return work;
	/* Packed, the two halves need no more spares than the whole had. */
	state_modify(index->state, first, sizeof(*first));
	while (first->more != 0) {
		struct kv_bucket *second = &index->buckets[first->more];
		state_modify(index->state, second, sizeof(*second));
		memset(second->records, 0, sizeof(second->records));
		spare_give(index, first, second);
	}
	memset(first->records, 0, sizeof(first->records));
	memset(first->tags, 0, sizeof(first->tags));
	for (uint32_t i = 0; i < count; i++)
		kv_index_insert(index, hashes[i], records[i]);
	return work;
}

void
kv_index_split(struct kv_index *index, uint64_t work)
{
	struct kv_growth_header *header = index->growth->header;
	for (uint64_t done = 0; done < work && kv_index_unsplit(index) > 0;) {
		uint64_t added = index->chains_count + header->chains;
		uint64_t bit = 1ull << (63 - __builtin_clzll(added));
		state_modify(index->state, header, sizeof(*header));
		header->chains++;
		done += chain_split(index, added - bit, bit);
	}
}

uint32_t
kv_index_chain(const struct kv_index *index, uint64_t chain, uint32_t *records)
{
	const struct kv_bucket *bucket = kv_index_first(index, chain);
	uint32_t count = 0;
	if (!fresh(index, bucket))
		return 0;
	for (;;) {
		for (uint32_t i = 0; i < KV_BUCKET_RECORDS; i++) {
			if (bucket->records[i] != 0)
				records[count++] = bucket->records[i];
		}
		if (bucket->more == 0)
			break;
		bucket = &index->buckets[bucket->more];
	}
	return count;
}

uint32_t
kv_index_overflow(const struct kv_index *index, uint64_t chain)
{
	const struct kv_bucket *first = kv_index_first(index, chain);
	return fresh(index, first) ? first->overflow : 0;
}

bool
kv_index_lacks(const struct kv_index *index, uint64_t hash, uint32_t record)
{
	struct kv_bucket *first = kv_index_bucket(index, hash);
	struct place place;
	return first->overflow > 0 && !place_find(index, first, record, &place);
}

/*
 * A prefetch that misses the TLB holds up the instructions behind it. So addresses are computed
 * first, and the loops that prefetch are short enough for their misses to overlap.
 */
void
kv_index_prefetch_buckets(const struct kv_index *index, const uint64_t *hashes, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		__builtin_prefetch(kv_index_bucket(index, hashes[i]));
}

uint32_t
kv_index_guess(const struct kv_index *index, uint64_t hash)
{
	const struct kv_bucket *bucket = kv_index_bucket(index, hash);
	uint32_t places = fresh(index, bucket) ? tags_equal(bucket, hash) : 0;
	return places != 0 ? bucket->records[__builtin_ctz(places)] : 0;
}

void
kv_index_prefetch_records(
    const struct kv_index *index, const uint64_t *hashes, uint32_t count, const uint8_t **targets)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct kv_bucket *bucket = kv_index_bucket(index, hashes[i]);
		uint32_t record = kv_index_guess(index, hashes[i]);
		targets[i] = record != 0 ? kv_heap_at(index->heap, record) : (const void *)bucket;
		if (record == 0 && bucket->more != 0)
			__builtin_prefetch(&index->buckets[bucket->more]);
	}
	for (uint32_t i = 0; i < count; i++) {
		__builtin_prefetch(targets[i]);
		__builtin_prefetch(targets[i] + KV_UNIT_SIZE);
	}
}

static bool
fresh(const struct kv_index *index, const struct kv_bucket *first)
{
	return first->epoch == index->header->epoch;
}

/* The chain's first bucket, ready to be written. */
static struct kv_bucket *
first_modify(struct kv_index *index, uint64_t hash)
{
	struct kv_bucket *first = kv_index_bucket(index, hash);
	state_modify(index->state, first, sizeof(*first));
	if (!fresh(index, first))
		*first = (struct kv_bucket){.epoch = index->header->epoch};
	return first;
}

/* An empty bucket, now the second of the chain. NULL: there is none left. */
static struct kv_bucket *
spare_take(struct kv_index *index, struct kv_bucket *first)
{
	struct kv_index_header *header = index->header;
	uint64_t number = header->spares_free;
	if (number == 0) {
		number = index->chains_count + header->spares_touched;
		if (number >= index->buckets_count)
			number = kv_growth_spare(index->growth, number - index->buckets_count);
	}
	if (number == 0)
		return NULL;
	struct kv_bucket *bucket = &index->buckets[number];
	state_modify(index->state, header, sizeof(*header));
	state_modify(index->state, bucket, sizeof(*bucket));
	if (header->spares_free != 0)
		header->spares_free = bucket->more;
	else
		header->spares_touched++;
	*bucket = (struct kv_bucket){.more = first->more};
	first->more = (uint32_t)number;
	return bucket;
}
