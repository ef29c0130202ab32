/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the cases of conformance.h on the registered protocols. One thread. */
#include <getopt.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "conformance.h"
#include "protocols/registry.h"
#include "sim_modes.h"

#define EVERY UINT64_MAX

enum { EXIT_USAGE = 2 };

static const char usage[] = "usage: conformance [OPTION]...\n"
			    "  -m MODE   this protocol alone\n"
			    "  -c CASE   this case alone\n"
			    "  -x LIST   not these cases, separated by commas\n"
			    "  -v N      this variant alone; odd ones have disks\n"
			    "  -p N      the fault at this point alone\n"
			    "  -e N      the fault at every Nth point (1)\n"
			    "  -s N      the seed (1)\n"
			    "  -g N      allow N more view timeouts, to tell slow from stuck (0)\n"
			    "  -t        trace every message\n"
			    "Cases:\n";

struct command {
	const char *mode; /* NULL: all */
	const char *name; /* NULL: all */
	const char *excluded;
	uint64_t variant;
	uint64_t point;
	uint64_t stride;
	struct conformance_run run;
};

/* Stops at the first point that fails. */
static bool
variant_passes(struct command *c, uint64_t *runs_count)
{
	struct conformance_run *run = &c->run;
	struct sim_report report;
	run->point = c->point != EVERY ? c->point : 1 + run->variant % c->stride;
	for (;; run->point += c->stride) {
		bool reached = conformance_run(run, &report);
		++*runs_count;
		if (report.failed)
			break;
		if (!reached || c->point != EVERY)
			return true;
	}
	printf("  conformance -m %s -c %s -v %" PRIu64 " -p %" PRIu64 " -s %" PRIu64 ": %s\n",
	    run->mode, run->what->name, run->variant, run->point, run->seed, report.violation);
	return false;
}

static bool
case_passes(struct command *c, uint64_t *runs_total)
{
	struct conformance_run *run = &c->run;
	uint64_t runs_count = 0;
	clock_t begin = clock();
	bool passes = true;
	for (run->variant = 0; run->variant < run->what->variants_count; run->variant++) {
		if (c->variant == EVERY || c->variant == run->variant)
			passes &= variant_passes(c, &runs_count);
	}
	printf("%-17s %-19s %5" PRIu64 " runs %6.2f s  %s\n", run->mode, run->what->name,
	    runs_count, (double)(clock() - begin) / CLOCKS_PER_SEC, passes ? "ok" : "FAILED");
	(void)fflush(stdout);
	*runs_total += runs_count;
	return passes;
}

static bool
number_parse(uint64_t *number, uint64_t least)
{
	char *end;
	*number = strtoull(optarg, &end, 10);
	return *optarg >= '0' && *end == '\0' && *number >= least;
}

static bool
option_parse(struct command *c, int key)
{
	switch (key) {
	case 'm':
		c->mode = optarg;
		return true;
	case 'c':
		c->name = optarg;
		return true;
	case 'x':
		c->excluded = optarg;
		return true;
	case 't':
		c->run.trace = stdout;
		return true;
	case 'v':
		return number_parse(&c->variant, 0);
	case 'p':
		return number_parse(&c->point, 1);
	case 'e':
		return number_parse(&c->stride, 1);
	case 's':
		return number_parse(&c->run.seed, 0);
	case 'g':
		return number_parse(&c->run.grace, 0);
	default:
		return false;
	}
}

static bool
selected(const char *wanted, const char *name)
{
	return wanted == NULL || strcmp(wanted, name) == 0;
}

static bool
is_listed(const char *list, const char *name)
{
	for (;; list++) {
		size_t size = strcspn(list, ",");
		if (size == strlen(name) && strncmp(list, name, size) == 0)
			return true;
		list += size;
		if (*list == '\0')
			return false;
	}
}

/* Is each name of the list that of a case, and there once? */
static bool
lists_cases(const char *list)
{
	uint32_t unknown = *list != '\0';
	for (const char *at = list; *at != '\0'; at++)
		unknown += *at == ',';
	for (uint32_t i = 0; conformance_at(i) != NULL; i++)
		unknown -= is_listed(list, conformance_at(i)->name);
	return unknown == 0;
}

static int
refuse(const char *why)
{
	(void)fprintf(stderr, "conformance: %s; try -h\n", why);
	return EXIT_USAGE;
}

int
main(int argc, char **argv)
{
	struct command c = {
	    .excluded = "", .variant = EVERY, .point = EVERY, .stride = 1, .run.seed = 1};
	struct sim_protocol protocol;
	uint64_t runs_count = 0;
	bool passes = true;
	for (int key; (key = getopt(argc, argv, ":m:c:x:v:p:e:s:g:th")) != -1;) {
		if (key == 'h') {
			printf("%s", usage);
			for (uint32_t i = 0; conformance_at(i) != NULL; i++)
				printf("  %s\n", conformance_at(i)->name);
			return EXIT_SUCCESS;
		}
		if (!option_parse(&c, key))
			return refuse("bad option or value");
	}
	if (optind < argc)
		return refuse("unexpected argument");
	if (!lists_cases(c.excluded))
		return refuse("-x has an unknown or repeated case");
	for (uint32_t m = 0; m < registry_count() && sim_mode_at(m, &protocol); m++) {
		c.run.mode = protocol.protocol->name;
		for (uint32_t i = 0; conformance_at(i) != NULL; i++) {
			c.run.what = conformance_at(i);
			if (selected(c.mode, c.run.mode) && selected(c.name, c.run.what->name) &&
			    !is_listed(c.excluded, c.run.what->name) &&
			    conformance_applies(c.run.what, &protocol))
				passes &= case_passes(&c, &runs_count);
		}
	}
	if (runs_count == 0)
		return refuse("no such mode, case or variant");
	return passes ? EXIT_SUCCESS : EXIT_FAILURE;
}
