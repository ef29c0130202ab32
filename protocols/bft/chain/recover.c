/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A replica that ran before and lost its memory. It asks, with a nonce of this
 * life, and says nothing else until it knows as much as any former life did.
 *
 * Its former life may have voted. For a vote in view v it had a certificate that
 * leads to v, of v' < v: a QC or a TC, to which q replicas contributed. Each
 * correct one of those was in view v' when it did, by proof that it keeps, for
 * votes and TIMEOUTs are given in the own view alone. q of them and the q others
 * that answer share f + 1 replicas, so a correct one: the answers prove that v' is
 * reached. The former life was in the view after v' at most, and so nothing that
 * it said lies above the view after what the answers prove: `floor`.
 *
 * That is not enough to speak again. The former life may have been the only one to see
 * the QC for which it voted last, and others may still add their votes to that one: a
 * liar kept it, and shows it late. Then a block is decided whose QC this replica does not
 * know, nor do those who answered. (With three phases that takes one more replica that
 * starts anew, with two phases it does not.) And what it keeps would not prove to the next
 * one who recovers how far it had been: when all restart in turn, that is all there is.
 *
 * So it goes on being silent, one of the f faulty, until there is a QC of `floor` or of a
 * later view: then its view is above any that a former life spoke in, and it locks itself
 * on a QC as high as any that one had. It does nothing from then on that it could not do
 * with its memory. To be locked higher than need be is safe, and costs nothing: its own
 * TIMEOUTs show that QC to the next leader. The others can make that QC without it, and
 * where they have nothing else to do, they make it for its sake (recover_help).
 *
 * What it executed is lost, too: so it waits until all ancestors of that QC's block are
 * here, down to its own state, which blocks or a state transfer bring. An operator may
 * restart the next one then. See replica.h. One core.
 */
#include "protocols/bft/chain/replica.h"

void
recover_on_answer(struct chain *r, uint16_t peer, struct outbox *out)
{
	if (!r->silent || r->floor != 0)
		return;
	r->recovered_by |= replica_bit(peer);
	/* The answers must share f + 1 replicas with any certificate, also with a small one. */
	uint32_t needed = r->me.config.replicas_count + r->me.config.faults + 1u - r->me.signers;
	if (quorum_count(r->recovered_by) < max_u32(needed, r->me.quorum))
		return;
	r->floor = chain_view_after(&r->me.config, r->view);
	r->voted = r->floor;
	recover_help(r, r->floor);
	recover_is_done(r, out);
}

/* Is the highest QC's block here, and what it stands on? Others may need even a filler from here.
 */
static bool
has_state(struct chain *r, struct outbox *out)
{
	const struct qc_head *high = &r->high.head;
	if (r->checkpoints.moving)
		return false;
	if (high->height < r->committed || chain_is_root(r, high))
		return true;
	const struct block *b = tree_find(&r->tree, high->digest32);
	return b != NULL && (b->height == r->committed || chain_is_whole(r, b, out));
}

/*
 * The former life may have been the only correct holder of batches in cuts up to `floor`. One of
 * those can still win against a certified rival, so only a commit ends that duty.
 */
static bool
has_batches(struct chain *r)
{
	if (r->floor_height == 0 && r->decided.view >= r->floor)
		r->floor_height = r->decided.height;
	return r->floor_height != 0 && r->floor_height <= r->delivered;
}

bool
recover_is_done(struct chain *r, struct outbox *out)
{
	if (!r->silent)
		return true;
	if (r->floor == 0)
		return false;
	if (RULE(CHAIN_FORMER_VOTES) && (is_awaited(r) || !has_state(r, out)))
		return false;
	if (has_lanes(r) && !has_batches(r))
		return false;
	/* With siblings, the last empty blocks may stay unexecuted. */
	uint64_t decided = has_lanes(r) ? r->lanes.end.seq : r->decided.height;
	uint64_t slack = has_siblings(r) ? min_u64(decided, apply_slack(r)) : 0;
	if (!checkpoints_recovered(&r->checkpoints, decided - slack))
		return false;
	/* The former life may have known more commits. Waiting for those could last while idle. */
	uint64_t last = has_lanes(r) ? 0 : r->high.head.height / r->interval * r->interval;
	r->checkpoints.votable = max_u64(r->checkpoints.votable, last);
	r->silent = false;
	if (r->high.head.view > r->locked.view)
		r->locked = r->high.head;
	r->recovered = r->high;
	chain_remember_recovered(r, out);
	outbox_recovered(out, r->me.config.instance,
	    "has recovered: votes again beyond view %lu, locked on view %lu", r->floor,
	    r->locked.view, 0);
	return true;
}

/* No further than one view from here: what others claim may be a lie. */
void
recover_help(struct chain *r, uint64_t view)
{
	uint64_t next = chain_view_after(&r->me.config, r->view);
	view = view < next ? view : next;
	/* A stable leader could keep a small call open, to hide one for the next tenure. */
	bool raises = r->me.config.stable_leader && view > r->push_to;
	if ((is_awaited(r) && !raises) || view <= r->high.head.view)
		return;
	r->push_to = view;
	r->push_ns = r->me.now_ns;
}
