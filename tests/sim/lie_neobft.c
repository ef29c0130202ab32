/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a lying replica of NeoBFT can do beside what lie.c knows of all protocols: VIEW-CHANGEs that
 * deny what it has said, or claim what nobody has; views, beginnings and checkpoints as it likes
 * them. See struct sim_lies. One thread.
 */
#include "lie_neobft.h"

#include <string.h>

#include "protocols/neobft/neobft.h"

enum { AHEAD = 64, CUT_MAX = 4, REPLAYS = 32 };

/* Batches are the sequencer's, which does not lie. */
static uint32_t
batch_at(const struct message *m)
{
	(void)m;
	return UINT32_MAX;
}

/* A leader cuts the log short, or a relayed request loses one replica's MAC. */
static bool
log_spoil(const struct sim *sim, struct lie_letter *letter, uint64_t word)
{
	struct message_header *h = letter->header;
	if (h->type == NEOBFT_VIEW_START && h->seq > 0) {
		h->seq -= 1 + (word >> 8) % (h->seq < CUT_MAX ? h->seq : CUT_MAX);
		return true;
	}
	if (h->type != MESSAGE_ORDERED || h->proof != PROOF_COVERED)
		return false;
	letter->flags = SEND_SEALED;
	letter->body[letter->body_size + (word >> 8) % sim->replicas_count * MAC_SIZE] ^= 1;
	return true;
}

/* Where a VIEW-CHANGE says that its sender stands. */
static bool
certificate(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	struct leaving leaving;
	struct message_header *h = letter->header;
	if (h->type != NEOBFT_VIEW_CHANGE)
		return node->sim->config->search && log_spoil(node->sim, letter, word);
	memcpy(&leaving, h->digest, sizeof(leaving));
	switch (word % 4) {
	case 0:
		h->seq = 0;
		break;
	case 1:
		h->seq = (word >> 8) % (leaving.seen + 1);
		leaving.seen = h->seq;
		break;
	case 2:
		leaving.seen += (word >> 8) % AHEAD;
		h->seq = leaving.seen;
		break;
	default:
		leaving.rank = (word >> 8) % (leaving.rank + 2);
		break;
	}
	memcpy(h->digest, &leaving, sizeof(leaving));
	return true;
}

/* Each PROBE that a sequencer numbers adds a checkpoint, and each replayed request a slot. */
static void
sequencer_pester(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	const struct sim *sim = node->sim;
	uint16_t to =
	    (uint16_t)(sim->replicas_count + sim->clients_count + word % sim->sequencers_count);
	struct packet *request = sim->reruns.packets[MESSAGE_REQUEST][0];
	for (uint32_t i = 0; i < REPLAYS && request != NULL && (word >> 60 & 3) == 0; i++) {
		request->references++;
		lie_send_whole(node, to, request);
	}
	letter->header->type = NEOBFT_PROBE;
	letter->proof = PROOF_MAC;
	letter->body_size = 0;
	lie_send_whole(node, to, lie_seal(node, letter, to, 0));
}

/* A message that somebody has sent, of one of these types, with a number changed. */
static bool
invent(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	static const uint8_t types[] = {NEOBFT_WISH, NEOBFT_VIEW_CHANGE, NEOBFT_VIEW_START,
	    NEOBFT_VIEW_CONFIRM, NEOBFT_SYNC, NEOBFT_STABLE};
	const struct packet *old = lie_old(node, types[word % sizeof(types)], word >> 8);
	struct message_header *h = letter->header;
	if (node->sim->config->search && word >> 62 == 0) {
		sequencer_pester(node, letter, word);
		return false;
	}
	if (old == NULL)
		return false;
	const struct message_header *model = (const void *)old->data;
	h->type = model->type;
	h->view = model->view + (word >> 16) % 3;
	h->seq = model->seq + (word >> 20) % 3;
	memcpy(h->digest, model->digest, sizeof(h->digest));
	letter->body_size = 0;
	if (h->type == NEOBFT_VIEW_CONFIRM) {
		struct start start;
		memcpy(&start, model + 1, sizeof(start));
		start.rank = h->view + 1;
		start.seq = h->seq;
		start.number += (word >> 24) % 2;
		memcpy(letter->body, &start, sizeof(start));
		letter->body_size = sizeof(start);
		letter->proof = PROOF_SIGNATURE;
	} else if (word >> 32 & 1) {
		h->digest[(word >> 40) % 16] ^= (uint8_t)(word >> 48);
	}
	return true;
}

const struct sim_lies neobft_lies = {batch_at, certificate, invent, NULL};
