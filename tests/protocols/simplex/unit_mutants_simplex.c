/* SPDX-License-Identifier: Apache-2.0 */
/* Scenarios of Simplex. Each fails if the rule that it is about is broken. */
#include "tests/protocols/bft/chain_scripts.h"
#include "tests/support/mutants_rig.h"

#include "protocols/bft/chain/replica.h"
#include "protocols/simplex/simplex.h"

static const struct scenario late_votes = {
    .id = "X01",
    .story = "votes arrive after the timeout",
    .mode = "simplex",
    .rules =
	{
	    {.type = SIMPLEX_VOTE,
		.view = SCENARIO_IS(2),
		.act = SCENARIO_DELAY,
		.amount = 25 * MS},
	    {.type = SIMPLEX_NULLIFY, .view = SCENARIO_IS(2), .act = SCENARIO_DROP},
	},
};

static const struct scenario cut_after_nullify = {
    .id = "X02",
    .story = "votes arrive after a timeout and a power cut",
    .mode = "simplex",
    .disk = true,
    .settings = {.checkpoint_interval = 256}, /* see tail_after_snapshot */
    .rules =
	{
	    {.type = SIMPLEX_NULLIFY,
		.from = R(1),
		.view = SCENARIO_IS(2),
		.times = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(1), .end_ns = 5 * MS}},
	    {.type = SIMPLEX_VOTE,
		.view = SCENARIO_IS(2),
		.act = SCENARIO_DELAY,
		.amount = 100 * MS},
	    {.type = SIMPLEX_NULLIFY, .view = SCENARIO_IS(2), .act = SCENARIO_DROP},
	},
};

enum { HEARS_AGAIN_MS = 500, CATCH_UP_TIMEOUTS = 10 };

/*
 * A replica's turns fail until it has fetched what it missed: the more of them, the faster the
 * others are. So the time for that is bounded, and failed views count only afterwards.
 */
static bool
is_back_in_time(struct sim *sim)
{
	return sim->now_ns <
	       HEARS_AGAIN_MS * MS + CATCH_UP_TIMEOUTS * sim->plan.protocol.view_timeout_ns;
}

static const struct scenario cut_after_finalize = {
    .id = "X03",
    .story = "a replica loses power after its FINALIZE, and then hears nobody",
    .mode = "simplex",
    .disk = true,
    .settings = {.checkpoint_interval = 256}, /* see tail_after_snapshot */
    .rules =
	{
	    {.type = SIMPLEX_FINALIZE,
		.from = R(1),
		.view = SCENARIO_IS(2),
		.times = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(1), .end_ns = 5 * MS}},
	    {.from = REPLICAS, .to = R(1), .after = 1, .until = 3, .act = SCENARIO_DROP},
	    {.at_ns = HEARS_AGAIN_MS * MS},
	    {.type = CHAIN_PROPOSAL, .from = R(1), .after = 3, .when = is_back_in_time},
	},
};

static bool
shows_early_finality(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->view < 4 &&
	       (header->type == SIMPLEX_FINALIZE || header->type == CHAIN_FINALIZATION);
}

static void
upon_genesis(struct scenario_letter *l)
{
	fork_make(l, 0, 0, true);
}

static const struct scenario skipped_block = {
    .id = "X04",
    .story = "after a nullified view, a leader skips a block that one replica knows to be final",
    .mode = "simplex",
    .faulty = R(0),
    .rules =
	{
	    {.to = R(0) | R(2) | R(3), .like = shows_early_finality, .act = SCENARIO_DROP},
	    {.type = CHAIN_PROPOSAL, .view = SCENARIO_IS(3), .act = SCENARIO_DROP},
	    {.type = CHAIN_PROPOSAL,
		.view = SCENARIO_IS(4),
		.act = SCENARIO_MUTATE,
		.mutate = upon_genesis},
	    {.type = SIMPLEX_VOTE, .from = R(0), .view = SCENARIO_IS(4), .act = SCENARIO_DROP},
	    {.type = SIMPLEX_VOTE,
		.from = R(2),
		.view = SCENARIO_IS(4),
		.like = message_note,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(0), .to = R(2) | R(3)},
		.mutate = vote_copy,
		.optional = true},
	},
};

static void
rival_block(struct scenario_letter *l)
{
	if (letter_copy(l, (const void *)noted_message))
		without_last(l);
}

static const struct scenario twin_leader = {
    .id = "X05",
    .story = "a leader sends two blocks in each of its views",
    .mode = "simplex",
    .faulty = R(0),
    .rules =
	{
	    {.type = CHAIN_PROPOSAL,
		.from = R(0),
		.like = message_note,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(0), .to = R(1) | R(2) | R(3)},
		.mutate = rival_block},
	},
};

static const struct scenario partition = {
    .id = "X06",
    .story = "a partition heals after all have sent NULLIFY",
    .mode = "simplex",
    .rules =
	{
	    {.from = REPLICAS, .to = REPLICAS, .at_ns = 100 * MS, .act = SCENARIO_DROP},
	},
};

static const struct scenario no_finalize = {
    .id = "X07",
    .story = "one replica never receives a FINALIZE",
    .mode = "simplex",
    .rules =
	{
	    {.type = SIMPLEX_FINALIZE, .to = R(3), .act = SCENARIO_DROP, .lasting = true},
	},
};

static bool
has_snapshot_and_tail(struct sim *sim)
{
	const struct sim_node *node = &sim->nodes[1];
	if (!node->up || sim->now_ns > 900 * MS)
		return false;
	const struct chain *r = node_machine(node, 0);
	return r->resumed && !r->root_known && r->committed == 8 &&
	       node->machine->accepted(r, &(struct delivery){.seq = 9});
}

static bool
is_after_checkpoint(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->seq > 8;
}

static const struct scenario tail_after_snapshot = {
    .id = "X08",
    .story = "a backup finds the blocks that were voted for after the snapshot",
    .mode = "simplex",
    .disk = true,
    .settings = {.view_timeout_ns = 100 * MS},
    /* Without flow control, replicas drop proposals while a checkpoint fills the journal. */
    .views_max = 20,
    .rules =
	{
	    {.type = SIMPLEX_FINALIZE, .like = is_after_checkpoint, .act = SCENARIO_DROP},
	    {.at_ns = 700 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(1), .end_ns = 5 * MS}},
	    {.when = has_snapshot_and_tail},
	},
};

static const struct mutant mutants[] = {
    {"FINALIZE after NULLIFY", &late_votes, 5, SIMPLEX_SENDS_BOTH, PRESET_NONE},
    {"the same across a power cut", &cut_after_nullify, 5, SIMPLEX_SENDS_BOTH, PRESET_NONE},
    {"FINALIZE does not wait for the disk", &cut_after_finalize, 5, SIMPLEX_FINALIZE_FORGOTTEN,
	PRESET_NONE},
    {"skipped views are not checked", &skipped_block, 5, CHAIN_GAP_UNCHECKED, PRESET_NONE},
    {"two votes in a view", &twin_leader, 5, CHAIN_VOTE_AGAIN, PRESET_NONE},
    {"NULLIFY is sent once", &partition, 5, CHAIN_TIMEOUT_ONCE, PRESET_NONE},
    {"finalizations are not shown", &no_finalize, 5, CHAIN_FINAL_UNTOLD, PRESET_NONE},
};

static void
mutants_are_caught(void)
{
	mutants_tell(
	    &(struct mutants){"simplex", mutants, sizeof(mutants) / sizeof(mutants[0]), NULL});
}

static void
scenarios_pass(void)
{
	for (size_t i = 0; i < sizeof(mutants) / sizeof(mutants[0]); i++)
		scenario_tell(mutants[i].scenario);
	scenario_tell(&tail_after_snapshot);
}

static const struct unit_story stories[] = {
    {"the scenarios pass", scenarios_pass},
    {"mutants are caught", mutants_are_caught},
};

UNIT_MAIN("mutants_simplex", stories)
