/* SPDX-License-Identifier: Apache-2.0 */
/* Scenarios of Minimmit. Each fails if the rule that it is about is broken. */
#include "tests/protocols/bft/chain_scripts.h"
#include "tests/support/mutants_rig.h"

#include "protocols/minimmit/minimmit.h"

#define SIX 0x3fULL

static bool
is_no_first_proposal(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->type != CHAIN_PROPOSAL || header->view != 1;
}

/* Only the first leader gets its votes, and then nobody hears it. Replica 0 also nullifies. */
/* clang-format off */
#define HIDDEN_VOTES(uninformed) \
	{.type = CHAIN_PROPOSAL, .to = R(0) | (uninformed), .view = SCENARIO_IS(1), \
	    .act = SCENARIO_DROP}, \
	{.type = MINIMMIT_VOTE, .from = R(2), .to = R(1), .view = SCENARIO_IS(1), \
	    .like = message_note, .act = SCENARIO_FORGE, .fault = {.from = R(0), .to = R(1)}, \
	    .mutate = vote_copy}, \
	{.type = MINIMMIT_VOTE, .to = SIX & ~R(1), .view = SCENARIO_IS(1), .act = SCENARIO_DROP}, \
	{.from = R(1), .to = SIX, .like = is_no_first_proposal, .act = SCENARIO_DROP}
/* clang-format on */

static const struct scenario hidden_finality = {
    .id = "Y01",
    .story = "one replica alone sees n - f votes, and the timers of the others fire",
    .mode = "minimmit",
    .faulty = R(0),
    .rules =
	{
	    HIDDEN_VOTES(R(5)),
	    {.type = MINIMMIT_NULLIFY, .from = R(3) | R(4), .act = SCENARIO_DROP, .optional = true},
	},
};

static const struct scenario one_vote_short = {
    .id = "Y02",
    .story = "one replica alone sees n - f - 1 votes, and the view is nullified",
    .mode = "minimmit",
    .faulty = R(0),
    .rules =
	{
	    HIDDEN_VOTES(R(4) | R(5)),
	},
};

static const struct scenario split_votes = {
    .id = "Y03",
    .story = "a leader splits the votes so that nothing has 2f + 1, and falls silent",
    .mode = "minimmit",
    .faulty = R(1),
    .lost = R(1),
    .rules =
	{
	    {.from = R(1),
		.to = SIX,
		.like = is_no_first_proposal,
		.act = SCENARIO_DROP,
		.lasting = true},
	    {.type = CHAIN_PROPOSAL,
		.from = R(1),
		.to = R(0),
		.act = SCENARIO_DROP,
		.lasting = true},
	    {.type = CHAIN_PROPOSAL,
		.from = R(1),
		.to = R(4) | R(5),
		.act = SCENARIO_MUTATE,
		.mutate = without_last,
		.lasting = true},
	},
};

static const char *
blocks_are_final_at_once(struct sim *sim)
{
	return figure_max(sim, "empty_blocks") < figure_max(sim, "proposals") / 4
		   ? NULL
		   : "blocks need successors to become final";
}

static const struct scenario overtaken = {
    .id = "Y04",
    .story = "notarizations overtake proposals at a replica whose vote is needed",
    .mode = "minimmit",
    .faulty = R(5),
    .expect = blocks_are_final_at_once,
    .rules =
	{
	    {.type = MINIMMIT_VOTE, .from = R(5), .act = SCENARIO_DROP, .lasting = true},
	    {.type = CHAIN_PROPOSAL,
		.to = R(4),
		.act = SCENARIO_DELAY,
		.amount = MS,
		.lasting = true},
	},
};

static const struct scenario halves = {
    .id = "Y05",
    .story = "two halves each build a chain of notarized blocks, and meet again",
    .mode = "minimmit",
    .views_max = 4, /* the other half's three leaders are suspects until each has had a good turn */
    .rules =
	{
	    {.from = 0x07, .to = 0x38, .at_ns = 100 * MS, .act = SCENARIO_DROP},
	    {.from = 0x38, .to = 0x07, .at_ns = 100 * MS, .act = SCENARIO_DROP},
	},
};

static bool
has_committed(struct sim *sim)
{
	return sim->oracle.head > 0 && sim->now_ns < 900 * MS;
}

static const struct scenario slow_voter = {
    .id = "Y06",
    .story = "a vote that finality needs takes many views to arrive",
    .mode = "minimmit",
    .faulty = R(5),
    .rules =
	{
	    {.type = MINIMMIT_VOTE, .from = R(5), .act = SCENARIO_DROP},
	    {.type = MINIMMIT_VOTE, .to = R(4) | R(5), .act = SCENARIO_DROP},
	    {.type = MINIMMIT_VOTE, .from = R(4), .act = SCENARIO_DELAY, .amount = 130 * MS},
	    {.when = has_committed},
	},
};

/* An offline backup takes the replica with the highest log view. */
static bool
holder_ranks_first(struct sim *sim)
{
	const struct machine *m = sim->nodes[0].machine;
	const void *holder = node_machine(&sim->nodes[0], 0);
	const void *other = node_machine(&sim->nodes[5], 0);
	return m->view(other) == 2 && m->view(other) > m->view(holder) &&
	       m->log_view(holder) > m->log_view(other);
}

static const struct scenario ahead_without_block = {
    .id = "Y07",
    .story = "a replica is a view ahead of the voters, but lacks their block",
    .mode = "minimmit",
    .rules =
	{
	    {.when = holder_ranks_first},
	    {.type = CHAIN_PROPOSAL, .to = R(5), .until = 1, .act = SCENARIO_DROP},
	    {.type = MINIMMIT_VOTE, .to = SIX & ~R(5), .until = 1, .act = SCENARIO_DROP},
	},
};

static bool
waits_without_block(struct sim *sim)
{
	return sim->now_ns > 500 * MS && sim->now_ns < 900 * MS && node_view(&sim->nodes[4]) > 1 &&
	       sim->oracle.head == 0;
}

static const struct scenario too_few_disks = {
    .id = "Y08",
    .story = "with disks, nothing is final while two replicas get no blocks",
    .mode = "minimmit",
    .disk = true,
    .settings = {.checkpoint_interval = 256, .view_timeout_ns = 100 * MS},
    .rules =
	{
	    {.type = CHAIN_PROPOSAL, .to = R(4) | R(5), .act = SCENARIO_DROP},
	    {.type = CHAIN_BLOCK, .act = SCENARIO_DROP},
	    {.when = waits_without_block},
	},
};

static const struct mutant mutants[] = {
    {"views outrun a slow voter", &slow_voter, 5, CHAIN_FINAL_OUTRUN, PRESET_NONE},
    {"a voter times out", &hidden_finality, 5, MINIMMIT_VOTER_TIMES_OUT, PRESET_NONE},
    {"final with one vote less", &one_vote_short, 5, CHAIN_FINAL_SHORT, PRESET_NONE},
    {"a voter never nullifies", &split_votes, 5, MINIMMIT_VOTER_STAYS, PRESET_NONE},
    {"no vote for a notarized block", &overtaken, 5, MINIMMIT_NO_LATE_VOTE, PRESET_NONE},
};

static void
mutants_are_caught(void)
{
	mutants_tell(
	    &(struct mutants){"minimmit", mutants, sizeof(mutants) / sizeof(mutants[0]), NULL});
}

static void
scenarios_pass(void)
{
	for (size_t i = 0; i < sizeof(mutants) / sizeof(mutants[0]); i++)
		scenario_tell(mutants[i].scenario);
	scenario_tell(&halves);
	scenario_tell(&too_few_disks);
	scenario_tell(&ahead_without_block);
}

static const struct unit_story stories[] = {
    {"the scenarios pass", scenarios_pass},
    {"mutants are caught", mutants_are_caught},
};

UNIT_MAIN("mutants_minimmit", stories)
