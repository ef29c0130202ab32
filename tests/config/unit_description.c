/* SPDX-License-Identifier: Apache-2.0 */
/* What a protocol's description decides: its check, the accepted options, and its settings. */
#include "config/description.h"

#include "config/modes_json.h"
#include "config/option_list.h"
#include "config/settings.h"
#include "engine/node/plan.h"
#include "protocols/registry.h"
#include "tests/support/unit.h"

enum { TEXT_SIZE = 1 << 15, WORDS_MAX = 16 };

extern const struct protocol pbft_protocol;

static struct protocol ferry;
static struct options_program program = {.name = "test", .summary = "", .program = PROGRAM_CLUSTER};
static struct options options;
static struct config_error error;
static char text[TEXT_SIZE];

static const struct protocol *
both_at(uint32_t index)
{
	const struct protocol *const both[] = {&pbft_protocol, &ferry, NULL};
	return both[index];
}

static void
ferry_reset(void)
{
	ferry = pbft_protocol;
	ferry.name = "ferry";
	ferry.settings[0] = (struct protocol_setting){"fanout", "peers per relay", 1, 9, 2};
	ferry.settings[1] = (struct protocol_setting){"fan", "relay at all", 0, 1, 1};
}

static FILE *
text_open(void)
{
	FILE *file = fmemopen(text, sizeof(text), "w");
	check(file != NULL);
	return file;
}

static bool
resolves(const char *arguments)
{
	static char line[TEXT_SIZE];
	char *words[WORDS_MAX] = {0};
	int count = 0;
	(void)snprintf(line, sizeof(line), "test -m ferry %s", arguments);
	for (char *rest = line; rest != NULL;)
		words[count++] = strsep(&rest, " ");
	options_offer_modes(&program, both_at);
	return options_parse(&options, &program, count, words, &error) == OPTIONS_RUN &&
	       options_resolve(&options, &program, &error) == 0;
}

static void
each_defect_has_a_line(void)
{
	static const char *const lines[] = {"mode ferry: replica.audit is missing",
	    "replica.keeps_per_step is missing", ": client is missing", ": quorum is missing",
	    "traits.leader is missing", "alias is taken", "PROTOCOL_SEQUENCED",
	    "settings.initial is out of range", "settings.name is malformed"};
	static struct machine replica;
	replica = *pbft_protocol.replica;
	replica.audit = NULL;
	replica.keeps_per_step = 0;
	ferry_reset();
	CU_ASSERT_EQUAL(description_check(stderr, registry_at), 0);
	CU_ASSERT_EQUAL(description_check(stderr, both_at), 0);
	ferry.replica = &replica;
	ferry.client = NULL;
	ferry.quorum = 0;
	ferry.traits.rotates = true;
	ferry.traits.leader = NULL;
	ferry.alias = "pbft";
	ferry.flags |= PROTOCOL_SEQUENCED;
	ferry.settings[0].initial = 0;
	ferry.settings[1].name = "a=b";
	FILE *file = text_open();
	CU_ASSERT_EQUAL(description_check(file, both_at), sizeof(lines) / sizeof(lines[0]));
	CU_ASSERT_EQUAL(fclose(file), 0);
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
		CU_ASSERT_PTR_NOT_NULL(strstr(text, lines[i]));
}

static void
accepts_alone_decides(void)
{
	/* In the order of enum protocol_options. */
	static const char *const flags[] = {"--instances 2", "--pillars 1", "--read-only",
	    "--tentative", "--watch-primary", "--stable-leader", "--wait-all", "--routing all"};
	ferry_reset();
	for (uint32_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
		ferry.accepts = 1u << i;
		ferry.flags = ferry.accepts == ACCEPTS_WAIT_ALL ? PROTOCOL_SPECULATIVE : 0;
		CU_ASSERT_TRUE(resolves(flags[i]));
		ferry.accepts = ~(ferry.accepts | ACCEPTS_BENCHMARK_INSTANCES);
		CU_ASSERT_FALSE(resolves(flags[i]));
		CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "mode ferry"));
	}
}

static void
settings_reach_the_protocol(void)
{
	static const struct {
		const char *arguments;
		uint32_t values[2];
	} rows[] = {
	    {"-f 1", {2, 1}},
	    {"--set fanout=2", {2, 1}},
	    {"--set fan=0", {2, 0}},
	    {"--set fanout=9,fan=0", {9, 0}},
	    {"--set fanout=3 --set fan=0 --set fanout=1", {1, 0}},
	};
	static struct plan plan;
	ferry_reset();
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		CU_ASSERT_FATAL(resolves(rows[i].arguments));
		plan_make(
		    &plan, &(struct plan_input){
			       .options = &options, .protocol = &ferry, .client_nodes_count = 1});
		CU_ASSERT_EQUAL(plan.protocol.settings[0], rows[i].values[0]);
		CU_ASSERT_EQUAL(plan.protocol.settings[1], rows[i].values[1]);
		CU_ASSERT_EQUAL(settings_hash(&ferry, options.settings) == 0, i < 2);
		const struct option_word bundled = {OPTION_SET, "fan=0,fanout=9"};
		CU_ASSERT_EQUAL(option_word_holds(&bundled, &options), i == 3);
	}
}

static void
bad_settings_are_refused(void)
{
	static const char *const rows[][2] = {
	    {"--set fanout=0", "give fanout=1..9"},
	    {"--set fanout=10", "give fanout=1..9"},
	    {"--set fanout", "give fanout=1..9"},
	    {"--set fan=1,fanout=x", "bad value 'x'"},
	    {"--set fan=1,", "no setting ''"},
	    {"--set fano=1", "mode ferry has no setting 'fano'"},
	};
	ferry_reset();
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		CU_ASSERT_FALSE(resolves(rows[i][0]));
		CU_ASSERT_PTR_NOT_NULL(strstr(error.text, rows[i][1]));
	}
}

static void
settings_are_listed(void)
{
	ferry_reset();
	options_offer_modes(&program, both_at);
	FILE *file = text_open();
	options_print_help(file, &program);
	modes_json_print(file, both_at);
	CU_ASSERT_EQUAL(fclose(file), 0);
	CU_ASSERT_PTR_NOT_NULL(strstr(text, "-m ferry --set fanout=1..9 (default 2)"));
	CU_ASSERT_PTR_NOT_NULL(strstr(text, "\"fanout\": {\"min\": 1, \"max\": 9, \"default\": 2"));
}

static const struct unit_story stories[] = {
    {"each defect has a line", each_defect_has_a_line},
    {"accepts alone decides", accepts_alone_decides},
    {"settings reach the protocol", settings_reach_the_protocol},
    {"bad settings are refused", bad_settings_are_refused},
    {"settings are listed", settings_are_listed},
};

UNIT_MAIN("description", stories)
