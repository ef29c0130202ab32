/* SPDX-License-Identifier: Apache-2.0 */
/* A Zyzzyva cluster in which one client waits, and no other request moves the log. */
#include "protocols/zyzzyva/phases.h"

#define RIG_MACHINE zyzzyva_replica
#include "tests/protocols/bft/cluster_rig.h"

static struct zyzzyva *
replica(uint16_t index)
{
	return (struct zyzzyva *)rig.nodes[index].me;
}

/* The replica has taken the client's write, and what it sent is still under way. */
static void
request_hear(uint16_t to)
{
	struct packet p =
	    packet_forge(CLIENT, (struct draft){.type = MESSAGE_REQUEST, .seq = 1, .body_size = 8});
	packet_seal(&p.header, KEY_CLIENT + CLIENT, 0);
	node_hear(&rig.nodes[to], &p, false);
	rig.now_ns += rig.config.batch_timeout_ns;
	node_work(&rig.nodes[to]);
}

static void
request_repeat(uint64_t to, uint32_t times)
{
	for (uint32_t i = 0; i < times; i++) {
		rig_request(to);
		rig_wait(4);
	}
}

/*
 * The primary loses its own ORDER-REQ, and leaves the view with no HATE to show. The backups
 * certify the write. One crashes, so the client needs the former primary.
 */
static void
lone_leave_ends_without_a_journal(void)
{
	rig_open(1, false);
	replica(0)->proposing = true;
	request_hear(0);
	for (uint32_t i = rig.delivered; i != rig.queued; i++)
		rig.queue[i % QUEUE_MAX].to &= ~replica_bit(0);
	rig_deliver();
	rig.cut_off = replica_bit(0);
	request_repeat(0xe, 1);
	rig_wait(2 * ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT_EQUAL_FATAL(replica(0)->me.view, 1);
	CU_ASSERT_EQUAL_FATAL(replica(1)->me.view, 0);
	CU_ASSERT_EQUAL_FATAL(replica(1)->certified, 1);
	rig.cut_off = replica_bit(3);
	request_repeat(0x7, 20);
	CU_ASSERT_TRUE(replica(0)->active);
	CU_ASSERT_EQUAL(rig.nodes[0].written, 1);
}

/* The process stands still for a view timeout, between a proposal and its own copy. */
static void
single_replica_has_nobody_to_ask(void)
{
	rig_open(0, false);
	request_hear(0);
	rig.now_ns += 4 * rig.config.view_timeout_ns;
	rig_wait(4);
	CU_ASSERT_NOT_EQUAL(rig.nodes[0].written, 0);
}

static const struct unit_story stories[] = {
    {"a lone leave ends without a journal, too", lone_leave_ends_without_a_journal},
    {"a single replica has nobody to ask", single_replica_has_nobody_to_ask},
};

UNIT_MAIN("zyzzyva_idle", stories)
