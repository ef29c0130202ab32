/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The command line of every program, from one table: a row is an option, with
 * the programs that take it. Parsing and resolving are separate: parsing takes
 * what is written, resolving fills in what depends on something else and
 * refuses contradictions. Used at start, on the main lcore alone (getopt has
 * global state).
 */
#ifndef OSKR_CONFIG_OPTIONS_H
#define OSKR_CONFIG_OPTIONS_H

#include "config/auth.h"
#include "config/error.h"
#include "config/limits.h"
#include "engine/api/timing.h"

#include <stdint.h>
#include <stdio.h>

enum program {
	PROGRAM_CLUSTER = 1 << 0, /* oskr-cluster: replicas and clients in one process */
	PROGRAM_REPLICA = 1 << 1, /* oskr-replica */
	PROGRAM_CLIENT = 1 << 2,  /* oskr-client */
	PROGRAM_SIM = 1 << 3,	  /* oskr-sim */
	PROGRAM_TESTBED = 1 << 4, /* oskr-testbed: oskr-cluster in virtual time */
};

/* The rows of the table, in the order of the help. */
enum option_id {
	OPTION_MODE,
	OPTION_CLUSTER,
	OPTION_INDEX,
	OPTION_LIFE,
	OPTION_STATE,
	OPTION_FAULTS,
	OPTION_REPLICAS,
	OPTION_INSTANCES,
	OPTION_LEADER_OFFSET,
	OPTION_PILLARS,
	OPTION_BATCH,
	OPTION_BATCH_MIB,
	OPTION_BATCH_TIMEOUT,
	OPTION_ADAPTIVE,
	OPTION_WINDOW,
	OPTION_SEQUENCERS,
	OPTION_STAMP_BATCH,
	OPTION_COUNTER_COST,
	OPTION_CHECKPOINT_INTERVAL,
	OPTION_VIEW_TIMEOUT,
	OPTION_ROUND_TRIP,
	OPTION_WATCH_PRIMARY,
	OPTION_STABLE_LEADER,
	OPTION_ROUTING,
	OPTION_REPLIES,
	OPTION_LANES,
	OPTION_WAIT_ALL,
	OPTION_TENTATIVE,
	OPTION_READ_ONLY,
	OPTION_ORDERED_READS,
	OPTION_SET,
	OPTION_PROFILE,
	OPTION_AUTH,
	OPTION_REQUEST_AUTH,
	OPTION_REPLY_AUTH,
	OPTION_SEQUENCER_AUTH,
	OPTION_SIGNATURES,
	OPTION_CLIENTS,
	OPTION_SLOTS,
	OPTION_PACK,
	OPTION_RATE,
	OPTION_SECONDS,
	OPTION_WARM,
	OPTION_RETRY,
	OPTION_WAIT,
	OPTION_LISTEN,
	OPTION_SERVE,
	OPTION_DATA,
	OPTION_FRONT_ENDS,
	OPTION_MAX_CONNECTIONS,
	OPTION_IDLE_TIMEOUT,
	OPTION_QUORUM_TIMEOUT,
	OPTION_ADVERTISE,
	OPTION_SENTINEL_NAME,
	OPTION_REDELIVER,
	OPTION_REQUIREPASS_FILE,
	OPTION_TLS_CERT,
	OPTION_TLS_KEY,
	OPTION_TLS_CA,
	OPTION_APP,
	OPTION_APP_MEMORY,
	OPTION_WORKLOAD,
	OPTION_REQUEST_SIZE,
	OPTION_REPLY_SIZE,
	OPTION_RECORDS,
	OPTION_RECORD_SIZE,
	OPTION_FIELDS,
	OPTION_DISTRIBUTION,
	OPTION_SEED,
	OPTION_MTU,
	OPTION_NO_COALESCING,
	OPTION_PORT,
	OPTION_QUEUES,
	OPTION_HELPERS,
	OPTION_IP,
	OPTION_CORES,
	OPTION_IDLE,
	OPTION_NODE_CORES,
	OPTION_CLIENT_NODES,
	OPTION_COSTS,
	OPTION_NETWORK,
	OPTION_DROP,
	OPTION_KILL_LEADER_AT,
	OPTION_RESTART_AT,
	OPTION_POWER_CUT_AT,
	OPTION_JSON,
	OPTION_HTTP,
	OPTION_PEER_LISTEN,
	OPTION_HGRM,
	OPTION_HISTORY,
	OPTION_LOG_LEVEL,
	OPTION_QUIET,
	OPTION_CONTROLLED,
	OPTION_EMULATE,
	OPTION_DRY_RUN,
	OPTION_CRYPTO_COSTS,
	OPTION_MODES,
	OPTION_VERSION,
	OPTION_HELP,
	OPTION_COUNT,
};
static_assert(OPTION_COUNT <= 128, "a mask records which were given");

/* Bit i: enum option_id i. */
__extension__ typedef unsigned __int128 option_mask;

enum app_kind { APP_NULL, APP_ECHO, APP_KV, APP_FILE };

enum workload_kind {
	WORKLOAD_NULL,
	WORKLOAD_ECHO,
	WORKLOAD_YCSB_A,
	WORKLOAD_YCSB_B,
	WORKLOAD_YCSB_C,
	WORKLOAD_YCSB_D,
	WORKLOAD_YCSB_E,
	WORKLOAD_YCSB_F,
	WORKLOAD_YCSB_UPDATE,
	WORKLOAD_STORE,	    /* operations come from outside */
	WORKLOAD_OWN,	    /* what --app FILE.so writes itself */
	WORKLOAD_YCSB_FILE, /* config/ycsb_file.h */
};

enum distribution {
	DISTRIBUTION_UNIFORM,
	DISTRIBUTION_ZIPFIAN,
	DISTRIBUTION_LATEST,
	DISTRIBUTION_HOTSPOT,
};

/* IDLE_AUTO: the caller takes poll if each lcore has a CPU of its own, else yield. */
enum idle { IDLE_AUTO, IDLE_POLL, IDLE_PAUSE, IDLE_YIELD, IDLE_SLEEP };

enum redeliver { REDELIVER_AUTO, REDELIVER_ON, REDELIVER_OFF };

/* ROUTING_AUTO: see terms_requests_to_all(). */
enum routing { ROUTING_AUTO, ROUTING_ALL, ROUTING_LEADER };

/* Who answers a request's first transmission, in modes where all replicas could. */
enum replies { REPLIES_ALL, REPLIES_QUORUM, REPLIES_ONE };

enum cores { CORES_ALL, CORES_ONE, CORES_ON_DEMAND };

struct net_scenario;
struct protocol;

/* A protocol's description, unpacked by options_offer_modes(). Static storage. */
struct options_mode {
	const struct protocol *protocol;
	const char *name;
	const char *alias;	     /* another accepted spelling, or NULL */
	uint32_t replicas_per_fault; /* the least n is replicas_per_fault * f + ... */
	uint32_t replicas_base;	     /* ... replicas_base */
	bool replies_signed;	     /* --reply-auth is sign unless given */
	bool speculative;	     /* --instances 1 only; an answer takes all replicas' replies */
	bool lanes;		     /* it always runs on data lanes */
	bool votes_signed;	     /* replicas sign and verify for each batch, whatever --auth */
	bool durable;		     /* it has --data */
	bool sequenced;		     /* a sequencer numbers its requests, ... */
	bool sequencer_keyed;	     /* ... and has keys: only it checks what clients ask */
	bool trusted;		     /* replicas may lie, but each has a trusted counter */
	bool dag;		     /* all replicas propose in every round */
	bool stamps_batches;	     /* its sequencer can give several requests one number */
	bool honest;		     /* it tolerates crashes only */
};

struct options;

/* Message delays of an ordered operation in the normal case, with these resolved options. */
uint32_t options_message_delays(const struct options *options);

/* Not replicated: the number of replicas does not follow from that of faults. */
static inline bool
options_mode_single(const struct options_mode *mode)
{
	return mode->replicas_per_fault == 0;
}

/* Replicas stop, but never lie: against liars it takes 3f + 1, or trusted counters. */
static inline bool
options_mode_honest(const struct options_mode *mode)
{
	return mode->honest;
}

/* The program that parses. Static storage; outlives the options. */
struct options_program {
	const char *name; /* as in "oskr-cluster: ..." */
	const char *version;
	const char *summary; /* what the program does: a sentence or two for the help */
	enum program program;
	const struct options_mode *modes;
	uint32_t modes_count;
};

/*
 * Sets the program's modes to the protocols that `at` returns from 0 until NULL. All programs of
 * one process share the storage, so they must offer the same ones. If a description is
 * incomplete, says what it lacks and exits with status 2.
 */
void options_offer_modes(
    struct options_program *program, const struct protocol *(*at)(uint32_t index));

/*
 * What the command line says. Texts point into argv (or are static). After
 * options_resolve() every field is concrete.
 */
struct options {
	option_mask given; /* those that were written on the command line */
	/* The values as the parser took them from argv: "" for a flag, NULL if absent. */
	const char *texts[OPTION_COUNT];

	const char *mode_name;		 /* as written; NULL when absent */
	const struct options_mode *mode; /* set by options_resolve() */
	const char *cluster;		 /* the cluster file; NULL in oskr-cluster */
	uint32_t index;			 /* which replica, or which client node, this process is */
	uint32_t life;			 /* of the cluster: see option_rows_protocol.c */
	const char *state;		 /* a replica's note that it runs; NULL: beside its key */
	uint32_t faults;		 /* 0 in a mode without replication */
	uint32_t large_batch_stride;	 /* derived: see protocol_config */
	uint32_t replicas;		 /* 0 until resolved: the mode's least for `faults` */
	uint32_t instances;
	uint32_t
	    leader_offset; /* of each instance to the one before; 0: all have the same leader */
	uint32_t pillars;  /* lcores that order, beside the one that executes; 0: one for both */
	uint32_t batch;	   /* requests */
	uint32_t batch_mib;
	uint64_t batch_timeout_ns;
	bool adaptive;
	uint32_t window;	      /* open batches per instance */
	uint32_t sequencers;	      /* 0 where the mode has no use for one */
	uint32_t stamp_batch;	      /* requests at one number of theirs */
	uint64_t counter_cost_ns;     /* of a call of a simulated trusted counter, beside its MAC */
	uint32_t checkpoint_interval; /* batches; 0 in a mode without replication */
	uint64_t view_timeout_ns;
	uint64_t round_trip_ns; /* the longest between two nodes; 0: a local network */
	struct timing_rule timing_rule;
	bool watch_primary; /* replace one that is much slower than others were */
	bool wait_all;	    /* a speculative answer counts only when all replicas give it */
	bool uncoalesced;
	bool lanes;	      /* as given: see options_lanes() */
	bool stable_leader;   /* a leader stays until it fails, where others would take turns */
	bool tentative;	      /* execute before commit */
	bool reads;	      /* read-only operations are not ordered */
	bool ordered_reads;   /* they are, although `reads` would be the default */
	enum routing routing; /* where clients send requests if leaders take turns */
	enum replies replies;
	const char *settings; /* the protocol's own options: config/settings.h */

	enum profile profile;
	enum auth auth;
	enum auth request_auth;
	enum auth reply_auth;
	enum auth sequencer_auth;
	enum signatures signatures;

	uint32_t clients; /* slots: each has one request outstanding */
	uint32_t pack;	  /* operations in each request */
	uint32_t slots;	  /* that each client node may use; processes only */
	uint64_t rate;	  /* offered operations a second; 0: closed loop */
	uint64_t seconds_ns;
	uint64_t warm_ns;
	uint64_t retry_ns;
	uint64_t wait_ns; /* for replicas, before the first operation */

	const char *http;	      /* ADDR:PORT for health and metrics, or NULL */
	const char *peer_listen;      /* ADDR:PORT of the peer service, or NULL */
	const char *listen;	      /* ADDR:PORT for Redis clients; NULL: there are workloads */
	bool member_front;	      /* a front end of `oskr start`, which needs no --listen */
	const char *serve;	      /* folder for programs of this machine; NULL: none come */
	const char *data;	      /* folder where all outlasts the process; NULL: in memory */
	bool data_old;		      /* it is of format 1: the defaults of that time apply */
	uint32_t connections_max;     /* of theirs */
	uint32_t front_ends;	      /* of oskr-cluster: client nodes that share the address */
	uint64_t idle_timeout_ns;     /* 0: they may be silent for ever */
	const char *requirepass_file; /* NULL: no password */
	uint64_t quorum_timeout_ns;   /* if it is given; 0: commands wait for ever */
	const char *advertise;
	const char *sentinel_name;
	enum redeliver redeliver;
	const char *tls_cert; /* NULL: plain text */
	const char *tls_key;
	const char *tls_ca; /* NULL: clients need no certificate */

	enum app_kind app;
	const char *app_file;	 /* of APP_FILE; else NULL */
	uint32_t app_memory_mib; /* 0: as much as the file asks for */
	/* Of a store that --data records with a smaller first size, which is then the above; or 0.
	 */
	uint32_t grown_memory_mib;
	enum workload_kind workload;
	uint32_t request_size; /* bytes; echo only */
	uint32_t reply_size;   /* bytes; echo only; 0 only if request_size is */
	uint32_t records;
	uint32_t record_size; /* bytes of a value: of all fields */
	uint32_t fields;      /* of a record, as YCSB has them; 0: a record is one value */
	enum distribution distribution;
	const char *ycsb_source;	 /* of WORKLOAD_YCSB_FILE: a path, or the inline form */
	const struct ycsb_mix *ycsb_mix; /* what it says, or NULL; static like `scenario` */
	uint64_t seed;

	uint32_t mtu;	      /* bytes */
	uint32_t mtu_reserve; /* bytes of it that the port takes beyond IPv4's and UDP's headers */
	const char *port;     /* DPDK's name or number of it; NULL: the only one */
	uint32_t queues;      /* of the port, each with an lcore */
	uint32_t helpers;     /* lcores that only sign and verify */
	uint32_t ip;	      /* a client node's address, host order; 0: follows from the MAC */
	enum cores cores;
	enum idle idle;
	uint32_t node_cores;   /* of each simulated node; 0: not given */
	uint32_t client_nodes; /* of the testbed, or on the port of an oskr-client; 0: not given */
	const char *costs;     /* the testbed's costs file; NULL: the built-in costs */
	bool crypto_costs;     /* --crypto-costs */

	const char *network; /* a preset's name or a file's; NULL when absent */
	/* What the program does to its network; NULL: nothing. Static: the next resolving reuses
	 * it. */
	const struct net_scenario *scenario;
	double drop;		 /* probability, 0..0.9 */
	uint64_t kill_leader_ns; /* after the measured phase began; 0: never */
	uint64_t restart_ns;	 /* likewise, of the replica that was killed */
	uint64_t power_cut_ns;	 /* likewise, of all replicas */

	const char *json; /* file names; NULL when absent */
	const char *hgrm;
	const char *history;
	const char *log_levels[LIMIT_LOG_LEVELS]; /* TYPE:LEVEL, in the order given */
	uint32_t log_levels_count;		  /* at least 1: oskr:notice when none is given */
	bool quiet;
	bool controlled;
	bool emulate;
	bool dry_run;
	bool modes_json; /* --modes=json */

	/* Sizes inside the workload's own text, echo:REQUEST/REPLY; -1 when absent. */
	int64_t workload_request_size;
	int64_t workload_reply_size;
};

/* What the caller does after parsing. */
enum options_action {
	OPTIONS_RUN,	 /* go on with options_resolve() */
	OPTIONS_HELP,	 /* options_print_help(stdout), exit status 0 */
	OPTIONS_BRIEF,	 /* options_print_brief(stdout), exit status 0 */
	OPTIONS_MODES,	 /* options_print_modes(stdout), exit status 0 */
	OPTIONS_VERSION, /* options_print_version(stdout), exit status 0 */
};

/* Operations come from outside, for as long as it runs, and from no workload. */
static inline bool
options_service(const struct options *options)
{
	return options->listen != NULL || options->serve != NULL || options->member_front;
}

/* The options of an empty command line. Any thread. */
void options_defaults(struct options *options);

/*
 * Parses argv, argv[0] being skipped: what follows the EAL's "--". Fills
 * `options` with the defaults first. Returns an enum options_action, or
 * -EINVAL with one line in `error`; main prints it to stderr and exits 2. May
 * reorder argv, as getopt_long does.
 */
int options_parse(struct options *options, const struct options_program *program, int argc,
    char **argv, struct config_error *error);

/*
 * Sets options->mode from what was written: what a program needs before it can read a
 * cluster file. Pure. Returns 0, or -EINVAL with one line in `error`.
 */
int options_resolve_mode(
    struct options *options, const struct options_program *program, struct config_error *error);

/*
 * Fills in what depends on other options: mode, replicas, authentication by
 * profile, application, workload, sizes, distribution. Reads --network. Returns 0, or
 * -EINVAL with one line in `error` for an unknown mode or a contradiction.
 */
int options_resolve(
    struct options *options, const struct options_program *program, struct config_error *error);

/* Whether the option was written on the command line, not defaulted. */
static inline bool
options_given(const struct options *options, enum option_id option)
{
	return (options->given >> option & 1) != 0;
}

static inline bool
options_lanes(const struct options *options)
{
	return options->lanes || (options->mode != NULL && options->mode->lanes);
}

/* Does every replica make batches of its own clients' requests? */
static inline bool
options_all_propose(const struct options *options)
{
	return options->mode->dag || options_lanes(options);
}

/* For -h, the common options on one screen; for --help, all of them. */
void options_print_brief(FILE *file, const struct options_program *program);
void options_print_help(FILE *file, const struct options_program *program);
void options_print_modes(FILE *file, const struct options_program *program);
void options_print_settings(FILE *file, const struct options_program *program);
void options_print_version(FILE *file, const struct options_program *program);

/* The command line's own words, for results. The value must be in range. */
const char *options_app_name(enum app_kind app);
const char *options_workload_name(enum workload_kind workload);
const char *options_distribution_name(enum distribution distribution);
const char *options_idle_name(enum idle idle);

/* Is this a benchmark whose state nobody keeps? The same before and after resolving. */
static inline bool
options_disposable(const struct options *o)
{
	/* Programs may keep data in a bare --app kv. */
	return !options_service(o) && o->workload != WORKLOAD_STORE && o->data == NULL &&
	       o->app_file == NULL && (o->app != APP_KV || options_given(o, OPTION_WORKLOAD));
}

/* Do the options allow --cores on-demand? All work must be able to wake its lcore. */
bool options_fit_on_demand(const struct options *options);

#endif
