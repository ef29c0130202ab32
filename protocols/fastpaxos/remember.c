/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The changes to the log that only Fast Paxos makes, each with its record in the journal. The rest
 * is in specpaxos/remember.c. A vote is on disk before it counts: a follower's as an entry of its
 * log, the leader's as a staged entry. See fastpaxos.h. One core.
 */
#include "protocols/cft/viewstamped/remember.h"
#include "protocols/fastpaxos/fastpaxos.h"

/* A stored format. */
enum {
	KEPT_ADOPTED =
	    KEPT_END, /* the staged entries up to seq; the body has the first one's slot */
	KEPT_PADDED,  /* abstentions up to seq */
};

static void
entries_adopt(struct vr *r, uint64_t first, uint64_t end)
{
	uint64_t last = r->log.last;
	log_replace(&r->log, (struct log_id){first, r->me.view}, end);
	if (RULE(VR_VOTES_DROPPED))
		r->log.last = max_u64(last, end);
	specpaxos_rehash(r, first);
	r->exact = end;
}

static void
entries_pad(struct vr *r, uint64_t end)
{
	uint64_t first = r->log.last + 1;
	while (r->log.last < end)
		log_append(&r->log, r->me.view, 0);
	specpaxos_rehash(r, first);
}

/* The leader's replies do not wait for this record: the votes of a fast quorum are on disk. */
void
fastpaxos_adopt(struct vr *r, uint64_t first, uint64_t end, struct outbox *out)
{
	const struct log_record record = {
	    .type = VR_SYNC,
	    .awaited = !vr_leads(r) || r->me.quorum == 1,
	    .view = r->me.view,
	    .seq = end,
	    .log = KEPT_ADOPTED,
	    .first = vr_remember_first(r),
	    .body = (const uint8_t *)&first,
	    .body_size = sizeof(first),
	};
	check(first > r->log.committed);
	check(first <= r->log.last + 1);
	if (r->me.config.durable)
		log_keep(&r->log, &record, out);
	entries_adopt(r, first, end);
}

void
fastpaxos_pad(struct vr *r, uint64_t end, struct outbox *out)
{
	const struct log_record record = {
	    .type = VR_SYNC,
	    .awaited = true,
	    .view = r->me.view,
	    .seq = end,
	    .log = KEPT_PADDED,
	    .first = vr_remember_first(r),
	};
	if (r->me.config.durable)
		log_keep(&r->log, &record, out);
	entries_pad(r, end);
}

/* What is at or below the state needs no place in the log. */
static void
adopted_replay(struct vr *r, const struct message *m)
{
	uint64_t end = m->header->seq;
	uint64_t first;
	if (m->body_size != sizeof(first))
		return;
	memcpy(&first, m->body, sizeof(first));
	first = max_u64(first, r->log.committed + 1);
	if (first > end || first > r->log.last + 1)
		return;
	for (uint64_t seq = first; seq <= end; seq++) {
		if (!vr_log_waits(r, seq))
			return;
	}
	entries_adopt(r, first, end);
}

void
fastpaxos_replay(struct vr *r, const struct message *m, const struct log_mark *mark)
{
	if (mark->log < KEPT_END)
		specpaxos_replay(r, m, mark);
	else if (m->header->view != r->me.view || !r->active)
		return;
	else if (mark->log == KEPT_ADOPTED)
		adopted_replay(r, m);
	else if (mark->log == KEPT_PADDED && vr_log_fits(r, m->header->seq))
		entries_pad(r, m->header->seq);
}
