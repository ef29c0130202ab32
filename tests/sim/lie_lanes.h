/* SPDX-License-Identifier: Apache-2.0 */
/* What a liar can do with data lanes, under any consensus. One thread. */
#ifndef OSKR_TESTS_SIM_LIE_LANES_H
#define OSKR_TESTS_SIM_LIE_LANES_H

#include "protocols/bft/lanes/wire.h"
#include "sim.h"

static inline bool
is_of_lanes(const struct sim *sim, const struct message_header *h, enum lanes_type type)
{
	return sim->plan.protocol.lanes &&
	       h->type == sim->config->protocol.known->lanes_type + type;
}

/* Changes a tip or a cut's time, or makes a batch a wish to reset. False: nothing has changed. */
bool lie_tips(const struct sim_node *node, struct lie_letter *letter, uint64_t word);

#endif
