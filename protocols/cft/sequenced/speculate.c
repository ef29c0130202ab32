/* SPDX-License-Identifier: Apache-2.0 */
/* Checkpoints ahead of the commit-number, and rollbacks. See sequenced.h. One core. */
#include "protocols/cft/sequenced/sequenced.h"

/* Requests above the newest checkpoint are as if never executed: see requests_undone(). */
void
sequenced_undo(struct vr *r, struct outbox *out)
{
	struct sequenced *s = sequenced_of(r);
	for (uint64_t seq = r->apply.delivered; seq > r->apply.checkpoint; seq--) {
		uint32_t size;
		const uint8_t *batch = log_read(&r->log, seq, &size);
		if (batch != NULL)
			requests_undone(&r->requests, batch, size);
	}
	apply_rollback(r->apply.checkpoint, out);
	r->apply.moving = true;
	r->undoing = r->apply.checkpoint + 1;
	r->apply.executed = r->apply.checkpoint;
	r->apply.delivered = r->apply.checkpoint;
	s->checkpoints_count = 0;
	s->rollbacks++;
	s->undone_ns = r->me.now_ns;
}

void
sequenced_undo_from(struct vr *r, uint64_t first, struct outbox *out)
{
	if (r->apply.delivered < first || r->apply.moving || !RULE(VR_NOT_UNDONE))
		return;
	outbox_note(out, "undoes %lu requests that its view no longer has",
	    r->apply.delivered > r->log.committed ? r->apply.delivered - r->log.committed : 0, 0,
	    0);
	sequenced_undo(r, out);
}

/* Speculation ends. The log stays whole from the checkpoint on, in case the transfer is cancelled.
 */
void
sequenced_on_transfer(struct vr *r, const struct message *m, struct outbox *out)
{
	(void)m;
	(void)out;
	r->apply.executed = r->apply.checkpoint;
	r->apply.delivered = r->apply.checkpoint;
	sequenced_of(r)->checkpoints_count = 0;
	r->undoing = 0; /* a pending rollback gets no answer of its own */
}

void
sequenced_checkpoint(struct vr *r, uint64_t seq, const uint8_t *state32)
{
	struct sequenced *s = sequenced_of(r);
	check(s->checkpoints_count < SEQUENCED_CHECKPOINTS_MAX);
	struct sequenced_checkpoint *c = &s->checkpoints[s->checkpoints_count++];
	c->seq = seq;
	memcpy(c->state32, state32, sizeof(c->state32));
}

void
sequenced_checkpoints_commit(struct vr *r, struct outbox *out)
{
	struct sequenced *s = sequenced_of(r);
	struct sequenced_checkpoint *c = s->checkpoints;
	while (s->checkpoints_count > 0 && c->seq <= r->log.committed) {
		apply_checkpoint(&r->apply, c->seq, c->state32, out);
		memmove(c, c + 1, --s->checkpoints_count * sizeof(*c));
	}
}
