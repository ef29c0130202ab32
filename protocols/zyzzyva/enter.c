/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a view begins (SOSP'07, section 3.2): the history that was decided is walked
 * down from its top by bodies, each of which names the one before, until it meets
 * ours. What others claimed of it does not matter: digests do not lie. Then it is
 * confirmed; "upon receiving 2f + 1 matching VIEW-CONFIRM messages, a replica
 * begins the new view". VIEW-CONFIRM is a STATEMENT of the new view, so q are its
 * first commit certificate, by which those who missed the rest follow. See
 * decide.h for why that matters. See replica.h. One core.
 */
#include "protocols/zyzzyva/phases.h"

enum {
	AHEAD_MAX = 64,	    /* bodies that are asked for before their digests are known */
	AHEAD_PER_BODY = 2, /* for each that comes, so their number doubles in a round trip */
};

void
enter_begin(struct zyzzyva *r, const struct pending *p, struct outbox *out)
{
	check(p->view == r->me.view && !r->active);
	r->pending = *p;
	r->pending.present = true;
	r->stirred = true;
	enter_again(r);
	enter_walk(r, out);
}

bool
enter_may_follow(const struct zyzzyva *r)
{
	const struct pending *p = &r->pending;
	bool blocked =
	    slot_is_ordered(r, ledger_find(r, r->top + 1)) && r->top - r->stable < r->window_log;
	return !r->active || p->top <= r->top || blocked || r->hole_tries >= ZYZZYVA_HOLE_TRIES;
}

void
enter_again(struct zyzzyva *r)
{
	struct pending *p = &r->pending;
	p->linked = false;
	p->at = p->top;
	p->ahead = p->top;
	memcpy(p->at32, p->top32, 32);
	r->walk_due = p->present;
}

void
enter_fetch(struct zyzzyva *r, struct outbox *out)
{
	struct pending *p = &r->pending;
	if (!p->present || p->linked || p->at <= r->stable || !ledger_holds(r, p->at))
		return;
	struct slot *s = ledger_slot(r, p->at);
	/* The rotation outlasts a history, which may be replaced before all have been asked. */
	if (p->fetches == 0 && r->me.now_ns - s->want.asked_ns >= r->tick_ns)
		fetch_hasten(&s->want);
	if (!fetch_is_due(&r->fetcher, &s->want))
		return;
	replica_set holders =
	    p->certified ? signers_possible(p->proof.head.signers) : member_others(&r->me);
	question_fetch(&r->fetcher, fetch_ask(&r->fetcher, &s->want, holders, p->at),
	    (struct word){ZYZZYVA_FETCH, 0, p->at, p->at32}, out);
	r->figures.fetches++;
	/* Everybody has been asked in vain: see members_choose() in leave.c. */
	if (++p->fetches == r->me.config.replicas_count && p->holder != DECIDE_NOBODY)
		r->changes.unserved[p->holder] = p->view;
}

/*
 * Each body names only the one before, so a long history would take a round trip per slot. The peer
 * that has sent one is asked for its own bodies below. The walk uses those whose digests fit.
 */
static void
fetch_ahead(struct zyzzyva *r, uint16_t peer, struct outbox *out)
{
	struct pending *p = &r->pending;
	/* Our own history most likely has the rest, unless the walk is already within it. */
	uint64_t floor = p->at > r->top ? max_u64(r->top, r->stable) : r->stable;
	if (!p->present || p->linked || peer >= r->me.config.replicas_count ||
	    peer == r->me.config.self)
		return;
	p->ahead = min_u64(p->ahead, p->at);
	for (uint32_t i = 0;
	     i < AHEAD_PER_BODY && p->ahead > floor + 1 && p->at - p->ahead < AHEAD_MAX; i++) {
		question_fetch(
		    &r->fetcher, peer, (struct word){ZYZZYVA_FETCH, 0, --p->ahead, NULL}, out);
		r->figures.fetches++;
	}
}

bool
enter_wants(const struct zyzzyva *r, const struct message_header *h)
{
	const struct pending *p = &r->pending;
	if (!p->present || p->linked || !ledger_holds(r, h->seq))
		return false;
	return h->seq == p->at ? digest_equal(h->digest, p->at32)
			       : h->seq >= p->ahead && h->seq < p->at;
}

static bool
has_empty_bank(const struct slot *s)
{
	for (uint32_t i = 0; i < ZYZZYVA_BANKS; i++) {
		if (!s->banks[i].full)
			return true;
	}
	return false;
}

void
enter_on_body(struct zyzzyva *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	if (!enter_wants(r, h))
		return;
	struct slot *s = ledger_slot(r, h->seq);
	bool next = h->seq == r->pending.at;
	/* Anybody can have sent one that is not proven yet, so it displaces no other. */
	if ((!next && !has_empty_bank(s)) || !ledger_store(r, s, m))
		return;
	if (next) {
		r->stirred = true;
		enter_walk(r, out);
	}
	fetch_ahead(r, h->sender, out);
}

/* What a moved checkpoint leaves of the walk. False: it is a history without the checkpoint. */
static bool
walk_trim(struct zyzzyva *r, struct pending *p)
{
	const struct slot *s = ledger_find(r, r->stable);
	if (p->at >= r->stable)
		return true;
	if (p->top == r->stable)
		memcpy(p->at32, p->top32, 32);
	else if (s != NULL)
		memcpy(p->at32, s->chain32, 32);
	p->at = r->stable;
	p->linked = false; /* a later view may have made another history stable */
	return s != NULL;
}

/* True: it meets ours at p->at, and all its bodies above are here. */
static bool
walk(struct zyzzyva *r, struct pending *p, struct outbox *out)
{
	while (!history_is(r, p->at, p->at32)) {
		if (p->at <= r->stable) {
			/* A later view has given this history up, or more than f lied. */
			p->present = false;
			r->figures.conflicts += r->stable_proof.signatures[0].view <= p->view;
			return false;
		}
		struct slot *s = ledger_slot(r, p->at);
		struct bank *bank = ledger_bank(s, p->at32);
		if (bank == NULL) {
			enter_fetch(r, out);
			return false;
		}
		if (bank->view < p->view)
			bank->view = p->view;
		memcpy(s->chain32, p->at32, 32);
		memcpy(p->at32, ledger_bytes(r, s, bank), 32);
		p->at--;
		p->fetches = 0;
		s->want = (struct fetch_want){0};
	}
	return true;
}

/* The new history takes the place of ours from where they part; what we executed there is undone.
 */
static void
history_adopt(struct zyzzyva *r, const struct pending *p, struct outbox *out)
{
	speculate_undo(r, p->at, out);
	for (uint64_t seq = p->at + 1; seq <= p->top; seq++) {
		struct slot *s = ledger_slot(r, seq);
		memcpy(s->history32, s->chain32, 32);
		s->refused = false;
	}
	r->top = p->top;
}

/*
 * What it confirmed is part of what it says of this view's history. Where a certificate
 * has the view begin otherwise, or earlier, f + 1 correct replicas confirmed that, and
 * this one says nothing more: by its word of then, and one of what comes now, q could
 * seem to have two histories (decide.h). What is stable is beyond doubt.
 */
static uint64_t
entry_of_view(const struct zyzzyva *r)
{
	const struct confirm *c = &r->confirm;
	bool otherwise =
	    c->view == r->me.view && c->seq >= r->stable && !history_is(r, c->seq, c->history32);
	return otherwise ? ENTRY_NEVER : r->top;
}

static void
view_begins(struct zyzzyva *r, struct outbox *out)
{
	struct pending *p = &r->pending;
	uint64_t before = r->top;
	uint64_t fork = p->at;
	history_adopt(r, p, out);
	r->active = true;
	r->active_view = r->me.view;
	r->entry = entry_of_view(r);
	r->certified = r->top;
	r->covered = r->top;
	r->doubt = 0;
	r->betrayed = false;
	/* The published protocol knows no certificate of a view's beginning. */
	if (RULE(ZYZZYVA_OLD_CERTIFICATE_WINS))
		r->held = p->proof;
	p->present = false;
	r->decided = false;
	r->changes.offered.view = 0;
	r->changes.wanted = 0;
	r->new_view_due = false;
	r->change_due = false;
	r->full_ns = 0;
	r->backoff.progress = 0;
	r->proposed = r->top;
	r->lost_ticks = 0;
	r->unkept |= NEWS_STAND;
	r->progress_ns = r->me.now_ns;
	r->requests.head_ns = r->me.now_ns;
	r->stirred = true;
	r->figures.new_views++;
	memset(r->changes.unserved, 0, sizeof(r->changes.unserved));
	orders_requeue(r);
	outbox_note(out, "enters view %lu at %lu; its history was the same up to %lu", r->me.view,
	    r->top, fork < before ? fork : before);
	stability_vote(r, out);
	orders_advance(r, out);
}

/*
 * Within a view: q replicas have this history. Ours, where it is another, was never
 * complete and will not be, for no other certificate of this view can be: f + 1
 * correct replicas have signed this one, and changed to it only by a certificate, too.
 */
static void
history_follows(struct zyzzyva *r, struct outbox *out)
{
	struct pending *p = &r->pending;
	uint64_t before = r->top;
	/* Ours may have gone on since they met. */
	while (p->at < p->top && history_is(r, p->at + 1, ledger_slot(r, p->at + 1)->chain32))
		p->at++;
	bool fork = p->at < before;
	check(p->view == r->me.view && p->certified);
	history_adopt(r, p, out);
	r->unkept |= NEWS_STAND;
	p->present = false;
	if (fork) {
		r->figures.forks++;
		/* What it stated of the other history it will not contradict in this view. */
		if (before >= r->entry)
			r->entry = before + 1;
		r->covered = r->certified;
		r->doubt = 0;
		for (uint64_t seq = p->at + 1; seq <= before; seq++)
			ledger_slot(r, seq)->ordered = false;
		betrayal_found(r, NULL, out);
	}
	r->hole_ns = TIME_NEVER;
	r->hole_tries = 0;
	r->progress_ns = r->me.now_ns;
	statement_certified(r, &p->proof.head, (const uint8_t *)p->proof.signatures64, out);
	orders_advance(r, out);
}

/* Is the pending history that of the offered NEW-VIEW, and still to be confirmed here? */
static bool
confirm_is_open(const struct zyzzyva *r)
{
	const struct pending *p = &r->pending;
	return p->present && !p->certified && !r->silent && r->confirm.view != p->view &&
	       r->changes.offered.view == p->view;
}

/* A VIEW-CONFIRM does not name the set, so that is agreed on first: see bft/endorsements.h. */
static bool
confirm_is_due(const struct zyzzyva *r)
{
	return confirm_is_open(r) &&
	       endorsements_prove(&r->endorsements, r->changes.offered.message);
}

void
enter_on_endorse(struct zyzzyva *r, const struct message_header *h)
{
	endorsements_note(&r->endorsements, h);
	r->walk_due |= confirm_is_due(r);
}

void
enter_walk(struct zyzzyva *r, struct outbox *out)
{
	struct pending *p = &r->pending;
	r->walk_due = false;
	/* The set is checked now, for this replica may have been recovering when it decided. */
	if (confirm_is_open(r) &&
	    (changes_endorsable(&r->changes, &r->lives) || !RULE(ZYZZYVA_FORMER_CHANGES)))
		endorsements_give(&r->endorsements, r->changes.offered.message);
	if (!p->present || !enter_may_follow(r) || (r->active && (r->moving || r->stranded)))
		return;
	if (r->active && history_is(r, p->top, p->top32)) {
		p->present = false;
		if (p->top > r->certified)
			statement_certified(
			    r, &p->proof.head, (const uint8_t *)p->proof.signatures64, out);
		return;
	}
	if (p->top < r->stable || !walk_trim(r, p)) {
		p->present = false; /* a later certificate leads on */
		return;
	}
	/* Above the log: the state that leads there has to come first. */
	if (!ledger_holds(r, p->top))
		return;
	p->linked = p->linked || walk(r, p, out);
	if (!p->linked)
		return;
	if (!zyzzyva_remember_pending(r, out)) {
		r->walk_due = true;
		return;
	}
	if (r->active) {
		history_follows(r, out);
		return;
	}
	struct slot *s = ledger_slot(r, p->top);
	if (confirm_is_due(r)) {
		endorsements_conclude(&r->endorsements, r->changes.offered.message);
		r->confirm = (struct confirm){.view = p->view, .seq = p->top};
		memcpy(r->confirm.history32, p->top32, 32);
		r->unkept |= NEWS_STAND;
		r->figures.confirms++;
		statement_say(r, s, p->top32, r->me.everybody, out);
	}
	if (!p->certified && statement_gather(r, s, p->view, p->top32, &p->proof))
		p->certified = true;
	if (p->certified)
		view_begins(r, out);
}

/* ---- certificates ------------------------------------------------------------- */

static struct pending
pending_of(const struct commit_head *head, const uint8_t *signatures64)
{
	struct pending p = {
	    .present = true,
	    .view = head->view,
	    .top = head->seq,
	    .certified = true,
	    .holder = DECIDE_NOBODY,
	};
	memcpy(p.top32, head->history32, 32);
	p.proof.head = *head;
	memcpy(p.proof.signatures64, signatures64, certificate_signatures_size(head->signers));
	return p;
}

/* Of this view: it is on our history, or there is another that q have, or more of it. */
static void
certificate_here(struct zyzzyva *r, const struct commit_head *head, const uint8_t *signatures64,
    struct outbox *out)
{
	struct pending *p = &r->pending;
	if (history_is(r, head->seq, head->history32)) {
		if (head->seq > r->certified)
			statement_certified(r, head, signatures64, out);
		return;
	}
	if (head->seq > r->top) {
		replica_hear(r, head->seq);
		hole_note(r);
	}
	if (head->seq <= r->certified || r->stranded || !ledger_holds(r, head->seq) ||
	    (replica_leads(r) && !r->silent) || !RULE(ZYZZYVA_FORK_KEPT) ||
	    (p->present && p->top >= head->seq))
		return;
	*p = pending_of(head, signatures64);
	enter_again(r);
}

void
enter_certificate(struct zyzzyva *r, const struct commit_head *head, const uint8_t *signatures64,
    struct outbox *out)
{
	const struct pending *old = &r->pending;
	if (head->view < r->me.view)
		return;
	r->stirred = true;
	if (r->active && head->view == r->me.view) {
		certificate_here(r, head, signatures64, out);
		return;
	}
	if (old->present && old->view == head->view && old->certified && ledger_holds(r, old->top))
		return;
	struct pending p = pending_of(head, signatures64);
	if (p.view > r->me.view) {
		leave_begin(
		    r, p.view, "leaves view %lu for %lu, executed %lu: that has begun", out);
		r->change_due = false;
	}
	enter_begin(r, &p, out);
}

enum verdict
enter_screen_certificate(const struct zyzzyva *r, const struct message *m, struct claims *claims)
{
	const struct commit_head *head = (const void *)m->body;
	if (m->header->proof != PROOF_NONE || m->body_size < sizeof(*head) ||
	    !certificate_signers_fit(&r->me, head->signers) ||
	    m->body_size != sizeof(*head) + certificate_signatures_size(head->signers) ||
	    head->view < r->me.view ||
	    (head->view == r->me.view && r->active && head->seq <= r->certified))
		return VERDICT_DROP;
	commit_claim(&r->me, head, (const uint8_t *)(head + 1), claims);
	return VERDICT_STEP;
}
