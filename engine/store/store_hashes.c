/* SPDX-License-Identifier: Apache-2.0 */
/* Commands on hashes. The executor's core. */
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>

#include "engine/store/store_collection.h"
#include "engine/store/store_commands.h"

/* Sets one field. Returns 1 if it is new, 0 if not, -1: no space, and nothing has changed. */
static int
field_set(struct store_call *c, struct collection *l, const struct command_argument *name,
    const struct command_argument *value)
{
	struct element_key key;
	if (!collection_create(c, l))
		return -1;
	element_named(c, l, name, &key);
	uint32_t before = element_find(c, &key);
	if (element_put(c, &key, before, value) == 0)
		return -1;
	if (before == 0)
		collection_count_add(c, l, 1);
	return before == 0 ? 1 : 0;
}

/* Sets all fields, or none. Returns how many are new, or -1: no space. */
static int64_t
fields_set(struct store_call *c, struct collection *l)
{
	struct store_words words = store_words_from(c, 1);
	struct store_chain elements = {0};
	struct element_key key;
	if (words.left == 2)
		return field_set(c, l, &c->arguments[1], &c->arguments[2]);
	if (!collection_create(c, l))
		return -1;
	while (words.left > 0) {
		struct command_argument name = store_word(&words);
		struct command_argument value = store_word(&words);
		element_named(c, l, &name, &key);
		if (!elements_add(c, &key, &value, &elements))
			return -1;
	}
	return elements_put(c, l, &elements);
}

/* False, with an error as the answer: a field or a value is too long. */
static bool
fields_fit(struct store_call *c)
{
	struct store_words words = store_words_from(c, 1);
	while (words.left > 0) {
		struct command_argument name = store_word(&words);
		struct command_argument value = store_word(&words);
		if (!collection_name_fits(c, &name) || !store_size_fits(c, value.size))
			return false;
	}
	return true;
}

/* And HMSET, which answers otherwise. */
void
store_hset(struct store_call *c)
{
	struct collection l;
	if (c->count % 2 != 1) {
		store_arity_error(c);
		return;
	}
	if (!fields_fit(c) || !collection_claim(c, &c->arguments[0], KV_HASH, &l))
		return;
	int64_t added = fields_set(c, &l);
	collection_end(c, &l);
	if (added < 0)
		store_space_error(c);
	else if (c->id == COMMAND_HMSET)
		answer_ok(&c->answer);
	else
		answer_integer(&c->answer, added);
}

/* The field's record, or 0. False, with an error as the answer: the key is no hash. */
static bool
field_find(struct store_call *c, uint32_t *record)
{
	struct collection l;
	struct element_key key;
	*record = 0;
	if (!collection_find(c, KV_HASH, &l))
		return false;
	if (l.side != 0) {
		element_named(c, &l, &c->arguments[1], &key);
		*record = element_find(c, &key);
	}
	return true;
}

/* The hash, and the field's record, or 0. */
static bool
field_claim(struct store_call *c, struct collection *l, uint32_t *record)
{
	struct element_key key;
	*record = 0;
	if (!fields_fit(c) || !collection_claim(c, &c->arguments[0], KV_HASH, l))
		return false;
	if (l->side != 0) {
		element_named(c, l, &c->arguments[1], &key);
		*record = element_find(c, &key);
	}
	return true;
}

void
store_hsetnx(struct store_call *c)
{
	struct collection l;
	uint32_t record;
	if (!field_claim(c, &l, &record))
		return;
	if (record != 0) {
		answer_integer(&c->answer, 0);
		return;
	}
	bool space = field_set(c, &l, &c->arguments[1], &c->arguments[2]) >= 0;
	collection_end(c, &l);
	if (space)
		answer_integer(&c->answer, 1);
	else
		store_space_error(c);
}

void
store_hget(struct store_call *c)
{
	uint32_t record;
	if (field_find(c, &record))
		element_answer(c, record);
}

void
store_hstrlen(struct store_call *c)
{
	uint32_t record;
	if (field_find(c, &record))
		answer_integer(
		    &c->answer, record == 0 ? 0 : kv_record_size(&c->store->heap, record));
}

void
store_hexists(struct store_call *c)
{
	uint32_t record;
	if (field_find(c, &record))
		answer_integer(&c->answer, record == 0 ? 0 : 1);
}

void
store_hmget(struct store_call *c)
{
	struct collection l;
	struct element_key key;
	if (!collection_find(c, KV_HASH, &l))
		return;
	struct store_words words = store_words_from(c, 1);
	answer_number(&c->answer, '*', words.left);
	while (words.left > 0 && !c->answer.full) {
		struct command_argument name = store_word(&words);
		uint32_t record = 0;
		if (l.side != 0) {
			element_named(c, &l, &name, &key);
			record = element_find(c, &key);
		}
		element_answer(c, record);
	}
}

static void
field_answer(struct store_call *c, uint32_t record)
{
	element_name_answer(c, record);
	element_answer(c, record);
}

/* HGETALL, HKEYS, HVALS. */
void
store_hgetall(struct store_call *c)
{
	struct collection l;
	uint32_t record;
	if (!collection_find(c, KV_HASH, &l))
		return;
	answer_number(&c->answer, c->id == COMMAND_HGETALL ? '%' : '*', collection_count(c, &l));
	if (l.side == 0)
		return;
	struct element_walk walk = element_walk_all(c, &l);
	while (!c->answer.full && (record = element_next(c, &walk)) != 0) {
		c->work--;
		if (c->id != COMMAND_HVALS)
			element_name_answer(c, record);
		if (c->id != COMMAND_HKEYS)
			element_answer(c, record);
	}
}

void
store_hscan(struct store_call *c)
{
	element_scan(c, KV_HASH, &(const struct element_kind){field_answer, 2});
}

void
store_hrandfield(struct store_call *c)
{
	element_random(c, &(const struct element_random){KV_HASH, "WITHVALUES", field_answer});
}

/* The field gets this number, after the answer was written from `begin` on. */
static void
number_set(
    struct store_call *c, struct collection *l, const char *text, uint32_t size, uint32_t begin)
{
	struct command_argument value = {(const uint8_t *)text, size};
	if (c->answer.full)
		return;
	bool space = field_set(c, l, &c->arguments[1], &value) >= 0;
	collection_end(c, l);
	if (space)
		return;
	c->answer.size = begin;
	store_space_error(c);
}

void
store_hincrby(struct store_call *c)
{
	struct collection l;
	uint32_t record;
	int64_t step;
	int64_t number = 0;
	char text[24];
	if (!store_integer_of(c, &c->arguments[2], &step) || !field_claim(c, &l, &record))
		return;
	if (record != 0) {
		struct command_argument value = store_value_text(c, record, text, sizeof(text));
		if (!store_integer(value.bytes, value.size, &number)) {
			answer_text(&c->answer, "-ERR hash value is not an integer\r\n");
			return;
		}
	}
	if (ckd_add(&number, number, step)) {
		answer_text(&c->answer, "-ERR increment or decrement would overflow\r\n");
		return;
	}
	uint32_t begin = c->answer.size;
	answer_integer(&c->answer, number);
	int size = snprintf(text, sizeof(text), "%lld", (long long)number);
	number_set(c, &l, text, (uint32_t)size, begin);
}

void
store_hincrbyfloat(struct store_call *c)
{
	struct collection l;
	uint32_t record;
	long double step;
	long double number = 0;
	char text[STORE_FLOAT_SIZE];
	if (!store_float(c, &c->arguments[2], &step)) {
		answer_text(&c->answer, "-ERR value is not a valid float\r\n");
		return;
	}
	if (isinf(step)) {
		answer_text(&c->answer, "-ERR value is NaN or Infinity\r\n");
		return;
	}
	if (!field_claim(c, &l, &record))
		return;
	if (record != 0) {
		struct command_argument value = store_value_text(c, record, text, sizeof(text));
		if (!store_float(c, &value, &number)) {
			answer_text(&c->answer, "-ERR hash value is not a float\r\n");
			return;
		}
	}
	if (!store_float_add(c, &number, step))
		return;
	uint32_t size = store_float_print(c, number, text);
	uint32_t begin = c->answer.size;
	answer_bulk(&c->answer, (const uint8_t *)text, size);
	number_set(c, &l, text, size, begin);
}

void
store_hlen(struct store_call *c)
{
	collection_count_answer(c, KV_HASH);
}

void
store_hdel(struct store_call *c)
{
	collection_remove(c, KV_HASH);
}
