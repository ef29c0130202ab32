/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The sequencer of ordered unreliable multicast (NOPaxos, OSDI'16, section 3): it sends each
 * request on to all replicas with the next number of its session. Some may be lost on the way, and
 * receivers see which: numbers have no holes. It keeps nothing, knows no keys and judges nothing.
 *
 *     client      sequencer      replicas
 *       REQUEST ->     ORDERED ->       (session, number), and the request as a batch
 *                      TICK ->          "that was all so far", while nobody asks
 *                   <- SESSION          the leader of a view wants its requests numbered
 *                   <- TICK             a replica's clock, where a stamp has probed it (clocks.h);
 *                                       seq: 0, or 1 + the replica whose answer the leader relays
 *
 * A session is a view, and begins with number 1. Each stamp names the sequencer's life, too: one
 * that was restarted begins the same session anew, and replicas go by the life that their leader
 * has told them. So it needs no memory.
 *
 * An overloaded leader has it *divert* requests (sequenced/admission.c). An ORDERED without a
 * number then takes each request to the leader alone, and another brings a batch back for a number.
 *
 * A batch is one request, as in a switch; in software it can have several that came in one burst:
 * up to batch_count_max, and no more than a frame holds. What is not authentic to some replica
 * delays all others of its batch. So a replica names its client, whose requests are then
 * numbered by themselves.
 *
 * Sequencer k is node `replicas_count + k` in `sender` and in masks of receivers. One machine, on
 * one core.
 */
#ifndef OSKR_PROTOCOLS_CFT_SEQUENCER_H
#define OSKR_PROTOCOLS_CFT_SEQUENCER_H

#include "engine/api/protocol.h"

/* In place of the digest of an ORDERED and a TICK; view: the session, seq: the number. */
struct sequencer_stamp {
	uint64_t life;
	uint64_t probe_ns; /* not 0: replicas answer with their clocks; see struct clocks_answer */
	uint64_t nonce;
	uint32_t deaf;	  /* 1: for some ticks no SESSION has come, and nothing to number */
	uint16_t dropped; /* 1: requests were dropped while the time was unknown; now it is known */
	uint16_t scarce;  /* 1: too few answer, so the leader is to relay the probe and answers */
};
static_assert(sizeof(struct sequencer_stamp) == 32, "takes the digest's place");

enum sequencer_admission {
	SEQUENCER_UNCHANGED,
	SEQUENCER_DIVERT,
	SEQUENCER_RESUME,
	SEQUENCER_BEGIN_DIVERTED, /* like UNCHANGED, but a session that it opens diverts at once */
};

/* In place of the digest of a SESSION; view: the session. */
struct sequencer_order {
	uint64_t life;	/* the sender's: see viewstamped/recover.c */
	uint64_t more;	/* requests at a number that the replicas take, beside the first */
	uint64_t apart; /* 1 + a client, whose request was bad in a batch; 0: it is the leader, who
			   wants this session */
	uint64_t admission; /* enum sequencer_admission */
};
static_assert(sizeof(struct sequencer_order) == 32, "takes the digest's place");

extern const struct machine sequencer_machine;

/* Sequencer `index` as a receiver. */
static inline replica_set
sequencer_bit(const struct protocol_config *config, uint64_t index)
{
	return replica_bit(config->replicas_count + index % config->sequencers_count);
}

static inline replica_set
sequencers_all(const struct protocol_config *config)
{
	return set_range(config->replicas_count, config->sequencers_count);
}

#endif
