/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica with a journal (engine/disk/durable.h) writes there, and how it goes on from that
 * after a crash. Each record is a message with a struct log_mark, whose `log` is 1 + the view whose
 * log has the batch, or 0 if the batch has just come:
 *
 *     PREPARE         the batch at (view, op-number), once, as it comes
 *     START-VIEW      the log is that of `view` from here on
 *     DO-VIEW-CHANGE  struct stand: `view` has been asked for; or where the replica stands
 *     SYNC            a protocol's own records: see hooks.replay
 *
 * Backups have a batch on disk before PREPARE-OK leaves, and all have the number of a view there
 * before anything is said in it. The primary's PREPARE does not wait: it counts itself among the
 * majority when its own copy is on disk, as a PREPARE-OK to itself tells. So there is one sync on
 * the way of an operation, and what is committed is on the disks of a majority.
 *
 * Thus others may have more of a view's log than its primary finds on its disk. It would fill
 * those places anew: so it never leads that view again, and asks for the next one. Only its very
 * first batch or read waits for the disk: an empty journal would not tell that it has led. A backup
 * goes on where it was. See replica.h. One core.
 */
#include "protocols/cft/viewstamped/remember.h"

/* The lives follow. */
struct stand {
	uint64_t normal_view;
	uint32_t active;
	uint32_t lost;
};

/* ---- writing -------------------------------------------------------------------- */

void
vr_remember_entry(const struct vr *r, uint64_t seq, struct outbox *out)
{
	struct log_record record = {
	    .type = VR_PREPARE,
	    .awaited = r->active && (!vr_leads(r) || r->me.quorum == 1 || r->hooks.sequenced ||
					(seq == 1 && RULE(VR_FIRST_UNAWAITED))),
	    .view = r->me.view,
	    .seq = seq,
	    .first = vr_remember_first(r),
	};
	if (__builtin_expect(!r->me.config.durable, 1))
		return;
	record.body = vr_log_waiting(r, seq, &record.body_size);
	log_keep(&r->log, &record, out);
}

void
vr_remember_stand(const struct vr *r, uint64_t view, struct outbox *out)
{
	uint8_t body[sizeof(struct stand) + sizeof(r->lives)];
	struct stand stand = {
	    .normal_view = r->normal_view,
	    .active = r->active && view == r->me.view,
	    .lost = r->lost,
	};
	uint32_t lives_size = r->me.config.replicas_count * 8u;
	struct log_record record = {
	    .type = VR_DO_VIEW_CHANGE,
	    .awaited = true,
	    .view = view,
	    .seq = r->log.last,
	    .first = vr_remember_first(r),
	    .body = body,
	    .body_size = (uint32_t)sizeof(stand) + lives_size,
	};
	if (!r->me.config.durable)
		return;
	memcpy(body, &stand, sizeof(stand));
	memcpy(body + sizeof(stand), r->lives, lives_size);
	log_keep(&r->log, &record, out);
}

void
vr_remember_start(const struct vr *r, struct outbox *out)
{
	struct log_record record = {
	    .type = VR_START_VIEW,
	    .awaited = true,
	    .view = r->me.view,
	    .seq = r->log.last,
	    .first = r->take.first,
	};
	if (r->me.config.durable)
		log_keep(&r->log, &record, out);
}

/* An entry of the log; and one that waits at its place. */
static void
slot_restate(const struct vr *r, uint64_t seq, struct outbox *out)
{
	struct log_record record = {
	    .type = VR_PREPARE,
	    .awaited = true,
	    .view = r->me.view,
	    .seq = seq,
	    .first = vr_remember_first(r),
	};
	struct log_record waiting = record;
	record.body = log_read(&r->log, seq, &record.body_size);
	record.log = r->normal_view + 1;
	record.view = log_at(&r->log, seq)->id.term;
	if (record.body != NULL)
		log_keep(&r->log, &record, out);
	if ((r->active && seq <= r->log.last && !r->log.stages_apart) || !vr_log_waits(r, seq))
		return;
	waiting.body = vr_log_waiting(r, seq, &waiting.body_size);
	log_keep(&r->log, &waiting, out);
}

bool
vr_restate(const void *self, uint64_t part, struct outbox *out)
{
	const struct vr *r = self;
	uint64_t seq = r->apply.stable + part;
	uint64_t end = r->apply.executed + VR_AHEAD_INTERVALS * r->interval;
	end = r->log.last > end ? r->log.last : end;
	/* A rollback lowers `executed`, but entries that were accepted before it still wait. */
	if (end < r->apply.stable + r->log.slots_count)
		end = r->apply.stable + r->log.slots_count;
	if (part == 0) {
		vr_remember_stand(r, r->me.view, out);
		VR_HOOK(r->hooks.restate, r, out);
	} else if (seq <= end) {
		slot_restate(r, seq, out);
	}
	return seq <= end;
}

/*
 * Records that were skipped for want of a state must go before this replica does anything. On top
 * of a later snapshot they would count again, and displace what it has journalled since.
 */
uint64_t
vr_restate_first(const void *self)
{
	const struct vr *r = self;
	return r->skipped && r->tick_at_ns == 0 ? UINT64_MAX : 1;
}

/* ---- reading -------------------------------------------------------------------- */

/* What was committed when the record was written, as far as it is here. */
static void
commit(struct vr *r, const struct log_mark *mark)
{
	uint32_t size;
	uint64_t before = r->log.committed;
	while (r->log.committed < mark->committed) {
		uint64_t seq = r->log.committed + 1;
		bool here = seq >= mark->first ? vr_log_gather(r, seq)
					       : log_read(&r->log, seq, &size) != NULL;
		if (!here)
			break;
		vr_log_commit(r, mark->first);
	}
	if (mark->first != UINT64_MAX && r->log.committed > before)
		VR_HOOK(r->hooks.on_replaced, r, before + 1);
}

static void
on_entry(struct vr *r, const struct message *m, const struct log_mark *mark)
{
	const struct message_header *h = m->header;
	bool of_log = mark->log != 0;
	if (!vr_log_fits(r, h->seq) || m->body_size > r->me.config.batch_size_max)
		return;
	bool taken = r->active && h->seq <= r->log.last && !r->log.stages_apart;
	if (of_log ? mark->log != r->normal_view + 1 || h->seq != r->log.last + 1
		   : h->view != r->me.view || taken)
		return;
	bool arrived = of_log && r->log.stages_apart;
	uint8_t *batch = of_log ? log_append(&r->log, arrived ? r->me.view : h->view, m->body_size)
				: vr_log_write(r, h->seq, m->body_size);
	if (m->body_size > 0)
		memcpy(batch, m->body, m->body_size);
	if (of_log)
		VR_HOOK(r->hooks.replay_appended, r);
	else if (r->active)
		log_extend(&r->log, r->me.view);
	if (of_log && h->seq == r->log.committed + 1 && h->seq <= mark->committed)
		vr_log_commit(r, UINT64_MAX);
}

/*
 * The first record of a journal tells all; later ones add only what has changed since, for
 * where a state was fetched that is not on disk the log has not come so far.
 */
static void
on_stand(struct vr *r, const struct message *m)
{
	const struct message_header *h = m->header;
	struct stand stand;
	uint32_t lives_size = r->me.config.replicas_count * 8u;
	if (m->body_size != sizeof(stand) + lives_size)
		return;
	memcpy(&stand, m->body, sizeof(stand));
	memcpy(r->lives, m->body + sizeof(stand), lives_size);
	if (!r->resumed) {
		r->lost = stand.lost != 0;
		r->active = stand.active != 0;
		r->normal_view = stand.normal_view;
		vr_view_assign(r, h->view);
	} else if (h->view > r->me.view) {
		VR_HOOK(r->hooks.before_leave, r);
		r->active = false;
		vr_view_assign(r, h->view);
	}
}

/* A lone replica commits its no-ops before it writes the record that holds them. */
static void
on_sync(struct vr *r, const struct message *m, const struct log_mark *mark)
{
	VR_HOOK(r->hooks.replay, r, m, mark);
	commit(r, mark);
}

static void
on_start(struct vr *r, const struct message_header *h, const struct log_mark *mark)
{
	uint64_t first = mark->first > r->log.committed ? mark->first : r->log.committed + 1;
	uint64_t end = h->seq > r->log.committed ? h->seq : r->log.committed;
	if (h->view != r->me.view || r->active || r->log.committed < mark->committed)
		return;
	for (uint64_t seq = first; seq <= end; seq++) {
		if (!vr_log_gather(r, seq))
			return;
	}
	log_replace(&r->log, (struct log_id){first, r->me.view}, end);
	VR_HOOK(r->hooks.on_replaced, r, first);
	r->exact = end;
	r->active = true;
	r->announces |= r->lost; /* the crash may have come before the announcement */
	r->recovered_before = true;
	r->lost = false;
	r->normal_view = r->me.view;
	log_extend(&r->log, r->me.view);
}

void
vr_remember(struct vr *r, const struct message *m, struct outbox *out)
{
	struct log_mark mark;
	memcpy(&mark, m->header->digest, sizeof(mark));
	/*
	 * A state was fetched that never came to the disk. Nothing has been said since: all is as
	 * if what came then had been lost, but for views.
	 */
	bool needs_state = r->me.config.instances_count > 1 || r->apply.executed == 0;
	bool behind =
	    log_is_behind(&r->log, &mark) || (needs_state && r->apply.executed + 1 < mark.base);
	if (!behind)
		commit(r, &mark);
	if (m->header->type == VR_DO_VIEW_CHANGE)
		on_stand(r, m);
	else if (m->header->type == VR_START_VIEW && !behind)
		on_start(r, m->header, &mark);
	else if (m->header->type == VR_PREPARE && !behind)
		on_entry(r, m, &mark);
	else if (m->header->type == VR_SYNC && !behind)
		on_sync(r, m, &mark);
	r->decided = r->decided > r->log.committed ? r->decided : r->log.committed;
	r->remembered = behind ? 0 : mark.committed;
	r->skipped |= behind;
	r->resumed = true;
	r->hooks.deliver(r, out);
}

/* The first moment of this life, of whatever kind it is. */
void
vr_remember_begin(struct vr *r, struct outbox *out)
{
	r->ahead = VR_AHEAD_INTERVALS * r->interval;
	if (r->lost)
		vr_remember_stand(r, r->me.view, out);
	if (r->lost || !r->resumed)
		return;
	r->change_ns = r->me.now_ns;
	r->siblings.executed_ns = r->me.now_ns;
	r->requests.head_ns = r->me.now_ns;
	requests_moved(&r->requests);
	apply_requeue(&r->apply, &r->log, &r->requests);
	r->say_due = !r->active;
	VR_HOOK(r->hooks.resume, r);
	if (vr_leads(r) && (r->me.quorum > 1 || r->hooks.sequenced) && RULE(VR_LEADS_AGAIN))
		vr_view_give_up(r, out);
}

uint64_t
vr_accepted_view(const void *self)
{
	return vr_log_view(self);
}

bool
vr_accepted(const void *self, struct delivery *d)
{
	const struct vr *r = self;
	d->batch = log_read(&r->log, d->seq, &d->batch_size);
	return d->batch != NULL;
}
