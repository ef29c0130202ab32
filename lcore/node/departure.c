/* SPDX-License-Identifier: Apache-2.0 */
/* See departure.h. */
#include "lcore/node/departure.h"

#include "lcore/node/node.h"

enum {
	POLL_NS = 1000000,
	ANNOUNCE_NS = 5000000, /* for the word that it stops to leave, and others' to arrive */
};

static bool
handed_over(const struct node *replica)
{
	bool done = atomic_load(&replica->departure.done);
	for (uint32_t i = 0; i < replica->pillars_count; i++)
		done &= atomic_load(&replica->pillars[i].departure.done);
	return done;
}

bool
departure_is_over(struct node *replica, uint64_t now_ns)
{
	struct departure *d = &replica->departure;
	if (replica->enrolment == NULL || replica->enrolment->watch == NULL ||
	    node_life(replica) != NODE_RUNS)
		return true;
	if (d->until_ns == 0) {
		d->until_ns = now_ns + DEPARTURE_NS;
		health_look(replica, now_ns);
		replica->enrolment->due_ns = 0;
	}
	replica->wake_ns = RTE_MIN(replica->wake_ns, now_ns + POLL_NS);
	if (now_ns < d->until_ns - DEPARTURE_NS + ANNOUNCE_NS)
		return false;
	replica_set successors = health_voters(replica, now_ns);
	if (quorum_count(successors) < health_quorum(replica->options))
		return true;
	set_store(&d->successors, successors);
	if (now_ns < d->until_ns)
		return handed_over(replica);
	notes_say(&replica->notes, "stops although no successor has taken over");
	return true;
}

void
departure_poll(struct node *node, uint64_t now_ns)
{
	const struct node *replica = node->of != NULL ? node->of : node;
	const struct handover_input input = {
	    .config = &node->departure.config,
	    .self = replica->index,
	    .successors = set_load(&replica->departure.successors),
	    .rotates = node->rotates,
	};
	if (input.successors == 0) /* read between the stores of its halves */
		return;
	struct handover *h = &node->departure.handover;
	uint64_t asked = h->asked;
	bool led = h->led != 0;
	atomic_store(&node->departure.done, handover_poll(h, node_shard(node), &input, now_ns));
	if (!led && h->led != 0)
		notes_say(&node->notes, "hands over its leadership before it stops");
	node->wake_ns = (h->asked & ~asked) != 0 ? 0 : RTE_MIN(node->wake_ns, now_ns + POLL_NS);
}
