/* SPDX-License-Identifier: Apache-2.0 */
/* Whether the records of a YCSB workload fit the application's memory. Pure; start only. */
#ifndef OSKR_ENGINE_LOAD_YCSB_FIT_H
#define OSKR_ENGINE_LOAD_YCSB_FIT_H

#include "config/options.h"

/* After options_resolve(). Returns 0, or -EINVAL with a line that names the remedy. */
int ycsb_fit_check(const struct options *options, const struct options_program *program,
    struct config_error *error);

#endif
