/* SPDX-License-Identifier: Apache-2.0 */
/* Commands on the values of many keys at once: all of them, or none. The executor's core. */
#include "engine/store/store_chain.h"
#include "engine/store/store_commands.h"

void
store_mget(struct store_call *c)
{
	struct store_words words = c->words;
	answer_number(&c->answer, '*', c->count);
	while (words.left > 0 && !c->answer.full) {
		struct command_argument key = store_word(&words);
		struct kv_place place = store_find(c, &key);
		c->work--;
		if (place.record == 0 || kv_store_type(c->store, &place) != KV_STRING) {
			answer_null(&c->answer);
			continue;
		}
		uint32_t size = kv_store_value_size(c->store, &place);
		answer_value(&c->answer, &c->store->heap, place.record, 0, size);
		c->work -= size / STATE_PAGE_SIZE;
	}
}

/* A record for each pair. False: no space. */
static bool
records_create(struct store_call *c, struct store_chain *records)
{
	struct kv_store *store = c->store;
	struct store_words words = c->words;
	while (words.left > 0) {
		struct command_argument name = store_word(&words);
		struct command_argument value = store_word(&words);
		struct kv_key key = kv_key(name.bytes, name.size);
		uint32_t record = kv_record_create(&store->heap, &key, value.size);
		if (record == 0)
			return false;
		kv_record_write(&store->heap, record, 0, value.bytes, value.size);
		chain_add(store, records, record);
		c->work -= STORE_WORK_WRITE + value.size / STATE_PAGE_SIZE;
	}
	return true;
}

/* Puts those into the store whose keys are not there; the others stay. False: no space. */
static bool
records_insert(struct kv_store *store, struct store_chain *records, struct store_chain *inserted)
{
	struct store_chain others = {0};
	uint32_t record;
	bool space = true;
	while (space && (record = chain_take(store, records)) != 0) {
		if (kv_store_has(store, record)) {
			chain_add(store, &others, record);
		} else if (kv_store_insert(store, record)) {
			chain_add(store, inserted, record);
		} else {
			kv_record_free(&store->heap, record);
			space = false;
		}
	}
	if (!space)
		chain_free(store, &others);
	else
		*records = others;
	return space;
}

static bool
put_all(struct store_call *c)
{
	struct kv_store *store = c->store;
	struct store_chain records = {0};
	struct store_chain inserted = {0};
	uint32_t record;
	bool space = records_create(c, &records) && records_insert(store, &records, &inserted);
	while ((record = chain_take(store, &inserted)) != 0) {
		if (!space)
			kv_store_take(store, record);
	}
	if (!space)
		chain_free(store, &records);
	while ((record = chain_take(store, &records)) != 0)
		kv_store_replace(store, record);
	for (struct store_words words = c->words; space && store_notifies(c) && words.left > 0;
	     (void)store_word(&words)) {
		struct command_argument name = store_word(&words);
		store_notify(c, "$ set", &(struct kv_place){.key = kv_key(name.bytes, name.size)});
	}
	return space;
}

void
store_mset(struct store_call *c)
{
	struct store_words words = c->words;
	bool exists = false;
	if (c->count % 2 != 0) {
		store_arity_error(c);
		return;
	}
	while (words.left > 0) {
		struct command_argument key = store_word(&words);
		struct command_argument value = store_word(&words);
		if (!store_size_fits(c, value.size))
			return;
		exists = store_claim(c, &key).record != 0 || exists;
	}
	if (c->id == COMMAND_MSETNX && exists)
		answer_integer(&c->answer, 0);
	else if (!put_all(c))
		store_space_error(c);
	else if (c->id == COMMAND_MSETNX)
		answer_integer(&c->answer, 1);
	else
		answer_ok(&c->answer);
}
