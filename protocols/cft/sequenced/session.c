/* SPDX-License-Identifier: Apache-2.0 */
/* A replica's dealings with its sequencer. See sequenced.h. One core. */
#include "protocols/cft/sequenced/sequenced.h"

enum { SESSION_TIMEOUTS = 5 }; /* that a new leader waits for a sequencer, beside a round trip */
enum { HEAD_START_TIMEOUTS = 32 }; /* at most: half the longest timeout */

/* ---- stamps ------------------------------------------------------------------------ */

/* Each replica judges requests by its own MAC; one that is bad here counts as lost. */
enum verdict
sequenced_screen(const struct vr *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	uint32_t replicas = r->me.config.replicas_count;
	if (h->proof != PROOF_NONE || (h->view < r->me.view && h->type != MESSAGE_TICK) ||
	    h->sender < replicas || h->sender >= replicas + r->me.config.sequencers_count)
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
	vr_probe_tell_clock(r, replica_bit(h->sender), 0, &answer, out);
	if (stamp->scarce == 0 || !vr_leads(r))
		return;
	r->relayed_nonce = stamp->nonce;
	vitals_send(&r->vitals, member_others(&r->me),
	    (struct vitals_probe){.clock = answer, .kind = VITALS_ASK}, out);
}

/* The session of a view that this replica has led, and has left without one. */
static bool
session_is_late(const struct vr *r, uint64_t view)
{
	return view >= sequenced_of(r)->opened &&
	       bft_primary(&r->me.config, r->me.config.instance, view) == r->me.config.self;
}

/* The sequencers that views have failed with. Another leader may have failed with the only one that
   works for this one. */
static replica_set
sequencers_tried(const struct sequenced *s)
{
	return s->tried_leading != 0 ? s->tried_leading : s->tried;
}

/* A later answer may be that of a sequencer that was down, and no head start is as long. */
static bool
race_is_open(const struct vr *r)
{
	const struct sequenced_race *race = &sequenced_of(r)->race;
	return race->losers != 0 &&
	       r->me.now_ns - race->asked_ns <= HEAD_START_TIMEOUTS * r->me.config.view_timeout_ns;
}

/* A sound sequencer may be distant, or answer behind the requests of an old session. */
static void
race_judge(struct vr *r, replica_set winner)
{
	struct sequenced *s = sequenced_of(r);
	replica_set tried = sequencers_tried(s);
	if ((winner & tried) != 0 && !race_is_open(r))
		s->race = (struct sequenced_race){
		    sequencers_all(&r->me.config) & ~tried, r->me.view, s->asked_ns};
}

/* A loser's answer, also for a view that has ended, shows how long a race must wait for it. */
static void
loser_time(struct vr *r, const struct message_header *h)
{
	struct sequenced *s = sequenced_of(r);
	if (!set_has(s->race.losers, h->sender) || h->view != s->race.view || !race_is_open(r))
		return;
	s->outrun_ns = max_u64(s->outrun_ns, r->me.now_ns - s->race.asked_ns);
	s->race.losers = 0;
}

bool
sequenced_on_stamp(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message_header *h = event->message->header;
	const struct sequencer_stamp *stamp = (const void *)h->digest;
	struct sequenced *s = sequenced_of(r);
	loser_time(r, h);
	if (h->view < r->me.view) {
		s->slow |= session_is_late(r, h->view);
		s->stale_ns = r->me.now_ns;
		return false;
	}
	probe_answer(r, event, out);
	r->stamp_ns = r->me.now_ns;
	if (h->type != MESSAGE_TICK)
		r->ordered_ns = r->me.now_ns;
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
		race_judge(r, replica_bit(h->sender));
		s->life = stamp->life;
		r->sessionless = false;
		s->opened = h->view + 1;
		s->slow &= r->me.now_ns - s->asked_ns > r->me.config.view_timeout_ns;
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

/* How much longer than a timeout the untried sequencers are asked alone. */
static uint64_t
head_start_ns(const struct vr *r)
{
	if (r->backoff.doublings < BACKOFF_DOUBLINGS_MAX || sequencers_tried(sequenced_of(r)) == 0)
		return 0;
	return sequenced_of(r)->outrun_ns;
}

/* First one sequencer is asked, then all. But those that views have failed with must not win. */
static replica_set
sequencers_asked(const struct vr *r)
{
	const struct sequenced *s = sequenced_of(r);
	replica_set all = sequencers_all(&r->me.config);
	uint64_t alone_ns = r->me.config.view_timeout_ns + head_start_ns(r);
	bool early = s->asked_ns == 0 || r->me.now_ns - s->asked_ns < alone_ns;
	replica_set tried = sequencers_tried(s);
	if (tried != 0 && early)
		return all & ~tried;
	return s->asked_ns != 0 ? all : sequenced_sequencer(r);
}

bool
sequenced_may_begin(struct vr *r, struct outbox *out)
{
	if (!vr_leads(r))
		return true;
	if (sequenced_of(r)->life != 0) {
		sequencer_probe(r, out);
		sequenced_relays_repeat(r);
		return true;
	}
	const struct sequencer_order order = {
	    .admission = sequenced_of(r)->overflowed ? SEQUENCER_BEGIN_DIVERTED : 0};
	sequenced_order(r, sequencers_asked(r), order, out);
	if (sequenced_of(r)->asked_ns == 0)
		sequenced_of(r)->asked_ns = max_u64(r->me.now_ns, 1);
	return false;
}

/* A sequencer that has proved slow is awaited for as long as it is heard at all. */
uint64_t
sequenced_session_ns(const struct vr *r)
{
	const struct sequenced *s = sequenced_of(r);
	if (s->life != 0 || s->asked_ns == 0 || r->active || r->lost)
		return TIME_NEVER;
	uint64_t since_ns = max_u64(s->asked_ns + head_start_ns(r), s->slow ? s->stale_ns : 0);
	/* Its link may deliver in bursts. */
	uint64_t timeouts = s->slow ? GAPS_TIMEOUTS_MAX + 1 : SESSION_TIMEOUTS;
	return max_u64(since_ns, r->woken_ns) + r->vitals.gap_ns + r->me.config.round_trip_ns +
	       timeouts * r->me.config.view_timeout_ns;
}

/* Adds this view's sequencer. A dead one is never tried, so a repeat also begins a new round. */
static replica_set
tried_add(const struct vr *r, replica_set tried)
{
	replica_set used = sequenced_sequencer(r);
	tried = (tried & used) != 0 ? used : tried | used;
	return tried == sequencers_all(&r->me.config) ? 0 : tried;
}

/* The next sequencer is asked first, for the last one may be why the view has failed. */
void
sequenced_on_leave(struct vr *r)
{
	struct sequenced *s = sequenced_of(r);
	if (s->life != 0)
		s->tried = tried_add(r, s->tried);
	if (s->life != 0 && s->asked_ns != 0)
		s->tried_leading = tried_add(r, s->tried_leading);
	r->sessionless |= s->asked_ns != 0 && s->life == 0;
	if (r->backoff.doublings == 0) {
		s->tried = s->tried_leading = s->race.losers = 0;
		s->outrun_ns = 0;
	}
	s->overflowed = s->overflowed && r->backoff.doublings > 0;
	s->life = 0;
	s->asked_ns = 0;
	s->sequencer++;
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
	sequenced_admission_begin(r);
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
