/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What NOPaxos adds to VR's journal (viewstamped/remember.c), as records of type SYNC:
 *
 *     in a view           which slots have no request, where the leader or its SYNC said so
 *     as a view begins    the same of the log that it begins with, and its session
 *
 * All that a replica says waits until what it has logged by then is on its disk: also the leader's
 * answers, which are half of what a client goes by, for it executes ahead of any majority. So who
 * comes back from a crash is one whose last words were lost on their way, which the proofs allow
 * for, and an operation waits for one write, which all replicas make at the same time.
 *
 * What the leader had executed is nothing but entries of its log: a start executes what is known to
 * be committed. The rest is merged with the others' logs as in any change of views, and that comes
 * at once: a leader does not lead its view again. So no number of a session can be given twice,
 * though a sequencer has no disk: followers go by a session when its leader has told them of it,
 * and that is on its disk by then. Who followed goes on in its view, and learns from the next SYNC
 * where no-ops are. One core.
 */
#include "protocols/cft/viewstamped/remember.h"
#include "protocols/nopaxos/nopaxos.h"

/* ---- writing -------------------------------------------------------------------- */

/* `log`: the first slot that the no-ops are told of, in a view; 0: they are of the log to take. */
static void
session_keep(const struct vr *r, uint64_t log, uint64_t end, struct outbox *out)
{
	const struct nopaxos *n = nopaxos_of(r);
	struct log_record record = {
	    .type = VR_SYNC,
	    .awaited = r->active,
	    .view = r->me.view,
	    .seq = end,
	    .log = log,
	    .first = vr_remember_first(r),
	    .body = n->kept,
	    .body_size = nopaxos_tail_size(r, VR_SYNC),
	};
	log_keep(&r->log, &record, out);
}

void
nopaxos_remember_noops(
    const struct vr *r, uint64_t first, uint64_t end, const uint8_t *tail, struct outbox *out)
{
	if (__builtin_expect(!r->me.config.durable, 1) || !RULE(VR_NOOPS_UNKEPT))
		return;
	if (tail != NULL)
		memcpy(nopaxos_of(r)->kept, tail, nopaxos_tail_size(r, VR_SYNC));
	else
		nopaxos_tail_write(r, VR_SYNC, nopaxos_of(r)->kept);
	session_keep(r, first, end, out);
}

void
nopaxos_remember_session(const struct vr *r, struct outbox *out)
{
	const struct nopaxos *n = nopaxos_of(r);
	struct sequenced_tail head = {
	    .life = n->sequenced.life,
	    .sequencer = n->sequenced.sequencer,
	    .base = n->base,
	    .first = n->noops_first,
	};
	bool news = r->active || r->take.active; /* else it is that of a view that never began */
	if (!r->me.config.durable || !news)
		return;
	memcpy(n->kept, &head, sizeof(head));
	memcpy(n->kept + sizeof(head), n->taken, n->words * 8);
	session_keep(r, 0, n->noops_end, out);
}

/* ---- reading -------------------------------------------------------------------- */

void
nopaxos_replay(struct vr *r, const struct message *m, const struct log_mark *mark)
{
	struct nopaxos *n = nopaxos_of(r);
	struct sequenced_tail head;
	const uint64_t *bits = (const uint64_t *)(const void *)(m->body + sizeof(head));
	uint64_t first = r->log.committed + 1;
	uint64_t end = m->header->seq;
	bool within = mark->log != 0;
	if (m->body_size != nopaxos_tail_size(r, VR_SYNC) || m->header->view != r->me.view ||
	    (within && !r->active))
		return;
	memcpy(&head, m->body, sizeof(head));
	n->sequenced.life = head.life;
	n->sequenced.sequencer = head.sequencer;
	n->base = head.base;
	if (within) {
		nopaxos_learn(r, first > mark->log ? first : mark->log, end, bits);
		log_extend(&r->log, r->me.view);
		return;
	}
	memcpy(n->taken, bits, n->words * 8);
	n->noops_end = end;
	n->noops_first = head.first;
	/* So far the own log is the view's. */
	nopaxos_put(r, first, mark->first <= r->log.last ? mark->first - 1 : r->log.last);
}
