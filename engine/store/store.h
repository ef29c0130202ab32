/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lists of commands (engine/store/command.h) on the records of the key-value application:
 * what Redis does, as its documentation has it. docs/redis/store.md says which commands there
 * are, their limits and where they differ. Owned by one executor.
 *
 * No operation may hold a replica up: its commands have STORE_WORK_MAX units of work
 * together, of about 100 ns each. The first is done whatever it takes: what a single
 * command can take is bounded by its own.
 */
#ifndef OSKR_ENGINE_STORE_H
#define OSKR_ENGINE_STORE_H

#include "engine/kv/kv_store.h"
#include "engine/store/command.h"

enum {
	STORE_WORK_MAX = 500000,
	STORE_WHOLE_WORK_MAX = 20000000, /* of a transaction, since COMMANDS_V4 */
	STORE_WORK_WRITE = 8,		 /* a record written */
	STORE_KEYS_MAX = 250000,	 /* keys that one command looks at */
	STORE_ELEMENTS_MAX = 100000,	 /* elements that are copied or removed one by one */
	STORE_SWEPT_MAX = 2000000,	 /* elements that are removed or searched leaf by leaf */
	STORE_SWEPT_PER_UNIT = 8,	 /* of work */
	STORE_SCAN_COUNT_MAX = 4096,	 /* keys that one SCAN returns, and a few */
};

/* Executes a list of commands, from anyone and of any bytes. Returns the reply's size. */
uint32_t store_execute(
    struct kv_store *store, const uint8_t *op, uint32_t op_size, uint8_t *reply, uint32_t capacity);

/* True: executing it changes nothing. Pure. */
bool store_is_read_only(const uint8_t *op, uint32_t op_size);

/* Is it a list whose version lets its cached reply overwrite the previous one? Pure. */
bool store_reuses_reply(const uint8_t *op, uint32_t op_size);

/* The key of a list's first command, and whether it may write: to fetch it ahead. False: none. */
bool store_first_key(const uint8_t *op, uint32_t op_size, struct kv_key *key, bool *writes);

#endif
