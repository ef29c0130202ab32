/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The key-value application: get, put, delete, cas, append, write and ordered scans
 * over keys of 1..250 and values of 0..2^20 bytes, all in the replicated state; and
 * lists of commands (engine/store/store.h) over the same records. Whatever keys a client
 * makes up, the worst is the tree's logarithm. Owned by an executor.
 *
 * Cost at 1 M records of 100 bytes: a get or a put in place takes three cache
 * misses (bucket, record, its page's undo mark); an insertion the way down.
 */
#include <errno.h>

#include "engine/base/check.h"
#include "engine/kv/kv_commands.h"
#include "engine/kv/kv_op.h"
#include "engine/kv/kv_store.h"
#include "engine/state/app.h"

/* Of reclaiming or compaction in one operation, whose sender cannot be asked to repeat it. */
enum { STEPS_MAX = 16 };

static uint32_t run(
    struct kv_store *store, const struct kv_op *op, uint8_t *reply, uint32_t capacity);

static int
kv_open(void *self, const struct app_options *options, struct state *state)
{
	int error = kv_store_open(self, options, state);
	return error != 0 || kv_commands.open(self) ? error : -ENOMEM;
}

static void
kv_close(void *self)
{
	(void)self;
	kv_commands.close();
}

static bool
grow_decode(const uint8_t *op, uint32_t op_size, struct kv_grow *grow)
{
	if (op_size != sizeof(*grow))
		return false;
	memcpy(grow, op, sizeof(*grow));
	return grow->magic == KV_GROW_MAGIC;
}

static uint32_t
grow_run(struct kv_store *store, const struct kv_grow *grow, uint8_t *reply)
{
	enum { WORK = 8192 }; /* about a millisecond */
	bool valid = kv_store_grow(store, grow->size);
	if (valid && kv_index_unsplit(&store->index) > 0) {
		kv_index_split(&store->index, WORK);
		store->state->statistics.work += WORK;
	}
	kv_reply_encode(
	    reply, valid ? KV_OK : KV_INVALID, valid ? kv_index_unsplit(&store->index) : 0);
	return KV_REPLY_HEADER_SIZE;
}

static uint32_t
kv_execute(void *self, const uint8_t *op, uint32_t op_size, uint8_t *reply, uint32_t capacity)
{
	struct kv_op decoded;
	struct kv_grow grow;
	check(capacity >= KV_REPLY_HEADER_SIZE);
	if (kv_op_decode(op, op_size, &decoded))
		return run(self, &decoded, reply, capacity);
	if (grow_decode(op, op_size, &grow))
		return grow_run(self, &grow, reply);
	return kv_commands.execute(self, op, op_size, reply, capacity);
}

/* First the buckets of all, then, those being on their way, the likely records. */
static void
kv_prefetch(const void *self, const struct app_op *ops, uint32_t count)
{
	const struct kv_store *store = self;
	uint64_t hashes[APP_BURST_MAX];
	const uint8_t *targets[APP_BURST_MAX];
	bool writes[APP_BURST_MAX];
	uint32_t hashes_count = 0;
	check(count <= APP_BURST_MAX);
	for (uint32_t i = 0; i < count; i++) {
		struct kv_op op;
		struct kv_key key;
		if (kv_op_decode(ops[i].bytes, ops[i].size, &op)) {
			if (op.kind == KV_SCAN)
				continue;
			key = kv_key(op.key, op.key_size);
			writes[hashes_count] = op.kind != KV_GET;
		} else if (!kv_commands.first_key(
			       ops[i].bytes, ops[i].size, &key, &writes[hashes_count])) {
			continue;
		}
		hashes[hashes_count++] = kv_store_coloured(store, kv_store_hash(store, &key));
	}
	if (hashes_count == 0)
		return;
	kv_index_prefetch_buckets(&store->index, hashes, hashes_count);
	kv_index_prefetch_records(&store->index, hashes, hashes_count, targets);
	for (uint32_t i = 0; i < hashes_count; i++) {
		if (writes[i])
			state_prefetch(store->state, targets[i]);
	}
}

/* What is no operation changes nothing either. */
static bool
kv_is_read_only(const uint8_t *op, uint32_t op_size)
{
	struct kv_op decoded;
	struct kv_grow grow;
	if (!kv_op_decode(op, op_size, &decoded))
		return !grow_decode(op, op_size, &grow) && kv_commands.is_read_only(op, op_size);
	return decoded.kind == KV_GET || decoded.kind == KV_SCAN;
}

static bool
kv_reuses_reply(const uint8_t *op, uint32_t op_size)
{
	return kv_commands.reuses_reply(op, op_size);
}

static void
kv_time_set(void *self, uint64_t time_us)
{
	struct kv_store *store = self;
	check(kv_store_is_addressable(store)); /* also after a state transfer */
	store->now_us = time_us;
	store->now_ms = time_us / 1000;
}

static void
kv_time_attach(void *self, struct agreed_time *time)
{
	struct kv_store *store = self;
	store->time = time;
}

static uint32_t
kv_notices(const void *self, struct app_notice *notices)
{
	return kv_mail_notices(self, notices);
}

const struct app app_kv = {
    .name = "kv",
    .self_size = sizeof(struct kv_store),
    .region_size = kv_store_region_size,
    .open = kv_open,
    .close = kv_close,
    .execute = kv_execute,
    .prefetch = kv_prefetch,
    .is_read_only = kv_is_read_only,
    .reuses_reply = kv_reuses_reply,
    .time_set = kv_time_set,
    .time_attach = kv_time_attach,
    .notices = kv_notices,
};

/* ---- operations -------------------------------------------------------- */

/* Writes the operation's value at `offset` of the record's, which then ends there. */
static enum kv_status
put_at(struct kv_store *store, struct kv_place *place, uint32_t offset, const struct kv_op *op)
{
	if ((uint64_t)offset + op->value_size > KV_VALUE_SIZE_MAX)
		return KV_TOO_LARGE;
	if (!kv_store_resize(store, place, offset + op->value_size))
		return KV_NO_SPACE;
	kv_record_write(&store->heap, place->record, offset, op->value, op->value_size);
	return KV_OK;
}

/* What was there goes, whatever it was. */
static enum kv_status
put(struct kv_store *store, struct kv_place *place, const struct kv_op *op)
{
	enum kv_status status = put_at(store, place, 0, op);
	if (status == KV_OK && kv_record_at(&store->heap, place->record)->side != 0)
		kv_store_side_set(store, place, 0);
	return status;
}

static enum kv_status
remove_record(struct kv_store *store, struct kv_place *place)
{
	if (place->record == 0)
		return KV_NOT_FOUND;
	kv_store_remove(store, place);
	return KV_OK;
}

static enum kv_status
compare_and_swap(struct kv_store *store, struct kv_place *place, const struct kv_op *op)
{
	if (place->record == 0)
		return op->expected_size == KV_EXPECTED_ABSENT ? put(store, place, op)
							       : KV_MISMATCH;
	if (op->expected_size == KV_EXPECTED_ABSENT || kv_store_type(store, place) != KV_STRING ||
	    !kv_record_equals(&store->heap, place->record, op->expected, op->expected_size))
		return KV_MISMATCH;
	return put(store, place, op);
}

static enum kv_status
append(struct kv_store *store, struct kv_place *place, const struct kv_op *op)
{
	if (place->record == 0)
		return put_at(store, place, 0, op);
	if (kv_store_type(store, place) != KV_STRING)
		return KV_MISMATCH;
	enum kv_status status = put_at(store, place, kv_store_value_size(store, place), op);
	if (status == KV_OK)
		kv_store_changed(store, place);
	return status;
}

/* Replaces a part of the value in place. */
static enum kv_status
write_part(struct kv_store *store, const struct kv_place *place, const struct kv_op *op)
{
	if (place->record == 0)
		return KV_NOT_FOUND;
	uint32_t size = kv_store_value_size(store, place);
	if ((uint64_t)op->offset + op->value_size > size ||
	    kv_store_type(store, place) != KV_STRING)
		return KV_MISMATCH;
	kv_record_write(&store->heap, place->record, op->offset, op->value, op->value_size);
	kv_store_changed(store, place);
	return KV_OK;
}

/* Answers with the value. Returns the reply's size. */
static uint32_t
get(const struct kv_store *store, const struct kv_op *op, uint8_t *reply, uint32_t capacity)
{
	struct kv_place place = kv_store_find(store, op->key, op->key_size);
	enum kv_status status = KV_OK;
	if (place.record == 0)
		status = KV_NOT_FOUND;
	else if (kv_store_type(store, &place) != KV_STRING)
		status = KV_MISMATCH;
	else if (kv_store_value_size(store, &place) > capacity - KV_REPLY_HEADER_SIZE)
		status = KV_TOO_LARGE;
	if (status != KV_OK) {
		kv_reply_encode(reply, status, 0);
		return KV_REPLY_HEADER_SIZE;
	}
	uint32_t size = kv_store_value_size(store, &place);
	kv_reply_encode(reply, KV_OK, size);
	kv_record_read(&store->heap, place.record, reply + KV_REPLY_HEADER_SIZE);
	return KV_REPLY_HEADER_SIZE + size;
}

/* What a scan passes over: a key longer than operations have, no string, or expired. */
static bool
is_hidden(const struct kv_store *store, uint32_t ref)
{
	const struct kv_record *record = kv_record_at(&store->heap, ref);
	if (record->key_size == 0 || record->key_size > KV_KEY_SIZE_MAX)
		return true;
	return record->side != 0 && (kv_side_at(&store->heap, record->side)->type != KV_STRING ||
					kv_store_is_expired(store, ref));
}

/* Answers with the records from the key on, as many as fit. */
static uint32_t
scan(const struct kv_store *store, const struct kv_op *op, uint8_t *reply, uint32_t capacity)
{
	struct kv_key key = kv_key(op->key, op->key_size);
	struct kv_cursor cursor = kv_tree_seek(&store->keys, &key);
	enum kv_status status = KV_OK;
	uint32_t size = KV_REPLY_HEADER_SIZE;
	uint32_t count = 0;
	while (count < op->limit) {
		uint32_t ref = kv_tree_next(&store->keys, &cursor);
		if (ref == 0)
			break;
		if (is_hidden(store, ref))
			continue;
		const struct kv_record *record = kv_record_at(&store->heap, ref);
		uint32_t value_size = kv_record_size(&store->heap, ref);
		uint32_t head = KV_SCAN_RECORD_HEADER_SIZE + record->key_size;
		if (head + value_size > capacity - size) {
			/* Not even one fits: asking for the rest would not help. */
			status = count == 0 ? KV_TOO_LARGE : KV_PARTIAL;
			break;
		}
		memcpy(reply + size, &value_size, 4);
		reply[size + 4] = (uint8_t)record->key_size;
		memcpy(reply + size + KV_SCAN_RECORD_HEADER_SIZE, record->key, record->key_size);
		kv_record_read(&store->heap, ref, reply + size + head);
		size += head + value_size;
		count++;
	}
	kv_reply_encode(reply, status, count);
	return size;
}

static enum kv_status
change(struct kv_store *store, const struct kv_op *op)
{
	enum kv_status status = KV_INVALID;
	struct kv_place place = kv_store_claim(store, op->key, op->key_size);
	switch (op->kind) {
	case KV_PUT:
		status = put(store, &place, op);
		break;
	case KV_DELETE:
		status = remove_record(store, &place);
		break;
	case KV_CAS:
		status = compare_and_swap(store, &place, op);
		break;
	case KV_APPEND:
		status = append(store, &place, op);
		break;
	case KV_WRITE:
		status = write_part(store, &place, op);
		break;
	case KV_GET:
	case KV_SCAN:
		break;
	}
	return status;
}

static uint32_t
run(struct kv_store *store, const struct kv_op *op, uint8_t *reply, uint32_t capacity)
{
	if (op->kind == KV_GET)
		return get(store, op, reply, capacity);
	if (op->kind == KV_SCAN)
		return scan(store, op, reply, capacity);
	kv_store_collect(store, 1);
	enum kv_status status = change(store, op);
	for (uint32_t i = 0; status == KV_NO_SPACE && op->compacts && i < STEPS_MAX; i++) {
		if (kv_store_has_garbage(store))
			(void)kv_store_reclaim(store);
		else if (kv_compact_is_due(store))
			(void)kv_compact_step(store);
		else
			break;
		status = change(store, op);
	}
	kv_reply_encode(reply, status, 0);
	return KV_REPLY_HEADER_SIZE;
}
