/* SPDX-License-Identifier: Apache-2.0 */
/* What a VR primary may call committed, and which lives may vote. See promise.h. One thread. */
#include <inttypes.h>
#include <string.h>

#include "promise.h"
#include "protocols/cft/viewstamped/replica.h"

/* 1 + the lowest view in which a backup has acknowledged the slot; 0: none has. */
static uint64_t *
acknowledged(struct oracle *o, uint16_t instance, uint64_t seq)
{
	return votes_word(&o->votes, with_seq(about(instance, ABOUT_PREPARED, 0, 0), seq));
}

/* A PREPARE-OK covers all earlier slots. */
static void
acknowledgement_note(struct oracle *o, const struct message_header *h)
{
	for (uint64_t seq = h->seq; seq > 0; seq--) {
		uint64_t *view = acknowledged(o, h->instance, seq);
		if (*view != 0 && *view <= h->view + 1)
			return;
		*view = h->view + 1;
	}
}

static void
commit_judge(struct oracle *o, const struct message_header *h, uint64_t committed)
{
	uint64_t view = *acknowledged(o, h->instance, committed);
	if (committed != 0 && view > h->view + 1)
		sim_fail(o->sim,
		    "deposed: replica %u leads view %" PRIu64 " of instance %u with slot %" PRIu64
		    ", which was first acknowledged in view %" PRIu64,
		    h->sender, h->view, h->instance, committed, view - 1);
}

/* A primary sends before it writes, so after a restart it could give a slot a second batch. */
static void
tenure_judge(struct sim_node *node, const struct message_header *h)
{
	const struct vr *r = node_machine(node, h->instance);
	if (r->me.quorum > 1 && !votes_add(&node->sim->oracle.votes,
				    about(h->instance, ABOUT_VIEW, 0, h->view), r->me.config.nonce))
		sim_fail(node->sim, "restart: replica %u leads view %" PRIu64 " again", node->index,
		    h->view);
}

void
bound_vr(struct oracle *o, uint16_t node, const struct message *m)
{
	const struct message_header *h = m->header;
	struct prepare_head head;
	if (!preset_is_swarm(o->sim->config->preset))
		return;
	bound_fetch(o, node, h);
	bool leads = node == bft_primary(&o->sim->plan.protocol, h->instance, h->view);
	if (h->type == VR_PREPARE_OK && !leads) {
		acknowledgement_note(o, h);
	} else if (h->type == VR_COMMIT && leads) {
		commit_judge(o, h, h->seq);
	} else if (h->type == VR_PREPARE && leads) {
		memcpy(&head, m->body, sizeof(head));
		commit_judge(o, h, head.committed);
		if (o->sim->config->search && h->seq > head.committed)
			tenure_judge(&o->sim->nodes[node], h);
	}
}

static struct ranked_log
log_rank(const void *machine)
{
	const struct vr *r = machine;
	return (struct ranked_log){&r->log, vr_log_view(r), !r->lost, &r->reads};
}

/* The highest life of `subject` that `witness` has ever known. */
static uint64_t *
life_known(struct sim *sim, uint16_t instance, uint16_t witness, uint16_t subject)
{
	return votes_word(&sim->oracle.votes, about(instance, ABOUT_PROVEN, witness, subject));
}

/* A life votes only once a majority knows it. One that is recovering is no witness of its own. */
static void
life_judge(struct sim_node *node, const struct vr *r, bool opened)
{
	struct sim *sim = node->sim;
	uint16_t instance = r->me.config.instance;
	uint64_t life = r->lives[node->index];
	uint64_t *voting =
	    votes_word(&sim->oracle.votes, about(instance, ABOUT_BEGUN, node->index, 0));
	uint64_t before = *voting;
	*voting = r->lost ? 0 : life;
	if (opened || r->lost || life == before)
		return;
	uint32_t count = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		count += i == node->index ? before != 0
					  : *life_known(sim, instance, i, node->index) >= life;
	if (count < r->me.quorum)
		sim_fail(sim, "recovery: replica %u votes in a life that no majority knows",
		    node->index);
}

/* No quorum includes a replica that is known to have forgotten what it said. */
static void
peers_judge(struct sim_node *node, const struct vr *r)
{
	struct sim *sim = node->sim;
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		if (r->lives[i] == 0 || i == node->index)
			continue;
		uint64_t *known = life_known(sim, r->me.config.instance, node->index, i);
		*known = max_u64(*known, r->lives[i]);
		const struct vr *peer = node_machine(&sim->nodes[i], r->me.config.instance);
		bool counted = r->active ? r->progress.match[i] > r->log.committed
					 : r->peers[i].change.view == r->me.view;
		if (counted && vr_leads(r) && !r->lost && peer->lost &&
		    peer->lives[i] == r->lives[i] && !sim->nodes[i].damaged_ever)
			sim_fail(sim, "quorum: replica %u counts a former life of replica %u",
			    node->index, i);
	}
}

void
state_passing_over(struct sim_node *node, uint16_t instance)
{
	const struct vr *r = node_machine(node, instance);
	if (!node->sim->config->search || r->active || r->take.active ||
	    r->passed_ns <= r->change_ns)
		return;
	for (replica_set left = member_others(&r->me) & ~r->suspects; left != 0; left &= left - 1) {
		const struct vitals_peer *peer = &r->vitals.peers[set_first(left)];
		if (peer->disk_ns > r->me.config.view_timeout_ns && !peer->abstains)
			state_awaited_writers(node, left & -left);
	}
}

void
state_vr(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct vr *r = node_machine(node, instance);
	if (!node->sim->config->search || node->sim->replicas_count == 1)
		return;
	life_judge(node, r, opened);
	if (opened)
		return;
	peers_judge(node, r);
	state_passing_over(node, instance);
	state_logs(node, instance, log_rank);
}
