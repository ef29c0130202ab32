/* SPDX-License-Identifier: Apache-2.0 */
/* Writing answers, and RESP3 in RESP2's words. See resp.h. */
#include <stdio.h>

#include "engine/store/resp/resp.h"

void
resp_write(struct resp_text *t, const void *bytes, uint32_t size)
{
	if (size > t->capacity - t->size) {
		t->cut = true;
		return;
	}
	if (size > 0)
		memcpy(t->bytes + t->size, bytes, size);
	t->size += size;
}

void
resp_print_line(struct resp_text *t, char *line)
{
	for (char *at = line; *at != '\0'; at++)
		*at = *at == '\r' || *at == '\n' ? ' ' : *at;
	resp_write(t, line, (uint32_t)strlen(line));
	resp_write(t, "\r\n", 2);
}

/* Faster than printf, which is for seldom things. */
static void
head(struct resp_text *t, char type, int64_t number)
{
	char digits[24];
	uint32_t at = sizeof(digits);
	uint64_t left = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
	digits[--at] = '\n';
	digits[--at] = '\r';
	do {
		digits[--at] = (char)('0' + left % 10);
		left /= 10;
	} while (left > 0);
	if (number < 0)
		digits[--at] = '-';
	resp_write(t, &type, 1);
	resp_write(t, digits + at, (uint32_t)sizeof(digits) - at);
}

void
resp_bulk(struct resp_text *t, const void *bytes, uint32_t size)
{
	head(t, '$', size);
	resp_write(t, bytes, size);
	resp_write(t, "\r\n", 2);
}

void
resp_string(struct resp_text *t, const char *string)
{
	resp_bulk(t, string, (uint32_t)strlen(string));
}

void
resp_number(struct resp_text *t, int64_t number)
{
	head(t, ':', number);
}

void
resp_null(struct resp_text *t)
{
	if (t->version == 2)
		resp_write(t, "$-1\r\n", 5);
	else
		resp_write(t, "_\r\n", 3);
}

void
resp_null_array(struct resp_text *t)
{
	if (t->version == 2)
		resp_write(t, "*-1\r\n", 5);
	else
		resp_write(t, "_\r\n", 3);
}

void
resp_array(struct resp_text *t, uint32_t count)
{
	head(t, '*', count);
}

void
resp_map(struct resp_text *t, uint32_t count)
{
	if (t->version == 2)
		head(t, '*', 2 * (int64_t)count);
	else
		head(t, '%', count);
}

/* ---- Answers of the store ------------------------------------------------------- */

static bool
item_number(const struct resp_item *item, uint64_t *number)
{
	uint64_t value = 0;
	for (uint32_t i = 0; i < item->line_size; i++) {
		if (item->line[i] < '0' || item->line[i] > '9' || i > 9)
			return false;
		value = value * 10 + (uint64_t)(item->line[i] - '0');
	}
	*number = value;
	return item->line_size > 0;
}

bool
resp_item_read(const uint8_t *at, const uint8_t *end, struct resp_item *item)
{
	uint64_t number = 0;
	const uint8_t *line_end = end - at > 2 ? memchr(at, '\r', (size_t)(end - at - 1)) : NULL;
	if (line_end == NULL || line_end[1] != '\n')
		return false;
	*item = (struct resp_item){
	    .type = (char)*at,
	    .line = at + 1,
	    .line_size = (uint32_t)(line_end - at - 1),
	    .end = line_end + 2,
	};
	switch (item->type) {
	case '+':
	case '-':
	case ':':
	case ',':
	case '(':
	case '#':
	case '_':
		return true;
	case '$':
	case '!':
	case '=':
		if (!item_number(item, &number) || number + 2 > (uint64_t)(end - item->end))
			return false;
		item->body = item->end;
		item->body_size = (uint32_t)number;
		item->end += number + 2;
		return item->end[-2] == '\r' && item->end[-1] == '\n';
	case '%':
	case '*':
	case '~':
	case '>':
		if (!item_number(item, &number))
			return false;
		item->follow = item->type == '%' ? 2 * number : number;
		return true;
	default:
		return false;
	}
}

const uint8_t *
resp_answer_end(const uint8_t *at, const uint8_t *end)
{
	for (uint64_t left = 1; left > 0; left--) {
		struct resp_item item;
		if (!resp_item_read(at, end, &item))
			return NULL;
		left += item.follow;
		at = item.end;
	}
	return at;
}

/* RESP2 knows lines, integers, strings and arrays. */
static void
item_write_2(struct resp_text *t, const struct resp_item *item, const uint8_t *from)
{
	enum { VERBATIM_KIND_SIZE = 4 /* "txt:" */ };
	switch (item->type) {
	case '_':
		resp_null(t);
		break;
	case '#':
		resp_number(t, item->line_size > 0 && item->line[0] == 't');
		break;
	case ',':
	case '(':
		resp_bulk(t, item->line, item->line_size);
		break;
	case '!':
		resp_write(t, "-", 1);
		resp_write(t, item->body, item->body_size);
		resp_write(t, "\r\n", 2);
		break;
	case '=': {
		uint32_t kind_size = item->body_size >= VERBATIM_KIND_SIZE ? VERBATIM_KIND_SIZE : 0;
		resp_bulk(t, item->body + kind_size, item->body_size - kind_size);
		break;
	}
	case '%':
	case '~':
	case '>':
		head(t, '*', (int64_t)item->follow);
		break;
	default:
		resp_write(t, from, (uint32_t)(item->end - from));
		break;
	}
}

/* An array of pairs, as of names and scores, has no inner arrays in RESP2: writes its head. */
static bool
pairs_begin(struct resp_text *t, const uint8_t **at, const uint8_t *end)
{
	struct resp_item all;
	struct resp_item first;
	if (!resp_item_read(*at, end, &all) || all.type != '*' || all.follow == 0 ||
	    !resp_item_read(all.end, end, &first) || first.type != '*' || first.follow != 2)
		return false;
	head(t, '*', 2 * (int64_t)all.follow);
	*at = all.end;
	return true;
}

static bool
is_null_array(enum command_shape shape, bool first, bool last)
{
	return shape == SHAPE_ENTRIES || shape == SHAPE_STREAMS ||
	       (shape == SHAPE_NULL_ARRAY && first) || (shape == SHAPE_PENDING && last);
}

void
resp_answer_shaped(
    struct resp_text *t, const uint8_t *at, const uint8_t *end, enum command_shape shape)
{
	struct resp_item item;
	const uint8_t *begin = at;
	const uint8_t *pair = NULL; /* of a map that becomes an array: where the next one begins */
	if (t->version != 2) {
		resp_write(t, at, (uint32_t)(end - at));
		return;
	}
	bool pairs = shape <= SHAPE_NULL_ARRAY && pairs_begin(t, &at, end);
	for (; at < end && resp_item_read(at, end, &item); at = item.end) {
		if (at == pair) {
			resp_array(t, 2);
			pair = resp_answer_end(item.end, end);
		}
		if (item.type == '%' && shape == SHAPE_STREAMS && at == begin) {
			resp_array(t, (uint32_t)(item.follow / 2));
			pair = item.end;
		} else if (item.type == '_' && is_null_array(shape, at == begin, item.end == end)) {
			resp_null_array(t);
		} else if (!pairs || item.type != '*') {
			item_write_2(t, &item, at);
		}
	}
}
