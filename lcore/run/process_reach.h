/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Whether oskr-replica or oskr-client reaches the replicas: keeps the multicast group joined, logs
 * whether it works, and explains a replica's silence by the port's counters. The first lcore owns
 * it.
 */
#ifndef OSKR_LCORE_PROCESS_REACH_H
#define OSKR_LCORE_PROCESS_REACH_H

#include "config/cluster_file.h"
#include "engine/base/replica_set.h"
#include "lcore/net/endpoint.h"

enum { REACH_TEXT_SIZE = 240 };

/* Frames of all queues of the port, and the node's enrolment messages. */
enum reach_count {
	REACH_OFFERED, /* for sending */
	REACH_SENT,
	REACH_RECEIVED,
	REACH_GROUP,
	REACH_FOREIGN,
	REACH_DAMAGED, /* or too long */
	REACH_MISSED,
	REACH_REFUSED, /* messages of another cluster, or with another key */
	REACH_COUNTS,
};

struct process_reach {
	struct frame_address group; /* that it joins; its ip is 0 if there is none */
	uint64_t next_ns;
	uint64_t window_ns;		   /* when the present window of observation began */
	uint64_t counts[REACH_COUNTS];	   /* at that time */
	replica_set silent;		   /* the replicas that did not answer in the last window */
	const char *cause;		   /* of that, as last logged; static */
	bool complete;			   /* it has logged that all replicas answer */
	enum endpoint_multicast multicast; /* as last logged */
	uint32_t multicast_seconds;	   /* for which that has not been true */
	char text[REACH_TEXT_SIZE]; /* what the counters showed in the last window with silence */
};

struct process;

/* The cluster's multicast address, if the file has one. */
struct frame_address process_group(const struct cluster_file *file);

/* Adds its tasks to the process's loops. */
void process_reach_start(struct process *p, const struct cluster_file *file);

/* After the run: what the port's counters show about silent replicas, in parentheses; or "". */
const char *process_reach_end(struct process *p);

#endif
