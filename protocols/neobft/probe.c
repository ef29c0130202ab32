/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A PROBE is a request that is none, behind which all replicas take a checkpoint. A replica that
 * has lost its memory needs one of its own numbered. If it cannot exchange these with a
 * sequencer that serves the others, no view change will help it, so its peers relay both ways. See
 * replica.h. One core.
 */
#include "protocols/neobft/replica.h"

enum {
	DIRECT_TICKS = 2 * NEOBFT_TICKS_PER_TIMEOUT, /* of a new life, for its first PINGs */
	DETOUR_TICKS = 4,			     /* between two PROBEs through the peers */
	RELAY_TICKS = 4 * NEOBFT_TICKS_PER_TIMEOUT,  /* after which a peer has to ask again */
};

static replica_set
source_bit(const struct neobft *r)
{
	return replica_bit(r->me.config.replicas_count + neobft_source(r));
}

static void
relay(replica_set to, const struct message_header *h, struct outbox *out)
{
	if (to == 0)
		return;
	struct send *send = outbox_send(out, to);
	outbox_relay(out, send, h);
	send->flags |= SEND_FREE;
}

/* ---- the replica that asks ----------------------------------------------------------------- */

/* It echoes the latest TICK, so that no replay displaces it. The MAC is for the sequencer. */
static void
probe_send(const struct neobft *r, bool direct, struct outbox *out)
{
	const struct source *s = &r->sources[neobft_source(r)];
	const struct probe_echo echo = {
	    .sequencer = direct ? 0 : neobft_source(r),
	    .pulses = direct ? s->pulses : r->overheard.pulses,
	};
	struct draft draft = {.type = NEOBFT_PROBE,
	    .view = direct ? s->life : r->overheard.life,
	    .digest32 = &echo,
	    .flags = SEND_FREE,
	    .proof = PROVEN_BY(PROOF_MAC),
	    .seq = r->nonce};
	member_send(&r->me, source_bit(r) | (direct ? 0 : member_others(&r->me)), &draft, out);
}

void
neobft_probe_tick(struct neobft *r, bool recovers, struct outbox *out)
{
	bool needed = recovers && (r->probe == 0 || r->probe_rank != r->start.rank);
	bool detours = needed && r->tick > DIRECT_TICKS && r->tick % DETOUR_TICKS == 0;
	if (needed || neobft_view_is_doubted(r))
		probe_send(r, !detours, out);
	/* Its number may have come after the checkpoint that covers it. */
	if (recovers && !r->stranded && !r->tail)
		neobft_sync_recover(r, out);
	if (r->tick % RELAY_TICKS == 0)
		r->relayed = 0;
}

static bool
is_own(const struct neobft *r, const struct message *m)
{
	const struct probe *probe = (const void *)m->header->digest;
	return m->body_size == 0 && probe->replica == r->me.config.self && probe->nonce == r->nonce;
}

static void
slot_note(struct neobft *r, uint64_t seq)
{
	/* Any slot of it will do, and replays must not keep it ahead of what is stable. */
	if (r->probe != 0 && r->probe_rank == r->start.rank && r->probe < seq)
		return;
	r->probe = seq;
	r->probe_rank = r->start.rank;
}

static bool
is_of_log(const struct neobft *r, const struct message_header *h)
{
	return h->view == r->start.life && replica_bit(h->sender) == source_bit(r);
}

/* A state transfer may have overtaken it, so the slot may be outside the log. */
bool
neobft_probe_is_awaited(const struct neobft *r, const struct message *m)
{
	const struct message_header *h = m->header;
	return r->silent && r->active && is_of_log(r, h) && h->seq > r->start.number &&
	       is_own(r, m);
}

void
neobft_probe_on_stamp(struct neobft *r, const struct message *m)
{
	const struct message_header *h = m->header;
	const struct tick *tick = (const void *)h->digest;
	if (h->type == MESSAGE_ORDERED && neobft_probe_is_awaited(r, m))
		slot_note(r, neobft_slot_of(r, h->seq));
	if (h->type == MESSAGE_TICK && r->active && is_of_log(r, h) &&
	    (h->view != r->overheard.life || tick->pulses > r->overheard.pulses))
		r->overheard = (struct overheard){h->view, tick->pulses};
}

void
neobft_probe_on_logged(struct neobft *r, const struct message *m, uint64_t seq, struct outbox *out)
{
	const struct probe *probe = (const void *)m->header->digest;
	if (r->silent && is_own(r, m))
		slot_note(r, seq);
	if (probe->replica < r->me.config.replicas_count)
		relay(r->relayed & replica_bit((uint32_t)probe->replica), m->header, out);
}

/* ---- its peers ----------------------------------------------------------------------------- */

/* Only the sequencer can judge it. A forged one costs a copy of each TICK. */
bool
neobft_probe_fits(const struct neobft *r, const struct message *m)
{
	const struct message_header *h = m->header;
	return m->own || (h->proof == PROOF_MAC && h->sender < r->me.config.replicas_count &&
			     h->sender != r->me.config.self);
}

void
neobft_probe_on_message(struct neobft *r, const struct message *m, struct outbox *out)
{
	const struct probe_echo *echo = (const void *)m->header->digest;
	if (m->own) {
		disk_lag_on_probe(&r->lag, m->header->seq);
	} else if (r->active && echo->sequencer == neobft_source(r)) {
		r->relayed |= replica_bit(m->header->sender);
		relay(source_bit(r), m->header, out);
	}
}

void
neobft_probe_on_pulse(const struct neobft *r, const struct message_header *h, struct outbox *out)
{
	if (r->active && is_of_log(r, h))
		relay(r->relayed, h, out);
}
