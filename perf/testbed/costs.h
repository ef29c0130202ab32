/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The CPU time that the testbed charges for each kind of work, and the JSON file that holds it
 * (docs/measuring/testbed.md). All times are nanoseconds. Constant once loaded.
 */
#ifndef OSKR_LCORE_COSTS_H
#define OSKR_LCORE_COSTS_H

#include <jansson.h>

#include "config/error.h"
#include "crypto/crypto.h"

/* Work of the engine and the protocols, without cryptography. */
enum cost {
	COST_POLL,	   /* of a node without work, on a core that it shares */
	COST_BURST,	   /* a poll that finds work */
	COST_RECEIVE,	   /* a datagram */
	COST_RECEIVE_BYTE, /* a byte of one */
	COST_REMOTE,	   /* in addition, for a datagram that another core wrote */
	COST_REMOTE_BYTE,  /* a byte of such a datagram */
	COST_REMOTE_BURST, /* a burst with such datagrams: its first cache misses overlap nothing */
	COST_CLAIM,	   /* preparing and checking a claim */
	COST_STEP,	   /* a protocol's step on a message or a timer */
	COST_STEP_BFT,	   /* in addition, in a mode that tolerates Byzantine faults */
	COST_MESSAGE,	   /* writing a message, whatever the number of its receivers */
	COST_SEND,	   /* a datagram to one receiver */
	COST_SEND_BYTE,	   /* a byte of each copy that the sender writes */
	COST_DIGEST,	   /* gathering a digest's input and using its result */
	COST_SIGNATURE,	   /* the same for signing or verifying */
	COST_SIGNATURE_CALL, /* a burst of those: unlike in a benchmark, its code and tables are
				cold */
	COST_SLOT,  /* a place in the log, on each replica: a batch, or what a sequencer numbers */
	COST_BATCH, /* handing a batch to the executor, on each replica */
	COST_BATCH_BFT,	   /* in addition, in a mode that tolerates Byzantine faults */
	COST_EXECUTE,	   /* an operation, on each replica */
	COST_EXECUTE_BYTE, /* a byte of an echo's request or reply, on each replica */
	COST_EXECUTE_BFT,  /* in addition to an operation, in such a mode */
	COST_LOG_BYTE,	   /* a byte of a logged request: header, proof and an echo's body */
	COST_LOG_BYTE_BFT, /* in addition, in such a mode: it keeps and compares more copies */
	COST_UNDO,	 /* copying a block of the state, so that it can be rolled back or served */
	COST_EXECUTE_KV, /* in addition, for an operation of the key-value store */
	COST_OPERATION,	 /* a client generates an operation and checks its answer */
	COST_OPERATION_BYTE, /* a byte of an echo's request or reply, at the client */
	COST_OPERATION_KV,   /* in addition, for a key-value operation */
	/* In addition, as far as their memory has left the core's cache (account_cold()): */
	COST_COLD_BURST,     /* a burst, for the node's own state */
	COST_COLD_RECEIVE,   /* a datagram from the same core */
	COST_COLD_BYTE,	     /* a byte of one */
	COST_COLD_OPERATION, /* an operation, for its client's state on each node */
	COST_HANDOFF,	     /* latency from one core to another; it keeps no core busy */
	COSTS_COUNT,
};

/* Symmetric cryptography. */
enum costs_primitive {
	COSTS_MAC,	    /* over a header */
	COSTS_MAC_LONG,	    /* over COSTS_MAC_LONG_SIZE bytes */
	COSTS_DIGEST,	    /* SHA-256 of one block */
	COSTS_DIGEST_BLOCK, /* each further block of 64 bytes */
	COSTS_PRIMITIVES_COUNT,
};

enum {
	COSTS_BURSTS_COUNT = 9,
	COSTS_MAC_LONG_SIZE = 256,
	COSTS_WAYS_COUNT = CRYPTO_SIGNATURES_AVX2 + 1,
	COSTS_MACHINE_SIZE = 160,
	COSTS_NUMBER_MAX = 1000000000,
};

/* The time of one call with costs_bursts[i] jobs: lanes make jobs cheaper in a burst. */
struct costs_table {
	double ns[COSTS_BURSTS_COUNT];
};

/* One way to sign and verify. */
struct costs_way {
	uint32_t share; /* as in struct crypto_backend; 0: this way was not measured */
	uint32_t share_max;
	struct costs_table sign;
	struct costs_table verify;
};

struct costs {
	char machine[COSTS_MACHINE_SIZE]; /* where they were measured */
	double ns[COSTS_COUNT];
	double cache_size; /* bytes of a core's own cache; 0: nothing ever leaves it */
	struct costs_table primitives[COSTS_PRIMITIVES_COUNT];
	struct costs_way ways[COSTS_WAYS_COUNT]; /* by enum crypto_signatures */
	enum crypto_signatures fastest;		 /* what AUTO is on that machine */
};

extern const uint32_t costs_bursts[COSTS_BURSTS_COUNT];

/* The keys in the file. */
extern const char *const costs_names[COSTS_COUNT];
extern const char *const costs_primitive_names[COSTS_PRIMITIVES_COUNT];
extern const char *const costs_way_names[COSTS_WAYS_COUNT];

/* Reads the file, or the built-in costs if `path` is NULL. False: one line in `error`. */
bool costs_load(struct costs *c, const char *path, struct config_error *error);

/* The time of one call with `count` jobs: interpolated, and proportional beyond the table. */
double costs_of_burst(const struct costs_table *table, uint32_t count);

/*
 * Times the real cryptography on this thread, in about two seconds of CPU time. Returns the keys
 * of a costs file that describe it, or NULL with one line in `error`.
 */
json_t *costs_measure_crypto(struct config_error *error);

#endif
