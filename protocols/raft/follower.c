/* SPDX-License-Identifier: Apache-2.0 */
/* The receiver of AppendEntries (3.5, Figure 3.1). See replica.h. */
#include "protocols/raft/replica.h"

/* The leader vouches for the requests, so only their form is checked. */
bool
raft_append_is_valid(const struct raft *r, const struct message *m)
{
	const struct raft_append *head = (const void *)m->body;
	if (m->body_size < sizeof(*head) || m->header->seq == 0 ||
	    head->entry_term > m->header->view)
		return false;
	const uint8_t *batch = m->body + sizeof(*head);
	uint32_t size = m->body_size - (uint32_t)sizeof(*head);
	if (size == BATCH_TIME_SIZE)
		return batch_time(batch, size) != NULL;
	return size <= r->me.config.batch_size_max &&
	       requests_screen_batch(&r->requests, batch, size, NULL) == VERDICT_STEP;
}

/* The log is a ring, which must keep what is not applied yet. */
static bool
has_room(const struct raft *r, uint64_t index)
{
	uint64_t ahead = (uint64_t)RAFT_AHEAD_INTERVALS * r->me.config.checkpoint_interval;
	return !r->apply.moving && index < r->apply.executed + ahead;
}

/*
 * The consistency check: if the log has the entry `prev`, it equals the leader's up to there (Log
 * Matching). So does the committed part (Leader Completeness).
 */
static void
leader_meet(struct raft *r, const struct message_header *h, const struct raft_heartbeat *leader,
    struct outbox *out)
{
	struct raft_following *f = &r->following;
	uint64_t prev_index = h->type == RAFT_HEARTBEAT ? h->seq : h->seq - 1;
	raft_leader_heard(r, h->sender, out);
	f->leader.commit = max_u64(f->leader.commit, leader->commit);
	f->leader.round = max_u64(f->leader.round, leader->round);
	f->leader.noop_index = leader->noop_index;
	f->leader_last = max_u64(f->leader_last, h->seq);
	f->match = max_u64(f->match, r->log.committed);
	if (prev_index > f->match && leader->prev_term <= h->view && !r->apply.moving &&
	    log_term(&r->log, prev_index) == leader->prev_term)
		f->match = prev_index;
}

/* Entries beyond the match index may be of a deposed leader, so they are not committed. */
static void
commit_advance(struct raft *r)
{
	uint64_t known = RULE(RAFT_COMMITS_UNMATCHED) ? r->following.match : r->log.last;
	r->log.committed = max_u64(r->log.committed, min_u64(r->following.leader.commit, known));
}

/* The log's last entry is new. The answer waits until it is on disk. */
static void
entry_appended(struct raft *r, struct outbox *out)
{
	r->following.match = r->log.last;
	commit_advance(r);
	log_journal_entry(&r->journal, true, out);
}

/* Only a conflict truncates the log: a late message must not undo what was acknowledged since. */
void
raft_on_append_entries(struct raft *r, const struct message *m, struct outbox *out)
{
	const struct raft_append *head = (const void *)m->body;
	const struct log_id id = {m->header->seq, head->entry_term};
	uint32_t size = m->body_size - (uint32_t)sizeof(*head);
	struct raft_following *f = &r->following;
	if (r->role == RAFT_LEADER)
		return;
	leader_meet(r, m->header, &head->leader, out);
	bool known =
	    id.seq <= f->match || (!r->apply.moving && log_term(&r->log, id.seq) == id.term);
	if (known && (RULE(RAFT_ALWAYS_TRUNCATES) || id.seq <= r->log.committed)) {
		f->match = max_u64(f->match, id.seq);
	} else if (has_room(r, id.seq) && id.seq <= f->match + 1) {
		r->log.last = id.seq - 1;
		memcpy(log_append(&r->log, id.term, size), head + 1, size);
		entry_appended(r, out);
	} else if (has_room(r, id.seq) && id.seq > r->log.last && id.term == r->me.view) {
		memcpy(log_stage(&r->log, id, size), head + 1, size);
	} else {
		f->gap.end = min_u64(f->gap.end, id.seq - 1); /* asks again when it gets there */
	}
	raft_follow(r, out);
}

void
raft_on_heartbeat(struct raft *r, const struct message_header *h, struct outbox *out)
{
	if (r->role == RAFT_LEADER)
		return;
	leader_meet(r, h, (const void *)h->digest, out);
	raft_follow(r, out);
}

/* Datagrams overtake each other. An early entry of this term waits until the gap is filled. */
bool
raft_staged_is_next(const struct raft *r)
{
	const struct log *log = &r->log;
	return r->following.leader_last > log->last && r->following.match == log->last &&
	       log->last_term == r->me.view && has_room(r, log->last + 1) &&
	       log_is_staged(log, (struct log_id){log->last + 1, r->me.view});
}

void
raft_append_staged(struct raft *r, struct outbox *out)
{
	r->log.last++;
	entry_appended(r, out);
	raft_follow(r, out);
}

/* A rejection promises nothing, so it does not wait for the disk. */
static void
reject(struct raft *r, struct outbox *out)
{
	struct raft_following *f = &r->following;
	if (!progress_ask(&f->gap, &r->log, f->match + 1))
		return;
	const struct raft_reject wanted = {
	    .last = apply_needs_state(&r->apply) ? 0 : f->gap.end, .misses = r->apply.pace.misses};
	const struct draft draft = {.type = RAFT_APPEND_REJECT,
	    .flags = SEND_FREE,
	    .seq = f->match + 1,
	    .digest32 = &wanted};
	raft_send(r, raft_leader_bit(r), draft, out);
	r->counts.rejects++;
}

void
raft_follow(struct raft *r, struct outbox *out)
{
	struct raft_following *f = &r->following;
	/* The leader's no-op comes next, and conflicts with whatever an older term left there. */
	if (f->match == f->leader.noop_index && r->log.last_term != r->me.view) {
		log_seal(&r->log, (struct log_id){f->match, r->me.view});
		log_journal_bounds(&r->journal, out);
	}
	commit_advance(r);
	apply_committed(&r->apply, &r->log, out);
	raft_recovery_check(r, out);
	if (raft_staged_is_next(r))
		return;
	if (apply_needs_state(&r->apply) ||
	    (f->match < f->leader_last && has_room(r, f->match + 1)))
		reject(r, out);
	if (r->recovering)
		return;
	const struct raft_reply reply = {.round = f->leader.round,
	    .waiting = r->requests.pool.count > 0,
	    .stateless = r->apply.executed == 0 && r->log.committed > 0};
	raft_send(r, raft_leader_bit(r),
	    (struct draft){.type = RAFT_APPEND_REPLY, .seq = f->match, .digest32 = &reply}, out);
}
