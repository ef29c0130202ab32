/* SPDX-License-Identifier: Apache-2.0 */
/* A lying leader keeps HotStuff's views going, and clients waiting. */
#include "protocols/bft/chain/replica.h"
#include "protocols/hotstuff/hotstuff.h"
#include "tests/protocols/hotstuff/hotstuff_forms.h"

#define TIMEOUT_NS (4 * MS)

static struct chain *
machine(const struct sim *sim, uint32_t node, uint32_t instance)
{
	return node_machine(&sim->nodes[node], instance);
}

static bool
of_second_instance(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->instance == 1;
}

/* The liar's rules last, so a run that it stalls ends after `answered_ns`. */
static void
tell(struct scenario *s, bool stable_leader)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	struct sim_report report;
	leaders_stay = stable_leader;
	s->answered_ns = 150 * TIMEOUT_NS;
	s->views_max = 150;
	s->lost = s->faulty;
	s->settings.view_timeout_ns = TIMEOUT_NS;
	for (uint32_t i = 0; i < 2; i++) {
		s->mode = modes[i];
		scenario_run(s, 1, getenv("OSKR_SCENARIO") != NULL ? stdout : NULL, &report);
		CU_ASSERT_FALSE(report.failed);
		if (report.failed)
			printf("\n    %s: %s\n", s->mode, report.violation);
	}
}

/* Replica 1 commits nothing in the second instance, so its blocks there soon are fillers. */
static bool
liar_forgets_commits(struct sim *sim)
{
	machine(sim, 1, 1)->decided.height = UINT32_MAX;
	return true;
}

/* The only client is of the first instance, which waits for heights of the second. */
static void
fillers_do_not_keep_a_sibling_waiting(void)
{
	struct scenario s = {.instances = 2,
	    .clients = 1,
	    .operations = 10,
	    .horizon_ns = 10 * MS,
	    .faulty = R(1),
	    .rules = {
		{.when = liar_forgets_commits},
		{.type = BFT_CHECKPOINT, .to = R(1), .lasting = true, .act = SCENARIO_DROP},
		{.type = HOTSTUFF_PROPOSAL,
		    .from = R(1),
		    .like = of_second_instance,
		    .lasting = true,
		    .act = SCENARIO_DELAY,
		    .amount = TIMEOUT_NS / 4},
	    }};
	tell(&s, true);
}

/* Replica 0 proposes one empty block after the other, up to four windows ahead of execution. */
static bool
liar_hurries(struct sim *sim)
{
	struct chain *liar = machine(sim, 0, 0);
	bool goes_on = liar->committed < liar->executed + 4ull * sim->options.window;
	for (uint32_t i = 0; i < liar->tree.places_count; i++)
		liar->tree.blocks[i].pushed = goes_on;
	liar->filled = goes_on;
	liar->suspects = replica_bit(BFT_REPLICAS_MAX - 1);
	return false;
}

#define LIAR_HURRIES                                                                       \
	{.when = liar_hurries, .lasting = true, .optional = true},                         \
	{                                                                                  \
		.type = MESSAGE_REQUEST, .to = R(0), .lasting = true, .act = SCENARIO_DROP \
	}

/* Its links are the fastest, so its next proposal always comes before the others' TIMEOUTs. */
static void
leader_does_not_outrun_timeouts(void)
{
	struct scenario s = {.clients = 1,
	    .operations = 10,
	    .horizon_ns = 10 * MS,
	    .faulty = R(0),
	    .rules = {
		LIAR_HURRIES,
		{.type = HOTSTUFF_TIMEOUT, .to = R(0), .lasting = true, .act = SCENARIO_DROP},
		{.type = HOTSTUFF_CERTIFICATE, .from = R(0), .lasting = true, .act = SCENARIO_DROP},
		{.from = REPLICAS & ~R(0),
		    .to = REPLICAS & ~R(0),
		    .lasting = true,
		    .act = SCENARIO_DELAY,
		    .amount = TIMEOUT_NS / 8},
	    }};
	tell(&s, true);
}

/* The first instance is always ahead, so it always seems to wait for its sibling. */
static void
leader_does_not_hide_behind_a_sibling(void)
{
	struct scenario s = {.instances = 2,
	    .clients = 1,
	    .operations = 10,
	    .horizon_ns = 10 * MS,
	    .faulty = R(0),
	    .rules = {
		LIAR_HURRIES,
		{.type = HOTSTUFF_PROPOSAL,
		    .like = of_second_instance,
		    .lasting = true,
		    .act = SCENARIO_DELAY,
		    .amount = TIMEOUT_NS / 40},
	    }};
	tell(&s, true);
}

/* Replica 0 gives its views up, at a pace that keeps the first instance four windows ahead. */
static bool
liar_resigns(struct sim *sim)
{
	struct chain *liar = machine(sim, 0, 0);
	for (uint32_t i = 0; i < sim->replicas_count; i++)
		sim->nodes[i].disk->options.latency_ns = MS / 50;
	liar->floor = UINT32_MAX; /* proposes nothing */
	if (liar->committed < liar->executed + 4ull * sim->options.window)
		liar->led = liar->view;
	return false;
}

/* The empty blocks that follow each TC lead back to the liar's turn. */
static void
leaders_in_turn_wait_for_room(void)
{
	struct scenario s = {.instances = 2,
	    .clients = 1,
	    .operations = 6,
	    .horizon_ns = 10 * MS,
	    .disk = true,
	    .faulty = R(0),
	    .rules = {
		{.when = liar_resigns, .lasting = true, .optional = true},
		{.type = HOTSTUFF_PROPOSAL,
		    .from = R(0),
		    .like = of_second_instance,
		    .lasting = true,
		    .act = SCENARIO_DELAY,
		    .amount = TIMEOUT_NS / 2},
	    }};
	tell(&s, false);
}

enum { SHORT_INTERVAL = 2, PILED_VIEW = 4 * 4 * SHORT_INTERVAL + 1 };

/* Replica 0 puts requests into each of its blocks. Timeouts that double would only add ticks. */
static bool
batches_are_piled_up(struct sim *sim)
{
	struct chain *liar = machine(sim, 0, 0);
	liar->interval = 100;
	liar->me.config.checkpoint_interval = 100;
	for (uint32_t i = 0; i < sim->replicas_count; i++)
		machine(sim, i, 0)->backoff.doublings = 0;
	return machine(sim, 2, 0)->view > PILED_VIEW;
}

/*
 * Replica 1 votes for a batch of its own, and then misses the liar's, none of which is committed.
 * When the liar has gone, replica 1 needs a place for each of them.
 */
static void
uncommitted_batches_leave_room_for_a_fork(void)
{
	struct scenario s = {.clients = 16,
	    .batch = 1,
	    .window = SHORT_INTERVAL,
	    .operations = 20,
	    .horizon_ns = 300 * MS,
	    .faulty = R(0),
	    .settings = {.checkpoint_interval = SHORT_INTERVAL},
	    .rules = {
		{.when = batches_are_piled_up,
		    .lasting = true,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_CRASH, .from = R(0)}},
		{.type = HOTSTUFF_PROPOSAL,
		    .from = REPLICAS & ~R(0),
		    .until = 1,
		    .act = SCENARIO_DROP},
		{.type = HOTSTUFF_PROPOSAL, .to = R(1), .until = 1, .act = SCENARIO_DROP},
		{.type = HOTSTUFF_BLOCK, .to = R(1), .until = 1, .act = SCENARIO_DROP},
	    }};
	tell(&s, false);
}

static bool
has_qc_of_the_fork(struct sim *sim)
{
	return machine(sim, 3, 0)->high.head.view >= 5;
}

/*
 * Replica 0 crashes with the QC that commits the first batch. Only replica 3 gets it, when it has a
 * higher one, and so cannot show it. The others still count that batch as uncommitted.
 */
static void
leader_counts_batches_as_its_voters_do(void)
{
	struct scenario s = {.batch = 1,
	    .operations = 20,
	    .horizon_ns = 50 * MS,
	    .faulty = R(0),
	    .settings = {.checkpoint_interval = 5},
	    .rules = {
		{.when = has_qc_of_the_fork},
		{.type = HOTSTUFF_PROPOSAL,
		    .from = R(0),
		    .to = R(3),
		    .times = 1,
		    .act = SCENARIO_HOLD,
		    .amount = 1},
		{.after = 2,
		    .lasting = true,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_CRASH, .from = R(0)}},
		{.type = HOTSTUFF_PROPOSAL, .from = R(0), .to = R(1) | R(2), .act = SCENARIO_DROP},
		{.type = HOTSTUFF_PROPOSAL,
		    .view = SCENARIO_IS(3),
		    .to = R(1),
		    .act = SCENARIO_DROP},
		{.type = HOTSTUFF_PROPOSAL, .view = SCENARIO_IS(6), .act = SCENARIO_DROP},
	    }};
	tell(&s, false);
}

/* Replica 0 claims to recover, and to need one more QC. It keeps its own turns going, too. */
static void
help_request(struct scenario_letter *l)
{
	const struct chain_status status = {.nonce = 1};
	machine(l->sim, 0, 0)->push_to = UINT32_MAX;
	l->letter->header->type = CHAIN_STATUS;
	l->letter->header->seq = UINT32_MAX;
	memcpy(l->letter->body, &status, sizeof(status));
	l->letter->body_size = sizeof(status);
}

/* An interval of 8 is the control. */
static void
help_for_a_liar_leaves_room(void)
{
	for (uint32_t interval = 1; interval <= 8; interval *= 8) {
		const struct scenario s = {.mode = "hotstuff",
		    .clients = 1,
		    .window = 1,
		    .operations = 6,
		    .horizon_ns = 10 * MS,
		    .answered_ns = 150 * TIMEOUT_NS,
		    .views_max = 100000,
		    .faulty = R(0),
		    .lost = R(0),
		    .settings = {.checkpoint_interval = interval, .view_timeout_ns = TIMEOUT_NS},
		    .rules = {
			{.every_ns = TIMEOUT_NS / 128,
			    .times = UINT32_MAX,
			    .lasting = true,
			    .act = SCENARIO_FORGE,
			    .fault = {.from = R(0), .to = REPLICAS & ~R(0)},
			    .mutate = help_request},
			{.type = BFT_CHECKPOINT,
			    .lasting = true,
			    .act = SCENARIO_DELAY,
			    .amount = TIMEOUT_NS / 4},
		    }};
		struct sim_report report;
		leaders_stay = false;
		scenario_run(&s, 1, NULL, &report);
		CU_ASSERT_FALSE(report.failed);
		if (report.failed)
			printf("\n    K = %u: %s\n", interval, report.violation);
	}
}

static void
help_for_a_liar_leaves_room_for_cuts(void)
{
	on_lanes = true;
	help_for_a_liar_leaves_room();
	on_lanes = false;
}

/* The first request of client 0 stands for a large one. */
static bool
has_large_request(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (to == h->sender || h->size <= sizeof(struct lanes_wish))
		return false;
	struct batch_cursor cursor = batch_cursor((const uint8_t *)(h + 1) + LANES_BATCH_AT,
	    h->size - (uint32_t)sizeof(*h) - LANES_BATCH_AT - SIGNATURE_SIZE);
	struct message m;
	return batch_next(&cursor, &machine(sim, 1, 0)->me.scope, &m) && m.header->sender == 0 &&
	       m.header->seq == 1;
}

static void
votes_ahead(struct scenario_letter *l)
{
	struct lanes_tip tips[3];
	for (uint32_t i = 1; i <= 3; i++)
		tips[i - 1] = (struct lanes_tip){
		    .position = machine(l->sim, 0, 0)->lanes.of[i].cursor + 1000, .lane = i};
	l->letter->header->type = CHAIN_LANES + LANES_VOTE;
	memcpy(l->letter->body, tips, sizeof(tips));
	l->letter->body_size = sizeof(tips);
}

/* Three resets give a lane eight timeouts. */
static const char *
resets_are_few(struct sim *sim)
{
	return scenario_figure(sim, 1, "lane_resets") <= 12 ? NULL : "lanes are reset without end";
}

static void
quick_batches_do_not_starve_a_slow_one(void)
{
	const struct scenario s = {.mode = "hotstuff2",
	    .clients = 32,
	    .batch = 1,
	    .operations = 4000,
	    .horizon_ns = 10 * MS,
	    .views_max = 100000,
	    .timeouts_max = 100000,
	    .faulty = R(0),
	    .lost = R(0),
	    .settings = {.view_timeout_ns = TIMEOUT_NS},
	    .expect = resets_are_few,
	    .rules = {
		{.every_ns = TIMEOUT_NS / 8,
		    .times = UINT32_MAX,
		    .lasting = true,
		    .act = SCENARIO_FORGE,
		    .fault = {.from = R(0), .to = REPLICAS & ~R(0)},
		    .mutate = votes_ahead},
		{.type = MESSAGE_REQUEST, .to = R(0), .lasting = true, .act = SCENARIO_DROP},
		{.type = CHAIN_LANES + LANES_BATCH,
		    .like = has_large_request,
		    .lasting = true,
		    .act = SCENARIO_DELAY,
		    .amount = 9 * TIMEOUT_NS / 2},
	    }};
	struct sim_report report;
	leaders_stay = false;
	on_lanes = true;
	scenario_run(&s, 1, NULL, &report);
	on_lanes = false;
	CU_ASSERT_FALSE(report.failed);
}

enum {
	PROPOSALS = 1 << (HOTSTUFF_PROPOSAL - MESSAGE_PROTOCOL),
	VOTES = 1 << (HOTSTUFF_VOTE - MESSAGE_PROTOCOL),
	TIMEOUTS = 1 << (HOTSTUFF_TIMEOUT - MESSAGE_PROTOCOL),
	CERTIFICATES = 1 << (HOTSTUFF_CERTIFICATE - MESSAGE_PROTOCOL),
};

static void
tell_once(const struct scenario *s)
{
	struct sim_report report;
	leaders_stay = false;
	scenario_run(s, 1, getenv("OSKR_SCENARIO") != NULL ? stdout : NULL, &report);
	CU_ASSERT_FALSE(report.failed);
	if (report.failed)
		printf("\n    %s\n", report.violation);
}

static bool
victim_is_served(struct sim *sim)
{
	if (sim->oracle.slots[sim->options.clients - 1].count < 4)
		sim_fail(sim, "service: the liar censors a client");
	return true;
}

/* Only replica 3 has room for a batch. The liar ignores that block's votes, and proposes by a TC.
 */
static void
liar_forks_away_the_only_batch(void)
{
	for (uint64_t at_ns = 30 * MS; at_ns < 54 * MS; at_ns += 6 * MS) {
		struct fault faults[] = {
		    {.kind = FAULT_SLOW, .from = REPLICAS, .to = REPLICAS - 1, .amount = 3 * MS},
		    {.kind = FAULT_CENSOR, .from = R(0), .to = C(1), .amount = 1000},
		    {.kind = FAULT_SILENT,
			.from = R(0),
			.to = REPLICAS - 1,
			.amount = 1000,
			.type = HOTSTUFF_TIMEOUT},
		    {.kind = FAULT_UNHEARD,
			.start_ns = at_ns,
			.from = REPLICAS - 1,
			.to = R(0),
			.amount = VOTES | CERTIFICATES},
		    {.kind = FAULT_UNHEARD,
			.start_ns = at_ns,
			.from = R(3),
			.to = R(0),
			.amount = PROPOSALS | TIMEOUTS},
		};
		enum { COUNT = sizeof(faults) / sizeof(faults[0]) };
		for (uint32_t i = 0; i < COUNT; i++)
			faults[i].end_ns = 1000 * MS;
		tell_once(&(struct scenario){.mode = "hotstuff",
		    .clients = 4,
		    .batch = 1,
		    .window = 2,
		    .retry_ns = 20 * MS,
		    .views_max = 150,
		    .faulty = R(0),
		    .settings = {.view_timeout_ns = 10 * MS, .checkpoint_interval = 2},
		    .planned = faults,
		    .planned_count = COUNT,
		    .rules = {{.at_ns = 990 * MS, .when = victim_is_served}}});
	}
}

static bool
laggard_has_executed(struct sim *sim)
{
	if (machine(sim, 0, 0)->executed == 0)
		sim_fail(sim, "catch-up: the laggard waits for the next request");
	return true;
}

/* Failed views pile up, and fillers commit them. Replica 0 then gets only the last filler. */
static void
laggard_asks_again_for_a_filler(void)
{
	enum { NODES = 0x7ff };
	static const struct fault faults[] = {
	    {.kind = FAULT_PARTITION, .end_ns = 20 * MS, .from = R(0), .to = NODES - 1},
	    {.kind = FAULT_UNHEARD,
		.end_ns = 15 * MS,
		.from = R(3) | R(9),
		.to = NODES,
		.amount = PROPOSALS},
	    {.kind = FAULT_UNHEARD,
		.end_ns = 13 * MS / 2,
		.from = R(6),
		.to = NODES,
		.amount = PROPOSALS},
	    {.kind = FAULT_QUIET, .start_ns = MS, .end_ns = 100 * MS, .from = R(10)},
	};
	tell_once(&(struct scenario){.mode = "hotstuff",
	    .faults = 3,
	    .clients = 1,
	    .operations = 200,
	    .retry_ns = 2 * MS,
	    .horizon_ns = 100 * MS,
	    .views_max = 150,
	    .settings = {.view_timeout_ns = MS, .checkpoint_interval = 128},
	    .planned = faults,
	    .planned_count = sizeof(faults) / sizeof(faults[0]),
	    .rules = {
		{.type = CHAIN_BLOCK, .to = R(0), .nth = 2, .until = 2, .act = SCENARIO_DROP},
		{.at_ns = 40 * MS},
		{.at_ns = 90 * MS, .when = laggard_has_executed},
	    }});
}

static const struct unit_story stories[] = {
    STORY(liar_forks_away_the_only_batch),
    STORY(laggard_asks_again_for_a_filler),
    STORY(quick_batches_do_not_starve_a_slow_one),
    STORY(help_for_a_liar_leaves_room_for_cuts),
    STORY(help_for_a_liar_leaves_room),
    STORY(fillers_do_not_keep_a_sibling_waiting),
    STORY(leader_does_not_outrun_timeouts),
    STORY(leader_does_not_hide_behind_a_sibling),
    STORY(leaders_in_turn_wait_for_room),
    STORY(uncommitted_batches_leave_room_for_a_fork),
    STORY(leader_counts_batches_as_its_voters_do),
};

UNIT_MAIN("hotstuff starvation", stories)
