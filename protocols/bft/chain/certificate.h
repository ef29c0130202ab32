/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Quorum certificates and timeout certificates: reading them out of a message,
 * what must be proven of them, and assembling them from votes. Here is no state
 * and no judgement of what a certificate means: that is chain.c's and
 * pacemaker.c's. Pure; any core. See wire.h for their bytes.
 */
#ifndef OSKR_PROTOCOLS_CHAIN_CERTIFICATE_H
#define OSKR_PROTOCOLS_CHAIN_CERTIFICATE_H

#include "protocols/bft/chain/wire.h"
#include "protocols/common/member.h"

struct tc {
	struct tc_head head;
	const uint8_t *entries; /* a struct tc_entry for each signer, in order, aligned to 8 */
};

struct tc_kept {
	struct tc_head head;
	struct tc_entry entries[SIGNERS_PLACES];
};

/* A replica's TIMEOUT, as an entry of a TC. */
struct timeout {
	struct tc_entry entry;
	bool present;
};

/* Bytes behind the head of any QC but the genesis QC's, and of a whole TC, in the short form. */
static inline uint32_t
qc_signatures_size(uint32_t quorum)
{
	return quorum * SIGNATURE_SIZE;
}

static inline uint32_t
tc_size(uint32_t quorum)
{
	return (uint32_t)(sizeof(struct tc_head) + quorum * sizeof(struct tc_entry));
}

/* Bytes that tc_write() writes. */
static inline uint32_t
tc_kept_size(const struct tc_kept *tc)
{
	return (uint32_t)sizeof(tc->head) + signers_size(tc->head.signers, sizeof(struct tc_entry));
}

static inline replica_set
tc_signers(const struct member *me, const struct tc *tc)
{
	return signers_read(tc->head.signers, tc->entries, sizeof(struct tc_entry), me->everybody);
}

static inline bool
qc_is_genesis(const struct qc_head *head)
{
	return head->view == 0;
}

/* What is left of a body while it is read. */
struct reader {
	const uint8_t *at;
	uint32_t left; /* bytes */
};

/* Copies `size` bytes to `to`. False: there are fewer. */
bool reader_take(struct reader *reader, void *to, uint32_t size);

/*
 * Completes a QC whose head has been read: finds its signatures. False: malformed
 * (not exactly q signers of n, or a genesis QC that is not all zero). Nothing is
 * proven by that.
 */
bool qc_read(const struct member *me, struct reader *reader, struct qc *qc);
bool tc_read(const struct member *me, struct reader *reader, struct tc *tc);

/* Claims that `signature64`, which must live as long as the claims, is the voter's. */
void vote_claim(const struct member *me, const struct qc_head *vote, const uint8_t *signature64,
    struct claims *claims);
void tc_claim(const struct member *me, const struct tc *tc, struct claims *claims);

/* The highest QC that a signer of the TC had: its view. */
uint64_t tc_high(const struct tc *tc);

/* The same of one that is kept. */
uint64_t tc_kept_high(const struct tc_kept *tc);

/*
 * Does a message with the highest QC `high` show all that its TC names? A TC holds
 * only headers of TIMEOUTs, so a liar's may name a QC that does not exist, and no leader
 * could build on that. Correct replicas have the highest QC that their TC names: it came
 * with the TIMEOUTs, or with the TC. So a message that names more than it shows is a
 * liar's, whatever is in it.
 */
bool tc_is_shown(const struct tc *tc, const struct qc_head *high);

void tc_keep(struct tc_kept *kept, const struct tc *tc);

/*
 * Makes the QC for `head` (whose signers do not count) of the votes, one place a
 * replica: false while there are fewer than q that are for the same.
 */
bool qc_assemble(const struct member *me, const struct signed_vote *votes,
    const struct qc_head *head, struct qc_kept *kept);

/* The same for TIMEOUTs of `view`. */
bool tc_assemble(
    const struct member *me, const struct timeout *timeouts, uint64_t view, struct tc_kept *kept);

/* Writes head and entries; returns where they end. */
uint8_t *tc_write(const struct tc_kept *kept, uint8_t *at);

#endif
