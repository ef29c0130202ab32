/* SPDX-License-Identifier: Apache-2.0 */
/* PBFT's view change with former lives and restarts from disk, on seven replicas or four. */
#include "protocols/pbft/replica.h"

#define RIG_MACHINE    pbft_replica
#define RIG_TYPE(name) PBFT_##name
#define RIG_REPLICA(i) ((struct pbft *)rig.nodes[i].me)
#include "tests/protocols/bft/cluster_rig.h"

#include "tests/protocols/bft/endorsement_stories.h"
#include "tests/protocols/bft/shuffle_stories.h"

static void
view_leave(uint16_t replica, struct outbox *out)
{
	struct pbft *r = RIG_REPLICA(replica);
	view_change_begin(r, r->me.view + 1, "leaves view %lu for %lu, executed %lu", out);
}

static const struct decision *
decision_of(uint64_t members, const struct packet *set)
{
	static struct decision d;
	struct decide_config config = view_change_config(RIG_REPLICA(0));
	struct view_change parsed[N_MAX];
	uint32_t count = 0;
	for (; members != 0; members &= members - 1) {
		const struct packet *p = &set[__builtin_ctzll(members)];
		uint32_t size = p->header.size - (uint32_t)sizeof(p->header) - SIGNATURE_SIZE;
		CU_ASSERT_FATAL(view_change_parse(
		    &config, p->header.view, p->bytes + sizeof(p->header), size, &parsed[count++]));
	}
	CU_ASSERT_FATAL(decide(&config, parsed, count, &d));
	return &d;
}

static struct packet
new_view_forge(uint64_t members, const struct packet *set)
{
	const struct decision *d = decision_of(members, set);
	struct new_view_head head = {
	    .members = members, .start = d->start, .chosen_count = d->chosen_count};
	uint8_t body[PACKET_SIZE / 2];
	uint32_t size = sizeof(head);
	memcpy(head.start32, d->start32, 32);
	memcpy(body, &head, size);
	for (; members != 0; members &= members - 1, size += 32)
		memcpy(body + size, set[__builtin_ctzll(members)].header.digest, 32);
	memcpy(body + size, d->chosen32, d->chosen_count * 32);
	return packet_forge(1, (struct draft){.type = PBFT_NEW_VIEW,
				   .proof = PROVEN_BY(PROOF_SIGNATURE),
				   .view = 1,
				   .body = body,
				   .body_size = size + (uint32_t)d->chosen_count * 32});
}

static uint64_t
answer_view(const struct packet *status)
{
	struct status_body b;
	memcpy(&b, status->bytes + sizeof(status->header), sizeof(b));
	return b.entered;
}

/* A VIEW-CHANGE for view 2, by which the empty batch was prepared at seq in view 1. */
static struct packet
change_forge(uint16_t liar, uint64_t seq)
{
	struct {
		struct view_change_head head;
		struct view_change_entry entries[2];
	} body = {{.stable = RIG_REPLICA(liar)->checkpoints.stable,
		      .life = LIFE_FIRST,
		      .prepared_count = 1,
		      .preprepared_count = 1},
	    {{.seq = seq, .view = 1}, {.seq = seq, .view = 1}}};
	return packet_forge(liar, (struct draft){.type = PBFT_VIEW_CHANGE,
				      .proof = PROVEN_BY(PROOF_SIGNATURE),
				      .view = 2,
				      .body = &body,
				      .body_size = sizeof(body)});
}

/*
 * Replica 6 misses the recovery of replica 4. A write commits without 5 and 6. Then 0 and 1 lie:
 * they show 6 a view 1 with the void VIEW-CHANGE, and propose the empty batch in the write's place.
 * If 6 accepted that, f + 1 replicas would have it in Q, and view 2 would choose it.
 */
static void
unaware_replica_does_not_undo_a_write(void)
{
	struct packet set[N_MAX];
	rig_open(2, false);
	set[4] = leaves_and_forgets(4, replica_bit(6));
	rig.cut_off = replica_bit(5) | replica_bit(6);
	rig_request(replica_bit(0));
	rig_wait(1);
	expect_written(0x1f, 0);
	uint64_t seq = rig.nodes[0].written;

	rig.cut_off = ALL;
	set[5] = leaves(5);
	set[6] = leaves(6);
	set[0] = packet_as(0, set[5]);
	set[1] = packet_as(1, set[5]);
	new_view_show(6, 0x73, set, 0x03);
	CU_ASSERT_FALSE(RIG_REPLICA(6)->active);
	rig_give(
	    6, packet_forge(1, (struct draft){.type = PBFT_PRE_PREPARE, .view = 1, .seq = seq}));

	for (uint16_t i = 0; i < rig.config.replicas_count; i++) {
		set[i] = change_forge(i, seq);
		while (i >= 2 && RIG_REPLICA(i)->me.view < 2)
			set[i] = leaves(i);
	}
	const struct decision *d = decision_of(ALL, set);
	CU_ASSERT_FATAL(d->start < seq && seq <= d->start + d->chosen_count);
	CU_ASSERT_FALSE(digest_is_zero(d->chosen32[seq - d->start - 1]));
}

/* Of four replicas all others know of a recovery. The recovered one must refuse, too. */
static void
own_former_life_is_refused(void)
{
	struct packet set[N_MAX];
	rig_open(1, false);
	set[2] = leaves_and_forgets(2, 0);
	rig.cut_off = ALL;
	set[3] = leaves(3);
	set[1] = packet_as(1, set[3]);
	new_view_show(2, 0x0e, set, replica_bit(1));
	CU_ASSERT_EQUAL(RIG_REPLICA(2)->me.view, 1);
	CU_ASSERT_EQUAL(RIG_REPLICA(2)->entered.view, 0);
}

/* A replica that is recovering has forgotten the others' lives, so it cannot check a set. */
static void
recovering_replica_waits_for_a_proof(void)
{
	struct packet set[N_MAX];
	rig_open(1, false);
	set[2] = leaves_and_forgets(2, 0);
	rig.cut_off = ALL;
	set[3] = leaves(3);
	set[1] = packet_as(1, set[3]);
	rig_start(3, true);
	new_view_show(3, 0x0e, set, replica_bit(1));
	CU_ASSERT_EQUAL(RIG_REPLICA(3)->entered.view, 0);
}

/* The `members` ask for view 1 unheard, and those in `entering` enter it. */
static void
view_change_interrupt(replica_set members, replica_set entering)
{
	struct packet set[N_MAX];
	rig.cut_off = ALL;
	for (replica_set left = members; left != 0; left &= left - 1)
		set[set_first(left)] = leaves(set_first(left));
	for (; entering != 0; entering &= entering - 1) {
		uint16_t i = set_first(entering);
		new_view_show(i, members, set, members & ~replica_bit(i));
		CU_ASSERT_TRUE_FATAL(RIG_REPLICA(i)->active);
	}
}

/*
 * Only replica 2 executes a write and enters view 1. After a power cut that view's primary stays
 * down. Replica 2 waits for nothing and has no VIEW-CHANGE to show, but it has left view 0.
 */
static void
restarted_replica_counts_as_having_left(void)
{
	rig_open(1, true);
	rig.lossy = 1ull << PBFT_COMMIT;
	rig_request(replica_bit(0));
	rig_wait(1);
	rig.lossy = 0;
	rig.cut_off = ALL;
	rig_give(2, rig.nodes[0].last[PBFT_COMMIT]);
	rig_give(2, rig.nodes[1].last[PBFT_COMMIT]);
	expect_written(replica_bit(2), 0);
	view_change_interrupt(0x0e, replica_bit(2));
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig_start(i, false);
	rig.cut_off = replica_bit(1);
	rig_wait(2);
	/* Replicas 0 and 3 do not enter view 1: the VIEW-CHANGE of replica 1 is gone. */
	rig_request(0x0d);
	rig_wait(80);
	expect_written(0x0d, 2);
}

/*
 * The same with two that have entered, of seven. Liars 0 and 1 say nothing, but follow each STATUS
 * of these two with one of view 0.
 */
static void
replayed_status_does_not_hide_a_view(void)
{
	rig_open(2, true);
	rig_wait(PBFT_TICKS_IDLE);
	const struct packet old[] = {
	    rig.nodes[2].last[PBFT_STATUS], rig.nodes[3].last[PBFT_STATUS]};
	rig.lossy = 1ull << PBFT_COMMIT;
	rig_request(replica_bit(0));
	rig_wait(1);
	rig.lossy = 0;
	rig.cut_off = ALL;
	for (uint16_t i = 0; i < 4; i++) {
		uint16_t voter = i < 2 ? i : (uint16_t)(i + 2);
		rig_give(2, rig.nodes[voter].last[PBFT_COMMIT]);
		rig_give(3, rig.nodes[voter].last[PBFT_COMMIT]);
	}
	expect_written(0x0c, 0);
	view_change_interrupt(0x3e, 0x0c);
	for (uint16_t i = 0; i < rig.config.replicas_count; i++) {
		rig_start(i, false);
		rig_wait(2);
	}
	rig.cut_off = 0x03;
	rig.lossy = 1ull << PBFT_DECIDED; /* these would spare the others the view change */
	rig_request(0x7c);
	for (uint32_t tick = 0; tick < 10 * PBFT_TICKS_PER_TIMEOUT; tick++) {
		rig_wait(1);
		rig.now_ns += TICK_NS / 4;
		for (uint16_t i = 4; i < rig.config.replicas_count; i++) {
			rig_give(i, old[0]);
			rig_give(i, old[1]);
		}
	}
	expect_written(0x7c, 2);
}

/* Release 0.2.0 entered views without endorsements. Here three of seven did. */
static void
journal_without_endorsements_resumes(void)
{
	rig_open(2, true);
	view_change_interrupt(0x3e, 0x1c);
	for (uint16_t i = 0; i < rig.config.replicas_count; i++) {
		struct node *node = &rig.nodes[i];
		uint32_t count = 0;
		for (uint32_t j = 0; j < node->journal_count; j++) {
			if (node->journal[j].header.type != PBFT_ENDORSE)
				node->journal[count++] = node->journal[j];
		}
		node->journal_count = count;
		rig_start(i, false);
	}
	rig.cut_off = replica_bit(1) | replica_bit(6);
	rig_request(0x3d);
	rig_wait(80);
	expect_written(0x3d, 2);
}

/* Replica 0, which is cut off, shows its next batch to one backup, as that of slot 1. */
static struct packet
proposal_show(uint16_t client, uint16_t backup)
{
	struct packet p =
	    packet_forge(client, (struct draft){.type = MESSAGE_REQUEST, .seq = 1, .body_size = 8});
	packet_seal(&p.header, KEY_CLIENT + client, 0);
	rig_give(0, p);
	rig_wait(2);
	p = rig.nodes[0].last[PBFT_PRE_PREPARE];
	p.header.seq = 1;
	for (uint32_t at = proof_size(p.header.proof, rig.config.replicas_count); at > 0;
	     at -= MAC_SIZE)
		toy_proof(0, &p.header, p.bytes + p.header.size - at, MAC_SIZE);
	rig_give(backup, p);
	return p;
}

/* In each new life the liar says that it has prepared the other of two batches that nobody gives.
 */
static void
swapped_changes_hold_no_view_up(void)
{
	rig_open(1, false);
	rig.cut_off = replica_bit(0);
	rig.lossy = 1ull << PBFT_FETCH | 1ull << PBFT_PRE_PREPARE;
	const struct packet batches[] = {proposal_show(CLIENT, 2), proposal_show(CLIENT + 1, 3)};
	CU_ASSERT_FATAL(!digest_equal(batches[0].header.digest, batches[1].header.digest));
	const struct pbft *primary = RIG_REPLICA(1);
	for (uint64_t life = 2;
	     life < 2 + rig.config.view_timeout_ns / TICK_NS && primary->made == 0; life++) {
		struct {
			struct view_change_head head;
			struct view_change_entry entries[3];
		} body = {{.life = life,
			      .checkpoints_count = 1,
			      .prepared_count = 1,
			      .preprepared_count = 1},
		    {{0}, {.seq = 1}, {.seq = 1}}};
		memcpy(body.entries[0].digest32, primary->checkpoints.stable32, 32);
		for (uint32_t i = 1; i < 3; i++)
			memcpy(body.entries[i].digest32, batches[life % 2].header.digest, 32);
		rig_give(1, packet_forge(0, (struct draft){.type = PBFT_LIFE,
						.proof = PROVEN_BY(PROOF_SIGNATURE),
						.seq = life}));
		rig_give(1, packet_forge(0, (struct draft){.type = PBFT_VIEW_CHANGE,
						.proof = PROVEN_BY(PROOF_SIGNATURE),
						.view = 1,
						.body = &body,
						.body_size = sizeof(body)}));
		if (life == 2) {
			leaves(2);
			leaves(3);
			CU_ASSERT_FATAL(primary->me.view == 1 && primary->made == 0);
		}
		rig_wait(1);
	}
	CU_ASSERT_EQUAL(primary->made, 1);
}

/* The primary drops a former VIEW-CHANGE of replica 4, and needs the new one against a liar's P. */
static void
recovered_replica_outvotes_a_liar(void)
{
	rig_open(2, false);
	struct pbft *primary = RIG_REPLICA(1);
	rig_give(1, leaves_and_forgets(4, replica_bit(1)));
	rig.cut_off = ALL;
	leaves(1);
	rig_give(1, rig.nodes[4].last[PBFT_LIFE]);
	CU_ASSERT_EQUAL_FATAL(primary->withheld, replica_bit(4));
	uint64_t stable = primary->checkpoints.stable;
	struct {
		struct view_change_head head;
		struct view_change_entry entries[3];
	} body = {{.stable = stable,
		      .life = LIFE_FIRST,
		      .checkpoints_count = 1,
		      .prepared_count = 1,
		      .preprepared_count = 1},
	    {{.seq = stable}, {.seq = stable + 1, .digest32 = {7}},
		{.seq = stable + 1, .digest32 = {7}}}};
	memcpy(body.entries[0].digest32, primary->checkpoints.stable32, 32);
	rig_give(1, packet_forge(0, (struct draft){.type = PBFT_VIEW_CHANGE,
					.proof = PROVEN_BY(PROOF_SIGNATURE),
					.view = 1,
					.seq = stable,
					.body = &body,
					.body_size = sizeof(body)}));
	for (uint16_t i = 2; i < 6; i++)
		rig_give(1, leaves(i));
	CU_ASSERT_EQUAL(primary->made, 1);
}

/* While replica 3 recovers, replica 0 asks for view 1 and dies. The others wait in view 11. */
static void
recovered_replica_joins_the_highest_view(void)
{
	struct packet checkpoints[3];
	rig_open(1, false);
	rig_start(3, true);
	while (RIG_REPLICA(0)->awaited == 0) {
		rig_wait(1);
		rig.nodes[3].deaf = RIG_REPLICA(3)->recovery != 0 ? 0x6 : 0;
	}
	rig_wait(150);
	for (uint16_t i = 0; i < 3; i++)
		checkpoints[i] = rig.nodes[i].last[BFT_CHECKPOINT];
	rig.lossy = 1ull << PBFT_NEW_VIEW;
	leaves(0);
	rig.nodes[3].deaf = ALL;
	leaves(1);
	rig_request(0x7);
	while (RIG_REPLICA(1)->me.view < 11) {
		rig.cut_off = RIG_REPLICA(1)->me.view == 10 ? replica_bit(0) : 0;
		rig_wait(1);
	}
	rig_wait(32);
	for (uint16_t i = 1; i < 3; i++)
		rig_give(3, rig.nodes[i].last[PBFT_VIEW_CHANGE]);
	CU_ASSERT_TRUE_FATAL(RIG_REPLICA(3)->silent);
	for (uint16_t i = 0; i < 3; i++)
		rig_give(3, checkpoints[i]);
	rig_wait(64);
	CU_ASSERT_FALSE(RIG_REPLICA(3)->silent);
	CU_ASSERT(RIG_REPLICA(3)->me.view >= 11);
}

static const struct unit_story stories[] = {
    {"a replica that missed a recovery does not undo a write",
	unaware_replica_does_not_undo_a_write},
    {"a replica refuses its own former life", own_former_life_is_refused},
    {"a recovering replica waits for a proof", recovering_replica_waits_for_a_proof},
    {"a view begins after a recovery with f replicas down", view_begins_with_f_down},
    {"a view whose set is revoked ends soon", revoked_set_ends_its_view_soon},
    {"a replayed former VIEW-CHANGE does not pass for the own", own_former_change_is_replayed},
    {"nor does a relayed one", own_former_change_is_relayed},
    {"a late LIFE voids no VIEW-CHANGE of that life", late_life_voids_no_later_change},
    {"shuffled lives stall no view change", shuffled_lives_stall_no_view_change},
    {"a liar's lives spoil one view of each primary", liar_spoils_each_primary_once},
    {"one restart delays no view for long", one_restart_delays_no_view_for_long},
    {"a second recovery is answered at once", second_recovery_is_answered_at_once},
    {"VIEW-CHANGEs that new lives swap hold no view up", swapped_changes_hold_no_view_up},
    {"a recovered replica outvotes a liar", recovered_replica_outvotes_a_liar},
    {"a recovered replica joins the highest view", recovered_replica_joins_the_highest_view},
    {"late replicas enter a view with f replicas down", late_replicas_enter},
    {"an endorsement outlasts a restart from disk", endorsement_outlasts_a_restart},
    {"a replica that entered a view and restarted counts as having left",
	restarted_replica_counts_as_having_left},
    {"a replayed STATUS does not hide that a replica has entered a view",
	replayed_status_does_not_hide_a_view},
    {"a journal without endorsements resumes a view change", journal_without_endorsements_resumes},
};

UNIT_MAIN("pbft_lives", stories)
