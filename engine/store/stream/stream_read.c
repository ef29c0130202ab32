/* SPDX-License-Identifier: Apache-2.0 */
/* Commands that read entries: XLEN, XRANGE, XREAD, XREADGROUP. The executor's core. */
#include "engine/store/mail/store_mail.h"
#include "engine/store/stream/stream.h"

void
store_xlen(struct store_call *c)
{
	struct stream s;
	if (stream_find(c, &c->arguments[0], &s))
		answer_integer(&c->answer, (int64_t)s.header.length);
}

static void
reverse_answer(const struct stream *s, struct stream_range range, uint64_t count)
{
	struct store_answer *answer = &s->c->answer;
	uint32_t begin = answer_begin(answer, STORE_AGGREGATE_SIZE);
	uint32_t found = 0;
	for (; found < count && !answer->full; found++) {
		uint32_t record = stream_floor(s, STREAM_ENTRY, range.last);
		if (record == 0)
			break;
		range.last = stream_id_at(s, record);
		if (stream_id_compare(range.last, range.first) < 0)
			break;
		stream_entry_answer(s, record);
		(void)stream_id_decrement(&range.last); /* no entry is 0-0 */
	}
	answer_end(answer, begin, '*', found);
}

void
store_xrange(struct store_call *c)
{
	bool reverse = c->id == COMMAND_XREVRANGE;
	struct stream_range range;
	struct stream s;
	int64_t count = INT64_MAX;
	if (!stream_first_of(c, &c->arguments[reverse ? 2 : 1], &range.first) ||
	    !stream_last_of(c, &c->arguments[reverse ? 1 : 2], &range.last))
		return;
	for (struct store_words words = store_words_from(c, 3); words.left > 0;) {
		struct command_argument option;
		struct command_argument value;
		if (!store_option(c, &words, &option, &value))
			return;
		if (!store_is(&option, "COUNT")) {
			store_syntax_error(c);
			return;
		}
		if (!store_integer_of(c, &value, &count))
			return;
	}
	if (!stream_find(c, &c->arguments[0], &s))
		return;
	if (s.collection.side == 0)
		answer_number(&c->answer, '*', 0);
	else if (count <= 0)
		answer_null(&c->answer);
	else if (reverse)
		reverse_answer(&s, range, (uint64_t)count);
	else
		stream_range_answer(&s, range, (uint64_t)count);
}

/* ---- XREAD and XREADGROUP: what they ask for ---------------------------- */

static bool
timeout_of(struct store_call *c, struct command_argument word, struct stream_reading *r)
{
	r->blocks = true;
	if (!store_integer(word.bytes, word.size, &r->timeout_ms))
		return stream_fail(c, "-ERR timeout is not an integer or out of range\r\n");
	return r->timeout_ms >= 0 || stream_fail(c, "-ERR timeout is negative\r\n");
}

static bool
count_of(struct store_call *c, struct command_argument word, struct stream_reading *r)
{
	int64_t count;
	if (!store_integer_of(c, &word, &count))
		return false;
	r->count = count > 0 ? (uint64_t)count : UINT64_MAX;
	return true;
}

/* An option other than STREAMS. */
static bool
option_of(struct store_call *c, const struct command_argument *option, struct store_words *words,
    struct stream_reading *r)
{
	bool may_group = c->id == COMMAND_XREADGROUP;
	if (store_is(option, "BLOCK") && words->left > 0)
		return timeout_of(c, store_word(words), r);
	if (store_is(option, "COUNT") && words->left > 0)
		return count_of(c, store_word(words), r);
	if (store_is(option, "GROUP") && words->left >= 2) {
		r->grouped = true;
		r->group = store_word(words);
		r->consumer = store_word(words);
		return may_group || stream_fail(c, "-ERR The GROUP option is only supported by "
						   "XREADGROUP. You called XREAD instead.\r\n");
	}
	if (!store_is(option, "NOACK"))
		return stream_fail(c, "-ERR syntax error\r\n");
	r->no_ack = true;
	return may_group ||
	       stream_fail(c, "-ERR The NOACK option is only supported by XREADGROUP. You "
			      "called XREAD instead.\r\n");
}

bool
stream_reading_of(struct store_call *c, struct stream_reading *r)
{
	struct store_words words = c->words;
	*r = (struct stream_reading){.count = UINT64_MAX};
	for (;;) {
		if (words.left == 0)
			return stream_fail(c, "-ERR syntax error\r\n");
		struct command_argument option = store_word(&words);
		if (store_is(&option, "STREAMS") && words.left > 0)
			break;
		if (!option_of(c, &option, &words, r))
			return false;
	}
	if (words.left % 2 != 0)
		return stream_fail(c,
		    "-ERR Unbalanced XREAD list of streams: for each stream key an ID "
		    "or '$' must be specified.\r\n");
	r->keys = (struct store_words){words.at, words.left / 2};
	while (words.left > r->keys.left)
		(void)store_word(&words);
	r->ids = words;
	return r->grouped || c->id != COMMAND_XREADGROUP ||
	       stream_fail(c, "-ERR Missing GROUP option for XREADGROUP\r\n");
}

/* One of the streams that are read. */
struct source {
	struct stream stream;
	struct command_argument key;
	struct stream_id after;
	bool history; /* the consumer's pending entries, instead of new ones */
};

static bool
has_blocked(const struct store_call *c)
{
	return c->wait != NULL && c->wait->again;
}

/* To a reader that has blocked, a key of another type is an empty stream, and a group may be gone.
 */
static bool
source_find(struct store_call *c, const struct stream_reading *r, struct source *source)
{
	struct stream *s = &source->stream;
	uint32_t begin = c->answer.size;
	if (!stream_find(c, &source->key, s)) {
		if (!has_blocked(c))
			return false;
		c->answer.size = begin;
		*s = (struct stream){.c = c};
	}
	if (!r->grouped || stream_group_find(s, &r->group))
		return true;
	if (has_blocked(c))
		return stream_fail(c, s->collection.side == 0
					  ? "-UNBLOCKED the stream key no longer exists\r\n"
					  : "-NOGROUP the consumer group this client was blocked "
					    "on no longer exists\r\n");
	store_quoting_error(c,
	    "-NOGROUP No such key '%s' or consumer group '%s' in XREADGROUP with GROUP option",
	    &source->key, &r->group);
	return false;
}

/* Where a waiter's request has what `$` meant for the key that was last taken out of `r`. */
static uint64_t
noted_offset(const struct stream_reading *r)
{
	static_assert(sizeof(struct stream_id) == MAIL_STREAM_ID_SIZE, "the front end leaves room");
	return (uint64_t)r->keys.left * MAIL_STREAM_ID_SIZE;
}

/* Takes the next key and id out of `r`. */
static bool
source_of(struct store_call *c, struct stream_reading *r, struct source *source)
{
	struct stream *s = &source->stream;
	struct command_argument id = store_word(&r->ids);
	source->key = store_word(&r->keys);
	source->history = false;
	c->work--;
	if (!source_find(c, r, source))
		return false;
	if (store_is(&id, "$")) {
		source->after = s->header.last;
		if (has_blocked(c))
			memcpy(&source->after, c->wait->rest.bytes + noted_offset(r),
			    sizeof(source->after));
		return !r->grouped ||
		       stream_fail(c,
			   "-ERR The $ ID is meaningless in the context of XREADGROUP: you want "
			   "to read the history of this consumer by specifying a proper ID, or "
			   "use the > ID to get new messages. The $ ID would just return an "
			   "empty result set.\r\n");
	}
	if (store_is(&id, ">")) {
		source->after = s->group.delivered;
		return r->grouped ||
		       stream_fail(c,
			   "-ERR The > ID can be specified only when calling XREADGROUP using "
			   "the GROUP <group> <consumer> option.\r\n");
	}
	source->history = r->grouped;
	return stream_id_of(c, &id, &source->after);
}

/* ---- XREAD and XREADGROUP: what they answer ----------------------------- */

/* Returns false for lack of space. */
static bool
entry_deliver(struct stream *s, const struct stream_reading *r, struct stream_id id)
{
	const struct stream_pending first = {s->c->store->now_ms, 1};
	if (!r->grouped)
		return true;
	stream_group_advance(s, id);
	return r->no_ack || stream_pending_assign(s, id, &first);
}

static void
entry_redeliver(struct stream *s, struct stream_id id)
{
	struct stream_pending pending;
	uint32_t record = stream_at(s, STREAM_PENDING, id);
	stream_read(s, record, &pending, sizeof(pending));
	pending.delivered_ms = s->c->store->now_ms;
	pending.deliveries += pending.deliveries < INT64_MAX ? 1 : 0;
	stream_write(s, record, &pending, sizeof(pending));
}

/*
 * A reader comes back for more, so a backlog is no error: the answer ends before the entry that
 * would take it beyond this size, unless that is its first.
 */
enum { READ_SIZE_MAX = 512 << 10, READ_ENTRIES_MAX = 20000 };

struct progress {
	uint32_t begin; /* of the answer */
	uint32_t entries;
	bool ended;
};

static bool
has_room(const struct stream *s, uint32_t entry, struct progress *p)
{
	uint32_t size = entry == 0 ? 0 : kv_record_size(&s->c->store->heap, entry);
	p->ended |= p->entries == READ_ENTRIES_MAX || s->c->answer.full ||
		    (p->entries > 0 && s->c->answer.size - p->begin + size > READ_SIZE_MAX);
	return !p->ended;
}

/* Returns the number of entries. */
static uint32_t
entries_answer(struct source *source, const struct stream_reading *r, struct progress *p)
{
	struct stream *s = &source->stream;
	struct store_call *c = s->c;
	struct stream_id id = source->after;
	uint32_t found = 0;
	for (; found < r->count && stream_id_increment(&id); found++, p->entries++) {
		uint32_t record =
		    stream_ceiling(s, source->history ? STREAM_OWNED : STREAM_ENTRY, id);
		if (record == 0)
			break;
		id = stream_id_at(s, record);
		record = source->history ? stream_at(s, STREAM_ENTRY, id) : record;
		if (!has_room(s, record, p))
			break;
		if (record == 0) {
			answer_number(&c->answer, '*', 2);
			stream_id_answer(c, id);
			answer_null(&c->answer);
			continue;
		}
		stream_entry_answer(s, record);
		if (source->history)
			entry_redeliver(s, id);
		else if (!entry_deliver(s, r, id))
			break;
	}
	return found;
}

/* Returns whether it has answered the key and its entries. */
static bool
source_answer(struct source *source, const struct stream_reading *r, struct progress *p)
{
	struct stream *s = &source->stream;
	struct store_answer *answer = &s->c->answer;
	struct store_answer before = *answer;
	uint32_t top = stream_floor(s, STREAM_ENTRY, STREAM_ID_MAX);
	bool has_news = top != 0 && stream_id_compare(stream_id_at(s, top), source->after) > 0;
	if (!source->history && !has_news)
		return false;
	if (r->grouped && !stream_consumer_see(s, &r->consumer))
		return false;
	answer_bulk(answer, source->key.bytes, source->key.size);
	uint32_t begin = answer_begin(answer, STORE_AGGREGATE_SIZE);
	uint32_t found = entries_answer(source, r, p);
	answer_end(answer, begin, '*', found);
	if (r->grouped && (!stream_consumer_save(s) || !stream_group_save(s)))
		return false;
	/* An empty history would say that nothing is pending. */
	if (found == 0 && p->ended && !answer->full) {
		*answer = before;
		return false;
	}
	return true;
}

static void
xread_block(struct store_call *c, struct stream_reading r)
{
	struct store_wanted wanted = {r.keys, KV_STREAM, 0, (uint64_t)r.timeout_ms};
	struct source source;
	if (r.grouped) {
		struct kv_key name = kv_key(r.group.bytes, r.group.size);
		wanted.group = kv_index_hash(&c->store->index, &name) | 1;
	}
	uint8_t *noted = wait_block(c, &wanted);
	while (noted != NULL && r.keys.left > 0 && source_of(c, &r, &source))
		memcpy(noted + noted_offset(&r), &source.after, sizeof(source.after));
}

static void
xread(struct store_call *c)
{
	struct stream_reading r;
	struct source source;
	if (!stream_reading_of(c, &r))
		return;
	const struct stream_reading all = r;
	if (c->wait != NULL && c->wait->rest.size < noted_offset(&r)) {
		store_syntax_error(c);
		return;
	}
	for (struct stream_reading each = r; each.keys.left > 0;) {
		if (!source_of(c, &each, &source))
			return;
	}
	if (r.grouped && !stream_name_fits(c, &r.consumer))
		return;
	struct progress p = {.begin = answer_begin(&c->answer, STORE_AGGREGATE_SIZE)};
	uint32_t answered = 0;
	while (r.keys.left > 0 && c->limit == KV_OK && !p.ended && source_of(c, &r, &source))
		answered += source_answer(&source, &r, &p) ? 1 : 0;
	if (answered > 0 || c->answer.full) {
		answer_end(&c->answer, p.begin, '%', answered);
		return;
	}
	c->answer.size = p.begin;
	if (r.blocks && c->limit == KV_OK)
		xread_block(c, all);
	else
		answer_null(&c->answer);
}

void
store_xread(struct store_call *c)
{
	if (c->id == COMMAND_XREAD)
		xread(c);
	else
		stream_atomically(c, xread);
}
