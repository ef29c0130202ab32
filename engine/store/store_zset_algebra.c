/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Intersections, unions and differences of sorted sets, and of sets, whose members have a
 * score of 1. What is found becomes a sorted set: a key's, or one that is answered and
 * goes. The executor's core.
 */
#include <math.h>
#include <stdio.h>

#include "engine/store/store_algebra.h"
#include "engine/store/store_commands.h"
#include "engine/store/store_zset.h"

enum aggregate { SUM, MIN, MAX };

struct scoring {
	enum aggregate aggregate;
	bool scores; /* are answered */
	double weights[ALGEBRA_SETS_MAX];
};

/* ---- scores ------------------------------------------------------------ */

static double
aggregated(enum aggregate how, double a, double b)
{
	if (how == SUM)
		return isnan(a + b) ? 0 : a + b;
	return how == MIN ? fmin(a, b) : fmax(a, b);
}

/* Of the member in that set; it is there. */
static double
weighted(const struct store_call *c, const struct algebra *a, uint32_t member, uint32_t set)
{
	const struct scoring *scoring = a->context;
	const struct kv_side *side = kv_side_at(&c->store->heap, a->sides[set]);
	double score = side->type == KV_ZSET ? zset_score(zset_code_of(c->store, member)) : 1;
	score *= scoring->weights[set];
	return isnan(score) ? 0 : score;
}

static bool
member_add(struct store_call *c, struct algebra *a, uint32_t record)
{
	const struct scoring *scoring = a->context;
	uint32_t sets = a->operation == ALGEBRA_DIFFERENCE ? 1 : a->count;
	bool found = false;
	double score = 0;
	for (uint32_t i = 0; i < sets; i++) {
		uint32_t member = algebra_member(c, record, a->sides[i]);
		a->steps += algebra_steps(c, record);
		if (member == 0)
			continue;
		double next = weighted(c, a, member, i);
		score = found ? aggregated(scoring->aggregate, score, next) : next;
		found = true;
	}
	uint64_t code = __builtin_bswap64(zset_code(score));
	struct command_argument value = {(const uint8_t *)&code, sizeof(code)};
	struct element_key key;
	element_key_in(c->store, record, a->to.side, &key);
	return elements_add(c, &key, &value, &a->elements);
}

/* ---- words ------------------------------------------------------------- */

static bool
weights_read(
    struct store_call *c, struct store_words *words, struct scoring *scoring, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		struct command_argument word = store_word(words);
		if (!zset_score_read(c, &word, &scoring->weights[i])) {
			answer_text(&c->answer, "-ERR weight value is not a float\r\n");
			return false;
		}
	}
	return true;
}

/* False: it is none. */
static bool
aggregate_read(const struct command_argument *word, struct scoring *scoring)
{
	static const char *const known[] = {[SUM] = "SUM", [MIN] = "MIN", [MAX] = "MAX"};
	for (uint32_t i = SUM; i <= MAX; i++) {
		if (!store_is(word, known[i]))
			continue;
		scoring->aggregate = (enum aggregate)i;
		return true;
	}
	return false;
}

static bool
options_read(struct store_call *c, const struct algebra *a, struct store_words words, bool stores)
{
	struct scoring *scoring = a->context;
	bool scores = a->operation != ALGEBRA_DIFFERENCE;
	while (words.left > 0) {
		struct command_argument word = store_word(&words);
		if (scores && words.left >= a->count && store_is(&word, "WEIGHTS")) {
			if (!weights_read(c, &words, scoring, a->count))
				return false;
			continue;
		}
		if (!stores && store_is(&word, "WITHSCORES")) {
			scoring->scores = true;
			continue;
		}
		bool known = scores && words.left > 0 && store_is(&word, "AGGREGATE");
		if (known)
			word = store_word(&words);
		if (!known || !aggregate_read(&word, scoring)) {
			store_syntax_error(c);
			return false;
		}
	}
	return true;
}

/* Finds the sets, whose number is the argument at `index`; *options is what follows them. */
static bool
sets_read(struct store_call *c, uint32_t index, struct algebra *a, struct store_words *options)
{
	struct store_words words = store_words_from(c, index);
	struct command_argument word = store_word(&words);
	int64_t count;
	if (!store_integer_of(c, &word, &count))
		return false;
	if (count < 1) {
		char text[80];
		char name[24];
		store_command_name(c, name, sizeof(name));
		(void)snprintf(text, sizeof(text),
		    "-ERR at least 1 input key is needed for '%s' command\r\n", name);
		answer_text(&c->answer, text);
		return false;
	}
	if (count > words.left) {
		store_syntax_error(c);
		return false;
	}
	a->scores = true;
	*options = store_words_from(c, index + 1 + (uint32_t)count);
	return algebra_find(c, a, words, (uint32_t)count);
}

/* Smaller sets come first: sums are rounded in the order that Redis has. */
static void
sets_sort(const struct store_call *c, struct algebra *a)
{
	struct scoring *scoring = a->context;
	for (uint32_t i = 1; i < a->count; i++) {
		struct collection l = {.side = a->sides[i]};
		uint32_t count = collection_count(c, &l);
		double weight = scoring->weights[i];
		uint32_t at = i;
		for (; at > 0; at--) {
			struct collection other = {.side = a->sides[at - 1]};
			if (collection_count(c, &other) <= count)
				break;
			a->sides[at] = a->sides[at - 1];
			scoring->weights[at] = scoring->weights[at - 1];
		}
		a->sides[at] = l.side;
		scoring->weights[at] = weight;
	}
}

/* ---- commands ---------------------------------------------------------- */

/* The new set as the answer; then it goes. */
static void
result_answer(struct store_call *c, struct algebra *a)
{
	const struct scoring *scoring = a->context;
	if (elements_put(c, &a->to, &a->elements) < 0 || !zset_order(c->store, a->to.side)) {
		store_space_error(c);
	} else {
		answer_number(&c->answer, '*', a->found);
		struct zset_range range = zset_ends(c, &a->to, UINT32_MAX, false);
		if (range.count > 0)
			zset_range_answer(c, &range, scoring->scores);
	}
	kv_store_side_drop(c->store, a->to.side);
	kv_store_collect(c->store, (uint32_t)a->found);
}

/* ZINTER, ZUNION, ZDIFF, and those that store. */
void
store_zalgebra(struct store_call *c)
{
	bool stores = c->id == COMMAND_ZINTERSTORE || c->id == COMMAND_ZUNIONSTORE ||
		      c->id == COMMAND_ZDIFFSTORE;
	struct scoring scoring = {0};
	struct algebra a = {
	    .operation = algebra_operation_of(c->id),
	    .found_max = INT64_MAX,
	    .add = member_add,
	    .context = &scoring,
	};
	struct store_words options;
	for (uint32_t i = 0; i < ALGEBRA_SETS_MAX; i++)
		scoring.weights[i] = 1;
	if (!sets_read(c, stores ? 1 : 0, &a, &options) || !options_read(c, &a, options, stores))
		return;
	if (a.operation != ALGEBRA_DIFFERENCE)
		sets_sort(c, &a);
	if (!collection_begin(c, KV_ZSET, &a.to)) {
		store_space_error(c);
		return;
	}
	if (!algebra_run(c, &a)) {
		chain_free(c->store, &a.elements);
		kv_store_side_drop(c->store, a.to.side);
	} else if (stores) {
		collection_store(c, &a.to, &a.elements);
	} else {
		result_answer(c, &a);
	}
}

void
store_zintercard(struct store_call *c)
{
	struct algebra a = {.operation = ALGEBRA_INTERSECTION, .add = algebra_count_add};
	struct store_words options;
	if (!sets_read(c, 0, &a, &options) || !algebra_limit_read(c, options, &a.found_max))
		return;
	a.found_max = a.found_max == 0 ? INT64_MAX : a.found_max;
	if (algebra_run(c, &a))
		answer_integer(&c->answer, a.found);
}
