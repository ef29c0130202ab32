/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica with a journal (engine/disk/durable.h) writes there, and how it goes on from that
 * after a crash. Each record is a message:
 *
 *     PROPOSAL     a block: its certificates are proven, its requests authentic here
 *     BLOCK        the same, but it was fetched, or some of its requests are not authentic here;
 *                  without a body, the last committed block of a restatement
 *     FETCH        a block that a spare replica has not proven; without a body, one that has
 *                  lost its place in the tree
 *     CERTIFICATE  the highest QC, with each TC, or if no block on disk has it; with seq
 *                  QC_RECOVERED, the one that recovery has locked on
 *     TIMEOUT      the highest TC, likewise
 *     FINALIZATION the one that has decided a block, so that others can still get it
 *     STATUS       struct stand: what this replica has said, its lock, what is decided
 *     CHECKPOINT   its vote for a checkpoint
 *
 * Blocks bind nobody, so nothing waits for them. A vote does: it leaves when its STATUS is on disk,
 * and so all that was written before, its block and that one's ancestors, too. So a QC stands on
 * the disks of q replicas, and an operation waits for one write a view, which all replicas do at
 * the same time. Replicas come back with their votes and locks, as if messages had been lost.
 *
 * A leader's PROPOSAL waits for no write of its own. But it never leaves before its sender's
 * disk tells of the view before, mostly by a vote that has to be there anyway. So who comes back
 * may have proposed in the view after the last one that it finds, and in no later one. In that
 * view it proposes nothing new, and gives it up at once. See replica.h. One core.
 */
#include "protocols/bft/chain/replica.h"

enum { QC_HIGHEST, QC_RECOVERED };

/* Body of STATUS in the journal. */
struct stand {
	uint64_t silent; /* it lost its memory, and has not recovered */
	uint64_t floor;
	uint64_t voted;
	uint64_t given_up;
	uint64_t proposed;
	uint64_t stable;
	uint8_t voted32[32];
	uint8_t stable32[32];
	struct qc_head locked;
	struct qc_head decided;
};
static_assert(sizeof(struct stand) == 224, "no padding");

/* ---- writing -------------------------------------------------------------------- */

static void
block_keep(const struct chain *r, const struct block *b, struct outbox *out)
{
	struct word word = {
	    .type = b->vouched ? CHAIN_PROPOSAL : CHAIN_BLOCK,
	    .view = b->view,
	    .seq = b->height,
	    .digest32 = b->digest32,
	};
	struct kept kept = {.body = tree_body(&r->tree, b), .size = b->body_size, .lazily = true};
	if (b->unproven)
		word.type = CHAIN_FETCH;
	member_keep(&r->me, &word, &kept, out);
}

void
chain_remember_block(struct chain *r, const struct block *b, struct outbox *out)
{
	if (__builtin_expect(!r->me.config.durable, 1))
		return;
	block_keep(r, b, out);
	if (!b->unproven && b->justify.view > r->on_disk.high &&
	    !qc_needs_branch(r, &b->justify, 0))
		r->on_disk.high = b->justify.view;
}

static void
certificate_keep(const struct chain *r, uint64_t which, struct outbox *out)
{
	const struct qc_kept *qc = which == QC_RECOVERED ? &r->recovered : &r->high;
	struct word word = {.type = CHAIN_CERTIFICATE, .view = qc->head.view, .seq = which};
	uint32_t signatures = signers_size(qc->head.signers, SIGNATURE_SIZE);
	struct kept kept = {
	    .body = (const uint8_t *)qc,
	    .size = (uint32_t)sizeof(qc->head) + signatures,
	    .lazily = true,
	};
	if (qc->head.view != 0)
		member_keep(&r->me, &word, &kept, out);
}

/*
 * A block is written only once, so replay must evict none that the tree has kept. It could not
 * tell which those are: it knows neither of sweeps nor when a restated block was last needed.
 * Blocks below the stable one go first in any case. That one may have rivals, and laggards need it.
 */
void
chain_remember_displaced(struct chain *r, struct outbox *out)
{
	struct displaced *gone = &r->tree.displaced;
	struct word word = {.type = CHAIN_FETCH, .digest32 = gone->digest32};
	if (r->me.config.durable && gone->present && gone->parent_height + 1 >= stable_height(r)) {
		/* It may be of the branch of the journal's highest QC. */
		if (r->high.head.view > r->on_disk.high) {
			certificate_keep(r, QC_HIGHEST, out);
			r->on_disk.high = r->high.head.view;
		}
		member_keep(&r->me, &word, &(struct kept){.lazily = true}, out);
	}
	gone->present = false;
}

void
chain_remember_recovered(const struct chain *r, struct outbox *out)
{
	if (r->me.config.durable)
		certificate_keep(r, QC_RECOVERED, out);
}

static void
tc_keep_highest(const struct chain *r, struct outbox *out)
{
	struct word word = {.type = CHAIN_TIMEOUT, .view = r->tc.head.view};
	struct kept kept = {
	    .body = (const uint8_t *)&r->tc, .size = tc_kept_size(&r->tc), .lazily = true};
	static_assert(offsetof(struct tc_kept, entries) == sizeof(struct tc_head), "one piece");
	if (r->tc.head.view != 0)
		member_keep(&r->me, &word, &kept, out);
}

static void
finalization_keep(const struct chain *r, struct outbox *out)
{
	const struct word word = {.type = CHAIN_FINALIZATION, .view = r->deciding.head.view};
	const struct kept kept = {(const uint8_t *)&r->deciding, qc_size(&r->deciding.head), true};
	if (has_final_votes(r) && word.view != 0)
		member_keep(&r->me, &word, &kept, out);
}

static void
stand_keep(const struct chain *r, bool awaited, struct outbox *out)
{
	struct stand stand = {
	    .silent = r->silent,
	    .floor = r->floor,
	    .voted = r->voted,
	    .given_up = r->given_up,
	    .proposed = r->proposed,
	    .stable = r->checkpoints.stable,
	    .locked = r->locked,
	    .decided = r->decided,
	};
	struct word word = {.type = CHAIN_STATUS, .view = r->view};
	struct kept kept = {
	    .body = (const uint8_t *)&stand, .size = sizeof(stand), .lazily = !awaited};
	memcpy(stand.voted32, r->voted32, sizeof(stand.voted32));
	memcpy(stand.stable32, r->checkpoints.stable32, sizeof(stand.stable32));
	member_keep(&r->me, &word, &kept, out);
}

/* The highest view in which this replica has said anything that binds it. */
static uint64_t
view_spoken(const struct chain *r)
{
	return max_u64(r->proposed, max_u64(r->voted, r->given_up));
}

/*
 * A proposal needs a record of its own only where there is none of the view before: as the very
 * first does, for an empty journal would not tell that there was a life.
 */
static bool
has_spoken(const struct chain *r)
{
	const struct on_disk *d = &r->on_disk;
	return d->due || r->voted != d->voted || r->given_up != d->given_up ||
	       r->silent != d->silent || r->proposed > d->spoken + (d->spoken > 0);
}

/*
 * What is decided others can tell again. Answers may rest on it, though (apply.c), and on whatever
 * lets it be committed later, such as a fetched block.
 */
void
chain_remember_step(struct chain *r, struct outbox *out)
{
	struct on_disk *d = &r->on_disk;
	bool decided = r->decided.height > d->decided;
	bool awaited = has_spoken(r) ||
		       (replies_wait_for_disk(r) && (decided || r->committed != d->committed));
	if (!awaited && !decided && r->checkpoints.stable == d->stable)
		return;
	/* They prove the view that it speaks in: to those who recover, too (recover.c). */
	if (r->high.head.view > d->high || r->tc.head.view > d->tc)
		certificate_keep(r, QC_HIGHEST, out);
	if (r->tc.head.view > d->tc)
		tc_keep_highest(r, out);
	if (decided)
		finalization_keep(r, out);
	stand_keep(r, awaited, out);
	*d = (struct on_disk){
	    .high = max_u64(d->high, r->high.head.view),
	    .tc = r->tc.head.view,
	    .spoken = awaited ? view_spoken(r) : d->spoken,
	    .voted = r->voted,
	    .given_up = r->given_up,
	    .decided = r->decided.height,
	    .committed = r->committed,
	    .stable = r->checkpoints.stable,
	    .silent = r->silent,
	};
}

/* While a block is missing below the decided one, that one does not show what is committed. */
static void
committed_keep(const struct chain *r, struct outbox *out)
{
	struct word word = {.type = CHAIN_BLOCK, .seq = r->committed, .digest32 = r->root32};
	if (r->root_known && r->committed < r->decided.height)
		member_keep(&r->me, &word, &(struct kept){.lazily = true}, out);
}

bool
chain_remember_restate(const void *self, uint64_t part, struct outbox *out)
{
	const struct chain *r = self;
	if (part == 0) {
		if (r->recovered.head.view >= r->locked.view)
			certificate_keep(r, QC_RECOVERED, out);
		certificate_keep(r, QC_HIGHEST, out);
		tc_keep_highest(r, out);
		finalization_keep(r, out);
		stand_keep(r, true, out);
		return true;
	}
	if (part > r->tree.places_count)
		return lanes_restate(&r->lanes, part - r->tree.places_count - 1, out);
	if (part == 1)
		checkpoints_restate(&r->checkpoints, out);
	const struct block *b = &r->tree.blocks[part - 1];
	if (b->used && b->height >= stable_height(r))
		block_keep(r, b, out);
	if (part == r->tree.places_count)
		committed_keep(r, out);
	return part < r->tree.places_count || has_lanes(r);
}

/* ---- reading -------------------------------------------------------------------- */

static void
displaced_remove(struct chain *r, const uint8_t *digest32)
{
	struct block *b = tree_find(&r->tree, digest32);
	if (b != NULL && !b->committed)
		tree_remove(&r->tree, b);
}

static void
committed_take(struct chain *r, const uint8_t *digest32, struct outbox *out)
{
	const struct block *b = tree_find(&r->tree, digest32);
	struct qc_head decided = r->decided;
	if (b == NULL || b->height > decided.height)
		return;
	r->decided = (struct qc_head){.view = b->view, .height = b->height};
	memcpy(r->decided.digest32, digest32, sizeof(r->decided.digest32));
	chain_advance(r, out);
	r->decided = decided;
}

/* As it came, but for the own vote. It may be there twice, or unproven before. */
void
chain_remember_on_block(struct chain *r, const struct message *m, struct outbox *out)
{
	struct proposal p;
	bool proven = m->header->type != CHAIN_FETCH;
	if (m->header->type == CHAIN_FETCH && m->body_size == 0)
		displaced_remove(r, m->header->digest);
	if (m->header->type == CHAIN_BLOCK && m->body_size == 0)
		committed_take(r, m->header->digest, out);
	if (!block_read_accepted(&r->me, m, &p) ||
	    (has_lanes(r) && !propose_payload_fits(r, &p, NULL)))
		return;
	if (proven && p.head.has_tc)
		pacemaker_on_tc(r, &p.tc, out);
	if (proven)
		chain_on_qc(r, &p.justify, out);
	struct block *b = tree_find(&r->tree, m->header->digest);
	if (b != NULL && (!b->unproven || !proven))
		return;
	/* What is stable may be told a little later here than it was then. */
	if (b == NULL && p.head.height >= r->committed &&
	    p.head.height <= height_max(r) + r->interval)
		b = chain_add(r, m, &p, out);
	if (b == NULL)
		return;
	b->vouched = m->header->type == CHAIN_PROPOSAL;
	b->unproven = !proven && !chain_names(r, b);
	if (!b->unproven)
		propose_accepted(r, b, out);
	/* Restated blocks come in any order, and the last one may be named by a link alone. */
	chain_advance(r, out);
}

void
chain_remember_on_qc(struct chain *r, const struct message *m, struct outbox *out)
{
	struct reader reader = {m->body, m->body_size};
	struct qc qc;
	if (!reader_take(&reader, &qc.head, sizeof(qc.head)) || !qc_read(&r->me, &reader, &qc))
		return;
	qc_keep(&r->replayed, &qc);
	if (m->header->seq == QC_RECOVERED)
		r->recovered = r->replayed;
	chain_on_qc(r, &qc, out);
}

void
chain_remember_on_tc(struct chain *r, const struct message *m, struct outbox *out)
{
	struct reader reader = {m->body, m->body_size};
	struct tc tc;
	if (tc_read(&r->me, &reader, &tc))
		pacemaker_on_tc(r, &tc, out);
}

/* A replica that had not recovered yet begins anew with that. */
static void
spoken_take(struct chain *r, const struct stand *stand)
{
	r->silent = stand->silent != 0;
	if (r->silent)
		return;
	r->floor = stand->floor;
	r->voted = RULE(CHAIN_VOTE_FORGOTTEN) ? stand->voted : 0;
	r->given_up = stand->given_up;
	r->proposed = stand->proposed;
	memcpy(r->voted32, stand->voted32, sizeof(r->voted32));
}

/*
 * As chain_is_whole() did before the crash. Replay has to choose what to evict where the journal
 * of an earlier release does not say, or where less is stable than was then.
 */
static void
branch_need(struct chain *r, const uint8_t *end32)
{
	const struct block *end = tree_find(&r->tree, end32);
	for (struct block *b = end != NULL ? tree_parent(&r->tree, end) : NULL;
	     b != NULL && b->height > r->committed; b = tree_parent(&r->tree, b))
		b->needed = r->view;
}

void
chain_remember_on_stand(struct chain *r, const struct message *m, struct outbox *out)
{
	struct stand stand;
	struct checkpoint stable;
	if (m->body_size != sizeof(stand))
		return;
	memcpy(&stand, m->body, sizeof(stand));
	if (!digest_equal(stand.voted32, r->voted32))
		branch_need(r, stand.voted32);
	branch_need(r, r->high.head.digest32);
	spoken_take(r, &stand);
	if (stand.locked.view > r->locked.view)
		r->locked = stand.locked;
	if (stand.decided.height > r->decided.height)
		r->decided = stand.decided;
	chain_advance(r, out);
	stable.seq = stand.stable;
	memcpy(stable.digest32, stand.stable32, sizeof(stable.digest32));
	checkpoints_replay_stable(&r->checkpoints, stable.seq, stable.digest32, out);
}

/*
 * With --stable-leader its last TC led to the next tenure. Without, that view is out of reach, and
 * a vote in any view before it would be unsafe.
 */
static void
tenure_check(const struct chain *r, struct outbox *out)
{
	uint64_t spoken = view_spoken(r);
	if (!r->me.config.stable_leader && spoken > r->view && spoken % CHAIN_TENURE == 0)
		outbox_note(out,
		    "stopped in a leader change, cannot vote before view %lu: "
		    "serve a request with --stable-leader first",
		    spoken, 0, 0);
}

/*
 * Earlier records may have brought back a QC that was given up. Others refuse whatever shows it,
 * also a TC that they need to get to this view. The QC that came with that TC is in the last
 * CERTIFICATE record, or in the view's proposal, or is the genesis QC.
 */
static void
retreat_repeat(struct chain *r, struct outbox *out)
{
	struct qc shown[3] = {
	    {.head = r->replayed.head, .signatures = r->replayed.signatures64[0]}};
	const struct block *candidate = tree_find(&r->tree, r->candidate32);
	shown[2].signatures = shown[0].signatures;
	shown[1] = candidate != NULL && !candidate->unproven ? tree_justify(&r->tree, candidate)
							     : shown[2];
	for (uint32_t i = 0; i < 3; i++)
		chain_admits(r, &shown[i], view_after_tc(r), out);
}

/* The first event of the new life. The own vote is said again, also to be signed for TIMEOUTs. */
void
chain_remember_resume(struct chain *r, struct outbox *out)
{
	if (!RULE(CHAIN_LOCK_FORGOTTEN))
		r->locked = (struct qc_head){0};
	if (RULE(CHAIN_PROPOSES_AGAIN))
		r->led = view_spoken(r) + 1;
	r->resumed_view = view_spoken(r) + 1;
	tenure_check(r, out);
	retreat_repeat(r, out);
	chain_seek(r, out);
	/* Their leader sends them again to those who lack them. */
	for (uint32_t i = 0; i < r->tree.places_count; i++) {
		struct block *b = &r->tree.blocks[i];
		if (b->used && b->unproven)
			tree_remove(&r->tree, b);
	}
	r->requests.head_ns = r->me.now_ns;
	r->working = false;
	chain_remark(r);
	chain_prepare(r);
	if (!r->silent)
		vote_resume(r, out);
}

/* Of the last committed block. That one has no mark if the state is a snapshot's. */
static bool
is_rival(const struct chain *r, const struct block *b)
{
	const struct qc_head name = block_name(b);
	bool known = r->root_known || r->decided.height == r->committed;
	return !b->committed && known && !chain_is_root(r, &name);
}

/* Above the commits it is on the branch of the last vote, if that extends them. NULL: none. */
static const struct block *
accepted_block(const struct chain *r, uint64_t height)
{
	const struct block *found = chain_at(r, height);
	if (height <= r->committed)
		return found;
	const struct block *b = tree_find(&r->tree, r->voted32);
	uint64_t lowest = 0;
	for (; b != NULL && b->height > r->committed; b = tree_parent(&r->tree, b)) {
		found = b->height == height ? b : found;
		lowest = b->height;
	}
	return lowest != r->committed + 1 || (b != NULL && is_rival(r, b)) ? NULL : found;
}

static bool
accepted_cut(const void *self, uint64_t height, struct lanes_cut *cut)
{
	const struct block *b = accepted_block(self, height);
	if (b != NULL)
		*cut = cut_of(self, b);
	return b != NULL;
}

bool
chain_remember_accepted(const void *self, struct delivery *d)
{
	const struct chain *r = self;
	if (has_lanes(r))
		return lanes_accepted(&r->lanes, r, accepted_cut, d);
	const struct block *found = accepted_block(r, d->seq);
	if (found == NULL)
		return false;
	d->batch = found->batch_size > 0 ? tree_batch(&r->tree, found) : NULL;
	d->batch_size = found->batch_size;
	return true;
}

/* A replica may be in a later view than the voters of the last block, and lack that block. */
uint64_t
chain_remember_log_view(const void *self)
{
	const struct chain *r = self;
	const struct block *last = chain_at(r, r->committed);
	if (accepted_block(r, r->committed + 1) != NULL)
		last = tree_find(&r->tree, r->voted32);
	if (last != NULL)
		return last->view;
	return r->decided.height == r->committed ? r->decided.view : 0;
}
