/* SPDX-License-Identifier: Apache-2.0 */
/* Raising the store's limit. See kv_store.h and kv_growth.h. The executor's core. */
#include "engine/base/check.h"
#include "engine/kv/kv_store.h"

enum {
	MIB_SPANS = (1 << 20) / KV_SPAN_SIZE,
	INDEXED_SIZE_MIN = 256 << 20, /* up to this limit the index does not wait for the data */
};

/*
 * Even a few keys make all of an index resident. If it followed the limit alone, one operation
 * could exhaust the memory of all replicas, and again at each start.
 */
void
kv_store_index_fit(struct kv_store *store)
{
	const struct kv_growth *growth = &store->growth;
	struct kv_growth_header *header = growth->header;
	uint64_t size = 2 * store->heap.header->units_used * KV_UNIT_SIZE;
	uint64_t chains = (uint64_t)growth->chains_first + header->chains_due;
	size = size > INDEXED_SIZE_MIN ? size : INDEXED_SIZE_MIN;
	size = size < kv_store_size(store) ? size : kv_store_size(store);
	if (size <= chains * KV_HEAP_SIZE_PER_BUCKET)
		return;
	state_modify(store->state, header, sizeof(*header));
	header->chains_due = (uint32_t)kv_index_chains(size) - growth->chains_first;
}

bool
kv_store_grow(struct kv_store *store, uint64_t size)
{
	const struct kv_growth *growth = &store->growth;
	struct kv_growth_header *header = growth->header;
	if (!store->state->grows || size > KV_GROWN_SIZE_MAX || size % KV_SPAN_SIZE != 0)
		return false;
	if (size <= kv_store_size(store))
		return true;
	state_modify(store->state, header, sizeof(*header));
	header->spans = (uint32_t)(size / KV_SPAN_SIZE) - growth->spans_first;
	header->reach = kv_growth_reach(growth, header->spans);
	kv_store_index_fit(store);
	check(kv_store_is_addressable(store));
	return true;
}

uint64_t
kv_store_size_max(const struct kv_store *store, uint64_t memory_size)
{
	const struct kv_growth *growth = &store->growth;
	const struct state *state = store->state;
	uint64_t before = (uint64_t)(store->heap.units - state->base);
	uint64_t most = memory_size < state->size_max ? memory_size : state->size_max;
	uint64_t room = most > before ? (most - before) / KV_SPAN_SIZE : 0;
	uint64_t fits = growth->spans_first / MIB_SPANS;
	uint64_t beyond = (KV_GROWN_SIZE_MAX >> 20) + 1;
	while (fits + 1 < beyond) {
		uint64_t middle = (fits + beyond) / 2;
		uint32_t added = (uint32_t)(middle * MIB_SPANS) - growth->spans_first;
		if (growth->spans_first + kv_growth_reach(growth, added) <= room)
			fits = middle;
		else
			beyond = middle;
	}
	return fits << 20;
}
