/* SPDX-License-Identifier: Apache-2.0 */
/* The end of a run: its summary, result files and exit status. Main thread. */
#ifndef OSKR_LCORE_RESULTS_H
#define OSKR_LCORE_RESULTS_H

#include "lcore/run/program.h"

/* Prints and writes what the options ask for. Returns the exit status. */
int program_results(const struct program_state *p, struct cluster *cluster);

#endif
