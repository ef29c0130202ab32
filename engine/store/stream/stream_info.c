/* SPDX-License-Identifier: Apache-2.0 */
/* XINFO: describes a stream, its groups and their consumers. The executor's core. */
#include "engine/store/stream/stream.h"

enum verb { STREAM, GROUPS, CONSUMERS, HELP, VERBS_COUNT };

enum { FULL_COUNT = 10 };

static const struct store_verb verbs[VERBS_COUNT] = {
    [STREAM] = {"stream", 2, UINT32_MAX, "STREAM key [FULL [COUNT n]]"},
    [GROUPS] = {"groups", 2, 2, "GROUPS key"},
    [CONSUMERS] = {"consumers", 3, 3, "CONSUMERS key group"},
    [HELP] = {"help", 1, 1, "HELP"},
};

static void
field(struct store_call *c, const char *name)
{
	answer_bulk(&c->answer, (const uint8_t *)name, (uint32_t)strlen(name));
}

static void
field_integer(struct store_call *c, const char *name, uint64_t value)
{
	field(c, name);
	answer_integer(&c->answer, (int64_t)value);
}

static void
field_id(struct store_call *c, const char *name, struct stream_id id)
{
	field(c, name);
	stream_id_answer(c, id);
}

static void
field_optional(struct store_call *c, const char *name, bool known, int64_t value)
{
	field(c, name);
	if (known)
		answer_integer(&c->answer, value);
	else
		answer_null(&c->answer);
}

/* Begins the map of a group or a consumer. */
static void
named_begin(struct store_call *c, uint32_t fields, struct command_argument name)
{
	answer_number(&c->answer, '%', fields);
	field(c, "name");
	answer_bulk(&c->answer, name.bytes, name.size);
}

/* Of the group or of the consumer, by `kind`. */
static void
pending_answer(const struct stream *s, enum stream_kind kind, uint64_t total, uint64_t count)
{
	struct store_call *c = s->c;
	struct stream_walk walk = stream_walk(s, kind, STREAM_ID_MIN);
	count = count < total ? count : total;
	field_integer(c, "pel-count", total);
	field(c, "pending");
	answer_number(&c->answer, '*', (int64_t)count);
	for (; count > 0 && !c->answer.full; count--) {
		uint8_t bytes[STREAM_NAME_SIZE_MAX];
		struct stream_pending pending;
		struct stream_id id = stream_id_at(s, stream_next(s, &walk));
		uint32_t record = stream_at(s, STREAM_PENDING, id);
		struct command_argument owner = stream_owner(s, record, bytes);
		stream_read(s, record, &pending, sizeof(pending));
		answer_number(&c->answer, '*', kind == STREAM_PENDING ? 4 : 3);
		stream_id_answer(c, id);
		if (kind == STREAM_PENDING)
			answer_bulk(&c->answer, owner.bytes, owner.size);
		answer_integer(&c->answer, (int64_t)pending.delivered_ms);
		answer_integer(&c->answer, pending.deliveries);
	}
}

/* `full`: so many pending entries of each; 0: only their number. */
static void
consumers_answer(struct stream *s, uint64_t full)
{
	struct store_call *c = s->c;
	struct stream_walk walk = stream_walk(s, STREAM_CONSUMER, STREAM_ID_MIN);
	uint32_t record;
	answer_number(&c->answer, '*', s->group.consumers_count);
	while (!c->answer.full && (record = stream_next(s, &walk)) != 0) {
		stream_read(s, record, &s->consumer, sizeof(s->consumer));
		named_begin(c, full != 0 ? 4 : 3, stream_name_at(s, &walk, record));
		if (full != 0) {
			field_integer(c, "seen-time", s->consumer.seen_ms);
			pending_answer(s, STREAM_OWNED, s->consumer.pending_count, full);
		} else {
			field_integer(c, "pending", s->consumer.pending_count);
			field_integer(c, "idle", (uint64_t)stream_idle_ms(s, s->consumer.seen_ms));
		}
	}
}

static void
groups_answer(struct stream *s, uint64_t full)
{
	struct store_call *c = s->c;
	struct stream_walk walk = stream_walk(s, STREAM_GROUP, STREAM_ID_MIN);
	uint32_t record;
	answer_number(&c->answer, '*', s->header.groups_count);
	while (!c->answer.full && (record = stream_next(s, &walk)) != 0) {
		int64_t lag;
		stream_read(s, record, &s->group, sizeof(s->group));
		named_begin(c, full != 0 ? 7 : 6, stream_name_at(s, &walk, record));
		if (full == 0) {
			field_integer(c, "consumers", s->group.consumers_count);
			field_integer(c, "pending", s->group.pending_count);
		}
		bool known = stream_group_lag(s, &lag);
		field_id(c, "last-delivered-id", s->group.delivered);
		field_optional(c, "entries-read", s->group.read >= 0, s->group.read);
		field_optional(c, "lag", known, lag);
		if (full != 0) {
			pending_answer(s, STREAM_PENDING, s->group.pending_count, full);
			field(c, "consumers");
			consumers_answer(s, full);
		}
	}
}

static void
field_entry(const struct stream *s, const char *name, uint32_t record)
{
	field(s->c, name);
	if (record != 0)
		stream_entry_answer(s, record);
	else
		answer_null(&s->c->answer);
}

/* False with an error as the answer. */
static bool
full_of(struct store_call *c, uint64_t *full)
{
	int64_t count = FULL_COUNT;
	*full = 0;
	if (c->count == 2)
		return true;
	if (!store_is(&c->arguments[2], "FULL") ||
	    (c->count != 3 && (c->count != 5 || !store_is(&c->arguments[3], "COUNT")))) {
		store_verb_error(c);
		return false;
	}
	if (c->count == 5) {
		struct store_words words = store_words_from(c, 4);
		struct command_argument word = store_word(&words);
		if (!store_integer_of(c, &word, &count))
			return false;
	}
	*full = count < 0 ? FULL_COUNT : count == 0 ? UINT64_MAX : (uint64_t)count;
	return true;
}

static void
stream_answer(struct stream *s)
{
	struct store_call *c = s->c;
	uint64_t full;
	if (!full_of(c, &full))
		return;
	answer_number(&c->answer, '%', full != 0 ? 9 : 10);
	field_integer(c, "length", s->header.length);
	/* There is no radix tree, but clients expect these. */
	field_integer(c, "radix-tree-keys", s->header.length);
	field_integer(c, "radix-tree-nodes", s->header.length / KV_NODE_ENTRIES + 1);
	field_id(c, "last-generated-id", s->header.last);
	field_id(c, "max-deleted-entry-id", s->header.deleted_max);
	field_integer(c, "entries-added", s->header.added);
	field_id(c, "recorded-first-entry-id", stream_first_id(s));
	if (full != 0) {
		field(c, "entries");
		stream_range_answer(s, (struct stream_range){STREAM_ID_MIN, STREAM_ID_MAX}, full);
		field(c, "groups");
		groups_answer(s, full);
		return;
	}
	field_integer(c, "groups", s->header.groups_count);
	field_entry(s, "first-entry", stream_ceiling(s, STREAM_ENTRY, STREAM_ID_MIN));
	field_entry(s, "last-entry", stream_floor(s, STREAM_ENTRY, STREAM_ID_MAX));
}

void
store_xinfo(struct store_call *c)
{
	struct stream s;
	enum verb verb = (enum verb)store_verb_of(c, verbs, VERBS_COUNT);
	if (verb == VERBS_COUNT || !stream_find(c, &c->arguments[1], &s))
		return;
	if (s.collection.side == 0)
		answer_text(&c->answer, "-ERR no such key\r\n");
	else if (verb == STREAM)
		stream_answer(&s);
	else if (verb == GROUPS)
		groups_answer(&s, 0);
	else if (stream_group_find(&s, &c->arguments[2]))
		consumers_answer(&s, 0);
	else
		stream_no_group_error(c);
}
