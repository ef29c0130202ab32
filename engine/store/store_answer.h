/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Answers in RESP3, written one after another into a reply of limited size. What has no
 * room is not written, and `full` says so: the command must not have changed anything by
 * then. Answers of up to STORE_ANSWER_SMALL bytes always have room. One executor.
 */
#ifndef OSKR_ENGINE_STORE_ANSWER_H
#define OSKR_ENGINE_STORE_ANSWER_H

#include <stdint.h>
#include <string.h>

#include "engine/kv/kv_record.h"

enum { STORE_ANSWER_SMALL = 40 };

struct store_answer {
	uint8_t *bytes;
	uint32_t size;
	uint32_t capacity;
	uint32_t strings_left; /* `full` is set when this comes down to 0; 0: there is no limit */
	bool full;
};

/* Room for `size` bytes, which count as written; NULL: there is none. */
static inline uint8_t *
answer_take(struct store_answer *a, uint32_t size)
{
	if (a->full || size > a->capacity - a->size) {
		a->full = true;
		return NULL;
	}
	a->size += size;
	return a->bytes + a->size - size;
}

/* As it stands: with "\r\n" at its end. */
static inline void
answer_text(struct store_answer *a, const char *text)
{
	uint32_t size = (uint32_t)strlen(text);
	uint8_t *at = answer_take(a, size);
	if (at != NULL)
		/* NOLINTNEXTLINE(bugprone-not-null-terminated-result) */
		memcpy(at, text, size);
}

static inline void
answer_ok(struct store_answer *a)
{
	answer_text(a, "+OK\r\n");
}

static inline void
answer_null(struct store_answer *a)
{
	answer_text(a, "_\r\n");
}

/* A line of one character and a number: sizes (`$`, `*`, ...) and integers (`:`). */
void answer_number(struct store_answer *a, char kind, int64_t number);

static inline void
answer_integer(struct store_answer *a, int64_t number)
{
	answer_number(a, ':', number);
}

void answer_bulk(struct store_answer *a, const uint8_t *bytes, uint32_t size);

/* A part of a record's value. */
void answer_value(struct store_answer *a, const struct kv_heap *heap, uint32_t record,
    uint32_t offset, uint32_t size);

/*
 * What is known only when the elements behind it are written: begin returns what end and
 * insert take. It takes `reserved` bytes at most.
 */
uint32_t answer_begin(struct store_answer *a, uint32_t reserved);
void answer_insert(
    struct store_answer *a, uint32_t begin, uint32_t reserved, const struct store_answer *head);

enum { STORE_AGGREGATE_SIZE = 13 }; /* reserved for the size of 2^32 elements */

/* An aggregate (`*`, `~`, `%`) of so many elements, which have been written since its begin. */
void answer_end(struct store_answer *a, uint32_t begin, char kind, uint32_t count);

#endif
