/* SPDX-License-Identifier: Apache-2.0 */
/* What a MinBFT replica must keep. See promise.h. One thread. */
#include <inttypes.h>

#include "promise.h"
#include "protocols/minbft/replica.h"

enum { VIEWS_UNSLOWED = 96 }; /* without a checkpoint: docs/protocols/minbft.md */

/* A VIEW-CHANGE closes its sender's log, even a liar's: all readers find the same end for good. */
static void
tracks_judge(struct sim_node *node, const struct minbft *r)
{
	for (uint16_t i = 0; i < node->sim->replicas_count; i++) {
		const struct track *t = &r->streams[i].at;
		/* The own track may be ahead of the disk. */
		if (i == node->index || t->change <= t->view || node->sim->nodes[i].damaged_ever)
			continue;
		if (!votes_add(&node->sim->oracle.votes, about(0, ABOUT_LOCK, i, t->change),
			with_seq(random_mix(t->view), t->slot)))
			sim_fail(node->sim,
			    "late vote: replica %u finds a second log with which replica %u left "
			    "for view %" PRIu64,
			    node->index, i, t->change);
	}
}

/* It may be the only correct replica that has an accepted batch, which every later view needs. */
void
state_minbft(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct minbft *r = node_machine(node, instance);
	const struct track *own = &r->streams[r->me.config.self].at;
	if (node->sim->config->search && !opened)
		tracks_judge(node, r);
	if (node->amnesias > 0 && r->said.counter > 0)
		sim_fail(node->sim, "two votes: replica %u uses its counter's values again",
		    node->index);
	/* Counter values are finite, so each further view waits as long as all before it. */
	if (node->sim->config->search && r->views_failed > VIEWS_UNSLOWED &&
	    node->sim->now_ns <= node->sim->around.horizon_ns)
		node->sim->service.excused = max_u64(node->sim->service.excused,
		    UINT64_C(4) << min_u32(
			r->views_failed - VIEWS_UNSLOWED + node->sim->options.faults, 16));
	for (uint64_t seq = r->executed + 1; seq <= own->slot && !r->silent; seq++) {
		const uint8_t *digest32 = minbft_log_digest(r, own->view, seq);
		struct slot *s = minbft_log_find(r, seq);
		if (digest32 != NULL && s != NULL && minbft_log_holds(r, seq) &&
		    minbft_log_body(r, s, digest32) == NULL)
			sim_fail(node->sim,
			    "dropped: replica %u lacks the batch that it accepted at %" PRIu64,
			    node->index, seq);
	}
}
