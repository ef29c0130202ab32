/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Repair (TOCS'02, section 5.2): now and then, and more often while something
 * is missing, a replica says where it stands; others answer with what it lacks,
 * at a bounded rate. Batches are fetched by their digest. See replica.h. One
 * core.
 */
#include "protocols/pbft/replica.h"

#include "protocols/common/outlines.h"
#include "protocols/common/reorder.h"

enum {
	ANSWER_SLOTS_MAX = 32, /* in one answer */
	ANSWER_SENDS = 6,      /* in one step */
	FETCHES_PER_TICK = 8,  /* asked for, in each part of the log */
};

/* A batch that was asked for proves itself: its digest is known. */
enum verdict
status_screen_batch(const struct pbft *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	const struct slot *s = &r->slots[h->seq % r->slots_count];
	if (h->proof != PROOF_NONE || m->body_size == 0 || h->seq == 0 || s->seq != h->seq ||
	    m->body_size > r->me.config.batch_size_max || s->want.tries == 0)
		return VERDICT_DROP;
	if (requests_screen_batch(&r->requests, m->body, m->body_size, NULL) == VERDICT_DROP)
		return VERDICT_DROP;
	claims_add_digest(claims, m->body, m->body_size, h->digest);
	return outlines_screen_vouched(&r->me, m, 0, claims);
}

/* ---- asking ----------------------------------------------------------------- */

const uint8_t *
status_missing(const struct slot *s)
{
	if (s->committed)
		return log_has_body(s, s->final32) ? NULL : s->final32;
	if (s->wanted && !log_has_body(s, s->wanted32))
		return s->wanted32;
	if (s->accepted)
		return log_has_body(s, s->digest32) ? NULL : s->digest32;
	return NULL;
}

static replica_set
holders_of(struct pbft *r, const struct slot *s, const uint8_t *digest32)
{
	replica_set mask = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		if (digest_equal(log_vote(r, s, PHASE_PREPARE, i)->digest32, digest32))
			mask |= replica_bit(i);
	}
	return mask;
}

void
status_fetch(struct pbft *r, struct slot *s, struct outbox *out)
{
	const uint8_t *digest32 = status_missing(s);
	if (digest32 == NULL)
		return;
	replica_set likely = s->prepares | s->commits;
	bool split = !r->active || r->asked_max > r->me.view; /* see decision_tell() */
	if (split && !s->accepted)
		likely |= holders_of(r, s, digest32);
	/* A primary that has proposed another batch to this replica is no help, and costs a tick.
	 */
	if (s->accepted && !digest_equal(s->digest32, digest32))
		likely = holders_of(r, s, digest32) & ~replica_bit(replica_primary(r, s->view));
	question_fetch(&r->fetcher, fetch_ask(&r->fetcher, &s->want, likely, s->seq),
	    (struct word){PBFT_FETCH, 0, s->seq, digest32}, out);
	r->figures.fetches++;
}

/* Bit i of the masks is executed + 1 + i. */
static void
status_fill(struct pbft *r, struct status_body *b)
{
	for (uint64_t i = 0; i < 64; i++) {
		struct slot *s = log_find(r, b->executed + 1 + i);
		if (s == NULL)
			continue;
		const uint8_t *digest32 = s->committed ? s->final32 : s->digest32;
		if ((s->committed || s->accepted) && log_has_body(s, digest32))
			b->bodies |= 1ull << i;
		if (s->committed || (s->prepared && s->view == r->me.view))
			b->ready |= 1ull << i;
	}
}

uint32_t
status_size_max(const struct protocol_config *config)
{
	uint64_t n = config->replicas_count;
	return (uint32_t)(sizeof(struct message_header) + status_head_size(config) +
			  n * sizeof(struct life_entry)) +
	       proof_size(config->protocol_proof, config->replicas_count);
}

static void
status_send(struct pbft *r, replica_set to, uint64_t echo, struct outbox *out)
{
	replica_set held = changes_held(&r->changes);
	replica_set wanted = r->changes.offered.view != 0 ? r->changes.wanted : 0;
	struct status_body b = {
	    .stable = r->checkpoints.stable,
	    .executed = replica_done(r),
	    .prepared = r->prepared_max,
	    .active = r->active && r->changes.offered.view <= r->me.view,
	    .changes = set_lower(held),
	    .wanted = set_lower(wanted),
	    .nonce = lives_question(&r->lives, r->silent),
	    .echo = echo,
	    .recovery = r->silent ? r->recovery : 0,
	    .entered = max_u64(r->entered.view, endorsements_view(&r->endorsements)),
	    .life = lives_announced(&r->lives),
	    .adopting = lives_is_adopting(&r->lives),
	};
	status_fill(r, &b);
	b.active |= b.active != 0 && r->advancing ? QUESTION_ADVANCING : 0;
	r->advancing = false;
	uint64_t address = echo != 0 ? question_address(to) : 0;
	struct draft draft = {
	    .type = PBFT_STATUS,
	    .body_size = status_head_size(&r->me.config),
	    .view = max_u64(r->changes.offered.view, r->me.view),
	    .seq = address | question_number(&r->me, &r->status_number),
	    .body = &(struct wide_status){b, set_upper(held), set_upper(wanted)},
	};
	lives_send_status(&r->lives, to, draft, echo != 0, out);
	r->figures.statuses++;
}

void
status_ask(struct pbft *r, struct outbox *out)
{
	r->status_due = false;
	lives_introduce(&r->lives, r->silent, out);
	status_send(r, member_others(&r->me), 0, out);
}

/*
 * When to look around next: often at first; while a long timeout runs and nothing
 * moves, more and more rarely, down to two per configured timeout.
 * Else a view change that takes 64 timeouts would be a storm of repair. Nor sooner
 * than what is on its way could have come: where messages take long, asking for it
 * each tick would have everything sent many times, and all of it behind one another.
 * But messages that are lost make a phase long, too, and waiting longer then makes it
 * longer still: so the doubled timeout does not count for that.
 */
static uint64_t
tick_next_ns(struct pbft *r)
{
	uint64_t mark = r->me.view + r->executed + r->committed + r->prepared_max +
			quorum_count(changes_held(&r->changes)) + r->active;
	r->tick_quiet = mark == r->tick_mark ? r->tick_quiet + 1 : 0;
	r->tick_mark = mark;
	/* Without a quorum no timeout runs that could be doubled: but nothing comes of haste. */
	bool alone = !r->active && r->full_ns == 0;
	/* Nor where too few answer a replica that has lost its memory, or cannot reach it. */
	alone |= r->silent && r->recovery == 0;
	uint32_t most =
	    alone ? PBFT_TICKS_DOUBLINGS : min_u32(r->backoff.doublings, PBFT_TICKS_DOUBLINGS);
	uint64_t wait_ns = timer_resend_ns(r->tick_ns, r->tick_quiet, PBFT_TICKS_EACH, most);
	uint64_t round_ns = min_u64(
	    PBFT_TICK_HOPS * r->figures.commit_ns, r->me.config.view_timeout_ns / PBFT_TICKS_LEAST);
	return r->me.now_ns + max_u64(wait_ns, round_ns);
}

/* Is the batch needed: to be executed, or, where the state is beyond it already, for our vote? */
static bool
batch_is_needed(const struct pbft *r, const struct slot *s, uint64_t done)
{
	if (s->seq > done)
		return true;
	return r->active && s->accepted && !s->prepare_sent && replica_votes(r) &&
	       log_votable(r, s->seq) && RULE(PBFT_BELOW_FETCHED);
}

/* Asks for batches that are needed and not here: after `from`, up to `to`, at most `count`. */
static void
batches_fetch(struct pbft *r, uint64_t from, uint64_t to, uint32_t count, struct outbox *out)
{
	uint64_t done = replica_done(r);
	for (uint64_t seq = from + 1; seq <= to && count > 0; seq++) {
		struct slot *s = log_find(r, seq);
		if (s == NULL || status_missing(s) == NULL || !batch_is_needed(r, s, done) ||
		    !fetch_is_due(&r->fetcher, &s->want))
			continue;
		status_fetch(r, s, out);
		count--;
	}
}

/* Is all that this replica lacks still taken to be on its way? */
static bool
repair_can_wait(struct pbft *r)
{
	if (r->silent || !r->active || r->checkpoints.moving ||
	    r->heard > r->executed + r->window_log / 2)
		reorder_on_loss(&r->me);
	const struct slot *next = log_find(r, r->executed + 1);
	reorder_sample(&r->me,
	    next != NULL && !replica_leads(r) && (!next->accepted || status_missing(next) != NULL));
	return reorder_tick(&r->me, r->executed, view_change_waits(r) || r->heard > r->executed);
}

/* True: it has used the step's large message. Every second tick leaves that to order_repeat(). */
static bool
oldest_relay(struct pbft *r, struct outbox *out)
{
	const struct pool *pool = &r->requests.pool;
	uint32_t large_count = out->large_count;
	if (requests_spread(&r->requests, out))
		return true;
	bool large = pool->first != 0 && pool->cells[pool->first - 1].size > ENVELOPE_SIZE_MIN;
	requests_remind(&r->requests, large && r->tick % 2 == 0 ? 0 : replica_orderer(r), out);
	return out->large_count != large_count;
}

/*
 * A primary that lags may choose a batch beyond its log, which it therefore has not fetched. If the
 * only holder then fails, the view is lost, but looks viable to the others.
 */
static bool
chosen_batch_is_lost(struct pbft *r)
{
	const struct slot *s = log_find(r, r->committed + 1);
	return s != NULL && s->accepted && status_missing(s) != NULL &&
	       fetch_is_exhausted(&s->want) &&
	       r->me.now_ns - s->accepted_ns > r->me.config.view_timeout_ns
						   << HEARTBEAT_BACKOFF_FREE;
}

/* Once a tick: is something wrong, and what can be done about it? */
void
status_tick(struct pbft *r, struct outbox *out)
{
	watch_tick(&r->watch, r->tick_at_ns, out);
	view_change_if_slow(r, out);
	read_queue_tick(&r->reads, &r->watch, out);
	r->tick_at_ns = tick_next_ns(r);
	r->tick++;
	requests_look_again(&r->requests);
	bool spread = oldest_relay(r, out);
	bool moved = r->executed != r->tick_executed || r->committed != r->tick_committed;
	bool patient = repair_can_wait(r);
	bool needed = r->silent || !r->active || r->checkpoints.moving ||
		      r->changes.offered.view != 0 || lives_is_adopting(&r->lives) ||
		      r->checkpoints.stable_seen.seq > r->checkpoints.stable ||
		      (!moved && (view_change_waits(r) || r->heard > r->executed));
	r->tick_executed = r->executed;
	r->tick_committed = r->committed;
	signing_tick(&r->signing, &r->requests, moved, out);
	heartbeat_tick(&r->heartbeat,
	    &(struct heartbeat_status){
		r->backoff.doublings, r->silent, moved, r->checkpoints.moving},
	    out);
	/* A liar's own pauses must not extend a timeout that is long already. */
	if (r->delivered == r->executed && r->backoff.doublings > HEARTBEAT_BACKOFF_FREE)
		r->siblings.blamed_ns = r->me.now_ns;
	bool refuses = r->active && r->refused > r->committed;
	refuses &= r->me.now_ns >= r->signing.remembered_ns; /* else a client may be the cause */
	churn_tick(&r->churn, &r->me, &r->backoff, r->me.view,
	    !refuses && (r->active || !r->undecidable) &&
		heartbeat_may_be_viable(
		    &r->heartbeat, r->backoff.doublings, changes_asked(&r->changes)));
	if (r->active && replica_leads(r) && !r->silent && heartbeat_disk_is_slow(&r->heartbeat))
		view_change_begin(r, r->me.view + 1,
		    "leaves view %lu for %lu, executed %lu: its own disk is slow", out);
	if (r->active && replica_leads(r) && !r->silent && chosen_batch_is_lost(r))
		view_change_begin(r, r->me.view + 1,
		    "leaves view %lu for %lu, executed %lu: nobody supplies a batch", out);
	if (needed || r->tick % PBFT_TICKS_IDLE == 0) {
		r->advancing = !r->status_due &&
			       (patient || (moved && !needed &&
					       r->heard <= r->executed + r->me.config.window));
		r->status_due = true;
	}
	new_view_follow(r, out);
	/* During a recovery more than f + 1 requests can gather, and each join takes the lowest. */
	if (!r->active)
		view_change_join(r, out);
	if (r->silent)
		recover_check(r, out);
	if (checkpoints_need_state(&r->checkpoints, !moved && !patient))
		checkpoints_catch_up(&r->checkpoints, out);
	if (r->new_view_late)
		r->new_view_due = true;
	/* While it waits for endorsements, answers and lives come that change the verdict. */
	r->offered_due = r->changes.offered.view != 0 && r->changes.wanted == 0;
	if (!r->active && !r->silent && !view_change_own_is_held(r))
		r->change_due = true;
	if (patient)
		return;
	if (!moved)
		order_adopt(r);
	/* A step has room for one large message. */
	if (!spread)
		order_repeat(r, out);
	uint64_t done = replica_done(r);
	batches_fetch(r, done, r->highest, FETCHES_PER_TICK, out);
	/* Others may need our vote where a state that was fetched has led beyond what is stable. */
	if (!moved)
		batches_fetch(r, r->checkpoints.stable, done, FETCHES_PER_TICK, out);
}

/* ---- answering --------------------------------------------------------------- */

/* The sender of a former life's STATUS may be alive, and not know of the higher number. */
static void
former_refuse(struct pbft *r, uint16_t from)
{
	struct peer *p = &r->peers[from];
	if (r->me.now_ns - p->former_ns < r->tick_ns / 4 || !RULE(PBFT_LIFE_UNTOLD))
		return;
	p->former_ns = r->me.now_ns;
	r->lives.due |= replica_bit(from);
}

void
status_on_message(struct pbft *r, const struct message *m)
{
	struct wide_status said = {0};
	uint32_t head_size = status_head_size(&r->me.config);
	uint16_t from = m->header->sender;
	struct peer *p = &r->peers[from];
	memcpy(&said, m->body, head_size);
	struct status_body b = said.body;
	view_change_learn(r, m->body + head_size, m->body_size - head_size);
	/* A liar can ask with another's nonce, and pass the answer on as an acknowledgement. */
	if (question_is_for(&r->me, m->header->seq))
		recover_on_status(r, from, &b);
	if (b.life < r->lives.of[from].told) {
		former_refuse(r, from);
		return;
	}
	uint64_t number = m->header->seq & ((1ull << QUESTION_ADDRESS_SHIFT) - 1);
	if ((b.nonce != 0 && !lives_may_answer(&r->lives, from, b.life)) ||
	    !question_admit(
		&p->share, &r->me, (struct question){b.life, number, p->answer_seq != 0}))
		return;
	p->status = b;
	p->status_view = m->header->view;
	p->entered = max_u64(p->entered, b.entered);
	if (r->me.config.durable)
		view_change_start_timer(r);
	bool behind =
	    m->header->view < r->me.view || (m->header->view == r->me.view && b.active == 0);
	const struct change *present = new_view_present(r);
	p->answer_entered = m->header->view != r->me.view || b.active == 0;
	p->answer_view = behind && present != NULL;
	if (behind && (endorsements_are_needed(&r->endorsements) || b.nonce != 0))
		endorsements_repeat(&r->endorsements, from);
	replica_set held = set_join(b.changes, said.changes_upper);
	replica_set wanted = set_join(b.wanted, said.wanted_upper);
	p->answer_changes = 0;
	if (behind && present != NULL) {
		p->answer_changes = change_members(&r->changes, present);
		if (m->header->view == r->me.view)
			p->answer_changes &= wanted != 0 ? wanted : ~held;
	} else if (behind && !r->active) {
		p->answer_changes =
		    changes_held(&r->changes) & question_relays(&r->me, from + r->tick);
		if (m->header->view == r->me.view)
			p->answer_changes &= ~held;
	}
	p->answer_status = b.nonce != 0;
	p->answer_stable = b.stable < checkpoints_voted(&r->checkpoints);
	uint64_t base = log_base(r);
	p->answer_seq = (b.executed > base && b.executed < UINT64_MAX / 2 ? b.executed : base) + 1;
	p->answer_end = min_u64(p->answer_seq + ANSWER_SLOTS_MAX, r->highest + 1);
	if (!behind && (b.active & QUESTION_ADVANCING) != 0)
		p->answer_end = p->answer_seq;
	r->answers |= replica_bit(from);
	/* It recovers: let the log move on although nobody asks for anything. */
	if (b.recovery > r->checkpoints.stable &&
	    b.recovery <= r->checkpoints.stable + r->window_log + 2 * r->interval &&
	    b.recovery > r->awaited)
		view_change_await(r, b.recovery);
}

static void
vote_resend(struct pbft *r, struct slot *s, enum phase phase, replica_set to, struct outbox *out)
{
	const struct vote *v = log_vote(r, s, phase, r->me.config.self);
	if (!v->present)
		return;
	struct word word = {
	    .type = phase == PHASE_PREPARE ? PBFT_PREPARE : PBFT_COMMIT,
	    .view = v->view,
	    .seq = s->seq,
	    .digest32 = v->digest32,
	};
	member_say(&r->me, to, &word, out);
	r->figures.resent++;
}

/* One slot of an answer. True: something that may be large was sent. */
static bool
slot_answer(struct pbft *r, struct slot *s, const struct peer *p, struct outbox *out)
{
	replica_set to = replica_bit((uint32_t)(p - r->peers));
	uint64_t place = s->seq - 1 - p->status.executed;
	bool has_body = place < 64 && (p->status.bodies >> place & 1) != 0;
	bool ready = place < 64 && (p->status.ready >> place & 1) != 0;
	if (s->committed) {
		struct word word = {
		    .type = PBFT_DECIDED,
		    .view = r->me.view,
		    .seq = s->seq,
		    .digest32 = s->final32,
		};
		member_say(&r->me, to, &word, out);
		r->figures.resent++;
	}
	/* f may be down: then f others need not know that it is decided, and lack these votes. */
	if (!s->committed || (s->view == r->me.view && p->status_view == r->me.view)) {
		if (!s->prepare_sent && (s->accepts & replica_bit(r->me.config.self)) != 0)
			member_say(&r->me, to,
			    &(struct word){PBFT_ACCEPTED, s->view, s->seq, s->digest32}, out);
		else if (!ready || p->status_view != r->me.view)
			vote_resend(r, s, PHASE_PREPARE, to, out);
		vote_resend(r, s, PHASE_COMMIT, to, out);
	}
	if (has_body || !r->active || !replica_leads(r) || !s->accepted || s->view != r->me.view ||
	    p->status_view != r->me.view || !log_has_body(s, s->digest32) || !replica_votes(r))
		return false;
	order_send_pre_prepare(r, s, to, out);
	r->figures.resent++;
	return true;
}

/* What concerns views. True: something was sent. */
static bool
views_answer(struct pbft *r, struct peer *p, replica_set to, struct outbox *out)
{
	if (p->answer_entered) {
		p->answer_entered = false;
		new_view_tell(r, to, out);
		return true;
	}
	if (p->answer_changes != 0) {
		changes_relay(&r->changes, &p->answer_changes, to, out);
		return true;
	}
	/* After the VIEW-CHANGEs, without which nobody believes in it. */
	if (p->answer_view) {
		p->answer_view = false;
		const struct change *present = new_view_present(r);
		if (present != NULL)
			outbox_relay(out, outbox_send(out, to), present->message);
		return true;
	}
	return false;
}

/*
 * A recovery relies on answers that reach every checkpoint that their senders have voted for. One
 * that recovers, too, knows too little (lives.h), and a failed undo leads back for a while.
 */
static bool
position_is_telling(const struct pbft *r)
{
	return !r->silent && replica_done(r) >= checkpoints_voted(&r->checkpoints);
}

/* One step's share of what others are owed. */
void
status_answer(struct pbft *r, struct outbox *out)
{
	uint32_t peer = fetch_next_served(&r->fetcher, r->answers);
	struct peer *p = &r->peers[peer];
	replica_set to = replica_bit(peer);
	uint32_t sent = 0;
	if (views_answer(r, p, to, out))
		return;
	bool asked = p->answer_status;
	p->answer_status = false;
	if (asked && position_is_telling(r)) {
		/* Alone, for it may be large. */
		status_send(r, to, p->status.nonce, out);
		return;
	}
	if (p->answer_stable)
		checkpoints_answer(&r->checkpoints, to, out);
	p->answer_stable = false;
	while (p->answer_seq < p->answer_end && sent < ANSWER_SENDS) {
		struct slot *s = log_find(r, p->answer_seq++);
		if (s == NULL)
			continue;
		sent += 3;
		if (slot_answer(r, s, p, out))
			break;
	}
	if (p->answer_seq < p->answer_end)
		return;
	p->answer_seq = 0;
	r->answers &= ~to;
}

/* ---- batches by digest --------------------------------------------------------- */

void
status_on_fetch(struct pbft *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct slot *s = log_find(r, h->seq);
	struct draft answer = {.type = PBFT_BATCH};
	answer.body = s != NULL ? log_body(r, s, h->digest, &answer.body_size) : NULL;
	if (answer.body != NULL && answer.body_size != 0)
		r->figures.batches_served += question_serve(&r->fetcher, h, answer, out);
}

void
status_on_batch(struct pbft *r, const struct message *m, struct outbox *out)
{
	struct slot *s = log_find(r, m->header->seq);
	if (s == NULL)
		return;
	const uint8_t *missing = status_missing(s);
	if (missing == NULL || !digest_equal(missing, m->header->digest))
		return;
	if (!log_store_body(r, s, m->header->digest, m))
		return;
	s->want = (struct fetch_want){0};
	if (r->new_view_late)
		r->new_view_due = true;
	order_advance(r, s, out);
	execute_deliver(r, out);
}
