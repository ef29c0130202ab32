/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The messages of protocols that build a chain of blocks. Each view has one leader, who proposes
 * one block. A quorum of votes for it is a quorum certificate (QC), which the next leader puts into
 * its own block. Here q is the number of signers of a certificate.
 *
 *     each view:        <- PROPOSAL  ->    a block: its parent's QC and a batch
 *                       <-   VOTE    ->    signed
 *     on a timer:       <-  TIMEOUT  ->    signed; q of them are a timeout certificate (TC)
 *     every K heights:  <- CHECKPOINT ->   the state's digest; stable at q
 *     now and then:     <-  STATUS   ->    answered with a CERTIFICATE message: what its
 *                                          sender lacks to come to the same view
 *                       <- FETCH, BLOCK -> blocks by their digest
 *
 * A block's parent is the block that its QC certifies. header.view and
 * header.seq of a PROPOSAL and a VOTE are the block's view and height; a
 * block's height is what the executor calls its sequence number. All
 * structures below are little-endian, multiples of 8 bytes, without padding.
 */
#ifndef OSKR_PROTOCOLS_CHAIN_WIRE_H
#define OSKR_PROTOCOLS_CHAIN_WIRE_H

#include "protocols/bft/tally.h"

enum chain_type {
	CHAIN_PROPOSAL = BFT_TYPES_END, /* body: struct block_head, QC, TC, batch */
	CHAIN_VOTE,	    /* no body; digest: the block's. Signed: the QC is made of these */
	CHAIN_TIMEOUT,	    /* seq: view of the highest QC; body: struct timeout_head. Signed */
	CHAIN_STATUS,	    /* struct chain_status; seq: its sender recovers, and needs a QC of
				  this view or a later one; 0: it needs none */
	CHAIN_CERTIFICATE,  /* struct certificate_head, signatures of its QC, TC */
	CHAIN_FETCH,	    /* no body; digest: of the wanted block; seq: a question_stamp(); view:
			       the height from which on down its sender needs no ancestors */
	CHAIN_BLOCK,	    /* body: as in its PROPOSAL; no proof: its digest was asked for */
	CHAIN_HEARTBEAT,    /* see bft/heartbeat.h */
	CHAIN_FINALIZATION, /* body: a QC of final votes, see finality.c */
	CHAIN_TYPES_END,
};

/* With --lanes: the first of their messages. A block then has a cut in place of its batch. */
enum { CHAIN_LANES = 40 };

/* The genesis QC is all zero and always valid. Any other has q signers: see bft/tally.h. */

/*
 * A timeout certificate for `view`: TIMEOUTs of exactly q distinct replicas, each
 * as its header (which binds the digest of its body, not needed here) and its
 * signature. header.seq is the view of the sender's highest QC. It leads to the
 * view chain_view_after().
 */
struct tc_head {
	uint64_t view;
	uint64_t signers; /* see bft/signers.h */
};
struct tc_entry {
	struct message_header header;
	uint8_t signature64[SIGNATURE_SIZE];
};
static_assert(sizeof(struct tc_entry) == 128, "no padding");

/*
 * Body of a PROPOSAL: head, the signatures of `justify`, the TC if has_tc, a struct qc_head if
 * has_link, the batch to the end. Its SHA-256 names the block, so view and height are in it.
 *
 * A filler is an empty block with the height of the block that it extends. It counts for votes,
 * locks and commits like any other, but takes no place in the log. A block that extends a filler
 * has a link to its nearest ancestor that is none, so old fillers can be forgotten.
 */
struct block_head {
	uint64_t view;
	uint64_t height;	/* justify.height + 1; in a filler, justify.height */
	struct qc_head justify; /* of the block that this one extends */
	uint32_t has_tc;	/* 1: a TC for view - 1 follows; 0: justify.view = view - 1 */
	uint32_t has_link;	/* 1: `justify` certifies a filler */
};
static_assert(sizeof(struct block_head) == 80, "no padding");

/*
 * Body of a TIMEOUT: head, the signatures of `high`, the TC if has_tc. It proves
 * that its sender was in the view of its header: by `high`, if that is of the view
 * before, else by the TC. And it tells the sender's last vote, for the leader to
 * whom that went may be the one who is silent: q TIMEOUTs are a TC and, where
 * their senders had voted for the same block, its QC.
 */
struct timeout_head {
	struct qc_head high;
	struct qc_head vote; /* `signers`: the sender's replica_mark(); all zero: none to tell */
	uint8_t vote_signature64[SIGNATURE_SIZE];
	uint64_t has_tc;
};
static_assert(sizeof(struct timeout_head) == 184, "no padding");

/*
 * Body of STATUS: where its sender stands. header.view is its view. With several instances,
 * header.seq of a sender that is not recovering is the height that it has delivered.
 */
struct chain_status {
	uint64_t stable;    /* height of its stable checkpoint */
	uint64_t committed; /* height up to which it has committed and executed */
	uint64_t high;	    /* view of its highest QC; in a recovery, a question_number() */
	uint64_t nonce;	    /* of its recovery; 0: it is not recovering */
};
static_assert(sizeof(struct chain_status) == 32, "no padding");

/*
 * Body of CERTIFICATE: head, the signatures of `high`, the TC if has_tc: what
 * brought the sender to its view; then the signatures of `deciding`, the QC that
 * completed its highest three-chain: that may be one of a branch that was given
 * up, and nobody else would ever show it. (A replica that lost its memory locks
 * itself on the highest QC that q others show: see recover.c for why it needs no
 * other.)
 */
struct certificate_head {
	uint64_t nonce; /* of the STATUS that this answers */
	uint64_t has_tc;
	struct qc_head high;
	struct qc_head deciding; /* genesis: the receiver does not lack it */
};
static_assert(sizeof(struct certificate_head) == 128, "no padding");

/*
 * All replicas must agree on who leads, so that depends
 * on the view alone. Leaders rotate: each has one view. With --stable-leader each
 * has a tenure of CHAIN_TENURE views, and a timeout certificate leads to the
 * first view of the next tenure: so leaders stay until they fail.
 */
#define CHAIN_TENURE (1ull << 20)

static inline uint64_t
chain_tenure(const struct protocol_config *config)
{
	return config->stable_leader ? CHAIN_TENURE : 1;
}

#ifdef BFT_MUTANTS
/* Not NULL: tests say who leads. */
extern uint16_t (*chain_leader_script)(uint64_t view);
#endif

static inline uint16_t
chain_leader(const struct protocol_config *config, uint16_t instance, uint64_t view)
{
#ifdef BFT_MUTANTS
	if (chain_leader_script != NULL)
		return chain_leader_script(view);
#endif
	return bft_primary(config, instance, view / chain_tenure(config));
}

/* The view to which a timeout certificate for `view` leads. */
static inline uint64_t
chain_view_after(const struct protocol_config *config, uint64_t view)
{
	uint64_t tenure = chain_tenure(config);
	return (view / tenure + 1) * tenure;
}

extern const struct machine chain_client;

/* The part of struct protocol_traits that follows from these messages. */
#define CHAIN_TRAITS                                                                           \
	.leader_type = CHAIN_PROPOSAL, .vote_type = CHAIN_VOTE, .timeout_type = CHAIN_TIMEOUT, \
	.checkpoint_type = BFT_CHECKPOINT, .rotates = true, .leader = chain_leader,            \
	.view_votes = TYPE_BIT(CHAIN_PROPOSAL) | TYPE_BIT(CHAIN_VOTE),                         \
	.leaving = TYPE_BIT(CHAIN_TIMEOUT), .lanes_type = CHAIN_LANES

/* For its `stages`: what carries a QC, and what carries a block or a QC. */
#define CHAIN_QC_TYPES	  (TYPE_BIT(CHAIN_VOTE) | TYPE_BIT(CHAIN_CERTIFICATE))
#define CHAIN_BLOCK_TYPES (TYPE_BIT(CHAIN_PROPOSAL) | TYPE_BIT(CHAIN_BLOCK) | CHAIN_QC_TYPES)

#endif
