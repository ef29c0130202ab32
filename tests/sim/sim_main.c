/* SPDX-License-Identifier: Apache-2.0 */
/*
 * oskr-sim: runs seeds, says what they did, and of a seed that breaks a promise
 * the shortest schedule of faults that still does. One thread.
 */
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "app_watch.h"
#include "attack.h"
#include "campaign.h"
#include "conditions.h"
#include "config/modes_json.h"
#include "diagram.h"
#include "engine/apps/app_file.h"
#include "engine/kv/kv_commands.h"
#include "plot.h"
#include "protocols/registry.h"
#include "quorum.h"
#include "reliable.h"
#include "rules.h"
#include "search.h"
#include "shrink.h"
#include "sim_help.h"
#include "sim_modes.h"
#include "sim_network.h"
#include "sim_transport.h"

enum {
	ARGUMENTS_MAX = 64,
	LINE_SIZE = 2048,
	SHRINK_RUNS = 1000,
	OPERATIONS_FIRST = 300,
	DRAWS_VERSION = 3,
	FAULTLESS_RUNS = 10, /* so many without a fault are no accident */
	EXIT_USAGE = 2,
};

struct command {
	struct sim_config config;
	uint64_t seeds;
	uint64_t first;
	uint32_t shrink_runs;
	bool quiet;
	bool trace;
	bool until_failure;
	const char *record;
	const char *replay;
	const char *page;
	struct search_budget budget;
	char *engine[ARGUMENTS_MAX]; /* for the engine's parser */
	int engine_count;
	bool mode_given;
	bool lists_presets;
	bool disk;
	char text[LINE_SIZE];	  /* the command line that reproduces, without the seed */
	struct schedule schedule; /* of --replay */
};

enum {
	KEY_SEED = 256,
	KEY_SEEDS,
	KEY_FIRST,
	KEY_FAULTS,
	KEY_OPS,
	KEY_STEPS,
	KEY_AUDIT_EVERY,
	KEY_TRACE,
	KEY_RECORD,
	KEY_REPLAY,
	KEY_NO_SHRINK,
	KEY_REAL_CRYPTO,
	KEY_REORDER_WINDOW,
	KEY_BENCHMARK,
	KEY_RELIABLE,
	KEY_TRANSPORT,
	KEY_PLAIN,
	KEY_APP,
	KEY_TIMED,
	KEY_MUTANT,
	KEY_QUIET,
	KEY_PLOT,
	KEY_DRAWS,
	KEY_DISK,
	KEY_BREAK,
	KEY_RULES,
	KEY_UNTIL_FAILURE,
	KEY_MODES,
	KEY_PRESETS,
	KEY_ATTACK,
	KEY_GRACE,
	KEY_CONDITIONS,
	KEY_EPOCHS,
	KEY_ANY_MODE,
	KEY_SEARCH,
	KEY_TWINS,
	KEY_SECONDS,
	KEY_PHASES,
	KEY_LIMITS,
	KEY_PAGE,
	KEY_HELP,
	KEY_VERSION,
	KEY_ENGINE, /* and on: options that the engine's parser takes */
};

static const struct option longs[] = {
    {"mode", required_argument, NULL, 'm'},
    {"seed", required_argument, NULL, KEY_SEED},
    {"seeds", required_argument, NULL, KEY_SEEDS},
    {"first", required_argument, NULL, KEY_FIRST},
    {"faults", required_argument, NULL, KEY_FAULTS},
    {"disk", no_argument, NULL, KEY_DISK},
    {"ops", required_argument, NULL, KEY_OPS},
    {"steps", required_argument, NULL, KEY_STEPS},
    {"audit-every", required_argument, NULL, KEY_AUDIT_EVERY},
    {"workload", required_argument, NULL, 'w'},
    {"trace", no_argument, NULL, KEY_TRACE},
    {"record", required_argument, NULL, KEY_RECORD},
    {"replay", required_argument, NULL, KEY_REPLAY},
    {"no-shrink", no_argument, NULL, KEY_NO_SHRINK},
    {"real-crypto", no_argument, NULL, KEY_REAL_CRYPTO},
    {"reorder-window", no_argument, NULL, KEY_REORDER_WINDOW},
    {"benchmark", no_argument, NULL, KEY_BENCHMARK},
    {"reliable", no_argument, NULL, KEY_RELIABLE},
    {"transport", no_argument, NULL, KEY_TRANSPORT},
    {"plain", no_argument, NULL, KEY_PLAIN},
    {"app", required_argument, NULL, KEY_APP},
    {"timed", no_argument, NULL, KEY_TIMED},
    {"mutant", required_argument, NULL, KEY_MUTANT},
    {"quiet", no_argument, NULL, KEY_QUIET},
    {"plot", required_argument, NULL, KEY_PLOT},
    {"draws", required_argument, NULL, KEY_DRAWS},
    {"break", required_argument, NULL, KEY_BREAK},
    {"rules", no_argument, NULL, KEY_RULES},
    {"until-failure", no_argument, NULL, KEY_UNTIL_FAILURE},
    {"modes", optional_argument, NULL, KEY_MODES},
    {"presets", no_argument, NULL, KEY_PRESETS},
    {"attack", required_argument, NULL, KEY_ATTACK},
    {"grace", required_argument, NULL, KEY_GRACE},
    {"conditions", no_argument, NULL, KEY_CONDITIONS},
    {"epochs", required_argument, NULL, KEY_EPOCHS},
    {"any-mode", no_argument, NULL, KEY_ANY_MODE},
    {"search", no_argument, NULL, KEY_SEARCH},
    {"twins", required_argument, NULL, KEY_TWINS},
    {"seconds", required_argument, NULL, KEY_SECONDS},
    {"phases", required_argument, NULL, KEY_PHASES},
    {"limits", no_argument, NULL, KEY_LIMITS},
    {"page", required_argument, NULL, KEY_PAGE},
    {"help", no_argument, NULL, KEY_HELP},
    {"version", no_argument, NULL, KEY_VERSION},
    {"replicas", required_argument, NULL, 'n'},
    {"clients", required_argument, NULL, 't'},
    {"batch", required_argument, NULL, 'b'},
    {"window", required_argument, NULL, KEY_ENGINE},
    {"stamp-batch", required_argument, NULL, KEY_ENGINE},
    {"adaptive", no_argument, NULL, KEY_ENGINE},
    {"profile", required_argument, NULL, KEY_ENGINE},
    {"auth", required_argument, NULL, KEY_ENGINE},
    {"request-auth", required_argument, NULL, KEY_ENGINE},
    {"reply-auth", required_argument, NULL, KEY_ENGINE},
    {"sequencer-auth", required_argument, NULL, KEY_ENGINE},
    {"instances", required_argument, NULL, KEY_ENGINE},
    {"leader-offset", required_argument, NULL, KEY_ENGINE},
    {"pillars", required_argument, NULL, KEY_ENGINE},
    {"retry", required_argument, NULL, KEY_ENGINE},
    {"network", required_argument, NULL, KEY_ENGINE},
    {"mtu", required_argument, NULL, KEY_ENGINE},
    {"checkpoint-interval", required_argument, NULL, KEY_ENGINE},
    {"view-timeout", required_argument, NULL, KEY_ENGINE},
    {"watch-primary", no_argument, NULL, KEY_ENGINE},
    {"lanes", no_argument, NULL, KEY_ENGINE},
    {"stable-leader", no_argument, NULL, KEY_ENGINE},
    {"routing", required_argument, NULL, KEY_ENGINE},
    {"set", required_argument, NULL, KEY_ENGINE},
    {"tentative", no_argument, NULL, KEY_ENGINE},
    {"read-only", no_argument, NULL, KEY_ENGINE},
    {NULL, 0, NULL, 0},
};

/* ---- The command line --------------------------------------------------------- */

static void
text_add(struct command *c, const char *word)
{
	size_t size = strlen(c->text);
	snprintf(c->text + size, sizeof(c->text) - size, " %s", word);
}

static void
engine_add(struct command *c, const char *word)
{
	if (c->engine_count < ARGUMENTS_MAX - 1)
		c->engine[c->engine_count++] = strdup(word);
	check(c->engine[c->engine_count - 1] != NULL);
}

static bool
number_parse(const char *name, const char *text, uint64_t *number)
{
	char *end;
	*number = strtoull(text, &end, 0);
	if (*text != '\0' && *text != '-' && *end == '\0')
		return true;
	fprintf(stderr, "oskr-sim: bad value '%s' for --%s: give a number\n", text, name);
	return false;
}

static bool
workload_parse(struct command *c, const char *text)
{
	static const char *const names[] = {"mix", "null", "echo", [SIM_STORE] = "store"};
	if (!kv_commands.available && strcmp(text, names[SIM_STORE]) == 0) {
		fputs("oskr-sim: --workload store " KV_COMMANDS_MISSING "\n", stderr);
		return false;
	}
	for (uint32_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if (names[i] != NULL && strcmp(text, names[i]) == 0) {
			c->config.workload = (enum sim_workload)i;
			return true;
		}
	}
	fprintf(stderr, "oskr-sim: bad value '%s' for --workload: give mix, store, null or echo\n",
	    text);
	return false;
}

/* Clients ask for what the file writes, and at what time it is. */
static bool
app_parse(struct command *c, const char *path)
{
	char error[APP_FILE_ERROR_SIZE];
	c->config.workload = SIM_OWN;
	c->config.timed = true;
	engine_add(c, "--app");
	engine_add(c, path);
	/* A recorded schedule may name the one that the command line has named. */
	if (app_file_module()->execute != NULL)
		return true;
	if (app_file_load(path, error) == 0)
		return true;
	fprintf(stderr, "oskr-sim: %s\n", error);
	return false;
}

static bool
mutant_parse(const char *text)
{
	uint64_t number;
	if (!number_parse("mutant", text, &number))
		return false;
	if (number >= QUORUM_MUTANTS_COUNT) {
		fprintf(stderr, "oskr-sim: --mutant is 0..%d\n", QUORUM_MUTANTS_COUNT - 1);
		return false;
	}
	quorum_mutant = (enum quorum_mutant)number;
	return true;
}

static bool
draws_parse(struct command *c, const char *text)
{
	uint64_t number;
	if (!number_parse("draws", text, &number))
		return false;
	if (number == 0 || number > DRAWS_VERSION) {
		fprintf(stderr, "oskr-sim: --draws is 1 to %d\n", DRAWS_VERSION);
		return false;
	}
	c->config.draws = number == DRAWS_VERSION ? DRAWS_NOW : (enum sim_draws)number;
	return true;
}

static bool
plot_parse(struct command *c, const char *text)
{
	c->config.preset = PRESET_PLOTS;
	c->config.plot = plot_find(text);
	if (c->config.plot == 0)
		fprintf(stderr, "oskr-sim: no plot '%s'; try --help\n", text);
	return c->config.plot != 0;
}

/* One option that says which runs, not what is in them. */
static bool
option_of_runs(struct command *c, int key)
{
	switch (key) {
	case KEY_SEED:
		c->seeds = 1;
		return number_parse("seed", optarg, &c->first);
	case KEY_SEEDS:
		return number_parse("seeds", optarg, &c->seeds);
	case KEY_FIRST:
		return number_parse("first", optarg, &c->first);
	case KEY_TRACE:
		c->trace = true;
		return true;
	case KEY_RECORD:
		c->record = optarg;
		return true;
	case KEY_REPLAY:
		c->replay = optarg;
		return true;
	case KEY_PAGE:
		c->page = optarg;
		return true;
	case KEY_SECONDS:
		return number_parse("seconds", optarg, &c->budget.seconds);
	case KEY_PHASES:
		return number_parse("phases", optarg, &c->budget.phases);
	case KEY_LIMITS:
		c->budget.limits = true;
		return true;
	case KEY_NO_SHRINK:
		c->shrink_runs = 0;
		return true;
	case KEY_UNTIL_FAILURE:
		c->until_failure = true;
		return true;
	default:
		c->quiet = true;
		return true;
	}
}

static bool
break_parse(const char *rule)
{
	if (rule_break(rule))
		return true;
	fprintf(stderr, "oskr-sim: --break: no rule '%s' here: see sim-mutants --rules\n", rule);
	return false;
}

static bool
faults_parse(struct command *c, const char *text)
{
	if (preset_parse(text, &c->config.preset))
		return true;
	fprintf(stderr,
	    "oskr-sim: bad value '%s' for --faults: give none, loss, crash, byzantine, "
	    "twins, plots, power, disk, all, swarm, swarm-lies or attacks\n",
	    text);
	return false;
}

/* One option that makes a run what it is. */
static bool
option_of_run(struct command *c, int key)
{
	switch (key) {
	case KEY_FAULTS:
		return faults_parse(c, optarg);
	case KEY_SEARCH:
		c->config.search = true;
		return true;
	case KEY_DISK:
		c->disk = true;
		return true;
	case KEY_ATTACK:
		return attack_parse(&c->config, optarg);
	case KEY_PRESETS:
		c->lists_presets = true;
		return true;
	case KEY_CONDITIONS:
		c->config.conditions = true;
		return true;
	case KEY_EPOCHS:
		return number_parse("epochs", optarg, &c->config.epochs.changes);
	case KEY_ANY_MODE:
		c->config.epochs.any_mode = true;
		return true;
	case KEY_TWINS:
		return number_parse("twins", optarg, &c->config.twins_rounds);
	case KEY_GRACE:
		return number_parse("grace", optarg, &c->config.grace);
	case KEY_OPS:
		return number_parse("ops", optarg, &c->config.operations);
	case KEY_STEPS:
		return number_parse("steps", optarg, &c->config.steps_max);
	case KEY_AUDIT_EVERY:
		return number_parse("audit-every", optarg, &c->config.audit_every);
	case 'w':
		return workload_parse(c, optarg);
	case KEY_BENCHMARK:
		c->config.benchmark = true;
		return true;
	case KEY_REORDER_WINDOW:
		c->config.reorder_window = true;
		return true;
	case KEY_REAL_CRYPTO:
		c->config.real_crypto = true;
		return true;
	case KEY_PLOT:
		return plot_parse(c, optarg);
	case KEY_TRANSPORT:
		c->config.transport = true;
		return true;
	case KEY_RELIABLE:
		c->config.reliable = true;
		return true;
	case KEY_DRAWS:
		return draws_parse(c, optarg);
	case KEY_BREAK:
		return break_parse(optarg);
	case KEY_PLAIN:
		c->config.drawn = false;
		return true;
	case KEY_APP:
		return app_parse(c, optarg);
	case KEY_TIMED:
		c->config.timed = true;
		return true;
	default:
		return mutant_parse(optarg);
	}
}

static void
option_add(struct command *c, int key, int long_index, void (*add)(struct command *, const char *))
{
	char word[64];
	if (key < KEY_SEED)
		snprintf(word, sizeof(word), "-%c", key);
	else
		snprintf(word, sizeof(word), "--%s", longs[long_index].name);
	add(c, word);
	if (optarg != NULL)
		add(c, optarg);
}

static int
long_find(int key)
{
	for (int i = 0; longs[i].name != NULL; i++) {
		if (longs[i].val == key)
			return i;
	}
	return 0;
}

static int
modes_print(const char *format)
{
	if (format == NULL) {
		options_print_modes(stdout, sim_program());
	} else if (strcmp(format, "json") == 0) {
		modes_json_print(stdout, registry_at);
	} else {
		fprintf(stderr, "oskr-sim: bad value '%s' for --modes: give json\n", format);
		return EXIT_USAGE;
	}
	return EXIT_SUCCESS;
}

static void
help_print(int key)
{
	if (key == 'h')
		printf("%s%s", heading, usage_brief);
	if (key == KEY_HELP) {
		printf("%s%s", heading, usage);
		options_print_settings(stdout, sim_program());
		printf("%s", usage_runs);
	}
	if (key == KEY_VERSION)
		printf("oskr-sim %s\n", sim_program()->version);
	if (key == KEY_RULES)
		rules_print(stdout);
}

/* -1: go on; else an exit status. */
static int
command_parse(struct command *c, int argc, char **argv)
{
	optind = 0;
	for (;;) {
		int index = -1;
		int key = getopt_long(argc, argv, "m:f:n:t:b:w:h", longs, &index);
		if (key == -1)
			break;
		if (key == KEY_MODES)
			return modes_print(optarg);
		if (key == 'h' || key == KEY_HELP || key == KEY_VERSION || key == KEY_RULES) {
			help_print(key);
			return EXIT_SUCCESS;
		}
		if (key == '?')
			return EXIT_USAGE;
		bool engine = key == 'm' || key == 'f' || key == 'n' || key == 't' || key == 'b' ||
			      key == KEY_ENGINE;
		bool runs = key == KEY_SEED || key == KEY_UNTIL_FAILURE || key == KEY_SEEDS ||
			    key == KEY_FIRST || key == KEY_TRACE || key == KEY_RECORD ||
			    key == KEY_REPLAY || key == KEY_NO_SHRINK || key == KEY_QUIET ||
			    (key >= KEY_SECONDS && key <= KEY_PAGE);
		index = index < 0 ? long_find(key) : index;
		c->mode_given |= key == 'm';
		if (!runs)
			option_add(c, key, index, text_add);
		if (engine)
			option_add(c, key, index, engine_add);
		else if (!(runs ? option_of_runs(c, key) : option_of_run(c, key)))
			return EXIT_USAGE;
	}
	if (optind < argc) {
		fprintf(stderr, "oskr-sim: unexpected argument '%s'; try --help\n", argv[optind]);
		return EXIT_USAGE;
	}
	return -1;
}

/* Each epoch draws its own schedule, so there is none to shrink or record. */
static bool
epochs_resolve(struct command *c)
{
	if (c->config.epochs.changes == 0 && !c->config.epochs.any_mode)
		return true;
	const char *why = epochs_refusal(&c->config);
	if (c->record != NULL || c->replay != NULL || c->page != NULL)
		why = "give it without --record, --replay and --page; the seed repeats the run";
	c->shrink_runs = 0;
	if (why != NULL)
		fprintf(stderr, "oskr-sim: --epochs: %s\n", why);
	return why == NULL;
}

/* The engine's own options, with what the simulator's workloads need. */
static bool
command_resolve(struct command *c)
{
	struct config_error error;
	if (c->disk || c->config.preset == PRESET_POWER || c->config.preset == PRESET_DISK) {
		engine_add(c, "--data");
		engine_add(c, "disk");
	}
	static const char *const mix[] = {"-w", "ycsb-a", "--records", "100", "--app-memory", "4"};
	bool keyed = c->config.workload == SIM_MIX || c->config.workload == SIM_STORE;
	c->config.timed |= c->config.workload == SIM_STORE;
	for (size_t i = 0; keyed && i < sizeof(mix) / sizeof(mix[0]); i++)
		engine_add(c, mix[i]);
	if (c->config.workload == SIM_NULL || c->config.workload == SIM_ECHO) {
		engine_add(c, "-w");
		engine_add(c, c->config.workload == SIM_NULL ? "null" : "echo");
	}
	if (c->config.workload == SIM_OWN && !c->mode_given) {
		engine_add(c, "-m");
		engine_add(c, "pbft");
	}
	if (sim_options(&c->config, c->engine_count, c->engine, &error) &&
	    sim_network_check(&c->config, &error) && reliable_check(&c->config, &error) &&
	    sim_transport_check(&c->config, &error) && search_check(&c->config, &c->budget, &error))
		return attack_check(&c->config) && epochs_resolve(c);
	fprintf(stderr, "%s\n", error.text);
	return false;
}

static void
command_free(struct command *c)
{
	for (int i = 0; i < c->engine_count; i++)
		free(c->engine[i]);
	schedule_free(&c->schedule);
}

/* ---- Recorded schedules --------------------------------------------------------- */

static bool
replay_words(struct command *c, char *line)
{
	char *words[ARGUMENTS_MAX];
	int count = 0;
	words[count++] = "oskr-sim";
	for (char *word = strtok(line, " \n"); word != NULL; word = strtok(NULL, " \n")) {
		if (count == ARGUMENTS_MAX)
			return false;
		words[count++] = word;
	}
	return command_parse(c, count, words) < 0;
}

static bool
replay_load(struct command *c)
{
	char line[LINE_SIZE];
	bool any = false;
	const char *path = c->replay;
	FILE *file = fopen(path, "re");
	if (file == NULL) {
		perror(path);
		return false;
	}
	c->config.draws = DRAWS_FIRST;
	while (fgets(line, sizeof(line), file) != NULL) {
		if (strncmp(line, "arguments ", 10) == 0)
			any = replay_words(c, line + 10);
		else if (line[0] != '#' && line[0] != '\n' &&
			 schedule_read_line(&c->schedule, line) == 0) {
			fprintf(
			    stderr, "oskr-sim: %s: correct or remove this line: %s", path, line);
			fclose(file);
			return false;
		}
	}
	fclose(file);
	if (c->config.draws == DRAWS_FIRST && c->config.operations == 0)
		c->config.operations = OPERATIONS_FIRST;
	if (!any)
		fprintf(stderr, "oskr-sim: %s: no line of arguments\n", path);
	return any;
}

static void
record_save(const struct command *c, uint64_t seed, const struct schedule *schedule)
{
	if (c->record == NULL)
		return;
	FILE *file = fopen(c->record, "we");
	if (file == NULL) {
		perror(c->record);
		return;
	}
	const char *draws = c->config.draws == DRAWS_FIRST ? " --draws 1" : " --draws 3";
	fprintf(file, "# oskr-sim --replay reads this.\narguments%s%s --seed %" PRIu64 "\n",
	    c->text, strstr(c->text, " --draws ") == NULL ? draws : "", seed);
	schedule_write(schedule, file);
	fclose(file);
}

/* ---- Runs -------------------------------------------------------------------------- */

static uint64_t seed_now;
static const char *text_now;

/* A crash of the process is a finding: say which seed it was. */
static void
on_crash(int number)
{
	char line[LINE_SIZE + 128];
	int size = snprintf(line, sizeof(line),
	    "\noskr-sim: signal %d in seed %llu; reproduce: oskr-sim%s --seed %llu\n", number,
	    (unsigned long long)seed_now, text_now, (unsigned long long)seed_now);
	if (size > 0 && write(STDERR_FILENO, line, (size_t)size) < 0)
		_exit(EXIT_FAILURE);
	signal(number, SIG_DFL);
	/* The application's own words, and so not before. */
	if (app_watch_now() != NULL) {
		size = snprintf(line, sizeof(line), "  %s was executing: %s\n",
		    app_file_module()->name, app_watch_now());
		if (size > 0 && write(STDERR_FILENO, line, (size_t)size) < 0)
			_exit(EXIT_FAILURE);
	}
	raise(number);
}

static double
seconds_now(clockid_t clock)
{
	struct timespec t;
	clock_gettime(clock, &t);
	return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

static void
run_print(const struct command *c, uint64_t seed, const struct sim_report *r)
{
	uint64_t faults = 0;
	for (uint32_t i = 0; i < FAULT_KINDS_COUNT; i++)
		faults += r->faults[i];
	if (c->quiet && !r->failed)
		return;
	printf("seed %" PRIu64 " hash %016" PRIx64 " events %" PRIu64 " delivered %" PRIu64
	       " operations %" PRIu64 " positions %" PRIu64 " view %" PRIu64 " faults %" PRIu64
	       " virtual %.3f s %s\n",
	    seed, r->hash, r->events, r->delivered, r->operations, r->positions, r->view_max,
	    faults, (double)r->virtual_ns * 1e-9, r->failed ? "FAILED" : "ok");
}

static void
failure_explain(const struct command *c, uint64_t seed, const struct sim_report *report)
{
	struct schedule shortest;
	schedule_init(&shortest);
	printf("  %s\n", report->violation);
	/* An application that is wrong is so whatever the faults; perhaps not twice alike. */
	bool own = strncmp(report->violation, "application: ", 13) == 0;
	if (c->shrink_runs > 0 && report->attacks == 0 && (!own || c->record != NULL)) {
		struct sim_config config = c->config;
		config.seed = seed;
		config.schedule = c->replay != NULL ? &c->schedule : NULL;
		uint32_t runs = shrink(&config, &shortest, c->shrink_runs);
		struct sim_report again;
		config.schedule = &shortest;
		sim_run(&config, &again);
		printf("  the shortest schedule that fails (%u faults, %u runs):\n", shortest.count,
		    runs);
		schedule_write(&shortest, stdout);
		printf("  with it: %s\n", again.violation);
		record_save(c, seed, &shortest);
	}
	if (c->replay == NULL)
		printf("  reproduce: oskr-sim%s --seed %" PRIu64 " --trace\n", c->text, seed);
	if (c->record != NULL)
		printf("  shortest:  oskr-sim --replay %s --trace\n", c->record);
	schedule_free(&shortest);
}

/* Runs that were meant to have faults, and had none, have tested nothing. */
static bool
campaign_is_vacuous(const struct command *c, const struct campaign *all)
{
	uint64_t faults = 0;
	for (uint32_t i = 0; i < FAULT_KINDS_COUNT; i++)
		faults += all->faults[i];
	if (faults > 0 || all->runs < FAULTLESS_RUNS || c->config.preset == PRESET_NONE)
		return false;
	printf("FAILED: --faults %s injected nothing in this mode; see --presets\n",
	    preset_name(c->config.preset));
	return true;
}

static int
presets_print(const struct sim_protocol *p)
{
	for (enum preset i = PRESET_NONE; i < PRESETS_COUNT; i++) {
		if ((i == PRESET_TWINS || i == PRESET_PLOTS) && !p->byzantine)
			continue;
		if (i == PRESET_ATTACKS && !attack_applies(p))
			continue;
		if ((i == PRESET_POWER || i == PRESET_DISK) &&
		    (p->protocol->flags & PROTOCOL_DURABLE) == 0)
			continue;
		/* The service bound presumes that any replica can be replaced. */
		if (!preset_is_swarm(i) || p->needed == 0)
			puts(preset_name(i));
	}
	return EXIT_SUCCESS;
}

static int
runs_make(struct command *c)
{
	struct campaign all = {0};
	struct sim_report report;
	struct schedule planned;
	double start = seconds_now(CLOCK_MONOTONIC);
	schedule_init(&planned);
	text_now = c->text;
	for (uint64_t i = 0; i < c->seeds; i++) {
		struct sim_config config = c->config;
		seed_now = config.seed = c->first + i;
		config.trace = c->trace ? stdout : NULL;
		config.schedule = c->replay != NULL ? &c->schedule : NULL;
		config.planned = c->record != NULL ? &planned : NULL;
		sim_run(&config, &report);
		campaign_add(&all, &report);
		run_print(c, config.seed, &report);
		if (!c->quiet || report.failed)
			attack_print(&report);
		if (report.failed && c->replay != NULL && c->record == NULL)
			printf("  %s\n", report.violation);
		else if (report.failed)
			failure_explain(c, config.seed, &report);
		else if (c->seeds == 1)
			record_save(c, config.seed, &planned);
		if (c->page != NULL && (report.failed || c->seeds == 1))
			all.failures += !diagram_save(&config, c->page, c->replay);
		fflush(stdout);
		if (report.failed && c->until_failure)
			break;
	}
	all.seconds = seconds_now(CLOCK_MONOTONIC) - start;
	all.cpu_seconds = seconds_now(CLOCK_PROCESS_CPUTIME_ID);
	all.failures += campaign_is_vacuous(c, &all);
	conditions_print();
	campaign_print(&all);
	schedule_free(&planned);
	return all.failures == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

static int
search_make(struct command *c)
{
	static char record[LINE_SIZE];
	struct search_finding finding = {.config = c->config};
	if (c->trace || c->seeds != 1) {
		fputs("oskr-sim: --search takes no --seeds, and --trace only with --replay\n",
		    stderr);
		return EXIT_USAGE;
	}
	finding.config.seed = c->first;
	c->budget.shrinks = c->shrink_runs > 0;
	enum search_end end = search_run(&c->budget, &finding, &c->schedule);
	if (end != SEARCH_FOUND)
		return end == SEARCH_CLEAN ? EXIT_SUCCESS : EXIT_FAILURE;
	snprintf(record, sizeof(record), "%s.schedule", c->config.options.mode->name);
	c->record = c->record != NULL ? c->record : record;
	record_save(c, finding.config.seed, &c->schedule);
	printf("  reproduce: %s --replay %s\n", program_invocation_name, c->record);
	if (finding.repeats)
		diagram_save(&finding.config, c->page, c->record);
	return EXIT_FAILURE;
}

int
main(int argc, char **argv)
{
	static struct command c;
	c.config = (struct sim_config){.preset = PRESET_ALL, .steps_max = 3000000, .drawn = true};
	c.seeds = 1;
	c.first = 1;
	c.shrink_runs = SHRINK_RUNS;
	engine_add(&c, "oskr-sim");
	int status = command_parse(&c, argc, argv);
	if (status < 0 && c.replay != NULL && !replay_load(&c))
		status = EXIT_USAGE;
	if (!c.config.drawn && c.config.operations == 0)
		c.config.operations = OPERATIONS_FIRST;
	if (status < 0 && !command_resolve(&c))
		status = EXIT_USAGE;
	if (status < 0 && c.config.search && c.replay == NULL)
		status = search_make(&c);
	signal(SIGSEGV, on_crash);
	signal(SIGABRT, on_crash);
	if (status < 0)
		status = c.lists_presets ? presets_print(&c.config.protocol) : runs_make(&c);
	command_free(&c);
	return status;
}
