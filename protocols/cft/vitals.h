/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What replicas measure of each other by probes: who is alive, whose clock is wrong, and how long
 * the network and the disks take. A probe binds nobody, belongs to no view and waits for no disk.
 * The owner decides when to probe and what follows from the results. Owned by one machine.
 */
#ifndef OSKR_PROTOCOLS_CFT_VITALS_H
#define OSKR_PROTOCOLS_CFT_VITALS_H

#include "protocols/cft/clocks.h"
#include "protocols/common/reads.h"
#include "protocols/common/timers.h"

enum vitals_kind {
	VITALS_ASK,
	VITALS_ANSWER,
	VITALS_DISK,	  /* to oneself: comes back when the journal is durable */
	VITALS_KINDS_END, /* the next kinds are the owner's */
	VITALS_LAG = 64,  /* to oneself, like VITALS_DISK, but it yields no sample */
};

enum vitals_others {
	VITALS_FIT,    /* a majority of those that could lead */
	VITALS_VOTERS, /* all that could vote, laggards too */
};

/* The body of a probe. */
struct vitals_probe {
	struct clocks_answer clock;
	uint64_t disk_ns; /* ANSWER, and ASK with `fit`: the sender's mean disk latency */
	uint64_t value;	  /* ASK: 1 + the sender's view, or 0; ANSWER: 1 if it abstains */
	uint32_t kind;
	uint16_t timed; /* ASK: clients use the agreed time */
	uint16_t fit;	/* the sender could lead; in an ASK only if it reads no input */
};
static_assert(sizeof(struct vitals_probe) == 48, "no padding");

struct vitals_peer {
	uint64_t answered_ns;
	uint64_t fit_ns; /* when it last answered that it could lead */
	uint64_t disk_ns;
	uint64_t round_trip_ns;
	struct gaps gaps;
	bool abstains;
};

struct vitals {
	const struct member *me;
	uint8_t type; /* of the probe message */
	bool timed; /* set by the owner: clients use the agreed time, so `clocks` is kept current */
	bool fit;   /* as in its last answer */
	bool disk_replaced;    /* the next sample replaces the mean */
	uint8_t false_hangs;   /* writes that seemed to hang, since the disk was last quick */
	uint32_t resignations; /* times that the disk was found too slow; each doubles the wait */
	uint32_t disk_pending; /* disk probes since one came back; each doubles the pause */
	uint64_t disk_ns;      /* running mean of the own disk's latency */
	uint64_t disk_written; /* the argument of the last vitals_disk_probe() that sent one */
	uint64_t disk_sent_ns; /* when the last disk probe was sent */
	uint64_t disk_due_ns;  /* when the next disk probe may be sent */
	uint64_t slow_ns;      /* since when the own disk is the slow one; 0: it is not */
	uint64_t gap_ns; /* so much longer may peers be silent, since links deliver in bursts */
	struct disk_lag lag;
	struct clocks clocks;
	struct vitals_peer peers[BFT_REPLICAS_MAX];
};

/* What the owner is at the moment. */
struct vitals_role {
	bool leads;
	bool fit;      /* it could lead */
	bool abstains; /* it neither votes nor acknowledges, so its latency must not count */
};

void vitals_init(struct vitals *v, const struct member *me, uint8_t type);
void vitals_send(
    const struct vitals *v, replica_set to, struct vitals_probe probe, struct outbox *out);
/* Probes all other replicas. */
void vitals_ask(struct vitals *v, struct outbox *out);
/* Times the journal's pending writes, if `written` has changed. Call it once a tick. */
void vitals_disk_probe(struct vitals *v, uint64_t written, struct outbox *out);
/*
 * Is the mean high, though the disk may have recovered while nothing was written? Ask after
 * vitals_disk_probe(), while the latency prolongs a wait.
 */
bool vitals_disk_is_stale(const struct vitals *v);
/* Replaces the mean by the latency of a record that the caller has just written. */
void vitals_disk_remeasure(struct vitals *v, struct outbox *out);
/* Keeps `lag` current. Call it once a tick while the disk may be slow. */
void vitals_disk_watch(struct vitals *v, struct outbox *out);
/*
 * Takes a probe of the right size. Returns 0, or, if this leader should resign because of its disk,
 * the mask of a majority whose disks are far faster.
 */
replica_set vitals_take(
    struct vitals *v, const struct event *event, struct vitals_role role, struct outbox *out);

/* Until when something that was heard at `heard_ns` (0: never) counts. */
uint64_t vitals_alive_ns(const struct vitals *v, uint64_t heard_ns);
/* Is the own disk so slow that a leader should compare it with the others', by vitals_ask()? */
bool vitals_disk_is_slow(const struct vitals *v);
/* Is a write long overdue? It needs vitals_disk_watch(). */
bool vitals_disk_hangs(const struct vitals *v);
/*
 * How much longer a fit peer may be silent because its journal is full. Only a replica whose own
 * disk is as slow excuses that, since it would do no better and notices when disks recover.
 */
uint64_t vitals_mute_ns(const struct vitals *v, uint32_t replica);
/* How long a write here and a durable answer of a majority take; 0: no majority answers probes. */
uint64_t vitals_latency_ns(const struct vitals *v);
/* How long the answers of these take, without `excluded`; 0: they are no majority. */
uint64_t vitals_others_ns(const struct vitals *v, replica_set excluded, enum vitals_others which);
/* Has `replica` long ignored probes that a majority answers? Only time after `since_ns` counts. */
bool vitals_is_deaf(const struct vitals *v, uint32_t replica, uint64_t since_ns);

/* When the clocks need vitals_ask(). */
static inline uint64_t
vitals_deadline(const struct vitals *v)
{
	return v->timed ? v->clocks.probe_ns : TIME_NEVER;
}

/* May batches be given the time of vitals_wall_us()? */
static inline bool
vitals_time_is_known(const struct vitals *v)
{
	return !v->timed || v->clocks.settled;
}

/* On a READ: may the local clock tell whether a key has expired? Else a batch must bring the time.
 */
static inline bool
vitals_clock_is_right(const struct vitals *v)
{
	return !v->timed || clocks_own_is_right(&v->clocks);
}

/* requests_measure(). While the clock is wrong, reads need the time from any batch. */
static inline uint32_t
vitals_batch_measure(const struct vitals *v, struct requests *q, uint32_t *size)
{
	uint32_t count = requests_measure(q, size);
	if (v->clocks.correction_us != 0 && count > 0 && !q->timed) {
		q->timed = true;
		*size += q->outlined ? 0 : BATCH_TIME_SIZE;
	}
	return count;
}

/*
 * The corrected time of day. Call it on each EVENT_TIMEOUT, before reads are delivered. It drops
 * the waiting reads if the clock that they rely on has come into doubt; clients have them ordered.
 */
static inline uint64_t
vitals_wall_us(struct vitals *v, struct reads *reads, const struct event *event, struct outbox *out)
{
	if (!v->timed)
		return event->wall_us;
	clocks_update(&v->clocks, event, out);
	if (v->clocks.lapsed) {
		uint64_t confirmed = reads->confirmed; /* the leader stays, and so do its rounds */
		reads_drop(reads);
		reads->confirmed = confirmed;
		v->clocks.lapsed = false;
	}
	return event->wall_us + v->clocks.correction_us;
}

#endif
