/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of docs/protocols/mysticeti-memory.md, at one replica of seven. */
#define DAG_RIG_REPLICAS 7
#include "dag_rig.h"

/* The liars are f and g. Twins of g's blocks are called n and u. */
#define CORRECT "a:abcde b:abcde c:abcde d:abcde e:abcde"

static struct dag_block *
block_of(char name, uint64_t round)
{
	const uint8_t digest32[32] = {(uint8_t)name};
	return dag_find(&r->dag, (struct dag_ref){round, author_of(name), digest32});
}

static void
votes_give(const char *peers, char name, uint64_t round, enum mysticeti_level level)
{
	for (; *peers != '\0'; peers++)
		vote_give(*peers, name, round, (struct mysticeti_vote){.level = (uint16_t)level});
}

static void
claim_give(char peer, char name, uint64_t round, uint64_t slot)
{
	vote_give(peer, name, round,
	    (struct mysticeti_vote){
		.level = MYSTICETI_ACCEPTED, .claimant = author_of(peer), .slot = slot});
}

/* This replica has claimed g1, and f cites the twin n1. */
static void
twin_contest(void)
{
	round_give(1, "a b c d e g");
	round_give(2, "f:abcdn");
	round_give(1, "n");
}

static bool
twin_takes_each_step(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	twin_contest();
	bool right = rig.vote.asks == 1 && rig.vote.level == MYSTICETI_UNVOTED;
	claim_give('f', 'n', 1, 0);
	votes_give("b", 'n', 1, MYSTICETI_ECHOED);
	right &= rig.vote.level == MYSTICETI_ECHOED;
	votes_give("c", 'n', 1, MYSTICETI_ECHOED);
	votes_give("bb", 'n', 1, MYSTICETI_READY);
	right &= rig.vote.level == MYSTICETI_READY && !block_of('n', 1)->accepted;
	votes_give("c", 'n', 1, MYSTICETI_READY);
	return right && block_of('f', 2)->accepted;
}

static bool
ready_replicas_are_joined(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	twin_contest();
	round_give(2, "b:abcdn");
	return rig.vote.level == MYSTICETI_READY;
}

static void
a_twin_takes_reliable_broadcast(void)
{
	mutant_fails(twin_takes_each_step, MYSTICETI_CITED_SUFFICES);
	mutant_fails(ready_replicas_are_joined, MYSTICETI_READY_ALONE);
}

static bool
second_claim_is_ignored(void)
{
	claim_give('f', 'u', 1, 0);
	mysticeti_sweep(r, &out);
	round_give(1, "u");
	claim_give('f', 'u', 1, 0);
	return block_of('n', 1)->level == MYSTICETI_ECHOED &&
	       block_of('u', 1)->level == MYSTICETI_UNVOTED;
}

static bool
peer_claims_one_twin(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	twin_contest();
	claim_give('f', 'n', 1, 0);
	return second_claim_is_ignored();
}

/* Nobody cites the batches of g. */
static void
batches_give(uint64_t count)
{
	start((struct rig){.way = EVENT_MESSAGE});
	for (uint64_t round = 1; round <= count; round++)
		round_give(round, CORRECT " g:abcde");
}

static bool
claim_awaits_its_commits(void)
{
	batches_give(DAG_ALLOWANCE + 1);
	claim_give('f', 'g', DAG_ALLOWANCE + 1, r->order.cursor.slot + 1);
	bool waited = rig.vote.level == MYSTICETI_UNVOTED;
	claim_give('f', 'g', DAG_ALLOWANCE + 1, r->order.cursor.slot);
	return waited && rig.vote.level == MYSTICETI_ECHOED;
}

static void
allowances_are_kept(void)
{
	mutant_fails(peer_claims_one_twin, MYSTICETI_CLAIMS_TWICE);
	mutant_fails(claim_awaits_its_commits, MYSTICETI_CLAIMS_EARLY);
	batches_give(3ULL * DAG_ALLOWANCE);
	for (uint64_t round = 1; round <= 3ULL * DAG_ALLOWANCE; round++) {
		const uint8_t levels[] = {MYSTICETI_ACCEPTED, MYSTICETI_ECHOED, MYSTICETI_UNVOTED};
		claim_give('f', 'g', round, 0);
		CU_ASSERT_EQUAL(block_of('g', round)->level, levels[(round - 1) / DAG_ALLOWANCE]);
	}
	/* A full allowance keeps no other replica from claiming. */
	claim_give('b', 'g', 3ULL * DAG_ALLOWANCE, 0);
	CU_ASSERT_EQUAL(block_of('g', 3ULL * DAG_ALLOWANCE)->claimant, 1);
}

static void
durable_start(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	r->me.config.durable = true;
	out.keep = record_keep;
	out.keeps_ready = RECORDS_MAX;
}

static void
votes_outlast_a_power_cut(void)
{
	for (int restated = 0; restated < 2; restated++) {
		journal.count = 0;
		durable_start();
		twin_contest();
		claim_give('f', 'n', 1, 0);
		if (restated) {
			journal.count = 0;
			for (uint64_t part = 0; mysticeti_replica.restate(r, part, &out);)
				part++;
			journal.awaited = journal.count;
		}
		durable_start();
		journal_replay();
		CU_ASSERT(block_of('g', 1)->accepted && block_of('g', 1)->claimant == 0);
		CU_ASSERT_EQUAL(*dag_batches(&r->dag, author_of('f'), author_of('g')), 1);
		CU_ASSERT(second_claim_is_ignored());
	}
	out.keep = NULL;
}

/* A compaction may write the echoed twin first. */
static bool
replay_keeps_one_claim(void)
{
	durable_start();
	twin_contest();
	claim_give('f', 'n', 1, 0);
	journal.count = 0;
	for (const char *name = "ng"; *name != '\0'; name++)
		mysticeti_replica.restate(
		    r, 1 + (uint64_t)(block_of(*name, 1) - r->dag.blocks), &out);
	journal.awaited = journal.count;
	durable_start();
	journal_replay();
	journal.count = 0;
	return block_of('g', 1)->claimant == 0 && block_of('n', 1)->claimant == author_of('f');
}

static void
replay_claims_nothing(void)
{
	journal.count = 0;
	mutant_fails(replay_keeps_one_claim, MYSTICETI_REPLAY_CLAIMS);
	out.keep = NULL;
}

/* Peers of an earlier release never send the remaining votes. */
static void
an_echoed_block_is_claimed_once_it_fits(void)
{
	journal.count = 0;
	durable_start();
	*dag_batches(&r->dag, 0, 1) = DAG_ALLOWANCE;
	r->dag.held = DAG_ALLOWANCE;
	round_give(1, "b");
	claim_give('b', 'b', 1, 0);
	CU_ASSERT_EQUAL(rig.vote.level, MYSTICETI_ECHOED);
	*dag_batches(&r->dag, 0, 1) = 0;
	round_give(1, "c");
	durable_start();
	journal_replay();
	timers_run();
	CU_ASSERT(dag_is_claimed(&r->dag, block_of('b', 1)) && *dag_batches(&r->dag, 1, 1) == 0);
	out.keep = NULL;
}

static void
a_settled_twin_stays_claimed(void)
{
	const union bookmark bookmark = {.seq = 128, .cursor = {.slot = 2}};
	start((struct rig){.way = EVENT_MESSAGE});
	twin_contest();
	step((struct event){.type = EVENT_STATE,
	    .moved = {.seq = bookmark.seq, .bookmark = &bookmark, .done = true}});
	vote_give('b', 'g', 1, (struct mysticeti_vote){.asks = 1});
	CU_ASSERT(rig.vote.digest32[0] == 'g' && rig.vote.claimant == 0);
	CU_ASSERT_EQUAL(*dag_batches(&r->dag, 0, author_of('g')), 0);
}

/* The power failed before a fetched state was on disk, so the journal is ahead of the snapshot. */
static void
a_lost_state_keeps_its_claims_and_loses_its_votes(void)
{
	start((struct rig){.way = EVENT_REMEMBERED});
	const struct draft vote = {.type = BFT_CHECKPOINT, .seq = r->me.config.checkpoint_interval};
	for (uint64_t i = 0; i < DAG_ALLOWANCE; i++)
		round_give(10 + i, "g:abcde");
	CU_ASSERT(give((struct datum){.header = member_header(&r->me, 0, &vote)}, false));
	rig.way = EVENT_MESSAGE;
	round_give(1, "g");
	CU_ASSERT(!block_of('g', 1)->accepted && checkpoints_voted(&r->checkpoints) == 0);
}

static void
only_votes_count_and_replays_cost_nothing(void)
{
	uint32_t answers = 0;
	start((struct rig){.way = EVENT_MESSAGE});
	twin_contest();
	dag_back(&r->dag, dag_ref_of(block_of('n', 1)->message), author_of('b'));
	CU_ASSERT_FALSE(set_has(block_of('n', 1)->readies, author_of('b')));
	for (uint32_t i = 0; i < 100; i++) {
		vote_give('b', 'g', 1, (struct mysticeti_vote){.asks = 1});
		answers += out.sends_count;
	}
	const struct fetch_budget *budgets = r->fetcher.peers[author_of('b')].budgets;
	CU_ASSERT(answers == 1 && budgets[0].count + budgets[1].count == 0);
}

/* A twin of f2, whose parents never come. */
static bool
twin_is_taken(uint32_t number, char backer)
{
	struct datum twin = block_at(2, "f:abcde", 0);
	memcpy(twin.header.digest + 1, &number, sizeof(number));
	dag_back(&r->dag, dag_ref_of(&twin.header), author_of(backer));
	CU_ASSERT(give(twin, false));
	return dag_find(&r->dag, dag_ref_of(&twin.header)) != NULL;
}

/* The liar g names ever new twins. */
static void
a_flood_evicts_no_correct_history(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	r->dag.rooms[true].evictable_max = N;
	round_give(1, "a b c d");
	round_give(4, "b:abcdf");
	round_give(3, "f:abcde");
	for (uint32_t i = 1; i < 10 * N; i++)
		CU_ASSERT(twin_is_taken(i, 'g'));
	CU_ASSERT(r->dag.evicted >= 9ULL * N);
	CU_ASSERT(block_of('b', 4) != NULL && block_of('f', 3) != NULL);
}

/* The correct e has accepted this twin, and the liar g says the same. */
static void
backed_twin_give(uint64_t round, const char *text)
{
	const struct datum twin = block_at(round, text, 0);
	dag_back(&r->dag, dag_ref_of(&twin.header), author_of('e'));
	CU_ASSERT(give(twin, false));
	dag_back(&r->dag, dag_ref_of(&twin.header), author_of('g'));
}

/* The claims on f's twins wait for a commit that needs g's. A further block finds the room full. */
static uint32_t
half_timeouts_kept(uint64_t stall_ticks)
{
	uint32_t run = 0;
	uint32_t longest = 0;
	for (uint64_t i = 0; i < 4ULL * N; i++) {
		start((struct rig){.way = EVENT_MESSAGE});
		rig.now_ns += i * (TIMEOUT_NS / 2 + 1);
		r->dag.rooms[true].evictable_max = 4;
		for (uint64_t round = 1; round <= 4; round++)
			round_give(round, CORRECT " f:abcde g:abcde");
		for (uint64_t round = 1; round <= 4; round++)
			backed_twin_give(round, round < 4 ? "m:abcde" : "n:abcde");
		r->dag.stall = stall_ticks;
		round_give(6, "f:abcde");
		CU_ASSERT_EQUAL(r->dag.evicted, 1);
		run = block_of('n', 4) != NULL ? run + 1 : 0;
		longest = max_u32(longest, run);
	}
	return longest;
}

static void
lower_claims_do_not_always_evict_a_block(void)
{
	CU_ASSERT_EQUAL(half_timeouts_kept(0), 1);
	CU_ASSERT_EQUAL(half_timeouts_kept(3ULL * N * DAG_STALL_TICKS), 4);
}

static void
a_liar_backs_as_many_twins_as_a_correct_replica(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, "a b c d");
	uint32_t taken = 0;
	for (uint32_t i = 1; i < 10 * N; i++)
		taken += twin_is_taken(i, 'g');
	CU_ASSERT_EQUAL(taken, N + 2U * r->me.config.faults);
	CU_ASSERT(twin_is_taken(10 * N, 'b'));
}

/* Twins in every round, which all become ripe at once, and about which all peers then ask. */
static void
work_is_linear_in_what_liars_send(void)
{
	enum { ROUNDS = 10, TWINS = N };
	static struct datum twins[ROUNDS * TWINS];
	start((struct rig){.way = EVENT_MESSAGE});
	r->own.round = UINT32_MAX; /* it proposes nothing */
	for (uint64_t round = 1; round <= ROUNDS + 1; round++)
		round_give(round, "a:abcde b:abcde c:abcde d:abcde e:abcde");
	for (uint32_t i = 0; i < ROUNDS * TWINS; i++) {
		twins[i] = block_at(2 + i / TWINS, "f:abcde", 0);
		twins[i].header.digest[1] = (uint8_t)i;
		cite(&twins[i], 'g', (uint8_t)(1 + i / TWINS));
		dag_back(&r->dag, dag_ref_of(&twins[i].header), author_of('g'));
		CU_ASSERT(give(twins[i], false));
	}
	CU_ASSERT_EQUAL_FATAL(r->dag.pending_count, ROUNDS * TWINS);
	uint64_t before = r->dag.judged;
	round_give(1, "g");
	timers_run();
	CU_ASSERT_FATAL(r->dag.pending_count >= ROUNDS * (TWINS - 1));
	for (uint32_t i = 0; i < r->dag.pending_count; i++) {
		const struct dag_block *b = r->dag.pending[i];
		struct mysticeti_vote vote = {
		    .author = b->author, .claimant = MYSTICETI_NOBODY, .asks = 1};
		const struct draft draft = {
		    .type = MYSTICETI_VOTE, .body_size = sizeof(vote), .view = b->round};
		struct datum question = {.header = member_header(&r->me, author_of('b'), &draft)};
		CU_ASSERT(b->polled);
		memcpy(vote.digest32, b->message->digest, 32);
		memcpy(question.body, &vote, sizeof(vote));
		CU_ASSERT(give(question, false));
		timers_run();
	}
	CU_ASSERT(r->dag.judged - before <= 6ULL * ROUNDS * TWINS);
}

static void
a_stall_ends_the_suspicion(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	r->restart.recovering = true; /* it waits, and proposes nothing */
	round_give(1, "a b c d g n");
	round_give(2, "g:abcdg");
	time_pass(TIMEOUT_NS / 2);
	CU_ASSERT_FALSE(block_of('g', 2)->accepted);
	time_pass(TIMEOUT_NS);
	round_give(2, "a:abcdg b:abcdg c:abcdg d:abcdg");
	round_give(3, "g:abcdg");
	CU_ASSERT(r->dag.stuck == 0 && block_of('g', 3)->accepted);
}

static bool
fetch_awaits_a_quorum(void)
{
	journal.count = 0;
	durable_start();
	const struct draft vote = {.type = BFT_CHECKPOINT, .seq = r->me.config.checkpoint_interval};
	bool right = true;
	for (uint16_t voters = 1; voters <= 4; voters++) {
		CU_ASSERT(
		    give((struct datum){.header = member_header(&r->me, voters, &vote)}, false));
		time_pass(2ULL * TIMEOUT_NS);
		right &= (checkpoints_voted(&r->checkpoints) != 0) == (voters >= 3);
		right &= r->checkpoints.moving == (voters == 4);
	}
	return right;
}

static void
only_stable_states_are_fetched(void)
{
	mutant_fails(fetch_awaits_a_quorum, MYSTICETI_FETCHES_UNSTABLE);
	durable_start();
	journal_replay();
	CU_ASSERT_EQUAL(checkpoints_voted(&r->checkpoints), r->me.config.checkpoint_interval);
}

/* Peers certify b1 with n2. This replica has got its twin g2 first, and e stays silent. */
static bool
peers_are_followed(void)
{
	start((struct rig){.way = EVENT_REMEMBERED});
	round_give(1, "a b c d e f g");
	round_give(2, "a:abcde b:abcde c:abcde d:abcde f:acdef g:acdef n:abcde");
	rig.way = EVENT_MESSAGE;
	round_give(3, "b:abcdn c:abcdn");
	timers_run();
	bool waited = r->own.round == 2;
	round_give(3, "d:abcdn");
	timers_run();
	const struct dag_block *own = block_of('a', 3);
	return waited && own != NULL &&
	       dag_parent(&r->dag, own, author_of('g')) == block_of('n', 2);
}

static void
an_overtaken_replica_still_certifies(void)
{
	mutant_fails(peers_are_followed, MYSTICETI_WAITS_BEHIND);
	mutant_fails(peers_are_followed, MYSTICETI_CITES_FIRST_TWIN);
}

static const struct unit_story stories[] = {
    {"a twin takes reliable broadcast", a_twin_takes_reliable_broadcast},
    {"allowances are kept", allowances_are_kept},
    {"votes outlast a power cut", votes_outlast_a_power_cut},
    {"replay claims nothing", replay_claims_nothing},
    {"an echoed block is claimed once it fits", an_echoed_block_is_claimed_once_it_fits},
    {"a settled twin stays claimed", a_settled_twin_stays_claimed},
    {"a lost state keeps its claims and loses its votes",
	a_lost_state_keeps_its_claims_and_loses_its_votes},
    {"only votes count, and replays cost nothing", only_votes_count_and_replays_cost_nothing},
    {"lower claims do not always evict a block", lower_claims_do_not_always_evict_a_block},
    {"a flood evicts no correct history", a_flood_evicts_no_correct_history},
    {"work is linear in what liars send", work_is_linear_in_what_liars_send},
    {"a liar backs as many twins as a correct replica",
	a_liar_backs_as_many_twins_as_a_correct_replica},
    {"a stall ends the suspicion", a_stall_ends_the_suspicion},
    {"an overtaken replica still certifies", an_overtaken_replica_still_certifies},
    {"only stable states are fetched", only_stable_states_are_fetched},
};

UNIT_MAIN("accept_mysticeti", stories)
