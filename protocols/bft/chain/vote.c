/* SPDX-License-Identifier: Apache-2.0 */
/* From proposals to votes, and from votes to QCs. See replica.h. One core. */
#include "protocols/bft/chain/replica.h"

/* ---- others' votes -------------------------------------------------------------- */

/* The own vote for this is under way: it comes back signed, with a later burst. */
static bool
own_comes(const struct chain *r, const struct message_header *h)
{
	return r->voted == h->view && digest_equal(r->voted32, h->digest) &&
	       r->me.now_ns - r->voted_ns < r->tick_ns;
}

/*
 * Are there enough votes for the same without this one, with the own one and those of
 * the burst that are being proven just now? Then its signature is not worth the time,
 * unless one of those turns out to be false.
 */
static bool
is_surplus(const struct chain *r, const struct message *m, const struct claims *claims)
{
	replica_set own = own_comes(r, m->header) ? own_bit(r) : 0;
	return quorum_count(tally_expected(&r->me, r->votes, m->header, claims) | own) >=
	       r->me.signers;
}

static replica_set
collectors(const struct chain *r, uint64_t view)
{
	return votes_go_to_all(r, view) ? r->me.everybody : replica_bit(leader_of(r, view + 1));
}

static bool
collects(const struct chain *r, uint64_t view)
{
	return (collectors(r, view) & own_bit(r)) != 0;
}

enum verdict
vote_screen(const struct chain *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (h->proof != PROOF_SIGNATURE || h->sender >= r->me.config.replicas_count ||
	    m->body_size != 0 || h->seq == 0)
		return VERDICT_DROP;
	/* There is a QC of this view already, or a later one. */
	if (h->view <= r->high.head.view)
		return VERDICT_DROP;
	if (!m->own && !collects(r, h->view))
		return VERDICT_DROP;
	if (tally_knows(r->votes, h) && RULE(CHAIN_VOTES_TWICE))
		return VERDICT_DROP;
	/* A surplus vote may be sent on to this replica, which must not send a forgery of its own.
	 */
	if (!m->own && (h->sender == r->me.config.self || !is_surplus(r, m, claims)))
		claims_add_message(claims, m, h->sender, r->me.config.self);
	return VERDICT_STEP;
}

/* False: the tally has too few votes for this. */
static bool
qc_try(struct chain *r, const struct qc_head *head, struct outbox *out)
{
	if (!qc_assemble(&r->me, r->votes, head, &r->made))
		return false;
	r->figures.qcs++;
	struct qc qc = qc_of_kept(&r->made);
	if (chain_admits(r, &qc, 0, out))
		chain_on_qc(r, &qc, out);
	return true;
}

void
vote_on_message(struct chain *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	const struct message_header *h = m->header;
	const struct signed_vote vote = vote_of(h, m->proof);
	if (m->own || event->claims_count != 0) {
		vote_record(r, &vote, out);
		return;
	}
	/* It was surplus, so it is unverified. It comes again only while it may be needed. */
	if (h->view <= r->high.head.view)
		r->figures.votes_late++;
	else if (!qc_try(r, &vote.head, out))
		outbox_relay(out, outbox_send(out, own_bit(r)), h);
}

/* A vote may come before the proposal, so nothing is asked of the block. */
void
vote_record(struct chain *r, const struct signed_vote *vote, struct outbox *out)
{
	if (vote->head.view <= r->high.head.view) {
		r->figures.votes_late++;
		return;
	}
	enum tally_result result = tally_add(r->votes, vote);
	r->figures.conflicts += result == TALLY_CONFLICT;
	if (result != TALLY_NEW && (result != TALLY_REPEATED || RULE(CHAIN_VOTES_TWICE)))
		return;
	qc_try(r, &vote->head, out);
}

/* Only the very same signature needs no proof, or the QC could not be passed on. */
void
vote_claim_qc(const struct chain *r, const struct qc *qc, struct claims *claims)
{
	replica_set proven = qc_holds(&r->me, qc, &r->votes[r->me.config.self]) ? own_bit(r) : 0;
	for (uint32_t i = 0; all_count_votes(r) && i < r->me.config.replicas_count; i++)
		proven |= qc_holds(&r->me, qc, &r->votes[i]) ? replica_bit(i) : 0;
	qc_claim_signatures(&r->me, CHAIN_VOTE, qc, proven, claims);
}

/* ---- the own vote ----------------------------------------------------------------- */

void
vote_send(const struct chain *r, uint8_t type, const struct qc_head *head, replica_set to,
    struct outbox *out)
{
	struct draft draft = {
	    .type = type,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .view = head->view,
	    .seq = head->height,
	    .digest32 = head->digest32,
	    /* With a journal it counts when it is on disk, as others' do. */
	    .flags = r->me.config.durable && to == own_bit(r) ? SEND_SYNCED : 0,
	};
	member_send(&r->me, to, &draft, out);
	/* The chain waits for it, and what it commits can be executed meanwhile. */
	out->urgent = true;
}

static void
block_vote_send(const struct chain *r, const struct block *b, replica_set to, struct outbox *out)
{
	const struct qc_head head = block_name(b);
	vote_send(r, CHAIN_VOTE, &head, to, out);
}

bool
vote_is_first(const struct chain *r, const struct block *b)
{
	if (b->view > r->voted)
		return true;
	return !RULE(CHAIN_VOTE_AGAIN) && b->view == r->voted && r->given_up < b->view &&
	       !digest_equal(r->voted32, b->digest32);
}

/* This replica may have retreated from the candidate's QC, and fetched the branch since. */
static void
candidate_readmit(struct chain *r, struct outbox *out)
{
	const struct block *b = tree_find(&r->tree, r->candidate32);
	if (b == NULL || b->unproven || b->justify.view < r->high.head.view ||
	    qc_equal(&b->justify, &r->high.head))
		return;
	const struct qc qc = tree_justify(&r->tree, b);
	/* A rival of the same view replaces a QC that has no branch here. */
	if (chain_admits(r, &qc, qc.head.view == r->high.head.view ? r->view : 0, out))
		chain_on_qc(r, &qc, out);
}

void
vote_try(struct chain *r, struct outbox *out)
{
	if (r->candidate == r->view && (!entered_by_qc(r) || r->stuck_ticks > 0))
		candidate_readmit(r, out);
	if (recover_is_done(r, out) && !r->broken)
		r->rules->vote(r, out);
}

const struct block *
vote_candidate(const struct chain *r)
{
	const struct block *b =
	    r->candidate == r->view ? tree_find(&r->tree, r->candidate32) : NULL;
	return b != NULL && !b->unproven && b->vouched ? b : NULL;
}

bool
vote_for_block(struct chain *r, const struct block *b, struct outbox *out)
{
	/* All ancestors are here, so whoever makes a QC has somewhere to fetch them from. */
	if (!chain_link_holds(r, b, out) || !chain_is_whole(r, b, out))
		return false;
	if ((!block_is_filler(b) && !chain_takes(r, &b->parent, b->batch_size > 0, r->committed)) ||
	    pacemaker_tenure_is_over(r))
		return false;
	/* A power cut would restore the vote, but not a block that is far above the old state. */
	if (r->checkpoints.skipped != 0 && !outbox_state_is_saved(out))
		return false;
	if (has_lanes(r) && !lanes_vouch(&r->lanes, b->view, cut_of(r, b)))
		return false;
	r->voted = b->view;
	memcpy(r->voted32, b->digest32, sizeof(r->voted32));
	r->voted_ns = r->me.now_ns;
	/* The own copy comes back with the signature, which TIMEOUTs and QCs want. */
	block_vote_send(r, b, collectors(r, b->view) | own_bit(r), out);
	return true;
}

void
vote_for_high(struct chain *r, struct outbox *out)
{
	/* Replies rest on the voters' disks, and so do offline backups. */
	if (r->me.config.durable) {
		const struct block *b = tree_find(&r->tree, r->high.head.digest32);
		if (b == NULL || !(b->committed || chain_is_whole(r, b, out)))
			return;
		memcpy(r->voted32, b->digest32, sizeof(r->voted32));
	}
	r->voted = r->high.head.view;
	vote_send(r, CHAIN_VOTE, &r->high.head, r->me.everybody, out);
}

/* The block last voted for, while its view has no QC and was not given up; else NULL. */
static const struct block *
vote_open(const struct chain *r)
{
	const struct block *b = tree_find(&r->tree, r->voted32);
	if (b == NULL || b->view != r->voted || b->view <= r->high.head.view ||
	    r->given_up >= b->view)
		return NULL;
	return b;
}

void
vote_resume(struct chain *r, struct outbox *out)
{
	const struct block *b = vote_open(r);
	if (b == NULL)
		return;
	r->voted_ns = r->me.now_ns;
	block_vote_send(r, b, collectors(r, b->view) | own_bit(r), out);
}

void
vote_again(struct chain *r, struct outbox *out)
{
	const struct block *b = vote_open(r);
	if (b == NULL)
		return;
	bool collects_alone = leads(r, b->view + 1) && !all_count_votes(r);
	replica_set to = collects_alone ? 0 : collectors(r, b->view) & ~own_bit(r);
	/* The own copy is dropped like any message when the shard has no room. */
	if (r->votes[r->me.config.self].head.view < b->view)
		to |= own_bit(r);
	if (to == 0)
		return;
	block_vote_send(r, b, to, out);
	r->figures.resent++;
}
