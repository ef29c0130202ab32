/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps a store's long executions from causing view changes. A replica cannot answer while it
 * executes, and replicas begin and end at different times. So during a long burst it sends signs of
 * life, and while they come the timers of its peers and pillars run slowly. If it dies, they run
 * normally again after one view timeout. A short wait for the disk behind a large request counts
 * too, and so does a large message on its way to a quorum.
 *
 * A Byzantine peer may lie. In such modes the time granted to f or fewer peers is a limited debt,
 * which the replica's own long executions repay. Each struct busy belongs to its node's lcore.
 */
#ifndef OSKR_LCORE_BUSY_H
#define OSKR_LCORE_BUSY_H

#include <stdint.h>

struct busy {
	uint64_t begun_ns;   /* when the present burst began */
	uint64_t told_ns;    /* its last sign of life; 0: it is not busy */
	uint64_t first_ns;   /* when the latest series of long executions began */
	uint64_t last_ns;    /* when it was last seen to go on */
	uint64_t large_ns;   /* when the store last held an upload or a large answer */
	uint64_t written;    /* the durable end of the journal */
	uint64_t written_ns; /* when the disk was last seen to keep up */
};

struct node;

/* Before a burst of a replica or a pillar. Returns `held_ms` of struct event. */
uint32_t busy_begin(struct node *node, uint64_t now_ns);

/* After a replica's burst. */
void busy_end(struct node *node);

/* Takes what a peer says about itself. */
void busy_hear(const struct node *node, uint16_t replica, bool busy, uint64_t now_ns);

/* When a replica of this process was last in a long execution, or waited for one; 0: never. */
uint64_t busy_last_ns(void);

#endif
