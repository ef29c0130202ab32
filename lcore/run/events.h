/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Carries out a scenario's commands in oskr-cluster, each at its time: tells the in-process switch,
 * stops and restarts replicas (crash.h), and keeps a record for the results. The control's; the
 * main lcore.
 */
#ifndef OSKR_LCORE_EVENTS_H
#define OSKR_LCORE_EVENTS_H

#include "lcore/net/transit.h"
#include "lcore/run/crash.h"

struct events_config {
	struct link_model_config model;
	struct transit *transit; /* NULL: the switch has no model */
	struct crash *crash;
};

struct event_record {
	uint64_t at_ns; /* after the measured phase began */
	char what[CRASH_LINE_SIZE];
};

/* All zero: there are none. */
struct events {
	struct events_config config;
	struct link_model model; /* tells whom a command means */
	uint32_t next;
	uint32_t records_count;
	struct event_record records[NET_EVENTS_MAX];
};

/* Carries out the commands that hold from the start. False: no memory. */
bool events_open(struct events *e, const struct events_config *config);
void events_close(struct events *e);

/* Is a command's time past, `since_ns` after the measured phase began? */
static inline bool
events_due(const struct events *e, uint64_t since_ns)
{
	const struct net_scenario *s = e->config.model.scenario;
	return s != NULL && e->next < s->count && s->events[e->next].at_ns <= since_ns;
}

/*
 * Carries out the command that is due; `line` tells people of it. A crash or a restart waits while
 * a replica is starting, and the line is then empty. `answers` count from when measuring began.
 */
void events_step(struct events *e, uint64_t now_ns, uint64_t answers, char line[CRASH_LINE_SIZE]);

#endif
