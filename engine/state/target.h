/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Which checkpoint a state transfer fetches, and when a later one replaces it. Private to
 * transfer.c, whose struct it shares. One core.
 */
#ifndef OSKR_ENGINE_TARGET_H
#define OSKR_ENGINE_TARGET_H

#include "engine/state/transfer.h"

/* When the present target is to be left for a deferred one; TIME_NEVER. */
uint64_t target_deadline(const struct transfer *t);
void target_leave(struct transfer *t, uint64_t now_ns);

#endif
