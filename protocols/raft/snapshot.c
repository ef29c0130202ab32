/* SPDX-License-Identifier: Apache-2.0 */
/*
 * InstallSnapshot (5.1). A snapshot is a checkpoint of the engine. The message only names it, and
 * the engine fetches the pages that differ. Meanwhile the follower keeps its log, and votes by it.
 * See replica.h.
 */
#include "protocols/raft/replica.h"

void
raft_snapshot_offer(const struct raft *r, replica_set to, struct outbox *out)
{
	struct raft_snapshot snapshot = {
	    .last_term = log_term(&r->log, r->apply.checkpoint), .oldest = r->apply.stable};
	memcpy(snapshot.state32, r->apply.checkpoint32, sizeof(snapshot.state32));
	const struct draft draft = {
	    .type = RAFT_INSTALL_SNAPSHOT,
	    .seq = r->apply.checkpoint,
	    .body = &snapshot,
	    .body_size = sizeof(snapshot),
	};
	raft_send(r, to, draft, out);
}

static bool
log_contains(const struct log *log, struct log_id id)
{
	return id.seq <= log->committed || log_term(log, id.seq) == id.term;
}

/* A state does not know its term, so the journal has that before the state can reach the disk. */
static void
fetch(struct raft *r, struct log_id id, const uint8_t *state32, struct outbox *out)
{
	r->journal.incoming = log_contains(&r->log, id) ? (struct log_id){0} : id;
	log_journal_bounds(&r->journal, out);
	apply_fetch(&r->apply, id.seq, state32, out);
	r->offered_ns = r->me.now_ns;
}

void
raft_snapshot_cancel(struct raft *r, struct outbox *out)
{
	if (r->apply.fetching == r->apply.checkpoint)
		return;
	outbox_note(
	    out, "stops fetching checkpoint %lu: no leader keeps it", r->apply.fetching, 0, 0);
	fetch(r, (struct log_id){.seq = r->apply.checkpoint}, r->apply.checkpoint32, out);
}

/* Without a leader, nobody offers a better snapshot. Futile questions may delay the votes. */
void
raft_snapshot_tick(struct raft *r, struct outbox *out)
{
	uint64_t idle_max_ns = r->me.config.view_timeout_ns << BACKOFF_DOUBLINGS_MAX;
	if (r->apply.moving && r->leader == RAFT_NOBODY &&
	    apply_transfer_idle_ns(&r->apply) > idle_max_ns)
		raft_snapshot_cancel(r, out);
}

/* A transfer goes on while the leader keeps its snapshot. An older offer may just be late. */
static bool
transfer_continues(struct raft *r, uint64_t oldest, uint64_t newest)
{
	if (r->apply.fetching < oldest)
		return false;
	if (r->apply.fetching <= newest)
		r->offered_ns = r->me.now_ns;
	return r->me.now_ns - r->offered_ns < r->timeout_ns / 2;
}

void
raft_on_install_snapshot(struct raft *r, const struct message *m, struct outbox *out)
{
	const struct raft_snapshot *snapshot = (const void *)m->body;
	const struct log_id id = {m->header->seq, snapshot->last_term};
	/* It may have lost patience with the leader only for lack of this offer. */
	bool follows = r->role == RAFT_FOLLOWER || r->following.unheard;
	if (!follows || r->leader != m->header->sender || id.term > r->me.view)
		return;
	/* A log that has the snapshot's last entry is kept, and applied instead. */
	if (log_contains(&r->log, id)) {
		r->log.committed = max_u64(r->log.committed, id.seq);
		r->following.match = max_u64(r->following.match, r->log.committed);
		if (!apply_needs_state(&r->apply))
			return;
	}
	if (r->apply.moving && transfer_continues(r, snapshot->oldest, id.seq))
		return;
	if (id.seq <= r->apply.checkpoint) {
		raft_snapshot_cancel(r, out);
		return;
	}
	fetch(r, id, snapshot->state32, out);
	r->apply.pace.misses++;
	r->counts.snapshots++;
}

/*
 * Any instance may have fetched the state, so its bookmark names our last entry in it. Our leader
 * may then be a deposed one, whose log we acknowledge without having it. That commits nothing: the
 * majority that elected its successor did so without us, and without its conflicting entries.
 */
static struct log_id
bookmark_adopt(struct raft *r, const struct moved *moved)
{
	struct log_id id;
	memcpy(&id, moved->bookmark, sizeof(id));
	check(id.seq == moved->seq);
	if (log_contains(&r->log, id))
		r->log.committed = max_u64(r->log.committed, id.seq);
	else
		raft_overtaken(r, id.term);
	return id;
}

/* The state was fetched, or loaded from disk at a start. In that case the journal has its term. */
void
raft_on_state(struct raft *r, const struct moved *moved, struct outbox *out)
{
	struct log_id id = raft_has_siblings(r) ? bookmark_adopt(r, moved) : r->journal.incoming;
	if (id.seq != moved->seq)
		id = (struct log_id){moved->seq, LOG_TERM_UNKNOWN};
	if (id.seq > r->log.committed)
		log_reset(&r->log, id);
	else if (r->me.config.durable && r->apply.executed == 0)
		r->log.first = id.seq + 1; /* without the opening state, replay needs this one */
	r->journal.incoming = (struct log_id){0};
	apply_moved(&r->apply, moved, true);
	requests_moved(&r->requests);
	r->following.match = max_u64(min_u64(r->following.match, r->log.last), r->log.committed);
	r->following.gap.end = 0;
	if (r->tick_ns != 0 && r->leader != RAFT_NOBODY && r->role != RAFT_LEADER)
		raft_follow(r, out);
}
