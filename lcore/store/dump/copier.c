/* SPDX-License-Identifier: Apache-2.0 */
/* See copier.h. */
#include <stdckdint.h>
#include <stdio.h>
#include <sys/random.h>

#include "config/limits.h"
#include "engine/base/systime.h"
#include "engine/store/mail/store_events.h"
#include "lcore/store/dump/copier_inner.h"

enum {
	WRITE_SIZE = 64 << 10, /* a command of several elements stays below this */
	/* A longer name and a value of 1 MiB would not fit one command, so the key is renamed. */
	NAME_SIZE_MAX = 256,
};

struct collection {
	const char *type;
	const char *read;
	const char *write;
	uint32_t width; /* words of an element */
	bool ranked;	/* read by ranks, not by a cursor */
};

static const struct collection collections[] = {
    {"hash", "HSCAN", "HSET", 2, false},
    {"set", "SSCAN", "SADD", 1, false},
    {"list", "LRANGE", "RPUSH", 1, true},
    {"zset", "ZRANGE", "ZADD", 2, true},
};

/* ---- Writing ----------------------------------------------------------------------- */

bool
copier_put(struct copier *c, const struct dump_command *command)
{
	enum dump_outcome outcome = c->to->put(c->to, command);
	c->refused = outcome == DUMP_REFUSED;
	c->written = true;
	dump_progress(c->what, c->counts.keys, c->keys_total);
	return outcome == DUMP_TAKEN;
}

void
copier_add(struct copier *c, struct command_argument word)
{
	dump_append(&c->words, &word, sizeof(word));
}

void
copier_begin(struct copier *c, const char *command)
{
	c->words.size = 0;
	copier_add(c, dump_word(command));
	copier_add(c, c->name);
}

bool
copier_end(struct copier *c)
{
	uint32_t count = (uint32_t)(c->words.size / sizeof(struct command_argument));
	return copier_put(c, &(struct dump_command){c->db, count, (void *)c->words.bytes});
}

int64_t
copier_time_ms(struct reply *time)
{
	struct reply parts = reply_enter(time);
	uint64_t seconds = (uint64_t)reply_number(&parts, 0);
	return (int64_t)(seconds * 1000 + (uint64_t)reply_number(&parts, 0) / 1000);
}

/* ---- Collections ------------------------------------------------------------------- */

/*
 * A hash may have been renamed, so that its name no longer fits one command with an element. The
 * empty name always does, and is free: database_copy() takes that key last.
 */
static bool
name_shorten(struct copier *c)
{
	const struct command_argument name = c->name;
	if (name.size == 0)
		return true;
	c->name = dump_word("");
	return !c->written ||
	       copier_put(c, DUMP_COMMAND(c->db, dump_word("RENAME"), name, c->name));
}

static bool
elements_put(struct copier *c, const struct collection *k, struct reply elements, uint32_t *count)
{
	struct command_argument words[2] = {{0}};
	bool scored = k->ranked && k->width == 2; /* a score is read last and written first */
	uint64_t size = 0;
	for (*count = 0; reply_leaf(&elements, &words[scored]); ++*count) {
		if (k->width == 2 && !reply_leaf(&elements, &words[!scored]))
			return dump_fail("%s answers %s with half a pair", c->from->name, k->read);
		uint64_t more = 1ull + words[0].size + words[1].size + DUMP_NUMBER_SIZE;
		if (size > 0 && size + more > WRITE_SIZE) {
			if (!copier_end(c))
				return false;
			size = 0;
		}
		if (more > LIMIT_VALUE_SIZE && !name_shorten(c))
			return false;
		if (size == 0)
			copier_begin(c, k->write);
		for (uint32_t i = 0; i < k->width; i++)
			copier_add(c, words[i]);
		size += more;
	}
	return size == 0 || copier_end(c);
}

bool
copier_page_shrink(uint32_t *count)
{
	bool several = *count > 1;
	*count = (*count + 7) / 8;
	return several && strstr(dump_error(), "answer exceeds") != NULL;
}

static bool
ranks_copy(struct copier *c, const struct collection *k)
{
	char digits[2][DUMP_NUMBER_SIZE];
	int64_t first = 0;
	for (uint32_t page = COPIER_PAGE, count = page; count >= page;) {
		struct dump_command *read =
		    DUMP_COMMAND(c->db, dump_word(k->read), c->key, dump_number(digits[0], first),
			dump_number(digits[1], first + page - 1), dump_word("WITHSCORES"));
		read->count -= k->width == 1;
		if (!reply_ask(c->from, read, &c->page)) {
			if (copier_page_shrink(&page))
				continue;
			return false;
		}
		if (!elements_put(c, k, reply_of(&c->page), &count))
			return false;
		first += count;
	}
	return true;
}

/* Takes the cursor out of an answer to a scan, and leaves the elements. False: it was the last. */
static bool
cursor_take(struct reply *answer, char cursor[DUMP_NUMBER_SIZE])
{
	struct reply parts = reply_enter(answer);
	struct command_argument text = reply_text(&parts);
	(void)snprintf(cursor, DUMP_NUMBER_SIZE, "%.*s", (int)text.size, (const char *)text.bytes);
	*answer = reply_enter(&parts);
	return text.size > 0 && strcmp(cursor, "0") != 0;
}

static bool
scan_copy(struct copier *c, const struct collection *k)
{
	char cursor[DUMP_NUMBER_SIZE] = "0";
	char digits[DUMP_NUMBER_SIZE];
	uint32_t count;
	for (bool more = true; more;) {
		if (!reply_ask(c->from,
			DUMP_COMMAND(c->db, dump_word(k->read), c->key, dump_word(cursor),
			    dump_word("COUNT"), dump_number(digits, COPIER_PAGE)),
			&c->page))
			return false;
		struct reply answer = reply_of(&c->page);
		more = cursor_take(&answer, cursor);
		if (!elements_put(c, k, answer, &count))
			return false;
	}
	return true;
}

/* ---- Keys -------------------------------------------------------------------------- */

static bool
value_copy(struct copier *c, struct command_argument type, struct reply string)
{
	char text[DUMP_QUOTE_SIZE];
	if (dump_equal(type, dump_word("string"))) {
		if (!reply_is_fine(string))
			return dump_fail("%s answers GET with: %s", c->from->name, dump_error());
		struct reply_item item = reply_next(&string);
		return item.kind != REPLY_TEXT ||
		       copier_put(c, DUMP_COMMAND(c->db, dump_word("SET"), c->name, item.text));
	}
	if (dump_equal(type, dump_word("stream")))
		return copier_stream(c);
	for (size_t i = 0; i < sizeof(collections) / sizeof(collections[0]); i++) {
		const struct collection *k = &collections[i];
		if (dump_equal(type, dump_word(k->type)))
			return k->ranked ? ranks_copy(c, k) : scan_copy(c, k);
	}
	c->refused = true;
	return dump_fail("the store has no type %s", dump_quote(text, type));
}

/* The name in the copy. A load would take an application's key for its own marker. */
static struct command_argument
name_final(const struct copier *c, char name[DUMP_ERROR_SIZE])
{
	if (c->db != 0 || !dump_equal(c->key, dump_word(DUMP_MARKER)))
		return c->key;
	(void)snprintf(name, DUMP_ERROR_SIZE, "%s:%s", c->scratch, DUMP_MARKER);
	dump_note(
	    "WARNING: the name %s is reserved, so that key is copied as %s", DUMP_MARKER, name);
	return dump_word(name);
}

/* After a failure. Some commands for streams fail if the key has expired meanwhile. */
static bool
key_is_gone(struct copier *c)
{
	if (!c->from->live || (strstr(dump_error(), "no such key") == NULL &&
				  strstr(dump_error(), "NOGROUP") == NULL))
		return false;
	bool asked = reply_ask(c->from, DUMP_COMMAND(c->db, dump_word("EXISTS"), c->key), &c->page);
	struct reply answer = reply_of(&c->page);
	return asked && reply_number(&answer, 1) == 0;
}

/* `answers` goes on with those to TYPE, to the question for the expiry, and to GET. */
static bool
key_copy(struct copier *c, struct reply *answers, int64_t now_ms)
{
	char text[DUMP_QUOTE_SIZE];
	char digits[DUMP_NUMBER_SIZE];
	char name[DUMP_ERROR_SIZE];
	struct reply first = reply_take(answers);
	if (!reply_is_fine(first) || !reply_is_fine(*answers))
		return dump_fail(
		    "%s: key %s: %s", c->from->name, dump_quote(text, c->key), dump_error());
	struct command_argument type = reply_text(&first);
	int64_t expiry_ms = reply_number(answers, -1);
	struct reply string = reply_take(answers);
	if (dump_equal(type, dump_word("none")) || expiry_ms < -1)
		return true;
	if (c->relative && expiry_ms >= 0 && ckd_add(&expiry_ms, expiry_ms, now_ms))
		expiry_ms = INT64_MAX;
	const struct command_argument final = name_final(c, name);
	c->name = final.size > NAME_SIZE_MAX ? dump_word(c->scratch) : final;
	c->refused = false;
	/* SCAN may return a key twice while the source changes. */
	bool fine = !c->from->live || copier_put(c, DUMP_COMMAND(c->db, dump_word("DEL"), c->name));
	c->written = false;
	fine = fine && value_copy(c, type, string);
	bool exists = c->written;
	if (fine && exists && c->name.size != final.size)
		fine = copier_put(c, DUMP_COMMAND(c->db, dump_word("RENAME"), c->name, final));
	if (fine && exists && expiry_ms >= 0)
		fine = copier_put(c, DUMP_COMMAND(c->db, dump_word("PEXPIREAT"), final,
					 dump_number(digits, expiry_ms)));
	c->counts.keys += fine && exists;
	if (fine || (!c->refused && !key_is_gone(c)))
		return fine;
	if (c->refused)
		dump_note("cannot move key %s of database %u: %s", dump_quote(text, c->key), c->db,
		    dump_error());
	c->counts.refused += c->refused;
	return copier_put(c, DUMP_COMMAND(c->db, dump_word("DEL"), c->name));
}

/* Sets c->key to the next key whose name is empty, or to the next other one. */
static bool
key_next(struct copier *c, struct reply *keys, bool empty)
{
	while (reply_leaf(keys, &c->key)) {
		if ((c->key.size == 0) == empty)
			return true;
	}
	return false;
}

/* Most keys are strings, so all are asked for as such, in one round trip. */
static bool
keys_copy(struct copier *c, struct reply keys, bool empty, struct dump_buffer *answers)
{
	struct dump_store *s = c->from;
	s->send(s, DUMP_COMMAND(c->db, dump_word("TIME")));
	for (struct reply rest = keys; key_next(c, &rest, empty);) {
		s->send(s, DUMP_COMMAND(c->db, dump_word("TYPE"), c->key));
		s->send(s,
		    DUMP_COMMAND(c->db, dump_word(c->relative ? "PTTL" : "PEXPIRETIME"), c->key));
		s->send(s, DUMP_COMMAND(c->db, dump_word("GET"), c->key));
	}
	if (!s->receive(s, answers))
		return false;
	struct reply values = reply_of(answers);
	if (c->relative && !reply_is_fine(values))
		return dump_fail("%s answers TIME with: %s", s->name, dump_error());
	int64_t now_ms = copier_time_ms(&values);
	while (key_next(c, &keys, empty)) {
		if (!key_copy(c, &values, now_ms))
			return false;
	}
	return true;
}

static bool
database_copy(struct copier *c)
{
	static const uint8_t empty_name[] = "$0\r\n\r\n";
	const struct reply last = {empty_name, empty_name + sizeof(empty_name) - 1};
	struct dump_buffer keys = {0};
	struct dump_buffer answers = {0};
	char cursor[DUMP_NUMBER_SIZE] = "0";
	char digits[DUMP_NUMBER_SIZE];
	bool fine = true;
	bool has_empty = false;
	for (bool more = true; fine && more;) {
		fine = reply_ask(c->from,
		    DUMP_COMMAND(c->db, dump_word("SCAN"), dump_word(cursor), dump_word("COUNT"),
			dump_number(digits, COPIER_PAGE)),
		    &keys);
		struct reply answer = reply_of(&keys);
		more = cursor_take(&answer, cursor);
		fine = fine && keys_copy(c, answer, false, &answers);
		has_empty |= key_next(c, &answer, true);
	}
	fine = fine && (!has_empty || keys_copy(c, last, true, &answers));
	dump_free(&keys);
	dump_free(&answers);
	return fine;
}

/* ---- Code -------------------------------------------------------------------------- */

/* Asks for something that a server may lack or deny: c->page is empty then. */
static bool
optional_ask(struct copier *c, const struct dump_command *command)
{
	if (reply_ask(c->from, command, &c->page))
		return true;
	c->page.size = 0;
	return reply_is_withheld();
}

static bool
code_put(struct copier *c, const char *command, struct command_argument code, uint64_t *count)
{
	char text[DUMP_QUOTE_SIZE];
	bool fine = copier_put(c, DUMP_COMMAND(0, dump_word(command), dump_word("LOAD"), code));
	*count += fine;
	c->counts.refused += c->refused;
	if (c->refused)
		dump_note("cannot move the Lua code %s: %s", dump_quote(text, code), dump_error());
	return fine || c->refused;
}

static bool
libraries_copy(struct copier *c)
{
	if (!optional_ask(c,
		DUMP_COMMAND(0, dump_word("FUNCTION"), dump_word("LIST"), dump_word("WITHCODE"))))
		return false;
	struct reply answer = reply_of(&c->page);
	for (struct reply list = reply_enter(&answer); reply_has_more(list);) {
		struct command_argument code = reply_field(reply_enter(&list), "library_code");
		c->counts.libraries_listed++;
		if (!code_put(c, "FUNCTION", code, &c->counts.libraries))
			return false;
	}
	return true;
}

/* Only a private store can list them. */
static bool
scripts_copy(struct copier *c)
{
	char digest[DUMP_QUOTE_SIZE] = "";
	while (!c->from->live) {
		if (!reply_ask(c->from,
			DUMP_COMMAND(0, dump_word(DUMP_SCRIPT_NEXT), dump_word(digest)), &c->page))
			return false;
		struct reply answer = reply_of(&c->page);
		struct reply parts = reply_enter(&answer);
		struct command_argument text = reply_text(&parts);
		if (text.size == 0)
			break;
		(void)snprintf(
		    digest, sizeof(digest), "%.*s", (int)text.size, (const char *)text.bytes);
		if (!code_put(c, "SCRIPT", reply_text(&parts), &c->counts.scripts))
			return false;
	}
	return true;
}

/* Only that of a private store. It follows the keys, so that loading them announces nothing. */
static bool
setting_copy(struct copier *c)
{
	const struct command_argument name = dump_word(EVENTS_SETTING);
	if (c->from->live)
		return true;
	if (!reply_ask(
		c->from, DUMP_COMMAND(0, dump_word("CONFIG"), dump_word("GET"), name), &c->page))
		return false;
	struct reply answer = reply_of(&c->page);
	struct command_argument flags = reply_text(&answer);
	return flags.size == 0 ||
	       copier_put(c, DUMP_COMMAND(0, dump_word("CONFIG"), dump_word("SET"), name, flags));
}

/* `line` is as in ACL LIST: "user", the name, and rules, of which only selectors have blanks. */
static bool
user_put(struct copier *c, struct command_argument line)
{
	c->words.size = 0;
	copier_add(c, dump_word("ACL"));
	for (uint32_t i = 0, first = 0, end = 0; end <= line.size; end++) {
		bool in_selector = i > 1 && line.bytes[first] == '(' && line.bytes[end - 1] != ')';
		if (end < line.size && (line.bytes[end] != ' ' || in_selector))
			continue;
		copier_add(c, i == 0 ? dump_word("SETUSER")
				     : (struct command_argument){line.bytes + first, end - first});
		if (i++ == 1)
			copier_add(c, dump_word("reset"));
		first = end + 1;
	}
	return copier_put(c, &(struct dump_command){0, (uint32_t)(c->words.size / sizeof(line)),
				 (const void *)c->words.bytes});
}

/* Only those of a private store. They come last, since they may restrict whoever loads them. */
static bool
users_copy(struct copier *c)
{
	char digits[DUMP_NUMBER_SIZE];
	for (int64_t serial = 0; !c->from->live;) {
		if (!reply_ask(c->from,
			DUMP_COMMAND(
			    0, dump_word("ACL"), dump_word("NEXT"), dump_number(digits, serial)),
			&c->page))
			return false;
		struct reply answer = reply_of(&c->page);
		struct reply parts = reply_enter(&answer);
		serial = reply_number(&parts, 0);
		if (serial == 0)
			break;
		if (!user_put(c, reply_text(&parts)))
			return false;
	}
	return true;
}

bool
copier_run(
    struct dump_store *from, struct dump_sink *to, const char *what, struct copier_counts *counts)
{
	struct copier c = {.from = from, .to = to, .what = what};
	struct dump_survey survey = {0};
	uint64_t nonce = systime_us(CLOCK_REALTIME);
	(void)!getrandom(&nonce, sizeof(nonce), 0);
	(void)snprintf(c.scratch, sizeof(c.scratch), "oskr:%016lx", nonce);
	bool fine =
	    from->survey(from, &survey) &&
	    optional_ask(&c, DUMP_COMMAND(0, dump_word("PEXPIRETIME"), dump_word(c.scratch)));
	c.relative = c.page.size == 0;
	for (uint32_t db = 0; db < COMMAND_DATABASES; db++)
		c.keys_total += survey.keys[db];
	fine = fine && libraries_copy(&c) && scripts_copy(&c);
	for (; fine && c.db < COMMAND_DATABASES; c.db++)
		fine = survey.keys[c.db] == 0 || database_copy(&c);
	fine = fine && setting_copy(&c) && users_copy(&c);
	*counts = c.counts;
	dump_free(&c.page);
	dump_free(&c.words);
	return fine;
}
