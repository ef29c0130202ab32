/* SPDX-License-Identifier: Apache-2.0 */
/* Whole clusters of Mysticeti under attacks that suit a DAG, and the rules for restarts. */
#include "tests/support/mutants_rig.h"

#include "protocols/mysticeti/replica.h"

static uint64_t
figure_sum(const struct sim *sim, const char *name)
{
	uint64_t sum = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		sum += sim->nodes[i].correct ? scenario_figure(sim, i, name) : 0;
	return sum;
}

static void
twin_for_each(struct scenario_letter *l)
{
	if (l->letter->header->sender == 3)
		l->letter->body[0] ^= (uint8_t)l->to;
}

static const char *
twins_were_seen(struct sim *sim)
{
	return figure_sum(sim, "violations") > 0 ? NULL : "nobody saw a twin";
}

static const struct scenario equivocation = {
    .id = "Y01",
    .story = "each replica gets another twin, in every round",
    .mode = "mysticeti",
    .faulty = R(3),
    .rules = {{.type = MYSTICETI_BLOCK,
	.from = R(3),
	.act = SCENARIO_MUTATE,
	.mutate = twin_for_each,
	.lasting = true}},
    .expect = twins_were_seen,
};

static const char *
blocks_were_fetched(struct sim *sim)
{
	return scenario_figure(sim, 0, "blocks_served") > 100 ? NULL : "few ancestors were fetched";
}

static const struct scenario withheld = {
    .id = "Y02",
    .story = "a liar gives its blocks to one replica, which cites them",
    .mode = "mysticeti",
    .faulty = R(3),
    .rules = {{.from = R(3), .to = R(1) | R(2), .act = SCENARIO_DROP, .lasting = true}},
    .expect = blocks_were_fetched,
};

static bool
is_laggard(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	return to == header->view / 2 % 3;
}

static bool
liar_abstains(struct sim *sim, const struct message_header *header, uint16_t to)
{
	return to == 3 && header->sender == sim_leader_of(sim, header->view);
}

static const char *
anchors_decided(struct sim *sim)
{
	return figure_sum(sim, "leaders_indirect") > 0 ? NULL : "no indirect commit";
}

static const struct scenario lagging = {
    .id = "Y03",
    .story = "replicas are kept lagging in turn, and a liar is slow to vote",
    .mode = "mysticeti",
    .faulty = R(3),
    .rules =
	{
	    {.type = MYSTICETI_BLOCK,
		.like = is_laggard,
		.act = SCENARIO_DELAY,
		.amount = 2 * MS,
		.lasting = true},
	    {.type = MYSTICETI_BLOCK,
		.like = liar_abstains,
		.act = SCENARIO_DELAY,
		.amount = MS,
		.lasting = true},
	},
    .expect = anchors_decided,
};

static const struct scenario amnesia = {
    .id = "Y04",
    .story = "a replica restarts twice without a disk, and is then needed",
    .mode = "mysticeti",
    .lost = R(2),
    .rules =
	{
	    {.type = MYSTICETI_BLOCK,
		.from = R(1),
		.view = SCENARIO_IS(2),
		.times = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = R(1), .end_ns = MS}},
	    {.at_ns = 200 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = R(1), .end_ns = MS}},
	    {.at_ns = 700 * MS,
		.lasting = true,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(2)}},
	},
};

static const char *
clients_moved_on(struct sim *sim)
{
	const struct sim_node *node = &sim->nodes[sim->replicas_count];
	uint64_t retries = mysticeti_client.retransmissions(node_machine(node, 0));
	return retries > 0 && retries < 10 ? NULL : "clients do not leave the censor";
}

static const struct scenario censor = {
    .id = "Y05",
    .story = "the nearest replica acknowledges probes, and ignores other requests",
    .mode = "mysticeti",
    .faulty = R(0),
    .rules =
	{
	    {.type = MYSTICETI_RECEIPT,
		.from = REPLICAS & ~R(0),
		.act = SCENARIO_DELAY,
		.amount = 5 * MS},
	    {.type = MESSAGE_REQUEST,
		.to = R(0),
		.view = SCENARIO_IS(0),
		.act = SCENARIO_DROP,
		.lasting = true},
	},
    .expect = clients_moved_on,
};

static void
timeouts_pass(struct sim *sim, uint64_t count)
{
	uint64_t end_ns = sim->now_ns + count * sim->options.view_timeout_ns;
	while (sim_event(sim, end_ns))
		continue;
}

static const char *
near_then_idle(struct sim *sim)
{
	if (scenario_figure(sim, 2, "requests_proposed") < sim->operations * 9 / 10)
		return "clients use distant replicas";
	if (figure_sum(sim, "requests_proposed") != sim->oracle.asked)
		return "requests are proposed twice";
	timeouts_pass(sim, 1);
	uint64_t proposals = figure_sum(sim, "proposals");
	timeouts_pass(sim, 100);
	return figure_sum(sim, "proposals") == proposals ? NULL : "rounds go on while idle";
}

static const struct scenario nearby = {
    .id = "Y06",
    .story = "the nearest replica proposes each request once, and then rounds stop",
    .mode = "mysticeti",
    .rules = {{.from = CLIENTS,
	.to = REPLICAS & ~R(2),
	.act = SCENARIO_DELAY,
	.amount = 3 * MS,
	.lasting = true}},
    .expect = near_then_idle,
};

static const char *
waits_stayed_short(struct sim *sim)
{
	return figure_sum(sim, "timeouts") == 0 ? NULL : "a wait grows to a whole timeout";
}

static const struct scenario square = {
    .id = "Y07",
    .story = "two links are broken: each replica hears a quorum, but not every leader",
    .mode = "mysticeti",
    .operations = 60,
    .answered_ns = 5000 * MS,
    .timeouts_max = 250,
    .rules =
	{
	    {.from = R(0), .to = R(1), .act = SCENARIO_DROP, .lasting = true},
	    {.from = R(1), .to = R(0), .act = SCENARIO_DROP, .lasting = true},
	    {.from = R(2), .to = R(3), .act = SCENARIO_DROP, .lasting = true},
	    {.from = R(3), .to = R(2), .act = SCENARIO_DROP, .lasting = true},
	},
    .expect = waits_stayed_short,
};

static void
scenarios_pass(void)
{
	const struct scenario *const all[] = {
	    &equivocation, &withheld, &lagging, &amnesia, &censor, &nearby, &square, NULL};
	for (size_t i = 0; all[i] != NULL; i++)
		scenario_tell(all[i]);
}

static void
mutants_are_caught(void)
{
	static const struct mutant mutants[] = {
	    {"a block without its ancestors", &withheld, 5, MYSTICETI_ORPHAN_ACCEPTED, PRESET_NONE},
	    {"a round is signed twice", &amnesia, 5, MYSTICETI_SIGNS_AGAIN, PRESET_NONE},
	    {"checkpoints omit what was delivered", &amnesia, 5, MYSTICETI_CURSOR_LOST,
		PRESET_NONE},
	    {"awaited blocks are not fetched", &square, 5, MYSTICETI_WAITS_IDLY, PRESET_NONE},
	};
	mutants_tell(
	    &(struct mutants){"mysticeti", mutants, sizeof(mutants) / sizeof(mutants[0]), NULL});
}

static const struct unit_story stories[] = {
    {"the scenarios pass", scenarios_pass},
    {"mutants are caught", mutants_are_caught},
};

UNIT_MAIN("mutants_mysticeti", stories)
