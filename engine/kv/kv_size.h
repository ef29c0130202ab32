/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How much memory of the key-value application so many records take, whatever
 * their order: what the start of a run holds against --app-memory. Pure; any core.
 *
 * Records of one size that are only added pack their spans: blocks of one order
 * fill them, and the tree's nodes take what is left or spans of their own. A node
 * that was split has half of its entries, so a tree of N records has at most
 * N / KV_NODE_SPLIT leaves, and above them a level of that part, and so on.
 */
#ifndef OSKR_ENGINE_KV_SIZE_H
#define OSKR_ENGINE_KV_SIZE_H

#include "engine/kv/kv_tree.h"

enum {
	KV_NODE_SPLIT = KV_NODE_ENTRIES / 2, /* entries of the smaller half */
	KV_SPANS_BROKEN = 4,		     /* not full: one for each kind of block, and one */
};

/* Bytes in which `count` records of one size find room. */
static inline uint64_t
kv_size_of(uint64_t count, uint32_t key_size, uint32_t value_size)
{
	struct kv_shape shape = kv_shape(key_size, value_size);
	uint64_t per_span = KV_SPAN_UNITS >> shape.order;
	uint64_t nodes_per_span = KV_SPAN_UNITS >> KV_NODE_ORDER;
	uint64_t nodes = 0;
	for (uint64_t level = count; level > 1;) {
		level = (level + KV_NODE_SPLIT - 1) / KV_NODE_SPLIT;
		nodes += level;
	}
	uint64_t spans = (count + per_span - 1) / per_span + count * shape.chunks +
			 (nodes + nodes_per_span - 1) / nodes_per_span + KV_SPANS_BROKEN;
	return spans * KV_SPAN_SIZE;
}

/* The most records, up to `count_max`, that kv_size_of() lets into `size` bytes. */
static inline uint64_t
kv_size_fits(uint64_t size, uint64_t count_max, uint32_t key_size, uint32_t value_size)
{
	uint64_t fits = 0;
	uint64_t beyond = count_max + 1;
	while (beyond - fits > 1) {
		uint64_t middle = fits + (beyond - fits) / 2;
		if (kv_size_of(middle, key_size, value_size) <= size)
			fits = middle;
		else
			beyond = middle;
	}
	return fits;
}

#endif
