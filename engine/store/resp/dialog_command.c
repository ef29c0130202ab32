/* SPDX-License-Identifier: Apache-2.0 */
/* COMMAND and HELP, from engine/store/command_facts.h. See dialog_about.h. */
#include <ctype.h>

#include "engine/store/resp/dialog_about.h"

enum { NAME_SIZE = 48, FLAGS_MAX = 10 };

const struct command_facts *
about_facts(const struct local_words *words)
{
	const struct command_facts *f = invocation_of(words->list, words->count).facts;
	return f != NULL && words->count > 1 ? facts_subcommand(f, &words->list[1]) : f;
}

static uint32_t
subcommands_count(const struct command_facts *f)
{
	uint32_t count = 0;
	while (!facts_is_subcommand(f) && facts_is_subcommand(f + 1 + count))
		count++;
	return count;
}

/* As people write it: "CLIENT LIST". */
static const char *
title_of(const struct command_facts *f, char title[NAME_SIZE])
{
	(void)snprintf(title, NAME_SIZE, "%s", f->name);
	for (char *at = title; *at != '\0'; at++)
		*at = (char)(*at == '|' ? ' ' : toupper(*at));
	return title;
}

void
about_other(const struct local_words *words, struct resp_text *text)
{
	const struct command_facts *f = facts_find(&words->list[0]);
	char title[NAME_SIZE];
	if (!local_is(&words->list[1], "help")) {
		resp_line(text, "-ERR unknown subcommand %s'%.*s'. Try %s HELP.",
		    about_facts(words) != f ? "or wrong number of arguments for " : "",
		    ABOUT_QUOTED(&words->list[1]), title_of(f, title));
		return;
	}
	resp_array(text, subcommands_count(f));
	while (facts_is_subcommand(++f))
		resp_line(text, "+%s%s%s: %s", title_of(f, title), *f->syntax != '\0' ? " " : "",
		    f->syntax, f->summary);
}

/* ---- COMMAND INFO ---- */

static enum command_id
id_of(const struct command_facts *f)
{
	return command_find(f->name, (uint32_t)strcspn(f->name, "|"));
}

static void
flags_tell(const struct command_facts *f, struct resp_text *text)
{
	enum command_id id = id_of(f);
	bool writes = facts_in(f, CATEGORY_WRITE);
	const char *const flags[FLAGS_MAX] = {
	    writes ? "write" : NULL,
	    facts_in(f, CATEGORY_READ) ? "readonly" : NULL,
	    writes && (commands[id].flags & COMMAND_GROWS) != 0 ? "denyoom" : NULL,
	    facts_in(f, CATEGORY_ADMIN) ? "admin" : NULL,
	    facts_in(f, CATEGORY_PUBSUB) ? "pubsub" : NULL,
	    (commands[id].flags & COMMAND_NO_SCRIPT) != 0 ? "noscript" : NULL,
	    facts_in(f, CATEGORY_BLOCKING) ? "blocking" : NULL,
	    facts_in(f, CATEGORY_FAST) ? "fast" : NULL,
	    keys_are_movable(id) ? "movablekeys" : NULL,
	};
	uint32_t count = 0;
	for (uint32_t i = 0; i < FLAGS_MAX; i++)
		count += flags[i] != NULL;
	resp_array(text, count);
	for (uint32_t i = 0; i < FLAGS_MAX; i++) {
		if (flags[i] != NULL)
			resp_line(text, "+%s", flags[i]);
	}
}

/* Its subcommands must follow. */
static void
info_tell(const struct command_facts *f, struct resp_text *text)
{
	bool watches = f == facts_of(COMMAND_MARK);
	const struct command *store = &commands[watches ? COMMAND_DEL : id_of(f)];
	resp_array(text, 10);
	resp_string(text, f->name);
	resp_number(text, f->arity);
	flags_tell(f, text);
	resp_number(text, store->key_first);
	resp_number(text, store->key_last);
	resp_number(text, store->key_step);
	resp_array(text, (uint32_t)__builtin_popcount(f->categories) + facts_in(f, CATEGORY_SLOW));
	for (uint32_t i = 0; i < CATEGORIES_COUNT; i++) {
		if (facts_in(f, (enum category)i))
			resp_line(text, "+@%s", category_names[i]);
	}
	/* Tips and key specifications serve Redis Cluster. */
	resp_array(text, 0);
	resp_array(text, 0);
	resp_array(text, subcommands_count(f));
}

/* ---- COMMAND DOCS ---- */

/* A piece of a syntax. */
struct syntax {
	const char *at;
	const char *end;
};

/* Up to the first separator outside of brackets. */
static struct syntax
syntax_first(struct syntax s, char separator)
{
	const char *at = s.at;
	for (int depth = 0; at < s.end && (depth > 0 || *at != separator); at++)
		depth += (*at == '[' || *at == '<') - (*at == ']' || *at == '>');
	return (struct syntax){s.at, at};
}

static void argument_tell(struct syntax s, struct resp_text *text);

/* NOLINTBEGIN(misc-no-recursion): the table's syntaxes nest a few levels deep. */
static void
arguments_tell(struct syntax s, char separator, struct resp_text *text)
{
	uint32_t count = 0;
	for (struct syntax rest = s; rest.at < s.end; count++)
		rest.at = syntax_first(rest, separator).end + 1;
	resp_string(text, "arguments");
	resp_array(text, count);
	for (; s.at < s.end; s.at = syntax_first(s, separator).end + 1)
		argument_tell(syntax_first(s, separator), text);
}

static char
separator_of(struct syntax s)
{
	if (syntax_first(s, '|').end < s.end)
		return '|';
	return syntax_first(s, ' ').end < s.end ? ' ' : '\0';
}

static void
argument_tell(struct syntax s, struct resp_text *text)
{
	bool optional = false;
	bool multiple = false;
	while (separator_of(s) == '\0' && strchr("]>.", s.end[-1]) != NULL) {
		optional |= s.end[-1] == ']';
		multiple |= s.end[-1] == '.';
		s.at += s.end[-1] != '.';
		s.end--;
	}
	char separator = separator_of(s);
	uint32_t size = (uint32_t)(s.end - s.at);
	bool token = separator == '\0' && !islower(*s.at);
	const char *type = size == 3 && memcmp(s.at, "key", 3) == 0 ? "key" : "string";
	if (separator != '\0')
		type = separator == '|' ? "oneof" : "block";
	resp_map(text, 3u + (token || separator != '\0'));
	resp_string(text, "name");
	resp_bulk(text, s.at, size);
	resp_string(text, "type");
	resp_string(text, token ? "pure-token" : type);
	resp_string(text, "flags");
	resp_array(text, (uint32_t)optional + multiple);
	resp_print(text, "%s%s", optional ? "+optional\r\n" : "", multiple ? "+multiple\r\n" : "");
	if (token) {
		resp_string(text, "token");
		resp_bulk(text, s.at, size);
	} else if (separator != '\0') {
		arguments_tell(s, separator, text);
	}
}
/* NOLINTEND(misc-no-recursion) */

static const char *
group_of(const struct command_facts *f)
{
	const uint32_t traits = 1 << CATEGORY_READ | 1 << CATEGORY_WRITE | 1 << CATEGORY_ADMIN |
				1 << CATEGORY_FAST | 1 << CATEGORY_BLOCKING |
				1 << CATEGORY_DANGEROUS;
	uint32_t subjects = f[subcommands_count(f) > 0].categories & ~traits;
	if (subjects == 0)
		return "server";
	if ((subjects & (subjects - 1)) != 0 || subjects == 1 << CATEGORY_KEYSPACE)
		return "generic";
	if (subjects == 1 << CATEGORY_TRANSACTION)
		return "transactions";
	return subjects == 1 << CATEGORY_SORTEDSET ? "sorted-set"
						   : category_names[__builtin_ctz(subjects)];
}

/* Its subcommands must follow. */
static void
docs_tell(const struct command_facts *f, struct resp_text *text)
{
	resp_string(text, f->name);
	resp_map(text, 2u + (*f->syntax != '\0') + (subcommands_count(f) > 0));
	resp_string(text, "summary");
	resp_string(text, f->summary);
	resp_string(text, "group");
	resp_string(text, group_of(f));
	if (*f->syntax != '\0')
		arguments_tell((struct syntax){f->syntax, strchr(f->syntax, '\0')}, ' ', text);
	if (subcommands_count(f) > 0) {
		resp_string(text, "subcommands");
		resp_map(text, subcommands_count(f));
	}
}

/* ---- The subcommands ---- */

static uint32_t
commands_count(void)
{
	uint32_t count = 0;
	for (const struct command_facts *f = command_facts; f->name != NULL; f++)
		count += !facts_is_subcommand(f);
	return count;
}

static void
descriptions_tell(const struct local_words *words, bool docs, struct resp_text *text)
{
	void (*tell)(const struct command_facts *, struct resp_text *) =
	    docs ? docs_tell : info_tell;
	uint32_t count = words->count <= 2 ? commands_count() : 0;
	for (uint32_t i = 2; i < words->count; i++)
		count += !docs || facts_find(&words->list[i]) != NULL;
	(docs ? resp_map : resp_array)(text, count);
	for (const struct command_facts *f = command_facts; words->count <= 2 && f->name != NULL;
	     f++)
		tell(f, text);
	for (uint32_t i = 2; i < words->count && !text->cut; i++) {
		const struct command_facts *f = facts_find(&words->list[i]);
		for (uint32_t k = 0; f != NULL && k <= subcommands_count(f); k++)
			tell(f + k, text);
		if (f == NULL && !docs)
			resp_null(text);
	}
}

void
about_names(const struct command_argument *category, const struct command_argument *pattern,
    struct resp_text *text)
{
	uint8_t lower[RESP_LINE_SIZE];
	struct command_argument wanted = {lower, pattern != NULL ? pattern->size : 0};
	uint32_t count = 0;
	if (wanted.size > sizeof(lower)) {
		resp_line(text, "-ERR pattern exceeds %zu bytes", sizeof(lower));
		return;
	}
	for (uint32_t i = 0; i < wanted.size; i++)
		lower[i] = (uint8_t)tolower(pattern->bytes[i]);
	for (uint32_t pass = 0; pass < 2; pass++) {
		for (const struct command_facts *f = command_facts; f->name != NULL; f++) {
			struct store_call budget = {.version = COMMANDS_V4};
			if ((category != NULL && !facts_in(f, category_find(category))) ||
			    (pattern != NULL &&
				!store_match(&budget, &wanted, (const uint8_t *)f->name,
				    (uint32_t)strlen(f->name))))
				continue;
			count++;
			if (pass == 1)
				resp_string(text, f->name);
		}
		if (pass == 0)
			resp_array(text, count);
	}
}

static void
list_tell(const struct local_words *words, struct resp_text *text)
{
	bool filters = words->count == 5 && local_is(&words->list[2], "filterby");
	if (words->count == 2)
		about_names(NULL, NULL, text);
	else if (filters && local_is(&words->list[3], "aclcat"))
		about_names(&words->list[4], NULL, text);
	else if (filters && local_is(&words->list[3], "pattern"))
		about_names(NULL, &words->list[4], text);
	else if (filters && local_is(&words->list[3], "module"))
		resp_array(text, 0);
	else
		resp_line(text, "-ERR syntax error");
}

static void
keys_tell(const struct local_words *words, struct resp_text *text)
{
	struct invocation call = invocation_of(words->list, words->count);
	struct key_places p;
	if (call.facts == NULL) {
		resp_line(text, "-ERR Invalid command specified");
	} else if (commands[call.id].key_first == 0 && !keys_are_movable(call.id) &&
		   call.facts != facts_of(COMMAND_MARK)) {
		resp_line(text, "-ERR The command has no key arguments");
	} else if (!facts_arity_fits(call.facts, words->count)) {
		resp_line(text, "-ERR Invalid number of arguments specified for command");
	} else if (!keys_find(&call, &p)) {
		resp_line(text, "-ERR Invalid arguments specified for command");
	} else {
		resp_array(text, (p.end - p.first + p.step - 1) / p.step + (p.extra != 0));
		for (uint32_t i = 1; i < words->count; i++) {
			if (keys_include(&p, i))
				resp_bulk(text, words->list[i].bytes, words->list[i].size);
		}
	}
}

void
about_command(struct dialog *d, const struct dialog_server *server, const struct local_words *words,
    struct resp_text *text)
{
	(void)d;
	(void)server;
	if (words->count == 1 || local_is(&words->list[1], "info"))
		descriptions_tell(words, false, text);
	else if (local_is(&words->list[1], "docs"))
		descriptions_tell(words, true, text);
	else if (local_is(&words->list[1], "count"))
		resp_number(text, commands_count());
	else if (local_is(&words->list[1], "getkeys"))
		keys_tell(&(struct local_words){words->list + 2, words->count - 2}, text);
	else if (local_is(&words->list[1], "list"))
		list_tell(words, text);
	else
		about_other(words, text);
}
