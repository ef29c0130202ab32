/* SPDX-License-Identifier: Apache-2.0 */
/*
 * New records on their way into the store, linked by their sides, in order. While they
 * are, nobody looks at what a side means. Owned by one executor.
 */
#ifndef OSKR_ENGINE_STORE_CHAIN_H
#define OSKR_ENGINE_STORE_CHAIN_H

#include "engine/store/store_call.h"

struct store_chain {
	uint32_t first;
	uint32_t last;
};

static inline void
chain_link(struct kv_store *store, uint32_t record, uint32_t next)
{
	struct kv_record *r = kv_record_at(&store->heap, record);
	state_modify(store->state, r, sizeof(*r));
	r->side = next;
}

static inline void
chain_add(struct kv_store *store, struct store_chain *chain, uint32_t record)
{
	chain_link(store, record, 0);
	if (chain->last != 0)
		chain_link(store, chain->last, record);
	else
		chain->first = record;
	chain->last = record;
}

/* Takes the first record out; 0: there is none. */
static inline uint32_t
chain_take(struct kv_store *store, struct store_chain *chain)
{
	uint32_t record = chain->first;
	if (record == 0)
		return 0;
	chain->first = kv_record_at(&store->heap, record)->side;
	chain->last = chain->first == 0 ? 0 : chain->last;
	chain_link(store, record, 0);
	return record;
}

static inline void
chain_free(struct kv_store *store, struct store_chain *chain)
{
	uint32_t record;
	while ((record = chain_take(store, chain)) != 0)
		kv_record_free(&store->heap, record);
}

#endif
