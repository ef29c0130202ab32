/* SPDX-License-Identifier: Apache-2.0 */
/* Keys, their records and their time. See kv_store.h. The executor's core. */
#include "engine/kv/kv_store.h"

#include <errno.h>

#include "engine/base/check.h"
#include "engine/kv/kv_waits.h"

enum {
	COLLECTED = 16,	      /* records that an operation removes when their time has come */
	COLLECTED_FULL = 512, /* where less than a sixteenth of the memory is free */
	SPLIT_WORK = 8,	      /* for a growing index, per record that may be added */
	RECLAIMED = 8192,     /* records, or spans of large values, per kv_store_reclaim() */
};

#define HEAP_SIZE_MIN (64ull * 1024)
#define HEAP_SIZE_MAX (1ull << 37) /* bytes: references and bucket numbers are 32 bits */

static uint64_t
heap_size(const struct app_options *options)
{
	uint64_t size = options->memory_size < HEAP_SIZE_MIN ? HEAP_SIZE_MIN : options->memory_size;
	size = size > HEAP_SIZE_MAX ? HEAP_SIZE_MAX : size;
	return (size + KV_SPAN_SIZE - 1) & ~(uint64_t)(KV_SPAN_SIZE - 1);
}

uint64_t
kv_store_region_size(const struct app_options *options)
{
	uint64_t heap = heap_size(options);
	uint64_t pages = STATE_PAGE_SIZE + kv_index_buckets(heap) * sizeof(struct kv_bucket) +
			 heap / KV_SPAN_SIZE * sizeof(struct kv_span) + heap;
	/* Each part starts at a page, the heap at a span. */
	return pages + 3ull * STATE_PAGE_SIZE + KV_SPAN_SIZE;
}

int
kv_store_open(struct kv_store *store, const struct app_options *options, struct state *state)
{
	uint64_t heap = heap_size(options);
	uint64_t spans = heap / KV_SPAN_SIZE;
	uint64_t buckets = kv_index_buckets(heap);
	if (options->memory_size > HEAP_SIZE_MAX)
		return -EINVAL;
	struct kv_store_header *header = state_reserve(state, sizeof(*header), STATE_PAGE_SIZE);
	struct kv_bucket *table =
	    state_reserve(state, buckets * sizeof(struct kv_bucket), STATE_PAGE_SIZE);
	store->heap = (struct kv_heap){
	    .state = state,
	    .header = &header->heap,
	    .table = state_reserve(state, spans * sizeof(struct kv_span), STATE_PAGE_SIZE),
	    .units = state_reserve(state, heap, KV_SPAN_SIZE),
	    .growth = &store->growth,
	    .spans_first = (uint32_t)spans,
	};
	if (header == NULL || table == NULL || store->heap.table == NULL ||
	    store->heap.units == NULL)
		return -ENOMEM;
	state_populate(state, table, kv_index_chains(heap) * sizeof(struct kv_bucket));
	store->state = state;
	store->header = header;
	store->growth = (struct kv_growth){
	    .header = &header->growth,
	    .spans_first = (uint32_t)spans,
	    .chains_first = (uint32_t)kv_index_chains(heap),
	    .units_bucket = (uint32_t)((struct kv_bucket *)(void *)store->heap.units - table),
	};
	kv_growth_lay_out(&store->growth);
	store->kept = store->heap;
	store->kept.header = &header->kept;
	store->kept.parent = &store->heap;
	store->elements = (struct kv_tree){.heap = &store->heap, .header = &header->elements};
	store->scores =
	    (struct kv_tree){.heap = &store->heap, .header = &header->scores, .counts = true};
	kv_database_select(store, 0);
	store->waits =
	    (struct kv_tree){.heap = &store->kept, .header = &header->mail.waits, .counts = true};
	store->topics = (struct kv_tree){.heap = &store->kept, .header = &header->mail.topics};
	store->index = (struct kv_index){
	    .heap = &store->heap,
	    .state = state,
	    .header = &header->index,
	    .growth = &store->growth,
	    .buckets = table,
	    .chains_count = kv_index_chains(heap),
	    .buckets_count = buckets,
	    .seed = options->hash_seed,
	};
	return 0;
}

static struct kv_place
place_of(const struct kv_store *store, const struct kv_key *key)
{
	struct kv_place place = {.key = *key, .hash = kv_store_hash(store, key)};
	place.record = kv_store_lookup(store, key, place.hash);
	return place;
}

struct kv_place
kv_store_find(const struct kv_store *store, const uint8_t *key, uint32_t size)
{
	struct kv_key k = kv_key(key, size);
	struct kv_place place = place_of(store, &k);
	if (place.record != 0 && kv_store_is_expired(store, place.record))
		place.record = 0;
	return place;
}

__attribute__((noinline)) static void
record_tell(struct kv_store *store, const char *event, uint32_t record)
{
	struct kv_key key = kv_record_key(&store->heap, record);
	store->state->statistics.work += (uint64_t)store->tell(store, event, &key);
}

static void
expiry_note(struct kv_store *store, uint32_t record)
{
	struct kv_events *events = &store->header->events;
	if (store->header->commands_version == 0)
		return;
	state_modify(store->state, events, sizeof(*events));
	events->expired_count++;
	if (events->flags != 0)
		record_tell(store, "x expired", record);
}

void
kv_store_take_expired(struct kv_store *store, uint32_t record)
{
	expiry_note(store, record);
	kv_store_take(store, record);
}

struct kv_place
kv_store_claim(struct kv_store *store, const uint8_t *key, uint32_t size)
{
	struct kv_key k = kv_key(key, size);
	if (store->db != 0)
		(void)kv_database_table_create(store); /* without it, an insertion fails */
	struct kv_place place = place_of(store, &k);
	if (place.record != 0 && kv_store_is_expired(store, place.record)) {
		expiry_note(store, place.record);
		kv_store_remove(store, &place);
	}
	return place;
}

bool
kv_store_owns(const struct kv_store *store, uint32_t record)
{
	if (store->header->databases.table == 0)
		return store->db == 0;
	struct kv_key key = kv_record_key(&store->heap, record);
	return place_of(store, &key).record == record;
}

static void
side_modify(struct kv_store *store, uint32_t record, uint32_t side)
{
	struct kv_record *r = kv_record_at(&store->heap, record);
	state_modify(store->state, r, sizeof(*r));
	r->side = side;
}

void
kv_store_moved(struct kv_store *store, struct kv_place *place, uint32_t record)
{
	uint32_t side = kv_record_at(&store->heap, record)->side;
	kv_tree_replace(&store->keys, &place->key, record);
	kv_index_replace(&store->index, place->hash, place->record, record);
	if (side != 0)
		kv_side_modify(&store->deadlines, side)->owner = record;
	place->record = record;
}

void
kv_store_index(struct kv_store *store, uint64_t hash, uint32_t record)
{
	kv_index_insert(&store->index, kv_store_coloured(store, hash), record);
	if (store->header->absent.stamps != 0)
		kv_absent_remove(&store->header->absent, &store->heap, hash);
}

/* Makes the record known to all that lead to records. False: no space. */
static bool
insert(struct kv_store *store, uint64_t hash, uint32_t record)
{
	if (!kv_tree_insert(&store->keys, record))
		return false;
	kv_store_index(store, hash, record);
	if (store->header->events.flags != 0)
		record_tell(store, "n new", record);
	return true;
}

static bool
create(struct kv_store *store, struct kv_place *place, uint32_t value_size)
{
	uint32_t record = kv_record_create(&store->heap, &place->key, value_size);
	if (record == 0)
		return false;
	if (!insert(store, place->hash, record)) {
		kv_record_free(&store->heap, record);
		return false;
	}
	place->record = record;
	return true;
}

bool
kv_store_resize(struct kv_store *store, struct kv_place *place, uint32_t value_size)
{
	if (place->record == 0)
		return create(store, place, value_size);
	if (kv_store_value_size(store, place) == value_size)
		return true;
	uint32_t record = kv_record_resize(&store->heap, place->record, value_size);
	if (record == 0)
		return false;
	if (record != place->record)
		kv_store_moved(store, place, record);
	return true;
}

void
kv_store_remove(struct kv_store *store, struct kv_place *place)
{
	check(place->record != 0);
	if (kv_record_at(&store->heap, place->record)->side != 0)
		kv_store_side_set(store, place, 0);
	kv_tree_remove(&store->keys, &place->key);
	kv_index_remove(&store->index, place->hash, place->record);
	if (store->packs)
		kv_index_pack(&store->index, place->hash);
	kv_record_free(&store->heap, place->record);
	place->record = 0;
}

bool
kv_store_has(const struct kv_store *store, uint32_t record)
{
	struct kv_key key = kv_record_key(&store->heap, record);
	return place_of(store, &key).record != 0;
}

bool
kv_store_insert(struct kv_store *store, uint32_t record)
{
	struct kv_key key = kv_record_key(&store->heap, record);
	return insert(store, kv_store_hash(store, &key), record);
}

void
kv_store_take(struct kv_store *store, uint32_t record)
{
	struct kv_key key = kv_record_key(&store->heap, record);
	struct kv_place place = {.key = key, .hash = kv_store_hash(store, &key), .record = record};
	kv_store_remove(store, &place);
}

void
kv_store_replace(struct kv_store *store, uint32_t record)
{
	struct kv_key key = kv_record_key(&store->heap, record);
	struct kv_place place = place_of(store, &key);
	uint32_t former = place.record;
	kv_store_side_set(store, &place, 0);
	kv_store_moved(store, &place, record);
	kv_record_free(&store->heap, former);
}

void
kv_store_changed(struct kv_store *store, const struct kv_place *place)
{
	uint32_t side = kv_record_at(&store->heap, place->record)->side;
	if (side == 0)
		return;
	state_modify(store->state, store->header, sizeof(*store->header));
	kv_side_modify(&store->deadlines, side)->version = ++store->header->versions;
	kv_store_wake(store, place);
}

void
kv_store_wake(struct kv_store *store, const struct kv_place *place)
{
	if (store->header->mail.waits.count != 0)
		kv_waits_wake(store, place->hash, kv_record_at(&store->heap, place->record)->side);
}

void
kv_store_side_drop(struct kv_store *store, uint32_t side)
{
	if (kv_side_at(&store->heap, side)->count == 0) {
		kv_side_free(&store->deadlines, side);
		return;
	}
	bool expires = kv_side_expire(&store->deadlines, side, 0);
	check(expires);
	state_modify(store->state, store->header, sizeof(*store->header));
	kv_side_modify(&store->deadlines, side)->owner = store->header->garbage;
	store->header->garbage = side;
}

/* The key is about to lose its value: those who wait in a consumer group must learn of that. */
static void
stream_leaves(struct kv_store *store, const struct kv_place *place)
{
	if (store->header->mail.grouped_count != 0 && kv_store_type(store, place) == KV_STREAM)
		kv_store_wake(store, place);
}

void
kv_store_side_set(struct kv_store *store, const struct kv_place *place, uint32_t side)
{
	uint32_t former = kv_record_at(&store->heap, place->record)->side;
	if (former == side)
		return;
	stream_leaves(store, place);
	if (former != 0)
		kv_store_side_drop(store, former);
	side_modify(store, place->record, side);
	if (side == 0)
		return;
	kv_side_modify(&store->deadlines, side)->owner = place->record;
	kv_store_changed(store, place);
}

void
kv_store_hide(struct kv_store *store, const struct kv_place *place)
{
	stream_leaves(store, place);
	kv_tree_remove(&store->keys, &place->key);
	kv_index_remove(&store->index, place->hash, place->record);
}

bool
kv_store_rename(struct kv_store *store, struct kv_place *from, struct kv_place *to)
{
	bool created = to->record == 0;
	check(from->record != 0 && from->record != to->record);
	if (created && !create(store, to, 0))
		return false;
	kv_store_hide(store, from);
	uint32_t record = kv_record_rename(&store->heap, from->record, &to->key);
	if (record == 0) {
		kv_tree_restore(&store->keys, from->record);
		kv_store_index(store, from->hash, from->record);
		if (created)
			kv_store_remove(store, to);
		return false;
	}
	uint32_t replaced = to->record;
	kv_store_side_set(store, to, 0);
	kv_store_moved(store, to, record);
	kv_record_free(&store->heap, replaced);
	kv_store_changed(store, to);
	if (store->packs)
		kv_index_pack(&store->index, from->hash);
	from->record = 0;
	return true;
}

uint64_t
kv_store_deadline(const struct kv_store *store, const struct kv_place *place)
{
	uint32_t side = kv_record_at(&store->heap, place->record)->side;
	return side == 0 ? 0 : kv_side_deadline(&store->heap, side);
}

bool
kv_store_expire(struct kv_store *store, const struct kv_place *place, uint64_t deadline_ms)
{
	uint32_t side = kv_record_at(&store->heap, place->record)->side;
	if (side != 0) {
		if (!kv_side_expire(&store->deadlines, side, deadline_ms))
			return false;
		kv_store_changed(store, place);
		return true;
	}
	if (deadline_ms == 0)
		return true;
	side = kv_side_create(&store->deadlines, deadline_ms);
	if (side == 0)
		return false;
	kv_store_side_set(store, place, side);
	return true;
}

/* Grows whenever a key of this hash is removed, or may have been by a flush. */
static uint64_t
removals(const struct kv_store *store, uint64_t hash)
{
	return kv_index_removals(&store->index, hash) +
	       ((uint64_t)store->header->databases.flushes << 32);
}

/* Of a record its version, odd; where there is none, what has been removed from the bucket. */
bool
kv_store_mark(struct kv_store *store, const struct kv_place *place, uint64_t *mark)
{
	if (place->record == 0) {
		*mark = removals(store, place->hash) << 1;
		return true;
	}
	if (kv_record_at(&store->heap, place->record)->side == 0) {
		uint32_t side = kv_side_create(&store->deadlines, 0);
		if (side == 0)
			return false;
		kv_store_side_set(store, place, side);
	}
	uint32_t side = kv_record_at(&store->heap, place->record)->side;
	*mark = kv_side_at(&store->heap, side)->version << 1 | 1;
	return true;
}

bool
kv_store_is_marked(const struct kv_store *store, const struct kv_place *place, uint64_t mark)
{
	if (place->record == 0)
		return mark == removals(store, place->hash) << 1;
	uint32_t side = kv_record_at(&store->heap, place->record)->side;
	return side != 0 && mark == (kv_side_at(&store->heap, side)->version << 1 | 1);
}

uint32_t
kv_store_element(const struct kv_tree *tree, uint32_t side)
{
	uint32_t number = __builtin_bswap32(side);
	struct kv_key key = kv_key((const uint8_t *)&number, sizeof(number));
	struct kv_cursor cursor = kv_tree_seek(tree, &key);
	uint32_t record = kv_tree_next(tree, &cursor);
	bool belongs =
	    record != 0 && memcmp(kv_record_at(tree->heap, record)->key, &number, 4) == 0;
	return belongs ? record : 0;
}

/* An element of the first collection that is gone, or its side. */
static void
garbage_remove(struct kv_store *store)
{
	uint32_t side = store->header->garbage;
	struct kv_tree *trees[] = {&store->elements, &store->scores};
	for (uint32_t i = 0; i < 2; i++) {
		uint32_t record = kv_store_element(trees[i], side);
		if (record == 0)
			continue;
		struct kv_key key = kv_record_key(&store->heap, record);
		kv_tree_remove(trees[i], &key);
		kv_record_free(&store->heap, record);
		return;
	}
	state_modify(store->state, store->header, sizeof(*store->header));
	store->header->garbage = kv_side_at(&store->heap, side)->owner;
	kv_side_free(&store->deadlines, side);
}

void
kv_store_collect(struct kv_store *store, uint32_t add)
{
	uint64_t units = (uint64_t)kv_heap_spans(&store->heap) * KV_SPAN_UNITS;
	if (store->growth.header->spans != 0) {
		kv_store_index_fit(store);
		kv_index_split(&store->index, SPLIT_WORK * (1ull + add));
	}
	if (!kv_store_has_garbage(store)) {
		if (store->header->compaction.free_least != 0)
			kv_compact_observe(store);
		return;
	}
	bool full = units - store->heap.header->units_used < units / 16;
	uint64_t left = (full ? COLLECTED_FULL : COLLECTED) + 2ull * add;
	while (left > 0 && kv_database_collect(store))
		left--;
	for (; left > 0 && store->header->garbage != 0; left--)
		garbage_remove(store);
	if (left > 0)
		kv_compact_observe(store);
}

uint32_t
kv_store_reclaim(struct kv_store *store)
{
	uint32_t cost = 0;
	while (cost < RECLAIMED && kv_store_has_garbage(store)) {
		uint64_t used = store->heap.header->units_used;
		if (!kv_database_collect(store))
			garbage_remove(store);
		/* A notification may take more than its key has freed. */
		uint64_t left = store->heap.header->units_used;
		cost += 1 + (uint32_t)(used > left ? (used - left) / KV_SPAN_UNITS : 0);
	}
	return cost;
}

void
kv_store_reset(struct kv_store *store)
{
	state_modify(store->state, store->header, sizeof(*store->header));
	kv_heap_reset(&store->heap, store->header->kept.spans_touched);
	kv_absent_relocate(&store->header->absent, &store->heap);
	store->header->keys = (struct kv_tree_header){0};
	store->header->deadlines = (struct kv_tree_header){0};
	store->header->elements = (struct kv_tree_header){0};
	store->header->scores = (struct kv_tree_header){0};
	store->header->garbage = 0;
	store->header->databases.table = 0;
	store->header->databases.flushed = 0;
	store->header->databases.recolour = 0;
	kv_store_select(store, store->db);
	kv_index_reset(&store->index);
}
