/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Absent keys that clients watch. An absent key has no record to carry a version, so its hash
 * gets a stamp here, which is dropped when the key is created. Replicas never learn of UNWATCH,
 * so this is a set-associative cache that evicts the least recently watched key. Its spans come
 * from the heap on first use, one in 256 at most. In the replicated state; one executor.
 */
#ifndef OSKR_ENGINE_KV_ABSENT_H
#define OSKR_ENGINE_KV_ABSENT_H

#include "engine/kv/kv_heap.h"

enum { KV_ABSENT_SPANS_MAX = 128 }; /* of 256 keys each */

/* In the region; all zeroes when empty. */
struct kv_absent {
	uint64_t stamps;		     /* issued so far */
	uint32_t spans[KV_ABSENT_SPANS_MAX]; /* heap references, or 0 */
};

/* Returns the key's stamp, a new one if it had none; 0: no space. */
uint64_t kv_absent_add(struct kv_absent *table, struct kv_heap *heap, uint64_t hash);

/* The key's stamp, or 0. */
uint64_t kv_absent_find(const struct kv_absent *table, const struct kv_heap *heap, uint64_t hash);

/* Must be called whenever a key is created. */
void kv_absent_remove(const struct kv_absent *table, struct kv_heap *heap, uint64_t hash);

/* Allocates the table again, with its content. Must directly follow kv_heap_reset(). */
void kv_absent_relocate(struct kv_absent *table, struct kv_heap *heap);

#endif
