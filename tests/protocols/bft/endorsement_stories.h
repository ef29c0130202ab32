/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Stories of protocols/bft/endorsements.h that PBFT and Zyzzyva share. Who includes this has
 * included cluster_rig.h, and defines RIG_TYPE(name), its message types, RIG_REPLICA(i), the
 * machine of replica i, and the three functions below. One thread.
 */
#ifndef OSKR_TESTS_BFT_ENDORSEMENT_STORIES_H
#define OSKR_TESTS_BFT_ENDORSEMENT_STORIES_H

#define ALL 0x7full

static void view_leave(uint16_t replica, struct outbox *out);
/* Replica 1's NEW-VIEW for view 1. set[i] is the VIEW-CHANGE of member i. */
static struct packet new_view_forge(uint64_t members, const struct packet *set);
/* The view that an answer to a recovery names. */
static uint64_t answer_view(const struct packet *status);

/* The replica asks for the next view. Returns its VIEW-CHANGE. */
static inline struct packet
leaves(uint16_t replica)
{
	struct node *node = &rig.nodes[replica];
	view_leave(replica, outbox_open(node));
	node_work(node);
	rig_deliver();
	return node->last[RIG_TYPE(VIEW_CHANGE)];
}

/*
 * The replica asks for view 1 unheard, loses its memory, and recovers in view 0. The replicas in
 * `unaware` do not hear it any more. Returns its VIEW-CHANGE, which is void now.
 */
static inline struct packet
leaves_and_forgets(uint16_t replica, replica_set unaware)
{
	rig.cut_off = replica_bit(replica);
	struct packet change = leaves(replica);
	rig.cut_off = 0;
	for (; unaware != 0; unaware &= unaware - 1)
		rig.nodes[set_first(unaware)].deaf |= replica_bit(replica);
	rig_start(replica, true);
	rig_wait(150);
	CU_ASSERT_FALSE_FATAL(RIG_REPLICA(replica)->silent);
	CU_ASSERT_EQUAL_FATAL(RIG_REPLICA(replica)->me.view, 0);
	return change;
}

/* Shows the replica a NEW-VIEW with its set. The `liars` say that it is proven. */
static inline void
new_view_show(uint16_t to, replica_set members, const struct packet *set, replica_set liars)
{
	struct packet new_view = new_view_forge(set_lower(members), set);
	for (uint32_t turn = 0; turn < 2; turn++) {
		for (replica_set left = members; left != 0; left &= left - 1)
			rig_give(to, set[set_first(left)]);
		rig_give(to, new_view);
	}
	struct draft endorse = {.type = RIG_TYPE(ENDORSE),
	    .view = 1,
	    .seq = ENDORSEMENT_PROVEN,
	    .digest32 = new_view.header.digest};
	for (; liars != 0; liars &= liars - 1)
		rig_give(to, packet_forge(set_first(liars), endorse));
}

static inline void
expect_written(replica_set replicas, uint64_t view)
{
	for (; replicas != 0; replicas &= replicas - 1) {
		uint16_t i = set_first(replicas);
		CU_ASSERT_NOT_EQUAL(rig.nodes[i].written, 0);
		CU_ASSERT_TRUE(RIG_REPLICA(i)->active);
		CU_ASSERT_EQUAL(RIG_REPLICA(i)->me.view, view);
	}
}

/* The view needs all that are left, and their first NEW-VIEW and endorsements are lost. */
static inline void
view_begins_with_f_down(void)
{
	rig_open(2, false);
	leaves_and_forgets(4, replica_bit(6));
	rig.nodes[6].deaf = 0;
	rig.cut_off = replica_bit(0) | replica_bit(2);
	rig.lossy = 1ull << RIG_TYPE(NEW_VIEW) | 1ull << RIG_TYPE(ENDORSE);
	rig_request(ALL & ~rig.cut_off);
	for (uint32_t i = 0; i < 100 && RIG_REPLICA(1)->changes.offered.view == 0; i++)
		rig_wait(1);
	rig.lossy = 1ull << RIG_TYPE(ENDORSE);
	rig_wait(3);
	CU_ASSERT_FALSE(RIG_REPLICA(1)->active);
	rig.lossy = 0;
	rig_wait(8);
	expect_written(ALL & ~rig.cut_off, 1);
}

/*
 * After an outage, the primary names a VIEW-CHANGE that only it holds, and its sender then loses
 * its memory. Either the primary hears of that, or the backups do. More time cannot make the view
 * begin, nor can a VIEW-CHANGE of the new life.
 */
static inline void
set_is_revoked(bool at_primary, bool replaced)
{
	const replica_set rest = ALL & ~replica_bit(0) & ~replica_bit(4);
	rig_open(2, false);
	rig.cut_off = replica_bit(0);
	rig.lossy = 1ull << RIG_TYPE(NEW_VIEW) | 1ull << RIG_TYPE(STATUS);
	for (uint16_t i = 1; i < rig.config.replicas_count; i++) {
		RIG_REPLICA(i)->backoff.doublings = BACKOFF_DOUBLINGS_MAX;
		rig.nodes[i].deaf = i != 1 ? replica_bit(4) : 0;
	}
	rig_request(rest);
	for (uint16_t i = 4; i < rig.config.replicas_count; i++)
		leaves(i);
	rig_wait(2);
	const struct changes *changes = &RIG_REPLICA(1)->changes;
	CU_ASSERT_EQUAL_FATAL(changes->offered.view, 1);
	CU_ASSERT_FATAL((change_members(changes, &changes->offered) & replica_bit(4)) != 0);
	for (uint16_t i = 1; i < rig.config.replicas_count; i++)
		rig.nodes[i].deaf = (i == 1) != at_primary ? replica_bit(4) : 0;
	rig.lossy |= 1ull << RIG_TYPE(VIEW_CHANGE);
	struct packet change = rig.nodes[4].last[RIG_TYPE(VIEW_CHANGE)];
	struct view_change_head *head = (void *)(change.bytes + sizeof(change.header));
	rig_start(4, true);
	rig_wait(2);
	CU_ASSERT_EQUAL_FATAL(changes_find(changes, 4, 1) == NULL, at_primary);
	if (replaced) {
		head->life = RIG_REPLICA(4)->lives.own;
		packet_seal(&change.header, 4, 0);
		rig_give(1, change);
		CU_ASSERT_PTR_NOT_NULL_FATAL(changes_find(changes, 4, 1));
	}
	rig.cut_off |= replica_bit(4);
	rig.lossy = 0;
	rig_wait((uint32_t)(8 * rig.config.view_timeout_ns / TICK_NS));
	expect_written(rest, 2);
}

static inline void
revoked_set_ends_its_view_soon(void)
{
	set_is_revoked(true, false);
	set_is_revoked(true, true);
	set_is_revoked(false, false);
}

/* An outage loses the first VIEW-CHANGEs of all in `up`, and the next view needs each of them. */
static inline void
expect_service_after_outage(replica_set up)
{
	const uint32_t timeout = (uint32_t)(rig.config.view_timeout_ns / TICK_NS);
	rig.cut_off = ALL;
	rig_request(up);
	rig_wait(2 * timeout);
	rig.cut_off = ALL & ~up;
	rig_wait(10 * timeout);
	for (; up != 0; up &= up - 1)
		CU_ASSERT_NOT_EQUAL(rig.nodes[set_first(up)].written, 0);
}

/* Two replicas get back what they sent before losing their memory. */
static inline void
own_former_change_is_replayed(void)
{
	rig_open(1, false);
	const struct packet former[] = {leaves_and_forgets(2, 0), leaves_and_forgets(3, 0)};
	rig_give(2, former[0]);
	rig_give(3, former[1]);
	expect_service_after_outage(0xe);
}

/* Replica 6 asks for view 1. It holds VIEW-CHANGEs of 4 and 5, whose recoveries it has missed. */
static inline void
two_recoveries_are_missed(void)
{
	rig_open(2, false);
	for (uint16_t i = 4; i < 6; i++) {
		rig.cut_off = ALL & ~replica_bit(i) & ~replica_bit(6);
		leaves(i);
		rig.cut_off = replica_bit(6);
		rig_start(i, true);
		rig_wait(150);
		CU_ASSERT_FATAL(!RIG_REPLICA(i)->silent && RIG_REPLICA(i)->me.view == 0);
	}
	leaves(6);
}

/* The others go on to view 2. Replica 6 hears that of 4 and 5, and only then of their new lives. */
static inline void
late_life_voids_no_later_change(void)
{
	two_recoveries_are_missed();
	rig.cut_off = replica_bit(0) | replica_bit(6);
	rig.lossy = 1ull << RIG_TYPE(NEW_VIEW);
	rig_request(0x3e);
	for (uint32_t i = 0; i < 200 && RIG_REPLICA(1)->made == 0; i++)
		rig_wait(1);
	rig.cut_off |= replica_bit(1);
	rig.lossy = 0;
	rig_wait(160);
	CU_ASSERT_EQUAL_FATAL(RIG_REPLICA(4)->me.view, 2);
	for (uint16_t i = 4; i < 6; i++)
		rig_give(6, rig.nodes[i].last[RIG_TYPE(VIEW_CHANGE)]);
	for (uint16_t i = 4; i < 6; i++)
		rig_give(6, rig.nodes[i].last[RIG_TYPE(LIFE)]);
	expect_service_after_outage(0x7c);
}

/* Without a liar: replica 6 relays those VIEW-CHANGEs to their senders. */
static inline void
own_former_change_is_relayed(void)
{
	two_recoveries_are_missed();
	rig.cut_off = 0xf;
	rig_wait(16);
	expect_service_after_outage(0x7c);
}

/*
 * Replica 0 lies. It gives each primary its VIEW-CHANGE early, and a new LIFE once it is named.
 * Nobody else hears of either.
 */
static inline void
liar_spoils_each_primary_once(void)
{
	rig_open(2, false);
	uint32_t count = rig.config.replicas_count;
	rig.cut_off = replica_bit(0);
	struct packet change = leaves(0);
	struct view_change_head *head = (void *)(change.bytes + sizeof(change.header));
	uint32_t spoiled = 0;
	rig_request(ALL & ~rig.cut_off);
	for (uint64_t view = 1; view <= 2ULL * count && rig.nodes[1].written == 0; view++) {
		uint16_t primary = (uint16_t)(view % count);
		if (primary == 0)
			continue;
		change.header.view = view;
		head->life = LIFE_FIRST + view;
		packet_seal(&change.header, 0, 0);
		rig_give(primary, change);
		rig.lossy = 1ull << RIG_TYPE(STATUS);
		const struct changes *changes = &RIG_REPLICA(primary)->changes;
		for (uint32_t i = 0; i < 2000 && RIG_REPLICA(primary)->made < view; i++)
			rig_wait(1);
		spoiled += changes->named[0].view == view;
		rig_give(primary, packet_forge(0, (struct draft){.type = RIG_TYPE(LIFE),
						      .proof = PROVEN_BY(PROOF_SIGNATURE),
						      .seq = head->life + 1}));
		rig.lossy = 0;
		rig_wait(2);
	}
	CU_ASSERT_EQUAL(spoiled, count - 1);
	expect_written(ALL & ~rig.cut_off, count + 1);
}

/* After an outage a liar is heard, but sends no VIEW-CHANGE to replace that of a restarted one. */
static inline void
one_restart_delays_no_view_for_long(void)
{
	rig_open(1, false);
	RIG_REPLICA(1)->changes.named[2] = (struct naming){.view = 1, .life = LIFE_FIRST};
	rig_start(2, true);
	rig_wait(150);
	rig.lossy = 1ull << RIG_TYPE(VIEW_CHANGE) | 1ull << RIG_TYPE(STATUS);
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		RIG_REPLICA(i)->backoff.doublings = BACKOFF_DOUBLINGS_MAX;
	leaves(1);
	rig_give(1, leaves(0));
	rig_give(1, leaves(2));
	CU_ASSERT_EQUAL_FATAL(RIG_REPLICA(1)->made, 0);
	rig_wait((uint32_t)(2 * rig.config.view_timeout_ns / TICK_NS));
	CU_ASSERT_FATAL(set_has(RIG_REPLICA(1)->heartbeat.alive, 3));
	CU_ASSERT_EQUAL(RIG_REPLICA(1)->made, 1);
}

/* A replica loses its memory again before its first recovery has had an answer. */
static inline void
second_recovery_is_answered_at_once(void)
{
	rig_open(1, false);
	rig.nodes[3].deaf = ALL;
	rig_start(3, true);
	rig_wait(2);
	CU_ASSERT_EQUAL_FATAL(RIG_REPLICA(0)->lives.of[3].told, RIG_REPLICA(3)->lives.own);
	rig.nodes[3].deaf = 0;
	rig_start(3, true);
	rig_wait((uint32_t)(3 * rig.config.view_timeout_ns / TICK_NS));
	CU_ASSERT_FALSE(RIG_REPLICA(3)->silent);
}

/* Of the q that began the view only f + 1 are left when two late replicas return. */
static inline void
late_replicas_enter(void)
{
	rig_open(2, false);
	rig.cut_off = replica_bit(5) | replica_bit(6);
	for (uint16_t i = 2; i < 5; i++)
		leaves(i);
	rig_wait(100);
	rig.cut_off = replica_bit(0) | replica_bit(2);
	rig.nodes[5].deaf = replica_bit(6);
	rig_wait(20);
	rig_request(ALL & ~rig.cut_off);
	rig_wait(2);
	rig.nodes[5].deaf = 0;
	rig_wait(8);
	expect_written(ALL & ~rig.cut_off, 1);
}

/* Replica 6 endorses view 1, which never begins. Replica 3 must not count its answer for view 0. */
static inline void
endorsement_outlasts_a_restart(void)
{
	struct packet set[N_MAX];
	rig_open(2, true);
	rig.cut_off = ALL;
	for (uint16_t i = 2; i < rig.config.replicas_count; i++)
		set[i] = leaves(i);
	new_view_show(6, 0x7c, set, 0);
	rig_start(6, false);
	rig.cut_off = ALL & ~replica_bit(3) & ~replica_bit(6);
	rig_start(3, true);
	const struct packet *status = &rig.nodes[6].last[RIG_TYPE(STATUS)];
	for (uint32_t i = 0; i < 8 && status->to != replica_bit(3); i++)
		rig_wait(1);
	CU_ASSERT_EQUAL_FATAL(status->to, replica_bit(3));
	CU_ASSERT_EQUAL(answer_view(status), 1);
}

#endif
