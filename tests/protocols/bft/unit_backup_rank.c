/* SPDX-License-Identifier: Apache-2.0 */
/* The choice of an offline backup, over all assignments of a small tree's branches to replicas. */
#include "tests/support/unit.h"

#include <string.h>

#include "engine/base/random.h"
#include "lcore/store/dump/rank.h"

enum { REPLICAS = 4, QUORUM = 3, VIEWS = 3, LARGER = 7 };

/* Blocks a and b are committed, and acknowledged. */
static const struct branch {
	const char *blocks;
	uint64_t replayed;
	uint64_t view;
} branches[] = {
    {"", 0, 0},
    {"a", 0, 1},
    {"a", 1, 1},
    {"ax", 1, 2}, /* abandoned */
    {"axy", 0, 3},
    {"az", 1, 5}, /* an equivocating leader's */
    {"axyz", 1, 5},
    {"a", 0, 5}, /* its filler */
    {"ab", 0, 5},
    {"ab", 1, 5},
    {"ab", 2, 5},
    {"abc", 1, 6},
    {"abd", 2, 7},
};

enum { BRANCHES = sizeof(branches) / sizeof(branches[0]) };

static struct rank_log logs[LARGER];

static bool
is_whole(const struct rank_log *log)
{
	return log->accepted >= 2 && log->sums[1] == 'a' && log->sums[2] == 'b';
}

static void
logs_assign(uint32_t choice)
{
	for (uint32_t i = 0; i < REPLICAS; i++, choice /= BRANCHES) {
		const struct branch *b = &branches[choice % BRANCHES];
		logs[i].replayed = b->replayed;
		logs[i].accepted = strlen(b->blocks);
		logs[i].view = b->view;
		logs[i].replica = i;
		for (uint64_t at = 0; at < logs[i].accepted; at++)
			logs[i].sums[at + 1] = (uint8_t)b->blocks[at];
	}
}

/* With several instances the views say nothing, but somebody has executed what was answered. */
static void
acknowledged_blocks_are_kept(void)
{
	uint32_t lost = 0;
	for (uint32_t choice = 0; choice < BRANCHES * BRANCHES * BRANCHES * BRANCHES; choice++) {
		uint32_t holders = 0;
		bool executed = false;
		logs_assign(choice);
		for (uint32_t i = 0; i < REPLICAS; i++) {
			holders += is_whole(&logs[i]);
			executed |= logs[i].replayed == 2;
		}
		lost += holders >= QUORUM && !is_whole(&logs[rank_choose(logs, REPLICAS)]);
		for (uint32_t views = 0; executed && views < VIEWS * VIEWS * VIEWS * VIEWS;
		     views++) {
			for (uint32_t i = 0, left = views; i < REPLICAS; i++, left /= VIEWS)
				logs[i].view = left % VIEWS;
			lost += !is_whole(&logs[rank_choose(logs, REPLICAS)]);
		}
	}
	CU_ASSERT_EQUAL(lost, 0);
}

/* Of seven replicas, two may have other blocks of the same view. */
static void
two_rivals_lose(void)
{
	uint32_t lost = 0;
	for (uint32_t choice = 0; choice < BRANCHES * BRANCHES * BRANCHES * BRANCHES; choice++) {
		logs_assign(choice);
		if (!is_whole(&logs[1]) || !is_whole(&logs[3]))
			continue;
		for (uint32_t i = REPLICAS; i < LARGER; i++) {
			logs[i] = logs[3];
			logs[i].replica = i;
		}
		lost += !is_whole(&logs[rank_choose(logs, LARGER)]);
	}
	CU_ASSERT_EQUAL(lost, 0);
}

/* A letter is a batch. The first log of each case is the right one. */
static void
stable_leaders(void)
{
	enum { COUNT = 3 };
	static const struct {
		bool speculative;
		struct {
			const char *batches;
			uint64_t executed;
			uint64_t view;
		} logs[COUNT];
	} cases[] = {
	    {false, {{"ab", 1, 2}, {"axyz", 1, 1}, {"a", 1, 2}}},   /* a deposed leader */
	    {true, {{"ab", 2, 2}, {"axyz", 4, 1}, {"a", 1, 2}}},    /* one that has speculated */
	    {false, {{"abc", 3, 1}, {"a", 1, 2}, {"ab", 1, 1}}},    /* a laggard in a later view */
	    {false, {{"abc", 1, 1}, {"axyz", 1, 1}, {"ab", 1, 1}}}, /* an equivocation */
	    {false,
		{{"ax", 2, 1}, {"abc", 1, 1}, {"abc", 1, 1}}},	  /* whose minority has committed */
	    {false, {{"abc", 1, 0}, {"a", 1, 1}, {"ab", 1, 0}}},  /* a view that has just begun */
	    {false, {{"ab", 1, 1}, {"a", 1, 2}, {"axyz", 1, 0}}}, /* and a deposed leader */
	};
	for (size_t k = 0; k < COUNT * sizeof(cases) / sizeof(cases[0]); k++) {
		for (uint32_t i = 0; i < COUNT; i++) {
			struct rank_log *log = &logs[(i + k) % COUNT];
			*log = (struct rank_log){.replayed = cases[k / COUNT].logs[i].executed,
			    .view = cases[k / COUNT].logs[i].view,
			    .replica = i};
			for (const char *at = cases[k / COUNT].logs[i].batches; *at != '\0'; at++)
				log->sums[++log->accepted] = (uint32_t)*at;
		}
		CU_ASSERT_EQUAL(
		    rank_choose_stable(logs, COUNT, cases[k / COUNT].speculative), k % COUNT);
	}
}

static void
a_snapshot_hides_no_rival(void)
{
	logs[0] = (struct rank_log){.snapshot = 2, .replayed = 2, .accepted = 2, .view = 1};
	logs[1] = (struct rank_log){
	    .replayed = 1, .accepted = 3, .replica = 1, .sums = {0, 'a', 'x', 'y'}};
	CU_ASSERT_EQUAL(rank_choose_stable(logs, 2, false), 0);
}

/* Two replicas agree, and all other logs are copies of a third one's. */
static void
copies_vote_once(void)
{
	for (uint32_t i = 0; i < LARGER; i++)
		logs[i] = (struct rank_log){
		    .accepted = 1, .replica = i < 2 ? i : 2, .sums = {0, i < 2 ? 'a' : 'x'}};
	CU_ASSERT(rank_choose(logs, LARGER) < 2);
	CU_ASSERT(rank_choose_stable(logs, LARGER, false) < 2);
	CU_ASSERT(rank_choose_stable(logs, LARGER, true) < 2);
}

enum { MEMBERS = 5, MAJORITY = 3, STEPS = 60, SEEDS = 20000 };

/* A cluster whose replicas have `logs`. Every proposal has a sum of its own. */
struct history {
	struct random random;
	uint64_t view;
	uint64_t promised[MEMBERS];
	uint32_t leaders[STEPS + 1];	  /* by view */
	uint32_t acknowledged[STEPS + 1]; /* by position */
	uint64_t committed;
};

static uint64_t
acknowledged_in(const struct history *h, const struct rank_log *log)
{
	uint64_t count = 0;
	while (count < log->accepted && log->sums[count + 1] == h->acknowledged[count + 1])
		count++;
	return count;
}

/* The best log of a majority enters a new view, at first alone. */
static void
history_elect(struct history *h, uint32_t first)
{
	struct rank_log *best = &logs[first];
	h->view++;
	for (uint32_t i = 0; i < MAJORITY; i++) {
		struct rank_log *log = &logs[(first + i) % MEMBERS];
		h->promised[log->replica] = h->view;
		if (log->view > best->view ||
		    (log->view == best->view && log->accepted > best->accepted))
			best = log;
	}
	best->view = h->view;
	h->leaders[h->view] = best->replica;
}

/* A leader, which may be deposed, proposes a batch and reaches some replicas. */
static void
history_propose(struct history *h, struct rank_log *leader, uint32_t sum)
{
	uint32_t votes = 1;
	leader->sums[++leader->accepted] = sum;
	for (struct rank_log *log = logs; log < logs + MEMBERS; log++) {
		if (log == leader || h->promised[log->replica] > leader->view ||
		    random_below(&h->random, 2) == 0)
			continue;
		h->promised[log->replica] = log->view = leader->view;
		log->accepted = leader->accepted;
		memcpy(log->sums, leader->sums, sizeof(h->acknowledged));
		votes++;
	}
	if (votes < MAJORITY)
		return;
	CU_ASSERT_EQUAL(acknowledged_in(h, leader), h->committed);
	h->committed = leader->accepted;
	memcpy(h->acknowledged, leader->sums, (h->committed + 1) * sizeof(sum));
}

static void
history_run(struct history *h)
{
	for (uint32_t i = 0; i < MEMBERS; i++)
		logs[i] = (struct rank_log){.replica = i};
	for (uint32_t step = 1; step <= STEPS; step++) {
		uint32_t i = (uint32_t)random_below(&h->random, MEMBERS);
		struct rank_log *log = &logs[i];
		uint64_t event = random_below(&h->random, 16);
		if (event == 0)
			history_elect(h, i);
		else if (event == 1)
			h->promised[i] = ++h->view; /* a view change that nobody joins */
		else if (event < 4)
			log->snapshot = log->replayed;
		else if (event < 7)
			log->replayed = acknowledged_in(h, log);
		else if (h->leaders[log->view] == i && h->promised[i] == log->view)
			history_propose(h, log, step);
	}
	for (struct rank_log *log = logs; log < logs + MEMBERS; log++) {
		log->view_unknown = random_below(&h->random, 4) == 0;
		if (log->view_unknown) {
			log->view = 0;
			log->accepted = log->replayed;
		}
	}
}

static void
no_history_loses_writes_silently(void)
{
	uint32_t undone = 0;
	uint32_t silent = 0;
	uint32_t warnings = 0;
	uint32_t compared = 0;
	for (uint32_t seed = 0; seed < SEEDS; seed++) {
		struct history h = {0};
		random_init(&h.random, seed, 0);
		history_run(&h);
		uint32_t count = 2 + (uint32_t)random_below(&h.random, MEMBERS - 1);
		bool speculative = seed % 3 == 1;
		for (uint32_t i = 0; speculative && i < count; i++)
			logs[i].replayed = logs[i].accepted;
		uint32_t best = seed % 3 == 0 ? rank_choose(logs, count)
					      : rank_choose_stable(logs, count, speculative);
		uint64_t kept = acknowledged_in(&h, &logs[best]);
		for (uint32_t i = 0; i < count; i++) {
			bool warns = rank_is_in_doubt(&logs[best], &logs[i], speculative);
			undone += !speculative && logs[i].replayed > kept;
			silent += !warns && acknowledged_in(&h, &logs[i]) > kept;
			warnings += warns;
			compared++;
		}
	}
	CU_ASSERT_EQUAL(undone, 0);
	CU_ASSERT_EQUAL(silent, 0);
	CU_ASSERT(warnings > 0 && warnings < compared / 10); /* always warning is no answer */
}

/* Three instances, whose first batches are each on two other disks. */
static void
a_batch_behind_gaps_counts(void)
{
	logs[0] = (struct rank_log){.accepted = 1, .replica = 0, .gaps = {4, 2, 6}};
	logs[1] = (struct rank_log){.accepted = 2, .replica = 1, .gaps = {4, 5, 3}};
	logs[2] = (struct rank_log){.accepted = 0, .replica = 2, .gaps = {1, 5, 6}};
	CU_ASSERT_EQUAL(rank_choose_stable(logs, 3, false), 1);
	CU_ASSERT_EQUAL(rank_unproven(logs, 3, &logs[1], 0, 3, 1), 3);
	logs[2].gaps[2] = 3;
	CU_ASSERT_EQUAL(rank_unproven(logs, 3, &logs[1], 0, 3, 1), 0);
}

/* As doubts_tell(), for three replicas that have acknowledged 'y' at `position`. */
static bool
is_carried_or_refused(uint32_t instances, uint64_t position)
{
	const struct rank_log *best = &logs[rank_choose_stable(logs, 3, false)];
	bool doubt = rank_unproven(logs, 3, best, 0, instances, 1) != 0;
	for (uint32_t i = 0; i < 3; i++)
		doubt |= rank_is_in_doubt(best, &logs[i], false);
	return doubt || best->sums[position] == 'y';
}

static void
a_stale_batch_of_a_sibling_loses(void)
{
	for (uint32_t i = 0; i < 3; i++)
		logs[i] = (struct rank_log){
		    .accepted = 2, .replica = i, .sums = {0, 'a', 'y'}, .gaps = {3, 4}};
	logs[1].sums[2] = 'x';
	logs[1].view = 1; /* of the other instance */
	CU_ASSERT(is_carried_or_refused(2, 2));

	logs[0] = (struct rank_log){.accepted = 1, .sums = {0, 'a'}, .gaps = {4, 2, 6}};
	logs[1] = (struct rank_log){.replica = 1, .gaps = {1, 5, 6}};
	logs[2] = (struct rank_log){
	    .accepted = 3, .replica = 2, .sums = {0, 'a', 'b', 'x'}, .gaps = {4, 5, 6}};
	CU_ASSERT(is_carried_or_refused(3, 3));
}

/* The first log is committed. The others have a batch that lost, and then an acknowledged 'z'. */
static void
a_lost_slot_hides_no_later_one(void)
{
	static const char *const cases[][MEMBERS + 1] = {
	    {"y", "xz"},
	    {"yb", "ycz", "yb", "xbz", "xbz"},
	};
	for (size_t k = 0; k < sizeof(cases) / sizeof(cases[0]); k++) {
		uint32_t count = 0;
		for (; cases[k][count] != NULL; count++) {
			struct rank_log *log = &logs[count];
			*log = (struct rank_log){.replica = count};
			for (const char *at = cases[k][count]; *at != '\0'; at++)
				log->sums[++log->accepted] = (uint32_t)*at;
		}
		logs[0].replayed = logs[0].accepted;
		const struct rank_log *best = &logs[rank_choose_stable(logs, count, true)];
		bool doubt = false;
		for (uint32_t i = 0; i < count; i++)
			doubt |= rank_is_in_doubt(best, &logs[i], true);
		CU_ASSERT(doubt); /* no log has all that was acknowledged */
	}
}

/* Logs of no particular protocol: all is arbitrary, except that a majority has each 'a'. */
static void
arbitrary_logs_make(struct random *random, uint64_t acknowledged)
{
	for (uint32_t i = 0; i < MEMBERS; i++) {
		logs[i] = (struct rank_log){.replica = i, .view = random_below(random, 3)};
		logs[i].accepted = random_below(random, acknowledged + 2);
		for (uint64_t at = 1; at <= acknowledged + 1; at++)
			logs[i].sums[at] = 'a' + (uint32_t)random_below(random, 2);
	}
	for (uint64_t at = 1; at <= acknowledged; at++) {
		uint64_t first = random_below(random, MEMBERS);
		for (uint32_t i = 0; i < MAJORITY; i++) {
			struct rank_log *log = &logs[(first + i) % MEMBERS];
			log->sums[at] = 'a';
			log->accepted = at > log->accepted ? at : log->accepted;
		}
	}
	for (uint32_t i = 0; i < MEMBERS; i++)
		logs[i].replayed = random_below(random, logs[i].accepted + 1);
}

static void
a_proven_log_lacks_nothing(void)
{
	uint32_t proven = 0;
	uint32_t lost = 0;
	for (uint32_t seed = 0; seed < SEEDS; seed++) {
		struct random random;
		random_init(&random, seed, 1);
		uint64_t acknowledged = 1 + random_below(&random, 4);
		arbitrary_logs_make(&random, acknowledged);
		uint32_t count = MAJORITY + seed % (MEMBERS - MAJORITY + 1);
		const struct rank_log *chosen = &logs[random_below(&random, count)];
		uint64_t settled = rank_settled(logs, count, chosen, true);
		if (rank_unproven(logs, count, chosen, settled, 1, count - MAJORITY) != 0)
			continue;
		proven++;
		for (uint64_t at = 1; at <= acknowledged; at++)
			lost += at > chosen->accepted || chosen->sums[at] != 'a';
	}
	CU_ASSERT_EQUAL(lost, 0);
	CU_ASSERT(proven > SEEDS / 10);
}

/* The last log ranks first, but has replayed too little to be compared with the others. */
static void
a_provable_log_is_preferred(void)
{
	const struct rank_cluster cluster = {
	    .replicas_count = 3, .faults = 1, .instances_count = 1};
	for (uint32_t i = 0; i < 3; i++)
		logs[i] =
		    (struct rank_log){.snapshot = 4, .replayed = 8, .accepted = 8, .replica = i};
	logs[2].snapshot = logs[2].replayed = 0;
	struct rank_verdict verdict = rank_judge(logs, 3, set_below(3), &cluster);
	CU_ASSERT(verdict.complete && verdict.best != 2);
	CU_ASSERT_EQUAL(rank_choose_stable(logs, 3, false), 2);
}

/* Replica 0 has fetched the beginning of NeoBFT's view 1, which view 2 has bypassed. */
static void
a_bypassed_snapshot_proves_nothing(void)
{
	const struct rank_cluster cluster = {
	    .replicas_count = LARGER, .faults = 2, .instances_count = 1, .speculative = true};
	logs[0] = (struct rank_log){.snapshot = 10, .replayed = 10, .accepted = 10, .view = 1};
	for (uint64_t end = 4; end <= 11; end++) {
		for (uint32_t i = 1; i < LARGER; i++)
			logs[i] = (struct rank_log){.accepted = end, .view = 2, .replica = i};
		struct rank_verdict v = rank_judge(logs, LARGER, set_below(LARGER), &cluster);
		CU_ASSERT(v.best != 0 || (!v.complete && v.doubts != 0));
	}
}

/* The leader was stopped first, long after the last snapshot. */
static void
a_stop_in_turn_is_complete(void)
{
	const struct rank_cluster cluster = {
	    .replicas_count = 3, .faults = 1, .instances_count = 1, .speculative = true};
	for (uint32_t i = 0; i < 3; i++)
		logs[i] = (struct rank_log){
		    .replayed = 5000, .accepted = 5010, .view = i > 0, .replica = i};
	CU_ASSERT(rank_judge(logs, 3, set_below(3), &cluster).complete);
}

/* Replica 0 has adopted view 2, but still has the snapshot that this view has bypassed. */
static void
a_diverged_log_is_not_complete(void)
{
	const struct rank_cluster cluster = {
	    .replicas_count = LARGER, .faults = 2, .instances_count = 1, .speculative = true};
	static const uint64_t ends[][2] = {{10, 5}, {16, 16}};
	for (size_t k = 0; k < sizeof(ends) / sizeof(ends[0]); k++) {
		logs[0] = (struct rank_log){.snapshot = 10, .view = 2, .view_unknown = true};
		logs[0].replayed = logs[0].accepted = ends[k][0];
		for (uint32_t i = 1; i < LARGER; i++)
			logs[i] =
			    (struct rank_log){.accepted = ends[k][1], .view = 2, .replica = i};
		replica_set intact = set_below(LARGER) & ~replica_bit(0);
		struct rank_verdict v = rank_judge(logs, LARGER, intact, &cluster);
		CU_ASSERT(v.best != 0 || !v.complete);
	}
}

/* A request follows the bypassed snapshot, and its retry has the same slot in view 2. */
static void
an_equal_tail_proves_no_snapshot(void)
{
	const struct rank_cluster cluster = {
	    .replicas_count = LARGER, .faults = 2, .instances_count = 1, .speculative = true};
	logs[0] = (struct rank_log){.snapshot = 10, .replayed = 10, .accepted = 11, .view = 1};
	for (uint32_t i = 1; i < LARGER; i++)
		logs[i] = (struct rank_log){.accepted = 11, .view = 2, .replica = i};
	CU_ASSERT(rank_judge(logs, LARGER, set_below(LARGER), &cluster).best != 0);
}

static const struct unit_story stories[] = {
    {"a diverged log is not complete", a_diverged_log_is_not_complete},
    {"an equal tail proves no snapshot", an_equal_tail_proves_no_snapshot},
    {"a bypassed snapshot proves nothing", a_bypassed_snapshot_proves_nothing},
    {"a stop in turn is complete", a_stop_in_turn_is_complete},
    {"acknowledged blocks are kept", acknowledged_blocks_are_kept},
    {"two rivals lose", two_rivals_lose},
    {"stable leaders", stable_leaders},
    {"a snapshot hides no rival", a_snapshot_hides_no_rival},
    {"copies vote once", copies_vote_once},
    {"a lost slot hides no later one", a_lost_slot_hides_no_later_one},
    {"a batch behind gaps counts", a_batch_behind_gaps_counts},
    {"a stale batch of a sibling loses", a_stale_batch_of_a_sibling_loses},
    {"a proven log lacks nothing", a_proven_log_lacks_nothing},
    {"no history loses writes silently", no_history_loses_writes_silently},
    {"a provable log is preferred", a_provable_log_is_preferred},
};

UNIT_MAIN("backup_rank", stories)
