/* SPDX-License-Identifier: Apache-2.0 */
/* What the stories of MinBFT's scripted liars share. One thread. */
#ifndef OSKR_TESTS_MINBFT_RIG_H
#define OSKR_TESTS_MINBFT_RIG_H

#include "tests/protocols/minbft/minbft_statements.h"

#define CRASH(who) \
	.act = SCENARIO_FAULT, .lasting = true, .fault = {.kind = FAULT_CRASH, .from = (who)}

static inline const struct minbft *
replica_of(struct sim *sim, uint32_t index)
{
	return node_machine(&sim->nodes[index], 0);
}

static inline void
tell(struct scenario s)
{
	s.id = s.story;
	s.mode = MINBFT;
	s.answered_ns = 5000 * MS;
	scenario_tell(&s);
}

static uint64_t forged_slot;

static inline bool
is_calm(struct sim *sim)
{
	uint64_t last = replica_of(sim, 0)->said.slot;
	forged_slot = last + 1;
	for (uint32_t i = 0; i < sim->replicas_count; i++) {
		if (replica_of(sim, i)->executed != last || replica_of(sim, i)->said.slot != last)
			return false;
	}
	return true;
}

static inline struct packet *
empty_prepare(struct sim *sim, struct prepare_head head)
{
	const struct statement s = {
	    .type = MINBFT_PREPARE, .body = &head, .body_size = sizeof(head)};
	return seal(sim, &s);
}

#endif
