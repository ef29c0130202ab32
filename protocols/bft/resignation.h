/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A leader that is about to stop says so, and the others' view timers expire at once. Safety never
 * depends on timers, and a faulty leader can make them expire anyway by falling silent.
 *
 * The leader may also name a later successor, because those in between are down. Liars could pass
 * the lead among themselves that way. So at most f replicas are skipped, and after a skip the next
 * f + 1 leaders, one of whom is correct, all get their turn. Only the replicas that were told
 * know of a skip, so with f > 1 every fourth rotation skips only those that are silent.
 *
 * A resignation travels as a heartbeat with a flag, which earlier releases take for a
 * plain one. Views are counted in leaders' turns. Part of struct heartbeat; one core.
 */
#ifndef OSKR_PROTOCOLS_BFT_RESIGNATION_H
#define OSKR_PROTOCOLS_BFT_RESIGNATION_H

#include "protocols/common/member.h"

/* In place of the heartbeat's digest. */
struct resignation_note {
	uint64_t view;	/* that the sender leads */
	uint64_t turns; /* until its successor's */
	uint64_t zero[2];
};
static_assert(sizeof(struct resignation_note) == 32, "a digest's place");

struct resignation {
	struct resignation_note own;
	uint32_t sends_left; /* copies of `own`, in case some are lost */
	uint64_t send_ns;
	uint64_t target;    /* views below this one are given up, ... */
	uint64_t until_ns;  /* ... for one view timeout */
	uint64_t skip_from; /* the first view whose leader may skip replicas */
	replica_set
	    senders; /* mask: replicas that resigned, this one included; the owner clears it */
};

enum { RESIGNATION_SENDS = 4 };

/* The leader of the present `view` wants it ended, `turns` ahead. Returns the view to go to. */
uint64_t resignation_grant(
    struct resignation *s, const struct member *me, uint64_t view, uint64_t turns);

/* Acts on the authentic resignation in `h`, if its sender leads the present `view`. */
void resignation_take(
    struct resignation *s, const struct member *me, uint64_t view, const struct message_header *h);

/* This replica, in `view`, resigns: see machine.step_down. */
void resignation_begin(
    struct resignation *s, const struct member *me, uint64_t view, uint16_t successor);

/* Writes the next copy's note into its header, and acts on it here. */
void resignation_write(
    struct resignation *s, const struct member *me, uint64_t view, struct message_header *h);

/* When the next copy is due. */
static inline uint64_t
resignation_deadline(const struct resignation *s)
{
	return s->sends_left > 0 ? s->send_ns : TIME_NEVER;
}

/* Does the timer of `view` count as expired? */
static inline bool
resignation_ends(const struct resignation *s, const struct member *me, uint64_t view)
{
	return __builtin_expect(view < s->target, 0) && me->now_ns < s->until_ns;
}

#endif
