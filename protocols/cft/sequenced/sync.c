/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the logs of NOPaxos have no request for, and how replicas agree on it: by SYNCs within a
 * view (section 5.5), by merging logs between views (5.4). Requests need no such care, for at a
 * number all have the same. See numbered.h. One core.
 */
#include "protocols/cft/viewstamped/replica.h"

/* ---- no-ops as bits ------------------------------------------------------------------- */

/* Slots that messages tell of: with a journal the log has more. */
static uint64_t
places(const struct vr *r)
{
	return VR_LOG_INTERVALS * r->interval;
}

static uint32_t
words_count(const struct protocol_config *config)
{
	return (VR_LOG_INTERVALS * config->checkpoint_interval + 63) / 64;
}

size_t
vr_sync_size(const struct protocol_config *config)
{
	size_t kept = config->durable ? vr_sync_tail_size_max(config) : 0;
	return bft_rounded((1 + (size_t)config->replicas_count) * words_count(config) * 8 + kept);
}

void
vr_sync_init(struct vr *r, void *memory)
{
	r->numbered.words = words_count(&r->me.config);
	r->numbered.taken = memory;
	r->numbered.changes = r->numbered.taken + r->numbered.words;
	r->numbered.kept =
	    (uint8_t *)(r->numbered.changes + r->me.config.replicas_count * r->numbered.words);
}

uint32_t
vr_sync_tail_size_max(const struct protocol_config *config)
{
	return (uint32_t)sizeof(struct numbered_tail) + words_count(config) * 8;
}

uint32_t
vr_sync_tail_size(const struct vr *r)
{
	const struct numbered *n = &r->numbered;
	return n->on ? (uint32_t)(sizeof(struct numbered_tail) + n->words * 8) : 0;
}

static const uint8_t *
tail_of(const struct vr *r, const struct message *m)
{
	return m->body + vr_summary_size(&r->me.config);
}

static void
bit_set(const struct vr *r, uint64_t *bits, uint64_t seq)
{
	uint64_t at = seq % places(r);
	bits[at / 64] |= 1ull << (at % 64);
}

/* `end` is the end of the log that the bits are of. */
static bool
bit_at(const struct vr *r, const uint64_t *bits, uint64_t end, uint64_t seq)
{
	uint64_t at = seq % places(r);
	return seq <= end && end - seq < places(r) && (bits[at / 64] >> (at % 64) & 1) != 0;
}

uint64_t
vr_sync_first(const struct vr *r)
{
	uint64_t seq = r->log.last < places(r) ? 1 : r->log.last + 1 - places(r);
	return seq > r->log.first ? seq : r->log.first;
}

/* Those of the own log. */
static void
noops_list(const struct vr *r, uint64_t *bits)
{
	for (uint64_t seq = vr_sync_first(r); seq <= r->log.last && seq <= r->numbered.noop_last;
	     seq++) {
		uint32_t size;
		if (log_read(&r->log, seq, &size) != NULL && size == 0)
			bit_set(r, bits, seq);
	}
}

void
vr_sync_tail_write(const struct vr *r, uint8_t *tail)
{
	struct numbered_tail head = {
	    .life = r->numbered.life,
	    .sequencer = r->numbered.sequencer,
	    .base = r->numbered.base,
	    .first = vr_sync_first(r),
	};
	uint64_t *bits = (uint64_t *)(void *)(tail + sizeof(head));
	if (r->arrival.on) {
		head.base = vr_arrival_hash(r, r->log.last);
		head.first = vr_sync_agreed(r);
	}
	memcpy(tail, &head, sizeof(head));
	if (r->arrival.on)
		return;
	memset(bits, 0, r->numbered.words * 8);
	noops_list(r, bits);
}

/* ---- within a view ---------------------------------------------------------------------- */

uint64_t
vr_sync_agreed(const struct vr *r)
{
	const struct numbered *n = &r->numbered;
	bool leads = vr_leads(r) && !r->arrival.on;
	/* What is committed is of every later log. */
	uint64_t exact = n->exact > r->log.committed ? n->exact : r->log.committed;
	return !n->on || leads || exact > r->log.last ? r->log.last : exact;
}

uint64_t
vr_sync_deadline(const struct vr *r)
{
	const struct numbered *n = &r->numbered;
	uint64_t slots = (r->interval + NUMBERED_SYNC_SLOTS - 1) / NUMBERED_SYNC_SLOTS;
	if (!r->active || !vr_leads(r) || n->life == 0)
		return TIME_NEVER;
	if (!n->announced || r->log.last >= n->synced + slots)
		return 0;
	if ((n->synced < r->urgent && n->synced < r->log.last) ||
	    (r->told < r->urgent && r->told < r->log.committed))
		return 0;
	uint64_t at_ns = r->arrival.on ? vr_arrival_sync_ns(r) : TIME_NEVER;
	if (r->log.last == r->log.committed && r->told == r->log.committed)
		return at_ns;
	uint64_t usual_ns = n->synced_ns + r->tick_ns / NUMBERED_SYNC_PART;
	return usual_ns < at_ns ? usual_ns : at_ns;
}

void
vr_sync_send(struct vr *r, uint64_t to, struct outbox *out)
{
	struct numbered *n = &r->numbered;
	if (to == member_others(&r->me)) {
		r->told = r->log.committed;
		n->synced = r->log.last;
		n->synced_ns = r->me.now_ns;
		n->announced = n->life != 0;
		r->arrival.collision = false;
		n->syncs++;
		vr_order_sync(r, out);
	}
	vr_view_summarize(r, VR_SYNC, to, out);
}

/* No request is there, whatever has come. */
static void
noop_put(struct vr *r, uint64_t seq)
{
	struct numbered *n = &r->numbered;
	if (seq <= r->log.last)
		log_void(&r->log, seq);
	else
		vr_log_write(r, seq, 0);
	n->noop_last = seq > n->noop_last ? seq : n->noop_last;
}

/* The first slot of which it is not known here whether it is a no-op. */
static uint64_t
inexact_first(const struct vr *r)
{
	return (r->numbered.exact > r->log.committed ? r->numbered.exact : r->log.committed) + 1;
}

/* Does the leader's log, which ends at `end`, begin beyond it? */
static bool
is_behind(const struct vr *r, uint64_t end)
{
	return r->numbered.on && !vr_leads(r) && inexact_first(r) + places(r) <= end;
}

uint64_t
vr_sync_missing(const struct vr *r)
{
	return is_behind(r, r->heard) && RULE(VR_NOOPS_GONE) ? r->log.committed + 1
							     : r->log.last + 1;
}

bool
vr_sync_learn(struct vr *r, uint64_t first, uint64_t end, const uint64_t *bits)
{
	bool any = false;
	for (uint64_t seq = first; seq <= end && (seq <= r->log.last || vr_log_fits(r, seq));
	     seq++) {
		if (bit_at(r, bits, end, seq)) {
			noop_put(r, seq);
			any = true;
		}
		r->numbered.exact = seq;
	}
	return any;
}

void
vr_sync_on_sync(struct vr *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	const uint8_t *tail = tail_of(r, m);
	struct numbered_tail head;
	struct summary summary;
	memcpy(&summary, m->body, sizeof(summary));
	memcpy(&head, tail, sizeof(head));
	if (h->view > r->me.view || (h->view == r->me.view && !r->active && !r->take.active)) {
		vr_view_ask(r, h->view, h->sender, out);
		return;
	}
	if (h->view != r->me.view || !r->active || vr_leads(r))
		return;
	r->numbered.life = head.life;
	r->numbered.sequencer = head.sequencer;
	r->heard = h->seq > r->heard ? h->seq : r->heard;
	if (is_behind(r, h->seq)) {
		vr_repair_fetch(r, r->log.committed + 1, out);
		return;
	}
	if (r->arrival.on) {
		vr_arrange_on_sync(r, h->seq, head.base, out);
		vr_order_acknowledge(r, out);
		vr_order_decide(r, summary.committed, out);
		return;
	}
	uint64_t first = inexact_first(r);
	if (vr_sync_learn(r, first, h->seq, (const uint64_t *)(const void *)(tail + sizeof(head))))
		vr_remember_noops(r, first, h->seq, tail, out);
	vr_numbered_advance(r, out);
	vr_order_acknowledge(r, out);
	vr_order_decide(r, summary.committed, out);
}

/* ---- between views ------------------------------------------------------------------------ */

void
vr_sync_on_change(struct vr *r, const struct message *m)
{
	const struct numbered *n = &r->numbered;
	if (r->arrival.on) {
		struct numbered_tail head;
		memcpy(&head, tail_of(r, m), sizeof(head));
		vr_choose_on_change(
		    r, m, vr_summary_size(&r->me.config) + vr_sync_tail_size(r), head.first);
	} else if (n->on)
		memcpy(n->changes + m->header->sender * n->words,
		    tail_of(r, m) + sizeof(struct numbered_tail), n->words * 8);
}

/* Adds the no-ops of replica i, whose log ends at `last`: those above what is committed here. */
static void
noops_add(struct vr *r, uint32_t i, uint64_t last)
{
	struct numbered *n = &r->numbered;
	uint64_t seq = r->log.committed < n->noops_first ? n->noops_first : r->log.committed + 1;
	for (; seq <= n->noops_end; seq++) {
		if (bit_at(r, n->changes + i * n->words, last, seq))
			bit_set(r, n->taken, seq);
	}
}

/*
 * "if any log has a NO-OP in that slot, the result is a NO-OP" (5.4): that view's leader has
 * answered nothing there. Of older views nothing counts, for they may know of none that was undone
 * since.
 */
void
vr_sync_merge(struct vr *r, uint64_t log_view, uint64_t end)
{
	struct numbered *n = &r->numbered;
	if (!n->on || r->arrival.on)
		return;
	memset(n->taken, 0, n->words * 8);
	n->noops_end = end;
	/* There is a bit for each place of a log: below that, they would be another slot's. */
	n->noops_first = end < places(r) ? 1 : end + 1 - places(r);
	if (vr_log_view(r) == log_view) {
		uint64_t *own = n->changes + r->me.config.self * n->words;
		memset(own, 0, n->words * 8);
		noops_list(r, own);
		noops_add(r, r->me.config.self, r->log.last);
	}
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		bool counts = p->change.summary.log_view == log_view || !RULE(VR_NOOPS_OF_ALL);
		if (p->change.view == r->me.view && counts && RULE(VR_NOOPS_FORGOTTEN))
			noops_add(r, i, p->change.last);
	}
}

void
vr_sync_take(struct vr *r, const struct message *m)
{
	struct numbered *n = &r->numbered;
	struct numbered_tail head;
	if (!n->on)
		return;
	memcpy(&head, tail_of(r, m), sizeof(head));
	if (n->words > 0)
		memcpy(n->taken, tail_of(r, m) + sizeof(head), n->words * 8);
	n->noops_end = m->header->seq;
	n->noops_first = head.first;
	n->life = head.life;
	n->sequencer = head.sequencer;
	n->base = head.base;
}

bool
vr_sync_is_noop(const struct vr *r, uint64_t seq)
{
	return r->numbered.on && !r->arrival.on &&
	       bit_at(r, r->numbered.taken, r->numbered.noops_end, seq);
}

void
vr_sync_put(struct vr *r, uint64_t first, uint64_t end)
{
	for (uint64_t seq = first; seq <= end; seq++) {
		if (vr_sync_is_noop(r, seq))
			noop_put(r, seq);
	}
}

/* Requests above the newest checkpoint are as if never executed: see requests_undone(). */
void
vr_sync_undo(struct vr *r, struct outbox *out)
{
	struct numbered *n = &r->numbered;
	for (uint64_t seq = r->apply.delivered; seq > r->apply.checkpoint; seq--) {
		uint32_t size;
		const uint8_t *batch = log_read(&r->log, seq, &size);
		if (batch != NULL)
			requests_undone(&r->requests, batch, size);
	}
	apply_rollback(r->apply.checkpoint, out);
	r->apply.moving = true;
	n->undoing = r->apply.checkpoint + 1;
	r->apply.executed = r->apply.checkpoint;
	r->apply.delivered = r->apply.checkpoint;
	n->checkpoints_count = 0;
	n->rollbacks++;
}

/* "an ousted leader" has executed what may be in no log but its own. */
uint64_t
vr_sync_keep(struct vr *r, uint64_t same, struct outbox *out)
{
	uint64_t first = r->log.committed + 1; /* that is executed as something else than it was */
	if (!r->numbered.on)
		return same;
	if (r->arrival.on)
		first = same + 1;
	for (uint64_t seq = first; seq <= same; seq++) {
		uint32_t size;
		bool known = log_read(&r->log, seq, &size) != NULL;
		/* Whoever sent the no-ops has only the state there: it may be one. */
		known &= seq >= r->numbered.noops_first || !RULE(VR_NOOPS_BELOW);
		bool empty = vr_sync_is_noop(r, seq);
		/* This one wanted a no-op there, and found no majority for it. */
		if (!known || (size == 0 && !empty))
			same = seq - 1;
		else if (first == seq && (size == 0) == empty)
			first++;
	}
	if (r->apply.delivered >= first && !r->apply.moving && RULE(VR_NOT_UNDONE)) {
		outbox_note(out, "undoes %lu requests that its view no longer has",
		    r->apply.delivered > r->log.committed ? r->apply.delivered - r->log.committed
							  : 0,
		    0, 0);
		vr_sync_undo(r, out);
	}
	vr_sync_put(r, first, same);
	return same;
}

/* ---- checkpoints ahead of what is committed ------------------------------------------------- */

void
vr_sync_checkpoint(struct vr *r, uint64_t seq, const uint8_t *state32)
{
	struct numbered *n = &r->numbered;
	check(n->checkpoints_count < NUMBERED_CHECKPOINTS_MAX);
	struct numbered_checkpoint *c = &n->checkpoints[n->checkpoints_count++];
	c->seq = seq;
	memcpy(c->state32, state32, sizeof(c->state32));
}

bool
vr_sync_checkpoint_next(struct vr *r, struct numbered_checkpoint *checkpoint)
{
	struct numbered *n = &r->numbered;
	if (n->checkpoints_count == 0 || n->checkpoints[0].seq > r->log.committed)
		return false;
	*checkpoint = n->checkpoints[0];
	n->checkpoints_count--;
	memmove(n->checkpoints, n->checkpoints + 1, n->checkpoints_count * sizeof(*checkpoint));
	return true;
}
