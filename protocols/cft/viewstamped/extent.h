/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds, from headers alone, the gap that release 0.2.0 could leave between a snapshot and a
 * journal of the VR family. For tools that run no replica; a start uses machine.has_gap. One core.
 */
#ifndef OSKR_PROTOCOLS_VR_EXTENT_H
#define OSKR_PROTOCOLS_VR_EXTENT_H

#include "protocols/cft/viewstamped/wire.h"

extern const struct protocol_survey vr_survey;

#endif
