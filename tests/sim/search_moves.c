/* SPDX-License-Identifier: Apache-2.0 */
/* See search_moves.h. */
#include "search_moves.h"

#include "protocols/common/numbers.h"

enum { ROLLING_MAX = 8, LEAPS_MAX = 40 };

void
search_rolling_move(struct drawer *d)
{
	const struct fault_model *m = d->model;
	struct fault f = {.kind = m->amnesia ? FAULT_AMNESIA : off_kind(d), .end_ns = m->delay_ns};
	uint64_t next = below(d, m->replicas_count);
	uint32_t stride = chance(d, 50) ? 1 : m->replicas_count - 1U;
	uint32_t count = 2 + (uint32_t)below(d, min_u32(m->replicas_count, ROLLING_MAX));
	step_now(d, 2 * count + 1);
	add(d,
	    (struct fault){.kind = chance(d, 50) ? FAULT_QUIET : FAULT_LOAD, .from = d->clients});
	for (uint32_t i = 0; i < count && !m->single; i++, next += stride) {
		wait_for(d, CUE_RECOVERED);
		f.from = i == 0 ? ROLE_LEADER : replica_bit((uint32_t)(next % m->replicas_count));
		add(d, f);
		wait_for(d, CUE_LEFT);
	}
}

void
search_handover_move(struct drawer *d)
{
	struct fault outage = {.kind = off_kind(d), .end_ns = 2 * d->timeout_ns};
	for (uint64_t left = 1 + below(d, 3); left > 0; left--) {
		wait_for(d, CUE_LOADED);
		uint32_t interim = (uint32_t)below(d, 2); /* a leader of which clients never hear */
		step_now(d, 3 + 2 * interim);
		add(d, (struct fault){.kind = FAULT_QUIET, .from = d->clients});
		wait_for(d, CUE_TIME);
		outage.from = d->model->durable && chance(d, 50) ? d->replicas : ROLE_LEADER;
		if (interim > 0) {
			add(d, outage);
			wait_for(d, CUE_PROPOSED);
			wait_for(d, CUE_EXECUTED);
			outage.from = ROLE_ACTOR;
		}
		step_now(d, 2);
		add(d, outage);
		add(d, (struct fault){.kind = FAULT_UNHEARD,
			   .from = d->all,
			   .to = d->all,
			   .amount = sim_normal_case(d->sim)});
		wait_for(d, CUE_PROPOSED);
		add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
		wait_for(d, CUE_TIME);
	}
}

void
search_starvation_move(struct drawer *d)
{
	const struct fault_model *m = d->model;
	struct fault f = {.kind = FAULT_UNHEARD, .from = d->all, .amount = sim_normal_case(d->sim)};
	f.to = one_of(d, d->replicas & ~d->liars);
	replica_set starved = f.to;
	if (chance(d, 40))
		f.amount = ~m->checkpoint;
	step_now(d, PICK(&d->random, 3, 5));
	add(d, f);
	if (d->liars != 0 && m->own_lies)
		add(d, (struct fault){.kind = FAULT_CERTIFICATE,
			   .from = d->liars,
			   .to = d->replicas,
			   .amount = 1000});
	step_now(d, 4);
	if (chance(d, 50))
		add(d, (struct fault){.kind = FAULT_UNHEARD,
			   .from = one_of(d, d->replicas) | starved,
			   .to = d->replicas,
			   .amount = m->checkpoint});
	wait_for(d, chance(d, 50) ? CUE_LOADED : CUE_EXECUTED);
	step_now(d, 2);
	f.to = d->all;
	f.amount = sim_type_mask(m->leader_type);
	add(d, f);
	add(d, (struct fault){.kind = FAULT_LEAPS,
		   .from = d->all,
		   .amount = 1 + below(d, LEAPS_MAX >> below(d, 3))});
	wait_for(d, CUE_TIME);
}

void
search_clock_move(struct drawer *d)
{
	replica_set wrong = d->wrong_clock;
	step_now(d, 4);
	add(d, (struct fault){.kind = FAULT_WALL_CLOCK,
		   .from = wrong,
		   .amount = chance(d, 30) ? HOUR_US : -HOUR_US});
	add(d, (struct fault){.kind = FAULT_LEADER, .from = wrong, .to = wrong});
	add(d, (struct fault){.kind = FAULT_SLOW,
		   .from = one_of(d, d->replicas),
		   .to = d->replicas,
		   .amount = 20 * d->model->delay_ns});
	wait_for(d, CUE_LEFT);
	wait_for(d, CUE_LOADED);
}
