/* SPDX-License-Identifier: Apache-2.0 */
/* Where NeoBFT's views begin, and what its logs can prove. See promise.h. One thread. */
#include <inttypes.h>

#include "novelty.h"
#include "obligation.h"
#include "promise.h"
#include "protocols/neobft/replica.h"

/*
 * A replica that has missed a view, or entered one that the others have bypassed, may reach the
 * next one's state by its old log, which differs in empty slots and duplicates. The equal digest
 * then spares it a transfer. After a restart it may retrace that log.
 */
void
follow_neobft(struct sim_node *node)
{
	const struct neobft *r = node_machine(node, 0);
	struct oracle *o = &node->sim->oracle;
	uint64_t *own = votes_word(&o->votes, about(0, ABOUT_BEGUN, node->index + 1u, 0));
	uint64_t before = *own;
	*own = r->start.rank;
	if (r->made_from != 0)
		*votes_word(&o->votes, about(0, ABOUT_ABANDONED, 0, r->made.rank)) = r->made_from;
	uint64_t from = *votes_word(&o->votes, about(0, ABOUT_ABANDONED, 0, r->start.rank));
	bool bypassed = from != 0 && from < before;
	/* The bypassed view may in turn have bypassed the one that the others continue. */
	uint64_t parent = *votes_word(&o->votes, about(0, ABOUT_ABANDONED, 0, before));
	uint64_t first = bypassed && parent != 0 && parent < from ? from : before + !bypassed;
	for (uint64_t rank = first; rank < r->start.rank; rank++) {
		uint64_t missed = *votes_word(&o->votes, about(0, ABOUT_BEGUN, 0, rank));
		if (missed == 0)
			continue;
		oracle_positions_void(o, node->identity, missed, r->start.seq);
		*votes_word(&o->votes, about(0, ABOUT_BEGUN, node->index + 1u, rank)) =
		    r->start.seq;
	}
	/* Retracing may end within this burst, or even before the first. */
	uint64_t *settled = votes_word(&o->votes, about(0, ABOUT_LIFE, node->index, 0));
	bool retraces = r->retrace != 0 || *settled != r->nonce;
	*settled = r->retrace != 0 ? 0 : r->nonce;
	for (uint64_t rank = 1; retraces && rank < r->start.rank; rank++) {
		uint64_t end =
		    *votes_word(&o->votes, about(0, ABOUT_BEGUN, node->index + 1u, rank));
		oracle_positions_void(
		    o, node->identity, *votes_word(&o->votes, about(0, ABOUT_BEGUN, 0, rank)), end);
	}
	if (r->start.rank > before)
		*votes_word(&o->votes, about(0, ABOUT_BEGUN, 0, r->start.rank)) = r->start.seq;
}

/* 1 + the least slot that a replica was bound to when it left for this view; 0: it has not. */
static uint64_t *
left_at(struct oracle *o, uint16_t node, uint64_t view)
{
	return votes_word(&o->votes, about(0, ABOUT_LOCK, node, view));
}

/* The correct replicas that have sent a SYNC for the slot. */
static uint64_t *
syncs_of(struct oracle *o, uint64_t seq)
{
	return votes_word(&o->votes, about(0, ABOUT_PROVEN, 2, seq));
}

/* The checkpoint behind each PROBE displaces a transfer's target. Some may have been under way. */
static void
probe_judge(struct sim_node *node, const struct message_header *h)
{
	enum { PROBES_MAX = 16 };
	const struct neobft *r = node_machine(node, 0);
	if (h->sender != node->index || h->seq != r->nonce || r->fetching.seq == 0)
		return;
	uint64_t key = with_seq(about(0, ABOUT_LACKING, node->index, r->nonce), r->executed);
	if (++*votes_word(&node->sim->oracle.votes, key) > PROBES_MAX)
		sim_fail(node->sim,
		    "catch-up: replica %u calls for checkpoints during its transfer", node->index);
}

/* A view begins where a quorum is bound no further, so it drops no answered request. */
void
bound_neobft(struct oracle *o, uint16_t node, const struct message *m)
{
	const struct message_header *h = m->header;
	struct sim *sim = o->sim;
	if (sim->config->search && h->type == NEOBFT_VIEW_CHANGE) {
		uint64_t *left = left_at(o, node, h->view);
		*left = min_u64(*left - 1, h->seq) + 1;
	}
	if (sim->config->search && h->type == NEOBFT_PROBE)
		probe_judge(&sim->nodes[node], h);
	if (sim->config->search && h->type == NEOBFT_SYNC)
		*syncs_of(o, h->seq) |= UINT64_C(1) << node;
	if (!sim->config->search || h->type != NEOBFT_VIEW_CONFIRM)
		return;
	uint32_t count = 0;
	/* A power cut may have kept the sender's own VIEW-CHANGE from leaving. */
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		count +=
		    i == node || !sim->nodes[i].correct || *left_at(o, i, h->view) - 1 <= h->seq;
	if (count < quorum_size(sim->replicas_count, sim->options.faults))
		sim_fail(sim,
		    "quorum: replica %u confirms view %" PRIu64 " at %" PRIu64
		    ", but later slots may be answered",
		    node, h->view, h->seq);
}

/* A final result stays so through rollbacks, or a liar that forces them could starve its client. */
void
sealed_neobft(struct sim_node *node, const struct send *send)
{
	const struct message_header *h = send->header;
	sealed_byzantine(node, send);
	if (node->client != NULL && h->type == MESSAGE_REQUEST)
		(void)promise_raise(
		    &node->sim->oracle, about(h->sender, ABOUT_DECIDED, 0, 0), h->seq);
	if (node->replica == NULL || send->to != 0 ||
	    (h->type != MESSAGE_REPLY && h->type != BFT_REPLY_DIGEST))
		return;
	/* Only the client's latest request matters. */
	if (promise_raise(&node->sim->oracle, about(h->instance, ABOUT_DECIDED, 0, 0), 0) != h->seq)
		return;
	const struct neobft *r = node_machine(node, 0);
	if (r->moving || r->stranded)
		return;
	uint64_t key = about(h->instance, ABOUT_DECIDED, node->index + 1U, r->nonce);
	uint64_t reply = 2 * h->seq + ((h->view & BFT_REPLY_TENTATIVE) == 0);
	uint64_t best =
	    promise_raise(&node->sim->oracle, with_seq(key, r->figures.transfers), reply);
	if (best != reply && best / 2 == h->seq)
		sim_fail(node->sim, "finality: replica %u calls a final result tentative again",
		    node->index);
}

/* Transferable authentication: all that are bound to a request hold the same MACs for it. */
static void
macs_judge(struct sim_node *node, const struct neobft *r)
{
	struct votes *votes = &node->sim->oracle.votes;
	uint16_t n = node->sim->replicas_count;
	uint64_t *checked = votes_word(votes, about(0, ABOUT_PREPARED_LAST, node->index, 0));
	uint64_t seq = max_u64(*checked, r->anchor) + 1;
	*checked = r->top;
	for (; seq <= r->top; seq++) {
		const struct message_header *h = neobft_log_read(r, seq);
		if (h == NULL || h->proof != PROOF_COVERED)
			continue;
		const uint8_t *macs = (const uint8_t *)h + h->size - proof_size(h->proof, n);
		if (!votes_add(votes, about(0, ABOUT_PROVEN, 0, packet_hash(h, sizeof(*h))),
			packet_hash(macs, n * MAC_SIZE)))
			sim_fail(node->sim,
			    "transferability: replica %u holds other MACs for slot %" PRIu64,
			    node->index, seq);
	}
}

/* A quorum is bound to the log up to a stable checkpoint. */
static void
stable_judge(struct sim_node *node, const struct neobft *r)
{
	struct sim *sim = node->sim;
	struct oracle *o = &sim->oracle;
	uint32_t count = 0;
	(void)promise_raise(o, about(0, ABOUT_CHECKPOINT, node->index, r->start.rank), r->voted);
	if (r->proven.seq <= r->start.seq || r->proven.rank != r->start.rank)
		return;
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		count += !sim->nodes[i].correct ||
			 promise_raise(o, about(0, ABOUT_CHECKPOINT, i, r->start.rank), 0) >=
			     r->proven.seq;
	if (count < r->me.quorum)
		sim_fail(sim, "checkpoints: replica %u has %" PRIu64 " stable with %u votes",
		    node->index, r->proven.seq, count);
}

/* A VIEW-CHANGE that has not seen the last checkpoint may be from before a loss of memory. */
static void
stands_judge(struct sim_node *node, const struct neobft *r)
{
	uint32_t count = 0;
	for (const struct peer *p = r->peers; p < r->peers + node->sim->replicas_count; p++)
		count += p->stand.view > r->me.view || p->stand.leaving.rank > r->start.rank ||
			 (p->stand.view == r->me.view && p->stand.leaving.seen >= r->voted);
	if (count < r->me.quorum)
		sim_fail(node->sim,
		    "quorum: replica %u begins view %" PRIu64
		    " on what may be a former life's word",
		    node->index, r->me.view);
}

/* Two replicas that are this far apart still have a vote in common. */
static void
spread_judge(struct sim_node *node, const struct neobft *r)
{
	uint64_t known = max_u64(r->anchor, r->proven.seq);
	uint32_t open = 0;
	for (uint32_t i = 0; i < NEOBFT_VOTES_KEPT; i++) {
		const struct vote *v = &r->peers[r->me.config.self].votes[i];
		open += v->rank == r->start.rank && v->seq > known && v->seq <= r->executed;
	}
	if (r->active && !r->moving && !r->stranded && 2 * open + 1 > NEOBFT_VOTES_KEPT)
		sim_fail(node->sim, "room: replica %u has %u open votes", node->index, open);
}

/* Nobody else need have what a replica has voted for or adopted. */
static void
debt_judge(struct sim_node *node, const struct neobft *r)
{
	const struct vote *wanted = &r->fetching;
	bool owed =
	    wanted->rank == r->start.rank && r->executed < wanted->seq && wanted->seq <= r->voted;
	novelty_gauge("votes undone", r->voted - min_u64(r->voted, r->executed), 0);
	if (node->replica->transfer.active && wanted->seq != 0 && !r->stranded &&
	    (owed || r->retrace != 0))
		sim_fail(node->sim, "unheld: replica %u gives up its own log to fetch %" PRIu64,
		    node->index, wanted->seq);
}

static bool
lacks_beginning(const struct neobft *r)
{
	return r->stranded ||
	       (r->fetching.seq == r->start.seq && r->fetching.rank == r->start.rank);
}

/* Some correct replica has this log's state, or may build it; and the log gets room for all. */
static void
supply_judge(struct sim_node *node, const struct neobft *r)
{
	struct sim *sim = node->sim;
	bool held = r->start.rank == 0;
	uint64_t end = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		const struct sim_node *peer = &sim->nodes[i];
		if (!peer->correct)
			continue;
		const struct neobft *p = peer->up ? node_machine(peer, 0) : NULL;
		if (p == NULL || p->silent || p->start.rank > r->start.rank) {
			held = true; /* not judged here */
		} else if (p->start.rank < r->start.rank) {
			held |= p->anchor <= r->start.seq && r->start.seq <= p->top + 1;
		} else {
			held |= !lacks_beginning(p) ||
				(!p->stranded && !peer->replica->transfer.active);
			end = set_has(sim->core, i) ? max_u64(end, p->bound) : end;
		}
	}
	if (!held)
		sim_fail(sim, "unheld: nobody has the beginning of replica %u", node->index);
	uint64_t last = max_u64(neobft_last(r), r->top);
	uint64_t lacking = r->active ? 0 : end - min_u64(end, last);
	novelty_gauge("slots without room", lacking, 0);
	novelty_gauge(
	    "confirmed ranks ahead", r->made.rank - min_u64(r->made.rank, r->start.rank), 0);
	novelty_gauge("unsaved beginning", r->arrived, 0);
	obligation_judge(node, &(struct obligation){.lapse = "has no room beyond slot",
				   .open = lacking != 0 && !r->moving,
				   .subject = last,
				   .most_ns = 16 * sim->options.view_timeout_ns});
}

/* A timeout that has grown for a laggard must not outlive the need, or outages add up. */
static void
patience_judge(struct sim_node *node, const struct neobft *r)
{
	bool works = neobft_is_current(r) && r->voted <= r->stable;
	works &= r->laggard_doublings > 0 && neobft_laggards(r) == 0;
	novelty_gauge("doublings for a laggard", r->laggard_doublings, 0);
	obligation_judge(node, &(struct obligation){.lapse = "still allows for a laggard in view",
				   .open = works && r->laggard_doublings > 0,
				   .subject = r->me.view,
				   .most_ns = 16 * node->sim->options.view_timeout_ns});
}

/*
 * A snapshot may be of a beginning that a later view bypasses. So it is not final, which backups
 * and audits rely on, and it stops counting as stable when such a view is adopted.
 */
static void
snapshot_judge(struct sim_node *node, const struct neobft *r, bool opened)
{
	struct sim *sim = node->sim;
	struct oracle *o = &sim->oracle;
	uint64_t proven = promise_raise(o, about(0, ABOUT_PROVEN, 1, 0), r->proven.seq);
	uint64_t *rank = votes_word(&o->votes, about(0, ABOUT_VIEW, node->index, UINT64_MAX));
	bool adopts = !opened && r->start.rank > *rank;
	*rank = r->start.rank;
	/* One burst may complete a proof, and adopt a view, which forgets it. */
	uint64_t final = replica_final(node->replica);
	if (adopts && set_count(*syncs_of(o, final) | sim->liars) >= r->me.quorum)
		proven = max_u64(final, promise_raise(o, about(0, ABOUT_PROVEN, 1, 0), final));
	if (final > proven)
		sim_fail(sim, "finality: replica %u takes %" PRIu64 " for final without a proof",
		    node->index, final);
	if (adopts && r->stable > max_u64(r->start.seq, r->proven.seq))
		sim_fail(sim,
		    "finality: replica %u still takes the bypassed %" PRIu64 " for stable",
		    node->index, r->stable);
	const struct snapshots *snapshots = node->replica->archive.snapshots;
	uint64_t saved = snapshots != NULL ? snapshots_whole(snapshots) : 0;
	novelty_gauge("unproven slots in a snapshot", saved - min_u64(saved, proven), 0);
}

/* Adopting a beginning discards the log, so whoever does it first must have the state. */
/* A leader that chooses the log for all cannot tell a withheld VIEW-CHANGE from a slow one. */
static void
choice_allow(struct sim_node *node, const struct neobft *r)
{
	if (r->active || r->offered.present || r->quorum_ns == 0 ||
	    neobft_leader(r) != node->index || !neobft_leader_chooses_rank(r))
		return;
	replica_set missing = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		if (r->peers[i].stand.view != r->me.view && node->sim->nodes[i].up)
			missing |= replica_bit(i);
	}
	state_awaited_for(node, missing & node->sim->liars, (1U << r->backoff.doublings) / 2);
}

void
state_neobft(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct neobft *r = node_machine(node, instance);
	if (node->sim->config->search && !opened && r->active &&
	    node->sim->report->faults[FAULT_CORRUPT] == 0)
		macs_judge(node, r);
	if (node->sim->config->search && !opened && node->sim->report->faults[FAULT_CORRUPT] == 0) {
		spread_judge(node, r);
		debt_judge(node, r);
		supply_judge(node, r);
		patience_judge(node, r);
	}
	if (node->sim->report->faults[FAULT_CORRUPT] == 0)
		snapshot_judge(node, r, opened);
	uint32_t unstable = 0;
	for (uint32_t i = 0; i < NEOBFT_UNSTABLE_MAX; i++)
		unstable += r->recent[i] > r->stable;
	novelty_gauge("unstable checkpoints", unstable, NEOBFT_UNSTABLE_MAX);
	if (node->sim->config->search)
		stable_judge(node, r);
	if (node->sim->config->search && !opened)
		choice_allow(node, r);
	if (node->sim->config->search && r->starting && r->offered.present &&
	    r->next.head.start.rank <= r->start.rank)
		stands_judge(node, r);
	uint64_t *highest =
	    votes_word(&node->sim->oracle.votes, about(instance, ABOUT_BEGUN, 0, 0));
	if (r->start.rank <= *highest)
		return;
	*highest = r->start.rank;
	bool unsaved = node->replica->archive.durable.held && r->installed.seq != 0;
	if (unsaved || (r->fetching.seq != 0 && r->fetching.rank == r->start.rank))
		sim_fail(node->sim,
		    "unheld: replica %u is the first to begin view %" PRIu64
		    ", and lacks its state",
		    node->index, r->start.rank - 1);
}
