/* SPDX-License-Identifier: Apache-2.0 */
/* What a PBFT primary must not propose again, and must not forget to have proposed. */
#include "protocols/pbft/replica.h"

#define RIG_MACHINE    pbft_replica
#define RIG_REPLICA(i) ((struct pbft *)rig.nodes[i].me)
#include "tests/protocols/bft/cluster_rig.h"

#define R(i) replica_bit(i)

/* A sibling's transfer leads back behind the write, and the executor is slow to redo it. */
static void
write_is_not_ordered_again(void)
{
	struct node *primary = &rig.nodes[0];
	rig_open(1, false);
	rig_request(R(0));
	rig_wait(1);
	CU_ASSERT_EQUAL_FATAL(primary->written, 1);
	struct event back = {.type = EVENT_STATE, .now_ns = rig.now_ns, .moved = {.done = true}};
	pbft_replica.step(primary->me, &back, outbox_open(primary));
	primary->written = 0;
	rig.cut_off = R(0);
	rig_request(R(0));
	rig_request(R(0));
	rig_wait(1);
	CU_ASSERT_EQUAL(RIG_REPLICA(0)->requests.pool.count, 1);
	CU_ASSERT_EQUAL(RIG_REPLICA(0)->proposed, 1);
}

/* The replicas outside `hearing` do not hear the `speakers`. */
static void
heard_only_by(uint64_t speakers, uint64_t hearing)
{
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig.nodes[i].deaf = (hearing & R(i)) != 0 ? 0 : speakers;
}

static struct packet
request_forge(uint64_t timestamp)
{
	struct packet p = packet_forge(
	    CLIENT, (struct draft){.type = MESSAGE_REQUEST, .seq = timestamp, .body_size = 8});
	packet_seal(&p.header, KEY_CLIENT + CLIENT, 0);
	return p;
}

/* The view's primary proposes a batch that no other view has. */
static void
proposes(uint64_t view, uint64_t hearing)
{
	uint16_t primary = replica_primary(RIG_REPLICA(0), view);
	heard_only_by(R(primary), hearing);
	rig_give(primary, request_forge(1 + view));
	rig_wait(1);
	heard_only_by(0, 0);
}

static void
prepares(uint16_t replica, uint64_t backups)
{
	for (; backups != 0; backups &= backups - 1)
		rig_give(replica, rig.nodes[__builtin_ctzll(backups)].last[PBFT_PREPARE]);
	CU_ASSERT_TRUE_FATAL(log_find(RIG_REPLICA(replica), 1)->prepared);
}

static void
leave(uint64_t replicas, uint64_t view)
{
	for (; replicas != 0; replicas &= replicas - 1) {
		struct node *node = &rig.nodes[__builtin_ctzll(replicas)];
		view_change_begin((void *)node->me, view, "leaves view %lu", outbox_open(node));
		node_work(node);
	}
	rig_deliver();
}

/* The view begins without the VIEW-CHANGEs of `left_out`, and so with an empty log. */
static void
view_begins(uint64_t view, uint64_t left_out)
{
	uint16_t primary = replica_primary(RIG_REPLICA(0), view);
	rig.nodes[primary].deaf = left_out;
	rig.unlooped |= 1ull << PBFT_VIEW_CHANGE;
	leave(left_out, view);
	rig.unlooped &= ~(1ull << PBFT_VIEW_CHANGE);
	leave(0x7f & ~left_out, view);
	rig.nodes[primary].deaf = 0;
	CU_ASSERT_EQUAL_FATAL(RIG_REPLICA(1)->entered.view, view);
	CU_ASSERT_PTR_NULL_FATAL(new_view_choice(RIG_REPLICA(1), 1));
}

/*
 * Replica 1 has a prepared batch in one place of the slot, and its own proposal in the other.
 * Replica 2 alone prepares that proposal, with the PREPAREs of 3, 5 and 6.
 */
static void
slot_fill(void)
{
	rig_open(2, false);
	rig.lossy = 1ull << MESSAGE_REQUEST | 1ull << PBFT_PREPARE | 1ull << PBFT_COMMIT;
	proposes(0, UINT64_MAX);
	prepares(1, R(2) | R(3) | R(4));
	rig.unlooped = 1ull << PBFT_PRE_PREPARE;
	view_begins(1, R(1));
	proposes(1, R(2) | R(3) | R(5) | R(6));
	prepares(2, R(3) | R(5) | R(6));
}

/* Without 5 and 6, no view can be decided unless replica 1 has its proposal in Q. */
static void
expect_service(void)
{
	rig.cut_off = R(5) | R(6);
	rig.lossy = 0;
	rig.unlooped = 0;
	leave(0x1f, 9);
	rig_wait(80);
	for (uint16_t i = 0; i < 5; i++)
		CU_ASSERT_EQUAL(rig.nodes[i].written, 1);
}

static void
proposal_outlasts_a_later_batch(void)
{
	slot_fill();
	view_begins(5, R(1) | R(2));
	proposes(5, R(1));
	expect_service();
}

static void
proposal_outlasts_the_next_turn(void)
{
	slot_fill();
	leave(R(1), 2);
	rig_give(1, request_forge(9));
	rig.lossy |= 1ull << PBFT_PRE_PREPARE;
	view_begins(8, R(1) | R(2));
	rig_wait(1);
	expect_service();
}

static const struct unit_story stories[] = {
    {"a write is not ordered again when the state moves back", write_is_not_ordered_again},
    {"a proposal that has not come back outlasts a later batch", proposal_outlasts_a_later_batch},
    {"a proposal that has not come back outlasts the next turn", proposal_outlasts_the_next_turn},
};

UNIT_MAIN("pbft_proposals", stories)
