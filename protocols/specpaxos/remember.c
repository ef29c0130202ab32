/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What Speculative and Fast Paxos add to VR's journal (viewstamped/remember.c). An entry that
 * arrives is a PREPARE of the log; the rest are records of type SYNC, whose mark.log says what they
 * are: see enum kept.
 *
 * A reply or a vote is about the whole log, which is on disk by then; and so is how much of it is
 * known to be the leader's before that is acknowledged. So a view change finds the same on the
 * disks as it would have found in the memories, but for what nobody has heard of. A leader counts
 * itself when its disk has its log, and does not lead its view again. One core.
 */
#include "protocols/cft/viewstamped/remember.h"
#include "protocols/specpaxos/arrival.h"

/* Those of the own entries that came later follow, each behind its size. */
struct arranged {
	uint64_t first; /* that was another one */
};

/* ---- writing -------------------------------------------------------------------- */

static void
order_keep(
    const struct vr *r, enum order_kept kind, uint64_t seq, uint32_t body_size, struct outbox *out)
{
	struct log_record record = {
	    .type = VR_SYNC,
	    .awaited = true,
	    .view = r->me.view,
	    .seq = seq,
	    .log = kind,
	    .first = vr_remember_first(r),
	    .body = specpaxos_of(r)->kept,
	    .body_size = body_size,
	};
	if (r->me.config.durable)
		log_keep(&r->log, &record, out);
}

void
specpaxos_remember_arrived(const struct vr *r, struct outbox *out)
{
	struct log_record record = {
	    .type = VR_PREPARE,
	    .awaited = RULE(VR_VOTE_UNKEPT),
	    .view = r->me.view,
	    .seq = r->log.last,
	    .log = r->normal_view + 1,
	    .first = UINT64_MAX,
	};
	if (__builtin_expect(!r->me.config.durable, 1))
		return;
	record.body = log_read(&r->log, r->log.last, &record.body_size);
	log_keep(&r->log, &record, out);
}

void
specpaxos_remember_empty(const struct vr *r, struct outbox *out)
{
	order_keep(r, KEPT_EMPTY, r->log.last, 0, out);
}

void
specpaxos_remember_exact(const struct vr *r, struct outbox *out)
{
	if (RULE(VR_EXACT_UNKEPT))
		order_keep(r, KEPT_EXACT, r->exact, 0, out);
}

void
specpaxos_remember_hash(const struct vr *r, uint64_t seq, uint64_t hash, struct outbox *out)
{
	if (!r->me.config.durable)
		return;
	memcpy(specpaxos_of(r)->kept, &hash, sizeof(hash));
	order_keep(r, KEPT_HASH, seq, sizeof(hash), out);
}

void
specpaxos_remember_stable(struct vr *r, struct outbox *out)
{
	struct specpaxos *a = specpaxos_of(r);
	if (a->hashed == r->apply.stable)
		return;
	a->hashed = r->apply.stable;
	specpaxos_remember_hash(r, r->apply.stable, specpaxos_hash(r, r->apply.stable), out);
}

/* ---- an order that changes ------------------------------------------------------- */

uint64_t
specpaxos_remember_room(const struct vr *r, uint64_t first)
{
	uint32_t used = sizeof(struct arranged);
	uint32_t size;
	if (!r->me.config.durable)
		return r->log.last;
	for (uint64_t seq = first; seq <= r->log.last; seq++) {
		const uint8_t *batch = log_read(&r->log, seq, &size);
		used += (uint32_t)sizeof(uint64_t) + (batch == NULL ? 0 : size);
		if (used > specpaxos_of(r)->kept_size)
			return seq - 1;
	}
	return r->log.last;
}

void
specpaxos_remember_arranged(
    const struct vr *r, uint64_t first, uint64_t end, uint64_t last, struct outbox *out)
{
	const struct arranged head = {.first = first};
	uint8_t *at = specpaxos_of(r)->kept;
	if (!r->me.config.durable)
		return;
	memcpy(at, &head, sizeof(head));
	at += sizeof(head);
	for (uint64_t seq = end + 1; seq <= last; seq++) {
		uint32_t size;
		const uint8_t *batch = vr_log_waiting(r, seq, &size);
		uint64_t wide = size;
		memcpy(at, &wide, sizeof(wide));
		memcpy(at + sizeof(wide), batch, size);
		at += sizeof(wide) + size;
	}
	uint32_t used = (uint32_t)(at - specpaxos_of(r)->kept);
	check(used <= specpaxos_of(r)->kept_size);
	order_keep(r, KEPT_ARRANGED, end, used, out);
}

/* What is at or below the state needs no place in the log. */
static void
arranged_take(struct vr *r, const struct message *m)
{
	uint64_t end = m->header->seq;
	struct arranged head;
	if (m->body_size < sizeof(head))
		return;
	memcpy(&head, m->body, sizeof(head));
	uint64_t first = head.first > r->log.committed ? head.first : r->log.committed + 1;
	for (uint64_t seq = first; seq <= end; seq++) {
		if (!vr_log_waits(r, seq))
			return;
	}
	log_replace(&r->log, (struct log_id){first, r->me.view},
	    end > r->log.committed ? end : r->log.committed);
	const uint8_t *at = m->body + sizeof(head);
	for (uint64_t seq = end + 1; at < m->body + m->body_size; seq++) {
		uint64_t size;
		memcpy(&size, at, sizeof(size));
		at += sizeof(size);
		if (seq == r->log.last + 1 && size > 0)
			memcpy(log_append(&r->log, r->me.view, (uint32_t)size), at, size);
		else if (seq == r->log.last + 1)
			log_append(&r->log, r->me.view, 0);
		at += size;
	}
	specpaxos_rehash(r, first);
	r->exact = end;
}

/* ---- reading -------------------------------------------------------------------- */

void
specpaxos_replay_appended(struct vr *r)
{
	specpaxos_rehash(r, r->log.last);
	if (r->active && vr_leads(r))
		r->exact = r->log.last;
}

static void
hash_take(struct vr *r, const struct message *m)
{
	uint64_t seq = m->header->seq;
	uint64_t *hash = &specpaxos_of(r)->hashes[log_index(&r->log, seq)];
	/* That of the state comes late, if entries behind it came before it was stable. */
	if (m->body_size != sizeof(*hash) || seq + 1 < r->log.first)
		return;
	/* The target of an unfinished transfer says nothing about this replica's own entries. */
	if (seq > r->log.committed)
		return;
	memcpy(hash, m->body, sizeof(*hash));
	specpaxos_rehash(r, seq + 1);
}

void
specpaxos_replay(struct vr *r, const struct message *m, const struct log_mark *mark)
{
	uint64_t seq = m->header->seq;
	if (mark->log == KEPT_HASH)
		hash_take(r, m);
	else if (mark->log == KEPT_EXACT)
		r->exact = seq;
	else if (m->header->view != r->me.view || !r->active)
		return;
	else if (mark->log == KEPT_ARRANGED)
		arranged_take(r, m);
	for (; mark->log == KEPT_EMPTY && r->log.last < seq; r->exact = r->log.last) {
		log_append(&r->log, r->me.view, 0);
		specpaxos_rehash(r, r->log.last);
	}
}
