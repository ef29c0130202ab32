/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Connections that wait for keys (docs/redis/blocking.md). A waiter belongs to a mailbox and has a
 * place in one queue for each of its keys; queues are ordered by ticket. When a key can serve
 * waiters, the first ones get a turn: mail that tells their front end to ask again. A turn takes
 * nothing from the key, so a needless one is harmless, and a queue knows only its key's hash. Owned
 * by one executor.
 */
#ifndef OSKR_ENGINE_KV_WAITS_H
#define OSKR_ENGINE_KV_WAITS_H

#include "engine/kv/kv_store.h"

enum { KV_WAITS_MAX = 1 << 17 }; /* waiters and their places, together */

struct kv_queue {
	uint64_t hash; /* of the key, as in struct kv_place */
	enum kv_type type;
	uint64_t group; /* streams: the hash of a consumer group's name, odd; else 0 */
};

/* The waiter of that id, or 0. Waiters are named by their record. */
uint32_t kv_waits_find(const struct kv_store *store, uint32_t box, uint64_t id);

/* A waiter that is in no queue yet. 0: no space. */
uint32_t kv_waits_add(struct kv_store *store, uint32_t box, uint64_t id);

/* Queues it for its key number `index`. False: no space. */
bool kv_waits_join(struct kv_store *store, uint32_t waiter, const struct kv_queue *queue,
    uint64_t ticket, uint32_t index);

/* The number of the key that gave it a turn; UINT32_MAX: it has none. */
uint32_t kv_waits_turn(const struct kv_store *store, uint32_t waiter);

/* Its turn is over, and it keeps its places. */
void kv_waits_sleep(struct kv_store *store, uint32_t waiter);

/* With `pass`, its turn goes to the first one left in each of its queues. */
void kv_waits_remove(struct kv_store *store, uint32_t waiter, bool pass);

/* How many waiters have an earlier ticket. */
uint64_t kv_waits_ahead(
    const struct kv_store *store, const struct kv_queue *queue, uint64_t ticket);

/* Gives turns to those that the value of this side, at the key of this hash, may serve. */
void kv_waits_wake(struct kv_store *store, uint64_t hash, uint32_t side);

/*
 * Has one of a mailbox's waiters had its turn for more than KV_MAIL_CLAIM_MS, of which more than
 * KV_MAIL_TURN_MS have passed since a call found it old?
 */
bool kv_waits_are_overdue(struct kv_store *store, uint32_t box);

/* Removes a mailbox's waiters. Its front end queues them again, with their old tickets. */
void kv_waits_forget(struct kv_store *store, uint32_t box);

/* Has every waiter ask again: after whole databases have changed. */
void kv_waits_rouse(struct kv_store *store);

/* Checks every invariant: for tests. */
void kv_waits_check(const struct kv_store *store);

#endif
