/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Prefetching for the next commands of a pipeline. In a large store each command has a chain of
 * cache misses, of 100 to 200 ns each: its bucket, its record, and the way down to an element.
 * Here those of several commands overlap. Only hints: no command depends on them. One executor.
 */
#ifndef OSKR_ENGINE_STORE_AHEAD_H
#define OSKR_ENGINE_STORE_AHEAD_H

#include "engine/store/store_call.h"

enum { STORE_AHEAD_COUNT = 16, STORE_AHEAD_ANSWER_SIZE = 512, STORE_AHEAD_LIST_SIZE = 4096 };

struct store_ahead {
	enum command_id ids[STORE_AHEAD_COUNT];	     /* COMMAND_NONE: it has no key */
	struct store_words words[STORE_AHEAD_COUNT]; /* the arguments behind the key */
	uint64_t hashes[STORE_AHEAD_COUNT];	     /* of the keys */
	bool writes[STORE_AHEAD_COUNT];
	/* Written by store_ahead(): what each command will probably write, or NULL. */
	const uint8_t *targets[STORE_AHEAD_COUNT];
};

/* Each command of a list says where the next one is, so decoding would miss line after line. */
static inline void
store_ahead_list(const uint8_t *op, uint32_t op_size)
{
	for (uint32_t at = 64; at < op_size && at < STORE_AHEAD_LIST_SIZE; at += 64)
		__builtin_prefetch(op + at);
}

/* Fetches where the next answers go: writes that miss the cache would hold up those behind them. */
static inline void
store_ahead_answer(const struct store_answer *answer)
{
	uintptr_t at = (uintptr_t)answer->bytes + answer->size + STORE_AHEAD_ANSWER_SIZE;
	/* NOLINTNEXTLINE(performance-no-int-to-ptr) */
	__builtin_prefetch((const void *)at, 1);
	/* NOLINTNEXTLINE(performance-no-int-to-ptr) */
	__builtin_prefetch((const void *)(at + 64), 1);
}

/* The caller has described `count` commands. May hash pages, as state_hash_meanwhile() does. */
void store_ahead(const struct store_call *c, struct store_ahead *ahead, uint32_t count);

/* The same for a SET of a large value: fetches the value that it overwrites. */
void store_ahead_value(const struct kv_store *store, uint64_t hash);

#endif
