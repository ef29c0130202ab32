/* SPDX-License-Identifier: Apache-2.0 */
/* Lets a scenario speak for a crashed MinBFT replica, with its keys and counter. One thread. */
#ifndef OSKR_TESTS_MINBFT_STATEMENTS_H
#define OSKR_TESTS_MINBFT_STATEMENTS_H

#include "tests/protocols/minbft/minbft_scripts.h"

/* What a crashed liar says to all, under its counter's next value. */
struct statement {
	uint16_t from;
	uint8_t type;
	uint64_t view;
	struct new_view digest;
	const void *body;
	uint32_t body_size;
};
#define SAY(who, what, ...) \
	say(sim, &(struct statement){.from = (who), .type = MINBFT_##what, __VA_ARGS__})

static inline struct message_header
header_of(const struct sim *sim, uint8_t type)
{
	return (struct message_header){
	    .size = sizeof(struct message_header),
	    .cluster = sim->plan.protocol.cluster,
	    .protocol = sim->plan.protocol.protocol,
	    .type = type,
	    .version = MESSAGE_VERSION,
	};
}

static inline struct packet *
seal(struct sim *sim, const struct statement *s)
{
	struct message_header h = header_of(sim, s->type);
	struct lie_letter letter;
	h.sender = s->from;
	h.view = s->view;
	h.seq = crypto_usig(sim->nodes[s->from].crypto)->counter + 1;
	memcpy(h.digest, &s->digest, sizeof(h.digest));
	lie_open(sim, &letter, &h, sizeof(h));
	letter.proof = PROOF_COUNTER;
	letter.body_size = s->body_size;
	if (s->body_size > 0)
		memcpy(letter.body, s->body, s->body_size);
	return lie_seal(&sim->nodes[s->from], &letter, 2, 0);
}

static inline void
say(struct sim *sim, const struct statement *s)
{
	struct packet *packet = seal(sim, s);
	for (uint16_t to = 0; to < sim->replicas_count; to++) {
		if (to == s->from)
			continue;
		packet->references++;
		link_pass(sim, s->from, to, packet);
	}
	packet_release(packet);
}

#endif
