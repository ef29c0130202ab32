/* SPDX-License-Identifier: Apache-2.0 */
/* The limits of flow control: a full backlog, and receivers that are dead or far. */
#include "engine/api/timestamps.h"
#include "engine/net/backlog.h"
#include "lcore/net/holdup.h"
#include "tests/support/unit.h"

#define MS 1000000ull

static void
backlog_fills_and_wraps(void)
{
	uint64_t ring[128];
	struct message_header bytes[4] = {0};
	struct backlog b = {.bytes = (uint8_t *)ring, .size = sizeof(ring)};
	uint64_t popped = 0;
	for (uint32_t round = 0; round < 1000; round++) {
		struct message oldest = {0};
		if (round > 0)
			oldest = backlog_pop(&b);
		for (;; bytes[0].seq++) {
			struct message m = {
			    .header = bytes, .body_size = (uint32_t)(bytes[0].seq * 37 % 190)};
			bytes[0].size = (uint32_t)sizeof(bytes[0]) + m.body_size;
			if (!backlog_push(&b, &m))
				break;
		}
		if (round > 0) {
			CU_ASSERT_EQUAL(oldest.body_size, popped * 37 % 190);
			CU_ASSERT_EQUAL(oldest.header->seq, popped++);
		}
		backlog_release(&b);
	}
}

/* Milliseconds of 10 s that a busy sender waits for a receiver that echoes at this interval. */
static uint32_t
waited_ms(uint32_t interval_ms)
{
	struct rte_mbuf frame;
	struct flow f = {.echoes = true};
	struct flow_rules rules = {.patience_ns = 125 * MS, .window = 16};
	struct holdup h = {.flows = &f, .flows_count = 1};
	uint32_t waited = 0;
	for (uint32_t ms = 1; ms <= 10000; ms++) {
		rules.now_ns = ms * MS;
		holdup_echo(&h, &f, &rules, ms % interval_ms == 0 ? f.probed : UINT64_MAX);
		holdup_expire(&h, &f, &rules);
		for (uint32_t i = 0; i < 2 * rules.window; i++) {
			if (f.first == NULL)
				holdup_push(&h, &f, &rules, &frame);
			if (flow_open(&f, &rules))
				f.sent += holdup_pop(&h, &f) == &frame;
			flow_probe(&f, &rules);
		}
		waited += f.first != NULL;
	}
	return waited;
}

static void
receivers_delay_boundedly(void)
{
	CU_ASSERT_EQUAL(waited_ms(5), 10000);
	CU_ASSERT_EQUAL(waited_ms(UINT32_MAX), 125);
}

/* Frames that a busy sender gets out in the last of three seconds; and the most in a millisecond.
 */
static uint64_t
sent_over(uint32_t trip_ms, uint32_t *burst)
{
	static uint64_t probes[3001];
	struct flow f = {.echoes = true};
	struct flow_rules rules = {.patience_ns = 1000 * MS, .window = 100};
	uint64_t before = 0;
	*burst = 0;
	for (uint32_t ms = 1; ms <= 3000; ms++) {
		bool awaited = f.timed > f.echoed;
		uint32_t count = 0;
		rules.now_ns = ms * MS;
		flow_echo(&f, &rules, ms > trip_ms ? probes[ms - trip_ms] : 0);
		if (awaited && f.timed <= f.echoed)
			flow_time_end(&f, rules.now_ns - f.timed_ns, f.timed_flight);
		for (; flow_open(&f, &rules); count++) {
			flow_send(&f, &rules);
			if (flow_probe(&f, &rules))
				flow_time_begin(&f, rules.now_ns);
		}
		*burst = count > *burst ? count : *burst;
		probes[ms] = f.probed;
		before = ms == 2000 ? f.sent : before;
	}
	return f.sent - before;
}

static void
window_follows_the_round_trip(void)
{
	uint32_t burst;
	CU_ASSERT(sent_over(100, &burst) >= 1000ull * FLOW_STEP_FRAMES * 9 / 10);
	CU_ASSERT(burst <= 100);
	/* A late ECHO of a near receiver does not make it look far. */
	struct flow f = {.echoes = true, .sent = 100};
	const struct flow_rules rules = {.now_ns = 1000 * MS, .window = 100};
	flow_time_end(&f, MS / 10, 1);
	flow_time_end(&f, 100 * MS, 1);
	CU_ASSERT_FALSE(flow_open(&f, &rules));
}

static void
window_follows_the_delivery_rate(void)
{
	struct flow f = {.echoes = true};
	const struct flow_rules rules = {.window = 100};
	flow_time_end(&f, 100 * MS, 1);
	uint64_t widest = flow_window(&f, &rules);
	/* The path delivers 400 frames per round trip. */
	flow_time_end(&f, 500 * MS, 2000);
	CU_ASSERT_EQUAL(flow_window(&f, &rules), 100 + 2 * 400 + 1);
	for (uint32_t i = 0; i < 6; i++)
		flow_time_end(&f, 100 * MS, flow_window(&f, &rules));
	CU_ASSERT_EQUAL(flow_window(&f, &rules), widest);
}

static void
values_are_no_requests(void)
{
	static struct message_header h[] = {
	    {.cluster = 7},
	    {.size = 128, .cluster = 7, .type = MESSAGE_REQUEST, .seq = 5},
	    {.size = 64, .cluster = 7, .type = MESSAGE_REQUEST, .seq = 99},
	    {.size = 64, .cluster = 7, .type = MESSAGE_REQUEST, .sender = 1, .seq = 6},
	    {.size = 64, .cluster = 7, .type = MESSAGE_REQUEST, .sender = 2, .seq = 7},
	};
	uint64_t highest[3] = {0};
	timestamps_scan(highest, 2,
	    &(struct message){.header = h, .body = (const void *)h, .body_size = sizeof(h)});
	CU_ASSERT(highest[0] == 5 && highest[1] == 6 && highest[2] == 0);
}

static const struct unit_story stories[] = {
    {"a full backlog refuses, and keeps order and bytes", backlog_fills_and_wraps},
    {"a silent receiver is not waited for", receivers_delay_boundedly},
    {"the window follows the round trip", window_follows_the_round_trip},
    {"the window follows the delivery rate", window_follows_the_delivery_rate},
    {"timestamps come from a record's requests, not their values", values_are_no_requests},
};

UNIT_MAIN("flow", stories)
