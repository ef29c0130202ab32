/* SPDX-License-Identifier: Apache-2.0 */
/*
 * oskr-sequencer: one sequencer of a cluster on sockets or a DPDK port, until SIGINT or SIGTERM.
 * Exit status 0 after a clean end, 2 when it could not start. The main lcore.
 */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "config/repeats.h"
#include "config/text.h"
#include "lcore/host/signals.h"
#include "lcore/net/sockets.h"
#include "lcore/node/sequencer_host.h"
#include "lcore/report/remote.h"
#include "lcore/run/idle.h"
#include "lcore/run/launch.h"
#include "lcore/runtime/log.h"
#include "lcore/runtime/loop.h"
#include "lcore/runtime/sleeper.h"
#include "oskr_version.h"

enum { GOES_ON = -1, LONGEST_NS = 100000000 };

struct settings {
	const char *mode;
	const char *cluster;
	uint32_t index;
	uint32_t life;
	uint32_t mtu; /* 0: the port's default */
	const char *network;
	bool controlled;
	bool sleeps;
};

struct service {
	struct settings settings;
	struct sequencer_host all; /* of which it opens one */
	struct sleeper sleeper;
};

static const char usage[] =
    "Usage: oskr-sequencer [DPDK's arguments --] -m MODE -c FILE [-i N] [OPTION...]\n"
    "Runs one sequencer of a cluster, on UDP sockets or a DPDK port, until it is\n"
    "interrupted.\n"
    "\n"
    "  -m, --mode MODE       the cluster's mode, as nopaxos\n"
    "  -c, --cluster FILE    the cluster file; the keys are beside it\n"
    "  -i, --index N         which of its 'sequencer' lines this is, from 0 (0)\n"
    "  --sequencer-auth HOW  how a sequencer with a key proves its numbers: mac, or\n"
    "                        batch, one signature for a burst (mac)\n"
    "  --idle HOW            on a DPDK port: sleep or yield let it sleep without\n"
    "                        work; with auto, poll or pause it polls (auto)\n"
    "  --controlled          for perf/run.sh experiment: obey commands on standard\n"
    "                        input, and end with it\n"
    "  --network NAME|FILE   with --controlled: the scenario to apply (none)\n"
    "  -h, --help            this text\n"
    "  --version             the version\n"
    "These must be the same as the replicas':\n"
    "  --slots N             of each client node (256)\n"
    "  --stamp-batch N       requests that are numbered together at most (1)\n"
    "  --life N              of the cluster (the file's, or 1)\n"
    "  --mtu BYTES           of an IP packet (1280; on a DPDK port 1500)\n"
    "\n"
    "Exit status: 0 a clean end; 2 a bad start.\n";

static int
refuse(const char *text, const char *detail)
{
	(void)fprintf(stderr, "oskr-sequencer: %s%s\n", text, detail);
	return LAUNCH_EXIT_STATUS;
}

static int
number_take(const char *name, uint32_t least, uint32_t most, uint32_t *number)
{
	uint64_t value;
	if (text_parse_count(text_of(optarg), most, &value) == 0 && value >= least) {
		*number = (uint32_t)value;
		return GOES_ON;
	}
	(void)fprintf(stderr, "oskr-sequencer: bad %s '%s'; give a whole number %u..%u\n", name,
	    optarg, least, most);
	return LAUNCH_EXIT_STATUS;
}

static int
option_take(struct service *s, int option, const char *word)
{
	switch (option) {
	case 'm':
		s->settings.mode = optarg;
		return GOES_ON;
	case 'c':
		s->settings.cluster = optarg;
		return GOES_ON;
	case 'n':
		s->settings.network = optarg;
		return GOES_ON;
	case 'r':
		s->settings.controlled = true;
		return GOES_ON;
	case 'e':
		s->settings.sleeps = strcmp(optarg, "sleep") == 0 || strcmp(optarg, "yield") == 0;
		return s->settings.sleeps || strcmp(optarg, "auto") == 0 ||
			       strcmp(optarg, "poll") == 0 || strcmp(optarg, "pause") == 0
			   ? GOES_ON
			   : refuse("--idle is auto, poll, pause, yield or sleep, not ", optarg);
	case 'i':
		return number_take("--index", 0, LIMIT_SEQUENCERS - 1, &s->settings.index);
	case 's':
		return number_take("--slots", 1, LIMIT_CLIENTS, &s->all.slots);
	case 'b':
		return number_take("--stamp-batch", 1, LIMIT_STAMP_BATCH, &s->all.stamp_batch);
	case 'l':
		return number_take("--life", 1, UINT32_MAX, &s->settings.life);
	case 'u':
		return number_take(
		    "--mtu", LIMIT_MTU_MIN + SOCKETS_RESERVE_SIZE, LIMIT_MTU, &s->settings.mtu);
	case 'a':
		s->all.signs = strcmp(optarg, "batch") == 0;
		s->all.macs = strcmp(optarg, "mac") == 0;
		return s->all.signs || s->all.macs
			   ? GOES_ON
			   : refuse("--sequencer-auth is mac or batch, not ", optarg);
	case 'h':
	case 'v':
		(void)fputs(option == 'h' ? usage : "oskr-sequencer " OSKR_VERSION "\n", stdout);
		return EXIT_SUCCESS;
	default:
		return refuse(word, ": an unknown option, or one without its value; try --help");
	}
}

static int
settings_read(struct service *s, int argc, char **argv)
{
	static const struct option options[] = {{"mode", 1, NULL, 'm'}, {"cluster", 1, NULL, 'c'},
	    {"index", 1, NULL, 'i'}, {"slots", 1, NULL, 's'}, {"stamp-batch", 1, NULL, 'b'},
	    {"life", 1, NULL, 'l'}, {"mtu", 1, NULL, 'u'}, {"sequencer-auth", 1, NULL, 'a'},
	    {"network", 1, NULL, 'n'}, {"controlled", 0, NULL, 'r'}, {"idle", 1, NULL, 'e'},
	    {"help", 0, NULL, 'h'}, {"version", 0, NULL, 'v'}, {NULL, 0, NULL, 0}};
	struct config_error error;
	struct repeats repeats = {0};
	s->all.slots = 256;
	s->all.stamp_batch = 1;
	opterr = 0;
	for (int option; (option = getopt_long(argc, argv, "+:m:c:i:h", options, NULL)) != -1;) {
		int status = option_take(s, option, argv[optind - 1]);
		if (status != GOES_ON)
			return status;
		repeats_note(&repeats, options, option);
	}
	if (optind < argc)
		return refuse(argv[optind], ": an unknown word; try --help");
	if (s->settings.mode == NULL || s->settings.cluster == NULL)
		return refuse("give --mode and --cluster", "; try --help");
	if (s->settings.network != NULL && !s->settings.controlled)
		return refuse("--network needs --controlled", "; leave it out");
	s->all.only = 1u << s->settings.index;
	if (sequencer_host_load(
		&s->all, s->settings.cluster, s->settings.mode, s->settings.life, &error) != 0)
		return refuse(error.text, "");
	return GOES_ON;
}

static void
sequencer_wait(void *self, uint64_t now_ns)
{
	struct service *s = self;
	const struct sequencer_node *node = &s->all.seats[s->settings.index].node;
	uint64_t at_ns = idle_sequencer_deadline(node, now_ns);
	if (at_ns > now_ns && !udp_pending(sockets_udp(s->all.sockets, 0)))
		(void)sleeper_sleep(&s->sleeper, RTE_MIN(at_ns - now_ns, (uint64_t)LONGEST_NS));
}

static int
port_open(struct service *s, struct loop *loop)
{
	char error[SOCKETS_ERROR_SIZE + DEVICE_ERROR_SIZE];
	uint32_t index = s->settings.index;
	uint32_t mtu = s->settings.mtu;
	if (!s->all.file.has_hosts) {
		if (!sequencer_host_open_device(
			&s->all, index, mtu != 0 ? mtu : RTE_ETHER_MTU, error))
			return refuse(error, "");
		loop->idle = s->settings.sleeps ? LOOP_IDLE_SLEEP : LOOP_IDLE_POLL;
		loop_add(loop, sequencer_host_device_poll, &s->all);
		return GOES_ON;
	}
	if (!sequencer_host_open_sockets(&s->all, index, mtu != 0 ? mtu : SOCKETS_MTU, error))
		return refuse(error, "");
	if (!sleeper_open(&s->sleeper))
		return refuse("not enough memory or file descriptors", "");
	sleeper_watch(&s->sleeper, udp_fd(sockets_udp(s->all.sockets, 0)),
	    sockets_readiness(s->all.sockets, 0));
	loop->wait = sequencer_wait;
	loop->wait_self = s;
	return GOES_ON;
}

static int
serve(struct service *s)
{
	static struct clock clock;
	static atomic_bool stop;
	static struct loop loop;
	struct config_error error;
	uint32_t index = s->settings.index;
	clock_start_real(&clock); /* a sequencer's lives begin at different times of day */
	if (!log_open())
		return refuse(
		    "cannot start a thread", "; raise the limits on threads and open files");
	signals_open(&stop);
	s->all.clock = &clock;
	int status = port_open(s, &loop);
	if (status != GOES_ON)
		return status;
	loop.clock = &clock;
	loop.stop = &stop;
	loop_add(&loop, sequencer_poll, &s->all.seats[index].node);
	if (!remote_attach_sequencer(&s->all.seats[index].node, &loop, s->settings.network, &error))
		return refuse(error.text, "");
	(void)printf("%s\nsequencer %u of %u (%s) serves\n",
	    s->all.device != NULL ? device_text(s->all.device) : sockets_text(s->all.sockets),
	    index, s->all.count, s->settings.mode);
	(void)fflush(stdout);
	return loop_run(&loop);
}

int
main(int argc, char **argv)
{
	static struct launch_plan launch;
	static struct launch_machine machine;
	static struct service service;
	signals_prepare();
	if (launch_split(&launch, argc, argv) != 0)
		return refuse("too many arguments before --", "; give fewer");
	int status = settings_read(&service, launch.argc, launch.argv);
	if (status != GOES_ON)
		return status;
	if (service.settings.controlled && !remote_open())
		return refuse("cannot start a thread", "; raise the limit on threads");
	bool sockets = service.all.file.has_hosts;
	const struct launch_request request = {.cores_wanted = 1,
	    .unbound = sockets,
	    .without_ports = sockets,
	    .small_pages = sockets};
	launch_look(&machine);
	launch_look_near(&machine, &launch);
	if (launch_choose(&launch, &machine, &request) != 0)
		return refuse("too many arguments before --", "; give fewer");
	if (launch_eal(&launch) != 0)
		return LAUNCH_EXIT_STATUS;
	status = serve(&service);
	remote_detach();
	sequencer_host_close(&service.all);
	sleeper_close(&service.sleeper);
	launch_end();
	return status;
}
