/* SPDX-License-Identifier: Apache-2.0 */
/* Commands on one string. The executor's core. */
#include "engine/store/store_call.h"
#include "engine/store/store_commands.h"

bool
store_set(struct store_call *c, struct kv_place *place, const struct command_argument *value,
    uint64_t deadline_ms)
{
	struct kv_store *store = c->store;
	uint32_t side = 0;
	if (!store_size_fits(c, value->size))
		return false;
	c->work -= value->size / STATE_PAGE_SIZE;
	if (deadline_ms != 0 && (side = kv_side_create(&store->deadlines, deadline_ms)) == 0) {
		store_space_error(c);
		return false;
	}
	if (!kv_store_resize(store, place, value->size)) {
		if (side != 0)
			kv_side_free(&store->deadlines, side);
		store_space_error(c);
		return false;
	}
	kv_record_write(&store->heap, place->record, 0, value->bytes, value->size);
	kv_store_side_set(store, place, side);
	store_notify(c, "$ set", place);
	return true;
}

/* The value, or null. False: it is no string, or has no room, and nothing may be changed. */
static bool
answer_whole(struct store_call *c, const struct kv_place *place)
{
	if (place->record == 0) {
		answer_null(&c->answer);
		return true;
	}
	if (!store_is_type(c, place, KV_STRING))
		return false;
	uint32_t size = kv_store_value_size(c->store, place);
	answer_value(&c->answer, &c->store->heap, place->record, 0, size);
	c->work -= size / STATE_PAGE_SIZE;
	return !c->answer.full;
}

void
store_get(struct store_call *c)
{
	struct kv_place place = store_find(c, &c->arguments[0]);
	(void)answer_whole(c, &place);
}

/* ---- SET and its relatives --------------------------------------------- */

enum options {
	OPTION_NX = 1 << 0,
	OPTION_XX = 1 << 1,
	OPTION_GET = 1 << 2,
	OPTION_KEEPTTL = 1 << 3,
	OPTION_PERSIST = 1 << 4,
	OPTION_TIME = 1 << 5, /* or to this bit, a different one for each word */
	OPTIONS_TIME = 15 << 5,
};

static const struct {
	const char *word;
	uint32_t option;
	uint32_t excludes;
	struct store_time time;
} option_words[] = {
    {"NX", OPTION_NX, OPTION_XX, {false, false}},
    {"XX", OPTION_XX, OPTION_NX, {false, false}},
    {"GET", OPTION_GET, 0, {false, false}},
    {"KEEPTTL", OPTION_KEEPTTL, OPTION_PERSIST | OPTIONS_TIME, {false, false}},
    {"PERSIST", OPTION_PERSIST, OPTION_KEEPTTL | OPTIONS_TIME, {false, false}},
    {"EX", OPTION_TIME << 0, OPTION_KEEPTTL | OPTION_PERSIST | OPTIONS_TIME, {true, false}},
    {"PX", OPTION_TIME << 1, OPTION_KEEPTTL | OPTION_PERSIST | OPTIONS_TIME, {false, false}},
    {"EXAT", OPTION_TIME << 2, OPTION_KEEPTTL | OPTION_PERSIST | OPTIONS_TIME, {true, true}},
    {"PXAT", OPTION_TIME << 3, OPTION_KEEPTTL | OPTION_PERSIST | OPTIONS_TIME, {false, true}},
};

struct chosen {
	uint32_t options;
	struct command_argument moment; /* with one of OPTIONS_TIME */
	struct store_time time;
};

/* Reads one option, of those `allowed`. */
static bool
option_read(struct store_words *words, uint32_t allowed, struct chosen *chosen)
{
	struct command_argument word = store_word(words);
	for (size_t i = 0; i < sizeof(option_words) / sizeof(option_words[0]); i++) {
		uint32_t option = option_words[i].option;
		if (!(option & allowed) || !store_is(&word, option_words[i].word))
			continue;
		/* Said twice, the last holds. */
		if (chosen->options & option_words[i].excludes & ~option)
			return false;
		chosen->options |= option;
		if (!(option & OPTIONS_TIME))
			return true;
		if (words->left == 0)
			return false;
		chosen->moment = store_word(words);
		chosen->time = option_words[i].time;
		return true;
	}
	return false;
}

/* The options from argument `first` on. False, with an error as the answer: one is wrong. */
static bool
options_read(struct store_call *c, uint32_t first, uint32_t allowed, struct chosen *chosen)
{
	struct store_words words = store_words_from(c, first);
	*chosen = (struct chosen){0};
	while (words.left > 0) {
		if (!option_read(&words, allowed, chosen)) {
			store_syntax_error(c);
			return false;
		}
	}
	return true;
}

void
store_set_command(struct store_call *c)
{
	struct chosen chosen = {0};
	uint64_t deadline = 0;
	if (c->count > 2 && !options_read(c, 2, ~(uint32_t)OPTION_PERSIST, &chosen))
		return;
	if ((chosen.options & OPTIONS_TIME) &&
	    !store_deadline(c, &chosen.moment, &chosen.time, &deadline))
		return;
	struct kv_place place = store_claim(c, &c->arguments[0]);
	uint32_t begin = c->answer.size;
	if ((chosen.options & OPTION_GET) && !answer_whole(c, &place))
		return;
	uint32_t end = c->answer.size;
	if (place.record != 0 ? chosen.options & OPTION_NX : chosen.options & OPTION_XX) {
		if (!(chosen.options & OPTION_GET))
			answer_null(&c->answer);
		return;
	}
	if ((chosen.options & OPTION_KEEPTTL) && place.record != 0)
		deadline = kv_store_deadline(c->store, &place);
	c->answer.size = begin;
	if (!store_set(c, &place, &c->arguments[1], deadline))
		return;
	c->answer.size = end;
	if (chosen.options & OPTIONS_TIME)
		store_notify(c, "g expire", &place);
	if (!(chosen.options & OPTION_GET))
		answer_ok(&c->answer);
}

void
store_setnx(struct store_call *c)
{
	struct kv_place place = store_claim(c, &c->arguments[0]);
	if (place.record != 0)
		answer_integer(&c->answer, 0);
	else if (store_set(c, &place, &c->arguments[1], 0))
		answer_integer(&c->answer, 1);
}

void
store_setex(struct store_call *c)
{
	struct store_time time = {.seconds = c->id == COMMAND_SETEX};
	uint64_t deadline;
	if (!store_deadline(c, &c->arguments[1], &time, &deadline))
		return;
	struct kv_place place = store_claim(c, &c->arguments[0]);
	if (!store_set(c, &place, &c->arguments[2], deadline))
		return;
	store_notify(c, "g expire", &place);
	answer_ok(&c->answer);
}

void
store_getset(struct store_call *c)
{
	struct kv_place place = store_claim(c, &c->arguments[0]);
	uint32_t begin = c->answer.size;
	if (!answer_whole(c, &place))
		return;
	uint32_t end = c->answer.size;
	c->answer.size = begin;
	if (store_set(c, &place, &c->arguments[1], 0))
		c->answer.size = end;
}

void
store_getdel(struct store_call *c)
{
	struct kv_place place = store_claim(c, &c->arguments[0]);
	if (answer_whole(c, &place) && place.record != 0)
		store_delete(c, &place);
}

void
store_getex(struct store_call *c)
{
	struct chosen chosen;
	uint64_t deadline = 0;
	if (!options_read(c, 1, OPTION_PERSIST | OPTIONS_TIME, &chosen))
		return;
	struct kv_place place = store_claim(c, &c->arguments[0]);
	if (place.record != 0 && !store_is_type(c, &place, KV_STRING))
		return;
	if (place.record != 0 && (chosen.options & OPTIONS_TIME) &&
	    !store_deadline(c, &chosen.moment, &chosen.time, &deadline))
		return;
	uint32_t begin = c->answer.size;
	if (!answer_whole(c, &place) || place.record == 0 || chosen.options == 0)
		return;
	bool volatile_before = kv_store_deadline(c->store, &place) != 0;
	if (deadline != 0 && deadline <= c->store->now_ms) {
		store_delete(c, &place);
	} else if (!kv_store_expire(c->store, &place, deadline)) {
		c->answer.size = begin;
		store_space_error(c);
	} else if (deadline != 0 || volatile_before) {
		store_notify(c, deadline != 0 ? "g expire" : "g persist", &place);
	}
}

/* ---- parts ------------------------------------------------------------- */

/* Writes at the offset; what lies between the value's end and that becomes zero. */
static bool
write_at(struct store_call *c, struct kv_place *place, uint64_t offset,
    const struct command_argument *bytes)
{
	static const uint8_t zeroes[STATE_PAGE_SIZE];
	struct kv_store *store = c->store;
	uint32_t before = place->record == 0 ? 0 : kv_store_value_size(store, place);
	uint64_t end = offset + bytes->size;
	if (!store_size_fits(c, end))
		return false;
	if (!kv_store_resize(store, place, end > before ? (uint32_t)end : before)) {
		store_space_error(c);
		return false;
	}
	c->work -= 2 * ((int64_t)end - before > 0 ? ((int64_t)end - before) / STATE_PAGE_SIZE : 0);
	for (uint32_t part; before < offset; before += part) {
		part = offset - before < sizeof(zeroes) ? (uint32_t)offset - before
							: (uint32_t)sizeof(zeroes);
		kv_record_write(&store->heap, place->record, before, zeroes, part);
	}
	kv_record_write(&store->heap, place->record, (uint32_t)offset, bytes->bytes, bytes->size);
	store_changed(c, place);
	return true;
}

void
store_append(struct store_call *c)
{
	struct kv_place place = store_claim(c, &c->arguments[0]);
	if (!store_is_type(c, &place, KV_STRING))
		return;
	uint32_t size = place.record == 0 ? 0 : kv_store_value_size(c->store, &place);
	if (write_at(c, &place, size, &c->arguments[1]))
		answer_integer(&c->answer, kv_store_value_size(c->store, &place));
}

void
store_strlen(struct store_call *c)
{
	struct kv_place place = store_find(c, &c->arguments[0]);
	if (store_is_type(c, &place, KV_STRING))
		answer_integer(
		    &c->answer, place.record == 0 ? 0 : kv_store_value_size(c->store, &place));
}

void
store_getrange(struct store_call *c)
{
	int64_t first;
	int64_t last;
	if (!store_integer_of(c, &c->arguments[1], &first) ||
	    !store_integer_of(c, &c->arguments[2], &last))
		return;
	struct kv_place place = store_find(c, &c->arguments[0]);
	if (!store_is_type(c, &place, KV_STRING))
		return;
	int64_t size = place.record == 0 ? 0 : kv_store_value_size(c->store, &place);
	bool reversed = first < 0 && last < 0 && first > last;
	first = first < 0 ? first + size : first;
	last = last < 0 ? last + size : last;
	first = first < 0 ? 0 : first;
	last = last < 0 ? 0 : last;
	last = last >= size ? size - 1 : last;
	if (reversed || first > last || size == 0) {
		answer_bulk(&c->answer, NULL, 0);
		return;
	}
	uint32_t part = (uint32_t)(last - first + 1);
	c->work -= part / STATE_PAGE_SIZE;
	answer_value(&c->answer, &c->store->heap, place.record, (uint32_t)first, part);
}

void
store_setrange(struct store_call *c)
{
	int64_t offset;
	const struct command_argument *bytes = &c->arguments[2];
	if (!store_integer_of(c, &c->arguments[1], &offset))
		return;
	if (offset < 0) {
		answer_text(&c->answer, "-ERR offset is out of range\r\n");
		return;
	}
	struct kv_place place = store_claim(c, &c->arguments[0]);
	if (!store_is_type(c, &place, KV_STRING))
		return;
	if (bytes->size > 0 && !write_at(c, &place, (uint64_t)offset, bytes))
		return;
	answer_integer(&c->answer, place.record == 0 ? 0 : kv_store_value_size(c->store, &place));
}
