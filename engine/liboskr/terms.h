/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the replicas' terms (engine/net/enrol.h) mean for a client node that takes them as they
 * are: the configuration of its half of the protocol, as engine/node/plan.h makes it where options
 * are at hand. Terms may say anything. Pure.
 */
#ifndef OSKR_CLIENT_TERMS_H
#define OSKR_CLIENT_TERMS_H

#include "engine/net/enrol.h"
#include "engine/net/shard.h"

enum {
	TERMS_SLOTS_MAX = 256,	       /* operations that a client has under way at once, ... */
	TERMS_RESULTS_SIZE = 64 << 20, /* ... and bytes that their answers may take together */
	TERMS_BYTE_NS = 100,	       /* that a large operation may take longer, for each byte */
	TERMS_RETRY_NS = 50000000,     /* as --retry */
};

/* What a client knows before it is told terms. */
struct terms_side {
	uint32_t cluster; /* its number */
	uint16_t replicas_count;
	uint16_t sequencers_count;
	uint16_t faults;
	uint16_t client;	  /* which client node it is */
	uint32_t envelope_size;	  /* bytes of a message in one datagram, as the way carries it */
	uint64_t timestamp_first; /* as in protocol_config */
	uint32_t op_size;	  /* of the largest operation that waits: the first timers fit it */
};

/* False: no client could be served on these terms, or not with this cluster file. */
bool terms_fit(const struct enrol_terms *terms, const struct terms_side *side);

/*
 * Terms that fit, as a configuration. `protocol` outlives `shard`, which points to it; crypto
 * and io are the caller's to set.
 */
void terms_plan(const struct enrol_terms *terms, const struct terms_side *side,
    struct protocol_config *protocol, struct shard_config *shard);

/* Bytes of a message in one datagram: what the way carries, and the replicas take. */
uint32_t terms_envelope_size(const struct enrol_terms *terms, const struct terms_side *side);

/* Have both said the same, as far as a client needs it? */
bool terms_alike(const struct enrol_terms *a, const struct enrol_terms *b);

#endif
