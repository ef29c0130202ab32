/* SPDX-License-Identifier: Apache-2.0 */
/* Commands that add and remove entries: XADD, XTRIM, XDEL, XSETID. The executor's core. */
#include "engine/store/stream/stream.h"

enum { TRIM_LIMIT_DEFAULT = 10000 }; /* entries, with "~" */

enum trim_by { TRIM_NOT, TRIM_BY_LENGTH, TRIM_BY_ID };

/* The options of XADD and XTRIM. */
struct trim {
	enum trim_by by;
	bool approximate;
	bool limited;
	bool only_existing;
	int64_t length;
	int64_t limit;
	struct stream_id id;
};

/* What follows MAXLEN or MINID. */
static bool
threshold_of(struct store_call *c, struct store_words *words, enum trim_by by, struct trim *t)
{
	if (t->by != TRIM_NOT)
		return stream_fail(c,
		    "-ERR syntax error, MAXLEN and MINID options at the same time are "
		    "not compatible\r\n");
	struct command_argument word = store_word(words);
	t->by = by;
	t->approximate = words->left > 0 && store_is(&word, "~");
	if (t->approximate || (words->left > 0 && store_is(&word, "=")))
		word = store_word(words);
	if (by == TRIM_BY_ID)
		return stream_id_of(c, &word, &t->id);
	return store_integer_of(c, &word, &t->length) &&
	       (t->length >= 0 || stream_fail(c, "-ERR The MAXLEN argument must be >= 0.\r\n"));
}

/* Reads options up to the first word that is none. */
static bool
options_of(struct store_call *c, struct store_words *words, struct trim *t)
{
	while (words->left > 0) {
		struct store_words rest = *words;
		struct command_argument word = store_word(&rest);
		bool by_length = store_is(&word, "MAXLEN");
		if (rest.left > 0 && (by_length || store_is(&word, "MINID"))) {
			if (!threshold_of(c, &rest, by_length ? TRIM_BY_LENGTH : TRIM_BY_ID, t))
				return false;
		} else if (rest.left > 0 && store_is(&word, "LIMIT")) {
			word = store_word(&rest);
			t->limited = true;
			if (!store_integer_of(c, &word, &t->limit))
				return false;
			if (t->limit < 0)
				return stream_fail(c, "-ERR The LIMIT argument must be >= 0.\r\n");
		} else if (c->id == COMMAND_XADD && store_is(&word, "NOMKSTREAM")) {
			t->only_existing = true;
		} else {
			break;
		}
		*words = rest;
	}
	return true;
}

static bool
options_agree(struct store_call *c, const struct trim *t)
{
	if (t->limit != 0 && t->by == TRIM_NOT)
		return stream_fail(c,
		    "-ERR syntax error, LIMIT cannot be used without specifying a "
		    "trimming strategy\r\n");
	if (c->id == COMMAND_XTRIM && t->by == TRIM_NOT)
		return stream_fail(
		    c, "-ERR syntax error, XTRIM must be called with a trimming strategy\r\n");
	return !t->limited || t->approximate ||
	       stream_fail(
		   c, "-ERR syntax error, LIMIT cannot be used without the special ~ option\r\n");
}

/* Returns how many entries it has removed; -1, with an error as the answer: too many. */
static int64_t
trim(struct stream *s, const struct trim *t)
{
	uint64_t limit = t->limited ? (uint64_t)t->limit : TRIM_LIMIT_DEFAULT;
	if (t->by == TRIM_NOT || s->header.length <= (uint64_t)t->length)
		return 0;
	if (!t->approximate)
		limit = STORE_SWEPT_MAX + 1;
	else if (limit == 0 || limit > STORE_SWEPT_MAX)
		limit = STORE_SWEPT_MAX;
	uint64_t count = s->header.length - (uint64_t)t->length;
	count = count < limit ? count : limit;
	struct stream_walk walk = stream_walk(s, STREAM_ENTRY, STREAM_ID_MIN);
	struct kv_cursor cursor = walk.cursor;
	uint32_t first = stream_next(s, &walk);
	for (uint64_t i = 0; t->by == TRIM_BY_ID && i < count; i++) {
		uint32_t record = kv_tree_next(&s->c->store->elements, &cursor);
		s->c->work -= i % STORE_SWEPT_PER_UNIT == 0;
		if (stream_id_compare(stream_id_at(s, record), t->id) >= 0)
			count = i;
	}
	if (!elements_fit(s->c, count, "remove"))
		return -1;
	stream_sweep(s, first, (uint32_t)count);
	s->header.length -= count;
	return (int64_t)count;
}

static void
xtrim(struct store_call *c)
{
	struct store_words words = store_words_from(c, 1);
	struct trim t = {0};
	struct stream s;
	if (!options_of(c, &words, &t))
		return;
	if (words.left > 0) {
		store_syntax_error(c);
		return;
	}
	if (!options_agree(c, &t) || !stream_find(c, &c->arguments[0], &s))
		return;
	int64_t removed = trim(&s, &t);
	if (removed > 0)
		stream_save(&s);
	if (removed >= 0)
		answer_integer(&c->answer, removed);
}

void
store_xtrim(struct store_call *c)
{
	stream_atomically(c, xtrim);
}

/* ---- XADD -------------------------------------------------------------- */

/* "*", "ms-*" or an id. */
struct new_id {
	struct stream_id id;
	bool has_ms;
	bool has_seq;
};

static bool
new_id_of(struct store_call *c, struct command_argument word, struct new_id *n)
{
	n->has_ms = !store_is(&word, "*");
	if (!n->has_ms)
		return true;
	n->has_seq = word.size < 3 || memcmp(word.bytes + word.size - 2, "-*", 2) != 0 ||
		     memchr(word.bytes, '-', word.size - 2) != NULL;
	word.size -= n->has_seq ? 0 : 2;
	return stream_id_of(c, &word, &n->id);
}

static bool
new_id_choose(const struct stream *s, struct new_id *n)
{
	struct stream_id next = s->header.last;
	if (!stream_id_increment(&next))
		return stream_fail(s->c,
		    "-ERR The stream has exhausted the last possible ID, unable to "
		    "add more items\r\n");
	if (!n->has_ms)
		n->id = (struct stream_id){s->c->store->now_ms, 0};
	if (stream_id_compare(n->id, next) >= 0)
		return true;
	if (!n->has_ms || (!n->has_seq && n->id.ms == next.ms)) {
		n->id = next;
		return true;
	}
	return stream_fail(s->c, "-ERR The ID specified in XADD is equal or smaller than the "
				 "target stream top item\r\n");
}

/* Appends to the record's value at *size; without a record, only counts. */
static void
bytes_write(struct stream *s, uint32_t record, uint32_t *size, struct command_argument bytes)
{
	if (record != 0 && bytes.size > 0)
		kv_record_write(&s->c->store->heap, record, *size, bytes.bytes, bytes.size);
	*size += bytes.size;
}

/* Returns the size of the fields as a RESP array. */
static uint32_t
fields_write(struct stream *s, uint32_t record, struct store_words words)
{
	uint8_t bytes[STORE_ANSWER_SMALL];
	struct store_answer line = {.bytes = bytes, .capacity = sizeof(bytes)};
	uint32_t size = 0;
	answer_number(&line, '*', words.left);
	while (words.left > 0) {
		struct command_argument word = store_word(&words);
		answer_number(&line, '$', word.size);
		bytes_write(s, record, &size, (struct command_argument){bytes, line.size});
		bytes_write(s, record, &size, word);
		line.size = 0;
		answer_text(&line, "\r\n");
		s->c->work--;
	}
	bytes_write(s, record, &size, (struct command_argument){bytes, line.size});
	return size;
}

static bool
entry_add(struct stream *s, struct stream_id id, struct store_words fields)
{
	struct element_key key;
	uint32_t size = fields_write(s, 0, fields);
	if (size > store_value_size_max(s->c))
		return store_size_error(s->c, "entry", store_value_size_max(s->c));
	if (s->collection.side == 0 && !stream_create(s, &s->c->arguments[0]))
		return false;
	stream_key(s, STREAM_ENTRY, id, &key);
	uint32_t record = stream_put(s, &key, size);
	if (record == 0)
		return false;
	(void)fields_write(s, record, fields);
	s->header.last = id;
	s->header.length++;
	s->header.added += s->header.added < INT64_MAX ? 1 : 0;
	return true;
}

static void
xadd(struct store_call *c)
{
	struct store_words words = store_words_from(c, 1);
	struct trim t = {0};
	struct new_id n = {0};
	struct stream s;
	if (!options_of(c, &words, &t) ||
	    (words.left > 0 && !new_id_of(c, store_word(&words), &n)) || !options_agree(c, &t))
		return;
	if (words.left == 0 || words.left % 2 != 0) {
		store_arity_error(c);
		return;
	}
	if (n.has_seq && stream_id_is_zero(n.id)) {
		answer_text(
		    &c->answer, "-ERR The ID specified in XADD must be greater than 0-0\r\n");
		return;
	}
	if (!stream_find(c, &c->arguments[0], &s))
		return;
	if (s.collection.side == 0 && t.only_existing) {
		answer_null(&c->answer);
		return;
	}
	if (!new_id_choose(&s, &n) || !entry_add(&s, n.id, words))
		return;
	int64_t removed = trim(&s, &t);
	if (removed < 0)
		return;
	store_notify(c, "t xadd", &s.collection.place);
	if (removed > 0)
		store_notify(c, "t xtrim", &s.collection.place);
	stream_save(&s);
	stream_id_answer(c, n.id);
}

void
store_xadd(struct store_call *c)
{
	stream_atomically(c, xadd);
}

/* ---- XDEL, XSETID ------------------------------------------------------- */

void
store_xdel(struct store_call *c)
{
	struct stream s;
	struct stream_id id;
	int64_t removed = 0;
	if (!stream_find(c, &c->arguments[0], &s))
		return;
	/* All ids are checked before the first is removed. */
	for (uint32_t pass = 0; pass < 2 && s.collection.side != 0; pass++) {
		for (struct store_words words = store_words_from(c, 1); words.left > 0;) {
			struct command_argument word = store_word(&words);
			if (!stream_id_of(c, &word, &id))
				return;
			uint32_t record = pass == 0 ? 0 : stream_at(&s, STREAM_ENTRY, id);
			if (record == 0)
				continue;
			stream_remove(&s, record);
			if (stream_id_compare(id, s.header.deleted_max) > 0)
				s.header.deleted_max = id;
			s.header.length--;
			removed++;
		}
	}
	if (removed > 0)
		stream_save(&s);
	answer_integer(&c->answer, removed);
}

struct setting {
	struct stream_id last;
	struct stream_id deleted_max;
	int64_t added; /* -1: not given */
};

static bool
setting_of(struct store_call *c, struct setting *set)
{
	struct command_argument option;
	struct command_argument value;
	*set = (struct setting){.added = -1};
	if (!stream_id_of(c, &c->arguments[1], &set->last))
		return false;
	for (struct store_words words = store_words_from(c, 2); words.left > 0;) {
		if (!store_option(c, &words, &option, &value))
			return false;
		if (store_is(&option, "ENTRIESADDED")) {
			if (!store_integer_of(c, &value, &set->added))
				return false;
			if (set->added < 0)
				return stream_fail(c, "-ERR entries_added must be positive\r\n");
		} else if (!store_is(&option, "MAXDELETEDID")) {
			return stream_fail(c, "-ERR syntax error\r\n");
		} else if (!stream_id_of(c, &value, &set->deleted_max)) {
			return false;
		} else if (stream_id_compare(set->last, set->deleted_max) < 0) {
			return stream_fail(c,
			    "-ERR The ID specified in XSETID is smaller than the provided "
			    "max_deleted_entry_id\r\n");
		}
	}
	return true;
}

static bool
setting_fits(const struct stream *s, const struct setting *set)
{
	if (s->collection.side == 0)
		return stream_fail(s->c, "-ERR no such key\r\n");
	uint32_t top = stream_floor(s, STREAM_ENTRY, STREAM_ID_MAX);
	if (top != 0 && stream_id_compare(set->last, stream_id_at(s, top)) < 0)
		return stream_fail(s->c, "-ERR The ID specified in XSETID is smaller than the "
					 "target stream top item\r\n");
	return set->added < 0 || (uint64_t)set->added >= s->header.length ||
	       stream_fail(s->c,
		   "-ERR The entries_added specified in XSETID is smaller than the target "
		   "stream length\r\n");
}

void
store_xsetid(struct store_call *c)
{
	struct setting set;
	struct stream s;
	if (!setting_of(c, &set) || !stream_find(c, &c->arguments[0], &s) ||
	    !setting_fits(&s, &set))
		return;
	s.header.last = set.last;
	if (set.added >= 0)
		s.header.added = (uint64_t)set.added;
	if (!stream_id_is_zero(set.deleted_max))
		s.header.deleted_max = set.deleted_max;
	stream_save(&s);
	answer_ok(&c->answer);
}
