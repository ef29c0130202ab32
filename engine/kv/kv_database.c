/* SPDX-License-Identifier: Apache-2.0 */
/* See kv_database.h. The executor's core. */
#include "engine/base/check.h"
#include "engine/kv/kv_store.h"

static_assert(KV_COLOURS <= 64, "a set of them is a word");

/* Stands for every database while there is no table. It is never written. */
static uint32_t recolour_none;

static struct kv_database content_of(const struct kv_store *store, uint32_t db);
static void content_set(struct kv_store *store, uint32_t db, const struct kv_database *content);
static uint32_t colour_free(const struct kv_store *store);
static void least_remove(struct kv_store *store);

struct kv_database_view
kv_database_view(const struct kv_store *store, uint32_t db)
{
	struct kv_store_header *header = store->header;
	struct kv_heap *heap = store->elements.heap;
	uint32_t ref = db == KV_FLUSHED ? header->databases.flushed : header->databases.table;
	check(db <= KV_FLUSHED);
	if (db == 0)
		return (struct kv_database_view){{heap, &header->keys, false},
		    {heap, &header->deadlines, false}, &header->databases.recolour};
	if (ref == 0)
		return (struct kv_database_view){
		    {heap, &kv_tree_none, false}, {heap, &kv_tree_none, false}, &recolour_none};
	struct kv_database *entry = kv_heap_at(heap, ref);
	entry += db == KV_FLUSHED ? 0 : db - 1;
	return (struct kv_database_view){
	    {heap, &entry->keys, false}, {heap, &entry->deadlines, false}, &entry->recolour};
}

void
kv_database_select(struct kv_store *store, uint32_t db)
{
	struct kv_database_view view = kv_database_view(store, db);
	store->db = db;
	store->keys = view.keys;
	store->deadlines = view.deadlines;
	store->recolour = view.recolour;
}

bool
kv_database_table_create(struct kv_store *store)
{
	const size_t size = (size_t)KV_UNIT_SIZE << KV_DATABASES_ORDER;
	if (store->header->databases.table != 0)
		return true;
	uint32_t table = kv_heap_alloc(&store->heap, KV_DATABASES_ORDER);
	if (table == 0)
		return false;
	state_modify(store->state, kv_heap_at(&store->heap, table), size);
	memset(kv_heap_at(&store->heap, table), 0, size);
	state_modify(store->state, store->header, sizeof(*store->header));
	store->header->databases.table = table;
	kv_database_select(store, store->db);
	return true;
}

uint32_t
kv_database_expired(const struct kv_store *store)
{
	const struct kv_heap *heap = &store->heap;
	uint32_t ref = store->header->databases.table;
	if (kv_side_expired(heap, &store->header->deadlines, store->now_ms) != 0)
		return 0;
	for (uint32_t db = 1; ref != 0 && db < KV_DATABASES; db++) {
		const struct kv_database *table = kv_heap_at(heap, ref);
		if (kv_side_expired(heap, &table[db - 1].deadlines, store->now_ms) != 0)
			return db;
	}
	return KV_DATABASES;
}

bool
kv_database_collect(struct kv_store *store)
{
	struct kv_databases *databases = &store->header->databases;
	uint32_t selected = store->db;
	uint32_t db = kv_database_expired(store);
	if (db < KV_DATABASES) {
		kv_store_select(store, db);
		uint32_t side =
		    kv_side_expired(&store->heap, store->deadlines.header, store->now_ms);
		kv_store_take_expired(store, kv_side_at(&store->heap, side)->owner);
	} else if (databases->flushed != 0) {
		uint32_t ref = databases->flushed;
		const struct kv_database *flushed = kv_heap_at(&store->heap, ref);
		kv_store_select(store, KV_FLUSHED);
		least_remove(store);
		if (flushed->keys.count == 0) {
			state_modify(store->state, databases, sizeof(*databases));
			databases->flushed = flushed->next;
			kv_heap_free(&store->heap, ref, 0);
		}
	} else {
		return false;
	}
	kv_store_select(store, selected);
	return true;
}

static bool
others_are_empty(const struct kv_store *store)
{
	for (uint32_t db = 0; db < KV_DATABASES; db++) {
		if (db != store->db && kv_database_view(store, db).keys.header->count > 0)
			return false;
	}
	return true;
}

bool
kv_database_flush(struct kv_store *store)
{
	struct kv_databases *databases = &store->header->databases;
	if (others_are_empty(store)) {
		kv_store_reset(store);
		return true;
	}
	if (store->keys.header->count == 0)
		return true;
	uint32_t colour = colour_free(store);
	if (colour == KV_COLOURS)
		return false;
	/* This frees a block for the list, even in a full store. */
	least_remove(store);
	if (store->keys.header->count == 0)
		return true;
	uint32_t ref = kv_heap_alloc(&store->heap, 0);
	check(ref != 0);
	struct kv_database *flushed = kv_heap_at(&store->heap, ref);
	state_modify(store->state, flushed, sizeof(*flushed));
	*flushed = content_of(store, store->db);
	flushed->recolour ^= KV_FLUSHED;
	flushed->next = databases->flushed;
	state_modify(store->state, databases, sizeof(*databases));
	databases->flushed = ref;
	databases->flushes++;
	content_set(store, store->db, &(const struct kv_database){.recolour = colour});
	return true;
}

bool
kv_database_swap(struct kv_store *store, uint32_t a, uint32_t b)
{
	struct kv_databases *databases = &store->header->databases;
	check(a < KV_DATABASES && b < KV_DATABASES);
	struct kv_database first = content_of(store, a);
	struct kv_database second = content_of(store, b);
	if (a == b || first.keys.count + second.keys.count == 0)
		return true;
	if (!kv_database_table_create(store))
		return false;
	content_set(store, a, &second);
	content_set(store, b, &first);
	state_modify(store->state, databases, sizeof(*databases));
	databases->swaps[a]++;
	databases->swaps[b]++;
	return true;
}

/* Enters the record, and its side if that has a deadline, into the trees. False: no space. */
static bool
trees_enter(struct kv_database_view *to, const struct kv_place *place, uint32_t timed)
{
	if (!kv_tree_insert(&to->keys, place->record))
		return false;
	if (timed == 0 || kv_tree_insert(&to->deadlines, timed))
		return true;
	kv_tree_remove(&to->keys, &place->key);
	return false;
}

bool
kv_database_move(struct kv_store *store, const struct kv_place *place, uint32_t db)
{
	uint32_t selected = store->db;
	uint32_t side = kv_record_at(&store->heap, place->record)->side;
	uint32_t timed = kv_store_deadline(store, place) != 0 ? side : 0;
	struct kv_database_view to = kv_database_view(store, db);
	check(db != selected);
	if (!trees_enter(&to, place, timed))
		return false;
	if (timed != 0) {
		struct kv_key deadline = kv_record_key(&store->heap, timed);
		kv_tree_remove(&store->deadlines, &deadline);
	}
	kv_store_hide(store, place);
	kv_index_pack(&store->index, place->hash);
	kv_store_select(store, db);
	struct kv_place moved = {place->key, kv_store_hash(store, &place->key), place->record};
	kv_store_index(store, moved.hash, moved.record);
	kv_store_changed(store, &moved);
	kv_store_select(store, selected);
	return true;
}

/* A copy of its roots, with the plain colour in `recolour`. */
static struct kv_database
content_of(const struct kv_store *store, uint32_t db)
{
	struct kv_database_view view = kv_database_view(store, db);
	return (struct kv_database){
	    *view.keys.header, *view.deadlines.header, *view.recolour ^ db, 0};
}

static void
content_set(struct kv_store *store, uint32_t db, const struct kv_database *content)
{
	struct kv_database_view view = kv_database_view(store, db);
	check(view.keys.header != &kv_tree_none);
	/* The header and the table are one page each. */
	state_modify(store->state, view.keys.header, sizeof(*view.keys.header));
	*view.keys.header = content->keys;
	*view.deadlines.header = content->deadlines;
	*view.recolour = content->recolour ^ db;
}

/* KV_COLOURS: all are taken. */
static uint32_t
colour_free(const struct kv_store *store)
{
	uint64_t taken = 0;
	for (uint32_t db = 0; db < KV_DATABASES; db++)
		taken |= 1ull << content_of(store, db).recolour;
	for (uint32_t ref = store->header->databases.flushed; ref != 0;) {
		const struct kv_database *flushed = kv_heap_at(&store->heap, ref);
		taken |= 1ull << (flushed->recolour ^ KV_FLUSHED);
		ref = flushed->next;
	}
	return taken == UINT64_MAX ? KV_COLOURS : (uint32_t)__builtin_ctzll(~taken);
}

/* Removes the selected database's first key. */
static void
least_remove(struct kv_store *store)
{
	check(store->keys.header->count > 0);
	const struct kv_node *root = kv_heap_at(&store->heap, store->keys.header->root);
	kv_store_take(store, root->records[0]);
}
