/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a view begins with where logs may differ. Each DO-VIEW-CHANGE has the hashes of its sender's
 * log from the last slot on that is known to be the last leader's ("exact"). Of the logs of the
 * latest view the new leader takes the longest such part. What a majority has acknowledged is in
 * it. Then it goes on as far as more than half of all that have answered have the same: there is
 * what a client, or the last leader, has taken for agreed on without a SYNC. See arrival.h. One
 * core.
 */
#include "protocols/specpaxos/arrival.h"

/* ---- messages ------------------------------------------------------------------------------- */

uint32_t
specpaxos_tail_size(const struct vr *r, uint8_t type)
{
	uint64_t hashes = type == VR_DO_VIEW_CHANGE ? r->log.last - specpaxos_agreed(r) + 1 : 0;
	return (uint32_t)(sizeof(struct sequenced_tail) + hashes * 8);
}

static void
hashes_write(const struct vr *r, uint8_t *hashes)
{
	for (uint64_t seq = specpaxos_agreed(r); seq <= r->log.last; seq++, hashes += 8) {
		uint64_t hash = specpaxos_hash(r, seq);
		memcpy(hashes, &hash, 8);
	}
}

void
specpaxos_tail_write(const struct vr *r, uint8_t type, uint8_t *tail)
{
	const struct sequenced_tail head = {
	    .life = sequenced_of(r)->life,
	    .sequencer = sequenced_of(r)->sequencer,
	    .base = specpaxos_hash(r, r->log.last),
	    .first = type == VR_SYNC ? specpaxos_of(r)->disputed : specpaxos_agreed(r),
	};
	memcpy(tail, &head, sizeof(head));
	if (type == VR_DO_VIEW_CHANGE)
		hashes_write(r, tail + sizeof(head));
}

/* Bytes before the hashes of a DO-VIEW-CHANGE. */
static uint32_t
head_size(const struct vr *r)
{
	return vr_summary_size(&r->me.config) + (uint32_t)sizeof(struct sequenced_tail);
}

bool
specpaxos_change_fits(const struct vr *r, const struct message *m)
{
	uint32_t head = head_size(r);
	uint32_t most = specpaxos_hashes_size_max(&r->me.config);
	return m->body_size > head && m->body_size - head <= most && (m->body_size - head) % 8 == 0;
}

void
specpaxos_on_change(struct vr *r, const struct message *m)
{
	const struct sequenced_tail *tail = (const void *)sequenced_tail_of(r, m);
	uint64_t exact = tail->first;
	uint32_t head = head_size(r);
	uint32_t replica = m->header->sender;
	/* One that names more slots than it has hashes for has fewer. */
	uint64_t known = exact + (m->body_size - head) / 8 - 1;
	if (r->peers[replica].change.last > known)
		r->peers[replica].change.last = known;
	specpaxos_of(r)->exact_of[replica] = exact;
	memcpy(specpaxos_words(r, replica), m->body + head, m->body_size - head);
}

/* ---- the choice ---------------------------------------------------------------------------------
 */

static struct arrival_logs
logs_of(struct vr *r, uint64_t log_view)
{
	struct arrival_logs logs = {.answered = 1};
	uint32_t self = r->me.config.self;
	if (vr_log_view(r) == log_view) {
		logs.members = replica_bit(r->me.config.self);
		logs.last[self] = r->log.last;
		specpaxos_of(r)->exact_of[self] = specpaxos_agreed(r);
		hashes_write(r, (uint8_t *)specpaxos_words(r, self));
	}
	for (uint16_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		if (p->change.view != r->me.view || i == self)
			continue;
		logs.answered++;
		if (p->change.summary.log_view != log_view)
			continue;
		logs.members |= replica_bit(i);
		logs.last[i] = p->change.last;
	}
	return logs;
}

/* Has the log of replica i this hash there? */
static bool
log_has(
    const struct vr *r, const struct arrival_logs *logs, uint32_t i, uint64_t seq, uint64_t hash)
{
	uint64_t exact = specpaxos_of(r)->exact_of[i];
	return set_has(logs->members, i) && seq >= exact && seq <= logs->last[i] &&
	       specpaxos_words(r, i)[seq - exact] == hash;
}

/* Do more than half have what replica i has up to `seq`? */
static bool
is_shared(const struct vr *r, const struct arrival_logs *logs, uint32_t i, uint64_t seq)
{
	uint64_t hash = specpaxos_words(r, i)[seq - specpaxos_of(r)->exact_of[i]];
	uint32_t count = 0;
	for (uint32_t j = 0; j < r->me.config.replicas_count; j++)
		count += log_has(r, logs, j, seq, hash);
	return 2 * count > logs->answered;
}

static uint64_t
longest(const struct arrival_logs *logs)
{
	uint64_t last = 0;
	for (replica_set left = logs->members; left != 0; left &= left - 1) {
		uint32_t i = set_first(left);
		last = logs->last[i] > last ? logs->last[i] : last;
	}
	return last;
}

struct arrival_logs
specpaxos_choose_exact(struct vr *r, struct log_source *source)
{
	struct arrival_logs logs = logs_of(r, source->log_view);
	const uint64_t *exact = specpaxos_of(r)->exact_of;
	check(logs.members != 0);
	uint32_t best = set_first(logs.members);
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		if (set_has(logs.members, i) && exact[i] > exact[best] && RULE(VR_ORDER_LOST))
			best = i;
	}
	uint64_t start = exact[best];
	uint64_t start_hash = specpaxos_words(r, best)[0];
	*source = (struct log_source){best, source->log_view, start, start, start_hash};
	logs.longest = longest(&logs);
	return logs;
}

void
specpaxos_choose(struct vr *r, struct log_source *source)
{
	const struct arrival_logs logs = specpaxos_choose_exact(r, source);
	const uint64_t *exact = specpaxos_of(r)->exact_of;
	uint64_t start = source->start;
	uint64_t start_hash = source->hash;
	for (uint64_t seq = logs.longest; seq > start && RULE(VR_SHARED_LOST); seq--) {
		for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
			if (!set_has(logs.members, i) || logs.last[i] < seq || exact[i] > seq ||
			    !log_has(r, &logs, i, start, start_hash) ||
			    !is_shared(r, &logs, i, seq))
				continue;
			source->replica = i;
			source->last = seq;
			source->hash = specpaxos_words(r, i)[seq - exact[i]];
			return;
		}
	}
}

void
specpaxos_on_start(struct vr *r, const struct message *m, struct log_source *source)
{
	source->hash = sequenced_tail_take(r, m).base;
}

/* So far the own log is the one that the view begins with. */
static uint64_t
same_as(const struct vr *r, const struct log_source *source)
{
	uint64_t exact = specpaxos_agreed(r);
	if (r->lost)
		return 0;
	if (source->last <= r->log.last && source->last + r->log.slots_count > r->log.last &&
	    specpaxos_hash(r, source->last) == source->hash)
		return source->last;
	if (source->log_view != vr_log_view(r))
		return 0;
	return exact < source->start ? exact : source->start;
}

/* Logs of one view need not be prefixes of one another, so VR's rule does not hold. */
uint64_t
specpaxos_keep(struct vr *r, const struct log_source *source, uint64_t same, struct outbox *out)
{
	(void)same;
	uint64_t kept = max_u64(same_as(r, source), r->log.committed);
	sequenced_undo_from(r, kept + 1, out);
	return kept;
}
