/* SPDX-License-Identifier: Apache-2.0 */
/* What binds an Autobahn replica, and gauges of its state. See promise.h. One thread. */
#include <inttypes.h>

#include "novelty.h"
#include "obligation.h"
#include "promise.h"
#include "protocols/autobahn/replica.h"
#include "protocols/bft/lanes/inner.h"

static uint64_t *
view_of(struct oracle *o, uint32_t what, uint16_t node, uint64_t slot)
{
	return votes_word(&o->votes, about(0, what, node, slot));
}

/* A TIMEOUT reports the last VOTE and ACK, and no new one follows in its view. */
void
bound_autobahn(struct oracle *o, uint16_t node, const struct message *m)
{
	const struct message_header *h = m->header;
	const struct autobahn_report *report = (const void *)m->body;
	uint32_t what = h->type == AUTOBAHN_VOTE ? ABOUT_BEGUN : ABOUT_PREPARED;
	if (h->type == AUTOBAHN_TIMEOUT) {
		what = ABOUT_ENDING;
		if (report->voted < min_u64(h->view, *view_of(o, ABOUT_BEGUN, node, h->seq)) ||
		    report->prepared < min_u64(h->view, *view_of(o, ABOUT_PREPARED, node, h->seq)))
			sim_fail(o->sim, "view change: replica %u hides a vote in slot %" PRIu64,
			    node, h->seq);
	} else if (h->type != AUTOBAHN_VOTE && h->type != AUTOBAHN_ACK) {
		return;
	} else if (h->view > *view_of(o, what, node, h->seq) &&
		   h->view <= *view_of(o, ABOUT_ENDING, node, h->seq)) {
		sim_fail(o->sim,
		    "late vote: replica %u has given up view %" PRIu64 " of slot %" PRIu64, node,
		    h->view, h->seq);
	}
	uint64_t *view = view_of(o, what, node, h->seq);
	*view = max_u64(*view, h->view);
}

/* A leader's own vote is in no message. */
static uint32_t
voters_count(struct sim *sim, const struct autobahn *r, const struct value *v, uint8_t type)
{
	struct message_header vote = {.type = type, .view = v->view, .seq = v->slot};
	memcpy(vote.digest, v->digest32, DIGEST_SIZE);
	replica_set set = promise_voters(&sim->oracle, &vote) | replica_bit(leader_of(r, v->view));
	return set_count((set | sim->liars) & r->me.everybody);
}

/* The highest view from which on f + 1 TIMEOUTs report votes for this cut; 0: none. */
static uint64_t
support_view(const struct autobahn *r, const struct autobahn_timeout *tc, const uint8_t *digest32)
{
	uint64_t views[BFT_REPLICAS_MAX];
	for (uint32_t i = 0; i < r->me.quorum; i++)
		views[i] = digest_equal(tc[i].report.voted32, digest32) ? tc[i].report.voted : 0;
	return column_reached_by(COLUMN(views, r->me.quorum), r->me.config.faults + 1U);
}

/* Judged for every run that the NEW-VIEW leaves possible, as in bound_pbft_views.c. */
static void
mandate_judge(struct sim_node *node, const struct autobahn *r, const struct instance *in)
{
	const struct qc_head *qc = (const void *)in->new_view.bytes;
	const struct autobahn_timeout *tc = (const void *)(in->new_view.bytes + qc_size(qc));
	const uint8_t *possible32 = qc->view != 0 ? qc->digest32 : NULL;
	uint64_t view = qc->view;
	for (uint32_t i = 0; i < r->me.quorum; i++) {
		if (support_view(r, tc, tc[i].report.voted32) > view) {
			possible32 = tc[i].report.voted32;
			view = support_view(r, tc, possible32);
		}
	}
	/* Where q > 2f + 1, two cuts can tie. Correct replicas voted for both, so neither
	 * committed. */
	if (view > qc->view && support_view(r, tc, in->mandate.digest32) == view)
		possible32 = in->mandate.digest32;
	if (possible32 != NULL &&
	    !(in->mandate.bound && digest_equal(in->mandate.digest32, possible32)))
		sim_fail(node->sim,
		    "new view: replica %u drops a cut that may have committed in slot %" PRIu64,
		    node->index, in->slot);
}

static uint64_t
head_raise(struct sim *sim, uint16_t holder, uint32_t lane, uint64_t position)
{
	return promise_raise(&sim->oracle, about(0, ABOUT_MARK, holder, lane), position);
}

/* The head of a lane, and the number of the replica's life, when they were last judged. */
static uint64_t *
last_seen(const struct sim_node *node, uint32_t lane, bool life)
{
	return votes_word(
	    &node->sim->oracle.votes, with_seq(about(0, ABOUT_MARK, node->index, lane), 1U + life));
}

static bool
is_lost_in_restart(const struct sim_node *node, const struct lanes *l, const struct lanes_tip *tip)
{
	return l->begun && *last_seen(node, tip->lane, true) != node->former_lives &&
	       *last_seen(node, tip->lane, false) >= tip->position &&
	       l->of[tip->lane].head < tip->position;
}

/* A voter has had each tip, and its journal has restored it, or f + 1 replicas have had it. */
static void
tips_judge(struct sim_node *node, const struct lanes *l, const struct value *voted)
{
	struct sim *sim = node->sim;
	const struct tips tips = tips_of_cut(cut_in(voted));
	for (uint32_t k = 0; k < tips.count; k++) {
		const struct lanes_tip *tip = &tips.list[k];
		replica_set holders = sim->liars & set_below(sim->replicas_count);
		for (uint16_t i = 0; i < sim->replicas_count; i++)
			holders |=
			    head_raise(sim, i, tip->lane, 0) >= tip->position ? replica_bit(i) : 0;
		if (is_lost_in_restart(node, l, tip))
			holders &= ~replica_bit(node->index);
		bool resets = tip->position == era_after(tip->position - 1);
		if (!resets && !set_has(holders, node->index) &&
		    set_count(holders) <= sim->options.faults)
			sim_fail(sim,
			    "availability: replica %u votes for a tip of lane %u that only liars "
			    "may hold",
			    node->index, tip->lane);
	}
}

/* A vote for a lane's head stands for its ancestors, too. */
static void
lane_judge(struct sim_node *node, const struct lanes *l, const struct data_lane *lane)
{
	(void)head_raise(node->sim, node->index, lane->author, lane->head);
	if (lane->head > lane->cursor + 1 &&
	    !digest_equal(parent_of(place_at(l, lane, lane->head)->held),
		place_at(l, lane, lane->head - 1)->held->digest))
		sim_fail(node->sim,
		    "availability: replica %u holds a tip of lane %u without its parent",
		    node->index, lane->author);
}

/* A new cut names every uncommitted tip that was proven before this burst. */
static void
inclusion_judge(struct sim_node *node, const struct autobahn *r, bool opened)
{
	struct oracle *o = &node->sim->oracle;
	replica_set due = 0;
	for (uint16_t i = 0; i < r->lanes.n; i++) {
		const struct data_lane *lane = &r->lanes.of[i];
		uint64_t *before = view_of(o, ABOUT_OFFERED, node->index, i);
		if (!opened && *before > lane->committed && *before <= lane->proven)
			due |= replica_bit(i);
		*before = lane->proven;
	}
	for (const struct instance *in = r->instances; in < r->instances + AUTOBAHN_OPEN; in++) {
		if (in->slot == 0 || in->proposed == 0)
			continue;
		uint64_t *judged = view_of(o, ABOUT_INCLUDED, node->index, in->slot);
		bool is_new = *judged != in->proposed && in->proposed_ns == r->me.now_ns;
		*judged = in->proposed;
		if (!is_new || in->proposed != in->view || in->mandate.bound || due == 0)
			continue;
		const struct tips tips = tips_of_cut(cut_in(&in->draft));
		replica_set omitted = due;
		for (uint32_t k = 0; k < tips.count; k++)
			omitted &= ~replica_bit(tips.list[k].lane);
		if (omitted != 0)
			sim_fail(node->sim,
			    "inclusion: replica %u omits a proven tip of lane %u in slot %" PRIu64,
			    node->index, set_first(omitted), in->slot);
	}
}

/* A former life may have voted up to the floor, so no restart may open those slots again. */
static void
floor_judge(struct sim_node *node, const struct autobahn *r)
{
	uint64_t *floor = view_of(&node->sim->oracle, ABOUT_LIFE, node->index, UINT64_MAX);
	if (r->recovering)
		*floor = r->floor;
	else if (r->committed < *floor)
		sim_fail(node->sim, "recovery: replica %u may vote again in slot %" PRIu64,
		    node->index, *floor);
}

static void
lemmas_judge(struct sim_node *node, const struct autobahn *r)
{
	const struct value *v = decided_at(r, r->committed);
	if (v != NULL && voters_count(node->sim, r, v, AUTOBAHN_VOTE) < r->lanes.n &&
	    voters_count(node->sim, r, v, AUTOBAHN_ACK) < r->me.quorum)
		sim_fail(node->sim, "quorums: replica %u decides slot %" PRIu64 " too early",
		    node->index, v->slot);
	for (uint32_t i = 0; i < r->lanes.n; i++)
		lane_judge(node, &r->lanes, &r->lanes.of[i]);
	floor_judge(node, r);
	obligation_lane_judge(node, &r->lanes);
	uint64_t vouched = 0;
	for (const struct instance *in = r->instances; in < r->instances + AUTOBAHN_OPEN; in++) {
		if (in->slot == 0 || in->view == 0)
			continue;
		if (in->new_view.view == in->view && in->mandate.view == in->view)
			mandate_judge(node, r, in);
		if (in->voted.view == in->view && views_failed(r, in) == 0)
			tips_judge(node, &r->lanes, &in->voted);
		if (in->voted.view == autobahn_first_view(&r->me.config, in->slot))
			vouched = max_u64(vouched, in->slot);
	}
	if (node->disk != NULL)
		state_unsaved_votes(node, &r->checkpoints, vouched);
	for (uint32_t i = 0; i < r->lanes.n && r->lanes.begun; i++) {
		*last_seen(node, i, false) = r->lanes.of[i].head;
		*last_seen(node, i, true) = node->former_lives;
	}
}

/* Like broken_view_follow() in sim_service.c, but each slot has its own views. */
static void
broken_view_excuse(struct sim_node *node, const struct instance *in)
{
	struct sim *sim = node->sim;
	replica_set liars = sim->liars & set_below(sim->replicas_count);
	if (liars == 0 || in->slot == 0 || in->view == 0)
		return;
	uint64_t *left = votes_word(&sim->oracle.votes, about(0, ABOUT_ABANDONED, 0, in->slot));
	if (sim->now_ns <= sim->around.horizon_ns)
		*left = max_u64(*left, in->given_up);
	else if (in->view == *left && in->given_up < in->view && sim->nodes[set_first(liars)].up)
		sim->service.excused = min_u64(1U << BACKOFF_DOUBLINGS_MAX,
		    (sim->now_ns - sim->around.horizon_ns) / sim->options.view_timeout_ns);
}

/* Two cuts may deliver the same batches, so execution would not show every disagreement. */
void
state_autobahn(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct autobahn *r = node_machine(node, instance);
	const struct instance *next = &r->instances[(r->committed + 1) % AUTOBAHN_OPEN];
	const struct data_lane *lane = &r->lanes.of[random_mix(node->sim->now_ns) % r->lanes.n];
	state_checkpoints(node, &r->checkpoints, opened);
	if (node->sim->config->search && !opened)
		lemmas_judge(node, r);
	if (node->sim->config->search)
		inclusion_judge(node, r, opened);
	for (uint64_t i = 0; i < AUTOBAHN_OPEN; i++) {
		const struct value *v = decided_at(r, r->committed + AUTOBAHN_PARALLEL - i);
		if (node->sim->config->search)
			broken_view_excuse(node, &r->instances[i]);
		if (v != NULL &&
		    !votes_add(&node->sim->oracle.votes, about(0, ABOUT_CERTIFICATE, 0, v->slot),
			packet_hash(v->digest32, DIGEST_SIZE)))
			sim_fail(node->sim,
			    "agreement: replica %u decides another cut in slot %" PRIu64,
			    node->index, v->slot);
	}
	novelty_gauge("failed views of a slot", views_failed(r, next), 0);
	novelty_gauge("cuts that wait for batches", r->committed - r->lanes.end.height, 0);
	novelty_gauge("batches in a lane's window", lane->head - lane->cursor, r->lanes.window);
}
