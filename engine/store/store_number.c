/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers in strings, and the commands that count. The executor's core. */
#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

#include "engine/store/numeral.h"
#include "engine/store/store_call.h"
#include "engine/store/store_commands.h"

enum {
	INTEGER_SIZE_MAX = 20, /* "-9223372036854775808" */
};

bool
store_integer(const uint8_t *bytes, uint32_t size, int64_t *number)
{
	bool negative = size > 0 && bytes[0] == '-';
	uint32_t at = negative ? 1 : 0;
	uint64_t value = 0;
	if (size == 1 && bytes[0] == '0') {
		*number = 0;
		return true;
	}
	if (at == size || size > INTEGER_SIZE_MAX || bytes[at] == '0')
		return false;
	for (; at < size; at++) {
		uint32_t digit = (uint32_t)bytes[at] - '0';
		if (digit > 9 || ckd_mul(&value, value, 10) || ckd_add(&value, value, digit))
			return false;
	}
	if (value > (uint64_t)INT64_MAX + (negative ? 1 : 0))
		return false;
	*number = (int64_t)(negative ? 0 - value : value);
	return true;
}

bool
store_integer_of(struct store_call *c, const struct command_argument *argument, int64_t *number)
{
	if (store_integer(argument->bytes, argument->size, number))
		return true;
	answer_text(&c->answer, "-ERR value is not an integer or out of range\r\n");
	return false;
}

bool
store_range_of(struct store_call *c, const struct command_argument *argument, int64_t *number)
{
	if (!store_integer_of(c, argument, number))
		return false;
	if (*number != INT64_MIN)
		return true;
	answer_text(&c->answer, "-ERR value is out of range, value must between "
				"-9223372036854775807 and 9223372036854775807\r\n");
	return false;
}

bool
store_count_of(struct store_call *c, const struct command_argument *argument, int64_t *count)
{
	if (store_integer(argument->bytes, argument->size, count) && *count >= 0)
		return true;
	answer_text(&c->answer, "-ERR value is out of range, must be positive\r\n");
	return false;
}

bool
store_keys_of(struct store_call *c, uint32_t index, int64_t *count)
{
	struct store_words words = store_words_from(c, index);
	struct command_argument word = store_word(&words);
	if (store_integer(word.bytes, word.size, count) && *count > 0)
		return true;
	answer_text(&c->answer, "-ERR numkeys should be greater than 0\r\n");
	return false;
}

struct command_argument
store_value_text(const struct store_call *c, uint32_t record, char *text, uint32_t capacity)
{
	struct command_argument value = {(const uint8_t *)text, capacity};
	uint32_t size = kv_record_size(&c->store->heap, record);
	if (size >= capacity)
		return value; /* longer than any number */
	kv_record_read(&c->store->heap, record, (uint8_t *)text);
	value.size = size;
	return value;
}

/* The new value takes the old one's place, whose expiry stays. */
static bool
value_replace(struct store_call *c, struct kv_place *place, const char *bytes, uint32_t size)
{
	if (!kv_store_resize(c->store, place, size)) {
		store_space_error(c);
		return false;
	}
	kv_record_write(&c->store->heap, place->record, 0, (const uint8_t *)bytes, size);
	store_changed(c, place);
	return true;
}

static void
add(struct store_call *c, int64_t step)
{
	struct kv_place place = store_claim(c, &c->arguments[0]);
	char text[INTEGER_SIZE_MAX + 2] = "0";
	int64_t number;
	if (!store_is_type(c, &place, KV_STRING))
		return;
	struct command_argument value = {.bytes = (const uint8_t *)text, .size = 1};
	if (place.record != 0)
		value = store_value_text(c, place.record, text, sizeof(text));
	if (!store_integer_of(c, &value, &number))
		return;
	if (ckd_add(&number, number, step)) {
		answer_text(&c->answer, "-ERR increment or decrement would overflow\r\n");
		return;
	}
	uint8_t bytes[STORE_ANSWER_SMALL];
	struct store_answer line = {.bytes = bytes, .capacity = sizeof(bytes)};
	answer_integer(&line, number); /* much faster than snprintf() */
	if (value_replace(
		c, &place, (const char *)bytes + 1, line.size - (uint32_t)strlen(":\r\n")))
		answer_integer(&c->answer, number);
}

void
store_incr(struct store_call *c)
{
	add(c, c->id == COMMAND_INCR ? 1 : -1);
}

void
store_incrby(struct store_call *c)
{
	int64_t step;
	if (!store_integer_of(c, &c->arguments[1], &step))
		return;
	if (c->id == COMMAND_INCRBY) {
		add(c, step);
	} else if (step == INT64_MIN) {
		answer_text(&c->answer, "-ERR decrement would overflow\r\n");
	} else {
		add(c, -step);
	}
}

/* Converting between binary and decimal takes quadratic time: a millisecond for 4000 digits. */
static void
digits_charge(struct store_call *c, uint32_t count)
{
	if (c->version >= COMMANDS_V3)
		c->work -= count * count / 4096;
}

/* What strtold() takes, but nothing around it. */
bool
store_float(struct store_call *c, const struct command_argument *argument, long double *number)
{
	static_assert((int)STORE_FLOAT_SIZE <= (int)NUMERAL_DIGITS_MAX, "every digit counts");
	char text[STORE_FLOAT_SIZE];
	char *end;
	if (argument->size == 0 || argument->size >= sizeof(text) || isspace(argument->bytes[0]))
		return false;
	memcpy(text, argument->bytes, argument->size);
	text[argument->size] = '\0';
	digits_charge(c, argument->size);
	errno = 0;
	*number = numeral_long_double(c->version, text, &end);
	if ((uint32_t)(end - text) != argument->size || isnan(*number))
		return false;
	return errno != ERANGE || (!isinf(*number) && fpclassify(*number) != FP_ZERO);
}

uint32_t
store_float_print(struct store_call *c, long double number, char text[STORE_FLOAT_SIZE])
{
	int size = snprintf(text, STORE_FLOAT_SIZE, "%.17Lf", number);
	check(size > 0 && size < STORE_FLOAT_SIZE);
	digits_charge(c, (uint32_t)size);
	while (text[size - 1] == '0')
		size--;
	size -= text[size - 1] == '.' ? 1 : 0;
	if (size == 2 && memcmp(text, "-0", 2) == 0) {
		text[0] = '0';
		size = 1;
	}
	return (uint32_t)size;
}

bool
store_float_add(struct store_call *c, long double *number, long double step)
{
	*number += step;
	if (!isnan(*number) && !isinf(*number))
		return true;
	answer_text(&c->answer, "-ERR increment would produce NaN or Infinity\r\n");
	return false;
}

void
store_incrbyfloat(struct store_call *c)
{
	struct kv_place place = store_claim(c, &c->arguments[0]);
	char text[STORE_FLOAT_SIZE] = "0";
	struct command_argument value = {(const uint8_t *)text, 1};
	long double number;
	long double step;
	if (!store_is_type(c, &place, KV_STRING))
		return;
	if (place.record != 0)
		value = store_value_text(c, place.record, text, sizeof(text));
	if (!store_float(c, &value, &number) || !store_float(c, &c->arguments[1], &step)) {
		answer_text(&c->answer, "-ERR value is not a valid float\r\n");
		return;
	}
	if (!store_float_add(c, &number, step))
		return;
	uint32_t size = store_float_print(c, number, text);
	uint32_t begin = c->answer.size;
	answer_bulk(&c->answer, (const uint8_t *)text, size);
	if (c->answer.full)
		return;
	uint32_t end = c->answer.size;
	c->answer.size = begin;
	if (value_replace(c, &place, text, size))
		c->answer.size = end;
}
