/* SPDX-License-Identifier: Apache-2.0 */
/*
 * When the primary is hated, and by whom (SOSP'07, sections 3.1 and 3.2): the
 * timers of a view, I-HATE-THE-PRIMARY, and why a view is left. See replica.h.
 * One core.
 */
#include "protocols/zyzzyva/phases.h"

enum {
	HATES_PER_STEP = 8,
	TICKS_PER_EXPLANATION = 4,
};

/* ---- timers ---------------------------------------------------------------- */

/*
 * A primary makes one NEW-VIEW. That is of no use if its own copy is lost, or if it names a former
 * life. Backups need not see either, but the primary's HATE tells them.
 */
bool
leave_new_view_is_lost(const struct zyzzyva *r)
{
	if (!replica_leads(r))
		return r->peers[replica_primary(r, r->me.view)].hated > r->me.view;
	if (r->changes.offered.view != 0 || r->decided)
		return changes_own_set_is_revoked(&r->changes);
	return r->made == r->me.view && heartbeat_own_is_lost(&r->heartbeat, r->made_ns);
}

/*
 * "if its timer expires before it receives an ORDER-REQ for that request" (3.1,
 * step 4c). The timer is for the oldest request, so that no client can be left out
 * while others are served, and for a sequence number that is known to be ordered.
 */
static uint64_t
patience_ends(const struct zyzzyva *r)
{
	uint64_t at_ns = TIME_NEVER;
	uint32_t doublings = r->backoff.doublings;
	/* More time cures no wrong clock, bad MAC or lost NEW-VIEW, though the primary is heard. */
	if (doublings > HEARTBEAT_BACKOFF_FREE &&
	    (r->active ? r->refused > r->top : leave_new_view_is_lost(r)))
		doublings = HEARTBEAT_BACKOFF_FREE;
	uint64_t wait_ns =
	    heartbeat_timeout_ns(&r->heartbeat, doublings, changes_asked(&r->changes));
	wait_ns = max_u64(wait_ns, churn_timeout_ns(&r->churn, &r->me));
	if (r->silent || r->moving || r->stranded)
		return TIME_NEVER;
	if (resignation_ends(&r->heartbeat.resignation, &r->me, r->me.view))
		return 0;
	if (!r->active)
		return r->full_ns == 0 ? TIME_NEVER : r->full_ns + wait_ns;
	if (r->betrayed)
		return 0;
	if (r->requests.pool.count > 0)
		at_ns = r->requests.head_ns + wait_ns;
	/* What lies above the window waits for a checkpoint, not for the primary. */
	bool hole = r->heard > r->top && r->top - r->stable < r->window_log;
	if (hole && r->progress_ns + wait_ns < at_ns)
		at_ns = r->progress_ns + wait_ns;
	/* What it has not signed, and what a client does not believe in and q have not certified.
	 */
	if (r->top > r->covered && r->uncovered_ns + wait_ns < at_ns &&
	    RULE(ZYZZYVA_UNSIGNED_BORNE))
		at_ns = r->uncovered_ns + wait_ns;
	if (r->doubt > r->certified && r->doubt_ns + wait_ns < at_ns)
		at_ns = r->doubt_ns + wait_ns;
	/* Who recovers waits for the log, and perhaps it is the primary itself. */
	uint64_t owed_ns = rejoin_owed_ns(r);
	if (owed_ns != TIME_NEVER && owed_ns + wait_ns < at_ns && RULE(ZYZZYVA_IDLE_SILENT))
		at_ns = owed_ns + wait_ns;
	return at_ns;
}

uint64_t
leave_deadline(const struct zyzzyva *r)
{
	return r->hating ? TIME_NEVER : patience_ends(r);
}

/*
 * "<I-HATE-THE-PRIMARY, v>" (3.2): one replica alone does not stop the others. It is
 * signed, for who has f + 1 and leaves shows them to all, who leave then, too. If they
 * do not, see rejoin_probe_quorum().
 */
static void
hate_send(struct zyzzyva *r, struct outbox *out)
{
	struct peer *own = &r->peers[r->me.config.self];
	r->figures.hates++;
	if (own->hated == r->me.view + 1) {
		/* It may have felt otherwise meanwhile. */
		own->hated_ns = r->me.now_ns;
		r->hates_due |= replica_bit(r->me.config.self);
		return;
	}
	struct draft draft = {
	    .type = ZYZZYVA_HATE, .proof = PROVEN_BY(PROOF_SIGNATURE), .view = r->me.view};
	member_send(&r->me, r->me.everybody, &draft, out);
}

/*
 * Who hates alone may be the only one that was told otherwise: q have certified another
 * history, no certificate came through, and as it is no longer than ours nobody sees that
 * we lack it. Nor do those who have it doubt or hate, so the view would stay, and clients
 * would wait for our answer for ever. So we ask for what is certified beyond what we know.
 *   Either f + 1 correct replicas hate, and the view is left. Or at least f + 1 do not,
 * though clients ask all again and again: then what these wait for is certified there,
 * and one of them shows it. Asking states nothing, and what comes is taken as any other
 * certificate of the view is (enter.c), so decide.h's proof holds as it stands. f + 1 are
 * asked at a time, in turn: each may answer, and liars can have many hate for a while.
 */
void
certificate_ask(struct zyzzyva *r, struct outbox *out)
{
	uint32_t n = r->me.config.replicas_count;
	replica_set asked = 0;
	if (n == 1)
		return;
	for (uint32_t i = 0; i <= r->me.config.faults; i++)
		asked |= replica_bit((r->me.config.self + r->asked_next++ % (n - 1) + 1) % n);
	if (r->active && RULE(ZYZZYVA_HATE_UNINFORMED))
		statement_request(r, r->certified + 1, asked, out);
}

/* Those that are not known to have left the view, too. */
static replica_set
unconvinced(const struct zyzzyva *r)
{
	replica_set mask = member_others(&r->me);
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		if (r->peers[i].status_view >= r->me.view)
			mask &= ~replica_bit(i);
	}
	return mask;
}

void
leave_explain(struct zyzzyva *r, struct outbox *out)
{
	replica_set behind = unconvinced(r);
	for (uint32_t i = 0; i < HATES_PER_STEP && r->hates_due != 0; i++) {
		const struct peer *p = &r->peers[set_first(r->hates_due)];
		r->hates_due &= r->hates_due - 1;
		/* Of the present view's primary all may hear. */
		replica_set to = p->hated > r->me.view ? member_others(&r->me) : behind;
		if (p->hated == 0 || to == 0)
			continue;
		struct send *s = outbox_send(out, to);
		*s->header = p->hate.header;
		memcpy(s->header + 1, p->hate.signature64, SIGNATURE_SIZE);
		s->flags = SEND_SEALED;
	}
}

/* Those who hate the primary of a view: lately, where it is the present one. */
static replica_set
haters(const struct zyzzyva *r, uint64_t view)
{
	replica_set mask = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		bool lately = r->me.now_ns - p->hated_ns <= r->me.config.view_timeout_ns;
		/* Who hates a higher view's has left this one. */
		if (p->hated > view && (lately || view != r->me.view))
			mask |= replica_bit(i);
	}
	return mask;
}

/* As many of them as convince anybody, even one of them, who ignores its own earlier HATE. */
static replica_set
enough_haters(const struct zyzzyva *r, replica_set mask)
{
	while (quorum_count(mask) > quorum_weak(r->me.config.faults) + 1U)
		mask &= mask - 1;
	return mask;
}

/* "If a replica receives f + 1 of them, it commits to a view change" (3.2). */
static void
hates_judge(struct zyzzyva *r, struct outbox *out)
{
	replica_set mask = haters(r, r->me.view);
	if (quorum_count(mask) < quorum_weak(r->me.config.faults) || r->silent)
		return;
	leave_begin(r, r->me.view + 1,
	    "leaves view %lu for %lu, executed %lu: f + 1 hate its primary", out);
	r->hates_due = enough_haters(r, mask);
}

/* Also a view that does not begin is its primary's fault. */
void
leave_on_timer(struct zyzzyva *r, struct outbox *out)
{
	if (patience_ends(r) > r->me.now_ns)
		return;
	r->hating = true;
	r->hate_tries = 0;
	hate_send(r, out);
	hates_judge(r, out);
}

void
leave_tick(struct zyzzyva *r, struct outbox *out)
{
	/* VIEW-CHANGEs that came during a recovery were not acted on, and repeats are dropped. */
	leave_join(r, out);
	/* Others may not know yet why we left. */
	if (!r->active && r->full_ns == 0 && r->me.view > 0 &&
	    r->tick % TICKS_PER_EXPLANATION == 0) {
		r->hates_due |= enough_haters(r, haters(r, r->me.view - 1));
		pom_repeat(r, out);
	}
	if (!r->hating)
		return;
	/* The request was executed after all: no hard feelings. */
	if (patience_ends(r) > r->me.now_ns) {
		r->hating = false;
		return;
	}
	if (is_turn(++r->hate_tries)) {
		hate_send(r, out);
		certificate_ask(r, out);
	}
	hates_judge(r, out);
}

enum verdict
leave_screen_hate(const struct zyzzyva *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (h->proof != PROOF_SIGNATURE || h->sender >= r->me.config.replicas_count ||
	    m->body_size != 0 || h->instance != 0 || h->view < r->me.view ||
	    (h->sender == r->me.config.self && !m->own))
		return VERDICT_DROP;
	const struct peer *p = &r->peers[h->sender];
	bool known = p->hated != 0 && memcmp(&p->hate.header, h, sizeof(*h)) == 0 &&
		     memcmp(p->hate.signature64, m->proof, SIGNATURE_SIZE) == 0;
	if (!m->own && !known)
		claims_add_message(claims, m, h->sender, r->me.config.self);
	return VERDICT_STEP;
}

void
leave_on_hate(struct zyzzyva *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct peer *p = &r->peers[h->sender];
	bool outdone = h->view + 1 < p->hated;
	/* Who hates a higher view's primary as well hates this one no less. */
	if (h->view < r->me.view || (outdone && !RULE(ZYZZYVA_HATES_OUTDONE)))
		return;
	if (h->view + 1 > p->hated) {
		p->hate.header = *h;
		memcpy(p->hate.signature64, m->proof, SIGNATURE_SIZE);
		p->hated = h->view + 1;
	}
	p->hated_ns = r->me.now_ns;
	r->stirred = true;
	hates_judge(r, out);
}
