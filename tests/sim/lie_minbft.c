/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a lying replica of MinBFT can do beside what lie.c knows of all protocols: by its next
 * number it says whatever it likes, for its counter proves each value once, but reads nothing. So
 * it accepts what was never proposed, enters views that never began, and begins views that follow
 * from nothing. See struct sim_lies. One thread.
 */
#include "lie_minbft.h"

#include <string.h>

#include "crypto/usig.h"
#include "promise.h"
#include "protocols/minbft/replica.h"

static uint32_t
batch_at(const struct message *m)
{
	struct prepare_head head;
	if ((m->header->type != MINBFT_PREPARE && m->header->type != MINBFT_BODY) ||
	    m->body_size < sizeof(head))
		return UINT32_MAX;
	memcpy(&head, m->body, sizeof(head));
	uint64_t size = sizeof(head) + (head.tracks_count & UINT8_MAX) * sizeof(struct track);
	return size <= m->body_size ? (uint32_t)size : UINT32_MAX;
}

/* A little more or less than is true; or nothing, or all. */
static uint64_t
number_near(uint64_t number, uint64_t word)
{
	return word % 8 == 0 ? 0 : word % 8 == 1 ? UINT64_MAX / 2 : number + word % 8 - 4;
}

static void
claims_change(struct message_header *h, uint64_t word)
{
	struct new_view said;
	memcpy(&said, h->digest, sizeof(said));
	if (word & 1)
		said.members ^= 1ull << (word >> 8) % 8;
	if (word & 2)
		said.from = number_near(said.from, word >> 16);
	if (word & 4)
		said.slot = number_near(said.slot, word >> 24);
	memcpy(h->digest, &said, sizeof(said));
}

static void
tracks_repeat(const struct minbft *r, void *body)
{
	struct prepare_head *head = body;
	struct track *tracks = (void *)(head + 1);
	for (uint64_t i = 0; i < head->tracks_count; i++) {
		const struct track read = tracks[i];
		tracks[i] = i != r->me.config.self ? r->marks[i] : read;
		if (!minbft_log_covers_members(r, head->view, tracks))
			tracks[i] = read;
	}
}

/* Claims less than it has read or accepted. Nobody can disprove that, so it stays in the game. */
static bool
understate(struct sim_node *node, struct lie_letter *letter)
{
	const struct minbft *r = node_machine(node, 0);
	struct message_header *h = letter->header;
	if (h->type == MINBFT_COMMIT)
		memset(h->digest + offsetof(struct new_view, slot), 0, sizeof(uint64_t));
	if (h->type != MINBFT_PREPARE || h->seq <= crypto_usig(node->crypto)->counter)
		return h->type == MINBFT_COMMIT;
	const struct prepare_head *head = (const void *)letter->body;
	const struct slot *s = minbft_log_find(r, head->slot);
	tracks_repeat(r, letter->body);
	for (uint32_t i = 0; s != NULL && i < MINBFT_BANKS; i++) {
		if (s->banks[i].pending)
			tracks_repeat(r, minbft_log_bytes(r, s, &s->banks[i]));
	}
	return true;
}

/* Where a view goes on from, who left for it, and which tracks a checkpoint covers. */
static bool
certificate(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	if (node->sim->config->search && node->replica != NULL && node->sim->config->seed % 2 == 0)
		return understate(node, letter);
	if (letter->header->type == MINBFT_PREPARE) {
		const struct message m = {
		    .header = letter->header, .body = letter->body, .body_size = letter->body_size};
		uint32_t end = batch_at(&m);
		if (end == UINT32_MAX || end <= sizeof(struct prepare_head))
			return false;
		letter->body[sizeof(struct prepare_head) +
			     word % (end - sizeof(struct prepare_head))] ^= 1;
		return true;
	}
	if (letter->header->type < MINBFT_COMMIT || letter->header->type > MINBFT_RESUME)
		return false;
	claims_change(letter->header, word);
	return true;
}

/*
 * Readers give up on a liar at its first message out of turn. So this one keeps to the order: it
 * leaves a view, begins or enters the next with any claims, and now and then votes late.
 */
static void
views_walk(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	const struct minbft *r = node_machine(node, 0);
	struct message_header *h = letter->header;
	struct new_view claims = {set_lower(r->me.everybody), r->said.view, r->said.slot, 0};
	/* 2v - 1: it has left for view v; 2v: it has entered it. */
	uint64_t *step =
	    votes_word(&node->sim->oracle.votes, about(0, ABOUT_BEGUN, node->identity, 0));
	*step = max_u64(*step, 2 * r->said.change - !minbft_active(r)) + 1;
	h->view = (*step + 1) / 2;
	h->type = MINBFT_COMMIT;
	if (*step % 2 == 1) {
		h->type = MINBFT_VIEW_CHANGE;
		while ((word >> 4) % 2 == 0 && minbft_primary(r, h->view) != node->identity)
			h->view++;
		*step = 2 * h->view - 1;
	} else if ((word >> 8) % 8 == 0) {
		h->view = r->said.view;
	} else if (minbft_primary(r, h->view) == node->identity) {
		h->type = MINBFT_NEW_VIEW;
	}
	h->seq = crypto_usig(node->crypto)->counter + 1;
	memcpy(h->digest, &claims, sizeof(claims));
	claims_change(h, word >> 24);
	letter->proof = PROOF_COUNTER;
	letter->body_size = 0;
}

static bool
invent(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	static const uint8_t types[] = {
	    MINBFT_COMMIT, MINBFT_COMMIT, MINBFT_VIEW_CHANGE, MINBFT_NEW_VIEW, MINBFT_RESUME};
	struct message_header *h = letter->header;
	if (node->sim->config->search && node->replica != NULL && word % 16 != 0) {
		views_walk(node, letter, word);
		return true;
	}
	const struct packet *old = lie_old(node, types[(word >> 4) % 5], word >> 8);
	if (old == NULL)
		return false;
	const struct message_header *like = (const void *)old->data;
	h->type = types[(word >> 12) % 5];
	h->view = like->view + (word >> 20) % 3;
	h->seq = crypto_usig(node->crypto)->counter + 1;
	memcpy(h->digest, like->digest, sizeof(h->digest));
	claims_change(h, word >> 24);
	letter->proof = PROOF_COUNTER;
	letter->body_size = 0;
	return true;
}

static void
advance(const struct sim *sim, struct lie_letter *letter, uint32_t distance,
    const struct message_header *last)
{
	struct prepare_head *head = (void *)letter->body;
	(void)last;
	head->slot += distance;
	/* A checkpoint's slot needs tracks, and a dropped message would leave a gap. */
	head->slot += head->slot % sim->options.checkpoint_interval == 0;
}

const struct sim_lies minbft_lies = {batch_at, certificate, invent, advance};
