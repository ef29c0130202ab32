/* SPDX-License-Identifier: Apache-2.0 */
/* Lets a scenario's liar keep one message of each sender, and replay it. One thread. */
#ifndef OSKR_TESTS_SCENARIO_REPLAY_H
#define OSKR_TESTS_SCENARIO_REPLAY_H

#include "tests/support/scenario_rig.h"

enum { REPLAY_SENDERS_MAX = 8, REPLAY_DELAY_NS = 20000 };

static uint64_t replay_messages[REPLAY_SENDERS_MAX][128];

/* A rule's `like`: keeps the message in place of its sender's previous one. */
static inline bool
replay_keep(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	check(h->sender < REPLAY_SENDERS_MAX && h->size <= sizeof(replay_messages[0]));
	memcpy(replay_messages[h->sender], h, h->size);
	return true;
}

static inline const struct message_header *
replay_kept(uint16_t sender)
{
	return (const void *)replay_messages[sender];
}

/* Messages that are posted at one time arrive in order, in one burst. No rule sees them. */
static inline void
replay_post(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct arrival arrival = {.at_ns = sim->now_ns + REPLAY_DELAY_NS,
	    .packet = packet_make(h, h->size),
	    .from = set_first(sim->liars),
	    .to = to};
	network_post(&sim->network, &arrival);
}

/* The `like` of a rule that drops: the message arrives, and right after it the kept one. */
static inline bool
replay_after(struct sim *sim, const struct message_header *h, uint16_t to)
{
	replay_post(sim, h, to);
	replay_post(sim, replay_kept(h->sender), to);
	return true;
}

/* The same in the other order. */
static inline bool
replay_before(struct sim *sim, const struct message_header *h, uint16_t to)
{
	replay_post(sim, replay_kept(h->sender), to);
	replay_post(sim, h, to);
	return true;
}

#endif
