/* SPDX-License-Identifier: Apache-2.0 */
/* The checkpoints and histories on which Zyzzyva's replicas rely: as bound_pbft.c. One thread. */
#include <inttypes.h>
#include <string.h>

#include "engine/api/quorum.h"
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

void
state_zyzzyva(struct sim_node *node, uint16_t instance, bool opened)
{
	if (!node->sim->config->search)
		return;
	const struct zyzzyva *r = node_machine(node, instance);
	state_lives(node, &r->lives, &r->changes, !opened && !r->silent);
	if (!r->resumed)
		history_judge(node, r);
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
