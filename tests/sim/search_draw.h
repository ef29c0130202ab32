/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The adversary of a search: a small cluster, its liars, and phases of steps, which are added to
 * sim->cued while the cluster runs. Each branch has habits that it mostly keeps, so that the same
 * kind of fault strikes several times in a row. Names no protocol. One run per process at a time.
 */
#ifndef OSKR_TESTS_SIM_SEARCH_DRAW_H
#define OSKR_TESTS_SIM_SEARCH_DRAW_H

#include "sim.h"

enum {
	SEARCH_REPLICAS_MAX = 16,
	SEARCH_SEEDS_APART =
	    1000000, /* a cluster's seed is the search's times this, plus its number */
	SEARCH_CROWDS_FIRST = 800000,	 /* clusters from this number on have many clients */
	SEARCH_LONG_LOGS_FIRST = 850000, /* and from this one on, behind a sequencer, long logs */
	SEARCH_ATTACKS_FIRST = 900000,	 /* clusters from this number on are those of attack.h */
	SEARCH_INTERVAL_FULL = 1024,	 /* the longest checkpoint interval that is drawn */
};

enum search_liars { SEARCH_LIARS_SILENT, SEARCH_LIARS_GO_ON };

/* As swarm_configure(). It keeps a given `drive`. The result may be for attack_configure(). */
const struct sim_config *search_configure(const struct sim_config *given);
/* Draws sim->schedule: the liars and their twins. The functions below continue that run. */
void search_cast_draw(struct sim *sim);

/* Are there step numbers left for another phase and an ending? */
bool search_has_room(void);
void search_phase_draw(uint64_t seed);
/* Is an ending due in which liars go on? Always if the last phase has begun a lasting lie. */
bool search_liars_may_go_on(void);
/* The last steps before the network heals. */
void search_ending_draw(uint64_t seed, enum search_liars liars);

/* The pairs of a leader and a partition; and a round with one of them. */
uint32_t search_twins_choices(void);
void search_twins_draw(uint32_t choice);

#endif
