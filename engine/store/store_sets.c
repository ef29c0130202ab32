/* SPDX-License-Identifier: Apache-2.0 */
/* Commands on sets: hashes whose fields have no value. The executor's core. */
#include "engine/store/store_collection.h"
#include "engine/store/store_commands.h"

static const struct command_argument nothing = {(const uint8_t *)"", 0};

/* Returns 1 if the member is new, 0 if not, -1: no space, and nothing has changed. */
static int
member_add(struct store_call *c, struct collection *l, const struct command_argument *name)
{
	struct element_key key;
	if (!collection_create(c, l))
		return -1;
	element_named(c, l, name, &key);
	if (element_find(c, &key) != 0)
		return 0;
	if (element_put(c, &key, 0, &nothing) == 0)
		return -1;
	collection_count_add(c, l, 1);
	return 1;
}

/* Adds all members, or none. Returns how many are new, or -1: no space. */
static int64_t
members_add(struct store_call *c, struct collection *l)
{
	struct store_words words = store_words_from(c, 1);
	struct store_chain elements = {0};
	struct element_key key;
	if (words.left == 1)
		return member_add(c, l, &c->arguments[1]);
	if (!collection_create(c, l))
		return -1;
	while (words.left > 0) {
		struct command_argument name = store_word(&words);
		element_named(c, l, &name, &key);
		c->work--;
		if (element_find(c, &key) == 0 && !elements_add(c, &key, &nothing, &elements))
			return -1;
	}
	return elements_put(c, l, &elements);
}

void
store_sadd(struct store_call *c)
{
	struct store_words words = store_words_from(c, 1);
	struct collection l;
	while (words.left > 0) {
		struct command_argument name = store_word(&words);
		if (!collection_name_fits(c, &name))
			return;
	}
	if (!collection_claim(c, &c->arguments[0], KV_SET, &l))
		return;
	int64_t added = members_add(c, &l);
	if (added != 0)
		collection_end(c, &l);
	if (added < 0)
		store_space_error(c);
	else
		answer_integer(&c->answer, added);
}

void
store_srem(struct store_call *c)
{
	collection_remove(c, KV_SET);
}

void
store_scard(struct store_call *c)
{
	collection_count_answer(c, KV_SET);
}

/* SISMEMBER, and SMISMEMBER, which answers a list. */
void
store_sismember(struct store_call *c)
{
	struct collection l;
	struct element_key key;
	if (!collection_find(c, KV_SET, &l))
		return;
	struct store_words words = store_words_from(c, 1);
	if (c->id == COMMAND_SMISMEMBER)
		answer_number(&c->answer, '*', words.left);
	while (words.left > 0) {
		struct command_argument name = store_word(&words);
		bool is = false;
		if (l.side != 0) {
			element_named(c, &l, &name, &key);
			is = element_find(c, &key) != 0;
		}
		answer_integer(&c->answer, is ? 1 : 0);
		c->work--;
	}
}

static void
members_answer(struct store_call *c, const struct collection *l)
{
	uint32_t record;
	answer_number(&c->answer, '~', collection_count(c, l));
	if (l->side == 0)
		return;
	struct element_walk walk = element_walk_all(c, l);
	while (!c->answer.full && (record = element_next(c, &walk)) != 0) {
		element_name_answer(c, record);
		c->work--;
	}
}

void
store_smembers(struct store_call *c)
{
	struct collection l;
	if (collection_find(c, KV_SET, &l))
		members_answer(c, &l);
}

void
store_sscan(struct store_call *c)
{
	element_scan(c, KV_SET, &(const struct element_kind){element_name_answer, 1});
}

/* Answers any `count` members, and takes them out. */
static void
members_pop(struct store_call *c, struct collection *l, uint32_t count)
{
	struct element_sample sample = element_sample_begin(c, l, count);
	struct element_sample again = sample;
	/* First all is said: what has no room may change nothing. */
	for (uint32_t i = 0; i < count && !c->answer.full; i++)
		element_name_answer(c, element_sample_next(c, l, &sample));
	if (c->answer.full)
		return;
	for (uint32_t i = 0; i < count; i++) {
		struct element_key key;
		uint32_t record = element_sample_next(c, l, &again);
		element_key_in(c->store, record, l->side, &key);
		element_remove(c, record);
		again.walk = element_walk_from(c, &key); /* the tree has changed */
	}
	collection_count_add(c, l, -(int32_t)count);
	collection_end(c, l);
}

void
store_spop(struct store_call *c)
{
	struct collection l;
	int64_t count = -1; /* one, as itself */
	if (c->count > 2) {
		store_syntax_error(c);
		return;
	}
	if ((c->count == 2 && !store_count_of(c, &c->arguments[1], &count)) ||
	    !collection_claim(c, &c->arguments[0], KV_SET, &l))
		return;
	uint32_t there = collection_count(c, &l);
	if (count < 0 && there == 0) {
		answer_null(&c->answer);
		return;
	}
	if (count >= there) {
		members_answer(c, &l);
		if (there > 0 && !c->answer.full)
			collection_clear(c, &l);
		return;
	}
	if (count >= 0)
		answer_number(&c->answer, '~', count);
	if (count != 0)
		members_pop(c, &l, count < 0 ? 1 : (uint32_t)count);
}

void
store_srandmember(struct store_call *c)
{
	element_random(c, &(const struct element_random){.type = KV_SET});
}

void
store_smove(struct store_call *c)
{
	struct collection from;
	struct collection to;
	struct element_key key;
	uint32_t record = 0;
	if (!collection_claim(c, &c->arguments[0], KV_SET, &from))
		return;
	if (from.side == 0) {
		answer_integer(&c->answer, 0);
		return;
	}
	if (!collection_claim(c, &c->arguments[1], KV_SET, &to))
		return;
	element_named(c, &from, &c->arguments[2], &key);
	record = element_find(c, &key);
	if (record != 0 && from.place.record != to.place.record) {
		int added = member_add(c, &to, &c->arguments[2]);
		if (added < 0) {
			collection_end(c, &to);
			store_space_error(c);
			return;
		}
		element_remove(c, record);
		collection_count_add(c, &from, -1);
		if (added > 0 || c->version == COMMANDS_V0)
			collection_end(c, &to);
		store_notify(c, "s srem", &from.place);
		collection_end(c, &from);
		if (added > 0)
			store_notify(c, "s sadd", &to.place);
	}
	answer_integer(&c->answer, record != 0 ? 1 : 0);
}
