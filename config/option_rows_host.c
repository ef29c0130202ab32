/* SPDX-License-Identifier: Apache-2.0 */
/* The options of the machine, faults and output. */
#include "config/option_rows.h"

const struct option_row option_rows_host[OPTION_COUNT] = {
    [OPTION_MTU] =
	{
	    .name = "mtu",
	    .argument = "BYTES",
	    .initial = "1500",
	    .shown = "1500; on sockets 1280; 9000 for a store in one process",
	    .help = "bytes of an IP packet; larger messages travel in segments",
	    .parse = option_parse_u32,
	    .min = LIMIT_MTU_MIN,
	    .max = LIMIT_MTU,
	    FIELD(mtu),
	    .programs = NODES,
	    .group = GROUP_MACHINE,
	},
    [OPTION_NO_COALESCING] =
	{
	    .name = "no-coalescing",
	    .late = true,
	    .shown = "off",
	    .help = "give each message its own frame and MAC, as papers that count packets do",
	    FLAG(uncoalesced),
	    .programs = NODES,
	    .group = GROUP_MACHINE,
	},
    [OPTION_PORT] =
	{
	    .name = "port",
	    .argument = "NAME",
	    .shown = "the only one",
	    .help = "the DPDK port to use, by number or name, as net_memif0",
	    .parse = option_parse_text,
	    .valid = "a port that DPDK knows",
	    FIELD(port),
	    .programs = PROCESSES,
	    .group = GROUP_MACHINE,
	},
    [OPTION_QUEUES] =
	{
	    .name = "queues",
	    .argument = "N",
	    .initial = "1",
	    .shown = "1; with --pillars one for each and for the executor, where the port can",
	    .help = "queues of the port, each with an lcore of its own; the first is the "
		    "replica's, others hand over to it what is not theirs",
	    .parse = option_parse_u32,
	    .min = 1,
	    .max = LIMIT_QUEUES,
	    FIELD(queues),
	    .programs = PROGRAM_REPLICA,
	    .group = GROUP_MACHINE,
	},
    [OPTION_HELPERS] =
	{
	    .name = "helpers",
	    .argument = "N",
	    .shown =
		"none, idle lcores help others; of a process of its own: every lcore that has no "
		"queue and no pillar",
	    .help = "the last N lcores only sign and verify, for all others; 0: nobody helps "
		    "anybody",
	    NUMBER(helpers, 0, LIMIT_LCORES - 1),
	    .programs = NODES,
	    .group = GROUP_MACHINE,
	},
    [OPTION_IP] =
	{
	    .name = "ip",
	    .argument = "A.B.C.D",
	    .shown = "10.x.y.z of the port's MAC",
	    .help = "this client node's IPv4 address",
	    .parse = option_parse_ip,
	    .valid = "an IPv4 address, as 192.0.2.10",
	    FIELD(ip),
	    .programs = PROGRAM_CLIENT,
	    .group = GROUP_MACHINE,
	},
    [OPTION_CORES] =
	{
	    .name = "cores",
	    .argument = "HOW",
	    .initial = "all",
	    .shown = "all; on-demand for a replicated store",
	    .help = "CPUs to take when no EAL arguments are given; one: all nodes share a core; "
		    "on-demand: a service leaves that core only under heavy load",
	    CHOICE(cores),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_MACHINE,
	},
    [OPTION_IDLE] =
	{
	    .name = "idle",
	    .argument = "HOW",
	    .initial = "auto",
	    .help = "what an lcore without work does; auto: poll if each has a CPU of its own, "
		    "and sleep while others want that; else yield; on sockets sleep",
	    CHOICE(idle),
	    .programs = NODES,
	    .group = GROUP_MACHINE,
	},
    [OPTION_NODE_CORES] =
	{
	    .name = "node-cores",
	    .argument = "N",
	    .shown = "1, and one for each pillar",
	    .brief = "simulated cores of each node",
	    .help = "simulated cores of each node, divided as -l divides a replica's",
	    NUMBER(node_cores, 1, LIMIT_LCORES),
	    .programs = PROGRAM_TESTBED,
	    .group = GROUP_MACHINE,
	},
    [OPTION_CLIENT_NODES] =
	{
	    .name = "client-nodes",
	    .argument = "N",
	    .shown = "one for each replica, and at least 4; 1 with --cores one; 1 in oskr-client",
	    .help = "simulated machines that carry the clients; in oskr-client, nodes from --index "
		    "on that share its DPDK port and its clients, each with an lcore and a key",
	    NUMBER(client_nodes, 1, LIMIT_CLIENT_NODES),
	    .programs = PROGRAM_TESTBED | PROGRAM_CLIENT,
	    .group = GROUP_MACHINE,
	},
    [OPTION_COSTS] =
	{
	    .name = "costs",
	    .argument = "FILE",
	    .shown = "the built-in costs",
	    .help = "the CPU costs to charge, as perf/run.sh calibrate writes them",
	    FILE_NAME(costs),
	    .programs = PROGRAM_TESTBED,
	    .group = GROUP_MACHINE,
	},
    [OPTION_NETWORK] =
	{
	    .name = "network",
	    .argument = "NAME|FILE",
	    .shown = "none",
	    .brief = "rack, region, world or a scenario file",
	    .help =
		"the network to model: rack, region, world, or a scenario file with regions, "
		"round trips, bandwidth, timed faults and attacks; a separate process takes only "
		"its timeouts and attacks from it",
	    FILE_NAME(network),
	    .programs = EVERY,
	    .group = GROUP_FAULTS,
	},
    [OPTION_DROP] =
	{
	    .name = "drop",
	    .argument = "P",
	    .initial = "0",
	    .help = "probability that the switch drops a frame",
	    .parse = option_parse_probability,
	    .max = PROBABILITY_SCALE / 10 * 9ull,
	    .scale = PROBABILITY_SCALE,
	    FIELD(drop),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_FAULTS,
	},
    [OPTION_KILL_LEADER_AT] =
	{
	    .name = "kill-leader-at",
	    .argument = "S",
	    .shown = "never",
	    .help = "seconds after measuring began at which the primary of that time stops",
	    .parse = option_parse_u64,
	    .min = SECOND_NS / 10,
	    .max = 604800ull * SECOND_NS,
	    .scale = SECOND_NS,
	    FIELD(kill_leader_ns),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_FAULTS,
	},
    [OPTION_RESTART_AT] =
	{
	    .name = "restart-at",
	    .argument = "S",
	    .shown = "never",
	    .help = "seconds after measuring began at which it starts anew, its memory lost; with "
		    "--data from its disk",
	    .parse = option_parse_u64,
	    .min = SECOND_NS / 10,
	    .max = 604800ull * SECOND_NS,
	    .scale = SECOND_NS,
	    FIELD(restart_ns),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_FAULTS,
	},
    [OPTION_POWER_CUT_AT] =
	{
	    .name = "power-cut-at",
	    .argument = "S",
	    .shown = "never",
	    .help = "seconds after measuring began at which all replicas lose their power at "
		    "once, and start again from what is on disk; with --data",
	    .parse = option_parse_u64,
	    .min = SECOND_NS / 10,
	    .max = 604800ull * SECOND_NS,
	    .scale = SECOND_NS,
	    FIELD(power_cut_ns),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_FAULTS,
	},
    [OPTION_JSON] =
	{
	    .name = "json",
	    .argument = "FILE",
	    .shown = "none",
	    .brief = "write the results as JSON",
	    .help = "write the results as one JSON object",
	    FILE_NAME(json),
	    .programs = CLIENTS,
	    .group = GROUP_OUTPUT,
	},
    [OPTION_HTTP] =
	{
	    .name = "http",
	    .argument = "ADDR:PORT",
	    .shown = "none",
	    .help = "serve /livez, /readyz, /metrics and /status there, as 127.0.0.1:9464",
	    .parse = option_parse_text,
	    .valid = "an address of this machine and a port, as 127.0.0.1:9464",
	    FIELD(http),
	    .programs = NODES,
	    .group = GROUP_OUTPUT,
	},
    [OPTION_PEER_LISTEN] =
	{
	    .name = "peer-listen",
	    .argument = "ADDR:PORT",
	    .shown = "none",
	    .help = "let `oskr backup` copy the state there; further replicas take the next ports",
	    .parse = option_parse_text,
	    .valid = "an address of this machine and a port, as 127.0.0.1:7100",
	    FIELD(peer_listen),
	    .programs = REPLICAS,
	    .group = GROUP_OUTPUT,
	},
    [OPTION_HGRM] =
	{
	    .name = "hgrm",
	    .argument = "FILE",
	    .shown = "none",
	    .help = "write the latency distribution in HdrHistogram's .hgrm form",
	    FILE_NAME(hgrm),
	    .programs = CLIENTS,
	    .group = GROUP_OUTPUT,
	},
    [OPTION_HISTORY] =
	{
	    .name = "history",
	    .argument = "FILE",
	    .shown = "none",
	    .help = "write every operation with its times and its answer",
	    FILE_NAME(history),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_OUTPUT,
	},
    [OPTION_LOG_LEVEL] =
	{
	    .name = "log-level",
	    .argument = "TYPE:LEVEL",
	    .shown = "oskr:notice",
	    .help = "what is logged, as oskr:info; may be repeated",
	    .parse = option_parse_log_level,
	    .valid = "TYPE:LEVEL, LEVEL being emergency, alert, critical, error, warning, notice, "
		     "info, debug or 1..8; 16 times at most",
	    .programs = NODES,
	    .group = GROUP_OUTPUT,
	},
    [OPTION_QUIET] =
	{
	    .name = "quiet",
	    .shown = "off",
	    .help = "no line each second, only the summary",
	    FLAG(quiet),
	    .programs = NODES,
	    .group = GROUP_OUTPUT,
	},
    [OPTION_CONTROLLED] =
	{
	    .name = "controlled",
	    .shown = "off",
	    .help = "for perf/run.sh experiment: obey commands on standard input, and end with it",
	    FLAG(controlled),
	    .programs = PROGRAM_REPLICA | PROGRAM_CLIENT,
	    .group = GROUP_OUTPUT,
	},
    [OPTION_EMULATE] =
	{
	    .name = "emulate",
	    .shown = "off",
	    .help = "with --controlled: apply all of --network, each event on command",
	    FLAG(emulate),
	    .programs = PROGRAM_REPLICA | PROGRAM_CLIENT,
	    .group = GROUP_OUTPUT,
	},
    [OPTION_DRY_RUN] =
	{
	    .name = "dry-run",
	    .shown = "off",
	    .help = "check the options, print them as JSON with their defaults, and exit",
	    FLAG(dry_run),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_OUTPUT,
	},
    [OPTION_CRYPTO_COSTS] =
	{
	    .name = "crypto-costs",
	    .help =
		"measure this machine's cryptography, print that part of a costs file, and exit",
	    FLAG(crypto_costs),
	    .programs = PROGRAM_TESTBED,
	    .group = GROUP_INFORMATION,
	},
    [OPTION_MODES] =
	{
	    .name = "modes",
	    .argument = "[=json]",
	    .valid = "json, for their full descriptions",
	    .help = "list the available modes and exit",
	    .parse = option_parse_modes,
	    .programs = EVERY,
	    .group = GROUP_INFORMATION,
	},
    [OPTION_VERSION] =
	{
	    .name = "version",
	    .help = "print the version and exit",
	    .parse = option_parse_nothing,
	    .programs = EVERY,
	    .group = GROUP_INFORMATION,
	},
    [OPTION_HELP] =
	{
	    OPTION_HELP_TEXTS,
	    .parse = option_parse_nothing,
	    .programs = EVERY,
	    .group = GROUP_INFORMATION,
	},
};
