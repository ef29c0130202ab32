/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for scripts and functions (docs/redis/scripts.md), for store.c. One executor. */
#ifndef OSKR_ENGINE_SCRIPT_COMMANDS_H
#define OSKR_ENGINE_SCRIPT_COMMANDS_H

#include "engine/store/store_call.h"

void store_eval(struct store_call *c);
void store_script(struct store_call *c);
void store_script_next(struct store_call *c);
void store_fcall(struct store_call *c);
void store_function(struct store_call *c);

#endif
