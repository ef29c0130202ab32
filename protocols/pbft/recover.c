/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A replica that ran before and lost its memory (TOCS'02, section 4.3.2): it may
 * have voted for anything up to h + L of its former life. It asks the others how
 * far they are, and votes for nothing until a checkpoint beyond all that is
 * stable. Until then it follows as a learner. See replica.h. One core.
 */
#include "protocols/pbft/replica.h"

void
recover_anew(struct pbft *r)
{
	r->recovery = 0;
	r->status_due = true;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		r->peers[i].estimated = false;
}

void
recover_on_status(struct pbft *r, uint16_t peer, const struct message *m)
{
	struct status_body b;
	struct peer *p = &r->peers[peer];
	memcpy(&b, m->body, sizeof(b));
	/* The nonce is of this life: what was said to the former one counts no more. */
	if (!r->silent || b.echo != r->nonce || b.executed > UINT64_MAX / 2)
		return;
	p->estimated = true;
	p->estimate = b;
}

/*
 * E: executed at some replica, plausible to f others, and at least what q others
 * have executed. A checkpoint that was stable in the former life was taken by q
 * replicas; q others answer, so a correct one of them is among those, and
 * its `executed` is no higher than E. The former life voted up to E + L.
 */
static bool
estimate_fits(const struct pbft *r, uint64_t candidate, uint32_t whose)
{
	uint32_t below = 0;
	uint32_t plausible = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		if (!p->estimated)
			continue;
		below += p->estimate.executed <= candidate;
		plausible += i != whose && (p->estimate.prepared >= candidate ||
					       p->estimate.executed >= candidate);
	}
	return below >= r->me.quorum && plausible >= r->me.config.faults;
}

static bool
estimate_make(struct pbft *r)
{
	bool fits = false;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		if (!p->estimated)
			continue;
		uint64_t executed = p->estimate.executed;
		if (!estimate_fits(r, executed, i))
			continue;
		uint64_t point = executed + r->window_log;
		point += (r->interval - point % r->interval) % r->interval;
		r->recovery = !fits || point < r->recovery ? point : r->recovery;
		fits = true;
	}
	return fits;
}

/*
 * The former life may have asked for a view, and its VIEW-CHANGE may be on its way still: it says
 * nothing of what this life votes for. Whoever answers us accepts it no more (bft/lives.h).
 * A view needs q replicas, so one of any q that have answered: it has entered the view before it
 * answered, or never does with that VIEW-CHANGE. Here q have answered who had entered no view
 * above ours; as we vote in none below ours, no view above our votes stands on a former life.
 */
static bool
views_fit(const struct pbft *r)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		count += r->peers[i].estimated && r->peers[i].estimate.entered <= r->me.view;
	return count >= r->me.quorum;
}

void
recover_check(struct pbft *r, struct outbox *out)
{
	if (r->recovery == 0 && !estimate_make(r))
		return;
	if (r->checkpoints.stable < r->recovery || !views_fit(r))
		return;
	r->silent = false;
	remember_life(r, out);
	if (r->me.config.instances_count == 1)
		outbox_recovered(out, r->me.config.instance,
		    "has recovered: votes again beyond %lu, in view %lu", r->recovery, r->me.view,
		    0);
	else
		outbox_recovered(out, r->me.config.instance,
		    "instance %lu has recovered: votes again beyond %lu, in view %lu",
		    r->me.config.instance, r->recovery, r->me.view);
}
