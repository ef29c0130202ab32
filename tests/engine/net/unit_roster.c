/* SPDX-License-Identifier: Apache-2.0 */
/* Which replicas may trust their directories: engine/net/roster.h, among replicas that all talk. */
#include <string.h>

#include "engine/net/roster.h"
#include "tests/support/unit.h"

enum { COUNT_MAX = 5, ROUND_NS = 100000000, ROUNDS = 30 };

static const struct roster_record empty = {.flags = ROSTER_EMPTY};
static struct roster_config config;
static struct roster replicas[COUNT_MAX];
static bool up[COUNT_MAX];
static uint64_t now_ns;

static void
start(uint32_t i, struct roster_record disk)
{
	config.self = i;
	config.nonce++;
	roster_init(&replicas[i], &config, &disk);
	up[i] = true;
}

static void
restart(uint32_t i)
{
	start(i, replicas[i].stored);
}

static void
turn(uint32_t i)
{
	roster_step(&replicas[i], now_ns);
	for (uint32_t k = 0; k < config.replicas_count; k++) {
		struct roster_word word = roster_word(&replicas[i], k);
		if (k != i && up[k])
			roster_take(&replicas[k], i, &word, now_ns);
	}
	if (replicas[i].dirty)
		replicas[i].stored = replicas[i].record;
	replicas[i].dirty = false;
}

/* A letter each: down -, Joining, Outdated, Registering, Votes, Forgets, Conflict. */
static const char *
settled(void)
{
	static char text[COUNT_MAX + 1];
	memset(text, 0, sizeof(text));
	for (uint32_t round = 0; round < ROUNDS; round++, now_ns += ROUND_NS) {
		for (uint32_t i = 0; i < config.replicas_count; i++) {
			if (up[i])
				turn(i);
			text[i] = "JORVC-"[up[i] ? replicas[i].phase : ROSTER_CONFLICT + 1];
			if (text[i] == 'V' && (replicas[i].record.flags & ROSTER_FORGETS))
				text[i] = 'F';
		}
	}
	return text;
}

#define EXPECT(letters) CU_ASSERT_STRING_EQUAL(settled(), letters)

/* Four replicas may lie; three or five do not. */
static void
begin(uint32_t count, bool durable)
{
	config = (struct roster_config){
	    .replicas_count = count,
	    .quorum = count / 2 + 1,
	    .liars = count == 4,
	    .durable = durable,
	    .merges = count != 4,
	};
	now_ns = ROUND_NS;
	for (uint32_t i = 0; i < count; i++)
		start(i, empty);
}

static void
first_start(void)
{
	for (int durable = 0; durable < 2; durable++) {
		begin(3, durable);
		up[2] = false;
		EXPECT(durable ? "JJ-" : "VV-");
		settled();
		EXPECT("VV-");
		restart(2);
		EXPECT("VVV");
	}
}

/* It does not wait for a member that is down, but still heeds an objection. */
static void
witnesses_found_at_once(void)
{
	begin(3, true);
	config.witnessed = true;
	start(0, empty);
	start(1, empty);
	up[2] = false;
	EXPECT("VV-");
	start(1, empty);
	EXPECT("VO-");
	config.witnessed = false;
	up[0] = false;
	start(1, empty);
	start(2, empty);
	EXPECT("-JJ");
}

static void
first_start_cut(void)
{
	for (uint32_t turns = 0; turns < 3 * 8; turns++) {
		for (uint32_t victims = 1; victims < 8; victims++) {
			begin(3, true);
			for (uint32_t i = 0; i < turns; i++)
				turn(i % 3);
			for (uint32_t left = victims; left != 0; left &= left - 1)
				restart((uint32_t)__builtin_ctz(left));
			EXPECT("VVV");
		}
	}
}

static void
disk_replaced(void)
{
	begin(3, true);
	EXPECT("VVV");
	up[0] = false;
	start(1, empty);
	start(2, empty);
	EXPECT("-JJ");
	restart(0);
	EXPECT("JOO");

	begin(3, true);
	EXPECT("VVV");
	up[0] = false;
	start(1, empty);
	EXPECT("-OV");
	restart(1);
	EXPECT("-OV");
	restart(0);
	EXPECT("VFV");
	restart(1);
	EXPECT("VFV");
}

/* The peer that it reaches has never met it, but knows of a replica that may have. */
static void
stranger_cannot_vouch(void)
{
	begin(3, true);
	up[2] = false;
	settled();
	settled();
	EXPECT("VV-");
	up[1] = false;
	start(2, empty);
	for (uint32_t i = 0; i < 5; i++)
		EXPECT("V-J");
}

static void
replayed_answers(void)
{
	struct roster_word old[3];
	begin(3, true);
	turn(0);
	old[1] = roster_word(&replicas[1], 0);
	old[2] = roster_word(&replicas[2], 0);
	up[1] = up[2] = false;
	start(0, empty);
	roster_take(&replicas[0], 1, &old[1], now_ns);
	roster_take(&replicas[0], 2, &old[2], now_ns);
	EXPECT("J--");
}

static void
copy_of_a_running_replica(void)
{
	begin(3, true);
	replicas[1].written = 9;
	EXPECT("VVV");
	restart(1);
	replicas[1].written = 9;
	EXPECT("VVV");
	restart(1);
	replicas[1].written = 8;
	EXPECT("VFV");
}

static void
known_copy(void)
{
	begin(3, true);
	EXPECT("VVV");
	struct roster_record copy = replicas[1].stored;
	copy.flags |= ROSTER_COPIED;
	start(1, copy);
	EXPECT("VVV");
	copy = replicas[1].stored;
	copy.flags |= ROSTER_COPIED;
	up[2] = false;
	restart(1);
	EXPECT("VV-");
	up[0] = false;
	start(1, copy);
	restart(2);
	EXPECT("-JV");
	restart(1);
	EXPECT("-JV");
	restart(0);
	EXPECT("VFV");
}

static void
unnoticed_copy(void)
{
	begin(3, true);
	EXPECT("VVV");
	struct roster_record copy = replicas[1].stored;
	up[2] = false;
	restart(1);
	EXPECT("VV-");
	up[0] = false;
	start(1, copy);
	restart(2);
	EXPECT("-VV");
	restart(0);
	EXPECT("CVV");
	for (uint32_t i = 0; i < 3; i++)
		restart(i);
	EXPECT("CVV");
	start(0, empty);
	EXPECT("FVV");
}

/* The old host was only frozen or cut off, and its process is still running. */
static void
replaced_host_returns(void)
{
	for (uint32_t restarts = 0; restarts <= 3; restarts++) {
		begin(3, true);
		EXPECT("VVV");
		struct roster old = replicas[2];
		start(2, empty);
		EXPECT("VVF");
		for (uint32_t i = 0; i < restarts; i++)
			restart(i);
		EXPECT("VVF");
		struct roster_record successor = replicas[2].stored;
		replicas[2] = old;
		EXPECT("VVC");
		start(2, successor);
		EXPECT("VVF");
	}
}

static void
rolling_backup(void)
{
	static const char *const outcomes[] = {[3] = "FVV", [4] = "OOJJ", [5] = "FFVVV"};
	struct roster_record copies[COUNT_MAX];
	for (uint32_t count = 3; count <= COUNT_MAX; count++) {
		begin(count, true);
		for (uint32_t i = 0; i < count; i++) {
			CU_ASSERT_EQUAL(strspn(settled(), "V"), count);
			copies[i] = replicas[i].stored;
			restart(i);
		}
		memset(up, 0, sizeof(up));
		for (uint32_t i = 0; i < count; i++) {
			CU_ASSERT_PTR_NULL(strpbrk(settled(), "VF"));
			start(i, copies[i]);
			replicas[i].position = i;
		}
		EXPECT(outcomes[count]);
	}
}

static void
one_liar(void)
{
	begin(4, true);
	EXPECT("VVVV");
	replicas[3].record.peers[0].number = UINT64_MAX;
	restart(0);
	EXPECT("VVVV");
}

static void
damaged_record(void)
{
	begin(3, true);
	EXPECT("VVV");
	start(0, (struct roster_record){.flags = ROSTER_UNKNOWN});
	EXPECT("VVV");
	up[1] = false;
	restart(0);
	replicas[0].damaged = true;
	EXPECT("O-V");
	restart(1);
	EXPECT("FVV");
}

/* A peer that comes and goes prolongs the wait only once. */
static void
torn_wait_is_bounded(void)
{
	begin(3, true);
	EXPECT("VVV");
	restart(0);
	replicas[0].torn = true;
	for (uint64_t end_ns = now_ns + 2 * ROSTER_TORN_NS; now_ns < end_ns; now_ns += ROUND_NS) {
		if (now_ns / ROUND_NS % 25 == 0)
			turn(2);
		turn(1);
		turn(0);
	}
	CU_ASSERT_EQUAL(replicas[0].phase, ROSTER_ADMITTED);
}

static void
only_the_objector_withdraws(void)
{
	begin(5, true);
	EXPECT("VVVVV");
	roster_differs(&replicas[4]);
	EXPECT("VVVVC");
	up[1] = up[3] = false;
	replicas[2].written = 9;
	EXPECT("V-V-C");
	restart(2);
	EXPECT("V-O-C");
	up[0] = false;
	restart(1);
	restart(2);
	restart(3);
	EXPECT("-JOJC");
}

static void
reset_time_proves_nothing(void)
{
	const uint64_t hour_us = 3600000000;
	const struct roster_point own = {9, hour_us};
	begin(3, true);
	replicas[0].resumed = (struct roster_point){5, 2 * hour_us};
	CU_ASSERT(roster_excludes(replicas[0].resumed, own, 3 * hour_us));
	CU_ASSERT(!roster_excludes(replicas[0].resumed, own, hour_us));
	roster_time_note(&replicas[0], own);
	CU_ASSERT(!roster_excludes(replicas[0].resumed, own, 3 * hour_us));
}

/* Each side knows a run of replica 2 that the other lacks. Either may be the first to hear. */
static void
dead_branch_returns(void)
{
	for (uint32_t order = 0; order < 2 * 27; order++) {
		begin(3, true);
		EXPECT("VVV");
		up[1] = false;
		EXPECT("V-V");
		const struct roster_record image = replicas[2].stored;
		restart(2);
		EXPECT("V-V");
		up[0] = false;
		restart(1);
		start(2, image);
		EXPECT("-VV");
		up[0] = true;
		if (order % 2 == 0)
			restart(0);
		for (uint32_t i = 0, left = order / 2; i < 3; i++, left /= 3)
			turn(left % 3);
		EXPECT("CVV");
	}
}

static void
turns_take(const char *order)
{
	for (; *order != '\0'; order++)
		turn((uint32_t)(*order - '0'));
}

/* The first f replicas write with the last. Then the rest go on with its image. */
static void
branches_make(uint32_t count, bool restarts)
{
	uint32_t last = count - 1;
	begin(count, true);
	settled();
	for (uint32_t i = count / 2; i < last; i++)
		up[i] = false;
	settled();
	const struct roster_record image = replicas[last].stored;
	if (restarts)
		restart(last);
	replicas[last].written = 9;
	settled();
	memset(up, 0, sizeof(up));
	for (uint32_t i = count / 2; i < last; i++)
		restart(i);
	start(last, image);
	EXPECT(count == 3 ? "-VV" : "--VVV");
}

static void
one_word_suffices(void)
{
	branches_make(5, false);
	up[0] = up[1] = true;
	turns_take("1024301");
	up[0] = up[1] = false;
	turn(4);
	up[0] = up[1] = true;
	up[4] = false;
	EXPECT("CCVV-");
}

static void
evidence_awaits_judgement(void)
{
	static const struct roster_point resumed[] = {{5, 200}, {20, 300}};
	begin(3, true);
	EXPECT("VVV");
	up[0] = false;
	replicas[0].position = 9;
	replicas[0].record.committed = (struct roster_point){9, 100};
	for (uint32_t i = 0; i < 2; i++) {
		restart(1);
		restart(2);
		replicas[1].resumed = replicas[2].resumed = resumed[i];
		EXPECT("-VV");
	}
	up[0] = true;
	turns_take("120");
	EXPECT("CVV");
}

static void
dead_branch_among_five(void)
{
	branches_make(5, true);
	restart(0);
	turns_take("020");
	EXPECT("C-VVV");
}

/* Neither has a quorum, but their protocols would make one together. */
static void
branches_never_merge(void)
{
	branches_make(5, true);
	up[4] = false;
	EXPECT("--VV-");
	up[0] = up[1] = true;
	const char *letters = settled();
	CU_ASSERT(strncmp(letters, "CC", 2) == 0 || strncmp(letters + 2, "CC", 2) == 0);
}

/* The image has had a further run, whose start the dead branch cannot refute. */
static void
dead_branch_boots_first(void)
{
	branches_make(3, true);
	restart(2);
	replicas[2].written = 9;
	EXPECT("-VV");
	up[1] = false;
	restart(0);
	restart(2);
	replicas[2].written = 9;
	settled();
	restart(1);
	EXPECT("CVV");
}

static void
fork_outlasts_replacement(void)
{
	branches_make(3, true);
	up[2] = false;
	EXPECT("-V-");
	up[0] = true;
	settled();
	start(2, empty);
	for (uint32_t i = 0; i < 3 * 10; i++) {
		up[0] = i % 3 != 1;
		up[1] = i % 3 != 0;
		turn(i % 3);
	}
	CU_ASSERT_PTR_NOT_NULL(strchr(settled(), 'C'));
}

static const struct unit_story stories[] = {
    {"witnesses found an epoch at once", witnesses_found_at_once},
    {"a first start takes a quorum, with disks after a wait", first_start},
    {"a first start survives crashes at any moment", first_start_cut},
    {"an empty replica recovers, and empty ones make no new cluster", disk_replaced},
    {"a peer that never met it does not make it new", stranger_cannot_vouch},
    {"answers to an earlier process do not count", replayed_answers},
    {"a copy from within the last run is outdated", copy_of_a_running_replica},
    {"a known copy waits for the replicas that may know better", known_copy},
    {"a replica stays out if others went on with an old copy", unnoticed_copy},
    {"a replaced host that returns stops only itself", replaced_host_returns},
    {"a dead branch stops only itself, whoever hears first", dead_branch_returns},
    {"one word of an image stops those that know better", one_word_suffices},
    {"evidence is kept until the peer has judged it", evidence_awaits_judgement},
    {"a dead branch stops no quorum with more starts than a word holds", dead_branch_among_five},
    {"two running branches never merge", branches_never_merge},
    {"a dead branch that boots first still stops", dead_branch_boots_first},
    {"a new disk erases no fork that was seen", fork_outlasts_replacement},
    {"rolling backups are merged or refused", rolling_backup},
    {"a flapping peer does not keep a torn replica out", torn_wait_is_bounded},
    {"another peer's conflict lifts no objection", only_the_objector_withdraws},
    {"a time that was reset proves no loss", reset_time_proves_nothing},
    {"one liar makes nobody forget", one_liar},
    {"damage costs no data that others lack", damaged_record},
};

UNIT_MAIN("roster", stories)
