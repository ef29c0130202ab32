/* SPDX-License-Identifier: Apache-2.0 */
#ifndef OSKR_TESTS_SIM_LIE_AUTOBAHN_H
#define OSKR_TESTS_SIM_LIE_AUTOBAHN_H

#include "sim.h"

/* What a lying replica of Autobahn says. */
extern const struct sim_lies autobahn_lies;

#endif
