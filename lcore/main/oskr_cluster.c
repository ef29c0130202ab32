/* SPDX-License-Identifier: Apache-2.0 */
/*
 * oskr-cluster: n replicas and their clients in one process, measured. Parses,
 * starts DPDK, builds the cluster, runs it, reports. The main lcore.
 */
#include <stdio.h>
#include <stdlib.h>

#include "lcore/node/store_ops.h"
#include "lcore/report/http.h"
#include "lcore/report/report.h"
#include "lcore/report/results.h"
#include "lcore/run/layout.h"
#include "lcore/run/program.h"

/* Every node polls a ring from each lcore, also while that is parked. */
enum { ON_DEMAND_LCORES_MAX = 8 };

enum { JUMBO_MTU = 9000, JUMBO_REPLICAS_MAX = 7 };

static struct http http;

static int
cluster_main(const struct program_state *p, struct listen *listen)
{
	static struct cluster cluster;
	static struct clock clock;
	char error[PROGRAM_ERROR_SIZE];
	clock_start(&clock);
	struct cluster_config config = {
	    .options = &p->options,
	    .protocol = p->protocol,
	    .protocol_index = p->protocol_index,
	    .lcores = &p->lcores,
	    .idle = program_idle(p),
	    .clock = &clock,
	    .listen = listen,
	};
	if (!lending_ops.open(&p->options, p->options.replicas, error) ||
	    !cluster_open(&cluster, &config, error) || !lending_ops.start(&cluster, error)) {
		lending_ops.close();
		cluster_close(&cluster);
		return program_fail(p, "%s", error);
	}
	program_show_memory(&cluster.memory);
	if (!p->options.quiet && p->lcores.count > 2 && !cluster_on_demand(&cluster))
		layout_print(&cluster);
	struct telemetry_source source = report_telemetry(&cluster);
	telemetry_open(&source);
	http_attach(&http, &cluster);
	report_prepare(&cluster);
	cluster_run(&cluster);
	lending_ops.close();
	int status = program_results(p, &cluster);
	telemetry_close();
	cluster_close(&cluster);
	uint32_t missing = cluster_buffers_missing(&cluster);
	if (missing > 0) {
		program_fail(p, "%u packet buffers leaked", missing);
		status = EXIT_FAILURE;
	}
	return status;
}

/* Settles --cores. Returns the lcores to ask for, unless the user has; 0: one for each CPU. */
static uint32_t
cores_choose(struct program_state *p)
{
	struct options *o = &p->options;
	/* The replicas of a user's application may share variables, and so stay on one thread. */
	if (!options_given(o, OPTION_CORES) && !launch_lcores_given(&p->launch) &&
	    o->workload == WORKLOAD_STORE && o->replicas > 1 && options_fit_on_demand(o))
		o->cores = CORES_ON_DEMAND;
	if (o->cores == CORES_ON_DEMAND) {
		uint32_t useful = RTE_MIN(o->replicas + 1, (uint32_t)ON_DEMAND_LCORES_MAX);
		return RTE_MIN(p->machine.cpus_count, useful);
	}
	return o->cores == CORES_ONE || (options_service(o) && o->front_ends == 1) ? 1 : 0;
}

/*
 * Jumbo frames spare a service most segments, if its frames stay in the process. Their buffers
 * might not fit the memory that the user gives EAL, and a large cluster has too many.
 */
static void
mtu_choose(struct program_state *p)
{
	struct options *o = &p->options;
	if (!options_given(o, OPTION_MTU) && p->launch.eal_argc <= 1 && o->serve == NULL &&
	    o->replicas <= JUMBO_REPLICAS_MAX && options_fit_on_demand(o))
		o->mtu = JUMBO_MTU;
}

int
main(int argc, char **argv)
{
	static struct program_state program;
	const struct options *o = &program.options;
	program_describe(&program, PROGRAM_CLUSTER, "oskr-cluster",
	    "Runs replicas and clients of a replication protocol in one process, joined\n"
	    "by an in-process switch, and measures throughput and latency.");
	int status = program_options(&program, argc, argv);
	if (status != PROGRAM_GOES_ON)
		return status;
	if (program.options.dry_run)
		return fields_print_options(&program.options);
	if (o->history != NULL && o->app != APP_KV) {
		return program_fail(
		    &program, "--history records key-value operations: give --app kv");
	}
	if (!program_outputs(&program))
		return PROGRAM_BAD_START;
	if (!http_open(&http, &program))
		return PROGRAM_BAD_START;
	launch_look(&program.machine);
	static struct listen *listens;
	if (options_service(o)) {
		char error[STORE_OPS_ERROR_SIZE];
		listens = front_end_ops.open(o, o->front_ends, error);
		if (listens == NULL)
			return program_fail(&program, "%s", error);
	}
	mtu_choose(&program);
	uint32_t cores = cores_choose(&program);
	uint32_t lcores = launch_lcores_count(&program.launch);
	if (lcores == 0)
		lcores = cores > 0 ? cores : program.machine.cpus_count;
	uint32_t memory_mib = cluster_memory_mib(o, RTE_MIN(lcores, LIMIT_LCORES - o->helpers));
	status = program_start(&program, memory_mib, cores);
	if (status != PROGRAM_GOES_ON)
		return status;
	status = cluster_main(&program, listens);
	if (listens != NULL)
		front_end_ops.close(listens, o->front_ends);
	http_close(&http);
	launch_end();
	return status;
}
