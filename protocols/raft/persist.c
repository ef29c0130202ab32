/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Persistent state (3.8): term, vote and log. common/log_journal.h writes and replays the log. A
 * restarted replica is a follower, and applies its committed entries to the last snapshot again.
 * Without --data nothing is written. See replica.h.
 */
#include "protocols/raft/replica.h"

/* The body of TERM-AND-VOTE, whose header has the term. A stored format. */
struct vote_record {
	uint32_t voted_for;
	uint32_t recovering;
};

void
raft_persist(const struct raft *r, struct outbox *out)
{
	const struct vote_record vote = {r->voted_for, r->recovering};
	const struct log_record record = {
	    .type = RAFT_TERM_AND_VOTE,
	    .awaited = true,
	    .view = r->me.view,
	    .body = (const uint8_t *)&vote,
	    .body_size = sizeof(vote),
	};
	log_keep(&r->log, &record, out);
}

void
raft_sync(const struct raft *r, struct outbox *out)
{
	raft_send(r, raft_self(r),
	    (struct draft){.type = RAFT_APPEND_REPLY, .flags = SEND_SYNCED, .seq = r->log.last},
	    out);
}

bool
raft_restate(const void *self, uint64_t part, struct outbox *out)
{
	const struct raft *r = self;
	if (part == 0)
		raft_persist(r, out);
	return log_journal_restate(&r->journal, part, out);
}

void
raft_replay(struct raft *r, const struct message *m, struct outbox *out)
{
	bool log_is_whole = log_journal_replay(&r->journal, m);
	struct vote_record vote;
	r->role = RAFT_FOLLOWER;
	r->leader = RAFT_NOBODY;
	if (m->header->type == RAFT_TERM_AND_VOTE && m->body_size == sizeof(vote)) {
		memcpy(&vote, m->body, sizeof(vote));
		r->me.view = m->header->view;
		r->voted_for = (uint16_t)vote.voted_for;
		/* A recovery has not ended if it relied on a snapshot that missed the disk. */
		if (log_is_whole)
			r->recovering = vote.recovering != 0;
		r->recovery_untold |= r->recovering;
	}
	apply_committed(&r->apply, &r->log, out);
}

bool
raft_accepted(const void *self, struct delivery *d)
{
	const struct raft *r = self;
	d->batch = log_read(&r->log, d->seq, &d->batch_size);
	return d->batch != NULL;
}
