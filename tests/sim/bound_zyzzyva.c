/* SPDX-License-Identifier: Apache-2.0 */
/* The checkpoints and histories on which Zyzzyva's replicas rely: as bound_pbft.c. One thread. */
#include <inttypes.h>
#include <string.h>

#include "engine/api/quorum.h"
#include "novelty.h"
#include "obligation.h"
#include "promise.h"
#include "protocols/zyzzyva/decide.h"
#include "protocols/zyzzyva/replica.h"

static void
stable_judge(struct oracle *o, uint16_t node, const struct stable_head *head, const uint8_t *at)
{
	struct stable_signature first, other;
	for (uint32_t i = 0; i < signers_count(head->signers); i++, at += sizeof(other)) {
		memcpy(&other, at, sizeof(other));
		first = i == 0 ? other : first;
		if (other.view != first.view)
			sim_fail(o->sim,
			    "checkpoints: replica %u has %" PRIu64 " stable by votes of views "
			    "%" PRIu64 " and %" PRIu64,
			    node, head->seq, first.view, other.view);
	}
}

void
bound_zyzzyva(struct oracle *o, uint16_t node, const struct message *m)
{
	struct stable_head stable;
	struct view_change_head head;
	if (m->header->type == ZYZZYVA_STABLE) {
		memcpy(&stable, m->body, sizeof(stable));
		stable_judge(o, node, &stable, m->body + sizeof(stable));
	} else if (m->header->type == ZYZZYVA_VIEW_CHANGE) {
		memcpy(&head, m->body, sizeof(head));
		stable_judge(o, node, &head.stable,
		    m->body + sizeof(head) + certificate_signatures_size(head.held.signers));
	}
}

/* Histories with the same digest have the same prefix. Only their ends are compared. */
static void
history_judge(struct sim_node *node, const struct zyzzyva *r)
{
	enum { DEPTH = 3 };
	for (uint64_t seq = r->top; seq > r->stable && seq + DEPTH > r->top; seq--) {
		uint64_t key =
		    about(0, ABOUT_PREDECESSOR, 0, packet_hash(history_at(r, seq), DIGEST_SIZE));
		uint64_t before = packet_hash(history_at(r, seq - 1), DIGEST_SIZE);
		if (!votes_add(&node->sim->oracle.votes, key, before))
			sim_fail(node->sim,
			    "histories: replica %u has a known digest at %" PRIu64
			    " after another prefix",
			    node->index, seq);
	}
}

/* Is a correct primary unaware of a life for which its NEW-VIEW is refused here (lives.h)? */
static bool
refusal_is_secret(const struct sim *sim, const struct zyzzyva *r)
{
	const struct change *offered = &r->changes.offered;
	if (offered->view == 0 || offered->view != r->me.view ||
	    !set_has(sim->core, offered->message->sender))
		return false;
	const struct zyzzyva *primary = node_machine(&sim->nodes[offered->message->sender], 0);
	for (replica_set left = r->changes.wanted; left != 0; left &= left - 1) {
		uint16_t i = set_first(left);
		const struct change *c = &primary->changes.now[i];
		if (c->view == offered->view &&
		    lives_is_former(&r->lives, i, max_u64(c->life, primary->lives.of[i].told)))
			return true;
	}
	return false;
}

/* Has a correct replica left this one's view, with f + 1 accusations to show for it? */
static bool
view_is_deserted(const struct sim *sim, const struct zyzzyva *r)
{
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		const struct zyzzyva *peer = node_machine(&sim->nodes[set_first(left)], 0);
		uint32_t accusers = 0;
		for (uint16_t i = 0; peer->me.view == r->me.view + 1 && i < sim->replicas_count;
		     i++)
			accusers += peer->peers[i].hated > r->me.view && i != r->me.config.self;
		if (accusers > sim->options.faults && !peer->silent)
			return true;
	}
	return false;
}

static void
obligations_judge(struct sim_node *node, const struct zyzzyva *r)
{
	const struct sim *sim = node->sim;
	uint64_t timeout_ns = sim->options.view_timeout_ns;
	bool votes = !r->silent && !r->moving && !r->stranded;
	const struct obligation list[] = {
	    {"tells nobody why it refuses view", 0, votes && refusal_is_secret(sim, r), r->me.view,
		timeout_ns},
	    {"does not follow a correct one out of view", 0, votes && view_is_deserted(sim, r),
		r->me.view, sim_service_timeouts(0) * timeout_ns},
	    /* Only a signature exposes a primary that has equivocated. */
	    {"accuses no primary, though nobody answers for its history above", 0,
		votes && r->active && !r->hating && r->top > r->covered, r->covered,
		2 * timeout_ns << BACKOFF_DOUBLINGS_MAX},
	};
	for (size_t i = 0; i < sizeof(list) / sizeof(list[0]); i++)
		obligation_judge(node, &list[i]);
}

void
state_zyzzyva(struct sim_node *node, uint16_t instance, bool opened)
{
	if (!node->sim->config->search)
		return;
	const struct zyzzyva *r = node_machine(node, instance);
	state_lives(node, &r->lives, &r->changes, !opened && !r->silent);
	if (!r->resumed)
		history_judge(node, r);
	if (node->sim->now_ns > node->sim->around.horizon_ns)
		obligations_judge(node, r);
	const struct slot *last = ledger_find(r, r->top);
	uint32_t bodies = 0;
	for (uint32_t i = 0; last != NULL && i < ZYZZYVA_BANKS; i++)
		bodies += last->banks[i].full;
	novelty_gauge("batches of a slot", bodies, ZYZZYVA_BANKS);
	/* Premise 1 of the proof in decide.h. */
	if (!r->resumed && r->active && r->held.head.view != r->me.view)
		sim_fail(node->sim, "certificates: replica %u holds none of its view %" PRIu64,
		    node->index, r->me.view);
}

/* All speculative replies, a quorum's LOCAL-COMMITs, or f + 1 final replies. */
void
sealed_zyzzyva(struct sim_node *node, const struct send *send)
{
	const struct message_header *h = send->header;
	uint32_t n = node->sim->replicas_count;
	if (h->type == ZYZZYVA_LOCAL_COMMIT)
		answer_support(node, send,
		    (struct support){h->type, quorum_size(n, node->sim->options.faults)});
	if (h->type == MESSAGE_REPLY || h->type == BFT_REPLY_DIGEST)
		answer_support(node, send, (struct support){BFT_REPLY_DIGEST, n});
	if ((h->view & BFT_REPLY_TENTATIVE) == 0)
		sealed_byzantine(node, send);
}
