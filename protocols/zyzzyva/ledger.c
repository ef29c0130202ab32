/* SPDX-License-Identifier: Apache-2.0 */
/* The replica's memory: its log, and how the machine's bytes are divided. See replica.h. One core.
 */
#include "protocols/zyzzyva/phases.h"

#include "protocols/common/arena.h"

/* ---- the log ------------------------------------------------------------------ */

struct slot *
ledger_slot(struct zyzzyva *r, uint64_t seq)
{
	struct slot *s = &r->slots[seq % r->slots_count];
	check(ledger_holds(r, seq));
	if (!s->used || s->seq != seq) {
		check(!s->used || s->seq < seq);
		memset(s, 0, sizeof(*s));
		memset(ledger_statement(r, s, 0), 0,
		    r->me.config.replicas_count * sizeof(struct signed_vote));
		s->used = true;
		s->seq = seq;
	}
	return s;
}

struct bank *
ledger_bank(const struct slot *s, const uint8_t *digest32)
{
	for (uint32_t i = 0; i < ZYZZYVA_BANKS; i++) {
		if (s->banks[i].full && digest_equal(s->banks[i].digest32, digest32))
			return (struct bank *)(uintptr_t)&s->banks[i];
	}
	return NULL;
}

uint8_t *
ledger_bytes(const struct zyzzyva *r, const struct slot *s, const struct bank *bank)
{
	size_t place = (size_t)(s - r->slots) * ZYZZYVA_BANKS + (size_t)(bank - s->banks);
	return r->bodies + place * r->body_size_max;
}

/* Part of our history, of the one that a view begins with, or of this view's ORDER-REQ. */
static bool
bank_is_needed(const struct zyzzyva *r, const struct slot *s, const struct bank *b)
{
	const struct pending *p = &r->pending;
	return (s->seq <= r->top && digest_equal(b->digest32, s->history32)) ||
	       (p->present && s->seq > p->at && s->seq <= p->top &&
		   digest_equal(b->digest32, s->chain32)) ||
	       (slot_is_ordered(r, s) && digest_equal(b->digest32, s->order.digest));
}

/*
 * The oldest of those that are not needed goes. While the state moves none does:
 * the executor may still be reading a batch that is being undone.
 */
bool
ledger_store(struct zyzzyva *r, struct slot *s, const struct message *m)
{
	struct bank *place = NULL;
	if (ledger_bank(s, m->header->digest) != NULL)
		return true;
	for (uint32_t i = 0; i < ZYZZYVA_BANKS; i++) {
		struct bank *b = &s->banks[i];
		if (b->full && (r->moving || bank_is_needed(r, s, b)))
			continue;
		if (place == NULL || !b->full || (place->full && b->view < place->view))
			place = b;
	}
	if (place == NULL)
		return false;
	*place = (struct bank){.size = m->body_size, .full = true};
	memcpy(place->digest32, m->header->digest, 32);
	memcpy(ledger_bytes(r, s, place), m->body, m->body_size);
	return true;
}

/* ---- memory -------------------------------------------------------------------- */

uint32_t
ledger_claims_max(const struct protocol_config *config)
{
	uint32_t order = 2 + 2 * config->batch_count_max;
	uint32_t change = 3 + 2u * config->replicas_count;
	return order > change ? order : change;
}

size_t
ledger_layout(struct zyzzyva *r, const struct protocol_config *c)
{
	size_t slots = 3ull * c->checkpoint_interval + 1;
	struct changes_sizes sizes = {
	    leave_size_max(c), leave_new_view_size_max(c), sizeof(struct new_view_head)};
	struct arena a = arena_begin(r, sizeof(*r));
	ARENA_PART(&a, requests_size(c), requests_init, &r->requests, &r->me);
	ARENA_ARRAY(&a, r->slots, slots);
	ARENA_ARRAY(&a, r->statements, slots * c->replicas_count);
	ARENA_BYTES(&a, r->proofs, slots * proof_size(c->protocol_proof, c->replicas_count));
	ARENA_ARRAY(&a, r->told, c->slots_count);
	ARENA_ARRAY(&a, r->asks, c->slots_count);
	ARENA_ARRAY(&a, r->commits, c->slots_count);
	ARENA_PART(&a, changes_size(c, sizes), changes_init, &r->changes, &r->me, sizes);
	ARENA_BYTES(&a, r->bodies, slots * ZYZZYVA_BANKS * (32 + c->batch_size_max));
	for (uint32_t i = 0; i < ZYZZYVA_PROPOSALS_MAX; i++)
		ARENA_BYTES(&a, r->copies[i].batch, c->batch_size_max);
	return a.size;
}

uint32_t
ledger_message_max(const struct protocol_config *config)
{
	uint32_t change = leave_size_max(config);
	uint32_t certificate =
	    (uint32_t)(sizeof(struct message_header) + sizeof(struct stable_head)) +
	    (uint32_t)config->replicas_count *
		(uint32_t)(sizeof(struct stable_signature) + MAC_SIZE) +
	    SIGNATURE_SIZE;
	return change > certificate ? change : certificate;
}
