/* SPDX-License-Identifier: Apache-2.0 */
/* OBJECT and MEMORY: how a value is stored. The executor's core. */
#include "engine/store/store_collection.h"
#include "engine/store/store_commands.h"

enum { SAMPLES = 5, EMBEDDED_SIZE_MAX = 44 };

/* The names of Redis's encodings for large values, which clients know. */
static const char *
encoding_name(const struct store_call *c, const struct kv_place *place)
{
	static const char *const names[KV_TYPES] = {
	    "raw", "hashtable", "quicklist", "hashtable", "skiplist", "stream"};
	char text[EMBEDDED_SIZE_MAX + 1];
	int64_t number;
	enum kv_type type = kv_store_type(c->store, place);
	if (type != KV_STRING || kv_store_value_size(c->store, place) > EMBEDDED_SIZE_MAX)
		return names[type];
	struct command_argument value = store_value_text(c, place->record, text, sizeof(text));
	return store_integer(value.bytes, value.size, &number) ? "int" : "embstr";
}

enum { ENCODING, REFCOUNT, IDLETIME, FREQ, OBJECT_HELP, OBJECT_VERBS };

void
store_object(struct store_call *c)
{
	static const struct store_verb verbs[OBJECT_VERBS] = {{"encoding", 2, 2, "ENCODING key"},
	    {"refcount", 2, 2, "REFCOUNT key"}, {"idletime", 2, 2, "IDLETIME key"},
	    {"freq", 2, 2, "FREQ key"}, {"help", 1, 1, "HELP"}};
	uint32_t verb = store_verb_of(c, verbs, OBJECT_VERBS);
	if (verb == OBJECT_VERBS)
		return;
	struct kv_place place = store_find(c, &c->arguments[1]);
	if (place.record == 0) {
		answer_null(&c->answer);
	} else if (verb == ENCODING) {
		const char *name = encoding_name(c, &place);
		answer_bulk(&c->answer, (const uint8_t *)name, (uint32_t)strlen(name));
	} else if (verb == FREQ) {
		answer_text(&c->answer, "-ERR access frequencies are not tracked\r\n");
	} else {
		answer_integer(&c->answer, verb == REFCOUNT);
	}
}

/* With its entry in a tree whose nodes are two thirds full. */
static uint64_t
record_size(const struct store_call *c, uint32_t record)
{
	uint64_t size = sizeof(struct kv_node) * 3 / (2ull * KV_NODE_ENTRIES);
	for (; record != 0; record = kv_record_tail(kv_record_at(&c->store->heap, record)))
		size += kv_record_units(&c->store->heap, record) * KV_UNIT_SIZE;
	return size;
}

static uint64_t
usage_of(struct store_call *c, const struct kv_place *place, uint64_t samples)
{
	struct collection l = {.side = kv_record_at(&c->store->heap, place->record)->side};
	uint64_t size = record_size(c, place->record) + (l.side != 0 ? sizeof(struct kv_side) : 0);
	uint64_t count = collection_count(c, &l);
	uint64_t sampled = 0;
	samples = samples == 0 || samples > STORE_KEYS_MAX ? STORE_KEYS_MAX : samples;
	samples = samples < count ? samples : count;
	if (samples == 0)
		return size;
	struct element_walk walk = element_walk_all(c, &l);
	for (uint64_t i = 0; i < samples; i++, c->work--)
		sampled += record_size(c, element_next(c, &walk));
	/* A sorted set has each member twice. */
	count *= kv_store_type(c->store, place) == KV_ZSET ? 2 : 1;
	return size + sampled / samples * count;
}

void
store_memory(struct store_call *c)
{
	static const struct store_verb verbs[] = {
	    {"usage", 2, UINT32_MAX, "USAGE key [SAMPLES n]"}, {"help", 1, 1, "HELP"}};
	int64_t samples = SAMPLES;
	if (store_verb_of(c, verbs, 2) != 0)
		return;
	for (struct store_words words = store_words_from(c, 2); words.left > 0;) {
		struct command_argument option;
		struct command_argument value;
		if (!store_option(c, &words, &option, &value))
			return;
		bool known = store_is(&option, "SAMPLES");
		if (known && !store_integer_of(c, &value, &samples))
			return;
		if (!known || samples < 0) {
			store_syntax_error(c);
			return;
		}
	}
	struct kv_place place = store_find(c, &c->arguments[1]);
	if (place.record == 0)
		answer_null(&c->answer);
	else
		answer_integer(&c->answer, (int64_t)usage_of(c, &place, (uint64_t)samples));
}
