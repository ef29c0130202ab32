/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The contract of a protocol: two pure state machines, the replica's and the
 * client's, that read no clock, allocate nothing, wait for nothing, draw no
 * randomness and cannot fail. Same state and event, same bytes out. A machine
 * belongs to one shard, on one core.
 */
#ifndef OSKR_ENGINE_PROTOCOL_H
#define OSKR_ENGINE_PROTOCOL_H

#include "engine/api/claims.h"
#include "engine/api/outbox.h"
#include "engine/api/peers.h"
#include "engine/api/quorum.h"
#include "engine/api/result.h"
#include "engine/api/timing.h"

#define TIME_NEVER UINT64_MAX

enum { LEADER_UNKNOWN = UINT16_MAX };
enum { PROTOCOL_SETTINGS_MAX = 8 };

/* How a batch may be hashed: engine/api/outline.h. All replicas must agree. */
enum batch_digest { BATCH_DIGEST_WHOLE, BATCH_DIGEST_OUTLINE, BATCH_DIGEST_STRIPED };

/* What both halves of a protocol are told at the start; see also machine.retime. All sizes are
 * bytes. */
struct protocol_config {
	uint32_t cluster;
	uint8_t protocol;    /* index in the registry */
	bool batch_adaptive; /* close a batch as soon as the window has room */
	uint16_t replicas_count;
	uint16_t
	    sequencers_count; /* nodes that number requests: bits of `to` behind the replicas' */
	uint16_t faults;      /* f */
	uint16_t self;	      /* replica index; in a client: its node's number among clients */
	uint16_t instance;    /* this machine's, of instances_count */
	uint16_t instances_count;
	uint16_t slot_first;   /* client half: its slots are slot_first .. + slots_count - 1 */
	uint32_t slots_count;  /* replica half: all slots of the cluster, from 0 */
	uint8_t request_proof; /* enum proof_kind of each kind of message */
	uint8_t protocol_proof;
	uint8_t reply_proof;
	uint8_t sequencer_proof; /* of one that has a key */
	bool restarted;		 /* this replica ran before and has lost its memory */
	bool durable;		 /* it has a journal: engine/disk/durable.h */
	bool benchmark; /* it keeps no data, so it is never upgraded beside an older release */
	uint8_t batch_digest;	   /* enum batch_digest */
	bool requests_to_all;	   /* client: each request goes to all replicas, with BFT_TO_ALL */
	uint32_t batch_count_max;  /* requests */
	uint32_t batch_size_max;   /* a whole batch, BATCH_TIME_SIZE included */
	uint32_t window;	   /* batches open at once */
	uint32_t request_size_max; /* a request message, proof included */
	uint32_t result_size_max;
	uint32_t checkpoint_interval; /* batches between two checkpoints (K) */
	bool tentative;		      /* execute what is prepared; commit later */
	bool reads;		      /* read-only operations are not ordered */
	bool watch_primary; /* a primary that is much slower than others were is replaced */
	bool stable_leader; /* where leaders rotate by themselves: they stay until they fail */
	bool
	    leaders_together; /* all instances begin with the same leader, not each with the next */
	bool lanes;	      /* consensus orders cuts of data lanes: protocols/bft/lanes/ */
	bool wait_all;	      /* where answers may be few: only those of all replicas count */
	uint64_t view_timeout_ns; /* a request known and not executed for so long: a new view */
	uint64_t batch_timeout_ns;
	uint64_t round_trip_ns; /* the longest between two nodes; 0: a local network */
	uint64_t reorder_ns;	/* protocols/common/reorder.h; 0: repair never waits for evidence */
	uint64_t retry_ns;	/* a client asks again after so long */
	uint64_t timestamp_first; /* client: its requests' timestamps are above this */
	uint64_t nonce; /* replica, sequencer: random at each start, and no secret; 0 in tests */
	uint64_t jitter_seed; /* replica: differs between replicas and starts, in simulations too */
	bool byzantine;	      /* up to f replicas may lie */
	bool timed;	      /* client: its operations need the time that all replicas agree on */
	uint32_t held_max; /* requests, or a client's results, held at once; 0: as memory allows */
	bool batches_alternate;	     /* large ones take half of the clients: requests_fill_half() */
	uint8_t table_halvings;	     /* see protocol_table(); 0 outside simulations */
	uint32_t large_batch_stride; /* only one slot in so many has the full size; 0: all */
	uint32_t settings[PROTOCOL_SETTINGS_MAX]; /* the values of protocol.settings */
	const struct peers *const *peers;	  /* read it by protocol_peers() */
	struct timing_rule timing_rule;
	uint16_t repliers_count;       /* replicas that answer a first transmission; 0: all */
	const struct sharing *sharing; /* protocols/common/cell.h; NULL outside the testbed */
};

/* How much of a table of constant capacity is used. A search shrinks it, so that it gets full. */
static inline uint32_t
protocol_table(const struct protocol_config *config, uint32_t capacity)
{
	return ((capacity - 1) >> config->table_halvings) + 1;
}

static inline void
protocol_retime(struct protocol_config *config, const struct timing *timing)
{
	config->round_trip_ns = timing->round_trip_ns;
	config->view_timeout_ns = timing->view_timeout_ns;
	config->retry_ns = timing->retry_ns;
	config->reorder_ns = timing->reorder_ns;
	config->window = timing->window;
}

/* The table of the core that runs the machine. It changes between steps. NULL: there is none. */
static inline const struct peers *
protocol_peers(const struct protocol_config *config)
{
	return config->peers != NULL ? *config->peers : NULL;
}

enum event_type {
	EVENT_MESSAGE,	/* every claim about it that is not optional has been proven */
	EVENT_TIMEOUT,	/* now >= the deadline that the machine asked for */
	EVENT_EXECUTED, /* replica: (a slice of) a delivered batch has been executed */
	EVENT_STATE,	/* replica: the state is now that of `state.seq`, as a delivery asked */
	EVENT_SUBMIT,	/* client: the workload asks for an operation */
	/*
	 * replica: before the first burst, a message out of the journal: what was given to
	 * outbox_keep() before the crash, in that order. It counts as said, or accepted; nothing
	 * is sent or kept.
	 */
	EVENT_REMEMBERED,
};

/* A slice of what the executor did; a large batch comes in several. */
struct executed {
	uint64_t seq; /* of the batch; 0 when a recalled reply */
	const struct result *results;
	const uint8_t *state_digest32; /* NULL unless a checkpoint was taken, with `last` */
	uint32_t results_count;
	bool last; /* the batch is done, and its memory is the protocol's again */
};

/* How long a state transfer awaits an answer, unless its peer has proven to be slower. */
#define TRANSFER_TIMEOUT_NS_MAX 1000000000ULL

/*
 * Where the state is now. Batches that were delivered and not reported as
 * executed have been forgotten: the next one to deliver is seq + 1.
 */
struct moved {
	uint64_t seq;
	const uint8_t *state_digest32; /* of a checkpoint there; NULL: none is kept there */
	const void *bookmark;	       /* the last one delivered up to there, by this instance */
	bool done; /* false: it could not be done (history gone, transfer given up), seq is
		      where the state stands all the same */
};

/* An operation for a slot that has none outstanding. */
struct submit {
	const uint8_t *op; /* valid during the step */
	uint32_t op_size;
	uint16_t slot;
	bool read_only;
	bool system;	    /* it has REQUEST_SYSTEM */
	uint64_t timestamp; /* above all that this machine has used for the slot; 0: the next one */
};

struct event {
	enum event_type type;
	uint64_t now_ns;       /* the clock of all timers; where it began means nothing */
	uint64_t wall_us;      /* replica: the time of day by its own host, in microseconds since
				  1970; 0: unknown. For batches alone (engine/api/batch.h) */
	uint64_t paused_ns;    /* MESSAGE, TIMEOUT: all the time that now_ns has left out */
	uint64_t frontier;     /* highest seq delivered by any sibling instance, but for fillers */
	const bool *holds;     /* MESSAGE: the result of each claim that screen() added, in order */
	uint32_t claims_count; /* MESSAGE: how many those are */
	uint32_t held_ms;      /* MESSAGE: how long a long execution may have held it up */
	union {
		const struct message *message; /* MESSAGE, REMEMBERED */
		struct executed executed;
		struct moved moved;
		struct submit submit;
		uint64_t
		    transferred; /* TIMEOUT: grows while a state transfer advances; 0: unknown */
	};
};

enum verdict { VERDICT_DROP, VERDICT_STEP };

/* Numbers with names, for the summary, the results and the telemetry. */
enum { FIGURES_MAX = 48 };

struct figure {
	const char *name; /* static */
	uint64_t value;
	bool adds_up; /* a count, summed over instances; else the largest is shown */
};

struct figures {
	uint32_t count;
	struct figure list[FIGURES_MAX];
};

static inline void
figures_add(struct figures *figures, const char *name, const uint64_t *value, bool adds_up)
{
	check(figures->count < FIGURES_MAX);
	figures->list[figures->count++] =
	    (struct figure){name, __atomic_load_n(value, __ATOMIC_RELAXED), adds_up};
}

/* What a replica cannot order requests without, and does not have. */
enum machine_lack { LACKS_NOTHING, LACKS_LEADER, LACKS_SEQUENCER };

/*
 * Timers. deadline() is asked after the messages of a burst have been stepped:
 * a machine that wants to act once a burst (to close a batch, say) asks for a
 * time that has passed. What has arrived is always handled before a timer.
 */
struct machine {
	uint32_t sends_per_step; /* upper bounds of a step on MESSAGE, TIMEOUT or SUBMIT; */
	uint32_t large_per_step; /* a step on EVENT_EXECUTED adds one send a result */
	uint32_t deliveries_per_step;
	uint32_t completions_per_step;
	uint32_t keeps_per_step; /* messages for the journal, in any step */
	/* A faulty leader can make restate() write up to two batches for each slot. */
	bool restates_rivals;
	/* Optional, with a journal: slots above the last ones that its log has room for, which
	   hold no requests. */
	uint32_t (*slots_spare)(const struct protocol_config *config);
	/* Optional: journal bytes of the largest restatement, or 0 if the log's slots bound it. */
	uint64_t (*restated_size)(const struct protocol_config *config);

	/* Upper bound of the claims that screen() adds for one message. */
	uint32_t (*claims_per_message)(const struct protocol_config *config);
	/* Optional: bytes of the largest message of the protocol's own, beside batches. */
	uint32_t (*message_size_max)(const struct protocol_config *config);
	/* Optional: bytes that a proposal's body has beside its batch. */
	uint32_t (*proposal_head_size)(const struct protocol_config *config);
	uint32_t reply_head_size; /* bytes that a reply's body has before the result */
	/* Bytes of state, taken zeroed and aligned to 64 by the engine. */
	size_t (*size)(const struct protocol_config *config);
	void (*init)(void *self, const struct protocol_config *config);
	/*
	 * Optional, between steps: the measured round trip has changed, and these values replace
	 * the configured ones. They differ between nodes, so safety must not depend on them.
	 */
	void (*retime)(void *self, const struct timing *timing);
	/* Pure. Lists what must be true of `m`, by monotone facts only; drops what is useless. */
	enum verdict (*screen)(const void *self, const struct message *m, struct claims *claims);
	/* The state machine. Reads no clock, makes no call out, cannot fail. */
	void (*step)(void *self, const struct event *event, struct outbox *out);
	/* Earliest time of EVENT_TIMEOUT, or TIME_NEVER. */
	uint64_t (*deadline)(const void *self);
	/* Checks every invariant; the simulator calls it after bursts. */
	void (*audit)(const void *self);
	/* The view that this machine is in: for statistics. */
	uint64_t (*view)(const void *self);
	/*
	 * Replica whose leader does not follow from the view: the leader of its view, or
	 * LEADER_UNKNOWN. Any thread may ask. Callers use machine_leader().
	 */
	uint16_t (*leader)(const void *self);
	/*
	 * Replica, optional: the operator asks it to hand leadership to `successor`, or to any
	 * replica (LEADER_UNKNOWN). Called between steps, on the machine's core. The machine
	 * records the request and acts on it through deadline(). A replica that does not lead
	 * ignores it.
	 */
	void (*step_down)(void *self, uint16_t successor);
	/* Replica with peers: what it lacks at the moment. Between views that is a leader. */
	enum machine_lack (*lacks)(const void *self);
	/* Replica with peers: it has lost its memory, and does not vote yet. */
	bool (*recovering)(const void *self);
	/* Optional: what else people want to see of it. Any thread may ask. */
	void (*figures)(const void *self, struct figures *figures);
	/*
	 * Replica with a journal, optional: gives it once more, by outbox_keep(), what this replica
	 * stands by, so that all before can go. With part 0 what concerns no slot (its view, ...),
	 * with 1, 2, ... a slot each or so, of those above the stable checkpoint; keeps_per_step
	 * messages at most. False: there is no such part, nor a later one. Part 0 alone follows
	 * each stable checkpoint; all parts follow each other, with no step between them, before
	 * each truncation of the journal. Also called just to measure the parts. NULL: every record
	 * is a delivered batch, which is needed until a snapshot covers it.
	 */
	bool (*restate)(const void *self, uint64_t part, struct outbox *out);
	/* Optional, after replay: are executed batches missing between snapshot and journal? */
	bool (*has_gap)(const void *self);
	/*
	 * Optional, after replay, for a backup of one replica: sets `batch` and `batch_size` to
	 * what it has accepted for slot d->seq, committed or not. False: nothing. NULL: replay
	 * executes all. It may also set `checkpoint` and the expected `digest`, or `diverged`.
	 */
	bool (*accepted)(const void *self, struct delivery *d);
	/* Optional, likewise: the view by which an election would rank its log. NULL: view(). */
	uint64_t (*log_view)(const void *self);
	/* Optional: how many parts follow a stable checkpoint. UINT64_MAX: compact at the start. */
	uint64_t (*restate_first)(const void *self);
	/*
	 * Replica with a trusted counter and a journal: the value given last, by what it remembers;
	 * UINT64_MAX: it has lost that, and takes no part any more. What it says by its counter
	 * stands, so of a fetched state it hears when that is on disk.
	 */
	uint64_t (*counter)(const void *self);
	/* Client half only: messages sent again because an answer was late. */
	uint64_t (*retransmissions)(const void *self);
};

/* The leader of instance 0 as its machine `self` sees it, or LEADER_UNKNOWN. */
static inline uint16_t
machine_leader(const struct machine *machine, const void *self, uint32_t replicas_count)
{
	if (machine->leader != NULL)
		return machine->leader(self);
	return (uint16_t)(machine->view(self) % replicas_count);
}

/* ---- How a protocol describes itself: protocols/NAME/describe.c ---------------------------- */

enum protocol_flags {
	PROTOCOL_REPLIES_SIGNED = 1 << 0, /* replies are signed unless asked otherwise */
	PROTOCOL_SPECULATIVE = 1 << 1,	  /* one instance only; all replicas' replies are an
					     answer */
	PROTOCOL_SINGLE = 1 << 2,	  /* not replicated: f is of no use */
	PROTOCOL_VOTES_SIGNED = 1 << 3,	  /* certificates are made of them, whatever --auth says */
	PROTOCOL_DURABLE = 1 << 4,   /* its replica can have a journal: engine/disk/durable.h */
	PROTOCOL_SEQUENCED = 1 << 5, /* a sequencer numbers its requests, ... */
	PROTOCOL_SEQUENCER_KEYED = 1 << 7, /* ... and has keys: requests are for it alone */
	PROTOCOL_STAMPS_BATCHES = 1 << 8,  /* its sequencer can give several one number */
	PROTOCOL_TRUSTED = 1 << 6, /* each replica has a trusted counter: with it f of exactly
				      2f + 1 may lie, and nobody may lose its memory */
	PROTOCOL_REQUESTS_SIGNED = 1 << 9, /* requests are signed unless asked otherwise */
	PROTOCOL_READS_DEFAULT = 1
				 << 10, /* a durable store has --read-only unless asked otherwise */
	PROTOCOL_BOUNDS_INTERVAL = 1 << 11, /* its leader heeds config.large_batch_stride */
	/* All replicas propose in every round. A round needs a quorum's proposals, and a request
	   may be in several. Requests cannot have MACs. */
	PROTOCOL_DAG = 1 << 12,
	PROTOCOL_OUTLINES = 1 << 13, /* it locates its batches: protocols/common/outlines.h */
	/* Services and journals have outlines too. This cannot change once data is stored. */
	PROTOCOL_OUTLINES_STORED = 1 << 14,
	PROTOCOL_LANES = 1 << 15, /* it always runs on data lanes */
};

enum tolerance { TOLERATES_NOTHING, TOLERATES_CRASHES, TOLERATES_BYZANTINE };

/* Options that only some protocols implement. The others refuse them. */
enum protocol_options {
	ACCEPTS_INSTANCES = 1 << 0,
	ACCEPTS_PILLARS = 1 << 1,
	ACCEPTS_READ_ONLY = 1 << 2,
	ACCEPTS_TENTATIVE = 1 << 3,
	ACCEPTS_WATCH_PRIMARY = 1 << 4,
	ACCEPTS_STABLE_LEADER = 1 << 5,
	ACCEPTS_WAIT_ALL = 1 << 6,
	ACCEPTS_ROUTING = 1 << 7,
	/* Several instances, also on pillars, but in benchmarks only. Each has a bookmark. */
	ACCEPTS_BENCHMARK_INSTANCES = 1 << 8,
};

/* A message type in a mask of struct protocol_traits: MESSAGE_ORDERED, or a protocol's own. */
#define TYPE_BIT(type)	 (1u << ((type)-MESSAGE_PROTOCOL))
#define TYPE_BIT_ORDERED (1u << 31)

/*
 * What a protocol's messages mean. The simulator aims faults by it, and its oracle holds replicas
 * to it. All protocols need type_name and types_end. One whose views advance without failures
 * also needs rotates and leader. A type or mask of 0 means that there is none.
 */
struct protocol_traits {
	const char *(*type_name)(uint8_t type); /* from MESSAGE_PROTOCOL on; NULL: no such type */
	uint8_t types_end;			/* the last type, plus 1 */
	uint8_t leader_type;			/* a leader's proposal */
	uint8_t vote_type;			/* the first answer to a proposal */
	uint8_t timeout_type;	 /* its sender votes no more in that view or an earlier one */
	uint8_t checkpoint_type; /* seq has one digest at all correct replicas */
	uint8_t lanes_type;	 /* the first message of data lanes; it may lie beyond types_end */
	bool rotates;		 /* views also advance when nothing fails */
	uint8_t final_type;	 /* a replica never sends both this and timeout_type for one view */
	enum quorum_kind certificate; /* the signers of one; 0: QUORUM_OF_BYZANTINE */
	uint32_t slot_votes;	      /* a replica sends one digest per (type, view, seq) */
	uint32_t view_votes;	      /* a replica sends one seq and digest per (type, view) */
	/* Losing [0] hides a slot from a replica; losing [1] hides only its commit. */
	uint32_t stages[2];
	/* Without these nothing commits, but views change; 0: stages[0], proposals and votes. */
	uint32_t batches;
	uint32_t leaving; /* the sender leaves its view */
	uint32_t alarm;	  /* f + 1 of these make the receiver leave its view */
	/* The leader of a view; NULL: it is elected (machine.leader), or there is none. */
	uint16_t (*leader)(const struct protocol_config *config, uint16_t instance, uint64_t view);
};

/* A rule that `sim-mutants --break NAME` switches off: protocols/common/mutant.h. */
struct protocol_rule {
	const char *name; /* NULL ends a list */
	unsigned number;
	const char *options; /* of the simulator, under which random seeds notice it */
};

/* machine.has_gap for tools that run no replica: it sees only the headers in a journal. */
struct protocol_survey {
	size_t size; /* bytes of `self`, zero at first */
	void (*add)(void *self, const struct message_header *header);
	bool (*has_gap)(const void *self, uint64_t snapshot_position);
};

/* An option of one protocol: --set NAME=N. Clients in liboskr always see the default. */
struct protocol_setting {
	const char *name; /* lower-case letters, digits and dashes; NULL: an unused row */
	const char *help;
	uint32_t min;
	uint32_t max;
	uint32_t initial; /* the default */
};

/* Programs check it when they start: config/description.h. */
struct protocol {
	const char *name;
	const char *alias;	 /* another accepted spelling, or NULL */
	const char *title;	 /* the name in the literature */
	const char *description; /* one phrase for --help and reports */
	const char *page;	 /* of the manual, relative to the repository */
	enum tolerance fault_model;
	uint16_t replicas_per_fault; /* n >= replicas_per_fault * f + replicas_base */
	uint16_t replicas_base;
	enum quorum_kind quorum;       /* replicas needed to make progress */
	enum quorum_kind reply_quorum; /* matching replies on a client's fastest path */
	uint32_t flags;		       /* enum protocol_flags */
	uint32_t accepts;	       /* enum protocol_options */
	uint32_t window_default;       /* of --window; 0: the general one */
	/* From a client's request to its answer, in the normal case and with default options. */
	uint8_t message_delays;
	uint8_t message_delays_paper;
	const char *departure; /* from the paper, in one phrase, if it affects figures; or NULL */
	const struct machine *replica;
	const struct machine *client;
	const struct machine *sequencer; /* NULL: it needs none */
	struct protocol_traits traits;
	const struct protocol_rule *rules;			 /* optional */
	const struct protocol_survey *survey;			 /* optional */
	struct protocol_setting settings[PROTOCOL_SETTINGS_MAX]; /* optional */
	/*
	 * Not 0: the feature version that adds this setting. From then on `oskr` gives stores its
	 * maximum, unless told otherwise. Older data was written with its default.
	 */
	uint32_t settings_since[PROTOCOL_SETTINGS_MAX];
};

/* The name of any message type under this protocol, or NULL. */
static inline const char *
protocol_type_name(const struct protocol *protocol, uint8_t type)
{
	return type < MESSAGE_PROTOCOL ? message_type_name(type) : protocol->traits.type_name(type);
}

#endif
