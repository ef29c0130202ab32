/* SPDX-License-Identifier: Apache-2.0 */
/* What always holds of the store's memory. See kv_store.h. For tests. */
#include "engine/base/check.h"
#include "engine/kv/kv_store.h"

static uint64_t
record_units(const struct kv_record *record)
{
	struct kv_shape shape = kv_shape(record->key_size, record->value_size);
	return (1ull << shape.order) + (uint64_t)shape.chunks * KV_SPAN_UNITS;
}

/* Units of a tree of elements; those of collections that are there count for them. */
static uint64_t
elements_check(const struct kv_store *store, const struct kv_tree *tree)
{
	uint64_t units = kv_tree_check(tree) << KV_NODE_ORDER;
	struct kv_key least = kv_key(NULL, 0);
	struct kv_cursor cursor = kv_tree_seek(tree, &least);
	uint32_t ref;
	while ((ref = kv_tree_next(tree, &cursor)) != 0) {
		check(kv_record_at(&store->heap, ref)->side == 0);
		units += record_units(kv_record_at(&store->heap, ref));
	}
	return units;
}

static uint32_t
elements_count(const struct kv_tree *tree, uint32_t side)
{
	uint32_t number = __builtin_bswap32(side);
	struct kv_key key = kv_key((const uint8_t *)&number, sizeof(number));
	struct kv_cursor cursor = kv_tree_seek(tree, &key);
	uint32_t count = 0;
	uint32_t ref;
	while ((ref = kv_tree_next(tree, &cursor)) != 0 &&
	       memcmp(kv_record_at(tree->heap, ref)->key, &number, 4) == 0)
		count++;
	return count;
}

/* A collection has as many elements as it says, and one at least. */
static uint32_t
collection_check(const struct kv_store *store, uint32_t side)
{
	uint32_t count = kv_side_at(&store->heap, side)->count;
	uint32_t type = kv_side_at(&store->heap, side)->type;
	check((count > 0) == (type != KV_STRING));
	check(elements_count(&store->elements, side) == count);
	check(elements_count(&store->scores, side) == (type == KV_ZSET ? count : 0));
	return count;
}

void
kv_store_check(const struct kv_store *store)
{
	uint64_t nodes = kv_tree_check(&store->keys) + kv_tree_check(&store->deadlines);
	uint64_t units = (nodes << KV_NODE_ORDER) + elements_check(store, &store->elements) +
			 elements_check(store, &store->scores);
	for (uint32_t side = store->header->garbage; side != 0;
	     side = kv_side_at(&store->heap, side)->owner)
		units++;
	for (uint32_t i = 0; i < KV_ABSENT_SPANS_MAX; i++)
		units += store->header->absent.spans[i] != 0 ? KV_SPAN_UNITS : 0;
	units += (uint64_t)store->header->kept.spans_touched * KV_SPAN_UNITS;
	uint64_t deadlines = 0;
	uint64_t elements = 0;
	struct kv_key least = kv_key(NULL, 0);
	struct kv_cursor cursor = kv_tree_seek(&store->keys, &least);
	uint32_t ref;
	while ((ref = kv_tree_next(&store->keys, &cursor)) != 0) {
		const struct kv_record *record = kv_record_at(&store->heap, ref);
		struct kv_key key = kv_record_key(&store->heap, ref);
		uint64_t hash = kv_index_hash(&store->index, &key);
		check(kv_index_find(&store->index, &store->keys, &key, hash) == ref);
		units += record_units(record);
		if (record->side == 0)
			continue;
		check(kv_side_at(&store->heap, record->side)->owner == ref);
		deadlines += kv_side_deadline(&store->heap, record->side) != 0 ? 1 : 0;
		elements += collection_check(store, record->side);
		units++;
	}
	check(deadlines == store->header->deadlines.count);
	check(elements == store->header->elements.count || store->header->garbage != 0);
	check(units == store->heap.header->units_used);
}
