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
	rig_wait(5 * ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT_EQUAL_FATAL(replica(0)->me.view, 1);
	CU_ASSERT_EQUAL_FATAL(replica(1)->me.view, 0);
	CU_ASSERT_EQUAL_FATAL(replica(1)->certified, 1);
	rig.cut_off = replica_bit(3);
	request_repeat(0x7, 1);
	rig_wait(4 * ZYZZYVA_TICKS_PER_TIMEOUT);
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

/* ---- Relays ---------------------------------------------------------------------------------- */

static void
replies_forget(void)
{
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig.nodes[i].last[MESSAGE_REPLY].header.size = 0;
}

static bool
has_replied(uint16_t index)
{
	return rig.nodes[index].last[MESSAGE_REPLY].header.size != 0;
}

/* The write is executed, and the client has waited for a view timeout. */
static void
wait_begin(void)
{
	rig_open(1, false);
	rig_request(0x1);
	rig_wait(ZYZZYVA_TICKS_PER_TIMEOUT + 1);
	replies_forget();
}

/* However many repeats an outage has swallowed, the first one after it reaches all replicas. */
static void
each_overdue_repeat_is_relayed(void)
{
	wait_begin();
	for (uint32_t i = 0; i < 10; i++) {
		request_repeat(0x2, 1);
		CU_ASSERT_TRUE_FATAL(has_replied(3));
		replies_forget();
	}
}

/* Such a replica may be the only one that the client reaches. */
static void
lone_leaver_relays(void)
{
	wait_begin();
	replica(1)->me.view = 1;
	replica(1)->active = false;
	request_repeat(0x2, 1);
	CU_ASSERT_TRUE(has_replied(3));
}

/* A relay causes no further one, and a flood of repeats causes one per tick. */
static void
relays_are_bounded(void)
{
	wait_begin();
	rig_request(0x2);
	CU_ASSERT_TRUE(has_replied(3));
	CU_ASSERT_EQUAL(rig.nodes[3].last[ZYZZYVA_RELAY].header.size, 0);
	replies_forget();
	rig_request(0x2);
	CU_ASSERT_FALSE(has_replied(3));
}

/* The client reaches one backup, and may hear too few replicas for a certificate. */
static void
relayed_asks_make_the_write_final(void)
{
	struct ask_body body = {.seq = 1};
	wait_begin();
	memcpy(body.history32, history_at(replica(1), 1), 32);
	struct packet ask = packet_forge(
	    CLIENT, (struct draft){
			.type = ZYZZYVA_ASK, .seq = 1, .body_size = sizeof(body), .body = &body});
	packet_seal(&ask.header, KEY_CLIENT + CLIENT, 0);
	rig_give(1, ask);
	rig_wait(3 * ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT_EQUAL(replica(0)->top, 1);
	rig_give(1, ask);
	rig_wait(4);
	CU_ASSERT_EQUAL(replica(1)->stable, rig.config.checkpoint_interval);
}

static const struct unit_story stories[] = {
    {"each overdue repeat is relayed", each_overdue_repeat_is_relayed},
    {"a replica that has left the view relays", lone_leaver_relays},
    {"relays are bounded", relays_are_bounded},
    {"relayed ASKs make the write final", relayed_asks_make_the_write_final},
    {"a lone leave ends without a journal, too", lone_leave_ends_without_a_journal},
    {"a single replica has nobody to ask", single_replica_has_nobody_to_ask},
};

UNIT_MAIN("zyzzyva_idle", stories)
