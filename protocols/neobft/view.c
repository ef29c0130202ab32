/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Why a view is left, and how the next one begins. Replicas WISH for a view and meet there (as in
 * Bravo, Chockler, Gotsman, "Making Byzantine consensus live", DISC'20). Its leader proposes where
 * the log stays; each replica judges that by the VIEW-CHANGEs that it has itself, so they need no
 * signatures; and what q confirm is one beginning, for each confirms one a view. The paper's own
 * view change is unsafe: see docs/protocols/neobft.md. One core.
 */
#include "protocols/neobft/replica.h"

enum {
	QUEUED_PER_CLIENT = 8, /* numbers that a view takes over from before its start, at most */
	GRACE_PART = 8, /* of the view timeout: a leader waits so long for all VIEW-CHANGEs */
	CHALLENGE_TIMEOUTS = 2, /* plain ones that a lone WISH allows beyond the view's timeout */
	PROVEN_TIMEOUTS = 256,	/* a view that lasts so long has a sequencer that works */
	SPARE_DOUBLINGS_MAX = 12,
	REST_DOUBLINGS_MAX = 4,
};

/* ---- wishes ---------------------------------------------------------------------------- */

/* The highest view that `count` replicas want, or a later one. */
static uint64_t
wish_of(const struct neobft *r, uint32_t count)
{
	return column_reached_by(COLUMN_OF(r->peers, wish, r->me.config.replicas_count), count);
}

/* Who counts it among q goes by it: so it is never taken back. */
static void
wish_raise(struct neobft *r, uint64_t view)
{
	neobft_self(r)->wish = view;
	r->news |= NEOBFT_NEWS_SAID;
}

static void
wish_say(const struct neobft *r, struct outbox *out)
{
	struct word word = {.type = NEOBFT_WISH, .view = r->peers[r->me.config.self].wish};
	neobft_tell(r, &word, out);
}

static bool is_spare_relieved(const struct neobft *r);

/* The peers' messages may queue behind the state's blocks, so their silence then shows nothing. */
static bool
is_laggard(const struct neobft *r)
{
	return r->fetching.seq != 0 && r->backoff.doublings == BACKOFF_DOUBLINGS_MAX;
}

/* A liar may have shown its vote to this replica alone, and the others still need the laggard's. */
static bool
checkpoint_waits(const struct neobft *r)
{
	uint32_t informed = 1;
	for (replica_set left = member_others(&r->me); left != 0; left &= left - 1)
		informed += r->peers[set_first(left)].stable_seq >= r->stable;
	return r->voted > r->stable || informed < r->me.quorum;
}

/* With the view's starting state, a laggard has one more timeout to save it and fetch the log. */
static bool
catches_up(const struct neobft *r, uint32_t replica)
{
	const struct peer *p = &r->peers[replica];
	uint64_t executed = replica == r->me.config.self ? r->executed : p->executed;
	if (!r->active || r->backoff.doublings < BACKOFF_DOUBLINGS_MAX || r->stable > r->start.seq)
		return false;
	return p->fetched_rank == r->start.rank && executed >= r->start.seq &&
	       r->me.now_ns - p->fetching_ns <=
		   timer_doubled(neobft_timeout_ns(r), r->laggard_doublings);
}

replica_set
neobft_laggards(const struct neobft *r)
{
	replica_set laggards = 0;
	for (replica_set left = member_others(&r->me); left != 0; left &= left - 1) {
		const struct peer *p = &r->peers[set_first(left)];
		uint64_t heard_ns = min_u64(p->fetching_ns + gaps_ns(&p->gaps), r->me.now_ns);
		bool fetches = p->fetching_ns != 0 && leniency_trusts(&r->me, heard_ns);
		if ((fetches && p->executed < r->start.seq) ||
		    (catches_up(r, set_first(left)) && leniency_trusts(&r->me, p->heard_ns)))
			laggards |= left & -left;
	}
	return laggards;
}

/* They count at the longest timeout, while a view change or a checkpoint waits. */
static replica_set
laggards_find(const struct neobft *r)
{
	if (r->backoff.doublings < BACKOFF_DOUBLINGS_MAX || (r->active && !checkpoint_waits(r)))
		return 0;
	return neobft_laggards(r);
}

/*
 * A liar can help to begin each view and then withhold its votes. Every view then needs a whole
 * state transfer, whose length has no bound, so the timeout keeps doubling. It must do so at the
 * laggard too, whose WISH the liar would join. A view that never begins leaves the state as it is.
 */
static bool
awaits_laggard(const struct neobft *r)
{
	return is_laggard(r) || catches_up(r, r->me.config.self) ||
	       (r->active && laggards_find(r) != 0);
}

/* Of a view that can succeed. */
static uint64_t
viable_timeout_ns(const struct neobft *r)
{
	return timer_doubled(neobft_timeout_ns(r), awaits_laggard(r) ? r->laggard_doublings : 0);
}

/* Once it has sent a VIEW-CHANGE, a replica binds itself no more in the views before. */
void
neobft_view_leave(struct neobft *r, uint64_t view, struct outbox *out)
{
	/* While the state is fetched that this log begins with, the last one's slots are here. */
	uint64_t reached = r->delivered < r->top ? r->delivered : r->top;
	if (r->active && RULE(NEOBFT_BOUND_FORGOTTEN))
		r->bound = reached > r->bound ? reached : r->bound;
	bool lasted = r->me.now_ns - r->change_ns > PROVEN_TIMEOUTS * r->me.config.view_timeout_ns;
	if (is_spare_relieved(r))
		r->spare_doublings = min_u32(r->spare_doublings + 1, SPARE_DOUBLINGS_MAX);
	else if (r->active && lasted && !neobft_is_spare(r, neobft_source(r)))
		r->spare_doublings = 0;
	r->laggard_doublings +=
	    awaits_laggard(r) && r->me.now_ns - r->change_ns > viable_timeout_ns(r) / 2;
	r->active = false;
	r->starting = false;
	r->offered.present = false;
	r->me.view = view;
	r->change_ns = r->me.now_ns;
	r->overdue = (struct overdue){0};
	backoff_on_failure(&r->backoff, r->futile ? 1 : BACKOFF_DOUBLINGS_MAX);
	r->futile = false;
	/* A liar may have fed this replica alone, and the pause needs all correct ones. */
	r->overrun |= churn_is_high(&r->churn);
	r->quorum_ns = 0;
	r->rest_ns = r->rest_doublings = 0;
	r->figures.view_changes++;
	r->news |= NEOBFT_NEWS_SAID;
	r->gap_ns = TIME_NEVER;
	neobft_view_stand(r, out);
	neobft_view_advance(r, out);
}

/* One of f + 1 is correct: it has a reason. At q all will hear of it. */
static void
pace(struct neobft *r, struct outbox *out)
{
	uint64_t joined = wish_of(r, quorum_weak(r->me.config.faults));
	if (joined > neobft_self(r)->wish) {
		wish_raise(r, joined);
		wish_say(r, out);
	}
	uint64_t agreed = wish_of(r, r->me.quorum);
	if (agreed > r->me.view)
		neobft_view_leave(r, agreed, out);
}

void
neobft_view_wish(struct neobft *r, uint64_t view, struct outbox *out)
{
	if (view <= neobft_self(r)->wish)
		return;
	wish_raise(r, view);
	wish_say(r, out);
	pace(r, out);
}

void
neobft_view_on_wish(struct neobft *r, const struct message_header *h, struct outbox *out)
{
	struct peer *p = &r->peers[h->sender];
	if (h->view <= p->wish)
		return;
	p->wish = h->view;
	pace(r, out);
}

/* ---- VIEW-CHANGE --------------------------------------------------------------------------- */

void
neobft_view_stand(struct neobft *r, struct outbox *out)
{
	struct peer *self = neobft_self(r);
	r->stand_due = false;
	/* A state that has arrived will be adopted: the leader must wait for that rank. */
	if (r->silent || (r->arrived && neobft_leader_chooses_rank(r)))
		return;
	self->stand = (struct stand){
	    .view = r->me.view,
	    .present = true,
	    .bound = r->bound,
	    .leaving = {.rank = r->start.rank, .seen = r->top},
	};
	struct word word = {
	    .type = NEOBFT_VIEW_CHANGE,
	    .view = r->me.view,
	    .seq = r->bound,
	    .digest32 = (const uint8_t *)&self->stand.leaving,
	};
	neobft_tell(r, &word, out);
}

static bool
stand_is_newer(const struct stand *a, const struct stand *b)
{
	if (!b->present || a->view != b->view)
		return !b->present || a->view > b->view;
	if (a->leaving.rank != b->leaving.rank)
		return a->leaving.rank > b->leaving.rank;
	return a->leaving.seen >= b->leaving.seen;
}

void
neobft_view_on_change(struct neobft *r, const struct message_header *h, struct outbox *out)
{
	struct peer *p = &r->peers[h->sender];
	struct stand stand = {.view = h->view, .present = true, .bound = h->seq};
	memcpy(&stand.leaving, h->digest, sizeof(stand.leaving));
	if (stand.leaving.seen < stand.bound)
		return;
	if (stand_is_newer(&stand, &p->stand))
		p->stand = stand;
	if (stand.leaving.rank < r->start.rank && !disk_lag_is_long(&r->lag, &r->me))
		neobft_begin_show(r, replica_bit(h->sender), out);
	r->behind |= stand.leaving.rank > r->start.rank;
	if (!r->active && h->view == r->me.view) {
		neobft_log_advance(r);
		neobft_view_advance(r, out);
	}
	/* The sender may have left on a WISH of this replica's former life, which must stand. */
	if (neobft_speaks(r) && h->view > r->me.view && r->me.view < r->former_wish)
		neobft_view_wish(r, r->me.view + 1, out);
}

/* Is it of this view change, and of the log that stays? Then the leader need not wait for more. */
static bool
stand_is_current(const struct neobft *r, const struct stand *stand)
{
	return stand->present && stand->view == r->me.view && stand->leaving.rank == r->start.rank;
}

/* Does this word count for where the view begins? It is of the log that stays, and no former
   life's: that of one who recovered since had not seen what this replica has voted for. */
static bool
stand_counts(const struct neobft *r, const struct stand *stand)
{
	bool alive = stand->leaving.seen >= r->voted || !RULE(NEOBFT_FORMER_STANDS);
	return stand_is_current(r, stand) && alive;
}

/* ---- VIEW-START --------------------------------------------------------------------------------
 */

/* The least slot beyond which q replicas have not bound themselves; UINT64_MAX: not known yet. */
static uint64_t
end_choose(const struct neobft *r)
{
	uint64_t least = UINT64_MAX;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct stand *stand = &r->peers[i].stand;
		uint32_t count = 0;
		if (!stand_counts(r, stand))
			continue;
		for (uint32_t j = 0; j < r->me.config.replicas_count; j++)
			count += stand_counts(r, &r->peers[j].stand) &&
				 r->peers[j].stand.bound <= stand->bound;
		if (count >= r->me.quorum && stand->bound < least)
			least = stand->bound;
	}
	return least;
}

static bool
is_timely(const struct neobft *r, uint32_t replica)
{
	const struct peer *p = &r->peers[replica];
	return replica == r->me.config.self ||
	       neobft_read_ns(r) <=
		   p->linked_ns + 2 * r->me.config.view_timeout_ns + gaps_ns(&p->gaps);
}

/* A replica with a slow disk counts for a quorum: a prompt liar need not stand in for it. */
static bool
is_linked(const struct neobft *r, uint32_t replica)
{
	return is_timely(r, replica) || (leniency_applies(&r->leniency) &&
					    leniency_trusts(&r->me, r->peers[replica].linked_ns));
}

/* A slow disk is waited for, but not one that takes far longer than it ever has. */
static bool
disk_hangs(const struct neobft *r, const struct peer *p)
{
	uint64_t limit_ns = 2 * r->me.config.view_timeout_ns + 4 * p->write_ns;
	return p->stuck_ns != 0 && neobft_read_ns(r) > p->stuck_ns + limit_ns;
}

/* A replayed STATUS can feign a hanging disk until the next real one. */
static bool
counts_as_hung(const struct neobft *r, const struct peer *p)
{
	return disk_hangs(r, p) &&
	       !(leniency_applies(&r->leniency) && leniency_trusts(&r->me, p->stuck_ns));
}

/*
 * Is this other replica down, cut off in either direction, or recovering? One whose disk is slow or
 * hangs counts as down, too, unless there is no quorum without such replicas.
 */
static bool
is_unlinked(const struct neobft *r, uint64_t replica)
{
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	replica_set linked = replica_bit(r->me.config.self);
	replica_set writing = linked;
	replica_set prompt = linked;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		if (!is_linked(r, i))
			continue;
		linked |= replica_bit(i);
		if (!counts_as_hung(r, p))
			writing |= replica_bit(i);
		if (p->lagged_ns == 0 || r->me.now_ns - p->lagged_ns > timeout_ns
									   << BACKOFF_DOUBLINGS_MAX)
			prompt |= replica_bit(i);
	}
	replica_set counted = quorum_count(writing) >= r->me.quorum ? writing : linked;
	counted = quorum_count(prompt) >= r->me.quorum ? prompt : counted;
	return (counted & replica_bit((uint32_t)replica)) == 0;
}

static bool
may_take_part(const struct neobft *r, uint32_t replica)
{
	return counts_as_hung(r, &r->peers[replica]) ? !is_unlinked(r, replica)
						     : is_linked(r, replica);
}

/*
 * A liar may have sent its VIEW-CHANGE to the leader alone, so the others can only be expected to
 * accept an end that all correct replicas' bounds allow. Raises `end` to the highest bound up to
 * which the leader can supply the log. True: that covers all replicas that are reachable.
 * `end` becomes UINT64_MAX if the leader has to wait beyond its grace period. That ends after half
 * the timeout, since a replica whose VIEW-CHANGE takes longer could not confirm in time either.
 */
static bool
end_extend(const struct neobft *r, uint64_t *end)
{
	uint64_t supplied = r->unproven != 0 && r->unproven <= r->top ? r->unproven - 1 : r->top;
	/* The others may not know that the anchor is stable, and so have less room. */
	if (r->anchor > r->start.seq)
		supplied = min_u64(supplied, max_u64(r->bound, r->anchor + 2 * r->interval));
	uint64_t covered = max_u64(supplied, *end);
	bool early = r->me.now_ns - r->change_ns < neobft_timeout_ns(r) / 2;
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct stand *stand = &r->peers[i].stand;
		bool current = stand_counts(r, stand);
		/* It may be a liar's bound, which the missing VIEW-CHANGE would replace. */
		if (*end > supplied && !current && early && may_take_part(r, i))
			*end = UINT64_MAX;
		/* A slow replica is not waited for, but its bound is that of the last view. */
		bool slow = is_linked(r, i) && stand->leaving.rank == r->start.rank;
		if ((current || slow) && stand->bound <= supplied)
			*end = max_u64(*end, stand->bound);
		count +=
		    (stand_is_current(r, stand) && stand->bound <= covered) || is_unlinked(r, i);
	}
	return count == r->me.config.replicas_count || r->start.rank == 0;
}

/*
 * The next number that the log lacks, if its sequencer goes on; else all that the new one has. But
 * it forgets old ones while the view begins: the more views have come to nothing, the less is
 * asked for. After a long outage, older numbers are only earlier copies of the same retries.
 */
static uint64_t
number_choose(const struct neobft *r, const struct source *s, uint64_t end)
{
	uint32_t next = neobft_sequencer_of(&r->me.config, r->me.view);
	uint64_t first = s->first > 0 ? s->first - 1 : 0;
	if (s->last > first && r->backoff.doublings > 0)
		first = s->last - ((s->last - first) >> (r->backoff.doublings - 1));
	uint64_t most = (uint64_t)QUEUED_PER_CLIENT * r->me.config.slots_count;
	/* A short log could spend a whole view on such copies. */
	most = min_u64(most, max_u64(r->me.config.slots_count, 2 * r->interval));
	if (s->last > first + most)
		first = s->last - most;
	if (r->start.rank == 0 || neobft_source(r) != next || s->life != r->start.life)
		return first;
	uint64_t number = neobft_number_of(r, end);
	return number > first ? number : first;
}

static void
offer_make(struct neobft *r)
{
	const struct source *s = &r->sources[neobft_sequencer_of(&r->me.config, r->me.view)];
	uint64_t end = end_choose(r);
	if (!neobft_source_is_alive(r, s) || end > r->top)
		return;
	if (r->quorum_ns == 0)
		r->quorum_ns = r->me.now_ns;
	/* By then the others have asked for the pause. A later PING's answer tells where it is. */
	if (r->me.now_ns - r->quorum_ns <= r->me.config.view_timeout_ns / 2)
		r->early_pings = r->challenges;
	if (r->overrun && s->answered <= r->early_pings)
		return;
	/* Whoever is missing may have a higher rank, which only the leader can spread. */
	bool choosing =
	    neobft_leader_chooses_rank(r) && r->me.now_ns - r->change_ns < neobft_timeout_ns(r) / 2;
	for (uint32_t i = 0; choosing && i < r->me.config.replicas_count; i++) {
		if (may_take_part(r, i) && !stand_is_current(r, &r->peers[i].stand))
			return;
	}
	bool waited = r->me.now_ns - r->quorum_ns >= neobft_timeout_ns(r) / GRACE_PART;
	if ((RULE(NEOBFT_END_LEAST) && !end_extend(r, &end) && !waited) || end < r->anchor)
		return;
	if (end > r->top)
		return;
	r->offered.present = true;
	r->offered.seq = end;
	r->offered.offer = (struct offer){
	    .rank = r->start.rank,
	    .life = s->life,
	    .number = number_choose(r, s, end),
	};
}

static void
offer_say(const struct neobft *r, struct outbox *out)
{
	struct word word = {
	    .type = NEOBFT_VIEW_START,
	    .view = r->me.view,
	    .seq = r->offered.seq,
	    .digest32 = (const uint8_t *)&r->offered.offer,
	};
	neobft_tell(r, &word, out);
}

void
neobft_view_on_start(struct neobft *r, const struct message_header *h, struct outbox *out)
{
	struct offer offer;
	memcpy(&offer, h->digest, sizeof(offer));
	bool known = r->offered.present && offer.rank <= r->offered.offer.rank;
	if (r->active || known || h->view != r->me.view || h->sender != neobft_leader(r))
		return;
	r->offered.present = true;
	r->offered.seq = h->seq;
	r->offered.offer = offer;
	neobft_view_advance(r, out);
}

/*
 * May the log end there? q replicas have bound themselves no further, so no client has q answers
 * from beyond it, nor is there a stable checkpoint; and none of them will say more in that view.
 */
static bool
offer_holds(const struct neobft *r)
{
	const struct offer *offer = &r->offered.offer;
	const struct source *s = &r->sources[neobft_sequencer_of(&r->me.config, r->me.view)];
	uint32_t count = 0;
	if (offer->rank != r->start.rank || r->offered.seq > r->top || r->offered.seq < r->anchor ||
	    offer->life != s->life || offer->number > s->last)
		return false;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct stand *stand = &r->peers[i].stand;
		count += stand_counts(r, stand) &&
			 (stand->bound <= r->offered.seq || !RULE(NEOBFT_CUTS_ANSWERS));
	}
	return count >= r->me.quorum;
}

void
neobft_view_advance(struct neobft *r, struct outbox *out)
{
	if (neobft_awaits_state(r))
		neobft_begin_advance(r, out);
	if (neobft_awaits_state(r) || r->active || r->moving || r->starting || r->silent ||
	    r->retrace != 0)
		return;
	if (r->stranded) {
		neobft_sync_catch_up(r, out);
		return;
	}
	if (!r->offered.present && neobft_leader(r) == r->me.config.self) {
		offer_make(r);
		if (r->offered.present)
			offer_say(r, out);
	}
	bool confirmed = r->made.rank == r->me.view + 1;
	if (r->offered.present && !confirmed && offer_holds(r))
		neobft_begin_make(r, out);
}

/* ---- now and then -------------------------------------------------------- */

/* Has the view's sequencer dropped a number that this log still lacks? */
static bool
is_outrun(const struct neobft *r)
{
	return r->sources[neobft_source(r)].first > neobft_number_of(r, r->top + 1);
}

static bool
some_peer_is_ahead(const struct neobft *r)
{
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		if (p->rank == r->start.rank && p->executed > r->top && !is_unlinked(r, i))
			return true;
	}
	return false;
}

/* Has the view's sequencer failed, or dropped the view's first number or one that no peer has? */
static bool
is_starved(const struct neobft *r)
{
	return !neobft_log_is_fed(r) ||
	       (is_outrun(r) && (r->top == r->start.seq || !some_peer_is_ahead(r)) &&
		   r->me.now_ns - r->top_ns > r->me.config.view_timeout_ns);
}

/* Its sequencer has restarted, or this replica has taken another log since it confirmed. */
static bool
offer_is_obsolete(const struct neobft *r, const struct source *s)
{
	return (r->offered.present && r->offered.offer.life != s->life) ||
	       (r->made.rank == r->me.view + 1 && r->made_from != r->start.rank);
}

/* Can the view not begin, however long it is given? */
static bool
cannot_begin(const struct neobft *r)
{
	const struct source *s = &r->sources[neobft_sequencer_of(&r->me.config, r->me.view)];
	if (neobft_awaits_state(r) || is_laggard(r))
		return false;
	/* A slow leader may be the only one that can offer what this replica cannot show. */
	uint32_t leader = (uint32_t)neobft_leader(r);
	bool needed = r->unproven != 0 && r->unproven <= r->top && may_take_part(r, leader);
	return !neobft_source_is_alive(r, s) || (is_unlinked(r, leader) && !needed) ||
	       offer_is_obsolete(r, s);
}

/*
 * The offer rests on a VIEW-CHANGE that this replica has missed, and whose sender is gone. Or it
 * needs a replica that has entered a view in between, and cannot confirm it.
 */
static bool
offer_is_unprovable(const struct neobft *r)
{
	uint32_t possible = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct stand *stand = &r->peers[i].stand;
		if (stand->view == r->me.view && stand->leaving.rank > r->offered.offer.rank)
			continue;
		possible +=
		    stand_counts(r, stand) ? stand->bound <= r->offered.seq : may_take_part(r, i);
	}
	return possible < r->me.quorum;
}

static replica_set
staying_find(const struct neobft *r)
{
	replica_set staying = 0;
	/* A leader that fetches a state begins no view. */
	replica_set unfit = r->active ? 0 : replica_bit((uint32_t)neobft_leader(r));
	replica_set laggards = laggards_find(r) & ~unfit;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		if ((may_take_part(r, i) || set_has(laggards, i)) && r->peers[i].wish <= r->me.view)
			staying |= replica_bit(i);
	}
	return staying;
}

/*
 * The doubled timeout is of use only while the view has its quorum and, until it begins, its
 * leader. Those who stay may still be slow, so such a view is not futile: the timeout doubles.
 */
static uint64_t
patience_ns(const struct neobft *r)
{
	replica_set staying = staying_find(r);
	bool led = r->active || (staying & replica_bit((uint32_t)neobft_leader(r))) != 0;
	led &= r->active || !r->offered.present || !offer_is_unprovable(r);
	bool viable = neobft_awaits_state(r) || is_laggard(r) || catches_up(r, r->me.config.self) ||
		      (led && quorum_count(staying) >= r->me.quorum);
	return viable ? viable_timeout_ns(r) : churn_timeout_ns(&r->churn, &r->me);
}

/* The doubled timeout is for slow networks. A view that has visibly failed gets the plain one. */
static bool
is_expired(struct neobft *r)
{
	uint64_t age_ns = r->me.now_ns - r->change_ns;
	bool starved = r->active && is_starved(r);
	r->futile = r->active ? !neobft_log_is_fed(r) : cannot_begin(r);
	if (r->active) {
		/* An answer of the previous life may be older than the view's beginning. */
		const struct source *s = &r->sources[neobft_source(r)];
		if (s->life != r->start.life && s->answered_ns > r->change_ns)
			return true;
	}
	/* The next view would begin with another state, which a laggard would have to fetch anew.
	 */
	if (r->futile || (starved && !awaits_laggard(r)))
		return age_ns > churn_timeout_ns(&r->churn, &r->me);
	uint64_t wait_ns = patience_ns(r);
	/* A log that only other replicas can supply may grow at a liar's pace. */
	uint64_t stuck_ns = r->me.now_ns - min_u64(r->top_ns, r->kept_ns);
	return age_ns > wait_ns && (!r->active || stuck_ns > wait_ns);
}

/*
 * Clients of 0.2.0 never ask a spare, so it serves only until a regular sequencer is heard. That
 * one may be unable to serve, so each attempt to return to it doubles the wait for the next.
 */
static bool
is_spare_relieved(const struct neobft *r)
{
	uint64_t wait_ns = r->me.config.view_timeout_ns << r->spare_doublings;
	if (!r->active || !neobft_is_spare(r, neobft_source(r)) ||
	    r->me.now_ns - r->change_ns <= wait_ns)
		return false;
	for (uint32_t i = 0; i < r->me.config.sequencers_count; i++) {
		if (!neobft_is_spare(r, i) && neobft_source_is_alive(r, &r->sources[i]))
			return true;
	}
	return false;
}

/*
 * Replicas do not see whether their replies make answers. One that wishes for another view may have
 * left this one, or be cut off from its sequencer, and may be needed for the quorum. It may also
 * lie. So its WISH does not end the view, but calls for a stable checkpoint of what was executed.
 */
static bool
is_challenged(const struct neobft *r)
{
	bool content = r->peers[r->me.config.self].wish <= r->me.view;
	return neobft_speaks(r) && content && r->executed > r->stable &&
	       wish_of(r, 1) > r->me.view && (r->me.now_ns >= r->rest_ns || r->voted > r->stable);
}

/*
 * Who wishes alone may be fetching a state, which each checkpoint displaces. So they become rarer,
 * until a client repeats a request that was executed.
 */
void
neobft_view_on_stable(struct neobft *r)
{
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	if (is_challenged(r) && r->me.now_ns - r->trusted_ns > timeout_ns) {
		r->rest_ns = r->me.now_ns + (timeout_ns << r->rest_doublings) - timeout_ns;
		r->rest_doublings = min_u32(r->rest_doublings + 1, REST_DOUBLINGS_MAX);
	}
	r->trusted_ns = r->me.now_ns;
}

bool
neobft_is_current(const struct neobft *r)
{
	return neobft_speaks(r) && !r->moving && neobft_log_is_fed(r) && r->executed >= r->heard;
}

/*
 * Only a stable checkpoint ends the wait for a laggard, and under light load none may be due. A
 * replica that could not vote for one calls for none, for each would displace a transfer's target.
 */
bool
neobft_view_is_doubted(const struct neobft *r)
{
	bool prolonged =
	    r->laggard_doublings > 0 && neobft_is_current(r) && neobft_laggards(r) == 0;
	bool challenged =
	    is_challenged(r) && r->me.now_ns - r->trusted_ns > r->me.config.view_timeout_ns;
	return (prolonged || challenged) && r->voted <= r->stable && r->fetching.seq == 0;
}

/* Are the sequencer, the leader and a quorum there? Each is judged by its own messages alone. */
static bool
is_viable(const struct neobft *r)
{
	const struct source *s = &r->sources[neobft_sequencer_of(&r->me.config, r->me.view)];
	replica_set staying = staying_find(r);
	if (!r->active &&
	    (offer_is_obsolete(r, s) || (r->offered.present && offer_is_unprovable(r))))
		return false;
	/* A log that overflows while a slow replica holds up its checkpoint has work left. */
	bool fed = r->voted > r->stable ? neobft_log_is_fed(r) : !is_starved(r);
	bool led =
	    r->active ? fed : neobft_source_is_alive(r, s) && set_has(staying, neobft_leader(r));
	return led && quorum_count(staying) >= r->me.quorum;
}

/* Does the lenient failure detector trust a node that the fast one suspects? */
static bool
is_disputed(const struct neobft *r)
{
	const struct source *s = &r->sources[neobft_sequencer_of(&r->me.config, r->me.view)];
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		if ((!is_timely(r, i) && leniency_trusts(&r->me, p->linked_ns)) ||
		    (disk_hangs(r, p) && leniency_trusts(&r->me, p->stuck_ns)))
			return true;
	}
	return !neobft_source_is_timely(r, s) && neobft_source_is_trusted(r, s);
}

void
neobft_view_tick(struct neobft *r, struct outbox *out)
{
	/* Liars can feign progress, but not a view that outlasts every timer. */
	uint64_t calm_ns =
	    max_u64(CHURN_CALM_TIMEOUTS * r->me.config.view_timeout_ns, 4 * neobft_timeout_ns(r));
	bool calm = r->active && r->me.now_ns - r->change_ns >= calm_ns;
	leniency_note(
	    &r->leniency, &r->me, r->me.view, is_disputed(r), calm ? r->me.now_ns : r->stable);
	churn_tick(&r->churn, &r->me, &r->backoff, r->me.view, is_viable(r));
	if (!is_challenged(r))
		r->trusted_ns = r->me.now_ns;
	if (!r->active || !is_outrun(r))
		r->kept_ns = r->me.now_ns;
	if (calm)
		r->late_proofs = 0;
	/* Retries during a slow view change could do that every time. */
	if (r->active)
		r->overrun = is_outrun(r) || (r->overrun && r->stable <= r->start.seq);
	uint64_t challenge_ns = CHALLENGE_TIMEOUTS * r->me.config.view_timeout_ns + patience_ns(r);
	if (is_expired(r) || is_spare_relieved(r) || r->me.now_ns - r->trusted_ns > challenge_ns)
		neobft_view_wish(r, r->me.view + 1, out);
	if (neobft_self(r)->wish > r->me.view || !r->active)
		wish_say(r, out);
	if (r->active)
		return;
	neobft_view_stand(r, out);
	if (r->offered.present && neobft_leader(r) == r->me.config.self)
		offer_say(r, out);
	if (r->made.rank == r->me.view + 1)
		neobft_begin_confirm(r, out);
	neobft_view_advance(r, out);
}
