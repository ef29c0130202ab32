/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica with a journal (engine/disk/durable.h) writes there before others hear of
 * it, and how it goes on from that after a crash. Each record is a message:
 *
 *     STATUS       struct life_kept: its life, the checkpoint that is stable, others' lives
 *     VIEW-CHANGE  it has asked for `view`
 *     NEW-VIEW     whole: it has entered `view`, with what that chose
 *     ENDORSE      as it is sent: the NEW-VIEW that it has endorsed last
 *     BATCH        the batch of `digest`, before a vote for it; view: 1 + the bank that holds it
 *     PREPARE      (view, seq, digest) is pre-prepared here: a pinned entry of Q
 *     ACCEPTED     an entry of Q without a pin: see qset.h
 *     COMMIT       it is prepared here: an entry of P; body: the view that P tells
 *     DECIDED      it is committed, and executed next
 *     CHECKPOINT   its vote for a checkpoint
 *
 * So a committed batch is on the disks of q replicas, and a replica that comes back knows
 * all that it has said: it votes on in its view as if others' messages had been lost, which
 * repair (status.c) brings again. An operation waits for two writes, PREPARE's and COMMIT's,
 * which all replicas do at the same time.
 *
 * PREPARE cannot leave earlier. What is prepared somewhere must be in the Q of f + 1 correct
 * replicas, even if all of them lose their power in that moment: else no new view could choose it
 * nor anything else. So the primary says PREPARE, too, when its batch is on disk, and q of them
 * count. Its PRE-PREPARE need not wait then. In return, a primary does not know for sure what it
 * has proposed before a crash: so it never leads the view of its crash again, and the others leave
 * that with it (view_change.c).
 *
 * Nor can P go to the disk together with Q, so that an operation waits for one write. P would be
 * there before q replicas have Q on theirs. When all lose their power then, a replica may be left
 * with P, and cannot know whether its COMMIT had gone out. If that batch was committed, q have Q;
 * but a new view hears of q replicas, f of which may lie, so one that has it may be all that it
 * sees. It could neither choose the batch nor give it up. See replica.h. One core.
 */
#include "protocols/pbft/replica.h"

/* Body of STATUS in the journal; struct life_entry for each life that is known follows. */
struct life_kept {
	uint32_t silent; /* it may not vote yet: recover.c */
	uint32_t exact;	 /* 1: every change of `stable` has such a record; 0 in release 0.2.0 */
	uint64_t stable;
	uint8_t stable32[32];
};
static_assert(sizeof(struct life_kept) == 48, "no padding");

/* ---- writing ------------------------------------------------------------------ */

static void
life_keep(const struct pbft *r, bool lazily, struct outbox *out)
{
	uint8_t body[sizeof(struct life_kept) + BFT_REPLICAS_MAX * sizeof(struct life_entry)];
	if (!r->me.config.durable)
		return;
	struct life_kept head = {.silent = r->silent, .exact = 1, .stable = r->checkpoints.stable};
	struct word word = {.type = PBFT_STATUS, .view = r->me.view, .seq = r->lives.own};
	memcpy(head.stable32, r->checkpoints.stable32, 32);
	memcpy(body, &head, sizeof(head));
	uint32_t lives = lives_list(&r->lives, (void *)(body + sizeof(head)));
	struct kept kept = {
	    .body = body,
	    .size = (uint32_t)(sizeof(head) + lives * sizeof(struct life_entry)),
	    .lazily = lazily,
	};
	member_keep(&r->me, &word, &kept, out);
}

void
remember_life(const struct pbft *r, struct outbox *out)
{
	life_keep(r, false, out);
}

/* A VIEW-CHANGE reports votes up to 2K above the stable checkpoint, so a restart must reach it. */
void
remember_stable(struct pbft *r, struct outbox *out)
{
	if (!r->me.config.durable || !RULE(PBFT_WINDOW_UNKEPT))
		return;
	life_keep(r, true, out);
	r->kept++;
	if (r->tentative.seq == 0 || r->tentative.seq > r->checkpoints.stable)
		return;
	struct word word = {PBFT_DECIDED, VIEW_UNKNOWN, r->tentative.seq, r->tentative.digest32};
	member_keep(&r->me, &word, &(struct kept){.lazily = true}, out);
}

void
remember_view(const struct pbft *r, struct outbox *out)
{
	struct word word = {.type = PBFT_VIEW_CHANGE, .view = r->me.view};
	if (!r->me.config.durable)
		return;
	if (r->entered.view != 0)
		outbox_keep(out, r->entered.message, (const uint8_t *)(r->entered.message + 1));
	if (!r->active)
		member_keep(&r->me, &word, &(struct kept){0}, out);
}

static void
bank_keep(const struct pbft *r, const struct slot *s, const struct bank *b, struct outbox *out)
{
	struct word word = {PBFT_BATCH, 1 + (uint64_t)(b - s->banks), s->seq, b->digest32};
	struct kept kept = {0};
	kept.body = log_body(r, s, b->digest32, &kept.size);
	member_keep(&r->me, &word, &kept, out);
}

static uint32_t
bank_rank(const struct slot *s, const struct bank *b)
{
	if (s->committed && digest_equal(b->digest32, s->final32))
		return 3;
	if (s->has_p && digest_equal(b->digest32, s->p.digest32))
		return 2;
	return s->accepted && digest_equal(b->digest32, s->digest32);
}

/*
 * The one batch of a slot that outlasts a compaction, or NULL: two would outgrow the journal's
 * reserve. A new view needs a batch only from those that have prepared it (new_view.c).
 */
static const struct bank *
bank_restated(const struct slot *s)
{
	const struct bank *best = NULL;
	for (uint32_t i = 0; i < PBFT_BANKS; i++) {
		const struct bank *b = &s->banks[i];
		if (b->kept && (best == NULL || bank_rank(s, b) > bank_rank(s, best)))
			best = b;
	}
	return best;
}

/* The other batch may leave the journal at any time, so the next vote for it writes it again. */
static void
banks_settle(struct slot *s)
{
	const struct bank *restated = bank_restated(s);
	for (uint32_t i = 0; i < PBFT_BANKS && RULE(BFT_RIVALS_UNPLANNED); i++)
		s->banks[i].kept = &s->banks[i] == restated;
}

static void
body_keep(struct pbft *r, struct slot *s, const uint8_t *digest32, struct outbox *out)
{
	for (uint32_t i = 0; i < PBFT_BANKS; i++) {
		struct bank *b = &s->banks[i];
		if (!b->full || b->kept || !digest_equal(b->digest32, digest32))
			continue;
		bank_keep(r, s, b, out);
		b->kept = true;
		banks_settle(s);
		r->kept++;
	}
}

void
remember_vote(struct pbft *r, struct slot *s, const struct word *vote, struct outbox *out)
{
	struct kept kept = {0};
	if (__builtin_expect(!r->me.config.durable, 1))
		return;
	if (vote->type == PBFT_COMMIT)
		kept = (struct kept){(const uint8_t *)&s->p.view, sizeof(s->p.view), false};
	body_keep(r, s, vote->digest32, out);
	if (RULE(PBFT_VOTE_UNKEPT))
		member_keep(&r->me, vote, &kept, out);
	r->kept++;
	s->awaited = outbox_awaited(out);
	if (r->active && (r->records.proposals == 0 || r->records.view != r->me.view)) {
		r->records.proposals = s->awaited;
		r->records.view = r->me.view;
	}
}

/*
 * q replicas have it on disk, so it will be decided again: to know of it saves work. But who had no
 * part in that may have told clients of it, and must know then what they know (execute_may_read()).
 */
void
remember_decided(struct pbft *r, struct slot *s, struct outbox *out)
{
	const struct vote *own = log_vote(r, s, PHASE_COMMIT, r->me.config.self);
	struct word word = {
	    .type = PBFT_DECIDED,
	    .view = s->final_view,
	    .seq = s->seq,
	    .digest32 = s->final32,
	};
	if (__builtin_expect(!r->me.config.durable, 1))
		return;
	struct kept kept = {.lazily = own->present && digest_equal(own->digest32, s->final32)};
	uint64_t before = outbox_awaited(out);
	body_keep(r, s, s->final32, out);
	member_keep(&r->me, &word, &kept, out);
	r->kept++;
	if (outbox_awaited(out) != before)
		s->awaited = outbox_awaited(out);
}

/* A reply rests on the records of its slot and all before. With siblings it rests on theirs, too.
 */
void
remember_replies(struct pbft *r, uint64_t seq, uint32_t first, struct outbox *out)
{
	const struct slot *s = log_find(r, seq);
	bool known = s != NULL && s->awaited != 0 && r->active && s->view == r->me.view;
	r->records.replies = max_u64(r->records.replies, known ? s->awaited : outbox_awaited(out));
	if (r->me.config.instances_count == 1)
		outbox_rest_on(out, first, r->records.replies);
}

/* Even a message to oneself can be lost. */
uint64_t
remember_sync_ns(const struct pbft *r)
{
	if (r->sync.seq == 0)
		return TIME_NEVER;
	return r->sync.asked_ns == 0 ? 0 : r->sync.asked_ns + r->me.config.view_timeout_ns / 2;
}

void
remember_sync_ask(struct pbft *r, struct outbox *out)
{
	const struct slot *s = log_find(r, r->sync.seq);
	const struct vote *own = s != NULL ? log_vote(r, s, PHASE_COMMIT, r->me.config.self) : NULL;
	if (own == NULL || !own->present || remember_is_synced(s, out)) {
		remember_on_synced(r);
		return;
	}
	struct word word = {PBFT_COMMIT, own->view, s->seq, own->digest32};
	member_say(&r->me, replica_bit(r->me.config.self), &word, out);
	out->sends[out->sends_count - 1].flags |= SEND_SYNCED;
	r->sync.asked_ns = r->me.now_ns;
}

void
remember_on_synced(struct pbft *r)
{
	r->sync.seq = r->sync.asked_ns = 0;
	if (r->held_next == 0 || r->held_next > r->committed)
		r->held_next = r->committed + 1;
}

/* All that is known of a slot, once more. */
static void
slot_restate(const struct pbft *r, const struct slot *s, struct outbox *out)
{
	const struct vote *own = log_vote(r, s, PHASE_COMMIT, r->me.config.self);
	const struct bank *restated = bank_restated(s);
	for (const struct bank *b = s->banks; b < s->banks + PBFT_BANKS; b++) {
		if (RULE(BFT_RIVALS_UNPLANNED) ? b == restated : b->kept)
			bank_keep(r, s, b, out);
	}
	for (uint32_t i = 0; i < s->q.count; i++) {
		const struct seen *q = &s->q.entries[i];
		uint8_t type = s->q.pinned[i] ? PBFT_PREPARE : PBFT_ACCEPTED;
		struct word word = {type, q->view, s->seq, q->digest32};
		member_keep(&r->me, &word, &(struct kept){0}, out);
	}
	if (own->present) {
		struct word word = {PBFT_COMMIT, own->view, s->seq, own->digest32};
		struct kept kept = {(const uint8_t *)&s->p.view, sizeof(s->p.view), false};
		member_keep(&r->me, &word, &kept, out);
	}
	if (s->committed) {
		struct word word = {PBFT_DECIDED, s->final_view, s->seq, s->final32};
		member_keep(&r->me, &word, &(struct kept){0}, out);
	}
}

bool
remember_restate(const void *self, uint64_t part, struct outbox *out)
{
	const struct pbft *r = self;
	if (part == 0) {
		remember_life(r, out);
		remember_view(r, out);
		endorsements_keep(&r->endorsements, out);
		checkpoints_restate(&r->checkpoints, out);
		return true;
	}
	uint64_t seq = log_base(r) + part;
	const struct slot *s = &r->slots[seq % r->slots_count];
	if (s->seq == seq)
		slot_restate(r, s, out);
	return part < r->slots_count && RULE(PBFT_RESTATED_LESS);
}

/* On top of a later snapshot void records would count again, so they go before the first step. */
uint64_t
remember_restate_first(const void *self)
{
	const struct pbft *r = self;
	return r->replay.skipped && r->resumed ? UINT64_MAX : 1;
}

/* ---- reading ------------------------------------------------------------------ */

/* The journal does not say what is stable: it is lost, or release 0.2.0 began it. */
static void
snapshot_trust(struct pbft *r, struct outbox *out)
{
	struct checkpoint *snapshot = &r->replay.snapshot;
	if (snapshot->seq != 0)
		checkpoints_replay_stable(&r->checkpoints, snapshot->seq, snapshot->digest32, out);
	snapshot->seq = 0;
}

/* Release 0.2.0 could write a vote before the stable checkpoint that allowed it. */
static void
stable_infer(struct pbft *r, uint64_t voted, struct outbox *out)
{
	if (voted <= r->checkpoints.stable + r->window_log || !RULE(PBFT_WINDOW_UNKEPT))
		return;
	uint64_t seq = (voted - r->window_log + r->interval - 1) / r->interval * r->interval;
	const struct checkpoint *own = checkpoints_own(&r->checkpoints, seq);
	if (own != NULL)
		checkpoints_replay_stable(&r->checkpoints, seq, own->digest32, out);
}

void
remember_on_life(struct pbft *r, const struct message *m, struct outbox *out)
{
	struct life_kept head;
	if (m->body_size < sizeof(head))
		return;
	memcpy(&head, m->body, sizeof(head));
	if (!r->replay.begun)
		r->replay.base = head.stable;
	r->replay.begun = true;
	r->replay.exact = head.exact != 0;
	if (head.exact != 0 && RULE(PBFT_SNAPSHOT_STABLE))
		r->replay.snapshot.seq = 0;
	snapshot_trust(r, out);
	r->lives.own = m->header->seq;
	r->silent = head.silent != 0;
	/* All that it knows of counts. */
	lives_learn(&r->lives, m->body + sizeof(head), m->body_size - (uint32_t)sizeof(head));
	r->lives_kept = r->lives.changes;
	if (head.stable != 0)
		checkpoints_replay_stable(&r->checkpoints, head.stable, head.stable32, out);
}

static void
own_vote(struct pbft *r, struct slot *s, const struct message_header *h)
{
	order_own_vote(r, s, &(struct word){h->type, h->view, h->seq, h->digest});
}

static void
on_prepare(struct pbft *r, struct slot *s, const struct message_header *h)
{
	qset_pin(&s->q, h->view, h->digest);
	if (h->view != r->me.view || !r->active)
		return;
	s->accepted = true;
	s->vouched = true;
	s->prepare_sent = true;
	s->view = h->view;
	memcpy(s->digest32, h->digest, 32);
	own_vote(r, s, h);
	order_await(r, h->seq);
}

static void
on_commit(struct pbft *r, struct slot *s, const struct message *m)
{
	const struct message_header *h = m->header;
	if (m->body_size != sizeof(s->p.view))
		return;
	s->has_p = true;
	memcpy(&s->p.view, m->body, sizeof(s->p.view));
	memcpy(s->p.digest32, h->digest, 32);
	if (s->seq > r->prepared_max)
		r->prepared_max = s->seq;
	own_vote(r, s, h);
	if (s->accepted && s->view == h->view) {
		s->prepared = true;
		s->commit_sent = true;
	}
}

/*
 * A fetched state has missed the disk, so replay does not reach the checkpoint that opened the
 * window for this vote. The vote never left, and a VIEW-CHANGE could not report it. A decision that
 * follows may have counted it. Release 0.2.0 could leave such a gap below votes that it had sent.
 */
static bool
record_is_void(const struct pbft *r, const struct message_header *h)
{
	const struct checkpoints *c = &r->checkpoints;
	bool vote = h->type == PBFT_ACCEPTED || h->type == PBFT_PREPARE || h->type == PBFT_COMMIT;
	return r->replay.exact && c->stable_seen.seq > c->stable &&
	       h->seq > c->stable + r->window_log && (vote || r->replay.skipped);
}

void
remember_on_slot(struct pbft *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	snapshot_trust(r, out);
	if (h->type == PBFT_PREPARE || h->type == PBFT_COMMIT)
		stable_infer(r, h->seq, out);
	if (record_is_void(r, h)) {
		r->replay.skipped = true;
		return;
	}
	if (!log_holds(r, h->seq))
		return;
	struct slot *s = log_slot(r, h->seq);
	if (h->type == PBFT_BATCH) {
		log_restore_body(r, s, m);
	} else if (h->type == PBFT_ACCEPTED) {
		qset_add(&s->q, h->view, h->digest);
	} else if (h->type == PBFT_PREPARE) {
		on_prepare(r, s, h);
	} else if (h->type == PBFT_COMMIT) {
		on_commit(r, s, m);
	} else {
		order_commit(r, s, h->view, h->digest);
		execute_deliver(r, out);
	}
}

void
remember_on_view_change(struct pbft *r, uint64_t view)
{
	r->active = r->active && view <= r->me.view;
	r->me.view = max_u64(view, r->me.view);
}

/*
 * The snapshot is committed but need not be stable: f + 1 votes suffice to fetch a state, and a
 * sibling instance may have been ahead. Others may still need this replica's votes below it.
 */
void
remember_on_state(struct pbft *r, const struct moved *moved, struct outbox *out)
{
	r->resumed = true;
	r->replay.snapshot.seq = moved->seq;
	memcpy(r->replay.snapshot.digest32, moved->state_digest32, 32);
	r->fetched = moved->seq;
	r->committed = moved->seq;
	execute_on_state(r, moved, out);
}

bool
remember_has_gap(const void *self)
{
	const struct pbft *r = self;
	return r->replay.base > r->executed && !r->silent;
}

/*
 * A read must see every write that was answered before the crash, though its decision may have
 * missed the disk. This instance's are in slots that it had prepared or knows to be committed. A
 * sibling's may be later in the merged order, but not later than this instance's next slot.
 */
static uint64_t
answered_at_most(const struct pbft *r)
{
	uint64_t known = max_u64(r->prepared_max, r->committed);
	return r->me.config.instances_count > 1 ? known + 1 : known;
}

/*
 * The first event after the restart. Between two views the replica repeats its VIEW-CHANGE, which
 * may differ from the first one but reports the same votes. Only a primary moves on: it does not
 * know which NEW-VIEW and proposals it has sent.
 */
void
remember_resume(struct pbft *r, struct outbox *out)
{
	r->resumed = false;
	lives_resume(&r->lives, r->silent);
	snapshot_trust(r, out);
	r->progress_ns = r->me.now_ns;
	r->siblings.executed_ns = r->me.now_ns;
	r->requests.head_ns = r->me.now_ns;
	r->tick_at_ns = r->me.now_ns;
	r->reached = max_u64(r->reached, answered_at_most(r));
	for (uint64_t i = 0; i < r->slots_count; i++) {
		r->slots[i].accepted_ns = r->me.now_ns;
		banks_settle(&r->slots[i]);
	}
	order_requeue(r);
	if (r->silent)
		return;
	r->change_due = !r->active;
	if ((replica_leads(r) && RULE(PBFT_LEADS_ON)) || (!r->active && !RULE(PBFT_RESTARTS_CLIMB)))
		view_change_begin(r, r->me.view + 1,
		    "leaves view %lu for %lu, executed %lu: it led that when it ended", out);
	if (!RULE(PBFT_LEADS_ON)) {
		r->proposed = r->highest;
		r->accepted_max = r->highest;
	}
}

bool
remember_accepted(const void *self, struct delivery *d)
{
	const struct pbft *r = self;
	const struct slot *s = &r->slots[d->seq % r->slots_count];
	bool accepted = s->accepted && s->view == r->me.view;
	if (s->seq != d->seq || !(s->committed || accepted || s->has_p))
		return false;
	const uint8_t *digest32 = accepted ? s->digest32 : s->p.digest32;
	digest32 = s->committed ? s->final32 : digest32;
	if (!log_has_body(s, digest32))
		return false;
	d->batch = log_body(r, s, digest32, &d->batch_size);
	return true;
}
