/* SPDX-License-Identifier: Apache-2.0 */
/* See store_ahead.h. The executor's core. */
#include "engine/store/store_ahead.h"

#include "engine/store/store_zset.h"

enum { LEVELS_CACHED = 2 }; /* a tree that has no more is probably in the cache */

static_assert(2 * STORE_AHEAD_COUNT <= KV_GUESSES_MAX, "an old and a new score for each");
static_assert(STORE_AHEAD_COUNT % SHA_PAGES_LANES_MAX == 0, "each lane has a target");

/* Which argument behind the key names an element, counted from 1; 0: none does. */
static const uint8_t name_positions[COMMANDS_COUNT] = {
    [COMMAND_HSET] = 1,
    [COMMAND_HMSET] = 1,
    [COMMAND_HSETNX] = 1,
    [COMMAND_HGET] = 1,
    [COMMAND_HEXISTS] = 1,
    [COMMAND_HDEL] = 1,
    [COMMAND_HINCRBY] = 1,
    [COMMAND_SADD] = 1,
    [COMMAND_SREM] = 1,
    [COMMAND_SISMEMBER] = 1,
    [COMMAND_ZADD] = 2,
    [COMMAND_ZINCRBY] = 2,
    [COMMAND_ZREM] = 1,
    [COMMAND_ZSCORE] = 1,
};

/* The elements that the commands name. */
struct elements {
	uint32_t count;
	uint32_t commands[STORE_AHEAD_COUNT];
	uint64_t heads[STORE_AHEAD_COUNT];
	uint32_t records[STORE_AHEAD_COUNT];
};

static void elements_fetch(const struct store_call *c, struct store_ahead *ahead, uint32_t count);
static void scores_fetch(
    const struct store_call *c, const struct store_ahead *ahead, const struct elements *elements);

void
store_ahead(const struct store_call *c, struct store_ahead *ahead, uint32_t count)
{
	const struct kv_store *store = c->store;
	check(count <= STORE_AHEAD_COUNT);
	kv_index_prefetch_buckets(&store->index, ahead->hashes, count);
	state_hash_meanwhile(store->state, NULL);
	kv_index_prefetch_records(&store->index, ahead->hashes, count, ahead->targets);
	if (store->elements.header->levels > LEVELS_CACHED)
		elements_fetch(c, ahead, count);
	for (uint32_t i = 0; i < STORE_AHEAD_COUNT; i++) {
		if (i < count && ahead->writes[i])
			state_prefetch(store->state, ahead->targets[i]);
		else
			ahead->targets[i] = NULL;
	}
}

void
store_ahead_value(const struct kv_store *store, uint64_t hash)
{
	const uint8_t *pages[STATE_HASH_BURST];
	uint32_t record = kv_index_guess(&store->index, hash);
	uint32_t count =
	    record != 0 ? kv_record_pages(&store->heap, record, pages, STATE_HASH_BURST) : 0;
	state_hash_before_write(store->state, pages, count);
}

/* The target of a command that names an element becomes that element. */
static void
elements_fetch(const struct store_call *c, struct store_ahead *ahead, uint32_t count)
{
	const struct kv_store *store = c->store;
	struct elements elements = {0};
	for (uint32_t i = 0; i < count; i++) {
		uint32_t position = name_positions[ahead->ids[i]];
		struct store_words words = ahead->words[i];
		const void *bucket = kv_index_bucket(&store->index, ahead->hashes[i]);
		const struct kv_record *record = (const void *)ahead->targets[i];
		if (position == 0 || words.left < position || ahead->targets[i] == bucket)
			continue;
		struct command_argument name = store_word(&words);
		if (position == 2)
			name = store_word(&words);
		struct element_key key;
		element_named(c, &(struct collection){.side = record->side}, &name, &key);
		elements.commands[elements.count] = i;
		elements.heads[elements.count++] = key.key.head;
	}
	if (elements.count == 0)
		return;
	kv_tree_prefetch(&store->elements, elements.heads, elements.count, elements.records);
	for (uint32_t i = 0; i < elements.count; i++)
		ahead->targets[elements.commands[i]] =
		    kv_heap_at(&store->heap, elements.records[i]);
	if (store->scores.header->levels > LEVELS_CACHED)
		scores_fetch(c, ahead, &elements);
}

/* A member's place by its present score, and for ZADD by its new one. */
static void
scores_fetch(
    const struct store_call *c, const struct store_ahead *ahead, const struct elements *elements)
{
	const struct kv_store *store = c->store;
	uint64_t heads[KV_GUESSES_MAX];
	uint32_t records[KV_GUESSES_MAX];
	uint32_t count = 0;
	for (uint32_t i = 0; i < elements->count; i++) {
		enum command_id id = ahead->ids[elements->commands[i]];
		struct store_words words = ahead->words[elements->commands[i]];
		uint64_t side = elements->heads[i] >> 32 << 32;
		uint32_t member = elements->records[i];
		if (id != COMMAND_ZADD && id != COMMAND_ZINCRBY && id != COMMAND_ZREM)
			continue;
		if (kv_record_key(&store->heap, member).head == elements->heads[i] &&
		    kv_record_at(&store->heap, member)->value_size == sizeof(uint64_t))
			heads[count++] = side | zset_code_of(store, member) >> 32;
		struct command_argument word = store_word(&words);
		double score;
		if (id == COMMAND_ZADD && zset_score_read(c, &word, &score))
			heads[count++] = side | zset_code(score) >> 32;
	}
	if (count > 0)
		kv_tree_prefetch(&store->scores, heads, count, records);
}
