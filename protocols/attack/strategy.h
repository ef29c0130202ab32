/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What faulty nodes with a common goal do, in any Byzantine mode. A strategy knows only the
 * protocol's traits and the headers of messages, and lasts through all views. It makes decisions,
 * which its owner carries out. Pure; no part of the protocols' library.
 */
#ifndef OSKR_PROTOCOLS_ATTACK_STRATEGY_H
#define OSKR_PROTOCOLS_ATTACK_STRATEGY_H

#include "engine/api/protocol.h"

enum strategy_kind {
	STRATEGY_SLOW,	     /* proposals leave late, but within the timeout */
	STRATEGY_CENSOR,     /* one client's requests are ignored */
	STRATEGY_DARK,	     /* the victims hear nothing from faulty replicas, nor do clients */
	STRATEGY_EQUIVOCATE, /* the victims are proposed other batches */
	STRATEGY_READS,	     /* a reply to a read is whichever completes a quorum */
	STRATEGY_MACS,	     /* clients send requests that only the next leader can authenticate */
	STRATEGY_MACS_BACKUPS, /* clients send requests that only f + 1 backups can authenticate */
	STRATEGY_FILL,	       /* the victims get rival proposals for all slots and later views */
	STRATEGIES_COUNT,
};

#define STRATEGY_DROPPED UINT64_MAX

struct strategy {
	const struct protocol_traits *traits;
	const struct protocol_config *config;
	uint32_t kinds;	     /* mask of enum strategy_kind */
	replica_set faulty;  /* mask of replicas */
	replica_set victims; /* mask of at most f correct replicas */
	uint64_t delay_ns;   /* of a slow proposal */
	bool alternates;     /* only odd slots are late, and the even ones wait behind them */
	bool staggers;	     /* the victims get the whole delay, the others half; no votes */
	bool votes_late;     /* the delay is that of votes, and proposals are on time */
	uint16_t censored;   /* a client slot */
};

/* A message's sender and receiver: a replica's bit, or 0 for any other node. */
struct strategy_link {
	replica_set from;
	replica_set to;
};

/* The correct replicas' replies to one client's latest read. Zero at first. */
struct strategy_read {
	uint64_t timestamp;
	replica_set voters;
	uint8_t digests32[SET_BITS][32];
};

const char *strategy_name(enum strategy_kind kind);

static inline bool
strategy_has(const struct strategy *s, enum strategy_kind kind)
{
	return (s->kinds >> kind & 1) != 0;
}

/* How long a faulty sender or receiver holds this message back, or STRATEGY_DROPPED. */
uint64_t strategy_delay_ns(
    const struct strategy *s, struct strategy_link link, const struct message_header *h);

/* Sees a correct replica's message to a client. True: all faulty replicas send the same. */
bool strategy_seconds(
    const struct strategy *s, struct strategy_read *read, const struct message_header *h);

/*
 * For how many of the following slots the victims get a copy of this message of a faulty replica.
 * Each is sent twice: the second time for strategy_fill_view().
 */
uint32_t strategy_fill_count(const struct strategy *s, const struct message_header *h);
/* A later view with the same leader, another one for each `distance` from the slot of `h`. */
uint64_t strategy_fill_view(
    const struct strategy *s, const struct message_header *h, uint32_t distance);

/* The replicas at which a faulty client's MACs hold, to make `view` fail. */
replica_set strategy_valid_macs(const struct strategy *s, uint16_t instance, uint64_t view);

#endif
