/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Sets of the simulator's nodes: replicas first, then clients, sequencers and twins. A node from
 * SET_BITS on is in no set, so no fault names it. Pure.
 */
#ifndef OSKR_TESTS_SIM_NODE_SET_H
#define OSKR_TESTS_SIM_NODE_SET_H

#include <inttypes.h>
#include <stdio.h>

#include "engine/base/random.h"
#include "engine/base/replica_set.h"

struct nodes_text {
	char digits[SET_BITS / 4 + 1];
};

/* In hexadecimal. */
static inline struct nodes_text
nodes_text(replica_set nodes)
{
	struct nodes_text text;
	(void)snprintf(text.digits, sizeof(text.digits), "%.0" PRIx64 "%0*" PRIx64,
	    set_upper(nodes), set_upper(nodes) != 0 ? SET_HALF_BITS / 4 : 1, set_lower(nodes));
	return text;
}

/* Each of the nodes with a chance of one half. Nodes below 64 need only one draw. */
static inline replica_set
nodes_some(struct random *random, replica_set nodes)
{
	uint64_t lower = random_next(random);
	return nodes & set_join(lower, set_upper(nodes) != 0 ? random_next(random) : 0);
}

#endif
