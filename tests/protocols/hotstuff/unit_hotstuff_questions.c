/* SPDX-License-Identifier: Apache-2.0 */
/* A liar replays a HotStuff replica's questions, to use up that replica's share of answers. */
#include "protocols/bft/chain/replica.h"

#define RIG_MACHINE hotstuff_replica
#include "protocols/hotstuff/hotstuff.h"
#include "tests/protocols/bft/replays.h"

enum { VICTIM = 0, LIAR = 3 };

static struct chain *
replica(uint16_t index)
{
	return (struct chain *)rig.nodes[index].me;
}

/* The victim has asked the liar for an empty block. Later it misses those with the write. */
static void
replayed_fetch_keeps_no_block_away(void)
{
	rig_open(1, false);
	rig.nodes[VICTIM].deaf = replica_bit(1);
	rig.lossy = 1ull << HOTSTUFF_BLOCK;
	for (uint16_t i = 1; i < rig.config.replicas_count; i++)
		recover_help(replica(i), 1);
	struct packet fetch = replay_record(VICTIM, HOTSTUFF_FETCH, LIAR);
	rig.nodes[VICTIM].deaf = rig.lossy = 0;
	rig_wait(4);
	rig.cut_off = replica_bit(VICTIM);
	rig_request(0xe);
	rig_wait(4);
	rig.cut_off = replica_bit(LIAR);
	replay_wait(&fetch, 1, SHARE_MAX);
	CU_ASSERT_NOT_EQUAL(rig.nodes[1].written, 0);
	CU_ASSERT_NOT_EQUAL(rig.nodes[VICTIM].written, 0);
}

static void
replayed_status_does_not_stop_a_recovery(void)
{
	rig_open(2, false);
	struct packet status = replay_record(VICTIM, HOTSTUFF_STATUS, LIAR);
	rig.cut_off = replica_bit(LIAR);
	rig_start(VICTIM, true);
	replay_wait(&status, 1, 1);
	CU_ASSERT_FALSE(replica(VICTIM)->silent);
}

/* The victim has given the view up, and only its STATUS shows that it needs a further commit. */
static void
replayed_status_hides_no_missing_commit(void)
{
	rig_open(1, false);
	struct packet old = replay_record(VICTIM, HOTSTUFF_STATUS, LIAR);
	rig_request(0xf);
	rig_wait(2);
	struct chain *peer = replica(1);
	struct chain_status status = {.high = peer->high.head.view};
	peer->me.config.reads = true;
	peer->timeouts[VICTIM].entry.header.view = peer->view;
	rig_give(1, old);
	rig_give(1, packet_forge(VICTIM, (struct draft){.type = HOTSTUFF_STATUS,
					     .body_size = sizeof(status),
					     .view = peer->view,
					     .body = &status}));
	CU_ASSERT_TRUE(peer->push_to > status.high);
}

/* The stable leader lies: right behind each of its QCs it asks for the next. */
static void
small_calls_hide_no_recovery(void)
{
	enum { LEADER = 0, FORGETS = 6 };
	const struct chain_status status = {0};
	struct draft call = {.type = HOTSTUFF_STATUS, .body_size = sizeof(status), .body = &status};
	rig_open(2, false);
	rig.config.stable_leader = true;
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig_start(i, false);
	rig.nodes[LEADER].deaf = replica_bit(FORGETS);
	rig_start(FORGETS, true);
	for (uint32_t round = 0; round < 1024 && replica(FORGETS)->silent; round++) {
		struct chain *liar = replica(LEADER);
		liar->status_tick = liar->tick; /* it sends no other STATUS */
		liar->filled = 1;		/* and one empty block */
		node_work(&rig.nodes[LEADER]);
		rig_deliver();
		for (uint16_t i = 1; i < (uint16_t)FORGETS; i++) {
			call.view = call.seq = replica(i)->view;
			rig_give(i, packet_forge(LEADER, call));
		}
		rig_wait(2);
	}
	CU_ASSERT_FALSE(replica(FORGETS)->silent);
}

static const struct unit_story stories[] = {
    {"small calls for help hide no recovery", small_calls_hide_no_recovery},
    {"a replayed FETCH keeps no block away", replayed_fetch_keeps_no_block_away},
    {"a replayed STATUS does not stop a recovery", replayed_status_does_not_stop_a_recovery},
    {"a replayed STATUS hides no missing commit", replayed_status_hides_no_missing_commit},
};

UNIT_MAIN("hotstuff questions", stories)
