/* SPDX-License-Identifier: Apache-2.0 */
/* The globals of scripts: Lua's libraries without what is unsafe or not deterministic. */
#include <lua5.1/lualib.h>
/* These two do not include what they need. */
#include <lua5.1/lua-bitop.h>
#include <lua5.1/lua-cjson.h>
#include <math.h>
#include <string.h>

#include "engine/store/script/library.h"
#include "engine/store/script/script.h"

bool
library_compile(lua_State *lua, const char *source, size_t size, const char *name)
{
	if (size > 0 && source[0] == LUA_SIGNATURE[0]) {
		lua_pushliteral(lua, "user_script:1: bytecode is not allowed");
		return false;
	}
	size_t whole = size + strlen(name);
	sandbox.source_size += whole;
	sandbox.jumps = 0;
	sandbox_charge(200 + 2 * whole);
	return luaL_loadbuffer(lua, source, size, name) == 0;
}

void
library_wrap(lua_State *lua, const char *field)
{
	lua_createtable(lua, 0, 1);
	lua_insert(lua, -2);
	lua_setfield(lua, -2, field);
}

void
library_error_push(lua_State *lua, const char *text)
{
	lua_pushstring(lua, text);
	library_wrap(lua, "err");
}

/* ---- text and binary forms --------------------------------------------- */

struct library_text
library_text_begin(lua_State *lua)
{
	enum { CAPACITY = 128 };
	char *bytes = lua_newuserdata(lua, CAPACITY);
	return (struct library_text){lua, lua_gettop(lua), bytes, 0, CAPACITY};
}

void
library_text_add(struct library_text *text, const void *bytes, size_t size)
{
	sandbox_charge(1 + size / 32);
	if (size > text->capacity - text->size) {
		text->capacity = text->size + (size > text->size ? size : text->size) + 64;
		char *larger = lua_newuserdata(text->lua, text->capacity);
		text->bytes = memcpy(larger, text->bytes, text->size);
		lua_replace(text->lua, text->slot);
	}
	memcpy(text->bytes + text->size, bytes, size);
	text->size += size;
}

void
library_text_add_integer(struct library_text *text, uint64_t number, size_t size, bool big)
{
	for (size_t i = 0; i < size; i++) {
		size_t place = big ? size - 1 - i : i;
		uint8_t byte = place < 8 ? (uint8_t)(number >> 8 * place) : 0;
		library_text_add(text, &byte, 1);
	}
}

uint64_t
library_integer(const uint8_t *bytes, size_t size, bool big)
{
	uint64_t number = 0;
	for (size_t i = 0; i < size; i++)
		number = number << 8 | bytes[big ? i : size - 1 - i];
	return number;
}

uint64_t
library_float_bits(double number, size_t size)
{
	uint64_t bits = 0;
	number = isnan(number) ? NAN : number;
	float narrow = (float)number;
	memcpy(&bits, size == sizeof(narrow) ? (void *)&narrow : (void *)&number, size);
	return bits;
}

double
library_float(uint64_t bits, size_t size)
{
	float narrow;
	double number;
	memcpy(&narrow, &bits, sizeof(narrow));
	memcpy(&number, &bits, sizeof(number));
	number = size == sizeof(narrow) ? narrow : number;
	return isnan(number) ? NAN : number;
}

/* ---- replacements ------------------------------------------------------ */

static int
compiled_return(lua_State *lua, bool compiled)
{
	if (compiled)
		return 1;
	lua_pushnil(lua);
	lua_insert(lua, -2);
	return 2;
}

static int
base_loadstring(lua_State *lua)
{
	size_t size;
	const char *source = luaL_checklstring(lua, 1, &size);
	const char *name = luaL_optstring(lua, 2, source);
	return compiled_return(lua, library_compile(lua, source, size, name));
}

/* Collects the pieces first: Lua's parser is not safe against a reader that runs the collector. */
static int
base_load(lua_State *lua)
{
	const char *name = luaL_optstring(lua, 2, "=(load)");
	luaL_checktype(lua, 1, LUA_TFUNCTION);
	struct library_text text = library_text_begin(lua);
	for (size_t size = 1; size > 0; lua_pop(lua, 1)) {
		lua_pushvalue(lua, 1);
		sandbox_charge(8);
		if (lua_pcall(lua, 0, 1, 0) != 0)
			return compiled_return(lua, false);
		const char *piece = lua_tolstring(lua, -1, &size);
		if (piece != NULL) {
			library_text_add(&text, piece, size);
		} else if (!lua_isnil(lua, -1)) {
			lua_pushliteral(lua, "reader function must return a string");
			return compiled_return(lua, false);
		}
	}
	return compiled_return(lua, library_compile(lua, text.bytes, text.size, name));
}

/* As in Redis, an error reply is caught as its text. */
static int
base_pcall(lua_State *lua)
{
	luaL_checkany(lua, 1);
	sandbox_charge(10 + (uint64_t)lua_gettop(lua));
	bool failed = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0) != 0;
	if (failed && lua_istable(lua, -1)) {
		lua_getfield(lua, -1, "err");
		lua_remove(lua, lua_isstring(lua, -1) ? -2 : -1);
	}
	sandbox_charge((uint64_t)lua_gettop(lua) / 2);
	luaL_checkstack(lua, 1, "too many results");
	lua_pushboolean(lua, !failed);
	lua_insert(lua, 1);
	return lua_gettop(lua);
}

/*
 * Lua's own runs the handler on top of the C frames that have failed, which may be those of a deep
 * pattern or document; a handler that fails likewise piles them up until the thread's stack ends.
 * This one unwinds first. As in Lua, the handler also gets its own errors.
 */
static int
base_xpcall(lua_State *lua)
{
	enum { HANDLINGS_MAX = 8 };
	luaL_checkany(lua, 2);
	sandbox_charge(10);
	lua_settop(lua, 2);
	lua_insert(lua, 1);
	bool failed = lua_pcall(lua, 0, LUA_MULTRET, 0) != 0;
	bool handled = !failed;
	for (int i = 0; !handled && i < HANDLINGS_MAX; i++) {
		sandbox_charge(10);
		lua_pushvalue(lua, 1);
		lua_insert(lua, 2);
		handled = lua_pcall(lua, 1, 1, 0) == 0;
	}
	if (!handled) {
		lua_pop(lua, 1);
		lua_pushliteral(lua, "error in error handling");
	}
	lua_remove(lua, 1);
	lua_pushboolean(lua, !failed);
	lua_insert(lua, 1);
	return lua_gettop(lua);
}

/* Lua's own overflows on extreme bounds. */
static int
base_unpack(lua_State *lua)
{
	luaL_checktype(lua, 1, LUA_TTABLE);
	int64_t first = luaL_optint(lua, 2, 1);
	int64_t last = lua_isnoneornil(lua, 3) ? (int)lua_objlen(lua, 1) : luaL_checkint(lua, 3);
	int64_t count = last < first ? 0 : last - first + 1;
	if (count > LUAI_MAXCSTACK || !lua_checkstack(lua, (int)count))
		return luaL_error(lua, "too many results to unpack");
	for (int64_t i = first; i <= last; i++)
		lua_rawgeti(lua, 1, (int)i);
	return (int)count;
}

/* The collector can be neither observed nor steered. */
static int
base_collectgarbage(lua_State *lua)
{
	static const char *const options[] = {
	    "step", "stop", "restart", "collect", "count", "setpause", "setstepmul", NULL};
	if (luaL_checkoption(lua, 1, "collect", options) == 0)
		lua_pushboolean(lua, true);
	else
		lua_pushnumber(lua, 0);
	return 1;
}

/* The library's own, which is the upvalue, overflows on a width of INT32_MIN. */
static int
bit_tohex(lua_State *lua)
{
	if (!lua_isnone(lua, 2)) {
		lua_getfield(lua, lua_upvalueindex(2), "tobit");
		lua_pushnumber(lua, luaL_checknumber(lua, 2));
		lua_call(lua, 1, 1);
		lua_pushnumber(lua, fmax(lua_tonumber(lua, -1), -8));
		lua_replace(lua, 2);
	}
	return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

static int
global_missing(lua_State *lua)
{
	if (!lua_isstring(lua, 2))
		return luaL_error(lua, "a global variable's name must be a string or a number");
	/* Valkey's name for `redis`. A real global would change the image of earlier versions. */
	if (script_current->c->version >= COMMANDS_V4 &&
	    strcmp(lua_tostring(lua, 2), "server") == 0 && lua_istable(lua, 1)) {
		lua_pushliteral(lua, "redis");
		lua_rawget(lua, 1);
		if (!lua_isnil(lua, -1))
			return 1;
	}
	return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
	    lua_tostring(lua, 2));
}

/* Returns {message, source, line}; the last two are missing outside Lua code. */
static int
error_handle(lua_State *lua)
{
	lua_Debug where;
	lua_settop(lua, 1);
	lua_createtable(lua, 3, 0);
	if (lua_istable(lua, 1)) {
		lua_pushliteral(lua, "err");
		lua_rawget(lua, 1);
		if (!lua_isstring(lua, -1))
			lua_pushliteral(lua, "ERR unknown error");
	} else {
		lua_pushliteral(lua, "ERR ");
		lua_getglobal(lua, "tostring");
		lua_pushvalue(lua, 1);
		lua_call(lua, 1, 1);
		lua_concat(lua, 2);
	}
	lua_rawseti(lua, 2, 1);
	for (int level = 1; level <= 2 && lua_getstack(lua, level, &where); level++) {
		lua_getinfo(lua, "Sl", &where);
		if (level == 1 && where.what[0] == 'C')
			continue;
		lua_pushstring(lua, where.source);
		lua_rawseti(lua, 2, 2);
		lua_pushinteger(lua, where.currentline);
		lua_rawseti(lua, 2, 3);
		break;
	}
	lua_settop(lua, 2);
	return 1;
}

/* ---- the pristine image ------------------------------------------------ */

/* Leaves the library's table on the stack. */
static void
module_open(lua_State *lua, const char *name, lua_CFunction open)
{
	lua_settop(lua, 0);
	lua_pushcfunction(lua, open);
	lua_pushstring(lua, name);
	lua_call(lua, 1, 1);
}

static void
module_make(lua_State *lua, const char *name, void (*add)(lua_State *))
{
	lua_newtable(lua);
	add(lua);
	lua_setglobal(lua, name);
}

/* Reading a missing field of the table on top of the stack becomes an error. */
static void
strict_make(lua_State *lua)
{
	lua_pushcfunction(lua, global_missing);
	library_wrap(lua, "__index");
	lua_setmetatable(lua, -2);
}

static void
base_open(lua_State *lua)
{
	static const char *const removed[] = {
	    "dofile", "getfenv", "loadfile", "newproxy", "print", "setfenv"};
	static const luaL_Reg replaced[] = {{"collectgarbage", base_collectgarbage},
	    {"gcinfo", base_collectgarbage}, {"load", base_load}, {"loadstring", base_loadstring},
	    {"pcall", base_pcall}, {"unpack", base_unpack}, {"xpcall", base_xpcall}, {NULL, NULL}};
	module_open(lua, "", luaopen_base);
	luaL_register(lua, NULL, replaced);
	for (size_t i = 0; i < sizeof(removed) / sizeof(removed[0]); i++) {
		lua_pushnil(lua);
		lua_setglobal(lua, removed[i]);
	}
}

static void
environments_make(lua_State *lua)
{
	lua_newtable(lua);
	lua_rawseti(lua, LUA_REGISTRYINDEX, LIBRARY_ENVIRONMENT);
	lua_newtable(lua);
	library_redis_add_loading(lua);
	strict_make(lua);
	library_wrap(lua, "redis");
	strict_make(lua);
	library_wrap(lua, "__index");
	lua_rawseti(lua, LUA_REGISTRYINDEX, LIBRARY_LOADING);
	lua_pushvalue(lua, LUA_GLOBALSINDEX);
	strict_make(lua);
	library_wrap(lua, "__index");
	lua_rawseti(lua, LUA_REGISTRYINDEX, LIBRARY_RUNNING);
}

void
library_build(lua_State *lua)
{
	base_open(lua);
	module_open(lua, LUA_TABLIBNAME, luaopen_table);
	module_open(lua, LUA_MATHLIBNAME, luaopen_math);
	module_open(lua, LUA_STRLIBNAME, luaopen_string);
	library_pattern_add(lua);
	lua_pushnil(lua);
	lua_setfield(lua, 1, "dump");
	module_open(lua, "bit", luaopen_bit);
	lua_getfield(lua, 1, "tohex");
	lua_pushvalue(lua, 1);
	lua_pushcclosure(lua, bit_tohex, 2);
	lua_setfield(lua, 1, "tohex");
	module_open(lua, "cjson", luaopen_cjson);
	lua_setglobal(lua, "cjson");
	module_make(lua, "struct", library_struct_add);
	module_make(lua, "cmsgpack", library_msgpack_add);
	module_make(lua, "redis", library_redis_add);
	lua_pushcfunction(lua, error_handle);
	lua_rawseti(lua, LUA_REGISTRYINDEX, LIBRARY_HANDLER);
	environments_make(lua);
}
