/* SPDX-License-Identifier: Apache-2.0 */
/* See invariants.h. One thread. */
#include "invariants.h"

#include <inttypes.h>

#include "promise.h"
#include "protocols/common/wire.h"

static bool
is_judged(const struct sim_node *node)
{
	return preset_is_swarm(node->sim->config->preset) && node->correct && node->replica != NULL;
}

static void
machines_judge(struct sim_node *node, bool opened)
{
	const struct sim_hooks *hooks = node->sim->config->protocol.hooks;
	if (hooks->state == NULL || !is_judged(node))
		return;
	for (uint32_t i = 0; i < node->sim->options.instances; i++)
		hooks->state(node, (uint16_t)i, opened);
}

/* `position`: where the state is, before anything further is executed. */
static void
adoption_follow(struct sim_node *node, uint64_t position)
{
	uint64_t count = node->replica->executor.state.statistics.transfers;
	if (count != node->adoptions)
		node->adopted = position;
	node->adoptions = count;
}

static uint64_t
position_of(const struct replica *r)
{
	return r->transfer.active ? r->fetched_from : executor_position(&r->executor);
}

void
invariants_opened(struct sim_node *node)
{
	node->adoptions = node->replica->executor.state.statistics.transfers;
	node->adopted = 0;
	machines_judge(node, true);
}

void
invariants_executing(struct sim_node *node, uint64_t position)
{
	if (is_judged(node))
		adoption_follow(node, position);
}

/* Where one reply is an answer, it comes from a state with all that was answered before. */
void
invariants_sealed(struct sim_node *node, const struct send *send)
{
	struct sim *sim = node->sim;
	struct oracle *o = &sim->oracle;
	const struct message_header *h = send->header;
	if (!sim->config->search || !node->correct)
		return;
	bool asks = node->client != NULL && (h->type == MESSAGE_REQUEST || h->type == BFT_READ);
	if (asks)
		answer_request(o, h);
	if (sim->config->protocol.hooks->sealed != NULL)
		sim->config->protocol.hooks->sealed(node, send);
	if (sim->config->protocol.byzantine || o->tentative)
		return;
	if (asks)
		(void)votes_add(
		    &o->votes, about(0, ABOUT_INVOKED, h->sender, h->seq), o->answered_position);
	if (node->replica == NULL || h->type != MESSAGE_REPLY || send->to != 0)
		return;
	uint64_t needed = *votes_word(&o->votes, about(0, ABOUT_INVOKED, send->client, h->seq));
	if (position_of(node->replica) < needed)
		sim_fail(sim,
		    "stale read: replica %u answers client %u from position %" PRIu64
		    ", though %" PRIu64 " was answered before it asked",
		    node->index, send->client, position_of(node->replica), needed);
}

/* The journal need not lead to a state that was taken on the word of others. */
void
invariants_sent(struct sim_node *node, const struct send *send)
{
	if (node->disk == NULL || !is_judged(node) || (send->flags & SEND_FREE) != 0 ||
	    send->to == replica_bit(node->identity))
		return;
	adoption_follow(node, position_of(node->replica));
	uint64_t whole = snapshots_whole(node->replica->archive.snapshots);
	if (whole < node->adopted)
		sim_fail(node->sim,
		    "disk: replica %u sends from the adopted state %" PRIu64
		    ", but its snapshot is of %" PRIu64,
		    node->index, node->adopted, whole);
}

void
invariants_judge(struct sim_node *node)
{
	const struct sim_hooks *hooks = node->sim->config->protocol.hooks;
	if (hooks->follow != NULL && node->correct && node->replica != NULL)
		hooks->follow(node);
	if (node->disk != NULL && is_judged(node))
		adoption_follow(node, position_of(node->replica));
	machines_judge(node, false);
}
