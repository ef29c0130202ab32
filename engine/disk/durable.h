/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What binds a replica is on disk before others hear of it: stands between a
 * shard and its io, and gives a journal (engine/disk/journal.h) what the machines
 * keep. Whatever the shard sends leaves in order, when everything that had been
 * given to outbox_keep() by then is durable. So a protocol gets durability for
 * that call, and a function that takes its messages back (EVENT_REMEMBERED).
 *
 *     step -> outbox_keep() -----------------> journal
 *          -> outbox -> seal -> [transmit] --> waits for it -> io
 *
 * Envelopes that wait are bounded: a shard gets no more than there is room for,
 * and makes no step whose messages the journal could not take; so a slow disk
 * pushes back as a slow network does. Where the journal has failed, nothing
 * leaves any more: the replica is silent, and has said why. Owned by the
 * shard's core; allocates nothing after durable_open().
 */
#ifndef OSKR_ENGINE_DURABLE_H
#define OSKR_ENGINE_DURABLE_H

#include "config/limits.h"
#include "engine/disk/feed.h"
#include "engine/disk/journal.h"
#include "engine/net/shard.h"

struct durable_config {
	struct journal *journal;   /* open, and read to its end; outlives this */
	struct feed *feed;	   /* a pillar has this in place of the journal */
	struct shard_io io;	   /* where messages go */
	uint32_t waiting_max;	   /* envelopes that may wait */
	uint32_t message_size_max; /* bytes of a message to be kept */
	replica_set own_mask; /* as in struct shard_config: what goes nowhere else does not wait */
};

/* Written by the owner's core alone. */
struct durable_counters {
	uint64_t kept;	  /* messages given to the journal */
	uint64_t waited;  /* envelopes */
	uint64_t silent;  /* not sent, for the journal had failed */
	uint64_t crowded; /* times that envelopes were short because too many waited */
};

struct durable {
	struct journal *journal;
	struct feed *feed;
	struct shard_io io;
	struct durable_counters counters;
	uint32_t message_size_max;
	replica_set own_mask;
	uint32_t capacity; /* envelopes that the shard has, and that wait, together */
	uint32_t lent;	   /* the shard has them */
	uint32_t first;	   /* of the ring */
	uint32_t count;
	uint64_t awaited; /* the last record that what is sent waits for */
	bool restating;	  /* what is kept has been there before: engine/disk/restate.h */
	bool failed;
	bool others_wait;   /* the owner's: pillars wait for this journal */
	bool held;	    /* nothing leaves, whatever is on disk: see retention_fetched() */
	bool stateless;	    /* the owner's: it has no state yet, so it has not recovered */
	struct send *sends; /* ring of `capacity`: those that wait, in their order */
	uint64_t *numbers;  /* likewise: the record that each waits for */
	/* Operators stop the next replica on a NOTE_RECOVERED, so it waits like a message. */
	uint64_t announcing;	  /* mask of the instances whose note waits */
	uint64_t announce_number; /* the record that these wait for */
	struct note announcements[LIMIT_INSTANCES];
};

/* Bytes that durable_open() takes, beside the struct itself. */
uint64_t durable_memory(uint32_t waiting_max);

/* Returns 0 or -ENOMEM. durable_close() gives the io back what waits. */
int durable_open(struct durable *d, const struct durable_config *config);
void durable_close(struct durable *d);

/* The io that the shard gets instead of config->io. */
struct shard_io durable_io(struct durable *d);

/* Messages that the journal takes now, however large: for outbox.keeps_ready. */
uint32_t durable_room(const struct durable *d);

/* As outbox_keep(); there must be room. */
void durable_keep(
    struct durable *d, const struct message_header *header, const uint8_t *rest, bool awaited);

/* Could a message leave now without waiting? */
bool durable_is_settled(const struct durable *d);

/* Sends what need not wait any longer. Cheap enough for every poll. Returns how many. */
uint32_t durable_release(struct durable *d);

/* The disk has failed: nothing leaves from here on. Says so, once. */
void durable_fail(struct durable *d);

/* Does anything wait for the disk? */
static inline bool
durable_waits(const struct durable *d)
{
	return d->count > 0 || d->others_wait;
}

#endif
