/* SPDX-License-Identifier: Apache-2.0 */
/* The table `redis` (https://redis.io/docs/latest/develop/programmability/lua-api/). */
#include <ctype.h>
#include <strings.h>

#include "engine/store/script/catalog.h"
#include "engine/store/script/script.h"
#include "engine/store/script/sha1.h"

static int
error_raise(lua_State *lua, const char *text)
{
	library_error_push(lua, lua_pushfstring(lua, "ERR %s", text));
	return lua_error(lua);
}

static int
redis_call(lua_State *lua)
{
	return script_call(script_current, lua) ? 1 : lua_error(lua);
}

static int
redis_pcall(lua_State *lua)
{
	(void)script_call(script_current, lua);
	return 1;
}

static bool
is_one_string(lua_State *lua)
{
	if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING)
		return true;
	library_error_push(lua, "ERR wrong number or type of arguments");
	return false;
}

static int
redis_status_reply(lua_State *lua)
{
	if (is_one_string(lua))
		library_wrap(lua, "ok");
	return 1;
}

/* The first word is the error's code, unless it is the only one. */
static int
redis_error_reply(lua_State *lua)
{
	if (!is_one_string(lua))
		return 1;
	const char *text = lua_tostring(lua, 1);
	text += *text == '-';
	size_t size = strlen(text);
	sandbox_charge(size / 8);
	while (size > 0 && (text[size - 1] == '\r' || text[size - 1] == '\n'))
		size--;
	lua_pushstring(lua, strchr(text, ' ') == NULL ? "ERR " : "");
	lua_pushlstring(lua, text, size);
	lua_concat(lua, 2);
	library_wrap(lua, "err");
	return 1;
}

static int
redis_sha1hex(lua_State *lua)
{
	uint8_t hex[SHA1_HEX_SIZE];
	size_t size;
	if (lua_gettop(lua) != 1)
		return error_raise(lua, "wrong number of arguments");
	const char *bytes = lua_tolstring(lua, 1, &size);
	sandbox_charge(40 + size / 2);
	sha1_hex((const uint8_t *)bytes, size, hex);
	lua_pushlstring(lua, (const char *)hex, sizeof(hex));
	return 1;
}

static int
redis_setresp(lua_State *lua)
{
	if (lua_gettop(lua) != 1)
		return error_raise(lua, "redis.setresp() requires one argument.");
	int64_t version = library_truncate(lua_tonumber(lua, 1));
	if (version != 2 && version != 3)
		return error_raise(lua, "RESP version must be 2 or 3.");
	script_current->resp = (uint8_t)version;
	return 0;
}

/* The message is dropped: an executor does no I/O, and may run a script many times. */
static int
redis_log(lua_State *lua)
{
	if (lua_gettop(lua) < 2)
		return error_raise(lua, "redis.log() requires two arguments or more.");
	if (!lua_isnumber(lua, 1))
		return error_raise(lua, "First argument must be a number (log level).");
	int64_t level = library_truncate(lua_tonumber(lua, 1));
	return level >= 0 && level <= 3 ? 0 : error_raise(lua, "Invalid debug level.");
}

/* Every write is replicated, whatever this says. */
static int
redis_set_repl(lua_State *lua)
{
	if (lua_gettop(lua) != 1)
		return error_raise(lua, "redis.set_repl() requires two arguments.");
	if ((library_truncate(lua_tonumber(lua, 1)) & ~3ll) != 0)
		return error_raise(lua, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, "
					"REPL_ALL or REPL_NONE.");
	return 0;
}

static int
redis_replicate_commands(lua_State *lua)
{
	lua_pushboolean(lua, true);
	return 1;
}

static int
redis_acl_check_cmd(lua_State *lua)
{
	size_t size;
	if (lua_gettop(lua) == 0)
		return error_raise(
		    lua, "Please specify at least one argument for this redis lib call");
	const char *name = lua_tolstring(lua, 1, &size);
	sandbox_charge(100);
	if (name == NULL || !script_command_exists(name, size))
		return error_raise(lua, "Invalid command passed to redis.acl_check_cmd()");
	lua_pushboolean(lua, script_may_call(script_current, lua));
	return 1;
}

/* As in Redis outside its debugger. */
static int
redis_breakpoint(lua_State *lua)
{
	lua_pushboolean(lua, false);
	return 1;
}

static int
redis_debug(lua_State *lua)
{
	(void)lua;
	return 0;
}

/* ---- redis.register_function ------------------------------------------- */

const char *
library_name_error(const char *name, size_t size)
{
	static_assert(CATALOG_NAME_SIZE_MAX == 255, "the error names it");
	size_t valid = 0;
	if (size > CATALOG_NAME_SIZE_MAX)
		return "name of a library or a function exceeds 255 bytes";
	while (valid < size && (isalnum((uint8_t)name[valid]) || name[valid] == '_'))
		valid++;
	if (size > 0 && valid == size)
		return NULL;
	return "Library names can only contain letters, numbers, or underscores(_) and must be at "
	       "least one character long";
}

/* Replaces the table of names on top of the stack with their bits. */
static void
flags_read(lua_State *lua)
{
	uint8_t flags = 0;
	if (!lua_istable(lua, -1))
		error_raise(lua, "flags argument to redis.register_function must be a table "
				 "representing function flags");
	for (int i = 1; lua_rawgeti(lua, -1, i), !lua_isnil(lua, -1); i++) {
		size_t size;
		const char *name = lua_tolstring(lua, -1, &size);
		uint8_t flag = name == NULL ? 0 : script_flag_find(name, size);
		if (flag == 0)
			error_raise(lua, "unknown flag given");
		flags |= flag;
		lua_pop(lua, 1);
	}
	lua_pop(lua, 2);
	lua_pushinteger(lua, flags);
}

/* Moves the fields of argument 1 to the slots FUNCTION_*. */
static void
named_arguments_read(lua_State *lua)
{
	static const char *const names[] = {
	    [FUNCTION_NAME] = "function_name", "callback", "flags", "description"};
	if (!lua_istable(lua, 1))
		error_raise(lua, "calling redis.register_function with a single argument is only "
				 "applicable to Lua table (representing named arguments).");
	lua_settop(lua, 1 + FUNCTION_DESCRIPTION);
	for (lua_pushnil(lua); lua_next(lua, 1);) {
		const char *key = lua_type(lua, -2) == LUA_TSTRING ? lua_tostring(lua, -2) : "";
		int slot = FUNCTION_DESCRIPTION;
		while (slot > 0 && strcasecmp(key, names[slot]) != 0)
			slot--;
		bool callback = slot == FUNCTION_CALLBACK;
		if (slot == 0)
			error_raise(lua, "unknown argument given to redis.register_function");
		else if (slot == FUNCTION_FLAGS)
			flags_read(lua);
		else if (callback ? !lua_isfunction(lua, -1) : !lua_isstring(lua, -1))
			error_raise(
			    lua, lua_pushfstring(lua,
				     "%s argument given to redis.register_function must be a %s",
				     names[slot], callback ? "function" : "string"));
		lua_replace(lua, 1 + slot);
	}
	lua_remove(lua, 1);
	if (lua_isnil(lua, FUNCTION_NAME))
		error_raise(lua, "redis.register_function must get a function name argument");
	if (lua_isnil(lua, FUNCTION_CALLBACK))
		error_raise(lua, "redis.register_function must get a callback argument");
}

static int
redis_register_function(lua_State *lua)
{
	char lower[CATALOG_NAME_SIZE_MAX];
	size_t size;
	if (!script_current->loading)
		return error_raise(
		    lua, "redis.register_function can only be called on FUNCTION LOAD command");
	if (lua_gettop(lua) == 1)
		named_arguments_read(lua);
	else if (lua_gettop(lua) != 2)
		return error_raise(lua, "wrong number of arguments to redis.register_function");
	else if (!lua_isstring(lua, FUNCTION_NAME))
		return error_raise(
		    lua, "first argument to redis.register_function must be a string");
	else if (!lua_isfunction(lua, FUNCTION_CALLBACK))
		return error_raise(
		    lua, "second argument to redis.register_function must be a function");
	lua_settop(lua, FUNCTION_DESCRIPTION);
	(void)lua_tostring(lua, FUNCTION_DESCRIPTION); /* A number becomes a string. */
	const char *name = lua_tolstring(lua, FUNCTION_NAME, &size);
	if (library_name_error(name, size) != NULL)
		return error_raise(lua, library_name_error(name, size));
	for (size_t i = 0; i < size; i++)
		lower[i] = (char)tolower(name[i]);
	lua_rawgeti(lua, LUA_REGISTRYINDEX, LIBRARY_REGISTERED);
	lua_pushlstring(lua, lower, size);
	lua_pushvalue(lua, -1);
	lua_rawget(lua, -3);
	if (!lua_isnil(lua, -1))
		return error_raise(lua, "Function already exists in the library");
	lua_pop(lua, 1);
	lua_createtable(lua, FUNCTION_DESCRIPTION, 0);
	for (int slot = FUNCTION_NAME; slot <= FUNCTION_DESCRIPTION; slot++) {
		lua_pushvalue(lua, slot);
		lua_rawseti(lua, -2, slot);
	}
	lua_rawset(lua, -3);
	return 0;
}

/* ---- the tables -------------------------------------------------------- */

static void
number_add(lua_State *lua, const char *name, int number)
{
	lua_pushinteger(lua, number);
	lua_setfield(lua, -2, name);
}

static void
common_add(lua_State *lua)
{
	lua_pushcfunction(lua, redis_log);
	lua_setfield(lua, -2, "log");
	number_add(lua, "LOG_DEBUG", 0);
	number_add(lua, "LOG_VERBOSE", 1);
	number_add(lua, "LOG_NOTICE", 2);
	number_add(lua, "LOG_WARNING", 3);
	number_add(lua, "REDIS_VERSION_NUM", 0x070000);
	lua_pushliteral(lua, "7.0.0");
	lua_setfield(lua, -2, "REDIS_VERSION");
}

void
library_redis_add(lua_State *lua)
{
	static const luaL_Reg functions[] = {{"call", redis_call}, {"pcall", redis_pcall},
	    {"status_reply", redis_status_reply}, {"error_reply", redis_error_reply},
	    {"sha1hex", redis_sha1hex}, {"setresp", redis_setresp}, {"set_repl", redis_set_repl},
	    {"replicate_commands", redis_replicate_commands},
	    {"acl_check_cmd", redis_acl_check_cmd}, {"breakpoint", redis_breakpoint},
	    {"debug", redis_debug}, {NULL, NULL}};
	luaL_register(lua, NULL, functions);
	common_add(lua);
	number_add(lua, "REPL_NONE", 0);
	number_add(lua, "REPL_AOF", 1);
	number_add(lua, "REPL_REPLICA", 2);
	number_add(lua, "REPL_SLAVE", 2);
	number_add(lua, "REPL_ALL", 3);
}

void
library_redis_add_loading(lua_State *lua)
{
	lua_pushcfunction(lua, redis_register_function);
	lua_setfield(lua, -2, "register_function");
	common_add(lua);
}
