/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The workload `own`: what an application out of a file (engine/apps/app_file.h) writes and judges
 * itself; random bytes, and no judgement, where it does not. See workload.h.
 */
#ifndef OSKR_ENGINE_WORKLOAD_OWN_H
#define OSKR_ENGINE_WORKLOAD_OWN_H

#include "engine/load/workload.h"

/* As workload_open(), after app_file_load(); the part common to all is checked. */
struct workload *workload_own_open(const struct workload_config *config, char *error);

/* What was wrong with the first answer that was, in all such workloads of the process; NULL. */
const char *workload_own_fault(void);

#endif
