/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cmsgpack: the MessagePack format (https://github.com/msgpack/msgpack/blob/master/spec.md)
 * without its bin and ext types, as in Redis.
 */
#include <math.h>

#include "engine/store/script/library.h"

enum {
	PACK_DEPTH_MAX = 16, /* deeper tables become nil, which also ends cycles */
	UNPACK_DEPTH_MAX = 1000,
};

/* First bytes. Those that name a width are followed by the wider ones of their type. */
enum {
	FIXMAP = 0x80,
	FIXARRAY = 0x90,
	FIXSTR = 0xa0,
	NIL = 0xc0,
	BOOLEAN_FALSE = 0xc2,
	BOOLEAN_TRUE = 0xc3,
	FLOAT32 = 0xca,
	FLOAT64 = 0xcb,
	UINT8 = 0xcc,
	INT8 = 0xd0,
	INT64 = 0xd3,
	STR8 = 0xd9,
	ARRAY16 = 0xdc,
	MAP16 = 0xde,
	FIXINT_NEGATIVE = 0xe0,
};

/* ---- packing ----------------------------------------------------------- */

static void value_pack(struct library_text *text, uint32_t depth);

static void
head_add(struct library_text *text, uint64_t first, uint64_t number, size_t size)
{
	library_text_add_integer(text, first, 1, true);
	library_text_add_integer(text, number, size, true);
}

/* The binary logarithm of the bytes that hold the number. */
static uint32_t
width_of(uint64_t number)
{
	return (uint32_t)(number > UINT8_MAX) + (number > UINT16_MAX) + (number > UINT32_MAX);
}

static void
number_pack(struct library_text *text, double number)
{
	int64_t whole = library_truncate(number);
	uint64_t bits = (uint64_t)whole;
	uint32_t width = width_of(whole < 0 ? ~bits << 1 : bits);
	if ((double)whole != number) {
		size_t size = (float)number == number ? 4 : 8;
		head_add(
		    text, size == 4 ? FLOAT32 : FLOAT64, library_float_bits(number, size), size);
	} else if (whole >= -32 && whole <= INT8_MAX) {
		head_add(text, bits, 0, 0);
	} else {
		head_add(text, (whole < 0 ? INT8 : UINT8) + width, bits, 1u << width);
	}
}

static void
string_pack(struct library_text *text)
{
	size_t size;
	const char *bytes = lua_tolstring(text->lua, -1, &size);
	if (size < 32)
		head_add(text, FIXSTR + size, 0, 0);
	else
		head_add(text, STR8 + width_of(size), size, 1u << width_of(size));
	library_text_add(text, bytes, size);
}

/* A table is an array if its keys are 1 to n. */
static void
table_pack(struct library_text *text, uint32_t depth)
{
	lua_State *lua = text->lua;
	int table = lua_gettop(lua);
	uint32_t count = 0;
	double highest = 0;
	luaL_checkstack(lua, 4, "tables are nested too deeply");
	for (lua_pushnil(lua); lua_next(lua, table); lua_pop(lua, 1), count++) {
		double key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
		highest = key >= 1 && key == floor(key) ? fmax(highest, key) : INFINITY;
	}
	bool array = highest == count;
	bool wide = count > UINT16_MAX;
	if (count < 16)
		head_add(text, (array ? FIXARRAY : FIXMAP) + count, 0, 0);
	else
		head_add(text, (uint32_t)(array ? ARRAY16 : MAP16) + wide, count, wide ? 4 : 2);
	for (uint32_t i = 1; array && i <= count; i++) {
		lua_rawgeti(lua, table, (int)i);
		value_pack(text, depth + 1);
	}
	if (array)
		return;
	for (lua_pushnil(lua); lua_next(lua, table);) {
		lua_pushvalue(lua, -2);
		value_pack(text, depth + 1);
		value_pack(text, depth + 1);
	}
}

/* Pops the value. */
static void
value_pack(struct library_text *text, uint32_t depth)
{
	lua_State *lua = text->lua;
	int type = lua_type(lua, -1);
	sandbox_charge(4);
	if (type == LUA_TNUMBER)
		number_pack(text, lua_tonumber(lua, -1));
	else if (type == LUA_TSTRING)
		string_pack(text);
	else if (type == LUA_TBOOLEAN)
		head_add(text, lua_toboolean(lua, -1) ? BOOLEAN_TRUE : BOOLEAN_FALSE, 0, 0);
	else if (type == LUA_TTABLE && depth < PACK_DEPTH_MAX)
		table_pack(text, depth);
	else
		head_add(text, NIL, 0, 0);
	lua_pop(lua, 1);
}

static int
msgpack_pack(lua_State *lua)
{
	int count = lua_gettop(lua);
	luaL_argcheck(lua, count > 0, 0, "MessagePack pack needs input.");
	struct library_text text = library_text_begin(lua);
	for (int i = 1; i <= count; i++) {
		lua_pushvalue(lua, i);
		value_pack(&text, 0);
	}
	lua_pushlstring(lua, text.bytes, text.size);
	return 1;
}

/* ---- unpacking --------------------------------------------------------- */

struct input {
	lua_State *lua;
	const uint8_t *at;
	size_t left;
	uint32_t depth;
};

static void value_unpack(struct input *in);

static const uint8_t *
bytes_take(struct input *in, size_t size)
{
	if (size > in->left)
		luaL_error(in->lua, "Missing bytes in input.");
	in->at += size;
	in->left -= size;
	return in->at - size;
}

static uint64_t
integer_take(struct input *in, size_t size)
{
	return library_integer(bytes_take(in, size), size, true);
}

static void
table_unpack(struct input *in, uint64_t count, bool array)
{
	if (++in->depth > UNPACK_DEPTH_MAX)
		luaL_error(in->lua, "Input is nested too deeply.");
	lua_newtable(in->lua);
	for (uint64_t i = 1; i <= count; i++) {
		if (array)
			lua_pushnumber(in->lua, (double)i);
		else
			value_unpack(in);
		value_unpack(in);
		lua_rawset(in->lua, -3);
	}
	in->depth--;
}

static double
number_unpack(struct input *in, uint32_t first)
{
	size_t size = 1u << (first & 3);
	uint64_t bits = integer_take(in, size);
	if (first < UINT8)
		return library_float(bits, size);
	if (first < INT8)
		return (double)bits;
	return (double)((int64_t)(bits << (64 - 8 * size)) >> (64 - 8 * size));
}

static void
value_unpack(struct input *in)
{
	lua_State *lua = in->lua;
	uint32_t first = *bytes_take(in, 1);
	sandbox_charge(4);
	luaL_checkstack(
	    lua, 3, "too many return values at once; use unpack_one or unpack_limit instead.");
	if (first < FIXMAP || first >= FIXINT_NEGATIVE) {
		lua_pushnumber(lua, (int8_t)first);
	} else if (first < FIXSTR) {
		table_unpack(in, first & 15, first >= FIXARRAY);
	} else if (first >= ARRAY16) {
		table_unpack(in, integer_take(in, 2u << (first & 1)), first < MAP16);
	} else if (first < NIL || first >= STR8) {
		size_t size = first < NIL ? first & 31 : integer_take(in, 1u << (first - STR8));
		lua_pushlstring(lua, (const char *)bytes_take(in, size), size);
	} else if (first >= FLOAT32 && first <= INT64) {
		lua_pushnumber(lua, number_unpack(in, first));
	} else if (first == BOOLEAN_FALSE || first == BOOLEAN_TRUE) {
		lua_pushboolean(lua, first == BOOLEAN_TRUE);
	} else if (first == NIL) {
		lua_pushnil(lua);
	} else {
		luaL_error(lua, "Bad data format in input.");
	}
}

/* Returns the offset of the next value, or -1, and up to `limit` values; without both, all. */
static int
values_unpack(lua_State *lua, int limit, int offset)
{
	size_t size;
	const uint8_t *bytes = (const uint8_t *)luaL_checklstring(lua, 1, &size);
	bool all = limit == 0 && offset == 0;
	if (limit < 0 || offset < 0)
		return luaL_error(lua,
		    "Invalid request to unpack with offset of %d and limit of %d.", offset,
		    (int)size);
	if ((size_t)offset > size)
		return luaL_error(
		    lua, "Start offset %d greater than input length %d.", offset, (int)size);
	struct input in = {lua, bytes + offset, size - (size_t)offset, 0};
	int count = 0;
	lua_settop(lua, 1);
	for (; in.left > 0 && (all || count < limit); count++)
		value_unpack(&in);
	if (all)
		return count;
	lua_pushinteger(lua, in.left > 0 ? in.at - bytes : -1);
	lua_insert(lua, 2);
	return count + 1;
}

static int
msgpack_unpack(lua_State *lua)
{
	return values_unpack(lua, 0, 0);
}

static int
msgpack_unpack_one(lua_State *lua)
{
	return values_unpack(lua, 1, luaL_optint(lua, 2, 0));
}

static int
msgpack_unpack_limit(lua_State *lua)
{
	int limit = luaL_checkint(lua, 2);
	return values_unpack(lua, limit, luaL_optint(lua, 3, 0));
}

void
library_msgpack_add(lua_State *lua)
{
	static const luaL_Reg functions[] = {{"pack", msgpack_pack}, {"unpack", msgpack_unpack},
	    {"unpack_one", msgpack_unpack_one}, {"unpack_limit", msgpack_unpack_limit},
	    {NULL, NULL}};
	luaL_register(lua, NULL, functions);
}
