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
	struct peer *p = &r->peers[peer];
	/* What was said to a former life counts no more. Who is in a higher view may have left this
	   one for good: see decide.h. */
	if (!r->silent || b->echo != r->life || b->executed > UINT64_MAX / 2 ||
	    (view > r->me.view && RULE(ZYZZYVA_FORMER_CHANGES)))
		return;
	p->estimated = true;
	p->estimate = *b;
}

void
rejoin_raise(struct zyzzyva *r)
{
	if (r->resumed || !lives_raise(&r->lives, &r->life, r->silent))
		return;
	r->recovery = 0;
	r->status_due = true;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		r->peers[i].estimated = false;
}

/*
 * E: executed at some replica, plausible to f others, and at least what q others
 * have executed. A checkpoint that was stable in the former life was voted for by q
 * replicas; q others answer, so a correct one of them is among those, and its
 * `executed` is no higher than E, for what is stable is never undone.
 */
static bool
estimate_fits(const struct zyzzyva *r, uint64_t candidate, uint32_t whose)
{
	uint32_t below = 0;
	uint32_t plausible = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		if (!p->estimated)
			continue;
		below += p->estimate.executed <= candidate;
		plausible += i != whose &&
			     (p->estimate.top >= candidate || p->estimate.executed >= candidate);
	}
	return below >= r->me.quorum && plausible >= r->me.config.faults;
}

static bool
estimate_make(struct zyzzyva *r)
{
	bool fits = false;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		if (!p->estimated || !estimate_fits(r, p->estimate.executed, i))
			continue;
		uint64_t point = p->estimate.executed + r->window_log + 1;
		point += (r->interval - point % r->interval) % r->interval;
		r->recovery = !fits || point < r->recovery ? point : r->recovery;
		fits = true;
	}
	return fits;
}

void
rejoin_check(struct zyzzyva *r, struct outbox *out)
{
	if (r->silent && (r->recovery != 0 || estimate_make(r)) && r->stable >= r->recovery) {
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
rejoin_wish(struct zyzzyva *r, uint16_t peer, const struct status_body *b)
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
	if (r->peers[peer].wish == wish && r->peers[r->me.config.self].wish == r->told_until)
		return;
	r->peers[peer].wish = wish;
	r->peers[r->me.config.self].wish = r->told_until;
	r->owed_until = wish_of(r, weak + r->me.config.faults);
	r->nulls_until = wish_of(r, weak);
	if (r->nulls_until < r->told_until)
		r->nulls_until = r->told_until;
	r->stirred |= r->nulls_until > top;
	if (!owed)
		r->owed_ns = r->me.now_ns;
}

uint64_t
rejoin_owed_ns(const struct zyzzyva *r)
{
	if (r->owed_until <= r->top || r->top - r->stable >= r->window_log)
		return TIME_NEVER;
	return r->owed_ns > r->progress_ns ? r->owed_ns : r->progress_ns;
}
