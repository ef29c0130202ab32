/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Compares a replica's state with its peers'. Each replica keeps the digests of its recent
 * checkpoints, and of the positions at which it was idle, and tells the others its newest ones.
 * Only digests that no rollback can revoke lead to a verdict.
 *
 * Pure: the roster's word carries an audit_word, and the owner takes the digests. One core.
 */
#ifndef OSKR_ENGINE_AUDIT_H
#define OSKR_ENGINE_AUDIT_H

#include <stdbool.h>
#include <stdint.h>

#include "config/limits.h"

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
};

struct audit_peer {
	struct audit_word word;
	struct audit_sample awaited; /* a checkpoint of its that this replica has yet to reach */
	uint64_t compared;	     /* the highest position that both have a digest of */
	uint64_t agreed;	     /* the highest at which those were equal */
	uint64_t differs;	     /* the first since then at which they were not; 0: none */
};

enum audit_verdict {
	AUDIT_AGREES,
	AUDIT_SUSPECT,	/* speculative states differ: only a stable checkpoint can tell more */
	AUDIT_DISPUTED, /* every quorum at hand includes a replica with another state */
	AUDIT_OUTVOTED, /* a quorum shares another state */
};

/* Zero but for the first four fields. */
struct audit {
	uint32_t replicas_count;
	uint32_t quorum;
	uint32_t liars;
	bool speculative; /* what has been executed may be rolled back */
	struct audit_word word;
	uint64_t differs; /* a position at which a peer differed at the last verdict; or 0 */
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
enum audit_verdict audit_judge(struct audit *a, uint64_t present);

#endif
