/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A liar withholds the certificate with which a view could have begun, and shows it once nobody has
 * its batch any more. Replicas 1 to 3 take turns in zyzzyva_replica_rig.h; the story plays replica
 * 0 and the network.
 */
#include "tests/protocols/zyzzyva/zyzzyva_replica_rig.h"

enum { A = 1, B, C, D, BATCHES_END };
enum { HEALED_VIEW = 5, VIEWS_MAX = 32, QUEUE_SIZE = 256 };

static struct rig rigs[N];
static struct letter_sent queue[QUEUE_SIZE];
static uint32_t queued, delivered;
static uint64_t now_ns;
static uint8_t history32[BATCHES_END][32]; /* of each batch at sequence number 1 */
static uint8_t change32[N][32];		   /* digest of each replica's last VIEW-CHANGE */
static replica_set confirmers[VIEWS_MAX];
static const uint8_t zero32[32];

/* ---- the network ---------------------------------------------------------------- */

static void
rig_copy(struct rig *to, const struct rig *from)
{
	to->config = from->config;
	to->memory = from->memory;
	to->r = from->r;
	to->done_count = from->done_count;
	memcpy(to->done, from->done, sizeof(to->done));
}

static void
turn_begin(uint16_t replica)
{
	rig_copy(&rig, &rigs[replica]);
	rig.now_ns = now_ns;
	forget_sent();
}

static void
turn_end(void)
{
	burst_end();
	rig_copy(&rigs[rig.config.self], &rig);
	for (uint32_t i = 0; i < rig.sent_count; i++) {
		struct letter_sent *l = &queue[queued++ % QUEUE_SIZE];
		const struct message_header *h = (const void *)l->bytes;
		CU_ASSERT_FATAL(queued - delivered < QUEUE_SIZE);
		*l = rig.sent[i];
		l->to &= ~replica_bit(rig.config.self);
		if (h->type == ZYZZYVA_VIEW_CHANGE)
			memcpy(change32[h->sender], h->digest, 32);
		if (h->type == ZYZZYVA_STATEMENT && h->view < VIEWS_MAX)
			confirmers[h->view] |= replica_bit(h->sender);
	}
}

/* Until it heals, no view begins, and the liar picks the VIEW-CHANGE that a primary lacks. */
static bool
is_lost(const struct message_header *h, uint16_t to)
{
	static const uint16_t left_out[HEALED_VIEW] = {[1] = 3, [2] = 1, [3] = 1};
	if (h->view >= HEALED_VIEW)
		return false;
	if (h->type == ZYZZYVA_VIEW_CHANGE)
		return to == h->view && h->sender == left_out[h->view];
	return h->type != ZYZZYVA_HATE && h->type != ZYZZYVA_NEW_VIEW && h->type != ZYZZYVA_FETCH &&
	       h->type != ZYZZYVA_BODY;
}

static void
deliver(void)
{
	for (; delivered < queued; delivered++) {
		const struct letter_sent *l = &queue[delivered % QUEUE_SIZE];
		for (uint16_t to = 1; to < (uint16_t)N; to++) {
			if (!set_has(l->to, to) || is_lost((const void *)l->bytes, to))
				continue;
			turn_begin(to);
			hear(l->bytes, false);
			turn_end();
		}
	}
}

static void
tick(void)
{
	now_ns += TICK_NS;
	for (uint16_t i = 1; i < (uint16_t)N; i++) {
		turn_begin(i);
		turn_end();
	}
	deliver();
}

/* Long enough to ask each replica for a body. */
static void
bodies_are_fetched(void)
{
	for (uint32_t i = 0; i < N; i++)
		tick();
}

/* False: the view has begun instead. */
static bool
view_fails(uint64_t view)
{
	for (uint32_t i = 0; i < 200 * ZYZZYVA_TICKS_PER_TIMEOUT; i++) {
		tick();
		if (rigs[3].r->me.view > view)
			return true;
		if (view >= HEALED_VIEW && rigs[3].r->active)
			break;
	}
	return false;
}

/* ---- the liar ------------------------------------------------------------------- */

static void
liar_orders(uint16_t to, uint64_t view, uint16_t batch)
{
	struct order o = {
	    .view = view, .seq = 1, .before32 = zero32, .client = batch, .timestamp = 1};
	turn_begin(to);
	CU_ASSERT_EQUAL(order_comes(&o, history32[batch]), STEPPED);
	turn_end();
}

/* Replicas 2 and 3 have confirmed the batch in that view. */
static struct point
certificate_of(uint64_t view, uint16_t batch)
{
	CU_ASSERT_EQUAL(confirmers[view] & 0xc, 0xc);
	return (struct point){
	    .view = view, .seq = 1, .history32 = history32[batch], .signers = 0xd};
}

/* Its VIEW-CHANGE is there before any other. */
static void
liar_changes(uint64_t view, uint16_t batch, struct point held)
{
	struct changed c = {
	    .view = view, .held = held, .entries = &history32[batch], .entries_count = 1};
	for (uint16_t to = 1; to < (uint16_t)N; to++) {
		turn_begin(to);
		CU_ASSERT_EQUAL(change_comes(&c), STEPPED);
		memcpy(change32[0], rig.changes[0], 32);
		turn_end();
	}
}

static void
liar_offers(uint16_t to, uint64_t view, uint64_t members)
{
	uint64_t body[1 + QUORUM * 4] = {members};
	uint64_t *at = body + 1;
	for (uint64_t left = members; left != 0; left &= left - 1, at += 4)
		memcpy(at, change32[__builtin_ctzll(left)], 32);
	turn_begin(to);
	message_write(0, ZYZZYVA_NEW_VIEW, PROOF_SIGNATURE, body, sizeof(body))->view = view;
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	turn_end();
	deliver();
}

/* ---- the story ------------------------------------------------------------------ */

/* Views 1 and 3 decide on A. In between, replica 1, which alone had A, begins view 2 with B. */
static void
certificate_is_withheld(void)
{
	static const struct point none;
	liar_orders(1, 0, A);
	liar_orders(2, 0, B);
	liar_orders(3, 0, C);
	liar_changes(1, A, none);
	CU_ASSERT_FATAL(view_fails(0));
	liar_changes(2, B, none);
	CU_ASSERT_FATAL(view_fails(1));
	bodies_are_fetched();
	struct point second = certificate_of(2, B);
	turn_begin(1);
	CU_ASSERT_EQUAL(certificate_comes(&second), STEPPED);
	turn_end();
	liar_changes(3, A, certificate_of(1, A));
	CU_ASSERT_FATAL(view_fails(2));
	CU_ASSERT(digest_equal(rigs[2].r->confirm.history32, history32[A]));
	CU_ASSERT(digest_equal(rigs[3].r->confirm.history32, history32[A]));
	liar_changes(4, C, none);
	CU_ASSERT_FATAL(view_fails(3));
}

/* The liar leads view 4, and gives each replica two other batches to keep. */
static void
batch_is_displaced(void)
{
	liar_offers(1, 4, 0xd);
	liar_offers(2, 4, 0xd);
	liar_offers(3, 4, 0x7);
	bodies_are_fetched();
	for (uint16_t i = 1; i < (uint16_t)N; i++) {
		liar_orders(i, 4, D);
		CU_ASSERT_PTR_NULL(ledger_bank(ledger_find(rigs[i].r, 1), history32[A]));
	}
}

static void
certificate_without_batch_blocks_one_view(void)
{
	for (uint16_t i = 1; i < (uint16_t)N; i++) {
		struct protocol_config config = config_of(PROOF_VECTOR);
		config.self = i;
		open_with(&config);
		rig_copy(&rigs[i], &rig);
	}
	now_ns = rig.now_ns;
	certificate_is_withheld();
	batch_is_displaced();
	uint64_t view = HEALED_VIEW - 1;
	do
		liar_changes(view + 1, A, certificate_of(3, A));
	while (view_fails(view) && ++view < VIEWS_MAX);
	CU_ASSERT_EQUAL(view, HEALED_VIEW + 1);
	for (uint16_t i = 1; i < (uint16_t)N; i++) {
		CU_ASSERT(rigs[i].r->active);
		free(rigs[i].memory);
	}
}

static const struct unit_story stories[] = {
    {"a certificate without its batch blocks one view", certificate_without_batch_blocks_one_view},
};

UNIT_MAIN("zyzzyva_withheld", stories)
