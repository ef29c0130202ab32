/* SPDX-License-Identifier: Apache-2.0 */
/* Compiling and running, for EVAL and FCALL alike. See script.h. The executor's core. */
#include "engine/store/script/script.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "engine/base/crc32c.h"
#include "engine/base/pulse.h"
#include "engine/base/random.h"
#include "engine/store/workspace.h"

const char *const script_flag_names[SCRIPT_FLAGS_COUNT] = {
    "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"};

thread_local struct script *script_current;

static void
body_run(void *context)
{
	struct script *s = context;
	s->scratch = (struct script_scratch *)(void *)sandbox_scratch();
	s->body(s);
}

static void
end_answer(struct script *s, enum sandbox_end end)
{
	struct store_call *c = s->c;
	static_assert(SANDBOX_STEPS_MAX / SANDBOX_STEPS_PER_UNIT == 1000000, "the error names it");
	static_assert(SANDBOX_ARENA_SIZE == 67108864, "the error names it");
	static_assert(SCRIPT_WORK_MAX == 10000000, "the error names it");
	if (end == SANDBOX_OUT_OF_WORK && s->steps_max > SANDBOX_STEPS_MAX) {
		store_limit_error(c, "-ERR script exceeds 10000000 units of work\r\n");
	} else if (end == SANDBOX_OUT_OF_WORK) {
		store_limit_error(c, "-ERR script exceeds 1000000 units of work\r\n");
	} else if (end == SANDBOX_OUT_OF_MEMORY) {
		store_limit_error(c, "-ERR script exceeds 67108864 bytes of memory\r\n");
	} else {
		uint8_t *at = answer_take(&c->answer, s->refusal.size);
		if (at != NULL)
			memcpy(at, s->refusal.bytes, s->refusal.size);
	}
}

void
script_execute(struct store_call *c, void (*body)(struct script *))
{
	struct script s = {.c = c, .body = body, .resp = 2, .steps_max = SANDBOX_STEPS_MAX};
	struct store_answer before = c->answer;
	struct state *state = c->store->state;
	uint32_t db = c->db;
	state_savepoint_begin(state);
	(void)workspace_borrow(); /* A refusal may point into it, and outlives the run. */
	script_current = &s;
	enum sandbox_end end = sandbox_run(body_run, &s);
	pulse_add(10 + sandbox.top / 8192);
	script_current = NULL;
	c->work -= (s.steps_max - (sandbox.steps > 0 ? sandbox.steps : 0)) / SANDBOX_STEPS_PER_UNIT;
	if (end != SANDBOX_DONE) {
		c->answer = before;
		end_answer(&s, end);
		check(c->limit != KV_OK);
	}
	workspace_return();
	if (s.failed || c->limit != KV_OK || c->answer.full)
		state_savepoint_undo(state);
	else if (s.words_written > 0)
		kv_store_collect(c->store, s.words_written);
	state_savepoint_end(state);
	store_select(c, db);
}

void
script_refuse(struct script *s, const char *error)
{
	s->c->limit = KV_TOO_LARGE;
	s->refusal = (struct command_argument){(const uint8_t *)error, (uint32_t)strlen(error)};
	sandbox_abort(SANDBOX_CANCELLED);
}

bool
script_fail(struct script *s, const char *format, ...)
{
	char text[1024];
	va_list arguments;
	va_start(arguments, format);
	(void)vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	answer_text(&s->c->answer, "-ERR ");
	script_line_add(&s->c->answer, text, strlen(text));
	answer_text(&s->c->answer, "\r\n");
	s->failed = true;
	return false;
}

uint64_t *
script_random(void)
{
	struct script *s = script_current;
	struct kv_store *store = s->c->store;
	check(!s->loading);
	if (!s->seeded) {
		state_modify(store->state, store->header, sizeof(*store->header));
		s->random = random_mix(++store->header->draws ^ store->now_us << 20);
		s->seeded = true;
	}
	return &s->random;
}

/* ---- sources ----------------------------------------------------------- */

struct script_shebang
script_shebang_begin(struct command_argument source)
{
	struct script_shebang line = {source.bytes, memchr(source.bytes, '\n', source.size)};
	uint8_t quote = 0;
	for (const uint8_t *at = line.at; line.end != NULL && at < line.end; at++) {
		if (*at == '"' || *at == '\'')
			quote = quote == 0 ? *at : quote == *at ? 0 : quote;
	}
	line.end = quote == 0 ? line.end : NULL;
	return line;
}

bool
script_shebang_word(struct script_shebang *line, char word[SCRIPT_WORD_SIZE])
{
	uint32_t size = 0;
	while (line->at < line->end && isspace(*line->at))
		line->at++;
	const uint8_t *begin = line->at;
	for (; line->at < line->end && !isspace(*line->at); line->at++) {
		if (*line->at != '"' && *line->at != '\'' && size + 1 < SCRIPT_WORD_SIZE)
			word[size++] = (char)*line->at;
	}
	word[size] = '\0';
	sandbox_charge(8 + (uint64_t)(line->at - begin));
	return line->at > begin;
}

uint8_t
script_flag_find(const char *name, size_t size)
{
	for (uint32_t i = 0; i < SCRIPT_FLAGS_COUNT; i++) {
		if (strlen(script_flag_names[i]) == size &&
		    memcmp(script_flag_names[i], name, size) == 0)
			return (uint8_t)(1u << i);
	}
	return 0;
}

/* Runs the chunk on the stack, which registers its functions in the table below it. */
static bool
library_load(struct script *s)
{
	lua_State *lua = sandbox.lua;
	lua_rawgeti(lua, LUA_REGISTRYINDEX, LIBRARY_ENVIRONMENT);
	lua_rawgeti(lua, LUA_REGISTRYINDEX, LIBRARY_LOADING);
	lua_setmetatable(lua, -2);
	lua_setfenv(lua, -2);
	lua_pushvalue(lua, SLOT_COMPILED);
	sandbox.sealed = false;
	lua_rawseti(lua, LUA_REGISTRYINDEX, LIBRARY_REGISTERED);
	sandbox.sealed = true;
	s->loading = true;
	bool loaded = lua_pcall(lua, 0, 0, 0) == 0;
	s->loading = false;
	if (!loaded) {
		if (lua_istable(lua, -1))
			lua_getfield(lua, -1, "err");
		const char *error = lua_isstring(lua, -1) ? lua_tostring(lua, -1) : "unknown error";
		return script_fail(s, "Error registering functions: %s%s",
		    strncmp(error, "ERR ", 4) == 0 ? "" : "ERR ", error);
	}
	lua_rawgeti(lua, LUA_REGISTRYINDEX, LIBRARY_ENVIRONMENT);
	lua_rawgeti(lua, LUA_REGISTRYINDEX, LIBRARY_RUNNING);
	lua_setmetatable(lua, -2);
	lua_pop(lua, 1);
	return true;
}

static bool
compile(struct script *s, enum script_kind kind, struct command_argument source)
{
	sandbox_reset(library_build);
	lua_State *lua = sandbox.lua;
	/* The shebang's line end stays, for the numbers of lines. */
	const uint8_t *code =
	    script_has_shebang(source) ? script_shebang_begin(source).end : source.bytes;
	size_t size = source.size - (size_t)(code - source.bytes);
	sandbox_charge(source.size - size);
	lua_rawgeti(lua, LUA_REGISTRYINDEX, LIBRARY_HANDLER);
	if (kind == SCRIPT_CHUNK)
		return library_compile(lua, (const char *)code, size, "@user_script") ||
		       script_fail(
			   s, "Error compiling script (new function): %s", lua_tostring(lua, -1));
	lua_newtable(lua);
	if (!library_compile(lua, (const char *)code, size, "@user_function"))
		return script_fail(s, "Error compiling function: %s", lua_tostring(lua, -1));
	return library_load(s);
}

bool
script_prepare(struct script *s, enum script_kind kind, struct command_argument source,
    struct command_argument name)
{
	/* Compiling reads numbers and runs a library's code, so an image belongs to one version. */
	struct sandbox_source key = {source.bytes, source.size, (uint32_t)s->c->version << 8 | kind,
	    crc32c(name.bytes, name.size)};
	uint64_t spent = (uint64_t)(SANDBOX_STEPS_MAX - sandbox.steps);
	if (!sandbox_recall(&key)) {
		if (!compile(s, kind, source))
			return false;
		sandbox_remember(&key);
	}
	s->hash = key.hash ^ source.size;
	s->compile_steps = SANDBOX_STEPS_MAX - sandbox.steps;
	/* An image has a budget of its own, less what compiling cost. */
	sandbox_charge(spent + sandbox.top / 256);
	check(lua_gettop(sandbox.lua) == SLOT_COMPILED);
	return true;
}

/* ---- running ----------------------------------------------------------- */

bool
script_keys_count(struct script *s, uint32_t *count)
{
	int64_t number;
	if (!store_integer_of(s->c, &s->c->arguments[1], &number))
		return false;
	if (number > (int64_t)s->c->count - 2)
		return script_fail(s, "Number of keys can't be greater than number of args");
	if (number < 0)
		return script_fail(s, "Number of keys can't be negative");
	*count = (uint32_t)number;
	return true;
}

bool
script_flags_apply(struct script *s, uint8_t flags)
{
	if (s->read_only && (flags & SCRIPT_NO_WRITES) == 0)
		return script_fail(
		    s, "Can not execute a script with write flag using *_ro command.");
	s->read_only = (flags & SCRIPT_NO_WRITES) != 0;
	return true;
}

static void
words_push(lua_State *lua, struct store_words *words, uint32_t count)
{
	lua_createtable(lua, (int)count, 0);
	for (uint32_t i = 1; i <= count; i++) {
		struct command_argument word = store_word(words);
		lua_pushlstring(lua, (const char *)word.bytes, word.size);
		lua_rawseti(lua, -2, (int)i);
	}
}

/* A list that repeats a few scripts finds their images cached, so it pays for compiling once. */
static void
budget_raise(struct script *s)
{
	enum { CACHED_SIZE_MAX = 4 << 20 };
	uint32_t *paid = s->c->scripts;
	s->steps_max = (int64_t)SCRIPT_WORK_MAX * SANDBOX_STEPS_PER_UNIT;
	sandbox.steps += s->steps_max - SANDBOX_STEPS_MAX;
	for (size_t i = 0; i < sizeof(s->c->scripts) / sizeof(*paid); i++) {
		if (paid[i] == s->hash && sandbox.top <= CACHED_SIZE_MAX) {
			s->steps_max -= s->compile_steps;
			return;
		}
	}
	memmove(paid + 1, paid, sizeof(s->c->scripts) - sizeof(*paid));
	paid[0] = s->hash;
}

void
script_arguments_push(struct script *s, uint32_t keys_count)
{
	struct store_words words = store_words_from(s->c, 2);
	if (s->c->version >= COMMANDS_V4)
		budget_raise(s);
	words_push(sandbox.lua, &words, keys_count);
	words_push(sandbox.lua, &words, words.left);
}

/* Adds a field of the error handler's result to the answer. */
static void
error_part_add(struct store_answer *a, lua_State *lua, int index)
{
	lua_rawgeti(lua, -1, index);
	const char *text = lua_tostring(lua, -1);
	script_line_add(a, text, strlen(text));
	lua_pop(lua, 1);
}

void
script_invoke(struct script *s, int arguments_count, struct command_argument name)
{
	lua_State *lua = sandbox.lua;
	struct store_answer *a = &s->c->answer;
	int status = lua_pcall(lua, arguments_count, 1, SLOT_HANDLER);
	if (status == 0) {
		script_value_answer(s, 0);
		return;
	}
	if (status != LUA_ERRRUN || !lua_istable(lua, -1)) {
		answer_text(a, "-ERR error in error handling\r\n");
		return;
	}
	answer_text(a, "-");
	error_part_add(a, lua, 1);
	if (lua_objlen(lua, -1) == 3) {
		answer_text(a, " script: ");
		script_line_add(a, name.bytes, name.size);
		answer_text(a, ", on ");
		error_part_add(a, lua, 2);
		answer_text(a, ":");
		error_part_add(a, lua, 3);
		answer_text(a, ".");
	}
	answer_text(a, "\r\n");
}

/* ---- subcommands ------------------------------------------------------- */

static void
help_answer(struct store_answer *a, const struct script_subcommand *table)
{
	uint32_t count = 0;
	while (table[count].name != NULL)
		count++;
	answer_number(a, '*', count);
	for (uint32_t i = 0; i < count; i++) {
		answer_text(a, "+");
		answer_text(a, table[i].name);
		answer_text(a, table[i].help);
		answer_text(a, "\r\n");
	}
}

void
script_dispatch(struct script *s, const struct script_subcommand *table)
{
	static const struct script_subcommand help = {.name = "HELP"};
	struct store_call *c = s->c;
	const struct command_argument *word = &c->arguments[0];
	const struct script_subcommand *found = store_is(word, help.name) ? &help : table;
	while (found->name != NULL && !store_is(word, found->name))
		found++;
	if (found->name == NULL) {
		script_fail(s, "unknown subcommand '%.*s'. Try %s HELP.",
		    (int)(word->size < 128 ? word->size : 128), word->bytes, commands[c->id].name);
	} else if (c->count - 1 < found->count_min || c->count - 1 > found->count_max) {
		char name[32];
		(void)snprintf(name, sizeof(name), "%s|%s", commands[c->id].name, found->name);
		for (char *at = name; *at != '\0'; at++)
			*at = (char)tolower(*at);
		script_fail(s, "wrong number of arguments for '%s' command", name);
	} else if (found == &help) {
		help_answer(&c->answer, table);
	} else {
		found->run(s);
	}
}

void
script_kill(struct script *s)
{
	answer_text(&s->c->answer, "-NOTBUSY No scripts in execution right now.\r\n");
}
