/* SPDX-License-Identifier: Apache-2.0 */
/* Whom a replica asks for what it lacks, when it asks again, and how much it serves. */
#include "protocols/common/fetch.h"
#include "protocols/common/timers.h"
#include "tests/support/unit.h"

enum { SELF = 1, MS = 1000000, TIMEOUT_NS = 64 * MS, TRIP_NS = 3 * MS, MIB = 1 << 20 };

static struct member me;
static struct fetcher fetcher;
static struct fetch_want want;

static void
begin(uint16_t n)
{
	member_init(&me, &(struct protocol_config){.replicas_count = n,
			     .faults = (uint16_t)((n - 1) / 3),
			     .self = SELF,
			     .round_trip_ns = TRIP_NS,
			     .view_timeout_ns = TIMEOUT_NS});
	fetch_init(&fetcher, &me, FETCH_ANSWERS);
	want = (struct fetch_want){0};
}

/* Who is asked in so many tries, each made when it is due. */
static replica_set
ask(replica_set holders, uint32_t tries)
{
	replica_set asked = 0;
	for (; tries > 0; tries--) {
		if (!fetch_is_due(&fetcher, &want))
			me.now_ns = fetch_due_ns(&fetcher, &want);
		asked |= replica_bit(fetch_ask(&fetcher, &want, holders, 0));
	}
	return asked;
}

/* Who is asked first for many items. */
static replica_set
first_choices(replica_set holders)
{
	replica_set asked = 0;
	for (uint32_t item = 0; item < set_count(holders); item++)
		asked |= replica_bit(fetch_ask(&fetcher, &(struct fetch_want){0}, holders, item));
	return asked;
}

static void
holders_then_everybody(void)
{
	for (uint16_t n = 2; n <= (uint16_t)BFT_REPLICAS_MAX; n++) {
		for (uint32_t count = 0; count <= n; count += 1 + n / 8U) {
			begin(n);
			replica_set named = set_range(n - count, count);
			replica_set asked = ask(named, set_count(named & member_others(&me)));
			CU_ASSERT(asked == (named & member_others(&me)));
			while (asked != member_others(&me) && want.tries < 2U * n)
				asked |= ask(named, 1);
			CU_ASSERT(asked == member_others(&me));
			CU_ASSERT(!fetch_is_exhausted(&want));
			(void)ask(named, 1);
			CU_ASSERT(fetch_is_exhausted(&want));
		}
	}
}

static void
holder_is_soon_asked(void)
{
	begin(100);
	(void)ask(0, 5);
	CU_ASSERT(ask(replica_bit(90), 1) == replica_bit(90));
	CU_ASSERT(set_has(ask(replica_bit(90), 4), 90));
}

static void
silent_holders_come_last(void)
{
	const replica_set holders = set_range(2, 5);
	begin(7);
	replica_set silent = ask(holders, 1);
	struct fetch_want early = want;
	(void)fetch_ask(&fetcher, &early, holders, 0);
	CU_ASSERT(first_choices(holders) == holders);
	silent |= ask(holders, 1);
	(void)ask(holders, 1);
	CU_ASSERT(first_choices(holders) == (holders & ~silent));
	CU_ASSERT(first_choices(silent) == silent);
	(void)ask(holders, 2);
	CU_ASSERT((first_choices(holders) & silent) == silent);
}

static void
haste_keeps_the_rotation(void)
{
	replica_set asked = 0;
	begin(7);
	for (uint32_t i = 0; i < 6; i++) {
		asked |= ask(replica_bit(0), 1);
		fetch_hasten(&want);
	}
	CU_ASSERT(asked == member_others(&me));
	CU_ASSERT_EQUAL(me.now_ns, 0);
}

static void
waits_grow(void)
{
	begin(4);
	(void)ask(0, 3);
	CU_ASSERT_EQUAL(fetch_due_ns(&fetcher, &want) - me.now_ns, TRIP_NS + MS);
	(void)ask(0, 1);
	CU_ASSERT_EQUAL(fetch_due_ns(&fetcher, &want) - me.now_ns, TRIP_NS + 2 * MS);
	(void)ask(0, 1000);
	CU_ASSERT_EQUAL(fetch_due_ns(&fetcher, &want) - me.now_ns, TRIP_NS + TIMEOUT_NS / 4);
	want = (struct fetch_want){.size = 1000000};
	(void)ask(0, 1);
	CU_ASSERT_EQUAL(fetch_due_ns(&fetcher, &want) - me.now_ns, TRIP_NS + 9 * MS);
}

static uint32_t
flood(uint16_t peer, uint32_t size)
{
	uint32_t served = 0;
	for (uint32_t i = 0; i < 1000; i++)
		served += fetch_serve(&fetcher, peer, size, false);
	return served;
}

static void
each_peer_has_a_budget(void)
{
	begin(4);
	CU_ASSERT_EQUAL(flood(0, 1), FETCH_ANSWERS);
	CU_ASSERT_EQUAL(flood(2, MIB), 8);
	CU_ASSERT_EQUAL(flood(3, 32 * MIB), 1);
	me.now_ns += TIMEOUT_NS / FETCH_PERIODS - 1;
	CU_ASSERT_EQUAL(flood(0, 1), 0);
	CU_ASSERT(fetch_serve(&fetcher, 0, 1, true));
	me.now_ns++;
	CU_ASSERT_EQUAL(flood(0, 1), FETCH_ANSWERS);
	me.now_ns = me.config.view_timeout_ns = 3200ULL * MS;
	CU_ASSERT_EQUAL(flood(2, 1000000), 50);
}

static void
replays_yield_to_new_requests(void)
{
	begin(4);
	fetcher.peers[0].window.numbers.highest = 1800000000000000; /* a time of day */
	fetcher.peers[2].window.numbers.highest = 7;		    /* an earlier release's view */
	CU_ASSERT(fetch_serve(&fetcher, 0, 1, true));
	CU_ASSERT(fetch_serve(&fetcher, 2, 1, true));
	CU_ASSERT_EQUAL(flood(0, 1), 1);
	CU_ASSERT_EQUAL(flood(2, 1), FETCH_ANSWERS);
	/* The peer has gone back to an earlier release, or its clock has. */
	me.now_ns += 4ULL * TIMEOUT_NS;
	CU_ASSERT_EQUAL(flood(0, 1), FETCH_ANSWERS);
}

static void
peers_are_served_in_turn(void)
{
	const replica_set owed = replica_bit(0) | replica_bit(5) | replica_bit(127);
	begin(128);
	CU_ASSERT_EQUAL(fetch_next_served(&fetcher, owed), 5);
	CU_ASSERT_EQUAL(fetch_next_served(&fetcher, owed), 127);
	CU_ASSERT_EQUAL(fetch_next_served(&fetcher, owed), 0);
}

static void
hear_after(struct gaps *g, uint64_t timeouts)
{
	me.now_ns += timeouts * TIMEOUT_NS;
	gaps_note(g, &me, me.now_ns - timeouts * TIMEOUT_NS);
}

static void
bursts_are_learned_despite_losses(void)
{
	struct gaps g = {0};
	begin(4);
	for (uint32_t i = 0; i < GAPS_REPEATS; i++) {
		hear_after(&g, 5);
		hear_after(&g, 15);
		hear_after(&g, 0);
	}
	CU_ASSERT_EQUAL(gaps_ns(&g), 5ULL * TIMEOUT_NS);
	for (uint32_t i = 0; i <= GAPS_STEADY_TIMEOUTS; i++)
		hear_after(&g, 1);
	CU_ASSERT_EQUAL(gaps_ns(&g), 0);
}

static const struct unit_story stories[] = {
    {"a link's bursts are learned although some are lost", bursts_are_learned_despite_losses},
    {"each holder is asked, then everybody", holders_then_everybody},
    {"a late holder is asked at once, and again after a loss", holder_is_soon_asked},
    {"silent holders come last, for a while", silent_holders_come_last},
    {"haste does not restart the rotation", haste_keeps_the_rotation},
    {"waits grow with tries and size, up to a limit", waits_grow},
    {"each peer has a budget of messages and bytes", each_peer_has_a_budget},
    {"replays yield to new requests, but old releases do not", replays_yield_to_new_requests},
    {"peers are served in turn", peers_are_served_in_turn},
};

UNIT_MAIN("fetch", stories)
