/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A replica that is about to stop hands over the instances that it leads, and then stays for a
 * moment: it relays what clients still send to it, and the replies tell them the new leader. Pure;
 * owned by the core of one shard.
 */
#ifndef OSKR_ENGINE_HANDOVER_H
#define OSKR_ENGINE_HANDOVER_H

#include "engine/net/shard.h"

enum { HANDOVER_LINGER_NS = 25000000 };

/* Zero at first. */
struct handover {
	bool begun;
	uint64_t led;	   /* mask of the shard's machines that were asked to step down */
	uint64_t asked;	   /* likewise, since each last became leader */
	uint64_t leave_ns; /* the end of the lingering; 0: it has not begun */
};

struct handover_input {
	const struct protocol_config *config; /* of any replica */
	uint16_t self;
	replica_set successors; /* mask of the other replicas that could lead; not 0 */
	bool rotates;		/* every replica leads in turn */
};

/*
 * Call it between bursts, every few milliseconds, and ask for the shard's deadline afterwards.
 * True: the replica may stop. The caller bounds the wait.
 */
bool handover_poll(
    struct handover *h, struct shard *s, const struct handover_input *input, uint64_t now_ns);

#endif
