/* SPDX-License-Identifier: Apache-2.0 */
/*
 * From a commit index to the state, where replicas do not lie: deliveries, replies, checkpoints
 * and state transfer. A committed checkpoint needs no votes. It is called stable only when the next
 * one is taken, so that it stays for a replica that is fetching it. (bft/checkpoints.h has voted
 * checkpoints.) Owned by one machine.
 */
#ifndef OSKR_PROTOCOLS_COMMON_APPLY_H
#define OSKR_PROTOCOLS_COMMON_APPLY_H

#include "protocols/common/apply_deliver.h"
#include "protocols/common/log.h"
#include "protocols/common/requests.h"

enum { APPLY_BATCHES_MAX = 4 }; /* deliveries per call of apply_committed() */

/*
 * Under full load a checkpoint is released before its pages have been sent, and a transfer would
 * chase the next one for ever. So with each miss the leader executes more slowly.
 */
struct apply_pace {
	uint64_t misses;    /* own transfers begun since it last executed up to a checkpoint */
	uint64_t slot_ns;   /* pause per slot */
	uint64_t end_ns;    /* when full speed returns */
	uint64_t resume_ns; /* when the present pause ends, or TIME_NEVER: a timer of the owner */
};

/* What a checkpoint says about its last entry. */
union apply_bookmark {
	struct log_id id;
	uint8_t bytes[BOOKMARK_SIZE];
};

struct apply {
	const struct member *me;
	uint64_t delivered;
	uint64_t executed;
	uint64_t stable;     /* the checkpoint that the journal builds on */
	uint64_t checkpoint; /* the newest one */
	uint8_t checkpoint32[32];
	bool moving;		 /* EVENT_STATE is awaited, and nothing is delivered */
	bool opening_gone;	 /* the epoch's opening state is neither here nor at some peer */
	uint64_t fetching;	 /* the checkpoint of the last apply_fetch() */
	uint64_t transferred;	 /* as in struct event */
	uint64_t transferred_ns; /* when that last grew, or a transfer was asked for */
	struct apply_pace pace;
	union apply_bookmark *bookmark; /* optional, the owner's: of the checkpoint under way */
};

void apply_init(struct apply *a, const struct member *me);

/* Then it fetches any checkpoint, also one that its log reaches, and votes by its log meanwhile. */
static inline bool
apply_is_stateless(const struct apply *a)
{
	return a->opening_gone && a->executed == 0;
}

static inline bool
apply_needs_state(const struct apply *a)
{
	return a->moving || apply_is_stateless(a);
}

/* Does the executor take another batch? */
static inline bool
apply_has_room(const struct apply *a)
{
	return !a->moving && a->delivered - a->executed < a->me->config.window;
}

/* Would apply_committed() deliver anything? */
static inline bool
apply_is_due(const struct apply *a, const struct log *log)
{
	return a->delivered < log->committed && a->pace.resume_ns == TIME_NEVER &&
	       apply_has_room(a);
}

/* Delivers the next committed batches. */
void apply_committed(struct apply *a, const struct log *log, struct outbox *out);

/*
 * Notes a result, and returns whether to reply. Apart from a replica that `answers` everybody, any
 * replica does that the client has asked, because that client may not hear the leader.
 */
static inline bool
apply_result(struct requests *q, const struct result *result, bool answers)
{
	answers = answers || requests_pending(q, result->client) != NULL;
	requests_on_result(q, result);
	return answers && (result->flags & (RESULT_STALE | RESULT_NEW)) == 0;
}

/* The last EVENT_EXECUTED of a committed batch. At most one delivery. */
void apply_done(struct apply *a, const struct executed *e, struct outbox *out);
/* A checkpoint is both taken and committed. At most one delivery. */
void apply_checkpoint(struct apply *a, uint64_t seq, const uint8_t *state32, struct outbox *out);
/* Frees all requests for new batches, except those in entries that are not executed yet. */
void apply_requeue(const struct apply *a, const struct log *log, struct requests *q);

/* Begins or redirects a state transfer. Fetching the own `checkpoint` cancels one. */
void apply_fetch(struct apply *a, uint64_t seq, const uint8_t *state32, struct outbox *out);

/* On EVENT_TIMEOUT. */
static inline void
apply_transfer_follow(struct apply *a, const struct event *event)
{
	if (event->transferred > a->transferred) {
		a->transferred = event->transferred;
		a->transferred_ns = a->me->now_ns;
	}
}

/* How long a transfer has got no block. Its source may still answer with short messages. */
static inline uint64_t
apply_transfer_idle_ns(const struct apply *a)
{
	return a->moving && a->transferred != 0 ? a->me->now_ns - a->transferred_ns : 0;
}

/* EVENT_STATE. The new state is `stable` unless it is the result of a rollback. */
void apply_moved(struct apply *a, const struct moved *moved, bool stable);

/* Has the own transfer missed many checkpoints, although the leader was asked to slow down? */
bool apply_is_outpaced(const struct apply *a);
/* At the leader: another replica's transfer has missed so many checkpoints. */
void apply_pace_ask(struct apply *a, uint64_t misses, struct outbox *out);
/* How many slots the longest pause pays for. */
uint64_t apply_pace_slots_max(const struct apply *a);
/* So many slots were delivered before pace.end_ns: a pause begins. */
void apply_pace_charge(struct apply *a, uint64_t slots);

/* On EVENT_TIMEOUT. */
static inline void
apply_pace_resume(struct apply *a)
{
	if (a->pace.resume_ns <= a->me->now_ns)
		a->pace.resume_ns = TIME_NEVER;
}

#endif
