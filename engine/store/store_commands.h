/* SPDX-License-Identifier: Apache-2.0 */
/* What each command does: one function, or one for a few that differ by their id. */
#ifndef OSKR_ENGINE_STORE_COMMANDS_H
#define OSKR_ENGINE_STORE_COMMANDS_H

struct store_call;

#define COMMAND(number, id, handler, ...) void handler(struct store_call *c);
#include "engine/store/command_table.h"

#endif
