/* SPDX-License-Identifier: Apache-2.0 */
/* The stories of cases.toml that take four PBFT replicas step by step. */
#include "protocols/pbft/replica.h"

#define RIG_MACHINE pbft_replica
#include "tests/protocols/bft/cluster_rig.h"

enum { LATE = 1, VICTIM = 3, COUNT = 4, TIMEOUT_TICKS = 16, SERVICE_TICKS = 10 * TIMEOUT_TICKS };

static struct pbft *
replica(uint32_t index)
{
	return (struct pbft *)rig.nodes[index].me;
}

static void
outage_end(void)
{
	for (uint32_t i = 0; i < COUNT; i++)
		replica(i)->backoff = (struct backoff){.doublings = BACKOFF_DOUBLINGS_MAX};
	rig_wait(2 * TIMEOUT_TICKS);
}

static void
request_give(uint16_t to, uint64_t timestamp)
{
	struct packet p = packet_forge(
	    CLIENT, (struct draft){.type = MESSAGE_REQUEST, .seq = timestamp, .body_size = 8});
	packet_seal(&p.header, KEY_CLIENT + CLIENT, 0);
	rig_give(to, p);
	rig_wait(1);
}

static void
view_leave(uint16_t index)
{
	view_change_begin(replica(index), 1, "leaves view %lu for %lu, executed %lu",
	    outbox_open(&rig.nodes[index]));
	node_work(&rig.nodes[index]);
	rig_deliver();
}

static void
memory_lose_twice(void)
{
	rig.nodes[VICTIM].deaf = set_below(COUNT);
	rig_start(VICTIM, true);
	rig_wait(TIMEOUT_TICKS);
	CU_ASSERT_EQUAL_FATAL(replica(0)->lives.of[VICTIM].met, replica(VICTIM)->lives.own);
	rig.nodes[VICTIM].deaf = 0;
	rig_start(VICTIM, true);
	rig_wait(COUNT * TIMEOUT_TICKS + SERVICE_TICKS);
	bool recovered = !replica(VICTIM)->silent;
	CU_ASSERT(recovered);
}

/* Two checkpoints become stable between the first two VIEW-CHANGEs and the third. */
static void
view_undecidable(void)
{
	rig_open(1, false);
	uint64_t last = 2ULL * rig.config.checkpoint_interval;
	rig.cut_off = replica_bit(VICTIM);
	rig.lossy = 1ULL << BFT_CHECKPOINT | 1ULL << PBFT_VIEW_CHANGE;
	for (uint64_t timestamp = 1; timestamp <= last; timestamp++)
		request_give(0, timestamp);
	outage_end();
	view_leave(0);
	view_leave(2);
	rig.lossy = 1ULL << PBFT_VIEW_CHANGE;
	for (uint32_t i = 0; i < SERVICE_TICKS && replica(LATE)->checkpoints.stable < last; i++)
		rig_wait(1);
	CU_ASSERT_EQUAL_FATAL(replica(LATE)->checkpoints.stable, last);
	CU_ASSERT_EQUAL_FATAL(replica(LATE)->me.view, 0);
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		replica(i)->churn.count = CHURN_VIEWS;
	rig.lossy = 0;
	rig_wait(SERVICE_TICKS);
	bool begun = replica(LATE)->active && replica(LATE)->me.view > 1;
	CU_ASSERT(begun);
}

/* The first recovery gets no answers, so nothing is executed before the second. */
static void
idle_after_outage(void)
{
	rig_open(1, false);
	outage_end();
	memory_lose_twice();
}

static void
idle_between_views(void)
{
	rig_open(1, false);
	outage_end();
	view_leave(LATE);
	replica(LATE + 1)->backoff.doublings = replica(0)->backoff.doublings = 0;
	memory_lose_twice();
}

static void
lives_spoil_idle_views(void)
{
	rig_open(1, false);
	outage_end();
	rig_wait(COUNT * TIMEOUT_TICKS);
	const struct member *me = &replica(0)->me;
	const struct backoff backoff = {.doublings = BACKOFF_DOUBLINGS_MAX};
	const struct lives_view views[] = {{.left_ns = me->now_ns}, {.left_ns = 1, .full_ns = 2}};
	for (size_t i = 0; i < 2; i++) {
		bool patient = lives_patience_ns(me, &backoff, views[i]) ==
			       COUNT * backoff_timeout_ns(&backoff, me);
		CU_ASSERT(patient);
	}
}

static void
new_view_lost(void)
{
	rig_open(1, false);
	outage_end();
	replica(1)->made = 1;
	view_leave(0);
	view_leave(2);
	rig_wait(SERVICE_TICKS);
	bool begun = replica(0)->active && replica(0)->me.view == 2;
	CU_ASSERT(begun);
}

static const struct unit_story stories[] = {
    {"pbft_new_view_lost", new_view_lost},
    {"lives_spoil_idle_views", lives_spoil_idle_views},
    {"pbft_view_undecidable", view_undecidable},
    {"pbft_idle_after_outage", idle_after_outage},
    {"pbft_idle_between_views", idle_between_views},
};

UNIT_MAIN("PBFT regressions", stories)
