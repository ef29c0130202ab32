/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of protocols/bft/checkpoints.h, in each mode that uses it. See promise.h. One thread.
 */
#include <inttypes.h>

#include "promise.h"
#include "protocols/mysticeti/replica.h"

void
state_checkpoints(struct sim_node *node, const struct checkpoints *c, bool opened)
{
	struct sim *sim = node->sim;
	struct votes *votes = &sim->oracle.votes;
	uint16_t instance = c->me->config.instance;
	uint64_t *anywhere = votes_word(votes, about(0, ABOUT_PROVEN, 0, 1));
	*anywhere = max_u64(*anywhere, c->stable_seen.seq);
	uint64_t named = max_u64(checkpoints_voted(c), max_u64(c->votable, c->fetching));
	if (named > *anywhere + c->me->config.checkpoint_interval)
		sim_fail(sim,
		    "checkpoints: replica %u may vote for %" PRIu64
		    " of instance %u, but only %" PRIu64 " is stable anywhere",
		    node->index, named, instance, *anywhere);
	uint64_t *proven = votes_word(votes, about(instance, ABOUT_PROVEN, node->index, 0));
	if (opened && c->stable > *proven && !node->damaged_ever)
		sim_fail(sim,
		    "checkpoints: replica %u restarts with %" PRIu64
		    " of instance %u stable, but had proof only of %" PRIu64,
		    node->index, c->stable, instance, *proven);
	*proven = max_u64(*proven, c->stable_seen.seq);
}

void
state_mysticeti(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct mysticeti *r = node_machine(node, instance);
	state_checkpoints(node, &r->checkpoints, opened);
}
