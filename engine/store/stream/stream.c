/* SPDX-License-Identifier: Apache-2.0 */
/* The records of a stream. See stream.h. The executor's core. */
#include "engine/store/stream/stream.h"

enum { ID_SIZE = 16 };

void
stream_atomically(struct store_call *c, void (*command)(struct store_call *c))
{
	struct state *state = c->store->state;
	uint32_t begin = c->answer.size;
	state_savepoint_begin(state);
	command(c);
	if (c->limit != KV_OK || c->answer.full)
		state_savepoint_undo(state);
	state_savepoint_end(state);
	if (c->limit == KV_NO_SPACE) {
		c->answer.size = begin;
		c->answer.full = false;
		store_space_error(c);
	}
}

void
stream_refuse(struct store_call *c, uint32_t begin, const char *error)
{
	c->answer.size = begin;
	c->answer.full = false;
	store_limit_error(c, error);
}

/* ---- keys -------------------------------------------------------------- */

static uint32_t
number_append(uint8_t *bytes, uint32_t size, uint32_t number)
{
	number = __builtin_bswap32(number);
	memcpy(bytes + size, &number, sizeof(number));
	return size + (uint32_t)sizeof(number);
}

/* Returns the size. */
static uint32_t
prefix_write(const struct stream *s, enum stream_kind kind, uint8_t *bytes)
{
	uint32_t size = number_append(bytes, 0, s->collection.side);
	bytes[size++] = (uint8_t)kind;
	if (kind == STREAM_CONSUMER || kind == STREAM_PENDING || kind == STREAM_OWNED)
		size = number_append(bytes, size, s->group.number);
	return kind == STREAM_OWNED ? number_append(bytes, size, s->consumer.number) : size;
}

void
stream_key_named(const struct stream *s, enum stream_kind kind, const struct command_argument *name,
    struct element_key *key)
{
	/* Longer than any: no record has it. */
	uint32_t size = name->size <= STREAM_NAME_SIZE_MAX ? name->size : STREAM_NAME_SIZE_MAX + 1;
	uint32_t prefix_size = prefix_write(s, kind, key->bytes);
	if (size > 0)
		memcpy(key->bytes + prefix_size, name->bytes, size);
	key->key = kv_key(key->bytes, prefix_size + size);
}

void
stream_key(
    const struct stream *s, enum stream_kind kind, struct stream_id id, struct element_key *key)
{
	uint64_t parts[2] = {__builtin_bswap64(id.ms), __builtin_bswap64(id.seq)};
	bool has_id = kind == STREAM_ENTRY || kind == STREAM_PENDING || kind == STREAM_OWNED;
	struct command_argument name = {(const uint8_t *)parts, has_id ? ID_SIZE : 0};
	stream_key_named(s, kind, &name, key);
}

struct stream_id
stream_id_at(const struct stream *s, uint32_t record)
{
	uint64_t parts[2];
	struct kv_key key = kv_record_key(&s->c->store->heap, record);
	memcpy(parts, key.bytes + key.size - ID_SIZE, ID_SIZE);
	return (struct stream_id){__builtin_bswap64(parts[0]), __builtin_bswap64(parts[1])};
}

struct command_argument
stream_name_at(const struct stream *s, const struct stream_walk *walk, uint32_t record)
{
	struct kv_key key = kv_record_key(&s->c->store->heap, record);
	return (struct command_argument){
	    key.bytes + walk->prefix_size, key.size - walk->prefix_size};
}

/* ---- reading ----------------------------------------------------------- */

uint32_t
stream_at(const struct stream *s, enum stream_kind kind, struct stream_id id)
{
	struct element_key key;
	stream_key(s, kind, id, &key);
	s->c->work -= 2;
	return element_find(s->c, &key);
}

bool
stream_find(struct store_call *c, const struct command_argument *key, struct stream *s)
{
	*s =
	    (struct stream){.c = c, .collection = {.place = store_find(c, key), .type = KV_STREAM}};
	if (!store_is_type(c, &s->collection.place, KV_STREAM))
		return false;
	if (s->collection.place.record != 0) {
		s->collection.side =
		    kv_record_at(&c->store->heap, s->collection.place.record)->side;
		uint32_t record = stream_at(s, STREAM_HEADER, STREAM_ID_MIN);
		stream_read(s, record, &s->header, sizeof(s->header));
	}
	return true;
}

struct stream_walk
stream_walk(const struct stream *s, enum stream_kind kind, struct stream_id id)
{
	struct element_key key;
	stream_key(s, kind, id, &key);
	struct stream_walk walk = {.cursor = kv_tree_seek(&s->c->store->elements, &key.key)};
	walk.prefix_size = prefix_write(s, kind, walk.prefix);
	s->c->work -= 2;
	return walk;
}

/* The record, or 0 if it is of another kind. */
static uint32_t
walk_admit(const struct stream *s, const struct stream_walk *walk, uint32_t record)
{
	if (record == 0)
		return 0;
	struct kv_key key = kv_record_key(&s->c->store->heap, record);
	bool belongs = key.size >= walk->prefix_size &&
		       memcmp(key.bytes, walk->prefix, walk->prefix_size) == 0;
	return belongs ? record : 0;
}

uint32_t
stream_next(const struct stream *s, struct stream_walk *walk)
{
	s->c->work--;
	return walk_admit(s, walk, kv_tree_next(&s->c->store->elements, &walk->cursor));
}

uint32_t
stream_ceiling(const struct stream *s, enum stream_kind kind, struct stream_id id)
{
	struct stream_walk walk = stream_walk(s, kind, id);
	return stream_next(s, &walk);
}

uint32_t
stream_floor(const struct stream *s, enum stream_kind kind, struct stream_id id)
{
	struct element_key key;
	struct stream_walk walk = {0};
	stream_key(s, kind, id, &key);
	walk.prefix_size = prefix_write(s, kind, walk.prefix);
	s->c->work -= 2;
	return walk_admit(s, &walk, kv_tree_floor(&s->c->store->elements, &key.key));
}

struct stream_id
stream_first_id(const struct stream *s)
{
	uint32_t record = stream_ceiling(s, STREAM_ENTRY, STREAM_ID_MIN);
	return record != 0 ? stream_id_at(s, record) : STREAM_ID_MIN;
}

/* ---- writing ----------------------------------------------------------- */

uint32_t
stream_put(struct stream *s, const struct element_key *key, uint32_t size)
{
	struct kv_store *store = s->c->store;
	uint32_t record = element_find(s->c, key);
	s->c->work -= STORE_WORK_WRITE + size / STATE_PAGE_SIZE;
	if (record != 0 && kv_record_size(&store->heap, record) == size)
		return record;
	if (record != 0)
		stream_remove(s, record);
	record = kv_record_create(&store->heap, &key->key, size);
	if (record == 0 || !kv_tree_insert(&store->elements, record)) {
		s->c->limit = KV_NO_SPACE;
		return 0;
	}
	collection_count_add(s->c, &s->collection, 1);
	return record;
}

void
stream_sweep(struct stream *s, uint32_t first, uint32_t count)
{
	if (count == 0)
		return;
	elements_sweep(
	    s->c, &s->c->store->elements, &(struct kv_sweep){.first = first, .count = count});
	collection_count_add(s->c, &s->collection, -(int32_t)count);
}

void
stream_remove(struct stream *s, uint32_t record)
{
	element_remove(s->c, record);
	collection_count_add(s->c, &s->collection, -1);
}

bool
stream_create(struct stream *s, const struct command_argument *key)
{
	struct element_key header;
	if (!collection_claim(s->c, key, KV_STREAM, &s->collection) ||
	    !collection_create(s->c, &s->collection)) {
		s->c->limit = KV_NO_SPACE;
		return false;
	}
	stream_key(s, STREAM_HEADER, STREAM_ID_MIN, &header);
	if (stream_put(s, &header, sizeof(s->header)) == 0)
		return false;
	stream_save(s);
	return true;
}

void
stream_save(struct stream *s)
{
	stream_write(s, stream_at(s, STREAM_HEADER, STREAM_ID_MIN), &s->header, sizeof(s->header));
	collection_end(s->c, &s->collection);
}

/* ---- answers ----------------------------------------------------------- */

void
stream_entry_answer(const struct stream *s, uint32_t record)
{
	struct store_call *c = s->c;
	uint32_t size = kv_record_size(&c->store->heap, record);
	answer_number(&c->answer, '*', 2);
	stream_id_answer(c, stream_id_at(s, record));
	uint8_t *at = answer_take(&c->answer, size);
	if (at != NULL)
		stream_read(s, record, at, size);
	c->work -= 1 + size / STATE_PAGE_SIZE;
}

void
stream_range_answer(const struct stream *s, struct stream_range range, uint64_t count)
{
	struct store_answer *answer = &s->c->answer;
	uint32_t begin = answer_begin(answer, STORE_AGGREGATE_SIZE);
	struct stream_walk walk = stream_walk(s, STREAM_ENTRY, range.first);
	uint32_t found = 0;
	for (; found < count && !answer->full; found++) {
		uint32_t record = stream_next(s, &walk);
		if (record == 0 || stream_id_compare(stream_id_at(s, record), range.last) > 0)
			break;
		stream_entry_answer(s, record);
	}
	answer_end(answer, begin, '*', found);
}
