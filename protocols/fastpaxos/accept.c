/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A follower in the classic round. A SYNC proposes all slots of the leader's log; the follower
 * replaces the votes that differ from it, and acknowledges. See fastpaxos.h. One core.
 */
#include "protocols/fastpaxos/fastpaxos.h"

/* Do the staged entries, and the own ones between them, make the leader's log? */
static bool
is_proven(const struct vr *r)
{
	const struct specpaxos *a = specpaxos_of(r);
	if (a->target <= r->log.last && specpaxos_hash(r, a->target) == a->target_hash)
		return true;
	uint64_t hash = specpaxos_hash(r, r->exact);
	for (uint64_t seq = r->exact + 1; seq <= a->target; seq++) {
		uint32_t size;
		const uint8_t *batch = vr_log_waits(r, seq) ? vr_log_waiting(r, seq, &size)
							    : log_read(&r->log, seq, &size);
		if (batch == NULL)
			return false;
		hash = specpaxos_chain(hash, batch, size);
	}
	return hash == a->target_hash;
}

/* Is the own entry known to be the leader's? */
static bool
is_same(const struct vr *r, uint64_t seq)
{
	if (seq > r->log.last)
		return false;
	return vr_log_waits(r, seq) ? fastpaxos_staged(r, seq) == fastpaxos_logged(r, seq)
				    : seq <= fastpaxos_of(r)->proven;
}

/* Has the own request lost this slot, and got no other one nearby? */
static bool
has_lost(const struct vr *r, uint64_t seq)
{
	uint64_t value = seq <= r->log.last ? fastpaxos_logged(r, seq) : FASTPAXOS_NONE;
	if (value == FASTPAXOS_NONE || !RULE(VR_LOSERS_DROPPED))
		return false;
	for (uint64_t at = seq - min_u64(seq - 1, FASTPAXOS_NEAR); at <= seq + FASTPAXOS_NEAR;
	     at++) {
		uint32_t size;
		const uint8_t *batch = at <= r->exact ? log_read(&r->log, at, &size) : NULL;
		if ((batch != NULL ? fastpaxos_value(batch, size) : fastpaxos_staged(r, at)) ==
		    value)
			return false;
	}
	return true;
}

/*
 * A request that lost waits in the pool as if its client had sent it here. So the view's timer
 * runs, and the leader hears of it and sends it to the sequencer, unless it has a slot for it.
 */
static void
loser_propose(struct vr *r, uint64_t seq, struct outbox *out)
{
	uint32_t size;
	const uint8_t *batch = log_read(&r->log, seq, &size);
	struct batch_cursor cursor = batch_cursor(batch, size);
	struct message request;
	specpaxos_of(r)->displaced++;
	if (batch_next(&cursor, &r->me.scope, &request))
		requests_take(&r->requests, &request, vr_orderer(r), out);
}

/* Takes the staged entries from `first` on, up to the first request that loses its slot. */
static void
entries_adopt(struct vr *r, uint64_t first, struct outbox *out)
{
	uint64_t end = first - 1;
	bool lost = false;
	while (!lost && end < specpaxos_of(r)->target && vr_log_waits(r, end + 1))
		lost = has_lost(r, ++end);
	if (lost)
		loser_propose(r, end, out);
	fastpaxos_adopt(r, first, end, out);
	apply_requeue(&r->apply, &r->log, &r->requests);
	specpaxos_of(r)->arranged += end - first + 1;
	fastpaxos_of(r)->realigns = true;
}

static void
entries_fetch(struct vr *r, uint64_t first, struct outbox *out)
{
	progress_note(&r->gap, &r->me, first);
	if (first <= r->gap.end && r->me.now_ns - r->gap.asked_ns < fastpaxos_patience_ns(r))
		return;
	r->gap.end = min_u64(progress_window_open(&r->gap, &r->me, first), specpaxos_of(r)->target);
	fastpaxos_fetch(r, first, out);
}

void
fastpaxos_accept(struct vr *r, struct outbox *out)
{
	struct fastpaxos *f = fastpaxos_of(r);
	uint64_t target = f->specpaxos.target;
	f->accepts = false;
	if (!r->active || vr_leads(r))
		return;
	uint64_t end = r->exact = specpaxos_agreed(r);
	if (target > max_u64(end, f->proven) && is_proven(r))
		f->proven = target;
	while (end < target && is_same(r, end + 1))
		end++;
	if (end > r->exact) {
		r->exact = end;
		specpaxos_remember_exact(r, out);
	}
	if (end < target && vr_log_waits(r, end + 1)) {
		entries_adopt(r, end + 1, out);
		f->accepts = true;
		return;
	}
	if (end < target)
		entries_fetch(r, end + 1, out);
	else if (max_u64(f->asked, f->missed) > end)
		fastpaxos_abstain(r, max_u64(f->asked, f->missed), out);
	vr_order_acknowledge(r, out);
	vr_order_decide(r, r->decided, out);
}

/* If the leader has lost numbers, a request that found no room here has an earlier slot. */
static void
stream_follow(struct fastpaxos *f, struct fastpaxos_stream stream)
{
	int64_t lost = (int64_t)(f->stream.base - stream.base);
	if (stream.life != f->stream.life && f->stream.life != 0)
		f->missed = 0;
	else if (stream.life == f->stream.life && lost > 0)
		f->missed -= min_u64(f->missed, (uint64_t)lost);
	f->realigns |= stream.life != f->stream.life || lost != 0;
	f->stream = stream;
}

void
fastpaxos_on_sync(struct vr *r, const struct message *m, struct outbox *out)
{
	struct fastpaxos *f = fastpaxos_of(r);
	const struct summary *summary = (const void *)m->body;
	const struct sequenced_tail *tail = (const void *)sequenced_tail_of(r, m);
	const struct fastpaxos_tail *own = (const void *)(tail + 1);
	uint64_t seq = m->header->seq;
	if (!sequenced_on_sync(r, m, out))
		return;
	if (r->log.last == r->log.committed)
		r->progress_ns = r->me.now_ns;
	if (seq >= f->specpaxos.target) {
		f->specpaxos.target = seq;
		f->specpaxos.target_hash = tail->base;
		stream_follow(f, own->stream);
		f->asked = own->asked;
	}
	/* The leader lacks votes, which may have been lost. */
	if (own->asked > seq)
		f->voted = min_u64(f->voted, seq);
	f->accepts = true;
	vr_order_decide(r, summary->committed, out);
}

/* The leader may know nothing of a slot whose votes were lost. */
void
fastpaxos_follower_tick(struct vr *r, struct outbox *out)
{
	struct fastpaxos *f = fastpaxos_of(r);
	(void)out;
	f->accepts |= f->specpaxos.target > r->exact;
	f->accepts |= f->missed > r->log.last && fastpaxos_fits(r, r->log.last + 1);
	if (r->me.now_ns - r->progress_ns >= r->tick_ns)
		f->voted = min_u64(f->voted, f->specpaxos.target);
}
