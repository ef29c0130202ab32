/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Slows writes down while they change the state faster than a lagging replica can fetch it.
 * Otherwise its transfer would chase each new checkpoint for as long as the load lasts.
 *
 * The rate is halved every second until the replica has caught up. The limit is applied before
 * requests reach the protocol, so no view timer notices it. A faulty replica may never catch up;
 * a credit therefore confines throttling to a tenth of the time. Pure; the front end's lcore.
 */
#ifndef OSKR_LCORE_THROTTLE_H
#define OSKR_LCORE_THROTTLE_H

#include <stdint.h>

enum {
	THROTTLE_TICK_NS = 1000000000,
	THROTTLE_LEVEL_MAX = 5,
	THROTTLE_WAIT_NS_MAX = 1500000000, /* no request is held back for longer */
};

/* Work is counted in commands, plus one per KiB of them. */
struct throttle {
	uint32_t level;	    /* the rate is base_rate >> level; 0: there is no limit */
	uint64_t base_rate; /* work per tick without a limit */
	uint64_t work;	    /* admitted since the last tick */
	uint64_t tick_ns;   /* when throttle_tick() is due */
	uint64_t next_ns;   /* when the next write may go */
	uint64_t credit_used;
};

/* `outpaced`: a replica reports that writes outrun its transfer. `state_mib` scales the credit. */
void throttle_tick(struct throttle *t, uint64_t now_ns, bool outpaced, uint64_t state_mib);

/* May a write that has waited since `asked_ns` go now? */
static inline bool
throttle_admits(const struct throttle *t, uint64_t now_ns, uint64_t asked_ns)
{
	return t->level == 0 || now_ns >= t->next_ns || now_ns - asked_ns >= THROTTLE_WAIT_NS_MAX;
}

/* Accounts for a write that has been sent. */
void throttle_charge(struct throttle *t, uint64_t now_ns, uint64_t work);

#endif
