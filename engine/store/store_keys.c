/* SPDX-License-Identifier: Apache-2.0 */
/* Commands on keys, whatever their values are. The executor's core. */
#include "engine/base/random.h"
#include "engine/store/store_collection.h"
#include "engine/store/store_commands.h"

enum { RANDOM_TRIES_MAX = 10000 };

void
store_del(struct store_call *c)
{
	struct store_words words = c->words;
	int64_t count = 0;
	while (words.left > 0) {
		struct command_argument key = store_word(&words);
		struct kv_place place = store_claim(c, &key);
		if (place.record == 0)
			continue;
		store_delete(c, &place);
		count++;
	}
	answer_integer(&c->answer, count);
}

void
store_exists(struct store_call *c)
{
	struct store_words words = c->words;
	int64_t count = 0;
	while (words.left > 0) {
		struct command_argument key = store_word(&words);
		count += store_find(c, &key).record != 0 ? 1 : 0;
		c->work--;
	}
	answer_integer(&c->answer, count);
}

static const char *const type_names[KV_TYPES] = {"string", "hash", "list", "set", "zset", "stream"};

const char *
store_type_name(enum kv_type type)
{
	return type_names[type];
}

void
store_type(struct store_call *c)
{
	struct kv_place place = store_find(c, &c->arguments[0]);
	answer_text(&c->answer, "+");
	answer_text(&c->answer,
	    place.record == 0 ? "none" : store_type_name(kv_store_type(c->store, &place)));
	answer_text(&c->answer, "\r\n");
}

void
store_rename(struct store_call *c)
{
	bool gently = c->id == COMMAND_RENAMENX;
	struct kv_place from = store_claim(c, &c->arguments[0]);
	if (from.record == 0) {
		answer_text(&c->answer, "-ERR no such key\r\n");
		return;
	}
	struct kv_place to = store_claim(c, &c->arguments[1]);
	bool renamed = from.record != to.record && (!gently || to.record == 0);
	c->work -= kv_store_value_size(c->store, &from) / STATE_PAGE_SIZE;
	if (renamed && to.record != 0)
		store_notify(c, "n new", &to);
	if (renamed && !kv_store_rename(c->store, &from, &to)) {
		store_space_error(c);
		return;
	}
	if (renamed) {
		store_notify(c, "g rename_from", &from);
		store_notify(c, "g rename_to", &to);
	}
	if (gently)
		answer_integer(&c->answer, renamed ? 1 : 0);
	else
		answer_ok(&c->answer);
}

/* COPY's options: REPLACE and DB. */
static bool
copy_options(struct store_call *c, bool *replaces, uint32_t *db)
{
	struct store_words words = store_words_from(c, 2);
	*db = c->db;
	*replaces = false;
	while (words.left > 0) {
		struct command_argument word = store_word(&words);
		if (store_is(&word, "REPLACE")) {
			*replaces = true;
			continue;
		}
		if (!store_is(&word, "DB") || words.left == 0) {
			store_syntax_error(c);
			return false;
		}
		word = store_word(&words);
		if (!store_database_of(c, &word, db))
			return false;
	}
	return true;
}

/* Value and expiry of `from` for `to`, whose own go. False: no space. */
static bool
copy(struct kv_store *store, const struct kv_place *from, struct kv_place *to)
{
	uint32_t side_from = kv_record_at(&store->heap, from->record)->side;
	uint32_t side = side_from == 0 ? 0 : collection_copy(store, side_from);
	uint32_t record =
	    kv_record_create(&store->heap, &to->key, kv_store_value_size(store, from));
	bool space = record != 0 && (side_from == 0 || side != 0) &&
		     (to->record != 0 || kv_store_insert(store, record));
	if (!space) {
		if (record != 0)
			kv_record_free(&store->heap, record);
		if (side != 0)
			kv_store_side_drop(store, side);
		return false;
	}
	if (to->record != 0)
		kv_store_replace(store, record);
	to->record = record;
	kv_record_copy(&store->heap, from->record, record);
	kv_store_side_set(store, to, side);
	return true;
}

/* Leaves the destination's database selected. */
static void
copy_to(struct store_call *c, uint32_t db, bool replaces)
{
	struct kv_place from = store_claim(c, &c->arguments[0]);
	store_select(c, db);
	struct kv_place to = store_claim(c, &c->arguments[1]);
	if (from.record == 0 || (to.record != 0 && !replaces)) {
		answer_integer(&c->answer, 0);
		return;
	}
	uint32_t count = collection_size(c->store, &from);
	if (count > STORE_ELEMENTS_MAX) {
		store_limit_error(c, "-ERR more than 100000 elements to copy\r\n");
		return;
	}
	kv_store_collect(c->store, count);
	c->work -= (int64_t)count * STORE_WORK_WRITE;
	c->work -= 2 * kv_store_value_size(c->store, &from) / STATE_PAGE_SIZE;
	if (to.record != 0)
		store_notify(c, "n new", &to);
	uint64_t used = c->store->heap.header->units_used;
	if (!copy(c->store, &from, &to)) {
		store_space_error(c);
		return;
	}
	/* The bytes of a collection's elements are known only now. */
	uint64_t used_after = c->store->heap.header->units_used;
	if (count > 0 && used_after > used && c->version != COMMANDS_V0)
		c->work -= (int64_t)((used_after - used) * KV_UNIT_SIZE / STATE_PAGE_SIZE);
	store_notify(c, "g copy_to", &to);
	answer_integer(&c->answer, 1);
}

void
store_copy(struct store_call *c)
{
	const struct command_argument *names = c->arguments;
	uint32_t own = c->db;
	uint32_t db;
	bool replaces;
	if (!copy_options(c, &replaces, &db))
		return;
	if (db == own && names[0].size == names[1].size &&
	    memcmp(names[0].bytes, names[1].bytes, names[0].size) == 0) {
		answer_text(&c->answer, "-ERR source and destination objects are the same\r\n");
		return;
	}
	copy_to(c, db, replaces);
	store_select(c, own);
}

/* Any one: where those that were drawn have expired, the next that has not. */
void
store_randomkey(struct store_call *c)
{
	struct kv_store *store = c->store;
	state_modify(store->state, store->header, sizeof(*store->header));
	uint64_t draw = random_mix(++store->header->draws ^ store->now_us << 20);
	struct kv_cursor cursor = kv_tree_draw(&store->keys, draw);
	uint32_t record;
	for (uint32_t tries = 0; tries < RANDOM_TRIES_MAX; tries++) {
		c->work -= c->version != COMMANDS_V0;
		record = kv_tree_next(&store->keys, &cursor);
		if (record == 0 && store->keys.header->count > 0) {
			struct kv_key least = kv_key(NULL, 0);
			cursor = kv_tree_seek(&store->keys, &least);
			continue;
		}
		if (record == 0 || !kv_store_is_expired(store, record))
			break;
		record = 0;
	}
	/* A live key may lie further on. This has expired keys reclaimed, and the command repeated.
	 */
	if (record == 0 && store->keys.header->count > 0 && c->version != COMMANDS_V0) {
		store_space_error(c);
		return;
	}
	if (record == 0) {
		answer_null(&c->answer);
		return;
	}
	struct element_key buffer;
	struct command_argument key = store_name_of(store, record, 0, &buffer);
	c->work -= store_name_work(key.size);
	answer_bulk(&c->answer, key.bytes, key.size);
}

/* ---- WATCH ------------------------------------------------------------- */

/* The mark of an absent key, since COMMANDS_V1. Either half can prove that it stayed absent. */
struct absent_mark {
	uint64_t removals; /* of kv_store_mark(); other keys of the bucket change it, too */
	uint64_t stamp;	   /* in the table of absent keys, which may evict it; 0: none */
};

/* Follows either kind of mark since COMMANDS_V3, unless it is all zeroes. */
struct database_mark {
	uint16_t db;
	uint16_t swaps;
};

void
store_mark(struct store_call *c)
{
	struct kv_store *store = c->store;
	struct kv_place place = store_claim(c, &c->arguments[0]);
	struct database_mark database = {(uint16_t)c->db, store->header->databases.swaps[c->db]};
	uint8_t bytes[sizeof(struct absent_mark) + sizeof(database)];
	uint64_t mark;
	uint32_t size = sizeof(mark);
	if (!kv_store_mark(store, &place, &mark)) {
		store_space_error(c);
		return;
	}
	memcpy(bytes, &mark, sizeof(mark));
	if (place.record == 0 && c->version != COMMANDS_V0) {
		struct absent_mark absent = {
		    mark, kv_absent_add(&store->header->absent, &store->heap, place.hash)};
		memcpy(bytes, &absent, sizeof(absent));
		size = sizeof(absent);
	}
	if (c->version >= COMMANDS_V3 && (database.db != 0 || database.swaps != 0)) {
		memcpy(bytes + size, &database, sizeof(database));
		size += (uint32_t)sizeof(database);
	}
	answer_bulk(&c->answer, bytes, size);
}

/* Selects the mark's database, and cuts that part off. False: it has been swapped since. */
static bool
database_is_unchanged(struct store_call *c, struct command_argument *marked)
{
	struct database_mark database = {0};
	if (c->version < COMMANDS_V3)
		return true;
	if (marked->size % sizeof(uint64_t) == sizeof(database)) {
		marked->size -= (uint32_t)sizeof(database);
		memcpy(&database, marked->bytes + marked->size, sizeof(database));
	}
	if (database.db >= KV_DATABASES)
		return false;
	store_select(c, database.db);
	return database.swaps == c->store->header->databases.swaps[database.db];
}

static bool
is_unchanged(
    const struct store_call *c, const struct kv_place *place, const struct command_argument *marked)
{
	const struct kv_store *store = c->store;
	struct absent_mark absent;
	uint64_t mark;
	if (marked->size == sizeof(mark)) {
		memcpy(&mark, marked->bytes, sizeof(mark));
		return kv_store_is_marked(store, place, mark);
	}
	if (marked->size != sizeof(absent) || c->version == COMMANDS_V0)
		return false;
	/* The index also has a key that was created and has expired since. */
	if (kv_store_lookup(store, &place->key, place->hash) != 0)
		return false;
	memcpy(&absent, marked->bytes, sizeof(absent));
	uint64_t stamp = kv_absent_find(&store->header->absent, &store->heap, place->hash);
	return (stamp != 0 && stamp == absent.stamp) ||
	       kv_store_is_marked(store, place, absent.removals);
}

void
store_unless(struct store_call *c)
{
	struct store_words words = c->words;
	if (c->count % 2 != 0) {
		store_arity_error(c);
		return;
	}
	while (words.left > 0 && !c->ends) {
		struct command_argument key = store_word(&words);
		struct command_argument marked = store_word(&words);
		bool swapped = !database_is_unchanged(c, &marked);
		struct kv_place place = store_find(c, &key);
		c->ends = swapped || !is_unchanged(c, &place, &marked);
	}
	if (c->ends)
		answer_null(&c->answer);
	else
		answer_ok(&c->answer);
}
