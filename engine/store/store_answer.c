/* SPDX-License-Identifier: Apache-2.0 */
/* See store_answer.h. The executor's core. */
#include "engine/store/store_answer.h"

#include "engine/base/check.h"

enum {
	NUMBER_SIZE_MAX = 24, /* a character, 20 digits and a sign, the line's end */
};

static void
line_end(uint8_t *at)
{
	at[0] = '\r';
	at[1] = '\n';
}

/* Returns the size. */
static uint32_t
number_write(uint8_t *at, char kind, int64_t number)
{
	uint8_t digits[20];
	uint32_t count = 0;
	uint32_t size = 0;
	uint64_t left = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
	do {
		digits[count++] = (uint8_t)('0' + left % 10);
		left /= 10;
	} while (left > 0);
	at[size++] = (uint8_t)kind;
	if (number < 0)
		at[size++] = '-';
	while (count > 0)
		at[size++] = digits[--count];
	line_end(at + size);
	return size + 2;
}

void
answer_number(struct store_answer *a, char kind, int64_t number)
{
	uint8_t line[NUMBER_SIZE_MAX];
	uint32_t size = number_write(line, kind, number);
	uint8_t *at = answer_take(a, size);
	if (at != NULL)
		memcpy(at, line, size);
}

static void
string_begin(struct store_answer *a, uint32_t size)
{
	if (a->strings_left != 0 && --a->strings_left == 0)
		a->full = true;
	answer_number(a, '$', size);
}

void
answer_bulk(struct store_answer *a, const uint8_t *bytes, uint32_t size)
{
	string_begin(a, size);
	uint8_t *at = answer_take(a, size + 2);
	if (at == NULL)
		return;
	if (size > 0)
		memcpy(at, bytes, size);
	line_end(at + size);
}

void
answer_value(struct store_answer *a, const struct kv_heap *heap, uint32_t record, uint32_t offset,
    uint32_t size)
{
	string_begin(a, size);
	uint8_t *at = answer_take(a, size + 2);
	if (at == NULL)
		return;
	kv_record_read_part(heap, record, offset, at, size);
	line_end(at + size);
}

uint32_t
answer_begin(struct store_answer *a, uint32_t reserved)
{
	uint32_t begin = a->size;
	(void)answer_take(a, reserved);
	return begin;
}

void
answer_insert(
    struct store_answer *a, uint32_t begin, uint32_t reserved, const struct store_answer *head)
{
	if (a->full)
		return;
	uint32_t size = a->size - begin - reserved;
	check(!head->full && head->size <= reserved);
	if (head->size > 0)
		memcpy(a->bytes + begin, head->bytes, head->size);
	memmove(a->bytes + begin + head->size, a->bytes + begin + reserved, size);
	a->size = begin + head->size + size;
}

void
answer_end(struct store_answer *a, uint32_t begin, char kind, uint32_t count)
{
	uint8_t bytes[STORE_AGGREGATE_SIZE];
	struct store_answer head = {.bytes = bytes, .capacity = sizeof(bytes)};
	answer_number(&head, kind, count);
	answer_insert(a, begin, STORE_AGGREGATE_SIZE, &head);
}
