/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Frames that are on their way, ordered by when they arrive; those that arrive at the
 * same time in the order in which they came in. A binary heap in memory taken at start,
 * with a bound for each port, so that a port that takes nothing cannot keep others' frames
 * out. Knows nothing of frames but a pointer. One owner.
 */
#ifndef OSKR_ENGINE_LINK_QUEUE_H
#define OSKR_ENGINE_LINK_QUEUE_H

#include <stdint.h>

#include "engine/net/link_model.h"

struct link_item {
	uint64_t due_ns;
	uint64_t order; /* of arrival */
	void *frame;
	uint32_t port; /* where it goes */
	uint32_t size; /* bytes that have yet to pass the downlink */
};

struct link_queue {
	struct link_item *items; /* a heap: no item is earlier than its parent, (i - 1) / 2 */
	size_t capacity;
	uint32_t count;
	uint32_t admitted_count; /* frames that have a place, and are not in the heap yet */
	uint32_t port_max;	 /* frames for one port */
	uint32_t of_port[LINK_NODES_MAX];
	uint64_t order;
};

/* Room for port_max frames for each of any ports_count ports. False: no memory. */
bool link_queue_open(struct link_queue *q, uint32_t ports_count, uint32_t port_max);

/* What is still inside is the caller's to take out before. */
void link_queue_close(struct link_queue *q);

/* Takes the frame, or returns false when the port or the queue is full. Sets `order`. */
bool link_queue_push(struct link_queue *q, struct link_item item);

/*
 * The two halves of link_queue_push(), for an owner that keeps the heap small. An admitted frame
 * must be inserted before the queue is asked for frames of its time.
 */
bool link_queue_admit(struct link_queue *q, struct link_item *item);
void link_queue_insert(struct link_queue *q, struct link_item item);

/* When the next frame arrives; UINT64_MAX when none is on its way. */
static inline uint64_t
link_queue_next_ns(const struct link_queue *q)
{
	return q->count > 0 ? q->items[0].due_ns : UINT64_MAX;
}

/* The next frame, to *port, if it has arrived at now_ns; else NULL. */
void *link_queue_pop(struct link_queue *q, uint64_t now_ns, uint32_t *port);

/*
 * The same through the downlink of the frame's port, a node of the model. False: no frame is
 * ready. A frame that found the downlink's queue full comes
 * with due_ns LINK_DROPPED, for the caller to free.
 */
bool link_queue_deliver(
    struct link_queue *q, struct link_model *m, uint64_t now_ns, struct link_item *item);

#endif
