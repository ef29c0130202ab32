/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The store on a region of its own, asked as people write commands: words in, the answer
 * in RESP3 out. For one test program, on one core.
 */
#ifndef OSKR_TESTS_STORE_RIG_H
#define OSKR_TESTS_STORE_RIG_H

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/kv/kv_op.h"
#include "engine/state/app.h"
#include "engine/store/command.h"
#include "engine/store/store.h"
#include "tests/support/toy_digest.h"

#ifndef RIG_SIZE_MAX
#define RIG_SIZE_MAX 0
#endif

enum { RIG_OP_SIZE = 4 << 20, RIG_WORDS_MAX = 64 };

struct store_rig {
	struct state state;
	alignas(16) uint8_t self[APP_SELF_SIZE_MAX];
	uint8_t *op;
	uint8_t *reply; /* of reply_capacity bytes, and a zero behind what is written */
	uint32_t reply_capacity;
	uint32_t op_size;
	struct kv_reply answer; /* the last */
};

static inline struct kv_store *
rig_store(struct store_rig *rig)
{
	return (struct kv_store *)(void *)rig->self;
}

/* With a `queued_max` pages are hashed between commands, as in the real programs. It is 2^n - 1. */
static inline void
rig_open_queued(struct store_rig *rig, uint64_t memory_size, uint32_t queued_max)
{
	struct app_options o = {.memory_size = memory_size, .hash_seed = 5};
	memset(rig, 0, sizeof(*rig));
	struct state_options s = {
	    .size = app_kv.region_size(&o) + 1,
	    .size_max = RIG_SIZE_MAX,
	    .undo_count = 60000,
	    .marks_max = 1000,
	    .queued_max = queued_max,
	    .digester = {.burst = toy_digest_burst},
	    .hasher = {queued_max != 0 ? toy_pages : NULL, queued_max + 1},
	};
	check(state_open(&rig->state, &s) == 0);
	check(app_kv.open(rig->self, &o, &rig->state) == 0);
	rig->op = malloc(RIG_OP_SIZE);
	rig->reply_capacity = APP_REPLY_SIZE_MAX;
	rig->reply = malloc(APP_REPLY_SIZE_MAX + 1);
	check(rig->op != NULL && rig->reply != NULL);
	rig->op_size = commands_begin(rig->op, 0);
}

static inline void
rig_open(struct store_rig *rig, uint64_t memory_size)
{
	rig_open_queued(rig, memory_size, 0);
}

static inline void
rig_close(struct store_rig *rig)
{
	app_kv.close(rig->self);
	free(rig->op);
	free(rig->reply);
	state_close(&rig->state);
}

static inline void
rig_time(struct store_rig *rig, uint64_t ms)
{
	app_kv.time_set(rig->self, ms * 1000);
}

/* Appends a command to the list that is asked next. */
static inline void
rig_add(struct store_rig *rig, enum command_id id, const struct command_argument *arguments,
    uint32_t count)
{
	rig->op_size = commands_append(rig->op, rig->op_size, RIG_OP_SIZE, id, arguments, count);
	check(rig->op_size != 0);
}

/* Appends a command from its text, words between single spaces. */
static inline void
rig_add_text(struct store_rig *rig, const char *text)
{
	struct command_argument words[RIG_WORDS_MAX];
	uint32_t count = 0;
	const char *end;
	for (;; text = end + 1) {
		end = strchrnul(text, ' ');
		check(count < RIG_WORDS_MAX);
		words[count++] =
		    (struct command_argument){(const uint8_t *)text, (uint32_t)(end - text)};
		if (*end == '\0')
			break;
	}
	enum command_id id = command_find((const char *)words[0].bytes, words[0].size);
	check(id != COMMAND_NONE);
	rig_add(rig, id, words + 1, count - 1);
}

/* Executes the list; the answers are rig->answer.data, with a zero behind them. */
static inline enum kv_status
rig_run(struct store_rig *rig, uint8_t flags)
{
	rig->op[1] = flags;
	uint32_t size =
	    app_kv.execute(rig->self, rig->op, rig->op_size, rig->reply, rig->reply_capacity);
	check(size <= rig->reply_capacity);
	check(kv_reply_decode(rig->reply, size, &rig->answer));
	rig->reply[size] = '\0';
	rig->op_size = commands_begin(rig->op, 0);
	return rig->answer.status;
}

/* Asks for one command, given as text; returns the answer. */
static inline const char *
rig_ask(struct store_rig *rig, const char *text)
{
	rig_add_text(rig, text);
	check(rig_run(rig, 0) == KV_OK);
	check(rig->answer.count == 1);
	return (const char *)rig->answer.data;
}

#endif
