/* SPDX-License-Identifier: Apache-2.0 */
/*
 * NEW-VIEW (TOCS'02, section 3.2.4): the primary makes it of VIEW-CHANGEs, and the others judge it
 * by the same set, and enter the view. See replica.h. One core.
 */
#include "protocols/pbft/replica.h"

/* ---- making it ------------------------------------------------------------------- */

static void
change_parse(const struct pbft *r, const struct change *c, struct view_change *parsed)
{
	struct decide_config config = view_change_config(r);
	uint32_t body = c->message->size - (uint32_t)sizeof(*c->message) -
			proof_size(c->message->proof, r->me.config.replicas_count);
	bool ok = view_change_parse(
	    &config, c->message->view, (const uint8_t *)(c->message + 1), body, parsed);
	check(ok);
}

/* A3: "the primary has the request with that digest". Asks for what is missing. */
static bool
batches_here(struct pbft *r, const struct decision *d, struct outbox *out)
{
	bool all = true;
	uint32_t fetches = 0;
	for (uint64_t i = 0; i < d->chosen_count; i++) {
		uint64_t seq = d->start + 1 + i;
		if (!log_holds(r, seq) || digest_is_zero(d->chosen32[i]))
			continue;
		struct slot *s = log_slot(r, seq);
		if (log_has_body(s, d->chosen32[i]))
			continue;
		all = false;
		if (!s->wanted || !digest_equal(s->wanted32, d->chosen32[i]))
			fetch_hasten(&s->want);
		s->wanted = true;
		memcpy(s->wanted32, d->chosen32[i], 32);
		/* Each batch that comes leads here, while the others are queued behind it. */
		bool rested = s->want.tries == 0 || r->me.now_ns - s->want.asked_ns >= r->tick_ns;
		if (fetches < 8 && rested && fetch_is_due(&r->fetcher, &s->want)) {
			status_fetch(r, s, out);
			fetches++;
		}
	}
	return all;
}

/*
 * Not in the paper, where Q and the log have no bound. A liar may have prepared a batch that the
 * others have dropped since for later ones, and give it to nobody. But a correct replica keeps what
 * it has prepared: so where all were asked in vain, those whose P tells of that batch are left out.
 * Any q VIEW-CHANGEs decide rightly.
 */
static replica_set
withheld_by(const struct pbft *r, const struct decision *d, const struct view_change *set,
    replica_set members)
{
	replica_set mask = 0;
	for (uint64_t i = 0; i < d->chosen_count; i++) {
		uint64_t seq = d->start + 1 + i;
		const struct slot *s = &r->slots[seq % r->slots_count];
		if (s->seq != seq || s->committed || !fetch_is_exhausted(&s->want) ||
		    log_has_body(s, d->chosen32[i]))
			continue;
		uint32_t at = 0;
		for (replica_set left = members; left != 0; left &= left - 1, at++) {
			if (view_change_tells(&set[at], seq, d->chosen32[i]))
				mask |= left & -left;
		}
	}
	return RULE(PBFT_WITHHELD) ? mask : 0;
}

/* Whose VIEW-CHANGEs make the view. */
static replica_set
members_choose(const struct pbft *r)
{
	replica_set sound = view_change_sound(r);
	replica_set rest = sound & ~r->withheld;
	return quorum_count(rest) >= r->me.quorum ? rest : sound;
}

/* Returns their number. */
static uint32_t
members_parse(const struct pbft *r, replica_set members, struct view_change *set)
{
	uint32_t count = 0;
	for (; members != 0; members &= members - 1)
		change_parse(r, &r->changes.now[set_first(members)], &set[count++]);
	return count;
}

/* Leaves out suspects (bft/changes.h) while the rest decides. 0: it waits for a replacement. */
static replica_set
members_trusted(struct pbft *r, replica_set members)
{
	struct view_change set[BFT_REPLICAS_MAX];
	struct decide_config config = view_change_config(r);
	replica_set suspect;
	while ((suspect = changes_suspect(&r->changes, &r->lives, members)) != 0 &&
	       quorum_count(members) > r->me.quorum &&
	       decide(&config, set, members_parse(r, members & ~suspect, set), &r->check_decision))
		members &= ~suspect;
	uint64_t wait_ns = changes_wait_ns(&r->changes, backoff_timeout_ns(&r->backoff, &r->me),
	    r->heartbeat.alive | r->heartbeat.late);
	bool early = r->full_ns == 0 || r->me.now_ns - r->full_ns < wait_ns;
	return suspect != 0 && early ? 0 : members;
}

/*
 * Replicas vote for checkpoints between views, too. So a late VIEW-CHANGE may begin at one that
 * the earlier ones do not list, and only those for the next view fit together again.
 */
bool
new_view_is_undecidable(struct pbft *r)
{
	struct view_change set[BFT_REPLICAS_MAX];
	struct decide_config config = view_change_config(r);
	replica_set held = changes_held(&r->changes);
	if (r->active || r->changes.offered.view != 0)
		return !r->active && changes_own_set_is_revoked(&r->changes);
	/* A primary makes no second NEW-VIEW, and cannot repeat one whose own copy is lost. */
	if (r->made == r->me.view && heartbeat_own_is_lost(&r->heartbeat, r->made_ns))
		return true;
	return ((r->heartbeat.alive | r->heartbeat.late) & ~held) == 0 &&
	       !decide(&config, set, members_parse(r, held, set), &r->check_decision);
}

void
new_view_make(struct pbft *r, struct outbox *out)
{
	struct view_change set[BFT_REPLICAS_MAX];
	struct decide_config config = view_change_config(r);
	struct decision *d = &r->decision;
	replica_set members = members_choose(r);
	r->new_view_due = false;
	/* The own copy may be late or lost. A second NEW-VIEW could contradict the first. */
	if (r->made == r->me.view)
		return;
	/* Who was left out may be correct, and needed to outvote a liar's claim. */
	if (r->withheld != 0 && !decide(&config, set, members_parse(r, members, set), d))
		members = view_change_sound(r);
	if (RULE(PBFT_SPOILER_NAMED))
		members = members_trusted(r, members);
	if (members == 0 || !decide(&config, set, members_parse(r, members, set), d)) {
		r->new_view_late = true;
		return;
	}
	if (!batches_here(r, d, out)) {
		replica_set withheld = r->withheld | withheld_by(r, d, set, members);
		r->new_view_late = true;
		r->new_view_due = withheld != r->withheld;
		r->withheld = withheld;
		return;
	}
	r->made = r->me.view;
	r->made_ns = r->me.now_ns;
	struct new_view_head head = {
	    .members = signers_word(members), .start = d->start, .chosen_count = d->chosen_count};
	memcpy(head.start32, d->start32, 32);
	struct draft draft = {
	    .type = PBFT_NEW_VIEW,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size =
		(uint32_t)(sizeof(head) + signers_size(head.members, 32) + d->chosen_count * 32),
	    .view = r->me.view,
	};
	uint8_t *body = member_send(&r->me, r->me.everybody, &draft, out);
	memcpy(body, &head, sizeof(head));
	body = changes_write(&r->changes, &r->lives, members, body + sizeof(head));
	memcpy(body, d->chosen32, d->chosen_count * 32);
}

/* ---- judging it ------------------------------------------------------------------ */

bool
new_view_screen(const struct pbft *r, const struct message *m)
{
	const struct message_header *h = m->header;
	const struct new_view_head *head = (const void *)m->body;
	if (h->sender != replica_primary(r, h->view) || h->view < r->me.view || h->view == 0 ||
	    (h->view == r->me.view && r->active) || h->size > r->changes.sizes.new_view ||
	    m->body_size < sizeof(*head))
		return false;
	if (h->view == r->changes.offered.view &&
	    digest_equal(h->digest, r->changes.offered.message->digest))
		return false;
	uint64_t digests_size = signers_size(head->members, 32) + head->chosen_count * 32;
	return signers_exist(head->members, r->me.everybody) &&
	       head->chosen_count <= r->window_log &&
	       signers_count(head->members) >= r->me.quorum &&
	       m->body_size == sizeof(*head) + digests_size;
}

/*
 * A recovering replica has forgotten which lives are over, so old words could lead it into a view
 * that only a former life has entered. It needs f + 1 answers from that view or a higher one.
 */
static bool
view_is_remembered(const struct pbft *r, uint64_t view)
{
	return !r->silent ||
	       lives_answers_in(&r->lives, view, UINT64_MAX) >= quorum_weak(r->me.config.faults);
}

/*
 * f + 1 replicas want this view or a higher one: so a correct one does. A liar
 * may sign a NEW-VIEW for any view whose turn is his.
 */
static bool
view_is_plausible(const struct pbft *r, uint64_t view)
{
	return quorum_count(view_change_askers(r, view)) >= quorum_weak(r->me.config.faults) &&
	       view_is_remembered(r, view);
}

void
new_view_on_message(struct pbft *r, const struct message *m, struct outbox *out)
{
	if (m->header->view < r->me.view || (m->header->view == r->me.view && r->active) ||
	    m->header->view < r->changes.offered.view)
		return;
	if (m->header->view > r->me.view && !view_is_plausible(r, m->header->view))
		return;
	change_keep(&r->changes.offered, m);
	new_view_try(r, out);
}

/* Reads the VIEW-CHANGEs that the NEW-VIEW names, which are here. Returns their number. */
static uint32_t
offered_set(const struct pbft *r, struct view_change *set)
{
	replica_set members = RULE(PBFT_SUPERSET) ? change_members(&r->changes, &r->changes.offered)
						  : r->me.everybody;
	uint32_t count = 0;
	for (; members != 0; members &= members - 1) {
		const struct change *c =
		    changes_find(&r->changes, set_first(members), r->changes.offered.view);
		if (c != NULL)
			change_parse(r, c, &set[count++]);
	}
	return count;
}

/* The digests that a NEW-VIEW chose. */
static const uint8_t *
head_choices(const struct new_view_head *head)
{
	return (const uint8_t *)(head + 1) + signers_size(head->members, 32);
}

static bool
offered_matches(const struct pbft *r, const struct decision *d)
{
	const struct new_view_head *head = (const void *)(r->changes.offered.message + 1);
	return head->start == d->start && digest_equal(head->start32, d->start32) &&
	       head->chosen_count == d->chosen_count &&
	       memcmp(head_choices(head), d->chosen32, d->chosen_count * 32) == 0;
}

/* Accepts the new view's choices: as if each had been pre-prepared by its primary. */
static void
choices_accept(struct pbft *r, const struct decision *d)
{
	for (uint64_t i = 0; i < d->chosen_count; i++) {
		uint64_t seq = d->start + 1 + i;
		if (!log_holds(r, seq))
			continue;
		struct slot *s = log_slot(r, seq);
		s->want = (struct fetch_want){0};
		order_accept(r, s, d->chosen32[i]);
	}
	r->reprepare_next = d->start + 1;
	r->reprepare_end = d->start + d->chosen_count;
}

/*
 * What is waited for: what the view begins with, and what others have told of as committed since,
 * for they will not tell twice.
 */
static uint64_t
highest_known(struct pbft *r)
{
	uint64_t highest = r->proposed > r->executed ? r->proposed : r->executed;
	for (uint64_t seq = highest + 1; seq <= r->highest && RULE(PBFT_COMMITTED_UNAWAITED);
	     seq++) {
		const struct slot *s = log_find(r, seq);
		if (s != NULL && s->committed)
			highest = seq;
	}
	return highest;
}

static void
view_enter(struct pbft *r, const struct decision *d, struct outbox *out)
{
	struct change old = r->entered;
	execute_undo_tentative(r, out);
	if (r->me.view != r->changes.offered.view) {
		r->me.view = r->changes.offered.view;
		changes_advance(&r->changes);
	}
	r->entered = r->changes.offered;
	r->changes.offered = old;
	r->changes.offered.view = 0;
	r->changes.wanted = 0;
	r->active = true;
	r->new_view_due = false;
	r->new_view_late = false;
	r->change_due = false;
	r->full_ns = 0;
	r->refused = 0;
	r->figures.new_views++;
	r->backoff.progress = 0;
	log_forget_view(r);
	choices_accept(r, d);
	r->start = d->start;
	r->proposed = d->start + d->chosen_count;
	r->accepted_max = r->proposed;
	r->highest = highest_known(r);
	r->progress_ns = r->me.now_ns;
	r->requests.head_ns = r->me.now_ns;
	watch_begin(&r->watch);
	order_requeue(r);
	outbox_note(out, "enters view %lu from checkpoint %lu with %lu batches", r->me.view,
	    d->start, d->chosen_count);
	remember_view(r, out);
	/*
	 * Only votes make it stable. This replica may be the one correct member that has it: if it
	 * dropped the log below, and the others never entered, no later view could be decided.
	 */
	checkpoints_vouch(&r->checkpoints, d->start, d->start32);
	if (d->start > r->executed && !r->checkpoints.moving)
		checkpoints_catch_up(&r->checkpoints, out);
}

const uint8_t *
new_view_choice(const struct pbft *r, uint64_t seq)
{
	const struct new_view_head *head = (const void *)(r->entered.message + 1);
	if (r->entered.view == 0 || seq <= head->start || seq - head->start > head->chosen_count)
		return NULL;
	return head_choices(head) + (seq - head->start - 1) * 32;
}

void
new_view_resume(struct pbft *r, const struct message *m)
{
	const struct new_view_head *head = (const void *)m->body;
	struct decision *d = &r->check_decision;
	if (m->header->view <= r->entered.view)
		return;
	change_keep(&r->entered, m);
	r->me.view = max_u64(m->header->view, r->me.view);
	r->active = r->me.view == m->header->view;
	log_forget_view(r);
	d->start = head->start;
	d->chosen_count = head->chosen_count;
	memcpy(d->chosen32, head_choices(head), head->chosen_count * 32);
	choices_accept(r, d);
	r->start = d->start;
	r->proposed = d->start + d->chosen_count;
	r->accepted_max = r->proposed;
	order_await(r, r->proposed);
	checkpoints_vouch(&r->checkpoints, head->start, head->start32);
}

void
new_view_refuse(struct pbft *r, const char *cause, struct outbox *out)
{
	uint64_t view = r->changes.offered.view;
	r->changes.offered.view = 0;
	r->changes.wanted = 0;
	r->figures.new_views_refused++;
	if (view == r->me.view && !r->silent)
		view_change_begin(r, view + 1, cause, out);
}

/*
 * One correct replica that enters on a void VIEW-CHANGE is too many: with f liars its Q makes a
 * later view choose another batch than the committed one (A2). See bft/endorsements.h.
 */
static bool
offered_is_proven(struct pbft *r, struct outbox *out)
{
	const struct change *offered = &r->changes.offered;
	if (!r->silent &&
	    (changes_endorsable(&r->changes, &r->lives) || !RULE(PBFT_FORMER_CHANGES))) {
		if (offered->view > r->me.view && endorsements_are_needed(&r->endorsements))
			view_change_begin(r, offered->view,
			    "leaves view %lu for %lu, executed %lu: f + 1 others did", out);
		endorsements_give(&r->endorsements, offered->message);
	}
	if (!endorsements_prove(&r->endorsements, offered->message))
		return false;
	endorsements_conclude(&r->endorsements, offered->message);
	return true;
}

void
new_view_on_endorse(struct pbft *r, const struct message_header *h, struct outbox *out)
{
	const struct change *offered = &r->changes.offered;
	endorsements_note(&r->endorsements, h);
	if (offered->view == h->view && endorsements_prove(&r->endorsements, offered->message))
		new_view_try(r, out);
}

const struct change *
new_view_present(const struct pbft *r)
{
	const struct change *c = r->active ? &r->entered : &r->changes.offered;
	/* Nobody makes view 0: all begin in it. Nor can new_view_follow()'s stand-in be shown. */
	bool here = c->view == r->me.view && c->view != 0 && change_members(&r->changes, c) != 0;
	return here && (r->active || r->changes.wanted == 0) ? c : NULL;
}

/* "verifies the correctness of O by performing a computation similar to the one used by
   the primary" (OSDI'99, 4.4), over the very set that the primary names. */
void
new_view_try(struct pbft *r, struct outbox *out)
{
	struct view_change set[BFT_REPLICAS_MAX];
	struct decide_config config = view_change_config(r);
	r->offered_due = false;
	if (r->changes.offered.view < r->me.view ||
	    (r->changes.offered.view == r->me.view && r->active)) {
		r->changes.offered.view = 0;
		r->changes.wanted = 0;
		return;
	}
	if (!changes_complete(&r->changes)) {
		r->status_due = true;
		return;
	}
	if (!decide(&config, set, offered_set(r, set), &r->check_decision) ||
	    !offered_matches(r, &r->check_decision)) {
		new_view_refuse(
		    r, "leaves view %lu for %lu, executed %lu: its NEW-VIEW is wrong", out);
		return;
	}
	if (offered_is_proven(r, out))
		view_enter(r, &r->check_decision, out);
}

/* ---- entering without it --------------------------------------------------------- */

void
new_view_tell(const struct pbft *r, replica_set to, struct outbox *out)
{
	const struct new_view_head *head = (const void *)(r->entered.message + 1);
	if (!r->active || r->entered.view == 0 || r->silent)
		return;
	uint64_t life[4] = {r->lives.own};
	struct word word = {
	    .type = PBFT_ENTERED,
	    .view = r->entered.view,
	    .seq = head->start + head->chosen_count,
	    .digest32 = (const uint8_t *)life,
	};
	member_say(&r->me, to, &word, out);
}

/* The most useful ENTERED of the latest life is kept: so a replay changes nothing. */
void
new_view_on_entered(struct pbft *r, const struct message_header *h)
{
	struct peer *p = &r->peers[h->sender];
	uint64_t life;
	memcpy(&life, h->digest, sizeof(life));
	bool better = h->view != p->begun_view ? h->view > p->begun_view : h->seq < p->begun_end;
	if (life != p->begun_life ? life < p->begun_life : !better)
		return;
	p->begun_life = life;
	p->begun_view = h->view;
	p->begun_end = h->seq;
}

/*
 * With four or five replicas one of them may enter a view alone. If it then loses its memory, it
 * can recover in a lower view, so its former life's word counts no more.
 */
static bool
peer_has_begun(const struct pbft *r, uint32_t replica, uint64_t view, uint64_t end)
{
	const struct peer *p = &r->peers[replica];
	return p->begun_view == view && p->begun_end <= end &&
	       p->begun_life >= r->lives.of[replica].told;
}

uint64_t
new_view_begun(const struct pbft *r, uint64_t end)
{
	uint64_t highest = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		uint64_t view = r->peers[i].begun_view;
		uint32_t there = 0;
		if (view <= highest || view < r->me.view + r->active ||
		    !view_is_remembered(r, view))
			continue;
		for (uint32_t j = 0; j < r->me.config.replicas_count; j++)
			there += peer_has_begun(r, j, view, end);
		if (there >= quorum_weak(r->me.config.faults))
			highest = view;
	}
	return highest;
}

/*
 * One of the f + 1 is correct, so a right and proven NEW-VIEW leaves all above our stable
 * checkpoint open, and below it we do not vote. An unsigned NEW-VIEW without members or choices
 * stands in for that one, here and in the journal.
 */
void
new_view_follow(struct pbft *r, struct outbox *out)
{
	uint64_t view = new_view_begun(r, r->checkpoints.stable);
	struct decision *d = &r->check_decision;
	struct change *offered = &r->changes.offered;
	if (view == 0 || !RULE(PBFT_MAKERS_GONE))
		return;
	struct new_view_head head = {.start = r->checkpoints.stable};
	struct draft draft = {
	    .type = PBFT_NEW_VIEW,
	    .proof = PROVEN_BY(PROOF_NONE),
	    .body_size = sizeof(head),
	    .view = view,
	};
	memcpy(head.start32, r->checkpoints.stable32, 32);
	*offered->message = member_header(&r->me, replica_primary(r, view), &draft);
	memcpy(offered->message + 1, &head, sizeof(head));
	offered->view = view;
	d->start = head.start;
	d->chosen_count = 0;
	memcpy(d->start32, head.start32, 32);
	view_enter(r, d, out);
}
