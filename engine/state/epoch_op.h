/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The system operations that end an epoch, and their reply (docs/internals/epochs.md). They are
 * ordered like writes, but the executor runs them itself. A request is one if it has REQUEST_SYSTEM
 * and the cluster has an administrator; it must come from the first slot of a seat. Stored formats:
 * they lie in journals. Pure; any core.
 */
#ifndef OSKR_ENGINE_EPOCH_OP_H
#define OSKR_ENGINE_EPOCH_OP_H

#include "engine/api/message.h"
#include "engine/base/digest.h"

enum { EPOCH_SEATS_MAX = 64 };

enum epoch_op_kind {
	EPOCH_OP_STOP = 1,  /* freezes the state, if the administrator has signed it */
	EPOCH_OP_FINAL = 2, /* only asks; all fields after `kind` are ignored */
};

struct epoch_op {
	uint32_t kind; /* enum epoch_op_kind */
	uint32_t zero;
	uint64_t epoch;		     /* the one that ends */
	uint8_t next32[DIGEST_SIZE]; /* the hash of the next configuration */
	uint8_t sig64[SIGNATURE_SIZE];
};
static_assert(sizeof(struct epoch_op) == 112, "no padding");

enum epoch_verdict {
	EPOCH_RUNNING = 1, /* to FINAL: no STOP precedes it */
	EPOCH_REFUSED = 2, /* the operation is malformed, of another epoch, or wrongly signed */
	EPOCH_STOPPED = 3, /* by this STOP or an earlier one, which may name another successor */
};

/* The reply to either operation. Once a client has completed it, it is irrevocable. */
struct epoch_reply {
	uint32_t verdict; /* enum epoch_verdict */
	uint32_t zero;
	uint64_t epoch;		     /* the state's */
	uint8_t next32[DIGEST_SIZE]; /* with EPOCH_STOPPED, else zero */
	uint8_t root32[DIGEST_SIZE]; /* of the next epoch's opening state; likewise */
};
static_assert(sizeof(struct epoch_reply) == 80, "no padding");

/* Judges the administrator's signature of a STOP: pure, and the same at all replicas. */
struct epoch_verifier {
	bool (*stop_is_signed)(void *context, const struct epoch_op *op); /* NULL: no epochs */
	void *context;
};

/* The state that an epoch begins with, as a certificate names it. Epoch 0 has no root. */
struct epoch_opening {
	uint64_t epoch;
	uint8_t root32[DIGEST_SIZE];
};

#endif
