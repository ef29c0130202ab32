/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The deterministic simulator: n replicas and m client nodes that run the
 * engine as oskr-cluster does, on a virtual clock and one seed. Each node is a
 * struct replica or struct client behind an io table that posts datagrams to a
 * priority queue through the faults; what is next happens next.
 *
 *     queue -> inbox -> node (shard_run) -> transmit -> lies -> faults -> queue
 *                          | executed batches, answers
 *                          v
 *                        oracle
 *
 * Two phases: until the horizon anything may be down; from there on only the
 * lasting faults of at most f replicas are left, and every operation must
 * complete within a bounded virtual time. One thread.
 */
#ifndef OSKR_TESTS_SIM_SIM_H
#define OSKR_TESTS_SIM_SIM_H

#include <setjmp.h>

#include "disk_fake.h"
#include "engine/net/link_model.h"
#include "engine/node/client.h"
#include "engine/node/pillar.h"
#include "engine/node/plan.h"
#include "engine/node/replica.h"
#include "epochs.h"
#include "fault.h"
#include "network.h"
#include "oracle.h"

enum {
	SIM_REPLICAS_MAX = LIMIT_REPLICAS,
	SIM_DRAWN_REPLICAS_MAX = 32, /* that a seed chooses, and that swarms and epochs can have */
	SIM_MANY_REPLICAS = 7,	     /* above, runs have fewer operations and more messages */
	SIM_MANY_INSTANCES = 3,	     /* above, runs have more messages */
	SIM_CLIENT_NODES_MAX = 8,
	SIM_OTHER_NODES_MAX = 18, /* clients, sequencers and two twins */
	SIM_NODES_MAX = SIM_REPLICAS_MAX + SIM_OTHER_NODES_MAX,
	SIM_SLOTS_MAX = 4096,
	SIM_PILLARS_MAX = 7,
	SIM_INBOX_MAX = 1024,	  /* datagrams that wait at a unit: its receive queue */
	SIM_FLIGHT_MAX = 1 << 20, /* datagrams under way: more is a storm */
	SIM_ACTIVE_MAX = 256,	  /* faults at the same time */
	SIM_OLD_MAX = 64,	  /* old messages that a liar keeps */
	SIM_RATE_ONE = 1024,	  /* the rate of an accurate clock */
	SIM_TEXT_SIZE = 1024,
	SIM_CLOCKS_APART_US = 400000, /* a correct replica's time of day, from the true one */
};

static_assert((int)SIM_NODES_MAX <= (int)ORACLE_REPLICAS_MAX, "the oracle has a place for each");

#define SIM_EPOCH_US 1800000000000000ull /* the time of day at which runs begin */

struct sim_node;
struct sim_unit;
struct lie_letter;

/* "These replicas voted so", or "... gave this view up": what a quorum's signatures say. */
struct sim_certificate {
	bool timeout; /* the second: without seq and digest */
	uint16_t instance;
	uint64_t view;
	uint64_t seq;
	const uint8_t *digest32;
	replica_set signers; /* mask */
	/* Of the second: the view of the highest certificate that its signers say they have, and
	   of the one that comes with it. */
	uint64_t named;
	uint64_t shown;
};

/* What a liar can do with messages that only the protocol can read: lie_NAME.c. All optional. */
struct sim_lies {
	/* Where the batch begins in a proposal's body, which goes on to its end; UINT32_MAX: it
	   cannot be read. NULL: the batch is searched for. */
	uint32_t (*batch_at)(const struct message *m);
	/* Makes certificates lie in what was about to be sent. False: there are none in it. */
	bool (*certificate)(struct sim_node *node, struct lie_letter *letter, uint64_t word);
	/* Writes into an empty letter what the liar might say. False: nothing this time. */
	bool (*invent)(struct sim_node *node, struct lie_letter *letter, uint64_t word);
	/* Makes a proposal's body fit a slot so much later, behind the proposal `last`. */
	void (*advance)(const struct sim *sim, struct lie_letter *letter, uint32_t distance,
	    const struct message_header *last);
};

struct sim_passage;

/* Liars that run no replica, and write a well-formed history for each victim: history_NAME.c. */
struct sim_history {
	/* A run begins: forgets the previous one. */
	void (*reset)(void);
	/* Liars overhear every message. This must not send any. */
	void (*hear)(struct sim *sim, const struct sim_passage *passage);
	/* After each burst, while a FAULT_HISTORY lasts: sends what its victims get next. */
	void (*tell)(struct sim *sim, const struct fault *fault);
};

/* Optional test code that reads the bodies of a protocol's messages. */
struct sim_hooks {
	const char *mode; /* NULL ends a list */
	/* Names each certificate in a message; NULL: it has none that can be judged. */
	void (*certificates)(const struct message *m,
	    void (*take)(void *context, const struct sim_certificate *c), void *context);
	/* Judges a message by what its sender said before (promise.h); NULL: nothing more. */
	void (*bound)(struct oracle *o, uint16_t node, const struct message *m);
	const struct sim_lies *lies; /* NULL: what lie.c knows of all protocols */
	/* Optional: judges a machine after each burst, and when it was `opened`: invariants.h. */
	void (*state)(struct sim_node *node, uint16_t instance, bool opened);
	/* Optional: after each burst, tells the oracle what the engine does not see. */
	void (*follow)(struct sim_node *node);
	const struct sim_history *history; /* optional, for the search */
	/* Optional, in a search: sees each message of a correct node; see answer_support(). */
	void (*sealed)(struct sim_node *node, const struct send *send);
};

/* A protocol and what the simulator needs to know of it. */
struct sim_protocol {
	const struct protocol *protocol;
	uint8_t index;
	bool byzantine;	    /* survives f liars */
	bool client_lies;   /* and clients that lie */
	bool amnesia;	    /* a replica without memory recovers: at most f at a time */
	bool announces;	    /* and each of its instances says so in a note */
	replica_set needed; /* replicas whose loss for ever it does not survive, mask */
	bool instances;	    /* seeds draw their number */
	const struct protocol_traits *known; /* never NULL */
	const struct sim_hooks *hooks;	     /* never NULL */
};

enum sim_workload { SIM_MIX, SIM_NULL, SIM_ECHO, SIM_OWN, SIM_STORE };

/* Settings of a protocol; where a configuration has none, they are drawn from the seed. Those
   that are 0 stay as the options have them. */
struct sim_settings {
	uint32_t checkpoint_interval; /* batches */
	uint64_t view_timeout_ns;
	bool tentative;
	bool reads;
	bool watch_primary;
};

/* What the seed says about the surroundings. */
struct sim_surroundings {
	uint64_t delay_min_ns;
	uint64_t delay_spread_ns;
	uint32_t tail;	     /* one message in `tail` takes up to 20 times as long; 0: none */
	bool fifo;	     /* links do not reorder */
	uint64_t service_ns; /* of a burst, and a tenth of it for each datagram */
	uint64_t horizon_ns;
	uint64_t answered_ns; /* after it: by then all must be answered; 0: 300 s */
	uint16_t client_nodes;
	uint64_t disk_ns;    /* the least time of a write; 0: drawn */
	uint32_t inbox_max;  /* datagrams in a receive queue; 0: SIM_INBOX_MAX */
	uint32_t held_max;   /* see struct protocol_config */
	bool lossy;	     /* --network loses messages to the end */
	bool clocks_reset;   /* a restart sets the timer clock anew */
	bool polls_back_off; /* idle replicas poll their disks less and less often */
	bool journal_roomy;  /* its buffers are a product's, not so small that they fill often */
	bool bounded; /* timeouts suit the network and the disks, so sim_service.c judges the run */
};

struct sim;

/* A message on its way, before the faults. */
struct sim_passage {
	uint16_t from; /* nodes */
	uint16_t to;
	struct packet *packet; /* may be replaced by another */
	uint64_t later_ns;     /* added to its delay */
	uint32_t copies;       /* 1; more: they come, too; 0: it is taken */
};

/* What a script does to a run: see scenario.h. */
struct sim_script {
	void *self;
	/* A message leaves; false: it does not arrive. */
	bool (*message)(void *self, struct sim *sim, struct sim_passage *passage);
	void (*event)(void *self, struct sim *sim); /* something has happened */
	void (*end)(void *self, struct sim *sim);   /* the run is over, and nothing has failed */
};

/* Which sizes a seed draws. Schedules that were recorded when there were others replay with those.
 */
enum sim_draws { DRAWS_NOW, DRAWS_FIRST, DRAWS_SECOND };

struct sim_config {
	struct sim_protocol protocol;
	struct options options; /* the engine's, resolved */
	uint64_t seed;
	enum preset preset;
	uint32_t plot;	  /* see struct fault_model */
	uint32_t attacks; /* of PRESET_ATTACKS: mask of enum strategy_kind; 0: drawn */
	enum sim_workload workload;
	uint32_t value_size_max; /* bytes, of the mix; 0: drawn */
	uint64_t operations;	 /* asked for in all, by all clients; 0: drawn */
	uint64_t steps_max;	 /* events: more is no progress */
	uint64_t load_steps_max; /* further ones under a load without a pause; 0: enough for any */
	uint64_t audit_every;	 /* bursts of a node; 0: 1 */
	const struct sim_script *script;       /* NULL: none */
	const struct sim_surroundings *around; /* NULL: drawn */
	const struct sim_settings *settings;   /* NULL: drawn, or (not `drawn`) as planned */
	/* Optional: runs the time before the horizon itself, by sim_event(), and then sets the
	   horizon. Clients ask for sim->operations without pauses. */
	void (*drive)(struct sim *sim);
	uint64_t grace; /* view timeouts added to the service bound, to tell slow from stuck */
	enum sim_draws draws;
	struct epochs_config epochs;
	bool timed;	 /* clients ask for the time, and replicas differ about it */
	bool drawn;	 /* sizes that the options leave open are drawn from the seed */
	bool conditions; /* they are counted: conditions.h */
	bool paced;	 /* shards are those of a service */
	bool reliable;	 /* links lose nothing: reliable.h */
	bool transport;	 /* nodes run over the transport: sim_transport.h */
	bool real_crypto;
	bool reorder_window;	 /* repair waits for evidence of loss, as in benchmarks */
	bool benchmark;		 /* routing and batch digests are those of benchmarks */
	bool search;		 /* the run is a branch of a search, or repeats one: search.h */
	uint64_t twins_rounds;	 /* of a search that enumerates; else 0 */
	struct diagram *diagram; /* NULL: none; else it takes what `trace` would get */
	FILE *trace;		 /* NULL: none */
	const struct schedule *schedule; /* NULL: drawn from the seed */
	struct schedule *happened;	 /* the faults of single messages are added; NULL: not */
	struct schedule *planned;	 /* what was drawn; NULL: not wanted */
};

struct sim_report {
	bool failed;
	char violation[SIM_TEXT_SIZE];
	uint64_t hash; /* of everything that happened */
	uint64_t events;
	uint64_t delivered; /* datagrams */
	uint64_t virtual_ns;
	uint64_t bursts;
	uint64_t operations; /* answered */
	uint64_t lost;	     /* executed, but the answer had been evicted: the client was told */
	uint64_t executed;   /* requests in the agreed order */
	uint64_t positions;
	uint64_t view_max;
	uint64_t views_failed;		    /* view changes, or views that were given up */
	uint64_t views_healed;		    /* those after the horizon */
	uint64_t flight_peak;		    /* most datagrams under way at once */
	uint64_t settled_ns;		    /* from the horizon until everything was answered */
	bool undecided;			    /* neither search nor witness could judge the history */
	uint64_t faults[FAULT_KINDS_COUNT]; /* how often each struck */
	uint64_t epochs[EPOCHS_COUNTS];
	/* Of PRESET_ATTACKS. */
	uint32_t attacks;	     /* mask of enum strategy_kind */
	uint64_t throughput_percent; /* of that of the same seed without the attack */
	uint64_t journal_percent;    /* the largest restatement, if its batches were full */
	uint64_t wait_ns_max;	     /* of any correct client */
};

/* Pointers from one unit of a node to another: what is given takes a while to be seen. */
struct sim_lane {
	struct sim_unit *taker;
	bool wakes;	 /* the taker; empty parcels are looked for by who lacks one */
	uint64_t number; /* of what was given: draws the delays */
	uint64_t last_ns;
	uint32_t first;
	uint32_t count;
	uint64_t at_ns[PARCELS_MAX];
	void *objects[PARCELS_MAX];
};

enum { SIM_LANES = 4 }; /* of a link between executor and pillar */

/*
 * What one lcore does of a node: all of it, or the executor (unit 0) or one of
 * the pillars (the others). Units are scheduled apart from each other.
 */
struct sim_unit {
	struct sim_node *node;
	uint16_t index;
	struct pillar *pillar; /* NULL: unit 0 */
	struct sim_port *port; /* NULL: it has no transport */
	uint64_t busy_until_ns;
	uint64_t wake_ns;
	uint32_t inbox_first;
	uint32_t inbox_count;
	struct packet *inbox[SIM_INBOX_MAX];
	bool inbox_own[SIM_INBOX_MAX]; /* sent by itself, not over the network */
	uint32_t held_count;	       /* in hand while the unit runs */
	struct packet *held[SHARD_BURST_MAX];
	int64_t envelopes_out;
	uint64_t bursts;
	struct sim_lane lanes[SIM_LANES]; /* of a pillar: its link's */
};

/* An instance of the engine with its surroundings. */
struct sim_node {
	struct sim *sim;
	uint16_t index;
	uint16_t identity; /* a twin has the index of its original */
	bool up;
	bool paused;
	bool absent;  /* it is in another epoch: nothing is open, and no fault strikes it */
	bool correct; /* neither lies nor has a twin */
	uint16_t pillars_count;
	struct sim_unit *units;	   /* 1 + pillars_count */
	struct sim_unit *bursting; /* the one that runs now, if it has a port */
	uint64_t uplink_free_ns;   /* when all that its ports have emitted has left */
	struct parcel_link links[SIM_PILLARS_MAX];
	struct replica *replica;
	struct client *client;
	struct caller *caller; /* in its place, in an epoch */
	struct shard *sequencer;
	struct workload *workload;
	struct crypto *crypto;
	const struct machine *machine;
	/* The node's clock: local = clock_base + (now - clock_since) * rate / 1024. */
	uint64_t clock_base_ns;
	uint64_t clock_since_ns;
	uint64_t clock_rate;
	uint64_t wall_offset_us; /* by FAULT_WALL_CLOCK */
	uint64_t disk_ns;	 /* by FAULT_SLOW_DISK; 0: the run's usual speed */
	uint32_t idle_count;	 /* bursts in a row that did nothing */
	bool disk_broken;	 /* by FAULT_BROKEN_DISK */
	bool voted;		 /* it has sent a proposal or a vote */
	uint32_t amnesias;	 /* how often it has lost its memory and its disk */
	uint32_t former_lives;
	bool damaged_ever;	/* damage may go unnoticed until a later start */
	bool wrote;		/* its last burst submitted or completed a write */
	uint64_t up_ns;		/* when it last came back; 0: it has never been down */
	uint64_t wake_ns;	/* the earliest of its units' */
	uint64_t deferred_ns;	/* when the last message of reliable_defer() arrives */
	bool forgets;		/* it went down and will have lost its memory */
	bool unplugged;		/* likewise, and what its disk had not written */
	bool damaged;		/* likewise, and its disk is damaged when it comes back */
	struct disk_fake *disk; /* with --data */
	bool recovering;	/* it came back without memory, and is itself again when ... */
	uint64_t recovered; /* ... each instance has said so; of quorum: it executed beyond this */
	bool hasty;	    /* a tentative answer was in its last burst */
	uint64_t sends;	    /* so far: numbers the lies */
	bool roused;	    /* its last burst was not of other liars' messages alone */
	bool persists;	    /* the lie that it is making is a FAULT_PERSISTENT one */
	uint64_t persisted_ns; /* when it last invented such a lie */
	uint64_t adoptions;    /* states that it has taken from others, as invariants.c last saw */
	uint64_t adopted;      /* the position of the last one */
	uint32_t old_count;
	struct packet *old[SIM_OLD_MAX]; /* what a liar sent or saw before */
};

enum { SIM_KEPT_MAX = 4096 };

/* A message that FAULT_KEPT holds back. */
struct sim_kept {
	uint32_t fault; /* its place in the schedule */
	struct arrival arrival;
};

/* Where the schedule's steps are: see struct fault. */
struct sim_steps {
	uint8_t begun; /* the last one that has begun */
	uint32_t next; /* the first fault of the next one, in the schedule; NONE: there is none */
	uint64_t cued_ns;   /* when its cue was given; FAULT_NEVER: not yet */
	uint64_t executed;  /* when the last one began: the highest position, ... */
	uint64_t transfers; /* ... and states that had been fetched */
	replica_set lost;   /* replicas that are gone for good by now, or lie */
	bool any;	    /* there are some */
	bool quiet;	    /* clients ask for nothing new */
};

/* How long clients have waited after the horizon: sim_service.c. */
struct sim_service {
	uint64_t answered;    /* operations so far */
	uint64_t answered_ns; /* the last answer, or the last moment without an open request */
	uint64_t ready_ns;    /* the same, or the last moment at which a replica was catching up */
	uint64_t
	    current_ns;	    /* the horizon, or the last moment at which a replica was catching up */
	uint64_t looked_ns; /* when each client's wait was last judged */
	uint64_t excused;   /* view timeouts that a documented limit of the mode adds */
	uint64_t leapt_ns;  /* the sum of the timer clocks' leaps */
	uint64_t laggard_ns;  /* how long a degraded replica's transfer may be awaited */
	uint64_t broken_view; /* the view that was under way at the horizon */
	uint64_t broken_ns;   /* how long it has lasted since, while a liar was a backup */
	uint64_t views_sum;   /* of the instances at the horizon, */
	bool split;	      /* and whether a correct replica had left one of those views */
	bool overflowed;      /* after the horizon, a shrunk receive queue has lost a request */
	replica_set impaired; /* nodes that are up but may be unable to lead, mask */
	uint64_t timed_ns;    /* when `views` were last looked at; here, times include the leaps */
	uint64_t longest_ns;  /* of the views before the horizon in which clients have waited */
	struct sim_timed_view {
		uint64_t number;
		uint64_t began_ns;
	} views[LIMIT_INSTANCES];
};

enum { SIM_RERUN_TYPES = MESSAGE_PROTOCOL + 32, SIM_RERUN_AGES = 8 };

/* Of one sender and type. */
struct sim_said {
	struct packet *packets[PREEMPT_AGES];
	replica_set told;    /* have had a replay, and get no other ... */
	uint64_t next_ns;    /* ... before this time */
	uint64_t reflect_ns; /* when its former life's is next due at the sender */
};

/* What liars replay on one link. */
struct sim_overheard {
	struct packet *packet;
	uint64_t next_ns; /* when `count` starts over */
	uint32_t count;
};

/* The last question that a liar has copied to one replica. */
struct sim_mirror {
	uint16_t liar;
	uint16_t victim;
	uint64_t until_ns; /* answers are passed on */
};

/* The messages that all liars have collected: lie_rerun.c. */
struct sim_reruns {
	struct packet *packets[SIM_RERUN_TYPES][SIM_RERUN_AGES];
	uint64_t counts[SIM_RERUN_TYPES];
	uint64_t next_ns;			  /* the earliest time of the next replay */
	struct sim_said (*said)[SIM_RERUN_TYPES]; /* by replica; NULL: nothing yet */
	struct sim_mirror *mirrors;		  /* likewise */
	struct sim_overheard *overheard;	  /* by sender and receiver */
};

/* Memory that nodes have given back. A fork pays for each page that is mapped or written anew. */
struct sim_spares {
	void **envelopes;
	uint32_t count;
	uint32_t capacity;
	struct replica *replica;
};

struct sim {
	struct epoch *epoch; /* NULL: the run has no epochs; else this is one of them, ... */
	struct sim *root;    /* ... and that is the run */
	struct sim_reruns reruns;
	struct sim_spares spares;
	struct schedule cued; /* a swarm's steps, which join `schedule` as they begin */
	struct sim_service service;
	const struct sim_config *config;
	struct sim_report *report;
	struct options options;
	struct plan plan;
	struct sim_surroundings around;
	uint64_t operations; /* asked for in all: of large clusters, fewer */
	uint64_t steps_max;
	uint64_t now_ns;
	uint64_t hash;
	uint16_t replicas_count;
	uint16_t clients_count;	   /* client nodes */
	uint16_t sequencers_count; /* behind those */
	uint16_t nodes_count;	   /* twins included */
	struct sim_node *nodes;
	int16_t twin_of[SIM_NODES_MAX]; /* the next node with the same identity, or -1 */
	uint16_t slot_clients[SIM_SLOTS_MAX];
	struct network network;
	struct sim_network *modelled; /* of --network; else NULL */
	struct schedule schedule;
	uint32_t schedule_next;		 /* the first that has not started */
	uint32_t active[SIM_ACTIVE_MAX]; /* faults that have started and not ended */
	uint32_t active_count;
	uint64_t fault_edge_ns;	 /* when the next fault starts or ends */
	struct sim_steps steps;	 /* faults that wait for each other */
	uint64_t *explicit_keys; /* hashed: messages that a MESSAGE fault names */
	uint32_t *explicit_faults;
	uint32_t explicit_mask;
	bool explicit_only; /* single messages are named: the drawn faults of messages are off */
	uint64_t link_sent[SIM_NODES_MAX][SIM_NODES_MAX];
	uint64_t link_last_ns[SIM_NODES_MAX][SIM_NODES_MAX];
	replica_set liars;     /* nodes that lie now or later, twins too */
	replica_set core;      /* replicas that must be live and equal in the end */
	struct sim_kept *kept; /* what FAULT_KEPT holds back */
	uint32_t kept_count;
	uint64_t view_common;	  /* the highest that f + 1 correct replicas have come to, ... */
	uint64_t viewed_ns;	  /* ... and when */
	uint64_t view_healed;	  /* the highest view at the horizon */
	uint64_t served;	  /* the highest position, ... */
	uint64_t served_view;	  /* ... and the highest view when it was executed */
	uint64_t answered_healed; /* operations, likewise */
	bool hushed;		  /* after the horizon, nobody asks until all have recovered */
	bool disturbed;		  /* somebody lies, or bits flip: bad messages are to be expected */
	struct oracle oracle;
	jmp_buf escape;
	uint8_t *scratch;      /* where liars write */
	uint32_t message_room; /* bytes there: of the largest message, in segments or not */
	uint32_t client_result_size_max; /* bytes that clients have room for; 0: as planned */
	uint32_t loops_max;		 /* see struct shard_config */
	uint64_t late_ns;		 /* a liar sends what is sent now so much later */
	uint64_t lane_ns; /* what one unit tells another is seen after up to so long */
	struct executor_observer observers[SIM_NODES_MAX];
};

/* One run. The report says whether a promise was broken. */
void sim_run(const struct sim_config *config, struct sim_report *report);

/* Ends the run with a violation. */
[[noreturn]] void sim_fail(struct sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Begins and ends one epoch of a run. */
void sim_open(struct sim *sim);
void sim_close(struct sim *sim);

/* What the protocol promises to survive, among the nodes of this run. */
struct fault_model sim_fault_model(const struct sim *sim);
/* From the horizon: runs until all is answered, and in a bounded run until all have recovered. */
void sim_serve(struct sim *sim);
/* Runs until the replicas of the core have executed the same. */
void core_settle(struct sim *sim);
/* Both; then judges the whole run. */
void sim_loop(struct sim *sim);

/* The time of the next event; FAULT_NEVER. */
uint64_t sim_next_ns(const struct sim *sim);
/* Runs the next event. False: there is none until `until_ns`. */
bool sim_event(struct sim *sim, uint64_t until_ns);
/* Judges the bound on the time without service; called before each event. */
void sim_service_follow(struct sim *sim);
/* Drops a datagram that finds its receive queue full. */
void sim_service_overflow(struct sim *sim, const struct arrival *a);
uint64_t sim_answers_count(const struct sim *sim);
/* That bound in view timeouts, with so many faulty nodes and timeouts that have not grown. */
uint64_t sim_service_timeouts(uint32_t faulty);
/* The leader of the first instance, in the highest view that f + 1 correct replicas reached. */
uint16_t sim_leader(const struct sim *sim);
/* The leader of that view; where leaders are elected, the latest one that a replica knows. */
uint16_t sim_leader_of(const struct sim *sim, uint64_t view);

/* The types of messages without which views change, but nothing commits. */
uint32_t sim_normal_case(const struct sim *sim);

static inline uint32_t
sim_type_mask(uint8_t type)
{
	return type < MESSAGE_PROTOCOL ? 0 : 1u << (type - MESSAGE_PROTOCOL);
}

/* Ends and starts the faults that are due. */
void faults_turn(struct sim *sim);
void node_down(struct sim_node *node);
/* A fault that begins now; returns its place in the schedule, which stays. */
uint32_t sim_fault_add(struct sim *sim, const struct fault *fault);
/* Ends one that has begun. */
void sim_fault_end(struct sim *sim, uint32_t index);

/* Adds a word to the hash of the run. */
static inline void
sim_note(struct sim *sim, uint64_t word)
{
	sim->hash = (sim->hash ^ word) * 0x9e3779b97f4a7c15ull;
	sim->hash ^= sim->hash >> 32;
}

/* 64 bits for one decision: they follow from the seed and these alone. */
static inline uint64_t
sim_draw(const struct sim *sim, uint64_t what, uint64_t number)
{
	return random_mix(random_mix(sim->config->seed ^ what * 0xd6e8feb86659fd93ull) +
			  number * 0x9e3779b97f4a7c15ull);
}

static inline bool
sim_chance(uint64_t word, uint64_t in_a_thousand)
{
	return word % 1000 < in_a_thousand;
}

/* ---- sim_steps.c: faults that wait for each other ------------------------- */

enum { SIM_STEP_NONE = INT32_MAX };

/* Before the run: finds the first one. */
void steps_open(struct sim *sim);
/* Something has happened: is it what the next step waits for? */
void steps_follow(struct sim *sim);
/* Begins those whose time has come; `begin` does it for each fault. */
void steps_turn(struct sim *sim, void (*begin)(struct sim *sim, uint32_t index));
/* When the next one begins, if nothing else has to happen; FAULT_NEVER. */
uint64_t steps_edge_ns(const struct sim *sim);
/* Would f be exceeded if this began now? */
bool steps_exceed(const struct sim *sim, const struct fault *f);
/* Does it leave sequencers only to replicas that cannot lead, for lack of memory or a majority? */
bool steps_isolate_sequencers(const struct sim *sim, const struct fault *f);

/* ---- sim_draw.c: what the seed says of sizes ------------------------------ */

/* Surroundings, sizes and proofs: what the options leave open is drawn. */
void sim_sizes_draw(struct sim *sim);

/* ---- sim_node.c: nodes --------------------------------------------------- */

void node_open(struct sim *sim, uint16_t index, uint16_t identity, bool restarted);
/* A node that is absent, until node_enter(); node_leave() makes it so again. */
void node_place(struct sim *sim, uint16_t index, uint16_t identity);
void node_enter(struct sim_node *node);
void node_leave(struct sim_node *node);
/* Makes its disk, if it has none. */
struct archive_config node_archive_config(struct sim_node *node, char *error);
/* The power is back: all it knows is what its disk has. */
void node_resume(struct sim_node *node);
void node_close(struct sim_node *node);
/* In this run, a disk takes that long to write, or up to twice as long. */
uint64_t node_disk_ns(const struct sim *sim);
/* Its disk is gone, if it had one; of a closed node. */
void node_disk_lose(struct sim_node *node);
/* The node's own time, and when in ours its clock shows local_ns (FAULT_NEVER: never). */
/* The one whose burst it is, or that is being opened. */
struct sim_node *node_running(void);

/* Before a node is freed: node_running() returns NULL instead of it. */
void node_forget(const struct sim_node *node);
uint64_t node_clock(const struct sim_node *node);
/* The time of day by its host, in microseconds since 1970. */
uint64_t node_wall_us(const struct sim_node *node);
uint64_t node_clock_at(const struct sim_node *node, uint64_t local_ns);
void node_clock_set(struct sim_node *node, uint64_t rate, uint64_t jump_ns);
/* Moves the timer clocks of a mask of nodes forward, as if they had been suspended for so long. */
void sim_clocks_leap(struct sim *sim, replica_set nodes, uint64_t leap_ns);
/* Large messages that are being put together. */
uint32_t node_assemblies(const struct sim_node *node);
/* The highest view that a replica's machines are in. */
uint64_t node_view(const struct sim_node *node);
void node_run(struct sim_node *node);
/* Puts a datagram into an inbox; takes over one reference. */
void node_receive(struct sim_node *node, struct packet *packet);
void node_inbox_clear(struct sim_node *node);
/* What a node sends to itself comes back in its next burst. Takes over one reference. */
void node_loop(struct sim_node *node, const struct send *send, struct packet *packet);
/* A correct replica has left the first view, or given one up where they rotate. */
bool sim_view_moved(const struct sim *sim);

/* A correct replica has run, and is in this view. */
void sim_views_follow(struct sim *sim, uint64_t view);

/* Somebody has lost his memory, and is not himself again. */
bool sim_recovers(const struct sim *sim);
/* Does one of the replica's machines say that it recovers? */
bool sim_node_recovers(const struct sim_node *node);
/* Operations that clients may have asked for by now, and when one more may be. */
uint64_t sim_allowed(const struct sim *sim);
uint64_t sim_allowed_next_ns(const struct sim *sim);
/* plan_make() for sim->plan, with the simulator's defaults unless config.benchmark is set. */
void sim_plan_make(struct sim *sim, const struct plan_input *input);

/* Makes all key pairs, unless that was done. Forks then need not. */
void sim_keys_make(void);
/* The crypto object of an identity; they live as long as the process. */
struct crypto *sim_crypto(const struct sim *sim, uint16_t identity);
const struct crypto_ops *sim_crypto_ops(const struct sim *sim);
/* From now on, objects stay open while those of so many more shapes of a cluster are made. */
void sim_crypto_room(uint32_t shapes_count);
uint16_t sim_sequencers_keyed(const struct sim *sim);
void node_wake(struct sim_node *node);

static inline struct shard *
unit_shard(const struct sim_unit *unit)
{
	const struct sim_node *node = unit->node;
	if (unit->pillar != NULL)
		return unit->pillar->shard;
	if (node->sequencer != NULL)
		return node->sequencer;
	if (node->caller != NULL)
		return node->caller->shard;
	return node->replica != NULL ? node->replica->shard : node->client->shard;
}

/* The node that a bit of send.to means. */
static inline uint16_t
sim_receiver(const struct sim *sim, uint32_t bit)
{
	return (uint16_t)(bit < sim->replicas_count ? bit : bit + sim->clients_count);
}

/* Of a node that is one unit. */
static inline struct shard *
node_shard(const struct sim_node *node)
{
	return unit_shard(&node->units[0]);
}

/* The machine of one of its instances. */
void *node_machine(const struct sim_node *node, uint32_t instance);

/* ---- sim_unit.c: several units of one node --------------------------------- */

/* As unit_wake(); also wakes each unit to which the burst has reported through a feed. */
void unit_wake_after_burst(struct sim_unit *unit);

/* The instances whose recovery note waits for the disk, as a mask. */
uint64_t node_unannounced(const struct sim_node *node);

/* Opens the links to the node's pillars; then, once its replica is open, the pillars. */
void links_open(struct sim_node *node);
void units_open(struct sim_node *node, const struct pillar_config *config);
void units_close(struct sim_node *node);
/* When something that another unit gave it can be seen; FAULT_NEVER. */
uint64_t unit_news_ns(const struct sim_unit *unit);
/* Which unit takes the message. */
struct sim_unit *unit_of(struct sim_node *node, const struct packet *packet);
void unit_wake(struct sim_unit *unit);

/* ---- sim_link.c: from a node's transmit to the queue ---------------------- */

/* Sends one message to one identity (a replica) or node (a client's), through the faults. */
void link_send(struct sim_node *from, uint16_t to, struct packet *packet);
void link_explicit_build(struct sim *sim);
/* Lets go what a FAULT_KEPT has held back. */
void link_release(struct sim *sim, uint32_t fault);

/* The same, to one node, which is another than the sender. Takes over one reference. */
void link_pass(struct sim *sim, uint16_t from, uint16_t to, struct packet *packet);
/* The same for what leaves a transport, which meets only the faults of packets. */
void link_emit(struct sim *sim, struct sim_passage passage);

/* ---- lie.c: what liars make of their messages ----------------------------- */

/* A message taken apart in the simulation's scratch memory, to be changed and sealed again. */
struct lie_letter {
	struct message_header *header;
	uint8_t *body;
	uint32_t body_size;
	uint32_t body_room;
	uint8_t flags; /* enum send_flags */
	uint8_t proof; /* as the engine seals it: a Merkle proof without its depth */
};
/* False: it cannot be taken apart. */
bool lie_open(const struct sim *sim, struct lie_letter *letter, const void *data, uint32_t size);
/* Sealed with the node's own keys, for a replica or the client of a slot. */
struct packet *lie_seal(
    struct sim_node *node, struct lie_letter *letter, uint16_t to, uint16_t client);

/* Sends a message in one piece, or in segments of an id of their own. Takes over one reference. */
void lie_send_whole(struct sim_node *node, uint16_t to, struct packet *p);
/* Changes a message that will have its sender's trusted counter, before it is sealed. */
void lie_counted(struct sim_node *node, struct send *send);
/* True: the send was replaced; nothing more is to be done with it. */
bool lie_send(struct sim_node *node, const struct send *send);
/* A large message that was sealed just now: receivers that are told something else are struck
   from send->to, or it is changed in place. */
void lie_send_large(struct sim_node *node, struct send *send);
/* lie_batch.c: makes another batch of one in place. False: it is none. */
struct lie_body {
	uint8_t *bytes; /* aligned to 8 */
	uint32_t size;
	uint32_t room;
};
bool lie_batch(
    const struct sim *sim, struct lie_body *body, const struct packet *other, uint64_t word);
/* Where a batch begins in a message's body; at or beyond its end: it holds none. */
uint32_t lie_batch_at(const struct sim *sim, const struct message *m);
/* lie_batch() of the batch in a letter, which may stand behind other things. */
bool lie_letter_batch(const struct sim_node *node, struct lie_letter *letter,
    const struct packet *other, uint64_t word);
void lie_generate(struct sim_node *node, const struct fault *fault, uint64_t number);
/* The same, of what the protocol's own struct sim_lies writes. */
void lie_invent(struct sim_node *node, const struct fault *fault, uint64_t number);
/* What a client under FAULT_ASIDE does when replicas come to a view. */
void lie_aside(struct sim_node *node, uint64_t view);
/* Does a burst that `node` has taken give it occasion to invent something, if it lies? */
bool lie_is_roused(const struct sim_node *node, const struct datagram *list, uint32_t count);
/* What the liar sent or saw before, of a type; NULL: none. `word` chooses. */
const struct packet *lie_old(const struct sim_node *node, uint8_t type, uint64_t word);
void lie_remember(struct sim_node *node, struct packet *packet);
/* lie_rerun.c: collects a message that a liar has seen; replays what is due; releases all. */
void lie_rerun_note(struct sim *sim, struct packet *packet);
void lie_rerun(struct sim_node *node, const struct fault *fault);
void lie_rerun_free(struct sim *sim);
/* For FAULT_PREEMPT and FAULT_REFLECT: a message leaves; a node restarts. */
void lie_preempt(struct sim *sim, const struct sim_passage *passage);
void lie_preempt_restart(const struct sim_node *node);
/* For FAULT_MIRROR, FAULT_CHASE and FAULT_REPLAY_FLOOD: a message leaves. */
void lie_mirror(struct sim *sim, const struct sim_passage *passage);
void lie_chase(struct sim *sim, struct sim_passage *passage);

/* ---- sim_trace.c ---------------------------------------------------------- */

void trace_message(
    struct sim *sim, uint16_t from, uint16_t to, const struct packet *packet, const char *verdict);
/* The node's name in traces: r0, c0, s0; t0, t0.2 and so on for the twins of r0. */
struct nodes_text trace_node_name(const struct sim *sim, uint16_t node);
void trace_fault(struct sim *sim, const struct fault *f, bool begins);
void trace_note(struct sim *sim, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Of a journal's buffer: two of the largest records, so that the journal is often full. */
static inline uint32_t
sim_block_size(const struct sim *sim, uint32_t record_size)
{
	bool raised = sim->around.journal_roomy && 2 * record_size < PLAN_BLOCK_SIZE_MIN;
	return raised ? PLAN_BLOCK_SIZE_MIN : 2 * record_size;
}

#endif
