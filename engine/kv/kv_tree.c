/* SPDX-License-Identifier: Apache-2.0 */
/* The ordered index. See kv_tree.h. The executor's core. */
#include "engine/kv/kv_tree.h"

#include "engine/base/check.h"
#include "engine/base/pulse.h"

static_assert(KV_NODE_ENTRIES_MIN >= 2, "no node but the root can become empty");

enum { STEP_FIRST = 32 };
static_assert(2 * STEP_FIRST - 1 == KV_NODE_ENTRIES, "a search stays inside the node");

struct kv_tree_header kv_tree_none;

/* A step of the way down: the entry taken, or in a leaf the place looked for. */
struct step {
	uint32_t node;
	uint32_t index;
};

struct path {
	struct step steps[KV_TREE_LEVELS_MAX]; /* by level, leaves first */
	uint32_t found;			       /* the record with the key, or 0 */
};

struct entry {
	uint64_t head;
	uint32_t record;
	uint32_t child;
};

static struct kv_node *
node_at(const struct kv_tree *tree, uint32_t ref)
{
	return kv_heap_at(tree->heap, ref);
}

static struct kv_node *
node_modify(struct kv_tree *tree, uint32_t ref)
{
	struct kv_node *node = node_at(tree, ref);
	state_modify(tree->heap->state, node, sizeof(*node));
	return node;
}

int
kv_key_compare(const struct kv_key *a, const struct kv_key *b)
{
	if (a->head != b->head)
		return a->head < b->head ? -1 : 1;
	uint32_t size = a->size < b->size ? a->size : b->size;
	int order = size > 0 ? memcmp(a->bytes, b->bytes, size) : 0;
	if (order != 0)
		return order;
	return a->size == b->size ? 0 : a->size < b->size ? -1 : 1;
}

static __attribute__((noinline)) int
long_compare(const struct kv_tree *tree, const struct kv_key *key, uint32_t record)
{
	struct kv_key other = kv_record_key(tree->heap, record);
	return kv_key_compare_split(tree->heap, key, &other);
}

/* How the key compares to an entry's: the record is looked at when the heads are equal. */
static inline int
entry_compare(const struct kv_tree *tree, const struct kv_key *key, const struct kv_node *node,
    uint32_t index)
{
	if (key->head != node->heads[index])
		return key->head < node->heads[index] ? -1 : 1;
	if (key->size > KV_KEY_FRONT)
		return long_compare(tree, key, node->records[index]);
	/* The front of a long key is all that a shorter one is compared with. */
	const struct kv_record *record = kv_record_at(tree->heap, node->records[index]);
	uint32_t size = key->size < record->key_size ? key->size : record->key_size;
	int order = size > sizeof(key->head) ? memcmp(key->bytes, record->key, size) : 0;
	return order != 0 ? order : (int)key->size - (int)record->key_size;
}

/* Fetches the records that the next three steps of a binary search may compare. */
static void
pivots_prefetch(const struct kv_tree *tree, const struct kv_node *node, uint32_t low, uint32_t high)
{
	uint32_t bounds[9] = {[0] = low, [8] = high + 1};
	for (uint32_t step = 4; step > 0; step /= 2) {
		for (uint32_t i = step; i < 8; i += 2 * step) {
			uint32_t middle = (bounds[i - step] + bounds[i + step] - 1) / 2;
			bounds[i] = middle + 1;
			if (middle < high)
				__builtin_prefetch(kv_record_at(tree->heap, node->records[middle]));
		}
	}
}

/* A step of a binary search, without branches: they would be mispredicted. */
static uint32_t
heads_step(const struct kv_node *node, uint64_t head, uint32_t below, uint32_t step)
{
	uint32_t last = below + step - 1;
	uint32_t inside = last < node->count;
	uint32_t smaller = node->heads[last] < head;
	return below + (step & (0u - (inside & smaller)));
}

/* Number of the node's heads below `head`. */
static uint32_t
heads_below(const struct kv_node *node, uint64_t head)
{
	uint32_t below = 0;
	for (uint32_t step = STEP_FIRST; step > 0; step /= 2)
		below = heads_step(node, head, below, step);
	return below;
}

/* Number of the node's entries that are not above the key. */
static uint32_t
node_rank(const struct kv_tree *tree, const struct kv_node *node, const struct kv_key *key)
{
	uint32_t low = heads_below(node, key->head);
	if (low == node->count || node->heads[low] != key->head)
		return low;
	/* Keys with a long common prefix are compared by their records. */
	uint32_t high = key->head == UINT64_MAX ? node->count : heads_below(node, key->head + 1);
	for (uint32_t step = 0; low < high; step++) {
		uint32_t middle = (low + high) / 2;
		if (step % 3 == 0 && high - low > 1)
			pivots_prefetch(tree, node, low, high);
		if (entry_compare(tree, key, node, middle) >= 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* In the leaf the step's index is the key's, or where it would be inserted. */
static void
descend(const struct kv_tree *tree, const struct kv_key *key, struct path *path)
{
	uint32_t ref = tree->header->root;
	path->found = 0;
	for (uint32_t level = tree->header->levels; level-- > 0;) {
		const struct kv_node *node = node_at(tree, ref);
		/* The lowest levels of a large tree are not in the cache. */
		if (level + 2 < tree->header->levels)
			undo_prefetch((const uint8_t *)node);
		uint32_t rank = node_rank(tree, node, key);
		uint32_t index = rank > 0 ? rank - 1 : 0;
		path->steps[level] = (struct step){.node = ref, .index = index};
		if (level > 0) {
			ref = node->children[index];
			continue;
		}
		if (rank > 0 && entry_compare(tree, key, node, index) == 0)
			path->found = node->records[index];
		else
			path->steps[0].index = rank;
	}
}

uint32_t
kv_tree_find(const struct kv_tree *tree, const struct kv_key *key)
{
	struct path path;
	descend(tree, key, &path);
	return path.found;
}

void
kv_tree_prefetch(
    const struct kv_tree *tree, const uint64_t *heads, uint32_t count, uint32_t *records)
{
	const struct kv_node *nodes[KV_GUESSES_MAX];
	uint32_t ranks[KV_GUESSES_MAX];
	check(count <= KV_GUESSES_MAX && tree->header->levels > 0);
	for (uint32_t i = 0; i < count; i++)
		records[i] = tree->header->root;
	for (uint32_t level = tree->header->levels; level-- > 0;) {
		for (uint32_t i = 0; i < count; i++) {
			nodes[i] = node_at(tree, records[i]);
			ranks[i] = 0;
		}
		for (uint32_t step = STEP_FIRST; step > 0; step /= 2) {
			for (uint32_t i = 0; i < count; i++)
				ranks[i] = heads_step(nodes[i], heads[i] + 1, ranks[i], step);
		}
		for (uint32_t i = 0; i < count; i++) {
			const uint32_t *refs = level > 0 ? nodes[i]->children : nodes[i]->records;
			records[i] = refs[ranks[i] - (ranks[i] > 0)];
		}
	}
	for (uint32_t i = 0; i < count; i++)
		__builtin_prefetch(kv_record_at(tree->heap, records[i]));
}

/* The least record of the leaf has changed: say so above it. */
static void
path_set_least(struct kv_tree *tree, const struct path *path, uint64_t head, uint32_t record)
{
	for (uint32_t level = 1; level < tree->header->levels; level++) {
		struct kv_node *node = node_modify(tree, path->steps[level].node);
		uint32_t index = path->steps[level].index;
		node->heads[index] = head;
		node->records[index] = record;
		if (index != 0)
			break;
	}
}

/* Moves entries of one node to another (or the same); both are marked for writing. */
static void
entries_move(struct kv_node *to, uint32_t to_index, const struct kv_node *from, uint32_t from_index,
    uint32_t count)
{
	memmove(&to->heads[to_index], &from->heads[from_index], count * sizeof(uint64_t));
	memmove(&to->records[to_index], &from->records[from_index], count * sizeof(uint32_t));
	memmove(&to->children[to_index], &from->children[from_index], count * sizeof(uint32_t));
}

static void
node_insert(struct kv_node *node, uint32_t index, const struct entry *entry)
{
	check(node->count < KV_NODE_ENTRIES && index <= node->count);
	entries_move(node, index + 1, node, index, node->count - index);
	node->heads[index] = entry->head;
	node->records[index] = entry->record;
	node->children[index] = entry->child;
	node->count++;
}

static void
node_remove(struct kv_node *node, uint32_t index)
{
	check(index < node->count);
	entries_move(node, index, node, index + 1, node->count - index - 1);
	node->count--;
}

/* The entry by which a parent names this node. */
static struct entry
entry_of(const struct kv_node *node, uint32_t ref)
{
	return (struct entry){.head = node->heads[0], .record = node->records[0], .child = ref};
}

static void
node_init(struct kv_tree *tree, uint32_t ref)
{
	memset(node_modify(tree, ref), 0, sizeof(struct kv_node));
}

/* Allocates the nodes that splits along the path will take: all, or none and false. */
static bool
nodes_reserve(struct kv_tree *tree, const struct path *path, uint32_t *nodes)
{
	uint32_t levels = tree->header->levels;
	uint32_t wanted = 0;
	while (wanted < levels && node_at(tree, path->steps[wanted].node)->count == KV_NODE_ENTRIES)
		wanted++;
	/* All full, or no node at all: a new root too. */
	wanted += wanted == levels ? 1 : 0;
	check(wanted <= KV_TREE_LEVELS_MAX);
	for (uint32_t i = 0; i < wanted; i++) {
		nodes[i] = kv_heap_alloc(tree->heap, KV_NODE_ORDER);
		if (nodes[i] != 0)
			continue;
		while (i-- > 0)
			kv_heap_free(tree->heap, nodes[i], KV_NODE_ORDER);
		return false;
	}
	return true;
}

/* Records below a node of that level. */
static uint64_t
node_records(const struct kv_tree *tree, uint32_t ref, uint32_t level)
{
	const struct kv_node *node = node_at(tree, ref);
	return level == 0 ? node->count : node->below;
}

/* The node's entries have changed: counts anew what is below it. */
static void
node_recount(struct kv_tree *tree, uint32_t ref, uint32_t level)
{
	if (!tree->counts || level == 0)
		return;
	struct kv_node *node = node_modify(tree, ref);
	node->below = 0;
	for (uint32_t i = 0; i < node->count; i++)
		node->below += node_records(tree, node->children[i], level - 1);
}

/* A record more, or less, is below all nodes of the path. */
static void
path_count(struct kv_tree *tree, const struct path *path, int32_t more)
{
	for (uint32_t level = 1; tree->counts && level < tree->header->levels; level++)
		node_modify(tree, path->steps[level].node)->below += (uint64_t)(int64_t)more;
}

/* Splits a full node and inserts the entry; returns the entry of the new right half. */
static struct entry
node_split(
    struct kv_tree *tree, const struct step *step, uint32_t right_ref, const struct entry *entry)
{
	struct kv_node *left = node_modify(tree, step->node);
	node_init(tree, right_ref);
	struct kv_node *right = node_at(tree, right_ref);
	uint32_t half = KV_NODE_ENTRIES / 2;
	right->count = KV_NODE_ENTRIES - half;
	entries_move(right, 0, left, half, right->count);
	left->count = half;
	right->next = left->next;
	left->next = right_ref;
	if (step->index <= half)
		node_insert(left, step->index, entry);
	else
		node_insert(right, step->index - half, entry);
	return entry_of(right, right_ref);
}

static bool
path_insert(struct kv_tree *tree, struct path *path, uint64_t head, uint32_t record)
{
	uint32_t nodes[KV_TREE_LEVELS_MAX];
	uint32_t nodes_used = 0;
	if (tree->header == &kv_tree_none || !nodes_reserve(tree, path, nodes))
		return false;
	struct kv_tree_header *header = tree->header;
	state_modify(tree->heap->state, header, sizeof(*header));
	header->count++;
	path_count(tree, path, 1);
	struct entry entry = {.head = head, .record = record};
	if (header->levels > 0 && path->steps[0].index == 0)
		path_set_least(tree, path, head, record);
	for (uint32_t level = 0; level < header->levels; level++) {
		struct step *step = &path->steps[level];
		step->index += level > 0 ? 1 : 0; /* right of the node that was split */
		if (node_at(tree, step->node)->count < KV_NODE_ENTRIES) {
			node_insert(node_modify(tree, step->node), step->index, &entry);
			return true;
		}
		entry = node_split(tree, step, nodes[nodes_used++], &entry);
		node_recount(tree, step->node, level);
		node_recount(tree, entry.child, level);
	}
	uint32_t root_ref = nodes[nodes_used];
	node_init(tree, root_ref);
	struct kv_node *root = node_at(tree, root_ref);
	if (header->levels > 0) {
		struct entry old = entry_of(node_at(tree, header->root), header->root);
		node_insert(root, 0, &old);
	}
	node_insert(root, root->count, &entry);
	node_recount(tree, root_ref, header->levels);
	header->root = root_ref;
	header->levels++;
	check(header->levels <= KV_TREE_LEVELS_MAX);
	return true;
}

bool
kv_tree_insert(struct kv_tree *tree, uint32_t record)
{
	struct kv_key key = kv_record_key(tree->heap, record);
	struct path path;
	descend(tree, &key, &path);
	check(path.found == 0);
	return path_insert(tree, &path, key.head, record);
}

/*
 * A node on the record's old path is full only if the removal merged it with a neighbour, which
 * freed a node for the split. But the key of a leaf's first record now leads to the end of the leaf
 * before. If that cannot be split, the record goes in front of its successor, where it was.
 */
void
kv_tree_restore(struct kv_tree *tree, uint32_t record)
{
	if (kv_tree_insert(tree, record))
		return;
	struct kv_key key = kv_record_key(tree->heap, record);
	struct kv_cursor cursor = kv_tree_seek(tree, &key);
	uint32_t successor = kv_tree_next(tree, &cursor);
	check(successor != 0);
	struct kv_key next = kv_record_key(tree->heap, successor);
	struct path path = {0};
	descend(tree, &next, &path);
	bool restored = path_insert(tree, &path, key.head, record);
	check(restored);
}

/*
 * Merges child `index` of the parent with the child to its right, or shares
 * their entries evenly where one node does not hold them all. They are of `level`.
 */
static void
siblings_level(struct kv_tree *tree, uint32_t parent_ref, uint32_t index, uint32_t level)
{
	struct kv_node *parent = node_modify(tree, parent_ref);
	uint32_t right_ref = parent->children[index + 1];
	struct kv_node *left = node_modify(tree, parent->children[index]);
	struct kv_node *right = node_modify(tree, right_ref);
	uint32_t sum = left->count + right->count;
	if (sum <= KV_NODE_ENTRIES) {
		entries_move(left, left->count, right, 0, right->count);
		left->count = sum;
		left->next = right->next;
		left->below += right->below;
		kv_heap_free(tree->heap, right_ref, KV_NODE_ORDER);
		node_remove(parent, index + 1);
		return;
	}
	uint32_t half = sum / 2;
	if (left->count < half) {
		uint32_t moved = half - left->count;
		entries_move(left, left->count, right, 0, moved);
		entries_move(right, 0, right, moved, right->count - moved);
	} else {
		uint32_t moved = left->count - half;
		entries_move(right, moved, right, 0, right->count);
		entries_move(right, 0, left, half, moved);
	}
	left->count = half;
	right->count = sum - half;
	parent->heads[index + 1] = right->heads[0];
	parent->records[index + 1] = right->records[0];
	node_recount(tree, parent->children[index], level);
	node_recount(tree, right_ref, level);
}

/* Takes roots with a single child, and an empty root leaf, away. */
static void
root_shrink(struct kv_tree *tree)
{
	struct kv_tree_header *header = tree->header;
	while (header->levels > 0) {
		uint32_t ref = header->root;
		const struct kv_node *root = node_at(tree, ref);
		if (root->count > (header->levels > 1 ? 1u : 0u))
			break;
		header->root = header->levels > 1 ? root->children[0] : 0;
		header->levels--;
		kv_heap_free(tree->heap, ref, KV_NODE_ORDER);
	}
}

/* The path's leaf has lost `count` records, at the path's place or behind it. */
static inline void
path_shrunk(struct kv_tree *tree, const struct path *path, uint32_t count)
{
	struct kv_tree_header *header = tree->header;
	const struct kv_node *leaf = node_at(tree, path->steps[0].node);
	state_modify(tree->heap->state, header, sizeof(*header));
	header->count -= count;
	path_count(tree, path, -(int32_t)count);
	if (path->steps[0].index == 0 && leaf->count > 0)
		path_set_least(tree, path, leaf->heads[0], leaf->records[0]);
	for (uint32_t level = 0; level + 1 < header->levels; level++) {
		if (node_at(tree, path->steps[level].node)->count >= KV_NODE_ENTRIES_MIN)
			break;
		const struct step *parent = &path->steps[level + 1];
		siblings_level(
		    tree, parent->node, parent->index > 0 ? parent->index - 1 : 0, level);
	}
	root_shrink(tree);
}

void
kv_tree_remove(struct kv_tree *tree, const struct kv_key *key)
{
	struct path path;
	descend(tree, key, &path);
	check(path.found != 0);
	node_remove(node_modify(tree, path.steps[0].node), path.steps[0].index);
	path_shrunk(tree, &path, 1);
}

/* Sweeps the leaf of the first record, and moves the sweep on. */
static void
leaf_sweep(struct kv_tree *tree, struct kv_sweep *sweep)
{
	struct kv_key key = kv_record_key(tree->heap, sweep->first);
	struct path path;
	descend(tree, &key, &path);
	check(path.found != 0);
	struct kv_node *leaf = node_at(tree, path.steps[0].node);
	uint32_t from = path.steps[0].index;
	uint32_t end = sweep->count < leaf->count - from ? from + sweep->count : leaf->count;
	uint32_t to = from;
	for (uint32_t i = from; i < end; i++)
		__builtin_prefetch(kv_record_at(tree->heap, leaf->records[i]));
	/* Only the root may become empty: another leaf's last record waits for the merge. */
	for (; from < end && (to > 0 || from + 1 < leaf->count || from == 0); from++) {
		sweep->count--;
		if (sweep->goes == NULL || sweep->goes(sweep->context, leaf->records[from])) {
			kv_record_free(tree->heap, leaf->records[from]);
		} else if (to++ != from) {
			node_modify(tree, path.steps[0].node)->heads[to - 1] = leaf->heads[from];
			leaf->records[to - 1] = leaf->records[from];
		}
	}
	sweep->first = kv_tree_next(tree, &(struct kv_cursor){path.steps[0].node, from});
	if (to == from)
		return;
	entries_move(node_modify(tree, path.steps[0].node), to, leaf, from, leaf->count - from);
	leaf->count -= from - to;
	path_shrunk(tree, &path, from - to);
}

void
kv_tree_sweep(struct kv_tree *tree, const struct kv_sweep *sweep)
{
	for (struct kv_sweep rest = *sweep; rest.count > 0;)
		leaf_sweep(tree, &rest);
}

/* Another record for the place that the path leads to. */
static void
path_set_record(
    struct kv_tree *tree, const struct path *path, const struct kv_key *key, uint32_t record)
{
	uint32_t index = path->steps[0].index;
	check(path->found != 0);
	node_modify(tree, path->steps[0].node)->records[index] = record;
	if (index == 0)
		path_set_least(tree, path, key->head, record);
}

void
kv_tree_replace(struct kv_tree *tree, const struct kv_key *key, uint32_t record)
{
	struct path path;
	descend(tree, key, &path);
	path_set_record(tree, &path, key, record);
}

void
kv_tree_put(struct kv_tree *tree, struct kv_cursor cursor, uint32_t record)
{
	uint64_t head = __builtin_bswap64(node_at(tree, cursor.node)->heads[cursor.index]);
	struct kv_key key = kv_key((const uint8_t *)&head, sizeof(head));
	if (cursor.index == 0)
		kv_tree_replace(tree, &key, record);
	else
		node_modify(tree, cursor.node)->records[cursor.index] = record;
}

/* The node's level on the way to its first record; the tree's `levels` if it is not on it. */
static uint32_t
node_find(const struct kv_tree *tree, uint32_t ref, struct path *path)
{
	struct kv_key key = kv_record_key(tree->heap, node_at(tree, ref)->records[0]);
	uint32_t level = 0;
	descend(tree, &key, path);
	while (level < tree->header->levels && path->steps[level].node != ref)
		level++;
	return level;
}

bool
kv_tree_has_node(const struct kv_tree *tree, uint32_t ref)
{
	struct path path = {0};
	return node_find(tree, ref, &path) < tree->header->levels;
}

/* The leaf to the left of the path's; 0: there is none. */
static uint32_t
leaf_before(const struct kv_tree *tree, const struct path *path)
{
	uint32_t level = 1;
	while (level < tree->header->levels && path->steps[level].index == 0)
		level++;
	if (level == tree->header->levels)
		return 0;
	uint32_t ref =
	    node_at(tree, path->steps[level].node)->children[path->steps[level].index - 1];
	while (--level > 0)
		ref = node_at(tree, ref)->children[node_at(tree, ref)->count - 1];
	return ref;
}

void
kv_tree_node_replace(struct kv_tree *tree, uint32_t ref, uint32_t to)
{
	struct path path = {0};
	uint32_t level = node_find(tree, ref, &path);
	check(level < tree->header->levels);
	if (level + 1 == tree->header->levels) {
		state_modify(tree->heap->state, tree->header, sizeof(*tree->header));
		tree->header->root = to;
		return;
	}
	node_modify(tree, path.steps[level + 1].node)->children[path.steps[level + 1].index] = to;
	uint32_t before = level == 0 ? leaf_before(tree, &path) : 0;
	if (before != 0)
		node_modify(tree, before)->next = to;
}

struct kv_cursor
kv_tree_seek(const struct kv_tree *tree, const struct kv_key *key)
{
	struct path path;
	if (tree->header->levels == 0)
		return (struct kv_cursor){0};
	descend(tree, key, &path);
	return (struct kv_cursor){.node = path.steps[0].node, .index = path.steps[0].index};
}

uint32_t
kv_tree_floor(const struct kv_tree *tree, const struct kv_key *key)
{
	uint32_t ref = tree->header->root;
	for (uint32_t level = tree->header->levels; level-- > 0;) {
		const struct kv_node *node = node_at(tree, ref);
		uint32_t rank = node_rank(tree, node, key);
		if (rank == 0)
			break;
		if (level == 0)
			return node->records[rank - 1];
		ref = node->children[rank - 1];
	}
	return 0;
}

struct kv_cursor
kv_tree_draw(const struct kv_tree *tree, uint64_t number)
{
	uint32_t ref = tree->header->root;
	for (uint32_t level = tree->header->levels; level-- > 0; number >>= 6) {
		const struct kv_node *node = node_at(tree, ref);
		uint32_t index = (uint32_t)(number % node->count);
		if (level == 0)
			return (struct kv_cursor){.node = ref, .index = index};
		ref = node->children[index];
	}
	return (struct kv_cursor){0};
}

__attribute__((noinline)) static uint32_t
leaf_enter(const struct kv_tree *tree, struct kv_cursor *cursor)
{
	pulse_add(4);
	return kv_tree_next(tree, cursor);
}

uint32_t
kv_tree_next(const struct kv_tree *tree, struct kv_cursor *cursor)
{
	if (cursor->node != 0) {
		const struct kv_node *node = node_at(tree, cursor->node);
		if (cursor->index < node->count)
			return node->records[cursor->index++];
		*cursor = (struct kv_cursor){.node = node->next};
		if (cursor->node != 0)
			return leaf_enter(tree, cursor);
	}
	return 0;
}

uint64_t
kv_tree_rank(const struct kv_tree *tree, const struct kv_key *key)
{
	struct path path;
	check(tree->counts);
	if (tree->header->levels == 0)
		return 0;
	descend(tree, key, &path);
	uint64_t rank = path.steps[0].index;
	for (uint32_t level = 1; level < tree->header->levels; level++) {
		const struct kv_node *node = node_at(tree, path.steps[level].node);
		for (uint32_t i = 0; i < path.steps[level].index; i++)
			rank += node_records(tree, node->children[i], level - 1);
	}
	return rank;
}

struct kv_cursor
kv_tree_at(const struct kv_tree *tree, uint64_t rank)
{
	uint32_t ref = tree->header->root;
	check(tree->counts && rank <= tree->header->count);
	if (rank == tree->header->count)
		return (struct kv_cursor){0};
	for (uint32_t level = tree->header->levels; --level > 0;) {
		const struct kv_node *node = node_at(tree, ref);
		uint32_t index = 0;
		uint64_t records;
		while (rank >= (records = node_records(tree, node->children[index], level - 1))) {
			rank -= records;
			index++;
		}
		ref = node->children[index];
	}
	return (struct kv_cursor){.node = ref, .index = (uint32_t)rank};
}
