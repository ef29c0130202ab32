/* SPDX-License-Identifier: Apache-2.0 */
/*
 * oskr-switch: joins memif ports of several processes, or any DPDK ports, as a switch
 * does, with faults on command. Parses, starts DPDK, opens the ports, forwards until a
 * signal comes, and says what it did. The main lcore.
 */
#include <errno.h>
#include <getopt.h>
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
#include "config/repeats.h"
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
	QUEUE_MAX = 1 << 20,
	AGE_S_MAX = 1000 * 1000,
	DEFAULT_QUEUE = 4096,
	NETWORK_FRAMES_MAX = 1 << 18, /* of all ports, unless --queue asks for more */
	DEFAULT_AGE_S = 300,	      /* 802.1D, table 7-5 */
	DEFAULT_MTU = 1500,
};

struct settings {
	struct hub_switch_config config;
	const char *folder; /* of the memif sockets; NULL: DPDK's arguments name the ports */
	const char *script;
	const char *network;
	bool queue_given;
	const char *sequencers; /* a cluster file with some; NULL: none are here */
	const char *mode;	/* whose they are */
	uint64_t slots;
	uint64_t stamp_batch;
	bool signs;
	uint64_t life;
	enum loop_idle idle;
	bool quiet;
};

static struct hub_switch hub_switch;
static struct sequencer_host sequencer_host;
static pthread_mutex_t order_lock = PTHREAD_MUTEX_INITIALIZER; /* between telemetry's threads */

static const char usage[] =
    "Usage: oskr-switch [DPDK's arguments --] --names LIST [OPTION...]\n"
    "Joins the ports of several processes as a switch does, with faults on command.\n"
    "\n"
    "  --names LIST     the ports' names, as r0,r1,r2,r3,client (letters and digits)\n"
    "  --folder DIR     makes a memif socket DIR/NAME.sock for each name; the\n"
    "                   process NAME takes --vdev=net_memif0,role=client,id=0,\n"
    "                   socket=DIR/NAME.sock,socket-abstract=no. Without --folder\n"
    "                   the ports are those that DPDK's arguments name (--vdev,\n"
    "                   -a), in their order\n"
    "  --network NAME|FILE  regions, round trips, bandwidth and timed faults: rack,\n"
    "                   region, world or a scenario (docs/measuring/network-model.md)\n"
    "  --script FILE    commands with times (below)\n"
    "  --sequencers CLUSTER  runs the sequencers of this cluster file as further\n"
    "                   ports s0, s1, ...\n"
    "  --mode MODE      of the cluster that has them (nopaxos)\n"
    "  --slots N        of each client node, as its nodes have it (256)\n"
    "  --stamp-batch N  requests that a sequencer numbers together at most, as the\n"
    "                   replicas have it (1)\n"
    "  --sequencer-auth HOW  how a sequencer with a key proves its numbers: mac, or\n"
    "                   batch, one signature for a burst (mac)\n"
    "  --life N         of the cluster, as its nodes have it (the file's, or 1)\n"
    "  --wait           the script begins at /oskr/switch/start, not at once\n"
    "  --seed N         of all chance (1): the k-th frame of a link always has one\n"
    "                   fate\n"
    "  --queue N        frames that may be on their way to a port, and may wait for\n"
    "                   it (4096, or what --network needs)\n"
    "  --age SECONDS    a MAC is forgotten after so long (300)\n"
    "  --mtu BYTES      the largest frame's payload (1500)\n"
    "  --idle HOW       with nothing to do: yield, sleep or poll (yield)\n"
    "  -q, --quiet      print no summary\n"
    "  -h, --help       this text\n"
    "  --version        the version\n"
    "\n"
    "Commands, in a script's lines behind 'at SECONDS', or by telemetry as\n"
    "/oskr/switch/do,COMMAND:\n"
    "  partition A B | C D   frames pass inside a group only; who is in none\n"
    "                        reaches all\n"
    "  heal                  ends the partition and all cuts\n"
    "  cut A -> B            nothing passes from A to B (A <-> B: in neither\n"
    "                        direction; A -> *: to nobody)\n"
    "  mend A -> B           ends a cut\n"
    "  loss 10%              frames lost by chance, on all links or one (loss 10%\n"
    "                        A -> B)\n"
    "  delay 1ms 200us       1 ms, and up to 200 us more by chance; the order is\n"
    "                        kept\n"
    "  reorder 5% 2ms        of 20 frames one is held back for 2 ms\n"
    "  duplicate 1%          frames that come twice\n"
    "  corrupt 1%            frames of which one bit is inverted\n"
    "  restart s0            a sequencer of the switch forgets all, as if its host\n"
    "                        had started anew\n"
    "  crash A               nothing passes to or from A until 'restart A'\n"
    "  slow A 50ms           all that A sends is late, until 'heal'\n"
    "  jitter 200us, bandwidth 1Gbit [A], queue 4MiB [A]   change the network\n"
    "  clear                 ends all faults\n"
    "Telemetry: /oskr/info, /oskr/stats (counters of each port and link),\n"
    "/oskr/switch/do, /oskr/switch/start (the script, from its beginning).\n"
    "\n"
    "Ends at SIGINT or SIGTERM. Exit status: 0 a clean end; 2 a bad start.\n";

/* ---- command line ------------------------------------------------------- */

static int
refuse(const char *what, const char *value, const char *fix)
{
	fprintf(stderr, "oskr-switch: %s '%s'; %s\n", what, value, fix);
	return EXIT_BAD_START;
}

static int
idle_read(enum loop_idle *idle, const char *value)
{
	if (strcmp(value, "yield") == 0)
		*idle = LOOP_IDLE_YIELD;
	else if (strcmp(value, "sleep") == 0)
		*idle = LOOP_IDLE_SLEEP;
	else if (strcmp(value, "poll") == 0)
		*idle = LOOP_IDLE_POLL;
	else
		return -1;
	return 0;
}

/* A ring's size is a power of two. */
static uint32_t
power_above(uint64_t value)
{
	uint32_t power = 1;
	while (power < value)
		power *= 2;
	return power;
}

/* Where an option's value goes that is kept as it is. */
static const char **
option_text(struct settings *s, int option)
{
	switch (option) {
	case 'f':
		return &s->folder;
	case 's':
		return &s->script;
	case 'e':
		return &s->network;
	case 'c':
		return &s->sequencers;
	default:
		check(option == 'o');
		return &s->mode;
	}
}

/* One option with a value. Returns -1 when that is fine, else the exit status. */
static int
option_take(struct settings *s, int option, const char *value)
{
	struct config_error error;
	uint64_t number;
	switch (option) {
	case 'n':
		if (net_names_parse(&s->config.names, value, &error) == 0)
			return -1;
		fprintf(stderr, "oskr-switch: %s\n", error.text);
		return EXIT_BAD_START;
	case 't':
		if (text_parse_count(text_of(value), LIMIT_CLIENTS, &s->slots) != 0 ||
		    s->slots == 0)
			return refuse("bad --slots", value, "give a whole number 1..65535");
		return -1;
	case 'b':
		if (text_parse_count(text_of(value), LIMIT_STAMP_BATCH, &s->stamp_batch) != 0 ||
		    s->stamp_batch == 0)
			return refuse("bad --stamp-batch", value, "give a whole number 1..64");
		return -1;
	case 'p':
		s->signs = strcmp(value, "batch") == 0;
		if (!s->signs && strcmp(value, "mac") != 0)
			return refuse("bad --sequencer-auth", value, "give mac or batch");
		return -1;
	case 'l':
		if (text_parse_count(text_of(value), UINT32_MAX, &s->life) != 0 || s->life == 0)
			return refuse("bad --life", value, "give a whole number from 1 on");
		return -1;
	case 'r':
		if (text_parse_count(text_of(value), UINT64_MAX, &s->config.seed) != 0)
			return refuse("bad --seed", value, "give a whole number");
		return -1;
	case 'u':
		if (text_parse_count(text_of(value), QUEUE_MAX, &number) != 0 || number == 0)
			return refuse("bad --queue", value, "give a whole number 1..1048576");
		s->config.queue_max = power_above(number);
		return -1;
	case 'a':
		if (text_parse_count(text_of(value), AGE_S_MAX, &number) != 0 || number == 0)
			return refuse("bad --age", value, "give whole seconds 1..1000000");
		s->config.age_ns = number * NS_PER_S;
		return -1;
	case 'm':
		if (text_parse_count(text_of(value), LIMIT_MTU, &number) != 0 ||
		    number < LIMIT_MTU_MIN)
			return refuse("bad --mtu", value, "give a whole number 576..9216");
		s->config.mtu = (uint32_t)number;
		return -1;
	case 'i':
		if (idle_read(&s->idle, value) != 0)
			return refuse("bad --idle", value, "give yield, sleep or poll");
		return -1;
	default:
		*option_text(s, option) = value;
		return -1;
	}
}

/* Returns -1 to go on, else the exit status. */
static int
settings_read(struct settings *s, int argc, char **argv)
{
	static const struct option options[] = {{"names", 1, NULL, 'n'}, {"folder", 1, NULL, 'f'},
	    {"script", 1, NULL, 's'}, {"sequencers", 1, NULL, 'c'}, {"life", 1, NULL, 'l'},
	    {"seed", 1, NULL, 'r'}, {"queue", 1, NULL, 'u'}, {"age", 1, NULL, 'a'},
	    {"mode", 1, NULL, 'o'}, {"slots", 1, NULL, 't'}, {"mtu", 1, NULL, 'm'},
	    {"stamp-batch", 1, NULL, 'b'}, {"sequencer-auth", 1, NULL, 'p'}, {"idle", 1, NULL, 'i'},
	    {"wait", 0, NULL, 'w'}, {"quiet", 0, NULL, 'q'}, {"help", 0, NULL, 'h'},
	    {"network", 1, NULL, 'e'}, {"version", 0, NULL, 'v'}, {NULL, 0, NULL, 0}};
	*s = (struct settings){.idle = LOOP_IDLE_YIELD,
	    .mode = "nopaxos",
	    .slots = 256,
	    .stamp_batch = 1,
	    .config = {.seed = 1,
		.age_ns = (uint64_t)DEFAULT_AGE_S * NS_PER_S,
		.queue_max = DEFAULT_QUEUE,
		.mtu = DEFAULT_MTU}};
	struct repeats repeats = {0};
	opterr = 0;
	for (int option; (option = getopt_long(argc, argv, "+:qh", options, NULL)) != -1;) {
		if (option == 'h' || option == 'v') {
			fputs(option == 'h' ? usage : "oskr-switch " OSKR_VERSION "\n", stdout);
			return EXIT_SUCCESS;
		}
		const char *theirs = option == '?' ? launch_misplaced(argc, argv) : NULL;
		if (theirs != NULL)
			return refuse("an option of DPDK's:", theirs,
			    "those come first, with -- behind them: oskr-switch -l 0 -- --names "
			    "r0,r1");
		if (option == '?' || option == ':')
			return refuse(
			    option == ':' ? "a value is missing behind" : "unknown option",
			    argv[optind - 1], "--help lists the options");
		repeats_note(&repeats, options, option);
		s->quiet |= option == 'q';
		s->queue_given |= option == 'u';
		s->config.script_waits |= option == 'w';
		int status = option == 'q' || option == 'w' ? -1 : option_take(s, option, optarg);
		if (status >= 0)
			return status;
	}
	if (optind < argc)
		return refuse("unknown word", argv[optind], "--help lists the options");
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
		int size = snprintf(path, sizeof(path), "%s/%s.sock", s->folder, name);
		if (size < 0 || (size_t)size >= sizeof(path))
			return refuse("--folder is too long for a socket's path:", s->folder,
			    "take a short one, as /tmp/oskr");
		if (strchr(path, ',') != NULL)
			return refuse("--folder has a comma:", s->folder, "take another one");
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
	struct config_error error;
	config_error_clear(&error);
	clock_start_real(&clock); /* a sequencer's lives begin at different times of day */
	sequencer_host.clock = &clock;
	signals_open(&stop);
	if (hub_switch_open(&hub_switch, &settings->config, &error) != 0) {
		fprintf(stderr, "oskr-switch: %s\n", error.text);
		hub_switch_close(&hub_switch);
		return EXIT_BAD_START;
	}
	telemetry_start();
	loop.clock = &clock;
	loop.stop = &stop;
	loop.idle = settings->idle;
	loop_add(&loop, hub_switch_poll, &hub_switch);
	if (!settings->quiet) {
		printf("ready: %u ports\n", hub_switch.ports_count);
		fflush(stdout);
	}
	loop_run(&loop);
	telemetry_close();
	if (!settings->quiet)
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
	if (s->network != NULL && net_scenario_load(scenario, s->network, error) != 0)
		return false;
	if (s->script != NULL && net_scenario_load_file(scenario, s->script, error) != 0)
		return false;
	if ((s->network == NULL && scenario->regions.count == 0) || s->queue_given)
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
	struct config_error error;
	if (launch_split(&launch, argc, argv) != 0)
		return refuse("too many arguments before", "--", "give fewer");
	int status = settings_read(&settings, launch.argc, launch.argv);
	if (status >= 0)
		return status;
	if (settings.sequencers != NULL) {
		sequencer_host.slots = (uint32_t)settings.slots;
		sequencer_host.stamp_batch = (uint32_t)settings.stamp_batch;
		sequencer_host.signs = settings.signs;
		if (sequencer_host_read(&sequencer_host, settings.sequencers, settings.mode,
			(uint32_t)settings.life, &settings.config.names, &error) != 0) {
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
	if (settings.folder != NULL) {
		if (!folder_is_usable(settings.folder))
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
