/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a swarm run, which swarm.c and swarm_admit.c share. One thread. */
#ifndef OSKR_TESTS_SIM_SWARM_PLAY_H
#define OSKR_TESTS_SIM_SWARM_PLAY_H

#include "swarm.h"

enum {
	PACED_SLOTS = 4,       /* in a view timeout, at least: see apply_pace_charge() */
	ADAPT_TIMEOUTS = 1000, /* in which a cluster must adapt to a slow network */
};

/* What was last seen of a replica; a change is a cue. */
struct seen {
	uint64_t view;
	uint64_t stable;
	uint64_t position;
	bool fetching;
};

extern struct play {
	struct random random;
	uint64_t pace_ns;    /* between two rounds of requests */
	uint64_t round_ns;   /* the time of the next round */
	uint64_t drained_ns; /* messages and writes that faults have delayed are through by then */
	uint64_t leaped_ns;  /* when clocks last leapt */
	replica_set
	    prolonged;	     /* replicas whose disks were writing then, or at a leap just before */
	replica_set cut_off; /* replicas that clients will never reach again, mask */
	replica_set slow;    /* replicas whose disks stay slow, mask */
	replica_set lossy;   /* sequencers that lose messages for good, mask */
	bool distant;	     /* some links stay slow, so speed is not judged */
	replica_set reached; /* the one replica that clients still reach; 0: not so */
	uint64_t proposed;   /* 1 + the highest view with a proposal */
	const struct fault *full_load; /* that is being played; NULL: none */
	uint64_t confined_ns;	       /* until then, the awaited client's links stay as they are */
	uint32_t awaited_client;
	struct {
		uint64_t timestamp;
		uint32_t operation;
	} replied[SIM_SLOTS_MAX]; /* each client's last request that some replica has answered */
	uint32_t played;	  /* faults of sim->cued */
	uint32_t awaited;	  /* enum fault_cue; CUES_COUNT: none, or it was given */
	uint16_t actor;		  /* the replica that gave the last cue */
	uint16_t peer;		  /* the receiver, if that cue was a message between replicas */
	uint32_t sent[UINT8_MAX + 1]; /* messages of each type */
	struct seen seen[SIM_DRAWN_REPLICAS_MAX];
} play;

/* Extends the service bound for a node that is degraded, but not dead. */
void swarm_degradation_excuse(struct sim *sim);
/* Counts the node that a lasting fault strikes as faulty. False: that would be more than f. */
bool swarm_lasting_admit(struct sim *sim, const struct fault *f);
/* A search draws each phase without knowing who is faulty by then. False: f would be exceeded. */
bool swarm_search_admit(struct sim *sim, const struct fault *f);

#endif
