/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Commits by final votes. A quorum of them is a finalization, which commits a block and its
 * ancestors. Later views run meanwhile, so several have a tally. Final votes are never sent again:
 * a later block commits this one, too, and a peer that has the finalization shows it in answer to a
 * STATUS. See replica.h. One core.
 */
#include "protocols/bft/chain/replica.h"

enum { LINGER_PART = 8 }; /* of a write */

static uint32_t
threshold(const struct chain *r)
{
	const struct protocol_config *config = &r->me.config;
	return quorum_of_kind(r->rules->final_quorum, config->replicas_count, config->faults) -
	       (RULE(CHAIN_FINAL_SHORT) ? 0 : 1);
}

static struct signed_vote *
tally_of(const struct chain *r, uint64_t view)
{
	return &r->finality.tallies[view % CHAIN_FINAL_VIEWS * r->me.config.replicas_count];
}

/* Nothing above the highest QC is committed, or a leader would build beside it. */
static bool
is_pending(const struct chain *r)
{
	const struct qc_head *head = &r->finality.pending.head;
	return head->height > r->decided.height && head->view <= r->high.head.view;
}

void
finality_advance(struct chain *r, struct outbox *out)
{
	struct qc_kept *pending = &r->finality.pending;
	if (!is_pending(r))
		return;
	const struct block *b = tree_find(&r->tree, pending->head.digest32);
	if (b == NULL) {
		sync_want(r, &pending->head, out);
		return;
	}
	chain_decide(r, block_is_filler(b) ? &b->parent : &pending->head, pending, out);
	pending->head = (struct qc_head){0};
	chain_advance(r, out);
	r->finality.advanced = true;
}

/* ---- Votes --------------------------------------------------------------------------------- */

static bool
is_long_past(const struct chain *r, uint64_t view)
{
	return r->view > CHAIN_FINAL_VIEWS / 2 && view < r->view - CHAIN_FINAL_VIEWS / 2;
}

/* Could a live peer's votes still be far behind, on a slow link or waiting for its disk? */
static bool
some_voter_lags(const struct chain *r)
{
	const struct heartbeat *h = &r->heartbeat;
	for (replica_set left = (h->alive | h->late) & ~own_bit(r); left != 0; left &= left - 1) {
		uint32_t i = set_first(left);
		if (r->peers[i].status_view < r->view ||
		    h->disk_ns[i] > r->me.config.view_timeout_ns / 4)
			return true;
	}
	return false;
}

/*
 * Views can advance without a replica that finality needs. If they outran it by more than the
 * tallies hold, nothing would ever be final. So they take half their time while it lags.
 * That grows view by view, or one late vote after an outage would cost half the longest timeout.
 */
uint64_t
finality_hold_deadline(const struct chain *r)
{
	if (r->view >= r->finality.slow_until || !is_long_past(r, r->finality.view) ||
	    !entered_by_qc(r) || !RULE(CHAIN_FINAL_OUTRUN))
		return 0;
	uint64_t doublings = min_u64(r->backoff.doublings, r->view - r->finality.slow_from);
	if (doublings > HEARTBEAT_BACKOFF_FREE && !some_voter_lags(r))
		doublings = HEARTBEAT_BACKOFF_FREE;
	return r->timer_ns + (r->me.config.view_timeout_ns << doublings) / 2;
}

uint64_t
finality_vote_deadline(const struct chain *r)
{
	if (!r->me.config.durable)
		return 0;
	return r->timer_ns + min_u64(heartbeat_disk_ns(&r->heartbeat) / LINGER_PART, r->tick_ns);
}

bool
finality_screen_vote(const struct chain *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (h->proof != PROOF_SIGNATURE || h->sender >= r->me.config.replicas_count || h->seq == 0)
		return false;
	/* The same votes may have to form the QC. */
	const struct signed_vote *tally = tally_of(r, h->view);
	if (h->view <= min_u64(r->finality.view, r->high.head.view) || tally_knows(tally, h))
		return false;
	if (m->own)
		return true;
	/* A surplus vote may be looped back, so a forgery in the own name must not be one. */
	if (h->sender == r->me.config.self ||
	    quorum_count(tally_expected(&r->me, tally, h, claims)) < threshold(r))
		claims_add_message(claims, m, h->sender, r->me.config.self);
	return true;
}

bool
finality_on_vote(struct chain *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	struct finality *f = &r->finality;
	if (!m->own && event->claims_count == 0) {
		if (m->header->view > f->view)
			outbox_relay(out, outbox_send(out, own_bit(r)), m->header);
		return false;
	}
	const struct signed_vote vote = vote_of(m->header, m->proof);
	struct signed_vote *tally = tally_of(r, vote.head.view);
	r->figures.conflicts += tally_add(tally, &vote) == TALLY_CONFLICT;
	if (vote.head.view > f->view && is_long_past(r, vote.head.view)) {
		f->slow_from = r->view < f->slow_until ? f->slow_from : r->view;
		f->slow_until = r->view + CHAIN_FINAL_VIEWS;
	}
	if (vote.head.view > f->view &&
	    tally_certify(&r->me, tally, &vote.head, threshold(r), &f->pending)) {
		f->view = vote.head.view;
		finality_advance(r, out);
	}
	return true;
}

/* ---- Finalizations ------------------------------------------------------------------------- */

static bool
finalization_read(const struct chain *r, const struct message *m, struct qc *qc)
{
	if (m->body_size < sizeof(qc->head))
		return false;
	memcpy(&qc->head, m->body, sizeof(qc->head));
	qc->signatures = m->body + sizeof(qc->head);
	return qc_signers_fit(&r->me, qc->head.signers, threshold(r)) &&
	       m->body_size == qc_size(&qc->head);
}

/* One that is older than the pending one is of use, too: that may be of a filler that is gone. */
bool
finality_screen(const struct chain *r, const struct message *m, struct claims *claims)
{
	struct qc qc;
	if (!finalization_read(r, m, &qc) || qc.head.height <= r->decided.height ||
	    qc_equal(&qc.head, &r->finality.pending.head))
		return false;
	qc_claim_signatures(&r->me, r->rules->final_type, &qc, 0, claims);
	return true;
}

void
finality_on_message(struct chain *r, const struct message *m, struct outbox *out)
{
	struct qc qc;
	if (!finalization_read(r, m, &qc) || qc.head.height <= r->decided.height)
		return;
	qc_keep(&r->finality.pending, &qc);
	r->finality.view = max_u64(r->finality.view, qc.head.view);
	finality_advance(r, out);
	if (is_pending(r))
		sync_want_of(r, m->header->sender, &qc.head, out);
}

/* The safety record that follows has the decision. */
void
finality_replay(struct chain *r, const struct message *m)
{
	struct qc qc;
	if (finalization_read(r, m, &qc) && qc.head.height >= r->deciding.head.height)
		qc_keep(&r->deciding, &qc);
}

static bool
block_has_come(const struct chain *r)
{
	return is_pending(r) && tree_find(&r->tree, r->finality.pending.head.digest32) != NULL;
}

bool
finality_is_due(const struct chain *r)
{
	return r->finality.advanced || r->finality.owed != 0 || block_has_come(r);
}

void
finality_on_timer(struct chain *r, struct outbox *out)
{
	struct finality *f = &r->finality;
	if (block_has_come(r)) {
		finality_advance(r, out);
	} else if (f->advanced) {
		f->advanced = false;
		vote_try(r, out); /* the branch may have had no room */
		/* The chain stops here, unless the next leader hears of the waiting requests. */
		if (r->filled == 0 && r->requests.pool.unordered > 0)
			propose_relay(r, out);
	} else {
		const struct draft draft = {
		    .type = CHAIN_FINALIZATION,
		    .body_size = qc_size(&r->deciding.head),
		    .view = r->deciding.head.view,
		    .seq = r->deciding.head.height,
		    .body = &r->deciding,
		};
		member_send(&r->me, f->owed, &draft, out);
		f->owed = 0;
	}
}
