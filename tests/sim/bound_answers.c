/* SPDX-License-Identifier: Apache-2.0 */
/* The replies on which a client may accept an answer. See promise.h. One thread. */
#include "promise.h"
#include "protocols/common/wire.h"

enum { FIRST_TIMESTAMP, SUPPORTED };

/* Of the client's present operation. */
static uint64_t *
fact(struct oracle *o, uint32_t slot, uint64_t what)
{
	return votes_word(
	    &o->votes, with_seq(about(0, ABOUT_ANSWER, slot, o->slots[slot].count), what));
}

void
answer_request(struct oracle *o, const struct message_header *request)
{
	uint64_t *first = fact(o, request->sender, FIRST_TIMESTAMP);
	*first = *first != 0 ? *first : request->seq;
}

/* Liars may claim anything. */
void
answer_support(struct sim_node *node, const struct send *reply, struct support support)
{
	struct sim *sim = node->sim;
	struct oracle *o = &sim->oracle;
	if (reply->header->seq < *fact(o, reply->client, FIRST_TIMESTAMP))
		return;
	uint64_t *set = fact(o, reply->client, random_mix(~support.claim));
	*set |= UINT64_C(1) << node->index;
	if (set_count((*set | sim->liars) & set_below(sim->replicas_count)) >= support.needed)
		*fact(o, reply->client, SUPPORTED) = true;
}

void
answer_judge(struct oracle *o, uint32_t slot)
{
	const struct sim_config *config = o->sim->config;
	if (config->search && config->protocol.hooks->sealed != NULL && !o->slots[slot].faulty &&
	    *fact(o, slot, SUPPORTED) == 0)
		sim_fail(o->sim, "quorums: client %u accepts an answer that too few support", slot);
}

void
sealed_byzantine(struct sim_node *node, const struct send *send)
{
	const struct message_header *h = send->header;
	uint32_t faults = node->sim->options.faults;
	if (send->to != 0 || (h->type != MESSAGE_REPLY && h->type != BFT_REPLY_DIGEST))
		return;
	answer_support(
	    node, send, (struct support){false, quorum_size(node->sim->replicas_count, faults)});
	if ((h->view & (BFT_REPLY_TENTATIVE | BFT_REPLY_READ)) == 0)
		answer_support(node, send, (struct support){true, quorum_weak(faults)});
}

static uint64_t *
sent_ns(struct oracle *o, uint16_t replica)
{
	return votes_word(&o->votes, about(1, ABOUT_ANSWER, replica, 0));
}

/* Otherwise the others may have moved on without the replica that answers. */
void
sealed_majority(struct sim_node *node, const struct send *send)
{
	struct sim *sim = node->sim;
	struct oracle *o = &sim->oracle;
	uint32_t count = 0;
	*sent_ns(o, node->index) = sim->now_ns;
	if (send->to != 0 || o->slots[send->client].count == 0)
		return;
	const struct oracle_slot *slot = &o->slots[send->client];
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		count += *sent_ns(o, i) >= slot->list[slot->count - 1].kv.op.invoke_ns;
	if (2 * count > sim->replicas_count)
		answer_support(node, send, (struct support){.needed = 1});
}
