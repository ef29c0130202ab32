/* SPDX-License-Identifier: Apache-2.0 */
/* Keys and values in blocks. See kv_record.h. The executor's core. */
#include "engine/kv/kv_record.h"

#include "engine/base/check.h"
#include "engine/base/pulse.h"

static_assert(
    sizeof(struct kv_record) + KV_KEY_LONG + (KV_CHUNKS_MAX + 1) * sizeof(uint32_t) <= KV_SPAN_SIZE,
    "the largest value's references fit a block");

enum { KEY_SIZE_MASK = (1 << 11) - 1 };

static struct kv_shape
shape_of(uint32_t key_size, uint32_t value_size)
{
	check(value_size <= KV_VALUE_EXTENDED);
	return kv_shape(key_size, value_size);
}

static uint32_t *
chunks_at(const struct kv_heap *heap, uint32_t ref, uint32_t key_size)
{
	return (uint32_t *)(void *)((uint8_t *)kv_heap_at(heap, ref) + kv_chunks_offset(key_size));
}

static void
modify_block(struct kv_heap *heap, uint32_t ref, uint32_t order)
{
	state_modify(heap->state, kv_heap_at(heap, ref), (size_t)KV_UNIT_SIZE << order);
}

static void
size_set(struct kv_heap *heap, uint32_t ref, uint32_t value_size)
{
	check(value_size <= KV_VALUE_EXTENDED);
	kv_record_at(heap, ref)->value_size = value_size & (2 * KV_VALUE_SIZE_MAX - 1);
}

/* Allocates chunks first .. last - 1 into `chunks`: all, or none and false. */
static bool
chunks_alloc(struct kv_heap *heap, uint32_t *chunks, uint32_t first, uint32_t last)
{
	for (uint32_t i = first; i < last; i++) {
		chunks[i] = kv_heap_alloc(heap, KV_ORDER_MAX);
		if (chunks[i] != 0)
			continue;
		while (i-- > first)
			kv_heap_free(heap, chunks[i], KV_ORDER_MAX);
		return false;
	}
	return true;
}

static void
chunks_free(struct kv_heap *heap, const uint32_t *chunks, uint32_t first, uint32_t last)
{
	for (uint32_t i = first; i < last; i++)
		kv_heap_free(heap, chunks[i], KV_ORDER_MAX);
}

static uint32_t *
table_entry(const struct kv_heap *heap, const struct kv_extension *e, uint32_t index)
{
	return (uint32_t *)kv_heap_at(heap, e->tables[index / KV_TABLE_CHUNKS]) +
	       index % KV_TABLE_CHUNKS;
}

/* `e` is a copy outside the heap, here and below. */
static void
extension_shrink(struct kv_heap *heap, struct kv_extension *e, uint32_t count)
{
	while (e->chunks_count > count) {
		uint32_t last = --e->chunks_count;
		kv_heap_free(heap, *table_entry(heap, e, last), KV_ORDER_MAX);
		if (last % KV_TABLE_CHUNKS == 0)
			kv_heap_free(heap, e->tables[last / KV_TABLE_CHUNKS], KV_ORDER_MAX);
	}
}

/* False: no space; it keeps the chunks that it has got so far. */
static bool
extension_grow(struct kv_heap *heap, struct kv_extension *e, uint32_t count)
{
	for (; e->chunks_count < count; e->chunks_count++) {
		uint32_t spans[2];
		bool begins = e->chunks_count % KV_TABLE_CHUNKS == 0;
		if (!chunks_alloc(heap, spans, 0, begins ? 2 : 1))
			return false;
		if (begins)
			e->tables[e->chunks_count / KV_TABLE_CHUNKS] = spans[1];
		uint32_t *entry = table_entry(heap, e, e->chunks_count);
		state_modify(heap->state, entry, sizeof(*entry));
		*entry = spans[0];
	}
	return true;
}

static bool
is_extended(const struct kv_heap *heap, uint32_t ref)
{
	return kv_record_at(heap, ref)->value_size == KV_VALUE_EXTENDED;
}

uint64_t
kv_record_units(const struct kv_heap *heap, uint32_t ref)
{
	const struct kv_record *record = kv_record_at(heap, ref);
	struct kv_shape shape = shape_of(record->key_size, record->value_size);
	uint64_t more = is_extended(heap, ref) ? kv_record_extension(heap, ref)->chunks_count : 0;
	more += (more + KV_TABLE_CHUNKS - 1) / KV_TABLE_CHUNKS;
	return (1ull << shape.order) + (shape.chunks + more) * KV_SPAN_UNITS;
}

/* A head block with `key`, marked for writing, without value; 0: no space. */
static uint32_t
head_create(struct kv_heap *heap, const struct kv_key *key, uint32_t order)
{
	uint32_t ref = kv_heap_alloc(heap, order);
	if (ref == 0)
		return 0;
	modify_block(heap, ref, order);
	struct kv_record *record = kv_record_at(heap, ref);
	check(key->size <= KV_KEY_LONG);
	*record = (struct kv_record){.key_size = key->size & KEY_SIZE_MASK};
	if (key->size > 0)
		memcpy(record->key, key->bytes, key->size);
	return ref;
}

/* With a key as the head block has it. */
static uint32_t
record_create(struct kv_heap *heap, const struct kv_key *key, uint32_t value_size)
{
	struct kv_shape shape = shape_of(key->size, value_size);
	uint32_t ref = head_create(heap, key, shape.order);
	if (ref == 0)
		return 0;
	if (!chunks_alloc(heap, chunks_at(heap, ref, key->size), 0, shape.chunks)) {
		kv_heap_free(heap, ref, shape.order);
		return 0;
	}
	size_set(heap, ref, value_size);
	return ref;
}

static void
record_free(struct kv_heap *heap, uint32_t ref)
{
	const struct kv_record *record = kv_record_at(heap, ref);
	struct kv_shape shape = shape_of(record->key_size, record->value_size);
	if (shape.chunks > KV_CHUNKS_MAX) {
		struct kv_extension e = *kv_record_extension(heap, ref);
		extension_shrink(heap, &e, 0);
	}
	chunks_free(heap, chunks_at(heap, ref, record->key_size), 0, shape.chunks);
	kv_heap_free(heap, ref, shape.order);
}

void
kv_record_free(struct kv_heap *heap, uint32_t ref)
{
	uint32_t tail = kv_record_tail(kv_record_at(heap, ref));
	if (tail != 0)
		record_free(heap, tail);
	record_free(heap, ref);
}

bool
kv_record_is_plausible(const struct kv_heap *heap, uint32_t ref)
{
	if (!kv_heap_may_have(heap, ref, 0))
		return false;
	const struct kv_record *record = kv_record_at(heap, ref);
	if (record->key_size > KV_KEY_LONG || record->value_size > KV_VALUE_EXTENDED)
		return false;
	struct kv_shape shape = shape_of(record->key_size, record->value_size);
	bool plausible = kv_heap_may_have(heap, ref, shape.order);
	for (uint32_t i = 0; plausible && i < shape.chunks; i++)
		plausible =
		    kv_heap_may_have(heap, chunks_at(heap, ref, record->key_size)[i], KV_ORDER_MAX);
	return plausible;
}

/* A long key as the head block has it, with a tail of its own. */
struct front {
	struct kv_key key;
	uint32_t tail;
	uint8_t bytes[KV_KEY_LONG];
};

/* False: no space. */
static bool
front_create(struct kv_heap *heap, const struct kv_key *key, struct front *front)
{
	const struct kv_key empty = kv_key(NULL, 0);
	check(key->size >= KV_KEY_LONG && key->size <= KV_RECORD_KEY_SIZE_MAX);
	front->tail = record_create(heap, &empty, key->size - KV_KEY_FRONT);
	if (front->tail == 0)
		return false;
	if (key->tail != 0)
		kv_record_copy(heap, key->tail, front->tail);
	else
		kv_record_write(
		    heap, front->tail, 0, key->bytes + KV_KEY_FRONT, key->size - KV_KEY_FRONT);
	memcpy(front->bytes, key->bytes, KV_KEY_FRONT);
	memcpy(front->bytes + KV_KEY_FRONT, &front->tail, sizeof(front->tail));
	front->key = kv_key(front->bytes, KV_KEY_LONG);
	return true;
}

void
kv_record_adopt_tail(struct kv_heap *heap, uint32_t head)
{
	uint32_t tail = kv_record_tail(kv_record_at(heap, head));
	if (tail == 0)
		return;
	modify_block(heap, tail, 0);
	kv_record_at(heap, tail)->side = head;
}

/* Gives the tail to the head that was made of the front, or frees it if that is 0. Returns it. */
static uint32_t
front_end(struct kv_heap *heap, const struct front *front, uint32_t head)
{
	if (head != 0)
		kv_record_adopt_tail(heap, head);
	else
		record_free(heap, front->tail);
	return head;
}

uint32_t
kv_record_create(struct kv_heap *heap, const struct kv_key *key, uint32_t value_size)
{
	struct front front;
	if (value_size > KV_VALUE_SIZE_MAX) {
		uint32_t empty = kv_record_create(heap, key, 0);
		uint32_t ref = empty != 0 ? kv_record_resize(heap, empty, value_size) : 0;
		if (empty != 0 && ref == 0)
			kv_record_free(heap, empty);
		return ref;
	}
	if (key->size < KV_KEY_LONG)
		return record_create(heap, key, value_size);
	if (!front_create(heap, key, &front))
		return 0;
	return front_end(heap, &front, record_create(heap, &front.key, value_size));
}

/*
 * Carries the value's first `size` bytes, or its chunks, over to a new head.
 * Where one of the two has the value in the head, `size` is below a chunk's.
 */
static void
value_move(struct kv_heap *heap, uint32_t from, uint32_t to, uint32_t chunks_kept, uint32_t size)
{
	struct kv_record *source = kv_record_at(heap, from);
	struct kv_record *target = kv_record_at(heap, to);
	uint32_t *source_chunks = chunks_at(heap, from, source->key_size);
	uint32_t *target_chunks = chunks_at(heap, to, target->key_size);
	bool source_whole = shape_of(source->key_size, source->value_size).chunks == 0;
	bool target_whole = shape_of(target->key_size, target->value_size).chunks == 0;
	if (!source_whole && !target_whole) {
		memcpy(target_chunks, source_chunks, chunks_kept * sizeof(uint32_t));
		return;
	}
	check(size <= KV_SPAN_SIZE);
	const uint8_t *bytes =
	    source_whole ? source->key + source->key_size : kv_heap_at(heap, source_chunks[0]);
	uint8_t *target_bytes =
	    target_whole ? target->key + target->key_size : kv_heap_at(heap, target_chunks[0]);
	state_modify(heap->state, target_bytes, size);
	memcpy(target_bytes, bytes, size);
}

/* The value in a head of its own with `key`: the old one is freed. 0: no space. */
static uint32_t
head_replace(struct kv_heap *heap, uint32_t ref, const struct kv_key *key, uint32_t value_size)
{
	const struct kv_record *record = kv_record_at(heap, ref);
	struct kv_shape old = shape_of(record->key_size, record->value_size);
	struct kv_shape new = shape_of(key->size, value_size);
	uint32_t head = head_create(heap, key, new.order);
	if (head == 0)
		return 0;
	if (!chunks_alloc(heap, chunks_at(heap, head, key->size), old.chunks, new.chunks)) {
		kv_heap_free(heap, head, new.order);
		return 0;
	}
	size_set(heap, head, value_size);
	kv_record_at(heap, head)->side = record->side;
	uint32_t kept = old.chunks < new.chunks ? old.chunks : new.chunks;
	value_move(heap, ref, head, kept,
	    record->value_size < value_size ? record->value_size : value_size);
	chunks_free(heap, chunks_at(heap, ref, record->key_size), new.chunks, old.chunks);
	kv_heap_free(heap, ref, old.order);
	kv_record_adopt_tail(heap, head);
	return head;
}

/* As kv_record_resize(), without regard to an extension. */
static uint32_t
head_resize(struct kv_heap *heap, uint32_t ref, uint32_t value_size)
{
	const struct kv_record *record = kv_record_at(heap, ref);
	struct kv_key key = kv_key(record->key, record->key_size); /* a long one keeps its tail */
	struct kv_shape old = shape_of(key.size, record->value_size);
	struct kv_shape new = shape_of(key.size, value_size);
	if ((old.chunks == 0) != (new.chunks == 0) || new.order > old.order)
		return head_replace(heap, ref, &key, value_size);
	uint32_t *chunks = chunks_at(heap, ref, key.size);
	modify_block(heap, ref, new.order);
	if (!chunks_alloc(heap, chunks, old.chunks, new.chunks))
		return 0;
	size_set(heap, ref, value_size);
	chunks_free(heap, chunks, new.chunks, old.chunks);
	if (new.order < old.order)
		kv_heap_shrink(heap, ref, old.order, new.order);
	return ref;
}

uint32_t
kv_record_resize(struct kv_heap *heap, uint32_t ref, uint32_t value_size)
{
	bool extends = value_size > KV_VALUE_SIZE_MAX;
	if (!extends && !is_extended(heap, ref))
		return head_resize(heap, ref, value_size);
	check(value_size <= KV_RECORD_VALUE_SIZE_MAX);
	struct kv_extension e =
	    is_extended(heap, ref) ? *kv_record_extension(heap, ref) : (struct kv_extension){0};
	uint32_t before = e.chunks_count;
	uint32_t count = extends ? (value_size - KV_VALUE_EXTENDED) / KV_SPAN_SIZE + 1 : 0;
	ref = extension_grow(heap, &e, count)
		  ? head_resize(heap, ref, extends ? KV_VALUE_EXTENDED : value_size)
		  : 0;
	extension_shrink(heap, &e, ref != 0 ? count : before);
	if (ref != 0 && extends) {
		e.value_size = value_size;
		state_modify(heap->state, kv_record_extension(heap, ref), sizeof(e));
		*kv_record_extension(heap, ref) = e;
	}
	return ref;
}

__attribute__((noinline)) static uint32_t
extension_chunk(const struct kv_heap *heap, uint32_t ref, uint32_t index)
{
	pulse_add(KV_SPAN_SIZE / STATE_PAGE_SIZE);
	return *table_entry(heap, kv_record_extension(heap, ref), index - KV_CHUNKS_MAX);
}

uint32_t
kv_record_rename(struct kv_heap *heap, uint32_t ref, const struct kv_key *key)
{
	uint32_t value_size = kv_record_at(heap, ref)->value_size;
	uint32_t tail = kv_record_tail(kv_record_at(heap, ref));
	uint32_t head = 0;
	struct front front;
	if (key->size < KV_KEY_LONG)
		head = head_replace(heap, ref, key, value_size);
	else if (front_create(heap, key, &front))
		head = front_end(heap, &front, head_replace(heap, ref, &front.key, value_size));
	if (head != 0 && tail != 0)
		record_free(heap, tail);
	return head;
}

/* The contiguous bytes of the value at `offset`, up to *size of them, which it must have. */
static uint8_t *
piece(const struct kv_heap *heap, uint32_t ref, uint32_t offset, uint32_t *size)
{
	struct kv_record *record = kv_record_at(heap, ref);
	if (kv_shape(record->key_size, record->value_size).chunks == 0)
		return record->key + record->key_size + offset;
	uint32_t room = KV_SPAN_SIZE - offset % KV_SPAN_SIZE;
	*size = *size < room ? *size : room;
	uint32_t index = offset / KV_SPAN_SIZE;
	uint32_t chunk = index < KV_CHUNKS_MAX ? chunks_at(heap, ref, record->key_size)[index]
					       : extension_chunk(heap, ref, index);
	return (uint8_t *)kv_heap_at(heap, chunk) + offset % KV_SPAN_SIZE;
}

void
kv_record_write(
    struct kv_heap *heap, uint32_t ref, uint32_t offset, const uint8_t *bytes, uint32_t size)
{
	check((uint64_t)offset + size <= kv_record_size(heap, ref));
	for (uint32_t done = 0, part; done < size; done += part) {
		part = size - done;
		uint8_t *at = piece(heap, ref, offset + done, &part);
		state_modify(heap->state, at, part);
		memcpy(at, bytes + done, part);
	}
}

uint32_t
kv_record_pages(const struct kv_heap *heap, uint32_t ref, const uint8_t **pages, uint32_t count_max)
{
	uint32_t count = kv_record_at(heap, ref)->value_size / STATE_PAGE_SIZE;
	count = count < count_max ? count : count_max;
	for (uint32_t i = 0, size = 1; i < count; i++)
		pages[i] = piece(heap, ref, i * STATE_PAGE_SIZE, &size);
	return count;
}

void
kv_record_read(const struct kv_heap *heap, uint32_t ref, uint8_t *bytes)
{
	kv_record_read_part(heap, ref, 0, bytes, kv_record_size(heap, ref));
}

void
kv_record_read_part(
    const struct kv_heap *heap, uint32_t ref, uint32_t offset, uint8_t *bytes, uint32_t size)
{
	check((uint64_t)offset + size <= kv_record_size(heap, ref));
	for (uint32_t done = 0, part; done < size; done += part) {
		part = size - done;
		const uint8_t *at = piece(heap, ref, offset + done, &part);
		memcpy(bytes + done, at, part);
	}
}

void
kv_record_copy(struct kv_heap *heap, uint32_t from, uint32_t to)
{
	uint32_t size = kv_record_size(heap, from);
	check(size == kv_record_size(heap, to));
	for (uint32_t done = 0, part; done < size; done += part) {
		part = size - done;
		const uint8_t *at = piece(heap, from, done, &part);
		kv_record_write(heap, to, done, at, part);
	}
}

bool
kv_record_equals(const struct kv_heap *heap, uint32_t ref, const uint8_t *bytes, uint32_t size)
{
	if (kv_record_size(heap, ref) != size)
		return false;
	for (uint32_t done = 0, part; done < size; done += part) {
		part = size - done;
		const uint8_t *at = piece(heap, ref, done, &part);
		if (memcmp(bytes + done, at, part) != 0)
			return false;
	}
	return true;
}

void
kv_key_read(const struct kv_heap *heap, const struct kv_key *key, uint8_t *bytes)
{
	if (key->size > 0)
		memcpy(bytes, key->bytes, key->tail != 0 ? KV_KEY_FRONT : key->size);
	if (key->tail != 0)
		kv_record_read(heap, key->tail, bytes + KV_KEY_FRONT);
}

/* As piece(), of a key. */
static const uint8_t *
key_piece(const struct kv_heap *heap, const struct kv_key *key, uint32_t offset, uint32_t *size)
{
	if (key->tail != 0 && offset >= KV_KEY_FRONT)
		return piece(heap, key->tail, offset - KV_KEY_FRONT, size);
	if (key->tail != 0 && *size > KV_KEY_FRONT - offset)
		*size = KV_KEY_FRONT - offset;
	return key->bytes + offset;
}

int
kv_key_compare_split(const struct kv_heap *heap, const struct kv_key *a, const struct kv_key *b)
{
	uint32_t size = a->size < b->size ? a->size : b->size;
	for (uint32_t done = 0, part; done < size; done += part) {
		part = size - done;
		const uint8_t *left = key_piece(heap, a, done, &part);
		const uint8_t *right = key_piece(heap, b, done, &part);
		int order = memcmp(left, right, part);
		if (order != 0)
			return order;
	}
	return a->size == b->size ? 0 : a->size < b->size ? -1 : 1;
}
