/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Repair: while something is missing, and for a while after there was news, a
 * replica says where it stands; others answer with what it lacks, at a bounded
 * rate. Where all is quiet nothing is sent. See replica.h. One core.
 */
#include "protocols/common/outlines.h"
#include "protocols/common/reorder.h"
#include "protocols/zyzzyva/phases.h"

enum {
	ANSWER_SLOTS_MAX = 32, /* in one answer */
	RELAYERS = 4,	       /* of the batches that one STATUS asks for, beside the primary */
};

/* A body that was asked for proves itself: its digest is known, or will be. */
enum verdict
repair_screen_body(const struct zyzzyva *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (h->proof != PROOF_NONE || !enter_wants(r, h) || m->body_size < 32 ||
	    m->body_size > r->body_size_max)
		return VERDICT_DROP;
	if (requests_screen_batch(&r->requests, m->body + 32, m->body_size - 32, NULL) ==
	    VERDICT_DROP)
		return VERDICT_DROP;
	claims_add_digest(claims, m->body, m->body_size, h->digest);
	return outlines_screen_vouched(&r->me, m, 32, claims);
}

/* ---- saying where we stand -------------------------------------------------------- */

static void
repair_send(
    struct zyzzyva *r, replica_set to, const struct status_body *question, struct outbox *out)
{
	bool recovers = question != NULL && question->asks == ASKS_RECOVERING;
	uint64_t echo = question == NULL ? 0 : recovers ? question->life : question->asks;
	replica_set held = changes_held(&r->changes) &
			   ~(r->changes.offered.view == r->me.view ? r->changes.wanted : 0);
	struct status_body b = {
	    .stable = r->stable,
	    .top = r->top,
	    .executed = r->executed,
	    .active = r->active,
	    .changes = set_lower(held),
	    .life = lives_announced(&r->lives),
	    .asks = r->silent ? ASKS_RECOVERING : lives_question(&r->lives, false),
	    .echo = echo,
	    .recovery = rejoin_goal(r),
	    .wish = r->told_until,
	};
	b.active |= b.active != 0 && r->advancing ? QUESTION_ADVANCING : 0;
	r->advancing = false;
	struct draft draft = {
	    .type = ZYZZYVA_STATUS,
	    .body_size = status_head_size(&r->me.config),
	    .view = recovers ? rejoin_view_answered(r) : r->me.view,
	    .seq = question != NULL ? question_address(to) : question_number(&r->me, &r->question),
	    .body = &(struct wide_status){b, set_upper(held)},
	};
	lives_send_status(&r->lives, to, draft, echo != 0, out);
	r->figures.statuses++;
}

void
repair_ask(struct zyzzyva *r, struct outbox *out)
{
	r->status_due = false;
	lives_introduce(&r->lives, r->silent, out);
	repair_send(r, member_others(&r->me), NULL, out);
}

/* Is something wrong, or under way, that others may help with? */
static bool
help_needed(const struct zyzzyva *r, bool moved)
{
	bool boundary = r->executed >= r->stable + r->interval;
	return r->returning || !r->active || r->moving || r->stranded || r->told_until > r->top ||
	       r->stable_seen.head.seq > r->stable || r->heard > r->top || r->top > r->covered ||
	       r->doubt > r->certified || lives_is_adopting(&r->lives) ||
	       (!moved && (boundary || r->requests.pool.count > 0));
}

/*
 * An overloaded primary can lose its own copy of an ORDER-REQ, and then cannot order further ones.
 * It still sends heartbeats, so its backups would wait for their longest timeout. It repeats the
 * ORDER-REQ if it has kept that, and else leaves the view.
 */
static bool
proposal_is_lost(struct zyzzyva *r, bool moved)
{
	bool waits =
	    replica_speaks(r) && replica_leads(r) && !r->moving && r->proposed > r->top && !moved;
	r->lost_ticks = waits ? r->lost_ticks + 1 : 0;
	if (r->lost_ticks <= ZYZZYVA_TICKS_PER_TIMEOUT)
		return false;
	r->lost_ticks = 0;
	r->repeat_due = orders_copy(r) != NULL;
	if (r->repeat_due)
		return false;
	r->copies_until = r->stable + 1;
	return true;
}

void
repair_tick(struct zyzzyva *r, struct outbox *out)
{
	bool moved = r->executed != r->tick_executed;
	bool needed = help_needed(r, moved);
	if (r->returning || !r->active || r->moving || r->stranded ||
	    r->heard > r->top + r->interval)
		reorder_on_loss(&r->me);
	reorder_sample(&r->me, r->heard > r->top);
	bool patient = reorder_tick(&r->me, r->executed, needed);
	r->tick++;
	requests_look_again(&r->requests);
	if (!requests_spread(&r->requests, out))
		requests_remind(&r->requests, replica_orderer(r), out);
	r->tick_executed = r->executed;
	r->quiet = r->stirred || needed ? 0 : r->quiet + 1;
	r->stirred = false;
	r->tick_at_ns = r->quiet > ZYZZYVA_TICKS_QUIET ? TIME_NEVER : r->me.now_ns + r->tick_ns;
	if (needed || r->tick % ZYZZYVA_TICKS_IDLE == 0) {
		r->advancing = (patient || (moved && !needed)) && !r->status_due;
		r->status_due = true;
	}
	signing_tick(&r->signing, &r->requests, moved, out);
	heartbeat_tick(&r->heartbeat,
	    &(struct heartbeat_status){r->backoff.doublings, r->silent, moved, r->moving}, out);
	bool refuses = r->active && r->refused > r->top;
	refuses &= r->me.now_ns >= r->signing.remembered_ns; /* else a client may be the cause */
	churn_tick(&r->churn, &r->me, &r->backoff, r->me.view,
	    !refuses && (r->active || !leave_new_view_is_lost(r)) &&
		heartbeat_may_be_viable(
		    &r->heartbeat, r->backoff.doublings, changes_asked(&r->changes)));
	if (replica_speaks(r) && replica_leads(r) && heartbeat_disk_is_slow(&r->heartbeat))
		leave_begin(r, r->me.view + 1,
		    "leaves view %lu for %lu, executed %lu: its own disk is slow", out);
	/* A rollback costs a request its place, so a long view need not have served it. */
	uint64_t waited_ns = max_u64(requests_waited_ns(&r->requests),
	    r->doubt > r->certified ? r->me.now_ns - r->doubt_ns : 0);
	if (waited_ns > CHURN_EARLY_TIMEOUTS * r->me.config.view_timeout_ns)
		r->churn.since_ns = r->me.now_ns;
	if (proposal_is_lost(r, moved))
		leave_begin(r, r->me.view + 1,
		    "leaves view %lu for %lu, executed %lu: it has lost its own proposal", out);
	if (!moved && r->tick % (ZYZZYVA_TICKS_PER_TIMEOUT / 2) == 0)
		stability_repeat(r, out);
	leave_tick(r, out);
	cover_ask(r, out);
	doubt_ask(r, out);
	if (r->returning)
		rejoin_check(r, out);
	/* The stable checkpoint is ahead, and the log does not lead there. */
	bool behind = r->stable_seen.head.seq > r->executed && !moved;
	behind |= lag_is_overdue(&r->lag, &r->me, r->executed, r->stable_seen.head.seq);
	if (behind || r->stranded || r->moving)
		stability_catch_up(r, out);
	bool begun = r->pending.present && r->pending.certified;
	if (!r->active && !r->silent && !begun &&
	    r->changes.now[r->me.config.self].view != r->me.view)
		r->change_due = true;
	if (!r->active && replica_leads(r) && !r->silent && r->changes.offered.view != r->me.view &&
	    quorum_count(changes_held(&r->changes)) >= r->me.quorum)
		r->new_view_due = true;
	if (r->pending.present && enter_may_follow(r)) {
		r->walk_due = true;
		enter_fetch(r, out);
	}
}

/* ---- answering -------------------------------------------------------------------- */

/* Somebody is ahead: then it is time to say where we stand. */
static void
news(struct zyzzyva *r, const struct status_body *b, uint64_t view)
{
	if (view > r->me.view || (view == r->me.view && b->active != 0 && !r->active) ||
	    (view == r->me.view && r->active && b->top > r->top) || b->stable > r->stable)
		r->stirred = true;
}

static void
answer_views(struct zyzzyva *r, uint16_t from, const struct wide_status *said, uint64_t view)
{
	const struct status_body *b = &said->body;
	struct peer *p = &r->peers[from];
	bool behind = view < r->me.view || (view == r->me.view && b->active == 0);
	/* Nobody makes view 0: all begin in it. */
	p->answer_certificate = behind && r->active && r->held.head.signers != 0;
	p->answer_changes = 0;
	p->answer_view = false;
	if (!behind || r->active)
		return;
	p->answer_changes = changes_held(&r->changes);
	/* The primary must supply whatever its NEW-VIEW names. */
	if (replica_primary(r, r->me.view) != r->me.config.self)
		p->answer_changes &= question_relays(&r->me, from + r->tick);
	if (view == r->me.view)
		p->answer_changes &= ~set_join(b->changes, said->changes_upper);
	/* The peer's primary may have shown only this replica that it has left. */
	if (b->active != 0 && r->changes.next[replica_primary(r, view)].view > r->me.view)
		p->answer_changes |= replica_bit(replica_primary(r, view));
	p->answer_view = r->changes.offered.view == r->me.view;
	if (endorsements_are_needed(&r->endorsements))
		endorsements_repeat(&r->endorsements, from);
}

/*
 * After a crash it executes anew what is not stable, by its disk. Before that it does not say how
 * far it is, for it may have voted for a checkpoint beyond.
 */
static bool
has_executed(const struct zyzzyva *r)
{
	return r->executed >= r->remembered || r->executed >= r->top;
}

/* If all relayed them, batches would arrive n times. The question's number picks who does. */
static bool
relays_in_turn(const struct zyzzyva *r, uint64_t question)
{
	uint64_t turn = (question * 0x9e3779b97f4a7c15ull >> 32) + r->me.config.self;
	return replica_leads(r) || turn % r->me.config.replicas_count < RELAYERS;
}

/*
 * A replica that has left alone follows only by stable checkpoints, and may be unable to show why
 * it left. An idle log has to be moved for it.
 */
static void
leaver_help(struct zyzzyva *r, const struct status_body *b, uint64_t view)
{
	bool idle = r->active && r->told_until <= r->stable &&
		    r->me.now_ns - r->progress_ns >= 4 * r->me.config.view_timeout_ns;
	if (idle && view > r->me.view && b->active == 0 && b->executed != r->executed &&
	    r->top > r->stable)
		rejoin_probe_quorum(r);
}

void
repair_on_message(struct zyzzyva *r, const struct message *m)
{
	struct wide_status said = {0};
	uint32_t head_size = status_head_size(&r->me.config);
	uint16_t from = m->header->sender;
	struct peer *p = &r->peers[from];
	uint64_t seq = m->header->seq;
	/* A liar can ask with another's life, and pass the answer on as an acknowledgement of it.
	 */
	if (!question_is_for(&r->me, seq))
		return;
	bool newest = seq >> QUESTION_ADDRESS_SHIFT == 0 &&
		      question_is_newest(&p->status_numbers, &r->me, seq);
	memcpy(&said, m->body, head_size);
	struct status_body b = said.body;
	leave_learn(r, m->body + head_size, m->body_size - head_size);
	rejoin_on_status(r, from, m->header->view, &b);
	leave_lives_apply(r);
	leaver_help(r, &b, m->header->view);
	rejoin_wish(r, from, &b, newest);
	news(r, &b, m->header->view);
	/* The answer under way may be to a replayed FILL-HOLE. */
	struct question q = {.number = newest ? seq : 0, .busy = p->answer_seq != 0 && !newest};
	if (!question_admit(&p->share, &r->me, q))
		return;
	p->status = b;
	p->status_view = m->header->view;
	answer_views(r, from, &said, m->header->view);
	/* One that recovers, too, knows too little: see bft/lives.h. */
	p->answer_status = b.asks != ASKS_NOTHING && !r->silent && has_executed(r) &&
			   lives_may_answer(&r->lives, from, b.life);
	if (b.life < r->lives.of[from].told && RULE(ZYZZYVA_LIFE_UNTOLD))
		r->lives.due |= replica_bit(from);
	p->answer_stable = b.stable < r->executed &&
			   !(reorder_is_assumed(&r->me) && (b.active & QUESTION_ADVANCING) != 0);
	if (m->header->view == r->me.view && r->active && b.active == 1 && b.top < r->top &&
	    relays_in_turn(r, seq)) {
		p->answer_seq = (b.top > r->stable ? b.top : r->stable) + 1;
		p->answer_end = min_u64(p->answer_seq + ANSWER_SLOTS_MAX, r->top + 1);
	}
	r->answers |= replica_bit(from);
}

/* A certificate, which proves itself. */
static void
proof_send(const struct zyzzyva *r, uint8_t type, replica_set to, const void *head,
    uint32_t head_size, const void *signatures, uint32_t size, struct outbox *out)
{
	struct draft draft = {.type = type,
	    .proof = PROVEN_BY(PROOF_NONE),
	    .body_size = head_size + size,
	    .view = r->me.view};
	uint8_t *body = member_send(&r->me, to, &draft, out);
	memcpy(body, head, head_size);
	memcpy(body + head_size, signatures, size);
}

void
repair_send_certificate(const struct zyzzyva *r, replica_set to, struct outbox *out)
{
	const struct commit_head *head = &r->held.head;
	check(head->signers != 0);
	proof_send(r, ZYZZYVA_CERTIFICATE, to, head, sizeof(*head), r->held.signatures64,
	    certificate_signatures_size(head->signers), out);
}

/* What concerns views. True: something that may be large was sent. */
static bool
views_answer(struct zyzzyva *r, struct peer *p, replica_set to, struct outbox *out)
{
	if (p->answer_certificate) {
		p->answer_certificate = false;
		if (r->active && r->held.head.signers != 0)
			repair_send_certificate(r, to, out);
		return true;
	}
	if (p->answer_changes != 0) {
		changes_relay(&r->changes, &p->answer_changes, to, out);
		return true;
	}
	/* After the VIEW-CHANGEs, without which nobody believes in it. */
	if (p->answer_view) {
		p->answer_view = false;
		if (r->changes.offered.view == r->me.view && !r->active)
			outbox_relay(out, outbox_send(out, to), r->changes.offered.message);
		return true;
	}
	return false;
}

static bool
stable_answer(struct zyzzyva *r, struct peer *p, replica_set to, struct outbox *out)
{
	const struct stable_head *head = &r->stable_proof.head;
	if (!p->answer_stable)
		return false;
	p->answer_stable = false;
	stability_answer(r, p->status.stable, to, out);
	if (head->seq <= p->status.stable)
		return false;
	proof_send(r, ZYZZYVA_STABLE, to, head, sizeof(*head), r->stable_proof.signatures,
	    certificate_stable_size(head->signers), out);
	struct send *s = &out->sends[out->sends_count - 1];
	s->header->seq = head->seq;
	memcpy(s->header->digest, head->digest32, 32);
	return true;
}

/* What an inactive peer of the same view lacks to begin it: our word. */
static void
confirm_answer(struct zyzzyva *r, const struct peer *p, replica_set to, struct outbox *out)
{
	const struct confirm *c = &r->confirm;
	if (p->status_view != r->me.view || p->status.active != 0 || r->active || r->silent ||
	    c->view != r->me.view || !ledger_holds(r, c->seq))
		return;
	statement_say(r, ledger_slot(r, c->seq), c->history32, to, out);
}

/* One step's share of what others are owed. */
void
repair_answer(struct zyzzyva *r, struct outbox *out)
{
	uint32_t peer = fetch_next_served(&r->fetcher, r->answers);
	struct peer *p = &r->peers[peer];
	replica_set to = replica_bit(peer);
	if (views_answer(r, p, to, out) || stable_answer(r, p, to, out))
		return;
	if (p->answer_status) {
		/* Alone, for it may be large. */
		p->answer_status = false;
		repair_send(r, to, &p->status, out);
		return;
	}
	if (p->answer_seq == 0)
		confirm_answer(r, p, to, out);
	while (p->answer_seq != 0 && p->answer_seq < p->answer_end) {
		const struct slot *s = ledger_find(r, p->answer_seq++);
		if (!r->active || !slot_is_ordered(r, s) || s->seq > r->top ||
		    ledger_bank(s, s->order.digest) == NULL)
			continue;
		orders_relay(r, s, to, out);
		r->figures.resent++;
		break;
	}
	if (p->answer_seq != 0 && p->answer_seq < p->answer_end)
		return;
	p->answer_seq = 0;
	r->answers &= ~to;
}

/* ---- bodies by digest -------------------------------------------------------------- */

void
repair_on_fetch(struct zyzzyva *r, const struct message *m, struct outbox *out)
{
	static const uint8_t any32[32];
	struct message_header h = *m->header;
	const struct slot *s = ledger_find(r, h.seq);
	if (s != NULL && h.seq <= r->top && digest_equal(h.digest, any32))
		memcpy(h.digest, s->history32, sizeof(h.digest));
	const struct bank *bank = s != NULL ? ledger_bank(s, h.digest) : NULL;
	if (bank == NULL)
		return;
	struct draft answer = {
	    .type = ZYZZYVA_BODY, .body_size = bank->size, .body = ledger_bytes(r, s, bank)};
	r->figures.resent += question_serve(&r->fetcher, &h, answer, out);
}
