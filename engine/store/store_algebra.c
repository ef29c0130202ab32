/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Intersections, unions and differences of sets. A set is walked, and each member looked up
 * in others: the smallest one against all, each against those before it, the first against
 * the rest. The executor's core.
 */
#include "engine/store/store_algebra.h"

#include "engine/store/store_commands.h"

bool
algebra_find(struct store_call *c, struct algebra *a, struct store_words names, uint32_t count)
{
	if (count > ALGEBRA_SETS_MAX) {
		store_limit_error(c, "-ERR more than 1024 sets\r\n");
		return false;
	}
	for (a->count = 0; a->count < count; a->count++) {
		struct command_argument name = store_word(&names);
		struct kv_place place = store_find(c, &name);
		bool sorted =
		    a->scores && place.record != 0 && kv_store_type(c->store, &place) == KV_ZSET;
		if (!sorted && !store_is_type(c, &place, KV_SET))
			return false;
		a->sides[a->count] =
		    place.record == 0 ? 0 : kv_record_at(&c->store->heap, place.record)->side;
	}
	return true;
}
static_assert(ALGEBRA_SETS_MAX == 1024, "the error names it");

uint32_t
algebra_member(const struct store_call *c, uint32_t record, uint32_t side)
{
	struct element_key key;
	if (side == 0)
		return 0;
	element_key_in(c->store, record, side, &key);
	return element_find(c, &key);
}

/* Is the member of set `own` part of the result, and not of a set that comes before? */
static bool
is_wanted(const struct store_call *c, struct algebra *a, uint32_t record, uint32_t own)
{
	uint32_t end = a->operation == ALGEBRA_UNION ? own : a->count;
	for (uint32_t i = 0; i < end; i++) {
		if (i == own)
			continue;
		a->steps += algebra_steps(c, record);
		if ((algebra_member(c, record, a->sides[i]) != 0) !=
		    (a->operation == ALGEBRA_INTERSECTION))
			return false;
	}
	return true;
}

/* Until there is an error: it is too much, or there is no space. */
static void
set_walk(struct store_call *c, struct algebra *a, uint32_t own)
{
	struct collection l = {.side = a->sides[own]};
	uint32_t record;
	if (l.side == 0)
		return;
	struct element_walk walk = element_walk_all(c, &l);
	while (a->error == NULL && a->found < a->found_max && !c->answer.full &&
	       (record = element_next(c, &walk)) != 0) {
		a->steps += algebra_steps(c, record);
		if (a->steps > STORE_KEYS_MAX) {
			a->error = "-ERR more than 250000 members to compare\r\n";
		} else if (is_wanted(c, a, record, own)) {
			a->found++;
			if (!a->add(c, a, record))
				a->error = STORE_SPACE_ERROR;
		}
	}
}
static_assert(STORE_KEYS_MAX == 250000, "the error names it");

static uint32_t
smallest(const struct store_call *c, const struct algebra *a)
{
	uint32_t least = 0;
	uint32_t least_count = UINT32_MAX;
	for (uint32_t i = 0; i < a->count; i++) {
		struct collection l = {.side = a->sides[i]};
		uint32_t count = collection_count(c, &l);
		if (count < least_count) {
			least = i;
			least_count = count;
		}
	}
	return least;
}

bool
algebra_run(struct store_call *c, struct algebra *a)
{
	uint32_t begin = c->answer.size;
	uint32_t first = a->operation == ALGEBRA_INTERSECTION ? smallest(c, a) : 0;
	uint32_t last = a->operation == ALGEBRA_UNION ? a->count - 1 : first;
	for (uint32_t own = first; own <= last; own++)
		set_walk(c, a, own);
	c->work -= (int64_t)a->steps * 2;
	if (a->error == NULL)
		return true;
	c->answer.size = begin;
	if (strcmp(a->error, STORE_SPACE_ERROR) == 0)
		store_space_error(c);
	else
		store_limit_error(c, a->error);
	return false;
}

enum algebra_operation
algebra_operation_of(enum command_id id)
{
	switch (id) {
	case COMMAND_SUNION:
	case COMMAND_SUNIONSTORE:
	case COMMAND_ZUNION:
	case COMMAND_ZUNIONSTORE:
		return ALGEBRA_UNION;
	case COMMAND_SDIFF:
	case COMMAND_SDIFFSTORE:
	case COMMAND_ZDIFF:
	case COMMAND_ZDIFFSTORE:
		return ALGEBRA_DIFFERENCE;
	default:
		return ALGEBRA_INTERSECTION;
	}
}

/* ---- SINTER, SUNION, SDIFF --------------------------------------------- */

static bool
member_answer(struct store_call *c, struct algebra *a, uint32_t record)
{
	(void)a;
	element_name_answer(c, record);
	return true;
}

void
store_algebra(struct store_call *c)
{
	struct algebra a = {
	    .operation = algebra_operation_of(c->id), .found_max = INT64_MAX, .add = member_answer};
	if (!algebra_find(c, &a, c->words, c->count))
		return;
	uint32_t begin = answer_begin(&c->answer, STORE_AGGREGATE_SIZE);
	if (algebra_run(c, &a))
		answer_end(&c->answer, begin, '~', (uint32_t)a.found);
	else
		answer_insert(
		    &c->answer, begin, STORE_AGGREGATE_SIZE, &(const struct store_answer){0});
}

/* ---- SINTERSTORE, SUNIONSTORE, SDIFFSTORE ------------------------------ */

static bool
member_keep(struct store_call *c, struct algebra *a, uint32_t record)
{
	static const struct command_argument nothing = {(const uint8_t *)"", 0};
	struct element_key key;
	element_key_in(c->store, record, a->to.side, &key);
	return elements_add(c, &key, &nothing, &a->elements);
}

void
store_algebra_store(struct store_call *c)
{
	struct algebra a = {
	    .operation = algebra_operation_of(c->id), .found_max = INT64_MAX, .add = member_keep};
	if (!algebra_find(c, &a, store_words_from(c, 1), c->count - 1))
		return;
	if (!collection_begin(c, KV_SET, &a.to)) {
		store_space_error(c);
		return;
	}
	if (algebra_run(c, &a)) {
		collection_store(c, &a.to, &a.elements);
		return;
	}
	chain_free(c->store, &a.elements);
	kv_store_side_drop(c->store, a.to.side);
}

/* ---- SINTERCARD -------------------------------------------------------- */

bool
algebra_count_add(struct store_call *c, struct algebra *a, uint32_t record)
{
	(void)c;
	(void)a;
	return record != 0;
}

bool
algebra_limit_read(struct store_call *c, struct store_words words, int64_t *limit)
{
	*limit = 0;
	if (words.left == 0)
		return true;
	struct command_argument word = store_word(&words);
	if (words.left != 1 || !store_is(&word, "LIMIT")) {
		store_syntax_error(c);
		return false;
	}
	word = store_word(&words);
	if (store_integer(word.bytes, word.size, limit) && *limit >= 0)
		return true;
	answer_text(&c->answer, "-ERR LIMIT can't be negative\r\n");
	return false;
}

void
store_sintercard(struct store_call *c)
{
	struct algebra a = {.operation = ALGEBRA_INTERSECTION, .add = algebra_count_add};
	int64_t count;
	if (!store_keys_of(c, 0, &count))
		return;
	if (count >= c->count) {
		answer_text(
		    &c->answer, "-ERR Number of keys can't be greater than number of args\r\n");
		return;
	}
	if (!algebra_limit_read(c, store_words_from(c, 1 + (uint32_t)count), &a.found_max) ||
	    !algebra_find(c, &a, store_words_from(c, 1), (uint32_t)count))
		return;
	a.found_max = a.found_max == 0 ? INT64_MAX : a.found_max;
	if (algebra_run(c, &a))
		answer_integer(&c->answer, a.found);
}
