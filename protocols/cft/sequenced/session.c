/* SPDX-License-Identifier: Apache-2.0 */
/* A replica's dealings with its sequencer. See sequenced.h. One core. */
#include "protocols/cft/sequenced/sequenced.h"

enum {
	RELAY_TICKS = 2, /* until the leader relays a request that has not come back */
	REPEAT_PART = 4, /* of the view timeout: between repeated relays, beside a round trip */
};

/* ---- stamps ------------------------------------------------------------------------ */

/* Each replica judges requests by its own MAC; one that is bad here counts as lost. */
enum verdict
sequenced_screen(const struct vr *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	uint32_t replicas = r->me.config.replicas_count;
	if (h->proof != PROOF_NONE || h->view < r->me.view || h->sender < replicas ||
	    h->sender >= replicas + r->me.config.sequencers_count)
		return VERDICT_DROP;
	if (h->type == MESSAGE_TICK)
		return m->body_size == 0 ? VERDICT_STEP : VERDICT_DROP;
	if (m->body_size == 0 || m->body_size > r->me.config.batch_size_max)
		return VERDICT_DROP;
	return requests_screen_batch(&r->requests, m->body, m->body_size, claims);
}

static void
probe_answer(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message_header *h = event->message->header;
	const struct sequencer_stamp *stamp = (const void *)h->digest;
	if (stamp->probe_ns == 0)
		return;
	const struct clocks_answer answer = {stamp->nonce, stamp->probe_ns, event->wall_us};
	uint8_t digest32[32] = {0};
	memcpy(digest32, &answer, sizeof(answer));
	vr_say(r, replica_bit(h->sender),
	    &(struct word){.type = MESSAGE_TICK, .digest32 = digest32}, out);
	out->sends[out->sends_count - 1].flags |= SEND_FREE;
}

bool
sequenced_on_stamp(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message_header *h = event->message->header;
	const struct sequencer_stamp *stamp = (const void *)h->digest;
	struct sequenced *s = sequenced_of(r);
	probe_answer(r, event, out);
	r->stamp_ns = r->me.now_ns;
	bool needs_session = s->life == 0 && vr_leads(r);
	if (h->view > r->me.view) {
		vr_view_ask(
		    r, h->view, bft_primary(&r->me.config, r->me.config.instance, h->view), out);
		/* Sessions only rise, and this one may be of an earlier cluster: nobody answers. */
		if (needs_session)
			vr_view_leave(r, h->view, out);
		return false;
	}
	if (h->view != r->me.view || r->lost)
		return false;
	if (stamp->dropped != 0 && vr_leads(r))
		requests_requeue(&r->requests);
	if (needs_session) {
		s->life = stamp->life;
		s->sequencer = h->sender - r->me.config.replicas_count;
		VR_HOOK(r->hooks.journal_view, r, out);
		vr_view_advance(r, out);
	}
	return true;
}

/* ---- the session ------------------------------------------------------------------- */

void
sequenced_order(
    const struct vr *r, replica_set to, struct sequencer_order order, struct outbox *out)
{
	order.life = r->lives[r->me.config.self];
	order.more = r->me.config.batch_count_max - 1;
	struct word word = {
	    .type = MESSAGE_SESSION,
	    .view = r->me.view,
	    .digest32 = (const uint8_t *)&order,
	};
	vr_say(r, to, &word, out);
	out->sends[out->sends_count - 1].flags |= SEND_FREE;
}

/* A sequencer to which nobody writes would pass for deaf, and so cut every view short. */
static void
sequencer_probe(const struct vr *r, struct outbox *out)
{
	bool stuck =
	    r->log.last > r->log.committed && r->backoff.doublings == BACKOFF_DOUBLINGS_MAX;
	if (stuck && r->active && r->hooks.sequencer != NULL && r->tick % VR_REMIND_TICKS == 0)
		sequenced_order(r, sequenced_sequencer(r), (struct sequencer_order){0}, out);
}

/* A leader needs a sequencer: first one is asked, then all. */
bool
sequenced_may_begin(struct vr *r, struct outbox *out)
{
	if (!vr_leads(r))
		return true;
	if (sequenced_of(r)->life != 0) {
		sequencer_probe(r, out);
		return true;
	}
	bool again = sequenced_of(r)->asked;
	sequenced_order(r, again ? sequencers_all(&r->me.config) : sequenced_sequencer(r),
	    (struct sequencer_order){0}, out);
	sequenced_of(r)->asked = true;
	return false;
}

/* The next sequencer is asked first, for the last one may be why the view has failed. */
void
sequenced_on_leave(struct vr *r)
{
	sequenced_of(r)->life = 0;
	sequenced_of(r)->asked = false;
	sequenced_of(r)->sequencer++;
}

replica_set
sequenced_sequencer(const struct vr *r)
{
	return sequencer_bit(&r->me.config, sequenced_of(r)->sequencer);
}

void
sequenced_on_enter(struct vr *r)
{
	struct sequenced *s = sequenced_of(r);
	s->synced = r->log.last;
	s->synced_ns = r->me.now_ns;
	s->announced = true;
	s->repeat_ns = 0;
	s->begun_ns = r->me.now_ns;
	s->sequencer_ns = r->me.now_ns;
}

uint64_t
sequenced_sequencer_ns(const struct vr *r)
{
	return sequenced_of(r)->sequencer_ns;
}

/* ---- requests that the sequencer has not seen -------------------------------------- */

void
sequenced_on_request(struct vr *r, const struct message *m, struct outbox *out)
{
	if ((m->header->view & CFT_DETOUR) != 0)
		sequenced_of(r)->detour_ns = r->me.now_ns;
	r->request_ns = r->me.now_ns;
	requests_take(&r->requests, m, vr_orderer(r), out);
}

/*
 * A sequencer puts the requests of one burst in one slot, up to batch_count_max. They may be too
 * large for that, or arrive one by one, so this is not relied on after an overflow.
 */
static bool
relay_shares_slot(const struct vr *r)
{
	const struct sequenced *s = sequenced_of(r);
	return s->repeat_ns == 0 && s->sharing_ns == r->me.now_ns &&
	       s->sharing < r->me.config.batch_count_max;
}

uint64_t
sequenced_relay_ns(const struct vr *r)
{
	if (r->requests.pool.unordered == 0 || !r->active || !vr_leads(r) || r->apply.moving ||
	    sequenced_of(r)->life == 0)
		return TIME_NEVER;
	/* What comes back to a full log is lost. In NOPaxos it would fill the next view's, too. */
	if (!vr_log_fits(r, max_u64(r->heard, r->log.last) + 1))
		return TIME_NEVER;
	const struct sequenced *s = sequenced_of(r);
	if (r->me.now_ns < s->relayed_ns && s->relayed > r->log.last &&
	    !vr_log_fits(r, s->relayed + 1) && !relay_shares_slot(r))
		return s->relayed_ns;
	uint64_t oldest_ns = requests_oldest_ns(&r->requests);
	if (oldest_ns <= sequenced_of(r)->begun_ns || oldest_ns <= sequenced_of(r)->detour_ns ||
	    oldest_ns == TIME_NEVER)
		return oldest_ns;
	return oldest_ns + RELAY_TICKS * r->tick_ns;
}

/* How long a relay may take to come back. The round trip need not have been configured. */
static uint64_t
relay_trip_ns(const struct vr *r)
{
	return r->tick_ns + max_u64(r->me.config.round_trip_ns, 2 * vitals_latency_ns(&r->vitals));
}

void
sequenced_relay(struct vr *r, struct outbox *out)
{
	struct pool *pool = &r->requests.pool;
	uint32_t at = pool_next(pool);
	struct sequenced *s = sequenced_of(r);
	check(at != 0);
	struct send *send = outbox_send(out, sequenced_sequencer(r));
	outbox_relay(out, send, pool_request(pool, at - 1));
	pool_order(pool, at - 1);
	if (relay_shares_slot(r)) {
		s->sharing++;
		return;
	}
	uint64_t last = max_u64(r->heard, r->log.last);
	s->sharing = 1;
	s->sharing_ns = r->me.now_ns;
	s->relayed = max_u64(last, r->me.now_ns < s->relayed_ns ? s->relayed : 0) + 1;
	s->relayed_ns = r->me.now_ns + max_u64(2 * sequenced_gap_ns(r), relay_trip_ns(r));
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

static void
repeat_arm(struct vr *r)
{
	struct sequenced *s = sequenced_of(r);
	if (s->repeat_ns == 0)
		s->repeat_ns =
		    r->me.now_ns + r->me.config.view_timeout_ns / REPEAT_PART + relay_trip_ns(r);
}

void
sequenced_on_overflow(struct vr *r, const struct message *m, struct outbox *out)
{
	if (!r->active || !vr_leads(r))
		return;
	batch_keep(r, m, out);
	repeat_arm(r);
}

uint64_t
sequenced_repeat_ns(const struct vr *r)
{
	const struct sequenced *s = sequenced_of(r);
	return s->repeat_ns != 0 && r->active && vr_leads(r) ? s->repeat_ns : TIME_NEVER;
}

void
sequenced_repeat(struct vr *r)
{
	bool backlog = r->requests.pool.unordered > 0 || r->heard > r->log.last;
	/* A deaf leader's backlog never shrinks, and its relays would fill later views' logs. */
	bool hears = r->me.now_ns - r->stamp_ns <= r->me.config.view_timeout_ns;
	sequenced_of(r)->repeat_ns = 0;
	apply_requeue(&r->apply, &r->log, &r->requests);
	/* A paused sequencer drops relays, and then no overflow tells of them. */
	if (backlog && hears)
		repeat_arm(r);
}
