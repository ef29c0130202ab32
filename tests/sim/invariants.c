/* SPDX-License-Identifier: Apache-2.0 */
/* See invariants.h. One thread. */
#include "invariants.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "promise.h"
#include "protocols/bft/questions.h"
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

/*
 * These say the same to every receiver, echo the random nonce of the asker's start, or name their
 * receiver in the body or digest. Add a type only if a liar gains nothing by obtaining it and
 * passing it on. A later nonce, made from a counter or the time, can be guessed.
 */
static bool
may_be_passed_on(const struct sim_protocol *p, const char *type)
{
	static const char types[] =
	    " ACCEPTED ACK BLOCK CERTIFICATE CHECKPOINT COMMIT COMPLAINT CONFIRM CUT DECIDED"
	    " ENDORSE ENTERED FILL-HOLE FINALIZATION FINALIZE FLOOR HATE HEARTBEAT LANE-BATCH"
	    " LANE-POLL LANE-VOTE LIFE NEW-VIEW NULLIFY ORDER-REQ POM PRE-PREPARE PREPARE PROPOSAL"
	    " RECALL RELAY REQ-VIEW-CHANGE STABLE STATEMENT STATUS SYNC TIMEOUT VIEW-CHANGE"
	    " VIEW-CONFIRM VIEW-START VOTE VOUCH WISH WITNESS ";
	char word[32];
	(void)snprintf(word, sizeof(word), " %s ", type);
	return strstr(types, word) != NULL ||
	       (strcmp(type, "FETCH") == 0 && strcmp(p->hooks->mode, "mysticeti") == 0);
}

/* A signature or a MAC vector holds at every replica, so a message for one must name it. */
static void
address_judge(struct sim_node *node, const struct send *send)
{
	struct sim *sim = node->sim;
	const struct sim_protocol *p = &sim->config->protocol;
	const struct message_header *h = send->header;
	replica_set to = send->to & set_below(sim->replicas_count) & ~replica_bit(node->identity);
	bool transfers = h->type == MESSAGE_FETCH || h->type == MESSAGE_BLOCKS;
	if (set_count(to) != 1 || (to & sim->liars) != 0 || h->sender != node->identity ||
	    h->proof <= PROOF_MAC || h->proof == PROOF_COUNTER ||
	    (h->type < MESSAGE_PROTOCOL && !transfers))
		return;
	uint64_t address = set_first(to) + 1U;
	const char *type = transfers ? "state transfer" : p->known->type_name(h->type);
	uint32_t shift = TRANSFER_ADDRESS_SHIFT + (h->type == MESSAGE_BLOCKS ? 8 : 0);
	bool named = transfers ? (uint8_t)(h->view >> shift) == address
			       : h->view >> QUESTION_ADDRESS_SHIFT == address ||
				     h->seq >> QUESTION_ADDRESS_SHIFT == address;
	if (!named && !may_be_passed_on(p, type))
		sim_fail(sim, "address: replica %u does not say that its %s is for replica %u",
		    node->index, type, set_first(to));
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
	if (sim->config->protocol.byzantine && sim->config->protocol.hooks->mode != NULL &&
	    node->replica != NULL)
		address_judge(node, send);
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
