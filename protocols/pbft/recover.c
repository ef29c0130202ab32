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
	r->lives.answered = 0;
}

void
recover_on_status(struct pbft *r, uint16_t peer, const struct status_body *b)
{
	struct life_answer answer = {
	    .echo = b->echo,
	    .life = b->life,
	    .executed = b->executed,
	    .highest = b->prepared,
	    .view = b->entered,
	    .question = b->adopting != 0 ? b->nonce : 0,
	};
	/* Within a life the view only grows: a lower one is from a late or replayed answer. */
	if ((r->lives.answered & replica_bit(peer)) != 0)
		answer.view = max_u64(answer.view, r->lives.of[peer].answer.view);
	/* Others refuse a VIEW-CHANGE under the old number, so the next tick sends another. */
	if (lives_on_answer(&r->lives, peer, &answer) && !r->active)
		r->changes.now[r->me.config.self].view = 0;
}

/* The former life voted up to L above the estimate. */
static bool
estimate_make(struct pbft *r)
{
	uint64_t executed;
	if (!lives_estimate(&r->lives, &executed))
		return false;
	r->recovery = (executed + r->window_log + r->interval - 1) / r->interval * r->interval;
	return true;
}

/*
 * The former life may have asked for a view, and its VIEW-CHANGE may be on its way still: it says
 * nothing of what this life votes for. Whoever answers us accepts it no more (bft/lives.h).
 * A view needs q endorsements, so that of one of any q that have answered: it gave that before it
 * answered, or never does for that VIEW-CHANGE. Here q have answered who had endorsed no view
 * above ours; as we vote in none below ours, no view above our votes stands on a former life.
 */
static bool
views_fit(const struct pbft *r)
{
	return lives_answers_in(&r->lives, 0, r->me.view) >= r->me.quorum;
}

void
recover_check(struct pbft *r, struct outbox *out)
{
	if (r->recovery == 0 && !estimate_make(r))
		return;
	if (r->checkpoints.stable < r->recovery)
		return;
	if (!views_fit(r)) {
		/* The present view began after the estimate: the log has to pass that point. */
		if (new_view_begun(r, UINT64_MAX) != 0)
			r->recovery = r->checkpoints.stable + r->window_log;
		return;
	}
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
	/* VIEW-CHANGEs that came meanwhile were not acted on, and repeats are dropped. */
	view_change_join(r, out);
}
