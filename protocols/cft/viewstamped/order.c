/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The normal case (section 4.1): from requests (bft/requests.h) to batches that a
 * majority has, and on to the executor. See replica.h. One core.
 */
#include "protocols/cft/client.h"
#include "protocols/cft/reply.h"
#include "protocols/common/batcher.h"
#include "protocols/cft/viewstamped/replica.h"

enum { TOLD_PART = 4 }; /* of a tick: how long the others wait for the last commit-number */

/* ---- the primary's batches ---------------------------------------------------- */

uint64_t
vr_order_deadline(const struct vr *r)
{
	const struct protocol_config *config = &r->me.config;
	if (r->numbered.on)
		return vr_numbered_relay_ns(r);
	if (!r->active || !vr_leads(r) || r->apply.moving ||
	    r->log.last - r->apply.executed >= config->window)
		return TIME_NEVER;
	if (!vitals_time_is_known(&r->vitals))
		return TIME_NEVER;
	bool idle = r->log.last == r->apply.executed;
	/* Slots that siblings, or reads, wait for are filled even without requests. */
	if (r->frontier > r->log.last || (idle && r->reads.highest.seq > r->log.last))
		return 0;
	return batcher_deadline(&r->requests, idle ? 0 : TIME_NEVER);
}

/* "The primary advances op-number, adds the request to the end of the log" (4.1, 3) */
void
vr_order_propose(struct vr *r, struct outbox *out)
{
	uint32_t size;
	if (r->numbered.on) {
		vr_numbered_relay(r, out);
		return;
	}
	uint32_t count = requests_measure(&r->requests, &size);
	/* Reads notice expiry by the local clock. If that is wrong, their slot brings the time. */
	bool time_only = count == 0 && r->vitals.clocks.correction_us != 0;
	uint8_t *batch = vr_log_write(r, r->log.last + 1, time_only ? BATCH_TIME_SIZE : size);
	if (time_only)
		batch_time_write(batch, r->me.wall_us);
	requests_write(&r->requests, batch, count);
	vr_remember_entry(r, r->log.last + 1, out);
	if (r->log.last == r->log.committed)
		r->progress_ns = r->me.now_ns;
	r->log.last++;
	vr_order_send(r, r->log.last, member_others(&r->me), out);
	r->told = r->log.committed;
	if (r->me.quorum == 1)
		vr_order_decide(r, r->log.last, out);
	else
		vr_order_sync(r, out);
}

/* An entry of the log, as of this view. */
void
vr_order_send(struct vr *r, uint64_t seq, uint64_t to, struct outbox *out)
{
	uint32_t size;
	const uint8_t *batch = log_read(&r->log, seq, &size);
	struct prepare_head head = {
	    .life = r->lives[r->me.config.self],
	    .committed = r->log.committed,
	};
	struct letter letter = {
	    .type = VR_PREPARE,
	    .proof = r->me.config.protocol_proof,
	    .instance = r->me.config.instance,
	    .body_size = (uint32_t)sizeof(head) + size,
	    .view = r->me.view,
	    .seq = seq,
	};
	check(batch != NULL);
	if (to == 0)
		return;
	uint8_t *body = outbox_write(out, outbox_send(out, to), &r->me.stamp, &letter);
	memcpy(body, &head, sizeof(head));
	if (size > 0)
		memcpy(body + sizeof(head), batch, size);
}

/* ---- PREPARE ------------------------------------------------------------------- */

/* The primary's word is enough that the requests are authentic. */
enum verdict
vr_order_screen(const struct vr *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	uint32_t head = sizeof(struct prepare_head);
	if (m->body_size < head || m->body_size - head > r->me.config.batch_size_max ||
	    h->view < r->me.view)
		return VERDICT_DROP;
	bool time_only = !r->numbered.on && m->body_size - head == BATCH_TIME_SIZE &&
			 batch_time(m->body + head, BATCH_TIME_SIZE) != NULL;
	if (!time_only && requests_screen_batch(&r->requests, m->body + head, m->body_size - head,
			      NULL) == VERDICT_DROP)
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, r->me.config.self);
	return VERDICT_STEP;
}

void
vr_order_acknowledge(struct vr *r, struct outbox *out)
{
	if (r->arrival.on) {
		vr_arrival_vote(r, out);
		return;
	}
	struct word_note note = {
	    .life = r->lives[r->me.config.self], .ask = r->requests.pool.count > 0};
	struct word word = {
	    .type = VR_PREPARE_OK,
	    .view = r->me.view,
	    .seq = vr_sync_agreed(r),
	    .digest32 = (const uint8_t *)&note,
	};
	vr_say(r, replica_bit(vr_primary(r)), &word, out);
}

void
vr_order_sync(const struct vr *r, struct outbox *out)
{
	struct word word = {.type = VR_PREPARE_OK, .view = r->me.view, .seq = r->log.last};
	if (!r->me.config.durable)
		return;
	vr_say(r, replica_bit(r->me.config.self), &word, out);
	out->sends[out->sends_count - 1].flags |= SEND_SYNCED;
}

/* "a backup won't accept a prepare with op-number n until it has entries for all earlier
   requests in its log" (4.1, 4); until then it is kept. */
void
vr_order_on_prepare(struct vr *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct prepare_head head;
	memcpy(&head, m->body, sizeof(head));
	if (h->view > r->me.view || !(r->active || r->take.active))
		vr_view_ask(r, h->view, h->sender, out);
	if (h->view != r->me.view)
		return;
	if (r->arrival.on && r->active) {
		if (!vr_leads(r))
			vr_arrange_on_entry(r, m, sizeof(head), out);
		return;
	}
	/* The leader of numbered requests may have asked for one; that it is none he decides. */
	if (r->active && vr_leads(r) && (!r->numbered.on || m->body_size == sizeof(head)))
		return;
	bool news = !r->active || h->seq > r->log.last;
	if (news && vr_log_fits(r, h->seq) && !vr_log_waits(r, h->seq)) {
		uint32_t size = m->body_size - (uint32_t)sizeof(head);
		uint8_t *batch = vr_log_write(r, h->seq, size);
		if (size > 0)
			memcpy(batch, m->body + sizeof(head), size);
		else if (h->seq > r->numbered.noop_last)
			r->numbered.noop_last = h->seq;
		vr_remember_entry(r, h->seq, out);
	}
	if (!r->active) {
		vr_view_advance(r, out);
		return;
	}
	r->heard = h->seq > r->heard ? h->seq : r->heard;
	if (r->numbered.on) {
		vr_numbered_advance(r, out);
		return;
	}
	if (r->log.last == r->log.committed)
		r->progress_ns = r->me.now_ns;
	if (log_extend(&r->log, r->me.view))
		vr_order_acknowledge(r, out);
	vr_order_decide(r, head.committed, out);
	if (r->heard > r->log.last)
		vr_repair_fetch(r, r->log.last + 1, out);
}

/* ---- commit ------------------------------------------------------------------------ */

/*
 * "The primary waits for f prepareok messages from different backups; at this point it
 * considers the operation (and all earlier ones) to be committed" (4.1, 5). With a journal it
 * is one of them: see remember.c.
 */
void
vr_order_on_prepare_ok(struct vr *r, const struct message_header *h, struct outbox *out)
{
	uint64_t *match = r->progress.match;
	uint32_t itself = r->me.config.durable && RULE(VR_COUNTS_EARLY) ? 0 : 1;
	if (__builtin_expect(r->announces, 0) && h->sender == r->me.config.self)
		vr_recover_announce(r, out);
	if (r->arrival.on)
		vr_arrival_on_vote(r, h);
	if (!r->active || !vr_leads(r) || h->view != r->me.view || h->seq <= match[h->sender])
		return;
	match[h->sender] = h->seq;
	const struct word_note *note = (const void *)h->digest;
	if (note->ask != 0 && !r->numbered.on && h->seq > r->urgent)
		r->urgent = h->seq;
	vr_order_decide(
	    r, progress_reached(&r->me, match, r->me.quorum - itself, r->log.committed), out);
}

void
vr_order_decide(struct vr *r, uint64_t seq, struct outbox *out)
{
	if (seq > r->decided)
		r->decided = seq;
	uint64_t agreed = r->numbered.on ? vr_sync_agreed(r) : r->log.last;
	uint64_t committed = r->decided < agreed ? r->decided : agreed;
	if (!r->active || committed <= r->log.committed)
		return;
	if (r->told == r->log.committed) {
		/* Siblings that others lead can go on only when these know of it, too. */
		bool hurry = r->me.config.instances_count > 1 && !r->me.config.leaders_together;
		r->told_ns = hurry ? 0 : r->me.now_ns + r->tick_ns / TOLD_PART;
	}
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	if (r->me.now_ns - r->progress_ns > timeout_ns / 2 ||
	    (r->requests.pool.count > 0 && r->me.now_ns - r->requests.head_ns > timeout_ns / 2))
		r->calm_ns = r->me.now_ns + VR_CALM_TIMEOUTS * timeout_ns;
	r->log.committed = committed;
	r->progress_ns = r->me.now_ns;
	/* It goes on: so this view will do, until somebody has to wait again. */
	r->wanted = 0;
	vr_order_deliver(r, out);
}

/* "If the primary does not receive a new client request in a timely way, it instead
   informs the backups of the latest commit by sending them a commit message" (4.1, 6). */
void
vr_order_tell(struct vr *r, uint64_t to, bool ask, struct outbox *out)
{
	struct word_note note = {
	    .life = r->lives[r->me.config.self], .last = r->log.last, .ask = ask};
	struct word word = {
	    .type = VR_COMMIT,
	    .view = r->me.view,
	    .seq = r->log.committed,
	    .digest32 = (const uint8_t *)&note,
	};
	if (r->numbered.on) {
		vr_sync_send(r, to, out);
		return;
	}
	if (to == member_others(&r->me))
		r->told = r->log.committed;
	vr_say(r, to, &word, out);
}

void
vr_order_on_commit(struct vr *r, const struct message_header *h, struct outbox *out)
{
	struct word_note note;
	memcpy(&note, h->digest, sizeof(note));
	if (h->view > r->me.view || (h->view == r->me.view && !r->active && !r->take.active)) {
		vr_view_ask(r, h->view, h->sender, out);
		return;
	}
	if (h->view != r->me.view || !r->active || vr_leads(r))
		return;
	r->heard = note.last > r->heard ? note.last : r->heard;
	vr_order_decide(r, h->seq, out);
	if (note.ask != 0)
		vr_order_acknowledge(r, out);
	if (r->heard > r->log.last)
		vr_repair_fetch(r, r->log.last + 1, out);
}

/* ---- execution ----------------------------------------------------------------------- */

static bool
is_detoured(const struct delivery *d)
{
	const struct batch_cursor cursor = batch_cursor(d->batch, d->batch_size);
	const struct message_header *request = (const void *)cursor.at;
	return !batch_cursor_done(&cursor) && (request->view & CFT_DETOUR) != 0;
}

/* NOPaxos' leader goes on beyond what is committed, up to a no-op that may still be undone. */
static bool
may_execute(const struct vr *r, const struct delivery *d)
{
	if (d->seq <= r->log.committed)
		return true;
	/* A speculative reply is useless to a client that does not hear the leader's. */
	if (r->arrival.on)
		return vr_arrival_speculates(r) && (vr_leads(r) || !is_detoured(d));
	/* Nor while it remembers: it will not lead that view. */
	return r->numbered.on && r->active && vr_leads(r) && r->tick_at_ns != 0 &&
	       (d->batch_size > 0 || !RULE(VR_NOOPS_UNAWAITED));
}

static bool
all_delivered(const struct vr *r)
{
	return r->apply.delivered >= (r->numbered.on ? r->log.last : r->log.committed);
}

bool
vr_order_next(const struct vr *r, struct delivery *d)
{
	if (all_delivered(r) || !apply_has_room(&r->apply))
		return false;
	d->seq = r->apply.delivered + 1;
	d->batch = log_read(&r->log, d->seq, &d->batch_size);
	d->checkpoint = d->seq % r->interval == 0;
	return d->batch != NULL && may_execute(r, d);
}

bool
vr_order_ready(const struct vr *r)
{
	struct delivery next;
	return !all_delivered(r) && r->apply.pace.resume_ns == TIME_NEVER &&
	       vr_order_next(r, &next) && (!r->numbered.on || vr_bundle_room(r));
}

void
vr_order_deliver(struct vr *r, struct outbox *out)
{
	struct numbered_checkpoint ahead;
	while (r->numbered.on && vr_sync_checkpoint_next(r, &ahead))
		apply_checkpoint(&r->apply, ahead.seq, ahead.state32, out);
	vr_remember_stable(r, out);
	/* A step on a message may deliver a few; what is left is due at the burst's end. */
	for (uint32_t i = 0; i < APPLY_BATCHES_MAX && vr_order_ready(r); i++) {
		struct delivery *d = outbox_deliver(out);
		vr_order_next(r, d);
		r->apply.delivered++;
		if (r->numbered.on)
			vr_bundle_fill(r, d);
		if (r->me.now_ns < r->apply.pace.end_ns)
			apply_pace_charge(&r->apply, 1ull + d->before);
	}
}

static void
batch_done(struct vr *r, const struct executed *e, struct outbox *out)
{
	check(e->seq == r->apply.executed + 1 || (r->numbered.on && e->seq > r->apply.executed));
	if (r->numbered.on)
		vr_bundle_done(r);
	r->apply.executed = e->seq;
	r->executed_ns = r->me.now_ns;
	uint64_t busy_ns = r->me.config.view_timeout_ns << VR_BACKOFF_BUSY;
	backoff_on_progress(
	    &r->backoff, &r->me, BACKOFF_EASE_BATCHES, r->me.now_ns < r->calm_ns ? busy_ns : 0);
	if (e->state_digest32 != NULL && e->seq > r->log.committed)
		vr_sync_checkpoint(r, e->seq, e->state_digest32);
	else if (e->state_digest32 != NULL)
		apply_checkpoint(&r->apply, e->seq, e->state_digest32, out);
	vr_order_deliver(r, out);
}

/* "The primary executes the operation [...] and sends a reply message to the client" (4.1, 5).
   Whoever is asked again answers, too: only what is committed is executed. */
void
vr_order_on_executed(struct vr *r, const struct executed *e, struct outbox *out)
{
	bool answers = e->seq == 0 || (r->active && vr_leads(r)) || vr_arrival_speculates(r);
	for (uint32_t i = 0; i < e->results_count; i++) {
		const struct result *result = &e->results[i];
		uint64_t slot = r->numbered.on && e->seq != 0 ? vr_bundle_slot(r, e->seq) : e->seq;
		/* A client that has asked a backup may not hear the primary. */
		const struct message_header *waits = requests_pending(&r->requests, result->client);
		if (r->numbered.on && waits != NULL && (waits->view & CFT_DETOUR) != 0 &&
		    slot > r->urgent)
			r->urgent = slot;
		if (r->arrival.on && slot != 0)
			*vr_client_slot(r, result->client) = slot;
		requests_on_result(&r->requests, result);
		if (!(answers || waits) || (result->flags & (RESULT_STALE | RESULT_NEW)))
			continue;
		if (r->numbered.on)
			vr_numbered_reply(r, slot, result, out);
		else
			cft_reply(&r->me.config, &r->me.stamp, r->me.view, result, out);
	}
	if (e->seq != 0 && e->last)
		batch_done(r, e, out);
}
