/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The table of engine/kv/kv_commands.h in a build without the store. Its peers, or the program that
 * wrote its journal, may have the store. So it either does exactly what they do or ends the
 * process: a replica that skipped a command would diverge.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "engine/kv/kv_commands.h"
#include "engine/kv/kv_op.h"
#include "engine/kv/kv_store.h"

[[noreturn]] static void
stop(void)
{
	/* Replicas on several lcores may get here, and only one thread may call exit(). */
	static atomic_flag stopping = ATOMIC_FLAG_INIT;
	while (atomic_flag_test_and_set(&stopping))
		(void)pause();
	(void)fputs("oskr: an operation in this replica's log " KV_COMMANDS_MISSING "\n", stderr);
	exit(2);
}

/* The state of a snapshot may have subscribers to keyspace events. */
static int64_t
tell(struct kv_store *store, const char *event, const struct kv_key *key)
{
	(void)key;
	if (event != NULL && store->header->events.flags != 0 &&
	    store->header->mail.topics.count != 0)
		stop();
	return 0;
}

static bool
no_store_open(struct kv_store *store)
{
	store->tell = tell;
	return true;
}

static void
no_store_close(void)
{
}

static bool
is_list(const uint8_t *op, uint32_t op_size)
{
	return op_size >= COMMANDS_HEADER_SIZE && op[0] == KV_COMMANDS && op[2] <= COMMANDS_VERSION;
}

/* Replies are part of the state, so a malformed operation gets that of store_execute(). */
static uint32_t
execute(
    struct kv_store *store, const uint8_t *op, uint32_t op_size, uint8_t *reply, uint32_t capacity)
{
	enum { GUARDED_SIZE = KV_REPLY_HEADER_SIZE + sizeof(struct commands_lookups) };
	struct commands_guard guard;
	if (is_list(op, op_size))
		stop();
	if (op_size < COMMANDS_HEADER_SIZE || op[2] < COMMANDS_V4 ||
	    (op[1] & COMMANDS_GUARDED) == 0 || capacity < GUARDED_SIZE) {
		kv_reply_encode(reply, KV_INVALID, 0);
		return KV_REPLY_HEADER_SIZE;
	}
	memcpy(&guard, op + op_size - sizeof(guard), sizeof(guard));
	memset(reply, 0, GUARDED_SIZE);
	kv_reply_encode(reply, KV_INVALID, guard.generation != store->header->users.generation);
	return GUARDED_SIZE;
}

static bool
is_read_only(const uint8_t *op, uint32_t op_size)
{
	return !is_list(op, op_size);
}

static bool
reuses_reply(const uint8_t *op, uint32_t op_size)
{
	return is_list(op, op_size) && op[2] >= COMMANDS_V2;
}

static bool
first_key(const uint8_t *op, uint32_t op_size, struct kv_key *key, bool *writes)
{
	(void)op;
	(void)op_size;
	(void)key;
	*writes = false;
	return false;
}

const struct kv_commands kv_commands = {
    .open = no_store_open,
    .close = no_store_close,
    .execute = execute,
    .is_read_only = is_read_only,
    .reuses_reply = reuses_reply,
    .first_key = first_key,
};
