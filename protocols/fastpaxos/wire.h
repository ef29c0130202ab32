/* SPDX-License-Identifier: Apache-2.0 */
/* What Fast Paxos adds to the messages of VR. */
#ifndef OSKR_PROTOCOLS_FASTPAXOS_WIRE_H
#define OSKR_PROTOCOLS_FASTPAXOS_WIRE_H

#include "protocols/cft/viewstamped/wire.h"

enum fastpaxos_type {
	/* The sender's life, then a value for each slot from seq on; 8 bytes each. */
	FASTPAXOS_VOTE = VR_TYPES_END,
	FASTPAXOS_TYPES_END,
};

enum {
	FASTPAXOS_NONE = 0,	  /* the value of an abstention, and of a no-op */
	FASTPAXOS_VOTES_MAX = 64, /* in one message */
};

/* Where acceptors resume after a collision: the request with number k belongs in slot base + k. */
struct fastpaxos_stream {
	uint64_t life; /* of the sequencer; 0: not known */
	uint64_t base; /* modulo 2^64 */
};

/* Follows struct sequenced_tail in a SYNC. */
struct fastpaxos_tail {
	struct fastpaxos_stream stream;
	uint64_t asked; /* phase 1a of the classic round, for the slots up to here */
};

#endif
