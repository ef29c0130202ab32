/* SPDX-License-Identifier: Apache-2.0 */
/* Reading commands. See resp.h. */
#include "engine/store/resp/resp.h"

#include <ctype.h>
#include <stdio.h>

enum { HEAD_SIZE_MAX = 32 /* "*" or "$", a number, and the line's end */ };

static enum resp_status
wrong(struct resp_command *command, const char *what)
{
	snprintf(command->error, sizeof(command->error), "Protocol error: %s", what);
	return RESP_WRONG;
}

static enum resp_status
no_bulk(struct resp_command *command, uint8_t found)
{
	char what[] = "expected '$', got ' '";
	if (found > ' ' && found <= '~')
		what[sizeof(what) - 3] = (char)found;
	return wrong(command, what);
}

/*
 * Reads "X123\r\n" behind its first character. Returns its size, 0 when more must come, -1 when
 * it is none.
 */
static int
head_read(const uint8_t *bytes, uint32_t size, int64_t *number)
{
	uint32_t at = 1;
	int64_t value = 0;
	bool negative = size > 1 && bytes[1] == '-';
	at += negative;
	uint32_t first = at;
	for (; at < size && bytes[at] >= '0' && bytes[at] <= '9'; at++) {
		if (at - first > 10)
			return -1;
		value = value * 10 + (bytes[at] - '0');
	}
	if (at < size && (bytes[at] != '\r' || at == first))
		return -1;
	if (at + 1 >= size)
		return at < HEAD_SIZE_MAX ? 0 : -1;
	if (bytes[at + 1] != '\n')
		return -1;
	*number = negative ? -value : value;
	return (int)at + 2;
}

/* ---- Commands that a person types ------------------------------------------------ */

static int
hex_digit(uint8_t c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	c = (uint8_t)tolower(c);
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* What stands behind a backslash between double quotes; returns how many bytes it took. */
static uint32_t
escape_read(const uint8_t *from, const uint8_t *end, uint8_t *to)
{
	static const char names[] = "nrtba";
	static const char values[] = "\n\r\t\b\a";
	if (end - from >= 3 && from[0] == 'x' && hex_digit(from[1]) >= 0 &&
	    hex_digit(from[2]) >= 0) {
		*to = (uint8_t)(hex_digit(from[1]) * 16 + hex_digit(from[2]));
		return 3;
	}
	const char *name = *from != '\0' ? strchr(names, *from) : NULL;
	*to = name != NULL ? (uint8_t)values[name - names] : *from;
	return 1;
}

/* One word, whose quotes are undone in place. Returns what follows it; NULL: quotes are open. */
static uint8_t *
word_read(uint8_t *from, const uint8_t *end, struct command_argument *word)
{
	uint8_t *to = from;
	uint8_t quote = 0;
	word->bytes = from;
	for (; from < end && (quote != 0 || !isspace(*from)); from++) {
		if (quote == 0 && (*from == '"' || *from == '\'')) {
			quote = *from;
		} else if (quote != 0 && *from == quote) {
			/* What closes a word ends it. */
			if (from + 1 < end && !isspace(from[1]))
				return NULL;
			quote = 0;
		} else if (quote == '"' && *from == '\\' && from + 1 < end) {
			from += escape_read(from + 1, end, to++);
		} else if (quote == '\'' && *from == '\\' && from + 1 < end && from[1] == '\'') {
			*to++ = *++from;
		} else {
			*to++ = *from;
		}
	}
	word->size = (uint32_t)(to - word->bytes);
	return quote == 0 ? from : NULL;
}

static enum resp_status
inline_read(struct resp_reader *r, uint8_t *bytes, uint32_t size, struct command_argument *words,
    struct resp_command *command)
{
	uint8_t *end = memchr(bytes + r->at, '\n', size - r->at);
	if (end == NULL) {
		r->at = size;
		if (size >= RESP_INLINE_SIZE_MAX)
			return wrong(command, "too big inline request");
		return RESP_PART;
	}
	command->size = (uint32_t)(end - bytes) + 1;
	/* A command may be read again, so quotes are undone in a copy, behind the line's words. */
	if (memchr(bytes, '"', command->size) != NULL ||
	    memchr(bytes, '\'', command->size) != NULL) {
		static_assert(RESP_WORDS_MAX >= 2 * RESP_INLINE_SIZE_MAX, "both fit");
		if (command->size > RESP_INLINE_SIZE_MAX * sizeof(*words))
			return wrong(command, "too big inline request");
		bytes = memcpy(words + RESP_INLINE_SIZE_MAX, bytes, command->size);
		end = bytes + command->size - 1;
	}
	*r = (struct resp_reader){0};
	for (uint8_t *at = bytes; at < end;) {
		if (isspace(*at)) {
			at++;
			continue;
		}
		if (command->count == RESP_INLINE_SIZE_MAX)
			return wrong(command, "too many words");
		at = word_read(at, end, &words[command->count++]);
		if (at == NULL)
			return wrong(command, "unbalanced quotes in request");
	}
	return RESP_WHOLE;
}

/* ---- Commands that programs send -------------------------------------------------- */

/* The rest of a word that is too large; false: it goes on. */
static bool
skip(struct resp_reader *r, uint32_t size, struct resp_command *command)
{
	uint64_t here = size - command->size;
	here = here < r->skip ? here : r->skip;
	command->size += (uint32_t)here;
	r->skip -= here;
	return r->skip == 0;
}

/* Passes over a command whose limit was exceeded, as far as it has come. */
static enum resp_status
large_read(struct resp_reader *r, const uint8_t *bytes, uint32_t size, struct resp_command *command)
{
	while (skip(r, size, command)) {
		int64_t word_size;
		if (r->words_left == 0) {
			*r = (struct resp_reader){0};
			return RESP_LARGE;
		}
		if (command->size == size)
			break;
		if (bytes[command->size] != '$')
			return no_bulk(command, bytes[command->size]);
		int head = head_read(bytes + command->size, size - command->size, &word_size);
		if (head < 0 || (head > 0 && (word_size < 0 || word_size > RESP_BULK_SIZE_MAX)))
			return wrong(command, "invalid bulk length");
		if (head == 0)
			break;
		command->size += (uint32_t)head;
		r->skip = (uint64_t)word_size + 2;
		r->words_left--;
	}
	return RESP_PART;
}

/* From here on nothing of the command is kept; `at` bytes of it have been read. */
static enum resp_status
large_begin(
    struct resp_reader *r, const uint8_t *bytes, uint32_t size, struct resp_command *command)
{
	int64_t number = 0;
	uint32_t first = (uint32_t)head_read(bytes, size, &number);
	if (first < r->at) {
		int head = head_read(bytes + first, size - first, &number);
		command->skipped =
		    (struct command_argument){bytes + first + head, (uint32_t)number};
	}
	r->large = true;
	r->skip = 0;
	command->size = r->at;
	r->at = 0;
	return large_read(r, bytes, size, command);
}

/* The words from where the reader stands; without `words` their places are not noted. */
static enum resp_status
words_read(struct resp_reader *r, uint8_t *bytes, uint32_t size, uint32_t size_max,
    struct command_argument *words, struct resp_command *command)
{
	while (r->words_left > 0) {
		int64_t word_size;
		if (r->at == size)
			return RESP_PART;
		if (bytes[r->at] != '$')
			return no_bulk(command, bytes[r->at]);
		int head = head_read(bytes + r->at, size - r->at, &word_size);
		if (head < 0 || (head > 0 && (word_size < 0 || word_size > RESP_BULK_SIZE_MAX)))
			return wrong(command, "invalid bulk length");
		if (head == 0)
			return RESP_PART;
		uint64_t end = (uint64_t)r->at + (uint32_t)head + (uint64_t)word_size + 2;
		if (end > size_max)
			return large_begin(r, bytes, size, command);
		if (end > size)
			return RESP_PART;
		if (bytes[end - 2] != '\r' || bytes[end - 1] != '\n')
			return wrong(command, "a word is not as long as it says");
		if (words != NULL)
			words[command->count++] =
			    (struct command_argument){bytes + r->at + head, (uint32_t)word_size};
		r->at = (uint32_t)end;
		if (--r->words_left >= RESP_WORDS_MAX)
			return large_begin(r, bytes, size, command);
	}
	command->size = r->at;
	*r = (struct resp_reader){0};
	return RESP_WHOLE;
}

/* "*3\r\n"; RESP_WHOLE: the words follow. */
static enum resp_status
begin(struct resp_reader *r, const uint8_t *bytes, uint32_t size, struct resp_command *command)
{
	int64_t count;
	int head = head_read(bytes, size, &count);
	if (head < 0 || (head > 0 && count > RESP_BULK_SIZE_MAX))
		return wrong(command, "invalid multibulk length");
	if (head == 0)
		return RESP_PART;
	r->at = (uint32_t)head;
	r->words_left = count > 0 ? (uint32_t)count : 0;
	r->begun = true;
	return RESP_WHOLE;
}

enum resp_status
resp_read(struct resp_reader *r, uint8_t *bytes, uint32_t size, uint32_t size_max,
    struct command_argument *words, struct resp_command *command)
{
	command->size = command->count = command->skipped.size = 0;
	if (r->large)
		return large_read(r, bytes, size, command);
	if (size == 0)
		return RESP_PART;
	if (bytes[0] != '*')
		return inline_read(r, bytes, size, words, command);
	bool resumed = r->begun;
	if (!resumed) {
		enum resp_status status = begin(r, bytes, size, command);
		if (status != RESP_WHOLE)
			return status;
	}
	enum resp_status status =
	    words_read(r, bytes, size, size_max, resumed ? NULL : words, command);
	if (status != RESP_WHOLE || !resumed)
		return status;
	/* All of it is there: only now the words' places are certain. */
	begin(r, bytes, size, command);
	return words_read(r, bytes, size, size_max, words, command);
}
