/* SPDX-License-Identifier: Apache-2.0 */
/* What executor.c and executor_epoch.c share. The executor's core. */
#ifndef OSKR_ENGINE_EXECUTOR_EPOCH_H
#define OSKR_ENGINE_EXECUTOR_EPOCH_H

#include "engine/state/executor.h"

struct state_options executor_state_options(const struct executor_options *options);

/* Runs a system operation, unless it ran before. `result` names its client and timestamp. */
void executor_system_run(
    struct executor *executor, const struct app_op *op, uint8_t *reply, struct result *result);

/* False: `result` does not name the last system operation of a seat. */
bool executor_system_recall(struct executor *executor, struct result *result);

#endif
