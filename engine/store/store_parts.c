/* SPDX-License-Identifier: Apache-2.0 */
/* See store_parts.h. The executor's core. */
#include "engine/store/store_parts.h"

#include "engine/store/store_commands.h"

enum { TICKET_SIZE = 16, KEY_SIZE = TICKET_SIZE + 8 };

/* Big-endian, so that the oldest answer comes first. */
struct part_key {
	uint64_t words[3];
};

void
parts_command_run(struct store_call *c, uint32_t id, struct store_words arguments)
{
	static_assert(STORE_PARTS_WORK_MAX == 5000000 && STORE_PARTS_STRINGS_MAX == 4000000 &&
			  STORE_PARTS_STRINGS_COSTLY == 250000,
	    "the errors name them");
	static const char too_much_work[] = "-ERR reads exceed 5000000 units of work\r\n";
	struct store_parts *parts = c->parts;
	bool reads = parts_command_reads(id);
	if (reads && parts->work <= 0) {
		store_limit_error(c, too_much_work);
		return;
	}
	uint32_t strings = STORE_PARTS_STRINGS_MAX - parts->strings_count;
	bool costly = (!reads || id == COMMAND_SRANDMEMBER || id == COMMAND_HRANDFIELD ||
			  id == COMMAND_ZRANDMEMBER) &&
		      strings > STORE_PARTS_STRINGS_COSTLY;
	strings = 1 + (costly ? STORE_PARTS_STRINGS_COSTLY : strings);
	uint32_t begin = c->answer.size;
	int64_t work = c->work;
	c->work = reads ? parts->work : work;
	c->answer.strings_left = strings;
	store_command_run(c, (enum command_id)id, arguments);
	if (reads) {
		parts->work = c->work;
		c->work = work;
	}
	parts->strings_count += strings - c->answer.strings_left;
	const char *error = reads && c->answer.full && parts->work <= 0 ? too_much_work : NULL;
	if (c->answer.strings_left == 0)
		error = costly ? "-ERR answer exceeds 250000 strings\r\n"
			       : "-ERR answer exceeds 4000000 strings\r\n";
	if (error != NULL) {
		c->answer.size = begin;
		c->answer.full = false;
		store_limit_error(c, error);
	}
	c->answer.strings_left = 0;
}

static struct kv_tree
tree_of(struct kv_store *store)
{
	return (struct kv_tree){.heap = &store->kept, .header = &store->header->parts.tree};
}

static struct kv_key
key_of(const struct commands_part *part, uint32_t offset, struct part_key *bytes)
{
	*bytes = (struct part_key){{__builtin_bswap64(part->kept_ms),
	    __builtin_bswap64(part->ticket), __builtin_bswap64(offset)}};
	return kv_key((const uint8_t *)bytes, KEY_SIZE);
}

static void
record_remove(struct kv_tree *tree, uint32_t record)
{
	struct kv_key key = kv_record_key(tree->heap, record);
	kv_tree_remove(tree, &key);
	kv_record_free(tree->heap, record);
}

/* Frees the answer's parts, up to the record `spared`. */
static void
drop_until(struct kv_tree *tree, const struct commands_part *part, uint32_t spared)
{
	struct part_key bytes;
	struct kv_key first = key_of(part, 0, &bytes);
	for (;;) {
		struct kv_cursor cursor = kv_tree_seek(tree, &first);
		uint32_t record = kv_tree_next(tree, &cursor);
		if (record == 0 || record == spared ||
		    memcmp(kv_record_key(tree->heap, record).bytes, &bytes, TICKET_SIZE) != 0)
			return;
		record_remove(tree, record);
	}
}

void
parts_drop(struct kv_store *store, const struct commands_part *part)
{
	struct kv_tree tree = tree_of(store);
	drop_until(&tree, part, 0);
}

void
parts_expire(struct kv_store *store)
{
	struct kv_tree tree = tree_of(store);
	while (tree.header->count > 0) {
		const struct kv_node *root = kv_heap_at(tree.heap, tree.header->root);
		/* The agreed time may have been set back. */
		if (kv_lease_now_ms(store) - root->heads[0] <= STORE_PARTS_LEASE_MS)
			return;
		record_remove(&tree, root->records[0]);
	}
}

static uint32_t
size_at(const struct store_call *c, uint32_t offset)
{
	uint32_t left = c->answer.size - offset;
	return left < c->parts->part_size ? left : c->parts->part_size;
}

bool
parts_keep(struct store_call *c)
{
	struct kv_store *store = c->store;
	struct kv_parts *header = &store->header->parts;
	struct kv_tree tree = tree_of(store);
	struct commands_part part = {
	    .kept_ms = kv_lease_now_ms(store), .ticket = header->tickets + 1};
	uint32_t step = c->parts->part_size;
	if (c->answer.size <= step)
		return true;
	/* All space is taken before any is written: a failure is cheap. */
	for (uint32_t pass = 0; pass < 2; pass++) {
		for (uint32_t offset = step; offset < c->answer.size; offset += step) {
			struct part_key bytes;
			struct kv_key key = key_of(&part, offset, &bytes);
			if (pass == 1) {
				kv_record_write(tree.heap, kv_tree_find(&tree, &key), 0,
				    c->answer.bytes + offset, size_at(c, offset));
				continue;
			}
			uint32_t record = kv_record_create(tree.heap, &key, size_at(c, offset));
			if (record != 0 && kv_tree_insert(&tree, record))
				continue;
			if (record != 0)
				kv_record_free(tree.heap, record);
			drop_until(&tree, &part, 0);
			return false;
		}
	}
	state_modify(store->state, header, sizeof(*header));
	header->tickets++;
	c->work -= (int64_t)(c->answer.size / STATE_PAGE_SIZE) * STORE_WORK_WRITE;
	c->parts->part = part;
	return true;
}

/* The reply has room for a part and its header. Returns where the part goes. */
static uint8_t *
header_write(struct store_answer *reply, const struct commands_part *part, uint32_t size)
{
	uint8_t *at = answer_take(reply, (uint32_t)sizeof(*part) + size);
	check(at != NULL);
	memcpy(at, part, sizeof(*part));
	return at + sizeof(*part);
}

bool
parts_cut(const struct store_call *c, struct store_answer *reply)
{
	const struct commands_part *asked = &c->parts->part;
	struct commands_part part = *asked;
	part.size = c->answer.size;
	if (part.ticket == 0 && part.size > c->parts->part_size) {
		struct kv_key all = kv_key(c->answer.bytes, part.size);
		part.digest = kv_index_hash(&c->store->index, &all);
	}
	if (part.offset > 0 &&
	    (part.offset >= part.size || part.size != asked->size || part.digest != asked->digest))
		return false;
	uint32_t size = size_at(c, part.offset);
	memcpy(header_write(reply, &part, size), c->answer.bytes + part.offset, size);
	return true;
}

bool
parts_fetch(struct kv_store *store, const struct commands_part *part, struct store_answer *reply)
{
	struct kv_tree tree = tree_of(store);
	struct part_key bytes;
	struct kv_key key = key_of(part, part->offset, &bytes);
	uint32_t record = kv_tree_find(&tree, &key);
	if (record == 0)
		return false;
	uint32_t size = kv_record_size(tree.heap, record);
	if (sizeof(*part) + size > reply->capacity)
		return false;
	kv_record_read(tree.heap, record, header_write(reply, part, size));
	/* If this reply is lost, the part is asked for again. Nobody comes after the last one. */
	drop_until(&tree, part, part->offset + size < part->size ? record : 0);
	store->state->statistics.work += size / STATE_PAGE_SIZE;
	return true;
}

/* ---- uploads: at offset 0, which no kept part has ---- */

static uint32_t
upload_find(struct kv_store *store, const struct commands_part *part)
{
	struct kv_tree tree = tree_of(store);
	struct part_key bytes;
	struct kv_key key = key_of(part, 0, &bytes);
	return kv_tree_find(&tree, &key);
}

/* Takes all of its space at once, in place of what the ticket had. False: there is none. */
static bool
upload_begin(struct kv_store *store, struct commands_part *part)
{
	static_assert((int)COMMANDS_UPLOAD_SIZE_MAX <= (int)KV_RECORD_VALUE_SIZE_MAX, "it fits");
	struct kv_parts *header = &store->header->parts;
	struct kv_tree tree = tree_of(store);
	struct part_key bytes;
	parts_drop(store, part);
	state_modify(store->state, header, sizeof(*header));
	part->kept_ms = kv_lease_now_ms(store);
	part->ticket = ++header->tickets;
	struct kv_key key = key_of(part, 0, &bytes);
	uint32_t record = kv_record_create(tree.heap, &key, part->size);
	if (record == 0 || kv_tree_insert(&tree, record))
		return record != 0;
	kv_record_free(tree.heap, record);
	return false;
}

/* The start of its lease is in its key. Returns the record; 0: no space, and it is freed. */
static uint32_t
upload_renew(struct kv_store *store, struct commands_part *part, uint32_t record)
{
	struct kv_tree tree = tree_of(store);
	struct part_key bytes;
	struct kv_key key = key_of(part, 0, &bytes);
	uint8_t *stored = kv_record_at(tree.heap, record)->key;
	kv_tree_remove(&tree, &key);
	part->kept_ms = kv_lease_now_ms(store);
	(void)key_of(part, 0, &bytes);
	state_modify(store->state, stored, KEY_SIZE);
	memcpy(stored, &bytes, KEY_SIZE);
	if (kv_tree_insert(&tree, record))
		return record;
	kv_record_free(tree.heap, record);
	return 0;
}

void
store_upload(struct store_call *c)
{
	const struct command_argument *piece = &c->arguments[1];
	struct commands_part part = {0};
	static_assert(sizeof(part) + sizeof("$32\r\n\r\n") <= STORE_ANSWER_SMALL, "it has room");
	if (c->arguments[0].size == sizeof(part))
		memcpy(&part, c->arguments[0].bytes, sizeof(part));
	if (part.size == 0 || part.size > COMMANDS_UPLOAD_SIZE_MAX ||
	    (uint64_t)part.offset + piece->size > part.size) {
		store_syntax_error(c);
		return;
	}
	if (part.offset == 0 && !upload_begin(c->store, &part)) {
		store_space_error(c);
		return;
	}
	uint32_t record = upload_find(c->store, &part);
	if (record != 0 && kv_lease_now_ms(c->store) - part.kept_ms > STORE_PARTS_LEASE_MS / 2)
		record = upload_renew(c->store, &part, record);
	if (record == 0 || kv_record_size(&c->store->kept, record) != part.size) {
		store_uploaded(c);
		return;
	}
	kv_record_write(&c->store->kept, record, part.offset, piece->bytes, piece->size);
	c->work -=
	    STORE_WORK_WRITE + (part.offset == 0 ? part.size : piece->size) / STATE_PAGE_SIZE;
	part.offset += piece->size;
	answer_bulk(&c->answer, (const uint8_t *)&part, sizeof(part));
}

/* It runs only if there is no upload to take its place. */
void
store_uploaded(struct store_call *c)
{
	static_assert(STORE_PARTS_LEASE_MS / 2 == 30000, "the error names it");
	store_limit_error(
	    c, "-ERR not executed: replicating the request stalled for over 30 s\r\n");
}

uint32_t
parts_upload_read(struct kv_store *store, const struct commands_part *part, uint8_t *bytes)
{
	uint32_t record = upload_find(store, part);
	if (record == 0)
		return 0;
	kv_record_read(&store->kept, record, bytes);
	return kv_record_size(&store->kept, record);
}
