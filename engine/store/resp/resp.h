/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The Redis protocol as bytes: commands that clients send, read in place, and answers,
 * written for either version of it. The store's answers come in RESP3, which is passed
 * on or put in RESP2's words. What the types mean is in
 * https://redis.io/docs/latest/develop/reference/protocol-spec/
 *
 * Trusts nothing that comes in. Pure; any core.
 */
#ifndef OSKR_ENGINE_RESP_H
#define OSKR_ENGINE_RESP_H

#include <stdint.h>
#include <stdio.h>

#include "config/limits.h"
#include "engine/store/command.h"

enum {
	RESP_WORDS_MAX = 1 << 20,
	RESP_INLINE_SIZE_MAX = 64 * 1024,	/* bytes of a command that a person types */
	RESP_BULK_SIZE_MAX = 512 * 1024 * 1024, /* beyond that it is no word but nonsense */
	RESP_ERROR_SIZE = 96,
	RESP_LINE_SIZE = 512, /* of what is printed */
};

enum resp_status {
	RESP_WHOLE, /* a command; one of no words is to be passed over */
	RESP_PART,  /* the rest has not come yet */
	RESP_LARGE, /* a whole command that exceeded the limit; its bytes were passed over */
	RESP_WRONG, /* not the protocol: what follows has no meaning either */
};

/*
 * How far a command has been read that came in part: what was looked at is not looked at
 * again. All zeroes at the beginning.
 */
struct resp_reader {
	uint32_t at;	     /* bytes of the command that have been read */
	uint32_t words_left; /* of which none has been read to its end */
	uint64_t skip;	     /* bytes that belong to the word which is being passed over */
	bool begun;
	bool large; /* it exceeds the limit: its bytes are passed over as they come */
};

/* What resp_read() found. */
struct resp_command {
	uint32_t size;		     /* bytes that are done with, whatever the status */
	uint32_t count;		     /* words */
	char error[RESP_ERROR_SIZE]; /* of RESP_WRONG */
	/* The first word, in the one call that finds a command too large; else empty. */
	struct command_argument skipped;
};

/*
 * Reads the next command of at most `size_max` bytes. `words` has room for RESP_WORDS_MAX and
 * then points into `bytes`, or into its own unused part if a person has typed quotes. After
 * RESP_PART the same bytes must come again, without those that are done with, and more.
 */
enum resp_status resp_read(struct resp_reader *r, uint8_t *bytes, uint32_t size, uint32_t size_max,
    struct command_argument *words, struct resp_command *command);

/* ---- Answers ------------------------------------------------------------------ */

/* Text that grows up to its capacity. What did not fit is left out, and `cut` says so. */
struct resp_text {
	uint8_t *bytes;
	uint32_t size;
	uint32_t capacity;
	uint8_t version; /* of the protocol: 2 or 3 */
	bool cut;
};

void resp_write(struct resp_text *t, const void *bytes, uint32_t size);

/* As printf does it, up to RESP_LINE_SIZE; for seldom things. */
#define resp_print(t, ...)                                                 \
	do {                                                               \
		char resp_line_[RESP_LINE_SIZE];                           \
		snprintf(resp_line_, sizeof(resp_line_), __VA_ARGS__);     \
		resp_write((t), resp_line_, (uint32_t)strlen(resp_line_)); \
	} while (0)

/* A line: "+OK", "-ERR no such thing"; control characters in it become blanks. */
#define resp_line(t, ...)                                              \
	do {                                                           \
		char resp_line_[RESP_LINE_SIZE];                       \
		snprintf(resp_line_, sizeof(resp_line_), __VA_ARGS__); \
		resp_print_line((t), resp_line_);                      \
	} while (0)
void resp_print_line(struct resp_text *t, char *line);

void resp_bulk(struct resp_text *t, const void *bytes, uint32_t size);
void resp_string(struct resp_text *t, const char *string);
void resp_number(struct resp_text *t, int64_t number);
void resp_null(struct resp_text *t);
/* The null that stands in place of an array. */
void resp_null_array(struct resp_text *t);
/* What follows are `count` values, or for a map so many pairs. */
void resp_array(struct resp_text *t, uint32_t count);
void resp_map(struct resp_text *t, uint32_t count);

/* A value of an answer in RESP3, or what says how many follow. */
struct resp_item {
	char type;	     /* its first character */
	const uint8_t *line; /* behind the type */
	uint32_t line_size;  /* without its end */
	const uint8_t *body; /* of what has a size */
	uint32_t body_size;
	uint64_t follow; /* values that belong to it */
	const uint8_t *end;
};

/* False: what begins at `at` is none. */
bool resp_item_read(const uint8_t *at, const uint8_t *end, struct resp_item *item);

/* An answer in RESP3, nested ones included; `end` is what follows it. NULL: it is none. */
const uint8_t *resp_answer_end(const uint8_t *at, const uint8_t *end);

/* Writes such an answer in the text's version. `at` to `end` is exactly one. */
void resp_answer_shaped(
    struct resp_text *t, const uint8_t *at, const uint8_t *end, enum command_shape shape);

static inline void
resp_answer(struct resp_text *t, const uint8_t *at, const uint8_t *end)
{
	resp_answer_shaped(t, at, end, SHAPE_PAIRS);
}

#endif
