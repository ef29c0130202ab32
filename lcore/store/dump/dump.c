/* SPDX-License-Identifier: Apache-2.0 */
/* See dump.h. */
#include "lcore/store/dump/dump.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "engine/base/systime.h"

enum { PROGRESS_MS = 2000 };

static char error[DUMP_ERROR_SIZE];

struct command_argument
dump_number(char text[DUMP_NUMBER_SIZE], int64_t number)
{
	(void)snprintf(text, DUMP_NUMBER_SIZE, "%" PRId64, number);
	return dump_word(text);
}

const char *
dump_quote(char text[DUMP_QUOTE_SIZE], struct command_argument word)
{
	const size_t spare = sizeof("\\xff...\"");
	size_t size = 1;
	uint32_t i = 0;
	text[0] = '"';
	for (; i < word.size && size + spare < DUMP_QUOTE_SIZE; i++) {
		uint8_t c = word.bytes[i];
		if (c >= ' ' && c <= '~' && c != '"' && c != '\\')
			text[size++] = (char)c;
		else
			size += (size_t)snprintf(text + size, spare, "\\x%02x", c);
	}
	(void)snprintf(text + size, DUMP_QUOTE_SIZE - size, "%s\"", i < word.size ? "..." : "");
	return text;
}

uint8_t *
dump_reserve(struct dump_buffer *b, size_t size)
{
	if (b->bytes != NULL && size <= b->capacity - b->size)
		return b->bytes + b->size;
	b->capacity = 2 * b->size + size + BUFSIZ;
	uint8_t *bytes = realloc(b->bytes, b->capacity);
	if (bytes == NULL) {
		dump_note("not enough memory");
		exit(2); /* 1 is a result of `oskr diff` */
	}
	b->bytes = bytes;
	return b->bytes + b->size;
}

void
dump_append(struct dump_buffer *b, const void *bytes, size_t size)
{
	uint8_t *at = dump_reserve(b, size);
	if (size > 0)
		memcpy(at, bytes, size);
	b->size += size;
}

void
dump_free(struct dump_buffer *b)
{
	free(b->bytes);
	*b = (struct dump_buffer){0};
}

static void
head_append(struct dump_buffer *b, char kind, uint32_t number)
{
	char *at = (char *)dump_reserve(b, DUMP_NUMBER_SIZE);
	b->size += (size_t)snprintf(at, DUMP_NUMBER_SIZE, "%c%u\r\n", kind, number);
}

void
dump_encode(struct dump_buffer *b, const struct dump_command *command)
{
	head_append(b, '*', command->count);
	for (uint32_t i = 0; i < command->count; i++) {
		head_append(b, '$', command->words[i].size);
		dump_append(b, command->words[i].bytes, command->words[i].size);
		dump_append(b, "\r\n", 2);
	}
}

bool
dump_fail(const char *format, ...)
{
	char text[sizeof(error)];
	va_list arguments;
	va_start(arguments, format);
	(void)vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	/* A server's error may have any bytes. */
	for (char *c = text; *c != '\0'; c++) {
		if ((uint8_t)*c < ' ' || *c == '\x7f')
			*c = '?';
	}
	memcpy(error, text, sizeof(error));
	return false;
}

const char *
dump_error(void)
{
	return error;
}

void
dump_note(const char *format, ...)
{
	va_list arguments;
	(void)fflush(stdout);
	(void)fputs("oskr: ", stderr);
	va_start(arguments, format);
	(void)vfprintf(stderr, format, arguments);
	va_end(arguments);
	(void)fputc('\n', stderr);
}

void
dump_progress(const char *what, uint64_t done, uint64_t total)
{
	static uint64_t due_ms;
	uint64_t now_ms = systime_ms(CLOCK_MONOTONIC_COARSE);
	if (now_ms < due_ms)
		return;
	if (due_ms != 0 && total >= done && total != 0)
		dump_note("%s: %" PRIu64 " of %" PRIu64 " (%" PRIu64 " %%)", what, done, total,
		    done * 100 / total);
	else if (due_ms != 0)
		dump_note("%s: %" PRIu64, what, done);
	due_ms = now_ms + PROGRESS_MS;
}
