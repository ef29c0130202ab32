/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The time of day, for what replicas agree on (engine/api/batch.h): the kernel is asked for
 * it ten times a second, and in between the clock of the poll loop goes on from there. So
 * it follows when the host's clock is set. Belongs to one node, on its lcore.
 */
#ifndef OSKR_LCORE_WALL_H
#define OSKR_LCORE_WALL_H

#include <stdint.h>

#include "engine/base/check.h"
#include "engine/base/systime.h"

#define WALL_ASK_NS 100000000ull

struct wall {
	uint64_t asked_ns;  /* when, by the loop's clock; 0: never */
	uint64_t offset_us; /* from the loop's clock to the time of day, modulo 2^64 */
};

/* Asks the kernel: at start. */
static inline uint64_t
wall_read_us(void)
{
	return systime_us(CLOCK_REALTIME);
}

/* Microseconds since 1970. now_ns is not 0 and never goes back. */
static inline uint64_t
wall_now_us(struct wall *w, uint64_t now_ns)
{
	if (__builtin_expect(now_ns - w->asked_ns >= WALL_ASK_NS || w->asked_ns == 0, 0)) {
		w->offset_us = wall_read_us() - now_ns / 1000;
		w->asked_ns = now_ns;
	}
	return now_ns / 1000 + w->offset_us;
}

#endif
