/* SPDX-License-Identifier: Apache-2.0 */
/* The state at the beginning of NeoBFT's latest view. See promise.h. One thread. */
#include <inttypes.h>

#include "promise.h"
#include "protocols/neobft/replica.h"

/*
 * A replica that has missed a view may reach the next one's state by its old log, which differs in
 * empty slots and duplicates. The equal digest then spares it a transfer.
 */
void
follow_neobft(struct sim_node *node)
{
	const struct neobft *r = node_machine(node, 0);
	struct oracle *o = &node->sim->oracle;
	uint64_t *own = votes_word(&o->votes, about(0, ABOUT_BEGUN, node->index + 1u, 0));
	uint64_t before = *own;
	*own = r->start.rank;
	for (uint64_t rank = before + 1; rank < r->start.rank; rank++) {
		uint64_t missed = *votes_word(&o->votes, about(0, ABOUT_BEGUN, 0, rank));
		if (missed != 0)
			oracle_positions_void(o, node->identity, missed, r->start.seq);
	}
	if (r->start.rank > before)
		*votes_word(&o->votes, about(0, ABOUT_BEGUN, 0, r->start.rank)) = r->start.seq;
}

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
