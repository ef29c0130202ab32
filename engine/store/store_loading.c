/* SPDX-License-Identifier: Apache-2.0 */
/* See store_loading.h. */
#include "engine/store/store_loading.h"

static const uint8_t marker[] = COMMANDS_LOAD_MARKER;

static bool
marker_exists(struct kv_store *store)
{
	uint32_t db = store->db;
	kv_store_select(store, 0);
	bool exists = kv_store_find(store, marker, sizeof(marker) - 1).record != 0;
	kv_store_select(store, db);
	return exists;
}

/* What touches no data, and what inspects or abandons the load. */
static bool
is_exempt(const struct store_call *c)
{
	switch (c->id) {
	case COMMAND_GET:
	case COMMAND_EXISTS:
	case COMMAND_DEL:
		return c->db == 0 && c->count == 1 && c->arguments[0].size == sizeof(marker) - 1 &&
		       memcmp(c->arguments[0].bytes, marker, sizeof(marker) - 1) == 0;
	default:
		return (commands[c->id].flags & COMMAND_WHILE_LOADING) != 0;
	}
}

bool
store_loading_refuses(struct store_call *c)
{
	if (is_exempt(c) || !marker_exists(c->store))
		return false;
	answer_text(&c->answer, "-LOADING a restore or import is unfinished\r\n");
	/* A limit undoes a transaction, but would leave a waiter in its queue. */
	if (c->wait == NULL)
		c->limit = KV_TOO_LARGE;
	return true;
}

void
store_loading_note(struct kv_store *store)
{
	bool loading = marker_exists(store);
	if (loading == (store->header->loading != 0))
		return;
	state_modify(store->state, store->header, sizeof(*store->header));
	store->header->loading = loading;
}
