/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The normal case (section 4.1): from requests (bft/requests.h) to batches that a
 * majority has, and on to the executor. See replica.h. One core.
 */
#include "protocols/cft/client.h"
#include "protocols/cft/reply.h"
#include "protocols/vr/replica.h"

enum { TOLD_PART = 4 }; /* of a tick: how long the others wait for the last commit-number */

/* ---- the primary's batches ---------------------------------------------------- */

uint64_t
vr_order_deadline(const struct vr *r)
{
	const struct protocol_config *config = &r->me.config;
	if (r->numbered.on)
		return vr_numbered_relay_ns(r);
	if (!r->active || !vr_leads(r) || r->moving || r->last - r->executed >= config->window)
		return TIME_NEVER;
	if (r->probes.timed && !r->probes.clocks.settled)
		return TIME_NEVER;
	bool idle = r->last == r->executed;
	/* Slots that siblings, or reads, wait for are filled even without requests. */
	if (r->frontier > r->last || (idle && r->reads_highest > r->last))
		return 0;
	if (r->requests.pool.unordered == 0)
		return TIME_NEVER;
	if (requests_are_plenty(&r->requests))
		return 0;
	/* A batch that is not full waits while others are under way: it fills meanwhile. */
	if (config->batch_adaptive)
		return idle ? 0 : TIME_NEVER;
	uint64_t oldest_ns = requests_oldest_ns(&r->requests);
	return oldest_ns == TIME_NEVER ? TIME_NEVER : oldest_ns + config->batch_timeout_ns;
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
	bool time_only = count == 0 && r->probes.clocks.correction_us != 0;
	uint8_t *batch = vr_log_write(r, r->last + 1, time_only ? BATCH_TIME_SIZE : size);
	if (time_only)
		batch_time_write(batch, r->me.wall_us);
	requests_write(&r->requests, batch, count);
	vr_remember_entry(r, r->last + 1, out);
	if (r->last == r->committed)
		r->progress_ns = r->me.now_ns;
	r->last++;
	vr_order_send(r, r->last, member_others(&r->me), out);
	r->told = r->committed;
	if (r->me.quorum == 1)
		vr_order_decide(r, r->last, out);
	else
		vr_order_sync(r, out);
}

/* An entry of the log, as of this view. */
void
vr_order_send(struct vr *r, uint64_t seq, uint64_t to, struct outbox *out)
{
	uint32_t size;
	const uint8_t *batch = vr_log_read(r, seq, &size);
	struct prepare_head head = {
	    .life = r->lives[r->me.config.self],
	    .committed = r->committed,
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

void
vr_order_requeue(struct vr *r)
{
	uint32_t size;
	requests_requeue(&r->requests);
	for (uint64_t seq = r->executed + 1; seq <= r->last; seq++) {
		const uint8_t *batch = vr_log_read(r, seq, &size);
		if (batch != NULL)
			requests_mark(&r->requests, batch, size);
	}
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
	struct word word = {.type = VR_PREPARE_OK, .view = r->me.view, .seq = r->last};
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
	bool news = !r->active || h->seq > r->last;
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
	if (r->last == r->committed)
		r->progress_ns = r->me.now_ns;
	if (vr_log_append(r))
		vr_order_acknowledge(r, out);
	vr_order_decide(r, head.committed, out);
	if (r->heard > r->last)
		vr_repair_fetch(r, r->last + 1, out);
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
	struct peer *p = &r->peers[h->sender];
	uint32_t n = r->me.config.replicas_count;
	uint32_t itself = r->me.config.durable && RULE(VR_COUNTS_EARLY) ? 0 : 1;
	uint64_t most = r->committed;
	if (__builtin_expect(r->announces, 0) && h->sender == r->me.config.self)
		vr_recover_announce(r, out);
	if (r->arrival.on)
		vr_arrival_on_vote(r, h);
	if (!r->active || !vr_leads(r) || h->view != r->me.view || h->seq <= p->acked)
		return;
	p->acked = h->seq;
	const struct word_note *note = (const void *)h->digest;
	if (note->ask != 0 && !r->numbered.on && h->seq > r->urgent)
		r->urgent = h->seq;
	for (uint32_t i = 0; i < n; i++) {
		uint64_t candidate = r->peers[i].acked;
		uint32_t count = itself;
		for (uint32_t j = 0; j < n && candidate > most; j++)
			count += r->peers[j].acked >= candidate;
		if (candidate > most && count >= r->me.quorum)
			most = candidate;
	}
	vr_order_decide(r, most, out);
}

void
vr_order_decide(struct vr *r, uint64_t seq, struct outbox *out)
{
	if (seq > r->decided)
		r->decided = seq;
	uint64_t agreed = r->numbered.on ? vr_sync_agreed(r) : r->last;
	uint64_t committed = r->decided < agreed ? r->decided : agreed;
	if (!r->active || committed <= r->committed)
		return;
	if (r->told == r->committed) {
		/* Siblings that others lead can go on only when these know of it, too. */
		bool hurry = r->me.config.instances_count > 1 && !r->me.config.leaders_together;
		r->told_ns = hurry ? 0 : r->me.now_ns + r->tick_ns / TOLD_PART;
	}
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	if (r->me.now_ns - r->progress_ns > timeout_ns / 2 ||
	    (r->requests.pool.count > 0 && r->me.now_ns - r->requests.head_ns > timeout_ns / 2))
		r->calm_ns = r->me.now_ns + VR_CALM_TIMEOUTS * timeout_ns;
	r->committed = committed;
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
	struct word_note note = {.life = r->lives[r->me.config.self], .last = r->last, .ask = ask};
	struct word word = {
	    .type = VR_COMMIT,
	    .view = r->me.view,
	    .seq = r->committed,
	    .digest32 = (const uint8_t *)&note,
	};
	if (r->numbered.on) {
		vr_sync_send(r, to, out);
		return;
	}
	if (to == member_others(&r->me))
		r->told = r->committed;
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
	if (r->heard > r->last)
		vr_repair_fetch(r, r->last + 1, out);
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
	if (d->seq <= r->committed)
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
	return r->delivered >= (r->numbered.on ? r->last : r->committed);
}

bool
vr_order_next(const struct vr *r, struct delivery *d)
{
	if (all_delivered(r) || r->moving || r->delivered - r->executed >= r->me.config.window)
		return false;
	d->seq = r->delivered + 1;
	d->batch = vr_log_read(r, d->seq, &d->batch_size);
	d->checkpoint = d->seq % r->interval == 0;
	return d->batch != NULL && may_execute(r, d);
}

bool
vr_order_ready(const struct vr *r)
{
	struct delivery next;
	return !all_delivered(r) && r->pace.resume_ns == TIME_NEVER && vr_order_next(r, &next) &&
	       (!r->numbered.on || vr_bundle_room(r));
}

/* Nobody votes for a checkpoint: what is committed is stable. */
static void
checkpoint_take(struct vr *r, uint64_t seq, const uint8_t *state32, struct outbox *out)
{
	uint64_t before = r->checkpoint;
	r->checkpoint = seq;
	r->pace.misses = 0;
	memcpy(r->checkpoint32, state32, 32);
	/* The one before stays, for those who are fetching it. */
	if (before == 0)
		return;
	r->stable = before;
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_STABLE;
	d->seq = before;
}

void
vr_order_deliver(struct vr *r, struct outbox *out)
{
	struct numbered_checkpoint ahead;
	while (r->numbered.on && vr_sync_checkpoint_next(r, &ahead))
		checkpoint_take(r, ahead.seq, ahead.state32, out);
	vr_remember_stable(r, out);
	/* A step on a message may deliver a few; what is left is due at the burst's end. */
	for (uint32_t i = 0; i < VR_DELIVER_MAX && vr_order_ready(r); i++) {
		struct delivery *d = outbox_deliver(out);
		vr_order_next(r, d);
		r->delivered++;
		if (r->numbered.on)
			vr_bundle_fill(r, d);
		if (r->me.now_ns < r->pace.end_ns)
			vr_pace_charge(r, 1ull + d->before);
	}
}

static void
batch_done(struct vr *r, const struct executed *e, struct outbox *out)
{
	check(e->seq == r->executed + 1 || (r->numbered.on && e->seq > r->executed));
	if (r->numbered.on)
		vr_bundle_done(r);
	r->executed = e->seq;
	r->executed_ns = r->me.now_ns;
	if (++r->view_batches % VR_BACKOFF_BATCHES == 0 &&
	    r->backoff > (r->me.now_ns < r->calm_ns ? VR_BACKOFF_BUSY : 0))
		r->backoff--;
	if (e->state_digest32 != NULL && e->seq > r->committed)
		vr_sync_checkpoint(r, e->seq, e->state_digest32);
	else if (e->state_digest32 != NULL)
		checkpoint_take(r, e->seq, e->state_digest32, out);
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
