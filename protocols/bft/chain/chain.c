/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The highest QC, what is committed, and which branch is ours. See replica.h. One core.
 */
#include "protocols/bft/chain/replica.h"

enum { BRANCHES_KEPT = CHAIN_BRANCHES + 1 }; /* with that of a refused QC */

/* Two QCs of one view, two committed blocks of one height: more than f are faulty. */
static void
safety_fault(struct chain *r, const char *text, uint64_t view, uint64_t height, struct outbox *out)
{
	r->figures.safety_faults++;
	outbox_note(out, text, view, height, r->committed);
}

bool
chain_knows(const struct chain *r, const struct qc_head *head)
{
	if (qc_is_genesis(head) || qc_equal(head, &r->high.head))
		return true;
	const struct block *b = tree_find(&r->tree, head->digest32);
	return b != NULL && b->certified && b->height == head->height &&
	       (b->view == head->view || !RULE(CHAIN_VIEW_UNSIGNED));
}

/* ---- commits -------------------------------------------------------------------------- */

bool
chain_decide(
    struct chain *r, const struct qc_head *head, const struct qc_kept *proof, struct outbox *out)
{
	if (head->height == r->decided.height && !qc_equal(head, &r->decided))
		safety_fault(r, "SAFETY: two blocks decided: view %lu, height %lu, committed %lu",
		    head->view, head->height, out);
	if (head->height <= r->decided.height)
		return false;
	r->decided = *head;
	memcpy(&r->deciding, proof, qc_size(&proof->head));
	return true;
}

static void
judge(struct chain *r, const struct block *b, struct outbox *out)
{
	if (r->rules->on_certified != NULL)
		r->rules->on_certified(r, b, out);
}

struct block *
chain_at(const struct chain *r, uint64_t height)
{
	uint32_t place = r->heights[height % r->tree.places_count];
	struct block *b = place != 0 ? &r->tree.blocks[place - 1] : NULL;
	return b != NULL && b->used && b->committed && b->height == height ? b : NULL;
}

/* The ancestor of the decided block that is committed next, or NULL if a block is missing. */
static const struct block *
uncommitted_first(struct chain *r, struct outbox *out)
{
	const struct qc_head *next = &r->decided;
	while (true) {
		const struct block *b = tree_find(&r->tree, next->digest32);
		if (b == NULL) {
			sync_want(r, next, out);
			return NULL;
		}
		if (b->height <= r->committed + 1)
			return b;
		next = &b->parent;
	}
}

static void
commit_block(struct chain *r, struct block *b)
{
	b->committed = true;
	/* Behind a link, its own QC may never have come here. */
	b->certified = true;
	b->unproven = false;
	if (has_lanes(r))
		lanes_commit(&r->lanes, cut_of(r, b));
	if (b->batch_size > 0 && b->height > r->asked)
		r->asked = b->height;
	r->heights[b->height % r->tree.places_count] = (uint32_t)(b - r->tree.blocks) + 1;
	if (b->arrived_ns != 0)
		r->figures.propose_to_commit_ns +=
		    (r->me.now_ns - b->arrived_ns) / 16 - r->figures.propose_to_commit_ns / 16;
}

void
chain_advance(struct chain *r, struct outbox *out)
{
	if (r->broken || r->decided.height <= r->committed || r->decided.height > height_max(r))
		return;
	const struct block *first = uncommitted_first(r, out);
	if (first == NULL)
		return;
	/*
	 * The executed block must be an ancestor. Where the state came by a transfer its
	 * block is unknown: then what q replicas have decided shows which it was.
	 */
	if (first->height != r->committed + 1 ||
	    (r->root_known && !digest_equal(first->parent.digest32, r->root32))) {
		r->broken = true;
		safety_fault(r, "SAFETY: view %lu decides height %lu beside what is committed: %lu",
		    r->decided.view, r->decided.height, out);
		return;
	}
	struct block *b = tree_find(&r->tree, r->decided.digest32);
	while (b != NULL && b->height > r->committed) {
		commit_block(r, b);
		b = tree_parent(&r->tree, b);
	}
	r->committed = r->decided.height;
	r->root_known = true;
	memcpy(r->root32, r->decided.digest32, sizeof(r->root32));
	pacemaker_on_commit(r);
	chain_count_filled(r);
}

/*
 * A block that was kept unproven has got a QC: so what it carries holds, and its parent
 * has one, too, that was not learned when it came.
 */
static void
settle(struct chain *r, struct block *b, struct outbox *out)
{
	if (b->unproven && b->view > r->tip_view) {
		const struct qc_head end = block_name(b);
		chain_follow(r, &end);
	}
	while (b->unproven) {
		struct block *parent = tree_justified(&r->tree, b);
		b->unproven = false;
		r->figures.spared++;
		if (parent == NULL) {
			sync_want(r, &b->justify, out);
			return;
		}
		if (!parent->certified) {
			parent->certified = true;
			judge(r, parent, out);
		}
		b = parent;
	}
}

/* A valid QC for it is known now. */
static void
certify(struct chain *r, struct block *b, struct outbox *out)
{
	check(!b->certified);
	b->certified = true;
	settle(r, b, out);
	judge(r, b, out);
}

/* ---- QCs ----------------------------------------------------------------------------------- */

const struct qc_head *
chain_lacks(const struct chain *r, const struct qc_head *head, uint64_t view)
{
	if (!qc_needs_branch(r, head, view) || head->height < r->committed)
		return NULL;
	if (chain_is_root(r, head))
		return NULL;
	const struct block *b = tree_find(&r->tree, head->digest32);
	for (; b != NULL && b->parent.height > r->committed; b = tree_parent(&r->tree, b))
		head = &b->parent;
	return b == NULL ? head : NULL;
}

/*
 * Replaces the highest QC, whose branch nobody may have, by a lower one: the one that is shown,
 * that of the block last voted for, or that of the recovery. Safety needs no more than that, and
 * the lock.
 */
static void
high_retreat(struct chain *r, const struct qc *shown, uint64_t view)
{
	struct tc tc = {.head = r->tc.head, .entries = (const uint8_t *)r->tc.entries};
	struct qc qc = *shown;
	const struct block *voted = tree_find(&r->tree, r->voted32);
	if (voted != NULL && voted->justify.view > qc.head.view)
		qc = tree_justify(&r->tree, voted);
	if (r->recovered.head.view > qc.head.view)
		qc = (struct qc){
		    .head = r->recovered.head, .signatures = r->recovered.signatures64[0]};
	if (qc.head.view < max_u64(r->locked.view, r->decided.view) ||
	    (view <= view_after_tc(r) && !tc_is_shown(&tc, &qc.head)))
		return;
	for (uint32_t i = 0; i < r->tree.places_count; i++)
		r->tree.blocks[i].certified &= r->tree.blocks[i].view <= qc.head.view;
	qc_keep(&r->high, &qc);
	r->on_disk.high = 0;
	chain_prepare(r);
}

/*
 * Voters cannot keep the blocks of all failed views, and any of them may have a QC that turns up
 * late. So a QC counts without its branch only until a view fails. Liveness then does not depend
 * on the order of eviction. Take the latest view of any correct replica. If one has entered it by a
 * TC, it holds a branch that the TC allows, and others fetch that or retreat to it. Otherwise the
 * QC's correct voters have voted for nothing since, and the branch of the last vote is kept.
 */
bool
chain_admits(struct chain *r, const struct qc *qc, uint64_t view, struct outbox *out)
{
	const struct qc_head *high = &r->high.head;
	if (chain_lacks(r, qc->head.view > high->view ? &qc->head : high, view) == NULL)
		return true;
	const struct qc_head *missing = chain_lacks(r, &qc->head, view);
	if (missing != NULL) {
		sync_want(r, missing, out);
		r->status_gap = 1;
		return false;
	}
	if (view >= r->view)
		high_retreat(r, qc, view);
	return true;
}

void
chain_on_qc(struct chain *r, const struct qc *qc, struct outbox *out)
{
	const struct qc_head *head = &qc->head;
	bool higher = head->view > r->high.head.view;
	bool awaited = is_awaited(r);
	if (qc_is_genesis(head))
		return;
	if (higher) {
		spare_on_qc(r, qc);
		r->untold_spare = 0;
		/* Those whose votes it lacks may be kept in the dark. */
		if (__builtin_expect(r->laggards.mask != 0, 0)) {
			r->untold_spare = member_others(&r->me) & ~qc_signers(&r->me, qc);
			r->tell_spare_ns = r->me.now_ns;
		}
		qc_keep(&r->high, qc);
		/* Nothing more may follow that would tell it. */
		if (awaited && !is_awaited(r))
			r->untold = qc_equal(head, &r->made.head);
		replica_set kept = r->heartbeat.slow | r->laggards.mask |
				   (head->view <= r->resigned_view ? r->resigned : 0);
		r->suspects &= ~replica_bit(leader_of(r, head->view)) | kept;
	} else if (head->view == r->high.head.view && !qc_equal(head, &r->high.head) &&
		   r->me.signers >= r->me.quorum) {
		safety_fault(r, "SAFETY: two QCs of view %lu, height %lu, committed %lu",
		    head->view, head->height, out);
	}
	struct block *b = tree_find(&r->tree, head->digest32);
	if (b == NULL) {
		if (higher)
			sync_want(r, head, out);
	} else if (!b->certified) {
		certify(r, b, out);
		chain_advance(r, out);
	}
	if (higher) {
		pacemaker_enter(r, false, out);
		chain_prepare(r);
	}
}

bool
chain_names(const struct chain *r, const struct block *b)
{
	if (digest_equal(r->high.head.digest32, b->digest32) ||
	    digest_equal(r->decided.digest32, b->digest32))
		return true;
	/* What is not behind the highest QC has no children. */
	for (uint32_t i = 0; b->view < r->high.head.view && i < r->tree.places_count; i++) {
		const struct block *child = &r->tree.blocks[i];
		if (child->used && !child->unproven &&
		    digest_equal(child->justify.digest32, b->digest32))
			return true;
	}
	return false;
}

/*
 * A valid QC, or a block that one certifies, names it: so it is certified, and so
 * is its parent. QCs that were judged without it are judged again: it may be the
 * middle of their chain.
 */
void
chain_on_fetched(struct chain *r, struct block *b, struct outbox *out)
{
	b->certified = true;
	judge(r, b, out);
	struct block *justified = tree_justified(&r->tree, b);
	if (justified != NULL && !justified->certified)
		certify(r, justified, out);
	if (b->parent.height > r->committed && tree_parent(&r->tree, b) == NULL)
		sync_want(r, &b->parent, out);
	for (uint32_t i = 0; i < r->tree.places_count; i++) {
		const struct block *child = &r->tree.blocks[i];
		if (child->used && child->certified &&
		    digest_equal(child->justify.digest32, b->digest32))
			judge(r, child, out);
	}
	chain_remark(r);
	chain_advance(r, out);
	chain_prepare(r);
}

bool
chain_is_root(const struct chain *r, const struct qc_head *head)
{
	return head->height == r->committed &&
	       (r->root_known ? digest_equal(head->digest32, r->root32)
			      : qc_equal(head, &r->decided));
}

bool
chain_link_holds(struct chain *r, const struct block *b, struct outbox *out)
{
	const struct block *justified = tree_justified(&r->tree, b);
	if (justified == NULL && !chain_is_root(r, &b->justify)) {
		sync_want(r, &b->justify, out);
		return false;
	}
	if (justified != NULL && block_is_filler(justified))
		return qc_equal(&b->parent, &justified->parent);
	return !block_has_link(b);
}

bool
chain_is_whole(struct chain *r, const struct block *b, struct outbox *out)
{
	while (b->parent.height > r->committed) {
		struct block *parent = tree_parent(&r->tree, b);
		if (parent == NULL) {
			sync_want(r, &b->parent, out);
			return false;
		}
		/* Reached through a link. A vote promises it to others, also after a restart. */
		if (parent->unproven && block_has_link(b)) {
			certify(r, parent, out);
			chain_remember_block(r, parent, out);
			return false; /* one record per step: the next tick goes on */
		}
		parent->needed = r->view;
		b = parent;
	}
	return b->parent.height == r->committed &&
	       (!r->root_known || digest_equal(b->parent.digest32, r->root32));
}

/*
 * Of the tree's 4K places for batches, K are for what is committed and not yet stable. The rest
 * must hold four branches: those of the highest QC, the lock, the last vote and a fetched block.
 * The places for empty blocks must hold the same four.
 */
bool
chain_takes(const struct chain *r, const struct qc_head *parent, bool batch, uint64_t committed)
{
	uint64_t most = batch ? max_u64(3 * r->interval / 4, 1) : CHAIN_EMPTY_MAX;
	uint64_t alike = 0;
	if (parent->height < committed + most)
		return true;
	const struct block *b = tree_find(&r->tree, parent->digest32);
	for (; b != NULL && b->height > committed; b = tree_parent(&r->tree, b))
		alike += (b->batch_size > 0) == batch && !block_is_filler(b);
	return alike < most;
}

/* A QC of an abandoned block may have committed more here. Voters need not have fillers either. */
uint64_t
chain_committed_for_all(const struct chain *r)
{
	if (has_final_votes(r))
		return r->committed;
	uint64_t stable = stable_height(r);
	const struct block *b = tree_find(&r->tree, r->high.head.digest32);
	for (; b != NULL && b->height > stable; b = tree_parent(&r->tree, b)) {
		if (b->view != b->justify.view + 1)
			continue;
		const struct block *b1 =
		    r->rules->commit_chain == 2 ? b : tree_justified(&r->tree, b);
		if (b1 != NULL && !block_is_filler(b1) && b1->view == b1->justify.view + 1)
			return min_u64(max_u64(b1->parent.height, stable), r->committed);
	}
	return stable;
}

/* Blocks fetched before their QC was admitted may show commits, on which leaders count. */
static void
ancestors_certify(struct chain *r, struct block *b, struct outbox *out)
{
	bool named = false;
	for (; b != NULL && b->height > r->committed; b = tree_parent(&r->tree, b)) {
		if (!b->certified && (!b->unproven || named) && RULE(CHAIN_ANCESTORS_UNJUDGED))
			certify(r, b, out);
		/* Behind a link the proof needs a record, which chain_is_whole() writes. */
		named = b->certified && !block_has_link(b);
	}
}

void
chain_seek(struct chain *r, struct outbox *out)
{
	struct block *b = tree_find(&r->tree, r->high.head.digest32);
	ancestors_certify(r, b, out);
	chain_advance(r, out);
	if (b != NULL)
		chain_is_whole(r, b, out);
	else if (!qc_is_genesis(&r->high.head))
		sync_want(r, &r->high.head, out);
	/* The commit rule also reads the filler that a link passes over. */
	if (b != NULL && r->rules->commit_chain > 2 && b->justify.height > r->committed &&
	    tree_justified(&r->tree, b) == NULL)
		sync_want(r, &b->justify, out);
	/* Last, since a liar can choose what this wants. */
	finality_advance(r, out);
}

/* ---- our branch ----------------------------------------------------------------------------- */

void
chain_count_filled(struct chain *r)
{
	const struct block *b = tree_find(&r->tree, r->tip32);
	uint64_t lowest = b == NULL && r->tip_height > r->committed ? UINT64_MAX : 0;
	r->filled = 0;
	for (; b != NULL && b->height > r->committed; b = tree_parent(&r->tree, b)) {
		r->filled += b->pushed;
		lowest = b->parent.height + 1;
	}
	r->whole = lowest <= r->committed + 1;
}

static void
marks_clear(struct chain *r)
{
	if (has_lanes(r))
		lanes_requeue(&r->lanes);
	else
		requests_requeue(&r->requests);
}

static void
block_mark(struct chain *r, const struct block *b)
{
	if (has_lanes(r))
		lanes_mark(&r->lanes, cut_of(r, b));
	else
		requests_mark(&r->requests, tree_batch(&r->tree, b), b->batch_size);
}

void
chain_remark(struct chain *r)
{
	const struct block *b = tree_find(&r->tree, r->tip32);
	if (RULE(CHAIN_ABANDONED_LOST))
		marks_clear(r);
	for (; b != NULL && b->height > r->executed; b = tree_parent(&r->tree, b))
		block_mark(r, b);
	chain_count_filled(r);
}

/* Requests that no block of the new branch holds can be proposed again. */
static void
branch_change(struct chain *r, const struct block *b)
{
	const struct block *tip = tree_find(&r->tree, r->tip32);
	bool abandoned = tip != NULL && !tip->committed;
	if (RULE(CHAIN_ABANDONED_LOST))
		marks_clear(r);
	for (; b != NULL && b->height > r->executed; b = tree_parent(&r->tree, b)) {
		if (RULE(CHAIN_ABANDONED_TWICE))
			block_mark(r, b);
		abandoned &= b != tip;
	}
	r->figures.forks_abandoned += abandoned;
}

void
chain_follow(struct chain *r, const struct qc_head *end)
{
	const struct block *b = tree_find(&r->tree, end->digest32);
	if (digest_equal(r->tip32, end->digest32))
		return;
	if (b != NULL && digest_equal(b->justify.digest32, r->tip32))
		block_mark(r, b);
	else
		branch_change(r, b);
	memcpy(r->tip32, end->digest32, sizeof(r->tip32));
	r->tip_view = end->view;
	r->tip_height = end->height;
	chain_count_filled(r);
}

void
chain_prepare(struct chain *r)
{
	const struct qc_head *high = &r->high.head;
	if (!leads(r, r->view) || r->candidate == r->view || r->proposed == r->view)
		return;
	/* Up to what is committed no blocks are needed: they may be gone. */
	if (high->height <= r->committed || tree_find(&r->tree, high->digest32) != NULL)
		chain_follow(r, high);
}

/* Executed blocks stay until they are stable: the journal is restated from the tree. */
static struct tree_keep
keep_of(const struct chain *r, struct qc_head branches[BRANCHES_KEPT])
{
	branches[0] = r->high.head;
	branches[1] = r->locked;
	branches[2] = r->decided;
	branches[3] = r->deciding.head;
	memcpy(branches[4].digest32, r->tip32, sizeof(r->tip32));
	memcpy(branches[5].digest32, r->candidate32, sizeof(r->candidate32));
	memcpy(branches[6].digest32, r->voted32, sizeof(r->voted32));
	branches[7] = r->refused;
	uint64_t stable = RULE(ENGINE_EXECUTED_EVICTED) ? stable_height(r) : r->executed;
	/* The journal does not tell whether room_force() has evicted a stable block. */
	for (uint32_t i = 0; r->nonce == 0 && i < BRANCHES_KEPT; i++) {
		const struct block *b = tree_find(&r->tree, branches[i].digest32);
		if (b != NULL && b->justify.height < stable)
			branches[i] = (struct qc_head){0};
	}
	return (struct tree_keep){stable, branches, BRANCHES_KEPT, NULL};
}

/* Frees a place for a batch by moving an empty block. False: none can move. */
static bool
compact(struct chain *r, const struct tree_keep *keep)
{
	const struct block *moved = tree_compact(&r->tree, keep);
	if (moved != NULL && moved->committed)
		r->heights[moved->height % r->tree.places_count] =
		    (uint32_t)(moved - r->tree.blocks) + 1;
	return moved != NULL;
}

/*
 * No view may begin here until this block is fetched, and only a new view would release the tip,
 * the candidate or the deciding QC. So those yield: see chain_takes() for what then remains.
 */
static bool
room_force(struct chain *r, const uint8_t *fetched32, bool batch, uint64_t stable)
{
	struct qc_head branches[] = {r->high.head, r->locked, {0}, r->refused, r->decided};
	memcpy(branches[2].digest32, r->voted32, sizeof(r->voted32));
	const struct tree_keep keep = {
	    stable, branches, r->decided.height > stable ? 5 : 4, fetched32};
	chain_follow(r, &r->high.head);
	return tree_make_room(&r->tree, batch, &keep) || compact(r, &keep);
}

/* A fetched block's descendants go last, or those of a branch could evict each other for ever. */
static bool
room_make(struct chain *r, const struct message_header *h, bool batch, const struct tree_keep *keep)
{
	bool fetched = h->type == CHAIN_BLOCK && r->nonce != 0;
	struct tree_keep more = *keep;
	more.fetched32 = h->digest;
	if (fetched && (tree_make_room(&r->tree, batch, &more) || compact(r, &more)))
		return true;
	return tree_make_room(&r->tree, batch, keep) || compact(r, keep) ||
	       (fetched && room_force(r, h->digest, batch, keep->stable));
}

struct block *
chain_add(struct chain *r, const struct message *m, const struct proposal *p, struct outbox *out)
{
	struct qc_head branches[BRANCHES_KEPT];
	struct tree_keep keep = keep_of(r, branches);
	bool batch = p->batch_size > 0;
	/* Replay places blocks differently, so the place that was freed may not hold a batch. */
	if (r->nonce == 0 && batch && r->tree.full_free == 0 &&
	    tree_make_room(&r->tree, false, &keep) && r->tree.full_free == 0)
		compact(r, &keep);
	if (!room_make(r, m->header, batch, &keep)) {
		r->figures.blocks_lost++;
		return NULL;
	}
	struct block *b = tree_add(&r->tree, m, p);
	if (b != NULL)
		b->needed = r->view;
	if (b != NULL && batch)
		r->read_barrier = max_u64(r->read_barrier, b->height);
	chain_remember_displaced(r, out);
	return b;
}

/*
 * Leaders build on the highest QC of any correct replica. Its correct voters know no higher one, so
 * they keep its block and that block's ancestors.
 */
void
chain_sweep(struct chain *r)
{
	struct qc_head branches[BRANCHES_KEPT];
	uint64_t view = r->view > CHAIN_VIEWS_KEPT ? r->view - CHAIN_VIEWS_KEPT : 0;
	view = view < r->high.head.view ? view : r->high.head.view;
	if (r->swept > r->tc.head.view || r->swept == view || !r->whole ||
	    !RULE(ENGINE_EXECUTED_EVICTED) || !RULE(ENGINE_ABANDONED_KEPT))
		return;
	struct tree_keep keep = keep_of(r, branches);
	r->swept = view;
	tree_sweep(&r->tree, r->swept, &keep);
}

/*
 * Blocks between `height` and what was committed may be gone, when the state went
 * back: they are found again from what is decided.
 */
void
chain_restart(struct chain *r, uint64_t height, struct outbox *out)
{
	bool here = height <= r->committed;
	for (uint64_t h = height + 1; here && h <= r->committed; h++)
		here = chain_at(r, h) != NULL;
	if (!here) {
		const struct block *b = chain_at(r, height);
		r->committed = height;
		r->root_known = b != NULL || height == 0;
		memset(r->root32, 0, sizeof(r->root32));
		if (b != NULL)
			memcpy(r->root32, b->digest32, sizeof(r->root32));
	}
	chain_count_filled(r);
	chain_advance(r, out);
}
