/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Answers that exceed a reply (COMMANDS_PART in command.h). A list is executed into a buffer
 * outside the region. What does not fit its reply is kept in the heap `kept`, one record a part,
 * until it is fetched or its lease ends. An uploaded list is kept likewise, in one record. One
 * executor.
 */
#ifndef OSKR_ENGINE_STORE_PARTS_H
#define OSKR_ENGINE_STORE_PARTS_H

#include "engine/store/store_call.h"

enum {
	STORE_PARTS_LEASE_MS = 60000,
	/* These bound the time that a large answer takes. */
	STORE_PARTS_KEYS_MAX = 2000000,	     /* that KEYS visits */
	STORE_PARTS_WORK_MAX = 5000000,	     /* of all commands that only read */
	STORE_PARTS_STRINGS_MAX = 4000000,   /* in the whole answer */
	STORE_PARTS_STRINGS_COSTLY = 250000, /* of a command that writes, or draws at random */
};

struct store_parts {
	struct commands_part part; /* as asked for, then as answered */
	uint32_t part_size;
	uint32_t strings_count; /* answered so far */
	int64_t work;		/* units left for reading */
};

/* An unknown command changes nothing either. */
static inline bool
parts_command_reads(uint32_t id)
{
	return id >= COMMANDS_COUNT || (commands[id].flags & COMMAND_READS) != 0;
}

/* Runs a command within the limits of a large answer, where reads have work of their own. */
void parts_command_run(struct store_call *c, uint32_t id, struct store_words arguments);

/* Keeps all parts of the call's answer but the first. False: no space, and nothing is kept. */
bool parts_keep(struct store_call *c);

/* Writes the part that was asked for, out of the call's answer. False: that is another by now. */
bool parts_cut(const struct store_call *c, struct store_answer *reply);

/* Writes a kept part, and frees those that are not needed any more. False: it is gone. */
bool parts_fetch(
    struct kv_store *store, const struct commands_part *part, struct store_answer *reply);

/* Copies the upload with this ticket. Returns its size; 0: it is gone. */
uint32_t parts_upload_read(
    struct kv_store *store, const struct commands_part *part, uint8_t *bytes);

/* Frees what is left of the answer with this ticket. */
void parts_drop(struct kv_store *store, const struct commands_part *part);

/* Frees the answers whose lease has ended. */
void parts_expire(struct kv_store *store);

#endif
