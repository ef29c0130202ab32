/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Admission control: the leader's relays to its sequencer, and what it does when there are more
 * requests than the log has slots. See sequenced.h. One core.
 *
 * A sequencer does not queue. What it numbers beyond the log is lost, and in NOPaxos costs a slot
 * all the same, so retries alone could use the log up. An overloaded leader therefore has the
 * sequencer divert all requests to it. They queue in the pool, and the leader relays the oldest
 * whenever a slot is free. Nothing else gets a number, so nobody starves.
 *
 * Until that order arrives, the sequencer may number more than a whole view can give up. So while
 * views fail, the session after an overflow is diverted from its start. The next one is direct
 * again, in case it is the relays that get lost.
 */
#include "protocols/cft/sequenced/sequenced.h"

enum {
	RELAY_TICKS = 2, /* until the leader relays a request that has not come back */
	PERIOD_PART = 4, /* of the view timeout: between reviews of an overload, beside a trip */
	TRIP_DECAY = 8,
	HOLD_COMMITS = 4, /* see under_way_ns() */
	SPREADS_MAX = 16,
	CALM_PERIODS = 16, /* without an overflow, until `spreads` falls by one */
	LOSSY_PART = 4,	   /* of the relays: if fewer come back, only so many go out at once */
	RELAPSES_MAX = 5,  /* each doubles the reviews until direct numbering is tried again */
};

static bool
is_leader(const struct vr *r)
{
	return r->active && vr_leads(r) && sequenced_of(r)->life != 0;
}

/*
 * How long a relay may take to come back. The round trip need not have been configured. A measured
 * one may include a pause of this host, and only a repeat makes up for a lost relay.
 */
static uint64_t
trip_ns(const struct vr *r)
{
	uint64_t seen_ns =
	    max_u64(vitals_latency_ns(&r->vitals), sequenced_of(r)->admission.trip_ns);
	return r->tick_ns + max_u64(r->me.config.round_trip_ns,
				min_u64(2 * seen_ns, r->me.config.view_timeout_ns));
}

static uint64_t
period_ns(const struct vr *r)
{
	return r->me.config.view_timeout_ns / PERIOD_PART + trip_ns(r);
}

/*
 * Until then, relays that have not come back count against the free slots. If the sequencer is far,
 * that is less than their trip: later ones need only arrive after these have been committed.
 */
static uint64_t
under_way_ns(const struct vr *r)
{
	const struct admission *a = &sequenced_of(r)->admission;
	if (a->relayed_ns == 0)
		return 0;
	uint64_t hold_ns = trip_ns(r);
	if (a->commit_ns != 0)
		hold_ns = min_u64(hold_ns, HOLD_COMMITS * a->commit_ns << a->spreads);
	return a->relayed_ns + max_u64(2 * sequenced_gap_ns(r), hold_ns);
}

static bool
is_full(const struct vr *r)
{
	return !sequenced_of(r)->fits(r, sequenced_of(r)->taken(r) + 1);
}

/* ---- overload ---------------------------------------------------------------------- */

static void
overload_note(struct vr *r)
{
	struct admission *a = &sequenced_of(r)->admission;
	a->crowded = true;
	if (a->review_ns != 0)
		return;
	a->review_ns = r->me.now_ns + period_ns(r);
	bool relapse = a->ended_ns != 0 && r->me.now_ns - a->ended_ns < 2 * period_ns(r);
	a->relapses = relapse ? min_u32(a->relapses + 1, RELAPSES_MAX) : 0;
	a->reviews = 0;
	a->reviewed = sequenced_of(r)->relays;
	a->returns = 0;
	a->spreads = relapse ? a->spreads : 0;
	a->spread_ns = r->me.now_ns;
	a->begun_ns = r->me.now_ns;
	a->untold |= sequenced_sequencer(r);
	sequenced_of(r)->overloads++;
}

void
sequenced_on_overload(struct vr *r)
{
	sequenced_of(r)->overflowed = true;
	if (is_leader(r))
		overload_note(r);
}

void
sequenced_admission_begin(struct vr *r)
{
	struct sequenced *s = sequenced_of(r);
	s->admission = (struct admission){.returned = s->relays};
	if (s->overflowed && vr_leads(r))
		overload_note(r);
	s->overflowed = false;
}

/* Only new requests are kept: the others would need answers, for which this step has no room. */
static void
batch_keep(struct vr *r, const struct message *m, struct outbox *out)
{
	struct batch_cursor cursor = batch_cursor(m->body, m->body_size);
	struct message request;
	while (batch_next(&cursor, &r->me.scope, &request)) {
		const struct message_header *h = request.header;
		const struct client_state *c = requests_client(&r->requests, h->sender);
		if (c->cell == 0 && h->seq > c->executed && (h->view & BFT_WHOLE) == 0 &&
		    requests_is_settled(&r->requests, c))
			requests_take(&r->requests, &request, vr_orderer(r), out);
	}
}

void
sequenced_on_overflow(struct vr *r, const struct message *m, struct outbox *out)
{
	struct sequenced *s = sequenced_of(r);
	struct admission *a = &s->admission;
	sequenced_on_overload(r);
	if (!is_leader(r))
		return;
	batch_keep(r, m, out);
	s->detour_ns = max_u64(s->detour_ns, r->me.now_ns);
	a->untold |= replica_bit(m->header->sender);
	/* By now only relays get numbers, so jitter has bunched them up. */
	if (r->me.now_ns - a->spread_ns > trip_ns(r)) {
		a->spreads = min_u32(a->spreads + 1, SPREADS_MAX);
		a->spread_ns = r->me.now_ns;
	}
}

static void
on_diverted(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	struct sequenced *s = sequenced_of(r);
	struct batch_cursor cursor = batch_cursor(m->body, m->body_size);
	struct message request;
	/* The relays so far have been plain requests, which it diverts like any other. */
	if (!set_has(s->admission.diverters, m->header->sender)) {
		apply_requeue(&r->apply, &r->log, &r->requests);
		s->admission.returned = s->relays;
	}
	s->admission.diverters |= replica_bit(m->header->sender);
	if (s->admission.review_ns == 0)
		s->admission.untold |= replica_bit(m->header->sender);
	s->detour_ns = max_u64(s->detour_ns, r->me.now_ns);
	if (sequenced_all_hold(event) && batch_next(&cursor, &r->me.scope, &request))
		requests_take(&r->requests, &request, vr_orderer(r), out);
}

/* An earlier copy may be what has come back, so the trip is not overrated after a loss. */
static void
return_note(struct vr *r, const struct message_header *first)
{
	struct admission *a = &sequenced_of(r)->admission;
	struct sent_relay *relay = &sequenced_of(r)->relay_of[first->sender];
	if (a->review_ns != 0 && relay->sent_ns >= a->begun_ns)
		a->trip_ns =
		    max_u64(r->me.now_ns - relay->sent_ns, a->trip_ns - a->trip_ns / TRIP_DECAY);
	a->returned = max_u64(a->returned, relay->ordinal);
	a->returns++;
	relay->sent_ns = 0;
	if (a->timed_slot == 0) {
		a->timed_slot = sequenced_of(r)->taken(r) + 1;
		a->timed_ns = r->me.now_ns;
	}
	if (a->review_ns == 0 && r->me.now_ns >= under_way_ns(r))
		a->returned = sequenced_of(r)->relays;
}

bool
sequenced_admit(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	const struct sequenced *s = sequenced_of(r);
	if (m->body_size == 0)
		return true;
	if (m->header->seq == 0) {
		if (is_leader(r))
			on_diverted(r, event, out);
		return false;
	}
	if (s->admission.review_ns != 0 || s->admission.returned != s->relays)
		return_note(r, (const void *)batch_cursor(m->body, m->body_size).at);
	return true;
}

uint64_t
sequenced_tell_ns(const struct vr *r)
{
	const struct admission *a = &sequenced_of(r)->admission;
	return a->untold != 0 && is_leader(r) ? a->tell_ns : TIME_NEVER;
}

void
sequenced_tell(struct vr *r, struct outbox *out)
{
	struct admission *a = &sequenced_of(r)->admission;
	const struct sequencer_order order = {
	    .admission = a->review_ns != 0 ? SEQUENCER_DIVERT : SEQUENCER_RESUME};
	sequenced_order(r, a->untold, order, out);
	a->untold = 0;
	a->tell_ns = r->me.now_ns + r->tick_ns;
}

/* Relays that should have come back by now are due again. */
static void
lost_requeue(struct vr *r)
{
	struct pool *pool = &r->requests.pool;
	uint64_t recent_ns = r->me.now_ns - min_u64(r->me.now_ns, trip_ns(r));
	/* A deaf leader's backlog never shrinks, and its relays would fill later views' logs. */
	if (r->me.now_ns - r->stamp_ns > r->me.config.view_timeout_ns)
		return;
	sequenced_of(r)->admission.requeued_ns = r->me.now_ns;
	apply_requeue(&r->apply, &r->log, &r->requests);
	for (uint32_t at = pool->first; at != 0; at = pool->cells[at - 1].next) {
		if (pool->cells[at - 1].relayed_ns > recent_ns)
			pool_order(pool, at - 1);
	}
}

void
sequenced_relays_repeat(struct vr *r)
{
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	uint64_t since_ns =
	    max_u64(sequenced_of(r)->admission.requeued_ns, sequenced_of(r)->begun_ns);
	if (is_leader(r) && r->me.now_ns - since_ns > timeout_ns &&
	    requests_waited_ns(&r->requests) > timeout_ns)
		lost_requeue(r);
}

uint64_t
sequenced_review_ns(const struct vr *r)
{
	const struct admission *a = &sequenced_of(r)->admission;
	return a->review_ns != 0 && is_leader(r) ? a->review_ns : TIME_NEVER;
}

void
sequenced_review(struct vr *r)
{
	struct admission *a = &sequenced_of(r)->admission;
	/* Slots are held for relays on their way, so the diversion itself may cause the queue. */
	bool lasts = (a->crowded && ++a->reviews < 1U << a->relapses) || is_full(r) ||
		     requests_waited_ns(&r->requests) > period_ns(r);
	/* An overload can outlast the jitter that has spread the relays out. */
	if (a->spreads > 0 && r->me.now_ns - a->spread_ns > CALM_PERIODS * period_ns(r)) {
		a->spreads--;
		a->spread_ns = r->me.now_ns;
	}
	lost_requeue(r);
	/* A burst may overflow the sequencer's reassembly buffers, and so may each repeat of it. */
	bool lossy = sequenced_of(r)->relays - a->reviewed > LOSSY_PART * a->returns;
	a->window = lasts && lossy ? a->returns : 0;
	a->reviewed = sequenced_of(r)->relays;
	a->returns = 0;
	a->crowded = false;
	a->review_ns = lasts ? r->me.now_ns + period_ns(r) : 0;
	a->ended_ns = r->me.now_ns;
	a->untold |= sequenced_sequencer(r);
}

void
sequenced_commit_note(struct vr *r)
{
	struct admission *a = &sequenced_of(r)->admission;
	uint64_t taken_ns = min_u64(r->me.now_ns - a->timed_ns + 1, r->me.config.view_timeout_ns);
	a->commit_ns = max_u64(taken_ns, a->commit_ns / 2);
	a->timed_slot = 0;
}

/* ---- relays ------------------------------------------------------------------------ */

/* The slot that the next relay may get. */
static uint64_t
relay_slot(const struct vr *r)
{
	const struct sequenced *s = sequenced_of(r);
	bool under_way = r->me.now_ns < under_way_ns(r);
	return s->taken(r) + (under_way ? s->relays - s->admission.returned : 0) + 1;
}

uint64_t
sequenced_relay_ns(const struct vr *r)
{
	if (r->requests.pool.unordered == 0 || !is_leader(r) || r->apply.moving)
		return TIME_NEVER;
	const struct sequenced *s = sequenced_of(r);
	/* What comes back to a full log is lost. In NOPaxos it would fill the next view's, too. */
	if (s->admission.crowded && !s->fits(r, relay_slot(r)))
		return is_full(r) ? TIME_NEVER : under_way_ns(r);
	if (s->admission.window != 0 && s->relays - s->admission.returned >= s->admission.window &&
	    r->me.now_ns < under_way_ns(r))
		return under_way_ns(r);
	uint64_t oldest_ns = requests_oldest_ns(&r->requests);
	if (oldest_ns <= s->begun_ns || oldest_ns <= s->detour_ns || oldest_ns == TIME_NEVER)
		return oldest_ns;
	return oldest_ns + RELAY_TICKS * r->tick_ns;
}

static const struct message_header *
oldest_take(struct vr *r)
{
	struct pool *pool = &r->requests.pool;
	uint32_t at = pool_next(pool);
	check(at != 0);
	pool->cells[at - 1].relayed_ns = r->me.now_ns;
	pool_order(pool, at - 1);
	return pool_request(pool, at - 1);
}

/* The oldest requests, for one number. Like the sequencer's batches, several must fit a frame. */
static void
batch_relay(struct vr *r, struct send *send, struct outbox *out)
{
	struct pool *pool = &r->requests.pool;
	uint32_t room = min_u32(requests_room(&r->me),
	    send->capacity - (uint32_t)sizeof(struct message_header) - BATCH_TIME_SIZE);
	uint32_t count = 0;
	uint32_t size = 0;
	bool timed = false;
	for (uint32_t at = pool_next(pool); at != 0 && count < r->me.config.batch_count_max;
	     at = pool->cells[at - 1].next) {
		if (!pool_is_free(pool, at - 1))
			continue;
		if (count > 0 && size + pool->cells[at - 1].size > room)
			break;
		size += pool->cells[at - 1].size;
		timed |= pool->cells[at - 1].timed;
		count++;
	}
	const struct letter letter = {
	    .type = MESSAGE_ORDERED,
	    .proof = PROOF_NONE,
	    .instance = r->me.config.instance,
	    .body_size = size + (timed ? BATCH_TIME_SIZE : 0),
	    .view = r->me.view,
	    .seq = count,
	};
	uint8_t *body = outbox_write(out, send, &r->me.stamp, &letter);
	send->flags |= SEND_FREE;
	if (timed)
		batch_time_write(body, 0);
	body += letter.body_size - size;
	for (; count > 0; count--) {
		const struct message_header *request = oldest_take(r);
		batch_copy(body, request, batch_padded(request->size));
		body += batch_padded(request->size);
	}
}

void
sequenced_relay(struct vr *r, struct outbox *out)
{
	struct sequenced *s = sequenced_of(r);
	struct admission *a = &s->admission;
	struct pool *pool = &r->requests.pool;
	if (!s->fits(r, relay_slot(r))) {
		a->crowded = true;
		if (is_full(r))
			sequenced_on_overload(r);
		return;
	}
	a->crowded &= a->review_ns != 0;
	/* Followers have no room for it until they hear of the commit that has made some. */
	if (a->review_ns != 0)
		r->urgent = max_u64(r->urgent, r->log.committed);
	if (r->me.now_ns >= under_way_ns(r))
		a->returned = s->relays;
	s->relay_of[pool_request(pool, pool_next(pool) - 1)->sender] =
	    (struct sent_relay){++s->relays, r->me.now_ns};
	struct send *send = outbox_send(out, sequenced_sequencer(r));
	/* A sequencer of an earlier release takes only plain requests. */
	if ((send->to & a->diverters) != 0)
		batch_relay(r, send, out);
	else
		outbox_relay(out, send, oldest_take(r));
	a->relayed_ns = r->me.now_ns;
}

void
sequenced_resubmit(struct vr *r, const struct message_header *request, struct outbox *out)
{
	const struct message_header *pending = requests_pending(&r->requests, request->sender);
	if (sequenced_of(r)->admission.review_ns != 0 && pending != NULL &&
	    pending->seq == request->seq)
		pool_unorder(
		    &r->requests.pool, requests_client(&r->requests, request->sender)->cell - 1);
	else
		outbox_relay(out, outbox_send(out, sequenced_sequencer(r)), request);
}
