/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides whether a replica process may trust what it starts with. No local file can tell: an
 * empty directory may be a replaced disk, and a full one an old copy. So replicas record each
 * other's runs, and a starting replica takes no part until its peers have compared.
 *
 *     ASKING ----------------> REGISTERING --> ADMITTED --> (CONFLICT)
 *        `---> OUTDATED ---------^
 *
 * Each run has a number and a nonce, and a quorum has recorded it before the replica votes. A peer
 * objects to a replica whose history lacks the last run on record. Answers echo the asker's nonce.
 *
 * Peers also record how long each other's journals are, and a replica records how long its own was
 * at each start. That exposes a disk image, even if the peer that knows better comes last: it then
 * stops, and keeps its files. Those lengths are recorded late, so a replica also tells the others
 * the first batch after its start. Agreed time only grows along a history: whoever has an older
 * time at or after that position has batches that the cluster went on without.
 *
 * roster_rule.h has the rule that turns all this into a verdict.
 *
 * Pure: the owner carries the words (engine/net/enrol.h) and stores the record. One core.
 */
#ifndef OSKR_ENGINE_ROSTER_H
#define OSKR_ENGINE_ROSTER_H

#include <stdint.h>

#include "engine/net/audit.h"
#include "engine/net/roster_rule.h"

enum {
	ROSTER_HISTORY = 16,	       /* runs whose nonces are kept; older ones are not compared */
	ROSTER_RELAYED = 2,	       /* unchecked starts that a word has room for */
	ROSTER_NOTE_NS = 300000000,    /* between two stores that only note longer journals */
	ROSTER_SILENT_NS = 2000000000, /* after which a peer's answer no longer supports anything */
};

enum roster_phase {
	ROSTER_ASKING,
	ROSTER_OUTDATED,
	ROSTER_REGISTERING,
	ROSTER_ADMITTED,
	ROSTER_CONFLICT, /* others went on with an old copy, so our log may contradict theirs */
};

enum roster_flags {
	/* In records and words. */
	ROSTER_EMPTY = 1 << 0,	  /* it started with nothing, and has not registered since */
	ROSTER_UNKNOWN = 1 << 1,  /* its record was damaged, which says nothing against its data */
	ROSTER_FORGETS = 1 << 2,  /* its data are void, and its journal does not say so yet */
	ROSTER_DIVERGED = 1 << 3, /* ROSTER_CONFLICT, for all later starts */
	ROSTER_COPIED = 1 << 9,	  /* its files are copies, and it has not registered since */
	ROSTER_DIFFERS = 1 << 10, /* with ROSTER_DIVERGED: the cause is its state's digest */
	ROSTER_REFUTED = 1 << 12, /* peers have objected, and it has not registered since */
	/* In words only. */
	ROSTER_NO_SPACE = 1 << 11,    /* the owner's: its disk has no room for more data */
	ROSTER_AUDITS = 1 << 13,      /* its release compares digests */
	ROSTER_COMMANDS_V5 = 1 << 15, /* its release can execute that version */
	ROSTER_VOTED = 1 << 14,	      /* since `start` */
	ROSTER_LOST = 1 << 4,	      /* its protocol is recovering */
	ROSTER_HEARD_ALL = 1 << 5,
	ROSTER_OBJECTS = 1 << 6,  /* to the receiver */
	ROSTER_RECORDED = 1 << 7, /* the receiver's present run */
	ROSTER_REPLACED = 1 << 8, /* another directory has taken the receiver's place */
	ROSTER_UNHEARD = 1 << 16, /* it has not judged a recent word of the receiver */
	ROSTER_PASSIVE = 1 << 17, /* its protocol gets no messages */
};

struct roster_history {
	uint64_t runs;
	uint64_t nonces[ROSTER_HISTORY]; /* by run number, modulo */
};

/* A peer's last known run. */
struct roster_run {
	uint64_t number;
	uint64_t nonce;
	uint64_t written; /* journal records that it had on disk */
};

/* How a run began. These are bytes of files and messages. */
struct roster_start {
	uint64_t written : 56; /* journal records that it found on disk */
	uint64_t replica : 8;
	uint32_t run;	/* the low bits of its number */
	uint32_t nonce; /* likewise; 0: there is no start here */
};

/* A batch of a history. These are bytes of files and messages. */
struct roster_point {
	uint64_t position; /* 0: there is none */
	uint64_t time_us;  /* the agreed time after it */
};

/* What outlasts the process, with --data. lcore/host/roster_file.c stores these bytes. */
struct roster_record {
	struct roster_history history;
	uint64_t flags;
	replica_set ran; /* mask of peers that may have voted */
	struct roster_run peers[LIMIT_REPLICAS];
	uint64_t replaced[LIMIT_REPLICAS]; /* nonce of the last run before a history started anew */
	/* Release 0.3.0 neither reads nor writes the rest. */
	struct roster_start starts[ROSTER_HISTORY]; /* its own, by run number, modulo */
	/* Of each replica, the first start since all were last seen together. */
	struct roster_start unchecked[LIMIT_REPLICAS];
	uint32_t histories[LIMIT_REPLICAS][ROSTER_HISTORY]; /* low bits of each peer's nonces */
	struct roster_point resumed[LIMIT_REPLICAS]; /* the first that each peer has yet to pass */
	struct roster_point resumptions[ROSTER_HISTORY]; /* of its own runs, by number, modulo */
	struct roster_point committed; /* the owner's: its last batch when it last heard no peer */
	replica_set objectors;	       /* mask of the peers that have made it outdated */
	uint64_t admitted;	       /* the number of its last run that has voted */
	replica_set
	    regressed; /* mask of peers that voted despite its objection; the owner clears it */
	struct audit_record audit; /* the owner's */
	struct roster_point
	    reset; /* where the agreed time last fell, and its highest value before */
};

/* What one replica tells another. These are the message's bytes. */
struct roster_word {
	uint64_t ran_upper; /* the upper half of `ran` */
	uint64_t nonce;
	uint64_t echo; /* the receiver's nonce, to which the flags refer */
	uint32_t flags;
	uint16_t phase;
	uint16_t health; /* the owner's: lcore/node/health.h */
	struct roster_history history;
	/* A change from here on is no reason to send at once. */
	uint64_t written;
	uint64_t position;
	uint64_t ran;
	uint64_t your_runs;
	/* The word of release 0.3.0 ends here. */
	struct roster_start start; /* of the run after the last that the receiver knows, if any */
	struct roster_start relayed[ROSTER_RELAYED]; /* unchecked starts */
	struct roster_point resumed; /* the first batch after a start of the sender */
	struct audit_word audit;     /* the owner's */
};
static_assert(sizeof(struct roster_word) == 320, "no padding");

struct roster_config {
	uint64_t nonce;		/* random; its low half is not 0 */
	uint64_t round_trip_ns; /* the longest to a peer, which prolongs the grace */
	uint32_t self;
	uint32_t replicas_count;
	uint32_t quorum;
	uint32_t liars;
	bool durable;
	bool has_run;	/* it knows of an earlier run, so it believes a single objector */
	bool witnessed; /* this and the next: see struct roster_evidence */
	bool awaits_all;
	bool merges; /* the protocol's view change can merge copies of different ages */
};

struct roster {
	struct roster_config config;
	enum roster_phase phase;
	bool presumed_new; /* its directory counts as new, although not all peers have answered */
	bool restored;	   /* it went on with an old copy, since no quorum has anything newer */
	bool dirty; /* `record` has changed: the owner clears this, stores it and sets `stored` */
	struct roster_record record;
	struct roster_record stored;
	/* The owner keeps these seven up to date. */
	bool lost;
	bool damaged; /* it cannot go on without discarding what it has */
	bool torn;    /* see struct roster_evidence */
	uint64_t written;
	uint64_t position;
	uint64_t wall_us;
	struct roster_point resumed; /* the first batch that was proposed after its start */
	struct roster_point noted;   /* by roster_time_note() */
	uint64_t enough_ns;	     /* when enough peers had answered; 0: not yet */
	uint64_t note_ns;   /* before which a longer journal is no reason to store the record */
	replica_set heard;  /* roster_heard() at the last step */
	replica_set met;    /* the same at any step */
	replica_set passed; /* mask of peers that have voted at or after `resumed` */
	uint64_t checked[LIMIT_REPLICAS]; /* their nonces when all were last seen together */
	uint64_t heard_ns[LIMIT_REPLICAS];
	struct roster_word words[LIMIT_REPLICAS];
};

void roster_init(
    struct roster *r, const struct roster_config *config, const struct roster_record *record);

/* Takes a peer's authentic word, which may say anything. */
void roster_take(struct roster *r, uint32_t peer, const struct roster_word *word, uint64_t now_ns);

struct roster_word roster_word(const struct roster *r, uint32_t peer);

/* Moves on by at most one phase. */
void roster_step(struct roster *r, uint64_t now_ns);

/* Its state differs from that of a quorum: it takes no part from now on, in any later run. */
void roster_differs(struct roster *r);

/* Did that run begin without something that the record knows its replica to have had? */
bool roster_refutes(const struct roster_record *record, const struct roster_start *start);

/* Does a history that has the batch `resumed` lack the batch `own`? */
bool roster_excludes(struct roster_point resumed, struct roster_point own, uint64_t wall_us);

/* Is the batch from before a reset of the agreed time, so that its time proves nothing? */
static inline bool
roster_is_void(const struct roster_record *record, struct roster_point batch)
{
	return batch.position <= record->reset.position && batch.time_us <= record->reset.time_us;
}

/* The state is at this batch. If its time has been reset, earlier times prove nothing. */
void roster_time_note(struct roster *r, struct roster_point now);

/* The peers may have gone on without its writes, so it heeds no message before their words. */
static inline bool
roster_is_isolated(const struct roster *r)
{
	return r->heard == 0 && r->config.durable && r->config.liars == 0;
}

/* The peers that have answered this process lately and are admitted, as a mask. */
replica_set roster_admitted(const struct roster *r, uint64_t now_ns);

/* Masks: the peers that have answered this process lately, and those of them that vote. */
replica_set roster_heard(const struct roster *r, uint64_t now_ns);
replica_set roster_voters(const struct roster *r, uint64_t now_ns);

#endif
