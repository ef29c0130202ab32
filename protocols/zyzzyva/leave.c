/* SPDX-License-Identifier: Apache-2.0 */
/*
 * View changes (SOSP'07, section 3.2): when the primary is hated, VIEW-CHANGE and
 * NEW-VIEW. decide.c says what a set of VIEW-CHANGEs leads to, enter.c goes there.
 * See replica.h. One core.
 */
#include "protocols/zyzzyva/phases.h"

static struct decide_config
decide_config(const struct zyzzyva *r)
{
	return (struct decide_config){
	    .me = &r->me, .interval = r->interval, .window_log = r->window_log};
}

uint32_t
leave_size_max(const struct protocol_config *config)
{
	uint64_t entries = 2ull * config->checkpoint_interval;
	uint64_t n = config->replicas_count;
	return (uint32_t)(sizeof(struct message_header) + sizeof(struct view_change_head) +
			  n * (SIGNATURE_SIZE + sizeof(struct stable_signature)) + entries * 32 +
			  SIGNATURE_SIZE);
}

uint32_t
leave_new_view_size_max(const struct protocol_config *config)
{
	return (uint32_t)(sizeof(struct message_header) + sizeof(struct new_view_head) +
			  config->replicas_count * 32ull +
			  signers_tail_max(config->replicas_count) + SIGNATURE_SIZE);
}

/* ---- leaving a view --------------------------------------------------------- */

void
leave_begin(struct zyzzyva *r, uint64_t view, const char *cause, struct outbox *out)
{
	check(view > r->me.view);
	outbox_note(out, cause, r->me.view, view, r->executed);
	/* Its HATE may have ended the view, whichever message tells it of that first. */
	if (r->hating || r->peers[r->me.config.self].hated > r->me.view)
		backoff_on_failure(&r->backoff, BACKOFF_DOUBLINGS_MAX);
	if (r->active && !resignation_ends(&r->heartbeat.resignation, &r->me, r->me.view))
		signing_on_failure(&r->signing, &r->requests, r->backoff.doublings, out);
	if (r->active && replica_leads(r) && r->backoff.progress > 0)
		r->changes.spoiled = 0;
	r->me.view = view;
	r->unkept |= NEWS_STAND;
	/* "stops accepting any messages other than [...] view changes": nothing is stated of
	   the old view from here on, and no certificate of it is taken. */
	r->active = false;
	r->hating = false;
	r->betrayed = false;
	r->doubt = 0;
	r->echo = 0;
	r->full_ns = 0;
	r->refused = 0; /* proposals may come before the next view begins here */
	r->hole_ns = TIME_NEVER;
	r->heard = 0;
	r->new_view_due = false;
	r->decided = false;
	r->stirred = true;
	r->figures.view_changes++;
	if (r->changes.offered.view < view)
		r->changes.offered.view = 0;
	if (r->pending.present && r->pending.view < view)
		r->pending.present = false;
	changes_advance(&r->changes);
	r->change_due = !r->silent;
}

/*
 * "<VIEW-CHANGE, v + 1, CC, O, i>" (3.2): the highest certificate and the history
 * since the stable checkpoint; all of it of the view in which this replica was
 * last active. Signed, to everybody: the own copy comes back and is kept, too.
 */
void
leave_send(struct zyzzyva *r, struct outbox *out)
{
	struct view_change_head head = {
	    .life = r->lives.own,
	    .active = r->active_view,
	    .entries_count =
		r->top - r->stable < r->window_log ? r->top - r->stable : r->window_log,
	    .held = r->held.head,
	    .stable = r->stable_proof.head,
	};
	uint32_t held = certificate_signatures_size(head.held.signers);
	uint32_t stable = certificate_stable_size(head.stable.signers);
	struct draft draft = {
	    .type = ZYZZYVA_VIEW_CHANGE,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = (uint32_t)sizeof(head) + held + stable + (uint32_t)head.entries_count * 32,
	    .view = r->me.view,
	    .seq = r->stable,
	};
	uint8_t *body = member_send(&r->me, r->me.everybody, &draft, out);
	memcpy(body, &head, sizeof(head));
	body += sizeof(head);
	memcpy(body, r->held.signatures64, held);
	memcpy(body + held, r->stable_proof.signatures, stable);
	body += held + stable;
	/* Above the window nothing has been executed, so nothing has been answered. */
	for (uint64_t i = 1; i <= head.entries_count; i++, body += 32)
		memcpy(body, history_at(r, r->stable + i), 32);
	r->change_due = false;
}

/* ---- VIEW-CHANGE ------------------------------------------------------------ */

/* Is it of a life that its sender has lost the memory of? */
static bool
change_is_former(const struct zyzzyva *r, uint16_t sender, const void *body)
{
	const struct view_change_head *head = body;
	uint64_t life = sender == r->me.config.self ? r->lives.own : r->lives.of[sender].told;
	return head->life < life && RULE(ZYZZYVA_FORMER_CHANGES);
}

void
leave_lives_apply(struct zyzzyva *r)
{
	if (r->lives.changes != r->lives_kept) {
		/* What this replica answers relies on which former lives it has done with. */
		r->lives_kept = r->lives.changes;
		r->unkept |= NEWS_LIFE;
		rejoin_raise(r);
	}
	for (uint16_t i = 0; i < r->me.config.replicas_count; i++) {
		struct change *held[] = {&r->changes.now[i], &r->changes.next[i]};
		for (uint32_t j = 0; j < 2; j++) {
			if (held[j]->view != 0 && change_is_former(r, i, held[j]->message + 1))
				held[j]->view = 0;
		}
	}
}

void
leave_on_life(struct zyzzyva *r, const struct message *m)
{
	lives_on_message(&r->lives, m);
	leave_lives_apply(r);
}

void
leave_learn(struct zyzzyva *r, const uint8_t *list, uint32_t size)
{
	if (size == 0)
		return;
	lives_learn(&r->lives, list, size);
	leave_lives_apply(r);
}

bool
leave_screen(const struct zyzzyva *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	struct decide_config config = decide_config(r);
	struct view_change c;
	if (h->view < r->me.view || h->view == 0 || h->size > r->changes.sizes.view_change)
		return false;
	if (!decide_parse(&config, h->view, m->body, m->body_size, &c))
		return false;
	/* One a view, and it costs signatures: the first is kept, but for what a NEW-VIEW
	   names. */
	bool kept = changes_find(&r->changes, h->sender, h->view) != NULL;
	if ((kept || change_is_former(r, h->sender, m->body)) && !changes_wants(&r->changes, h))
		return false;
	commit_claim(&r->me, &c.head->held, c.held_signatures64, claims);
	stable_claim(&r->me, &c.head->stable, c.stable_signatures, claims);
	return true;
}

/* Those that nobody may refuse, for all that we know: see bft/lives.h. */
static replica_set
leave_sound(const struct zyzzyva *r)
{
	return RULE(ZYZZYVA_FORMER_CHANGES) ? changes_sound(&r->changes, &r->lives)
					    : changes_held(&r->changes);
}

/* f + 1 have gone on to higher views: so a correct one has. The smallest of them is joined. */
void
leave_join(struct zyzzyva *r, struct outbox *out)
{
	uint64_t smallest = views_to_join(&r->me, changes_asked(&r->changes));
	if (smallest != 0 && !r->silent)
		leave_begin(
		    r, smallest, "leaves view %lu for %lu, executed %lu: f + 1 others did", out);
	/* One that comes back from its disk does not lead on: see remember.c. */
	else if (r->me.config.durable && !r->silent &&
		 r->changes.next[replica_primary(r, r->me.view)].view > r->me.view)
		leave_begin(r, r->me.view + 1,
		    "leaves view %lu for %lu, executed %lu: its primary did", out);
}

static void
changes_gathered(struct zyzzyva *r)
{
	if (r->active)
		return;
	/* Who has gone on to a higher view will not send one for this any more, but it left. */
	replica_set left =
	    changes_held(&r->changes) | column_at_least(changes_asked(&r->changes), r->me.view + 1);
	if (r->full_ns == 0 && quorum_count(left) >= r->me.quorum)
		r->full_ns = r->me.now_ns;
	if (quorum_count(leave_sound(r)) >= r->me.quorum && replica_leads(r) && !r->silent &&
	    r->changes.offered.view != r->me.view && !r->decided)
		r->new_view_due = true;
}

static void offered_try(struct zyzzyva *r, struct outbox *out);

void
leave_on_message(struct zyzzyva *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	const struct view_change_head *head = (const void *)m->body;
	if (change_is_former(r, h->sender, m->body)) {
		/* That view never begins here. The next primary is to know why: see bft/lives.h. */
		if (changes_wants(&r->changes, h) && RULE(ZYZZYVA_LIFE_UNSHARED))
			lives_share(&r->lives);
		return;
	}
	if (!changes_add(&r->changes, m, head->life))
		return;
	r->stirred = true;
	changes_gathered(r);
	if (h->view > r->me.view)
		leave_join(r, out);
	if (r->changes.offered.view != 0)
		offered_try(r, out);
}

/* ---- NEW-VIEW ---------------------------------------------------------------- */

static void
change_parse(const struct zyzzyva *r, const struct change *c, struct view_change *parsed)
{
	struct decide_config config = decide_config(r);
	uint32_t body = c->message->size - (uint32_t)sizeof(*c->message) - SIGNATURE_SIZE;
	bool ok = decide_parse(
	    &config, c->message->view, (const uint8_t *)(c->message + 1), body, parsed);
	check(ok);
}

/*
 * A liar can keep the certificate of a view's beginning to itself until later views have displaced
 * its bodies everywhere. No view begins with a set in which that certificate counts. A correct
 * replica serves the bodies of its certificate, so one whose bodies did not come is a suspect, too
 * (bft/changes.h). 0: wait.
 */
static replica_set
members_choose(const struct zyzzyva *r)
{
	replica_set members = leave_sound(r);
	replica_set suspect;
	if (!RULE(ZYZZYVA_SPOILER_NAMED))
		return members;
	while ((suspect = changes_suspect(&r->changes, &r->lives, members)) != 0 &&
	       quorum_count(members) > r->me.quorum)
		members &= ~suspect;
	uint64_t wait_ns = changes_wait_ns(
	    &r->changes, replica_timeout_ns(r), r->heartbeat.alive | r->heartbeat.late);
	bool early = r->full_ns == 0 || r->me.now_ns - r->full_ns < wait_ns;
	return suspect != 0 && early ? 0 : members;
}

/* "<NEW-VIEW, v + 1, P>": it names the set, and everybody decides over that. */
void
leave_new_view(struct zyzzyva *r, struct outbox *out)
{
	replica_set members = members_choose(r);
	struct new_view_head head = {.members = signers_word(members)};
	struct draft draft = {
	    .type = ZYZZYVA_NEW_VIEW,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = (uint32_t)sizeof(head) + signers_size(head.members, 32),
	    .view = r->me.view,
	};
	r->new_view_due = false;
	/* The own copy may be late or lost. A second NEW-VIEW could contradict the first. */
	if (quorum_count(members) < r->me.quorum || r->made == r->me.view)
		return;
	r->made = r->me.view;
	r->made_ns = r->me.now_ns;
	uint8_t *body = member_send(&r->me, r->me.everybody, &draft, out);
	memcpy(body, &head, sizeof(head));
	changes_write(&r->changes, &r->lives, members, body + sizeof(head));
}

/* Has it neither begun here nor been offered? */
static bool
view_is_new(const struct zyzzyva *r, uint64_t view)
{
	return view > r->changes.offered.view &&
	       (r->active ? view > r->me.view : view >= r->me.view);
}

bool
leave_screen_new_view(const struct zyzzyva *r, const struct message *m)
{
	const struct message_header *h = m->header;
	const struct new_view_head *head = (const void *)m->body;
	if (h->sender != replica_primary(r, h->view) || !view_is_new(r, h->view) ||
	    m->body_size < sizeof(*head))
		return false;
	return signers_exist(head->members, r->me.everybody) &&
	       signers_count(head->members) >= r->me.quorum &&
	       m->body_size == sizeof(*head) + signers_size(head->members, 32);
}

/*
 * f + 1 replicas want this view or a higher one: a liar may sign one whose turn is his. A replica
 * that recovers cannot tell which VIEW-CHANGEs are void, so it waits for the view's certificate.
 */
static bool
view_is_plausible(const struct zyzzyva *r, uint64_t view)
{
	return !r->silent && column_reached_by(changes_asked(&r->changes),
				 quorum_weak(r->me.config.faults)) >= view;
}

void
leave_on_new_view(struct zyzzyva *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	if (!view_is_new(r, h->view) || (h->view > r->me.view && !view_is_plausible(r, h->view)))
		return;
	change_keep(&r->changes.offered, m);
	r->stirred = true;
	offered_try(r, out);
}

static void
offered_try(struct zyzzyva *r, struct outbox *out)
{
	struct view_change set[BFT_REPLICAS_MAX];
	uint32_t members[BFT_REPLICAS_MAX];
	struct decide_config config = decide_config(r);
	struct decision d;
	uint32_t count = 0;
	if (r->changes.offered.view < r->me.view || r->decided ||
	    (r->changes.offered.view == r->me.view && r->active)) {
		return;
	}
	if (!changes_complete(&r->changes)) {
		r->status_due = true;
		return;
	}
	for (replica_set left = change_members(&r->changes, &r->changes.offered); left != 0;
	     left &= left - 1) {
		uint32_t member = set_first(left);
		members[count] = member;
		change_parse(
		    r, changes_find(&r->changes, member, r->changes.offered.view), &set[count++]);
	}
	decide_history(&config, set, count, &d);
	struct view_change start = set[d.start];
	struct pending p = {.view = r->changes.offered.view, .top = d.top};
	memcpy(p.top32, d.top32, 32);
	p.holder = d.holder != DECIDE_NOBODY ? members[d.holder] : DECIDE_NOBODY;
	if (p.view > r->me.view)
		leave_begin(
		    r, p.view, "leaves view %lu for %lu, executed %lu: that has begun", out);
	r->decided = true;
	stability_prove(r, &start.head->stable, start.stable_signatures, out);
	enter_begin(r, &p, out);
}
