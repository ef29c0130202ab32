/* SPDX-License-Identifier: Apache-2.0 */
/* The locks of HotStuff's replicas, through restarts, too: as bound_pbft.c. One thread. */
#include <inttypes.h>

#include "hotstuff_parts.h"
#include "novelty.h"
#include "obligation.h"
#include "promise.h"
#include "protocols/bft/chain/replica.h"

/* What is noted of a replica across its restarts. */
enum mark {
	MARK_VOTED,	    /* the view of its last vote, */
	MARK_FORMER,	    /* ... of the last before memory was lost, */
	MARK_LOCKED,	    /* ... of the last lock, */
	MARK_TC,	    /* ... of its TC, */
	MARK_UNJUDGED,	    /* ... and of an ancestor of its highest QC that it has not certified */
	MARK_UNJUDGED_TICK, /* since when */
};

static uint64_t *
mark_of(struct oracle *o, uint16_t instance, uint16_t replica, enum mark mark)
{
	return votes_word(&o->votes, about(instance, ABOUT_MARK, replica, mark));
}

static uint64_t
justified_by(struct oracle *o, const uint8_t *digest32)
{
	return *votes_word(
	    &o->votes, about(0, ABOUT_JUSTIFIED, 0, packet_hash(digest32, DIGEST_SIZE)));
}

/* The views of a block's certificate, and of that one's block's. Liars' blocks are not known. */
static void
block_note(struct oracle *o, const struct message *m)
{
	struct hotstuff_parts parts;
	if (!hotstuff_parts(m, &parts))
		return;
	const struct qc_head qc = qc_head_read(m->body, &parts.qc);
	uint64_t hash = packet_hash(m->header->digest, DIGEST_SIZE);
	uint64_t below = justified_by(o, qc.digest32);
	*votes_word(&o->votes, about(0, ABOUT_JUSTIFIED, 0, hash)) = qc.view;
	*votes_word(&o->votes, about(0, ABOUT_JUSTIFIED, 1, hash)) = below;
}

/* If a view's votes suffice for a QC: the view that its block extends. Else 0. */
static uint64_t *
certifiable_on(struct oracle *o, uint16_t instance, uint64_t view)
{
	return votes_word(&o->votes, about(instance, ABOUT_VIEW, 0, view));
}

static void
lock_judge(struct oracle *o, uint16_t node, const struct message_header *h, uint64_t phase)
{
	uint64_t hash = packet_hash(h->digest, DIGEST_SIZE);
	uint64_t view = *votes_word(&o->votes, about(0, ABOUT_JUSTIFIED, 0, hash));
	uint64_t locks = *votes_word(&o->votes, about(0, ABOUT_JUSTIFIED, phase, hash));
	uint64_t *locked = votes_word(&o->votes, about(h->instance, ABOUT_LOCK, node, 0));
	if (view != 0 && view < *locked)
		sim_fail(o->sim,
		    "locks: replica %u votes in view %" PRIu64 " of instance %u on a certificate "
		    "of view %" PRIu64 ", locked on view %" PRIu64,
		    node, h->view, h->instance, view, *locked);
	*locked = locks > *locked ? locks : *locked;
	uint64_t *voted = mark_of(o, h->instance, node, MARK_VOTED);
	*voted = max_u64(*voted, h->view);
	struct sim *sim = o->sim;
	if (sim->config->search &&
	    set_count((promise_voters(o, h) | sim->liars) & set_below(sim->replicas_count)) >=
		quorum_size(sim->replicas_count, sim->options.faults))
		*certifiable_on(o, h->instance, h->view) = view;
}

void
bound_hotstuff(struct oracle *o, uint16_t node, const struct message *m)
{
	if (m->header->type == HOTSTUFF_PROPOSAL)
		block_note(o, m);
	else if (m->header->type == HOTSTUFF_VOTE)
		lock_judge(o, node, m->header, 1);
}

void
bound_hotstuff2(struct oracle *o, uint16_t node, const struct message *m)
{
	if (m->header->type == HOTSTUFF_PROPOSAL)
		block_note(o, m);
	else if (m->header->type == HOTSTUFF_VOTE)
		lock_judge(o, node, m->header, 0);
}

/* The replicas whose votes have finalized a block, or whose locks protect it. */
static replica_set
guarantors_of(struct sim *sim, const struct chain *r)
{
	const struct qc_head *head = has_final_votes(r) ? &r->deciding.head : &r->decided;
	struct message_header vote = {.type = r->rules->final_type,
	    .instance = r->me.config.instance,
	    .view = head->view,
	    .seq = head->height};
	replica_set set = 0;
	memcpy(vote.digest, head->digest32, DIGEST_SIZE);
	if (vote.type != 0)
		return promise_voters(&sim->oracle, &vote);
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		const struct chain *peer = node_machine(&sim->nodes[i], vote.instance);
		if (peer->locked.view >= vote.view || peer->silent)
			set |= replica_bit(i);
	}
	return set;
}

/* A later QC beside a committed block would override its locks, even one not yet formed. */
static void
rivals_judge(struct sim_node *node, const struct chain *r)
{
	const struct qc_head *first = &r->deciding.head; /* of the chain; it may be a filler */
	for (uint32_t i = 1; i < r->rules->commit_chain; i++) {
		const struct block *b = tree_find(&r->tree, first->digest32);
		if (b == NULL)
			return;
		first = &b->justify;
	}
	uint64_t decided = first->view;
	for (uint64_t view = decided + 1; view < min_u64(r->view, decided + CHAIN_VIEWS_KEPT);
	     view++) {
		uint64_t parent = *certifiable_on(&node->sim->oracle, r->me.config.instance, view);
		if (parent != 0 && parent < decided)
			sim_fail(node->sim,
			    "locks: replica %u commits view %" PRIu64
			    ", but a quorum has voted for a rival in view %" PRIu64,
			    node->index, decided, view);
	}
}

/* Judges the first replica that takes a height for committed. */
static void
decision_judge(struct sim_node *node, const struct chain *r)
{
	struct sim *sim = node->sim;
	uint64_t *highest =
	    votes_word(&sim->oracle.votes, about(r->me.config.instance, ABOUT_COMMITTED, 0, 0));
	if (r->decided.height <= *highest)
		return;
	*highest = r->decided.height;
	rivals_judge(node, r);
	uint32_t needed = r->rules->final_type == 0 ? r->me.quorum
						    : quorum_of_kind(r->rules->final_quorum,
							  sim->replicas_count, sim->options.faults);
	replica_set set = guarantors_of(sim, r) | replica_bit(node->index) | sim->liars;
	if (set_count(set & r->me.everybody) < needed)
		sim_fail(sim,
		    "quorums: replica %u commits the block of view %" PRIu64
		    ", to which too few are bound",
		    node->index, r->decided.view);
}

/* With three phases a quorum has voted on top of a lock's QC, so every new leader hears of it. */
static void
responsiveness_judge(struct sim_node *node, const struct chain *r)
{
	struct sim *sim = node->sim;
	uint16_t instance = r->me.config.instance;
	uint64_t *judged = mark_of(&sim->oracle, instance, 0, MARK_LOCKED);
	if (r->locked.view <= *judged)
		return;
	*judged = r->locked.view;
	replica_set set = replica_bit(node->index) | sim->liars;
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		if (*mark_of(&sim->oracle, instance, i, MARK_VOTED) > r->locked.view)
			set |= replica_bit(i);
	}
	if (r->locked.view > r->recovered.head.view &&
	    set_count(set & r->me.everybody) < r->me.quorum)
		sim_fail(sim,
		    "locks: replica %u locks on view %" PRIu64 ", which a leader may miss",
		    node->index, r->locked.view);
}

/* A recovery ends with a lock that covers whatever a forgotten vote may have locked. */
static void
recovery_judge(struct sim_node *node, const struct chain *r)
{
	struct oracle *o = &node->sim->oracle;
	uint16_t instance = r->me.config.instance;
	uint64_t voted = *mark_of(o, instance, node->index, MARK_VOTED);
	uint64_t *former = mark_of(o, instance, node->index, MARK_FORMER);
	if (r->silent)
		*former = voted;
	else if (r->locked.view + 1 < *former && !node->damaged_ever)
		sim_fail(node->sim,
		    "locks: replica %u has forgotten a vote of view %" PRIu64
		    ", and is locked only on view %" PRIu64,
		    node->index, *former, r->locked.view);
}

/* Without locks, safety rests on this: no later block that gets a vote passes over a final one. */
static void
extension_judge(struct sim_node *node, const struct chain *r)
{
	const struct block *b = tree_find(&r->tree, r->voted32);
	uint64_t final = r->deciding.head.view;
	if (b != NULL && b->justify.view < final && final < b->view)
		sim_fail(node->sim,
		    "quorums: replica %u votes in view %" PRIu64
		    " to pass over the final view %" PRIu64,
		    node->index, b->view, final);
	if (b != NULL && b->justify.view < b->tc_high)
		sim_fail(node->sim,
		    "quorums: replica %u votes in view %" PRIu64 " to pass over view %" PRIu64
		    ", which may be final",
		    node->index, b->view, b->tc_high);
}

static bool
block_has(const struct chain *r, const struct block *b, const struct message_header *request)
{
	struct batch_cursor cursor = batch_cursor(tree_batch(&r->tree, b), b->batch_size);
	struct message m;
	while (batch_next(&cursor, &r->me.scope, &m)) {
		if (m.header->sender == request->sender && m.header->seq == request->seq)
			return true;
	}
	return false;
}

/* A correct leader orders no request twice on one branch, whichever branch it followed before. */
static void
repetition_judge(struct sim_node *node, const struct chain *r)
{
	const struct block *own = tree_find(&r->tree, r->voted32);
	struct message m;
	if (own == NULL || own->view != r->proposed || own->batch_size == 0 || !leads(r, own->view))
		return;
	struct batch_cursor cursor = batch_cursor(tree_batch(&r->tree, own), own->batch_size);
	while (batch_next(&cursor, &r->me.scope, &m)) {
		for (const struct block *b = tree_parent(&r->tree, own);
		     b != NULL && b->height > r->executed; b = tree_parent(&r->tree, b)) {
			if (b->batch_size > 0 && block_has(r, b, m.header))
				sim_fail(node->sim,
				    "exactly once: replica %u repeats in view %" PRIu64
				    " a request of the ancestor from view %" PRIu64,
				    node->index, own->view, b->view);
		}
	}
}

/* Where one round of votes commits, the last block may need that of every correct replica. */
static void
abstention_judge(struct sim_node *node, const struct chain *r)
{
	uint64_t view = r->high.head.view;
	obligation_judge(
	    node, &(struct obligation){"neither votes in nor gives up the notarized view",
		      r->me.config.instance,
		      may_speak(r) && view > max_u64(r->voted, r->given_up) &&
			  view + 1 == r->view && node->disk == NULL,
		      view, node->sim->options.view_timeout_ns});
}

static bool
has_branch_since(const struct chain *r, uint64_t view)
{
	for (uint32_t i = 0; i < r->tree.places_count; i++) {
		const struct block *b = &r->tree.blocks[i];
		if (!b->used || b->view < view)
			continue;
		while (b != NULL && b->parent.height > r->committed)
			b = tree_parent(&r->tree, b);
		if (b != NULL)
			return true;
	}
	return false;
}

/* A TC binds leaders to the QC that it names, whose voters may all have evicted the block. */
static void
availability_judge(struct sim_node *node, const struct chain *r, bool opened)
{
	uint64_t *last = mark_of(&node->sim->oracle, r->me.config.instance, node->index, MARK_TC);
	bool adopted = !opened && r->tc.head.view > *last && !entered_by_qc(r);
	*last = r->tc.head.view;
	if (!adopted)
		return;
	uint64_t named = tc_kept_high(&r->tc);
	/* A state transfer does not tell the view of its block. */
	bool transferred = r->committed > r->decided.height && named < r->high.head.view;
	bool settled = r->high.head.height < r->committed || chain_is_root(r, &r->high.head);
	if (named > r->decided.view && !transferred && !settled && !has_branch_since(r, named))
		sim_fail(node->sim,
		    "liveness: replica %u adopts a TC for view %" PRIu64
		    ", but has no branch of view %" PRIu64 " or later to extend",
		    node->index, r->tc.head.view, named);
}

/* Leaders count on voters to see each commit that a branch shows, by their next tick. */
static void
ancestry_judge(struct sim_node *node, const struct chain *r, bool opened)
{
	struct oracle *o = &node->sim->oracle;
	const struct block *b = tree_find(&r->tree, r->high.head.digest32);
	while (b != NULL && b->height > r->committed && b->certified)
		b = tree_parent(&r->tree, b);
	uint64_t view = b != NULL && b->height > r->committed && !opened ? b->view : 0;
	uint64_t *last = mark_of(o, r->me.config.instance, node->index, MARK_UNJUDGED);
	bool same = view == *last;
	*last = view;
	if (view == 0)
		return;
	uint64_t *since = mark_of(o, r->me.config.instance, node->index, MARK_UNJUDGED_TICK);
	*since = same ? *since : r->tick;
	if (r->tick > *since + 1)
		sim_fail(node->sim,
		    "liveness: replica %u does not apply the commit rule to view %" PRIu64,
		    node->index, view);
}

static void
lemmas_judge(struct sim_node *node, const struct chain *r)
{
	decision_judge(node, r);
	if (has_lanes(r))
		obligation_lane_judge(node, &r->lanes);
	else
		repetition_judge(node, r);
	if (r->rules->final_type == CHAIN_VOTE)
		abstention_judge(node, r);
	if (has_final_votes(r))
		extension_judge(node, r);
	else if (r->silent || r->floor != 0)
		recovery_judge(node, r);
	if (r->rules->commit_chain == 3 && !r->rules->votes_to_all)
		responsiveness_judge(node, r);
}

static void
gauges_report(const struct chain *r)
{
	uint64_t height = max_u64(r->high.head.height, r->committed);
	uint64_t stable = min_u64(stable_height(r), height);
	if (r->whole && r->tip_height >= height)
		novelty_gauge("certified blocks above the commit", height - r->committed, 0);
	if (r->failures > 0)
		novelty_gauge("commits that the branch does not show",
		    r->committed - min_u64(r->committed, chain_committed_for_all(r)), 0);
	uint32_t wants = 0;
	for (uint32_t i = 0; i < CHAIN_WANTS_MAX; i++)
		wants += r->wants[i].height != 0;
	novelty_gauge("blocks being fetched", wants, CHAIN_WANTS_MAX);
	novelty_gauge("clients with bad MACs", r->complained_count,
	    protocol_table(&r->me.config, CHAIN_COMPLAINED_MAX));
	if (has_final_votes(r) && r->view > r->finality.view)
		novelty_gauge(
		    "views with open tallies", r->view - r->finality.view, CHAIN_FINAL_VIEWS);
	novelty_gauge("blocks in the tree", r->tree.used_count, 0);
	novelty_gauge(
	    "heights above the checkpoint", height - stable, 2 * r->interval + r->reserve);
	novelty_gauge("pending requests", r->requests.pool.count, r->requests.pool.cells_count);
}

/*
 * Half of the journal is reserved for the next restatement (engine/disk/retention.h). Simulated
 * batches are too small to use that up, so they are counted against the plan for the largest ones.
 */
void
state_hotstuff(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct chain *r = node_machine(node, instance);
	state_votable(node->sim, r->recovered.head.height);
	state_checkpoints(node, &r->checkpoints, opened);
	gauges_report(r);
	if (node->sim->config->search && !opened)
		lemmas_judge(node, r);
	if (node->sim->config->search) {
		availability_judge(node, r, opened);
		ancestry_judge(node, r, opened);
		const struct block *voted = tree_find(&r->tree, r->voted32);
		bool open = voted != NULL && voted->view == r->voted &&
			    r->voted > max_u64(r->high.head.view, r->given_up);
		if (node->disk != NULL)
			state_unsaved_votes(node, &r->checkpoints, open ? r->voted : 0);
		state_dead_writer(node, &r->heartbeat, r->view, r->given_up);
		/* A leader that has come back from such a silence before is waited for. */
		state_awaited_writers(
		    node, r->heartbeat.late & r->misjudged & replica_bit(leader_of(r, r->view)));
	}
	if (!node->wrote || opened || has_lanes(r))
		return;
	struct protocol_config large = node->sim->plan.protocol;
	large.batch_size_max = INT32_MAX;
	large.instances_count = 1;
	uint64_t reserve = plan_journal_size(&large, node->sim->config->protocol.protocol) / 2;
	uint64_t batches = 0;
	for (uint32_t i = 0; i < r->tree.full_count; i++) {
		const struct block *b = &r->tree.blocks[i];
		batches += b->used && b->batch_size > 0 && b->height >= r->checkpoints.stable;
	}
	if (batches > reserve / INT32_MAX)
		sim_fail(node->sim,
		    "disk: replica %u keeps %" PRIu64 " batches, but its journal reserves room for "
		    "%" PRIu64,
		    node->index, batches, reserve / INT32_MAX);
}
