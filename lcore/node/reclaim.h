/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Gives back the disk space of deleted data when clients write too little to do so.
 *
 * Removing garbage and zeroing free memory (engine/kv/kv_scrub.h) change the replicated state, and
 * a compaction needs a later checkpoint. All of that takes ordered operations, which a replica
 * cannot make. So it publishes a demand, and front ends send writes that change no data
 * (docs/internals/compaction.md). Owned by the replica's lcore.
 */
#ifndef OSKR_LCORE_RECLAIM_H
#define OSKR_LCORE_RECLAIM_H

#include <stdint.h>

struct replica;

/* The numbers travel in messages. */
enum reclaim_demand {
	RECLAIM_NOTHING,
	RECLAIM_BATCHES,    /* one operation at a time */
	RECLAIM_OPERATIONS, /* many at once, since each does little */
};

/* Zero at first. */
struct reclaim {
	_Atomic uint8_t demand;	   /* enum reclaim_demand; any thread may read it */
	uint32_t compactions_left; /* until the files have shrunk */
	uint64_t compactions;	   /* the replica's count at the last look */
	uint64_t peak_size;	   /* bytes of data that the files may still have space for */
	uint64_t begin_ns;	   /* until then the work is left to clients; 0: there is none */
	bool eager;		   /* compactions should follow each other soon */
	/* A probe asks for one write, which brings an idle store's agreed time up to date. */
	bool probing;
	uint32_t doublings;   /* of the idle time before a probe */
	uint64_t probed_size; /* bytes of data at the last probe */
	uint64_t position;    /* at the last look */
	uint64_t idle_ns;     /* since when the position has stood still */
};

/* What a look finds. */
struct reclaim_facts {
	uint64_t position;
	uint64_t used_size; /* bytes of data, garbage included */
	uint64_t compactions;
	bool compacting;
	bool scrubs;	      /* free memory is due to be zeroed */
	bool garbage;	      /* by the agreed time */
	bool garbage_by_host; /* by this host's clock, which may be wrong */
};

/* Call it several times a second, between the bursts of a replica that votes. */
void reclaim_look(struct reclaim *c, struct replica *r, uint64_t now_ns);

/* The pure part of a look: sets `demand` and `eager`. */
void reclaim_decide(struct reclaim *c, const struct reclaim_facts *f, uint64_t now_ns);

#endif
