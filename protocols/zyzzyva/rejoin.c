/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A replica that ran before and lost its memory: it may have stated anything up to
 * the stable checkpoint of its former life and 2K beyond. It asks the others how
 * far they are, and states nothing until a checkpoint above all that is stable;
 * until then it follows as a learner. What it stated lies then in the past of
 * everybody's history, where nothing is decided any more. See replica.h. One core.
 */
#include "protocols/zyzzyva/phases.h"

void
rejoin_on_status(struct zyzzyva *r, uint16_t peer, uint64_t view, const struct status_body *b)
{
	struct life_answer answer = {
	    .echo = b->echo,
	    .life = b->life,
	    .executed = b->executed,
	    .highest = b->top,
	    .view = view,
	    .question = b->asks > ASKS_RECOVERING ? b->asks : 0,
	};
	/* It has refused former lives since its first answer, whichever view it went to later. */
	if ((r->lives.answered & replica_bit(peer)) != 0)
		answer.view = min_u64(view, r->lives.of[peer].answer.view);
	lives_on_answer(&r->lives, peer, &answer);
}

void
rejoin_raise(struct zyzzyva *r)
{
	if (r->resumed || !lives_is_adopting(&r->lives))
		return;
	r->status_due = true;
	r->stirred = true;
	if (r->silent && lives_raise(&r->lives))
		r->recovery = 0;
	if (!RULE(ZYZZYVA_LIFE_UNACKNOWLEDGED))
		r->lives.own = lives_announced(&r->lives);
}

/* The former life stated up to 2K above the estimate; the next checkpoint is beyond that. */
static bool
estimate_make(struct zyzzyva *r)
{
	uint64_t executed;
	if (!lives_estimate(&r->lives, &executed))
		return false;
	r->recovery = (executed + r->window_log + r->interval) / r->interval * r->interval;
	return true;
}

/*
 * The last view that this replica may have helped to begin, also in a former life: see decide.h.
 * One that it has only asked for does not count. Nobody need follow it there.
 */
uint64_t
rejoin_view_answered(const struct zyzzyva *r)
{
	if (r->active || r->decided || r->pending.present)
		return r->me.view;
	uint64_t stable_view = r->stable != 0 ? r->stable_proof.signatures[0].view : 0;
	uint64_t helped = max_u64(r->confirm.view, endorsements_view(&r->endorsements));
	return min_u64(r->me.view, max_u64(stable_view, max_u64(r->active_view, helped)));
}

/*
 * A higher view may have begun with a former life's VIEW-CHANGE: see decide.h. An answer from there
 * serves for the estimate all the same, without which an idle cluster has no reason to follow.
 */
static bool
views_fit(const struct zyzzyva *r)
{
	return lives_answers_in(&r->lives, 0, r->me.view) >= r->me.quorum ||
	       !RULE(ZYZZYVA_FORMER_CHANGES);
}

void
rejoin_check(struct zyzzyva *r, struct outbox *out)
{
	if (r->silent && (r->recovery != 0 || estimate_make(r)) && r->stable >= r->recovery &&
	    views_fit(r)) {
		r->silent = false;
		r->unkept |= NEWS_LIFE;
	}
	/* Operators restart the next replica when they read this: so it has to do its part. */
	if (!replica_speaks(r) || r->moving)
		return;
	r->returning = false;
	outbox_recovered(out, r->me.config.instance,
	    "has recovered: speaks again beyond %lu, in view %lu", r->recovery, r->me.view, 0);
}

/*
 * q answers may give no estimate, if one replica alone has the last batches, or be of views that do
 * not fit. In an idle cluster they would stay so. A log that has to move brings the others
 * together.
 */
uint64_t
rejoin_goal(const struct zyzzyva *r)
{
	if (!r->silent || r->recovery > r->stable)
		return r->silent ? r->recovery : 0;
	uint64_t executed;
	bool fit = r->recovery != 0 ? views_fit(r) : lives_estimate(&r->lives, &executed);
	bool stuck = !fit && quorum_count(r->lives.answered) >= r->me.quorum;
	return stuck ? r->stable + r->window_log : r->recovery;
}

/* ---- what the others do for it ----------------------------------------------------- */

/* The highest wish that `count` replicas have, or a higher one; 0: there is none. */
static uint64_t
wish_of(const struct zyzzyva *r, uint32_t count)
{
	uint64_t highest = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		uint64_t wish = r->peers[i].wish;
		uint32_t there = 0;
		for (uint32_t j = 0; j < r->me.config.replicas_count; j++)
			there += r->peers[j].wish >= wish;
		if (wish > highest && there >= count)
			highest = wish;
	}
	return highest;
}

/*
 * Where nobody asks for anything the primary orders empty batches, until a checkpoint
 * is stable by which the recovering replica may speak. It may be silent, too, or be the
 * one that recovers: then the others have to leave its view, and no liar may make them
 * leave a correct one's. So each says in its STATUS what those who recover have told it.
 * 2f + 1 that wish for the log to get somewhere are f + 1 correct ones at least, by whom
 * the primary learns of it: if it does not move the log, it is hated. And they are enough,
 * for f - 1 replicas at most are faulty beside the one that recovers.
 */
void
rejoin_wish(struct zyzzyva *r, uint16_t peer, const struct status_body *b, bool newest)
{
	uint32_t weak = quorum_weak(r->me.config.faults);
	uint64_t top = r->top > r->stable ? r->top : r->stable;
	bool owed = r->owed_until > top;
	uint64_t wish = b->wish;
	if (b->recovery > r->stable && b->recovery <= r->stable + r->window_log + 3 * r->interval) {
		wish = b->recovery + r->interval;
		if (wish > r->told_until)
			r->told_until = wish;
	}
	/* One that has left the view has no objection to leaving it, whatever it was told. */
	if (r->changes.next[peer].view > r->me.view)
		wish = max_u64(wish, r->told_until);
	/* A replay takes no wish back, or it would restart the primary's timer. */
	if (!newest)
		wish = max_u64(wish, r->peers[peer].wish);
	if (r->peers[peer].wish == wish && r->peers[r->me.config.self].wish == r->told_until)
		return;
	r->peers[peer].wish = wish;
	r->peers[r->me.config.self].wish = r->told_until;
	r->owed_until = wish_of(r, weak + r->me.config.faults);
	/* It only grows, or a liar's next wish would cancel the batches for a waiting client. */
	r->nulls_until = max_u64(r->nulls_until, max_u64(wish_of(r, weak), r->told_until));
	r->stirred |= r->nulls_until > top;
	if (!owed)
		r->owed_ns = r->me.now_ns;
}

void
rejoin_wish_own(struct zyzzyva *r, uint64_t seq)
{
	r->told_until = max_u64(r->told_until, seq);
	r->stirred = true;
}

/*
 * Nobody follows a replica that left the view alone and cannot show why. The rest may be fewer than
 * q and not notice, because all that they have is certified. The log gets beyond its window only if
 * q take part, so this wish ends in a stable checkpoint or in a new view. Either answers a waiting
 * client.
 */
void
rejoin_probe_quorum(struct zyzzyva *r)
{
	if (column_at_least(changes_asked(&r->changes), r->me.view + 1) != 0)
		rejoin_wish_own(r, r->stable + r->window_log + r->interval);
}

/* Also while the window is full: no checkpoint becomes stable in a view that too many have left. */
uint64_t
rejoin_owed_ns(const struct zyzzyva *r)
{
	if (r->owed_until <= r->top)
		return TIME_NEVER;
	return r->owed_ns > r->progress_ns ? r->owed_ns : r->progress_ns;
}
