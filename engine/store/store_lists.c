/* SPDX-License-Identifier: Apache-2.0 */
/* Commands on the ends of lists, and on places in them. The executor's core. */
#include "engine/store/store_commands.h"
#include "engine/store/store_list.h"

bool
list_push(
    struct store_call *c, struct collection *l, const struct command_argument *value, bool left)
{
	struct element_key key;
	if (!collection_create(c, l))
		return false;
	list_key(c, l, left ? UINT32_MAX : collection_count(c, l), &key);
	if (element_put(c, &key, 0, value) == 0)
		return false;
	struct kv_side *side = kv_side_modify(&c->store->deadlines, l->side);
	side->first -= left ? 1 : 0;
	side->count++;
	return true;
}

/* Adds the values, one after another: all, or none and false, for want of space. */
static bool
push_all(struct store_call *c, struct collection *l, struct store_words values, bool left)
{
	struct store_chain elements = {0};
	struct element_key key;
	if (!collection_create(c, l))
		return false;
	uint32_t place = left ? UINT32_MAX : collection_count(c, l);
	for (; values.left > 0; place += left ? UINT32_MAX : 1) {
		struct command_argument value = store_word(&values);
		list_key(c, l, place, &key);
		if (!elements_add(c, &key, &value, &elements))
			return false;
	}
	int64_t added = elements_put(c, l, &elements);
	if (left && added > 0)
		kv_side_modify(&c->store->deadlines, l->side)->first -= (uint32_t)added;
	return added >= 0;
}

/* As list_trim(), a leaf at a time. */
static void
list_sweep(struct store_call *c, const struct collection *l, uint32_t count, bool left)
{
	uint32_t place = left ? 0 : collection_count(c, l) - count;
	for (uint32_t end = place + count; place < end;) {
		/* Number 0 follows the largest, but not in the tree. */
		uint32_t after = UINT32_MAX - (kv_side_at(&c->store->heap, l->side)->first + place);
		struct kv_sweep sweep = {.first = list_at(c, l, place),
		    .count = end - place <= after ? end - place : after + 1};
		elements_sweep(c, &c->store->elements, &sweep);
		place += sweep.count;
	}
	struct kv_side *side = kv_side_modify(&c->store->deadlines, l->side);
	side->first += left ? count : 0;
	side->count -= count;
}

void
list_trim(struct store_call *c, const struct collection *l, uint32_t count, bool left)
{
	if (count > 1 && c->version >= COMMANDS_V3) {
		list_sweep(c, l, count, left);
		return;
	}
	for (uint32_t i = 0; i < count; i++) {
		uint32_t last = collection_count(c, l) - 1;
		element_remove(c, list_at(c, l, left ? 0 : last));
		struct kv_side *side = kv_side_modify(&c->store->deadlines, l->side);
		side->first += left ? 1 : 0;
		side->count--;
	}
}

static bool
values_fit(struct store_call *c, struct store_words values)
{
	while (values.left > 0) {
		if (!store_size_fits(c, store_word(&values).size))
			return false;
	}
	return true;
}

/* LPUSH, RPUSH, and those with an X, which want a list that is there. */
void
store_push(struct store_call *c)
{
	struct store_words values = store_words_from(c, 1);
	struct collection l;
	bool left = c->id == COMMAND_LPUSH || c->id == COMMAND_LPUSHX;
	if (!values_fit(c, values) || !collection_claim(c, &c->arguments[0], KV_LIST, &l))
		return;
	if (l.side == 0 && (c->id == COMMAND_LPUSHX || c->id == COMMAND_RPUSHX)) {
		answer_integer(&c->answer, 0);
		return;
	}
	bool pushed = c->count == 2 ? list_push(c, &l, &c->arguments[1], left)
				    : push_all(c, &l, values, left);
	collection_end(c, &l);
	if (pushed)
		answer_integer(&c->answer, collection_count(c, &l));
	else
		store_space_error(c);
}

/* The elements from `place` on. */
static void
range_answer(struct store_call *c, const struct collection *l, uint32_t place, uint32_t count)
{
	struct element_key key;
	list_key(c, l, place, &key);
	struct element_walk walk = element_walk_from(c, &key);
	for (uint32_t i = 0; i < count && !c->answer.full; i++) {
		uint32_t record = element_next(c, &walk);
		if (record == 0) { /* number 0 follows the largest */
			walk = element_walk_all(c, l);
			record = element_next(c, &walk);
		}
		element_answer(c, record);
	}
}

/* Answers `count` elements, which are there, and takes them away. */
void
list_pop(struct store_call *c, struct collection *l, uint32_t count, bool left)
{
	uint32_t there = collection_count(c, l);
	if (left)
		range_answer(c, l, 0, count);
	for (uint32_t i = 0; !left && i < count && !c->answer.full; i++)
		element_answer(c, list_at(c, l, there - 1 - i));
	if (c->answer.full || count == 0)
		return;
	list_trim(c, l, count, left);
	store_notify(c, left ? "l lpop" : "l rpop", &l->place);
	collection_end(c, l);
}

/* LPOP and RPOP. */
void
store_pop(struct store_call *c)
{
	struct collection l;
	int64_t count = 1;
	if (c->count > 2) {
		store_arity_error(c);
		return;
	}
	if (c->count == 2 && !store_count_of(c, &c->arguments[1], &count))
		return;
	if (!collection_claim(c, &c->arguments[0], KV_LIST, &l))
		return;
	if (l.side == 0) {
		answer_null(&c->answer);
		return;
	}
	uint32_t there = collection_count(c, &l);
	uint32_t popped = count < there ? (uint32_t)count : there;
	if (c->count == 2)
		answer_number(&c->answer, '*', popped);
	list_pop(c, &l, popped, c->id == COMMAND_LPOP);
}

void
store_lrange(struct store_call *c)
{
	struct collection l;
	int64_t first;
	int64_t last;
	if (!store_integer_of(c, &c->arguments[1], &first) ||
	    !store_integer_of(c, &c->arguments[2], &last) || !collection_find(c, KV_LIST, &l))
		return;
	struct store_span span = store_span_of(first, last, collection_count(c, &l));
	answer_number(&c->answer, '*', span.count);
	if (span.count > 0)
		range_answer(c, &l, span.first, span.count);
}

void
store_ltrim(struct store_call *c)
{
	struct collection l;
	int64_t first;
	int64_t last;
	if (!store_integer_of(c, &c->arguments[1], &first) ||
	    !store_integer_of(c, &c->arguments[2], &last) ||
	    !collection_claim(c, &c->arguments[0], KV_LIST, &l))
		return;
	uint32_t count = collection_count(c, &l);
	struct store_span span = store_span_of(first, last, count);
	if (l.side != 0 && span.count == 0) {
		collection_clear(c, &l);
	} else if (l.side != 0) {
		if (!elements_fit(c, count - span.count, "remove"))
			return;
		list_trim(c, &l, span.first, true);
		list_trim(c, &l, count - span.first - span.count, false);
		collection_end(c, &l);
	}
	answer_ok(&c->answer);
}

void
store_llen(struct store_call *c)
{
	collection_count_answer(c, KV_LIST);
}

void
store_lindex(struct store_call *c)
{
	struct collection l;
	int64_t place;
	if (!collection_find(c, KV_LIST, &l))
		return;
	if (l.side == 0) {
		answer_null(&c->answer);
		return;
	}
	if (!store_integer_of(c, &c->arguments[1], &place))
		return;
	uint32_t count = collection_count(c, &l);
	place = place < 0 ? place + count : place;
	element_answer(c, place < 0 || place >= count ? 0 : list_at(c, &l, (uint32_t)place));
}

void
store_lset(struct store_call *c)
{
	struct collection l;
	struct element_key key;
	int64_t place;
	if (!store_size_fits(c, c->arguments[2].size) ||
	    !collection_claim(c, &c->arguments[0], KV_LIST, &l))
		return;
	if (l.side == 0) {
		answer_text(&c->answer, "-ERR no such key\r\n");
		return;
	}
	if (!store_integer_of(c, &c->arguments[1], &place))
		return;
	uint32_t count = collection_count(c, &l);
	place = place < 0 ? place + count : place;
	if (place < 0 || place >= count) {
		answer_text(&c->answer, "-ERR index out of range\r\n");
		return;
	}
	list_key(c, &l, (uint32_t)place, &key);
	if (element_put(c, &key, element_find(c, &key), &c->arguments[2]) == 0) {
		store_space_error(c);
		return;
	}
	collection_end(c, &l);
	answer_ok(&c->answer);
}

/* Takes an element from one end of a list to one of another, maybe the same. */
static void
move(struct store_call *c, bool from_left, bool to_left)
{
	struct collection from;
	struct collection to;
	if (!collection_claim(c, &c->arguments[0], KV_LIST, &from))
		return;
	if (from.side == 0) {
		answer_null(&c->answer);
		return;
	}
	if (!collection_claim(c, &c->arguments[1], KV_LIST, &to))
		return;
	uint32_t record = list_at(c, &from, from_left ? 0 : collection_count(c, &from) - 1);
	uint32_t size = kv_record_size(&c->store->heap, record);
	uint32_t begin = c->answer.size;
	element_answer(c, record);
	if (c->answer.full)
		return;
	/* The answer has the value in one piece: its end is "\r\n". */
	struct command_argument value = {c->answer.bytes + c->answer.size - 2 - size, size};
	if (!list_push(c, &to, &value, to_left)) {
		c->answer.size = begin;
		collection_end(c, &to);
		store_space_error(c);
		return;
	}
	/* Pushed at the end from which it came, it is its own successor there. */
	bool same = from.side == to.side;
	list_trim(c, &from, 1, from_left);
	store_notify(c, to_left ? "l lpush" : "l rpush", &to.place);
	store_notify(c, from_left ? "l lpop" : "l rpop", &from.place);
	collection_end(c, &to);
	if (!same)
		collection_end(c, &from);
}

void
store_rpoplpush(struct store_call *c)
{
	move(c, false, true);
}

static bool
end_read(struct store_call *c, const struct command_argument *word, bool *left)
{
	*left = store_is(word, "LEFT");
	if (*left || store_is(word, "RIGHT"))
		return true;
	store_syntax_error(c);
	return false;
}

void
store_lmove(struct store_call *c)
{
	bool from_left;
	bool to_left;
	if (end_read(c, &c->arguments[2], &from_left) && end_read(c, &c->arguments[3], &to_left))
		move(c, from_left, to_left);
}
