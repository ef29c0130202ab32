/* SPDX-License-Identifier: Apache-2.0 */
/*
 * See kv_waits.h. One tree holds both kinds of records; numbers in keys are big-endian:
 *
 *     waiter   0 (8) | mailbox (8) | id (8)                     struct waiter
 *     place    hash, odd (8) | type (8) | group (8) | ticket (8)   struct place
 */
#include "engine/kv/kv_waits.h"

#include "engine/base/check.h"

enum {
	WAITER_KEY_SIZE = 24,
	GROUP_KEY_SIZE = 24,
	TYPE_KEY_SIZE = 16,
	PLACE_KEY_SIZE = 32,
	TURNS_MAX = 64, /* that one change of a key gives; each claim gives more */
	OLD_MS = KV_MAIL_CLAIM_MS - KV_MAIL_TURN_MS,
};

struct waiter {
	uint64_t id;
	uint32_t box;
	uint32_t first;	  /* place */
	uint32_t turn;	  /* 1 + the number of the key that gave it one; 0: it has none */
	uint32_t turn_ms; /* when; modulo 2^32 */
};

struct place {
	uint32_t waiter;
	uint32_t next; /* of the same waiter */
	uint32_t index;
	uint32_t reserved;
	uint64_t sleeps; /* the header's, when all of its queue last had a turn */
};

struct name {
	uint64_t words[4];
};

static struct name
name_of(uint64_t a, uint64_t b, uint64_t c, uint64_t d)
{
	return (struct name){{__builtin_bswap64(a), __builtin_bswap64(b), __builtin_bswap64(c),
	    __builtin_bswap64(d)}};
}

static struct name
place_name(const struct kv_queue *queue, uint64_t ticket)
{
	return name_of(queue->hash | 1, queue->type, queue->group, ticket);
}

static struct kv_key
key_of(const struct name *name, uint32_t size)
{
	return kv_key((const uint8_t *)name, size);
}

/* The queue that a place is in. */
static struct kv_queue
queue_of(const struct kv_store *store, uint32_t record)
{
	struct name name;
	memcpy(&name, kv_record_key(&store->kept, record).bytes, PLACE_KEY_SIZE);
	return (struct kv_queue){__builtin_bswap64(name.words[0]),
	    (enum kv_type)__builtin_bswap64(name.words[1]), __builtin_bswap64(name.words[2])};
}

static struct waiter
waiter_read(const struct kv_store *store, uint32_t record)
{
	struct waiter waiter;
	kv_record_read(&store->kept, record, (uint8_t *)&waiter);
	return waiter;
}

static void
waiter_write(struct kv_store *store, uint32_t record, const struct waiter *waiter)
{
	kv_record_write(&store->kept, record, 0, (const uint8_t *)waiter, sizeof(*waiter));
}

static struct place
place_read(const struct kv_store *store, uint32_t record)
{
	struct place place;
	kv_record_read(&store->kept, record, (uint8_t *)&place);
	return place;
}

static void
place_write(struct kv_store *store, uint32_t record, const struct place *place)
{
	kv_record_write(&store->kept, record, 0, (const uint8_t *)place, sizeof(*place));
}

/* Records whose keys begin alike. */
struct walk {
	struct kv_cursor cursor;
	struct name name;
	uint32_t prefix_size;
};

static struct walk
walk_from(const struct kv_store *store, struct name name, uint32_t size, uint32_t prefix_size)
{
	struct kv_key key = key_of(&name, size);
	return (struct walk){kv_tree_seek(&store->waits, &key), name, prefix_size};
}

static struct walk
walk_queue(const struct kv_store *store, const struct kv_queue *queue)
{
	return walk_from(store, place_name(queue, 0), GROUP_KEY_SIZE, GROUP_KEY_SIZE);
}

static struct walk
walk_waiters(const struct kv_store *store, uint32_t box)
{
	return walk_from(store, name_of(0, box, 0, 0), TYPE_KEY_SIZE, TYPE_KEY_SIZE);
}

/* 0: there is no other. */
static uint32_t
walk_next(const struct kv_store *store, struct walk *walk)
{
	uint32_t record = kv_tree_next(&store->waits, &walk->cursor);
	if (record == 0 ||
	    memcmp(kv_record_key(&store->kept, record).bytes, &walk->name, walk->prefix_size) != 0)
		return 0;
	return record;
}

static struct kv_mail_header *
header_modify(struct kv_store *store)
{
	state_modify(store->state, &store->header->mail, sizeof(store->header->mail));
	return &store->header->mail;
}

static void
record_remove(struct kv_store *store, uint32_t record)
{
	struct kv_key key = kv_record_key(&store->kept, record);
	kv_tree_remove(&store->waits, &key);
	kv_record_free(&store->kept, record);
}

static uint32_t
record_add(struct kv_store *store, const struct kv_key *key, uint32_t value_size)
{
	uint32_t record = kv_record_create(&store->kept, key, value_size);
	if (record == 0 || kv_tree_insert(&store->waits, record))
		return record;
	kv_record_free(&store->kept, record);
	return 0;
}

uint32_t
kv_waits_find(const struct kv_store *store, uint32_t box, uint64_t id)
{
	struct name name = name_of(0, box, id, 0);
	struct kv_key key = key_of(&name, WAITER_KEY_SIZE);
	return kv_tree_find(&store->waits, &key);
}

uint32_t
kv_waits_add(struct kv_store *store, uint32_t box, uint64_t id)
{
	struct name name = name_of(0, box, id, 0);
	struct kv_key key = key_of(&name, WAITER_KEY_SIZE);
	uint32_t record = record_add(store, &key, sizeof(struct waiter));
	if (record == 0)
		return 0;
	waiter_write(store, record, &(struct waiter){.id = id, .box = box});
	header_modify(store)->sleeps++;
	return record;
}

bool
kv_waits_join(struct kv_store *store, uint32_t waiter, const struct kv_queue *queue,
    uint64_t ticket, uint32_t index)
{
	struct name name = place_name(queue, ticket);
	struct kv_key key = key_of(&name, PLACE_KEY_SIZE);
	if (kv_tree_find(&store->waits, &key) != 0)
		return true; /* the command names the key twice */
	uint32_t record = record_add(store, &key, sizeof(struct place));
	if (record == 0)
		return false;
	struct waiter w = waiter_read(store, waiter);
	place_write(
	    store, record, &(struct place){.waiter = waiter, .next = w.first, .index = index});
	w.first = record;
	waiter_write(store, waiter, &w);
	header_modify(store)->grouped_count += queue->group != 0;
	return true;
}

uint32_t
kv_waits_turn(const struct kv_store *store, uint32_t waiter)
{
	return waiter_read(store, waiter).turn - 1;
}

void
kv_waits_sleep(struct kv_store *store, uint32_t waiter)
{
	struct waiter w = waiter_read(store, waiter);
	if (w.turn == 0)
		return;
	w.turn = 0;
	waiter_write(store, waiter, &w);
	kv_mail_modify(store, w.box)->turns_count--;
	header_modify(store)->sleeps++;
}

static void
retry_all(struct kv_store *store, uint32_t box)
{
	struct kv_mailbox *m = kv_mail_modify(store, box);
	m->retries++;
	m->news = true;
}

/* Gives the waiter of this place a turn, unless it has one. Leaves the tree as it is. */
static void
turn_give(struct kv_store *store, uint32_t record)
{
	struct place place = place_read(store, record);
	struct waiter w = waiter_read(store, place.waiter);
	if (w.turn != 0)
		return;
	w.turn = place.index + 1;
	w.turn_ms = (uint32_t)kv_lease_now_ms(store);
	waiter_write(store, place.waiter, &w);
	struct kv_mailbox *m = kv_mail_modify(store, w.box);
	if (m->turns_count++ == 0) {
		m->owed_ms = kv_lease_now_ms(store);
		m->turn_ms = w.turn_ms;
	}
	const struct {
		struct kv_mail_entry entry;
		uint64_t id;
	} mail = {{.size = sizeof(w.id), .kind = KV_MAIL_TURN}, w.id};
	uint32_t spare = 0;
	if (kv_mail_reserve(store, w.box, sizeof(mail), &spare))
		kv_mail_write(store, w.box, &mail, sizeof(mail), &spare);
	else
		retry_all(store, w.box);
}

void
kv_waits_remove(struct kv_store *store, uint32_t waiter, bool pass)
{
	struct waiter w = waiter_read(store, waiter);
	kv_waits_sleep(store, waiter);
	for (uint32_t record = w.first, next; record != 0; record = next) {
		struct kv_queue queue = queue_of(store, record);
		next = place_read(store, record).next;
		record_remove(store, record);
		header_modify(store)->grouped_count -= queue.group != 0;
		if (!pass || w.turn == 0 || (queue.type == KV_STREAM && queue.group == 0))
			continue;
		struct walk walk = walk_queue(store, &queue);
		uint32_t first = walk_next(store, &walk);
		if (first != 0)
			turn_give(store, first);
	}
	record_remove(store, waiter);
}

uint64_t
kv_waits_ahead(const struct kv_store *store, const struct kv_queue *queue, uint64_t ticket)
{
	if (store->header->mail.waits.count == 0)
		return 0;
	struct name name = place_name(queue, ticket);
	struct kv_key own = key_of(&name, PLACE_KEY_SIZE);
	struct kv_key first = key_of(&name, GROUP_KEY_SIZE);
	return kv_tree_rank(&store->waits, &own) - kv_tree_rank(&store->waits, &first);
}

/*
 * One waiter for each element. A front end claims turns in their order, but two front ends would
 * race, so a waiter of another one gets its turn only when those before it have gone.
 */
static void
poppers_wake(struct kv_store *store, const struct kv_queue *queue, uint32_t count)
{
	struct walk walk = walk_queue(store, queue);
	uint32_t box = 0;
	uint32_t record;
	for (uint32_t i = 0; i < count && i < TURNS_MAX && (record = walk_next(store, &walk));
	     i++) {
		uint32_t own = waiter_read(store, place_read(store, record).waiter).box;
		if (box != 0 && own != box)
			return;
		box = own;
		turn_give(store, record);
	}
}

/* Readers take nothing away, so all get a turn. Of each consumer group, the first waiter does. */
static void
readers_wake(struct kv_store *store, struct kv_queue queue)
{
	struct walk walk = walk_queue(store, &queue);
	uint32_t record = walk_next(store, &walk);
	if (record != 0 && place_read(store, record).sleeps != store->header->mail.sleeps) {
		struct place first = place_read(store, record);
		first.sleeps = store->header->mail.sleeps;
		place_write(store, record, &first);
		for (; record != 0; record = walk_next(store, &walk))
			turn_give(store, record);
	}
	while (queue.group++ != UINT64_MAX) {
		walk = walk_from(store, place_name(&queue, 0), GROUP_KEY_SIZE, TYPE_KEY_SIZE);
		record = walk_next(store, &walk);
		if (record == 0)
			return;
		turn_give(store, record);
		queue = queue_of(store, record);
	}
}

void
kv_waits_wake(struct kv_store *store, uint64_t hash, uint32_t side)
{
	const struct kv_side *value = kv_side_at(&store->heap, side);
	const struct kv_queue queue = {.hash = hash, .type = (enum kv_type)value->type};
	if (queue.type == KV_LIST || queue.type == KV_ZSET)
		poppers_wake(store, &queue, value->count);
	else if (queue.type == KV_STREAM)
		readers_wake(store, queue);
}

/*
 * The mailbox has a bound on the age of its turns. Only when that runs out are they looked at.
 * An old turn may be due to an outage or a jump of the agreed time, so its last KV_MAIL_TURN_MS
 * count from the request that finds it. The bound is set for that moment: a turn that is older than
 * the bound has been found before.
 */
bool
kv_waits_are_overdue(struct kv_store *store, uint32_t box)
{
	uint32_t now_ms = (uint32_t)kv_lease_now_ms(store);
	uint32_t bound_ms = now_ms - kv_mail_at(store, box)->turn_ms;
	uint32_t oldest_ms = 0;
	if (bound_ms < OLD_MS)
		return false;
	struct walk walk = walk_waiters(store, box);
	for (uint32_t waiter; (waiter = walk_next(store, &walk)) != 0;) {
		struct waiter w = waiter_read(store, waiter);
		if (w.turn != 0 && now_ms - w.turn_ms > oldest_ms)
			oldest_ms = now_ms - w.turn_ms;
	}
	if (oldest_ms > bound_ms && oldest_ms > KV_MAIL_CLAIM_MS)
		return true;
	bound_ms = oldest_ms < OLD_MS ? oldest_ms : OLD_MS - KV_MAIL_TURN_MS - 1;
	kv_mail_modify(store, box)->turn_ms = now_ms - bound_ms;
	return false;
}

void
kv_waits_forget(struct kv_store *store, uint32_t box)
{
	for (;;) {
		struct walk walk = walk_waiters(store, box);
		uint32_t waiter = walk_next(store, &walk);
		if (waiter == 0)
			break;
		kv_waits_remove(store, waiter, true);
	}
	check(kv_mail_at(store, box)->turns_count == 0);
	retry_all(store, box);
}

void
kv_waits_rouse(struct kv_store *store)
{
	uint32_t box = store->header->mail.waits.count != 0 ? store->header->mail.first : 0;
	for (; box != 0; box = kv_mail_at(store, box)->next)
		retry_all(store, box);
}

void
kv_waits_check(const struct kv_store *store)
{
	uint64_t count = 0;
	uint64_t grouped = 0;
	const struct kv_mailbox *m;
	for (uint32_t box = store->header->mail.first; box != 0; box = m->next) {
		struct walk walk = walk_waiters(store, box);
		uint32_t turns = 0;
		m = kv_mail_at(store, box);
		for (uint32_t waiter; (waiter = walk_next(store, &walk)) != 0; count++) {
			struct waiter w = waiter_read(store, waiter);
			turns += w.turn != 0;
			for (uint32_t at = w.first; at != 0;
			     at = place_read(store, at).next, count++) {
				check(place_read(store, at).waiter == waiter);
				grouped += queue_of(store, at).group != 0;
			}
		}
		check(turns == m->turns_count);
	}
	check(count == store->header->mail.waits.count);
	check(grouped == store->header->mail.grouped_count);
}
