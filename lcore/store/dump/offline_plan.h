/* SPDX-License-Identifier: Apache-2.0 */
/* What a replica was started with, as far as replay needs it, from its data directory alone. */
#ifndef OSKR_LCORE_DUMP_OFFLINE_PLAN_H
#define OSKR_LCORE_DUMP_OFFLINE_PLAN_H

#include "engine/store/epoch/agent.h"
#include "lcore/store/member/stage.h"

struct offline_plan {
	struct data data; /* its folder and manifest are the caller's to set */
	struct program_state program;
	struct plan plan;
	/* Of a member of `oskr start`: */
	struct agent *agent; /* NULL: it is none */
	struct notary notary;
	struct stage *stage;
	struct epoch_opening opening;
	uint32_t index; /* in that epoch; CONFIGURATION_NOBODY: it has no journal there */
};

/* The plan of the state's layout, and of the journal beside the snapshots. */
bool offline_plan_make(struct offline_plan *p);

/* For a member: the plan of this epoch. stage->folder has its journal, below the folder `replica`.
 */
bool offline_plan_epoch(struct offline_plan *p, uint64_t epoch, const char *replica);

void offline_plan_free(struct offline_plan *p);

#endif
