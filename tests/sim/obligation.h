/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lemmas of liveness, for a mode's `state` hook: what a correct replica must achieve in bounded
 * time once the network has healed, even if no client waits for it. Only a search judges them. One
 * thread.
 */
#ifndef OSKR_TESTS_SIM_OBLIGATION_H
#define OSKR_TESTS_SIM_OBLIGATION_H

#include "sim.h"

struct lanes;

struct obligation {
	const char
	    *lapse; /* a string literal that continues "replica 1 ...", and names the lemma */
	uint16_t instance;
	bool open;
	uint64_t subject; /* such as a view or a slot; the time starts anew when it changes */
	uint64_t most_ns;
};

/* Call after every burst, whether or not it is open. */
void obligation_judge(struct sim_node *node, const struct obligation *o);
/* For every mode with data lanes. */
void obligation_lane_judge(struct sim_node *node, const struct lanes *lanes);
/* Runs until none is open. */
void obligation_await(struct sim *sim);

#endif
