/* SPDX-License-Identifier: Apache-2.0 */
/*
 * MinBFT's own cases, each on three replicas: what the published text and public code get wrong.
 * Told by unit_scenarios_minbft.c, and with the rule in question broken by unit_mutants_minbft.c.
 */
#ifndef OSKR_TESTS_MINBFT_SCRIPTS_H
#define OSKR_TESTS_MINBFT_SCRIPTS_H

#include "tests/protocols/common/disk_scripts.h"
#include "tests/support/scenario_rig.h"

#include "crypto/usig.h"
#include "protocols/minbft/replica.h"

#define MINBFT	  "minbft-simulated"
#define VIEW(v)	  .view = SCENARIO_IS(v)
#define OTHERS(i) ((R(0) | R(1) | R(2)) & ~R(i))

/* Until a view changes, the slot of a PREPARE or COMMIT is its sender's number. */
enum { SCRIPT_SLOT = 20 };

static inline bool
from_the_script_on(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->seq >= SCRIPT_SLOT;
}

/* What the others said, or the batches: by whatever way it comes. */
static inline bool
is_repair(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->type == MINBFT_LOG || header->type == MINBFT_BODY;
}

/* ---- the longest log, and the latest view ------------------------------------------------- */

/* Behind COMMITs, VIEW-CHANGE and NEW-VIEW, the first PREPARE. */
static inline bool
after_the_first(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->seq > SCRIPT_SLOT + 2;
}

static inline bool
view_one_answers(struct sim *sim)
{
	return scenario_figure(sim, 1, "view") == 1 &&
	       scenario_figure(sim, 1, "executed_seq") >= SCRIPT_SLOT;
}

/*
 * Replica 0 has proposed four batches that nobody else has seen. View 1 commits one batch in their
 * place, and loses its primary.
 */
static const struct scenario long_log_scenario = {
    .id = "MinBFT long log",
    .story = "the longest log is that of an old view",
    .mode = MINBFT,
    .operations = 1000,
    .clients = 20,
    .batch = 1,
    .settings = {.checkpoint_interval = 64},
    .rules =
	{
	    {.type = MINBFT_PREPARE, VIEW(0), .like = from_the_script_on, .act = SCENARIO_DROP},
	    {.type = MINBFT_PREPARE,
		.from = R(1),
		.like = after_the_first,
		.act = SCENARIO_DROP,
		.optional = true},
	    {.from = R(0) | R(1) | R(2),
		.to = R(0) | R(1) | R(2),
		.like = is_repair,
		.until = 5,
		.act = SCENARIO_DROP,
		.optional = true},
	    {.from = R(1), .to = R(0), VIEW(1), .act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.when = view_one_answers,
		.fault = {.kind = FAULT_CRASH, .from = R(1), .end_ns = 300 * MS}},
	    {.type = MINBFT_LOG, .from = R(2), .to = R(0), .until = 7, .act = SCENARIO_DROP},
	    {.type = MINBFT_VIEW_CHANGE, .from = R(0), VIEW(2)},
	    /* What replica 1 has said. */
	    {.type = MINBFT_LOG, .from = R(2), .to = R(0), VIEW(1), .act = SCENARIO_DROP},
	    /* So its batch is another one. */
	    {.type = MESSAGE_REQUEST, .from = ~R(3), .to = R(1), .until = 5, .act = SCENARIO_DROP},
	},
    .expect = view_moved,
};

/* ---- the only common member lies ----------------------------------------------------------- */

static inline bool
view_zero_answers(struct sim *sim)
{
	return scenario_figure(sim, 0, "executed_seq") >= SCRIPT_SLOT;
}

static inline bool
view_one_begins(struct sim *sim)
{
	return scenario_figure(sim, 1, "view") == 1;
}

/* Replica 2 enters view 1, which has forgotten what it accepted in view 0, and all that follows. */
static inline void
accepts_anything(struct scenario_letter *l)
{
	struct message_header *h = l->letter->header;
	struct new_view begins = {.members = R(1) | R(2), .slot = SCRIPT_SLOT - 1};
	h->type = MINBFT_COMMIT;
	h->view = 1;
	h->seq = crypto_usig(l->sim->nodes[2].crypto)->counter + 1;
	memcpy(h->digest, &begins, sizeof(begins));
	l->letter->proof = PROOF_COUNTER;
	l->letter->body_size = 0;
}

/*
 * Replicas 0 and 2 decide a batch, and clients are told. Then 0 is away; 2 lies, and hides from
 * replica 1 that it ever accepted it.
 */
static const struct scenario common_liar_scenario = {
    .id = "MinBFT common liar",
    .story = "only a liar knows in the next view what was decided in the last",
    .mode = MINBFT,
    .batch = 1,
    .faulty = R(2),
    .settings = {.checkpoint_interval = 64},
    .rules =
	{
	    {.type = MINBFT_PREPARE,
		.from = R(0),
		.to = R(1),
		VIEW(0),
		.like = from_the_script_on,
		.until = 5,
		.act = SCENARIO_DROP},
	    {.type = MINBFT_COMMIT,
		.from = R(2),
		.to = R(1),
		VIEW(0),
		.like = from_the_script_on,
		.act = SCENARIO_DROP},
	    {.from = R(0) | R(2),
		.to = R(1),
		.like = is_repair,
		.until = 5,
		.act = SCENARIO_DROP,
		.optional = true},
	    {.from = R(2), .to = R(1), .like = is_repair, .act = SCENARIO_DROP, .optional = true},
	    {.act = SCENARIO_FAULT,
		.when = view_zero_answers,
		.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = 300 * MS}},
	    {.act = SCENARIO_FORGE,
		.when = view_one_begins,
		.fault = {.from = R(2), .to = R(1)},
		.amount = 8,
		.mutate = accepts_anything,
		.optional = true},
	},
};

/* ---- a COMMIT after a VIEW-CHANGE ----------------------------------------------------------- */

/* The same message to replicas 0 and 1: first a COMMIT in view 0, then whatever view 1 takes. */
static inline void
commits_late(struct scenario_letter *l)
{
	uint64_t given = crypto_usig(l->sim->nodes[2].crypto)->counter;
	accepts_anything(l);
	l->letter->header->seq = l->to == 0 ? given + 1 : given;
	if (l->number == 0)
		l->letter->header->view = 0;
}

/*
 * Replica 0 has proposed a batch in view 0 that nobody else has seen. Replica 2 has left that view,
 * lies, and accepts it all the same, and another one in view 1.
 */
static const struct scenario late_commit_scenario = {
    .id = "MinBFT late commit",
    .story = "a liar accepts a batch in a view that it has left",
    .mode = MINBFT,
    .batch = 1,
    .faulty = R(2),
    .settings = {.checkpoint_interval = 64},
    .rules =
	{
	    {.type = MINBFT_PREPARE, VIEW(0), .like = from_the_script_on, .act = SCENARIO_DROP},
	    {.type = MINBFT_NEW_VIEW, .to = R(2), VIEW(1), .act = SCENARIO_DROP},
	    {.from = R(0) | R(1) | R(2),
		.to = R(0) | R(1) | R(2),
		.like = is_repair,
		.until = 5,
		.act = SCENARIO_DROP,
		.optional = true},
	    {.type = MESSAGE_REQUEST,
		.from = ~R(3),
		.to = R(1),
		.until = 5,
		.act = SCENARIO_DROP,
		.optional = true},
	    {.act = SCENARIO_FORGE,
		.when = view_one_begins,
		.fault = {.from = R(2), .to = R(0) | R(1)},
		.amount = 8,
		.mutate = commits_late},
	    /* The two primaries must propose different requests. */
	    {.type = MESSAGE_REQUEST,
		.from = R(1) | R(2),
		.to = R(0),
		.until = 5,
		.act = SCENARIO_DROP,
		.optional = true},
	},
    .expect = view_moved,
};

/* ---- a counter that begins again ---------------------------------------------------------------
 */

static inline bool
first_slots_done(struct sim *sim)
{
	return scenario_figure(sim, 1, "executed_seq") >= 4;
}

/*
 * Replicas 0 and 1 have decided the first batches, of which 2 has heard nothing. Then 1 is away,
 * and 0 comes back without the memory of its counter, to be the primary of replica 2.
 */
static const struct scenario counter_lost_scenario = {
    .id = "MinBFT counter lost",
    .story = "the primary's counter begins at 1 again",
    .mode = MINBFT,
    .batch = 1,
    .lost = R(0),
    .rules =
	{
	    {.from = R(0) | R(1), .to = R(2), .until = 2, .act = SCENARIO_DROP},
	    {.act = SCENARIO_FAULT,
		.when = first_slots_done,
		.fault = {.kind = FAULT_CRASH, .from = R(1), .end_ns = 300 * MS}},
	    {.act = SCENARIO_FAULT,
		.after = 2,
		.fault = {.kind = FAULT_AMNESIA, .from = R(0), .end_ns = 1 * MS}},
	},
    .expect = view_moved,
};

/* ---- Replicas with a disk --------------------------------------------------------------------
 */

/* Its PREPARE is not on its disk yet, nor is what it answers. */
static inline bool
first_waits(struct sim *sim)
{
	return durable_waits(&sim->nodes[0].replica->archive.durable);
}

static inline bool
first_is_back(struct sim *sim)
{
	sim->nodes[0].disk->options.latency_ns = MS / 10;
	return sim->nodes[0].up;
}

static inline const char *
first_leads_on(struct sim *sim)
{
	return scenario_figure(sim, 0, "view") == 0 && scenario_figure(sim, 2, "view") == 0
		   ? NULL
		   : "the view has changed";
}

/* The numbers that it gives then have been given before, in messages that nobody has seen. */
static const struct scenario minbft_unwritten_scenario = {
    .id = "MinBFT unwritten",
    .story = "a primary loses its power before its PREPARE is on its own disk, and leads on",
    .mode = MINBFT,
    .disk = true,
    .settings = {.view_timeout_ns = 200 * MS},
    .rules =
	{
	    {.at_ns = 30 * MS, .when = first_is_slow, .act = SCENARIO_COUNT},
	    {.after = 1,
		.when = first_waits,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(0), .end_ns = MS}},
	    {.after = 2, .when = first_is_back, .act = SCENARIO_COUNT},
	},
    .expect = first_leads_on,
};

/* No checkpoint covers what has been said when the journals are written anew. */
static const struct scenario minbft_anew_scenario = {
    .id = "MinBFT anew",
    .story = "the journals fill up, the power is cut, and the primary is gone for good",
    .mode = MINBFT,
    .disk = true,
    .rules =
	{
	    {.type = MINBFT_CHECKPOINT, .until = 4, .act = SCENARIO_DROP, .optional = true},
	    {.at_ns = 30 * MS, .when = journals_are_full, .act = SCENARIO_COUNT},
	    {.after = 2, .when = journals_are_anew, .act = SCENARIO_COUNT},
	    {.type = MINBFT_PREPARE,
		.after = 3,
		.nth = 12,
		.times = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_POWER, .from = R(1) | R(2), .end_ns = MS}},
	    {.after = 4,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(0), .end_ns = FAULT_NEVER}},
	},
    .expect = view_moved,
};

/* ---- A state that is not on disk yet ---- */

static inline bool
last_is_far(struct sim *sim)
{
	return scenario_figure(sim, 0, "executed_seq") > 2ull * 3 * 8;
}

static inline bool
last_has_fetched(struct sim *sim)
{
	struct sim_node *node = &sim->nodes[2];
	if (!node->replica->archive.durable.held)
		return false;
	node->disk->options.latency_ns = 20 * MS;
	return true;
}

static inline bool
last_has_it_on_disk(struct sim *sim)
{
	const struct replica *r = sim->nodes[2].replica;
	uint64_t position = executor_position(&r->executor);
	uint64_t executed = scenario_figure(sim, 2, "executed_seq");
	if (r->archive.durable.held && executed >= position)
		sim_fail(sim, "disk: replica 2 knows of a state that is not on its disk");
	return !r->archive.durable.held && executed >= position;
}

static const struct scenario minbft_fetched_scenario = {
    .id = "MinBFT fetched",
    .story = "a replica goes on from a fetched state when that is on its disk",
    .mode = MINBFT,
    .operations = 400,
    .batch = 1,
    .disk = true,
    .settings = {.checkpoint_interval = 8},
    .rules =
	{
	    {.to = R(2), .until = 2, .act = SCENARIO_DROP},
	    {.when = last_is_far, .act = SCENARIO_COUNT},
	    {.after = 2, .when = last_has_fetched, .act = SCENARIO_COUNT},
	    {.after = 3, .when = last_has_it_on_disk, .act = SCENARIO_COUNT},
	},
};

#endif
