/* SPDX-License-Identifier: Apache-2.0 */
/* See reply.h. */
#include "lcore/store/dump/reply.h"

#include <stdckdint.h>

static bool
integer_parse(struct command_argument text, int64_t *number)
{
	bool negative = text.size > 0 && text.bytes[0] == '-';
	int64_t value = 0;
	if (text.size == (uint32_t)negative)
		return false;
	for (uint32_t i = negative; i < text.size; i++) {
		int digit = text.bytes[i] - '0';
		if (digit < 0 || digit > 9 || ckd_mul(&value, value, 10) ||
		    ckd_add(&value, value, digit))
			return false;
	}
	*number = negative ? -value : value;
	return true;
}

/* The rest of an item whose first line is a size or a count. */
static struct reply_item
sized_take(struct reply *r, uint8_t type, struct command_argument line)
{
	struct reply_item item = {.kind = REPLY_BROKEN};
	int64_t number;
	if (!integer_parse(line, &number) || number < -1 || number > INT32_MAX)
		return item;
	if (number == -1)
		return (struct reply_item){.kind = REPLY_NULL};
	if (type == '*' || type == '~' || type == '%')
		return (struct reply_item){
		    .kind = REPLY_ARRAY, .count = (uint32_t)number * (type == '%' ? 2 : 1)};
	if (r->end - r->at < number + 2)
		return (struct reply_item){.kind = REPLY_PARTIAL};
	if (memcmp(r->at + number, "\r\n", 2) != 0)
		return item;
	item.kind = type == '!' ? REPLY_ERROR : REPLY_TEXT;
	item.text = (struct command_argument){r->at, (uint32_t)number};
	r->at += number + 2;
	return item;
}

struct reply_item
reply_next(struct reply *r)
{
	struct reply_item item = {.kind = REPLY_PARTIAL};
	if (!reply_has_more(*r))
		return item;
	uint8_t type = *r->at;
	bool sized = type != 0 && strchr("$!=*~%", type) != NULL;
	if (!sized && (type == 0 || strchr("+-:,#(_", type) == NULL))
		return (struct reply_item){.kind = REPLY_BROKEN};
	const uint8_t *end = memmem(r->at, (size_t)(r->end - r->at), "\r\n", 2);
	if (end == NULL)
		return item;
	struct reply rest = {end + 2, r->end};
	struct command_argument line = {r->at + 1, (uint32_t)(end - r->at - 1)};
	if (sized)
		item = sized_take(&rest, type, line);
	else if (type == '_')
		item.kind = REPLY_NULL;
	else
		item = (struct reply_item){
		    .kind = type == '-' ? REPLY_ERROR : REPLY_TEXT, .text = line};
	if (item.kind > REPLY_BROKEN)
		*r = rest;
	return item;
}

struct reply
reply_take(struct reply *r)
{
	const uint8_t *first = r->at;
	for (uint64_t left = 1; left > 0; left--) {
		struct reply_item item = reply_next(r);
		if (item.kind <= REPLY_BROKEN) {
			r->at = r->end;
			return *r;
		}
		left += item.count;
	}
	return (struct reply){first, r->at};
}

struct reply
reply_enter(struct reply *r)
{
	struct reply value = reply_take(r);
	(void)reply_next(&value);
	return value;
}

bool
reply_leaf(struct reply *r, struct command_argument *text)
{
	struct reply_item item;
	do
		item = reply_next(r);
	while (item.kind == REPLY_ARRAY);
	*text = item.text;
	return item.kind > REPLY_BROKEN;
}

struct command_argument
reply_text(struct reply *r)
{
	struct reply value = reply_take(r);
	struct reply_item item = reply_next(&value);
	return item.kind == REPLY_TEXT ? item.text : dump_word("");
}

int64_t
reply_number(struct reply *r, int64_t otherwise)
{
	int64_t number;
	return integer_parse(reply_text(r), &number) ? number : otherwise;
}

struct command_argument
reply_field(struct reply pairs, const char *name)
{
	while (reply_has_more(pairs)) {
		bool found = dump_equal(reply_text(&pairs), dump_word(name));
		struct command_argument text = reply_text(&pairs);
		if (found)
			return text;
	}
	return dump_word("");
}

bool
reply_is_fine(struct reply r)
{
	struct reply_item item = reply_next(&r);
	int size = item.text.size < DUMP_ERROR_SIZE / 2 ? (int)item.text.size : DUMP_ERROR_SIZE / 2;
	return item.kind != REPLY_ERROR || dump_fail("%.*s", size, (const char *)item.text.bytes);
}

bool
reply_is_withheld(void)
{
	return strstr(dump_error(), "unknown command") != NULL ||
	       strstr(dump_error(), "NOPERM") != NULL;
}

bool
reply_ask(struct dump_store *s, const struct dump_command *command, struct dump_buffer *answer)
{
	s->send(s, command);
	return s->receive(s, answer) &&
	       (reply_is_fine(reply_of(answer)) ||
		   dump_fail("%s answers %.*s with: %s", s->name, (int)command->words[0].size,
		       (const char *)command->words[0].bytes, dump_error()));
}
