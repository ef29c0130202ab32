/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzz target: see fuzz_bft.h. The attacker builds blocks on what a correct replica holds. */
#include "protocols/mysticeti/replica.h"

#define FUZZ_MODE      "mysticeti"
#define FUZZ_TYPES_END MYSTICETI_TYPES_END
#define FUZZ_TENTATIVE 0
#include "fuzz_bft.h"

/* Mostly the block of the round before; else an older one, none, a twin, or any digest. */
static void
reference_write(const struct dag *d, uint16_t author)
{
	uint32_t how = fuzz_below(&in, 16);
	uint8_t distance = how == 1 ? (uint8_t)fuzz_below(&in, 40) : 1;
	const struct dag_block *b = dag_first(d, message->view - distance, author);
	if (b != NULL && how == 2)
		b = dag_twin(b);
	if (b == NULL && how != 3)
		return;
	body[mysticeti_distance_at(REPLICAS, author)] = distance;
	memcpy(body + mysticeti_digest_at(author),
	    how == 3 ? digests[fuzz_below(&in, DIGESTS)] : b->message->digest, DIGEST_SIZE);
}

static void
block_send(uint32_t requests_count)
{
	static uint64_t memory[FUZZ_ENVELOPE_SIZE / 8];
	const struct mysticeti *r = nodes[fuzz_below(&in, CORRECT)].replica.shard->machines[0];
	struct batch batch = attacker_batch(memory, requests_count);
	uint32_t at = mysticeti_batch_at(REPLICAS);
	message_begin(ATTACKER, MYSTICETI_BLOCK, PROOF_SIGNATURE);
	message->view = message->seq = r->dag.top + 1 - fuzz_below(&in, 4) / 3;
	memset(body, 0, at);
	body[3] = (uint8_t)fuzz_take(&in, 1); /* of its time */
	for (uint32_t author = 0; author < REPLICAS; author++)
		reference_write(&r->dag, (uint16_t)author);
	memcpy(body + at, batch.data, batch.size);
	if (message_seal(ATTACKER, at + batch.size, 0))
		message_send(fuzz_take(&in, 1));
}

static void
attacker_votes(void)
{
	block_send(0);
}

static void
attacker_proposes(void)
{
	block_send(1 + fuzz_below(&in, BATCH_MAX));
}
