/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Ranges of sorted sets, by place, score or name: each becomes a range of ranks, so counting
 * and passing over take no time. The executor's core.
 */
#include <math.h>
#include <stdlib.h>

#include "engine/store/numeral.h"
#include "engine/store/store_commands.h"
#include "engine/store/store_zset.h"

enum range_kind { BY_RANK, BY_SCORE, BY_NAME };

/* ---- ranks ------------------------------------------------------------- */

/* Members before the first one of the set. */
static uint64_t
rank_begin(const struct store_call *c, const struct collection *l)
{
	uint32_t number = __builtin_bswap32(l->side);
	struct kv_key key = kv_key((const uint8_t *)&number, sizeof(number));
	return kv_tree_rank(&c->store->scores, &key);
}

struct zset_range
zset_ends(const struct store_call *c, const struct collection *l, uint32_t count, bool reverse)
{
	uint32_t there = collection_count(c, l);
	uint64_t first = rank_begin(c, l);
	return (struct zset_range){
	    .rank = reverse ? first + there - 1 : first,
	    .count = count < there ? count : there,
	    .reverse = reverse,
	};
}

struct zset_walk
zset_walk_begin(const struct store_call *c, const struct zset_range *range)
{
	return (struct zset_walk){
	    kv_tree_at(&c->store->scores, range->rank), range->rank, range->reverse};
}

uint32_t
zset_walk_next(const struct store_call *c, struct zset_walk *walk)
{
	const struct kv_tree *tree = &c->store->scores;
	struct kv_cursor at = walk->cursor;
	uint32_t record = kv_tree_next(tree, walk->reverse ? &at : &walk->cursor);
	check(record != 0);
	if (!walk->reverse)
		return record;
	if (walk->cursor.index > 0)
		walk->cursor.index--;
	else if (walk->rank > 0)
		walk->cursor = kv_tree_at(tree, walk->rank - 1);
	walk->rank--;
	return record;
}

void
zset_range_answer(struct store_call *c, const struct zset_range *range, bool scores)
{
	struct zset_walk walk = zset_walk_begin(c, range);
	for (uint32_t i = 0; i < range->count && !c->answer.full; i++) {
		uint32_t record = zset_walk_next(c, &walk);
		struct element_key buffer;
		struct command_argument name = zset_name_at(c->store, record, &buffer);
		if (scores)
			answer_number(&c->answer, '*', 2);
		answer_bulk(&c->answer, name.bytes, name.size);
		if (scores)
			zset_score_answer(c, zset_code_at(c->store, record));
		c->work -= 1 + store_name_work(name.size);
	}
}

/* The first and the last of a range, by score. */
struct range_ends {
	const struct store_call *c;
	uint32_t side;
	uint32_t records[2];
	uint64_t codes[2];
};

static bool
is_between(const void *context, uint32_t member)
{
	const struct range_ends *ends = context;
	const struct kv_store *store = ends->c->store;
	uint64_t code = zset_code_of(store, member);
	if (code != ends->codes[0] && code != ends->codes[1])
		return code > ends->codes[0] && code < ends->codes[1];
	struct element_key buffer;
	struct element_key key;
	struct command_argument name = element_name(ends->c, member, &buffer);
	struct kv_key first = kv_record_key(&store->heap, ends->records[0]);
	struct kv_key last = kv_record_key(&store->heap, ends->records[1]);
	zset_key(ends->side, code, &name, &key);
	return kv_key_compare_split(&store->heap, &key.key, &first) >= 0 &&
	       kv_key_compare_split(&store->heap, &key.key, &last) <= 0;
}

/* Members lie by the hash of their names, so all of them are looked at. */
static void
range_sweep(struct store_call *c, const struct collection *l, uint64_t rank, uint32_t count)
{
	struct kv_store *store = c->store;
	struct range_ends ends = {.c = c, .side = l->side};
	for (uint32_t i = 0; i < 2; i++) {
		struct kv_cursor cursor =
		    kv_tree_at(&store->scores, i == 0 ? rank : rank + count - 1);
		ends.records[i] = kv_tree_next(&store->scores, &cursor);
		ends.codes[i] = zset_code_at(store, ends.records[i]);
	}
	elements_sweep(c, &store->elements,
	    &(struct kv_sweep){kv_store_element(&store->elements, l->side), collection_count(c, l),
		is_between, &ends});
	elements_sweep(
	    c, &store->scores, &(struct kv_sweep){.first = ends.records[0], .count = count});
}

void
zset_range_remove(struct store_call *c, struct collection *l, const struct zset_range *range)
{
	uint64_t first = range->reverse ? range->rank + 1 - range->count : range->rank;
	uint32_t all = collection_count(c, l);
	bool sweeps =
	    c->version >= COMMANDS_V3 && range->count > 1 && all <= STORE_SWEPT_MAX &&
	    (range->count > STORE_ELEMENTS_MAX || all / STORE_SWEPT_PER_UNIT < range->count);
	if (sweeps)
		range_sweep(c, l, first, range->count);
	for (uint32_t i = 0; !sweeps && i < range->count; i++) {
		struct kv_cursor cursor = kv_tree_at(&c->store->scores, first);
		uint32_t record = kv_tree_next(&c->store->scores, &cursor);
		struct element_key buffer;
		struct command_argument name = zset_name_at(c->store, record, &buffer);
		struct element_key key;
		element_named(c, l, &name, &key);
		uint32_t member = element_find(c, &key);
		zset_score_remove(c, member);
		element_remove(c, member);
	}
	collection_count_add(c, l, -(int32_t)range->count);
	if (range->count > 0)
		collection_end(c, l);
}

/* ---- bounds ------------------------------------------------------------ */

/* One side of a range: members below it are counted, or below what follows it. */
struct bound {
	uint64_t code;
	struct command_argument name; /* BY_NAME */
	bool inclusive;
	int8_t end; /* BY_NAME: -1 before all, 1 behind all */
};

static bool
score_bound(const struct store_call *c, const struct command_argument *word, struct bound *bound)
{
	char text[512];
	char *end;
	uint32_t skipped = word->size > 0 && word->bytes[0] == '(' ? 1 : 0;
	uint32_t size = word->size - skipped;
	if (size >= sizeof(text))
		return false;
	memcpy(text, word->bytes + skipped, size);
	text[size] = '\0';
	double score = numeral_double(c->version, text, &end);
	*bound = (struct bound){.code = zset_code(score), .inclusive = skipped == 0};
	return *end == '\0' && !isnan(score);
}

static bool
name_bound(const struct command_argument *word, struct bound *bound)
{
	*bound = (struct bound){0};
	if (word->size == 0)
		return false;
	uint8_t first = word->bytes[0];
	bound->end = first == '-' ? -1 : first == '+' ? 1 : 0;
	bound->name = (struct command_argument){word->bytes + 1, word->size - 1};
	bound->inclusive = first == '[';
	return bound->end != 0 ? word->size == 1 : first == '[' || first == '(';
}

/* Reads both, the lower one first. False, with an error as the answer: they are none. */
static bool
bounds_read(struct store_call *c, enum range_kind kind, const struct command_argument *words,
    struct bound *bounds)
{
	if (kind == BY_SCORE) {
		if (score_bound(c, &words[0], &bounds[0]) && score_bound(c, &words[1], &bounds[1]))
			return true;
		answer_text(&c->answer, "-ERR min or max is not a float\r\n");
		return false;
	}
	if (name_bound(&words[0], &bounds[0]) && name_bound(&words[1], &bounds[1]))
		return true;
	answer_text(&c->answer, "-ERR min or max not valid string range item\r\n");
	return false;
}

/* Members of the tree before the bound, or up to it where `through`. */
static uint64_t
score_rank(const struct store_call *c, const struct collection *l, uint64_t code, bool through)
{
	static const struct command_argument nothing = {(const uint8_t *)"", 0};
	struct element_key key;
	zset_key(l->side, code + (through ? 1 : 0), &nothing, &key);
	return kv_tree_rank(&c->store->scores, &key.key);
}

static uint32_t
record_at(const struct store_call *c, uint64_t rank)
{
	struct kv_cursor cursor = kv_tree_at(&c->store->scores, rank);
	return kv_tree_next(&c->store->scores, &cursor);
}

/* A binary search by name alone, which is exact whenever names ascend with their scores. */
static uint64_t
name_search(
    struct store_call *c, const struct collection *l, const struct bound *bound, bool through)
{
	struct kv_key wanted = kv_key(bound->name.bytes, bound->name.size);
	uint64_t low = rank_begin(c, l);
	uint64_t high = low + collection_count(c, l);
	while (low < high) {
		uint64_t middle = low + (high - low) / 2;
		struct element_key buffer;
		struct command_argument name =
		    zset_name_at(c->store, record_at(c, middle), &buffer);
		struct kv_key key = kv_key(name.bytes, name.size);
		int order = kv_key_compare(&key, &wanted);
		c->work -= store_name_work(name.size);
		if (order < 0 || (order == 0 && through))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* As score_rank(), by name. One descent of the tree suffices where all scores are equal. */
static uint64_t
name_rank(struct store_call *c, const struct collection *l, const struct bound *bound, bool through)
{
	uint64_t begin = rank_begin(c, l);
	if (bound->end != 0)
		return bound->end < 0 ? begin : begin + collection_count(c, l);
	uint64_t code = zset_code_at(c->store, record_at(c, begin));
	uint32_t last = record_at(c, begin + collection_count(c, l) - 1);
	if (c->version != COMMANDS_V0 && zset_code_at(c->store, last) != code)
		return name_search(c, l, bound, through);
	struct element_key key;
	zset_key(l->side, code, &bound->name, &key);
	if (through) { /* with a zero behind it comes the next name that can be */
		key.bytes[key.key.size] = 0;
		key.key = kv_key(key.bytes, key.key.size + 1);
	}
	return kv_tree_rank(&c->store->scores, &key.key);
}

/* The set is there. */
static struct zset_range
bounds_range(struct store_call *c, const struct collection *l, enum range_kind kind,
    const struct bound *bounds)
{
	uint64_t ranks[2];
	for (uint32_t i = 0; i < 2; i++) {
		bool through = bounds[i].inclusive == (i == 1);
		ranks[i] = kind == BY_SCORE ? score_rank(c, l, bounds[i].code, through)
					    : name_rank(c, l, &bounds[i], through);
	}
	return (struct zset_range){
	    .rank = ranks[0],
	    .count = ranks[1] > ranks[0] ? (uint32_t)(ranks[1] - ranks[0]) : 0,
	};
}

/* Places as users count them, negative ones from the end. */
static struct zset_range
places_range(
    const struct store_call *c, const struct collection *l, const int64_t *places, bool reverse)
{
	struct zset_range range = zset_ends(c, l, UINT32_MAX, reverse);
	struct store_span span = store_span_of(places[0], places[1], range.count);
	range.rank = reverse ? range.rank - span.first : range.rank + span.first;
	range.count = span.count;
	return range;
}

/* ---- ZCOUNT, ZREMRANGEBY... -------------------------------------------- */

/* ZCOUNT and ZLEXCOUNT. */
void
store_zcount(struct store_call *c)
{
	enum range_kind kind = c->id == COMMAND_ZCOUNT ? BY_SCORE : BY_NAME;
	struct bound bounds[2];
	struct collection l;
	if (!bounds_read(c, kind, &c->arguments[1], bounds) || !collection_find(c, KV_ZSET, &l))
		return;
	answer_integer(&c->answer, l.side == 0 ? 0 : bounds_range(c, &l, kind, bounds).count);
}

/* ZREMRANGEBYRANK, ZREMRANGEBYSCORE, ZREMRANGEBYLEX. */
void
store_zremrange(struct store_call *c)
{
	enum range_kind kind = c->id == COMMAND_ZREMRANGEBYRANK	   ? BY_RANK
			       : c->id == COMMAND_ZREMRANGEBYSCORE ? BY_SCORE
								   : BY_NAME;
	struct zset_range range = {0};
	struct bound bounds[2];
	struct collection l;
	int64_t places[2];
	if (kind == BY_RANK ? !store_integer_of(c, &c->arguments[1], &places[0]) ||
				  !store_integer_of(c, &c->arguments[2], &places[1])
			    : !bounds_read(c, kind, &c->arguments[1], bounds))
		return;
	if (!collection_claim(c, &c->arguments[0], KV_ZSET, &l))
		return;
	if (l.side != 0)
		range = kind == BY_RANK ? places_range(c, &l, places, false)
					: bounds_range(c, &l, kind, bounds);
	if (range.count > 0 && range.count == collection_count(c, &l)) {
		collection_clear(c, &l);
	} else if (!elements_fit(c, range.count, "remove") ||
		   (range.count > STORE_ELEMENTS_MAX &&
		       !elements_fit(c, collection_count(c, &l), "search"))) {
		return;
	} else if (range.count > 0) {
		zset_range_remove(c, &l, &range);
	}
	answer_integer(&c->answer, range.count);
}

/* ZRANK and ZREVRANK. */
void
store_zrank(struct store_call *c)
{
	struct collection l;
	struct element_key key;
	if (!collection_find(c, KV_ZSET, &l))
		return;
	element_named(c, &l, &c->arguments[1], &key);
	uint32_t member = l.side == 0 ? 0 : element_find(c, &key);
	if (member == 0) {
		answer_null(&c->answer);
		return;
	}
	zset_key(l.side, zset_code_of(c->store, member), &c->arguments[1], &key);
	uint64_t rank = kv_tree_rank(&c->store->scores, &key.key) - rank_begin(c, &l);
	answer_integer(&c->answer,
	    (int64_t)(c->id == COMMAND_ZRANK ? rank : collection_count(c, &l) - 1 - rank));
}

/* ---- ZRANGE and its relatives ------------------------------------------ */

struct query {
	enum range_kind kind;
	bool reverse;
	bool scores;
	bool plain; /* ZRANGE and ZRANGESTORE: options say the rest */
	bool stores;
	int64_t offset;
	int64_t limit; /* below 0: none */
	int64_t places[2];
	struct bound bounds[2];
};

static struct query
query_of(enum command_id id)
{
	struct query q = {.limit = -1};
	q.stores = id == COMMAND_ZRANGESTORE;
	q.plain = q.stores || id == COMMAND_ZRANGE;
	q.reverse = id == COMMAND_ZREVRANGE || id == COMMAND_ZREVRANGEBYSCORE ||
		    id == COMMAND_ZREVRANGEBYLEX;
	if (id == COMMAND_ZRANGEBYSCORE || id == COMMAND_ZREVRANGEBYSCORE)
		q.kind = BY_SCORE;
	if (id == COMMAND_ZRANGEBYLEX || id == COMMAND_ZREVRANGEBYLEX)
		q.kind = BY_NAME;
	return q;
}

static bool
option_read(struct store_call *c, struct query *q, struct store_words *words)
{
	struct command_argument word = store_word(words);
	if (!q->stores && store_is(&word, "WITHSCORES")) {
		q->scores = true;
	} else if (store_is(&word, "LIMIT") && words->left >= 2) {
		struct command_argument offset = store_word(words);
		struct command_argument limit = store_word(words);
		return store_integer_of(c, &offset, &q->offset) &&
		       store_integer_of(c, &limit, &q->limit);
	} else if (q->plain && !q->reverse && store_is(&word, "REV")) {
		q->reverse = true;
	} else if (q->plain && q->kind == BY_RANK && store_is(&word, "BYLEX")) {
		q->kind = BY_NAME;
	} else if (q->plain && q->kind == BY_RANK && store_is(&word, "BYSCORE")) {
		q->kind = BY_SCORE;
	} else {
		store_syntax_error(c);
		return false;
	}
	return true;
}

/* The bounds, and the options behind them. False, with an error as the answer. */
static bool
query_read(struct store_call *c, struct store_words words, struct query *q)
{
	struct command_argument bounds[2] = {store_word(&words), store_word(&words)};
	while (words.left > 0) {
		if (!option_read(c, q, &words))
			return false;
	}
	if (q->kind == BY_RANK && q->limit != -1) {
		answer_text(&c->answer, "-ERR syntax error, LIMIT is only supported in combination "
					"with either BYSCORE or BYLEX\r\n");
		return false;
	}
	if (q->kind == BY_NAME && q->scores) {
		answer_text(&c->answer, "-ERR syntax error, WITHSCORES not supported in "
					"combination with BYLEX\r\n");
		return false;
	}
	if (q->kind == BY_RANK)
		return store_integer_of(c, &bounds[0], &q->places[0]) &&
		       store_integer_of(c, &bounds[1], &q->places[1]);
	if (q->reverse) {
		struct command_argument first = bounds[0];
		bounds[0] = bounds[1];
		bounds[1] = first;
	}
	return bounds_read(c, q->kind, bounds, q->bounds);
}

static struct zset_range
query_range(struct store_call *c, const struct collection *l, const struct query *q)
{
	if (l->side == 0)
		return (struct zset_range){0};
	if (q->kind == BY_RANK)
		return places_range(c, l, q->places, q->reverse);
	struct zset_range range = bounds_range(c, l, q->kind, q->bounds);
	if (q->offset < 0 || q->offset >= range.count)
		return (struct zset_range){0};
	range.reverse = q->reverse;
	range.rank = q->reverse ? range.rank + range.count - 1 - (uint64_t)q->offset
				: range.rank + (uint64_t)q->offset;
	range.count -= (uint32_t)q->offset;
	if (q->limit >= 0 && q->limit < range.count)
		range.count = (uint32_t)q->limit;
	return range;
}

void
store_zrange(struct store_call *c)
{
	struct query q = query_of(c->id);
	struct collection l;
	if (!query_read(c, store_words_from(c, 1), &q) || !collection_find(c, KV_ZSET, &l))
		return;
	struct zset_range range = query_range(c, &l, &q);
	answer_number(&c->answer, '*', range.count);
	if (range.count > 0)
		zset_range_answer(c, &range, q.scores);
}

/* The members for another set, on their way. False: no space. */
static bool
range_copy(struct store_call *c, const struct zset_range *range, const struct collection *to,
    struct store_chain *elements)
{
	struct zset_walk walk = zset_walk_begin(c, range);
	for (uint32_t i = 0; i < range->count; i++) {
		uint32_t record = zset_walk_next(c, &walk);
		struct element_key buffer;
		struct command_argument name = zset_name_at(c->store, record, &buffer);
		struct command_argument code = {
		    kv_record_at(&c->store->heap, record)->key + ZSET_CODE_OFFSET, 8};
		struct element_key key;
		element_named(c, to, &name, &key);
		/* A long name is hashed, copied again, and compared with others for its rank. */
		c->work -= 4 * (int64_t)store_name_work(name.size);
		if (!elements_add(c, &key, &code, elements))
			return false;
	}
	return true;
}

void
store_zrangestore(struct store_call *c)
{
	struct query q = query_of(c->id);
	struct store_chain elements = {0};
	struct collection from;
	struct collection to;
	if (!query_read(c, store_words_from(c, 2), &q) ||
	    !collection_claim(c, &c->arguments[1], KV_ZSET, &from))
		return;
	struct zset_range range = query_range(c, &from, &q);
	if (range.count > STORE_ELEMENTS_MAX) {
		store_limit_error(c, "-ERR more than 100000 elements to copy\r\n");
		return;
	}
	if (!collection_begin(c, KV_ZSET, &to) ||
	    (range.count > 0 && !range_copy(c, &range, &to, &elements))) {
		if (to.side != 0)
			kv_store_side_drop(c->store, to.side);
		store_space_error(c);
		return;
	}
	collection_store(c, &to, &elements);
}
