/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Views (IEEE TC 2013, 4.3). Whoever waits too long asks for another view, and stays; when f + 1
 * ask, one of them is correct, and all who hear of it leave by VIEW-CHANGE. All that its sender has
 * ever accepted is in what it said before, which everybody has read: so the message needs no log.
 * The new primary names f + 1 of them. See replica.h. One core.
 */
#include "protocols/minbft/replica.h"

enum {
	ASKED_TIMEOUTS = 4, /* a request that is not repeated for so long counts no more */
};

static uint64_t
timeout_ns(const struct minbft *r)
{
	uint32_t least = r->views_failed != 0 ? minbft_budget_doublings(r) : 0;
	uint64_t wait_ns = max_u64(churn_timeout_ns(&r->churn, &r->me),
	    minbft_budget_wait_ns(r, max_u32(least, r->futile ? 0 : r->backoff.doublings)));
	return r->futile ? wait_ns
			 : max_u64(wait_ns, heartbeat_censored_ns(&r->heartbeat, r->left_ns));
}

/* Was the primary's next batch refused for its time? It cannot be retracted. */
static bool
next_is_untimely(const struct minbft *r)
{
	struct slot *s = minbft_log_find(r, r->said.slot + 1);
	const struct start *start = minbft_log_start(r, r->said.change);
	if (!minbft_active(r))
		return start != NULL && minbft_log_is_premature(r, r->said.change, start->slot);
	if (s == NULL)
		return false;
	const uint8_t *digest32 = minbft_log_digest(r, r->said.view, s->seq);
	const struct body *b = digest32 != NULL ? minbft_log_body(r, s, digest32) : NULL;
	return b != NULL && b->authentic && !b->timely;
}

static bool
has_moved_on(const struct minbft *r, uint32_t who)
{
	return who != r->me.config.self && r->streams[who].at.change > r->said.change;
}

/* Who hears this replica and follows its views, according to the detector in force? */
static replica_set
linked_judge(struct minbft *r)
{
	replica_set linked = 0;
	replica_set trusted = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		/* A replayed STATUS could hide that its sender has left. */
		if (minbft_budget_bars(r, i) || has_moved_on(r, i))
			continue;
		if (i == r->me.config.self || minbft_is_recent(r, r->peers[i].linked_ns))
			linked |= replica_bit(i);
		if (set_has(linked, i) || leniency_trusts(&r->me, r->peers[i].trusted_ns))
			trusted |= replica_bit(i);
	}
	/* A censor serves other clients, so only the oldest request counts as service. */
	leniency_note(&r->leniency, &r->me, r->said.change, linked != trusted,
	    r->me.now_ns - requests_waited_ns(&r->requests));
	return leniency_applies(&r->leniency) ? trusted : linked;
}

/* The doubled timeout is for slow networks. A view that has visibly failed gets the plain one. */
static void
view_judge(struct minbft *r)
{
	replica_set primary = replica_bit(minbft_primary(r, r->said.change));
	replica_set heard = replica_bit(r->me.config.self);
	replica_set linked = linked_judge(r);
	replica_set timely = heard;
	replica_set writing = 0; /* their STATUS waits for a disk that they have reported slow */
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		bool usable = p->clock_agrees || !r->untimely;
		/* A long delay looks like a wrong clock until the tolerance has grown. */
		if (minbft_is_recent(r, p->heard_ns) &&
		    (usable || r->backoff.doublings < BACKOFF_DOUBLINGS_MAX))
			heard |= replica_bit(i);
		if (usable)
			timely |= replica_bit(i);
		bool stays = r->streams[i].at.change <= r->said.change;
		if (stays && set_has(r->heartbeat.alive | r->heartbeat.late, i) &&
		    r->heartbeat.disk_ns[i] > r->me.config.view_timeout_ns / 4)
			writing |= replica_bit(i);
	}
	bool led = (linked & primary) != 0 && !next_is_untimely(r) && !minbft_order_abstains(r);
	/* A replay can feign a wrong clock, so the last resort ignores clocks. */
	churn_tick(&r->churn, &r->me, &r->backoff, r->said.change,
	    led && quorum_count(linked | writing) >= r->me.quorum);
	linked &= timely;
	writing &= timely;
	led &= (linked & primary) != 0;
	/* They may as well be dead, so they count only where a censor would otherwise keep leading.
	 */
	if (r->heartbeat.passes < HEARTBEAT_CENSORED_PASSES)
		writing = 0;
	minbft_probe_judge(r);
	r->isolated = quorum_count(heard) < r->me.quorum;
	r->futile = quorum_count(linked | writing) < r->me.quorum || !led;
}

/* ---- REQ-VIEW-CHANGE ------------------------------------------------------------------ */

enum verdict
minbft_view_screen_request(const struct minbft *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (!member_proof_fits(&r->me, h) || m->body_size != 0 || h->view <= r->said.change)
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, r->me.config.self);
	return VERDICT_STEP;
}

void
minbft_view_on_request(struct minbft *r, const struct message *m)
{
	struct peer *p = &r->peers[m->header->sender];
	p->asked = m->header->view;
	p->asked_ns = r->me.now_ns;
	r->news = true;
}

static void
request_send(const struct minbft *r, struct outbox *out)
{
	struct word word = {.type = MINBFT_REQ_VIEW_CHANGE, .view = r->asked};
	member_say(&r->me, member_others(&r->me), &word, out);
}

static bool
is_resigned(const struct minbft *r)
{
	return resignation_ends(&r->heartbeat.resignation, &r->me, r->said.change);
}

bool
minbft_is_starved(const struct minbft *r)
{
	bool begun = minbft_active(r) || r->said.change <= r->stable.covered->view;
	/* Under load, a single transfer may never end. */
	uint64_t most_ns = r->me.config.view_timeout_ns << BACKOFF_DOUBLINGS_MAX;
	if (begun && r->checkpoints.fetching != 0 && requests_waited_ns(&r->requests) > most_ns)
		return true;
	return begun && r->outlasted >= 2 && r->requests.pool.count > 0 &&
	       r->oldest_ns == r->me.now_ns - requests_waited_ns(&r->requests);
}

/* A replica that never reaches the stable checkpoint learns the view only from its proof. */
static uint64_t
view_next(const struct minbft *r)
{
	return max_u64(r->said.change, minbft_is_starved(r) ? r->stable.covered->view : 0) + 1;
}

/* Batches of this view wait, or requests, or all for a NEW-VIEW. */
uint64_t
minbft_view_deadline(const struct minbft *r)
{
	const struct track *primary = &r->streams[minbft_primary(r, r->said.view)].at;
	uint64_t at_ns = TIME_NEVER;
	bool excused = r->checkpoints.moving && !minbft_is_starved(r);
	if (r->silent || excused || r->asked > r->said.change)
		return TIME_NEVER;
	if (r->isolated && !minbft_budget_affords_futility(r))
		return TIME_NEVER;
	if (is_resigned(r))
		return 0;
	if (!minbft_active(r) && !minbft_is_starved(r))
		return r->full_ns == 0 ? TIME_NEVER : r->full_ns + timeout_ns(r);
	if (r->requests.pool.count > 0)
		at_ns = r->requests.head_ns + timeout_ns(r);
	if (primary->view == r->said.view && primary->slot > r->executed &&
	    r->progress_ns + timeout_ns(r) < at_ns)
		at_ns = r->progress_ns + timeout_ns(r);
	return at_ns;
}

void
minbft_view_on_timer(struct minbft *r, struct outbox *out)
{
	if (is_resigned(r)) {
		r->asked = r->heartbeat.resignation.target;
		outbox_note(out, "asks for view %lu, executed %lu: its primary resigns", r->asked,
		    r->executed, 0);
		request_send(r, out);
		r->news = true;
		return;
	}
	r->asked = view_next(r);
	/* The tolerated age of a batch grows with the doublings. */
	backoff_on_failure(&r->backoff, r->futile && !r->untimely ? 1 : BACKOFF_DOUBLINGS_MAX);
	outbox_note(out,
	    minbft_active(r) ? "asks for view %lu, executed %lu: a request waits too long"
			     : "asks for view %lu, executed %lu: the one before never began",
	    r->asked, r->executed, 0);
	request_send(r, out);
	r->news = true;
}

void
minbft_view_tick(struct minbft *r, struct outbox *out)
{
	view_judge(r);
	if (r->asked <= r->said.change)
		return;
	/* What it waited for has come: it stays after all. */
	uint64_t asked = r->asked;
	r->asked = 0;
	if (minbft_view_deadline(r) > r->me.now_ns + timeout_ns(r) / 2)
		return;
	r->asked = max_u64(asked, view_next(r));
	request_send(r, out);
}

/* The highest view that f + 1 replicas ask for, or have left for. */
static uint64_t
view_wanted(const struct minbft *r)
{
	uint64_t fresh_ns = ASKED_TIMEOUTS * r->me.config.view_timeout_ns;
	uint64_t views[BFT_REPLICAS_MAX];
	uint32_t n = r->me.config.replicas_count;
	for (uint32_t i = 0; i < n; i++) {
		const struct peer *p = &r->peers[i];
		bool fresh = r->me.now_ns - p->asked_ns <= fresh_ns;
		uint64_t asked = i == r->me.config.self ? r->asked : fresh ? p->asked : 0;
		uint64_t left = i == r->me.config.self ? r->said.change : r->streams[i].at.change;
		views[i] = asked > left ? asked : left;
	}
	return column_reached_by(COLUMN(views, n), quorum_weak(r->me.config.faults));
}

/* ---- VIEW-CHANGE ------------------------------------------------------------------------ */

static bool
view_leave(struct minbft *r, struct outbox *out)
{
	uint64_t wanted = view_wanted(r);
	/* Every batch waits for the primary's disk. The others follow when their timers expire. */
	if (wanted <= r->said.change && minbft_leads(r) && r->backoff.progress > 0 &&
	    heartbeat_disk_is_slow(&r->heartbeat))
		wanted = r->said.change + 1;
	if (wanted <= r->said.change || !minbft_stream_is_open(r) ||
	    !minbft_budget_allows_change(r))
		return false;
	outbox_note(
	    out, "leaves view %lu for %lu, executed %lu", r->said.view, wanted, r->executed);
	r->said.change = wanted;
	view_judge(r);
	minbft_budget_on_change(r);
	r->full_ns = 0;
	r->premature = 0;
	r->outlasted = 0;
	r->figures.view_changes++;
	minbft_stream_say(r, MINBFT_VIEW_CHANGE, wanted, NULL, out);
	return true;
}

/* The NEW-VIEW's timer runs when f + 1 have left: nobody can make it before. */
static void
full_look(struct minbft *r)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		count += r->streams[i].at.change >= r->said.change;
	if (!minbft_active(r) && r->full_ns == 0 && count >= r->me.quorum)
		r->full_ns = r->me.now_ns;
}

/* ---- NEW-VIEW --------------------------------------------------------------------------- */

static bool
track_is_later(const struct track *a, const struct track *b)
{
	if (!RULE(MINBFT_LONGEST_LOG))
		return a->slot > b->slot;
	return a->view > b->view || (a->view == b->view && a->slot > b->slot);
}

enum found
minbft_view_decide(
    const struct minbft *r, uint64_t view, replica_set members, struct new_view *decision)
{
	struct track best = {0};
	if ((members & ~r->me.everybody) != 0 || quorum_count(members) < r->me.quorum)
		return FOUND_NEVER;
	for (replica_set left = members; left != 0; left &= left - 1) {
		struct track track;
		uint32_t member = set_first(left);
		enum found found = minbft_stream_change(r, member, view, &track);
		if (found != FOUND)
			return found;
		if (!RULE(MINBFT_PRIMARY_LEFT_OUT) && minbft_primary(r, track.view) == member)
			continue;
		if (track_is_later(&track, &best))
			best = track;
	}
	/* A liar may have entered what never began, or say that it began earlier than it did. */
	const struct start *start = minbft_log_start(r, best.view);
	if (start == NULL)
		return FOUND_LATER;
	if (best.slot < start->slot)
		best.slot = start->slot;
	*decision = (struct new_view){set_lower(members), best.view, best.slot, set_upper(members)};
	return FOUND;
}

static bool
has_left(const struct minbft *r, const struct track *t)
{
	return t->change == r->said.change && t->view < t->change;
}

/* Adds replicas whose logs are no later than `latest`, until there are f + 1. */
static replica_set
members_up_to(const struct minbft *r, const struct track *latest, replica_set members)
{
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct track *t = &r->streams[i].at;
		if (quorum_count(members) < r->me.quorum && has_left(r, t) &&
		    !track_is_later(t, latest))
			members |= replica_bit(i);
	}
	return members;
}

/* Each round of turns is twice as long as the last, so that a turn comes to outlast a fetch. */
static uint32_t
turn_of_candidates(const struct minbft *r)
{
	uint64_t waited_ns = r->me.now_ns - r->full_ns + r->tick_ns;
	uint64_t round_ns = 1ull << (63 - __builtin_clzll(waited_ns | 1));
	return (uint32_t)((waited_ns - round_ns) / (round_ns / r->me.config.replicas_count + 1));
}

/*
 * f + 1 that have left for it, this replica among them. If the latest of their logs is not its own,
 * that must be here, and right: a liar's PREPARE may have no batch at all. Whatever a correct
 * replica accepted can be had from it. A batch that was too old on arrival may have been in time
 * there, so it is taken on the word of a member whose clock is right.
 *
 * A slot has room for one batch beside the own, so only one log is fetched at a time.
 */
static replica_set
members_choose(struct minbft *r)
{
	uint32_t n = r->me.config.replicas_count;
	replica_set self = replica_bit(r->me.config.self);
	replica_set members = members_up_to(r, &r->streams[r->me.config.self].at, self);
	uint32_t turn = turn_of_candidates(r);
	for (uint32_t i = 0; i < 2 * n && quorum_count(members) < r->me.quorum; i++) {
		uint32_t who = (turn + i) % n;
		/* After an outage a turn is long, so hopeless candidates wait for a second pass. */
		if (i < n &&
		    (!minbft_is_recent(r, r->peers[who].linked_ns) || set_has(r->premature, who)))
			continue;
		const struct track *t = &r->streams[who].at;
		replica_set chosen =
		    has_left(r, t) ? members_up_to(r, t, self | replica_bit(who)) : 0;
		if (quorum_count(chosen) < r->me.quorum || (members & replica_bit(who)) != 0)
			continue;
		if (i < n && minbft_log_is_premature(r, t->view, t->slot)) {
			r->premature |= replica_bit(who);
			continue;
		}
		return minbft_log_is_here(r, t->view, t->slot, r->peers[who].clock_agrees) ? chosen
											   : 0;
	}
	return members;
}

/* One that is behind its own messages has lost its counter, and will send no VIEW-CHANGE. */
static bool
may_yet_leave(const struct minbft *r, uint32_t who)
{
	const struct peer *p = &r->peers[who];
	const struct track *t = &r->streams[who].at;
	return minbft_is_recent(r, p->heard_ns) && (has_left(r, t) || p->change >= t->change);
}

/*
 * Overdrawn replicas vote only as members. Adds those whose logs need no batch of another view than
 * `from`. The rest then enter this view, and so qualify in the next. False: one is still awaited.
 */
static bool
members_extend(struct minbft *r, uint64_t from, replica_set *members)
{
	bool awaited = false;
	for (replica_set left = r->me.everybody & ~*members; left != 0; left &= left - 1) {
		uint32_t who = set_first(left);
		const struct track *t = &r->streams[who].at;
		if (!minbft_budget_is_overdrawn(r, who) || t->view > from ||
		    t->change > r->said.change)
			continue;
		if (has_left(r, t) && (t->view < from || minbft_log_is_here(r, from, t->slot,
							     r->peers[who].clock_agrees)))
			*members |= replica_bit(who);
		else if (!has_left(r, t) || !minbft_log_is_premature(r, from, t->slot))
			awaited |= may_yet_leave(r, who);
	}
	return !awaited || r->me.now_ns - r->full_ns >= timeout_ns(r) / 4;
}

static bool
view_make(struct minbft *r, struct outbox *out)
{
	uint32_t self = r->me.config.self;
	struct new_view decision;
	if (minbft_active(r) || minbft_primary(r, r->said.change) != self ||
	    !minbft_stream_is_open(r) || r->streams[self].at.counter != r->said.counter ||
	    r->checkpoints.moving)
		return false;
	replica_set members = members_choose(r);
	if (quorum_count(members) < r->me.quorum ||
	    minbft_view_decide(r, r->said.change, members, &decision) != FOUND ||
	    !members_extend(r, decision.from, &members) ||
	    minbft_view_decide(r, r->said.change, members, &decision) != FOUND)
		return false;
	r->said.view = r->said.change;
	r->said.slot = decision.slot;
	r->progress_ns = r->me.now_ns;
	r->requests.head_ns = r->me.now_ns;
	minbft_stream_say(r, MINBFT_NEW_VIEW, r->said.view, &decision, out);
	return true;
}

/* Once it is known here from where the view goes on; to its primary, too, by its own message. */
static void
view_begin(struct minbft *r)
{
	r->me.view = r->said.view;
	r->progress_ns = r->me.now_ns;
	r->requests.head_ns = r->me.now_ns;
	r->backoff.progress = 0;
	r->drained_ns = 0;
	r->outlasted = 0;
	r->figures.new_views++;
	minbft_order_requeue(r);
}

/* "f + 1 commit it before its contents are executed": one COMMIT for all of them. */
static bool
view_enter(struct minbft *r, struct outbox *out)
{
	const struct start *start = minbft_log_start(r, r->said.change);
	if (minbft_active(r) || start == NULL || start->from == start->view ||
	    !minbft_stream_is_open(r) || minbft_primary(r, r->said.change) == r->me.config.self ||
	    !minbft_log_is_here(
		r, start->view, start->slot, r->peers[minbft_primary(r, start->view)].clock_agrees))
		return false;
	r->said.view = start->view;
	r->said.slot = start->slot;
	minbft_stream_say(r, MINBFT_COMMIT, start->view, start->digest32, out);
	view_begin(r);
	return true;
}

bool
minbft_view_follow(struct minbft *r, struct outbox *out)
{
	full_look(r);
	if (r->me.view < r->said.view && minbft_log_start(r, r->said.view) != NULL)
		view_begin(r);
	return view_leave(r, out) || view_make(r, out) || view_enter(r, out);
}
