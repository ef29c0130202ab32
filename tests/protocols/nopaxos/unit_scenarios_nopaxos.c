/* SPDX-License-Identifier: Apache-2.0 */
/* NOPaxos by itself: the scenarios of nopaxos_scripts.h. */
#include "tests/protocols/nopaxos/nopaxos_scripts.h"

#include "protocols/nopaxos/nopaxos.h"

/* As if a follower had fetched a state after days away. It must not visit each slot below. */
static const char *
fetched_slots_are_skipped(struct sim *sim)
{
	struct vr *r = node_machine(&sim->nodes[1], 0);
	const struct log before = r->log;
	r->log.last = r->log.committed = 1ull << 50;
	r->log.first = r->log.last + 1;
	nopaxos_answer(r, NULL);
	bool owes = nopaxos_owes(r);
	r->log = before;
	return owes ? "it still owes replies" : NULL;
}

static const struct scenario far_behind_scenario = {
    .id = "N16",
    .story = "a follower owes no replies for the slots of a state",
    .mode = "nopaxos",
    .operations = 10,
    .horizon_ns = 10 * MS,
    .expect = fetched_slots_are_skipped,
};

/* Would the leader deliver during a pause, if so many of its last slots were undelivered? */
static bool
delivers_in_a_pause(struct vr *r, uint64_t slots)
{
	const struct apply before = r->apply;
	r->apply.delivered = r->apply.executed = r->log.last - slots;
	apply_pace_charge(&r->apply, 1);
	bool due = sequenced_is_due(r);
	r->apply = before;
	return due;
}

static const char *
pause_ends_after_an_interval(struct sim *sim)
{
	struct vr *r = node_machine(&sim->nodes[0], 0);
	r->me.config.reorder_ns = 0;
	if (delivers_in_a_pause(r, r->interval))
		return "a service's pause ends early";
	r->me.config.reorder_ns = MS;
	if (delivers_in_a_pause(r, r->interval - 1))
		return "a benchmark's pause ends early";
	return delivers_in_a_pause(r, r->interval) ? NULL : "a benchmark's pause goes on";
}

static const struct scenario pause_ends_scenario = {
    .id = "N20",
    .story = "in a benchmark, a pause ends once a checkpoint interval is undelivered",
    .mode = "nopaxos",
    .operations = 20,
    .horizon_ns = 10 * MS,
    .expect = pause_ends_after_an_interval,
};

/* View 0 ends at slot 12. Slot 25 fits a log that has executed 12, but not one at checkpoint 8. */
enum { LAST_OF_VIEW_0 = 12, NO_OP_SLOT = 25 };

static const struct vr *
replica(const struct sim *sim, uint16_t node)
{
	return node_machine(&sim->nodes[node], 0);
}

static bool
is_beyond_view_0(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq > LAST_OF_VIEW_0;
}

static bool
no_op_is_committed(struct sim *sim)
{
	return replica(sim, 1)->log.committed >= NO_OP_SLOT;
}

static bool
follower_takes_the_log(struct sim *sim)
{
	return replica(sim, 2)->take.active;
}

static bool
follower_fetches_a_state(struct sim *sim)
{
	return replica(sim, 2)->apply.moving;
}

static bool
follower_has_given_up(struct sim *sim)
{
	return !follower_fetches_a_state(sim);
}

/*
 * Replica 2 fetches view 1's log, and gets a late request where that has a no-op. It cancels a
 * state transfer and so returns to its checkpoint, from where the no-op's slot does not fit.
 * Node 4 is the sequencer.
 */
static const struct scenario noop_out_of_reach_scenario = {
    .id = "N17",
    .story = "a late request waits at a no-op's slot while a transfer is cancelled",
    .mode = "nopaxos",
    .clients = 1,
    .operations = 100,
    .horizon_ns = 600 * MS,
    .rules =
	{
	    {.from = R(4), VIEW(0), .like = is_beyond_view_0, .act = SCENARIO_DROP},
	    {.when = no_op_is_committed},
	    {.type = VR_START_VIEW, .to = R(2), .until = 2, .act = SCENARIO_DROP},
	    {.after = 2, .when = follower_takes_the_log},
	    {.type = MESSAGE_ORDERED,
		VIEW(1),
		.seq = SCENARIO_IS(NO_OP_SLOT - LAST_OF_VIEW_0),
		.act = SCENARIO_HOLD,
		.amount = 4},
	    {.when = follower_fetches_a_state},
	    {.type = VR_PREPARE,
		.to = R(2),
		.seq = SCENARIO_IS(LAST_OF_VIEW_0 + 1),
		.act = SCENARIO_HOLD,
		.amount = 6},
	    {.after = 6, .when = follower_has_given_up},
	    {.from = R(2), .after = 6, .until = 8, .act = SCENARIO_DROP},
	},
};

enum { OLD_SESSION = 1000 };

/* A sequencer has no keys, so the first SESSION can stand in for one of an earlier cluster. */
static bool
becomes_old_session(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	((struct message_header *)h)->view = OLD_SESSION;
	return true;
}

static const struct fault replica_2_is_down = {
    .kind = FAULT_CRASH, .from = R(2), .end_ns = TIME_NEVER};

/* With one replica down, too few ask that view's leader for it to go there. */
static const struct scenario old_session_scenario = {
    .id = "N18",
    .story = "a new cluster finds its sequencer in the session of an earlier one",
    .mode = "nopaxos",
    .operations = 20,
    .horizon_ns = 10 * MS,
    .answered_ns = 200 * MS,
    .lost = R(2),
    .views_max = OLD_SESSION + 3,
    .planned = &replica_2_is_down,
    .planned_count = 1,
    .rules = {{.type = MESSAGE_SESSION, VIEW(0), .like = becomes_old_session, .times = 1}},
};

static bool
is_probe(struct sim *sim, const struct message_header *h, uint16_t to)
{
	struct sequencer_order order;
	memcpy(&order, h->digest, sizeof(order));
	(void)to;
	return replica(sim, h->sender)->active &&
	       sequenced_of(replica(sim, h->sender))->life != 0 &&
	       order.admission == SEQUENCER_UNCHANGED;
}

/* Otherwise it would pass for deaf, and each view would be cut short. */
static const struct scenario idle_sequencer_scenario = {
    .id = "N22",
    .story = "nothing commits and no client reaches the sequencer, so the leader writes to it",
    .mode = "nopaxos",
    .clients = 2,
    .operations = 20,
    .horizon_ns = 3000 * MS,
    .rules =
	{
	    {.type = MESSAGE_ORDERED, .to = R(0)},
	    {.type = MESSAGE_REQUEST, .to = S(0), .after = 1, .until = 5, .act = SCENARIO_DROP},
	    {.type = VR_PREPARE_OK, .until = 5, .act = SCENARIO_DROP},
	    {.type = VR_START_VIEW, .view = SCENARIO_IS(7)},
	    {.type = MESSAGE_SESSION, .after = 4, .like = is_probe},
	},
};

/* Once replica 0 is ahead of the others, it loses the checkpoint that it would roll back to. */
static bool
leader_cannot_undo(struct sim *sim)
{
	struct executor *executor = &sim->nodes[0].replica->executor;
	if (replica(sim, 0)->apply.executed < LAST_OF_VIEW_0 + 3)
		return false;
	executor_release(executor, executor_position(executor));
	return true;
}

static bool
is_no_start_view(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->type != VR_START_VIEW;
}

static bool
leader_is_stranded(struct sim *sim)
{
	return replica(sim, 0)->stranded;
}

/* After its pause, replica 0 finds clients' retries and the START-VIEW in one burst. */
static const struct scenario stranded_scenario = {
    .id = "N19",
    .story = "an ousted leader is asked for a result that it fails to undo",
    .mode = "nopaxos",
    .operations = 60,
    .horizon_ns = 200 * MS,
    .rules =
	{
	    {.type = MESSAGE_ORDERED,
		.to = R(1) | R(2),
		VIEW(0),
		.like = is_beyond_view_0,
		.act = SCENARIO_DROP},
	    {.when = leader_cannot_undo,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_PAUSE, .from = R(0), .end_ns = 80 * MS}},
	    {.when = leader_is_stranded},
	    {.from = R(0), .to = R(1) | R(2), .after = 1, .until = 3, .act = SCENARIO_DROP},
	    {.from = R(1) | R(2) | S(0),
		.after = 2,
		.until = 3,
		.to = R(0) | CLIENT_NODE(0) | CLIENT_NODE(1),
		.like = is_no_start_view,
		.act = SCENARIO_DROP},
	    {.from = CLIENT_NODE(0),
		.to = R(1) | R(2) | S(0),
		.after = 2,
		.until = 3,
		.act = SCENARIO_DROP},
	},
};

static bool
is_final(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	struct cft_mark mark;
	bool has_body = h->size > sizeof(*h) + proof_size(h->proof, sim->replicas_count);
	memcpy(&mark, has_body ? (const uint8_t *)(h + 1) : h->digest, sizeof(mark));
	return mark.slot == 0;
}

/* The other clients keep the leader ahead of its commit-number. The last rule must fire. */
static const struct scenario leader_alone_scenario = {
    .id = "N21",
    .story = "a client that hears only a busy leader is answered",
    .mode = "nopaxos",
    .fifo = true,
    .operations = 1500,
    .horizon_ns = 300 * MS,
    .settings = {.checkpoint_interval = 64},
    .rules =
	{
	    {.type = VR_PREPARE_OK, .act = SCENARIO_DELAY, .amount = 3 * MS},
	    {.from = R(1) | R(2), .to = CLIENT_NODE(0), .at_ns = 50 * MS, .act = SCENARIO_DROP},
	    {.type = MESSAGE_REPLY,
		.from = R(0),
		.to = CLIENT_NODE(0),
		.after = 2,
		.like = is_final},
	},
};

TELL(drop_follower)
TELL(drop_leader)
TELL(drop_all)
TELL(reordered)
TELL(last_lost)
TELL(gap_alone)
TELL(noop_kept)
TELL(noop_older)
TELL(two_slots)
TELL(noop_evicted)
TELL(noop_evicted_change)
TELL(noop_out_of_reach)
TELL(ousted)
TELL(stranded)
TELL(leader_alone)
TELL(sequencer_gone)
TELL(sequencer_restarts)
TELL(session_twice)
TELL(old_session)
TELL(idle_sequencer)
TELL(both_gone)
TELL(noop_on_disk)
TELL(behind)
TELL(far_behind)
TELL(pause_ends)
TELL(batch_answered)
TELL(batch_lost)
TELL(batch_bad_follower)
TELL(batch_bad_leader)
TELL(batch_bad)

static const struct unit_story stories[] = {
    STORY(drop_follower),
    STORY(drop_leader),
    STORY(drop_all),
    STORY(reordered),
    STORY(last_lost),
    STORY(gap_alone),
    STORY(noop_kept),
    STORY(noop_older),
    STORY(two_slots),
    STORY(noop_evicted),
    STORY(noop_evicted_change),
    STORY(noop_out_of_reach),
    STORY(ousted),
    STORY(stranded),
    STORY(leader_alone),
    STORY(sequencer_gone),
    STORY(sequencer_restarts),
    STORY(session_twice),
    STORY(old_session),
    STORY(idle_sequencer),
    STORY(both_gone),
    STORY(noop_on_disk),
    STORY(behind),
    STORY(far_behind),
    STORY(pause_ends),
    STORY(batch_answered),
    STORY(batch_lost),
    STORY(batch_bad_follower),
    STORY(batch_bad_leader),
    STORY(batch_bad),
};

UNIT_MAIN("scenarios_nopaxos", stories)
