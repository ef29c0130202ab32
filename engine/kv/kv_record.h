/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Records of the key-value application: a head block with sizes, key and value;
 * or, where that exceeds 4 KiB, with the references of the value's chunks of
 * 4 KiB each. Lives in kv_heap. Owned by one executor.
 *
 * A key of KV_KEY_LONG bytes or more is split. The head block has its first KV_KEY_FRONT bytes and
 * the reference of its tail: a record with an empty key, the rest as its value, and the head as its
 * side. `key_size` is then KV_KEY_LONG.
 *
 * Of a value above KV_VALUE_SIZE_MAX, `value_size` is KV_VALUE_EXTENDED. That gives it one more
 * chunk, which is a struct kv_extension and leads to the rest, like a file's indirect blocks.
 */
#ifndef OSKR_ENGINE_KV_RECORD_H
#define OSKR_ENGINE_KV_RECORD_H

#include <string.h>

#include "engine/kv/kv_heap.h"
#include "engine/kv/kv_op.h"

enum {
	KV_KEY_FRONT = 2016, /* with a score as the value, the head block has 2 KiB */
	KV_KEY_LONG = KV_KEY_FRONT + 4,
	KV_RECORD_KEY_SIZE_MAX = (1 << 16) + 16, /* a name, and what a collection puts before it */
	KV_VALUE_EXTENDED = KV_VALUE_SIZE_MAX + 1,
	KV_TABLE_CHUNKS = KV_SPAN_SIZE / sizeof(uint32_t),
	KV_TABLES_MAX = 16,
	KV_RECORD_VALUE_SIZE_MAX =
	    KV_VALUE_SIZE_MAX + KV_TABLES_MAX * KV_TABLE_CHUNKS * KV_SPAN_SIZE,
};

struct kv_record {
	uint32_t value_size : 21; /* see kv_record_size() */
	uint32_t key_size : 11;
	uint32_t side; /* what else is known of it (engine/kv/kv_side.h), or 0 */
	uint8_t key[]; /* key_size bytes; then the value, or its chunks' references */
};
static_assert(sizeof(struct kv_record) == 8, "small records fit their blocks");

/* A key as it is compared: `head` is its first 8 bytes, big-endian, zeroes behind. */
struct kv_key {
	const uint8_t *bytes;
	uint32_t size; /* at most KV_RECORD_KEY_SIZE_MAX */
	uint32_t tail; /* if not 0, `bytes` has only the front, and this record has the rest */
	uint64_t head;
};

static inline struct kv_key
kv_key(const uint8_t *bytes, uint32_t size)
{
	uint64_t head = 0;
	if (size >= sizeof(head)) {
		memcpy(&head, bytes, sizeof(head));
		head = __builtin_bswap64(head);
	}
	for (uint32_t i = 0; size < sizeof(head) && i < size; i++)
		head |= (uint64_t)bytes[i] << (56 - 8 * i);
	return (struct kv_key){.bytes = bytes, .size = size, .head = head};
}

enum { KV_CHUNKS_MAX = KV_VALUE_SIZE_MAX / KV_SPAN_SIZE };

/* What a record of certain sizes is made of. */
struct kv_shape {
	uint32_t order;	 /* of the head block */
	uint32_t chunks; /* of KV_SPAN_SIZE each; 0: the value is in the head block */
};

/* Offset of the chunks' references, from the record. */
static inline uint32_t
kv_chunks_offset(uint32_t key_size)
{
	return ((uint32_t)sizeof(struct kv_record) + key_size + 3u) & ~3u;
}

static inline struct kv_shape
kv_shape(uint32_t key_size, uint32_t value_size)
{
	uint32_t whole = (uint32_t)sizeof(struct kv_record) + key_size + value_size;
	if (whole <= KV_SPAN_SIZE)
		return (struct kv_shape){.order = kv_order(whole)};
	uint32_t chunks = (value_size + KV_SPAN_SIZE - 1) / KV_SPAN_SIZE;
	uint32_t size = kv_chunks_offset(key_size) + chunks * (uint32_t)sizeof(uint32_t);
	return (struct kv_shape){.order = kv_order(size), .chunks = chunks};
}

static inline struct kv_record *
kv_record_at(const struct kv_heap *heap, uint32_t ref)
{
	return kv_heap_at(heap, ref);
}

struct kv_extension {
	uint32_t value_size;
	uint32_t chunks_count;		/* in its tables */
	uint32_t tables[KV_TABLES_MAX]; /* spans of chunks' references */
};

/* Of a record that has one. */
static inline struct kv_extension *
kv_record_extension(const struct kv_heap *heap, uint32_t ref)
{
	const uint32_t *words = kv_heap_at(heap, ref);
	uint32_t offset = kv_chunks_offset(kv_record_at(heap, ref)->key_size);
	return kv_heap_at(heap, words[offset / sizeof(*words) + KV_CHUNKS_MAX]);
}

/* The size of its value. */
static inline uint32_t
kv_record_size(const struct kv_heap *heap, uint32_t ref)
{
	uint32_t size = kv_record_at(heap, ref)->value_size;
	return __builtin_expect(size <= KV_VALUE_SIZE_MAX, 1)
		   ? size
		   : kv_record_extension(heap, ref)->value_size;
}

/* What it takes of the heap, without its key's tail. */
uint64_t kv_record_units(const struct kv_heap *heap, uint32_t ref);

/* The tail of the record's key; 0: it has none. */
static inline uint32_t
kv_record_tail(const struct kv_record *record)
{
	uint32_t tail = 0;
	if (__builtin_expect(record->key_size == KV_KEY_LONG, 0))
		memcpy(&tail, record->key + KV_KEY_FRONT, sizeof(tail));
	return tail;
}

/* Valid as long as the record is. */
static inline struct kv_key
kv_record_key(const struct kv_heap *heap, uint32_t ref)
{
	const struct kv_record *record = kv_record_at(heap, ref);
	struct kv_key key = kv_key(record->key, record->key_size);
	key.tail = kv_record_tail(record);
	if (key.tail != 0)
		key.size = KV_KEY_FRONT + (uint32_t)kv_record_at(heap, key.tail)->value_size;
	return key;
}

/* Copies the whole key. */
void kv_key_read(const struct kv_heap *heap, const struct kv_key *key, uint8_t *bytes);

/* As kv_key_compare(), for keys that may have tails. */
int kv_key_compare_split(
    const struct kv_heap *heap, const struct kv_key *a, const struct kv_key *b);

/* A new record whose value's bytes are arbitrary until written; 0: no space. */
uint32_t kv_record_create(struct kv_heap *heap, const struct kv_key *key, uint32_t value_size);
void kv_record_free(struct kv_heap *heap, uint32_t ref);

/*
 * Changes the value's size; bytes up to the smaller size keep. Returns the
 * record, which may have moved (and the old reference is void), or 0: no space,
 * and nothing has changed.
 */
uint32_t kv_record_resize(struct kv_heap *heap, uint32_t ref, uint32_t value_size);

/* Whether reading any reference as a record, with its value, stays inside the heap. */
bool kv_record_is_plausible(const struct kv_heap *heap, uint32_t ref);

/* Tells the tail of a new head block, if there is one, whose it is. */
void kv_record_adopt_tail(struct kv_heap *heap, uint32_t head);

/* Gives the record another key; moves it, or returns 0 as kv_record_resize() does. */
uint32_t kv_record_rename(struct kv_heap *heap, uint32_t ref, const struct kv_key *key);

/* Writes bytes of the value; offset + size is at most its size. */
void kv_record_write(
    struct kv_heap *heap, uint32_t ref, uint32_t offset, const uint8_t *bytes, uint32_t size);

/* Writes the address of each whole KiB of the value, up to count_max, and returns their number. */
uint32_t kv_record_pages(
    const struct kv_heap *heap, uint32_t ref, const uint8_t **pages, uint32_t count_max);

/* Copies the whole value. */
void kv_record_read(const struct kv_heap *heap, uint32_t ref, uint8_t *bytes);

/* Copies `size` bytes of the value from `offset` on; their sum is at most its size. */
void kv_record_read_part(
    const struct kv_heap *heap, uint32_t ref, uint32_t offset, uint8_t *bytes, uint32_t size);

/* Writes one record's value to another's, of the same size. */
void kv_record_copy(struct kv_heap *heap, uint32_t from, uint32_t to);

bool kv_record_equals(
    const struct kv_heap *heap, uint32_t ref, const uint8_t *bytes, uint32_t size);

#endif
