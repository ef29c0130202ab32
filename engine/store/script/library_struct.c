/* SPDX-License-Identifier: Apache-2.0 */
/* struct.pack, unpack and size, as Redis's Lua API reference describes them, for x86-64. */
#include <string.h>

#include "engine/store/script/library.h"

enum { INTEGER_SIZE_MAX = 32, ALIGNMENT_NATIVE = 8 };

struct format {
	lua_State *lua;
	const char *at;
	bool big;
	size_t alignment;
};

struct field {
	char kind; /* the letter; for all integers `i`, or `I` if unsigned */
	size_t size;
	size_t padding; /* before it */
};

static struct format
format_begin(lua_State *lua)
{
	size_t size;
	const char *text = luaL_checklstring(lua, 1, &size);
	sandbox_charge(2 * size);
	return (struct format){.lua = lua, .at = text, .alignment = 1};
}

static size_t
count_read(struct format *f, size_t otherwise)
{
	size_t count = 0;
	if (*f->at < '0' || *f->at > '9')
		return otherwise;
	for (; *f->at >= '0' && *f->at <= '9'; f->at++) {
		count = count * 10 + (size_t)(*f->at - '0');
		if (count > INT32_MAX)
			luaL_error(f->lua, "integral size overflow");
	}
	return count;
}

/* Passes what only sets byte order and alignment. */
static void
options_read(struct format *f)
{
	while (*f->at != '\0' && strchr(" <>!", *f->at) != NULL) {
		char option = *f->at++;
		f->big = option == '>' || (f->big && option != '<');
		f->alignment = option == '!' ? count_read(f, ALIGNMENT_NATIVE) : f->alignment;
		if (__builtin_popcountll(f->alignment) != 1)
			luaL_error(f->lua, "alignment %d is not a power of 2", (int)f->alignment);
	}
}

/* The next field, which follows `offset` bytes. False: the format has ended. */
static bool
field_read(struct format *f, size_t offset, struct field *field)
{
	static const char letters[] = "bBhHlLTiIfdxcs";
	static const char kinds[] = "iIiIiIIiIfdxcs";
	static const uint8_t sizes[] = {1, 1, 2, 2, 8, 8, 8, 4, 4, 4, 8, 1, 1, 0};
	options_read(f);
	if (*f->at == '\0')
		return false;
	char letter = *f->at++;
	const char *known = strchr(letters, letter);
	if (known == NULL) {
		luaL_argerror(
		    f->lua, 1, lua_pushfstring(f->lua, "invalid format option '%c'", letter));
		return false;
	}
	*field = (struct field){.kind = kinds[known - letters], .size = sizes[known - letters]};
	if (letter == 'i' || letter == 'I' || letter == 'c')
		field->size = count_read(f, field->size);
	if (letter != 'c' && field->size > INTEGER_SIZE_MAX)
		luaL_error(f->lua, "integral size %d is larger than limit of %d", (int)field->size,
		    INTEGER_SIZE_MAX);
	size_t alignment = field->size < f->alignment ? field->size : f->alignment;
	if (letter != 'c' && alignment > 0)
		field->padding = (alignment - (offset & (alignment - 1))) & (alignment - 1);
	return true;
}

static void
string_pack(struct library_text *text, const struct field *field, int argument)
{
	size_t size;
	const char *bytes = luaL_checklstring(text->lua, argument, &size);
	luaL_argcheck(text->lua, size >= field->size, argument + 1, "string too short");
	library_text_add(text, bytes, field->size > 0 ? field->size : size + (field->kind == 's'));
}

static int
struct_pack(lua_State *lua)
{
	struct format f = format_begin(lua);
	struct field field;
	lua_pushnil(lua); /* A missing argument is an error before the text's slot is reached. */
	struct library_text text = library_text_begin(lua);
	for (int argument = 2; field_read(&f, text.size, &field); argument += field.kind != 'x') {
		library_text_add_integer(&text, 0, field.padding, false);
		if (field.kind == 'c' || field.kind == 's') {
			string_pack(&text, &field, argument);
			continue;
		}
		double number = field.kind == 'x' ? 0 : luaL_checknumber(lua, argument);
		uint64_t bits = (uint64_t)library_truncate(number);
		if (field.kind == 'f' || field.kind == 'd')
			bits = library_float_bits(number, field.size);
		else if (number >= 0x1p63)
			bits = number < 0x1p64 ? (uint64_t)number : 0;
		library_text_add_integer(&text, bits, field.size, f.big);
	}
	lua_pushlstring(lua, text.bytes, text.size);
	return 1;
}

static double
number_unpack(const struct field *field, const uint8_t *bytes, bool big)
{
	uint64_t bits = library_integer(bytes, field->size, big);
	if (field->kind == 'f' || field->kind == 'd')
		return library_float(bits, field->size);
	if (field->kind == 'I')
		return (double)bits;
	uint32_t spare = field->size > 0 && field->size < 8 ? 64 - 8 * (uint32_t)field->size : 0;
	return (double)((int64_t)(bits << spare) >> spare);
}

/* `c0` takes its size from the value before it, which it replaces. */
static size_t
previous_size(lua_State *lua, int base)
{
	if (lua_gettop(lua) == base || !lua_isnumber(lua, -1))
		luaL_error(lua, "format 'c0' needs a previous size");
	size_t size = (size_t)library_truncate(lua_tonumber(lua, -1));
	lua_pop(lua, 1);
	return size;
}

static int
struct_unpack(lua_State *lua)
{
	struct format f = format_begin(lua);
	struct field field;
	size_t size;
	const char *data = luaL_checklstring(lua, 2, &size);
	size_t at = (size_t)luaL_optinteger(lua, 3, 1);
	luaL_argcheck(lua, at-- != 0, 3, "offset must be 1 or greater");
	int base = lua_gettop(lua);
	for (; field_read(&f, at, &field); at += field.size) {
		luaL_argcheck(lua, at <= size, 2, "data string too short");
		at += field.padding;
		if (field.kind == 'c' && field.size == 0)
			field.size = previous_size(lua, base);
		luaL_argcheck(
		    lua, field.size <= size && at <= size - field.size, 2, "data string too short");
		luaL_checkstack(lua, 2, "too many results");
		if (field.kind == 's') {
			field.size = strlen(data + at) + 1;
			sandbox_charge(field.size / 64);
			if (field.size > size - at)
				return luaL_error(lua, "unfinished string in data");
		}
		if (field.kind == 's' || field.kind == 'c')
			lua_pushlstring(lua, data + at, field.size - (field.kind == 's'));
		else if (field.kind != 'x')
			lua_pushnumber(
			    lua, number_unpack(&field, (const uint8_t *)data + at, f.big));
	}
	lua_pushinteger(lua, (lua_Integer)(at + 1));
	return lua_gettop(lua) - base;
}

static int
struct_size(lua_State *lua)
{
	struct format f = format_begin(lua);
	struct field field;
	size_t size = 0;
	for (; field_read(&f, size, &field); size += field.padding + field.size) {
		luaL_argcheck(lua, field.kind != 's', 1, "option 's' has no fixed size");
		luaL_argcheck(
		    lua, field.kind != 'c' || field.size > 0, 1, "option 'c0' has no fixed size");
	}
	lua_pushinteger(lua, (lua_Integer)size);
	return 1;
}

void
library_struct_add(lua_State *lua)
{
	static const luaL_Reg functions[] = {
	    {"pack", struct_pack}, {"unpack", struct_unpack}, {"size", struct_size}, {NULL, NULL}};
	luaL_register(lua, NULL, functions);
}
