/* SPDX-License-Identifier: Apache-2.0 */
/* The defaults that follow from --round-trip and a store's size, with the registered modes. */
#include <string.h>

#include "config/options.h"
#include "protocols/registry.h"
#include "tests/support/unit.h"

static void
resolve(struct options *options, const char *text)
{
	static struct options_program program = {.name = "program", .program = PROGRAM_CLUSTER};
	static char line[256];
	struct config_error error;
	char *argv[32];
	int argc = 0;
	options_offer_modes(&program, registry_at);
	(void)snprintf(line, sizeof(line), "program %s", text);
	for (char *rest = line; (argv[argc] = strsep(&rest, " ")) != NULL;)
		argc++;
	CU_ASSERT_EQUAL_FATAL(options_parse(options, &program, argc, argv, &error), OPTIONS_RUN);
	CU_ASSERT_EQUAL_FATAL(options_resolve(options, &program, &error), 0);
}

static void
defaults_follow_the_round_trip(void)
{
	static const struct {
		const char *text;
		uint64_t retry_ms, view_timeout_ms, warm_ms;
		uint32_t window, batch, interval;
	} cases[] = {
	    {"-m pbft", 50, 250, 1000, 8, 100, 128},
	    {"-m pbft --round-trip 0 --network world", 50, 250, 1000, 8, 100, 128},
	    {"-m pbft --round-trip 2", 58, 266, 1040, 16, 100, 128},
	    {"-m pbft --round-trip 100", 450, 1050, 3000, 64, 1100, 128},
	    {"-m pbft --round-trip 5000", 20050, 40250, 101000, 64, 4096, 128},
	    {"-m pbft --round-trip 100 --checkpoint-interval 8", 450, 1050, 3000, 8, 1100, 8},
	    {"-m pbft --round-trip 100 --retry 7 --view-timeout 9 --warm 0 --window 2 -b 3", 7, 9,
		0, 2, 3, 128},
	    {"-m nopaxos --round-trip 100", 450, 1050, 3000, 64, 1100, 4096},
	    {"-m nopaxos --round-trip 100 -w echo:65536/8", 450, 1050, 3000, 64, 1100, 1024},
	    {"-m nopaxos -t 256", 50, 250, 1000, 64, 100, 1024},
	    {"-m nopaxos -t 512", 50, 250, 1000, 64, 100, 2048},
	    {"-m nopaxos -t 5000", 50, 250, 1000, 64, 100, 4096},
	    {"-m vr --round-trip 100 --data d", 450, 1050, 3000, 64, 100, 128},
	    {"-m vr --round-trip 100 --listen 127.0.0.1:1", 450, 1050, 0, 16, 100, 32},
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct options o;
		resolve(&o, cases[i].text);
		CU_ASSERT_EQUAL(o.retry_ns, cases[i].retry_ms * 1000000);
		CU_ASSERT_EQUAL(o.view_timeout_ns, cases[i].view_timeout_ms * 1000000);
		CU_ASSERT_EQUAL(o.warm_ns, cases[i].warm_ms * 1000000);
		CU_ASSERT_EQUAL(o.window, cases[i].window);
		CU_ASSERT_EQUAL(o.batch, cases[i].batch);
		CU_ASSERT_EQUAL(o.checkpoint_interval, cases[i].interval);
		CU_ASSERT(o.seconds_ns >= 50 * o.round_trip_ns);
	}
}

static void
interval_follows_a_local_store(void)
{
	static const struct {
		const char *text;
		uint32_t interval;
	} cases[] = {
	    {"-m pbft --listen [::1]:1", 32},
	    {"-m pbft --listen [::1]:1 --app-memory 1024", 128},
	    {"-m pbft --listen [::1]:1 --app-memory 4096", 256},
	    {"-m pbft --listen [::1]:1 --app-memory 1024 --checkpoint-interval 16", 16},
	    {"-m pbft --listen [::1]:1 --app-memory 1024 --data d", 32},
	    {"-m pbft --listen [::1]:1 --app-memory 1024 --round-trip 10", 32},
	    {"-m vr --listen [::1]:1 --app-memory 1024", 32},
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct options o;
		resolve(&o, cases[i].text);
		CU_ASSERT_EQUAL(o.checkpoint_interval, cases[i].interval);
		CU_ASSERT_EQUAL(
		    o.large_batch_stride, cases[i].interval > 32 ? cases[i].interval / 32 : 0);
	}
}

static void
only_defaults_follow_measurements(void)
{
	static const struct {
		const char *text;
		struct timing_rule rule;
	} cases[] = {
	    {"-m pbft", {true, 8, 4, 56}},
	    {"-m pbft --view-timeout 250", {true, 0, 4, 56}},
	    {"-m pbft --retry 50", {true, 8, 0, 56}},
	    {"-m pbft --window 8", {true, 8, 4, 0}},
	    {"-m vr --listen 127.0.0.1:1", {true, 8, 4, 8}},
	    {"-m pbft --round-trip 0", {0}},
	    {"-m pbft --round-trip 100", {0}},
	    {"-m pbft --network world", {0}},
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct options o;
		resolve(&o, cases[i].text);
		CU_ASSERT_EQUAL(o.timing_rule.measures, cases[i].rule.measures);
		CU_ASSERT_EQUAL(o.timing_rule.view_timeout_trips, cases[i].rule.view_timeout_trips);
		CU_ASSERT_EQUAL(o.timing_rule.retry_trips, cases[i].rule.retry_trips);
		CU_ASSERT_EQUAL(o.timing_rule.window_extra, cases[i].rule.window_extra);
	}
}

static const struct unit_story stories[] = {
    {"only defaults follow measurements", only_defaults_follow_measurements},
    {"defaults follow the round trip", defaults_follow_the_round_trip},
    {"the interval follows the size of a local store", interval_follows_a_local_store},
};

UNIT_MAIN("round_trip", stories)
