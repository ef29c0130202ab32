/* SPDX-License-Identifier: Apache-2.0 */
/*
 * SYNCs (NOPaxos, section 5.5): the leader describes its log, followers make theirs the same and
 * acknowledge that, and what a majority has acknowledged is committed. See sequenced.h. One core.
 */
#include "protocols/cft/sequenced/sequenced.h"

enum {
	SYNC_PART = 4,	/* of a tick: how long the others wait for a SYNC */
	SYNC_SLOTS = 4, /* SYNCs in a checkpoint interval, under load */
};

uint64_t
sequenced_sync_ns(const struct vr *r, uint64_t latest_ns)
{
	const struct sequenced *s = sequenced_of(r);
	if (!r->active || !vr_leads(r) || s->life == 0)
		return TIME_NEVER;
	uint64_t slots = (r->interval + SYNC_SLOTS - 1) / SYNC_SLOTS;
	if (!s->announced || r->log.last >= s->synced + slots)
		return 0;
	if ((s->synced < r->urgent && s->synced < r->log.last) ||
	    (r->told < r->urgent && r->told < r->log.committed))
		return 0;
	if (r->log.last == r->log.committed && r->told == r->log.committed)
		return latest_ns;
	uint64_t usual_ns = s->synced_ns + r->tick_ns / SYNC_PART;
	/* When views keep failing, repeats may crowd the entries out. Ticks repeat, too. */
	bool repeats = s->synced == r->log.last && r->told == r->log.committed;
	if (disk_lag_is_long(&r->vitals.lag, &r->me) ||
	    (repeats && r->backoff.doublings == BACKOFF_DOUBLINGS_MAX))
		usual_ns = s->synced_ns + r->me.config.view_timeout_ns;
	return usual_ns < latest_ns ? usual_ns : latest_ns;
}

void
sequenced_sync_send(struct vr *r, replica_set to, struct outbox *out)
{
	struct sequenced *s = sequenced_of(r);
	if (to == member_others(&r->me)) {
		r->told = r->log.committed;
		s->synced = r->log.last;
		s->synced_ns = r->me.now_ns;
		s->announced = s->life != 0;
		s->syncs++;
		vr_order_sync(r, out);
	}
	vr_view_summarize(r, VR_SYNC, to, out);
}

struct sequenced_tail
sequenced_tail_take(struct vr *r, const struct message *m)
{
	struct sequenced_tail tail;
	memcpy(&tail, sequenced_tail_of(r, m), sizeof(tail));
	sequenced_of(r)->life = tail.life;
	sequenced_of(r)->sequencer = tail.sequencer;
	return tail;
}

bool
sequenced_on_sync(struct vr *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	if (!vr_order_follows(r, h, out))
		return false;
	/* Replies match only if the leader knows of the same lives: see sequenced_mark(). */
	if (memcmp(vr_lives_of(m), r->lives, r->me.config.replicas_count * sizeof(r->lives[0])) !=
	    0)
		vr_lives_correct(r, h, out);
	sequenced_tail_take(r, m);
	vr_view_on_heard(r, h->seq);
	if (!sequenced_is_behind(r, h->seq))
		return true;
	vr_repair_fetch(r, r->log.committed + 1, out);
	return false;
}

void
sequenced_sync_answer(struct vr *r, const struct message *m, struct outbox *out)
{
	const struct summary *summary = (const void *)m->body;
	r->hooks.acknowledge(r, out);
	vr_order_decide(r, summary->committed, out);
}

/* An entry beyond the log's end evicts an old one, too, even if it never joins the log. */
uint64_t
sequenced_first(const struct vr *r)
{
	uint64_t untold = r->log.last - min_u64(r->log.last, sequenced_places(r));
	uint64_t evicted = r->staged - min_u64(r->staged, r->log.slots_count);
	return max_u64(max_u64(untold, evicted) + 1, r->log.first);
}

bool
sequenced_is_behind(const struct vr *r, uint64_t end)
{
	return !vr_leads(r) && sequenced_exact(r) + sequenced_places(r) < end;
}
