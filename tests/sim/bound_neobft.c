/* SPDX-License-Identifier: Apache-2.0 */
/* The state at the beginning of NeoBFT's latest view. See promise.h. One thread. */
#include <inttypes.h>

#include "promise.h"
#include "protocols/neobft/replica.h"

/* Adopting a beginning discards the log, so whoever does it first must have the state. */
void
state_neobft(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct neobft *r = node_machine(node, instance);
	uint64_t *highest =
	    votes_word(&node->sim->oracle.votes, about(instance, ABOUT_BEGUN, 0, 0));
	(void)opened;
	if (r->start.rank <= *highest)
		return;
	*highest = r->start.rank;
	if (r->fetching.seq != 0 && r->fetching.rank == r->start.rank)
		sim_fail(node->sim,
		    "unheld: replica %u is the first to begin view %" PRIu64
		    ", and lacks its state",
		    node->index, r->start.rank - 1);
}
