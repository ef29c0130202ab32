/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Why a replica makes no progress, in one word. Its lcore looks ten times a second and logs each
 * change; telemetry and INFO read the word, and peers and client nodes get it with their
 * enrolment messages. Ordinary back-pressure is not reported: a wait must last to count.
 */
#ifndef OSKR_LCORE_HEALTH_H
#define OSKR_LCORE_HEALTH_H

#include <stdint.h>

#include "engine/base/replica_set.h"

struct node;
struct options;

/* The numbers travel in messages. */
enum health_state {
	HEALTH_UP,
	HEALTH_NO_QUORUM,
	HEALTH_DOWN,
	HEALTH_UNREACHABLE,
	HEALTH_JOINING,
	HEALTH_OUTDATED,
	HEALTH_CONFLICT,
	HEALTH_RECOVERING,
	HEALTH_FETCHING,
	HEALTH_SNAPSHOT,
	HEALTH_JOURNAL_FULL,
	HEALTH_DISK_STALLED,
	HEALTH_DISK_FAILED,
	HEALTH_OUTPACED,
	HEALTH_NO_LEADER,
	HEALTH_NO_SEQUENCER,
	HEALTH_STOPPING,
	HEALTH_STARTING, /* of a process, until its nodes run */
	HEALTH_DISK_FULL,
	HEALTH_DIVERGED,
	HEALTH_DISPUTED,
	HEALTH_STATES_COUNT,
};

struct health {
	uint64_t look_ns;	 /* when health_look() is due */
	uint32_t state;		 /* published: see health_of() */
	enum health_state found; /* at the last look */
	enum health_state logged;
	uint32_t looks;	     /* in a row that found the same */
	uint64_t written;    /* journal records on disk at the last look */
	uint64_t current_ns; /* when it was last up to date */
	uint64_t targets;    /* transfers that it had begun by then */
	uint64_t lagged_ns;  /* when it was last seen fetching a state, or storing one */
	uint64_t position;   /* executed at the last look */
	uint32_t lack;	     /* enum machine_lack of this node's machines; published by pillars */
	bool no_space;	     /* set by the owner: its disk has no room for more data */
};

/* Of a replica or a pillar, on its lcore. */
void health_look(struct node *node, uint64_t now_ns);

/* Of a replica in this process. Any thread. */
enum health_state health_of(const struct node *node);

/* `state` may be input. */
const char *health_name(uint32_t state);
const char *health_reason(enum health_state state);

/* Is it normal for a moment, so that it only counts when it lasts? */
bool health_is_passing(enum health_state state);

/* Would a replica in this state vote, given enough others? `state` may be input. */
bool health_votes(uint32_t state);

/* The replicas other than `node` that are heard and would vote, as a mask. On its lcore. */
replica_set health_voters(const struct node *node, uint64_t now_ns);

/* How many replicas must vote for the cluster to make progress. */
uint32_t health_quorum(const struct options *options);

#endif
