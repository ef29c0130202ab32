/* SPDX-License-Identifier: Apache-2.0 */
/* What scripts find in their environment. Inside sandbox_run() only. */
#ifndef OSKR_ENGINE_LIBRARY_H
#define OSKR_ENGINE_LIBRARY_H

#include "engine/store/script/sandbox.h"

/* Entries of the registry. References count from 1; these are far from them. */
enum library_entry {
	LIBRARY_HANDLER = 100, /* the error handler */
	LIBRARY_ENVIRONMENT,   /* of function libraries: empty, with one of these metatables: */
	LIBRARY_LOADING,       /* it leads to what a library may use while it is loaded */
	LIBRARY_RUNNING,       /* it leads to the globals */
	LIBRARY_REGISTERED,    /* the functions of the library that is loaded */
};

/* Fills a new interpreter: makes the pristine image. */
void library_build(lua_State *lua);

/* Compiles source text, never bytecode. Pushes the function, or the error and returns false. */
bool library_compile(lua_State *lua, const char *source, size_t size, const char *name);

/* Each adds its functions to the table on top of the stack. */
void library_pattern_add(lua_State *lua);
void library_struct_add(lua_State *lua);
void library_msgpack_add(lua_State *lua);
void library_redis_add(lua_State *lua);
void library_redis_add_loading(lua_State *lua);

/* Why this cannot name a library or a function; NULL: it can. */
const char *library_name_error(const char *name, size_t size);

/* Pushes {err = text}. */
void library_error_push(lua_State *lua, const char *text);

/* Pushes a table with one field, whose value is popped. */
void library_wrap(lua_State *lua, const char *field);

/*
 * A string being built. Unlike luaL_Buffer it takes no C stack and one fixed slot of Lua's, so it
 * suits functions that recurse or call back.
 */
struct library_text {
	lua_State *lua;
	int slot;
	char *bytes;
	size_t size;
	size_t capacity;
};

struct library_text library_text_begin(lua_State *lua);
void library_text_add(struct library_text *text, const void *bytes, size_t size);

/* Appends the low `size` bytes of a number; those beyond 8 are zero. */
void library_text_add_integer(struct library_text *text, uint64_t number, size_t size, bool big);

/* Reads such a number. */
uint64_t library_integer(const uint8_t *bytes, size_t size, bool big);

/* The IEEE 754 form in 4 or 8 bytes, and back. All NaNs become one. */
uint64_t library_float_bits(double number, size_t size);
double library_float(uint64_t bits, size_t size);

/* Truncates as x86-64 does: what is out of range becomes INT64_MIN. */
static inline int64_t
library_truncate(double number)
{
	return number >= -0x1p63 && number < 0x1p63 ? (int64_t)number : INT64_MIN;
}

#endif
