/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The messages of data lanes (Giridharan et al., SOSP 2024, section 5.1), and the cuts that
 * consensus orders. All structures are little-endian and without padding. Constant.
 */
#ifndef OSKR_PROTOCOLS_LANES_WIRE_H
#define OSKR_PROTOCOLS_LANES_WIRE_H

#include "protocols/common/mutant.h"
#include "protocols/common/numbers.h"
#include "protocols/common/wire.h"

/* Offsets from protocol_traits.lanes_type. */
enum lanes_type {
	LANES_BATCH, /* signed; seq: its position; body: its parent's digest, and a batch */
	LANES_VOTE,  /* tips: the highest batches that the sender holds with their ancestors */
	LANES_POLL,  /* the tips of a proposal that the sender lacks; seq: a nonce */
	LANES_HAVE,  /* those that the sender has on disk; seq: that nonce; view: an address */
	/* view: a question_stamp(); seq: a lane and a position; digest: zero for any batch */
	LANES_FETCH,
	LANES_RECEIPT, /* to a client: see bft/intake.h */
	LANES_TYPES,
};

enum { LANES_FETCH_SHIFT = 56 }; /* of the lane in a FETCH's seq */

enum {
	LANES_BATCH_AT = 32,
	LANES_TIME_BLANK =
	    1, /* the time in a batch on the wire; it is executed at that of its cut */
	LANES_ERA_SHIFT = 40, /* the bits of a position from here on count the lane's resets */
	LANES_WINDOW_MIN = 4,
	LANES_WINDOW_MAX = 64,
};

/* Lists of tips ascend by lane. In a cut, the first position of the next era resets the lane. */
struct lanes_tip {
	uint64_t position;
	uint32_t lane;
	uint16_t timed;	 /* in a cut, 1: its batches may need the time, so that is judged */
	uint16_t resets; /* in a VOTE, 1: the sender has the wish to end this era */
	uint8_t digest32[32];
};
static_assert(sizeof(struct lanes_tip) == 48, "no padding");

/* An author's wish to reset its lane: a BATCH without a body, at the next era's first position. */
struct lanes_wish {
	struct message_header header;
	uint8_t signature64[SIGNATURE_SIZE];
};

/* A cut in a message or block, aligned to 8: its proposer's time (8 bytes), and a list of tips. */
struct lanes_cut {
	const uint8_t *bytes;
	uint32_t size; /* 0: an empty block */
};

/* Rules that tests break: see common/mutant.h. The numbers lie beyond those of any protocol. */
enum lanes_mutant {
	LANES_LOCAL_BRANCH = 200, /* a cut delivers whichever batch is held at a position */
	LANES_PROOF_SHORT,	  /* f answers prove that a tip is available */
	LANES_UNLINKED, /* a batch gets a vote although its parent is another than the one held */
	LANES_UNSAVED,	/* others' batches are not journaled */
	LANES_CURSOR_LOST, /* a checkpoint does not say which batches were delivered */
	LANES_OLD_TIP,	   /* an older tip moves the cursor back */
	LANES_NO_RESET,	   /* an author never resets its forked lane */
};

/* W: how many batches of a lane a replica holds beyond the last ordered one. */
static inline uint32_t
lanes_window(const struct protocol_config *config)
{
	return max_u32(LANES_WINDOW_MIN, min_u32(config->checkpoint_interval, LANES_WINDOW_MAX));
}

static inline uint32_t
lanes_cut_size(uint32_t tips_count)
{
	return (uint32_t)(sizeof(uint64_t) + tips_count * sizeof(struct lanes_tip));
}

#endif
