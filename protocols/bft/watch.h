/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replaces a stable leader that stays just inside the view timeout. The goal is Aardvark's
 * (NSDI'09), but its rising demand on throughput replaces every leader in the end, and a healthy
 * one is to stay. So the leader is compared with measured round trips, as in Prime (TDSC 2011).
 *
 * A backup adds up the time for which it holds requests and has nothing to execute. Clients whose
 * answers are slow show it some (client_routes.h). A round lasts until the requests that it began
 * with are executed, and earns an allowance for that work. The backup complains when the wait
 * exceeds the allowance period after period. f + 1 complaints make all replicas complain, and q end
 * the view, so a backup's own opinion never takes it out of the view. Safety depends on none of
 * this. Owned by one machine; one core.
 */
#ifndef OSKR_PROTOCOLS_BFT_WATCH_H
#define OSKR_PROTOCOLS_BFT_WATCH_H

#include "protocols/bft/round_trips.h"
#include "protocols/bft/signing.h"

/* What the protocol needs under a correct leader. */
struct watch_pipeline {
	uint32_t trips; /* round trips for a request, with a margin */
	uint32_t depth; /* batches that are agreed on at the same time */
};

struct watch_account {
	uint64_t begun_ns;
	uint64_t waited_ns;
	uint64_t allowed_ns;
	bool doubtful; /* of a period: clients may have caused its wait */
};

/* Whom the leader has served in a round. The end of a period does not reset this. */
struct watch_fairness {
	uint64_t begun_ns;
	uint64_t requests_count;
	uint64_t empty_count; /* of batches */
	uint64_t clients_count;
	uint64_t clients[(UINT16_MAX + 1) / 64]; /* a bit for each slot */
};

struct watch {
	bool armed;	/* this backup may hold requests, so its steps are timed */
	bool waiting;	/* since `stepped_ns` it is the leader's turn */
	bool executing; /* more slices of a batch are to come */
	struct watch_pipeline pipeline;
	uint32_t score;	     /* grows with slow periods, and shrinks with others */
	uint32_t proven;     /* slow periods since the last doubtful one */
	replica_set slow;    /* mask of the leaders that it has found slow since `factor` changed */
	replica_set doubted; /* the same, where a client may have been the cause */
	uint64_t slow_ns;    /* when it last complained */
	uint64_t factor;     /* of all allowances */
	uint64_t excess;     /* wait by allowance, the least of the `proven` periods */
	uint64_t excess_min; /* among the slow leaders */
	uint64_t late_ns;    /* the recent worst delay of this replica's ticks */
	uint64_t clean_ns;   /* since then this leader has had to accept what this replica does */
	uint64_t stepped_ns;
	uint64_t executed_ns;
	uint64_t resume_ns; /* a timer just after an execution, which tells its duration; 0: none */
	struct watch_account round;
	struct watch_account period;
	struct requests *requests;
	struct signing *signing;
	const struct heartbeat *heartbeat;
	struct round_trips measured;
	uint64_t complaints_ns[BFT_REPLICAS_MAX]; /* until when each replica's complaint counts */
	struct watch_fairness fairness;
};

/* The present leader's tenure. */
struct watch_view {
	uint64_t number;
	uint32_t leader;
	replica_set
	    left; /* mask of the replicas that have given it up, which counts as a complaint */
};

/* `requests`, `signing` and `heartbeat` stay with *w. */
void watch_init(struct watch *w, struct requests *requests, struct signing *signing,
    const struct heartbeat *heartbeat, struct watch_pipeline pipeline);
/* A leader takes office. */
void watch_begin(struct watch *w);

/* After each step while `armed`. `follows`: as a backup. `idle`: only the leader can go on. */
void watch_on_step(struct watch *w, bool follows, bool idle);
/* While `armed`, for each slice of a batch of `size` bytes. */
void watch_on_executed(struct watch *w, const struct executed *e, uint32_t size);
/* Optional, at `resume_ns`. */
void watch_on_resume(struct watch *w);
/* A tick that was planned for `due_ns`. At most one send. */
void watch_tick(struct watch *w, uint64_t due_ns, struct outbox *out);
/* Takes an authentic BFT_COMPLAINT that names no client. At most one send. */
void watch_on_complaint(
    struct watch *w, const struct message_header *h, uint64_t view, struct outbox *out);
/* After either of these, while the replica votes. True: it is to leave. At most one send. */
bool watch_deposes(struct watch *w, struct watch_view view, struct outbox *out);

/* What scheduling may add to a wait, judging by this host. */
uint64_t watch_slack_ns(const struct watch *w);
/* What agreement on a small request may take, by `measured`. */
uint64_t watch_latency_ns(const struct watch *w);

#endif
