/* SPDX-License-Identifier: Apache-2.0 */
/* What a PBFT replica must know after a restart. */
#include "protocols/pbft/replica.h"
#include "tests/protocols/pbft/outage_rig.h"

static struct pbft *
machine(const struct sim *sim, uint32_t node)
{
	return node_machine(&sim->nodes[node], 0);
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

TELL(own_copy_lost)

static const struct unit_story stories[] = {
    STORY(own_copy_lost),
    STORY(window_is_on_disk_before_its_votes),
    STORY(fetched_state_is_not_stable_after_a_restart),
    STORY(restarts_between_views_ask_for_the_same_view),
    STORY(first_life_does_not_come_from_the_clock),
};

UNIT_MAIN("pbft outages", stories)
