/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Compares a replica's state with its peers'. Each replica keeps the digests of its recent
 * checkpoints, and of the positions at which it was idle, and tells the others its newest ones.
 * Only digests that no rollback can revoke prove a difference. The rule:
 *
 *  1. A replica that differs from more peers than may lie is in dispute. It answers no client and
 *     fetches no state, also after a restart, but runs its protocol so that others can catch up.
 *  2. The dispute ends when a quorum has its state, at or after that position. If a quorum has a
 *     peer's state instead, the replica is outvoted, and stops for good.
 *  3. In crash-fault modes, whoever hears of a dispute needs such a quorum too. While the other
 *     side is present, a state that was fetched since does not count: it only repeats one side.
 *  4. Release 0.3.0 sends no digests. It counts for whichever side is present alone.
 *
 * tests/operations/unit_disputes.c checks this exhaustively on a small cluster.
 *
 * Pure: the roster's word carries an audit_word, and the owner takes the digests. One core.
 */
#ifndef OSKR_ENGINE_AUDIT_H
#define OSKR_ENGINE_AUDIT_H

#include <stdint.h>

#include "config/limits.h"
#include "engine/base/replica_set.h"

enum { AUDIT_SAMPLES = 1024 }; /* a peer that lags by more checkpoints compares by itself */

struct audit_sample {
	uint64_t position; /* 0: there is none */
	uint64_t digest;   /* the first bytes of the state's root */
};

/* These are the message's bytes. Release 0.3.0 sends zeroes. */
struct audit_word {
	struct audit_sample checkpoint;
	struct audit_sample idle;
	uint64_t confirmed; /* the highest position at which a quorum had the sender's state */
	uint64_t fetched;   /* the position at which a transfer last replaced its state */
	uint64_t disputed;  /* the position of its open dispute; 0: there is none */
};

/* What outlasts the process. These are bytes of a file. */
struct audit_record {
	uint64_t disputed; /* this and the next: as in the word */
	uint64_t fetched;
	uint64_t settled; /* the highest position that was ever confirmed */
};

struct audit_peer {
	struct audit_word word;
	struct audit_sample awaited; /* a checkpoint of its that this replica has yet to reach */
	uint64_t compared;	     /* the highest position that both have a digest of */
	uint64_t agreed;	     /* the highest at which those were equal */
	uint64_t differs;	     /* a later one at which they were not; 0: none */
	bool abstains;		     /* set by the owner: its release sends no digests */
};

enum audit_verdict {
	AUDIT_AGREES,
	AUDIT_SUSPECT,	/* speculative states differ: only a stable checkpoint can tell more */
	AUDIT_DISPUTED, /* it must answer no client */
	AUDIT_OUTVOTED, /* a quorum shares another state */
};

/* Zero but for the first five fields. */
struct audit {
	uint32_t replicas_count;
	uint32_t quorum;
	uint32_t liars;
	bool speculative;	    /* what has been executed may be rolled back */
	struct audit_record record; /* the owner stores it, and sets `fetched` */
	struct audit_word word;
	uint64_t samples_count;
	struct audit_sample samples[AUDIT_SAMPLES]; /* by their number, modulo; positions ascend */
	struct audit_peer peers[LIMIT_REPLICAS];
};

/* Notes an irrevocable checkpoint. */
void audit_checkpoint(struct audit *a, struct audit_sample sample);

/* Notes the state of a replica that has nothing to execute. */
void audit_idle(struct audit *a, struct audit_sample sample);

/* Takes a peer's word, which may say anything. `restarted`: it is the first of a process. */
void audit_take(struct audit *a, uint32_t peer, const struct audit_word *word, bool restarted);

/* Compares with the mask of peers that take part now, and brings a->word up to date. */
enum audit_verdict audit_judge(struct audit *a, replica_set present);

/* False: a transfer would overwrite one side of a dispute. */
static inline bool
audit_may_fetch(const struct audit *a)
{
	return a->record.disputed == 0;
}

#endif
