/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a pillar (engine/node/pillar.h) uses the replica's one journal, which the executor's lcore
 * writes: a single-producer, single-consumer ring of records, and progress reports both ways.
 *
 *     pillar: feed_append() --- records, numbered from 1 --> executor: feed_drain() -> journal
 *             holds sends back <-- how many are durable ---- feed_report()
 *
 * The executor can also ask the pillar to pause, and then reads its machines to restate them.
 *
 * Each side writes only its own struct and its own cache line of published words. A full ring
 * stops the pillar's machines, as a full journal buffer stops them on one lcore.
 */
#ifndef OSKR_ENGINE_FEED_H
#define OSKR_ENGINE_FEED_H

#include <stdatomic.h>

#include "engine/api/message.h"

enum { FEED_MARKS_MAX = 64 }; /* drains on their way to the disk; further ones join the last */

struct durable;

/* The pillar's side. Positions count bytes since the start. */
struct feed_writer {
	uint64_t head;
	uint64_t last;	  /* the number of the newest record */
	uint64_t version; /* of the report that the following were taken from */
	uint64_t tail;
	uint64_t durable; /* records up to this number are on disk */
	uint64_t pause;	  /* counts requests to pause and to resume; odd: pause */
	bool failed;	  /* the disk has */
};

/* The pillar's records up to `last` are durable once the journal's record `number` is. */
struct feed_mark {
	uint64_t last;
	uint64_t number;
};

/* The executor's side. */
struct feed_reader {
	uint64_t tail;
	uint64_t last;
	uint64_t durable;
	uint64_t pause;
	uint64_t version;  /* of the pillar's report, when the ring was last looked at */
	uint64_t parcels;  /* of deliveries, taken from this pillar */
	uint64_t kept_seq; /* the highest header.seq of any record */
	uint32_t marks_first;
	uint32_t marks_count;
	struct feed_mark marks[FEED_MARKS_MAX];
};

struct feed {
	uint8_t *ring;
	uint64_t size;	      /* bytes of the ring */
	uint32_t record_size; /* bytes that the largest record takes there */
	alignas(64) struct feed_writer writer;
	alignas(64) struct feed_reader reader;
	alignas(64) struct {
		_Atomic uint64_t version; /* changes after any of the others */
		_Atomic uint64_t head;
		_Atomic uint64_t parcels; /* given before `pause` was confirmed */
		_Atomic uint64_t pause;	  /* the last request that the pillar has followed */
	} from_writer;
	alignas(64) struct {
		_Atomic uint64_t version;
		_Atomic uint64_t tail;
		_Atomic uint64_t durable;
		_Atomic uint64_t pause;
		_Atomic uint64_t flags;
	} from_reader;
};

/* Bytes of a ring in which any step fits behind `slack` bytes of earlier records. */
uint64_t feed_size(uint32_t message_size_max, uint32_t keeps_per_step, uint64_t slack);

/* Returns 0 or -ENOMEM. The pillar begins paused. Close it when both sides have stopped. */
int feed_open(struct feed *f, uint64_t size, uint32_t message_size_max);
void feed_close(struct feed *f);

/* ---- The pillar ------------------------------------------------------------------------ */

/* Has the executor reported since feed_look()? Cheap enough for every poll. */
static inline bool
feed_has_report(const struct feed *f)
{
	return atomic_load_explicit(&f->from_reader.version, memory_order_relaxed) !=
	       f->writer.version;
}

/* Takes the executor's report into f->writer. Only between bursts. */
void feed_look(struct feed *f);

/* Is the executor's struct durable held? Is it stateless? */
bool feed_is_held(const struct feed *f);
bool feed_is_stateless(const struct feed *f);

/* Messages that the ring takes, however large; 0 while the pillar is to pause. */
uint32_t feed_room(const struct feed *f);

/* There must be room. `rest` is what follows the header; see outbox_keep(). */
void feed_append(
    struct feed *f, const struct message_header *header, const uint8_t *rest, bool awaited);

/* An empty record, which is durable once all that the executor waits for is. It needs room. */
void feed_append_barrier(struct feed *f);

/* Shows the executor what has been appended; returns the position of its end. */
uint64_t feed_flush(struct feed *f);

/*
 * Confirms the request that feed_look() found. Before a pause is confirmed, all records must have
 * been flushed, and all deliveries given in `parcels` parcels since the start.
 */
void feed_confirm(struct feed *f, uint64_t parcels);

/* ---- The executor ---------------------------------------------------------------------- */

/* Has the pillar reported since feed_drain()? Cheap enough for every poll. */
static inline bool
feed_has_news(const struct feed *f)
{
	return atomic_load_explicit(&f->from_writer.version, memory_order_relaxed) !=
	       f->reader.version;
}

/*
 * Moves records to the journal while it has buffers: if `permitted`, or on the way to a pause,
 * which takes one ringful at most. Returns how many.
 */
uint32_t feed_drain(struct feed *f, struct durable *d, bool permitted);

/* Do records wait in the ring? */
bool feed_is_pending(const struct feed *f);

/* Asks for a pause. The pillar first gets one burst after the last, so it is never starved. */
void feed_pause(struct feed *f);
void feed_resume(struct feed *f);

/* Is the pillar paused, with all its records and deliveries taken? Its machines may be read. */
bool feed_is_paused(const struct feed *f);

/* Tells the pillar how far the ring and the disk have come. */
void feed_report(struct feed *f, const struct durable *d);

#endif
