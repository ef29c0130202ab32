/* SPDX-License-Identifier: Apache-2.0 */
/* See dialog_about.h. */
#include "engine/store/resp/dialog_about.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

enum { WORD_SIZE = 256, BODY_OFFSET = 16 /* a string's size stands before it */ };

/* As text that ends; false: it is too long to be anything that is known. */
static bool
word_copy(char *to, const struct command_argument *word)
{
	if (word->size >= WORD_SIZE || memchr(word->bytes, '\0', word->size) != NULL)
		return false;
	memcpy(to, word->bytes, word->size);
	to[word->size] = '\0';
	return true;
}

void
about_bulk(struct resp_text *text, const struct resp_text *body)
{
	uint32_t size = body->size;
	char head[BODY_OFFSET];
	int head_size = snprintf(head, sizeof(head), "$%u\r\n", size);
	if (body->cut || text->capacity - text->size < (uint32_t)head_size + size + 2) {
		text->cut = true;
		return;
	}
	memmove(text->bytes + text->size + head_size, body->bytes, size);
	memcpy(text->bytes + text->size, head, (size_t)head_size);
	text->size += (uint32_t)head_size + size;
	resp_write(text, "\r\n", 2);
}

/* ---- CLIENT ---------------------------------------------------------------------------------- */

static bool
field_set(
    char *field, uint32_t capacity, const struct command_argument *name, struct resp_text *text)
{
	if (name->size >= capacity) {
		resp_line(text, "-ERR a name exceeds %u bytes", capacity - 1);
		return false;
	}
	for (uint32_t i = 0; i < name->size; i++) {
		if (name->bytes[i] <= ' ' || name->bytes[i] > '~') {
			resp_line(text, "-ERR Client names cannot contain spaces, newlines or "
					"special characters.");
			return false;
		}
	}
	memcpy(field, name->bytes, name->size);
	field[name->size] = '\0';
	return true;
}

bool
about_name_set(struct dialog *d, const struct command_argument *name, struct resp_text *text)
{
	d->renamed = true;
	return field_set(d->name, sizeof(d->name), name, text);
}

/* Of those who fit `whom`, or of each of `ids`. */
static void
list_tell(const struct dialog_server *server, const struct dialog_victims *whom,
    struct local_words ids, struct resp_text *text)
{
	uint32_t room = text->capacity - text->size;
	struct resp_text body = {
	    .bytes = text->bytes + text->size + BODY_OFFSET,
	    /* Its end has room, too. */
	    .capacity = room > 2 * BODY_OFFSET ? room - 2 * BODY_OFFSET : 0,
	    .version = text->version,
	};
	if (ids.count == 0)
		server->list(server->self, whom, &body);
	for (uint32_t i = 0; i < ids.count; i++) {
		int64_t id;
		if (!store_integer(ids.list[i].bytes, ids.list[i].size, &id)) {
			resp_line(text, "-ERR Invalid client ID");
			return;
		}
		if (id > 0)
			server->list(
			    server->self, &(struct dialog_victims){.id = (uint64_t)id}, &body);
	}
	/* Of very many connections, those that fit are told. */
	body.cut = room <= 2 * BODY_OFFSET;
	about_bulk(text, &body);
}

static bool
type_read(const struct command_argument *word, struct dialog_victims *victims)
{
	victims->spare_normal = !local_is(word, "normal");
	victims->spare_subscribers = !local_is(word, "pubsub");
	return !victims->spare_normal || !victims->spare_subscribers || local_is(word, "master") ||
	       local_is(word, "replica") || local_is(word, "slave");
}

static void
list_answer(
    const struct dialog_server *server, const struct local_words *words, struct resp_text *text)
{
	enum { IDS_MAX = 1024 };
	struct dialog_victims whom = {0};
	bool typed = words->count == 4 && local_is(&words->list[2], "type");
	if (typed && !type_read(&words->list[3], &whom))
		resp_line(text, "-ERR Unknown client type '%.*s'", ABOUT_QUOTED(&words->list[3]));
	else if (typed || words->count == 2)
		list_tell(server, &whom, (struct local_words){0}, text);
	else if (words->count == 3 || !local_is(&words->list[2], "id"))
		resp_line(text, "-ERR syntax error");
	else if (words->count - 3 > IDS_MAX)
		resp_line(text, "-ERR CLIENT LIST exceeds %d ids", IDS_MAX);
	else
		list_tell(
		    server, &whom, (struct local_words){words->list + 3, words->count - 3}, text);
}

/* CLIENT KILL addr, or pairs: ID n, ADDR a, LADDR a, SKIPME yes|no, TYPE type, USER name. */
static void
kill_answer(struct dialog *d, const struct dialog_server *server, const struct local_words *words,
    struct resp_text *text)
{
	char address[WORD_SIZE];
	char local[WORD_SIZE];
	struct users_walk walk;
	struct dialog_victims victims = {.spare = true};
	bool old = words->count == 3;
	bool right = old || words->count % 2 == 0;
	if (old) {
		victims.spare = false;
		victims.address = word_copy(address, &words->list[2]) ? address : "";
	}
	for (uint32_t i = 2; i + 1 < words->count && right && !old; i += 2) {
		char value[WORD_SIZE];
		const struct command_argument *kind = &words->list[i];
		const struct command_argument *word = &words->list[i + 1];
		right = word_copy(value, word);
		if (!right)
			break;
		if (local_is(kind, "id")) {
			int64_t id = 0;
			right = store_integer(word->bytes, word->size, &id) && id > 0;
			victims.id = (uint64_t)id;
		} else if (local_is(kind, "addr")) {
			memcpy(address, value, sizeof(address));
			victims.address = address;
		} else if (local_is(kind, "laddr")) {
			victims.local = memcpy(local, value, sizeof(local));
		} else if (local_is(kind, "skipme")) {
			victims.spare = local_is(word, "yes");
			right = victims.spare || local_is(word, "no");
		} else if (local_is(kind, "type")) {
			if (!type_read(word, &victims)) {
				resp_line(text, "-ERR Unknown client type '%s'", value);
				return;
			}
		} else if (!local_is(kind, "user")) {
			right = false;
		} else if (users_find(&server->users, *word, &walk)) {
			victims.user = walk.serial;
		} else {
			resp_line(text, "-ERR No such user '%s'", value);
			return;
		}
	}
	if (!right) {
		resp_line(text, "-ERR syntax error");
		return;
	}
	uint32_t killed = server->kill(server->self, &victims, d);
	if (!old)
		resp_number(text, killed);
	else
		resp_line(text, "%s", killed > 0 ? "+OK" : "-ERR No such client");
}

/* CLIENT UNBLOCK id [TIMEOUT | ERROR] */
static void
unblock_answer(
    const struct dialog_server *server, const struct local_words *words, struct resp_text *text)
{
	char number[WORD_SIZE];
	char *end = NULL;
	bool error = words->count == 4 && local_is(&words->list[3], "error");
	long long id = word_copy(number, &words->list[2]) ? strtoll(number, &end, 10) : 0;
	if (words->count == 4 && !error && !local_is(&words->list[3], "timeout"))
		resp_line(text, "-ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
	else if (end == NULL || end == number || *end != '\0')
		resp_line(text, "-ERR value is not an integer or out of range");
	else
		resp_number(text, server->unblock(server->self, (uint64_t)id, error));
}

/* Keys have no access time, so NO-TOUCH always holds. */
static void
switch_answer(struct dialog *d, const struct local_words *words, struct resp_text *text)
{
	bool right = words->count == 3 &&
		     (local_is(&words->list[2], "on") || local_is(&words->list[2], "off"));
	if (right && local_is(&words->list[1], "no-evict"))
		d->no_evict = local_is(&words->list[2], "on");
	resp_line(text, "%s", right ? "+OK" : "-ERR syntax error");
}

static void
information_set(struct dialog *d, const struct local_words *words, struct resp_text *text)
{
	char *field = NULL;
	if (words->count == 4 && local_is(&words->list[2], "lib-name"))
		field = d->library;
	else if (words->count == 4 && local_is(&words->list[2], "lib-ver"))
		field = d->library_version;
	if (field == NULL)
		resp_line(text, "-ERR syntax error");
	else if (field_set(field, DIALOG_LIBRARY_SIZE, &words->list[3], text))
		resp_line(text, "+OK");
}

static void
reply_set(struct dialog *d, const struct command_argument *word, struct resp_text *text)
{
	if (local_is(word, "on")) {
		d->reply = DIALOG_REPLIES;
		resp_line(text, "+OK");
	} else if (local_is(word, "off")) {
		d->reply = DIALOG_SILENT;
	} else if (!local_is(word, "skip")) {
		resp_line(text, "-ERR syntax error");
	} else if (d->reply != DIALOG_SILENT) {
		d->reply = DIALOG_SKIPS_NEXT;
	}
}

void
about_client(struct dialog *d, const struct dialog_server *server, const struct local_words *words,
    struct resp_text *text)
{
	const struct command_argument *what = &words->list[1];
	if (local_is(what, "id")) {
		resp_number(text, (int64_t)d->id);
	} else if (local_is(what, "getname")) {
		if (d->name[0] != '\0')
			resp_string(text, d->name);
		else
			resp_null(text);
	} else if (local_is(what, "setname") && words->count == 3) {
		if (about_name_set(d, &words->list[2], text))
			resp_line(text, "+OK");
	} else if (local_is(what, "reply") && words->count == 3) {
		reply_set(d, &words->list[2], text);
	} else if (local_is(what, "setinfo")) {
		information_set(d, words, text);
	} else if (local_is(what, "list")) {
		list_answer(server, words, text);
	} else if (local_is(what, "info")) {
		list_tell(
		    server, &(struct dialog_victims){.id = d->id}, (struct local_words){0}, text);
	} else if (local_is(what, "no-evict") || local_is(what, "no-touch")) {
		switch_answer(d, words, text);
	} else if (local_is(what, "unblock") && (words->count == 3 || words->count == 4)) {
		unblock_answer(server, words, text);
	} else if (local_is(what, "kill") && words->count > 2) {
		kill_answer(d, server, words, text);
	} else {
		about_other(words, text);
	}
}

/* ---- CONFIG -----------------------------------------------------------------------------------
 */

bool
about_setting_wanted(const char *name, const struct local_words *words)
{
	for (uint32_t i = 2; i < words->count; i++) {
		char pattern[WORD_SIZE];
		if (word_copy(pattern, &words->list[i]) &&
		    fnmatch(pattern, name, FNM_CASEFOLD) == 0)
			return true;
	}
	return false;
}

void
about_config(struct dialog *d, const struct dialog_server *server, const struct local_words *words,
    struct resp_text *text)
{
	(void)d;
	uint32_t found = 0;
	if (local_is(&words->list[1], "get") && words->count > 2) {
		for (uint32_t i = 0; i < server->settings_count; i++)
			found += about_setting_wanted(server->settings[i].name, words);
		resp_map(text, found);
		for (uint32_t i = 0; i < server->settings_count; i++) {
			if (!about_setting_wanted(server->settings[i].name, words))
				continue;
			resp_string(text, server->settings[i].name);
			resp_string(text, server->settings[i].value);
		}
	} else if (local_is(&words->list[1], "set")) {
		resp_line(text, "-ERR settings are options of the command line: see --help");
	} else if (local_is(&words->list[1], "resetstat") && words->count == 2) {
		if (server->reset_stats != NULL)
			server->reset_stats(server->self);
		resp_line(text, "+OK");
	} else {
		about_other(words, text);
	}
}
