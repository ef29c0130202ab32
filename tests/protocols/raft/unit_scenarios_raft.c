/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Raft in the situations that the paper and etcd's issues describe. Built with BFT_MUTANTS, each
 * scenario must fail when its rule is broken. OSKR_SCENARIO=NAME traces one.
 */
#include "tests/protocols/raft/raft_rig.h"

#include "protocols/cft/client.h"

/* ---- The log ------------------------------------------------------------------------------- */

/* Replica 0 is cut off, and appends so many entries that nobody else sees. */
static void
leader_appends_alone(uint64_t count)
{
	warm_up();
	cut(R(0), R(1) | R(2) | clients(1));
	cut(clients(0), R(1) | R(2));
	uint64_t last = raft(0)->log.last + count;
	ask(0, count);
	AWAIT(raft(0)->log.last == last);
}

/* Figure 8 of the paper: an entry of an old term is on a majority, and is still replaced. */
static void
figure_8(void)
{
	leader_appends_alone(2);
	uint64_t index = raft(0)->log.last - 1;
	lose(R(1), R(2), REPLICATION);
	elect(1);
	ask(1, 1);
	AWAIT(raft(1)->log.last == index);
	cut(R(1), R(2));
	join(R(0), R(2));
	play.index_max = index;
	elect(0);
	AWAIT(raft(0)->leading.progress.match[2] == index);
	cut(R(0), R(2));
	join(R(1), R(2));
	elect(1);
	AWAIT(raft(2)->apply.executed == index);
}

static void
long_old_log(void)
{
	leader_appends_alone(WINDOW);
	elect(1);
	serve(1, 1);
	cut(R(1), R(2));
	join(R(0), R(2));
	play.candidates = R(0);
	elapse(5 * TIMEOUT_NS);
}

/* The first of four entries arrives once more, after all four are committed. */
static void
late_append(void)
{
	leader_appends_alone(WINDOW);
	join(R(0), R(1));
	lose(R(0), R(1), REPLICATION);
	elect(0);
	delay_next(RAFT_APPEND_ENTRIES, TIMEOUT_NS / 2);
	join(R(0), R(1));
	answers_await(WINDOW);
	cut(R(0), ANYONE);
	elect(1);
	serve(1, 1);
}

/* A heartbeat names a commit index at which the deposed leader has an entry of its own. */
static void
heartbeat_to_stale_log(void)
{
	leader_appends_alone(1);
	elect(1);
	serve(1, 1);
	step_down(1, 2);
	AWAIT(raft(2)->role == RAFT_LEADER);
	lose(R(2), R(0), ONLY(RAFT_APPEND_ENTRIES));
	elapse(TIMEOUT_NS);
	EXPECT(raft(0)->leader == 2);
}

/* ---- Disks --------------------------------------------------------------------------------- */

/* Replicas 0 and 1 stand in the same term, and replica 2 loses power between their requests. */
static void
power_cut_after_vote(void)
{
	warm_up();
	cut(R(0), R(1));
	lose(R(0) | R(1), R(2), REPLICATION | ONLY(RAFT_REQUEST_VOTE));
	play.candidates = R(0) | R(1);
	AWAIT(raft(0)->role == RAFT_CANDIDATE && raft(1)->role == RAFT_CANDIDATE);
	play.candidates = 0;
	uint32_t frozen = freeze(R(1));
	lose(R(0), R(2), REPLICATION);
	AWAIT(raft(0)->role == RAFT_LEADER);
	restart(2, FAULT_POWER);
	join(R(1), R(2));
	end(frozen);
	elapse(TIMEOUT_NS);
}

/* Gives a replica the message by which its disk reports entries as written. */
static void
disk_completion_inject(uint16_t replica, struct log_id id)
{
	const struct draft draft = {.type = RAFT_APPEND_REPLY, .view = id.term, .seq = id.seq};
	const struct message_header header = member_header(&raft(replica)->me, replica, &draft);
	check(header.size == sizeof(header));
	node_loop(&play.sim->nodes[replica], &(struct send){.to = R(replica)},
	    packet_make(&header, header.size));
}

/* etcd's ABA problem: the write of an old term's entry ends while its replacement is unwritten. */
static void
entry_replaced_during_write(void)
{
	warm_up();
	step_down(0, 1);
	AWAIT(raft(2)->leader == 1);
	serve(0, 1);
	elapse(TIMEOUT_NS / 4);
	cut(R(1), R(0));
	uint32_t slow =
	    begin((struct fault){.kind = FAULT_SLOW_DISK, .from = R(1), .amount = 40 * MS});
	uint64_t index = raft(1)->log.last + 1;
	ask(0, 1);
	AWAIT(raft(1)->leading.progress.match[2] == index);
	disk_completion_inject(1, (struct log_id){index, 0});
	elapse(MS);
	end(slow);
	restart(1, FAULT_POWER);
	cut(R(2), ANYONE);
	join(R(0), R(1));
	elect(1);
	serve(1, 1);
}

/* The followers' disks could commit the first entry before the leader's has any record. */
static void
power_cut_at_first_entry(void)
{
	uint32_t slow =
	    begin((struct fault){.kind = FAULT_SLOW_DISK, .from = R(0), .amount = 20 * MS});
	serve(0, 1);
	end(slow);
	restart(0, FAULT_POWER);
	EXPECT(raft(0)->role != RAFT_LEADER);
}

/* Reads leave no entry, but the next start must not reuse their heartbeat numbers. */
static void
power_cut_before_any_entry(void)
{
	AWAIT(raft(1)->heard_ns > TIMEOUT_NS / 8);
	restart(0, FAULT_POWER);
	EXPECT(raft(0)->role != RAFT_LEADER);
}

/* ---- Pre-vote and check-quorum ------------------------------------------------------------- */

static void
isolated_follower_returns(void)
{
	warm_up();
	play.candidates = ANYONE;
	cut(R(2), ANYONE);
	elapse(8 * TIMEOUT_NS);
	/* It has the whole log, and the others hear it before it hears the leader. */
	lose(R(2), ANYONE, 0);
	lose(R(1), R(2), 0);
	elapse(2 * TIMEOUT_NS);
	join(R(2), ANYONE);
	serve(0, 10);
	EXPECT(raft(0)->me.view == 0 && raft(2)->me.view == 0);
}

/* etcd #8501: one survivor has the higher term, the other the longer log. */
static void
old_term_has_the_log(void)
{
	warm_up();
	lose(R(2), ANYONE, ~ONLY(RAFT_APPEND_REPLY));
	step_down(0, 2);
	AWAIT(raft(2)->role == RAFT_CANDIDATE);
	cut(R(2), ANYONE);
	serve(0, 4); /* after the leader has given up the transfer */
	AWAIT(raft(2)->role == RAFT_PRE_CANDIDATE);
	cut(R(0), ANYONE);
	join(R(2), ~R(0));
	play.candidates = ANYONE;
	serve(0, 1);
}

static void
leader_cannot_receive(void)
{
	warm_up();
	play.candidates = ANYONE;
	lose(ANYONE, R(0), EVERYTHING);
	serve(0, 1);
}

/* Its entries are replaced, and their clients reach no other replica. */
static void
deposed_leader_relays(void)
{
	leader_appends_alone(WINDOW);
	elect(1);
	join(R(0), R(1) | R(2));
	uint64_t begin_ns = play.sim->now_ns;
	answers_await(WINDOW);
	EXPECT(play.sim->now_ns - begin_ns < (WINDOW - 1) * TIMEOUT_NS);
}

/* ---- ReadIndex ----------------------------------------------------------------------------- */

/* etcd #20418: a deposed leader wakes up to reads, and to replies from before its pause. */
static void
paused_leader_reads(void)
{
	serve(0, 40);
	uint32_t kept = begin((struct fault){.kind = FAULT_KEPT,
	    .from = R(1) | R(2),
	    .to = R(0),
	    .amount = TYPE_BIT(RAFT_APPEND_REPLY)});
	elapse(TIMEOUT_NS / 3);
	uint32_t frozen = freeze(R(0));
	lose(R(1) | R(2) | clients(1), R(0), EVERYTHING);
	lose(R(0), R(1) | R(2), EVERYTHING);
	elect(1);
	serve(1, 100);
	end(frozen);
	ask(0, GROUP);
	elapse(MS);
	end(kept);
	elapse(MS);
	EXPECT(raft(0)->role == RAFT_LEADER);
}

/* The new leader does not know that its last entries are committed, and its no-op cannot commit. */
static void
read_after_election(void)
{
	serve(0, 40);
	elapse(TIMEOUT_NS / 4);
	lose(R(0), R(2), ONLY(RAFT_APPEND_ENTRIES));
	ask(0, GROUP);
	answers_await(GROUP);
	cut(R(1), ANYONE);
	restart(0, FAULT_POWER);
	elect(0);
	ask(0, GROUP);
	ask(1, GROUP);
	elapse(10 * MS);
}

/* ---- Leadership transfer ------------------------------------------------------------------- */

static void
transfer_to_lagging_follower(void)
{
	warm_up();
	lose(R(0), R(2), ONLY(RAFT_APPEND_ENTRIES));
	serve(0, WINDOW);
	join(R(0), R(2));
	uint64_t begin_ns = play.sim->now_ns;
	step_down(0, 2);
	serve(0, 20);
	EXPECT(raft(2)->role == RAFT_LEADER && raft(2)->me.view == 1);
	EXPECT(play.sim->now_ns - begin_ns < TIMEOUT_NS);
	const struct sim_node *client = &play.sim->nodes[play.sim->replicas_count];
	EXPECT(cft_elected_client.view(node_shard(client)->machines[0]) == 1);
	/* Replies have named the leader, which is not the term modulo n. */
	lose(clients(0), R(0) | R(1), EVERYTHING);
	begin_ns = play.sim->now_ns;
	serve(0, 20);
	EXPECT(play.sim->now_ns - begin_ns < 10 * MS);
}

/* No pre-vote passes, so only a transfer can replace the leader. */
static void
slow_disk_hands_over(void)
{
	warm_up();
	uint32_t slow =
	    begin((struct fault){.kind = FAULT_SLOW_DISK, .from = R(0), .amount = 20 * MS});
	uint64_t end_ns = play.sim->now_ns + 10 * TIMEOUT_NS;
	while (raft(0)->role == RAFT_LEADER && play.sim->now_ns < end_ns) {
		serve(0, 1);
		elapse(5 * MS);
	}
	serve(0, 1);
	EXPECT(raft(0)->counts.handovers == 1 && raft(0)->me.view == 1);
	end(slow);
}

/* ---- Snapshots ----------------------------------------------------------------------------- */

/* Only the dead leader has the snapshot, and the next one needs the follower to get that far. */
static void
snapshot_source_dies(void)
{
	cut(R(2), ANYONE);
	lose(R(0), R(1), ONLY(RAFT_HEARTBEAT));
	serve(0, 6ull * INTERVAL);
	join(R(2), ANYONE);
	lose(ANYONE, R(2), ONLY(MESSAGE_BLOCKS));
	AWAIT(raft(2)->apply.moving);
	EXPECT(raft(2)->apply.fetching > raft(1)->apply.checkpoint);
	cut(R(0), ANYONE);
	join(R(1), R(2));
	elect(1);
	serve(0, 1);
	EXPECT(raft(2)->log.first > 1);
}

/* ---- Memory loss --------------------------------------------------------------------------- */

/* Replica 1 forgets entries that only it and the leader had. */
static void
forgotten_entries(void)
{
	warm_up();
	cut(R(2), ANYONE);
	serve(0, 1);
	cut(R(0), ANYONE);
	restart(1, FAULT_AMNESIA);
	join(R(2), ~R(0));
	play.candidates = ANYONE;
	ask(1, 1);
	elapse(5 * TIMEOUT_NS);
}

/* Replica 3 votes for 4 and forgets it. The old leader has not heard of that election. */
static void
forgotten_vote(void)
{
	warm_up();
	lose(R(4), ~R(3), ~ONLY(RAFT_APPEND_REPLY));
	lose(R(3), R(0), ONLY(RAFT_NEWER_TERM));
	step_down(0, 4);
	AWAIT(raft(4)->following.voters == (R(3) | R(4)));
	cut(R(4), ANYONE);
	uint32_t frozen = freeze(R(4));
	AWAIT(raft(0)->leading.successor == 0);
	cut(R(2), ANYONE);
	restart(3, FAULT_AMNESIA);
	ask(0, 1);
	elapse(TIMEOUT_NS);
	/* Replica 2 lacks whatever has been committed since, and gives the third vote. */
	cut(R(0) | R(1), ANYONE);
	join(R(2) | R(3) | R(4) | clients(1), R(2) | R(3) | R(4));
	end(frozen);
	AWAIT(raft(4)->role == RAFT_LEADER);
	EXPECT(raft(4)->log.last >= raft(0)->log.committed);
}

/* The answer to one start arrives after the next loss of memory. */
static void
late_recovery_reply(void)
{
	warm_up();
	delay_next(RAFT_RECOVERY_REPLY, TIMEOUT_NS);
	restart(2, FAULT_AMNESIA);
	AWAIT(!raft(2)->recovering);
	lose(R(2), R(0), ONLY(RAFT_RECOVERY));
	restart(2, FAULT_AMNESIA);
	elapse(2 * TIMEOUT_NS);
	EXPECT(raft(2)->recovering && raft(2)->log.committed == raft(0)->log.committed);
	join(R(2), R(0));
	AWAIT(!raft(2)->recovering);
}

/* Peers are told at a start whether the data are whole, before the first step. */
static void
restart_after_recovery(void)
{
	warm_up();
	restart(2, FAULT_AMNESIA);
	AWAIT(!raft_replica.recovering(raft(2)));
	restart(2, FAULT_POWER);
	EXPECT(!raft_replica.recovering(raft(2)));
}

/* The former leader answers probes at once, but only the two others can elect its successor. */
static void
election_beside_recovery(struct fault slowness)
{
	warm_up();
	uint32_t slow = begin(slowness);
	restart(0, FAULT_AMNESIA);
	play.candidates = ANYONE;
	uint64_t end_ns = play.sim->now_ns + 200 * TIMEOUT_NS;
	while (raft(0)->recovering && play.sim->now_ns < end_ns)
		elapse(TIMEOUT_NS);
	EXPECT(!raft(0)->recovering);
	end(slow);
}

static void
recovery_with_slow_disk(void)
{
	election_beside_recovery(
	    (struct fault){.kind = FAULT_SLOW_DISK, .from = R(1), .amount = 4 * TIMEOUT_NS});
}

static void
recovery_with_slow_link(void)
{
	election_beside_recovery((struct fault){
	    .kind = FAULT_SLOW, .from = R(1) | R(2), .to = R(1) | R(2), .amount = 2 * TIMEOUT_NS});
}

/* All clients ask without a pause, and entries take so long that followers get their retries. */
static void
overload_begin(uint64_t late_ns)
{
	warm_up();
	play.candidates = ANYONE;
	begin((struct fault){
	    .kind = FAULT_SLOW_BATCHES, .from = R(0), .to = R(1) | R(2), .amount = late_ns});
	play.sim->operations = UINT32_MAX;
	for (uint16_t i = 0; i < play.sim->clients_count; i++)
		node_wake(&play.sim->nodes[play.sim->replicas_count + i]);
}

static void
overload_end(void)
{
	play.sim->operations = play.sim->oracle.asked;
	for (uint32_t i = 0; i < play.sim->active_count; i++)
		sim_fault_end(play.sim, play.sim->active[i]);
	faults_turn(play.sim);
}

static void
busy_leader_stays(void)
{
	overload_begin(7 * TIMEOUT_NS / 2);
	elapse(40 * TIMEOUT_NS);
	EXPECT(raft(0)->role == RAFT_LEADER && raft(0)->me.view == 0);
	overload_end();
}

/* One client's requests never reach the leader, perhaps because they are long. */
static void
request_is_passed_over(void)
{
	overload_begin(TIMEOUT_NS);
	play.strangers = 1;
	uint64_t begun_ns = play.sim->now_ns;
	AWAIT(raft(0)->role != RAFT_LEADER);
	EXPECT(play.sim->now_ns - begun_ns < 10 * TIMEOUT_NS);
	overload_end();
}

/* The quorum needs a laggard, whose request has waited so long that it asks for pre-votes. */
static void
impatient_laggard_takes_snapshot(void)
{
	warm_up();
	cut(R(2), R(0) | R(1));
	serve(0, UINT64_C(6) * INTERVAL);
	cut(R(1), ANYONE);
	join(R(0), R(2));
	lose(R(0), R(2), ONLY(RAFT_INSTALL_SNAPSHOT));
	ask(1, 1);
	elapse(8 * TIMEOUT_NS);
	EXPECT(raft(0)->role == RAFT_LEADER && raft(2)->role == RAFT_PRE_CANDIDATE);
	join(R(0), R(2));
	answers_await(1);
}

/* Slow disks have prolonged the timeout of the leader, but a restart resets the others'. */
static void
deaf_leader_after_restart(void)
{
	warm_up();
	for (uint16_t i = 0; i < 6; i++) {
		uint16_t next = (uint16_t)((i + 1) % 3);
		step_down(i % 3, next);
		AWAIT(raft(next)->role == RAFT_LEADER);
		elapse(TIMEOUT_NS);
	}
	play.candidates = R(0);
	uint32_t slow = begin(
	    (struct fault){.kind = FAULT_SLOW_DISK, .from = R(1) | R(2), .amount = 8 * TIMEOUT_NS});
	for (uint32_t i = 0; i < 5; i++) {
		ask(0, 1);
		elapse(100 * TIMEOUT_NS);
	}
	EXPECT(raft(0)->role == RAFT_LEADER && raft(0)->timeout_ns > 16 * TIMEOUT_NS);
	lose(ANYONE, R(0), EVERYTHING);
	end(slow);
	restart(1, FAULT_POWER);
	restart(2, FAULT_POWER);
	play.candidates = ANYONE;
	uint64_t answered = play.sim->oracle.answered;
	ask(1, 1);
	elapse(14 * TIMEOUT_NS);
	EXPECT(play.sim->oracle.answered > answered);
}

/* ---- Two instances ------------------------------------------------------------------------- */

/* Each leader keeps its majority, but lacks the other's entries. */
static void
leaders_are_apart(void)
{
	warm_up();
	play.candidates = ANYONE;
	cut(R(0), R(1));
	serve(0, 4ULL * WINDOW);
}

/* A deposed leader with entries of its own learns of its successor's only from the state. */
static void
sibling_fetches_the_state(void)
{
	warm_up();
	cut(R(0), R(1) | R(2));
	cut(clients(0), R(1) | R(2));
	ask(0, GROUP);
	elapse(MS);
	EXPECT(raft(0)->log.last > raft(0)->log.committed);
	uint32_t frozen = freeze(R(0));
	elect(2);
	serve(1, 5ULL * INTERVAL);
	play.hermits = R(0);
	join(R(0), R(1) | R(2));
	end(frozen);
	AWAIT(raft(0)->apply.executed > 4ULL * INTERVAL);
	EXPECT(raft(0)->role == RAFT_FOLLOWER && raft(0)->log.last == raft(0)->apply.executed);
	EXPECT(raft(0)->log.last_term == raft(2)->me.view && raft(0)->me.view == raft(2)->me.view);
}

/* ---- The table ----------------------------------------------------------------------------- */

struct row {
	const char *name;
	void (*script)(void);
	uint32_t flags;
	unsigned mutant;
	const char *violation; /* how the mutant fails */
};

#define NAMED(script) #script, script

static const struct row rows[] = {
    {NAMED(figure_8), 0, RAFT_COUNTS_OLD_TERMS, "agreement"},
    {NAMED(long_old_log), 0, RAFT_VOTES_BY_LENGTH, "agreement"},
    {NAMED(late_append), 0, RAFT_ALWAYS_TRUNCATES, "agreement"},
    {NAMED(heartbeat_to_stale_log), 0, RAFT_COMMITS_UNMATCHED, "agreement"},
    {NAMED(power_cut_after_vote), DISKS, RAFT_VOTE_UNSAVED, "election safety"},
    {NAMED(entry_replaced_during_write), DISKS, RAFT_SYNC_OF_ANY_TERM, "agreement"},
    {NAMED(entry_replaced_during_write), DISKS, RAFT_COUNTS_UNSYNCED, "agreement"},
    {NAMED(power_cut_at_first_entry), DISKS, RAFT_FIRST_TERM_UNSAVED, "expected"},
    {NAMED(power_cut_before_any_entry), DISKS, RAFT_FIRST_TERM_UNSAVED, "expected"},
    {NAMED(isolated_follower_returns), 0, RAFT_NO_PRE_VOTE, "expected"},
    {NAMED(old_term_has_the_log), 0, RAFT_OLD_TERM_UNANSWERED, "awaited: play.sim->oracle"},
    {NAMED(leader_cannot_receive), 0, RAFT_NO_CHECK_QUORUM, "awaited: play.sim->oracle"},
    {NAMED(deaf_leader_after_restart), DISKS, BFT_RIGHT, NULL},
    {NAMED(busy_leader_stays), 0, BFT_RIGHT, NULL},
    {NAMED(request_is_passed_over), 0, BFT_RIGHT, NULL},
    {NAMED(impatient_laggard_takes_snapshot), 0, BFT_RIGHT, NULL},
    {NAMED(deposed_leader_relays), 0, BFT_RIGHT, NULL},
    {NAMED(paused_leader_reads), READS, RAFT_ROUND_REUSED, "linearizability"},
    {NAMED(read_after_election), DISKS | READS, RAFT_READS_BEFORE_NOOP, "linearizability"},
    {NAMED(transfer_to_lagging_follower), 0, BFT_RIGHT, NULL},
    {NAMED(slow_disk_hands_over), DISKS, BFT_RIGHT, NULL},
    {NAMED(snapshot_source_dies), 0, BFT_RIGHT, NULL},
    {NAMED(snapshot_source_dies), DISKS, BFT_RIGHT, NULL},
    {NAMED(forgotten_entries), 0, RAFT_AMNESIA, "agreement"},
    {NAMED(forgotten_vote), FIVE, RAFT_RECOVERS_WITHOUT_COMMIT, "expected: raft(4)->log"},
    {NAMED(restart_after_recovery), DISKS, BFT_RIGHT, NULL},
    {NAMED(recovery_with_slow_disk), DISKS, BFT_RIGHT, NULL},
    {NAMED(recovery_with_slow_link), 0, BFT_RIGHT, NULL},
    {NAMED(late_recovery_reply), 0, RAFT_ANY_NONCE, "expected"},
    {NAMED(leaders_are_apart), SIBLING, RAFT_LEADS_STALLED, "awaited: play.sim->oracle"},
    {NAMED(sibling_fetches_the_state), SIBLING, BFT_RIGHT, NULL},
    {NAMED(sibling_fetches_the_state), SIBLING | PILLARS, BFT_RIGHT, NULL},
};

static void
row_passes(const struct row *row, uint64_t seeds)
{
	struct sim_report report = {0};
	for (uint64_t seed = 1; seed <= seeds && !report.failed; seed++) {
		script_run(row->script, row->flags, seed, &report);
		if (report.failed)
			printf("\n    %s, seed %lu: %s", row->name, seed, report.violation);
	}
	CU_ASSERT_FALSE(report.failed);
}

#ifdef BFT_MUTANTS
enum { MUTANT_SEEDS_MAX = 30 };

/* The mutant fails in the expected way, and Raft itself passes the same runs. */
static void
row_run(const struct row *row)
{
	struct sim_report report = {0};
	uint64_t seed = 0;
	if (row->mutant == BFT_RIGHT)
		return;
	bft_mutant = row->mutant;
	while (!report.failed && seed < MUTANT_SEEDS_MAX)
		script_run(row->script, row->flags, ++seed, &report);
	bft_mutant = BFT_RIGHT;
	printf("\n    %-28s seed %2lu: %.70s", row->name, seed,
	    report.failed ? report.violation : "NOT CAUGHT");
	CU_ASSERT_PTR_EQUAL(strstr(report.violation, row->violation), report.violation);
	row_passes(row, seed);
}
#else
static void
row_run(const struct row *row)
{
	row_passes(row, SCENARIO_SEEDS);
}
#endif

static void
scenarios(void)
{
	const char *traced = getenv("OSKR_SCENARIO");
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (traced == NULL || strcmp(traced, rows[i].name) == 0)
			row_run(&rows[i]);
	}
}

static void
unsupported_options_are_refused(void)
{
	char *const options[] = {"--pillars=1"};
	for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
		struct sim_config config = {0};
		struct config_error error;
		char *argv[] = {"oskr-sim", "--mode=raft", options[i], NULL};
		CU_ASSERT_FALSE(sim_options(&config, 3, argv, &error));
		CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "does not fit mode raft"));
	}
}

static const struct unit_story stories[] = {
    STORY(scenarios),
    STORY(unsupported_options_are_refused),
};

UNIT_MAIN("raft", stories)
