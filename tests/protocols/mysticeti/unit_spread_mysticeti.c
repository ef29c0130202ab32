/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What one replica has signed or committed reaches all. The correct replicas a to e repair a DAG
 * drawn by hand, and sign nothing further. The liars are f and g; n is a twin of g's.
 */
#define DAG_RIG_REPLICAS 7
#include "dag_rig.h"

enum {
	CORRECT = 5,
	HOP_NS = TIMEOUT_NS / 500,
	TICK_NS = TIMEOUT_NS / MYSTICETI_TICKS,
	FLIGHT_MAX = 4096,
};

#define FULL "a:abcde b:abcde c:abcde d:abcde e:abcde"

static struct mysticeti *replicas[CORRECT];
static struct flight {
	struct datum messages[FLIGHT_MAX];
	replica_set to[FLIGHT_MAX];
	uint32_t count;
} leaving, arriving;

static void
sent(const struct send *send)
{
	check(leaving.count < FLIGHT_MAX);
	memcpy(&leaving.messages[leaving.count], send->header, send->header->size);
	leaving.to[leaving.count++] = send->to;
}

static void
cluster_start(void)
{
	leaving.count = 0;
	for (uint16_t i = 0; i < (uint16_t)CORRECT; i++) {
		r = replicas[i];
		start((struct rig){.way = EVENT_MESSAGE, .self = i, .sent = sent});
		r->own.round = UINT32_MAX;
		replicas[i] = r;
	}
}

static void
blocks_give(const char *to, uint64_t round, const char *text)
{
	for (; *to != '\0'; to++) {
		r = replicas[author_of(*to)];
		round_give(round, text);
	}
}

/* To the replicas it seems that the rounds go on. */
static void
cluster_run(uint64_t span_ns, replica_set deaf)
{
	for (uint64_t end_ns = rig.now_ns + span_ns; rig.now_ns < end_ns; rig.now_ns += HOP_NS) {
		memcpy(arriving.messages, leaving.messages, leaving.count * sizeof(struct datum));
		memcpy(arriving.to, leaving.to, leaving.count * sizeof(replica_set));
		arriving.count = leaving.count;
		leaving.count = 0;
		rig.wall_us = rig.now_ns / 1000;
		for (uint16_t i = 0; i < (uint16_t)CORRECT; i++) {
			r = replicas[i];
			r->repair.top = 0;
			for (uint32_t k = 0; k < arriving.count; k++) {
				if (set_has(arriving.to[k] & ~deaf, i))
					(void)give(arriving.messages[k], false);
			}
			timers_run();
		}
	}
}

static bool
all_accept(char author, uint64_t round)
{
	bool all = true;
	for (uint16_t i = 0; i < (uint16_t)CORRECT; i++)
		all &= dag_first(&replicas[i]->dag, round, author_of(author)) != NULL;
	return all;
}

/* Only e has g3, the fifth certificate for b1, and nobody cites it. c2 stays undecided. */
static void
private_commit(void)
{
	cluster_start();
	blocks_give("abcde", 1, "a b c d e f g");
	blocks_give("abcde", 2, FULL " f:acdef g:acdef");
	blocks_give("abcde", 3, "a:abdfg b:abcde c:abcde d:abcde e:abcde");
	blocks_give("abcde", 4, FULL);
	cluster_run(TICK_NS / 4, 0);
	blocks_give("e", 3, "g:abcde");
	CU_ASSERT(replicas[4]->order.cursor.slot == 1 && replicas[0]->order.cursor.slot == 0);
}

static bool
claim_brings_its_commit(void)
{
	bool right = true;
	for (uint32_t contested = 0; contested < 2; contested++) {
		private_commit();
		blocks_give(contested ? "abc" : "", 3, "n:abdfg");
		blocks_give("abcd", 4, "g:abcde");
		blocks_give("e", 4, "n:abcde");
		blocks_give("abcde", 5, "e:bcden");
		cluster_run(TICK_NS / 2, 0);
		right &= all_accept('e', 5);
	}
	return right;
}

/*
 * More blocks than fit a queue of names come before the deciding one. So many twins take more
 * equivocators than this small cluster has, since each has a limit.
 */
static void
uncited_blocks_do_not_put_off_the_deciding_one(void)
{
	private_commit();
	rig.way = EVENT_REMEMBERED;
	for (uint8_t i = 1; i <= (uint8_t)(4 * MYSTICETI_NAMES); i++) {
		char text[] = "f:acdef";
		text[0] = "cdfg"[i % 4];
		struct datum twin = block_at(1 + i / 4 % 2, text, 0);
		twin.header.size = sizeof(twin.header) + mysticeti_batch_at(N) + SIGNATURE_SIZE;
		twin.header.digest[1] = i;
		CU_ASSERT(give(twin, false));
	}
	rig.way = EVENT_MESSAGE;
	blocks_give("abcd", 4, "g:abcde");
	blocks_give("e", 4, "n:abcde");
	blocks_give("abcde", 5, "e:bcden");
	cluster_run(3ULL * TICK_NS, 0);
	CU_ASSERT(all_accept('e', 5));
}

static bool
commit_spreads_unasked(void)
{
	private_commit();
	cluster_run(TIMEOUT_NS, 0);
	return all_accept('g', 3) && replicas[0]->order.cursor.slot == 1;
}

static void
a_private_commit_cuts_nobody_off(void)
{
	mutant_fails(claim_brings_its_commit, MYSTICETI_COMMITS_PRIVATE);
	mutant_fails(commit_spreads_unasked, MYSTICETI_COMMITS_PRIVATE);
}

/* The checkpoint that it waits for may need commits of peers, and those its votes. */
static void
a_blocked_replica_still_votes(void)
{
	cluster_start();
	rig.executor_stalls = true;
	for (uint64_t round = 1; round <= 5; round++)
		blocks_give("abcde", round, FULL);
	blocks_give("abcd", 5, "g:abcde");
	blocks_give("e", 5, "n:abcde");
	blocks_give("abcde", 6, "e:bcden");
	cluster_run(2ULL * TICK_NS, 0);
	CU_ASSERT(order_is_blocked(replicas[0]) && all_accept('e', 6));
}

/* The first FETCHes for g1 are lost, and the rounds have gone on without e. */
static void
an_old_block_is_repaired_after_loss(void)
{
	for (uint64_t ticks = 16; ticks < 20; ticks++) {
		cluster_start();
		blocks_give("e", 1, "g");
		for (uint64_t round = 1; round <= DAG_NEAR + 4; round++)
			blocks_give("abcde", round, "a:abcdf b:abcdf c:abcdf d:abcdf f:abcdf");
		blocks_give("abcde", 2, "e:abcdg");
		cluster_run(ticks * TICK_NS, replica_bit(4));
		CU_ASSERT_FALSE(all_accept('e', 2));
		cluster_run(TIMEOUT_NS, 0);
		CU_ASSERT(all_accept('e', 2));
	}
}

static void
names_are_fetched_in_a_row_and_bounded(void)
{
	cluster_start();
	for (uint64_t round = 1; round <= DAG_ALLOWANCE; round++) {
		blocks_give("abcde", round, FULL);
		blocks_give("e", round, "f:abcde g:abcde");
	}
	for (uint32_t pass = 0; pass < 2; pass++) {
		r = replicas[0];
		for (uint32_t i = 0; i < 2 * DAG_ALLOWANCE; i++)
			vote_give('e', "fg"[i % 2], 1 + i / 2,
			    (struct mysticeti_vote){.level = MYSTICETI_ACCEPTED});
		cluster_run(TICK_NS, 0);
		CU_ASSERT_EQUAL(replicas[0]->dag.authors[author_of('g')].latest,
		    pass == 0 ? MYSTICETI_NAMES / 2 : DAG_ALLOWANCE);
	}
}

/* The liar g fills each allowance with batches that e has not got. */
static bool
full_allowances_stop_nobody(void)
{
	cluster_start();
	for (uint64_t round = 1; round <= DAG_ALLOWANCE + 1; round++) {
		blocks_give("abcde", round, FULL);
		blocks_give(round <= DAG_ALLOWANCE ? "abcd" : "e", round, "g:abcde");
	}
	blocks_give("abcde", DAG_ALLOWANCE + 2, "e:bcdeg");
	cluster_run(TICK_NS / 2, 0);
	return all_accept('e', DAG_ALLOWANCE + 2);
}

static void
quotas_are_not_local(void)
{
	mutant_fails(full_allowances_stop_nobody, MYSTICETI_QUOTAS_LOCAL);
}

enum { LIARS_ROUNDS = 30, FETCH_NS = TIMEOUT_NS / 16 };

static bool last_round_is_asked_for;

static void
sent_slowly(const struct send *send)
{
	if (send->header->type != MYSTICETI_FETCH)
		return;
	rig.now_ns += FETCH_NS;
	last_round_is_asked_for |= send->header->view == LIARS_ROUNDS;
}

/* Nobody has the parents of f's blocks. As with thousands, a pass outlasts the pause of a retry. */
static void
liars_blocks_do_not_starve_a_fetch(void)
{
	r = replicas[0];
	start((struct rig){.way = EVENT_MESSAGE, .sent = sent_slowly});
	replicas[0] = r;
	r->own.round = UINT32_MAX;
	for (uint64_t round = 1; round <= LIARS_ROUNDS; round++)
		round_give(round, round == 1 ? FULL : FULL " f:abcdn");
	round_give(LIARS_ROUNDS + 1, "e:abcdg");
	last_round_is_asked_for = false;
	uint64_t end_ns = rig.now_ns + 4ULL * LIARS_ROUNDS * FETCH_NS;
	for (; rig.now_ns < end_ns; rig.now_ns += HOP_NS) {
		if (mysticeti_replica.deadline(r) <= rig.now_ns)
			step((struct event){.type = EVENT_TIMEOUT});
	}
	CU_ASSERT(last_round_is_asked_for);
}

static replica_set told_of_blocks;

static void
sent_to_note(const struct send *send)
{
	if (send->header->type == MYSTICETI_HAVE)
		told_of_blocks |= send->to;
	last_round_is_asked_for |=
	    send->header->type == MYSTICETI_FETCH && send->header->view == LIARS_ROUNDS;
}

/* A busy replica has one timer step per STATUS of b and c, who keep claiming to be at slot 0. */
static void
a_liars_questions_starve_nobody(void)
{
	r = replicas[0];
	start((struct rig){.way = EVENT_MESSAGE, .sent = sent_to_note});
	replicas[0] = r;
	r->own.round = UINT32_MAX;
	for (uint64_t round = 1; round <= LIARS_ROUNDS; round++)
		round_give(round, FULL);
	timers_run();
	round_give(LIARS_ROUNDS + 1, "e:abcdg");
	r->repair.claimed = r->order.cursor.slot;
	last_round_is_asked_for = false;
	told_of_blocks = 0;
	for (uint64_t end_ns = rig.now_ns + TIMEOUT_NS; rig.now_ns < end_ns;) {
		rig.now_ns += TIMEOUT_NS / 64;
		const struct draft status = {.type = MYSTICETI_STATUS,
		    .body_size = sizeof(struct mysticeti_status),
		    .seq = rig.now_ns};
		for (uint16_t i = 1; i <= 2; i++)
			CU_ASSERT(give(
			    (struct datum){.header = member_header(&r->me, i, &status)}, false));
		step((struct event){.type = EVENT_TIMEOUT});
	}
	CU_ASSERT(last_round_is_asked_for);
	CU_ASSERT_EQUAL(told_of_blocks, replica_bit(1) | replica_bit(2));
}

static const struct unit_story stories[] = {
    {"a liar's questions starve nobody", a_liars_questions_starve_nobody},
    {"a private commit cuts nobody off", a_private_commit_cuts_nobody_off},
    {"uncited blocks do not put off the deciding one",
	uncited_blocks_do_not_put_off_the_deciding_one},
    {"a blocked replica still votes", a_blocked_replica_still_votes},
    {"an old block is repaired after loss", an_old_block_is_repaired_after_loss},
    {"names are fetched in a row, and bounded", names_are_fetched_in_a_row_and_bounded},
    {"liars' blocks do not starve a FETCH", liars_blocks_do_not_starve_a_fetch},
    {"quotas are not local", quotas_are_not_local},
};

UNIT_MAIN("spread_mysticeti", stories)
