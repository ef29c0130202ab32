/* SPDX-License-Identifier: Apache-2.0 */
/* The commit rule, repair and restarts, on DAGs drawn by hand. */
#include "dag_rig.h"

/* ---- Two replicas, one DAG ----------------------------------------------------------------- */

static const struct drawing {
	const char *story;
	unsigned mutant;
	const char *log; /* how both begin */
	const char *rounds[ROUNDS_MAX];
} drawings[] = {
    {"one certificate only", MYSTICETI_ONE_CERTIFICATE, "a1 b1 c1 c2 ",
	{ALL, "a:abc b:abc c:abc d:acd", "a:abc! b:bcd c:bcd d:bcd", BCD, BCD, BCD, BCD}},
    {"twins certify", MYSTICETI_COUNTS_BLOCKS, "a1 b1 c1 c2 ",
	{ALL, "a:abc b:abc c:abc d:acd", "a:abc! C:abc! g:abc! b:bcd c:bcd d:bcd", BCD, BCD, BCD,
	    BCD}},
    {"a twin leader", MYSTICETI_VOTES_BOTH, "a1 B1 c1 c2 ",
	{"a b B c d", "a:abc b:abc c:aBc d:aBd", ALL, ALL, ALL, ALL}},
    {"one replica alone sees the direct commit", MYSTICETI_ANCHOR_EARLY, "b1 a1 c1 c2 ",
	{ALL, "a:abc b:abc c:abc d:acd", "a:abc b:abc c:abc! d:bcd", ABD, ABD, ABD}},
    {"one replica alone sees the anchor commit", MYSTICETI_ANCHOR_PASSED, "a1 b1 c1 d1 ",
	{ALL, "a:abc b:abc c:abc d:acd", "a:abd b:abd c:abc d:abd", "a:abd b:abcd c:abcd d:abd",
	    "a:abc b:abc c:abc d:bcd", "a:abc b:abc c:abc! d:abd", ABD, ABD, ABD}},
    {"both twins reach a history", MYSTICETI_ARRIVAL_ORDER, "b1 a1 c1 c2 D1 a2 b2 d3 ",
	{"a b c d D", "a:abd b:abD c:abc", "a:abc b:abc c:abc d:abc", ALL, ALL}},
    {"an ancestor is withheld", MYSTICETI_ORPHAN_ACCEPTED, "b1 ",
	{"a b c d!", "a:abc b:abc c:bcd d:abc", "a:abd b:abd c:abd d:abd",
	    "a:abcd b:abcd c:abcd d:abcd!", "a:abc b:abcd c:abc", ABC, ABC}},
};

static bool
replicas_agree(const struct drawing *d)
{
	static struct rig ends[2];
	for (uint32_t i = 0; i < 2; i++) {
		start((struct rig){.way = EVENT_REMEMBERED, .second = i == 1});
		for (uint32_t round = 1; d->rounds[round - 1] != NULL; round++)
			round_give(round, d->rounds[round - 1]);
		ends[i] = rig;
		if (bft_mutant == BFT_RIGHT)
			CU_ASSERT(begins_with(rig.log, d->log));
	}
	return begins_with(ends[0].log, ends[1].log) || begins_with(ends[1].log, ends[0].log);
}

static void
each_rule_keeps_replicas_from_disagreeing(void)
{
	for (size_t i = 0; i < sizeof(drawings) / sizeof(drawings[0]); i++) {
		bft_mutant = drawings[i].mutant;
		bool caught = !replicas_agree(&drawings[i]);
		bft_mutant = BFT_RIGHT;
		CU_ASSERT(caught);
		CU_ASSERT(replicas_agree(&drawings[i]));
		printf("\n    %-42s %s: %.32s", drawings[i].story, caught ? "caught" : "NOT CAUGHT",
		    rig.log);
	}
}

/* ---- One replica --------------------------------------------------------------------------- */

/* The only block of d is first cited in round `cited`. */
static bool
slow_block_is_delivered(uint8_t cited, bool executor_stalls)
{
	start((struct rig){.way = EVENT_REMEMBERED, .executor_stalls = executor_stalls});
	round_give(1, ALL);
	for (uint64_t round = 2; round < 2ULL * DAG_DEPTH; round++) {
		struct datum block = block_at(round, "a:abc", 0);
		if (round == cited)
			cite(&block, 'd', cited - 1);
		CU_ASSERT(give(block, false));
		round_give(round, "b:abc c:abc");
	}
	rig.executor_stalls = false;
	execute();
	return strstr(rig.log, "d1 ") != NULL;
}

static bool
horizon_is_the_same_at_any_speed(void)
{
	return slow_block_is_delivered(DAG_DEPTH - 4, false) ==
	       slow_block_is_delivered(DAG_DEPTH - 4, true);
}

static void
the_horizon_follows_the_last_commit(void)
{
	mutant_fails(horizon_is_the_same_at_any_speed, MYSTICETI_LOCAL_HORIZON);
	CU_ASSERT(slow_block_is_delivered(DAG_DEPTH, true));
	CU_ASSERT_FALSE(slow_block_is_delivered(DAG_DEPTH + 4, true));
}

/* The liar d gives no certificate, and a hears of round 3 when that has a quorum without it. */
static bool
leader_commits_with_a_laggard(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, "b c");
	timers_run();
	round_give(1, "d");
	round_give(2, "b:abc c:abc d:acd");
	round_give(3, "b:abc c:abc d:bcd");
	timers_run();
	return begins_with(rig.log, "b1 ");
}

static void
a_laggard_omits_no_undecided_round(void)
{
	mutant_fails(leader_commits_with_a_laggard, MYSTICETI_JUMPS_FREELY);
}

static bool
flood_of_twins_takes_one_cell(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	for (uint32_t i = 0; i < r->dag.shape.full; i++) {
		struct datum twin = block_at(1, "d", 0);
		memcpy(twin.header.digest + 1, &i, sizeof(i));
		CU_ASSERT(give(twin, false));
	}
	for (uint64_t round = 1; round <= 3; round++)
		round_give(round, ABC);
	return begins_with(rig.log, "b1 ") && r->dag.held == 10;
}

static void
twins_are_kept_only_when_cited(void)
{
	mutant_fails(flood_of_twins_takes_one_cell, MYSTICETI_TWINS_FREE);
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, "a b c d D");
	round_give(2, "b:abD d:abh");
	CU_ASSERT_PTR_NULL(dag_first(&r->dag, 2, 1));
	round_give(1, "D h");
	CU_ASSERT_PTR_NOT_NULL(dag_first(&r->dag, 2, 1));
	CU_ASSERT_EQUAL(r->dag.refused, 2); /* a liar cannot back its own twin */
}

/* The liar d claims to be far ahead, and is asked for whole rounds in vain. */
static void
a_silent_helper_does_not_block_repair(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	const struct draft draft = {
	    .type = MYSTICETI_STATUS, .body_size = sizeof(struct mysticeti_status), .view = 1};
	struct datum status = {.header = member_header(&r->me, 1, &draft)};
	round_give(100, "d:abc");
	CU_ASSERT(give(status, false));
	timers_run();
	CU_ASSERT(r->figures.fetches > 0);
	status.header.seq++;
	CU_ASSERT(give(status, false));
	CU_ASSERT(out.sends_count == 1 && out.sends[0].to == replica_bit(1));
}

/* The liar d cites a digest that differs only in its last byte from the one that b cites. */
static void
a_similar_digest_does_not_block_repair(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, "b c");
	struct datum decoy = block_at(2, "d:bcd", 0);
	decoy.body[mysticeti_digest_at(N) - 1] = 1;
	CU_ASSERT(give(decoy, false));
	round_give(2, "b:bcd");
	rig.now_ns += TIMEOUT_NS;
	timers_run();
	CU_ASSERT_EQUAL(r->figures.fetches, 2);
}

static void
a_withheld_chain_is_fetched_at_once(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	for (uint64_t round = 1; round <= 5; round++)
		round_give(round, ABC);
	r->own.round = 6;
	r->own.outdated = true;
	round_give(6, "b:bcd");
	rig.now_ns += TIMEOUT_NS;
	timers_run();
	CU_ASSERT_EQUAL(r->figures.fetches, 5);
}

static void
the_first_to_cite_is_not_the_only_one_asked(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, "b c");
	round_give(2, "d:bcd b:bcd");
	time_pass(TIMEOUT_NS / 100);
	CU_ASSERT_EQUAL(rig.asked, replica_bit(3));
	time_pass(TIMEOUT_NS / 100);
	CU_ASSERT_EQUAL(rig.asked, replica_bit(3) | replica_bit(1));
	time_pass(TIMEOUT_NS / 20);
	CU_ASSERT_EQUAL(r->figures.fetches, 2);
}

/* D1 and h1 displace each other in the table of FETCHes. */
static void
twins_are_fetched_from_their_backers(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, "b c");
	round_give(3, "b:bcD c:bch");
	round_give(2, "D:bcD h:bch");
	time_pass(TIMEOUT_NS);
	CU_ASSERT(set_has(rig.asked, 1) && set_has(rig.asked, 2));
	uint64_t fetches = r->figures.fetches;
	time_pass(TIMEOUT_NS);
	CU_ASSERT(r->figures.fetches <= fetches + 2ULL * 6); /* six are missing */
}

/* The liar d's block has waited for d1 for any length of time, with or without a decoy. */
static void
a_new_backer_is_asked_soon(void)
{
	for (uint64_t i = 0; i < 800; i++) {
		start((struct rig){.way = EVENT_MESSAGE});
		round_give(1, "b c");
		round_give(2, i % 2 == 0 ? "d:bcd" : "d:bcd c:bcD");
		time_pass(i / 2 * TIMEOUT_NS / 200);
		round_give(3, "b:abd");
		rig.asked = 0;
		time_pass(TIMEOUT_NS / 25);
		CU_ASSERT(set_has(rig.asked, 1));
	}
}

/* All FETCHes are lost, and the liar's block comes first whenever both are due. */
static void
retries_reach_every_backer(void)
{
	uint32_t reached = 0;
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, "b c");
	round_give(2, "d:bcd b:bcd");
	for (uint32_t i = 0; i < 100; i++) {
		rig.asked = 0;
		rig.now_ns += TIMEOUT_NS;
		timers_run();
		reached += set_has(rig.asked, 1);
	}
	CU_ASSERT(reached > 30);
}

/* However many slots are skipped between them, f liars are anchors for at most 3f rounds of 3n. */
static void
large_clusters_have_short_chains_of_anchors(void)
{
	for (uint16_t n = MYSTICETI_SMALL_MAX + 1; n <= (uint16_t)BFT_REPLICAS_MAX; n++) {
		const struct protocol_config config = {.replicas_count = n, .settings = {1}};
		uint32_t repeated = 0;
		for (uint64_t round = 0; round < 3ULL * n; round++) {
			for (uint64_t gap = 3; gap <= 3ULL * (n - 1); gap++)
				repeated += mysticeti_leader(&config, round) ==
					    mysticeti_leader(&config, round + gap);
		}
		CU_ASSERT_EQUAL(repeated, 0);
	}
}

/* Liars leave their slots undecided, and those of absent replicas are skipped. */
static bool
anchors_reach_a_commit(
    const struct protocol_config *config, replica_set liars, replica_set away, uint64_t slot)
{
	uint32_t leaders = mysticeti_leaders(config);
	for (uint64_t end = slot + 9ULL * config->replicas_count * leaders; slot < end;) {
		uint16_t leader = mysticeti_leader(config, slot);
		if (!set_has(liars | away, leader) && slot % leaders == 0)
			return true;
		slot = set_has(away, leader) ? slot + 1 : (slot / leaders + 3) * leaders;
	}
	return false;
}

static uint32_t
anchor_cycles_count(uint16_t n, uint32_t leaders, uint32_t stay)
{
	const struct protocol_config config = {.replicas_count = n,
	    .settings = {[MYSTICETI_SET_LEADERS] = leaders, [MYSTICETI_SET_STAY] = stay}};
	uint32_t faults = (n - 1U) / 3;
	uint32_t count = 0;
	for (uint32_t sets = 0; sets < 1U << 2 * n; sets++) {
		replica_set liars = sets >> n;
		replica_set away = sets & ((1U << n) - 1);
		if ((liars & away) != 0 || set_count(liars) > faults ||
		    set_count(away) > n - quorum_size(n, faults))
			continue;
		for (uint64_t slot = 0; slot < 3ULL * n * leaders; slot++)
			count += !anchors_reach_a_commit(&config, liars, away, slot);
	}
	return count;
}

static void
leaders_that_stay_leave_no_cycle_of_anchors(void)
{
	CU_ASSERT(anchor_cycles_count(7, 2, 0) > 0);
	for (uint16_t n = 4; n <= (uint16_t)MYSTICETI_SMALL_MAX + 1; n++) {
		for (uint32_t leaders = 1; leaders < n; leaders++)
			CU_ASSERT_EQUAL(anchor_cycles_count(n, leaders, 1), 0);
	}
}

static void
blocks_far_ahead_give_way(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	for (uint64_t i = 0; i < 2ULL * r->dag.shape.full; i++)
		round_give(100 + i, "d:abc");
	CU_ASSERT(r->dag.evicted >= r->dag.shape.full);
	for (uint64_t round = 1; round <= 3; round++)
		round_give(round, ABC);
	CU_ASSERT_STRING_EQUAL(rig.log, "b1 ");
}

/* No leader gets a vote of b, c or d. */
static void
rounds_waste(uint64_t last)
{
	static const char *const rounds[N] = {
	    "b:abc c:abc d:abc", BCD, "b:acd c:acd d:acd", "b:abd c:abd d:abd"};
	for (uint64_t round = 1; round <= last; round++) {
		rig.way = EVENT_REMEMBERED;
		round_give(round, rounds[round % N]);
		rig.way = EVENT_MESSAGE;
		timers_run();
	}
	CU_ASSERT_STRING_EQUAL(rig.log, "");
}

static void
rounds_without_a_commit_are_bounded(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	rounds_waste(dag_rounds_max(&r->me.config) + 1);
	CU_ASSERT_EQUAL(r->own.round, dag_rounds_max(&r->me.config));
}

/* Three rounds after b's turn, two are left beside the three that a lying leader could waste. */
static void
slow_leader_await(uint64_t suspect_until)
{
	start((struct rig){.way = EVENT_MESSAGE});
	const uint64_t round = dag_rounds_max(&r->me.config) - 8;
	rounds_waste(round - 1);
	CU_ASSERT(mysticeti_patience_ns(r, round + 3) > 130000000ULL * TIMEOUT_NS);
	r->dag.authors[1].suspect_until = suspect_until;
	rig.way = EVENT_REMEMBERED;
	round_give(round, "c:bcd d:bcd");
	rig.way = EVENT_MESSAGE;
	timers_run();
	timeouts_give("cd", round, MYSTICETI_TIMEOUT_READY);
	rig.now_ns += 8000000ULL * TIMEOUT_NS;
	timers_run();
	CU_ASSERT_EQUAL(r->own.round, round);
	time_pass(TIMEOUT_NS);
	CU_ASSERT(r->dag.stuck > 0); /* which ends the suspicion */
	rig.now_ns += 1000000ULL * TIMEOUT_NS;
	timers_run();
	CU_ASSERT_EQUAL(r->own.round, round + 1);
	CU_ASSERT_EQUAL(r->figures.timeouts, 1);
}

/* A busy host can hold up a leader for that long. Reports count `timeouts` as failed views. */
static void
a_short_wait_is_no_timeout(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, "c d");
	time_pass(TIMEOUT_NS / 32);
	CU_ASSERT(r->figures.late == 1 && r->figures.timeouts == 0);
}

static void
the_last_rounds_outwait_a_slow_leader(void)
{
	slow_leader_await(0);
	slow_leader_await(UINT64_MAX); /* it may have been repaired since */
}

/* The leader of round 2 has its own idea of the time. */
static void
time_commit(uint64_t true_us, uint64_t leader_us)
{
	start((struct rig){.way = EVENT_MESSAGE});
	CU_ASSERT(give(block_at(1, "a", true_us), false));
	CU_ASSERT(give(block_at(1, "b", true_us), false));
	CU_ASSERT(give(block_at(1, "c", leader_us), false));
	CU_ASSERT(give(block_at(2, "c:abc", leader_us), false));
	round_give(2, "a:abc b:abc");
	round_give(3, ABC);
	round_give(4, ABC);
}

static void
one_clock_does_not_move_the_time(void)
{
	const uint64_t true_us = 100ULL * BATCH_TIME_AHEAD_US;
	time_commit(true_us, 2 * true_us);
	CU_ASSERT(rig.time_us == true_us && strstr(rig.log, "c2") == NULL);
	time_commit(true_us, 1);
	CU_ASSERT(rig.time_us == true_us && strstr(rig.log, "c2") != NULL);
}

/* The parents of each block are two seconds old, and --set leaders asks for all replicas. */
static void
slow_rounds_carry_timed_requests(void)
{
	const struct draft draft = {.type = MESSAGE_REQUEST, .view = REQUEST_TIMED, .seq = 1 << 16};
	start((struct rig){.way = EVENT_MESSAGE, .wall_us = 2ULL * BATCH_TIME_AHEAD_US});
	r->me.config.settings[MYSTICETI_SET_LEADERS] = N;
	CU_ASSERT(give((struct datum){.header = member_header(&r->me, 0, &draft)}, false));
	for (uint64_t round = 1; round <= N; round++) {
		timers_run();
		round_give(round, "b:abcd c:abcd d:abcd");
	}
	CU_ASSERT_EQUAL(r->own.round, N);
	CU_ASSERT_EQUAL(r->requests.batched, 1);
}

/* A single replica leads every round, however slow its disk is. */
static void
without_faults_a_leader_has_its_own_time(void)
{
	const uint64_t time_us = 100ULL * BATCH_TIME_AHEAD_US;
	start((struct rig){.way = EVENT_MESSAGE});
	const struct datum leader = block_at(2, "c:abc", time_us);
	round_give(1, ABC);
	CU_ASSERT_EQUAL(mysticeti_parents_time(&r->dag, leader.body, 2), 0);
	r->me.config.faults = 0;
	CU_ASSERT_EQUAL(mysticeti_parents_time(&r->dag, leader.body, 2), time_us);
}

static void
malformed_blocks_are_dropped(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	CU_ASSERT_FALSE(give(block_at(0, "b", 0), false));
	CU_ASSERT_FALSE(give(block_at(2, "b:ab", 0), false));
	CU_ASSERT_FALSE(give(block_at(UINT64_MAX, "b:abc", 0), false));
	struct datum block = block_at(2, "b:abc", 0);
	cite(&block, 'd', 2);
	CU_ASSERT_FALSE(give(block, false));
	block = block_at(2, "b:abc", 0);
	const uint32_t least = sizeof(block.header) + SIGNATURE_SIZE;
	while (--block.header.size >= least)
		CU_ASSERT_EQUAL(
		    give(block, false), block.header.size == least + mysticeti_batch_at(N));
}

/* ---- The journal --------------------------------------------------------------------------- */

static void
durable_start(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	r->me.config.durable = true;
	r->me.config.checkpoint_interval = SHORT_INTERVAL;
}

/* f + 1 of them, which is a quorum with this replica. */
static void
peers_vote(uint64_t seq)
{
	const struct draft vote = {.type = BFT_CHECKPOINT, .seq = seq};
	for (uint16_t peer = 1; peer < (uint16_t)r->me.quorum; peer++)
		CU_ASSERT(
		    give((struct datum){.header = member_header(&r->me, peer, &vote)}, false));
}

static void
old_rounds_do_not_put_off_a_transfer(void)
{
	start((struct rig){.way = EVENT_MESSAGE});
	for (uint64_t round = 1; round <= 4 + MYSTICETI_TICKS; round++) {
		CU_ASSERT_FALSE(r->checkpoints.moving);
		if (round == 5)
			peers_vote(8ULL * r->me.config.checkpoint_interval);
		round_give(round, ALL);
		out.sends_count = 0;
		mysticeti_tick(r, &out);
	}
	CU_ASSERT(r->checkpoints.moving);
}

static void
recovery_waits_for_a_stable_checkpoint(void)
{
	durable_start();
	r->restart.recovering = true;
	r->restart.floor = 1;
	for (uint64_t round = 1; round <= 4; round++)
		round_give(round, ALL);
	CU_ASSERT(committed_round(r) > 1 && r->restart.recovering);
	peers_vote(SHORT_INTERVAL);
	CU_ASSERT_FALSE(r->restart.recovering);
}

/* Rounds have stopped. Only the twin D3 is a third certificate for b1, and nobody cites it. */
static void
stuck_start(const char *last_round)
{
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, ALL);
	round_give(2, "a:abc b:abc c:abc d:acd");
	round_give(3, last_round);
}

/* The type of the next message for repair, or 0. */
static uint8_t
sweep(void)
{
	out.sends_count = 0;
	mysticeti_sweep(r, &out);
	return out.sends_count > 0 ? envelopes[0].header.type : 0;
}

static void
a_commit_spreads_without_a_round(void)
{
	const struct draft status = {
	    .type = MYSTICETI_STATUS, .body_size = sizeof(struct mysticeti_status)};
	stuck_start("a:abd b:abc c:abc D:abc");
	CU_ASSERT_STRING_EQUAL(rig.log, "b1 ");
	for (uint32_t i = 0; i < 2; i++, r->repair.ticks += MYSTICETI_TICKS / 2) {
		CU_ASSERT_EQUAL(sweep(), 0);
		r->peers[1].share = (struct question_share){0};
		CU_ASSERT(give((struct datum){.header = member_header(&r->me, 1, &status)}, false));
	}
	for (uint64_t round = 1; round <= 3; round++)
		CU_ASSERT(sweep() == MYSTICETI_HAVE && envelopes[0].header.view == round);
	struct datum have = envelopes[0];
	have.header.sender = 1;
	stuck_start("a:abd b:abc c:abc d:abd D:abc");
	CU_ASSERT_STRING_EQUAL(rig.log, "");
	CU_ASSERT(give(have, false) && sweep() == 0); /* it answers another replica */
	have.header.seq |= question_address(replica_bit(r->me.config.self));
	CU_ASSERT(give(have, false));
	CU_ASSERT(sweep() == MYSTICETI_FETCH);
	CU_ASSERT(give(have, false) && sweep() == 0);
	round_give(3, "D:abc");
	vote_give('b', 'D', 3, (struct mysticeti_vote){.level = MYSTICETI_ACCEPTED});
	CU_ASSERT_STRING_EQUAL(rig.log, "b1 ");

	/* The same if the block is here, but its author has been caught lying. */
	stuck_start("a:abd b:abc c:abc");
	round_give(1, "D");
	round_give(3, "D:abc");
	rig.wall_us = 3 * TIMEOUT_NS / 1000;
	CU_ASSERT(give(have, false)); /* a replay */
	CU_ASSERT_STRING_EQUAL(rig.log, "");
	have.header.seq += rig.wall_us - 1;
	CU_ASSERT(give(have, false));
	CU_ASSERT_STRING_EQUAL(rig.log, "b1 ");
}

static void
no_block_precedes_the_fetched_snapshot(void)
{
	const union bookmark bookmark = {.seq = SHORT_INTERVAL};
	durable_start();
	round_give(1, "b c");
	step((struct event){.type = EVENT_STATE,
	    .moved = {.seq = bookmark.seq, .bookmark = &bookmark, .done = true}});
	const struct datum synced = envelopes[0];
	CU_ASSERT(out.sends_count == 1 && (out.sends[0].flags & SEND_SYNCED) != 0);
	time_pass(TIMEOUT_NS);
	CU_ASSERT_EQUAL(r->own.round, 0);
	CU_ASSERT(give(synced, true));
	timers_run();
	CU_ASSERT_EQUAL(r->own.round, 1);
}

/* A commit reaches beyond the log's window, so its last batch waits for a stable checkpoint. */
static void
replay_reaches_every_answered_batch(void)
{
	durable_start();
	out.keep = record_keep;
	out.keeps_ready = RECORDS_MAX;
	for (uint64_t round = 1; round <= 5; round++)
		round_give(round, ALL);
	CU_ASSERT_EQUAL(r->order.executed, 2ULL * SHORT_INTERVAL);
	peers_vote(SHORT_INTERVAL);
	CU_ASSERT_EQUAL(r->order.executed, 2ULL * SHORT_INTERVAL + 1);
	out.keep = NULL;
	durable_start();
	journal_replay();
	CU_ASSERT_EQUAL(r->order.executed, 2ULL * SHORT_INTERVAL + 1);
}

static void
a_corrected_clock_counts_at_once(void)
{
	static const char *const texts[] = {"a:abcd", "b:abcd", "c:abcd", "d:abcd"};
	const uint64_t true_us = 100ULL * BATCH_TIME_AHEAD_US;
	const struct draft draft = {
	    .type = MESSAGE_REQUEST, .view = REQUEST_TIMED, .seq = 1 << 16 | 'r'};
	start((struct rig){.way = EVENT_REMEMBERED, .wall_us = true_us});
	for (uint32_t i = 0; i < 3 * N; i++)
		CU_ASSERT(give(block_at(1 + i / N, texts[i % N], 2 * true_us), false));
	rig.way = EVENT_MESSAGE;
	CU_ASSERT(give((struct datum){.header = member_header(&r->me, 0, &draft)}, false));
	for (uint64_t round = 4; round < 12 && strstr(rig.log, "r256") == NULL; round++) {
		timers_run();
		for (uint32_t i = 1; i < N; i++)
			CU_ASSERT(give(block_at(round, texts[i], true_us), false));
	}
	CU_ASSERT(strstr(rig.log, "r256") != NULL);
	CU_ASSERT_EQUAL(rig.time_us, true_us);
}

static const struct unit_story stories[] = {
    {"a corrected clock counts at once", a_corrected_clock_counts_at_once},
    {"each rule keeps replicas from disagreeing", each_rule_keeps_replicas_from_disagreeing},
    {"the horizon follows the last commit", the_horizon_follows_the_last_commit},
    {"a laggard omits no undecided round", a_laggard_omits_no_undecided_round},
    {"twins are kept only when cited", twins_are_kept_only_when_cited},
    {"a silent helper does not block repair", a_silent_helper_does_not_block_repair},
    {"a similar digest does not block repair", a_similar_digest_does_not_block_repair},
    {"a withheld chain is fetched at once", a_withheld_chain_is_fetched_at_once},
    {"the first to cite is not the only one asked", the_first_to_cite_is_not_the_only_one_asked},
    {"twins are fetched from their backers", twins_are_fetched_from_their_backers},
    {"a new backer is asked soon", a_new_backer_is_asked_soon},
    {"retries reach every backer", retries_reach_every_backer},
    {"large clusters have short chains of anchors", large_clusters_have_short_chains_of_anchors},
    {"leaders that stay leave no cycle of anchors", leaders_that_stay_leave_no_cycle_of_anchors},
    {"blocks far ahead give way", blocks_far_ahead_give_way},
    {"rounds without a commit are bounded", rounds_without_a_commit_are_bounded},
    {"the last rounds outwait a slow leader", the_last_rounds_outwait_a_slow_leader},
    {"a short wait is no timeout", a_short_wait_is_no_timeout},
    {"without faults a leader has its own time", without_faults_a_leader_has_its_own_time},
    {"one clock does not move the time", one_clock_does_not_move_the_time},
    {"slow rounds carry timed requests", slow_rounds_carry_timed_requests},
    {"malformed blocks are dropped", malformed_blocks_are_dropped},
    {"old rounds do not put off a transfer", old_rounds_do_not_put_off_a_transfer},
    {"recovery waits for a stable checkpoint", recovery_waits_for_a_stable_checkpoint},
    {"a commit spreads without a round", a_commit_spreads_without_a_round},
    {"no block precedes the fetched snapshot", no_block_precedes_the_fetched_snapshot},
    {"replay reaches every answered batch", replay_reaches_every_answered_batch},
};

UNIT_MAIN("dags_mysticeti", stories)
