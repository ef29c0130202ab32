/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The process of `oskr start`: a member, or a front end alone, from one epoch to the next
 * (docs/internals/epochs.md). The state, the Redis connections, HTTP and the peer service last; the
 * nodes are closed and opened again with each epoch.
 *
 *     main thread   runs the nodes' first loop; between epochs it turns, fetches or stores the
 * state steward       runs the agent, or follows the chain; prepares stages and frees them
 *
 * They talk through the desk. Static storage.
 */
#ifndef OSKR_LCORE_MEMBER_H
#define OSKR_LCORE_MEMBER_H

#include "engine/store/epoch/evidence.h"
#include "engine/store/peer/chain_follower.h"
#include "engine/store/peer/lender.h"
#include "engine/store/peer/service.h"
#include "lcore/report/http.h"
#include "lcore/store/listen/listen.h"
#include "lcore/store/member/desk.h"

#define member_fail(error, ...) ((void)snprintf((error), PROGRAM_ERROR_SIZE, __VA_ARGS__), false)

/* In the bundle of a front end alone, unless --state names another file. */
#define MEMBER_LATEST_CHAIN "chain-latest"

/* In the data directory: it may hold the only copy of acknowledged writes. */
#define MEMBER_CONFLICT "conflict"
#define MEMBER_KEEP_ADVICE                                                                        \
	"this member is not in the cluster any more, but may hold the only copy of acknowledged " \
	"writes: keep its directory, and see `oskr diff --help`"

#define MEMBER_MS_NS UINT64_C(1000000)

enum { MEMBER_LOCKS_MAX = AGENT_KEYS_MAX, MEMBER_ADDRESS_SIZE = CLUSTER_HOST_SIZE + 8 };

/* When empty directories form a new cluster. */
enum member_bootstrap {
	MEMBER_BOOTSTRAP_QUORUM,
	MEMBER_BOOTSTRAP_ALL,
	MEMBER_BOOTSTRAP_NEVER,
	MEMBER_BOOTSTRAPS,
};

/* The command line; the texts outlive the member. */
struct member_settings {
	const char *bundle;
	struct option_list own;
	const struct option_list *shared;  /* given again, which the first epoch must agree with */
	const struct option_list *bundled; /* the copy in the file `bundle`; likewise */
	const char *data;		   /* NULL: a front end alone */
	const char *http;		   /* this and the next two may be NULL */
	const char *lcores;
	const char *state;
	enum member_bootstrap bootstrap;
	bool bootstrap_given;
	struct listen_failover failover;
	uint32_t id;   /* as the file `bundle` has it */
	uint32_t seat; /* of a front end alone; CONFIGURATION_NOBODY: the first with a key */
};

/* What the replica's lcore and steward_space.c tell each other. Sizes are bytes. */
struct member_space {
	_Atomic uint64_t snapshot_size;
	_Atomic uint64_t store_size; /* in use */
	atomic_bool starved;	     /* the disk refuses space */
	atomic_bool needed;	     /* the other replicas that have room are no quorum */
	atomic_bool low;	     /* the steward's verdicts */
	atomic_bool full;
	atomic_bool spends; /* the reserve is spent, or is about to be */
	atomic_bool spent;
};

struct member_trim {
	uint64_t dirtied; /* the state's pages_dirtied at the last look */
	uint64_t due_ns;
	uint32_t version; /* see state_history_trim() */
};

struct member {
	struct member_settings settings;
	struct stage_host host;
	struct stage *launched; /* the options that the process began with; it never runs */
	char *eal_words[5];
	char http_address[MEMBER_ADDRESS_SIZE];
	struct clock clock;
	struct http http;
	struct peer_service *service;
	struct desk desk;
	int locks[MEMBER_LOCKS_MAX]; /* on the private keys */
	uint32_t locks_count;
	struct member_space space;
	atomic_bool addressed;	    /* a peer's datagrams reach this process, so it is no clone */
	atomic_bool contradicted;   /* see struct roster_evidence; no epoch may replace its data */
	char state[DATA_PATH_SIZE]; /* --state, or its default */
	atomic_bool suspects;	    /* AUDIT_SUSPECT */

	/* Set by the main thread, which then waits: may a fetched state replace its own? */
	atomic_bool asks;
	uint64_t asked_ns;
	uint64_t fetched_us; /* the agreed time of that state; UINT64_MAX: it has none */
	enum replacement_verdict verdict;
	uint64_t proposed_epoch; /* of the last proposal that had a place for it */
	bool unreplayed;	 /* no nodes could run on its journal */
	/* These four are as its last nodes left them. */
	uint64_t reset_position; /* where the agreed time last fell */
	struct roster_point committed;
	struct rollback rollback;
	struct evidence_runs last_runs;

	/* Of the front end's lcore: */
	uint64_t front_look_ns;
	uint64_t seek_ns;    /* before which it does not seek a checkpoint again */
	uint32_t finals_due; /* requests that it has yet to order for that */

	/* The steward's, once it runs: */
	struct notary notary;
	struct agent *agent; /* of a member, or ... */
	struct chain *chain; /* ... of a front end alone, with its key and seat */
	struct key_pair key;
	uint32_t seat;
	struct stage *stages; /* newest first */
	pthread_t steward;
	bool steward_runs;
	atomic_bool steward_stops;

	/* The main thread's: */
	bool dpdk_runs;
	bool listens; /* `listen` is open */
	struct listen listen;
	struct data data;
	struct disk *disk; /* the snapshots' */
	struct replica *replica;
	struct archive_config archive; /* of the snapshots */
	struct stage *stage;	       /* held; of `epoch`, if the process can take part in that */
	struct epoch_opening opening; /* of the epoch that its state is of; or STATEMENT_NO_EPOCH */
	struct agent_facts facts;     /* as last told */
	struct desk_order orders[DESK_KINDS];
	uint64_t serial;	  /* of the desk, when they were copied */
	uint64_t ordered_ns;	  /* when the opening was ordered, or the old epoch resumed */
	uint64_t patience_ns;	  /* from then on, for its own replica to reach the opening state */
	uint64_t proposed_ns;	  /* when a snapshot was begun for the proposal; 0: none was */
	uint64_t prepared;	  /* the serial of the last proposal that it is ready for */
	uint64_t first_ns;	  /* when its first nodes began to run */
	uint64_t stopped_ns;	  /* when the last ones ended */
	uint64_t timestamp_first; /* of the last front end */
	bool runs;		  /* the nodes of `stage` are to be opened */
	bool breaks;		  /* it has stopped their loops itself */
	bool lends;		  /* at rest, it has a state that others may fetch */
	bool trusted;		  /* it has followed its epoch, or mirrored it, with good data */
	bool mirrored;	 /* the state in memory has pages of other members, unlike its disk */
	bool recovers;	 /* as last told */
	bool witnessed;	 /* see struct roster_config */
	bool awaits_all; /* likewise */
	bool vanished;	 /* it has run as the only founder, and its directory has nothing of that */
	uint64_t look_ns; /* when `space` is next brought up to date */
	struct member_trim trim;
	uint32_t leaked_count; /* packet buffers */
};

/*
 * Runs until a signal comes or its part in the cluster ends. `m` is zero but for `settings`.
 * Returns the exit status. `reason` (PROGRAM_ERROR_SIZE) is a line to be printed, or empty.
 */
int member_run(struct member *m, char *reason);

/* ---- The rest is for the files of this directory. Errors are as `reason`. ---- */

static inline uint64_t
member_now_ns(const struct member *m)
{
	return clock_ns(&m->clock, rte_rdtsc());
}

/* A line in the log. Any thread. */
void member_say(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* member.c: takes new orders. False: the process is to end. */
bool member_attend(struct member *m);

/* Tells the steward, if they have changed. */
void member_facts_tell(struct member *m, struct agent_facts facts);
void member_phase_tell(struct member *m, enum desk_phase phase, const char *text);
void member_prepared_tell(struct member *m);

/* member_data.c: reads keys and chain, and makes `launched`. Needs no EAL. */
bool member_load(struct member *m, char *error);

/* Makes or opens the data directory, and finds the epoch that it is in. */
bool member_data_open(struct member *m, char *error);

/* Copies the directory into itself, before others' data replaces its own, and logs the outcome. */
bool member_data_keep(const struct member *m, const char *why);

/* Puts the replica back to what its disk has, at rest. */
bool member_reload(struct member *m, char *error);
void member_data_close(struct member *m);

/* For the replica at rest. */
struct digester member_digester(struct member *m);

/* A stocked stage of a configuration that the process has a part in, added to m->stages. */
struct stage *member_stage_make(struct member *m, const struct configuration *c, char *error);

/* member_nodes.c: opens the nodes of m->stage, runs them until they stop, and closes them. */
bool member_serve(struct member *m, char *error);

/* member_fetch.c, at rest: a newcomer mirrors the state until its orders change. */
void member_catch_up(struct member *m);

enum member_fetched {
	MEMBER_FETCHED, /* the replica has been turned */
	MEMBER_PASSED,	/* the epoch is far beyond its opening state, which nobody has any more */
	MEMBER_MISSED,	/* nobody has answered with a state, or the orders have changed */
};

enum member_fetched member_fetch(struct member *m);

/* Completes replica_save(). False: the disk has failed, or a signal has come. */
bool member_save(struct member *m);

/* Serves mirrors, and sleeps for so long at most if there is nothing to do. */
void member_rest(struct member *m, uint64_t duration_ns);

/* steward.c and follower.c: the steward's thread in a member, and in a front end alone. */
void *steward_run(void *member);
void *follower_run(void *member);

/* follower.c: adds the links that an earlier run of a front end alone has stored. */
void follower_recall(struct member *m, uint8_t *bytes);

#endif
