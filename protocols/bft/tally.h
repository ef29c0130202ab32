/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Signed votes, tallies and quorum certificates (QCs), for any type of vote and any threshold.
 *
 * A vote is a signed message without a body. Its header follows from its type, its signer and what
 * it is for, so a certificate needs only the signatures. A tally is an array with one vote for each
 * replica, zero at first. A liar can therefore displace only its own votes. Pure; any core.
 */
#ifndef OSKR_PROTOCOLS_BFT_TALLY_H
#define OSKR_PROTOCOLS_BFT_TALLY_H

#include "protocols/bft/signers.h"
#include "protocols/common/member.h"

/* On the wire, 64 bytes of signature follow for each signer, in order. */
struct qc_head {
	uint64_t view;
	uint64_t height; /* header.seq of the votes */
	uint8_t digest32[32];
	uint64_t signers; /* see signers.h */
};
static_assert(sizeof(struct qc_head) == 56, "no padding");

/* A QC inside a message. */
struct qc {
	struct qc_head head;
	const uint8_t *signatures;
};

/* A copy of a valid QC, as on the wire. */
struct qc_kept {
	struct qc_head head;
	uint8_t signatures64[SIGNERS_PLACES][SIGNATURE_SIZE];
};
static_assert(offsetof(struct qc_kept, signatures64) == sizeof(struct qc_head), "one piece");

struct signed_vote {
	struct qc_head head; /* `signers` is the voter's replica_mark(); 0: there is no vote */
	uint8_t signature64[SIGNATURE_SIZE];
	uint32_t times; /* how often it came */
};

enum tally_result {
	TALLY_NEW,
	TALLY_REPEATED,
	TALLY_OUTDATED, /* the voter has voted in a later view */
	TALLY_CONFLICT, /* the voter has voted for something else in this view */
};

/* Are they for the same, whoever has signed? */
static inline bool
qc_equal(const struct qc_head *a, const struct qc_head *b)
{
	return a->view == b->view && a->height == b->height &&
	       digest_equal(a->digest32, b->digest32);
}

/* Bytes of the head and its signatures. */
static inline uint32_t
qc_size(const struct qc_head *head)
{
	return (uint32_t)sizeof(*head) + signers_size(head->signers, SIGNATURE_SIZE);
}

/* A QC has exactly `threshold` signers, which bounds its size and its cost. */
static inline bool
qc_signers_fit(const struct member *me, uint64_t signers, uint32_t threshold)
{
	return signers_exist(signers, me->everybody) && signers_count(signers) == threshold;
}

static inline replica_set
qc_signers(const struct member *me, const struct qc *qc)
{
	return signers_read(qc->head.signers, qc->signatures, SIGNATURE_SIZE, me->everybody);
}

static inline struct qc
qc_of_kept(const struct qc_kept *kept)
{
	return (struct qc){kept->head, kept->signatures64[0]};
}

void qc_keep(struct qc_kept *kept, const struct qc *qc);
/* Writes the signatures, and returns where they end. */
uint8_t *qc_write(const struct qc_kept *kept, uint8_t *at);

/* The header of `signer`'s vote for `head`. */
struct message_header vote_signed_header(
    const struct member *me, uint8_t type, const struct qc_head *head, uint16_t signer);
/* Claims one signature of a header. Both must live as long as the claims. */
void signature_claim(
    struct claims *claims, uint32_t signer, const void *header, const uint8_t *signature64);
/* Claims the signatures of a QC of `type` votes, except those of the replicas in `proven`. */
void qc_claim_signatures(const struct member *me, uint8_t type, const struct qc *qc,
    replica_set proven, struct claims *claims);
/* Does the QC hold this vote, with the very same signature? */
bool qc_holds(const struct member *me, const struct qc *qc, const struct signed_vote *vote);

/* The vote in this header, whose sender is a replica. */
struct signed_vote vote_of(const struct message_header *h, const uint8_t *signature64);

/* Adds a proven vote. A replica's first vote of a view stands until it votes in a later one. */
enum tally_result tally_add(struct signed_vote *tally, const struct signed_vote *vote);
/* For screening: would this vote be repeated or outdated? */
bool tally_knows(const struct signed_vote *tally, const struct message_header *h);
/* The mask of those who have voted for `head`. */
replica_set tally_voters(
    const struct member *me, const struct signed_vote *tally, const struct qc_head *head);
/*
 * For screening: the other replicas whose votes match this one, in the tally or among the claims of
 * this burst. If they are enough, the vote need not be verified, unless one of those is forged.
 */
replica_set tally_expected(const struct member *me, const struct signed_vote *tally,
    const struct message_header *h, const struct claims *claims);
/* Makes the QC for `head`. False: it has fewer than `threshold` votes, and *qc is unchanged. */
bool tally_certify(const struct member *me, const struct signed_vote *tally,
    const struct qc_head *head, uint32_t threshold, struct qc_kept *qc);

#endif
