/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Commands that look for a value in a list. Elements in its midst come and go at the nearer
 * end: others make room. The executor's core.
 */
#include "engine/store/store_commands.h"
#include "engine/store/store_list.h"

/* Elements that one command compares or moves, so that none takes for ever. */
static bool
steps_fit(struct store_call *c, uint32_t steps)
{
	c->work -= c->version < COMMANDS_V3 || steps % STORE_SWEPT_PER_UNIT == 1;
	return steps <= STORE_ELEMENTS_MAX || elements_fit(c, steps, "search");
}

/* Finds elements near the previous one without a search. Void once elements come or go. */
struct finger {
	const struct collection *list;
	struct kv_cursor cursor;
	uint32_t place;
};

/* Moves to this place, and returns the element there. */
static uint32_t
finger_at(const struct store_call *c, struct finger *f, uint32_t place)
{
	const struct kv_heap *heap = &c->store->heap;
	uint32_t number = kv_side_at(heap, f->list->side)->first + place;
	f->cursor.index += place - f->place;
	f->place = place;
	if (f->cursor.node != 0) {
		const struct kv_node *leaf = kv_heap_at(heap, f->cursor.node);
		if (f->cursor.index < leaf->count &&
		    leaf->heads[f->cursor.index] == ((uint64_t)f->list->side << 32 | number))
			return leaf->records[f->cursor.index];
	}
	struct element_key key;
	list_key(c, f->list, place, &key);
	f->cursor = kv_tree_seek(&c->store->elements, &key.key);
	return ((const struct kv_node *)kv_heap_at(heap, f->cursor.node))->records[f->cursor.index];
}

/* Places counted from one end or the other. */
struct direction {
	uint32_t count; /* of the list */
	bool backwards;
};

static uint32_t
place_of(const struct direction *d, uint32_t step)
{
	return d->backwards ? d->count - 1 - step : step;
}

static bool
is_equal(
    struct store_call *c, struct finger *f, uint32_t place, const struct command_argument *value)
{
	uint32_t record = finger_at(c, f, place);
	if (kv_record_size(&c->store->heap, record) != value->size)
		return false;
	c->work -= c->version >= COMMANDS_V3 ? value->size / 1024 : 0;
	return kv_record_equals(&c->store->heap, record, value->bytes, value->size);
}

/* The elements at both places, maybe the same, change them. */
static void
swap(struct store_call *c, struct finger fingers[2], uint32_t a, uint32_t b)
{
	struct kv_store *store = c->store;
	uint8_t keys[2][ELEMENT_NAME_OFFSET];
	if (a == b)
		return;
	uint32_t records[2] = {finger_at(c, &fingers[0], a), finger_at(c, &fingers[1], b)};
	for (uint32_t i = 0; i < 2; i++) {
		memcpy(keys[i], kv_record_at(&store->heap, records[i])->key, sizeof(keys[i]));
		kv_tree_put(&store->elements, fingers[i].cursor, records[1 - i]);
	}
	for (uint32_t i = 0; i < 2; i++) {
		struct kv_record *record = kv_record_at(&store->heap, records[i]);
		state_modify(store->state, record, sizeof(*record) + sizeof(keys[i]));
		memcpy(record->key, keys[1 - i], sizeof(keys[i]));
	}
	c->work -= c->version < COMMANDS_V3 ? STORE_WORK_WRITE : 1;
}

/* ---- LPOS -------------------------------------------------------------- */

struct search {
	int64_t rank; /* of the first match that is answered */
	int64_t count;
	int64_t steps_max; /* 0: no bound */
	bool many;	   /* a list is answered */
};

static bool
search_number(
    struct store_call *c, const struct command_argument *word, int64_t *number, const char *error)
{
	if (store_integer(word->bytes, word->size, number) && *number >= 0)
		return true;
	answer_text(&c->answer, error);
	return false;
}

static bool
search_option(struct store_call *c, const struct command_argument *word,
    const struct command_argument *value, struct search *search)
{
	if (store_is(word, "COUNT")) {
		search->many = true;
		return search_number(c, value, &search->count, "-ERR COUNT can't be negative\r\n");
	}
	if (store_is(word, "MAXLEN"))
		return search_number(
		    c, value, &search->steps_max, "-ERR MAXLEN can't be negative\r\n");
	if (!store_is(word, "RANK")) {
		store_syntax_error(c);
		return false;
	}
	if (!store_range_of(c, value, &search->rank))
		return false;
	if (search->rank != 0)
		return true;
	answer_text(&c->answer,
	    "-ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... "
	    "or use negative to start from the end of the list\r\n");
	return false;
}

static bool
search_read(struct store_call *c, struct search *search)
{
	struct store_words words = store_words_from(c, 2);
	*search = (struct search){.rank = 1};
	struct command_argument option;
	struct command_argument value;
	while (words.left > 0) {
		if (!store_option(c, &words, &option, &value) ||
		    !search_option(c, &option, &value, search))
			return false;
	}
	return true;
}

/* Answers the places. Returns how many, or -1, with an error in their stead. */
static int64_t
search_run(struct store_call *c, const struct collection *l, const struct search *search)
{
	uint32_t begin = c->answer.size;
	struct direction d = {collection_count(c, l), search->rank < 0};
	int64_t rank = d.backwards ? -search->rank : search->rank;
	int64_t wanted = search->many ? search->count : 1;
	struct finger finger = {.list = l};
	int64_t matches = 0;
	int64_t found = 0;
	for (uint32_t step = 0; step < d.count; step++) {
		if (search->steps_max != 0 && step >= search->steps_max)
			break;
		if (step == (c->version < COMMANDS_V3 ? STORE_ELEMENTS_MAX : STORE_SWEPT_MAX))
			c->answer.size = begin;
		if (!steps_fit(c, step + 1))
			return -1;
		if (!is_equal(c, &finger, place_of(&d, step), &c->arguments[1]) || ++matches < rank)
			continue;
		answer_integer(&c->answer, place_of(&d, step));
		if (++found == wanted)
			break;
	}
	return found;
}

void
store_lpos(struct store_call *c)
{
	struct search search;
	struct collection l;
	if (!search_read(c, &search) || !collection_find(c, KV_LIST, &l))
		return;
	uint32_t reserved = search.many ? STORE_AGGREGATE_SIZE : 0;
	uint32_t begin = answer_begin(&c->answer, reserved);
	int64_t found = search_run(c, &l, &search);
	if (found < 0)
		answer_insert(&c->answer, begin, reserved, &(const struct store_answer){0});
	else if (search.many)
		answer_end(&c->answer, begin, '*', (uint32_t)found);
	else if (found == 0)
		answer_null(&c->answer);
}

/* ---- LINSERT and LREM -------------------------------------------------- */

/* The value becomes the element at this place, up to the list's end. False: no space. */
static bool
insert(struct store_call *c, struct collection *l, uint32_t place,
    const struct command_argument *value)
{
	uint32_t count = collection_count(c, l);
	struct finger fingers[2] = {{.list = l}, {.list = l}};
	bool left = place < count / 2;
	if (!list_push(c, l, value, left))
		return false;
	for (uint32_t at = left ? 0 : count; at != place; at += left ? 1 : UINT32_MAX)
		swap(c, fingers, at, left ? at + 1 : at - 1);
	return true;
}

void
store_linsert(struct store_call *c)
{
	struct store_words words = store_words_from(c, 3);
	struct command_argument value = store_word(&words);
	struct collection l;
	bool after = store_is(&c->arguments[1], "AFTER");
	if (!after && !store_is(&c->arguments[1], "BEFORE")) {
		store_syntax_error(c);
		return;
	}
	if (!store_size_fits(c, value.size) || !collection_claim(c, &c->arguments[0], KV_LIST, &l))
		return;
	uint32_t count = collection_count(c, &l);
	struct finger finger = {.list = &l};
	uint32_t place = 0;
	for (; place < count && !is_equal(c, &finger, place, &c->arguments[2]); place++) {
		if (!steps_fit(c, place + 1))
			return;
	}
	if (place == count) {
		answer_integer(&c->answer, count == 0 ? 0 : -1);
	} else if (insert(c, &l, place + (after ? 1 : 0), &value)) {
		collection_end(c, &l);
		answer_integer(&c->answer, count + 1);
	} else {
		store_space_error(c);
	}
}

/*
 * Removes the matches among the first `steps` elements: others move away from the end from
 * which they are counted, in order, and what is left there goes.
 */
static void
matches_remove(
    struct store_call *c, struct collection *l, const struct direction *d, uint32_t steps)
{
	struct finger fingers[2] = {{.list = l}, {.list = l}};
	uint32_t to = steps;
	for (uint32_t step = steps; step-- > 0;) {
		if (is_equal(c, &fingers[0], place_of(d, step), &c->arguments[2]))
			continue;
		to--;
		swap(c, fingers, place_of(d, step), place_of(d, to));
	}
	list_trim(c, l, to, !d->backwards);
	collection_end(c, l);
}

void
store_lrem(struct store_call *c)
{
	struct collection l;
	int64_t count;
	if (!store_integer_of(c, &c->arguments[1], &count) ||
	    !collection_claim(c, &c->arguments[0], KV_LIST, &l))
		return;
	struct direction d = {collection_count(c, &l), count < 0};
	count = count == INT64_MIN ? INT64_MAX : count < 0 ? -count : count;
	int64_t found = 0;
	struct finger finger = {.list = &l};
	uint32_t before = 0; /* steps before the first match */
	uint32_t steps = 0;  /* to the last match, included */
	for (uint32_t step = 0; step < d.count && (count == 0 || found < count); step++) {
		if (!steps_fit(c, step + 1))
			return;
		if (!is_equal(c, &finger, place_of(&d, step), &c->arguments[2]))
			continue;
		before = found++ == 0 ? step : before;
		steps = step + 1;
	}
	/* If all matches go, the elements of the nearer end move. */
	if (c->version >= COMMANDS_V3 && found != count && d.count - before < steps) {
		d.backwards = !d.backwards;
		steps = d.count - before;
	}
	if (found > 0)
		matches_remove(c, &l, &d, steps);
	answer_integer(&c->answer, found);
}
