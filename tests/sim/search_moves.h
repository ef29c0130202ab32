/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a search, and those of its moves that depend on no habit. See search_draw.h. */
#ifndef OSKR_TESTS_SIM_SEARCH_MOVES_H
#define OSKR_TESTS_SIM_SEARCH_MOVES_H

#include "swarm_drawer.h"

enum { OPEN_TIMEOUTS = 5000 }; /* the length of a fault that a later step ends */

/* Begins a step at once. Its faults end when the step `length` further on begins. */
static inline void
step_now(struct drawer *d, uint32_t length)
{
	d->step = (struct fault){
	    .step = (uint8_t)(d->step.step + 1),
	    .until = (uint8_t)(d->step.step + 1 + length),
	    .end_ns = OPEN_TIMEOUTS * d->timeout_ns,
	};
}

static inline enum fault_cue
any_cue(struct drawer *d)
{
	return (enum fault_cue)set_first(one_of(d, d->cues));
}

/* A step without faults. */
static inline void
wait_for(struct drawer *d, enum fault_cue cue)
{
	step_now(d, 1);
	d->step.cue = (uint8_t)cue;
	d->step.lag_ns = cue == CUE_TIME ? span(d, 4 * d->timeout_ns) : 0;
	add(d, (struct fault){.kind = FAULT_LOAD});
}

static inline void
wait_ns(struct drawer *d, uint64_t lag_ns)
{
	step_now(d, 1);
	d->step.lag_ns = lag_ns;
	add(d, (struct fault){.kind = FAULT_LOAD});
}

static inline void
lasting_add(struct drawer *d, struct fault f)
{
	f.end_ns = FAULT_NEVER;
	add(d, f);
}

/* Replicas lose their memory one after another, until few have witnessed how the view began. */
void search_rolling_move(struct drawer *d);
/* Clients pause during a change of leader, and ask before the new one has committed anything. */
void search_handover_move(struct drawer *d);
/* A replica gets no batches, or nothing of one peer, while the others work and then change views.
 */
void search_starvation_move(struct drawer *d);
/* The replica with the wrong clock gets to lead. */
void search_clock_move(struct drawer *d);
/* search_lies.c: the mode's generator writes the liars' histories. */
void search_puppets_move(struct drawer *d);
/* search_lies.c: the same while correct replicas are away for long, so quorums need the liars. */
void search_absence_move(struct drawer *d);

/* Endings: no phase can follow them. */

/* Skips so many steps that all faults end which a step ends. */
void search_earlier_faults_end(struct drawer *d);
/* Replies are lost, so no request is new. A replica is set apart, and then another one fails. */
void search_idle_ending(struct drawer *d);
/* A laggard catches up faster than its disk, and loses power. Liars repeat what it claimed. */
void search_setback_ending(struct drawer *d);
/* Only a laggard learns that a view has begun on the longest log. The next view bypasses both. */
void search_orphan_ending(struct drawer *d);
/* Writes take several timeouts. Then the disks recover, backups restart, and the leader fails. */
void search_disks_ending(struct drawer *d);
/* Views fail until the timeout is long. Then the leader gets stuck, but still answers probes. */
void search_outage_ending(struct drawer *d);
/* A node's links lose their long frames or grow slow, for good. Its short messages still arrive. */
void search_degradation_ending(struct drawer *d);
/* Batches take several timeouts, while all other messages are quick. */
void search_batches_ending(struct drawer *d);
/* A replica leaves a view alone and forgets that. Liars remind it, and then the view fails. */
void search_reflection_ending(struct drawer *d);
/* A clock is off by seconds, and another replica is away for longer than that. */
void search_clock_ending(struct drawer *d);
/* search_lies.c: the liars take over a working cluster, and keep to one policy for good. */
void search_policy_move(struct drawer *d);
/* search_lies.c: liars copy or replay the messages of some type. */
void search_copying_draw(struct drawer *d);
/* search_lies.c: a replica falls behind, and liars copy or replay its fetches. */
void search_laggard_ending(struct drawer *d);
/* search_lies.c: disks, links or batches are slow, and the liars repeat the same few lies. */
void search_obstruction_ending(struct drawer *d);
/* Those lies, from the present step on. */
void search_persistent_lies_draw(struct drawer *d);
/* search_fairness.c: at full load, a client node or a replica is at a disadvantage. */
void search_fairness_ending(struct drawer *d, bool liars_go_on);

#endif
