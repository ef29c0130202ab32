/* SPDX-License-Identifier: Apache-2.0 */
/* See dialog_about.h. */
#include "engine/resp/dialog_about.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

enum { WORD_SIZE = 128, BODY_OFFSET = 16 /* a string's size stands before it */ };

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

static void
lower_write(struct resp_text *text, const char *name)
{
	char lower[WORD_SIZE];
	uint32_t size = 0;
	for (; name[size] != '\0' && size < sizeof(lower) - 1; size++)
		lower[size] = (char)tolower(name[size]);
	resp_bulk(text, lower, size);
}

static void
unknown_tell(struct resp_text *text, const char *command, const struct command_argument *word)
{
	resp_line(text, "-ERR unknown subcommand '%.*s'. Try %s HELP.",
	    (int)(word->size < WORD_SIZE ? word->size : WORD_SIZE), (const char *)word->bytes,
	    command);
}

static void
help_tell(struct resp_text *text, const char *const *lines, uint32_t count)
{
	resp_array(text, count);
	for (uint32_t i = 0; i < count; i++)
		resp_line(text, "+%s", lines[i]);
}

#define HELP(text, ...)                                     \
	help_tell(text, (const char *const[]){__VA_ARGS__}, \
	    sizeof((const char *const[]){__VA_ARGS__}) / sizeof(const char *))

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

bool
about_name_set(char *field, const struct command_argument *name, struct resp_text *text)
{
	bool fits = name->size < DIALOG_NAME_SIZE;
	for (uint32_t i = 0; i < name->size && fits; i++)
		fits = name->bytes[i] > ' ' && name->bytes[i] <= '~';
	if (!fits) {
		resp_line(text,
		    "-ERR Client names cannot contain spaces, newlines or special characters, "
		    "nor have more than %d.",
		    DIALOG_NAME_SIZE - 1);
		return false;
	}
	memcpy(field, name->bytes, name->size);
	field[name->size] = '\0';
	return true;
}

static void
list_tell(const struct dialog_server *server, const struct dialog *only, struct resp_text *text)
{
	uint32_t room = text->capacity - text->size;
	struct resp_text body = {
	    .bytes = text->bytes + text->size + BODY_OFFSET,
	    /* Its end has room, too. */
	    .capacity = room > 2 * BODY_OFFSET ? room - 2 * BODY_OFFSET : 0,
	    .version = text->version,
	};
	server->list(server->self, only, &body);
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

/* CLIENT KILL addr, or pairs: ID n, ADDR a, SKIPME yes|no, TYPE type, USER default. */
static void
kill_answer(struct dialog *d, const struct dialog_server *server, const struct local_words *words,
    struct resp_text *text)
{
	char address[WORD_SIZE];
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
			victims.id = strtoull(value, NULL, 10);
			right &= victims.id > 0;
		} else if (local_is(kind, "addr")) {
			memcpy(address, value, sizeof(address));
			victims.address = address;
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
		} else if (strcmp(value, "default") != 0) {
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

static void
switch_answer(const struct local_words *words, struct resp_text *text)
{
	bool right = words->count == 3 &&
		     (local_is(&words->list[2], "on") || local_is(&words->list[2], "off"));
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
	else if (about_name_set(field, &words->list[3], text))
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
		if (about_name_set(d->name, &words->list[2], text))
			resp_line(text, "+OK");
	} else if (local_is(what, "reply") && words->count == 3) {
		reply_set(d, &words->list[2], text);
	} else if (local_is(what, "setinfo")) {
		information_set(d, words, text);
	} else if (local_is(what, "list")) {
		list_tell(server, NULL, text);
	} else if (local_is(what, "info")) {
		list_tell(server, d, text);
	} else if (local_is(what, "no-evict") || local_is(what, "no-touch")) {
		switch_answer(words, text);
	} else if (local_is(what, "unblock") && (words->count == 3 || words->count == 4)) {
		unblock_answer(server, words, text);
	} else if (local_is(what, "kill") && words->count > 2) {
		kill_answer(d, server, words, text);
	} else if (local_is(what, "help")) {
		HELP(text, "CLIENT GETNAME | ID | INFO | LIST", "CLIENT SETNAME name",
		    "CLIENT REPLY ON|OFF|SKIP", "CLIENT SETINFO LIB-NAME|LIB-VER value",
		    "CLIENT NO-EVICT | NO-TOUCH ON|OFF", "CLIENT UNBLOCK id [TIMEOUT|ERROR]",
		    "CLIENT KILL address | [ID n] [ADDR address] [SKIPME yes|no]");
	} else {
		unknown_tell(text, "CLIENT", what);
	}
}

/* ---- COMMAND ----------------------------------------------------------------------------------
 */

/* The store's, and those about the connection, as one list. */
struct about_row {
	const char *name;	     /* NULL: there is no such row */
	const struct command *store; /* or NULL */
	int16_t arity;
};

static struct about_row
row_at(uint32_t index)
{
	if (index < COMMANDS_COUNT)
		return (struct about_row){
		    commands[index].name, &commands[index], commands[index].arity};
	const struct local_command *local = &local_commands[index - COMMANDS_COUNT];
	return (struct about_row){local->name, NULL, local->arity};
}

static uint32_t
rows_count(void)
{
	uint32_t count = COMMANDS_COUNT;
	while (row_at(count).name != NULL)
		count++;
	return count;
}

static uint32_t
names_count(void)
{
	uint32_t names = 0;
	for (uint32_t i = 0; i < rows_count(); i++)
		names += row_at(i).name != NULL;
	return names;
}

static void
row_tell(const struct about_row *row, struct resp_text *text)
{
	const struct command *store = row->store;
	lower_write(text, row->name);
	resp_number(text, row->arity);
	resp_array(text, 1);
	if (store == NULL)
		resp_line(text, "+fast");
	else
		resp_line(text, "%s", (store->flags & COMMAND_READS) != 0 ? "+readonly" : "+write");
	resp_number(text, store != NULL ? store->key_first : 0);
	resp_number(text, store != NULL ? store->key_last : 0);
	resp_number(text, store != NULL ? store->key_step : 0);
}

/* What a row is told as, by COMMAND INFO and COMMAND DOCS. */
static void
info_tell(const struct about_row *row, struct resp_text *text)
{
	resp_array(text, 10);
	row_tell(row, text);
	/* Categories of access, hints, key specifications, subcommands: there are none. */
	for (uint32_t i = 0; i < 4; i++)
		resp_array(text, 0);
}

static void
docs_tell(const struct about_row *row, struct resp_text *text)
{
	lower_write(text, row->name);
	resp_map(text, 1);
	resp_string(text, "group");
	resp_string(text, row->store != NULL ? "generic" : "connection");
}

static bool
row_find(const struct command_argument *name, struct about_row *row)
{
	for (uint32_t i = 0; i < rows_count(); i++) {
		*row = row_at(i);
		if (row->name != NULL && local_is(name, row->name))
			return true;
	}
	return false;
}

static void
info_answer(const struct local_words *words, struct resp_text *text)
{
	struct about_row row;
	bool all = words->count <= 2;
	resp_array(text, all ? names_count() : words->count - 2);
	for (uint32_t i = 0; i < rows_count() && all; i++) {
		row = row_at(i);
		if (row.name != NULL)
			info_tell(&row, text);
	}
	for (uint32_t i = 2; i < words->count; i++) {
		if (row_find(&words->list[i], &row))
			info_tell(&row, text);
		else
			resp_null_array(text);
	}
}

static void
docs_answer(const struct local_words *words, struct resp_text *text)
{
	struct about_row row;
	uint32_t found = 0;
	for (uint32_t i = 2; i < words->count; i++)
		found += row_find(&words->list[i], &row);
	resp_map(text, words->count <= 2 ? names_count() : found);
	for (uint32_t i = 0; i < rows_count() && words->count <= 2; i++) {
		row = row_at(i);
		if (row.name != NULL)
			docs_tell(&row, text);
	}
	for (uint32_t i = 2; i < words->count; i++) {
		if (row_find(&words->list[i], &row))
			docs_tell(&row, text);
	}
}

void
about_command(struct dialog *d, const struct dialog_server *server, const struct local_words *words,
    struct resp_text *text)
{
	(void)d;
	(void)server;
	if (words->count == 1 || local_is(&words->list[1], "info")) {
		info_answer(words, text);
	} else if (local_is(&words->list[1], "count")) {
		resp_number(text, names_count());
	} else if (local_is(&words->list[1], "getkeys") && words->count > 2) {
		about_keys(&(struct local_words){words->list + 2, words->count - 2}, text);
	} else if (local_is(&words->list[1], "docs")) {
		docs_answer(words, text);
	} else if (local_is(&words->list[1], "list")) {
		resp_array(text, names_count());
		for (uint32_t i = 0; i < rows_count(); i++) {
			if (row_at(i).name != NULL)
				lower_write(text, row_at(i).name);
		}
	} else if (local_is(&words->list[1], "help")) {
		HELP(text, "COMMAND [INFO [name ...]]", "COMMAND COUNT | LIST",
		    "COMMAND DOCS [name ...]", "COMMAND GETKEYS command [argument ...]");
	} else {
		unknown_tell(text, "COMMAND", &words->list[1]);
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
	} else if (local_is(&words->list[1], "help")) {
		HELP(text, "CONFIG GET pattern [pattern ...]");
	} else {
		unknown_tell(text, "CONFIG", &words->list[1]);
	}
}
