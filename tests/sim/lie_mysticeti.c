/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a lying author of a DAG can do beside what lie.c knows of all protocols: well-formed twins
 * that vote differently or cite withheld ancestors, and copies of others' blocks under its own
 * name. See struct sim_lies. One thread.
 */
#include "lie_mysticeti.h"

#include "protocols/mysticeti/mysticeti.h"

static bool
references_change(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	const struct protocol_config *config = &node->sim->plan.protocol;
	uint32_t n = config->replicas_count;
	uint64_t round = letter->header->view;
	uint32_t author = (uint32_t)(word >> 8) % n;
	const struct packet *old = lie_old(node, MYSTICETI_BLOCK, word >> 40);
	if (letter->header->type != MYSTICETI_BLOCK || letter->body_size < mysticeti_batch_at(n))
		return false;
	if (word % 4 == 0) { /* no vote for a leader */
		author = mysticeti_leader(config, (round - 1) * mysticeti_leaders(config));
		letter->body[mysticeti_distance_at(n, author)] = 0;
	} else if (word % 4 == 1) { /* an ancestor that nobody will get */
		letter->body[mysticeti_digest_at(author)] ^= 1;
	} else if (word % 4 == 2 && old != NULL) { /* an older block, or another liar's twin */
		const struct message_header *h = (const void *)old->data;
		memcpy(letter->body + mysticeti_digest_at(h->sender % n), h->digest, DIGEST_SIZE);
		letter->body[mysticeti_distance_at(n, h->sender % n)] = (uint8_t)(round - h->view);
	} else { /* any time at all */
		word >>= word >> 58;
		memcpy(letter->body, &word, sizeof(word));
	}
	return true;
}

static bool
invent(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	const struct packet *old = lie_old(node, MYSTICETI_BLOCK, word >> 8);
	struct message m;
	if (old == NULL ||
	    message_parse(&node->sim->oracle.scope, old->data, old->size, &m) != PARSE_OK ||
	    m.body_size > letter->body_room)
		return false;
	letter->header->type = MYSTICETI_BLOCK;
	letter->header->view = m.header->view + (word % 4 == 0 ? (word >> 32) % 64 : 0);
	letter->header->seq = letter->header->view;
	letter->proof = PROOF_SIGNATURE;
	letter->body_size = m.body_size;
	memcpy(letter->body, m.body, m.body_size);
	return word % 2 == 0 || references_change(node, letter, random_mix(word));
}

/* A block whose seq is not its round would be dropped unseen. */
static void
advance(const struct sim *sim, struct lie_letter *letter, uint32_t distance,
    const struct message_header *last)
{
	(void)sim;
	(void)distance;
	(void)last;
	letter->header->view = letter->header->seq;
}

const struct sim_lies mysticeti_lies = {NULL, references_change, invent, advance};
