/* SPDX-License-Identifier: Apache-2.0 */
/* Faults that wait for each other, and for what happens: see struct fault, sim.h. One thread. */
#include "sim.h"

/* The first fault of the lowest step that has not begun. */
static void
next_find(struct sim *sim)
{
	struct sim_steps *s = &sim->steps;
	s->next = SIM_STEP_NONE;
	s->cued_ns = FAULT_NEVER;
	for (uint32_t i = 0; i < sim->schedule.count; i++) {
		const struct fault *f = &sim->schedule.list[i];
		if (f->step > s->begun &&
		    (s->next == SIM_STEP_NONE || f->step < sim->schedule.list[s->next].step))
			s->next = i;
	}
}

static uint64_t
transfers(const struct sim *sim)
{
	uint64_t sum = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		if (!sim->nodes[i].absent)
			sum += sim->nodes[i].replica->executor.state.statistics.transfers;
	}
	return sum;
}

void
steps_open(struct sim *sim)
{
	replica_set replicas = set_below(sim->replicas_count);
	for (uint32_t i = 0; i < sim->schedule.count; i++) {
		const struct fault *f = &sim->schedule.list[i];
		sim->steps.any |= f->step != 0;
		sim->hushed |= f->kind == FAULT_QUIET && f->end_ns >= sim->around.horizon_ns;
		/* Who lies at a time of his own is taken for a liar from the start. */
		bool dormant = sim->config->search && f->kind == FAULT_SILENT && f->amount == 0;
		if (fault_is_lie(f->kind) && f->step == 0 && !dormant)
			sim->steps.lost |= f->from & replicas;
	}
	next_find(sim);
}

/* ---- At most f ---------------------------------------------------------------- */

static replica_set
whom_it_takes(const struct sim *sim, const struct fault *f)
{
	replica_set replicas = set_below(sim->replicas_count);
	bool lasts = f->end_ns == FAULT_NEVER && f->kind <= FAULT_AMNESIA;
	return fault_is_lie(f->kind) || fault_forgets(f->kind) || lasts ? f->from & replicas : 0;
}

/* Replicas without their memory, and those that are about to lose it. */
static replica_set
without_memory(const struct sim *sim)
{
	replica_set mask = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		const struct sim_node *node = &sim->nodes[i];
		bool lost = node->recovering || node->forgets || node->damaged;
		mask |= (replica_set)lost << i;
	}
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		mask |= fault_forgets(f->kind) ? f->from : 0;
	}
	return mask;
}

static bool
too_many(const struct sim *sim, replica_set more)
{
	replica_set gone = more | sim->steps.lost | without_memory(sim);
	return set_count(gone) > sim->options.faults;
}

bool
steps_exceed(const struct sim *sim, const struct fault *f)
{
	/* Schedules without steps say themselves whom they strike, and when. */
	if (sim->config->protocol.byzantine && !sim->steps.any)
		return false;
	return too_many(sim, whom_it_takes(sim, f));
}

/* All that begins together. */
static replica_set
step_takes(const struct sim *sim, uint8_t step)
{
	replica_set mask = 0;
	for (uint32_t i = 0; i < sim->schedule.count; i++) {
		if (sim->schedule.list[i].step == step)
			mask |= whom_it_takes(sim, &sim->schedule.list[i]);
	}
	return mask;
}

/* ---- Cues ---------------------------------------------------------------------- */

static bool
views_differ(const struct sim *sim)
{
	uint64_t lowest = UINT64_MAX;
	uint64_t highest = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		const struct sim_node *node = &sim->nodes[i];
		uint64_t view = node_view(node);
		if (!node->up || !node->correct)
			continue;
		lowest = view < lowest ? view : lowest;
		highest = view > highest ? view : highest;
	}
	return highest > lowest;
}

static bool
is_cued(const struct sim *sim, const struct fault *f)
{
	switch (f->cue) {
	case CUE_RECOVERED:
		return without_memory(sim) == 0;
	case CUE_LEFT:
		return views_differ(sim);
	case CUE_EXECUTED:
		return sim->oracle.head > sim->steps.executed;
	case CUE_FETCHED:
		return transfers(sim) > sim->steps.transfers;
	default:
		return true;
	}
}

uint64_t
steps_edge_ns(const struct sim *sim)
{
	const struct sim_steps *s = &sim->steps;
	if (s->next == SIM_STEP_NONE)
		return FAULT_NEVER;
	const struct fault *f = &sim->schedule.list[s->next];
	if (s->cued_ns != FAULT_NEVER)
		return s->cued_ns + f->lag_ns;
	return f->start_ns > sim->now_ns ? f->start_ns : FAULT_NEVER;
}

void
steps_follow(struct sim *sim)
{
	struct sim_steps *s = &sim->steps;
	if (s->next == SIM_STEP_NONE || s->cued_ns != FAULT_NEVER)
		return;
	const struct fault *f = &sim->schedule.list[s->next];
	if (f->start_ns > sim->now_ns || !is_cued(sim, f) ||
	    too_many(sim, step_takes(sim, f->step)))
		return;
	s->cued_ns = sim->now_ns;
	uint64_t edge_ns = s->cued_ns + f->lag_ns;
	sim->fault_edge_ns = edge_ns < sim->fault_edge_ns ? edge_ns : sim->fault_edge_ns;
}

/* ---- Beginning ------------------------------------------------------------------ */

/* From now on it has a time like any other. After the horizon only what lasts may begin. */
static bool
fault_date(const struct sim *sim, struct fault *f)
{
	uint64_t horizon_ns = sim->around.horizon_ns;
	f->start_ns = sim->now_ns;
	if (f->end_ns == FAULT_NEVER)
		return true;
	f->end_ns = f->end_ns < horizon_ns ? sim->now_ns + f->end_ns : horizon_ns;
	f->end_ns = f->end_ns < horizon_ns ? f->end_ns : horizon_ns;
	return f->end_ns > sim->now_ns;
}

static void
step_begin(struct sim *sim, void (*begin)(struct sim *sim, uint32_t index))
{
	struct sim_steps *s = &sim->steps;
	s->begun = sim->schedule.list[s->next].step;
	s->executed = sim->oracle.head;
	s->transfers = transfers(sim);
	for (uint32_t i = 0; i < sim->schedule.count; i++) {
		struct fault *f = &sim->schedule.list[i];
		if (f->step != s->begun || !fault_date(sim, f))
			continue;
		begin(sim, i);
		if (!fault_forgets(f->kind))
			s->lost |= whom_it_takes(sim, f);
	}
	next_find(sim);
}

void
steps_turn(struct sim *sim, void (*begin)(struct sim *sim, uint32_t index))
{
	struct sim_steps *s = &sim->steps;
	while (s->next != SIM_STEP_NONE) {
		const struct fault *f = &sim->schedule.list[s->next];
		steps_follow(sim);
		if (s->cued_ns == FAULT_NEVER || s->cued_ns + f->lag_ns > sim->now_ns)
			return;
		/* It may have become too much in the meantime. */
		if (too_many(sim, step_takes(sim, f->step))) {
			s->cued_ns = FAULT_NEVER;
			return;
		}
		step_begin(sim, begin);
	}
}

bool
steps_isolate_sequencers(const struct sim *sim, const struct fault *f)
{
	replica_set sequencers =
	    set_range(sim->replicas_count + sim->clients_count, sim->sequencers_count);
	replica_set candidates = set_below(sim->replicas_count) & ~without_memory(sim);
	/* The replica that has a sequencer also needs a majority. */
	if (f->kind == FAULT_PARTITION && sequencers != 0 && !sim->config->protocol.byzantine &&
	    ((f->from | f->to) & ~set_below(sim->replicas_count)) == 0)
		return too_many(sim, f->to | sim->service.impaired);
	return (f->kind == FAULT_PARTITION || f->kind == FAULT_ONE_WAY) &&
	       (f->to & sequencers) != 0 && (f->to & ~sequencers) == 0 &&
	       (candidates & ~f->from) == 0;
}
