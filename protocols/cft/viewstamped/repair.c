/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What was lost, or was never heard: entries of the log are sent again to who asks for them;
 * who is further behind than the log reaches is told of a checkpoint, and takes the state
 * (section 5.2). Once a tick replicas look around. See replica.h. One core.
 */
#include "protocols/cft/viewstamped/replica.h"

enum {
	ORPHAN_TIMEOUTS = 4,	  /* until a transfer is cancelled whose state nobody confirms */
	ORPHAN_ASKS = 3,	  /* unanswered ones before that, since repeats may be rare */
	STUCK_TIMEOUTS = 8,	  /* without a block, until confirmations count no more */
	STUCK_TIMEOUTS_MAX = 128, /* a source whose blocks are lost raises false alarms, too */
	REST_FACTOR = 4,	  /* times as long as blocks had come is added to that */
	FETCH_AHEAD = 2,	  /* in word_note.ask: one numbered request, wherever it lies */
};

/* ---- entries ------------------------------------------------------------------------ */

/* Who has the log of this view. What the leader of sequenced requests lacks, anybody may have. */
static replica_set
sources(const struct vr *r)
{
	if (r->take.active && r->hooks.holders != NULL)
		return r->hooks.holders(r, r->gap.end);
	if (r->take.active)
		return replica_bit(r->take.from);
	return r->hooks.sequenced && vr_leads(r) ? r->me.everybody : replica_bit(vr_primary(r));
}

/* Asks the mask for a range of entries, or with `end` 0 for a state. */
static void
fetch_say(struct vr *r, struct progress_range range, replica_set to, struct outbox *out)
{
	struct word_note note = {.life = r->lives[r->me.config.self],
	    .last = range.end,
	    .ask = range.end == 0 ? r->apply.pace.misses : r->active,
	    .left = r->apply.moving ? r->apply.fetching : 0};
	struct word word = {
	    .type = VR_FETCH,
	    .view = r->me.view,
	    .seq = range.next,
	    .digest32 = (const uint8_t *)&note,
	};
	r->figures.fetches++;
	to &= member_others(&r->me);
	vr_say(r, to, &word, out);
	/*
	 * A new primary fetches entries only once its view is on disk. After a crash it could
	 * otherwise choose another log for the same view, and take late answers for entries of that
	 * one.
	 */
	bool chooses = range.end != 0 && !r->active && vr_leads(r);
	/* A state that is on its way may be gone, and all else waits until one is on disk. */
	if (to != 0 && !chooses)
		out->sends[out->sends_count - 1].flags |= SEND_FREE;
}

/* What is on its way is not asked for again. */
void
vr_repair_fetch(struct vr *r, uint64_t seq, struct outbox *out)
{
	/* Retries fall on ticks, which are rounded down. */
	if (r->me.now_ns - r->gap.asked_ns >=
	    VR_TICKS_PER_TIMEOUT / PROGRESS_RETRY_PART * r->tick_ns)
		r->gap.end = 0;
	if (!r->apply.moving && progress_ask(&r->gap, &r->log, seq))
		fetch_say(r, (struct progress_range){seq, r->gap.end}, sources(r), out);
}

static_assert(VR_AHEAD_MAX + 2 <= VR_SENDS_PER_STEP, "a step also writes to the sequencer");

void
vr_repair_fetch_ahead(struct vr *r, uint64_t seq, uint64_t last, struct outbox *out)
{
	struct word_note note = {.life = r->lives[r->me.config.self], .ask = FETCH_AHEAD};
	for (uint32_t i = 0; i < VR_AHEAD_MAX && seq <= last; i++, seq += VR_AHEAD_MAX) {
		if (r->apply.moving || !vr_log_fits(r, seq))
			return;
		note.last = min_u64(last, seq + VR_AHEAD_MAX - 1);
		r->figures.fetches++;
		vr_say(r, sources(r) & member_others(&r->me),
		    &(struct word){VR_FETCH, r->me.view, seq, (const uint8_t *)&note}, out);
	}
}

/*
 * At once, so that the next such FETCH does not replace it; also from behind an own gap. A lost
 * frame had several small entries or a part of a large one.
 */
static void
ahead_answer(struct vr *r, const struct message_header *h, uint64_t last, struct outbox *out)
{
	uint32_t size;
	if (r->hooks.first_offered != NULL && h->seq < r->hooks.first_offered(r))
		return;
	for (uint64_t seq = h->seq; seq <= last && seq - h->seq < VR_AHEAD_MAX; seq++) {
		bool here = seq > r->log.last ? vr_log_fits(r, seq) && vr_log_waits(r, seq)
					      : log_read(&r->log, seq, &size) != NULL;
		if (!here)
			continue;
		vr_order_send(r, seq, replica_bit(h->sender), out);
		r->figures.resent++;
		if (out->sends[out->sends_count - 1].large != 0)
			return;
	}
}

void
vr_repair_catch_up(struct vr *r, uint16_t replica, struct outbox *out)
{
	uint64_t seq = r->log.committed + 1;
	if (!r->apply.moving)
		fetch_say(r, (struct progress_range){seq, seq}, replica_bit(replica), out);
}

static void
checkpoint_say(const struct vr *r, replica_set to, struct outbox *out)
{
	if (r->hooks.offer != NULL) {
		r->hooks.offer(r, to, out);
		return;
	}
	struct word word = {
	    .type = BFT_CHECKPOINT,
	    .view = r->me.view,
	    .seq = r->apply.checkpoint,
	    .digest32 = r->apply.checkpoint32,
	};
	member_say(&r->me, to, &word, out);
}

/* While a view is changing its log is known to its primary alone, and only he may ask: for what is
   of an older view. */
void
vr_repair_on_fetch(struct vr *r, const struct message_header *h, struct outbox *out)
{
	const struct word_note *note = (const void *)h->digest;
	if (note->last == 0 && r->active && vr_leads(r))
		apply_pace_ask(&r->apply, note->ask, out);
	if (note->last == 0 && note->left != 0 && note->left >= r->apply.stable &&
	    note->left <= r->apply.checkpoint) {
		const struct vitals_probe kept = {.kind = PROBE_KEPT, .value = note->left};
		vitals_send(&r->vitals, replica_bit(h->sender), kept, out);
		return;
	}
	if (r->lost || h->view != r->me.view)
		return;
	if (note->last == 0) {
		if (r->apply.checkpoint >= h->seq)
			checkpoint_say(r, replica_bit(h->sender), out);
		return;
	}
	if (!r->active && (vr_primary(r) != h->sender || note->ask != 0))
		return;
	if (note->ask == FETCH_AHEAD) {
		ahead_answer(r, h, note->last, out);
		return;
	}
	struct peer *p = &r->peers[h->sender];
	bool repeats = p->fetch.view == h->view && p->fetch.seq == h->seq;
	if (repeats && vr_answer_is_queued(r, p->fetch.at_ns))
		return;
	p->fetch.view = h->view;
	p->fetch.seq = h->seq;
	p->fetch.at_ns = r->me.now_ns;
	progress_owe(&r->progress, h->sender, (struct progress_range){h->seq, note->last});
}

/* One entry, for it may be large. */
void
vr_repair_answer(struct vr *r, struct outbox *out)
{
	uint32_t peer, size;
	uint64_t seq = progress_next(&r->progress, &r->log, &peer);
	if (seq == 0)
		return;
	bool told = r->hooks.first_offered == NULL || seq >= r->hooks.first_offered(r);
	if (told && log_read(&r->log, seq, &size) != NULL) {
		vr_order_send(r, seq, replica_bit(peer), out);
		r->figures.resent++;
		return;
	}
	if (r->apply.checkpoint >= seq)
		checkpoint_say(r, replica_bit(peer), out);
	progress_cancel(&r->progress, peer);
}

/* ---- the state ------------------------------------------------------------------------ */

bool
vr_repair_is_stuck(const struct vr *r)
{
	uint64_t timeouts =
	    min_u64(STUCK_TIMEOUTS * (r->premature + UINT64_C(1)), STUCK_TIMEOUTS_MAX);
	/* The engine rests after losses, for longer on slow links, where more is at stake, too. */
	uint64_t rest_ns = REST_FACTOR * min_u64(r->apply.transferred_ns - r->transfer_ns,
					     TRANSFER_TIMEOUT_NS_MAX);
	uint64_t wait_ns = timeouts * r->me.config.view_timeout_ns + rest_ns;
	return r->undoing == 0 && apply_transfer_idle_ns(&r->apply) > wait_ns;
}

/* `m`: the CHECKPOINT that offers the state; NULL: it is the own. */
static void
transfer_to(struct vr *r, const struct message *m, struct outbox *out)
{
	/* The holder of the abandoned state may still offer it, and so undo the retreat at once. */
	bool retreats = r->apply.moving && (m == NULL || m->header->seq < r->apply.fetching);
	if (retreats)
		r->cancelled_stuck = vr_repair_is_stuck(r);
	if (retreats || vr_repair_is_stuck(r)) {
		r->stuck_on = r->apply.fetching;
		r->shunned_ns = r->me.now_ns;
	}
	r->moving_ns = r->apply.moving ? r->moving_ns : r->me.now_ns;
	if (m == NULL)
		apply_fetch(&r->apply, r->apply.checkpoint, r->apply.checkpoint32, out);
	else
		apply_fetch(
		    &r->apply, m->header->seq, m->body_size > 0 ? m->body : m->header->digest, out);
	VR_HOOK(r->hooks.on_transfer, r, m, out);
	r->transfer_ns = r->me.now_ns;
	r->confirmed_ns = r->me.now_ns;
	r->unconfirmed = 0;
}

/* The newest state may be behind a broken link. An older one, and the log after it, get a turn. */
static bool
offer_is_shunned(struct vr *r, uint64_t seq)
{
	if (seq != r->stuck_on || seq == 0)
		return false;
	if (r->apply.moving && r->apply.fetching != seq && !vr_repair_is_stuck(r))
		r->shunned_ns = r->me.now_ns;
	uint64_t timeouts = min_u64(r->premature + UINT64_C(2), STUCK_TIMEOUTS);
	return r->me.now_ns - r->shunned_ns < timeouts * r->me.config.view_timeout_ns;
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
	bool stranded = r->stranded;
	/* A peer that lags itself answers every question with an older state. */
	bool retreats = r->apply.moving && h->seq < r->apply.fetching;
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	uint64_t wait_ns = timeout_ns / 2 + (retreats ? r->premature * timeout_ns : 0);
	bool doubtful = r->me.now_ns - r->confirmed_ns > wait_ns &&
			(!retreats || r->unconfirmed >= ORPHAN_ASKS);
	bool gone = h->seq > r->apply.fetching + r->interval ||
		    (doubtful && RULE(VR_TRANSFER_ENDLESS)) || (stranded && r->apply.fetching == 0);
	uint64_t reached = apply_is_stateless(&r->apply) ? 0 : r->log.committed;
	if (h->view != r->me.view || !(stranded || h->seq > reached) || (r->apply.moving && !gone))
		return;
	if (offer_is_shunned(r, h->seq))
		return;
	if (retreats)
		r->cancelled = r->apply.fetching;
	transfer_to(r, m, out);
	r->apply.pace.misses++;
	r->figures.transfers++;
}

/*
 * The only replica with the state may be gone, and the others may need this one to reach that state
 * at all. Then it returns to its own checkpoint, and takes part with the log that it has. The
 * wait grows where confirmations are only late, for instance behind the state's own blocks.
 */
static void
transfer_tick(struct vr *r, struct outbox *out)
{
	uint32_t timeouts = max_u32(vr_view_is_doubted(r) ? 1 : ORPHAN_TIMEOUTS, r->premature);
	uint64_t wait_ns = timeouts * r->me.config.view_timeout_ns;
	bool hopes = r->me.now_ns - r->confirmed_ns < wait_ns || r->unconfirmed < ORPHAN_ASKS;
	if (hopes || r->stranded || !RULE(VR_TRANSFER_ENDLESS)) {
		r->unconfirmed++;
		bool any = r->stranded || apply_is_stateless(&r->apply);
		uint64_t seq = (any ? r->apply.fetching : r->log.committed) + 1;
		fetch_say(r, (struct progress_range){seq, 0}, r->me.everybody, out);
		return;
	}
	outbox_note(out, "stops fetching checkpoint %lu: no replica in reach keeps it",
	    r->apply.fetching, 0, 0);
	r->cancelled = r->apply.fetching;
	transfer_to(r, NULL, out);
}

/*
 * A replica whose long frames are lost may be the only one with a later state. If all others keep
 * fetching that, none is fit to lead. So a new primary drops a state that it has given up before.
 */
void
vr_repair_on_turn(struct vr *r, struct outbox *out)
{
	bool futile = r->apply.fetching == r->stuck_on &&
		      r->apply.transferred_ns <= r->transfer_ns + 2 * r->tick_ns;
	if (r->apply.moving && futile && r->undoing == 0 && !r->stranded &&
	    r->backoff.doublings == BACKOFF_DOUBLINGS_MAX)
		transfer_to(r, NULL, out);
}

/*
 * The new state may have served the oldest request. But if that has outlasted the state before, its
 * wait still counts, or a backup that keeps fetching states would never complain.
 */
static void
request_timer_resume(struct vr *r, bool fetched)
{
	uint64_t oldest_ns = r->me.now_ns - requests_waited_ns(&r->requests);
	requests_excuse(&r->requests, fetched && oldest_ns == r->oldest_ns ? r->moving_ns : 0);
	r->oldest_ns = oldest_ns;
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
	r->gap.end = 0;
	/* What was executed in vain could not be undone. */
	uint64_t undoing = r->undoing;
	r->undoing = 0;
	if (undoing != 0 && !moved->done && moved->seq >= undoing) {
		r->stranded = true;
		r->apply.fetching = 0;
		return;
	}
	r->stranded = false;
	/*
	 * Even with a whole log, replay cannot get here without this state: a sibling has a gap, or
	 * the opening state may be missing.
	 */
	bool skips = r->me.config.durable && moved->seq > r->apply.executed &&
		     (r->me.config.instances_count > 1 || r->apply.executed == 0);
	bool fetched = r->apply.moving;
	/* Where it stepped back to is committed, but not yet what the journal begins with. */
	apply_moved(&r->apply, moved, undoing == 0 || moved->seq >= undoing);
	bool advances = moved->seq > r->log.committed;
	if (moved->done && advances)
		r->premature = 0;
	if (advances || skips)
		r->log.first = moved->seq + 1;
	r->log.committed = max_u64(r->log.committed, moved->seq);
	r->log.last = r->log.last > r->log.committed ? r->log.last : r->log.committed;
	if (moved->done && moved->seq == r->apply.fetching)
		VR_HOOK(r->hooks.on_fetched, r);
	r->decided = r->decided > r->log.committed ? r->decided : r->log.committed;
	/* Rollbacks and cancelled transfers can follow each other, while no request is served. */
	if (undoing != 0 || advances || skips) {
		r->progress_ns = r->me.now_ns;
		r->change_ns = r->me.now_ns;
	}
	if (undoing == 0 && advances)
		request_timer_resume(r, fetched);
	requests_moved(&r->requests);
	if (r->exact < r->log.committed)
		r->exact = r->log.committed;
	if (r->tick_at_ns == 0)
		return; /* out of a snapshot: the journal follows */
	if (deposed && RULE(VR_DEPOSED_LEADS))
		vr_view_give_up(r, out);
	if (r->active && !vr_leads(r)) {
		log_extend(&r->log, r->me.view);
		r->hooks.acknowledge(r, out);
	}
	vr_view_advance(r, out);
	r->hooks.deliver(r, out);
}

/* ---- once a tick ------------------------------------------------------------------------ */

static void
primary_tick(struct vr *r, struct outbox *out)
{
	if (!vr_view_may_begin(r, out))
		return;
	VR_HOOK(r->hooks.leader_tick, r, out);
	replica_set behind = progress_behind(&r->progress, &r->log);
	if (r->tick % VR_TICKS_IDLE == 0)
		behind = member_others(&r->me);
	r->hooks.tell(r, behind, out);
}

/* The oldest request that waits goes to whoever can help. */
static void
remind(struct vr *r, struct outbox *out)
{
	/*
	 * A sequencer numbers every copy. A replica that hears nothing would never stop, nor would
	 * one that alone finds a request authentic, and takes it back from each no-op.
	 */
	enum { WANTED_TIMEOUTS = 16 };
	bool wanted = r->me.now_ns - r->request_ns < WANTED_TIMEOUTS * r->me.config.view_timeout_ns;
	/* Two such replicas would take each other's relays for the client's retries. */
	bool spreads = wanted || r->hooks.sequencer == NULL;
	if (RULE(VR_WAITS_ALONE) && spreads && requests_spread(&r->requests, out))
		return;
	bool sequenced = wanted && r->hooks.sequencer != NULL && r->tick % VR_REMIND_TICKS == 0 &&
			 r->wanted <= r->me.view;
	/* While commits are late, copies would lengthen the log until no view change can move it.
	 */
	sequenced &= r->log.last == r->log.committed || r->reminded <= r->log.committed;
	uint32_t sends = out->sends_count;
	if (r->active)
		requests_remind(
		    &r->requests, sequenced ? r->hooks.sequencer(r) : vr_orderer(r), out);
	if (sequenced && out->sends_count > sends)
		r->reminded = r->log.committed + 1;
}

/*
 * The primary's committed entries do not arrive. The other backups have them, and see no reason to
 * replace it. But sibling instances may need this replica, whose logs fill up behind the gap.
 */
static bool
gap_needs_state(const struct vr *r)
{
	uint64_t wait_ns =
	    backoff_timeout_ns(&r->backoff, &r->me) + 2 * r->me.config.view_timeout_ns;
	/* The gap may also be in the log with which the view began. */
	uint64_t since_ns = r->active ? r->progress_ns : r->change_ns;
	return r->me.config.instances_count > 1 && (r->active || r->take.active) && !vr_leads(r) &&
	       !r->apply.moving && (!r->active || r->decided > r->log.committed) &&
	       r->me.now_ns - since_ns > wait_ns;
}

void
vr_repair_tick(struct vr *r, struct outbox *out)
{
	r->tick++;
	if (r->me.config.durable && r->me.now_ns > r->tick_at_ns + r->me.config.view_timeout_ns)
		r->woken_ns = r->me.now_ns;
	if (vr_tick_is_late(r))
		r->paused_ns = r->me.now_ns;
	r->tick_at_ns = r->me.now_ns + r->tick_ns;
	requests_look_again(&r->requests);
	vr_probe_tick(r, out);
	if (vr_repeats_pile_up(r) && r->tick % VR_TICKS_PER_TIMEOUT != 0) {
		/* A transfer's deadlines, and the primary's pacing, need frequent questions. */
		if (r->apply.moving && r->undoing == 0 && r->tick % VR_REMIND_TICKS == 0)
			transfer_tick(r, out);
		return;
	}
	remind(r, out);
	r->say_due |= r->lost || !r->active || r->wanted > r->me.view;
	if (r->active && vr_leads(r))
		primary_tick(r, out);
	else if (r->take.active)
		vr_view_advance(r, out);
	else if (r->active)
		r->hooks.follower_tick(r, out);
	uint64_t synced = r->progress.match[r->me.config.self];
	if (r->announces || (r->active && vr_leads(r) && synced < r->log.last))
		vr_order_sync(r, out);
	if (r->apply.moving && r->undoing == 0)
		transfer_tick(r, out);
	else if (apply_is_stateless(&r->apply))
		fetch_say(r, (struct progress_range){1, 0}, r->me.everybody, out);
	else if (r->tick % VR_TICKS_PER_TIMEOUT == 0 && gap_needs_state(r))
		fetch_say(
		    r, (struct progress_range){r->log.committed + 1, 0}, r->me.everybody, out);
}
