/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Scenarios of PBFT in which few replicas know something: that a batch is committed, a checkpoint,
 * or what a new view chose. Checkpoints are eight batches apart.
 */
#ifndef OSKR_TESTS_PBFT_MINORITIES_H
#define OSKR_TESTS_PBFT_MINORITIES_H

#include "tests/protocols/pbft/pbft_fetched.h"

/* ---- A batch that only one replica knows to be committed ------------------------------------- */

static bool
third_has_committed(struct sim *sim)
{
	return machine_of(sim, 2, 0)->committed >= 5;
}

/*
 * Replica 1 tells only replica 2 of its COMMIT for the fifth batch, and crashes for good. Until
 * then the messages of the rule `lost` are lost. Repair must do without a view change.
 */
static inline struct scenario
lone_commit(struct scenario_rule lost)
{
	lost.seq = SCENARIO_IS(5);
	lost.until = 1;
	lost.act = SCENARIO_DROP;
	return (struct scenario){
	    .id = "lone commit",
	    .story = "the others need the votes of the one replica that has committed a batch",
	    .mode = "pbft",
	    .lost = R(1),
	    .window = 1,
	    .horizon_ns = 100 * MS,
	    .rules = {{.when = third_has_committed,
			  .act = SCENARIO_FAULT,
			  .fault = {.kind = FAULT_CRASH, .from = R(1)},
			  .lasting = true},
		{.type = PBFT_COMMIT,
		    .from = R(1),
		    .to = R(0) | R(3),
		    .seq = SCENARIO_IS(5),
		    .act = SCENARIO_DROP},
		{.type = PBFT_DECIDED, .from = R(1), .optional = true, .act = SCENARIO_DROP}, lost},
	    .expect = view_kept,
	};
}

/* ---- A checkpoint that is stable before the own vote ----------------------------------------- */

static bool
is_lost_around_checkpoints(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	if (h->type == BFT_CHECKPOINT)
		return to != 2 && (h->sender == 1 || h->sender == 2);
	return to == 2 && h->seq == 8 && (h->type == PBFT_COMMIT || h->type == PBFT_DECIDED);
}

static bool
third_is_stable(struct sim *sim)
{
	return machine_of(sim, 2, 0)->checkpoints.stable == 8;
}

/* Replicas 0 and 3 lack a vote for the checkpoint, and replica 2 has never cast its own. */
static const struct scenario unvoted_scenario = {
    .id = "unvoted",
    .story = "a checkpoint is stable at a replica that has executed it only tentatively",
    .mode = "pbft",
    .lost = R(1),
    .horizon_ns = 200 * MS,
    .settings = {.tentative = true},
    .rules =
	{
	    {.from = REPLICAS,
		.like = is_lost_around_checkpoints,
		.until = 2,
		.act = SCENARIO_DROP},
	    {.when = third_is_stable,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(1)},
		.lasting = true},
	},
    .expect = view_kept,
};

/* ---- A checkpoint whose batch is tentative at a replica that must vote for it ---------------- */

static bool
is_lost_around_tentative(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	if (h->type == BFT_CHECKPOINT)
		return h->sender == 1 && to != 0;
	return to == 3 && h->seq == 8 && (h->type == PBFT_COMMIT || h->type == PBFT_DECIDED);
}

static bool
first_is_stable(struct sim *sim)
{
	return machine_of(sim, 0, 0)->checkpoints.stable == 8;
}

/* Replica 0 has dropped its log, so only replica 2 can tell replica 3 that batch 8 is committed. */
static const struct scenario unconfirmed_scenario = {
    .id = "unconfirmed",
    .story = "too few replicas can confirm a tentative batch below a checkpoint",
    .mode = "pbft",
    .lost = R(1),
    .horizon_ns = 200 * MS,
    .settings = {.tentative = true},
    .rules =
	{
	    {.from = REPLICAS, .like = is_lost_around_tentative, .until = 2, .act = SCENARIO_DROP},
	    {.when = first_is_stable,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(1)},
		.lasting = true},
	},
    .expect = view_kept,
};

/* ---- A third batch at one sequence number ---------------------------------------------------- */

/* Replica 3 alone prepares a batch in view 0, accepts another in view 1, and misses view 2. */
static bool
is_lost_around_third(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	switch (h->type) {
	case PBFT_PREPARE:
		return h->seq >= 5 && (h->view == 1 || (h->view == 0 && to != 3));
	case PBFT_COMMIT:
		return h->seq >= 5 && h->view < 3;
	case PBFT_VIEW_CHANGE:
		return h->sender == 3 && h->view < 3;
	case PBFT_NEW_VIEW:
		return h->view == 2 && to == 3;
	default:
		return false;
	}
}

static const char *
fourth_view_stays(struct sim *sim)
{
	return machine_of(sim, 0, 0)->me.view == 3 ? NULL : "view 3 was not the last";
}

static const struct scenario third_batch_scenario = {
    .id = "third batch",
    .story = "a new primary needs a batch where it has prepared one and accepted another",
    .mode = "pbft",
    .window = 1,
    .timed = true,
    .rules = {{.from = REPLICAS, .like = is_lost_around_third, .act = SCENARIO_DROP}},
    .expect = fourth_view_stays,
};

/* ---- A checkpoint that only f + 1 replicas have taken ---------------------------------------- */

static bool
tells_of_first_checkpoint(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->type == BFT_CHECKPOINT || h->type == PBFT_NEW_VIEW ||
	       ((h->type == PBFT_COMMIT || h->type == PBFT_DECIDED) && h->seq >= 8);
}

static bool
is_of_last(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->sender == 3;
}

static bool
first_has_entered(struct sim *sim)
{
	return machine_of(sim, 0, 0)->entered.view == 1;
}

/*
 * View 1 starts from a checkpoint of replicas 0 and 1. The others never enter it, and replica 1
 * crashes for good. The next view needs the log of replica 0 below that checkpoint.
 */
static const struct scenario lone_start_scenario = {
    .id = "lone start",
    .story = "one replica is left with the checkpoint that a view started from",
    .mode = "pbft",
    .lost = R(1),
    .horizon_ns = 200 * MS,
    .answered_ns = 2000 * MS,
    .rules =
	{
	    {.from = R(0) | R(1),
		.to = R(2) | R(3),
		.like = tells_of_first_checkpoint,
		.act = SCENARIO_DROP},
	    /* The view is made of replicas 0, 1 and 2. */
	    {.type = PBFT_VIEW_CHANGE,
		.view = SCENARIO_IS(1),
		.to = R(1),
		.like = is_of_last,
		.act = SCENARIO_DROP},
	    {.when = first_has_entered,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(1)},
		.lasting = true},
	},
};

/* ---- A choice of the new view beyond the own log --------------------------------------------- */

enum { CHOICE_START = 32, CHOICE_SEQ = CHOICE_START + 1 };

/*
 * Replica 3 hears nothing until it has entered view 1. Only replica 0 and the liar learn that the
 * batch at CHOICE_SEQ is committed. Nothing prepares in view 1, and view 2 is without replica 0.
 */
static bool
is_lost_around_choice(struct sim *sim, const struct message_header *h, uint16_t to)
{
	bool of_views = h->type == PBFT_VIEW_CHANGE || h->type == PBFT_NEW_VIEW;
	if (to == 3 && !of_views && machine_of(sim, 3, 0)->entered.view == 0)
		return true;
	switch (h->type) {
	case PBFT_PRE_PREPARE:
		return h->view == 1 || h->seq > CHOICE_SEQ;
	case PBFT_PREPARE:
		return h->view == 1 || (to == 3 && h->view == 0);
	case PBFT_COMMIT:
		return to >= 2 && h->seq >= CHOICE_SEQ && h->view < 2;
	case PBFT_DECIDED:
		return h->seq >= CHOICE_SEQ;
	case PBFT_VIEW_CHANGE:
		return h->view == 2 && h->sender == 0;
	default:
		return false;
	}
}

static bool
laggard_has_start(struct sim *sim)
{
	const struct pbft *r = machine_of(sim, 3, 0);
	return r->active && r->me.view == 1 && r->checkpoints.stable == CHOICE_START;
}

static void
empty_batch_is_proposed(struct scenario_letter *l)
{
	l->letter->header->type = PBFT_PRE_PREPARE;
	l->letter->header->view = 1;
	l->letter->header->seq = CHOICE_SEQ;
	l->letter->body_size = 0;
}

static bool
is_of_liar(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->sender == 1;
}

/* The liar says that it has pre-prepared the empty batch in view 1, and nothing else. */
static void
change_has_gone_on(struct scenario_letter *l)
{
	struct view_change_head head = {.stable = CHOICE_START,
	    .life = LIFE_FIRST,
	    .checkpoints_count = 1,
	    .preprepared_count = 1};
	struct view_change_entry entries[] = {
	    {.seq = CHOICE_START}, {.seq = CHOICE_SEQ, .view = 1}};
	memcpy(entries[0].digest32, machine_of(l->sim, 2, 0)->checkpoints.stable32, DIGEST_SIZE);
	memcpy(l->letter->body, &head, sizeof(head));
	memcpy(l->letter->body + sizeof(head), entries, sizeof(entries));
	l->letter->body_size = sizeof(head) + sizeof(entries);
}

static bool
third_view_began(struct sim *sim)
{
	return machine_of(sim, 2, 0)->entered.view == 2 && machine_of(sim, 3, 0)->entered.view == 2;
}

static void
empty_batch_is_voted_for(struct scenario_letter *l)
{
	l->letter->header->type = l->number == 0 ? PBFT_PREPARE : PBFT_COMMIT;
	l->letter->header->view = 2;
	l->letter->header->seq = CHOICE_SEQ;
	l->letter->body_size = 0;
}

/*
 * If replica 3 voted for the liar's proposal, f + 1 replicas would have pre-prepared another batch
 * after the committed one, and view 2 would give that up (decide.c).
 */
static const struct scenario late_choice_scenario = {
    .id = "late choice",
    .story = "a primary contradicts its NEW-VIEW at a replica whose log did not reach so far",
    .mode = "pbft",
    .faulty = R(1),
    .window = 1,
    .horizon_ns = 400 * MS,
    .rules =
	{
	    {.from = REPLICAS, .to = REPLICAS, .like = is_lost_around_choice, .act = SCENARIO_DROP},
	    {.when = laggard_has_start,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(1), .to = R(3)},
		.mutate = empty_batch_is_proposed},
	    {.type = PBFT_VIEW_CHANGE,
		.from = R(1),
		.view = SCENARIO_IS(2),
		.like = is_of_liar,
		.act = SCENARIO_MUTATE,
		.mutate = change_has_gone_on},
	    {.when = third_view_began,
		.act = SCENARIO_FORGE,
		.amount = 2,
		.optional = true,
		.fault = {.from = R(1), .to = R(2) | R(3)},
		.mutate = empty_batch_is_voted_for},
	},
};

#endif
