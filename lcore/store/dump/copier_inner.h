/* SPDX-License-Identifier: Apache-2.0 */
/* What the copier's files share. Their functions return false when the key is refused, too. */
#ifndef OSKR_LCORE_DUMP_COPIER_INNER_H
#define OSKR_LCORE_DUMP_COPIER_INNER_H

#include "lcore/store/dump/copier.h"
#include "lcore/store/dump/reply.h"

enum { COPIER_PAGE = 256 }; /* keys or elements that one command asks for */

struct copier {
	struct dump_store *from;
	struct dump_sink *to;
	const char *what;
	struct copier_counts counts;
	uint64_t keys_total;
	bool relative;		       /* the source has no PEXPIRETIME */
	char scratch[DUMP_QUOTE_SIZE]; /* a name that no key has */

	/* The key that is being copied. */
	uint32_t db;
	struct command_argument key;
	struct command_argument
	    name; /* that it is built under: `key`, `scratch` or the empty one */
	bool written;
	bool refused;
	struct dump_buffer page;  /* the last answer about it */
	struct dump_buffer words; /* an array of struct command_argument */
};

bool copier_put(struct copier *c, const struct dump_command *command);

/* Begins a command for the key in c->words; adds a word; gives it to the sink. */
void copier_begin(struct copier *c, const char *command);
void copier_add(struct copier *c, struct command_argument word);
bool copier_end(struct copier *c);

/* The source's clock. */
int64_t copier_time_ms(struct reply *time);

bool copier_stream(struct copier *c);

/* After a failed read of *count elements. True: they were too large, and *count is now less. */
bool copier_page_shrink(uint32_t *count);

#endif
