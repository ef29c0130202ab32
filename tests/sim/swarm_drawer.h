/* SPDX-License-Identifier: Apache-2.0 */
/* What the files that draw a swarm's schedule share. See swarm.h. One thread. */
#ifndef OSKR_TESTS_SIM_SWARM_DRAWER_H
#define OSKR_TESTS_SIM_SWARM_DRAWER_H

#include "swarm.h"

#define HOUR_US UINT64_C(3600000000)

struct drawer {
	struct random random;
	struct sim *sim;
	const struct fault_model *model;
	uint64_t timeout_ns;
	uint64_t replicas; /* masks of nodes */
	uint64_t clients;
	uint64_t sequencers;
	uint64_t all;
	uint64_t liars;
	uint64_t victim;      /* a replica that is struck more often, so that faults compound */
	uint64_t wrong_clock; /* the one node whose time of day may be wrong */
	uint64_t cues;	      /* the run's subset, mask */
	bool had_outage;
	struct fault step; /* timing of the faults that are added next */
};

static inline uint64_t
below(struct drawer *d, uint64_t end)
{
	return random_below(&d->random, end);
}

static inline bool
chance(struct drawer *d, uint32_t percent)
{
	return below(d, 100) < percent;
}

static inline uint64_t
one_of(struct drawer *d, uint64_t mask)
{
	for (uint64_t left = below(d, (uint64_t)__builtin_popcountll(mask)); left > 0; left--)
		mask &= mask - 1;
	return mask & -mask;
}

/* A subset that is not empty. */
static inline uint64_t
some_of(struct drawer *d, uint64_t mask)
{
	uint64_t some = random_next(&d->random) & mask;
	return some != 0 ? some : one_of(d, mask);
}

static inline uint64_t
target(struct drawer *d)
{
	const uint64_t roles[] = {ROLE_LEADER, ROLE_LEADER, ROLE_ACTOR, ROLE_ACTOR, ROLE_PEER,
	    d->victim, d->victim, one_of(d, d->replicas)};
	return roles[below(d, sizeof(roles) / sizeof(roles[0]))];
}

/* Spread over all scales from one hop to `most_ns`. */
static inline uint64_t
span(struct drawer *d, uint64_t most_ns)
{
	return 1 + below(d, 1 + (most_ns >> below(d, 10)));
}

/* Its faults last for a time, or for some steps, or until the horizon. */
static inline void
step_next(struct drawer *d)
{
	struct fault *s = &d->step;
	s->step++;
	s->cue = (uint8_t)__builtin_ctzll(one_of(d, d->cues));
	s->lag_ns = s->cue == CUE_TIME ? span(d, 6 * d->timeout_ns)
		    : chance(d, 60)    ? 0
				       : below(d, 8 * d->model->delay_ns);
	s->until = chance(d, 35) ? 0 : (uint8_t)(s->step + 1 + below(d, chance(d, 80) ? 3 : 30));
	s->end_ns = s->until != 0 ? 1000 * d->timeout_ns : span(d, 10 * d->timeout_ns);
}

static inline void
add(struct drawer *d, struct fault f)
{
	f.step = d->step.step;
	f.cue = d->step.cue;
	f.lag_ns = d->step.lag_ns;
	if (f.end_ns == 0) {
		f.end_ns = d->step.end_ns;
		f.until = d->step.until;
	}
	schedule_add(&d->sim->schedule, &f);
}

static inline enum fault_kind
off_kind(const struct drawer *d)
{
	return d->model->durable ? FAULT_POWER : FAULT_CRASH;
}

/* swarm_focus.c: draws all steps of a focused run. */
void swarm_focus_draw(struct drawer *d);

#endif
