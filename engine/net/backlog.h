/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A FIFO of received messages that wait until their shard has room for a step. Messages are
 * copied into one ring of bytes, so each takes memory by its size. The ring restarts at its
 * beginning whenever it is empty, so only a long queue touches much of it. Owned by one shard.
 */
#ifndef OSKR_ENGINE_BACKLOG_H
#define OSKR_ENGINE_BACKLOG_H

#include <string.h>

#include "engine/api/message.h"
#include "engine/base/check.h"

/* Positions count bytes since the ring was last empty: released <= read <= written. */
struct backlog {
	uint8_t *bytes; /* aligned to 8 */
	uint64_t size;	/* a multiple of 8 */
	uint64_t released;
	uint64_t read;
	uint64_t written;
};

/* Precedes each message. */
struct backlog_entry {
	uint32_t body_size;
	bool own;
	bool wraps; /* no message follows: the next entry is at the ring's beginning */
};
static_assert(sizeof(struct backlog_entry) == MESSAGE_ALIGNMENT, "messages stay aligned");

static inline bool
backlog_empty(const struct backlog *b)
{
	return b->read == b->written;
}

static inline struct backlog_entry *
backlog_at(const struct backlog *b, uint64_t position)
{
	return (struct backlog_entry *)(void *)(b->bytes + position % b->size);
}

static inline uint64_t
backlog_space(const struct message_header *header)
{
	return sizeof(struct backlog_entry) + (((uint64_t)header->size + 7) & ~7ull);
}

/* Appends a copy of a parsed message. False: the ring is full, and nothing has changed. */
static inline bool
backlog_push(struct backlog *b, const struct message *m)
{
	uint64_t space = backlog_space(m->header);
	uint64_t to_end = b->size - b->written % b->size;
	uint64_t skipped = space > to_end ? to_end : 0;
	if (b->written + skipped + space - b->released > b->size)
		return false;
	if (skipped > 0)
		backlog_at(b, b->written)->wraps = true;
	struct backlog_entry *entry = backlog_at(b, b->written + skipped);
	*entry = (struct backlog_entry){.body_size = m->body_size, .own = m->own};
	memcpy(entry + 1, m->header, m->header->size);
	b->written += skipped + space;
	return true;
}

/* Removes the oldest message. Its bytes stay valid until backlog_release(). */
static inline struct message
backlog_pop(struct backlog *b)
{
	check(!backlog_empty(b));
	if (backlog_at(b, b->read)->wraps)
		b->read += b->size - b->read % b->size;
	const struct backlog_entry *entry = backlog_at(b, b->read);
	const struct message_header *header = (const void *)(entry + 1);
	const uint8_t *body = (const uint8_t *)(header + 1);
	b->read += backlog_space(header);
	return (struct message){
	    header, body, body + entry->body_size, entry->body_size, entry->own};
}

/* Frees the memory of all removed messages. */
static inline void
backlog_release(struct backlog *b)
{
	if (backlog_empty(b))
		b->read = b->written = 0;
	b->released = b->read;
}

#endif
