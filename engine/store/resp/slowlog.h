/* SPDX-License-Identifier: Apache-2.0 */
/* SLOWLOG: the latest operations of one front end that took long. Pure; one core. */
#ifndef OSKR_ENGINE_SLOWLOG_H
#define OSKR_ENGINE_SLOWLOG_H

#include "engine/store/resp/dialog.h"

enum {
	SLOWLOG_ENTRIES = 128,
	SLOWLOG_SLOW_US = 10000,
	SLOWLOG_WORDS_SIZE = 1024,
	SLOWLOG_ADDRESS_SIZE = 64,
	SLOWLOG_NAME_SIZE = 128,
};

struct slowlog_entry {
	uint64_t time_s; /* since 1970 */
	uint64_t duration_us;
	char address[SLOWLOG_ADDRESS_SIZE];
	char name[SLOWLOG_NAME_SIZE];
	uint32_t words_size;
	uint8_t words[SLOWLOG_WORDS_SIZE]; /* a RESP array */
};

struct slowlog {
	uint64_t next_id;
	uint32_t count;
	struct slowlog_entry entries[SLOWLOG_ENTRIES]; /* by id, modulo their number */
};

/* Notes the first command of an operation that a turn has made. The caller fills in the rest. */
struct slowlog_entry *slowlog_add(struct slowlog *log, const uint8_t *op);

void slowlog_answer(struct dialog *d, const struct dialog_server *server,
    const struct local_words *words, struct resp_text *text);

#endif
