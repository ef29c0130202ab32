/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ZADD and ZINCRBY: all members, or none. First comes what may find no space: new members,
 * and a place for each score that is asked for. Then members take their scores, in the order
 * of the words, and places that none has taken go. Meanwhile new records have a mark, where
 * others have their side. The executor's core.
 */
#include <math.h>

#include "engine/store/store_commands.h"
#include "engine/store/store_zset.h"

enum options {
	OPTION_NX = 1 << 0,
	OPTION_XX = 1 << 1,
	OPTION_GT = 1 << 2,
	OPTION_LT = 1 << 3,
	OPTION_CH = 1 << 4,
	OPTION_INCR = 1 << 5,
	OPTIONS = 6,
};

enum { MARK = 1 };

struct addition {
	struct collection l;
	uint32_t options;
	struct store_words pairs;
	uint64_t sum; /* OPTION_INCR: what the one score becomes */
	int64_t added;
	int64_t updated;
	int64_t refused; /* by options */
};

struct pair {
	uint64_t code;
	struct command_argument name;
	uint32_t member; /* 0: none */
	uint32_t place;	 /* by this score, once pair_insert() has found or made one; else 0 */
	struct element_key key;
};

/* The next score and name; the score has been read before. */
static void
pair_next(struct store_call *c, const struct addition *a, struct store_words *words, struct pair *p)
{
	struct command_argument score = store_word(words);
	double number = 0;
	p->name = store_word(words);
	p->code = a->sum;
	if (!(a->options & OPTION_INCR)) {
		bool valid = zset_score_of(c, &score, &number);
		check(valid);
		p->code = zset_code(number);
	}
	element_named(c, &a->l, &p->name, &p->key);
	p->member = element_find(c, &p->key);
	p->place = 0;
	c->work--;
}

static bool
is_marked(const struct store_call *c, uint32_t record)
{
	return kv_record_at(&c->store->heap, record)->side == MARK;
}

static uint32_t
place_find(const struct store_call *c, const struct addition *a, const struct pair *p)
{
	struct element_key key;
	zset_key(a->l.side, p->code, &p->name, &key);
	return kv_tree_find(&c->store->scores, &key.key);
}

static void
place_remove(struct store_call *c, uint32_t record)
{
	struct kv_key key = kv_record_key(&c->store->heap, record);
	kv_tree_remove(&c->store->scores, &key);
	kv_record_free(&c->store->heap, record);
}

/* ---- what may find no space -------------------------------------------- */

static bool
pair_insert(struct store_call *c, struct addition *a, struct pair *p)
{
	uint64_t bytes = __builtin_bswap64(p->code);
	struct command_argument value = {(const uint8_t *)&bytes, sizeof(bytes)};
	if (p->member == 0 && (a->options & OPTION_XX))
		return true;
	if (p->member != 0 && (a->options & OPTION_NX))
		return true;
	if (p->member == 0) {
		p->member = element_put(c, &p->key, 0, &value);
		if (p->member == 0)
			return false;
		chain_link(c->store, p->member, MARK);
		collection_count_add(c, &a->l, 1);
	}
	p->place = place_find(c, a, p);
	if (p->place == 0)
		p->place = zset_score_insert(c->store, a->l.side, p->code, &p->name);
	if (p->place != 0)
		chain_link(c->store, p->place, MARK);
	return p->place != 0;
}

static void
pair_settle(struct store_call *c, const struct pair *p, bool undo)
{
	if (p->place == 0)
		return;
	if (p->member != 0 && !(undo && is_marked(c, p->member)) &&
	    zset_code_of(c->store, p->member) == p->code)
		chain_link(c->store, p->place, 0);
	else
		place_remove(c, p->place);
}

/* Places that no member has taken go, and marks; `undo`: with the new members. */
static void
settle(struct store_call *c, struct addition *a, bool undo)
{
	struct pair p;
	for (struct store_words words = a->pairs; words.left > 0;) {
		pair_next(c, a, &words, &p);
		p.place = place_find(c, a, &p);
		pair_settle(c, &p, undo);
	}
	for (struct store_words words = a->pairs; undo && words.left > 0;) {
		pair_next(c, a, &words, &p);
		if (p.member == 0 || !is_marked(c, p.member))
			continue;
		element_remove(c, p.member);
		collection_count_add(c, &a->l, -1);
	}
}

/* ---- what always succeeds ---------------------------------------------- */

static void
pair_apply(struct store_call *c, struct addition *a, const struct pair *p)
{
	if (p->member != 0 && is_marked(c, p->member)) {
		chain_link(c->store, p->member, 0);
		a->added++;
		return;
	}
	uint64_t before = p->member == 0 ? 0 : zset_code_of(c->store, p->member);
	if (p->member == 0 || (a->options & OPTION_NX) ||
	    ((a->options & OPTION_GT) && p->code <= before) ||
	    ((a->options & OPTION_LT) && p->code >= before)) {
		a->refused++;
		return;
	}
	if (p->code == before)
		return;
	uint64_t bytes = __builtin_bswap64(p->code);
	kv_record_write(&c->store->heap, p->member, 0, (const uint8_t *)&bytes, sizeof(bytes));
	a->updated++;
	/* The former place, unless a word asks for it: then it is settled in the end. */
	struct element_key key;
	zset_key(a->l.side, before, &p->name, &key);
	uint32_t place = kv_tree_find(&c->store->scores, &key.key);
	if (place != 0 && !is_marked(c, place))
		place_remove(c, place);
}

/* `last` is as pair_insert() left it. If it is the only pair, it need not be looked up again. */
static void
pairs_apply(struct store_call *c, struct addition *a, const struct pair *last)
{
	struct pair p;
	if (a->pairs.left == 2) {
		pair_apply(c, a, last);
		pair_settle(c, last, false);
		c->work -= 2; /* the rules charge for every pass */
		return;
	}
	for (struct store_words words = a->pairs; words.left > 0;) {
		pair_next(c, a, &words, &p);
		pair_apply(c, a, &p);
	}
	settle(c, a, false);
}

/* False, with an error as the answer: no space, and nothing has changed. */
static bool
addition_run(struct store_call *c, struct addition *a)
{
	struct pair p;
	bool space = collection_create(c, &a->l);
	for (struct store_words words = a->pairs; space && words.left > 0;) {
		pair_next(c, a, &words, &p);
		space = pair_insert(c, a, &p);
	}
	if (!space && a->l.side != 0)
		settle(c, a, true);
	if (space)
		pairs_apply(c, a, &p);
	if (store_notifies(c) && a->added + a->updated > 0)
		store_notify(c, a->options & OPTION_INCR ? "z zincr" : "z zadd", &a->l.place);
	if (!space || a->added + a->updated > 0)
		collection_end(c, &a->l);
	if (!space)
		store_space_error(c);
	return space;
}

/* ---- words ------------------------------------------------------------- */

static void
options_read(struct addition *a)
{
	static const char *const known[OPTIONS] = {"NX", "XX", "GT", "LT", "CH", "INCR"};
	while (a->pairs.left > 0) {
		struct store_words next = a->pairs;
		struct command_argument word = store_word(&next);
		uint32_t i = 0;
		while (i < OPTIONS && !store_is(&word, known[i]))
			i++;
		if (i == OPTIONS)
			return;
		a->options |= 1u << i;
		a->pairs = next;
	}
}

/* NULL, or what is wrong. */
static const char *
options_error(const struct addition *a)
{
	uint32_t o = a->options;
	uint32_t exclusive = o & (OPTION_NX | OPTION_GT | OPTION_LT);
	if (a->pairs.left % 2 != 0 || a->pairs.left == 0)
		return "-ERR syntax error\r\n";
	if ((o & OPTION_NX) && (o & OPTION_XX))
		return "-ERR XX and NX options at the same time are not compatible\r\n";
	if ((exclusive & (exclusive - 1)) != 0)
		return "-ERR GT, LT, and/or NX options at the same time are not compatible\r\n";
	if ((o & OPTION_INCR) && a->pairs.left > 2)
		return "-ERR INCR option supports a single increment-element pair\r\n";
	return NULL;
}

static bool
pairs_fit(struct store_call *c, struct store_words words)
{
	double score;
	while (words.left > 0) {
		struct command_argument word = store_word(&words);
		struct command_argument name = store_word(&words);
		if (!zset_score_of(c, &word, &score) || !collection_name_fits(c, &name))
			return false;
	}
	return true;
}

/* What the score is with the increment. False, with an error as the answer: no number. */
static bool
sum_make(struct store_call *c, struct addition *a)
{
	struct store_words words = a->pairs;
	struct command_argument step = store_word(&words);
	struct command_argument name = store_word(&words);
	struct element_key key;
	double score;
	bool valid = zset_score_of(c, &step, &score);
	check(valid);
	element_named(c, &a->l, &name, &key);
	uint32_t member = a->l.side == 0 ? 0 : element_find(c, &key);
	if (member != 0 && !(a->options & OPTION_NX))
		score += zset_score(zset_code_of(c->store, member));
	if (isnan(score)) {
		answer_text(&c->answer, "-ERR resulting score is not a number (NaN)\r\n");
		return false;
	}
	a->sum = zset_code(score);
	return true;
}

/* ZADD and ZINCRBY. */
void
store_zadd(struct store_call *c)
{
	struct addition a = {.pairs = store_words_from(c, 1)};
	if (c->id == COMMAND_ZINCRBY)
		a.options = OPTION_INCR;
	else
		options_read(&a);
	const char *error = options_error(&a);
	if (error != NULL) {
		answer_text(&c->answer, error);
		return;
	}
	if (!pairs_fit(c, a.pairs) || !collection_claim(c, &c->arguments[0], KV_ZSET, &a.l))
		return;
	bool increments = (a.options & OPTION_INCR) != 0;
	bool nothing = a.l.side == 0 && (a.options & OPTION_XX);
	if ((increments && !sum_make(c, &a)) || (!nothing && !addition_run(c, &a)))
		return;
	if (!increments)
		answer_integer(&c->answer, a.added + (a.options & OPTION_CH ? a.updated : 0));
	else if (nothing || a.refused > 0)
		answer_null(&c->answer);
	else
		zset_score_answer(c, a.sum);
}
