/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Collections: hashes, lists, sets and sorted sets. The key's record has no value; its side counts
 * the elements, which are records of their own in one tree for all collections:
 *
 *     hash    side (4) | hash of the name (4) | name    value: the field's
 *     set     likewise                                  no value
 *     zset    likewise                                  the score, see store_zset.h
 *     list    side (4) | number (4)                     value: the element
 *
 * Numbers are big-endian. The first 8 bytes lie in the tree's nodes, so a search touches no
 * other record. By hash, a scan's cursor is a number that stays right whatever comes and
 * goes. An empty collection is not there. One executor.
 */
#ifndef OSKR_ENGINE_STORE_COLLECTION_H
#define OSKR_ENGINE_STORE_COLLECTION_H

#include "engine/base/random.h"
#include "engine/store/store_chain.h"

enum { ELEMENT_NAME_OFFSET = 8 /* in a key */ };

struct collection {
	struct kv_place place;
	enum kv_type type;
	uint32_t side; /* 0: it is not there */
};

/* The key of an element. It is large: neither initialise nor copy it. */
struct element_key {
	struct kv_key key; /* its bytes are these: */
	uint8_t bytes[16 + COMMAND_KEY_SIZE_MAX];
};
static_assert(16 + COMMAND_KEY_SIZE_MAX == KV_RECORD_KEY_SIZE_MAX, "it holds any record's key");

/* The record's key from `offset` on. A long one is put together in the buffer. */
static inline struct command_argument
store_name_of(
    const struct kv_store *store, uint32_t record, uint32_t offset, struct element_key *buffer)
{
	struct kv_key key = kv_record_key(&store->heap, record);
	if (key.tail == 0)
		return (struct command_argument){key.bytes + offset, key.size - offset};
	kv_key_read(&store->heap, &key, buffer->bytes);
	return (struct command_argument){buffer->bytes + offset, key.size - offset};
}

/* Extra work of reading or comparing a key of this size: none unless it is long. */
static inline uint32_t
store_name_work(uint32_t size)
{
	return size < KV_KEY_LONG ? 0 : size / STATE_PAGE_SIZE;
}

/* For reads, and for writes. False, with an error as the answer: the key has another type. */
bool collection_find(struct store_call *c, enum kv_type type, struct collection *l);
bool collection_claim(struct store_call *c, const struct command_argument *name, enum kv_type type,
    struct collection *l);

/* Makes sure that it is there. False: no space. */
bool collection_create(struct store_call *c, struct collection *l);

/*
 * One that no key has yet, to be filled and then given to a key, whose former value goes.
 * False: no space, and there is none.
 */
bool collection_begin(struct store_call *c, enum kv_type type, struct collection *l);
bool collection_attach(struct store_call *c, struct collection *l, const struct kv_place *place);

/*
 * With these elements, becomes the value of the command's first key, whose former one goes;
 * without any, nothing is there. Answers their number, or an error: no space.
 */
void collection_store(struct store_call *c, struct collection *l, struct store_chain *elements);

/* Must follow all changes: an empty one goes, and who watches the key learns of them. */
void collection_end(struct store_call *c, struct collection *l);

/* The command removes all of its elements. */
void collection_clear(struct store_call *c, struct collection *l);

static inline uint32_t
collection_count(const struct store_call *c, const struct collection *l)
{
	return l->side == 0 ? 0 : kv_side_at(&c->store->heap, l->side)->count;
}

/* Commands that differ by type alone: HLEN and the like, HDEL and the like. */
void collection_count_answer(struct store_call *c, enum kv_type type);
void collection_remove(struct store_call *c, enum kv_type type);

/* Elements of the key's value, 0 for a string. The key is there. */
static inline uint32_t
collection_size(const struct kv_store *store, const struct kv_place *place)
{
	uint32_t side = kv_record_at(&store->heap, place->record)->side;
	return side == 0 ? 0 : kv_side_at(&store->heap, side)->count;
}

/*
 * A side like this one, with copies of all its elements, and its deadline. 0: no space, and
 * what was copied goes by and by.
 */
uint32_t collection_copy(struct kv_store *store, uint32_t side);

/* False, with an error as the answer: it is too long for a field or a member. */
bool collection_name_fits(struct store_call *c, const struct command_argument *name);

/* ---- elements ---------------------------------------------------------- */

/* The name's key in the collection. */
void element_named(const struct store_call *c, const struct collection *l,
    const struct command_argument *name, struct element_key *key);

/* The list's element with this number; the first that a name of this hash may have. */
void element_numbered(const struct collection *l, uint32_t number, struct element_key *key);

/* The key that this element has, or would have, in the collection of that side. */
void element_key_in(
    const struct kv_store *store, uint32_t record, uint32_t side, struct element_key *key);

static inline uint32_t
element_find(const struct store_call *c, const struct element_key *key)
{
	return kv_tree_find(&c->store->elements, &key->key);
}

/* The element's name behind its number and hash. */
static inline struct command_argument
element_name(const struct store_call *c, uint32_t record, struct element_key *buffer)
{
	return store_name_of(c->store, record, ELEMENT_NAME_OFFSET, buffer);
}

/*
 * Gives the element this value, and creates it where `record` is 0. Returns it, or 0: no
 * space, and nothing has changed. The collection's count is the caller's.
 */
uint32_t element_put(struct store_call *c, const struct element_key *key, uint32_t record,
    const struct command_argument *value);
void element_remove(struct store_call *c, uint32_t record);

/*
 * Many at once, all or none: each is added to a chain, then they are put into the collection,
 * where the last of one name replaces others. No space: add returns false, put -1, and those
 * in the chain are gone. Else put returns the number of new ones, which the collection counts.
 */
bool elements_add(struct store_call *c, const struct element_key *key,
    const struct command_argument *value, struct store_chain *elements);
int64_t elements_put(
    struct store_call *c, const struct collection *l, struct store_chain *elements);

/* Sweeps a tree of elements, and pays for it. The collection's count is the caller's. */
static inline void
elements_sweep(struct store_call *c, struct kv_tree *tree, const struct kv_sweep *sweep)
{
	uint64_t used = c->store->heap.header->units_used;
	kv_tree_sweep(tree, sweep);
	uint64_t spans = (used - c->store->heap.header->units_used) / KV_SPAN_UNITS;
	c->work -= STORE_WORK_WRITE + (int64_t)(sweep->count + spans) / STORE_SWEPT_PER_UNIT;
}

/* False, with an error as the answer: one command may not remove or search so many elements. */
bool elements_fit(struct store_call *c, uint64_t count, const char *verb);

/* Adds to the number of elements. */
void collection_count_add(struct store_call *c, const struct collection *l, int32_t count);

/* The element's name as an answer; its value, or null. */
void element_name_answer(struct store_call *c, uint32_t record);
void element_answer(struct store_call *c, uint32_t record);

/* All elements, in order, from a key on. */
struct element_walk {
	struct kv_cursor cursor;
	uint32_t number; /* of the side, as it is in keys */
};

struct element_walk element_walk_all(const struct store_call *c, const struct collection *l);
struct element_walk element_walk_from(const struct store_call *c, const struct element_key *key);

/* 0: there is no other. */
uint32_t element_next(const struct store_call *c, struct element_walk *walk);

/* How a scan answers an element: a function, and the number of answers that it writes. */
struct element_kind {
	void (*add)(struct store_call *c, uint32_t record);
	uint32_t answers;
};

/* HSCAN, SSCAN, ZSCAN. */
void element_scan(struct store_call *c, enum kv_type type, const struct element_kind *kind);

/* ---- any elements (store_sample.c) ------------------------------------- */

/*
 * Some elements, none twice, on their way. A copy made at the beginning draws the same ones.
 * Which they are follows from the state and the agreed time.
 */
struct element_sample {
	struct element_walk walk;
	struct random random;
	uint32_t left;	 /* elements to choose from */
	uint32_t wanted; /* of them */
};

/* The collection has at least `count` elements. */
struct element_sample element_sample_begin(
    struct store_call *c, const struct collection *l, uint32_t count);

/* There is one: no more than were wanted may be taken. */
uint32_t element_sample_next(
    struct store_call *c, const struct collection *l, struct element_sample *sample);

/* HRANDFIELD, SRANDMEMBER, ZRANDMEMBER; `pairs` answers a name and what belongs to it, which the
 * option asks for, if there is one. */
struct element_random {
	enum kv_type type;
	const char *option;
	void (*pairs)(struct store_call *c, uint32_t record);
};
void element_random(struct store_call *c, const struct element_random *how);

#endif
