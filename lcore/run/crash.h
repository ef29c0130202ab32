/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Stops replicas and starts them anew without their memory, as events.h asks, and finds out what
 * the first crash of the measurement did to the service. With --data a replica loses its power, and
 * comes back with what its disk has; --power-cut-at: so do all at once.
 * The control's: it is asked in each of its rounds and acts once a millisecond;
 * it reads single words of other lcores, and tells the replica's node what to do
 * by one word (node.h). The main lcore.
 */
#ifndef OSKR_LCORE_CRASH_H
#define OSKR_LCORE_CRASH_H

#include "engine/base/replica_set.h"
#include "lcore/node/node.h"
#include "lcore/node/sequencer.h"
#include "lcore/runtime/outage.h"

struct crash_config {
	struct node *nodes; /* replicas first */
	uint32_t replicas_count;
	uint32_t nodes_count;
	uint64_t kill_ns;    /* of the first crash, after the measured phase began; 0: never */
	struct disk **disks; /* of all replicas; NULL: they have none */
	bool all;	     /* at kill_ns the power of all is cut */
	struct sequencer_node *sequencers; /* whose power is cut, too, where it is all */
	uint32_t sequencers_count;
	uint64_t behind_max; /* positions: who is no further behind has caught up */
};

enum crash_state {
	CRASH_WAITING, /* nobody has been killed (yet) */
	CRASH_KILLED,
	CRASH_RESTARTED,
	CRASH_CAUGHT_UP,
};

struct crash {
	struct crash_config config;
	enum crash_state state;
	uint64_t next_ns;      /* acts no earlier */
	uint64_t begin_ns;     /* of the measured phase */
	uint16_t victim;       /* unless it is all */
	bool led;	       /* the victim was the leader */
	replica_set restarted; /* mask of the replicas that have been restarted */
	uint64_t view_before;  /* of most replicas when it was killed */
	uint64_t view_after;   /* at the end */
	uint64_t killed_ns;    /* times of the clock; 0: it has not happened */
	uint64_t restarted_ns;
	uint64_t caught_up_ns;
	uint64_t caught_up_at; /* position; of several, the lowest */
	struct recovery recovery;
	struct silence gap; /* set at the end */
};

enum { CRASH_LINE_SIZE = 128 };

struct crash_moment {
	uint64_t now_ns;  /* 0: before the run */
	uint64_t answers; /* since measuring began */
};

void crash_init(struct crash *c, const struct crash_config *config);

/* The measured phase begins, with so many answers so far. */
void crash_begin(struct crash *c, uint64_t now_ns);

/* Has crash_poll() something to do? In most rounds it has not. */
static inline bool
crash_due(const struct crash *c, uint64_t now_ns)
{
	return c->config.kill_ns != 0 && now_ns >= c->next_ns;
}

/* While measuring; `answers` since it began. `line`: what has just happened, for people. */
void crash_poll(struct crash *c, uint64_t now_ns, uint64_t answers, char line[CRASH_LINE_SIZE]);

/* The leader of instance 0 in the view of most replicas. During an election any replica will do. */
uint16_t crash_leader(const struct crash *c);

/* Is a replica starting? None may be killed or restarted meanwhile. */
bool crash_starting(const struct crash *c);

/* Stops a replica, if it runs. */
void crash_kill(
    struct crash *c, uint16_t replica, struct crash_moment moment, char line[CRASH_LINE_SIZE]);

/* Starts a replica, if it was killed. False: it stays down, for each has only one spare life. */
bool crash_restart(
    struct crash *c, uint16_t replica, struct crash_moment moment, char line[CRASH_LINE_SIZE]);

/* When the loops have ended: joins what the client nodes saw, up to end_ns. */
void crash_end(struct crash *c, uint64_t end_ns);

#endif
