/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Invariants on the state of a Mysticeti replica: the premises of its arguments for agreement,
 * progress and bounded memory. A broken one shows long before liars can use it. See promise.h. One
 * thread.
 */
#include <inttypes.h>

#include "novelty.h"
#include "promise.h"
#include "protocols/mysticeti/replica.h"

enum {
	BLOCKS_PER_BURST = 4,
	WAVE = 3,
	BLOCK_TICKS = 4,   /* for one step in spreading a block's history */
	COMMIT_TICKS = 12, /* for a commit that no block needs: three STATUSes */
	HEAL_TICKS = 24,   /* for retries to make up for loss, and for a state transfer to begin */
	STEP_HOPS = 8,	   /* message delays of one step */
};
enum mark {
	MARK_SLOT,
	MARK_STABLE,
	MARK_PLANNED,
	MARK_DROPS,
	MARK_VOTERS,
	MARK_FAULTY, /* until when a fault had an effect */
	MARK_LOSSY,  /* the last own round by then */
	MARK_TIMELY,
	MARK_LOOKED,
	MARK_SLOW,   /* the longest extra delay that counts as timely */
	MARK_SIGNED, /* the round of the own block that is watched */
	MARK_BLOCK,
	MARK_COMMIT,
	MARK_BASE,
	MARK_WAIT,
	MARK_CLAIMED,
	MARK_READY, /* the last round whose leader it has given up, once that is on disk */
	MARK_ASKED, /* this and the next are kept per pair of replicas */
	MARK_NAMED,
	MARKS_COUNT
};

/* Others can accept a block if a correct replica claims it, or if f + 1 are ready. */
static void
accepted_judge(struct sim_node *node, const struct dag_block *b)
{
	struct sim *sim = node->sim;
	struct dag_ref ref = dag_ref_of(b->message);
	uint32_t ready = 0;
	for (struct sim_node *peer = sim->nodes; peer < sim->nodes + sim->replicas_count; peer++) {
		if (!peer->correct)
			continue;
		if (!peer->up)
			return;
		const struct mysticeti *r = node_machine(peer, b->message->instance);
		const struct dag_block *held = dag_find(&r->dag, ref);
		if (dag_is_obsolete(&r->dag, ref) ||
		    (held != NULL && dag_is_claimed(&r->dag, held)))
			return;
		bool forgot = r->me.config.restarted || peer->damaged_ever;
		ready += forgot || (held != NULL && held->level >= MYSTICETI_READY);
	}
	if (ready <= sim->options.faults)
		sim_fail(sim,
		    "totality: replica %u has accepted a block of %u in round %" PRIu64
		    " that others cannot accept",
		    node->index, b->author, b->round);
}

static uint64_t *
mark_at(struct sim *sim, uint32_t mark, uint16_t replica)
{
	return votes_word(&sim->oracle.votes, about(0, ABOUT_MARK, replica, mark));
}

static uint64_t
mark_swap(struct sim *sim, enum mark mark, uint16_t replica, uint64_t value)
{
	uint64_t *word = mark_at(sim, mark, replica);
	uint64_t before = *word;
	*word = value;
	return before;
}

/* The `now` at which the mark took this value. */
static uint64_t
mark_since(struct sim_node *node, enum mark mark, uint64_t value, uint64_t now)
{
	bool same = mark_swap(node->sim, mark, node->index, value) == value;
	uint64_t *since = mark_at(node->sim, MARKS_COUNT + mark, node->index);
	*since = same ? min_u64(*since, now) : now;
	return *since;
}

/* Raises a high-water mark, which outlasts restarts. Returns its value before. */
static uint64_t
mark_raise(struct sim *sim, const struct dag *d, enum mark mark, uint16_t replica, uint64_t value)
{
	uint64_t *word = votes_word(
	    &sim->oracle.votes, about(d->me->config.instance, ABOUT_MARK, replica, mark));
	uint64_t before = *word;
	*word = max_u64(before, value);
	return before;
}

/* NULL unless the replica's state shows all that it has said about the block. */
static const struct dag *
dag_of_witness(struct sim_node *node, const struct dag_block *b)
{
	struct dag_ref ref = dag_ref_of(b->message);
	if (!node->correct || !node->up || node->damaged_ever)
		return NULL;
	const struct mysticeti *r = node_machine(node, b->message->instance);
	bool forgot = r->me.config.restarted || r->restart.recovering || r->restart.floor != 0;
	return forgot || !r->begun || dag_is_obsolete(&r->dag, ref) ? NULL : &r->dag;
}

/* What bounds the number of accepted blocks, and lets all replicas accept them. */
static void
contested_judge(struct sim_node *node, const struct dag_block *b)
{
	struct sim *sim = node->sim;
	if (b->round == 0)
		return;
	struct dag_ref ref = dag_ref_of(b->message);
	const struct dag *own = dag_of_witness(node, b);
	if (own == NULL)
		return;
	const char *flaw = NULL;
	uint32_t ready = 0;
	for (uint16_t i = 0; i < own->n; i++) {
		const struct dag *d = dag_of_witness(&sim->nodes[i], b);
		const struct dag_block *held = d != NULL ? dag_find(d, ref) : NULL;
		ready += d == NULL || (held != NULL && held->level >= MYSTICETI_READY);
		if (held != NULL && held->claimant == i && set_has(b->claims, i) &&
		    b->batch_size > 0 &&
		    held->slot > mark_raise(sim, own, MARK_SLOT, node->index, 0))
			flaw = "counts as claimed before the commits that made room for it";
	}
	if (b->accepted && b->claimant != node->identity && ready < own->me->quorum)
		flaw = "is accepted, but no quorum is ready";
	const struct mysticeti *r = node_machine(node, b->message->instance);
	if (b->polled && b->level < MYSTICETI_READY &&
	    set_count(b->readies) > sim->options.faults && !r->may_accept &&
	    !r->checkpoints.moving && own->stuck > 0)
		flaw = "has f + 1 ready replicas, which this one does not join";
	for (const struct dag_block *twin = b->next; twin != NULL; twin = twin->next) {
		if (twin->round == b->round && twin->claimant == b->claimant &&
		    b->claimant != MYSTICETI_NOBODY)
			flaw = "shares an allowance with its twin";
	}
	if (flaw != NULL)
		sim_fail(sim, "allowances: at replica %u, a block of %u in round %" PRIu64 " %s",
		    node->index, b->author, b->round, flaw);
}

static bool
is_certificate(const struct dag *d, const struct dag_block *b, const struct dag_block *leader)
{
	uint32_t votes = 0;
	for (uint16_t i = 0; i < d->n; i++) {
		const struct dag_block *parent = dag_parent(d, b, i);
		votes += parent != NULL && dag_parent(d, parent, leader->author) == leader;
	}
	return votes >= d->me->quorum;
}

/* Only one twin can have certificates, so they need not be counted apart. */
static bool
has_direct_commit(const struct dag *d, uint64_t round, uint16_t author)
{
	replica_set set = 0;
	const struct dag_block *leader = dag_first(d, round, author);
	for (; leader != NULL; leader = dag_twin(leader)) {
		for (uint16_t i = 0; i < d->n; i++) {
			const struct dag_block *b = dag_first(d, round + 2, i);
			for (; b != NULL; b = dag_twin(b))
				set |= is_certificate(d, b, leader) ? replica_bit(i) : 0;
		}
	}
	return set_count(set) >= d->me->quorum;
}

static bool
has_direct_skip(const struct dag *d, uint64_t round, uint16_t author)
{
	replica_set set = 0;
	for (uint16_t i = 0; i < d->n; i++) {
		for (const struct dag_block *b = dag_first(d, round + 1, i); b != NULL;
		     b = dag_twin(b))
			set |= dag_parent(d, b, author) == NULL ? replica_bit(i) : 0;
	}
	return set_count(set) >= d->me->quorum;
}

/* Agreement follows by induction over a slot's chain of anchors, which ends in a direct commit. */
static bool
is_anchored(const struct dag *d, uint64_t slot)
{
	uint32_t leaders = mysticeti_leaders(&d->me->config);
	for (uint64_t round = slot / leaders; round < d->high; round = slot / leaders) {
		uint16_t author = mysticeti_leader(&d->me->config, slot);
		if (has_direct_commit(d, round, author))
			return true;
		slot = has_direct_skip(d, round, author) ? slot + 1 : (round + WAVE) * leaders;
	}
	return false;
}

static void
commits_judge(struct sim_node *node, const struct mysticeti *r)
{
	struct sim *sim = node->sim;
	const struct cursor *c = &r->order.cursor;
	uint64_t judged = mark_raise(sim, &r->dag, MARK_SLOT, node->index, c->slot);
	if (c->slot <= judged)
		return;
	if (!votes_add(&sim->oracle.votes,
		about(r->me.config.instance, ABOUT_COMMITTED, 0, c->slot),
		with_seq(packet_hash(c->depths, r->dag.n), r->order.end)))
		sim_fail(sim, "agreement: replica %u has settled other blocks by slot %" PRIu64,
		    node->index, c->slot);
	/* rule.c may have been replaced by a rule with another wave. */
	if (rule_first_needed(1) != WAVE)
		return;
	uint64_t kept = (r->order.base_round + 1) * mysticeti_leaders(&r->me.config);
	for (uint64_t slot = max_u64(judged + 1, kept); slot <= c->slot; slot++) {
		if (!is_anchored(&r->dag, slot))
			sim_fail(sim, "quorums: replica %u decides slot %" PRIu64 " too early",
			    node->index, slot);
	}
}

static void
progress_judge(struct sim_node *node, const struct mysticeti *r)
{
	struct sim *sim = node->sim;
	/* An undecided leader may need a certificate by each correct replica. */
	uint64_t slot = mark_raise(sim, &r->dag, MARK_SLOT, node->index, 0);
	struct dag_ref previous = {r->own.round - 1, node->identity, NULL};
	if (r->figures.proposals > 1 &&
	    previous.round >= slot / mysticeti_leaders(&r->me.config) + WAVE - 1 &&
	    dag_find(&r->dag, previous) == NULL)
		sim_fail(sim, "rounds: replica %u omits round %" PRIu64 ", which a leader may need",
		    node->index, previous.round);
	/* It will prune up to the state that it fetches, so all must be able to fetch that one. */
	(void)mark_raise(sim, &r->dag, MARK_STABLE, 0, r->checkpoints.stable_seen.seq);
	if (sim->options.faults > 1 &&
	    r->checkpoints.fetching > mark_raise(sim, &r->dag, MARK_STABLE, 0, 0))
		sim_fail(sim,
		    "totality: replica %u fetches state %" PRIu64 ", which is stable nowhere",
		    node->index, r->checkpoints.fetching);
}

/* Who votes for the first leader: in any block of `round`, or in one that `body` cites. */
static replica_set
voters_of(const struct dag *d, uint64_t round, const uint8_t *body)
{
	const struct protocol_config *config = &d->me->config;
	uint16_t leader = mysticeti_leader(config, (round - 1) * mysticeti_leaders(config));
	replica_set set = 0;
	for (uint16_t i = 0; i < d->n; i++) {
		for (const struct dag_block *b = dag_first(d, round, i); b != NULL;
		     b = dag_twin(b)) {
			if (dag_cited(d, b, leader).round == round - 1 &&
			    (body == NULL ||
				digest_equal(body + mysticeti_digest_at(i), b->message->digest)))
				set |= replica_bit(i);
		}
	}
	return set;
}

/* Two premises of "Progress" in docs/protocols/mysticeti-memory.md. */
static void
pace_judge(struct sim_node *node, const struct mysticeti *r)
{
	struct sim *sim = node->sim;
	const struct dag *d = &r->dag;
	if (r->own.wait_ns != 0 && !r->own.outdated &&
	    dag_authors(d, r->own.next) > sim->options.faults)
		sim_fail(sim,
		    "rounds: replica %u waits, though a correct peer has signed round %" PRIu64,
		    node->index, r->own.next);
	/* A draft is held to the votes that were here after the burst before. */
	uint64_t *word = votes_word(&sim->oracle.votes,
	    about(r->me.config.instance, ABOUT_MARK, node->index, MARK_PLANNED));
	bool drafted = *word == r->own.round && r->own.draft_size != 0 &&
		       r->own.round > committed_round(r) + 1;
	*word = r->own.draft_size == 0 && r->own.round >= 2 ? r->own.round + 1 : 0;
	word = votes_word(
	    &sim->oracle.votes, about(r->me.config.instance, ABOUT_MARK, node->index, MARK_VOTERS));
	if (drafted && (*word & ~voters_of(d, r->own.round - 1, r->own.draft)) != 0)
		sim_fail(sim,
		    "rounds: replica %u leaves out a vote in round %" PRIu64
		    ", which a certificate may need",
		    node->index, r->own.round);
	*word = d->twins > 0 && r->own.round >= 2 ? set_lower(voters_of(d, r->own.round, NULL)) : 0;
}

static uint64_t
last_given_up(const struct mysticeti *r)
{
	return max_u64(r->readiness.rounds[0], r->readiness.rounds[1]);
}

/* The wait for votes ends only if no correct replica abstains alone, or forgets that it may have.
 */
static void
abstention_judge(struct sim_node *node, const struct mysticeti *r)
{
	struct sim *sim = node->sim;
	const struct dag *d = &r->dag;
	uint64_t saved =
	    d->authors[node->identity].latest > last_given_up(r) ? last_given_up(r) : 0;
	bool remembers = r->me.config.durable && !node->damaged_ever && r->restart.floor == 0 &&
			 !r->restart.recovering;
	if (remembers && r->begun &&
	    mark_raise(sim, d, MARK_READY, node->index, saved) > last_given_up(r))
		sim_fail(
		    sim, "restart: replica %u forgets that it has given up a leader", node->index);
	uint64_t round = r->own.next - 1;
	if (r->own.next == 0 || r->own.outdated || r->own.held || d->high > round ||
	    round <= committed_round(r) + DAG_USUAL_ROUNDS + dag_rounds_hasty(&r->me.config) ||
	    dag_first(d, round,
		mysticeti_leader(&r->me.config, round * mysticeti_leaders(&r->me.config))) != NULL)
		return;
	uint32_t ready = 0;
	for (struct sim_node *peer = sim->nodes; peer < sim->nodes + sim->replicas_count; peer++) {
		const struct mysticeti *p =
		    peer->correct && peer->up ? node_machine(peer, r->me.config.instance) : NULL;
		ready += p == NULL || p->restart.recovering || p->restart.floor != 0 ||
			 peer->damaged_ever || last_given_up(p) >= round;
	}
	if (ready < r->me.quorum)
		sim_fail(sim,
		    "rounds: replica %u may abstain in round %" PRIu64
		    ", but no quorum is ready to",
		    node->index, round + 1);
}

static uint64_t
ticks_ns(const struct sim *sim, uint64_t ticks)
{
	return ticks * sim->options.view_timeout_ns / MYSTICETI_TICKS;
}

static replica_set
correct_of(const struct sim *sim)
{
	return set_below(sim->replicas_count) & ~sim->liars;
}

static bool
is_recovering(const struct mysticeti *r)
{
	return !r->begun || r->restart.recovering || r->checkpoints.moving ||
	       r->dag.authors[r->me.config.self].obsolete < r->restart.floor;
}

/* Nothing that was lost is left to repair. */
static bool
are_level(struct sim *sim, const struct mysticeti *own)
{
	for (replica_set left = correct_of(sim); left != 0; left &= left - 1) {
		const struct mysticeti *r = node_machine(&sim->nodes[set_first(left)], 0);
		if (is_recovering(r) || order_is_blocked(r) || r->order.base != own->order.base ||
		    r->order.cursor.slot != own->order.cursor.slot)
			return false;
		for (replica_set rest = correct_of(sim); rest != 0; rest &= rest - 1) {
			if (r->dag.authors[set_first(rest)].latest <
			    *mark_at(sim, MARK_LOSSY, set_first(rest)))
				return false;
		}
	}
	return true;
}

/* From when the faults of correct replicas and their links excuse no delay. Lies excuse none. */
static uint64_t
timely_ns(struct sim_node *node, const struct mysticeti *r)
{
	struct sim *sim = node->sim;
	/* A replica that has no room for a message loses it, as a link would. */
	uint64_t drops = node->replica->shard->counters.drops[SHARD_DROP_ROOM];
	bool lossy = sim->liars == 0 && drops > *mark_at(sim, MARK_DROPS, node->index);
	/* A short crash may begin and end while no replica makes a step. */
	bool crashed = node->up_ns > *mark_at(sim, MARK_FAULTY, 0);
	uint64_t until_ns = is_recovering(r) || lossy || crashed ? sim->now_ns : 0;
	*mark_at(sim, MARK_DROPS, node->index) = drops;
	for (replica_set left = lossy ? correct_of(sim) : 0; left != 0; left &= left - 1) {
		if (!sim->nodes[set_first(left)].up)
			continue;
		const struct mysticeti *author = node_machine(&sim->nodes[set_first(left)], 0);
		*mark_at(sim, MARK_LOSSY, set_first(left)) = author->own.round;
	}
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		bool delays = f->kind == FAULT_SLOW || f->kind == FAULT_JITTER ||
			      f->kind == FAULT_SLOW_DISK || f->kind == FAULT_SLOW_BATCHES ||
			      f->kind == FAULT_BURSTS;
		if ((f->from & correct_of(sim)) == 0)
			continue;
		if (f->kind == FAULT_SLOW && f->amount <= ticks_ns(sim, 1))
			(void)mark_raise(sim, &r->dag, MARK_SLOW, 0, f->amount);
		else if (f->kind == FAULT_CLOG && f->end_ns != FAULT_NEVER)
			until_ns = max_u64(until_ns, f->end_ns);
		else
			until_ns = max_u64(until_ns, sim->now_ns + (delays ? 2 * f->amount : 0));
	}
	if (sim->now_ns <= max_u64(until_ns, mark_raise(sim, &r->dag, MARK_FAULTY, 0, until_ns))) {
		*mark_at(sim, MARK_LOSSY, node->index) = r->own.round;
		*mark_at(sim, MARK_TIMELY, 0) = 0;
		return FAULT_NEVER;
	}
	if (*mark_at(sim, MARK_TIMELY, 0) == 0 &&
	    (sim->now_ns > *mark_at(sim, MARK_FAULTY, 0) + ticks_ns(sim, HEAL_TICKS) ||
		are_level(sim, r)))
		*mark_at(sim, MARK_TIMELY, 0) = sim->now_ns;
	return *mark_at(sim, MARK_TIMELY, 0) != 0 ? *mark_at(sim, MARK_TIMELY, 0) : FAULT_NEVER;
}

/* What correct replicas have yet to do: fetch the block, and accept it. */
static uint32_t
steps_left(const struct sim *sim, struct dag_ref ref)
{
	uint32_t count = 0;
	for (replica_set left = correct_of(sim); left != 0; left &= left - 1) {
		const struct mysticeti *r = node_machine(&sim->nodes[set_first(left)], 0);
		const struct dag_block *b = dag_find(&r->dag, ref);
		if (!dag_is_obsolete(&r->dag, ref))
			count += b == NULL ? 2 : !b->accepted;
	}
	return count;
}

/* The same for all that a replica had accepted up to this round. */
static uint64_t
steps_below(const struct sim *sim, const struct dag *d, uint64_t round)
{
	uint64_t count = 0;
	for (const struct dag_block *b = d->blocks; b < d->blocks + d->blocks_count; b++) {
		if (b->accepted && b->round <= round)
			count += steps_left(sim, dag_ref_of(b->message));
	}
	return count;
}

/*
 * The first premise of "Progress": what a correct replica signs or commits reaches all, whatever
 * liars do. A history may be long, so the bound is on each step.
 */
static void
spread_judge(struct sim_node *node, const struct mysticeti *r)
{
	struct sim *sim = node->sim;
	uint64_t from_ns = timely_ns(node, r);
	uint64_t look = 2 * sim->now_ns / ticks_ns(sim, 1);
	if (sim->now_ns < from_ns ||
	    mark_raise(sim, &r->dag, MARK_LOOKED, node->index, look) == look)
		return;
	uint64_t slot = UINT64_MAX;
	uint64_t executed = UINT64_MAX;
	uint64_t base = 0;
	for (replica_set left = correct_of(sim); left != 0; left &= left - 1) {
		const struct mysticeti *peer = node_machine(&sim->nodes[set_first(left)], 0);
		slot = min_u64(slot, peer->order.cursor.slot);
		executed = min_u64(executed, peer->order.executed);
		base = max_u64(base, peer->order.base);
	}
	uint64_t slack_ns = STEP_HOPS * *mark_at(sim, MARK_SLOW, 0) +
			    (executed < base ? ticks_ns(sim, HEAL_TICKS) : 0);
	struct dag_ref own = {*mark_at(sim, MARK_SIGNED, node->index), node->identity, NULL};
	if (dag_first(&r->dag, own.round, own.author) == NULL || steps_left(sim, own) == 0)
		own.round = r->dag.authors[own.author].latest;
	*mark_at(sim, MARK_SIGNED, node->index) = own.round;
	bool open = !dag_is_obsolete(&r->dag, own) && steps_left(sim, own) > 0;
	uint64_t state = open ? with_seq(with_seq(own.round, steps_below(sim, &r->dag, own.round)),
				    executed < base)
			      : look;
	uint64_t block_ns =
	    sim->now_ns - max_u64(from_ns, mark_since(node, MARK_BLOCK, state, sim->now_ns));
	novelty_gauge("ticks without a step in spreading a block", block_ns / ticks_ns(sim, 1), 0);
	if (block_ns > ticks_ns(sim, BLOCK_TICKS) + slack_ns)
		sim_fail(sim,
		    "spread: the network is timely, but the block of replica %u in round %" PRIu64
		    " does not reach all",
		    node->index, own.round);
	state = slot < r->order.cursor.slot
		    ? with_seq(slot, steps_below(sim, &r->dag, committed_round(r) + WAVE))
		    : look;
	uint64_t commit_ns =
	    sim->now_ns - max_u64(from_ns, mark_since(node, MARK_COMMIT, state, sim->now_ns));
	novelty_gauge(
	    "ticks without a step in spreading a commit", commit_ns / ticks_ns(sim, 1), 0);
	if (commit_ns > ticks_ns(sim, COMMIT_TICKS + 2ULL * r->dag.n) + slack_ns)
		sim_fail(sim,
		    "spread: the network is timely, but the commits of replica %u beyond slot "
		    "%" PRIu64 " do not reach all",
		    node->index, slot);
}

/* Over a broken link, an awaited block comes only if it is asked for. */
static void
wait_judge(struct sim_node *node, const struct mysticeti *r)
{
	bool lacks = false;
	if (r->own.since_ns == 0 ||
	    r->own.wait_ns <= r->me.config.round_trip_ns + ticks_ns(node->sim, 1)) {
		(void)mark_since(node, MARK_WAIT, 0, r->repair.ticks);
		return;
	}
	for (uint16_t i = 0; i < r->dag.n; i++)
		lacks |= dag_find(&r->dag, (struct dag_ref){r->own.next - 1, i, NULL}) == NULL;
	uint64_t state = with_seq(r->own.since_ns + lacks, r->figures.fetches);
	if (r->repair.ticks > mark_since(node, MARK_WAIT, state, r->repair.ticks) + 2 && lacks &&
	    r->repair.sweep_ns > r->me.now_ns)
		sim_fail(node->sim,
		    "spread: replica %u waits for blocks of round %" PRIu64 ", but asks nobody",
		    node->index, r->own.next - 1);
}

/* On any network, a claimant shows the commits that it relies on. */
static void
claimant_judge(struct sim_node *node, const struct mysticeti *r)
{
	struct sim *sim = node->sim;
	uint64_t slot = min_u64(r->repair.claimed, r->order.cursor.slot);
	uint64_t needed = min_u64(slot, mark_swap(sim, MARK_CLAIMED, node->index, slot));
	for (uint16_t i = 0; slot > 0 && i < r->dag.n; i++) {
		const struct peer *peer = &r->peers[i];
		uint16_t pair = (uint16_t)(node->index * r->dag.n + i);
		uint64_t due_ns = peer->share.newest_due_ns;
		bool asked = mark_swap(sim, MARK_ASKED, pair, due_ns) != due_ns;
		bool named = mark_swap(sim, MARK_NAMED, pair, peer->have.seq) != peer->have.seq;
		if (asked && !named && peer->slot < needed && set_has(correct_of(sim), i))
			sim_fail(sim,
			    "spread: a claim of replica %u needs slot %" PRIu64
			    ", but it names no blocks to %u",
			    node->index, needed, i);
	}
}

/* An author's word alone takes one cell per round. Pruning forgets who else has backed a block. */
static void
twin_judge(struct sim_node *node, const struct mysticeti *r, const struct dag_block *b)
{
	if (b->tick > mark_since(node, MARK_BASE, with_seq(r->restart.nonce, r->order.base),
			  r->repair.ticks) &&
	    b->backers == replica_bit(b->author) &&
	    dag_find(&r->dag, (struct dag_ref){b->round, b->author, NULL}) != b)
		sim_fail(node->sim,
		    "allowances: replica %u keeps a twin of %u in round %" PRIu64
		    " that nobody backs",
		    node->index, b->author, b->round);
}

static void
lemmas_judge(struct sim_node *node, const struct mysticeti *r)
{
	const struct dag *d = &r->dag;
	uint64_t word = random_mix(node->sim->now_ns);
	commits_judge(node, r);
	progress_judge(node, r);
	pace_judge(node, r);
	abstention_judge(node, r);
	if (d->pending_count > 0)
		contested_judge(node, d->pending[word % d->pending_count]);
	for (uint32_t i = 0; i < min_u32(BLOCKS_PER_BURST, d->blocks_count); i++)
		contested_judge(node, &d->blocks[(word + i) % d->blocks_count]);
	/* The remaining marks are not kept per instance. */
	if (r->me.config.instances_count > 1)
		return;
	spread_judge(node, r);
	wait_judge(node, r);
	claimant_judge(node, r);
	if (d->pending_count > 0)
		twin_judge(node, r, d->pending[word % d->pending_count]);
}

void
state_mysticeti(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct mysticeti *r = node_machine(node, instance);
	const struct dag *d = &r->dag;
	uint32_t most[2] = {0}; /* in a peer's allowance, and in the own one */
	state_checkpoints(node, &r->checkpoints, opened);
	if (node->sim->config->search)
		lemmas_judge(node, r);
	for (uint32_t i = 0; i < min_u32(BLOCKS_PER_BURST, d->blocks_count); i++) {
		const struct dag_block *b =
		    &d->blocks[random_mix(node->sim->now_ns + i) % d->blocks_count];
		if (b->accepted && !dag_is_claimed(d, b))
			accepted_judge(node, b);
	}
	uint16_t author = (uint16_t)(random_mix(node->sim->now_ns) % d->n);
	for (uint16_t i = 0; i < d->n; i++)
		most[i == node->identity] =
		    max_u32(most[i == node->identity], *dag_batches(d, i, author));
	novelty_gauge("batches in a peer's allowance", most[false], DAG_ALLOWANCE);
	novelty_gauge("batches in the own allowance", most[true], DAG_ALLOWANCE);
	novelty_gauge("pending batches", d->rooms[true].evictable, d->rooms[true].evictable_max);
	novelty_gauge("percent of the room for batches",
	    100 - 100ULL * d->rooms[true].unused_count / d->shape.full, 0);
	novelty_gauge("rounds without a commit", d->top - committed_round(r), 0);
}
