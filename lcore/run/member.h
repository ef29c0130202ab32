/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A member of a cluster on sockets as one process: a replica, a front end for Redis clients and a
 * sequencer, or some of them. Each is a node with its own key and socket, as if it ran alone, but
 * they share the loops of the first. The front end and the sequencer run on the replica's first
 * lcore, or on one of their own if there is one to spare.
 *
 * Opened, run and closed on the main lcore. Static storage.
 */
#ifndef OSKR_LCORE_MEMBER_H
#define OSKR_LCORE_MEMBER_H

#include "lcore/listen/listen.h"
#include "lcore/run/process.h"
#include "lcore/switch/hub_sequencer.h"

struct member_part {
	bool present;
	bool opened;
	struct program_state program; /* as oskr-replica or oskr-client would have it */
	struct process_keys keys;
	struct process process;
};

/* The caller sets `present` and the resolved `program` of one part or both, and `restarted`. */
struct member {
	struct member_part replica;
	struct member_part front;
	bool restarted; /* see process_config */
	bool listens;	/* `listen` is open */
	struct listen listen;
	struct hub_sequencers sequencers; /* the one with the replica's index, if there is one */
	struct clock clock;
};

/* The part whose loops run: the replica, if there is one. */
struct member_part *member_first(struct member *m);

/* Before DPDK starts: reads the keys and opens --listen. False with one line in `error`. */
bool member_prepare(struct member *m, char error[PROGRAM_ERROR_SIZE]);

/* Starts DPDK for all parts. Returns what program_start() does. */
int member_launch(struct member *m);

/* False with one line in `error`. Then cluster_run() of the first part's cluster runs all. */
bool member_open(struct member *m, char error[PROGRAM_ERROR_SIZE]);

/* Also after member_open() has failed. Returns the packet buffers that have leaked. */
uint32_t member_close(struct member *m);

#endif
