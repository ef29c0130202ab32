/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An acceptor in the fast round: it votes for each request in its next slot, and never twice in one
 * slot. See fastpaxos.h. One core.
 */
#include "protocols/fastpaxos/fastpaxos.h"

/* The last slot in which this acceptor can no longer vote. */
static uint64_t
closed(const struct vr *r)
{
	return vr_leads(r) ? fastpaxos_of(r)->own_last : r->log.last;
}

void
fastpaxos_abstain(struct vr *r, uint64_t end, struct outbox *out)
{
	uint64_t last = closed(r);
	while (last < end && fastpaxos_fits(r, last + 1))
		last++;
	if (vr_leads(r))
		fastpaxos_of(r)->own_last = last;
	else if (last > r->log.last)
		fastpaxos_pad(r, last, out);
}

/* Each copy of a large request may trail later numbers, so in the end it gets a slot anyway. */
static bool
is_overdue(const struct vr *r, const struct message *m)
{
	return specpaxos_waited_ns(r, m) > r->me.config.view_timeout_ns;
}

/*
 * The slot for the request that has just come, or 0. Slots go by arrival, so after one lost request
 * an acceptor would collide in all later ones. It therefore resumes where the leader has said.
 * Nothing but speed depends on that.
 */
static uint64_t
slot_next(struct vr *r, const struct message *m)
{
	const struct message_header *h = m->header;
	struct fastpaxos *f = fastpaxos_of(r);
	const struct sequencer_stamp *stamp = (const void *)h->digest;
	if (stamp->life != f->life) {
		f->life = stamp->life;
		f->highest = f->passed = 0;
	}
	f->realigns |= f->next <= closed(r);
	if (f->realigns && h->seq > f->highest && RULE(VR_NOT_REALIGNED)) {
		f->next = f->life == f->stream.life ? f->stream.base + h->seq : closed(r) + 1;
		f->passed = h->seq - 1;
		f->realigns = false;
	}
	f->highest = max_u64(f->highest, h->seq);
	return h->seq > f->passed || is_overdue(r, m) ? f->next : 0;
}

/* The leader has a slot for each request, and moves the stream if the usual one is taken. */
static void
leader_vote(struct vr *r, const struct message *m, uint64_t seq, struct outbox *out)
{
	struct fastpaxos *f = fastpaxos_of(r);
	if (seq <= f->own_last &&
	    fastpaxos_is_picked(r, seq, fastpaxos_value(m->body, m->body_size))) {
		fastpaxos_supply(r, seq, m->body, m->body_size, out);
		f->next++;
		return;
	}
	if (seq <= f->own_last || !fastpaxos_fits(r, seq) || f->life != f->stream.life) {
		seq = f->next = f->own_last + 1;
		uint64_t number = m->header->seq > f->passed ? m->header->seq : f->highest;
		f->stream = (struct fastpaxos_stream){f->life, seq - number};
	}
	/*
	 * A duplicate has taken a slot, or many numbers were lost. Whoever joins later would never
	 * vote, and so never collide.
	 */
	uint64_t usual = f->stream.base + f->highest;
	if (seq > usual || (m->header->seq == f->highest && usual > seq + r->interval))
		f->stream.base = seq - f->highest;
	if (!fastpaxos_fits(r, seq)) {
		f->stream.base--;
		sequenced_on_overflow(r, m, out);
		return;
	}
	fastpaxos_stage(r, seq, m->body, m->body_size, out);
	requests_mark(&r->requests, m->body, m->body_size);
	f->own_last = seq;
	f->next++;
}

static void
follower_vote(struct vr *r, const struct message *m, uint64_t seq, struct outbox *out)
{
	struct fastpaxos *f = fastpaxos_of(r);
	/* Votes would take the room in a slow journal from the entries that it has yet to accept.
	 */
	bool lags = f->specpaxos.target > r->exact && disk_lag_is_long(&r->vitals.lag, &r->me);
	if (seq > r->log.last && (lags || !fastpaxos_fits(r, seq))) {
		f->realigns = true;
		f->missed = max_u64(f->missed, seq);
		return;
	}
	f->next++;
	if (seq <= r->log.last)
		return;
	if (r->log.last == r->log.committed)
		r->progress_ns = r->me.now_ns;
	fastpaxos_abstain(r, seq - 1, out);
	memcpy(log_append(&r->log, r->me.view, m->body_size), m->body, m->body_size);
	specpaxos_rehash(r, seq);
	requests_mark(&r->requests, m->body, m->body_size);
	specpaxos_remember_arrived(r, out);
}

/* A retry takes a slot like any other request, and the reply cache keeps it from running twice. */
void
fastpaxos_on_stamp(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	if (!sequenced_on_stamp(r, event, out) || !sequenced_accept(r, m->header) ||
	    m->body_size == 0 || !sequenced_all_hold(event))
		return;
	/* Clients ask it next, and only one that has a session passes anything on. */
	sequenced_of(r)->sequencer = m->header->sender - r->me.config.replicas_count;
	if (!sequenced_admit(r, event, out))
		return;
	uint64_t seq = r->active ? slot_next(r, m) : 0;
	if (seq != 0 && vr_leads(r))
		leader_vote(r, m, seq, out);
	else if (seq != 0)
		follower_vote(r, m, seq, out);
	else if (r->active && vr_leads(r))
		fastpaxos_on_late(r, m, out);
}

/* ---- VOTE -------------------------------------------------------------------------- */

/* Votes for settled slots are of no use. */
static uint64_t
unsent(const struct vr *r)
{
	return max_u64(fastpaxos_of(r)->voted, specpaxos_agreed(r)) + 1;
}

bool
fastpaxos_votes_are_due(const struct vr *r)
{
	return r->active && unsent(r) <= closed(r);
}

/* With a journal the leader's votes count when they come back to it, from the disk. */
void
fastpaxos_votes_send(struct vr *r, struct outbox *out)
{
	uint64_t words[1 + FASTPAXOS_VOTES_MAX] = {r->lives[r->me.config.self]};
	uint64_t first = unsent(r);
	uint32_t count = (uint32_t)min_u64(closed(r) - first + 1, FASTPAXOS_VOTES_MAX);
	for (uint32_t i = 0; i < count; i++)
		words[1 + i] =
		    vr_leads(r) ? fastpaxos_staged(r, first + i) : fastpaxos_logged(r, first + i);
	fastpaxos_of(r)->voted = first + count - 1;
	if (vr_leads(r) && (!r->me.config.durable || !RULE(VR_COUNTS_EARLY))) {
		for (uint32_t i = 0; i < count; i++)
			fastpaxos_tally(r, r->me.config.self, first + i, words[1 + i]);
		return;
	}
	const struct letter letter = {
	    .type = FASTPAXOS_VOTE,
	    .proof = r->me.config.protocol_proof,
	    .instance = r->me.config.instance,
	    .body_size = (1 + count) * (uint32_t)sizeof(words[0]),
	    .view = r->me.view,
	    .seq = first,
	};
	struct send *send = outbox_send(out, replica_bit(vr_primary(r)));
	memcpy(outbox_write(out, send, &r->me.stamp, &letter), words, letter.body_size);
	if (vr_leads(r))
		send->flags |= SEND_SYNCED;
}
