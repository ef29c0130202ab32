/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Patterns as those of KEYS. A star is tried anew one character further each time that
 * what follows it fails, and only the last star is: the work is at most the product of
 * both sizes, so it has a budget where they are long. Pure; any core.
 */
#include "engine/store/store_call.h"

enum { STEPS_PER_UNIT = 32 }; /* of work */

/* One element of a pattern (not a star) against one character. */
struct element {
	uint32_t size; /* in the pattern */
	bool matches;
};

/* `[...]`: ends at "]", or with the pattern. */
static struct element
class_match(const uint8_t *p, uint32_t size, uint8_t c)
{
	uint32_t at = 1;
	bool negated = size > 1 && p[1] == '^';
	bool found = false;
	at += negated ? 1 : 0;
	for (; at < size && p[at] != ']'; at++) {
		if (p[at] == '\\' && size - at >= 2) {
			at++;
			found = found || p[at] == c;
		} else if (size - at >= 3 && p[at + 1] == '-') {
			uint8_t low = p[at] < p[at + 2] ? p[at] : p[at + 2];
			uint8_t high = p[at] < p[at + 2] ? p[at + 2] : p[at];
			found = found || (c >= low && c <= high);
			at += 2;
		} else {
			found = found || p[at] == c;
		}
	}
	return (struct element){.size = at < size ? at + 1 : size, .matches = found != negated};
}

static struct element
element_match(const uint8_t *p, uint32_t size, uint8_t c)
{
	if (p[0] == '?')
		return (struct element){.size = 1, .matches = true};
	if (p[0] == '[')
		return class_match(p, size, c);
	if (p[0] == '\\' && size >= 2)
		return (struct element){.size = 2, .matches = p[1] == c};
	return (struct element){.size = 1, .matches = p[0] == c};
}

bool
store_match(struct store_call *c, const struct command_argument *pattern, const uint8_t *text,
    uint32_t size)
{
	const uint8_t *p = pattern->bytes;
	uint32_t at = 0;
	uint32_t done = 0;
	uint32_t steps = 0;
	uint32_t star = UINT32_MAX; /* behind the last one */
	uint32_t star_done = 0;	    /* characters that came before what it stands for, and that */
	int64_t steps_max = INT64_MAX;
	if (size > COMMAND_KEY_SIZE_MAX_V2 || pattern->size > COMMAND_KEY_SIZE_MAX_V2)
		steps_max = (c->work + STORE_WORK_MAX) * STEPS_PER_UNIT;
	while (done < size) {
		struct element element = {0};
		if (++steps > steps_max) {
			c->limit = KV_TOO_LARGE;
			break;
		}
		if (at < pattern->size && p[at] == '*') {
			star = ++at;
			star_done = done;
			continue;
		}
		if (at < pattern->size)
			element = element_match(p + at, pattern->size - at, text[done]);
		if (element.size > 1 && c->version != COMMANDS_V0)
			steps += element.size - 1;
		if (element.matches) {
			at += element.size;
			done++;
		} else if (star != UINT32_MAX) {
			at = star;
			done = ++star_done;
		} else {
			break;
		}
	}
	for (; done == size && at < pattern->size && p[at] == '*'; at++)
		steps += c->version >= COMMANDS_V3;
	c->work -= 1 + steps / STEPS_PER_UNIT;
	return done == size && at == pattern->size;
}

bool
store_match_failed(struct store_call *c, uint32_t begin)
{
	if (c->limit == KV_OK)
		return false;
	c->answer.size = begin;
	c->answer.full = false;
	store_limit_error(c, "-ERR matching exceeds 1000000 units of work\r\n");
	return true;
}
static_assert(2 * STORE_WORK_MAX == 1000000, "the error names it");

uint32_t
store_match_prefix(const struct command_argument *pattern)
{
	uint32_t size = 0;
	while (size < pattern->size && pattern->bytes[size] != '\0' &&
	       strchr("*?[\\", pattern->bytes[size]) == NULL)
		size++;
	return size;
}
