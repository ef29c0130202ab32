/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads RESP2 and RESP3 values in place, and hides how they differ: a map or a set is an array, and
 * a number is text. Pure; any bytes may come.
 */
#ifndef OSKR_LCORE_DUMP_REPLY_H
#define OSKR_LCORE_DUMP_REPLY_H

#include "lcore/store/dump/dump.h"

/* A sequence of values. */
struct reply {
	const uint8_t *at;
	const uint8_t *end;
};

enum reply_kind { REPLY_PARTIAL, REPLY_BROKEN, REPLY_NULL, REPLY_ERROR, REPLY_TEXT, REPLY_ARRAY };

struct reply_item {
	enum reply_kind kind;
	struct command_argument text; /* of ERROR and TEXT; else empty */
	uint32_t count;		      /* of the values that follow as an ARRAY's */
};

static inline struct reply
reply_of(const struct dump_buffer *b)
{
	return (struct reply){b->bytes, b->size > 0 ? b->bytes + b->size : b->bytes};
}

/* Takes a scalar, or only the head of an array. PARTIAL and BROKEN take nothing. */
struct reply_item reply_next(struct reply *r);

/* Takes a whole value. One that is not whole ends the sequence. */
struct reply reply_take(struct reply *r);

/* Takes an array, and returns its elements. Any other value has none. */
struct reply reply_enter(struct reply *r);

/* Takes the next scalar, however deeply it is nested. False: there is none. */
bool reply_leaf(struct reply *r, struct command_argument *text);

/* Takes a value, and returns its text. */
struct command_argument reply_text(struct reply *r);

/* Takes a value as an integer; `otherwise` if it is none. */
int64_t reply_number(struct reply *r, int64_t otherwise);

/* In a sequence of names and values: the text of that name's value; empty if null or absent. */
struct command_argument reply_field(struct reply pairs, const char *name);

/* False: the next value is an error, which dump_error() then has. */
bool reply_is_fine(struct reply r);

/* Does dump_error() say that the server lacks a command, or denies it to this user? */
bool reply_is_withheld(void);

static inline bool
reply_has_more(struct reply r)
{
	return r.at < r.end;
}

/* Executes one command, with nothing else queued. False also if its answer is an error. */
bool reply_ask(
    struct dump_store *s, const struct dump_command *command, struct dump_buffer *answer);

#endif
