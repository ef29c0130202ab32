/* SPDX-License-Identifier: Apache-2.0 */
/* What a list of commands is answered, value by value: read as input, as all of it. */
#include "engine/liboskr/oskr.h"
#include "engine/store/resp/resp.h"

static int64_t
integer_read(const struct resp_item *item)
{
	uint64_t number = 0;
	bool negative = item->line_size > 0 && item->line[0] == '-';
	for (uint32_t i = negative; i < item->line_size; i++)
		number = number * 10 + (uint64_t)(item->line[i] - '0');
	return (int64_t)(negative ? 0 - number : number);
}

static int
type_of(char type)
{
	switch (type) {
	case '_':
		return OSKR_NULL;
	case ':':
	case '#':
		return OSKR_INTEGER;
	case '-':
	case '!':
		return OSKR_ERROR;
	case '*':
	case '%':
	case '~':
	case '>':
		return OSKR_ARRAY;
	default:
		return OSKR_TEXT;
	}
}

int
oskr_next_value(struct oskr_answer *answer, struct oskr_value *value)
{
	struct resp_item item;
	const uint8_t *at = answer->data;
	if (answer->error != OSKR_OK || answer->size == 0 ||
	    !resp_item_read(at, at + answer->size, &item))
		return 0;
	*value = (struct oskr_value){
	    .type = type_of(item.type),
	    .count = item.follow,
	    .data = item.body != NULL ? item.body : item.line,
	    .size = item.body != NULL ? item.body_size : item.line_size,
	};
	if (item.type == '#')
		value->integer = item.line_size > 0 && item.line[0] == 't';
	else if (value->type == OSKR_INTEGER)
		value->integer = integer_read(&item);
	answer->size -= (size_t)(item.end - at);
	answer->data = item.end;
	return 1;
}
