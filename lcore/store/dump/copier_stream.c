/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Copies a stream with its groups, consumers and pending entries. XCLAIM can make only an existing
 * entry pending, so a filler stands in for one that was deleted, until all groups are there.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "lcore/store/dump/copier_inner.h"

enum { ID_SIZE = 48, TRIM_COUNT = 10000 };

struct stream_id {
	uint64_t ms;
	uint64_t seq;
};

struct stream_copy {
	struct copier *c;
	struct dump_buffer info;
	struct dump_buffer groups;
	struct dump_buffer pending; /* an array of the ids that are pending in any group */
	struct dump_buffer fillers; /* an array of the ids of those behind the first entry */
	size_t pending_next;	    /* the first of `pending` that has not been passed */
	uint64_t leading;	    /* fillers before the first entry */
	uint64_t entries;
};

/* Takes a pending entry, as XPENDING lists it. */
typedef bool pending_visitor(
    struct stream_copy *s, struct command_argument group, struct reply entry, int64_t now_ms);

static const struct stream_id id_last = {UINT64_MAX, UINT64_MAX};

static struct stream_id
id_parse(struct command_argument word)
{
	char text[ID_SIZE];
	char *dash;
	(void)snprintf(text, sizeof(text), "%.*s", (int)word.size, (const char *)word.bytes);
	uint64_t ms = strtoull(text, &dash, 10);
	return (struct stream_id){ms, *dash == '-' ? strtoull(dash + 1, NULL, 10) : 0};
}

static struct command_argument
id_word(char text[ID_SIZE], struct stream_id id)
{
	(void)snprintf(text, ID_SIZE, "%" PRIu64 "-%" PRIu64, id.ms, id.seq);
	return dump_word(text);
}

static int
id_compare(const void *one, const void *other)
{
	const struct stream_id *a = one;
	const struct stream_id *b = other;
	if (a->ms != b->ms)
		return a->ms < b->ms ? -1 : 1;
	return (a->seq > b->seq) - (a->seq < b->seq);
}

/* False: there is no later id. */
static bool
id_advance(struct stream_id *id)
{
	return ++id->seq != 0 || ++id->ms != 0;
}

/* ---- Pending entries --------------------------------------------------------------- */

static bool
pending_visit(struct stream_copy *s, struct command_argument group, pending_visitor *visit)
{
	struct copier *c = s->c;
	struct stream_id next = {0};
	char from[ID_SIZE];
	char digits[DUMP_NUMBER_SIZE];
	for (uint32_t count = COPIER_PAGE; count == COPIER_PAGE;) {
		c->from->send(c->from,
		    DUMP_COMMAND(c->db, dump_word("XPENDING"), c->key, group, id_word(from, next),
			dump_word("+"), dump_number(digits, COPIER_PAGE)));
		c->from->send(c->from, DUMP_COMMAND(c->db, dump_word("TIME")));
		if (!c->from->receive(c->from, &c->page))
			return false;
		struct reply time = reply_of(&c->page);
		bool fine = reply_is_fine(time);
		struct reply list = reply_enter(&time);
		if (!fine || !reply_is_fine(time))
			return dump_fail(
			    "%s answers XPENDING or TIME with: %s", c->from->name, dump_error());
		int64_t now_ms = copier_time_ms(&time);
		for (count = 0; reply_has_more(list); count++) {
			struct reply entry = reply_enter(&list);
			if (!visit(s, group, entry, now_ms))
				return false;
			next = id_parse(reply_text(&entry));
			if (!id_advance(&next))
				return true;
		}
	}
	return true;
}

static bool
pending_note(
    struct stream_copy *s, struct command_argument group, struct reply entry, int64_t now_ms)
{
	struct stream_id id = id_parse(reply_text(&entry));
	(void)group;
	(void)now_ms;
	dump_append(&s->pending, &id, sizeof(id));
	return true;
}

static bool
pending_put(
    struct stream_copy *s, struct command_argument group, struct reply entry, int64_t now_ms)
{
	char digits[DUMP_NUMBER_SIZE];
	struct command_argument id = reply_text(&entry);
	struct command_argument consumer = reply_text(&entry);
	int64_t idle_ms = reply_number(&entry, 0);
	int64_t delivered_ms = idle_ms >= 0 && idle_ms <= now_ms ? now_ms - idle_ms : now_ms;
	return copier_put(s->c,
	    DUMP_COMMAND(s->c->db, dump_word("XCLAIM"), s->c->name, group, consumer, dump_word("0"),
		id, dump_word("TIME"), dump_number(digits, delivered_ms), dump_word("RETRYCOUNT"),
		reply_text(&entry), dump_word("FORCE"), dump_word("JUSTID")));
}

static bool
pending_collect(struct stream_copy *s)
{
	struct reply answer = reply_of(&s->groups);
	for (struct reply list = reply_enter(&answer); reply_has_more(list);) {
		if (!pending_visit(s, reply_field(reply_enter(&list), "name"), pending_note))
			return false;
	}
	if (s->pending.size > 0)
		qsort(s->pending.bytes, s->pending.size / sizeof(struct stream_id),
		    sizeof(struct stream_id), id_compare);
	return true;
}

/* ---- Entries ----------------------------------------------------------------------- */

/* Passes the pending ids up to `end`, and adds a filler for each but an existing `end`. */
static bool
fillers_put(struct stream_copy *s, struct stream_id end, bool exists)
{
	const struct stream_id *ids = (const void *)s->pending.bytes;
	size_t count = s->pending.size / sizeof(*ids);
	char text[ID_SIZE];
	for (; s->pending_next < count && id_compare(&ids[s->pending_next], &end) <= 0;
	     s->pending_next++) {
		const struct stream_id *id = &ids[s->pending_next];
		if ((exists && id_compare(id, &end) == 0) ||
		    (id > ids && id_compare(id, id - 1) == 0))
			continue;
		if (s->entries == 0)
			s->leading++;
		else
			dump_append(&s->fillers, id, sizeof(*id));
		if (!copier_put(s->c, DUMP_COMMAND(s->c->db, dump_word("XADD"), s->c->name,
					  id_word(text, *id), dump_word(""), dump_word(""))))
			return false;
	}
	return true;
}

static bool
entries_copy(struct stream_copy *s)
{
	struct copier *c = s->c;
	struct stream_id next = {0};
	struct command_argument word;
	char from[ID_SIZE];
	char digits[DUMP_NUMBER_SIZE];
	for (uint32_t page = COPIER_PAGE, count = page; count >= page;) {
		if (!reply_ask(c->from,
			DUMP_COMMAND(c->db, dump_word("XRANGE"), c->key, id_word(from, next),
			    dump_word("+"), dump_word("COUNT"), dump_number(digits, page)),
			&c->page)) {
			if (copier_page_shrink(&page))
				continue;
			return false;
		}
		struct reply answer = reply_of(&c->page);
		struct reply list = reply_enter(&answer);
		for (count = 0; reply_has_more(list); count++) {
			struct reply entry = reply_enter(&list);
			struct reply head = entry;
			next = id_parse(reply_text(&head));
			if (!fillers_put(s, next, true))
				return false;
			copier_begin(c, "XADD");
			while (reply_leaf(&entry, &word))
				copier_add(c, word);
			if (!copier_end(c))
				return false;
			s->entries++;
			if (!id_advance(&next))
				return true;
		}
	}
	return fillers_put(s, id_last, false);
}

/* Leading ones are trimmed, which unlike XDEL leaves the highest deleted id alone. */
static bool
fillers_remove(struct stream_copy *s)
{
	struct copier *c = s->c;
	const struct stream_id *ids = (const void *)s->fillers.bytes;
	char text[ID_SIZE];
	for (size_t i = 0; i < s->fillers.size / sizeof(*ids); i++) {
		if (!copier_put(
			c, DUMP_COMMAND(c->db, dump_word("XDEL"), c->name, id_word(text, ids[i]))))
			return false;
	}
	while (s->leading > 0) {
		s->leading -= s->leading < TRIM_COUNT ? s->leading : TRIM_COUNT;
		if (!copier_put(
			c, DUMP_COMMAND(c->db, dump_word("XTRIM"), c->name, dump_word("MAXLEN"),
			       dump_number(text, (int64_t)(s->entries + s->leading)))))
			return false;
	}
	return true;
}

/* ---- Groups ------------------------------------------------------------------------ */

static bool
group_copy(struct stream_copy *s, struct reply fields)
{
	struct copier *c = s->c;
	struct command_argument group = reply_field(fields, "name");
	struct command_argument read = reply_field(fields, "entries-read");
	struct dump_command *create =
	    DUMP_COMMAND(c->db, dump_word("XGROUP"), dump_word("CREATE"), c->name, group,
		reply_field(fields, "last-delivered-id"), dump_word("ENTRIESREAD"), read);
	create->count -= read.size == 0 ? 2 : 0;
	if (!copier_put(c, create) ||
	    !reply_ask(c->from,
		DUMP_COMMAND(c->db, dump_word("XINFO"), dump_word("CONSUMERS"), c->key, group),
		&c->page))
		return false;
	struct reply answer = reply_of(&c->page);
	for (struct reply list = reply_enter(&answer); reply_has_more(list);) {
		if (!copier_put(
			c, DUMP_COMMAND(c->db, dump_word("XGROUP"), dump_word("CREATECONSUMER"),
			       c->name, group, reply_field(reply_enter(&list), "name"))))
			return false;
	}
	return pending_visit(s, group, pending_put);
}

/* Only a group can create a stream that has never had an entry. */
static bool
empty_put(struct copier *c)
{
	return copier_put(c, DUMP_COMMAND(c->db, dump_word("XGROUP"), dump_word("CREATE"), c->name,
				 dump_word("g"), dump_word("0"), dump_word("MKSTREAM"))) &&
	       copier_put(c, DUMP_COMMAND(c->db, dump_word("XGROUP"), dump_word("DESTROY"), c->name,
				 dump_word("g")));
}

static bool
counters_put(struct stream_copy *s)
{
	struct copier *c = s->c;
	struct reply answer = reply_of(&s->info);
	struct reply fields = reply_enter(&answer);
	struct command_argument last = reply_field(fields, "last-generated-id");
	struct command_argument added = reply_field(fields, "entries-added");
	struct command_argument deleted = reply_field(fields, "max-deleted-entry-id");
	const struct stream_id ids[] = {id_parse(last), id_parse(deleted)};
	/* XSETID can go back below a deleted id, but not while it sets that. */
	bool rewound = id_compare(&ids[0], &ids[1]) < 0;
	struct dump_command *set =
	    DUMP_COMMAND(c->db, dump_word("XSETID"), c->name, rewound ? deleted : last,
		dump_word("ENTRIESADDED"), added, dump_word("MAXDELETEDID"), deleted);
	set->count -= added.size == 0 ? 4 : 0;
	return copier_put(c, set) &&
	       (!rewound || copier_put(c, DUMP_COMMAND(c->db, dump_word("XSETID"), c->name, last)));
}

/* The counters are read last, so that they cover entries that a live source has added meanwhile. */
bool
copier_stream(struct copier *c)
{
	struct stream_copy s = {.c = c};
	bool fine =
	    reply_ask(c->from, DUMP_COMMAND(c->db, dump_word("XINFO"), dump_word("GROUPS"), c->key),
		&s.groups) &&
	    pending_collect(&s) && entries_copy(&s) && (c->written || empty_put(c));
	struct reply answer = reply_of(&s.groups);
	for (struct reply list = reply_enter(&answer); fine && reply_has_more(list);)
		fine = group_copy(&s, reply_enter(&list));
	fine = fine && fillers_remove(&s) &&
	       reply_ask(c->from,
		   DUMP_COMMAND(c->db, dump_word("XINFO"), dump_word("STREAM"), c->key), &s.info) &&
	       counters_put(&s);
	dump_free(&s.info);
	dump_free(&s.groups);
	dump_free(&s.pending);
	dump_free(&s.fillers);
	return fine;
}
