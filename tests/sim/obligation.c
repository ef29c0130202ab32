/* SPDX-License-Identifier: Apache-2.0 */
/* See obligation.h. */
#include "obligation.h"

#include <inttypes.h>

#include "promise.h"
#include "protocols/bft/lanes/lanes.h"

enum { AWAITED_TIMEOUTS = 200 }; /* liars may cause one obligation after another */

static uint64_t *
open_count(struct sim *sim)
{
	return votes_word(&sim->oracle.votes, about(0, ABOUT_OBLIGATION, 0, 0));
}

void
obligation_judge(struct sim_node *node, const struct obligation *o)
{
	struct sim *sim = node->sim;
	struct votes *votes = &sim->oracle.votes;
	if (!sim->config->search || sim->now_ns <= sim->around.horizon_ns ||
	    !set_has(sim->core & ~sim->service.impaired, node->index))
		return;
	uint64_t key = about(o->instance, ABOUT_OBLIGATION, node->index, (uintptr_t)o->lapse);
	uint64_t since_ns = *votes_word(votes, key);
	if (since_ns == 0 && !o->open)
		return;
	*open_count(sim) += (uint64_t)o->open - (since_ns != 0);
	if (since_ns == 0 || !o->open || !votes_hold(votes, with_seq(key, 1), o->subject)) {
		*votes_word(votes, key) = o->open ? sim->now_ns : 0;
		*votes_word(votes, with_seq(key, 1)) = o->subject;
	} else if (sim->now_ns - since_ns >
		   o->most_ns + sim->config->grace * sim->options.view_timeout_ns) {
		sim_fail(sim, "obligation: for %" PRIu64 " ms, replica %u %s %" PRIu64,
		    o->most_ns / 1000000, node->index, o->lapse, o->subject);
	}
}

/* Other lanes would carry its requests, and so hide the loss of this one. */
void
obligation_lane_judge(struct sim_node *node, const struct lanes *lanes)
{
	const struct data_lane *own = &lanes->of[lanes->me->config.self];
	obligation_judge(node,
	    &(struct obligation){"gets no batch of its lane proven after",
		lanes->me->config.instance, own->head > own->cursor && own->proven == own->cursor,
		own->cursor, 100 * node->sim->options.view_timeout_ns});
}

void
obligation_await(struct sim *sim)
{
	uint64_t timeout_ns = sim->options.view_timeout_ns;
	uint64_t end_ns = sim->now_ns + (AWAITED_TIMEOUTS + sim->config->grace) * timeout_ns;
	/* Idle replicas report theirs at their next tick. */
	while (
	    sim_event(sim, *open_count(sim) > 0 ? end_ns : sim->around.horizon_ns + timeout_ns / 8))
		;
}
