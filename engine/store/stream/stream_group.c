/* SPDX-License-Identifier: Apache-2.0 */
/* Groups, consumers and their pending entries. See stream.h. The executor's core. */
#include "engine/store/stream/stream.h"

static bool
named_read(struct stream *s, enum stream_kind kind, const struct command_argument *name,
    void *value, uint32_t size)
{
	struct element_key key;
	stream_key_named(s, kind, name, &key);
	uint32_t record = s->collection.side == 0 ? 0 : element_find(s->c, &key);
	if (record != 0)
		stream_read(s, record, value, size);
	s->c->work -= 2;
	return record != 0;
}

static bool
named_write(struct stream *s, enum stream_kind kind, const struct command_argument *name,
    const void *value, uint32_t size)
{
	struct element_key key;
	stream_key_named(s, kind, name, &key);
	uint32_t record = s->c->limit == KV_OK ? stream_put(s, &key, size) : 0;
	if (record != 0)
		stream_write(s, record, value, size);
	return record != 0;
}

bool
stream_group_find(struct stream *s, const struct command_argument *name)
{
	s->group_name = *name;
	return named_read(s, STREAM_GROUP, name, &s->group, sizeof(s->group));
}

bool
stream_consumer_find(struct stream *s, const struct command_argument *name)
{
	s->consumer_name = *name;
	return named_read(s, STREAM_CONSUMER, name, &s->consumer, sizeof(s->consumer));
}

bool
stream_group_save(struct stream *s)
{
	return named_write(s, STREAM_GROUP, &s->group_name, &s->group, sizeof(s->group));
}

bool
stream_consumer_save(struct stream *s)
{
	return named_write(
	    s, STREAM_CONSUMER, &s->consumer_name, &s->consumer, sizeof(s->consumer));
}

uint32_t
stream_number_take(struct stream *s)
{
	if (s->header.numbers == UINT32_MAX) {
		s->c->limit = KV_NO_SPACE;
		return 0;
	}
	s->header.numbers++;
	stream_write(s, stream_at(s, STREAM_HEADER, STREAM_ID_MIN), &s->header, sizeof(s->header));
	return s->header.numbers;
}

bool
stream_consumer_see(struct stream *s, const struct command_argument *name)
{
	if (!stream_consumer_find(s, name)) {
		s->consumer = (struct stream_consumer){.number = stream_number_take(s)};
		s->group.consumers_count++;
		store_notify(s->c, "t xgroup-createconsumer", &s->collection.place);
	}
	s->consumer.seen_ms = s->c->store->now_ms;
	return stream_consumer_save(s);
}

bool
stream_name_fits(struct store_call *c, const struct command_argument *name)
{
	if (name->size <= STREAM_NAME_SIZE_MAX)
		return true;
	store_limit_error(c, "-ERR name of a group or a consumer exceeds 512 bytes\r\n");
	return false;
}
static_assert(STREAM_NAME_SIZE_MAX == 512, "the error names it");

bool
stream_group_of(struct store_call *c, struct stream *s)
{
	if (!stream_find(c, &c->arguments[0], s))
		return false;
	if (stream_group_find(s, &c->arguments[1]))
		return true;
	store_quoting_error(c, "-NOGROUP No such key '%s' or consumer group '%s'", &c->arguments[0],
	    &c->arguments[1]);
	return false;
}

/* ---- pending entries --------------------------------------------------- */

struct command_argument
stream_owner(const struct stream *s, uint32_t record, uint8_t bytes[STREAM_NAME_SIZE_MAX])
{
	const struct kv_heap *heap = &s->c->store->heap;
	uint32_t offset = sizeof(struct stream_pending);
	uint32_t size = kv_record_size(heap, record) - offset;
	kv_record_read_part(heap, record, offset, bytes, size);
	return (struct command_argument){bytes, size};
}

void
stream_pending_remove(struct stream *s, uint32_t record)
{
	uint8_t bytes[STREAM_NAME_SIZE_MAX];
	struct command_argument name = stream_owner(s, record, bytes);
	struct stream owner = *s;
	bool found = stream_consumer_find(&owner, &name);
	check(found);
	stream_remove(s, stream_at(&owner, STREAM_OWNED, stream_id_at(s, record)));
	stream_remove(s, record);
	s->group.pending_count--;
	if (owner.consumer.number == s->consumer.number) {
		s->consumer.pending_count--;
		return;
	}
	owner.consumer.pending_count--;
	(void)stream_consumer_save(&owner); /* in place */
}

bool
stream_pending_assign(struct stream *s, struct stream_id id, const struct stream_pending *pending)
{
	const struct command_argument *name = &s->consumer_name;
	struct element_key key;
	uint32_t record = stream_at(s, STREAM_PENDING, id);
	if (record != 0)
		stream_pending_remove(s, record);
	stream_key(s, STREAM_PENDING, id, &key);
	record = stream_put(s, &key, (uint32_t)sizeof(*pending) + name->size);
	if (record == 0)
		return false;
	stream_write(s, record, pending, sizeof(*pending));
	if (name->size > 0)
		kv_record_write(
		    &s->c->store->heap, record, sizeof(*pending), name->bytes, name->size);
	s->group.pending_count++;
	s->consumer.pending_count++;
	stream_key(s, STREAM_OWNED, id, &key);
	return stream_put(s, &key, 0) != 0;
}

/* ---- how far a group has read ------------------------------------------ */

/* May XDEL have left a gap at that id or later? */
static bool
has_gaps_from(const struct stream *s, struct stream_id id)
{
	struct stream_id deleted = s->header.deleted_max;
	return s->header.length > 0 && !stream_id_is_zero(deleted) &&
	       stream_id_compare(id, deleted) <= 0 &&
	       stream_id_compare(stream_first_id(s), deleted) <= 0;
}

/* Entries ever added up to that id. Known only at the stream's ends; else -1. */
static int64_t
added_until(const struct stream *s, struct stream_id id)
{
	const struct stream_header *h = &s->header;
	int to_last = stream_id_compare(id, h->last);
	if (h->added == 0 || to_last == 0 || (to_last < 0 && h->length == 0))
		return (int64_t)h->added;
	int to_first = stream_id_compare(id, stream_first_id(s));
	if (to_last > 0 || to_first > 0 || has_gaps_from(s, STREAM_ID_MIN))
		return -1;
	return (int64_t)(h->added - h->length) + (to_first == 0 ? 1 : 0);
}

/* Is the group's count of read entries still the number of those added up to its position? */
static bool
count_is_valid(const struct stream *s)
{
	struct stream_id at = s->group.delivered;
	/* Trimming that has passed the group has removed more entries than the group has read. */
	return s->group.read >= (int64_t)(s->header.added - s->header.length) &&
	       stream_id_compare(s->header.deleted_max, at) <= 0;
}

void
stream_group_advance(struct stream *s, struct stream_id id)
{
	/* Earlier versions overlook entries that were removed unread. The last entry mends that. */
	bool counts = s->c->version < COMMANDS_V4
			  ? s->group.read >= 0 && !has_gaps_from(s, id)
			  : count_is_valid(s) && stream_id_compare(id, s->header.last) != 0;
	if (counts)
		s->group.read += s->group.read < INT64_MAX ? 1 : 0;
	else if (s->header.added > 0)
		s->group.read = added_until(s, id);
	s->group.delivered = id;
}

bool
stream_group_lag(const struct stream *s, int64_t *lag)
{
	int64_t read = s->group.read;
	if (s->c->version >= COMMANDS_V4) {
		struct stream_id next = s->group.delivered;
		uint32_t unread =
		    stream_id_increment(&next) ? stream_ceiling(s, STREAM_ENTRY, next) : 0;
		*lag = unread == 0 ? 0 : (int64_t)s->header.length;
		if (unread == 0 || unread == stream_ceiling(s, STREAM_ENTRY, STREAM_ID_MIN))
			return true;
	}
	if (s->header.added == 0 || read < 0 || has_gaps_from(s, s->group.delivered))
		read = added_until(s, s->group.delivered);
	*lag = read < 0 ? 0 : (int64_t)s->header.added - read;
	return read >= 0;
}
