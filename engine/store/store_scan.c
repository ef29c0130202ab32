/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Commands that look at all keys. SCAN goes through the index, chain by chain: a key stays
 * in its place in their order whatever happens, so a cursor is a chain's number, needs no
 * memory, and whatever is there from the first call to the last is returned. KEYS goes
 * through the tree, and there only through what begins as the pattern does.
 */
#include <stdckdint.h>
#include <stdio.h>

#include "engine/store/store_collection.h"
#include "engine/store/store_commands.h"
#include "engine/store/store_parts.h"

enum {
	SCAN_COUNT = 10,
	SCAN_HEAD_SIZE = 48,	     /* two elements, a cursor of 20 digits, the keys' number */
	CHAINS_PER_UNIT = 16,	     /* of work, where they are empty */
	OVERFLOW_KEYS_MAX = 1 << 14, /* in one answer; a power of four */
	FOREIGN_PER_KEY = 16,	     /* keys of other databases that count as one towards COUNT */
	CHAINS_VISITED_MAX = 1 << 17,
	SMALL_KEYS_MAX = 1000, /* of a database that SCAN returns at once, beside large ones */
};

/* One option and its value. False: it is none, or the value is wrong, and the error is said. */
static bool
option_read(struct store_call *c, const struct command_argument *word,
    const struct command_argument *value, struct store_scan *scan)
{
	int64_t count;
	if (store_is(word, "COUNT")) {
		if (!store_integer_of(c, value, &count))
			return false;
		scan->count = count < STORE_SCAN_COUNT_MAX ? count : STORE_SCAN_COUNT_MAX;
		if (count >= 1)
			return true;
	} else if (store_is(word, "MATCH")) {
		scan->pattern = *value;
		return store_pattern_fits(c, value);
	} else if (store_is(word, "TYPE") && c->id == COMMAND_SCAN) {
		scan->type = *value;
		return true;
	}
	store_syntax_error(c);
	return false;
}

bool
store_scan_options(struct store_call *c, uint32_t first, struct store_scan *scan)
{
	struct store_words words = store_words_from(c, first);
	struct command_argument option;
	struct command_argument value;
	while (words.left > 0) {
		if (!store_option(c, &words, &option, &value) ||
		    !option_read(c, &option, &value, scan))
			return false;
	}
	return true;
}

static bool
is_all(const struct command_argument *pattern)
{
	return pattern->bytes == NULL || (pattern->size == 1 && pattern->bytes[0] == '*');
}

bool
store_scan_wants(
    struct store_call *c, const struct store_scan *scan, const struct command_argument *name)
{
	return is_all(&scan->pattern) || store_match(c, &scan->pattern, name->bytes, name->size);
}

/* Adds the record's key, if it is wanted. */
static void
key_add(struct store_call *c, struct store_scan *scan, uint32_t record)
{
	const struct kv_store *store = c->store;
	struct element_key buffer;
	struct command_argument name = store_name_of(store, record, 0, &buffer);
	struct kv_place place = {.record = record};
	c->work -= 1 + store_name_work(name.size);
	if (kv_store_is_expired(store, record) || !store_scan_wants(c, scan, &name) ||
	    (scan->type.bytes != NULL &&
		!store_is(&scan->type, store_type_name(kv_store_type(store, &place)))))
		return;
	answer_bulk(&c->answer, name.bytes, name.size);
	scan->found++;
}

/* As key_add(), for a record of any database. Returns what it counts, in foreign keys. */
static uint32_t
chained_add(struct store_call *c, struct store_scan *scan, uint32_t record)
{
	if (!kv_store_owns(c->store, record)) {
		c->work -= 1 + store_name_work(kv_record_key(&c->store->heap, record).size);
		return 1;
	}
	key_add(c, scan, record);
	return FOREIGN_PER_KEY;
}

/* All keys at once, in order: there are few. False: that is too much work. */
static bool
all_add(struct store_call *c, struct store_scan *scan)
{
	struct kv_key least = kv_key(NULL, 0);
	struct kv_cursor cursor = kv_tree_seek(&c->store->keys, &least);
	uint32_t record;
	while ((record = kv_tree_next(&c->store->keys, &cursor)) != 0) {
		if (c->work <= 0 && c->version != COMMANDS_V0)
			return false;
		key_add(c, scan, record);
	}
	return true;
}

/*
 * SCAN's cursor is a pass times the number of chains, plus a chain. The last pass is made only if
 * the first has met a chain with keys that are in the tree alone.
 */
enum pass { PASS_CHAINS, PASS_CHAINS_OVERFLOWED, PASS_OVERFLOW, PASSES = 4 };

/* The bits that growth has added to a chain's number lie above the pass, so cursors outlive it. */
static uint64_t
cursor_of(const struct kv_index *index, uint64_t pass, uint64_t chain)
{
	uint64_t count = index->chains_count;
	return (chain / count * PASSES + pass) * count + chain % count;
}

static uint64_t
cursor_pass(const struct kv_index *index, uint64_t cursor)
{
	uint64_t pass = cursor / index->chains_count;
	return index->growth->header->spans != 0 ? pass % PASSES : pass;
}

static uint64_t
cursor_chain(const struct kv_index *index, uint64_t cursor)
{
	uint64_t count = index->chains_count;
	return kv_index_chain_of(index, cursor / count / PASSES * count + cursor % count);
}

/*
 * Chains from the cursor on until enough keys were seen. Returns the next cursor, 0 at the
 * end. A chain whose keys have no room is left for the next call, unless it is the first.
 */
static uint64_t
chains_add(struct store_call *c, struct store_scan *scan)
{
	const struct kv_index *index = &c->store->index;
	uint32_t records[KV_CHAIN_MAX * KV_BUCKET_RECORDS];
	int64_t seen = 0;
	uint64_t pass = cursor_pass(index, scan->cursor);
	uint64_t chain = cursor_chain(index, scan->cursor);
	for (uint64_t visited = 0; chain != KV_CHAIN_NONE;
	     visited++, chain = kv_index_chain_next(index, chain)) {
		struct store_answer before = c->answer;
		uint32_t found_before = scan->found;
		/* Without one chain, cursor 0 would say that the scan is complete. */
		bool spent = c->work <= 0 && (visited > 0 || c->version == COMMANDS_V0);
		if (seen >= scan->count * FOREIGN_PER_KEY || spent || visited >= CHAINS_VISITED_MAX)
			return cursor_of(index, pass, chain);
		if (c->version != COMMANDS_V0 && kv_index_overflow(index, chain) > 0)
			pass = PASS_CHAINS_OVERFLOWED;
		uint32_t size = kv_index_chain(index, chain, records);
		for (uint32_t i = 0; i < size; i++)
			seen += chained_add(c, scan, records[i]);
		c->work -= chain % CHAINS_PER_UNIT == 0 ? 1 : 0;
		if (c->answer.full && found_before > 0 && !c->capped) {
			c->answer = before;
			scan->found = found_before;
			return cursor_of(index, pass, chain);
		}
	}
	return pass == PASS_CHAINS ? 0 : PASS_OVERFLOW * index->chains_count;
}

/* Walks the whole tree for the keys that the chains of ranks from `first` to below `end` lack. */
static void
overflow_walk(struct store_call *c, struct store_scan *scan, uint64_t first, uint64_t end)
{
	const struct kv_store *store = c->store;
	struct kv_key least = kv_key(NULL, 0);
	struct kv_cursor cursor = kv_tree_seek(&store->keys, &least);
	uint32_t record;
	while (!c->answer.full && (record = kv_tree_next(&store->keys, &cursor)) != 0) {
		struct kv_key key = kv_record_key(&store->heap, record);
		uint64_t hash = kv_index_hash(&store->index, &key);
		uint64_t rank =
		    kv_index_chain_rank(&store->index, kv_index_chain_of(&store->index, hash));
		c->work--;
		if (rank >= first && rank < end && kv_index_lacks(&store->index, hash, record))
			key_add(c, scan, record);
	}
}

/* A walk is dear, so it serves as many chains as the answer has room for, whatever COUNT says. */
static uint64_t
overflow_add(struct store_call *c, struct store_scan *scan)
{
	const struct kv_index *index = &c->store->index;
	const struct store_answer before = c->answer;
	uint64_t first = cursor_chain(index, scan->cursor);
	for (uint64_t wanted = OVERFLOW_KEYS_MAX;; wanted /= 4) {
		uint64_t end = first;
		uint64_t count = 0;
		int64_t visited = 0;
		for (; end != KV_CHAIN_NONE && count < wanted;
		     visited++, end = kv_index_chain_next(index, end))
			count += kv_index_overflow(index, end);
		c->work -= visited / CHAINS_PER_UNIT;
		if (count > 0)
			overflow_walk(c, scan, kv_index_chain_rank(index, first),
			    kv_index_chain_rank(index, end));
		if (!c->answer.full || c->capped || wanted == 1)
			return end != KV_CHAIN_NONE ? cursor_of(index, PASS_OVERFLOW, end) : 0;
		c->answer = before;
		scan->found = 0;
	}
}

static uint64_t
pass_add(struct store_call *c, struct store_scan *scan)
{
	uint64_t pass = cursor_pass(&c->store->index, scan->cursor);
	if (pass > (c->version == COMMANDS_V0 ? PASS_CHAINS : PASS_OVERFLOW))
		return 0;
	return pass == PASS_OVERFLOW ? overflow_add(c, scan) : chains_add(c, scan);
}

/* The cursor of an earlier answer, or 0. */
static bool
cursor_read(const struct command_argument *argument, uint64_t *cursor)
{
	*cursor = 0;
	for (uint32_t i = 0; i < argument->size; i++) {
		uint32_t digit = (uint32_t)argument->bytes[i] - '0';
		if (digit > 9 || ckd_mul(cursor, *cursor, 10) || ckd_add(cursor, *cursor, digit))
			return false;
	}
	return argument->size > 0;
}

bool
store_scan_cursor(
    struct store_call *c, const struct command_argument *cursor, struct store_scan *scan)
{
	*scan = (struct store_scan){.count = SCAN_COUNT};
	if (cursor_read(cursor, &scan->cursor))
		return true;
	answer_text(&c->answer, "-ERR invalid cursor\r\n");
	return false;
}

void
store_scan_begin(struct store_call *c, struct store_scan *scan)
{
	scan->begin = answer_begin(&c->answer, SCAN_HEAD_SIZE);
}

void
store_scan_end(struct store_call *c, const struct store_scan *scan, uint64_t cursor)
{
	char digits[24];
	if (store_match_failed(c, scan->begin))
		return;
	uint8_t bytes[SCAN_HEAD_SIZE];
	struct store_answer head = {.bytes = bytes, .capacity = sizeof(bytes)};
	int size = snprintf(digits, sizeof(digits), "%llu", (unsigned long long)cursor);
	answer_text(&head, "*2\r\n");
	answer_bulk(&head, (const uint8_t *)digits, (uint32_t)size);
	answer_number(&head, '*', scan->found);
	answer_insert(&c->answer, scan->begin, SCAN_HEAD_SIZE, &head);
}

/* Would a pass over the index, which all databases share, mostly meet the keys of others? */
static bool
is_dwarfed(const struct store_call *c)
{
	uint64_t count = 0;
	if (c->version < COMMANDS_V5 || c->store->keys.header->count > SMALL_KEYS_MAX)
		return false;
	for (uint32_t db = 0; db < KV_DATABASES; db++)
		count += kv_database_view(c->store, db).keys.header->count;
	return count > (uint64_t)FOREIGN_PER_KEY * SMALL_KEYS_MAX;
}

void
store_scan(struct store_call *c)
{
	struct store_scan scan;
	uint64_t cursor = 0;
	if (!store_scan_cursor(c, &c->arguments[0], &scan) || !store_scan_options(c, 1, &scan))
		return;
	store_scan_begin(c, &scan);
	struct store_answer before = c->answer;
	bool few = scan.cursor == 0 &&
		   (c->store->keys.header->count <= (uint64_t)scan.count || is_dwarfed(c));
	if (!few || !all_add(c, &scan) || (c->answer.full && !c->capped)) {
		c->answer = before;
		scan.found = 0;
		cursor = pass_add(c, &scan);
	}
	store_scan_end(c, &scan, cursor);
}

static bool
has_prefix(const struct kv_store *store, uint32_t record, const struct kv_key *prefix)
{
	struct kv_key key = kv_record_key(&store->heap, record);
	key.size = key.size < prefix->size ? key.size : prefix->size;
	return kv_key_compare_split(&store->heap, &key, prefix) == 0;
}

static void
keys_refuse(struct store_call *c, bool large)
{
	static_assert(STORE_PARTS_KEYS_MAX == 2000000, "the error names it");
	if (c->fetches && !c->scripted && c->limit == KV_OK)
		c->answer.full = true; /* it comes again, with the limits of a large answer */
	else if (large)
		store_limit_error(c, "-ERR too many keys for KEYS (2000000, or 5000000 units of "
				     "work): use SCAN\r\n");
	else if (c->version == COMMANDS_V0)
		store_limit_error(c, "-ERR too many keys for KEYS: use SCAN\r\n");
	else
		store_limit_error(c,
		    "-ERR too many keys for KEYS (250000, or 500000 units of work): use SCAN\r\n");
}

void
store_keys(struct store_call *c)
{
	const struct kv_store *store = c->store;
	struct store_scan scan = {.pattern = c->arguments[0]};
	if (!store_pattern_fits(c, &scan.pattern))
		return;
	struct kv_key prefix = kv_key(scan.pattern.bytes, store_match_prefix(&scan.pattern));
	struct kv_cursor cursor = kv_tree_seek(&store->keys, &prefix);
	uint32_t begin = answer_begin(&c->answer, STORE_AGGREGATE_SIZE);
	bool large = c->parts != NULL && !c->scripted;
	uint32_t seen = 0;
	uint32_t record;
	while (!c->answer.full && (record = kv_tree_next(&store->keys, &cursor)) != 0) {
		if (!has_prefix(store, record, &prefix))
			break;
		if (++seen > (large ? STORE_PARTS_KEYS_MAX : STORE_KEYS_MAX) || c->work <= 0) {
			c->answer.size = begin;
			keys_refuse(c, large);
			return;
		}
		key_add(c, &scan, record);
	}
	if (!store_match_failed(c, begin))
		answer_end(&c->answer, begin, '*', scan.found);
}
