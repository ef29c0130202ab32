/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where a store's memory continues once its limit has been raised. The heap is the last part of the
 * first layout, and what follows it is divided into groups of 256 spans. Most groups belong to the
 * heap, and their first span is the span table of the other 255. Wherever the heap reaches a size
 * that calls for twice the chains, some groups hold a tier of the index instead: the first buckets
 * of the new chains, then their spares.
 *
 * The layout depends only on the first size, so nothing moves and any sequence of raises ends in
 * the same one. In the replicated state; one executor.
 */
#ifndef OSKR_ENGINE_KV_GROWTH_H
#define OSKR_ENGINE_KV_GROWTH_H

#include <stdint.h>

enum {
	KV_GROUP_SPANS = 256,
	KV_TIERS_MAX = 21, /* doublings from 64 KiB to 64 GiB, and the first layout */
};

#define KV_GROWN_SIZE_MAX (1ull << 36) /* bytes: references and bucket numbers are 32 bits */

/* In the region; all zeroes until the limit is raised. Counts are beyond the first layout's. */
struct kv_growth_header {
	uint32_t spans;	     /* that can hold blocks */
	uint32_t reach;	     /* spans up to the last of those, tables included */
	uint32_t chains;     /* in use */
	uint32_t chains_due; /* in use once all have been split */
};

struct kv_growth {
	struct kv_growth_header *header;
	uint32_t spans_first; /* of the first layout */
	uint32_t chains_first;
	uint32_t units_bucket; /* the number that a bucket at the heap's first byte would have */
	uint32_t tiers_count;
	/* Of each tier, 0 being the first layout: chain c begins at bucket origins[tier] + c. */
	uint32_t origins[KV_TIERS_MAX];
};

/* Sets the tiers. All other fields are set. */
void kv_growth_lay_out(struct kv_growth *growth);

/* The number of chains that a tier above 0 adds, which is also its first chain. */
static inline uint32_t
kv_growth_chains(const struct kv_growth *growth, uint32_t tier)
{
	return growth->chains_first << (tier - 1);
}

/* The first span from `index` on that can hold blocks, whatever the limit is. */
uint32_t kv_growth_span_from(const struct kv_growth *growth, uint32_t index);

/* The header's `reach` for so many added spans. */
uint32_t kv_growth_reach(const struct kv_growth *growth, uint32_t spans);

/* The bucket of a spare beyond the first layout's, counted from 0. 0: there are not so many. */
uint32_t kv_growth_spare(const struct kv_growth *growth, uint64_t spare);

#endif
