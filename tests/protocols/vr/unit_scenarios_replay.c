/* SPDX-License-Identifier: Apache-2.0 */
/* The VR family after a power cut: replay must rebuild the log that the replica had. */
#include "tests/protocols/vr/vr_rig.h"

#define POWER_CUT(nodes) \
	.act = SCENARIO_FAULT, .fault = {.kind = FAULT_POWER, .from = (nodes), .end_ns = MS / 10}
#define DEATH(nodes)                                        \
	.lasting = true, .times = 1, .act = SCENARIO_FAULT, \
	.fault = {.kind = FAULT_CRASH, .from = (nodes)}

enum { INTERVAL = 8 };

static bool
is_on_disk(const struct sim *sim, uint16_t node)
{
	const struct journal *journal = sim->nodes[node].replica->archive.journal;
	return journal_durable(journal) == journal_last(journal);
}

/* As if it had fetched its checkpoint, or had started from a snapshot of it. */
static bool
log_drop(struct sim *sim, uint16_t node)
{
	struct vr *r = node_machine(&sim->nodes[node], 0);
	r->log.first = r->apply.checkpoint + 1;
	return true;
}

/* ---- a snapshot that closes a gap ------------------------------------------------------ */

static bool
next_primary_has_no_old_log(struct sim *sim)
{
	return replica(sim, 1)->me.view == 1 && log_drop(sim, 1);
}

static bool
is_from_slot_20_on(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq >= 20;
}

static bool
has_committed_slot_20(struct sim *sim)
{
	return replica(sim, 1)->apply.executed >= 20;
}

/*
 * Replica 2 lacks slot 12, so view 0's slot 20 never joins its log. In replay it does, on top of
 * the fetched snapshot. View 1's slot 20 has arrived during the transfer, and is acknowledged.
 */
static const struct scenario early_entry_survives_scenario = {
    .id = "R01",
    .story = "an entry that came before its view's log",
    .mode = "vr",
    .disk = true,
    .lost = R(1),
    .rules = {{.type = VR_PREPARE, .to = R(2), .seq = SCENARIO_IS(12), .act = SCENARIO_DROP},
	{.type = VR_PREPARE,
	    .to = R(1),
	    .view = SCENARIO_IS(0),
	    .like = is_from_slot_20_on,
	    .act = SCENARIO_DROP},
	{.from = R(0), .view = SCENARIO_IS(1), .act = SCENARIO_DROP},
	{.to = R(0), .view = SCENARIO_IS(1), .act = SCENARIO_DROP},
	{.when = next_primary_has_no_old_log},
	{.type = MESSAGE_BLOCKS, .act = SCENARIO_DELAY, .amount = MS},
	{.when = has_committed_slot_20, DEATH(R(1))},
	{.after = 7, .when = has_committed_slot_20, POWER_CUT(R(2))}},
};
TELL(early_entry_survives)

/* ---- a state that a sibling instance fetched ------------------------------------------- */

static const struct vr *
sibling(const struct sim *sim)
{
	return node_machine(&sim->nodes[2], 1);
}

static bool
is_of_instance_0(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->instance == 0;
}

static bool
sibling_has_passed_the_checkpoint(struct sim *sim)
{
	return replica(sim, 0)->apply.checkpoint == 16 && sibling(sim)->log.committed >= 16 &&
	       log_drop(sim, 0);
}

/* Replica 2 has fetched a state whose snapshot takes long, as that of a large state does. */
static bool
snapshot_hangs(struct sim *sim)
{
	struct retention *retention = &sim->nodes[2].replica->archive.retention;
	if (retention->fetched == 0)
		return false;
	retention->next = retention->fetched;
	retention->next_record = UINT64_MAX;
	return true;
}

static bool
sibling_is_a_log_ahead(struct sim *sim)
{
	return snapshot_hangs(sim) && sibling(sim)->log.committed > 12 + 5 * INTERVAL &&
	       is_on_disk(sim, 2);
}

/* Instance 1 has all slots of the state that instance 0 fetches, and which misses the disk. */
static const struct scenario sibling_state_leaves_no_gap_scenario = {
    .id = "R02",
    .story = "a sibling's state that is not on disk",
    .mode = "vr",
    .disk = true,
    .instances = 2,
    .rules = {{.type = VR_PREPARE,
		  .to = R(2),
		  .seq = SCENARIO_IS(12),
		  .like = is_of_instance_0,
		  .act = SCENARIO_DROP},
	{.when = sibling_has_passed_the_checkpoint},
	{.after = 2, .when = sibling_is_a_log_ahead, POWER_CUT(R(2))}},
};

static void
sibling_state_leaves_no_gap(void)
{
	scenario_tell_mode(&sibling_state_leaves_no_gap_scenario); /* pillars have no disks */
}

/* ---- records that a replay has skipped ------------------------------------------------- */

static bool
leader_has_slot_40(struct sim *sim)
{
	return replica(sim, 0)->log.last >= 40;
}

static bool
late_request_is_on_disk(struct sim *sim)
{
	return replica(sim, 2)->log.last > 40 && is_on_disk(sim, 2);
}

static bool
state_is_on_disk(struct sim *sim)
{
	const struct replica *r = sim->nodes[2].replica;
	return r != NULL && replica(sim, 2)->log.committed >= 40 &&
	       r->archive.retention.fetched == 0;
}

static bool
commits_are_on_disk(struct sim *sim)
{
	return replica(sim, 2)->log.committed >= 43 && is_on_disk(sim, 2);
}

/*
 * Replica 2 logs a late request in slot 41, on top of a state that misses the disk. After a restart
 * it fetches that state again, and logs the right request. The second restart finds both.
 */
static const struct scenario skipped_records_stay_void_scenario = {
    .id = "R05",
    .story = "a state that reaches the disk at the second attempt",
    .mode = "specpaxos",
    .disk = true,
    .clients = 1,
    .operations = 100,
    .settings = {.view_timeout_ns = 200 * MS},
    .rules = {{.when = leader_has_slot_40},
	{.type = MESSAGE_ORDERED,
	    .to = R(2),
	    .seq = SCENARIO_IS(30),
	    .act = SCENARIO_HOLD,
	    .amount = 5},
	{.to = R(2), .until = 1, .act = SCENARIO_DROP},
	{.type = MESSAGE_ORDERED, .after = 1, .until = 7, .optional = true, .act = SCENARIO_DROP},
	{.when = snapshot_hangs}, {.after = 5, .when = late_request_is_on_disk, POWER_CUT(R(2))},
	{.after = 6, .when = state_is_on_disk},
	{.after = 7, .when = commits_are_on_disk, POWER_CUT(R(2))}},
};

static void
skipped_records_stay_void(void)
{
	struct scenario fast = skipped_records_stay_void_scenario;
	fast.mode = "fastpaxos";
	scenario_tell(&skipped_records_stay_void_scenario);
	scenario_tell(&fast);
}

/* ---- no-ops ---------------------------------------------------------------------------- */

static bool
followers_have_staged_the_no_op(struct sim *sim)
{
	return replica(sim, 1)->exact >= 20 && replica(sim, 2)->exact >= 20 && is_on_disk(sim, 1) &&
	       is_on_disk(sim, 2);
}

static bool
followers_have_filled_the_gap(struct sim *sim)
{
	return replica(sim, 1)->log.last >= 20 &&
	       replica(sim, 1)->log.last == replica(sim, 2)->log.last;
}

/* Slot 20 is a no-op that joins the followers' logs after their restart, without another SYNC. */
static const struct scenario staged_no_op_is_listed_scenario = {
    .id = "R03",
    .story = "a no-op behind a gap",
    .mode = "nopaxos",
    .disk = true,
    .lost = R(0),
    .answered_ns = 2000 * MS,
    .rules = {{.type = MESSAGE_ORDERED,
		  .view = SCENARIO_IS(0),
		  .seq = SCENARIO_IS(20),
		  .act = SCENARIO_DROP},
	{.type = MESSAGE_ORDERED,
	    .to = R(1) | R(2),
	    .view = SCENARIO_IS(0),
	    .seq = SCENARIO_IS(19),
	    .act = SCENARIO_DROP},
	{.type = VR_PREPARE, .after = 2, .until = 4, .act = SCENARIO_DROP},
	{.when = followers_have_staged_the_no_op, POWER_CUT(R(1) | R(2))},
	{.type = VR_SYNC, .from = R(0), .after = 4, .optional = true, .act = SCENARIO_DROP},
	{.after = 4, .when = followers_have_filled_the_gap, DEATH(R(0))}},
};
TELL(staged_no_op_is_listed)

static bool
is_beyond_slot_12(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq > 12;
}

/* Replica 1 acknowledges slot 12, and hears of no commit until the leader is far ahead. */
static bool
sync_is_lost(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (h->seq == 0 || to == 2)
		return h->seq != 0;
	return h->seq <= 3ull * INTERVAL && (h->seq != 12 || replica(sim, 0)->log.committed > 0);
}

static bool
follower_has_no_ops_on_disk(struct sim *sim)
{
	return replica(sim, 1)->exact > 12 && is_on_disk(sim, 1);
}

/* A SYNC tells of more no-ops than fit the follower's log. During replay they would fit. */
static const struct scenario no_ops_that_did_not_fit_scenario = {
    .id = "R04",
    .story = "more no-ops than the log takes",
    .mode = "nopaxos",
    .disk = true,
    .lost = R(0),
    .answered_ns = 2000 * MS,
    .rules = {{.type = MESSAGE_ORDERED, .seq = SCENARIO_IS(30)},
	{.type = MESSAGE_ORDERED, .until = 8, .like = is_beyond_slot_12, .act = SCENARIO_DROP},
	{.type = MESSAGE_TICK, .until = 1, .like = is_beyond_slot_12, .act = SCENARIO_DROP},
	{.type = VR_START_VIEW_CHANGE, .until = 8, .act = SCENARIO_DROP},
	{.type = VR_SYNC, .until = 8, .like = sync_is_lost, .act = SCENARIO_DROP},
	{.type = VR_SYNC, .from = R(0), .after = 7, .optional = true, .act = SCENARIO_DROP},
	{.type = VR_SYNC, .like = is_beyond_slot_12},
	{.when = follower_has_no_ops_on_disk, DEATH(R(0))},
	{.after = 8, .when = follower_has_no_ops_on_disk, POWER_CUT(R(1))},
	{.type = VR_FETCH, .until = 8, .act = SCENARIO_DROP}},
};
TELL(no_ops_that_did_not_fit)

static bool
no_op_is_on_disk(struct sim *sim)
{
	return scenario_figure(sim, 0, "no_ops") > 0 && is_on_disk(sim, 0);
}

/* A lone replica commits a no-op at once, so the record that holds it already calls it committed.
 */
static const struct scenario lone_no_op_leaves_no_gap_scenario = {
    .id = "R06",
    .story = "a no-op is the last record of a lone replica",
    .mode = "nopaxos",
    .disk = true,
    .replicas = 1,
    .clients = 1,
    .operations = 20,
    .rules = {{.type = MESSAGE_ORDERED, .seq = SCENARIO_IS(3), .times = 1, .act = SCENARIO_DROP},
	{.when = no_op_is_on_disk, POWER_CUT(R(0))}},
};
TELL(lone_no_op_leaves_no_gap)

/* ---- a recovery that starts over -------------------------------------------------------- */

static bool
is_beyond_slot_2(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	return h->seq > 2 && sim->nodes[2].replica != NULL && replica(sim, 2)->lost;
}

static bool
ended_life_meets_a_commit(struct sim *sim)
{
	return sim->nodes[2].replica != NULL && replica(sim, 2)->lost &&
	       replica(sim, 2)->log.committed == 2 && ended_life_arrives(sim, 2, 0);
}

static bool
new_life_is_on_disk(struct sim *sim)
{
	return !replica(sim, 2)->take.active && !replica(sim, 2)->lives_news && is_on_disk(sim, 2);
}

/* Replica 2 has committed two entries of the log that it fetches when it needs a higher life. */
static const struct scenario abandoned_log_leaves_no_gap_scenario = {
    .id = "R07",
    .story = "a recovery starts over in the middle of a log",
    .mode = "vr",
    .disk = true,
    .operations = 60,
    .horizon_ns = 200 * MS,
    .settings = {.checkpoint_interval = 64},
    .rules = {{.at_ns = 50 * MS,
		  .act = SCENARIO_FAULT,
		  .fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = MS}},
	{.type = VR_PREPARE,
	    .to = R(2),
	    .like = is_beyond_slot_2,
	    .until = 4,
	    .act = SCENARIO_DROP},
	{.after = 1, .when = ended_life_meets_a_commit},
	{.after = 3, .when = new_life_is_on_disk, POWER_CUT(R(2))}},
};
TELL(abandoned_log_leaves_no_gap)

/* ---- a read before the first commit ----------------------------------------------------- */

static const struct scenario lone_replica_reads_its_last_entry_scenario = {
    .id = "R08",
    .story = "a lone replica loses power after a write, and its first message then is a READ",
    .mode = "vr",
    .replicas = 1,
    .clients = 1,
    .disk = true,
    .operations = 200,
    .settings = {.reads = true, .view_timeout_ns = 200 * MS},
    .rules = {{.type = BFT_READ, .act = SCENARIO_DELAY, .amount = 2 * MS},
	{.type = BFT_READ, POWER_CUT(R(0))}},
};
TELL(lone_replica_reads_its_last_entry)

static const struct unit_story stories[] = {
    STORY(early_entry_survives),
    STORY(sibling_state_leaves_no_gap),
    STORY(skipped_records_stay_void),
    STORY(staged_no_op_is_listed),
    STORY(no_ops_that_did_not_fit),
    STORY(lone_no_op_leaves_no_gap),
    STORY(abandoned_log_leaves_no_gap),
    STORY(lone_replica_reads_its_last_entry),
};

UNIT_MAIN("replay", stories)
