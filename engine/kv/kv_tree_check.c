/* SPDX-License-Identifier: Apache-2.0 */
/* What always holds of the ordered index. See kv_tree.h. For tests. */
#include "engine/base/check.h"
#include "engine/kv/kv_tree.h"

static const struct kv_node *
node_at(const struct kv_tree *tree, uint32_t ref)
{
	return kv_heap_at(tree->heap, ref);
}

struct counts {
	uint64_t records;
	uint64_t nodes;
};

/* Checks the node and what is below it, and counts. */
static void
check_node(const struct kv_tree *tree, uint32_t ref, uint32_t level, struct counts *counts)
{
	const struct kv_node *node = node_at(tree, ref);
	counts->nodes++;
	struct kv_key before = {0};
	uint64_t records_before = counts->records;
	counts->records += level == 0 ? node->count : 0;
	check(node->count <= KV_NODE_ENTRIES);
	check(ref == tree->header->root || node->count >= KV_NODE_ENTRIES_MIN);
	for (uint32_t i = 0; i < node->count; i++) {
		struct kv_key key = kv_record_key(tree->heap, node->records[i]);
		check(key.head == node->heads[i]);
		if (i > 0)
			check(kv_key_compare_split(tree->heap, &key, &before) > 0);
		before = key;
		if (level == 0)
			continue;
		check(node_at(tree, node->children[i])->records[0] == node->records[i]);
		check_node(tree, node->children[i], level - 1, counts);
	}
	check(node->below == (tree->counts && level > 0 ? counts->records - records_before : 0));
}

uint64_t
kv_tree_check(const struct kv_tree *tree)
{
	const struct kv_tree_header *header = tree->header;
	struct counts counts = {0};
	check((header->levels == 0) == (header->root == 0));
	if (header->levels > 0)
		check_node(tree, header->root, header->levels - 1, &counts);
	check(counts.records == header->count);
	uint64_t chained = 0;
	struct kv_key key = kv_key(NULL, 0);
	struct kv_cursor cursor = kv_tree_seek(tree, &key);
	while (kv_tree_next(tree, &cursor) != 0)
		chained++;
	check(chained == counts.records);
	return counts.nodes;
}
