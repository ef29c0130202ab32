/* SPDX-License-Identifier: Apache-2.0 */
/* A PBFT replica that restarts from its journal has the batches that it has prepared. */
#include "protocols/pbft/replica.h"

#define RIG_MACHINE    pbft_replica
#define RIG_REPLICA(i) ((struct pbft *)rig.nodes[i].me)
#include "tests/protocols/bft/cluster_rig.h"

#define R(i) replica_bit(i)

enum { HOLDER = 2 }; /* the only replica that prepares the first batch */

static void
request_give(uint16_t to, uint64_t timestamp)
{
	struct packet p = packet_forge(
	    CLIENT, (struct draft){.type = MESSAGE_REQUEST, .seq = timestamp, .body_size = 8});
	packet_seal(&p.header, KEY_CLIENT + CLIENT, 0);
	rig_give(to, p);
	rig_wait(1);
}

/* All replicas leave for the view. Its primary does not hear those `left_out`. */
static void
view_begins(uint64_t view, replica_set left_out)
{
	struct node *primary = &rig.nodes[replica_primary(RIG_REPLICA(0), view)];
	primary->deaf = left_out;
	for (uint16_t i = 0; i < rig.config.replicas_count; i++) {
		if ((left_out & R(i)) != 0)
			continue;
		view_change_begin(RIG_REPLICA(i), view, "leaves", outbox_open(&rig.nodes[i]));
	}
	rig_wait(3);
	primary->deaf = 0;
	CU_ASSERT_EQUAL_FATAL(RIG_REPLICA(1)->entered.view, view);
}

static void
journal_compact(struct node *node)
{
	node->journal_count = 0;
	for (uint64_t part = 0; pbft_replica.restate(node->me, part, outbox_open(node)); part++)
		continue;
}

/* From here on PREPAREs are lost. Replica 0 proposes the first batch to all but the `deaf`. */
static void
holder_prepares(replica_set deaf)
{
	rig_open(1, true);
	rig.lossy = 1ull << PBFT_PREPARE;
	rig.cut_off = deaf;
	request_give(0, 1);
	rig.cut_off = 0;
	rig_give(HOLDER, rig.nodes[0].last[PBFT_PREPARE]);
	rig_give(HOLDER, rig.nodes[3].last[PBFT_PREPARE]);
	CU_ASSERT_TRUE_FATAL(log_find(RIG_REPLICA(HOLDER), 1)->prepared);
}

/*
 * View 1 proposes another batch, which displaces the first one at all but the holder. With replica
 * 3 down, every later view must choose the first one.
 */
static void
holder_restarts(bool numbered)
{
	struct node *holder = &rig.nodes[HOLDER];
	holder_prepares(0);
	view_begins(1, R(HOLDER));
	request_give(1, 2);
	CU_ASSERT_EQUAL_FATAL(log_find(RIG_REPLICA(HOLDER), 1)->q.count, 2);
	journal_compact(holder);
	for (uint32_t i = 0; i < holder->journal_count && !numbered; i++) {
		if (holder->journal[i].header.type == PBFT_BATCH)
			holder->journal[i].header.view = 0;
	}
	rig_start(HOLDER, false);
	rig.cut_off = R(3);
	for (uint16_t i = 0; i < 3; i++)
		request_give(i, 2);
	while (RIG_REPLICA(0)->me.view == 1 || RIG_REPLICA(1)->me.view == 1)
		rig_wait(1);
}

static void
service_returns(void)
{
	rig.lossy = 0;
	for (uint32_t i = 0; i < 200 && rig.nodes[0].written == 0; i++) {
		for (uint16_t j = 0; j < rig.config.replicas_count; j++)
			rig.nodes[j].journal_count = 0;
		rig_wait(PBFT_TICKS_PER_TIMEOUT);
	}
	CU_ASSERT_EQUAL(rig.nodes[0].written, 1);
}

static void
both_batches_survive_compaction(void)
{
	holder_restarts(true);
	service_returns();
}

static void
released_journal_keeps_both_batches(void)
{
	holder_restarts(false);
	service_returns();
}

/*
 * Replica 1 accepts a batch from a lying primary without a vote, and fetches the holder's for view
 * 1. That one is journalled once, outlasts two more proposals, and is then committed.
 */
static void
batch_that_is_chosen_again_survives(void)
{
	holder_prepares(R(1));
	struct packet other = rig.nodes[0].last[PBFT_PRE_PREPARE];
	struct message_header *request = (void *)(other.bytes + sizeof(other.header));
	request->seq = 9;
	request->view |= REQUEST_TIMED;
	packet_seal(request, KEY_CLIENT + CLIENT, 0);
	rig_give(1, packet_as(0, other));
	view_begins(1, 0);
	for (uint64_t view = 3; view <= 4; view++) {
		view_begins(view, R(HOLDER));
		request_give(replica_primary(RIG_REPLICA(0), view), view);
	}
	CU_ASSERT_EQUAL_FATAL(log_find(RIG_REPLICA(1), 1)->q.count, 3);
	rig.lossy = 0;
	rig.cut_off = R(3);
	view_begins(6, 0);
	CU_ASSERT_EQUAL_FATAL(rig.nodes[1].written, 1);
	rig.nodes[1].written = 0;
	rig_start(1, false);
	CU_ASSERT_EQUAL(rig.nodes[1].written, 1);
}

static const struct unit_story stories[] = {
    {"both batches of a slot survive compaction", both_batches_survive_compaction},
    {"so they do in a released version's journal", released_journal_keeps_both_batches},
    {"a batch that is chosen again is in the journal", batch_that_is_chosen_again_survives},
};

UNIT_MAIN("pbft_batches", stories)
