/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Restarts. A replica promises to sign no second block for a round, and to keep the blocks that it
 * has voted on. See replica.h. One core.
 *
 * The journal has those BLOCKs, and STATUS records. A BLOCK is accepted and claimed, unless a VOTE
 * just before it says otherwise. An own block leaves when it is on disk, and with it all its
 * history. Replay decides the commits again. A TIMEOUT has the two rounds of `readiness`.
 */
#include "protocols/mysticeti/replica.h"

/* The body of STATUS in the journal. Its seq and digest are those of the stable checkpoint, and its
 * view is the floor of the last recovery. */
struct stand {
	uint64_t round; /* of the last own block that may have left */
	uint64_t recovering;
};

/* ---- Without memory ------------------------------------------------------------------------ */

void
mysticeti_on_floor(struct mysticeti *r, const struct message_header *h)
{
	struct peer *peer = &r->peers[h->sender];
	if (h->seq == r->restart.nonce && peer->floor == 0)
		peer->floor = h->view + 1;
}

/*
 * A former block of round x cited q authors of x - 1. A correct one of them is among any q others
 * that answer, so x is at most one above the highest answer. An answer counts only once the DAG
 * shows that its round is possible: a liar cannot silence this replica for ever.
 */
static uint64_t
floor_of(const struct mysticeti *r)
{
	uint64_t floor = 0;
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->dag.n; i++) {
		if (r->peers[i].floor == 0 || r->peers[i].floor > r->dag.top + 2)
			continue;
		floor = max_u64(floor, r->peers[i].floor);
		count++;
	}
	return count >= r->me.quorum ? floor : 0;
}

/* After a commit above the floor, nobody needs what the former life has signed or stored. */
void
mysticeti_recover(struct mysticeti *r, struct outbox *out)
{
	if (r->restart.floor == 0)
		r->restart.floor = floor_of(r);
	if (r->restart.floor == 0 || committed_round(r) <= r->restart.floor ||
	    r->checkpoints.moving || !checkpoints_recovered(&r->checkpoints, r->order.end))
		return;
	r->restart.recovering = false;
	r->restart.due = true;
	r->own.round = max_u64(r->own.round, r->restart.floor);
	r->own.outdated = true;
	outbox_recovered(out, r->me.config.instance,
	    "has recovered: proposes again beyond round %lu", r->own.round, 0, 0);
}

/* ---- With a journal ------------------------------------------------------------------------ */

/* A draft is lost in a crash, and a quorum may need a block in its round. So it does not count. */
static void
stand_keep(const struct mysticeti *r, bool awaited, struct outbox *out)
{
	const struct stand stand = {r->own.round - (r->own.draft_size != 0), r->restart.recovering};
	const struct word word = {
	    MYSTICETI_STATUS, r->restart.floor, r->checkpoints.stable, r->checkpoints.stable32};
	member_keep(
	    &r->me, &word, &(struct kept){(const uint8_t *)&stand, sizeof(stand), !awaited}, out);
}

void
mysticeti_keep(struct mysticeti *r, struct outbox *out)
{
	if (r->restart.due || r->restart.stable != r->checkpoints.stable)
		stand_keep(r, r->restart.due, out);
	r->restart.due = false;
	r->restart.stable = r->checkpoints.stable;
}

static void
vote_keep(const struct mysticeti *r, const struct dag_block *b, bool awaited, struct outbox *out)
{
	const struct mysticeti_vote vote = vote_on(b);
	member_keep(&r->me, &(struct word){MYSTICETI_VOTE, b->round, 0, NULL},
	    &(struct kept){(const uint8_t *)&vote, sizeof(vote), !awaited}, out);
}

static void
block_write(const struct mysticeti *r, const struct dag_block *b, bool awaited, struct outbox *out)
{
	if (b->claimant != r->me.config.self || b->batch_size > 0)
		vote_keep(r, b, false, out);
	if (awaited)
		outbox_keep(out, b->message, dag_body(b));
	else
		outbox_keep_lazily(out, b->message, dag_body(b));
}

void
mysticeti_block_keep(
    const struct mysticeti *r, struct dag_block *b, bool awaited, struct outbox *out)
{
	if (r->me.config.durable && b->journaled)
		vote_keep(r, b, awaited, out);
	else if (r->me.config.durable)
		block_write(r, b, awaited, out);
	b->journaled = true;
	b->promised = awaited;
}

bool
mysticeti_restate(const void *self, uint64_t part, struct outbox *out)
{
	const struct mysticeti *r = self;
	const struct dag *d = &r->dag;
	if (part == 0) {
		stand_keep(r, true, out);
		mysticeti_timeouts_keep(r, out);
		checkpoints_restate(&r->checkpoints, out);
		return true;
	}
	const struct dag_block *b = &d->blocks[part - 1];
	if (b->journaled && !dag_is_obsolete(d, dag_ref_of(b->message)))
		block_write(r, b, false, out);
	return part < d->blocks_count;
}

static void
vote_restore(struct mysticeti *r, struct dag_block *b, const struct mysticeti_vote *vote)
{
	if (b->level < vote->level) {
		dag_discharge(&r->dag, b);
		b->claimant = vote->claimant;
		b->slot = vote->slot;
	}
	dag_raise(&r->dag, b, vote->level);
	b->journaled = true;
	r->may_accept = true;
}

void
mysticeti_replay_vote(struct mysticeti *r, const struct message *m)
{
	struct mysticeti_vote vote;
	if (m->body_size != sizeof(vote))
		return;
	memcpy(&vote, m->body, sizeof(vote));
	if (vote.author >= r->dag.n || vote.level == MYSTICETI_UNVOTED ||
	    vote.level > MYSTICETI_ACCEPTED ||
	    (vote.claimant >= r->dag.n && vote.claimant != MYSTICETI_NOBODY))
		return;
	struct dag_block *b =
	    dag_find(&r->dag, (struct dag_ref){m->header->view, vote.author, vote.digest32});
	if (b != NULL)
		vote_restore(r, b, &vote);
	r->restart.vote = vote;
	r->restart.vote_round = m->header->view;
}

void
mysticeti_replay_block(struct mysticeti *r, const struct message *m)
{
	const struct mysticeti_vote claim = {
	    .claimant = r->me.config.self, .level = MYSTICETI_ACCEPTED};
	const struct mysticeti_vote *vote = &r->restart.vote;
	struct dag_ref ref = dag_ref_of(m->header);
	uint32_t at = mysticeti_batch_at(r->dag.n);
	if (r->restart.vote_round != ref.round || vote->author != ref.author ||
	    !digest_equal(vote->digest32, ref.digest32))
		vote = &claim;
	r->restart.vote_round = 0;
	if (ref.author == r->me.config.self)
		r->own.round = max_u64(r->own.round, ref.round);
	if (!dag_is_well_formed(&r->dag, m) || !intake_record_fits(&r->requests, m, at))
		return;
	(void)dag_add(&r->dag, m, true);
	struct dag_block *b = dag_find(&r->dag, ref);
	if (b != NULL)
		vote_restore(r, b, vote);
}

void
mysticeti_replay_status(struct mysticeti *r, const struct message *m, struct outbox *out)
{
	struct stand stand;
	r->restart.vote_round = 0;
	if (m->body_size != sizeof(stand))
		return;
	memcpy(&stand, m->body, sizeof(stand));
	r->own.round = max_u64(r->own.round, stand.round);
	r->restart.recovering = stand.recovering != 0;
	r->restart.floor = r->restart.recovering ? 0 : m->header->view;
	checkpoints_replay_stable(&r->checkpoints, m->header->seq, m->header->digest, out);
}
