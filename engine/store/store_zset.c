/* SPDX-License-Identifier: Apache-2.0 */
/* Members of sorted sets, and commands on single ones. The executor's core. */
#include "engine/store/store_zset.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "engine/store/numeral.h"
#include "engine/store/store_commands.h"
#include "engine/store/store_parts.h"

enum { SCORE_TEXT_SIZE = 32 };

uint64_t
zset_code_of(const struct kv_store *store, uint32_t member)
{
	uint64_t code;
	kv_record_read(&store->heap, member, (uint8_t *)&code);
	return __builtin_bswap64(code);
}

void
zset_key(uint32_t side, uint64_t code, const struct command_argument *name, struct element_key *key)
{
	uint32_t size = name->size <= COMMAND_KEY_SIZE_MAX ? name->size : COMMAND_KEY_SIZE_MAX + 1;
	side = __builtin_bswap32(side);
	code = __builtin_bswap64(code);
	memcpy(key->bytes, &side, sizeof(side));
	memcpy(key->bytes + ZSET_CODE_OFFSET, &code, sizeof(code));
	if (size > 0)
		memcpy(key->bytes + ZSET_NAME_OFFSET, name->bytes, size);
	key->key = kv_key(key->bytes, ZSET_NAME_OFFSET + size);
}

uint32_t
zset_score_insert(
    struct kv_store *store, uint32_t side, uint64_t code, const struct command_argument *name)
{
	struct element_key key;
	zset_key(side, code, name, &key);
	uint32_t record = kv_record_create(&store->heap, &key.key, 0);
	if (record == 0 || kv_tree_insert(&store->scores, record))
		return record;
	kv_record_free(&store->heap, record);
	return 0;
}

bool
zset_order(struct kv_store *store, uint32_t side)
{
	uint32_t count = kv_side_at(&store->heap, side)->count;
	uint32_t number = __builtin_bswap32(side);
	struct kv_key first = kv_key((const uint8_t *)&number, sizeof(number));
	struct kv_cursor cursor = kv_tree_seek(&store->elements, &first);
	for (; count > 0; count--) {
		uint32_t member = kv_tree_next(&store->elements, &cursor);
		struct element_key buffer;
		struct command_argument name =
		    store_name_of(store, member, ELEMENT_NAME_OFFSET, &buffer);
		if (zset_score_insert(store, side, zset_code_of(store, member), &name) == 0)
			return false;
	}
	return true;
}

void
zset_score_remove(struct store_call *c, uint32_t member)
{
	struct kv_store *store = c->store;
	struct element_key buffer;
	struct command_argument name = element_name(c, member, &buffer);
	struct element_key key;
	uint32_t side;
	memcpy(&side, kv_record_at(&store->heap, member)->key, sizeof(side));
	zset_key(__builtin_bswap32(side), zset_code_of(store, member), &name, &key);
	uint32_t record = kv_tree_find(&store->scores, &key.key);
	check(record != 0);
	kv_tree_remove(&store->scores, &key.key);
	kv_record_free(&store->heap, record);
	c->work -= STORE_WORK_WRITE;
}

/* ---- numbers ----------------------------------------------------------- */

/* Up to 15 digits, which a double holds exactly: most scores. */
static bool
digits_read(const struct command_argument *argument, double *score)
{
	int64_t number = 0;
	if (argument->size == 0 || argument->size > 15)
		return false;
	for (uint32_t i = 0; i < argument->size; i++) {
		if (argument->bytes[i] < '0' || argument->bytes[i] > '9')
			return false;
		number = 10 * number + (argument->bytes[i] - '0');
	}
	*score = (double)number;
	return true;
}

bool
zset_score_read(const struct store_call *c, const struct command_argument *argument, double *score)
{
	char text[512];
	char *end = text;
	if (digits_read(argument, score))
		return true;
	if (argument->size > 0 && argument->size < sizeof(text) && !isspace(argument->bytes[0])) {
		memcpy(text, argument->bytes, argument->size);
		text[argument->size] = '\0';
		errno = 0;
		*score = numeral_double(c->version, text, &end);
	}
	return end != text && (uint32_t)(end - text) == argument->size && !isnan(*score) &&
	       (errno != ERANGE || (!isinf(*score) && *score != 0));
}

bool
zset_score_of(struct store_call *c, const struct command_argument *argument, double *score)
{
	if (zset_score_read(c, argument, score))
		return true;
	answer_text(&c->answer, "-ERR value is not a valid float\r\n");
	return false;
}

/* The shortest text that is read as this number. Returns its size. */
static uint32_t
score_print(struct store_call *c, double score, char text[SCORE_TEXT_SIZE])
{
	int size = 0;
	bool whole = score == rint(score) && fabs(score) < 1e17;
	/* Each try takes half a microsecond, and more with a large exponent. */
	int work = isfinite(score) && score != 0 ? 1 + abs(ilogb(score)) / 256 : 1;
	for (int digits = whole ? 17 : 15; digits <= 17; digits++) {
		c->work -= c->version >= COMMANDS_V3 ? work : 0;
		size = snprintf(text, SCORE_TEXT_SIZE, "%.*g", digits, score);
		if (numeral_double(c->version, text, NULL) == score)
			break;
	}
	return (uint32_t)size;
}

/* A script's budget, or that of a large answer's reads. Whoever keeps it names it in an error. */
static bool
budget_is_spent(const struct store_call *c)
{
	if (c->scripted)
		return c->work < -STORE_WORK_MAX;
	return c->parts != NULL && parts_command_reads(c->id) && c->work <= 0;
}

void
zset_score_answer(struct store_call *c, uint64_t code)
{
	char text[SCORE_TEXT_SIZE];
	double score = zset_score(code);
	/* Most scores are whole, and printing a double is slow. */
	if (fabs(score) < 1e15 && score == rint(score)) {
		answer_number(&c->answer, ',', (int64_t)score);
		return;
	}
	/* The size of an answer is no bound: 64 MiB of extreme scores take many seconds. */
	c->answer.full |= budget_is_spent(c);
	if (c->answer.full)
		return;
	(void)score_print(c, score, text);
	answer_text(&c->answer, ",");
	answer_text(&c->answer, text);
	answer_text(&c->answer, "\r\n");
}

/* ---- commands ---------------------------------------------------------- */

static void
member_score_answer(struct store_call *c, uint32_t member)
{
	if (member == 0)
		answer_null(&c->answer);
	else
		zset_score_answer(c, zset_code_of(c->store, member));
}

/* ZSCORE, and ZMSCORE, which answers a list. */
void
store_zscore(struct store_call *c)
{
	struct collection l;
	struct element_key key;
	if (!collection_find(c, KV_ZSET, &l))
		return;
	struct store_words words = store_words_from(c, 1);
	if (c->id == COMMAND_ZMSCORE)
		answer_number(&c->answer, '*', words.left);
	while (words.left > 0) {
		struct command_argument name = store_word(&words);
		element_named(c, &l, &name, &key);
		member_score_answer(c, l.side == 0 ? 0 : element_find(c, &key));
		c->work--;
	}
}

void
store_zcard(struct store_call *c)
{
	collection_count_answer(c, KV_ZSET);
}

void
store_zrem(struct store_call *c)
{
	collection_remove(c, KV_ZSET);
}

/* A scan's scores are strings. */
static void
scanned_answer(struct store_call *c, uint32_t member)
{
	char text[SCORE_TEXT_SIZE];
	uint32_t size = score_print(c, zset_score(zset_code_of(c->store, member)), text);
	element_name_answer(c, member);
	answer_bulk(&c->answer, (const uint8_t *)text, size);
}

void
store_zscan(struct store_call *c)
{
	element_scan(c, KV_ZSET, &(const struct element_kind){scanned_answer, 2});
}

static void
pair_answer(struct store_call *c, uint32_t member)
{
	element_name_answer(c, member);
	member_score_answer(c, member);
}

void
store_zrandmember(struct store_call *c)
{
	element_random(c, &(const struct element_random){KV_ZSET, "WITHSCORES", pair_answer});
}

void
zset_pop(struct store_call *c, struct collection *l, uint32_t count, bool least)
{
	struct zset_range range = zset_ends(c, l, count, !least);
	zset_range_answer(c, &range, true);
	if (c->answer.full)
		return;
	if (count > 0)
		store_notify(c, least ? "z zpopmin" : "z zpopmax", &l->place);
	zset_range_remove(c, l, &range);
}

/* ZPOPMIN and ZPOPMAX. */
void
store_zpop(struct store_call *c)
{
	struct collection l;
	int64_t count = 1;
	bool least = c->id == COMMAND_ZPOPMIN;
	if (c->count > 2) {
		store_syntax_error(c);
		return;
	}
	if ((c->count == 2 && !store_count_of(c, &c->arguments[1], &count)) ||
	    !collection_claim(c, &c->arguments[0], KV_ZSET, &l))
		return;
	uint32_t there = collection_count(c, &l);
	uint32_t popped = count < there ? (uint32_t)count : there;
	/* One alone is no list of pairs, but the pair. */
	if (c->count == 2 || popped == 0)
		answer_number(&c->answer, '*', popped);
	if (popped > 0)
		zset_pop(c, &l, popped, least);
}
