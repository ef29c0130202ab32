/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What Lua and cjson get instead of the C library (see lua_link.sh): functions that are charged,
 * allocate from the arena, and give the same result on every host.
 */
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/store/numeral.h"
#include "engine/store/script/elementary.h"
#include "engine/store/script/script.h"

/* Only Lua's object files call these. */
#define HOOK(type, name, ...)          \
	type hook_##name(__VA_ARGS__); \
	type hook_##name(__VA_ARGS__)

/* ---- memory ------------------------------------------------------------ */

enum { BLOCK_HEADER_SIZE = 16 /* holds the block's size */ };

HOOK(void *, realloc, void *bytes, size_t size)
{
	uint8_t *block = bytes == NULL ? NULL : (uint8_t *)bytes - BLOCK_HEADER_SIZE;
	size_t former = 0;
	if (block != NULL)
		memcpy(&former, block, sizeof(former));
	if (size > SANDBOX_ARENA_SIZE)
		sandbox_abort(SANDBOX_OUT_OF_MEMORY);
	size += BLOCK_HEADER_SIZE;
	block = sandbox_allocate(NULL, block, former, size);
	memcpy(block, &size, sizeof(size));
	return block + BLOCK_HEADER_SIZE;
}

/* cjson allocates a buffer of the size of what it decodes: this pays for the decoding. */
HOOK(void *, malloc, size_t size)
{
	void *bytes = hook_realloc(NULL, size);
	sandbox_charge(size / 4);
	return bytes;
}

HOOK(void, free, void *bytes)
{
	size_t size;
	if (bytes == NULL)
		return;
	uint8_t *block = (uint8_t *)bytes - BLOCK_HEADER_SIZE;
	memcpy(&size, block, sizeof(size));
	(void)sandbox_allocate(NULL, block, size, 0);
}

/* The collector looks for `k` and `v` in __mode. With no weak tables, its work stays invisible. */
HOOK(char *, strchr, const char *mode, int letter)
{
	(void)mode;
	(void)letter;
	return NULL;
}

/* ---- text -------------------------------------------------------------- */

/* Each format has one conversion, at its end. The sign of a NaN depends on compilers. */
static int
format_one(char *text, size_t capacity, const char *format, va_list arguments)
{
	char conversion = format[strlen(format) - 1];
	int size;
	if (conversion == 'p') {
		const uint8_t *object = va_arg(arguments, const void *);
		size = object == NULL
			   ? snprintf(text, capacity, "(nil)")
			   : snprintf(text, capacity, "0x%08x", (unsigned)(object - sandbox.arena));
	} else if (strchr("eEfgG", conversion) != NULL) {
		double number = va_arg(arguments, double);
		size = snprintf(text, capacity, format, isnan(number) ? NAN : number);
	} else {
		size = vsnprintf(text, capacity, format, arguments);
	}
	sandbox_charge(30 + 4 * (uint64_t)size);
	return size;
}

HOOK(int, sprintf_chk, char *text, int flag, size_t capacity, const char *format, ...)
{
	va_list arguments;
	(void)flag;
	va_start(arguments, format);
	int size = format_one(text, capacity < BUFSIZ ? capacity : BUFSIZ, format, arguments);
	va_end(arguments);
	return size;
}

HOOK(int, snprintf_chk, char *text, size_t capacity, int flag, size_t room, const char *format, ...)
{
	va_list arguments;
	(void)flag;
	(void)room;
	va_start(arguments, format);
	int size = format_one(text, capacity, format, arguments);
	va_end(arguments);
	return size;
}

/* cjson passes the whole rest of its document. No NaN gets a payload. */
HOOK(double, strtod, const char *text, char **end)
{
	sandbox_charge(12 + strcspn(text, ",]}") / 2);
	double number = numeral_double(script_current->c->version, text, end);
	return isnan(number) ? NAN : number;
}

HOOK(unsigned long, strtoul, const char *text, char **end, int base)
{
	sandbox_charge(4 + strlen(text) / 4);
	return numeral_unsigned(script_current->c->version, text, end, base);
}

HOOK(int, strcoll, const char *left, const char *right)
{
	sandbox_charge(2 + strlen(left) / 64);
	return strcmp(left, right);
}

/* ---- mathematics ------------------------------------------------------- */

enum { QUAD_STEPS = 200 };

#define ELEMENTARY(name, ...)                                                         \
	(script_current->c->version < COMMANDS_V4 ? elementary_v3_##name(__VA_ARGS__) \
						  : elementary_##name(__VA_ARGS__))

#define UNARY_HOOK(name)                    \
	HOOK(double, name, double x)        \
	{                                   \
		sandbox_charge(QUAD_STEPS); \
		return ELEMENTARY(name, x); \
	}
ELEMENTARY_UNARY(UNARY_HOOK)

HOOK(double, atan2, double y, double x)
{
	sandbox_charge(QUAD_STEPS);
	return ELEMENTARY(atan2, y, x);
}

HOOK(double, pow, double base, double exponent)
{
	if (exponent == 2)
		return base * base;
	if (base == 2 && fabs(exponent) < 2000 && exponent == (int)exponent)
		return ldexp(1, (int)exponent);
	sandbox_charge(2ull * QUAD_STEPS);
	return ELEMENTARY(pow, base, exponent);
}

/* It is exact, and takes a round for each bit of the quotient. */
HOOK(double, fmod, double x, double y)
{
	bool long_division = isfinite(x) && y != 0 && fabs(x) > fabs(y);
	sandbox_charge(long_division ? (uint64_t)(ilogb(x) - ilogb(y)) / 2 : 0);
	return fmod(x, y);
}

/* Debian 13's build of Lua computes fmod() inline, and so would not pay for it. */
static _Atomic lua_CFunction built_in_fmod;

static int
math_fmod(lua_State *lua)
{
	if (script_current->c->version < COMMANDS_V4)
		return ((lua_CFunction)built_in_fmod)(lua);
	double y = luaL_checknumber(lua, 2);
	lua_pushnumber(lua, hook_fmod(luaL_checknumber(lua, 1), y));
	return 1;
}

/* Replacing the function after it is registered would change the pristine image. */
HOOK(void, luaL_register, lua_State *lua, const char *name, const luaL_Reg *functions)
{
	enum { FUNCTIONS_MAX = 32 };
	luaL_Reg own[FUNCTIONS_MAX + 1] = {0};
	for (uint32_t i = 0; functions[i].name != NULL; i++) {
		check(i < FUNCTIONS_MAX);
		own[i] = functions[i];
		if (strcmp(own[i].name, "fmod") == 0) {
			built_in_fmod = own[i].func;
			own[i].func = math_fmod;
		}
	}
	luaL_register(lua, name, own);
}

/* The 48-bit generator of POSIX's lrand48(), as in Redis. */
HOOK(int, rand, void)
{
	uint64_t *state = script_random();
	*state = (*state * 0x5deece66d + 11) & ((1ull << 48) - 1);
	return (int)(*state >> 17);
}

HOOK(void, srand, unsigned seed)
{
	script_current->random = (uint64_t)seed << 16 | 0x330e;
	script_current->seeded = true;
}
