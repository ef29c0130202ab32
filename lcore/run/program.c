/* SPDX-License-Identifier: Apache-2.0 */
/* See program.h. */
#include "lcore/run/program.h"

#include <errno.h>
#include <limits.h>
#include <rte_log.h>
#include <rte_version.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/cores.h"
#include "config/modes_json.h"
#include "engine/apps/app_file.h"
#include "engine/kv/kv_commands.h"
#include "engine/load/workload_own.h"
#include "engine/load/ycsb_fit.h"
#include "lcore/host/data.h"
#include "lcore/host/machine.h"
#include "lcore/host/signals.h"
#include "lcore/net/sockets.h"
#include "lcore/node/store_ops.h"
#include "lcore/runtime/log.h"
#include "oskr_version.h"
#include "protocols/registry.h"

/* The command line's ways are the crypto's. */
static_assert((int)SIGNATURES_AVX512 == (int)CRYPTO_SIGNATURES_AVX512 &&
		  (int)SIGNATURES_AVX2 == (int)CRYPTO_SIGNATURES_AVX2 &&
		  (int)SIGNATURES_PORTABLE == (int)CRYPTO_SIGNATURES_PORTABLE &&
		  (int)SIGNATURES_LIBRARY == (int)CRYPTO_SIGNATURES_LIBRARY,
    "one order");

static_assert((int)STORE_OPS_ERROR_SIZE <= (int)PROGRAM_ERROR_SIZE, "one line fits");

int
program_fail(const struct program_state *p, const char *format, ...)
{
	va_list arguments;
	/* It is the last line, wherever both go. */
	fflush(stdout);
	fprintf(stderr, "%s: ", p->description.name);
	va_start(arguments, format);
	vfprintf(stderr, format, arguments);
	va_end(arguments);
	fputc('\n', stderr);
	return PROGRAM_BAD_START;
}

void
program_describe(
    struct program_state *p, enum program program, const char *name, const char *summary)
{
	/* Unpacked once, at the start: a member describes each epoch while its nodes run. */
	static struct options_program offered;
	if (offered.modes == NULL)
		options_offer_modes(&offered, registry_at);
	signals_prepare();
	p->description = (struct options_program){
	    .name = name,
	    .version = OSKR_VERSION,
	    .summary = summary,
	    .program = program,
	    .modes = offered.modes,
	    .modes_count = offered.modes_count,
	};
}

/* A cluster file with hosts puts the process on kernel sockets. */
static int
sockets_fit(struct options *o, struct config_error *error)
{
	o->mtu_reserve = SOCKETS_RESERVE_SIZE;
	if (!options_given(o, OPTION_MTU))
		o->mtu = SOCKETS_MTU;
	if (options_given(o, OPTION_PORT) || options_given(o, OPTION_IP))
		config_error_set(error, 0,
		    "%s: names hosts, and --port and --ip are for DPDK ports; leave them out",
		    o->cluster);
	else if (o->mtu < LIMIT_MTU_MIN + SOCKETS_RESERVE_SIZE)
		config_error_set(error, 0, "--mtu %u is too small for sockets; give %d or more",
		    o->mtu, LIMIT_MTU_MIN + SOCKETS_RESERVE_SIZE);
	else
		return 0;
	return -EINVAL;
}

/* The cluster file takes the place of --replicas, --faults and --instances. */
static int
file_apply(struct program_state *p, struct config_error *error)
{
	struct options *o = &p->options;
	/* A mode without replication has one replica: the file's first. */
	o->replicas = options_mode_single(o->mode) ? 1 : p->file.replicas_count;
	o->faults = p->file.f;
	o->instances =
	    p->file.lcores != 0 ? cores_instances_of_file(o, p->file.lcores) : p->file.instances;
	if (o->mode->sequenced && p->file.sequencers_count == 0) {
		config_error_set(error, 0,
		    "%s: has no 'sequencer' line, and mode %s needs one; add 'sequencer %s'",
		    o->cluster, o->mode->name, p->file.has_hosts ? "HOST[:PORT]" : "MAC%ID");
		return -EINVAL;
	}
	o->sequencers = p->file.sequencers_count;
	if (p->file.life != 0 && !options_given(o, OPTION_LIFE))
		o->life = p->file.life;
	return p->file.has_hosts ? sockets_fit(o, error) : 0;
}

/*
 * Where NAME and NAME.config both exist, a benchmark takes the latter, as the predecessor does. A
 * service never changes its file for that, and neither does a sequencer, which may belong to one.
 */
static const char *
file_choose(const struct program_state *p, char longer[PATH_MAX])
{
	const struct options *o = &p->options;
	if (snprintf(longer, PATH_MAX, "%s" CLUSTER_FILE_SUFFIX, o->cluster) >= PATH_MAX ||
	    access(longer, F_OK) != 0 || access(o->cluster, F_OK) != 0)
		return o->cluster;
	const char *chosen = options_disposable(o) && !o->mode->sequenced ? longer : o->cluster;
	fprintf(stderr, "%s: reads %s, not %s\n", p->description.name, chosen,
	    chosen == longer ? o->cluster : longer);
	return chosen;
}

static int
file_read(struct program_state *p, struct config_error *error)
{
	struct options *o = &p->options;
	bool process = (p->description.program & (PROGRAM_REPLICA | PROGRAM_CLIENT)) != 0;
	int result = options_resolve_mode(o, &p->description, error);
	/* Without a file's name options_resolve() says so. */
	if (!process || result != 0 || o->cluster == NULL)
		return result;
	struct cluster_need need = {o->mode->replicas_per_fault, o->mode->replicas_base};
	char longer[PATH_MAX];
	result = cluster_file_load(&p->file, file_choose(p, longer), need, error);
	return result != 0 ? result : file_apply(p, error);
}

static void
protocol_find(struct program_state *p)
{
	for (uint32_t i = 0; i < registry_count(); i++) {
		if (strcmp(registry_at(i)->name, p->options.mode->name) == 0)
			p->protocol_index = (uint8_t)i;
	}
	p->protocol = registry_at(p->protocol_index);
}

static void
node_apply(struct options *o, enum program program, const struct program_node *node)
{
	const option_mask one = 1;
	o->cluster = node->file_name;
	o->index = node->index;
	o->workload = WORKLOAD_STORE;
	o->quiet = true;
	o->given |= one << OPTION_CLUSTER | one << OPTION_INDEX | one << OPTION_WORKLOAD |
		    one << OPTION_QUIET;
	if (program == PROGRAM_REPLICA) {
		o->data = node->data;
		o->given |= one << OPTION_DATA;
	} else {
		o->member_front = true;
		o->clients = node->clients;
		o->given |= one << OPTION_CLIENTS;
	}
}

int
program_resolve(
    struct program_state *p, const struct program_node *node, struct config_error *error)
{
	const struct option_list *words = node->words;
	struct options *o = &p->options;
	options_defaults(o);
	config_error_clear(error);
	for (const struct option_word *w = words->words; w < words->words + words->count; w++) {
		if (!option_word_is_for(w, p->description.program))
			continue;
		if (option_word_apply(w, o, error) != 0)
			return -EINVAL;
		o->given |= (option_mask)1 << w->id;
	}
	node_apply(o, p->description.program, node);
	p->file = *node->file;
	if (options_resolve_mode(o, &p->description, error) != 0 || file_apply(p, error) != 0 ||
	    options_resolve(o, &p->description, error) != 0)
		return -EINVAL;
	protocol_find(p);
	return 0;
}

/*
 * Spreads replicas over the lcores that DPDK's arguments name. A service of oskr-cluster, and its
 * data directory, keep one layout whatever the lcores are.
 */
static int
resolve_with_lcores(struct program_state *p, struct config_error *error)
{
	struct options *o = &p->options;
	uint32_t count = launch_lcores_count(&p->launch);
	count -= RTE_MIN(count, o->helpers);
	if (p->description.program == PROGRAM_CLUSTER) {
		count = o->data != NULL || options_service(o) ? 1 : cores_per_replica(o, count);
		cores_instances_choose(o, count);
	}
	int result = options_resolve(o, &p->description, error);
	if (result == 0 && p->description.program != PROGRAM_CLIENT)
		cores_pillars_choose(o, count);
	return result;
}

/* An option that was given and needs the store, or NULL. A front end's others need --listen. */
static const char *
store_option(const struct options *o)
{
	if (o->listen != NULL)
		return "--listen";
	if (o->serve != NULL)
		return "--serve";
	if (o->peer_listen != NULL)
		return "--peer-listen";
	/* With --app FILE.so, that workload only says that operations come from outside. */
	return o->workload == WORKLOAD_STORE && o->app_file == NULL ? "--workload store" : NULL;
}

int
program_options(struct program_state *p, int argc, char **argv)
{
	struct config_error error;
	if (launch_split(&p->launch, argc, argv) != 0) {
		return program_fail(p, "more than %d arguments before --", LAUNCH_ARGUMENTS_MAX);
	}
	int action =
	    options_parse(&p->options, &p->description, p->launch.argc, p->launch.argv, &error);
	switch (action) {
	case OPTIONS_BRIEF:
		options_print_brief(stdout, &p->description);
		return EXIT_SUCCESS;
	case OPTIONS_HELP:
		options_print_help(stdout, &p->description);
		return EXIT_SUCCESS;
	case OPTIONS_MODES:
		if (p->options.modes_json)
			modes_json_print(stdout, registry_at);
		else
			options_print_modes(stdout, &p->description);
		return EXIT_SUCCESS;
	case OPTIONS_VERSION:
		options_print_version(stdout, &p->description);
		return EXIT_SUCCESS;
	case OPTIONS_RUN:
		if (!kv_commands.available && store_option(&p->options) != NULL)
			return program_fail(
			    p, "%s " KV_COMMANDS_MISSING, store_option(&p->options));
		data_defaults(&p->options);
		if (file_read(p, &error) == 0 && resolve_with_lcores(p, &error) == 0 &&
		    ycsb_fit_check(&p->options, &p->description, &error) == 0)
			break;
		/* fall through */
	default:
		fprintf(stderr, "%s\n", error.text);
		return PROGRAM_BAD_START;
	}
	char fault[APP_FILE_ERROR_SIZE];
	if (p->options.app == APP_FILE && app_file_load(p->options.app_file, fault) != 0)
		return program_fail(p, "%s", fault);
	if (!crypto_signatures_run((enum crypto_signatures)p->options.signatures))
		return program_fail(p, "--signatures %s: give auto or portable",
		    p->options.signatures == SIGNATURES_AVX2
			? "avx2 needs a CPU with AVX2"
			: "avx512 needs a CPU with AVX-512 IFMA");
	protocol_find(p);
	return PROGRAM_GOES_ON;
}

bool
program_outputs(const struct program_state *p)
{
	const struct options *o = &p->options;
	const char *const paths[] = {o->json, o->hgrm, o->history};
	for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
		if (paths[i] == NULL)
			continue;
		bool existed = access(paths[i], F_OK) == 0;
		FILE *file = fopen(paths[i], "a");
		if (file == NULL) {
			program_fail(p,
			    "%s: %s; name a file in a folder that exists and is yours to write",
			    paths[i], strerror(errno));
			return false;
		}
		fclose(file);
		if (!existed)
			unlink(paths[i]);
	}
	return true;
}

/* Only a warning: the data may be far smaller, and a member must be able to restart. */
static void
capacity_warn(const struct program_state *p)
{
	const struct options *o = &p->options;
	uint64_t limit_mib = machine_memory_limit() >> 20;
	uint64_t full_mib = RTE_MAX(o->app_memory_mib, o->grown_memory_mib);
	full_mib *= p->description.program == PROGRAM_CLUSTER ? o->replicas : 1;
	if (p->description.program != PROGRAM_CLIENT && limit_mib != 0 && full_mib > limit_mib)
		fprintf(stderr,
		    "oskr: warning: a full store takes over %lu MiB, and this host or cgroup "
		    "allows %lu MiB: add memory before it fills\n",
		    full_mib, limit_mib);
}

/* Before 24.11 DPDK's own stream, which may block, copies each line to syslog. */
static int
syslog_priority(void)
{
	return RTE_VERSION < RTE_VERSION_NUM(24, 11, 0, 0) ? rte_log_cur_msg_loglevel() - 1 : -1;
}

int
program_start(struct program_state *p, uint32_t memory_mib, uint32_t cores)
{
	bool serves = p->description.program == PROGRAM_REPLICA || options_service(&p->options);
	if (serves && !log_open())
		return program_fail(
		    p, "cannot start a thread; raise the limits on threads and open files");
	struct launch_request request = {
	    .memory_mib = memory_mib > LAUNCH_MEMORY_MIB || p->has_lazy_pools ? memory_mib
									      : LAUNCH_MEMORY_MIB,
	    .cores_wanted = cores + (p->file.has_hosts ? p->options.helpers : 0),
	    /* One that serves connections sleeps between them, and must not wait for a CPU. */
	    .unbound = options_service(&p->options) || p->file.has_hosts,
	    .without_ports = p->file.has_hosts,
	    .small_pages = p->file.has_hosts,
	    .log_levels = p->options.log_levels,
	    .log_levels_count = p->options.log_levels_count,
	};
	launch_look_near(&p->machine, &p->launch);
	if (launch_choose(&p->launch, &p->machine, &request) != 0)
		return program_fail(p, "the arguments for EAL are too long; give fewer");
	if (launch_eal(&p->launch) != 0)
		return LAUNCH_EXIT_STATUS;
	if (serves) {
		(void)rte_openlog_stream(log_open_syslog(syslog_priority));
		capacity_warn(p);
	}
	/* Not before: a start that hangs must end at the first signal. */
	signals_open(NULL);
	if (launch_lcores(&p->lcores) != 0)
		return program_fail(p, "more than %d lcores", LIMIT_LCORES);
	if (p->options.quiet)
		return PROGRAM_GOES_ON;
	printf("eal: %s%s\n", p->launch.line, p->launch.chosen ? " (chosen)" : "");
	if (p->launch.note[0] != '\0')
		printf("%s\n", p->launch.note);
	if (p->options.app == APP_FILE && p->description.program != PROGRAM_REPLICA &&
	    app_file_module()->generate == NULL)
		printf("%s writes no operations of its own: clients send random bytes, and no "
		       "answer is judged\n",
		    app_file_module()->name);
	return PROGRAM_GOES_ON;
}

enum loop_idle
program_idle(const struct program_state *p)
{
	switch (p->options.idle) {
	case IDLE_POLL:
		return LOOP_IDLE_POLL;
	case IDLE_PAUSE:
		return LOOP_IDLE_PAUSE;
	case IDLE_YIELD:
		return LOOP_IDLE_YIELD;
	case IDLE_SLEEP:
		return LOOP_IDLE_SLEEP;
	case IDLE_AUTO:
		break;
	}
	return p->lcores.shared ? LOOP_IDLE_YIELD : LOOP_IDLE_POLL;
}

void
program_show_memory(const struct memory_plan *memory)
{
	/* Levels are EAL's: --log-level oskr:info shows it. */
	int log_type = rte_log_register_type_and_pick_level("oskr", RTE_LOG_NOTICE);
	if (log_type >= 0 && rte_log_can_log((uint32_t)log_type, RTE_LOG_INFO))
		memory_plan_print(memory, stdout);
}
