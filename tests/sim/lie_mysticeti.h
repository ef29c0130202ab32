/* SPDX-License-Identifier: Apache-2.0 */
/* What a lying author of a DAG says. */
#ifndef OSKR_TESTS_SIM_LIE_MYSTICETI_H
#define OSKR_TESTS_SIM_LIE_MYSTICETI_H

#include "sim.h"

extern const struct sim_lies mysticeti_lies;

#endif
