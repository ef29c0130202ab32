/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The harness must notice: Zyzzyva with one rule broken at a time is caught within
 * a stated number of seeds, and the right one passes the very same runs. Some
 * rules are missed in any run with faults; others only where liars make use of
 * what is broken: those have a scenario each. What the published view change gets
 * wrong is shown on the schedule of arXiv:1712.01367 itself.
 */
#include "tests/protocols/common/disk_scripts.h"
#include "tests/protocols/zyzzyva/zyzzyva_checkpoint_scripts.h"
#include "tests/protocols/zyzzyva/zyzzyva_restart_scripts.h"
#include "tests/support/mutants_rig.h"

#define LIVES_MODE	 "zyzzyva"
#define LIVES_TYPE(name) ZYZZYVA_##name
#include "tests/protocols/bft/lives_scripts.h"

#include "engine/state/session.h"
#include "protocols/zyzzyva/mutant.h"

/* ---- sessions that are not undone --------------------------------------------------------- */

enum { STATES_MAX = 256 };

/* The tables' own memory, of one run: no rollback reaches it. */
static struct state states[STATES_MAX];
static uint32_t states_count;

int __real_session_open(
    struct session *session, const struct session_options *options, struct state *state);
int __wrap_session_open(
    struct session *session, const struct session_options *options, struct state *state);

/* The linker has the executor call this: see sim/meson.build. */
int
__wrap_session_open(
    struct session *session, const struct session_options *options, struct state *state)
{
	if (RULE(ZYZZYVA_ROLLBACK_FORGETS_SESSIONS))
		return __real_session_open(session, options, state);
	check(states_count < STATES_MAX);
	struct state_options apart = {
	    .size = session_region_size(options), .marks_max = 2, .digester = state->digester};
	struct state *own = &states[states_count++];
	int error = state_open(own, &apart);
	return error != 0 ? error : __real_session_open(session, options, own);
}

static void
states_free(void)
{
	while (states_count > 0)
		state_close(&states[--states_count]);
}

/* ---- the published rule ------------------------------------------------------------------ */

/*
 * Schedule Z1: in view 1 a certificate for (a, a') reaches one replica; view 2
 * decides for b, which completes; view 3's set has the old certificate in it.
 */
static bool
b_is_kept(void)
{
	const struct protocol_config protocol = {.replicas_count = 4, .faults = 1};
	static struct view_change_head heads[3];
	static uint8_t histories[3][2][32];
	struct view_change set[3];
	struct member me;
	struct decision d;
	uint8_t b32[32];
	member_init(&me, &protocol);
	struct decide_config config = {.me = &me, .interval = 4, .window_log = 8};
	memset(heads, 0, sizeof(heads));
	heads[0] = (struct view_change_head){
	    .active = 1, .entries_count = 2, .held = {.view = 1, .seq = 2, .signers = 7}};
	memset(heads[0].held.history32, 'A', 32);
	memset(histories[0][0], 'a', 32);
	memset(histories[0][1], 'A', 32);
	memset(b32, 'b', sizeof(b32));
	for (uint32_t i = 1; i < 3; i++) {
		heads[i] = (struct view_change_head){
		    .active = 2, .entries_count = 1, .held = {.view = 2, .seq = 0, .signers = 7}};
		memcpy(histories[i][0], b32, 32);
	}
	for (uint32_t i = 0; i < 3; i++)
		set[i] = (struct view_change){
		    .head = &heads[i], .entries = (const uint8_t(*)[32])histories[i]};
	decide_history(&config, set, 3, &d);
	return d.top == 1 && digest_equal(d.top32, b32);
}

static void
published_rule_loses_what_was_complete(void)
{
	bft_mutant = BFT_RIGHT;
	CU_ASSERT_TRUE(b_is_kept());
	bft_mutant = ZYZZYVA_OLD_CERTIFICATE_WINS;
	CU_ASSERT_FALSE(b_is_kept());
	bft_mutant = BFT_RIGHT;
}

/* ---- scenarios that need a liar ------------------------------------------------------------- */

/* The oracle knows nothing of paths: an answer that too few gave is told by who was silent. */
static const char *
none_was_fast(struct sim *sim)
{
	for (uint16_t i = 4; i < 6; i++) {
		if (scenario_figure(sim, i, "answers_fast") != 0)
			return "three of four replies were taken for an answer";
	}
	return NULL;
}

static const struct scenario silent_scenario = {
    .id = "M01",
    .story = "a backup is silent",
    .mode = "zyzzyva",
    .faulty = R(3),
    .lost = R(3),
    .rules = {{.from = R(3), .lasting = true, .act = SCENARIO_DROP}},
    .expect = none_was_fast,
};

static bool slow_too_early;

/* Never an occasion: it looks on. */
static bool
looks_on(struct sim *sim)
{
	for (uint16_t i = 4; i < 6 && sim->now_ns < 900 * MS; i++)
		slow_too_early |= scenario_figure(sim, i, "answers_slow") != 0;
	return false;
}

static const char *
none_was_slow(struct sim *sim)
{
	(void)sim;
	bool early = slow_too_early;
	slow_too_early = false;
	return early ? "LOCAL-COMMITs were taken for an answer that are none" : NULL;
}

/* Who has no certificate cannot lose it: only two of four ever get so far as to say so. */
static const struct scenario two_commits_scenario = {
    .id = "M02",
    .story = "LOCAL-COMMITs of two replicas are all that come, and a backup does not reply",
    .mode = "zyzzyva",
    .faulty = R(3),
    .lost = R(3),
    .rules =
	{
	    {.type = MESSAGE_REPLY, .from = R(3), .lasting = true, .act = SCENARIO_DROP},
	    {.type = BFT_REPLY_DIGEST,
		.from = R(3),
		.lasting = true,
		.optional = true,
		.act = SCENARIO_DROP},
	    {.type = ZYZZYVA_LOCAL_COMMIT, .from = R(2) | R(3), .act = SCENARIO_DROP},
	    {.when = looks_on, .optional = true},
	},
    .expect = none_was_slow,
};

static uint64_t slow_before;

/* What was certified before that may still be on its way. */
static bool
looks_on_later(struct sim *sim)
{
	uint64_t slow = 0;
	for (uint16_t i = 4; i < 6; i++)
		slow += scenario_figure(sim, i, "answers_slow");
	if (sim->now_ns < 450 * MS)
		slow_before = slow;
	slow_too_early |= sim->now_ns < 900 * MS && slow != slow_before;
	return false;
}

/* From some time on no backup's STATEMENT reaches anybody, so nothing more is certified. */
static const struct scenario no_certificate_scenario = {
    .id = "M04",
    .story = "clients are promised LOCAL-COMMITs, and no replica gets certificates any more",
    .mode = "zyzzyva",
    .faulty = R(3),
    .lost = R(3),
    .settings = {.checkpoint_interval = 512},
    .rules =
	{
	    {.type = MESSAGE_REPLY, .from = R(3), .lasting = true, .act = SCENARIO_DROP},
	    {.type = BFT_REPLY_DIGEST,
		.from = R(3),
		.lasting = true,
		.optional = true,
		.act = SCENARIO_DROP},
	    {.type = ZYZZYVA_STATEMENT,
		.from = R(1) | R(2) | R(3),
		.at_ns = 300 * MS,
		.act = SCENARIO_DROP},
	    {.type = ZYZZYVA_STATED, .at_ns = 300 * MS, .optional = true, .act = SCENARIO_DROP},
	    {.when = looks_on_later, .optional = true},
	},
    .expect = none_was_slow,
};

/* One order has another batch, and so another h, which the next one does not name. */
static const struct scenario past_scenario = {
    .id = "M03",
    .story = "the primary sends one backup another order, once",
    .mode = "zyzzyva",
    .faulty = R(0),
    .settings = {.checkpoint_interval = 512},
    .rules = {{.type = ZYZZYVA_ORDER_REQ,
	.from = R(0),
	.to = R(2),
	.nth = 20,
	.times = 1,
	.act = SCENARIO_MUTATE,
	.mutate = without_last}},
};

/* ---- all of them ------------------------------------------------------------------------------
 */

/* Built when the suite begins. */
static struct scenario split_scenario, new_scenario, orphan_scenario, written_anew, unwritten;

static const struct mutant mutants[] = {
    {"the fast path completes at 3f", &silent_scenario, 3, ZYZZYVA_FAST_AT_3F, 0},
    {"LOCAL-COMMITs of f + 1 suffice", &two_commits_scenario, 3, ZYZZYVA_LOCAL_COMMIT_WEAK, 0},
    {"LOCAL-COMMITs without a certificate", &no_certificate_scenario, 3, ZYZZYVA_COMMIT_UNCERTIFIED,
	0},
    {"the history is not checked", &past_scenario, 3, ZYZZYVA_HISTORY_UNCHECKED, 0},
    {"an older view's certificate wins", &old_certificate_scenario, 3, ZYZZYVA_OLD_CERTIFICATE_WINS,
	0},
    {"an older view's longer one wins", &longer_certificate_scenario, 3,
	ZYZZYVA_OLD_CERTIFICATE_WINS, 0},
    {"a primary that never signs is borne", &never_signs_scenario, 3, ZYZZYVA_UNSIGNED_BORNE, 0},
    {"doubts are borne", &stalemate_scenario, 3, ZYZZYVA_DOUBT_BORNE, 0},
    {"a fork is kept to", &doubt_scenario, 3, ZYZZYVA_FORK_KEPT, 0},
    {"who hates is left uninformed", &left_behind_scenario, 3, ZYZZYVA_HATE_UNINFORMED, 0},
    {"votes of several views are counted", &old_vote_scenario, 3, ZYZZYVA_VOTES_MIXED, 0},
    {"a client hears the first word alone", &changed_reply_scenario, 3, ZYZZYVA_FIRST_WORD_STANDS,
	0},
    {"... also of seven", &changed_reply_of_seven_scenario, 3, ZYZZYVA_FIRST_WORD_STANDS, 0},
    {"nobody moves the log for who recovers", &idle_restarts_scenario, 3, ZYZZYVA_IDLE_SILENT, 0},
    {"a former life's VIEW-CHANGE counts", &former_life_scenario, 3, ZYZZYVA_FORMER_CHANGES, 0},
    {"who refuses a view does not say why", &split_scenario, 3, ZYZZYVA_LIFE_UNSHARED, 0},
    {"who spoiled a view is named again", &new_scenario, 3, ZYZZYVA_SPOILER_NAMED, 0},
    {"nobody tells of a later life", &set_back_scenario, 3, ZYZZYVA_LIFE_UNTOLD, 0},
    {"a higher life is adopted at once", &orphan_scenario, 3, ZYZZYVA_LIFE_UNACKNOWLEDGED, 0},
    {"a journal written anew lacks the history", &written_anew, 3, ZYZZYVA_RESTATED_LESS, 0},
    {"a primary leads on after a crash", &unwritten, 3, ZYZZYVA_LEADS_ON, 0},
    {"undoing forgets sessions", NULL, 60, ZYZZYVA_ROLLBACK_FORGETS_SESSIONS, PRESET_LOSS},
    {"a checkpoint is stable at f + 1", NULL, 60, ZYZZYVA_STABLE_WEAK, PRESET_BYZANTINE},
};

static void
mutants_are_caught(void)
{
	split_scenario = split_lives(2);
	written_anew = told_of(&written_anew_scenario, "zyzzyva");
	unwritten = told_of(&unwritten_scenario, "zyzzyva");
	orphan_scenario = after_orphan_life(former_life_scenario, 90 * MS, 2);
	new_scenario = ever_new_lives(2);
	mutants_tell(&(struct mutants){
	    "zyzzyva", mutants, sizeof(mutants) / sizeof(mutants[0]), states_free});
}

static const struct unit_story stories[] = {
    {"the published rule loses what was complete", published_rule_loses_what_was_complete},
    {"mutants are caught", mutants_are_caught},
};

UNIT_MAIN("mutants_zyzzyva", stories)
