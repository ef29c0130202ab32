/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The serving side of state transfer: answers fetches at a bounded rate, and holds checkpoints for
 * those who fetch. Private to transfer.c, whose struct it shares. One core.
 */
#ifndef OSKR_ENGINE_SOURCE_H
#define OSKR_ENGINE_SOURCE_H

#include "engine/state/transfer.h"

/* Takes a proven, well-formed FETCH. */
void source_take(struct transfer *t, uint64_t now_ns, const struct message *m);

/* Writes the next message of the answer to one peer. False: none is due. */
bool source_write(struct transfer *t, uint64_t now_ns, struct outbox *out);

/* When one is due: now_ns or later; TIME_NEVER. */
uint64_t source_deadline(const struct transfer *t, uint64_t now_ns);

#endif
