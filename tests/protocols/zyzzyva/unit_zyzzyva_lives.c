/* SPDX-License-Identifier: Apache-2.0 */
/* Zyzzyva's view change with VIEW-CHANGEs of former lives, and at the end of a recovery. */
#include "protocols/zyzzyva/phases.h"

#define RIG_MACHINE    zyzzyva_replica
#define RIG_TYPE(name) ZYZZYVA_##name
#define RIG_REPLICA(i) ((struct zyzzyva *)rig.nodes[i].me)
#include "tests/protocols/bft/cluster_rig.h"

#include "tests/protocols/bft/endorsement_stories.h"
#include "tests/protocols/bft/shuffle_stories.h"

static void
view_leave(uint16_t replica, struct outbox *out)
{
	struct zyzzyva *r = RIG_REPLICA(replica);
	leave_begin(r, r->me.view + 1, "leaves view %lu for %lu, executed %lu", out);
}

static struct packet
new_view_forge(uint64_t members, const struct packet *set)
{
	uint64_t body[1 + 4 * N_MAX] = {members};
	uint32_t words = 1;
	for (; members != 0; members &= members - 1, words += 4)
		memcpy(&body[words], set[__builtin_ctzll(members)].header.digest, 32);
	return packet_forge(1, (struct draft){.type = ZYZZYVA_NEW_VIEW,
				   .proof = PROVEN_BY(PROOF_SIGNATURE),
				   .view = 1,
				   .body = body,
				   .body_size = 8 * words});
}

static uint64_t
answer_view(const struct packet *status)
{
	return status->header.view;
}

static struct packet
certificate_forge(const struct commit_head *head)
{
	uint8_t body[sizeof(*head) + (size_t)N_MAX * SIGNATURE_SIZE];
	uint32_t size = sizeof(*head);
	memcpy(body, head, size);
	for (uint64_t left = head->signers; left != 0; left &= left - 1, size += SIGNATURE_SIZE) {
		uint16_t signer = (uint16_t)__builtin_ctzll(left);
		struct message_header header;
		statement_header(&rig.config, head, signer, &header);
		toy_proof(signer, &header, body + size, SIGNATURE_SIZE);
	}
	return packet_forge(0, (struct draft){.type = ZYZZYVA_CERTIFICATE,
				   .proof = PROVEN_BY(PROOF_NONE),
				   .view = head->view,
				   .body = body,
				   .body_size = size});
}

/*
 * Replicas 4, 2 and 3 recover in turn, and one correct replica misses each recovery. A write
 * completes without 5 and 6. Then 0 and 1 lie: 4, 5 and 6 each get the set whose void member they
 * do not know. All three sets lead to the same history, which lacks the write.
 */
static void
three_sets_do_not_undo_a_write(void)
{
	static const uint16_t unknown[N_MAX] = {[4] = 2, [5] = 3, [6] = 4};
	struct packet set[N_MAX];
	rig_open(2, false);
	set[4] = leaves_and_forgets(4, replica_bit(6));
	set[2] = leaves_and_forgets(2, replica_bit(4));
	set[3] = leaves_and_forgets(3, replica_bit(5));
	rig.cut_off = replica_bit(5) | replica_bit(6);
	rig_request(replica_bit(0));
	rig_wait(1);
	struct commit_head head = {.seq = rig.nodes[0].written, .signers = 0x1f};
	memcpy(head.history32, history_at(RIG_REPLICA(0), head.seq), 32);
	for (uint16_t i = 0; i < 5; i++) {
		rig_give(i, certificate_forge(&head));
		CU_ASSERT_EQUAL_FATAL(RIG_REPLICA(i)->certified, head.seq);
	}

	rig.cut_off = 0x0f;
	leaves(4);
	set[5] = leaves(5);
	set[6] = leaves(6);
	set[0] = packet_as(0, set[5]);
	set[1] = packet_as(1, set[5]);
	head = (struct commit_head){.view = 1, .signers = 0x03};
	for (uint16_t i = 4; i < rig.config.replicas_count; i++) {
		const struct zyzzyva *r = RIG_REPLICA(i);
		new_view_show(i, 0x63 | replica_bit(unknown[i]), set, 0x03);
		CU_ASSERT_TRUE(r->decided);
		CU_ASSERT_EQUAL(r->confirm.view, 0);
		head.signers |= r->confirm.view == 1 ? replica_mark(i) : 0;
		head.seq = r->confirm.seq;
		memcpy(head.history32, r->confirm.history32, 32);
	}
	for (uint16_t i = 2; i < 5; i++) {
		if (head.signers == 0x73)
			rig_give(i, certificate_forge(&head));
		CU_ASSERT_NOT_EQUAL(rig.nodes[i].written, 0);
	}
}

/*
 * Just before replica 3 has recovered, the primary restarts from its disk and replica 1 follows it
 * out of the view. Neither has a HATE to show. Replica 2 hears nothing of it, and then stays down.
 */
static void
recovered_replica_joins_those_who_left(void)
{
	rig_open(1, true);
	rig_start(3, true);
	const struct zyzzyva *r = RIG_REPLICA(3);
	rig.lossy = 1ull << BFT_CHECKPOINT;
	rig_wait(4);
	rig.lossy = 0;
	rig.cut_off = replica_bit(3);
	rig_wait(ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT_FATAL(r->recovery != 0 && RIG_REPLICA(1)->stable >= r->recovery);
	rig.cut_off = replica_bit(2);
	rig_start(0, false);
	node_work(&rig.nodes[0]);
	rig_deliver();
	CU_ASSERT_FATAL(r->silent && column_at_least(changes_asked(&r->changes), 1) == 0x3);
	rig_wait(ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT_FALSE_FATAL(r->silent);
	rig_request(0xb);
	rig_wait(10 * ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT_NOT_EQUAL(rig.nodes[3].written, 0);
}

/* The primary of view 1 gets in first with a NEW-VIEW that names VIEW-CHANGEs which nobody has. */
static void
bogus_new_view_keeps_nobody_out(void)
{
	const struct packet nothing[N_MAX] = {0};
	struct packet set[2];
	rig_open(1, false);
	rig.cut_off = replica_bit(3);
	for (uint16_t i = 0; i < 2; i++)
		set[i] = leaves(i);
	rig_wait(4);
	for (uint16_t i = 0; i < 2; i++)
		rig_give(3, set[i]);
	struct packet bogus = new_view_forge(0x7, nothing);
	const struct zyzzyva *r = RIG_REPLICA(3);
	rig_give(3, bogus);
	CU_ASSERT_EQUAL_FATAL(r->changes.offered.view, 1);
	rig.cut_off = 0;
	for (uint32_t i = 0; i < 10 * ZYZZYVA_TICKS_PER_TIMEOUT; i++) {
		rig_give(3, bogus);
		rig_wait(1);
	}
	CU_ASSERT_TRUE(!r->silent && r->active && r->me.view == 1);
}

/* Replica 6 has forgotten which lives are over. A liar shows it a view made of four such lives. */
static void
void_view_draws_nobody_away(void)
{
	struct packet set[N_MAX];
	rig_open(2, false);
	for (uint16_t i = 2; i < 6; i++)
		set[i] = leaves_and_forgets(i, 0);
	set[1] = packet_as(1, set[2]);
	rig_start(6, true);
	struct packet new_view = new_view_forge(0x3e, set);
	for (uint16_t i = 1; i < 6; i++)
		node_hear(&rig.nodes[6], &set[i], false);
	node_hear(&rig.nodes[6], &new_view, false);
	rig_wait(20 * ZYZZYVA_TICKS_PER_TIMEOUT);
	const struct zyzzyva *r = RIG_REPLICA(6);
	CU_ASSERT_EQUAL(RIG_REPLICA(0)->me.view, 0);
	CU_ASSERT_TRUE(!r->silent && r->active && r->me.view == 0);
}

static const struct unit_story stories[] = {
    {"three sets with different former lives do not undo a write", three_sets_do_not_undo_a_write},
    {"a view begins after a recovery with f replicas down", view_begins_with_f_down},
    {"a view whose set is revoked ends soon", revoked_set_ends_its_view_soon},
    {"a replayed former VIEW-CHANGE does not pass for the own", own_former_change_is_replayed},
    {"nor does a relayed one", own_former_change_is_relayed},
    {"a late LIFE voids no VIEW-CHANGE of that life", late_life_voids_no_later_change},
    {"shuffled lives stall no view change", shuffled_lives_stall_no_view_change},
    {"a liar's lives spoil one view of each primary", liar_spoils_each_primary_once},
    {"one restart delays no view for long", one_restart_delays_no_view_for_long},
    {"a second recovery is answered at once", second_recovery_is_answered_at_once},
    {"late replicas enter a view with f replicas down", late_replicas_enter},
    {"an endorsement outlasts a restart from disk", endorsement_outlasts_a_restart},
    {"a recovered replica joins those who left meanwhile", recovered_replica_joins_those_who_left},
    {"a bogus NEW-VIEW keeps nobody out of its view", bogus_new_view_keeps_nobody_out},
    {"a view of former lives draws nobody out of the present one", void_view_draws_nobody_away},
};

UNIT_MAIN("zyzzyva_lives", stories)
