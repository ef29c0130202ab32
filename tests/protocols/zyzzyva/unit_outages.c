/* SPDX-License-Identifier: Apache-2.0 */
/* What a Zyzzyva replica must know after a restart. */
#include "protocols/zyzzyva/replica.h"
#include "tests/protocols/pbft/outage_rig.h"

static struct zyzzyva *
machine(const struct sim *sim, uint32_t node)
{
	return node_machine(&sim->nodes[node], 0);
}

static bool
journal_judge(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	if (journal_durable(sim->nodes[h->sender].replica->archive.journal) == 0)
		sim_fail(sim, "an ORDER-REQ leaves a primary whose journal is empty");
	return true;
}

static void
first_order_waits_for_the_journal(void)
{
	static const struct fault slow = {
	    .kind = FAULT_SLOW_DISK, .end_ns = MS / 10, .from = R(0), .amount = 5 * MS};
	struct scenario s = {.mode = "zyzzyva",
	    .planned = &slow,
	    .planned_count = 1,
	    .operations = 20,
	    .horizon_ns = MS / 10,
	    .settings = {.view_timeout_ns = 200 * MS},
	    .rules = {
		{.type = ZYZZYVA_ORDER_REQ, .like = journal_judge, .lasting = true},
	    }};
	outage_tell(&s, 6);
}

static bool
others_are_stable(struct sim *sim)
{
	return machine(sim, 1)->stable == K;
}

static bool
checkpoint_is_adopted(struct sim *sim)
{
	return machine(sim, 0)->stable == K && machine(sim, 0)->figures.transfers > 0;
}

static bool
is_above_checkpoint(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq > K;
}

static bool
speaks_in_next_view(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->view >> BFT_REPLY_SHIFT > 0 && (h->view & BFT_REPLY_TENTATIVE) != 0;
}

static bool
primary_is_down(struct sim *sim)
{
	return !sim->nodes[0].up;
}

static bool
memory_judge(struct sim *sim)
{
	if (sim->nodes[0].up && machine(sim, 0)->active_view == 0)
		sim_fail(sim, "replica 0 has forgotten a view in which it answered");
	return sim->nodes[0].up;
}

/*
 * A primary that is cut off executes a request at a checkpoint. The next view orders the client's
 * retry there: the same state with another history, which the old primary's journal lacks.
 */
static void
history_adopted_without_a_transfer_is_on_disk(void)
{
	struct scenario s = {.mode = "zyzzyva",
	    .clients = 2,
	    .operations = 20,
	    .horizon_ns = 1000 * MS,
	    .rules = {
		{.type = ZYZZYVA_ORDER_REQ,
		    .view = SCENARIO_IS(0),
		    .seq = SCENARIO_IS(K),
		    .act = SCENARIO_DROP},
		{.when = others_are_stable},
		{.when = checkpoint_is_adopted},
		{.type = MESSAGE_REPLY, .from = R(0), .after = 3, .like = speaks_in_next_view},
		{.after = 4, POWER_CUT(R(0), MS)},
		{.after = 5, .when = primary_is_down},
		{.after = 6, .when = memory_judge},
		{.to = R(0), .after = 1, .until = 2, .act = SCENARIO_DROP},
		{.type = ZYZZYVA_CERTIFICATE,
		    .to = R(0),
		    .until = 3,
		    .act = SCENARIO_DROP,
		    .optional = true},
		{.from = REPLICAS,
		    .to = REPLICAS,
		    .like = is_above_checkpoint,
		    .until = 3,
		    .act = SCENARIO_DROP,
		    .optional = true},
		{.when = disks_make_fast},
	    }};
	outage_tell(&s, 6);
}

static const struct unit_story stories[] = {
    STORY(first_order_waits_for_the_journal),
    STORY(history_adopted_without_a_transfer_is_on_disk),
};

UNIT_MAIN("zyzzyva outages", stories)
