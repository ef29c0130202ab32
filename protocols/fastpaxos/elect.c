/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Phase 1 of a new leader, for all slots at once. Only logs of the latest view count. As far as any
 * of them is exact, it has the value of that view's highest round. For each slot behind that, a
 * value that a fast quorum may have chosen has the votes of more than half of those that answered.
 * Slots without such a value get a no-op. See fastpaxos.h. One core.
 */
#include "protocols/fastpaxos/fastpaxos.h"

/* ---- phase 1b ---------------------------------------------------------------------- */

/* A leader becomes an acceptor like the others: its staged votes join its log, beyond `exact`. */
void
fastpaxos_before_leave(struct vr *r)
{
	if (!r->active || !vr_leads(r) || !RULE(VR_OWN_VOTES_LOST))
		return;
	uint64_t first = r->log.last + 1;
	uint64_t end = min_u64(r->staged, specpaxos_agreed(r) + specpaxos_of(r)->tentative_max);
	while (end >= first && !vr_log_waits(r, end))
		end--;
	while (r->log.last < end) {
		if (vr_log_waits(r, r->log.last + 1))
			log_replace(
			    &r->log, (struct log_id){r->log.last + 1, r->me.view}, r->log.last + 1);
		else
			log_append(&r->log, r->me.view, 0);
	}
	specpaxos_rehash(r, first);
}

void
fastpaxos_votes_write(const struct vr *r, uint8_t *words)
{
	uint64_t exact = specpaxos_agreed(r);
	for (uint64_t seq = exact; seq <= r->log.last; seq++, words += sizeof(uint64_t)) {
		uint64_t word = seq == exact ? specpaxos_hash(r, seq) : fastpaxos_logged(r, seq);
		memcpy(words, &word, sizeof(word));
	}
}

/* ---- the choice -------------------------------------------------------------------- */

/* The vote of a member for a slot behind its exact part. */
static uint64_t
vote_of(const struct vr *r, const struct arrival_logs *logs, uint32_t i, uint64_t seq)
{
	if (!set_has(logs->members, i) || seq > logs->last[i])
		return FASTPAXOS_NONE;
	return specpaxos_words(r, i)[seq - specpaxos_of(r)->exact_of[i]];
}

static uint64_t
value_elect(const struct vr *r, const struct arrival_logs *logs, uint64_t seq)
{
	uint32_t n = r->me.config.replicas_count;
	for (uint32_t i = 0; i < n; i++) {
		uint64_t value = vote_of(r, logs, i, seq);
		uint32_t count = 0;
		for (uint32_t j = i; j < n && value != FASTPAXOS_NONE; j++)
			count += vote_of(r, logs, j, seq) == value;
		if (2 * count > logs->answered)
			return value;
	}
	return FASTPAXOS_NONE;
}

void
fastpaxos_choose(struct vr *r, struct log_source *source)
{
	const struct arrival_logs logs = specpaxos_choose_exact(r, source);
	uint64_t end = min_u64(logs.longest, source->start + specpaxos_of(r)->tentative_max);
	r->take.voters = logs.members;
	if (set_has(logs.members, r->me.config.self))
		fastpaxos_votes_write(r, (uint8_t *)specpaxos_words(r, r->me.config.self));
	for (uint64_t seq = source->start + 1; seq <= end && RULE(VR_SHARED_LOST); seq++) {
		uint64_t value = value_elect(r, &logs, seq);
		fastpaxos_of(r)->elected[seq - source->start - 1] = value;
		if (value != FASTPAXOS_NONE)
			source->last = seq;
		else if (!RULE(VR_PREFIX_ONLY))
			break;
	}
}

/* ---- collecting that log ------------------------------------------------------------ */

uint64_t
fastpaxos_keep(struct vr *r, const struct log_source *source, uint64_t same, struct outbox *out)
{
	if (!vr_leads(r))
		return specpaxos_keep(r, source, same, out);
	/* The new leader has the hash of the exact part alone. */
	struct log_source exact = *source;
	exact.last = source->start;
	uint64_t kept = specpaxos_keep(r, &exact, same, out);
	while (kept >= source->start && kept < min_u64(source->last, r->log.last) &&
	       fastpaxos_logged(r, kept + 1) == fastpaxos_of(r)->elected[kept - source->start])
		kept++;
	return kept;
}

replica_set
fastpaxos_holders(const struct vr *r, uint64_t end)
{
	return vr_leads(r) && end > r->take.start ? r->me.everybody : replica_bit(r->take.from);
}

static uint64_t
elected(const struct vr *r, uint64_t seq)
{
	return fastpaxos_of(r)->elected[seq - r->take.start - 1];
}

bool
fastpaxos_is_elected(const struct vr *r, const struct message *m)
{
	const uint32_t head = sizeof(struct prepare_head);
	uint64_t seq = m->header->seq;
	if (!r->take.active || seq > r->take.end)
		return false;
	if (seq <= r->take.start)
		return m->header->sender == r->take.from;
	return fastpaxos_value(m->body + head, m->body_size - head) == elected(r, seq);
}

bool
fastpaxos_own_is_due(const struct vr *r)
{
	uint64_t seq = r->take.next;
	if (!r->take.active || !vr_leads(r) || r->apply.moving || seq <= r->take.start ||
	    seq > r->take.end || seq <= r->log.committed || !vr_log_fits(r, seq))
		return false;
	return elected(r, seq) == FASTPAXOS_NONE ||
	       (seq <= r->log.last && fastpaxos_logged(r, seq) == elected(r, seq));
}

void
fastpaxos_own_stage(struct vr *r, struct outbox *out)
{
	uint64_t seq = r->take.next;
	uint32_t size = 0;
	const uint8_t *batch =
	    elected(r, seq) == FASTPAXOS_NONE ? NULL : log_read(&r->log, seq, &size);
	fastpaxos_stage(r, seq, batch, size, out);
	vr_view_advance(r, out);
}
