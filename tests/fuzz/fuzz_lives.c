/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fuzz target: lists of lives (protocols/bft/lives.h). The first byte sets how many replicas there
 * are; after it come lists, each behind its size, in memory of exactly that. Proofs hold. What is
 * accepted names replicas that exist, each once; what was learnt of it is never less than before,
 * and a list of all that is taken by another replica without a doubt.
 */
#include "fuzz.h"
#include "protocols/bft/lives.h"

enum { TYPE = BFT_TYPES_END, LIST_MAX = BFT_REPLICAS_MAX * sizeof(struct life_entry) };

static const uint16_t replicas_counts[4] = {4, 7, 10, BFT_REPLICAS_MAX};
static struct claims claims;

static void
replica_open(struct lives *l, struct member *me, uint16_t replicas_count)
{
	const struct protocol_config config = {
	    .replicas_count = replicas_count,
	    .faults = (uint16_t)((replicas_count - 1) / 3),
	    .instances_count = 1,
	};
	member_init(me, &config);
	lives_init(l, me, TYPE);
}

/* False: it is no list. */
static bool
list_comes(struct lives *l, const uint8_t *list, uint32_t size)
{
	claims.count = 0;
	claims.scratch_count = 0;
	if (!lives_screen_list(l, list, size, &claims))
		return false;
	check(claims.count <= l->me->config.replicas_count);
	for (uint32_t i = 0; i < claims.count; i++) {
		fuzz_touch(claims.list[i].data, claims.list[i].size);
		fuzz_touch(claims.list[i].proof, SIGNATURE_SIZE);
	}
	lives_learn(l, list, size);
	return true;
}

static void
all_is_told(const struct lives *l, uint16_t replicas_count)
{
	static struct life_entry list[BFT_REPLICAS_MAX];
	struct member me;
	struct lives other;
	uint32_t count = lives_list(l, list);
	check(count == lives_list(l, NULL) && count <= replicas_count);
	replica_open(&other, &me, replicas_count);
	bool taken = list_comes(&other, (const uint8_t *)list, count * (uint32_t)sizeof(list[0]));
	check(taken && claims.count == count);
	for (uint32_t i = 0; i < replicas_count; i++)
		check(other.of[i].told == l->of[i].told);
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct fuzz_reader in = {bytes, size};
	uint16_t replicas_count = replicas_counts[fuzz_take(&in, 1) % 4];
	struct member me;
	struct lives l;
	replica_open(&l, &me, replicas_count);
	while (in.size > 0) {
		uint8_t list[LIST_MAX];
		uint64_t told[BFT_REPLICAS_MAX];
		uint32_t list_size = fuzz_below(&in, LIST_MAX + 1);
		fuzz_take_bytes(&in, list, list_size);
		for (uint32_t i = 0; i < replicas_count; i++)
			told[i] = l.of[i].told;
		uint8_t *copy = fuzz_copy(list, list_size);
		bool taken = list_comes(&l, copy, list_size);
		free(copy);
		for (uint32_t i = 0; i < replicas_count; i++)
			check(taken ? l.of[i].told >= told[i] : l.of[i].told == told[i]);
	}
	all_is_told(&l, replicas_count);
	return 0;
}
