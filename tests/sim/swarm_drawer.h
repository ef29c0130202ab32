/* SPDX-License-Identifier: Apache-2.0 */
/* What the files that draw a swarm's schedule share. See swarm.h. One thread. */
#ifndef OSKR_TESTS_SIM_SWARM_DRAWER_H
#define OSKR_TESTS_SIM_SWARM_DRAWER_H

#include "swarm.h"

#define HOUR_US UINT64_C(3600000000)

#define ANY_OF(d, list) (list)[below(d, sizeof(list) / sizeof((list)[0]))]

struct drawer {
	struct random random;
	struct sim *sim;
	struct schedule *schedule; /* where faults are added */
	const struct fault_model *model;
	uint64_t timeout_ns;
	replica_set replicas; /* masks of nodes */
	replica_set clients;
	replica_set sequencers;
	replica_set all;
	replica_set liars;
	replica_set victim;	 /* a replica that is struck more often, so that faults compound */
	replica_set wrong_clock; /* the one host whose time of day may be wrong */
	uint64_t cues;		 /* the run's subset, mask */
	uint64_t kinds;		 /* the same, of the kinds of steps */
	bool clients_lie;	 /* the last client node may */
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

static inline replica_set
one_of(struct drawer *d, replica_set mask)
{
	for (uint64_t left = below(d, set_count(mask)); left > 0; left--)
		mask &= mask - 1;
	return mask & -mask;
}

/* A subset that is not empty. */
static inline replica_set
some_of(struct drawer *d, replica_set mask)
{
	replica_set some = nodes_some(&d->random, mask);
	return some != 0 ? some : one_of(d, mask);
}

static inline replica_set
target(struct drawer *d)
{
	const replica_set roles[] = {ROLE_LEADER, ROLE_LEADER, ROLE_ACTOR, ROLE_ACTOR, ROLE_PEER,
	    d->victim, d->victim, one_of(d, d->replicas)};
	return roles[below(d, sizeof(roles) / sizeof(roles[0]))];
}

static inline replica_set
twins_of(const struct drawer *d)
{
	return d->all & ~d->replicas & ~d->clients & ~d->sequencers;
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
	s->cue = (uint8_t)set_first(one_of(d, d->cues));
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
	schedule_add(d->schedule, &f);
}

static inline enum fault_kind
off_kind(const struct drawer *d)
{
	return d->model->durable ? FAULT_POWER : FAULT_CRASH;
}

/* swarm_draw.c: a drawer for sim->schedule, with the run's subsets. `model` stays with it. */
struct drawer swarm_drawer(struct sim *sim, const struct fault_model *model);
/* The victim, the liars, the node with a wrong clock, and each disk's speed. */
void swarm_parts_draw(struct drawer *d);
/* Draws the subsets of cues and kinds anew. */
void swarm_subsets_draw(struct drawer *d);
/* One step with faults of the run's kinds, and perhaps a lie. */
void swarm_step_draw(struct drawer *d);
/* A lie of all liars, in the present step. */
void swarm_lie_draw(struct drawer *d);
/* Some steps that fill capacities. */
void swarm_strains_draw(struct drawer *d);
/* The last steps: a blackout, and lasting faults. */
void swarm_ending_draw(struct drawer *d);

/* swarm_focus.c: one round of a focused run. Returns the minority. */
replica_set swarm_round_draw(struct drawer *d);
/* Lasting faults in the present step, after which the quorum needs the minority. */
void swarm_dependence_draw(struct drawer *d, replica_set minority);
void swarm_uneven_draw(struct drawer *d);
/* Draws all steps of a focused run. */
void swarm_focus_draw(struct drawer *d);

/* search_lies.c: other batches or certificates, or invented messages, in the present step. */
void search_lie_draw(struct drawer *d);
/* Liars go on voting, but for good ignore clients, or some replicas, or one type of message. */
void search_reticence_draw(struct drawer *d);

#endif
