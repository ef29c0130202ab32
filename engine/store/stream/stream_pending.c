/* SPDX-License-Identifier: Apache-2.0 */
/* Commands on pending entries: XACK, XPENDING, XCLAIM, XAUTOCLAIM. The executor's core. */
#include "engine/store/stream/stream.h"

enum {
	AUTOCLAIM_COUNT = 100,
	AUTOCLAIM_LOOKS = 10,	       /* pending entries that are looked at, per COUNT */
	AUTOCLAIM_COUNT_MAX = 10000,   /* a larger COUNT ends sooner, and returns a cursor */
	AUTOCLAIM_SIZE_MAX = 512 << 10 /* likewise */
};

void
store_xack(struct store_call *c)
{
	struct stream s;
	struct stream_id id;
	int64_t removed = 0;
	if (!stream_find(c, &c->arguments[0], &s))
		return;
	bool exists = stream_group_find(&s, &c->arguments[1]);
	/* All ids are checked before the first is removed. */
	for (uint32_t pass = 0; pass < 2 && exists; pass++) {
		for (struct store_words words = store_words_from(c, 2); words.left > 0;) {
			struct command_argument word = store_word(&words);
			if (!stream_id_of(c, &word, &id))
				return;
			uint32_t record = pass == 0 ? 0 : stream_at(&s, STREAM_PENDING, id);
			if (record != 0) {
				stream_pending_remove(&s, record);
				removed++;
			}
		}
	}
	if (removed > 0)
		(void)stream_group_save(&s); /* in place */
	answer_integer(&c->answer, removed);
}

/* ---- XPENDING ---------------------------------------------------------- */

static void
summary_answer(struct stream *s)
{
	struct store_call *c = s->c;
	answer_number(&c->answer, '*', 4);
	answer_integer(&c->answer, (int64_t)s->group.pending_count);
	if (s->group.pending_count == 0) {
		answer_text(&c->answer, "_\r\n_\r\n_\r\n");
		return;
	}
	stream_id_answer(c, stream_id_at(s, stream_ceiling(s, STREAM_PENDING, STREAM_ID_MIN)));
	stream_id_answer(c, stream_id_at(s, stream_floor(s, STREAM_PENDING, STREAM_ID_MAX)));
	uint32_t begin = answer_begin(&c->answer, STORE_AGGREGATE_SIZE);
	struct stream_walk walk = stream_walk(s, STREAM_CONSUMER, STREAM_ID_MIN);
	uint32_t found = 0;
	uint32_t record;
	while (!c->answer.full && (record = stream_next(s, &walk)) != 0) {
		uint8_t bytes[STORE_ANSWER_SMALL];
		struct store_answer number = {.bytes = bytes, .capacity = sizeof(bytes)};
		struct command_argument name = stream_name_at(s, &walk, record);
		stream_read(s, record, &s->consumer, sizeof(s->consumer));
		if (s->consumer.pending_count == 0)
			continue;
		answer_integer(&number, s->consumer.pending_count);
		answer_number(&c->answer, '*', 2);
		answer_bulk(&c->answer, name.bytes, name.size);
		answer_bulk(&c->answer, bytes + 1, number.size - 3); /* its digits */
		found++;
	}
	answer_end(&c->answer, begin, '*', found);
}

struct listing {
	struct stream_range range;
	int64_t idle_min_ms;
	int64_t count;
	bool of_consumer;
	struct command_argument consumer;
};

static bool
listing_of(struct store_call *c, struct listing *l)
{
	bool has_idle = store_is(&c->arguments[2], "IDLE");
	if (c->count < 5 || c->count > 8) {
		store_syntax_error(c);
		return false;
	}
	if (has_idle && !store_integer_of(c, &c->arguments[3], &l->idle_min_ms))
		return false;
	struct store_words words = store_words_from(c, has_idle ? 4 : 2);
	if (words.left < 3) {
		store_syntax_error(c);
		return false;
	}
	struct command_argument first = store_word(&words);
	struct command_argument last = store_word(&words);
	struct command_argument count = store_word(&words);
	l->of_consumer = words.left > 0;
	if (l->of_consumer)
		l->consumer = store_word(&words);
	return store_integer_of(c, &count, &l->count) &&
	       stream_first_of(c, &first, &l->range.first) &&
	       stream_last_of(c, &last, &l->range.last);
}

static void
listing_answer(struct stream *s, const struct listing *l)
{
	struct store_call *c = s->c;
	uint32_t begin = answer_begin(&c->answer, STORE_AGGREGATE_SIZE);
	struct stream_walk walk =
	    stream_walk(s, l->of_consumer ? STREAM_OWNED : STREAM_PENDING, l->range.first);
	uint32_t found = 0;
	uint32_t record;
	for (uint32_t seen = 0; found < l->count && (record = stream_next(s, &walk)) != 0; seen++) {
		uint8_t bytes[STREAM_NAME_SIZE_MAX];
		struct stream_pending pending;
		struct stream_id id = stream_id_at(s, record);
		if (stream_id_compare(id, l->range.last) > 0 || c->answer.full)
			break;
		if (seen == STORE_KEYS_MAX) {
			stream_refuse(
			    c, begin, "-ERR more than 250000 pending entries to visit\r\n");
			return;
		}
		record = l->of_consumer ? stream_at(s, STREAM_PENDING, id) : record;
		stream_read(s, record, &pending, sizeof(pending));
		if (stream_idle_ms(s, pending.delivered_ms) < l->idle_min_ms)
			continue;
		struct command_argument owner = stream_owner(s, record, bytes);
		answer_number(&c->answer, '*', 4);
		stream_id_answer(c, id);
		answer_bulk(&c->answer, owner.bytes, owner.size);
		answer_integer(&c->answer, stream_idle_ms(s, pending.delivered_ms));
		answer_integer(&c->answer, pending.deliveries);
		found++;
	}
	answer_end(&c->answer, begin, '*', found);
}
static_assert(STORE_KEYS_MAX == 250000, "the error names it");

void
store_xpending(struct store_call *c)
{
	struct listing l = {0};
	struct stream s;
	if ((c->count > 2 && !listing_of(c, &l)) || !stream_group_of(c, &s))
		return;
	if (c->count == 2)
		summary_answer(&s);
	else if (l.of_consumer && !stream_consumer_find(&s, &l.consumer))
		answer_number(&c->answer, '*', 0);
	else
		listing_answer(&s, &l);
}

/* ---- XCLAIM, XAUTOCLAIM ------------------------------------------------- */

struct claim {
	int64_t idle_min_ms;
	int64_t delivered_ms;
	int64_t deliveries; /* below 0: one more than before */
	bool forced;
	bool just_id;
	bool begun; /* the consumer has been looked up */
	struct stream_id last;
};

static bool
number_of(struct store_call *c, struct command_argument word, int64_t *number, const char *error)
{
	if (store_integer(word.bytes, word.size, number))
		return true;
	answer_text(&c->answer, error);
	return false;
}

enum claimed { CLAIMED, CLAIM_SKIPPED, CLAIM_DELETED };

/* Gives the entry to the command's consumer and answers it, or forgets one that was deleted. */
static enum claimed
entry_claim(struct stream *s, struct claim *claim, struct stream_id id)
{
	struct stream_pending pending = {.deliveries = 1};
	uint32_t entry = stream_at(s, STREAM_ENTRY, id);
	uint32_t record = stream_at(s, STREAM_PENDING, id);
	if (record == 0 && (entry == 0 || !claim->forced))
		return CLAIM_SKIPPED;
	if (entry == 0) {
		stream_pending_remove(s, record);
		return CLAIM_DELETED;
	}
	if (record != 0) {
		stream_read(s, record, &pending, sizeof(pending));
		if (stream_idle_ms(s, pending.delivered_ms) < claim->idle_min_ms)
			return CLAIM_SKIPPED;
	}
	pending.delivered_ms = (uint64_t)claim->delivered_ms;
	if (claim->deliveries >= 0)
		pending.deliveries = claim->deliveries;
	else if (!claim->just_id && pending.deliveries < INT64_MAX)
		pending.deliveries++;
	if (claim->just_id)
		stream_id_answer(s->c, id);
	else
		stream_entry_answer(s, entry);
	claim->begun = claim->begun || stream_consumer_see(s, &s->c->arguments[2]);
	if (claim->begun)
		(void)stream_pending_assign(s, id, &pending);
	return CLAIMED;
}

static void
claim_end(struct stream *s, const struct claim *claim)
{
	if (!claim->begun || stream_consumer_save(s))
		(void)stream_group_save(s);
}

static bool
claim_option_of(struct store_call *c, struct store_words *words, struct claim *claim)
{
	struct command_argument word = store_word(words);
	int64_t idle_ms;
	if (store_is(&word, "FORCE")) {
		claim->forced = true;
	} else if (store_is(&word, "JUSTID")) {
		claim->just_id = true;
	} else if (words->left > 0 && store_is(&word, "IDLE")) {
		if (!number_of(c, store_word(words), &idle_ms,
			"-ERR Invalid IDLE option argument for XCLAIM\r\n"))
			return false;
		claim->delivered_ms = idle_ms < 0 ? -1 : (int64_t)c->store->now_ms - idle_ms;
	} else if (words->left > 0 && store_is(&word, "TIME")) {
		return number_of(c, store_word(words), &claim->delivered_ms,
		    "-ERR Invalid TIME option argument for XCLAIM\r\n");
	} else if (words->left > 0 && store_is(&word, "RETRYCOUNT")) {
		return number_of(c, store_word(words), &claim->deliveries,
		    "-ERR Invalid RETRYCOUNT option argument for XCLAIM\r\n");
	} else if (words->left > 0 && store_is(&word, "LASTID")) {
		word = store_word(words);
		return stream_id_of(c, &word, &claim->last);
	} else {
		store_quoting_error(c, "-ERR Unrecognized XCLAIM option '%s'", &word, NULL);
		return false;
	}
	return true;
}

/* Takes the next word if it is an id. */
static bool
id_take(struct store_words *words, struct stream_id *id)
{
	struct store_words rest = *words;
	if (rest.left == 0)
		return false;
	struct command_argument word = store_word(&rest);
	if (!stream_id_parse(&word, 0, id))
		return false;
	*words = rest;
	return true;
}

static void
xclaim(struct store_call *c)
{
	struct claim claim = {.delivered_ms = -1, .deliveries = -1};
	struct stream s;
	struct stream_id id;
	if (!stream_group_of(c, &s) || !stream_name_fits(c, &c->arguments[2]) ||
	    !number_of(c, c->arguments[3], &claim.idle_min_ms,
		"-ERR Invalid min-idle-time argument for XCLAIM\r\n"))
		return;
	struct store_words words = store_words_from(c, 4);
	while (id_take(&words, &id))
		c->work--;
	while (words.left > 0) {
		if (!claim_option_of(c, &words, &claim))
			return;
	}
	if (claim.delivered_ms < 0 || (uint64_t)claim.delivered_ms > c->store->now_ms)
		claim.delivered_ms = (int64_t)c->store->now_ms;
	if (stream_id_compare(claim.last, s.group.delivered) > 0)
		s.group.delivered = claim.last;
	uint32_t begin = answer_begin(&c->answer, STORE_AGGREGATE_SIZE);
	uint32_t found = 0;
	words = store_words_from(c, 4);
	while (c->limit == KV_OK && !c->answer.full && id_take(&words, &id))
		found += entry_claim(&s, &claim, id) == CLAIMED ? 1 : 0;
	answer_end(&c->answer, begin, '*', found);
	claim_end(&s, &claim);
}

void
store_xclaim(struct store_call *c)
{
	stream_atomically(c, xclaim);
}

static bool
autoclaim_of(struct store_call *c, struct claim *claim, struct stream_id *first, int64_t *count)
{
	static const char bad_count[] = "-ERR COUNT must be > 0\r\n";
	struct store_words words = store_words_from(c, 4);
	struct command_argument word = store_word(&words);
	if (!number_of(c, c->arguments[3], &claim->idle_min_ms,
		"-ERR Invalid min-idle-time argument for XAUTOCLAIM\r\n") ||
	    !stream_first_of(c, &word, first))
		return false;
	while (words.left > 0) {
		word = store_word(&words);
		if (store_is(&word, "JUSTID")) {
			claim->just_id = true;
		} else if (words.left == 0 || !store_is(&word, "COUNT")) {
			store_syntax_error(c);
			return false;
		} else if (!number_of(c, store_word(&words), count, bad_count)) {
			return false;
		} else if (*count < 1 || *count > INT64_MAX / (int64_t)sizeof(struct stream_id)) {
			answer_text(&c->answer, bad_count);
			return false;
		}
	}
	*count = *count < AUTOCLAIM_COUNT_MAX ? *count : AUTOCLAIM_COUNT_MAX;
	return true;
}

/* What XAUTOCLAIM will look at: the pending entries from range.first to before range.last. */
struct sweep {
	struct stream_range range;
	bool more; /* else to the end */
	uint32_t deleted_count;
};

static struct sweep
sweep_plan(struct stream *s, const struct claim *claim, struct stream_id first, int64_t count)
{
	struct sweep sweep = {.range.first = first};
	struct stream_walk walk = stream_walk(s, STREAM_PENDING, first);
	uint64_t size = 0;
	uint32_t record;
	for (int64_t looks = count * AUTOCLAIM_LOOKS; (record = stream_next(s, &walk)) != 0;
	     looks--) {
		struct stream_pending pending;
		struct stream_id id = stream_id_at(s, record);
		uint32_t entry = stream_at(s, STREAM_ENTRY, id);
		stream_read(s, record, &pending, sizeof(pending));
		bool due =
		    entry == 0 || stream_idle_ms(s, pending.delivered_ms) >= claim->idle_min_ms;
		uint64_t before = size;
		size += due ? STREAM_ID_TEXT_SIZE : 0;
		if (due && entry != 0 && !claim->just_id)
			size += kv_record_size(&s->c->store->heap, entry);
		if (looks == 0 || count == 0 || (before > 0 && size > AUTOCLAIM_SIZE_MAX)) {
			sweep.range.last = id;
			sweep.more = true;
			break;
		}
		count -= due ? 1 : 0;
		sweep.deleted_count += entry == 0 ? 1 : 0;
	}
	return sweep;
}

/* Answers an array: of the entries that it claims, or of the ids of deleted ones. */
static void
sweep_run(struct stream *s, struct claim *claim, const struct sweep *sweep, bool deleted)
{
	struct store_call *c = s->c;
	uint32_t begin = answer_begin(&c->answer, STORE_AGGREGATE_SIZE);
	struct stream_id id = sweep->range.first;
	uint32_t found = 0;
	bool goes_on = !deleted || sweep->deleted_count > 0;
	for (; goes_on && c->limit == KV_OK && !c->answer.full;
	     goes_on = stream_id_increment(&id)) {
		uint32_t record = stream_ceiling(s, STREAM_PENDING, id);
		if (record == 0)
			break;
		id = stream_id_at(s, record);
		if (sweep->more && stream_id_compare(id, sweep->range.last) >= 0)
			break;
		if (deleted != (stream_at(s, STREAM_ENTRY, id) == 0))
			continue;
		enum claimed claimed = entry_claim(s, claim, id);
		if (claimed == CLAIM_DELETED)
			stream_id_answer(c, id);
		found += claimed != CLAIM_SKIPPED ? 1 : 0;
	}
	answer_end(&c->answer, begin, '*', found);
}

static void
xautoclaim(struct store_call *c)
{
	struct claim claim = {.delivered_ms = (int64_t)c->store->now_ms, .deliveries = -1};
	struct stream_id first;
	struct stream s;
	int64_t count = AUTOCLAIM_COUNT;
	if (!autoclaim_of(c, &claim, &first, &count) || !stream_group_of(c, &s) ||
	    !stream_name_fits(c, &c->arguments[2]))
		return;
	struct sweep sweep = sweep_plan(&s, &claim, first, count);
	answer_number(&c->answer, '*', 3);
	stream_id_answer(c, sweep.range.last);
	sweep_run(&s, &claim, &sweep, false);
	sweep_run(&s, &claim, &sweep, true);
	claim_end(&s, &claim);
}

void
store_xautoclaim(struct store_call *c)
{
	stream_atomically(c, xautoclaim);
}
