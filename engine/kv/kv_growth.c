/* SPDX-License-Identifier: Apache-2.0 */
/* See kv_growth.h. The executor's core. */
#include "engine/kv/kv_growth.h"

#include "engine/base/check.h"
#include "engine/kv/kv_index.h"

enum {
	SPAN_BUCKETS = KV_SPAN_SIZE / sizeof(struct kv_bucket),
	GROUP_BUCKETS = KV_GROUP_SPANS * SPAN_BUCKETS,
	SPAN_CHAINS = KV_SPAN_SIZE / KV_HEAP_SIZE_PER_BUCKET,
};
static_assert(KV_GROUP_SPANS * sizeof(struct kv_span) == KV_SPAN_SIZE, "a table is a span");

/* In the same proportion as kv_index_buckets(). */
static uint32_t
tier_spares(const struct kv_growth *growth, uint32_t tier)
{
	return kv_growth_chains(growth, tier) + kv_growth_chains(growth, tier) / 4;
}

static uint32_t
tier_groups(const struct kv_growth *growth, uint32_t tier)
{
	uint32_t buckets = kv_growth_chains(growth, tier) + tier_spares(growth, tier);
	return (buckets + GROUP_BUCKETS - 1) / GROUP_BUCKETS;
}

/* The tier's first group, counted from the end of the first layout. */
static uint32_t
tier_group(const struct kv_growth *growth, uint32_t tier)
{
	uint32_t bucket = growth->origins[tier] + kv_growth_chains(growth, tier);
	return ((bucket - growth->units_bucket) / SPAN_BUCKETS - growth->spans_first) /
	       KV_GROUP_SPANS;
}

void
kv_growth_lay_out(struct kv_growth *growth)
{
	uint32_t groups = 0; /* of earlier tiers */
	uint32_t tier = 1;
	for (; kv_growth_chains(growth, tier) < kv_index_chains(KV_GROWN_SIZE_MAX); tier++) {
		check(tier < KV_TIERS_MAX);
		uint32_t chains = kv_growth_chains(growth, tier);
		uint32_t group =
		    (chains / SPAN_CHAINS - growth->spans_first) / (KV_GROUP_SPANS - 1);
		uint32_t span = growth->spans_first + (group + groups) * KV_GROUP_SPANS;
		growth->origins[tier] = growth->units_bucket + span * SPAN_BUCKETS - chains;
		groups += tier_groups(growth, tier);
	}
	growth->tiers_count = tier;
}

uint32_t
kv_growth_span_from(const struct kv_growth *growth, uint32_t index)
{
	if (index < growth->spans_first || (index - growth->spans_first) % KV_GROUP_SPANS != 0)
		return index;
	uint32_t group = (index - growth->spans_first) / KV_GROUP_SPANS;
	for (uint32_t tier = 1; tier < growth->tiers_count; tier++)
		group += group == tier_group(growth, tier) ? tier_groups(growth, tier) : 0;
	return growth->spans_first + group * KV_GROUP_SPANS + 1;
}

uint32_t
kv_growth_reach(const struct kv_growth *growth, uint32_t spans)
{
	if (spans == 0)
		return 0;
	uint32_t group = (spans - 1) / (KV_GROUP_SPANS - 1);
	for (uint32_t tier = 1; tier < growth->tiers_count && tier_group(growth, tier) <= group;
	     tier++)
		group += tier_groups(growth, tier);
	return group * KV_GROUP_SPANS + (spans - 1) % (KV_GROUP_SPANS - 1) + 2;
}

uint32_t
kv_growth_spare(const struct kv_growth *growth, uint64_t spare)
{
	uint32_t chains = growth->chains_first + growth->header->chains_due;
	for (uint32_t tier = 1; kv_growth_chains(growth, tier) < chains; tier++) {
		if (spare < tier_spares(growth, tier))
			return growth->origins[tier] + 2 * kv_growth_chains(growth, tier) +
			       (uint32_t)spare;
		spare -= tier_spares(growth, tier);
	}
	return 0;
}
