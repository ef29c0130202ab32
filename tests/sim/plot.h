/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Faults that follow each other: what proofs of agreement turn on is seldom one
 * fault, but who knows what when the next one comes. A plot is a few steps (see
 * struct fault) of drawn kinds, in which the replicas have drawn parts. One thread.
 */
#ifndef OSKR_TESTS_SIM_PLOT_H
#define OSKR_TESTS_SIM_PLOT_H

#include "fault.h"

/* The number of a plot, for fault_model.plot; 0: there is none of that name. */
uint32_t plot_find(const char *name);

/* Adds a plot to the schedule. `faulty`: replicas that lie, or are lost for ever, beside it. */
void plot_draw(struct schedule *s, const struct fault_model *model, replica_set faulty);

#endif
