/* SPDX-License-Identifier: Apache-2.0 */
/* See lie_lanes.h. */
#include "lie_lanes.h"

#include "protocols/bft/lanes/inner.h"

#define HOUR_US 3600000000ULL

static void
tip_change(const struct sim_node *node, struct lanes_tip *tip, uint64_t word)
{
	uint8_t type = node->sim->config->protocol.known->lanes_type + LANES_BATCH;
	const struct packet *old = lie_old(node, type, word >> 8);
	if (word % 5 == 0) { /* a batch that nobody has */
		tip->digest32[0] ^= 1;
	} else if (word % 5 == 1) { /* a reset that its author has not asked for */
		tip->position = era_after(tip->position);
	} else if (word % 5 == 2) {
		tip->resets = 1;
	} else if (word % 5 == 3 && old != NULL) { /* an older tip, or one of another branch */
		const struct message_header *h = (const void *)old->data;
		*tip = (struct lanes_tip){.position = h->seq, .lane = h->sender};
		memcpy(tip->digest32, h->digest, sizeof(tip->digest32));
	} else {
		tip->position += (word >> 8) % 8 - 4;
	}
}

bool
lie_tips(const struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	const struct sim *sim = node->sim;
	const struct message m = {
	    .header = letter->header, .body = letter->body, .body_size = letter->body_size};
	if (is_of_lanes(sim, m.header, LANES_BATCH) && word % 16 == 0) { /* a wish to reset */
		letter->header->seq = era_after(m.header->seq);
		letter->body_size = 0;
		memset(letter->header->digest, 0, DIGEST_SIZE);
		return true;
	}
	bool cut =
	    sim->plan.protocol.lanes && m.header->type == sim->config->protocol.known->leader_type;
	if (!cut && !is_of_lanes(sim, m.header, LANES_VOTE))
		return false;
	/* A block's cut lies where its batch would. */
	uint32_t at = cut && !sim->options.mode->lanes ? lie_batch_at(sim, &m) : 0;
	if (at > m.body_size || m.body_size - at < sizeof(struct lanes_tip))
		return false;
	const uint64_t shifts_us[] = {1, 2, HOUR_US, -HOUR_US};
	struct lanes_tip *end = (void *)(letter->body + m.body_size);
	if (cut && word % 32 < 8)
		end[-1].timed = 0;
	if (cut && word % 2 == 0)
		*(uint64_t *)(void *)(letter->body + at) += shifts_us[word / 2 % 4];
	else
		tip_change(node, end - 1 - word / 8 % ((m.body_size - at) / sizeof(*end)),
		    random_mix(word));
	return true;
}
