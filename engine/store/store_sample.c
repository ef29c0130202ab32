/* SPDX-License-Identifier: Apache-2.0 */
/* Any elements of a collection. See store_collection.h. The executor's core. */
#include "engine/store/store_collection.h"

/*
 * Each element is as likely as another in a collection of up to this size. In a larger one
 * the choice is among so many that follow a random hash: for one alone, and for several.
 */
enum { WINDOW_OF_ONE = 64, WINDOW = 1024, WINDOW_PER_ELEMENT = 16 };

struct element_sample
element_sample_begin(struct store_call *c, const struct collection *l, uint32_t count)
{
	struct kv_store *store = c->store;
	struct element_sample s = {.left = collection_count(c, l), .wanted = count};
	uint64_t window = count <= 1 ? WINDOW_OF_ONE : (uint64_t)WINDOW_PER_ELEMENT * count;
	window = count > 1 && window < WINDOW ? WINDOW : window;
	check(count <= s.left);
	state_modify(store->state, store->header, sizeof(*store->header));
	random_init(&s.random, ++store->header->draws, store->now_us);
	if (s.left > window) {
		struct element_key key;
		element_numbered(l, (uint32_t)random_next(&s.random), &key);
		s.walk = element_walk_from(c, &key);
		s.left = (uint32_t)window;
	} else {
		s.walk = element_walk_all(c, l);
	}
	c->work -= s.left / STORE_WORK_WRITE;
	return s;
}

uint32_t
element_sample_next(struct store_call *c, const struct collection *l, struct element_sample *sample)
{
	for (;;) {
		uint32_t record = element_next(c, &sample->walk);
		if (record == 0) { /* behind the last comes the first */
			sample->walk = element_walk_all(c, l);
			record = element_next(c, &sample->walk);
		}
		check(sample->wanted > 0 && sample->wanted <= sample->left);
		if (random_below(&sample->random, sample->left--) >= sample->wanted)
			continue;
		sample->wanted--;
		return record;
	}
}

/* The third word, and whether pairs are asked for. False, with an error as the answer. */
static bool
options_read(struct store_call *c, const struct element_random *how, int64_t *count, bool *pairs)
{
	*pairs = c->count == 3 && how->option != NULL && store_is(&c->arguments[2], how->option);
	*count = 0;
	if (c->count > 3 || (c->count == 3 && !*pairs)) {
		store_syntax_error(c);
		return false;
	}
	if (c->count < 2)
		return true;
	if (!store_range_of(c, &c->arguments[1], count))
		return false;
	if (!*pairs || (*count >= -INT64_MAX / 2 && *count <= INT64_MAX / 2))
		return true;
	answer_text(&c->answer, "-ERR value is out of range\r\n");
	return false;
}

static void
one_answer(struct store_call *c, const struct collection *l)
{
	struct element_sample sample = element_sample_begin(c, l, 1);
	element_name_answer(c, element_sample_next(c, l, &sample));
}

void
element_random(struct store_call *c, const struct element_random *how)
{
	struct collection l;
	int64_t count;
	bool pairs;
	if (!options_read(c, how, &count, &pairs) || !collection_find(c, how->type, &l))
		return;
	int64_t there = collection_count(c, &l);
	if (c->count < 2) {
		if (there == 0)
			answer_null(&c->answer);
		else
			one_answer(c, &l);
		return;
	}
	bool repeats = count < 0;
	count = repeats ? -count : count < there ? count : there;
	count = there == 0 ? 0 : count;
	answer_number(&c->answer, '*', count);
	struct element_sample sample;
	if (!repeats && count > 0)
		sample = element_sample_begin(c, &l, (uint32_t)count);
	for (; count > 0 && !c->answer.full; count--) {
		if (repeats)
			sample = element_sample_begin(c, &l, 1);
		uint32_t record = element_sample_next(c, &l, &sample);
		if (pairs)
			answer_number(&c->answer, '*', 2);
		if (pairs)
			how->pairs(c, record);
		else
			element_name_answer(c, record);
	}
}
