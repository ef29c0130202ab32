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
 * - An empty directory is new if every peer answers and none objects. After a long silence of the
 *   rest a quorum will do; that errs only if more than f replicas were wiped or never started.
 *   A replica that has followed the former epoch to its end, in this process and with trusted data,
 *   has witnessed that its new journal is the first one. It waits for a quorum and no longer.
 * - Any other directory is trusted if a quorum vouches for it and no correct peer objects. Waiting
 *   for more would cost availability, so only one that the file system shows to be a copy
 *   waits for a member of every quorum. A disk image passes if all who know better are down.
 * - An outdated replica waits, its files untouched, until a quorum of others runs with their data.
 *   Then it forgets what it has and recovers by its protocol's rules.
 * - A process that outlives its replacement is told so and stops; it is not taken for an old copy.
 *
 * Pure: the owner carries the words (engine/net/enrol.h) and stores the record. One core.
 */
#ifndef OSKR_ENGINE_ROSTER_H
#define OSKR_ENGINE_ROSTER_H

#include <stdbool.h>
#include <stdint.h>

#include "config/limits.h"

enum {
	ROSTER_HISTORY = 16,	       /* runs whose nonces are kept; older ones are not compared */
	ROSTER_GRACE_NS = 200000000,   /* for the remaining peers, once enough have answered */
	ROSTER_SILENT_NS = 2000000000, /* after which a peer's answer no longer supports anything */
};

/* Replaces ROSTER_GRACE_NS for an empty directory. */
#define ROSTER_FOUNDING_NS 8000000000ull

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
	/* In words only. */
	ROSTER_LOST = 1 << 4, /* its protocol is recovering */
	ROSTER_HEARD_ALL = 1 << 5,
	ROSTER_OBJECTS = 1 << 6,  /* to the receiver */
	ROSTER_RECORDED = 1 << 7, /* the receiver's present run */
	ROSTER_REPLACED = 1 << 8, /* another directory has taken the receiver's place */
};

struct roster_history {
	uint64_t runs;
	uint64_t nonces[ROSTER_HISTORY]; /* by run number, modulo */
};

/* A peer's last known run. */
struct roster_run {
	uint64_t number;
	uint64_t nonce;
	uint64_t written; /* journal records that it had on disk; stored only with other changes */
};

/* What outlasts the process, with --data. These are the file's bytes. */
struct roster_record {
	struct roster_history history;
	uint64_t flags;
	uint64_t ran; /* mask of peers that may have voted */
	struct roster_run peers[LIMIT_REPLICAS];
	uint64_t replaced[LIMIT_REPLICAS]; /* nonce of the last run before a history started anew */
};

/* What one replica tells another. These are the message's bytes. */
struct roster_word {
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
};
static_assert(sizeof(struct roster_word) == 192, "no padding");

struct roster_config {
	uint64_t nonce;		/* random, not 0 */
	uint64_t round_trip_ns; /* the longest to a peer, which prolongs the grace */
	uint32_t self;
	uint32_t replicas_count;
	uint32_t quorum;
	uint32_t liars;
	bool durable;
	bool witnessed; /* the owner knows that it has not run before: see above */
	bool merges;	/* the protocol's view change can merge copies of different ages */
};

struct roster {
	struct roster_config config;
	enum roster_phase phase;
	bool presumed_new; /* its directory counts as new, although not all peers have answered */
	bool restored;	   /* it went on with an old copy, since no quorum has anything newer */
	bool dirty; /* `record` has changed: the owner clears this, stores it and sets `stored` */
	struct roster_record record;
	struct roster_record stored;
	/* The owner keeps these four up to date. */
	bool lost;
	bool damaged; /* it cannot go on without discarding what it has */
	uint64_t written;
	uint64_t position;
	uint64_t enough_ns; /* when enough peers had answered; 0: not yet */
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

/* Masks: the peers that have answered this process lately, and those of them that vote. */
uint64_t roster_heard(const struct roster *r, uint64_t now_ns);
uint64_t roster_voters(const struct roster *r, uint64_t now_ns);

#endif
