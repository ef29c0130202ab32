/* SPDX-License-Identifier: Apache-2.0 */
/* The store, as the key-value application calls it. See engine/kv/kv_commands.h. */
#include "engine/kv/kv_commands.h"
#include "engine/store/mail/store_events.h"
#include "engine/store/store.h"
#include "engine/store/workspace.h"

static bool
store_open(struct kv_store *store)
{
	store->tell = events_tell;
	return workspace_reserve();
}

const struct kv_commands kv_commands = {
    .available = true,
    .open = store_open,
    .close = workspace_release,
    .execute = store_execute,
    .is_read_only = store_is_read_only,
    .reuses_reply = store_reuses_reply,
    .first_key = store_first_key,
};
