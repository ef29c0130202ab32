/* SPDX-License-Identifier: Apache-2.0 */
/* The processes of a search. See search.h. */
#include "search.h"

#include <errno.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "attack.h"
#include "conditions.h"
#include "engine/base/systime.h"
#include "novelty.h"
#include "search_draw.h"
#include "shrink.h"
#include "swarm.h"

enum {
	PARKED_MAX = 48,
	WALK_PHASES_MAX = 8, /* so many places are free when a walk begins */
	WALK_PATIENCE = 3,   /* a walk ends after so many phases in a row without a rare feature */
	WALK_EVENTS = 30000, /* or after so many events */
	FRESH_EVENTS = 300000, /* go to new clusters alone: at first every feature is rare */
	ATTACKS_PART =
	    4, /* attacks get one event for so many of the walks, whose events cost more */
	CROWDS_PART = 8,	 /* of the effort goes to new clusters with many clients */
	LONG_LOGS_PART = 3,	 /* of those, behind a sequencer */
	CROWDS_EVENTS = 4000000, /* no crowd gets any of the first so many events */
	FORK_EVENTS = 2000,	 /* the cost of a fork, in events */
	FAULTS_MAX = 8192,	 /* of a branch */
	SECONDS_DEFAULT = 60,
	HUNG_SECONDS = 300, /* of CPU time in one process: a step does not return */
	SHRINK_RUNS = 2000,
	TWINS_ROUNDS_MAX = 8,
	TWINS_REPLICAS_MAX = 7,
	STREAM_SEARCH = 30,
	POLL_MS = 1000,
	US_PER_S = 1000000,
	EXIT_TROUBLE = 2,
};

/* A process that waits with a running cluster. */
struct parked {
	pid_t pid; /* 0: the place is free */
	struct novelty novelty;
	uint64_t effort; /* in events: of its last phase, and of the walks that began here */
};

static struct shared {
	struct random random;
	uint64_t clusters;
	uint64_t walks;
	uint64_t phases;
	uint64_t depth_max; /* phases of one branch */
	uint64_t effort;    /* in events */
	uint64_t attacks;
	uint64_t attacks_effort; /* not part of `effort` */
	uint64_t cpu_us;
	bool cut_short; /* the budget has ended an enumeration */
	bool failed;
	bool crashed;
	bool troubled; /* the host has failed, not the protocol */
	char violation[SIM_TEXT_SIZE];
	struct parked parked[PARKED_MAX];
	/* The branch that runs now. */
	uint64_t seed;
	uint32_t faults_count;
	struct fault faults[FAULTS_MAX];
} * shared;

static struct search_budget granted;
static struct schedule cast; /* this cluster's faults without a step */
/* Pipes. Only the first process can write orders, so parked ones end when it does. */
static int orders[PARKED_MAX][2];
static int reports[2];
static uint64_t charged_us; /* the part of this process's CPU time that is in shared->cpu_us */

/* ---- Processes ------------------------------------------------------------------ */

static void
require(bool holds, const char *what)
{
	if (holds)
		return;
	(void)fprintf(stderr, "oskr-sim: --search: %s: %s\n", what, strerror(errno));
	if (shared != MAP_FAILED)
		shared->troubled = true;
	_exit(EXIT_TROUBLE);
}

static bool
is_over(void)
{
	uint64_t now_us = systime_us(CLOCK_PROCESS_CPUTIME_ID);
	shared->cpu_us += now_us - charged_us;
	charged_us = now_us;
	return shared->failed || shared->troubled ||
	       (granted.phases != 0 && shared->phases >= granted.phases) ||
	       (granted.seconds != 0 && shared->cpu_us / US_PER_S >= granted.seconds);
}

static uint64_t
us_of(struct timeval time)
{
	return (uint64_t)time.tv_sec * US_PER_S + (uint64_t)time.tv_usec;
}

/* Forks. True in the copy; false in the original, once the copy has ended. */
static bool
branch_off(void)
{
	uint64_t before_us = shared->cpu_us;
	struct rusage usage;
	int status = 0;
	pid_t pid = fork();
	require(pid >= 0, "cannot fork");
	if (pid == 0) {
		const struct itimerval hung = {.it_value.tv_sec = HUNG_SECONDS};
		require(setitimer(ITIMER_VIRTUAL, &hung, NULL) == 0, "cannot set a timer");
		charged_us = 0;
		shared->effort += FORK_EVENTS;
		return true;
	}
	require(wait4(pid, &status, 0, &usage) == pid, "cannot wait for a branch");
	shared->cpu_us = before_us + us_of(usage.ru_utime) + us_of(usage.ru_stime);
	if (status != 0 && !shared->failed) {
		shared->failed = shared->crashed = true;
		(void)snprintf(shared->violation, sizeof(shared->violation), "crash: %s",
		    WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "the process exits");
	}
	return false;
}

/* Leaves a copy of this process waiting. False in the original; true in each walk from the copy. */
static bool
park(struct parked parked)
{
	uint32_t place = 0;
	char byte = 0;
	while (shared->parked[place].pid != 0)
		place++;
	parked.pid = fork();
	require(parked.pid >= 0, "cannot fork");
	if (parked.pid != 0) {
		shared->parked[place] = parked;
		return false;
	}
	charged_us = 0;
	while (read(orders[place][0], &byte, 1) == 1) {
		if (!is_over() && branch_off())
			return true;
		require(write(reports[1], &byte, 1) == 1, "cannot report");
	}
	_exit(EXIT_SUCCESS);
}

/* The walk that parked it has ended, so the first process has become its parent. */
static void
parked_end(struct parked *parked)
{
	if (parked->pid != 0 && kill(parked->pid, SIGKILL) == 0)
		(void)waitpid(parked->pid, NULL, 0);
	parked->pid = 0;
}

/* ---- A branch ------------------------------------------------------------------- */

/* Before steps are played, since the process may not survive them. */
static void
branch_publish(const struct sim *sim)
{
	check(cast.count + sim->cued.count <= FAULTS_MAX);
	shared->seed = sim->config->seed;
	shared->faults_count = cast.count + sim->cued.count;
	for (uint32_t i = 0; i < shared->faults_count; i++)
		shared->faults[i] = i < cast.count ? cast.list[i] : sim->cued.list[i - cast.count];
}

static struct novelty
phase_play(struct sim *sim, uint64_t depth)
{
	uint64_t events = sim->report->events;
	branch_publish(sim);
	shared->phases++;
	shared->depth_max = depth > shared->depth_max ? depth : shared->depth_max;
	novelty_begin();
	swarm_play(sim);
	shared->effort += sim->report->events - events;
	return novelty_end(sim);
}

[[noreturn]] static void
branch_heal(struct sim *sim, enum search_liars liars)
{
	uint64_t events = sim->report->events;
	search_ending_draw(random_next(&shared->random), liars);
	branch_publish(sim);
	swarm_drive(sim);
	sim_loop(sim);
	shared->effort += sim->report->events - events;
	if (sim->config->conditions)
		sim_close(sim);
	_exit(EXIT_SUCCESS);
}

[[noreturn]] static void
walk(struct sim *sim)
{
	uint64_t begun = shared->effort;
	uint32_t phases = 0;
	uint32_t dull = 0;
	for (uint64_t depth = 1; phases++ < WALK_PHASES_MAX && dull++ < WALK_PATIENCE; depth++) {
		uint64_t effort = shared->effort;
		search_phase_draw(random_next(&shared->random));
		struct novelty novelty = phase_play(sim, depth);
		if (branch_off())
			branch_heal(sim, SEARCH_LIARS_SILENT);
		if (!shared->failed && search_liars_may_go_on() && branch_off())
			branch_heal(sim, SEARCH_LIARS_GO_ON);
		if (is_over() || !search_has_room())
			break;
		dull = novelty.count > 0 ? 0 : dull;
		if (dull == 0 && park((struct parked){0, novelty, shared->effort - effort})) {
			begun = shared->effort;
			phases = 0;
		}
		if (shared->effort - begun > WALK_EVENTS)
			break;
	}
	_exit(EXIT_SUCCESS);
}

/* Depth first: each process tries all choices for one round, in a copy each. */
[[noreturn]] static void
enumerate(struct sim *sim)
{
	uint32_t choices = search_twins_choices();
	uint64_t round = 0;
	for (uint32_t choice = 0; choice < choices && round < sim->config->twins_rounds;) {
		if (is_over()) {
			shared->cut_short = true;
			_exit(EXIT_SUCCESS);
		}
		if (!branch_off()) {
			choice++;
			continue;
		}
		search_twins_draw(choice);
		(void)phase_play(sim, ++round);
		choice = 0;
	}
	if (shared->failed)
		_exit(EXIT_SUCCESS);
	shared->walks += round == sim->config->twins_rounds;
	branch_heal(sim, SEARCH_LIARS_SILENT);
}

/* ---- The first process ---------------------------------------------------------- */

static void
cluster_start(struct sim_config config, uint64_t number)
{
	struct sim_report report;
	config.seed = config.seed * SEARCH_SEEDS_APART + number;
	shared->seed = config.seed;
	shared->faults_count = 0;
	if (!branch_off())
		return;
	for (uint32_t i = 0; i < PARKED_MAX; i++)
		close(orders[i][1]);
	config.planned = &cast;
	config.drive = config.twins_rounds != 0 ? enumerate : walk;
	/* Unless it is an attack, it returns only in the copy in which a rule is broken. */
	sim_run(&config, &report);
	memcpy(shared->violation, report.violation, sizeof(shared->violation));
	shared->failed = report.failed;
	shared->attacks_effort += 2 * report.events; /* it also runs undisturbed */
	_exit(EXIT_SUCCESS);
}

static uint64_t
priority(const struct parked *parked)
{
	return novelty_worth(&parked->novelty) * WALK_EVENTS / (parked->effort + WALK_EVENTS / 4);
}

/* Makes room for a walk, and returns the most promising parked process, or NULL. */
static struct parked *
parked_choose(void)
{
	for (;;) {
		struct parked *best = NULL;
		struct parked *worst = NULL;
		uint32_t count = 0;
		for (struct parked *p = shared->parked; p < shared->parked + PARKED_MAX; p++) {
			if (p->pid == 0)
				continue;
			count++;
			best = best == NULL || priority(p) > priority(best) ? p : best;
			worst = worst == NULL || priority(p) < priority(worst) ? p : worst;
		}
		if (count + WALK_PHASES_MAX <= PARKED_MAX)
			return best;
		parked_end(worst);
	}
}

static void
parked_resume(struct parked *parked)
{
	struct pollfd report = {.fd = reports[0], .events = POLLIN};
	char byte = 0;
	require(write(orders[parked - shared->parked][1], &byte, 1) == 1, "cannot wake a branch");
	while (poll(&report, 1, POLL_MS) <= 0) {
		errno = ESRCH;
		require(waitpid(parked->pid, NULL, WNOHANG) == 0, "a parked branch has ended");
	}
	require(read(reports[0], &byte, 1) == 1, "cannot read a report");
}

/* Half of the effort goes to new clusters, since many faults need certain sizes and options. */
static void
walks_make(const struct sim_config *config)
{
	uint64_t resumed = 0;
	uint64_t crowded = 0;
	const uint64_t crowds_max = SEARCH_LONG_LOGS_FIRST - SEARCH_CROWDS_FIRST;
	bool attacks = attack_applies(&config->protocol) && config->preset == PRESET_ALL;
	for (; !is_over(); shared->walks++) {
		struct parked *parked = parked_choose();
		uint64_t effort = shared->effort;
		if (attacks && ATTACKS_PART * shared->attacks_effort + FRESH_EVENTS < effort) {
			cluster_start(*config, SEARCH_ATTACKS_FIRST + shared->attacks++);
			continue;
		}
		if (CROWDS_PART * crowded + CROWDS_EVENTS < effort) {
			bool long_log = config->options.mode->sequenced &&
					shared->clusters % LONG_LOGS_PART == 0;
			uint64_t first = long_log ? SEARCH_LONG_LOGS_FIRST : SEARCH_CROWDS_FIRST;
			cluster_start(*config, first + shared->clusters++ % crowds_max);
			crowded += shared->effort - effort;
			continue;
		}
		if (parked == NULL || 2 * resumed + FRESH_EVENTS >= effort) {
			cluster_start(*config, shared->clusters++ % SEARCH_CROWDS_FIRST);
			continue;
		}
		parked_resume(parked);
		parked->effort += shared->effort - effort;
		resumed += shared->effort - effort;
	}
	for (uint32_t i = 0; i < PARKED_MAX; i++)
		parked_end(&shared->parked[i]);
}

static void
search_open(const struct sim_config *config)
{
	shared =
	    mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	require(shared != MAP_FAILED, "cannot map memory");
	require(prctl(PR_SET_CHILD_SUBREAPER, 1) == 0, "cannot adopt branches");
	require(signal(SIGCHLD, SIG_DFL) != SIG_ERR, "cannot wait for branches");
	require(pipe(reports) == 0, "cannot make a pipe");
	for (uint32_t i = 0; i < PARKED_MAX; i++)
		require(pipe(orders[i]) == 0, "cannot make a pipe");
	random_init(&shared->random, config->seed, STREAM_SEARCH);
	/* A restart would otherwise give its pages back, and fault them in again. */
	(void)mallopt(M_TRIM_THRESHOLD, INT32_MAX);
	novelty_open();
	conditions_share();
	sim_keys_make();
}

static void
finding_explain(struct search_finding *finding, struct schedule *schedule)
{
	struct sim_config *config = &finding->config;
	struct sim_report report;
	struct schedule shortest;
	for (uint32_t i = 0; i < shared->faults_count; i++)
		schedule_add(schedule, &shared->faults[i]);
	config->seed = shared->seed;
	config->schedule = schedule;
	printf("FAILED: %s\n", shared->violation);
	(void)fflush(stdout);
	finding->repeats = !shared->crashed;
	if (shared->crashed || !granted.shrinks || schedule->count == 0)
		return;
	schedule_init(&shortest);
	uint32_t runs = shrink(config, &shortest, SHRINK_RUNS);
	schedule_copy(schedule, &shortest);
	schedule_free(&shortest);
	sim_run(config, &report);
	printf("  minimised from %u to %u faults in %u runs: %s\n", shared->faults_count,
	    schedule->count, runs, report.failed ? report.violation : "it does not repeat");
}

enum search_end
search_run(
    const struct search_budget *budget, struct search_finding *finding, struct schedule *schedule)
{
	const struct sim_config *config = &finding->config;
	granted = *budget;
	if (granted.seconds == 0 && granted.phases == 0 && config->twins_rounds == 0)
		granted.seconds = SECONDS_DEFAULT;
	search_open(config);
	if (config->twins_rounds != 0)
		cluster_start(*config, shared->clusters++);
	else
		walks_make(config);
	if (shared->troubled)
		_exit(EXIT_TROUBLE);
	conditions_print();
	printf("clusters %" PRIu64 " attacks %" PRIu64 " walks %" PRIu64 " phases %" PRIu64
	       " deepest %" PRIu64 " events %" PRIu64 " cpu %.1f s\n",
	    shared->clusters, shared->attacks, shared->walks, shared->phases, shared->depth_max,
	    shared->effort, (double)shared->cpu_us / US_PER_S);
	bool reached = novelty_print();
	if (shared->failed) {
		finding_explain(finding, schedule);
		return SEARCH_FOUND;
	}
	if (config->twins_rounds != 0)
		printf("%s %" PRIu64 " scenarios were tried\n",
		    shared->cut_short ? "only the first" : "all", shared->walks);
	bool missed = granted.limits && !reached;
	puts(missed ? "FAILED: a limit was never reached; search longer, or lower it"
		    : "failures 0");
	return missed ? SEARCH_LIMIT_MISSED : SEARCH_CLEAN;
}

static const char *
refusal(const struct sim_config *c)
{
	if (c->preset != PRESET_ALL && !preset_is_swarm(c->preset))
		return "--search takes --faults all, swarm (nobody lies) or swarm-lies";
	if (c->reliable || c->transport || c->epochs.changes != 0 || c->options.scenario != NULL ||
	    !c->drawn)
		return "give --search without --reliable, --transport, --network, --epochs and "
		       "--plain";
	if (c->protocol.needed != 0)
		return "--search needs a mode that can replace any replica";
	if (c->options.replicas > SEARCH_REPLICAS_MAX)
		return "--search takes at most 16 replicas; lower -n or -f";
	if (c->twins_rounds > TWINS_ROUNDS_MAX ||
	    (c->twins_rounds != 0 && c->options.replicas > TWINS_REPLICAS_MAX))
		return "--twins takes at most 8 rounds and 7 replicas";
	return NULL;
}

bool
search_check(
    const struct sim_config *config, const struct search_budget *budget, struct config_error *error)
{
	const char *why = NULL;
	if (config->search)
		why = refusal(config);
	else if (budget->seconds != 0 || budget->phases != 0 || budget->limits ||
		 config->twins_rounds != 0)
		why = "--seconds, --phases, --limits and --twins need --search";
	if (why != NULL)
		config_error_set(error, 0, "oskr-sim: %s", why);
	return why == NULL;
}
