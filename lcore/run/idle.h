/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How the lcores of a process on sockets sleep, and those of a service. After a round
 * without work an lcore sleeps until one of its sockets or Redis connections is readable, a disk
 * write completes, or a deadline of one of its nodes comes. Lcores of one replica pass work through
 * rings, so one that has left anything there wakes the others; a helper is woken when it is
 * invited.
 *
 * It finds the nodes among the tasks of each loop, however many there are. Opened and closed on
 * the main lcore; then each lcore owns its part.
 */
#ifndef OSKR_LCORE_IDLE_H
#define OSKR_LCORE_IDLE_H

#include "engine/io/udp/udp.h"
#include "lcore/run/cluster.h"
#include "lcore/runtime/sleeper.h"

struct idle_lcores;
struct sockets;

struct idle_queue {
	const struct udp *udp;
	struct readiness *readiness;
	const uint64_t *handed;	      /* counts its frames that went to other lcores */
	const struct sockets *paired; /* its port, if sockets_pair() has joined it to another */
};

/* After all tasks have been added to the loops. NULL: no memory or no descriptors. */
struct idle_lcores *idle_open(struct cluster *c);

/* After the cluster's disks have been closed. NULL is allowed. */
void idle_close(struct idle_lcores *all);

/* The lcore polls this queue, and wakes for it. */
void idle_watch(struct idle_lcores *all, uint32_t lcore, struct idle_queue queue);

/* Ends the lcore's sleep, or the main lcore's if that runs its loop. Any thread. */
void idle_ring(struct idle_lcores *all, uint32_t lcore, enum sleeper_reason reason);

/* When a sequencer has work, unless a datagram comes before. */
uint64_t idle_sequencer_deadline(const struct sequencer_node *node);

#endif
