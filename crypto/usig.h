/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A simulated USIG (Unique Sequential Identifier Generator; Veronese et al., "Efficient Byzantine
 * Fault-Tolerance", IEEE TC 2013, 3.1): the trusted part of a replica that can send what it likes,
 * but not two messages with one number. A counter whose value goes into each proof: createUI gives
 * every value once, in order. The MAC is the prover's; here is who gets one.
 *
 * In hardware it would be out of the host's reach, and its key known to no host. This one is plain
 * software: it shows what a protocol does with a counter, and what that costs, and protects from
 * nobody who changes it. The paper's epoch is the life of the counter's memory. It is not written
 * down, for a replica that lost that memory stays out: see protocols/minbft/.
 *
 * The host keeps the proofs that it was given; this keeps the last few for it, since a message that
 * was sealed does not come back if the way to itself is full. One shard's, on one core.
 */
#ifndef OSKR_CRYPTO_USIG_H
#define OSKR_CRYPTO_USIG_H

#include "engine/api/message.h"

enum { USIG_GIVEN = 32 }; /* a power of two */

struct usig {
	uint64_t counter; /* the value given last; 0: none */
	uint64_t cost_ns; /* that a call takes, beside the MAC */
	struct message_header given[USIG_GIVEN];
};

void usig_open(struct usig *u, uint64_t cost_ns);

/*
 * The host starts again, and says which value it found last on its disk: the next one follows. A
 * real counter would know that itself. Values behind it may have been given before, in proofs that
 * nobody saw: for what has one leaves when it is on disk.
 */
void usig_resume(struct usig *u, uint64_t counter);

/*
 * createUI: may this header have a proof with its seq as the counter's value? Only the next value
 * may be taken; one that was given lately, by the very same header.
 */
bool usig_create(struct usig *u, const struct message_header *header);

/* Spends what a call is assumed to cost. */
void usig_take_time(const struct usig *u);

#endif
