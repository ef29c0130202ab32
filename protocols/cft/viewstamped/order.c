/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The parts of the normal case (section 4.1) that all modes use: PREPAREs, their acknowledgements
 * and the commit-number. See replica.h. One core.
 */
#include "protocols/cft/viewstamped/replica.h"

#include "protocols/common/outlines.h"

enum { TOLD_PART = 4 }; /* of a tick: how long the others wait for the last commit-number */

/* ---- PREPARE ------------------------------------------------------------------- */

/* An entry of the log, as of this view. */
void
vr_order_send(struct vr *r, uint64_t seq, replica_set to, struct outbox *out)
{
	uint32_t size;
	const uint8_t *batch =
	    seq > r->log.last ? vr_log_waiting(r, seq, &size) : log_read(&r->log, seq, &size);
	struct prepare_head head = {
	    .life = r->lives[r->me.config.self],
	    .committed = r->log.committed,
	};
	struct letter letter = {
	    .type = VR_PREPARE,
	    .proof = r->me.config.protocol_proof,
	    .instance = r->me.config.instance,
	    .body_size = (uint32_t)sizeof(head) + size,
	    .view = r->me.view,
	    .seq = seq,
	};
	check(batch != NULL);
	if (to == 0)
		return;
	uint8_t *body = outbox_write(out, outbox_send(out, to), &r->me.stamp, &letter);
	memcpy(body, &head, sizeof(head));
	if (size > 0)
		memcpy(body + sizeof(head), batch, size);
	outlines_send(&r->me, sizeof(head), out);
}

/* The primary's word is enough that the requests are authentic. */
bool
vr_order_screen(const struct vr *r, const struct message *m)
{
	uint32_t head = sizeof(struct prepare_head);
	if (m->body_size < head || m->body_size - head > r->me.config.batch_size_max ||
	    m->header->view < r->me.view)
		return false;
	uint32_t size = m->body_size - head;
	if (size == BATCH_TIME_SIZE && !r->hooks.sequenced &&
	    batch_time(m->body + head, size) != NULL)
		return true;
	return requests_screen_batch(&r->requests, m->body + head, size, NULL) != VERDICT_DROP;
}

bool
vr_order_is_current(struct vr *r, const struct message_header *h, struct outbox *out)
{
	if (h->view > r->me.view || !(r->active || r->take.active))
		vr_view_ask(r, h->view, h->sender, out);
	return h->view == r->me.view;
}

bool
vr_order_stage(struct vr *r, const struct message *m, struct outbox *out)
{
	uint64_t seq = m->header->seq;
	uint32_t size = m->body_size - (uint32_t)sizeof(struct prepare_head);
	if ((r->active && seq <= r->log.last) || !vr_log_fits(r, seq) || vr_log_waits(r, seq))
		return false;
	memcpy(vr_log_write(r, seq, size), m->body + sizeof(struct prepare_head), size);
	vr_remember_entry(r, seq, out);
	return true;
}

bool
vr_order_follows(struct vr *r, const struct message_header *h, struct outbox *out)
{
	if (h->view > r->me.view || (h->view == r->me.view && !r->active && !r->take.active))
		vr_view_ask(r, h->view, h->sender, out);
	bool backup = r->active && !vr_leads(r);
	/* A deposed primary runs no timer, and its successor may be dead. */
	if (backup && h->view < r->me.view)
		vr_view_ask(r, r->me.view, h->sender, out);
	r->led |= backup && h->view == r->me.view;
	return backup && h->view == r->me.view;
}

void
vr_order_acknowledge(struct vr *r, struct outbox *out)
{
	struct word_note note = {
	    .life = r->lives[r->me.config.self], .ask = r->requests.pool.count > 0};
	struct word word = {
	    .type = VR_PREPARE_OK,
	    .view = r->me.view,
	    .seq = vr_log_agreed(r),
	    .digest32 = (const uint8_t *)&note,
	};
	vr_say(r, replica_bit(vr_primary(r)), &word, out);
}

void
vr_order_sync(const struct vr *r, struct outbox *out)
{
	struct word word = {.type = VR_PREPARE_OK, .view = r->me.view, .seq = r->log.last};
	if (!r->me.config.durable)
		return;
	vr_say(r, replica_bit(r->me.config.self), &word, out);
	out->sends[out->sends_count - 1].flags |= SEND_SYNCED;
}

/* ---- commit ------------------------------------------------------------------------ */

/*
 * "The primary waits for f prepareok messages from different backups; at this point it
 * considers the operation (and all earlier ones) to be committed" (4.1, 5). With a journal it
 * is one of them: see remember.c.
 */
bool
vr_order_on_prepare_ok(struct vr *r, const struct message_header *h, struct outbox *out)
{
	uint64_t *match = r->progress.match;
	if (__builtin_expect(r->announces, 0) && h->sender == r->me.config.self)
		vr_recover_announce(r, out);
	if (!r->active || !vr_leads(r) || h->view != r->me.view || h->seq <= match[h->sender])
		return false;
	match[h->sender] = h->seq;
	vr_order_count(r, match, r->me.quorum, out);
	return true;
}

void
vr_order_count(struct vr *r, const uint64_t *reached, uint32_t quorum, struct outbox *out)
{
	uint32_t itself = r->me.config.durable && RULE(VR_COUNTS_EARLY) ? 0 : 1;
	vr_order_decide(
	    r, progress_reached(&r->me, reached, quorum - itself, r->log.committed), out);
}

/* A primary that serves only some clients must not shorten its successor's time. */
uint64_t
vr_order_timeout_least_ns(const struct vr *r)
{
	uint64_t busy_ns = r->me.config.view_timeout_ns << VR_BACKOFF_BUSY;
	uint64_t commit_ns = VR_TIMEOUT_COMMITS * vitals_latency_ns(&r->vitals);
	return max_u64(max_u64(r->me.now_ns < r->calm_ns ? busy_ns : 0, commit_ns),
	    requests_waited_ns(&r->requests));
}

void
vr_order_decide(struct vr *r, uint64_t seq, struct outbox *out)
{
	if (seq > r->decided)
		r->decided = seq;
	if (r->decided <= r->log.committed)
		return;
	uint64_t committed = min_u64(r->decided, vr_log_agreed(r));
	if (!r->active || committed <= r->log.committed)
		return;
	if (r->told == r->log.committed) {
		/* Siblings that others lead can go on only when these know of it, too. */
		bool hurry = r->me.config.instances_count > 1 && !r->me.config.leaders_together;
		r->told_ns = hurry ? 0 : r->me.now_ns + r->tick_ns / TOLD_PART;
	}
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	if (r->me.now_ns - r->progress_ns > timeout_ns / 2 ||
	    (r->requests.pool.count > 0 && r->me.now_ns - r->requests.head_ns > timeout_ns / 2))
		r->calm_ns = r->me.now_ns + VR_CALM_TIMEOUTS * timeout_ns;
	r->log.committed = committed;
	r->progress_ns = r->me.now_ns;
	/* It goes on: so this view will do, until somebody has to wait again. */
	r->wanted = 0;
	r->suspects = 0;
	r->failed_leading &= r->backoff.doublings == BACKOFF_DOUBLINGS_MAX;
	r->hooks.deliver(r, out);
}
