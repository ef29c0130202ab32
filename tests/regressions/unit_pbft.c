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

static void
instances_find_the_dead_in_turn(void)
{
	rig_open(1, false);
	outage_end();
	rig.nodes[2].stalled = true;
	request_give(2, 1);
	request_give(0, 1);
	CU_ASSERT_FATAL(replica(2)->delivered > replica(2)->executed);
	replica(2)->me.config.instances_count = 2;
	replica(2)->backoff.doublings = BACKOFF_DOUBLINGS_MAX;
	rig.cut_off = replica_bit(VICTIM);
	view_leave(1);
	rig_wait(SERVICE_TICKS);
	bool left = replica(2)->me.view > 0;
	CU_ASSERT(left);
}

static struct packet
commit_of(uint16_t from)
{
	return rig.nodes[from].last[PBFT_COMMIT];
}

/* Replica 3 holds q COMMITs before it enters their view. Then one of their senders dies. */
static void
commit_learned_between_views(void)
{
	rig_open(1, false);
	outage_end();
	rig.nodes[3].deaf = replica_bit(0) | replica_bit(1) | replica_bit(2);
	rig.lossy = 1ULL << PBFT_COMMIT | 1ULL << PBFT_DECIDED;
	view_leave(3);
	view_leave(0);
	request_give(1, 1);
	CU_ASSERT_FATAL(replica(1)->active && replica(1)->me.view == 1 && !replica(3)->active);
	for (uint16_t i = 0; i < 3; i++)
		rig_give(3, commit_of(i));
	CU_ASSERT_FATAL(replica(3)->committed == 1 && replica(1)->committed == 0);
	/* Two COMMITs are no quorum, even if a sender also claims the decision. */
	struct packet decided = commit_of(0);
	decided.header.type = PBFT_DECIDED;
	rig_give(2, commit_of(0));
	for (uint32_t i = 0; i < 2; i++)
		rig_give(2, packet_as(0, decided));
	CU_ASSERT_EQUAL(replica(2)->committed, 0);
	rig.cut_off = replica_bit(2);
	rig.nodes[3].deaf = 0;
	rig.lossy = 1ULL << PBFT_PRE_PREPARE;
	rig_wait(2 * TIMEOUT_TICKS);
	CU_ASSERT(rig.nodes[0].written == 1 && replica(0)->me.view == 1);
}

/* Else a liar that keeps it fetching would have the view of every correct primary cut short. */
static void
fetcher_completes_a_quorum(void)
{
	rig_open(1, false);
	rig.cut_off = replica_bit(VICTIM);
	replica(2)->checkpoints.moving = true;
	outage_end();
	rig_wait(2 * TIMEOUT_TICKS);
	bool viable = heartbeat_view_is_viable(&replica(1)->heartbeat, replica_bit(0), 0);
	CU_ASSERT(viable);
	CU_ASSERT(!heartbeat_view_is_viable(&replica(1)->heartbeat, replica_bit(2), 0));
}

static const struct unit_story stories[] = {
    {"pbft_fetcher_completes_a_quorum", fetcher_completes_a_quorum},
    {"pbft_commit_learned_between_views", commit_learned_between_views},
    {"pbft_instances_find_the_dead_in_turn", instances_find_the_dead_in_turn},
    {"pbft_new_view_lost", new_view_lost},
    {"pbft_view_undecidable", view_undecidable},
};

UNIT_MAIN("PBFT regressions", stories)
