/* SPDX-License-Identifier: Apache-2.0 */
/*
 * engine/net/enrol.c: what replicas tell each other about themselves, whole frames, and what a
 * client node learns of its former lives. HELLO and WELCOME as such: unit_enrol.c.
 */
#include "engine/net/enrol.h"

#include "tests/support/crypto_fixture.h"
#include "tests/support/unit.h"

enum {
	SLOTS = 3,

	STARTED = 5000,
	FRAME = 1472,
	ABOUT_SIZE = sizeof(struct message_header) + sizeof(struct enrol_about) + MAC_SIZE,
};

#define MS 1000000ull

static const uint16_t replicas_count = FIXTURE_REPLICAS;
static struct fixture fixture;
static uint64_t bytes[FRAME / 8];
static struct enrol_peers *replicas[FIXTURE_REPLICAS];
static uint64_t now_ns;

static struct enrol_config
config_of(uint16_t node, uint64_t started)
{
	bool replica = node < FIXTURE_REPLICAS;
	return (struct enrol_config){
	    .ops = fixture.ops,
	    .crypto = fixture.nodes[node],
	    .cluster = FIXTURE_CLUSTER,
	    .replicas_count = FIXTURE_REPLICAS,
	    .self = (uint16_t)(replica ? node : node - FIXTURE_REPLICAS),
	    .started = started,
	    .terms = {.slots = SLOTS, .client_nodes = FIXTURE_CLIENTS, .reply_size_max = 100},
	};
}

/* A replica whose values are 1, 2, 3, ... but one. */
static struct enrol_peers *
replica_new(uint16_t replica, uint64_t started, enum enrol_value other)
{
	struct enrol_config config = config_of(replica, started);
	uint32_t values[ENROL_VALUES_COUNT];
	for (uint32_t i = 0; i < ENROL_VALUES_COUNT; i++)
		values[i] = i + 1 + (i == other);
	struct enrol_peers *peers = enrol_peers_open(&config, values);
	CU_ASSERT_PTR_NOT_NULL_FATAL(peers);
	return peers;
}

static void
replicas_start(void)
{
	now_ns = 1000 * MS;
	for (uint16_t i = 0; i < replicas_count; i++)
		replicas[i] = replica_new(i, STARTED + i, ENROL_VALUES_COUNT);
}

static void
replicas_end(void)
{
	for (uint16_t i = 0; i < replicas_count; i++)
		enrol_peers_close(replicas[i]);
}

/* One message into `bytes`; its size. */
static uint32_t
about_write(struct enrol_peers *from, uint16_t to)
{
	struct send send = {.capacity = FRAME, .header = (struct message_header *)(void *)bytes};
	memset(bytes, 0xee, sizeof(bytes));
	enrol_peers_write(from, to, now_ns, &send);
	CU_ASSERT_EQUAL(send.to, 1ull << to);
	CU_ASSERT_TRUE(enrol_is_ours((const uint8_t *)bytes, send.header->size));
	return send.header->size;
}

static bool
tells(struct enrol_peers *from, uint16_t to)
{
	uint32_t size = about_write(from, to);
	return enrol_peers_take(replicas[to], (const uint8_t *)bytes, size, now_ns);
}

/* All that is due for so long, over a path that carries frames of `path` bytes. */
static void
pass(uint64_t duration_ns, uint32_t path)
{
	for (uint64_t end_ns = now_ns + duration_ns; now_ns < end_ns; now_ns += 50 * MS) {
		for (uint16_t i = 0; i < replicas_count; i++) {
			replica_set due = enrol_peers_due(replicas[i], now_ns);
			CU_ASSERT_EQUAL(set_has(due, i), 0);
			for (; due != 0; due &= due - 1) {
				uint16_t to = set_first(due);
				uint32_t size = about_write(replicas[i], to);
				if (size <= path)
					CU_ASSERT_TRUE(enrol_peers_take(
					    replicas[to], (const uint8_t *)bytes, size, now_ns));
			}
		}
	}
}

/* ---- replicas ----------------------------------------------------------------- */

static void
the_odd_one_is_known_at_both_ends(void)
{
	replicas_start();
	for (uint32_t value = 0; value < ENROL_VALUES_COUNT; value++) {
		enrol_peers_close(replicas[3]);
		replicas[3] = replica_new(3, STARTED + 100 + value, (enum enrol_value)value);
		pass(600 * MS, FRAME);
		CU_ASSERT_EQUAL(enrol_peers_differ(replicas[0], 1), ENROL_VALUES_COUNT);
		CU_ASSERT_EQUAL(enrol_peers_differ(replicas[0], 3), value);
		CU_ASSERT_EQUAL(enrol_peers_differ(replicas[3], 0), value);
		CU_ASSERT_EQUAL(enrol_peers_at(replicas[0], 3)->about.values[value], value + 2);
		CU_ASSERT_EQUAL(enrol_peers_at(replicas[3], 0)->about.values[value], value + 1);
	}
	CU_ASSERT_EQUAL(enrol_peers_alive(replicas[0], now_ns), 15);
	CU_ASSERT_EQUAL(enrol_peers_alive(replicas[0], now_ns + ENROL_SILENT_NS), 1);
	replicas_end();
}

/* Any cut, any inverted bit, another's copy, one's own back: nothing happens. */
static void
forgeries_change_nothing(void)
{
	replicas_start();
	uint64_t copy[FRAME / 8];
	uint32_t size = about_write(replicas[1], 0);
	CU_ASSERT_EQUAL_FATAL(size, ABOUT_SIZE);
	memcpy(copy, bytes, sizeof(copy));
	uint8_t *data = (uint8_t *)copy;
	for (uint32_t cut = 0; cut < size; cut++)
		CU_ASSERT_FALSE(enrol_peers_take(replicas[0], data, cut, now_ns));
	/* Cuts that the header confirms. */
	for (uint32_t cut = sizeof(struct message_header); cut < size; cut++) {
		((struct message_header *)(void *)copy)->size = cut;
		CU_ASSERT_FALSE(enrol_peers_take(replicas[0], data, cut, now_ns));
	}
	((struct message_header *)(void *)copy)->size = size;
	for (uint32_t bit = 0; bit < 8 * size; bit++) {
		data[bit / 8] ^= (uint8_t)(1u << bit % 8);
		CU_ASSERT_FALSE(enrol_peers_take(replicas[0], data, size, now_ns));
		data[bit / 8] ^= (uint8_t)(1u << bit % 8);
	}
	CU_ASSERT_FALSE(enrol_peers_take(replicas[1], data, size, now_ns));
	CU_ASSERT_FALSE(enrol_peers_take(replicas[2], data, size, now_ns));
	CU_ASSERT_EQUAL(enrol_peers_alive(replicas[0], now_ns), 1);
	CU_ASSERT_EQUAL(enrol_peers_counters(replicas[0])->taken, 0);
	CU_ASSERT_TRUE(enrol_peers_counters(replicas[0])->unproven > 0);
	CU_ASSERT_TRUE(enrol_peers_take(replicas[0], data, size, now_ns));
	/* Once. */
	CU_ASSERT_FALSE(enrol_peers_take(replicas[0], data, size, now_ns));
	CU_ASSERT_EQUAL(enrol_peers_counters(replicas[0])->stale, 1);
	replicas_end();
}

static void
lost_memories_are_told_and_taken_back(void)
{
	replicas_start();
	pass(600 * MS, FRAME);
	CU_ASSERT_EQUAL(enrol_peers_lost(replicas[0], now_ns), 0);
	enrol_peers_lost_set(replicas[0], true);
	enrol_peers_lost_set(replicas[2], true);
	/* At once, not when they are due. */
	pass(50 * MS, FRAME);
	for (uint16_t i = 0; i < replicas_count; i++)
		CU_ASSERT_EQUAL(enrol_peers_lost(replicas[i], now_ns), 5);
	enrol_peers_lost_set(replicas[0], false);
	pass(50 * MS, FRAME);
	CU_ASSERT_EQUAL(enrol_peers_lost(replicas[1], now_ns), 4);
	/* One that is down says nothing of the kind. */
	CU_ASSERT_EQUAL(enrol_peers_lost(replicas[1], now_ns + ENROL_SILENT_NS), 0);
	replicas_end();
}

static void
a_path_that_carries_less_shows(void)
{
	replicas_start();
	pass(3000 * MS, FRAME);
	for (uint16_t i = 0; i < replicas_count; i++)
		CU_ASSERT_EQUAL(enrol_peers_cut(replicas[i], now_ns), 0);
	replicas_end();
	replicas_start();
	pass(3000 * MS, FRAME - 1);
	for (uint16_t i = 0; i < replicas_count; i++)
		CU_ASSERT_EQUAL(enrol_peers_cut(replicas[i], now_ns), 15u & ~(1u << i));
	/* It has been mended. */
	pass(3000 * MS, FRAME);
	CU_ASSERT_EQUAL(enrol_peers_cut(replicas[0], now_ns), 0);
	/* And comes to harm later. */
	pass(40000 * MS, FRAME - 1);
	CU_ASSERT_EQUAL(enrol_peers_cut(replicas[0], now_ns), 14);
	replicas_end();
	/* A path that carries nothing in one direction has another fault. */
	replicas_start();
	for (uint32_t i = 0; i < 4 * ENROL_FULL_TRIES; i++, now_ns += 100 * MS) {
		CU_ASSERT_TRUE(tells(replicas[1], 0));
		(void)about_write(replicas[0], 1);
		CU_ASSERT_EQUAL(enrol_peers_cut(replicas[0], now_ns), 0);
	}
	replicas_end();
}

/* Replica 1 starts anew: no second process. One that goes on beside it is one. */
static void
two_processes_with_one_key_are_seen(void)
{
	replicas_start();
	pass(1000 * MS, FRAME);
	struct enrol_peers *former = replicas[1];
	replicas[1] = replica_new(1, STARTED + 50, ENROL_VALUES_COUNT);
	/* What the former one sent last, again: anybody on the way can do that. */
	uint64_t copy[FRAME / 8];
	uint32_t size = about_write(former, 0);
	memcpy(copy, bytes, sizeof(copy));
	CU_ASSERT_TRUE(enrol_peers_take(replicas[0], (uint8_t *)copy, size, now_ns));
	for (int i = 0; i < 10; i++) {
		pass(500 * MS, FRAME);
		CU_ASSERT_FALSE(enrol_peers_take(replicas[0], (uint8_t *)copy, size, now_ns));
	}
	CU_ASSERT_EQUAL(enrol_peers_twice(replicas[0], now_ns), 0);
	for (int i = 0; i < 4; i++) {
		CU_ASSERT_FALSE(tells(former, 0));
		pass(500 * MS, FRAME);
	}
	CU_ASSERT_EQUAL(enrol_peers_twice(replicas[0], now_ns), 2);
	CU_ASSERT_EQUAL(enrol_peers_twice(replicas[1], now_ns), 2);
	CU_ASSERT_EQUAL(enrol_peers_twice(replicas[2], now_ns), 0);
	/* The former one ends. */
	pass(4000 * MS, FRAME);
	CU_ASSERT_EQUAL(enrol_peers_twice(replicas[0], now_ns), 0);
	CU_ASSERT_EQUAL(enrol_peers_twice(replicas[1], now_ns), 0);
	enrol_peers_close(former);
	replicas_end();
}

/* Its clock was set back between two lives. */
static void
an_earlier_start_counts_after_a_silence(void)
{
	replicas_start();
	pass(600 * MS, FRAME);
	enrol_peers_close(replicas[3]);
	replicas[3] = replica_new(3, 7, ENROL_VALUE_AUTH);
	CU_ASSERT_FALSE(tells(replicas[3], 0));
	now_ns += ENROL_SILENT_NS;
	CU_ASSERT_TRUE(tells(replicas[3], 0));
	CU_ASSERT_EQUAL(enrol_peers_differ(replicas[0], 3), ENROL_VALUE_AUTH);
	replicas_end();
}

/* ---- client nodes ---------------------------------------------------------------- */

static struct enrol_guest *guest;

/*
 * The whole exchange with a replica that has `latest` as the slots' highest timestamp; false:
 * nothing came.
 */
static bool
exchange(struct enrol_host *host, uint16_t replica, bool full, uint64_t latest)
{
	struct enrol_arrival arrival;
	struct send send = {.capacity = FRAME, .header = (struct message_header *)(void *)bytes};
	now_ns += 2ull * ENROL_ANSWER_NS;
	if (full)
		enrol_guest_write_full(guest, replica, &send);
	else
		enrol_guest_write(guest, replica, &send);
	CU_ASSERT_EQUAL(send.header->size, full ? FRAME : ENROL_MESSAGE_SIZE);
	CU_ASSERT_TRUE_FATAL(
	    enrol_host_take(host, (const uint8_t *)bytes, send.header->size, now_ns, &arrival));
	CU_ASSERT_EQUAL(arrival.full, full);
	CU_ASSERT_TRUE_FATAL(arrival.answer);
	arrival.timestamp = arrival.asks ? latest : 0;
	memset(bytes, 0xee, sizeof(bytes));
	enrol_host_write(host, &arrival, &send);
	CU_ASSERT_EQUAL(send.header->size, full ? FRAME : ENROL_MESSAGE_SIZE);
	return enrol_guest_take(guest, (const uint8_t *)bytes, send.header->size);
}

static void
whole_frames_are_answered_by_whole_frames(void)
{
	now_ns = MS;
	struct enrol_config config = config_of(0, 0);
	struct enrol_host *host = enrol_host_open(&config);
	config = config_of(FIXTURE_REPLICAS, STARTED);
	guest = enrol_guest_open(&config);
	CU_ASSERT_EQUAL(enrol_guest_full_due(guest, now_ns), 0);
	CU_ASSERT_TRUE(exchange(host, 0, false, 0));
	CU_ASSERT_EQUAL(enrol_guest_full(guest), 0);
	for (int i = 0; i < ENROL_FULL_TRIES; i++) {
		CU_ASSERT_EQUAL(enrol_guest_full_due(guest, now_ns), 0);
		CU_ASSERT_EQUAL(enrol_guest_cut(guest), 0);
		now_ns += ENROL_AGAIN_NS;
		CU_ASSERT_EQUAL(enrol_guest_full_due(guest, now_ns), 1);
	}
	now_ns += ENROL_AGAIN_NS;
	(void)enrol_guest_full_due(guest, now_ns);
	CU_ASSERT_EQUAL(enrol_guest_cut(guest), 1);
	CU_ASSERT_TRUE(exchange(host, 0, true, 0));
	CU_ASSERT_EQUAL(enrol_guest_full(guest), 1);
	CU_ASSERT_EQUAL(enrol_guest_cut(guest), 0);
	CU_ASSERT_EQUAL(enrol_guest_full_due(guest, now_ns + 10ull * ENROL_ALIVE_NS), 0);
	enrol_guest_close(guest);
	enrol_host_close(host);
}

/* It ran once with its clock ahead: it is let in all the same, and once only. */
static void
a_clock_that_was_ahead_locks_nobody_out(void)
{
	struct enrol_terms theirs;
	now_ns = MS;
	struct enrol_config config = config_of(0, 0);
	struct enrol_host *host = enrol_host_open(&config);
	config = config_of(FIXTURE_REPLICAS, STARTED + 1000);
	struct enrol_guest *ahead = guest = enrol_guest_open(&config);
	CU_ASSERT_TRUE(exchange(host, 0, false, 0));
	config = config_of(FIXTURE_REPLICAS, STARTED);
	struct enrol_guest *later = guest = enrol_guest_open(&config);
	CU_ASSERT_TRUE(exchange(host, 0, false, 0));
	CU_ASSERT_EQUAL(enrol_guest_status(guest, 0, &theirs), ENROL_STALE);
	enrol_guest_raise(guest, 0);
	CU_ASSERT_EQUAL(enrol_guest_answered(guest), 0);
	CU_ASSERT_EQUAL(enrol_guest_refused(guest), 0);
	CU_ASSERT_EQUAL(enrol_guest_due(guest, now_ns) & 1, 1);
	CU_ASSERT_TRUE(exchange(host, 0, false, 0));
	CU_ASSERT_EQUAL(enrol_guest_status(guest, 0, &theirs), ENROL_WELCOME);
	/* The former one, if it still runs, hears that it is not the latest. */
	guest = ahead;
	CU_ASSERT_TRUE(exchange(host, 0, false, 0));
	CU_ASSERT_EQUAL(enrol_guest_status(guest, 0, &theirs), ENROL_STALE);
	enrol_guest_close(ahead);
	enrol_guest_close(later);
	enrol_host_close(host);
}

/* f = 1: one replica that names the end of the number space moves nothing. */
static void
timestamps_are_what_a_correct_replica_says(void)
{
	static const struct {
		uint64_t said[FIXTURE_REPLICAS];
		uint64_t heard[2]; /* with f = 0 and 1 */
	} cases[] = {
	    {{0, 0, 0, 0}, {0, 0}},
	    {{0, 0, 0, 0}, {9, 0}}, /* what the life before told replica 0 */
	    {{70, 70, 70, 70}, {70, 70}},
	    {{70, UINT64_MAX, 70, 60}, {UINT64_MAX, 70}},
	    {{UINT64_MAX, 0, 0, 0}, {UINT64_MAX, 0}},
	    {{50, 60, 70, 80}, {80, 70}},
	    {{80, 70, 60, 50}, {80, 70}},
	};
	struct enrol_host *hosts[FIXTURE_REPLICAS];
	now_ns = MS;
	for (uint16_t i = 0; i < replicas_count; i++) {
		struct enrol_config config = config_of(i, 0);
		config.terms.reply_size_max = 100u * (i + 1);
		hosts[i] = enrol_host_open(&config);
	}
	for (size_t c = 0; c < sizeof(cases) / sizeof(cases[0]); c++) {
		struct enrol_config config = config_of(FIXTURE_REPLICAS, STARTED + c);
		guest = enrol_guest_open(&config);
		CU_ASSERT_EQUAL(enrol_guest_timestamp(guest, 0), 0);
		for (uint16_t i = 0; i < replicas_count; i++)
			CU_ASSERT_TRUE(exchange(hosts[i], i, false, cases[c].said[i]));
		CU_ASSERT_EQUAL(enrol_guest_timestamp(guest, 0), cases[c].heard[0]);
		CU_ASSERT_EQUAL(enrol_guest_timestamp(guest, 1), cases[c].heard[1]);
		CU_ASSERT_EQUAL(enrol_guest_reply_size(guest, 0), 400);
		CU_ASSERT_EQUAL(enrol_guest_reply_size(guest, 1), 300);
		/* From then on nobody looks it up. */
		enrol_guest_begin(guest, 9);
		CU_ASSERT_TRUE(exchange(hosts[0], 0, false, 12345));
		CU_ASSERT_TRUE(enrol_guest_timestamp(guest, 0) != 12345);
		enrol_guest_close(guest);
	}
	for (uint16_t i = 0; i < replicas_count; i++)
		enrol_host_close(hosts[i]);
}

static void
with(const struct crypto_ops *ops, void (*story)(void))
{
	fixture_open(&fixture, ops);
	story();
	fixture_close(&fixture);
}

#define STORY(name)                       \
	static void name##_real(void)     \
	{                                 \
		with(&crypto_real, name); \
	}                                 \
	static void name##_toy(void)      \
	{                                 \
		with(&crypto_toy, name);  \
	}
STORY(forgeries_change_nothing)
STORY(the_odd_one_is_known_at_both_ends)
STORY(lost_memories_are_told_and_taken_back)
STORY(a_path_that_carries_less_shows)
STORY(two_processes_with_one_key_are_seen)
STORY(an_earlier_start_counts_after_a_silence)
STORY(whole_frames_are_answered_by_whole_frames)
STORY(a_clock_that_was_ahead_locks_nobody_out)
STORY(timestamps_are_what_a_correct_replica_says)

static const struct unit_story stories[] = {
    {"forgeries change nothing", forgeries_change_nothing_real},
    {"forgeries change nothing (toy)", forgeries_change_nothing_toy},
    {"the odd one is known at both ends", the_odd_one_is_known_at_both_ends_real},
    {"the odd one is known (toy)", the_odd_one_is_known_at_both_ends_toy},
    {"lost memories are told", lost_memories_are_told_and_taken_back_real},
    {"lost memories are told (toy)", lost_memories_are_told_and_taken_back_toy},
    {"a path that carries less shows", a_path_that_carries_less_shows_real},
    {"a path that carries less shows (toy)", a_path_that_carries_less_shows_toy},
    {"two processes with one key are seen", two_processes_with_one_key_are_seen_real},
    {"two processes are seen (toy)", two_processes_with_one_key_are_seen_toy},
    {"an earlier start counts after a silence", an_earlier_start_counts_after_a_silence_real},
    {"an earlier start counts (toy)", an_earlier_start_counts_after_a_silence_toy},
    {"whole frames are answered so", whole_frames_are_answered_by_whole_frames_real},
    {"whole frames are answered so (toy)", whole_frames_are_answered_by_whole_frames_toy},
    {"a clock ahead locks nobody out", a_clock_that_was_ahead_locks_nobody_out_real},
    {"a clock ahead locks nobody out (toy)", a_clock_that_was_ahead_locks_nobody_out_toy},
    {"timestamps are a correct replica's", timestamps_are_what_a_correct_replica_says_real},
    {"timestamps (toy)", timestamps_are_what_a_correct_replica_says_toy},
};

UNIT_MAIN("enrol_terms", stories)
