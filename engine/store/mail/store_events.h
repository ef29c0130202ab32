/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keyspace notifications (docs/redis/pubsub.md). They are published into the mailboxes like any
 * message, so they are ordered, and undone with their command. One executor.
 *
 * COMMAND_CONFIG takes SET with EVENTS_SETTING and flags, as users write it; and for
 * backups GET with that name, which answers the flags.
 *
 * Replicas cannot order anything, so front ends drive expiry: COMMAND_COLLECT removes expired keys,
 * and says when the next one is due.
 */
#ifndef OSKR_ENGINE_STORE_EVENTS_H
#define OSKR_ENGINE_STORE_EVENTS_H

#include "engine/store/store.h"

#define EVENTS_SETTING "notify-keyspace-events"

enum { EVENTS_TEXT_SIZE = 16 };

/* What a command announces when it changes a key. NULL: its handler decides. */
extern const char *const events_usual[COMMANDS_COUNT];

/* Publishes an event of the selected database, unless it is NULL or off. Returns the work. */
__attribute__((cold)) int64_t events_tell(
    struct kv_store *store, const char *event, const struct kv_key *key);

/* The flags as CONFIG GET tells them. Pure; any core. */
void events_print(uint64_t flags, char text[EVENTS_TEXT_SIZE]);

bool events_include_expiry(const struct kv_store *store);

/* For `expiry_ms` of struct mail_collected. */
uint32_t events_delay_ms(struct kv_store *store);

/* After a write: has front ends collect, if a key now expires earlier than they were told. */
void events_schedule(struct kv_store *store);

#endif
