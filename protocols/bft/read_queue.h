/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Unordered reads that wait until the replica has executed every batch that it had helped to commit
 * when they came. Owned by one machine; one core.
 *
 * This makes q equal replies linearizable. Take the last batch whose effect any client had seen
 * when a read began. q replicas had voted to commit it, and a correct one of them is among the q
 * that answer. Its reply is of a committed state that includes the batch. Without the wait, equal
 * values from before and after a write could form a quorum, and a later read return the write.
 * The argument needs only that the batch is committed, so f + 1 replies suffice for a write.
 */
#ifndef OSKR_PROTOCOLS_BFT_READ_QUEUE_H
#define OSKR_PROTOCOLS_BFT_READ_QUEUE_H

#include "protocols/bft/watch.h"

struct read_queue {
	const struct member *me;
	struct pool pool;
	uint64_t
	    *barriers;	 /* by cell: the sequence number that must be executed first; 0: refuse */
	uint32_t *cells; /* by client slot: 1 + the cell of its read; 0: none */
	uint32_t score;	 /* grows with ticks that find an overdue read, and shrinks with others */
	uint64_t closed_ns; /* until then no read waits */
};

/* An instance does not know its siblings' votes, so with several of them reads are ordered. */
static inline bool
read_queue_applies(const struct protocol_config *config)
{
	return config->reads && config->instances_count == 1;
}

/* Bytes at `memory` of read_queue_init(), a multiple of 64. */
size_t read_queue_size(const struct protocol_config *config);
/* `memory` is zeroed and aligned to 64. It stays with *q, and so does `me`. */
void read_queue_init(struct read_queue *q, const struct member *me, void *memory);

/* Copies an authentic READ. One without a place is refused, and its client has it ordered. */
void read_queue_add(
    struct read_queue *q, const struct message *m, uint64_t barrier, struct outbox *out);

/*
 * The leader decides when a barrier is reached, and one of an abandoned batch may never be. So if
 * reads keep waiting longer than ordering should take, they are refused. At most one send.
 */
void read_queue_tick(struct read_queue *q, struct watch *watch, struct outbox *out);

static inline bool
read_queue_is_due(const struct read_queue *q, uint64_t executed)
{
	return q->pool.first != 0 && q->barriers[q->pool.first - 1] <= executed;
}

/* Delivers up to 8 reads. Only on EVENT_TIMEOUT: a later message would overwrite their bytes. */
void read_queue_deliver(struct read_queue *q, uint64_t executed, struct outbox *out);

#endif
