/* SPDX-License-Identifier: Apache-2.0 */
/* See reads.h. */
#include "protocols/vr/reads.h"

/*
 * Every answered write is in the log that this view began with, or this primary has committed it.
 *
 * In two cases the read waits for a new slot instead, which also confirms the view. With several
 * instances, only the next slot follows all answered writes of the others in the merged order. And
 * if this host's clock may be wrong, the slot brings the time by which keys expire.
 */
void
vr_reads_on_read(struct vr *r, const struct message *m)
{
	struct reads_barrier barrier = {r->log.committed, r->rounds[r->me.config.self] + 1};
	r->vitals.timed |= (m->header->view & REQUEST_TIMED) != 0;
	if (!r->active || !vr_leads(r))
		return;
	if (RULE(VR_READS_BEFORE_START))
		barrier.seq = max_u64(barrier.seq, r->started);
	/* A lone replica keeps its view across a restart, but may have lost its last commits. */
	if (r->me.quorum == 1)
		barrier.seq = r->log.last;
	if (r->me.config.instances_count > 1 || !vitals_clock_is_right(&r->vitals))
		barrier = (struct reads_barrier){.seq = r->log.last + 1};
	if (!RULE(VR_READS_AT_ONCE))
		barrier = (struct reads_barrier){.seq = r->apply.executed};
	reads_add(&r->reads, m, barrier);
}

static void
round_count(struct vr *r, uint16_t replica, uint64_t round)
{
	r->rounds[replica] = max_u64(r->rounds[replica], round);
	r->reads.confirmed = progress_reached(&r->me, r->rounds, r->me.quorum, r->reads.confirmed);
}

/* Rounds overlap, so a later one makes up for a lost one. Their numbers run on across views. */
void
vr_reads_round_begin(struct vr *r, struct outbox *out)
{
	const struct word_note note = {.life = r->lives[r->me.config.self],
	    .last = r->log.last,
	    .round = r->reads.highest.round};
	const struct word word = {
	    .type = VR_COMMIT,
	    .view = r->me.view,
	    .seq = r->log.committed,
	    .digest32 = (const uint8_t *)&note,
	};
	check(r->active && vr_leads(r));
	/* With an empty journal, a restart would lead view 0 again and reuse its rounds. */
	if (r->me.view == 0 && r->log.last == 0 && r->rounds[r->me.config.self] == 0)
		vr_remember_stand(r, r->me.view, out);
	r->told = r->log.committed;
	round_count(r, r->me.config.self, note.round);
	vr_say(r, member_others(&r->me), &word, out);
}

void
vr_reads_answer(const struct vr *r, uint64_t round, struct outbox *out)
{
	const struct word_note note = {.life = r->lives[r->me.config.self], .round = round};
	const struct word word = {
	    .type = VR_PREPARE_OK, .view = r->me.view, .digest32 = (const uint8_t *)&note};
	vr_say(r, replica_bit(vr_primary(r)), &word, out);
}

/* A primary never leads the same view after a restart, so the view identifies whose round it is. */
void
vr_reads_on_answer(struct vr *r, const struct message_header *h)
{
	const struct word_note *note = (const void *)h->digest;
	if (r->active && vr_leads(r) && h->view == r->me.view &&
	    note->round <= r->rounds[r->me.config.self])
		round_count(r, h->sender, note->round);
}
