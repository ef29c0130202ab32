/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A liar sends prompt heartbeats but no votes, so each quorum needs the replica with a slow disk.
 * Who includes this defines RIG_MACHINE, RIG_REPLICA, RIG_HEARTBEAT (the message type) and
 * RIG_LEAVE (the function that sends a VIEW-CHANGE). Static; one thread.
 */
#ifndef OSKR_TESTS_BFT_SLOW_DISK_STORIES_H
#define OSKR_TESTS_BFT_SLOW_DISK_STORIES_H

#include "tests/protocols/bft/cluster_rig.h"

enum {
	LIAR = 0,
	PEER = 1,
	SLOW = 3,
	TIMEOUT_NS = 16 * TICK_NS,
	WRITE_NS = 15 * TIMEOUT_NS, /* the limit in docs/operating/durability.md */
	PATIENCE_TIMEOUTS = 3000,
	HELD_MAX = 32768,
	UNABLE = 1 << 1, /* flags of heartbeats */
	RECOVERS = 1 << 5,
	DEAF = 1 << 6,
};

/* What the slow replica has sent waits here for the records that it kept before. */
static struct {
	uint64_t synced_ns; /* when all records so far are on disk */
	uint32_t count;
	uint32_t released;
	uint64_t due_ns[HELD_MAX];
	struct packet packets[HELD_MAX];
} disk;

static void
packet_give(const struct packet *p, replica_set to)
{
	for (to &= p->to & ~rig.cut_off; to != 0; to &= to - 1)
		node_hear(&rig.nodes[set_first(to)], p, set_first(to) == p->from);
}

/* New records begin a write, or go with the one after the write that is under way. */
static void
disk_write(void)
{
	if (rig.nodes[SLOW].journal_count != 0 && disk.synced_ns < rig.now_ns + WRITE_NS)
		disk.synced_ns = max_u64(disk.synced_ns, rig.now_ns) + WRITE_NS;
	for (uint32_t i = 0; i < rig.config.replicas_count; i++)
		rig.nodes[i].journal_count = 0;
}

/* An own copy comes back at once, unless it is a probe of the disk. */
static replica_set
held_for(const struct packet *p)
{
	if (p->from != SLOW)
		return 0;
	return p->header.type == RIG_HEARTBEAT ? UINT64_MAX : ~replica_bit(SLOW);
}

static void
tick_pass(void)
{
	rig.now_ns += TICK_NS;
	for (uint32_t i = 0; i < rig.config.replicas_count; i++) {
		if (!set_has(rig.cut_off, i))
			node_work(&rig.nodes[i]);
	}
	while (true) {
		disk_write();
		if (rig.delivered != rig.queued) {
			const struct packet *p = &rig.queue[rig.delivered++ % QUEUE_MAX];
			if ((held_for(p) & p->to) != 0) {
				check(disk.count - disk.released < HELD_MAX);
				disk.due_ns[disk.count % HELD_MAX] = disk.synced_ns;
				disk.packets[disk.count++ % HELD_MAX] = *p;
			}
			packet_give(p, ~held_for(p));
		} else if (disk.released != disk.count &&
			   disk.due_ns[disk.released % HELD_MAX] <= rig.now_ns) {
			const struct packet *p = &disk.packets[disk.released++ % HELD_MAX];
			packet_give(p, held_for(p));
		} else {
			return;
		}
	}
}

/* The last resort would hide a fault in the rule that a story is about. */
static void
churn_forget(void)
{
	for (uint32_t i = 0; i < rig.config.replicas_count; i++) {
		RIG_REPLICA *r = (void *)rig.nodes[i].me;
		r->churn.count = 0;
	}
}

static void
liar_beats(uint64_t number)
{
	struct packet p =
	    packet_forge(LIAR, (struct draft){.type = RIG_HEARTBEAT, .view = number << 8});
	p.to = member_others(rig.nodes[LIAR].me);
	packet_give(&p, p.to);
}

/* What the slow replica said in an earlier outage, when its disk was fast and it heard nobody. */
static void
liar_replays(void)
{
	struct packet p = packet_forge(SLOW, (struct draft){.type = RIG_HEARTBEAT, .view = UNABLE});
	p.to = member_others(rig.nodes[SLOW].me);
	packet_give(&p, p.to);
}

/* The liar leads view 0, and asks for `liars_view` unless that is 0. */
static void
write_is_executed(uint64_t liars_view, bool replays)
{
	rig_open(1, true);
	disk.synced_ns = disk.count = disk.released = 0;
	rig.cut_off = replica_bit(LIAR);
	rig_request(member_others(rig.nodes[LIAR].me));
	if (liars_view != 0) {
		struct outbox *out = outbox_open(&rig.nodes[LIAR]);
		rig.nodes[LIAR].me->view = liars_view;
		RIG_LEAVE((void *)rig.nodes[LIAR].me, out);
		sends_queue(&rig.nodes[LIAR], out);
	}
	while (rig.now_ns / TIMEOUT_NS < PATIENCE_TIMEOUTS && rig.nodes[PEER].written == 0) {
		liar_beats(rig.now_ns);
		if (replays)
			liar_replays();
		churn_forget();
		tick_pass();
	}
	CU_ASSERT_NOT_EQUAL(rig.nodes[PEER].written, 0);
}

static void
liar_withholds_votes(void)
{
	write_is_executed(0, false);
}

static void
liar_leaves_every_view(void)
{
	write_is_executed(1000000, false);
}

static void
liar_replays_heartbeats(void)
{
	write_is_executed(0, true);
	write_is_executed(1000000, true);
}

static void
liars_shun_each_leader(void)
{
	rig_open(2, true);
	disk.synced_ns = disk.count = disk.released = 0;
	rig.cut_off = replica_bit(LIAR) | replica_bit(6);
	const struct member *peer = rig.nodes[PEER].me;
	rig_request(peer->everybody & ~rig.cut_off);
	while (rig.now_ns / TIMEOUT_NS < PATIENCE_TIMEOUTS && rig.nodes[PEER].written == 0) {
		struct draft beat = {.type = RIG_HEARTBEAT, .view = rig.now_ns << 8};
		for (replica_set left = rig.cut_off; left != 0; left &= left - 1) {
			struct packet p = packet_forge((uint16_t)set_first(left), beat);
			p.to = peer->everybody;
			packet_give(&p, ~replica_bit(bft_primary(&peer->config, 0, peer->view)));
		}
		churn_forget();
		tick_pass();
	}
	CU_ASSERT_NOT_EQUAL(rig.nodes[PEER].written, 0);
}

/* Three timeouts after a heartbeat with this disk latency, does one with a lower number count? */
static bool
older_beat_counts(struct heartbeat *h, uint64_t number, uint64_t disk_ns)
{
	struct message_header header = {.sender = SLOW, .view = number << 8, .seq = disk_ns};
	const struct message m = {.header = &header};
	heartbeat_on_message(h, &m, false, NULL);
	rig.nodes[PEER].me->now_ns += 3ULL * TIMEOUT_NS;
	header.view = header.seq = 0;
	heartbeat_on_message(h, &m, false, NULL);
	return h->disk_ns[SLOW] == 0;
}

static void
restart_with_an_earlier_clock(void)
{
	struct heartbeat h;
	rig_open(1, true);
	heartbeat_init(&h, rig.nodes[PEER].me, RIG_HEARTBEAT);
	CU_ASSERT(older_beat_counts(&h, 99, 1));
	CU_ASSERT(older_beat_counts(&h, 100, WRITE_NS));
	/* The numbers go on, so that was a replay. */
	CU_ASSERT_FALSE(older_beat_counts(&h, 101, WRITE_NS));
}

/* The lenient detector ignores what may be a replay, but not for ever. */
static void
recovery_with_an_earlier_clock(void)
{
	struct heartbeat h;
	rig_open(1, true);
	struct member *me = rig.nodes[PEER].me;
	heartbeat_init(&h, me, RIG_HEARTBEAT);
	struct message_header beat = {.sender = SLOW, .view = 1000 << 8};
	heartbeat_on_message(&h, &(struct message){.header = &beat}, false, NULL);
	for (uint64_t i = 1; i <= 2ULL * LENIENCY_TIMEOUTS; i++) {
		me->now_ns += TIMEOUT_NS;
		beat.view = i << 8 | UNABLE | RECOVERS;
		heartbeat_on_message(&h, &(struct message){.header = &beat}, false, NULL);
		CU_ASSERT(i > LENIENCY_TIMEOUTS || h.down_ns[SLOW] == 0);
	}
	CU_ASSERT_EQUAL(h.down_ns[SLOW], me->now_ns);
}

static void
dead_primary_after_passes(void)
{
	struct heartbeat h;
	uint64_t asked[4] = {0};
	rig_open(1, true);
	struct member me = *rig.nodes[PEER].me;
	me.now_ns = TIMEOUT_NS;
	heartbeat_init(&h, &me, RIG_HEARTBEAT);
	h.passes = HEARTBEAT_CENSORED_PASSES;
	h.disk_ns[SLOW] = WRITE_NS;
	h.seen_ns[SLOW] = h.me->now_ns;
	CU_ASSERT_EQUAL(heartbeat_timeout_ns(&h, BACKOFF_DOUBLINGS_MAX, COLUMN(asked, 4)),
	    h.me->config.view_timeout_ns << HEARTBEAT_BACKOFF_FREE);
	const struct {
		uint64_t flags;
		uint64_t disk_ns;
		uint64_t timeouts;
	} beats[] = {{0, 0, 64}, {RECOVERS, 0, 2}, {DEAF, 0, 2}, {DEAF, WRITE_NS, 64}};
	for (uint64_t i = 0; i < sizeof(beats) / sizeof(beats[0]); i++) {
		struct message_header beat = {
		    .view = (1 + i) << 8 | UNABLE | beats[i].flags, .seq = beats[i].disk_ns};
		heartbeat_on_message(&h, &(struct message){.header = &beat}, false, NULL);
		CU_ASSERT_EQUAL(heartbeat_timeout_ns(&h, BACKOFF_DOUBLINGS_MAX, COLUMN(asked, 4)),
		    h.me->config.view_timeout_ns * beats[i].timeouts);
	}
}

/* Spends so many timeouts in the next view, and returns the extension that this view got. */
static uint64_t
censored_view_spend(struct heartbeat *h, struct member *me, uint64_t timeouts, bool moving)
{
	me->view++;
	heartbeat_tick(h, &(struct heartbeat_status){0}, NULL);
	me->now_ns += timeouts * me->config.view_timeout_ns;
	heartbeat_tick(h, &(struct heartbeat_status){.moving = moving}, NULL);
	heartbeat_tick(h, &(struct heartbeat_status){0}, NULL);
	return h->censored_ns / me->config.view_timeout_ns;
}

static void
censored_views_grow_when_used_up(void)
{
	struct heartbeat h;
	rig_open(1, true);
	struct member me = *rig.nodes[PEER].me;
	me.config.durable = false;
	me.now_ns = 100000 * me.config.view_timeout_ns;
	heartbeat_init(&h, &me, RIG_HEARTBEAT);
	censored_view_spend(&h, &me, 0, false);
	h.passes = 20;
	CU_ASSERT_EQUAL(censored_view_spend(&h, &me, 64, true), 0);
	CU_ASSERT_EQUAL(censored_view_spend(&h, &me, 128, true), 128);
	CU_ASSERT_EQUAL(censored_view_spend(&h, &me, 64, false), 0);
	CU_ASSERT_EQUAL(censored_view_spend(&h, &me, 9000, true), 256); /* in an outage */
	CU_ASSERT_EQUAL(censored_view_spend(&h, &me, 2, true), 2 + 64); /* a short transfer */
	CU_ASSERT_EQUAL(censored_view_spend(&h, &me, 500, true), 512);
	heartbeat_on_batch(&h, true, 1);
	CU_ASSERT(h.censored_ns == 0 && h.waited_ns == 0);
}

static void
short_views_are_passes(void)
{
	struct heartbeat h;
	rig_open(1, true);
	heartbeat_init(&h, rig.nodes[PEER].me, RIG_HEARTBEAT);
	for (uint32_t view = 0; view < HEARTBEAT_CENSORED_PASSES; view++) {
		for (uint32_t i = 1; i < BACKOFF_EASE_BATCHES; i++)
			heartbeat_on_batch(&h, i == 1, 1);
	}
	CU_ASSERT_EQUAL(h.passes, HEARTBEAT_CENSORED_PASSES);
	/* They excuse silent backups for one rotation only. This replica leads, and hears nobody.
	 */
	struct member me = *h.me;
	uint64_t asked[4] = {0};
	h.me = &me;
	for (uint32_t i = 0; i < 4; i++) {
		h.seen_ns[i] = me.now_ns;
		h.disk_ns[i] = i == PEER ? 0 : WRITE_NS;
	}
	for (uint64_t rotation = 0; rotation < 2; rotation++) {
		me.view = PEER + rotation * me.config.replicas_count;
		CU_ASSERT_EQUAL(heartbeat_timeout_ns(&h, BACKOFF_DOUBLINGS_MAX, COLUMN(asked, 4)),
		    me.config.view_timeout_ns * (rotation > 0 ? 2 : 64));
	}
	/* The excuse ends, but later with further passes. */
	me.view = PEER;
	me.now_ns += 2 * (2 * me.config.view_timeout_ns + 4ULL * WRITE_NS);
	CU_ASSERT_EQUAL(heartbeat_timeout_ns(&h, BACKOFF_DOUBLINGS_MAX, COLUMN(asked, 4)),
	    me.config.view_timeout_ns * 2);
	h.passes *= 2;
	CU_ASSERT_EQUAL(heartbeat_timeout_ns(&h, BACKOFF_DOUBLINGS_MAX, COLUMN(asked, 4)),
	    me.config.view_timeout_ns * 64);
	/* It covers only those who have reported a slow disk. */
	memset(h.disk_ns, 0, sizeof(h.disk_ns));
	for (uint32_t slow = 0; slow < 3; slow++) {
		CU_ASSERT_EQUAL(heartbeat_timeout_ns(&h, BACKOFF_DOUBLINGS_MAX, COLUMN(asked, 4)),
		    me.config.view_timeout_ns * (slow < 2 ? 2 : 64));
		h.disk_ns[(PEER + 1 + slow) % 4] = WRITE_NS;
	}
}

/* Stands for any trick by which a liar keeps the timeouts from growing. */
static void
timeouts_are_eased_for_ever(void)
{
	rig_open(1, true);
	disk.synced_ns = disk.count = disk.released = 0;
	rig.cut_off = replica_bit(LIAR);
	rig_request(member_others(rig.nodes[LIAR].me));
	struct outbox *out = outbox_open(&rig.nodes[LIAR]);
	rig.nodes[LIAR].me->view = 1000000;
	RIG_LEAVE((void *)rig.nodes[LIAR].me, out);
	sends_queue(&rig.nodes[LIAR], out);
	while (rig.now_ns / TIMEOUT_NS < PATIENCE_TIMEOUTS && rig.nodes[PEER].written == 0) {
		for (uint32_t i = 0; i < rig.config.replicas_count; i++) {
			RIG_REPLICA *r = (void *)rig.nodes[i].me;
			r->backoff.doublings = 0;
		}
		tick_pass();
	}
	CU_ASSERT_NOT_EQUAL(rig.nodes[PEER].written, 0);
	CU_ASSERT(rig.nodes[PEER].me->view >= CHURN_VIEWS);
}

static void
churn_needs_viable_views(void)
{
	struct member me = {.config.view_timeout_ns = 1};
	struct backoff backoff = {0};
	struct churn churn = {0};
	for (uint32_t i = 0; i < 2 * CHURN_VIEWS; i++) {
		churn_tick(&churn, &me, &backoff, ++me.view, i >= CHURN_VIEWS);
		CU_ASSERT_EQUAL(churn_timeout_ns(&churn, &me), 1);
	}
	churn_tick(&churn, &me, &backoff, ++me.view, false);
	CU_ASSERT_EQUAL(churn_timeout_ns(&churn, &me), 1);
	churn_tick(&churn, &me, &backoff, me.view, true);
	CU_ASSERT_EQUAL(churn_timeout_ns(&churn, &me), 64);
	me.now_ns += CHURN_CALM_TIMEOUTS;
	churn_tick(&churn, &me, &backoff, me.view, true);
	CU_ASSERT_EQUAL(churn_timeout_ns(&churn, &me), 1);
}

static void
leniency_needs_disputes_without_service(void)
{
	struct member me = {.config.view_timeout_ns = 1, .now_ns = 1};
	struct leniency l = {0};
	for (uint64_t service = 1; service <= 2; service++) {
		for (uint32_t i = 1; i < LENIENCY_VIEWS; i++) {
			leniency_note(&l, &me, ++me.view, true, service);
			leniency_note(&l, &me, me.view, true, service);
			CU_ASSERT_FALSE(leniency_applies(&l));
		}
	}
	leniency_note(&l, &me, ++me.view, true, 2);
	leniency_note(&l, &me, me.view, false, 3);
	CU_ASSERT(leniency_applies(&l));
	me.now_ns += LENIENCY_TIMEOUTS + 1;
	leniency_note(&l, &me, me.view, false, 3);
	CU_ASSERT_FALSE(leniency_applies(&l));
	/* That was a pause. */
	for (uint32_t i = 0; i < LENIENCY_VIEWS; i++)
		leniency_note(&l, &me, ++me.view, true, 3);
	CU_ASSERT_FALSE(leniency_applies(&l));
	/* Recurring pauses do not excuse the time between them. */
	for (uint32_t i = 0; i < 2 * LENIENCY_VIEWS; i++) {
		me.now_ns += i % 6 == 0 ? 2 : 1;
		leniency_note(&l, &me, ++me.view, true, 3);
	}
	CU_ASSERT(leniency_applies(&l));
}

/* A peer is heard every fourth timeout, and this replica runs every `tick_ns`. */
static uint64_t
gap_learned_ns(uint64_t tick_ns)
{
	struct member me = {.config.view_timeout_ns = 1};
	struct leniency l = {0};
	struct gaps g = {0};
	for (me.now_ns = tick_ns; me.now_ns <= 4ULL * GAPS_REPEATS; me.now_ns += tick_ns) {
		if (me.now_ns % 4 == 0)
			leniency_gaps_note(&l, &g, &me, me.now_ns - 4);
		leniency_note(&l, &me, 0, false, 0);
	}
	return gaps_ns(&g);
}

static void
own_pauses_are_no_gaps(void)
{
	CU_ASSERT_EQUAL(gap_learned_ns(1), 4);
	CU_ASSERT_EQUAL(gap_learned_ns(4), 0);
}

/* Who includes this defines it, with a lie that only its protocol has. */
static void liar_shortens_views(void);

static const struct unit_story stories[] = {
    {"views become long although their timeouts are eased", timeouts_are_eased_for_ever},
    {"but only viable ones, and until one lasts", churn_needs_viable_views},
    {"own pauses are no gaps", own_pauses_are_no_gaps},
    {"leniency needs disputes without service", leniency_needs_disputes_without_service},
    {"a liar cannot keep views too short for a slow disk", liar_shortens_views},
    {"a censor cannot hide in short views", short_views_are_passes},
    {"only used-up views with a transfer outgrow the cap", censored_views_grow_when_used_up},
    {"a request that is passed over buys a dead primary no time", dead_primary_after_passes},
    {"a slow disk is waited for although a prompt liar seems to stand in", liar_withholds_votes},
    {"and although that liar has left every view", liar_leaves_every_view},
    {"and although it replays an old heartbeat during each write", liar_replays_heartbeats},
    {"and although two liars are heard by all but the leader", liars_shun_each_leader},
    {"a replica that restarts with an earlier clock is soon heard", restart_with_an_earlier_clock},
    {"and is known to be recovering", recovery_with_an_earlier_clock},
};

#endif
