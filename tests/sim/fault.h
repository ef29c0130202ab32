/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What goes wrong in a run of the simulator: a list of faults, each a kind, a
 * span of virtual time, whom it strikes and how hard. The list follows from the
 * seed; it can be cut down, written to a file and read back, and every random
 * choice that a fault makes later depends on the seed and the message alone, so
 * that leaving one fault out leaves the others as they were. One thread.
 */
#ifndef OSKR_TESTS_SIM_FAULT_H
#define OSKR_TESTS_SIM_FAULT_H

#include <stdint.h>
#include <stdio.h>

#include "engine/base/random.h"
#include "node_set.h"

#define FAULT_NEVER UINT64_MAX

enum fault_kind {
	/* The network. amount: chances in a thousand, or ns. */
	FAULT_LOSS,
	FAULT_DUPLICATE,
	FAULT_CORRUPT,	 /* bits flipped */
	FAULT_JITTER,	 /* up to `amount` ns more: reorders */
	FAULT_SLOW,	 /* `amount` ns more */
	FAULT_PARTITION, /* between `from` and `to`, both ways */
	FAULT_ONE_WAY,
	FAULT_VIEW_CUT, /* one way, while the sender's view is `amount & 255`, mod `amount >> 8` */
	FAULT_CLOG,	/* held until the end, then all at once */
	/* Nodes in `from`. */
	FAULT_CLOCK_RATE, /* amount / 1024 of real time */
	FAULT_CLOCK_JUMP, /* forward, by amount ns */
	FAULT_PAUSE,
	FAULT_CRASH,   /* down, then goes on with what it knew */
	FAULT_AMNESIA, /* down, then starts anew */
	/* A replica in `from` lies to those in `to`, `amount` messages in a thousand. */
	FAULT_SILENT,
	FAULT_EQUIVOCATE,
	FAULT_VIEW,
	FAULT_SEQ,
	FAULT_DIGEST,
	FAULT_REPLAY,
	FAULT_FORGE, /* another's id */
	FAULT_BAD_PROOF,
	FAULT_BATCH,	/* another batch, valid or not */
	FAULT_LATE,	/* every message, by amount ns */
	FAULT_CENSOR,	/* takes no requests of the clients' nodes in `to` */
	FAULT_GENERATE, /* messages of known types that no correct replica would make */
	FAULT_TWIN,	/* the identity of `from` lives once more, in node `to` */
	/* A client node in `from`. */
	FAULT_TWO_OPERATIONS, /* one timestamp, different operations */
	FAULT_PARTIAL_VECTOR, /* MACs good for some replicas only */
	FAULT_LAST_TIMESTAMP, /* 2^64 - 1 */
	FAULT_FLOOD,
	FAULT_ASIDE, /* asks for nothing, but whenever a view begins those who lead last */
	/* A replica in `from` lies as only those can who know its protocol (struct sim_lies). */
	FAULT_CERTIFICATE, /* certificates in its messages: old ones, forged ones, stolen ones */
	FAULT_HIDE,	   /* what it proposes reaches one of `to` only, another one each time */
	FAULT_INVENT,	   /* votes for everything, forks, answers that nobody asked for */
	/* Messages of some types between two nodes. amount: mask, bit t for MESSAGE_PROTOCOL + t.
	 */
	FAULT_UNHEARD, /* they are lost; with `type`, those of that type instead */
	FAULT_KEPT,    /* they arrive when it ends */
	/* The clients of all nodes ask for nothing new. */
	FAULT_QUIET,
	/* Nodes in `from` lose their memory, and what their disks had not written (--data). */
	FAULT_POWER,
	/* The same, and their disks are damaged (disk_damage.h). */
	FAULT_DAMAGE,
	FAULT_SLOW_DISK,   /* a write takes `amount` ns, or up to twice that */
	FAULT_WALL_CLOCK,  /* the time of day is off by `amount` us, in two's complement */
	FAULT_BROKEN_DISK, /* writes fail; the replica is restarted when it ends */
	FAULT_LEAPS, /* of a swarm: timer clocks leap ahead `amount` times, so views pass quickly */
	FAULT_RERUN, /* a liar replays sequences of old messages: lie_rerun.c */
	/* Of a search alone. */
	FAULT_HISTORY,	/* liars write a history for each of `to`; `amount` seeds its style */
	FAULT_LEADER,	/* views fail until the replica in `from` leads; `to` stay heard */
	FAULT_LOAD,	/* clients ask for `amount` more operations; 0: the step only waits */
	FAULT_ROUND,	/* `amount` seeds its faults: search_rounds.h */
	FAULT_OMISSION, /* classes of messages are lost; `amount` is a struct fault_omission */
	FAULT_DEFERRAL, /* likewise, but they are late by some message delays */
	FAULT_PREEMPT,	/* liars put an old message before each of `to`; `amount`: enum preempt_age
			 */
	FAULT_SLOW_BATCHES, /* requests (of any clients in `to`) delay messages by `amount` ns */
	FAULT_BURSTS,	    /* messages are held until the next multiple of `amount` ns */
	FAULT_FULL_LOAD,    /* all clients ask without a pause, until each has `amount` answers */
	FAULT_MIRROR,	    /* liars copy what `to` ask, garbled if `amount` is odd: lie_rerun.c */
	FAULT_CHASE,	    /* liars put an old message behind each of `to` */
	FAULT_REPLAY_FLOOD, /* likewise, and many before it */
	FAULT_REFLECT,	    /* liars give each of `to` what it said in its former life */
	/*
	 * Frames of over `amount` bytes are lost, as beyond a path's MTU. If `type` is that of a
	 * request, the long ones are those with a request of the client nodes in the mask `amount`.
	 */
	FAULT_BLACK_HOLE,
	FAULT_BACKLOG, /* a queue grows, until it delays messages by `amount` ns */
	FAULT_FLAP, /* `from` are cut off briefly in turn, at intervals that grow to `amount` ns */
	FAULT_RESTART_LOOP, /* `from` lose power every `amount` ns, and are back almost at once */
	/* One message: the amount-th of the link from `from` to `to`. */
	FAULT_MESSAGE_LOST,
	FAULT_MESSAGE_DUPLICATED,
	FAULT_MESSAGE_CORRUPTED,
	FAULT_KINDS_COUNT,
};

/* Which message of the same sender and type: the first, the last before a restart, the last. */
enum preempt_age { PREEMPT_FIRST, PREEMPT_FORMER_LIFE, PREEMPT_LAST, PREEMPT_AGES };

/* The amount of a FAULT_PARTIAL_VECTOR that is always there, and leaves signatures alone. */
enum { FAULT_VECTORS_ONLY = 1001 };
/* From this amount on, a lie is told at every chance and never varies. The amount seeds it. */
enum { FAULT_PERSISTENT = 1 << 20 };
/* From this amount on, a history leaves no gap in which a leader could commit. */
#define FAULT_OBSTINATE (UINT64_C(1) << 32)

/* In a swarm's masks of nodes: whoever has this role when the fault begins, or the lie is told. */
#define ROLE_LEADER  (UINT64_C(1) << 60)
#define ROLE_ACTOR   (UINT64_C(1) << 61) /* gave the cue */
#define ROLE_PEER    (UINT64_C(1) << 62) /* receives the message that was the cue */
#define ROLE_BACKUPS (UINT64_C(1) << 63)

/* What a step waits for. */
enum fault_cue {
	CUE_TIME,      /* nothing but its start */
	CUE_RECOVERED, /* every replica that lost its memory is itself again */
	CUE_LEFT,      /* correct replicas are in different views */
	CUE_EXECUTED,  /* more was executed than when the step before began */
	CUE_FETCHED,   /* and a state was fetched since then */
	/* Of a swarm alone, where the three above are any one replica's, too. */
	CUE_SENT,     /* a message leaves, preferably of a rare type */
	CUE_WRITTEN,  /* a write is submitted or completes */
	CUE_ANSWERED, /* a client has an answer */
	CUE_STABLE,   /* a checkpoint becomes stable */
	CUE_FETCHING, /* a state transfer begins */
	CUE_LOADED,   /* up to eight checkpoint intervals were served at full speed */
	CUE_PROPOSED, /* of a search alone: the first proposal of a later view leaves */
	CUES_COUNT,
};

/*
 * A fault begins at its time, or with its step. Steps begin one after another in the order of
 * their numbers: each when the one before has begun, its start has come and its cue is given, and
 * then `lag_ns` later; and never while more than f replicas would be faulty. There `end_ns` says
 * how long the fault lasts.
 */
struct fault {
	enum fault_kind kind;
	uint64_t start_ns;
	uint64_t end_ns;  /* exclusive; FAULT_NEVER: it stays */
	replica_set from; /* masks of nodes */
	replica_set to;
	uint64_t amount;
	uint8_t type;  /* a lie, or FAULT_SLOW, strikes messages of this type only; 0: all */
	uint8_t step;  /* 0: it begins at its time */
	uint8_t until; /* it ends with the beginning of this step, if not before; 0: it does not */
	uint8_t cue;   /* enum fault_cue, of the step: the same in all its faults, as is: */
	uint64_t lag_ns;
};

struct schedule {
	struct fault *list; /* by start_ns */
	uint32_t count;
	uint32_t capacity;
};

/* What --faults chooses. */
enum preset {
	PRESET_NONE,
	PRESET_LOSS,	  /* the network and the clocks */
	PRESET_CRASH,	  /* those, and pauses, crashes */
	PRESET_BYZANTINE, /* the network, lying replicas and clients */
	PRESET_TWINS,	  /* one identity, two replicas, partitions in rounds of time or by view */
	PRESET_PLOTS,	  /* steps: restarts in turn, former lives, who knows what (plot.h) */
	PRESET_POWER,	  /* replicas with a disk: of one, and of all at once */
	PRESET_DISK,	  /* the same, and disks are damaged */
	PRESET_ALL,
	PRESET_SWARM,	   /* any subset of all faults but lies, on cues (swarm.h) */
	PRESET_SWARM_LIES, /* the same, with liars that cooperate */
	PRESET_ATTACKS,	   /* faulty nodes with a goal, at full load (attack.h) */
	PRESETS_COUNT,
};

/* In a mask of a protocol's types: what a sequencer has numbered. */
#define FAULT_ORDERED (1u << 31)
/*
 * In a search, the bits above such a mask, unless they are 0: only messages of lower views are
 * struck. In a step, 1 stands for the first view that has had no proposal yet.
 */
enum { FAULT_VIEWS_SHIFT = 32 };

/* Messages to one receiver share their fate, unless they differ in their view or in these. */
enum { OMISSION_SENDER = 1, OMISSION_TYPE = 2, OMISSION_SEQ = 4, OMISSION_FIELDS_END = 8 };

struct fault_omission {
	uint32_t types;	 /* mask, as of FAULT_UNHEARD */
	uint8_t percent; /* of the classes are lost */
	uint8_t fields;	 /* mask of OMISSION_* */
	uint16_t seed;
};

static inline uint64_t
fault_omission_pack(struct fault_omission o)
{
	return o.types | (uint64_t)o.percent << 32 | (uint64_t)o.fields << 40 |
	       (uint64_t)o.seed << 48;
}

static inline struct fault_omission
fault_omission_of(uint64_t amount)
{
	return (struct fault_omission){(uint32_t)amount, (uint8_t)(amount >> 32),
	    (uint8_t)(amount >> 40), (uint16_t)(amount >> 48)};
}

/* What the protocol promises to survive, and the nodes there are. */
struct fault_model {
	enum preset preset;
	uint32_t plot; /* of PRESET_PLOTS, this one alone; 0: drawn */
	uint64_t seed;
	uint64_t horizon_ns; /* all but the lasting faults end here */
	uint64_t delay_ns;   /* of a message, about */
	uint64_t timeout_ns; /* replicas wait so long for a leader; 0: they have no such time */
	uint16_t replicas_count;
	uint16_t clients_count;	   /* client nodes */
	uint16_t sequencers_count; /* behind them */
	uint16_t faults;	   /* f: replicas that may be lost at the same time */
	uint16_t quorum;     /* the largest part of a partition in twins' rounds has as many */
	replica_set needed;  /* replicas that the protocol cannot do without for ever, mask */
	uint8_t leader_type; /* of a leader's messages; 0: not known */
	uint8_t type_last;   /* of the protocol's own; 0: not known */
	uint32_t stages[2];  /* see struct protocol_traits */
	uint32_t leaving;
	uint32_t alarm;
	uint32_t checkpoint;
	bool rotates;	  /* views follow each other though nothing has failed */
	bool byzantine;	  /* up to f replicas may lie */
	bool own_lies;	  /* and know how, beyond what lie.c does to all messages */
	bool client_lies; /* clients may */
	bool amnesia;	  /* a replica that lost its memory recovers */
	bool single;	  /* one replica, which may not be lost */
	bool durable;	  /* replicas have disks: all may lose their memory at once */
};

const char *fault_name(enum fault_kind kind);
const char *cue_name(enum fault_cue cue);
const char *preset_name(enum preset preset);
/* False: no such preset. */
bool preset_parse(const char *text, enum preset *preset);

void schedule_init(struct schedule *s);
void schedule_free(struct schedule *s);
void schedule_add(struct schedule *s, const struct fault *fault);
void schedule_copy(struct schedule *to, const struct schedule *from);
/* The faults that the seed gives. */
void schedule_draw(struct schedule *s, const struct fault_model *model);
/* One fault a line, readable and read back by schedule_read_line(). */
void schedule_write(const struct schedule *s, FILE *out);
/* 1: a fault was read, 0: the line is none. */
int schedule_read_line(struct schedule *s, const char *line);

/* Number of the ways to part `nodes_count` nodes into two or three, one part of them at least
   `quorum`; and way `index`, as the parts' masks. */
uint32_t partition_count(uint32_t nodes_count, uint32_t quorum);
void partition_at(uint32_t nodes_count, uint32_t quorum, uint32_t index, replica_set parts[3]);

static inline bool
preset_is_swarm(enum preset preset)
{
	return preset == PRESET_SWARM || preset == PRESET_SWARM_LIES;
}

static inline bool
fault_is_message(enum fault_kind kind)
{
	return kind >= FAULT_MESSAGE_LOST;
}

/* These add authentic messages, and change none: lie_rerun.c. */
static inline bool
fault_is_replay(enum fault_kind kind)
{
	return kind == FAULT_RERUN || kind == FAULT_PREEMPT ||
	       (kind >= FAULT_MIRROR && kind <= FAULT_REFLECT);
}

static inline bool
fault_is_lie(enum fault_kind kind)
{
	return (kind >= FAULT_SILENT && kind <= FAULT_TWIN) ||
	       (kind >= FAULT_CERTIFICATE && kind <= FAULT_INVENT) || kind == FAULT_HISTORY ||
	       fault_is_replay(kind);
}

/* Replicas may lose all that they know. */
static inline bool
fault_forgets(enum fault_kind kind)
{
	return kind == FAULT_AMNESIA || kind == FAULT_DAMAGE;
}

static inline bool
fault_is_network(enum fault_kind kind)
{
	return kind <= FAULT_CLOG || kind == FAULT_UNHEARD || kind == FAULT_KEPT ||
	       kind == FAULT_OMISSION || kind == FAULT_DEFERRAL || kind == FAULT_SLOW_BATCHES ||
	       kind == FAULT_BURSTS || kind == FAULT_BLACK_HOLE || kind == FAULT_BACKLOG ||
	       kind == FAULT_FLAP;
}

static inline bool
fault_is_client(enum fault_kind kind)
{
	return kind >= FAULT_TWO_OPERATIONS && kind <= FAULT_ASIDE;
}

#endif
