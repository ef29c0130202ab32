/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Recovery after a loss of memory, which the paper leaves to a membership change. The replica has
 * forgotten its votes and acknowledgements, and some may still be in flight. It follows the leader,
 * but neither votes nor acknowledges until it has a committed entry that the leader appended after
 * hearing its nonce. A majority of the others has accepted that entry since the restart, so:
 *
 *  - No later term had a leader before the restart, and the entry follows all that was
 *    acknowledged. The replica has those entries again, unless they can no longer commit.
 *  - A candidate that it voted for lacks the entry. That candidate needs a vote from the same
 *    majority, and cannot get it any more. The forgotten vote is therefore harmless.
 *
 * Neither argument uses a clock, or depends on how often memory was lost. See replica.h.
 */
#include "protocols/raft/replica.h"

void
raft_recovery_tick(struct raft *r, struct outbox *out)
{
	const struct raft_recovery recovery = {.nonce = r->me.config.jitter_seed};
	if (r->recovering && r->recovery_index == 0)
		raft_send(r, raft_leader_bit(r),
		    (struct draft){
			.type = RAFT_RECOVERY, .flags = SEND_FREE, .digest32 = &recovery},
		    out);
	else if (!r->recovering && r->recovery_untold)
		raft_sync(r, out);
}

/* The request is repeated until the entry is committed and the leader answers. */
void
raft_on_recovery(struct raft *r, const struct message_header *h, struct outbox *out)
{
	const struct raft_recovery *recovery = (const void *)h->digest;
	struct raft_leading *l = &r->leading;
	uint64_t *index = &l->recoveries[h->sender].index;
	if (r->role != RAFT_LEADER)
		return;
	if (*index == 0 || l->recoveries[h->sender].nonce != recovery->nonce) {
		l->recoveries[h->sender].nonce = recovery->nonce;
		l->progress.match[h->sender] = 0;
		*index = l->needed = r->log.last + 1;
		if (!RULE(RAFT_RECOVERS_WITHOUT_COMMIT))
			*index = r->log.committed;
	}
	if (*index <= r->log.committed)
		raft_send(r, replica_bit(h->sender),
		    (struct draft){
			.type = RAFT_RECOVERY_REPLY, .seq = *index, .digest32 = recovery},
		    out);
}

void
raft_on_recovery_reply(struct raft *r, const struct message_header *h, struct outbox *out)
{
	const struct raft_recovery *recovery = (const void *)h->digest;
	bool fresh = recovery->nonce == r->me.config.jitter_seed || !RULE(RAFT_ANY_NONCE);
	if (fresh && r->recovery_index == 0)
		r->recovery_index = h->seq;
	raft_recovery_check(r, out);
}

void
raft_recovery_check(struct raft *r, struct outbox *out)
{
	if (!r->recovering || r->recovery_index == 0 || r->log.committed < r->recovery_index ||
	    r->apply.moving)
		return;
	r->recovering = false;
	r->recovery_unsynced = true;
	raft_election_timer_reset(r);
	raft_persist(r, out);
	if (r->me.config.durable)
		raft_sync(r, out);
	else
		raft_recovery_tell(r, out);
}

void
raft_recovery_tell(struct raft *r, struct outbox *out)
{
	if (r->recovering || !r->recovery_untold)
		return;
	r->recovery_unsynced = false;
	r->recovery_untold = false;
	outbox_recovered(out, r->me.config.instance, "has recovered: votes again from term %lu on",
	    r->me.view, 0, 0);
}
