/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What was lost, or was never heard: entries of the log are sent again to who asks for them;
 * who is further behind than the log reaches is told of a checkpoint, and takes the state
 * (section 5.2). Once a tick replicas look around. See replica.h. One core.
 */
#include "protocols/vr/replica.h"

enum { ORPHAN_TIMEOUTS = 4 }; /* until a transfer is cancelled whose state nobody confirms */

/* ---- entries ------------------------------------------------------------------------ */

/* Who has the log of this view. What NOPaxos' leader lacks, anybody may have. */
static uint64_t
sources(const struct vr *r)
{
	if (r->take.active)
		return replica_bit(r->take.from);
	return r->numbered.on && vr_leads(r) ? r->me.everybody : replica_bit(vr_primary(r));
}

/* Entries `seq` to `end`; `end` 0: a state, which anybody may have. */
static void
fetch_say(struct vr *r, uint64_t seq, uint64_t end, struct outbox *out)
{
	struct word_note note = {.life = r->lives[r->me.config.self],
	    .last = end,
	    .ask = end == 0 ? r->pace.misses : r->active,
	    .left = r->fetching};
	struct word word = {
	    .type = VR_FETCH,
	    .view = r->me.view,
	    .seq = seq,
	    .digest32 = (const uint8_t *)&note,
	};
	r->figures.fetches++;
	uint64_t to = (end == 0 ? r->me.everybody : sources(r)) & member_others(&r->me);
	vr_say(r, to, &word, out);
	/* A state that is on its way may be gone, and all else waits until one is on disk. */
	if (to != 0)
		out->sends[out->sends_count - 1].flags |= SEND_FREE;
}

/* What is on its way is not asked for again. */
void
vr_repair_fetch(struct vr *r, uint64_t seq, struct outbox *out)
{
	bool late = r->me.now_ns - r->fetched_ns >= VR_FETCH_TICKS * r->tick_ns;
	uint64_t end = seq;
	if (r->moving || (seq <= r->fetched_end && !late))
		return;
	while (end - seq + 1 < VR_FETCH_ENTRIES && !vr_log_waits(r, end + 1))
		end++;
	r->fetched_ns = r->me.now_ns;
	r->fetched_end = end;
	fetch_say(r, seq, end, out);
}

static void
checkpoint_say(const struct vr *r, uint64_t to, struct outbox *out)
{
	if (r->arrival.on) {
		vr_arrival_offer(r, to, out);
		return;
	}
	struct word word = {
	    .type = BFT_CHECKPOINT,
	    .view = r->me.view,
	    .seq = r->checkpoint,
	    .digest32 = r->checkpoint32,
	};
	member_say(&r->me, to, &word, out);
}

/* While a view is changing its log is known to its primary alone, and only he may ask: for what is
   of an older view. */
void
vr_repair_on_fetch(struct vr *r, const struct message_header *h, struct outbox *out)
{
	struct peer *p = &r->peers[h->sender];
	const struct word_note *note = (const void *)h->digest;
	if (note->last == 0)
		vr_pace_ask(r, note->ask, out);
	if (note->last == 0 && note->left != 0 && note->left >= r->stable &&
	    note->left <= r->checkpoint) {
		const struct probe kept = {.kind = PROBE_KEPT, .value = note->left};
		vr_probe_send(r, replica_bit(h->sender), kept, out);
		return;
	}
	if (r->lost || h->view != r->me.view)
		return;
	if (note->last == 0) {
		if (r->checkpoint >= h->seq)
			checkpoint_say(r, replica_bit(h->sender), out);
		return;
	}
	if (!r->active && (vr_primary(r) != h->sender || note->ask != 0))
		return;
	p->answer_next = h->seq;
	p->answer_end = note->last;
	r->answers |= replica_bit(h->sender);
}

/* One entry, for it may be large. */
void
vr_repair_answer(struct vr *r, struct outbox *out)
{
	uint32_t peer = (uint32_t)__builtin_ctzll(r->answers);
	struct peer *p = &r->peers[peer];
	uint32_t size;
	bool owed =
	    p->answer_next != 0 && p->answer_next <= p->answer_end && p->answer_next <= r->last;
	if (!owed) {
		r->answers &= ~replica_bit(peer);
		return;
	}
	bool told = !r->numbered.on || p->answer_next >= vr_sync_first(r);
	if (told && vr_log_read(r, p->answer_next, &size) != NULL) {
		vr_order_send(r, p->answer_next++, replica_bit(peer), out);
		r->figures.resent++;
		return;
	}
	if (r->checkpoint >= p->answer_next)
		checkpoint_say(r, replica_bit(peer), out);
	r->answers &= ~replica_bit(peer);
}

/* ---- the state ------------------------------------------------------------------------ */

static void
transfer_to(struct vr *r, uint64_t seq, const struct arrival_checkpoint *target, struct outbox *out)
{
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_TRANSFER;
	d->seq = seq;
	memcpy(d->digest, target->state32, 32);
	if (r->arrival.on) {
		r->arrival.fetching_hash = target->hash;
		vr_remember_hash(r, seq, target->hash, out);
	}
	/* Speculation ends here; the log stays whole from the checkpoint on, for transfer_tick().
	 */
	if (r->numbered.on) {
		r->executed = r->checkpoint;
		r->delivered = r->checkpoint;
		r->numbered.checkpoints_count = 0;
		r->numbered.undoing = 0; /* a pending rollback gets no answer of its own */
	}
	r->moving = true;
	r->fetching = seq;
	r->confirmed_ns = r->me.now_ns;
}

/*
 * Others keep two checkpoints: one that is on its way is given up when it is neither, or when
 * nobody confirms it. Who could not undo what it has executed needs any, below what is committed,
 * too.
 */
void
vr_repair_on_checkpoint(struct vr *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct arrival_checkpoint target = {0};
	bool stranded = r->numbered.stranded;
	bool doubtful = r->me.now_ns - r->confirmed_ns > r->me.config.view_timeout_ns / 2;
	bool gone =
	    h->seq > r->fetching + r->interval || doubtful || (stranded && r->fetching == 0);
	if (h->view != r->me.view || !(stranded || h->seq > r->committed) || (r->moving && !gone))
		return;
	if (r->arrival.on)
		memcpy(&target, m->body, sizeof(target));
	else
		memcpy(target.state32, h->digest, 32);
	transfer_to(r, h->seq, &target, out);
	r->pace.misses++;
	r->figures.transfers++;
}

/*
 * The only replica with the state may be gone, and the others may need this one to reach that state
 * at all. Then it returns to its own checkpoint, and takes part with the log that it has.
 */
static void
transfer_tick(struct vr *r, struct outbox *out)
{
	uint64_t wait_ns =
	    r->me.config.view_timeout_ns * (vr_view_is_doubted(r) ? 1 : ORPHAN_TIMEOUTS);
	if (r->me.now_ns - r->confirmed_ns < wait_ns || r->numbered.stranded) {
		fetch_say(r, (r->numbered.stranded ? r->fetching : r->committed) + 1, 0, out);
		return;
	}
	struct arrival_checkpoint own = {
	    .hash = r->arrival.on && r->checkpoint != 0 ? vr_arrival_hash(r, r->checkpoint) : 0};
	memcpy(own.state32, r->checkpoint32, 32);
	outbox_note(
	    out, "stops fetching checkpoint %lu: no replica in reach keeps it", r->fetching, 0, 0);
	transfer_to(r, r->checkpoint, &own, out);
}

/*
 * The state is that of some replica's checkpoint: committed, whoever of the siblings has
 * asked for it. Entries at or below it are dropped, for they may be what was given up.
 */
void
vr_repair_on_state(struct vr *r, const struct moved *moved, struct outbox *out)
{
	/* Slots were committed without this primary: it has been deposed. */
	bool deposed = moved->seq > r->decided && vr_leads(r) && (r->active || r->take.active) &&
		       r->me.config.instances_count > 1;
	r->fetched_end = 0;
	vr_bundle_forget(r);
	/* What was executed in vain could not be undone. */
	uint64_t undoing = r->numbered.undoing;
	r->numbered.undoing = 0;
	if (undoing != 0 && !moved->done && moved->seq >= undoing) {
		r->numbered.stranded = true;
		r->fetching = 0;
		return;
	}
	r->numbered.stranded = false;
	r->moving = false;
	r->executed = moved->seq;
	r->delivered = moved->seq;
	/* Where it stepped back to is committed, but not yet what the journal begins with. */
	if (moved->seq > r->stable && (undoing == 0 || moved->seq >= undoing))
		r->stable = moved->seq;
	if (moved->seq > r->committed) {
		r->committed = moved->seq;
		r->first = moved->seq + 1;
	}
	r->last = r->last > r->committed ? r->last : r->committed;
	if (r->arrival.on && moved->done && moved->seq == r->fetching) {
		r->arrival.hashes[moved->seq % r->slots_count] = r->arrival.fetching_hash;
		vr_arrival_rehash(r, moved->seq + 1);
	}
	r->decided = r->decided > r->committed ? r->decided : r->committed;
	if (moved->state_digest32 != NULL && moved->seq > r->checkpoint) {
		r->checkpoint = moved->seq;
		memcpy(r->checkpoint32, moved->state_digest32, 32);
	}
	r->progress_ns = r->me.now_ns;
	r->change_ns = r->me.now_ns;
	r->requests.head_ns = r->me.now_ns;
	requests_moved(&r->requests);
	if (r->numbered.exact < r->committed)
		r->numbered.exact = r->committed;
	if (r->tick_at_ns == 0)
		return; /* out of a snapshot: the journal follows */
	if (deposed)
		vr_view_give_up(r, out);
	if (r->active && !vr_leads(r)) {
		vr_log_append(r);
		vr_order_acknowledge(r, out);
	}
	vr_view_advance(r, out);
	vr_order_deliver(r, out);
}

/* ---- once a tick ------------------------------------------------------------------------ */

static void
primary_tick(struct vr *r, struct outbox *out)
{
	uint64_t behind = 0;
	if (!vr_numbered_may_begin(r, out))
		return;
	if (r->arrival.on)
		vr_arrival_tick(r, out);
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		if (i != r->me.config.self && r->peers[i].acked < r->last)
			behind |= replica_bit(i);
	}
	if (r->tick % VR_TICKS_IDLE == 0)
		behind = member_others(&r->me);
	vr_order_tell(r, behind, true, out);
}

/* The oldest request that waits goes to whoever can help. */
static void
remind(const struct vr *r, struct outbox *out)
{
	const struct pool *pool = &r->requests.pool;
	if (!r->active || pool->first == 0)
		return;
	const struct message_header *oldest = pool_request(pool, pool->first - 1);
	bool widely = r->tick % VR_FETCH_TICKS == 0;
	/* A view change takes a majority that waits, and the client may reach this replica alone.
	 */
	if (widely && r->wanted > r->me.view && member_others(&r->me) != 0)
		outbox_relay(out, outbox_send(out, member_others(&r->me)), oldest);
	else if (widely && r->numbered.on)
		requests_remind(&r->requests, vr_numbered_sequencer(r), out);
	else
		requests_remind(&r->requests, vr_orderer(r), out);
}

void
vr_repair_tick(struct vr *r, struct outbox *out)
{
	r->tick++;
	r->tick_at_ns = r->me.now_ns + r->tick_ns;
	requests_look_again(&r->requests);
	remind(r, out);
	vr_probe_tick(r, out);
	r->say_due |= r->lost || !r->active || r->wanted > r->me.view;
	if (r->active && vr_leads(r))
		primary_tick(r, out);
	else if (r->take.active)
		vr_view_advance(r, out);
	else if (r->active && r->arrival.on)
		vr_arrange_tick(r, out);
	else if (r->active && r->heard > r->last)
		vr_repair_fetch(r, vr_sync_missing(r), out);
	uint64_t synced = r->peers[r->me.config.self].acked;
	if (r->announces || (r->active && vr_leads(r) && synced < r->last))
		vr_order_sync(r, out);
	if (r->moving && r->numbered.undoing == 0)
		transfer_tick(r, out);
}
