/* SPDX-License-Identifier: Apache-2.0 */
/* What a PBFT replica must know after a restart. */
#include "protocols/pbft/replica.h"
#include "tests/protocols/pbft/outage_rig.h"

static struct pbft *
machine(const struct sim *sim, uint32_t node)
{
	return node_machine(&sim->nodes[node], 0);
}

static bool
journal_is_on_disk(const struct sim *sim, uint32_t node)
{
	const struct journal *journal = sim->nodes[node].replica->archive.journal;
	return journal_durable(journal) == journal_last(journal);
}

#define BASE (2 * K)
#define SLOT (BASE + 2 * K + 1) /* the first beyond the window of checkpoint BASE */

static bool
is_above_base(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq > BASE;
}

static bool
slot_is_held(struct sim *sim)
{
	const struct slot *s = log_find(machine(sim, 1), SLOT);
	return s != NULL && s->accepted && quorum_count(s->prepares) >= 2;
}

/* The write after that of the votes is slow. */
static bool
window_has_moved(struct sim *sim)
{
	if (machine(sim, 1)->checkpoints.stable == BASE)
		return false;
	sim->nodes[1].disk->options.latency_ns = 2 * MS;
	return true;
}

/* The oracle compares replica 1's VIEW-CHANGE with the COMMIT that it sent before the cut. */
static void
window_is_on_disk_before_its_votes(void)
{
	struct scenario s = {.mode = "pbft",
	    .clients = 2,
	    .operations = 60,
	    .horizon_ns = 400 * MS,
	    .settings = {.view_timeout_ns = 50 * MS},
	    .rules = {
		{.when = slot_is_held},
		{.after = 1, .when = window_has_moved},
		{.type = PBFT_COMMIT, .from = R(1), .seq = SCENARIO_IS(SLOT), .times = 1},
		{.after = 3, POWER_CUT(REPLICAS, MS)},
		{.type = PBFT_NEW_VIEW, .after = 4},
		{.type = BFT_CHECKPOINT,
		    .to = R(1) | R(2),
		    .like = is_above_base,
		    .until = 1,
		    .act = SCENARIO_DROP},
		{.type = BFT_CHECKPOINT,
		    .after = 4,
		    .until = 5,
		    .act = SCENARIO_DROP,
		    .optional = true},
		{.when = disks_make_fast},
	    }};
	outage_tell(&s, 3);
}

/* Only replicas 1, 5 and 6 commit above BASE, and only replica 3 hears of their checkpoint. */
static bool
is_withheld(struct sim *sim, const struct message_header *h, uint16_t to)
{
	uint64_t deaf = 0;
	if (h->type == PBFT_PRE_PREPARE || h->type == PBFT_PREPARE || h->type == PBFT_BATCH)
		deaf = R(3) | R(4);
	if (h->type == PBFT_COMMIT || h->type == PBFT_DECIDED)
		deaf = R(0) | R(2) | R(3) | R(4);
	if (h->type == BFT_CHECKPOINT)
		deaf = R(0) | R(2) | R(4);
	return is_above_base(sim, h, to) && (deaf & R(to)) != 0;
}

static bool
fetched_is_on_disk(struct sim *sim)
{
	return snapshots_whole(sim->nodes[3].replica->archive.snapshots) >= BASE + K;
}

static void
fetched_state_is_not_stable_after_a_restart(void)
{
	struct scenario s = {.mode = "pbft",
	    .faults = 2,
	    .lost = R(5) | R(6),
	    .operations = 60,
	    .horizon_ns = 400 * MS,
	    .settings = {.view_timeout_ns = 200 * MS},
	    .rules = {
		{.when = fetched_is_on_disk, POWER_CUT(R(3), MS)},
		{.after = 1, CRASH_FOR_GOOD(R(5) | R(6))},
		{.from = 0x7f, .like = is_withheld, .until = 2, .act = SCENARIO_DROP},
	    }};
	outage_tell(&s, 1);
}

static const char *
one_view_change(struct sim *sim)
{
	return machine(sim, 0)->me.view == 1 ? NULL : "restarts have raised the view";
}

static void
restarts_between_views_ask_for_the_same_view(void)
{
	struct scenario s = {.mode = "pbft",
	    .operations = 30,
	    .horizon_ns = 200 * MS,
	    .expect = one_view_change,
	    .rules = {
		{.at_ns = 20 * MS,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_PARTITION, .from = R(0), .to = ALL & ~R(0)}},
		{.at_ns = 30 * MS, .every_ns = 20 * MS, .times = 6, POWER_CUT(R(0), MS)},
		{.when = disks_make_fast},
	    }};
	outage_tell(&s, 1);
}

/* Only replicas 0 and 1 commit above BASE in view 0, and they make view 1 with replica 2. */
static bool
is_kept_from_two(struct sim *sim, const struct message_header *h, uint16_t to)
{
	bool decides =
	    h->type == PBFT_COMMIT || h->type == PBFT_DECIDED || h->type == BFT_CHECKPOINT;
	if (h->type == PBFT_VIEW_CHANGE)
		return h->sender == 3 && to == 1;
	return h->type == MESSAGE_BLOCKS || (decides && to >= 2 && is_above_base(sim, h, to));
}

static bool
new_view_is_on_disk(struct sim *sim)
{
	return machine(sim, 2)->entered.view == 1 && journal_is_on_disk(sim, 2) &&
	       machine(sim, 3)->entered.view == 1 && journal_is_on_disk(sim, 3);
}

static const char *
second_view_serves(struct sim *sim)
{
	return machine(sim, 1)->me.view == 1 ? NULL : "the view's checkpoint was not fetched";
}

static void
start_of_view_is_fetched_after_a_restart(void)
{
	struct scenario s = {.mode = "pbft",
	    .lost = R(0),
	    .operations = 40,
	    .horizon_ns = 300 * MS,
	    .settings = {.view_timeout_ns = 100 * MS},
	    .expect = second_view_serves,
	    .rules = {
		{.when = new_view_is_on_disk, POWER_CUT(R(2) | R(3), MS)},
		{.after = 1, CRASH_FOR_GOOD(R(0))},
		{.from = REPLICAS, .like = is_kept_from_two, .until = 1, .act = SCENARIO_DROP},
		{.when = disks_make_fast},
	    }};
	outage_tell(&s, 1);
}

static const char *
life_is_lowest(struct sim *sim)
{
	return machine(sim, 1)->lives.own == 1
		   ? NULL
		   : "a later life could be lower than the unsigned first one";
}

static void
first_life_does_not_come_from_the_clock(void)
{
	struct scenario s = {
	    .mode = "pbft", .operations = 10, .horizon_ns = 50 * MS, .expect = life_is_lowest};
	outage_tell(&s, 1);
}

/* ---- A fetched state that misses the disk ---------------------------------------------- */

/* Replica 3 fetches the state at this checkpoint. The slot after it is contested. */
static uint64_t fetched_seq;

static bool
state_is_stable(struct sim *sim)
{
	return machine(sim, 0)->checkpoints.stable >= fetched_seq;
}

/* Its snapshot takes long, as that of a large state does. */
static bool
snapshot_hangs(struct sim *sim)
{
	struct retention *retention = &sim->nodes[3].replica->archive.retention;
	if (retention->fetched == 0)
		return false;
	retention->next = retention->fetched;
	retention->next_record = UINT64_MAX;
	return true;
}

static bool
commit_is_on_disk(struct sim *sim)
{
	const struct slot *s = log_find(machine(sim, 3), fetched_seq + 1);
	return s != NULL && s->commit_sent && journal_is_on_disk(sim, 3);
}

/* Like earlier releases, whose journals must still open, it counts its COMMIT before the write. */
static void
own_commits_count(struct pbft *r)
{
	if (r->sync.seq == 0)
		return;
	log_find(r, r->sync.seq)->awaited = 0;
	remember_on_synced(r);
}

static bool
decision_is_on_disk(struct sim *sim)
{
	if (sim->nodes[3].replica != NULL)
		own_commits_count(node_machine(&sim->nodes[3], 0));
	return sim->nodes[3].replica != NULL && machine(sim, 3)->executed > fetched_seq &&
	       journal_is_on_disk(sim, 3);
}

static bool
is_above_fetched(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->view == 0 && h->seq > fetched_seq;
}

/* In view 0 replica 1 does not prepare the contested slot, and only replica 3 commits it. */
static bool
is_contested(struct sim *sim, const struct message_header *h, uint16_t to)
{
	bool first = h->seq == fetched_seq + 1 && machine(sim, 0)->me.view == 0;
	if (h->type == PBFT_VIEW_CHANGE)
		return h->sender == 2 && to == 1;
	if (!is_above_fetched(sim, h, to))
		return false;
	if (h->type == PBFT_PREPARE)
		return !first || to == 1;
	return (h->type == PBFT_COMMIT || h->type == PBFT_DECIDED) && (!first || to != 3);
}

static void
claims_withdraw(struct scenario_letter *l)
{
	struct view_change_head *head = (void *)l->letter->body;
	if (l->letter->header->sender != 0)
		return;
	head->prepared_count = 0;
	head->preprepared_count = 0;
	l->letter->body_size =
	    (uint32_t)(sizeof(*head) + head->checkpoints_count * sizeof(struct view_change_entry));
}

/*
 * Replica 3 commits a batch with its own vote, which never leaves, and forgets both in a restart.
 * View 1 decides another batch there. The second restart finds the fetched state, and both batches.
 */
static void
skipped_records_stay_void(void)
{
	struct scenario s = {.mode = "pbft",
	    .clients = 1, /* the batches hold two copies of one request, as the oracle demands */
	    .faulty = R(0),
	    .operations = 60,
	    .horizon_ns = 600 * MS,
	    .settings = {.view_timeout_ns = 100 * MS},
	    .rules = {
		{.when = state_is_stable},
		{.after = 1, .when = snapshot_hangs},
		{.after = 2, .when = decision_is_on_disk, POWER_CUT(R(3), MS)},
		{.after = 3, .type = PBFT_NEW_VIEW},
		{.after = 4, .when = decision_is_on_disk, POWER_CUT(R(3), MS)},
		{.to = R(3), .until = 1, .act = SCENARIO_DROP},
		{.type = PBFT_PRE_PREPARE,
		    .like = is_above_fetched,
		    .until = 2,
		    .act = SCENARIO_DROP},
		{.to = R(3), .like = is_above_fetched, .after = 3, .act = SCENARIO_DROP},
		{.from = REPLICAS, .like = is_contested, .until = 4, .act = SCENARIO_DROP},
		{.type = PBFT_VIEW_CHANGE,
		    .from = R(0),
		    .act = SCENARIO_MUTATE,
		    .mutate = claims_withdraw},
		{.when = disks_make_fast},
	    }};
	fetched_seq = 4 * K;
	outage_tell(&s, 1);
}

/* After the restart the log still holds the slot, but a VIEW-CHANGE does not reach that far. */
static void
votes_beyond_the_window_are_void(void)
{
	struct scenario s = {.mode = "pbft",
	    .operations = 60,
	    .horizon_ns = 600 * MS,
	    .settings = {.view_timeout_ns = 100 * MS},
	    .rules = {
		{.when = state_is_stable},
		{.after = 1, .when = snapshot_hangs},
		{.after = 2, .when = commit_is_on_disk, POWER_CUT(R(3), MS)},
		{.after = 3, .type = PBFT_NEW_VIEW},
		{.to = R(3), .until = 1, .act = SCENARIO_DROP},
		{.type = PBFT_PRE_PREPARE,
		    .like = is_above_fetched,
		    .until = 2,
		    .act = SCENARIO_DROP},
		{.type = PBFT_COMMIT,
		    .from = REPLICAS & ~R(3),
		    .like = is_above_fetched,
		    .act = SCENARIO_DROP},
		{.type = MESSAGE_BLOCKS, .after = 3, .until = 4, .act = SCENARIO_DROP},
		{.when = disks_make_fast},
	    }};
	fetched_seq = 2 * K;
	outage_tell(&s, 1);
}

/* ---- A fetched state far above the stable checkpoint ----------------------------------- */

static bool
compaction_is_requested(struct sim *sim)
{
	if (!decision_is_on_disk(sim))
		return false;
	sim->nodes[3].replica->archive.retention.requested = true;
	return true;
}

static bool
journal_is_compacted(struct sim *sim)
{
	const struct retention *retention = &sim->nodes[3].replica->archive.retention;
	return !retention->requested && retention->phase == RETENTION_IDLE;
}

static bool
replay_is_checked(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)h;
	(void)to;
	if (machine(sim, 3)->executed <= fetched_seq)
		sim_fail(sim, "restart: replica 3 has forgotten a batch that it answered");
	return true;
}

/* The batches that it still prepares make a restatement look complete to the engine. */
static bool
is_decision_missed(struct sim *sim, const struct message_header *h, uint16_t to)
{
	bool early = h->type == BFT_CHECKPOINT && h->seq < fetched_seq;
	return is_above_base(sim, h, to) &&
	       (early || h->type == PBFT_COMMIT || h->type == PBFT_DECIDED);
}

static bool
snapshot_is_whole(struct sim *sim)
{
	return snapshots_whole(sim->nodes[3].replica->archive.snapshots) >= fetched_seq;
}

/* Replica 3 fetches a state for which it gets no quorum, restarts, and executes on top of it. */
static void
batches_above_a_fetched_state_survive_compaction(void)
{
	struct scenario s = {.mode = "pbft",
	    .faults = 2,
	    .operations = 100,
	    .horizon_ns = 1200 * MS,
	    .settings = {.view_timeout_ns = 200 * MS},
	    .rules = {
		{.when = state_is_stable},
		{.after = 1, .when = snapshot_is_whole, POWER_CUT(R(3), MS)},
		{.after = 2, .when = compaction_is_requested},
		{.after = 3, .when = journal_is_compacted, POWER_CUT(R(3), MS)},
		{.after = 4, .type = PBFT_STATUS, .from = R(3), .like = replay_is_checked},
		{.to = R(3), .like = is_decision_missed, .until = 2, .act = SCENARIO_DROP},
		{.type = BFT_CHECKPOINT,
		    .from = 0x70,
		    .to = R(3),
		    .until = 5,
		    .act = SCENARIO_DROP},
		{.when = disks_make_fast},
	    }};
	fetched_seq = BASE + 3 * K;
	outage_tell(&s, 1);
}

/* ---- A wrong clock --------------------------------------------------------------------- */

static bool
is_of_first_views(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->view < 4;
}

/* Four failed views take 15 timeouts. Replica 0 leads the fifth, which could take 16. */
static void
wrong_clock_gets_no_long_timeout(void)
{
	static const struct fault behind = {.kind = FAULT_WALL_CLOCK,
	    .from = R(0),
	    .end_ns = FAULT_NEVER,
	    .amount = (uint64_t)INT64_C(-3600000000)};
	struct scenario s = {.mode = "pbft",
	    .lost = R(0),
	    .timed = true,
	    .operations = 20,
	    .horizon_ns = 340 * MS,
	    .timeouts_max = 6,
	    .planned = &behind,
	    .planned_count = 1,
	    .rules = {
		{.type = PBFT_PREPARE, .like = is_of_first_views, .act = SCENARIO_DROP},
		{.when = disks_make_fast},
	    }};
	outage_tell(&s, 1);
}

/* ---- The primary's own copy ------------------------------------------------------------ */

/* As when its receive queue is full. */
static bool
own_proposal_is_dropped(struct sim *sim)
{
	const struct pbft *r = node_machine(&sim->nodes[0], 0);
	static uint64_t dropped;
	if (r->proposed == r->accepted_max || r->proposed == dropped)
		return false;
	dropped = r->proposed;
	node_inbox_clear(&sim->nodes[0]);
	return true;
}

static const struct scenario own_copy_lost_scenario = {
    .id = "own copy lost",
    .story = "a primary that the quorum needs loses its copies of its proposals",
    .mode = "pbft",
    .lost = R(3),
    .rules =
	{
	    {.act = SCENARIO_FAULT, .lasting = true, .fault = {.kind = FAULT_CRASH, .from = R(3)}},
	    {.at_ns = 100 * MS, .when = own_proposal_is_dropped, .times = 8},
	},
    .expect = view_kept,
};

static const struct scenario all_copies_lost_scenario = {
    .id = "all copies lost",
    .story = "a proposal reaches nobody, not even its primary",
    .mode = "pbft",
    .rules =
	{
	    {.type = PBFT_PRE_PREPARE,
		.to = REPLICAS & ~R(0),
		.at_ns = 100 * MS,
		.times = 3,
		.act = SCENARIO_DROP},
	    {.after = 1, .when = own_proposal_is_dropped},
	},
    .expect = view_kept,
};

/* Empties the node's receive queue if a message of this type to itself waits there. */
static bool
own_copy_drop(struct sim_node *node, uint8_t type)
{
	const struct sim_unit *unit = &node->units[0];
	for (uint32_t i = 0; i < unit->inbox_count; i++) {
		uint32_t at = (unit->inbox_first + i) % SIM_INBOX_MAX;
		const struct message_header *h = (const void *)unit->inbox[at]->data;
		if (unit->inbox_own[at] && h->type == type) {
			node_inbox_clear(node);
			return true;
		}
	}
	return false;
}

static bool
view_ends_without_own_copies(struct sim *sim)
{
	own_copy_drop(&sim->nodes[0], PBFT_PRE_PREPARE);
	return machine(sim, 0)->me.view > 0;
}

/* No view can choose or drop replica 2's batch, unless the primary has it in Q, too. */
static const struct scenario own_copy_late_scenario = {
    .id = "own copy late",
    .story = "a primary leaves its view before it gets its copy of a batch that one has prepared",
    .mode = "pbft",
    .lost = R(3),
    .operations = 30,
    .horizon_ns = 200 * MS,
    .answered_ns = 5000 * MS,
    .rules =
	{
	    {.when = view_ends_without_own_copies},
	    {.type = PBFT_PRE_PREPARE, .to = R(1), .until = 1, .act = SCENARIO_DROP},
	    {.type = PBFT_PREPARE, .from = R(3), .to = R(0) | R(1), .act = SCENARIO_DROP},
	    {.type = PBFT_COMMIT, .from = R(2), .times = 1},
	    {.after = 4, CRASH_FOR_GOOD(R(3))},
	},
};

static bool
own_new_view_is_dropped(struct sim *sim)
{
	return own_copy_drop(&sim->nodes[1], PBFT_NEW_VIEW);
}

static bool
new_view_is_checked(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct new_view_head *head = (const void *)(h + 1);
	(void)to;
	if (head->members != (REPLICAS & ~R(3)))
		sim_fail(sim, "view change: replica 1 signs a second NEW-VIEW for view 1");
	return true;
}

/* With a liar's help, backups could prepare different batches after different NEW-VIEWs. */
static const struct scenario new_view_once_scenario = {
    .id = "new view once",
    .story = "another VIEW-CHANGE reaches a primary before the copy of its NEW-VIEW",
    .mode = "pbft",
    .operations = 30,
    .horizon_ns = 200 * MS,
    .rules =
	{
	    {.when = own_new_view_is_dropped},
	    {.type = PBFT_PRE_PREPARE, .view = SCENARIO_IS(0), .act = SCENARIO_DROP},
	    {.type = PBFT_VIEW_CHANGE,
		.from = R(3),
		.to = R(1),
		.act = SCENARIO_DELAY,
		.amount = MS / 4},
	    {.type = PBFT_NEW_VIEW, .view = SCENARIO_IS(1), .like = new_view_is_checked},
	},
};

/* With unordered reads a write needs q replies: those of all three replicas that are left. */
static const struct scenario reply_lost_scenario = {
    .id = "reply lost",
    .story = "a reply is lost of a replica that the quorum needs, and that clients do not reach",
    .mode = "pbft",
    .lost = R(3),
    .operations = 60,
    .horizon_ns = 200 * MS,
    .answered_ns = 1000 * MS,
    .settings = {.reads = true},
    .rules =
	{
	    {CRASH_FOR_GOOD(R(3))},
	    {.from = CLIENTS, .to = R(2), .lasting = true, .act = SCENARIO_DROP},
	    {.from = R(2), .to = CLIENTS, .times = 10, .act = SCENARIO_DROP},
	},
};

/* A reminder covers one request per quarter of a view timeout, and so prevents a view change. */
static const struct scenario relays_are_lost_scenario = {
    .id = "relays lost",
    .story = "many clients do not reach the primary, and their relayed requests are lost",
    .mode = "pbft",
    .clients = 100,
    .operations = 100,
    .horizon_ns = 200 * MS,
    .answered_ns = 1000 * MS,
    .settings = {.view_timeout_ns = 200 * MS},
    .rules =
	{
	    {.from = CLIENTS, .to = R(0), .lasting = true, .act = SCENARIO_DROP},
	    {.type = MESSAGE_REQUEST, .from = REPLICAS, .times = 150, .act = SCENARIO_DROP},
	},
};

TELL(relays_are_lost)
TELL(reply_lost)
TELL(own_copy_lost)
TELL(all_copies_lost)
TELL(own_copy_late)
TELL(new_view_once)

static const struct unit_story stories[] = {
    STORY(relays_are_lost),
    STORY(reply_lost),
    STORY(own_copy_lost),
    STORY(all_copies_lost),
    STORY(own_copy_late),
    STORY(new_view_once),
    STORY(wrong_clock_gets_no_long_timeout),
    STORY(window_is_on_disk_before_its_votes),
    STORY(fetched_state_is_not_stable_after_a_restart),
    STORY(votes_beyond_the_window_are_void),
    STORY(skipped_records_stay_void),
    STORY(batches_above_a_fetched_state_survive_compaction),
    STORY(restarts_between_views_ask_for_the_same_view),
    STORY(start_of_view_is_fetched_after_a_restart),
    STORY(first_life_does_not_come_from_the_clock),
};

UNIT_MAIN("pbft outages", stories)
