/* SPDX-License-Identifier: Apache-2.0 */
/*
 * string.find, match, gmatch and gsub (Lua 5.1 Reference Manual, section 5.4.1). Lua's own can
 * backtrack for ever and recurse without bound, with no call that could be charged.
 */
#include <ctype.h>
#include <string.h>

#include "engine/store/script/library.h"

enum { DEPTH_MAX = 1000, CAPTURE_OPEN = -1, CAPTURE_POSITION = -2 };

struct search {
	lua_State *lua;
	const char *subject;
	const char *end;
	uint32_t depth;
	int captures_count;
	struct {
		const char *begin;
		ptrdiff_t size; /* or CAPTURE_* */
	} captures[LUA_MAXCAPTURES];
};

/* A character class of the pattern: `x`, `.`, `%x` or `[set]`. */
struct item {
	const char *begin;
	const char *end;
};

static const char *rest_match(struct search *s, const char *at, const char *pattern);

/* ---- single characters ------------------------------------------------- */

static struct item
item_read(struct search *s, const char *pattern)
{
	const char *end = pattern + 1;
	if (*pattern == '%' && *end++ == '\0')
		luaL_error(s->lua, "malformed pattern (ends with '%%')");
	if (*pattern != '[')
		return (struct item){pattern, end};
	const char *first = end + (*end == '^');
	for (end = first; *end != '\0' && (*end != ']' || end == first);)
		end += end[0] == '%' && end[1] != '\0' ? 2 : 1;
	sandbox_charge((uint64_t)(end - pattern) / 4);
	if (*end == '\0')
		luaL_error(s->lua, "malformed pattern (missing ']')");
	return (struct item){pattern, end + 1};
}

static bool
escape_has(uint8_t letter, uint8_t byte)
{
	static int (*const tests[26])(int) = {[0] = isalpha,
	    ['c' - 'a'] = iscntrl,
	    ['d' - 'a'] = isdigit,
	    ['l' - 'a'] = islower,
	    ['p' - 'a'] = ispunct,
	    ['s' - 'a'] = isspace,
	    ['u' - 'a'] = isupper,
	    ['w' - 'a'] = isalnum,
	    ['x' - 'a'] = isxdigit};
	uint32_t index = (uint32_t)(letter | 0x20) - 'a';
	if (index == 'z' - 'a')
		return (byte == 0) == (letter == 'z');
	if (index >= 26 || tests[index] == NULL)
		return letter == byte;
	return (tests[index](byte) != 0) == (letter >= 'a');
}

static bool
item_has(struct item item, char character)
{
	const uint8_t *at = (const uint8_t *)item.begin;
	const uint8_t *last = (const uint8_t *)item.end - 1;
	uint8_t byte = (uint8_t)character;
	sandbox_charge(1 + (uint64_t)(last - at) / 4);
	if (*at == '%')
		return escape_has(at[1], byte);
	if (*at != '[')
		return *at == '.' || *at == byte;
	bool negated = at[1] == '^';
	bool found = false;
	for (at += 1 + negated; at < last && !found;) {
		bool escape = *at == '%';
		bool range = !escape && at[1] == '-' && at + 2 < last;
		found = escape	? escape_has(at[1], byte)
			: range ? at[0] <= byte && byte <= at[2]
				: at[0] == byte;
		at += escape ? 2 : range ? 3 : 1;
	}
	return found != negated;
}

/* ---- Each of these returns where its match ends, or NULL ---------------- */

/* An item with one of `?*+-` behind it, and the rest of the pattern. */
static const char *
repeated_match(struct search *s, const char *at, struct item item)
{
	char how = *item.end;
	ptrdiff_t most = how == '?' && at < s->end ? 1 : s->end - at;
	ptrdiff_t count = 0;
	const char *end = NULL;
	if (how == '-') {
		while ((end = rest_match(s, at + count, item.end + 1)) == NULL && count < most &&
		       item_has(item, at[count]))
			count++;
		return end;
	}
	while (count < most && item_has(item, at[count]))
		count++;
	for (; end == NULL && count >= (how == '+'); count--)
		end = rest_match(s, at + count, item.end + 1);
	return end;
}

/* A parenthesis, and the rest of the pattern. */
static const char *
capture_match(struct search *s, const char *at, const char *pattern)
{
	int index = s->captures_count;
	if (*pattern == '(') {
		bool position = pattern[1] == ')';
		if (index == LUA_MAXCAPTURES)
			luaL_error(s->lua, "too many captures");
		s->captures[index].begin = at;
		s->captures[index].size = position ? CAPTURE_POSITION : CAPTURE_OPEN;
		s->captures_count++;
		const char *end = rest_match(s, at, pattern + 1 + position);
		s->captures_count -= end == NULL;
		return end;
	}
	while (--index >= 0 && s->captures[index].size != CAPTURE_OPEN)
		;
	if (index < 0) {
		luaL_error(s->lua, "invalid pattern capture");
		return NULL;
	}
	s->captures[index].size = at - s->captures[index].begin;
	const char *end = rest_match(s, at, pattern + 1);
	if (end == NULL)
		s->captures[index].size = CAPTURE_OPEN;
	return end;
}

static const char *
balanced_match(struct search *s, const char *at, const char *pair)
{
	if (pair[0] == '\0' || pair[1] == '\0')
		luaL_error(s->lua, "unbalanced pattern");
	if (at == s->end || *at != pair[0])
		return NULL;
	const char *end = at + 1;
	size_t open = 1;
	for (; open > 0 && end < s->end; end++)
		open = *end == pair[1] ? open - 1 : open + (*end == pair[0]);
	sandbox_charge((uint64_t)(end - at) / 4);
	return open == 0 ? end : NULL;
}

static const char *
reference_match(struct search *s, const char *at, int index)
{
	if (index < 0 || index >= s->captures_count || s->captures[index].size == CAPTURE_OPEN) {
		luaL_error(s->lua, "invalid capture index");
		return NULL;
	}
	ptrdiff_t size = s->captures[index].size;
	if (size < 0 || size > s->end - at)
		return NULL;
	sandbox_charge((uint64_t)size / 32);
	return memcmp(at, s->captures[index].begin, (size_t)size) == 0 ? at + size : NULL;
}

/* Advances the pattern too. Lua's strings have a zero behind their end. */
static const char *
frontier_match(struct search *s, const char *at, const char **pattern)
{
	if ((*pattern)[2] != '[')
		luaL_error(s->lua, "missing '[' after '%%f' in pattern");
	struct item set = item_read(s, *pattern + 2);
	*pattern = set.end;
	return !item_has(set, at == s->subject ? '\0' : at[-1]) && item_has(set, *at) ? at : NULL;
}

static const char *
items_match(struct search *s, const char *at, const char *pattern)
{
	while (at != NULL && *pattern != '\0') {
		char escaped = pattern[0] == '%' ? pattern[1] : '\0';
		sandbox_charge(1);
		if (*pattern == '(' || *pattern == ')')
			return capture_match(s, at, pattern);
		if (pattern[0] == '$' && pattern[1] == '\0')
			return at == s->end ? at : NULL;
		if (escaped == 'b') {
			at = balanced_match(s, at, pattern + 2);
			pattern += 4;
		} else if (escaped == 'f') {
			at = frontier_match(s, at, &pattern);
		} else if (escaped >= '0' && escaped <= '9') {
			at = reference_match(s, at, escaped - '1');
			pattern += 2;
		} else {
			struct item item = item_read(s, pattern);
			pattern = item.end;
			if (*pattern == '*' || *pattern == '+' || *pattern == '-' ||
			    *pattern == '?')
				return repeated_match(s, at, item);
			at = at < s->end && item_has(item, *at) ? at + 1 : NULL;
		}
	}
	return at;
}

static const char *
rest_match(struct search *s, const char *at, const char *pattern)
{
	sandbox_charge(1);
	if (++s->depth > DEPTH_MAX)
		luaL_error(s->lua, "pattern too complex");
	const char *end = items_match(s, at, pattern);
	s->depth--;
	return end;
}

/* ---- searches ---------------------------------------------------------- */

/* What a pattern has matched; `end` is NULL for nothing. */
struct match {
	const char *begin;
	const char *end;
};

static void
search_begin(struct search *s, lua_State *lua, int index)
{
	size_t size;
	s->lua = lua;
	s->subject = luaL_checklstring(lua, index, &size);
	s->end = s->subject + size;
	s->depth = 0;
}

/* The first match from an offset on, or only at it. */
static struct match
search_from(struct search *s, ptrdiff_t offset, const char *pattern, bool anchored)
{
	struct match match = {s->subject, NULL};
	for (; offset <= s->end - s->subject; offset++) {
		s->captures_count = 0;
		match.begin = s->subject + offset;
		match.end = rest_match(s, match.begin, pattern);
		if (match.end != NULL || anchored)
			break;
	}
	return match;
}

/* Without captures in the pattern, the whole match counts as the first. */
static void
capture_push(struct search *s, struct match match, int index)
{
	if (index >= s->captures_count && index > 0)
		luaL_error(s->lua, "invalid capture index");
	else if (index >= s->captures_count)
		lua_pushlstring(s->lua, match.begin, (size_t)(match.end - match.begin));
	else if (s->captures[index].size == CAPTURE_OPEN)
		luaL_error(s->lua, "unfinished capture");
	else if (s->captures[index].size == CAPTURE_POSITION)
		lua_pushinteger(s->lua, s->captures[index].begin - s->subject + 1);
	else
		lua_pushlstring(s->lua, s->captures[index].begin, (size_t)s->captures[index].size);
}

static int
captures_push(struct search *s, struct match match)
{
	int count = s->captures_count > 0 ? s->captures_count : 1;
	luaL_checkstack(s->lua, count, "too many captures");
	for (int i = 0; i < count; i++)
		capture_push(s, match, i);
	return count;
}

/* The offset that argument 3 names. */
static ptrdiff_t
start_of(const struct search *s)
{
	ptrdiff_t size = s->end - s->subject;
	ptrdiff_t start = luaL_optinteger(s->lua, 3, 1);
	start = start < 0 ? start + size : start - 1;
	return start < 0 ? 0 : start > size ? size : start;
}

static int
string_find(lua_State *lua)
{
	struct search s;
	struct match match;
	size_t size;
	search_begin(&s, lua, 1);
	const char *pattern = luaL_checklstring(lua, 2, &size);
	ptrdiff_t start = start_of(&s);
	sandbox_charge(size / 4);
	if (lua_toboolean(lua, 4) || strpbrk(pattern, "^$*+?.([%-") == NULL) {
		const char *from = s.subject + start;
		match.begin = memmem(from, (size_t)(s.end - from), pattern, size);
		match.end = match.begin == NULL ? NULL : match.begin + size;
		s.captures_count = 0;
		sandbox_charge((uint64_t)((match.end == NULL ? s.end : match.end) - from) / 4);
	} else {
		match = search_from(&s, start, pattern + (*pattern == '^'), *pattern == '^');
	}
	if (match.end == NULL) {
		lua_pushnil(lua);
		return 1;
	}
	lua_pushinteger(lua, match.begin - s.subject + 1);
	lua_pushinteger(lua, match.end - s.subject);
	return s.captures_count > 0 ? 2 + captures_push(&s, match) : 2;
}

static int
string_match(lua_State *lua)
{
	struct search s;
	search_begin(&s, lua, 1);
	const char *pattern = luaL_checkstring(lua, 2);
	bool anchored = *pattern == '^';
	struct match match = search_from(&s, start_of(&s), pattern + anchored, anchored);
	if (match.end != NULL)
		return captures_push(&s, match);
	lua_pushnil(lua);
	return 1;
}

/* The upvalues are the subject, the pattern and the next offset. */
static int
gmatch_next(lua_State *lua)
{
	struct search s;
	search_begin(&s, lua, lua_upvalueindex(1));
	struct match match = search_from(&s, lua_tointeger(lua, lua_upvalueindex(3)),
	    lua_tostring(lua, lua_upvalueindex(2)), false);
	if (match.end == NULL)
		return 0;
	lua_pushinteger(lua, match.end - s.subject + (match.end == match.begin));
	lua_replace(lua, lua_upvalueindex(3));
	return captures_push(&s, match);
}

static int
string_gmatch(lua_State *lua)
{
	(void)luaL_checkstring(lua, 1);
	(void)luaL_checkstring(lua, 2);
	lua_settop(lua, 2);
	lua_pushinteger(lua, 0);
	lua_pushcclosure(lua, gmatch_next, 3);
	return 1;
}

static void
top_add(struct library_text *text)
{
	size_t size;
	const char *bytes = lua_tolstring(text->lua, -1, &size);
	library_text_add(text, bytes, size);
	lua_pop(text->lua, 1);
}

static void
template_add(struct search *s, struct match match, struct library_text *text)
{
	size_t size;
	const char *template = lua_tolstring(s->lua, 3, &size);
	for (size_t i = 0; i < size; i++) {
		bool escaped = template[i] == '%';
		i += escaped;
		if (!escaped || template[i] < '0' || template[i] > '9') {
			library_text_add(text, template + i, 1);
		} else if (template[i] == '0') {
			library_text_add(text, match.begin, (size_t)(match.end - match.begin));
		} else {
			capture_push(s, match, template[i] - '1');
			top_add(text);
		}
	}
}

static void
replacement_add(struct search *s, struct match match, struct library_text *text)
{
	lua_State *lua = s->lua;
	if (lua_isstring(lua, 3)) {
		template_add(s, match, text);
		return;
	}
	sandbox_charge(8);
	if (lua_istable(lua, 3)) {
		capture_push(s, match, 0);
		lua_gettable(lua, 3);
	} else {
		lua_pushvalue(lua, 3);
		lua_call(lua, captures_push(s, match), 1);
	}
	if (lua_isstring(lua, -1)) {
		top_add(text);
		return;
	}
	if (lua_toboolean(lua, -1))
		luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
	lua_pop(lua, 1);
	library_text_add(text, match.begin, (size_t)(match.end - match.begin));
}

static int
string_gsub(lua_State *lua)
{
	struct search s;
	search_begin(&s, lua, 1);
	const char *pattern = luaL_checkstring(lua, 2);
	bool anchored = *pattern == '^';
	int most = luaL_optint(lua, 4, INT32_MAX);
	luaL_argcheck(lua, lua_isstring(lua, 3) || lua_istable(lua, 3) || lua_isfunction(lua, 3), 3,
	    "string/function/table expected");
	struct library_text text = library_text_begin(lua);
	const char *copied = s.subject;
	int count = 0;
	for (ptrdiff_t offset = 0; count < most && !(anchored && count > 0); count++) {
		struct match match = search_from(&s, offset, pattern + anchored, anchored);
		if (match.end == NULL)
			break;
		library_text_add(&text, copied, (size_t)(match.begin - copied));
		replacement_add(&s, match, &text);
		copied = match.end;
		offset = match.end - s.subject + (match.end == match.begin);
	}
	library_text_add(&text, copied, (size_t)(s.end - copied));
	lua_pushlstring(lua, text.bytes, text.size);
	lua_pushinteger(lua, count);
	return 2;
}

void
library_pattern_add(lua_State *lua)
{
	static const luaL_Reg functions[] = {{"find", string_find}, {"match", string_match},
	    {"gmatch", string_gmatch}, {"gfind", string_gmatch}, {"gsub", string_gsub},
	    {NULL, NULL}};
	luaL_register(lua, NULL, functions);
}
