/* SPDX-License-Identifier: Apache-2.0 */
/*
 * protocols/bft/lives.c alone: which lives count, when, and how others hear of them. Two of four
 * replicas, A and B; what they send is proven by toy_prover.h.
 */
#include "tests/support/unit.h"

#include "protocols/bft/lives.h"
#include "tests/support/toy_prover.h"

enum { N = 4, A = 1, B = 3, LIAR = 2, TYPE = BFT_TYPES_END + 7, SENDS = 4 };

struct replica {
	struct member me;
	struct lives lives;
};

static struct {
	struct replica a, b;
	struct outbox out;
	struct claims claims;
	uint64_t envelopes[SENDS][ENVELOPE_SIZE_MIN / 8];
	uint64_t letter[ENVELOPE_SIZE_MIN / 8];
} rig;

static void
replica_open(struct replica *r, uint16_t self)
{
	const struct protocol_config config = {
	    .cluster = 7,
	    .protocol = 2,
	    .replicas_count = N,
	    .faults = 1,
	    .self = self,
	    .instances_count = 1,
	    .protocol_proof = PROOF_VECTOR,
	};
	member_init(&r->me, &config);
	lives_init(&r->lives, &r->me, TYPE);
	r->me.now_ns = 1;
}

static void
rig_open(void)
{
	memset(&rig, 0, sizeof(rig));
	replica_open(&rig.a, A);
	replica_open(&rig.b, B);
}

/* Envelopes for one step. */
static struct outbox *
step(void)
{
	rig.out.sends_count = 0;
	rig.out.sends_ready = SENDS;
	for (uint32_t i = 0; i < SENDS; i++) {
		rig.out.sends[i].capacity = sizeof(rig.envelopes[i]);
		rig.out.sends[i].header = (struct message_header *)(void *)rig.envelopes[i];
	}
	return &rig.out;
}

static bool
claims_hold(void)
{
	for (uint32_t i = 0; i < rig.claims.count; i++) {
		if (!toy_claim_holds(&rig.claims.list[i]))
			return false;
	}
	return true;
}

/* The letter, whole, is screened, proven and stepped. False: it was not believed. */
static bool
letter_comes(struct replica *to)
{
	struct message m;
	rig.claims.count = 0;
	CU_ASSERT_EQUAL_FATAL(message_parse(&to->me.scope, (const uint8_t *)rig.letter,
				  ((const struct message_header *)(void *)rig.letter)->size, &m),
	    PARSE_OK);
	if (lives_screen(&to->lives, &m, &rig.claims) == VERDICT_DROP || !claims_hold())
		return false;
	CU_ASSERT_EQUAL(rig.claims.count, 1);
	lives_on_message(&to->lives, &m);
	return true;
}

/* A LIFE as its sender signs it. */
static struct message_header *
life_write(uint16_t sender, uint64_t life)
{
	struct message_header *h = (struct message_header *)(void *)rig.letter;
	*h = (struct message_header){
	    .size = sizeof(*h) + SIGNATURE_SIZE,
	    .cluster = 7,
	    .sender = sender,
	    .protocol = 2,
	    .type = TYPE,
	    .proof = PROOF_SIGNATURE,
	    .version = MESSAGE_VERSION,
	    .seq = life,
	};
	return h;
}

static bool
life_signed(struct replica *to, uint32_t key)
{
	struct message_header *h = (struct message_header *)(void *)rig.letter;
	toy_proof(key, h, (uint8_t *)(h + 1), SIGNATURE_SIZE);
	return letter_comes(to);
}

static bool
life_comes(struct replica *to, uint16_t sender, uint64_t life)
{
	life_write(sender, life);
	return life_signed(to, sender);
}

/* ---- LIFE ------------------------------------------------------------------ */

static void
lives_count_when_signed(void)
{
	rig_open();
	CU_ASSERT_FALSE(lives_may_answer(&rig.a.lives, LIAR, 5));
	CU_ASSERT_EQUAL(rig.a.lives.of[LIAR].told, 0);
	CU_ASSERT_TRUE(life_comes(&rig.a, LIAR, 5));
	CU_ASSERT_EQUAL(rig.a.lives.of[LIAR].told, 5);
	CU_ASSERT_TRUE(lives_may_answer(&rig.a.lives, LIAR, 5));
	CU_ASSERT_FALSE(lives_may_answer(&rig.a.lives, LIAR, 4));
	CU_ASSERT_FALSE(lives_may_answer(&rig.a.lives, LIAR, 6));
	/* What is known already is not even proven. */
	CU_ASSERT_FALSE(life_comes(&rig.a, LIAR, 5));
	CU_ASSERT_FALSE(life_comes(&rig.a, LIAR, 4));
}

/* Whatever else its sender signs, others could not be convinced by it. */
static void
only_plain_lives_are_taken(void)
{
	rig_open();
	life_write(LIAR, 5);
	CU_ASSERT_FALSE(life_signed(&rig.a, A));
	life_write(LIAR, 5)->view = 1;
	CU_ASSERT_FALSE(life_signed(&rig.a, LIAR));
	life_write(LIAR, 5)->digest[31] = 1;
	CU_ASSERT_FALSE(life_signed(&rig.a, LIAR));
	life_write(LIAR, 5)->instance = 1;
	CU_ASSERT_FALSE(life_signed(&rig.a, LIAR));
	life_write(LIAR, 5)->type = TYPE + 1;
	CU_ASSERT_FALSE(life_signed(&rig.a, LIAR));
	life_write(N, 5);
	CU_ASSERT_FALSE(life_signed(&rig.a, N));
	CU_ASSERT_EQUAL(rig.a.lives.of[LIAR].told, 0);
}

/* ---- telling others -------------------------------------------------------- */

static void
own_life_is_signed_once(void)
{
	rig_open();
	rig.a.lives.own = 9;
	lives_say(&rig.a.lives, step());
	const struct send *s = &rig.out.sends[0];
	CU_ASSERT_EQUAL(rig.out.sends_count, 1);
	CU_ASSERT_EQUAL(s->to, 0xf);
	CU_ASSERT_EQUAL(s->flags, 0);
	CU_ASSERT_EQUAL(memcmp(s->header, life_write(A, 9), sizeof(*s->header)), 0);
	CU_ASSERT_TRUE(life_signed(&rig.a, A));
	CU_ASSERT_FALSE(lives_is_former(&rig.a.lives, A, 8));
	lives_say(&rig.a.lives, step());
	CU_ASSERT_EQUAL(s->to, 0xf & ~replica_bit(A));
	CU_ASSERT_EQUAL(s->flags, SEND_SEALED);
	memcpy(rig.letter, s->header, s->header->size);
	CU_ASSERT_TRUE(letter_comes(&rig.b));
	CU_ASSERT_EQUAL(rig.b.lives.of[A].told, 9);
	/* The next life is another. */
	rig.a.lives.own = 10;
	lives_say(&rig.a.lives, step());
	CU_ASSERT_EQUAL(s->flags, 0);
}

static void
others_are_shown_why(void)
{
	rig_open();
	lives_share(&rig.a.lives);
	CU_ASSERT_EQUAL(rig.a.lives.due, 0);
	CU_ASSERT_TRUE(life_comes(&rig.a, LIAR, 5));
	CU_ASSERT_TRUE(life_comes(&rig.a, 0, 6));
	lives_share(&rig.a.lives);
	for (uint32_t i = 0; i < 2; i++) {
		CU_ASSERT_NOT_EQUAL_FATAL(rig.a.lives.due, 0);
		lives_relay(&rig.a.lives, step());
		CU_ASSERT_EQUAL(rig.out.sends[0].to, 0xf & ~replica_bit(A));
		memcpy(rig.letter, rig.out.sends[0].header, rig.out.sends[0].header->size);
		CU_ASSERT_TRUE(letter_comes(&rig.b));
	}
	CU_ASSERT_EQUAL(rig.a.lives.due, 0);
	CU_ASSERT_EQUAL(rig.b.lives.of[LIAR].told, 5);
	CU_ASSERT_EQUAL(rig.b.lives.of[0].told, 6);
}

/* ---- answers --------------------------------------------------------------- */

#define ADOPTING (1ull << 40) /* the question of a replica that is adopting a life itself */

static bool
answer_comes(uint16_t sender, uint64_t echo, uint64_t question)
{
	struct life_answer answer = {.echo = echo, .life = 5, .question = question};
	return lives_on_answer(&rig.a.lives, sender, &answer);
}

static void
answers_of_former_lives_are_void(void)
{
	uint64_t executed;
	rig_open();
	rig.a.lives.own = 9;
	answer_comes(0, 9, 0);
	answer_comes(B, 9, 0);
	answer_comes(LIAR, 9, ADOPTING);
	CU_ASSERT_FALSE(lives_estimate(&rig.a.lives, &executed));
	answer_comes(LIAR, 9, 0);
	CU_ASSERT_TRUE(lives_estimate(&rig.a.lives, &executed));
	CU_ASSERT_TRUE(life_comes(&rig.a, B, 6));
	CU_ASSERT_FALSE(lives_estimate(&rig.a.lives, &executed));
	answer_comes(B, 9, 0);
	CU_ASSERT_FALSE(lives_estimate(&rig.a.lives, &executed));
}

/* Under load the primary's answer is always beyond what the others know at that moment. */
static void
estimate_is_found_while_the_log_grows(void)
{
	const uint16_t others[] = {0, B, LIAR};
	uint64_t executed = 0;
	rig_open();
	rig.a.lives.own = 9;
	for (uint64_t top = 100; top <= 120; top += 20) {
		CU_ASSERT_FALSE(lives_estimate(&rig.a.lives, &executed));
		for (uint32_t i = 0; i < 3; i++) {
			struct life_answer answer = {
			    .echo = 9, .executed = top + (i == 0 ? 10 : 0)};
			lives_on_answer(&rig.a.lives, others[i], &answer);
		}
	}
	CU_ASSERT_TRUE(lives_estimate(&rig.a.lives, &executed));
	CU_ASSERT_EQUAL(executed, 110);
}

/* The first answers give no estimate, and a liar repeats them after the later ones. */
static void
estimate_is_found_despite_replays(void)
{
	const uint16_t others[] = {0, B, LIAR};
	const uint64_t tops[] = {100, 120, 100};
	uint64_t executed = 0;
	rig_open();
	rig.a.lives.own = 9;
	for (uint32_t i = 0; i < 9; i++) {
		struct life_answer answer = {
		    .echo = 9, .executed = tops[i / 3] + (i % 3 == 0 ? 10 : 0)};
		lives_on_answer(&rig.a.lives, others[i % 3], &answer);
	}
	CU_ASSERT_TRUE(lives_estimate(&rig.a.lives, &executed));
	CU_ASSERT_EQUAL(executed, 110);
}

static uint64_t
question_goes(void)
{
	lives_introduce(&rig.a.lives, false, step());
	return lives_question(&rig.a.lives, false);
}

static void
adoption_needs_a_quorum(void)
{
	rig_open();
	rig.a.lives.own = 9;
	CU_ASSERT_TRUE(life_comes(&rig.a, A, 15));
	uint64_t lower = question_goes();
	answer_comes(0, lower, 0);
	CU_ASSERT_TRUE(life_comes(&rig.a, A, 20));
	CU_ASSERT_EQUAL(lives_announced(&rig.a.lives), 20);
	CU_ASSERT_FALSE(answer_comes(0, lower, 0));
	uint64_t first = question_goes();
	CU_ASSERT_FALSE(answer_comes(LIAR, first, ADOPTING));
	CU_ASSERT_FALSE(answer_comes(B, first, ADOPTING));
	/* Only answers to a later question show that both knew it at the same moment. */
	uint64_t second = question_goes();
	CU_ASSERT_FALSE(answer_comes(B, first, ADOPTING));
	CU_ASSERT_FALSE(answer_comes(LIAR, second, ADOPTING + 1));
	CU_ASSERT_FALSE(answer_comes(0, second, 0));
	/* B has restarted, and may not have known it in between. */
	CU_ASSERT_FALSE(answer_comes(B, second, 2 * ADOPTING));
	uint64_t third = question_goes();
	CU_ASSERT_FALSE(answer_comes(B, third, 2 * ADOPTING));
	CU_ASSERT_EQUAL(rig.a.lives.own, 9);
	CU_ASSERT_TRUE(answer_comes(LIAR, third, ADOPTING + 2));
	CU_ASSERT_EQUAL(rig.a.lives.own, 20);
}

/* ---- lists ----------------------------------------------------------------- */

static bool
list_comes(const struct life_entry *list, uint32_t size)
{
	rig.claims.count = 0;
	rig.claims.scratch_count = 0;
	return lives_screen_list(&rig.b.lives, (const uint8_t *)list, size, &rig.claims);
}

static void
lists_tell_all(void)
{
	struct life_entry list[N];
	rig_open();
	CU_ASSERT_EQUAL(lives_list(&rig.a.lives, list), 0);
	CU_ASSERT_TRUE(list_comes(list, 0));
	CU_ASSERT_TRUE(life_comes(&rig.a, 0, 6));
	CU_ASSERT_TRUE(life_comes(&rig.a, LIAR, 5));
	CU_ASSERT_EQUAL(lives_list(&rig.a.lives, NULL), 2);
	CU_ASSERT_EQUAL_FATAL(lives_list(&rig.a.lives, list), 2);
	for (uint32_t size = 1; size < 2 * sizeof(list[0]); size++)
		CU_ASSERT_EQUAL(list_comes(list, size), size == sizeof(list[0]));
	CU_ASSERT_TRUE(list_comes(list, 2 * sizeof(list[0])));
	CU_ASSERT_EQUAL(rig.claims.count, 2);
	CU_ASSERT_TRUE(claims_hold());
	lives_learn(&rig.b.lives, (const uint8_t *)list, 2 * sizeof(list[0]));
	CU_ASSERT_EQUAL(rig.b.lives.of[0].told, 6);
	CU_ASSERT_EQUAL(rig.b.lives.of[LIAR].told, 5);
	/* Now that costs nothing. */
	CU_ASSERT_TRUE(list_comes(list, 2 * sizeof(list[0])));
	CU_ASSERT_EQUAL(rig.claims.count, 0);
}

static void
lists_are_checked(void)
{
	struct life_entry list[N];
	rig_open();
	CU_ASSERT_TRUE(life_comes(&rig.a, 0, 6));
	CU_ASSERT_TRUE(life_comes(&rig.a, LIAR, 5));
	CU_ASSERT_EQUAL_FATAL(lives_list(&rig.a.lives, list), 2);
	list[1].life++;
	CU_ASSERT_TRUE(list_comes(list, sizeof(list[0]) * 2));
	CU_ASSERT_FALSE(claims_hold());
	/* Each replica once, in their order. */
	list[1].replica = 0;
	CU_ASSERT_FALSE(list_comes(list, sizeof(list[0]) * 2));
	list[1].replica = N;
	CU_ASSERT_FALSE(list_comes(list, sizeof(list[0]) * 2));
	list[1].replica = UINT64_MAX;
	CU_ASSERT_FALSE(list_comes(list, sizeof(list[0]) * 2));
}

static const struct unit_story stories[] = {
    {"a life counts when it is signed", lives_count_when_signed},
    {"only plain LIFEs are taken", only_plain_lives_are_taken},
    {"the own life is signed once", own_life_is_signed_once},
    {"others are shown why", others_are_shown_why},
    {"answers of former lives are void", answers_of_former_lives_are_void},
    {"an estimate is found while the log grows", estimate_is_found_while_the_log_grows},
    {"and although old answers are replayed", estimate_is_found_despite_replays},
    {"adoption needs a quorum", adoption_needs_a_quorum},
    {"lists tell all", lists_tell_all},
    {"lists are checked", lists_are_checked},
};

UNIT_MAIN("bft_lives", stories)
