/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the logs of NOPaxos have no request for, and how replicas agree on it: by SYNCs within a
 * view (section 5.5), by merging logs between views (5.4). Requests need no such care, for at a
 * number all have the same. See nopaxos.h. One core.
 */
#include "protocols/nopaxos/nopaxos.h"

/* ---- no-ops as bits ------------------------------------------------------------------- */

static uint32_t
words_count(const struct protocol_config *config)
{
	return (VR_LOG_INTERVALS * config->checkpoint_interval + 63) / 64;
}

size_t
nopaxos_noops_size(const struct protocol_config *config)
{
	size_t kept = config->durable ? nopaxos_tail_size_max(config) : 0;
	return bft_rounded((1 + (size_t)config->replicas_count) * words_count(config) * 8 + kept);
}

void
nopaxos_noops_init(struct vr *r, void *memory)
{
	nopaxos_of(r)->words = words_count(&r->me.config);
	nopaxos_of(r)->taken = memory;
	nopaxos_of(r)->changes = nopaxos_of(r)->taken + nopaxos_of(r)->words;
	nopaxos_of(r)->kept = (uint8_t *)(nopaxos_of(r)->changes +
					  r->me.config.replicas_count * nopaxos_of(r)->words);
}

uint32_t
nopaxos_tail_size_max(const struct protocol_config *config)
{
	return (uint32_t)sizeof(struct sequenced_tail) + words_count(config) * 8;
}

uint32_t
nopaxos_tail_size(const struct vr *r, uint8_t type)
{
	(void)type;
	return nopaxos_tail_size_max(&r->me.config);
}

static void
bit_set(const struct vr *r, uint64_t *bits, uint64_t seq)
{
	uint64_t at = seq % sequenced_places(r);
	bits[at / 64] |= 1ull << (at % 64);
}

/* `end` is the end of the log that the bits are of. */
static bool
bit_at(const struct vr *r, const uint64_t *bits, uint64_t end, uint64_t seq)
{
	uint64_t at = seq % sequenced_places(r);
	return seq <= end && end - seq < sequenced_places(r) &&
	       (bits[at / 64] >> (at % 64) & 1) != 0;
}

/* Those of the own log. */
static void
noops_list(const struct vr *r, uint64_t *bits)
{
	for (uint64_t seq = sequenced_first(r);
	     seq <= r->log.last && seq <= nopaxos_of(r)->noop_last; seq++) {
		uint32_t size;
		if (log_read(&r->log, seq, &size) != NULL && size == 0)
			bit_set(r, bits, seq);
	}
}

void
nopaxos_tail_write(const struct vr *r, uint8_t type, uint8_t *tail)
{
	(void)type;
	struct sequenced_tail head = {
	    .life = sequenced_of(r)->life,
	    .sequencer = sequenced_of(r)->sequencer,
	    .base = nopaxos_of(r)->base,
	    .first = sequenced_first(r),
	};
	uint64_t *bits = (uint64_t *)(void *)(tail + sizeof(head));
	memcpy(tail, &head, sizeof(head));
	memset(bits, 0, nopaxos_of(r)->words * 8);
	noops_list(r, bits);
}

/* ---- within a view ---------------------------------------------------------------------- */

/* No request is there, whatever has come. */
static void
noop_put(struct vr *r, uint64_t seq)
{
	struct nopaxos *n = nopaxos_of(r);
	if (seq <= r->log.last)
		log_void(&r->log, seq);
	else
		vr_log_write(r, seq, 0);
	n->noop_last = seq > n->noop_last ? seq : n->noop_last;
}

/* Are there slots of which this follower can no longer learn whether they are no-ops? */
static bool
noops_are_gone(const struct vr *r)
{
	return sequenced_exact(r) + 1 < nopaxos_of(r)->told_first;
}

uint64_t
nopaxos_missing(const struct vr *r)
{
	bool behind = sequenced_is_behind(r, r->heard) || noops_are_gone(r);
	return behind && RULE(VR_NOOPS_GONE) ? r->log.committed + 1 : r->log.last + 1;
}

bool
nopaxos_learn(struct vr *r, uint64_t first, uint64_t end, const uint64_t *bits)
{
	bool any = false;
	for (uint64_t seq = first; seq <= end && (seq <= r->log.last || vr_log_fits(r, seq));
	     seq++) {
		if (bit_at(r, bits, end, seq)) {
			noop_put(r, seq);
			any = true;
		}
		r->exact = seq;
	}
	return any;
}

void
nopaxos_on_sync(struct vr *r, const struct message *m, struct outbox *out)
{
	const uint8_t *tail = sequenced_tail_of(r, m);
	const struct sequenced_tail *head = (const void *)tail;
	const uint64_t *bits = (const void *)(head + 1);
	uint64_t first = sequenced_exact(r) + 1;
	if (!sequenced_on_sync(r, m, out))
		return;
	nopaxos_of(r)->told_first = head->first;
	if (noops_are_gone(r)) {
		vr_repair_fetch(r, r->log.committed + 1, out);
		return;
	}
	/* Only those that fit now: replay has more room, and would rebuild too long a log. */
	if (nopaxos_learn(r, first, m->header->seq, bits))
		nopaxos_remember_noops(r, first, r->exact, tail, out);
	nopaxos_advance(r, out);
	sequenced_sync_answer(r, m, out);
}

/* ---- between views ------------------------------------------------------------------------ */

void
nopaxos_on_change(struct vr *r, const struct message *m)
{
	const struct nopaxos *n = nopaxos_of(r);
	memcpy(n->changes + m->header->sender * n->words,
	    sequenced_tail_of(r, m) + sizeof(struct sequenced_tail), n->words * 8);
}

/*
 * The sender may be the only one of the majority that has acknowledged a no-op, and have it in its
 * state alone. Other logs may have a request there.
 */
bool
nopaxos_needs_state(const struct vr *r, const struct message *m)
{
	const struct summary *summary = (const void *)m->body;
	const struct sequenced_tail *tail = (const void *)sequenced_tail_of(r, m);
	return summary->log_view >= vr_log_view(r) && tail->first > r->log.committed + 1;
}

/* Adds the no-ops of replica i, whose log ends at `last`: those above what is committed here. */
static void
noops_add(struct vr *r, uint32_t i, uint64_t last)
{
	struct nopaxos *n = nopaxos_of(r);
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
nopaxos_choose(struct vr *r, struct log_source *source)
{
	struct nopaxos *n = nopaxos_of(r);
	uint64_t log_view = source->log_view;
	uint64_t end = source->last;
	memset(n->taken, 0, n->words * 8);
	n->noops_end = end;
	/* There is a bit for each place of a log: below that, they would be another slot's. */
	n->noops_first = end < sequenced_places(r) ? 1 : end + 1 - sequenced_places(r);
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
nopaxos_on_start(struct vr *r, const struct message *m, struct log_source *source)
{
	struct nopaxos *n = nopaxos_of(r);
	const struct sequenced_tail head = sequenced_tail_take(r, m);
	memcpy(n->taken, sequenced_tail_of(r, m) + sizeof(head), n->words * 8);
	n->noops_end = source->last;
	n->noops_first = head.first;
	n->base = head.base;
}

bool
nopaxos_is_noop(const struct vr *r, uint64_t seq)
{
	return bit_at(r, nopaxos_of(r)->taken, nopaxos_of(r)->noops_end, seq);
}

void
nopaxos_put(struct vr *r, uint64_t first, uint64_t end)
{
	for (uint64_t seq = first; seq <= end; seq++) {
		if (nopaxos_is_noop(r, seq))
			noop_put(r, seq);
	}
}

/* "an ousted leader" has executed what may be in no log but its own. */
uint64_t
nopaxos_keep(struct vr *r, const struct log_source *source, uint64_t same, struct outbox *out)
{
	uint64_t first = r->log.committed + 1; /* that is executed as something else than it was */
	(void)source;
	/* A late request may be staged where the no-ops are no longer told. */
	r->take.floor = nopaxos_of(r)->noops_first;
	for (uint64_t seq = first; seq <= same; seq++) {
		uint32_t size;
		bool known = log_read(&r->log, seq, &size) != NULL;
		/* Whoever sent the no-ops has only the state there: it may be one. */
		known &= seq >= nopaxos_of(r)->noops_first || !RULE(VR_NOOPS_BELOW);
		bool empty = nopaxos_is_noop(r, seq);
		/* This one wanted a no-op there, and found no majority for it. */
		if (!known || (size == 0 && !empty))
			same = seq - 1;
		else if (first == seq && (size == 0) == empty)
			first++;
	}
	sequenced_undo_from(r, first, out);
	nopaxos_put(r, first, same);
	return same;
}
