/* SPDX-License-Identifier: Apache-2.0 */
/* See kv_compact.h. The executor's core. */
#include "engine/base/check.h"
#include "engine/kv/kv_store.h"

enum {
	PASSES = 5,
	SPANS_PER_COST = 64,		  /* that are only looked at */
	SPANS_WANTED = KV_CHUNKS_MAX + 1, /* a step ends when it has freed the largest value's */
};

/* By passes left: the most used units of a span that is emptied. */
static const uint8_t used_max[PASSES + 1] = {0, 60, 60, 48, 32, 16};

enum block_kind { BLOCK_KEY, BLOCK_ELEMENT, BLOCK_TAIL, BLOCK_NODE, BLOCK_SIDE };

struct block {
	enum block_kind kind;
	uint32_t ref;
	uint32_t order;
	uint32_t db;	     /* of a key or a side */
	struct kv_tree tree; /* of an element or a node */
};

static uint32_t units_free(const struct kv_store *store);
static uint32_t units_slack(const struct kv_store *store);
static uint32_t span_empty(struct kv_store *store, uint32_t index);

bool
kv_compact_is_due(const struct kv_store *store)
{
	const struct kv_compaction *compaction = &store->header->compaction;
	uint64_t least = compaction->passes_left > 0 ? 0 : compaction->free_least;
	return units_free(store) >= least + units_slack(store);
}

void
kv_compact_observe(struct kv_store *store)
{
	struct kv_compaction *compaction = &store->header->compaction;
	if (units_free(store) >= compaction->free_least)
		return;
	state_modify(store->state, compaction, sizeof(*compaction));
	compaction->free_least = units_free(store);
}

uint32_t
kv_compact_step(struct kv_store *store)
{
	struct kv_compaction *compaction = &store->header->compaction;
	const struct kv_heap *heap = &store->heap;
	struct kv_compaction next = *compaction;
	uint32_t selected = store->db;
	uint32_t before = units_free(store);
	uint32_t cost = 0;
	uint32_t freed = 0;
	check(kv_compact_is_due(store));
	if (before >= (uint64_t)next.free_least + units_slack(store))
		next = (struct kv_compaction){.free_least = before, .passes_left = PASSES};
	while (next.passes_left > 0 && cost < KV_COMPACT_COST_MAX && freed < SPANS_WANTED) {
		next.span = kv_heap_span_from(heap, next.span);
		if (next.span >= heap->header->spans_touched) {
			next.span = 0;
			next.passes_left--;
			continue;
		}
		uint32_t index = next.span++;
		const struct kv_span *span = kv_span_at(heap, index);
		cost += index % SPANS_PER_COST == 0;
		if (span->used == 0 || span->kept ||
		    __builtin_popcountll(span->used) > used_max[next.passes_left])
			continue;
		cost += span_empty(store, index);
		freed += span->used == 0;
	}
	/* Nodes that were merged meanwhile must not make the passes begin again. */
	if (units_free(store) > before)
		next.free_least += units_free(store) - before;
	state_modify(store->state, compaction, sizeof(*compaction));
	*compaction = next;
	kv_store_select(store, selected);
	return cost;
}

static uint32_t
units_free(const struct kv_store *store)
{
	return (uint32_t)((uint64_t)kv_heap_spans(&store->heap) * KV_SPAN_UNITS -
			  store->heap.header->units_used);
}

static uint32_t
units_slack(const struct kv_store *store)
{
	return KV_SPAN_UNITS * (1 + kv_heap_spans(&store->heap) / KV_COMPACT_SHARE);
}

/* ---- what a block is --------------------------------------------------- */

/* Whether the key of a record at this reference, which may be any number, can be read safely. */
static bool
key_is_readable(const struct kv_heap *heap, uint32_t ref)
{
	if (!kv_record_is_plausible(heap, ref))
		return false;
	if (kv_record_at(heap, ref)->key_size != KV_KEY_LONG)
		return true;
	uint32_t tail = kv_record_tail(kv_record_at(heap, ref));
	return kv_record_is_plausible(heap, tail) &&
	       kv_record_at(heap, tail)->value_size <= KV_RECORD_KEY_SIZE_MAX - KV_KEY_FRONT;
}

static bool
record_identify(const struct kv_store *store, uint32_t ref, struct block *block)
{
	if (!key_is_readable(&store->heap, ref))
		return false;
	const struct kv_record *record = kv_record_at(&store->heap, ref);
	struct kv_key key = kv_record_key(&store->heap, ref);
	uint64_t hash = kv_index_hash(&store->index, &key);
	uint32_t count = store->header->databases.table != 0 ? KV_DATABASES : 1;
	*block = (struct block){.kind = BLOCK_KEY,
	    .ref = ref,
	    .order = kv_shape(record->key_size, record->value_size).order};
	for (; block->db < count; block->db++) {
		struct kv_database_view view = kv_database_view(store, block->db);
		uint64_t colour = block->db ^ *view.recolour;
		if (kv_index_find(&store->index, &view.keys, &key, hash ^ colour << KV_TAG_SHIFT) ==
		    ref)
			return true;
	}
	block->kind = BLOCK_ELEMENT;
	block->tree = kv_tree_find(&store->elements, &key) == ref ? store->elements : store->scores;
	return block->tree.header == store->elements.header ||
	       kv_tree_find(&store->scores, &key) == ref;
}

static bool
side_identify(const struct kv_store *store, uint32_t ref, struct block *block)
{
	const struct kv_side *side = kv_side_at(&store->heap, ref);
	uint32_t self = __builtin_bswap32(ref);
	if (memcmp(side->self4, &self, sizeof(self)) != 0 ||
	    !record_identify(store, side->owner, block) || block->kind != BLOCK_KEY ||
	    kv_record_at(&store->heap, side->owner)->side != ref)
		return false;
	*block = (struct block){.kind = BLOCK_SIDE, .ref = ref, .db = block->db};
	return true;
}

static bool
tail_identify(const struct kv_store *store, uint32_t ref, struct block *block)
{
	const struct kv_record *tail = kv_record_at(&store->heap, ref);
	if (tail->key_size != 0 || !record_identify(store, tail->side, block) ||
	    kv_record_tail(kv_record_at(&store->heap, tail->side)) != ref)
		return false;
	*block = (struct block){
	    .kind = BLOCK_TAIL, .ref = ref, .order = kv_shape(0, tail->value_size).order};
	return true;
}

/* A node is on the way to its least record. */
static bool
node_identify(const struct kv_store *store, uint32_t ref, struct block *block)
{
	const struct kv_node *node = kv_heap_at(&store->heap, ref);
	if (!kv_heap_may_have(&store->heap, ref, KV_NODE_ORDER) || node->count == 0 ||
	    node->count > KV_NODE_ENTRIES || !key_is_readable(&store->heap, node->records[0]))
		return false;
	*block = (struct block){.kind = BLOCK_NODE, .ref = ref, .order = KV_NODE_ORDER};
	for (uint32_t db = 0; db < KV_DATABASES; db++) {
		struct kv_database_view view = kv_database_view(store, db);
		const struct kv_tree *trees[] = {
		    &view.keys, &view.deadlines, &store->elements, &store->scores};
		for (uint32_t i = 0; i < (db == 0 ? 4 : 2); i++) {
			block->tree = *trees[i];
			if (kv_tree_has_node(&block->tree, ref))
				return true;
		}
	}
	return false;
}

/* Lists the span's blocks. Returns how many there are, or 0: one of them cannot move. */
static uint32_t
span_identify(const struct kv_store *store, uint32_t index, struct block *blocks)
{
	uint64_t used = kv_span_at(&store->heap, index)->used;
	uint64_t elements = 0;
	uint32_t count = 0;
	for (uint32_t unit = 0; unit < KV_SPAN_UNITS;) {
		uint32_t ref = index * KV_SPAN_UNITS + unit + 1;
		struct block *block = &blocks[count];
		if ((used >> unit & 1) == 0) {
			unit++;
			continue;
		}
		if (side_identify(store, ref, block))
			elements += kv_side_at(&store->heap, ref)->count;
		else if (!tail_identify(store, ref, block) && !node_identify(store, ref, block) &&
			 !record_identify(store, ref, block))
			return 0;
		unit += 1u << block->order;
		count++;
	}
	return elements <= KV_COMPACT_ELEMENTS_MAX ? count : 0;
}

/* ---- moving it --------------------------------------------------------- */

/* The block has been copied to `to`: whatever refers to it follows. No tree changes its shape. */
static void
references_move(struct kv_store *store, struct block *block, uint32_t to)
{
	struct kv_heap *heap = &store->heap;
	if (block->kind == BLOCK_NODE) {
		kv_tree_node_replace(&block->tree, block->ref, to);
		return;
	}
	if (block->kind == BLOCK_TAIL) {
		uint8_t *tail =
		    kv_record_at(heap, kv_record_at(heap, to)->side)->key + KV_KEY_FRONT;
		state_modify(store->state, tail, sizeof(to));
		memcpy(tail, &to, sizeof(to));
		return;
	}
	struct kv_place place = {.key = kv_record_key(heap, to), .record = block->ref};
	kv_record_adopt_tail(heap, to);
	if (block->kind == BLOCK_ELEMENT) {
		kv_tree_replace(&block->tree, &place.key, to);
		return;
	}
	kv_store_select(store, block->db);
	place.hash = kv_store_hash(store, &place.key);
	kv_store_moved(store, &place, to);
}

/* Gives an element another side's number. False: no space. */
static bool
renumber(struct kv_tree *tree, uint32_t record, uint32_t side)
{
	struct kv_key key = kv_record_key(tree->heap, record);
	uint8_t *bytes = kv_record_at(tree->heap, record)->key;
	uint32_t number = __builtin_bswap32(side);
	kv_tree_remove(tree, &key);
	state_modify(tree->heap->state, bytes, sizeof(number));
	memcpy(bytes, &number, sizeof(number));
	return kv_tree_insert(tree, record);
}

/* As references_move(). A side's reference is part of keys, so this may find no space. */
static bool
side_references_move(struct kv_store *store, uint32_t from, uint32_t to, uint32_t *cost)
{
	struct kv_side *side = kv_side_modify(&store->deadlines, to);
	struct kv_record *owner = kv_record_at(&store->heap, side->owner);
	struct kv_tree *trees[] = {&store->elements, &store->scores};
	uint32_t self = __builtin_bswap32(to);
	uint32_t record;
	memcpy(side->self4, &self, sizeof(self));
	state_modify(store->state, owner, sizeof(*owner));
	owner->side = to;
	if (kv_side_deadline(&store->heap, from) != 0) {
		struct kv_key key = kv_record_key(&store->heap, from);
		kv_tree_remove(&store->deadlines, &key);
		if (!kv_tree_insert(&store->deadlines, to))
			return false;
	}
	for (uint32_t i = 0; side->count > 0 && i < 2; i++) {
		while ((record = kv_store_element(trees[i], from)) != 0) {
			*cost += 1 + kv_record_key(&store->heap, record).size / KV_SPAN_SIZE;
			if (!renumber(trees[i], record, to))
				return false;
		}
	}
	return true;
}

/* Moves the block into a hole of another span, if there is one. Returns the cost. */
static uint32_t
block_move(struct kv_store *store, struct block *block)
{
	struct kv_heap *heap = &store->heap;
	size_t size = (size_t)KV_UNIT_SIZE << block->order;
	uint32_t cost = 1 + (uint32_t)(size / STATE_PAGE_SIZE);
	uint32_t to = kv_heap_alloc_elsewhere(heap, block->ref, block->order);
	bool moved = true;
	if (to == 0)
		return cost;
	state_modify(store->state, kv_heap_at(heap, to), size);
	memcpy(kv_heap_at(heap, to), kv_heap_at(heap, block->ref), size);
	if (block->kind == BLOCK_SIDE) {
		kv_store_select(store, block->db);
		state_savepoint_begin(store->state);
		moved = side_references_move(store, block->ref, to, &cost);
		if (!moved)
			state_savepoint_undo(store->state);
		state_savepoint_end(store->state);
	} else {
		references_move(store, block, to);
	}
	kv_heap_free(heap, moved ? block->ref : to, block->order);
	return cost;
}

/* Moves out what it can. Returns the cost. */
static uint32_t
span_empty(struct kv_store *store, uint32_t index)
{
	struct block blocks[KV_SPAN_UNITS];
	uint32_t count = span_identify(store, index, blocks);
	uint32_t cost =
	    count > 0 ? 0 : (uint32_t)__builtin_popcountll(kv_span_at(&store->heap, index)->used);
	/* Sides come last, because moving them may free nodes. */
	for (uint32_t i = 0; i < 2 * count; i++) {
		if ((blocks[i % count].kind == BLOCK_SIDE) == (i >= count))
			cost += block_move(store, &blocks[i % count]);
	}
	return cost;
}
