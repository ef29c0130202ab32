/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica with a journal (engine/disk/durable.h) writes there before others hear of it, and
 * how it goes on from that after a crash. Each record is a message:
 *
 *     LIFE       struct life_kept: its life, and others'
 *     STABLE     as it is sent: the certificate of a checkpoint that it has, or fetches
 *     ORDER-REQ  the body at seq: the history of `view` goes on with it
 *     BODY       the same, of a history that `view` may begin with, or that q replicas have in it
 *     STATUS     struct stand: its view, highest certificate, its history's top
 *     ENDORSE    as it is sent: the NEW-VIEW that it has endorsed last
 *
 * What it says, in a REPLY or signed, is about its history, which is on its disk by then. So n
 * equal replies are n histories on disk, and a certificate is on the disks of those who tell
 * clients of it: the proof in decide.h holds over a crash of all as it stands. An operation waits
 * for one write on the fast path, which all replicas make at the same time, and for one more where
 * a certificate is needed. Signatures are not kept. One that is made anew says the same, for the
 * history is the same, and `entry` tells where the replica has to be silent.
 *
 * The primary's ORDER-REQ binds nobody and leaves at once. In return, a primary does not know for
 * sure what it has ordered before a crash, and could order otherwise there: so it never leads that
 * view again, and the others leave that with it (leave.c). Only its first ORDER-REQs wait for the
 * disk, or it could restart with an empty journal and take itself for new.
 *
 * A fetched state comes with a history that the journal does not have. Nothing is said until a
 * snapshot has that state. Where there is none, what came after it was never said, does not follow
 * from the rest, and is left out: history_take(). See replica.h. One core.
 */
#include "protocols/zyzzyva/phases.h"

/* Others' lives follow, as a list of bft/lives.h. */
struct life_kept {
	uint64_t silent; /* it may not speak yet: rejoin.c */
};

/* The signatures of `held` follow. */
struct stand {
	uint64_t active;
	uint64_t active_view;
	uint64_t entry;
	uint64_t top;
	uint8_t top32[32];
	struct confirm confirm;
	struct commit_head held;
};
static_assert(sizeof(struct stand) == 168, "no padding");

/* ---- writing ------------------------------------------------------------------ */

static void
life_keep(const struct zyzzyva *r, struct outbox *out)
{
	uint8_t body[sizeof(struct life_kept) + BFT_REPLICAS_MAX * sizeof(struct life_entry)];
	struct life_kept head = {.silent = r->resumed ? r->returning : r->silent};
	struct word word = {.type = ZYZZYVA_LIFE, .seq = r->lives.own};
	memcpy(body, &head, sizeof(head));
	uint32_t lives = lives_list(&r->lives, (void *)(body + sizeof(head)));
	uint32_t size = (uint32_t)(sizeof(head) + lives * sizeof(struct life_entry));
	member_keep(&r->me, &word, &(struct kept){body, size, false}, out);
}

static void
stable_keep(const struct zyzzyva *r, const struct stable_certificate *c, struct outbox *out)
{
	const struct stable_head *head = &c->head;
	struct word word = {.type = ZYZZYVA_STABLE, .seq = head->seq, .digest32 = head->digest32};
	uint32_t size = (uint32_t)sizeof(*head) + certificate_stable_size(head->signers);
	if (head->seq != 0)
		member_keep(&r->me, &word, &(struct kept){(const uint8_t *)c, size, false}, out);
}

static void
stand_keep(const struct zyzzyva *r, struct outbox *out)
{
	uint8_t body[sizeof(struct stand) + sizeof(r->held.signatures64)];
	uint32_t signatures = certificate_signatures_size(r->held.head.signers);
	struct stand stand = {
	    .active = r->active,
	    .active_view = r->active_view,
	    .entry = r->entry,
	    .top = r->top,
	    .confirm = r->confirm,
	    .held = r->held.head,
	};
	struct word word = {.type = ZYZZYVA_STATUS, .view = r->me.view, .seq = r->top};
	memcpy(stand.top32, history_at(r, r->top), 32);
	memcpy(body, &stand, sizeof(stand));
	memcpy(body + sizeof(stand), r->held.signatures64, signatures);
	uint32_t size = (uint32_t)sizeof(stand) + signatures;
	member_keep(&r->me, &word, &(struct kept){body, size, false}, out);
}

void
zyzzyva_remember_news(struct zyzzyva *r, struct outbox *out)
{
	uint32_t news = r->unkept;
	r->unkept = 0;
	if (!r->me.config.durable || r->resumed)
		return;
	if ((news & NEWS_LIFE) != 0)
		life_keep(r, out);
	if ((news & NEWS_STABLE) != 0)
		stable_keep(r, &r->stable_proof, out);
	if ((news & NEWS_STABLE) != 0 && r->fetching != 0)
		stable_keep(r, &r->fetch_proof, out);
	if ((news & NEWS_STAND) != 0 && RULE(ZYZZYVA_STAND_UNKEPT))
		stand_keep(r, out);
}

static void
body_keep(const struct zyzzyva *r, const struct slot *s, const struct bank *b,
    const struct word *like, struct outbox *out)
{
	struct word word = {like->type, like->view, s->seq, b->digest32};
	member_keep(&r->me, &word, &(struct kept){ledger_bytes(r, s, b), b->size, false}, out);
}

static void
bank_kept(struct slot *s, struct bank *b, uint64_t view)
{
	b->kept = 1 + view;
	s->journalled = (uint8_t)(b - s->banks);
}

void
zyzzyva_remember_order(struct zyzzyva *r, struct slot *s, struct bank *b, struct outbox *out)
{
	struct word word = {.type = ZYZZYVA_ORDER_REQ, .view = r->me.view};
	if (__builtin_expect(!r->me.config.durable, 1))
		return;
	if (RULE(ZYZZYVA_ORDER_UNKEPT))
		body_keep(r, s, b, &word, out);
	bank_kept(s, b, r->me.view);
	r->kept++;
}

bool
zyzzyva_remember_pending(struct zyzzyva *r, struct outbox *out)
{
	const struct pending *p = &r->pending;
	struct word word = {.type = ZYZZYVA_BODY, .view = p->view};
	for (uint64_t seq = p->at + 1; r->me.config.durable && seq <= p->top; seq++) {
		struct slot *s = ledger_slot(r, seq);
		struct bank *b = ledger_bank(s, s->chain32);
		if (b->kept == 1 + p->view && b == &s->banks[s->journalled])
			continue;
		if (!zyzzyva_remember_room(r))
			return false;
		body_keep(r, s, b, &word, out);
		bank_kept(s, b, p->view);
		r->kept++;
	}
	return true;
}

/*
 * The slot's bodies once more: the history's, and those kept for this view. What an earlier view
 * might have begun with is served by the holders of its certificate, whose history it is. Here it
 * could outgrow the journal's reserve (engine/disk/retention.h). The last one written stays last.
 */
static void
slot_restate(const struct zyzzyva *r, const struct slot *s, struct outbox *out)
{
	for (uint32_t i = 1; i <= ZYZZYVA_BANKS; i++) {
		const struct bank *b = &s->banks[(s->journalled + i) % ZYZZYVA_BANKS];
		bool ours = s->seq <= r->top && digest_equal(b->digest32, s->history32);
		struct word order = {.type = ZYZZYVA_ORDER_REQ, .view = r->active_view};
		struct word body = {.type = ZYZZYVA_BODY, .view = b->kept - 1};
		if (b->full && b->kept != 0 && (ours || b->kept > r->me.view))
			body_keep(r, s, b, ours ? &order : &body, out);
	}
}

bool
zyzzyva_remember_restate(const void *self, uint64_t part, struct outbox *out)
{
	const struct zyzzyva *r = self;
	if (part == 0) {
		life_keep(r, out);
		stable_keep(r, &r->stable_proof, out);
		if (r->fetching != 0)
			stable_keep(r, &r->fetch_proof, out);
		stand_keep(r, out);
		endorsements_keep(&r->endorsements, out);
		return true;
	}
	const struct slot *s = ledger_find(r, r->stable + part);
	if (s != NULL)
		slot_restate(r, s, out);
	return part + 1 < r->slots_count && RULE(ZYZZYVA_RESTATED_LESS);
}

/* ---- reading ------------------------------------------------------------------ */

/* It is silent meanwhile, whatever it was. */
void
zyzzyva_remember_begin(struct zyzzyva *r)
{
	r->resumed = true;
	r->silent = true;
}

void
zyzzyva_remember_on_life(struct zyzzyva *r, const struct message *m)
{
	struct life_kept head;
	if (m->body_size < sizeof(head))
		return;
	memcpy(&head, m->body, sizeof(head));
	r->lives.own = m->header->seq;
	r->returning = head.silent != 0;
	/* All that it knows of counts. */
	lives_learn(&r->lives, m->body + sizeof(head), m->body_size - (uint32_t)sizeof(head));
}

/* What is stable on the own history is executed, and nothing else. */
void
zyzzyva_remember_on_stable(struct zyzzyva *r, const struct message *m, struct outbox *out)
{
	struct stable_certificate c;
	const struct stable_head *head = &c.head;
	if (m->body_size < sizeof(*head) || m->body_size > sizeof(c))
		return;
	memcpy(&c, m->body, m->body_size);
	if (head->seq == r->stable) {
		r->stable_proof = c;
		memcpy(r->stable32, head->pair.history32, 32);
	}
	if (head->seq > r->stable_seen.head.seq)
		r->stable_seen = c;
	if (head->seq > r->final && history_is(r, head->seq, head->pair.history32)) {
		r->final = head->seq;
		speculate_deliver(r, out);
	}
}

/* Does the body follow the history? That of the snapshot is known once its certificate is. */
static bool
follows(const struct zyzzyva *r, const struct slot *s, const struct bank *b)
{
	if (s->seq != r->top + 1)
		return false;
	if (r->top == r->stable && r->stable_proof.head.seq != r->stable)
		return true;
	return digest_equal(ledger_bytes(r, s, b), history_at(r, r->top));
}

void
zyzzyva_remember_on_body(struct zyzzyva *r, const struct message *m)
{
	const struct message_header *h = m->header;
	if (h->seq <= r->stable || !ledger_holds(r, h->seq) || m->body_size < 32 ||
	    m->body_size > r->body_size_max)
		return;
	struct slot *s = ledger_slot(r, h->seq);
	if (!ledger_store(r, s, m))
		return;
	struct bank *b = ledger_bank(s, h->digest);
	bank_kept(s, b, h->view);
	b->view = h->view > b->view ? h->view : b->view;
	if (h->type != ZYZZYVA_ORDER_REQ || h->view != r->active_view || !follows(r, s, b))
		return;
	memcpy(s->history32, h->digest, 32);
	r->top = h->seq;
}

/* The history that has this top, by bodies. False: they are not here. */
static bool
history_take(struct zyzzyva *r, const struct stand *stand)
{
	uint64_t at = stand->top;
	uint8_t at32[32];
	memcpy(at32, stand->top32, 32);
	for (; at > r->stable && !history_is(r, at, at32); at--) {
		struct slot *s = ledger_find(r, at);
		const struct bank *b = s != NULL ? ledger_bank(s, at32) : NULL;
		if (b == NULL)
			return false;
		memcpy(s->chain32, at32, 32);
		memcpy(at32, ledger_bytes(r, s, b), 32);
	}
	for (uint64_t seq = at + 1; seq <= stand->top; seq++) {
		struct slot *s = ledger_slot(r, seq);
		memcpy(s->history32, s->chain32, 32);
	}
	r->top = stand->top > r->stable ? stand->top : r->stable;
	return true;
}

/* The first one may stand before the bodies, where all has been written again. */
void
zyzzyva_remember_on_stand(struct zyzzyva *r, const struct message *m)
{
	struct stand stand;
	if (m->body_size < sizeof(stand) ||
	    m->body_size > sizeof(stand) + sizeof(r->held.signatures64))
		return;
	memcpy(&stand, m->body, sizeof(stand));
	if (!history_take(r, &stand) && r->stood)
		return;
	r->stood = true;
	r->me.view = m->header->view;
	r->active = stand.active != 0;
	r->active_view = stand.active_view;
	r->entry = stand.entry;
	r->confirm = stand.confirm;
	r->held.head = stand.held;
	memcpy(r->held.signatures64, m->body + sizeof(stand), m->body_size - sizeof(stand));
}

/* The state is the last snapshot's. Its certificate is in the journal. */
void
zyzzyva_remember_on_state(struct zyzzyva *r, const struct moved *moved)
{
	zyzzyva_remember_begin(r);
	r->stable = moved->seq;
	r->top = moved->seq;
	r->executed = moved->seq;
	r->delivered = moved->seq;
	r->final = moved->seq;
	requests_moved(&r->requests);
}

/* ---- going on ------------------------------------------------------------------- */

static void
timers_begin(struct zyzzyva *r)
{
	r->progress_ns = r->me.now_ns;
	r->uncovered_ns = r->me.now_ns;
	r->requests.head_ns = r->me.now_ns;
	r->tick_at_ns = r->me.now_ns;
	r->stirred = true;
}

/*
 * The journal was lost, and the snapshot is there: its history is not known, so it is a state like
 * any other that comes without its certificate.
 */
static void
state_forget(struct zyzzyva *r)
{
	memset(r->slots, 0, r->slots_count * sizeof(struct slot));
	r->stable = 0;
	r->top = 0;
	r->executed = 0;
	r->delivered = 0;
	r->final = 0;
	r->stranded = true;
	r->returning = true;
	r->unkept |= NEWS_LIFE | NEWS_STAND;
}

/* The first event of the new life. */
void
zyzzyva_remember_resume(struct zyzzyva *r, struct outbox *out)
{
	const struct commit_head *held = &r->held.head;
	r->resumed = false;
	if (r->stable_proof.head.seq != r->stable)
		state_forget(r);
	r->silent = r->returning;
	lives_resume(&r->lives, r->silent);
	r->certified = r->stable;
	if (held->view == r->active_view && held->seq > r->stable &&
	    history_is(r, held->seq, held->history32))
		r->certified = held->seq;
	r->covered = r->certified;
	r->proposed = r->top;
	r->remembered = r->top;
	timers_begin(r);
	if (r->silent)
		return;
	if (replica_leads(r) && RULE(ZYZZYVA_LEADS_ON))
		leave_begin(r, r->me.view + 1,
		    "leaves view %lu for %lu, executed %lu: it led that when it ended", out);
	r->change_due = !r->active;
}

bool
zyzzyva_remember_accepted(const void *self, struct delivery *d)
{
	const struct zyzzyva *r = self;
	const struct slot *s = d->seq <= r->top && !r->stranded ? ledger_find(r, d->seq) : NULL;
	const struct bank *bank = s != NULL ? ledger_bank(s, s->history32) : NULL;
	if (bank == NULL)
		return false;
	d->batch = ledger_bytes(r, s, bank) + 32;
	d->batch_size = bank->size - 32;
	return true;
}
