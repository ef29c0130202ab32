/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Synchronisation (SIGCOMM'23, section 5.4): every K slots replicas tell each other the digest of
 * their state. What q of them say alike in one view is stable: they are bound to the log up to
 * there, so each later view begins behind it. See replica.h. One core.
 */
#include "protocols/neobft/replica.h"

/* The place of a vote: that of the same slot, or the one that is furthest behind. */
static struct vote *
place_of(struct vote *list, uint64_t rank, uint64_t seq)
{
	struct vote *lowest = &list[0];
	for (uint32_t i = 0; i < NEOBFT_VOTES_KEPT; i++) {
		struct vote *v = &list[i];
		if (v->rank == rank && v->seq == seq)
			return v;
		if (v->rank < lowest->rank || (v->rank == lowest->rank && v->seq < lowest->seq))
			lowest = v;
	}
	return lowest;
}

static const struct vote *
vote_find(const struct vote *list, const struct vote *vote)
{
	for (uint32_t i = 0; i < NEOBFT_VOTES_KEPT; i++) {
		if (list[i].rank == vote->rank && list[i].seq == vote->seq)
			return &list[i];
	}
	return NULL;
}

/* ---- votes ----------------------------------------------------------------------------- */

static void
prove(struct neobft *r, const struct vote *vote, struct outbox *out)
{
	if (vote->seq <= r->proven.seq)
		return;
	r->proven = *vote;
	neobft_sync_settle(r, out);
}

/* Replicas that have voted alike. */
static uint32_t
votes_count(const struct neobft *r, const struct vote *vote)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct vote *other = vote_find(r->peers[i].votes, vote);
		count += other != NULL && digest_equal(other->state32, vote->state32);
	}
	return count;
}

static void
judge(struct neobft *r, const struct vote *vote, struct outbox *out)
{
	uint32_t needed = RULE(NEOBFT_SYNCS_WEAK) ? r->me.quorum : quorum_weak(r->me.config.faults);
	if (vote->rank == r->start.rank && votes_count(r, vote) >= needed)
		prove(r, vote, out);
}

/* Replicas that know of a stable checkpoint there, or of a later one. */
static uint32_t
stables_count(const struct neobft *r, const struct vote *vote)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct vote *stable = &r->peers[i].stable;
		count += stable->rank == vote->rank && stable->seq >= vote->seq;
	}
	return count;
}

/* The last checkpoint that f + 1 have voted for alike, and f + 1 have passed; or NULL. */
static const struct vote *
passed_find(const struct neobft *r)
{
	uint32_t needed = quorum_weak(r->me.config.faults);
	const struct vote *last = NULL;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		for (uint32_t j = 0; j < NEOBFT_VOTES_KEPT; j++) {
			const struct vote *vote = &r->peers[i].votes[j];
			if (vote->rank == r->start.rank &&
			    (last == NULL || vote->seq > last->seq) &&
			    stables_count(r, vote) >= needed && votes_count(r, vote) >= needed)
				last = vote;
		}
	}
	return last;
}

/*
 * Those who have voted may have lost their memory since, so that nobody else gets q votes. But of
 * f + 1 who know it one is correct; also where some know of a later one, and no longer have the log
 * that leads there.
 */
void
neobft_sync_on_stable(struct neobft *r, const struct message_header *h, struct outbox *out)
{
	struct vote stable = {.rank = h->view + 1, .seq = h->seq};
	struct vote *known = &r->peers[h->sender].stable;
	uint32_t count = 0;
	memcpy(stable.state32, h->digest, 32);
	/* An older one may be a liar's replay. It counts, but does not displace the latest. */
	if (stable.rank != known->rank ? stable.rank > known->rank : stable.seq >= known->seq)
		*known = stable;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		count +=
		    i == h->sender || memcmp(&r->peers[i].stable, &stable, sizeof(stable)) == 0;
	if (stable.rank != r->start.rank || stable.seq <= r->proven.seq)
		return;
	const struct vote *passed = passed_find(r);
	if (count >= quorum_weak(r->me.config.faults))
		prove(r, &stable, out);
	else if (passed != NULL)
		prove(r, passed, out);
}

/* A replica's first word on a slot in a view stands. */
static bool
vote_keep(struct neobft *r, struct peer *p, const struct vote *vote)
{
	struct vote *place = place_of(p->votes, vote->rank, vote->seq);
	if (place->rank == vote->rank && place->seq == vote->seq) {
		r->figures.conflicts += !digest_equal(place->state32, vote->state32);
		return false;
	}
	if (place->rank > vote->rank || (place->rank == vote->rank && place->seq > vote->seq))
		return false;
	*place = *vote;
	return true;
}

void
neobft_sync_on_message(struct neobft *r, const struct message_header *h, struct outbox *out)
{
	struct vote vote = {.rank = h->view + 1, .seq = h->seq};
	memcpy(vote.state32, h->digest, 32);
	r->behind |= vote.rank > r->start.rank;
	if (vote_keep(r, &r->peers[h->sender], &vote))
		judge(r, &vote, out);
}

static void
vote_say(const struct neobft *r, replica_set to, const struct vote *vote, struct outbox *out)
{
	struct word word = {.type = NEOBFT_SYNC,
	    .view = vote->rank - 1,
	    .seq = vote->seq,
	    .digest32 = vote->state32};
	if (to != 0)
		member_say(&r->me, to, &word, out);
}

void
neobft_sync_vote(struct neobft *r, const struct vote *vote, struct outbox *out)
{
	if (!vote_keep(r, neobft_self(r), vote))
		return;
	/* A vote for a PROBE waits until `stable` is on disk: takes_checkpoint() needs that. */
	bool probed = vote->seq % r->interval != 0 && vote->seq != r->start.seq;
	r->news |= probed ? NEOBFT_NEWS_SAID : NEOBFT_NEWS_STATE;
	r->voted = vote->seq > r->voted ? vote->seq : r->voted;
	vote_say(r, member_others(&r->me), vote, out);
	judge(r, vote, out);
}

void
neobft_sync_say(const struct neobft *r, replica_set to, uint64_t seq, struct outbox *out)
{
	for (uint32_t i = 0; i < NEOBFT_VOTES_KEPT; i++) {
		const struct vote *vote = &r->peers[r->me.config.self].votes[i];
		if (vote->rank == r->start.rank && vote->rank != 0 && vote->seq > seq)
			vote_say(r, to, vote, out);
	}
	struct word word = {.type = NEOBFT_STABLE,
	    .view = r->start.rank - 1,
	    .seq = r->proven.seq,
	    .digest32 = r->proven.state32};
	if (r->proven.seq > seq && to != 0)
		member_say(&r->me, to, &word, out);
}

/* ---- what is stable ------------------------------------------------------------------------ */

void
neobft_sync_taken(struct neobft *r, uint64_t seq, const uint8_t *state32, struct outbox *out)
{
	struct vote vote = {.rank = r->start.rank, .seq = seq};
	memcpy(vote.state32, state32, 32);
	*place_of(r->own, vote.rank, seq) = vote;
	if (neobft_speaks(r))
		neobft_sync_vote(r, &vote, out);
	neobft_sync_settle(r, out);
}

/*
 * What this replica said before it lost its memory it does not know. It was bound to no request
 * that got its number later than the own PROBE; and q replicas have voted since then, in this view,
 * so it cannot have confirmed a later one (docs/protocols/neobft.md).
 */
void
neobft_sync_recover(struct neobft *r, struct outbox *out)
{
	if (!r->silent || r->probe == 0 || r->probe_rank != r->start.rank || r->stable < r->probe)
		return;
	r->silent = false;
	r->news |= NEOBFT_NEWS_SAID;
	r->former_wish = r->me.view + NEOBFT_WISHES_AHEAD;
	r->voted = r->stable;
	r->bound = r->executed > r->stable ? r->executed : r->stable;
	outbox_recovered(out, r->me.config.instance,
	    "has recovered: speaks again beyond %lu, in view %lu", r->stable, r->start.rank - 1, 0);
	/* The others may have paused at checkpoints that it took in silence. */
	for (uint32_t i = 0; i < NEOBFT_VOTES_KEPT && neobft_speaks(r); i++) {
		if (r->own[i].rank == r->start.rank && r->own[i].seq >= r->probe)
			neobft_sync_vote(r, &r->own[i], out);
	}
}

/*
 * A longer timeout that was needed is given up step by step, and only when a view has served for
 * some of these: where messages are slow, views would else come and go for ever.
 */
static void
backoff_ease(struct neobft *r)
{
	if (r->backoff.doublings == 0 ||
	    r->me.now_ns - r->eased_ns < NEOBFT_EASE_AFTER * neobft_timeout_ns(r))
		return;
	r->backoff.doublings--;
	r->eased_ns = r->me.now_ns;
}

void
neobft_sync_settle(struct neobft *r, struct outbox *out)
{
	const struct vote *proven = &r->proven;
	if (proven->seq <= r->stable || proven->seq > r->executed || r->moving || r->stranded ||
	    r->tail)
		return;
	const struct vote *own = vote_find(r->own, proven);
	if (own == NULL)
		return;
	if (!digest_equal(own->state32, proven->state32)) {
		outbox_note(out, "state differs from the stable checkpoint %lu: fetching it",
		    proven->seq, 0, 0);
		r->stranded = true;
		neobft_sync_catch_up(r, out);
		/* Within a view all have the sequencer's order. */
		if (r->moving)
			outbox_diverged(out);
		return;
	}
	if (proven->seq > r->start.seq) {
		backoff_ease(r);
		/* Beside a laggard, a liar may have timed this checkpoint to serve nobody. */
		if (r->laggard_doublings > 0 &&
		    (r->backoff.doublings == 0 || neobft_laggards(r) == 0))
			r->laggard_doublings = 0;
	}
	neobft_view_on_stable(r);
	r->stable = proven->seq;
	r->buried = 0;
	r->anchor = proven->seq > r->anchor ? proven->seq : r->anchor;
	neobft_remember_settled(r, own);
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_STABLE;
	d->seq = proven->seq;
	neobft_sync_recover(r, out);
	neobft_log_advance(r);
}

/*
 * Between views, a replica executes again what it has voted for and undone: it may become stable,
 * and only voters need have it. True: execution is under way, and a transfer would abandon it.
 */
bool
neobft_sync_retrace(struct neobft *r)
{
	if (r->start.rank == 0 || r->stranded || r->fetching.seq != 0)
		return false;
	/* After a restart, an active replica may be below its votes, too. */
	if (r->active) {
		bool owed = r->executed < r->proven.seq && r->proven.seq <= r->voted;
		if (owed && r->retrace == 0 && r->delivered < r->proven.seq)
			r->retrace = r->proven.seq;
		return owed || r->retrace != 0;
	}
	if (r->moving || r->starting || r->retrace != 0 || r->executed < r->delivered)
		return true;
	if (!r->tail && r->delivered < r->voted && r->voted <= r->top)
		r->retrace = r->voted;
	return r->retrace != 0;
}

void
neobft_sync_catch_up(struct neobft *r, struct outbox *out)
{
	struct vote target = {.rank = r->start.rank, .seq = r->start.seq};
	memcpy(target.state32, r->start.state32, 32);
	/* What fewer than q have, they may all undo: then nobody could send it. Who is not active
	   executes nothing until it knows where the log stays, unless that has no more room. */
	const struct vote *best = &r->proven;
	bool full = r->top >= neobft_last(r);
	/* Only a stable checkpoint makes room, and none is settled below a tail. */
	uint64_t reached = r->active ? r->executed : full ? r->stable : r->top;
	bool needed = r->stranded || r->fetching.seq != 0 || best->seq > reached;
	/* With a journal, a snapshot of the beginning frees the entries that lead there. */
	needed |= r->me.config.durable && !r->active && full && r->floor < r->start.seq;
	if (r->nonce == 0 || neobft_awaits_state(r) || neobft_sync_retrace(r) || !needed)
		return;
	/* Before the first view the target is the empty state, which only cancels a transfer. */
	if (r->start.rank == 0 && r->fetching.seq == 0)
		return;
	if (r->settled.rank == target.rank && r->settled.seq > target.seq)
		target = r->settled;
	if (best->seq > target.seq)
		target = *best;
	if (r->fetching.seq == target.seq && r->fetching.rank == target.rank)
		return;
	neobft_execute_fetch(r, &target, out);
}
