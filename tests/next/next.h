/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Turns the files that write or read a list's version into those of an imagined next release. It
 * has one more commands version, in which SETNX behaves as GETSET: a change of state and reply.
 * The compiler includes this before each of them.
 */
#ifndef OSKR_TESTS_NEXT_H
#define OSKR_TESTS_NEXT_H

#define commands_begin commands_begin_present
#include "engine/store/command.h"
#undef commands_begin

enum { NEXT_PRESENT = COMMANDS_VERSION };
#define COMMANDS_VERSION (NEXT_PRESENT + 1)
#define store_setnx	 next_setnx

static inline uint32_t
commands_begin(uint8_t *op, uint8_t flags)
{
	uint32_t size = commands_begin_present(op, flags);
	commands_version_set(op, COMMANDS_VERSION);
	return size;
}

#endif
