/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The memory outside the replicated state that scripts and large answers need. A replica cannot
 * refuse an ordered operation, so this is mapped when a store is opened. Only what has been used is
 * resident.
 *
 * A process has a workspace for each open store, and a thread borrows any one for an operation.
 * Stores on one thread therefore share their resident memory and compiled scripts. Any core.
 */
#ifndef OSKR_ENGINE_WORKSPACE_H
#define OSKR_ENGINE_WORKSPACE_H

#include "engine/store/command.h"

enum { WORKSPACE_SANDBOX_SIZE = 133 << 20 };

/* Aligned to 4 GiB, for engine/store/script/sandbox.h. Zero at first, and then as it was left. */
struct workspace {
	uint8_t sandbox[WORKSPACE_SANDBOX_SIZE];
	uint8_t answer[COMMANDS_ANSWER_SIZE_MAX];
	uint8_t upload[COMMANDS_UPLOAD_SIZE_MAX];
	uint8_t value[COMMAND_VALUE_SIZE_MAX]; /* that one command computes */
};

/* For a store that is being opened. False: not enough memory. */
bool workspace_reserve(void);

/* For one that is closed. The mapping stays, for the next store. */
void workspace_release(void);

/* Never fails while a store is executing. Pairs of these may nest, and get the same workspace. */
struct workspace *workspace_borrow(void);
void workspace_return(void);

/* Gives the pages of a used buffer back to the kernel, if it is large. */
void workspace_trim(uint8_t *buffer, uint32_t size);

#endif
