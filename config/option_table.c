/* SPDX-License-Identifier: Apache-2.0 */
/* Every option: what it is called, takes, defaults to and means. Constant; any core. */
#include "config/option_table.h"

#include "config/option_value.h"

#include <stddef.h>

#define FIELD(name) .offset = (uint32_t)offsetof(struct options, name)
/* A whole number, from least to most. */
#define NUMBER(name, least, most) \
	.parse = option_parse_u32, .min = (least), .max = (most), FIELD(name)
#define FLAG(name) .parse = option_parse_flag, FIELD(name)
#define FILE_NAME(name) \
	.parse = option_parse_text, .valid = "a file name that does not begin with -", FIELD(name)
/* One of a few words. */
#define CHOICE(name) .parse = option_parse_choice, .choices = option_choices_##name, FIELD(name)

enum {
	REPLICAS = PROGRAM_CLUSTER | PROGRAM_REPLICA,
	CLIENTS = PROGRAM_CLUSTER | PROGRAM_CLIENT,
	NODES = PROGRAM_CLUSTER | PROGRAM_REPLICA | PROGRAM_CLIENT,
	PROCESSES = PROGRAM_REPLICA | PROGRAM_CLIENT,
	EVERY = NODES | PROGRAM_SIM,
};

const struct option_row option_table[OPTION_COUNT] = {
    [OPTION_MODE] =
	{
	    .name = "mode",
	    .letter = 'm',
	    .argument = "NAME",
	    .help = "the protocol to run; must be given",
	    .parse = option_parse_text,
	    .valid = "one of those that --modes lists",
	    FIELD(mode_name),
	    .programs = EVERY,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_CLUSTER] =
	{
	    .name = "cluster",
	    .letter = 'c',
	    .argument = "FILE",
	    .help = "the cluster file, beside which the keys are: FILE-<i>.pem is replica i's own, "
		    "FILE-client-<k>.pem client node k's, .pub are everybody's; must be given",
	    FILE_NAME(cluster),
	    .programs = PROCESSES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_INDEX] =
	{
	    .name = "index",
	    .letter = 'i',
	    .argument = "N",
	    .initial = "0",
	    .shown = "0 in oskr-client; a replica's must be given",
	    .help = "which of the replicas, or of the client nodes, this process is",
	    NUMBER(index, 0, LIMIT_REPLICAS - 1),
	    .programs = PROCESSES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_LIFE] =
	{
	    .name = "life",
	    .argument = "N",
	    .initial = "1",
	    .shown = "the cluster file's, else 1",
	    .help = "which life of the cluster this is, the same for all: one higher when all "
		    "replicas had been stopped, and their state is lost",
	    NUMBER(life, 1, UINT32_MAX),
	    .programs = PROCESSES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_STATE] =
	{
	    .name = "state",
	    .argument = "FILE",
	    .shown = "the cluster file's name and -<i>.ran",
	    .help = "where this replica notes that it has run in this life; every later start is "
		    "then a restart without memory",
	    FILE_NAME(state),
	    .programs = PROGRAM_REPLICA,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_FAULTS] =
	{
	    .name = "faults",
	    .letter = 'f',
	    .argument = "N",
	    .initial = "1",
	    .help = "faulty replicas to tolerate",
	    NUMBER(faults, 0, LIMIT_FAULTS),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_REPLICAS] =
	{
	    .name = "replicas",
	    .letter = 'n',
	    .argument = "N",
	    .initial = "0",
	    .shown = "the least for --faults",
	    .help = "replicas; 0 for the least that the mode needs for --faults",
	    NUMBER(replicas, 0, LIMIT_REPLICAS),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_INSTANCES] =
	{
	    .name = "instances",
	    .argument = "S",
	    .initial = "1",
	    .help = "ordering instances, merged round robin; client c uses c mod S",
	    NUMBER(instances, 1, LIMIT_INSTANCES),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_LEADER_OFFSET] =
	{
	    .name = "leader-offset",
	    .argument = "N",
	    .initial = "1",
	    .help = "1: each instance begins with the leader after that of the instance before, so "
		    "that leading is shared; 0: all begin with the same",
	    NUMBER(leader_offset, 0, 1),
	    .programs = NODES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_PILLARS] =
	{
	    .name = "pillars",
	    .argument = "L",
	    .initial = "0",
	    .help = "lcores on which a replica orders, instance i on i mod L, beside the one "
		    "on which it executes; 0: one does both",
	    NUMBER(pillars, 0, LIMIT_PILLARS),
	    .programs = REPLICAS,
	    .group = GROUP_MACHINE,
	},
    [OPTION_BATCH] =
	{
	    .name = "batch",
	    .letter = 'b',
	    .argument = "N",
	    .initial = "100",
	    .help = "requests in a batch at most",
	    NUMBER(batch, 1, LIMIT_BATCH_REQUESTS),
	    .programs = REPLICAS,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_BATCH_TIMEOUT] =
	{
	    .name = "batch-timeout",
	    .argument = "US",
	    .initial = "100",
	    .help = "microseconds after which a batch is closed though not full",
	    .parse = option_parse_u64,
	    .min = MICRO_NS,
	    .max = SECOND_NS,
	    .scale = MICRO_NS,
	    FIELD(batch_timeout_ns),
	    .programs = REPLICAS,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_ADAPTIVE] =
	{
	    .name = "adaptive",
	    .shown = "off",
	    .help = "close a batch as soon as the pipeline has room, up to --batch",
	    FLAG(adaptive),
	    .programs = REPLICAS,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_WINDOW] =
	{
	    .name = "window",
	    .argument = "N",
	    .initial = "8",
	    .help = "batches proposed and not yet delivered, per instance",
	    NUMBER(window, 1, LIMIT_BATCHES_OPEN),
	    .programs = REPLICAS,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_SEQUENCERS] =
	{
	    .name = "sequencers",
	    .argument = "N",
	    .initial = "1",
	    .help = "nodes that can order requests, one at a time, in modes with a sequencer",
	    NUMBER(sequencers, 1, LIMIT_SEQUENCERS),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_STAMP_BATCH] =
	{
	    .name = "stamp-batch",
	    .argument = "N",
	    .initial = "1",
	    .help = "requests that a sequencer numbers together at most; 1: each by itself, as a "
		    "switch does",
	    NUMBER(stamp_batch, 1, LIMIT_STAMP_BATCH),
	    .programs = REPLICAS,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_COUNTER_COST] =
	{
	    .name = "counter-cost",
	    .argument = "US",
	    .initial = "0",
	    .help =
		"microseconds that a call of the trusted counter is assumed to take, which mode "
		"minbft-simulated has in software; 0: only its MAC",
	    .parse = option_parse_u64,
	    .max = MILLI_NS,
	    .scale = MICRO_NS,
	    FIELD(counter_cost_ns),
	    .programs = REPLICAS,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_CHECKPOINT_INTERVAL] =
	{
	    .name = "checkpoint-interval",
	    .argument = "N",
	    .initial = "128",
	    .help = "batches between two checkpoints, per instance; at least --window. "
		    "Several instances share the default: 128 / --instances, but two "
		    "windows at least",
	    NUMBER(checkpoint_interval, 1, LIMIT_CHECKPOINT_INTERVAL),
	    .programs = REPLICAS,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_VIEW_TIMEOUT] =
	{
	    .name = "view-timeout",
	    .argument = "MS",
	    .initial = "250",
	    .help = "milliseconds without progress for a known request, then another leads",
	    .parse = option_parse_u64,
	    .min = MILLI_NS,
	    .max = 60000ull * MILLI_NS,
	    .scale = MILLI_NS,
	    FIELD(view_timeout_ns),
	    .programs = REPLICAS,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_WATCH_PRIMARY] =
	{
	    .name = "watch-primary",
	    .shown = "off",
	    .help = "replace a primary that is much slower than others were, too",
	    FLAG(watch_primary),
	    .programs = REPLICAS,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_STABLE_LEADER] =
	{
	    .name = "stable-leader",
	    .shown = "off",
	    .help = "a leader stays until it fails, where leaders would take turns (HotStuff)",
	    FLAG(stable_leader),
	    .programs = NODES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_WAIT_ALL] =
	{
	    .name = "wait-all",
	    .shown = "off",
	    .help = "clients take the fast path only: an answer that all replicas give (Zyzzyva)",
	    FLAG(wait_all),
	    .programs = NODES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_TENTATIVE] =
	{
	    .name = "tentative",
	    .shown = "off",
	    .help = "execute what is prepared and commit it later; clients wait for a quorum",
	    FLAG(tentative),
	    .programs = NODES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_READ_ONLY] =
	{
	    .name = "read-only",
	    .shown = "off; on for oskr-cluster's durable store",
	    .help = "serve read-only operations without ordering them; writes then wait for a "
		    "quorum",
	    FLAG(reads),
	    .programs = NODES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_ORDERED_READS] =
	{
	    .name = "ordered-reads",
	    .shown = "off",
	    .help = "order and journal reads even where --read-only is the default",
	    FLAG(ordered_reads),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_PROFILE] =
	{
	    .name = "profile",
	    .argument = "NAME",
	    .initial = "fast",
	    .help =
		"fast: MACs for all; seed: requests bare, the rest signed; paranoid: all signed",
	    CHOICE(profile),
	    .programs = NODES,
	    .group = GROUP_AUTH,
	},
    [OPTION_AUTH] =
	{
	    .name = "auth",
	    .argument = "HOW",
	    .shown = "by --profile",
	    .help = "how replicas authenticate to each other; none is for modes without liars, "
		    "and usual there",
	    CHOICE(auth),
	    .programs = NODES,
	    .group = GROUP_AUTH,
	},
    [OPTION_REQUEST_AUTH] =
	{
	    .name = "request-auth",
	    .argument = "HOW",
	    .shown = "by --profile",
	    .help = "how clients' requests are authenticated",
	    CHOICE(request_auth),
	    .programs = NODES,
	    .group = GROUP_AUTH,
	},
    [OPTION_REPLY_AUTH] =
	{
	    .name = "reply-auth",
	    .argument = "HOW",
	    .shown = "by mode and --profile",
	    .help = "how replies are authenticated; batch: one signature over the Merkle root of a "
		    "burst",
	    CHOICE(reply_auth),
	    .programs = NODES,
	    .group = GROUP_AUTH,
	},
    [OPTION_SEQUENCER_AUTH] =
	{
	    .name = "sequencer-auth",
	    .argument = "HOW",
	    .shown = "by --profile",
	    .help = "how a sequencer with a key proves its numbers; batch: one signature for a "
		    "burst",
	    CHOICE(sequencer_auth),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_AUTH,
	},
    [OPTION_SIGNATURES] =
	{
	    .name = "signatures",
	    .argument = "PATH",
	    .initial = "auto",
	    .help = "how signatures are made and verified; auto: the fastest that the CPU has",
	    CHOICE(signatures),
	    .programs = NODES,
	    .group = GROUP_AUTH,
	},
    [OPTION_CLIENTS] =
	{
	    .name = "clients",
	    .letter = 't',
	    .argument = "N",
	    .initial = "64",
	    .help = "client slots, each with one operation outstanding",
	    NUMBER(clients, 1, LIMIT_CLIENTS),
	    .programs = CLIENTS,
	    .group = GROUP_LOAD,
	},
    [OPTION_SLOTS] =
	{
	    .name = "slots",
	    .argument = "N",
	    .initial = "256",
	    .help = "client slots that each client node may use, the same for all processes",
	    NUMBER(slots, 1, LIMIT_CLIENTS),
	    .programs = PROCESSES,
	    .group = GROUP_LOAD,
	},
    [OPTION_RATE] =
	{
	    .name = "rate",
	    .argument = "OPS",
	    .initial = "0",
	    .help = "operations a second, offered whatever the answers, an open loop; 0 is a "
		    "closed loop",
	    .parse = option_parse_u64,
	    .max = LIMIT_RATE,
	    FIELD(rate),
	    .programs = CLIENTS,
	    .group = GROUP_LOAD,
	},
    [OPTION_SECONDS] =
	{
	    .name = "seconds",
	    .letter = 'd',
	    .argument = "S",
	    .initial = "10",
	    .help = "seconds to measure; fractions are fine",
	    .parse = option_parse_u64,
	    .min = MILLI_NS,
	    .max = 604800ull * SECOND_NS,
	    .scale = SECOND_NS,
	    FIELD(seconds_ns),
	    .programs = CLIENTS,
	    .group = GROUP_LOAD,
	},
    [OPTION_WARM] =
	{
	    .name = "warm",
	    .argument = "S",
	    .initial = "1",
	    .help = "seconds to run before measuring",
	    .parse = option_parse_u64,
	    .max = 3600ull * SECOND_NS,
	    .scale = SECOND_NS,
	    FIELD(warm_ns),
	    .programs = CLIENTS,
	    .group = GROUP_LOAD,
	},
    [OPTION_RETRY] =
	{
	    .name = "retry",
	    .argument = "MS",
	    .initial = "50",
	    .help = "milliseconds after which a client sends its request again",
	    .parse = option_parse_u64,
	    .min = MILLI_NS / 10,
	    .max = 60000ull * MILLI_NS,
	    .scale = MILLI_NS,
	    FIELD(retry_ns),
	    .programs = CLIENTS,
	    .group = GROUP_LOAD,
	},
    [OPTION_WAIT] =
	{
	    .name = "wait",
	    .argument = "S",
	    .initial = "30",
	    .help = "seconds to wait for enough replicas before giving up",
	    .parse = option_parse_u64,
	    .min = MILLI_NS,
	    .max = 3600ull * SECOND_NS,
	    .scale = SECOND_NS,
	    FIELD(wait_ns),
	    .programs = PROGRAM_CLIENT,
	    .group = GROUP_LOAD,
	},
    [OPTION_LISTEN] =
	{
	    .name = "listen",
	    .argument = "ADDR:PORT",
	    .shown = "none",
	    .help = "serve Redis clients there until Ctrl-C, as 127.0.0.1:6379, instead of running "
		    "a workload",
	    .parse = option_parse_text,
	    .valid = "an address of this machine and a port, as 127.0.0.1:6379",
	    FIELD(listen),
	    .programs = CLIENTS,
	    .group = GROUP_SERVICE,
	},
    [OPTION_SERVE] =
	{
	    .name = "serve",
	    .argument = "DIR",
	    .shown = "none",
	    .help = "let programs of this machine in until Ctrl-C (oskr-kv, liboskr), instead of "
		    "running a workload: the cluster file and their keys are written to DIR",
	    .parse = option_parse_text,
	    .valid = "a folder's name that does not begin with -",
	    FIELD(serve),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_SERVICE,
	},
    [OPTION_DATA] =
	{
	    .name = "data",
	    .argument = "DIR",
	    .shown = "none",
	    .help = "keep all data in DIR, where the next start finds it: an answer means that the "
		    "operation is on disk",
	    .parse = option_parse_text,
	    .valid = "a folder's name that does not begin with -",
	    FIELD(data),
	    .programs = REPLICAS,
	    .group = GROUP_SERVICE,
	},
    [OPTION_FRONT_ENDS] =
	{
	    .name = "front-ends",
	    .argument = "N",
	    .initial = "1",
	    .help = "lcores that share the connections of --listen",
	    NUMBER(front_ends, 1, LIMIT_CLIENT_NODES),
	    .programs = PROGRAM_CLUSTER,
	    .group = GROUP_SERVICE,
	},
    [OPTION_MAX_CONNECTIONS] =
	{
	    .name = "max-connections",
	    .argument = "N",
	    .initial = "10000",
	    .help = "connections at a time; one more gets an error",
	    NUMBER(connections_max, 1, LIMIT_CONNECTIONS),
	    .programs = CLIENTS,
	    .group = GROUP_SERVICE,
	},
    [OPTION_IDLE_TIMEOUT] =
	{
	    .name = "idle-timeout",
	    .argument = "S",
	    .initial = "0",
	    .shown = "0, never",
	    .help = "seconds without a command after which a connection is closed",
	    .parse = option_parse_u64,
	    .max = 604800ull * SECOND_NS,
	    .scale = SECOND_NS,
	    FIELD(idle_timeout_ns),
	    .programs = CLIENTS,
	    .group = GROUP_SERVICE,
	},
    [OPTION_REQUIREPASS_FILE] =
	{
	    .name = "requirepass-file",
	    .argument = "FILE",
	    .shown = "none",
	    .help = "clients must say the password that is this file's first line (AUTH); without "
		    "one, --listen takes addresses of this machine alone",
	    FILE_NAME(requirepass_file),
	    .programs = CLIENTS,
	    .group = GROUP_SERVICE,
	},
    [OPTION_APP] =
	{
	    .name = "app",
	    .argument = "NAME",
	    .initial = "null",
	    .shown = "what --workload needs, else null",
	    .help = "the replicated application; your own as FILE.so",
	    .parse = option_parse_app,
	    .choices = option_choices_app,
	    .valid = "null, echo, kv, or a file that ends in .so",
	    FIELD(app),
	    .programs = NODES,
	    .group = GROUP_WORKLOAD,
	},
    [OPTION_APP_MEMORY] =
	{
	    .name = "app-memory",
	    .argument = "MIB",
	    .initial = "64",
	    .help = "MiB of application state in each replica",
	    NUMBER(app_memory_mib, 1, LIMIT_APP_MEMORY_MIB),
	    .programs = REPLICAS,
	    .group = GROUP_WORKLOAD,
	},
    [OPTION_WORKLOAD] =
	{
	    .name = "workload",
	    .letter = 'w',
	    .argument = "NAME",
	    .initial = "null",
	    .shown = "null; echo for --app echo, ycsb-b for kv, own for FILE.so",
	    .help = "what clients ask for",
	    .parse = option_parse_workload,
	    .choices = option_choices_workload,
	    .valid = "null, echo, echo:REQUEST/REPLY (bytes, 0..1048576 and 1..1048576), ycsb-a "
		     "to ycsb-f, ycsb-update (writes alone), store (of replicas that serve "
		     "--listen), or own (of --app FILE.so)",
	    FIELD(workload),
	    .programs = NODES,
	    .group = GROUP_WORKLOAD,
	},
    [OPTION_REQUEST_SIZE] =
	{
	    .name = "request-size",
	    .argument = "BYTES",
	    .initial = "64",
	    .help = "bytes of a request of workload echo",
	    NUMBER(request_size, 0, LIMIT_VALUE_SIZE),
	    .programs = NODES,
	    .group = GROUP_WORKLOAD,
	},
    [OPTION_REPLY_SIZE] =
	{
	    .name = "reply-size",
	    .argument = "BYTES",
	    .shown = "--request-size",
	    .help = "bytes of a reply of workload echo",
	    .parse = option_parse_u32,
	    .min = 1,
	    .max = LIMIT_VALUE_SIZE,
	    FIELD(reply_size),
	    .programs = NODES,
	    .group = GROUP_WORKLOAD,
	},
    [OPTION_RECORDS] =
	{
	    .name = "records",
	    .argument = "N",
	    .initial = "100000",
	    .help = "records that a ycsb workload loads first",
	    .parse = option_parse_u32,
	    .min = 1,
	    .max = LIMIT_RECORDS,
	    FIELD(records),
	    .programs = CLIENTS,
	    .group = GROUP_WORKLOAD,
	},
    [OPTION_RECORD_SIZE] =
	{
	    .name = "record-size",
	    .argument = "BYTES",
	    .initial = "100",
	    .shown = "100; with --fields 100 for each",
	    .help = "bytes of a ycsb record's value",
	    .parse = option_parse_u32,
	    .min = LIMIT_RECORD_SIZE_MIN,
	    .max = LIMIT_VALUE_SIZE,
	    FIELD(record_size),
	    .programs = NODES,
	    .group = GROUP_WORKLOAD,
	},
    [OPTION_FIELDS] =
	{
	    .name = "fields",
	    .argument = "N",
	    .initial = "0",
	    .help = "10: ycsb records as YCSB's own, 10 fields of 100 bytes; an update writes one, "
		    "and a read-modify-write is one operation. 0: a record is one value, an update "
		    "writes all of it, and a read-modify-write is two",
	    NUMBER(fields, 0, LIMIT_FIELDS),
	    .programs = NODES,
	    .group = GROUP_WORKLOAD,
	},
    [OPTION_DISTRIBUTION] =
	{
	    .name = "distribution",
	    .argument = "NAME",
	    .shown = "the workload's own",
	    .help = "how a ycsb workload picks records",
	    CHOICE(distribution),
	    .programs = CLIENTS,
	    .group = GROUP_WORKLOAD,
	},
    [OPTION_SEED] =
	{
	    .name = "seed",
	    .argument = "N",
	    .initial = "1",
	    .help = "seed of the workload's random choices",
	    .parse = option_parse_u64,
	    .max = UINT64_MAX,
	    FIELD(seed),
	    .programs = CLIENTS,
	    .group = GROUP_WORKLOAD,
	},
    [OPTION_MTU] =
	{
	    .name = "mtu",
	    .argument = "BYTES",
	    .initial = "1500",
	    .help = "bytes of an IP packet; larger messages travel in segments",
	    .parse = option_parse_u32,
	    .min = LIMIT_MTU_MIN,
	    .max = LIMIT_MTU,
	    FIELD(mtu),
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
	    .help = "CPUs to take when no EAL arguments are given",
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
		    "and sleep while others want that; else yield",
	    CHOICE(idle),
	    .programs = NODES,
	    .group = GROUP_MACHINE,
	},
    [OPTION_DROP] =
	{
	    .name = "drop",
	    .argument = "P",
	    .initial = "0",
	    .help = "probability that the switch drops a frame",
	    .parse = option_parse_probability,
	    .max = PROBABILITY_SCALE / 10 * 9,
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
	    .help = "write the results as one JSON object",
	    FILE_NAME(json),
	    .programs = CLIENTS,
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
	    .name = "help",
	    .letter = 'h',
	    .help = "print this and exit",
	    .parse = option_parse_nothing,
	    .programs = EVERY,
	    .group = GROUP_INFORMATION,
	},
};
