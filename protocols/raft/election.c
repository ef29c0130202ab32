/* SPDX-License-Identifier: Apache-2.0 */
/* Terms and elections (3.3, 3.4), with pre-vote (9.6) and check-quorum (6.2). See replica.h. */
#include "protocols/common/siblings.h"
#include "protocols/raft/replica.h"

enum {
	LATENCIES_PER_TIMEOUT = 4, /* measured commit latencies that a timeout may grow by */
	JITTER_PART = 2,	   /* of the timeout: the range of its random part */
	STALL_PART = 4,		   /* of the timeout: the most that an own stall counts for */
	LATE_PART = 4,		   /* of the timeout: pre-votes that take longer are late */
	PRE_VOTE_TIMEOUTS = 16,	   /* the longest that a pre-vote counts */
	DEPOSED_TIMEOUTS = 4,	   /* in which a leader that was given up gets no pre-vote */
	TURN_TIMEOUTS = 4,	   /* of a failed term, until any replica gets pre-votes */
	CALM_TIMEOUTS = 64,	   /* of service under one leader, which clear the suspects */
	RELAY_TIMEOUTS = 3,	   /* in which a lost relay is repeated, also through others */
};

static void campaign(struct raft *r, enum raft_role role, struct outbox *out);

/* ---- Terms --------------------------------------------------------------------------------- */

static void
become_follower(struct raft *r)
{
	if (r->role == RAFT_LEADER) {
		r->leader = RAFT_NOBODY;
		r->leading.progress.owed = 0;
		r->following.voters = 0;
		reads_drop(&r->reads);
		/* Its entries may be replaced, so their requests must be relayed again. */
		requests_requeue(&r->requests);
	}
	r->role = RAFT_FOLLOWER;
}

static bool
terms_keep_failing(const struct raft *r)
{
	return r->backoff.doublings == BACKOFF_DOUBLINGS_MAX && r->calm_ns <= r->term_ns;
}

/* The leaders that were given up since one last served for long. */
static replica_set
suspects(const struct raft *r)
{
	return r->deposed_ns > r->calm_ns ? r->deposed : 0;
}

/*
 * Up to f faulty replicas could take turns with the present leader. Those that were given up before
 * its own last turn are not among them.
 */
static replica_set
predecessors(const struct raft *r)
{
	replica_set later = 0;
	for (replica_set left = suspects(r); left != 0; left &= left - 1) {
		if (r->given_up_ns[set_first(left)] > r->given_up_ns[r->leader])
			later |= left & -left;
	}
	return set_count(later) < r->me.config.replicas_count - r->me.quorum ? later : 0;
}

/*
 * A replica may answer probes quickly, and yet be unable to lead, or refuse its vote. So while
 * there are suspects, the majority that works may need the slowest of the others.
 */
static uint64_t
slowest_voter_ns(const struct raft *r)
{
	return suspects(r) != 0 ? vitals_others_ns(&r->vitals, suspects(r), VITALS_VOTERS) : 0;
}

/* Also while there are no suspects. One that was given up long ago may be needed, too. */
static uint64_t
needed_voter_ns(const struct raft *r)
{
	replica_set recent = raft_deposed(r, CALM_TIMEOUTS * r->me.config.view_timeout_ns);
	return vitals_others_ns(&r->vitals, suspects(r) & recent, VITALS_VOTERS);
}

/*
 * Suspects get no pre-vote until all others could have had an election. But the slowest of those
 * may be the faulty one, so that wait grows only with the time for which there have been suspects.
 */
static replica_set
shunned(const struct raft *r)
{
	/* Once the request is served, a suspect that has led since may be the only near leader. */
	bool served = r->log.committed > r->deposed_index && !r->following.unheard &&
		      (r->requests.pool.count == 0 || r->requests.head_ns > r->deposed_ns);
	uint64_t slowest_ns = r->me.config.view_timeout_ns +
			      (served ? 0 : LATENCIES_PER_TIMEOUT * slowest_voter_ns(r));
	slowest_ns = min_u64(slowest_ns, r->deposed_ns - r->suspected_ns);
	uint64_t span_ns = DEPOSED_TIMEOUTS * max_u64(r->timeout_ns, slowest_ns);
	bool begins = r->following.unheard && r->me.now_ns - r->following.trusted_ns < span_ns;
	return raft_deposed(r, span_ns) | (begins ? raft_leader_bit(r) | predecessors(r) : 0);
}

static void
term_begin(struct raft *r, uint64_t term)
{
	check(term > r->me.view);
	become_follower(r);
	/* It has the longest log, and may be the quickest to win again. */
	if (r->following.unheard) {
		r->suspected_ns = suspects(r) != 0 ? r->suspected_ns : r->me.now_ns;
		r->deposed = raft_leader_bit(r) | predecessors(r);
		r->deposed_ns = r->given_up_ns[r->leader] = r->me.now_ns;
		r->deposed_index = r->log.committed;
		r->dismissed = true;
	}
	r->me.view = term;
	r->term_ns = r->me.now_ns;
	r->voted_for = RAFT_NOBODY;
	r->leader = RAFT_NOBODY;
	r->following = (struct raft_following){0};
	backoff_on_failure(&r->backoff, BACKOFF_DOUBLINGS_MAX);
	r->counts.terms++;
}

void
raft_overtaken(struct raft *r, uint64_t term)
{
	become_follower(r);
	if (term > r->me.view)
		term_begin(r, term);
}

static void
newer_term_tell(const struct raft *r, uint16_t replica, struct outbox *out)
{
	raft_send(r, replica_bit(replica), (struct draft){.type = RAFT_NEWER_TERM}, out);
}

bool
raft_term_check(struct raft *r, const struct message_header *h, struct outbox *out)
{
	if (h->view > r->me.view) {
		term_begin(r, h->view);
		raft_persist(r, out);
	}
	if (h->view < r->me.view && (h->type == RAFT_HEARTBEAT || h->type == RAFT_REQUEST_VOTE))
		newer_term_tell(r, h->sender, out);
	return h->view == r->me.view;
}

void
raft_leader_heard(struct raft *r, uint16_t leader, struct outbox *out)
{
	if (r->following.unheard)
		return;
	r->role = leader == r->me.config.self ? RAFT_LEADER : RAFT_FOLLOWER;
	r->heard_ns = r->me.now_ns;
	if (r->leader == leader)
		return;
	r->leader = leader;
	r->following.since_ns = r->me.now_ns;
	/* One that was given up and replaced gets a whole wait in its next turn. */
	if (r->dismissed && leader != r->followed)
		r->debts_ns[r->followed] = 0;
	r->dismissed = false;
	r->followed = leader;
	/* Otherwise leaders whose terms are short could ignore a request for ever. */
	r->following.debt_ns = r->debts_ns[leader];
	uint32_t n = r->me.config.replicas_count;
	uint32_t first = bft_primary(&r->me.config, r->me.config.instance, 0);
	r->client_view = r->me.view * n + (leader + n - first) % n;
	r->counts.leaders++;
	outbox_note(out, "enters term %lu, led by replica %lu, committed %lu", r->me.view, leader,
	    r->log.committed);
}

/* ---- The election timer -------------------------------------------------------------------- */

/* Candidates collide unless they start a round trip apart. */
static uint64_t
jitter_range_ns(const struct raft *r)
{
	enum { JITTER_TRIPS = 8 };
	return max_u64(r->timeout_ns / JITTER_PART,
	    min_u64(JITTER_TRIPS * r->me.config.round_trip_ns, r->timeout_ns));
}

/* A random timeout makes split votes rare. */
void
raft_election_timer_reset(struct raft *r)
{
	r->heard_ns = r->me.now_ns;
	r->jitter_ns = timer_jitter_ns(&r->me, r->me.now_ns, jitter_range_ns(r));
}

/* A follower waits for its leader, a candidate for votes, and a leader for a majority's replies. */
uint64_t
raft_election_deadline(const struct raft *r)
{
	if (r->recovering || (r->role == RAFT_LEADER && !RULE(RAFT_NO_CHECK_QUORUM)))
		return TIME_NEVER;
	if (r->me.quorum == 1)
		return r->role == RAFT_LEADER ? TIME_NEVER : 0;
	return r->heard_ns + r->timeout_ns + r->jitter_ns;
}

void
raft_on_election_timeout(struct raft *r, struct outbox *out)
{
	if (r->role == RAFT_PRE_CANDIDATE && r->hesitates && !r->apply.moving) {
		campaign(r, RAFT_CANDIDATE, out);
		return;
	}
	/* It keeps its pre-votes, which may come further apart than this. Ticks ask again. */
	if (r->role == RAFT_PRE_CANDIDATE) {
		raft_election_timer_reset(r);
		return;
	}
	if (r->role == RAFT_LEADER)
		outbox_note(out, "steps down in term %lu: no majority answers", r->me.view, 0, 0);
	become_follower(r);
	bool alone = r->me.quorum == 1;
	campaign(r, alone || !RULE(RAFT_NO_PRE_VOTE) ? RAFT_CANDIDATE : RAFT_PRE_CANDIDATE, out);
	if (alone)
		raft_become_leader(r, out);
}

static void
votes_request(const struct raft *r, struct outbox *out)
{
	const struct draft request = {
	    .type = r->role == RAFT_CANDIDATE ? RAFT_REQUEST_VOTE : RAFT_PRE_VOTE,
	    .seq = r->log.last,
	    .digest32 = &(struct raft_ballot){.last_term = r->log.last_term},
	};
	raft_send(r, member_others(&r->me), request, out);
}

void
raft_frontier_follow(struct raft *r, uint64_t frontier)
{
	struct raft_following *f = &r->following;
	if (f->owed <= r->log.committed &&
	    r->log.committed < siblings_slot_owed(&r->me, frontier, r->apply.executed)) {
		f->owed = r->log.committed + 1;
		f->owed_ns = r->me.now_ns;
	}
}

/* A request in a queue that moves is not waiting in vain, until every client has had two turns. */
static uint64_t
request_due_ns(const struct raft *r)
{
	const struct requests *q = &r->requests;
	if (r->log.committed - r->following.head_index > UINT64_C(2) * r->me.config.slots_count)
		return q->head_ns;
	return max_u64(q->head_ns, max_u64(q->served_ns[false], q->served_ns[true]));
}

/* Under whatever leaders. */
static uint64_t
unserved_ns(const struct raft *r)
{
	uint64_t since_ns = r->requests.pool.count > 0 ? request_due_ns(r) : r->me.now_ns;
	if (r->following.owed > r->log.committed)
		since_ns = min_u64(since_ns, r->following.owed_ns);
	return r->me.now_ns - since_ns;
}

uint64_t
raft_starved_ns(const struct raft *r)
{
	if (r->recovering)
		return 0;
	uint64_t waited_ns =
	    min_u64(unserved_ns(r), r->me.now_ns - r->following.since_ns + r->following.debt_ns);
	/* Nothing is served here during a state transfer, which is no fault while it advances. */
	if (r->apply.moving && !apply_is_outpaced(&r->apply))
		return min_u64(waited_ns, apply_transfer_idle_ns(&r->apply));
	return waited_ns;
}

/* Each leader answers for the wait under its own terms, until the request is served. */
static void
debts_update(struct raft *r)
{
	uint64_t most_ns = unserved_ns(r);
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		r->debts_ns[i] = min_u64(r->debts_ns[i], most_ns);
	r->debts_ns[r->leader] = raft_starved_ns(r);
}

static bool
doubts_go_on(const struct raft *r)
{
	return r->following.doubted_last_ns != 0 &&
	       r->me.now_ns - r->following.doubted_last_ns <
		   PRE_VOTE_TIMEOUTS * r->me.config.view_timeout_ns;
}

/* A laggard executes nothing, so its pool may stay full of other requests than the starved one. */
static uint64_t
others_starved_ns(const struct raft *r)
{
	return apply_is_outpaced(&r->apply) && doubts_go_on(r)
		   ? r->following.doubted_last_ns - r->following.doubted_ns
		   : 0;
}

/* Heartbeats and probes are short, and may still flow when requests and entries are lost. */
static bool
leader_is_deaf(const struct raft *r, uint64_t latency_ns)
{
	uint64_t wait_ns = RELAY_TIMEOUTS * r->me.config.view_timeout_ns +
			   backoff_timeout_ns(&r->backoff, &r->me) +
			   LATENCIES_PER_TIMEOUT * latency_ns;
	uint64_t starved_ns = max_u64(raft_starved_ns(r), others_starved_ns(r));
	bool starved = starved_ns > wait_ns && RULE(RAFT_LEADS_STALLED);
	return (starved || vitals_is_deaf(&r->vitals, r->leader, r->following.since_ns)) &&
	       RULE(RAFT_NO_CHECK_QUORUM);
}

/* Each term excuses a request that waits behind others, so one from before must have been served.
 */
static bool
is_calm(const struct raft *r)
{
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	bool overdue = r->requests.pool.count > 0 && r->requests.head_ns <= r->following.since_ns;
	return r->leader != RAFT_NOBODY && !r->following.unheard && !overdue &&
	       r->me.now_ns - r->following.since_ns > CALM_TIMEOUTS * timeout_ns &&
	       r->log.committed > r->deposed_index && raft_starved_ns(r) <= timeout_ns;
}

/*
 * Raft needs a timeout well above the time of a broadcast (3.9). Each new term doubles it, but only
 * as far as the measured network and disks explain, so it is short again after an outage.
 */
void
raft_election_tick(struct raft *r, struct outbox *out)
{
	/* No latency is known while this replica's probes wait for its own disk. */
	uint64_t latency_ns = max_u64(vitals_latency_ns(&r->vitals), r->vitals.disk_ns);
	/*
	 * A faulty replica may answer probes quickly, and yet neither vote nor lead. But so may the
	 * slowest one be faulty, so waiting for that is the last resort.
	 */
	uint64_t voters_ns = terms_keep_failing(r) ? needed_voter_ns(r) : 0;
	uint64_t most_ns =
	    r->me.config.view_timeout_ns + LATENCIES_PER_TIMEOUT * max_u64(latency_ns, voters_ns);
	r->timeout_ns = min_u64(backoff_timeout_ns(&r->backoff, &r->me), most_ns);
	if (r->jitter_ns >= jitter_range_ns(r))
		r->jitter_ns %= jitter_range_ns(r);
	/* A late tick means that this replica stalled, which says nothing about the others. */
	uint64_t late_ns = r->me.now_ns - r->tick_ns;
	if (late_ns > r->timeout_ns / STALL_PART)
		r->heard_ns =
		    min_u64(r->heard_ns + late_ns - r->timeout_ns / STALL_PART, r->me.now_ns);
	/* Unrelated outages must not add up to a majority. */
	if (r->role == RAFT_PRE_CANDIDATE &&
	    r->tick % ((uint64_t)PRE_VOTE_TIMEOUTS * RAFT_TICKS_PER_TIMEOUT) == 0)
		r->supporters = raft_self(r);
	if (r->tick % RAFT_RESEND_TICKS != 0)
		return;
	if (r->following.head_ns != r->requests.head_ns) {
		r->following.head_ns = r->requests.head_ns;
		r->following.head_index = r->log.committed;
	}
	if (r->leader != RAFT_NOBODY && r->me.now_ns - r->heard_ns < r->me.config.view_timeout_ns)
		debts_update(r);
	if (!r->following.unheard) {
		r->following.trusted_last = r->log.last;
		r->following.trusted_ns = r->me.now_ns;
	}
	/* A deaf leader cannot learn that the disks are fast again, so its check-quorum is late. */
	r->following.unheard =
	    r->leader != RAFT_NOBODY && r->role != RAFT_LEADER && leader_is_deaf(r, latency_ns);
	if (is_calm(r))
		r->calm_ns = r->me.now_ns;
	if (r->backoff.doublings > 0 || r->following.unheard || r->following.probed ||
	    raft_starved_ns(r) > r->me.config.view_timeout_ns)
		vitals_ask(&r->vitals, out);
	r->following.probed = false;
	if (r->role == RAFT_PRE_CANDIDATE || r->role == RAFT_CANDIDATE)
		votes_request(r, out);
}

/* ---- Candidates ---------------------------------------------------------------------------- */

/* A pre-candidate asks whether it could win. Only a candidate raises the term. */
static void
campaign(struct raft *r, enum raft_role role, struct outbox *out)
{
	check(!r->recovering);
	if (role == RAFT_CANDIDATE) {
		term_begin(r, r->me.view + 1);
		r->voted_for = r->me.config.self;
		r->following.voters = raft_self(r);
		raft_persist(r, out);
		outbox_note(out, "starts an election for term %lu", r->me.view, 0, 0);
	}
	r->role = role;
	r->supporters = raft_self(r);
	r->campaign_ns = r->me.now_ns;
	r->hesitates = false;
	raft_election_timer_reset(r);
	votes_request(r, out);
}

/*
 * Pre-votes that were held up may reach all rivals at once, which undoes their random timeouts. So
 * with no leader, or one that it has given up, a replica that wins them late first waits for a new
 * random time.
 */
static void
pre_vote_won(struct raft *r, struct outbox *out)
{
	bool late = r->me.now_ns - r->campaign_ns > r->me.config.view_timeout_ns / LATE_PART;
	if (!late || (r->leader != RAFT_NOBODY && !r->following.unheard)) {
		campaign(r, RAFT_CANDIDATE, out);
	} else if (!r->hesitates) {
		r->hesitates = true;
		raft_election_timer_reset(r);
		r->heard_ns -= min_u64(r->heard_ns, r->timeout_ns);
	}
}

/*
 * The echo tells this candidacy from one in the same term before a loss of memory. Votes count for
 * the whole term, since replicas that refuse theirs may have made the timeout too short.
 */
void
raft_on_vote(struct raft *r, const struct message_header *h, struct outbox *out)
{
	const struct raft_ballot *ballot = (const void *)h->digest;
	enum raft_role role = h->type == RAFT_VOTE ? RAFT_CANDIDATE : RAFT_PRE_CANDIDATE;
	replica_set *voters = role == RAFT_CANDIDATE ? &r->following.voters : &r->supporters;
	bool late = role == RAFT_CANDIDATE && r->role == RAFT_PRE_CANDIDATE &&
		    r->leader == RAFT_NOBODY && *voters != 0;
	/* A leader that was given up may lengthen the log while each pre-vote is under way. */
	bool echoes = h->seq == r->log.last || (role == RAFT_PRE_CANDIDATE && r->following.unheard);
	if ((r->role != role && !late) || !echoes || ballot->last_term != r->log.last_term)
		return;
	*voters |= replica_bit(h->sender);
	if (quorum_count(*voters) < r->me.quorum)
		return;
	if (r->apply.moving)
		raft_snapshot_cancel(r, out); /* a leader needs a state, and no leader offers one */
	else if (role == RAFT_PRE_CANDIDATE)
		pre_vote_won(r, out);
	else
		raft_become_leader(r, out);
}

/* The leader has chosen this replica as its successor, so the pre-vote is skipped (3.10). */
void
raft_on_timeout_now(struct raft *r, struct outbox *out)
{
	if (r->role != RAFT_LEADER && !r->recovering && !r->apply.moving)
		campaign(r, RAFT_CANDIDATE, out);
}

/* ---- Voters -------------------------------------------------------------------------------- */

/* The election restriction (3.6.1): the later last term wins, and then the longer log. */
static bool
may_lead(const struct raft *r, const struct message_header *request)
{
	const struct raft_ballot *ballot = (const void *)request->digest;
	if (ballot->last_term != r->log.last_term && RULE(RAFT_VOTES_BY_LENGTH))
		return ballot->last_term > r->log.last_term;
	return request->seq >= r->log.last;
}

static void
grant(const struct raft *r, const struct message_header *request, uint8_t type, struct outbox *out)
{
	const struct word echo = {type, request->view, request->seq, request->digest};
	member_say(&r->me, replica_bit(request->sender), &echo, out);
}

/* Silent replicas pass their turn on to the next. */
static bool
has_turn(const struct raft *r, const struct message_header *request)
{
	uint32_t n = r->me.config.replicas_count;
	for (uint64_t i = request->view % n; i != request->sender; i = (i + 1) % n) {
		if (i == r->me.config.self ||
		    vitals_alive_ns(&r->vitals, r->vitals.peers[i].answered_ns) > r->me.now_ns)
			return false;
	}
	return true;
}

/*
 * A faulty replica with a short timeout could begin every term and finish none. So while terms keep
 * failing, each lasts a timeout, and the replicas take turns at a head start for the next one.
 */
static bool
is_early(const struct raft *r, const struct message_header *request)
{
	uint64_t wait_ns = (has_turn(r, request) ? 1 : TURN_TIMEOUTS) * r->timeout_ns;
	return terms_keep_failing(r) && r->me.now_ns - r->term_ns < wait_ns;
}

/* A pre-vote changes no term or vote. It is refused while a leader is heard. */
void
raft_on_pre_vote(struct raft *r, const struct message_header *h, struct outbox *out)
{
	bool led =
	    r->role == RAFT_LEADER || (r->role == RAFT_FOLLOWER && r->leader != RAFT_NOBODY &&
					  r->me.now_ns - r->heard_ns < r->timeout_ns);
	if (h->view < r->me.view && RULE(RAFT_OLD_TERM_UNANSWERED))
		newer_term_tell(r, h->sender, out);
	if (h->view == r->me.view) {
		r->following.doubted_ns = doubts_go_on(r) ? r->following.doubted_ns : r->me.now_ns;
		r->following.doubted_last_ns = r->me.now_ns;
	}
	bool deposed = set_has(shunned(r), h->sender);
	/* What a leader appends after it was given up would outdate every request. */
	const struct raft_ballot *ballot = (const void *)h->digest;
	bool was_fit = r->following.unheard && ballot->last_term == r->log.last_term &&
		       h->seq >= r->following.trusted_last;
	if (h->view >= r->me.view && !led && !deposed && !is_early(r, h) && !r->recovering &&
	    (may_lead(r, h) || was_fit))
		grant(r, h, RAFT_PRE_VOTE_REPLY, out);
}

/* One vote per term, which is on disk before the answer leaves. */
void
raft_on_request_vote(struct raft *r, const struct message_header *h, struct outbox *out)
{
	if (r->recovering || !may_lead(r, h))
		return;
	if (r->voted_for == RAFT_NOBODY) {
		r->voted_for = h->sender;
		r->hesitates = false;
		if (RULE(RAFT_VOTE_UNSAVED))
			raft_persist(r, out);
		raft_election_timer_reset(r);
	}
	if (r->voted_for == h->sender)
		grant(r, h, RAFT_VOTE, out);
}
