/* SPDX-License-Identifier: Apache-2.0 */
/* See store_collection.h. The executor's core. */
#include <stdio.h>

#include "engine/store/store_zset.h"

bool
collection_find(struct store_call *c, enum kv_type type, struct collection *l)
{
	*l = (struct collection){.place = store_find(c, &c->arguments[0]), .type = type};
	if (l->place.record != 0)
		l->side = kv_record_at(&c->store->heap, l->place.record)->side;
	return store_is_type(c, &l->place, type);
}

bool
collection_claim(struct store_call *c, const struct command_argument *name, enum kv_type type,
    struct collection *l)
{
	*l = (struct collection){.place = store_claim(c, name), .type = type};
	if (l->place.record != 0)
		l->side = kv_record_at(&c->store->heap, l->place.record)->side;
	return store_is_type(c, &l->place, type);
}

bool
collection_begin(struct store_call *c, enum kv_type type, struct collection *l)
{
	*l = (struct collection){.type = type, .side = kv_side_create(&c->store->deadlines, 0)};
	if (l->side != 0)
		kv_side_modify(&c->store->deadlines, l->side)->type = type;
	return l->side != 0;
}

bool
collection_attach(struct store_call *c, struct collection *l, const struct kv_place *place)
{
	struct kv_store *store = c->store;
	l->place = *place;
	if (!kv_store_resize(store, &l->place, 0)) {
		kv_store_side_drop(store, l->side);
		l->side = 0;
		return false;
	}
	kv_store_side_set(store, &l->place, l->side);
	return true;
}

bool
collection_create(struct store_call *c, struct collection *l)
{
	struct kv_place place = l->place;
	return l->side != 0 || (collection_begin(c, l->type, l) && collection_attach(c, l, &place));
}

void
collection_end(struct store_call *c, struct collection *l)
{
	if (l->side == 0)
		return;
	if (collection_count(c, l) > 0)
		store_changed(c, &l->place);
	else
		collection_clear(c, l);
}

void
collection_clear(struct store_call *c, struct collection *l)
{
	store_notify_usual(c, &l->place);
	store_delete(c, &l->place);
	l->side = 0;
}

void
collection_count_add(struct store_call *c, const struct collection *l, int32_t count)
{
	kv_side_modify(&c->store->deadlines, l->side)->count += (uint32_t)count;
}

static void
number_write(uint8_t *bytes, uint32_t number)
{
	number = __builtin_bswap32(number);
	memcpy(bytes, &number, sizeof(number));
}

void
element_key_in(
    const struct kv_store *store, uint32_t record, uint32_t side, struct element_key *key)
{
	struct kv_key own = kv_record_key(&store->heap, record);
	kv_key_read(&store->heap, &own, key->bytes);
	number_write(key->bytes, side);
	key->key = kv_key(key->bytes, own.size);
}

/* A copy of the element for another collection. False: no space. */
static bool
element_copy(struct kv_store *store, uint32_t record, uint32_t side)
{
	struct kv_heap *heap = &store->heap;
	struct element_key copy;
	element_key_in(store, record, side, &copy);
	uint32_t created = kv_record_create(heap, &copy.key, kv_record_size(heap, record));
	if (created == 0)
		return false;
	kv_record_copy(heap, record, created);
	if (kv_tree_insert(&store->elements, created))
		return true;
	kv_record_free(heap, created);
	return false;
}

/* Copies the elements of one side to another. Returns how many; *space: all. */
static uint32_t
elements_copy(struct kv_store *store, uint32_t from, uint32_t to, bool *space)
{
	uint32_t record = kv_store_element(&store->elements, from);
	uint32_t count = 0;
	for (; record != 0; count++) {
		*space = element_copy(store, record, to);
		if (!*space)
			break;
		/* The tree has changed: find the way again. */
		struct kv_key key = kv_record_key(&store->heap, record);
		struct kv_cursor cursor = kv_tree_seek(&store->elements, &key);
		(void)kv_tree_next(&store->elements, &cursor);
		record = kv_tree_next(&store->elements, &cursor);
		if (record != 0 &&
		    memcmp(kv_record_at(&store->heap, record)->key, key.bytes, 4) != 0)
			record = 0;
	}
	return count;
}

uint32_t
collection_copy(struct kv_store *store, uint32_t side)
{
	uint64_t deadline = kv_side_deadline(&store->heap, side);
	uint32_t copy = kv_side_create(&store->deadlines, deadline);
	if (copy == 0)
		return 0;
	const struct kv_side *from = kv_side_at(&store->heap, side);
	struct kv_side *to = kv_side_modify(&store->deadlines, copy);
	bool space = true;
	to->type = from->type;
	to->first = from->first;
	to->count = elements_copy(store, side, copy, &space);
	if (space && (to->type != KV_ZSET || zset_order(store, copy)))
		return copy;
	kv_store_side_drop(store, copy);
	return 0;
}

bool
collection_name_fits(struct store_call *c, const struct command_argument *name)
{
	return store_name_fits(c, name, "name");
}

void
collection_store(struct store_call *c, struct collection *l, struct store_chain *elements)
{
	struct kv_place place = store_claim(c, &c->arguments[0]);
	int64_t count = elements_put(c, l, elements);
	if (count < 0 || (l->type == KV_ZSET && !zset_order(c->store, l->side))) {
		kv_store_side_drop(c->store, l->side);
		store_space_error(c);
		return;
	}
	if (count == 0) {
		kv_store_side_drop(c->store, l->side);
		if (place.record != 0)
			store_delete(c, &place);
	} else if (!collection_attach(c, l, &place)) {
		store_space_error(c);
		return;
	}
	if (count > 0)
		store_notify_usual(c, &place);
	kv_store_collect(c->store, (uint32_t)count);
	answer_integer(&c->answer, count);
}

void
collection_count_answer(struct store_call *c, enum kv_type type)
{
	struct collection l;
	if (collection_find(c, type, &l))
		answer_integer(&c->answer, collection_count(c, &l));
}

void
collection_remove(struct store_call *c, enum kv_type type)
{
	struct collection l;
	struct element_key key;
	int32_t removed = 0;
	if (!collection_claim(c, &c->arguments[0], type, &l))
		return;
	struct store_words words = store_words_from(c, 1);
	while (l.side != 0 && words.left > 0) {
		struct command_argument name = store_word(&words);
		element_named(c, &l, &name, &key);
		uint32_t record = element_find(c, &key);
		if (record == 0)
			continue;
		if (type == KV_ZSET)
			zset_score_remove(c, record);
		element_remove(c, record);
		removed++;
	}
	if (removed > 0) {
		collection_count_add(c, &l, -removed);
		collection_end(c, &l);
	}
	answer_integer(&c->answer, removed);
}

/* ---- elements ---------------------------------------------------------- */

void
element_named(const struct store_call *c, const struct collection *l,
    const struct command_argument *name, struct element_key *key)
{
	/* Longer than any: no element has it. */
	uint32_t size = name->size <= COMMAND_KEY_SIZE_MAX ? name->size : COMMAND_KEY_SIZE_MAX + 1;
	struct kv_key named = kv_key(name->bytes, size);
	number_write(key->bytes, l->side);
	number_write(key->bytes + 4, (uint32_t)(kv_index_hash(&c->store->index, &named) >> 32));
	if (size > 0)
		memcpy(key->bytes + ELEMENT_NAME_OFFSET, name->bytes, size);
	key->key = kv_key(key->bytes, size + ELEMENT_NAME_OFFSET);
}

void
element_numbered(const struct collection *l, uint32_t number, struct element_key *key)
{
	number_write(key->bytes, l->side);
	number_write(key->bytes + 4, number);
	key->key = kv_key(key->bytes, ELEMENT_NAME_OFFSET);
}

uint32_t
element_put(struct store_call *c, const struct element_key *key, uint32_t record,
    const struct command_argument *value)
{
	struct kv_heap *heap = &c->store->heap;
	uint32_t before = record;
	if (record == 0) {
		record = kv_record_create(heap, &key->key, value->size);
		if (record != 0 && !kv_tree_insert(&c->store->elements, record)) {
			kv_record_free(heap, record);
			record = 0;
		}
	} else if (kv_record_size(heap, record) != value->size) {
		record = kv_record_resize(heap, record, value->size);
		if (record != 0 && record != before)
			kv_tree_replace(&c->store->elements, &key->key, record);
	}
	if (record != 0)
		kv_record_write(heap, record, 0, value->bytes, value->size);
	return record;
}

bool
elements_add(struct store_call *c, const struct element_key *key,
    const struct command_argument *value, struct store_chain *elements)
{
	struct kv_heap *heap = &c->store->heap;
	uint32_t record = kv_record_create(heap, &key->key, value->size);
	c->work -=
	    STORE_WORK_WRITE + value->size / STATE_PAGE_SIZE + store_name_work(key->key.size);
	if (record == 0) {
		chain_free(c->store, elements);
		return false;
	}
	kv_record_write(heap, record, 0, value->bytes, value->size);
	chain_add(c->store, elements, record);
	return true;
}

/* Puts those into the tree whose keys are not there; the others stay. False: no space. */
static bool
elements_insert(struct kv_store *store, struct store_chain *elements, struct store_chain *inserted)
{
	struct store_chain others = {0};
	uint32_t record;
	while ((record = chain_take(store, elements)) != 0) {
		struct kv_key key = kv_record_key(&store->heap, record);
		if (kv_tree_find(&store->elements, &key) != 0) {
			chain_add(store, &others, record);
		} else if (kv_tree_insert(&store->elements, record)) {
			chain_add(store, inserted, record);
		} else {
			kv_record_free(&store->heap, record);
			chain_free(store, &others);
			return false;
		}
	}
	*elements = others;
	return true;
}

int64_t
elements_put(struct store_call *c, const struct collection *l, struct store_chain *elements)
{
	struct kv_store *store = c->store;
	struct store_chain inserted = {0};
	int32_t added = 0;
	uint32_t record;
	bool space = elements_insert(store, elements, &inserted);
	for (; (record = chain_take(store, &inserted)) != 0; added++) {
		if (!space)
			element_remove(c, record);
	}
	if (!space) {
		chain_free(store, elements);
		return -1;
	}
	while ((record = chain_take(store, elements)) != 0) {
		struct kv_key key = kv_record_key(&store->heap, record);
		uint32_t former = kv_tree_find(&store->elements, &key);
		kv_tree_replace(&store->elements, &key, record);
		kv_record_free(&store->heap, former);
	}
	collection_count_add(c, l, added);
	return added;
}

void
element_remove(struct store_call *c, uint32_t record)
{
	struct kv_key key = kv_record_key(&c->store->heap, record);
	kv_tree_remove(&c->store->elements, &key);
	kv_record_free(&c->store->heap, record);
	c->work -= STORE_WORK_WRITE + store_name_work(key.size);
}

bool
elements_fit(struct store_call *c, uint64_t count, const char *verb)
{
	char text[64];
	uint32_t most = c->version < COMMANDS_V3 ? STORE_ELEMENTS_MAX : STORE_SWEPT_MAX;
	if (count <= most)
		return true;
	(void)snprintf(text, sizeof(text), "-ERR more than %u elements to %s\r\n", most, verb);
	store_limit_error(c, text);
	return false;
}

void
element_name_answer(struct store_call *c, uint32_t record)
{
	struct element_key buffer;
	struct command_argument name = element_name(c, record, &buffer);
	answer_bulk(&c->answer, name.bytes, name.size);
	c->work -= store_name_work(name.size);
}

void
element_answer(struct store_call *c, uint32_t record)
{
	if (record == 0) {
		answer_null(&c->answer);
		return;
	}
	uint32_t size = kv_record_size(&c->store->heap, record);
	answer_value(&c->answer, &c->store->heap, record, 0, size);
	c->work -= 1 + size / STATE_PAGE_SIZE;
}

struct element_walk
element_walk_from(const struct store_call *c, const struct element_key *key)
{
	uint32_t number;
	memcpy(&number, key->bytes, sizeof(number));
	return (struct element_walk){kv_tree_seek(&c->store->elements, &key->key), number};
}

struct element_walk
element_walk_all(const struct store_call *c, const struct collection *l)
{
	struct element_key key;
	number_write(key.bytes, l->side);
	key.key = kv_key(key.bytes, 4);
	return element_walk_from(c, &key);
}

uint32_t
element_next(const struct store_call *c, struct element_walk *walk)
{
	uint32_t record = kv_tree_next(&c->store->elements, &walk->cursor);
	if (record == 0 ||
	    memcmp(kv_record_at(&c->store->heap, record)->key, &walk->number, 4) != 0)
		return 0;
	return record;
}

/*
 * Elements from the cursor on until enough were seen: those of one hash together, or not at
 * all. Returns the next one's hash, or 0 at the end.
 */
static uint64_t
elements_visit(struct store_call *c, const struct collection *l, struct store_scan *scan,
    const struct element_kind *kind)
{
	struct element_key key;
	element_numbered(l, (uint32_t)scan->cursor, &key);
	struct element_walk walk = element_walk_from(c, &key);
	struct store_answer before = c->answer;
	uint32_t found_before = 0;
	uint32_t hash_before = 0;
	uint32_t record;
	for (int64_t seen = 0; (record = element_next(c, &walk)) != 0; seen++) {
		struct command_argument name = element_name(c, record, &key);
		uint32_t hash = (uint32_t)kv_record_key(&c->store->heap, record).head;
		if (seen == 0 || hash != hash_before) {
			if (seen >= scan->count || c->work <= 0)
				return hash;
			before = c->answer;
			found_before = scan->found;
			hash_before = hash;
		}
		c->work -= 1 + store_name_work(name.size);
		if (!store_scan_wants(c, scan, &name))
			continue;
		kind->add(c, record);
		scan->found += kind->answers;
		if (c->answer.full && found_before > 0 && !c->capped) {
			c->answer = before;
			scan->found = found_before;
			return hash;
		}
	}
	return 0;
}

void
element_scan(struct store_call *c, enum kv_type type, const struct element_kind *kind)
{
	struct store_scan scan;
	struct collection l;
	uint64_t next = 0;
	if (!store_scan_cursor(c, &c->arguments[1], &scan) || !collection_find(c, type, &l))
		return;
	if (l.side != 0 && !store_scan_options(c, 2, &scan))
		return;
	store_scan_begin(c, &scan);
	if (l.side != 0 && scan.cursor <= UINT32_MAX)
		next = elements_visit(c, &l, &scan, kind);
	store_scan_end(c, &scan, next);
}
