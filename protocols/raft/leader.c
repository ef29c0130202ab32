/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The leader: log replication (3.5), commitment (3.6.2), ReadIndex (6.4) and leadership transfer
 * (3.10). New entries go to all followers at once. There is no nextIndex: a follower that rejects
 * an entry names the range that it needs. See replica.h.
 */
#include "protocols/common/batcher.h"
#include "protocols/common/outlines.h"
#include "protocols/raft/replica.h"

/* ---- AppendEntries ------------------------------------------------------------------------- */

static struct raft_heartbeat
heartbeat_after(const struct raft *r, uint64_t prev_index)
{
	return (struct raft_heartbeat){
	    .prev_term = log_term(&r->log, prev_index),
	    .commit = r->log.committed,
	    .noop_index = r->leading.noop_index,
	    .round = r->leading.round,
	};
}

/* False: the log no longer has the entry, or the one before it. */
static bool
entry_send(const struct raft *r, uint64_t index, replica_set to, struct outbox *out)
{
	const struct raft_append head = {heartbeat_after(r, index - 1), log_term(&r->log, index)};
	uint32_t size;
	const uint8_t *batch = log_read(&r->log, index, &size);
	if (batch == NULL || head.leader.prev_term == LOG_TERM_UNKNOWN)
		return false;
	const struct draft append = {
	    .type = RAFT_APPEND_ENTRIES,
	    .view = r->me.view,
	    .seq = index,
	    .body_size = (uint32_t)sizeof(head) + size,
	};
	uint8_t *body = member_send(&r->me, to, &append, out);
	memcpy(body, &head, sizeof(head));
	memcpy(body + sizeof(head), batch, size);
	outlines_send(&r->me, sizeof(head), out);
	return true;
}

/*
 * An entry is committed once a majority has it and the leader's no-op. Counting replicas is not
 * enough for an entry of an earlier term (Figure 3.7).
 */
static void
match_advance(struct raft *r, uint32_t replica, uint64_t match, struct outbox *out)
{
	uint64_t *matches = r->leading.progress.match;
	matches[replica] = max_u64(matches[replica], match);
	uint64_t index = progress_reached(&r->me, matches, r->me.quorum, r->log.committed);
	if (index < r->leading.noop_index && RULE(RAFT_COUNTS_OLD_TERMS))
		return;
	r->log.committed = index;
	apply_committed(&r->apply, &r->log, out);
}

/* The leader writes in parallel with its followers, and counts when its write is done (10.2.1). */
static void
own_log_count(struct raft *r, struct outbox *out)
{
	if (r->me.config.durable && RULE(RAFT_COUNTS_UNSYNCED))
		raft_sync(r, out);
	else
		match_advance(r, r->me.config.self, r->log.last, out);
}

/*
 * A term begins with a no-op. It takes no index: it only raises the log's last term. So elections
 * cannot fill the log while nothing commits.
 */
void
raft_become_leader(struct raft *r, struct outbox *out)
{
	raft_leader_heard(r, r->me.config.self, out);
	r->supporters = raft_self(r);
	memset(&r->leading, 0, sizeof(r->leading));
	r->leading.noop_index = r->log.last;
	r->leading.matched_ns = r->me.now_ns;
	log_seal(&r->log, (struct log_id){r->log.last, r->me.view});
	log_journal_bounds(&r->journal, out);
	apply_requeue(&r->apply, &r->log, &r->requests);
	raft_heartbeat(r, member_others(&r->me), out);
	own_log_count(r, out);
}

uint64_t
raft_propose_deadline(const struct raft *r)
{
	if (r->role != RAFT_LEADER || r->log.last - r->apply.executed >= r->me.config.window ||
	    r->leading.successor != 0 || !vitals_time_is_known(&r->vitals))
		return TIME_NEVER;
	if (r->leading.needed > r->log.last)
		return 0;
	return batcher_deadline(&r->requests, r->log.last == r->apply.executed ? 0 : TIME_NEVER);
}

void
raft_propose(struct raft *r, struct outbox *out)
{
	uint32_t size;
	uint32_t count = vitals_batch_measure(&r->vitals, &r->requests, &size);
	bool time_only = count == 0 && r->vitals.timed;
	uint8_t *batch = log_append(&r->log, r->me.view, time_only ? BATCH_TIME_SIZE : size);
	if (time_only)
		batch_time_write(batch, r->me.wall_us);
	requests_write(&r->requests, batch, count);
	log_journal_entry(&r->journal, false, out);
	if (r->me.quorum > 1)
		entry_send(r, r->log.last, member_others(&r->me), out);
	r->leading.commit_sent = r->log.committed;
	own_log_count(r, out);
}

void
raft_on_append_reject(struct raft *r, const struct message_header *h, struct outbox *out)
{
	const struct raft_reject *reject = (const void *)h->digest;
	if (r->role != RAFT_LEADER)
		return;
	progress_owe(
	    &r->leading.progress, h->sender, (struct progress_range){h->seq, reject->last});
	if (reject->last != 0)
		return;
	apply_pace_ask(&r->apply, reject->misses, out);
	raft_snapshot_offer(r, replica_bit(h->sender), out);
}

void
raft_resend(struct raft *r, struct outbox *out)
{
	uint32_t follower;
	uint64_t index = progress_next(&r->leading.progress, &r->log, &follower);
	if (index == 0)
		return;
	if (entry_send(r, index, replica_bit(follower), out)) {
		r->counts.resent++;
		return;
	}
	progress_cancel(&r->leading.progress, follower);
	raft_snapshot_offer(r, replica_bit(follower), out);
}

/* ---- ReadIndex ----------------------------------------------------------------------------- */

/*
 * A read waits until the state has reached the commit index, which the leader knows only once its
 * no-op commits, and until a majority has answered a later heartbeat. A follower drops the read,
 * and the client sends it again as a request.
 */
void
raft_on_read(struct raft *r, const struct message *m)
{
	struct reads_barrier barrier = {r->log.committed, r->leading.round + 1};
	if (r->role != RAFT_LEADER)
		return;
	if (RULE(RAFT_READS_BEFORE_NOOP))
		barrier.seq = max_u64(barrier.seq, r->leading.noop_index);
	if (!RULE(RAFT_ROUND_REUSED))
		barrier.round = 1;
	/* Only the next index follows all that siblings have answered in the merged order. */
	if ((raft_has_siblings(r) && RULE(RAFT_READS_PAST_SIBLINGS)) ||
	    !vitals_clock_is_right(&r->vitals))
		barrier.seq = r->leading.needed = r->log.last + 1;
	reads_add(&r->reads, m, barrier);
}

static void
round_answered(struct raft *r, uint32_t replica, uint64_t round)
{
	uint64_t *rounds = r->leading.rounds;
	if (round <= rounds[replica] || round > r->leading.round)
		return;
	rounds[replica] = round;
	r->reads.confirmed = progress_reached(&r->me, rounds, r->me.quorum, r->reads.confirmed);
}

/* One round is in flight at a time. All reads that arrive meanwhile share the next one. */
bool
raft_heartbeat_is_urgent(const struct raft *r)
{
	const struct raft_leading *l = &r->leading;
	return r->role == RAFT_LEADER &&
	       ((r->reads.highest.round > l->round && r->reads.confirmed == l->round) ||
		   l->commit_sent < min_u64(l->commit_urgent, r->log.committed));
}

void
raft_heartbeat(struct raft *r, replica_set to, struct outbox *out)
{
	if (to == member_others(&r->me)) {
		r->leading.commit_sent = r->log.committed;
		r->leading.round = max_u64(r->leading.round, r->reads.highest.round);
		round_answered(r, r->me.config.self, r->leading.round);
	}
	const struct raft_heartbeat heartbeat = heartbeat_after(r, r->log.last);
	raft_send(r, to,
	    (struct draft){.type = RAFT_HEARTBEAT, .seq = r->log.last, .digest32 = &heartbeat},
	    out);
}

/* ---- Leadership transfer ------------------------------------------------------------------- */

/* The leader stops appending. The first candidate to confirm the whole log gets TIMEOUT-NOW. */
void
raft_transfer_leadership(struct raft *r, replica_set candidates)
{
	candidates &= member_others(&r->me);
	if (r->role != RAFT_LEADER || r->leading.successor != 0 || candidates == 0)
		return;
	r->leading.successor = candidates;
	r->leading.transfer_ns = r->me.now_ns;
	r->leading.successor_ns = r->me.now_ns;
	r->counts.handovers++;
}

/* The leader's own slow disk prolongs its timeout, but does not explain a successor's silence. */
static bool
transfer_has_failed(const struct raft *r)
{
	enum { SILENT_LATENCIES = 4 };
	const struct raft_leading *l = &r->leading;
	uint64_t latency_ns = 0;
	for (replica_set left = l->successor; left != 0; left &= left - 1) {
		const struct vitals_peer *p = &r->vitals.peers[set_first(left)];
		latency_ns = max_u64(latency_ns, p->disk_ns + p->round_trip_ns);
	}
	uint64_t silence_ns = r->me.config.view_timeout_ns + SILENT_LATENCIES * latency_ns;
	return r->me.now_ns - l->transfer_ns > r->timeout_ns ||
	       r->me.now_ns - l->successor_ns > silence_ns;
}

/* ---- Replies and ticks --------------------------------------------------------------------- */

void
raft_on_append_reply(struct raft *r, const struct message_header *h, struct outbox *out)
{
	const struct raft_reply *reply = (const void *)h->digest;
	if (r->role != RAFT_LEADER || h->seq > r->log.last)
		return;
	/* Check-quorum: each majority of replies restarts the leader's election timer. */
	r->supporters |= replica_bit(h->sender);
	if (quorum_count(r->supporters) >= r->me.quorum) {
		r->supporters = raft_self(r);
		r->heard_ns = r->me.now_ns;
	}
	if (reply->waiting != 0 || raft_has_siblings(r))
		r->leading.commit_urgent = max_u64(r->leading.commit_urgent, h->seq);
	if (h->seq < r->log.committed)
		r->leading.laggard_ns = r->me.now_ns;
	if (h->seq > r->leading.progress.match[h->sender])
		r->leading.matched_ns = r->me.now_ns;
	round_answered(r, h->sender, reply->round);
	match_advance(r, h->sender, h->seq, out);
	if (!set_has(r->leading.successor, h->sender))
		return;
	r->leading.successor_ns = r->me.now_ns;
	if (h->seq == r->log.last && reply->stateless == 0) {
		r->leading.successor = replica_bit(h->sender);
		raft_send(r, r->leading.successor, (struct draft){.type = RAFT_TIMEOUT_NOW}, out);
	}
}

/*
 * A leader that cannot hear a sibling's leader, or lacks the epoch's opening state, executes
 * nothing. Its full window stops every replica. It hands over after longer than an election.
 *
 * The sibling's leader may instead be a follower that waits for slow entries, which each new term
 * voids. So while a laggard answers, each futile handover doubles the wait. A leader that was
 * deposed lately may be what stalls the sibling, and does not get this instance back.
 *
 * A leader whose entries never reach a laggard hands over too, since a sibling may need that one.
 */
static void
stall_watch(struct raft *r)
{
	enum { STALL_TIMEOUTS = 2, STALL_DOUBLINGS = 5, STARVE_TIMEOUTS = 8, SHUN_TIMEOUTS = 64 };
	struct raft_leading *l = &r->leading;
	if (r->stalls.executed != r->apply.executed)
		r->stalls = (struct raft_stalls){.executed = r->apply.executed};
	bool lags = r->me.now_ns - l->laggard_ns < r->timeout_ns;
	uint64_t wait_ns = STALL_TIMEOUTS * r->timeout_ns << (lags ? r->stalls.count : 0);
	bool starves = lags && raft_has_siblings(r) &&
		       r->me.now_ns - l->matched_ns > STARVE_TIMEOUTS * r->timeout_ns;
	if (r->apply.executed != l->executed || (r->apply.executed == r->log.committed && !starves))
		l->stalled_ns = 0;
	else if (l->stalled_ns == 0)
		l->stalled_ns = r->me.now_ns;
	else if (r->me.now_ns - l->stalled_ns > wait_ns + r->jitter_ns) {
		/* It may first stall each of the other instances, for the longest timeout. */
		uint64_t shun_ns =
		    SHUN_TIMEOUTS * r->me.config.view_timeout_ns * r->me.config.instances_count;
		raft_transfer_leadership(r, r->me.everybody & ~raft_deposed(r, shun_ns));
		r->stalls.count += lags && r->stalls.count < STALL_DOUBLINGS;
		l->stalled_ns = 0;
	}
	l->executed = r->apply.executed;
}

/* Repeats wait for the no-op's write. If they took all envelopes, no probe would be answered. */
static bool
repeats_pile_up(const struct raft *r, const struct outbox *out)
{
	return disk_lag_is_long(&r->vitals.lag, &r->me) && out->progress != NULL &&
	       out->progress(out->keeper).durable < outbox_awaited(out);
}

void
raft_leader_tick(struct raft *r, struct outbox *out)
{
	struct raft_leading *l = &r->leading;
	if (l->successor != 0 && transfer_has_failed(r)) {
		outbox_note(out, "keeps leading term %lu: nobody has taken over", r->me.view, 0, 0);
		l->successor = 0;
	}
	if ((raft_has_siblings(r) || r->apply.executed == 0) && RULE(RAFT_LEADS_STALLED))
		stall_watch(r);
	bool all = r->tick % RAFT_RESEND_TICKS == 0 || l->commit_sent < r->log.committed ||
		   r->reads.confirmed < l->round;
	replica_set behind = progress_behind(&l->progress, &r->log) | l->successor;
	if (r->tick % RAFT_TICKS_PER_TIMEOUT == 0 || !repeats_pile_up(r, out)) {
		raft_heartbeat(r, all ? member_others(&r->me) : behind, out);
		if (l->progress.match[r->me.config.self] < r->log.last)
			own_log_count(r, out);
	}
	if (vitals_disk_is_slow(&r->vitals))
		vitals_ask(&r->vitals, out);
}
