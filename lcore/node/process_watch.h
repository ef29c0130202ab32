/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica that is a process of its own tells people about the others, and about
 * itself among them: who was started with other options, whether too many have lost their
 * memory, whose identity two processes have, to whom whole frames do not get, of whom
 * nothing was ever heard. Each is a line in the log once it has lasted a moment, and again
 * only when it has changed. Nothing is decided by it but one thing: clients are refused
 * where nobody can serve them.
 *
 * It reads what engine/net/enrol.h gathers. Owned by the replica's lcore.
 */
#ifndef OSKR_LCORE_PROCESS_WATCH_H
#define OSKR_LCORE_PROCESS_WATCH_H

#include "engine/net/enrol.h"
#include "lcore/runtime/notes.h"

enum {
	WATCH_LOOK_NS = 250000000,
	WATCH_LASTS_NS = 1000000000, /* a state of things is told once it is so old */
	WATCH_LINE_SIZE = 512,
};
#define WATCH_SOME_LOST_NS 5000000000ull  /* this one, as others may be mending it */
#define WATCH_AGAIN_NS	   10000000000ull /* between two lines about the same */
#define WATCH_SILENT_NS	   10000000000ull /* that a replica may take to start */

/* What may be wrong. */
enum watch_kind {
	WATCH_LOST,   /* more have lost their memory than the others can help */
	WATCH_TWICE,  /* two processes have one identity */
	WATCH_CUT,    /* whole frames do not arrive */
	WATCH_DIFFER, /* other options */
	WATCH_SILENT, /* never heard */
	WATCH_KINDS,
};

struct watch_state {
	replica_set set;   /* the replicas that it is about, as the last look saw them */
	uint64_t since_ns; /* they have been these for so long */
	replica_set said;  /* those of the last line */
	uint64_t said_ns;
};

/* That a replica has other options: what was said of it. */
struct watch_difference {
	uint64_t key; /* option and value */
	uint64_t said_ns;
};

struct process_watch {
	struct enrol_peers *peers; /* the watch's own */
	struct notes *notes;
	uint16_t replicas_count;
	uint16_t faults;
	uint16_t quorum; /* so many with their memory help the others */
	uint16_t self;
	uint32_t life;	   /* of the cluster */
	uint64_t look_ns;  /* the next one */
	replica_set alive; /* the replicas heard lately, as the last look saw them, ... */
	replica_set lost;  /* ... and those without their memory, few or many */
	bool durable;
	uint16_t health[LIMIT_REPLICAS]; /* what each of the others said last */
	bool forgotten;			 /* too many have lost their memory: nobody can be served */
	_Atomic bool *stop;		 /* if not NULL, it is set once there is a first_mib */
	uint32_t first_mib; /* a smaller first size that the others' store has; 0: none */
	struct watch_state states[WATCH_KINDS];
	struct watch_difference differences[LIMIT_REPLICAS];
};

/*
 * Offers /oskr/others by telemetry: of each replica, whether it is heard, and what is wrong with
 * it. After launch_eal(); *w stays until another call replaces it, which may give NULL. Returns 0
 * or a negative errno.
 */
int process_watch_telemetry(const struct process_watch *w);

/* Looks, if it is time to, and says what there is to say. */
void process_watch_look(struct process_watch *w, uint64_t now_ns);

/*
 * A line about what lasts: WATCH_LINE_SIZE bytes at `line`; false: there is nothing to say.
 * process_watch_look() without the log, for tests.
 */
bool process_watch_line(struct process_watch *w, enum watch_kind kind, uint64_t now_ns, char *line);

#endif
