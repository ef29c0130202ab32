/* SPDX-License-Identifier: Apache-2.0 */
/* See durable.h. The shard's core. */
#include "engine/disk/durable.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static void drop(struct durable *d);

uint64_t
durable_memory(uint32_t waiting_max)
{
	uint64_t capacity = (uint64_t)waiting_max + OUTBOX_SENDS_MAX;
	return capacity * (sizeof(struct send) + sizeof(uint64_t));
}

int
durable_open(struct durable *d, const struct durable_config *config)
{
	*d = (struct durable){
	    .journal = config->journal,
	    .feed = config->feed,
	    .io = config->io,
	    .message_size_max = config->message_size_max,
	    .own_mask = config->own_mask,
	    .capacity = config->waiting_max + OUTBOX_SENDS_MAX,
	};
	d->sends = calloc(d->capacity, sizeof(*d->sends));
	d->numbers = calloc(d->capacity, sizeof(*d->numbers));
	if (d->sends != NULL && d->numbers != NULL)
		return 0;
	durable_close(d);
	return -ENOMEM;
}

void
durable_close(struct durable *d)
{
	drop(d);
	free(d->sends);
	free(d->numbers);
	*d = (struct durable){0};
}

static uint64_t
records_last(const struct durable *d)
{
	return d->feed != NULL ? d->feed->writer.last : journal_last(d->journal);
}

static uint64_t
records_durable(const struct durable *d)
{
	return d->feed != NULL ? d->feed->writer.durable : journal_durable(d->journal);
}

bool
durable_is_settled(const struct durable *d)
{
	return !d->held && records_durable(d) >= d->awaited;
}

/* The io takes an envelope back without sending it, where its message went elsewhere. */
static void
envelopes_return(struct durable *d, struct send *sends, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		sends[i].large = 1;
		sends[i].to = 0;
	}
	if (count > 0)
		d->io.transmit(d->io.self, sends, count);
}

static void
wait_add(struct durable *d, const struct send *send, uint64_t number)
{
	check(d->count < d->capacity);
	uint32_t at = (d->first + d->count++) % d->capacity;
	d->sends[at] = *send;
	d->numbers[at] = number;
	d->counters.waited++;
}

uint32_t
durable_room(const struct durable *d)
{
	if (d->feed != NULL)
		return feed_room(d->feed);
	return d->failed ? UINT32_MAX : journal_ready(d->journal, d->message_size_max);
}

void
durable_keep(
    struct durable *d, const struct message_header *header, const uint8_t *rest, bool awaited)
{
	const struct journal_part parts[] = {
	    {header, sizeof(*header)}, {rest, header->size - (uint32_t)sizeof(*header)}};
	check(header->size <= d->message_size_max);
	/* A failed snapshot leaves the journal working, but nothing truncates it any more. */
	if (__builtin_expect(d->failed, 0))
		return;
	if (d->feed != NULL) {
		feed_append(d->feed, header, rest, awaited);
	} else {
		uint64_t number = journal_append(d->journal, JOURNAL_KEPT, parts, 2);
		check(number != 0 || journal_failed(d->journal));
	}
	if (awaited && !d->restating)
		d->awaited = records_last(d);
	d->counters.kept++;
}

static uint32_t
keep(void *self, const struct message_header *header, const uint8_t *rest, bool awaited)
{
	durable_keep(self, header, rest, awaited);
	return durable_room(self);
}

static struct keep_progress
progress(const void *self)
{
	const struct durable *d = self;
	return (struct keep_progress){d->awaited, d->held ? 0 : records_durable(d)};
}

/*
 * While a fetched state is not on disk yet, which may need questions and answers, what waits must
 * not take all envelopes: the rest is lost, as in a network.
 */
static bool
is_lost(const struct durable *d, const struct send *send)
{
	return d->held && d->count + OUTBOX_SENDS_MAX >= d->capacity &&
	       (send->flags & SEND_SYNCED) == 0;
}

/* Nobody else hears it, or it binds nobody. */
static bool
is_free(const struct durable *d, const struct send *send)
{
	bool own = send->to != 0 && (send->to & ~d->own_mask) == 0;
	return (send->flags & SEND_FREE) != 0 || (own && (send->flags & SEND_SYNCED) == 0);
}

static void
transmit(void *self, struct send *sends, uint32_t count)
{
	struct durable *d = self;
	uint64_t number = d->awaited;
	d->lent -= count;
	if (__builtin_expect(d->failed, 0)) {
		d->counters.silent += count;
		envelopes_return(d, sends, count);
		return;
	}
	bool free = durable_is_settled(d);
	uint32_t sent = 0;
	for (uint32_t i = 0; i < count; i++) {
		bool synced = (sends[i].flags & SEND_SYNCED) != 0;
		if ((free && !synced) || is_free(d, &sends[i]))
			continue;
		if (i > sent)
			d->io.transmit(d->io.self, sends + sent, i - sent);
		if (__builtin_expect(is_lost(d, &sends[i]), 0))
			envelopes_return(d, &sends[i], 1);
		else
			wait_add(d, &sends[i], synced ? records_last(d) : number);
		sends[i].owner = NULL; /* the envelope is no longer the caller's */
		sent = i + 1;
	}
	if (count > sent)
		d->io.transmit(d->io.self, sends + sent, count - sent);
}

static uint32_t
refill(void *self, struct send *sends, uint32_t count)
{
	struct durable *d = self;
	uint32_t room = d->capacity - d->lent - d->count;
	if (count > room) {
		d->counters.crowded++;
		count = room;
	}
	uint32_t got = count > 0 ? d->io.refill(d->io.self, sends, count) : 0;
	d->lent += got;
	return got;
}

static void
announce(struct durable *d)
{
	if (d->failed || d->held || d->stateless || records_durable(d) < d->announce_number)
		return;
	for (; d->announcing != 0; d->announcing &= d->announcing - 1)
		d->io.note(d->io.self, &d->announcements[__builtin_ctzll(d->announcing)]);
}

static void
note(void *self, const struct note *written)
{
	struct durable *d = self;
	if (written->kind != NOTE_RECOVERED) {
		d->io.note(d->io.self, written);
		return;
	}
	check(written->instance < LIMIT_INSTANCES);
	d->announcements[written->instance] = *written;
	d->announcing |= UINT64_C(1) << written->instance;
	d->announce_number = d->awaited;
	announce(d);
}

struct shard_io
durable_io(struct durable *d)
{
	return (struct shard_io){
	    .self = d,
	    .refill = refill,
	    .transmit = transmit,
	    .note = d->io.note != NULL ? note : NULL,
	    .keep = keep,
	    .progress = progress,
	    .peers = d->io.peers,
	    .slot_clients = d->io.slot_clients,
	    .segment_size = d->io.segment_size,
	};
}

/* The first of the ring's envelopes that need not wait, as far as they lie in one piece. */
static uint32_t
ready_count(const struct durable *d, uint64_t number)
{
	uint32_t whole = d->capacity - d->first < d->count ? d->capacity - d->first : d->count;
	uint32_t ready = 0;
	while (ready < whole && d->numbers[d->first + ready] <= number)
		ready++;
	return ready;
}

/* For good: the page cache lies after an error, so nobody tries again. */
void
durable_fail(struct durable *d)
{
	if (d->failed)
		return;
	d->failed = true;
	d->counters.silent += d->count;
	drop(d);
	if (d->io.note != NULL && d->feed == NULL)
		d->io.note(d->io.self,
		    &(struct note){.text = "its disk has failed: it says nothing any more"});
}

uint32_t
durable_release(struct durable *d)
{
	uint32_t released = 0;
	if (__builtin_expect(
		d->feed != NULL ? d->feed->writer.failed : journal_failed(d->journal), 0))
		durable_fail(d);
	if (__builtin_expect(d->announcing != 0, 0))
		announce(d);
	if (d->count == 0 || d->held)
		return 0;
	uint64_t number = records_durable(d);
	for (;;) {
		uint32_t ready = ready_count(d, number);
		if (ready == 0)
			return released;
		struct send *sends = d->sends + d->first;
		d->first = (d->first + ready) % d->capacity;
		d->count -= ready;
		released += ready;
		d->io.transmit(d->io.self, sends, ready);
	}
}

/* Envelopes that wait belong to the io again. */
static void
drop(struct durable *d)
{
	for (; d->count > 0; d->count--) {
		envelopes_return(d, d->sends + d->first, 1);
		d->first = (d->first + 1) % d->capacity;
	}
}
