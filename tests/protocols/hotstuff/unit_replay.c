/* SPDX-License-Identifier: Apache-2.0 */
/* What a HotStuff replica must do right after a restart. */
#include "protocols/bft/chain/replica.h"
#include "protocols/hotstuff/hotstuff.h"
#include "tests/protocols/pbft/outage_rig.h"

static bool
all_requests_are_executed(struct sim *sim)
{
	bool all = true;
	for (uint32_t i = 0; i < sim->options.instances; i++) {
		const struct chain *r = node_machine(&sim->nodes[0], i);
		all &= r->executed >= r->asked;
	}
	return all;
}

static bool
answers_are_durable(struct sim *sim)
{
	const struct journal *journal = sim->nodes[0].replica->archive.journal;
	return all_requests_are_executed(sim) && journal_durable(journal) == journal_last(journal);
}

static bool
is_down(struct sim *sim)
{
	return !sim->nodes[0].up;
}

/* A read that arrives during replay is answered from this state, before any timer fires. */
static bool
replay_judge(struct sim *sim)
{
	if (sim->nodes[0].up && !all_requests_are_executed(sim))
		sim_fail(sim, "after replay a read would miss a write that was answered");
	return sim->nodes[0].up;
}

static void
replay_executes_what_waited_for_an_idle_instance(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 2,
		    .instances = 2,
		    .operations = 30,
		    .horizon_ns = 200 * MS,
		    .settings = {.reads = true},
		    .rules = {
			{.at_ns = 100 * MS, .when = answers_are_durable, POWER_CUT(REPLICAS, MS)},
			{.after = 1, .when = is_down},
			{.after = 2, .when = replay_judge},
			{.when = disks_make_fast},
		    }};
		outage_tell(&s, 3);
	}
}

static bool
decision_is_durable_without_its_block(struct sim *sim)
{
	const struct chain *r = node_machine(&sim->nodes[0], 0);
	const struct journal *journal = sim->nodes[0].replica->archive.journal;
	return r->decided.height > r->committed &&
	       journal_durable(journal) == journal_last(journal);
}

static bool
first_write_judge(struct sim *sim)
{
	if (!sim->nodes[0].up)
		return false;
	const struct chain *r = node_machine(&sim->nodes[0], 0);
	if (r->executed == 0)
		sim_fail(sim, "after replay a read would miss a write that was answered");
	return true;
}

/* Replica 0 fetches the first block when it is decided, answers its write, and loses its power. */
static void
answer_waits_for_a_fetched_block(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 1,
		    .operations = 10,
		    .horizon_ns = 300 * MS,
		    .settings = {.reads = true},
		    .rules = {
			{.when = decision_is_durable_without_its_block},
			{.type = MESSAGE_REPLY,
			    .from = R(0),
			    .after = 1,
			    .times = 1,
			    POWER_CUT(R(0), MS)},
			{.after = 2, .when = is_down},
			{.after = 3, .when = first_write_judge},
			{.type = HOTSTUFF_PROPOSAL,
			    .to = R(0),
			    .view = SCENARIO_IS(1),
			    .act = SCENARIO_DROP},
			{.type = HOTSTUFF_BLOCK,
			    .to = R(0),
			    .view = SCENARIO_IS(1),
			    .until = 1,
			    .act = SCENARIO_DROP},
		    }};
		outage_tell(&s, 6);
	}
}

/* Clients still wait for q replies, which only makes a stale read less likely. */
static bool
replicas_order_reads(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->replicas_count; i++) {
		struct chain *r = node_machine(&sim->nodes[i], 0);
		r->me.config.reads = false;
	}
	return true;
}

/* Without --read-only no answer waits for the disk to have the decision. The restart turns it on.
 */
static void
reads_see_what_was_written_without_read_only(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 60,
		    .operations = 100,
		    .horizon_ns = 150 * MS,
		    .settings = {.reads = true},
		    .rules = {
			{.when = replicas_order_reads},
			{.type = MESSAGE_REPLY, .nth = 3, .times = 1, POWER_CUT(REPLICAS, MS)},
			{.from = REPLICAS, .to = REPLICAS, .after = 2, .act = SCENARIO_DROP},
		    }};
		outage_tell(&s, 2);
	}
}

/* Clients do not reach replica 3. It gives a view up with the others, and restarts. */
static void
timeout_is_repeated_without_work(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 1,
		    .operations = 30,
		    .horizon_ns = 300 * MS,
		    .lost = R(0),
		    .rules = {
			{.at_ns = 100 * MS, CRASH_FOR_GOOD(R(0))},
			{.type = HOTSTUFF_TIMEOUT,
			    .from = R(3),
			    .after = 1,
			    .times = 1,
			    POWER_CUT(R(3), MS)},
			{.type = HOTSTUFF_TIMEOUT,
			    .from = R(3),
			    .after = 1,
			    .times = 3,
			    .act = SCENARIO_DROP},
			{.from = CLIENTS, .to = R(3), .lasting = true, .act = SCENARIO_DROP},
		    }};
		outage_tell(&s, 1);
	}
}

/* ---- Reads after a memory loss --------------------------------------------------------------- */

static uint64_t deciding_view; /* its QC commits the first block; the next leader alone has it */

static struct chain *
machine(const struct sim *sim, uint64_t node)
{
	return node_machine(&sim->nodes[node % 4], 0);
}

/* Replicas by their place after the leader of the deciding view. */
enum { FIRST_RESTARTED, COLLECTOR, SECOND_RESTARTED, LAGGARD };

static uint64_t
mask_of(uint32_t role)
{
	return R((deciding_view + role) % 4);
}

/* No two views in a row succeed, so nothing further is committed. */
static bool
is_every_second(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	for (uint32_t i = 0; i < sim->replicas_count; i++) {
		if (sim->nodes[i].up)
			machine(sim, i)->backoff.doublings = 0;
	}
	return h->view > deciding_view && (h->view - deciding_view) % 2 == 1;
}

static bool
branch_is_abandoned(struct sim *sim)
{
	bool all = true;
	for (uint32_t role = 0; role < 4; role++) {
		all &= role == COLLECTOR ||
		       machine(sim, deciding_view + role)->high.head.view > deciding_view;
	}
	return all;
}

static bool
write_is_answered(struct sim *sim)
{
	bool all = true;
	for (uint32_t role = 0; role < LAGGARD; role++)
		all &= machine(sim, deciding_view + role)->executed > 0;
	return all;
}

static bool
first_has_recovered(struct sim *sim)
{
	const struct chain *r = machine(sim, deciding_view + FIRST_RESTARTED);
	return sim->nodes[deciding_view % 4].up && r->floor != 0 && !r->silent;
}

/*
 * Nobody lies. Three replicas answer a write whose deciding QC is on an abandoned branch. Two of
 * them restart in turn, and the block that shows the commit does not reach them or the fourth.
 */
static void
forgotten_write_is_not_missed_by_reads(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		deciding_view = 3 - i;
		struct scenario s = {.mode = modes[i],
		    .clients = 60,
		    .operations = 100,
		    .horizon_ns = 400 * MS,
		    .settings = {.reads = true, .view_timeout_ns = 4 * MS},
		    .rules = {
			{.when = branch_is_abandoned},
			{.after = 1,
			    .when = write_is_answered,
			    .act = SCENARIO_FAULT,
			    .fault = {.kind = FAULT_AMNESIA,
				.from = mask_of(FIRST_RESTARTED),
				.end_ns = MS}},
			{.after = 2,
			    .when = first_has_recovered,
			    .act = SCENARIO_FAULT,
			    .fault = {.kind = FAULT_AMNESIA,
				.from = mask_of(SECOND_RESTARTED),
				.end_ns = MS}},
			{.type = HOTSTUFF_PROPOSAL, .like = is_every_second, .act = SCENARIO_DROP},
			{.type = HOTSTUFF_PROPOSAL,
			    .to = mask_of(LAGGARD),
			    .view = SCENARIO_IS(deciding_view),
			    .act = SCENARIO_DROP},
			{.type = HOTSTUFF_BLOCK,
			    .view = SCENARIO_IS(deciding_view),
			    .act = SCENARIO_DROP},
			{.type = HOTSTUFF_CERTIFICATE,
			    .from = mask_of(COLLECTOR),
			    .until = 1,
			    .act = SCENARIO_DROP},
			{.type = HOTSTUFF_TIMEOUT,
			    .from = mask_of(COLLECTOR),
			    .until = 1,
			    .optional = true,
			    .act = SCENARIO_DROP},
		    }};
		struct sim_report report;
		/* With this seed a later read asks for the key of that write. */
		scenario_run(&s, 2, getenv("OSKR_SCENARIO") != NULL ? stdout : NULL, &report);
		CU_ASSERT_FALSE(report.failed);
		if (report.failed)
			printf("\n    %s: %s\n", s.mode, report.violation);
	}
}

/* ---- A commit that nobody can prove any more ------------------------------------------------- */

enum { LAST_FAILED_VIEW = 18 }; /* by then eight heights are uncommitted, and blocks are fillers */

/* Replicas by their place after the leader of the deciding view. */
enum { WITNESS, FIRST_TOLD, SECOND_TOLD, UNTOLD };

static bool
is_lost(struct sim *sim, const struct message_header *h, uint16_t to)
{
	for (uint32_t i = 0; i < sim->replicas_count; i++) {
		if (sim->nodes[i].up)
			machine(sim, i)->backoff.doublings = 0;
	}
	if (h->view == deciding_view)
		return R(to) == mask_of(UNTOLD);
	return h->view == deciding_view + 2 || (h->view <= LAST_FAILED_VIEW && h->view % 2 == 0);
}

static bool
follows_deciding_proposal(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->view >= deciding_view && h->type != HOTSTUFF_PROPOSAL;
}

static bool
two_have_a_later_qc(struct sim *sim)
{
	return machine(sim, deciding_view + FIRST_TOLD)->high.head.view > deciding_view &&
	       machine(sim, deciding_view + SECOND_TOLD)->high.head.view > deciding_view;
}

static bool after_outage; /* the laggard has the longest timeout */

static bool
two_have_committed(struct sim *sim)
{
	if (machine(sim, deciding_view + FIRST_TOLD)->committed == 0 ||
	    machine(sim, deciding_view + SECOND_TOLD)->committed == 0)
		return false;
	if (after_outage) {
		machine(sim, deciding_view + UNTOLD)->backoff.doublings = BACKOFF_DOUBLINGS_MAX;
		machine(sim, deciding_view + UNTOLD)->failures = LAST_FAILED_VIEW;
	}
	return true;
}

/*
 * Nobody lies. One replica has the QC of a filler that commits a write. It shows the QC to two that
 * have a later one, and crashes. They have no work left, but the client needs a third reply.
 */
static void
laggard_gets_a_commit_that_nobody_can_show(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 4; i++) {
		deciding_view = LAST_FAILED_VIEW + 3 - i % 2;
		after_outage = i >= 2;
		struct scenario s = {.mode = modes[i % 2],
		    .clients = 1,
		    .operations = 10,
		    .horizon_ns = 200 * MS,
		    .answered_ns = 1000 * MS,
		    .lost = mask_of(WITNESS),
		    .settings = {.reads = true,
			.view_timeout_ns = 4 * MS,
			.checkpoint_interval = 16},
		    .rules = {
			{.when = two_have_a_later_qc},
			{.after = 1, .when = two_have_committed, CRASH_FOR_GOOD(mask_of(WITNESS))},
			{.type = HOTSTUFF_PROPOSAL, .like = is_lost, .act = SCENARIO_DROP},
			/* The witness stays in the view until two TIMEOUTs have told their votes.
			 */
			{.type = HOTSTUFF_TIMEOUT,
			    .from = mask_of(UNTOLD),
			    .to = mask_of(WITNESS),
			    .view = SCENARIO_IS(deciding_view),
			    .act = SCENARIO_DROP},
			{.from = mask_of(WITNESS),
			    .to = mask_of(UNTOLD),
			    .like = follows_deciding_proposal,
			    .act = SCENARIO_DROP},
			{.from = mask_of(WITNESS),
			    .like = follows_deciding_proposal,
			    .until = 1,
			    .act = SCENARIO_DROP},
		    }};
		struct sim_report report;
		scenario_run(&s, 1, getenv("OSKR_SCENARIO") != NULL ? stdout : NULL, &report);
		CU_ASSERT_FALSE(report.failed);
		CU_ASSERT(report.settled_ns < 40 * MS);
		if (report.failed)
			printf("\n    %s: %s\n", s.mode, report.violation);
	}
}

/* Stands for a liar's replay of a STATUS whose progress a power cut has undone. */
static bool
status_forestall(struct sim *sim, const struct message_header *h, uint16_t to)
{
	struct lie_letter letter;
	check(lie_open(sim, &letter, h, h->size));
	struct chain_status *status = (void *)letter.body;
	status->stable = status->committed = machine(sim, to)->committed;
	link_pass(sim, 0, to, lie_seal(&sim->nodes[3], &letter, to, 0));
	return true;
}

static bool
is_liars_own(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->sender == 0;
}

static void
replayed_status_hides_no_checkpoint(void)
{
	const struct fault away = {
	    .kind = FAULT_PARTITION, .from = R(3), .to = ALL & ~R(3), .end_ns = 500 * MS};
	scenario_tell(&(struct scenario){.id = "forestalled",
	    .story = "a replay precedes each STATUS of a laggard",
	    .mode = "hotstuff",
	    .faulty = R(0),
	    .lost = R(0),
	    .answered_ns = 5000 * MS,
	    .views_max = 100000,
	    .settings = {.checkpoint_interval = 4},
	    .planned = &away,
	    .planned_count = 1,
	    .rules = {
		{.from = R(0),
		    .at_ns = 450 * MS,
		    .like = is_liars_own,
		    .act = SCENARIO_DROP,
		    .lasting = true},
		{.type = CHAIN_STATUS,
		    .from = R(3),
		    .to = R(1) | R(2),
		    .at_ns = 500 * MS,
		    .like = status_forestall,
		    .act = SCENARIO_DELAY,
		    .amount = 150000,
		    .lasting = true},
	    }});
}

static uint64_t phases; /* 3 or 2 */

/* Replica 0, the witness, leads this view of the instance. */
static uint64_t
split_view(uint32_t instance)
{
	return 32 - instance;
}

static uint16_t
split_laggard(uint32_t instance)
{
	return instance == 0 ? 3 : 1;
}

static bool
split_is_lost(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (h->type == MESSAGE_REQUEST || to >= 4)
		return false;
	uint64_t d = split_view(h->instance);
	uint16_t laggard = split_laggard(h->instance);
	if (h->type == HOTSTUFF_PROPOSAL) {
		/* After five failed views the first block is empty. */
		bool fails =
		    h->view <= 5 || (h->view <= d - phases && (d - phases - h->view) % 2 == 0);
		return fails || h->view == d + 2 || (h->view == d && to == laggard);
	}
	if (h->sender != 0)
		return h->type == HOTSTUFF_TIMEOUT && h->view == d && h->sender == laggard &&
		       to == 0;
	if (h->view < d)
		return false;
	bool later = true;
	for (uint16_t i = 1; i < 4; i++) {
		const struct chain *r = node_machine(&sim->nodes[i], h->instance);
		later &= r->high.head.view > d;
	}
	return h->type != CHAIN_CERTIFICATE || to == laggard || !later;
}

static bool
split_is_reached(struct sim *sim)
{
	bool all = true;
	for (uint32_t k = 0; k < 2; k++) {
		for (uint16_t i = 0; i < 4; i++) {
			if (!sim->nodes[i].up)
				return false;
			struct chain *r = node_machine(&sim->nodes[i], k);
			r->backoff.doublings = 0;
			if (r->view == split_view(k) + 2 && i != split_laggard(k))
				r->timer_ns = r->me.now_ns;
			all &= (r->committed == 0) == (i == split_laggard(k));
		}
	}
	return all;
}

static void
laggards_of_two_instances_get_their_commits(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		phases = 3 - i;
		struct scenario s = {.mode = modes[i],
		    .clients = 2,
		    .instances = 2,
		    .operations = 200,
		    .horizon_ns = 500 * MS,
		    .answered_ns = 5000 * MS,
		    .lost = R(0),
		    .views_max = 100000,
		    .timeouts_max = 1000,
		    .settings = {.view_timeout_ns = 4 * MS, .checkpoint_interval = 16},
		    .rules = {
			{.when = split_is_reached, CRASH_FOR_GOOD(R(0))},
			{.type = MESSAGE_REPLY,
			    .from = R(0),
			    .optional = true,
			    .act = SCENARIO_DROP},
			{.from = REPLICAS,
			    .to = REPLICAS,
			    .like = split_is_lost,
			    .until = 1,
			    .act = SCENARIO_DROP},
		    }};
		struct sim_report report;
		scenario_run(&s, 1U, getenv("OSKR_SCENARIO") != NULL ? stdout : NULL, &report);
		CU_ASSERT_FALSE(report.failed);
		if (report.failed)
			printf("\n    %s, seed %u: %s\n", s.mode, 1U, report.violation);
	}
}

static const struct unit_story stories[] = {
    STORY(laggards_of_two_instances_get_their_commits),
    STORY(replayed_status_hides_no_checkpoint),
    STORY(replay_executes_what_waited_for_an_idle_instance),
    STORY(answer_waits_for_a_fetched_block),
    STORY(reads_see_what_was_written_without_read_only),
    STORY(timeout_is_repeated_without_work),
    STORY(forgotten_write_is_not_missed_by_reads),
    STORY(laggard_gets_a_commit_that_nobody_can_show),
};

UNIT_MAIN("hotstuff replay", stories)
