/* SPDX-License-Identifier: Apache-2.0 */
/* See kv_mail.h. The executor's core. */
#include "engine/base/check.h"
#include "engine/kv/kv_store.h"

enum {
	MAILBOX_ORDER = 1,
	BLOCK_BYTES = KV_SPAN_SIZE - sizeof(uint32_t),
	OVERDUE_MS = KV_MAIL_TURN_MS + 100, /* after which a request finds that a turn has ended */
};
static_assert(sizeof(struct kv_mailbox) <= KV_UNIT_SIZE << MAILBOX_ORDER, "fits its block");

struct block {
	uint32_t next;
	uint8_t bytes[BLOCK_BYTES];
};

static struct block *
block_at(const struct kv_store *store, uint32_t ref)
{
	return kv_heap_at(&store->kept, ref);
}

static void
block_link(struct kv_store *store, uint32_t ref, uint32_t next)
{
	state_modify(store->state, block_at(store, ref), sizeof(next));
	block_at(store, ref)->next = next;
}

/* Returns the next one. */
static uint32_t
block_free(struct kv_store *store, uint32_t ref)
{
	uint32_t next = block_at(store, ref)->next;
	kv_heap_free(&store->kept, ref, KV_ORDER_MAX);
	return next;
}

static uint64_t
blocks_count(uint64_t size)
{
	return (size + BLOCK_BYTES - 1) / BLOCK_BYTES;
}

const struct kv_mailbox *
kv_mail_at(const struct kv_store *store, uint32_t box)
{
	return kv_heap_at(&store->kept, box);
}

struct kv_mailbox *
kv_mail_modify(struct kv_store *store, uint32_t box)
{
	struct kv_mailbox *m = kv_heap_at(&store->kept, box);
	state_modify(store->state, m, sizeof(*m));
	return m;
}

uint32_t
kv_mail_find(const struct kv_store *store, uint64_t id)
{
	uint32_t box = store->header->mail.first;
	while (box != 0 && kv_mail_at(store, box)->id != id)
		box = kv_mail_at(store, box)->next;
	return box != 0 && !kv_mail_at(store, box)->closed ? box : 0;
}

uint64_t
kv_mail_serial(struct kv_store *store)
{
	struct kv_mail_header *h = &store->header->mail;
	state_modify(store->state, h, sizeof(*h));
	h->serial = store->now_us > h->serial ? store->now_us : h->serial + 1;
	return h->serial;
}

uint32_t
kv_mail_open(struct kv_store *store, uint16_t slot)
{
	struct kv_mail_header *h = &store->header->mail;
	uint32_t count = 0;
	for (uint32_t box = h->first; box != 0; box = kv_mail_at(store, box)->next)
		count++;
	uint32_t box = count < KV_MAILBOXES_MAX ? kv_heap_alloc(&store->kept, MAILBOX_ORDER) : 0;
	if (box == 0)
		return 0;
	kv_heap_reserve(&store->kept);
	uint64_t id = kv_mail_serial(store);
	*kv_mail_modify(store, box) = (struct kv_mailbox){
	    .id = id, .heard_ms = kv_lease_now_ms(store), .next = h->first, .slot = slot};
	h->first = box;
	return box;
}

void
kv_mail_free(struct kv_store *store, uint32_t box)
{
	const struct kv_mailbox *m = kv_mail_at(store, box);
	uint32_t *link = &store->header->mail.first;
	check(m->turns_count == 0 && m->topics_count == 0);
	kv_mail_drop(store, box, m->written);
	while (*link != box)
		link = &((struct kv_mailbox *)kv_heap_at(&store->kept, *link))->next;
	state_modify(store->state, link, sizeof(*link));
	*link = m->next;
	kv_heap_free(&store->kept, box, MAILBOX_ORDER);
}

void
kv_mail_heard(struct kv_store *store, uint32_t box)
{
	struct kv_mailbox *m = kv_mail_modify(store, box);
	m->heard_ms = m->owed_ms = kv_lease_now_ms(store);
	m->missed_ms = m->misses = 0;
}

bool
kv_mail_reserve(struct kv_store *store, uint32_t box, uint32_t size, uint32_t *spare)
{
	const struct kv_mailbox *m = kv_mail_at(store, box);
	uint64_t used = m->written - m->dropped;
	for (uint64_t count = blocks_count(used + size) - blocks_count(used); count > 0; count--) {
		uint32_t ref = kv_heap_alloc(&store->kept, KV_ORDER_MAX);
		if (ref == 0) {
			while (*spare != 0)
				*spare = block_free(store, *spare);
			return false;
		}
		block_link(store, ref, *spare);
		*spare = ref;
	}
	return true;
}

void
kv_mail_write(
    struct kv_store *store, uint32_t box, const void *bytes, uint32_t size, uint32_t *spare)
{
	struct kv_mailbox *m = kv_mail_modify(store, box);
	m->news = true;
	for (uint32_t done = 0; done < size;) {
		uint32_t at = (uint32_t)((m->written - m->dropped) % BLOCK_BYTES);
		if (at == 0) {
			uint32_t ref = *spare;
			check(ref != 0);
			*spare = block_at(store, ref)->next;
			block_link(store, ref, 0);
			if (m->first != 0)
				block_link(store, m->last, ref);
			else
				m->first = ref;
			m->last = ref;
		}
		uint32_t part = size - done < BLOCK_BYTES - at ? size - done : BLOCK_BYTES - at;
		uint8_t *to = block_at(store, m->last)->bytes + at;
		state_modify(store->state, to, part);
		memcpy(to, (const uint8_t *)bytes + done, part);
		m->written += part;
		done += part;
	}
}

void
kv_mail_drop(struct kv_store *store, uint32_t box, uint64_t offset)
{
	struct kv_mailbox *m = kv_mail_modify(store, box);
	check(offset <= m->written);
	while (m->first != 0 && (offset == m->written || m->dropped + BLOCK_BYTES <= offset)) {
		m->first = block_free(store, m->first);
		m->dropped = m->first != 0 ? m->dropped + BLOCK_BYTES : m->written;
	}
}

void
kv_mail_read(
    const struct kv_store *store, uint32_t box, uint64_t offset, uint8_t *bytes, uint32_t size)
{
	const struct kv_mailbox *m = kv_mail_at(store, box);
	uint64_t at = offset - m->dropped;
	check(at < BLOCK_BYTES && size <= m->written - offset);
	for (uint32_t ref = m->first; size > 0; ref = block_at(store, ref)->next, at = 0) {
		uint32_t part = size < BLOCK_BYTES - at ? size : (uint32_t)(BLOCK_BYTES - at);
		memcpy(bytes, block_at(store, ref)->bytes + at, part);
		bytes += part;
		size -= part;
	}
}

/*
 * The agreed time moves only with requests. So when a turn is not claimed, the other front ends are
 * notified: their request ends it.
 */
uint32_t
kv_mail_notices(const struct kv_store *store, struct app_notice *notices)
{
	const struct kv_mailbox *owing = NULL;
	const struct kv_mailbox *m;
	uint32_t count = 0;
	for (uint32_t box = store->header->mail.first; box != 0; box = m->next) {
		m = kv_mail_at(store, box);
		if (m->turns_count > 0 && (owing == NULL || m->owed_ms < owing->owed_ms))
			owing = m;
	}
	for (uint32_t box = store->header->mail.first; box != 0; box = m->next) {
		m = kv_mail_at(store, box);
		struct app_notice *notice = &notices[count++];
		*notice = (struct app_notice){.id = m->id, .slot = m->slot};
		if (m->news) {
			notice->number = m->collections + 1;
		} else if (owing != NULL && owing != m) {
			notice->number = 1ull << 63 | owing->owed_ms;
			notice->delay_ms = OVERDUE_MS;
		}
	}
	return count;
}

uint64_t
kv_mail_check(const struct kv_store *store)
{
	const struct kv_mailbox *m;
	uint64_t units = 0;
	uint64_t topics = 0;
	for (uint32_t box = store->header->mail.first; box != 0; box = m->next) {
		uint64_t count = 0;
		m = kv_mail_at(store, box);
		for (uint32_t ref = m->first; ref != 0; ref = block_at(store, ref)->next) {
			check(block_at(store, ref)->next != 0 || ref == m->last);
			count++;
		}
		check(count == blocks_count(m->written - m->dropped));
		check(!m->closed || (count == 0 && m->topics_count == 0 && m->turns_count == 0));
		units += (1u << MAILBOX_ORDER) + count * KV_SPAN_UNITS;
		topics += m->topics_count;
	}
	check(topics == store->header->mail.topics.count);
	return units;
}
