/* SPDX-License-Identifier: Apache-2.0 */
/*
 * oskr-switch: joins memif ports of several processes, or any DPDK ports, as a switch
 * does, with faults on command. Parses, starts DPDK, opens the ports, forwards until a
 * signal comes, and says what it did. The main lcore.
 */
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <rte_telemetry.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "config/limits.h"
#include "config/switch_options.h"
#include "config/text.h"
#include "engine/base/check.h"
#include "lcore/host/signals.h"
#include "lcore/run/launch.h"
#include "lcore/runtime/loop.h"
#include "lcore/switch/hub_switch.h"
#include "oskr_version.h"

enum {
	EXIT_BAD_START = 2, /* command line, script, DPDK: nothing was run */
	VDEV_SIZE = 256,
	DEFAULT_QUEUE = 4096,
	NETWORK_FRAMES_MAX = 1 << 18, /* of all ports, unless --queue asks for more */
};

struct settings {
	struct hub_switch_config config;
	struct switch_options options;
};

static struct hub_switch hub_switch;
static struct sequencer_host sequencer_host;
static pthread_mutex_t order_lock = PTHREAD_MUTEX_INITIALIZER; /* between telemetry's threads */

/* ---- command line ------------------------------------------------------- */

static int
refuse(const char *what, const char *value, const char *fix)
{
	fprintf(stderr, "oskr-switch: %s '%s'; %s\n", what, value, fix);
	return EXIT_BAD_START;
}

/* Returns -1 to go on, else the exit status. */
static int
settings_read(struct settings *s, int argc, char **argv)
{
	struct switch_options *o = &s->options;
	struct config_error error;
	int status = switch_options_parse(o, SWITCH_PROGRAM_SWITCH, OSKR_VERSION, argc, argv);
	if (status != SWITCH_OPTIONS_GO_ON)
		return status;
	s->config = (struct hub_switch_config){
	    .seed = o->common.seed,
	    .age_ns = (uint64_t)o->age_s * NS_PER_S,
	    .queue_max = o->queue != 0 ? rte_align32pow2(o->queue) : DEFAULT_QUEUE,
	    .mtu = o->common.mtu,
	    .script_waits = o->script_waits,
	};
	if (o->names != NULL && net_names_parse(&s->config.names, o->names, &error) != 0) {
		fprintf(stderr, "oskr-switch: %s\n", error.text);
		return EXIT_BAD_START;
	}
	if (s->config.names.count > RTE_MAX_ETHPORTS) {
		fprintf(stderr,
		    "oskr-switch: --names has %u, and DPDK was built for %d ports at most "
		    "(RTE_MAX_ETHPORTS): leave some out, or build DPDK with "
		    "-Dmax_ethports=%d\n",
		    s->config.names.count, RTE_MAX_ETHPORTS, HUB_PORTS_MAX);
		return EXIT_BAD_START;
	}
	if (s->config.names.count < 2) {
		fprintf(
		    stderr, "oskr-switch: a switch has two ports at least; give --names r0,r1\n");
		return EXIT_BAD_START;
	}
	return -1;
}

/* ---- memif ports -------------------------------------------------------- */

/* A socket that a killed process left behind; one that somebody serves stays. */
static int
socket_clear(const char *path)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	struct stat status;
	if (lstat(path, &status) != 0)
		return errno == ENOENT ? 0 : -errno;
	if (!S_ISSOCK(status.st_mode))
		return -EEXIST;
	memcpy(address.sun_path, path, strlen(path) + 1);
	int fd = socket(AF_UNIX, SOCK_SEQPACKET, 0);
	if (fd < 0)
		return -errno;
	int result = connect(fd, (const struct sockaddr *)&address, sizeof(address));
	int error = errno;
	close(fd);
	if (result == 0)
		return -EADDRINUSE;
	if (error != ECONNREFUSED)
		return -error;
	return unlink(path) == 0 ? 0 : -errno;
}

/* Adds a memif server for each name to DPDK's arguments. Returns -1 to go on. */
static int
ports_add(struct launch_plan *plan, const struct settings *s)
{
	static char vdevs[HUB_PORTS_MAX][VDEV_SIZE];
	char path[sizeof(((struct sockaddr_un *)NULL)->sun_path)];
	for (uint32_t i = 0; i < s->config.names.count - s->config.names.inner_count; i++) {
		const char *name = s->config.names.list[i];
		int size = snprintf(path, sizeof(path), "%s/%s.sock", s->options.folder, name);
		if (size < 0 || (size_t)size >= sizeof(path))
			return refuse("--folder is too long for a socket's path:",
			    s->options.folder, "take a short one, as /tmp/oskr");
		if (strchr(path, ',') != NULL)
			return refuse(
			    "--folder has a comma:", s->options.folder, "take another one");
		int result = socket_clear(path);
		if (result != 0) {
			fprintf(stderr,
			    "oskr-switch: %s: %s; end the process that has it, or take another "
			    "--folder\n",
			    path, strerror(-result));
			return EXIT_BAD_START;
		}
		/* bsize: see memif_servers_guard() in launch.c. */
		snprintf(vdevs[i], sizeof(vdevs[i]),
		    "--vdev=net_memif%u,role=server,id=0,socket=%s,socket-abstract=no,bsize=%u", i,
		    path, UINT16_MAX);
		if (plan->eal_argc >= LAUNCH_ALL_MAX)
			return refuse("too many arguments before", "--", "give fewer");
		plan->eal_argv[plan->eal_argc++] = vdevs[i];
	}
	plan->eal_argv[plan->eal_argc] = NULL;
	return -1;
}

static bool
folder_is_usable(const char *folder)
{
	struct stat status;
	int result = stat(folder, &status) != 0 ? errno : 0;
	if (result == 0 && !S_ISDIR(status.st_mode))
		result = ENOTDIR;
	if (result == 0 && access(folder, W_OK | X_OK) != 0)
		result = errno;
	if (result != 0)
		fprintf(stderr,
		    "oskr-switch: --folder %s: %s; name a folder that exists and is yours to "
		    "write\n",
		    folder, strerror(result));
	return result == 0;
}

/* ---- telemetry ---------------------------------------------------------- */

/* "/oskr/switch/do,COMMAND" and "/oskr/switch/start": what happened, in words. */
static int
order_answer(const char *path, const char *parameters, struct rte_tel_data *data)
{
	static struct hub_order order;
	struct config_error error;
	const char *text = parameters != NULL ? parameters : "";
	const char *result = "done";
	pthread_mutex_lock(&order_lock);
	memset(&order, 0, sizeof(order));
	config_error_clear(&error);
	order.start = strcmp(path, "/oskr/switch/start") == 0;
	if (!order.start && net_command_parse(&order.command, &hub_switch.script, "command",
				text_of(text), &error) != 0)
		result = error.text;
	else if (!hub_switch_order(&hub_switch, &order))
		result = "busy: earlier commands are under way; ask again";
	rte_tel_data_start_dict(data);
	int added = rte_tel_data_add_dict_string(data, "result", result);
	pthread_mutex_unlock(&order_lock);
	return added;
}

static void
telemetry_start(void)
{
	const struct telemetry_source source = {
	    .self = &hub_switch,
	    .fill = {[TELEMETRY_INFO] = hub_switch_fill_info,
		[TELEMETRY_STATS] = hub_switch_fill_stats},
	};
	int result = telemetry_open(&source);
	if (result == 0)
		result = rte_telemetry_register_cmd("/oskr/switch/do", order_answer,
		    "Changes faults. Parameter: a command, as partition r0 r1 | r2 r3");
	if (result == 0)
		result = rte_telemetry_register_cmd(
		    "/oskr/switch/start", order_answer, "Starts the script from its beginning");
	if (result != 0)
		fprintf(stderr, "oskr-switch: no telemetry: %s\n", strerror(-result));
}

/* ---- the run ------------------------------------------------------------ */

static void
summary_print(const struct hub_switch *s)
{
	for (uint32_t i = 0; i < s->ports_count; i++) {
		const struct hub_port_stats *p = &s->ports[i].stats;
		printf("port %-8s rx %" PRIu64 " tx %" PRIu64 " dropped: down %" PRIu64
		       " full %" PRIu64 "\n",
		    s->config.names.list[i], p->rx_frames, p->tx_frames, p->drop_down,
		    p->drop_full);
	}
	for (uint32_t from = 0; from < s->ports_count; from++) {
		for (uint32_t to = 0; to < s->ports_count; to++) {
			const struct link_counters *c =
			    &link_model_path(&s->model, from, to)->counters;
			if (c->cut + c->lost + c->delayed + c->duplicated + c->corrupted == 0)
				continue;
			printf("link %s -> %s: frames %" PRIu64 " cut %" PRIu64 " lost %" PRIu64
			       " delayed %" PRIu64 " reordered %" PRIu64 " duplicated %" PRIu64
			       " corrupted %" PRIu64 "\n",
			    s->config.names.list[from], s->config.names.list[to], c->frames, c->cut,
			    c->lost, c->delayed, c->reordered, c->duplicated, c->corrupted);
		}
	}
}

static int
switch_run(const struct settings *settings)
{
	static struct loop loop;
	static struct clock clock;
	static atomic_bool stop;
	const struct options *o = &settings->options.common;
	struct config_error error;
	config_error_clear(&error);
	clock_start_real(&clock); /* a sequencer's lives begin at different times of day */
	sequencer_host.clock = &clock;
	signals_open(&stop);
	struct hub_switch_config config = settings->config;
	config.clock = &clock;
	if (hub_switch_open(&hub_switch, &config, &error) != 0) {
		fprintf(stderr, "oskr-switch: %s\n", error.text);
		hub_switch_close(&hub_switch);
		return EXIT_BAD_START;
	}
	telemetry_start();
	loop.clock = &clock;
	loop.stop = &stop;
	loop.idle = o->idle == IDLE_POLL    ? LOOP_IDLE_POLL
		    : o->idle == IDLE_SLEEP ? LOOP_IDLE_SLEEP
					    : LOOP_IDLE_YIELD;
	loop_add(&loop, hub_switch_poll, &hub_switch);
	if (!o->quiet) {
		printf("ready: %u ports\n", hub_switch.ports_count);
		fflush(stdout);
	}
	loop_run(&loop);
	telemetry_close();
	if (!o->quiet)
		summary_print(&hub_switch);
	hub_switch_close(&hub_switch);
	return EXIT_SUCCESS;
}

/* Reads --network and --script, and makes room for the frames that the network holds. */
static bool
scenario_load(struct settings *s, struct config_error *error)
{
	struct net_scenario *scenario = &hub_switch.script;
	struct hub_switch_config *c = &s->config;
	net_scenario_init(scenario, &c->names);
	if (s->options.common.network != NULL &&
	    net_scenario_load(scenario, s->options.common.network, error) != 0)
		return false;
	if (s->options.script != NULL &&
	    net_scenario_load_file(scenario, s->options.script, error) != 0)
		return false;
	if ((s->options.common.network == NULL && scenario->regions.count == 0) ||
	    s->options.queue != 0)
		return true;
	uint64_t frames = link_model_flight_size(scenario) / c->mtu;
	while (c->queue_max < frames && 2 * c->queue_max * c->names.count <= NETWORK_FRAMES_MAX)
		c->queue_max *= 2;
	return true;
}

int
main(int argc, char **argv)
{
	static struct launch_plan launch;
	static struct launch_machine machine;
	static struct settings settings;
	const struct options *o = &settings.options.common;
	struct config_error error;
	if (launch_split(&launch, argc, argv) != 0)
		return refuse("too many arguments before", "--", "give fewer");
	int status = settings_read(&settings, launch.argc, launch.argv);
	if (status >= 0)
		return status;
	if (settings.options.sequencers != NULL) {
		sequencer_host.slots = o->slots;
		sequencer_host.stamp_batch = o->stamp_batch;
		sequencer_host.signs = o->sequencer_auth == AUTH_BATCH;
		if (sequencer_host_read(&sequencer_host, settings.options.sequencers, o->mode_name,
			o->life, &settings.config.names, &error) != 0) {
			fprintf(stderr, "oskr-switch: %s\n", error.text);
			return EXIT_BAD_START;
		}
		settings.config.sequencers = &sequencer_host;
	}
	if (!scenario_load(&settings, &error)) {
		fprintf(stderr, "oskr-switch: %s\n", error.text);
		return EXIT_BAD_START;
	}
	const struct hub_switch_config *c = &settings.config;
	const struct launch_request request = {.cores_wanted = 1,
	    .memory_mib = hub_switch_memory_mib(c->names.count, c->queue_max, c->mtu) +
			  (uint32_t)(sequencer_host_memory(&sequencer_host, c->mtu) >> 20)};
	launch_look(&machine);
	if (launch_choose(&launch, &machine, &request) != 0)
		return refuse("too many arguments before", "--", "give fewer");
	if (settings.options.folder != NULL) {
		if (!folder_is_usable(settings.options.folder))
			return EXIT_BAD_START;
		status = ports_add(&launch, &settings);
		if (status >= 0)
			return status;
	}
	if (launch_eal(&launch) != 0)
		return LAUNCH_EXIT_STATUS;
	status = switch_run(&settings);
	launch_end();
	return status;
}
