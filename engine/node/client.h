/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A client node on one core: many slots, each with at most one operation
 * outstanding, a workload that says what to ask and judges each answer, and the
 * times of all that. Closed loop: a slot asks again as soon as it is answered.
 * Open loop: operations start at fixed intervals whatever the answers do, and
 * an operation's latency counts from when it should have started. One core owns
 * it; other cores may read single words of `counters` for display.
 *
 * Times are those of the burst: an operation starts at the time of the burst
 * that submits it (before it is built and sealed) and ends at the time of the
 * burst that finds its answer.
 *
 * With flow control the outstanding operations fit a window of bytes, which is halved while answers
 * are slow. The other slots wait their turn here, and that wait is part of their latency.
 */
#ifndef OSKR_ENGINE_CLIENT_H
#define OSKR_ENGINE_CLIENT_H

#include "engine/base/histogram.h"
#include "engine/load/workload.h"
#include "engine/node/patience.h"

/* What the node does; set by whoever runs it, between bursts. */
enum client_phase {
	CLIENT_IDLE,	/* answers are taken, nothing new is asked */
	CLIENT_LOAD,	/* inserts the workload's records */
	CLIENT_WARM,	/* as CLIENT_MEASURE, but nothing counts */
	CLIENT_MEASURE, /* operations that end now are counted */
};

struct client_config {
	struct shard_config shard; /* drain and owner are set here */
	struct workload *workload; /* the caller's */
	double rate;		   /* operations a second of this node; 0: closed loop */
	uint32_t window_count;	   /* operations outstanding at most; 0: no flow control */
	uint32_t window_size;	   /* the same in bytes; one operation may be larger */
};

struct client_counters {
	uint64_t completed;   /* answered, in every phase */
	uint64_t measured;    /* answered in CLIENT_MEASURE */
	uint64_t wrong;	      /* contradicts what is known */
	uint64_t refused;     /* the application had no room */
	uint64_t lost;	      /* executed, the result is nowhere any more */
	uint64_t substituted; /* measured, and of another kind than the workload's mix asked for */
	uint64_t loaded;      /* records */
	uint64_t not_found;   /* read, and never loaded as far as the workload knows: no error */
	uint64_t held; /* started in a burst after which the window kept free slots waiting */
};

struct client_slot {
	uint64_t started_ns; /* when it could have started */
	uint32_t size;	     /* its share of the window */
	uint32_t next;	     /* in the queue or an instance's stack of idle slots */
	bool loading;	     /* the outstanding operation is an insertion of CLIENT_LOAD */
	bool half;	     /* its first request is answered, and the next one ends it */
	bool round;	     /* the client's `round` when it started */
};

struct client {
	struct shard *shard;
	struct workload *workload;
	enum client_phase phase;
	bool load_done; /* every record has been handed out */
	bool ramps;	/* it uses more slots as answers come */
	uint32_t slot_first;
	uint32_t slots_count;
	uint32_t pack;	       /* operations in each request: they start and end together */
	uint32_t idle_count;   /* slots without an operation outstanding */
	uint32_t op_stride;    /* bytes between two slots' operations */
	uint32_t halves_count; /* slots whose operation waits for its second request */
	uint32_t *idle;	       /* stack of slot indexes; from the end back, those halves */
	struct client_slot *slots;
	uint8_t *ops;
	bool paced;		/* it has a window */
	bool far;		/* its paths are long */
	uint64_t answered_size; /* of the operations that have left the window in this round */
	bool round;		/* flips when all operations of the round before are answered */
	uint32_t elder_count;	/* those that are not */
	uint64_t round_ns;	/* when it last flipped */
	uint32_t queue_count;	/* idle slots that wait their turn, and are not on the stack */
	uint32_t queue_first;
	uint32_t queue_last;
	/* An open loop over several instances has a stack of idle slots for each. */
	uint32_t stacks_count; /* 0 in other loops */
	uint32_t stack_turn;   /* the stack for the next operation; empty only if all are */
	uint32_t stack_tops[LIMIT_INSTANCES]; /* a slot's index + 1, or 0 */
	uint32_t window_count;
	uint32_t window_size; /* the present limit on `outstanding_size` */
	uint32_t window_size_max;
	uint32_t far_size_max; /* the same on long paths */
	uint32_t outstanding_size;
	uint32_t head_size;   /* of a request, beside its operation */
	uint32_t answer_size; /* of the last answer */
	uint64_t running_ns;  /* when the warm-up or the measurement began */
	struct patience patience;
	double interval_ns; /* open loop */
	double next_start_ns;
	uint32_t commands_unanswered; /* of a front end that stops: its connections' operations */
	struct client_counters counters;
	struct histogram latency; /* of measured operations */
};

/* Bytes that client_open() takes, for the memory plan. */
uint64_t client_memory(const struct client_config *config);

/* Returns 0 or -ENOMEM; client_close() undoes it (not the workload). */
int client_open(struct client *c, const struct client_config *config);
void client_close(struct client *c);

/*
 * Changes the phase. The open loop's clock starts anew where it stood still, in
 * CLIENT_IDLE and CLIENT_LOAD; from CLIENT_WARM to CLIENT_MEASURE it goes on.
 */
void client_phase_set(struct client *c, enum client_phase phase, uint64_t now_ns);

/* One burst; returns the steps made, 0 when idle. */
uint32_t client_run(struct client *c, uint64_t now_ns, const struct datagram *list, uint32_t count);

/* No operation is outstanding. */
static inline bool
client_quiet(const struct client *c)
{
	return c->idle_count == c->slots_count;
}

/* The earliest time at which client_run() has something to do unasked. */
uint64_t client_deadline(const struct client *c);

#endif
