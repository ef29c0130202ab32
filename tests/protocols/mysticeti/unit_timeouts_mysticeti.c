/* SPDX-License-Identifier: Apache-2.0 */
/* How replica a of seven gives up a leader once commits are overdue. The liars are f and g. */
#define DAG_RIG_REPLICAS 7
#include "dag_rig.h"

enum {
	EXPIRED = MYSTICETI_TIMEOUT_EXPIRED,
	READY = MYSTICETI_TIMEOUT_READY,
	READY_BEFORE = MYSTICETI_TIMEOUT_READY_BEFORE,
	LED_BY_B = 22, /* rounds of the second stage */
	LED_BY_F = 19,
};

static const uint64_t outage_ns = 10000000ULL * TIMEOUT_NS;
static struct message_header told; /* the last TIMEOUT that was sent */

static void
sent(const struct send *send)
{
	if (send->header->type == MYSTICETI_TIMEOUT)
		told = *send->header;
}

static void
empty_give(uint64_t round, const char *authors, const char *parents, int omitted)
{
	for (; *authors != '\0'; authors++) {
		char text[16];
		(void)snprintf(text, sizeof(text), "%c:%s", *authors, parents);
		struct datum b = block_at(round, text, 0);
		b.header.size = sizeof(b.header) + mysticeti_batch_at(N) + SIGNATURE_SIZE;
		if (omitted >= 0)
			b.body[mysticeti_distance_at(N, (uint32_t)omitted)] = 0;
		CU_ASSERT(give(b, false));
	}
}

/* The authors leave out the leader of the round before. */
static void
abstentions_give(uint64_t round, const char *authors, const char *parents)
{
	empty_give(round, authors, parents, (int)((round - 1) % N));
}

static void
time_leap(uint64_t span_ns)
{
	timers_run();
	rig.now_ns += span_ns;
	timers_run();
}

/* No leader has had a peer's vote. All have signed the round before `last`, and a has signed that.
 */
static void
rounds_waste(uint64_t last)
{
	start((struct rig){.way = EVENT_MESSAGE, .sent = sent});
	told = (struct message_header){0};
	round_give(1, "b c d e f g");
	for (uint64_t round = 2; round < last; round++) {
		time_leap(2ULL * TIMEOUT_NS);
		abstentions_give(round, "bcdefg", "abcdefg");
	}
	time_leap(2ULL * TIMEOUT_NS);
	CU_ASSERT(r->own.round == last && r->order.cursor.slot == 0);
}

static void
leader_withhold(void)
{
	rounds_waste(LED_BY_F);
	abstentions_give(LED_BY_F, "bcdeg", "abcdefg");
	timers_run();
}

static bool
takes_each_step(void)
{
	leader_withhold();
	timeouts_give("fg", LED_BY_F, EXPIRED | READY);
	time_leap(TIMEOUT_NS / 2);
	bool right = told.seq == 0;
	time_leap(outage_ns);
	right &= told.view == LED_BY_F && told.seq == EXPIRED;
	timeouts_give("bb", LED_BY_F, EXPIRED);
	timeouts_give("cde", LED_BY_F - 1, EXPIRED | READY);
	timers_run();
	right &= told.seq == EXPIRED;
	timeouts_give("c", LED_BY_F, EXPIRED);
	timeouts_give("b", LED_BY_F, READY);
	timers_run();
	right &= told.seq == (EXPIRED | READY) && r->own.round == LED_BY_F;
	timeouts_give("c", LED_BY_F + 1, READY_BEFORE);
	timers_run();
	return right && r->own.round == LED_BY_F + 1;
}

static void
a_leader_is_given_up_by_agreement(void)
{
	mutant_fails(takes_each_step, MYSTICETI_ABSTAINS_ALONE);
}

/* Peers may still wait for the leader's votes when this replica has a quorum of the next round. */
static void
readiness_is_joined_and_repeated(void)
{
	leader_withhold();
	timeouts_give("bcd", LED_BY_F, READY);
	timers_run();
	CU_ASSERT(told.view == LED_BY_F && told.seq == READY);
	abstentions_give(LED_BY_F + 1, "bcdeg", "abcdeg");
	for (uint32_t i = 0; i < 3; i++) {
		told.seq = 0;
		time_pass(TIMEOUT_NS);
		CU_ASSERT(told.view == LED_BY_F + 1 && told.seq == READY_BEFORE);
	}
}

/* A power cut between the two must not leave an abstention that too few are ready for. */
static void
readiness_precedes_the_abstention(void)
{
	leader_withhold();
	time_leap(4ULL * TIMEOUT_NS);
	timeouts_give("bcdg", LED_BY_F, READY);
	while (r->own.round == LED_BY_F && mysticeti_replica.deadline(r) <= rig.now_ns)
		step((struct event){.type = EVENT_TIMEOUT});
	CU_ASSERT(r->own.round == LED_BY_F + 1 && told.seq == (EXPIRED | READY));
}

/* With e away, b gets four votes. */
static void
votes_withhold(void)
{
	rounds_waste(LED_BY_B);
	abstentions_give(LED_BY_B, "bcdfg", "abcdefg");
	time_leap(4ULL * TIMEOUT_NS);
	empty_give(LED_BY_B + 1, "bcd", "abcdfg", -1);
	abstentions_give(LED_BY_B + 1, "fg", "abcdfg");
	timeouts_give("fg", LED_BY_B + 1, EXPIRED | READY | READY_BEFORE);
	time_leap(outage_ns);
	CU_ASSERT(r->own.round == LED_BY_B + 1 && told.seq == 0);
}

static void
a_vote_ends_the_wait_for_votes(void)
{
	votes_withhold();
	time_pass(TIMEOUT_NS);
	CU_ASSERT(r->dag.stuck > 0);
	empty_give(LED_BY_B + 1, "e", "abcdfg", -1);
	timers_run();
	CU_ASSERT_EQUAL(r->own.round, LED_BY_B + 2);
}

static void
a_correct_peer_ends_the_wait_for_votes(void)
{
	for (uint64_t ahead = 0; ahead < 2; ahead++) {
		votes_withhold();
		timeouts_give("c", LED_BY_B + ahead, ahead ? READY_BEFORE : READY);
		timers_run();
		CU_ASSERT_EQUAL(r->own.round, LED_BY_B + 2);
	}
}

/* The missing votes may be for the twin, and their authors silent liars. */
static void
a_twin_ends_the_wait_for_votes(void)
{
	votes_withhold();
	rig.way = EVENT_REMEMBERED;
	abstentions_give(LED_BY_B, "i", "abcdefg");
	timers_run();
	CU_ASSERT_EQUAL(r->own.round, LED_BY_B + 2);
}

/* Without the blocks, which this rig's journal has no room for. */
static void
readiness_replay(void)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < journal.awaited; i++) {
		if (journal.records[i].header.type == MYSTICETI_TIMEOUT)
			journal.records[count++] = journal.records[i];
	}
	journal.awaited = count;
	start((struct rig){.way = EVENT_REMEMBERED, .sent = sent});
	told = (struct message_header){0};
	journal_replay();
}

/* It restarts in round LED_BY_B + 1, with or without a quorum of that. */
static bool
tells_after_a_restart(bool was_ready, bool restated, uint64_t quorum)
{
	rounds_waste(LED_BY_B);
	abstentions_give(LED_BY_B, "bcdfg", "abcdefg");
	r->me.config.durable = true;
	out.keep = record_keep;
	out.keeps_ready = RECORDS_MAX;
	journal.count = journal.awaited = 0;
	timeouts_give(was_ready ? "cfg" : "fg", LED_BY_B, READY);
	timers_run();
	if (restated) {
		journal.count = journal.awaited = 0;
		CU_ASSERT(mysticeti_replica.restate(r, 0, &out));
	}
	readiness_replay();
	round_give(1, "a b c d e f g");
	for (uint64_t round = 2; round <= LED_BY_B; round++)
		abstentions_give(round, "abcdefg", "abcdefg");
	empty_give(LED_BY_B + 1, quorum ? "abcd" : "a", "abcdefg", -1);
	abstentions_give(LED_BY_B + 1, "f", "abcdefg");
	rig.way = EVENT_MESSAGE;
	time_pass(4ULL * TIMEOUT_NS);
	out.keep = NULL;
	return told.view == LED_BY_B + quorum && told.seq == (quorum ? READY_BEFORE : READY);
}

static bool
readiness_is_restored(void)
{
	bool right = true;
	for (uint32_t i = 0; i < 4; i++)
		right &= tells_after_a_restart(true, i % 2, i / 2);
	return right;
}

/* If a restart alone made it ready, f liars could use that to end the wait for votes. */
static void
readiness_outlasts_a_restart(void)
{
	mutant_fails(readiness_is_restored, MYSTICETI_TIMEOUTS_FORGOTTEN);
	CU_ASSERT(!tells_after_a_restart(false, false, 0) && told.seq == 0);
}

/* The peers give up a leader that is not among `authors`, which begin with a. */
static void
round_follow(uint64_t round, const char *authors)
{
	if (strchr(authors, 'a' + (int)(round % N)) == NULL)
		timeouts_give(authors + 1, round, EXPIRED | READY);
	timers_run();
}

/*
 * While e is away, f and g never vote. They fall silent when it returns. A replica that went on by
 * its own timer would by then wait for them as long as the outage was.
 */
static bool
outage_is_forgotten(uint64_t span_ns)
{
	uint64_t last = 1;
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, "b c d f g");
	for (; rig.now_ns < span_ns; rig.now_ns += rig.now_ns / 16 + TIMEOUT_NS) {
		round_follow(last, "abcdfg");
		if (r->own.round <= last)
			continue;
		empty_give(++last, "bcd", "abcdfg", -1);
		abstentions_give(last, "fg", "abcdfg");
	}
	CU_ASSERT_EQUAL(r->order.cursor.slot, 0);
	empty_give(1, "e", "", -1);
	for (uint64_t round = 2; round <= last; round++)
		empty_give(round, "e", "abcdefg", -1);
	uint64_t end_ns = rig.now_ns + 10ULL * TIMEOUT_NS;
	for (; rig.now_ns < end_ns && r->order.cursor.slot == 0; rig.now_ns += TIMEOUT_NS / 8) {
		round_follow(last, "abcde");
		if (r->own.round > last)
			empty_give(++last, "bcde", "abcde", -1);
	}
	return r->order.cursor.slot > 0;
}

static bool
outages_are_forgotten(void)
{
	bool all = true;
	for (uint64_t span_ns = outage_ns; span_ns >= TIMEOUT_NS; span_ns /= 4)
		all &= outage_is_forgotten(span_ns);
	return all;
}

static void
an_outage_beside_liars_leaves_no_long_wait(void)
{
	mutant_fails(outages_are_forgotten, MYSTICETI_ABSTAINS_ALONE);
}

/* While e is away, f votes and g does not. Neither cites q votes, so a certificate is missing. */
static void
a_returning_replica_completes_the_certificates(void)
{
	uint64_t last = 1;
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, "b c d f g");
	for (; rig.now_ns < outage_ns && last < 50; rig.now_ns += rig.now_ns / 16 + TIMEOUT_NS) {
		round_follow(last, "abcdfg");
		if (r->own.round <= last)
			continue;
		uint32_t leader = (uint32_t)(last++ % N);
		empty_give(last, "bcd", "abcdfg", -1);
		empty_give(last, "f", "abcdfg", leader == 0 ? 1 : 0);
		empty_give(last, "g", "abcdfg", leader == 4 || leader == 6 ? 0 : (int)leader);
	}
	CU_ASSERT(last == 50 && committed_round(r) + 30 < last);
	empty_give(1, "e", "", -1);
	for (uint64_t round = 2; round <= last; round++)
		empty_give(round, "e", "abcdfg", -1);
	timers_run();
	CU_ASSERT(committed_round(r) + 2ULL * N > last);
}

/*
 * The network keeps each leader from a quorum, which gives it up. Afterwards the votes are split
 * for as many rounds as two liars can lead, in which nobody waits.
 */
static void
rounds_outlast_an_outage(void)
{
	uint64_t last = 1;
	start((struct rig){.way = EVENT_MESSAGE});
	round_give(1, "b c d f g");
	for (; rig.now_ns < outage_ns; rig.now_ns += rig.now_ns / 16 + TIMEOUT_NS) {
		timeouts_give("bcdfg", last, READY | READY_BEFORE);
		timers_run();
		if (r->own.round <= last)
			continue;
		empty_give(++last, "bcd", "abcdfg", -1);
		abstentions_give(last, "fg", "abcdfg");
	}
	CU_ASSERT(r->order.cursor.slot == 0 && last > 60);
	for (uint64_t round = 1; round <= last; round++)
		empty_give(round, "e", "abcdefg", -1);
	for (uint32_t split = 0; split < 3 * (N / 3); split++) {
		timers_run();
		empty_give(++last, "bcd", "abcdefg", -1);
		abstentions_give(last, "efg", "abcdefg");
	}
	CU_ASSERT_EQUAL(r->order.cursor.slot, 0);
	for (timers_run(); r->order.cursor.slot == 0 && r->own.round > last; timers_run())
		empty_give(++last, "bcdefg", "abcdefg", -1);
	CU_ASSERT(r->order.cursor.slot > 0);
}

static const struct unit_story stories[] = {
    {"a leader is given up by agreement", a_leader_is_given_up_by_agreement},
    {"readiness is joined and repeated", readiness_is_joined_and_repeated},
    {"readiness precedes the abstention", readiness_precedes_the_abstention},
    {"a vote ends the wait for votes", a_vote_ends_the_wait_for_votes},
    {"a correct peer ends the wait for votes", a_correct_peer_ends_the_wait_for_votes},
    {"a twin ends the wait for votes", a_twin_ends_the_wait_for_votes},
    {"readiness outlasts a restart", readiness_outlasts_a_restart},
    {"an outage beside liars leaves no long wait", an_outage_beside_liars_leaves_no_long_wait},
    {"a returning replica completes the certificates",
	a_returning_replica_completes_the_certificates},
    {"rounds outlast an outage", rounds_outlast_an_outage},
};

UNIT_MAIN("timeouts_mysticeti", stories)
