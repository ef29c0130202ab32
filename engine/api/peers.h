/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a node's transport knows about the other replicas. The transport writes it between steps;
 * the engine and the protocols read it on the same core. A peer controls its own row, so the table
 * may steer liveness only.
 */
#ifndef OSKR_ENGINE_PEERS_H
#define OSKR_ENGINE_PEERS_H

#include <stdint.h>

#include "engine/base/replica_set.h"

struct peers_row {
	uint64_t heard_ns;	/* its last acknowledgement, by the host's clock; 0: none yet */
	uint64_t round_trip_ns; /* without queueing; 0: not measured yet */
};

struct peers {
	bool congested; /* the paths to a quorum are full, so proposals should wait */
	uint32_t
	    batch_size;	    /* bytes that those paths carry in a short time; 0: no limit is known */
	replica_set silent; /* these have left probes unanswered for seconds */
	replica_set released;		 /* these run a release without this transport */
	uint64_t coalescing;		 /* bit i: client node i gets MESSAGE_REPLIES */
	struct peers_row rows[SET_BITS]; /* replicas, then sequencers */
};

#endif
