/* SPDX-License-Identifier: Apache-2.0 */
/* Access to the state of simulated replicas of the VR family. One thread. */
#ifndef OSKR_TESTS_VR_RIG_H
#define OSKR_TESTS_VR_RIG_H

#include "tests/support/scenario_rig.h"

#include "protocols/cft/viewstamped/replica.h"

static inline const struct vr *
replica(const struct sim *sim, uint16_t node)
{
	return node_machine(&sim->nodes[node], 0);
}

/*
 * As if `to` had just received the late RECOVERY of a start of `node` that crashed while it
 * recovered, with a higher life than the present one. The simulator causes no such crash.
 */
static inline bool
ended_life_arrives(struct sim *sim, uint16_t node, uint16_t to)
{
	struct vr *r = node_machine(&sim->nodes[to], 0);
	r->lives[node] = 2 * replica(sim, node)->lives[node];
	return true;
}

#endif
