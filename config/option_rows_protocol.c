/* SPDX-License-Identifier: Apache-2.0 */
/* The options of the protocol and its authentication. */
#include "config/option_rows.h"

static const struct option_choice option_choices_replies[] = {
    {"all", REPLIES_ALL},
    {"quorum", REPLIES_QUORUM},
    {"one", REPLIES_ONE},
    {NULL, 0},
};

const struct option_row option_rows_protocol[OPTION_COUNT] = {
    [OPTION_MODE] =
	{
	    .name = "mode",
	    .letter = 'm',
	    .argument = "NAME",
	    .brief = "the protocol to run",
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
	    .brief = "the cluster file; the keys are beside it",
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
	    .brief = "which node of the cluster file this is",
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
		    "replicas had been stopped, and their state is lost. A benchmark without "
		    "--data needs none",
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
	    .brief = "faulty replicas to tolerate",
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
	    .shown = "1; more if -l or --node-cores give a replica three lcores",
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
	    .shown = "0; with -l or --node-cores, what lcores and instances allow",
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
	    .brief = "the most requests in a batch",
	    .help = "requests in a batch at most",
	    NUMBER(batch, 1, LIMIT_BATCH_REQUESTS),
	    .programs = REPLICAS,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_BATCH_MIB] =
	{
	    .name = "batch-mib",
	    .late = true,
	    .argument = "MIB",
	    .initial = "1",
	    .help = "MiB in a batch at most; more raise the defaults of --batch and of timeouts, "
		    "and lower that of --checkpoint-interval",
	    NUMBER(batch_mib, 1, LIMIT_BATCH_MIB),
	    .programs = NODES,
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
	    .help = "close a batch as soon as none is in flight, or at --batch",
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
	    .help =
		"batches between two checkpoints, per instance; at least --window. "
		"Several instances share the default: 128 / --instances, but two "
		"windows at least. A store usually has 32, or 64 with a sequencer; its front end "
		"then needs the replicas' value",
	    NUMBER(checkpoint_interval, 1, LIMIT_CHECKPOINT_INTERVAL),
	    .programs = NODES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_VIEW_TIMEOUT] =
	{
	    .name = "view-timeout",
	    .argument = "MS",
	    .initial = "250",
	    .help = "milliseconds without progress for a known request, then another leads; "
		    "the default grows by 8 round trips",
	    .parse = option_parse_u64,
	    .min = MILLI_NS,
	    .max = 60000ull * MILLI_NS,
	    .scale = MILLI_NS,
	    FIELD(view_timeout_ns),
	    .programs = NODES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_ROUND_TRIP] =
	{
	    .name = "round-trip",
	    .argument = "MS",
	    .shown = "measured",
	    .help = "milliseconds of the longest round trip between two nodes, which raises the "
		    "defaults of timeouts, --window and --batch; 0: a local network",
	    .parse = option_parse_u64,
	    .max = 5000ull * MILLI_NS,
	    .scale = MILLI_NS,
	    FIELD(round_trip_ns),
	    .programs = NODES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_WATCH_PRIMARY] =
	{
	    .name = "watch-primary",
	    .shown = "off",
	    .help = "replace a slow primary with no allowance for a busy host",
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
    [OPTION_ROUTING] =
	{
	    .name = "routing",
	    .late = true,
	    .argument = "TO",
	    .shown = "all; leader in a service and with --stable-leader",
	    .help = "where clients send requests if leaders take turns: to all replicas, or to one "
		    "coming leader, which saves bytes and costs up to two message delays",
	    CHOICE(routing),
	    .programs = NODES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_REPLIES] =
	{
	    .name = "replies",
	    .late = true,
	    .argument = "FROM",
	    .initial = "all",
	    .help = "who answers where clients await f + 1 replies: all replicas, a quorum of "
		    "2f + 1, or one that the client trusts",
	    CHOICE(replies),
	    .programs = NODES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_LANES] =
	{
	    .name = "lanes",
	    .late = true,
	    .shown = "off",
	    .help = "every replica broadcasts its own batches, and blocks only name them (chained "
		    "modes)",
	    FLAG(lanes),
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
    [OPTION_SET] =
	{
	    .name = "set",
	    .argument = "NAME=N",
	    .shown = "none",
	    .help = "a setting of the mode's own; those that exist follow the list of modes",
	    .valid = "NAME=N, or several with commas between",
	    .parse = option_parse_text,
	    FIELD(settings),
	    .programs = NODES,
	    .group = GROUP_PROTOCOL,
	},
    [OPTION_PROFILE] =
	{
	    .name = "profile",
	    .argument = "NAME",
	    .initial = "fast",
	    .brief = "authentication: fast, seed or paranoid",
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
	    .shown = "by --profile; sign for mac above 64 replicas",
	    .help = "how replicas authenticate to each other; only crash-fault modes accept "
		    "none, their default",
	    CHOICE(auth),
	    .programs = NODES,
	    .group = GROUP_AUTH,
	},
    [OPTION_REQUEST_AUTH] =
	{
	    .name = "request-auth",
	    .argument = "HOW",
	    .shown = "by --profile; sign for mac above 64 replicas",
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
};
