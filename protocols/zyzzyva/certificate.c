/* SPDX-License-Identifier: Apache-2.0 */
/* See certificate.h. */
#include "protocols/zyzzyva/certificate.h"

static struct message_header
signed_header(const struct protocol_config *config, uint8_t type, uint16_t signer, uint32_t body)
{
	return (struct message_header){
	    .size = (uint32_t)sizeof(struct message_header) + body + SIGNATURE_SIZE,
	    .cluster = config->cluster,
	    .sender = signer,
	    .protocol = config->protocol,
	    .type = type,
	    .proof = PROOF_SIGNATURE,
	    .version = MESSAGE_VERSION,
	};
}

void
statement_header(const struct protocol_config *config, const struct commit_head *head,
    uint16_t signer, struct message_header *header)
{
	*header = signed_header(config, ZYZZYVA_STATEMENT, signer, 0);
	header->view = head->view;
	header->seq = head->seq;
	memcpy(header->digest, head->history32, 32);
}

void
commit_claim(const struct member *me, const struct commit_head *head, const uint8_t *signatures64,
    struct claims *claims)
{
	const struct qc qc = {commit_as_qc(head), signatures64};
	qc_claim_signatures(me, ZYZZYVA_STATEMENT, &qc, 0, claims);
}

void
stable_claim(const struct member *me, const struct stable_head *head,
    const struct stable_signature *signatures, struct claims *claims)
{
	if (head->signers == 0)
		return;
	struct claim *digest = claims_add(claims);
	digest->kind = CLAIM_DIGEST;
	digest->key = 0;
	digest->size = sizeof(head->pair);
	digest->data = &head->pair;
	digest->proof = head->digest32;
	replica_set rest =
	    signers_read(head->signers, signatures, sizeof(*signatures), me->everybody);
	for (; rest != 0; rest &= rest - 1) {
		uint16_t signer = set_first(rest);
		struct message_header *header = claims_scratch(claims);
		*header = signed_header(&me->config, BFT_CHECKPOINT, signer, sizeof(head->pair));
		header->view = signatures->view;
		header->seq = head->seq;
		memcpy(header->digest, head->digest32, 32);
		signature_claim(claims, signer, header, signatures->signature64);
		signatures++;
	}
}
