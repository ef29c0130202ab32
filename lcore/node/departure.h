/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a replica process ends after SIGTERM. It tells its peers that it stops, and hands over what
 * it leads (engine/node/handover.h) if the rest is a quorum. So replicas that are stopped together
 * do not wait for each other. Each node's lcore owns its part; the atomic words cross lcores.
 */
#ifndef OSKR_LCORE_DEPARTURE_H
#define OSKR_LCORE_DEPARTURE_H

#include <stdatomic.h>

#include "engine/node/handover.h"

enum { DEPARTURE_NS = 1000000000 }; /* the longest wait for a successor */

struct node;

struct departure {
	uint64_t until_ns;	/* of a replica; 0: it stays */
	replica_set successors; /* of a replica, shared: peers that could lead; 0: no hand-over */
	atomic_bool done;	/* this node's machines have handed over */
	struct handover handover;
	struct protocol_config config; /* as planned */
};

/* Begins the departure, or goes on with it. True: the replica may stop. On its lcore. */
bool departure_is_over(struct node *replica, uint64_t now_ns);

/* After each burst of a replica or pillar whose replica has `successors`. */
void departure_poll(struct node *node, uint64_t now_ns);

#endif
