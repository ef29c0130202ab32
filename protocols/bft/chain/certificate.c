/* SPDX-License-Identifier: Apache-2.0 */
/* See certificate.h. */
#include "protocols/bft/chain/certificate.h"

#include "protocols/bft/chain/mutant.h"
#include "protocols/common/numbers.h"

bool
reader_take(struct reader *reader, void *to, uint32_t size)
{
	if (reader->left < size)
		return false;
	memcpy(to, reader->at, size);
	reader->at += size;
	reader->left -= size;
	return true;
}

/* Steps over `size` bytes: where they are, or NULL. */
static const uint8_t *
reader_skip(struct reader *reader, uint32_t size)
{
	const uint8_t *at = reader->at;
	if (reader->left < size)
		return NULL;
	reader->at += size;
	reader->left -= size;
	return at;
}

static uint32_t
quorum_needed(const struct member *me)
{
	return RULE(CHAIN_SIGNERS_SHORT) ? me->signers : me->signers - 1;
}

static bool
signers_fit(const struct member *me, uint64_t signers)
{
	return qc_signers_fit(
	    me, signers, RULE(CHAIN_VOTES_TWICE) ? quorum_needed(me) : signers_count(signers));
}

/* ---- reading -------------------------------------------------------------------- */

bool
qc_read(const struct member *me, struct reader *reader, struct qc *qc)
{
	const struct qc_head *head = &qc->head;
	if (qc_is_genesis(head)) {
		qc->signatures = reader->at;
		return head->height == 0 && head->signers == 0 && digest_is_zero(head->digest32);
	}
	if (head->height == 0 || !signers_fit(me, head->signers))
		return false;
	qc->signatures = reader_skip(reader, signers_size(head->signers, SIGNATURE_SIZE));
	return qc->signatures != NULL;
}

/* Is it a TIMEOUT of this view by this replica? What it signs besides is its own matter. */
static bool
entry_fits(const struct member *me, const struct message_header *h, uint64_t view, uint32_t signer)
{
	return h->type == CHAIN_TIMEOUT && h->view == view && h->sender == signer &&
	       h->proof == PROOF_SIGNATURE && h->instance == me->config.instance &&
	       h->protocol == me->config.protocol && h->cluster == me->config.cluster &&
	       h->version == MESSAGE_VERSION && h->seq < view;
}

static const struct tc_entry *
entry_at(const uint8_t *entries, uint32_t index)
{
	return (const struct tc_entry *)(const void *)entries + index;
}

bool
tc_read(const struct member *me, struct reader *reader, struct tc *tc)
{
	uint32_t index = 0;
	if (!reader_take(reader, &tc->head, sizeof(tc->head)) || tc->head.view == 0 ||
	    !signers_fit(me, tc->head.signers))
		return false;
	tc->entries = reader_skip(reader, signers_size(tc->head.signers, sizeof(struct tc_entry)));
	if (tc->entries == NULL)
		return false;
	for (replica_set rest = tc_signers(me, tc); rest != 0; rest &= rest - 1) {
		uint32_t signer = set_first(rest);
		if (!entry_fits(me, &entry_at(tc->entries, index++)->header, tc->head.view, signer))
			return false;
	}
	return true;
}

/* ---- proving -------------------------------------------------------------------- */

void
vote_claim(const struct member *me, const struct qc_head *vote, const uint8_t *signature64,
    struct claims *claims)
{
	if (vote->signers == 0)
		return;
	struct message_header *header = claims_scratch(claims);
	*header = vote_signed_header(me, CHAIN_VOTE, vote, replica_of_mark(vote->signers));
	signature_claim(claims, header->sender, header, signature64);
}

void
tc_claim(const struct member *me, const struct tc *tc, struct claims *claims)
{
	uint32_t count = signers_count(tc->head.signers);
	(void)me;
	for (uint32_t i = 0; i < count && RULE(CHAIN_TC_UNPROVEN); i++) {
		const struct tc_entry *entry = entry_at(tc->entries, i);
		signature_claim(claims, entry->header.sender, &entry->header, entry->signature64);
	}
}

/* ---- keeping, assembling, writing ------------------------------------------------- */

uint64_t
tc_high(const struct tc *tc)
{
	uint64_t high = 0;
	for (uint32_t i = 0; i < signers_count(tc->head.signers); i++) {
		uint64_t seq = entry_at(tc->entries, i)->header.seq;
		high = seq > high ? seq : high;
	}
	return high;
}

uint64_t
tc_kept_high(const struct tc_kept *kept)
{
	struct tc tc = {.head = kept->head, .entries = (const uint8_t *)kept->entries};
	return tc_high(&tc);
}

/*
 * Locks and chains keep HotStuff safe whatever leaders show. But no fork that they would have
 * to stop comes as far as that through here: so tests that break one of those rules do without
 * this one, too.
 */
static bool
high_must_be_shown(void)
{
	return RULE(CHAIN_TC_UNBOUND) && RULE(CHAIN_GAP_UNCHECKED) && RULE(CHAIN_LOCK_IGNORED) &&
	       RULE(CHAIN_COMMIT_TWO) && RULE(CHAIN_COMMIT_GAPS);
}

bool
tc_is_shown(const struct tc *tc, const struct qc_head *high)
{
	return tc_high(tc) <= high->view || !high_must_be_shown();
}

void
tc_keep(struct tc_kept *kept, const struct tc *tc)
{
	kept->head = tc->head;
	memcpy(kept->entries, tc->entries, signers_size(tc->head.signers, sizeof(struct tc_entry)));
}

bool
qc_assemble(const struct member *me, const struct signed_vote *votes, const struct qc_head *head,
    struct qc_kept *kept)
{
	uint32_t needed = quorum_needed(me);
	for (uint32_t i = 0; !RULE(CHAIN_VOTES_TWICE) && i < me->config.replicas_count; i++) {
		if (qc_equal(&votes[i].head, head))
			needed -= min_u32(votes[i].times - 1, needed - 1);
	}
	return tally_certify(me, votes, head, needed, kept);
}

bool
tc_assemble(
    const struct member *me, const struct timeout *timeouts, uint64_t view, struct tc_kept *kept)
{
	replica_set senders = 0;
	replica_set chosen = 0;
	uint32_t count = 0;
	for (uint32_t i = 0; i < me->config.replicas_count; i++) {
		if (timeouts[i].present && timeouts[i].entry.header.view == view)
			senders |= replica_bit(i);
	}
	if (quorum_count(senders) < quorum_needed(me))
		return false;
	kept->head = (struct tc_head){.view = view};
	for (replica_set rest = senders; count < quorum_needed(me); rest &= rest - 1) {
		uint32_t signer = set_first(rest);
		chosen |= replica_bit(signer);
		kept->entries[count++] = timeouts[signer].entry;
	}
	kept->head.signers = signers_write(chosen, &kept->entries[count]);
	check(signers_fit(me, kept->head.signers));
	return true;
}

uint8_t *
tc_write(const struct tc_kept *kept, uint8_t *at)
{
	size_t size = signers_size(kept->head.signers, sizeof(struct tc_entry));
	memcpy(at, &kept->head, sizeof(kept->head));
	memcpy(at + sizeof(kept->head), kept->entries, size);
	return at + sizeof(kept->head) + size;
}
