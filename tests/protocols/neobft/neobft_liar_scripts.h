/* SPDX-License-Identifier: Apache-2.0 */
/*
 * NeoBFT's cases with a replica that lies, or that has forgotten what it said: each shows what one
 * rule is for. Told like those of neobft_scripts.h.
 */
#ifndef OSKR_TESTS_NEOBFT_LIAR_SCRIPTS_H
#define OSKR_TESTS_NEOBFT_LIAR_SCRIPTS_H

#include "tests/protocols/neobft/neobft_scripts.h"

#include "protocols/neobft/replica.h"

/* ---- leaders and answers ------------------------------------------------- */

/* What it proposes is a log without what clients have been told of. */
static inline void
start_early(struct scenario_letter *l)
{
	struct message_header *h = l->letter->header;
	h->seq -= h->seq < 4 ? h->seq : 4;
}

static const struct scenario leader_cuts_scenario = {
    .id = "NeoBFT leader cuts",
    .story = "a leader lets the log end before what was answered last",
    .mode = "neobft",
    .clients = 24,
    .operations = 1000,
    .settings = {.checkpoint_interval = 64},
    .faulty = R(1),
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 3 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	    {.type = NEOBFT_VIEW_START,
		.from = R(1),
		.act = SCENARIO_MUTATE,
		.mutate = start_early},
	},
    .expect = view_moved,
};

static inline void
deny(struct scenario_letter *l)
{
	l->letter->header->seq = 1;
}

/* It answers together with one correct replica, and then knows of nothing. */
static const struct scenario denied_scenario = {
    .id = "NeoBFT denied",
    .story = "f + 1 replicas answer, and one of them denies it",
    .mode = "neobft",
    .clients = 24,
    .operations = 1000,
    .settings = {.checkpoint_interval = 64},
    .faulty = R(3),
    .rules =
	{
	    {.type = MESSAGE_ORDERED,
		.to = R(1) | R(2),
		.at_ns = 100 * MS,
		.until = 2,
		.act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.at_ns = 110 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	    {.type = NEOBFT_VIEW_CHANGE, .from = R(3), .act = SCENARIO_MUTATE, .mutate = deny},
	    {.type = NEOBFT_VIEW_CHANGE,
		.from = R(0),
		VIEW(1),
		.act = SCENARIO_DELAY,
		.amount = 15 * MS},
	},
    .expect = view_moved,
};

/* To each another one: none gets q. */
static inline void
start_apart(struct scenario_letter *l)
{
	struct offer offer;
	memcpy(&offer, l->letter->header->digest, sizeof(offer));
	offer.number += l->to;
	memcpy(l->letter->header->digest, &offer, sizeof(offer));
}

/* ... and says to each that it confirms that. */
static inline void
confirm_apart(struct scenario_letter *l)
{
	struct start start;
	memcpy(&start, l->letter->body, sizeof(start));
	start.number += l->to;
	memcpy(l->letter->body, &start, sizeof(start));
}

static const struct scenario leader_forks_scenario = {
    .id = "NeoBFT leader forks",
    .story = "a leader proposes another beginning to each replica",
    .mode = "neobft",
    .clients = 24,
    .operations = 1000,
    .faulty = R(1),
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 3 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	    {.type = NEOBFT_VIEW_START,
		.from = R(1),
		.act = SCENARIO_MUTATE,
		.mutate = start_apart},
	    {.type = NEOBFT_VIEW_CONFIRM,
		.from = R(1),
		VIEW(1),
		.act = SCENARIO_MUTATE,
		.mutate = confirm_apart},
	},
    .expect = view_moved,
};

static inline const char *
one_view_serves(struct sim *sim)
{
	return view_of_some(sim) > 1 ? "a view without use" : view_moved(sim);
}

/*
 * Replica 3 lets 0 alone believe in the next checkpoint, and denies it in each view change. If 0
 * took that for stable it could not go back, and without it and 3 the others are too few.
 */
static const struct scenario checkpoint_denied_scenario = {
    .id = "NeoBFT checkpoint denied",
    .story = "f + 1 replicas have a checkpoint, and one of them denies it ever after",
    .mode = "neobft",
    .clients = 24,
    .operations = 1000,
    .faulty = R(3),
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 110 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	    {.type = MESSAGE_ORDERED,
		.to = R(1) | R(2),
		.at_ns = 100 * MS,
		.until = 1,
		.act = SCENARIO_DROP},
	    {.type = NEOBFT_SYNC,
		.from = R(3),
		.to = R(1) | R(2),
		.at_ns = 100 * MS,
		.act = SCENARIO_DROP,
		.lasting = true},
	    {.type = NEOBFT_STABLE,
		.from = R(3),
		.to = R(1) | R(2),
		.act = SCENARIO_DROP,
		.lasting = true,
		.optional = true},
	    {.type = NEOBFT_VIEW_CHANGE,
		.from = R(3),
		.act = SCENARIO_MUTATE,
		.mutate = deny,
		.lasting = true},
	    {.type = NEOBFT_VIEW_CONFIRM, .from = R(3), .act = SCENARIO_DROP, .lasting = true},
	    {.type = NEOBFT_VIEW_START,
		.from = R(3),
		.act = SCENARIO_DROP,
		.lasting = true,
		.optional = true},
	    /* What it denies is heard before what the other one says. */
	    {.type = NEOBFT_VIEW_CHANGE,
		.from = R(0),
		.act = SCENARIO_DELAY,
		.amount = 15 * MS,
		.lasting = true},
	},
    .expect = one_view_serves,
};

/* ---- lost memory --------------------------------------------------------- */

/*
 * Replicas 0, 2 and 3 answer what 1 lacks, who leads next. Then 0 forgets that, and 2 denies it: if
 * 0 had a say now, the next view would begin without those answers.
 */
static const struct scenario forgotten_scenario = {
    .id = "NeoBFT forgotten",
    .story = "one who has answered loses its memory, and another denies it",
    .mode = "neobft",
    .clients = 24,
    .operations = 1000,
    .settings = {.checkpoint_interval = 1024},
    .faulty = R(2),
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 115 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	    {.act = SCENARIO_FAULT,
		.at_ns = 104 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = R(0), .end_ns = 1 * MS}},
	    {.type = MESSAGE_ORDERED,
		.to = R(1),
		.at_ns = 100 * MS,
		.until = 6,
		.act = SCENARIO_DROP},
	    {.type = MESSAGE_ORDERED, .to = R(0), .after = 2, .until = 1, .act = SCENARIO_DROP},
	    {.type = NEOBFT_VIEW_CHANGE, .from = R(2), .act = SCENARIO_MUTATE, .mutate = deny},
	    {.type = NEOBFT_VIEW_CHANGE,
		.from = R(3),
		VIEW(1),
		.act = SCENARIO_DELAY,
		.amount = 15 * MS},
	},
    .expect = view_moved,
};

/* A liar confirms whatever replica 1 does. */
static inline void
confirm_too(struct scenario_letter *l)
{
	const struct neobft *second = node_machine(&l->sim->nodes[1], 0);
	struct message_header *h = l->letter->header;
	h->type = NEOBFT_VIEW_CONFIRM;
	h->view = second->made.rank - 1;
	h->seq = second->made.seq;
	memcpy(l->letter->body, &second->made, sizeof(second->made));
	l->letter->body_size = sizeof(second->made);
	l->letter->proof = PROOF_SIGNATURE;
}

/*
 * Replica 0 alone leaves view 0, and forgets that. It recovers there, and answers together with 2
 * and 3 what 1 lacks, who leads next; then 3 denies that. What 0 has said in its former life would
 * be enough for a view without those answers.
 */
static const struct scenario former_stand_scenario = {
    .id = "NeoBFT former stand",
    .story = "one leaves a view, forgets that, recovers there and answers",
    .mode = "neobft",
    .clients = 24,
    .operations = 2000,
    .settings = {.checkpoint_interval = 1024},
    .faulty = R(3),
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 300 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	    /* Three lack the sequencer for a while, and complain to replica 0 alone. */
	    {.type = NEOBFT_VIEW_CHANGE,
		.from = R(0),
		.to = R(1),
		VIEW(1),
		.times = 1,
		.act = SCENARIO_COUNT},
	    {.from = S(0),
		.to = R(0) | R(1) | R(3),
		.at_ns = 50 * MS,
		.until = 2,
		.act = SCENARIO_DROP},
	    {.type = NEOBFT_WISH, .to = R(1) | R(2) | R(3), .until = 1, .act = SCENARIO_DROP},
	    {.type = NEOBFT_WISH, .to = R(0), .after = 2, .until = 1, .act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.after = 2,
		.fault = {.kind = FAULT_AMNESIA, .from = R(0), .end_ns = 1 * MS}},
	    {.type = MESSAGE_ORDERED,
		.to = R(1),
		.at_ns = 290 * MS,
		.until = 9,
		.act = SCENARIO_DROP},
	    {.type = NEOBFT_VIEW_CHANGE, .from = R(3), .act = SCENARIO_MUTATE, .mutate = deny},
	    {.type = NEOBFT_VIEW_CHANGE,
		.from = R(0) | R(2),
		VIEW(1),
		.at_ns = 300 * MS,
		.act = SCENARIO_DELAY,
		.amount = 15 * MS},
	    {.type = NEOBFT_VIEW_CONFIRM,
		.from = R(1),
		.to = R(3),
		VIEW(1),
		.times = 1,
		.act = SCENARIO_FORGE,
		.mutate = confirm_too,
		.fault = {.from = R(3), .to = R(0) | R(1) | R(2)}},
	},
    .expect = view_moved,
};

/* The same with disks, and a power cut: replica 0 comes back, and has left view 0 for good. */
static inline struct scenario
left_for_good(void)
{
	struct scenario s = former_stand_scenario;
	s.id = "NeoBFT left for good";
	s.story = "one leaves a view, loses its power, and does not answer there again";
	s.disk = true;
	for (uint32_t i = 0; i < SCENARIO_RULES_MAX; i++) {
		if (s.rules[i].fault.kind == FAULT_AMNESIA && s.rules[i].fault.from == R(0))
			s.rules[i].fault.kind = FAULT_POWER;
	}
	return s;
}

/* ---- requests that cannot be shown --------------------------------------- */

/* Its receiver finds the own MAC right; replica 2 would not. */
static inline void
spoil_for_third(struct scenario_letter *l)
{
	l->letter->flags = SEND_SEALED;
	l->letter->body[l->letter->body_size + 2 * MAC_SIZE] ^= 1;
}

static const struct scenario uncovered_scenario = {
    .id = "NeoBFT uncovered",
    .story = "a liar alone has the last requests, spoils them for one replica, and is gone",
    .mode = "neobft",
    .clients = 24,
    .operations = 1000,
    .settings = {.checkpoint_interval = 1024},
    .faulty = R(3),
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.at_ns = 110 * MS,
		.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = 1 * MS}},
	    {.type = MESSAGE_ORDERED,
		.from = S(0),
		.to = R(0) | R(1) | R(2),
		.at_ns = 100 * MS,
		.until = 1,
		.act = SCENARIO_DROP},
	    {.type = MESSAGE_ORDERED,
		.from = R(3),
		.to = R(0) | R(1),
		.at_ns = 100 * MS,
		.until = 1,
		.act = SCENARIO_MUTATE,
		.mutate = spoil_for_third},
	    {.type = MESSAGE_ORDERED,
		.from = R(3),
		.to = R(2),
		.at_ns = 100 * MS,
		.until = 1,
		.act = SCENARIO_DROP,
		.optional = true},
	    {.from = R(3), .after = 1, .act = SCENARIO_DROP, .lasting = true},
	},
    .expect = view_moved,
};

#endif
