/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fills in the options that depend on others, and refuses those that
 * contradict each other. What was written always wins over what is derived.
 * Pure; start only.
 */
#include "config/cores.h"
#include "config/option_table.h"
#include "config/options.h"
#include "config/options_load.h"
#include "config/options_network.h"
#include "config/round_trip.h"
#include "config/settings.h"
#include "config/terms.h"
#include "config/ycsb_file.h"
#include "engine/api/protocol.h"
#include "engine/base/check.h"

#include <errno.h>
#include <string.h>

enum {
	FIELD_SIZE = 100, /* bytes: YCSB's fieldlength */
};

/* Sets "PROGRAM: ...; try --help". Evaluates to -EINVAL. */
#define fail(program, error, format, ...)                                                          \
	(config_error_set((error), 0, "%s: " format "; try --help", (program)->name, __VA_ARGS__), \
	    -EINVAL)

int
options_resolve_mode(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	char names[192] = "";
	size_t size = 0;
	for (uint32_t i = 0; i < program->modes_count; i++) {
		const struct options_mode *mode = &program->modes[i];
		const char *name = options->mode_name;
		if (name != NULL && (strcmp(name, mode->name) == 0 ||
					(mode->alias != NULL && strcmp(name, mode->alias) == 0))) {
			options->mode = mode;
			return 0;
		}
		if (size < sizeof(names)) {
			size += (size_t)snprintf(names + size, sizeof(names) - size, "%s%s",
			    i > 0 ? ", " : "", mode->name);
		}
	}
	if (options->mode_name == NULL)
		return fail(program, error, "--mode is missing: give one of %s", names);
	return fail(program, error, "bad value '%.64s' for --mode: give one of %s",
	    options->mode_name, names);
}

static int
resolve_replicas(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	const struct options_mode *mode = options->mode;
	uint32_t least = mode->replicas_per_fault * options->faults + mode->replicas_base;
	check(mode->replicas_base >= 1);
	if (least > LIMIT_REPLICAS) {
		return fail(program, error,
		    "--faults %u needs %u replicas in mode %s, and %d are the most: lower --faults",
		    options->faults, least, mode->name, LIMIT_REPLICAS);
	}
	if (options->replicas == 0)
		options->replicas = least;
	if (options->replicas < least) {
		return fail(program, error,
		    "--replicas %u is too few for --faults %u in mode %s: give %u..%d",
		    options->replicas, options->faults, mode->name, least, LIMIT_REPLICAS);
	}
	if (mode->speculative && options->instances > 1) {
		return fail(program, error,
		    "--instances %u does not fit mode %s, which is speculative: give 1",
		    options->instances, mode->name);
	}
	/* It executes speculatively as it is, and nothing can be read from what may be undone. */
	if (mode->speculative && (options->tentative || options->reads)) {
		return fail(program, error, "%s does not fit mode %s, which is speculative",
		    options->tentative ? "--tentative" : "--read-only", mode->name);
	}
	/* What one instance executes tentatively lies beneath the committed batches of others. */
	if (options->tentative && options->instances > 1) {
		return fail(program, error, "--tentative does not fit --instances %u: give 1",
		    options->instances);
	}
	if (options->pillars > options->instances) {
		bool file = (program->program & PROGRAM_REPLICA) != 0;
		return fail(program, error,
		    "--pillars %u are more than %s %u, and some would have nothing to do: "
		    "give fewer",
		    options->pillars, file ? "the cluster file's instances" : "--instances",
		    options->instances);
	}
	/* What may be undone stays on the lcore that executes it. */
	if (options->pillars > 0 && (mode->speculative || options->tentative)) {
		return fail(program, error, "--pillars does not fit %s: give 0",
		    options->tentative ? "--tentative" : "a speculative mode");
	}
	if (!mode->speculative && options->wait_all)
		return fail(program, error,
		    "--wait-all does not fit mode %s: it is for speculative ones", mode->name);
	return 0;
}

/*
 * What a mode without replication has no use for is refused, not ignored. How batches are
 * made is not among it: one command line goes through all modes then.
 */
static int
resolve_single(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	static const enum option_id replicated[] = {OPTION_CHECKPOINT_INTERVAL, OPTION_VIEW_TIMEOUT,
	    OPTION_WATCH_PRIMARY, OPTION_LEADER_OFFSET, OPTION_STABLE_LEADER, OPTION_TENTATIVE,
	    OPTION_KILL_LEADER_AT, OPTION_RESTART_AT};
	for (size_t i = 0; i < sizeof(replicated) / sizeof(replicated[0]); i++) {
		/* What is kept on disk is checkpoints, too. */
		bool used = options->data != NULL && replicated[i] == OPTION_CHECKPOINT_INTERVAL;
		if (used || !options_given(options, replicated[i]))
			continue;
		return fail(program, error,
		    "--%s does nothing in mode %s, which is not replicated: leave it out",
		    option_row_at(replicated[i])->name, options->mode->name);
	}
	/* The number that is true may be written. */
	if (options_given(options, OPTION_FAULTS) && options->faults > 0) {
		return fail(program, error,
		    "--faults %u does nothing in mode %s, which is not replicated: leave it out",
		    options->faults, options->mode->name);
	}
	if (options_given(options, OPTION_REPLICAS) && options->replicas > 1) {
		return fail(program, error,
		    "--replicas %u does nothing in mode %s, which has one: leave it out",
		    options->replicas, options->mode->name);
	}
	options->faults = 0;
	if (options->data == NULL)
		options->checkpoint_interval = 0;
	else if (options->checkpoint_interval < options->window)
		options->checkpoint_interval = options->window;
	return 0;
}

/* Who has no disk has nothing left; and one fault at a time can be told. */
static int
check_power_cut(const struct options *options, const struct options_program *program,
    struct config_error *error)
{
	if (!options_given(options, OPTION_POWER_CUT_AT))
		return 0;
	if (options->data == NULL)
		return fail(program, error, "--power-cut-at needs --data %s: %s", "DIR",
		    "without it nothing is left of what was stored");
	if (options_given(options, OPTION_KILL_LEADER_AT))
		return fail(program, error, "--power-cut-at does not fit --kill-leader-at: %s",
		    "leave one out");
	if (options->power_cut_ns >= options->seconds_ns)
		return fail(program, error,
		    "--power-cut-at %g is not before the end of --seconds %g",
		    (double)options->power_cut_ns / 1e9, (double)options->seconds_ns / 1e9);
	return 0;
}

/* What --data does not go with. */
static int
check_data(const struct options *options, const struct options_program *program,
    struct config_error *error)
{
	int result = check_power_cut(options, program, error);
	if (result != 0 || options->data == NULL)
		return result;
	if (!options->mode->durable)
		return fail(program, error,
		    "--data: mode %s keeps all in memory: leave it out, or take another mode, such "
		    "as vr",
		    options->mode->name);
	if (options->history != NULL)
		return fail(program, error,
		    "--history does not fit --data %s: what was there before is in no history. "
		    "Leave "
		    "one out",
		    options->data);
	return 0;
}

/*
 * The logs of all instances together stay as long as that of one: whoever gives each its
 * own has a log that no cache holds. But pillars have a cache each, and checkpoints are serial
 * work. Instances that nobody asked for were chosen for pillars. What stores data keeps its
 * interval.
 */
static uint32_t
interval_shared(const struct options *options)
{
	uint32_t share = options->checkpoint_interval / options->instances;
	bool spread = !options_given(options, OPTION_INSTANCES) ||
		      (options->pillars > 1 && options->cluster == NULL);
	bool stores = options->data != NULL || options->app_file != NULL ||
		      options_service(options) || options->workload == WORKLOAD_STORE;
	uint32_t least = (spread && !stores ? 8 : 2) * options->window;
	/* Where all replicas propose, batches are smaller. */
	least *= spread && !stores && options_all_propose(options) ? 2 : 1;
	/* A round has a batch of each replica, and a checkpoint takes rounds to become stable. */
	uint32_t batches = (options_lanes(options) ? 8 : 4) * options->replicas;
	if (options_all_propose(options) && share < batches &&
	    (options->instances == 1 || least < batches || options->checkpoint_interval < batches))
		return batches;
	if (share >= least || options->instances == 1)
		return share;
	return least < options->checkpoint_interval ? least : options->checkpoint_interval;
}

/* Refuses what the protocol's description does not list, unless a more specific check has. */
static int
check_accepted(const struct options *options, const struct options_program *program,
    struct config_error *error)
{
	const struct protocol *protocol = options->mode->protocol;
	const struct {
		bool used;
		enum option_id option;
		enum protocol_options bit;
	} flags[] = {
	    {options->reads, OPTION_READ_ONLY, ACCEPTS_READ_ONLY},
	    {options->tentative, OPTION_TENTATIVE, ACCEPTS_TENTATIVE},
	    {options->watch_primary, OPTION_WATCH_PRIMARY, ACCEPTS_WATCH_PRIMARY},
	    {options->stable_leader, OPTION_STABLE_LEADER, ACCEPTS_STABLE_LEADER},
	    {options->wait_all, OPTION_WAIT_ALL, ACCEPTS_WAIT_ALL},
	    {options->routing != ROUTING_AUTO, OPTION_ROUTING, ACCEPTS_ROUTING},
	};
	for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
		if (flags[i].used && (protocol->accepts & flags[i].bit) == 0)
			return fail(program, error,
			    "--%s does nothing in mode %s, which does not implement it: leave it "
			    "out",
			    option_row_at(flags[i].option)->name, protocol->name);
	}
	struct config_error cause;
	if (settings_check(protocol, options->settings, &cause) != 0 ||
	    !terms_lanes_fit(options, &cause) || !cores_fit(options, &cause))
		return fail(program, error, "%.400s", cause.text);
	return 0;
}

/*
 * An ordered read costs a disk write. Separate processes must agree on --read-only, and a client
 * does not know whether the replicas have --data, so only oskr-cluster changes the default. With
 * --serve it does not either: programs that stay connected across a restart need the same terms.
 */
static int
resolve_reads(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	const struct protocol *protocol = options->mode->protocol;
	if (options->ordered_reads && options->reads)
		return fail(
		    program, error, "--ordered-reads contradicts %s: leave one out", "--read-only");
	if (program->program == PROGRAM_CLUSTER && options->listen != NULL &&
	    options->serve == NULL && options->data != NULL && !options->ordered_reads)
		options->reads |= (protocol->flags & PROTOCOL_READS_DEFAULT) != 0;
	return 0;
}

enum {
	SEQUENCED_CHECKPOINT_INTERVAL = 1024, /* requests */
	SEQUENCED_INTERVAL_MIN = 256,	      /* slots, where each can have several */
	SEQUENCED_SERVICE_INTERVAL = 64,      /* whose values may be large */
	SEQUENCED_WINDOW = 64,
	RECEIVERS_MAX = SET_BITS, /* replicas and sequencers, in a set */
};

/* Where a slot is one request, whatever its sequencer could do. */
static int
check_stamp_batch(const struct options *options, const struct options_program *program,
    struct config_error *error)
{
	const struct options_mode *mode = options->mode;
	if (!options_given(options, OPTION_STAMP_BATCH) || mode->stamps_batches)
		return 0;
	if (!mode->sequenced)
		return fail(program, error,
		    "--stamp-batch does nothing in mode %s, which has no sequencer: leave it out",
		    mode->name);
	return fail(program, error,
	    "--stamp-batch does not fit mode %s, which orders requests one by one: leave it out",
	    mode->name);
}

static uint32_t
interval_sequenced(const struct options *options)
{
	uint32_t slots = SEQUENCED_CHECKPOINT_INTERVAL / options->stamp_batch;
	/* Release 0.2.0 gave the replica processes of a store the interval of benchmarks. */
	if (options_service(options) || (options->workload == WORKLOAD_STORE && !options->data_old))
		return SEQUENCED_SERVICE_INTERVAL;
	return slots > SEQUENCED_INTERVAL_MIN ? slots : SEQUENCED_INTERVAL_MIN;
}

/* A sequencer numbers requests, one that may have no key: what follows from that. */
static int
resolve_sequenced(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	const char *mode = options->mode->name;
	int result = check_stamp_batch(options, program, error);
	if (result != 0)
		return result;
	if (!options->mode->sequenced) {
		if (options_given(options, OPTION_SEQUENCERS))
			return fail(program, error,
			    "--sequencers does nothing in mode %s, whose replicas order requests "
			    "themselves: leave it out",
			    mode);
		options->sequencers = 0;
		return 0;
	}
	if (options->replicas + options->sequencers > RECEIVERS_MAX)
		return fail(program, error,
		    "--replicas %u and %u sequencers are more than the %d nodes that mode %s can "
		    "have: give fewer",
		    options->replicas, options->sequencers, RECEIVERS_MAX, mode);
	if (options_given(options, OPTION_AUTH) && options->auth != AUTH_NONE &&
	    !options->mode->sequencer_keyed)
		return fail(program, error,
		    "--auth does not fit mode %s, whose sequencer has no key: leave it out, and "
		    "let nobody else reach the replicas' ports",
		    mode);
	if (options->serve != NULL)
		return fail(program, error,
		    "--serve does not fit mode %s: programs reach replicas alone, and no "
		    "sequencer; "
		    "--listen does",
		    mode);
	if (options->wait_all)
		return fail(program, error,
		    "--wait-all does not fit mode %s, where a majority is an answer: leave it out",
		    mode);
	if (!options_given(options, OPTION_CHECKPOINT_INTERVAL))
		options->checkpoint_interval = interval_sequenced(options);
	if (!options_given(options, OPTION_WINDOW))
		options->window = options->checkpoint_interval < SEQUENCED_WINDOW
				      ? options->checkpoint_interval
				      : SEQUENCED_WINDOW;
	return 0;
}

/* Replicas with trusted counters: what f of 2f + 1 may lie with, and what that asks for. */
static int
check_trusted(const struct options *options, const struct options_program *program,
    struct config_error *error)
{
	const char *mode = options->mode->name;
	if (!options->mode->trusted) {
		if (options_given(options, OPTION_COUNTER_COST))
			return fail(program, error,
			    "--counter-cost does nothing in mode %s, which has no trusted counter: "
			    "leave it out",
			    mode);
		return 0;
	}
	if (options->replicas != 2 * options->faults + 1)
		return fail(program, error,
		    "--replicas %u does not fit --faults %u in mode %s: give %u, two a fault and "
		    "one",
		    options->replicas, options->faults, mode, 2 * options->faults + 1);
	if (options->instances > 1)
		return fail(program, error,
		    "--instances %u does not fit mode %s, whose replicas have one counter: give 1",
		    options->instances, mode);
	if (options->reads || options->pillars > 0)
		return fail(program, error, "--%s does not fit mode %s: leave it out",
		    options->reads ? "read-only" : "pillars", mode);
	if (options_given(options, OPTION_RESTART_AT) && options->data == NULL)
		return fail(program, error,
		    "--restart-at needs --data DIR in mode %s: who has lost its counter's memory "
		    "stays out",
		    mode);
	return 0;
}

static int
resolve_replication(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	if (options_mode_single(options->mode))
		return resolve_single(options, program, error);
	int result = check_trusted(options, program, error);
	if (result != 0)
		return result;
	if (!options_given(options, OPTION_CHECKPOINT_INTERVAL) && !options->mode->sequenced)
		options->checkpoint_interval = interval_shared(options);
	/* A client proposes no batches, and is not told the replicas' window. */
	if (program->program == PROGRAM_CLIENT && options->checkpoint_interval < options->window)
		options->window = options->checkpoint_interval;
	if (options->checkpoint_interval < options->window) {
		return fail(program, error,
		    "--checkpoint-interval %u is less than --window %u, and more than one "
		    "checkpoint would be open at once: give %u..%d, or a smaller window",
		    options->checkpoint_interval, options->window, options->window,
		    LIMIT_CHECKPOINT_INTERVAL);
	}
	if (!options_given(options, OPTION_KILL_LEADER_AT)) {
		if (!options_given(options, OPTION_RESTART_AT))
			return 0;
		return fail(program, error, "--restart-at needs --kill-leader-at: %s",
		    "nothing restarts that was not killed");
	}
	if (options->faults == 0) {
		return fail(program, error, "--kill-leader-at needs --faults %d at least: %s", 1,
		    "with 0 nothing goes on without the leader");
	}
	if (options->kill_leader_ns >= options->seconds_ns) {
		return fail(program, error,
		    "--kill-leader-at %g is not before the end of --seconds %g",
		    (double)options->kill_leader_ns / 1e9, (double)options->seconds_ns / 1e9);
	}
	if (!options_given(options, OPTION_RESTART_AT))
		return 0;
	if (options->restart_ns <= options->kill_leader_ns) {
		return fail(program, error, "--restart-at %g is not after --kill-leader-at %g",
		    (double)options->restart_ns / 1e9, (double)options->kill_leader_ns / 1e9);
	}
	if (options->restart_ns >= options->seconds_ns) {
		return fail(program, error, "--restart-at %g is not before the end of --seconds %g",
		    (double)options->restart_ns / 1e9, (double)options->seconds_ns / 1e9);
	}
	return 0;
}

/* A step may send several votes or requests for repair, and only one message in segments. */
static int
votes_fit(const struct options *options, const struct options_program *program,
    struct config_error *error)
{
	enum { IP_UDP_SIZE = 28, VOTE_SIZE_MAX = 128 };
	uint32_t mtu =
	    options->mtu_reserve + IP_UDP_SIZE + VOTE_SIZE_MAX + MAC_SIZE * options->replicas;
	if (options->auth != AUTH_MAC || options->mtu >= mtu)
		return 0;
	return fail(program, error,
	    "--mtu %u: a vote with MACs for %u replicas does not fit a frame: "
	    "give --mtu %u or more, or --auth sign",
	    options->mtu, options->replicas, mtu);
}

/*
 * A MAC vector must leave room in its frame for a protocol's small messages, as that of 64 replicas
 * does at the usual MTU. Larger clusters sign by default whatever the MTU is, because all nodes
 * must come to the same choice.
 */
static int
resolve_vectors(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	enum { USUAL_MTU = 1500 };
	if (!cluster_is_wide(options->replicas))
		return votes_fit(options, program, error);
	bool keyed = options->mode->sequencer_keyed; /* then a request has one MAC */
	uint32_t mtu = USUAL_MTU + MAC_SIZE * (options->replicas - SET_HALF_BITS);
	const struct {
		enum auth *auth;
		enum option_id option;
		enum auth instead;
		bool used;
		uint32_t mtu;
	} vectors[] = {
	    {&options->auth, OPTION_AUTH, AUTH_SIGN, true, mtu},
	    {&options->request_auth, OPTION_REQUEST_AUTH, AUTH_SIGN, !keyed, mtu},
	    {&options->sequencer_auth, OPTION_SEQUENCER_AUTH, AUTH_BATCH, keyed,
		mtu + MAC_SIZE * options->replicas},
	};
	for (size_t i = 0; i < sizeof(vectors) / sizeof(vectors[0]); i++) {
		const char *name = option_row_at(vectors[i].option)->name;
		if (!vectors[i].used || *vectors[i].auth != AUTH_MAC)
			continue;
		if (!options_given(options, vectors[i].option))
			*vectors[i].auth = vectors[i].instead;
		else if (options->mtu < vectors[i].mtu)
			return fail(program, error,
			    "--%s mac: a message with MACs for %u replicas does not fit a frame: "
			    "leave it out to sign, or give --mtu %u or more",
			    name, options->replicas, vectors[i].mtu);
	}
	return 0;
}

static int
resolve_auth(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	static const struct {
		enum auth auth;
		enum auth request_auth;
		enum auth reply_auth;
		enum auth sequencer_auth;
	} profiles[PROFILE_COUNT] = {
	    [PROFILE_FAST] = {AUTH_MAC, AUTH_MAC, AUTH_MAC, AUTH_MAC},
	    [PROFILE_SEED] = {AUTH_SIGN, AUTH_NONE, AUTH_SIGN, AUTH_BATCH},
	    [PROFILE_PARANOID] = {AUTH_SIGN, AUTH_SIGN, AUTH_SIGN, AUTH_BATCH},
	};
	check(options->profile < PROFILE_COUNT);
	bool honest = options_mode_honest(options->mode);
	if (!options_given(options, OPTION_AUTH))
		options->auth = honest && !options_given(options, OPTION_PROFILE)
				    ? AUTH_NONE
				    : profiles[options->profile].auth;
	if (options->auth == AUTH_NONE && !honest)
		return fail(program, error,
		    "--auth none does not fit mode %s, only those whose replicas do not lie: give "
		    "mac or sign",
		    options->mode->name);
	/* A new primary must judge a request as the old one did: see docs/protocols/minbft.md. */
	bool alike = options->mode->trusted || options_all_propose(options);
	if (!options_given(options, OPTION_REQUEST_AUTH))
		options->request_auth = alike ? AUTH_SIGN : profiles[options->profile].request_auth;
	if (options->request_auth == AUTH_MAC && options_all_propose(options))
		return fail(program, error,
		    "--request-auth mac does not fit mode %s, whose replicas must judge a block "
		    "alike: give sign",
		    options->mode->name);
	if (options->request_auth == AUTH_NONE && options->mode->trusted)
		return fail(program, error,
		    "--request-auth none does not fit mode %s, whose replicas may lie: give sign "
		    "or "
		    "mac",
		    options->mode->name);
	if (!options_given(options, OPTION_REPLY_AUTH)) {
		options->reply_auth = options->mode->replies_signed
					  ? AUTH_SIGN
					  : profiles[options->profile].reply_auth;
	}
	if (!options_given(options, OPTION_SEQUENCER_AUTH))
		options->sequencer_auth = profiles[options->profile].sequencer_auth;
	else if (!options->mode->sequencer_keyed)
		return fail(program, error,
		    "--sequencer-auth does nothing in mode %s, which has no sequencer with a key: "
		    "leave it out",
		    options->mode->name);
	return resolve_vectors(options, program, error);
}

enum {
	LISTEN_CLIENTS = 256,	     /* slots: operations of so many connections at a time */
	LISTEN_APP_MEMORY_MIB = 256, /* of a process: a replaced host must match its peers */
	LISTEN_APP_MEMORY_MIB_CLUSTER = 300, /* two million small keys */
	/* Large values fill the log's slots: fewer of them, and still far more than a window. */
	LISTEN_CHECKPOINT_INTERVAL = 32,
	LISTEN_CHECKPOINT_INTERVAL_MAX = 256,
};

/*
 * A large store changes more of its Merkle tree for each write, unless its interval grows with it.
 * The added slots are small. Where batches wait for disks or a network, the empty batches that
 * precede a large request would cost more than the hashing.
 */
static void
store_interval_choose(struct options *o, const struct options_program *program)
{
	const struct protocol *protocol = o->mode->protocol;
	uint32_t scaled = o->app_memory_mib / LISTEN_APP_MEMORY_MIB * LISTEN_CHECKPOINT_INTERVAL;
	bool local = program->program == PROGRAM_CLUSTER && o->data == NULL && o->network == NULL &&
		     o->round_trip_ns == 0;
	o->checkpoint_interval = LISTEN_CHECKPOINT_INTERVAL;
	if (!local || o->workload != WORKLOAD_STORE || o->instances > 1 ||
	    scaled <= LISTEN_CHECKPOINT_INTERVAL ||
	    (protocol->flags & PROTOCOL_BOUNDS_INTERVAL) == 0)
		return;
	o->checkpoint_interval =
	    scaled < LISTEN_CHECKPOINT_INTERVAL_MAX ? scaled : LISTEN_CHECKPOINT_INTERVAL_MAX;
	o->large_batch_stride = o->checkpoint_interval / LISTEN_CHECKPOINT_INTERVAL;
}

static int
resolve_front_end(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	static const enum option_id services[] = {OPTION_FRONT_ENDS, OPTION_MAX_CONNECTIONS,
	    OPTION_IDLE_TIMEOUT, OPTION_QUORUM_TIMEOUT, OPTION_ADVERTISE, OPTION_SENTINEL_NAME,
	    OPTION_REDELIVER, OPTION_REQUIREPASS_FILE, OPTION_TLS_CERT, OPTION_TLS_KEY,
	    OPTION_TLS_CA};
	for (size_t i = 0; options->listen == NULL && i < sizeof(services) / sizeof(services[0]);
	     i++) {
		if (options_given(options, services[i]))
			return fail(program, error, "--%s needs --listen ADDR:PORT",
			    option_row_at(services[i])->name);
	}
	bool tls = options->tls_cert != NULL || options->tls_key != NULL || options->tls_ca != NULL;
	if (tls && (options->tls_cert == NULL || options->tls_key == NULL))
		return fail(program, error,
		    "TLS needs both --tls-cert and --tls-key: give --%s FILE",
		    options->tls_cert == NULL ? "tls-cert" : "tls-key");
	/* A front end outlasts an outage at its start, like any later one. */
	if ((options->listen != NULL || options->member_front) &&
	    !options_given(options, OPTION_WAIT))
		options->wait_ns = UINT64_MAX / 4;
	if (options->front_ends > 1 && options->serve != NULL)
		return fail(program, error, "--front-ends %u does not fit --serve: give 1",
		    options->front_ends);
	return 0;
}

/* With --listen and --serve clients ask what they like, for as long as they like: --workload store.
 */
static int
resolve_listen(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	static const enum option_id loads[] = {OPTION_RATE, OPTION_SECONDS, OPTION_WARM,
	    OPTION_REQUEST_SIZE, OPTION_REPLY_SIZE, OPTION_RECORDS, OPTION_RECORD_SIZE,
	    OPTION_FIELDS, OPTION_DISTRIBUTION, OPTION_HISTORY};
	int result = resolve_front_end(options, program, error);
	if (result != 0)
		return result;
	bool service = options_service(options);
	const char *way = options->listen != NULL ? "listen" : "serve";
	for (size_t i = 0; service && i < sizeof(loads) / sizeof(loads[0]); i++) {
		if (options_given(options, loads[i]))
			return fail(program, error,
			    "--%s is for a workload, and with --%s clients ask what they like: "
			    "leave one out",
			    option_row_at(loads[i])->name, way);
	}
	if (options->listen != NULL && options->app_file != NULL)
		return fail(program, error,
		    "--listen speaks to the store kv, not to --app %.64s: leave one out",
		    options->app_file);
	bool store = options_given(options, OPTION_WORKLOAD) && options->workload == WORKLOAD_STORE;
	if (service && options_given(options, OPTION_WORKLOAD) && !store) {
		return fail(program, error,
		    "--workload %s does not fit --%s, where clients ask what they like: leave one "
		    "out",
		    options_workload_name(options->workload), way);
	}
	if (!service && store && (program->program & PROGRAM_REPLICA) == 0)
		return fail(program, error, "--workload store needs --listen %s: %s", "ADDR:PORT",
		    "nobody else asks for anything");
	if (!service && !store)
		return 0;
	options->workload = options->app_file != NULL ? WORKLOAD_OWN : WORKLOAD_STORE;
	options->given |= (option_mask)1 << OPTION_WORKLOAD;
	options->adaptive = true;
	if (!options_given(options, OPTION_CLIENTS) && program->program == PROGRAM_CLUSTER)
		options->clients = LISTEN_CLIENTS;
	if (!options_given(options, OPTION_APP_MEMORY))
		options->app_memory_mib = program->program == PROGRAM_CLUSTER
					      ? LISTEN_APP_MEMORY_MIB_CLUSTER
					      : LISTEN_APP_MEMORY_MIB;
	if (!options_given(options, OPTION_CHECKPOINT_INTERVAL))
		store_interval_choose(options, program);
	options->warm_ns = 0;
	options->seconds_ns = UINT64_MAX / 4;
	return 0;
}

static enum app_kind
app_of_workload(enum workload_kind workload)
{
	switch (workload) {
	case WORKLOAD_NULL:
		return APP_NULL;
	case WORKLOAD_ECHO:
		return APP_ECHO;
	case WORKLOAD_OWN:
		return APP_FILE;
	default:
		return APP_KV;
	}
}

static enum workload_kind
workload_of_app(enum app_kind app)
{
	switch (app) {
	case APP_NULL:
		return WORKLOAD_NULL;
	case APP_ECHO:
		return WORKLOAD_ECHO;
	case APP_FILE:
		return WORKLOAD_OWN;
	default:
		return WORKLOAD_YCSB_B;
	}
}

static int
resolve_workload(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	bool app_given = options_given(options, OPTION_APP);
	if (!options_given(options, OPTION_WORKLOAD) && app_given)
		options->workload = workload_of_app(options->app);
	enum app_kind needed = app_of_workload(options->workload);
	if (needed == APP_FILE && !app_given)
		return fail(program, error, "--workload own needs --app %s: %s", "FILE.so",
		    "the file writes the operations");
	if (app_given && options->app != needed) {
		return fail(program, error,
		    "--workload %s needs --app %s, not %s: change one or leave --app out",
		    options_workload_name(options->workload), options_app_name(needed),
		    options_app_name(options->app));
	}
	options->app = needed;
	/* The file says what it needs. */
	if (needed == APP_FILE && !options_given(options, OPTION_APP_MEMORY))
		options->app_memory_mib = 0;
	return 0;
}

/* Options that mean something to some workloads only are refused with others. */
static int
check_workload_options(const struct options *options, const struct options_program *program,
    struct config_error *error)
{
	static const struct {
		enum option_id option;
		enum app_kind app;
		const char *workload;
	} needs[] = {
	    {OPTION_REQUEST_SIZE, APP_ECHO, "echo"},
	    {OPTION_REPLY_SIZE, APP_ECHO, "echo"},
	    {OPTION_RECORDS, APP_KV, "ycsb-a to ycsb-f"},
	    {OPTION_RECORD_SIZE, APP_KV, "ycsb-a to ycsb-f"},
	    {OPTION_FIELDS, APP_KV, "ycsb-a to ycsb-f"},
	    {OPTION_DISTRIBUTION, APP_KV, "ycsb-a to ycsb-f"},
	};
	for (size_t i = 0; i < sizeof(needs) / sizeof(needs[0]); i++) {
		if (!options_given(options, needs[i].option) || options->app == needs[i].app)
			continue;
		return fail(program, error,
		    "--%s does nothing with --workload %s: leave it out or give --workload %s",
		    option_row_at(needs[i].option)->name, options_workload_name(options->workload),
		    needs[i].workload);
	}
	return 0;
}

/* One of a pair of sizes may stand in --workload echo:REQUEST/REPLY. */
static int
resolve_size(const struct options *options, const struct options_program *program,
    enum option_id option, uint32_t *size, int64_t workload_size, struct config_error *error)
{
	if (workload_size < 0)
		return 0;
	if (options_given(options, option) && *size != (uint32_t)workload_size) {
		return fail(program, error,
		    "--%s %u contradicts --workload, which says %u: leave one out",
		    option_row_at(option)->name, *size, (uint32_t)workload_size);
	}
	*size = (uint32_t)workload_size;
	return 0;
}

static int
resolve_echo(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	bool reply_given = options_given(options, OPTION_REPLY_SIZE);
	if (options->workload != WORKLOAD_ECHO) {
		options->request_size = 0;
		options->reply_size = 0;
		return 0;
	}
	int result = resolve_size(options, program, OPTION_REQUEST_SIZE, &options->request_size,
	    options->workload_request_size, error);
	if (result != 0)
		return result;
	result = resolve_size(options, program, OPTION_REPLY_SIZE, &options->reply_size,
	    options->workload_reply_size, error);
	if (result == 0 && !reply_given && options->workload_reply_size < 0)
		options->reply_size = options->request_size;
	return result;
}

static int
resolve_fields(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	uint32_t fields = options->fields;
	if (fields == 0)
		return 0;
	if (!options_given(options, OPTION_RECORD_SIZE) && options->ycsb_mix == NULL)
		options->record_size = fields * FIELD_SIZE;
	if (options->record_size % fields == 0 &&
	    options->record_size / fields >= LIMIT_RECORD_SIZE_MIN)
		return 0;
	return fail(program, error,
	    "--record-size %u cannot be %u --fields of one size, each of %d bytes at least: "
	    "give another one, or leave it out",
	    options->record_size, fields, LIMIT_RECORD_SIZE_MIN);
}

static int
resolve_ycsb(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	if (options->app != APP_KV || options->workload == WORKLOAD_STORE)
		return 0;
	/* YCSB's core workloads: D reads what was inserted last, the others are zipfian. */
	if (!options_given(options, OPTION_DISTRIBUTION)) {
		options->distribution = options->workload == WORKLOAD_YCSB_D ? DISTRIBUTION_LATEST
									     : DISTRIBUTION_ZIPFIAN;
	}
	if (options->workload == WORKLOAD_YCSB_FILE &&
	    ycsb_file_apply(options, program->name, error) != 0)
		return -EINVAL;
	return resolve_fields(options, program, error);
}

/* What a process that is one node of a cluster must be told. */
static int
resolve_process(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	if ((program->program & (PROGRAM_REPLICA | PROGRAM_CLIENT)) == 0)
		return 0;
	if (options->cluster == NULL)
		return fail(program, error, "--cluster is missing: give %s", "the cluster file");
	if (program->program == PROGRAM_REPLICA && !options_given(options, OPTION_INDEX)) {
		return fail(program, error, "--index is missing: %s",
		    "say which replica of the cluster file this is, from 0");
	}
	/* A queue for each lcore that has one of its own, or one for all of them. */
	uint32_t parts = options->pillars + 1;
	if (!options_given(options, OPTION_QUEUES))
		options->queues = parts;
	if (options->pillars > 0 && options->queues != 1 && options->queues != parts) {
		return fail(program, error, "--queues %u does not fit --pillars %u: give 1 or %u",
		    options->queues, options->pillars, parts);
	}
	uint32_t nodes = options->client_nodes > 0 ? options->client_nodes : 1;
	if (program->program == PROGRAM_CLIENT && options->clients > nodes * options->slots) {
		return fail(program, error,
		    "--clients %u are more than the --slots %u of a client node: give fewer, or "
		    "all processes more --slots",
		    options->clients, options->slots);
	}
	return 0;
}

int
options_resolve(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	check(program->modes_count > 0);
	config_error_clear(error);
	int result = options_resolve_mode(options, program, error);
	if (result == 0)
		result = resolve_process(options, program, error);
	if (result == 0)
		result = resolve_listen(options, program, error);
	if (result == 0)
		result = resolve_replicas(options, program, error);
	if (result == 0)
		result = options_resolve_network(options, program, error);
	if (result == 0)
		result = resolve_sequenced(options, program, error);
	if (result == 0)
		result = resolve_replication(options, program, error);
	if (result == 0)
		result = check_accepted(options, program, error);
	if (result == 0)
		result = check_data(options, program, error);
	if (result == 0)
		result = resolve_reads(options, program, error);
	if (result == 0)
		result = resolve_workload(options, program, error);
	if (result == 0)
		result = check_workload_options(options, program, error);
	if (result == 0)
		result = resolve_echo(options, program, error);
	if (result == 0)
		result = resolve_ycsb(options, program, error);
	if (result == 0)
		result = resolve_auth(options, program, error);
	if (result == 0 && program->program == PROGRAM_CLUSTER)
		round_trip_derive_shared(options);
	if (result == 0)
		result = options_resolve_load(options, program, error);
	if (result == 0)
		round_trip_derive(options);
	if (result == 0)
		result = options_resolve_events(options, program, error);
	if (result == 0 && options->cores == CORES_ON_DEMAND && !options_fit_on_demand(options))
		return fail(program, error,
		    "--cores on-demand needs --listen or --serve, without %s",
		    "--front-ends, --pillars, --helpers, --network, --drop and --idle");
	return result;
}
