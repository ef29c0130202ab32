/* SPDX-License-Identifier: Apache-2.0 */
/* Invariants on the state of a Mysticeti replica. See promise.h. One thread. */
#include "promise.h"
#include "protocols/mysticeti/replica.h"

void
state_mysticeti(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct mysticeti *r = node_machine(node, instance);
	state_checkpoints(node, &r->checkpoints, opened);
}
