/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A store that executes oskr's own command lists (engine/store/command.h): what a private state and
 * a cluster have in common.
 */
#ifndef OSKR_LCORE_DUMP_LISTS_H
#define OSKR_LCORE_DUMP_LISTS_H

#include "engine/kv/kv_op.h"
#include "lcore/store/dump/dump.h"

struct lists {
	struct dump_store store;
	/* Executes an operation. The reply is valid until the next call. */
	bool (*execute)(
	    struct lists *l, struct command_argument op, struct command_argument *reply);
	struct dump_buffer queue; /* encoded commands, each behind its size */
	struct dump_buffer guard; /* an encoded COMMAND_UNLESS that begins each list; or empty */
	struct dump_buffer op;
	bool uploads; /* execute() takes no more than an operation */
};

/* Sets all but store.close, store.name and execute. */
void lists_init(struct lists *l);
void lists_free(struct lists *l);

#endif
