/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of shedding.h, on links whose queues are only counted. */
#include "lcore/net/shedding.h"
#include "tests/support/unit.h"

enum { WINDOW = 64, SLICE = 1024, SEGMENTS = 400 };

static const struct flow_rules rules = {.window = WINDOW};
static struct shedding shedding;
static struct rte_mbuf frame;
static uint64_t last_id;

static bool
frame_offer(struct flow *f, const struct message_header *h)
{
	enum shedding_verdict verdict =
	    shedding_judge(&shedding, f, h, f->released ? f->queued : 0);
	if (verdict == SHEDDING_DROP)
		return false;
	if (verdict == SHEDDING_OVERTAKE || (f->first == NULL && flow_open(f, &rules))) {
		flow_send(f, &rules);
		return true;
	}
	flow_push(f, &rules, &frame);
	flow_backlog_extend(f, &rules);
	return true;
}

/* Offers a segment of the batch `seq`, which has no digest. */
static bool
segment_offer(struct flow *f, uint64_t seq, uint32_t index)
{
	struct message_header h[1 + SLICE / sizeof(struct message_header)] = {
	    {.type = MESSAGE_SEGMENT, .size = sizeof(h), .seq = last_id}, {.seq = seq}};
	segment_fields_write(
	    h, &(struct segment_fields){
		   .offset = index * SLICE, .total = SEGMENTS * SLICE, .slice = SLICE});
	return frame_offer(f, h);
}

static bool
batch_offer(struct flow *f, uint64_t seq)
{
	uint32_t taken = 0;
	last_id++;
	for (uint32_t i = 0; i < SEGMENTS; i++)
		taken += segment_offer(f, seq, i);
	CU_ASSERT(taken == 0 || taken == SEGMENTS);
	return taken != 0;
}

static void
deliver(struct flow *f, uint32_t count)
{
	uint32_t sent = RTE_MIN(count, f->queued);
	f->queued -= sent;
	f->sent += sent;
	f->first = f->queued > 0 ? &frame : NULL;
	f->echoed = RTE_MIN(f->echoed + count, f->sent);
}

static void
copies_wait_for_the_backlog(void)
{
	static struct flow links[2] = {{.echoes = true}, {.echoes = true}};
	struct flow *f = links;
	CU_ASSERT(batch_offer(f, 1));
	deliver(f, SEGMENTS - WINDOW / 2);
	CU_ASSERT(f->queued == 0 && !batch_offer(f, 1));
	CU_ASSERT(batch_offer(f + 1, 2) && batch_offer(f + 1, 1));
	deliver(f, WINDOW);
	CU_ASSERT(batch_offer(f, 2) && batch_offer(f, 1) && !batch_offer(f, 1));
}

static void
a_busy_link_still_repairs(void)
{
	static struct flow f = {.echoes = true};
	CU_ASSERT(batch_offer(&f, 1));
	for (uint64_t seq = 2; f.echoed < SEGMENTS + SHEDDING_HORIZON; seq++) {
		CU_ASSERT(batch_offer(&f, seq) && !batch_offer(&f, seq));
		deliver(&f, SEGMENTS);
	}
	CU_ASSERT(flow_is_backlogged(&f) && batch_offer(&f, 1));
}

static void
a_released_queue_is_bounded(void)
{
	static struct flow f = {.echoes = true, .released = true};
	static const struct message_header vote[2] = {{.type = MESSAGE_REQUEST}};
	uint32_t votes = 0;
	CU_ASSERT(batch_offer(&f, 1) && batch_offer(&f, 2) && !batch_offer(&f, 3));
	for (uint32_t i = 0; i < 1000; i++)
		votes += frame_offer(&f, vote);
	CU_ASSERT_EQUAL(votes, SHEDDING_SMALL_MAX);
	deliver(&f, SEGMENTS);
	CU_ASSERT(batch_offer(&f, 3) && frame_offer(&f, vote));
}

static void
only_lost_segments_are_repaired(void)
{
	static struct flow f = {.echoes = true};
	CU_ASSERT(batch_offer(&f, 1) && !segment_offer(&f, 1, 0));
	deliver(&f, 10);
	uint32_t queued = f.queued;
	CU_ASSERT(segment_offer(&f, 1, 9) && f.queued == queued);
	CU_ASSERT(!segment_offer(&f, 1, 9) && !segment_offer(&f, 1, 10));
	deliver(&f, WINDOW + 1);
	CU_ASSERT(segment_offer(&f, 1, 9));
}

static const struct unit_story stories[] = {
    {"a copy passes only after the backlog", copies_wait_for_the_backlog},
    {"only lost segments are repaired, ahead of the queue", only_lost_segments_are_repaired},
    {"a link that is always busy still repairs", a_busy_link_still_repairs},
    {"a released link's queue is bounded, in whole messages", a_released_queue_is_bounded},
};

UNIT_MAIN("shedding", stories)
