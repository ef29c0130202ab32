/* SPDX-License-Identifier: Apache-2.0 */
/* Answers as Lua values, and Lua values as answers. See script.h. The executor's core. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "engine/store/numeral.h"
#include "engine/store/script/script.h"

enum { DEPTH_MAX = 1000 /* of tables in a script's result */ };

/* ---- from the store, whose answers are well-formed RESP3 ----------------- */

struct reader {
	lua_State *lua;
	const char *at;
	bool resp3; /* else they read as their translation to RESP2 does */
};

static void value_push(struct reader *r);

/* Returns the text behind the type, which ends two bytes before the reader's new place. */
static const char *
line_take(struct reader *r)
{
	const char *line = r->at + 1;
	r->at = (const char *)rawmemchr(line, '\r') + 2;
	return line;
}

/* The store wrote it, so every version reads it alike. */
static int64_t
integer_of(const char *line)
{
	return (int64_t)numeral_unsigned(COMMANDS_V4, line, NULL, 10);
}

static int
count_take(struct reader *r)
{
	return (int)integer_of(line_take(r));
}

static void
array_push(struct reader *r, int count)
{
	lua_createtable(r->lua, count, 0);
	for (int i = 1; i <= count; i++) {
		value_push(r);
		lua_rawseti(r->lua, -2, i);
	}
}

static void
aggregate_push(struct reader *r, char type)
{
	int count = count_take(r);
	luaL_checkstack(r->lua, 4, "the answer is nested too deeply");
	if (type == '*' || !r->resp3) {
		array_push(r, type == '%' ? 2 * count : count);
		return;
	}
	lua_newtable(r->lua);
	for (int i = 0; i < count; i++) {
		value_push(r);
		if (type == '%')
			value_push(r);
		else
			lua_pushboolean(r->lua, true);
		lua_rawset(r->lua, -3);
	}
	library_wrap(r->lua, type == '%' ? "map" : "set");
}

static void
value_push(struct reader *r)
{
	lua_State *lua = r->lua;
	char type = *r->at;
	sandbox_charge(4);
	if (type == '*' || type == '%' || type == '~') {
		aggregate_push(r, type);
		return;
	}
	const char *line = line_take(r);
	if (type == '$') {
		size_t size = (size_t)integer_of(line);
		lua_pushlstring(lua, r->at, size);
		r->at += size + 2;
	} else if (type == ':') {
		lua_pushnumber(lua, (double)integer_of(line));
	} else if (type == '_' && r->resp3) {
		lua_pushnil(lua);
	} else if (type == '_') {
		lua_pushboolean(lua, false);
	} else if (type == ',' && r->resp3) {
		lua_pushnumber(lua, numeral_double(script_current->c->version, line, NULL));
		library_wrap(lua, "double");
	} else if (type == '=') {
		size_t size = (size_t)integer_of(line);
		lua_pushlstring(lua, r->at + 4, size - 4); /* Behind "txt:". */
		r->at += size + 2;
	} else {
		lua_pushlstring(lua, line, (size_t)(r->at - 2 - line));
		if (type == '+' || type == '-')
			library_wrap(lua, type == '+' ? "ok" : "err");
	}
}

void
script_answer_push(
    struct script *s, lua_State *lua, const struct store_answer *answer, enum command_shape shape)
{
	struct reader r = {lua, (const char *)answer->bytes, s->resp == 3};
	struct reader inner = r;
	char type = *r.at;
	int count = !r.resp3 && (type == '*' || type == '%') ? count_take(&inner) : 0;
	if (count > 0 && type == '%' && shape == SHAPE_STREAMS) {
		lua_createtable(lua, count, 0);
		for (int i = 1; i <= count; i++) {
			array_push(&inner, 2);
			lua_rawseti(lua, -2, i);
		}
	} else if (count > 0 && type == '*' && shape <= SHAPE_NULL_ARRAY &&
		   strncmp(inner.at, "*2\r", 3) == 0) {
		lua_createtable(lua, 2 * count, 0);
		for (int i = 0; i < 2 * count; i++) {
			if (i % 2 == 0)
				(void)line_take(&inner);
			value_push(&inner);
			lua_rawseti(lua, -2, i + 1);
		}
	} else {
		value_push(&r);
	}
}

/* ---- to the client ------------------------------------------------------ */

void
script_line_add(struct store_answer *a, const void *bytes, size_t size)
{
	const uint8_t *from = bytes;
	uint8_t *to = answer_take(a, (uint32_t)size);
	for (size_t i = 0; to != NULL && i < size; i++)
		to[i] = from[i] == '\r' || from[i] == '\n' ? ' ' : from[i];
}

/* Pushes a field of the table on top of the stack, if it has this type. */
static bool
field_push(lua_State *lua, const char *name, int type)
{
	lua_pushstring(lua, name);
	lua_rawget(lua, -2);
	if (lua_type(lua, -1) == type)
		return true;
	lua_pop(lua, 1);
	return false;
}

/* The string on top of the stack. A zero ends a status or an error. */
static void
line_answer(struct store_answer *a, lua_State *lua, const char *type)
{
	const char *text = lua_tostring(lua, -1);
	size_t size = *type == '(' ? lua_objlen(lua, -1) : strlen(text);
	sandbox_charge(size / 8);
	while (*type == '-' && size > 0 && (text[size - 1] == '\r' || text[size - 1] == '\n'))
		size--;
	answer_text(a, type);
	script_line_add(a, text, size);
	answer_text(a, "\r\n");
}

static void
double_answer(struct store_answer *a, double number)
{
	char text[40];
	sandbox_charge(30);
	(void)snprintf(text, sizeof(text), ",%.17g\r\n", isnan(number) ? NAN : number);
	answer_text(a, text);
}

/* The table on top of the stack, as a map or as the set of its keys. */
static void
pairs_answer(struct script *s, uint32_t depth, char type)
{
	lua_State *lua = sandbox.lua;
	int table = lua_gettop(lua);
	int64_t count = 0;
	for (lua_pushnil(lua); lua_next(lua, table); lua_pop(lua, 1))
		count++;
	answer_number(&s->c->answer, type, count);
	for (lua_pushnil(lua); !s->c->answer.full && lua_next(lua, table);) {
		lua_pushvalue(lua, -2);
		script_value_answer(s, depth + 1);
		if (type == '%')
			script_value_answer(s, depth + 1);
		else
			lua_pop(lua, 1);
	}
}

/* The table on top of the stack, up to its first nil. */
static void
array_answer(struct script *s, uint32_t depth)
{
	lua_State *lua = sandbox.lua;
	int count = 0;
	for (; lua_rawgeti(lua, -1, count + 1), !lua_isnil(lua, -1); lua_pop(lua, 1))
		count++;
	lua_pop(lua, 1);
	answer_number(&s->c->answer, '*', count);
	for (int i = 1; i <= count && !s->c->answer.full; i++) {
		lua_rawgeti(lua, -1, i);
		script_value_answer(s, depth + 1);
	}
}

/* False: the table on top of the stack has no valid field `verbatim_string`. */
static bool
verbatim_answer(struct store_answer *a, lua_State *lua)
{
	int table = lua_gettop(lua);
	[[gnu::nonstring]] char format[4] = "   :";
	size_t size;
	if (field_push(lua, "verbatim_string", LUA_TTABLE) &&
	    field_push(lua, "format", LUA_TSTRING)) {
		memcpy(format, lua_tostring(lua, -1), strnlen(lua_tostring(lua, -1), 3));
		lua_pop(lua, 1);
		if (field_push(lua, "string", LUA_TSTRING)) {
			const char *text = lua_tolstring(lua, -1, &size);
			answer_number(a, '=', (int64_t)(sizeof(format) + size));
			uint8_t *at = answer_take(a, (uint32_t)(sizeof(format) + size));
			if (at != NULL)
				memcpy(mempcpy(at, format, sizeof(format)), text, size);
			answer_text(a, "\r\n");
			return true;
		}
	}
	lua_settop(lua, table);
	return false;
}

static void
table_answer(struct script *s, uint32_t depth)
{
	lua_State *lua = sandbox.lua;
	struct store_answer *a = &s->c->answer;
	if (depth == DEPTH_MAX || !lua_checkstack(lua, 6))
		answer_text(a, "-ERR reached lua stack limit\r\n");
	else if (field_push(lua, "err", LUA_TSTRING))
		line_answer(a, lua, "-");
	else if (field_push(lua, "ok", LUA_TSTRING))
		line_answer(a, lua, "+");
	else if (field_push(lua, "double", LUA_TNUMBER))
		double_answer(a, lua_tonumber(lua, -1));
	else if (field_push(lua, "big_number", LUA_TSTRING))
		line_answer(a, lua, "(");
	else if (verbatim_answer(a, lua))
		return;
	else if (field_push(lua, "map", LUA_TTABLE))
		pairs_answer(s, depth, '%');
	else if (field_push(lua, "set", LUA_TTABLE))
		pairs_answer(s, depth, '~');
	else
		array_answer(s, depth);
}

void
script_value_answer(struct script *s, uint32_t depth)
{
	lua_State *lua = sandbox.lua;
	struct store_answer *a = &s->c->answer;
	int value = lua_gettop(lua);
	int type = lua_type(lua, value);
	sandbox_charge(4);
	if (type == LUA_TSTRING) {
		size_t size;
		const char *bytes = lua_tolstring(lua, value, &size);
		sandbox_charge(size / 64);
		answer_bulk(a, (const uint8_t *)bytes, (uint32_t)size);
	} else if (type == LUA_TNUMBER) {
		answer_integer(a, library_truncate(lua_tonumber(lua, value)));
	} else if (type == LUA_TBOOLEAN && s->resp == 3) {
		answer_text(a, lua_toboolean(lua, value) ? "#t\r\n" : "#f\r\n");
	} else if (type == LUA_TBOOLEAN && lua_toboolean(lua, value)) {
		answer_integer(a, 1);
	} else if (type == LUA_TTABLE) {
		table_answer(s, depth);
	} else {
		answer_null(a);
	}
	lua_settop(lua, value - 1);
}
