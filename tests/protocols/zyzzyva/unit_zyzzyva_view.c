/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a replica of Zyzzyva leaves a view, what it takes for a NEW-VIEW, and when the new
 * view begins; and what makes a checkpoint its own. What follows from a set of
 * VIEW-CHANGEs is another suite's (unit_zyzzyva_decide.c). One replica by itself
 * (zyzzyva_replica_rig.h).
 */
#include "tests/protocols/zyzzyva/zyzzyva_replica_rig.h"

enum { LENGTH_MAX = 16 };

/* h of each seq; 0 is the beginning. */
static uint8_t a32[LENGTH_MAX][32];
static uint8_t b32[LENGTH_MAX][32];

static void
open_story(void)
{
	open_replica();
	memset(a32, 0, sizeof(a32));
	memset(b32, 'b', sizeof(b32));
}

static void
grow(uint64_t view, uint64_t first, uint64_t last)
{
	for (uint64_t seq = first; seq <= last; seq++) {
		struct order o = {.view = view,
		    .seq = seq,
		    .before32 = a32[seq - 1],
		    .client = 1,
		    .timestamp = seq};
		CU_ASSERT_EQUAL(order_comes(&o, a32[seq]), STEPPED);
	}
}

static void
changes_for(uint64_t view, uint16_t from, uint64_t entries)
{
	struct changed c = {
	    .from = from, .view = view, .entries = a32 + 1, .entries_count = entries};
	CU_ASSERT_EQUAL(change_comes(&c), STEPPED);
}

/* ---- leaving ----------------------------------------------------------------------------------
 */

/* f + 1 hate it, the own voice among them. */
static void
haters_are_enough(void)
{
	open_story();
	CU_ASSERT_EQUAL(word_comes(1, ZYZZYVA_HATE, 0, 0), STEPPED);
	CU_ASSERT_EQUAL(word_comes(1, ZYZZYVA_HATE, 0, 0), STEPPED);
	CU_ASSERT_EQUAL(rig.r->me.view, 0);
	CU_ASSERT_EQUAL(word_comes(2, ZYZZYVA_HATE, 0, 0), STEPPED);
	CU_ASSERT_EQUAL(rig.r->me.view, 1);
	CU_ASSERT_PTR_NOT_NULL(sent_to(ZYZZYVA_VIEW_CHANGE, 0xf));
	close_replica();
}

/* f + 1 others have left for higher views: to the lowest of these. */
static void
others_are_joined(void)
{
	open_story();
	changes_for(5, 1, 0);
	changes_for(6, 1, 0);
	CU_ASSERT_EQUAL(rig.r->me.view, 0);
	changes_for(3, 2, 0);
	CU_ASSERT_EQUAL(rig.r->me.view, 3);
	CU_ASSERT_PTR_NOT_NULL(sent_to(ZYZZYVA_VIEW_CHANGE, 0xf));
	close_replica();
}

/* No copy of it arrives, not even the own one. An earlier view has begun by a certificate. */
static void
lost_change_is_repeated(void)
{
	struct point p = {.view = 1, .seq = 2, .history32 = a32[2], .signers = 7};
	open_story();
	grow(0, 1, 2);
	CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
	CU_ASSERT_FATAL(rig.r->active && rig.r->me.view == 1);
	CU_ASSERT_EQUAL(zyzzyva_replica.log_view(rig.r), 1);
	CU_ASSERT_EQUAL(word_comes(1, ZYZZYVA_HATE, 1, 0), STEPPED);
	message_write(2, ZYZZYVA_HATE, PROOF_SIGNATURE, NULL, 0)->view = 1;
	message_seal((void *)rig.incoming, 2, 0);
	CU_ASSERT_EQUAL(hear(rig.incoming, false), STEPPED);
	step(&(struct event){.type = EVENT_TIMEOUT});
	CU_ASSERT_PTR_NOT_NULL(sent_to(ZYZZYVA_VIEW_CHANGE, 0xf));
	forget_sent();
	wait_ns(2 * TICK_NS);
	CU_ASSERT_PTR_NOT_NULL(sent_to(ZYZZYVA_VIEW_CHANGE, 0xf));
	close_replica();
}

/* Who has left says and takes nothing of the old view any more. */
static void
old_view_is_over(void)
{
	open_story();
	grow(0, 1, 4);
	leave_view();
	forget_sent();
	struct status_body behind = {.active = 1};
	struct point p = {.seq = 4, .history32 = a32[4], .signers = 7};
	CU_ASSERT_EQUAL(word_comes(2, ZYZZYVA_VOUCH, 0, 4), DROPPED);
	CU_ASSERT_EQUAL(states(2, 0, 4, a32[4]), DROPPED);
	CU_ASSERT_EQUAL(certificate_comes(&p), DROPPED);
	message_write(2, ZYZZYVA_STATUS, PROOF_VECTOR, &behind, sizeof(behind));
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	CU_ASSERT_EQUAL(request_comes(1, 4), STEPPED);
	CU_ASSERT_PTR_NULL(sent_to(ZYZZYVA_STATEMENT, 0));
	CU_ASSERT_PTR_NULL(sent_to(BFT_CHECKPOINT, 0));
	CU_ASSERT_PTR_NULL(sent_to(MESSAGE_REPLY, 0));
	CU_ASSERT_EQUAL(figure("committed"), 0);
	close_replica();
}

/* The view is left between a message's screening and its step. */
static void
old_view_is_over_at_once(void)
{
	struct point p = {.seq = 4, .history32 = a32[4], .signers = 7};
	open_story();
	grow(0, 1, 4);
	certificate_write(&p);
	CU_ASSERT_EQUAL(arrive_after(leave_view), STEPPED);
	CU_ASSERT_FALSE(rig.r->active);
	CU_ASSERT_EQUAL(zyzzyva_replica.log_view(rig.r), 0);
	CU_ASSERT_EQUAL(figure("committed"), 0);
	close_replica();
	open_story();
	grow(0, 1, 4);
	for (uint16_t i = 0; i < 2; i++)
		CU_ASSERT_EQUAL(states(i, 0, 3, a32[3]), STEPPED);
	statement_write(2, 0, 3, a32[3]);
	CU_ASSERT_EQUAL(arrive_after(leave_view), STEPPED);
	CU_ASSERT_FALSE(rig.r->active);
	CU_ASSERT_EQUAL(figure("committed"), 0);
	close_replica();
}

/* ---- NEW-VIEW ----------------------------------------------------------------------------------
 */

/*
 * R(0) signed one VIEW-CHANGE for us and another for the primary, who names that. Nothing is
 * decided by the one that is here; what is named replaces it, and what is not does not.
 */
static void
named_changes_count(void)
{
	open_story();
	grow(0, 1, 2);
	leave_view();
	changes_for(1, 1, 1);
	changes_for(1, 0, 1);
	struct changed named = {.view = 1, .entries = a32 + 1, .entries_count = 2};
	struct changed third = {.view = 1};
	change_write(&named);
	message_seal((void *)rig.incoming, 0, 0);
	memcpy(rig.changes[0], ((const struct message_header *)(void *)rig.incoming)->digest, 32);
	CU_ASSERT_EQUAL(new_view_comes(1, 0xb), STEPPED);
	CU_ASSERT_PTR_NULL(sent_to(ZYZZYVA_STATEMENT, 0));
	change_write(&third);
	CU_ASSERT_EQUAL(arrive(), DROPPED);
	CU_ASSERT_PTR_NULL(sent_to(ZYZZYVA_STATEMENT, 0));
	change_write(&named);
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	CU_ASSERT_PTR_NULL(stated_of(1, 1));
	CU_ASSERT_PTR_NOT_NULL_FATAL(stated_of(1, 2));
	CU_ASSERT(digest_equal(stated_of(1, 2), a32[2]));
	close_replica();
}

/* Without that nothing keeps the first. */
static void
first_change_counts(void)
{
	open_story();
	grow(0, 1, 2);
	leave_view();
	changes_for(1, 0, 2);
	struct changed other = {.view = 1};
	change_write(&other);
	CU_ASSERT_EQUAL(arrive(), DROPPED);
	close_replica();
}

/* It is the primary's, and of q. */
static void
new_views_are_the_primarys(void)
{
	open_story();
	grow(0, 1, 2);
	leave_view();
	changes_for(1, 0, 2);
	changes_for(1, 1, 2);
	new_view_write(1, 0xb);
	((struct message_header *)(void *)rig.incoming)->sender = 2;
	CU_ASSERT_EQUAL(arrive(), DROPPED);
	CU_ASSERT_EQUAL(new_view_comes(1, 0x9), DROPPED);
	CU_ASSERT_PTR_NULL(sent_to(ZYZZYVA_STATEMENT, 0));
	CU_ASSERT_EQUAL(new_view_comes(1, 0xb), STEPPED);
	CU_ASSERT_PTR_NOT_NULL(stated_of(1, 2));
	close_replica();
}

/* R(1) signs one for view 5, whose turn is his, too: it is no reason to miss that of view 1. */
static void
far_views_are_not_plausible(void)
{
	open_story();
	grow(0, 1, 2);
	memset(rig.changes, 'x', sizeof(rig.changes));
	CU_ASSERT_EQUAL(new_view_comes(5, 7), STEPPED);
	leave_view();
	changes_for(1, 0, 2);
	changes_for(1, 1, 2);
	CU_ASSERT_EQUAL(new_view_comes(1, 0xb), STEPPED);
	CU_ASSERT_PTR_NOT_NULL(stated_of(1, 2));
	close_replica();
}

/* A STATUS that tells its sender's life, and whose question it answers: 0, then it asks. */
static void
life_comes(uint16_t from, uint64_t life, uint64_t echo)
{
	struct status_body b = {.active = 1, .life = life, .asks = echo == 0, .echo = echo};
	message_write(from, ZYZZYVA_STATUS, PROOF_VECTOR, &b, sizeof(b));
	CU_ASSERT_EQUAL(arrive(), STEPPED);
}

static void
life_is_signed(uint16_t from, uint64_t life)
{
	message_write(from, ZYZZYVA_LIFE, PROOF_SIGNATURE, NULL, 0)->seq = life;
	CU_ASSERT_EQUAL(arrive(), STEPPED);
}

/* Was the question of R(from)'s life answered? */
static bool
is_answered(uint16_t from, uint64_t life)
{
	const struct message_header *answer = sent_to(ZYZZYVA_STATUS, 1ull << from);
	return answer != NULL &&
	       ((const struct status_body *)(const void *)(answer + 1))->echo == life;
}

/* What a replica said before it lost its memory does not count against what it says now. */
static void
former_changes_are_void(void)
{
	open_story();
	grow(0, 1, 2);
	struct changed c = {
	    .from = 1, .view = 1, .life = 7, .entries = a32 + 1, .entries_count = 1};
	CU_ASSERT_EQUAL(change_comes(&c), STEPPED);
	CU_ASSERT_EQUAL(rig.r->changes.next[1].view, 1);
	/* Who recovers is answered when what it said before is forgotten, and not sooner. */
	life_comes(1, 9, 0);
	CU_ASSERT_EQUAL(rig.r->changes.next[1].view, 1);
	CU_ASSERT_FALSE(is_answered(1, 9));
	wait_ns(TICK_NS);
	life_is_signed(1, 9);
	CU_ASSERT_EQUAL(rig.r->changes.next[1].view, 0);
	life_comes(1, 9, 0);
	CU_ASSERT_TRUE(is_answered(1, 9));
	CU_ASSERT_EQUAL(change_comes(&c), DROPPED);
	/* An old question that was late changes nothing, and is not answered. */
	forget_sent();
	wait_ns(TICK_NS);
	life_comes(1, 8, 0);
	CU_ASSERT_FALSE(is_answered(1, 8));
	c.life = 8;
	CU_ASSERT_EQUAL(change_comes(&c), DROPPED);
	c.life = 9;
	CU_ASSERT_EQUAL(change_comes(&c), STEPPED);
	close_replica();
}

static uint64_t
view_answered(void)
{
	wait_ns(TICK_NS);
	forget_sent();
	life_comes(2, 9, 0);
	CU_ASSERT_FATAL(is_answered(2, 9));
	return sent_to(ZYZZYVA_STATUS, 1u << 2)->view;
}

/* A view that it has only asked for does not hold a recovery up; one that it confirmed does. */
static void
answers_name_the_view_confirmed(void)
{
	open_story();
	grow(0, 1, 2);
	leave_view();
	changes_for(1, 0, 2);
	changes_for(1, 1, 2);
	life_is_signed(2, 9);
	new_view_write(1, 0xb);
	uint64_t new_view[LETTER_SIZE / 8];
	memcpy(new_view, rig.incoming, sizeof(new_view));
	CU_ASSERT_EQUAL(view_answered(), 0);
	memcpy(rig.incoming, new_view, sizeof(new_view));
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	CU_ASSERT_EQUAL(view_answered(), 1);
	leave_view();
	CU_ASSERT_EQUAL(view_answered(), 1);
	close_replica();
}

/* A NEW-VIEW names one: it is refused, and all others hear why. */
static void
former_changes_are_explained(void)
{
	open_story();
	grow(0, 1, 2);
	leave_view();
	life_is_signed(0, 9);
	changes_for(1, 1, 2);
	struct changed c = {.view = 1, .life = 7, .entries = a32 + 1, .entries_count = 2};
	CU_ASSERT_EQUAL(change_comes(&c), DROPPED);
	CU_ASSERT_EQUAL(new_view_comes(1, 0xb), STEPPED);
	CU_ASSERT_PTR_NULL(sent_to(ZYZZYVA_LIFE, 0));
	CU_ASSERT_EQUAL(change_comes(&c), STEPPED);
	CU_ASSERT_PTR_NULL(stated_of(1, 2));
	const struct message_header *life = sent_to(ZYZZYVA_LIFE, 7);
	CU_ASSERT_PTR_NOT_NULL_FATAL(life);
	CU_ASSERT_EQUAL(life->sender, 0);
	CU_ASSERT_EQUAL(life->seq, 9);
	close_replica();
}

/* Who lost its memory has forgotten who else did: that comes with the answers to it. */
static void
lives_are_learnt_again(void)
{
	struct protocol_config config = config_of(PROOF_VECTOR);
	struct changed c = {.from = 1, .view = 1, .life = 7};
	struct {
		struct status_body status;
		struct life_entry list[1];
	} answer = {.list = {{.replica = 1, .life = 8}}};
	open_story();
	life_is_signed(1, 8);
	memcpy(answer.list[0].signature64, rig.r->lives.of[1].signature64, SIGNATURE_SIZE);
	close_replica();
	config.restarted = true;
	open_with(&config);
	wait_ns(2 * TICK_NS);
	CU_ASSERT_PTR_NOT_NULL(sent_to(ZYZZYVA_LIFE, 0xf));
	answer.status.echo = rig.r->lives.own;
	message_write(0, ZYZZYVA_STATUS, PROOF_VECTOR, &answer, sizeof(answer));
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	CU_ASSERT_EQUAL(change_comes(&c), DROPPED);
	c.life = 8;
	CU_ASSERT_EQUAL(change_comes(&c), STEPPED);
	/* It answers nobody who recovers, too. */
	life_is_signed(2, 5);
	life_comes(2, 5, 0);
	wait_ns(TICK_NS);
	CU_ASSERT_FALSE(is_answered(2, 5));
	close_replica();
}

/* Who lost its memory joins no view change, but follows a view that has begun; without a word. */
static void
who_recovers_follows(void)
{
	struct protocol_config config = config_of(PROOF_VECTOR);
	config.restarted = true;
	open_with(&config);
	memset(a32, 0, sizeof(a32));
	grow(0, 1, 2);
	for (uint16_t i = 0; i < 3; i++)
		life_comes(i, 0, rig.r->lives.own);
	changes_for(5, 0, 2);
	changes_for(5, 1, 2);
	changes_for(5, 2, 2);
	CU_ASSERT_EQUAL(rig.r->me.view, 0);
	CU_ASSERT_EQUAL(new_view_comes(5, 7), STEPPED);
	CU_ASSERT_EQUAL(rig.r->me.view, 0);
	struct point p = {.view = 5, .seq = 2, .history32 = a32[2], .signers = 7};
	CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
	CU_ASSERT_EQUAL(rig.r->me.view, 5);
	CU_ASSERT(rig.r->active);
	CU_ASSERT_PTR_NULL(sent_to(ZYZZYVA_STATEMENT, 0));
	CU_ASSERT_PTR_NULL(sent_to(ZYZZYVA_VIEW_CHANGE, 0));
	close_replica();
}

/* ---- its beginning
 * -------------------------------------------------------------------------------- */

/* "upon receiving 2f + 1 matching VIEW-CONFIRM messages, a replica begins the new view" (3.2). */
static void
views_begin_at_q(void)
{
	open_story();
	grow(0, 1, 2);
	leave_view();
	changes_for(1, 0, 2);
	changes_for(1, 1, 2);
	CU_ASSERT_EQUAL(new_view_comes(1, 0xb), STEPPED);
	CU_ASSERT_PTR_NOT_NULL(stated_of(1, 2));
	grow(1, 3, 3);
	CU_ASSERT_FALSE(rig.r->active);
	CU_ASSERT_EQUAL(states(1, 1, 2, a32[2]), STEPPED);
	CU_ASSERT_FALSE(rig.r->active);
	/* Of another history, or for another view, it is no third one. */
	CU_ASSERT_EQUAL(states(2, 1, 2, b32[2]), STEPPED);
	CU_ASSERT_FALSE(rig.r->active);
	CU_ASSERT_EQUAL(states(0, 2, 2, a32[2]), STEPPED);
	CU_ASSERT_FALSE(rig.r->active);
	CU_ASSERT_EQUAL(figure("executed_seq"), 2);
	struct point p = {.view = 1, .seq = 2, .history32 = a32[2], .signers = 7};
	CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
	CU_ASSERT(rig.r->active);
	CU_ASSERT_EQUAL(figure("committed"), 2);
	CU_ASSERT_EQUAL(figure("executed_seq"), 3);
	close_replica();
}

static void
views_begin_by_statements(void)
{
	open_story();
	grow(0, 1, 2);
	leave_view();
	changes_for(1, 0, 2);
	changes_for(1, 1, 2);
	CU_ASSERT_EQUAL(new_view_comes(1, 0xb), STEPPED);
	CU_ASSERT_EQUAL(states(1, 1, 2, a32[2]), STEPPED);
	CU_ASSERT_FALSE(rig.r->active);
	CU_ASSERT_EQUAL(states(0, 1, 2, a32[2]), STEPPED);
	CU_ASSERT(rig.r->active);
	/* The certificate that it began with is what its next VIEW-CHANGE shows. */
	CU_ASSERT_EQUAL(rig.r->held.head.view, 1);
	CU_ASSERT_EQUAL(rig.r->held.head.seq, 2);
	CU_ASSERT_EQUAL(quorum_count(rig.r->held.head.signers), QUORUM);
	close_replica();
}

/* ---- checkpoints
 * ------------------------------------------------------------------------------------ */

static void
checkpoints_are_compared(void)
{
	open_story();
	grow(0, 1, 5);
	stable_write(4, a32[4]);
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	CU_ASSERT_EQUAL(figure("stable"), 4);
	CU_ASSERT_EQUAL(rig.transfers, 0);
	close_replica();
	/* The history is another, whatever was certified of this one. */
	struct point p = {.seq = 5, .history32 = a32[5], .signers = 7};
	open_story();
	grow(0, 1, 5);
	CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
	CU_ASSERT_EQUAL(figure("committed"), 5);
	stable_write(4, b32[4]);
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	CU_ASSERT_EQUAL(rig.transfers, 1);
	CU_ASSERT_EQUAL(rig.transferred, 4);
	CU_ASSERT(history_is(rig.r, 4, b32[4]));
	CU_ASSERT_EQUAL(rig.r->certified, 4);
	close_replica();
}

/* The history is the same, and the state is not. */
static void
states_are_compared(void)
{
	uint64_t body[LETTER_SIZE / 16];
	struct stable_head *head = (void *)body;
	open_story();
	grow(0, 1, 5);
	stable_head_write(4, a32[4], head);
	memset(head->pair.state32, 't', 32);
	digest_of(&head->pair, sizeof(head->pair), head->digest32);
	uint32_t size = (uint32_t)sizeof(*head) + stable_sign(head, (void *)(head + 1));
	message_write(0, ZYZZYVA_STABLE, PROOF_NONE, body, size)->seq = 4;
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	CU_ASSERT_EQUAL(rig.transfers, 1);
	CU_ASSERT_EQUAL(rig.transferred, 4);
	close_replica();
}

/* One of those who order b after `at` of a, in view 1: its body of b at seq. */
static void
body_of_b(uint64_t at, uint64_t seq)
{
	uint64_t body[BODY_SIZE / 8];
	struct order o = {.view = 1,
	    .seq = seq,
	    .before32 = seq == at + 1 ? a32[at] : b32[seq - 1],
	    .client = 2,
	    .timestamp = seq};
	order_body(&o, body, b32[seq]);
	message_write(0, ZYZZYVA_BODY, PROOF_NONE, body, BODY_SIZE)->seq = seq;
	memcpy(((struct message_header *)(void *)rig.incoming)->digest, b32[seq], 32);
}

/* View 1 begins at 5, with b after 3. */
static void
begin_with_b(void)
{
	leave_view();
	for (uint64_t seq = 4; seq <= 5; seq++)
		body_of_b(3, seq);
	struct point p = {.view = 1, .seq = 5, .history32 = b32[5], .signers = 7};
	CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
	for (uint64_t seq = 5; seq >= 4; seq--) {
		body_of_b(3, seq);
		CU_ASSERT_EQUAL(arrive(), STEPPED);
	}
	CU_ASSERT(rig.r->active);
	CU_ASSERT(history_is(rig.r, 4, b32[4]));
}

/*
 * The state could not be undone, so that what it took at 4 is of a, whose checkpoint is
 * said to be stable, and its history is b: then more than f lied, and q decide.
 */
static void
histories_are_compared(void)
{
	open_story();
	grow(0, 1, 5);
	rig.keeps_state = true;
	begin_with_b();
	CU_ASSERT(rig.r->stranded);
	rig.keeps_state = false;
	stable_write(4, a32[4]);
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	CU_ASSERT_EQUAL(rig.transferred, 4);
	CU_ASSERT(history_is(rig.r, 4, a32[4]));
	CU_ASSERT_EQUAL(rig.r->top, 4);
	close_replica();
}

/* While a state is fetched, what it took at 4 is of a, and its history is b by now. */
static void
votes_are_of_this_history(void)
{
	open_story();
	grow(0, 1, 5);
	rig.moves_later = true;
	stable_write(8, b32[8]);
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	wait_ns(4 * TICK_NS);
	CU_ASSERT(rig.r->moving);
	begin_with_b();
	CU_ASSERT_EQUAL(figure("committed"), 5);
	CU_ASSERT_EQUAL(figure("checkpoint_votes"), 0);
	close_replica();
}

/* A certificate for what leaves the stable history: more than f lied, and it stays. */
static void
stable_is_not_left(void)
{
	open_story();
	grow(0, 1, 5);
	stable_write(4, a32[4]);
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	leave_view();
	memset(b32[4], 'b', 32);
	body_of_b(0, 5);
	struct point p = {.view = 1, .seq = 5, .history32 = b32[5], .signers = 7};
	CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
	body_of_b(0, 5);
	CU_ASSERT_EQUAL(arrive(), STEPPED);
	CU_ASSERT_FALSE(rig.r->active);
	CU_ASSERT_FALSE(rig.r->pending.present);
	CU_ASSERT_EQUAL(figure("violations"), 1);
	CU_ASSERT(history_is(rig.r, 4, a32[4]));
	close_replica();
}

/* It votes for what a certificate covers, once. */
static void
votes_are_of_what_is_certified(void)
{
	open_story();
	grow(0, 1, 5);
	CU_ASSERT_PTR_NULL(sent_to(BFT_CHECKPOINT, 0));
	struct point p = {.seq = 3, .history32 = a32[3], .signers = 7};
	CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
	CU_ASSERT_PTR_NULL(sent_to(BFT_CHECKPOINT, 0));
	p = (struct point){.seq = 4, .history32 = a32[4], .signers = 7};
	CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
	const struct message_header *vote = sent_to(BFT_CHECKPOINT, 0xf);
	CU_ASSERT_PTR_NOT_NULL_FATAL(vote);
	const struct checkpoint_pair *pair = (const void *)(vote + 1);
	CU_ASSERT(digest_equal(pair->history32, a32[4]));
	CU_ASSERT_EQUAL(figure("checkpoint_votes"), 1);
	p = (struct point){.seq = 5, .history32 = a32[5], .signers = 7};
	CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
	CU_ASSERT_EQUAL(figure("checkpoint_votes"), 1);
	close_replica();
}

/* Each view begins with a certificate of what is not stable yet: it is voted for anew. */
static void
votes_are_of_one_view(void)
{
	struct stable_head head;
	open_story();
	grow(0, 1, 4);
	stable_head_write(4, a32[4], &head);
	for (uint16_t from = 0; from < SELF; from++) {
		struct message_header *h = message_write(
		    from, BFT_CHECKPOINT, PROOF_SIGNATURE, &head.pair, sizeof(head.pair));
		h->seq = 4;
		h->view = from != 0;
		CU_ASSERT_EQUAL(arrive(), STEPPED);
	}
	struct point p = {.seq = 4, .history32 = a32[4], .signers = 7};
	CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
	CU_ASSERT_EQUAL(figure("checkpoint_votes"), 1);
	CU_ASSERT_EQUAL(rig.r->stable, 0);
	leave_view();
	p.view = 1;
	CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
	CU_ASSERT_TRUE(rig.r->active);
	CU_ASSERT_EQUAL(figure("checkpoint_votes"), 2);
	CU_ASSERT_EQUAL(sent_to(BFT_CHECKPOINT, 0xf)->view, 1);
	CU_ASSERT_EQUAL(rig.r->stable, 4);
	close_replica();
}

/* q signatures that all hold, one of them of another view. */
static void
stable_is_of_one_view(void)
{
	uint64_t body[LETTER_SIZE / 16];
	struct stable_head *head = (void *)body;
	struct stable_signature *signatures = (void *)(head + 1);
	for (uint64_t view = 0; view < 2; view++) {
		open_story();
		grow(0, 1, 5);
		stable_head_write(4, a32[4], head);
		uint32_t size = (uint32_t)sizeof(*head) + stable_sign(head, signatures);
		stable_sign_in(head, 1, view, &signatures[1]);
		message_write(0, ZYZZYVA_STABLE, PROOF_NONE, body, size)->seq = 4;
		CU_ASSERT_EQUAL(arrive(), view == 0 ? STEPPED : DROPPED);
		CU_ASSERT_EQUAL(rig.r->stable, view == 0 ? 4 : 0);
		close_replica();
	}
}

/* The doublings that are left of one, after enough batches to earn a halving. */
static uint32_t
doublings_after_batches(bool censored)
{
	open_story();
	rig.r->backoff.doublings = 1;
	if (censored)
		CU_ASSERT_EQUAL(request_comes(2, 1), STEPPED);
	rig.now_ns += rig.config.view_timeout_ns + TICK_NS;
	grow(0, 1, BACKOFF_EASE_BATCHES);
	CU_ASSERT_EQUAL(rig.r->executed, BACKOFF_EASE_BATCHES);
	uint32_t doublings = rig.r->backoff.doublings;
	close_replica();
	return doublings;
}

static void
censors_ease_no_timeout(void)
{
	CU_ASSERT_EQUAL(doublings_after_batches(false), 0);
	CU_ASSERT_EQUAL(doublings_after_batches(true), 1);
}

/* Each view passes the request over. Its primary is heard, but the slow backups are not. */
static void
passes_keep_views_long(void)
{
	enum { DOUBLINGS = 3 };
	open_story();
	rig.r->backoff.doublings = DOUBLINGS;
	CU_ASSERT_EQUAL(request_comes(2, 1), STEPPED);
	grow(0, 1, 1);
	for (uint64_t view = 1; view < HEARTBEAT_CENSORED_PASSES; view++) {
		struct point p = {.view = view, .seq = view, .history32 = a32[view], .signers = 7};
		rig.now_ns += TICK_NS;
		CU_ASSERT_EQUAL(certificate_comes(&p), STEPPED);
		if (view + 1 < HEARTBEAT_CENSORED_PASSES)
			grow(view, view + 1, view + 1);
	}
	uint64_t last = rig.r->me.view;
	uint64_t timeout_ns = rig.config.view_timeout_ns;
	for (uint32_t i = 0; i < rig.config.replicas_count; i++) {
		rig.r->heartbeat.disk_ns[i] = i == rig.config.self ? 0 : timeout_ns;
		rig.r->heartbeat.seen_ns[i] = rig.now_ns;
	}
	CU_ASSERT_EQUAL(word_comes((uint16_t)last, ZYZZYVA_HEARTBEAT, 1 << 8, 0), STEPPED);
	CU_ASSERT_EQUAL(leave_deadline(rig.r) - rig.now_ns, timeout_ns << HEARTBEAT_BACKOFF_FREE);
	grow(last, last + 1, last + 1);
	CU_ASSERT_EQUAL(leave_deadline(rig.r) - rig.now_ns, timeout_ns << DOUBLINGS);
	close_replica();
}

static void
waiting_is_no_calm(void)
{
	open_story();
	rig.r->churn.count = CHURN_VIEWS - 1;
	CU_ASSERT_EQUAL(request_comes(2, 1), STEPPED);
	for (uint32_t i = 0; i < (CHURN_CALM_TIMEOUTS + 1) * ZYZZYVA_TICKS_PER_TIMEOUT; i++) {
		forget_sent();
		wait_ns(TICK_NS);
	}
	CU_ASSERT_NOT_EQUAL(rig.r->churn.count, 0);
	close_replica();
}

static const struct unit_story stories[] = {
    {"a long view that leaves a client waiting is no calm", waiting_is_no_calm},
    {"a censor's batches ease no timeout", censors_ease_no_timeout},
    {"views stay long once a request is passed over", passes_keep_views_long},
    {"a lost VIEW-CHANGE is repeated", lost_change_is_repeated},
    {"a former life's VIEW-CHANGEs are void", former_changes_are_void},
    {"a NEW-VIEW of former lives is refused aloud", former_changes_are_explained},
    {"answers name the view that was confirmed", answers_name_the_view_confirmed},
    {"who recovers learns lives again", lives_are_learnt_again},
    {"votes are of one view", votes_are_of_one_view},
    {"a stable checkpoint's are of one view", stable_is_of_one_view},
    {"f + 1 haters are enough", haters_are_enough},
    {"f + 1 others are joined", others_are_joined},
    {"the old view is over", old_view_is_over},
    {"the old view is over at once", old_view_is_over_at_once},
    {"the VIEW-CHANGEs that are named count", named_changes_count},
    {"the first VIEW-CHANGE counts", first_change_counts},
    {"NEW-VIEWs are the primary's, of q", new_views_are_the_primarys},
    {"far views are not plausible", far_views_are_not_plausible},
    {"who recovers follows", who_recovers_follows},
    {"views begin at q", views_begin_at_q},
    {"views begin by STATEMENTs", views_begin_by_statements},
    {"checkpoints are compared", checkpoints_are_compared},
    {"states are compared", states_are_compared},
    {"histories are compared", histories_are_compared},
    {"what is stable is not left", stable_is_not_left},
    {"votes are of what is certified", votes_are_of_what_is_certified},
    {"votes are of this history", votes_are_of_this_history},
};

UNIT_MAIN("zyzzyva_view", stories)
