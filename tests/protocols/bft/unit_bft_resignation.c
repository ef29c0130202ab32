/* SPDX-License-Identifier: Apache-2.0 */
/* Which resignations end a view, and how far they may skip. Seven replicas, f = 2. */
#include "protocols/bft/heartbeat.h"
#include "tests/support/unit.h"

enum { REPLICAS = 7, FAULTS = 2, SELF = 6, TIMEOUT_NS = 1000000, RESIGNS = 1 << 3 };

static struct member me;
static struct heartbeat heartbeat;
static struct message_header last;

static void
begin(void)
{
	member_init(&me, &(struct protocol_config){.replicas_count = REPLICAS,
			     .faults = FAULTS,
			     .self = SELF,
			     .view_timeout_ns = TIMEOUT_NS});
	heartbeat_init(&heartbeat, &me, BFT_TYPES_END);
	last = (struct message_header){0};
}

/* Delivers the last message in `view`. Returns how many views have ended by it. */
static uint64_t
replay(uint64_t view)
{
	uint64_t count = 0;
	(void)heartbeat_on_resignation(&heartbeat, &(struct message){.header = &last}, view);
	while (resignation_ends(&heartbeat.resignation, &me, view + count))
		count++;
	return count;
}

static uint64_t
receive(uint16_t sender, struct resignation_note note, uint64_t view)
{
	last.sender = sender;
	last.view = (last.view | RESIGNS) + (1 << 8);
	memcpy(last.digest, &note, sizeof(note));
	return replay(view);
}

static uint64_t
leader_resigns(uint64_t view, uint64_t turns)
{
	return receive((uint16_t)(view % REPLICAS),
	    (struct resignation_note){.view = view, .turns = turns}, view);
}

static void
only_the_present_leader_counts(void)
{
	begin();
	CU_ASSERT_EQUAL(receive(1, (struct resignation_note){.view = 0, .turns = 1}, 0), 0);
	CU_ASSERT_EQUAL(receive(1, (struct resignation_note){.view = 1, .turns = 1}, 0), 0);
	CU_ASSERT_EQUAL(receive(0, (struct resignation_note){.view = REPLICAS, .turns = 1}, 0), 0);
	CU_ASSERT_EQUAL(leader_resigns(0, 0), 0);
	CU_ASSERT_EQUAL(leader_resigns(0, UINT64_MAX), 0);
	CU_ASSERT_EQUAL(leader_resigns(0, 1), 1);
}

static void
a_replay_does_nothing(void)
{
	begin();
	CU_ASSERT_EQUAL(leader_resigns(0, 1), 1);
	heartbeat.resignation.senders = 0;
	me.now_ns += TIMEOUT_NS;
	CU_ASSERT_EQUAL(replay(0), 0);
	CU_ASSERT_EQUAL(replay(1), 0);
	CU_ASSERT_EQUAL(replay(REPLICAS), 0);
	CU_ASSERT_EQUAL(heartbeat.resignation.senders, 0);
}

static void
liars_cannot_keep_the_lead_among_them(void)
{
	begin();
	CU_ASSERT_EQUAL(leader_resigns(0, FAULTS + 2), 1);
	CU_ASSERT_EQUAL(leader_resigns(1, FAULTS + 1), FAULTS + 1);
	CU_ASSERT_EQUAL(leader_resigns(4, 2), 1);
	CU_ASSERT_EQUAL(leader_resigns(5, 2), 1);
	CU_ASSERT_EQUAL(leader_resigns(7, 2), 2);
}

static bool
resigns_at(uint64_t view, uint64_t clock_us)
{
	last.view = (clock_us - 1) << 8;
	return leader_resigns(view * REPLICAS, 1) == 1;
}

static void
a_corrected_clock_is_no_replay(void)
{
	const uint64_t second_us = 1000000;
	const uint64_t start_us = 100000 * second_us;
	const uint64_t ahead_us = start_us + 3600 * second_us;
	begin();
	me.wall_us = start_us;
	CU_ASSERT_TRUE(resigns_at(0, start_us));
	CU_ASSERT_TRUE(resigns_at(1, ahead_us));
	CU_ASSERT_TRUE(resigns_at(2, ahead_us + 2));
	CU_ASSERT_FALSE(resigns_at(3, start_us));
	CU_ASSERT_TRUE(resigns_at(4, start_us + 2));
	CU_ASSERT_FALSE(resigns_at(5, start_us + 2));
	CU_ASSERT_FALSE(resigns_at(6, start_us + 1));
	CU_ASSERT_FALSE(resigns_at(7, start_us + 60 * second_us));
	/* What it said with the wrong clock is old even when that time has come. */
	me.wall_us = ahead_us;
	CU_ASSERT_FALSE(resigns_at(8, start_us + 3));
	CU_ASSERT_FALSE(resigns_at(9, ahead_us));
	CU_ASSERT_FALSE(resigns_at(10, ahead_us + 1));
	CU_ASSERT_TRUE(resigns_at(11, ahead_us + 3));
}

static const struct unit_story stories[] = {
    {"only the present leader counts", only_the_present_leader_counts},
    {"a replay does nothing", a_replay_does_nothing},
    {"a corrected clock is no replay", a_corrected_clock_is_no_replay},
    {"liars cannot keep the lead among them", liars_cannot_keep_the_lead_among_them},
};

UNIT_MAIN("bft_resignation", stories)
