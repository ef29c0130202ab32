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

enum { SWARM_SLOW_PART = 4 }; /* of the view timeout: a write to a disk that stays slow */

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
/* A message leaves, which may be a cue. */
void swarm_sent(struct sim *sim, const struct sim_passage *passage);

#endif
