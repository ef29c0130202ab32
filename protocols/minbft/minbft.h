/* SPDX-License-Identifier: Apache-2.0 */
/*
 * MinBFT (Veronese, Correia, Bessani, Lung, Verissimo: "Efficient Byzantine Fault-Tolerance", IEEE
 * TC 2013): n = 2f + 1 replicas of which f may lie, since each has a trusted counter, the USIG,
 * whose next value goes into what it says (PROOF_COUNTER, header.seq). Nobody can say two things
 * with one value, and nobody's messages are heeded beyond one that is missing. The counter is
 * simulated (crypto/usig.h). All quorums are f + 1. Requests and replies are as in common/wire.h.
 *
 *     client    primary    backups
 *        REQUEST ->                        signed: all replicas must judge it alike
 *              PREPARE ->                  the batch; by its counter
 *                  <-   COMMIT   ->        "I have accepted this PREPARE"; by its counter
 *        <--------- REPLY                  after execution; f + 1 that match count
 *
 *     every K:     <-  CHECKPOINT   ->     signed: state, and how far counters are; stable at f + 1
 *     on a timer:  <- REQ-VIEW-CHANGE ->   f + 1 ask for it before anybody leaves
 *                  <-  VIEW-CHANGE  ->     by its counter; what it accepted is in all it said
 * before NEW-VIEW ->                 by its counter: which f + 1 VIEW-CHANGEs, what follows
 *                  <-   COMMIT   ->        of the NEW-VIEW: all that it contains
 *     now and then:<-   STATUS    ->       answered with what its sender lacks:
 *                  <- LOG, STABLE ->       what anybody said by his counter; a proven checkpoint
 *                  <-    OFFER    ->       a proven checkpoint that is held for who lags
 *                  <- FETCH, BODY ->       a batch by its digest
 *
 * The primary of view v is v mod n.
 */
#ifndef OSKR_PROTOCOLS_MINBFT_H
#define OSKR_PROTOCOLS_MINBFT_H

#include "protocols/common/wire.h"

enum minbft_type {
	MINBFT_PREPARE = BFT_TYPES_END, /* body: struct prepare_head ..., batch */
	MINBFT_COMMIT,			/* digest: of the PREPARE, or that in the NEW-VIEW */
	MINBFT_VIEW_CHANGE,		/* view: the one asked for */
	MINBFT_NEW_VIEW,		/* digest: struct new_view */
	MINBFT_RESUME,			/* digest: struct resume. Its state came as a whole */
	MINBFT_REQ_VIEW_CHANGE,		/* view: the one asked for */
	MINBFT_CHECKPOINT,		/* digest: of the struct covered that it has after seq */
	MINBFT_STABLE,			/* body: a certificate, and its struct covered */
	MINBFT_STATUS,			/* body: struct status_body ... */
	MINBFT_LOG,			/* body: struct said[] */
	MINBFT_FETCH,	  /* digest: of the PREPARE's body at seq; view: a question_stamp() */
	MINBFT_BODY,	  /* likewise, with it */
	MINBFT_SYNCED,	  /* to oneself: the own messages up to seq are on disk */
	MINBFT_HEARTBEAT, /* bft/heartbeat.h; here only to compare disks */
	/* body: a STABLE's digest and body. It is held for the question_address() in `view`. */
	MINBFT_OFFER,
	MINBFT_TYPES_END,
};

extern const struct machine minbft_replica;
extern const struct machine minbft_client;

/* The name of a type, for traces; NULL for one that is none of MinBFT's. */
const char *minbft_type_name(uint8_t type);

#endif
