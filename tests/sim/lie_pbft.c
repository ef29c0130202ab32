/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a lying replica of PBFT can do beside what lie.c knows of all protocols:
 * VIEW-CHANGEs that leave out what it has prepared, or invent it; votes for
 * whatever anybody proposes, in any view, and for slots far ahead of all. See
 * struct sim_lies. One thread.
 */
#include "lie_pbft.h"

#include <string.h>

#include "protocols/pbft/decide.h"
#include "protocols/pbft/replica.h"

enum { INTERVALS_AHEAD = 4 };

static uint32_t
batch_at(const struct message *m)
{
	return m->header->type == PBFT_PRE_PREPARE || m->header->type == PBFT_BATCH ? 0
										    : UINT32_MAX;
}

/* Claims to have accepted, and perhaps prepared, rival batches in the last view. */
static void
rivals_claim(struct view_change_entry *list, uint32_t count, uint64_t view)
{
	for (uint32_t i = 0; i < count; i++) {
		list[i].view = view - 1;
		list[i].digest32[0] ^= 1;
	}
}

/* MACs convince the receiver, but perhaps nobody to whom it relays the message. */
static bool
signature_omit(const struct sim *sim, struct lie_letter *letter)
{
	if (sim->plan.protocol.protocol_proof != PROOF_VECTOR ||
	    letter->body_size + proof_size(PROOF_VECTOR, sim->replicas_count) > letter->body_room)
		return false;
	letter->proof = PROOF_VECTOR;
	return true;
}

/* P and Q of a VIEW-CHANGE: left out, as if nothing had been heard of, or changed. */
static bool
certificate(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	struct view_change_head head;
	struct view_change_entry *e = (void *)(letter->body + sizeof(head));
	if (letter->header->type != PBFT_VIEW_CHANGE || letter->body_size < sizeof(head))
		return false;
	memcpy(&head, letter->body, sizeof(head));
	uint32_t claims = head.prepared_count + head.preprepared_count;
	if (sizeof(head) + (head.checkpoints_count + claims) * sizeof(*e) != letter->body_size)
		return false;
	e += head.checkpoints_count;
	if (node->persists && (word >> 16) % 2 == 0) { /* a checkpoint that nobody has */
		head = (struct view_change_head){.life = head.life,
		    .stable = head.stable + (uint64_t)INTERVALS_AHEAD *
						node->sim->plan.protocol.checkpoint_interval};
		memcpy(letter->body, &head, sizeof(head));
		letter->body_size = sizeof(head);
		return true;
	}
	if (node->sim->config->search && (word >> 2) % 2 == 0) {
		uint32_t kept = word % 2 == 0 ? head.prepared_count : 0;
		if ((word >> 3) % 4 != 0 || !signature_omit(node->sim, letter))
			rivals_claim(e + kept, claims - kept, letter->header->view);
		return true;
	}
	if (word % 4 == 0 && claims > 0) {
		e[(word >> 8) % claims].digest32[0] ^= 1;
		return true;
	}
	if (word % 4 == 1 && claims > 0) {
		e[(word >> 8) % claims].view =
		    head.prepared_count > 0 ? letter->header->view - 1 : 0;
		return true;
	}
	letter->body_size -= claims * (uint32_t)sizeof(*e);
	head.prepared_count = 0;
	head.preprepared_count = 0;
	memcpy(letter->body, &head, sizeof(head));
	return true;
}

/* A primary proposes an empty batch where all is decided. Any liar begins a new life. */
static void
invent_from_state(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	struct message_header *h = letter->header;
	h->instance = (uint16_t)((word >> 8) % node->sim->options.instances);
	const struct pbft *r = node_machine(node, h->instance);
	if (replica_leads(r) && word % 4 != 0) {
		h->type = PBFT_PRE_PREPARE;
		h->view = r->me.view;
		h->seq = word % 4 == 1 ? r->committed : r->start;
		return;
	}
	h->type = PBFT_LIFE;
	h->seq = lives_announced(&r->lives) + node->sim->now_ns;
	letter->proof = PROOF_SIGNATURE;
}

/* A vote for what somebody proposed, or for nothing that anybody knows, far ahead. */
static bool
invent(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	struct message_header *h = letter->header;
	if (node->sim->config->search && node->replica != NULL && (word >> 6) % 4 == 0) {
		invent_from_state(node, letter, word);
		return true;
	}
	const struct packet *old = lie_old(node, PBFT_PRE_PREPARE, word >> 8);
	if (old == NULL)
		return false;
	const struct message_header *proposal = (const void *)old->data;
	h->type = word % 2 == 0 ? PBFT_PREPARE : PBFT_COMMIT;
	h->instance = proposal->instance;
	h->view = proposal->view;
	h->seq = proposal->seq;
	memcpy(h->digest, proposal->digest, sizeof(h->digest));
	letter->body_size = 0;
	if (word >> 4 & 1 && word >> 5 & 1) {
		uint64_t interval = node->sim->plan.protocol.checkpoint_interval;
		h->type = PBFT_COMMIT;
		h->seq += (word >> 32) % (INTERVALS_AHEAD * interval);
		h->digest[0] ^= 1;
	}
	return true;
}

const struct sim_lies pbft_lies = {batch_at, certificate, invent, NULL};
