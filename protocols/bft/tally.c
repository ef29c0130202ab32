/* SPDX-License-Identifier: Apache-2.0 */
/* See tally.h. */
#include "protocols/bft/tally.h"

enum { CLAIMS_LOOKED_AT = 256 }; /* of a burst, for votes that are being proven */

void
qc_keep(struct qc_kept *kept, const struct qc *qc)
{
	kept->head = qc->head;
	memcpy(kept->signatures64, qc->signatures, qc_size(&qc->head) - sizeof(qc->head));
}

uint8_t *
qc_write(const struct qc_kept *kept, uint8_t *at)
{
	size_t size = qc_size(&kept->head) - sizeof(kept->head);
	memcpy(at, kept->signatures64, size);
	return at + size;
}

struct message_header
vote_signed_header(
    const struct member *me, uint8_t type, const struct qc_head *head, uint16_t signer)
{
	const struct draft draft = {
	    .type = type,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .view = head->view,
	    .seq = head->height,
	    .digest32 = head->digest32,
	};
	return member_header(me, signer, &draft);
}

void
signature_claim(
    struct claims *claims, uint32_t signer, const void *header, const uint8_t *signature64)
{
	struct claim *c = claims_add(claims);
	c->kind = CLAIM_SIGNATURE;
	c->key = signer;
	c->size = sizeof(struct message_header);
	c->data = header;
	c->proof = signature64;
}

void
qc_claim_signatures(const struct member *me, uint8_t type, const struct qc *qc, replica_set proven,
    struct claims *claims)
{
	const uint8_t *signature = qc->signatures;
	for (replica_set rest = qc_signers(me, qc); rest != 0; rest &= rest - 1) {
		uint16_t signer = set_first(rest);
		if ((proven & replica_bit(signer)) == 0) {
			struct message_header *header = claims_scratch(claims);
			*header = vote_signed_header(me, type, &qc->head, signer);
			signature_claim(claims, signer, header, signature);
		}
		signature += SIGNATURE_SIZE;
	}
}

bool
qc_holds(const struct member *me, const struct qc *qc, const struct signed_vote *vote)
{
	if (vote->head.signers == 0 || !qc_equal(&qc->head, &vote->head))
		return false;
	replica_set set = qc_signers(me, qc);
	uint16_t voter = replica_of_mark(vote->head.signers);
	size_t before = quorum_count(set & set_below(voter));
	return set_has(set, voter) && memcmp(qc->signatures + before * SIGNATURE_SIZE,
					  vote->signature64, SIGNATURE_SIZE) == 0;
}

static struct qc_head
head_of(const struct message_header *h)
{
	struct qc_head head = {
	    .view = h->view, .height = h->seq, .signers = replica_mark(h->sender)};
	memcpy(head.digest32, h->digest, sizeof(head.digest32));
	return head;
}

struct signed_vote
vote_of(const struct message_header *h, const uint8_t *signature64)
{
	struct signed_vote vote = {.head = head_of(h)};
	memcpy(vote.signature64, signature64, sizeof(vote.signature64));
	return vote;
}

enum tally_result
tally_add(struct signed_vote *tally, const struct signed_vote *vote)
{
	struct signed_vote *known = &tally[replica_of_mark(vote->head.signers)];
	if (known->head.signers == 0 || known->head.view < vote->head.view) {
		*known = *vote;
		known->times = 1;
		return TALLY_NEW;
	}
	if (known->head.view > vote->head.view)
		return TALLY_OUTDATED;
	if (!qc_equal(&known->head, &vote->head))
		return TALLY_CONFLICT;
	known->times++;
	return TALLY_REPEATED;
}

bool
tally_knows(const struct signed_vote *tally, const struct message_header *h)
{
	const struct qc_head *known = &tally[h->sender].head;
	return known->signers != 0 &&
	       (known->view > h->view ||
		   (known->view == h->view && digest_equal(known->digest32, h->digest)));
}

replica_set
tally_voters(const struct member *me, const struct signed_vote *tally, const struct qc_head *head)
{
	replica_set voters = 0;
	for (uint32_t i = 0; i < me->config.replicas_count; i++) {
		if (tally[i].head.signers != 0 && qc_equal(&tally[i].head, head))
			voters |= replica_bit(i);
	}
	return voters;
}

replica_set
tally_expected(const struct member *me, const struct signed_vote *tally,
    const struct message_header *h, const struct claims *claims)
{
	const struct qc_head head = head_of(h);
	replica_set voters = tally_voters(me, tally, &head);
	uint32_t first = claims->count > CLAIMS_LOOKED_AT ? claims->count - CLAIMS_LOOKED_AT : 0;
	for (uint32_t i = first; i < claims->count; i++) {
		const struct claim *c = &claims->list[i];
		if (c->kind != CLAIM_SIGNATURE || c->key >= me->config.replicas_count)
			continue;
		const struct message_header *other = c->data;
		if (other->type == h->type && other->view == h->view && other->seq == h->seq &&
		    digest_equal(other->digest, h->digest))
			voters |= replica_bit(c->key);
	}
	return voters & ~replica_bit(h->sender);
}

bool
tally_certify(const struct member *me, const struct signed_vote *tally, const struct qc_head *head,
    uint32_t threshold, struct qc_kept *qc)
{
	replica_set voters = tally_voters(me, tally, head);
	if (quorum_count(voters) < threshold)
		return false;
	qc->head = *head;
	replica_set chosen = 0;
	for (uint32_t i = 0; i < threshold; i++, voters &= voters - 1) {
		uint32_t signer = set_first(voters);
		chosen |= replica_bit(signer);
		memcpy(qc->signatures64[i], tally[signer].signature64, SIGNATURE_SIZE);
	}
	qc->head.signers = signers_write(chosen, qc->signatures64[threshold]);
	return true;
}
