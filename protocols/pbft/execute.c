/* SPDX-License-Identifier: Apache-2.0 */
/*
 * From committed batches to replies (bft/replies.h): delivery in order, tentative
 * execution and its undoing (TOCS'02, section 5.1.2), when read-only operations
 * may be executed (5.1.3). See replica.h. One core.
 */
#include "protocols/pbft/replica.h"

/* The digest of the batch that may be executed next at this slot, or NULL. */
static const uint8_t *
slot_executable(const struct pbft *r, const struct slot *s)
{
	if (s->committed)
		return s->final32;
	/*
	 * "replicas execute requests tentatively once all lower ones have committed". What is told
	 * of them is a promise to know of them in the next view: who may not vote cannot give it.
	 */
	bool promises = replica_votes(r) || !RULE(PBFT_RECOVERING_ANSWERS);
	if (r->me.config.tentative && r->active && promises && !r->resumed && s->prepared &&
	    s->view == r->me.view && r->committed + 1 == s->seq)
		return s->digest32;
	return NULL;
}

static bool
slot_next(const struct pbft *r, const struct slot **slot, const uint8_t **digest32)
{
	uint64_t seq = r->delivered + 1;
	const struct slot *s = &r->slots[seq % r->slots_count];
	if (r->checkpoints.moving || r->diverged || s->seq != seq ||
	    r->delivered - r->executed >= r->me.config.window)
		return false;
	*digest32 = slot_executable(r, s);
	*slot = s;
	return *digest32 != NULL && log_has_body(s, *digest32);
}

bool
execute_ready(const struct pbft *r)
{
	const struct slot *s;
	const uint8_t *digest32;
	return slot_next(r, &s, &digest32);
}

void
execute_deliver(struct pbft *r, struct outbox *out)
{
	const struct slot *s;
	const uint8_t *digest32;
	/* A step on a message may deliver a few; what is left is due at the burst's end. */
	for (uint32_t i = 0; i < PBFT_DELIVER_MAX && r->kept < PBFT_DELIVER_MAX; i++) {
		if (!slot_next(r, &s, &digest32))
			break;
		struct delivery *d = outbox_deliver(out);
		d->seq = s->seq;
		d->batch = log_body(r, s, digest32, &d->batch_size);
		d->checkpoint = s->seq % r->interval == 0;
		d->mark = r->me.config.tentative;
		r->delivered++;
		if (!s->committed) {
			r->tentative.seq = s->seq;
			memcpy(r->tentative.digest32, digest32, 32);
		} else {
			remember_decided(r, log_find(r, s->seq), out);
		}
	}
}

/* ---- what is tentative ------------------------------------------------------ */

/* Clients may ask again for what a batch that is undone did for them. */
static void
batch_forget(struct pbft *r, uint64_t seq)
{
	const struct slot *s = log_find(r, seq);
	uint32_t size;
	if (s == NULL)
		return;
	const uint8_t *digest32 = seq == r->tentative.seq ? r->tentative.digest32 : s->final32;
	const uint8_t *body = log_body(r, s, digest32, &size);
	if (body != NULL)
		requests_undone(&r->requests, body, size);
}

/*
 * From here on the state is the one before the tentative batch, though the
 * executor has yet to go there: nothing else may be told of it.
 */
static void
execute_abandon(void *self)
{
	struct pbft *r = self;
	if (r->delivered > r->reached)
		r->reached = r->delivered;
	if (r->tentative.seq == 0)
		return;
	uint64_t before = r->tentative.seq - 1;
	check(r->delivered > before);
	for (uint64_t seq = r->delivered; seq > before; seq--)
		batch_forget(r, seq);
	checkpoints_forget(&r->checkpoints, before);
	r->executed = r->executed < before ? r->executed : before;
	r->delivered = before;
	r->tentative.seq = 0;
}

/* "a view change may undo tentative executions" (5.1.2), and what lies on top of them. */
void
execute_undo_tentative(struct pbft *r, struct outbox *out)
{
	if (r->checkpoints.moving || r->tentative.seq == 0)
		return;
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_ROLLBACK;
	d->seq = r->tentative.seq - 1;
	execute_abandon(r);
	r->checkpoints.moving = true;
	r->undoing = true;
	r->figures.rollbacks++;
}

/*
 * q COMMITs of a later view, or f + 1 DECIDED, come to a replica that is still in
 * the view in which something else prepared, too: then what it executed is not
 * what was decided.
 */
void
execute_confirm(struct pbft *r, const struct slot *s, struct outbox *out)
{
	check(s->committed);
	if (r->tentative.seq != s->seq)
		return;
	if (!digest_equal(r->tentative.digest32, s->final32)) {
		execute_undo_tentative(r, out);
		return;
	}
	r->tentative.seq = 0;
	remember_decided(r, log_find(r, s->seq), out);
}

/* ---- results --------------------------------------------------------------- */

/*
 * Once a replica has left the view alone, those that the faulty ones keep in the dark see no q
 * COMMITs. Clients may need their replies, which would come once a tick.
 */
static void
decision_tell(const struct pbft *r, const struct slot *s, struct outbox *out)
{
	replica_set left = view_change_askers(r, r->me.view + 1) & member_others(&r->me);
	if (left != 0 && s != NULL && s->committed)
		member_say(&r->me, member_others(&r->me),
		    &(struct word){PBFT_DECIDED, r->me.view, s->seq, s->final32}, out);
}

static void
batch_done(struct pbft *r, const struct executed *e, struct outbox *out)
{
	check(e->seq == r->executed + 1);
	r->executed = e->seq;
	if (e->seq > r->reached)
		r->reached = e->seq;
	r->progress_ns = r->me.now_ns;
	(void)siblings_on_executed(&r->siblings, &r->requests);
	const struct slot *s = log_find(r, e->seq);
	if (s != NULL && s->accepted && s->view == r->me.view) {
		/* The commit phase tells how slow messages are. */
		backoff_on_progress(&r->backoff, &r->me, BACKOFF_EASE_BATCHES,
		    max_u64(PBFT_TIMEOUT_HOPS * r->figures.commit_ns,
			requests_waited_ns(&r->requests)));
		heartbeat_on_batch(
		    &r->heartbeat, r->backoff.progress == 1, requests_waited_ns(&r->requests));
		r->figures.execute_ns +=
		    (r->me.now_ns - s->accepted_ns) / 16 - r->figures.execute_ns / 16;
	}
	if (__builtin_expect(r->asked_max > r->me.view, 0))
		decision_tell(r, s, out);
	if (e->state_digest32 != NULL)
		checkpoints_taken(&r->checkpoints, e->seq, e->state_digest32, out);
}

static uint32_t
executed_size(struct pbft *r, uint64_t seq)
{
	const struct slot *s = log_find(r, seq);
	uint32_t size = 0;
	if (s != NULL)
		(void)log_body(r, s, s->committed ? s->final32 : s->digest32, &size);
	return size;
}

void
execute_on_executed(struct pbft *r, const struct executed *e, struct outbox *out)
{
	/* A recalled reply may be of a batch that is not committed yet. */
	bool tentative =
	    r->me.config.tentative && (e->seq == 0 ? r->executed : e->seq) > r->committed;
	if (r->diverged)
		return;
	uint32_t first = out->sends_count;
	replies_send(&r->requests, e, tentative, out);
	if (e->seq == 0)
		return;
	if (r->me.config.durable)
		remember_replies(r, e->seq, first, out);
	if (__builtin_expect(r->watch.armed, 0))
		watch_on_executed(&r->watch, e, executed_size(r, e->seq));
	if (e->last) {
		batch_done(r, e, out);
		execute_deliver(r, out);
	}
}

/*
 * "executed immediately in the tentative state"; answered only when that is
 * committed. Of any q that answer, a correct one has voted for the last write
 * (bft/read_queue.h). So a replica answers no reads while it lacks its former
 * votes, or has undone what it told clients.
 */
bool
execute_may_read(const struct pbft *r)
{
	return !r->checkpoints.moving && !r->diverged && !r->silent &&
	       r->delivered <= r->committed && r->executed >= r->reached;
}

void
execute_on_read(struct pbft *r, const struct message *m, struct outbox *out)
{
	bool applies = read_queue_applies(&r->me.config);
	if (applies && !execute_may_read(r))
		return;
	if (applies && (r->executed >= r->prepared_max || !RULE(BFT_READS_EARLY)))
		replies_read(m, out);
	else
		read_queue_add(&r->reads, m, r->prepared_max, out);
}

/*
 * A client that needs q replies may need that of a replica which it cannot reach. An executed
 * request is not relayed, for it would go round for ever: the others get a RECALL instead.
 */
void
execute_on_retry(struct pbft *r, const struct message_header *h, struct outbox *out)
{
	struct word word = {.type = PBFT_RECALL, .view = h->sender, .seq = h->seq};
	if ((r->me.config.reads || r->me.config.tentative) &&
	    h->seq == requests_client(&r->requests, h->sender)->executed)
		member_say(&r->me, member_others(&r->me), &word, out);
}

void
execute_on_recall(struct pbft *r, const struct message_header *h, struct outbox *out)
{
	uint16_t client = (uint16_t)h->view;
	if (h->view == client && requests_has_client(&r->requests, client) && h->seq != 0 &&
	    h->seq >= requests_client(&r->requests, client)->executed)
		replies_recall(client, h->seq, out);
}

void
execute_on_state(struct pbft *r, const struct moved *moved, struct outbox *out)
{
	/* The mark is gone and no checkpoint can replace the state: the whole log is redone. */
	if (r->undoing && !moved->done && r->delivered > 0 && r->checkpoints.stable_seen.seq == 0 &&
	    r->checkpoints.vouched_seen.seq == 0) {
		outbox_deliver(out)->kind = DELIVERY_ROLLBACK;
		r->executed = 0;
		r->delivered = 0;
		return;
	}
	if (r->checkpoints.fetching != 0)
		requests_excuse(&r->requests, r->checkpoints.fetching_ns);
	bool committed = checkpoints_on_state(&r->checkpoints, moved);
	/* A sibling fetched a state that f + 1 vouch for: our part of it is decided, too. The
	   log goes on from there, as a learner's until a checkpoint of ours is stable. */
	if (!r->me.config.tentative && moved->seq > r->committed) {
		r->fetched = committed ? r->fetched : moved->seq;
		committed = true;
	}
	/* The mark before the tentative batch was gone: a whole state must come. */
	r->diverged = r->undoing && !moved->done && moved->seq > r->delivered;
	r->undoing = false;
	if (r->delivered > r->reached)
		r->reached = r->delivered;
	/* A sibling's move undoes our tentative batch, too. */
	if (r->tentative.seq > moved->seq)
		r->tentative.seq = 0;
	r->executed = moved->seq;
	r->delivered = moved->seq;
	if (committed && r->committed < moved->seq)
		r->committed = moved->seq;
	order_count_committed(r);
	/* What a primary proposes comes after all that is known to be decided. */
	if (r->proposed < r->executed)
		r->proposed = r->executed;
	if (r->accepted_max < r->executed)
		r->accepted_max = r->executed;
	r->progress_ns = r->me.now_ns;
	requests_moved(&r->requests);
	/* A transfer may lead back: the log then has requests that have left the pool. */
	order_mark(r);
	checkpoints_resume(&r->checkpoints, moved, out);
	execute_deliver(r, out);
}

/* ---- checkpoints ----------------------------------------------------------- */

static struct reach
reach_of(const void *self)
{
	const struct pbft *r = self;
	/* A state that is nobody's has reached nothing: another one is wanted. */
	return (struct reach){.executed = r->diverged ? 0 : r->executed, .committed = r->committed};
}

/* "discards all pre-prepare, prepare, and commit messages" up to it (4.3): log_base() moves. */
static void
window_move(void *self, uint64_t before, struct outbox *out)
{
	struct pbft *r = self;
	uint64_t stable = r->checkpoints.stable;
	remember_stable(r, out);
	if (r->committed < stable)
		r->committed = stable;
	order_count_committed(r);
	/* What the own state has of it is what q replicas have: that stands. */
	if (r->tentative.seq <= stable)
		r->tentative.seq = 0;
	/* What was held above the old window may be voted on now. */
	uint64_t from = before + r->window_log + 1;
	if (r->held_next == 0 || from < r->held_next)
		r->held_next = from;
	if (r->held_next <= stable)
		r->held_next = stable + 1;
}

const struct checkpoints_hooks pbft_checkpoint_hooks = {reach_of, window_move, execute_abandon};
