/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The normal case (OSDI'99, section 4.2): the three phases by which requests
 * (bft/requests.h) become committed batches. See replica.h. One core.
 */
#include "protocols/pbft/replica.h"

#include "protocols/common/batcher.h"
#include "protocols/common/outlines.h"
#include "protocols/common/reorder.h"

enum { DARK_MISSES = 3, DARK_TIMEOUTS = 4 }; /* see miss_is_recent() */

/*
 * Does the proposal count as its primary's PREPARE? Only where it is sure of a pin in that
 * replica's Q. Not with a journal (remember.c). Not if a NEW-VIEW chose it: the primary may never
 * enter its own view. And after view 0 not the empty batch, which is proposed where none is free.
 */
static bool
proposal_is_vote(const struct pbft *r, const struct slot *s)
{
	return !r->me.config.durable &&
	       (s->view == 0 || (s->seq > r->reprepare_end && !digest_is_zero(s->digest32)));
}

/* ---- the primary's batches ------------------------------------------------- */

static bool
window_open(const struct pbft *r)
{
	return r->active && replica_leads(r) && replica_votes(r) && !r->checkpoints.moving &&
	       r->reprepare_next == 0 && log_votable(r, r->proposed + 1) &&
	       r->proposed + 1 - r->executed <= r->me.config.window &&
	       r->proposed < r->accepted_max + PBFT_UNLOOPED_MAX;
}

static bool
next_slot_is_taken(const struct pbft *r)
{
	uint64_t seq = r->proposed + 1;
	const struct slot *s = &r->slots[seq % r->slots_count];
	return seq <= r->heard && s->seq == seq && log_proposal_is_owed(r, s);
}

static bool
next_slot_lacks_pin(struct pbft *r)
{
	const struct slot *s = r->proposed < r->heard ? log_find(r, r->proposed + 1) : NULL;
	return s != NULL && s->q.pins_count == QSET_PINS_MAX;
}

/*
 * The bytes of requests that a slot may hold. Each slot has its own memory, so a long
 * interval keeps large batches to a few of them. The slots before a large request get empty
 * batches.
 */
static uint32_t
slot_room(const struct pbft *r, uint64_t seq)
{
	uint32_t stride = r->me.config.large_batch_stride;
	uint32_t room = requests_room(&r->me);
	return stride <= 1 || seq % stride == 0 ? room : room / stride;
}

/* A slot that siblings, or a recovering replica, wait for is filled even without requests. */
static bool
null_wanted(const struct pbft *r)
{
	return r->frontier > r->proposed;
}

/* One that recovers needs a checkpoint there: the log goes as far beyond it as to the next. */
static bool
null_awaited(const struct pbft *r)
{
	return r->awaited != 0 && r->proposed < r->awaited + r->interval;
}

uint64_t
order_deadline(const struct pbft *r)
{
	if (!window_open(r) || next_slot_is_taken(r))
		return TIME_NEVER;
	if (null_wanted(r))
		return 0;
	if (r->requests.pool.unordered == 0)
		return null_awaited(r) ? r->null_ns : TIME_NEVER;
	/* A partial batch waits for more clients no longer than agreement takes. */
	bool idle = r->proposed == r->executed;
	return batcher_deadline(
	    &r->requests, idle ? batcher_linger(&r->requests, r->figures.execute_ns) : TIME_NEVER);
}

/*
 * "the primary assigns a sequence number, n, to the request. It multicasts a
 * pre-prepare message with the request piggybacked to all the backups" (4.2).
 * Its own copy comes back with the digest.
 */
void
order_propose(struct pbft *r, struct outbox *out)
{
	uint32_t size = 0;
	uint32_t count = next_slot_lacks_pin(r) ? 0
						: requests_measure_within(&r->requests,
						      slot_room(r, r->proposed + 1), &size);
	struct draft draft = {
	    .type = PBFT_PRE_PREPARE,
	    .flags = SEND_BATCH,
	    .body_size = size,
	    .view = r->me.view,
	    .seq = r->proposed + 1,
	};
	uint8_t *body = member_send(&r->me, r->me.everybody, &draft, out);
	/* Segments wait for all records, and the next proposal must not overtake them. */
	if (out->sends[out->sends_count - 1].large != 0)
		r->records.proposals = 0;
	if (r->records.view == r->me.view)
		outbox_rest_on(out, out->sends_count - 1, r->records.proposals);
	r->proposed++;
	requests_write(&r->requests, body, count);
	if (count == 0)
		r->null_ns = r->me.now_ns + r->tick_ns / 16;
	if (!log_holds(r, r->proposed))
		return;
	struct slot *s = log_slot(r, r->proposed);
	s->accepted_ns = r->me.now_ns;
	log_store_proposal(r, s, body, size);
}

/*
 * Under overload all copies may be dropped, the own one too. Then repair has nothing to send.
 * After its view only this replica still needs the proposal: see late_proposal_remember().
 */
void
order_repeat(struct pbft *r, struct outbox *out)
{
	for (uint64_t seq = r->committed + 1; seq <= r->heard && log_holds(r, seq); seq++) {
		const struct slot *s = log_find(r, seq);
		if (s == NULL)
			continue;
		struct draft draft = {.type = PBFT_PRE_PREPARE,
		    .flags = SEND_BATCH,
		    .view = s->pending_view,
		    .seq = seq};
		bool late = s->pending_view < r->me.view;
		draft.body = log_proposal(r, s, &draft.body_size);
		if (draft.body == NULL ||
		    (!late && (s->accepted || r->me.now_ns - s->accepted_ns < r->tick_ns)))
			continue;
		member_send(
		    &r->me, late ? replica_bit(r->me.config.self) : r->me.everybody, &draft, out);
		r->figures.resent++;
		return;
	}
}

void
order_send_pre_prepare(struct pbft *r, const struct slot *s, replica_set to, struct outbox *out)
{
	struct draft draft = {
	    .type = PBFT_PRE_PREPARE, .flags = SEND_BATCH, .view = r->me.view, .seq = s->seq};
	draft.body = log_body(r, s, s->digest32, &draft.body_size);
	member_send(&r->me, to, &draft, out);
}

void
order_requeue(struct pbft *r)
{
	requests_requeue(&r->requests);
	order_mark(r);
}

void
order_mark(struct pbft *r)
{
	for (uint64_t seq = r->executed + 1; seq <= r->highest; seq++) {
		struct slot *s = log_find(r, seq);
		uint32_t size;
		const uint8_t *body;
		if (s == NULL || !(s->accepted || s->committed))
			continue;
		body = log_body(r, s, s->committed ? s->final32 : s->digest32, &size);
		if (body != NULL)
			requests_mark(&r->requests, body, size);
	}
}

/* ---- pre-prepare ----------------------------------------------------------- */

/* A busy backup is sent proposals again, and verifying those would keep it busy. */
static bool
is_duplicate(const struct pbft *r, const struct message_header *h)
{
	const struct slot *s = &r->slots[h->seq % r->slots_count];
	return s->seq == h->seq && s->accepted && s->view == h->view &&
	       digest_equal(s->digest32, h->digest) && log_has_body(s, h->digest);
}

enum verdict
order_screen_pre_prepare(const struct pbft *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	/* "from the primary of v only"; a replica that is ahead in views needs it no more. */
	if (!member_proof_fits(&r->me, h) || h->sender != replica_primary(r, h->view) ||
	    (h->view < r->me.view && !m->own) || m->body_size > r->me.config.batch_size_max)
		return VERDICT_DROP;
	if (!log_holds(r, h->seq) || (m->body_size == 0 && !digest_is_zero(h->digest)))
		return VERDICT_DROP;
	if (m->own)
		return requests_screen_batch(&r->requests, m->body, m->body_size, NULL);
	if (m->body_size > slot_room(r, h->seq) + BATCH_TIME_SIZE || is_duplicate(r, h))
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, r->me.config.self);
	enum verdict verdict = requests_screen_batch(&r->requests, m->body, m->body_size, claims);
	outlines_screen(&r->me, m, 0, claims);
	return verdict;
}

/*
 * One that signs two things where it may say one thing only is a liar. That it be told
 * of matters most where there are more than f: then nothing else is promised.
 */
static void
blame(struct pbft *r, uint32_t who, uint64_t seq, struct outbox *out)
{
	r->figures.conflicts++;
	if (set_has(r->culprits, who))
		return;
	r->culprits |= replica_bit(who);
	outbox_note(
	    out, "replica %lu contradicts itself at %lu, in view %lu", who, seq, r->me.view);
}

/* A batch at seq is waited for; the first such one starts the timer. */
void
order_await(struct pbft *r, uint64_t seq)
{
	if (r->highest <= replica_done(r))
		r->progress_ns = r->me.now_ns;
	if (seq > r->highest)
		r->highest = seq;
}

/* The votes that came before the pre-prepare. */
void
order_count_votes(struct pbft *r, struct slot *s)
{
	s->prepares = 0;
	s->commits = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct vote *p = log_vote(r, s, PHASE_PREPARE, i);
		const struct vote *c = log_vote(r, s, PHASE_COMMIT, i);
		if (p->present && p->view == s->view && digest_equal(p->digest32, s->digest32))
			s->prepares |= replica_bit(i);
		if (c->present && c->view == s->view && digest_equal(c->digest32, s->digest32))
			s->commits |= replica_bit(i);
	}
}

void
order_accept(struct pbft *r, struct slot *s, const uint8_t *digest32)
{
	s->accepted = true;
	s->vouched = true;
	s->view = r->me.view;
	s->accepted_ns = r->me.now_ns;
	memcpy(s->digest32, digest32, 32);
	order_count_votes(r, s);
}

/* Are its requests authentic to this replica? Of those that are not, the others hear. */
static bool
batch_holds(struct pbft *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	struct request_batch batch = {
	    .data = m->body,
	    .size = m->body_size,
	    .holds = event->holds + member_claims_count(m),
	    .backoff = r->backoff.doublings,
	};
	if (m->own || requests_hold(&r->requests, &batch, out))
		return true;

	r->refused = max_u64(r->refused, m->header->seq);
	return false;
}

/*
 * Up to the checkpoint that the view starts from all is decided, though it may not be here: the
 * state is on its way. A vote there, for whatever a lying primary proposes, would let a later view
 * that starts from a lower checkpoint decide it anew.
 */
static bool
slot_is_open(const struct pbft *r, uint64_t seq)
{
	return log_holds(r, seq) && (seq > r->start || !RULE(PBFT_BELOW_START));
}

/*
 * An own proposal of a view that is over. Backups count it as the primary's PREPARE, so it belongs
 * in Q. Else a prepared batch might be in the Q of only f correct replicas, and no new view could
 * choose it or drop it. If its pin was taken meanwhile, q have pre-prepared a later batch.
 */
static void
late_proposal_remember(struct pbft *r, const struct message_header *h)
{
	struct slot *s = log_find(r, h->seq);
	if (s == NULL)
		return;
	if (s->pending_view == h->view)
		log_forget_proposal(s);
	if (r->me.config.durable)
		return;
	if (qset_has_room(&s->q, h->digest, 0))
		qset_pin(&s->q, h->view, h->digest);
	else
		qset_add(&s->q, h->view, h->digest);
}

/* A primary proposes in order, so a missing predecessor is evidence of loss. */
static void
gap_detect(struct pbft *r, uint64_t seq)
{
	if (r->me.config.reorder_ns == 0 || seq - 1 <= r->executed)
		return;
	const struct slot *before = log_find(r, seq - 1);
	if (before == NULL || !before->accepted || status_missing(before) != NULL)
		reorder_on_loss(&r->me);
}

void
order_on_pre_prepare(struct pbft *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	const struct message_header *h = m->header;
	if (m->own && h->view < r->me.view)
		late_proposal_remember(r, h);
	if (h->view != r->me.view || !r->active || !slot_is_open(r, h->seq))
		return;
	if (!m->own)
		gap_detect(r, h->seq);
	struct slot *s = log_slot(r, h->seq);
	/* "it has not accepted a pre-prepare message for view v and sequence number n
	   containing a different digest" (4.2). The NEW-VIEW is one, also for slots that were
	   beyond the log when it came. */
	const uint8_t *before32 = s->accepted ? s->digest32 : new_view_choice(r, h->seq);
	if (before32 != NULL && !digest_equal(before32, h->digest)) {
		blame(r, h->sender, h->seq, out);
		return;
	}
	if (s->accepted && log_has_body(s, h->digest)) {
		return;
	}
	if (!requests_are_simple(&r->requests, m->body, m->body_size)) {
		r->figures.refused++;
		return;
	}
	if (!log_store_body(r, s, h->digest, m))
		return;
	if (!s->accepted) {
		s->accepted = true;
		s->view = r->me.view;
		s->accepted_ns = r->me.now_ns;
		memcpy(s->digest32, h->digest, 32);
		s->vouched = batch_holds(r, event, out);
		r->figures.refused += !s->vouched;
		order_count_votes(r, s);
	}
	order_await(r, h->seq);
	if (m->own && h->seq > r->accepted_max)
		r->accepted_max = h->seq;
	order_advance(r, s, out);
}

static replica_set votes_like(
    struct pbft *r, const struct slot *s, enum phase phase, const struct vote *like);

/*
 * f + 1 backups have prepared the same: one of them is correct, so the primary did
 * propose it, and its requests are authentic. Who has not heard that from the primary,
 * which may be slow to some only, takes their word; the batch comes by its digest. So does the
 * primary itself, whose own copy is dropped like any message under overload.
 */
static bool
slot_adopt(struct pbft *r, struct slot *s)
{
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct vote *v = log_vote(r, s, PHASE_PREPARE, i);
		if (!v->present || v->view != r->me.view ||
		    quorum_count(votes_like(r, s, PHASE_PREPARE, v)) <
			quorum_weak(r->me.config.faults))
			continue;
		order_accept(r, s, v->digest32);
		order_await(r, s->seq);
		return true;
	}
	return false;
}

/*
 * A primary can keep f replicas in the dark, whose replies clients need if its own are withheld.
 * At one repair per tick they would set the pace. So a replica that keeps missing proposals adopts
 * them at once for a while. Otherwise it waits, for votes often overtake a large proposal.
 */
static bool
miss_is_recent(const struct pbft *r)
{
	return r->me.now_ns - r->missed_ns < DARK_TIMEOUTS * r->me.config.view_timeout_ns;
}

static void
miss_note(struct pbft *r)
{
	if (r->me.now_ns != r->missed_ns)
		r->missed_count = miss_is_recent(r) ? r->missed_count + 1 : 1;
	r->missed_ns = r->me.now_ns;
}

static void
slot_adopt_early(struct pbft *r, struct slot *s, struct outbox *out)
{
	if (!miss_is_recent(r) || !r->active || replica_leads(r) || !slot_is_open(r, s->seq) ||
	    new_view_choice(r, s->seq) != NULL || !slot_adopt(r, s))
		return;
	r->figures.adopted++;
	/* f - 1 of the voters may side with the primary. */
	for (uint32_t i = 0; i < min_u32(r->me.config.faults, PBFT_FETCHES_AT_ONCE); i++)
		status_fetch(r, s, out);
}

void
order_adopt(struct pbft *r)
{
	uint64_t end = r->checkpoints.stable + r->window_log;
	if (!r->active)
		return;
	if (replica_leads(r)) {
		/* Proposals of a former life may have been decided without it. */
		r->proposed = max_u64(r->proposed, r->committed);
		end = min_u64(end, r->proposed);
		r->accepted_max = max_u64(r->accepted_max, r->committed);
	}
	end = min_u64(end, max_u64(r->heard, r->highest));
	for (uint64_t seq = r->committed + 1; seq <= end; seq++) {
		/* What the NEW-VIEW chose may have been beyond the log then. */
		const uint8_t *chosen32 = slot_is_open(r, seq) ? new_view_choice(r, seq) : NULL;
		struct slot *s = chosen32 != NULL ? log_slot(r, seq) : log_find(r, seq);
		if (s == NULL || s->accepted || !slot_is_open(r, seq))
			continue;
		if (chosen32 != NULL)
			order_accept(r, s, chosen32);
		else if (slot_adopt(r, s))
			miss_note(r);
		else
			continue;
		r->figures.adopted++;
		if (r->held_next == 0 || seq < r->held_next)
			r->held_next = seq;
	}
}

/* ---- prepare and commit ---------------------------------------------------- */

static bool
has_left_alone(const struct pbft *r)
{
	return !r->active && r->full_ns == 0;
}

/* Outside the view it takes no proposals. Fetched only when decided, they would delay its replies.
 */
static void
slot_prefetch(struct pbft *r, struct slot *s, const struct vote *prepare, struct outbox *out)
{
	if (s->wanted || s->accepted || s->committed || prepare->view >= r->me.view ||
	    quorum_count(votes_like(r, s, PHASE_PREPARE, prepare)) <
		quorum_weak(r->me.config.faults))
		return;
	s->wanted = true;
	fetch_hasten(&s->want);
	memcpy(s->wanted32, prepare->digest32, 32);
	status_fetch(r, s, out);
}

enum verdict
order_screen_vote(const struct pbft *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (m->own)
		return VERDICT_STEP;
	/* A former life's vote would pass for one that the journal has. */
	if (!member_proof_fits(&r->me, h) || !log_holds(r, h->seq) ||
	    h->sender == r->me.config.self)
		return VERDICT_DROP;
	/* See proposal_is_vote(). */
	if (h->type == PBFT_PREPARE &&
	    ((h->view < r->me.view && !has_left_alone(r)) ||
		(h->view == 0 && h->sender == replica_primary(r, 0) && !r->me.config.durable)))
		return VERDICT_DROP;
	const struct slot *s = &r->slots[h->seq % r->slots_count];
	/* What is prepared, or committed, needs no further votes: they are not even proven. */
	if (s->seq == h->seq &&
	    (s->committed || (h->type == PBFT_PREPARE && s->prepared && s->view == h->view)))
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, r->me.config.self);
	return VERDICT_STEP;
}

/* A replica's first vote for (view, seq, phase) sticks; one in a higher view replaces it. */
static bool
vote_record(struct pbft *r, struct vote *v, const struct message_header *h, struct outbox *out)
{
	if (v->present && v->view > h->view)
		return false;
	if (v->present && v->view == h->view) {
		if (!digest_equal(v->digest32, h->digest))
			blame(r, h->sender, h->seq, out);
		return false;
	}
	v->present = true;
	v->view = h->view;
	memcpy(v->digest32, h->digest, 32);
	return true;
}

/* The same (view, digest) from so many. */
static replica_set
votes_like(struct pbft *r, const struct slot *s, enum phase phase, const struct vote *like)
{
	replica_set mask = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct vote *v = log_vote(r, s, phase, i);
		if (v->present && v->view == like->view &&
		    digest_equal(v->digest32, like->digest32))
			mask |= replica_bit(i);
	}
	return mask;
}

void
order_count_committed(struct pbft *r)
{
	while (true) {
		const struct slot *next = log_find(r, r->committed + 1);
		if (next == NULL || !next->committed)
			break;
		r->committed++;
		r->progress_ns = r->me.now_ns;
	}
}

void
order_commit(struct pbft *r, struct slot *s, uint64_t view, const uint8_t *digest32)
{
	check(!s->committed || digest_equal(s->final32, digest32));
	if (s->committed)
		return;
	s->committed = true;
	s->final_view = view;
	memcpy(s->final32, digest32, 32);
	order_await(r, s->seq);
	if (s->prepared_ns != 0)
		r->figures.commit_ns +=
		    (r->me.now_ns - s->prepared_ns) / 16 - r->figures.commit_ns / 16;
	order_count_committed(r);
}

/* The own COMMIT counts once it is on disk. Before, a power cut could leave too few to tell of it.
 */
static inline bool
commits_suffice(struct pbft *r, const struct slot *s, replica_set voters, const struct outbox *out)
{
	uint32_t count = quorum_count(voters);
	if (count != r->me.quorum || remember_is_synced(s, out) ||
	    !set_has(voters, r->me.config.self))
		return count >= r->me.quorum;
	r->sync.seq = s->seq;
	return false;
}

/* Others have proven that this batch is committed. */
static void
slot_learn(
    struct pbft *r, struct slot *s, uint64_t view, const uint8_t *digest32, struct outbox *out)
{
	order_commit(r, s, view, digest32);
	/* It votes all the same: with f of those voters down, the others need its COMMIT. */
	if (view == r->me.view && r->active && !s->accepted && slot_is_open(r, s->seq))
		order_accept(r, s, digest32);
	execute_confirm(r, s, out);
	if (!reorder_is_assumed(&r->me))
		status_fetch(r, s, out);
	order_advance(r, s, out);
	execute_deliver(r, out);
}

void
order_on_vote(struct pbft *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	if (m->own)
		remember_on_synced(r);
	if (m->own || !log_holds(r, h->seq))
		return;
	struct slot *s = log_slot(r, h->seq);
	enum phase phase = h->type == PBFT_PREPARE ? PHASE_PREPARE : PHASE_COMMIT;
	struct vote *v = log_vote(r, s, phase, h->sender);
	bool first = vote_record(r, v, h, out);
	if (!first && (RULE(PBFT_PREPARES_TWICE) || phase != PHASE_PREPARE))
		return;
	replica_set bit = replica_bit(h->sender);
	if (!first) {
		/* Counted again: as if it were from a backup that has said nothing yet. */
		replica_set mute = r->me.everybody & ~s->prepares;
		mute &= ~replica_bit(replica_primary(r, h->view));
		bit = mute & (~mute + 1);
	}
	if (__builtin_expect(!s->accepted && r->missed_count >= DARK_MISSES, 0))
		slot_adopt_early(r, s, out);
	bool ours = s->accepted && s->view == h->view && digest_equal(s->digest32, h->digest);
	if (ours) {
		if (phase == PHASE_PREPARE)
			s->prepares |= bit;
		else
			s->commits |= bit;
		order_advance(r, s, out);
	} else if (phase == PHASE_PREPARE && has_left_alone(r)) {
		slot_prefetch(r, s, v, out);
	}
	/*
	 * q replicas that say "prepared" are proof enough, in whatever view: f + 1 of them
	 * are correct. So a replica that has left the view, or that lost the pre-prepare,
	 * follows.
	 */
	if (phase == PHASE_COMMIT && !s->committed && (!ours || !r->active) &&
	    commits_suffice(r, s, votes_like(r, s, phase, v), out))
		slot_learn(r, s, v->view, v->digest32, out);
}

/* One that comes before the proposal is dropped: repair brings it again. */
void
order_on_accepted(struct pbft *r, const struct message_header *h, struct outbox *out)
{
	struct slot *s = log_find(r, h->seq);
	if (s == NULL || !s->accepted || s->view != h->view ||
	    !digest_equal(s->digest32, h->digest))
		return;
	s->accepts |= replica_bit(h->sender);
	order_advance(r, s, out);
}

/*
 * A replica that learned of the commit outside its view has no COMMIT to repeat, so its DECIDED
 * counts as one. If the sender is correct, the batch is committed. If not, it could as well have
 * sent the COMMIT.
 */
static void
decided_complete_quorum(struct pbft *r, struct slot *s, const struct vote *v, struct outbox *out)
{
	if (!s->committed && s->accepted && digest_equal(s->digest32, v->digest32) &&
	    commits_suffice(r, s, s->commits | votes_like(r, s, PHASE_DECIDED, v), out))
		slot_learn(r, s, VIEW_UNKNOWN, v->digest32, out);
}

/*
 * f + 1 that say "committed": one of them is correct. So who has missed it need
 * not gather q votes of one view, which may be there no more.
 */
void
order_on_decided(struct pbft *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	if (!log_holds(r, h->seq))
		return;
	struct slot *s = log_slot(r, h->seq);
	struct vote *v = log_vote(r, s, PHASE_DECIDED, h->sender);
	if (v->present) {
		if (digest_equal(v->digest32, h->digest))
			decided_complete_quorum(r, s, v, out);
		else
			blame(r, h->sender, h->seq, out);
		return;
	}
	v->present = true;
	memcpy(v->digest32, h->digest, 32);
	if (s->committed ||
	    quorum_count(votes_like(r, s, PHASE_DECIDED, v)) < quorum_weak(r->me.config.faults))
		return;
	if (!s->accepted && r->asked_max > r->me.view)
		miss_note(r);
	slot_learn(r, s, VIEW_UNKNOWN, v->digest32, out);
}

static void
slot_vote(struct pbft *r, struct slot *s, enum phase phase, struct outbox *out)
{
	struct word word = {
	    .type = phase == PHASE_PREPARE ? PBFT_PREPARE : PBFT_COMMIT,
	    .view = r->me.view,
	    .seq = s->seq,
	    .digest32 = s->digest32,
	};
	remember_vote(r, s, &word, out);
	member_say(&r->me, member_others(&r->me), &word, out);
	order_own_vote(r, s, &word);
}

void
order_own_vote(struct pbft *r, struct slot *s, const struct word *word)
{
	enum phase phase = word->type == PBFT_PREPARE ? PHASE_PREPARE : PHASE_COMMIT;
	struct vote *v = log_vote(r, s, phase, r->me.config.self);
	v->present = true;
	v->view = word->view;
	memcpy(v->digest32, word->digest32, 32);
	if (!s->accepted || s->view != word->view)
		return;
	if (phase == PHASE_PREPARE)
		s->prepares |= replica_bit(r->me.config.self);
	else
		s->commits |= replica_bit(r->me.config.self);
}

/* Backups that have prepared what was pre-prepared; the primary's pre-prepare is none of them. */
static replica_set
slot_backups(const struct pbft *r, const struct slot *s)
{
	replica_set primary = replica_bit(replica_primary(r, s->view));
	return RULE(PBFT_PRIMARY_PREPARES) ? s->prepares & ~primary : s->prepares | primary;
}

static bool
slot_has_prepares(const struct pbft *r, const struct slot *s)
{
	if (__builtin_expect(!proposal_is_vote(r, s), 0))
		return quorum_count(s->prepares) >= r->me.quorum;
	return quorum_count(slot_backups(r, s)) >= r->me.quorum - 1;
}

/*
 * "prepared(m, v, n, i) is true iff replica i has inserted in its log m, a
 * pre-prepare for m in view v with n, and 2f prepares from different backups
 * that match the pre-prepare" (4.2).
 */
static bool
slot_is_prepared(const struct pbft *r, const struct slot *s)
{
	/* What is committed is decided: nothing else can prepare, in this view or later. So a
	   replica that has it says so again to those who have not. */
	bool decided = s->committed && digest_equal(s->final32, s->digest32);
	return s->accepted && log_has_body(s, s->digest32) && (decided || slot_has_prepares(r, s));
}

/*
 * P: "the requests that have prepared", with the last view. A batch said to be
 * prepared only because it is committed prepared in the view that committed it:
 * f + 1 correct replicas have that in their Q, but perhaps nobody has this view.
 */
static void
slot_remember_prepared(struct pbft *r, struct slot *s)
{
	uint64_t decided = s->final_view == VIEW_UNKNOWN ? 0 : s->final_view;
	uint64_t view = slot_has_prepares(r, s) ? r->me.view : decided;
	if (s->has_p && digest_equal(s->p.digest32, s->digest32) && s->p.view > view)
		return;
	s->has_p = true;
	s->p.view = view;
	memcpy(s->p.digest32, s->digest32, 32);
}

/*
 * A vote may take an older one's pin once q replicas have pre-prepared this batch, or it is
 * committed: then no new view needs the older one (qset.h). Until then the replica says ACCEPTED,
 * which helps nobody to prepare, so that replicas without a free pin can count each other.
 */
static bool
slot_make_room(struct pbft *r, struct slot *s, struct outbox *out)
{
	replica_set self = replica_bit(r->me.config.self);
	/* An own proposal that has not come back has a claim to a pin. */
	if (s->q.count == 0 || s->committed ||
	    qset_has_room(&s->q, s->digest32, log_proposal_is_owed(r, s)))
		return true;
	replica_set primary = proposal_is_vote(r, s) ? replica_bit(replica_primary(r, s->view)) : 0;
	if (quorum_count(s->prepares | s->accepts | primary | self) >= r->me.quorum)
		return true;
	if ((s->accepts & self) == 0) {
		struct word word = {PBFT_ACCEPTED, s->view, s->seq, s->digest32};
		s->accepts |= self;
		qset_add(&s->q, s->view, s->digest32);
		remember_vote(r, s, &word, out);
		member_say(&r->me, member_others(&r->me), &word, out);
	}
	return false;
}

static void
slot_prepare(struct pbft *r, struct slot *s, struct outbox *out)
{
	if (!s->vouched) {
		/* f prepares and the primary: one of f + 1 is correct and vouches for it. */
		replica_set backups =
		    (s->prepares | s->accepts) & ~replica_bit(replica_primary(r, s->view));
		s->vouched =
		    quorum_count(backups) >= r->me.config.faults && r->me.config.faults > 0;
	}
	if (s->prepare_sent || !s->vouched || !log_has_body(s, s->digest32) || !replica_votes(r))
		return;
	/* Nothing else will ever prepare there: a vote for it would only stand in Q. */
	if (s->committed && !digest_equal(s->final32, s->digest32) && RULE(PBFT_AGAINST_DECIDED))
		return;
	if (!slot_make_room(r, s, out))
		return;
	s->prepare_sent = true;
	qset_pin(&s->q, r->me.view, s->digest32);
	if (!replica_leads(r) || !proposal_is_vote(r, s))
		slot_vote(r, s, PHASE_PREPARE, out);
}

void
order_advance(struct pbft *r, struct slot *s, struct outbox *out)
{
	if (!r->active || !s->accepted || s->view != r->me.view || !log_votable(r, s->seq))
		return;
	slot_prepare(r, s, out);
	/* q others have it prepared: that is proof, and what is left is to say so, too. */
	if (!s->committed && s->commits != 0 &&
	    quorum_count(s->commits) - set_has(s->commits, r->me.config.self) >= r->me.quorum)
		order_commit(r, s, s->view, s->digest32);
	if (!s->prepared && slot_is_prepared(r, s)) {
		s->prepared = true;
		s->prepared_ns = r->me.now_ns;
		slot_remember_prepared(r, s);
		r->prepared_max = s->seq > r->prepared_max ? s->seq : r->prepared_max;
		r->figures.prepare_ns +=
		    (r->me.now_ns - s->accepted_ns) / 16 - r->figures.prepare_ns / 16;
	}
	if (s->prepared && !s->commit_sent && replica_votes(r)) {
		s->commit_sent = true;
		slot_vote(r, s, PHASE_COMMIT, out);
	}
	if (!s->committed && s->prepared && commits_suffice(r, s, s->commits, out))
		order_commit(r, s, s->view, s->digest32);
	if (s->committed)
		execute_confirm(r, s, out);
	if (r->me.config.tentative)
		checkpoints_vote(&r->checkpoints, out);
	execute_deliver(r, out);
}
