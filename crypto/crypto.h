/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One prover and sealer a shard: it decides claims and seals messages in
 * bursts. Two implementations stand behind the same table: the real one
 * (crypto/real.c over IPsec-MB and libsecp256k1) and the simulator's toy
 * (crypto/toy.c). An object belongs to one lcore; nothing here blocks or
 * allocates after it has been opened.
 */
#ifndef OSKR_CRYPTO_CRYPTO_H
#define OSKR_CRYPTO_CRYPTO_H

#include "engine/api/claims.h"
#include "engine/api/outbox.h"
#include "engine/base/digest.h"

enum {
	CRYPTO_SECRET_SIZE = 32, /* a secp256k1 scalar */
	CRYPTO_PUBLIC_SIZE = 33, /* a compressed point */
};

struct crypto; /* opaque */

/* What other lcores contributed to one call of crypto_team.share. */
struct crypto_help {
	uint32_t jobs;
	uint64_t waited_cycles; /* for which the caller spun on its CPU until they had finished */
};

/*
 * Lcores that help each other with what takes long: signatures. Whoever has one
 * to give (lcore/runtime/helpers.h) implements it; without one, all is done on this lcore.
 */
struct crypto_team {
	void *self;
	uint32_t lcores_count; /* that may take part, this one included; at least 1 */
	/*
	 * Calls job(context, i) once for each i below count, on this lcore and on others
	 * at the same time, and returns when all have returned. What they wrote is seen.
	 */
	struct crypto_help (*share)(
	    void *self, void (*job)(void *context, uint32_t i), void *context, uint32_t count);
};

/* How signatures are made and verified; all ways give the same bytes and verdicts. */
enum crypto_signatures {
	CRYPTO_SIGNATURES_AUTO,	    /* the fastest that this CPU has */
	CRYPTO_SIGNATURES_AVX512,   /* eight at a time, in the lanes of AVX-512 IFMA */
	CRYPTO_SIGNATURES_PORTABLE, /* plain C, by tables for known keys */
	CRYPTO_SIGNATURES_LIBRARY,  /* libsecp256k1 */
	CRYPTO_SIGNATURES_AVX2,	    /* four at a time, in the lanes of AVX2 */
};

/* Everybody whose proofs are made or checked. */
struct crypto_config {
	uint32_t cluster;
	uint16_t replicas_count;
	uint16_t clients_count;	      /* client nodes (processes), each with one key */
	uint16_t sequencers_count;    /* nodes behind those that have a key and number requests */
	uint16_t self;		      /* node: replica index, or replicas_count + client node */
	uint32_t slots_count;	      /* client slots in the cluster */
	const uint16_t *slot_clients; /* slots_count: slot -> client node; outlives the object */
	const uint8_t (*public_keys)[CRYPTO_PUBLIC_SIZE]; /* of all nodes, in that order; copied */
	uint8_t secret[CRYPTO_SECRET_SIZE];		  /* this node's own */
	const struct crypto_team *team; /* NULL: nobody helps; else outlives the object */
	enum crypto_signatures signatures;
	uint64_t
	    counter_cost_ns; /* that a call of the simulated trusted counter takes beside its MAC */
};

struct crypto_ops {
	const char *name;

	/* NULL with a line in `error` (at least 256 bytes) if a key or the machine is unfit. */
	struct crypto *(*open)(const struct crypto_config *config, char *error);
	void (*close)(struct crypto *c);

	/* Decides holds[i] for every claim i. */
	void (*prove)(struct crypto *c, struct claims *claims);

	/*
	 * For each send in order: where the message has a body and a proof, writes
	 * header->digest; then writes the proof of the kind that the header names
	 * behind the body. PROOF_MERKLE: all such sends share one tree (or several
	 * of at most 2^MERKLE_DEPTH_MAX leaves) with one signature each; header->proof
	 * and header->size are set to the real depth. PROOF_MAC goes to the one
	 * receiver that the send names, PROOF_VECTOR and PROOF_COVERED to all replicas,
	 * PROOF_COUNTER to whomever: if this node's counter has given header->seq already, the
	 * proof is one that nobody accepts. What differs from that is in send->flags
	 * (engine/api/outbox.h).
	 */
	void (*seal)(struct crypto *c, struct send *sends, uint32_t count);

	/* The node's trusted counter gives the value behind this one next: see usig_resume(). */
	void (*count_on)(struct crypto *c, uint64_t value);

	/* SHA-256 (or the toy's digest) for the engine. */
	void (*digest)(struct crypto *c, const struct digest_job *jobs, uint32_t count);
};

/* How many public-key operations there were; Merkle roots are signatures, too. */
struct crypto_counters {
	uint64_t signatures;	/* made */
	uint64_t verifications; /* of signatures that were not remembered */
	uint64_t sign_cycles;	/* of the time stamp counter, that they took on whatever lcore */
	uint64_t verify_cycles;
	uint64_t macs; /* created or checked; this and the next two by crypto_real alone */
	uint64_t digests;
	uint64_t hashed_bytes;
	uint64_t helped_jobs;	/* signatures and verifications that other lcores took over */
	uint64_t waited_cycles; /* spent spinning until they had finished */
};

extern const struct crypto_ops crypto_real;
extern const struct crypto_ops crypto_toy;

struct usig;
/* The node's trusted counter: it lives as long as the object, which uses it. See usig.h. */
struct usig *crypto_usig(struct crypto *c);

/* Reads single words that the object's lcore writes; any thread. */
void crypto_count(const struct crypto *c, struct crypto_counters *counters);

/* What this way, or AUTO, is on this CPU: "avx512", "avx2", "portable" or "library". */
const char *crypto_signatures_name(enum crypto_signatures path);

/* Can this CPU go this way? */
bool crypto_signatures_run(enum crypto_signatures path);

/* Equal? In a time that does not depend on where they differ. */
bool crypto_equal(const void *a, const void *b, uint32_t size);

/* Overwrites a secret; not optimised away. */
void crypto_erase(void *secret, uint32_t size);

#endif
