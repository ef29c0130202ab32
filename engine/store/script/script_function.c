/* SPDX-License-Identifier: Apache-2.0 */
/* FCALL, FCALL_RO and FUNCTION. The executor's core. */
#include <ctype.h>
#include <strings.h>

#include "engine/base/crc32c.h"
#include "engine/store/script/catalog.h"
#include "engine/store/script/script.h"
#include "engine/store/store_commands.h"

/* FUNCTION DUMP: this, each library's size (4) and source, and the CRC-32C of all before it. */
[[gnu::nonstring]] static const char dump_magic[8] = "oskr-fn1";

enum { MEMBER_HEADER_SIZE = 2 };

static struct command_argument
name_of(const struct catalog_key *key)
{
	return (struct command_argument){key->bytes + 1, key->size - 1};
}

static void
function_key_set(struct catalog_key *key, struct command_argument name)
{
	catalog_key_set(key, CATALOG_FUNCTION, name);
	for (uint32_t i = 1; i < key->size; i++)
		key->bytes[i] = (uint8_t)tolower(key->bytes[i]);
}

/* Makes the key the prefix of a library's members, and returns its size. */
static uint32_t
members_begin(struct catalog_key *key, const struct catalog_key *library)
{
	catalog_key_set(key, CATALOG_MEMBER, name_of(library));
	catalog_key_append(key, "", 1);
	return key->size;
}

/* A string of the registered function on top of the stack; no bytes if it has none. */
static struct command_argument
field_of(lua_State *lua, int index)
{
	size_t size;
	lua_rawgeti(lua, -1, index);
	const char *bytes = lua_tolstring(lua, -1, &size);
	lua_pop(lua, 1);
	return (struct command_argument){(const uint8_t *)bytes, (uint32_t)size};
}

static uint8_t
flags_of(lua_State *lua)
{
	lua_rawgeti(lua, -1, FUNCTION_FLAGS);
	uint8_t flags = (uint8_t)lua_tointeger(lua, -1);
	lua_pop(lua, 1);
	return flags;
}

static void
fcall(struct script *s)
{
	struct store_call *c = s->c;
	struct catalog_key function;
	struct catalog_key library;
	uint32_t record = 0;
	uint32_t keys_count;
	int64_t number;
	if (c->arguments[0].size <= CATALOG_NAME_SIZE_MAX) {
		function_key_set(&function, c->arguments[0]);
		record = catalog_find(c, &function);
	}
	if (record == 0 || !store_integer(c->arguments[1].bytes, c->arguments[1].size, &number)) {
		script_fail(s, record == 0 ? "Function not found" : "Bad number of keys provided");
		return;
	}
	catalog_key_set(&library, CATALOG_LIBRARY, catalog_read(c, record, s->scratch->source));
	struct command_argument source =
	    catalog_read(c, catalog_find(c, &library), s->scratch->source);
	if (!script_keys_count(s, &keys_count) ||
	    !script_prepare(s, SCRIPT_LIBRARY, source, name_of(&library)))
		return;
	lua_State *lua = sandbox.lua;
	lua_pushlstring(lua, (const char *)function.bytes + 1, function.size - 1);
	lua_rawget(lua, SLOT_COMPILED);
	check(lua_istable(lua, -1));
	struct command_argument name = field_of(lua, FUNCTION_NAME);
	s->read_only = c->id == COMMAND_FCALL_RO;
	if (!script_flags_apply(s, flags_of(lua)))
		return;
	lua_rawgeti(lua, -1, FUNCTION_CALLBACK);
	script_arguments_push(s, keys_count);
	script_invoke(s, 2, name);
}

void
store_fcall(struct store_call *c)
{
	script_execute(c, fcall);
}

/* ---- loading and deleting ---------------------------------------------- */

static bool
metadata_read(struct script *s, struct command_argument source, struct catalog_key *library)
{
	char engine[SCRIPT_WORD_SIZE];
	char word[SCRIPT_WORD_SIZE];
	char name[SCRIPT_WORD_SIZE];
	bool named = false;
	if (!script_has_shebang(source))
		return script_fail(s, "Missing library metadata");
	struct script_shebang line = script_shebang_begin(source);
	if (line.end == NULL || !script_shebang_word(&line, engine))
		return script_fail(s, "Invalid library metadata");
	for (; script_shebang_word(&line, word); named = true) {
		if (strncasecmp(word, "name=", 5) != 0)
			return script_fail(s, "Invalid metadata value given: %s", word);
		if (named)
			return script_fail(
			    s, "Invalid metadata value, name argument was given multiple times");
		memcpy(name, word + 5, strlen(word + 5) + 1);
	}
	if (!named)
		return script_fail(s, "Library name was not given");
	const char *error = library_name_error(name, strlen(name));
	if (error != NULL)
		return script_fail(s, "%s", error);
	if (strcasecmp(engine + 2, "lua") != 0)
		return script_fail(s, "Engine '%s' not found", engine + 2);
	catalog_key_set(library, CATALOG_LIBRARY,
	    (struct command_argument){(const uint8_t *)name, (uint32_t)strlen(name)});
	return true;
}

static void
library_delete(struct store_call *c, const struct catalog_key *library)
{
	struct catalog_key member;
	struct catalog_key function;
	uint32_t prefix_size = members_begin(&member, library);
	while (catalog_next(c, &member, prefix_size) != 0) {
		function_key_set(&function, (struct command_argument){member.bytes + prefix_size,
						member.size - prefix_size});
		catalog_remove(c, &function);
		catalog_remove(c, &member);
	}
	catalog_remove(c, library);
}

/* Enters the registered function on top of the stack into the catalog. */
static bool
function_add(struct script *s, const struct catalog_key *library)
{
	struct command_argument name = field_of(sandbox.lua, FUNCTION_NAME);
	struct command_argument description = field_of(sandbox.lua, FUNCTION_DESCRIPTION);
	struct catalog_key key;
	uint8_t *value = s->scratch->answer;
	sandbox_charge(400 + description.size / 32);
	function_key_set(&key, name);
	if (catalog_find(s->c, &key) != 0)
		return script_fail(s, "Function %s already exists", name.bytes);
	if (description.size > KV_VALUE_SIZE_MAX)
		return store_size_error(s->c, "value", KV_VALUE_SIZE_MAX);
	if (!catalog_add(s->c, &key, name_of(library)))
		return false;
	(void)members_begin(&key, library);
	catalog_key_append(&key, name.bytes, name.size);
	value[0] = flags_of(sandbox.lua);
	value[1] = description.bytes != NULL;
	if (description.bytes != NULL)
		memcpy(value + MEMBER_HEADER_SIZE, description.bytes, description.size);
	return catalog_add(
	    s->c, &key, (struct command_argument){value, MEMBER_HEADER_SIZE + description.size});
}

/* False, with an error as the answer; the command is then undone. */
static bool
library_add(
    struct script *s, struct command_argument source, bool replace, struct catalog_key *library)
{
	if (!metadata_read(s, source, library))
		return false;
	bool there = catalog_find(s->c, library) != 0;
	if (there && !replace)
		return script_fail(
		    s, "Library '%.*s' already exists", (int)library->size - 1, library->bytes + 1);
	if (!script_prepare(s, SCRIPT_LIBRARY, source, name_of(library)))
		return false;
	if (there)
		library_delete(s->c, library);
	lua_State *lua = sandbox.lua;
	uint32_t count = 0;
	for (lua_pushnil(lua); lua_next(lua, SLOT_COMPILED); lua_pop(lua, 1), count++) {
		if (!function_add(s, library))
			return false;
	}
	return count > 0 ? catalog_add(s->c, library, source)
			 : script_fail(s, "No functions registered");
}

static void
load(struct script *s)
{
	struct store_words words = store_words_from(s->c, 1);
	struct catalog_key library = {0};
	bool replace = words.left > 1;
	while (words.left > 1) {
		struct command_argument option = store_word(&words);
		if (!store_is(&option, "REPLACE")) {
			script_fail(
			    s, "Unknown option given: %.*s", (int)option.size, option.bytes);
			return;
		}
	}
	if (library_add(s, store_word(&words), replace, &library))
		answer_bulk(&s->c->answer, library.bytes + 1, library.size - 1);
}

static void
delete_one(struct script *s)
{
	struct catalog_key library;
	bool fits = s->c->arguments[1].size <= CATALOG_NAME_SIZE_MAX;
	if (fits)
		catalog_key_set(&library, CATALOG_LIBRARY, s->c->arguments[1]);
	if (!fits || catalog_find(s->c, &library) == 0) {
		script_fail(s, "Library not found");
		return;
	}
	library_delete(s->c, &library);
	answer_ok(&s->c->answer);
}

static void
libraries_clear(struct store_call *c)
{
	catalog_clear(c, CATALOG_LIBRARY);
	catalog_clear(c, CATALOG_FUNCTION);
	catalog_clear(c, CATALOG_MEMBER);
}

static void
surplus_fail(struct script *s)
{
	const struct command_argument *name = &s->c->arguments[0];
	script_fail(s,
	    "unknown subcommand or wrong number of arguments for '%.*s'. Try FUNCTION HELP.",
	    (int)name->size, name->bytes);
}

static void
flush(struct script *s)
{
	struct store_call *c = s->c;
	if (c->count > 2) {
		surplus_fail(s);
	} else if (c->count == 2 && !store_is(&c->arguments[1], "SYNC") &&
		   !store_is(&c->arguments[1], "ASYNC")) {
		script_fail(s, "FUNCTION FLUSH only supports SYNC|ASYNC option");
	} else {
		libraries_clear(c);
		answer_ok(&c->answer);
	}
}

/* ---- listing ----------------------------------------------------------- */

static void
word_answer(struct store_answer *a, const char *word)
{
	answer_bulk(a, (const uint8_t *)word, (uint32_t)strlen(word));
}

static void
member_answer(struct store_answer *a, struct command_argument name, struct command_argument value)
{
	answer_text(a, "%3\r\n");
	word_answer(a, "name");
	answer_bulk(a, name.bytes, name.size);
	word_answer(a, "description");
	if (value.bytes[1] != 0)
		answer_bulk(a, value.bytes + MEMBER_HEADER_SIZE, value.size - MEMBER_HEADER_SIZE);
	else
		answer_null(a);
	word_answer(a, "flags");
	answer_number(a, '~', __builtin_popcount(value.bytes[0]));
	for (uint32_t i = 0; i < SCRIPT_FLAGS_COUNT; i++) {
		if ((value.bytes[0] >> i & 1) == 0)
			continue;
		answer_text(a, "+");
		answer_text(a, script_flag_names[i]);
		answer_text(a, "\r\n");
	}
}

static void
library_answer(struct script *s, const struct catalog_key *library, bool with_code)
{
	struct store_call *c = s->c;
	struct catalog_key member;
	uint32_t prefix_size = members_begin(&member, library);
	uint32_t count = 0;
	answer_number(&c->answer, '%', 3 + with_code);
	word_answer(&c->answer, "library_name");
	answer_bulk(&c->answer, library->bytes + 1, library->size - 1);
	word_answer(&c->answer, "engine");
	word_answer(&c->answer, "LUA");
	word_answer(&c->answer, "functions");
	uint32_t begin = answer_begin(&c->answer, STORE_AGGREGATE_SIZE);
	for (uint32_t record; (record = catalog_next(c, &member, prefix_size)) != 0; count++)
		member_answer(&c->answer,
		    (struct command_argument){
			member.bytes + prefix_size, member.size - prefix_size},
		    catalog_read(c, record, s->scratch->source));
	answer_end(&c->answer, begin, '*', count);
	if (with_code) {
		struct command_argument source =
		    catalog_read(c, catalog_find(c, library), s->scratch->source);
		word_answer(&c->answer, "library_code");
		answer_bulk(&c->answer, source.bytes, source.size);
	}
}

static struct command_argument
lowered(struct command_argument text, uint8_t *bytes)
{
	for (uint32_t i = 0; i < text.size; i++)
		bytes[i] = (uint8_t)tolower(text.bytes[i]);
	return (struct command_argument){bytes, text.size};
}

/* Patterns for libraries ignore case; this one is in lower case already. */
static bool
name_matches(
    struct store_call *c, const struct command_argument *pattern, const struct catalog_key *library)
{
	uint8_t bytes[CATALOG_NAME_SIZE_MAX];
	int64_t work = c->work;
	c->work = STORE_WORK_MAX;
	bool matches = store_match(c, pattern, bytes, lowered(name_of(library), bytes).size);
	uint64_t spent = (uint64_t)(STORE_WORK_MAX - c->work);
	c->work = work;
	sandbox_charge(spent * SANDBOX_STEPS_PER_UNIT);
	return matches;
}

static void
list(struct script *s)
{
	struct store_call *c = s->c;
	struct command_argument pattern = {0};
	bool with_code = false;
	for (struct store_words words = store_words_from(c, 1); words.left > 0;) {
		struct command_argument word = store_word(&words);
		bool names = pattern.bytes == NULL && store_is(&word, "LIBRARYNAME");
		if (!with_code && store_is(&word, "WITHCODE")) {
			with_code = true;
		} else if (names && words.left > 0) {
			pattern = store_word(&words);
		} else {
			if (names)
				script_fail(s, "library name argument was not given");
			else
				script_fail(s, "Unknown argument %.*s", (int)word.size, word.bytes);
			return;
		}
	}
	if (!store_pattern_fits(c, &pattern))
		return;
	if (pattern.bytes != NULL)
		pattern = lowered(pattern, s->scratch->words);
	struct catalog_key library = {1, {CATALOG_LIBRARY}};
	uint32_t count = 0;
	uint32_t begin = answer_begin(&c->answer, STORE_AGGREGATE_SIZE);
	while (!c->answer.full && catalog_next(c, &library, 1) != 0) {
		if (pattern.bytes == NULL || name_matches(c, &pattern, &library)) {
			library_answer(s, &library, with_code);
			count++;
		}
	}
	answer_end(&c->answer, begin, '*', count);
}

static uint32_t
kind_count(struct store_call *c, enum catalog_kind kind)
{
	struct catalog_key key = {1, {(uint8_t)kind}};
	uint32_t count = 0;
	while (catalog_next(c, &key, 1) != 0)
		count++;
	return count;
}

static void
stats(struct script *s)
{
	struct store_answer *a = &s->c->answer;
	answer_text(a, "%2\r\n");
	word_answer(a, "running_script");
	answer_null(a);
	word_answer(a, "engines");
	answer_text(a, "%1\r\n");
	word_answer(a, "LUA");
	answer_text(a, "%2\r\n");
	word_answer(a, "libraries_count");
	answer_integer(a, kind_count(s->c, CATALOG_LIBRARY));
	word_answer(a, "functions_count");
	answer_integer(a, kind_count(s->c, CATALOG_FUNCTION));
}

/* ---- DUMP and RESTORE -------------------------------------------------- */

static void
dump(struct script *s)
{
	static_assert((int)CATALOG_SIZE_MAX <= (int)SCRIPT_ANSWER_SIZE_MAX, "all libraries fit");
	struct catalog_key library = {1, {CATALOG_LIBRARY}};
	uint8_t *bytes = s->scratch->answer;
	uint32_t size = sizeof(dump_magic);
	memcpy(bytes, dump_magic, size);
	for (uint32_t record; (record = catalog_next(s->c, &library, 1)) != 0;) {
		uint32_t source_size = catalog_read(s->c, record, bytes + size + 4).size;
		memcpy(bytes + size, &source_size, 4);
		size += 4 + source_size;
	}
	uint32_t sum = crc32c(bytes, size);
	memcpy(bytes + size, &sum, 4);
	answer_bulk(&s->c->answer, bytes, size + 4);
}

/* Finds the sources in a dump, which lie as a command's arguments do. False: it is no dump. */
static bool
dump_open(struct command_argument payload, struct store_words *sources)
{
	uint32_t at = sizeof(dump_magic);
	uint32_t word;
	if (payload.size < at + 4 || memcmp(payload.bytes, dump_magic, at) != 0)
		return false;
	uint32_t end = payload.size - 4;
	*sources = (struct store_words){payload.bytes + at, 0};
	for (; end - at >= 4; sources->left++) {
		memcpy(&word, payload.bytes + at, 4);
		if (word > end - at - 4)
			return false;
		at += 4 + word;
	}
	memcpy(&word, payload.bytes + end, 4);
	return at == end && word == crc32c(payload.bytes, end);
}

static void
restore(struct script *s)
{
	struct store_call *c = s->c;
	struct store_words sources;
	struct catalog_key library = {0};
	bool flushes = c->count == 3 && store_is(&c->arguments[2], "FLUSH");
	bool replace = c->count == 3 && store_is(&c->arguments[2], "REPLACE");
	if (c->count > 3) {
		surplus_fail(s);
		return;
	}
	if (c->count == 3 && !flushes && !replace && !store_is(&c->arguments[2], "APPEND")) {
		script_fail(s,
		    "Wrong restore policy given, value should be either FLUSH, APPEND or "
		    "REPLACE.");
		return;
	}
	if (!dump_open(c->arguments[1], &sources)) {
		script_fail(s, "DUMP payload version or checksum are wrong");
		return;
	}
	if (flushes)
		libraries_clear(c);
	while (sources.left > 0) {
		if (!library_add(s, store_word(&sources), replace, &library))
			return;
	}
	answer_ok(&c->answer);
}

static void
function_body(struct script *s)
{
	static const struct script_subcommand table[] = {
	    {"LOAD", 1, UINT32_MAX, load, " [REPLACE] <code>: loads a library."},
	    {"DELETE", 1, 1, delete_one, " <library>: deletes a library."},
	    {"LIST", 0, UINT32_MAX, list, " [LIBRARYNAME <pattern>] [WITHCODE]: shows libraries."},
	    {"STATS", 0, 0, stats, ": counts libraries and functions."},
	    {"FLUSH", 0, UINT32_MAX, flush, " [ASYNC|SYNC]: deletes all libraries."},
	    {"DUMP", 0, 0, dump, ": returns all libraries, for RESTORE."},
	    {"RESTORE", 1, UINT32_MAX, restore, " <dump> [APPEND|FLUSH|REPLACE]: loads a dump."},
	    {"KILL", 0, 0, script_kill, ": fails, because a budget ends every function."},
	    {0},
	};
	script_dispatch(s, table);
}

void
store_function(struct store_call *c)
{
	script_execute(c, function_body);
}
