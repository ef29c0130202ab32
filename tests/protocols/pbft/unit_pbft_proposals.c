/* SPDX-License-Identifier: Apache-2.0 */
/* What a PBFT primary must not propose again, and which proposals no replica may forget. */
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
heard_only_by(replica_set speakers, replica_set hearing)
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
proposes(uint64_t view, replica_set hearing)
{
	uint16_t primary = replica_primary(RIG_REPLICA(0), view);
	heard_only_by(R(primary), hearing);
	rig_give(primary, request_forge(1 + view));
	rig_wait(1);
	heard_only_by(0, 0);
}

static void
prepares(uint16_t replica, replica_set backups)
{
	for (; backups != 0; backups &= backups - 1)
		rig_give(replica, rig.nodes[set_first(backups)].last[PBFT_PREPARE]);
	CU_ASSERT_TRUE_FATAL(log_find(RIG_REPLICA(replica), 1)->prepared);
}

static void
leave(replica_set replicas, uint64_t view)
{
	for (; replicas != 0; replicas &= replicas - 1) {
		struct node *node = &rig.nodes[set_first(replicas)];
		view_change_begin((void *)node->me, view, "leaves view %lu", outbox_open(node));
		node_work(node);
	}
	rig_deliver();
}

/* The view begins without the VIEW-CHANGEs of `left_out`, and so with an empty log. */
static void
view_begins(uint64_t view, replica_set left_out)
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

static void
votes_are_lost(uint16_t faults, bool durable)
{
	rig_open(faults, durable);
	rig.lossy = 1ull << MESSAGE_REQUEST | 1ull << PBFT_PRE_PREPARE | 1ull << PBFT_PREPARE |
		    1ull << PBFT_COMMIT | 1ull << PBFT_ACCEPTED;
}

/* Replica 0 lies: it shows these replicas a batch that no other view has. */
static void
liar_proposes(uint64_t view, replica_set hearing)
{
	struct packet request = request_forge(1 + view);
	struct draft draft = {.type = PBFT_PRE_PREPARE, .view = view, .seq = 1};
	draft.body = request.bytes;
	draft.body_size = request.header.size;
	for (; hearing != 0; hearing &= hearing - 1) {
		uint16_t replica = set_first(hearing);
		rig_give(replica, packet_forge(0, draft));
		CU_ASSERT_TRUE_FATAL(log_find(RIG_REPLICA(replica), 1)->accepted);
	}
}

/* It does so in each of its next `count` views. Returns the last of them. */
static uint64_t
liar_leads(uint64_t count, replica_set hearing)
{
	uint64_t view = RIG_REPLICA(0)->me.view;
	for (; count > 0; count--) {
		view += rig.config.replicas_count;
		leave(RIG_REPLICA(0)->me.everybody & ~rig.cut_off, view);
		liar_proposes(view, hearing);
	}
	return view;
}

/* Replica 1 alone prepares the liar's next batch, with the votes of `voters`, and is cut off. */
static void
prepared_alone(replica_set voters)
{
	liar_leads(1, R(1) | voters);
	rig_give(1, packet_as(0, rig.nodes[1].last[PBFT_PREPARE]));
	prepares(1, voters);
	rig.cut_off = R(1);
}

/* With f replicas down for good, the others execute a write in `view` or soon after. */
static void
expect_service_without(replica_set down, uint64_t view)
{
	replica_set running = RIG_REPLICA(0)->me.everybody & ~down;
	rig.cut_off = down;
	rig.lossy = 0;
	rig.unlooped = 0;
	heard_only_by(0, 0);
	leave(running, view);
	rig_request(running);
	rig_wait(12);
	for (; running != 0; running &= running - 1)
		CU_ASSERT_NOT_EQUAL(rig.nodes[set_first(running)].written, 0);
}

static void
liar_cannot_evict(void)
{
	/* The next view is led by replica 1, 2 or 3. */
	for (uint64_t next = 1; next <= 3; next++) {
		votes_are_lost(1, false);
		prepared_alone(R(2));
		expect_service_without(R(0), liar_leads(QSET_MAX, R(2)) + next);
	}
}

static void
liar_cannot_evict_in_many_views(void)
{
	votes_are_lost(1, false);
	prepared_alone(R(2));
	expect_service_without(R(0), liar_leads(200, R(2)) + 1);
	votes_are_lost(2, false);
	prepared_alone(R(2) | R(3) | R(6));
	expect_service_without(R(0) | R(6), liar_leads(50, R(2) | R(3)) + 1);
}

static void
liar_cannot_evict_with_a_power_cut(void)
{
	votes_are_lost(1, true);
	prepared_alone(R(2));
	uint64_t view = liar_leads(QSET_MAX, R(2));
	for (uint16_t i = 1; i < rig.config.replicas_count; i++)
		rig_start(i, false);
	expect_service_without(R(0), view + 1);
}

/* No correct replica has room for another vote, the next primary included. */
static void
full_replicas_go_on(void)
{
	for (uint32_t durable = 0; durable < 2; durable++) {
		votes_are_lost(1, durable);
		expect_service_without(R(0), liar_leads(QSET_PINS_MAX, 0xe) + 1);
		CU_ASSERT_EQUAL(rig.nodes[1].written, 2);
	}
}

/* Replaces the journal with what a compaction writes. */
static void
journal_compact(uint16_t replica)
{
	struct node *node = &rig.nodes[replica];
	node->journal_count = 0;
	for (uint64_t part = 0; remember_restate(node->me, part, outbox_open(node)); part++)
		continue;
}

/* Replica 2 unpins the prepared batch once the liar and replica 3 have said ACCEPTED. */
static void
accepted_outlasts_a_restart(void)
{
	for (uint32_t compacted = 0; compacted < 2; compacted++) {
		votes_are_lost(1, true);
		liar_leads(QSET_PINS_MAX, R(3));
		prepared_alone(R(2));
		liar_leads(QSET_PINS_MAX - 1, R(2));
		liar_leads(1, R(2) | R(3));
		rig_give(2, packet_as(0, rig.nodes[3].last[PBFT_ACCEPTED]));
		CU_ASSERT_FALSE(log_find(RIG_REPLICA(2), 1)->prepare_sent);
		rig_give(2, rig.nodes[3].last[PBFT_ACCEPTED]);
		CU_ASSERT_TRUE(log_find(RIG_REPLICA(2), 1)->prepare_sent);
		uint64_t view = liar_leads(QSET_MAX - 1, R(2));
		if (compacted)
			journal_compact(3);
		rig_start(3, false);
		expect_service_without(R(0), view + 1);
	}
}

/* Replica 2 has sent the NEW-VIEW, but never enters it. The liar votes for what that chose. */
static void
new_view_is_no_vote(void)
{
	votes_are_lost(1, false);
	prepared_alone(R(2));
	rig.cut_off = R(3);
	rig.unlooped = 1ull << PBFT_NEW_VIEW;
	leave(0x7, 6);
	CU_ASSERT_EQUAL_FATAL(RIG_REPLICA(1)->entered.view, 6);
	CU_ASSERT_EQUAL_FATAL(RIG_REPLICA(2)->entered.view, 4);
	rig_give(1, packet_as(0, rig.nodes[1].last[PBFT_PREPARE]));
	expect_service_without(R(0), 7);
}

/* With a journal, a primary's VIEW-CHANGE ends its view. It may come before the resignation. */
static void
backups_follow_a_primary_that_skips(void)
{
	for (uint64_t wanted = 2; wanted <= 3; wanted++) {
		rig_open(1, true);
		rig_request(R(0));
		rig_wait(1);
		leave(R(0), wanted);
		/* At most f replicas are skipped. */
		CU_ASSERT_EQUAL(RIG_REPLICA(3)->me.view, wanted == 2 ? 2 : 1);
	}
}

static const struct unit_story stories[] = {
    {"a write is not ordered again when the state moves back", write_is_not_ordered_again},
    {"a proposal that has not come back outlasts a later batch", proposal_outlasts_a_later_batch},
    {"a proposal that has not come back outlasts the next turn", proposal_outlasts_the_next_turn},
    {"a liar cannot push a prepared batch out of Q", liar_cannot_evict},
    {"nor in many views", liar_cannot_evict_in_many_views},
    {"nor with a power cut", liar_cannot_evict_with_a_power_cut},
    {"replicas without a free pin go on", full_replicas_go_on},
    {"ACCEPTED outlasts a restart", accepted_outlasts_a_restart},
    {"a NEW-VIEW is not its primary's PREPARE", new_view_is_no_vote},
    {"backups follow a primary that skips a replica", backups_follow_a_primary_that_skips},
};

UNIT_MAIN("pbft_proposals", stories)
