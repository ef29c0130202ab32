/* SPDX-License-Identifier: Apache-2.0 */
/* See probe.h. One core. */
#include "protocols/cft/sequencer.h"
#include "protocols/vr/replica.h"

enum {
	ASK_TICKS = 4,
	ALIVE_TIMEOUTS = 3, /* configured view timeouts that an answer counts for */
	SLOW_TIMEOUTS = 2,  /* configured view timeouts that a primary puts up with a slow disk */
	SLOW_FACTOR = 8,    /* by which a majority's disks must be faster */
	SLOW_TICK_PART = 2, /* a disk that takes less of a tick is never slow */
	DISK_PENDING_MAX = 16,
	RESIGNATIONS_MAX = 8,
};

void
vr_probe_send(const struct vr *r, uint64_t to, struct probe probe, struct outbox *out)
{
	const struct letter letter = {
	    .type = VR_PROBE,
	    .proof = r->me.config.protocol_proof,
	    .instance = r->me.config.instance,
	    .body_size = sizeof(probe),
	};
	if (to == 0)
		return;
	struct send *send = outbox_send(out, to);
	memcpy(outbox_write(out, send, &r->me.stamp, &letter), &probe, sizeof(probe));
	if (probe.kind != PROBE_RENEWED)
		send->flags |= probe.kind == PROBE_DISK ? SEND_SYNCED : SEND_FREE;
}

static struct probe
question(const struct vr *r, enum probe_kind kind)
{
	return (struct probe){
	    .clock = {.nonce = r->me.config.nonce, .sent_ns = r->me.now_ns},
	    .kind = kind,
	    .timed = r->probes.timed,
	};
}

void
vr_probe_ask(struct vr *r, struct outbox *out)
{
	vr_probe_send(r, member_others(&r->me), question(r, PROBE_ASK), out);
	if (r->probes.timed)
		clocks_probed(&r->probes.clocks);
}

void
vr_probe_on_stamp(struct vr *r, const struct event *event, struct outbox *out)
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

/* ---- who is alive ------------------------------------------------------------------- */

static uint64_t
alive_ns(const struct vr *r, uint64_t heard_ns)
{
	return heard_ns == 0 ? 0 : heard_ns + ALIVE_TIMEOUTS * r->me.config.view_timeout_ns;
}

uint64_t
vr_probe_alive_ns(const struct vr *r)
{
	uint64_t at_ns = vr_leads(r) ? TIME_NEVER : alive_ns(r, r->peers[vr_primary(r)].fit_ns);
	uint64_t sequencer_ns = alive_ns(r, r->probes.sequencer_ns);
	return r->numbered.on && r->active && sequencer_ns < at_ns ? sequencer_ns : at_ns;
}

static bool
is_fit(const struct vr *r)
{
	uint32_t reached = 1;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		reached += alive_ns(r, r->peers[i].probed_ns) > r->me.now_ns;
	return !r->lost && !r->moving && (r->backoff == 0 || reached >= r->me.quorum);
}

/* ---- disks -------------------------------------------------------------------------- */

static bool
leads_slowly(const struct vr *r)
{
	return r->active && vr_leads(r) && r->probes.disk_ns > r->tick_ns / SLOW_TICK_PART;
}

/* The primary's journal limits the whole service, so it resigns if a majority would do better. */
static void
on_disk(struct vr *r, uint64_t latency_ns, struct outbox *out)
{
	struct probes *p = &r->probes;
	uint32_t faster = 0;
	p->disk_due_ns = 0;
	p->disk_pending = 0;
	p->disk_ns += latency_ns / 4 - p->disk_ns / 4;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *peer = &r->peers[i];
		faster += alive_ns(r, peer->fit_ns) > r->me.now_ns &&
			  peer->disk_ns < p->disk_ns / SLOW_FACTOR;
	}
	if (!leads_slowly(r) || faster < r->me.quorum) {
		p->slow_ns = 0;
		return;
	}
	if (p->slow_ns == 0)
		p->slow_ns = r->me.now_ns;
	uint64_t wait_ns = SLOW_TIMEOUTS * r->me.config.view_timeout_ns << p->resignations;
	if (r->me.now_ns - p->slow_ns < wait_ns || latency_ns < p->disk_ns)
		return;
	outbox_note(out, "gives up view %lu: its disk takes %lu us, far longer than the others'",
	    r->me.view, p->disk_ns / 1000, 0);
	p->resignations += p->resignations < RESIGNATIONS_MAX;
	p->slow_ns = 0;
	vr_view_give_up(r, out);
}

/* ---- events ------------------------------------------------------------------------- */

void
vr_probe_on_message(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	struct peer *peer = &r->peers[m->header->sender];
	struct probe probe;
	memcpy(&probe, m->body, sizeof(probe));
	switch (probe.kind) {
	case PROBE_ASK:
		/* A backup keeps readings, too: the replica that it succeeds may be the
		 * tie-breaker. */
		r->probes.timed |= probe.timed != 0;
		probe.kind = PROBE_ANSWER;
		probe.clock.wall_us = event->wall_us;
		probe.disk_ns = r->probes.disk_ns;
		probe.fit = is_fit(r);
		vr_probe_send(r, replica_bit(m->header->sender), probe, out);
		break;
	case PROBE_ANSWER:
		peer->probed_ns = r->me.now_ns;
		peer->disk_ns = probe.disk_ns;
		if (probe.fit != 0)
			peer->fit_ns = r->me.now_ns;
		if (r->probes.timed)
			clocks_take(&r->probes.clocks, event, &probe.clock, out);
		break;
	case PROBE_DISK:
		if (m->own && probe.clock.sent_ns <= r->me.now_ns)
			on_disk(r, r->me.now_ns - probe.clock.sent_ns, out);
		break;
	case PROBE_KEPT:
		if (probe.value == r->fetching)
			r->confirmed_ns = r->me.now_ns;
		break;
	case PROBE_RENEW:
		vr_lives_on_renewal(r, m->header->sender, probe, out);
		break;
	case PROBE_RENEWED:
		vr_lives_on_renewed(r, m->header->sender, &probe);
		break;
	default:
		break;
	}
}

/* A new primary cannot begin while the replica whose log it chose does not answer. */
static bool
source_is_gone(const struct vr *r)
{
	return r->take.active && vr_leads(r) && r->take.from != r->me.config.self &&
	       r->take.next <= r->take.end && r->backoff > 0 &&
	       r->me.now_ns - r->change_ns > r->me.config.view_timeout_ns &&
	       alive_ns(r, r->peers[r->take.from].probed_ns) <= r->me.now_ns;
}

void
vr_probe_tick(struct vr *r, struct outbox *out)
{
	if (r->renewal != 0) {
		const struct probe renew = {
		    .clock.sent_ns = r->me.now_ns, .value = r->renewal, .kind = PROBE_RENEW};
		vr_probe_send(r, member_others(&r->me), renew, out);
	}
	if (source_is_gone(r))
		vr_view_give_up(r, out);
	if ((r->tick % ASK_TICKS == 0 && r->backoff > 0) || leads_slowly(r))
		vr_probe_ask(r, out);
	if (!r->me.config.durable || r->probes.disk_last == r->last ||
	    r->probes.disk_due_ns > r->me.now_ns)
		return;
	r->probes.disk_last = r->last;
	r->probes.disk_due_ns = r->me.now_ns + (r->tick_ns << r->probes.disk_pending);
	r->probes.disk_pending += r->probes.disk_pending < DISK_PENDING_MAX;
	vr_probe_send(r, replica_bit(r->me.config.self), question(r, PROBE_DISK), out);
}
