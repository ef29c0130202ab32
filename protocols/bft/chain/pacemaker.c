/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Views and their timers (PODC'19, section 4.4 and figure 6, as DiemBFT and
 * Jolteon made it: views move by certificates alone). A view ends by a QC or by
 * a TC. A replica that has work to wait for gives a view up when its time is
 * over: it tells everybody, with proof that it was in that view, and votes in it
 * no more. f + 1 such TIMEOUTs take others along; q are a TC, with which all go
 * on, and laggards jump.
 *
 * How long a view may take doubles only after more than 2f views in a row have
 * failed. A faulty leader spoils two, its own and the one before, whose votes go
 * to it: so 2f mean nothing; one more, and the network is slower than was
 * thought. Nor does one mean anything for which a client can be to blame, of whom
 * somebody has just complained. A doubling is given up again step by step, as
 * blocks are committed.
 *
 * A leader who is dead would cost a timeout each time that it is its turn, and one
 * is hundreds of views long. So who is suspect, because its last view failed, is given
 * no more than a few times what views take just now, until it makes a good one; and the
 * votes that it should collect go to all, who have the QC so without it. This
 * is an own matter of each replica, for time-outs are: no safety hangs on it, and who
 * leads remains a matter of the view alone. Nor does liveness: if such a short time is
 * too short for a network that has become slower, views fail one after the other, all
 * become suspect, and then their time doubles as ever, from the whole time on. And
 * where views fail though the network is well, for a request that nobody can propose,
 * they do not fail the faster: after 2f that led to nothing all have the whole time.
 * See replica.h. One core.
 */
#include "protocols/bft/chain/replica.h"

enum {
	STARVED_TIMEOUTS = 2,
	STARVED_ROTATIONS = 3,
	PATIENT_ROTATIONS = 3, /* of failures, until an own timeout may count as hasty */
	PACES_PER_TIMEOUT = 4, /* usual views that a timeout must span, or any failure doubles it */
	PACES_PER_SUSPECT = 4, /* what a suspect's view may take: so many usual ones, ... */
	SUSPECTS_PART_MIN = 256, /* ... and no less than this part of a timeout */
	PACES_PER_LAGGARD = 2,	 /* instead, for a leader that fails turn after turn */
	LAGGARD_TURNS = 8,	 /* so many failed turns; half as many if it is slow, too */
	SPARED_TURNS = 32,	 /* one in so many is not cut that short */
	BYSTANDER_PART = 8, /* of a timeout: what other views get on top while a leader is slow */
	PACES_PER_FORWARD = 2, /* until a silent leader is shown the certificate of its view */
	PACE_WEIGHT = 8,       /* of one view in the mean: its reciprocal */
};

/* A TIMEOUT's body, read. */
struct words {
	struct timeout_head head;
	struct qc high;
	struct tc tc; /* where head.has_tc */
};

/* ---- views ---------------------------------------------------------------------- */

/* Is it one of the two on whom the view hangs? Its votes go to the next one's leader. */
static bool
hangs_on_suspect(const struct chain *r, uint64_t view)
{
	replica_set both = replica_bit(leader_of(r, view)) | replica_bit(collector_of(r, view));
	return (r->suspects & both) != 0;
}

/*
 * More time does not help a proposal that this replica has refused. Nor can a leader repeat one
 * whose own copy was dropped; its TIMEOUT shortens the view for the others. That copy may also be
 * waiting for the disk, behind earlier messages.
 */
static bool
proposal_has_failed(const struct chain *r, uint64_t view)
{
	if (r->candidate == view) {
		const struct block *b = tree_find(&r->tree, r->candidate32);
		return b != NULL &&
		       (!b->vouched || (r->voted < view && b->justify.view < r->locked.view));
	}
	return r->proposed == view && heartbeat_own_is_lost(&r->heartbeat, r->proposed_ns);
}

static bool
view_is_viable(const struct chain *r, uint64_t view)
{
	if (proposal_has_failed(r, view))
		return false;
	replica_set needed = replica_bit(leader_of(r, view));
	/*
	 * With f replicas down, a commit may need the view before a dead leader's. It is cut short
	 * only for a vote that went to that leader alone: the TIMEOUT tells the vote to all.
	 */
	if (r->voted >= view && !votes_go_to_all(r, view))
		needed |= replica_bit(leader_of(r, view + 1));
	struct column given_up =
	    COLUMN_OF(r->timeouts, entry.header.view, r->me.config.replicas_count);
	replica_set left = column_at_least(given_up, view);
	/* Beside a liar, the consecutive views of a commit may need a leader with a slow disk. */
	replica_set writing = r->heartbeat.late & r->misjudged;
	/* No view can wait for a write that outlasts the longest timeout. */
	writing &= ~column_at_least(COLUMN(r->heartbeat.disk_ns, given_up.count),
	    r->me.config.view_timeout_ns << BACKOFF_DOUBLINGS_MAX);
	/* A censor can take all the room that the commits make, unless a laggard gets its turn. */
	replica_set catching_up = heartbeat_laggards(&r->heartbeat);
	needed &= ~(writing | catching_up) | left;
	/* Nor is a laggard's vote worth waiting for if the next view can do without it. */
	if (quorum_count(r->heartbeat.alive & ~r->heartbeat.fetching) >= r->me.quorum)
		left |= r->heartbeat.fetching & ~catching_up;
	return heartbeat_view_is_viable(&r->heartbeat, needed, left);
}

static uint64_t
suspect_paces(const struct chain *r, uint64_t view)
{
	uint16_t leader = leader_of(r, view);
	bool lags = r->laggards.failures[leader] >= (uint64_t)LAGGARD_TURNS >>
		    set_has(r->laggards.mask, leader);
	bool spared = view / r->me.config.replicas_count % SPARED_TURNS == 0;
	return lags && !spared ? PACES_PER_LAGGARD : PACES_PER_SUSPECT;
}

/* How long a view may take. */
static uint64_t
patience(const struct chain *r, uint64_t view)
{
	uint64_t whole_ns = r->me.config.view_timeout_ns;
	if (r->backoff.doublings > HEARTBEAT_BACKOFF_FREE && !view_is_viable(r, view))
		return whole_ns << HEARTBEAT_BACKOFF_FREE;
	if (r->backoff.doublings == BACKOFF_DOUBLINGS_MAX && r->heartbeat.censored_ns != 0)
		return max_u64(whole_ns << BACKOFF_DOUBLINGS_MAX, r->heartbeat.censored_ns);
	/* It grows anew after each commit, or a liar would get an outage's timeout in every turn.
	 */
	if (r->backoff.doublings > HEARTBEAT_BACKOFF_FREE && r->pace_ns != 0 &&
	    !r->me.config.stable_leader) {
		uint32_t excess = r->failures - min_u32(r->failures, 2U * r->me.config.faults);
		uint64_t first_ns =
		    max_u64(whole_ns << HEARTBEAT_BACKOFF_FREE, PACES_PER_TIMEOUT * r->pace_ns);
		/* A censor's own views are quick, so the mean is too short for the others'. */
		first_ns = max_u64(first_ns, 2 * r->peak_ns);
		return min_u64(whole_ns << r->backoff.doublings, timer_doubled(first_ns, excess));
	}
	if (r->suspects == 0 || r->backoff.doublings > 0 || r->pace_ns == 0 ||
	    r->me.config.stable_leader || r->barren > 2u * r->me.config.faults)
		return whole_ns << r->backoff.doublings;
	/* A slow leader can make any view fail, by leaving its leader or its voters behind. */
	bool hangs = hangs_on_suspect(r, view);
	if (!hangs && r->laggards.mask == 0)
		return whole_ns;
	uint64_t least_ns = whole_ns / SUSPECTS_PART_MIN;
	/* A leader may wait so long for more requests, which the usual view need not have done. */
	uint64_t filling_ns = r->me.config.batch_adaptive ? 0 : r->me.config.batch_timeout_ns;
	/* The few views that still measure the pace may be the quickest ones. */
	uint64_t pace_ns = max_u64(r->pace_ns, r->laggards.mask != 0 ? laggards_view_ns(r) : 0);
	uint64_t short_ns = suspect_paces(r, view) * pace_ns + filling_ns;
	if (!hangs)
		short_ns += whole_ns / BYSTANDER_PART;
	return min_u64(max_u64(short_ns, least_ns), whole_ns);
}

/*
 * The mean forgets a slow time only over many rotations, in each of which a liar would get a long
 * timeout. So it is dropped once every leader that is not suspect has been quick with requests.
 */
static void
slow_pace_review(struct chain *r, uint64_t taken_ns)
{
	const struct block *b = tree_find(&r->tree, r->high.head.digest32);
	uint64_t quick_ns = r->me.config.view_timeout_ns / PACES_PER_TIMEOUT;
	if (taken_ns > quick_ns && !is_suspect(r, r->view))
		r->quick = 0;
	if (taken_ns <= quick_ns && b != NULL && b->batch_size > 0)
		r->quick |= replica_bit(leader_of(r, r->view));
	if ((r->quick | r->suspects) != r->me.everybody || quorum_count(r->quick) < r->me.quorum)
		return;
	r->pace_ns = quick_ns;
	r->quick = 0;
}

/* A view ends with its QC: how long has it taken, if there was work all the time? */
static void
pace_note(struct chain *r)
{
	if (!r->working || r->high.head.view != r->view || r->given_up >= r->view)
		return;
	uint64_t taken_ns = r->me.now_ns - r->timer_ns;
	if (r->heartbeat.passes > 0)
		r->peak_ns = max_u64(r->peak_ns, taken_ns);
	if (r->pace_ns > r->me.config.view_timeout_ns)
		slow_pace_review(r, taken_ns);
	/* Every view may hang on a suspect, and an outage's mean would keep the timeout doubled. */
	bool eases = r->backoff.doublings > 0 && taken_ns < r->pace_ns;
	if ((r->heartbeat.slow | r->laggards.mask) != 0 && hangs_on_suspect(r, r->view) && !eases)
		return;
	if (r->pace_ns == 0)
		r->pace_ns = taken_ns;
	r->pace_ns += taken_ns / PACE_WEIGHT - r->pace_ns / PACE_WEIGHT;
}

/*
 * The view that was given up got its QC all the same, of votes that TIMEOUTs told:
 * it was not its leader that failed but the next one, to whom the votes went. That
 * one has had most of its time already.
 */
static uint64_t
time_had(const struct chain *r, uint64_t view)
{
	bool next = view == r->view + 1 && r->given_up == r->view && r->high.head.view == r->view;
	uint64_t had = next && r->laggards.mask == 0 && !all_count_votes(r)
			   ? patience(r, view) - patience(r, view) / 4
			   : 0;
	return had < r->me.now_ns ? had : r->me.now_ns;
}

/* This leader's view has failed, perhaps only because it was still writing. */
static void
haste_note(struct chain *r, uint16_t leader)
{
	if (r->backoff.doublings == BACKOFF_DOUBLINGS_MAX && !has_final_votes(r) &&
	    !r->me.config.stable_leader)
		r->cut_short |= r->heartbeat.late & replica_bit(leader);
}

/* Whose last view failed may be silent: see propose.c for what follows from that. */
static void
suspect(struct chain *r, uint64_t view)
{
	uint16_t leader = leader_of(r, view);
	if (r->high.head.view >= view)
		return;
	r->laggards.failures[leader]++;
	haste_note(r, leader);
	r->suspects |= replica_bit(leader);
	replica_set absent = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		absent |= sync_is_absent(r, i) ? replica_bit(i) : 0;
	/* Each dead leader would cost a timeout of its own. More than f mean a network fault. */
	if (quorum_count(absent) <= r->me.config.faults && !r->me.config.stable_leader)
		r->suspects |= absent;
}

/* A deaf replica is not absent, but heartbeats show that it alone cannot take part. */
static bool
is_unable(const struct chain *r, uint16_t replica)
{
	const struct heartbeat *h = &r->heartbeat;
	bool beats =
	    r->backoff.doublings > (set_has(h->heard, replica) ? 0 : HEARTBEAT_BACKOFF_FREE);
	/* Other slow writers get too little time anyway: see view_is_viable(). */
	replica_set awaited = h->alive | (h->late & r->misjudged);
	return beats && !set_has(awaited & ~h->fetching, replica) &&
	       quorum_count(h->alive) >= r->me.quorum;
}

/* Waiting for an absent leader is useless. On a timely network no correct one is absent. */
static bool
view_is_skipped(const struct chain *r)
{
	return is_suspect(r, r->view) &&
	       (sync_is_absent(r, leader_of(r, r->view)) || is_unable(r, leader_of(r, r->view))) &&
	       r->candidate != r->view && r->barren <= 2U * r->me.config.faults &&
	       !r->me.config.stable_leader;
}

/*
 * A liar can give its vote to some replicas only. The leader's proposal shows the certificate to
 * all others, so it is enough to forward it to the leader, and only if the chain does not go on.
 */
static void
forward_plan(struct chain *r, uint64_t view)
{
	if (r->untold_spare == 0)
		r->tell_spare_ns =
		    r->me.now_ns + (r->pace_ns != 0 ? PACES_PER_FORWARD * r->pace_ns : r->tick_ns);
	r->untold_spare |= replica_bit(leader_of(r, view)) & ~own_bit(r);
}

/*
 * Leaders that wait for a sibling let their views fail. If that raised the timeout, a liar's long
 * turn in one instance would earn it a long turn in the other, and so on.
 */
static bool
sibling_is_to_blame(const struct chain *r)
{
	return has_siblings(r) && !r->me.config.stable_leader && r->executed < apply_due(r) &&
	       r->candidate != r->view && r->heartbeat.passes <= STARVED_ROTATIONS;
}

void
pacemaker_enter(struct chain *r, bool failed, struct outbox *out)
{
	const struct protocol_config *config = &r->me.config;
	uint64_t tenure = chain_tenure(config);
	uint64_t view = r->high.head.view + 1;
	if (r->tc.head.view != 0 && chain_view_after(config, r->tc.head.view) > view)
		view = chain_view_after(config, r->tc.head.view);
	if (view <= r->view)
		return;
	/* The own proposal did not even come back here. */
	if (r->proposed == r->view && r->candidate != r->view)
		chain_remark(r);
	if (view / tenure != r->view / tenure) {
		r->tenure_ns = r->me.now_ns;
		if (config->stable_leader)
			watch_begin(&r->watch);
	}
	/* With short timeouts, blocks could get their QCs for ever and never be committed. */
	bool stalled =
	    !config->stable_leader && r->view > r->decided.view + 2ULL * config->replicas_count;
	if (has_final_votes(r) || fears_tail_fork(r) || stalled)
		failed |= r->given_up >= r->view && r->high.head.view >= r->view;
	if (has_final_votes(r)) {
		const struct first *own = &r->firsts[r->view % CHAIN_FIRSTS];
		if (failed && r->proposed == r->view && own->view == r->view && own->batch_size > 0)
			r->unserved = r->asked + 1;
		forward_plan(r, view);
	}
	pace_note(r);
	laggards_on_view(r, out);
	r->timer_ns = r->me.now_ns - time_had(r, view);
	bool tight = backoff_timeout_ns(&r->backoff, &r->me) < PACES_PER_TIMEOUT * r->pace_ns &&
		     !view_is_skipped(r);
	bool counts = failed && !sibling_is_to_blame(r);
	r->view = view;
	r->stuck_ticks = 0;
	r->barren += failed;
	if (counts && (++r->failures > 2u * config->faults || tight)) {
		backoff_on_failure(&r->backoff, BACKOFF_DOUBLINGS_MAX);
		r->backoff.progress = 0;
	}
	chain_prepare(r);
}

/*
 * The height up to which what is committed was wanted, by clients or by siblings. The
 * frontier is this instance's own where none is ahead: then nobody wants what it says.
 */
static uint64_t
height_wanted(const struct chain *r)
{
	uint64_t followed = r->frontier < r->committed ? r->frontier : r->committed;
	if (r->frontier <= r->delivered)
		followed = 0;
	return r->asked > followed ? r->asked : followed;
}

static bool
block_holds(const struct chain *r, const struct block *b, const struct message_header *request)
{
	struct batch_cursor cursor = batch_cursor(tree_batch(&r->tree, b), b->batch_size);
	for (struct message m; batch_next(&cursor, &r->me.scope, &m);) {
		if (m.header->sender == request->sender && m.header->seq >= request->seq)
			return true;
	}
	return false;
}

static bool
awaits_execution(const struct chain *r, const struct message_header *request)
{
	for (uint64_t height = r->committed; height > r->executed; height--) {
		const struct block *b = chain_at(r, height);
		if (b == NULL || block_holds(r, b, request))
			return true;
	}
	return false;
}

/* The commits have left out the oldest request or tip for a long time. */
static bool
is_starved(const struct chain *r)
{
	const struct pool *pool = &r->requests.pool;
	if (has_lanes(r))
		return lanes_are_starved(&r->lanes);
	return pool->first != 0 &&
	       r->me.now_ns - r->requests.head_ns >
		   STARVED_TIMEOUTS * r->me.config.view_timeout_ns &&
	       !awaits_execution(r, pool_request(pool, pool->first - 1));
}

/* An outage ages requests too. Only several rotations with commits show that one is left out. */
static bool
starvation_lasts(struct chain *r)
{
	uint64_t rotation = r->view / r->me.config.replicas_count;
	if (has_lanes(r))
		r->heartbeat.oldest_ns =
		    max_u64(r->heartbeat.oldest_ns, lanes_oldest_ns(&r->lanes));
	uint64_t since_ns = r->heartbeat.passes != 0 ? r->heartbeat.oldest_ns : r->me.now_ns;
	heartbeat_on_batch(&r->heartbeat, rotation != r->passed_rotation, r->me.now_ns - since_ns);
	r->passed_rotation = rotation;
	return r->heartbeat.passes > STARVED_ROTATIONS || r->me.config.stable_leader;
}

/* A certified block holds the oldest request. Liars may yet fork, so that counts only once. */
static bool
starvation_ends(struct chain *r)
{
	const struct pool *pool = &r->requests.pool;
	if (has_lanes(r) || r->me.config.stable_leader || r->included_ns == r->requests.head_ns)
		return false;
	const struct block *b = tree_find(&r->tree, r->high.head.digest32);
	for (; b != NULL && b->height > r->committed; b = tree_parent(&r->tree, b)) {
		if (block_holds(r, b, pool_request(pool, pool->first - 1))) {
			r->included_ns = r->requests.head_ns;
			return true;
		}
	}
	return false;
}

void
pacemaker_on_commit(struct chain *r)
{
	r->lag_ns = r->me.now_ns;
	/* Liars may let only their own views succeed, and censor in those. */
	bool starved = is_starved(r);
	r->starved = starved && !r->me.config.stable_leader;
	if (!starved) {
		heartbeat_on_batch(&r->heartbeat, false, 0);
		r->peak_ns = 0;
	} else if (starvation_lasts(r) && !starvation_ends(r)) {
		return;
	}
	uint64_t wanted = height_wanted(r);
	if (wanted > r->wanted) {
		r->barren = 0;
		r->wanted = wanted;
	}
	/* An empty block does not show that the timeout suffices for one with requests. */
	if (r->unserved > r->asked && r->requests.pool.count > 0)
		return;
	/* An outage is over. The blocks that it has left may have to commit before any request. */
	if (r->failures > 2U * r->me.config.faults)
		r->barren = 0;
	r->failures = 0;
	r->explained = 0;
	if (r->backoff.doublings > 0)
		backoff_on_progress(
		    &r->backoff, &r->me, CHAIN_BACKOFF_COMMITS, PACES_PER_TIMEOUT * r->pace_ns);
}

void
pacemaker_on_tc(struct chain *r, const struct tc *tc, struct outbox *out)
{
	if (tc->head.view <= r->tc.head.view)
		return;
	tc_keep(&r->tc, tc);
	suspect(r, tc->head.view);
	if (r->candidate == tc->head.view && r->high.head.view < tc->head.view)
		signing_on_failure(&r->signing, &r->requests, r->backoff.doublings, out);
	/* A client's fault says nothing of the network. But liars complain, too. */
	bool explained = complain_on_failure(r) && r->explained < CHAIN_EXPLAINED_MAX;
	r->explained += explained;
	pacemaker_enter(r, !explained, out);
}

/* ---- timers ----------------------------------------------------------------------- */

/*
 * Leaders that stay could serve all but one client: the oldest request has its time, too. So have
 * siblings, to whom fillers are of no use, and a replica that recovers and needs the next tenure
 * (recover.c). A liar that claims to recover has no correct leader replaced sooner than a client
 * could.
 */
static uint64_t
tenure_deadline(const struct chain *r, uint64_t wait_ns)
{
	uint64_t since_ns = r->requests.pool.count > 0 ? r->requests.head_ns : TIME_NEVER;
	if (is_awaited(r))
		since_ns = min_u64(since_ns, r->push_ns);
	if (r->frontier > r->committed)
		since_ns = min_u64(since_ns, r->lag_ns);
	if (!r->me.config.stable_leader || since_ns == TIME_NEVER)
		return TIME_NEVER;
	/* A censored request's age counts as of the tenure's start, or the deadline would recede.
	 */
	uint64_t usual_ns = r->me.config.view_timeout_ns << BACKOFF_DOUBLINGS_MAX;
	uint64_t most_ns = max_u64(
	    CHAIN_VIEWS_PER_REQUEST * usual_ns, heartbeat_censored_ns(&r->heartbeat, r->tenure_ns));
	return max_u64(since_ns, r->tenure_ns) +
	       min_u64(CHAIN_VIEWS_PER_REQUEST * wait_ns, most_ns);
}

/* The leader has begun another view without the oldest request, whose time was over. */
static bool
oldest_is_passed_over(const struct chain *r)
{
	const struct pool *pool = &r->requests.pool;
	return r->me.config.stable_leader && pool->first != 0 &&
	       pool_is_free(pool, pool->first - 1) &&
	       r->timer_ns >= tenure_deadline(r, patience(r, r->view));
}

bool
pacemaker_waits(const struct chain *r)
{
	if (r->silent || r->broken || r->checkpoints.moving)
		return false;
	if (r->filled > 0 || r->frontier > r->delivered || is_awaited(r) || r->joined == r->view)
		return true;
	/*
	 * What is committed waits for siblings, and so may room for more: no leader of this
	 * instance is to blame. If views were given up for that, the empty blocks that follow
	 * would keep this instance ahead of them for ever. A leader that does so itself is to
	 * blame.
	 */
	if (has_siblings(r) && r->executed < apply_due(r))
		return oldest_is_passed_over(r);
	return has_lanes(r) ? r->lanes.pending != 0 : r->requests.pool.count > 0;
}

/*
 * Where leaders take turns, one that resigns is suspect from then on, so its views end early. It
 * gives up its next turns, since a good view would clear it.
 */
static void
resignations_note(struct chain *r)
{
	replica_set senders = r->heartbeat.resignation.senders;
	r->heartbeat.resignation.senders = 0;
	if (r->me.config.stable_leader)
		return;
	r->suspects |= senders;
	r->resigned = senders | (r->view <= r->resigned_view ? r->resigned : 0);
	r->resigned_view = r->view + r->me.config.replicas_count;
	if ((senders & replica_bit(r->me.config.self)) != 0)
		r->resigned_ns = r->me.now_ns + r->me.config.view_timeout_ns;
}

void
pacemaker_watch(struct chain *r)
{
	if (__builtin_expect(r->heartbeat.resignation.senders != 0, 0))
		resignations_note(r);
	bool waits = pacemaker_waits(r);
	if (waits && !r->working) {
		r->timer_ns = r->me.now_ns;
		r->stuck_ticks = 0;
	}
	r->working = waits;
	if (r->frontier <= r->committed)
		r->lag_ns = r->me.now_ns;
}

/* A TIMEOUT alone would not end it: the next QC may always come before the others' TIMEOUTs. */
bool
pacemaker_tenure_is_over(const struct chain *r)
{
	return r->me.config.stable_leader && pacemaker_waits(r) &&
	       r->me.now_ns >= tenure_deadline(r, patience(r, r->view));
}

/* After a crash: its leader may have proposed in this view, and does not know what. */
static bool
resigns(const struct chain *r)
{
	return r->led >= r->view && leads(r, r->view) && r->proposed < r->view && !r->silent &&
	       !r->broken && !r->checkpoints.moving;
}

static bool
is_resigned(const struct chain *r)
{
	return resignation_ends(&r->heartbeat.resignation, &r->me, turn_of(r)) && !r->silent &&
	       r->me.config.stable_leader && !r->broken && !r->checkpoints.moving;
}

static uint32_t
timeouts_count(const struct chain *r, uint64_t view)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		count += r->timeouts[i].present && r->timeouts[i].entry.header.view == view;
	return count;
}

/* Others may need its TIMEOUT though it has no work itself: clients may not reach it. */
static bool
timeout_is_awaited(const struct chain *r)
{
	return r->given_up >= r->view &&
	       timeouts_count(r, r->view) >= quorum_weak(r->me.config.faults);
}

static bool
may_time_out(const struct chain *r)
{
	return r->rules->may_time_out == NULL || r->rules->may_time_out(r);
}

uint64_t
pacemaker_deadline(const struct chain *r)
{
	uint64_t wait_ns = patience(r, r->view);
	bool over = resigns(r) || is_resigned(r);
	if (!r->working && !over && !timeout_is_awaited(r))
		return TIME_NEVER;
	/* Said again while nobody follows: it may have been lost. */
	if (r->given_up >= r->view) {
		if (!RULE(CHAIN_TIMEOUT_ONCE))
			return TIME_NEVER;
		uint64_t most_ns = r->me.config.view_timeout_ns << HEARTBEAT_BACKOFF_FREE;
		wait_ns = wait_ns < most_ns ? wait_ns : most_ns;
		return r->repeat_ns + (wait_ns > r->tick_ns ? wait_ns : r->tick_ns) / 2;
	}
	if (!may_time_out(r))
		return TIME_NEVER;
	if (over || view_is_skipped(r))
		return 0;
	return min_u64(r->timer_ns + wait_ns, tenure_deadline(r, wait_ns));
}

/* ---- giving a view up --------------------------------------------------------------- */

static void
timeout_send(struct chain *r, struct outbox *out)
{
	bool has_tc = !entered_by_qc(r);
	const struct signed_vote *own = &r->votes[r->me.config.self];
	struct timeout_head head = {.high = r->high.head, .has_tc = has_tc};
	if (own->head.signers != 0 && own->head.view > r->high.head.view) {
		head.vote = own->head;
		memcpy(head.vote_signature64, own->signature64, sizeof(head.vote_signature64));
	}
	uint32_t certificates = signers_size(r->high.head.signers, SIGNATURE_SIZE) +
				(has_tc ? tc_kept_size(&r->tc) : 0);
	struct draft draft = {
	    .type = CHAIN_TIMEOUT,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = (uint32_t)sizeof(head) + certificates,
	    .view = r->view,
	    .seq = r->high.head.view,
	    /* It counts when it is on disk, even if there is nobody else to tell. */
	    .flags = r->me.config.durable && member_others(&r->me) == 0 ? SEND_SYNCED : 0,
	};
	uint8_t *body = member_send(&r->me, r->me.everybody, &draft, out);
	memcpy(body, &head, sizeof(head));
	body = qc_write(&r->high, body + sizeof(head));
	if (has_tc)
		tc_write(&r->tc, body);
}

void
pacemaker_give_up(struct chain *r, const char *cause, struct outbox *out)
{
	check(!r->silent);
	if (r->given_up < r->view) {
		/* The TC may need its TIMEOUT, and so come only once it is heard again. */
		if (r->failures > PATIENT_ROTATIONS * (uint32_t)r->me.config.replicas_count)
			haste_note(r, leader_of(r, r->view));
		r->figures.timeouts++;
		outbox_note(out, cause, r->view, leader_of(r, r->view), r->committed);
	}
	r->given_up = r->view;
	r->repeat_ns = r->me.now_ns;
	/* A TC promises that its signers vote no more in that view. */
	if (RULE(CHAIN_VOTE_TIMED_OUT) && r->voted < r->view)
		r->voted = r->view;
	timeout_send(r, out);
}

void
pacemaker_on_timer(struct chain *r, struct outbox *out)
{
	pacemaker_give_up(r, "view %lu timed out: leader %lu, committed %lu", out);
}

/* ---- TIMEOUT -------------------------------------------------------------------------- */

static bool
vote_fits(const struct message_header *h, const struct qc_head *vote)
{
	if (vote->signers == 0)
		return vote->view == 0 && vote->height == 0;
	return vote->signers == replica_mark(h->sender) && vote->view <= h->view &&
	       vote->view > 0 && vote->height > 0;
}

static bool
words_read(const struct chain *r, const struct message *m, struct words *w)
{
	const struct message_header *h = m->header;
	struct reader reader = {m->body, m->body_size};
	if (!reader_take(&reader, &w->head, sizeof(w->head)))
		return false;
	w->high.head = w->head.high;
	if (!qc_read(&r->me, &reader, &w->high) || w->high.head.view != h->seq ||
	    w->high.head.view >= h->view || !vote_fits(h, &w->head.vote))
		return false;
	/* The sender was in this view. */
	if (w->head.has_tc == 0)
		return reader.left == 0 && w->high.head.view + 1 == h->view;
	return w->head.has_tc == 1 && tc_read(&r->me, &reader, &w->tc) && reader.left == 0 &&
	       tc_is_shown(&w->tc, &w->high.head) &&
	       chain_view_after(&r->me.config, w->tc.head.view) == h->view;
}

bool
pacemaker_screen(const struct chain *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	struct words w;
	if (h->view < r->view)
		return false;
	const struct timeout *known = &r->timeouts[h->sender];
	if ((known->present && known->entry.header.view >= h->view) || !words_read(r, m, &w))
		return false;
	if (m->own)
		return true;
	claims_add_qc(r, &w.high, h->view, claims);
	if (w.head.has_tc)
		claims_add_tc(r, &w.tc, claims);
	/* Not compared with the own highest QC, which chain_admits() may yet lower. */
	if (w.head.vote.view > w.high.head.view)
		vote_claim(&r->me, &w.head.vote,
		    m->body + offsetof(struct timeout_head, vote_signature64), claims);
	return true;
}

/* What it tells beside: where its sender is, and what it voted for last. */
static void
words_learn(struct chain *r, const struct words *w, struct outbox *out)
{
	chain_on_qc(r, &w->high, out);
	if (w->head.has_tc)
		pacemaker_on_tc(r, &w->tc, out);
	if (w->head.vote.signers == 0 || w->head.vote.view <= r->high.head.view)
		return;
	struct signed_vote vote = {.head = w->head.vote};
	memcpy(vote.signature64, w->head.vote_signature64, sizeof(vote.signature64));
	vote_record(r, &vote, out);
}

void
pacemaker_on_timeout(struct chain *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct timeout *place = &r->timeouts[h->sender];
	struct words w;
	r->peers[h->sender].heard_tick = r->tick;
	if (!words_read(r, m, &w) || !chain_admits(r, &w.high, h->view, out))
		return;
	words_learn(r, &w, out);
	if (place->present && place->entry.header.view >= h->view)
		return;
	place->present = true;
	place->entry.header = *h;
	memcpy(place->entry.signature64, m->proof, sizeof(place->entry.signature64));
	if (h->view != r->view)
		return;
	if (tc_assemble(&r->me, r->timeouts, r->view, &r->made_tc)) {
		r->figures.tcs++;
		struct tc tc = {
		    .head = r->made_tc.head, .entries = (const uint8_t *)r->made_tc.entries};
		pacemaker_on_tc(r, &tc, out);
		return;
	}
	if (r->silent || r->given_up >= r->view || !may_time_out(r))
		return;
	/* One of f + 1 is correct and has waited long enough. */
	if (timeouts_count(r, r->view) >= quorum_weak(r->me.config.faults))
		pacemaker_give_up(
		    r, "view %lu given up with f + 1 others: leader %lu, committed %lu", out);
	else if (view_is_skipped(r))
		pacemaker_give_up(r, "view %lu given up: leader %lu is absent, committed %lu", out);
	else if (r->me.config.durable && h->sender == leader_of(r, r->view) &&
		 r->candidate != r->view)
		pacemaker_give_up(r, "view %lu given up with its leader %lu, committed %lu", out);
}
