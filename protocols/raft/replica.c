/* SPDX-License-Identifier: Apache-2.0 */
/* The replica as the engine sees it: its memory, messages, timers and invariants. See replica.h. */
#include "protocols/raft/replica.h"

#include "protocols/cft/reply.h"
#include "protocols/common/arena.h"
#include "protocols/common/dispatch.h"
#include "protocols/common/outlines.h"

/* ---- Memory -------------------------------------------------------------------------------- */

/* The log reaches back to the last checkpoint, and with a journal to the one before it. */
static size_t
layout(struct raft *r, const struct protocol_config *config)
{
	uint64_t intervals = RAFT_AHEAD_INTERVALS + (config->durable ? 2 : 1);
	const struct log_shape shape = {intervals * config->checkpoint_interval, 1};
	struct arena a = arena_begin(r, sizeof(*r));
	ARENA_PART(&a, requests_size(config), requests_init, &r->requests, &r->me);
	ARENA_PART(&a, reads_size(config), reads_init, &r->reads, config);
	ARENA_PART(&a, log_size(config, shape), log_init, &r->log, &r->me, shape);
	return a.size;
}

static size_t
size(const struct protocol_config *config)
{
	return layout(NULL, config);
}

static void
init(void *self, const struct protocol_config *config)
{
	struct raft *r = self;
	struct protocol_config honest = *config;
	check(config->instances_count == 1 || !config->durable);
	check(config->checkpoint_interval >= config->window);
	honest.faults = 0; /* no replica lies, so a quorum is a majority */
	member_init(&r->me, &honest);
	layout(r, config);
	r->requests.logged_count_max = UINT32_MAX;
	apply_init(&r->apply, &r->me);
	r->apply.bookmark = raft_has_siblings(r) ? &r->bookmark : NULL;
	vitals_init(&r->vitals, &r->me, RAFT_PROBE);
	r->journal = (struct log_journal){.log = &r->log,
	    .apply = &r->apply,
	    .entry_type = RAFT_APPEND_ENTRIES,
	    .bounds_type = RAFT_LOG_BOUNDS};
	r->timeout_ns = config->view_timeout_ns;
	r->recovering = config->restarted && RULE(RAFT_AMNESIA);
	r->recovery_untold = config->restarted;
	r->leader = config->restarted ? RAFT_NOBODY : bft_primary(config, config->instance, 0);
	r->role = r->leader == config->self ? RAFT_LEADER : RAFT_FOLLOWER;
	r->supporters = raft_self(r);
}

/* ---- Clients and the state machine --------------------------------------------------------- */

/*
 * A crowd's retries would pile up until a link's next burst, and overflow the leader's queue along
 * with the replies that it needs. The tick still repeats the oldest request.
 */
static bool
relay_piles_up(const struct raft *r, const struct message_header *h)
{
	if (r->vitals.gap_ns == 0 || r->backoff.doublings == 0 || r->leader == RAFT_NOBODY ||
	    gaps_ns(&r->vitals.peers[r->leader].gaps) == 0)
		return false;
	const struct message_header *pending = requests_pending(&r->requests, h->sender);
	return pending != NULL && pending->seq == h->seq;
}

static void
on_request(struct raft *r, const struct message *m, struct outbox *out)
{
	r->vitals.timed |= (m->header->view & REQUEST_TIMED) != 0;
	if (m->header->type == BFT_READ)
		raft_on_read(r, m);
	else
		requests_take(
		    &r->requests, m, relay_piles_up(r, m->header) ? 0 : raft_leader_bit(r), out);
}

/* Replies tell clients the leader: see cft_elected_client. */
static void
on_executed(struct raft *r, const struct executed *e, struct outbox *out)
{
	bool answers = e->seq == 0 || r->role == RAFT_LEADER;
	for (uint32_t i = 0; i < e->results_count; i++) {
		if (apply_result(&r->requests, &e->results[i], answers))
			cft_reply(&r->me.config, &r->me.stamp, r->client_view, &e->results[i], out);
	}
	if (e->seq == 0 || !e->last)
		return;
	apply_done(&r->apply, e, out);
	apply_committed(&r->apply, &r->log, out);
	/* The timeout exceeds the plain one by some latencies, which need no doubling to fit. */
	uint64_t plain_ns = r->backoff.doublings == 1 ? r->me.config.view_timeout_ns / 2 : 0;
	backoff_on_progress(&r->backoff, &r->me, BACKOFF_EASE_BATCHES,
	    max_u64(r->timeout_ns - min_u64(plain_ns, r->timeout_ns),
		requests_waited_ns(&r->requests)));
}

/* ---- Messages ------------------------------------------------------------------------------ */

/* A disk completion counts only in its own term, because entries may have been replaced since. */
static void
on_append_reply(struct raft *r, const struct message *m, struct outbox *out)
{
	if (m->own)
		raft_recovery_tell(r, out);
	if (raft_term_check(r, m->header, out) || (m->own && !RULE(RAFT_SYNC_OF_ANY_TERM)))
		raft_on_append_reply(r, m->header, out);
}

static void
on_probe(struct raft *r, const struct event *event, struct outbox *out)
{
	bool abstains = r->recovering || vitals_disk_hangs(&r->vitals);
	const struct vitals_role role = {
	    .leads = r->role == RAFT_LEADER,
	    .fit = !abstains && !r->apply.moving,
	    .abstains = abstains,
	};
	const struct message *m = event->message;
	const struct vitals_probe *probe = (const void *)m->body;
	r->following.probed |= probe->kind == VITALS_ASK && m->header->sender == r->leader;
	replica_set faster = vitals_take(&r->vitals, event, role, out);
	if (faster == 0)
		return;
	outbox_note(out, "hands over term %lu: its disk takes %lu us, far longer than the others'",
	    r->me.view, r->vitals.disk_ns / 1000, 0);
	raft_transfer_leadership(r, faster);
}

/* No cluster reaches this term, so counting on from a received one cannot overflow. */
#define TERM_FITS	 (h->view < UINT64_MAX / 2)
#define IN_TERM(handler) (raft_term_check(r, h, out) ? (handler) : IGNORED)

/* clang-format off */
#define MESSAGES(ROW) \
	ROW(MESSAGE_REQUEST, NULL, FROM_ANYONE, BODY_ANY, \
	    requests_screen(&r->requests, m, claims), on_request(r, m, out), IGNORED) \
	ROW(BFT_READ, NULL, FROM_ANYONE, BODY_ANY, \
	    requests_screen(&r->requests, m, claims), on_request(r, m, out), IGNORED) \
	ROW(RAFT_APPEND_ENTRIES, "APPEND-ENTRIES", FROM_PEER, BODY_ANY, \
	    TERM_FITS && raft_append_is_valid(r, m) && \
	    outlines_screen_vouched(&r->me, m, sizeof(struct raft_append), claims), \
	    IN_TERM(raft_on_append_entries(r, m, out)), raft_replay(r, m, out)) \
	ROW(RAFT_HEARTBEAT, "HEARTBEAT", FROM_PEER, 0, TERM_FITS, \
	    IN_TERM(raft_on_heartbeat(r, h, out)), IGNORED) \
	ROW(RAFT_APPEND_REPLY, "APPEND-REPLY", FROM_REPLICA, 0, TERM_FITS, \
	    on_append_reply(r, m, out), IGNORED) \
	ROW(RAFT_APPEND_REJECT, "APPEND-REJECT", FROM_PEER, 0, TERM_FITS, \
	    IN_TERM(raft_on_append_reject(r, h, out)), IGNORED) \
	ROW(RAFT_INSTALL_SNAPSHOT, "INSTALL-SNAPSHOT", FROM_PEER, sizeof(struct raft_snapshot), \
	    TERM_FITS, IN_TERM(raft_on_install_snapshot(r, m, out)), IGNORED) \
	ROW(RAFT_PRE_VOTE, "PRE-VOTE", FROM_PEER, 0, TERM_FITS, \
	    raft_on_pre_vote(r, h, out), IGNORED) \
	ROW(RAFT_PRE_VOTE_REPLY, "PRE-VOTE-REPLY", FROM_PEER, 0, TERM_FITS, \
	    IN_TERM(raft_on_vote(r, h, out)), IGNORED) \
	ROW(RAFT_REQUEST_VOTE, "REQUEST-VOTE", FROM_PEER, 0, TERM_FITS, \
	    IN_TERM(raft_on_request_vote(r, h, out)), IGNORED) \
	ROW(RAFT_VOTE, "VOTE", FROM_PEER, 0, TERM_FITS, \
	    IN_TERM(raft_on_vote(r, h, out)), IGNORED) \
	ROW(RAFT_NEWER_TERM, "NEWER-TERM", FROM_PEER, 0, TERM_FITS, \
	    (void)raft_term_check(r, h, out), IGNORED) \
	ROW(RAFT_TIMEOUT_NOW, "TIMEOUT-NOW", FROM_PEER, 0, TERM_FITS, \
	    IN_TERM(raft_on_timeout_now(r, out)), IGNORED) \
	ROW(RAFT_RECOVERY, "RECOVERY", FROM_PEER, 0, TERM_FITS, \
	    IN_TERM(raft_on_recovery(r, h, out)), IGNORED) \
	ROW(RAFT_RECOVERY_REPLY, "RECOVERY-REPLY", FROM_PEER, 0, TERM_FITS, \
	    IN_TERM(raft_on_recovery_reply(r, h, out)), IGNORED) \
	ROW(RAFT_PROBE, "PROBE", FROM_REPLICA, sizeof(struct vitals_probe), true, \
	    on_probe(r, event, out), IGNORED) \
	ROW(RAFT_LOG_BOUNDS, "LOG-BOUNDS", FROM_NOBODY, 0, false, \
	    IGNORED, raft_replay(r, m, out)) \
	ROW(RAFT_TERM_AND_VOTE, "TERM-AND-VOTE", FROM_NOBODY, 0, false, \
	    IGNORED, raft_replay(r, m, out))
/* clang-format on */

DISPATCH_MESSAGES(struct raft, MESSAGES, raft_type_name);

/* ---- Timers -------------------------------------------------------------------------------- */

static void
on_tick(struct raft *r, struct outbox *out)
{
	r->tick++;
	raft_election_tick(r, out);
	raft_recovery_tick(r, out);
	raft_snapshot_tick(r, out);
	if (r->role == RAFT_LEADER)
		raft_leader_tick(r, out);
	requests_look_again(&r->requests);
	/* Not on every tick: copies of a large request would crowd out the replies to the leader.
	 */
	if (r->tick % RAFT_TICKS_PER_TIMEOUT == 0 &&
	    (r->role == RAFT_LEADER || !requests_spread(&r->requests, out)))
		requests_remind(&r->requests, raft_leader_bit(r), out);
	vitals_disk_probe(&r->vitals, r->log.last + r->me.view, out);
	bool waits = r->me.now_ns - r->heard_ns >= r->me.config.view_timeout_ns / 2 ||
		     (r->role != RAFT_LEADER && raft_starved_ns(r) > r->me.config.view_timeout_ns);
	bool writes_wait = r->vitals.disk_pending > (r->backoff.doublings > 0 ? 0 : 1);
	if (writes_wait || r->vitals.lag.busy_ns != 0)
		vitals_disk_watch(&r->vitals, out);
	if (waits && vitals_disk_is_stale(&r->vitals)) {
		const struct word blank = {.type = r->vitals.type};
		member_keep(&r->me, &blank, &(struct kept){.lazily = true}, out);
		vitals_disk_remeasure(&r->vitals, out);
	}
	r->tick_ns = r->me.now_ns + r->me.config.view_timeout_ns / RAFT_TICKS_PER_TIMEOUT;
}

/* clang-format off */
#define TIMERS(ROW) \
	ROW(raft_propose_deadline(r), raft_propose(r, out)) \
	ROW(WHEN(apply_is_due(&r->apply, &r->log)), apply_committed(&r->apply, &r->log, out)) \
	ROW(WHEN(raft_heartbeat_is_urgent(r)), raft_heartbeat(r, member_others(&r->me), out)) \
	ROW(WHEN(reads_ready(&r->reads, &r->apply)), reads_deliver(&r->reads, &r->apply, out)) \
	ROW(WHEN(raft_staged_is_next(r)), raft_append_staged(r, out)) \
	ROW(WHEN(r->requests.recheck != 0), requests_recheck(&r->requests, out)) \
	ROW(r->tick_ns, on_tick(r, out)) \
	ROW(WHEN(r->leading.progress.owed != 0), raft_resend(r, out)) \
	ROW(r->apply.pace.resume_ns, apply_pace_resume(&r->apply)) \
	ROW(vitals_deadline(&r->vitals), vitals_ask(&r->vitals, out)) \
	ROW(raft_election_deadline(r), raft_on_election_timeout(r, out))
/* clang-format on */

DISPATCH_TIMERS(struct raft, TIMERS);

/* ---- The machine --------------------------------------------------------------------------- */

/* The first message or timeout: the journal has been replayed. */
static void
begin(struct raft *r, struct outbox *out)
{
	r->tick_ns = r->me.now_ns + 1;
	raft_election_timer_reset(r);
	/* With an empty journal, replica 0 would lead term 0 again after a restart. */
	if (r->recovering || (r->role == RAFT_LEADER && RULE(RAFT_FIRST_TERM_UNSAVED)))
		raft_persist(r, out);
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct raft *r = self;
	member_on_event(&r->me, event);
	if (r->tick_ns == 0 && (event->type == EVENT_MESSAGE || event->type == EVENT_TIMEOUT))
		begin(r, out);
	if (event->type == EVENT_TIMEOUT) {
		r->me.wall_us = vitals_wall_us(&r->vitals, &r->reads, event, out);
		apply_transfer_follow(&r->apply, event);
		if (raft_has_siblings(r)) {
			r->leading.needed = max_u64(r->leading.needed, event->frontier);
			raft_frontier_follow(r, event->frontier);
		}
	}
	DISPATCH_EVENT(r, event, out, on_executed, raft_on_state);
}

static void
step_down(void *self, uint16_t successor)
{
	struct raft *r = self;
	bool named = successor < r->me.config.replicas_count;
	raft_transfer_leadership(r, named ? replica_bit(successor) : r->me.everybody);
	/* Clients wait from now on, so the heartbeat to the successor must not. */
	if (r->leading.successor != 0)
		r->tick_ns = min_u64(r->tick_ns, r->me.now_ns);
}

static void
audit(const void *self)
{
	const struct raft *r = self;
	check(r->apply.executed <= r->apply.delivered);
	check(r->apply.delivered <= r->log.committed);
	check(r->log.committed <= r->log.last);
	check(r->following.match <= r->log.last);
	check(r->log.last_term <= r->me.view);
	check((r->role == RAFT_LEADER) == (r->leader == r->me.config.self));
	check(r->role == RAFT_FOLLOWER || !r->recovering);
	if (r->role == RAFT_LEADER)
		check(r->log.last_term == r->me.view && !r->apply.moving);
	for (uint64_t index = r->apply.checkpoint + 1; index <= r->log.last; index++)
		check(log_term(&r->log, index) != LOG_TERM_UNKNOWN);
	requests_audit(&r->requests);
}

static uint32_t
proposal_head_size(const struct protocol_config *config)
{
	(void)config;
	return sizeof(struct raft_append);
}

static uint32_t
message_size_max(const struct protocol_config *config)
{
	static_assert(sizeof(struct raft_snapshot) >= sizeof(struct vitals_probe), "the largest");
	return (uint32_t)(sizeof(struct message_header) + sizeof(struct raft_snapshot)) +
	       proof_size(PROOF_VECTOR, config->replicas_count);
}

DISPATCH_GETTER(struct raft, uint16_t, leader, PEEK(leader));
DISPATCH_GETTER(struct raft, bool, recovering, r->recovering || r->recovery_unsynced);
DISPATCH_GETTER(struct raft, enum machine_lack, lacks,
    r->leader == LEADER_UNKNOWN ? LACKS_LEADER : LACKS_NOTHING);
DISPATCH_GETTER(struct raft, bool, has_gap, log_journal_has_gap(&r->journal));
/* On top of a later snapshot, skipped records would count again, and displace newer entries. */
DISPATCH_GETTER(
    struct raft, uint64_t, restate_first, r->journal.skipped && r->tick_ns == 0 ? UINT64_MAX : 1);
DISPATCH_FIGURES(struct raft, figures, GAUGE("view", me.view), GAUGE("committed", log.committed),
    GAUGE("executed_seq", apply.executed), COUNTER("proposals", requests.batches),
    COUNTER("requests_proposed", requests.batched), COUNTER("reads", reads.served),
    COUNTER("view_changes", counts.terms), COUNTER("new_views", counts.leaders),
    COUNTER("pool_full", requests.pool_full), COUNTER("fetches", counts.rejects),
    COUNTER("resent", counts.resent), COUNTER("transfers", counts.snapshots),
    COUNTER("leadership_transfers", counts.handovers));

static uint64_t
log_view(const void *self)
{
	const struct raft *r = self;
	return r->log.last_term;
}

static void
retime(void *self, const struct timing *timing)
{
	struct raft *r = self;
	member_retime(&r->me, timing);
	backoff_on_retime(&r->backoff);
}

const struct machine raft_replica = {
    .sends_per_step = 9, /* a tick */
    .large_per_step = 2,
    .deliveries_per_step = READS_PER_STEP,
    .keeps_per_step = 4, /* the term, an entry, the no-op, and a recovery's start or end */
    .claims_per_message = outlines_vouched_claims,
    .message_size_max = message_size_max,
    .proposal_head_size = proposal_head_size,
    .size = size,
    .init = init,
    .retime = retime,
    .screen = dispatch_screen,
    .step = step,
    .deadline = dispatch_deadline,
    .audit = audit,
    .view = dispatch_view,
    .leader = leader,
    .step_down = step_down,
    .lacks = lacks,
    .recovering = recovering,
    .figures = figures,
    .restate = raft_restate,
    .restate_first = restate_first,
    .log_view = log_view,
    .accepted = raft_accepted,
    .has_gap = has_gap,
};
