/* SPDX-License-Identifier: Apache-2.0 */
/* VR with one rule broken at a time: see mutants_rig.h. */
#include "tests/protocols/vr/vr_scripts.h"
#include "tests/support/mutants_rig.h"

#include "protocols/cft/viewstamped/mutant.h"

static const struct scenario unwritten_batch_scenario = {
    .id = "VR unwritten batch",
    .story = "the primary loses power when only its backups have written an answered batch",
    .mode = "vr",
    .disk = true,
    .rules = {{.act = SCENARIO_FAULT,
		  .at_ns = 100 * MS,
		  .fault = {.kind = FAULT_SLOW_DISK, .from = R(0), .amount = 20 * MS}},
	{.type = MESSAGE_REPLY,
	    .from = R(0),
	    .at_ns = 102 * MS,
	    .times = 1,
	    .act = SCENARIO_FAULT,
	    .fault = {.kind = FAULT_POWER, .from = R(0), .end_ns = MS}},
	{.after = 2, .act = SCENARIO_HEAL, .amount = 1}},
};

static const struct scenario crossed_waits_scenario = {
    .id = "VR crossed waits",
    .story = "two primaries die, and each instance has a replica that waits for the other instance",
    .mode = "vr",
    .faults = 2,
    .instances = 2,
    .lost = R(0) | R(1),
    .answered_ns = 2000 * MS,
    .rules = {{.from = R(0), .to = R(3), .at_ns = 100 * MS, .act = SCENARIO_DROP},
	{.from = R(1), .to = R(2), .at_ns = 100 * MS, .act = SCENARIO_DROP},
	{.at_ns = 130 * MS,
	    .lasting = true,
	    .act = SCENARIO_FAULT,
	    .fault = {.kind = FAULT_CRASH, .from = R(0) | R(1)}}},
};

static bool
acknowledges_entries(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim, (void)to;
	return header->seq != 0;
}

/* Clients that have missed a reply learn the new view from a repeated one, and go on to read. */
static const struct scenario early_reads_scenario = {
    .id = "VR early reads",
    .story = "a new primary's view is confirmed for reads before its log is committed",
    .mode = "vr",
    .clients = 48,
    .batch = 16,
    .operations = 6000,
    .lost = R(0),
    .settings = {.reads = true},
    .rules = {{.type = MESSAGE_REPLY,
		  .to = R(4),
		  .at_ns = 60 * MS,
		  .until = 3,
		  .optional = true,
		  .act = SCENARIO_DROP},
	{.type = MESSAGE_REPLY,
	    .from = R(0),
	    .to = R(3),
	    .at_ns = 100 * MS,
	    .times = 1,
	    .lasting = true,
	    .act = SCENARIO_FAULT,
	    .fault = {.kind = FAULT_CRASH, .from = R(0)}},
	{.type = VR_START_VIEW, .times = 1},
	{.type = VR_PREPARE_OK, VIEW(1), .like = acknowledges_entries, .act = SCENARIO_DROP}},
};

static const struct mutant mutants[] = {
    {"reads before the view's log", &early_reads_scenario, 60, VR_READS_BEFORE_START, 0},
    {"a restarted primary leads on", &unwritten_batch_scenario, 10, VR_LEADS_AGAIN, 0},
    {"waiting for a sibling blocks view changes", &crossed_waits_scenario, 10, VR_OTHERS_UNHEARD,
	0},
    {"a majority one short", NULL, 60, VR_MAJORITY_SHORT, PRESET_LOSS},
    {"a log is of its last entry's view", &older_entry_scenario, 20, VR_ENTRY_VIEW, 0},
    {"the longest log wins", &long_log_scenario, 3, VR_LONGEST_LOG, 0},
    {"a log is cut before the new one is here", &cut_log_scenario, 3, VR_LOG_CUT, 0},
    {"who lost its memory goes on", NULL, 60, VR_AMNESIA, PRESET_CRASH},
    {"a former life's vote counts", &former_vote_scenario, 3, VR_FORMER_LIVES, 0},
    {"a life votes that no majority knows", &third_loss_scenario, 3, VR_LIFE_UNCONFIRMED, 0},
    {"recovery by any primary", &deposed_scenario, 3, VR_RECOVERS_ALONE, 0},
    {"reads at once", &stale_reads_scenario, 5, VR_READS_AT_ONCE, 0},
};

static void
mutants_are_caught(void)
{
	mutants_tell(&(struct mutants){"vr", mutants, sizeof(mutants) / sizeof(mutants[0]), NULL});
}

static const struct unit_story stories[] = {
    {"mutants are caught", mutants_are_caught},
};

UNIT_MAIN("mutants_vr", stories)
