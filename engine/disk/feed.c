/* SPDX-License-Identifier: Apache-2.0 */
/* See feed.h. */
#include "engine/disk/feed.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/mutant.h"
#include "engine/disk/durable.h"

enum feed_flags { FEED_HELD = 1 << 0, FEED_FAILED = 1 << 1, FEED_STATELESS = 1 << 2 };

enum entry_kind {
	ENTRY_AWAITED, /* a message follows */
	ENTRY_LAZY,    /* likewise, but no send waits for it */
	ENTRY_BARRIER,
	ENTRY_SKIP, /* the rest of the ring, where the next message does not fit */
};

struct entry {
	uint32_t kind;
	uint32_t size; /* bytes up to the next entry */
};

static uint32_t
entry_size(uint32_t message_size)
{
	return (uint32_t)sizeof(struct entry) + ((message_size + 7) & ~7u);
}

uint64_t
feed_size(uint32_t message_size_max, uint32_t keeps_per_step, uint64_t slack)
{
	return (keeps_per_step + 1ull) * entry_size(message_size_max) + (slack & ~7ull) +
	       sizeof(struct entry);
}

int
feed_open(struct feed *f, uint64_t size, uint32_t message_size_max)
{
	check(size % sizeof(struct entry) == 0);
	*f = (struct feed){
	    .ring = malloc(size),
	    .size = size,
	    .record_size = entry_size(message_size_max),
	    .writer.pause = 1,
	    .reader.pause = 1,
	    .from_writer.pause = 1,
	    .from_reader.pause = 1,
	};
	return f->ring != NULL ? 0 : -ENOMEM;
}

void
feed_close(struct feed *f)
{
	free(f->ring);
	f->ring = NULL;
}

static uint64_t
load(const _Atomic uint64_t *word)
{
	return atomic_load_explicit(word, memory_order_acquire);
}

/* By the word's one writer. An unchanged word stays in the other core's cache. */
static void
publish(_Atomic uint64_t *word, uint64_t value, _Atomic uint64_t *version)
{
	if (atomic_load_explicit(word, memory_order_relaxed) == value)
		return;
	atomic_store_explicit(word, value, memory_order_release);
	atomic_store_explicit(
	    version, atomic_load_explicit(version, memory_order_relaxed) + 1, memory_order_release);
}

/* ---- The pillar ------------------------------------------------------------------------ */

/* `pause` is read after `tail`: space that was freed for a pause is never used for more steps. */
void
feed_look(struct feed *f)
{
	struct feed_writer *w = &f->writer;
	w->version = load(&f->from_reader.version);
	w->tail = load(&f->from_reader.tail);
	w->pause = load(&f->from_reader.pause);
	w->durable = load(&f->from_reader.durable);
	w->failed = (load(&f->from_reader.flags) & FEED_FAILED) != 0;
	check(w->tail <= w->head && w->durable <= w->last);
}

bool
feed_is_held(const struct feed *f)
{
	return (load(&f->from_reader.flags) & FEED_HELD) != 0;
}

bool
feed_is_stateless(const struct feed *f)
{
	return (load(&f->from_reader.flags) & FEED_STATELESS) != 0;
}

/* No record wraps, so both pieces of the free space count separately. */
uint32_t
feed_room(const struct feed *f)
{
	const struct feed_writer *w = &f->writer;
	uint64_t free = f->size - (w->head - w->tail);
	uint64_t left = f->size - w->head % f->size;
	uint64_t first = left < free ? left : free;
	uint64_t records = first / f->record_size + (free - first) / f->record_size;
	return w->pause % 2 == 0 ? (uint32_t)records : 0;
}

static struct entry *
entry_at(const struct feed *f, uint64_t position)
{
	return (struct entry *)(void *)(f->ring + position % f->size);
}

static struct entry *
entry_add(struct feed *f, struct entry entry)
{
	struct feed_writer *w = &f->writer;
	uint64_t left = f->size - w->head % f->size;
	uint64_t skipped = left < entry.size ? left : 0;
	check(entry.size <= f->record_size);
	check(w->head + skipped + entry.size - w->tail <= f->size);
	if (skipped > 0)
		*entry_at(f, w->head) = (struct entry){ENTRY_SKIP, (uint32_t)skipped};
	struct entry *added = entry_at(f, w->head + skipped);
	*added = entry;
	w->head += skipped + entry.size;
	w->last++;
	return added;
}

void
feed_append(struct feed *f, const struct message_header *header, const uint8_t *rest, bool awaited)
{
	struct entry entry = {awaited ? ENTRY_AWAITED : ENTRY_LAZY, entry_size(header->size)};
	uint8_t *message = (uint8_t *)(entry_add(f, entry) + 1);
	memcpy(message, header, sizeof(*header));
	if (header->size > sizeof(*header))
		memcpy(message + sizeof(*header), rest, header->size - sizeof(*header));
}

void
feed_append_barrier(struct feed *f)
{
	entry_add(f, (struct entry){ENTRY_BARRIER, entry_size(0)});
}

uint64_t
feed_flush(struct feed *f)
{
	publish(&f->from_writer.head, f->writer.head, &f->from_writer.version);
	return f->writer.head;
}

void
feed_confirm(struct feed *f, uint64_t parcels)
{
	if (load(&f->from_writer.pause) == f->writer.pause)
		return;
	check(load(&f->from_writer.head) == f->writer.head);
	publish(&f->from_writer.parcels, parcels, &f->from_writer.version);
	publish(&f->from_writer.pause, f->writer.pause, &f->from_writer.version);
}

/* ---- The executor ---------------------------------------------------------------------- */

static void
mark_add(struct feed_reader *r, uint64_t number)
{
	r->marks_count += r->marks_count < FEED_MARKS_MAX;
	struct feed_mark *mark = &r->marks[(r->marks_first + r->marks_count - 1) % FEED_MARKS_MAX];
	/* The place holds an earlier mark, which this one may have to stand for. */
	*mark = (struct feed_mark){r->last, number > mark->number ? number : mark->number};
}

uint32_t
feed_drain(struct feed *f, struct durable *d, bool permitted)
{
	struct feed_reader *r = &f->reader;
	uint64_t last = r->last;
	uint64_t number = 0;
	r->version = load(&f->from_writer.version);
	if (!permitted && r->pause % 2 == 0)
		return 0;
	for (uint64_t head = load(&f->from_writer.head); r->tail < head;) {
		const struct entry *entry = entry_at(f, r->tail);
		const struct message_header *header = (const void *)(entry + 1);
		if (entry->kind == ENTRY_AWAITED || entry->kind == ENTRY_LAZY) {
			if (durable_room(d) == 0)
				break;
			durable_keep(
			    d, header, (const uint8_t *)(header + 1), entry->kind == ENTRY_AWAITED);
			number = journal_last(d->journal);
			r->kept_seq = header->seq > r->kept_seq ? header->seq : r->kept_seq;
		}
		r->last += entry->kind != ENTRY_SKIP;
		r->tail += entry->size;
	}
	if (r->last > last)
		mark_add(r, number > d->awaited ? number : d->awaited);
	return (uint32_t)(r->last - last);
}

bool
feed_is_pending(const struct feed *f)
{
	return load(&f->from_writer.head) != f->reader.tail;
}

/* The request is published at once, before any tail that a drain for it reaches. */
void
feed_pause(struct feed *f)
{
	struct feed_reader *r = &f->reader;
	if (r->pause % 2 == 0 && load(&f->from_writer.pause) == r->pause)
		publish(&f->from_reader.pause, ++r->pause, &f->from_reader.version);
}

void
feed_resume(struct feed *f)
{
	if (f->reader.pause % 2 == 1)
		publish(&f->from_reader.pause, ++f->reader.pause, &f->from_reader.version);
}

bool
feed_is_paused(const struct feed *f)
{
	const struct feed_reader *r = &f->reader;
	if (r->pause % 2 == 0 || load(&f->from_writer.pause) != r->pause)
		return false;
	return !feed_is_pending(f) && load(&f->from_writer.parcels) == r->parcels;
}

void
feed_report(struct feed *f, const struct durable *d)
{
	struct feed_reader *r = &f->reader;
	uint64_t number = RULE(ENGINE_FEED_UNAWAITED) ? journal_durable(d->journal) : UINT64_MAX;
	while (!d->held && !d->failed && r->marks_count > 0 &&
	       r->marks[r->marks_first].number <= number) {
		r->durable = r->marks[r->marks_first].last;
		r->marks_first = (r->marks_first + 1) % FEED_MARKS_MAX;
		r->marks_count--;
	}
	_Atomic uint64_t *version = &f->from_reader.version;
	publish(&f->from_reader.flags,
	    (d->held ? FEED_HELD : 0u) | (d->failed ? FEED_FAILED : 0u) |
		(d->stateless ? FEED_STATELESS : 0u),
	    version);
	publish(&f->from_reader.tail, r->tail, version);
	publish(&f->from_reader.durable, r->durable, version);
}
