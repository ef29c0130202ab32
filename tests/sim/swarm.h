/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The presets `swarm` and `swarm-lies`. A seed picks a subset of all kinds of faults and cues
 * (swarm testing), small capacities, an application, and whether there are disks. Its schedule is
 * a sequence of steps: each waits for a cue, such as a rare message or a write, and then strikes
 * a role, such as the leader or the replica that gave the cue. The horizon follows the last step;
 * lasting faults stay, and the service bound applies. Names no protocol. One thread.
 */
#ifndef OSKR_TESTS_SIM_SWARM_H
#define OSKR_TESTS_SIM_SWARM_H

#include "sim.h"

enum { SWARM_SLOW_PART = 4 };	 /* of the view timeout: a write to a disk that stays slow */
enum { SWARM_DISTANT_PART = 6 }; /* of the view timeout: the delay of a node that is far away */

#define PICK(random, ...)                               \
	((const uint32_t[]){__VA_ARGS__})[random_below( \
	    random, sizeof((const uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t))]

/* An option that the user gave stays. sim_draw.c leaves both kinds alone. */
static inline void
option_set(struct options *o, uint32_t option, uint32_t *field, uint32_t value)
{
	if (!options_given(o, option))
		*field = value;
	o->given |= (option_mask)1 << option;
}

/* swarm_sizes.c: draws what the options leave open. Valid until the next call. */
const struct sim_config *swarm_configure(const struct sim_config *given);
/* A third of the unfocused runs: more clients, the least capacities, and steps that fill them. */
bool swarm_is_strained(enum preset preset, uint64_t seed);
/* Lowers capacities of the plan, before nodes are opened. */
void swarm_capacities_draw(struct sim *sim);

/* swarm_draw.c: draws sim->schedule. */
void swarm_schedule_draw(struct sim *sim, const struct fault_model *model);

/* swarm_focus.c: three in eight runs without liars aim all their steps at a minority. */
bool swarm_is_focused(enum preset preset, uint64_t seed);

/* swarm.c: moves the faults that have steps from sim->schedule to sim->cued. */
void swarm_steps_take(struct sim *sim);
/* Plays those steps under load: the `drive` of struct sim_config. */
void swarm_drive(struct sim *sim);
/* Its first part: plays the steps that have been added to sim->cued since the last call. */
void swarm_play(struct sim *sim);
/* For faults that are drawn while the run goes on: starts one, unless it would exceed f. */
void swarm_fault_start(struct sim *sim, struct fault f);
/* Replaces the roles in a mask by the replicas that have them now. */
replica_set swarm_roles_resolve(const struct sim *sim, replica_set mask);

struct swarm_wait {
	enum fault_cue cue; /* ends the wait early, unless it is CUE_TIME */
	uint64_t most_ns;
	uint64_t operations; /* that clients ask for at once */
	uint64_t seed;
	replica_set hurried; /* their timer clocks leap by a quarter of the view timeout ... */
	uint64_t every_ns;   /* ... so often */
};

void swarm_wait(struct sim *sim, const struct swarm_wait *wait);
/* A message leaves, which may be a cue. */
void swarm_sent(struct sim *sim, struct sim_passage *passage);

#endif
